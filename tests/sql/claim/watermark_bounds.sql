-- A scan that starts at a watermark includes the job that lies exactly on it.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(13);

-- Puts the head and the tail of an idle lane on a job.
create function pg_temp.mark(payload text) returns void language sql as $$
  insert into mark (lane_id, head, head_id, tail, tail_id, made_at, sweep_at, busy)
  select j.lane_id, j.run_at, j.id, j.run_at, j.id, _now(), _now(), false
  from job j where j.id = pg_temp.id(mark.payload)
$$;

select create_queue('q', visibility_timeout => '1 s');
select pg_temp.put_group('a', null), pg_temp.mark('a');
select is((select due_in from poll_queues('{q}')), '0', 'the job makes its queue due');
select is(next_run_at('q'), _now(), 'next_run_at counts it');
select is(pg_temp.take(), 'a', 'a claim returns it');
select set_config('test.ahead', '2 s', true);
select is(pg_temp.take(), 'a', 'the next claim recovers its expired lease');

select create_queue('big');
select pg_temp.put_group(repeat('x', 1000) || ' b c', null, 'big'), pg_temp.mark(repeat('x', 1000));
select set_config('test.ahead', '3 s', true);
select is((select count(*) from settle_and_claim('{big}', 'w', 9, max_bytes => 500)), 1::bigint,
  'the job counts towards max_bytes');
select is((select count(*) from settle_and_claim('{big}', 'w', 9, max_bytes => 500)), 2::bigint,
  'but not while it is running');

select create_queue('lanes');
select enqueue('lanes', to_jsonb('p' || p), priority => p) from generate_series(1, 9) p;
select cancel(pg_temp.id('p' || p)) from generate_series(1, 8) p;
select pg_temp.mark('p9');
select is(_remove_drained_lanes((_find_queue('lanes')).id, 100), 0,
  'its lane does not count as the ninth drained lane');
select cancel(pg_temp.id('p9'));
select is(_remove_drained_lanes((_find_queue('lanes')).id, 100), 9, 'until the job has ended');

select create_queue('busy'), pg_temp.put_group('first second', null, 'busy'), pg_temp.mark('first');
update mark set busy = true where head_id = pg_temp.id('first');
select set_config('test.ahead', '4 s', true);
select is(pg_temp.take('busy', 1), 'first', 'the head does not pass the job while it is ready');

-- An unevaluated job lies below the head. The claim finds its group through the next job.
select create_queue('linked', group_limit => 2), pg_temp.put_group('late next', 'g', 'linked');
update job set linked = true where payload = '"late"' returning _add_lane(lane_id, true, true);
select pg_temp.mark('late');
update mark set head_id = head_id + 1 where head_id = pg_temp.id('late');
select pg_temp.skip_maintenance('linked');
select is(pg_temp.take('linked'), 'late next', 'a claim evaluates and returns the job on the tail');

select create_queue('suspects'), pg_temp.put_group('suspect other', null, 'suspects');
insert into suspect values (pg_temp.id('suspect'), 1, 1, _now());
select pg_temp.mark('suspect'), _postpone_suspects((_find_queue('suspects')).id, 1, 1);
select is(state, 'scheduled', 'a suspect on the head is postponed') from get_job(pg_temp.id('suspect'));

select create_queue('full'), pg_temp.put_group('holder parked', 'g', 'full'), pg_temp.take('full', 1);
select pg_temp.mark('parked'), pg_temp.take('full', 1);
select ok(_is_parked(turn), 'a job on the tail is parked behind the slot holder')
from job where payload = '"parked"';

select create_queue('letters'), pg_temp.put_group('letter', null, 'letters'), pg_temp.mark('letter');
select is((select id from _scan_dead_letters((_find_queue('letters')).id, 1)), pg_temp.id('letter'),
  'the scan of a dead-letter queue reads the job on the tail');

select * from finish();
rollback;
