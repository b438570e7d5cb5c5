-- wait_for_any: returns the outcome of a wait for several signals, or releases the job until the
-- wait can end.
--
-- Locks:  as _wait.
-- Raises: 22023 for an invalid option; JQ005 for an unknown option; as _wait.
create or replace function wait_for_any(
  job_id bigint,
  token bigint,
  name text,
  signals text[],
  timeout interval default null,
  until timestamptz default null,
  options jsonb default '{}',
  out outcome text,
  out signal text,
  out value jsonb,
  out deadline timestamptz
)
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  sleep constant jsonb := coalesce(nullif(options -> 'sleep', 'null'), 'false');
  release constant jsonb := coalesce(nullif(options -> 'release', 'null'), 'true');
  beside constant jsonb := coalesce(nullif(options -> 'beside', 'null'), '[]');
begin
  if _is_open_to_public() then
    perform _check_caller('wait_for_any');
  end if;
  perform _check_options(case jsonb_typeof(options)
    when 'object' then options - '{sleep,release,beside}'::text[] else options end);
  if jsonb_typeof(sleep) <> 'boolean' then
    raise exception 'option "sleep" must be a boolean' using errcode = '22023';
  elsif jsonb_typeof(release) <> 'boolean' then
    raise exception 'option "release" must be a boolean' using errcode = '22023';
  elsif jsonb_typeof(beside) <> 'array' then
    raise exception 'option "beside" must be an array' using errcode = '22023';
  elsif jsonb_array_length(beside) > 1000
    or exists (select from jsonb_array_elements(beside) e where jsonb_typeof(e) <> 'string')
  then
    raise exception 'option "beside" must have at most 1000 strings' using errcode = '22023';
  end if;
  select * into outcome, signal, value, deadline
  from _wait(
    'wait_for_any', job_id, token, name, signals, timeout, until, sleep::boolean,
    case when release::boolean then array(select jsonb_array_elements_text(beside)) end);
end
$$;

comment on function wait_for_any is $comment$
Returns the first of several signals of a running job, or releases the job until one arrives.

`outcome` is as in `wait_for`. If it is `signalled`, `signal` is the name of the signal that ended
the wait. Of several stored signals the earliest wins, and the others stay available to other waits.

A wait that has begun ignores `signals`, `timeout`, `until` and the option `sleep`.

Arguments:
  job_id: The id of the job.
  token: The token of the lease, as `claim` returned it.
  name: As in `wait_for`.
  signals: The names of 1 to 100 signals, each of 1 to 200 bytes.
  timeout: How long from now the wait times out. Null means at `until`.
  until: When the wait times out, which may be in the past. It excludes `timeout`. If both are null,
    the wait has no deadline.
  options: A JSON object with the keys below.

Options:
  sleep: If true, the wait is shown as a sleep. Its signals still end it early.
  release: If false, the job keeps its lease, and the outcome is `pending` instead of `waiting`.
  beside: An array of the names of other waits of the job that have begun. The released job also
    runs again as soon as one of those can end. The call does not end them, and ignores those that
    have ended.

Errors: 22023, JQ004 (the name belongs to a step), JQ005, JQ008; 25001 above READ COMMITTED.

Example:
  select pgq_sql.signal(job_id => 1, name => 'rejected', value => '"too late"');
  select outcome, signal, value from pgq_sql.wait_for_any(
    job_id => 1, token => 1, name => 'review', signals => '{approved,rejected}');
  -- signalled | rejected | "too late"
$comment$;
