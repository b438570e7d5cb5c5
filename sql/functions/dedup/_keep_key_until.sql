-- _keep_key_until: returns sweep_at for a key without a window that job_id takes. It is null unless
-- the row is to outlive the job; see table dedup.
--
-- Notes:  One job in 101 keeps its dedup row for reuse, and later jobs with that key keep it too. A
--         frequently used key therefore soon has such a row, and few other keys have one. A
--         producer above READ COMMITTED keeps no row, because it cannot reuse a row that was
--         released after its snapshot.
create or replace function _keep_key_until(job_id bigint, sweep_at timestamptz)
returns timestamptz
language sql
volatile
return case
  when (sweep_at is not null or job_id % 101 = 0)
    and current_setting('transaction_isolation') = 'read committed'
  then date_bin('1 minute', _now(), 'epoch') + interval '2 minutes'
end;
