-- find_jobs and count_matching, with and without indexes on the payload.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(51);

create function pg_temp.find(filter jsonb, after bigint default 0, n integer default 100)
returns text language sql as $$
  select string_agg(payload #>> '{}', ' ') from find_jobs(filter, after, n)
$$;

-- The other queue's jobs come first and exceed the first step of the scan by id.
select create_queue('q', keep_done => '1 day'), create_queue('other');
select count(*) from enqueue_many('other', array_fill('0'::jsonb, '{600}'));
select enqueue_many('q', array['"done"', '"dead"']::jsonb[]);
select pg_temp.take();
select pg_temp.settle('ack', 'done'), pg_temp.settle('dead_letter', 'dead', $$, '100% full'$$);
select set_config('test.ahead', '1 hour', true);
select enqueue('q', '"running"', group_key => 'g');
select claim('q', 'second');
select enqueue('q', '"later"', delay => '1 hour', headers => '{"a": 1, "b": 2}');

select is(pg_temp.find(filter::jsonb), expected, filter)
from (values
  ('{"queue": "q"}', 'done dead running later'),
  ('{"state": "scheduled"}', 'later'),
  ('{"state": ["dead", "running"]}', 'dead running'),
  ('{"payload_has": "done"}', 'done'),
  ('{"any_argument": "dead"}', 'dead'),
  ('{"any_argument": "dead", "arguments": {"a": 1}}', null),
  ('{"headers_has": {"a": 1}}', 'later'),
  ('{"error_has": "0% f"}', 'dead'),
  ('{"error_has": "1%full"}', null),
  ('{"group_key": "g"}', 'running'),
  ('{"worker": "second"}', 'running'),
  ('{"queue": "q", "older_than": "1 min"}', 'done dead'),
  ('{"ended_within": "61 min"}', 'done dead'),
  ('{"ended_within": "1 hour"}', null),
  ('{"newer_than": "1 min"}', 'running later')
) v (filter, expected);
select is(pg_temp.find('{"queue": "q"}', pg_temp.id('done'), 2), 'dead running', 'a page');
select is(count_matching('{"any_argument": "0"}'), 600::bigint, 'digits match a number');
select is(count_matching('{}'), 604::bigint, 'an empty filter matches all jobs');
select is(count_matching('{"queue": "other"}', 300), 300::bigint, 'the count stops at the bound');

create index on job using gin (payload);
create index on dead_job using gin (payload);
create index on done_job using gin (payload);
select is(pg_temp.find(jsonb_build_object('payload_has', p)), p, 'an index finds the job ' || p)
from unnest('{later,dead,done}'::text[]) p;
select is(count_matching('{"payload_has": 0}'), 600::bigint, 'no job is counted twice');

select throws_ok(format('select find_jobs(%L)', f), '22023', null, f)
from unnest(array['[]', '{"queue": null}', '{"state": []}', '{"state": ["late"]}',
  '{"error_has": ""}', '{"older_than": "soon"}', '{"newer_than": "-1 s"}',
  '{"ended_within": "today"}', '{"ended_within": "-1 s"}', '{"any_argument": ""}',
  '{"any_argument": [1]}', '{"arguments": {}}', '{"arguments": {"": 1}}',
  '{"arguments": {"a": null}}', '{"arguments": {"a": [1]}}']) f;
select throws_ok($$ select find_jobs('{"colour": 1}') $$, 'JQ005', 'unknown filter key');
select throws_ok($$ select find_jobs('{"queue": "none"}') $$, 'JQ001');
select throws_ok($$ select count_matching('{}', -1) $$, '22023', 'bound must not be negative');

select is(pg_temp.find('{"queue": "q", "order": "descending"}'), 'later running dead done',
  'descending order');
select is(pg_temp.find('{"queue": "q", "order": "descending"}', pg_temp.id('running'), 1), 'dead',
  'its next page has lesser ids');
select throws_ok($$ select find_jobs('{"order": "newest"}') $$, '22023', null, 'an unknown order');
select throws_ok($$ select count_matching('{"order": "ascending"}') $$, 'JQ005', null,
  'only find_jobs accepts an order');

select enqueue_tree('{"queue": "other", "payload": "parent", "children": [
  {"payload": "a", "children": [{"payload": "grandchild"}]}, {"payload": "b"}, {"payload": "c"}]}');
select jsonb_build_object('parent_id', pg_temp.id('parent')) as children \gset
select is(pg_temp.find(:'children'), 'a b c', 'the children of a job');
select is(pg_temp.find(:'children', pg_temp.id('a'), 1), 'b', 'a page of children');
select is(pg_temp.find(:'children'::jsonb || '{"order": "descending"}', pg_temp.id('c')), 'b a',
  'in descending order');
select is(count_matching(:'children'::jsonb || '{"state": "ready"}'), 2::bigint,
  'other keys narrow the children');

select dead_letter_job(pg_temp.id('b'), 'no user 42');
select dead_letter_job(pg_temp.id('c'), 'no user 7');
select results_eq(
  $$ select origin, pattern, count from count_matching_by_error('{"error_has": "no user"}') $$,
  $$ values ('other', 'no user #', 2::bigint) $$, 'matching dead jobs are counted by error');
select is_empty($$ select count_matching_by_error('{"queue": "q", "error_has": "no user"}') $$,
  'those of other queues are not');

select * from finish();
rollback;
