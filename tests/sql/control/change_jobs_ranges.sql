-- change_jobs: ranges of ids, and the cursors that divide a search among calls.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
select plan(10);

-- The rollback then frees the pages of these jobs, which matters if files share a database.
truncate job;

create function pg_temp.suspend_rare(cursor text) returns text language sql as $$
  select string_agg(concat_ws(' ', job_id, outcome, next_cursor), ', ')
  from change_jobs('suspend', '{"payload_has": "rare"}', cursor)
$$;

-- The search pauses after the step that exceeds 10,000 reads, which ends at job 15,750.
select create_queue('q');
select enqueue_many('q', array_fill('"rare"'::jsonb, '{2}'));
select count(*) from enqueue_many('q', array_fill('0'::jsonb, '{15750}'));
select enqueue_many('q', array_fill('"rare"'::jsonb, '{2}'));

select is(pg_temp.suspend_rare('+'), '15750:15754+1,2', 'a paused call returns only a cursor');
select is(count_matching('{"ids": [1, 2], "state": "ready"}'), 2::bigint, 'and changes no job');

select is(pg_temp.suspend_rare('15751:15752'), null, 'the only job of a range does not match');
select is(pg_temp.suspend_rare('15752:15753'), '15753 suspended', 'a range excludes later matches');

select cancel(2);
select is(pg_temp.suspend_rare('15750:15754+1,2'), '1 suspended, 15754 suspended',
  'the continuation changes the earlier and later jobs that still match');
select is(count_matching('{"ids": [1, 15753, 15754], "state": "suspended"}'), 3::bigint,
  'the jobs have the reported state');

select enqueue('q', '"rare"');
select results_eq($$select * from change_jobs('cancel', '{"payload_has": "rare"}', '1:15755+')$$,
  $$values (null::bigint, null::text, '15752:15755+')$$,
  'a later batch can pause, with a row that has only the cursor');
select is(pg_temp.suspend_rare('15754:15755+'), '15755 suspended', 'a short search does not pause');
select is(array(select job_id from change_jobs('cancel', '{"payload_has": "rare"}', '1:15755')),
  '{15753,15754,15755}', 'without "+", a long search does not pause');
select throws_ok($$select pg_temp.suspend_rare('15750:15754+1,2+')$$, '22023',
  'cursor is not valid', 'the cursor of a pause must be passed unchanged');

select * from finish();
rollback;
