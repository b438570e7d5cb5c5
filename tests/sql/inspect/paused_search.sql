-- A search with a limit on its reads pauses, and its continuation loses and repeats no job.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
select plan(7);

-- Returns a page as the dashboard requests it. A row without a state marks the pause.
create function pg_temp.page(filter jsonb, after bigint default 0) returns text language sql as $$
  select string_agg(case when state is null then 'paused at ' else '' end || job_id, ', ')
  from find_jobs(filter || '{"payload_has": "rare", "_max_reads": 250}', after)
$$;

-- Job 1 is the parent of the jobs 2 to 301, of which the first and the last match.
select create_queue('q');
select count(*) from enqueue_tree(jsonb_build_object('queue', 'q', 'children', (
  select jsonb_agg(
    jsonb_build_object('payload', case when id in (2, 301) then 'rare' else 'usual' end)
    order by id)
  from generate_series(2, 301) id)));

select is(pg_temp.page('{}'), '2, paused at 250', 'a page has the matches before the pause');
select is(pg_temp.page('{}', 250), '301', 'the next page has the others');
select is(pg_temp.page('{"order": "descending"}'), '301, paused at 52', 'in descending order');
select is(pg_temp.page('{"order": "descending"}', 52), '2', 'its next page has lesser ids');
select is(pg_temp.page('{"parent_id": 1}'), '2, paused at 251', 'a search of children pauses');
select is(pg_temp.page('{"parent_id": 1}', 251), '301', 'and continues');
select results_eq(
  $$ select job_id::integer from find_jobs('{"parent_id": 1, "payload_has": "rare"}') $$,
  array[2, 301], 'a search without a limit does not pause');

select * from finish();
rollback;
