-- The action unclaim returns a job near the front of its lane, and moves no watermark back.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/helpers.sql
select plan(20);

create function pg_temp.unclaim(payloads text, resent boolean default false)
returns text language sql as $$
  select string_agg(s.outcome, ' ' order by s.ordinal)
  from (
    select array_agg(j.id order by j.id) as ids, array_agg(j.token order by j.id) as tokens,
      count(*)::integer as n
    from job j where j.payload #>> '{}' = any (string_to_array(payloads, ' '))
  ) a, settle_and_claim('{}', 'w', 0, a.ids, a.tokens, array_fill('unclaim'::text, array[a.n]),
    resent => array_fill(resent, array[a.n])) s
$$;
-- Lets the heads pass the running jobs. The test's own transaction holds them for two seconds.
create function pg_temp.advance(seconds integer) returns void language sql as $$
  select set_config('test.ahead', seconds || ' s', true);
  select _advance_heads(q.id) from queue q
$$;

select create_queue('q', visibility_timeout => '1 hour');
select enqueue_many('q', array(select to_jsonb(i::text) from generate_series(1, 3000) i));
select is(pg_temp.take('q', 4), '1 2 3 4', 'a worker claims the first jobs of a large batch');
select pg_temp.advance(10);
select is((select head_id from _watermark(_lane_id((select id from queue)))), pg_temp.id('5'),
  'the head passes them');
select is(pg_temp.unclaim('2 3'), 'released released', 'it returns two');
select is((select array_agg(state || attempt) from jobs where payload <@ '["2", "3"]'),
  '{ready0,ready0}', 'they have used no attempt');
select is((select head_id from _watermark(_lane_id((select id from queue)))), pg_temp.id('5'),
  'the head stays');
select is(pg_temp.unclaim('2'), 'lost', 'a stale lease changes nothing');
select is(pg_temp.unclaim('2', resent => true), 'released', 'unless the call is a repetition');
-- On a fast machine, two jobs of a batch can share a microsecond.
select matches(pg_temp.take('q', 5), '^5 (6 )?2 3 ', 'only the first ready job precedes them');
select is(pg_temp.settle('release', '1'), 'released', 'another job is released');
select ok((select run_at from job where payload = '"1"')
  > (select run_at from job where payload = '"3000"'), 'that one goes to the end');
select purge_queue('q'), drop_queue('q', force => true);

select create_queue('q', visibility_timeout => '1 hour', expires_in => '1 day');
select pg_temp.put_group('a b c', null), pg_temp.take('q', 1), pg_temp.unclaim('a');
select is(pg_temp.take(), 'b a c', 'it can follow a job that expires later');
select drop_queue('q', force => true);

select create_queue('q', visibility_timeout => '1 hour');
select enqueue('q', '"low 1"'), enqueue('q', '"a"', priority => 1),
  enqueue('q', '"b"', priority => 1);
select is(pg_temp.take('q', 2), 'a b', 'urgent jobs are claimed');
select pg_temp.advance(20), pg_temp.unclaim('a b');
select is(pg_temp.take(), 'a b low 1', 'without a backlog, they are ready with their priority');
select drop_queue('q', force => true);

select create_queue('q', visibility_timeout => '1 hour');
select enqueue('q', '"a"'), enqueue('q', '"b"'), enqueue('q', '"c"'), enqueue('q', '"d"');
select pg_temp.take('q', 3), pg_temp.unclaim('a'), pg_temp.take('q', 1);
select pg_temp.unclaim('d');
select is(pg_temp.take(), 'a d', 'a job does not precede one that was before it');
select drop_queue('q', force => true);

select create_queue('q', visibility_timeout => '1 hour');
select pg_temp.put_group('g1 g2', 'g'), pg_temp.put_group('h1', 'h'), pg_temp.put_group('i1', 'i');
select is(pg_temp.take('q', 1), 'g1', 'the first job of a group is claimed');
select pg_temp.advance(30), pg_temp.unclaim('g1');
select is(pg_temp.take('q', 2), 'g1 h1', 'it keeps its slot and the place of its group');
select drop_queue('q', force => true);

select create_queue('q', visibility_timeout => '1 hour');
select enqueue_many('q', array(select to_jsonb(i::text) from generate_series(1, 500) i));
select count(*) from (select array_agg(job_id) i, array_agg(token) t from claim('q', 'w', 500)) c,
  release_many(c.i, c.t);
select pg_temp.take('q', 1), pg_temp.unclaim('1');
select matches(pg_temp.take('q', 5), '\m1\M', 'it can stand within a batch that was released');
select count(*) from (select array_agg(job_id) i, array_agg(token) t from claim('q', 'w', 500)) c,
  dead_letter_many(c.i, c.t);
select count(*) from redrive(queue => 'q');
select pg_temp.unclaim(pg_temp.take('q', 1));
select is((select count(*) from claim('q', 'w', 5) c where c.token = 4), 1::bigint,
  'or within one that was redriven');
select drop_queue('q', force => true);

select create_queue('q', visibility_timeout => '1 second', options => '{"max_crashes": 4}');
select enqueue('q', '"crashing"');
create function pg_temp.crash(ahead integer) returns void language sql as $$
  select set_config('test.ahead', ahead || ' min', true);
  select claim('q', 'w');
  select set_config('test.ahead', ahead || ' min 30 s', true);
  select sweep_queue('q');
$$;
select pg_temp.crash(i) from generate_series(1, 3) i;
select is(pg_temp.take() || ' ' || pg_temp.unclaim('crashing'), 'crashing released',
  'a job is returned after three crashes');
select pg_temp.crash(5);
select is(pg_temp.states(), 'crashing:dead', 'its next crash is still the fourth');

select * from finish();
rollback;
