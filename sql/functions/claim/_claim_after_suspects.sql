-- _claim_after_suspects: continues a claim of n jobs that took only `taken`, because
-- _release_suspects released the others.
--
-- Locks:  as _postpone_suspects and _run_claim.
-- Raises: as _run_claim.
create or replace function _claim_after_suspects(
  queue text,
  worker text,
  n integer,
  visibility_timeout interval,
  max_bytes bigint,
  together boolean,
  taken integer
)
returns setof claimed_job
language plpgsql
volatile
set search_path from current
as $$
declare
  max_claims constant integer := 3;
  target constant queue := _find_queue(queue);
  threshold integer;
  more integer;
begin
  for i in 1..max_claims loop
    threshold := _suspect_threshold();
    exit when threshold is null or taken >= n;
    -- Another claim could select a second group, and would receive all of max_bytes again.
    exit when taken > 0 and (together or max_bytes is not null);
    perform _set_suspect_threshold(null);
    -- Postponing the next suspects in bulk is cheaper than claiming and releasing them.
    exit when not _postpone_suspects(target.id, n - taken, threshold);
    -- The first claim has had the call's writes, so this one gets only _write_limit_for its jobs.
    return query select * from _run_claim(queue, worker, n - taken, visibility_timeout, max_bytes,
      together, write_limit => 0, continuing => true);
    get diagnostics more = row_count;
    taken := taken + more;
  end loop;
  perform _set_suspect_threshold(null);
end
$$;
