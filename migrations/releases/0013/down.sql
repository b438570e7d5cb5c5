-- Changes the tables of release 0013 back to those of release 0012.

do $$
begin
  perform _lock_for_migration('{{job, comment}, {access_grant, share row exclusive},
    {mark, comment}, {throttle, comment}, {group_throttle, comment},
    {queue, share row exclusive}, {given_retry_limit, comment},
    {crash_count, comment}, {stopped_attempt, comment}, {stopping_lease, comment},
    {jobs, comment}, {queues, comment}, {schedules, view}, {schedule, comment},
    {schedule_owner, comment}}');
end $$;

-- Release 0012 would never delete the recovery cursors, which have the lowest ids.
delete from mark
where ctid = any (array(
  select m.ctid from mark m where m.lane_id < -(2 ^ 62)::bigint for update skip locked));

create or replace function _link_committed()
returns trigger
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  ids constant bigint[] := array[case when new.child then new.job_id else new.on_id end]
    || _pending_link_flags();
begin
  perform set_config(_setting_name('links'), '', true);
  perform _flag_linked(ids);
  return null;
end
$$;

-- Release 0012 takes a predecessor for an ordinary dependency, whose death must not cancel the
-- successor. A job with other prerequisites needs its on_dead for those.
update job j
set on_dead = 'run'
where not _is_subscriber() and j.id = any (array(
  select l.job_id
  from link l
  where _is_predecessor_link(l.child, l.result)
    and not exists (select from link k where k.job_id = l.job_id and k.on_id <> l.on_id)));

-- Release 0012 does not know on_dead = 'declared', never ends the retention of a job that is kept
-- for its cause, and has rows of dead_purge only for jobs with their own keep_dead.
do $$
declare
  waiting constant bigint[] :=
    array(select distinct l.job_id from link l where not _is_subscriber());
begin
  update job j set on_dead = 'cancel' where j.id = any (waiting) and j.on_dead = 'declared';
  if exists (select unnest(waiting) except select j.id from job j where j.id = any (waiting)) then
    update dead_job d set on_dead = 'cancel' where d.id = any (waiting) and d.on_dead = 'declared';
  end if;
  update job j set payload = jsonb_set(j.payload, '{restore_data,on_dead}', '"cancel"')
  where j.id = any (waiting)
    and _is_dead_letter(j.payload) and j.payload #>> '{restore_data,on_dead}' = 'declared';
  -- Only a cancelled job stores on_dead. That condition has an index, so the rows above are not
  -- locked while all history is read.
  update done_job d set restore_data = d.restore_data || '{"on_dead": "cancel"}'
  where d.outcome = 'cancelled' and d.restore_data ->> 'on_dead' = 'declared'
    and not _is_subscriber();
  update done_job d
  set keep_until = greatest(d.done_at + (d.restore_data ->> 'keep_done')::interval, _now() + (
    select least(q.keep_dead, _longest_duration())
    from queue q where q.id = d.queue_id order by q.current desc, q.version desc limit 1))
  where d.id = any (waiting) and d.keep_until = _until_cause_ends();
  delete from dead_purge p
  where not exists (select from job_retention r where r.job_id = p.job_id) and not _is_subscriber();
end $$;

-- Release 0012 could never revive a dormant schedule, and stores no empty queues.
do $$
begin
  perform _revive_schedule(d.name) from dormant_schedules d where not _is_subscriber();
  update schedule_owner o set queues = null where o.queues = '{}' and not _is_subscriber();
end $$;

-- At the next downgrade.
drop table if exists imported_job, declared_schedule, schedule_report, operator_action;
