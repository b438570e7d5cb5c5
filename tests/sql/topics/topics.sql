-- subscribe, unsubscribe, publish and test_routing.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/notify.sql
\ir ../support/helpers.sql
select plan(127);
select create_queue('mail'), create_queue('audit', max_attempts => 9, expires_in => '1 h'),
  create_queue('small', max_payload => 60);

-- Pattern matching.
select is(
  (select count(*) from subscriptions), 0::bigint, 'there are no subscriptions at first');
create function pg_temp.routes(pattern text, topic text) returns boolean language plpgsql as $$
declare
  reached boolean;
begin
  perform pgq_sql.subscribe(pattern, 'mail');
  reached := exists (select from pgq_sql.test_routing(topic));
  perform pgq_sql.unsubscribe(pattern, 'mail');
  return reached;
end
$$;
select is(pg_temp.routes(pattern, topic), matches,
  format('%s %s %s', pattern, case when matches then 'matches' else 'does not match' end, topic))
from (values
  ('orders', 'orders', true),
  ('orders', 'orders.eu', false),
  ('orders', 'order', false),
  ('orders', 'Orders', false),
  ('orders.eu', 'orders', false),
  ('*', 'orders', true),
  ('*', 'orders.eu', false),
  ('*.eu', 'orders.eu', true),
  ('orders.*', 'orders', false),
  ('orders.*.paid', 'orders.eu.paid', true),
  ('orders.*.paid', 'orders.paid', false),
  ('#', 'orders', true),
  ('#', 'orders.eu.paid', true),
  ('orders.#', 'orders', true),
  ('orders.#', 'orders.eu.paid', true),
  ('orders.#', 'orders-eu.paid', false),
  ('orders.#', 'orders/eu', false),
  ('#.paid', 'paid', true),
  ('#.paid', 'orders.eu.paid', true),
  ('#.paid', 'orders.paid.eu', false),
  ('orders.#.paid', 'orders.paid', true),
  ('orders.#.paid', 'orders.eu.de.paid', true),
  ('orders.#.paid', 'orders.paid.paid', true),
  ('#.eu.#', 'orders.eu.paid', true),
  ('#.eu.#', 'eu', true),
  ('#.eu.#', 'orders.us', false),
  ('#.*', 'orders', true),
  ('*.#.*', 'orders', false),
  ('*.#.*', 'orders.eu', true),
  ('#.#', 'orders', true)
) v (pattern, topic, matches);
select is((select count(*) from subscription), 0::bigint, 'unsubscribe leaves nothing');

-- subscribe and unsubscribe.
select is(subscribe('orders.#', 'mail'), true, 'a new subscription returns true');
select is(subscribe('orders.#', 'mail'), false, 'a duplicate returns false');
select subscribe('orders.*.paid', 'mail'), subscribe('#', 'audit'), subscribe('users.*', 'small');
select results_eq(
  $$ select pattern collate "default", queue collate "default", created_at <= _now()
     from subscriptions order by queue, pattern $$,
  $$ values ('#', 'audit', true), ('orders.#', 'mail', true), ('orders.*.paid', 'mail', true),
       ('users.*', 'small', true) $$,
  'subscriptions shows them');
select results_eq(
  $$ select * from test_routing('orders.eu.paid') $$,
  $$ values ('audit', '#'), ('mail', 'orders.#'), ('mail', 'orders.*.paid') $$,
  'test_routing returns each matching pattern');
select is((select count(*) from jobs), 0::bigint, 'test_routing enqueues nothing');
select is(unsubscribe('orders.*', 'mail'), false, 'no such subscription');
select is(pg_temp.error_of(format('select %s(''#'', ''none'')', call)),
  'JQ001 no such queue: queue "none"', call || ': no such queue')
from unnest(array['subscribe', 'unsubscribe']) call;
select matches(pg_temp.error_of(format('select %s(%L, ''mail'')', call, pattern)),
  '^22023 pattern (is not valid: pattern|must not be null)',
  format('%s: %s is an invalid pattern', call, coalesce(to_json(left(pattern, 20))::text, 'null')))
from unnest(array['subscribe', 'unsubscribe']) call,
  unnest(array['', '.', 'a.', '.a', 'a..b', 'a*', '##', 'a b', 'ä', E'a\n', repeat('a.', 128), null])
    pattern;

-- publish
select is(publish('orders.eu.paid', '{"order": 7}'), 2::bigint,
  'publish returns the number of queues');
select results_eq(
  $$ select queue collate "default", payload, headers, priority, max_attempts, expires_at - run_at
     from jobs order by queue $$,
  $$ values
       ('audit', jsonb '{"order": 7}', jsonb '{"topic": "orders.eu.paid"}', 0, 9, interval '1 h'),
       ('mail', '{"order": 7}', '{"topic": "orders.eu.paid"}', 0, 25, null) $$,
  'each queue gets one job, with its own settings');
select is(pg_temp.notified(), 'mail audit', 'idle consumers are notified');
select is(
  (select headers from claim('mail', 'w')), '{"topic": "orders.eu.paid"}',
  'the headers contain the topic');
delete from job;

select is(
  publish('orders', headers => '{"topic": "mine", "trace": 1}') + publish('orders', headers => '{"trace": 1}'),
  4::bigint, 'publish accepts headers');
select results_eq(
  $$ select headers from jobs where queue = 'mail' order by job_id $$,
  $$ values (jsonb '{"topic": "mine", "trace": 1}'), ('{"topic": "orders", "trace": 1}') $$,
  'the caller''s headers are kept, including topic');
delete from job;

select pg_temp.notified();
select publish('orders', '1', 7, '1 h', expires_in => '2 h');
select publish('orders', '2', null, run_at => _now() + interval '3 h');
select results_eq(
  $$ select payload, priority, round(extract(epoch from run_at - enqueued_at) / 60),
       expires_at - run_at
     from jobs where queue = 'audit' order by job_id $$,
  $$ values (jsonb '1', 7, 60::numeric, interval '2 h'), ('2', 0, 180, '1 h') $$,
  'priority, delay, run_at and expires_in are as in enqueue');
select is(pg_temp.notified(), '', 'a delayed job does not notify');
select set_config('test.ahead', '61 min', true);
select is((select payload from claim('mail', 'w')), '1', 'it is claimed when it is due');
delete from job;

select is(
  publish('orders', '1', group_key => 'g') + publish('orders', '2', group_key => 'g'), 4::bigint,
  'publish accepts a group key');
select results_eq(
  $$ select payload, group_key collate "default" from claim('mail', 'w', 2) $$,
  $$ values (jsonb '1', 'g') $$, 'jobs run in their order in each queue');
delete from job;

select create_queue('once', policy => 'exclusive'), subscribe('orders', 'once');
select is(publish('orders', '1') + publish('orders', '2'), 6::bigint,
  'a queue with a policy is counted');
select results_eq(
  $$ select payload from jobs where queue = 'once' $$, $$ values (jsonb '1') $$,
  'its policy applies');
select drop_queue('once', true);
delete from job;

select pause_queue('mail');
select is(publish('orders'), 2::bigint, 'a paused queue gets its job too');
select resume_queue('mail');
delete from job;

-- No subscribers.
select unsubscribe('#', 'audit');
select is(publish('nobody.listens'), 0::bigint, 'publish returns 0');
select is(pg_temp.error_of($$ select publish('nobody.listens', strict => true) $$),
  'JQ004 no queue has subscribed to the topic: topic "nobody.listens"', 'strict raises JQ004');
select is(publish('orders', strict => true), 1::bigint, 'strict succeeds with a subscriber');
delete from job;

-- Arguments are validated with or without subscribers.
select is(left(pg_temp.error_of(format('select publish(%L, %s)', topic, argument)), 5), '22023',
  format('%s: %s is rejected', topic, argument))
from unnest(array['orders', 'nobody.listens']) topic, unnest(array[
  'null',
  'priority => 40000',
  'delay => ''-1 s''',
  'run_at => ''infinity''',
  'expires_in => ''-1 s''',
  'headers => ''[1]''',
  'headers => ''null''',
  'dedup_mode => ''replace''',
  'strict => null'
]) argument;
select matches(pg_temp.error_of(format('select %s(%L)', call, topic)),
  '^22023 topic (is not valid: topic|must not be null)',
  format('%s: %s is an invalid topic', call, coalesce(to_json(left(topic, 20))::text, 'null')))
from unnest(array['publish', 'test_routing']) call,
  unnest(array['', 'a.', 'a..b', '*', 'a.#', 'a b', repeat('a.', 128), null]) topic;
select is(pg_temp.error_of($$ select publish('orders', options => '{"x": 1}') $$),
  'JQ005 unknown option: option "x"', 'an unknown option');

select subscribe('users.*', 'mail');
select last_value as ids from job_id_seq \gset
select is(
  pg_temp.error_of($$ select publish('users.new', to_jsonb(repeat('x', 60))) $$),
  'JQ007 payload is too large: 62 bytes as JSON text, queue "small" accepts 60',
  'the smallest max_payload applies');
select is((select last_value from job_id_seq), :ids::bigint, 'the rejected call consumes no id');

-- Dedup keys.
select is(publish('users.new', '1', dedup_key => 'k'), 2::bigint, 'publish accepts a dedup key');
select is(publish('users.new', '2', dedup_key => 'k'), 2::bigint,
  'queues that hold the key are counted');
select cancel(job_id) from jobs where queue = 'mail';
select is(publish('users.new', '3', 5, dedup_key => 'k', expires_in => '1 h'), 2::bigint,
  'the key applies per queue');
select results_eq(
  $$ select queue collate "default", payload, priority, dedup_key collate "default", headers,
       expires_at - run_at
     from jobs order by queue $$,
  $$ values ('mail', jsonb '3', 5, 'k', jsonb '{"topic": "users.new"}', interval '1 h'),
       ('small', '1', 0, 'k', '{"topic": "users.new"}', null) $$,
  'only the queue with a free key gets the job');
select publish('users.new', '4', dedup_key => 'k', dedup_mode => 'replace');
select results_eq(
  $$ select distinct payload from jobs $$, $$ values (jsonb '4') $$,
  'replace applies in each queue');
delete from job;

-- Dropped queues.
select is(drop_queue('small'), 0::bigint, 'a queue that has subscribed can be dropped');
select is(publish('users.new'), 1::bigint, 'it receives no more jobs');
select drop_queue('mail', force => true);
select create_queue('mail');
select is((select count(*) from subscription), 0::bigint, 'its subscriptions are deleted');
select is(publish('users.new'), 0::bigint, 'a recreated queue has no subscriptions');

select * from finish();
rollback;
