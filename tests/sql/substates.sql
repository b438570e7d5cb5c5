-- Retrying, sleeping and awaiting jobs: their definition, counts, error groups and bulk changes.
begin;
set local search_path = pgq_sql, tap, public;
\ir support/frozen_clock.sql
select no_plan();

select create_queue('q');
select enqueue('q') from generate_series(1, 4);
select retry(job_id, token, 'no user ' || job_id, '1 hour') from claim('q', 'w', 2);
select wait_for_any(job_id, token, 'w', '{go}') from claim('q', 'w');
select is(count_substates('q')::text, '(q,2,0,1,t)', 'counts');
select is((select pattern || count from count_retrying_by_error()), 'no user #2', 'groups');
select is((select count(*) from find_jobs('{"state": "retrying"}')), 2::bigint, 'filter');
select is((select count(*) from change_jobs('promote', '{"state": "retrying", "error_pattern": "no user #"}')), 2::bigint, 'promote');
select * from finish();
rollback;
