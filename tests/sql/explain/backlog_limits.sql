-- backlog_limits lists a limit or a pause only while jobs wait for it.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
select plan(7);

create function pg_temp.reasons(queue text) returns text[] language sql as $$
  select array(select l.reason from backlog_limits() l where l.queue = reasons.queue)
$$;

select create_queue('paused'), pause_queue('paused');
select is(pg_temp.reasons('paused'), '{}', 'a paused queue without jobs has no row');
select enqueue('paused', '1');
select is(pg_temp.reasons('paused'), '{paused}', 'it has one when a job waits');

select create_queue('rate', rate_limit => 1, rate_interval => '1 hour');
select enqueue('rate', '1'), enqueue('rate', '2');
select is(pg_temp.reasons('rate'), '{}', 'an unused rate holds no job');
select claim('rate', 'w');
select is(pg_temp.reasons('rate'), '{rate limit}', 'an exhausted rate does');

select set_limit('api', 1, '1 hour'), create_queue('shared', options => '{"limits": ["api"]}');
select enqueue('shared', '1'), enqueue('shared', '2'), pause_limit('api');
select is(pg_temp.reasons('shared'), '{limit paused}', 'a paused named limit holds the jobs');
select pause_limit('api', '0');
select is(pg_temp.reasons('shared'), '{}', 'a resumed one does not');
select claim('shared', 'w');
select is(pg_temp.reasons('shared'), '{named limit}', 'an exhausted one does');

select * from finish();
rollback;
