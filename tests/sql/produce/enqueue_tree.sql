-- enqueue_tree: building a tree in one call, and validation.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/helpers.sql
select plan(25);
select create_queue('q');
select create_queue('r');

select results_eq(
  $$ select ordinal, job_id, parent_id, outcome from enqueue_tree('{
    "queue": "q", "priority": 3, "children": [
      {"queue": "r", "payload": [1], "children": [{"headers": {"a": "b"}, "max_attempts": 9}]},
      {"payload": null, "group_key": "g", "delay": "1 min", "retry_jitter": "[1,1]"}]}') $$,
  $$ values (1::bigint, 1::bigint, null::bigint, 'inserted'), (2, 2, 1, 'inserted'),
    (3, 3, 2, 'inserted'), (4, 4, 1, 'inserted') $$,
  'parents are returned before their children');
select is(
  (select jsonb_agg(
      jsonb_build_array(queue, state, priority, payload, headers, max_attempts, group_key) order by job_id)
    from jobs),
  '[["q", "waiting", 3, {}, null, 25, null], ["r", "waiting", 0, [1], null, 25, null],
    ["r", "ready", 0, {}, {"a": "b"}, 9, null], ["q", "scheduled", 0, null, null, 25, "g"]]',
  'nodes accept enqueue''s options and inherit the queue');
select is(
  (select count(*) from enqueue_tree('{"queue": "q", "parent_id": 1, "depends_on": [], "children": []}')),
  1::bigint, 'a tree may be one job with a parent_id');
select is((select parent_id from jobs where job_id = 5), 1::bigint, 'the root gets that parent');

-- Dedup keys.
select enqueue('q', '"there"', dedup_key => 'k');
select results_eq(
  $$ select job_id, parent_id, outcome from enqueue_tree('{"queue": "q", "children": [
    {"dedup_key": "k", "children": [{}, {"children": [{}]}]}, {"payload": 7}]}') $$,
  $$ values (7::bigint, null::bigint, 'inserted'), (6, 7, 'existing'), (8, 7, 'inserted') $$,
  'a duplicate node''s descendants are skipped');
select is(parent_id, null, 'the existing job gets no parent') from jobs where job_id = 6;

-- Errors name the node.
create function pg_temp.tree_error(tree jsonb)
returns text language sql as $$
  select pg_temp.error_of(format('select enqueue_tree(%L)', tree))
$$;
select is(pg_temp.tree_error(null), '22023 a job must be a JSON object: tree', 'null tree');
select is(pg_temp.tree_error('[]'), '22023 a job must be a JSON object: tree',
  'the root is not an object');
select is(
  pg_temp.tree_error('{"queue": "q", "children": {}}'), '22023 children must be a JSON array: tree',
  'children is not an array');
select is(
  pg_temp.tree_error('{"queue": "q", "children": [{}, 5]}'),
  '22023 a job must be a JSON object: tree.children[2]', 'a child is not an object');
select is(
  pg_temp.tree_error('{"queue": "q", "children": [{"children": [{"prio": 5}]}]}'),
  'JQ005 unknown option: tree.children[1].children[1]: option "prio"', 'unknown key');
select is(
  pg_temp.tree_error('{"queue": "q", "children": [{"parent_id": 5}]}'),
  'JQ005 unknown option: tree.children[1]: option "parent_id"', 'parent_id below the root');
select is(pg_temp.tree_error('{}'), '22023 queue must not be null: tree', 'a null queue');
select is(
  pg_temp.tree_error('{"queue": "q", "children": [{"queue": "x"}]}'),
  'JQ001 no such queue: tree.children[1]: queue "x"', 'no such queue');
select is(
  pg_temp.tree_error('{"queue": "q", "children": [{"priority": "high"}]}'),
  '22023 invalid input syntax for type integer: "high": tree.children[1]',
  'value of the wrong type');
select is(
  pg_temp.tree_error('{"queue": "q", "children": [{"max_attempts": 0}]}'),
  '22023 max_attempts must be at least 1: tree.children[1]: max_attempts = 0',
  'value out of range');
select is(
  split_part(pg_temp.tree_error((
    select string_agg('{"queue": "q", "children": [', '') || '{}' || string_agg(']}', '')
    from generate_series(1, 51))::jsonb), ':', 1),
  '22023 the tree is too deep', '51 levels below the root');
select is(
  pg_temp.tree_error((
    select string_agg('{"queue": "q", "children": [', '') || '{}' || string_agg(']}', '')
    from generate_series(1, 50))::jsonb), 'accepted', '50 levels are accepted');
select is(
  split_part(pg_temp.tree_error(jsonb_build_object('queue', 'q', 'children', (
    select jsonb_agg('{}'::jsonb) from generate_series(1, 10000)))), ':', 1),
  '22023 the tree has too many jobs', 'more than 10,000 jobs');
select is((select count(*) from jobs where job_id > 8), 51::bigint, 'rejected trees leave no jobs');
select throws_ok(
  format('select enqueue_tree(''{"queue": "q", "children": [{"children": [{}]}, {}]}'', %s)', arguments),
  '22023', message, arguments)
from (values
  ('max_jobs => 3', 'the tree has too many jobs'), ('max_depth => 1', 'the tree is too deep'),
  ('max_jobs => null', 'max_jobs and max_depth must not be null or negative'),
  ('max_depth => -1', 'max_jobs and max_depth must not be null or negative')) a (arguments, message);
select is(
  (select count(*) from enqueue_tree('{"queue": "q", "children": [{"children": [{}]}, {}]}', 4, 2)),
  4::bigint, 'a tree exactly at both limits is accepted');

select * from finish();
rollback;
