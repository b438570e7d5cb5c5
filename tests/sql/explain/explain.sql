-- explain_job and job_links.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
select plan(35);

create function pg_temp.later(span interval) returns void language sql as $$
  select set_config('test.ahead', (_now() - now() + span)::text, true);
$$;
create function pg_temp.why(id bigint) returns text language sql as $$
  select string_agg(concat_ws(' ', reason, blocking_job_id), ', ')
  from explain_job(id) where reason <> 'no live worker'
$$;
create function pg_temp.links(id bigint, n integer) returns text language sql as $$
  select string_agg(concat_ws(' ', job_id - id, kind, waits_for - id), ', ') from job_links(id, n)
$$;

select create_queue('q', dead_group => 'block');
select job_id as a from enqueue('q') \gset
select is(array(select reason from explain_job(:a)), '{no live worker,ready}', 'no worker');
select report_worker(worker => 'w', instance => 'i', queues => '{q*}');
select is(array(select reason from explain_job(:a)), '{ready}', 'a worker serves the queue');
select pg_temp.later('1 hour');
select is(array(select reason from explain_job(:a)), '{no live worker,ready}', 'it is silent');
select job_id as b from enqueue('q', priority => 1) \gset
select is(pg_temp.why(:a), 'backlog ' || :b, 'a higher priority is ahead');
select retry(job_id, token, delay => '1 hour') from claim('q', 'w');
select is(pg_temp.why(:b), 'backoff', 'a retry');
select suspend(:b), pause_queue('q');
select is(pg_temp.why(:b), 'paused, suspended, backoff', 'all reasons are listed');
select is((select max(until) from explain_job(:b)), _now() + '1 hour', 'until is the run time');
select resume_queue('q'), cancel(:b), claim('q', 'w');
select is_empty(format('select explain_job(i) from unnest(array[%s, %s, 0]) i', :a, :b), 'running, ended, unknown');
select job_id as b from enqueue('q', delay => '1 s', expires_in => '1 s') \gset
select is(pg_temp.why(:b), 'scheduled', 'a delay');
select pg_temp.later('1 hour');
select is(pg_temp.why(:a), 'lease expired', 'an expired lease');
select is(pg_temp.why(:b), 'expired', 'an expired job');
select cancel(:a), cancel(:b);

select job_id as a from enqueue('q', group_key => 'g') \gset
select job_id as b from enqueue('q', group_key => 'g', priority => 1) \gset
select job_id as c from enqueue('q', depends_on => array[:a], on_dead => 'hold') \gset
select is(pg_temp.why(:b), 'group ' || :a, 'group order overrides priority');
select is(pg_temp.why(:c), 'dependency ' || :a, 'a dependency');
select dead_letter(job_id, token) from claim('q', 'w', 10);
select is(pg_temp.why(:b), 'blocked group ' || :a, 'a dead job blocks the group');
select is(pg_temp.why(:c), 'failed dependency ' || :a, 'before the job is held');
select is_empty($$ select claim('q', 'w', 10) $$, 'claim takes neither');
select is(pg_temp.why(:c), 'failed dependency ' || :a, 'and while it is held');
select cancel(:b), cancel(:c);

select job_id as a from enqueue('q', group_key => 't') \gset
select job_id as b from enqueue('q', group_key => 't', parent_id => :a) \gset
set constraints all immediate;
select is(pg_temp.why(:a), format('children %s, group %1$s', :b), 'a parent');
select is(pg_temp.why(:b), 'ready', 'it does not occupy the slot of its child');
select job_id as c from enqueue('q', parent_id => :a) \gset
select enqueue('q', depends_on => array[:b, :c]);
select is(pg_temp.links(:a, 9), '0 child 2, 0 child 1, 3 dependency 2, 3 dependency 1', 'each link once');
select is(pg_temp.links(:b, 3), '-1 child 0, 2 dependency 0, -1 child 1', 'the nearest n links');
select is(pg_temp.links(0, 9), null, 'an unknown job has no links');

select create_queue('wide');
select job_id as a from enqueue('wide', delay => '1 hour') \gset
select count(*) from enqueue_many('wide', array_fill('1'::jsonb, '{1001}'), parent_id => :a);
select is((select detail from explain_job(:a + 1001) where reason = 'backlog'),
  'at least 1000 jobs are ahead in the queue', 'the backlog count is bounded');
select ack_many(array_agg(job_id), array_agg(token)) from claim('wide', 'w', 1001);
select is(pg_temp.why(:a), 'unchecked, scheduled', 'so is the search for a live child');

select create_queue('max'), create_queue('rate', rate_limit => 2, rate_interval => '1 min');
select min(job_id) as a, max(job_id) as b from enqueue_many('max', '{1,2}') \gset
select claim('max', 'w'), alter_queue('max', max_running => 1);
select is(pg_temp.why(:b), 'max running ' || :a, 'a lease from before the limit counts');
select max(job_id) as b from enqueue_many('rate', '{1,2,3}') \gset
select pop('rate');
select pg_temp.later('20 s');
select pop('rate');
select pg_temp.later(max(until) - _now() - '1 us') from explain_job(:b);
select is(pg_temp.why(:b), 'rate limit', 'the rate limit');
select is_empty($$ select claim('rate', 'w') $$, 'claim waits for until');
select pg_temp.later('1 us');
select is((select job_id from claim('rate', 'w')), :b::bigint, 'and no longer');

select create_queue('crash', max_attempts => 3);
select max(job_id) as b from enqueue_many('crash', '{1,2}') \gset
select claim('crash', 'w', 2);
select pg_temp.later('1 hour'), sweep();
select claim('crash', 'w', 2);
select pg_temp.later('1 hour'), sweep();
select claim('crash', 'w', 2);
select is(pg_temp.why(:b), 'suspect', 'a postponed suspect');
-- As left by a producer that commits after drop_queue.
update queue set current = false where name = 'crash';
select is(pg_temp.why(:b), 'queue dropped, suspect', 'a dropped queue');

select throws_ok('select ' || call, '22023', null, call)
from unnest(array['explain_job(null)', 'job_links(null)', 'job_links(1, 0)', 'job_links(1, 1001)',
  'job_links(1, null)']) call;

select * from finish();
rollback;
