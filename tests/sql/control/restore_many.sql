-- A bulk restore, the preview of a cancel, and more dependents than one call can restore.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/helpers.sql
\ir ../support/no_history_sweep.sql
select plan(15);

-- Restores the cancelled jobs of "q", and lists the outcomes as payload:outcome.
create function pg_temp.restore(dry_run boolean) returns text language sql as $$
  select string_agg(concat(j.payload #>> '{}', ':', c.outcome), ', ' order by c.job_id)
  from change_jobs('restore', '{"queue": "q"}', dry_run => restore.dry_run) c
  join all_jobs j using (job_id)
$$;

-- Lets the claims and sweeps of "r" handle all its dependents.
create function pg_temp.maintain() returns void language plpgsql as $$
begin
  for seconds in 1..15 loop
    perform set_config('test.ahead', (_now() - clock_timestamp() + '2 s')::text, true);
    perform claim('r', 'w', 1000), sweep();
  end loop;
end
$$;

select create_queue('q'), create_queue('r'), create_queue('forgets', keep_done => '0');
select enqueue('q', '"a"'), enqueue('forgets', '"f"');
select enqueue('r', '"b"', depends_on => array[pg_temp.id('a')]);
select enqueue('r', '"c"', depends_on => array[pg_temp.id('b')]);
select enqueue('r', '"runs"', depends_on => array[pg_temp.id('a')], on_dead => 'run');

select is(
  array(select outcome from preview_cancel(array[pg_temp.id('a'), pg_temp.id('f'), 999])),
  '{kept,deleted,dependent,dependent,runs}',
  'the preview names the live jobs and those that on_dead would cancel or run');
select is(pg_temp.states(), 'a:ready f:ready b:waiting c:waiting runs:waiting',
  'and changes nothing');
select throws_ok($$ select preview_cancel(null) $$, '22023', null, 'it rejects null');

select cancel(pg_temp.id(p)) from unnest('{runs,f,a}'::text[]) p;
select pg_temp.maintain();
select is(pg_temp.restore(true), 'a:restored, b:dependent restored, c:dependent restored',
  'a dry run names the dependents in other queues');
select is(pg_temp.states(), 'a:cancelled b:cancelled c:cancelled runs:cancelled',
  'and restores none');
select is(pg_temp.restore(false), 'a:restored, b:dependent restored, c:dependent restored',
  'the restore has the same outcomes');
select is(pg_temp.states(), 'a:ready b:waiting c:waiting runs:cancelled',
  'the dependents wait again');

-- Dedup keys
select cancel((enqueue('q', '"k1"', dedup_key => 'k')).job_id);
select cancel((enqueue('q', '"k2"', dedup_key => 'k')).job_id);
select cancel((enqueue('q', '"h1"', dedup_key => 'h')).job_id);
select enqueue('q', '"h2"', dedup_key => 'h');
select is(pg_temp.restore(true), 'k1:restored, k2:duplicate, h1:duplicate',
  'a dry run knows that a key has one holder');
select is(pg_temp.restore(false), 'k1:restored, k2:duplicate, h1:duplicate', 'as does the restore');
select purge_queue('q'), purge_queue('r'), purge_history('q'), purge_history('r');

-- A tree
select enqueue_tree('{"queue": "q", "payload": "p", "children": [{"payload": "child"}]}');
select cancel(pg_temp.id('p'), cascade => true);
select is(pg_temp.restore(false), 'p:restored, child:restored', 'a child returns after its parent');
select is(pg_temp.states(), 'p:waiting child:ready', 'which waits for it');
select purge_queue('q'), purge_history('q');

-- More dependents than one batch. dependencies/many_dependents.sql tests the real size.
create or replace function _unpark_batch() returns integer language sql immutable return 40;
select enqueue('q', '"root"');
select count(*) from enqueue_many(
  'r', array_fill('"d"'::jsonb, '{50}'), depends_on => array[pg_temp.id('root')]);
select dead_letter_job(pg_temp.id('root'));
select pg_temp.maintain();
select is((select count(*) from jobs), 0::bigint, 'a death cancels every dependent');
select count(*) from redrive(queue => 'q');
select cmp_ok((select count(*) from jobs where queue = 'r'), '<', 50::bigint,
  'a redrive leaves some of them to maintenance');
select pg_temp.maintain();
select is((select count(*) from jobs where state = 'waiting'), 50::bigint,
  'which restores the others');
select is_empty('table passed_over', 'and leaves no deferred work');

select * from finish();
rollback;
