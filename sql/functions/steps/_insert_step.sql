-- _insert_step: stores a step, wait or signal within the limits of its job. It returns false if the
-- name is in use.
--
-- Locks:  the new row. It waits for a transaction that has inserted the same name.
-- Raises: JQ007 if the value, or all values of the job, are too large; JQ008 for too many rows;
--         JQ004 for the name of a failed step.
-- Notes:  Signals have limits of their own, so that a sender cannot keep a job from saving steps.
--         Concurrent transactions do not see each other's rows, and can each reach a limit.
create or replace function _insert_step(
  job_id bigint,
  is_signal boolean,
  name text,
  value jsonb,
  signal text default null,
  deadline timestamptz default null
)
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
declare
  clock constant timestamptz := _now();
  size constant integer := coalesce(octet_length(value::text), 0);
  what constant text := case when is_signal then 'signal' else 'step' end;
  stored record;
begin
  select count(*) as n, coalesce(sum(s.bytes), 0) as bytes, bool_or(s.name = name) as taken
  into stored
  from job_step s
  where s.job_id = job_id and s.depth = 0 and s.is_signal = is_signal;
  if stored.taken then
    return false;
  elsif size > 1048576 or stored.bytes + size > 16777216 then
    raise exception 'the value of the % is too large', what
      using errcode = 'JQ007',
        detail = format(
          'job %s: the value has %s bytes as JSON text, and its other %ss have %s',
          job_id, size, what, stored.bytes),
        hint = format(
          'The limits are 1048576 bytes for one %s and 16777216 for all of a job.', what);
  elsif stored.n >= 1000 then
    raise exception 'the job has too many %s', what
      using errcode = 'JQ008',
        detail = format('job %s', job_id),
        hint = case when is_signal then 'The limit is 1000.'
          else 'The limit is 1000, including waits. Continue the work in a new job.' end;
  end if;
  insert into job_step (
    job_id, created_at, sweep_at, deadline, bytes, is_signal, name, signal, value)
  values (
    job_id, clock, case when stored.n = 0 then clock end, deadline, size, is_signal, name, signal,
    value)
  on conflict on constraint job_step_pkey do nothing;
  if not found then
    return false;
  elsif not is_signal and exists (
    select from step_failure f
    where f.job_id = job_id and f.depth = 0 and f.name = name collate "C" and f.is_final)
  then
    raise exception 'the name belongs to a step that has failed for good'
      using errcode = 'JQ004', detail = format('job %s, name "%s"', job_id, name);
  end if;
  return true;
end
$$;
