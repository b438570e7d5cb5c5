-- max_run_time limits each attempt, whatever its lease and heartbeats.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(34);

create function pg_temp.pass(duration interval) returns void language sql as $$
  select set_config('test.ahead', (_now() - now() + duration)::text, true);
  select sweep();
$$;

create function pg_temp.leases(queue text) returns text language sql as $$
  select string_agg(date_part('epoch', lease_until - observed_at)::text, ' ' order by job_id)
  from claim(queue, 'w', 10, '1000 s')
$$;

create function pg_temp.renew(name text) returns interval language sql as $$
  select h.lease_until - h.observed_at
  from job j, heartbeat(j.id, j.token, '1000 s') h where j.id = pg_temp.id(name)
$$;

\set own '''{"max_run_time": "50 s"}'''
select create_queue('q', max_attempts => 3, visibility_timeout => '30 s', retry_delay => '7 s',
  retry_backoff => 'fixed', retry_jitter => '[1,1]');
select enqueue('q', '"a"', options => :own);
select is(lease_until - observed_at, '30 s', 'a shorter lease is unchanged') from claim('q', 'w');
select pg_temp.pass('20 s');
select is(pg_temp.renew('a'), '30 s', 'a heartbeat stops at the limit');
select pg_temp.pass('30 s');
select is((last_error, run_at - _now(), redrives)::text,
  '("max_run_time of 50 s exceeded",00:00:07,0)', 'the attempt fails with backoff') from jobs;
select pg_temp.pass('7 s');
select is(pg_temp.leases('q'), '50', 'the next attempt has the whole limit, and no more');
select pg_temp.pass('50 s'), pg_temp.pass('7 s');
select is_empty('table suspect', 'the job is not a suspect');
select pg_temp.leases('q'), pg_temp.pass('50 s');
select is(error, 'max_run_time of 50 s exceeded', 'the dead job names the limit') from dead_jobs;
select is(count(*), 3::bigint, 'and so does its history') from job_errors where error ~ '^max_run';
select pg_temp.pass('7 hours');
select redrive(queue => 'q');
select pg_temp.take(), pg_temp.pass('5 min');
select is(last_error, 'lease expired', 'an earlier expiry is still a crash') from jobs;
select is(pg_temp.leases('q'), '50', 'a redrive keeps the limit');
select is(pg_temp.settle('ack', 'a'), 'acked', 'an ack within the limit succeeds');
select pg_temp.pass('7 hours');
select is_empty('table run_limit', 'the rows of an ended job are deleted');

select create_queue('o');
select enqueue('o', '"b"'), enqueue('o', '"c"', options => :own);
select alter_queue('o', options => '{"max_run_time": "10 s"}');
select is(pg_temp.leases('o'), '10 50', 'the queue''s limit applies unless the job has one');
select alter_queue('o', reset => '{max_run_time}');
select is(pg_temp.renew('b'), '10 s', 'a running attempt keeps its deadline');
select pg_temp.settle('release', 'b');
select is(pg_temp.leases('o'), '1000', 'the next one has none');
select is(pg_temp.renew('b'), '1000 s', 'nor do its heartbeats');

select create_queue('g', options => :own), create_queue('l', max_running => 1, options => :own);
select pg_temp.put_group('d', 'x', 'g'), enqueue('l', '"e"');
select is(pg_temp.leases('g') || pg_temp.leases('l'), '5050', 'with groups and limits');
select pg_temp.put_group('f', 'y', 'g');
select is(lease_until - observed_at, '50 s', 'in claim_group') from claim_group('g', 'w', 5, '1 h');
select enqueue('g', '"p"');
select is(lease_until - observed_at, '1 hour', 'pop is exempt') from pop('g');
select enqueue('g', '"labelled"');
select is(lease_until - observed_at, '50 s', 'a worker with its label is not')
from claim('g', 'pop', 1, '1 h');

select enqueue('q', '"r"', dedup_key => 'r', dedup_mode => 'replace', options => o)
from unnest(array['{}', '{}', :own, :own, '{}']::jsonb[]) o;
select enqueue('q', '"s"', dedup_key => 's', dedup_mode => 'replace', options => o)
from unnest(array['{}', '{}', '{}', :own]::jsonb[]) o;
set constraints all immediate;
set constraints all deferred;
select is(pg_temp.leases('q'), '1000 50', 'a replacement has only its own limit');

select create_queue('dlq'), create_queue('from', dead_letter_queue => 'dlq');
select enqueue_many('from', array['"t"'::jsonb], options => :own);
select pg_temp.take('from'), pg_temp.settle('dead_letter', 't');
select redrive_queue('dlq');
select is(pg_temp.leases('from'), '50', 'a replayed dead letter keeps the limit');

select create_queue('x', options => '{"max_run_time": "10 s"}');
select enqueue('x', '1'), enqueue('x', '2', options => :own);
select count(*) from import_jobs(array(select replace(e, '"x"', '"y"') from export_jobs('{x}') e));
select is(pg_temp.leases('y'), '10 50', 'an import keeps both limits');

select pg_temp.leases('x');
select release(id, token) from job where _queue_of(lane_id) = (_find_queue('x')).id;
select count(*) from import_jobs(array(select replace(e, '"x"', '"w"') from export_jobs('{x}') e));
select alter_queue('w', reset => '{max_run_time}');
select is(pg_temp.leases('w'), '1000 50', 'an import does not give a job the limit of an attempt');

select create_queue('z'), subscribe(pattern => 't', queue => 'z');
select publish('t', '1', options => :own);
select schedule('s', 'z', every => '1 min', options => :own), pg_temp.pass('1 min');
select is(pg_temp.leases('z'), '50 50', 'publish and schedule accept the option');

select create_queue('full', max_running => 1, options => :own), enqueue('full', '"overdue"');
select pg_temp.leases('full'), pg_temp.at((_now() + '50 s')::text);
select pg_temp.skip_maintenance('full'), pg_temp.take('full'), pg_temp.pass('1 s');
select is(last_error, 'max_run_time of 50 s exceeded', 'a lease whose capacity was reused names the limit')
from jobs where payload = '"overdue"';

select create_queue('ended', keep_done => '1 day');
select enqueue('ended', to_jsonb(p), options => :own) from unnest('{dead,cancelled}'::text[]) p;
select pg_temp.take('ended'), pg_temp.settle('dead_letter', 'dead');
select cancel(pg_temp.id('cancelled')), pg_temp.pass('5 min');
select is(array_agg(token), '{0,0}', 'a dead or cancelled job keeps its limit but no deadline')
from run_limit where job_id in (pg_temp.id('dead'), pg_temp.id('cancelled'));

select throws_ok(
  format('select %s(''q'', %s options => ''{"max_run_time": %s}'')', f, payload, v),
  '22023', null, format('%s rejects %s', f, v))
from (values ('enqueue', '''1'','), ('alter_queue', '')) c (f, payload),
  unnest(array['5', '"0"', '"-1 s"', '"soon"']) v;

select * from finish();
rollback;
