-- An empty claim means that no job is ready, unless claim_delay_ms says to claim again at once.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(30);
select setseed(0);

-- Enqueues jobs that must each run alone. With `grouped`, each has a group of its own.
create function pg_temp.suspects(queue text, n integer, grouped boolean default false)
returns void language sql as $$
  insert into suspect (job_id, attempt, max_held, since)
  select e.job_id, 1, 1, _now()
  from enqueue_many(queue, array_fill('"suspect"'::jsonb, array[n]),
    group_keys => case when grouped then array(select 'g' || generate_series(1, n)) end) e;
  update job set last_error = 'lease expired', turn = case when grouped then _turn_holds_slot() end
  where payload = '"suspect"' and last_error is null;
$$;

-- Claims until a job is returned or the consumer is told to sleep. Returns "payload/claims".
create function pg_temp.consume(queue text) returns text language plpgsql as $$
declare
  taken text;
begin
  for claims in 1..50 loop
    taken := pg_temp.take(queue, 1);
    if taken <> '' or claim_delay_ms(queue) > 1 then
      return taken || '/' || claims;
    end if;
  end loop;
  return 'spins';
end
$$;

select create_queue('held'), pg_temp.suspects('held', 1), pg_temp.take('held');

select create_queue('plain'), pg_temp.suspects('plain', 100), pg_temp.put_group('a b', null, 'plain');
select is(pg_temp.take('plain', 2), 'a b', 'a claim continues past suspects');
select results_eq(
  $$ select state, attempt, count(*) from jobs
     where queue = 'plain' and payload = '"suspect"' group by 1, 2 $$,
  $$ values ('scheduled', 0, 100::bigint) $$, 'they are postponed without using an attempt');

select create_queue('mixed'), pg_temp.put_group('a', null, 'mixed'), pg_temp.suspects('mixed', 20),
  pg_temp.put_group('b', null, 'mixed'), pg_temp.suspects('mixed', 5);
select is(pg_temp.take('mixed', 2), 'a b', 'a short claim continues too');
select is((select count(*) from jobs where queue = 'mixed' and state = 'ready'), 5::bigint,
  'suspects that hide no job stay ready for other workers');
select pg_temp.consume('mixed');
select is(pg_temp.consume('mixed'), '/1', 'and do not make the consumer claim in a loop');

select create_queue('limited', max_running => 9), pg_temp.suspects('limited', 100),
  pg_temp.put_group('a', null, 'limited');
select is(pg_temp.take('limited', 1), 'a', 'a claim continues past suspects under a limit');
select create_queue('groups'), pg_temp.suspects('groups', 100, true),
  pg_temp.put_group('behind', 'g50', 'groups'), pg_temp.put_group('a b', 'k', 'groups');
select is(pg_temp.take('groups', 3), 'a', 'with groups, whose later jobs still wait');
select create_queue('batches'), pg_temp.suspects('batches', 100, true),
  pg_temp.put_group('a b', 'k', 'batches');
select is(pg_temp.take_group('batches'), 'a b', 'and in claim_group');

select create_queue('many'), pg_temp.suspects('many', 3100), pg_temp.put_group('a', null, 'many');
select is(pg_temp.take('many', 1), '', 'one claim postpones a limited number');
select is(claim_delay_ms('ma*'), 1, 'and tells the consumer to claim again');
select is(claim_delay_ms('many'), 50, 'once');
select is(pg_temp.take('many', 1), 'a', 'the next claim reaches the job');

select create_queue('deps'), create_queue('other');
select enqueue('other', '"first"', delay => '1 day');
select enqueue('other', '"second"');
select count(*) from enqueue_many('deps', array_fill('1'::jsonb, '{1200}'),
  depends_on => array[pg_temp.id('first'), pg_temp.id('second')]);
select enqueue('deps', '"a"', depends_on => array[pg_temp.id('second')]);
select pop('other');
select is(pg_temp.consume('deps'), 'a/2', 'a consumer gets past unevaluated jobs without sleeping');
select is(pg_temp.consume('deps'), '/1', 'and sleeps when the rest are parked');

select create_queue('backlog');
select count(*) from enqueue_many('backlog', array_fill('"busy"'::jsonb, '{3}'),
  group_keys => array_fill('k'::text, '{3}'));
select pg_temp.take('backlog', 1), pg_temp.take('backlog', 1), pg_temp.put_group('a', 'x', 'backlog');
select is(claim_delay_ms('backlog'), 1, 'parking a backlog counts as progress');

select create_queue('expired');
select count(*) from enqueue_many('expired', array_fill('1'::jsonb, '{300}'), expires_in => '1 s');
select set_config('test.ahead', '10 s', true);
select is(pg_temp.take('expired') || claim_delay_ms('expired'), '1', 'so does unfinished maintenance');
select isnt(pg_temp.consume('expired'), 'spins', 'until it is finished');

select create_queue('t.a'), create_queue('t.b');
select is(claim_delay_ms('nowhere.*'), 1000, 'a pattern may match no queue');
select enqueue('t.a', delay => '700 ms'), enqueue('t.b', delay => '300 ms');
select is(claim_delay_ms('t.*'), 300, 'a pattern returns the shortest delay');

-- max_bytes. Each large job has 1,000 bytes, so the third exceeds 2,500.
create function pg_temp.large(queue text, grouped boolean default false, depends_on bigint[] default null)
returns void language sql as $$
  select enqueue(queue, to_jsonb(repeat('x', 1000)), depends_on => depends_on,
    group_key => case when grouped then 'large' || i end)
  from generate_series(1, 10) i
$$;
create function pg_temp.claimed(queues text[], limits integer[] default null) returns bigint
language sql as $$
  select count(*) from settle_and_claim(queues, 'w', 20, limits => limits, max_bytes => 2500)
  where length(payload::text) > 1000
$$;

select create_queue('b.' || o, options => jsonb_build_object('group_order', o)),
  pg_temp.put_group(repeat('z ', 30) || 'z', 'k', 'b.' || o), pg_temp.large('b.' || o, true)
from unnest('{fifo,round_robin}'::text[]) o;
select is(array[pg_temp.claimed('{b.fifo}'), pg_temp.claimed('{b.round_robin}')], '{3,3}',
  'max_bytes holds behind the backlog of a group');
select create_queue('c'), pg_temp.suspects('c', 30), pg_temp.large('c');
select is(pg_temp.claimed('{c}'), 3::bigint, 'behind suspects');
select create_queue('d', max_running => 50), pg_temp.suspects('d', 30), pg_temp.large('d');
select is(pg_temp.claimed('{d}'), 3::bigint, 'under a limit');
select create_queue('e'), enqueue('other', '"third"');
select count(*) from enqueue_many('e', array_fill('1'::jsonb, '{30}'),
  depends_on => array[pg_temp.id('first'), pg_temp.id('third')]);
select pg_temp.large('e', depends_on => array[pg_temp.id('third')]);
select pop('other');
select is(pg_temp.claimed('{e}'), 3::bigint, 'and behind unevaluated jobs');

select create_queue('f.' || i), pg_temp.large('f.' || i) from generate_series(1, 3) i;
select is(array[pg_temp.claimed('{f.*}'), pg_temp.claimed('{f.1,f.2,f.3}')], '{3,3}',
  'the queues of a call share max_bytes');
select is(pg_temp.claimed('{f.2,f.3}', '{10,10}'), 6::bigint, 'unless each has its own limit');
select create_queue('g'), pg_temp.large('g', true);
select is((select count(*) from claim('g', 'w', 10)), 10::bigint, 'max_bytes ends with the call');
select create_queue('h'), pg_temp.put_group(repeat(repeat('x', 1000) || ' ', 9) || 'z', 'k', 'h');
select is((select count(*) from settle_and_claim('{h}', 'w', 9, by_group => '{t}', max_bytes => 2500)),
  3::bigint, 'max_bytes limits a batch');

select create_queue('i', expires_in => '1 h'), pg_temp.put_group('runs', null, 'i'), pg_temp.take('i');
select pg_temp.suspects('i', 20), pg_temp.put_group('a', null, 'i');
select set_config('test.ahead', '11 s', true), pg_temp.skip_maintenance('i');
select is(pg_temp.take('i', 1), 'a', 'a claim continues past suspects that follow a running job');

-- A call that already holds many locks first tests whether a queue with a limit can start a job.
select create_queue('rate', rate_limit => 1, rate_interval => '1 s');
select pg_temp.put_group('a b', null, 'rate'), set_config(_setting_name('locks_left'), '100', true);
select is(pg_temp.take('rate'), 'a', 'the test finds a job that is due at this instant');
select pg_temp.at(_limited_until(_find_queue('rate'))::text);
select is(pg_temp.take('rate'), 'b', 'and a limit that ends at this instant');

select * from finish();
rollback;
