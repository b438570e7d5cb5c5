-- max_running and rate_limit.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
select plan(38);

create function pg_temp.take(queue text, n integer default 100)
returns bigint
language sql
as $$
  select count(*) from claim(queue, 'w', n)
$$;
create function pg_temp.fill(queue text, n integer)
returns void
language sql
as $$
  select enqueue_many(queue, array_fill(jsonb '{}', array[n]))
$$;
create function pg_temp.settle_first(queue text, n integer, what text default 'ack')
returns void
language plpgsql
as $$
begin
  execute format('select count(%I(job_id, token)) from (
    select job_id, token from jobs where state = ''running'' and queue = %L order by job_id limit %s) j',
    what, queue, n);
end
$$;

-- max_running.
select create_queue('q', max_running => 3, visibility_timeout => '30 s', retry_delay => '0');
select pg_temp.fill('q', 20);
select is(pg_temp.take('q', 2), 2::bigint, 'a claim below the limit gets n jobs');
select is(pg_temp.take('q'), 1::bigint, 'the next claim gets the remaining capacity');
select is(pg_temp.take('q'), 0::bigint, 'a claim at the limit gets nothing');
select pg_temp.settle_first('q', 1);
select is(pg_temp.take('q'), 1::bigint, 'ack frees capacity');
select pg_temp.settle_first('q', 2, 'retry');
select is(pg_temp.take('q'), 2::bigint, 'retry frees capacity');
select pg_temp.settle_first('q', 3, 'release');
select is(pg_temp.take('q'), 3::bigint, 'release frees capacity');
select cancel(job_id) from jobs where state = 'running' limit 1;
select is(pg_temp.take('q'), 1::bigint, 'cancel frees capacity');
select set_config('test.ahead', '31 s', true);
select is(pg_temp.take('q'), 3::bigint, 'an expired lease frees capacity');
select is(
  (select count(*) from jobs where queue = 'q' and state = 'running'), 3::bigint,
  'three jobs are running');
select is(alter_queue('q', max_running => 5), true, 'the limit is raised');
select is(pg_temp.take('q'), 2::bigint, 'running jobs count toward the new limit');
select is(alter_queue('q', max_running => 1), true, 'the limit is lowered');
select pg_temp.settle_first('q', 4);
select is(pg_temp.take('q'), 0::bigint, 'claims wait for the excess jobs to end');
select pg_temp.settle_first('q', 1);
select is(pg_temp.take('q'), 1::bigint, 'the lower limit applies');
select is(alter_queue('q', reset => '{max_running}'), true, 'the limit is reset');
select cmp_ok(pg_temp.take('q'), '>', 3::bigint, 'claims are unlimited');

-- rate_limit applies to a sliding window.
select create_queue('r', rate_limit => 4, rate_interval => '10 s', visibility_timeout => '1 h');
select pg_temp.fill('r', 100);
select set_config('test.ahead', '100 s', true);
select is(pg_temp.take('r', 3), 3::bigint, 'a claim below the rate gets n jobs');
select set_config('test.ahead', '105 s', true);
select is(pg_temp.take('r'), 1::bigint, 'the next claim reaches the rate');
select is(pg_temp.take('r'), 0::bigint, 'the rate is not exceeded');
select pg_temp.settle_first('r', 4);
select is(pg_temp.take('r'), 0::bigint, 'acks do not restore the rate');
select set_config('test.ahead', '109.9 s', true);
select is(pg_temp.take('r'), 0::bigint, 'starts count for the whole interval');
select set_config('test.ahead', '110.3 s', true);
select is(pg_temp.take('r'), 3::bigint, 'the oldest starts leave the window');
select set_config('test.ahead', '114.9 s', true);
select is(pg_temp.take('r'), 0::bigint, 'the later start still counts');
select set_config('test.ahead', '115.3 s', true);
select is(pg_temp.take('r'), 1::bigint, 'the later start leaves the window');

-- Both limits, with groups.
select create_queue('b', max_running => 2, rate_limit => 3, rate_interval => '10 s');
select enqueue('b', group_key => 'a') from generate_series(1, 3);
select enqueue('b', group_key => 'b') from generate_series(1, 3);
select enqueue('b', group_key => 'c') from generate_series(1, 3);
select is(pg_temp.take('b'), 2::bigint, 'max_running applies first');
select pg_temp.settle_first('b', 2);
select is(pg_temp.take('b'), 1::bigint, 'rate_limit applies next');
select is(pg_temp.take('b'), 0::bigint, 'no capacity remains');
select set_config('test.ahead', '126 s', true);
select is(pg_temp.take('b'), 1::bigint, 'the running job still counts');
select is(
  (select count(distinct group_key) from jobs where queue = 'b' and state = 'running'), 2::bigint,
  'group_limit also applies');
select id as b_id from queue where name = 'b' and current \gset
select is(count(*), 1::bigint, 'old usage rows are deleted') from throttle where queue_id = :b_id;
select drop_queue('b', force => true);
select is(count(*), 0::bigint, 'drop_queue deletes the usage rows')
from throttle where queue_id = :b_id;

-- A change of the limits keeps the starts that the rate has counted.
select create_queue('k', rate_limit => 3, rate_interval => '1 h', visibility_timeout => '1 day');
select pg_temp.fill('k', 20), pg_temp.take('k');
select alter_queue('k', max_running => 50);
select is(pg_temp.take('k'), 0::bigint, 'after max_running is set');
select alter_queue('k', reset => '{max_running}');
select is(pg_temp.take('k'), 0::bigint, 'after max_running is reset');
select alter_queue('k', rate_limit => 4);
select is(pg_temp.take('k'), 1::bigint, 'after rate_limit is raised');
select alter_queue('k', rate_interval => '2 h');
select is(claim_delay_ms('k', 10000000), 7200000, 'they count for a longer interval');
select set_config('test.ahead', '7325 s', true);
select is(pg_temp.take('k'), 0::bigint, 'until its end');
select alter_queue('k', rate_interval => '1 s');
select is(pg_temp.take('k'), 4::bigint, 'they do not outlast a shorter interval');

-- Jobs with an expiry in a limited queue.
select create_queue('e', max_running => 5);
select enqueue('e', expires_in => '1 min');
select enqueue('e', expires_in => '1 min', group_key => 'g');
select is(pg_temp.take('e'), 2::bigint, 'unexpired jobs are claimed');

select * from finish();
rollback;
