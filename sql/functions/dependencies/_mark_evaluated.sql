-- _mark_evaluated: records that the run of a job has seen all its n children end, so that its ack
-- is final.
--
-- Locks:  none. The caller has locked the job's row.
-- Notes:  As in _evaluate_dependencies, a job without a group then needs no turn.
create or replace function _mark_evaluated(job_id bigint, n bigint)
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
  update job j
  set children = n, turn = case when j.group_key is not null then j.turn end
  where j.id = job_id and j.children is distinct from n;
end
$$;
