-- drop_queue without force refuses to strand dead jobs and follow-up jobs.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/helpers.sql
select plan(14);

select create_queue(name) from unnest('{q,refunds,letters}'::text[]) name;
select create_queue('routed', dead_letter_queue => 'letters');
select dead_letter_job(job_id) from enqueue('q');
select throws_ok($$ select drop_queue('q') $$, 'JQ004', 'the queue has dead jobs', 'a dead job');
select is((select count(*) from redrive(queue => 'q')), 1::bigint, 'which can still be redriven');
select dead_letter_job(job_id) from jobs;
select is(drop_queue('q', force => true), 0::bigint, 'force drops the queue');
select create_queue('q');
select is(drop_queue('q'), 0::bigint, 'the dead jobs of an earlier queue of that name do not count');

select create_queue(name) from unnest('{charge,ship,other}'::text[]) name;
select job_id as charge from enqueue('charge') \gset
select enqueue('ship', depends_on => array[:charge]), dead_letter_job(:charge);
select count(*) from claim('ship', 'w');
select throws_ok($$ select drop_queue('ship') $$, 'JQ004',
  'the queue has cancelled jobs that a redrive would restore', 'a job that a death has cancelled');
select is(drop_queue('other'), 0::bigint, 'which counts only in its own queue');
select discard_dead(array[:charge]);
select is(drop_queue('ship'), 0::bigint, 'and only while the dead job is stored');

create function pg_temp.refuses(what text) returns text language sql as $$
  select throws_ok('select drop_queue(''refunds'')', 'JQ004', 'the queue receives follow-up jobs',
    'the on_failure of ' || what)
$$;
\set hook '{"on_failure": {"queue": "refunds"}}'
select create_queue('q');
select job_id as hooked from enqueue('q', options => :'hook') \gset
select pg_temp.refuses('a live job');
select dead_letter_job(:hooked);
select purge_queue('refunds');
select pg_temp.refuses('a dead job');
select discard_dead(array[:hooked]);
select dead_letter_job(job_id) from enqueue('routed', options => :'hook');
select purge_queue('refunds');
select pg_temp.refuses('a dead letter');
select purge_queue('letters'), schedule('s', 'q', '@yearly', options => :'hook');
select pg_temp.refuses('a schedule');
select unschedule('s'), enqueue('q', options => :'hook');
select count(*) from enqueue_many('q', array_fill('1'::jsonb, '{10001}'),
  options => '{"on_failure": {"queue": "q"}}');
select pg_temp.refuses('an old job');
select purge_queue('q'), schedule('own', 'refunds', '@yearly', options => :'hook');
select is(drop_queue('refunds'), 0::bigint, 'ended jobs and its own schedules do not count');
select is_empty($$ select from queues where queue = 'refunds' $$, 'so the queue is gone');

select * from finish();
rollback;
