-- ack_and_keep: completes a job and chooses how long its history is kept.
--
-- Locks:  as ack.
-- Raises: as ack; 22023 for an invalid keep_done.
create or replace function ack_and_keep(
  job_id bigint,
  token bigint,
  keep_done interval default null,
  result jsonb default null
)
returns text
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  if _is_open_to_public() then
    perform _check_caller('ack_and_keep');
  end if;
  perform _set_keep_done(array[job_id], array[token], array[keep_done], null);
  return ack(job_id, token, result);
end
$$;

comment on function ack_and_keep is $comment$
Completes a job as `ack` does, and chooses how long it is kept in `done_jobs`.

Returns the outcome as in `ack`.

Arguments:
  job_id: The id of the job.
  token: The token of the lease, as `claim` returned it.
  keep_done: How long to keep the job, regardless of the setting of the job or its queue. Zero
    deletes the job without history, and null uses that setting.
  result: Any JSON value, as in `ack`.

Errors: 22023, JQ007; 40001 as in `ack`.

Example:
  select pgq_sql.ack_and_keep(job_id => 1, token => 1, keep_done => '30 days');
  -- acked
$comment$;
