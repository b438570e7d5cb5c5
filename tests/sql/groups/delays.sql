-- Guarantee 7 for a slot holder, whose due time differs from its position in its group. The
-- lifecycle matrix applies single operations. These are sequences, and calls that change its keys.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
select plan(11);
select create_queue('side');

-- Creates a queue with a job that is released for a day, and a later job of its group.
create function pg_temp.delayed(queue text, on_dead text default null) returns bigint
language plpgsql as $$
declare
  id bigint;
begin
  perform create_queue(queue);
  id := (enqueue(queue, '"x"', group_key => 'g', dedup_key => 'k', on_dead => on_dead)).job_id;
  perform enqueue(queue, '"later"', group_key => 'g');
  perform release(job_id, token, '1 day') from claim(queue, 'w');
  return id;
end $$;
create function pg_temp.run(queue text) returns text language sql as $$
  select string_agg(payload #>> '{}', ' ') from claim(queue, 'w', 9)
  where ack(job_id, token) = 'acked'
$$;
create function pg_temp.due_in(id bigint) returns interval language sql as $$
  select run_at - _now() from jobs where job_id = id
$$;

select pg_temp.delayed('held', 'hold') as held \gset
select job_id as child from enqueue('side', parent_id => :held) \gset
select is(pg_temp.due_in(:held), '1 day', 'a parked parent shows its delay');
select dead_letter_job(:child), pg_temp.run('held');
select redrive(array[:child]::bigint[]), pg_temp.run('side');
select is(pg_temp.run('held'), null, 'the delay outlasts the death and redrive of a child');

select pg_temp.delayed('paused') as paused \gset
select enqueue('side', parent_id => :paused), suspend(:paused), pg_temp.run('side');
select resume(:paused), pg_temp.run('paused');
select is(pg_temp.due_in(:paused), '1 day', 'and the suspension of a parked parent');

select pg_temp.delayed('same') as same \gset
select enqueue('same', '"new"', group_key => 'g', dedup_key => 'k', dedup_mode => 'replace',
  expires_in => '1 hour');
select is(pg_temp.run('same'), null, 'a replacement keeps the delay and the slot');
select is((select expires_at - _now() from jobs where job_id = :same), '25 hours');

select pg_temp.delayed('moved') as moved \gset
select enqueue('moved', '"new"', group_key => 'h', dedup_key => 'k', dedup_mode => 'replace');
select is(pg_temp.run('moved'), 'later', 'in another group, it keeps only the delay');

select pg_temp.delayed('timed') as timed \gset
select enqueue('timed', '"new"', delay => '1 hour', group_key => 'g', dedup_key => 'k',
  dedup_mode => 'replace');
select is(pg_temp.due_in(:timed), '1 hour', 'the time of the new call applies');

set local test.ahead = '1 day';
select is(pg_temp.run('held'), 'x');
select is(pg_temp.run('paused'), 'x');
select is(array[pg_temp.run('same'), pg_temp.run('same')], '{new,later}');
select is(pg_temp.run('moved'), 'new');

select * from finish();
rollback;
