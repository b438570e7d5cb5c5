-- _child_obstacle: returns why a child that was cancelled with its parent cannot return with it, or
-- null. The result is `gone`, `queue dropped` or `duplicate`.
create or replace function _child_obstacle(job_id bigint)
returns text
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  ended done_job;
begin
  select * into ended from done_job d where d.id = job_id and d.keep_until > _now();
  if not found then
    return 'gone';
  end if;
  return coalesce(_restore_obstacle(ended, array[ended.parent_id]),
    case when _is_key_held(ended.queue_id, ended.dedup_key) then 'duplicate' end);
end
$$;
