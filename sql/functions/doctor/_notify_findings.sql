-- _notify_findings: returns doctor's finding about sessions that keep waiting for the lock of
-- NOTIFY.
--
-- Notes:  Each wait is short, and the server keeps no record of it, so only repeated samples show
--         that contention lasts. They span more time than consumers need to follow wait_advice.
create or replace function _notify_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language plpgsql
volatile
set search_path from current
as $$
declare
  samples constant integer := 20;
  pause constant interval := interval '100 ms';
  min_waiters constant integer := 2;
  max_low_samples constant integer := 2;
  timeout_margin constant interval := interval '500 ms';

  deadline constant timestamptz := statement_timestamp() - timeout_margin
    + nullif(current_setting('statement_timeout')::interval, interval '0');
  waiters integer;
  total integer := 0;
  low_samples integer := 0;
begin
  -- A router calls its shards in turn, so their pauses would add up and exceed its own timeout.
  if current_setting('application_name') = 'pgq-router' or _notify_waiters() < min_waiters then
    return;
  end if;

  for remaining in reverse samples..1 loop
    -- A timeout would lose the other findings too.
    if clock_timestamp() + remaining * pause > deadline then
      return;
    end if;
    perform pg_sleep_for(pause);
    waiters := _notify_waiters();
    total := total + waiters;
    low_samples := low_samples + (waiters < min_waiters)::integer;
    if low_samples > max_low_samples then
      return;
    end if;
  end loop;

  return query
  select 'warning', 'commits wait for NOTIFY', 'server',
    format('on average, %s sessions waited for the lock of NOTIFY during %s seconds',
      round(total::numeric / samples), round(extract(epoch from samples * pause))),
    'Transactions that notify commit one at a time, in all databases of the server. Call '
      'wait_advice in your own consumers, or set notify => false on their queues. Also look for a '
      'frozen worker, other programs that send NOTIFY, and an absent synchronous standby.';
end
$$;
