-- _claim_past_suspects: continues a claim of n jobs that took only `taken`, because _defer_suspects
-- released the others. `together` means that the caller is claim_group.
--
-- Locks:  as _postpone_suspects and claim.
-- Raises: as claim.
-- Notes:  Postpones the further suspects in bulk and claims again, up to three times. The setting
--         `continuing` keeps those claims from continuing in turn.
--         A batch or a claim with max_bytes ends once it has a job.
create or replace function _claim_past_suspects(
  queue text,
  worker text,
  n integer,
  taken integer,
  visibility_timeout interval,
  together boolean
)
returns setof claimed_job
language plpgsql
volatile
set search_path from current
as $$
declare
  target constant queue := _find_queue(queue);
  held integer;
  more integer;
begin
  if current_setting(_setting_name('continuing'), true) = 'on' then
    return;
  end if;
  perform set_config(_setting_name('continuing'), 'on', true);
  for round in 1..3 loop
    held := nullif(current_setting(_setting_name('held')), '')::integer;
    exit when held is null or taken >= n or taken > 0 and (together or _max_bytes() is not null);
    perform set_config(_setting_name('held'), '', true);
    exit when not _postpone_suspects(target.id, n - taken, held);
    return query
    select *
    from _claim_within_bytes(queue, worker, n - taken, visibility_timeout, together, false);
    get diagnostics more = row_count;
    taken := taken + more;
  end loop;
  perform set_config(_setting_name('continuing'), '', true),
    set_config(_setting_name('held'), '', true);
end
$$;
