-- _redrive_jobs: returns locked dead jobs, and the jobs of locked dead letters, to their queues. It
-- returns a row for each dead letter. In a dry run, job_id is null if the job would get a new id.
--
-- Locks:  the live parents FOR KEY SHARE, in id order; as _unwrap_dead_letter, _register_producer,
--         _reset_side_rows and _restore_links.
-- Raises: as _read_dead_letter; JQ001 if a job's queue was dropped; JQ003 if a job's parent has
--         ended; as _warn_of_repeated_work.
-- Notes:  A dead letter first becomes a dead job, so that both return in the same state. A queue
--         policy rejects neither; the job waits in its group instead.
--         A failed step gets new attempts, unless the job has gone on after it.
create or replace function _redrive_jobs(ids bigint[], dry_run boolean)
returns table (letter_id bigint, queue text, job_id bigint)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  -- The order of their ids is that of the deaths, which a group keeps.
  letters constant bigint[] := array(select j.id from job j where j.id = any (ids) order by j.id);
  members constant bigint[] := array(select d.id from dead_job d where d.id = any (ids))
    || array_remove(array(select _job_of_letter(u.id) from unnest(letters) u (id)), null);
  options jsonb;
  with_options bigint[] := '{}'::bigint[];
  all_options jsonb[] := '{}'::jsonb[];
  orphan_id bigint;
  lane bigint;
  ordered boolean;
  linked boolean;
  stamp timestamptz := _now();
begin
  select x.id into orphan_id
  from (select d.id, d.queue_id from dead_job d where d.id = any (ids) offset 0) x
  where not exists (select from queue q where q.id = x.queue_id and q.current offset 0)
  order by x.id
  limit 1;
  if found then
    raise exception 'cannot redrive a job whose queue was dropped'
      using errcode = 'JQ001',
        detail = format('job %s', orphan_id),
        hint = 'Discard it, or enqueue its payload into another queue.';
  end if;

  perform from job j
  where letters <> '{}' and not dry_run
    and j.id = any (array(select _linked_parent(u.id) from unnest(members) u (id)))
  order by j.id
  for key share;
  foreach letter_id in array letters loop
    select j.payload ->> 'queue', j.payload -> 'options' into queue, options
    from job j where j.id = letter_id;
    if dry_run then
      job_id := (_read_dead_letter(letter_id)).id;
    else
      job_id := _unwrap_dead_letter(letter_id, members);
      ids := array_append(ids, job_id);
    end if;
    if options is not null then
      with_options := array_append(with_options, job_id);
      all_options := array_append(all_options, options);
    end if;
    return next;
  end loop;
  if dry_run then
    perform _warn_of_repeated_work(_member_jobs(ids));
    return;
  end if;

  for lane, ordered, linked in
    select _lane_id(d.queue_id, d.priority), bool_or(d.group_key is not null),
      coalesce(bool_or(d.linked), false)
    from dead_job d where d.id = any (ids) group by 1 order by 1
  loop
    stamp := _register_producer(lane);
    perform _add_lane(lane, ordered, linked);
  end loop;
  with removed as (
    delete from dead_job d where d.id = any (ids)
    returning _job_of_dead(d) as dead, d.queue_id, d.settings, d.group_key, d.blocks,
      -- The index returns the jobs in id order, which their groups keep.
      _batch_clock(stamp) as clock,
      -- A job that 0003 stored or exported can have the run time of a wait, which is no delay.
      case when d.reason = 'parent died' and _due_before_wait(d.id, d.run_at) = d.run_at
        then 'redrive with parent' else 'redrive' end as entry
  ), unblocked as (
    insert into passed_over (queue_id, group_key)
    select distinct r.queue_id, r.group_key from removed r where r.blocks
  )
  insert into job overriding system value
  select j.*
  from removed r
  cross join _reenter_job(r.dead, r.entry, r.clock,
    (select q.expires_in from queue q where q.version = r.settings)) j;
  perform _reset_side_rows(ids, options => false);
  delete from step_failure f where f.job_id = any (ids) and f.depth = 0 and not f.is_followed;
  delete from retry_state s where s.job_id = any (ids);
  -- Unlike _record_discarded_jobs, this looks for no side rows, since most dead jobs have some.
  insert into discarded_job (job_id) select distinct unnest(ids)
  on conflict on constraint discarded_job_pkey do update set job_id = excluded.job_id where false;
  if exists (select from job j where j.id = any (ids) and num_nonnulls(j.linked, j.parent_id) > 0)
  then
    perform _restore_links(ids);
    perform _warn_of_repeated_work(members);
  end if;
  perform _notify_job_queues(ids);
  perform _set_initial_state(array[u.id], u.options), _store_side_options(array[u.id], u.options)
  from unnest(with_options, all_options) u (id, options);
end
$$;
