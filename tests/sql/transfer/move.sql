-- The steps of a move between shards, with one installation as both the source and the target.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
select plan(15);
select create_queue('letters'), create_queue('stays');
select create_queue('q', dead_letter_queue => 'letters', keep_done => '1 day');
select throws_ok($$select _check_move('{q}')$$, 'JQ004');
select throws_ok($$select _check_move('{letters}')$$, 'JQ004');

create function pg_temp.declared(every text) returns text language sql as $$
  select string_agg(outcome, ', ') from pgq_sql.declare_schedules('app', array[
    jsonb_build_object('name', 's', 'queue', 'q', 'every', every)], array['q'])
$$;
select pg_temp.declared('1 h'), pg_temp.declared('2 h');
select pause_schedule('s');

select job_id as done from enqueue('q', '1', options => '{"max_run_time": "1 h"}') \gset
select ack(job_id, token) from claim('q', 'w');
select job_id as failed from enqueue('q', '0') \gset
select dead_letter(job_id, token, 'why') from claim('q', 'w');
select job_id as live from enqueue('q', '2', options => '{"external_id": "e"}') \gset
select job_id as other from enqueue('stays') \gset
select _check_move('{q,letters}') as ids, _export_schedules('{q,letters}') as schedules \gset
select array_agg(digest) as copied, max(job_id) as last from _lock_for_move(:'ids') \gset
select is(array[cardinality(:'copied'::bigint[]), :last], array[2, :live]);
select throws_ok(format('select _import_schedules(%L)', :'schedules'), 'JQ004');

select enqueue('q', '3');
select results_eq(format('select * from _delete_moved_queues(%L, %L, 7)', :'ids', :'copied'),
  'values (2::bigint, 1::bigint)');
select results_eq('select payload, reason from dead_jobs',
  $$values ('3'::jsonb, 'queue dropped')$$, 'a job that was not copied is kept');
select is(array(select queue from queues), '{stays}');
select is_empty(format('select from job_external_id union all select from schedule_definition
  union all select from job_error where job_id <> %s union all select from run_limit', :failed));
select is_empty('table declared_schedule');
select is(array(select job_moved_to(unnest(array[:done, :failed, :live, :other]))), '{7,7,7,null}');

select create_queue('q');
select _import_schedules(:'schedules');
select is(pg_temp.declared('2 h'), 'unchanged');
select report_schedules('w', '{q}', array['{"name": "s", "queue": "q", "every": "1 h"}'::jsonb]);
select is(every, '1 h', 'a report can restore the earlier definition') from schedules;
select is(array(select name from schedules where paused), '{s}');

set local test.ahead = '31 days';
select _record_moved_jobs(array(select generate_series(1000001, 1050000, 2)::bigint), 3);
select is(job_moved_to(:live), null, 'a later move deletes old records');
select is(array[job_moved_to(1000001), job_moved_to(1000002), job_moved_to(1049999)], '{3,null,3}');

select * from finish();
rollback;
