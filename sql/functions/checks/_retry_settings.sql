-- _retry_settings: returns the retry settings of a call that has the option retry_for, with a value
-- for each one that is null.
--
-- Locks:  none.
-- Raises: 22023 for an invalid value, or if the given settings contradict retry_for; the warning
--         01JQ1 if expires_in is shorter.
-- Notes:  The result does not depend on the queue, so a call means the same in every queue.
--         The delays must add up to retry_for at the lowest jitter. Their sum grows with each of
--         `x`: the number of retries, the factor, the longest delay and the first delay. In that
--         order, each one that was not given is bisected for its lowest sufficient value, until the
--         sum is at most 10% too long. Usually the number of retries achieves that.
create or replace function _retry_settings(
  options jsonb,
  expires_in interval,
  inout max_attempts integer,
  inout retry_backoff text,
  inout retry_factor double precision,
  inout retry_delay interval,
  inout retry_max_delay interval,
  inout retry_jitter numrange
)
language plpgsql
stable
set search_path from current
as $$
declare
  retry_for constant interval := _retry_for_option(options);
  steps constant double precision[] := '{1,100,1000,1000}'::double precision[]; -- Per unit of x.
  given double precision[];
  x double precision[];
  needed double precision;
  total double precision;
  low double precision;
  high double precision;
  middle double precision;
begin
  perform _check_run_options(max_attempts, null, expires_in, retry_backoff, retry_factor,
    retry_delay, retry_max_delay, retry_jitter);
  retry_backoff := coalesce(retry_backoff, 'exponential');
  retry_jitter := coalesce(retry_jitter, '[0.8,1.2]');
  if lower(retry_jitter) < greatest(upper(retry_jitter) / 4, 0.1) then
    raise exception 'retry_jitter starts too low for retry_for'
      using errcode = '22023',
        detail = format('retry_jitter = %s', retry_jitter),
        hint = 'Its lower bound must be at least 0.1, and at least a quarter of its upper bound.';
  end if;
  needed := (extract(epoch from retry_for) / lower(retry_jitter))::double precision;
  given := array[
    (max_attempts - 1)::double precision, retry_factor,
    date_part('epoch', _fixed_interval(retry_max_delay)),
    date_part('epoch', _fixed_interval(retry_delay))];
  x := given;
  x[2] := coalesce(given[2], 2);
  x[4] := coalesce(given[4], least(given[3], ceil(1000 * least(needed / 100,
    case when retry_backoff = 'exponential' and x[2] > 1 then 1
      else 36 / upper(retry_jitter)::double precision end)) / 1000));
  x[3] := coalesce(given[3], greatest(x[4], ceil(1000 *
    case when max_attempts is null then least(needed / 10, 3600) else needed end) / 1000));

  for i in 1..4 loop
    if given[i] is null and (i <> 2 or retry_backoff = 'exponential') then
      low := ceil(steps[i] * case i
        when 1 then 1 when 2 then 2 else greatest(given[4], 0.001) end);
      high := ceil(steps[i] * case i
        when 1 then least(needed / greatest(x[4], 1e-6), 2e9) when 2 then 1000 else x[3] end);
      while low < high loop
        middle := floor((low + high) / 2);
        x[i] := middle / steps[i];
        if _sum_of_delays(retry_backoff, x[1], x[2], x[3], x[4]) >= needed then
          high := middle;
        else
          low := middle + 1;
        end if;
      end loop;
      x[i] := high / steps[i];
    end if;
    total := _sum_of_delays(retry_backoff, x[1], x[2], x[3], x[4]);
    exit when total between needed and needed * 1.1;
  end loop;

  if total < needed or max_attempts is not null and total > needed * 2
    or given[4] > least(given[3], date_part('epoch', retry_for))
  then
    raise exception 'retry_for contradicts the other retry settings'
      using errcode = '22023',
        detail = concat_ws(', ', 'retry_for = ' || retry_for, 'max_attempts = ' || max_attempts,
          'retry_delay = ' || retry_delay, 'retry_max_delay = ' || retry_max_delay),
        hint = 'Omit the other settings, so that retry_for chooses them.';
  end if;
  if _fixed_interval(expires_in) < retry_for then
    raise warning 'expires_in (%) shortens retry_for (%)', expires_in, retry_for
      using errcode = '01JQ1', hint = 'Raise expires_in, or lower retry_for.';
  end if;
  max_attempts := x[1]::integer + 1;
  retry_factor := x[2];
  retry_max_delay := _seconds(x[3]);
  retry_delay := _seconds(least(x[3], x[4]));
end
$$;
