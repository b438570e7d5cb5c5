-- The patterns of other shards, and how they affect publish.
begin;
set local search_path = pgq_sql, tap, public;
select plan(11);
select create_queue('q'), subscribe('#', 'q'), set_remote_subscriptions(1, '{a.*,b,b}');
select set_remote_subscriptions(2, '{c}');

select throws_ok($$ select publish('a.x') $$, 'JQ004', null, 'a remote subscriber is not skipped');
select is(publish('a'), 1::bigint, 'other topics are published');
select is((select string_agg(pattern, ' ') from test_routing('b')), '#',
  'remote patterns are not subscriptions of this shard');
select set_remote_subscriptions(1, '{b}');
select set_eq('table remote_subscriptions', $$ values ('b', 1), ('c', 2) $$,
  'a call replaces the patterns of one shard');
select is(publish('a.x'), 1::bigint, 'a removed pattern has no effect');
set local application_name = 'pgq-router';
select is(publish('b'), 1::bigint, 'a router publishes on every shard itself');

select throws_ok(format('select set_remote_subscriptions(%s)', arguments), '22023', null, arguments)
from unnest(array['null, ''{}''', '1, null', '-1, ''{}''', '128, ''{}''', '1, ''{a..b}''']) arguments;

select * from finish();
rollback;
