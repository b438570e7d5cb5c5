-- A sweep passes dead jobs that have their own keep_dead, and later reads that range once more.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/helpers.sql
select plan(8);

create function pg_temp.die(payload text, options jsonb default '{}') returns void
language sql as $$
  select dead_letter_job((enqueue('q', to_jsonb(die.payload), options => die.options)).job_id)
$$;

select create_queue('q', keep_dead => '1 hour');
select pg_temp.die('a', '{"keep_dead": "1 day"}'), pg_temp.die('b'), pg_temp.die('late');
select pg_temp.die('c', '{"keep_dead": "1 day"}'), pg_temp.die('d', '{"keep_dead": "1 day"}');
-- As if the death of "late" committed after the first sweep.
create temp table uncommitted as select * from dead_job where id = pg_temp.id('late');
delete from dead_job where id = pg_temp.id('late');

select set_config('test.ahead', '2 hours', true), sweep_queue('q');
select is(pg_temp.states(), 'a:dead c:dead d:dead', 'the queue''s keep_dead deletes only "b"');
insert into dead_job table uncommitted;
select sweep_queue('q');
select is(pg_temp.states(), 'a:dead late:dead c:dead d:dead',
  'the range is not read while an older transaction is open');

-- That transaction is the test's own, so it cannot end.
update dead_scan set waits = false;
select sweep_queue('q', 2);
select is(pg_temp.states(), 'a:dead c:dead d:dead', 'afterwards a sweep finds the late job');
select is((select count(*) from dead_scan where dead_until < 'infinity'), 1::bigint,
  'the rest of the range stays for the next sweep');
select sweep_queue('q');
select is_empty($$ select from dead_scan where dead_until < 'infinity' $$, 'which finishes it');

select set_config('test.ahead', '2 days', true), sweep_queue('q');
select is(pg_temp.states(), '', 'the other jobs end with their own keep_dead');
select is_empty('table dead_scan', 'and so does the position');

-- Each queue adds a batch to the expiries of a sweep.
select create_queue('x' || n), enqueue('x' || n, expires_in => '1 s') from generate_series(1, 2) n;
select count(*) from enqueue_many('q', array_fill('1'::jsonb, '{1100}'), expires_in => '1 s');
select set_config('test.ahead', '3 days', true);
select is((select count from sweep() where task = 'expired'), 1102::bigint,
  'one queue can use the batches of the others');

select * from finish();
rollback;
