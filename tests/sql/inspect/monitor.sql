-- Worker reports, the time series, queue options and doctor's findings about them.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/no_catalog_checks.sql
select plan(43);

-- Sets the clock to the given time after the start of a minute.
create function pg_temp.go(ahead interval) returns text language sql as
  $$ select set_config('test.ahead',
       (date_trunc('minute', now()) + '1 min' + ahead - clock_timestamp())::text, true) $$;
create function pg_temp.found(what text) returns text language sql as
  $$ select string_agg(subject, ', ') from pgq_sql.doctor() where finding = what $$;

select pg_temp.go('0');
select create_queue('a_1'), create_queue('ab1'), create_queue('idle');
select enqueue('a_1'), enqueue('a_1'), enqueue('ab1'), enqueue('idle', delay => '9 days');

-- Reports.
prepare report as select report_worker('w', '{a_*}', $1, $2, counts => $3);
select results_eq($$ execute report('i', 1, '{"gone": {"dead": 1}, "idle": {"dead": 0},
  "a_1": {"completed": 3, "runs": 3, "run_seconds": 3, "max_run_seconds": 2}}') $$,
  array[true], 'a report is recorded');
select results_eq($$ execute report('i', 1, '{"a_1": {"completed": 3}}') $$,
  array[false], 'a resent report is ignored');
execute report('j', 1, '{"ab1": {"completed": 1, "runs": 1, "run_seconds": 5,
  "max_run_seconds": 5, "waits": 2, "wait_seconds": 1, "max_wait_seconds": 1e-400}}');
select is(count(*), 2::bigint, 'instances can share a label') from list_workers('a_1');
select is_empty($$ select list_workers('ab1') $$, '_ is not a wildcard');
select is_empty($$ select from queue_minute where queue_id = (_find_queue('idle')).id $$,
  'an idle queue has no rows');
select throws_ok($$ execute report(null, 1, null) $$, '22023', 'seq requires instance');
select throws_ok(format($$ select report_worker('w', '{}', %s) $$, a), '22023', null, a)
from unnest(array['stopped => null', $$ repeat('i', 201) $$, 'running => -1', $$ every => '0' $$]) a;
select throws_ok(format('execute report(null, null, %L)', c), '22023', null, c)
from unnest(array['[]', '{"q": []}', '{"q": {"backlog": 1}}', '{"q": {"dead": -1}}',
  '{"q": {"dead": 0.5}}', '{"q": {"dead": "1"}}']) c;
select is(pg_temp.found('no live worker'), null, 'a new job needs no worker yet');

-- The series.
select pg_temp.go('2 min 1 s');
select report_worker('w', '{a_*}', 'i', 2, stopped => true);
select results_eq('select state from workers order by instance', array['stopped', 'silent'],
  'a clean stop differs from silence');
select results_eq($$ select completed::int, backlog::int from queue_series('a_1', '3 min') $$,
  'values (3, 2), (0, null), (0, 2)', 'the series has no gaps');
select results_eq($$ select backlog::int from queue_series('idle', '3 min') $$,
  array[0, null, 0], 'an empty queue differs from a missing sample');
select results_eq(
  $$ select concat_ws(' ', completed, backlog, date_trunc('minute', oldest_ready), avg_wait,
       avg_run, max_run) from queue_series(step => '1 h') $$,
  array['4 3 00:02:00 00:00:00.5 00:00:02 00:00:05'], 'queues and minutes are combined');
select throws_ok($$ select queue_series(step => '90 s') $$, '22023', null, 'steps are minutes');

-- Missing and stalled workers.
select is(pg_temp.found('no live worker'), 'queue "a_1", queue "ab1"', 'no worker is live');
select is(pg_temp.found('silent worker'), 'worker "w"', 'only the silent instance is reported');
select report_worker('busy', '{a_*}', running => 1);
select is(pg_temp.found('no live worker'), 'queue "ab1"', 'a pattern serves its queues');
select enqueue('ab1', visibility_timeout => '5 min') from generate_series(1, 3);
select sweep();
select pg_temp.go('4 min'), sweep();
select is(pg_temp.found('no live worker'), 'queue "a_1", queue "ab1"', 'a sweep is no consumer');
select pg_temp.go('5 min'), pop('ab1');
select is(pg_temp.found('no live worker'), 'queue "a_1"', 'one pop shows a consumer');
select pg_temp.go('5 min 5 s'), claim('ab1', 'unreported');
select pg_temp.go('9 min');
select is(pg_temp.found('no live worker'), 'queue "a_1"', 'a lease shows a consumer');
select pg_temp.go('20 min');
select report_worker('rare', '{a_*}', running => 1, every => '1 h');
update worker_report set busy_since = busy_since - interval '30 min',
  last_seen_at = last_seen_at - interval '30 min' where worker = 'rare';
select is(
  (select count(*) from doctor() where subject = 'worker "rare"'), 0::bigint,
  'the time between reports is no stall');
delete from worker_report where worker = 'rare';
select report_worker('busy', '{a_*}', running => 1), report_worker('ill', '{}', problem => 'x');
select is(pg_temp.found('stalled worker'), 'worker "busy", worker "ill"', 'stalls are reported');
select report_worker('busy', '{a_*}', running => 1, counts => '{"a_1": {"completed": 1}}');
select report_worker('ill', '{}');
select is(pg_temp.found('stalled worker'), null, 'stalls end');

select enqueue('ab1', expires_in => '1 s');
select pg_temp.go('21 min'), sweep();
select results_eq($$ select retried::int, dead::int from queue_series('ab1', '1 min') $$,
  'values (1, 1)', 'maintenance counts expired leases and jobs');

-- Options.
select ok(alter_queue('a_1', options => '{"max_backlog": 2}'), 'a new option is a change');
select ok(not alter_queue('a_1', options => '{"max_backlog": 2}'), 'the same value is not');
select is(pg_temp.found('backlog above threshold'), null, 'the threshold itself is allowed');
select enqueue('a_1', priority => 1);
select is(pg_temp.found('backlog above threshold'), 'queue "a_1"', 'all priorities count');
select ok(alter_queue('a_1', reset => '{max_backlog}'), 'reset removes an option');
select create_queue('n', options => jsonb_build_object('max_backlog', n))
from generate_series(5, 6) n;
select is(array_agg(o::text), '{"(n,max_backlog,5)"}', 'an existing queue keeps its options')
from queue_options o where name = 'max_backlog';
select ok(alter_queue('n', options => '{"max_backlog": null}'), 'null removes an option');
select throws_ok($$ select alter_queue('n', options => '{"max_backlog": "1"}') $$, '22023');

-- Retention.
select alter_queue('a_1', options => '{"max_backlog": 2}'), drop_queue('a_1', force => true);
select is_empty($$ select queue_id from queue_minute union select queue_id from queue_option
  except select id from queue where current except select 0 $$, 'drop_queue deletes its rows');
select pg_temp.go('26 hours'), sweep();
select is_empty('table workers', 'old workers are deleted');
select is(count(distinct minute), 1::bigint, 'old minutes are deleted') from queue_minute;

select * from finish();
rollback;
