-- _check_run_options: validates the lease, expiry and retry options of a job or queue. Null is
-- accepted.
--
-- Raises: 22023.
create or replace function _check_run_options(
  max_attempts integer,
  visibility_timeout interval,
  expires_in interval,
  retry_backoff text,
  retry_factor double precision,
  retry_delay interval,
  retry_max_delay interval,
  retry_jitter numrange
)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if max_attempts < 1 then
    raise exception 'max_attempts must be at least 1'
      using errcode = '22023', detail = format('max_attempts = %s', max_attempts);
  end if;
  if visibility_timeout is not null then
    perform _check_lease('visibility_timeout', visibility_timeout);
  end if;
  if expires_in is not null then
    perform _check_duration('expires_in', expires_in);
  end if;
  if num_nonnulls(retry_backoff, retry_factor, retry_delay, retry_max_delay, retry_jitter) = 0 then
    return;
  end if;
  if retry_delay is not null then
    perform _check_duration('retry_delay', retry_delay);
  end if;
  if num_nonnulls(retry_max_delay, retry_backoff) > 0 then
    perform _check_duration('retry_max_delay', retry_max_delay),
      _check_choice('retry_backoff', retry_backoff, '{fixed,linear,exponential}');
  end if;
  if not retry_factor between 1 and 1000 then
    raise exception 'retry_factor is out of range'
      using errcode = '22023',
        detail = format('retry_factor = %s', retry_factor),
        hint = 'The range is 1 to 1000.';
  end if;
  if retry_jitter is not null
    and not coalesce(lower(retry_jitter) >= 0 and upper(retry_jitter) <= 10, false)
  then
    raise exception 'retry_jitter is out of range'
      using errcode = '22023',
        detail = format('retry_jitter = %s', retry_jitter),
        hint = 'Use a range within [0,10], such as [0.8,1.2], or [1,1] for no jitter.';
  end if;
end
$$;
