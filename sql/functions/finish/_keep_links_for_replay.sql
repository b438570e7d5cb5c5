-- _keep_links_for_replay: links new dead letters to those of their jobs that have a parent,
-- children, dependencies or dependents. old_ids parallels letter_ids.
--
-- Locks:  the dead letters, which the caller has just inserted.
-- Notes:  Call it after _record_link_outcome, whose tombstone stands for uncommitted dependents.
create or replace function _keep_links_for_replay(letter_ids bigint[], old_ids bigint[])
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  with added as (
    insert into link (job_id, on_id, child, outcome)
    select u.letter_id, u.old_id, false, 'acked'
    from unnest(letter_ids, old_ids) u (letter_id, old_id)
    where exists (select from link l where l.job_id = u.old_id offset 0)
      or exists (select from link l where l.on_id = u.old_id and l.on_id > 0 offset 0)
    returning job_id
  )
  update job j set linked = true, children = 0
  where j.id = any (array(select a.job_id from added a));
end
$$;
