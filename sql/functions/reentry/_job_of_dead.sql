-- _job_of_dead: converts a row of dead_job to a row of job.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  A redrive calls this for each job, so it avoids a conversion through JSON.
create or replace function _job_of_dead(dead dead_job, out j job)
language plpgsql
immutable
set search_path from current
as $$
begin
  j.lane_id := _lane_id(dead.queue_id, dead.priority);
  j.last_error := dead.error;
  j.id := dead.id;
  j.run_at := dead.run_at;
  j.enqueued_at := dead.enqueued_at;
  j.settings := dead.settings;
  j.token := dead.token;
  j.attempt := dead.attempt;
  j.worker := dead.worker;
  j.expires_at := dead.expires_at;
  j.expires_in := dead.expires_in;
  j.keep_done := dead.keep_done;
  j.redrives := dead.redrives;
  j.dedup_key := dead.dedup_key;
  j.group_key := dead.group_key;
  j.linked := dead.linked;
  j.parent_id := dead.parent_id;
  j.tree_id := dead.tree_id;
  j.on_dead := dead.on_dead;
  j.progress := dead.progress;
  j.max_attempts := dead.max_attempts;
  j.visibility_timeout := dead.visibility_timeout;
  j.retry_backoff := dead.retry_backoff;
  j.retry_factor := dead.retry_factor;
  j.retry_delay := dead.retry_delay;
  j.retry_max_delay := dead.retry_max_delay;
  j.retry_jitter := dead.retry_jitter;
  j.headers := dead.headers;
  j.payload := dead.payload;
end
$$;
