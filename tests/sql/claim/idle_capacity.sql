-- With the option idle_capacity, a consumer prefetches nothing from a queue with a rate.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/helpers.sql
select plan(23);

-- Asks for 5 jobs of each queue, and returns the rows as outcome:queue:count.
create function pg_temp.claimed(queues text[], idle jsonb) returns text language sql as $$
  select string_agg(format('%s:%s:%s', x.outcome, x.queue, x.n), ' ' order by x.first)
  from (
    select s.outcome, s.queue, count(*) as n, min(s.ordinality) as first
    from settle_and_claim(queues, 'w', 5 * cardinality(queues),
      limits => case when cardinality(queues) > 1 then array_fill(5, array[cardinality(queues)]) end,
      options => jsonb_build_object('idle_capacity', idle)) with ordinality s
    group by s.outcome, s.queue
  ) x
$$;

select create_queue('plain'), create_queue('rate', rate_limit => 100, rate_interval => '1 hour'),
  create_queue('running', max_running => 100), create_queue('groups', group_limit => unlimited());
select enqueue(q.name, group_key => case q.name when 'groups' then 'g' end)
from queue q, generate_series(1, 100);

select is(pg_temp.claimed('{plain}', '[2]'), 'claimed:plain:5', 'a plain queue is prefetched');
select is(pg_temp.claimed('{running}', '[2]'), 'claimed:running:5', 'so is one with max_running');
select is(pg_temp.claimed('{rate}', '[2]'), 'has rate:rate:1 claimed:rate:2', 'a rate prevents it');
select is(pg_temp.claimed('{rate}', '[0]'), 'has rate:rate:1', 'also without any capacity');
select is(pg_temp.claimed('{rate}', '[5]'), 'claimed:rate:5', 'no row says so if nothing changes');
select is(pg_temp.claimed('{rate,plain}', '[1, 0]'),
  'has rate:rate:1 claimed:rate:1 claimed:plain:5', 'each queue has its own number');
select is(pg_temp.claimed('{pl*}', '[1]'), 'has rate:pl*:1 claimed:plain:1',
  'a pattern may match a queue with a rate');

select set_group_limits('groups', 'g', group_limit => 1000), pause_group('groups', 'other');
select is(pg_temp.claimed('{groups}', '[2]'), 'claimed:groups:5', 'other limits of groups allow it');
select set_group_limits('groups', 'other', rate_limit => 10);
select is(pg_temp.claimed('{groups}', '[2]'), 'has rate:groups:1 claimed:groups:2',
  'the rate of one group prevents it');
select set_group_limits('groups', 'other', rate_limit => unlimited());
select is(pg_temp.claimed('{groups}', '[2]'), 'claimed:groups:5', 'an unlimited one does not');
select alter_queue('groups', options => '{"group_rate_limit": 100}');
select is(pg_temp.claimed('{groups}', '[2]'), 'has rate:groups:1 claimed:groups:2',
  'the rate of all groups prevents it');
select alter_queue('groups', options => jsonb_build_object('group_rate_limit', unlimited()));
select is(pg_temp.claimed('{groups}', '[2]'), 'claimed:groups:5', 'until it is unlimited');
insert into group_setting (queue_id, group_key, group_limit)
select q.id, i::text, 2 from _find_queue('groups') q, generate_series(1, 1000) i;
select is(pg_temp.claimed('{groups}', '[2]'), 'has rate:groups:1 claimed:groups:2',
  'a rate may be among more groups than a claim examines');

select is(
  (select array_agg(s.outcome || ' ' || coalesce(s.job_id = j.id, false) order by s.ordinality)
   from claim('plain', 'w') j (id), settle_and_claim('{rate}', 'w', 5, array[j.id], array[j.token],
     options => '{"idle_capacity": [1], "next_claim": true}') with ordinality s),
  '{acked true,has rate false,claimed false,blocked false}', 'the rows have a fixed order');

select throws_ok(format($$ select pg_temp.claimed('{rate}', %L) $$, bad), '22023',
  'idle_capacity must have an integer from 0 to 999999999 for each queue', 'rejects ' || bad)
from unnest('{1,null,[],"[1, 1]",[-1],[1.5],[null],[9999999999]}'::text[]) bad
where bad is not null;
select throws_ok($$ select pg_temp.claimed('{rate}', '["1"]') $$, '22023', null, 'rejects a string');
select throws_ok($$ select pg_temp.claimed('{none}', '[1]') $$, 'JQ001', null,
  'a missing queue is still rejected');

select * from finish();
rollback;
