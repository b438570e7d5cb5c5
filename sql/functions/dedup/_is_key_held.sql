-- _is_key_held: returns whether _resolve_key would find a job that holds a dedup key, for a caller
-- that neither replaces it nor has a window. Returns false for a null key.
create or replace function _is_key_held(queue_id bigint, key text)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
begin
  return key is not null and exists (
    select from queue q, _key_row(queue_id, key) k
    where q.id = queue_id and q.current and coalesce(k.until > _now(), _can_run(k.job_id)
      and not (_policy_frees_key_on_claim(q.policy) and _was_claimed(k.job_id))));
end
$$;
