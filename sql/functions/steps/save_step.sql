-- save_step: stores the result of a named step under a job's lease.
--
-- Locks:  the job's row, as require_lease; as _insert_step.
-- Raises: 22023 for a null job_id or token or an invalid name; JQ004 if the name is that of a wait;
--         as _insert_step.
-- Notes:  The lock keeps the job from being claimed again until the step is committed, so the next
--         attempt finds it.
create or replace function save_step(
  job_id bigint,
  token bigint,
  name text,
  inout value jsonb default null,
  out outcome text
)
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  stored job_step;
begin
  if _is_open_to_public() then
    perform _check_caller('save_step');
  end if;
  if job_id is null or token is null then
    raise exception 'job_id and token must not be null' using errcode = '22023';
  end if;
  perform _check_step_name('name', name);
  perform from job j
  -- test point: step lease check
  where j.id = job_id and j.token = token and j.lease_until > _now()
  for key share;
  if not found then
    outcome := _lost_or_gone(job_id);
    value := null;
    return;
  end if;
  value := coalesce(value, 'null');
  if _insert_step(job_id, false, name, value) then
    outcome := 'saved';
    return;
  end if;
  select * into stored from job_step s
  where s.job_id = job_id and s.depth = 0 and not s.is_signal and s.name = name collate "C";
  if stored.signal is not null then
    raise exception 'the name of the step belongs to a wait'
      using errcode = 'JQ004', detail = format('job %s, name "%s"', job_id, name);
  end if;
  outcome := 'existing';
  value := stored.value;
end
$$;

comment on function save_step is $comment$
Stores the result of a named step of a running job.

The first write wins. Returns the stored value and an outcome: `saved`, `existing`, or `lost` or
`gone` as in `ack`. Only `saved` changes anything. To make other writes happen exactly once, make
them in the same transaction, and roll it back unless the outcome is `saved`.

A job has at most 1000 steps and waits, with 16 MiB in all. They are deleted with the job or its
history. Dead letters, exports and moves keep them.

Arguments:
  job_id: The id of the job.
  token: The token of the lease, as `claim` returned it.
  name: The name of the step, 1 to 200 bytes. It must differ from the names of the job's waits.
  value: Any JSON value of up to 1 MiB. Null is stored as JSON null.

Errors: 22023, JQ004 (the name belongs to a wait or a failed step), JQ007, JQ008.

Example:
  select * from pgq_sql.save_step(job_id => 1, token => 1, name => 'charge', value => '"ch_1"');
  -- "ch_1" | saved
  select * from pgq_sql.save_step(job_id => 1, token => 1, name => 'charge', value => '"ch_2"');
  -- "ch_1" | existing
$comment$;
