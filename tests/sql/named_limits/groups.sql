-- Named limits keep the order of a queue with groups.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
\ir ../support/costs.sql
select plan(13);

select set_limit('tokens', 100, '10 s');
select pg_temp.limited('q');
select pg_temp.put('q', '60 1', group_key => 'a'), pg_temp.put('q', '50', group_key => 'b'),
  pg_temp.put('q', '2');
select is(pg_temp.take(), '60', 'the oldest job of another group stops the claim');
select pg_temp.settle('ack', '60');
select pg_temp.after(11);
select is(pg_temp.take(), '1 50 2', 'the jobs follow in order');
select pg_temp.settle('ack', '1 50 2');

-- An urgent job lends its priority to the job before it in its group.
select pg_temp.after(100);
select pg_temp.put('q', '70 71'), pg_temp.put('q', '72', -1, 'a'), pg_temp.put('q', '3', 1, 'a');
select is(pg_temp.take(), '72', 'a claim that cannot take all jobs takes the first');
select pg_temp.settle('ack', '72'), purge_queue('q');

-- claim_group takes the part of a batch that fits.
select pg_temp.after(200), pg_temp.put('q', '40 41 42 4', group_key => 'c');
select is(pg_temp.take_group(), '40 41', 'the batch ends at the limit');
select pg_temp.settle('ack', '40 41');
select is(pg_temp.take_group(), '', 'no later job passes');
select pg_temp.after(211);
select is(pg_temp.take_group(), '42 4', 'the rest follows');

-- Round robin gives each group the same number of starts, however often consumers poll.
create function pg_temp.turns(queue text, since integer, n integer)
returns text language plpgsql as $$
declare
  turns text[];
  job claimed_job;
begin
  for i in 0..7 loop
    perform pg_temp.after(since + 11 * i);
    for poll in 1..4 loop
      for job in select * from claim(queue, 'w', n) loop
        turns := turns || job.group_key;
        perform ack(job.job_id, job.token);
      end loop;
    end loop;
  end loop;
  return (
    select string_agg(concat(key, ':', starts), ' ' order by key)
    from (select key, count(*) as starts from unnest(turns) key group by key) x);
end
$$;
create function pg_temp.tenants(queue text, slots integer) returns void language sql as $$
  select pg_temp.limited(queue, options => '{"group_order": "round_robin"}', group_limit => slots);
  select pg_temp.put(queue, '30', group_key => g)
  from unnest('{a,b,c,d}'::text[]) g, generate_series(1, 20)
  order by g;
$$;
select pg_temp.tenants('one', 1);
select is(pg_temp.turns('one', 1000, 10), 'a:6 b:6 c:6 d:6', 'with one slot');
select purge_queue('one'), pg_temp.tenants('three', 3);
select is(pg_temp.turns('three', 2000, 10), 'a:6 b:6 c:6 d:6', 'with several slots');
select is(pg_temp.turns('three', 3000, 1), 'a:6 b:6 c:6 d:6', 'with single claims');
select purge_queue('three');

-- The group whose turn it is keeps it until its job fits.
select pg_temp.after(4000);
select pg_temp.put('three', '10 11 12', group_key => 'z'),
  pg_temp.put('three', '95', group_key => 'y'), pg_temp.put('three', '13 14 15', group_key => 'x');
create temp table started as
select pg_temp.after(4000 + 11 * i)::text, pg_temp.take('three') as jobs
from generate_series(0, 2) i;
select is(count(*), 1::bigint, 'an expensive job starts alone in its turn')
from started where jobs = '95';

-- A group's rate counts only the jobs that start.
select pg_temp.after(5000), purge_queue('three');
select pg_temp.limited('rated', group_limit => 10,
  options => '{"group_rate_limit": 2, "group_rate_interval": "1 hour"}');
select pg_temp.put('rated', '61 62 5', group_key => 'a');
select is(pg_temp.take('rated'), '61', 'the named limit stops the claim');
select pg_temp.take('rated'), pg_temp.after(5011);
select is(pg_temp.take('rated'), '62', 'the group has its second start, and no third');

-- With several slots, a job does not wait for the delay of an earlier one.
select pg_temp.after(6000), pg_temp.limited('slots', group_limit => 2);
select pg_temp.put('slots', '6 7', group_key => 'a');
select release(job_id, token, delay => case when payload = '"6"' then interval '1 hour' end)
from claim('slots', 'w', 2);
select is(pg_temp.take('slots'), '7', 'a released job starts again in its own slot');

select * from finish();
rollback;
