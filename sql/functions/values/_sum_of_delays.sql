-- _sum_of_delays: returns the sum in seconds of the first delays of _backoff, without jitter.
create or replace function _sum_of_delays(
  backoff text,
  retries double precision,
  factor double precision,
  cap double precision,
  delay double precision
)
returns double precision
language plpgsql
immutable
set search_path from current
as $$
declare
  growing double precision; -- The number of delays that the cap does not shorten.
begin
  if delay = 0 or delay >= cap or backoff = 'fixed' or backoff = 'exponential' and factor = 1 then
    return retries * least(delay, cap);
  elsif backoff = 'linear' then
    growing := least(retries, floor(cap / delay));
    return delay * growing * (growing + 1) / 2 + (retries - growing) * cap;
  end if;
  growing := least(retries, floor(ln(cap / delay) / ln(factor)) + 1);
  return delay * (power(factor, growing) - 1) / (factor - 1) + (retries - growing) * cap;
end
$$;
