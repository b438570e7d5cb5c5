-- At most 20 announced stops in a row use no attempt.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
select plan(2);

-- Lets n leases expire after announce_stop, and returns the job's attempt.
create function pg_temp.stop(n integer) returns integer language plpgsql as $$
begin
  for i in 1..n loop
    perform announce_stop(array[job_id], array[token]) from claim('q', 'w');
    perform pg_temp.at((_now() + '10 min')::text);
    perform sweep_queue('q');
  end loop;
  return (select attempt from jobs);
end
$$;

select create_queue('q'), enqueue('q');
select is(pg_temp.stop(20), 0, 'twenty stops are refunded');
select is(pg_temp.stop(1), 1, 'the next uses an attempt');

select * from finish();
rollback;
