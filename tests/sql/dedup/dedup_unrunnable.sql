-- A job that can no longer run holds no dedup key or policy slot, however the next job is enqueued.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(137);

create function pg_temp.pass(duration interval) returns void language sql as $$
  select pg_temp.at((_now() + duration)::text)
$$;

-- Creates a queue with the job "old", which holds the key k and cannot run for the given cause.
create function pg_temp.queue_with(cause text, policy text default 'standard')
returns text language plpgsql as $$
declare
  name constant text := 'q' || (select count(*) from queue);
begin
  perform create_queue(name, policy => policy, max_attempts => 1 + (cause <> 'last lease')::integer);
  perform enqueue(name, '"old"', dedup_key => 'k',
    expires_in => case when cause like 'expired%' then interval '1 s' end);
  perform claim(name, 'w') where cause <> 'expired';
  perform pg_temp.pass(case when cause like '%lease' then '31 s' else '1 s' end::interval);
  return name;
end
$$;

-- Enqueues "new" with the key k, and returns what the queue then runs.
create function pg_temp.runs(queue text, call text) returns text language plpgsql as $$
begin
  execute call using queue;
  perform sweep_queue(queue);
  return pg_temp.take(queue);
end
$$;

-- A job that expires before its retry holds no key, unlike one that a signal can wake.
select create_queue('late', expires_in => '1 min');
select enqueue('late', dedup_key => k) from unnest('{soon,late,waiting}'::text[]) k;
select case j.dedup_key
    when 'waiting' then (select outcome from wait_for(c.job_id, c.token, 'go'))
    else retry(c.job_id, c.token, delay => case j.dedup_key when 'soon' then '1 s' else '1 h' end::interval)
  end
from claim('late', 'w', 3) c join jobs j using (job_id);
select is((select outcome from enqueue('late', dedup_key => k)), expected, 'a job that is ' || k)
from (values ('soon', 'existing'), ('late', 'inserted'), ('waiting', 'existing')) v (k, expected);
select enqueue('late', dedup_key => 'exact');
select retry(job_id, token, delay => '1 min') from claim('late', 'w', 9);
select is((enqueue('late', dedup_key => 'exact')).outcome, 'inserted',
  'a job that is due as it expires');
select suspend(job_id) from enqueue('late', dedup_key => 'suspended');
select is((enqueue('late', dedup_key => 'suspended')).outcome, 'existing',
  'a job that is suspended');

-- release_dedup_key agrees with enqueue.
create temp table prepared as
select cause, pg_temp.queue_with(cause) as queue
from unnest('{expired,expired lease,last lease,lost lease}'::text[]) cause;
select results_eq(
  $$ select cause from prepared where release_dedup_key(queue, 'k') $$, $$ values ('lost lease') $$,
  'only the job that has an attempt left held its key');

select pg_temp.queue_with('expired') as q \gset
select (enqueue(:'q', '"new"', dedup_key => 'k')).job_id as id \gset
select count(*) from sweep();
select is((select reason from dead_jobs where queue = :'q'), 'expired', 'the old job dies');
select is((enqueue(:'q', dedup_key => 'k')).job_id, :id::bigint, 'the new job keeps the key');
select is((enqueue(pg_temp.queue_with('expired'), dedup_key => 'k', dedup_mode => 'replace')).outcome,
  'replaced', 'an expired job can still be replaced');

select create_queue('q');
select enqueue('q', dedup_key => 'window', dedup_for => '1 h', expires_in => '1 s');
select (enqueue('q')).job_id as first \gset
select enqueue('q', dedup_key => 'held', depends_on => array[:first], on_dead => 'hold');
select dead_letter_job(:first);
select pg_temp.pass('1 s');
select is((enqueue('q', dedup_key => 'window')).outcome, 'existing', 'a window outlasts its job');
select is((enqueue('q', dedup_key => 'held')).outcome, 'existing', 'a held job can run later');

-- A job that can still be acked or started keeps its key.
select is((enqueue(pg_temp.queue_with('expired running', policy), dedup_key => 'k')).outcome,
  'existing', 'a running job keeps its key past expires_at: ' || policy)
from unnest('{standard,exclusive}'::text[]) policy;

select create_queue('first'), create_queue('then', policy => 'exclusive');
select (enqueue('first')).job_id as a, (enqueue('first')).job_id as b \gset
select enqueue('then', '"old"', dedup_key => 'k', depends_on => array[:a, :b]);
select dead_letter_job(:a);
select is((enqueue('then', dedup_key => 'k')).outcome, 'existing', 'one dependency is live');
select ack(job_id, token) from claim('first', 'w');
select redrive(array[:a]::bigint[]);
select is((enqueue('then', dedup_key => 'k')).outcome, 'existing', 'the redrive came first');
select ack(job_id, token) from claim('first', 'w');
select is(pg_temp.take('then'), 'old', 'after a redrive, one job with the key runs');

select (enqueue('first')).job_id as a \gset
select enqueue('then', dedup_key => 'c', depends_on => array[:a]);
select dead_letter_job(:a);
select pg_temp.take('then');
select is((enqueue('then', dedup_key => 'c')).outcome, 'inserted', 'on_dead has cancelled the job');

-- on_dead cancels neither a suspended nor a running job.
select (enqueue('first')).job_id as a \gset
select suspend(job_id) from enqueue('then', dedup_key => 's', depends_on => array[:a]);
select dead_letter_job(:a);
select is((enqueue('then', dedup_key => 's')).outcome, 'existing', 'the dependent is suspended');

select (enqueue('first', on_dead => 'cancel')).job_id as a \gset
select claim('first', 'w');
select enqueue('then', dedup_key => 'r', depends_on => array[:a]);
select dead_letter_job(job_id) from enqueue('first', parent_id => :a);
select is((enqueue('then', dedup_key => 'r')).outcome, 'existing',
  'the dependency has a dead child, but is running');

-- An import does not need the key of an expired job.
select pg_temp.queue_with('expired') as q \gset
create temp table file as select array(select export_jobs(array[:'q'])) as lines;
select (enqueue(:'q', '"new"', dedup_key => 'k')).job_id as id \gset
select count(*) from import_jobs((select lines from file));
select is((select job_id from dedup_keys where queue = :'q'), :id::bigint, 'the holder keeps it');

-- An expired job does not make its schedule skip a tick.
select create_queue('ticks');
select schedule('tick', 'ticks', every => '1 min', overlap => 'skip', expires_in => '1 s');
select pg_temp.pass('1 min');
select is((_fire_due_schedules(10)).enqueued, 1::bigint, 'the first tick');
select pg_temp.pass('1 min');
select is((_fire_due_schedules(10)).enqueued, 1::bigint, 'the next tick, before any sweep');
select count(*) from claim('ticks', 'w', visibility_timeout => '1 h');
select pg_temp.pass('1 min');
select is((_fire_due_schedules(10)).enqueued, 0::bigint, 'a running job blocks past expires_at');

-- These cases come last, so that the sweep above need not visit their queues.
select create_queue('outbox');
select is(pg_temp.runs(pg_temp.queue_with(cause, policy), call), 'new',
  concat_ws(', ', cause, policy, way))
from unnest('{expired,expired lease,last lease}'::text[]) cause,
  unnest('{standard,short,singleton,stately,exclusive}'::text[]) policy,
  (values
    ('enqueue', $$ select enqueue($1, '"new"', dedup_key => 'k') $$),
    ('external id', $$
      select enqueue($1, '"new"', dedup_key => 'k', options => '{"external_id": "x"}') $$),
    ('batch', $$ select enqueue_many($1, array['"new"'::jsonb], dedup_keys => '{k}') $$),
    ('tree', $$
      select enqueue_tree(jsonb_build_object('queue', $1, 'payload', 'new', 'dedup_key', 'k')) $$),
    ('publish', $$ select subscribe($1, $1), publish($1, '"new"', dedup_key => 'k') $$),
    ('outbox', $$
      select deliver_outbox($1, array_agg(p.payload))
      from enqueue_outbox('outbox', $1, '"new"', options => '{"dedup_key": "k"}') sent,
        pop('outbox', (sent > 0)::integer) p $$),
    ('schedule', $$
      select schedule($1, $1, cron => '0 0 29 2 *', payload => '"new"', dedup_key => 'k'),
        run_schedule($1) $$)
  ) w (way, call);

select is(
  pg_temp.runs(pg_temp.queue_with(cause, 'exclusive'), format(
    $$ select enqueue($1, '"new"', dedup_key => 'k', %s) $$, arguments)),
  'new', concat_ws(', ', cause, arguments))
from unnest('{expired,expired lease,last lease}'::text[]) cause,
  unnest(array['dedup_mode => ''replace''', 'dedup_mode => ''debounce'', dedup_for => ''0''',
    'dedup_for => ''1 h''']) arguments;

select * from finish();
rollback;
