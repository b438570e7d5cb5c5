-- retry_window: returns how long a queue keeps retrying a job that always fails.
--
-- Raises: JQ001 no such queue; 22023 for null.
-- Notes:  Every delay comes from _backoff, as in retry. Delays never decrease, so the loop ends at
--         the first one that equals the last. From attempt 1000 on, the middle delay of a range of
--         attempts stands for the whole range. The ranges grow, which limits the loop to about 9000
--         iterations. The result saturates as _backoff does.
create or replace function retry_window(queue text)
returns table (shortest interval, mean interval, longest interval)
language plpgsql
stable
security definer
set search_path from current
as $$
declare
  target constant queue := _find_queue(retry_window.queue);
  retries constant integer := target.max_attempts - 1;
  low constant double precision := lower(target.retry_jitter)::double precision;
  high constant double precision := upper(target.retry_jitter)::double precision;
  ceiling constant double precision := least(date_part('epoch', target.expires_in), 9007199254.74);
  cap constant interval := _max_retry_delay(null, null, target);
  last_delay constant interval := _backoff(
    greatest(retries, 1), target.retry_backoff, target.retry_factor, target.retry_delay, cap,
    '[1,1]');
  counted integer := 0;
  step integer;
  delay interval;
  seconds double precision := 0::double precision;
begin
  while counted < retries loop
    step := least(greatest(counted / 500, 1), retries - counted);
    delay := _backoff(
      counted + (step + 1) / 2, target.retry_backoff, target.retry_factor, target.retry_delay,
      cap, '[1,1]');
    if delay = last_delay then
      step := retries - counted;
    end if;
    seconds := seconds + step * date_part('epoch', delay);
    counted := counted + step;
  end loop;
  return query
  select make_interval(secs => least(seconds * low, ceiling)),
    make_interval(secs => least(seconds * (low + high) / 2, ceiling)),
    make_interval(secs => least(seconds * high, ceiling));
end
$$;

comment on function retry_window is $comment$
Returns how long a queue keeps retrying a job that always fails.

This is the time from the first attempt to the job's death, if every attempt starts when it is due
and fails at once. The row has the sum of the retry delays under the queue's current settings, with
the lowest, the mean and the highest jitter.

Each value is limited to `expires_in` and to 9007199254740 ms. Above 1000 attempts, the sum is
accurate to 1%.

Arguments:
  queue: The name of the queue.

Errors: JQ001, 22023.

Example:
  select shortest, mean, longest from pgq_sql.retry_window('emails');
  -- 25:14:26.8 | 31:33:03.5 | 37:51:40.2
$comment$;
