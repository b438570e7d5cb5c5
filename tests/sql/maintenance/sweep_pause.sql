-- After a slow sweep that has left work, claims take the ready jobs before they continue it.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(5);

create function pg_temp.pass_time() returns trigger language plpgsql as $$
begin
  perform pg_temp.at((_now() + interval '100 ms')::text);
  return null;
end
$$;
create function pg_temp.dead() returns bigint language sql as $$
  select count_matching('{"state": "dead"}', 2000)
$$;

-- One sweep of a claim purges 1,000 dead jobs.
select pg_temp.at('2030-01-01 00:00Z');
select create_queue('q', keep_dead => '1 min');
select count(*) from enqueue_many('q', array_fill('0'::jsonb, '{1010}'));
select count(*)
from (select array_agg(job_id) as ids, array_agg(token) as tokens from claim('q', 'w', 1010)) c,
  dead_letter_many(c.ids, c.tokens);
create trigger slow after delete on dead_job execute function pg_temp.pass_time();

select pg_temp.at('2030-01-01 01:00Z');
select enqueue('q', '"a"'), enqueue('q', '"b"');
select is(pg_temp.take('q', 1), 'a', 'the claim that sweeps returns a job');
select is(pg_temp.dead(), 10::bigint, 'its sweep leaves work');
select is(pg_temp.take('q', 1), 'b', 'the next claim returns the other job');
select is(pg_temp.dead(), 10::bigint, 'and does not sweep');
select claim_delay_ms('q');
select pg_temp.take();
select is(pg_temp.dead(), 0::bigint, 'without a ready job, the sweep continues at once');

select * from finish();
rollback;
