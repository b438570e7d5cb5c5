-- A child of a new tree can have the external id of a job that has ended.
begin;
set local search_path = pgq_sql, tap, public;
select plan(6);

select create_queue('q'), create_queue('letters'), create_queue('r', dead_letter_queue => 'letters');
create function pg_temp.tree(queue text, variadic ids text[]) returns bigint language sql as $$
  select t.job_id
  from enqueue_tree(jsonb_build_object('queue', queue, 'payload', 'parent', 'children', (
    select jsonb_agg(jsonb_build_object(
      'payload', id, 'options', jsonb_build_object('external_id', id)))
    from unnest(ids) id))) t
  where t.ordinal = 1
$$;
create function pg_temp.run() returns text language sql as $$
  select string_agg(payload #>> '{}', ' ')
  from claim('q', 'w', 10) where ack(job_id, token, payload) = 'acked'
$$;

select enqueue('q', '"b"', options => '{"external_id": "b"}'), pg_temp.run();
select pg_temp.tree('q', 'a', 'b', 'c') as parent \gset
select is(pg_temp.run(), 'a c', 'a done child does not run again');
select is(array(select result #>> '{}' from child_results(:parent)), '{a,b,c}',
  'its parent has all results in order');
select is(pg_temp.run(), 'parent', 'and runs');
select pg_temp.tree('q', 'a', 'b');
select is(pg_temp.run(), 'parent', 'a parent whose children are all done runs at once');

select dead_letter_job(job_id)
from unnest('{q,r}'::text[]) queue, enqueue(queue, options => '{"external_id": "x"}');
select throws_ok(format($$ select pg_temp.tree(%L, 'x') $$, queue), 'JQ004',
  'a child is a duplicate of a dead or cancelled job', 'a dead child in queue ' || queue)
from unnest('{q,r}'::text[]) queue;

select * from finish();
rollback;
