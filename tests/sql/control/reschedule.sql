-- reschedule, applied to jobs in every state, by id and by filter.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(48);

create function pg_temp.move(payload text, delay interval) returns text language sql as $$
  select reschedule(pg_temp.id(payload), _now() + delay)
$$;
create function pg_temp.due_in(payload text) returns interval language sql as $$
  select j.run_at - _now() from jobs j where j.job_id = pg_temp.id(due_in.payload)
$$;
create function pg_temp.pass(duration interval) returns void language sql as $$
  select pg_temp.at((_now() + duration)::text)
$$;
-- Claims and acks until no job is ready, and returns the payloads.
create function pg_temp.drain() returns text language plpgsql as $$
declare
  batch text;
  drained text;
begin
  loop
    batch := pg_temp.take();
    exit when batch = '';
    perform pg_temp.settle('ack', batch);
    drained := concat_ws(' ', drained, batch);
  end loop;
  return coalesce(drained, '');
end
$$;
select create_queue('q', keep_done => '0', visibility_timeout => '1 day');

-- Plain jobs.
select enqueue('q', '"a"'), enqueue('q', '"b"'), enqueue('q', '"c"', delay => '1 day');
select pg_temp.pass('1 min');
select is(reschedule(pg_temp.id('a'), delay => '1 hour'), 'rescheduled', 'a ready job moves later');
select is(pg_temp.due_in('a'), '1 hour', 'a delay counts from now');
select is(pg_temp.move('b', '0'), 'rescheduled', 'a due job accepts the present');
select is(pg_temp.due_in('b'), '-1 min', 'and keeps its position');
select is(pg_temp.take(), 'b', 'the later job is not claimed');
select is(pg_temp.move('b', '1 hour'), 'running', 'a running job does not move');
select pg_temp.settle('ack', 'b'), pg_temp.pass('10 min'), pg_temp.swept();
select pg_temp.move('c', '-1 day');
select is(pg_temp.due_in('c'), '0', 'a past time means now');
select is(pg_temp.drain(), 'c', 'so the watermark does not hide the job');
select pg_temp.pass('50 min');
select is(pg_temp.drain(), 'a', 'the later job runs at its time');
select is(reschedule(0, delay => '0'), 'gone', 'an unknown job is gone');

-- Suspended jobs and dependents.
select enqueue('q', '"s"', options => '{"suspended": true}'), enqueue('q', '"first"');
select enqueue('q', '"second"', depends_on => array[pg_temp.id('first')]);
select pg_temp.move('s', '1 hour'), pg_temp.move('second', '2 hours');
select is(pg_temp.states(), 's:suspended first:ready second:waiting', 'both keep their state');
select resume(pg_temp.id('s'));
select is(pg_temp.drain(), 'first', 'neither runs before its time');
select pg_temp.pass('1 hour');
select is(pg_temp.drain(), 's', 'the resumed job runs at its time');
select pg_temp.pass('1 hour');
select is(pg_temp.drain(), 'second', 'and so does the dependent');

-- Groups.
select pg_temp.put_group('g1 g2 g3 g4', 'g');
select is(pg_temp.take(), 'g1', 'the first job of a group runs');
select is(pg_temp.states(), 'g1:running g2:waiting g3:waiting g4:waiting', 'the rest is parked');
select pg_temp.move('g3', '1 hour'), pg_temp.settle('ack', 'g1'), pg_temp.move('g2', '2 hours');
select is(pg_temp.drain(), 'g4', 'the group continues without a parked and an unparked job');
select pg_temp.pass('2 hours');
select is(pg_temp.drain(), 'g3 g2', 'they rejoin it in the order of their new times');

select pg_temp.put_group('h1 h2', 'h'), pg_temp.take(), pg_temp.settle('release', 'h1');
select pg_temp.move('h1', '1 hour');
select is(pg_temp.drain(), '', 'a slot holder keeps its slot');
select pg_temp.move('h1', '-1 hour');
select is(pg_temp.drain(), 'h1 h2', 'and its position');

select pg_temp.put_group('p1 p2 p3', 'p'), pause_group('q', 'p', duration => '10 min');
select is(pg_temp.take(), '', 'a paused group has a postponed job');
select pg_temp.move('p1', '1 day'), pg_temp.take(), pg_temp.pass('10 min');
select is(pg_temp.drain(), 'p2 p3', 'it continues after the pause without that job');
select cancel(pg_temp.id('p1'));

select pg_temp.put_group('w1 w2', 'w'), pause_group('q', 'w', duration => '10 min'), pg_temp.take();
select pg_temp.move('w1', '10 min'), resume_group('q', 'w');
select is(pg_temp.drain(), 'w2', 'resume_group keeps a time that equals the end of the pause');
select pg_temp.pass('10 min');
select is(pg_temp.drain(), 'w1', 'that job runs at its time');

select pg_temp.put_group('s1 s2', 's'), suspend(pg_temp.id('s1')), pg_temp.move('s1', '1 min');
select pg_temp.pass('1 min');
select is(pg_temp.drain(), 's2', 'a suspended job of a group stays suspended');
select resume(pg_temp.id('s1'));
select is(pg_temp.take(), 's1', 'until it is resumed');
select pg_temp.settle('release', 's1'), pg_temp.move('s1', '1 hour');
select suspend(pg_temp.id('s1')), resume(pg_temp.id('s1'));
select is(pg_temp.drain(), '', 'a slot holder keeps its time through a suspension');
select pg_temp.pass('1 hour');
select is(pg_temp.drain(), 's1', 'and runs at that time');

-- Expiry.
select create_queue('expiring', keep_done => '0', expires_in => '5 min');
select enqueue('expiring', '"e1"'), enqueue('expiring', '"e2"', expires_in => '1 min');
select pg_temp.move('e1', '1 hour'), pg_temp.move('e2', '1 hour');
select is(array(select expires_at - run_at from jobs order by job_id),
  '{5 min,1 min}', 'expires_in counts from the new time');
select purge_queue('expiring');

-- Dedup keys.
select enqueue('q', '"d"', dedup_key => 'k', dedup_mode => 'debounce', dedup_for => '1 min');
select pg_temp.move('d', '1 hour');
select is((select outcome from enqueue('q', dedup_key => 'k')), 'existing', 'the key stays held');
select enqueue('q', '"d"', dedup_key => 'k', dedup_mode => 'debounce', dedup_for => '1 min');
select is(pg_temp.due_in('d'), '1 min', 'a later debounce sets the time again');
select purge_queue('q');

-- Filters.
select pg_temp.put_group('f1 f2 f3', 'f'), enqueue('q', '"other"');
select is(
  array(select outcome from change_jobs(
    'reschedule', '{"group_key": "f", "new_delay": "1 hour"}', dry_run => true)),
  '{rescheduled,rescheduled,rescheduled}', 'a dry run reports');
select is(pg_temp.due_in('f1'), '0', 'and changes nothing');
select next_cursor as cursor
from change_jobs('reschedule', '{"group_key": "f", "new_delay": "1 hour"}', n => 2) limit 1 \gset
select is(
  array(select job_id from change_jobs(
    'reschedule', '{"group_key": "f", "new_delay": "1 hour"}', :'cursor', 2)),
  array[pg_temp.id('f3')], 'the next batch omits jobs that still match');
select is(pg_temp.drain(), 'other', 'only the matches have moved');
select count(*) from change_jobs('reschedule', '{"queue": "q", "new_run_at": "2001-01-01Z"}');
select is(pg_temp.drain(), 'f1 f2 f3', 'jobs with one time run in id order');

select throws_ok('select * from ' || call, '22023', null, call)
from unnest(array[
  $$reschedule(1)$$,
  $$reschedule(1, now(), '1 s')$$,
  $$reschedule(null, now())$$,
  $$reschedule(1, 'infinity')$$,
  $$reschedule(1, delay => '-1 s')$$,
  $$change_jobs('reschedule', '{"queue": "q"}')$$,
  $$change_jobs('reschedule', '{"new_delay": "0"}')$$,
  $$change_jobs('reschedule', '{"queue": "q", "new_delay": 5}')$$,
  $$change_jobs('reschedule', '{"queue": "q", "new_run_at": "soon"}')$$,
  $$change_jobs('reschedule', '{"queue": "q", "new_run_at": "infinity"}')$$,
  $$change_jobs('reschedule', '{"state": "running", "new_delay": "0"}')$$
]) call;
select throws_ok($$select change_jobs('cancel', '{"queue": "q", "new_delay": "0"}')$$, 'JQ005',
  null, 'other actions reject a time');

select * from finish();
rollback;
