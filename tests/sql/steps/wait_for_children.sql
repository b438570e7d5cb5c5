-- A running job waits for its children with wait_for_children, or runs again after them.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/helpers.sql
select plan(14);

select create_queue('q'), create_queue('parts');
create function pg_temp.wait(name text) returns text language sql as $$
  select concat_ws(' ', w.outcome, w.children)
  from jobs j, wait_for_children(j.job_id, j.token, name) w
  where j.job_id = 1
$$;
select enqueue('q', '"parent"'), pg_temp.take();
select is(pg_temp.wait('none'), 'ended 0', 'without children the wait ends at once');

select enqueue('parts', '"a"', parent_id => 1), enqueue('parts', '"b"', parent_id => 1);
select is(pg_temp.wait('first'), 'waiting', 'with children the job is released');
select is(pg_temp.take(), '', 'and does not run');
select from pop('parts', 2);
select is(attempt, 1, 'it runs after them, and has used no attempt') from claim('q', 'w');
select is(pg_temp.wait('none'), 'ended 0', 'a replayed wait returns its earlier number');
select is(pg_temp.wait('first'), 'ended 2', 'the open wait returns the children');

select enqueue('parts', '"c"', parent_id => 1);
select is(pg_temp.wait('first'), 'ended 2', 'also after the job has added another');
select from pop('parts');
select is(rerun_for_children(1, token, 2, array[4::bigint]), 'none', 'a run that saw it end is final')
from jobs where job_id = 1;
select is(rerun_for_children(1, token, 2), 'acked', 'one that did not is repeated')
from jobs where job_id = 1;
select is(children, 3::bigint, 'with all of its children') from claim('q', 'w');

select save_step(job_id, token, 'text', '"x"') from jobs where job_id = 1;
select throws_ok($$ select pg_temp.wait('text') $$, 'JQ004', null, 'a step keeps its name');
select throws_ok('select wait_for_children(1, null)', '22023', null, 'the token is required');
select throws_ok('select rerun_for_children(1, 1, -1)', '22023', null, 'known is not negative');
select is(pg_temp.settle('ack', 'parent') || pg_temp.take(), 'acked', 'the next ack is final');

select * from finish();
rollback;
