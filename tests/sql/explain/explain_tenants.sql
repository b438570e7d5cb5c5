-- explain_job follows the order in which a tenant's jobs get its slots.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(4);

create function pg_temp.blocker(payload text) returns bigint language sql as $$
  select blocking_job_id from explain_job(pg_temp.id(payload)) where reason = 'group'
$$;

select create_queue('q', group_limit => 2, expires_in => '1 day');
select pg_temp.put_group('a b', 't');
select enqueue('q', to_jsonb(p), 1, group_key => 't') from unnest('{c,d}'::text[]) p;
select set_config('test.ahead', '1 s', true);
select is(pg_temp.blocker('a'), pg_temp.id('c'), 'the oldest job waits for more urgent ones');
select is(pg_temp.blocker('c'), null, 'an urgent job does not wait for older ones');
select is(pg_temp.take(), 'c d', 'a claim agrees');
select set_config('test.ahead', '2 s', true);
select is(pg_temp.blocker('a'), pg_temp.id('c'), 'running jobs use the slots');

select * from finish();
rollback;
