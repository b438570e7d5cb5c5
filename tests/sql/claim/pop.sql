-- pop: claims and acks jobs in one call.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
select plan(17);
select create_queue('q', keep_done => '0'), create_queue('kept', keep_done => '1 day');

select is_empty($$ select * from pop('q') $$, 'an empty queue returns no row');
select enqueue('q', '"low"', priority => -1);
select enqueue('q', '"first"', headers => '{"h": 1}', max_attempts => 2);
select enqueue('q', '"second"');
select enqueue('q', '"high"', priority => 9);
select enqueue('q', '"later"', delay => '1 h', priority => 99);
select is_empty(format('select * from pop(''q'', %s)', n), format('n = %s takes nothing', n))
from unnest(array['0', '-1', 'null']) n;
select is((select count(*) from jobs), 5::bigint, 'no job was removed');
select is((select payload from pop('q')), '"high"', 'pop takes one job by default');
savepoint before;
select results_eq(
  $$ select queue, payload, headers, attempt, max_attempts, priority, token,
       lease_until > observed_at
     from pop('q') $$,
  $$ values ('q', jsonb '"first"', jsonb '{"h": 1}', 1, 2, 0, 1::bigint, true) $$,
  'it returns the whole job');
rollback to before;
select results_eq(
  $$ select payload from pop('q', 10) $$, $$ values (jsonb '"first"'), ('"second"'), ('"low"') $$,
  'due jobs are popped in run order, including one that was rolled back');
select is((select payload from jobs), '"later"', 'popped jobs are deleted');
select is_empty($$ select from dead_jobs union all select from done_jobs $$,
  'they are neither dead nor in history');

select enqueue('kept', '1', dedup_key => 'k');
select pop('kept');
select results_eq(
  $$ select outcome, payload, attempt, worker, result from done_jobs $$,
  $$ values ('acked', jsonb '1', 1, 'pop', null::jsonb) $$,
  'keep_done records popped jobs');
select is((select outcome from enqueue('kept', dedup_key => 'k')), 'inserted', 'the key is free');
select pause_queue('kept');
select is_empty($$ select from pop('kept') $$, 'a paused queue returns nothing');
select resume_queue('kept');
select is((select count(*) from pop('kept', 5)), 1::bigint, 'a resumed queue returns jobs');

select throws_ok($$ select pop('nowhere') $$, 'JQ001', null, 'an unknown queue is rejected');
select throws_ok($$ select pop(null) $$, '22023', null, 'a null queue is rejected');
select throws_ok($$ select pop('nowhere', 0) $$, 'JQ001', null,
  'an unknown queue is rejected with n = 0');

select * from finish();
rollback;
