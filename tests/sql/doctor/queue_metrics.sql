-- queue_metrics.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(8);

select is_empty('select queue_metrics()', 'no queue, no row');
select create_queue('letters'), create_queue('q', visibility_timeout => '1 day');
select create_queue('routed', dead_letter_queue => 'letters');
select enqueue('q', to_jsonb(p)) from string_to_table('running dead retried asleep waits', ' ') p;
select pg_temp.take(), pg_temp.settle('dead_letter', 'dead');
select pg_temp.settle('retry', 'retried', $$, delay => '1 day'$$);
select pg_temp.settle('wait_for', 'waits', $$, 'go'$$);
select pg_temp.settle('wait_for_any', 'asleep',
  $$, 'nap', '{wake}', '1 day', options => '{"sleep": true}'$$);
select enqueue('q'), enqueue('routed', '"letter"');
select pg_temp.take('routed'), pg_temp.settle('dead_letter', 'letter');
select set_config('test.ahead', '1 min', true);

select results_eq(
  $$ select dropped, paused, ready::int, scheduled::int, running::int, dead::int, oldest_ready
     from queue_metrics() where queue = 'q' $$,
  $$ values (false, false, 1, 3, 1, 1, interval '1 min') $$, 'the figures of queue_stats');
select is(array[retrying, sleeping, awaiting_signal, retrying_attempts], '{1,1,1,1}', 'substates')
from queue_metrics() where queue = 'q';
select set_eq(
  $$ select queue, dead_letter_queue, dead_letters::int, deaths::int, last_death_at
     from queue_metrics() $$,
  $$ values ('letters', null, 0, 0, null), ('q', null, 0, 1, now()),
       ('routed', 'letters', 1, 1, now()) $$,
  'a death counts in the queue of the job, also as a dead letter');
select redrive(queue => 'q');
select is(array[dead, deaths], '{0,1}', 'a redrive does not lower deaths')
from queue_metrics() where queue = 'q';

select drop_queue('routed');
select results_eq(
  $$ select dropped, ready, deaths::int from queue_metrics() where queue = 'routed' $$,
  $$ values (true, null::bigint, 1) $$, 'a dropped queue keeps its row');
select set_config('test.ahead', '59 min', true);
select isnt_empty($$ select 1 from queue_metrics() where dropped $$, 'for an hour after a death');
select set_config('test.ahead', '61 min', true);
select set_eq('select queue from queue_metrics()', array['letters', 'q'], 'and no longer');

select * from finish();
rollback;
