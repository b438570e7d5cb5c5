-- Creating, attaching and dropping named limits, and the header cost.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
\ir ../support/costs.sql
\ir ../support/notify.sql
select plan(49);

select is(create_limit('tokens', 100, '1 day'), true, 'a limit is created');
select is(create_limit('tokens', 5, '1 s'), false, 'create_limit changes none');
select is(set_limit('tokens', 100, '24 hours'), false, 'set_limit reports that nothing changed');
select is(set_limit('requests', 5, '1 s'), true, 'set_limit creates one');
select matches(pg_temp.error_of(format('select set_limit(%s)', arguments)), '^22023 ', arguments)
from unnest(array[
  $$'a b', 1, '1 s'$$, $$null, 1, '1 s'$$, $$'a', 0, '1 s'$$, $$'a', null, '1 s'$$,
  $$'a', 1000000000000001, '1 s'$$, $$'a', 1, '0'$$, $$'a', 1, null$$, $$'a', 1, '-1 s'$$
]) arguments;
select is(pg_temp.error_of(format('select %s', call)), '22023 no such limit: limit "x"', call)
from unnest(array[
  $$pause_limit('x', '1 s')$$, $$pause_limits('{tokens,x}')$$, $$drop_limit('x')$$,
  $$create_queue('q', options => '{"limits": ["x"]}')$$
]) call;
select matches(
  pg_temp.error_of(format($$select create_queue('q', options => '{"limits": %s}')$$, value)),
  '^22023 limits is ', value)
from unnest(array['"tokens"', '{}', '[1]', '[null]', '[["tokens"]]',
  to_json(array_fill(text 'tokens', '{9}'))::text]) value;

select pg_temp.limited('q', '{tokens,requests,tokens}'), create_queue('free');
select results_eq(
  $$select queue, limits from get_queue_limits('{q,free,missing}')$$,
  $$values ('free', null), ('q', '{requests,tokens}'::text[])$$,
  'the names are sorted and distinct');
select is(queues, '{q}', 'the view lists the queues') from named_limits where name = 'tokens';
select is(alter_queue('q', options => '{"limits": ["tokens", "requests"]}'), false,
  'the order of the names is no change');
select is(pg_temp.error_of($$select drop_limit('tokens')$$),
  'JQ004 cannot drop a limit that a queue uses: queue "q" uses limit "tokens"',
  'a used limit stays');

-- Changes that can let a job start wake the consumers.
select pg_temp.notified(), set_limit('tokens', 200, '1 day');
select is(pg_temp.notified(), 'q', 'set_limit notifies');
select pause_limit('tokens');
select is(pg_temp.notified(), '', 'a pause does not');
select pause_limit('tokens', '0');
select is(pg_temp.notified(), 'q', 'its end does');
select alter_queue('q', options => '{"limits": ["tokens"]}');
select is(pg_temp.notified(), 'q', 'so does a change of the option');

-- An enqueue checks the header.
create temp table invalid (cost jsonb, message text);
insert into invalid values
  ('5', 'the header cost is not valid: 5'),
  ('["tokens"]', 'the header cost is not valid: ["tokens"]'),
  ('{"tokens": -5}', 'the header cost is not valid: the cost of limit "tokens": -5'),
  ('{"tokens": "5"}', 'the header cost is not valid: the cost of limit "tokens": "5"'),
  ('{"tokens": null}', 'the header cost is not valid: the cost of limit "tokens": null'),
  ('{"token": 5}', 'no such limit: the cost of limit "token": 5');
select is(pg_temp.error_of(format($$select enqueue('q', headers => %L)$$,
  jsonb_build_object('cost', cost))), '22023 ' || message, cost::text)
from invalid;
select matches(pg_temp.error_of(format($$select pg_temp.put('q', %L)$$, cost)), '^22023 ', cost)
from unnest('{1000000000000001}'::text[]) cost;
select matches(pg_temp.error_of($$select enqueue('q', headers => '{"cost": {"tokens": 1.5}}')$$),
  '^22023 ', 'a cost is an integer');
select is(
  pg_temp.error_of($$select enqueue_many('q', '{1,2}',
    headers => array['{"cost": {"tokens": 1}}', '{"cost": 5}']::jsonb[])$$),
  '22023 the header cost is not valid: item 2: 5', 'enqueue_many names the item');
select is(
  pg_temp.error_of($$select enqueue_tree(
    '{"queue": "q", "children": [{"headers": {"cost": 5}}]}')$$),
  '22023 the header cost is not valid: tree.children[1]: 5', 'enqueue_tree names the node');
select is(pg_temp.error_of($$select enqueue('free', headers => '{"cost": 5}')$$), 'accepted',
  'a queue without named limits checks nothing');
select enqueue('q', headers => '{"cost": {"requests": 9}}'),
  enqueue('q', headers => '{"cost": null}');
select pg_temp.take();
select is(pg_temp.used(), 2, 'a cost may name a limit that the queue does not use, or be null');

-- Other ways of adding a job reject nothing, and a claim counts what it cannot read as 1.
select subscribe('events', 'q');
select publish('events', headers => jsonb_build_object('cost', cost)) from invalid;
select pg_temp.take();
select is(pg_temp.used(), 8, 'publish');
select publish('events', headers => '{"cost": {"tokens": 1.5}}'), pg_temp.take();
select is(pg_temp.used(), 10, 'a fraction is rounded up');
select schedule('tick', 'q', every => '1 day', headers => '{"cost": 5}');
select run_schedule('tick'), pg_temp.take();
select is(pg_temp.used(), 11, 'a tick');
select create_queue('outbox'), enqueue_outbox('outbox', 'q', headers => '{"cost": 5}');
select deliver_outbox('q', array(select payload from claim('outbox', 'w'))), pg_temp.take();
select is(pg_temp.used(), 12, 'an outbox');
select publish('events', '"huge"', headers => '{"cost": {"tokens": 1e100}}'), pg_temp.after(86401);
select unschedule('tick');
select is(pg_temp.take(n => 1), 'huge', 'a huge cost does not overflow');

-- Dropping a limit forgets its starts and pause.
select pause_limit('tokens');
select alter_queue('q', options => '{"limits": []}');
select is(limits, null, 'an empty array removes the option') from get_queue_limits('{q}');
select drop_limit('tokens');
select set_limit('tokens', 100, '1 day');
select results_eq($$select used, paused from named_limits where name = 'tokens'$$,
  $$values (0::bigint, false)$$, 'a new limit of the same name is unused');

select * from finish();
rollback;
