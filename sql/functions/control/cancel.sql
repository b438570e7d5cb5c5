-- cancel: cancels a job, even if it is running.
--
-- Locks:  as _cancel_subtree.
-- Raises: 22023 for nulls.
-- Notes:  The job is recorded in history if its queue keeps any. The loop retries if a producer
--         replaces the job concurrently.
create or replace function cancel(job_id bigint, cascade boolean default false)
returns text
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  cancelled bigint;
begin
  perform _check_caller('cancel');
  perform _check_not_null('cascade', cascade);
  loop
    cancelled := _cancel_subtree(job_id, cascade);
    if cancelled is null then
      return 'has children';
    elsif cancelled > 0 then
      return 'cancelled';
    end if;
    exit when _job_state(job_id) = 'gone';
  end loop;
  return 'gone';
end
$$;

comment on function cancel is $comment$
Cancels a job, even if it is running.

Returns `cancelled`, or `gone` if there is no such live job. Returns `has children` and changes
nothing if the job has unfinished children and `cascade` is false.

A new job can take the external id of the cancelled one, which then cannot be restored.

If the job is running, its next `heartbeat` or `ack` returns `gone`, and its id is sent on the
channel `pgq_ended` unless the queue has `notify => false`. Its handler may continue. Expiry, an
ancestor's death and dropping or moving the queue also send the id.

Arguments:
  job_id: The id of the job.
  cascade: Whether to cancel its descendants too.

Errors: 22023.

Example:
  select pgq_sql.cancel(job_id => 2);
  -- cancelled
$comment$;
