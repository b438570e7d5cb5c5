-- _retry_settings: returns the retry settings of a call that has the option retry_for, with a value
-- for each one that is null.
--
-- Raises: 22023 for an invalid value, or if the given settings contradict retry_for; the warning
--         01JQ1 if expires_in is shorter.
-- Notes:  The result does not depend on the queue, so a call means the same in every queue.
--         _apply_retry_for has a formula for the result of retry_for alone.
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
  retries double precision;
  factor double precision;
  setting text;
  -- The other variables are in seconds.
  given_first double precision;
  given_longest double precision;
  first double precision;
  longest double precision;
  needed double precision;
  total double precision;
begin
  perform _check_run_options(max_attempts, null, expires_in, retry_backoff, retry_factor,
    retry_delay, retry_max_delay, retry_jitter);
  retry_backoff := coalesce(retry_backoff, 'exponential');
  retry_jitter := coalesce(retry_jitter, '[0.8,1.2]');
  -- With a lower jitter, the usual window would be many times as long as retry_for.
  if lower(retry_jitter) < greatest(upper(retry_jitter) / 4, 0.1) then
    raise exception 'retry_jitter starts too low for retry_for'
      using errcode = '22023',
        detail = format('retry_jitter = %s', retry_jitter),
        hint = 'Its lower bound must be at least 0.1, and at least a quarter of its upper bound.';
  end if;
  -- The delays must add up to retry_for even if each of them gets the lowest jitter.
  needed := (extract(epoch from retry_for) / lower(retry_jitter))::double precision;

  -- Start with the given settings, and with a usual value for each of the others.
  given_first := date_part('epoch', _fixed_interval(retry_delay));
  given_longest := date_part('epoch', _fixed_interval(retry_max_delay));
  retries := (max_attempts - 1)::double precision;
  factor := coalesce(retry_factor, 2);
  first := coalesce(given_first, least(given_longest, _ceil_to_ms(least(
    needed / 100,
    case when retry_backoff = 'exponential' and factor > 1 then 1
      -- Delays that grow slowly or not at all start higher, so that they need fewer attempts.
      else 36 / upper(retry_jitter)::double precision end))));
  longest := coalesce(given_longest, greatest(first, _ceil_to_ms(
    -- A given number of attempts may need delays of more than an hour.
    case when max_attempts is null then least(needed / 10, 3600) else needed end)));

  -- Give one open setting after the other its lowest sufficient value, until the sum is at most 10%
  -- too long. Usually the number of retries achieves that.
  foreach setting in array '{retries,factor,longest,first}'::text[] loop
    if setting = 'retries' and max_attempts is null then
      retries := _lowest_sufficient(needed, retry_backoff, null, factor, longest, first,
        low => 1, high => least(needed / greatest(first, 1e-6), 2e9), steps_per_unit => 1);
    elsif setting = 'factor' and retry_factor is null and retry_backoff = 'exponential' then
      factor := _lowest_sufficient(needed, retry_backoff, retries, null, longest, first,
        low => 2, high => 1000, steps_per_unit => 100);
    elsif setting = 'longest' and given_longest is null then
      longest := _lowest_sufficient(needed, retry_backoff, retries, factor, null, first,
        low => greatest(given_first, 0.001), high => longest, steps_per_unit => 1000);
    elsif setting = 'first' and given_first is null then
      first := _lowest_sufficient(needed, retry_backoff, retries, factor, longest, null,
        low => 0.001, high => longest, steps_per_unit => 1000);
    end if;
    total := _sum_of_delays(retry_backoff, retries, factor, longest, first);
    exit when total between needed and needed * 1.1;
  end loop;

  if total < needed
    or (max_attempts is not null and total > needed * 2)
    or given_first > least(given_longest, date_part('epoch', retry_for))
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
  max_attempts := retries::integer + 1;
  retry_factor := factor;
  retry_max_delay := _seconds(longest);
  retry_delay := _seconds(least(longest, first));
end
$$;
