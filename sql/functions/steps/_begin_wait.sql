-- _begin_wait: checks the arguments of a new wait and stores it.
--
-- Locks:  as _insert_step. The caller has locked the job's row.
-- Raises: 22023 for invalid signals or an invalid timeout or deadline; as _insert_step.
create or replace function _begin_wait(
  job_id bigint,
  name text,
  signals text[],
  timeout interval,
  until timestamptz,
  sleep boolean,
  clock timestamptz
)
returns void
language plpgsql
volatile
set search_path from current
as $$
#variable_conflict use_variable
begin
  if (array_ndims(signals) = 1 and cardinality(signals) <= 100) is not true then
    raise exception 'signals must be a list of 1 to 100 names'
      using errcode = '22023',
        detail = coalesce('signals has ' || cardinality(signals) || ' elements', 'signals is null');
  elsif timeout is not null and until is not null then
    raise exception 'timeout and until must not both be given' using errcode = '22023';
  elsif not isfinite(until) then
    raise exception 'until must be finite'
      using errcode = '22023', hint = 'Pass null for a wait without a deadline.';
  end if;
  perform _check_step_name('signal', s) from unnest(signals) s;
  perform _check_duration('timeout', timeout);
  perform _check_duration('the time before until', greatest(until, clock) - clock);
  signals := array(
    select u.s from unnest(signals) with ordinality u (s, i) group by u.s order by min(u.i));

  if _insert_step(
      job_id, false, name, null, signals[1], coalesce(until, clock + _fixed_interval(timeout)))
    and (sleep or cardinality(signals) > 1)
  then
    insert into job_wait (job_id, name, signals, sleep)
    values (job_id, name, case when cardinality(signals) > 1 then signals end, sleep);
  end if;
end
$$;
