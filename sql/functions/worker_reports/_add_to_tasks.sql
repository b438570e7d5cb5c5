-- _add_to_tasks: adds the reported figures of a queue's tasks to the current minute.
--
-- Locks:  one row of the minute for each task, and expired rows (both SKIP LOCKED).
-- Raises: nothing under READ COMMITTED.
-- Notes:  `tasks` maps names to figures.
create or replace function _add_to_tasks(queue_id bigint, clock timestamptz, tasks jsonb)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  this_minute constant timestamptz := date_bin('1 minute', clock, 'epoch');
  known constant text[] := array(
    select distinct m.task from task_minute m
    where m.minute = this_minute and m.queue_id = _add_to_tasks.queue_id and m.task > '');
  figures record;
  target tid;
  has_grown boolean := false;
begin
  for figures in
    with reported as (
      select n.task, t.value, n.task = any (known) as is_known,
        count(*) filter (where n.task <> '' and n.task <> all (known)) over (order by n.task)
          as nth_new_name
      from jsonb_each(tasks) t
      cross join lateral (select _tracked_task(to_jsonb(t.key)) collate "C") n (task)
      -- A task without a positive figure needs no row.
      where t.value @? '$.* ? (@ > 0)'
    )
    select
      -- Once the minute has _max_tasks names, further ones count as ''. Concurrent reports do not
      -- see each other's names, so each can add that many.
      case when r.is_known or cardinality(known) + r.nth_new_name <= _max_tasks()
        then r.task else '' end as task,
      coalesce(sum(f.completed), 0) as completed,
      coalesce(sum(f.retried), 0) + coalesce(sum(f.dead), 0) as failed,
      coalesce(sum(f.runs), 0) as runs,
      coalesce(round(sum(f.run_seconds), 9), 0) as run_seconds,
      round(max(f.max_run_seconds), 6) as max_run_seconds
    from reported r
    cross join jsonb_to_record(r.value) f (
      completed numeric, retried numeric, dead numeric, runs numeric, run_seconds numeric,
      max_run_seconds numeric)
    group by 1
  loop
    -- Reports never wait for each other. If the task's rows are locked, add another row; readers
    -- combine them.
    select m.ctid into target
    from task_minute m
    where m.minute = this_minute and m.queue_id = _add_to_tasks.queue_id and m.task = figures.task
    limit 1
    for update skip locked;
    if not found then
      insert into task_minute (minute, queue_id, task)
      values (this_minute, _add_to_tasks.queue_id, figures.task)
      returning ctid into target;
      has_grown := true;
    end if;
    update task_minute m
    set completed = m.completed + figures.completed,
      failed = m.failed + figures.failed,
      runs = m.runs + figures.runs,
      run_seconds = m.run_seconds + figures.run_seconds,
      max_run_seconds = greatest(m.max_run_seconds, figures.max_run_seconds)
    where m.ctid = target;
  end loop;
  -- A call that adds a row also deletes expired ones, which bounds the table.
  if has_grown then
    delete from task_minute m
    where m.ctid = any (array(
      select o.ctid from task_minute o
      where o.minute < this_minute - interval '1 hour'
      order by o.minute desc
      limit 1000
      for update skip locked));
  end if;
end
$$;
