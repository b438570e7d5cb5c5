-- An export has the dead letters, schedules and subscriptions of its queues.
begin;
set local search_path = pgq_sql, tap, public;
set local client_min_messages = error;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
\ir ../support/no_catalog_checks.sql
select plan(26);

select create_queue('letters'), create_queue('refunds'), create_queue('gone');
select create_queue(name, dead_letter_queue => 'letters') from unnest('{q,other}'::text[]) name;
select dead_letter_job(job_id) from enqueue('other');
select is_empty($$ select from export_jobs('{q}') line where line::jsonb ->> 'type' = 'job' $$,
  'the dead letters of other queues are not exported');
select dead_letter_job(job_id) from enqueue('q', '"failed"');
select throws_ok($$ select export_jobs('{q}') $$, 'JQ004', null, 'a shared queue must be named');
select is((select count(*) from export_jobs('{q,letters}') l where l::jsonb ->> 'type' = 'job'),
  2::bigint, 'and is then exported whole');
select cancel(job_id) from jobs where payload ->> 'queue' = 'other';

select schedule('cron', 'q', '0 8 * * *', timezone => 'Europe/Berlin', payload => 'null',
    headers => '{"h": null}', priority => 3, max_attempts => 2, retry_jitter => '[1,2]',
    overlap => 'skip', options => '{"on_failure": {"queue": "refunds"}}'),
  schedule(name => 'every', queue => 'q', every => '1 hour', payload => '{"a": null}'),
  schedule('held', 'q', every => '1 hour'), schedule('kept', 'q', every => '1 hour'),
  schedule('foreign', 'other', every => '1 hour'), subscribe('a.#', 'q'), subscribe('b', 'other');
select pause_schedule('held');
update schedules set every = '100 ms' where name = 'kept';
create temp view definition as
select to_jsonb(s) - '{paused,next_run_at,last_error,changed_at}'::text[], o.options
from schedules s left join schedule_option o on o.schedule = s.name
where s.queue = 'q';
create temp table original as table definition;
create temp table exported as select array(select export_jobs('{q}')) as lines;
create function pg_temp.import(old text default '', new text default '') returns bigint
language sql as $$
  select count(*) from import_jobs(array(
    select replace(u.line, old, new) from exported e, unnest(e.lines) u (line)))
$$;

-- Into the same queues.
select pg_temp.import();
select is((select count(*) from jobs), 1::bigint, 'a dead letter that still exists is skipped');
select set_eq('select name from schedules where paused', '{held}'::text[],
  'existing schedules stay as they are');
select throws_ok($$ select pg_temp.import('"name": "held"', '"name": "foreign"') $$, 'JQ004', null,
  'the name of another queue''s schedule is rejected');
select throws_like(format('select pg_temp.import(%L, %L)', old, new), 'line %: ' || message, new)
from (values
  ('0 8 * * *', '0 25 * * *', '%'), ('Europe/Berlin', 'Nowhere', 'no such time zone'),
  ('"every": "PT1H"', '"every": "P1M"', 'every must not have months%'),
  ('"every": "PT1H"', '"every": "PT0S"', 'every must be at least%'),
  ('"overlap": "skip"', '"overlap": "x"', '%overlap%'),
  ('"priority": 3', '"priority": 99999', '%priority%'),
  ('"name": "held"', '"name": "kept"', 'the record repeats%'), ('a.#', 'a..', 'pattern is not valid')
) v (old, new, message);

-- Into an empty installation.
select count(unschedule(name)) from schedules;
select drop_queue(name, force => true) from unnest('{q,other,letters,refunds}'::text[]) name;
select pg_temp.import();
select set_eq('select queue from queues', '{q,letters,refunds,gone}'::text[],
  'the dead-letter queue and the follow-up queue are created');
select is((select payload -> 'payload' from jobs), '"failed"', 'the dead letter is imported');
select results_eq('select pattern, queue::text collate "default" from subscriptions',
  $$ values ('a.#' collate "C", 'q') $$, 'so is the subscription');
select set_eq('table definition', 'table original', 'and each schedule');
select is_empty($$ select from doctor() where finding = 'schedule fails' $$, 'none of which fails');
select set_config('test.ahead', '50 hours', true);
select sweep();
select is_empty($$ select from jobs where queue = 'q' $$, 'the copy fires no schedule');

select is(resume_schedule('cron'), true, 'resume_schedule starts one');
select is(schedule('every', 'q', every => '1 hour', payload => '{"a": null}'), true,
  'and so does an identical declaration');
select is(pause_schedule('kept'), true, 'an administrator can keep one paused');
select schedule(name, 'q', every => '1 hour') from unnest('{held,kept}'::text[]) name;
select is_empty('select from schedules where last_error is not null', 'no note remains');
select set_config('test.ahead', '76 hours', true);
select sweep();
select set_eq($$ select headers ->> 'schedule' from jobs where queue = 'q' $$,
  '{cron,every}'::text[], 'a declaration does not end the pause of an administrator');

select schedule('orphan', 'gone', '@daily');
select drop_queue('gone');
update exported set lines = array(select l from export_jobs() l);
select unschedule('orphan'), pg_temp.import();
select isnt_empty($$ select from schedules where name = 'orphan' $$,
  'the schedule of a dropped queue is carried too');

select * from finish();
rollback;
