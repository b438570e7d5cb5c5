-- _steps_digest: returns a hash of a job's steps, failures, waits, signals and own retries, or 0
-- without any.
--
-- Notes:  Values are left out, because they never change. As with _job_digest, later releases must
--         compute the same hashes.
create or replace function _steps_digest(job_id bigint)
returns bigint
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return (
    select coalesce(bit_xor(hashtextextended(
      concat_ws(' ', s.depth, s.is_signal, extract(epoch from s.created_at), s.outcome, s.name), 0
    )), 0)
    from job_step s
    where s.job_id = _steps_digest.job_id) # (
    select coalesce(bit_xor(hashtextextended(
      concat_ws(' ', f.depth, f.attempts, f.is_followed, f.name), 1)), 0)
    from step_failure f
    where f.job_id = _steps_digest.job_id) # (
    select coalesce(bit_xor(hashtextextended(concat_ws(' ', r.retries, r.state), 2)), 0)
    from retry_state r
    where r.job_id = _steps_digest.job_id);
end
$$;
