-- Retrying, sleeping and awaiting jobs: their definition, counts, error groups and bulk changes.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/no_catalog_checks.sql
select plan(74);

create function pg_temp.later(span interval) returns void language sql as $$
  select set_config('test.ahead', (_now() - now() + span)::text, true)
$$;
create function pg_temp.fill(name text, n integer, delay interval default null) returns bigint
language sql as $$
  select count(*)
  from enqueue_many(name, array_fill('1'::jsonb, array[n]), delays => array_fill(delay, array[n]))
$$;
create function pg_temp.fail(name text, error text default 'boom', delay interval default '1 hour')
returns bigint language sql as $$
  select count(retry(job_id, token, error, delay)) from claim(name, 'w', 100)
$$;
-- The substates of a queue's jobs. The counts, the filter and the error groups must agree.
create function pg_temp.substates(name text) returns text language plpgsql as $$
declare
  counts constant jsonb := (select to_jsonb(c) from count_substates(name) c);
  found_names text[] := '{}';
  substate text;
  selection jsonb;
begin
  foreach substate in array '{retrying,sleeping,awaiting_signal}'::text[] loop
    selection := jsonb_build_object('queue', name, 'state', substate);
    assert (counts ->> substate)::bigint = count_matching(selection);
    found_names := found_names || array(select substate from find_jobs(selection));
  end loop;
  assert (counts ->> 'retrying')::bigint = (
    select coalesce(sum(count_matching(jsonb_build_object(
      'queue', name, 'state', 'retrying', 'error_pattern', coalesce(g.pattern, '')))), 0)
    from count_retrying_by_error(jsonb_build_object('queue', name)) g);
  return array_to_string(found_names, ' ');
end
$$;
create function pg_temp.change(action text, filter jsonb, dry_run boolean default false)
returns text language sql as $$
  select string_agg(outcome, ' ') from change_jobs(action, filter, dry_run => dry_run)
$$;

select create_queue('q', max_attempts => 9);
select job_id as a from enqueue('q') \gset
select is(count_substates('q')::text, '(q,0,0,0,t)', 'a named queue always has a row');
select is_empty('select * from count_substates()', 'other queues only if they have such jobs');
select release(job_id, token, '1 hour') from claim('q', 'w');
select is(pg_temp.substates('q'), '', 'a snooze is no failure');
select promote(:a);
select pg_temp.fail('q', null);
select is(pg_temp.substates('q'), 'retrying', 'a retry without an error text');
select is((select (pattern, example, job_id, max_attempt, next_run_at - _now())::text from count_retrying_by_error()),
  format('(,,%s,1,01:00:00)', :a), 'has a group without a pattern');
select promote(:a);
select is(pg_temp.substates('q'), 'retrying', 'a retry that is due');
select token from claim('q', 'w') \gset
select is(pg_temp.substates('q'), '', 'a running job');
select release(:a, :token);
select is(pg_temp.substates('q'), 'retrying', 'a release does not undo the failure');
select suspend(:a);
select is(pg_temp.substates('q'), '', 'a suspended retry');
select resume(:a);
select is(pg_temp.substates('q'), 'retrying', 'a resumed one');
select dead_letter_job(:a);
select is(pg_temp.substates('q'), '', 'a dead job');
select from redrive(array[:a]);
select is(pg_temp.substates('q'), '', 'a redriven job');
select enqueue('q', max_attempts => 1);
select from claim('q', 'w', 2);
select pg_temp.later('1 hour');
select is(pg_temp.substates('q'), 'retrying', 'an expired lease, unless it was the last attempt');
select is((select example from count_retrying_by_error()), 'lease expired', 'has its error before the sweep');
select sweep();
select is((select (count, example)::text from count_retrying_by_error()), '(1,"lease expired")', 'and after it');

select create_queue('steps', max_attempts => 9);
select job_id as s from enqueue('steps') \gset
select pg_temp.fail('steps', delay => '0');
select wait_for_any(job_id, token, 'nap', '{nap}', timeout => '1 hour', options => '{"sleep": true}')
from claim('steps', 'w');
select is(pg_temp.substates('steps'), 'sleeping', 'a job that failed once and now sleeps');
select pg_temp.later('1 hour');
select is(pg_temp.substates('steps'), '', 'has no substate when the sleep is over');
select pg_temp.fail('steps', delay => '0');
select is(pg_temp.substates('steps'), 'retrying', 'unless it fails before it returns to the sleep');
select pg_temp.later('1 second');
select token from claim('steps', 'w') \gset
select wait_for_any(:s, :token, 'nap', null);
select wait_for_any(:s, :token, 'reply', '{reply}');
select is(pg_temp.substates('steps'), 'awaiting_signal', 'a wait for a signal');
select promote(:s);
select pg_temp.fail('steps');
select is(pg_temp.substates('steps'), 'retrying', 'a failure while the wait is open');
select promote(:s);
select wait_for_any(job_id, token, 'reply', null) from claim('steps', 'w');
select is(pg_temp.substates('steps'), 'awaiting_signal', 'a return to that wait');
select promote(:s);
select wait_for_any(job_id, token, 'limit', '{limit}', timeout => '1 hour',
  options => '{"sleep": true, "beside": ["reply"]}') from claim('steps', 'w');
select is(pg_temp.substates('steps'), 'awaiting_signal', 'a wait beside a sleep');
select purge_queue('steps');
select job_id as s from enqueue('steps') \gset
select pg_temp.fail('steps', delay => '0');
select pg_temp.later('1 second');
select wait_for_any(job_id, token, 'reply', '{reply}') from claim('steps', 'w');
select signal(:s, 'reply');
select is(pg_temp.substates('steps'), '', 'a job that has its signal');

select create_queue('tree');
select job_id as p from enqueue('tree') \gset
select pg_temp.fail('tree', delay => '0');
select token from claim('tree', 'w') \gset
select enqueue('tree', parent_id => :p, delay => '1 day');
select ack(:p, :token);
select is(pg_temp.substates('tree'), '', 'a parent that waits for its children');

select create_queue('grouped');
select enqueue('grouped', group_key => 'g') from generate_series(1, 3);
select pg_temp.fail('grouped');
select from claim('grouped', 'w');
select is(pg_temp.substates('grouped'), 'retrying', 'a retry in a group, but not the jobs behind it');

select create_queue('letters');
select create_queue('origin', max_attempts => 1, dead_letter_queue => 'letters');
select enqueue('origin');
select pg_temp.fail('origin', 'original');
select is(pg_temp.substates('letters') || pg_temp.substates('origin'), '', 'a dead letter');
select pg_temp.fail('letters', 'own');
select is(pg_temp.substates('letters'), 'retrying', 'a dead letter that has failed itself');
select is(count_matching('{"state": "retrying", "error_pattern": "original"}'), 0::bigint, 'has its own error then');
select is(count_matching('{"error_pattern": "original"}'), 1::bigint, 'and the original one otherwise');

select create_queue('mails', max_attempts => 9);
select enqueue('mails', headers => jsonb_build_object('task', 't' || i)) from generate_series(1, 3) i;
select pg_temp.fail('mails', E'Traceback (most recent call last):\n  File "x"\nKeyError: 42\nmore');
select enqueue('mails');
select pg_temp.fail('mails', 'timeout');
select results_eq($$ select pattern, count::integer, example from count_retrying_by_error('{"queue": "mails"}') $$,
  $$ values ('KeyError: #', 3, 'KeyError: 42'), ('timeout', 1, 'timeout') $$, 'error groups');
select is((select sum(count) from count_retrying_by_error(filter::jsonb))::integer, n, 'groups of ' || filter)
from (values ('{"task": "t1"}', 1), ('{"error_pattern": "KeyError: #"}', 3),
  ('{"queue": "mails", "state": "ready"}', null), ('{"queue": "mails", "state": "scheduled"}', 4),
  ('{"queue": "mails", "state": "retrying"}', 4)) v (filter, n);
select is(pg_temp.change('cancel', '{"error_pattern": "timeout"}'), null, 'a pattern alone selects no retry');
select is(pg_temp.change('cancel', '{"state": "scheduled", "error_pattern": "timeout"}'), null, 'nor with another state');
\set group '{"queue": "mails", "state": "retrying", "error_pattern": "timeout"}'
select is(pg_temp.change('promote', :'group'), 'promoted', 'promote a group');
select is(pg_temp.change('promote', :'group', true), null, 'which omits the jobs that are due');
select is(pg_temp.change('reschedule', jsonb :'group' || '{"new_delay": "1 day"}'), 'rescheduled', 'reschedule it');
select is(pg_temp.change('suspend', :'group'), 'suspended', 'suspend it');
select is(count_matching('{"queue": "mails", "state": ["retrying", "suspended"]}'), 4::bigint, 'a list of states');
select is(pg_temp.change('cancel', '{"queue": "mails", "state": "retrying"}'), 'cancelled cancelled cancelled', 'cancel');
select throws_ok('select ' || call, code, null, call)
from (values ($$change_jobs('resume', '{"state": "retrying"}')$$, '22023'),
  ($$change_jobs('redrive', '{"state": "sleeping"}')$$, '22023'),
  ($$find_jobs('{"also_state": "ready"}')$$, 'JQ005'), ($$count_substates('none')$$, 'JQ001'),
  ('count_substates(bound => 0)', '22023'), ('count_retrying_by_error(null)', '22023')) v (call, code);

select drop_queue(queue, true) from queues where queue <> 'letters';
select drop_queue('letters', true);
delete from job_error;
delete from job_step;
select create_queue('long');
select from enqueue_many('long', array_fill('1'::jsonb, '{3}'));
select retry(job_id, token, 'boom', '1 hour') from claim('long', 'w', 2);
select wait_for_any(job_id, token, 'reply', '{reply}') from claim('long', 'w');
select pg_temp.fill('long', 300, d) from unnest('{0,1 min,1 year}'::interval[]) d;
select is(count_substates('long', 10)::text, '(long,2,0,1,f)', 'other scheduled jobs hide none');
select pg_temp.later('2 hours');
select is(count_substates('long', 10)::text, '(long,2,0,1,f)', 'nor does a backlog');
select is(count_substates('long')::text, '(long,2,0,1,t)', 'a count below the bound is exact');
select is(pg_temp.substates('long'), 'retrying retrying awaiting_signal', 'also from a filter');
select is((select (count, exact)::text from count_retrying_by_error(bound => 10)), '(2,f)', 'a group at the bound is not');
select create_queue('unseen');
select enqueue('unseen', options => jsonb_build_object('attempt', (i = 20)::integer)) from generate_series(1, 40) i;
select is(count_substates('unseen', 10)::text, '(unseen,0,0,0,f)', 'nor is a count that misses a job without errors');
select create_queue('behind');
select count(enqueue('behind')) from generate_series(1, 40);
select pg_temp.later('1 second');
select retry(job_id, token, 'boom', '0') from claim('behind', 'w');
select is(count_substates('behind', 2)::text, '(behind,1,0,0,f)', 'the errors of another queue hide no retry');
select is((select retrying from task_stats('behind', bound => 2)), 1::bigint, 'also from the figures of tasks');
select drop_queue(name, true) from unnest('{unseen,behind}'::text[]) name;
select drop_queue('long', true);
select is_empty($$ select * from count_retrying_by_error('{"queue": "long"}') $$, 'a dropped queue has no groups');

create view pg_temp.failing as select * from doctor() where finding = 'jobs keep failing';
select create_queue('bad', max_attempts => 99);
select enqueue('bad') from generate_series(1, 2);
select pg_temp.fail('bad', 'secret', '0') from generate_series(1, 2);
select is_empty('table failing', 'two failed attempts are no finding');
select pg_temp.fail('bad', 'secret', '0');
select isnt_empty('table failing', 'three are, if no job of the queue succeeds');
select _add_to_series((_find_queue('bad')).id, _now(), '{"completed": 1}');
select enqueue('bad');
select pg_temp.fail('bad', 'secret', '0') from generate_series(1, 2);
select is_empty('table failing', 'otherwise two jobs that always fail are no finding');
select pg_temp.fail('bad', 'secret', '0');
select is((select (severity, subject, detail ~ '^3 or more', detail ~ 'secret')::text from failing),
  '(warning,"queue ""bad""",t,f)', 'three are a warning that does not quote the error');
select isnt_empty((select rtrim(split_part(hint, 'run: ', 2), ';') from failing), 'its hint lists the errors');
select pause_queue('bad');
select is_empty('table failing', 'a paused queue is exempt');
select resume_queue('bad');
select _add_to_series((_find_queue('bad')).id, _now() - '5 min'::interval, '{"completed": 100}');
select is_empty('table failing', 'three are normal in a busy queue');
select enqueue('bad') from generate_series(1, 17);
select pg_temp.fail('bad', 'secret', '0') from generate_series(1, 3);
select isnt_empty('table failing', 'but twenty are not');
select pg_temp.fill('bad', 300, d) from unnest('{0,1 year}'::interval[]) d;
select from change_jobs('reschedule', '{"queue": "bad", "state": "retrying", "new_delay": "1 hour"}');
select isnt_empty('table failing', 'also beside many ready and later jobs');
select drop_queue('bad', true);

select create_queue('slow', max_attempts => 99);
select pg_temp.fill('slow', 400);
select pg_temp.later('1 second');
select count(retry(job_id, token, 'boom', '0')) from claim('slow', 'w', 20);
select _add_to_series((_find_queue('slow')).id, _now(), '{"retried": 19}');
select is_empty('table failing', 'a few first failures are no finding');
select _add_to_series((_find_queue('slow')).id, _now(), '{"retried": 1}');
select matches((select detail from failing), '^20 attempts have failed', 'twenty are, also behind a backlog');
select _add_to_series((_find_queue('slow')).id, _now(), '{"completed": 1}');
select is_empty('table failing', 'unless a job succeeds');
select enqueue('slow', options => '{"attempt": 3}') from generate_series(1, 3);
select matches((select detail from failing), '^3 or more jobs', 'a backlog hides no repeated failures');
select drop_queue('slow', true);

select create_queue('mixed');
select job_id as first_id from enqueue('mixed') \gset
select retry(job_id, token, 'boom', '1 hour') from claim('mixed', 'w');
select enqueue('mixed', options => '{"attempt": 1}');
select wait_for_any(job_id, token, 'reply', '{reply}'), release(job_id, token, '1 hour') from claim('mixed', 'w');
select _add_to_series((_find_queue('mixed')).id, _now(), '{"retried": 20}');
select matches((select detail from failing), format('such as job %s$', :first_id),
  'a newer job that failed and now waits hides no failures');
select enqueue('mixed');
select claim('mixed', 'w');
select matches((select detail from failing), format('such as job %s$', :first_id),
  'nor does a newer job that is running');
select job_id as third_id from enqueue('mixed', priority => 1, options => '{"attempt": 3}') \gset
select matches((select detail from failing), format('3 or more times, such as job %s$', :third_id),
  'the example of repeated failures is a job that has them');

select * from finish();
rollback;
