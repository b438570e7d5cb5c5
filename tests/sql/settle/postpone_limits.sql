-- A job can be postponed for an hour, or for a day if its task is unknown.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/helpers.sql
select plan(7);

-- Claims the job at this distance from the start of the test, and postpones it.
create function pg_temp.postpone(ahead text, error text) returns text language sql as $$
  select set_config('test.ahead', ahead, true);
  select s.outcome
  from claim('q', 'w') c, settle_and_claim(queues => '{}', worker => 'w', n => 0,
    job_ids => array[c.job_id], tokens => array[c.token], actions => '{postpone}',
    errors => array[postpone.error]) s;
$$;

select create_queue('q'), enqueue('q');
select is(pg_temp.postpone('0', 'bad arguments'), 'released', 'the first call releases the job');
select is(pg_temp.postpone('59 min', 'bad arguments'), 'released', 'so does one within the hour');
select is(pg_temp.postpone('61 min', 'bad arguments'), 'dead', 'the job is dead after that');

select enqueue('q');
select is(pg_temp.postpone('2 h', 'unknown task "t"'), 'released', 'an unknown task is released');
select is((select last_error from jobs), null, 'without an error that would outlast it');
select is(pg_temp.postpone('25 h', 'unknown task "t"'), 'released',
  'for a day from the first call');
select is(pg_temp.postpone('27 h', 'unknown task "t"'), 'retried', 'and then uses attempts');

select * from finish();
rollback;
