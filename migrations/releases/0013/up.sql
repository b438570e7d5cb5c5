-- Changes the tables of release 0012 to those of release 0013.

-- The lock on done_job_legacy admits readers. Without it, the move of its rows could deadlock with
-- a call that discards several of them.
do $$
begin
  perform _lock_for_migration('{{job, comment}, {access_grant, share row exclusive},
    {done_job_legacy, exclusive}, {mark, comment}, {throttle, comment},
    {group_throttle, comment}, {queue, share row exclusive}, {given_retry_limit, comment},
    {crash_count, comment}, {stopped_attempt, comment}, {stopping_lease, comment},
    {jobs, comment}, {queues, comment}, {schedules, view}, {schedule, comment},
    {schedule_owner, comment}}');
end $$;

-- A keep_dead of forever is now the default, and no longer covers expired jobs and frequent ticks.
-- A queue that chose it gets 100 years, which does. If the table below exists, the schema has been
-- downgraded, and forever is more likely to be the default of this release.
update queue q set keep_dead = interval '876600 hours'
where q.current and q.keep_dead >= _longest_duration() and to_regclass('imported_job') is null
  -- In a renamed schema, _is_subscriber fails until the definitions have replaced it.
  and not exists (
    select from pg_subscription_rel s where s.srrelid in ('routine'::regclass, 'job'::regclass));

-- A downgrade keeps this table for running calls, so it may exist.
create table if not exists imported_job (
  queue_id bigint not null,
  old_id bigint not null,
  digest bigint not null,
  job_id bigint not null,
  primary key (queue_id, old_id, digest)
);
create index if not exists imported_job_copy on imported_job (job_id);

-- A downgrade keeps these tables too.
create table if not exists declared_schedule (
  schedule text collate "C" primary key,
  changed_at timestamptz not null,
  declared_at timestamptz not null,
  instance text collate "C",
  queues text[],
  dormant_since timestamptz,
  restart_until timestamptz
);
create table if not exists schedule_report (
  instance text collate "C" primary key,
  application text collate "C",
  queues text[] not null,
  schedules jsonb not null,
  stopped boolean not null,
  first_seen_at timestamptz not null,
  silent_at timestamptz not null
) with (fillfactor = 50);
create table if not exists operator_action (
  key text collate "C" primary key,
  began_at timestamptz not null,
  outcome text
);
create index if not exists operator_action_age on operator_action (began_at);

-- A role that could dump the schema before the upgrade can dump it afterwards.
do $$
declare
  statement text;
begin
  for statement in
    select format(
      'grant select on imported_job, declared_schedule, schedule_report, operator_action to %s',
      case x.grantee when 0 then 'public' else x.grantee::regrole::text end)
    from pg_class c
    cross join lateral aclexplode(c.relacl) x
    where c.oid = 'job_step'::regclass and x.privilege_type = 'SELECT' and x.grantee <> c.relowner
  loop
    execute statement;
  end loop;
end $$;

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
  if _is_predecessor_link(new.child, new.result) then
    perform _cancel_if_queued(new.on_id);
  end if;
  return null;
end
$$;

-- After the definitions.

-- A subscriber receives each of the following changes from its publisher.
do $$ begin perform _move_legacy_history(); end $$;

-- After a downgrade, a purge has left these rows, and no import could restore its jobs.
delete from imported_job where not _is_subscriber();

-- The schedules that earlier releases declared can become dormant. Empty queues now tell the
-- default names that were stored without queues from those of named applications.
do $$
begin
  if _is_subscriber() then
    return;
  end if;
  delete from schedule_report where true;
  delete from declared_schedule where true;
  insert into declared_schedule (schedule, changed_at, declared_at)
  select s.name, s.changed_at, s.changed_at
  from schedule s
  join schedule_owner o on o.schedule = s.name and o.changed_at = s.changed_at;
  -- One Django project marked the schedules of all others as undeclared.
  update schedule_owner o set queues = '{}', state = replace(o.state, 'undeclared', 'declared')
  where o.queues is null and (o.application = 'django' or starts_with(o.application, 'worker of '));
end $$;

-- Only an installation that had a queue under release 0002 can have these rows.
do $$
declare
  known_from constant timestamptz := to_timestamp(pg_sequence_last_value('starts_known_from'));
begin
  if known_from is null or _is_subscriber() then
    return;
  end if;

  -- Release 0002 renews a lease without recording its start, so the start of an attempt that was
  -- due under it cannot be calculated. Both tables are read by a range of an index. An attempt that
  -- ended more than a day later has a row from its next heartbeat, unless its lease was that long.
  insert into attempt_start (job_id, token, sweep_at)
  select a.id, a.token, _now()
  from (select distinct id from queue) q
  cross join lateral (
    select j.id, j.token
    from lane l
    cross join lateral (
      select * from job x where x.lane_id = l.id and x.lane_id > 0 and x.run_at < known_from
      offset 0
    ) j
    where l.id between _first_lane(q.id) and _last_lane(q.id)
      and j.enqueued_at < known_from and j.lease_until is not null
    union all
    select d.id, d.token
    from done_job d
    where d.queue_id = q.id and d.done_at < known_from + interval '1 day'
      and greatest(d.run_at, d.enqueued_at) < known_from and d.restore_data ? 'lease_end'
    offset 0
  ) a
  -- The start of an attempt with a deadline follows from that deadline.
  where not exists (
    select from run_limit r where (r.job_id, r.token) = (a.id, a.token) and r.deadline is not null)
  on conflict do nothing;

  -- A job with its own keep_dead that died after a downgrade to 0002 has no row in dead_purge.
  perform _schedule_dead_purges(array(
    select d.id
    from job_retention r
    join dead_job d on d.id = r.job_id
    where r.keep_dead < _longest_duration() and not d.blocks
      and not exists (select from dead_purge p where (p.job_id, p.redrives) = (d.id, d.redrives))
    order by d.id
    for update of d));
end $$;

-- Before release 0006, an UPDATE of the view schedules changed paused without tick_at. Such a
-- schedule is paused, because resuming it could start jobs that nobody expects.
do $$
declare
  names constant text[] := array(
    select s.name from schedule s
    where s.paused <> (s.tick_at = 'infinity') and not _is_subscriber()
    order by s.name
    for update);
begin
  if names = '{}' then
    return;
  end if;
  -- The trigger schedule_edited could reject other old edits. It ignores a change of tick_at.
  update schedule set tick_at = '-infinity' where name = any (names);
  update schedule set paused = true, tick_at = 'infinity', due_at = 'infinity', last_error = null
  where name = any (names);
  perform set_config('pgq_install.warnings', array_append(
    current_setting('pgq_install.warnings')::text[],
    format('the upgrade has paused these schedules, because an UPDATE of their column paused had '
      'not taken effect: "%s". Call resume_schedule for those that should run',
      array_to_string(names, '", "')))::text, true);
end $$;

-- Earlier releases let a job in a wait keep the slot that its children need.
do $$
begin
  perform _yield_slot_to_children(j.id)
  from job j
  where j.group_key is not null and j.turn = _turn_holds_slot() and j.linked
    and not _is_subscriber();
end $$;

-- A queue with the former default retries gets the new ones in a new version, so its jobs keep
-- theirs. An expired lease is retried at once, so more attempts also need a crash limit.
do $$
declare
  names text[] := '{}';
  settings queue;
begin
  for settings in
    select * from queue q
    where q.current and not _is_subscriber()
      and (q.max_attempts, q.retry_backoff, q.retry_factor, q.retry_delay, q.retry_max_delay,
        q.retry_jitter) = (5, 'exponential', 2, '500 ms', '5 min', '[0.8,1.2]')
      -- Of these settings, only retry_max_delay can be known to have been given.
      and not exists (select from given_retry_limit g where g.version = q.version)
    order by q.name
  loop
    update queue q set current = false where q.version = settings.version;
    settings.version := nextval(pg_get_serial_sequence('queue', 'version'));
    settings.created_at := _now();
    settings.max_attempts := 25;
    settings.retry_max_delay := '3 hours';
    insert into queue overriding system value values (settings.*);
    insert into queue_option values (settings.id, 'max_crashes', '6') on conflict do nothing;
    names := names || settings.name;
  end loop;
  if names = '{}' then
    return;
  end if;
  perform set_config('pgq_install.warnings', array_append(
    current_setting('pgq_install.warnings')::text[],
    format('these queues had the former default of 5 attempts, and now give new jobs 25 attempts '
      'in more than a day: "%s". Those without max_crashes now have a limit of 6. To restore the '
      'retries, call alter_queue with max_attempts => 5 and retry_max_delay => ''5 min''',
      array_to_string(names, '", "')))::text, true);
end $$;

-- The default of keep_dead was 14 days, which cannot be told from an equal explicit value. Only a
-- queue's current version decides how long dead jobs stay, so the change needs no new version.
do $$
declare
  ids bigint[];
  names text[];
  causes bigint[];
begin
  if _is_subscriber() then
    return;
  end if;
  with changed as (
    update queue q set keep_dead = _longest_duration()
    where q.current and q.keep_dead = interval '14 days'
    returning q.id, q.name
  )
  select array_agg(c.id), array_agg(c.name order by c.name) into ids, names from changed c;
  if ids is not null then
    perform _schedule_dead_purges(array(
      select d.id from dead_job d
      where d.queue_id = any (ids) and d.reason in ('expired', 'parent died')
      order by d.id
      for update));
    perform set_config('pgq_install.warnings', array_append(
      current_setting('pgq_install.warnings')::text[],
      format('these queues now keep dead jobs forever instead of 14 days: "%s". To undo that, call '
        'alter_queue with keep_dead => ''14 days''', array_to_string(names, '", "')))::text, true);
  end if;

  -- The jobs that a stored death has cancelled now stay as long as it does.
  causes := array(select distinct l.on_id from link l where l.outcome = 'dead');
  if causes <> '{}' then
    causes := array(
      select c.id from unnest(causes) c (id)
      where exists (select from dead_job d where d.id = c.id) or _letter_of(c.id) is not null);
    update done_job d set keep_until = greatest(d.keep_until, _until_cause_ends())
    where d.id = any ((select _cancelled_dependents(causes))::bigint[])
      and _own_keep_dead(d.id, d.redrives) is null;
  end if;
end $$;
