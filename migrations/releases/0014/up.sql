-- Changes the tables of release 0013 to those of release 0014.

do $$
begin
  perform _lock_for_migration('{{job, comment}, {access_grant, share row exclusive},
    {all_jobs, comment}, {dead_jobs, comment},
    {dead_job, access exclusive}, {discarded_job, comment},
    {done_jobs, view}, {done_job_legacy, access exclusive},
    {given_retry_limit, access exclusive}, {failure_hook, comment}, {follow_up, comment},
    {job_retention, comment}, {retry_state, comment}, {step_failure, comment},
    {lane, comment}, {throttle, access exclusive}, {dormant_schedules, comment},
    {declared_schedule, access exclusive}, {schedule, comment},
    {schedule_report, access exclusive}, {schedule_declaration, exclusive},
    {schedule_owner, exclusive}, {pruned_pause, exclusive}, {queue_minute, access exclusive}}');
end $$;

-- A downgrade keeps the new type, tables and columns, for the calls that it interrupts.
do $$
begin
  if to_regtype('limit_place') is null then
    create type limit_place as (
      queue_id bigint,
      job_id bigint,
      cost bigint,
      priority integer,
      since timestamptz,
      fits_at timestamptz
    );
  end if;
end $$;

create table if not exists named_limit (
  name text collate "C" primary key,
  amount bigint not null,
  per interval not null
);

create table if not exists limit_pause (
  name text collate "C" primary key,
  until timestamptz not null
);

create table if not exists limit_usage (
  name text collate "C" not null,
  seq bigint not null,
  started_at timestamptz[] not null,
  costs bigint[] not null,
  queue_ids bigint[] not null default '{}',
  job_ids bigint[] not null default '{}',
  job_costs bigint[] not null default '{}',
  priorities integer[] not null default '{}',
  since timestamptz[] not null default '{}',
  fits_at timestamptz[] not null default '{}',
  primary key (name, seq)
) with (
  autovacuum_vacuum_scale_factor = 0,
  autovacuum_vacuum_threshold = 500
);

create table if not exists parked_rank (
  queue_id bigint not null,
  group_key text collate "C" not null,
  lane_id bigint not null,
  group_position timestamptz not null,
  job_id bigint not null,
  sweep_at timestamptz not null
);

create index if not exists parked_rank_order on parked_rank (
  queue_id, group_key, lane_id desc, group_position, job_id);
create index if not exists parked_rank_sweep on parked_rank (sweep_at);
alter table parked_rank replica identity full;

create table if not exists schedule_definition (
  schedule text collate "C" not null,
  digest bytea not null,
  definition jsonb not null,
  seen bigint not null,
  applications text[] collate "C" not null,
  queues text[],
  tick_at timestamptz,
  last_tick_at timestamptz,
  primary key (schedule, digest)
);

create sequence if not exists task_options_from minvalue 0;

alter table declared_schedule
  add column if not exists digest bytea,
  add column if not exists application text collate "C",
  add column if not exists first_application text collate "C";

alter table schedule_report add column if not exists list_digest bytea;

alter table queue_minute
  add column if not exists completed_at timestamptz,
  add column if not exists retried_since bigint not null default 0;

alter table throttle add column if not exists counted_for interval;

update throttle t
set counted_for = q.rate_interval
from queue q
where q.id = t.queue_id and q.current and t.counted_for is null
  -- In a renamed schema, _is_subscriber fails until the definitions have replaced it.
  and not exists (
    select from pg_subscription_rel s where s.srrelid in ('routine'::regclass, 'job'::regclass));

-- A constraint with the new reason would have to read the table. Imports check the reason.
alter table dead_job drop constraint dead_job_reason_check;

-- A role that could dump the schema before the upgrade can dump it afterwards.
do $$
declare
  statement text;
begin
  for statement in
    select format('grant select on %s to %s', t.added,
      case x.grantee when 0 then 'public' else x.grantee::regrole::text end)
    from (
      values ('named_limit', 'queue'::regclass), ('limit_pause', 'queue'),
        ('limit_usage', 'throttle'), ('parked_rank', 'postponed_job'),
        ('schedule_definition', 'schedule'), ('task_options_from', 'timeline')
    ) t (added, model)
    join pg_class c on c.oid = t.model
    cross join lateral aclexplode(c.relacl) x
    where x.privilege_type = 'SELECT' and x.grantee <> c.relowner
  loop
    execute statement;
  end loop;
end $$;

-- After the definitions.

-- The existing jobs and schedules keep their options. A subscriber receives no sequence values.
do $$
begin
  perform setval('task_options_from', (extract(epoch from _now()) * 1000000)::bigint);
end $$;

-- Rows of release 0001 remain if the upgrade to 0013 ran on a subscriber or above READ COMMITTED.
do $$
begin
  -- The snapshot can miss rows that were committed before the lock was granted. A rewrite of the
  -- tables makes exactly the committed rows visible, and this USING clause forces one.
  if not _is_read_committed() then
    alter table done_job_legacy alter column attempt type integer using attempt + 0;
  end if;
  perform _move_legacy_history();
  -- A subscriber moves nothing. Its publisher's move would stop the replication at a missing table.
  if exists (select from done_job_legacy) then
    raise exception 'this subscriber still has history of release 0001 in %.done_job_legacy',
      quote_ident(current_schema())
      using errcode = 'JQ004',
        hint = 'Migrate the subscriber and then its publisher to 0013, and call repair() on the '
          'publisher. Try again when the subscriber has caught up. See "Move the history of 0001" '
          'in the manual.';
  end if;
end $$;

-- A retry no longer holds the slot of a tenant, but nothing would unpark the jobs behind it.
do $$
begin
  if _is_subscriber() then
    return;
  end if;
  perform _defer_group_unparks(q) from queue q where q.current and q.group_limit > 1;
  insert into passed_over (queue_id, group_key)
  select s.queue_id, s.group_key
  from group_setting s
  where s.group_limit > 1 and (select * from _has_parked_jobs(s.queue_id, s.group_key));
end $$;

-- Each declared schedule gets its current definition, under the hash that its workers report.
do $$
declare
  clock constant timestamptz := _now();
  names text;
begin
  if _is_subscriber() then
    return;
  end if;
  delete from schedule_definition where true;
  delete from declared_schedule d
  where not exists (
    select from schedule s
    join schedule_owner o on o.schedule = s.name and o.changed_at = s.changed_at
    where s.name = d.schedule and s.changed_at = d.changed_at);
  -- In schedule_owner, null queues identify a named application, but a script can pass both.
  update declared_schedule d
  set digest = o.digest,
    application = case when o.queues is null or o.queues <> '{}' and d.instance is null
      then o.application end,
    first_application = case when o.queues is null then o.application end
  from schedule_owner o where o.schedule = d.schedule;
  insert into schedule_definition (schedule, digest, definition, seen, applications, queues)
  select s.name, d.digest,
    to_jsonb(s) - _schedule_state_columns() || jsonb_build_object(
      'options', (select x.options from schedule_option x where x.schedule = s.name)),
    1, array_remove(array[d.application], null), nullif(o.queues, '{}')
  from declared_schedule d
  join schedule s on s.name = d.schedule
  join schedule_owner o on o.schedule = d.schedule;

  -- Release 0013 would have skipped these ticks, which now count as missed ones.
  update schedule s set tick_at = _next_tick(s.times, s.every, s.timezone, clock),
    due_at = 'infinity'
  from declared_schedule d
  where d.schedule = s.name and d.restart_until <= clock and s.tick_at < clock;
  update schedule_report r
  set silent_at = least(r.silent_at, clock + interval '24 hours'),
    list_digest = _json_digest(r.schedules)
  where true;

  with ended as (delete from pruned_pause where true returning schedule)
  select string_agg(e.schedule, '", "' order by e.schedule) into names from ended e;
  if names is not null then
    perform set_config('pgq_install.warnings', array_append(
      current_setting('pgq_install.warnings')::text[],
      format('these schedules were paused when they were pruned: "%s". If they are declared again, '
        'they are no longer paused', names))::text, true);
  end if;
  delete from schedule_owner where true;
  delete from schedule_declaration where true;
end $$;

-- CASCADE would also drop an application's views of these tables.
do $$
declare
  part regclass;
begin
  for part in
    select i.inhrelid::regclass from pg_inherits i
    where i.inhparent = 'done_job_legacy'::regclass
      -- Above READ COMMITTED, the snapshot can have a table that repair has dropped since.
      and pg_relation_filenode(i.inhrelid) is not null
  loop
    execute format('drop table %s', part);
  end loop;
end $$;

drop table done_job_legacy, given_retry_limit;
drop sequence starts_known_from;
