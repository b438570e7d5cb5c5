-- _backoff: returns the retry delay after a failed attempt.
--
-- Raises: nothing; the result saturates instead of overflowing.
-- Notes:  The delay is constant (fixed), delay * attempt (linear) or delay * factor ^ (attempt - 1)
--         (exponential). The comparison with the cap uses logarithms because power() can overflow.
--         Jitter is applied after the cap, so that capped jobs do not all retry at once.
--         _sum_of_delays has the sum of these delays, for retry_for. The valid kinds are listed in
--         _check_run_options, in a constraint of table queue, and in words.py.
create or replace function _backoff(
  attempt integer,
  backoff text,
  factor double precision,
  delay interval,
  max_delay interval,
  jitter numrange
)
returns interval
language plpgsql
volatile
set search_path from current
as $$
declare
  base constant double precision := date_part('epoch', delay);
  cap constant double precision := date_part('epoch', max_delay);
  low constant double precision := lower(jitter)::double precision;
  high constant double precision := upper(jitter)::double precision;
  wait double precision;
begin
  if base <= 0 or cap <= 0 then
    return interval '0';
  end if;
  wait := case backoff
    when 'fixed' then base
    when 'linear' then base * attempt
    when 'exponential' then case
      when (attempt - 1) * ln(factor) >= ln(cap) - ln(base) then cap
      else base * power(factor, attempt - 1)
    end
  end;
  wait := least(wait, cap) * (low + (high - low) * random());
  return make_interval(secs => least(wait, 9007199254.74));
end
$$;
