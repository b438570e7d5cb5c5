-- doctor counts at most 10,000 jobs of a group.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/no_catalog_checks.sql
select plan(2);

select create_queue('q'), set_group_limits('q', 'f', rate_limit => 10);
select count(*) from enqueue_many('q', array_fill('0'::jsonb, '{10001}'),
  group_keys => array_fill('f'::text, '{10001}'));
select is_empty($$ select from doctor() where subject = 'queue "q"' $$,
  'doctor stops counting below the jobs of an hour');
set local test.ahead = '61 min';
select alike((select detail from doctor() where finding = 'group backlog'),
  'group "f" has 10000 or more jobs waiting %', 'the age of the first job then decides');

select * from finish();
rollback;
