-- _lock_named_predecessor: locks the predecessor of a job that is being replaced, if the job has
-- named it in depends_on.
--
-- Locks:  the predecessor's row FOR KEY SHARE.
-- Notes:  A job that fails is locked before its ordinary links. The replacement deletes such a link
--         and its commit locks the predecessor, which would be the opposite order.
create or replace function _lock_named_predecessor(job_id bigint, predecessor_id bigint)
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
  if exists (
    select from link l
    where l.job_id = _lock_named_predecessor.job_id and -l.on_id = -predecessor_id
      and not _is_predecessor_link(l.child, l.result))
  then
    perform from job j where j.id = predecessor_id for key share;
  end if;
end
$$;
