-- _apply_replacement: makes the transaction's deferred call for a key, if there is one.
--
-- Locks:  as _add_job.
-- Raises: as _add_job.
-- Notes:  See table replacement. If the transaction has claimed the job in the meantime, the call
--         inserts a new job, so its payload is not lost, unless a later call has already done so.
create or replace function _apply_replacement(queue_id bigint, key text)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  latest constant tid := (_last_replacement(queue_id, key)).row_id;
  c record;
  target queue;
begin
  select * into c from replacement r where r.ctid = latest and r.settings is not null;
  if not found then
    return;
  end if;
  update replacement r set settings = null, job_row = null where r.ctid = latest;
  select * into target from queue q where q.version = c.settings;
  target.keep_done := c.keep_done;
  perform _add_job(target, row(
    c.payload, c.priority, c.delay, c.run_at, c.max_attempts, c.visibility_timeout, c.expires_in,
    c.retry_backoff, c.retry_factor, c.retry_delay, c.retry_max_delay, c.retry_jitter, c.group_key,
    c.key, c.dedup_mode, c.dedup_for, c.dedup_max_wait, null, null, c.on_dead, c.headers, null))
  where exists (select from queue v where v.id = target.id and v.current)
    and not exists (
      select from _key_row(c.queue_id, c.key) k where k.job_id not in (_no_job(), c.job_id));
end
$$;
