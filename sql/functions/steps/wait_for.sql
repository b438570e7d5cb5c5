-- wait_for: returns the outcome of a named wait, or releases the job until the wait can end.
--
-- Locks:  as _wait.
-- Raises: as _wait.
create or replace function wait_for(
  job_id bigint,
  token bigint,
  name text,
  timeout interval default null,
  signal text default null,
  out outcome text,
  out value jsonb,
  out deadline timestamptz
)
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  if _is_open_to_public() then
    perform _check_caller('wait_for');
  end if;
  select w.outcome, w.value, w.deadline into outcome, value, deadline
  from _wait(
    'wait_for', job_id, token, name, array[coalesce(signal, name)], timeout, null, false, '{}') w;
end
$$;

comment on function wait_for is $comment$
Returns a signal of a running job, or releases the job until the signal arrives.

`outcome` is one of these:

* `signalled`: `value` is the signal's value. Each signal ends one wait.
* `timed out`: the deadline has passed.
* `waiting`: the job was released without using an attempt, and the handler must stop. The job runs
  again at the signal or the deadline, unless it has a successor (see `enqueue`).
* `lost` or `gone`, as in `ack`.

After `signalled` or `timed out`, every later call with this name returns the same. A wait that has
begun ignores `timeout` and `signal`. For a sleep, several signals or a point in time, use
`wait_for_any`.

A waiting job keeps its group's slot if the group has only one. It frees the slot, and joins the end
of the group when it is due, if an unfinished descendant or a dependency of one is in that group, or
if there are 10,000 such jobs in any groups. After `promote`, `redrive` or `restore_job`, it runs
and waits again.

Arguments:
  job_id: The id of the job.
  token: The token of the lease, as `claim` returned it.
  name: The name of the wait, 1 to 200 bytes. It must differ from the names of the job's steps.
  timeout: How long from now the wait times out. Null means no deadline.
  signal: The name of the signal to wait for. Null means the name of the wait.

Errors: 22023, JQ004 (the name belongs to a step), JQ008; 25001 above READ COMMITTED.

Example:
  select outcome
  from pgq_sql.wait_for(job_id => 1, token => 1, name => 'approved', timeout => '3 days');
  -- waiting
  select pgq_sql.signal(job_id => 1, name => 'approved');
  -- delivered
$comment$;
