-- What redrive, restore_job, import_jobs and a replacement reset and keep.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(27);

-- A restored job has not started.
select create_queue(p, policy => p, keep_done => '1 day') from unnest('{short,stately}'::text[]) p;
select enqueue(p, to_jsonb(p), dedup_key => 'k') from unnest('{short,stately}'::text[]) p;
create temp table old_lease as select c.* from unnest('{short,stately}'::text[]) p, claim(p, 'w') c;
select cancel(job_id), restore_job(job_id) from old_lease;
select is(e.outcome, 'existing', 'a restored job is the queued job under ' || l.queue)
from old_lease l, enqueue(l.queue, dedup_key => 'k') e;
select count(*) from import_jobs(array(
  select replace(export_jobs('{short}'), '"queue": "short"', '"queue": "copy"')));
select is(outcome, 'existing', 'also after an import') from enqueue('copy', dedup_key => 'k');
select ok(c.token > l.token, 'its next token is higher')
from claim('short', 'w') c join old_lease l using (job_id);
select release(job_id, token) from jobs where state = 'running';
select is(outcome, 'inserted', 'a claim starts it again') from enqueue('short', dedup_key => 'k');
select is(_set_started((1::bigint << 32) - 1, false) >> 32, 0::bigint, 'a token keeps its epoch');

select create_queue('q', keep_done => '1 day', max_attempts => 3);
select pg_temp.put_group('first second', 'g'), pg_temp.take();
select cancel(pg_temp.id('first')), pg_temp.take();
select pg_temp.put_group('third', 'g'), pg_temp.take();
select set_config('test.ahead', '1 s', true), restore_job(pg_temp.id('first'));
select pg_temp.settle('ack', 'second');
select is(pg_temp.take(), 'third', 'a restored job does not overtake a parked job of its group');
select drop_queue('q', force => true);

-- Nor has a replaced job that gets another position.
select create_queue('q');
select enqueue('q', '"old"', group_key => 'g', dedup_key => 'k'), pg_temp.take();
select pg_temp.settle('retry', 'old', $$, delay => '1 h'$$), pg_temp.put_group('waiting', 'h');
select enqueue('q', '"new"', group_key => 'h', dedup_key => 'k', dedup_mode => 'replace', delay => '1 ms');
select set_config('test.ahead', '1.1 s', true);
select is(pg_temp.take(), 'waiting', 'a replaced job does not overtake the jobs of its new group');
select drop_queue('q', force => true);

-- A redriven job is due.
select create_queue('q', max_attempts => 3);
select dead_letter_job(job_id) from enqueue('q', '"late"', group_key => 'g', delay => '1 day');
select redrive(queue => 'q');
select pg_temp.put_group('next', 'g');
select results_eq($$ select payload #>> '{}', run_at from claim('q', 'w') $$,
  $$ values ('late', _now()) $$, 'a scheduled job is redriven to the present position');
select drop_queue('q', force => true);

-- History shows when a retry was due, and not the job's position in its group.
select create_queue('q', max_attempts => 3, keep_done => '1 day');
select pg_temp.put_group('waits', 'g'), pg_temp.put_group('runs', 'h'), pg_temp.take();
select pg_temp.settle('retry', 'waits', $$, delay => '1 h'$$);
select pg_temp.settle('retry', 'runs', $$, delay => '1 ms'$$);
create temp table retried as select job_id, run_at from jobs where queue = 'q';
select set_config('test.ahead', '1.2 s', true), pg_temp.take();
select cancel(job_id) from retried;
select is(d.run_at, r.run_at, 'a cancelled job keeps the time of its retry: ' || d.payload::text)
from retried r join done_jobs d using (job_id);
select restore_job(pg_temp.id('waits'));
select is(state, 'scheduled', 'a restore keeps the backoff') from get_job(pg_temp.id('waits'));
select drop_queue('q', force => true);

-- Crashes of earlier attempts do not count.
select create_queue('q', max_attempts => 3, keep_done => '1 day', visibility_timeout => '1 s');
select enqueue('q', to_jsonb(p), dedup_key => p)
from unnest('{redriven,restored,replaced}'::text[]) p;
select pg_temp.take(), set_config('test.ahead', '3 s', true), pg_temp.swept();
select pg_temp.take(), set_config('test.ahead', '5 s', true), pg_temp.swept();
select is((select count(*) from suspect), 3::bigint, 'two expired leases make suspects');
select dead_letter_job(pg_temp.id('redriven')), redrive(array[pg_temp.id('redriven')]);
select cancel(pg_temp.id('restored')), restore_job(pg_temp.id('restored'));
select enqueue('q', dedup_key => 'replaced', dedup_mode => 'replace');
select is_empty('table suspect', 'a job whose attempts restart is no suspect');
select drop_queue('q', force => true);

-- An expired lease uses its attempt.
select create_queue('q', visibility_timeout => '1 s');
select enqueue('q', '"last"', max_attempts => 1), pg_temp.put_group('crashed behind', 'g');
select enqueue('q', '"running"', max_attempts => 1, visibility_timeout => '1 h');
select pg_temp.take(), set_config('test.ahead', '7 s', true);
create temp table exported as select export_jobs('{q}') as line;
select drop_queue('q', force => true), create_queue('existing');
select is(i.count, 1::bigint, 'only an unexpired lease is released in the queue ' || name)
from unnest('{new,existing}'::text[]) name,
  import_jobs(array(select replace(line, '"q"', to_json(name)::text) from exported)) i
where i.item = 'released_job';
select set_config('test.ahead', '8 s', true), pg_temp.swept();
select is(
  array(select concat_ws(' ', payload #>> '{}', attempt, last_error) from claim(name, 'w', 9) order by 1),
  '{"crashed 2 lease expired","running 1"}', 'an expired lease is recovered in the queue ' || name)
from unnest('{new,existing}'::text[]) name;
select is(
  array(select reason from dead_jobs where payload = '"last"'),
  '{"max attempts exceeded","max attempts exceeded"}', 'a job without attempts dies');

-- A replay frees the slot of its dead letter.
select create_queue('letters', policy => 'singleton');
select create_queue('q', dead_letter_queue => 'letters');
select dead_letter_job(job_id) from enqueue_many('q', '{1,2}');
create temp table letter as select * from claim('letters', 'w', 2);
select release(job_id, token) from letter;
select is(array(select state from jobs where queue = 'letters' order by job_id), '{ready,waiting}',
  'a dead letter is parked behind another');
select is(count(*), 1::bigint, 'the ready one is replayed') from redrive_queue('letters');
select is(count(*), 1::bigint, 'the other is then ready') from redrive_queue('letters');

-- Deleting a job or a queue deletes its side rows.
select create_queue('side', keep_done => '1 day');
create temp table ended as
select job_id from enqueue_many('side', '{1,2}', options => '{"max_run_time": "1 h"}');
select retry(job_id, token, 'failed') from claim('side', 'w', 2);
select dead_letter_job(min(job_id)), cancel(max(job_id)) from ended;
select discard_dead(array[min(job_id)]), discard_done(max(job_id)) from ended;
select is_empty($$ select from job_error where job_id in (table ended) $$, 'discarding deletes errors');
select is_empty($$ select from run_limit where job_id in (table ended) $$, 'and run-time limits');
create temp table side as select id from queue where name = 'side';
select drop_queue('side');
-- A producer and a claim commit after the drop.
select _add_lane(_lane_id(id)) from side;
insert into passed_over (queue_id, group_key) select id, 'g' from side;
insert into group_cursor select _lane_id(id), 1, 1, 'g' from side;
select pg_temp.swept();
select is_empty(
  $$ select _queue_of(lane_id) from group_cursor union select queue_id from passed_over
    except select id from queue where current $$,
  'a sweep deletes the late rows of a dropped queue');

-- A column that is added to job and dead_job must be added to _job_of_dead too.
create temp view filled as
select jsonb_populate_record(null::dead_job, jsonb_object_agg(attname, case atttypid::regtype::text
  when 'timestamp with time zone' then (now() + attnum * interval '1 s')::text
  when 'numrange' then '[0,1]' when 'boolean' then 'true' else attnum::text end)) as dead
from pg_attribute
where attrelid = 'dead_job'::regclass and attnum > 0 and not attisdropped;
select is_empty($$
  select key from filled, jsonb_each(to_jsonb(dead)) d
  join jsonb_each(to_jsonb(_job_of_dead(dead))) j using (key)
  where j.value <> d.value or d.value = 'null' $$, 'a dead job keeps each column that a job has');

-- Release 0002 overwrites the end of an expired lease under max_running.
select create_queue('old');
select enqueue('old'), pg_temp.take('old');
update job set lease_until = enqueued_at where _queue_of(lane_id) = (_find_queue('old')).id;
select is(count, 0::bigint, 'such a lease in its export is not released')
from import_jobs(array(
  select case when line::jsonb ->> 'type' = 'job'
    then (line::jsonb || jsonb_build_object('lease_until', line::jsonb -> 'enqueued_at', 'queue', 'older'))::text
    else replace(line, '"old"', '"older"') end
  from export_jobs('{old}') line))
where item = 'released_job';

select * from finish();
rollback;
