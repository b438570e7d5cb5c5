-- Migrates the job queue pgq_sql from release 0003 to 0004.
--
-- This is one statement. It runs in the caller's transaction if there is one, and changes no
-- setting. It does nothing if the schema is already at 0004 or a later release.
do $pgq_sql$
declare
  schema_name constant text := 'pgq_sql';
  installed text;
begin
perform set_config('pgq_install.schema', schema_name, true);

-- Begins every migration. The caller has opened a transaction and run
-- set local pgq_install.schema = '<name>'. The settings made here end with the transaction.
do $$
declare
  target constant text := coalesce(current_setting('pgq_install.schema', true), '');
  owner text;
  other_roles text;
  release text;
  committed constant text := 'pgq_install.committed_' || md5(target);
begin
  if target = '' then
    raise exception 'no schema to install into'
      using errcode = 'no_active_sql_transaction',
        hint = 'Run the whole upgrade in one transaction, with a schema name that is not empty.';
  end if;
  if octet_length(target) > 63 then
    raise exception 'schema name "%" is longer than 63 bytes', target
      using errcode = 'name_too_long', hint = 'Choose a shorter one.';
  end if;
  if current_setting('server_version_num')::integer < 150000 then
    raise exception 'PostgreSQL 15 or newer is needed, this server is %',
      current_setting('server_version')
      using errcode = 'feature_not_supported', hint = 'Upgrade the server.';
  end if;

  -- Serialize migrations before checking for the schema, so that only the first one creates it.
  -- The caller's lock_timeout applies; the default is one minute.
  perform set_config('pgq_install.lock_timeout', current_setting('lock_timeout'), true);
  if current_setting('lock_timeout') = '0' then
    perform set_config('lock_timeout', '1min', true);
  end if;
  begin
    perform pg_advisory_xact_lock(hashtextextended('pgq_sql install ' || target, 0));
  exception when lock_not_available then
    raise exception 'another upgrade of schema % is still running', quote_ident(target)
      using errcode = 'lock_not_available',
        hint = 'Run this again when it has ended; lock_timeout sets how long to wait.';
  end;

  select pg_get_userbyid(nspowner) into owner from pg_namespace where nspname = target;
  if owner is null then
    begin
      execute format('create schema %I', target);
    exception when insufficient_privilege then
      raise exception 'role % may not create a schema in database %',
        quote_ident(current_user), quote_ident(current_database())
        using errcode = 'insufficient_privilege',
          hint = format('Ask the owner of the database for: create schema %I authorization %I;',
            target, current_user);
    end;
  elsif owner <> current_user then
    raise exception 'schema % belongs to %, not to %',
      quote_ident(target), quote_ident(owner), quote_ident(current_user)
      using errcode = 'insufficient_privilege',
        hint = format('Connect as %I, or install into another schema.', owner);
  end if;

  -- The functions run as their owner and resolve names in this schema. A role that can create
  -- objects in it could therefore gain the owner's privileges.
  select string_agg(
    case grantee when 0 then 'public' else quote_ident(pg_get_userbyid(grantee)) end, ', ')
  into other_roles
  from pg_namespace, aclexplode(nspacl)
  where nspname = target and privilege_type = 'CREATE' and grantee <> nspowner;
  if other_roles is not null then
    raise exception 'other roles can create objects in schema %: %',
      quote_ident(target), other_roles
      using errcode = 'insufficient_privilege',
        hint = format('Choose another schema name, or: revoke create on schema %I from %s;',
          target, other_roles);
  end if;

  if obj_description((select oid from pg_namespace where nspname = target), 'pg_namespace') is null
  then
    execute format('comment on schema %I is %L', target,
      'The job queue pgq_sql: its functions and views are the interface, its tables are private.');
  end if;

  -- The SQL of the releases uses unqualified names.
  perform set_config('pgq_install.search_path', current_setting('search_path'), true);
  perform set_config('search_path', format('%I, pg_temp', target), true);

  -- Every install method records the release in Alembic's version table.
  if to_regclass(format('%I.alembic_version', target)) is not null then
    execute format('select string_agg(version_num, '', '' order by version_num)
      from %I.alembic_version', target) into release;
  end if;
  -- After TRUNCATE or a schema-only restore that table is empty, so read it from the functions.
  if release is null and to_regproc('_finish_release') is not null then
    release := schema_version();
    insert into alembic_version (version_num) values (release);
  end if;
  perform set_config('pgq_install.release', coalesce(release, 'base'), true);

  -- Other sessions still use the release that was installed when this transaction began. One
  -- transaction of an application can run several migrations, of one schema or of several.
  if coalesce(current_setting(committed, true), '') = '' then
    perform set_config(committed, current_setting('pgq_install.release'), true);
  end if;
  perform set_config('pgq_install.committed', current_setting(committed), true);
  perform set_config('pgq_install.locks', '', true);
end $$;

installed := current_setting('pgq_install.release');
if to_regproc('queue_shard') is not null then
  raise exception 'schema % is a router', quote_ident(schema_name)
    using errcode = 'JQ006', hint = 'Connect to a shard.';
elsif installed <> 'base' and to_regproc('schema_version') is null then
  raise exception 'schema % has the migrations of another application', quote_ident(schema_name)
    using errcode = 'JQ006', hint = 'Choose another schema name.';
elsif installed = '0003' then
-- Some tools replace question marks, and some checkouts change line endings.
execute replace(replace($changes$

do $release$

declare check_bodies constant text := current_setting('check_function_bodies');

begin

-- Locks relations for a migration while applications use them. The installer creates this function
-- before the up.sql or down.sql of a release and drops it afterwards.
--
-- Calls queue behind a waiting lock request. Each attempt therefore has a short time limit for all
-- its locks together; if it fails, it releases them and pauses. The limit is below
-- deadlock_timeout, so a caller that locks in another order is not aborted.
--
-- `locks` is an array of {relation, mode}, in locking order. Besides the modes of LOCK TABLE there
-- are `view`, to replace or drop a view, and `comment`, which blocks neither readers nor writers.
-- A migration of several steps lists the locks of all of them in the setting pgq_install.locks.
-- That list replaces `locks`, without the relations that do not exist at this step.
create function _lock_for_migration(locks text[])
returns void
language plpgsql
as $$
declare
  timeout constant text := current_setting('lock_timeout');
  deadline constant timestamptz := clock_timestamp() + timeout::interval;
  deadlock_timeout constant interval := current_setting('deadlock_timeout')::interval;
  attempt integer := 0;
  attempt_limit interval;
  attempt_end timestamptz;
  item text[];
begin
  if current_setting('pgq_install.locks') <> '' then
    locks := '{}';
    foreach item slice 1 in array current_setting('pgq_install.locks')::text[] loop
      if to_regclass(item[1]) is not null then
        locks := locks || array[item];
      end if;
    end loop;
  end if;
  loop
    -- Short attempts resolve conflicts in lock order; long ones outlast slow transactions.
    attempt_limit := least(interval '40 ms' * 2 ^ (attempt % 4), deadlock_timeout / 2);
    begin
      -- PostgreSQL cancels an autovacuum only for a request that has waited deadlock_timeout.
      -- This mode conflicts with autovacuum, but not with readers or writers. On a small table,
      -- autovacuum ends quickly by itself.
      perform set_config('lock_timeout', ceil(1000 * extract(epoch from
        least(deadlock_timeout * 1.5, timeout::interval)))::text, true);
      foreach item slice 1 in array locks loop
        if pg_total_relation_size(item[1]) > 1000000 or pg_partition_root(item[1]) is not null then
          execute format('lock table %I in share update exclusive mode', item[1]);
        end if;
      end loop;

      attempt_end := clock_timestamp() + attempt_limit;
      foreach item slice 1 in array locks loop
        perform set_config('lock_timeout',
          greatest(1, ceil(1000 * extract(epoch from attempt_end - clock_timestamp())))::text, true);
        if item[2] = 'view' then
          -- This changes nothing. LOCK TABLE would also lock the tables that the view reads.
          execute format('alter view %I reset (check_option)', item[1]);
        else
          execute format('lock table %I in %s mode', item[1],
            replace(item[2], 'comment', 'share update exclusive'));
        end if;
      end loop;
      perform set_config('lock_timeout', timeout, true);
      return;
    exception when lock_not_available or deadlock_detected then
      if clock_timestamp() >= deadline then
        raise exception 'could not lock %.% within %; it is in use by process %',
          quote_ident(current_schema()), item[1], timeout, (
            select coalesce(string_agg(distinct l.pid::text, ', '), 'unknown')
            from pg_locks l
            join pg_database d on d.oid = l.database and d.datname = current_database()
            where l.relation = item[1]::regclass and l.granted and l.pid <> pg_backend_pid())
          using errcode = 'lock_not_available',
            hint = 'Nothing was changed. Try again when that transaction has ended, or raise '
              'lock_timeout.';
      end if;
    end;
    perform pg_sleep_for(attempt_limit * (1 + random()));
    attempt := attempt + 1;
  end loop;
end
$$;

-- Changes the tables of release 0003 to those of release 0004.

do $$
begin
  perform _lock_for_migration('{{queues, comment}, {jobs, comment}, {dedup_keys, comment},
    {job, comment}, {group_throttle, comment}, {access_grant, share row exclusive},
    {import_line, share row exclusive}}');
end $$;

-- A downgrade keeps the new tables for running calls, so they may exist. Release 0003 does not
-- maintain their rows.
create table if not exists job_wait (
  job_id bigint not null,
  depth integer not null default 0,
  name text collate "C" not null,
  signals text[] collate "C",
  sleep boolean not null default false,
  abandoned boolean not null default false,
  primary key (job_id, depth, name)
);

delete from job_wait;

create table if not exists pruned_pause (
  schedule text collate "C" primary key,
  queue text collate "C" not null
);

delete from pruned_pause;

-- Its rows stay valid, because a version of a queue's settings keeps its retry_max_delay.
create table if not exists given_retry_limit (
  version bigint primary key
);

alter table import_line enable always trigger import_committed;

-- A role that could dump the schema before the upgrade can dump it afterwards.
do $$
declare
  statement text;
begin
  for statement in
    select format('grant select on job_wait, pruned_pause, given_retry_limit to %s',
      case x.grantee when 0 then 'public' else x.grantee::regrole::text end)
    from pg_class c
    cross join lateral aclexplode(c.relacl) x
    where c.oid = 'job_step'::regclass and x.privilege_type = 'SELECT' and x.grantee <> c.relowner
  loop
    execute statement;
  end loop;
end $$;

set local check_function_bodies = off;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _replacement_committed()
returns trigger
language plpgsql
volatile
security definer
set search_path from current
set enable_seqscan = off
set jit = off
as $$
begin
  perform _apply_replacement(new.queue_id, new.key);
  delete from replacement r where (r.xact, r.queue_id, r.key) = (new.xact, new.queue_id, new.key);
  return null;
end
$$;
comment on function _replacement_committed is 'Applies a deferred replacement at commit. Private.';
end if;

if current_setting('pgq_install.committed') = '0003' then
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
comment on function _link_committed is 'Marks linked jobs at the commit. Private.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _import_committed()
returns trigger
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  if exists (select from import_line l where l.type = 'header') then
    raise exception 'the export is truncated: it has no end record'
      using errcode = '22023', hint = 'Pass all lines to import_jobs in one transaction.';
  end if;
  return null;
end
$$;
comment on function _import_committed is 'Rejects the commit of an unfinished import. Private.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _array_bounds(items anyarray)
returns text
language plpgsql
immutable
set search_path from current
as $$
begin
  return case when items is not null then coalesce(array_dims(items), '[1:]') end;
end
$$;
comment on function _array_bounds is 'Private: returns array_dims, but ''[1:]'' for an empty array. Only a null array gives null.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _array_select(elements anyarray, indexes bigint[])
returns anyarray
language plpgsql
immutable
set search_path from current
as $$
begin
  if num_nulls(elements, indexes) > 0 then
    return elements;
  end if;
  return array(
    select elements[p.idx] from unnest(indexes) with ordinality p (idx, n) order by p.n);
end
$$;
comment on function _array_select is 'Private: returns the elements at the given indexes, in that order. If either argument is null, it returns elements unchanged.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _queue_of(lane_id bigint)
returns bigint
language sql
immutable
return lane_id >> 16;
comment on function _queue_of is 'Private: returns the id of the queue that a lane belongs to.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _epoch_lock_key()
returns bigint
language sql
stable
return 'timeline'::regclass::bigint << 31;
comment on function _epoch_lock_key is 'Private: returns the key of the advisory lock that protects a change of the epoch.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _find_queue(queue text)
returns queue
language plpgsql
stable
set search_path from current
as $$
declare
  found_queue queue;
begin
  select * into found_queue from queue q where q.name = _find_queue.queue collate "C" and q.current;
  if found then
    return found_queue;
  end if;
  if queue is null then
    raise exception 'queue must not be null' using errcode = '22023';
  end if;
  raise exception 'no such queue'
    using errcode = 'JQ001',
      detail = format('queue "%s"', left(queue, 200)),
      hint = 'Create it with create_queue.';
end
$$;
comment on function _find_queue is 'Private: returns the current version of the named queue.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _first_lane(queue_id bigint)
returns bigint
language sql
immutable
return queue_id << 16;
comment on function _first_lane is 'Private: returns the lowest possible lane id of a queue.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _fixed_interval(duration interval)
returns interval
language sql
immutable
return make_interval(secs => date_part('epoch', duration));
comment on function _fixed_interval is 'Private: converts a duration to hours, minutes and seconds.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _flush_wal()
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  create unlogged sequence wal_flush;
  raise exception 'the sequence is no longer needed' using errcode = 'JQ004';
exception when sqlstate 'JQ004' then
  return;
end
$$;
comment on function _flush_wal is 'Private: flushes the WAL to disk without a commit.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _handle_failover()
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  here constant bigint := _wal_timeline();
  previous bigint;
begin
  while pg_sequence_last_value('timeline') is distinct from here loop
    if pg_try_advisory_xact_lock(_epoch_lock_key()) then
      previous := pg_sequence_last_value('timeline');
      if previous is null then
        perform setval('epoch', greatest(pg_sequence_last_value('epoch'), here));
      elsif previous <> here then
        perform _start_epoch(
          step => case when here > previous then here - previous else here + 1 end,
          at_least => here);
      end if;
      perform setval('timeline', here);
    else
      perform pg_sleep(0.001);
    end if;
  end loop;
  while _is_unlogged() and pg_sequence_last_value('lost_ids') is null loop
    if not pg_try_advisory_xact_lock(_epoch_lock_key()) then
      perform pg_sleep(0.001);
    elsif pg_sequence_last_value('lost_ids') is null then
      perform _start_epoch(step => 1, at_least => here);
      perform _flush_wal();
      perform setval('lost_ids', pg_sequence_last_value('job_id_seq'));
    end if;
  end loop;
  perform set_config(_setting_name('timeline'), here::text, false);
end
$$;
comment on function _handle_failover is 'Private: starts a new epoch if the server''s WAL timeline has changed, or if the server has emptied unlogged tables.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _turn_parked_group()
returns integer
language sql
immutable
return 3;
comment on function _turn_parked_group is 'Private: returns job.turn for a job that is parked until its group has a free slot.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _is_unlogged()
returns boolean
language sql
stable
set search_path from current
as $$
  select c.relpersistence = 'u' from pg_class c where c.oid = 'lost_ids'::regclass
$$;
comment on function _is_unlogged is 'Private: returns whether set_storage has made this installation unlogged.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _job_state(job_id bigint)
returns text
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  state text;
begin
  if job_id is null then
    raise exception 'job_id must not be null' using errcode = '22023';
  end if;
  select case
    when j.lease_until is not null then 'running'
    when _is_parked(j.turn) then 'waiting'
    when j.run_at = 'infinity' then 'suspended'
    when j.run_at > _now() then 'scheduled'
    else 'ready' end
  into state
  from job j where j.id = _job_state.job_id;
  return coalesce(state, 'gone');
end
$$;
comment on function _job_state is 'Private: returns running, waiting, suspended, scheduled, ready or gone for a job.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _json_bytes(value jsonb)
returns integer
language sql
stable
return case when pg_column_compression(value) is null then pg_column_size(value)
  else octet_length(value::text) end;
comment on function _json_bytes is 'Private: returns the approximate size of a stored JSON value, before compression.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _lane_id(queue_id bigint, priority integer default 0)
returns bigint
language sql
immutable
return (queue_id << 16) + (priority::bigint + 32768);
comment on function _lane_id is 'Private: returns the id of the lane for a queue and a priority.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _last_lane(queue_id bigint)
returns bigint
language sql
immutable
return (queue_id << 16) + 65535;
comment on function _last_lane is 'Private: returns the highest possible lane id of a queue.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _like_pattern(pattern text)
returns text
language sql
immutable
return translate(replace(translate(pattern, '%!', '~~'), '_', '!_'), '*', '%');
comment on function _like_pattern is 'Private: converts a queue name or pattern to a LIKE pattern with the escape character !.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _lock_queue_table(linking boolean default false)
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  if linking then
    perform _require_read_committed('dropping a queue or setting dead_letter_queue');
  end if;
  lock table queue in share row exclusive mode;
end
$$;
comment on function _lock_queue_table is 'Private: serializes transactions that create, alter or drop queues.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _lost_or_gone(job_id bigint)
returns text
language plpgsql
stable
set search_path from current
set enable_seqscan = off
set jit = off
as $$
begin
  if exists (select from job j where j.id = _lost_or_gone.job_id) then
    return 'lost';
  end if;
  return 'gone';
end
$$;
comment on function _lost_or_gone is 'Private: returns the outcome for a stale lease: lost if the job is live, else gone.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _needs_evaluation(linked boolean, children bigint)
returns boolean
language sql
immutable
return (linked and children is null) is true;
comment on function _needs_evaluation is 'Private: returns whether a job has links that no claim has evaluated yet.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _now()
returns timestamptz
language sql
volatile
return clock_timestamp();
comment on function _now is 'Private: returns the time used for all leases, run times and watermarks.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _priority_of(lane_id bigint)
returns integer
language sql
immutable
return ((lane_id & 65535) - 32768)::integer;
comment on function _priority_of is 'Private: returns the priority of a lane.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _require_read_committed(what text)
returns void
language plpgsql
stable
set search_path from current
as $$
begin
  if current_setting('transaction_isolation') <> 'read committed' then
    raise exception '% requires a READ COMMITTED transaction', what
      using errcode = '25001',
        hint = 'At higher isolation levels, the snapshot can miss concurrent changes.';
  end if;
end
$$;
comment on function _require_read_committed is 'Private: rejects any isolation level other than READ COMMITTED. `what` names the operation in the error message.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _setting_name(name text)
returns text
language sql
stable
return 'pgq_sql.' || name || '_' || 'queue'::regclass::oid::text;
comment on function _setting_name is 'Private: returns the name of a session setting that belongs to this installation.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _start_epoch(step bigint, at_least bigint)
returns bigint
language plpgsql
volatile
set search_path from current
set jit = off
as $$
begin
  perform setval(s.seqrelid, least(i.last_value + i.is_called::integer + 1000000, s.seqmax))
  from pg_sequence s, job_id_seq i
  where s.seqrelid = 'job_id_seq'::regclass;
  return setval('epoch', greatest(coalesce(pg_sequence_last_value('epoch'), 0) + step, at_least));
end
$$;
comment on function _start_epoch is 'Private: raises the epoch, skips a million job ids, and returns the new epoch.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _turn_holds_slot()
returns integer
language sql
immutable
return 1;
comment on function _turn_holds_slot is 'Private: returns job.turn for a job that holds a slot of its group.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _turn_parked_dependency()
returns integer
language sql
immutable
return 4;
comment on function _turn_parked_dependency is 'Private: returns job.turn for a job that is parked until another job ends.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _turn_queued()
returns integer
language sql
immutable
return 0;
comment on function _turn_queued is 'Private: returns job.turn for a job that is at its original position, or is suspended.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _turn_unparked()
returns integer
language sql
immutable
return 2;
comment on function _turn_unparked is 'Private: returns job.turn for a job that is back in its lane with a new run_at.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _wal_timeline()
returns bigint
language plpgsql
volatile
set search_path from current
as $$
begin
  return ('x' || left(pg_walfile_name(pg_current_wal_insert_lsn()), 8))::bit(32)::bigint
    - 1::bigint;
exception
  when feature_not_supported or object_not_in_prerequisite_state or insufficient_privilege then
    return 0::bigint;
end
$$;
comment on function _wal_timeline is 'Private: returns the server''s WAL timeline, counted from 0.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _written_by_this_xact(xmin xid)
returns boolean
language sql
stable
return xmin = pg_current_xact_id()::xid;
comment on function _written_by_this_xact is 'Private: returns whether xmin is the current top-level transaction. It is false for a row written in a subtransaction.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _cleanup_item(
  job_id bigint,
  lane_id bigint,
  dedup_key text,
  group_key text,
  awaited boolean
)
returns loose_end
language sql
immutable
return case when dedup_key is not null or awaited
  then row(job_id, _queue_of(lane_id), dedup_key, group_key, awaited)::loose_end end;
comment on function _cleanup_item is 'Private: returns the dedup key and group slot to release for a job, or null.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _fixed_interval_or_inf(duration interval)
returns interval
language sql
immutable
return case when isfinite(duration) then _fixed_interval(duration) else duration end;
comment on function _fixed_interval_or_inf is 'Private: applies _fixed_interval unless the duration is infinite.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _is_parked(turn smallint)
returns boolean
language sql
immutable
return turn >= _turn_parked_group();
comment on function _is_parked is 'Private: returns whether job.turn is one of the two parked states, or null if it is null.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _apply_job_options(target queue, options jsonb)
returns queue
language plpgsql
stable
set search_path from current
as $$
declare
  unknown constant jsonb :=
    case jsonb_typeof(options) when 'object' then options - _job_option_names() else options end;
begin
  if unknown <> '{}' then
    perform _check_options(unknown);
  end if;
  if options <question mark> 'keep_done' then
    target.keep_done := nullif(
      coalesce(_duration_option(options, 'keep_done', forever => true), target.keep_done), '0');
  end if;
  if options <question mark> 'keep_dead' then
    perform _duration_option(options, 'keep_dead', forever => true);
  end if;
  if options <question mark> 'max_run_time' then
    perform _check_lease('max_run_time', _duration_option(options, 'max_run_time'));
  end if;
  -- A valid external id is common enough to skip the statement below.
  if options - '{keep_done,external_id}'::text[] <> '{}'
    or not _is_valid_external_id(options -> 'external_id')
  then
    perform _check_job_option(o.key, o.value) from jsonb_each(options) o where o.value <> 'null';
    if options -> 'child_results' <> 'null' then
      perform from jsonb_array_elements(options -> 'child_results') c
      where octet_length((c -> 'result')::text) > target.max_payload;
      if found then
        raise exception 'a result in child_results is too large'
          using errcode = 'JQ007',
            hint = 'The limit is the queue''s max_payload. Store large results elsewhere.';
      end if;
    end if;
  end if;
  return target;
end
$$;
comment on function _apply_job_options is 'Private: validates the `options` of a job, and returns the queue''s settings with the values that the options override.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _capabilities()
returns table (name text, kind text, capability text)
language sql
immutable
set search_path from current
as $$
  select i.name, i.kind, c.capability
  from _interface() i
  cross join lateral unnest(i.capabilities) c (capability)
$$;
comment on function _capabilities is 'Private: returns the functions and views that each capability may use.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_alignment(options jsonb, dedup_mode text, dedup_for interval)
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  shift constant interval := _duration_option(options, 'dedup_offset');
begin
  if options -> 'dedup_aligned' = 'true' then
    if dedup_mode = 'debounce' or (_fixed_interval(dedup_for) > coalesce(shift, '0')) is not true
    then
      raise exception 'dedup_aligned requires a dedup window that is longer than dedup_offset'
        using errcode = '22023', hint = 'Set dedup_for, with dedup_mode "ignore" or "replace".';
    end if;
  elsif shift is not null then
    raise exception 'dedup_offset requires dedup_aligned' using errcode = '22023';
  end if;
end
$$;
comment on function _check_alignment is 'Private: rejects the options dedup_aligned and dedup_offset where they cannot apply.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_arrays(names text[], bounds text[])
returns void
language plpgsql
immutable
set search_path from current
as $$
declare
  lengths text[];
begin
  if bounds[1] like '[1:%' and bounds[1] not like '%][%'
    and (bounds[1] <> any (bounds)) is not true
  then
    return;
  end if;
  for i in 1..cardinality(bounds) loop
    if bounds[i] !~ '^.1:[0-9]*.$' then
      raise exception '% must be a one-dimensional array that starts at index 1', names[i]
        using errcode = '22023',
          detail = format('its bounds are %s', bounds[i]),
          hint = 'A slice such as items[:] starts at index 1.';
    end if;
    lengths[i] := coalesce(substring(bounds[i] from ':([0-9]+)'), '0');
    if bounds[i] <> bounds[1] then
      raise exception '% has % % but % has %',
        names[1], lengths[1], case lengths[1] when '1' then 'element' else 'elements' end,
        names[i], lengths[i]
        using errcode = '22023';
    end if;
  end loop;
end
$$;
comment on function _check_arrays is 'Private: rejects parallel arrays whose indexes do not correspond.';
end if;

if to_regclass('dedup_keys') is null then
create or replace view dedup_keys as
select q.name as queue, d.key as dedup_key, d.job_id, d.until
from dedup d
join queue q on q.id = d.queue_id and q.current
cross join (select _now() as clock offset 0) c
where coalesce(d.until > c.clock, exists (select from job j where j.id = d.job_id));
comment on view dedup_keys is
  'Dedup keys of live jobs and open windows. A job that can no longer run is listed until it ends.';
comment on column dedup_keys.queue is 'Queue name.';
comment on column dedup_keys.dedup_key is
  'Dedup key. Under a queue policy, jobs without a key share the empty key.';
comment on column dedup_keys.job_id is
  'Job that holds the key. During a window, the job may already have ended.';
comment on column dedup_keys.until is
  'End of the dedup window; null if the key is held for the life of the job.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_batch_keys(
  dedup_keys text[],
  dedup_mode text,
  dedup_for interval,
  dedup_max_wait interval,
  delays interval[],
  run_ats timestamptz[],
  group_keys text[]
)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  perform _check_dedup(
    case when dedup_keys is not null then coalesce(u.key, '-') end, dedup_mode, dedup_for,
    dedup_max_wait, num_nonnulls(delays[u.ordinal], run_ats[u.ordinal]) > 0, u.ordinal)
  from unnest(coalesce(dedup_keys, array[null::text])) with ordinality u (key, ordinal);
  perform _check_group(u.key, u.ordinal)
  from unnest(group_keys) with ordinality u (key, ordinal);
end
$$;
comment on function _check_batch_keys is 'Private: validates the dedup options and group keys of a batch.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_bound(bound integer)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if bound is null or bound < 1 then
    raise exception 'bound must be at least 1'
      using errcode = '22023', detail = format('bound = %s', bound);
  end if;
end
$$;
comment on function _check_bound is 'Private: validates the number of rows that a count may read.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_caller(called regproc)
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  caller name;
begin
  if not has_function_privilege('public', called, 'execute') then
    return;
  end if;
  caller := coalesce(nullif(current_setting('role'), 'none')::name, session_user);
  if not pg_has_role(caller, current_user, 'usage') and not exists (
    select
    from _role_capabilities() r
    join _capabilities() c on c.capability = r.capability
    join pg_proc p on p.proname = c.name
    where p.oid = called and pg_has_role(caller, r.grantee, 'usage'))
  then
    raise exception 'permission denied for function %', called
      using errcode = '42501',
        detail = format('role "%s" does not have the required capability', caller),
        hint = 'The function is open to PUBLIC, as after a restore without privileges. Run pgq '
          'migrate as the owner of the schema.';
  end if;
end
$$;
comment on function _check_caller is 'Private: rejects a caller that can execute a function only because it is open to PUBLIC.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_choice(what text, value text, choices text[])
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if value <> all (choices) then
    raise exception 'unknown %', what
      using errcode = '22023',
        detail = format('%s = "%s"', what, left(value, 200)),
        hint = format('Valid values are: %s.', array_to_string(choices, ', '));
  end if;
end
$$;
comment on function _check_choice is 'Private: rejects a value that is not one of the choices. Null is accepted.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_dedup(
  dedup_key text,
  dedup_mode text,
  dedup_for interval,
  dedup_max_wait interval,
  timed boolean,
  item bigint default null
)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if not _is_valid_key(dedup_key) then
    raise exception 'dedup_key must have 1 to 1000 bytes'
      using errcode = '22023',
        detail = concat_ws(
          ': ', 'item ' || item, format('%s bytes', octet_length(dedup_key))),
        hint = 'Hash longer keys.';
  end if;
  if num_nonnulls(dedup_mode, dedup_for, dedup_max_wait) = 0 then
    return;
  end if;
  perform _check_choice('dedup_mode', dedup_mode, '{ignore,replace,debounce}');
  if dedup_key is null then
    raise exception 'dedup_mode, dedup_for and dedup_max_wait require a dedup_key'
      using errcode = '22023';
  end if;
  if num_nonnulls(dedup_for, dedup_max_wait) > 0 then
    perform _check_duration('dedup_for', dedup_for),
      _check_duration('dedup_max_wait', dedup_max_wait);
  end if;
  if dedup_mode = 'debounce' and dedup_for is null then
    raise exception 'dedup_mode "debounce" requires dedup_for'
      using errcode = '22023', hint = 'Set it to the quiet period before the job runs.';
  end if;
  if dedup_mode = 'debounce' and timed then
    raise exception 'delay and run_at are not allowed with dedup_mode "debounce"'
      using errcode = '22023',
        detail = coalesce('item ' || item || ': ', '') || 'delay or run_at is given',
        hint = 'dedup_for and dedup_max_wait determine the run time.';
  end if;
  if dedup_max_wait is not null and dedup_mode is distinct from 'debounce' then
    raise exception 'dedup_max_wait requires dedup_mode "debounce"' using errcode = '22023';
  end if;
end
$$;
comment on function _check_dedup is 'Private: rejects invalid or conflicting dedup options.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_duration(
  what text,
  duration interval,
  forever boolean default false
)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if duration is null
    or _is_valid_duration(duration)
    or (forever and not isfinite(duration) and duration > '0')
  then
    return;
  end if;
  raise exception '% is out of range', what
    using errcode = '22023',
      detail = format('%s = %s', what, duration),
      hint = 'Durations are 0 to 9007199254740 ms.';
end
$$;
comment on function _check_duration is 'Private: rejects a duration outside 0 to 9007199254740 ms. Null is accepted, and so is infinity if forever is true.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_filter(queue text, state text)
returns void
language plpgsql
stable
set search_path from current
as $$
begin
  if queue is not null and _queue_ids(queue) = '{}' then
    perform _find_queue(queue);
  end if;
  perform _check_choice('state', state,
    '{ready,scheduled,waiting,suspended,running,dead,done,cancelled}');
end
$$;
comment on function _check_filter is 'Private: rejects an unknown queue or state in a job filter. Null is accepted.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_group(group_key text, item bigint default null)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if not _is_valid_key(group_key) then
    raise exception 'group_key must have 1 to 1000 bytes'
      using errcode = '22023',
        detail = concat_ws(
          ': ', 'item ' || item, format('%s bytes', octet_length(group_key))),
        hint = 'Hash longer keys.';
  end if;
end
$$;
comment on function _check_group is 'Private: rejects an empty or oversized group key. item is its index in a batch.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_job(
  target queue,
  payload jsonb,
  headers jsonb,
  priority integer,
  delay interval,
  run_at timestamptz
)
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  size integer;
begin
  if payload is null then
    raise exception 'payload must not be null'
      using errcode = '22023', hint = 'For an empty payload, use ''{}'' or ''null''::jsonb.';
  end if;
  size := octet_length(payload::text);
  if size > target.max_payload then
    raise exception 'payload is too large'
      using errcode = 'JQ007',
        detail = format('%s bytes as JSON text, queue "%s" accepts %s', size, target.name,
          target.max_payload),
        hint = 'Store it elsewhere and enqueue a reference, or raise the queue''s max_payload.';
  end if;
  if headers is not null then
    if jsonb_typeof(headers) <> 'object' then
      raise exception 'headers must be a JSON object' using errcode = '22023';
    end if;
    size := octet_length(headers::text);
    if size > target.max_payload then
      raise exception 'headers are too large'
        using errcode = 'JQ007',
          detail = format('%s bytes as JSON text, queue "%s" accepts %s', size, target.name,
            target.max_payload);
    end if;
  end if;
  if not _is_valid_priority(priority) then
    raise exception 'priority is out of range'
      using errcode = '22023',
        detail = format('priority = %s', priority),
        hint = 'The range is -32768 to 32767; higher runs first.';
  end if;
  perform _check_run_time(run_at, delay);
end
$$;
comment on function _check_job is 'Private: validates the payload, headers, priority and run time of a job.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_job_filter(filter jsonb)
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  types constant jsonb := '{
    "queue": ["string"],
    "state": ["string", "array"],
    "payload_has": ["object", "array", "string", "number", "boolean"],
    "headers_has": ["object"],
    "error_has": ["string"],
    "error_pattern": ["string"],
    "reason": ["string"],
    "ids": ["array"],
    "parent_id": ["number"],
    "external_id": ["string"],
    "task": ["string"],
    "group_key": ["string"],
    "worker": ["string"],
    "older_than": ["string"],
    "newer_than": ["string"]
  }'::jsonb;
  key text;
  value jsonb;
  age interval;
begin
  if jsonb_typeof(filter) is distinct from 'object' then
    raise exception 'filter must be a JSON object' using errcode = '22023';
  end if;
  for key, value in select * from jsonb_each(filter) loop
    if not types <question mark> key then
      raise exception 'unknown filter key'
        using errcode = 'JQ005',
          detail = format('key "%s"', left(key, 200)),
          hint = format('Valid keys are: %s.',
            (select string_agg(k, ', ' order by k) from jsonb_object_keys(types) k));
    elsif not types -> key <question mark> jsonb_typeof(value) then
      raise exception 'filter key % must not be a JSON %', key, jsonb_typeof(value)
        using errcode = '22023', hint = format('Valid types are: %s.', types -> key);
    elsif key in ('error_has', 'state', 'task') and value in ('""', '[]') then
      raise exception 'filter key % must not be empty', key using errcode = '22023';
    elsif key = 'ids' and jsonb_array_length(value) > 1000 then
      raise exception 'filter key ids must not have more than 1000 elements'
        using errcode = '22023', detail = format('%s elements', jsonb_array_length(value));
    elsif key in ('ids', 'parent_id') then
      if exists (
        select from jsonb_array_elements('[]' || value) e
        where case when e::text ~ '^-<question mark>[0-9]+$' then abs(e::numeric) > 9223372036854775807
          else true end)
      then
        raise exception 'filter key % accepts only job ids', key
          using errcode = '22023', detail = format('%s = %s', key, left(value::text, 200));
      end if;
    elsif key = 'queue' then
      perform _check_filter(filter ->> key, null);
    elsif key = 'state' then
      perform _check_filter(null, coalesce(s, 'null'))
      from jsonb_array_elements_text('[]' || value) s;
    elsif key in ('older_than', 'newer_than') then
      begin
        age := (filter ->> key)::interval;
      exception when data_exception then
        raise exception 'filter key % must be an interval', key
          using errcode = '22023', detail = format('%s = %s', key, left(value::text, 200));
      end;
      perform _check_duration(key, age);
    end if;
  end loop;
end
$$;
comment on function _check_job_filter is 'Private: validates a filter of find_jobs.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_job_option(name text, value jsonb)
returns void
language plpgsql
immutable
set search_path from current
as $$
declare
  type constant text := jsonb_typeof(value);
  expected text;
begin
  if name = 'child_results' then
    if type <> 'array' or exists (
      select from jsonb_array_elements('[]' || value) c
      where case when c ->> 'outcome' in ('acked', 'dead', 'cancelled')
        then c - '{outcome,result,error}'::text[] <> '{}'
          or jsonb_typeof(c -> 'error') not in ('string', 'null')
        else true end)
    then
      expected := 'an array of objects with outcome (acked, dead or cancelled), result and error';
    end if;
  else
    expected := case
      when name in ('suspended', 'dedup_aligned') and type <> 'boolean' then 'true or false'
      when name = 'last_error' and type <> 'string' then 'a string'
      when name = 'external_id' and not _is_valid_external_id(value)
        then 'a string of 1 to 1000 bytes'
      when name = 'attempt' and not _is_number_between(value, 0, 1000000, whole => true)
        then 'an integer from 0 to 1000000'
    end;
  end if;
  if expected is not null then
    raise exception '% must be %', name, expected using errcode = '22023';
  end if;
end
$$;
comment on function _check_job_option is 'Private: validates the value of a job option that is not a duration.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_jobs(
  target queue,
  payloads jsonb[],
  headers jsonb[],
  priorities integer[],
  delays interval[],
  run_ats timestamptz[]
)
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  invalid record;
  detail text;
  hint text;
begin
  select * into invalid
  from unnest(payloads, headers, priorities, delays, run_ats)
    with ordinality u (payload, headers, priority, delay, run_at, ordinal)
  where not _is_valid_job(
    u.payload, u.headers, u.priority, u.delay, u.run_at, target.max_payload, _now())
  order by u.ordinal
  limit 1;
  if not found then
    return;
  end if;
  begin
    perform _check_job(target, invalid.payload, invalid.headers, coalesce(invalid.priority, 0),
      invalid.delay, invalid.run_at);
  exception when others then
    get stacked diagnostics detail = pg_exception_detail, hint = pg_exception_hint;
    raise exception '%', sqlerrm
      using errcode = sqlstate, hint = hint,
        detail = concat_ws(': ', format('item %s', invalid.ordinal), nullif(detail, ''));
  end;
end
$$;
comment on function _check_jobs is 'Private: raises the error of _check_job for the first invalid item of a batch.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_lease(what text, duration interval)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  perform _check_duration(what, duration);
  if date_part('epoch', duration) < 0.001 then
    raise exception '% must be at least 1 ms', what
      using errcode = '22023', detail = format('%s = %s', what, duration);
  end if;
end
$$;
comment on function _check_lease is 'Private: rejects an invalid lease duration. Null is accepted.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_limits(
  policy text,
  max_running integer,
  rate_limit integer,
  rate_interval interval,
  group_limit integer,
  dead_group text
)
returns void
language plpgsql
immutable
set search_path from current
as $$
declare
  name text;
  value integer;
begin
  select l.name, l.value into name, value
  from (values ('max_running', max_running), ('rate_limit', rate_limit)) l (name, value)
  where l.value not between 1 and 10000;
  if found then
    raise exception '% is out of range', name
      using errcode = '22023',
        detail = format('%s = %s', name, value),
        hint =
          'The range is 1 to 10000. To remove a limit, use alter_queue with reset. To stop a '
          'queue, use pause_queue.';
  end if;
  perform _check_group_limit('group_limit', group_limit, 10000);
  perform _check_duration('rate_interval', rate_interval);
  if rate_interval < interval '1 ms' then
    raise exception 'rate_interval is out of range'
      using errcode = '22023',
        detail = format('rate_interval = %s', rate_interval),
        hint = 'The minimum is 1 ms.';
  end if;
  perform _check_choice('policy', policy, '{standard,short,singleton,stately,exclusive}');
  perform _check_choice('dead_group', dead_group, '{skip,block}');
end
$$;
comment on function _check_limits is 'Private: validates the policy, limits and group settings of a queue. Null is accepted.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_links(depends_on bigint[], on_dead text)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if exists (select from unnest(depends_on) u (id) where u.id is null) then
    raise exception 'depends_on must not contain nulls' using errcode = '22023';
  end if;
  if cardinality(depends_on) > 1000 then
    raise exception 'depends_on names too many jobs'
      using errcode = '22023',
        detail = format('%s jobs, the limit is 1000', cardinality(depends_on)),
        hint = 'Make them children of one job, and depend on that.';
  end if;
  perform _check_choice('on_dead', on_dead, '{run,cancel,hold}');
end
$$;
comment on function _check_links is 'Private: validates depends_on and on_dead. Null is accepted.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_node(node jsonb, depth integer, max_depth integer)
returns void
language plpgsql
immutable
set search_path from current
as $$
declare
  key text;
begin
  if jsonb_typeof(node) is distinct from 'object' then
    raise exception 'a job must be a JSON object' using errcode = '22023';
  end if;
  if jsonb_typeof(node -> 'children') <> 'array' then
    raise exception 'children must be a JSON array' using errcode = '22023';
  end if;
  if depth > max_depth then
    raise exception 'the tree is too deep'
      using errcode = '22023',
        hint = format('max_depth allows %s levels below the root.', max_depth);
  end if;
  select k into key
  from jsonb_object_keys(node) k
  where k <> all ('{
    queue,payload,priority,delay,run_at,max_attempts,visibility_timeout,expires_in,retry_backoff,
    retry_factor,retry_delay,retry_max_delay,retry_jitter,group_key,dedup_key,dedup_mode,dedup_for,
    dedup_max_wait,depends_on,on_dead,headers,options,children}')
    and (k <> 'parent_id' or depth > 0)
  limit 1;
  if found then
    raise exception 'unknown option'
      using errcode = 'JQ005',
        detail = format('option "%s"', left(key, 200)),
        hint =
          'A node accepts children and the arguments of enqueue. Only the root accepts parent_id.';
  end if;
end
$$;
comment on function _check_node is 'Private: validates the structure of one node of a job tree.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_options(options jsonb)
returns void
language plpgsql
immutable
set search_path from current
as $$
declare
  key text;
begin
  if options is null or options = '{}' then
    return;
  end if;
  if jsonb_typeof(options) <> 'object' then
    raise exception 'options must be a JSON object' using errcode = '22023';
  end if;
  select k into key from jsonb_object_keys(options) k limit 1;
  if found then
    raise exception 'unknown option'
      using errcode = 'JQ005',
        detail = format('option "%s"', left(key, 200)),
        hint = 'Check its spelling and the version of the schema.';
  end if;
end
$$;
comment on function _check_options is 'Private: rejects unknown keys in an options object.';
end if;

if to_regclass('queues') is null then
create or replace view queues as
select
  q.name as queue,
  q.max_attempts,
  q.visibility_timeout,
  q.retry_backoff,
  q.retry_factor,
  q.retry_delay,
  q.retry_max_delay,
  q.retry_jitter,
  q.expires_in,
  coalesce(q.keep_done, '0') as keep_done,
  q.keep_dead,
  d.name as dead_letter_queue,
  q.policy,
  q.max_running,
  q.rate_limit,
  q.rate_interval,
  q.group_limit,
  q.dead_group,
  q.notify,
  q.max_payload,
  q.paused,
  q.created_at
from queue q
left join queue d on d.id = q.dead_letter_queue_id and d.current
where q.current;
comment on view queues is 'Queues and their current settings.';
comment on column queues.queue is 'Queue name.';
comment on column queues.max_attempts is 'Maximum number of attempts, including the first.';
comment on column queues.visibility_timeout is 'Lease duration.';
comment on column queues.retry_backoff is 'Backoff type: fixed, linear or exponential.';
comment on column queues.retry_factor is 'Growth factor of exponential backoff.';
comment on column queues.retry_delay is 'Delay before the first retry.';
comment on column queues.retry_max_delay is
  'Maximum retry delay before jitter. Unless it was given, it does not shorten retry_delay.';
comment on column queues.retry_jitter is 'Range of the uniform random factor on retry delays.';
comment on column queues.expires_in is
  'Time after its run time at which an unfinished job expires; null for no expiry.';
comment on column queues.keep_done is 'Retention period after a job is done; 0 keeps no history.';
comment on column queues.keep_dead is 'Retention period of dead jobs.';
comment on column queues.dead_letter_queue is
  'Queue that receives the dead jobs; if null, they go to dead_jobs.';
comment on column queues.policy is
  'Limit per dedup key: standard (one live job), short (one job not yet claimed), singleton (one '
  'running job), stately (one of each) or exclusive (one live job). Except under standard, jobs '
  'without a key share one key.';
comment on column queues.max_running is 'Maximum number of running jobs; null for no limit.';
comment on column queues.rate_limit is
  'Maximum number of attempts started in any rate_interval; null for no limit.';
comment on column queues.rate_interval is 'Length of the sliding window of rate_limit.';
comment on column queues.group_limit is 'Maximum number of running jobs per group.';
comment on column queues.dead_group is
  'Effect of a dead job on its group: skip runs the next job, block stops the group.';
comment on column queues.notify is 'Whether idle consumers are notified of new jobs.';
comment on column queues.max_payload is 'Maximum payload size in bytes of JSON text.';
comment on column queues.paused is 'Whether the queue is paused.';
comment on column queues.created_at is 'When these settings took effect.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_queue_list(
  queues text[],
  limits integer[] default null,
  by_group boolean[] default null
)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if num_nulls(variadic queues) is distinct from 0 then
    raise exception 'queues must not be null or contain nulls' using errcode = '22023';
  end if;
  perform _check_arrays('{queues,limits,by_group}',
    array[_array_bounds(queues), _array_bounds(limits), _array_bounds(by_group)]);
end
$$;
comment on function _check_queue_list is 'Private: validates a list of queue names and patterns, and the arrays that parallel it.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_queue_name(queue text)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if queue is null then
    raise exception 'queue must not be null' using errcode = '22023';
  end if;
  if queue collate "C" !~ '^[A-Za-z0-9_.:/-]{1,100}$' then
    raise exception 'queue name is not valid'
      using errcode = '22023',
        detail = format('queue "%s"', left(queue, 200)),
        hint = 'A name has 1 to 100 bytes: ASCII letters, digits and _ - . : /';
  end if;
  if starts_with(queue collate "C", 'pgq.') then
    raise exception 'queue name is reserved'
      using errcode = '22023',
        detail = format('queue "%s"', queue),
        hint = 'Choose a name that does not start with "pgq.".';
  end if;
end
$$;
comment on function _check_queue_name is 'Private: rejects an invalid or reserved queue name.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_run_options(
  max_attempts integer,
  visibility_timeout interval,
  expires_in interval,
  retry_backoff text,
  retry_factor double precision,
  retry_delay interval,
  retry_max_delay interval,
  retry_jitter numrange
)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if max_attempts < 1 then
    raise exception 'max_attempts must be at least 1'
      using errcode = '22023', detail = format('max_attempts = %s', max_attempts);
  end if;
  if visibility_timeout is not null then
    perform _check_lease('visibility_timeout', visibility_timeout);
  end if;
  if expires_in is not null then
    perform _check_duration('expires_in', expires_in);
  end if;
  if num_nonnulls(retry_backoff, retry_factor, retry_delay, retry_max_delay, retry_jitter) = 0 then
    return;
  end if;
  if retry_delay is not null then
    perform _check_duration('retry_delay', retry_delay);
  end if;
  if num_nonnulls(retry_max_delay, retry_backoff) > 0 then
    perform _check_duration('retry_max_delay', retry_max_delay),
      _check_choice('retry_backoff', retry_backoff, '{fixed,linear,exponential}');
  end if;
  if not retry_factor between 1 and 1000 then
    raise exception 'retry_factor is out of range'
      using errcode = '22023',
        detail = format('retry_factor = %s', retry_factor),
        hint = 'The range is 1 to 1000.';
  end if;
  if retry_jitter is not null
    and not coalesce(lower(retry_jitter) >= 0 and upper(retry_jitter) <= 10, false)
  then
    raise exception 'retry_jitter is out of range'
      using errcode = '22023',
        detail = format('retry_jitter = %s', retry_jitter),
        hint = 'Use a range within [0,10], such as [0.8,1.2], or [1,1] for no jitter.';
  end if;
end
$$;
comment on function _check_run_options is 'Private: validates the lease, expiry and retry options of a job or queue. Null is accepted.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_settle_arrays(
  job_ids bigint[],
  tokens bigint[],
  others text[],
  names text[]
)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if job_ids is null or tokens is null then
    raise exception 'job_ids and tokens must not be null' using errcode = '22023';
  end if;
  perform _check_arrays(
    array['job_ids', 'tokens'] || names,
    array[_array_bounds(job_ids), _array_bounds(tokens)] || others);
  if array_position(job_ids, null) > 0 or array_position(tokens, null) > 0 then
    raise exception 'job_ids and tokens must not contain nulls' using errcode = '22023';
  end if;
end
$$;
comment on function _check_settle_arrays is 'Private: validates the arrays of a batch to settle.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _duration_option(options jsonb, key text, forever boolean default false)
returns interval
language plpgsql
stable
set search_path from current
as $$
declare
  duration interval;
begin
  if jsonb_typeof(options -> key) not in ('string', 'null') then
    raise exception '% must be a string such as "1 hour", got %', key, left(options ->> key, 50)
      using errcode = '22023';
  end if;
  begin
    duration := (options ->> key)::interval;
  exception when data_exception then
    raise exception '% is not a valid interval: "%"', key, left(options ->> key, 50)
      using errcode = '22023', hint = 'For example "1 hour". "infinity" requires PostgreSQL 17.';
  end;
  perform _check_duration(key, duration, forever);
  return _fixed_interval_or_inf(duration);
end
$$;
comment on function _duration_option is 'Private: returns the duration under a key of options, or null if there is none.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _fits(value jsonb, max_bytes integer)
returns boolean
language sql
immutable
return octet_length(value::text) <= max_bytes;
comment on function _fits is 'Private: returns whether the JSON text of a value has at most max_bytes bytes.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _is_number_between(value jsonb, low numeric, high numeric, whole boolean)
returns boolean
language sql
immutable
return case when jsonb_typeof(value) = 'number'
  then value::numeric between low and high and (not whole or value::numeric = trunc(value::numeric))
  else false end;
comment on function _is_number_between is 'Private: returns whether a JSON value is a number in a range, and an integer if whole.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _is_valid_duration(duration interval)
returns boolean
language sql
immutable
return duration between '0' and '9007199254740 ms'
  and date_part('epoch', duration) between 0 and 9007199254.74;
comment on function _is_valid_duration is 'Private: returns whether a duration is in range; see _check_duration.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _is_valid_priority(priority integer)
returns boolean
language sql
immutable
return priority between -32768 and 32767;
comment on function _is_valid_priority is 'Private: returns whether a priority is in range.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _is_valid_run_at(run_at timestamptz, clock timestamptz)
returns boolean
language sql
stable
return isfinite(run_at) and run_at <= clock + interval '9007199254740 ms';
comment on function _is_valid_run_at is 'Private: returns whether a run time is finite and at most 285 years after `clock`.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _is_valid_key(key text)
returns boolean
language sql
immutable
return octet_length(key) between 1 and 1000;
comment on function _is_valid_key is 'Private: returns whether a dedup key or group key has 1 to 1000 bytes.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _job_option_names()
returns text[]
language sql
immutable
return '{attempt, child_results, dedup_aligned, dedup_offset, external_id, keep_dead, keep_done,
  last_error, max_run_time, suspended}'::text[];
comment on function _job_option_names is 'Private: returns the keys that the `options` of a job may have.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _policy_frees_key_on_claim(policy text)
returns boolean
language sql
immutable
return policy in ('short', 'stately');
comment on function _policy_frees_key_on_claim is 'Private: returns whether a queue policy frees a key when its job is claimed.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _policy_serializes(policy text)
returns boolean
language sql
immutable
return policy in ('singleton', 'stately', 'exclusive');
comment on function _policy_serializes is 'Private: returns whether a queue policy runs one job per key at a time.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _role_capabilities()
returns table (grantee oid, capability text)
language sql
stable
set search_path from current
as $$
  select r.oid, a.capability
  from access_grant a
  join pg_roles r on r.oid = to_regrole(a.role)
  join pg_proc p on p.oid = to_regproc('schema_version')
  where case when a.table_oid = a.tableoid then a.role_oid = r.oid
    else has_function_privilege(r.oid, p.oid, 'execute')
      or not exists (select from aclexplode(p.proacl) x where x.grantee <> p.proowner)
    end
$$;
comment on function _role_capabilities is 'Private: returns the rows of access_grant whose role still exists.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _is_valid_headers(headers jsonb, max_bytes integer)
returns boolean
language sql
immutable
return jsonb_typeof(headers) = 'object' and _fits(headers, max_bytes);
comment on function _is_valid_headers is 'Private: returns whether headers are a JSON object of at most max_bytes bytes.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _is_valid_job(
  payload jsonb,
  headers jsonb,
  priority integer,
  delay interval,
  run_at timestamptz,
  max_payload integer,
  clock timestamptz
)
returns boolean
language sql
stable
return coalesce(_fits(payload, max_payload), false)
  and (headers is null or _is_valid_headers(headers, max_payload))
  and (priority is null or _is_valid_priority(priority))
  and (delay is null or _is_valid_duration(delay))
  and (run_at is null or _is_valid_run_at(run_at, clock));
comment on function _is_valid_job is 'Private: returns whether _check_job would accept these arguments.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _add_lane(
  lane_id bigint,
  ordered boolean default false,
  linked boolean default false
)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  insert into lane (id, ordered, linked)
  select lane_id, _add_lane.ordered, _add_lane.linked
  where not exists (
    select from _kept_lane(lane_id) l
    where (l.ordered or not _add_lane.ordered)
      and (l.linked or not _add_lane.linked));
end
$$;
comment on function _add_lane is 'Private: inserts a lane unless it exists with the given flags.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _advance_tail(
  lane_id bigint,
  last mark,
  horizon timestamptz,
  clock timestamptz,
  unfinished boolean
)
returns void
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
  oldest timestamptz;
  oldest_id bigint;
begin
  select j.run_at, j.id into oldest, oldest_id
  from job j
  where j.lane_id = _advance_tail.lane_id
    and j.lane_id > 0
    and (j.run_at, j.id) >= (last.tail, last.tail_id)
    and (j.run_at, j.id) < (last.head, last.head_id)
  order by j.run_at, j.id
  limit 1;
  if not found then
    oldest := last.head;
    oldest_id := last.head_id;
  end if;
  insert into mark (lane_id, head, head_id, tail, tail_id, made_at, sweep_at, busy)
  values (
    lane_id, last.head, last.head_id, least(oldest, horizon),
    case when oldest <= horizon then oldest_id else 0 end, clock,
    case when unfinished then '-infinity'
      else _now() + greatest(interval '1 second', 20 * (_now() - clock)) end,
    coalesce(last.busy, false)
  );
  delete from mark k
  where k.ctid = any (array(
    select m.ctid
    from mark m
    where m.lane_id = _advance_tail.lane_id
      and m.made_at < clock - interval '10 seconds'
    order by m.seq
    limit 1000
    for update skip locked
  ));
end
$$;
comment on function _advance_tail is 'Private: appends the watermark that ends a lane sweep, and prunes old watermarks.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _advance_watermarks(queue_id bigint)
returns void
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
  clock constant timestamptz := _now();
  lane record;
  horizon timestamptz;
  first_ready record;
  behind boolean;
begin
  for lane in
    select l.id, m.sweep_at, coalesce(first_job.passed, false) as passed,
      coalesce(m.head, '-infinity') as head,
      coalesce(m.head_id, 0) as head_id,
      coalesce(m.tail,
        (select case when min(v.created_at) <= clock then min(v.created_at) else '-infinity' end
         from queue v where v.id = _advance_watermarks.queue_id)) as tail,
      coalesce(m.tail_id, 0) as tail_id
    from (
      select distinct i.id from lane i
      where i.id between _first_lane(_advance_watermarks.queue_id)
        and _last_lane(_advance_watermarks.queue_id)
    ) l
    left join _watermark(l.id) m on m.head <= clock + interval '1 second'
    left join lateral (
      select j.lease_until is not null
        or j.expires_at <= clock
        or (j.run_at, j.id) > (coalesce(m.head, '-infinity'), coalesce(m.head_id, 0)) as passed
      from job j
      where j.lane_id = l.id
        and j.lane_id > 0
        and (j.run_at, j.id) >= (coalesce(m.head, '-infinity'), coalesce(m.head_id, 0))
        and j.run_at <= clock
      order by j.run_at, j.id
      limit 1
    ) first_job on true
    where (m.made_at is null or not m.made_at between clock - interval '50 ms' and clock)
      and (first_job.passed or m.busy)
  loop
    exit when not _lock_is_free(_import_lock_key(_advance_watermarks.queue_id));
    horizon := _producer_horizon(lane.id, greatest(lane.head, clock - interval '2 seconds'));
    select j.run_at, j.id, j.expires_at <= clock as expired into first_ready
    from job j
    where j.lane_id = lane.id
      and j.lane_id > 0
      and (j.run_at, j.id) >= (lane.head, lane.head_id)
      and j.run_at < horizon
      and j.lease_until is null
    order by j.run_at, j.id
    -- test point: watermark limit
    limit 1;
    if first_ready.expired then
      select x.run_at, x.id, x.expired into first_ready
      from (
        select e.run_at, e.id, e.expires_at <= clock as expired,
          e.lease_until is null and (e.expires_at is null or e.expires_at > clock) as ready,
          row_number() over (order by e.run_at, e.id rows unbounded preceding) as position
        from job e
        where e.lane_id = lane.id
          and e.lane_id > 0
          and (e.run_at, e.id) >= (first_ready.run_at, first_ready.id)
          and e.run_at < horizon
      ) x
      where x.ready or x.expired and x.position > _max_expired_run()
      limit 1;
    end if;
    behind := coalesce(first_ready.expired, false);
    if behind then
      perform set_config(_setting_name('behind'), 'on', true);
    end if;
    insert into mark (lane_id, head, head_id, tail, tail_id, made_at, sweep_at, busy)
    values (
      lane.id, coalesce(first_ready.run_at, horizon), coalesce(first_ready.id, 0), lane.tail,
      lane.tail_id, case when behind then clock - interval '100 ms' else clock end,
      coalesce(lane.sweep_at, clock), lane.passed
    );
  end loop;
end
$$;
comment on function _advance_watermarks is 'Private: advances the head of each lane of a queue in which claims have progressed.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _lane_lock_key(lane_id bigint)
returns bigint
language sql
stable
return lane_id # ('lane'::regclass::bigint << 31);
comment on function _lane_lock_key is 'Private: returns the key of the advisory lock that every open producer of a lane holds.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _time_bucket(instant timestamptz)
returns timestamptz
language sql
immutable
return date_bin('100 ms', instant, timestamptz '2000-01-01 00:00:00+00');
comment on function _time_bucket is 'Private: returns the start of the 100 ms bucket that contains an instant.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _kept_lane(lane_id bigint)
returns setof lane
language sql
stable
as $$
  select * from lane l where l.id = _kept_lane.lane_id and l.xmax = 0
$$;
comment on function _kept_lane is 'Private: returns the rows of a lane that cannot be removed before the transaction ends.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _lock_is_free(key bigint)
returns boolean
language sql
volatile
return pg_try_advisory_lock(key) and pg_advisory_unlock(key);
comment on function _lock_is_free is 'Private: returns whether no other session holds an advisory lock.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _next_job_id()
returns bigint
language sql
volatile
as $$
select case
  when current_setting(_setting_name('timeline'), true) <> '' then nextval('job_id_seq')
  when _handle_failover() is not null then nextval('job_id_seq')
end
$$;
comment on function _next_job_id is 'Private: returns a new job id to a caller that has not registered as a producer yet.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _register_producer(lane_id bigint)
returns timestamptz
language plpgsql
volatile
set search_path from current
as $$
declare
  known constant text[] := string_to_array(current_setting(_setting_name('lanes'), true), ',');
  lane constant bigint := case when cardinality(known) >= 16 then 0 else lane_id end;
  clock timestamptz := _now();
  bucket timestamptz;
begin
  if known && array[lane_id::text, '0'] then
    return clock;
  end if;
  if coalesce(current_setting(_setting_name('timeline'), true), '') = '' then
    perform _handle_failover();
  end if;
  loop
    bucket := _time_bucket(clock);
    -- test point: producer lock
    perform
      pg_advisory_xact_lock_shared(_lane_lock_key(lane)),
      pg_advisory_xact_lock_shared(_bucket_lock_key(lane, bucket)),
      set_config(_setting_name('lanes'), array_to_string(known || lane::text, ','), true);
    clock := _now();
    exit when _time_bucket(clock) = bucket;
  end loop;
  return clock;
end
$$;
comment on function _register_producer is 'Private: registers the transaction as a producer of a lane and returns a safe run_at.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _producer_horizon(lane_id bigint, since timestamptz)
returns timestamptz
language plpgsql
volatile
set search_path from current
as $$
declare
  current_bucket constant timestamptz := _time_bucket(_now());
  bucket timestamptz := _time_bucket(greatest(since, timestamptz '1970-01-01'));
begin
  if _no_open_producer(lane_id) then
    return greatest(since, current_bucket);
  end if;
  for i in 1..6000 loop
    exit when bucket >= current_bucket;
    exit when not (_lock_is_free(_bucket_lock_key(lane_id, bucket))
      and _lock_is_free(_bucket_lock_key(0, bucket)));
    bucket := bucket + interval '100 ms';
  end loop;
  return greatest(since, bucket);
end
$$;
comment on function _producer_horizon is 'Private: returns the time before which no producer of a lane can still commit a job. Time buckets before `since` are ignored.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _queue_tail(queue_id bigint, clock timestamptz)
returns timestamptz
language plpgsql
stable
set search_path from current
set enable_seqscan = off
set jit = off
as $$
begin
  return (
    select min(coalesce(m.tail, '-infinity'))
    from lane l
    left join _watermark(l.id) m on m.head <= clock + interval '1 second'
    where l.id between _first_lane(_queue_tail.queue_id) and _last_lane(_queue_tail.queue_id)
  );
end
$$;
comment on function _queue_tail is 'Private: returns a lower bound on run_at for all committed and uncommitted jobs of a queue.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _register_job_lanes(ids bigint[])
returns timestamptz
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  lane bigint;
begin
  for lane in
    select distinct j.lane_id from job j where j.id = any (ids) order by 1
  loop
    perform _register_producer(lane);
  end loop;
  return _now();
end
$$;
comment on function _register_job_lanes is 'Private: calls _register_producer for the lanes of the jobs and returns a safe run_at.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _remove_drained_lanes(queue_id bigint, n integer)
returns integer
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  ids bigint[];
  locked tid[];
begin
  ids := array(
    select l.id
    from (
      select i.id from lane i
      where i.id between _first_lane(queue_id) and _last_lane(queue_id)
        and i.id <> _lane_id(queue_id)
      group by i.id
    ) l
    left join _watermark(l.id) m on true
    where not exists (
      select from job j
      where j.lane_id = l.id
        and j.lane_id > 0
        and (j.run_at, j.id) >= (coalesce(m.tail, '-infinity'), coalesce(m.tail_id, 0))
      offset 0));
  if cardinality(ids) <= 8 then
    return 0;
  elsif exists (
    select from pg_stat_activity a
    where age(a.backend_xmin) > 10000 and (a.datname = current_database() or a.datid is null))
  then
    return 0;
  end if;

  -- Testing for producers here too spares them the duplicate row that a needless lock causes.
  ids := array(select u.id from unnest(ids) u (id) where _no_open_producer(u.id));
  -- test point: lane lock
  select array_agg(distinct x.id), array_agg(x.ctid) into ids, locked
  from (select l.id, l.ctid from lane l where l.id = any (ids) limit n for update skip locked) x;
  ids := array(select u.id from unnest(ids) u (id) where _no_open_producer(u.id));
  perform _add_lane(_lane_id(queue_id), l.ordered, l.linked)
  from lane l where l.ctid = any (locked) and (l.ordered or l.linked);
  with removed as (
    delete from lane l
    where l.ctid = any (locked)
      and l.id = any (ids)
      and not exists (select from job j where j.lane_id = l.id and j.lane_id > 0 offset 0)
    returning l.id
  )
  select array(select r.id from removed r) into ids;
  delete from mark k
  where k.ctid = any (array(
    select m.ctid from mark m where m.lane_id = any (ids) for update skip locked));
  return cardinality(ids);
end
$$;
comment on function _remove_drained_lanes is 'Private: removes up to n lanes of a queue that have no jobs, and returns the count.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _watermark(lane_id bigint)
returns setof mark
language sql
stable
as $$
  select * from mark k where k.lane_id = _watermark.lane_id order by k.seq desc limit 1
$$;
comment on function _watermark is 'Private: returns the current watermark of a lane, or no row if it has none.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _import_lock_key(queue_id bigint)
returns bigint
language sql
stable
return _lane_lock_key(-queue_id);
comment on function _import_lock_key is 'Private: returns the advisory lock key with which an import stops a queue''s heads.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _bucket_lock_key(lane_id bigint, instant timestamptz)
returns bigint
language sql
stable
return hashfloat8extended(date_part('epoch', _time_bucket(instant)), _lane_lock_key(lane_id));
comment on function _bucket_lock_key is 'Private: returns the advisory lock key for the producers of a lane in one time bucket.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _no_open_producer(lane_id bigint)
returns boolean
language sql
volatile
return _lock_is_free(_lane_lock_key(lane_id)) and _lock_is_free(_lane_lock_key(0));
comment on function _no_open_producer is 'Private: returns true only if no other transaction is a producer of a lane.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _producer_clock(lane_id bigint)
returns timestamptz
language sql
volatile
as $$
select case
  when case current_setting(_setting_name('lanes'), true)
    when '' then true
      -- test point: enqueue lock
      and pg_try_advisory_xact_lock_shared(_lane_lock_key(lane_id))
      and pg_try_advisory_xact_lock_shared(_bucket_lock_key(lane_id, statement_timestamp()))
      -- test point: enqueue bucket check
      and _time_bucket(_now()) = _time_bucket(statement_timestamp())
      and set_config(_setting_name('lanes'), lane_id::text, true) is not null
    when lane_id::text then true
  end then _now()
  else _register_producer(lane_id)
end
$$;
comment on function _producer_clock is 'Private: does the same as _register_producer, in a form that the planner inlines.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _channel(queue_id bigint)
returns text
language sql
stable
return format('pgq_%s_%s', 'queue'::regclass::oid::bigint, queue_id);
comment on function _channel is 'Private: returns the notification channel of a queue, pgq_<oid>_<queue id>.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _idle_lock_key(queue_id bigint)
returns bigint
language sql
stable
return queue_id # ('queue'::regclass::bigint << 31);
comment on function _idle_lock_key is 'Private: returns the key of the advisory lock that idle consumers of a queue hold.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _notify_if_idle(queue_id bigint)
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  for i in 1..3 loop
    if _no_idle_consumer(queue_id)
      or not (pg_try_advisory_lock_shared(_idle_lock_key(queue_id))
        and pg_advisory_unlock_shared(_idle_lock_key(queue_id)))
    then
      return;
    end if;
  end loop;
  if exists (
    select from queue q where q.id = _notify_if_idle.queue_id and q.current and q.notify)
  then
    perform pg_notify(_channel(queue_id), '');
  end if;
end
$$;
comment on function _notify_if_idle is 'Private: sends a notification if the queue has an idle consumer and notify is on.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _notify_job_queues(ids bigint[])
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
  queue_id bigint;
begin
  for queue_id in
    select distinct q.id
    from job j
    cross join lateral (select * from queue v where v.version = j.settings offset 0) q
    where j.id = any (ids)
      and (j.run_at < _now() + interval '1 minute'
        or j.awaited
          and (select c.max_running is not null from queue c where c.id = q.id and c.current))
  loop
    perform _notify_if_idle(queue_id);
  end loop;
end
$$;
comment on function _notify_job_queues is 'Private: notifies the idle consumers of those jobs that are due within a minute, or that no longer count toward max_running.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _no_idle_consumer(queue_id bigint)
returns boolean
language sql
volatile
return pg_try_advisory_lock(_idle_lock_key(queue_id))
  and pg_advisory_unlock(_idle_lock_key(queue_id));
comment on function _no_idle_consumer is 'Private: returns true only if no consumer of the queue is idle.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _add_error_details(id bigint, value jsonb)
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
  latest constant bigint := (
    select e.number from job_error e where e.job_id = id order by e.number desc limit 1);
  ids constant bigint[] := id || array(
    select e.job_id from job_error e where e.failed_job_id = id and e.failed_job_id <> e.job_id);
begin
  if _json_bytes(value) > 8192 then
    value := jsonb_build_object('omitted_bytes', _json_bytes(value));
  end if;
  update job_error e set details = value where e.job_id = any (ids) and e.number = latest;
end
$$;
comment on function _add_error_details is 'Private: stores details with a job''s latest error, and with a dead letter''s copy.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _copy_errors(old_id bigint, new_id bigint)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  insert into job_error (
    job_id, number, failed_job_id, failed_at, sweep_at, attempt, worker, error, details)
  select new_id, e.number, e.failed_job_id, e.failed_at, e.sweep_at, e.attempt, e.worker, e.error,
    e.details
  from job_error e
  where e.job_id = old_id
  on conflict do nothing;
end
$$;
comment on function _copy_errors is 'Private: gives a new job the error history of the job that it replaces.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _delete_done_job(job_id bigint)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  delete from done_job d where d.id = job_id;
  if not found then
    delete from done_job_legacy d where d.id = job_id;
  end if;
  return found;
end
$$;
comment on function _delete_done_job is 'Private: deletes a job''s history row, even an expired one. Returns whether it existed.';
end if;

create or replace function _delete_history(part regclass, today date)
returns bigint
language plpgsql
volatile
set search_path from current
set enable_seqscan = off
set enable_sort = off
set jit = off
as $$
declare
  allowed constant bigint := (_budget_left('history')).bytes;
  address tid;
  size bigint;
  taken tid[] := array[]::tid[];
  bytes bigint := 0::bigint;
  days bigint;
begin
  for address, size in execute format($sql$
    select ctid, pg_column_size(payload)::bigint + coalesce(pg_column_size(headers), 0)
      + coalesce(pg_column_size(progress), 0) + coalesce(pg_column_size(result), 0)
      + coalesce(pg_column_size(last_error), 0)
    from %s
    where (keep_until at time zone 'UTC')::date < $1
    order by (keep_until at time zone 'UTC')::date
    limit 100000$sql$, part) using today
  loop
    exit when bytes >= allowed;
    taken := taken || address;
    bytes := bytes + size;
  end loop;
  perform _spend_budget('history', cardinality(taken),
    case when cardinality(taken) < 100000 then bytes else allowed end);
  execute format($sql$
    with deleted as (
      delete from %s
      where ctid = any ($2) and ((keep_until at time zone 'UTC')::date < $1) is true
      returning keep_until
    )
    select count(distinct (keep_until at time zone 'UTC')::date) from deleted$sql$, part)
  into days using today, taken;
  return days;
end
$$;

comment on function _delete_history is 'Private: deletes up to 100,000 rows that expired before today from a history partition, and returns the number of days that they belonged to.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _expiry_days(part regclass)
returns daterange
language plpgsql
volatile
set search_path from current
set enable_seqscan = off
set enable_sort = off
set jit = off
as $$
declare
  first_day date;
  last_day date;
begin
  execute format(
    'select (select (keep_until at time zone ''UTC'')::date from %1$s order by 1 limit 1), '
    '(select (keep_until at time zone ''UTC'')::date from %1$s order by 1 desc limit 1)', part)
  into first_day, last_day;
  return case when first_day is not null then daterange(first_day, last_day, '[]') end;
end
$$;
comment on function _expiry_days is 'Private: returns the range of days (UTC) on which the rows of a history partition expire, or null if it is empty.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _history_row(e job, outcome text, result jsonb, done_at timestamptz)
returns setof done_job
language sql
stable
as $$
  select
    e.id, _queue_of(e.lane_id), _priority_of(e.lane_id), outcome,
    case when e.attempt > 1 and e.lease_until is not null then e.run_at
      when e.turn = _turn_holds_slot() and e.lease_until is null then _own_run_at(e)
      else coalesce(e.resume_at, e.run_at) end,
    e.enqueued_at, e.settings, e.token, e.attempt, e.max_attempts, e.worker, e.expires_at,
    e.redrives, e.dedup_key, e.group_key, e.parent_id, e.headers, e.payload, e.progress, result,
    e.last_error, done_at, done_at + e.keep_done,
    case when outcome = 'cancelled' then jsonb_strip_nulls(jsonb_build_object(
      'lease_end', e.lease_until,
      'keep_done', e.keep_done, 'expires_in', e.expires_in, 'on_dead', e.on_dead,
      'visibility_timeout', e.visibility_timeout, 'retry_backoff', e.retry_backoff,
      'retry_factor', e.retry_factor::numeric, 'retry_delay', e.retry_delay,
      'retry_max_delay', e.retry_max_delay, 'retry_jitter', e.retry_jitter,
      'had_prerequisites', nullif(e.linked and e.children is distinct from 0, false)))
      when e.visibility_timeout is null then jsonb_build_object('lease_end', e.lease_until)
      else jsonb_build_object(
        'lease_end', e.lease_until, 'visibility_timeout', e.visibility_timeout)
    end
$$;
comment on function _history_row is 'Private: returns the row of done_job that records an ended job.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _link_dead_letter(old_id bigint, letter_id bigint, reason text)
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
  latest bigint;
begin
  select coalesce(max(e.number), 0) + 1 into latest
  from job_error e
  where e.job_id = letter_id
  having bool_or(e.failed_job_id = old_id) is not true;
  if found then
    delete from job_error e where e.job_id = letter_id and e.number = latest - 19 and latest > 20;
    insert into job_error (job_id, number, failed_job_id, failed_at, sweep_at, error)
    values (letter_id, latest, old_id, _now(),
      case when latest = 1 then _now() + interval '1 minute' end, reason);
  end if;
end
$$;
comment on function _link_dead_letter is 'Private: ensures that a dead letter''s error history has an entry of the job that died.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _record_errors(ids bigint[], errors text[])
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
  clock constant timestamptz := _now();
  failed record;
  latest bigint;
begin
  for failed in
    select j.id, j.attempt, j.worker, _lease_end(j) as lease_end, j.last_error, (
      select e.number from job_error e where e.job_id = j.id order by e.number desc limit 1)
    from job j
    where j.id = any (ids)
  loop
    latest := coalesce(failed.number, 0) + 1;
    if latest = 1 and failed.last_error is not null then
      insert into job_error (job_id, number, failed_job_id, sweep_at, error)
      values (failed.id, 1, failed.id, clock + interval '1 minute', failed.last_error);
      latest := 2;
    elsif latest > 20 then
      delete from job_error e where e.job_id = failed.id and e.number = latest - 19;
    end if;
    insert into job_error (
      job_id, number, failed_job_id, failed_at, sweep_at, attempt, worker, error)
    values (
      failed.id, latest, failed.id, least(clock, failed.lease_end),
      case when latest = 1 then clock + interval '1 minute' end, failed.attempt, failed.worker,
      left(errors[width_bucket(failed.id, ids)], 8192));
  end loop;
end
$$;
comment on function _record_errors is 'Private: adds the current attempt of each job to its error history.';
end if;

create or replace function _sweep_errors(n integer)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  due constant bigint[] := array(
    select e.job_id from job_error e
    where e.sweep_at <= clock
    order by e.sweep_at
    limit n
    for update skip locked);
  gone bigint[];
begin
  if cardinality(due) = 0 then
    return false;
  end if;
  gone := array(
    select x.id from unnest(due) x (id)
    where not exists (select from _stored_job(x.id, clock) offset 0));
  delete from job_error e where e.job_id = any (gone);
  update job_error e
  set sweep_at = clock + greatest(least(4 * (clock - e.failed_at), '24 hours'), '10 minutes')
  where e.job_id = any (due) and e.number = 1;
  return cardinality(due) = n;
end
$$;

comment on function _sweep_errors is 'Private: checks up to n error histories, deletes those whose job is no longer stored, and returns whether more may be due.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _sweep_history()
returns bigint
language plpgsql
volatile
set search_path from current
set lock_timeout = '20 ms'
as $$
declare
  today constant date := (_now() at time zone 'UTC')::date;
  expired regclass[] := array(
    select c.oid::regclass
    from pg_inherits i
    join pg_class c on c.oid = i.inhrelid
    where i.inhparent = 'done_job_legacy'::regclass
      and c.relname ~ '^done_job_[0-9]{8}$'
      and c.relname < 'done_job_' || to_char(today, 'YYYYMMDD'));
  part regclass;
  days daterange;
  removed bigint := 0::bigint;
begin
  -- The read locks of concurrent sweeps would prevent each other's truncations.
  if not pg_try_advisory_xact_lock('done_job'::regclass::bigint << 31) then
    return removed;
  end if;
  for part in
    select i.inhrelid::regclass from pg_inherits i
    where i.inhparent = 'done_job_expiring'::regclass
  loop
    begin
      days := _expiry_days(part);
      if upper(days) <= today then
        expired := expired || part;
      elsif lower(days) < today then
        removed := removed + _delete_history(part, today);
      end if;
    exception when lock_not_available then
      null;
    end;
  end loop;

  foreach part in array expired loop
    begin
      continue when coalesce(pg_relation_size(part), 0) = 0;
      execute format('lock table %s in access exclusive mode', part);
      -- An ack may have written to the partition before the lock was granted. Legacy tables get no
      -- new rows.
      continue when pg_partition_root(part) is not null
        and (upper(_expiry_days(part)) <= today) is not true;
      execute format('truncate %1$s; analyze %1$s', part);
      removed := removed + 1;
    exception when lock_not_available or object_in_use then
      exit;
    end;
  end loop;
  return removed;
end
$$;
comment on function _sweep_history is 'Private: removes history that expired before today (UTC), and returns the number of days removed.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _cron_days(times bigint[], month_begins date)
returns bigint
language plpgsql
immutable
set search_path from current
as $$
declare
  last_day constant integer := (month_begins + interval '1 month')::date - month_begins;
  first_weekday constant integer := date_part('dow', month_begins)::integer;
  by_date bigint := times[3];
  by_weekday bigint := (times[5] & 127) * 34630287489 >> first_weekday << 1;
begin
  if times[3] >> 32 <> 0 then
    by_date := by_date
      | (((times[3] >> 32) & 1) << last_day)
      | ((times[3] >> 33) << (last_day
        - case (first_weekday + last_day - 1) % 7 when 6 then 1 when 0 then 2 else 0 end));
  end if;
  if times[5] >> 7 <> 0 then
    for week in 1..6 loop
      by_weekday := by_weekday | (
        (((times[5] >> (7 * week)) & 127) * 34630287489 >> first_weekday << 1)
        & (127::bigint << (case when week = 6 then last_day else 7 * week end - 6)));
    end loop;
  end if;
  return case when times[6] = 1 then by_date | by_weekday else by_date & by_weekday end
    & ((2::bigint << last_day) - 1);
end
$$;
comment on function _cron_days is 'Private: returns the days of a month that a cron expression matches, as a bit mask. times is the result of _parse_cron.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _cron_next_in_zone(times bigint[], timezone text, after timestamptz)
returns timestamptz
language plpgsql
stable
set search_path from current
as $$
declare
  hourly constant boolean := times[2] = 16777215;
  repeats constant boolean := times[7] = 1;
  wall timestamp := after at time zone timezone;
  second_pass constant timestamptz := wall at time zone timezone;
  run timestamptz;
  shift interval;
begin
  loop
    wall := _cron_next_local(times, wall);
    run := wall at time zone timezone;
    shift := run at time zone timezone - wall;
    if shift > interval '0' then
      run := _utc_offset_change(timezone, run - shift, run);
      if hourly then
        wall := run at time zone timezone - interval '1 minute';
        continue;
      end if;
    else
      shift := (run - interval '24 hours') at time zone timezone + interval '24 hours' - wall;
      if shift > interval '0'
        and (run - shift) at time zone timezone = wall
        and (run - shift > after or not repeats)
      then
        run := run - shift;
      end if;
    end if;
    exit when run > after or run is null;
  end loop;

  if repeats and second_pass > after then
    -- `after` is in the first pass of a repeated hour, so the second pass may match before `run`.
    wall := _utc_offset_change(timezone, after, second_pass) at time zone timezone
      - interval '1 minute';
    run := least(run, _cron_next_local(times, wall) at time zone timezone);
  end if;
  return run;
end
$$;
comment on function _cron_next_in_zone is 'Private: returns the next time at which a cron expression matches in a time zone, or null. times is the result of _parse_cron.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _cron_next_local(times bigint[], after timestamp)
returns timestamp
language plpgsql
immutable
set search_path from current
as $$
declare
  start constant timestamp := date_trunc('minute', after) + interval '1 minute';
  year integer := date_part('year', start)::integer;
  month integer := date_part('month', start)::integer;
  day integer := date_part('day', start)::integer;
  hour integer := date_part('hour', start)::integer;
  minute integer := _first_bit(times[1], date_part('minute', start)::integer);
  last_year constant integer := year + 40;
  found_day integer;
begin
  if minute is null or (times[2] >> hour) & 1 = 0 then
    hour := _first_bit(times[2], hour + 1);
    minute := _first_bit(times[1], 0);
  end if;
  if hour is null then
    day := day + 1;
    hour := _first_bit(times[2], 0);
  end if;
  while year <= last_year loop
    if (times[4] >> month) & 1 = 1 then
      found_day := _first_bit(_cron_days(times, make_date(year, month, 1)), day);
      if found_day is not null then
        if found_day > day then
          hour := _first_bit(times[2], 0);
          minute := _first_bit(times[1], 0);
        end if;
        return make_timestamp(year, month, found_day, hour, minute, 0);
      end if;
    end if;
    -- In later months, every day is after the start.
    day := 0;
    year := year + month / 12;
    month := month % 12 + 1;
  end loop;
  return null;
end
$$;
comment on function _cron_next_local is 'Private: returns the next local time at which a cron expression matches, or null. times is the result of _parse_cron.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _cron_value(word text, names text[])
returns integer
language sql
immutable
return case when word ~ '^[0-9]' then word::integer else array_position(names, word) - 1 end;
comment on function _cron_value is 'Private: converts a number or name in a cron field to its value, or null if unknown.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _first_bit(mask bigint, start integer)
returns integer
language sql
immutable
return case
  when mask >> start <> 0
    then start + bit_count((((mask >> start) & -(mask >> start)) - 1)::bit(64))::integer
end;
comment on function _first_bit is 'Private: returns the position of the lowest set bit at or after start, or null.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _named_zone(timezone text)
returns text
language sql
immutable
return case when timezone ~ '^(UTC|Etc/GMT[+-][0-9]{1,2})$' then timezone else ':' || timezone end;
comment on function _named_zone is 'Private: returns the argument of AT TIME ZONE that selects a zone of the time zone database.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _parse_cron(cron text)
returns bigint[]
language plpgsql
immutable
strict
set search_path from current
as $$
declare
  plain constant text := lower(translate(cron, E'\t\n\r', '   ') collate "C");
  fields text[] := array_remove(string_to_array(
    case btrim(plain)
      when '@yearly' then '0 0 1 1 *'
      when '@annually' then '0 0 1 1 *'
      when '@monthly' then '0 0 1 * *'
      when '@weekly' then '0 0 * * 0'
      when '@daily' then '0 0 * * *'
      when '@midnight' then '0 0 * * *'
      when '@hourly' then '0 * * * *'
      else plain
    end,
    ' '), '');
  masks bigint[];
begin
  if cardinality(fields) <> 5 then
    raise exception 'cron expression is not valid'
      using errcode = '22023',
        detail = format('"%s" has %s fields', left(cron, 200), cardinality(fields)),
        hint =
          'Use five fields (minute, hour, day of month, month, day of week), or @hourly, @daily, '
          '@midnight, @weekly, @monthly, @yearly or @annually. For seconds, use the argument '
          'every.';
  end if;
  for i in 1..5 loop
    if i in (3, 5) and fields[i] = '<question mark>' then
      fields[i] := '*';
    end if;
    masks[i] := _parse_cron_field(fields[i], i);
  end loop;
  return masks
    || (fields[3] not like '*%' and fields[5] not like '*%')::integer::bigint
    || (fields[1] like '*%' or masks[2] = 16777215)::integer::bigint;
end
$$;
comment on function _parse_cron is 'Private: parses a cron expression into five bit masks and two flags.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _parse_cron_field(field text, field_number integer)
returns bigint
language plpgsql
immutable
set search_path from current
as $$
declare
  lowest constant integer := (array[0, 0, 1, 1, 0])[field_number];
  highest constant integer := (array[59, 23, 31, 12, 7])[field_number];
  names constant text[] := case field_number
    when 4 then '{-,jan,feb,mar,apr,may,jun,jul,aug,sep,oct,nov,dec}'::text[]
    when 5 then '{sun,mon,tue,wed,thu,fri,sat}' end;
  mask bigint := 0::bigint;
  nth_weekdays bigint := 0::bigint;
  term text;
  span text;
  step integer;
  first integer;
  last integer;
begin
  foreach term in array string_to_array(field, ',') loop
    span := split_part(term, '/', 1);
    step := null;
    first := null;
    if term ~ '^([*]|([0-9]{1,2}|[a-z]{3})(-([0-9]{1,2}|[a-z]{3}))<question mark>)(/[0-9]{1,2})<question mark>$' then
      step := nullif(split_part(term, '/', 2), '')::integer;
      first := case when span = '*' then lowest
        else _cron_value(split_part(span, '-', 1), names) end;
      last := case
        when span like '%-%' then _cron_value(split_part(span, '-', 2), names)
        when span = '*' or step is not null then highest
        else first
      end;
    elsif field_number = 3 and term in ('l', 'lw') then
      mask := mask | (1::bigint << case term when 'l' then 32 else 33 end);
      continue;
    elsif field_number = 5 and term ~ '^([0-7]|sun|mon|tue|wed|thu|fri|sat)(#[1-5]|l)$' then
      nth_weekdays := nth_weekdays | (1::bigint << (
        7 * replace(right(term, 1), 'l', '6')::integer
        + _cron_value(rtrim(left(term, -1), '#'), names) % 7));
      continue;
    end if;
    if field_number = 5 and last = 0 and first > 0 then
      last := 7;
    end if;
    if not coalesce(
      first >= lowest
      and last between first and highest
      and coalesce(step, 1) between 1 and highest - lowest + 1,
      false)
    then
      raise exception 'cron expression is not valid'
        using errcode = '22023',
          detail = format('%s "%s"',
            (array['minute', 'hour', 'day of month', 'month', 'day of week'])[field_number],
            left(term, 200)),
          hint = format(
            'Use %s to %s%s, * for any, a list (1,3), a range (1-5) or a step (*/2, 1-5/2).%s',
            lowest, highest, ' or a name such as ' || names[2],
            case field_number
              when 3 then ' L is the last day, and LW the last day from Monday to Friday.'
              when 5 then ' fri#2 is the second Friday of the month, and friL the last.'
            end);
    end if;
    if step is null then
      mask := mask | (2::bigint << last) - (1::bigint << first);
    else
      for value in first..last by step loop
        mask := mask | (1::bigint << value);
      end loop;
    end if;
  end loop;
  return case when field_number = 5 then ((mask | (mask >> 7)) & 127) | nth_weekdays
    else mask end;
end
$$;
comment on function _parse_cron_field is 'Private: returns the values of one cron field as a bit mask. Bit n stands for value n.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _utc_offset_change(timezone text, since timestamptz, until timestamptz)
returns timestamptz
language plpgsql
stable
set search_path from current
as $$
declare
  before constant interval := since at time zone timezone - since at time zone 'UTC';
  middle timestamptz;
begin
  while until - since > interval '1 second' loop
    middle := since + date_trunc('second', (until - since) / 2);
    if middle at time zone timezone - middle at time zone 'UTC' = before then
      since := middle;
    else
      until := middle;
    end if;
  end loop;
  return until;
end
$$;
comment on function _utc_offset_change is 'Private: returns the time at which a time zone changes its UTC offset. There must be a change in (since, until].';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _expiry_errors(job_ids bigint[])
returns text[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return array(
    select coalesce((
      select format(
        'max_run_time of %s s exceeded', trim_scale(extract(epoch from r.max_run_time)))
      from run_limit r
      where r.job_id = j.id
        and r.token = j.token
        and r.deadline <= coalesce(_lease_end(j), _now())
    ), _expiry_error())
    from job j
    where j.id = any (job_ids)
    order by j.id);
end
$$;
comment on function _expiry_errors is 'Private: returns the errors of jobs whose leases have expired, in id order.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _queue_run_limit(queue_id bigint)
returns interval
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return (
    select _fixed_interval((o.value #>> '{}')::interval)
    from queue_option o
    where o.queue_id = _queue_run_limit.queue_id and o.name = 'max_run_time');
end
$$;
comment on function _queue_run_limit is 'Private: returns the max_run_time of a queue, or null.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _start_deadline(
  job_id bigint,
  old_token bigint,
  queue_limit interval,
  clock timestamptz
)
returns timestamptz
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  duration constant interval := coalesce(
    (select r.max_run_time from run_limit r
      where r.job_id = _start_deadline.job_id and r.token = 0),
    queue_limit);
begin
  if duration is null or current_setting(_setting_name('popping'), true) = 'on' then
    return null;
  end if;
  insert into run_limit (job_id, token, max_run_time, deadline, sweep_at)
  values (job_id, greatest(old_token, pg_sequence_last_value('epoch') << 32) + 1, duration,
    clock + duration, clock + interval '1 minute')
  on conflict do nothing;
  return clock + duration;
end
$$;
comment on function _start_deadline is 'Private: records and returns the deadline of the attempt that a claim is starting, or returns null if the job has no max_run_time.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _store_run_limit(job_ids bigint[], duration interval)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  perform _flag_side_rows(job_ids);
  insert into run_limit (job_id, token, max_run_time, sweep_at)
  select u.id, 0, duration, _now() + interval '1 minute'
  from unnest(job_ids) u (id)
  group by u.id
  on conflict (job_id, token) do update set max_run_time = excluded.max_run_time;
end
$$;
comment on function _store_run_limit is 'Private: gives jobs their own max_run_time.';
end if;

create or replace function _sweep_run_limits(n integer)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  due constant tid[] := array(
    select r.ctid from run_limit r
    where r.sweep_at <= clock
    order by r.sweep_at
    limit n
    for update skip locked);
  ended record;
begin
  if cardinality(due) = 0 then
    return false;
  end if;
  for ended in
    delete from run_limit r
    where r.ctid = any (due)
      and not exists (
        select from _stored_job(r.job_id, clock) j
        where (r.token = 0 and j.state <> 'acked') or (r.token = j.token and j.state = 'live')
        offset 0)
    returning r.job_id, r.token, r.deadline - r.max_run_time as started_at, exists (
      select from done_job d
      where d.id = r.job_id and d.keep_until > clock
        and (d.restore_data ->> 'lease_end')::timestamptz = r.deadline
      offset 0) as shortened
  loop
    if ended.shortened then
      perform _record_start(ended.job_id, ended.token, ended.started_at);
    end if;
  end loop;
  update run_limit r set sweep_at = clock + interval '6 hours' where r.ctid = any (due);
  return cardinality(due) = n;
end
$$;

comment on function _sweep_run_limits is 'Private: checks up to n rows of run_limit, deletes those whose attempt has ended or whose job is no longer stored, and returns whether more may be due.';

create or replace function _backlogged_groups(
  target queue,
  n integer,
  tail timestamptz,
  clock timestamptz
)
returns table (group_key text, large boolean)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return query
  select g.key, g.ready >= 100
  from (
    select r.group_key collate "C" as key, count(*) as ready,
      bool_or(r.turn <> _turn_holds_slot()) as needs_slot
    from (select distinct l.id from lane l
      where l.id between _first_lane(target.id) and _last_lane(target.id)) lane
    left join _watermark(lane.id) m on m.head <= clock
    cross join lateral (
      select lane.id as lane_id, j.run_at, j.group_key, j.turn
      from job j
      where j.lane_id = lane.id
        and j.lane_id > 0
        and (j.run_at, j.id) >= (coalesce(m.head, '-infinity'), coalesce(m.head_id, 0))
        and j.run_at <= clock
        and j.lease_until is null
      order by j.run_at, j.id
      limit n
    ) r
    where not _is_parked(r.turn)
    group by 1
    order by max(r.lane_id) desc, min(r.run_at)
  ) g
  where g.ready > target.group_limit
    or g.ready >= 100
    or exists (
      select from job h
      where _queue_of(h.lane_id) = target.id
        and h.group_key = g.key
        and h.turn = _turn_holds_slot()
        and h.run_at >= tail
        and (g.needs_slot or h.lease_until is not null or h.run_at > clock)
      offset 0)
    or exists (
      select from dead_job d
      where d.queue_id = target.id and d.group_key = g.key and d.blocks
      offset 0)
    or g.needs_slot and exists (
      select from job w
      where _queue_of(w.lane_id) = target.id
        and w.group_key = g.key
        and w.turn = _turn_parked_group()
      offset 0)
  limit 250;
end
$$;

comment on function _backlogged_groups is 'Private: returns up to 250 groups whose due jobs may be unable to run, in claim order.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _blocked_in_group(holder job)
returns boolean
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return exists (
    select from job j
    where _queue_of(j.lane_id) = _queue_of(holder.lane_id)
      and j.group_key = holder.group_key
      and j.turn = _turn_holds_slot()
      and j.run_at > _now()
      and (coalesce(j.resume_at, j.run_at), j.id)
        < (coalesce(holder.resume_at, holder.run_at), holder.id)
    offset 0
  ) or exists (
    select from dead_job d
    where d.queue_id = _queue_of(holder.lane_id) and d.group_key = holder.group_key and d.blocks
    offset 0
  );
end
$$;
comment on function _blocked_in_group is 'Private: returns whether a retried or released job must wait for another in its group. That is an earlier slot holder that is not yet due, or a blocking dead job.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _defer_group_unparks(target queue, n bigint default null)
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
  bound text collate "C";
  keys text[];
begin
  if n = 0 then
    return;
  elsif n is not null then
    with taken as (
      delete from group_sweep c
      where c.ctid = any (array(
        select x.ctid
        from group_sweep x
        where x.queue_id = target.id
        for update skip locked))
      returning c.group_key
    )
    select max(t.group_key) into bound from taken t;
  end if;
  -- Only parked and suspended jobs have an infinite run_at.
  perform
  from lane l
  cross join lateral (
    select from job j
    where j.lane_id = l.id and j.lane_id > 0 and (j.run_at, j.id) >= ('infinity', 0)
    order by j.run_at, j.id
    limit 1
  ) parked
  where l.id between _first_lane(target.id) and _last_lane(target.id)
  limit 1;
  if not found then
    return;
  end if;

  keys := array(
    with recursive line (key) as (
      (
        select j.group_key
        from job j
        where _queue_of(j.lane_id) = target.id
          and j.group_key >= coalesce(bound, '')
          and j.turn <> _turn_holds_slot()
        order by j.group_key
        limit 1
      )
      union all
      select x.group_key
      from line l
      cross join lateral (
        select j.group_key
        from job j
        where _queue_of(j.lane_id) = target.id
          and j.group_key > l.key
          and j.turn <> _turn_holds_slot()
        order by j.group_key
        limit 1
      ) x
    )
    select l.key from line l limit n + 1);
  if cardinality(keys) > n then
    insert into group_sweep (queue_id, writer, group_key)
    values (target.id, pg_current_xact_id()::text::bigint, keys[n + 1]);
    keys := keys[:n];
  end if;
  insert into passed_over (queue_id, group_key)
  select target.id, g.key
  from unnest(keys) g (key)
  where case when (select * from _has_parked_jobs(target.id, g.key))
    then _free_slots(target, g.key) > 0 or n is null and (
      select l.held_until is not null from _group_limits(target, g.key, _now()) l) end;
end
$$;
comment on function _defer_group_unparks is 'Private: records the groups that have both parked jobs and a free slot. If n is not null, it examines only the next n groups.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _excess_slot_holders(holders bigint[], slots integer)
returns bigint[]
language plpgsql
stable
set search_path from current
set enable_seqscan = off
as $$
begin
  return array(
    select x.id
    from (
      select j.id,
        row_number() over (order by coalesce(j.resume_at, j.run_at), j.id) as idx,
        count(j.lease_until)
          over (order by coalesce(j.resume_at, j.run_at) desc, j.id desc) as running_from_here
      from job j
      where j.id = any (holders)
    ) x
    where x.idx > slots and x.running_from_here = 0
    order by x.idx
  );
end
$$;
comment on function _excess_slot_holders is 'Private: returns the slot holders beyond a group''s limit that can be parked.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _free_slots(target queue, group_key text)
returns bigint
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  limits record;
begin
  select l.slots, l.allowance into limits from _group_limits(target, group_key, clock) l;
  if limits.allowance = 0 or exists (
    select from dead_job d
    where d.queue_id = target.id and d.group_key = _free_slots.group_key and d.blocks)
  then
    return 0::bigint;
  end if;
  return least(limits.allowance, case limits.slots when unlimited() then 250 else limits.slots - (
    select count(*)
    from job j
    where _queue_of(j.lane_id) = target.id
      and j.group_key = _free_slots.group_key
      and j.turn = _turn_holds_slot()
      and j.run_at >= _queue_tail(target.id, clock)
  ) end) - (
    select count(*)
    from job j
    where _queue_of(j.lane_id) = target.id
      and j.group_key = _free_slots.group_key
      and j.turn = _turn_unparked()
      and j.run_at <= clock
      and ((coalesce(j.resume_at, j.run_at), j.id) > (
        select coalesce(p.resume_at, p.run_at), p.id
        from job p
        where _queue_of(p.lane_id) = target.id
          and p.group_key = _free_slots.group_key
          and p.turn = _turn_parked_group()
          and (p.expires_at is null or p.expires_at > clock)
        order by coalesce(p.resume_at, p.run_at), p.id
        limit 1)) is not true
  );
end
$$;
comment on function _free_slots is 'Private: returns the number of a group''s slots not taken by holders or due unparked jobs. It returns 0 while the group is paused, exhausted or blocked by a dead job.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _group_is_due(
  queue_id bigint,
  key text,
  lane bigint,
  tail timestamptz,
  clock timestamptz
)
returns boolean
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return exists (
    select
    from (values (_turn_unparked(), '-infinity'), (_turn_queued(), tail)) state (turn, since)
    where (
      select j.lane_id = lane
      from job j
      where _queue_of(j.lane_id) = queue_id
        and j.group_key = key
        and j.turn = state.turn
        and j.turn <> _turn_holds_slot()
        and coalesce(j.resume_at, j.run_at) between state.since and clock
        and j.run_at <= clock
      order by coalesce(j.resume_at, j.run_at), j.id
      limit 1));
end
$$;
comment on function _group_is_due is 'Private: returns whether the first unparked or queued job of a group is due in a lane.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _group_lock_key(queue_id bigint, group_key text)
returns bigint
language sql
stable
return hashtextextended(group_key, queue_id # ('job'::regclass::bigint << 31));
comment on function _group_lock_key is 'Private: returns the key of the advisory lock under which a claim assigns a group''s slots.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _head_is_stalled(queue_id bigint, clock timestamptz)
returns boolean
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return exists (
    select
    from lane l
    cross join _watermark(l.id) m
    where l.id between _first_lane(_head_is_stalled.queue_id)
      and _last_lane(_head_is_stalled.queue_id)
      and exists (
        select from job j
        where j.id = m.head_id and j.group_key is not null and j.lease_until is null
        offset 0)
      and exists (
        select from mark k
        where k.lane_id = l.id
          and (k.head, k.head_id) = (m.head, m.head_id)
          and k.made_at < clock - interval '1 second'
        offset 0));
end
$$;
comment on function _head_is_stalled is 'Private: returns whether an unclaimed job of a group has been a lane''s head for a second.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _move_group_cursor(lane bigint, new_step bigint, key text)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  insert into group_cursor (lane_id, step, writer, group_key)
  values (lane, new_step, pg_current_xact_id()::text::bigint, key);
  if new_step % 64 = 0 then
    delete from group_cursor c
    where c.ctid = any (array(
      select x.ctid
      from group_cursor x
      where x.lane_id between _first_lane(_queue_of(lane)) and _last_lane(_queue_of(lane))
        and case when x.lane_id = lane then x.step < new_step
          else not exists (select from lane l where l.id = x.lane_id offset 0) end
      for update skip locked));
  end if;
end
$$;
comment on function _move_group_cursor is 'Private: records the last group that round robin visited in a lane.';
end if;

create or replace function _park_group_backlog(target queue, n integer)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  tail constant timestamptz := _queue_tail(target.id, clock);
  keys text[];
  are_large boolean[];
  changing boolean;
  slots integer;
  held boolean;
  changed boolean := false;
  backlog_key text;
  large boolean;
  lock_key bigint;
  holders bigint[];
  excess bigint[];
  locked bigint;
  contended integer := 0;
  max_locks constant integer := 16;
  locks_left integer := max_locks;
  free loose_end[] := array[]::loose_end[];
begin
  select array_agg(g.group_key), array_agg(g.large) into keys, are_large
  from _backlogged_groups(target, n, tail, clock) g;
  if keys is null then
    return false;
  end if;
  -- test point: park backlog lock
  changing := not _try_share_limits(target.id);
  select * into target from queue q where q.id = target.id and q.current;
  if not found then
    return false;
  end if;
  for backlog_key, large, slots, held in
    select g.key, g.is_large, l.slots, l.held_until is not null
    from unnest(keys, are_large) g (key, is_large)
    cross join lateral _group_limits(target, g.key, clock) l
  loop
    lock_key := _group_lock_key(target.id, backlog_key);
    continue when not _lock_is_free(lock_key);
    if held then
      continue when locks_left = 0 or not pg_try_advisory_xact_lock(lock_key);
      locks_left := locks_left - 1;
      changed := _hold_group(target, backlog_key, n) or changed;
      continue;
    end if;
    -- A group with unlimited slots is never full, and can have any number of holders.
    holders := case slots when unlimited() then '{}'
      else _slot_holders(target.id, backlog_key, clock) end;
    excess := '{}';
    if cardinality(holders) > slots and locks_left > 0
      and _excess_slot_holders(holders, slots) <> '{}'
    then
      continue when not pg_try_advisory_xact_lock(lock_key);
      locks_left := locks_left - 1;
      holders := _slot_holders(target.id, backlog_key, clock);
      excess := _excess_slot_holders(holders, slots);
    end if;
    perform
    from dead_job d
    where d.queue_id = target.id and d.group_key = backlog_key and d.blocks
    for share skip locked;
    if found then
      excess := _slot_holders(target.id, backlog_key, clock);
    elsif cardinality(holders) < slots then
      if not (large and locks_left > 0
        and _first_job_is_locked(target.id, backlog_key, tail, clock))
      then
        free := free || _slot_item(target.id, backlog_key);
        continue;
      end if;
      continue when not pg_try_advisory_xact_lock(lock_key);
      locks_left := locks_left - 1;
      insert into passed_over (queue_id, group_key) values (target.id, backlog_key);
    else
      -- test point: flag slot holders
      update job j
      set awaited = true
      where j.id = any (array(
        select x.id
        from job x
        where x.id = any (holders)
          and x.id <> all (excess)
          and (x.turn = _turn_holds_slot() or x.lease_until is not null)
        for no key update skip locked));
      get diagnostics locked = row_count;
      if locked < cardinality(holders) - cardinality(excess) then
        -- A large backlog hides other groups from claims: park it, and let maintenance recheck.
        contended := contended + 1;
        continue when not large and contended < 100 or locks_left = 0;
        continue when not pg_try_advisory_xact_lock(lock_key);
        locks_left := locks_left - 1;
        insert into passed_over (queue_id, group_key) values (target.id, backlog_key);
      end if;
    end if;
    -- A claim that took the group lock after the first test may not have seen a full group.
    continue when not _lock_is_free(lock_key);
    if _park_group_jobs(target, backlog_key, excess, n, tail, clock) then
      changed := true;
      if changing then
        insert into passed_over (queue_id, group_key) values (target.id, backlog_key);
      end if;
    end if;
  end loop;
  if cardinality(free) > 0 and _unpark_group_jobs(free) > 0 then
    changed := true;
  end if;
  perform _spend_locks(max_locks - locks_left);
  if changed then
    perform _record_progress(target.id);
  end if;
  return changed;
end
$$;

comment on function _park_group_backlog is 'Private: parks the due jobs of groups without a free slot, so that claims skip them. It handles up to n queued jobs per group and returns whether it parked or unparked any job.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _park_group_jobs(
  target queue,
  key text,
  excess bigint[],
  n integer,
  tail timestamptz,
  clock timestamptz
)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  -- test point: park group jobs
  update job j
  set turn = _turn_parked_group(), resume_at = coalesce(j.resume_at, j.run_at), run_at = 'infinity'
  where j.id = any (array(
      select x.id
      from job x
      where _queue_of(x.lane_id) = target.id
        and x.group_key = key
        and x.turn = _turn_queued()
        and coalesce(x.resume_at, x.run_at) >= tail
        and coalesce(x.resume_at, x.run_at) <= clock
        and x.run_at <= clock
        and x.lease_until is null
      order by coalesce(x.resume_at, x.run_at), x.id
      limit n
      for update skip locked
    ) || array(
      select x.id
      from job x
      where _queue_of(x.lane_id) = target.id
        and x.group_key = key
        and x.turn = _turn_unparked()
        and x.run_at <= clock
        and x.lease_until is null
      for update skip locked
    ) || array(
      select x.id
      from job x
      where x.id = any (excess)
        and x.turn = _turn_holds_slot()
        and x.run_at <= clock
        and x.lease_until is null
      for update skip locked
    ));
  return found;
end
$$;
comment on function _park_group_jobs is 'Private: parks the due jobs of one group and returns whether there were any.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _rotate_groups(
  target queue,
  lane bigint,
  n integer,
  excluded text[],
  tail timestamptz,
  clock timestamptz
)
returns text[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set enable_hashagg = off
set jit = off
as $$
declare
  origin group_cursor;
  bound text collate "C";
  wrapped boolean := false;
  groups text[] := array[]::text[];
  runnable boolean;
  skipped integer := 0;
begin
  select * into origin
  from group_cursor c where c.lane_id = lane order by c.step desc, c.writer desc limit 1;
  bound := coalesce(origin.group_key, '');
  <<search>>
  loop
    for bound, runnable in
      select * from _groups_below(
        target.id, target.group_limit, lane, bound, n + skipped, tail, clock)
    loop
      exit search when wrapped and bound < origin.group_key;
      if runnable and bound <> all (excluded)
        and pg_try_advisory_xact_lock(_group_lock_key(target.id, bound))
      then
        groups := groups || bound;
        exit search when cardinality(groups) = n;
      else
        skipped := skipped + 1;
        exit search when skipped = 500;
      end if;
    end loop;
    continue when found;
    exit when wrapped;
    wrapped := true;
    -- Any suffix makes the highest key an exclusive upper bound.
    bound := greatest((
      select j.group_key from job j
      where _queue_of(j.lane_id) = target.id
        and j.group_key is not null
        and j.turn <> _turn_holds_slot()
      order by j.group_key desc
      limit 1
    ), (
      select j.group_key from job j
      where _queue_of(j.lane_id) = target.id
        and j.group_key is not null
        and j.turn = _turn_holds_slot()
        and j.run_at >= tail
      order by j.group_key desc
      limit 1
    )) || '+';
  end loop;
  bound := case when skipped = 500 then bound else groups[cardinality(groups)] end;
  if bound is not null then
    perform _move_group_cursor(lane, coalesce(origin.step + 1, 0), bound);
  end if;
  return groups;
end
$$;
comment on function _rotate_groups is 'Private: locks and returns the next n runnable groups of a lane in round-robin order, other than those in `excluded`, and moves the lane''s cursor past them.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _slot_item(queue_id bigint, group_key text)
returns loose_end
language sql
immutable
return row(0, queue_id, null, group_key, true)::loose_end;
comment on function _slot_item is 'Private: returns a cleanup item for one free slot of a group, for _unpark_group_jobs.';
end if;

create or replace function _suspend_job(job_id bigint)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  items loose_end[];
begin
  update job j
  set resume_at = _time_to_resume(j, clock),
    run_at = 'infinity',
    turn = case when j.turn is not null then _turn_queued() end,
    waits_for = null
  where j.id = job_id
    and j.lease_until is null
    and (j.run_at < 'infinity' or _is_parked(j.turn))
  returning array[_cleanup_item(j.id, j.lane_id, null, j.group_key, j.awaited)] into items;
  if found then
    perform _unpark_group_jobs(items);
  end if;
  return items is not null;
end
$$;

comment on function _suspend_job is 'Private: suspends a job. Returns false if it is running, suspended or gone.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _unpark_group_jobs(items loose_end[])
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  queue_ids bigint[];
  keys text[];
  slots bigint[];
  ids bigint[];
  stamp timestamptz;
begin
  select array_agg(g.queue_id), array_agg(g.group_key),
    array_agg(case
      when q.group_limit = 1 and not exists (
        select from group_setting s
        where s.queue_id = g.queue_id and s.group_key = g.group_key and s.group_limit > 1
        offset 0)
      then g.ended
      else greatest(g.ended, _free_slots(q, g.group_key)) end)
  into queue_ids, keys, slots
  from (
    select e.queue_id, e.group_key, count(*) as ended
    from unnest(items) e
    where e.awaited and e.group_key is not null
    group by e.queue_id, e.group_key
  ) g
  cross join lateral (select * from queue v where v.id = g.queue_id and v.current offset 0) q;
  ids := array(
    select x.id
    from unnest(queue_ids, keys, slots) g (queue_id, group_key, slots)
    cross join lateral (
      select j.id
      from job j
      where _queue_of(j.lane_id) = g.queue_id
        and j.group_key = g.group_key
        and j.turn = _turn_parked_group()
        and (j.expires_at is null or j.expires_at > clock)
      order by coalesce(j.resume_at, j.run_at), j.id
      limit g.slots
      for no key update skip locked
    ) x
  );
  if cardinality(ids) < (select sum(p) from unnest(slots) p) then
    insert into passed_over (queue_id, group_key)
    select g.queue_id, g.group_key
    from unnest(queue_ids, keys, slots) g (queue_id, group_key, slots)
    where g.slots > (
        select count(*) from job j
        where j.id = any (ids) and j.group_key = g.group_key and _queue_of(j.lane_id) = g.queue_id)
      and exists (
        select from job j
        where _queue_of(j.lane_id) = g.queue_id
          and j.group_key = g.group_key
          and j.turn = _turn_parked_group()
          and j.id <> all (ids)
        offset 0);
  end if;
  if cardinality(ids) > 0 then
    stamp := _register_job_lanes(ids);
    update job j set run_at = stamp, turn = _turn_unparked(), awaited = true
    where j.id = any (ids);
    perform _notify_job_queues(ids);
  end if;
  return cardinality(ids)::bigint;
end
$$;
comment on function _unpark_group_jobs is 'Private: unparks the next jobs of the groups named in items and returns their number.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _groups_below(
  queue_id bigint,
  slots integer,
  lane bigint,
  bound text,
  n integer,
  tail timestamptz,
  clock timestamptz
)
returns table (key text, runnable boolean)
language sql
stable
as $$
  with recursive line (key, due, idx) as (
    select bound collate "C", false, 0
    union all
    select x.group_key, x.due, l.idx + 1
    from line l
    cross join lateral (
      select j.group_key, j.run_at <= clock and j.lane_id = lane as due
      from job j
      where _queue_of(j.lane_id) = _groups_below.queue_id
        and j.group_key < l.key
        and j.turn <> _turn_holds_slot()
      order by j.group_key desc
      limit 1
    ) x
    where l.idx < n
  ), holding (key, idx) as (
    select bound collate "C", 0
    union all
    select x.group_key, l.idx + 1
    from holding l
    cross join lateral (
      select h.group_key
      from job h
      where _queue_of(h.lane_id) = _groups_below.queue_id
        and h.group_key < l.key
        and h.group_key >= coalesce((select e.key from line e where e.idx = n), '')
        and h.turn = _turn_holds_slot()
        and h.run_at >= tail
      order by h.group_key desc
      limit 1
    ) x
    where l.idx < n
  )
  select g.key,
    (not g.holds or (
      select own.slots = unlimited() or not exists (
        select from job h
        where _queue_of(h.lane_id) = _groups_below.queue_id
          and h.group_key = g.key
          and h.turn = _turn_holds_slot()
          and h.run_at >= tail
          and (h.lease_until is not null or h.run_at > clock)
        offset own.slots - 1)
      from coalesce((
        select s.group_limit from group_setting s
        where s.queue_id = _groups_below.queue_id and s.group_key = g.key), slots) own (slots)))
    and (g.due
      or g.holds and exists (
        select from job h
        where _queue_of(h.lane_id) = _groups_below.queue_id
          and h.group_key = g.key
          and h.turn = _turn_holds_slot()
          and h.run_at between tail and clock
          and h.lease_until is null
          and h.lane_id + 0 = lane
        offset 0)
      or _group_is_due(_groups_below.queue_id, g.key, lane, tail, clock))
    and not exists (
      select from dead_job d
      where d.queue_id = _groups_below.queue_id and d.group_key = g.key and d.blocks
      offset 0)
  from (
    select u.key, bool_or(u.due) as due, bool_or(u.holds) as holds
    from (
      select l.key, l.due, false as holds from line l where l.idx > 0
      union all
      select l.key, false, true from holding l where l.idx > 0
    ) u
    group by u.key
    order by u.key desc
    limit n
  ) g
$$;
comment on function _groups_below is 'Private: returns the next n groups with keys below `bound`, in descending order, and whether each has a free slot and a due job in the lane.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _align_window(job_id bigint, length interval, shift interval)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  opened record;
begin
  select k.row_id, date_bin(length, j.enqueued_at + length, 'epoch'::timestamptz + shift) as ends
  into opened
  from job j
  cross join lateral _key_row(_queue_of(j.lane_id), j.dedup_key) k
  where j.id = job_id and k.until = j.enqueued_at + length;
  update dedup d
  set until = opened.ends,
    sweep_at = date_bin('1 minute', opened.ends, 'epoch') + interval '1 minute'
  where d.ctid = opened.row_id;
end
$$;
comment on function _align_window is 'Private: ends the dedup window that a job has just opened at the next multiple of its length, counted from the Unix epoch plus `shift`.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _assign_external_id(queue_id bigint, external_id text, job_id bigint)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
begin
  update job_external_id x
  set job_id = job_id, sweep_at = _now() + interval '1 minute'
  where x.external_id = external_id collate "C" and x.queue_id = queue_id;
end
$$;
comment on function _assign_external_id is 'Private: records the job of an external id that the caller has reserved.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _assign_key(
  queue_id bigint,
  key text,
  job_id bigint,
  since timestamptz,
  dedup_for interval
)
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
  ends constant timestamptz := since + _fixed_interval(dedup_for);
begin
  update dedup d
  set job_id = _assign_key.job_id,
    until = case when d.until > since then d.until else ends end,
    sweep_at = case
      when d.until > since then d.sweep_at
      when ends is null then _keep_key_until(_assign_key.job_id, d.sweep_at)
      else date_bin('1 minute', ends, 'epoch') + interval '1 minute'
    end
  where d.ctid = (select k.row_id from _key_row(_assign_key.queue_id, _assign_key.key) k);
end
$$;
comment on function _assign_key is 'Private: records the job that holds a dedup key, and opens its window at `since`.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _assign_keys(
  queue_id bigint,
  job_ids bigint[],
  keys text[],
  holders bigint[],
  indexes bigint[]
)
returns table (ordinal bigint, job_id bigint, outcome text)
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
  new_keys constant text[] := _array_select(keys, indexes);
  ctids tid[];
  ids bigint[];
begin
  update job j
  set dedup_key = new_keys[width_bucket(j.id, job_ids)]
  where j.id = any (job_ids) and new_keys[width_bucket(j.id, job_ids)] is not null;
  select array_agg(k.row_id order by k.row_id), array_agg(u.job_id order by k.row_id)
  into ctids, ids
  from unnest(job_ids, new_keys) u (job_id, key)
  cross join lateral _key_row(_assign_keys.queue_id, u.key) k;
  update dedup d
  set job_id = ids[width_bucket(d.ctid, ctids)],
    until = null,
    sweep_at = _keep_key_until(ids[width_bucket(d.ctid, ctids)], d.sweep_at)
  where d.ctid = any (ctids);

  return query
  select u.ordinal,
    coalesce(
      u.holder, n.job_id, first_value(n.job_id) over (partition by u.key order by u.ordinal)),
    case when n.job_id is null then 'existing' else 'inserted' end
  from unnest(holders, keys) with ordinality u (holder, key, ordinal)
  left join unnest(job_ids, indexes) n (job_id, ordinal) on n.ordinal = u.ordinal
  order by u.ordinal;
end
$$;
comment on function _assign_keys is 'Private: assigns dedup keys to newly inserted jobs and returns the result of enqueue_many.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _debounce_run_at(
  clock timestamptz,
  quiet interval,
  deadline timestamptz,
  old_run_at timestamptz
)
returns timestamptz
language sql
immutable
return case when least(clock + quiet, deadline) > clock then least(clock + quiet, deadline)
  else least(clock, old_run_at) end;
comment on function _debounce_run_at is 'Private: returns the end of the quiet period or the deadline, whichever is earlier.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _delete_for_replace(job_id bigint)
returns job
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  deleted job;
begin
  delete from job j
  where j.id = _delete_for_replace.job_id and j.lease_until is null
  returning j.* into deleted;
  if deleted.linked
    and exists (select from link l where l.job_id = _delete_for_replace.job_id and l.child)
  then
    -- Put the job back. The check needed the row lock, which excludes concurrent new children.
    insert into job overriding system value values (deleted.*);
    return null;
  end if;
  if deleted.token > 0 or _has_side_rows(deleted) then
    perform _reset_side_rows(array[deleted.id], options => _has_side_rows(deleted));
  end if;
  return case when deleted.id is not null then _reset_steps(deleted) end;
end
$$;
comment on function _delete_for_replace is 'Private: deletes and returns a job that is about to be replaced. Returns nulls if the job is running, has children or no longer exists.';
end if;

create or replace function _external_id_holder(queue_id bigint, external_id text)
returns bigint
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  clock constant timestamptz := _now();
  holder bigint := (
    select x.job_id from job_external_id x
    where x.external_id = external_id collate "C" and x.queue_id = queue_id
    order by x.number desc limit 1);
begin
  while holder is not null loop
    exit when exists (select from _stored_job(holder, clock));
    holder := nullif(greatest(_successor(holder), holder), holder);
  end loop;
  return holder;
end
$$;

comment on function _external_id_holder is 'Private: returns the live, dead or done job that an external id names, or null.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _forward_external_ids(old_id bigint, new_id bigint)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  insert into job_external_id (queue_id, job_id, number, created_at, external_id)
  select x.queue_id, new_id, x.number + 1, _now(), x.external_id
  from job_external_id x
  where x.job_id = old_id
  on conflict do nothing;
end
$$;
comment on function _forward_external_ids is 'Private: makes the external ids of a deleted job name the job that succeeds it.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _jobs_with_external_id(external_id text)
returns bigint[]
language plpgsql
stable
strict
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
begin
  return array(
    select distinct u.id
    from job_external_id x, unnest(array[x.job_id, _successor(x.job_id)]) u (id)
    where x.external_id = external_id collate "C" and u.id is not null);
end
$$;
comment on function _jobs_with_external_id is 'Private: returns the jobs of all queues that an external id names or has named.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _keep_key_until(job_id bigint, sweep_at timestamptz)
returns timestamptz
language sql
volatile
return case
  when (sweep_at is not null or job_id % 101 = 0)
    and current_setting('transaction_isolation') = 'read committed'
  then date_bin('1 minute', _now(), 'epoch') + interval '2 minutes'
end;
comment on function _keep_key_until is 'Private: returns sweep_at for a key without a window that job_id takes. It is null unless the row is to outlive the job; see table dedup.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _key_row(queue_id bigint, key text)
returns table (row_id tid, job_id bigint, until timestamptz, touched boolean)
language sql
stable
as $$
  select d.ctid, d.job_id, d.until, d.xmax <> '0' and d.xmax <> d.xmin
  from dedup d
  where d.queue_id = _key_row.queue_id
    and d.key >= _key_row.key collate "C"
    and d.key <= _key_row.key collate "C"
  -- test point: dedup key order
  order by d.key desc limit 1;
$$;
comment on function _key_row is 'Private: returns the row of a dedup key, if there is one.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _last_replacement(
  queue_id bigint,
  key text,
  out row_id tid,
  out calls bigint,
  out job_id bigint,
  out job_row text,
  out timing text,
  out deferred boolean
)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  select r.ctid, r.calls, r.job_id, r.job_row,
    (select r.timing from job j where j.ctid = r.job_row::tid), r.settings is not null
  into row_id, calls, job_id, job_row, timing, deferred
  from replacement r
  where r.xact = pg_current_xact_id_if_assigned()::text::bigint
    and r.queue_id = _last_replacement.queue_id
    and r.key = _last_replacement.key collate "C"
  order by r.seq desc limit 1;
end
$$;
comment on function _last_replacement is 'Private: describes the transaction''s last row of replacement for a key, if any.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _record_replacement(job_id bigint, calls bigint, timing text)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  insert into replacement (queue_id, key, calls, job_id, job_row, timing)
  select _queue_of(j.lane_id), j.dedup_key, calls, j.id, j.ctid::text, timing
  from job j
  where j.id = job_id and current_setting('session_replication_role') <> 'replica';
end
$$;
comment on function _record_replacement is 'Private: records that a trigger has just replaced a job; see table replacement.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _release_keys(items loose_end[], undone boolean)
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
  clock constant timestamptz := _now();
  kept tid[];
  unused tid[];
begin
  if undone then
    update replacement r
    set settings = null
    where r.ctid = any (array(
      select l.row_id
      from unnest(items) e
      cross join lateral _last_replacement(e.queue_id, e.dedup_key) l
      where l.job_id = e.job_id));
  end if;
  select array_agg(x.ctid) filter (where x.keep), array_agg(x.ctid) filter (where not x.keep)
  into kept, unused
  from unnest(items) e
  cross join lateral _key_row(e.queue_id, e.dedup_key) r
  cross join lateral (
    select k.ctid, (k.until is null and k.sweep_at > clock) is true as keep
    from dedup k
    where k.ctid = r.row_id
      and k.job_id = e.job_id
      and (undone or k.until is null or k.until <= clock)
    for update skip locked
  ) x;
  if kept is not null then
    update dedup d set job_id = _no_job() where d.ctid = any (kept);
  end if;
  if unused is not null then
    delete from dedup d where d.ctid = any (unused);
  end if;
end
$$;
comment on function _release_keys is 'Private: releases the dedup keys of deleted jobs.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _reserve_external_id(queue_id bigint, external_id text)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  existing record;
begin
  loop
    select x.job_id,
      case when x.job_id <> _no_job() then _external_id_holder(queue_id, external_id) end as holder
    into existing
    from job_external_id x
    where x.external_id = external_id collate "C" and x.queue_id = queue_id and x.number = 1;
    if not found then
      insert into job_external_id (queue_id, job_id, number, created_at, external_id)
      values (queue_id, _no_job(), 1, _now(), external_id)
      on conflict do nothing;
      exit when found;
    else
      exit when existing.job_id = _no_job() or existing.holder is not null;
      -- `is not distinct from` keeps the planner from using the index on job_id.
      perform from job_external_id x
      where x.external_id = external_id collate "C" and x.queue_id = queue_id and x.number = 1
        and x.job_id is not distinct from existing.job_id
      for update;
      continue when not found;
      delete from job_external_id x
      where x.external_id = external_id collate "C" and x.queue_id = queue_id;
    end if;
  end loop;
  return existing.holder;
end
$$;
comment on function _reserve_external_id is 'Private: reserves an external id and returns null, or returns the job that it names.';
end if;

create or replace function _reserve_key(
  queue_id bigint,
  key text,
  to_replace boolean,
  windowed boolean
)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  waited boolean := false;
  existing record;
  held boolean;
begin
  loop
    select * into existing from _key_row(queue_id, key);
    if found and (
      waited or not existing.touched or existing.job_id = _no_job()
      or windowed and existing.until is not null)
    then
      if to_replace or existing.job_id = _no_job() then
        perform from dedup d where d.ctid = existing.row_id and d.job_id = existing.job_id
        for update;
        continue when not found;
        exit when existing.job_id = _no_job();
      end if;
      held := existing.until > _now();
      if held is null then
        held := case when to_replace then exists (select from job j where j.id = existing.job_id)
          else _can_run(existing.job_id) end;
      end if;
      if held then
        return existing.job_id;
      end if;
      update dedup d set job_id = _no_job()
      where d.ctid = existing.row_id and d.job_id = existing.job_id;
    else
      insert into dedup (queue_id, key, job_id)
      values (_reserve_key.queue_id, _reserve_key.key, _no_job())
      on conflict do nothing;
      waited := true;
    end if;
    exit when found;
  end loop;
  return null;
end
$$;

comment on function _reserve_key is 'Private: reserves a dedup key and returns null, or returns the job that holds the key.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _reserve_keys(
  queue_id bigint,
  keys text[],
  replacing boolean,
  windowed boolean
)
returns table (item bigint, holder bigint, is_new boolean)
language plpgsql
volatile
set search_path from current
as $$
declare
  taken text[];
  holders bigint[];
begin
  select array_agg(k.key), array_agg(_reserve_key(queue_id, k.key, replacing, windowed => windowed))
  into taken, holders
  from (select distinct u.key collate "C" as key from unnest(keys) u (key) order by 1) k
  where k.key is not null;
  return query
  select u.ordinal, k.holder,
    k.holder is null
      and (u.key is null or u.ordinal = min(u.ordinal) over (partition by u.key))
  from unnest(keys) with ordinality u (key, ordinal)
  left join unnest(taken, holders) k (key, holder) on k.key = u.key
  order by k.holder, u.ordinal;
end
$$;
comment on function _reserve_keys is 'Private: reserves the dedup keys of a batch and returns the holder of each item''s key.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _sweep_external_ids(n integer)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  due record;
  checked integer := 0;
begin
  for due in
    select x.queue_id, x.external_id from job_external_id x
    where x.sweep_at <= clock
    order by x.sweep_at
    limit n
    for update skip locked
  loop
    checked := checked + 1;
    if _external_id_holder(due.queue_id, due.external_id) is null then
      delete from job_external_id x
      where x.external_id = due.external_id and x.queue_id = due.queue_id;
    else
      update job_external_id x
      set sweep_at = clock + greatest(least(4 * (clock - x.created_at), '24 hours'), '10 minutes')
      where x.external_id = due.external_id and x.queue_id = due.queue_id and x.number = 1;
    end if;
  end loop;
  return found and checked = n;
end
$$;
comment on function _sweep_external_ids is 'Private: checks up to n external ids, deletes those whose job is no longer stored, and returns whether more may be due.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _sweep_keys(queue_id bigint, n integer, whole boolean)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  watermark_id constant bigint := _key_cursor_id(queue_id);
  start timestamptz;
  rest timestamptz;
  due tid[];
begin
  select k.head into start from _watermark(watermark_id) k;
  if whole or start is null or start > clock then
    start := '-infinity';
  end if;
  due := array(
    select x.ctid from dedup x
    where x.queue_id = _sweep_keys.queue_id and x.sweep_at between start and clock
    order by x.sweep_at
    limit n
    for update skip locked
  );
  if cardinality(due) > 0 then
    update dedup d
    set sweep_at = null
    where d.ctid = any (due)
      and d.until is null
      and exists (select from job j where j.id = d.job_id offset 0);
    delete from dedup d where d.ctid = any (due);
    select x.sweep_at into rest
    from dedup x
    where x.queue_id = _sweep_keys.queue_id and x.sweep_at between start and clock
    order by x.sweep_at
    limit 1;
    insert into mark (lane_id, head, head_id, tail, tail_id, made_at, sweep_at, busy)
    values (watermark_id, coalesce(rest, clock), 0, coalesce(rest, clock), 0, clock, clock, false);
    delete from mark k
    where k.ctid = any (array(
      select m.ctid
      from mark m
      where m.lane_id = watermark_id and m.made_at < clock - interval '10 seconds'
      order by m.seq
      limit 1000
      for update skip locked
    ));
  end if;
  return cardinality(due)::bigint;
end
$$;
comment on function _sweep_keys is 'Private: visits up to n dedup keys whose sweep_at has passed, and returns the count. It deletes them, except that a live job keeps a key without a window.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _take_free_key(queue_id bigint, key text)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  existing record;
  id bigint;
begin
  select k.row_id, k.job_id into existing from _key_row(queue_id, key) k;
  if not found then
    id := _next_job_id();
    insert into dedup (queue_id, key, job_id, sweep_at)
    values (_take_free_key.queue_id, _take_free_key.key, id, _keep_key_until(id, null))
    on conflict do nothing;
  elsif existing.job_id = _no_job() then
    id := _next_job_id();
    update dedup d
    set job_id = id, until = null, sweep_at = _keep_key_until(id, d.sweep_at)
    where d.ctid = existing.row_id and d.job_id = _no_job();
  end if;
  return case when found then id end;
end
$$;
comment on function _take_free_key is 'Private: assigns a free dedup key, without a window, to a new job id and returns the id. Returns null if the key may be held; the caller then uses _resolve_key.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _transfer_key(queue_id bigint, key text, holder bigint)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  if exists (
    select from _key_row(queue_id, key) k where k.job_id = holder and k.until > _now())
  then
    return null;
  end if;
  if not exists (select from job j where j.id = holder) then
    return false;
  end if;
  update dedup d
  set job_id = _no_job()
  where d.ctid = (select k.row_id from _key_row(_transfer_key.queue_id, _transfer_key.key) k)
    and d.job_id = holder;
  return found;
end
$$;
comment on function _transfer_key is 'Private: takes a dedup key from a live job and reserves it for a new job. Returns false if the job or key no longer exists, and null if the key''s window is open.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _was_claimed(job_id bigint)
returns boolean
language plpgsql
stable
set search_path from current
set enable_seqscan = off
set jit = off
as $$
begin
  return exists (
    select from job j
    where j.id = _was_claimed.job_id and (_has_started(j.token) or j.lease_until is not null));
end
$$;
comment on function _was_claimed is 'Private: returns whether a job is running or has started.';
end if;

create or replace function _add_dependencies(ids bigint[], depends_on bigint[])
returns void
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
  clock constant timestamptz := _now();
  others constant bigint[] := _require_live_jobs(depends_on);
  lane bigint;
  wrong record;
begin
  select j.id, o.id as on_id into wrong
  from job j
  cross join lateral (select x.* from job x where x.id = any (others) offset 0) o
  where j.id = any (ids)
    and coalesce(o.tree_id, o.id) >= coalesce(j.tree_id, j.id)
    and (o.parent_id = j.parent_id and o.id < j.id) is not true
  limit 1;
  if found then
    raise exception 'depends_on could create a dependency cycle'
      using errcode = 'JQ004',
        detail = concat_ws(': ', _tree_node(),
          format('job %s cannot depend on job %s', wrong.id, wrong.on_id)),
        hint = 'A child may depend only on older siblings and on jobs of older trees.';
  end if;
  for lane in
    select distinct j.lane_id from job j where j.id = any (ids)
  loop
    perform _add_lane(lane, linked => true);
  end loop;
  update job j
  set linked = true,
    turn = case when j.run_at < 'infinity' then _turn_parked_dependency() else _turn_queued() end,
    waits_for = case when j.run_at < 'infinity' then others[cardinality(others)] end,
    resume_at = _time_to_resume(j, clock),
    run_at = 'infinity'
  where j.id = any (ids);
  insert into link (job_id, on_id, child, at_commit)
  select u.id, o.id, false,
    case when u.id = ids[1] and not o.own_row and _defer_link_flag(o.id) then true end
  from (
    select a.id, exists (
        select from job j where j.id = a.id and _written_by_this_xact(j.xmin) offset 0) as own_row
    from unnest(others) a (id)
    offset 0
  ) o
  cross join unnest(ids) u (id);
  perform _flag_links_on_replica();
  perform _flag_linked(array(
    select j.id from job j
    where j.id = any (others) and j.linked is null and _written_by_this_xact(j.xmin)));
end
$$;

comment on function _add_dependencies is 'Private: makes newly inserted jobs wait for the jobs in depends_on.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _add_ended_children(ids bigint[], children jsonb)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  perform _add_lane(j.lane_id, linked => true) from job j where j.id = any (ids);
  insert into link (job_id, on_id, child, outcome, result, error)
  select u.id, _next_job_id(), true, c.value ->> 'outcome', c.value -> 'result',
    left(c.value ->> 'error', 8192)
  from unnest(ids) u (id), jsonb_array_elements(children) with ordinality c (value, place)
  order by u.id, c.place;
  perform _flag_linked(ids);
end
$$;
comment on function _add_ended_children is 'Private: gives new jobs the outcomes of children that ended in another system.';
end if;

create or replace function _attach_children(ids bigint[], parent_id bigint)
returns void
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
  in_new_tree constant boolean := coalesce(_tree_node() <> 'tree', false);
  parent record;
begin
  loop
    select j.id, j.lane_id, coalesce(j.tree_id, j.id) as tree_id,
      _written_by_this_xact(j.xmin) as own_row,
      j.turn is not null and _needs_evaluation(j.linked, j.children) as flagged
    into parent
    from job j where j.id = _attach_children.parent_id
    for key share;
    exit when found;
    if _lost_or_gone(_attach_children.parent_id) = 'gone' then
      raise exception 'parent_id is not a live job'
        using errcode = 'JQ003',
          detail = concat_ws(': ', _tree_node(), format('job %s', _attach_children.parent_id)),
          hint = 'The job has ended or never existed. Add children before the parent ends.';
    end if;
  end loop;
  perform _add_lane(parent.lane_id, linked => true);
  update job j
  set parent_id = parent.id, tree_id = parent.tree_id
  where j.id = any (ids);
  insert into link (job_id, on_id, child, at_commit)
  select parent.id, u.id, true,
    case when u.id = ids[1] and not (parent.own_row or in_new_tree) and _defer_link_flag(parent.id)
      then true end
  from unnest(ids) u (id);
  perform _flag_links_on_replica();
  if parent.own_row and parent.flagged is not true and not in_new_tree then
    perform _flag_linked(array[parent.id]);
  end if;
end
$$;

comment on function _attach_children is 'Private: makes newly inserted jobs the children of a live job.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _defer_link_flag(job_id bigint)
returns boolean
language plpgsql
volatile
set search_path from current
as $$
declare
  before constant bigint[] :=
    string_to_array(current_setting(_setting_name('links'), true), ',')::bigint[];
begin
  if job_id = any (before) then
    return false;
  end if;
  perform set_config(_setting_name('links'), array_to_string(before || job_id, ','), true);
  return true;
end
$$;
comment on function _defer_link_flag is 'Private: schedules _flag_linked for a job at commit. It returns false if that is already scheduled.';
end if;

create or replace function _delete_links(ids bigint[])
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  while ids is not null loop
    with deleted as (
      delete from link l
      where l.ctid = any (array(
        select x.ctid from link x where x.job_id = any (ids) for update skip locked))
      returning l.on_id, l.child, l.outcome
    )
    select array_agg(d.on_id) into ids from deleted d where _is_letter_link(d.child, d.outcome);
  end loop;
end
$$;

comment on function _delete_links is 'Private: deletes the links from permanently ended jobs to their children and dependencies.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _failed_dependency(job_id bigint, on_dead text)
returns bigint
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
begin
  return (
    select l.on_id
    from link l
    where l.job_id = _failed_dependency.job_id
      and l.outcome <> 'acked'
      and coalesce(on_dead, case when l.child then 'run' else 'cancel' end) <> 'run'
    limit 1);
end
$$;
comment on function _failed_dependency is 'Private: returns a dead or cancelled job that prevents this job from running, or null.';
end if;

create or replace function _flag_linked(ids bigint[])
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
  alive constant bigint[] := array(
    select j.id from job j where j.id = any (ids) order by j.id for no key update);
  waiting constant bigint[] := array(
    select u.id
    from unnest(alive) u (id)
    where exists (
      select from link l where l.job_id = u.id and not _is_letter_link(l.child, l.outcome) offset 0)
    order by u.id);
  gone constant bigint[] := array(select unnest(ids) except select unnest(alive));
begin
  update job j
  set linked = true,
    turn = case when j.id = waiting[width_bucket(j.id, waiting)]
      then coalesce(j.turn, _turn_queued()) else j.turn end,
    children = case when j.id = waiting[width_bucket(j.id, waiting)] then null
      else coalesce(j.children, 0) end
  where j.id = any (alive)
    and (j.linked and _written_by_this_xact(j.xmin)
      and (j.id is distinct from waiting[width_bucket(j.id, waiting)]
        or j.turn is not null and j.children is null)) is not true;
  if cardinality(gone) > 0 then
    update link l
    set (outcome, error) = (
      select t.outcome, t.error from link t where t.job_id = _tombstone() and t.on_id = l.on_id)
    where l.on_id = any (gone)
      and l.on_id > 0
      and l.job_id <> _tombstone()
      and l.outcome is null
      and exists (select from link t where t.job_id = _tombstone() and t.on_id = l.on_id offset 0);
    perform _unpark_dependents(gone);
  end if;
  perform _park_dependents(alive);
end
$$;

comment on function _flag_linked is 'Private: sets job.linked, so that claims evaluate the jobs and settling updates their links.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _has_unmet_deps(job_id bigint, on_dead text)
returns boolean
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set enable_hashjoin = off
set enable_mergejoin = off
set jit = off
as $$
#variable_conflict use_column
begin
  return exists (
      select
      from link l
      cross join lateral (select from job x where x.id = l.on_id offset 0) j
      where l.job_id = _has_unmet_deps.job_id and l.outcome is null)
    or _failed_dependency(_has_unmet_deps.job_id, on_dead) is not null;
end
$$;
comment on function _has_unmet_deps is 'Private: returns whether an unfinished or failed job prevents this job from running.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _link_lock_key()
returns bigint
language sql
stable
return 'link'::regclass::bigint << 31;
comment on function _link_lock_key is 'Private: returns the key of the advisory lock held by transactions that used depends_on.';
end if;

create or replace function _link_new_jobs(
  ids bigint[],
  parent_id bigint,
  depends_on bigint[],
  on_dead text,
  replaced job default null
)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
begin
  if replaced.linked then
    delete from link l where l.job_id = replaced.id;
  end if;
  if _link_new_jobs.parent_id is not null and replaced.id > 0 and replaced.parent_id is null then
    raise exception 'a job that is replaced cannot become a child'
      using errcode = 'JQ004',
        detail = concat_ws(': ', _tree_node(),
          format('job %s, parent %s', replaced.id, _link_new_jobs.parent_id)),
        hint = 'Its existing dependents could form a cycle. Cancel the job first.';
  end if;
  if num_nonnulls(replaced.linked, replaced.parent_id, _link_new_jobs.on_dead) > 0 then
    update job j
    set linked = replaced.linked,
      children = case when replaced.linked then 0 end,
      parent_id = replaced.parent_id,
      tree_id = replaced.tree_id,
      on_dead = _link_new_jobs.on_dead
    where j.id = any (ids);
  end if;
  if _link_new_jobs.parent_id is not null and replaced.parent_id is null then
    perform _attach_children(ids, _link_new_jobs.parent_id);
  end if;
  if cardinality(depends_on) > 0 then
    perform _add_dependencies(ids, depends_on);
  end if;
end
$$;

comment on function _link_new_jobs is 'Private: sets the parent, dependencies and on_dead of newly inserted jobs.';

create or replace function _park_dependents(ids bigint[])
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set enable_hashjoin = off
set enable_mergejoin = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  waiting bigint[];
  others bigint[];
  items loose_end[];
begin
  select array_agg(j.id), array_agg(o.id) into waiting, others
  from (
    select x.id, x.run_at, x.children
    from job x
    where x.id = any (ids)
      and x.linked
      and not _is_parked(x.turn)
      and x.lease_until is null
      and x.run_at < 'infinity'
    order by x.id
    for update skip locked
  ) j
  cross join _is_in_wait(j.id) in_wait
  cross join lateral (
    select x.id
    from link l
    join job x on x.id = l.on_id
    where l.job_id = j.id and l.outcome is null and not (in_wait and l.child)
      and not (in_wait and j.run_at > clock and j.children is null)
    order by l.job_id, -l.on_id
    limit 1
    for no key update of x skip locked
  ) o;
  if waiting is null then
    return;
  end if;
  -- Rewrite the flag, so that a deleter with an older snapshot fails instead of missing the job.
  -- A job without prerequisites counts as evaluated and keeps its position in its group.
  update job j
  set linked = true,
    children = case when not exists (select from link l where l.job_id = j.id offset 0)
      then coalesce(j.children, 0) else j.children end
  where j.id = any (others) and (j.linked is null or not _written_by_this_xact(j.xmin));
  -- test point: park dependents
  with held as (
    update job j
    set turn = _turn_parked_dependency(),
      waits_for = others[array_position(waiting, j.id)],
      resume_at = _time_to_resume(j, clock),
      run_at = 'infinity'
    where j.id = any (waiting)
    returning _cleanup_item(j.id, j.lane_id, null, j.group_key, j.awaited) as item
  )
  select array_agg(h.item) filter (where (h.item).job_id > 0) into items from held h;
  if items is not null then
    perform _unpark_group_jobs(items);
  end if;
end
$$;

comment on function _park_dependents is 'Private: parks those of the jobs that have an unfinished child or dependency.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _pending_link_flags()
returns bigint[]
language sql
stable
return string_to_array(nullif(current_setting(_setting_name('links'), true), ''), ',')::bigint[]
  || string_to_array(nullif(current_setting('pgq_sql.links', true), ''), ',')::bigint[];
comment on function _pending_link_flags is 'Private: returns the jobs that this transaction will flag at commit, or null.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _record_link_outcome(
  ids bigint[],
  outcome text,
  results jsonb[] default null,
  errors text[] default null
)
returns void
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
  affected bigint;
begin
  with recorded as (
    update link l
    set outcome = _record_link_outcome.outcome,
      result = results[width_bucket(l.on_id, ids)],
      error = left(errors[width_bucket(l.on_id, ids)], 8192)
    where l.on_id = any (ids)
      and l.on_id > 0
      and (l.child or _record_link_outcome.outcome <> 'acked')
    returning l.job_id
  ), dependents as (
    select n.job_id from recorded n
    union
    select l.job_id from link l where l.on_id = any (ids) and l.on_id > 0 and not l.child
  )
  select count(*) into affected
  from dependents w
  cross join lateral (
    select from job j
    where j.id = w.job_id
      and (j.waits_for = ids[width_bucket(j.waits_for, ids)]
        or j.run_at < 'infinity' and j.lease_until is null)
    offset 0
  ) j;
  if affected > 0 then
    perform _unpark_dependents(ids);
  end if;
  if _record_link_outcome.outcome <> 'acked'
    and not (current_setting('transaction_isolation') = 'read committed'
      and pg_try_advisory_lock(_link_lock_key()) and pg_advisory_unlock(_link_lock_key()))
  then
    insert into link (job_id, on_id, child, outcome, error)
    select _tombstone(), u.id, false, _record_link_outcome.outcome, left(errors[u.idx], 8192)
    from unnest(ids) with ordinality u (id, idx)
    on conflict do nothing;
  end if;
end
$$;
comment on function _record_link_outcome is 'Private: records the outcome of ended jobs in their links and unparks dependents. ids must ascend; results and errors parallel ids.';
end if;

create or replace function _requeue_parents(acked job[])
returns job[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  parents constant bigint[] := array(
    select distinct l.job_id
    from link l
    where l.job_id = any (array(select a.id from unnest(acked) a))
      and l.child
      and l.outcome is null
    union
    select a.id
    from unnest(acked) a
    where case
      when a.children = 0 and exists (select from link l where l.job_id = a.id and l.child offset 0)
      then exists (select from job_step s where s.job_id = a.id and s.signal is not null offset 0)
    end);
  acked_job job;
  ended job[] := array[]::job[];
  items loose_end[] := array[]::loose_end[];
begin
  if cardinality(parents) = 0 then
    return acked;
  end if;
  foreach acked_job in array acked loop
    if acked_job.id <> all (parents) then
      ended := ended || acked_job;
      continue;
    end if;
    items := items || _cleanup_item(
      acked_job.id, acked_job.lane_id, null, acked_job.group_key, acked_job.awaited);
    acked_job.resume_at := coalesce(acked_job.resume_at, acked_job.run_at);
    acked_job.run_at := _register_producer(acked_job.lane_id);
    acked_job.turn := _turn_unparked();
    acked_job.linked := true;
    acked_job.children := null;
    acked_job.awaited := null;
    acked_job.lease_until := null;
    acked_job.worker := null;
    acked_job.last_error := null;
    acked_job.attempt := 0;
    insert into job overriding system value values (acked_job.*);
    insert into job_wait (job_id, name, abandoned)
    select acked_job.id, w.name, true from _open_waits(acked_job.id) w
    on conflict on constraint job_wait_pkey do update set abandoned = true;
  end loop;
  perform _unpark_group_jobs(items);
  perform _notify_job_queues(parents);
  perform _park_dependents(parents);
  return ended;
end
$$;

comment on function _requeue_parents is 'Private: reinserts acked jobs that have unfinished children, and returns the other jobs.';

create or replace function _require_live_jobs(ids bigint[])
returns bigint[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  alive bigint[];
  missing bigint;
begin
  perform pg_advisory_xact_lock_shared(_link_lock_key());
  alive := array(
    select j.id from job j
    where j.id = any (ids) and (j.xmax = 0 or _written_by_this_xact(j.xmin))
    order by j.id);
  if not exists (select unnest(ids) except select unnest(alive)) then
    return alive;
  end if;
  loop
    begin
      alive := array(select j.id from job j where j.id = any (ids) order by j.id for key share);
      raise exception 'release the row locks' using errcode = 'JQ004';
    exception when sqlstate 'JQ004' then
      null;
    end;
    select * into missing from (select unnest(ids) except select unnest(alive)) u limit 1;
    if not found then
      return alive;
    end if;
    -- A producer may have replaced it meanwhile.
    if _lost_or_gone(missing) = 'gone' then
      raise exception 'depends_on contains a job that is not live'
        using errcode = 'JQ003',
          detail = concat_ws(': ', _tree_node(), format('job %s', missing)),
          hint = 'The job has ended or never existed. Enqueue both jobs in one transaction.';
    end if;
  end loop;
end
$$;

comment on function _require_live_jobs is 'Private: checks that all the jobs are live and returns their ids in ascending order.';

create or replace function _restore_links(ids bigint[])
returns void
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
  parent bigint;
  children bigint[];
begin
  delete from link l where l.on_id = any (ids) and l.job_id = _tombstone();
  update link l
  set outcome = null, error = null
  where l.on_id = any (ids) and l.on_id > 0 and not l.child;
  perform _unpark_dependents(ids);
  for parent, children in
    select j.parent_id, array_agg(j.id order by j.id)
    from job j
    where j.id = any (ids) and j.parent_id is not null
    group by j.parent_id
    order by j.parent_id
  loop
    continue when _rejoin_absent_parent(children, parent);
    delete from link l
    where l.job_id = parent and -l.on_id = any (array(select -c from unnest(children) c));
    perform _attach_children(children, parent);
  end loop;
  perform _flag_linked(ids);
  perform _park_dependents(array(
    select l.job_id from link l where l.on_id = any (ids) and l.on_id > 0));
end
$$;

comment on function _restore_links is 'Private: reconnects redriven jobs to their parents, dependents and prerequisites.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _subtree_ids(ids bigint[])
returns bigint[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set enable_hashjoin = off
set enable_mergejoin = off
set jit = off
as $$
begin
  return array(
    with recursive tree (id) as (
      select u.id from unnest(ids) u (id)
      union
      select l.on_id
      from tree t
      cross join lateral (
        select x.on_id from link x where x.job_id = t.id and x.child and x.outcome is null offset 0
      ) l
    )
    select j.id
    from tree t
    cross join lateral (select x.id, x.turn from job x where x.id = t.id offset 0) j
    order by case when j.turn = _turn_parked_dependency() then -j.id end nulls first, j.id);
end
$$;
comment on function _subtree_ids is 'Private: returns the jobs and all their live descendants, in lock order.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _unpark_dependents(ended bigint[])
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set enable_hashjoin = off
set enable_mergejoin = off
set jit = off
as $$
begin
  perform _unpark_waiting_jobs(
    array(
      select distinct w.id
      from unnest(array(
        select l.job_id from link l where l.on_id = any (ended) and l.on_id > 0)) w (id)
      where w.id > 0
      order by w.id),
    ended, _unpark_batch() + coalesce(cardinality(ended), 0));
end
$$;
comment on function _unpark_dependents is 'Private: unparks the jobs that are parked or held on one of the given jobs.';
end if;

create or replace function _apply_on_dead(ids bigint[])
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
  dependent job;
  failed_id bigint;
begin
  for dependent in
    select j.* from job j
    where j.id = any (ids) and j.linked and not _is_parked(j.turn) and j.lease_until is null
    order by j.id
    for update skip locked
  loop
    failed_id := _failed_dependency(dependent.id, dependent.on_dead);
    continue when failed_id is null or _has_unmet_deps(dependent.id, 'run');
    dependent.last_error := format('job %s did not succeed', failed_id);
    if dependent.on_dead = 'hold' then
      update job j
      set turn = _turn_queued(),
        waits_for = failed_id,
        resume_at = _time_to_resume(dependent, _now()),
        run_at = 'infinity',
        last_error = dependent.last_error
      where j.id = dependent.id;
      perform _unpark_group_jobs(array[_cleanup_item(
        dependent.id, dependent.lane_id, null, dependent.group_key, dependent.awaited)]);
    else
      perform _cancel_dependent(dependent, failed_id);
    end if;
  end loop;
end
$$;

comment on function _apply_on_dead is 'Private: cancels or holds jobs with a failed child or dependency, according to on_dead.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _clean_up_jobs(
  outcome text,
  items loose_end[],
  linked_ids bigint[],
  ids bigint[],
  results jsonb[] default null,
  errors text[] default null
)
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  if linked_ids is not null then
    perform _delete_links(linked_ids);
  end if;
  if ids is not null then
    perform _record_link_outcome(ids, outcome, results, errors);
  end if;
  if items is not null then
    perform _release_keys_and_slots(items, outcome = 'cancelled');
  end if;
end
$$;
comment on function _clean_up_jobs is 'Private: updates the links, dedup keys and groups of jobs that were just deleted.';
end if;

create or replace function _dead_letter_jobs(ids bigint[], reason text, errors text[] default null)
returns bigint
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
  dlq_ids bigint[] := array[]::bigint[];
  dlq_id bigint;
  moved bigint := 0::bigint;
begin
  for dlq_id in
    select distinct x.dlq_id
    from (
      select (
        select q.dead_letter_queue_id from queue q where q.id = _queue_of(j.lane_id) and q.current
      ) as dlq_id
      from job j where j.id = any (ids)
    ) x
    where x.dlq_id is not null
    order by 1
  loop
    perform _register_producer(_lane_id(dlq_id));
    if exists (
      select from queue q
      where q.id = dlq_id and q.current and q.policy not in ('standard', 'short'))
    then
      perform _add_lane(_lane_id(dlq_id), ordered => true);
    end if;
    dlq_ids := dlq_ids || dlq_id;
  end loop;
  if cardinality(dlq_ids) = 0 then
    return _move_to_dead(ids, reason, errors, dlq_ids);
  end if;

  -- An exception block uses a subtransaction, so ordinary jobs avoid it.
  if not exists (
    select from job j
    where j.id = any (ids) and not (_is_small_json(j.payload) and _is_small_json(j.headers)))
  then
    moved := _move_to_dead(ids, reason, errors, dlq_ids);
  else
    begin
      moved := _move_to_dead(ids, reason, errors, dlq_ids);
    exception when program_limit_exceeded then
      -- The error does not identify the oversized job, so retry each job separately.
      if cardinality(ids) = 1 then
        return _move_to_dead(ids, reason, errors, array[]::bigint[]);
      end if;
      for i in 1..cardinality(ids) loop
        moved := moved + _dead_letter_jobs(ids[i:i], reason, errors[i:i]);
      end loop;
      return moved;
    end;
  end if;
  foreach dlq_id in array dlq_ids loop
    perform _notify_if_idle(dlq_id);
  end loop;
  return moved;
end
$$;

comment on function _dead_letter_jobs is 'Private: moves jobs to dead_job or to a dead-letter queue and returns their number.';

create or replace function _finish_jobs(
  ended job[],
  outcome text,
  ids bigint[] default null,
  results jsonb[] default null
)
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
  clock constant timestamptz := _now();
  items loose_end[];
  linked boolean;
  keeps_history boolean;
  pending bigint[];
  linked_ids bigint[];
  ended_ids bigint[];
  ended_results jsonb[];
  cancelled job;
  due timestamptz;
  began timestamptz;
begin
  select
    array_agg(_cleanup_item(e.id, e.lane_id, e.dedup_key, e.group_key, e.awaited))
      filter (where e.dedup_key is not null or e.awaited),
    bool_or(num_nonnulls(e.linked, e.parent_id) > 0),
    bool_or(e.keep_done is not null)
  into items, linked, keeps_history
  from unnest(ended) e;
  if linked or outcome = 'cancelled' or _pending_link_flags() is not null then
    pending := _pending_link_flags();
    if outcome = 'acked'
      and exists (select from unnest(ended) e where e.linked or e.id = any (pending))
    then
      ended := _requeue_parents(ended);
    end if;
    select
      array_agg(_cleanup_item(e.id, e.lane_id, e.dedup_key, e.group_key, e.awaited))
        filter (where e.dedup_key is not null or e.awaited),
      -- A dead letter that can be restored keeps its links.
      array_agg(e.id) filter (where (e.linked or e.id = any (pending))
        and (outcome = 'cancelled' and e.keep_done is not null and _is_dead_letter(e.payload))
          is not true),
      array_agg(e.id order by e.id),
      array_agg(results[width_bucket(e.id, ids)] order by e.id)
    into items, linked_ids, ended_ids, ended_results
    from unnest(ended) e;
  end if;
  if num_nonnulls(items, ended_ids) > 0 then
    perform _clean_up_jobs(outcome, items, linked_ids, ended_ids, ended_results);
  end if;
  if not keeps_history then
    return;
  end if;

  if outcome = 'cancelled' then
    for i in 1..cardinality(ended) loop
      cancelled := ended[i];
      due := coalesce(nullif(cancelled.run_at, 'infinity'), cancelled.resume_at);
      continue when cancelled.keep_done is null or due <= clock;
      began := _due_before_wait(cancelled.id, due);
      if began < due then
        cancelled.run_at := began;
        cancelled.resume_at := least(cancelled.resume_at, began);
        ended[i] := cancelled;
      end if;
    end loop;
  end if;

  insert into done_job
  select h.*
  from unnest(ended) e
  cross join _history_row(e, _finish_jobs.outcome, results[width_bucket(e.id, ids)], clock) h
  where e.keep_done is not null;
end
$$;

comment on function _finish_jobs is 'Private: cleans up after acked or cancelled jobs and writes their history.';

create or replace function _move_to_dead(
  ids bigint[],
  reason text,
  errors text[],
  dlq_ids bigint[]
)
returns bigint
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
  clock constant timestamptz := _now();
  subtree constant bigint[] := _subtree_ids(ids);
  gone bigint[];
  last_errors text[];
  sought boolean[];
  flagged bigint[];
  letter_ids bigint[];
  old_ids bigint[];
  items loose_end[];
begin
  perform _record_start(j.id, j.token, s.started_at)
  from job j, _attempt_start(j) s
  where j.id = any (ids) and j.lease_until is not null;
  with removed as (
    delete from job j where j.id = any (ids)
    returning j.*, j as whole,
      coalesce(left(errors[width_bucket(j.id, ids)], 8192), j.last_error) as error, (
      select q.dead_letter_queue_id
      from queue q
      where q.id = _queue_of(j.lane_id)
        and q.current
        and q.dead_letter_queue_id = any (dlq_ids)
        and exists (select from queue b where b.id = q.dead_letter_queue_id and b.current)
    ) as dlq_id, j.group_key is not null and exists (
      select from queue q where q.id = _queue_of(j.lane_id) and q.current and q.dead_group = 'block'
      offset 0
    ) as blocks
  ), letters as (
    insert into job (
      lane_id, run_at, enqueued_at, settings, turn, group_key, expires_at, keep_done, payload
    )
    select _lane_id(r.dlq_id), clock, clock, q.version, case when q.grouped then _turn_queued() end,
      case when q.grouped then '' end, clock + q.expires_in, q.keep_done,
      _letter_payload(r.whole, _move_to_dead.reason, r.error, clock)
    from removed r
    cross join lateral (
      select v.version, v.expires_in, v.keep_done,
        v.policy not in ('standard', 'short') as grouped
      from queue v where v.id = r.dlq_id and v.current offset 0
    ) q
    returning id, (payload -> 'job_id')::bigint as old_id
  ), dead_rows as (
    insert into dead_job (
      id, queue_id, priority, run_at, enqueued_at, settings, token, attempt, worker, expires_at,
      expires_in, keep_done, redrives, dedup_key, group_key, linked, parent_id, tree_id, on_dead,
      progress, max_attempts, visibility_timeout, retry_backoff, retry_factor, retry_delay,
      retry_max_delay, retry_jitter, headers, payload, reason, error, dead_at, blocks
    )
    select
      r.id, _queue_of(r.lane_id), _priority_of(r.lane_id),
      case when coalesce(r.resume_at, r.run_at) > clock
        then _due_before_wait(r.id, coalesce(r.resume_at, r.run_at))
        else coalesce(r.resume_at, r.run_at) end,
      r.enqueued_at, r.settings, r.token, r.attempt, r.worker, r.expires_at, r.expires_in,
      r.keep_done, r.redrives, r.dedup_key, r.group_key, r.linked, r.parent_id, r.tree_id,
      r.on_dead, r.progress, r.max_attempts, r.visibility_timeout, r.retry_backoff, r.retry_factor,
      r.retry_delay, r.retry_max_delay, r.retry_jitter, r.headers, r.payload, _move_to_dead.reason,
      r.error, clock, r.blocks
    from removed r
    where r.dlq_id is null
  )
  select
    array_agg(r.id order by r.id),
    array_agg(r.error order by r.id),
    array_agg(num_nonnulls(r.keep_done, r.dedup_key) > 0 order by r.id),
    array_agg(r.id) filter (where r.dlq_id is null and r.redrives is not null),
    array_agg(_cleanup_item(
        r.id, r.lane_id, r.dedup_key,
        case when r.dlq_id is not null or not r.blocks then r.group_key end, r.awaited))
      filter (where r.dedup_key is not null or r.awaited),
    array(select l.id from letters l order by l.id),
    array(select l.old_id from letters l order by l.id)
  into gone, last_errors, sought, flagged, items, letter_ids, old_ids
  from removed r;
  if flagged is not null then
    perform _schedule_dead_purges(flagged);
  end if;
  for i in 1..cardinality(letter_ids) loop
    perform _forward_side_rows(old_ids[i], letter_ids[i], replay => false);
    -- get_result looks for a job with keep_done, and an external id for one with a dedup key.
    if sought[width_bucket(old_ids[i], gone)] then
      perform _link_dead_letter(old_ids[i], letter_ids[i], reason);
    end if;
  end loop;
  perform _clean_up_jobs('dead', items, null, gone, errors => last_errors);
  if letter_ids <> '{}' then
    perform _keep_links_for_replay(letter_ids, old_ids);
  end if;
  if cardinality(subtree) > cardinality(gone) then
    perform _dead_letter_jobs(array(
      select j.id from job j where j.id = any (subtree) order by j.id for update skip locked
    ), 'parent died');
  end if;
  return coalesce(cardinality(gone), 0)::bigint;
end
$$;

comment on function _move_to_dead is 'Private: replaces jobs with dead letters or dead_job rows and returns their number. A job becomes a dead letter if its queue''s dead-letter queue is in dlq_ids.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _release_keys_and_slots(items loose_end[], undone boolean default false)
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  if exists (select from unnest(items) e where e.dedup_key is not null) then
    perform _release_keys(items, undone);
  end if;
  if exists (select from unnest(items) e where e.awaited) then
    if exists (select from unnest(items) e where e.group_key is not null) then
      perform _unpark_group_jobs(items);
    end if;
    perform _notify_if_idle(e.queue_id)
    from (select distinct i.queue_id from unnest(items) i where i.awaited) e
    where (select q.max_running is not null from queue q where q.id = e.queue_id and q.current);
  end if;
end
$$;
comment on function _release_keys_and_slots is 'Private: releases the dedup keys and group slots of deleted jobs, and notifies the idle consumers of queues with max_running.';
end if;

create or replace function _retry_unparks(queue_id bigint, n integer)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  keys text[];
  dependency_records constant bigint := _unpark_deferred_dependents(queue_id, n);
begin
  with taken as (
    delete from passed_over p
    where p.ctid = any (array(
      select x.ctid
      from passed_over x
      where x.queue_id = _retry_unparks.queue_id and x.job_id is null
      limit n - dependency_records
      for update skip locked))
    returning p.group_key
  )
  select array_agg(t.group_key) into keys
  from taken t
  where t.group_key is not null;
  return dependency_records
    + case when keys is null then 0 else _recheck_groups(queue_id, keys) end;
end
$$;

comment on function _retry_unparks is 'Private: retries up to n unparks recorded in passed_over. It returns the number of dependency records processed plus the number of group jobs unparked.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _apply_job_replacement(job_id bigint)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  perform _apply_replacement(_queue_of(j.lane_id), j.dedup_key)
  from job j where j.id = job_id and j.dedup_key is not null;
end
$$;
comment on function _apply_job_replacement is 'Private: makes the transaction''s deferred call for a job, if there is one.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _apply_policy(
  target queue,
  dedup_mode text,
  dedup_for interval,
  inout dedup_key text,
  inout group_key text
)
language plpgsql
immutable
set search_path from current
as $$
begin
  if group_key is not null then
    raise exception 'group_key is not allowed with queue policy "%"', target.policy
      using errcode = '22023',
        detail = format('queue "%s"', target.name),
        hint = 'Use dedup_key, which selects the jobs that the policy applies to together.';
  end if;
  dedup_key := coalesce(dedup_key, '');
  if _policy_serializes(target.policy) then
    group_key := dedup_key;
  end if;
  if target.policy = 'singleton' then
    if num_nonnulls(dedup_mode, dedup_for) > 0 then
      raise exception 'dedup_mode and dedup_for are not allowed with queue policy "singleton"'
        using errcode = '22023',
          detail = format('queue "%s"', target.name),
          hint = 'Omit them, or use the policy stately.';
    end if;
    dedup_key := null;
  end if;
end
$$;
comment on function _apply_policy is 'Private: derives the dedup key and group key of a job from its queue''s policy.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _apply_replacement(queue_id bigint, key text)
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
  latest constant tid := (_last_replacement(queue_id, key)).row_id;
  c record;
  target queue;
begin
  select * into c from replacement r where r.ctid = latest and r.settings is not null;
  if not found then
    return;
  end if;
  update replacement r set settings = null, job_row = null where r.ctid = latest;
  select * into target from queue q where q.version = c.settings;
  target.keep_done := c.keep_done;
  -- A call that began under release 0002 has stored its intervals as they were given.
  perform _insert_job(target, row(
    c.payload, c.priority, c.delay, c.run_at, c.max_attempts, _fixed_interval(c.visibility_timeout),
    _fixed_interval(c.expires_in), c.retry_backoff, c.retry_factor, _fixed_interval(c.retry_delay),
    _fixed_interval(c.retry_max_delay), c.retry_jitter, c.group_key, c.key, c.dedup_mode,
    c.dedup_for, c.dedup_max_wait, null, null, c.on_dead, c.headers, null))
  where exists (select from queue v where v.id = target.id and v.current)
    and not exists (
      select from _key_row(c.queue_id, c.key) k where k.job_id not in (_no_job(), c.job_id));
end
$$;
comment on function _apply_replacement is 'Private: makes the transaction''s deferred call for a key, if there is one.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _reserve_outbox_keys(target queue, messages jsonb[])
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  item record;
  previous text;
  taken boolean;
  key text;
  keys text[];
  replacing boolean := _policy_frees_key_on_claim(target.policy);
begin
  for item in
    select (u.body #>> '{options,external_id}') collate "C" as external_id,
      u.body #>> '{options,dedup_key}' as dedup_key, u.body #>> '{options,dedup_mode}' as dedup_mode
    from unnest(messages) with ordinality u (body, place)
    where u.body -> 'options' <question mark>| '{external_id,dedup_key}' or target.policy <> 'standard'
    order by 1, u.place
  loop
    if _is_valid_key(item.external_id) then
      taken := _reserve_external_id(target.id, item.external_id) is not null
        or item.external_id = previous;
      previous := item.external_id;
      continue when taken;
    end if;
    continue when not _is_valid_key(item.dedup_key);
    key := case target.policy when 'standard' then item.dedup_key
      else (_apply_policy(target, null, null, item.dedup_key, null)).dedup_key end;
    keys := keys || key;
    replacing := replacing or coalesce(item.dedup_mode, 'ignore') <> 'ignore';
  end loop;
  if keys is not null then
    perform from _reserve_keys(target.id, keys, replacing, windowed => false);
  end if;
end
$$;
comment on function _reserve_outbox_keys is 'Private: reserves the external ids and dedup keys of outbox messages, so that concurrent deliveries do not deadlock.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _run_time(clock timestamptz, delay interval, run_at timestamptz)
returns timestamptz
language sql
stable
return case when delay is null then greatest(clock, run_at) else clock + _fixed_interval(delay) end;
comment on function _run_time is 'Private: returns when a job that is enqueued at `clock` becomes due.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _store_job_options(job_ids bigint[], options jsonb)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  if options <question mark>| '{attempt,last_error,child_results,suspended}' then
    perform _apply_job_replacement(id) from unnest(job_ids) id;
    if options -> 'child_results' not in ('null', '[]') then
      perform _add_ended_children(job_ids, options -> 'child_results');
    end if;
    if options -> 'suspended' = 'true' then
      perform _suspend_job(id) from unnest(job_ids) id;
    end if;
  end if;
  if options <question mark>| '{attempt,last_error}' then
    update job j
    set attempt = coalesce((options ->> 'attempt')::numeric::integer, 0),
      last_error = left(options ->> 'last_error', 8192)
    where j.id = any (job_ids);
  end if;
  if options ->> 'keep_dead' is not null then
    perform _apply_job_replacement(id) from unnest(job_ids) id;
    perform _store_keep_dead(job_ids, _duration_option(options, 'keep_dead', forever => true));
  end if;
  if options ->> 'max_run_time' is not null then
    perform _apply_job_replacement(id) from unnest(job_ids) id;
    perform _store_run_limit(job_ids, _duration_option(options, 'max_run_time'));
  end if;
end
$$;
comment on function _store_job_options is 'Private: stores the options of jobs that the caller has just inserted or replaced.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _tree_nodes(tree jsonb, max_jobs integer, max_depth integer)
returns table (depth integer, place text, node jsonb)
language plpgsql
stable
set search_path from current
as $$
#variable_conflict use_column
declare
  size bigint;
begin
  return query
  with recursive nodes (path, place, node) as (
    select array[]::integer[], 'tree', tree
    union all
    select n.path || c.place::integer, format('%s.children[%s]', n.place, c.place), c.node
    from nodes n
    cross join lateral jsonb_array_elements(
      case jsonb_typeof(n.node -> 'children') when 'array' then n.node -> 'children' else '[]' end
    ) with ordinality c (node, place)
    where cardinality(n.path) <= max_depth
  )
  select cardinality(n.path), n.place, n.node from nodes n order by n.path
  limit max_jobs::bigint + 1;
  get diagnostics size = row_count;
  if size > max_jobs then
    raise exception 'the tree has too many jobs'
      using errcode = '22023',
        detail = format('max_jobs = %s', max_jobs),
        hint = 'Raise max_jobs, or add further children with enqueue_many and parent_id.';
  end if;
end
$$;
comment on function _tree_nodes is 'Private: returns the nodes of a JSON job tree, parents first. place is the node''s path for error messages.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function deliver_outbox(
  queue text,
  payloads jsonb[],
  dedup_for interval default null
)
returns bigint
language plpgsql
volatile
security definer
set search_path from current
as $$
#variable_conflict use_variable
declare
  target constant queue := _find_queue(queue);
  kept_until timestamptz;
  messages jsonb[];
  message jsonb;
begin
  perform _check_duration('dedup_for', dedup_for);
  if dedup_for = '0' then
    raise exception 'dedup_for must be positive' using errcode = '22023';
  elsif payloads is null or exists (
    select from unnest(payloads) m
    where (length(m ->> 'id') = 36 and m <question mark>& '{payload,headers,options}') is not true)
  then
    raise exception 'payloads must come from jobs of enqueue_outbox' using errcode = '22023';
  end if;
  kept_until := _now() + _fixed_interval(coalesce(dedup_for, '1 day'));
  with given as (
    select distinct on (1) ('pgq.outbox:' || (u.body ->> 'id')) collate "C" as key, u.place
    from unnest(payloads) with ordinality u (body, place)
    order by 1, 2
  ), received as (
    insert into dedup as d (queue_id, key, job_id, until, sweep_at)
    select target.id, g.key, _no_job(), kept_until,
      date_trunc('minute', kept_until) + interval '2 min'
    from given g
    order by g.key
    on conflict do nothing
    returning d.key
  )
  select coalesce(array_agg(u.body order by u.place), '{}') into messages
  from unnest(payloads) with ordinality u (body, place)
  where u.place = any (array(select g.place from given g join received r on r.key = g.key));
  perform _reserve_outbox_keys(target, messages);
  foreach message in array messages loop
    perform _call_enqueue(queue, _outbox_request(
      message -> 'payload', nullif(message -> 'headers', 'null'), message -> 'options'));
  end loop;
  return cardinality(messages)::bigint;
end
$$;
comment on function deliver_outbox is $comment$
Enqueues jobs from an outbox atomically.

The queue keeps a receipt for each payload, and skips a payload that already has one. Returns the
number of payloads that were not skipped.

Arguments:
  queue: The name of the queue that receives the jobs.
  payloads: The payloads of outbox jobs whose header `queue` names this queue.
  dedup_for: The minimum time for which the receipts are kept. It must be positive. Null means
    1 day.

Errors: as `enqueue`.

Example:
  select pgq_sql.create_queue('outbox');
  select pgq_sql.enqueue_outbox(outbox => 'outbox', queue => 'emails');
  select pgq_sql.deliver_outbox(queue => 'emails', payloads => array_agg(payload))
  from pgq_sql.claim('outbox', 'forwarder', n => 100);
  -- 1
$comment$;
end if;

create or replace function enqueue(
  queue text,
  payload jsonb default '{}',
  priority integer default 0,
  delay interval default null,
  run_at timestamptz default null,
  max_attempts integer default null,
  visibility_timeout interval default null,
  expires_in interval default null,
  retry_backoff text default null,
  retry_factor double precision default null,
  retry_delay interval default null,
  retry_max_delay interval default null,
  retry_jitter numrange default null,
  group_key text default null,
  dedup_key text default null,
  dedup_mode text default null,
  dedup_for interval default null,
  dedup_max_wait interval default null,
  parent_id bigint default null,
  depends_on bigint[] default null,
  on_dead text default null,
  headers jsonb default null,
  options jsonb default '{}',
  out job_id bigint,
  out outcome text
)
language plpgsql
volatile
security definer
set search_path from current
as $$
#variable_conflict use_variable
declare
  target queue;
  valid boolean; -- False if an optional argument is invalid, otherwise true or null.
  request job_request; -- Stays null for a job without further arguments.
  keys record;
  plain boolean; -- False if the job needs _insert_job, otherwise true or null.
  lane bigint;
  clock timestamptz;
  result record;
begin
  select * into target from queue q where q.name = enqueue.queue collate "C" and q.current;
  if headers is not null then
    valid := _is_valid_headers(headers, target.max_payload);
  end if;
  if priority is distinct from 0 then
    priority := coalesce(priority, 0);
    valid := valid and _is_valid_priority(priority);
  end if;
  if delay is not null then
    valid := valid and _is_valid_duration(delay);
  end if;
  if run_at is not null then
    valid := valid and _is_valid_run_at(run_at, _now());
  end if;
  if not valid or _fits(payload, target.max_payload) is not true then
    target := _find_queue(queue);
    perform _check_job(target, payload, headers, priority, delay, run_at);
  end if;

  if target.policy <> 'standard' or options <> '{}'
    or num_nonnulls(max_attempts, visibility_timeout, expires_in, retry_backoff, retry_factor,
      retry_delay, retry_max_delay, retry_jitter, group_key, dedup_key, dedup_mode, dedup_for,
      dedup_max_wait, parent_id, depends_on, on_dead) > 0
  then
    request := row(
      payload, priority, delay, run_at, max_attempts, visibility_timeout, expires_in, retry_backoff,
      retry_factor, retry_delay, retry_max_delay, retry_jitter, group_key, dedup_key, dedup_mode,
      dedup_for, dedup_max_wait, parent_id, depends_on, on_dead, headers, options)::job_request;
    if options <> '{}' then
      target := _apply_job_options(target, options);
      plain := options - '{keep_done,external_id}'::text[] = '{}';
    end if;
    if not (plain and max_attempts > 0 and _is_valid_key(dedup_key) and _is_valid_key(group_key))
      or num_nonnulls(visibility_timeout, expires_in, retry_backoff, retry_factor, retry_delay,
        retry_max_delay, retry_jitter, dedup_mode, dedup_for, dedup_max_wait, depends_on,
        on_dead) > 0
    then
      request := _checked_request(request);
      if num_nonnulls(retry_delay, retry_max_delay) > 0 then
        perform _warn_of_capped_delay(target, retry_delay, retry_max_delay);
      end if;
    end if;
    if target.policy <> 'standard' then
      keys := _apply_policy(target, dedup_mode, dedup_for, dedup_key, group_key);
      request.dedup_key := keys.dedup_key;
      request.group_key := keys.group_key;
    end if;
    plain := (plain and dedup_mode <> 'replace') is not false
      and num_nonnulls(request.group_key, dedup_for, parent_id, depends_on, on_dead) = 0;
    if plain and options ->> 'external_id' is not null then
      job_id := case when request.dedup_key is null
        then _take_new_external_id(target.id, options ->> 'external_id') end;
      plain := job_id is not null;
    elsif plain and request.dedup_key is not null then
      job_id := _take_free_key(target.id, request.dedup_key);
      plain := job_id is not null;
    end if;
    if not plain then
      if options - 'keep_done' <> '{}' then
        result := _insert_job_with_options(target, request);
      else
        result := _insert_job(target, request);
      end if;
      job_id := result.job_id;
      outcome := result.outcome;
      return;
    end if;
  end if;

  lane := _lane_id(target.id, priority);
  clock := _producer_clock(lane);
  if priority <> 0 then
    perform _add_lane(lane);
  end if;
  run_at := _run_time(clock, delay, run_at);
  insert into job (
    id, lane_id, run_at, enqueued_at, settings, expires_at, expires_in, keep_done, dedup_key,
    max_attempts, visibility_timeout, retry_backoff, retry_factor, retry_delay, retry_max_delay,
    retry_jitter, headers, payload
  )
  overriding system value
  values (
    coalesce(job_id, nextval('job_id_seq')), lane, run_at, clock, target.version,
    run_at + coalesce(request.expires_in, target.expires_in), request.expires_in, target.keep_done,
    request.dedup_key, max_attempts, request.visibility_timeout, retry_backoff, retry_factor,
    request.retry_delay, request.retry_max_delay, retry_jitter, headers, payload
  )
  returning id, 'inserted' into job_id, outcome;
  if not _no_idle_consumer(target.id) then
    if run_at < clock + interval '1 minute' then
      perform _notify_if_idle(target.id);
    end if;
  end if;
end
$$;

comment on function enqueue is $comment$
Adds one job to a queue in the caller's transaction.

Returns the job's id and an outcome: `inserted`, `existing` or `replaced`. Intervals range from 0 to
9007199254740 ms (about 285 years). For the arguments from `max_attempts` to `retry_jitter`, null
selects the queue's setting.

If a live job of the queue holds `dedup_key`, `dedup_mode` decides what happens:

* `ignore` keeps that job and returns `existing`. Outside a `dedup_for` window, it inserts the new
  job if the old one can no longer run: it has expired and is not running, or has lost the lease of
  its last attempt.
* `replace` overwrites that job. A running job is not replaced, nor is one whose expired lease has
  not been swept. In those cases the new job is inserted and takes over the key. The call warns if
  it deletes signals that the job has not received.
* `debounce` replaces the job and runs it `dedup_for` after the last call, or at most
  `dedup_max_wait` after the first. It requires `dedup_for`, and rejects `delay` and `run_at`.

Arguments:
  queue: The name of the queue.
  payload: Any JSON value of up to the queue's `max_payload` bytes. It must not be SQL null.
  priority: From -32768 to 32767. Higher runs first.
  delay: How long from now the job is due. It takes precedence over `run_at`.
  run_at: When the job is due. Null or a past time means now.
  max_attempts: How many times the job may run, at least 1.
  visibility_timeout: The length of the job's leases, at least 1 ms.
  expires_in: How long after its run time the job expires.
  retry_backoff: How the retry delay grows: `fixed`, `linear` or `exponential`.
  retry_factor: The multiplier of exponential backoff, from 1 to 1000.
  retry_delay: The delay before the first retry.
  retry_max_delay: The longest retry delay, before jitter is applied. If it is below `retry_delay`,
    the call warns.
  retry_jitter: The range, within 0 to 10, of a random factor for each retry delay.
  group_key: 1 to 1000 bytes. Jobs with the same key run in order, `group_limit` at a time. A queue
    with a policy rejects it.
  dedup_key: 1 to 1000 bytes. It identifies duplicates within the queue. The next three arguments
    require it.
  dedup_mode: `ignore`, `replace` or `debounce`. Null means `ignore`.
  dedup_for: How long the key is held. Null holds it for the life of the job.
  dedup_max_wait: With `debounce`, the longest wait after the first call. Null means no limit.
  parent_id: A live job that runs after its children have ended. A running job may add children, and
    then runs again after them.
  depends_on: Up to 1000 live jobs that must finish first.
  on_dead: What happens to this job if a child or dependency dies or is cancelled: `run`, `cancel`
    or `hold`. Null means `run` for children and `cancel` for dependencies.
  headers: A JSON object of up to `max_payload` bytes.
  options: A JSON object with any of the keys below. A duration is a string such as `"1 hour"`.

Options:
  external_id: A string of 1 to 1000 bytes that names the job within its queue while the job is
    stored. A call that repeats it returns `existing`.
  keep_done: Overrides the queue's `keep_done`. A replacement does not shorten it.
  keep_dead: Overrides the queue's `keep_dead`.
  max_run_time: Overrides the queue's limit on the duration of an attempt. At least 1 ms.
  dedup_aligned: If true, the key is held until the next multiple of `dedup_for`, counted from the
    Unix epoch plus `dedup_offset`. It cannot be combined with `debounce`.
  dedup_offset: Shifts the windows of `dedup_aligned`. It must be shorter than `dedup_for`.
  suspended: If true, the job starts suspended.
  attempt: The number of attempts that the job has already used, from 0 to 1000000.
  last_error: The initial error text.
  child_results: Children that have already ended, as an array of objects with `outcome` (`acked`,
    `dead` or `cancelled`) and optionally `result` and `error`.

Errors: JQ001, JQ003 (no such live job), JQ004 (dependency cycle), JQ005, JQ007, 22023; 40001 above
READ COMMITTED if a concurrent transaction took the key.

Example:
  select outcome from pgq_sql.enqueue(
    queue => 'emails', payload => '{"to": "eve@example.com"}',
    delay => '10 minutes', dedup_key => 'welcome:eve');
  -- inserted
  select outcome from pgq_sql.enqueue(queue => 'emails', dedup_key => 'welcome:eve');
  -- existing
$comment$;

create or replace function enqueue_many(
  queue text,
  payloads jsonb[],
  priorities integer[] default null,
  delays interval[] default null,
  run_ats timestamptz[] default null,
  headers jsonb[] default null,
  max_attempts integer default null,
  visibility_timeout interval default null,
  expires_in interval default null,
  retry_backoff text default null,
  retry_factor double precision default null,
  retry_delay interval default null,
  retry_max_delay interval default null,
  retry_jitter numrange default null,
  group_keys text[] default null,
  dedup_keys text[] default null,
  dedup_mode text default null,
  dedup_for interval default null,
  dedup_max_wait interval default null,
  parent_id bigint default null,
  depends_on bigint[] default null,
  on_dead text default null,
  options jsonb default '{}'
)
returns table (ordinal bigint, job_id bigint, outcome text)
language plpgsql
volatile
security definer
set search_path from current
as $$
#variable_conflict use_column
declare
  target queue;
  items jsonb;
  keys text[];
  groups text[];
  shared job_request;
  holders bigint[];
  new_items bigint[];
  ids bigint[];
begin
  target := _find_queue(queue);
  if target.policy = 'standard' and options = '{}'
    and array_ndims(payloads) = 1 and array_lower(payloads, 1) = 1
    and num_nonnulls(priorities, delays, run_ats, headers, max_attempts, visibility_timeout,
      expires_in, retry_backoff, retry_factor, retry_delay, retry_max_delay, retry_jitter,
      group_keys, dedup_keys, dedup_mode, dedup_for, dedup_max_wait, parent_id, depends_on,
      on_dead) = 0
  then
    ids := _insert_plain_batch(target, payloads);
    return query select generate_series(1, cardinality(ids)::bigint), unnest(ids), 'inserted';
    return;
  end if;

  if payloads is null then
    raise exception 'payloads must not be null' using errcode = '22023';
  end if;
  if num_nonnulls(headers, priorities, delays, run_ats, group_keys, dedup_keys) > 0
    or array_ndims(payloads) <> 1
    or array_lower(payloads, 1) <> 1
  then
    perform _check_arrays(
      '{payloads,headers,priorities,delays,run_ats,group_keys,dedup_keys}',
      array[
        _array_bounds(payloads), _array_bounds(headers), _array_bounds(priorities),
        _array_bounds(delays), _array_bounds(run_ats), _array_bounds(group_keys),
        _array_bounds(dedup_keys)]);
  end if;
  if options <> '{}' or num_nonnulls(max_attempts, visibility_timeout, expires_in, retry_backoff,
    retry_factor, retry_delay, retry_max_delay, retry_jitter) > 0
  then
    perform _check_run_options(max_attempts, visibility_timeout, expires_in, retry_backoff,
      retry_factor, retry_delay, retry_max_delay, retry_jitter);
    if options <> '{}' then
      if options -> 'items' is not null then
        items := nullif(options -> 'items', 'null');
        options := options - 'items';
      end if;
      target := _apply_job_options(target, options);
      if options ->> 'external_id' is not null then
        raise exception 'external_id cannot apply to a whole batch'
          using errcode = '22023', hint = 'Give each job its own in items.';
      elsif (items is null or dedup_keys is null) and options <question mark>| '{dedup_aligned,dedup_offset}' then
        perform _check_alignment(options, dedup_mode, dedup_for);
        items := coalesce(items, to_jsonb(array_fill(null::jsonb, array[cardinality(payloads)])));
      end if;
    end if;
  end if;
  if num_nonnulls(dedup_keys, dedup_mode, dedup_for, dedup_max_wait, group_keys, depends_on,
    on_dead) > 0
  then
    if items is not null and num_nonnulls(variadic dedup_keys) > 0 then
      -- _apply_item checks the dedup options after each item has overridden them.
      perform _check_batch_keys(dedup_keys, null, null, null, null, null, group_keys);
    else
      perform _check_batch_keys(dedup_keys, dedup_mode, dedup_for, dedup_max_wait, delays, run_ats,
        group_keys);
    end if;
    perform _check_links(depends_on, on_dead);
  end if;
  if cardinality(payloads) = 0 and items is null then
    return;
  end if;
  keys := dedup_keys;
  groups := group_keys;
  if target.policy <> 'standard' then
    select array_agg(p.dedup_key order by u.ordinal), array_agg(p.group_key order by u.ordinal)
    into keys, groups
    from generate_series(1, cardinality(payloads)) u (ordinal)
    cross join lateral _apply_policy(
      target, dedup_mode, dedup_for, dedup_keys[u.ordinal], group_keys[u.ordinal]) p;
  end if;
  shared := row(null, null, null, null, max_attempts, visibility_timeout, expires_in, retry_backoff,
    retry_factor, retry_delay, retry_max_delay, retry_jitter, null, null, dedup_mode, dedup_for,
    dedup_max_wait, parent_id, depends_on, on_dead, null, options)::job_request;
  if items is not null or num_nonnulls(variadic keys) > 0 then
    -- Validate now: duplicates never reach the insert.
    perform _check_jobs(target, payloads, headers, priorities, delays, run_ats);

    -- Items, and keys with replacement, a window or a policy, require one enqueue per job.
    if items is not null or dedup_mode <> 'ignore' or dedup_for is not null
      or target.policy <> 'standard'
    then
      return query
      select * from _enqueue_each(target, _batch_requests(
        shared, items, payloads, priorities, delays, run_ats, headers, group_keys, dedup_keys),
        keys);
      return;
    end if;

    -- Otherwise drop the duplicates, insert the rest together, then add their links and keys.
    select array_agg(r.holder order by r.item),
      coalesce(array_agg(r.item order by r.item) filter (where r.is_new), '{}')
    into holders, new_items
    from _reserve_keys(target.id, keys, replacing => false, windowed => false) r;
    payloads := _array_select(payloads, new_items);
    priorities := _array_select(priorities, new_items);
    delays := _array_select(delays, new_items);
    run_ats := _array_select(run_ats, new_items);
    headers := _array_select(headers, new_items);
    groups := _array_select(groups, new_items);
    -- The queue may have been altered or dropped during the wait for a key. As in enqueue, the
    -- policy from the start of the call still applies.
    target := _find_queue(queue);
    if options <> '{}' then
      target := _apply_job_options(target, options);
    end if;
  end if;
  if cardinality(payloads) > 0 then
    if num_nonnulls(retry_delay, retry_max_delay) > 0 then
      perform _warn_of_capped_delay(target, retry_delay, retry_max_delay);
    end if;
    ids := _insert_batch(target, shared, payloads, priorities, delays, run_ats, headers, groups);
    if num_nonnulls(parent_id, depends_on, on_dead) > 0 then
      perform _apply_job_replacement(parent_id) where parent_id is not null;
      perform _link_new_jobs(ids, parent_id, depends_on, on_dead);
    end if;
    if options <> '{}' then
      perform _store_job_options(ids, options);
    end if;
  end if;
  if new_items is null then
    return query select generate_series(1, cardinality(ids)::bigint), unnest(ids), 'inserted';
  else
    return query
    select * from _assign_keys(target.id, coalesce(ids, '{}'), keys, holders, new_items);
  end if;
end
$$;

comment on function enqueue_many is $comment$
Adds a batch of jobs to a queue atomically, in the caller's transaction.

Returns one row per payload in input order, with `ordinal` counted from 1 and `outcome` as in
`enqueue`. The arguments have the ranges and meanings of those of `enqueue`. Each array except
`depends_on` has one element per payload, and a null element selects the default. `depends_on` and
the other arguments apply to every job.

Arguments:
  queue: The name of the queue.
  payloads: The payload of each job. Neither the array nor an element may be SQL null.
  priorities: The priority of each job.
  delays: How long from now each job is due.
  run_ats: When each job is due, if it has no delay.
  headers: The headers of each job.
  max_attempts: How many times each job may run.
  visibility_timeout: The length of the leases.
  expires_in: How long after its run time each job expires.
  retry_backoff: `fixed`, `linear` or `exponential`.
  retry_factor: The multiplier of exponential backoff.
  retry_delay: The delay before the first retry.
  retry_max_delay: The longest retry delay.
  retry_jitter: The range of a random factor for each retry delay.
  group_keys: The group key of each job.
  dedup_keys: The dedup key of each job.
  dedup_mode: `ignore`, `replace` or `debounce`.
  dedup_for: How long the dedup keys are held.
  dedup_max_wait: With `debounce`, the longest wait after the first call.
  parent_id: The parent of all the jobs.
  depends_on: The jobs that must finish before any of these runs.
  on_dead: `run`, `cancel` or `hold`.
  options: The options of `enqueue` except `external_id`, and the key below.

Options:
  items: An array with an object or null for each payload. The object overrides `max_attempts`,
    `parent_id`, `dedup_mode`, `dedup_for`, `dedup_max_wait` or any option of `enqueue` for that
    job. It may have an `external_id`.

Errors: as `enqueue`; DETAIL names the item.

Example:
  select * from pgq_sql.enqueue_many(
    queue => 'emails',
    payloads => array['{"to": "eve@example.com"}', '{"to": "fay@example.com"}']::jsonb[],
    priorities => array[10, 0]);
$comment$;

create or replace function enqueue_outbox(
  outbox text,
  queue text,
  payload jsonb default '{}',
  headers jsonb default null,
  options jsonb default '{}'
)
returns bigint
language plpgsql
volatile
security definer
set search_path from current
as $$
#variable_conflict use_variable
declare
  source constant queue := _find_queue(outbox);
  a job_request;
begin
  if source.policy <> 'standard' then
    raise exception 'an outbox must have the policy standard'
      using errcode = 'JQ004', detail = format('queue "%s"', outbox);
  end if;
  perform _check_queue_name(queue);
  options := coalesce(options, '{}');
  a := _outbox_request(payload, headers, options);
  perform _check_job(source, payload, headers, coalesce(a.priority, 0), a.delay, a.run_at);
  if options <> '{}' then
    perform _apply_job_options(source, a.options), _checked_request(a);
    options := options - 'delay'
      || jsonb_strip_nulls(jsonb_build_object('run_at', coalesce(_now() + a.delay, a.run_at)));
  end if;
  return (enqueue(
    outbox,
    jsonb_build_object(
      'id', gen_random_uuid(), 'payload', payload, 'headers', headers, 'options', options),
    a.priority,
    headers => jsonb_build_object('queue', queue),
    group_key => queue || ' ' || hashtextextended(
      coalesce(a.group_key, case when a.dedup_mode <> 'ignore' then a.dedup_key end), 0),
    max_attempts => 2147483647,
    retry_max_delay => least(
      _max_retry_delay(null, null, source),
      greatest(source.retry_delay, '1 minute')))).job_id;
end
$$;

comment on function enqueue_outbox is $comment$
Stores a job for a queue on another server in a local queue, in the caller's transaction.

Returns the id of the job in the outbox. A forwarder claims that job and passes its payload to
`deliver_outbox` on the other server.

Arguments:
  outbox: The name of the local queue, which must have the policy `standard`.
  queue: The name of the queue on the other server.
  payload: The payload of the job, as in `enqueue`.
  headers: The headers of the job, as in `enqueue`.
  options: A JSON object with the options of `enqueue` and its other arguments, except `parent_id`,
    `depends_on` and `on_dead`. A `delay` counts from this call.

Errors: JQ001 (no such outbox), JQ004 (the outbox has a policy), JQ005, JQ007, 22023.

Example:
  select pgq_sql.create_queue('outbox');
  select pgq_sql.enqueue_outbox(
    outbox => 'outbox', queue => 'invoices', payload => '{"order": 7}',
    options => '{"priority": 5, "delay": "1 hour"}');
$comment$;

create or replace function enqueue_tree(
  tree jsonb,
  max_jobs integer default 10000,
  max_depth integer default 50
)
returns table (ordinal bigint, job_id bigint, parent_id bigint, outcome text)
language plpgsql
volatile
security definer
set search_path from current
as $$
#variable_conflict use_column
declare
  item record;
  request job_request;
  target queue;
  result record;
  lineage bigint[];
  queues text[];
  parents bigint[] := array[]::bigint[];
  detail text;
  hint text;
begin
  if least(max_jobs, max_depth) < 0 or num_nulls(max_jobs, max_depth) > 0 then
    raise exception 'max_jobs and max_depth must not be null or negative'
      using errcode = '22023',
        detail = format('max_jobs = %s, max_depth = %s', max_jobs, max_depth);
  end if;
  ordinal := 0;
  for item in
    select n.depth, n.place, n.node from _tree_nodes(tree, max_jobs, max_depth) n
  loop
    continue when item.depth > 0 and lineage[item.depth] is null;
    -- This block must not write, or each node would use a transaction id.
    begin
      perform _check_node(item.node, item.depth, max_depth);
      request := jsonb_populate_record(null::job_request, item.node);
      request.payload := coalesce(item.node -> 'payload', '{}');
      request.parent_id := coalesce(lineage[item.depth], request.parent_id);
      queues[item.depth + 1] := coalesce(item.node ->> 'queue', queues[item.depth]);
      target := _find_queue(queues[item.depth + 1]);
      if request.options <> '{}' then
        target := _apply_job_options(target, request.options);
      end if;
      request := _prepare_request(target, request);
    exception when data_exception then
      get stacked diagnostics detail = pg_exception_detail, hint = pg_exception_hint;
      raise exception '%', sqlerrm
        using errcode = '22023', hint = hint,
          detail = concat_ws(': ', item.place, nullif(detail, ''));
    when others then
      get stacked diagnostics detail = pg_exception_detail, hint = pg_exception_hint;
      raise exception '%', sqlerrm
        using errcode = sqlstate, hint = hint,
          detail = concat_ws(': ', item.place, nullif(detail, ''));
    end;
    parent_id := request.parent_id;
    perform set_config(_setting_name('node'), item.place, true);
    result := _insert_job_with_options(target, request);
    lineage[item.depth + 1] := case when result.outcome <> 'existing' then result.job_id end;
    if item.depth > 0 then
      parents := parents || lineage[item.depth];
    end if;
    ordinal := ordinal + 1;
    job_id := result.job_id;
    outcome := result.outcome;
    return next;
  end loop;
  perform set_config(_setting_name('node'), '', true);
  -- The parents are new, so flagging them before the commit blocks no other transaction.
  perform _flag_linked(array(select distinct p from unnest(parents) p order by p));
end
$$;

comment on function enqueue_tree is $comment$
Adds a tree of jobs atomically.

A parent runs after its children have ended, and reads their outcomes with `child_results`. Returns
one row per job, parents first, with `ordinal` counted from 1 and `outcome` as in `enqueue`. If the
outcome of a node is `existing`, its descendants are skipped.

Arguments:
  tree: A JSON object whose keys are the arguments of `enqueue` and `children`, an array of such
    objects. A child without a `queue` uses its parent's. Only the root may have a `parent_id`.
  max_jobs: A tree with more jobs is rejected. It must not be null or negative.
  max_depth: A tree with more levels below the root is rejected. It must not be null or negative.

Errors: as `enqueue`; DETAIL names the node.

Example:
  select * from pgq_sql.enqueue_tree(tree => '{
    "queue": "emails",
    "payload": {"report": "campaign"},
    "children": [{"payload": {"to": "eve@example.com"}}, {"payload": {"to": "fay@example.com"}}]
  }');
$comment$;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _backoff(
  attempt integer,
  backoff text,
  factor double precision,
  delay interval,
  max_delay interval,
  jitter numrange
)
returns interval
language plpgsql
volatile
set search_path from current
as $$
declare
  base constant double precision := date_part('epoch', delay);
  cap constant double precision := date_part('epoch', max_delay);
  low constant double precision := lower(jitter)::double precision;
  high constant double precision := upper(jitter)::double precision;
  wait double precision;
begin
  if base <= 0 or cap <= 0 then
    return interval '0';
  end if;
  wait := case backoff
    when 'fixed' then base
    when 'linear' then base * attempt
    when 'exponential' then case
      when (attempt - 1) * ln(factor) >= ln(cap) - ln(base) then cap
      else base * power(factor, attempt - 1)
    end
  end;
  wait := least(wait, cap) * (low + (high - low) * random());
  return make_interval(secs => least(wait, 9007199254.74));
end
$$;
comment on function _backoff is 'Private: returns the retry delay after a failed attempt.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _lock_batch(job_ids bigint[], tokens bigint[])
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
  batch constant record := _sort_batch(job_ids);
begin
  perform
  from job j
  where j.id = any (batch.ids)
    and j.token = tokens[batch.indexes[width_bucket(j.id, batch.ids)]]
    and j.lease_until > _now()
  order by j.id
  for update;
end
$$;
comment on function _lock_batch is 'Private: locks the jobs of a batch in id order before it is settled in slices.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _oversized_results(ids bigint[], results jsonb[])
returns bigint[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return array(
    select u.id
    from unnest(ids, results) u (id, result)
    cross join lateral (
      select q.max_payload
      from job j
      join queue q on q.version = j.settings
      where j.id = u.id and num_nonnulls(j.keep_done, j.parent_id) > 0
      offset 0
    ) l
    where octet_length(u.result::text) > l.max_payload);
end
$$;
comment on function _oversized_results is 'Private: returns the jobs whose result would be stored and exceeds max_payload.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _set_keep_done(
  job_ids bigint[],
  tokens bigint[],
  keep_dones interval[],
  actions text[]
)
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
  item record;
begin
  perform _check_settle_arrays(job_ids, tokens,
    array[_array_bounds(keep_dones), _array_bounds(actions)], '{keep_dones,actions}');
  perform _check_duration('keep_done', k, true) from unnest(keep_dones) k;
  perform _lock_batch(job_ids, tokens);
  for item in
    select u.id, u.token, nullif(_fixed_interval_or_inf(u.keep_done), '0') as keep_done
    from unnest(job_ids, tokens, keep_dones, actions) u (id, token, keep_done, action)
    where u.keep_done is not null and coalesce(u.action, 'ack') = 'ack'
  loop
    perform _record_start(j.id, j.token, s.started_at)
    from job j, _attempt_start(j) s
    where j.id = item.id and j.token = item.token and j.lease_until > _now();
    update job j
    set keep_done = item.keep_done, lease_until = _now() + interval '1 hour'
    where j.id = item.id and j.token = item.token and j.lease_until > _now();
  end loop;
end
$$;
comment on function _set_keep_done is 'Private: overrides the history retention of jobs that are about to be acked.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _settle_mixed(
  job_ids bigint[],
  tokens bigint[],
  actions text[],
  results jsonb[],
  errors text[],
  delays interval[],
  resent boolean[],
  error_details jsonb[]
)
returns text[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  oversized bigint[];
  sorted record;
  batch record;
  positions bigint[];
  outcomes text[];
begin
  perform _check_settle_arrays(job_ids, tokens,
    array[_array_bounds(actions), _array_bounds(results), _array_bounds(errors),
      _array_bounds(delays), _array_bounds(resent), _array_bounds(error_details)],
    '{actions,results,errors,delays,resent,error_details}');
  oversized := case when results is not null then _oversized_results(job_ids, results) end;
  if (select count(distinct coalesce(a, 'ack')) from unnest(actions) a) > 1 then
    select array_agg(u.id order by u.id, u.token) as ids,
      array_agg(u.token order by u.id, u.token) as tokens
    into sorted
    from unnest(job_ids, tokens) u (id, token);
    perform
    from job j
    where j.id = any (sorted.ids)
      and j.token = sorted.tokens[width_bucket(j.id, sorted.ids)]
      and j.lease_until > _now()
    order by j.id
    for no key update;
  end if;

  for batch in
    select coalesce(u.action, 'ack') as action, array_agg(u.ordinal) as positions,
      array_agg(u.id) as ids, array_agg(u.token) as tokens,
      array_agg(case when u.id <> all (oversized) then u.result end) as results,
      array_agg(u.error) as errors, array_agg(u.delay) as delays
    from unnest(job_ids, tokens, actions, results, errors, delays)
      with ordinality u (id, token, action, result, error, delay, ordinal)
    group by 1
    order by 1 desc
  loop
    perform _check_choice('action', batch.action, '{ack,retry,release,dead_letter}');
    positions := positions || batch.positions;
    outcomes := outcomes || case batch.action
      when 'ack' then array(
        select outcome
        from ack_many(
          batch.ids, batch.tokens, case when results is not null then batch.results end))
      when 'retry' then array(
        select outcome from retry_many(batch.ids, batch.tokens, batch.errors, batch.delays))
      when 'release' then array(
        select outcome from release_many(batch.ids, batch.tokens, batch.delays))
      else array(select outcome from dead_letter_many(batch.ids, batch.tokens, batch.errors))
    end;
  end loop;

  outcomes := array(select u.outcome from unnest(positions, outcomes) u (i, outcome) order by u.i);
  if 'unknown task' = any (errors) then
    perform _record_unknown_task(u.id, u.token)
    from unnest(job_ids, tokens, errors, outcomes) u (id, token, error, outcome)
    where u.error = 'unknown task' and u.outcome = 'released';
  end if;
  if error_details is not null then
    perform _add_error_details(u.id, u.details)
    from unnest(job_ids, error_details, outcomes) u (id, details, outcome)
    where u.details is not null and u.outcome in ('retried', 'dead');
  end if;
  return array(
    select case
      when u.outcome = 'acked' and u.id = any (oversized) then 'acked without result'
      when u.again is not true or u.outcome not in ('lost', 'gone') then u.outcome
      -- The state of the job is consistent with the first call having committed.
      when u.action = 'release' then 'released'
      when u.action = 'retry' then
        coalesce((select 'dead' from dead_job d where d.id = u.id), 'retried')
      when u.outcome = 'lost' then 'lost'
      when u.action = 'dead_letter' then 'dead'
      else 'acked'
    end
    from unnest(job_ids, actions, resent, outcomes) u (id, action, again, outcome));
end
$$;
comment on function _settle_mixed is 'Private: applies a different action to each job and returns the outcomes in input order.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _sort_batch(
  job_ids bigint[],
  out ids bigint[],
  out indexes integer[],
  out slice integer
)
language plpgsql
immutable
set search_path from current
as $$
begin
  if cardinality(job_ids) = 1 then
    ids := job_ids;
    indexes := '{1}';
    return;
  end if;
  select array_agg(x.id order by x.id), array_agg(x.idx::integer order by x.id),
    case when count(distinct x.id) < count(*) then 1 when count(*) > 1000 then 1000 end
  into ids, indexes, slice
  from unnest(job_ids) with ordinality x(id, idx);
end
$$;
comment on function _sort_batch is 'Private: returns a batch''s ids in ascending order, their input indexes and a slice size.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function ack(job_id bigint, token bigint, result jsonb default null)
returns text
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  parent bigint;
  ended job[];
  acked job;
  clock timestamptz;
begin
  if result is not null then
    if cardinality(_oversized_results(array[job_id], array[result])) > 0 then
      raise exception 'result is too large: % bytes', octet_length(result::text)
        using errcode = 'JQ007',
          detail = format('job %s', job_id),
          hint = 'The limit is the queue''s max_payload. Store large results elsewhere.';
    end if;
  end if;
  delete from job j
  where j.id = ack.job_id and j.token = ack.token and j.lease_until > _now()
  returning j.parent_id, case
    when num_nonnulls(j.keep_done, j.dedup_key, j.awaited, j.linked,
      nullif(current_setting(_setting_name('links'), true), ''),
      nullif(current_setting('pgq_sql.links', true), '')) > 0 then array[j]
    end
  into parent, ended;
  if found then
    if num_nonnulls(parent, ended) > 0 then
      acked := ended[1];
      if ended is null then
        perform _record_link_outcome(array[job_id], 'acked', array[result]);
      elsif num_nonnulls(
        parent, acked.dedup_key, acked.awaited, acked.linked, _pending_link_flags()) = 0
      then
        clock := _now();
        insert into done_job select * from _history_row(acked, 'acked', result, clock);
      else
        perform _finish_jobs(ended, 'acked', array[job_id], array[result]);
      end if;
    end if;
    return 'acked';
  end if;
  if job_id is null or token is null then
    raise exception 'job_id and token must not be null' using errcode = '22023';
  end if;
  return _lost_or_gone(job_id);
end
$$;
comment on function ack is $comment$
Completes a job.

Returns one of these outcomes. A stale lease is not an error, so check the result.

* `acked`: the job is complete.
* `lost`: the lease has expired or the job was claimed again. Nothing changes.
* `gone`: the job is no longer live.

Arguments:
  job_id: The job, as `claim` returned it.
  token: The token of the lease, as `claim` returned it.
  result: Any JSON value of up to the queue's `max_payload` bytes. It is stored if the job is kept
    in history or has a parent.

Errors: 22023, JQ007.

Example:
  select pgq_sql.ack(job_id => 1, token => 1, result => '{"sent": true}');
  -- acked
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function ack_and_keep(
  job_id bigint,
  token bigint,
  keep_done interval default null,
  result jsonb default null
)
returns text
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  perform _set_keep_done(array[job_id], array[token], array[keep_done], null);
  return ack(job_id, token, result);
end
$$;
comment on function ack_and_keep is $comment$
Completes a job as `ack` does, and chooses how long it is kept in `done_jobs`.

Returns the outcome as in `ack`.

Arguments:
  job_id: The job, as `claim` returned it.
  token: The token of the lease, as `claim` returned it.
  keep_done: How long to keep the job, regardless of the setting of the job or its queue. Zero
    deletes the job without history, and null uses that setting.
  result: Any JSON value, as in `ack`.

Errors: 22023, JQ007.

Example:
  select pgq_sql.ack_and_keep(job_id => 1, token => 1, keep_done => '30 days');
  -- acked
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function ack_many(
  job_ids bigint[],
  tokens bigint[],
  results jsonb[] default null
)
returns table (ordinal bigint, job_id bigint, outcome text)
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  ids bigint[] := job_ids;
  sorted_tokens bigint[] := tokens;
  sorted_results jsonb[] := results;
  previous_id bigint;
  too_large bigint[];
  linking constant text := coalesce(
    nullif(current_setting(_setting_name('links'), true), ''),
    nullif(current_setting('pgq_sql.links', true), ''));
  removed record;
  done bigint[];
  ended job[];
  items loose_end[];
  children bigint[];
  child_results jsonb[];
  idx integer;
begin
  if not coalesce(
    (array_dims(ids) = array_dims(sorted_tokens)) is true
    and array_ndims(ids) = 1
    and array_lower(ids, 1) = 1
    and num_nonnulls(array_position(ids, null), array_position(sorted_tokens, null), results) = 0,
    false)
  then
    perform _check_settle_arrays(job_ids, tokens, array[_array_bounds(results)], '{results}');
  end if;
  if results is not null and cardinality(ids) > 1000 then
    -- _sort_batch explains why large batches are sliced.
    perform _lock_batch(job_ids, tokens);
    for i in 1..cardinality(ids) by 1000 loop
      return query
      select x.ordinal + i - 1, x.job_id, x.outcome
      from ack_many(job_ids[i:i + 999], tokens[i:i + 999], results[i:i + 999]) x;
    end loop;
    return;
  end if;

  foreach job_id in array job_ids loop
    if job_id < previous_id then
      select array_agg(s.id), array_agg(s.token),
        array_agg(s.result) filter (where results is not null)
      into ids, sorted_tokens, sorted_results
      from (
        select unnest(job_ids) as id, unnest(tokens) as token, unnest(results) as result
        order by 1, 2
      ) s;
      exit;
    end if;
    previous_id := job_id;
  end loop;

  if sorted_results is not null then
    too_large := _oversized_results(ids, sorted_results);
    sorted_tokens := array(
      select case when u.id <> all (too_large) then u.token end
      from unnest(ids, sorted_tokens) with ordinality u (id, token, idx) order by u.idx);
  end if;

  for removed in
    delete from job j
    where j.id = any (ids)
      and sorted_tokens[width_bucket(j.id, (select ids))] = j.token
      and j.lease_until > _now()
    returning j.id, j.parent_id,
      case when num_nonnulls(j.keep_done, j.linked, linking) > 0 then j end as whole_row,
      _cleanup_item(j.id, j.lane_id, j.dedup_key, j.group_key, j.awaited) as item
  loop
    done := done || removed.id;
    continue when num_nonnulls(removed.whole_row, removed.item, removed.parent_id) = 0;
    if removed.whole_row is distinct from null then
      ended := ended || removed.whole_row;
      continue;
    end if;
    if removed.item is distinct from null then
      items := items || removed.item;
    end if;
    if removed.parent_id is not null then
      children := children || removed.id;
    end if;
  end loop;
  if num_nonnulls(items, children, ended) > 0 then
    if children is not null then
      select array_agg(c.id order by c.id),
        array_agg(sorted_results[width_bucket(c.id, ids)] order by c.id)
      into children, child_results
      from unnest(children) c (id);
    end if;
    if num_nonnulls(items, children) > 0 then
      perform _clean_up_jobs('acked', items, null, children, child_results);
    end if;
    if ended is not null then
      perform _finish_jobs(ended, 'acked', ids, sorted_results);
    end if;
  end if;
  if cardinality(done) = cardinality(job_ids) then
    return query select generate_series(1, cardinality(job_ids)::bigint), unnest(job_ids), 'acked';
    return;
  end if;

  done := array(select unnest(done) order by 1);
  for i in 1..cardinality(job_ids) loop
    ordinal := i::bigint;
    job_id := job_ids[i];
    idx := width_bucket(job_id, ids);
    if done[width_bucket(job_id, done)] = job_id and sorted_tokens[idx] = tokens[i] then
      sorted_tokens[idx] := null;
      outcome := 'acked';
    elsif job_id = any (too_large) then
      outcome := 'result too large';
    else
      outcome := ack(job_id, tokens[i], results[i]);
    end if;
    return next;
  end loop;
end
$$;
comment on function ack_many is $comment$
Completes several jobs.

Returns one row per item in input order, with `ordinal` counted from 1 and `outcome` as in `ack`. A
stale or rejected item does not affect the others.

Arguments:
  job_ids: The jobs, as `claim` returned them.
  tokens: The token of each job's lease. All arrays must have the same length.
  results: The result of each job. If one exceeds the queue's `max_payload`, its outcome is
    `result too large` and that job is not completed.

Errors: 22023.

Example:
  select array_agg(outcome) from pgq_sql.ack_many(job_ids => '{1,4}', tokens => '{1,1}');
  -- {acked,gone}
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function child_results(job_id bigint)
returns table (child_id bigint, outcome text, result jsonb, error text)
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
begin
  if child_results.job_id is null then
    raise exception 'job_id must not be null' using errcode = '22023';
  end if;
  return query
  select l.on_id, l.outcome, l.result, l.error
  from link l
  where l.job_id = child_results.job_id and l.child
  order by l.on_id;
end
$$;
comment on function child_results is $comment$
Returns the outcomes of a job's children, one row per child in id order.

`outcome` is `acked`, `dead` or `cancelled`, or null while the child is live. `result` comes from
the child's ack, and `error` is set if the child died or `on_dead` cancelled it. Returns no rows if
the job has no children or has ended. The rows remain while the parent is dead, or is kept after
`on_dead` has cancelled it.

Arguments:
  job_id: The parent.

Errors: 22023.

Example:
  select pgq_sql.enqueue('emails', parent_id => 2);
  select pgq_sql.ack(job_id, token, result => '42') from pgq_sql.claim('emails', 'worker-2');
  select outcome, result from pgq_sql.child_results(job_id => 2);
  -- acked | 42
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function dead_letter(job_id bigint, token bigint, error text default 'failed')
returns text
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  return (select d.outcome from dead_letter_many(array[job_id], array[token], array[error]) d);
end
$$;
comment on function dead_letter is $comment$
Fails a job permanently, regardless of its remaining attempts.

The job moves to `dead_jobs`, or to its queue's dead-letter queue, with the reason `failed`. Returns
`dead`, or `lost` or `gone` as in `ack`.

Arguments:
  job_id: The job, as `claim` returned it.
  token: The token of the lease, as `claim` returned it.
  error: The error text, of which the first 8192 characters are stored. Null means `failed`.

Errors: 22023.

Example:
  select pgq_sql.dead_letter(job_id => 1, token => 1, error => 'no such address');
  -- dead
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function dead_letter_many(
  job_ids bigint[],
  tokens bigint[],
  errors text[] default null
)
returns table (ordinal bigint, job_id bigint, outcome text)
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  clock constant timestamptz := _now();
  batch record;
  last integer;
  done bigint[];
  last_errors text[];
begin
  perform _check_settle_arrays(job_ids, tokens, array[_array_bounds(errors)], '{errors}');
  batch := _sort_batch(job_ids);
  if batch.slice is not null then
    perform _lock_batch(job_ids, tokens);
    for i in 1..cardinality(job_ids) by batch.slice loop
      last := i + batch.slice - 1;
      return query
      select x.ordinal + i - 1, x.job_id, x.outcome
      from dead_letter_many(job_ids[i:last], tokens[i:last], errors[i:last]) x;
    end loop;
    return;
  end if;

  select coalesce(array_agg(x.id order by x.id), '{}'), array_agg(x.error order by x.id)
  into done, last_errors
  from (
    select j.id, coalesce(errors[batch.indexes[width_bucket(j.id, batch.ids)]], 'failed') as error
    from job j
    where j.id = any (batch.ids)
      and j.token = tokens[batch.indexes[width_bucket(j.id, batch.ids)]]
      and j.lease_until > clock
    order by j.id
    for update of j
  ) x;
  perform _record_errors(done, last_errors);
  perform _dead_letter_jobs(done, 'failed', last_errors);

  return query
  select u.ordinal, u.job_id,
    case when done[width_bucket(u.job_id, done)] = u.job_id then 'dead'
      else _lost_or_gone(u.job_id) end
  from unnest(job_ids) with ordinality u(job_id, ordinal);
end
$$;
comment on function dead_letter_many is $comment$
Fails several jobs permanently.

Returns one row per item in input order, with `ordinal` counted from 1 and `outcome` as in
`dead_letter`. A stale item does not affect the others.

Arguments:
  job_ids: The jobs, as `claim` returned them.
  tokens: The token of each job's lease. All arrays must have the same length.
  errors: The error text of each job. Null means `failed`.

Errors: 22023.

Example:
  select * from pgq_sql.dead_letter_many(
    job_ids => '{1}', tokens => '{1}', errors => array['no such address']);
  -- 1 | 1 | dead
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function heartbeat(
  job_id bigint,
  token bigint,
  extend interval default null,
  progress jsonb default null,
  out outcome text,
  out lease_until timestamptz,
  out observed_at timestamptz
)
language plpgsql
volatile
security definer
set search_path from current
as $$
#variable_conflict use_column
begin
  select h.outcome, h.lease_until, h.observed_at into outcome, lease_until, observed_at
  from heartbeat_many(array[job_id], array[token], array[extend], array[progress]) h;
  if outcome = 'progress too large' then
    raise exception 'progress is too large'
      using errcode = 'JQ007',
        detail = format('job %s', job_id),
        hint = format(
          'progress has %s bytes as JSON text; the limit is 65536.', octet_length(progress::text));
  end if;
end
$$;
comment on function heartbeat is $comment$
Renews a lease, and optionally records the job's progress.

`outcome` is `extended`, or `lost` or `gone` as in `ack`. An expired lease cannot be renewed.
`lease_until` is null unless the lease was extended, and `observed_at` is the database time.

Arguments:
  job_id: The job, as `claim` returned it.
  token: The token of the lease, as `claim` returned it.
  extend: How long from now the lease ends, even if that shortens it. At least 1 ms. Null selects
    the job's visibility timeout. The lease ends at most `max_run_time` after the claim.
  progress: Any JSON value of up to 65536 bytes, which `get_job` shows. Null keeps the previous
    value.

Errors: 22023, JQ007.

Example:
  select outcome, lease_until - observed_at from pgq_sql.heartbeat(
    job_id => 1, token => 1, extend => '5 minutes', progress => '{"percent": 40}');
  -- extended | 00:05:00
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function heartbeat_many(
  job_ids bigint[],
  tokens bigint[],
  extends interval[] default null,
  progresses jsonb[] default null
)
returns table (
  ordinal bigint,
  job_id bigint,
  outcome text,
  lease_until timestamptz,
  observed_at timestamptz
)
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  clock constant timestamptz := _now();
  batch record;
  last integer;
  done bigint[];
  deadlines timestamptz[];
  too_large bigint[];
begin
  perform _check_settle_arrays(
    job_ids, tokens, array[_array_bounds(extends), _array_bounds(progresses)],
    '{extends,progresses}');
  perform _check_lease('extend', e) from unnest(extends) e;
  too_large := array(
    select u.id from unnest(job_ids, progresses) u (id, progress)
    where octet_length(u.progress::text) > 65536);
  batch := _sort_batch(job_ids);
  if batch.slice is not null then
    perform _lock_batch(job_ids, tokens);
    for i in 1..cardinality(job_ids) by batch.slice loop
      last := i + batch.slice - 1;
      return query
      select x.ordinal + i - 1, x.job_id, x.outcome, x.lease_until, x.observed_at
      from heartbeat_many(job_ids[i:last], tokens[i:last], extends[i:last], progresses[i:last]) x;
    end loop;
    return;
  end if;

  with updated as (
    update job j
    set lease_until = least(
        clock + coalesce(
          _fixed_interval(extends[batch.indexes[width_bucket(j.id, batch.ids)]]),
          j.visibility_timeout,
          (select q.visibility_timeout from queue q where q.version = j.settings)),
        (select r.deadline from run_limit r where r.job_id = j.id and r.token = j.token)),
      progress = coalesce(
        progresses[batch.indexes[width_bucket(j.id, batch.ids)]], j.progress)
    where j.id = any (batch.ids)
      and j.token = tokens[batch.indexes[width_bucket(j.id, batch.ids)]]
      and j.lease_until > clock
      and j.id <> all (too_large)
    returning j.id, j.lease_until, (
      -- The subquery sees the lease as it was before the update.
      select _record_start(o.id, o.token, s.started_at)
      from job o, _attempt_start(o) s
      where o.id = j.id
        and not exists (
          select from attempt_start x where x.job_id = j.id and x.token = j.token offset 0))
  )
  select coalesce(array_agg(u.id order by u.id), '{}'), array_agg(u.lease_until order by u.id)
  into done, deadlines
  from updated u;

  return query
  select u.ordinal, u.job_id,
    case when done[width_bucket(u.job_id, done)] = u.job_id then 'extended'
      when u.job_id = any (too_large) then 'progress too large'
      else _lost_or_gone(u.job_id) end,
    case when done[width_bucket(u.job_id, done)] = u.job_id
      then deadlines[width_bucket(u.job_id, done)] end,
    clock
  from unnest(job_ids) with ordinality u(job_id, ordinal);
end
$$;
comment on function heartbeat_many is $comment$
Renews several leases.

Returns one row per item in input order, with `ordinal` counted from 1 and the columns of
`heartbeat`. A stale or rejected item does not affect the others.

Arguments:
  job_ids: The jobs, as `claim` returned them.
  tokens: The token of each job's lease. All arrays must have the same length.
  extends: How long from now each lease ends. Null selects the job's visibility timeout.
  progresses: The progress of each job. Null keeps the previous value. If one exceeds 65536 bytes,
    its outcome is `progress too large` and that lease is not renewed.

Errors: 22023.

Example:
  select job_id, outcome from pgq_sql.heartbeat_many(job_ids => '{1}', tokens => '{1}');
  -- 1 | extended
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function release(job_id bigint, token bigint, delay interval default null)
returns text
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  return (select r.outcome from release_many(array[job_id], array[token], array[delay]) r);
end
$$;
comment on function release is $comment$
Puts a job back in its queue without using an attempt.

Use it at shutdown or to snooze a job. Returns `released`, or `lost` or `gone` as in `ack`.

Arguments:
  job_id: The job, as `claim` returned it.
  token: The token of the lease, as `claim` returned it.
  delay: How long from now the job is due. Null means at once.

Errors: 22023.

Example:
  select pgq_sql.release(job_id => 1, token => 1, delay => '10 minutes');
  -- released
$comment$;
end if;

create or replace function release_many(
  job_ids bigint[],
  tokens bigint[],
  delays interval[] default null
)
returns table (ordinal bigint, job_id bigint, outcome text)
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  clock constant timestamptz := _now();
  batch record;
  last integer;
  stamp timestamptz;
  done bigint[];
begin
  perform _check_settle_arrays(job_ids, tokens, array[_array_bounds(delays)], '{delays}');
  perform _check_duration('delay', d) from unnest(delays) d;
  batch := _sort_batch(job_ids);
  if batch.slice is not null then
    perform _lock_batch(job_ids, tokens);
    for i in 1..cardinality(job_ids) by batch.slice loop
      last := i + batch.slice - 1;
      return query
      select x.ordinal + i - 1, x.job_id, x.outcome
      from release_many(job_ids[i:last], tokens[i:last], delays[i:last]) x;
    end loop;
    return;
  end if;

  stamp := _register_job_lanes(batch.ids);
  with updated as (
    update job j
    set run_at = stamp
        + coalesce(_fixed_interval(delays[batch.indexes[width_bucket(j.id, batch.ids)]]), '0'),
      attempt = j.attempt - 1,
      lease_until = null,
      resume_at = case when j.group_key is not null then coalesce(j.resume_at, j.run_at) end,
      turn = case when j.turn is not null then _turn_holds_slot()
        when j.children = 0 and _has_outlasted_children(j.id) then _turn_queued() end,
      children = case when j.children = 0 and _has_outlasted_children(j.id) then null
        else j.children end,
      worker = null
    where j.id = any (batch.ids)
      and j.token = tokens[batch.indexes[width_bucket(j.id, batch.ids)]]
      and j.lease_until > clock
    returning j.id
  )
  select coalesce(array_agg(u.id order by u.id), '{}') into done from updated u;
  perform _notify_job_queues(done);

  return query
  select u.ordinal, u.job_id,
    case when done[width_bucket(u.job_id, done)] = u.job_id then 'released'
      else _lost_or_gone(u.job_id) end
  from unnest(job_ids) with ordinality u(job_id, ordinal);
end
$$;

comment on function release_many is $comment$
Puts several jobs back in their queues without using an attempt.

Returns one row per item in input order, with `ordinal` counted from 1 and `outcome` as in
`release`. A stale item does not affect the others.

Arguments:
  job_ids: The jobs, as `claim` returned them.
  tokens: The token of each job's lease. All arrays must have the same length.
  delays: How long from now each job is due. Null means at once.

Errors: 22023.

Example:
  select * from pgq_sql.release_many(job_ids => '{1}', tokens => '{1}');
  -- 1 | 1 | released
$comment$;

if current_setting('pgq_install.committed') = '0003' then
create or replace function require_lease(job_id bigint, token bigint)
returns void
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  if job_id is null or token is null then
    raise exception 'job_id and token must not be null' using errcode = '22023';
  end if;
  perform
  from job j
  where j.id = require_lease.job_id
    and j.token = require_lease.token
    and j.lease_until > _now()
  for key share;
  if found then
    return;
  end if;
  if _lost_or_gone(job_id) = 'gone' then
    raise exception 'no such job'
      using errcode = 'JQ003',
        detail = format('job %s', job_id),
        hint = 'The job is done, cancelled or dead. Roll back the transaction.';
  end if;
  raise exception 'the lease is lost'
    using errcode = 'JQ002',
      detail = format('job %s, token %s', job_id, token),
      hint = 'The lease has expired or the job was claimed again. Roll back the transaction.';
end
$$;
comment on function require_lease is $comment$
Raises an error unless a lease is valid, and protects the job until the transaction ends.

Other transactions cannot claim or delete the job meanwhile. To commit your own writes together with
the ack, call this function, write, and then call `ack`. The lease can still expire before the ack,
so check its outcome.

Arguments:
  job_id: The job, as `claim` returned it.
  token: The token of the lease, as `claim` returned it.

Errors: JQ002 (the lease has expired or the job was claimed again), JQ003 (the job is no longer
live), 22023.

Example:
  select pgq_sql.require_lease(job_id => 1, token => 1);
  select pgq_sql.ack(job_id => 1, token => 1);
  -- acked
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function retry(
  job_id bigint,
  token bigint,
  error text default null,
  delay interval default null
)
returns text
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  return (
    select r.outcome
    from retry_many(array[job_id], array[token], array[error], array[delay]) r
  );
end
$$;
comment on function retry is $comment$
Schedules another attempt of a failed job.

Returns `retried`, or `lost` or `gone` as in `ack`. If no attempt is left, the job is dead-lettered
with the reason `max attempts exceeded`, and the function returns `dead`.

Arguments:
  job_id: The job, as `claim` returned it.
  token: The token of the lease, as `claim` returned it.
  error: The error text, of which the first 8192 characters are stored. Null keeps the job's last
    error.
  delay: How long from now the next attempt is due. Null selects the job's backoff.

Errors: 22023.

Example:
  select pgq_sql.retry(job_id => 1, token => 1, error => 'connection refused');
  -- retried
$comment$;
end if;

create or replace function retry_many(
  job_ids bigint[],
  tokens bigint[],
  errors text[] default null,
  delays interval[] default null
)
returns table (ordinal bigint, job_id bigint, outcome text)
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  clock constant timestamptz := _now();
  batch record;
  last integer;
  failed bigint[];
  failed_errors text[];
  out_of_attempts bigint[];
  last_errors text[];
  stamp timestamptz;
  done bigint[];
  ambiguous bigint[];
begin
  perform _check_settle_arrays(
    job_ids, tokens, array[_array_bounds(errors), _array_bounds(delays)], '{errors,delays}');
  perform _check_duration('delay', d) from unnest(delays) d;
  batch := _sort_batch(job_ids);
  if batch.slice is not null then
    perform _lock_batch(job_ids, tokens);
    for i in 1..cardinality(job_ids) by batch.slice loop
      last := i + batch.slice - 1;
      return query
      select x.ordinal + i - 1, x.job_id, x.outcome
      from retry_many(job_ids[i:last], tokens[i:last], errors[i:last], delays[i:last]) x;
    end loop;
    return;
  end if;

  select
    array_agg(x.id order by x.id),
    array_agg(x.error order by x.id),
    array_agg(x.id order by x.id) filter (where x.out_of_attempts),
    array_agg(x.error order by x.id) filter (where x.out_of_attempts)
  into failed, failed_errors, out_of_attempts, last_errors
  from (
    select j.id, errors[batch.indexes[width_bucket(j.id, batch.ids)]] as error,
      j.attempt >= coalesce(
        j.max_attempts,
        (select q.max_attempts from queue q where q.version = j.settings)) as out_of_attempts
    from job j
    where j.id = any (batch.ids)
      and j.token = tokens[batch.indexes[width_bucket(j.id, batch.ids)]]
      and j.lease_until > clock
    order by j.id
    for update of j
  ) x;
  perform _record_errors(failed, failed_errors);
  if out_of_attempts is not null then
    perform _dead_letter_jobs(out_of_attempts, 'max attempts exceeded', last_errors);
  end if;

  stamp := _register_job_lanes(batch.ids);
  with updated as (
    update job j
    set run_at = stamp + coalesce(
        _fixed_interval(delays[batch.indexes[width_bucket(j.id, batch.ids)]]),
        _backoff(
          j.attempt,
          coalesce(j.retry_backoff, q.retry_backoff),
          coalesce(j.retry_factor, q.retry_factor),
          coalesce(j.retry_delay, q.retry_delay),
          _max_retry_delay(j.retry_delay, j.retry_max_delay, q),
          coalesce(j.retry_jitter, q.retry_jitter))),
      lease_until = null,
      resume_at = case when j.group_key is not null then coalesce(j.resume_at, j.run_at) end,
      turn = case when j.turn is not null then _turn_holds_slot()
        when j.children = 0 and _has_outlasted_children(j.id) then _turn_queued() end,
      children = case when j.children = 0 and _has_outlasted_children(j.id) then null
        else j.children end,
      worker = null,
      last_error = coalesce(
        left(errors[batch.indexes[width_bucket(j.id, batch.ids)]], 8192), j.last_error)
    from queue q
    where q.version = j.settings
      and j.id = any (batch.ids)
      and j.token = tokens[batch.indexes[width_bucket(j.id, batch.ids)]]
      and j.lease_until > clock
    returning j.id, j.last_error
  )
  select coalesce(array_agg(u.id order by u.id), '{}'),
    array_agg(u.id) filter (where _may_be_suspect(u.last_error))
  into done, ambiguous
  from updated u;
  if ambiguous is not null then
    perform _record_reported_failures(ambiguous);
  end if;
  perform _notify_job_queues(done);

  return query
  select u.ordinal, u.job_id,
    case
      when done[width_bucket(u.job_id, done)] = u.job_id then 'retried'
      when u.job_id = any (out_of_attempts) then 'dead'
      else _lost_or_gone(u.job_id)
    end
  from unnest(job_ids) with ordinality u(job_id, ordinal);
end
$$;

comment on function retry_many is $comment$
Schedules another attempt of several failed jobs.

Returns one row per item in input order, with `ordinal` counted from 1 and `outcome` as in `retry`.
A stale item does not affect the others.

Arguments:
  job_ids: The jobs, as `claim` returned them.
  tokens: The token of each job's lease. All arrays must have the same length.
  errors: The error text of each job. Null keeps the job's last error.
  delays: How long from now each job is due. Null selects the job's backoff.

Errors: 22023.

Example:
  select * from pgq_sql.retry_many(
    job_ids => '{1}', tokens => '{1}', errors => array['connection refused']);
  -- 1 | 1 | retried
$comment$;

if to_regclass('queue_options') is null then
create or replace view queue_options as
select q.name as queue, o.name, o.value
from queue_option o
join queue q on q.id = o.queue_id and q.current;
comment on view queue_options is
  'The options that create_queue and alter_queue have set, one row per queue and option.';
comment on column queue_options.queue is 'Queue name.';
comment on column queue_options.name is
  'Name of the option. max_run_time is the longest duration of an attempt. '
  'max_backlog is the number of ready jobs above which doctor reports the '
  'queue. group_order is fifo (the default: claims prefer the oldest job) or round_robin (claims '
  'visit the groups of a priority in turn). group_rate_limit (1 to 1000000) is the number of '
  'attempts of one group that may start in any group_rate_interval (default 1 s).';
comment on column queue_options.value is 'Value of the option.';
end if;

if to_regclass('workers') is null then
create or replace view workers as
select
  w.worker,
  w.instance,
  case
    when w.stopped then 'stopped'
    when w.silent_at < (select _now()) then 'silent'
    when w.problem is not null then 'stalled'
    else 'live'
  end as state,
  w.host,
  w.pid,
  w.version,
  w.queues,
  w.concurrency,
  w.running,
  w.problem,
  w.first_seen_at,
  w.last_seen_at,
  w.busy_since
from worker_report w;
comment on view workers is
  'The workers that call report_worker. A stopped worker is kept for an hour and a silent one for '
  'a day.';
comment on column workers.state is
  'live, stalled (it reports a problem), silent (it has missed three reports) or stopped (it sent '
  'a final report).';
comment on column workers.worker is
  'Worker label, as in jobs.worker. Several instances can share it.';
comment on column workers.instance is 'Identifies one run of a worker.';
comment on column workers.host is 'Host name.';
comment on column workers.pid is 'Process id on that host.';
comment on column workers.version is 'Version of the worker software.';
comment on column workers.queues is
  'Queue names and patterns, in which * stands for any characters.';
comment on column workers.concurrency is 'Number of handlers that can run at a time.';
comment on column workers.running is 'Number of jobs in handlers at the last report.';
comment on column workers.problem is 'Why the worker reported itself as stalled, or null.';
comment on column workers.first_seen_at is 'Time of the first report.';
comment on column workers.last_seen_at is 'Time of the last report.';
comment on column workers.busy_since is
  'Since when the worker has had running jobs without finishing any, or null.';
end if;

if to_regclass('subscriptions') is null then
create or replace view subscriptions as
select s.pattern, q.name as queue, s.created_at
from subscription s
join queue q on q.id = s.queue_id and q.current;
comment on view subscriptions is 'Subscriptions of queues to topic patterns.';
comment on column subscriptions.pattern is 'Topic pattern: * matches one word, # zero or more.';
comment on column subscriptions.queue is 'Queue name.';
comment on column subscriptions.created_at is 'When the subscription was created.';
end if;

if to_regclass('schedules') is null then
create or replace view schedules as
select
  s.name,
  s.queue,
  s.cron,
  s.every,
  s.timezone,
  s.payload,
  s.headers,
  s.priority,
  s.misfire,
  s.misfire_window,
  s.overlap,
  s.max_attempts,
  s.visibility_timeout,
  s.expires_in,
  s.retry_backoff,
  s.retry_factor,
  s.retry_delay,
  s.retry_max_delay,
  s.retry_jitter,
  s.group_key,
  s.dedup_key,
  s.paused,
  nullif(s.tick_at, 'infinity') as next_run_at,
  s.last_run_at,
  s.last_job_id,
  s.last_skip_at,
  s.last_error,
  s.changed_at
from schedule s;
comment on view schedules is 'Schedules with their next and latest ticks.';
comment on column schedules.name is 'Schedule name.';
comment on column schedules.queue is 'Queue name.';
comment on column schedules.cron is 'Cron expression; null if every is set.';
comment on column schedules.every is 'Interval between ticks, counted from 1970-01-01 UTC.';
comment on column schedules.timezone is 'Time zone of cron; null if every is set.';
comment on column schedules.payload is 'Payload of each job.';
comment on column schedules.headers is 'Headers of each job; schedule and tick are added.';
comment on column schedules.priority is 'Priority; higher runs first.';
comment on column schedules.misfire is 'Which missed ticks run: skip, one or all.';
comment on column schedules.misfire_window is
  'Ticks overdue by more than this are dropped; null for no limit.';
comment on column schedules.overlap is
  'Whether a tick enqueues a job while the previous job is unfinished: allow or skip.';
comment on column schedules.max_attempts is
  'Maximum number of attempts. Here and in the next seven columns, null means the queue''s '
  'setting.';
comment on column schedules.visibility_timeout is 'Lease duration.';
comment on column schedules.expires_in is
  'Time after its run time at which an unfinished job expires.';
comment on column schedules.retry_backoff is 'Backoff type: fixed, linear or exponential.';
comment on column schedules.retry_factor is 'Growth factor of exponential backoff.';
comment on column schedules.retry_delay is 'Delay before the first retry.';
comment on column schedules.retry_max_delay is 'Maximum retry delay before jitter.';
comment on column schedules.retry_jitter is 'Range of the random factor applied to retry delays.';
comment on column schedules.group_key is 'Group key; null if none.';
comment on column schedules.dedup_key is 'Dedup key; ticks are skipped while a job holds it.';
comment on column schedules.paused is 'Whether the schedule is paused.';
comment on column schedules.next_run_at is 'Next tick; null while paused.';
comment on column schedules.last_run_at is 'Latest tick that enqueued a job.';
comment on column schedules.last_job_id is 'Job enqueued at last_run_at.';
comment on column schedules.last_skip_at is
  'Latest tick skipped because of overlap, the dedup key or the queue''s policy.';
comment on column schedules.last_error is
  'Error of the pending tick, which is retried every minute; null if none.';
comment on column schedules.changed_at is 'When the schedule was created or last changed.';
end if;

if to_regclass('jobs') is null then
create or replace view jobs as
select
  j.id as job_id,
  q.name as queue,
  case
    when j.lease_until > c.clock then 'running'
    when j.turn > 2 then 'waiting'
    when j.run_at = 'infinity' then 'suspended'
    when j.run_at > c.clock then 'scheduled'
    else 'ready'
  end as state,
  ((j.lane_id & 65535) - 32768)::integer as priority,
  case when j.turn = 1 and j.lease_until is null then j.run_at
    else coalesce(j.resume_at, j.run_at) end as run_at,
  j.enqueued_at,
  j.expires_at,
  j.attempt,
  coalesce(j.max_attempts, q.max_attempts) as max_attempts,
  j.token,
  j.worker,
  j.lease_until,
  j.last_error,
  coalesce(j.visibility_timeout, q.visibility_timeout) as visibility_timeout,
  coalesce(j.retry_backoff, q.retry_backoff) as retry_backoff,
  coalesce(j.retry_factor, q.retry_factor) as retry_factor,
  coalesce(j.retry_delay, q.retry_delay) as retry_delay,
  coalesce(j.retry_max_delay, q.retry_max_delay) as retry_max_delay,
  coalesce(j.retry_jitter, q.retry_jitter) as retry_jitter,
  coalesce(j.keep_done, '0') as keep_done,
  j.dedup_key,
  j.group_key,
  j.parent_id,
  j.waits_for,
  coalesce(j.redrives, 0) as redrives,
  j.progress,
  j.headers,
  j.payload
from job j
join queue q on q.version = j.settings
cross join (select _now() as clock offset 0) c;
comment on view jobs is 'Live jobs, with the queue''s settings filled in for omitted options.';
comment on column jobs.job_id is 'Job id.';
comment on column jobs.queue is 'Queue name.';
comment on column jobs.state is
  'One of ready, scheduled (run_at is in the future), waiting (for a group slot or another job), '
  'suspended or running. A job with an expired lease is shown as ready; the next sweep requeues '
  'it.';
comment on column jobs.priority is 'Priority; higher runs first.';
comment on column jobs.run_at is 'Earliest time at which the job can run.';
comment on column jobs.enqueued_at is 'When the job was enqueued.';
comment on column jobs.expires_at is 'Deadline for finishing the job; null if none.';
comment on column jobs.attempt is 'Number of attempts started, excluding released ones.';
comment on column jobs.max_attempts is 'Maximum number of attempts, including the first.';
comment on column jobs.token is 'Fencing token of the latest claim.';
comment on column jobs.worker is 'Worker name of the current claim; null if not claimed.';
comment on column jobs.lease_until is 'When the lease expires; null if not claimed.';
comment on column jobs.last_error is 'Error of the last failed attempt.';
comment on column jobs.visibility_timeout is 'Lease duration.';
comment on column jobs.retry_backoff is 'Backoff type: fixed, linear or exponential.';
comment on column jobs.retry_factor is 'Growth factor of exponential backoff.';
comment on column jobs.retry_delay is 'Delay before the first retry.';
comment on column jobs.retry_max_delay is
  'Maximum retry delay before jitter. Unless it was given, it does not shorten retry_delay.';
comment on column jobs.retry_jitter is 'Range of the random factor applied to retry delays.';
comment on column jobs.keep_done is 'Retention period after a job is done; 0 keeps no history.';
comment on column jobs.dedup_key is 'Dedup key, which a newer job may now hold.';
comment on column jobs.group_key is 'Group key; null if none.';
comment on column jobs.parent_id is 'Id of the parent job; null if none.';
comment on column jobs.waits_for is 'Child or dependency the job is waiting for; null if none.';
comment on column jobs.redrives is 'Number of times the job was redriven.';
comment on column jobs.progress is 'Latest progress reported with heartbeat.';
comment on column jobs.headers is 'Headers set by the producer.';
comment on column jobs.payload is 'Payload set by the producer.';
end if;

if to_regclass('dead_jobs') is null then
create or replace view dead_jobs as
select
  d.id as job_id,
  q.name as queue,
  d.reason,
  d.error,
  d.dead_at,
  d.priority,
  d.run_at,
  d.enqueued_at,
  d.expires_at,
  d.attempt,
  coalesce(d.max_attempts, q.max_attempts) as max_attempts,
  d.token,
  d.worker,
  coalesce(d.visibility_timeout, q.visibility_timeout) as visibility_timeout,
  coalesce(d.retry_backoff, q.retry_backoff) as retry_backoff,
  coalesce(d.retry_factor, q.retry_factor) as retry_factor,
  coalesce(d.retry_delay, q.retry_delay) as retry_delay,
  coalesce(d.retry_max_delay, q.retry_max_delay) as retry_max_delay,
  coalesce(d.retry_jitter, q.retry_jitter) as retry_jitter,
  d.dedup_key,
  d.group_key,
  d.parent_id,
  coalesce(d.redrives, 0) as redrives,
  d.progress,
  d.headers,
  d.payload
from dead_job d
join queue q on q.version = d.settings;
comment on view dead_jobs is 'Dead jobs, retained for their queue''s keep_dead.';
comment on column dead_jobs.job_id is 'Job id.';
comment on column dead_jobs.queue is 'Queue name.';
comment on column dead_jobs.reason is
  'Why the job is dead: failed, max attempts exceeded, expired, parent died or queue dropped.';
comment on column dead_jobs.error is 'Error of the last attempt.';
comment on column dead_jobs.dead_at is 'When the job died.';
comment on column dead_jobs.priority is 'Priority; higher runs first.';
comment on column dead_jobs.run_at is 'When the last attempt was due.';
comment on column dead_jobs.enqueued_at is 'When the job was enqueued.';
comment on column dead_jobs.expires_at is 'Deadline for finishing the job; null if none.';
comment on column dead_jobs.attempt is 'Number of attempts used.';
comment on column dead_jobs.max_attempts is 'Maximum number of attempts, including the first.';
comment on column dead_jobs.token is 'Fencing token of the latest claim.';
comment on column dead_jobs.worker is 'Worker name of the latest claim.';
comment on column dead_jobs.visibility_timeout is 'Lease duration.';
comment on column dead_jobs.retry_backoff is 'Backoff type: fixed, linear or exponential.';
comment on column dead_jobs.retry_factor is 'Growth factor of exponential backoff.';
comment on column dead_jobs.retry_delay is 'Delay before the first retry.';
comment on column dead_jobs.retry_max_delay is 'Maximum retry delay before jitter.';
comment on column dead_jobs.retry_jitter is 'Range of the random factor applied to retry delays.';
comment on column dead_jobs.dedup_key is 'Dedup key, which a newer job may now hold.';
comment on column dead_jobs.group_key is 'Group key; null if none.';
comment on column dead_jobs.parent_id is 'Id of the parent job; null if none.';
comment on column dead_jobs.redrives is 'Number of times the job was redriven.';
comment on column dead_jobs.progress is 'Latest progress reported with heartbeat.';
comment on column dead_jobs.headers is 'Headers set by the producer.';
comment on column dead_jobs.payload is 'Payload set by the producer.';
end if;

if to_regclass('done_jobs') is null then
create or replace view done_jobs as
select
  d.id as job_id,
  q.name as queue,
  d.outcome,
  d.result,
  d.done_at,
  d.keep_until,
  d.priority,
  d.run_at,
  d.enqueued_at,
  d.expires_at,
  d.attempt,
  coalesce(d.max_attempts, q.max_attempts) as max_attempts,
  d.token,
  d.worker,
  d.last_error,
  d.dedup_key,
  d.group_key,
  d.parent_id,
  coalesce(d.redrives, 0) as redrives,
  d.progress,
  d.headers,
  d.payload
from (table done_job union all table done_job_legacy) d
join queue q on q.version = d.settings
where d.keep_until > (select _now());
comment on view done_jobs is 'Acked and cancelled jobs that had keep_done.';
comment on column done_jobs.job_id is 'Job id.';
comment on column done_jobs.queue is 'Queue name.';
comment on column done_jobs.outcome is 'How the job ended: acked or cancelled.';
comment on column done_jobs.result is 'Result passed to ack.';
comment on column done_jobs.done_at is 'When the job was acked or cancelled.';
comment on column done_jobs.keep_until is 'When the job disappears from this view.';
comment on column done_jobs.priority is 'Priority; higher runs first.';
comment on column done_jobs.run_at is 'When the last attempt was due.';
comment on column done_jobs.enqueued_at is 'When the job was enqueued.';
comment on column done_jobs.expires_at is 'Deadline for finishing the job; null if none.';
comment on column done_jobs.attempt is 'Number of attempts used.';
comment on column done_jobs.max_attempts is 'Maximum number of attempts, including the first.';
comment on column done_jobs.token is 'Fencing token of the latest claim.';
comment on column done_jobs.worker is 'Worker name of the latest claim.';
comment on column done_jobs.last_error is 'Error of the last failed attempt.';
comment on column done_jobs.dedup_key is 'Dedup key, which a newer job may now hold.';
comment on column done_jobs.group_key is 'Group key; null if none.';
comment on column done_jobs.parent_id is 'Id of the parent job; null if none.';
comment on column done_jobs.redrives is 'Number of times the job was redriven.';
comment on column done_jobs.progress is 'Latest progress reported with heartbeat.';
comment on column done_jobs.headers is 'Headers set by the producer.';
comment on column done_jobs.payload is 'Payload set by the producer.';
end if;

if to_regclass('all_jobs') is null then
create or replace view all_jobs as
select
  job_id,
  queue,
  state,
  priority,
  run_at,
  enqueued_at,
  expires_at,
  attempt,
  max_attempts,
  token,
  worker,
  lease_until,
  last_error,
  visibility_timeout,
  retry_backoff,
  retry_factor,
  retry_delay,
  retry_max_delay,
  retry_jitter,
  dedup_key,
  group_key,
  parent_id,
  waits_for,
  redrives,
  headers,
  payload,
  progress,
  null::jsonb as result,
  null::text as reason,
  null::timestamptz as ended_at
from jobs
union all
select
  job_id,
  queue,
  'dead' as state,
  priority,
  run_at,
  enqueued_at,
  expires_at,
  attempt,
  max_attempts,
  token,
  worker,
  null as lease_until,
  error as last_error,
  visibility_timeout,
  retry_backoff,
  retry_factor,
  retry_delay,
  retry_max_delay,
  retry_jitter,
  dedup_key,
  group_key,
  parent_id,
  null as waits_for,
  redrives,
  headers,
  payload,
  progress,
  null as result,
  reason,
  dead_at as ended_at
from dead_jobs
union all
select
  job_id,
  queue,
  case outcome when 'acked' then 'done' else outcome end as state,
  priority,
  run_at,
  enqueued_at,
  expires_at,
  attempt,
  max_attempts,
  token,
  worker,
  null as lease_until,
  last_error,
  null as visibility_timeout,
  null as retry_backoff,
  null as retry_factor,
  null as retry_delay,
  null as retry_max_delay,
  null as retry_jitter,
  dedup_key,
  group_key,
  parent_id,
  null as waits_for,
  redrives,
  headers,
  payload,
  progress,
  result,
  null as reason,
  done_at as ended_at
from done_jobs;
comment on view all_jobs is
  'Live, dead and done jobs. Columns that do not apply to a job are null.';
comment on column all_jobs.job_id is 'Job id.';
comment on column all_jobs.queue is 'Queue name.';
comment on column all_jobs.state is
  'One of ready, scheduled, waiting, suspended, running, dead, done or cancelled.';
comment on column all_jobs.priority is 'Priority; higher runs first.';
comment on column all_jobs.run_at is 'When the next attempt is due, or the last one was.';
comment on column all_jobs.enqueued_at is 'When the job was enqueued.';
comment on column all_jobs.expires_at is 'Deadline for finishing the job; null if none.';
comment on column all_jobs.attempt is 'Number of attempts used.';
comment on column all_jobs.max_attempts is 'Maximum number of attempts, including the first.';
comment on column all_jobs.token is 'Fencing token of the latest claim.';
comment on column all_jobs.worker is 'Worker name of the latest claim.';
comment on column all_jobs.lease_until is 'When the lease expires; null if not claimed.';
comment on column all_jobs.last_error is 'Error of the last failed attempt.';
comment on column all_jobs.visibility_timeout is 'Lease duration; null if done.';
comment on column all_jobs.retry_backoff is
  'Backoff type: fixed, linear or exponential; null if done.';
comment on column all_jobs.retry_factor is 'Growth factor of exponential backoff; null if done.';
comment on column all_jobs.retry_delay is 'Delay before the first retry; null if done.';
comment on column all_jobs.retry_max_delay is 'Maximum retry delay before jitter; null if done.';
comment on column all_jobs.retry_jitter is
  'Range of the random factor applied to retry delays; null if done.';
comment on column all_jobs.dedup_key is 'Dedup key, which a newer job may now hold.';
comment on column all_jobs.group_key is 'Group key; null if none.';
comment on column all_jobs.parent_id is 'Id of the parent job; null if none.';
comment on column all_jobs.waits_for is 'Child or dependency the job is waiting for; null if none.';
comment on column all_jobs.redrives is 'Number of times the job was redriven.';
comment on column all_jobs.headers is 'Headers set by the producer.';
comment on column all_jobs.payload is 'Payload set by the producer.';
comment on column all_jobs.progress is 'Latest progress reported with heartbeat.';
comment on column all_jobs.result is 'Result passed to ack.';
comment on column all_jobs.reason is
  'Why the job is dead: failed, max attempts exceeded, expired, parent died or queue dropped.';
comment on column all_jobs.ended_at is 'When the job was acked, was cancelled or died.';
end if;

if to_regclass('job_errors') is null then
create or replace view job_errors as
select
  a.job_id,
  a.queue,
  coalesce(e.number, 1) as number,
  coalesce(e.failed_job_id, a.job_id) as failed_job_id,
  e.attempt,
  e.failed_at,
  e.worker,
  case when e.job_id is null then a.last_error else e.error end as error,
  e.details
from all_jobs a
left join job_error e on e.job_id = a.job_id
where e.job_id is not null or a.last_error is not null;
comment on view job_errors is
  'The first and the latest 19 failed attempts of each live, dead or done job. A job that has a '
  'last error but no recorded attempt has one row with that error.';
comment on column job_errors.job_id is 'Id of the job that has this history.';
comment on column job_errors.number is
  'Position in the history, from 1. A gap stands for entries that were removed.';
comment on column job_errors.failed_job_id is
  'Id of the job that failed. Differs from job_id in a dead letter and in its replay.';
comment on column job_errors.attempt is
  'Number of the attempt, which restarts after a redrive; null if unknown.';
comment on column job_errors.failed_at is
  'When the attempt failed or its lease expired; null if unknown.';
comment on column job_errors.worker is 'Worker label of the attempt; null if unknown.';
comment on column job_errors.error is 'Error text, at most 8192 characters; null if none.';
comment on column job_errors.details is 'JSON passed to settle_and_claim; null if none.';
comment on column job_errors.queue is 'Queue name.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_schedule(
  name text,
  misfire text,
  misfire_window interval,
  overlap text
)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if not coalesce(octet_length(name) between 1 and 200, false) then
    raise exception 'name must have 1 to 200 bytes'
      using errcode = '22023', detail = format('%s bytes', coalesce(octet_length(name), 0));
  end if;
  perform _check_choice('misfire', misfire, '{skip,one,all}');
  perform _check_duration('misfire_window', misfire_window);
  if misfire_window < interval '1 second' then
    raise exception 'misfire_window must be at least one second'
      using errcode = '22023', detail = format('misfire_window = %s', misfire_window);
  end if;
  perform _check_choice('overlap', overlap, '{allow,skip}');
end
$$;
comment on function _check_schedule is 'Private: validates the name and the misfire and overlap options of a schedule.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_times(cron text, every interval, timezone text)
returns void
language plpgsql
stable
set search_path from current
as $$
begin
  if num_nonnulls(cron, every) <> 1 then
    raise exception 'either cron or every must be given'
      using errcode = '22023',
        hint = 'Pass exactly one, such as cron => ''0 8 * * mon-fri'' or every => ''90 min''.';
  end if;
  if cron is not null then
    perform _parse_cron(cron);
  elsif not coalesce(every >= interval '1 second' and date_part('epoch', every) >= 1, false) then
    raise exception 'every must be at least one second'
      using errcode = '22023', detail = format('every = %s', every);
  end if;
  perform _check_duration('every', every);
  if timezone is null then
    return;
  end if;
  if every is not null then
    raise exception 'timezone is not allowed with every'
      using errcode = '22023',
        hint = 'Intervals count from 1970-01-01 UTC. Use cron for a local time of day.';
  end if;
  begin
    perform timestamptz 'epoch' at time zone _named_zone(timezone);
  exception when invalid_parameter_value then
    raise exception 'no such time zone'
      using errcode = '22023',
        detail = format('timezone "%s"', left(timezone, 200)),
        hint = 'Use a name from pg_timezone_names, such as UTC or Europe/Berlin.';
  end;
end
$$;
comment on function _check_times is 'Private: validates the cron expression, interval and time zone of a schedule.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _find_schedule(name text)
returns schedule
language plpgsql
volatile
set search_path from current
as $$
declare
  found_schedule schedule;
begin
  select * into found_schedule
  from schedule s where s.name = _find_schedule.name collate "C"
  for update;
  if not found then
    raise exception 'no such schedule'
      using errcode = '22023',
        detail = format('schedule "%s"', left(name, 200)),
        hint = 'The view schedules lists them.';
  end if;
  return found_schedule;
end
$$;
comment on function _find_schedule is 'Private: locks and returns the schedule with the given name.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _fire_due_schedules(
  n integer,
  queue_id bigint default null,
  out enqueued bigint,
  out unfinished boolean
)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
set lock_timeout = '20 ms'
as $$
declare
  until constant timestamptz := _now() + interval '50 ms';
  due schedule;
  tried integer := 0;
  blocked integer := 0;
  allowed constant record := _budget_left('schedules');
  spent bigint := 0::bigint;
  size bigint;
  fired bigint;
  detail text;
begin
  n := least(n, allowed.n);
  enqueued := 0::bigint;
  for due in
    select * from (
      select s.*
      from schedule s
      where s.due_at <= until
        and s.queue = (
          select q.name from queue q where q.id = _fire_due_schedules.queue_id and q.current)
      order by s.due_at
      limit n
      for update of s skip locked
    ) one_queue
    union all
    select * from (
      select s.*
      from schedule s
      where s.due_at <= until
        and _fire_due_schedules.queue_id is null
      order by s.due_at
      limit n
      for update of s skip locked
    ) all_queues
  loop
    exit when enqueued >= n or spent >= allowed.bytes;
    tried := tried + 1;
    size := _json_bytes(due.payload)::bigint + coalesce(_json_bytes(due.headers), 0);
    begin
      fired := _fire_schedule(
        due, until, least(n - enqueued, (allowed.bytes - spent) / size + 1)::integer);
      enqueued := enqueued + fired;
      spent := spent + fired * size;
    exception
    when lock_not_available then
      blocked := blocked + 1;
    when others then
      get stacked diagnostics detail = pg_exception_detail;
      update schedule s
      set due_at = until + interval '1 minute',
        last_error = left(concat_ws(': ', sqlerrm, nullif(detail, '')), 8192)
      where s.name = due.name;
    end;
  end loop;
  perform _spend_budget('schedules', greatest(tried, enqueued), spent);
  unfinished := n = 0
    or (greatest(tried, enqueued) >= n or spent >= allowed.bytes) and blocked < tried;
end
$$;
comment on function _fire_due_schedules is 'Private: enqueues up to n jobs for due schedules. A null queue_id means all queues. unfinished is true if it stopped at n or at the call''s budget, unless every tick was blocked.';
end if;

create or replace function _fire_schedule(locked schedule, until timestamptz, n integer)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  due schedule := locked;
  blocked boolean := due.overlap = 'skip' and _can_run(due.last_job_id);
  tick timestamptz := due.tick_at;
  following timestamptz;
  result record;
  enqueued bigint := 0::bigint;
begin
  if tick < until - due.misfire_window then
    tick := _next_tick(
      due.times, due.every, due.timezone, until - due.misfire_window - interval '1 microsecond');
  end if;
  while tick <= until and enqueued < n loop
    following := _next_tick(due.times, due.every, due.timezone, tick);
    if following <= until and (due.misfire <> 'all' or blocked) then
      tick := _latest_tick(due.times, due.every, due.timezone, following, until);
      following := _next_tick(due.times, due.every, due.timezone, tick);
    end if;
    if not blocked then
      result := _enqueue_tick(due, tick);
    end if;
    if blocked or result.outcome = 'existing' then
      due.last_skip_at := tick;
      blocked := true;
    else
      due.last_run_at := tick;
      due.last_job_id := result.job_id;
      enqueued := enqueued + 1;
      blocked := due.overlap = 'skip';
    end if;
    tick := following;
  end loop;
  update schedule s
  set tick_at = tick, due_at = tick, last_run_at = due.last_run_at,
    last_job_id = due.last_job_id, last_skip_at = due.last_skip_at, last_error = null
  where s.name = due.name;
  return enqueued;
end
$$;

comment on function _fire_schedule is 'Private: enqueues up to n jobs for the due ticks of a schedule, and returns the count.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _forget_lost_jobs()
returns void
language plpgsql
volatile
set search_path from current
set jit = off
as $$
begin
  if _is_unlogged() then
    perform _handle_failover();
    update schedule s set last_job_id = null
    where s.name = any (array(
      select l.name from schedule l
      where l.last_job_id <= pg_sequence_last_value('lost_ids')
      for update skip locked));
  end if;
end
$$;
comment on function _forget_lost_jobs is 'Private: clears the last job of each schedule, if unlogged storage has lost it.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _latest_tick(
  times bigint[],
  every interval,
  timezone text,
  tick timestamptz,
  until timestamptz
)
returns timestamptz
language plpgsql
stable
set search_path from current
as $$
declare
  beyond timestamptz := until;
  middle timestamptz;
  following timestamptz := _next_tick(times, every, timezone, tick);
begin
  while following <= until loop
    tick := following;
    middle := tick + (beyond - tick) / 2;
    following := _next_tick(times, every, timezone, middle);
    if following > until then
      beyond := middle;
      following := _next_tick(times, every, timezone, tick);
    end if;
  end loop;
  return tick;
end
$$;
comment on function _latest_tick is 'Private: returns the last tick at or before `until`. `tick` is any tick at or before it.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _next_due(target queue)
returns timestamptz
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return (
    select s.due_at
    from schedule s
    where s.queue = target.name and s.due_at < 'infinity' and not target.paused
    order by s.due_at
    limit 1);
end
$$;
comment on function _next_due is 'Private: returns when the next schedule of a queue is due. Returns null if there is none or the queue is paused.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _next_tick(
  times bigint[],
  every interval,
  timezone text,
  after timestamptz
)
returns timestamptz
language sql
stable
return coalesce(
  case when every is null then _cron_next_in_zone(times, _named_zone(timezone), after)
    else date_bin(every, after, 'epoch') + every end,
  'infinity');
comment on function _next_tick is 'Private: returns the first tick after a given time, or infinity if there is none. times is the result of _parse_cron, or null with `every`.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _schedule_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language plpgsql
volatile
set search_path from current
as $$
declare
  clock constant timestamptz := _now();
begin
  return query
  select 'error', 'schedule fails', format('schedule "%s"', s.name),
    coalesce(s.last_error, format('no such queue: queue "%s"', s.queue)),
    'The tick is retried every minute. Fix the cause or call unschedule.'
  from schedule s
  where s.last_error is not null
    or not exists (select from queue q where q.name = s.queue and q.current);

  return query
  select 'error', 'nobody makes the jobs of schedules', format('queue "%s"', s.queue),
    format('due at %s: %s', min(s.due_at), string_agg(s.name, ', ' order by s.name)),
    'Run a Python worker with sweeps on, claim from the queue under READ COMMITTED, or call '
    'sweep() every minute.'
  from schedule s
  where s.due_at < clock - interval '2 minutes'
  group by s.queue;

  return query
  select 'warning', 'undeclared schedule', format('schedule "%s"', s.name),
    format('application "%s" no longer declares it, but it still exists', o.application),
    'Call unschedule, or start a worker with --prune-schedules.'
  from schedule s
  join schedule_owner o on o.schedule = s.name and o.changed_at = s.changed_at
  where o.state = 'undeclared';

  return query
  select 'warning', 'overwritten schedule', format('schedule "%s"', s.name),
    format('application "%s" %s it, and a direct call of schedule %s it at %s', o.application,
      case o.state when 'pruned' then 'pruned' else 'declared' end,
      case o.state when 'pruned' then 'created' else 'changed' end, s.changed_at),
    'A worker of package 0.2 or earlier does this when it starts. Restart a current worker, or '
      'call unschedule if the application no longer declares the schedule.'
  from schedule s
  join schedule_owner o on o.schedule = s.name and o.changed_at <> s.changed_at
  where o.state <> 'pruned' or s.changed_at < o.changed_at + _rollout_period();

  return query
  select 'warning', 'refused schedules', format('application "%s"', d.application),
    format('a worker declared an earlier list of schedules at %s', max(d.refused_at)),
    'This is expected during a rollout. After a rollback, start a worker with --force-schedules.'
  from schedule_declaration d
  where d.refused_at > clock - interval '1 day'
  group by d.application;
end
$$;
comment on function _schedule_findings is 'Private: returns the findings of doctor about schedules.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _tick_headers(headers jsonb, schedule text, tick timestamptz)
returns jsonb
language sql
stable
return coalesce(headers, '{}') || jsonb_build_object(
  'schedule', schedule, 'tick', to_jsonb(tick at time zone 'UTC') #>> '{}' || 'Z');
comment on function _tick_headers is 'Private: adds the schedule name and the tick to a job''s headers.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function next_runs(
  cron text default null,
  every interval default null,
  timezone text default null,
  n integer default 10,
  after timestamptz default null
)
returns table (run_at timestamptz)
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  times bigint[];
begin
  perform _check_times(cron, every, timezone);
  if not coalesce(n between 0 and 1000, false) then
    raise exception 'n is out of range'
      using errcode = '22023', detail = format('n = %s', n), hint = 'The range is 0 to 1000.';
  end if;
  after := coalesce(after, _now());
  if not after between '1970-01-01 00:00+00' and '9999-12-31 00:00+00' then
    raise exception 'after is out of range'
      using errcode = '22023',
        detail = format('after = %s', after),
        hint = 'Use a time in the years 1970 to 9999.';
  end if;
  times := _parse_cron(cron);
  for i in 1..n loop
    after := _next_tick(times, _fixed_interval(every), coalesce(timezone, 'UTC'), after);
    exit when after = 'infinity';
    run_at := after;
    return next;
  end loop;
end
$$;
comment on function next_runs is $comment$
Returns the next times at which a schedule would run, or no rows if it never would.

Pass either `cron` or `every`.

A cron expression has five fields: minute, hour, day of month, month and day of week. They accept
lists, ranges, steps and names. If both day fields are restricted, either may match.

The day of month also accepts `L` (the last day) and `LW` (the last from Monday to Friday). The day
of week also accepts `fri#2` (the second Friday) and `friL` (the last). Both accept `<question mark>` for `*`.

Arguments:
  cron: A cron expression, or `@hourly`, `@daily`, `@weekly`, `@monthly` or `@yearly`.
  every: An interval of at least 1 s, counted from 1970-01-01 UTC.
  timezone: The time zone of `cron`: a name from `pg_timezone_names`, in any letter case. Null means
    UTC. Not allowed with `every`.
  n: The number of times to return, 0 to 1000.
  after: The time after which to start, in the years 1970 to 9999. Null means now.

Errors: 22023.

Example:
  select run_at at time zone 'UTC'
  from pgq_sql.next_runs('0 8 * * mon', timezone => 'Europe/Berlin', n => 1, after => '2030-01-01');
  -- 2030-01-07 07:00:00
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function pause_schedule(name text)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  target constant schedule := _find_schedule(name);
begin
  perform _check_caller('pause_schedule');
  update schedule s
  set paused = true, tick_at = 'infinity', due_at = 'infinity', last_error = null
  where s.name = target.name and not s.paused;
  return found;
end
$$;
comment on function pause_schedule is $comment$
Stops a schedule from enqueuing jobs until `resume_schedule`.

Existing jobs are not affected. Returns false if the schedule was already paused.

Arguments:
  name: The name of an existing schedule.

Errors: 22023.

Example:
  select pgq_sql.schedule('digest', 'emails', cron => '@daily');
  select pgq_sql.pause_schedule('digest');
  -- t
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function resume_schedule(name text)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  target constant schedule := _find_schedule(name);
  tick timestamptz;
begin
  perform _check_caller('resume_schedule');
  if not target.paused then
    return false;
  end if;
  tick := _next_tick(target.times, target.every, target.timezone,
    greatest(_now(), target.last_run_at, target.last_skip_at));
  update schedule s set paused = false, tick_at = tick, due_at = tick where s.name = target.name;
  return true;
end
$$;
comment on function resume_schedule is $comment$
Resumes a paused schedule at its next tick.

Ticks during the pause do not count as missed. Returns false if the schedule was not paused.

Arguments:
  name: The name of an existing schedule.

Errors: 22023.

Example:
  select pgq_sql.schedule('digest', 'emails', cron => '@daily');
  select pgq_sql.pause_schedule('digest');
  select pgq_sql.resume_schedule('digest');
  -- t
$comment$;
end if;

create or replace function schedule(
  name text,
  queue text,
  cron text default null,
  every interval default null,
  payload jsonb default '{}',
  timezone text default null,
  misfire text default null,
  misfire_window interval default null,
  overlap text default null,
  priority integer default null,
  max_attempts integer default null,
  visibility_timeout interval default null,
  expires_in interval default null,
  retry_backoff text default null,
  retry_factor double precision default null,
  retry_delay interval default null,
  retry_max_delay interval default null,
  retry_jitter numrange default null,
  group_key text default null,
  dedup_key text default null,
  headers jsonb default null,
  options jsonb default '{}'
)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
as $$
#variable_conflict use_variable
declare
  target constant queue := _find_queue(queue);
  clock constant timestamptz := _now();
  before schedule;
  updated schedule;
begin
  perform _check_caller('schedule');
  perform _check_schedule(name, misfire, misfire_window, overlap);
  perform _check_times(cron, every, timezone);
  perform _check_run_options(max_attempts, visibility_timeout, expires_in, retry_backoff,
    retry_factor, retry_delay, retry_max_delay, retry_jitter);
  perform _warn_of_capped_delay(target, retry_delay, retry_max_delay);
  perform _check_job(
    target, payload, _tick_headers(headers, name, clock), coalesce(priority, 0), null, null);
  perform _check_group(group_key);
  perform _check_dedup(dedup_key, null, null, null, timed => false);
  if target.policy <> 'standard' then
    perform _apply_policy(target, null, null, dedup_key, group_key);
  end if;
  perform _apply_job_options(target, options);
  if jsonb_strip_nulls(options) <question mark>| '{external_id,dedup_aligned,dedup_offset}' then
    raise exception 'external_id, dedup_aligned and dedup_offset are not allowed in a schedule'
      using errcode = '22023';
  end if;
  options := nullif(jsonb_strip_nulls(options), '{}');

  select * into before from schedule s where s.name = schedule.name collate "C";
  updated := before;
  updated.name := name;
  updated.queue := queue;
  updated.cron := cron;
  updated.times := _parse_cron(cron);
  updated.every := _fixed_interval(every);
  updated.timezone := case when cron is not null then coalesce(timezone, 'UTC') end;
  updated.misfire := coalesce(misfire, 'one');
  updated.misfire_window := coalesce(
    _fixed_interval(misfire_window), case when misfire = 'skip' then interval '2 minutes' end);
  updated.overlap := coalesce(overlap, 'allow');
  updated.priority := coalesce(priority, 0);
  updated.max_attempts := max_attempts;
  updated.visibility_timeout := _fixed_interval(visibility_timeout);
  updated.expires_in := _fixed_interval(expires_in);
  updated.retry_backoff := retry_backoff;
  updated.retry_factor := retry_factor;
  updated.retry_delay := _fixed_interval(retry_delay);
  updated.retry_max_delay := _fixed_interval(retry_max_delay);
  updated.retry_jitter := retry_jitter;
  updated.group_key := group_key;
  updated.dedup_key := dedup_key;
  updated.headers := headers;
  updated.payload := payload;
  if updated is not distinct from before and options is not distinct from (
    select o.options from schedule_option o where o.schedule = updated.name)
  then
    return false;
  end if;
  if _next_tick(updated.times, updated.every, updated.timezone, clock) = 'infinity' then
    raise exception 'the schedule would never run'
      using errcode = '22023',
        detail = format('cron "%s"', left(cron, 200)),
        hint = 'The selected days do not occur in the selected months.';
  end if;

  loop
    delete from schedule s where s.name = schedule.name collate "C" returning s.* into before;
    delete from pruned_pause p where p.schedule = updated.name;
    if found and before.name is null then
      raise warning 'schedule "%" is paused, as it was when it was pruned', name
        using errcode = '01JQ1', hint = 'Call resume_schedule to start it.';
      before.paused := true;
      before.tick_at := 'infinity';
    end if;
    updated.paused := coalesce(before.paused, false);
    updated.last_run_at := before.last_run_at;
    updated.last_job_id := before.last_job_id;
    updated.last_skip_at := before.last_skip_at;
    updated.tick_at := case
      when updated.paused
        or (before.cron, before.every, before.timezone)
          is not distinct from (updated.cron, updated.every, updated.timezone)
        then before.tick_at
      else _next_tick(updated.times, updated.every, updated.timezone, greatest(
        before.last_run_at, before.last_skip_at,
        least(clock, before.tick_at - interval '1 microsecond')))
    end;
    updated.due_at := updated.tick_at;
    updated.last_error := null;
    updated.changed_at := clock;
    insert into schedule values (updated.*) on conflict do nothing;
    exit when found;
  end loop;
  delete from schedule_option o where o.schedule = updated.name;
  insert into schedule_option select name, options where options is not null;
  if updated.tick_at < clock + interval '1 minute' then
    perform _notify_if_idle(target.id);
  end if;
  return true;
end
$$;

comment on function schedule is $comment$
Creates or replaces a named schedule that enqueues a job at each tick.

Pass either `cron` or `every`. Returns whether anything changed. When a schedule is replaced,
omitted arguments return to their defaults, and a pause is kept.

The arguments from `priority` on apply to each job, as in `enqueue`. From `max_attempts` to
`retry_jitter`, null means the queue's setting.

Arguments:
  name: The name of the schedule, 1 to 200 bytes.
  queue: The queue that receives the jobs.
  cron: A cron expression, as in `next_runs`.
  every: An interval of at least 1 s, counted from 1970-01-01 UTC.
  payload: The payload of each job, any JSON value.
  timezone: The time zone of `cron`, as in `next_runs`. Null means UTC.
  misfire: Which missed ticks run: the latest (`one`), each (`all`) or none (`skip`). Null means
    `one`.
  misfire_window: A tick that is overdue by more than this is dropped. At least 1 s. Null means 2
    min with `skip`, and otherwise no limit.
  overlap: `allow`, or `skip` to omit a tick while the previous job is unfinished. Null means
    `allow`.
  priority: -32768 to 32767. Higher runs first. Null means 0.
  max_attempts: The maximum number of attempts, including the first.
  visibility_timeout: The duration of a lease.
  expires_in: How long after its run time an unfinished job expires.
  retry_backoff: How retry delays grow: `fixed`, `linear` or `exponential`.
  retry_factor: The growth factor of exponential backoff.
  retry_delay: The delay before the first retry.
  retry_max_delay: The longest retry delay, before jitter.
  retry_jitter: The range of a random factor on each retry delay.
  group_key: The group of each job, 1 to 1000 bytes. Null means none.
  dedup_key: The dedup key of each job, 1 to 1000 bytes. Null means none.
  headers: A JSON object, or null. Each job also gets the headers `schedule` (the name) and `tick`
    (the time).
  options: The options of `enqueue`, except `external_id`, `dedup_aligned` and `dedup_offset`.

Errors: JQ001, JQ005, JQ007, 22023; 40001 above READ COMMITTED if the schedule changed concurrently.

Example:
  select pgq_sql.schedule(
    'digest', 'emails', cron => '0 8 * * mon-fri', timezone => 'Europe/Berlin',
    payload => '{"template": "digest"}', overlap => 'skip');
  -- t
$comment$;

create or replace function unschedule(name text)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  existed boolean;
begin
  perform _check_caller('unschedule');
  if name is null then
    raise exception 'name must not be null' using errcode = '22023';
  end if;
  delete from schedule s where s.name = unschedule.name collate "C";
  existed := found;
  delete from pruned_pause p where p.schedule = unschedule.name collate "C";
  if not existed then
    return false;
  end if;
  delete from schedule_option o where o.schedule = unschedule.name collate "C";
  delete from schedule_owner o where o.schedule = unschedule.name collate "C";
  return true;
end
$$;

comment on function unschedule is $comment$
Deletes a schedule.

Existing jobs are not affected. Returns false if there was no such schedule. It also ends the pause
of a schedule that `declare_schedules` has pruned.

Arguments:
  name: The name of the schedule.

Errors: 22023.

Example:
  select pgq_sql.schedule('digest', 'emails', cron => '@daily');
  select pgq_sql.unschedule('digest');
  -- t
$comment$;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_pattern(pattern text)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if pattern is null then
    raise exception 'pattern must not be null' using errcode = '22023';
  end if;
  if octet_length(pattern) > 255
    or pattern collate "C" !~ '^([A-Za-z0-9_:/-]+|[*#])([.]([A-Za-z0-9_:/-]+|[*#]))*$'
  then
    raise exception 'pattern is not valid'
      using errcode = '22023',
        detail = format('pattern "%s"', left(pattern, 300)),
        hint =
          'A pattern is a topic of at most 255 bytes in which * matches one word and # zero or '
          'more, such as orders.*.paid or orders.#';
  end if;
end
$$;
comment on function _check_pattern is 'Private: rejects an invalid topic pattern.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_topic(topic text)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if topic is null then
    raise exception 'topic must not be null' using errcode = '22023';
  end if;
  if octet_length(topic) > 255
    or topic collate "C" !~ '^[A-Za-z0-9_:/-]+([.][A-Za-z0-9_:/-]+)*$'
  then
    raise exception 'topic is not valid'
      using errcode = '22023',
        detail = format('topic "%s"', left(topic, 300)),
        hint =
          'A topic has at most 255 bytes of dot-separated words, such as orders.eu.paid. Words '
          'consist of ASCII letters, digits and _ - : /';
  end if;
end
$$;
comment on function _check_topic is 'Private: rejects an invalid topic.';
end if;

create or replace function publish(
  topic text,
  payload jsonb default '{}',
  priority integer default 0,
  delay interval default null,
  run_at timestamptz default null,
  group_key text default null,
  headers jsonb default null,
  dedup_key text default null,
  dedup_mode text default null,
  dedup_for interval default null,
  dedup_max_wait interval default null,
  expires_in interval default null,
  strict boolean default false,
  options jsonb default '{}'
)
returns bigint
language plpgsql
volatile
security definer
set search_path from current
as $$
#variable_conflict use_variable
declare
  queue_ids bigint[];
  has_remote boolean;
  targets queue[];
  target queue;
  lane bigint;
  clock timestamptz;
begin
  perform _check_topic(topic);
  perform _check_dedup(dedup_key, dedup_mode, dedup_for, dedup_max_wait,
    timed => num_nonnulls(delay, run_at) > 0);
  perform _check_group(group_key);
  perform _check_duration('expires_in', expires_in);
  if strict is null then
    raise exception 'strict must not be null' using errcode = '22023';
  end if;
  priority := coalesce(priority, 0);
  headers := jsonb_build_object('topic', topic) || coalesce(headers, '{}');

  select array_agg(r.queue_id), bool_or(r.shard is not null) into queue_ids, has_remote
  from _subscribers(topic) r;
  if has_remote then
    perform _reject_remote_topic(topic);
  end if;
  targets := array(
    select q
    from (select distinct unnest(queue_ids)) r (queue_id)
    cross join lateral (
      select v from queue v where v.id = r.queue_id and v.current offset 0
    ) c (q)
    order by r.queue_id);
  if options <> '{}' then
    perform _apply_job_options(null, options) where cardinality(targets) = 0;
    targets := array(select _apply_job_options(t, options) from unnest(targets) t);
    perform _check_alignment(options, dedup_mode, dedup_for);
  end if;
  -- Validate against the smallest max_payload, and even if no queue is subscribed.
  select * into target from unnest(targets) t order by t.max_payload limit 1;
  perform _check_job(target, payload, headers, priority, delay, run_at);
  if strict and cardinality(targets) = 0 then
    raise exception 'no queue has subscribed to the topic'
      using errcode = 'JQ004',
        detail = format('topic "%s"', topic),
        hint = 'Subscribe a queue, or publish without strict.';
  end if;
  if dedup_key is not null or coalesce(options - 'keep_done', '{}') <> '{}'
    or exists (select from unnest(targets) t where t.policy <> 'standard')
  then
    return _publish_each(targets, row(
      payload, priority, delay, run_at, null, null, expires_in, null, null, null, null, null,
      group_key, dedup_key, dedup_mode, dedup_for, dedup_max_wait, null, null, null, headers,
      options)::job_request);
  end if;

  foreach target in array targets loop
    lane := _lane_id(target.id, priority);
    clock := _register_producer(lane);
    if priority <> 0 or group_key is not null then
      perform _add_lane(lane, ordered => group_key is not null);
    end if;
  end loop;
  run_at := case when delay is null then greatest(clock, run_at)
    else clock + _fixed_interval(delay) end;
  insert into job (
    lane_id, run_at, enqueued_at, settings, turn, expires_at, expires_in, keep_done, group_key,
    headers, payload
  )
  select _lane_id(t.id, priority), run_at, clock, t.version,
    case when group_key is not null then _turn_queued() end,
    run_at + coalesce(_fixed_interval(expires_in), t.expires_in), _fixed_interval(expires_in),
    t.keep_done, group_key, headers, payload
  from unnest(targets) t;
  if run_at < clock + interval '1 minute' then
    perform _notify_if_idle(t.id) from unnest(targets) t;
  end if;
  return cardinality(targets)::bigint;
end
$$;

comment on function publish is $comment$
Adds one job to every queue that subscribes to a topic, in the caller's transaction.

Returns the number of matching queues, including those that already hold `dedup_key`. Each queue
uses its own attempt and retry settings. The arguments that `enqueue` also has keep their ranges and
meanings.

On a shard, a call that does not come from a router raises JQ004 if the topic has subscribers on
another shard.

Arguments:
  topic: Up to 255 bytes of words separated by dots. A word consists of ASCII letters, digits and
    `_ - : /`.
  payload: Any JSON value that fits the `max_payload` of every matching queue.
  priority: From -32768 to 32767. Higher runs first.
  delay: How long from now the jobs are due. It takes precedence over `run_at`.
  run_at: When the jobs are due. Null or a past time means now.
  group_key: The group of the jobs. A queue with a policy ignores it.
  headers: A JSON object. The topic is added under the key `topic`, unless that key is present.
  dedup_key: Identifies duplicates, separately in each queue.
  dedup_mode: `ignore`, `replace` or `debounce`. A `singleton` queue ignores this argument and the
    next two.
  dedup_for: How long the dedup key is held.
  dedup_max_wait: With `debounce`, the longest wait after the first call.
  expires_in: How long after their run time the jobs expire. Null selects each queue's setting.
  strict: If no queue matches, true raises JQ004 and false returns 0. It must not be null.
  options: The options of `enqueue`.

Errors: as `enqueue`, JQ004, 22023.

Example:
  select pgq_sql.subscribe(pattern => 'orders.#', queue => 'emails');
  select pgq_sql.publish(topic => 'orders.eu.paid', payload => '{"order": 7}');
  -- 1
$comment$;

if current_setting('pgq_install.committed') = '0003' then
create or replace function subscribe(pattern text, queue text)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  target queue;
begin
  perform _check_caller('subscribe');
  perform _check_pattern(pattern);
  perform _lock_queue_table();
  target := _find_queue(queue);
  perform from queue q where q.version = target.version for share;
  insert into subscription (queue_id, pattern, created_at)
  values (target.id, subscribe.pattern, _now())
  on conflict do nothing;
  return found;
end
$$;
comment on function subscribe is $comment$
Subscribes a queue to the topics that match a pattern.

Returns false if the subscription already exists.

Arguments:
  pattern: Up to 255 bytes of words separated by dots. `*` matches exactly one word, and `#` matches
    zero or more.
  queue: The name of the queue.

Errors: JQ001, 22023; 40001 above READ COMMITTED if a concurrent transaction changed the queue.

Example:
  select pgq_sql.subscribe(pattern => 'orders.*.paid', queue => 'emails');
  -- t
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function test_routing(topic text)
returns table (queue text, pattern text)
language plpgsql
stable
security definer
set search_path from current
as $$
#variable_conflict use_column
begin
  perform _check_topic(topic);
  return query
  select q.name, r.pattern
  from _subscribers(topic) r
  cross join lateral (select v.name from queue v where v.id = r.queue_id and v.current offset 0) q
  order by q.name, r.pattern;
end
$$;
comment on function test_routing is $comment$
Returns the queue and pattern of each subscription that matches a topic, without publishing.

Arguments:
  topic: A topic, as in `publish`.

Errors: 22023.

Example:
  select pgq_sql.subscribe(pattern => 'orders.*.paid', queue => 'emails');
  select * from pgq_sql.test_routing(topic => 'orders.eu.paid');
  -- emails | orders.*.paid
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function unsubscribe(pattern text, queue text)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  target queue;
begin
  perform _check_caller('unsubscribe');
  perform _check_pattern(pattern);
  perform _lock_queue_table();
  target := _find_queue(queue);
  delete from subscription s
  where s.queue_id = target.id and s.pattern = unsubscribe.pattern collate "C";
  return found;
end
$$;
comment on function unsubscribe is $comment$
Deletes a subscription.

Existing jobs are not affected. Returns false if there was no such subscription.

Arguments:
  pattern: The pattern, exactly as it was passed to `subscribe`.
  queue: The name of the queue.

Errors: JQ001, 22023.

Example:
  select pgq_sql.subscribe(pattern => 'orders.#', queue => 'emails');
  select pgq_sql.unsubscribe(pattern => 'orders.#', queue => 'emails');
  -- t
$comment$;
end if;

create or replace function _dead_tree_ids(ids bigint[], orphans boolean)
returns bigint[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set enable_hashjoin = off
set enable_mergejoin = off
set jit = off
as $$
declare
  letters constant bigint[] := array(select j.id from job j where j.id = any (ids));
  letter_jobs constant bigint[] :=
    array_remove(array(select _job_of_letter(u.id) from unnest(letters) u (id)), null);
  members bigint[];
begin
  if letter_jobs = '{}' and not exists (
    select from dead_job d where d.id = any (ids) and num_nonnulls(d.linked, d.parent_id) > 0)
  then
    return ids;
  end if;
  members := array(
    with recursive up (id, stored_id, parent_id) as (
      select u.id, m.* from unnest(ids || letter_jobs) u (id), _dead_member(u.id) m
      union
      select u.parent_id, m.* from up u, _dead_member(u.parent_id) m
    ), down (id, stored_id) as (
      select u.id, u.stored_id
      from up u
      where u.id in (select unnest(letter_jobs))
        or not exists (select from _dead_member(u.parent_id))
          and (orphans or u.parent_id is null or u.stored_id <> u.id
            or _linked_parent(u.id) is not null
            or exists (select from job j where j.id = u.parent_id offset 0))
      union
      select l.on_id, m.stored_id
      from down t
      cross join lateral (
        select x.on_id from link x where x.job_id = t.id and x.child and x.outcome = 'dead' offset 0
      ) l
      cross join _dead_member(l.on_id) m
    )
    select d.stored_id from down d union select unnest(letters) order by 1);
  return case when orphans then ids || array(select unnest(members) except select unnest(ids))
    else members end;
end
$$;

comment on function _dead_tree_ids is 'Private: returns the given dead jobs and dead letters, and those of the other dead members of their trees. Each tree starts at the highest dead ancestor.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _lock_dead_jobs(dead_ids bigint[], queue text, n integer)
returns bigint[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  ids bigint[];
  target bigint;
  missing bigint;
begin
  if num_nonnulls(dead_ids, queue) <> 1 then
    raise exception 'exactly one of dead_ids and queue is required' using errcode = '22023';
  end if;
  if exists (select from unnest(dead_ids) u (id) where u.id is null) then
    raise exception 'dead_ids must not contain nulls' using errcode = '22023';
  end if;
  if n < 0 then
    raise exception 'n must not be negative'
      using errcode = '22023', detail = format('n = %s', n);
  end if;
  if n is not null and queue is null then
    raise exception 'n is not allowed with dead_ids' using errcode = '22023';
  end if;
  if queue is not null then
    target := (_queue_ids(queue))[1];
    if target is null then
      perform _find_queue(queue);
    end if;
    select coalesce(array_agg(x.id order by x.id), '{}') into ids
    from (
      select d.id
      from dead_job d
      where d.queue_id = target
      order by d.dead_at
      limit n
      for update skip locked
    ) x;
    return ids;
  end if;
  select coalesce(array_agg(x.id), '{}') into ids
  from (
    select d.id from dead_job d where d.id = any (dead_ids) order by d.id for update
  ) x;
  select * into missing from (select unnest(dead_ids) except select unnest(ids)) u limit 1;
  if found then
    raise exception 'no such dead job'
      using errcode = 'JQ003',
        detail = format('job %s', missing),
        hint = 'The job may have been redriven, discarded or purged. No job was changed.';
  end if;
  return ids;
end
$$;
comment on function _lock_dead_jobs is 'Private: locks the given dead jobs, or the oldest n of a queue, and returns sorted ids.';
end if;

create or replace function _lock_dead_trees(ids bigint[])
returns bigint[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  members constant bigint[] := _dead_tree_ids(ids, orphans => false);
  locked bigint[];
begin
  if members = ids then
    return ids;
  end if;
  locked := array(select d.id from dead_job d where d.id = any (members) for update skip locked)
    || array(
      select j.id from job j
      where j.id = any (members) and j.lease_until is null
      for update skip locked);
  return array(
    select unnest(locked)
    except
    select unnest(_dead_tree_ids(
      array(select unnest(members) except select unnest(locked)), orphans => true))
    order by 1);
end
$$;

comment on function _lock_dead_trees is 'Private: extends locked dead jobs and dead letters to their whole trees and returns sorted ids. Omits trees that cannot be redriven completely.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function blocked_groups()
returns table (queue text, group_key text, job_id bigint, error text, dead_at timestamptz)
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
begin
  return query
  select q.name, d.group_key, d.id, d.error, d.dead_at
  from queue q
  cross join lateral (select * from dead_job x where x.queue_id = q.id and x.blocks offset 0) d
  where q.current
  order by q.name, d.group_key, d.id;
end
$$;
comment on function blocked_groups is $comment$
Returns the dead jobs that block their group, sorted by queue and group.

A dead job blocks its group if the queue's `dead_group` is `block`. Use `unblock_group`, `redrive`
or `discard_dead` to unblock the group.

Example:
  select pgq_sql.create_queue('orders', dead_group => 'block');
  select pgq_sql.enqueue('orders', group_key => 'customer-7');
  select pgq_sql.dead_letter(job_id, token, 'no stock') from pgq_sql.claim('orders', 'worker-1');
  select queue, group_key, error from pgq_sql.blocked_groups();
  -- orders | customer-7 | no stock
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function discard_dead(
  dead_ids bigint[] default null,
  queue text default null,
  n integer default null
)
returns bigint
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  ids constant bigint[] := _lock_dead_jobs(dead_ids, queue, n);
  items loose_end[];
begin
  perform _check_caller('discard_dead');
  with removed as (
    delete from dead_job d where d.id = any (ids) returning d.queue_id, d.group_key, d.blocks
  )
  select array_agg(_slot_item(r.queue_id, r.group_key))
  into items
  from removed r
  where r.blocks;
  perform _unpark_group_jobs(items);
  perform _delete_side_rows(ids);
  return cardinality(ids)::bigint;
end
$$;
comment on function discard_dead is $comment$
Permanently deletes dead jobs.

Pass exactly one of `dead_ids` and `queue`. The call is atomic. Returns the number deleted.

Arguments:
  dead_ids: The jobs to delete. Each must be dead.
  queue: The queue whose dead jobs to delete, oldest first.
  n: The maximum number of jobs of `queue`, at least 0. Null means all. Not allowed with `dead_ids`.

Errors: JQ001, JQ003, 22023.

Example:
  select pgq_sql.discard_dead(dead_ids => array[3]);
  -- 1
$comment$;
end if;

create or replace function redrive(
  dead_ids bigint[] default null,
  queue text default null,
  n integer default null,
  dry_run boolean default false
)
returns table (ordinal bigint, job_id bigint, outcome text)
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  members bigint[];
  ids bigint[];
begin
  perform _check_caller('redrive');
  if dry_run is null then
    raise exception 'dry_run must not be null' using errcode = '22023';
  end if;
  members := _lock_dead_members(_dead_tree_ids(orphans => true,
    ids => array(select d.id from dead_job d where d.id = any (dead_ids))));
  ids := _lock_dead_jobs(dead_ids, queue, n);
  if queue is not null then
    members := _lock_dead_trees(ids);
  end if;
  members := _without_obstacles(
    members, array(select d.id from dead_job d where d.id = any (members)));
  ids := dead_ids || array(select unnest(members) except select unnest(dead_ids) order by 1);
  return query
  with letters as materialized (select * from _redrive_jobs(ids, dry_run))
  select u.ordinal, coalesce(l.job_id, u.id), 'redriven'
  from unnest(ids) with ordinality u (id, ordinal)
  full join letters l on l.letter_id = u.id
  order by u.ordinal;
end
$$;

comment on function redrive is $comment$
Returns dead jobs to their queues.

Pass exactly one of `dead_ids` and `queue`. Each job keeps its id, restarts its attempts, increments
`redrives` and loses its dedup key. The other dead members of its tree are redriven with it, also
from dead-letter queues. A job that died with its parent before its run time keeps that time.
The call is atomic.

Returns one row per job: `ordinal` (from 1), `job_id` and the outcome `redriven`.

Arguments:
  dead_ids: The jobs to redrive. Each must be dead.
  queue: The queue whose dead jobs to redrive, oldest first.
  n: How many dead jobs of `queue` to select, at least 0. Null means all. Not allowed with
    `dead_ids`.
  dry_run: Whether to return the rows without changing anything.

Errors: JQ001, JQ003, 22023.

Example:
  select job_id, outcome from pgq_sql.redrive(queue => 'emails', n => 100);
  -- 3 | redriven
$comment$;

create or replace function redrive_queue(
  dead_letter_queue text,
  n integer default null,
  dry_run boolean default false
)
returns table (ordinal bigint, letter_id bigint, queue text, job_id bigint)
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  target constant queue := _find_queue(dead_letter_queue);
  clock constant timestamptz := _now();
  selected bigint[];
  members bigint[];
begin
  perform _check_caller('redrive_queue');
  if dry_run is null then
    raise exception 'dry_run must not be null' using errcode = '22023';
  end if;
  if n < 0 then
    raise exception 'n must not be negative'
      using errcode = '22023', detail = format('n = %s', n);
  end if;
  selected := array(
    select x.id
    from (
      select distinct l.id
      from lane l
      where l.id between _first_lane(target.id) and _last_lane(target.id)
      order by l.id desc
    ) lane
    cross join lateral (
      select j.id
      from job j
      where j.lane_id = lane.id
        and j.lane_id > 0
        and j.run_at <= clock
        and j.lease_until is null
        and _can_replay(j.payload)
      order by j.run_at, j.id
      limit n
      for update skip locked
    ) x
    limit n);
  members := _without_obstacles(_lock_dead_trees(selected), selected);
  return query
  select row_number() over (order by s.place, r.letter_id), r.letter_id, r.queue,
    case when not dry_run then r.job_id end
  from _redrive_jobs(members, dry_run) r
  left join unnest(selected) with ordinality s (id, place) on s.id = r.letter_id
  where r.letter_id is not null
  order by 1;
end
$$;

comment on function redrive_queue is $comment$
Replays the ready dead letters of a dead-letter queue.

Each job returns as after `redrive`, with its settings, steps and signals, and together with the
other dead members of its tree. It also gets the signals that were sent to the dead letter, and goes
to the end of its group. It gets a new id, unless it has a parent, children, dependencies or
dependents. A job whose parent has ended continues without one. The other members of a tree stay if
they are claimed or suspended, or if their queue cannot accept them.

A dead letter from before release 0004 has only the job's payload, headers, group and `options`. Its
job gets the current settings of the queue.

The call is atomic. If a dead letter causes an error, the error's DETAIL names it. To select dead
letters by a filter, use the action `replay` of `change_jobs`.

Returns one row per dead letter: `ordinal` (from 1), `letter_id`, `queue` and `job_id`.

Arguments:
  dead_letter_queue: The queue that holds the dead letters.
  n: How many to select, in run order. At least 0. Null means all.
  dry_run: Whether to return the rows without changing anything. `job_id` is then null.

Errors: JQ001, JQ007, 22023.

Example:
  select pgq_sql.create_queue('failures');
  select pgq_sql.alter_queue('emails', dead_letter_queue => 'failures');
  select pgq_sql.dead_letter_job(job_id => 2);
  select ordinal, queue from pgq_sql.redrive_queue('failures');
  -- 1 | emails
$comment$;

if current_setting('pgq_install.committed') = '0003' then
create or replace function unblock_group(queue text, group_key text)
returns bigint
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  target constant queue := _find_queue(queue);
  ids bigint[];
begin
  perform _check_caller('unblock_group');
  if group_key is null then
    raise exception 'group_key must not be null' using errcode = '22023';
  end if;
  with unblocked as (
    update dead_job d
    set blocks = false
    where d.queue_id = target.id and d.group_key = unblock_group.group_key collate "C" and d.blocks
    returning d.id
  )
  select array(table unblocked) into ids;
  if cardinality(ids) > 0 then
    perform _start_dead_retention(ids);
    perform _unpark_group_jobs(array[_slot_item(target.id, group_key)]);
  end if;
  return cardinality(ids)::bigint;
end
$$;
comment on function unblock_group is $comment$
Unblocks a group that is blocked by dead jobs.

A dead job blocks its group if the queue's `dead_group` is `block`. The jobs remain dead. Returns
the number of jobs that blocked the group.

Arguments:
  queue: The name of the queue.
  group_key: The group to unblock.

Errors: JQ001, 22023.

Example:
  select pgq_sql.create_queue('orders', dead_group => 'block');
  select pgq_sql.enqueue('orders', group_key => 'customer-7');
  select pgq_sql.dead_letter(job_id, token, 'no stock') from pgq_sql.claim('orders', 'worker-1');
  select pgq_sql.unblock_group('orders', 'customer-7');
  -- 1
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _cancel_locked(ids bigint[])
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  ended job[];
begin
  with removed as (
    delete from job j where j.id = any (ids) returning j
  )
  select array_agg(r.j) into ended from removed r;
  if ended is null then
    return 0::bigint;
  end if;
  perform _finish_jobs(ended, 'cancelled');
  return cardinality(ended)::bigint;
end
$$;
comment on function _cancel_locked is 'Private: cancels jobs that the caller has locked, and returns the count. The ids must include all live descendants.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _cancel_subtree(job_id bigint, cascade boolean)
returns bigint
language plpgsql
volatile
set search_path from current
as $$
declare
  locked bigint[];
begin
  if cascade or cardinality(_subtree_ids(array[job_id])) <= 1 then
    locked := _lock_jobs(array[job_id], descendants => cascade);
    -- The job can gain a child until it is locked.
    if cascade or cardinality(_subtree_ids(locked)) <= 1 then
      return _cancel_locked(locked);
    end if;
  end if;
  return null;
end
$$;
comment on function _cancel_subtree is 'Private: cancels a job and its descendants, and returns the count. Returns null and changes nothing if there are descendants and cascade is false.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_queue_options(options jsonb)
returns void
language plpgsql
stable
set search_path from current
as $$
begin
  perform _check_options(
    case jsonb_typeof(options) when 'object' then options - _queue_option_names() else options end);
  if options <question mark> 'max_run_time' then
    perform _check_lease('max_run_time', _duration_option(options, 'max_run_time'));
  end if;
  if options['group_order'] not in ('null', '"fifo"', '"round_robin"') then
    raise exception 'group_order is % but must be "fifo" or "round_robin"',
      left(options['group_order']::text, 50) using errcode = '22023';
  end if;
  if options <question mark> 'group_rate_interval' then
    perform _check_lease('group_rate_interval', _duration_option(options, 'group_rate_interval'));
  end if;
  if options['group_rate_limit'] not in ('null', to_jsonb(unlimited()))
    and not _is_number_between(options['group_rate_limit'], 1, 1e6, whole => true)
  then
    raise exception
      'group_rate_limit is % but must be an integer from 1 to 1000000, or unlimited()',
      left(options['group_rate_limit']::text, 50) using errcode = '22023';
  end if;
  if options['max_backlog'] <> 'null'
    and not _is_number_between(options['max_backlog'], 0, 1e9, whole => true)
  then
    raise exception 'max_backlog is % but must be an integer from 0 to 1000000000',
      left(options['max_backlog']::text, 50) using errcode = '22023';
  end if;
end
$$;
comment on function _check_queue_options is 'Private: validates `options` of create_queue and alter_queue.';
end if;

create or replace function _insert_restored_job(ended done_job)
returns text
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  suspended constant boolean := ended.restore_data <question mark> 'had_prerequisites';
  has_links constant boolean := exists (select from link l where l.job_id = ended.id);
  restored job := _job_of_done(ended);
  settings queue;
begin
  select * into settings from queue q where q.version = ended.settings;
  -- Release 0003 kept the run time of a wait.
  restored.run_at := _due_before_wait(restored.id, restored.run_at);
  restored := _reenter_job(
    restored, 'restore', _register_producer(restored.lane_id), settings.expires_in);
  perform _reset_side_rows(array[ended.id], options => false);
  perform _add_lane(restored.lane_id, restored.group_key is not null, has_links and suspended);
  -- Release 0001 stored no restore_data.
  if ended.restore_data is null then
    restored.keep_done := settings.keep_done;
  end if;
  restored.waits_for := _failed_dependency(restored.id, restored.on_dead);
  if suspended then
    restored.resume_at := restored.run_at;
    restored.run_at := 'infinity';
  end if;
  insert into job overriding system value values (restored.*);
  if has_links or ended.parent_id is not null
    or exists (select from link l where l.on_id = ended.id and l.on_id > 0)
  then
    perform _restore_links(array[ended.id]);
  end if;
  perform _notify_if_idle(ended.queue_id);
  return case when suspended then 'suspended' else 'restored' end;
end
$$;

comment on function _insert_restored_job is 'Private: makes a live job from a history row. Returns restored or suspended.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _live_dead_or_gone(job_id bigint)
returns text
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return case
    when _job_state(job_id) <> 'gone' then 'live'
    when exists (select from dead_job d where d.id = job_id) then 'dead'
    else 'gone'
  end;
end
$$;
comment on function _live_dead_or_gone is 'Private: returns the outcome for a job that was not found in history.';
end if;

create or replace function _lock_jobs(ids bigint[], descendants boolean)
returns bigint[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  caller_timeout constant text := current_setting('lock_timeout');
  retry_until constant timestamptz := clock_timestamp()
    + least(nullif(caller_timeout::interval, '0'), interval '2 seconds');
  may_retry boolean;
  wanted bigint[] := _ids_to_lock(ids, descendants);
  locked bigint[];
begin
  if _try_lock_jobs(wanted) then
    locked := wanted;
    wanted := _ids_to_lock(ids, descendants);
    if not exists (select unnest(wanted) except select unnest(locked)) then
      return wanted;
    end if;
  end if;
  loop
    may_retry := clock_timestamp() < retry_until;
    begin
      if may_retry then
        perform set_config('lock_timeout', concat((100 + random() * 100)::integer, 'ms'), true);
      end if;
      locked := '{}'::bigint[];
      loop
        wanted := _ids_to_lock(ids, descendants);
        exit when not exists (select unnest(wanted) except select unnest(locked));
        perform from job j
        where descendants and cardinality(ids) = 1 and j.id = any (wanted) and j.lease_until is null
        for update skip locked;
        locked := array(
          select u.id
          from unnest(wanted) u (id)
          cross join lateral (select from job j where j.id = u.id for update) x);
      end loop;
      perform set_config('lock_timeout', caller_timeout, true);
      exit;
    exception when lock_not_available then
      if not may_retry then
        raise;
      end if;
      -- Lets a waiting transaction take the released locks first.
      perform pg_sleep(0.01);
    end;
  end loop;
  return wanted;
end
$$;

comment on function _lock_jobs is 'Private: locks live jobs, and optionally their descendants. Returns the ids that it locked.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _queue_option_names()
returns text[]
language sql
immutable
return array[
  'group_order', 'group_rate_interval', 'group_rate_limit', 'max_backlog', 'max_run_time'];
comment on function _queue_option_names is 'Private: returns the keys that `options` of create_queue and alter_queue may have.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _remove_jobs(queue_id bigint, running boolean)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  ids bigint[];
  linked bigint[];
  items loose_end[];
begin
  with removed as (
    delete from job j
    where j.id = any (array(
      select x.id
      from job x
      where x.lane_id between _first_lane(_remove_jobs.queue_id)
          and _last_lane(_remove_jobs.queue_id)
        and x.lane_id > 0
        and (running or x.lease_until is null or x.lease_until <= clock)
      order by case when x.turn = _turn_parked_dependency() then -x.id end nulls first, x.id
      for update
    ))
    returning j.id, j.linked,
      _cleanup_item(j.id, j.lane_id, j.dedup_key, j.group_key, j.awaited) as item
  )
  select array_agg(r.id order by r.id), array_agg(r.id) filter (where r.linked),
    array_agg(r.item) filter (where (r.item).job_id > 0)
  into ids, linked, items
  from removed r;
  perform _clean_up_jobs('cancelled', items, linked, ids);
  return coalesce(cardinality(ids), 0)::bigint;
end
$$;
comment on function _remove_jobs is 'Private: deletes the jobs of a queue without history, and returns the count. Running jobs are deleted only if `running` is true.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _reset_queue_settings(settings queue, reset text[])
returns queue
language plpgsql
stable
set search_path from current
as $$
declare
  defaults constant jsonb := '{
    "max_attempts": 5,
    "visibility_timeout": "30 s",
    "retry_backoff": "exponential",
    "retry_factor": 2,
    "retry_delay": "500 ms",
    "retry_max_delay": "5 min",
    "retry_jitter": "[0.8,1.2]",
    "expires_in": null,
    "keep_done": null,
    "keep_dead": "336 hours",
    "dead_letter_queue": null,
    "policy": "standard",
    "max_running": null,
    "rate_limit": null,
    "rate_interval": "1 s",
    "group_limit": 1,
    "dead_group": "skip",
    "notify": true,
    "max_payload": 1048576
  }'::jsonb;
  unknown text;
begin
  select r into unknown
  from unnest(reset) r
  where r is null or not (defaults <question mark> r or r = any (_queue_option_names()))
  limit 1;
  if found then
    raise exception 'no such setting'
      using errcode = '22023',
        detail = format('reset names "%s"', left(unknown, 200)),
        hint = 'Use the names of alter_queue''s arguments.';
  end if;
  if 'dead_letter_queue' = any (reset) then
    settings := jsonb_populate_record(settings, '{"dead_letter_queue_id": null}');
  end if;
  return jsonb_populate_record(settings, (
    select jsonb_object_agg(d.key, d.value)
    from jsonb_each(defaults) d
    where settings.id is null or d.key = any (reset)));
end
$$;
comment on function _reset_queue_settings is 'Private: restores the named settings to their defaults. Null settings stand for a new queue, which gets all defaults.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _set_queue_options(queue_id bigint, options jsonb, reset text[])
returns boolean
language plpgsql
volatile
set search_path from current
as $$
#variable_conflict use_column
declare
  removed boolean;
begin
  if options ->> 'max_run_time' is not null then
    perform _flag_queue_side_rows(_set_queue_options.queue_id);
  end if;
  if options['group_rate_limit'] = to_jsonb(unlimited()) then
    options['group_rate_limit'] := 'null';
  end if;
  delete from queue_option o
  where o.queue_id = _set_queue_options.queue_id
    and coalesce(options -> o.name = 'null', o.name = any (reset));
  removed := found;
  insert into queue_option as o (queue_id, name, value)
  select _set_queue_options.queue_id, e.key, e.value
  from jsonb_each(options) e
  where e.value <> 'null'
  on conflict (queue_id, name) do update set value = excluded.value where o.value <> excluded.value;
  return removed or found;
end
$$;
comment on function _set_queue_options is 'Private: stores validated queue options, and returns whether any changed.';
end if;

create or replace function alter_queue(
  queue text,
  max_attempts integer default null,
  visibility_timeout interval default null,
  retry_backoff text default null,
  retry_factor double precision default null,
  retry_delay interval default null,
  retry_max_delay interval default null,
  retry_jitter numrange default null,
  expires_in interval default null,
  keep_done interval default null,
  keep_dead interval default null,
  dead_letter_queue text default null,
  policy text default null,
  max_running integer default null,
  rate_limit integer default null,
  rate_interval interval default null,
  group_limit integer default null,
  dead_group text default null,
  notify boolean default null,
  max_payload integer default null,
  reset text[] default '{}',
  options jsonb default '{}'
)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
as $$
#variable_conflict use_variable
declare
  before queue;
  given queue;
  updated queue;
  options_changed boolean;
  limit_is_given boolean;
  sets_group_rate constant boolean := options <question mark>| '{group_rate_limit,group_rate_interval}'
    or reset && '{group_rate_limit,group_rate_interval}';
begin
  perform _check_caller('alter_queue');
  before := _lock_limits(queue,
    lifting => sets_group_rate or exists (
      select from queue q
      where q.name = queue collate "C" and q.current and q.group_limit < group_limit),
    linking => dead_letter_queue is not null);
  perform _check_queue_options(options);
  select given.version, given.id, given.current, given.name, max_attempts, visibility_timeout,
    retry_backoff, retry_factor, retry_delay, retry_max_delay, retry_jitter, expires_in, keep_done,
    keep_dead, given.dead_letter_queue_id, policy, max_running, rate_limit, rate_interval,
    group_limit, dead_group, notify, max_payload, given.paused, given.created_at
  into given;
  updated := _apply_queue_settings(before, given, dead_letter_queue, reset);
  limit_is_given := coalesce(retry_max_delay = '5 min',
    _has_given_retry_limit(before.version) and ('retry_max_delay' = any (reset)) is not true);
  options_changed := _set_queue_options(before.id, options, reset);
  if options_changed and sets_group_rate then
    perform _wake_groups(before, null);
  end if;
  if updated is not distinct from before and limit_is_given = _has_given_retry_limit(before.version)
  then
    perform _warn_of_capped_delay(before, retry_delay, retry_max_delay);
    return options_changed;
  end if;
  update queue q set current = false where q.version = before.version;
  updated.version := nextval(pg_get_serial_sequence('queue', 'version'));
  updated.created_at := _now();
  insert into queue overriding system value values (updated.*);
  insert into given_retry_limit select updated.version where limit_is_given;
  perform _warn_of_capped_delay(updated, retry_delay, retry_max_delay);
  if (updated.max_running, updated.rate_limit, updated.rate_interval)
    is distinct from (before.max_running, before.rate_limit, before.rate_interval)
  then
    -- The next claim recomputes the usage. A locked row is being replaced by an open claim.
    delete from throttle t where t.ctid = any (array(
      select x.ctid from throttle x where x.queue_id = updated.id for update skip locked));
  end if;
  if updated.group_limit > before.group_limit then
    -- Later claims unpark any jobs beyond the first batch.
    perform _wake_groups(updated, null);
    perform _retry_unparks(updated.id, 1000);
  end if;
  return true;
end
$$;

comment on function alter_queue is $comment$
Changes the settings of a queue.

Returns whether anything changed. A null argument leaves its setting unchanged. The ranges and
defaults are those of `create_queue`.

Existing jobs keep the settings that they were enqueued with. Changes to `notify`, `keep_dead`,
`dead_letter_queue`, `group_order`, `max_run_time` and the concurrency and rate limits also apply to
existing jobs.

Arguments:
  queue: The name of the queue.
  max_attempts: The maximum number of attempts of a job, including the first.
  visibility_timeout: The duration of a lease.
  retry_backoff: How retry delays grow: `fixed`, `linear` or `exponential`.
  retry_factor: The growth factor of exponential backoff.
  retry_delay: The delay before the first retry.
  retry_max_delay: The longest retry delay, before jitter.
  retry_jitter: The range of a random factor on each retry delay.
  expires_in: How long after its run time an unfinished job expires.
  keep_done: How long done and cancelled jobs are kept.
  keep_dead: How long dead jobs are kept.
  dead_letter_queue: The queue that receives the dead jobs. Its own dead letters must not lead back
    to this queue.
  policy: The limit on jobs per dedup key.
  max_running: The maximum number of running jobs.
  rate_limit: The maximum number of attempts that start in any `rate_interval`.
  rate_interval: The window of `rate_limit`.
  group_limit: The maximum number of running jobs per group.
  dead_group: What a dead job does to its group: `skip` or `block`.
  notify: Whether idle consumers are notified of new jobs.
  max_payload: The maximum size of a payload in bytes of JSON text.
  reset: The names of settings to restore to their defaults, and of options to remove.
  options: A JSON object with the options of `create_queue` to change. A JSON null removes an
    option.

Errors: JQ001, JQ004, JQ005, 22023; 25001 if `dead_letter_queue` is given above READ COMMITTED.

Example:
  select pgq_sql.alter_queue('emails', max_running => 20, reset => '{keep_done}');
  -- t
$comment$;

if current_setting('pgq_install.committed') = '0003' then
create or replace function cancel(job_id bigint, cascade boolean default false)
returns text
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  cancelled bigint;
begin
  perform _check_caller('cancel');
  if cascade is null then
    raise exception 'cascade must not be null' using errcode = '22023';
  end if;
  loop
    cancelled := _cancel_subtree(job_id, cascade);
    if cancelled is null then
      return 'has children';
    elsif cancelled > 0 then
      return 'cancelled';
    end if;
    exit when _job_state(job_id) = 'gone';
  end loop;
  return 'gone';
end
$$;
comment on function cancel is $comment$
Cancels a job, even if it is running.

Returns `cancelled`, or `gone` if there is no such live job. Returns `has children` and changes
nothing if the job has unfinished children and `cascade` is false.

If the job is running, its next `heartbeat` or `ack` returns `gone`.

Arguments:
  job_id: The job to cancel.
  cascade: Whether to cancel its descendants too.

Errors: 22023.

Example:
  select pgq_sql.cancel(job_id => 2);
  -- cancelled
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function cancel_tree(job_id bigint)
returns bigint
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  root bigint;
begin
  perform _check_caller('cancel_tree');
  if job_id is null then
    raise exception 'job_id must not be null' using errcode = '22023';
  end if;
  select (select r.id from job r where r.id = j.tree_id) into root
  from job j
  where j.id = cancel_tree.job_id;
  return _cancel_subtree(coalesce(root, job_id), cascade => true);
end
$$;
comment on function cancel_tree is $comment$
Cancels all live jobs of a tree, including running ones.

Returns the number of jobs cancelled, or 0 if there is no such live job.

Arguments:
  job_id: Any live job of the tree.

Errors: 22023.

Example:
  select pgq_sql.enqueue('emails', parent_id => 2);
  select pgq_sql.cancel_tree(job_id => 2);
  -- 2
$comment$;
end if;

create or replace function create_queue(
  queue text,
  max_attempts integer default null,
  visibility_timeout interval default null,
  retry_backoff text default null,
  retry_factor double precision default null,
  retry_delay interval default null,
  retry_max_delay interval default null,
  retry_jitter numrange default null,
  expires_in interval default null,
  keep_done interval default null,
  keep_dead interval default null,
  dead_letter_queue text default null,
  policy text default null,
  max_running integer default null,
  rate_limit integer default null,
  rate_interval interval default null,
  group_limit integer default null,
  dead_group text default null,
  notify boolean default null,
  max_payload integer default null,
  options jsonb default '{}'
)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
as $$
#variable_conflict use_variable
declare
  given queue;
  created queue;
begin
  perform _check_caller('create_queue');
  perform _check_queue_name(queue);
  perform _check_queue_options(options);
  select given.version, given.id, given.current, given.name, max_attempts, visibility_timeout,
    retry_backoff, retry_factor, retry_delay, retry_max_delay, retry_jitter, expires_in, keep_done,
    keep_dead, given.dead_letter_queue_id, policy, max_running, rate_limit, rate_interval,
    group_limit, dead_group, notify, max_payload, given.paused, given.created_at
  into given;
  created := _apply_queue_settings(null, given, dead_letter_queue, '{}');
  if exists (select from queue q where q.name = create_queue.queue collate "C" and q.current) then
    return false;
  end if;
  perform _lock_queue_table(linking => dead_letter_queue is not null);
  if dead_letter_queue is not null then
    -- It may have been dropped before the lock was granted.
    created.dead_letter_queue_id := (_find_queue(dead_letter_queue)).id;
  end if;
  created.version := nextval(pg_get_serial_sequence('queue', 'version'));
  created.id := nextval(pg_get_serial_sequence('queue', 'id'));
  created.current := true;
  created.name := queue;
  created.paused := false;
  created.created_at := _now();
  insert into queue overriding system value values (created.*)
  on conflict (name) where current do nothing;
  if not found then
    return false;
  end if;
  insert into given_retry_limit select created.version where retry_max_delay = '5 min';
  perform _warn_of_capped_delay(created, retry_delay, retry_max_delay);
  insert into lane (id) values (_lane_id(created.id));
  perform _set_queue_options(created.id, options, '{}');
  return true;
end
$$;

comment on function create_queue is $comment$
Creates a queue if it does not exist.

Returns false and changes nothing if the queue exists. A null setting takes the default that its
description names. Intervals are 0 to 9007199254740 ms.

Arguments:
  queue: The name, 1 to 100 ASCII letters, digits or the characters `_ - . : /`. It must not start
    with `pgq.`.
  max_attempts: The maximum number of attempts of a job, including the first. At least 1. Null means
    5.
  visibility_timeout: The duration of a lease, at least 1 ms. Null means 30 s.
  retry_backoff: How retry delays grow: `fixed`, `linear` or `exponential`. Null means
    `exponential`.
  retry_factor: The growth factor of exponential backoff, 1 to 1000. Null means 2.
  retry_delay: The delay before the first retry. Null means 500 ms.
  retry_max_delay: The longest retry delay, before jitter. Null means 5 min or the `retry_delay` of
    the job, whichever is longer. A value below `retry_delay` applies, with a warning.
  retry_jitter: The range of a random factor on each retry delay, within `[0,10]`. Null means
    `[0.8,1.2]`.
  expires_in: How long after its run time an unfinished job expires. Null means never.
  keep_done: How long done and cancelled jobs are kept. Null means 0, which keeps none.
  keep_dead: How long dead jobs are kept. Null means 14 days.
  dead_letter_queue: An existing queue that receives the dead jobs. If null, they go to `dead_jobs`.
  policy: The limit on jobs per dedup key: `standard`, `short`, `singleton`, `stately` or
    `exclusive`, as the view `queues` describes them. Null means `standard`.
  max_running: The maximum number of running jobs, 1 to 10000. Null means no limit.
  rate_limit: The maximum number of attempts that start in any `rate_interval`, 1 to 10000. Null
    means no limit.
  rate_interval: The window of `rate_limit`, at least 1 ms. Null means 1 s.
  group_limit: The maximum number of running jobs per group, 1 to 10000 or `unlimited()`. Null means
    1.
  dead_group: What a dead job does to its group: `skip` runs the next job, and `block` stops the
    group. `block` is not allowed with a `dead_letter_queue`. Null means `skip`.
  notify: Whether idle consumers are notified of new jobs. Null means true.
  max_payload: The maximum size of a payload as JSON text, 1 to 268435455 bytes. Null means 1048576.
  options: A JSON object with any of the keys below. The view `queue_options` shows them.

Options:
  group_order: `fifo` (the default) makes claims prefer the oldest job. `round_robin` makes them
    visit the groups of a priority in turn.
  group_rate_limit: The maximum number of attempts of one group that start in any
    `group_rate_interval`, 1 to 1000000 or `unlimited()`. The default is no limit.
  group_rate_interval: The window of `group_rate_limit`, at least 1 ms. The default is 1 s.
  max_backlog: The number of ready jobs above which `doctor` reports the queue, 0 to 1000000000.
  max_run_time: The longest duration of an attempt, at least 1 ms. The default is no limit.

Errors: JQ001, JQ005, 22023; 25001 if `dead_letter_queue` is given above READ COMMITTED.

Example:
  select pgq_sql.create_queue('reports', max_attempts => 10, options => '{"max_backlog": 1000}');
  -- t
$comment$;

if current_setting('pgq_install.committed') = '0003' then
create or replace function dead_letter_job(job_id bigint, error text default 'failed')
returns text
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  perform _check_caller('dead_letter_job');
  perform _apply_job_replacement(job_id);
  if _job_state(job_id) = 'running' then
    return 'running';
  end if;
  if not job_id = any (_lock_jobs(array[job_id], descendants => true)) then
    return 'gone';
  elsif _job_state(job_id) = 'running' then
    return 'running';
  end if;
  perform _record_errors(array[job_id], array[error]) where error is not null;
  perform _dead_letter_jobs(array[job_id], 'failed', array[error]);
  return 'dead';
end
$$;
comment on function dead_letter_job is $comment$
Dead-letters a ready, scheduled, waiting or suspended job without a claim.

The effects on the job's group, tree and dedup key are those of `dead_letter`.

Returns `dead`, or `gone` if there is no such live job. Returns `running` and changes nothing if the
job is running. A job with an expired lease counts as running until it is swept.

Arguments:
  job_id: The job to dead-letter.
  error: The error to record. Null keeps the job's last error.

Errors: 22023.

Example:
  select pgq_sql.dead_letter_job(job_id => 2, error => 'the account was closed');
  -- dead
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function discard_done(job_id bigint)
returns text
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  perform _check_caller('discard_done');
  if not _delete_done_job(job_id) then
    return _live_dead_or_gone(job_id);
  end if;
  perform _delete_side_rows(array[job_id]);
  return 'discarded';
end
$$;
comment on function discard_done is $comment$
Permanently deletes a done or cancelled job, with its result and error history.

An open dedup window stays open, and a live parent can still read the result.

Returns `discarded`, or `gone` if the job is not stored. Returns `live` or `dead` and changes
nothing if the job is in that state.

Arguments:
  job_id: The job to delete.

Errors: 22023.

Example:
  select pgq_sql.discard_done(job_id => 4);
  -- discarded
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function drop_queue(queue text, force boolean default false)
returns bigint
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  target queue;
  other text;
  dropped bigint := 0::bigint;
begin
  perform _check_caller('drop_queue');
  if force is null then
    raise exception 'force must not be null' using errcode = '22023';
  end if;
  perform _lock_queue_table(linking => true);
  target := _find_queue(queue);
  select q.name into other from queue q where q.dead_letter_queue_id = target.id and q.current;
  if found then
    raise exception 'cannot drop a queue that is in use as a dead_letter_queue'
      using errcode = 'JQ004',
        detail = format('queue "%s" receives the dead letters of "%s"', queue, other),
        hint = 'First change the other queue''s dead_letter_queue with alter_queue.';
  end if;
  if not force and exists (
    select from job j
    where j.lane_id between _first_lane(target.id) and _last_lane(target.id) and j.lane_id > 0)
  then
    raise exception 'the queue has jobs'
      using errcode = 'JQ004',
        detail = format('queue "%s"', queue),
        hint = 'Wait for the jobs to finish, or use force => true.';
  end if;
  update queue q set current = false where q.version = target.version;
  delete from subscription s where s.queue_id = target.id;
  delete from dedup d where d.queue_id = target.id;
  if force then
    dropped := _remove_jobs(target.id, running => true);
  end if;
  perform _delete_queue_rows(target.id, null);
  -- A locked row expires with its minute.
  delete from queue_minute m
  where m.ctid = any (array(
    select o.ctid from queue_minute o
    where o.minute > '-infinity' and o.queue_id = target.id
    for update skip locked));
  return dropped;
end
$$;
comment on function drop_queue is $comment$
Drops a queue and its subscriptions.

Returns the number of live jobs deleted. Dead and done jobs remain until their retention ends. A
queue cannot be dropped while it is the `dead_letter_queue` of another.

Arguments:
  queue: The name of the queue.
  force: Whether to delete the live jobs, including running ones. If false, the queue must have
    none.

Errors: JQ001, JQ004, 22023; 25001 above READ COMMITTED.

Example:
  select pgq_sql.drop_queue('emails', force => true);
  -- 2
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function pause_children(job_id bigint)
returns bigint
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set enable_hashjoin = off
set enable_mergejoin = off
set jit = off
as $$
#variable_conflict use_column
declare
  children bigint[];
begin
  perform _check_caller('pause_children');
  if pause_children.job_id is null then
    raise exception 'job_id must not be null' using errcode = '22023';
  end if;
  select array_agg(j.id order by j.id) into children
  from link l
  cross join lateral (select * from job x where x.id = l.on_id offset 0) j
  where l.job_id = pause_children.job_id
    and l.child
    and j.lease_until is null
    and (j.run_at < 'infinity' or _is_parked(j.turn));
  return (select count(*) from unnest(children) c (id) where suspend(c.id) = 'suspended');
end
$$;
comment on function pause_children is $comment$
Suspends the children of a job that are not running.

They stay suspended until `resume_children` or `resume`. Returns the number suspended.

Arguments:
  job_id: The parent.

Errors: 22023.

Example:
  select pgq_sql.enqueue('emails', parent_id => 2);
  select pgq_sql.pause_children(job_id => 2);
  -- 1
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function pause_queue(queue text)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  target queue;
begin
  perform _check_caller('pause_queue');
  perform _lock_queue_table();
  target := _find_queue(queue);
  update queue q set paused = true where q.version = target.version and not q.paused;
  return found;
end
$$;
comment on function pause_queue is $comment$
Pauses a queue, so that claims return no jobs until `resume_queue`.

Running jobs and `enqueue` are not affected. Returns false if the queue was already paused.

Arguments:
  queue: The name of the queue.

Errors: JQ001, 22023.

Example:
  select pgq_sql.pause_queue('emails');
  -- t
$comment$;
end if;

create or replace function promote(job_id bigint)
returns text
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  lane bigint;
  stamp timestamptz;
  state text;
begin
  perform _check_caller('promote');
  perform _apply_job_replacement(job_id);
  state := _job_state(job_id);
  while state = 'scheduled' loop
    lane := (select j.lane_id from job j where j.id = promote.job_id);
    stamp := _register_producer(lane);
    update job j
    set (run_at, resume_at) = (select * from _make_due(j.run_at, j.resume_at, stamp))
    where j.id = promote.job_id
      and j.lane_id = lane
      and j.lease_until is null
      and j.run_at < 'infinity'
      and j.run_at > stamp;
    if found then
      perform _notify_if_idle(_queue_of(lane));
      if _is_in_wait(job_id) then
        raise notice 'job % still waits', job_id
          using hint = 'It runs now and returns to its wait. Send a signal to end the wait.';
      end if;
      return 'promoted';
    end if;
    state := _job_state(job_id);
  end loop;
  return state;
end
$$;

comment on function promote is $comment$
Makes a job that is waiting for its run time or retry ready now.

Returns `promoted`, or the job's state if it was not scheduled: `ready`, `waiting`, `running`,
`suspended` or `gone`. A job with an expired lease counts as running until it is swept.

A wait or sleep does not end: the job runs and waits again, which a notice reports. `get_waits`
lists the signals that end it.

Arguments:
  job_id: The scheduled job.

Errors: 22023.

Example:
  select pgq_sql.reschedule(job_id => 2, delay => '1 hour');
  select pgq_sql.promote(job_id => 2);
  -- promoted
$comment$;

if current_setting('pgq_install.committed') = '0003' then
create or replace function purge_queue(queue text)
returns bigint
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  perform _check_caller('purge_queue');
  return _remove_jobs((_find_queue(queue)).id, running => false);
end
$$;
comment on function purge_queue is $comment$
Deletes all live jobs of a queue that are not running.

This includes jobs with an expired lease. The jobs are not kept as done or dead jobs. Returns the
number deleted.

Arguments:
  queue: The name of the queue.

Errors: JQ001, 22023.

Example:
  select pgq_sql.purge_queue('emails');
  -- 1
$comment$;
end if;

create or replace function release_dedup_key(queue text, dedup_key text)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  target_id bigint;
  released dedup;
begin
  perform _check_caller('release_dedup_key');
  target_id := (_find_queue(queue)).id;
  if dedup_key is null then
    raise exception 'dedup_key must not be null' using errcode = '22023';
  end if;
  -- This transaction's earlier replacements apply to the old holder, and its later ones do not.
  perform _apply_replacement(target_id, dedup_key);
  update replacement r
  set job_row = null
  where r.ctid = (select l.row_id from _last_replacement(target_id, dedup_key) l);

  delete from dedup d
  where d.queue_id = target_id and d.key = dedup_key collate "C"
  returning d.* into released;
  return coalesce(released.until > _now(), _can_run(released.job_id));
end
$$;

comment on function release_dedup_key is $comment$
Frees a dedup key and ends its window.

The next `enqueue` with the key inserts a job. The job that held the key is not changed. Returns
false if the key was not held.

Arguments:
  queue: The name of the queue.
  dedup_key: The key to free.

Errors: JQ001, 22023.

Example:
  select pgq_sql.enqueue('emails', dedup_key => 'digest:42', dedup_for => '1 day');
  select pgq_sql.release_dedup_key('emails', 'digest:42');
  -- t
$comment$;

if current_setting('pgq_install.committed') = '0003' then
create or replace function reprioritize(job_id bigint, priority integer)
returns text
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  lane bigint;
  before bigint;
  ordered boolean;
  linked boolean;
  stamp timestamptz;
begin
  perform _check_caller('reprioritize');
  perform _apply_job_replacement(job_id);
  if priority is null or priority not between -32768 and 32767 then
    raise exception 'priority is out of range'
      using errcode = '22023',
        detail = format('priority = %s', priority),
        hint = 'The range is -32768 to 32767; higher runs first.';
  end if;
  loop
    select _lane_id(_queue_of(j.lane_id), priority), j.lane_id, j.group_key is not null,
      coalesce(j.linked, false)
    into lane, before, ordered, linked
    from job j where j.id = reprioritize.job_id and j.lease_until is null;
    exit when lane is null or lane = before;
    stamp := _register_producer(lane);
    perform _add_lane(lane, ordered, linked);
    update job j
    set lane_id = lane,
      run_at = greatest(j.run_at, stamp),
      resume_at = case when j.turn = _turn_queued() then coalesce(j.resume_at, j.run_at)
        else j.resume_at end,
      turn = case when j.turn = _turn_queued() and j.run_at < 'infinity' then _turn_unparked()
        else j.turn end,
      awaited = j.awaited or j.turn is not null
    where j.id = reprioritize.job_id and j.lease_until is null and j.lane_id <> lane;
    if found then
      perform _notify_if_idle(_queue_of(lane));
      return 'reprioritized';
    end if;
  end loop;
  return _job_state(job_id);
end
$$;
comment on function reprioritize is $comment$
Changes the priority of a job that is not running.

A ready job goes behind the ready jobs of its new priority.

Returns `reprioritized`, or the job's state if nothing changed: `running`, `ready`, `scheduled`,
`waiting`, `suspended` or `gone`. A job with an expired lease counts as running until it is swept.

Arguments:
  job_id: The job to change.
  priority: The new priority, -32768 to 32767. Higher runs first.

Errors: 22023.

Example:
  select pgq_sql.reprioritize(job_id => 2, priority => 10);
  -- reprioritized
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function restore_job(job_id bigint)
returns text
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  ended done_job;
  target queue;
begin
  perform _check_caller('restore_job');
  select * into ended from done_job d where d.id = job_id and d.keep_until > _now() for update;
  if not found then
    select * into ended
    from done_job_legacy d where d.id = job_id and d.keep_until > _now()
    for update;
  end if;
  if not found then
    return _live_dead_or_gone(job_id);
  elsif ended.outcome = 'acked' then
    return 'done';
  end if;

  select * into target from queue q where q.id = ended.queue_id and q.current;
  if not found then
    raise exception 'cannot restore a job whose queue was dropped'
      using errcode = 'JQ001',
        detail = format('job %s', job_id),
        hint = 'Enqueue its payload into another queue.';
  end if;
  if ended.dedup_key is not null then
    if (_resolve_key(target, ended.dedup_key, false, windowed => false)).outcome = 'existing' then
      return 'duplicate';
    end if;
    perform _assign_key(target.id, ended.dedup_key, job_id, _now(), null);
  end if;
  perform _delete_done_job(job_id);
  return _insert_restored_job(ended);
end
$$;
comment on function restore_job is $comment$
Returns a cancelled job from `done_jobs` to its queue.

The job has the same id, settings and dedup key, and no attempts used. The function returns
`restored`, or `suspended` if the job had children or unmet dependencies. After `resume`, such a job
waits for them again only if `on_dead` had cancelled it. If the job that failed is still dead or
cancelled, the restored job is held, as with `on_dead => 'hold'`.

The other results change nothing: `duplicate` if another job holds the dedup key; `live`, `dead` or
`done` if the job is not cancelled; and `gone` if it is not stored.

Arguments:
  job_id: The cancelled job.

Errors: JQ001 (its queue was dropped), JQ003 (its parent has ended), 22023.

Example:
  select pgq_sql.cancel(job_id => 2);
  select pgq_sql.restore_job(job_id => 2);
  -- restored
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function resume(job_id bigint)
returns text
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  lane bigint;
  stamp timestamptz;
  state text := _job_state(job_id);
begin
  perform _check_caller('resume');
  while state = 'suspended' loop
    lane := (select j.lane_id from job j where j.id = resume.job_id);
    stamp := _register_producer(lane);
    update job j
    set run_at = greatest(j.resume_at, stamp),
      resume_at = case when j.turn is not null then j.resume_at end,
      turn = case when j.turn is not null then _turn_unparked() end,
      on_dead = case when j.waits_for is null then j.on_dead else 'run' end,
      waits_for = null,
      awaited = j.turn is not null or j.awaited
    where j.id = resume.job_id
      and j.lane_id = lane
      and j.run_at = 'infinity'
      and _is_parked(j.turn) is not true;
    if found then
      perform _notify_if_idle(_queue_of(lane));
      return 'resumed';
    end if;
    state := _job_state(job_id);
  end loop;
  return state;
end
$$;
comment on function resume is $comment$
Resumes a suspended job at its original run time, or now if that has passed.

Returns `resumed`, or the job's state if it was not suspended: `ready`, `scheduled`, `waiting`,
`running` or `gone`.

Arguments:
  job_id: The suspended job.

Errors: 22023.

Example:
  select pgq_sql.suspend(job_id => 2);
  select pgq_sql.resume(job_id => 2);
  -- resumed
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function resume_children(job_id bigint)
returns bigint
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set enable_hashjoin = off
set enable_mergejoin = off
set jit = off
as $$
#variable_conflict use_column
declare
  children bigint[];
begin
  perform _check_caller('resume_children');
  if resume_children.job_id is null then
    raise exception 'job_id must not be null' using errcode = '22023';
  end if;
  select array_agg(j.id order by j.id) into children
  from link l
  cross join lateral (select * from job x where x.id = l.on_id offset 0) j
  where l.job_id = resume_children.job_id
    and l.child
    and j.run_at = 'infinity' and _is_parked(j.turn) is not true;
  return (select count(*) from unnest(children) c (id) where resume(c.id) = 'resumed');
end
$$;
comment on function resume_children is $comment$
Resumes the suspended children of a job, including those suspended individually.

Returns the number resumed.

Arguments:
  job_id: The parent.

Errors: 22023.

Example:
  select pgq_sql.enqueue('emails', parent_id => 2);
  select pgq_sql.pause_children(job_id => 2);
  select pgq_sql.resume_children(job_id => 2);
  -- 1
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function resume_queue(queue text)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  target queue;
begin
  perform _check_caller('resume_queue');
  perform _lock_queue_table();
  target := _find_queue(queue);
  update queue q set paused = false where q.version = target.version and q.paused;
  if not found then
    return false;
  end if;
  perform _notify_if_idle(target.id);
  return true;
end
$$;
comment on function resume_queue is $comment$
Resumes a paused queue and notifies idle consumers.

Returns false if the queue was not paused.

Arguments:
  queue: The name of the queue.

Errors: JQ001, 22023.

Example:
  select pgq_sql.pause_queue('emails');
  select pgq_sql.resume_queue('emails');
  -- t
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function suspend(job_id bigint)
returns text
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  state text;
begin
  perform _check_caller('suspend');
  loop
    if _suspend_job(job_id) then
      return 'suspended';
    end if;
    state := _job_state(job_id);
    exit when state in ('suspended', 'running', 'gone');
  end loop;
  return state;
end
$$;
comment on function suspend is $comment$
Prevents a job from being claimed until `resume`.

The job can still expire. Returns `suspended` (also if it already was), `running` or `gone`. A job
with an expired lease counts as running until it is swept.

Arguments:
  job_id: The job to suspend.

Errors: 22023.

Example:
  select pgq_sql.suspend(job_id => 2);
  -- suspended
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _error_pattern(error text)
returns text
language sql
immutable
return nullif(rtrim(left(regexp_replace(
  left(split_part(ltrim(
    case when starts_with(error collate "C", 'Traceback (')
      then regexp_replace(error collate "C", E'^[^\n]*(<question mark>:\n [^\n]*)*\n', '')
      else error
    end, E' \r\n'), E'\n', 1), 1000),
  '[[:xdigit:]]{8}(<question mark>:-[[:xdigit:]]{4}){4}[[:xdigit:]]{8}|0x[[:xdigit:]]+'
    '|[[:<:]](<question mark>:[[:xdigit:]]{7,}|[a-f]*[0-9][a-f0-9]*)[[:>:]]'
    '|[[:alnum:]]*[0-9][[:alpha:]]+[0-9][[:alnum:]]*|[0-9]+(<question mark>:[.,][0-9]+)*',
  '#', 'g'), 200), E' \t\r'), '');
comment on function _error_pattern is 'Private: returns the message of an error, with # in place of ids and numbers.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _filter_sources(filter jsonb)
returns text[]
language sql
immutable
return case
  when filter ->> 'state' is null then '{job,dead_job,done_job,done_job_legacy}'::text[]
  else
    case when filter -> 'state' <question mark>| '{ready,scheduled,waiting,suspended,running}'
      then array['job'] end
    || case when filter -> 'state' <question mark> 'dead' then array['dead_job'] end
    || case when filter -> 'state' <question mark>| '{done,cancelled}'
      then array['done_job', 'done_job_legacy'] end
end;
comment on function _filter_sources is 'Private: returns the tables that can hold jobs in the states that a filter selects.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _matching_jobs(filter jsonb, after bigint, n integer)
returns table (job_id bigint, job_state text)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set jit = off
as $$
declare
  sources text[] := _filter_sources(filter);
  direction constant integer := _filter_direction(filter);
  last_id bigint := coalesce(after, 0);
  step integer := 250;
  whole_queue boolean := filter ->> 'queue' is not null;
  wanted integer := n;
  scan record;
  source text;
  parent constant bigint := (filter ->> 'parent_id')::bigint;
  indexed bigint[] := coalesce(
    _filter_ids(filter), _jobs_with_external_id(filter ->> 'external_id'));
  -- Matches from an index count towards n once the scan by id has passed them.
  ahead bigint[] := '{}'::bigint[];
begin
  if indexed is not null then
    return query
    select s.job_id, s.job_state
    from _scan_jobs(filter, indexed) s
    where s.matches and direction * s.job_id > direction * last_id;
    return;
  end if;
  if parent is not null and _linked_children(parent, 0, 1) <> '{}' then
    while n is null or wanted > 0 loop
      indexed := _linked_children(parent, last_id, step, direction);
      for job_id, job_state in
        select s.job_id, s.job_state from _scan_jobs(filter, indexed) s where s.matches
      loop
        wanted := wanted - 1;
        return next;
      end loop;
      last_id := indexed[step];
      exit when last_id is null;
    end loop;
    return;
  end if;
  while n is null
    or wanted > (select count(*) from unnest(ahead) i where direction * i <= direction * last_id)
  loop
    select count(*) < step as complete, direction * max(direction * s.job_id) as last_id,
      array_agg(s.job_id) filter (where s.matches and follows) as ids,
      array_agg(s.job_state) filter (where s.matches and follows) as states
    into scan
    from _scan_jobs(
      filter, after => case when not whole_queue then last_id end, n => step, sources => sources) s
    cross join lateral (select direction * s.job_id > direction * last_id) f (follows);
    if whole_queue and not scan.complete then
      whole_queue := false;
      continue;
    end if;
    return query select * from unnest(scan.ids, scan.states);
    wanted := wanted - coalesce(cardinality(scan.ids), 0);
    exit when scan.complete or wanted <= 0;
    last_id := scan.last_id;

    foreach source in array sources loop
      indexed := _search_payload_index(source, filter -> 'payload_has', step);
      if indexed is null and source = 'job' and filter ->> 'state' is not null then
        indexed := _search_state_index(filter, step);
      end if;
      continue when indexed is null or cardinality(indexed) = step;
      for job_id, job_state in
        select s.job_id, s.job_state
        from _scan_jobs(filter, indexed, sources => array[source]) s
        where s.matches and direction * s.job_id > direction * last_id
      loop
        ahead := ahead || job_id;
        return next;
      end loop;
      sources := array_remove(sources, source);
    end loop;
    step := least(2 * step, 1000000);
    whole_queue := filter ->> 'queue' is not null;
  end loop;
end
$$;
comment on function _matching_jobs is 'Private: returns the jobs after an id that match a filter, in no particular order. The result includes the first n by id, and can include others. A null n returns all.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _page_of_jobs(filter jsonb, after bigint, n integer)
returns setof all_jobs
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
set enable_hashjoin = off
set enable_mergejoin = off
as $$
declare
  direction constant integer := _filter_direction(filter);
  last_id bigint := case when direction < 0 and coalesce(after, 0) = 0
    then 9223372036854775807 else greatest(after, 0) end;
  wanted integer := n;
  ids bigint[];
  any_done boolean;
  listed integer;
begin
  if n is null or n < 0 then
    raise exception 'n must not be null or negative'
      using errcode = '22023', detail = format('n = %s', n);
  end if;
  -- This repeats only if a job has changed state or expired since the scan read the clock.
  while wanted > 0 loop
    select array_agg(m.job_id), direction * max(direction * m.job_id),
      bool_or(m.job_state in ('done', 'cancelled'))
    into ids, last_id, any_done
    from (
      select * from _matching_jobs(filter, last_id, wanted) x
      order by direction * x.job_id
      limit wanted
    ) m;
    exit when ids is null;
    return query
    select a.*
    from all_jobs a
    where a.job_id = any (ids)
      and (filter ->> 'state' is null or filter -> 'state' <question mark> a.state)
      -- retry_backoff is a null constant for done jobs, so a page without any skips history.
      and (a.retry_backoff is not null or any_done)
    order by direction * a.job_id;
    get diagnostics listed = row_count;
    exit when cardinality(ids) < wanted;
    wanted := wanted - listed;
  end loop;
end
$$;
comment on function _page_of_jobs is 'Private: returns the first n jobs after an id that match a filter, in id order or its reverse.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _scan_dead_letters(queue_id bigint, bound integer)
returns table (id bigint, origin text, reason text, error text, dead_at timestamptz, exact boolean)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
begin
  return query
  select x.id, case when p.schema = 'pgq_sql.dead-letter.v1' then p.queue end, p.reason, p.error,
    x.enqueued_at, count(*) over () < bound
  from (
    select j.*
    from (
      select distinct i.id from lane i
      where i.id between _first_lane(queue_id) and _last_lane(queue_id)
    ) l
    left join _watermark(l.id) m on m.tail <= clock
    cross join lateral (
      select r.id, r.enqueued_at, r.payload
      from job r
      where r.lane_id = l.id and r.lane_id > 0 and r.run_at >= coalesce(m.tail, '-infinity')
      order by r.run_at desc, r.id desc
      limit bound
    ) j
    limit bound
  ) x
  cross join jsonb_to_record(case when jsonb_typeof(x.payload) = 'object' then x.payload end)
    p (schema text, queue text, reason text, error text);
end
$$;
comment on function _scan_dead_letters is 'Private: reads up to `bound` live jobs of a dead-letter queue, latest first.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _scan_jobs(
  filter jsonb,
  ids bigint[] default null,
  after bigint default null,
  n integer default null,
  sources text[] default null
)
returns table (job_id bigint, job_state text, matches boolean)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set enable_sort = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  above constant bigint := case _filter_direction(filter) when 1 then after end;
  below constant bigint := case _filter_direction(filter) when -1 then after end;
  queue_name constant text := filter ->> 'queue';
  queue_ids constant bigint[] := _queue_ids(queue_name);
  only_sources constant text[] := coalesce(sources, _filter_sources(filter));
  states constant jsonb := nullif(filter -> 'state', 'null');
  payload_has constant jsonb := filter -> 'payload_has';
  headers_has constant jsonb := filter -> 'headers_has';
  error_has constant text := filter ->> 'error_has';
  only_ids constant bigint[] := _jobs_with_external_id(filter ->> 'external_id');
  listed_ids constant bigint[] := _filter_ids(filter);
  only_parent constant bigint := (filter ->> 'parent_id')::bigint;
  only_pattern constant text := filter ->> 'error_pattern';
  only_reason constant text := filter ->> 'reason';
  only_task constant jsonb := filter -> 'task';
  only_group constant text := filter ->> 'group_key';
  only_worker constant text := filter ->> 'worker';
  older_than constant interval := _fixed_interval((filter ->> 'older_than')::interval);
  newer_than constant interval := _fixed_interval((filter ->> 'newer_than')::interval);
begin
  return query
  with stored as not materialized (
    select 'job' as source, j.id, _queue_of(j.lane_id) as queue_id, j.lane_id, true as visible,
      case
        when j.lease_until > clock then 'running'
        when _is_parked(j.turn) then 'waiting'
        when j.run_at = 'infinity' then 'suspended'
        when j.run_at > clock then 'scheduled'
        else 'ready'
      end as state,
      j.worker, j.payload, j.headers, j.last_error, j.group_key, j.enqueued_at, j.parent_id,
      null as reason
    from job j
    union all
    select 'dead_job', d.id, d.queue_id, null, true, 'dead',
      d.worker, d.payload, d.headers, d.error, d.group_key, d.enqueued_at, d.parent_id, d.reason
    from dead_job d
    union all
    select d.source, d.id, d.queue_id, null, d.keep_until > clock,
      case d.outcome when 'acked' then 'done' else d.outcome end,
      d.worker, d.payload, d.headers, d.last_error, d.group_key, d.enqueued_at, d.parent_id, null
    from (
      select 'done_job' as source, * from done_job
      union all
      select 'done_job_legacy', * from done_job_legacy
    ) d
  ),
  selected as not materialized (
    select s.* from stored s where s.source = any (only_sources)
  ),
  scanned as (
    select s.* from selected s where ids is not null and s.id = any (ids)
    union all
    (select s.* from selected s where above is not null and s.id > above order by s.id limit n)
    union all
    (select s.* from selected s where below is not null and s.id < below order by s.id desc limit n)
    union all
    (select x.*
      from unnest(queue_ids) q (id)
      cross join lateral (
        select s.* from selected s
        where case s.source
          when 'job' then
            s.lane_id between _first_lane(q.id) and _last_lane(q.id) and s.lane_id > 0
          else s.queue_id = q.id
        end
        offset 0
      ) x
      where after is null and ids is null
      limit n)
  )
  select s.id, s.state,
    s.visible
      and (queue_name is null or s.queue_id = any (queue_ids))
      and (states is null or states <question mark> s.state)
      and (only_worker is null or s.worker = only_worker)
      and (only_group is null or s.group_key = only_group collate "C")
      and (older_than is null or clock - s.enqueued_at >= older_than)
      and (newer_than is null or clock - s.enqueued_at < newer_than)
      and (error_has is null or strpos(s.last_error, error_has) > 0
        or s.payload ->> 'schema' = 'pgq_sql.dead-letter.v1'
          and strpos(s.payload ->> 'error', error_has) > 0)
      and (only_ids is null or s.id = any (only_ids))
      and (listed_ids is null or s.id = any (listed_ids))
      and (only_parent is null or s.parent_id = only_parent)
      and (only_task is null or only_task = coalesce(s.headers -> 'task',
        case s.payload ->> 'schema'
          when 'pgq_sql.dead-letter.v1' then s.payload -> 'headers' -> 'task'
        end))
      and (headers_has is null or s.headers @> headers_has)
      and (payload_has is null or s.payload @> payload_has)
      and (only_reason is null or only_reason = case
        when s.source = 'job' and _is_dead_letter(s.payload) then s.payload ->> 'reason'
        else s.reason
      end)
      -- This comes last, because it costs the most.
      and (only_pattern is null or case
        when s.source = 'dead_job' then only_pattern = coalesce(_error_pattern(s.last_error), '')
        when s.source = 'job' and _is_dead_letter(s.payload)
          then only_pattern = coalesce(_error_pattern(s.payload ->> 'error'), '')
        else false
      end)
  from scanned s;
end
$$;
comment on function _scan_jobs is 'Private: reads up to n live, dead and done jobs, and tests each against a filter.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _search_payload_index(source text, payload_has jsonb, n integer)
returns bigint[]
language plpgsql
stable
strict
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = on
set jit = off
set gin_fuzzy_search_limit = 0
as $$
begin
  if not exists (
    select
    from pg_index i
    cross join unnest(i.indkey::smallint[], i.indclass::oid[]) k (attnum, opclass)
    join pg_attribute a on a.attrelid = source::regclass and a.attnum = k.attnum
    join pg_opclass c on c.oid = k.opclass
    join pg_am m on m.oid = c.opcmethod
    where i.indrelid = source::regclass and i.indisvalid and i.indpred is null
      and a.attname = 'payload' and m.amname = 'gin')
  then
    return null;
  elsif source = 'job' then
    return array(select j.id from job j where j.payload @> payload_has limit n);
  elsif source = 'dead_job' then
    return array(select d.id from dead_job d where d.payload @> payload_has limit n);
  elsif source = 'done_job' then
    return array(select d.id from done_job d where d.payload @> payload_has limit n);
  end if;
  return null;
end
$$;
comment on function _search_payload_index is 'Private: returns the ids of up to n jobs of one table whose payload contains a value. Returns null unless the user has created a GIN index on that table''s payload.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _search_state_index(filter jsonb, n integer)
returns bigint[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  states constant jsonb := filter -> 'state';
  queue_ids constant bigint[] := _queue_ids(filter ->> 'queue');
  first_lane bigint;
  last_lane bigint;
  ids bigint[] := '{}'::bigint[];
  earliest constant timestamptz := case when states <question mark>| '{ready,running}' then '-infinity'
    when states <question mark> 'scheduled' then _now() else 'infinity' end;
  latest constant timestamptz := case when states <question mark>| '{waiting,suspended}' then 'infinity'
    when states <question mark> 'scheduled' then '294276-01-01 UTC' else _now() end;
begin
  for first_lane, last_lane in
    select _first_lane(q.id), _last_lane(q.id) from unnest(queue_ids) q (id)
    union all
    select 1, 9223372036854775807 where filter ->> 'queue' is null
  loop
    ids := ids || array(
      with recursive lanes (id) as (
        (
          select j.lane_id from job j
          where j.lane_id between first_lane and last_lane and j.lane_id > 0
          order by j.lane_id desc limit 1
        )
        union all
        select (
          select j.lane_id from job j
          where j.lane_id >= first_lane and j.lane_id < l.id and j.lane_id > 0
          order by j.lane_id desc limit 1)
        from lanes l where l.id is not null
      )
      select x.id
      from lanes l
      cross join lateral (
        select j.id from job j
        where j.lane_id = l.id and j.lane_id > 0 and j.run_at between earliest and latest
        offset 0
      ) x
      limit n - cardinality(ids));
  end loop;
  return ids;
end
$$;
comment on function _search_state_index is 'Private: returns the ids of up to n live jobs whose run_at fits a filter''s states.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function child_counts(job_ids bigint[])
returns table (job_id bigint, total bigint, unfinished bigint, suspended bigint, dead bigint)
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set enable_hashjoin = off
set enable_mergejoin = off
set jit = off
as $$
#variable_conflict use_column
begin
  if job_ids is null then
    raise exception 'job_ids must not be null' using errcode = '22023';
  end if;
  return query
  select l.job_id, count(*), count(*) filter (where l.outcome is null),
    count(*) filter (where j.run_at = 'infinity' and _is_parked(j.turn) is not true),
    count(*) filter (where l.outcome = 'dead')
  from link l
  left join lateral (
    select x.run_at, x.turn from job x where x.id = l.on_id offset 0
  ) j on l.outcome is null
  where l.job_id = any (job_ids) and l.child
  group by l.job_id
  order by l.job_id;
end
$$;
comment on function child_counts is $comment$
Counts the children of jobs by state.

Returns one row for each given job that has children. `unfinished` includes suspended children.

Arguments:
  job_ids: The parents.

Errors: 22023.

Example:
  select pgq_sql.enqueue('emails', parent_id => 2);
  select job_id, total, unfinished from pgq_sql.child_counts(array[1, 2]);
  -- 2 | 1 | 1
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function count_dead_by_error(queue text default null, bound integer default 1000)
returns table (
  origin text,
  dead_letter_queue text,
  reason text,
  pattern text,
  count bigint,
  first_dead_at timestamptz,
  last_dead_at timestamptz,
  job_id bigint,
  exact boolean
)
language plpgsql
stable
security definer
set search_path from current
as $$
begin
  return query
  select * from _count_by_error(jsonb_strip_nulls(jsonb_build_object('queue', queue)), bound);
end
$$;
comment on function count_dead_by_error is $comment$
Counts dead jobs by their last error, most frequent first.

Returns one row for each `origin`, `reason` and `pattern`. `origin` is the queue in which the jobs
died. `pattern` is the message of the last error, with `#` for ids and numbers, and `job_id` is an
example. Rows with a `dead_letter_queue` count the dead letters there.

Arguments:
  queue: An origin or a dead-letter queue. Null means all queues.
  bound: How many of the latest dead jobs of each queue, and jobs of each dead-letter queue, to
    read. At least 1. At this limit, `count` is a lower bound and `exact` is false.

Errors: JQ001, 22023.

Example:
  select pgq_sql.dead_letter_job(job_id => 2, error => 'no user 42');
  select origin, count from pgq_sql.count_dead_by_error('emails') where pattern = 'no user #';
  -- emails | 1
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function count_dead_letters(queue text default null, bound integer default 1000)
returns table (origin text, dead_letter_queue text, count bigint, exact boolean)
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  target constant queue := case when queue is not null then _find_queue(queue) end;
begin
  perform _check_bound(bound);
  return query
  select o.name, (select q.name from queue q where q.id = d.id and q.current),
    coalesce((c.counts -> o.name)::bigint, 0), c.exact is not false
  from (
    select q.dead_letter_queue_id as id, array_agg(q.name) as names
    from (
      select * from queue v
      where v.id between coalesce(target.id, 0) and coalesce(target.id, 9223372036854775807)
      offset 0
    ) q
    where q.current and q.dead_letter_queue_id is not null
    group by 1
  ) d
  cross join lateral (
    select jsonb_object_agg(x.origin, x.count) filter (where x.origin is not null) as counts,
      bool_and(x.exact) as exact
    from (select l.origin, l.exact, count(*) from _scan_dead_letters(d.id, bound) l group by 1, 2) x
  ) c
  cross join unnest(d.names) o (name)
  order by 1;
end
$$;
comment on function count_dead_letters is $comment$
Counts each queue's dead letters that are live jobs in its dead-letter queue.

Returns one row for each queue that has a dead-letter queue. `origin` is the name of the queue.

Arguments:
  queue: The origin to count. Null means all queues.
  bound: How many jobs of each dead-letter queue to read, at least 1. At this limit, `count` is a
    lower bound and `exact` is false.

Errors: JQ001, 22023.

Example:
  select pgq_sql.create_queue('failures');
  select pgq_sql.alter_queue('emails', dead_letter_queue => 'failures');
  select pgq_sql.dead_letter_job(job_id => 2);
  select origin, dead_letter_queue, count from pgq_sql.count_dead_letters();
  -- emails | failures | 1
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function count_jobs(queue text default null, state text default null)
returns setof job_count
language plpgsql
stable
security definer
set search_path from current
set jit = off
as $$
begin
  perform _check_filter(count_jobs.queue, count_jobs.state);
  if count_jobs.queue is null then
    return query
    select a.queue, a.state, count(*)
    from all_jobs a
    where count_jobs.state is null or a.state = count_jobs.state
    group by a.queue, a.state
    order by a.queue, a.state;
  else
    return query
    select count_jobs.queue, s.job_state, count(*)
    from _scan_jobs(jsonb_build_object('queue', queue, 'state', state)) s
    where s.matches
    group by s.job_state
    order by s.job_state;
  end if;
end
$$;
comment on function count_jobs is $comment$
Returns the exact number of jobs for each queue and state that has any.

It reads every job that it counts, so use `queue_stats` for frequent polling.

Arguments:
  queue: The queue to count. Null means all queues.
  state: `ready`, `scheduled`, `waiting`, `suspended`, `running`, `dead`, `done` or `cancelled`.
    Null means all states.

Errors: JQ001, 22023.

Example:
  select * from pgq_sql.count_jobs('emails', state => 'ready');
  -- emails | ready | 1
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function count_matching(filter jsonb, bound integer default null)
returns bigint
language plpgsql
stable
security definer
set search_path from current
as $$
begin
  perform _check_job_filter(filter);
  if bound < 0 then
    raise exception 'bound must not be negative'
      using errcode = '22023', detail = format('bound = %s', bound);
  end if;
  return (select least(count(*), bound) from _matching_jobs(filter, 0, bound));
end
$$;
comment on function count_matching is $comment$
Returns the number of jobs that match a filter.

Arguments:
  filter: A JSON object, as in `find_jobs`.
  bound: The number at which to stop counting, at least 0. Null means no limit.

Errors: JQ001, JQ005, 22023.

Example:
  select pgq_sql.count_matching('{"queue": "emails", "state": ["ready", "running"]}');
  -- 2
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function find_jobs(filter jsonb, after bigint default 0, n integer default 100)
returns setof all_jobs
language plpgsql
stable
security definer
set search_path from current
as $$
begin
  if jsonb_typeof(filter) = 'object' and filter <question mark> 'order' then
    perform _check_job_filter(filter - 'order');
    if filter -> 'order' not in ('"ascending"', '"descending"') then
      raise exception 'order must be ascending or descending'
        using errcode = '22023', detail = format('order = %s', left(filter ->> 'order', 200));
    end if;
  else
    perform _check_job_filter(filter);
  end if;
  return query select * from _page_of_jobs(filter, after, n);
end
$$;
comment on function find_jobs is $comment$
Returns a page of the rows of `all_jobs` that match a filter, in id order.

A job matches if it meets every key of the filter. Unknown keys and null values are rejected.

- `queue`, `group_key`, `worker`, `parent_id`, `external_id`: The job has this value.
- `state`: One state or an array of states.
- `ids`: An array of at most 1,000 job ids.
- `task`: The header of that name, or a dead letter's original one.
- `payload_has`, `headers_has`: JSON that the payload or the headers contain, tested with `@>`.
- `error_has`: A substring of the last error, or of a dead letter's original error.
- `error_pattern`, `reason`: Those of a dead job or dead letter, as `count_dead_by_error` returns
  them. The empty pattern stands for null.
- `older_than`, `newer_than`: An interval since the job was enqueued.

Only this function also accepts the key `order`, which is `ascending` (the default) or `descending`.

Arguments:
  filter: A JSON object with any of the keys above.
  after: The last id of the previous page, or 0 for the first page. The page has greater ids, or
    lesser ones in descending order.
  n: The maximum number of rows, at least 0.

Errors: JQ001, JQ005, 22023.

Example:
  select job_id, state from pgq_sql.find_jobs('{"queue": "emails", "order": "descending"}', n => 1);
  -- 4 | done
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function get_external_ids(job_id bigint)
returns text[]
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
begin
  if job_id is null then
    raise exception 'job_id must not be null' using errcode = '22023';
  end if;
  return array(
    select e.external_id
    from (
      select distinct x.queue_id, x.external_id
      from job_external_id x
      -- An id can name the job through one that it succeeds; see _external_id_holder.
      where x.job_id = any (job_id || array(
        select f.failed_job_id from job_error f where f.job_id = job_id))
      offset 0
    ) e
    where _external_id_holder(e.queue_id, e.external_id) = job_id
    order by 1);
end
$$;
comment on function get_external_ids is $comment$
Returns the external ids of a stored job, sorted.

A job has several if calls with different external ids shared its dedup key.

Arguments:
  job_id: The job to look up.

Errors: 22023.

Example:
  select job_id from pgq_sql.enqueue('emails', options => '{"external_id": "order-42"}');
  -- 5
  select pgq_sql.get_external_ids(job_id => 5);
  -- {order-42}
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function get_job(job_id bigint)
returns setof all_jobs
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set enable_hashjoin = off
set enable_mergejoin = off
set jit = off
as $$
begin
  if job_id is null then
    raise exception 'job_id must not be null' using errcode = '22023';
  end if;
  return query select a.* from all_jobs a where a.job_id = get_job.job_id;
end
$$;
comment on function get_job is $comment$
Returns a live, dead or done job as a row of `all_jobs`.

Returns no row if the job is no longer stored. The job's options include the queue's defaults. Retry
options are not kept for done jobs.

Arguments:
  job_id: The job to look up.

Errors: 22023.

Example:
  select queue, state, worker from pgq_sql.get_job(job_id => 1);
  -- emails | running | worker-1
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function get_job_by_external_id(queue text, external_id text)
returns setof all_jobs
language plpgsql
stable
security definer
set search_path from current
as $$
declare
  holder constant bigint := _external_id_holder((_find_queue(queue)).id, external_id);
begin
  if external_id is null then
    raise exception 'external_id must not be null' using errcode = '22023';
  elsif holder is not null then
    return query select * from get_job(holder);
  end if;
end
$$;
comment on function get_job_by_external_id is $comment$
Returns the live, dead or done job that has an external id, as `get_job` does.

If the job went to a dead-letter queue, returns its dead letter, and after `redrive_queue` the new
job.

Arguments:
  queue: The queue into which the job was enqueued.
  external_id: The option `external_id` that was passed to `enqueue`.

Errors: JQ001, 22023.

Example:
  select pgq_sql.enqueue('emails', options => '{"external_id": "order-42"}');
  select state from pgq_sql.get_job_by_external_id('emails', 'order-42');
  -- ready
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function get_job_errors(job_id bigint)
returns setof job_errors
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set enable_hashjoin = off
set enable_mergejoin = off
set jit = off
as $$
declare
  holder bigint;
begin
  if job_id is null then
    raise exception 'job_id must not be null' using errcode = '22023';
  end if;
  select coalesce(max(x.job_id), get_job_errors.job_id) into holder
  from (
    select e.job_id from job_error e
    where e.failed_job_id = get_job_errors.job_id and e.failed_job_id <> e.job_id
    offset 0
  ) x;
  return query select e.* from job_errors e where e.job_id = holder order by e.number;
end
$$;
comment on function get_job_errors is $comment$
Returns the rows of `job_errors` for a job, oldest first.

If the job failed and went to a dead-letter queue, returns those of its dead letter, or of the job
that replayed the dead letter.

Arguments:
  job_id: The job to look up.

Errors: 22023.

Example:
  select pgq_sql.retry(job_id => 1, token => 1, error => 'connection refused');
  select attempt, error from pgq_sql.get_job_errors(job_id => 1);
  -- 1 | connection refused
$comment$;
end if;

create or replace function get_result(job_id bigint)
returns table (state text, kept boolean, result jsonb, reason text, error text, letter_id bigint)
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  select 'live', j.keep_done is not null into state, kept from job j where j.id = get_result.job_id;
  if found then
    return next;
    return;
  end if;
  return query
  select a.state, a.state <> 'done' or a.result is not null, a.result, a.reason,
    case a.state
      when 'dead' then a.last_error
      when 'cancelled' then (
        select d.restore_data ->> 'cause' from done_job d where d.id = a.job_id limit 1)
    end,
    null::bigint
  from get_job(get_result.job_id) a;
  if found then
    return;
  end if;
  return query
  select 'dead', true, null::jsonb, l.payload ->> 'reason',
    case when l.job_id is null then x.error else l.payload ->> 'error' end, l.job_id
  from (
    select e.job_id, e.number, e.error from job_error e
    where e.failed_job_id = get_result.job_id and e.failed_job_id <> e.job_id
    offset 0
  ) x
  left join lateral get_job(x.job_id) l on l.payload ->> 'schema' = 'pgq_sql.dead-letter.v1'
  order by x.job_id, x.number desc
  limit 1;
end
$$;

comment on function get_result is $comment$
Returns whether and how a job has ended, or no row if it is not stored.

`state` is `live`, `done`, `cancelled` or `dead`. A done job has `result`, and a dead job has
`reason` and `error`. A job that went to a dead-letter queue is dead, and has `reason` and
`letter_id` while its dead letter is stored. If `on_dead` has cancelled a job, its `error` names the
job that failed and that job's error.

`kept` is false for a live job without `keep_done`, whose result will be discarded, and for a done
job that was acked without a result.

Arguments:
  job_id: The job to look up.

Errors: 22023.

Example:
  select state, result from pgq_sql.get_result(job_id => 4);
  -- done | {"sent": true}
$comment$;

if current_setting('pgq_install.committed') = '0003' then
create or replace function list_jobs(
  queue text default null,
  state text default null,
  worker text default null,
  payload_has jsonb default null,
  after bigint default 0,
  n integer default 100
)
returns setof all_jobs
language plpgsql
stable
security definer
set search_path from current
as $$
declare
  filter jsonb := jsonb_build_object('queue', queue, 'state', state, 'worker', worker);
begin
  perform _check_filter(queue, state);
  if payload_has is not null then
    filter := filter || jsonb_build_object('payload_has', payload_has);
  end if;
  return query select * from _page_of_jobs(filter, after, n);
end
$$;
comment on function list_jobs is $comment$
Returns a page of the rows of `all_jobs`, in id order.

`find_jobs` accepts more conditions.

Arguments:
  queue: The queue of the jobs. Null means any queue.
  state: The state of the jobs, as in `count_jobs`. Null means any state.
  worker: The worker label of the jobs. Null matches every job.
  payload_has: JSON that the payload contains, tested with `@>`. Null means any payload.
  after: Only jobs with a greater id are returned. Pass the last id of the previous page.
  n: The maximum number of rows, at least 0.

Errors: JQ001, 22023.

Example:
  select job_id, worker from pgq_sql.list_jobs('emails', state => 'running');
  -- 1 | worker-1
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function min_client_version()
returns text
language plpgsql
immutable
security definer
set search_path from current
as $$
begin
  return '0.1.0';
end
$$;
comment on function min_client_version is $comment$
Returns the oldest version of the Python package whose calls this schema supports.

Example:
  select pgq_sql.min_client_version();
  -- 0.1.0
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function queue_stats(queue text, bound integer default 10000)
returns queue_state
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  target constant queue := _find_queue(queue_stats.queue);
  clock constant timestamptz := _now();
  limited constant boolean := (select * from _has_group_limits(target.id));
  lane bigint;
  tail timestamptz;
  counts record;
  due record;
  postponed bigint := 0::bigint;
  oldest timestamptz;
  stats queue_state;
begin
  perform _check_bound(bound);
  stats.queue := target.name;
  stats.paused := target.paused;
  stats.ready := 0;
  stats.scheduled := 0;
  stats.waiting := 0;
  stats.suspended := 0;
  stats.running := 0;
  stats.exact := true;
  for lane, tail in
    select l.id, m.tail
    from (
      select distinct i.id from lane i
      where i.id between _first_lane(target.id) and _last_lane(target.id)
    ) l
    left join _watermark(l.id) m on m.tail <= clock
  loop
    select count(*) as total, count(x.since) filter (where x.free) as ready,
      min(x.since) filter (where x.free) as oldest
    into counts
    from (
      select coalesce(j.lease_until, j.run_at) as since,
        j.lease_until is null or j.lease_until <= clock as free
      from job j
      where j.lane_id = lane
        and j.lane_id > 0
        and j.run_at between coalesce(tail, '-infinity') and clock
      order by j.run_at, j.id
      limit bound
    ) x;
    stats.running := stats.running + counts.total - counts.ready;
    if limited then
      due := _ready_in_lane(target, lane, counts.ready, clock);
      stats.ready := stats.ready + due.ready;
      stats.waiting := stats.waiting + due.held;
      oldest := least(oldest, due.oldest);
    else
      stats.ready := stats.ready + counts.ready;
      oldest := least(oldest, counts.oldest);
    end if;
    stats.exact := stats.exact and counts.total < bound;

    select count(*) as total into counts
    from (
      select from job j
      where j.lane_id = lane and j.lane_id > 0 and j.run_at > clock and j.run_at < 'infinity'
      limit bound
    ) x;
    if limited then
      select count(*) into postponed
      from (
        select j.id, j.group_key, j.run_at from job j
        where j.lane_id = lane and j.lane_id > 0 and j.run_at > clock and j.run_at < 'infinity'
        order by j.run_at, j.id
        limit bound
      ) x
      where x.group_key is not null
        and (select * from _is_postponed(target.id, x.group_key, x.run_at, x.id));
    end if;
    stats.scheduled := stats.scheduled + counts.total - postponed;
    stats.waiting := stats.waiting + postponed;
    stats.exact := stats.exact and counts.total < bound;

    select count(*) as total, count(*) filter (where _is_parked(x.turn)) as waiting into counts
    from (
      select j.turn from job j
      where j.lane_id = lane and j.lane_id > 0 and j.run_at = 'infinity'
      limit bound
    ) x;
    stats.waiting := stats.waiting + counts.waiting;
    stats.suspended := stats.suspended + counts.total - counts.waiting;
    stats.exact := stats.exact and counts.total < bound;
  end loop;

  select count(*), count(*) filter (where x.dead_at > clock - interval '1 minute')
  into stats.dead, stats.dead_last_minute
  from (
    select d.dead_at
    from unnest(_queue_ids(target.name)) q (id)
    cross join lateral (
      select r.dead_at from dead_job r where r.queue_id = q.id order by r.dead_at desc limit bound
    ) d
    limit bound
  ) x;
  if target.keep_done is not null then
    select count(*) into stats.done_last_minute
    from (
      select from (table done_job union all table done_job_legacy) d
      where d.queue_id = target.id and d.done_at > clock - interval '1 minute'
      limit bound
    ) x;
  end if;
  stats.exact := stats.exact and stats.dead < bound and coalesce(stats.done_last_minute, 0) < bound;
  stats.oldest_ready := clock - oldest;
  return stats;
end
$$;
comment on function queue_stats is $comment$
Returns the statistics of a queue as one row of `queue_state`.

Jobs that wait for the end of a group's pause or for its rate count as waiting. Use
`count_dead_letters` for the jobs that went to a dead-letter queue.

Arguments:
  queue: The name of the queue.
  bound: How many rows each count may read per priority, at least 1. A count that reaches this limit
    is a lower bound, and `exact` is then false.

Errors: JQ001, 22023.

Example:
  select ready, running, dead, exact from pgq_sql.queue_stats('emails');
  -- 1 | 1 | 1 | t
$comment$;
end if;

create or replace function schema_version()
returns text
language plpgsql
immutable
security definer
set search_path from current
as $$
begin
  return '0004';
end
$$;

comment on function schema_version is $comment$
Returns the installed release of the schema.

Example:
  select pgq_sql.schema_version();
  -- 0004
$comment$;

if current_setting('pgq_install.committed') = '0003' then
create or replace function shard_number()
returns integer
language plpgsql
stable
security definer
set search_path from current
as $$
begin
  return (
    select (s.seqmin >> 46)::integer from pg_sequence s where s.seqrelid = 'job_id_seq'::regclass);
end
$$;
comment on function shard_number is $comment$
Returns the shard number of this installation.

It is 0 unless `set_shard` has changed it, and equals `job_id >> 46` for each job of the
installation.

Example:
  select pgq_sql.shard_number();
  -- 0
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _add_to_series(queue_id bigint, clock timestamptz, figures jsonb)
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
  target tid;
begin
  select m.ctid into target
  from queue_minute m
  where m.minute = this_minute and m.queue_id = _add_to_series.queue_id
  limit 1
  for update skip locked;
  if not found then
    delete from queue_minute m
    where m.ctid = any (array(
      select o.ctid from queue_minute o
      where o.minute < this_minute - interval '25 hours'
      order by o.minute desc
      limit 1000
      for update skip locked));
    insert into queue_minute (minute, queue_id) values (this_minute, _add_to_series.queue_id)
    returning ctid into target;
  end if;
  update queue_minute m
  set completed = m.completed + coalesce(figures['completed']::bigint, 0),
    retried = m.retried + coalesce(figures['retried']::bigint, 0),
    dead = m.dead + coalesce(figures['dead']::bigint, 0),
    waits = m.waits + coalesce(figures['waits']::bigint, 0),
    wait_seconds = m.wait_seconds + coalesce(round(figures['wait_seconds']::numeric, 9), 0),
    runs = m.runs + coalesce(figures['runs']::bigint, 0),
    run_seconds = m.run_seconds + coalesce(round(figures['run_seconds']::numeric, 9), 0),
    max_wait_seconds = greatest(m.max_wait_seconds, round(figures['max_wait_seconds']::numeric, 6)),
    max_run_seconds = greatest(m.max_run_seconds, round(figures['max_run_seconds']::numeric, 6)),
    backlog = greatest(m.backlog, figures['backlog']::bigint),
    oldest_ready = greatest(m.oldest_ready, (figures ->> 'oldest_ready')::interval)
  where m.ctid = target;
end
$$;
comment on function _add_to_series is 'Private: adds figures to a queue''s time series. Their keys are columns of queue_minute.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _backlog(
  queue_id bigint,
  bound integer,
  clock timestamptz,
  out backlog bigint,
  out oldest_ready interval
)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  if (select * from _has_group_limits(queue_id)) then
    select coalesce(sum(least(r.ready, bound)), 0)::bigint, clock - min(r.oldest)
    into backlog, oldest_ready
    from queue q
    cross join (
      select distinct i.id from lane i
      where i.id between _first_lane(queue_id) and _last_lane(queue_id)
    ) l
    cross join lateral _ready_in_lane(q, l.id, bound + 1000::bigint, clock) r
    where q.id = queue_id and q.current;
    return;
  end if;
  select count(*), clock - min(r.since) into backlog, oldest_ready
  from _ready_jobs(queue_id, bound, clock) r;
end
$$;
comment on function _backlog is 'Private: counts a queue''s ready jobs, up to `bound` per lane, and returns the age of the oldest.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_counts(counts jsonb)
returns void
language plpgsql
immutable
set search_path from current
as $$
declare
  integers constant text[] := array['completed', 'retried', 'dead', 'waits', 'runs'];
  known constant text[] :=
    integers || array['wait_seconds', 'max_wait_seconds', 'run_seconds', 'max_run_seconds'];
  figure record;
begin
  if jsonb_typeof(counts) <> 'object' or counts @<question mark> 'strict $.* <question mark> (@.type() != "object")' then
    raise exception 'counts must be a JSON object with an object for each queue'
      using errcode = '22023', hint = 'For example {"mail": {"completed": 3}}.';
  end if;
  for figure in select f.key, f.value from jsonb_each(counts) q, jsonb_each(q.value) f loop
    if figure.key <> all (known) then
      raise exception 'counts has the unknown key "%"', left(figure.key, 50)
        using errcode = '22023', hint = 'The keys are ' || array_to_string(known, ', ') || '.';
    elsif not _is_number_between(figure.value, 0, 1e15, whole => figure.key = any (integers)) then
      raise exception 'counts has % = %, which must be % from 0 to 1e15',
        figure.key, left(figure.value::text, 50),
        case when figure.key = any (integers) then 'an integer' else 'a number' end
        using errcode = '22023';
    end if;
  end loop;
end
$$;
comment on function _check_counts is 'Private: validates `counts` of report_worker.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _sample_queues()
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
  clock constant timestamptz := _now();
  this_minute constant timestamptz := date_bin('1 minute', clock, 'epoch');
  last_id bigint;
  next_id bigint;
  sample record;
  jobs bigint := 0::bigint;
begin
  if exists (select from queue_minute m where m.minute = this_minute and m.queue_id = 0)
    or not pg_try_advisory_xact_lock(
      hashfloat8extended(date_part('epoch', this_minute), 'queue_minute'::regclass::bigint))
  then
    return;
  end if;
  select coalesce(-min(m.queue_id), 0) into last_id
  from queue_minute m where m.minute = this_minute and m.queue_id < 0;
  for sampled in 0..1000 loop
    select q.id into next_id from queue q where q.id > last_id and q.current order by q.id limit 1;
    exit when next_id is null or sampled = 1000 or jobs >= 1000000;
    last_id := next_id;
    sample := _backlog(last_id, 100000, clock);
    if sample.backlog > 0 then
      perform _add_to_series(last_id, clock, to_jsonb(sample));
      jobs := jobs + sample.backlog;
    end if;
  end loop;
  perform _add_to_series(
    case when next_id is null then 0 else -last_id end, clock, '{"backlog": 0}');
  delete from worker_report w
  where w.instance = any (array(
    select o.instance from worker_report o
    where o.last_seen_at < clock - case when o.stopped then interval '1 hour' else '24 hours' end
    limit 1000
    for update skip locked));
end
$$;
comment on function _sample_queues is 'Private: records the backlog of every queue and deletes old workers, once per minute.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _seconds(seconds double precision)
returns interval
language sql
immutable
return make_interval(secs => float8smaller(seconds, 1e12));
comment on function _seconds is 'Private: converts reported seconds to an interval, limited to what an interval can hold.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _serves_queue(queues text[], queue text)
returns boolean
language plpgsql
immutable
set search_path from current
as $$
begin
  return queue collate "C" = any (queues) or exists (
    select from unnest(queues collate "C") p
    where strpos(p, '*') > 0 and queue collate "C" like _like_pattern(p) escape '!');
end
$$;
comment on function _serves_queue is 'Private: returns whether any of the names and patterns matches a queue name.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function list_workers(queue text default null)
returns setof workers
language plpgsql
stable
security definer
set search_path from current
set jit = off
as $$
begin
  if queue is not null then
    perform _find_queue(queue);
  end if;
  return query
  select * from workers w
  where queue is null or _serves_queue(w.queues, queue)
  order by w.worker, w.first_seen_at;
end
$$;
comment on function list_workers is $comment$
Returns the rows of the view `workers`, ordered by label.

Arguments:
  queue: Selects the workers that name this queue or have a pattern that matches it. Null selects
    all workers.

Errors: JQ001.

Example:
  select pgq_sql.report_worker(worker => 'worker-1', queues => array['email*']);
  select worker, state from pgq_sql.list_workers(queue => 'emails');
  -- worker-1 | live
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function queue_series(
  queue text default null,
  period interval default '1 hour',
  step interval default '1 minute'
)
returns table (
  start_at timestamptz,
  completed bigint,
  retried bigint,
  dead bigint,
  backlog bigint,
  oldest_ready interval,
  avg_wait interval,
  max_wait interval,
  avg_run interval,
  max_run interval
)
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  this_minute constant timestamptz := date_bin('1 minute', _now(), 'epoch');
  minutes constant numeric := extract(epoch from period) / 60;
  step_minutes constant numeric := extract(epoch from step) / 60;
  target_id bigint;
  first_minute timestamptz;
begin
  if (minutes between 1 and 1440 and step_minutes between 1 and 1440
    and minutes % 1 = 0 and step_minutes % 1 = 0) is not true
  then
    raise exception 'period and step must be whole minutes from 1 minute to 24 hours'
      using errcode = '22023', detail = format('period = %s, step = %s', period, step);
  end if;
  if queue is not null then
    target_id := (_find_queue(queue)).id;
  end if;
  first_minute := this_minute - _fixed_interval(period) + interval '1 minute';
  return query
  with per_queue as (
    select g.minute, sum(m.completed) as completed, sum(m.retried) as retried, sum(m.dead) as dead,
      sum(max(m.backlog)) over (partition by g.minute) as total_backlog,
      max(m.oldest_ready) as oldest_ready,
      sum(m.waits) as waits, sum(m.wait_seconds) as waited, max(m.max_wait_seconds) as max_wait,
      sum(m.runs) as runs, sum(m.run_seconds) as ran, max(m.max_run_seconds) as max_run
    from generate_series(first_minute, this_minute, '1 minute') g (minute)
    left join lateral (
      select * from queue_minute r where r.minute = g.minute and r.queue_id = 0
      union all
      select * from queue_minute r
      where r.minute = g.minute
        and r.queue_id between coalesce(target_id, 1) and coalesce(target_id, 9223372036854775807)
      offset 0
    ) m on true
    group by g.minute, m.queue_id
  )
  select date_bin(_fixed_interval(step), p.minute, first_minute),
    coalesce(sum(p.completed), 0)::bigint,
    coalesce(sum(p.retried), 0)::bigint,
    coalesce(sum(p.dead), 0)::bigint,
    max(p.total_backlog)::bigint,
    max(p.oldest_ready),
    _seconds(sum(p.waited) / nullif(sum(p.waits), 0)),
    _seconds(max(p.max_wait) filter (where p.waits > 0)),
    _seconds(sum(p.ran) / nullif(sum(p.runs), 0)),
    _seconds(max(p.max_run) filter (where p.runs > 0))
  from per_queue p
  group by 1
  order by 1;
end
$$;
comment on function queue_series is $comment$
Returns the throughput, backlog and latency of a queue over time.

The result has one row for each step of the period, oldest first. The counts and times come from
`report_worker`, and maintenance adds expired leases and expired jobs.

`backlog` and `oldest_ready` are the largest samples of the step. `backlog` counts the ready jobs,
up to 100,000 per queue and priority. `report_worker` and `sweep` take one sample per minute, and
`backlog` is null if neither was called.

Arguments:
  queue: The name of the queue. Null combines all queues.
  period: The length of the series, which ends with the current minute. Whole minutes, from 1 minute
    to 24 hours.
  step: The time that each row covers. Whole minutes, from 1 minute to 24 hours.

Errors: JQ001, 22023.

Example:
  select start_at, completed, dead, backlog
  from pgq_sql.queue_series(queue => 'emails', period => '1 hour', step => '10 minutes');
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function report_worker(
  worker text,
  queues text[],
  instance text default null,
  seq bigint default null,
  host text default null,
  pid bigint default null,
  version text default null,
  concurrency integer default null,
  running integer default null,
  counts jsonb default null,
  problem text default null,
  stopped boolean default false,
  every interval default '10 seconds',
  options jsonb default '{}'
)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  clock constant timestamptz := _now();
begin
  if num_nulls(worker, stopped, every) > 0 then
    raise exception 'worker, stopped and every must not be null' using errcode = '22023';
  elsif length(instance) > 200 then
    raise exception 'instance has % characters but the limit is 200', length(instance)
      using errcode = '22023';
  elsif seq is not null and instance is null then
    raise exception 'seq requires instance'
      using errcode = '22023', hint = 'Choose a random instance each time the worker starts.';
  elsif least(concurrency, running) < 0 then
    raise exception 'concurrency and running must be at least 0, not %', least(concurrency, running)
      using errcode = '22023';
  elsif date_part('epoch', every) not between 1 and 3600 then
    raise exception 'every is % but must be from 1 second to 1 hour', every using errcode = '22023';
  end if;
  perform _check_queue_list(queues);
  perform _check_counts(counts);
  perform _check_options(options);
  perform _require_read_committed('report_worker');

  insert into worker_report as w (
    instance, seq, worker, host, pid, version, queues, concurrency, running, problem, stopped,
    first_seen_at, last_seen_at, silent_at, busy_since
  )
  values (
    coalesce(instance, left(worker, 200)), seq, worker, left(host, 255), pid, left(version, 200),
    queues, concurrency, running, left(problem, 1000), stopped, clock, clock,
    clock + 3.5 * _fixed_interval(every), case when running > 0 then clock end
  )
  on conflict on constraint worker_report_pkey do update
  set seq = coalesce(excluded.seq, w.seq),
    worker = excluded.worker,
    host = excluded.host,
    pid = excluded.pid,
    version = excluded.version,
    concurrency = excluded.concurrency,
    running = excluded.running,
    problem = excluded.problem,
    stopped = excluded.stopped,
    last_seen_at = excluded.last_seen_at,
    silent_at = excluded.silent_at,
    -- Keeping the stored value avoids writing a long list to the TOAST table again.
    queues = case when w.queues = excluded.queues then w.queues else excluded.queues end,
    busy_since = case
      when counts @<question mark> '$.* <question mark> (@.completed > 0 || @.retried > 0 || @.dead > 0 || @.runs > 0)'
        then excluded.busy_since
      when running > 0 then coalesce(w.busy_since, clock)
    end
  where (excluded.seq > w.seq) is not false;
  if not found then
    return false;
  end if;
  perform _add_to_series(q.id, clock, c.value)
  from jsonb_each(counts) c
  cross join lateral (
    select v.id from queue v where v.name = c.key collate "C" and v.current offset 0
  ) q
  where c.value @<question mark> '$.* <question mark> (@ > 0)';
  perform _sample_queues();
  return true;
end
$$;
comment on function report_worker is $comment$
Records the state of a worker in the view `workers`, and adds its counts to `queue_series`.

Call it at the interval `every`, and with `stopped => true` at exit. Returns false and changes
nothing if the instance has already reported this or a higher `seq`, so a numbered report can be
resent.

Arguments:
  worker: The label that the worker passes to `claim`.
  queues: The queue names and patterns that the worker serves.
  instance: Identifies one run of the worker, in up to 200 characters. Null means the label.
  seq: The number of this report. It requires `instance`. A report without one is always recorded.
  host: The host name. The first 255 characters are stored.
  pid: The process id on that host.
  version: The version of the worker software. The first 200 characters are stored.
  concurrency: The number of handlers that can run at a time, at least 0.
  running: The number of jobs that are in handlers now, at least 0.
  counts: A JSON object that maps queue names to the figures since the previous report: `completed`,
    `retried`, `dead`, `waits`, `wait_seconds`, `max_wait_seconds`, `runs`, `run_seconds` and
    `max_run_seconds`. All figures are optional, and unknown queues are ignored.
  problem: Why the worker is stalled, or null if it is not. The first 1000 characters are stored.
  stopped: True in the worker's last report. It must not be null.
  every: The interval between reports, from 1 second to 1 hour. A worker that misses three reports
    is `silent`.
  options: Reserved. Any key raises JQ005.

Errors: 22023, JQ005; 25001 above READ COMMITTED.

Example:
  select pgq_sql.report_worker(
    worker => 'worker-1', queues => array['emails'], concurrency => 4, running => 1,
    counts => '{"emails": {"completed": 12, "retried": 1}}');
  -- t
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _apply_grants()
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  statement text;
begin
  for statement in
    select format('revoke %s on %s from %s cascade', x.privilege, x.object,
      case x.grantee when 0 then 'public' else x.grantee::regrole::text end)
    from (
      select g.grantee, g.object, g.privilege from _granted_privileges() g where not g.reads
      except
      select * from _required_privileges()
    ) x
  loop
    execute statement;
  end loop;
  for statement in
    select format('grant %s on %s to %s', x.privilege, x.object, x.grantee::regrole)
    from (
      select * from _required_privileges()
      except
      select g.grantee, g.object, g.privilege from _granted_privileges() g
    ) x
  loop
    execute statement;
  end loop;
end
$$;
comment on function _apply_grants is 'Private: grants what the recorded capabilities call for, and revokes all other privileges except read privileges.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _capability_privileges()
returns table (capability text, name text, object text, privilege text)
language sql
stable
set search_path from current
set quote_all_identifiers = off
as $$
  select c.capability, c.name, format('function %s', p.oid::regprocedure), 'EXECUTE'
  from _capabilities() c
  join pg_proc p on p.oid = to_regproc(quote_ident(c.name))
  where c.kind = 'function'
  union all
  select c.capability, c.name, format('table %I', c.name), 'SELECT'
  from _capabilities() c
  where c.kind = 'view'
  union all
  select distinct c.capability, '', format('schema %I', current_schema()), 'USAGE'
  from _capabilities() c
$$;
comment on function _capability_privileges is 'Private: returns the privileges that each capability consists of, with objects written as in _granted_privileges.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_access(role name, capability text)
returns void
language plpgsql
stable
set search_path from current
as $$
begin
  if role is null or capability is null then
    raise exception 'role and capability must not be null' using errcode = '22023';
  end if;
  perform _check_choice('capability', capability, '{producer,worker,observer,admin}');
  if not exists (select from pg_roles r where r.rolname = role) then
    raise exception 'no such role'
      using errcode = '22023',
        detail = format('role "%s"', role),
        hint = 'Create the role first. Role names are case-sensitive here.';
  end if;
  if role = current_user then
    raise exception 'role must not be the schema owner, which has every capability'
      using errcode = '22023', detail = format('role "%s"', role);
  end if;
end
$$;
comment on function _check_access is 'Private: rejects an unknown capability, an unknown role, and the owner.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _granted_privileges()
returns table (grantee oid, object text, privilege text, reads boolean)
language sql
stable
set search_path from current
set quote_all_identifiers = off
set enable_seqscan = on
set jit = off
as $$
  with blanket as materialized (
    select b.grantee
    from pg_proc p
    cross join lateral aclexplode(p.proacl) b
    where p.pronamespace = to_regnamespace(quote_ident(current_schema()))
      and p.proname ~ '^_'
      and p.proname <> '_now'
  )
  select x.grantee, o.object, x.privilege_type,
    x.privilege_type = o.read_privilege
      and not (x.privilege_type = 'EXECUTE' and (x.grantee = 0 or x.grantee in (table blanket)))
  from pg_namespace n
  cross join lateral (
    select format('function %s', p.oid::regprocedure), p.proowner,
      coalesce(p.proacl, acldefault('f', p.proowner)),
      case when p.proname in (select c.name from _capabilities() c where c.capability = 'observer')
        then 'EXECUTE' else '' end
    from pg_proc p where p.pronamespace = n.oid
    union all
    select format('%s %I', case c.relkind when 'S' then 'sequence' else 'table' end, c.relname),
      c.relowner, c.relacl, 'SELECT'
    from pg_class c where c.relnamespace = n.oid and c.relkind in ('r', 'p', 'v', 'S')
    union all
    select format('schema %I', n.nspname), n.nspowner, n.nspacl, 'USAGE'
  ) o (object, owner, acl, read_privilege)
  cross join lateral aclexplode(o.acl) x
  where n.nspname = current_schema() and x.grantee <> o.owner
$$;
comment on function _granted_privileges is 'Private: returns the privileges that roles other than the owner hold in this schema.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _is_subscriber()
returns boolean
language sql
stable
set search_path from current
as $$
  select exists (
    select from pg_subscription_rel s where s.srrelid in ('routine'::regclass, 'job'::regclass))
$$;
comment on function _is_subscriber is 'Private: returns whether this installation receives its rows by logical replication.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _revoke_reads(role regrole, capability text, prior_grants text[])
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  reads_tables constant boolean := exists (
    select from _granted_privileges() g where g.grantee = role and g.object = 'table job');
  unused record;
begin
  for unused in
    select p.object, p.privilege
    from _capability_privileges() p
    where p.capability = _revoke_reads.capability
      and p.object <> all (prior_grants)
      and p.object not in (select r.object from _required_privileges() r where r.grantee = role)
      and not (reads_tables and p.privilege = 'SELECT')
    order by p.privilege = 'USAGE'
  loop
    continue when unused.privilege = 'USAGE' and exists (
      select from _granted_privileges() g where g.grantee = role and g.object <> unused.object);
    execute format('revoke %s on %s from %s cascade', unused.privilege, unused.object, role);
  end loop;
end
$$;
comment on function _revoke_reads is 'Private: revokes the read privileges that a role held only through a capability.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _sync_access_grants()
returns void
language plpgsql
volatile
set search_path from current
set quote_all_identifiers = off
set jit = off
as $$
begin
  lock table access_grant in share row exclusive mode;
  if _is_subscriber() then
    return;
  end if;
  delete from access_grant a
  where not exists (
    select from _role_capabilities() r
    where r.grantee = to_regrole(a.role) and r.capability = a.capability);

  with granted as materialized (
    select g.grantee, array_agg(g.privilege || g.object) as privileges
    from _granted_privileges() g
    where g.grantee <> 0 and g.grantee not in (select r.grantee from _role_capabilities() r)
    group by g.grantee
    -- A privilege on a private function comes from GRANT ON ALL FUNCTIONS, not from grant_access.
    having not bool_or(g.object = 'function _apply_grants()')
  ),
  held as (
    select g.grantee, p.capability
    from granted g
    cross join _capability_privileges() p
    -- An upgrade can start at any release, and no role has the objects of later ones yet. Only the
    -- objects of the first release are therefore required.
    where p.capability <> 'owner'
      and p.name not in (select i.name from _interface() i where i.release <> '0001')
    group by g.grantee, p.capability
    having bool_and(p.privilege || p.object = any (g.privileges))
  )
  insert into access_grant (role, capability)
  select h.grantee::regrole::text, h.capability
  from held h
  where h.capability <> 'observer' or (h.grantee, 'admin') not in (table held);

  update access_grant a
  set role_oid = to_regrole(a.role), table_oid = a.tableoid
  where a.table_oid is distinct from a.tableoid;
end
$$;
comment on function _sync_access_grants is 'Private: brings access_grant up to date with the roles and privileges in the catalog.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function grant_access(role name, capability text)
returns void
language plpgsql
volatile
security definer
set search_path from current
set quote_all_identifiers = off
set jit = off
as $$
begin
  perform _check_caller('grant_access');
  perform _require_read_committed('grant_access');
  perform _check_access(role, capability);
  perform _sync_access_grants();
  insert into access_grant (role, capability, role_oid, table_oid, prior_grants)
  select quote_ident(r.rolname), grant_access.capability, r.oid, 'access_grant'::regclass, array(
    select g.object from _granted_privileges() g where g.grantee = r.oid and g.reads
    except
    select p.object from _required_privileges() p where p.grantee = r.oid
    union
    select unnest(a.prior_grants) from access_grant a where a.role_oid = r.oid)
  from pg_roles r
  where r.rolname = grant_access.role
  on conflict do nothing;
  perform _apply_grants();
end
$$;
comment on function grant_access is $comment$
Grants a capability to a role.

A role may have several capabilities. Only the owner of the schema may call this function.

Arguments:
  role: An existing role other than the owner. The name is case-sensitive.
  capability: `producer` (enqueue), `worker` (claim, settle, sweep), `observer` (inspect) or `admin`
    (manage queues, jobs and dead letters; sweep; inspect).

Errors: 22023; 25001 above READ COMMITTED.

Example:
  create role reporting;
  select pgq_sql.grant_access('reporting', 'observer');
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function revoke_access(role name, capability text)
returns void
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  revoked access_grant;
begin
  perform _check_caller('revoke_access');
  perform _require_read_committed('revoke_access');
  perform _check_access(role, capability);
  perform _sync_access_grants();
  delete from access_grant a
  where to_regrole(a.role) = to_regrole(quote_ident(revoke_access.role))
    and a.capability = revoke_access.capability
  returning a.* into revoked;
  perform _apply_grants();
  if revoked.role is not null then
    perform _revoke_reads(to_regrole(revoked.role), capability, revoked.prior_grants);
  end if;
end
$$;
comment on function revoke_access is $comment$
Revokes a capability from a role.

Does nothing if the role does not have it. Only the owner of the schema may call this function.

Arguments:
  role: An existing role other than the owner. The name is case-sensitive.
  capability: `producer`, `worker`, `observer` or `admin`.

Errors: 22023; 25001 above READ COMMITTED.

Example:
  create role reporting;
  select pgq_sql.grant_access('reporting', 'observer');
  select pgq_sql.revoke_access('reporting', 'observer');
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _required_privileges()
returns table (grantee oid, object text, privilege text)
language sql
stable
set search_path from current
as $$
  select distinct r.grantee, p.object, p.privilege
  from _role_capabilities() r
  join _capability_privileges() p on p.capability = r.capability
  where r.grantee <> (select n.nspowner from pg_namespace n where n.nspname = current_schema())
$$;
comment on function _required_privileges is 'Private: returns the privileges that the recorded capabilities call for.';
end if;

create or replace function _action_filter(action text, filter jsonb)
returns jsonb
language plpgsql
stable
set search_path from current
as $$
declare
  states constant jsonb := '{
    "cancel": ["ready", "scheduled", "waiting", "suspended", "running"],
    "promote": ["scheduled"],
    "reschedule": ["ready", "scheduled", "waiting", "suspended"],
    "suspend": ["ready", "scheduled", "waiting"],
    "resume": ["suspended"],
    "redrive": ["dead"],
    "replay": ["ready"],
    "discard": ["dead"]
  }'::jsonb;
begin
  perform _check_choice('action', coalesce(action, ''), array(select jsonb_object_keys(states)));
  perform _check_job_filter(filter);
  if '{}' in (filter, filter -> 'payload_has', filter -> 'headers_has') then
    raise exception 'filter, payload_has and headers_has must not be empty objects'
      using errcode = '22023', hint = 'To select the jobs of all queues, set older_than to "0".';
  end if;
  if not (states -> action) @> (filter -> 'state') then
    raise exception 'cannot % jobs in state %', action, filter -> 'state'
      using errcode = '22023', hint = format('Valid states are: %s.', states -> action);
  end if;
  if action = 'replay' then
    -- The group and the headers of the job that died are in the payload of its dead letter.
    filter := filter - '{group_key,headers_has}'::text[] || jsonb_build_object('payload_has',
      (select jsonb_object_agg(k.name, k.value)
        from (
          values ('schema', jsonb '"pgq_sql.dead-letter.v1"'), ('group_key', filter -> 'group_key'),
            ('headers', filter -> 'headers_has')
        ) k (name, value)
        where k.value is not null)
      || coalesce(filter -> 'payload_has', '{}'));
  end if;
  return jsonb_build_object('state', states -> action) || filter;
end
$$;

comment on function _action_filter is 'Private: validates an action and its filter. Returns the filter, restricted to the states that the action applies to, and for a replay to dead letters.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _cancel_batch(
  filter jsonb,
  ids bigint[],
  dry_run boolean,
  cascade boolean
)
returns table (job_id bigint, outcome text)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  members constant bigint[] := case when dry_run then _subtree_ids(ids)
    else _lock_jobs(ids, descendants => true) end;
  matching constant bigint[] := _still_matching(filter, members);
  selected constant bigint[] := array(select unnest(ids) intersect select unnest(matching));
  kept bigint[];
  cancelled bigint[];
begin
  if not cascade then
    kept := array(
      with recursive up (id) as (
        (select unnest(members) except select unnest(matching))
        union
        select j.parent_id
        from up u
        cross join lateral (select x.parent_id from job x where x.id = u.id offset 0) j
      )
      select u.id from up u intersect select unnest(selected));
  end if;
  cancelled := _subtree_ids(array(select unnest(selected) except select unnest(kept)));
  if not dry_run then
    perform _cancel_locked(cancelled);
  end if;
  return query
  select unnest(cancelled), 'cancelled' union all select unnest(kept), 'has children';
end
$$;
comment on function _cancel_batch is 'Private: cancels those of the given jobs that still match a filter, with their descendants.';
end if;

create or replace function _change_dead_batch(
  action text,
  filter jsonb,
  ids bigint[],
  dry_run boolean
)
returns table (job_id bigint, outcome text)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  selected bigint[] := ids;
  members bigint[];
  rejected bigint[];
begin
  if action = 'replay' then
    selected := array(select j.id from job j where j.id = any (ids) and _can_replay(j.payload));
  end if;
  if not dry_run then
    members := _lock_dead_members(
      case action when 'discard' then ids else _dead_tree_ids(selected, orphans => true) end);
    selected := _still_matching(
      filter, array(select unnest(selected) intersect select unnest(members)));
  end if;
  if action = 'discard' then
    if not dry_run then
      perform discard_dead(selected);
    end if;
    return query select unnest(selected), 'discarded';
    return;
  end if;

  if not dry_run then
    perform _lock_jobs(
      array(select d.parent_id from dead_job d where d.id = any (members)), descendants => false);
  end if;
  members := _dead_tree_ids(selected, orphans => false);
  return query
  select o.id, 'parent ended' from (select unnest(selected) except select unnest(members)) o (id);
  members := _without_obstacles(members, case action when 'replay' then selected
    else array(select d.id from dead_job d where d.id = any (members)) end);
  for outcome, rejected in
    select x.obstacle, array_agg(x.id)
    from (select u.id, _redrive_obstacle(u.id) as obstacle from unnest(members) u (id) offset 0) x
    where x.obstacle is not null
    group by 1
    order by 1
  loop
    rejected := array(
      select unnest(_dead_tree_ids(rejected, orphans => true)) intersect select unnest(members));
    members := array(select unnest(members) except select unnest(rejected) order by 1);
    return query select unnest(rejected), outcome;
  end loop;
  if not dry_run then
    members := _lock_dead_members(members);
    perform _redrive_jobs(members, dry_run => false);
  end if;
  return query
  select unnest(members), case action when 'replay' then 'replayed' else 'redriven' end;
end
$$;

comment on function _change_dead_batch is 'Private: redrives, replays or discards those of the given dead jobs or dead letters that still match a filter.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _change_live_batch(
  action text,
  filter jsonb,
  ids bigint[],
  dry_run boolean
)
returns table (job_id bigint, outcome text)
language plpgsql
volatile
set search_path from current
as $$
declare
  selected bigint[] := ids;
begin
  if not dry_run then
    selected := _lock_jobs(ids, descendants => false);
    selected := _still_matching(filter, selected);
  end if;
  foreach job_id in array selected loop
    outcome := case action
      when 'promote' then case when dry_run then 'promoted' else promote(job_id) end
      when 'resume' then case when dry_run then 'resumed' else resume(job_id) end
      when 'suspend' then case
        when not dry_run then suspend(job_id)
        -- A job with an expired lease matches as ready.
        when _job_state(job_id) = 'running' then 'running'
        else 'suspended'
      end
    end;
    return next;
  end loop;
end
$$;
comment on function _change_live_batch is 'Private: promotes, suspends or resumes those of the given jobs that still match a filter.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _still_matching(filter jsonb, ids bigint[])
returns bigint[]
language plpgsql
stable
set search_path from current
as $$
begin
  return array(select s.job_id from _scan_jobs(filter, ids) s where s.matches order by 1);
end
$$;
comment on function _still_matching is 'Private: returns those of the given jobs that match a filter, sorted by id.';
end if;

create or replace function change_jobs(
  action text,
  filter jsonb,
  cursor text default null,
  n integer default 1000,
  dry_run boolean default false,
  cascade boolean default false
)
returns table (job_id bigint, outcome text, next_cursor text)
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  selection jsonb;
  new_run_at timestamptz;
  max_id bigint;
  ids bigint[];
begin
  perform _check_caller('change_jobs');
  if action = 'reschedule' then
    new_run_at := _filter_run_time(filter);
    filter := filter - '{new_run_at,new_delay}'::text[];
  end if;
  selection := _action_filter(action, filter);
  if num_nulls(n, dry_run, cascade) > 0 then
    raise exception 'n, dry_run and cascade must not be null' using errcode = '22023';
  elsif n < 1 then
    raise exception 'n must be positive' using errcode = '22023', detail = format('n = %s', n);
  elsif cascade and action <> 'cancel' then
    raise exception 'cascade requires the action "cancel"' using errcode = '22023';
  elsif cursor !~ '^[0-9]{1,18}:[0-9]{1,18}$' then
    raise exception 'cursor is not valid'
      using errcode = '22023', hint = 'Pass the next_cursor of the previous batch.';
  end if;
  max_id := coalesce(split_part(cursor, ':', 2)::bigint,
    greatest((select max(j.id) from job j), (select max(d.id) from dead_job d)));
  ids := array(
    select m.job_id
    from _matching_jobs(selection, split_part(cursor, ':', 1)::bigint, n) m
    where m.job_id <= max_id
    order by m.job_id
    limit n);
  return query
  select id, coalesce(c.result, 'skipped'),
    case when ids[n] < max_id then concat(ids[n], ':', max_id) end
  from unnest(ids) u (id)
  full join (
    select * from _cancel_batch(selection, ids, dry_run, cascade) where action = 'cancel'
    union all
    select * from _change_live_batch(action, selection, ids, dry_run)
    where action in ('promote', 'suspend', 'resume')
    union all
    select * from _reschedule_batch(selection, ids, dry_run, new_run_at) where action = 'reschedule'
    union all
    select * from _change_dead_batch(action, selection, ids, dry_run)
    where action in ('redrive', 'replay', 'discard')
  ) c (id, result) using (id)
  order by id;
end
$$;

comment on function change_jobs is $comment$
Applies an action to the next batch of the jobs that match a filter.

Returns one row per job, in id order, including other members of a tree that is cancelled or
redriven. The outcome is `skipped` if the job stopped matching before it was locked.

To continue, commit and pass `next_cursor` as `cursor`, until it is null or there is no row. Jobs
enqueued after the first batch are not selected.

Arguments:
  action: `cancel`, `promote`, `reschedule`, `suspend`, `resume`, `redrive`, `discard`, or `replay`
    for dead letters.
  filter: A JSON object as in `find_jobs`, which must not be empty. For `reschedule`, add the key
    `new_run_at` or `new_delay`.
  cursor: The `next_cursor` of the previous batch, or null for the first. The cursor `AFTER:LAST`
    selects the ids above AFTER and up to LAST.
  n: How many matching jobs to select, at least 1.
  dry_run: Whether to return the rows without locking or changing any job.
  cascade: Whether `cancel` includes descendants that do not match. Other actions require false.

Errors: JQ001, JQ003, JQ005, 22023.

Example:
  select job_id, outcome
  from pgq_sql.change_jobs('cancel', '{"queue": "emails", "state": "ready"}');
  -- 2 | cancelled
$comment$;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _explain_backlog(subject job, clock timestamptz)
returns table (reason text, detail text, blocking_job_id bigint, until timestamptz)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  rotating constant boolean := subject.group_key is not null and exists (
    select from queue_option o
    where o.queue_id = _queue_of(subject.lane_id)
      and o.name = 'group_order'
      and o.value = '"round_robin"');
  ahead constant bigint[] := array(
    select r.id
    from (
      select distinct l.id
      from lane l
      where l.id between subject.lane_id and _last_lane(_queue_of(subject.lane_id))
      order by l.id desc
    ) lane
    left join _watermark(lane.id) m on m.head <= clock
    cross join lateral (
      select j.id, j.run_at
      from job j
      where j.lane_id = lane.id
        and j.lane_id > 0
        and (j.run_at, j.id) >= (coalesce(m.head, '-infinity'), coalesce(m.head_id, 0))
        and j.run_at <= case when lane.id = subject.lane_id then subject.run_at else clock end
        and j.lease_until is null
      order by j.run_at, j.id
      limit 1000
    ) r
    where lane.id > subject.lane_id
      or not rotating and (r.run_at, r.id) < (subject.run_at, subject.id)
    limit 1000);
begin
  return query select case when ahead = '{}' then 'ready' else 'backlog' end,
    case cardinality(ahead)
      when 0 then case when rotating then 'the job runs when round robin reaches its group'
        else 'the job is first in the queue' end
      when 1 then '1 job is ahead in the queue'
      when 1000 then 'at least 1000 jobs are ahead in the queue'
      else cardinality(ahead) || ' jobs are ahead in the queue'
    end,
    ahead[1], null::timestamptz;
end
$$;
comment on function _explain_backlog is 'Private: returns how many due jobs precede a job in claim order, and the first.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _explain_group(target queue, subject job, clock timestamptz)
returns table (reason text, detail text, blocking_job_id bigint, until timestamptz)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  tail constant timestamptz := _queue_tail(target.id, clock);
  limits record;
  ahead bigint[];
begin
  return query
  select 'blocked group',
    format('dead job %s blocks the group until it is redriven, discarded or unblocked', d.id),
    d.id, null::timestamptz
  from dead_job d
  where d.queue_id = target.id and d.group_key = subject.group_key and d.blocks
  limit 1;

  select * into limits from _group_limits(target, subject.group_key, clock);
  if limits.paused_until is not null then
    return query select 'group paused',
      case limits.paused_until when 'infinity' then 'the group is paused until it is resumed'
        else 'the group is paused' end,
      null::bigint, nullif(limits.paused_until, 'infinity');
  end if;
  if limits.held_until is distinct from limits.paused_until then
    return query select 'group rate limit',
      format('the group has reached its rate limit of %s per %s',
        limits.rate_limit, limits.rate_interval),
      null::bigint, limits.held_until;
  end if;
  if limits.slots = unlimited() then
    return;
  end if;

  ahead := array(
    select m.id
    from (
      select j.id, j.lease_until is not null as leased, _has_started(j.token) as begun,
        coalesce(j.resume_at, j.run_at) as due
      from job j
      where _queue_of(j.lane_id) = target.id
        and j.group_key = subject.group_key
        and j.turn = _turn_holds_slot()
        and j.run_at >= tail
        and (j.lease_until is not null or j.run_at > clock
          or not _needs_evaluation(j.linked, j.children)
          or not exists (select from _explain_links(j.id, j.waits_for, j.on_dead)))
      union all
      select first.id, false,
        _has_started(first.token) and state.turn <> _turn_parked_group(), first.due
      from (
        values (_turn_queued(), tail), (_turn_unparked(), '-infinity'),
          (_turn_parked_group(), '-infinity')
      ) state (turn, since)
      cross join lateral (
        select x.id, x.token, x.due
        from (
          select j.*, coalesce(j.resume_at, j.run_at) as due
          from job j
          where _queue_of(j.lane_id) = target.id
            and j.group_key = subject.group_key
            and j.turn = state.turn
            and j.turn <> _turn_holds_slot()
            and coalesce(j.resume_at, j.run_at) between state.since and clock
          order by due, j.id
          limit limits.slots + 1000
        ) x
        where (x.turn <> _turn_queued() or x.run_at <= clock)
          and (x.expires_at is null or x.expires_at > clock or target.dead_group = 'block')
          and (not _needs_evaluation(x.linked, x.children)
            or not exists (select from _explain_links(x.id, x.waits_for, x.on_dead)))
        limit limits.slots
      ) first
    ) m
    order by m.leased desc, m.begun desc, m.due, m.id
    limit limits.slots);
  if cardinality(ahead) = limits.slots and subject.id <> all (ahead) then
    return query select 'group',
      format('job %s is ahead in the group, and group_limit is %s', ahead[1], limits.slots),
      ahead[1], null::timestamptz;
  end if;
end
$$;
comment on function _explain_group is 'Private: returns what keeps a job from a slot of its group: a dead job, the group''s pause or rate, and a live job.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _explain_limits(target queue, clock timestamptz)
returns table (reason text, detail text, blocking_job_id bigint, until timestamptz)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  state throttle;
  tail constant timestamptz := _queue_tail(target.id, clock);
begin
  select * into state from throttle t where t.queue_id = target.id order by t.seq desc limit 1;
  if not found and target.max_running is not null then
    select array_agg(j.id), array_agg(j.token) into state.job_ids, state.tokens
    from (
      select distinct l.id
      from lane l where l.id between _first_lane(target.id) and _last_lane(target.id)
    ) lane
    cross join lateral (
      select r.id, r.token, r.lease_until
      from job r
      where r.lane_id = lane.id and r.lane_id > 0 and r.run_at between tail and clock
      order by r.run_at, r.id
      limit target.max_running::bigint + 1000
    ) j
    where j.lease_until is not null;
  end if;

  return query
  select 'max running',
    format('the queue has %s running, and max_running is %s', count(*), target.max_running),
    min(r.id), null::timestamptz
  from unnest(state.job_ids, state.tokens) r (id, token)
  cross join lateral (
    select from job j where j.id = r.id and j.token = r.token and j.lease_until > clock offset 0
  ) running
  having count(*) >= target.max_running;

  return query
  select 'rate limit',
    format('the queue has reached its rate_limit of %s per %s',
      target.rate_limit, target.rate_interval),
    null::bigint, max(s.ends_at)
  from (
    select c.ends_at, sum(c.n) over (order by c.ends_at desc) as starts
    from unnest(state.counted_until, state.counted) c (ends_at, n)
  ) s
  where s.starts >= target.rate_limit
  having max(s.ends_at) > clock;
end
$$;
comment on function _explain_limits is 'Private: returns the limits that a queue has reached.';
end if;

create or replace function _explain_links(job_id bigint, waits_for bigint, on_dead text)
returns table (reason text, detail text, blocking_job_id bigint, until timestamptz)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  edge record;
  failed_id bigint;
  scanned integer := 0;
begin
  for edge in
    select l.on_id, l.child, l.outcome
    from link l where l.job_id = _explain_links.job_id and -l.on_id = -waits_for
    union all
    (
      select l.on_id, l.child, l.outcome
      from link l where l.job_id = _explain_links.job_id order by -l.on_id limit 1001
    )
  loop
    scanned := scanned + 1;
    if edge.outcome is null and exists (select from job j where j.id = edge.on_id) then
      return query select case when edge.child then 'children' else 'dependency' end,
        format('job %s must end first', edge.on_id), edge.on_id, null::timestamptz;
      return;
    elsif edge.outcome <> 'acked' and coalesce(on_dead <> 'run', not edge.child) then
      failed_id := coalesce(failed_id, edge.on_id);
    end if;
  end loop;
  if failed_id is not null then
    return query select 'failed dependency',
      format('job %s did not succeed, so %s (%s)', failed_id,
        case
          when on_dead is distinct from 'hold' and waits_for is distinct from failed_id
            then 'a claim will cancel this job'
          when exists (select from _stored_job(failed_id, _now())) or exists (
            select from link l
            where l.on_id = failed_id and l.on_id > 0 and _is_letter_link(l.child, l.outcome))
            then 'this job is held until it is resumed or that job is redriven'
          else 'this job is held until it is resumed'
        end,
        split_part(_failure_of(job_id, failed_id), e'\n', 1)),
      failed_id, null::timestamptz;
  elsif scanned > 1000 then
    return query select 'unchecked',
      'a claim must check the job''s children and dependencies, of which there are 1000 or more',
      null::bigint, null::timestamptz;
  end if;
end
$$;

comment on function _explain_links is 'Private: returns the child or dependency that keeps a job from running, if there is one.';

create or replace function explain_job(job_id bigint)
returns table (reason text, detail text, blocking_job_id bigint, until timestamptz)
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  subject job;
  target queue;
  due timestamptz;
  wait record;
  suspected boolean;
  blocked boolean;
begin
  if job_id is null then
    raise exception 'job_id must not be null' using errcode = '22023';
  end if;
  select * into subject from job j where j.id = explain_job.job_id;
  if not found then
    return query
    select 'failed dependency',
      'the job was cancelled because ' || split_part(d.restore_data ->> 'cause', e'\n', 1),
      _cancelled_by(d.restore_data), null::timestamptz
    from done_job d
    where d.id = explain_job.job_id and d.keep_until > clock and d.restore_data <question mark> 'cause';
    return;
  elsif subject.lease_until > clock then
    return;
  end if;
  select * into target from queue q where q.id = _queue_of(subject.lane_id) and q.current;
  due := coalesce(nullif(subject.run_at, 'infinity'), subject.resume_at);
  if (select * from _is_postponed(target.id, subject.group_key, subject.run_at, subject.id)) then
    -- Nobody chose this delay. _explain_group reports its cause.
    due := null;
  end if;
  select * into wait from _pending_wait(subject.id, due, clock) where due > clock;
  suspected := exists (
    select from suspect s where s.job_id = subject.id and s.attempt = subject.attempt + 1);

  return query
  select v.reason, v.detail, null::bigint, null::timestamptz
  from (
    values
      (target.id is null, 'queue dropped', 'the queue was dropped; a sweep will end the job'),
      (subject.expires_at <= clock, 'expired', 'the job has expired; a sweep will dead-letter it'),
      (target.paused, 'paused', format('queue "%s" is paused', target.name)),
      (subject.run_at = 'infinity' and _is_parked(subject.turn) is not true
          and subject.waits_for is null,
        'suspended', 'the job is suspended until it is resumed'),
      (subject.lease_until <= clock, 'lease expired',
        format('the lease of worker "%s" expired; a sweep will end the attempt', subject.worker))
  ) v (applies, reason, detail)
  where v.applies
  union all
  select * from _explain_links(subject.id, subject.waits_for, subject.on_dead) l
  where subject.waits_for is not null
    or subject.turn is not null and _needs_evaluation(subject.linked, subject.children)
      and not (l.reason = 'children' and _is_in_wait(subject.id))
  union all
  (
    select 'wait',
      case when w.sleep then format('the job sleeps in "%s"', w.name)
        else format('"%s" waits for %s "%s"%s', w.name,
          case when cardinality(w.signals) = 1 then 'the signal' else 'one of the signals' end,
          array_to_string(w.signals, '", "'),
          case when w.deadline is null then ' and has no deadline' else ' or its deadline' end)
      end collate "default",
      null, w.deadline
    from _open_waits(subject.id) w
    where wait.name is not null and not w.abandoned and (w.deadline <= clock) is not true
      and _first_signal(subject.id, w.signals) is null
    order by w.deadline, w.name
    limit 100
  )
  union all
  select
    case when suspected then 'suspect' when subject.attempt > 0 then 'backoff' else 'scheduled' end,
    case
      when suspected then 'the job is postponed to keep it apart from others whose leases expired'
      when subject.attempt > 0 then format('the retry of attempt %s is not due', subject.attempt)
      else 'the job is not due'
    end,
    null, due
  where due > clock and wait.sets_run_time is not true
  union all
  select * from _explain_group(target, subject, clock) where subject.group_key is not null
  union all
  select * from _explain_limits(target, clock)
  where coalesce(target.max_running, target.rate_limit) is not null;
  blocked := found;

  return query
  select 'no live worker', format('no live worker reports that it serves queue "%s"', target.name),
    null::bigint, null::timestamptz
  where target.id is not null and not exists (
    select from workers w where w.state = 'live' and _serves_queue(w.queues, target.name));

  if blocked then
    return;
  elsif subject.run_at = 'infinity' then
    return query select 'ready', 'the job will rejoin the queue at the next claim or sweep',
      null::bigint, null::timestamptz;
  else
    return query select * from _explain_backlog(subject, clock);
  end if;
end
$$;

comment on function explain_job is $comment$
Returns the reasons why a job is not running, most important first.

Returns no rows if the job is running, has ended or does not exist. A job that `on_dead` has
cancelled has the reason `failed dependency`.

`reason` is `queue dropped`, `expired`, `paused`, `suspended`, `lease expired`, `children`,
`dependency`, `failed dependency`, `unchecked`, `wait`, `scheduled`, `backoff`, `suspect`,
`blocked group`, `group paused`, `group rate limit`, `group`, `max running`, `rate limit` or
`no live worker`. If a claim could take the job, the last reason is `backlog` or `ready`.

A job has the reason `wait` once for each of up to 100 open waits, including sleeps.

`detail` is for display. `blocking_job_id` is a job that this one waits for, and `until` is when the
reason ends. Either can be null.

Arguments:
  job_id: The job to explain.

Errors: 22023.

Example:
  select pgq_sql.pause_queue('emails');
  select reason, detail from pgq_sql.explain_job(job_id => 2) limit 1;
  -- paused | queue "emails" is paused
$comment$;

create or replace function job_links(job_id bigint, n integer default 100)
returns setof job_link
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  nodes bigint[] := array[job_id];
  edges job_link[] := '{}'::job_link[];
  edge job_link;
begin
  if job_id is null then
    raise exception 'job_id must not be null' using errcode = '22023';
  elsif (n between 1 and 1000) is not true then
    raise exception 'n must be between 1 and 1000'
      using errcode = '22023', detail = format('n = %s', n);
  end if;
  for i in 1..n loop
    exit when i > cardinality(nodes) or cardinality(edges) = n;
    for edge in
      select e.job_id, e.on_id, case when e.child then 'child' else 'dependency' end
      from (
        (
          select l.job_id, l.on_id, l.child, row_number() over (order by l.job_id) as rank
          from link l
          where l.on_id = nodes[i] and l.on_id > 0 and l.job_id <> _tombstone()
            and not _is_letter_link(l.child, l.outcome)
          order by l.job_id
          limit n
        )
        union all
        (
          select l.job_id, l.on_id, l.child, row_number() over (order by -l.on_id)
          from link l
          where l.job_id = nodes[i] and l.job_id <> _tombstone()
            and not _is_letter_link(l.child, l.outcome)
          order by -l.on_id
          limit n
        )
      ) e
      where not array[e.job_id, e.on_id] && nodes[:i - 1]
      order by e.rank, e.job_id
      limit n - cardinality(edges)
    loop
      edges := edges || edge;
      nodes := nodes
        || array(select u from unnest(array[edge.job_id, edge.waits_for]) u where u <> all (nodes));
    end loop;
  end loop;
  return query select * from unnest(edges);
end
$$;

comment on function job_links is $comment$
Returns the links of the tree and the dependencies around a job, nearest first.

In each row, `waits_for` is a child or a dependency of `job_id`, as `kind` says, and may have ended.
A link is kept until its `job_id` is done or removed, or a call cancels it.

Arguments:
  job_id: The job to start from.
  n: The maximum number of links, 1 to 1000.

Errors: 22023.

Example:
  select pgq_sql.enqueue('emails', depends_on => array[2]);
  select job_id, waits_for, kind from pgq_sql.job_links(job_id => 2);
  -- 5 | 2 | dependency
$comment$;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _apply_storage(unlogged_jobs boolean)
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  old_files constant oid[] := array(
    select pg_relation_filenode(s.relation) from _storage_classes(unlogged_jobs) s);
  kind "char";
  statement text;
begin
  foreach kind in array '{r,S}'::"char"[] loop
    foreach statement in array array(
      select format('alter %s %s set %s', case kind when 'r' then 'table' else 'sequence' end,
        s.relation, case when s.unlogged then 'unlogged' else 'logged' end)
      from _storage_classes(unlogged_jobs) s
      join pg_class c on c.oid = s.relation
      where c.relkind = kind and (c.relpersistence = 'u') <> s.unlogged)
    loop
      execute statement;
    end loop;
  end loop;
  foreach statement in array array(
    select format('alter sequence %s no cycle', s.relation)
    from _storage_classes(unlogged_jobs) s
    join pg_class c on c.oid = s.relation
    where c.relkind = 'S' and not s.unlogged and c.relfilenode <> all (old_files))
  loop
    execute statement;
  end loop;
end
$$;
comment on function _apply_storage is 'Private: makes each table and sequence logged or unlogged, as _storage_classes requires.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _drop_legacy_tables()
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  part regclass;
begin
  for part in select * from _empty_legacy_tables() loop
    begin
      execute format('lock table %s in access exclusive mode nowait', part);
      execute format('drop table %s', part);
    exception when lock_not_available or dependent_objects_still_exist then
      null;
    end;
  end loop;
end
$$;
comment on function _drop_legacy_tables is 'Private: drops the empty history tables of release 0001.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _empty_legacy_tables()
returns setof regclass
language sql
volatile
set search_path from current
as $$
  select i.inhrelid::regclass
  from pg_inherits i
  where i.inhparent = 'done_job_legacy'::regclass
    and pg_relation_size(i.inhrelid) = 0
    and not _is_subscriber()
$$;
comment on function _empty_legacy_tables is 'Private: returns the history tables of release 0001 that can be dropped.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _finish_release()
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  if exists (select from _function_hashes() r group by r.signature having count(*) > 1) then
    perform _require_read_committed('a migration that overlaps a change of privileges');
  end if;
  -- A release creates its new tables as logged.
  if _is_unlogged() then
    perform _apply_storage(true);
  end if;
  perform _sync_access_grants();
  perform _apply_grants();
  if not _is_subscriber() then
    delete from routine r;
    insert into routine (signature, hash) select r.signature, r.hash from _function_hashes() r;
  end if;
end
$$;
comment on function _finish_release is 'Private: applies the recorded capabilities to the functions of a release, and records their hashes for doctor.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _function_hashes()
returns setof routine
language plpgsql
stable
set search_path from current
set enable_seqscan = on
set quote_all_identifiers = off
as $$
begin
  return query
  select p.oid::regprocedure::text,
    md5(concat_ws('|', p.prosrc, p.prosecdef, p.provolatile, p.proconfig))
  from pg_proc p
  where p.pronamespace = (
    select c.relnamespace from pg_class c where c.oid = 'routine'::regclass);
end
$$;
comment on function _function_hashes is 'Private: returns the signature of each function and a hash of its definition.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _has_jobs()
returns boolean
language sql
volatile
set search_path from current
as $$
  select exists (select from job) or exists (select from dead_job) or exists (select from done_jobs)
$$;
comment on function _has_jobs is 'Private: returns whether the installation has a live, dead or retained job.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _installation_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language sql
stable
set search_path from current
as $$
  with granted as (select * from _granted_privileges())
  select 'error', f.finding, f.subject, f.detail, 'Run pgq migrate as the owner of the schema.'
  from (
    select 'functions open to PUBLIC', format('schema "%s"', current_schema()),
      format('%s functions run as their owner for any role that can use the schema', count(*))
    from granted g
    where g.grantee = 0
      and g.privilege = 'EXECUTE'
      and g.object in (select p.object from _capability_privileges() p where p.name <> '_now')
    having count(*) > 0
    union all
    select 'privileges missing', format('role "%s"', pg_get_userbyid(m.grantee)),
      format('the role lacks %s privileges of its capabilities', count(*))
    from (
      select * from _required_privileges()
      except
      select g.grantee, g.object, g.privilege from granted g
    ) m
    group by m.grantee
    union all
    select 'installation record missing', format('schema "%s"', current_schema()),
      'table routine is empty, as after TRUNCATE or a schema-only restore'
    where not exists (select from routine) and not _is_subscriber()
  ) f (finding, subject, detail)
$$;
comment on function _installation_findings is 'Private: returns the findings of doctor that _repair fixes.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _repair()
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  if exists (select from _installation_findings()) then
    perform _sync_access_grants();
    perform _apply_grants();
    insert into routine (signature, hash)
    select r.signature, r.hash from _function_hashes() r
    where not exists (select from routine) and not _is_subscriber();
  end if;
  perform _drop_legacy_tables();
end
$$;
comment on function _repair is 'Private: restores the privileges and records that a restore or TRUNCATE removed.';
end if;

create or replace function _storage_classes(unlogged_jobs boolean)
returns table (relation regclass, unlogged boolean)
language sql
stable
set search_path from current
set jit = off
as $$
  with recursive classified (relation, class) as (
    select unnest(v.relations)::regclass::oid, v.class
    from (
      values
        ('jobs', array[
          'job', 'dead_job', 'done_job', 'done_job_legacy', 'dedup', 'link', 'job_error',
          'job_external_id', 'run_limit', 'suspect', 'passed_over', 'group_cursor', 'lost_ids',
          'job_retention', 'dead_purge', 'dead_scan',
          'mark', 'mark_seq_seq', 'throttle', 'throttle_seq_seq', 'replacement',
          'replacement_seq_seq', 'attempt_start', 'custom_lease', 'group_throttle',
          'postponed_job', 'job_step', 'job_wait']),
        ('logged', array[
          'queue', 'queue_id_seq', 'queue_version_seq', 'queue_option', 'lane', 'schedule',
          'schedule_declaration', 'schedule_owner', 'moved_jobs', 'remote_subscription',
          'schedule_option', 'subscription', 'access_grant', 'routine', 'alembic_version',
          'queue_minute', 'worker_report', 'job_id_seq', 'epoch', 'timeline', 'last_sweep',
          'sweep_cursor', 'group_sweep', 'starts_known_from', 'group_setting', 'pruned_pause',
          'given_retry_limit']),
        ('unlogged', array['import_line', 'import_id'])
    ) v (class, relations)
    union all
    select unnest(array(select i.inhrelid from pg_inherits i where i.inhparent = p.relation)),
      p.class
    from classified p
  )
  select c.relation::regclass, c.class = 'unlogged' or (c.class = 'jobs' and unlogged_jobs)
  from classified c
  where (select r.relkind from pg_class r where r.oid = c.relation) <> 'p'
$$;

comment on function _storage_classes is 'Private: returns each table and sequence, and whether it is unlogged in an installation with the given storage.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function set_storage(storage text)
returns void
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  perform _check_caller('set_storage');
  if storage is null or storage not in ('logged', 'unlogged') then
    raise exception 'storage is % but must be logged or unlogged', quote_nullable(storage)
      using errcode = '22023';
  end if;
  if _is_unlogged() = (storage = 'unlogged') then
    perform _apply_storage(_is_unlogged());
    return;
  end if;
  perform _require_read_committed('set_storage');

  if storage = 'logged' then
    perform _forget_lost_jobs();
    perform _apply_storage(false);
    return;
  end if;

  -- The first test spares a busy installation the lock when the caller named the wrong schema.
  if not _has_jobs() then
    lock table job in access exclusive mode;
  end if;
  if _has_jobs() then
    raise exception 'schema "%" has jobs and cannot become unlogged', current_schema()
      using errcode = 'JQ004',
        hint = 'Install into another schema, or remove all live, dead and retained jobs first.';
  end if;
  -- A crash returns a sequence to the state in which it became unlogged, which must be "no value".
  alter sequence lost_ids restart;
  perform _apply_storage(true);
  perform setval('lost_ids', 0);
end
$$;
comment on function set_storage is $comment$
Makes the storage of all jobs of this installation logged or unlogged.

A server crash or a failover deletes unlogged jobs, including dead and retained ones, but keeps
queues, schedules, subscriptions and grants. A change rewrites the tables and blocks other calls.

Arguments:
  storage: `logged` or `unlogged`. Only an installation without jobs can become unlogged.

Errors: JQ004, 22023; 25001 above READ COMMITTED.

Example:
  -- An installation without jobs can also pass 'unlogged'.
  select pgq_sql.set_storage('logged');
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function set_shard(number integer)
returns void
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  first_id constant bigint := number::bigint << 46;
  last_id constant bigint := first_id | ((1::bigint << 46) - 1);
begin
  perform _check_caller('set_shard');
  if number is null or number not between 0 and 127 then
    raise exception 'number is % but must be between 0 and 127', coalesce(number::text, 'null')
      using errcode = '22023';
  end if;
  if exists (
    select from pg_sequence s where s.seqrelid = 'job_id_seq'::regclass and s.seqmax = last_id)
  then
    return;
  end if;
  perform _require_read_committed('set_shard');

  -- This changes nothing, but waits for open producers. LOCK TABLE does not accept a sequence.
  alter sequence job_id_seq no cycle;
  if shard_number() = number then
    execute format('alter sequence job_id_seq maxvalue %s', last_id);
  elsif shard_number() <> 0 then
    raise exception 'this installation is shard % and cannot become shard %', shard_number(), number
      using errcode = 'JQ004', hint = 'Export its jobs and import them into a new installation.';
  elsif _has_jobs() then
    raise exception 'this installation has jobs of shard 0 and cannot become shard %', number
      using errcode = 'JQ004', hint = 'Export its jobs and import them into a new installation.';
  else
    execute format(
      'alter sequence job_id_seq minvalue %1$s maxvalue %2$s start %1$s restart',
      first_id, last_id);
  end if;
end
$$;
comment on function set_shard is $comment$
Makes this installation a shard, with its own range of job ids.

Only shard 0 can change its number, and only while it has no live, dead or retained jobs. Repeating
the call changes nothing.

Arguments:
  number: The shard number, 0 to 127. The shard's `2^46` job ids begin at `number << 46`.

Errors: JQ004, 22023; 25001 above READ COMMITTED.

Example:
  -- An installation without jobs can pass any number. This one has jobs, so it remains shard 0.
  select pgq_sql.set_shard(0);
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _storage_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language sql
volatile
set search_path from current
as $$
  select 'info', 'unlogged storage', format('schema "%s"', current_schema()),
    'a server crash or a failover deletes all jobs',
    'If the jobs must survive, call set_storage(''logged'').'
  where _is_unlogged()
  union all
  select 'error', 'mixed storage', format('schema "%s"', current_schema()),
    'these relations have the wrong storage: ' || string_agg(c.relname, ', ' order by c.relname),
    'Call set_storage. Otherwise a crash leaves the tables inconsistent.'
  from _storage_classes(_is_unlogged()) s
  cross join lateral (select * from pg_class r where r.oid = s.relation offset 0) c
  where (c.relpersistence = 'u') <> s.unlogged
  having count(*) > 0
  union all
  select 'warning', 'few job ids left', format('shard %s', shard_number()),
    format('%s ids are left', s.seqmax - i.last_value),
    'Move the queues to an installation with an unused shard number.'
  from pg_sequence s, job_id_seq i
  where s.seqrelid = 'job_id_seq'::regclass and s.seqmax - i.last_value < (s.seqmax - s.seqmin) / 10
$$;
comment on function _storage_findings is 'Private: returns the findings of doctor about unlogged tables and the range of job ids.';
end if;

create or replace function _apply_import()
returns table (item text, count bigint)
language plpgsql
volatile
set search_path from current
as $$
declare
  existing bigint[];
  released bigint;
  skipped bigint;
begin
  perform _check_import();
  skipped := _skip_stored_jobs();
  insert into import_id
  select u.id, _next_job_id(), 'job'
  from (
    select unnest(array_remove(l.id || array[
      l.fields ->> 'parent_id', l.fields ->> 'tree_id', l.fields ->> 'waits_for',
      l.fields ->> 'job_id', l.fields ->> 'on_id', l.fields ->> 'failed_job_id']::bigint[], null))
    from import_line l
  ) u (id)
  group by u.id
  order by u.id;
  existing := _import_queues();
  perform _import_groups(existing);
  perform _import_external_ids();
  perform _import_keys();

  insert into dead_job (
    id, queue_id, settings, token, parent_id, tree_id, priority, run_at, enqueued_at, attempt,
    worker, expires_at, expires_in, keep_done, redrives, dedup_key, group_key, linked, on_dead,
    max_attempts, visibility_timeout, retry_backoff, retry_factor, retry_delay, retry_max_delay,
    retry_jitter, reason, error, dead_at, blocks, headers, progress, payload
  )
  select _imported_id(r.id), (select q.id from queue q where q.version = v.version), v.version,
    _set_started(0, _has_started(r.token)),
    _imported_id(r.parent_id), _imported_id(r.tree_id), r.priority,
    r.run_at, r.enqueued_at, r.attempt, r.worker, r.expires_at, r.expires_in, r.keep_done,
    r.redrives, r.dedup_key, r.group_key, r.linked, r.on_dead, r.max_attempts, r.visibility_timeout,
    r.retry_backoff, r.retry_factor, r.retry_delay, r.retry_max_delay, r.retry_jitter, r.reason,
    r.error, r.dead_at, r.blocks, r.headers, l.fields -> 'progress', l.fields -> 'payload'
  from import_line l, jsonb_populate_record(null::dead_job, l.fields) r,
    _imported_id(r.settings, 'settings') v (version)
  where l.type = 'dead_job';

  insert into done_job (
    id, queue_id, settings, token, parent_id, priority, outcome, run_at, enqueued_at, attempt,
    max_attempts, worker, expires_at, redrives, dedup_key, group_key, last_error, done_at,
    keep_until, restore_data, headers, progress, payload, result
  )
  select _imported_id(r.id), (select q.id from queue q where q.version = v.version), v.version,
    _set_started(0, _has_started(r.token)),
    _imported_id(r.parent_id), r.priority, r.outcome, r.run_at,
    r.enqueued_at, r.attempt, r.max_attempts, r.worker, r.expires_at, r.redrives, r.dedup_key,
    r.group_key, r.last_error, r.done_at, r.keep_until,
    -- Only an export by release 0002 has this key. The start does not follow from it here.
    r.restore_data - '{lease_end,failed_job_id}'::text[] || jsonb_strip_nulls(jsonb_build_object(
      'failed_job_id', _imported_id(_cancelled_by(r.restore_data)))),
    r.headers,
    l.fields -> 'progress', l.fields -> 'payload', l.fields -> 'result'
  from import_line l, jsonb_populate_record(null::done_job, l.fields) r,
    _imported_id(r.settings, 'settings') v (version)
  where l.type = 'done_job';

  insert into job_error (
    job_id, failed_job_id, number, failed_at, attempt, worker, error, details, sweep_at)
  select _imported_id(r.job_id), _imported_id(r.failed_job_id), r.number, r.failed_at, r.attempt,
    r.worker, r.error, l.fields -> 'details', case when r.number = 1 then _now() end
  from import_line l, jsonb_populate_record(null::job_error, l.fields) r
  where l.type = 'error';

  insert into job_step (
    job_id, created_at, sweep_at, deadline, ended_at, bytes, depth, is_signal, name, signal,
    outcome, value)
  select _imported_id(r.job_id), r.created_at,
    case when row_number() over (partition by r.job_id, r.depth) = 1 then _now() end, r.deadline,
    r.ended_at, coalesce(octet_length((l.fields -> 'value')::text), 0), r.depth, r.is_signal,
    r.name, r.signal, r.outcome, l.fields -> 'value'
  from import_line l, jsonb_populate_record(null::job_step, l.fields - 'value') r
  where l.type = 'step';

  insert into job_wait (job_id, depth, name, signals, sleep, abandoned)
  select _imported_id(r.job_id), r.depth, r.name, r.signals, r.sleep is true, r.abandoned is true
  from import_line l, jsonb_populate_record(null::job_wait, l.fields - 'value') r
  where l.type = 'step' and (r.signals is not null or r.sleep or r.abandoned);

  insert into link (job_id, on_id, child, outcome, error, result)
  select _imported_id(r.job_id), _imported_id(r.on_id), r.child, r.outcome, r.error,
    l.fields -> 'result'
  from import_line l, jsonb_populate_record(null::link, l.fields) r
  where l.type = 'link';

  -- The ids change, so a job's batches of dependents become one row that covers them all.
  insert into passed_over (queue_id, group_key, job_id)
  select distinct (_find_queue(l.fields ->> 'queue')).id,
    case when r.job_id is null then r.group_key end, _imported_id(r.job_id)
  from import_line l, jsonb_populate_record(null::passed_over, l.fields) r
  where l.type = 'unpark';

  released := _import_live_jobs(existing);
  perform _import_expired_leases();
  perform _store_run_limit(array[_imported_id(r.job_id)], _fixed_interval(r.max_run_time))
  from import_line l, jsonb_populate_record(null::run_limit, l.fields) r
  where l.type = 'run_limit';
  perform _store_keep_dead(array[_imported_id(r.job_id)], _fixed_interval_or_inf(r.keep_dead))
  from import_line l, jsonb_populate_record(null::job_retention, l.fields) r
  where l.type = 'retention';
  perform _start_dead_retention(
    array(select _imported_id(l.id) from import_line l where l.type = 'dead_job'));
  -- The existing queue may have a higher group_limit.
  perform _defer_group_unparks(q), _notify_if_idle(q.id)
  from queue q
  where q.id = any (existing) and q.current;

  delete from import_id;
  return query
  with removed as (
    -- A queue has one record for each version of its settings.
    delete from import_line l
    returning l.type, case when l.type = 'queue' then l.fields ->> 'queue' end as name
  )
  select r.type, case when r.type = 'queue' then count(distinct r.name) else count(*) end
  from removed r where r.type not in ('header', 'end') group by r.type
  union all
  values ('existing_queue', cardinality(existing)), ('released_job', released)
  union all
  select 'existing_job', skipped where skipped > 0
  order by 1;
end
$$;

comment on function _apply_import is 'Private: imports and deletes the rows of import_line. Returns the result of import_jobs.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_import()
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  records constant bigint := (select count(*) - 2 from import_line);
  problem record;
begin
  with versions as materialized (
    select l.line, l.fields ->> 'queue' as name, q.id, q.version, q.current, q.dead_letter_queue_id
    from import_line l, jsonb_populate_record(null::queue, l.fields) q
    where l.type = 'queue'
  ), steps as materialized (
    select l.line, s.job_id, s.depth, s.is_signal, s.name, s.signal, s.outcome
    from import_line l, jsonb_populate_record(null::job_step, l.fields - 'value') s
    where l.type = 'step'
  )
  select l.line, format('the export should have %s records but has %s',
    left(l.fields ->> 'records', 20), records) as message
  into problem
  from import_line l
  where l.type = 'end' and l.fields -> 'records' <> to_jsonb(records)
  union all
  select max(l.line), format('the record repeats line %s', min(l.line))
  from import_line l
  where l.id is not null
  group by l.id
  having count(*) > 1
  union all
  select max(l.line), format('the record repeats line %s', min(l.line))
  from import_line l
  where l.type in ('queue', 'link', 'error')
  group by l.fields ->> 'version', l.fields ->> 'job_id', l.fields ->> 'on_id',
    l.fields ->> 'number'
  having count(*) > 1
  union all
  select max(l.line), format('the record repeats line %s', min(l.line))
  from import_line l
  where l.type = 'external_id'
  group by l.fields ->> 'queue', l.fields ->> 'external_id'
  having count(*) > 1
  union all
  select max(l.line), format('the record repeats line %s', min(l.line))
  from import_line l
  where l.type in ('group_setting', 'group_starts')
  group by l.type, l.fields ->> 'queue', l.fields ->> 'group_key'
  having count(*) > 1
  union all
  select max(s.line), format('the record repeats line %s', min(s.line))
  from steps s
  group by s.job_id, s.depth, s.is_signal, s.name
  having count(*) > 1
  union all
  select max(s.line), 'no record matches the signal that ended the wait'
  from steps s
  where s.outcome in ('signalled', 'delivered')
  group by s.job_id, s.depth, coalesce(s.signal, s.name)
  having not bool_or(s.is_signal)
  union all
  select max(v.line), 'the queue has two current versions'
  from versions v
  where v.current
  group by v.name
  having count(*) > 1
  union all
  select max(v.line), 'the queue has two names'
  from versions v
  group by v.id
  having count(distinct v.name) > 1
  union all
  select v.line, 'no queue record matches dead_letter_queue_id'
  from versions v
  where v.dead_letter_queue_id not in (select o.id from versions o)
  union all
  select l.line, 'no queue record matches its queue and settings'
  from import_line l
  where case
    when l.id is not null then (l.fields ->> 'queue') is distinct from
      (select jsonb_object_agg(v.version, v.name) from versions v) ->> (l.fields ->> 'settings')
    when l.type in ('dedup_key', 'external_id', 'unpark', 'group_setting', 'group_starts') then
      l.fields ->> 'queue' not in (select v.name from versions v where v.current)
  end
  order by 1
  limit 1;
  if found then
    raise exception 'line %: %', problem.line, problem.message using errcode = '22023';
  end if;
end
$$;
comment on function _check_import is 'Private: checks that the records of an import are complete and consistent with each other.';
end if;

create or replace function _check_record(type text, fields jsonb, known text[], required text[])
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  given constant jsonb := jsonb_strip_nulls(fields - 'payload')
    || case when fields <question mark> 'payload' then '{"payload": 0}'::jsonb else '{}' end;
  q queue;
  j job;
  t group_throttle;
  invalid text;
begin
  if fields - known <> '{}' then
    raise exception 'unknown field "%"',
      (select left(min(k), 200) from jsonb_object_keys(fields - known) k) using errcode = '22023';
  elsif not given <question mark>& required then
    raise exception 'field "%" is missing',
      (select min(k) from unnest(required) k where not given <question mark> k) using errcode = '22023';
  end if;

  if type in ('job', 'dead_job', 'done_job') then
    j := jsonb_populate_record(jsonb_populate_record(j, given -> 'restore_data'), given);
    invalid := case
      when not _is_valid_priority((given ->> 'priority')::integer) then 'priority'
      when jsonb_typeof(fields -> 'headers') <> 'object' then 'headers'
      when j.attempt not between num_nonnulls(j.lease_until) and 2147483646 then 'attempt'
      when j.token < 0 then 'token'
      when j.keep_done < '0' then 'keep_done'
      when not isfinite(j.enqueued_at) then 'enqueued_at'
      when octet_length(j.group_key) > 1000 then 'group_key'
      when j.on_dead not in ('run', 'cancel', 'hold') then 'on_dead'
      when j.parent_id = j.id then 'parent_id'
      when type <> 'job' then null
      when not isfinite(coalesce(j.resume_at, j.run_at)) then 'run_at'
      when j.turn not between _turn_queued() and _turn_parked_dependency()
        or j.turn is null and j.group_key is not null
        or _is_parked(j.turn) and j.run_at <> 'infinity' then 'turn'
    end;
    if invalid is not null then
      raise exception 'field "%" has an invalid value', invalid using errcode = '22023';
    end if;
    if num_nonnulls(j.max_attempts, j.visibility_timeout, j.expires_in, j.retry_backoff,
      j.retry_factor, j.retry_delay, j.retry_max_delay, j.retry_jitter) > 0
    then
      perform _check_run_options(j.max_attempts, j.visibility_timeout, j.expires_in,
        j.retry_backoff, j.retry_factor, j.retry_delay, j.retry_max_delay, j.retry_jitter);
    end if;
  end if;

  case type
    when 'queue' then
      q := jsonb_populate_record(q, given);
      perform _check_queue_name(given ->> 'queue');
      perform _check_queue_options(given -> 'options');
      perform (given ->> 'retry_limit_given')::boolean;
      -- The id belongs to the source. Here it may name a queue with other groups.
      q.id := null;
      perform _apply_queue_settings(q, q, null, '{}');
    when 'group_setting' then
      perform jsonb_populate_record(null::group_setting, given);
    when 'group_starts' then
      t := jsonb_populate_record(t, given);
      perform _require_group_key(t.group_key);
      if (array_ndims(t.starts) = 1 and 0 < all (t.starts)
        and (select sum(n) from unnest(t.starts) n) <= unlimited()) is not true
      then
        raise exception 'field "starts" must be a list of positive integers'
          using errcode = '22023', detail = format('Their sum can be at most %s.', unlimited());
      elsif cardinality(t.started_at) <> cardinality(t.starts) or t.started_at <> array(
        select u.at from unnest(t.started_at) u (at) where isfinite(u.at) order by u.at)
      then
        raise exception 'field "started_at" must have one ascending time for each of "starts"'
          using errcode = '22023';
      end if;
    when 'dead_job' then
      perform _check_choice('reason', (jsonb_populate_record(null::dead_job, given)).reason,
        '{failed,max attempts exceeded,expired,parent died,queue dropped}');
    when 'done_job' then
      perform _check_choice(
        'outcome', (jsonb_populate_record(null::done_job, given)).outcome, '{acked,cancelled}');
    when 'link' then
      perform _check_choice(
        'outcome', (jsonb_populate_record(null::link, given)).outcome, '{acked,dead,cancelled}');
    when 'external_id' then
      perform _check_job_option('external_id', given -> 'external_id'),
        jsonb_populate_record(null::job_external_id, given);
    when 'dedup_key' then
      perform jsonb_populate_record(null::dedup, given);
    when 'error' then
      perform jsonb_populate_record(null::job_error, given);
    when 'run_limit' then
      perform jsonb_populate_record(null::run_limit, given),
        _check_lease('max_run_time', _duration_option(given, 'max_run_time'));
    when 'retention' then
      perform jsonb_populate_record(null::job_retention, given),
        _duration_option(given, 'keep_dead', forever => true);
    when 'step' then
      perform _check_step_record(fields);
    when 'unpark' then
      perform jsonb_populate_record(null::passed_over, given);
    else
      null;
  end case;
end
$$;

comment on function _check_record is 'Private: validates the fields of one export record; see _record_fields.';

create or replace function _export_records(queue_ids bigint[])
returns setof text
language plpgsql
stable
set search_path from current
set timezone = 'UTC'
set intervalstyle = iso_8601
set extra_float_digits = 1
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  names constant jsonb := (
    select jsonb_object_agg(q.id, q.name) from queue q where q.id = any (queue_ids));
  crossing text;
  described bigint[];
begin
  -- A queue can be named twice.
  queue_ids := array(select distinct unnest(queue_ids));
  select format('job %s of queue %s waits for job %s of queue %s',
    l.job_id, (select q.name from queue q where q.id = _queue_of_job(l.job_id) limit 1),
    l.on_id, (select q.name from queue q where q.id = _queue_of_job(l.on_id) limit 1))
  into crossing
  from _exported_jobs(queue_ids, clock) x
  cross join lateral (
    select k.job_id, k.on_id, k.on_id as other_id from link k where k.job_id = x.id
    union all
    select k.job_id, k.on_id, k.job_id from link k where k.on_id = x.id and k.on_id > 0
    offset 0
  ) l
  where x.outcome is null and _queue_of_job(l.other_id) <> all (queue_ids)
  limit 1;
  if found then
    raise exception 'cannot export only one of two linked jobs'
      using errcode = 'JQ004', detail = crossing, hint = 'Export both queues together.';
  end if;

  described := array(
    with recursive needed (id) as (
      select unnest(queue_ids)
      union
      select q.dead_letter_queue_id
      from needed n, lateral (select * from queue v where v.id = n.id offset 0) q
    )
    table needed);
  return query
  select _to_record('queue', q.name, to_jsonb(q) - 'name' || jsonb_build_object('options', (
    select coalesce(jsonb_object_agg(o.name, o.value), '{}')
    from queue_option o
    where o.queue_id = q.id and q.current),
    'retry_limit_given', nullif(_has_given_retry_limit(q.version), false)))::text
  from unnest(described) n (id), lateral (select * from queue v where v.id = n.id offset 0) q
  order by q.version;

  return query
  select _to_record('group_setting', q.name, to_jsonb(s)
    || jsonb_build_object('paused_until', p.until))::text
  from (select * from queue v where v.id = any (described) offset 0) q
  cross join lateral (
    select * from group_setting k where k.queue_id = q.id and q.current offset 0) s
  cross join lateral (select case when s.paused_until > clock then s.paused_until end) p (until)
  where num_nonnulls(s.group_limit, s.rate_limit, s.rate_interval, p.until) > 0
  order by q.name, s.group_key;

  return query
  select distinct on (n.id, t.group_key)
    _to_record('group_starts', names ->> n.id::text, to_jsonb(t) - 'counted_until')::text
  from unnest(queue_ids) n (id)
  cross join lateral (select v from queue v where v.id = n.id and v.current offset 0) q (target)
  cross join lateral (select * from group_throttle k where k.queue_id = n.id offset 0) t
  cross join lateral _group_limits(q.target, t.group_key, clock) l
  where l.rate_limit is not null and t.started_at[cardinality(t.starts)] > clock - l.rate_interval
  order by n.id, t.group_key, t.counted_until desc;

  -- The subqueries sort rows instead of their longer records.
  return query
  select (_to_record('job', names ->> _queue_of(j.lane_id)::text, to_jsonb(j))
    || jsonb_build_object('priority', _priority_of(j.lane_id), 'payload', j.payload)
    || case when j.awaited and j.run_at > clock then jsonb_build_object('run_at', _own_run_at(j))
      else '{}' end
    || case when j.lease_until <= clock then '{"lease_until": "-infinity"}'::jsonb else '{}' end
    || _json_field('headers', j.headers) || _json_field('progress', j.progress))::text
  from (
    select x.*
    from unnest(queue_ids) q (id)
    cross join lateral (
      select * from job r
      where r.lane_id between _first_lane(q.id) and _last_lane(q.id) and r.lane_id > 0
      offset 0
    ) x
    order by x.id
  ) j
  order by j.id;

  return query
  select (_to_record('dead_job', names ->> d.queue_id::text, to_jsonb(d))
    || _json_field('payload', d.payload) || _json_field('headers', d.headers)
    || _json_field('progress', d.progress))::text
  from (
    select x.*
    from unnest(queue_ids) q (id)
    cross join lateral (select * from dead_job r where r.queue_id = q.id offset 0) x
    order by x.id
  ) d
  order by d.id;

  return query
  select (_to_record('done_job', names ->> d.queue_id::text, to_jsonb(d))
    || case when d.restore_data <question mark> 'lease_end' then jsonb_build_object('restore_data',
      jsonb_strip_nulls(d.restore_data - 'lease_end'
        || jsonb_build_object('started_at', _start_of_done(d)))) else '{}' end
    || _json_field('payload', d.payload) || _json_field('headers', d.headers)
    || _json_field('progress', d.progress) || _json_field('result', d.result))::text
  from (
    select x.*
    from unnest(queue_ids) q (id)
    cross join lateral (
      select * from (table done_job union all table done_job_legacy) r
      where r.queue_id = q.id and r.keep_until > clock
      offset 0
    ) x
    order by x.id
  ) d
  order by d.id;

  return query
  select (_to_record('error', null, to_jsonb(e)) || _json_field('details', e.details))::text
  from _exported_jobs(queue_ids, clock) x
  cross join lateral (
    select r.job_id, r.number, r.failed_job_id, r.failed_at, r.attempt, r.worker, r.error, r.details
    from job_error r
    where r.job_id = x.id
    union all
    select j.id, (select coalesce(max(r.number), 0) + 1 from job_error r where r.job_id = j.id),
      j.id, _lease_end(j), j.attempt, j.worker, _expiry_error(), null
    from job j
    where j.id = x.id and j.lease_until <= clock
    offset 0
  ) e
  order by e.job_id, e.number;

  return query
  select _to_record('run_limit', null, to_jsonb(r) - '{token,deadline,sweep_at}'::text[])::text
  from _exported_jobs(queue_ids, clock) x
  cross join lateral (select * from run_limit k where k.job_id = x.id and k.token = 0 offset 0) r
  where x.outcome is distinct from 'acked'
  order by r.job_id;

  return query
  select _to_record('retention', null, to_jsonb(r) - 'sweep_at')::text
  from _exported_jobs(queue_ids, clock) x
  cross join lateral (select * from job_retention k where k.job_id = x.id offset 0) r
  where x.outcome is distinct from 'acked'
  order by r.job_id;

  return query
  select (_to_record('step', null, (to_jsonb(s) - '{sweep_at,bytes,value}'::text[])
    || coalesce(w.fields, '{}')) || _json_field('value', s.value))::text
  from _exported_jobs(queue_ids, clock) x
  cross join lateral (select * from job_step k where k.job_id = x.id offset 0) s
  left join lateral (
    select jsonb_build_object(
      'signals', k.signals, 'sleep', nullif(k.sleep, false),
      'abandoned', nullif(k.abandoned, false)) as fields
    from job_wait k
    where k.job_id = s.job_id and k.depth = s.depth and k.name = s.name and not s.is_signal
    offset 0) w on true
  order by s.job_id, s.depth, s.is_signal, s.name;

  -- A dead letter brings the links of the job that died.
  return query
  with recursive waiting (id) as (
    select x.id from _exported_jobs(queue_ids, clock) x where x.outcome is distinct from 'acked'
    union
    select l.on_id
    from waiting w, lateral (select * from link k where k.job_id = w.id offset 0) l
    where _is_letter_link(l.child, l.outcome)
  )
  select (_to_record('link', null, to_jsonb(l) - 'at_commit')
    || _json_field('result', l.result))::text
  from waiting w
  cross join lateral (select * from link k where k.job_id = w.id offset 0) l
  order by l.job_id, l.on_id;

  return query
  select _to_record('dedup_key', q.name, to_jsonb(d) - 'sweep_at')::text
  from (select * from queue v where v.id = any (queue_ids) offset 0) q
  cross join lateral (select * from dedup k where k.queue_id = q.id and q.current offset 0) d
  where d.until > clock or exists (select from job j where j.id = d.job_id offset 0)
  order by q.name, d.key;

  -- An external id can name a job through one of its predecessors; see _external_id_holder.
  return query
  with recursive named (id, holder_id) as (
    select x.id, x.id from _exported_jobs(queue_ids, clock) x
    union
    select e.failed_job_id, n.holder_id
    from named n, lateral (select * from job_error r where r.job_id = n.id offset 0) e
    where e.failed_job_id <> e.job_id
  ), candidate as materialized (
    select distinct x.queue_id, x.external_id, n.holder_id
    from named n, lateral (select * from job_external_id r where r.job_id = n.id offset 0) x
    where x.queue_id = any (queue_ids)
  )
  select _to_record('external_id', q.name,
    jsonb_build_object('external_id', c.external_id, 'job_id', c.holder_id))::text
  from candidate c
  cross join lateral (select * from queue v where v.id = c.queue_id and v.current offset 0) q
  where _external_id_holder(c.queue_id, c.external_id) = c.holder_id
    and exists (
      select from job_external_id f
      where (f.external_id, f.queue_id, f.number) = (c.external_id, c.queue_id, 1)
      offset 0)
  order by q.name, c.external_id;

  return query
  select _to_record('unpark', q.name, to_jsonb(p))::text
  from (select * from queue v where v.id = any (queue_ids) offset 0) q
  cross join lateral (select * from passed_over k where k.queue_id = q.id and q.current offset 0) p
  order by q.name, p.group_key, p.job_id;
end
$$;

comment on function _export_records is 'Private: returns the records of the given queues, without the header and the end record.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _import_external_ids()
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  wanted record;
  holder bigint;
begin
  for wanted in
    select (_find_queue(l.fields ->> 'queue')).id as queue_id, r.external_id, r.job_id, l.line,
      r.job_id in (select j.id from import_line j where j.type = 'job') as live
    from import_line l, jsonb_populate_record(null::job_external_id, l.fields) r
    where l.type = 'external_id'
    order by 1, 2
  loop
    holder := _reserve_external_id(wanted.queue_id, wanted.external_id);
    continue when holder is not null and not wanted.live;
    if holder is not null then
      raise exception 'line %: job % already has the external id', wanted.line, holder
        using errcode = 'JQ004', hint = 'Check whether the jobs were already imported.';
    end if;
    perform _assign_external_id(wanted.queue_id, wanted.external_id, _imported_id(wanted.job_id));
  end loop;
end
$$;
comment on function _import_external_ids is 'Private: assigns the external ids of an import to their jobs.';
end if;

create or replace function _import_keys()
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  clock constant timestamptz := _now();
  wanted record;
  holder bigint;
begin
  for wanted in
    select l.line, r.key, r.job_id as old_id,
      r.job_id in (select j.id from import_line j where j.type = 'job') as live,
      r.job_id in (
        select j.id from import_line j
        where j.type = 'job' and (j.fields ->> 'expires_at')::timestamptz <= clock) as expired,
      _imported_id(r.job_id) as job_id, r.until,
      (select q.id from queue q where q.name = l.fields ->> 'queue' and q.current) as queue_id,
      case when r.until is not null
        then date_trunc('minute', greatest(r.until, clock)) + interval '2 min' end as sweep_at
    from import_line l, jsonb_populate_record(null::dedup, l.fields) r
    where l.type = 'dedup_key'
    order by queue_id, r.key
  loop
    insert into dedup (queue_id, key, job_id, until, sweep_at)
    values (wanted.queue_id, wanted.key, wanted.job_id, wanted.until, wanted.sweep_at)
    on conflict do nothing;
    continue when found;
    update dedup d
    set job_id = wanted.job_id
    where d.queue_id = wanted.queue_id and d.key = wanted.key
      and wanted.live and d.job_id = wanted.old_id and d.until = wanted.until
      and not exists (select from job j where j.id = wanted.old_id);
    continue when found;
    holder := _reserve_key(wanted.queue_id, wanted.key, to_replace => false, windowed => false);
    continue when holder is not null and (wanted.expired or not wanted.live);
    if holder is not null then
      raise exception 'line %: job % already holds the dedup key', wanted.line, holder
        using errcode = 'JQ004', hint = 'Import again when the key is free.';
    end if;
    update dedup d
    set job_id = wanted.job_id, until = wanted.until, sweep_at = wanted.sweep_at
    where d.queue_id = wanted.queue_id and d.key = wanted.key;
  end loop;
end
$$;

comment on function _import_keys is 'Private: assigns the dedup keys of an import to their jobs.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _import_live_jobs(existing bigint[])
returns bigint
language plpgsql
volatile
set search_path from current
as $$
declare
  queue_ids constant jsonb := (
    select jsonb_object_agg(i.old_id, (select q.id from queue q where q.version = i.new_id))
    from import_id i
    where i.kind = 'settings');
  earliest jsonb;
  used record;
  released bigint := 0::bigint;
begin
  perform pg_advisory_xact_lock_shared(_import_lock_key(e.id)) from unnest(existing) e (id);
  for used in
    select _lane_id((queue_ids -> r.settings)::bigint, r.priority) as id,
      count(r.group_key) > 0 as ordered, bool_or(r.linked) is true as linked,
      count(*) filter (where not _expired_at_export(r.lease_until, r.enqueued_at)) as leases
    from import_line l, jsonb_to_record(l.fields) r (
      settings text, priority integer, group_key text, linked boolean, lease_until timestamptz,
      enqueued_at timestamptz)
    where l.type = 'job'
    group by 1
  loop
    perform _register_producer(used.id);
    perform _add_lane(used.id, used.ordered, used.linked);
    released := released + used.leases;
  end loop;
  select jsonb_object_agg(x.id, case when x.id = any (existing) then _now() else x.created_at end)
  into earliest
  from (
    select q.id, min(q.created_at) as created_at
    from queue q
    where q.id = any (array(select i.new_id from import_id i where i.kind = 'queue'))
    group by q.id
  ) x;

  insert into job overriding system value
  select j.*
  from (
    select l.fields, q.queue_id,
      (earliest ->> q.queue_id)::timestamptz + interval '1 us' * (dense_rank() over w - 1)
        as not_before
    from import_line l, lateral (select queue_ids ->> (l.fields ->> 'settings')) q (queue_id)
    where l.type = 'job'
    window w as (partition by q.queue_id::bigint order by (l.fields ->> 'run_at')::timestamptz
      rows current row)
  ) x
  cross join _reenter_job(_imported_job(x.fields, x.queue_id::bigint), 'import', x.not_before) j;
  return released;
end
$$;
comment on function _import_live_jobs is 'Private: inserts the live jobs of an import. Returns the number of leases it released.';
end if;

create or replace function _import_queues()
returns bigint[]
language plpgsql
volatile
set search_path from current
as $$
declare
  existing bigint[] := '{}'::bigint[];
  source record;
begin
  perform _lock_queue_table();
  for source in
    select distinct on (r.id) l.line, r.id, r.policy, q.id as target_id, q.policy as target_policy,
      r.current, l.fields -> 'options' as options
    from import_line l
    cross join jsonb_populate_record(null::queue, l.fields) r
    left join lateral (
      select v.id, v.policy from queue v where v.name = l.fields ->> 'queue' and v.current offset 0
    ) q on r.current
    where l.type = 'queue'
    order by r.id, r.current desc
  loop
    if source.policy <> source.target_policy then
      raise exception 'line %: the queue exists with policy "%" instead of "%"',
        source.line, source.target_policy, source.policy
        using errcode = 'JQ004', hint = 'Change the policy of the existing queue.';
    end if;
    existing := array_remove(existing || source.target_id, null);
    insert into import_id values (
      source.id, coalesce(source.target_id, nextval(pg_get_serial_sequence('queue', 'id'))),
      'queue');
    if source.current and source.target_id is null then
      perform _set_queue_options(_imported_id(source.id, 'queue'), source.options, '{}');
    end if;
  end loop;

  insert into import_id
  select (l.fields ->> 'version')::bigint, nextval(pg_get_serial_sequence('queue', 'version')),
    'settings'
  from import_line l
  where l.type = 'queue'
  order by 1;

  with inserted as (
    insert into queue overriding system value
    select n.*
    from import_line l, jsonb_populate_record(null::queue, l.fields) r,
      jsonb_populate_record(r, jsonb_build_object(
        'version', _imported_id(r.version, 'settings'),
        'id', _imported_id(r.id, 'queue'),
        'name', l.fields -> 'queue',
        'current', r.current and _imported_id(r.id, 'queue') <> all (existing),
        'keep_dead', coalesce(
          (select q.keep_dead from queue q where q.id = _imported_id(r.id, 'queue') and q.current),
          r.keep_dead),
        'created_at', least(r.created_at, _now()),
        'dead_letter_queue_id', _imported_id(r.dead_letter_queue_id, 'queue'))) n
    where l.type = 'queue'
    returning id, current
  )
  insert into lane (id) select _lane_id(i.id) from inserted i where i.current;
  insert into given_retry_limit
  select _imported_id((l.fields ->> 'version')::bigint, 'settings')
  from import_line l
  where l.type = 'queue' and (l.fields ->> 'retry_limit_given')::boolean
    and (l.fields ->> 'retry_max_delay')::interval = '5 min';

  -- This changes nothing, but rejects a cycle.
  perform alter_queue(q.name, dead_letter_queue => d.name)
  from (select distinct l.fields ->> 'queue' from import_line l where l.type = 'queue') i (name)
  cross join lateral (select * from queue v where v.name = i.name and v.current offset 0) q
  cross join lateral (
    select * from queue v where v.id = q.dead_letter_queue_id and v.current offset 0) d;
  return existing;
end
$$;

comment on function _import_queues is 'Private: inserts the queue records of an import. Returns the ids of queues that existed.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _imported_id(old_id bigint, kind text default 'job')
returns bigint
language sql
stable
strict
set search_path from current
as $$
  select i.new_id from import_id i where i.old_id = $1 and i.kind = $2 collate "C"
$$;
comment on function _imported_id is 'Private: returns the id that the running import has assigned to an id of the export.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _json_field(name text, value jsonb)
returns jsonb
language sql
stable
return case when value is null then '{}' else jsonb_build_object(name, value) end;
comment on function _json_field is 'Private: returns an object with one field, or an empty object if the value is SQL null.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _queue_of_job(job_id bigint)
returns bigint
language sql
stable
set search_path from current
as $$
  select coalesce(
    (select _queue_of(j.lane_id) from job j where j.id = job_id),
    (select d.queue_id from dead_job d where d.id = job_id))
$$;
comment on function _queue_of_job is 'Private: returns the queue id of a live or dead job, or null.';
end if;

create or replace function _record_fields(type text, out known text[], out required text[])
language plpgsql
stable
set search_path from current
as $$
begin
  select t.added || array_agg(a.attname::text),
    t.added || array_agg(a.attname::text) filter (where a.attnotnull)
  into known, required
  from (
    values
      ('header', null::regclass, '{format,version}'::text[]),
      ('queue', 'queue', '{queue,options}'),
      ('group_setting', 'group_setting', '{queue}'),
      ('group_starts', null, '{queue,group_key,started_at,starts}'),
      ('job', 'job', '{queue,priority}'),
      ('dead_job', 'dead_job', '{queue}'),
      ('done_job', 'done_job', '{queue}'),
      ('error', 'job_error', '{}'),
      ('run_limit', null, '{job_id,max_run_time}'),
      ('retention', null, '{job_id,keep_dead}'),
      ('step', 'job_step', '{name}'),
      ('link', 'link', '{}'),
      ('dedup_key', 'dedup', '{queue}'),
      ('external_id', null, '{queue,external_id,job_id}'),
      ('unpark', 'passed_over', '{queue}'),
      ('end', null, '{records,omitted}')
  ) t (name, relation, added)
  left join pg_attribute a on a.attrelid = t.relation and a.attnum > 0 and not a.attisdropped
    and a.attname not in ('name', 'lane_id', 'queue_id', 'at_commit', 'sweep_at', 'bytes')
  where t.name = type
  group by t.added;
  if not found then
    raise exception 'unknown record type "%"', left(type, 200) using errcode = '22023';
  elsif type = 'queue' then
    known := known || '{retry_limit_given}'::text[];  -- a row of given_retry_limit
  elsif type = 'step' then
    known := known || '{signals,sleep,abandoned}'::text[];  -- the columns of job_wait
  end if;
end
$$;

comment on function _record_fields is 'Private: returns the known and the required fields of a type of export record.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _to_record(type text, queue text, columns jsonb)
returns jsonb
language sql
stable
return jsonb_strip_nulls(
  columns - '{lane_id,queue_id,payload,headers,progress,result,details}'::text[]
  || jsonb_build_object('type', type, 'queue', queue));
comment on function _to_record is 'Private: converts a row to an export record, without null columns and JSON columns.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function export_jobs(queues text[] default null, options jsonb default '{}')
returns setof text
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  queue_ids bigint[];
  records bigint;
begin
  perform _check_caller('export_jobs');
  perform _check_options(options);
  queue_ids := case when queues is null then array(select distinct q.id from queue q)
    else array(select (_find_queue(u.name)).id from unnest(queues) u (name)) end;
  return query select '{"type": "header", "format": "pgq_sql.export", "version": 1}'::text;
  return query select _export_records(queue_ids);
  get diagnostics records = row_count;
  return query
  select jsonb_build_object('type', 'end', 'records', records, 'omitted', jsonb_build_object(
    'schedules', case when queues is null then (select count(*) from schedule)
      else (select count(*) from schedule s where s.queue = any (queues collate "C")) end,
    'subscriptions', (
      select count(*) from subscription s where s.queue_id = any (queue_ids))))::text;
end
$$;
comment on function export_jobs is $comment$
Returns the settings and the live, dead and done jobs of queues, as lines of JSON for `import_jobs`.

All lines come from one snapshot. Schedules and subscriptions are not exported, and the last line
counts them.

Arguments:
  queues: The names of the queues. Null exports all queues.
  options: Reserved. Any key raises JQ005.

Errors: JQ001, JQ005, 22023; JQ004 if a job is linked to a job of a queue that is not exported.

Example:
  select * from pgq_sql.export_jobs(queues => array['emails']);
$comment$;
end if;

create or replace function import_jobs(lines text[], options jsonb default '{}')
returns table (item text, count bigint)
language plpgsql
volatile
security definer
set search_path from current
set timezone = 'UTC'
set enable_seqscan = off
set jit = off
as $$
declare
  counter constant text := _setting_name('import');
  number bigint := coalesce(nullif(current_setting(counter, true), '')::bigint, 0);
  kind text := (select l.type from import_line l where l.type = 'header');
  line text;
  parsed jsonb;
  known text[];
  required text[];
  batch import_line[];
  cause text;
  omitted text;
begin
  perform _check_caller('import_jobs');
  perform _check_options(options);
  perform _require_read_committed('import_jobs');
  if lines is null then
    raise exception 'lines must not be null' using errcode = '22023';
  end if;
  begin
    foreach line in array lines loop
      number := number + 1;
      continue when coalesce(ltrim(line, E' \t\r\n'), '') = '';
      parsed := line::jsonb;
      if kind is null and not parsed @> '{"type": "header", "format": "pgq_sql.export"}' then
        raise exception 'expected the header of a pgq_sql export' using errcode = '22023';
      elsif kind is null and parsed -> 'version' <> '1' then
        raise exception 'unsupported format version; this schema reads version 1'
          using errcode = '22023';
      elsif kind = 'end' or kind is not null and parsed ->> 'type' = 'header' then
        raise exception 'the input must contain exactly one export' using errcode = '22023';
      elsif kind is distinct from parsed ->> 'type' then
        kind := coalesce(parsed ->> 'type', '');
        select f.known, f.required into known, required from _record_fields(kind) f;
      end if;
      parsed := parsed - 'type';
      perform _check_record(kind, parsed, known, required);
      batch := batch || (
        number, kind, case when kind <> 'queue' then parsed ->> 'id' end, parsed)::import_line;
    end loop;
  exception when data_exception or program_limit_exceeded then
    get stacked diagnostics cause = pg_exception_detail;
    -- The detail of a JSON syntax error can quote a payload.
    raise exception 'line %: %', number, left(sqlerrm, 300)
      using errcode = '22023',
        detail = case when sqlstate = '22P02' and cause <> ''
          then 'each line must be one complete JSON object' else cause end;
  end;
  set constraints import_committed deferred;
  insert into import_line select * from unnest(batch);
  perform set_config(counter, case when kind = 'end' then '' else number::text end, true);
  if kind = 'end' then
    select string_agg(format('%s: %s', k.name, o.value), ', ' order by k.name) into omitted
    from import_line l, unnest('{schedules,subscriptions}'::text[]) k (name),
      jsonb_path_query(l.fields -> 'omitted' -> k.name, 'strict $ <question mark> (@ > 0)') o (value)
    where l.type = 'end';
    return query select * from _apply_import();
    if omitted is not null then
      raise warning 'an export has no schedules or subscriptions'
        using errcode = '01JQ1',
          detail = format('omitted %s', omitted),
          hint = 'Create those that this database lacks with schedule and subscribe.';
    end if;
  end if;
end
$$;

comment on function import_jobs is $comment$
Imports the lines of `export_jobs`.

Jobs get new ids. Missing queues are created, and existing queues keep their settings and those of
their groups. A dead, done or claimed job is skipped if its queue still has it, as after
`purge_queue`.

The call with the last line returns a count for each record type, for `existing_queue`, for
`released_job` and, if jobs were skipped, for `existing_job`. Other calls return no rows. The call
warns if the exported queues had schedules or subscriptions, which an export omits.

Arguments:
  lines: The next lines of the export, in order. They can be divided among any number of calls in
    one transaction, which cannot commit without the last line.
  options: Reserved. Any key raises JQ005.

Errors: 22023, which names the invalid line; JQ004 if the dedup key or external id of a live job is
in use, or a queue has another policy; JQ005; 25001 above READ COMMITTED.

Example:
  create temporary table backup as select array(select pgq_sql.export_jobs()) as lines;
  select pgq_sql.purge_queue('emails');
  select * from pgq_sql.import_jobs(lines => (select lines from backup));
$comment$;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _begin_sweep(caller text, n integer)
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  if n is null or n < 0 then
    raise exception 'n is % but must be at least 0', coalesce(n::text, 'null')
      using errcode = '22023';
  end if;
  perform _require_read_committed(caller);
  perform set_config(_setting_name('budget'),
    jsonb_build_object('rows', n, 'bytes', 65536::bigint * greatest(n, 32))::text, true);
  perform _forget_lost_jobs();
end
$$;
comment on function _begin_sweep is 'Private: validates a call of sweep or sweep_queue, opens its budget and repairs schedules.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _expired_leases_past_head(
  lane_id bigint,
  head timestamptz,
  head_id bigint,
  n integer
)
returns bigint[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  near constant bigint[] := array(
    select x.id
    from (
      select j.id, j.lease_until
      from job j
      where j.lane_id = _expired_leases_past_head.lane_id
        and j.lane_id > 0
        and (j.run_at, j.id)
          >= (coalesce(head, '-infinity'), coalesce(_expired_leases_past_head.head_id, 0))
        and j.run_at <= clock
      order by j.run_at, j.id
      limit n
    ) x
    where x.lease_until <= clock);
begin
  perform from group_cursor c
  where c.lane_id = _expired_leases_past_head.lane_id order by c.step desc limit 1;
  if not found then
    return near;
  end if;
  return near || array(
    select h.id
    from job h
    where _queue_of(h.lane_id) = _queue_of(_expired_leases_past_head.lane_id)
      and h.group_key is not null
      and h.turn = _turn_holds_slot()
      and h.lane_id = _expired_leases_past_head.lane_id
      and (h.run_at, h.id)
        >= (coalesce(head, '-infinity'), coalesce(_expired_leases_past_head.head_id, 0))
      and h.lease_until <= clock
    limit 10::bigint * n);
end
$$;
comment on function _expired_leases_past_head is 'Private: returns the expired leases among the first n jobs from a lane''s head. A null head means the start of the lane.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _maintain_queue(queue_id bigint)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
set extra_float_digits = 1
as $$
declare
  before constant double precision := _next_maintenance_at(queue_id);
  clock constant double precision := date_part('epoch', _now());
  this_second constant double precision := floor(clock + 0.05);
  sweep_due constant boolean := floor(before) <> this_second;
  next_at double precision := clock + 0.05;
  lanes_idle boolean;
begin
  perform set_config(_setting_name('behind'), '', true) where _head_is_behind();
  perform
  from lane l
  cross join _watermark(l.id) m
  where l.id between _first_lane(queue_id) and _last_lane(queue_id)
    and date_part('epoch', m.made_at) between greatest(clock, this_second) - 0.05 and next_at;
  if before = 0 or not found then
    -- More than nine lanes may include some for _remove_drained_lanes.
    select count(*) <= 9 and not bool_or(
      (m.busy or (m.tail, m.tail_id) < (m.head, m.head_id)) is true or exists (
        select from job j
        where j.lane_id = l.id
          and j.lane_id > 0
          and (j.run_at, j.id) >= (coalesce(m.tail, '-infinity'), coalesce(m.tail_id, 0))
          and j.run_at <= to_timestamp(clock)
        offset 0))
    into lanes_idle
    from lane l
    left join _watermark(l.id) m on m.head <= to_timestamp(clock)
    where l.id between _first_lane(queue_id) and _last_lane(queue_id);
    if (sweep_due or not lanes_idle) and _run_maintenance(queue_id, sweep_due, lanes_idle) then
      next_at := 0;
    elsif date_part('epoch', _now()) > clock + 0.025 then
      -- A single consumer needs time to work between long sweeps.
      next_at := date_part('epoch', _now()) + 0.05;
    end if;
  end if;
  perform set_config(_setting_name('tended') || '_' || queue_id, next_at::text, false);
end
$$;
comment on function _maintain_queue is 'Private: runs the bounded maintenance of one queue during a claim, unless another session has just done so.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _next_maintenance_at(queue_id bigint)
returns double precision
language sql
stable
return coalesce(nullif(
  current_setting(concat('pgq_sql.tended_', 'queue'::regclass::oid, '_', queue_id), true),
  ''), '0')::double precision;
comment on function _next_maintenance_at is 'Private: returns when this session should next maintain a queue, as Unix time. It returns 0 before the first time and while work is left.';
end if;

create or replace function _nothing_to_sweep(queue_id bigint, clock timestamptz)
returns boolean
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  since constant timestamptz := _expiry_checked_at(queue_id, clock) - interval '3 seconds';
begin
  return exists (
    select
    from queue q
    where q.id = _nothing_to_sweep.queue_id
      and q.current
      and current_setting(_setting_name('errors_swept'), true)
        = floor(date_part('epoch', clock) / 60)::bigint::text
      and not exists (
        select from job j where j.expires_at between since and clock
        union all
        select from schedule s where s.queue = q.name and s.due_at <= clock + interval '100 ms'
        union all
        select from dead_job d
        where d.queue_id = q.id
          and d.dead_at > (select s.dead_after from _dead_scan_start(q.id, clock) s)
          and d.dead_at < clock - least(q.keep_dead, '2000 years')
        union all
        select from dead_purge p where p.queue_id = q.id and p.purge_at < clock
        union all
        select from dedup k
        where k.queue_id = q.id
          and k.sweep_at <= clock
          and k.sweep_at >= coalesce(
            (select m.head from _watermark(_key_cursor_id(q.id)) m where m.head <= clock),
            '-infinity')
        union all
        select from passed_over p where p.queue_id = q.id));
end
$$;

comment on function _nothing_to_sweep is 'Private: returns true only if a queue has no maintenance due outside its lanes.';

create or replace function _purge_dead_jobs(target queue, n integer)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  cutoff constant timestamptz := case when target.keep_dead < _longest_duration()
    then clock - target.keep_dead else '-infinity' end;
  purged bigint := 0::bigint;
begin
  if not target.current then
    perform _unblock_dead_jobs(target.id, least(n, (_budget_left('dead')).n));
  end if;
  if exists (select from dead_purge p where p.queue_id = target.id and p.purge_at < clock) then
    purged := _purge_by_own_retention(target.id, least(n, (_budget_left('dead')).n));
  end if;
  purged := purged + _purge_by_queue_retention(
    target.id, cutoff, least(n - purged, (_budget_left('dead')).n)::integer);
  if exists (select from dead_scan s where s.queue_id = target.id) then
    purged := purged + _recheck_dead_jobs(
      target.id, cutoff, least(n - purged, (_budget_left('dead')).n)::integer);
  end if;
  return purged;
end
$$;

comment on function _purge_dead_jobs is 'Private: deletes up to n dead jobs older than their own or their queue''s keep_dead, and returns their number.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _queue_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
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
  clock constant timestamptz := _now();
  most constant integer := 1000;
begin
  return query
  select 'warning', 'open producer', format('queue "%s"', q.name),
    format('priority %s, since %s, pids %s', _priority_of(l.id), m.tail, p.pids),
    'A transaction that enqueued jobs is still open. It delays those jobs and slows down sweeps.'
  from (select distinct i.id from lane i) l
  join queue q on q.id = _queue_of(l.id) and q.current
  cross join _watermark(l.id) m
  left join lateral (
    select j.id from job j
    where j.lane_id = l.id and j.lane_id > 0 and j.run_at <= m.tail
    limit 1
  ) j on true
  cross join lateral (
    select array_to_string(array_agg(distinct k.pid), ', ') as pids
    from pg_locks k
    where k.locktype = 'advisory'
      and k.objsubid = 1
      and k.mode = 'ShareLock'
      and (k.classid::bigint << 32) | k.objid::bigint in (_lane_lock_key(l.id), _lane_lock_key(0))
      and k.database = (select d.oid from pg_database d where d.datname = current_database())
  ) p
  where m.tail < least(m.head, clock - interval '1 minute')
    and j.id is null
    and p.pids is not null;

  return query
  with late as materialized (
    select q.id, q.name, q.paused, due.*
    from queue q
    cross join lateral (
      select min(x.lease_until) as lease_until, sum(x.ready)::bigint as ready,
        max(x.total) < most as exact, clock - min(x.since) as oldest_ready
      from (
        select distinct i.id from lane i where i.id between _first_lane(q.id) and _last_lane(q.id)
      ) l
      left join _watermark(l.id) m on m.tail <= clock
      cross join lateral (
        select count(*) as total, min(j.lease_until) as lease_until,
          count(*) filter (where j.since <= clock) as ready, min(j.since) as since
        from (
          select r.lease_until, coalesce(r.lease_until, r.run_at) as since
          from job r
          where r.lane_id = l.id
            and r.lane_id > 0
            and r.run_at between coalesce(m.tail, '-infinity') and clock
          order by r.run_at, r.id
          limit most
        ) j
      ) x
    ) due
    where q.current and due.oldest_ready > interval '1 minute'
  )
  (select 'error', 'nobody sweeps', format('queue "%s"', q.name),
    format('a lease expired at %s', q.lease_until),
    'Run a Python worker with sweeps on, claim from the queue under READ COMMITTED, or call '
    'sweep() every minute.'
  from late q
  where q.lease_until < clock - interval '1 minute'
  order by q.name)
  union all
  (select case when q.paused then 'info' else 'warning' end,
    case when q.paused then 'paused with jobs waiting' else 'backlog' end,
    format('queue "%s"', q.name),
    format('%s ready%s, the first for %s', s.ready, case when not s.exact then ' or more' end,
      date_trunc('second', s.oldest_ready)),
    case when q.paused then 'Call resume_queue to continue processing.'
      else (select * from _backlog_hint(q.id,
        'Check that workers are running, add workers, or claim larger batches.')) end
  from late q
  cross join lateral (select * from _has_group_limits(q.id) offset 0) g (limited)
  cross join lateral (
    select q.ready, q.exact, q.oldest_ready where not g.limited
    union all
    select x.ready, x.exact, x.oldest_ready from queue_stats(q.name, most) x where g.limited
    offset 0
  ) s
  where s.oldest_ready > interval '5 minutes'
  order by q.name);
end
$$;
comment on function _queue_findings is 'Private: returns doctor''s findings about open producers, unswept leases and backlogs.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _record_suspects(job_ids bigint[])
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  perform _sweep_suspects(1000 + cardinality(job_ids));

  with expired as (
    select x.id, x.attempt, x.one_left, x.attempt > 1 and (x.one_left or x.repeated) as suspected
    from (
      select j.id, j.attempt,
        _may_be_suspect(j.last_error) and not exists (
          select from suspect p where p.job_id = j.id and p.attempt = j.attempt - 1 offset 0
        ) as repeated,
        j.attempt + 1 >= coalesce(
          j.max_attempts,
          (select q.max_attempts from queue q where q.version = j.settings)) as one_left
      from job j
      where j.id = any (job_ids)
    ) x
  ), outdated as (
    delete from suspect o
    where o.job_id = any (array(select e.id from expired e where not e.suspected))
  )
  insert into suspect as s (job_id, attempt, max_held, since)
  select e.id, e.attempt + 1, case when e.one_left then 1 else 4 end, _now()
  from expired e
  where e.suspected
  on conflict (job_id) do update
  set attempt = excluded.attempt, since = excluded.since, holder = null,
    max_held = case when s.attempt + 1 = excluded.attempt then 1 else excluded.max_held end;
end
$$;
comment on function _record_suspects is 'Private: records which of these jobs with expired leases must run apart.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _run_maintenance(queue_id bigint, sweep_due boolean, lanes_idle boolean)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
set lock_timeout = '100 ms'
as $$
declare
  clock constant timestamptz := _now();
  until constant double precision := date_part('epoch', clock) + 0.05;
  failed_at constant text := _setting_name(concat('failed_', queue_id));
  unfinished boolean := false;
  failure text;
begin
  if coalesce(current_setting(_setting_name('timeline'), true), '') = '' then
    perform _handle_failover();
  end if;
  -- test point: maintenance isolation check
  if current_setting('transaction_isolation') <> 'read committed'
    or until - nullif(current_setting(failed_at, true), '')::double precision between 0 and 1
  then
    return false;
  end if;
  begin
    if lanes_idle and _nothing_to_sweep(queue_id, clock) then
      perform _record_expiry_check(queue_id, clock);
      return false;
    end if;
  exception when others then
    failure := sqlerrm;
  end;
  begin
    perform _advance_watermarks(queue_id);
    if _head_is_behind() then
      return true;
    end if;
  exception when others then
    failure := sqlerrm;
  end;
  if (sweep_due or exists (
      select
      from lane l
      cross join _watermark(l.id) m
      where l.id between _first_lane(queue_id) and _last_lane(queue_id)
        and (m.tail, m.tail_id) < (m.head, m.head_id)
        and not m.sweep_at between clock and clock + interval '1 hour'))
    and _try_sweep_lock(queue_id, floor(until))
  then
    perform _open_claim_budget();
    begin
      unfinished := _sweep_batch(queue_id, 1000);
    exception when others then
      failure := sqlerrm;
      begin
        perform _sweep_lanes(queue_id, 1000);
      exception when others then
        null;
      end;
    end;
    begin
      if (_fire_due_schedules(100, queue_id)).unfinished then
        unfinished := true;
      end if;
    exception when others then
      failure := sqlerrm;
    end;
  end if;
  if failure is not null then
    perform set_config(failed_at, until::text, false);
    raise warning 'queue maintenance failed: %', failure
      using errcode = 'JQ004', hint = 'Call sweep() to see the whole error.';
  end if;
  return unfinished;
end
$$;
comment on function _run_maintenance is 'Private: runs the steps of _maintain_queue, and returns whether work is left.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _snapshot_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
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
  clock constant timestamptz := _now();
  old_age constant integer := _old_xid_age(clock);
begin
  return query
  select 'warning', 'long transaction', format('pid %s', a.pid),
    format('%s, open for %s: %s', a.usename, date_trunc('second', clock - a.xact_start), a.state),
    'Tables grow because vacuum cannot remove rows that the transaction can see. End it, or call '
      'pg_terminate_backend(pid).'
  from pg_stat_activity a
  where a.xact_start < clock - interval '5 minutes'
    -- Transactions in other databases do not delay vacuum here. A walsender has no database.
    and (a.datname is null or a.datname = current_database())
    and (a.backend_xmin is not null or a.backend_xid is not null)
    and a.pid <> pg_backend_pid();

  return query
  select case when max(h.age) >= old_age then 'warning' else 'info' end,
    'cannot see transactions', format('role "%s"', current_user),
    format('%s open transactions have a hidden start; the oldest, pid %s, is %s transactions old',
      count(*), (array_agg(h.pid order by h.age desc, h.pid))[1], max(h.age)),
    format('Long transactions go unreported. Keep track_activities on, and as an administrator '
      'run: grant pg_read_all_stats to %I;', current_user)
  from (
    select a.pid, greatest(age(a.backend_xmin), age(a.backend_xid)) as age
    from pg_stat_activity a
    where (a.query = '<insufficient privilege>' or a.state = 'disabled')
      and a.datname = current_database()
      -- Autovacuum has no role, and does not delay other vacuums.
      and a.usesysid is not null
      and a.pid <> pg_backend_pid()
  ) h
  where h.age is not null
  having count(*) > 0;

  return query
  select 'warning', 'standby holds back vacuum', format('pid %s', r.pid),
    format('standby "%s" needs a snapshot that is %s transactions old', r.application_name,
      age(r.backend_xmin)),
    'End the long transaction on the standby, or turn off its hot_standby_feedback.'
  from pg_stat_replication r
  where age(r.backend_xmin) >= old_age;

  return query
  select 'warning', 'prepared transaction', p.gid, format('since %s', p.prepared),
    'The transaction delays vacuum. Run COMMIT PREPARED or ROLLBACK PREPARED.'
  from pg_prepared_xacts p
  where p.database = current_database() and p.prepared < clock - interval '5 minutes';

  return query
  select 'warning', 'replication slot holds back vacuum', s.slot_name::text,
    case when s.active then format('active, and %s transactions behind', age(s.xmin))
      else 'not active' end,
    case when s.active
      then 'End the long transaction on the standby, or turn off its hot_standby_feedback.'
      else 'Drop the slot if it is no longer needed.' end
  from pg_replication_slots s
  where case when s.active then age(s.xmin) >= old_age
    else num_nonnulls(s.xmin, s.catalog_xmin) > 0 end;
end
$$;
comment on function _snapshot_findings is 'Private: returns doctor''s findings about transactions, standbys and slots that delay vacuum.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _sweep_batch(queue_id bigint, n integer)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  most_counted constant bigint := 10::bigint * n;
  deferred constant bigint := _count_deferred_unparks(queue_id, most_counted);
  errors_swept constant text := _setting_name('errors_swept');
  this_minute constant text := floor(date_part('epoch', _now()) / 60)::bigint::text;
  target queue;
  batch constant integer := least(n, 100);
begin
  if _head_is_stalled(queue_id, _now()) then
    select * into target from queue q where q.id = _sweep_batch.queue_id and q.current;
    perform _park_group_backlog(target, 100);
  end if;
  perform _spend_budget('lanes', _remove_drained_lanes(queue_id, (_budget_left('lanes')).n));
  -- test point: maintenance sweep
  perform _sweep_queue(queue_id, n);
  if current_setting(errors_swept, true) is distinct from this_minute then
    if (_budget_left('shared')).n = 0 then
      return true;
    end if;
    perform _spend_budget('shared', batch);
    if _sweep_side_rows(batch) then
      return true;
    end if;
    perform set_config(errors_swept, this_minute, false);
  end if;
  if deferred > n then
    if deferred = most_counted or deferred > _count_deferred_unparks(queue_id, deferred) then
      return true;
    end if;
  end if;
  return _budget_is_spent();
end
$$;
comment on function _sweep_batch is 'Private: sweeps a queue for a claim, and returns whether a task stopped at its limit.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _sweep_dropped_queue(queue_id bigint, n integer)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  ids bigint[];
begin
  select array_agg(x.id) into ids
  from (
    select j.id
    from job j
    where j.lane_id between _first_lane(_sweep_dropped_queue.queue_id)
        and _last_lane(_sweep_dropped_queue.queue_id)
      and j.lane_id > 0
    limit n
    for update skip locked
  ) x;
  ids := _jobs_within_budget('dropped', ids);
  perform _delete_queue_rows(queue_id, n);
  return case when ids is null then 0 else _dead_letter_jobs(ids, 'queue dropped') end;
end
$$;
comment on function _sweep_dropped_queue is 'Private: dead-letters up to n jobs of a dropped queue and returns their number.';
end if;

create or replace function _sweep_lane(
  lane_id bigint,
  n integer,
  whole boolean,
  out recovered bigint,
  out exhausted bigint,
  out late bigint
)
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
  clock constant timestamptz := _now();
  last mark;
  failed bigint[];
  errors text[];
  overdue bigint[];
  out_of_attempts bigint[];
  lost bigint[];
  late_ids bigint[];
  horizon timestamptz;
begin
  select m.busy, coalesce(m.head, q.created_at) as head, coalesce(m.head_id, 0) as head_id,
    coalesce(m.tail, q.created_at) as tail, coalesce(m.tail_id, 0) as tail_id
  into last.busy, last.head, last.head_id, last.tail, last.tail_id
  from (
    select case when min(v.created_at) <= clock then min(v.created_at) else '-infinity' end
      as created_at
    from queue v where v.id = _queue_of(_sweep_lane.lane_id)
  ) q
  left join _watermark(_sweep_lane.lane_id) m on m.head <= clock + interval '1 second';
  horizon := _producer_horizon(lane_id, last.tail);
  if whole then
    last.tail := '-infinity';
  end if;

  select
    array_agg(x.id order by x.id) filter (where x.claimed),
    array_agg(x.id order by x.id) filter (where x.out_of_attempts),
    array_agg(x.id) filter (where x.claimed and not x.out_of_attempts),
    array_agg(x.id) filter (where not x.claimed)
  into failed, out_of_attempts, lost, late_ids
  from (
    select l.id, l.lease_until is not null as claimed,
      l.lease_until is not null and l.attempt >= coalesce(
        l.max_attempts,
        (select q.max_attempts from queue q where q.version = l.settings)) as out_of_attempts
    from (
      select * from (
        select locked.*
        from (
          select j.id, j.run_at, j.expires_at
          from job j
          where j.lane_id = _sweep_lane.lane_id
            and j.lane_id > 0
            and (j.run_at, j.id) >= (last.tail, last.tail_id)
            and (j.run_at, j.id) < (last.head, last.head_id)
            and (j.lease_until is null or j.lease_until <= clock)
          order by j.run_at, j.id
          limit n::bigint + _max_expired_run()
        ) seen
        cross join lateral (
          select j.id, j.lease_until, j.attempt, j.max_attempts, j.settings
          from job j
          where j.id = seen.id
            and j.run_at = seen.run_at
            and (j.lease_until is null or j.lease_until <= clock)
          for update of j skip locked
        ) locked
        where seen.expires_at is null or seen.expires_at > clock
        limit n
      ) below
      union all
      select * from (
        select j.id, j.lease_until, j.attempt, j.max_attempts, j.settings
        from job j
        where j.id = any (_expired_leases_past_head(
            _sweep_lane.lane_id, last.head, last.head_id, case when whole then n else 100 end))
          and j.lease_until <= clock
        for update of j skip locked
      ) above
    ) l
  ) x;

  if out_of_attempts is not null then
    out_of_attempts := _jobs_within_budget('leases', out_of_attempts);
    failed := nullif(array(select unnest(lost || out_of_attempts) order by 1), '{}');
  end if;
  if failed is not null then
    errors := _expiry_errors(failed);
    overdue := array(
      select u.id from unnest(failed, errors) u (id, error) where u.error <> _expiry_error());
    perform _record_errors(failed, errors);
  end if;
  exhausted := case when out_of_attempts is null then 0 else _dead_letter_jobs(
    out_of_attempts, 'max attempts exceeded', _expiry_errors(out_of_attempts)
  ) end;
  recovered := coalesce(cardinality(lost), 0)::bigint;
  late := coalesce(cardinality(late_ids), 0)::bigint;
  if recovered > 0 then
    perform _record_suspects(array(select unnest(lost) except select unnest(overdue)));
  end if;
  if recovered + late > 0 then
    perform _register_producer(lane_id);
    update job j
    set run_at = _now() + case when j.id = any (overdue) then (
        select _backoff(
          j.attempt, coalesce(j.retry_backoff, q.retry_backoff),
          coalesce(j.retry_factor, q.retry_factor), coalesce(j.retry_delay, q.retry_delay),
          _max_retry_delay(j.retry_delay, j.retry_max_delay, q),
          coalesce(j.retry_jitter, q.retry_jitter))
        from queue q where q.version = j.settings) else '0' end,
      lease_until = null, worker = null,
      turn = case when j.turn is null then null
        when j.turn = _turn_holds_slot() or j.lease_until is not null then _turn_holds_slot()
        else _turn_unparked() end,
      resume_at = case when j.group_key is not null
          or j.turn <> _turn_holds_slot() and j.lease_until is null
        then coalesce(j.resume_at, j.run_at) end,
      awaited = j.awaited or j.turn is not null,
      last_error = case when j.lease_until is null then j.last_error
        else errors[width_bucket(j.id, failed)] end
    where j.id = any (lost || late_ids);
  end if;

  -- test point: sweep tail
  perform _advance_tail(lane_id, last, horizon, clock,
    exhausted + recovered + late >= n or (_budget_left('leases')).n = 0);
end
$$;

comment on function _sweep_lane is 'Private: recovers a lane''s expired leases and the jobs committed below its head.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _sweep_lanes(
  queue_id bigint,
  n integer,
  whole boolean default false,
  out recovered bigint,
  out exhausted bigint,
  out late bigint
)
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
  clock constant timestamptz := _now();
  lane bigint;
  swept record;
begin
  recovered := 0::bigint;
  exhausted := 0::bigint;
  late := 0::bigint;
  for lane in
    select l.id
    from (
      select distinct i.id from lane i
      where i.id between _first_lane(_sweep_lanes.queue_id) and _last_lane(_sweep_lanes.queue_id)
    ) l
    left join _watermark(l.id) m on true
    where whole
      or ((m.tail, m.tail_id) < (m.head, m.head_id)
        and not m.sweep_at between clock and clock + interval '1 hour')
      or cardinality(_expired_leases_past_head(l.id, m.head, m.head_id, 100)) > 0
    order by l.id desc
  loop
    n := least(n, (_budget_left('leases')).n);
    exit when n = 0;
    swept := _sweep_lane(lane, n, whole);
    perform _spend_budget('leases', swept.recovered + swept.late);
    recovered := recovered + swept.recovered;
    exhausted := exhausted + swept.exhausted;
    late := late + swept.late;
  end loop;
  if recovered + late > 0 then
    perform _notify_if_idle(queue_id);
  end if;
end
$$;
comment on function _sweep_lanes is 'Private: recovers expired leases and late commits in the lanes of a queue.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _sweep_queue(
  queue_id bigint,
  n integer,
  whole boolean default false,
  out recovered bigint,
  out exhausted bigint,
  out late bigint,
  out expired bigint,
  out purged bigint,
  out stranded bigint
)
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
  target queue;
  keys bigint;
begin
  select * into recovered, exhausted, late from _sweep_lanes(queue_id, n, whole);
  if recovered + exhausted > 0 then
    perform _add_to_series(
      queue_id, _now(), jsonb_build_object('retried', recovered, 'dead', exhausted));
  end if;
  expired := case when whole then 0::bigint
    else _expire_in_queue(queue_id, least(n, (_budget_left('expiry')).n), whole) end;

  select * into target
  from queue q where q.id = _sweep_queue.queue_id order by q.current desc, q.version desc limit 1;
  keys := _sweep_keys(queue_id, least(n, (_budget_left('keys')).n), whole);
  perform _spend_budget('keys', keys);
  purged := _purge_dead_jobs(target, n) + keys;

  n := least(n, (_budget_left('unparks')).n);
  if whole and target.current and exists (
    select from lane l
    where l.id between _first_lane(target.id) and _last_lane(target.id) and l.ordered)
  then
    perform _defer_group_unparks(target, n);
  end if;
  stranded := _retry_unparks(queue_id, n);
  perform _spend_budget('unparks', stranded);
end
$$;
comment on function _sweep_queue is 'Private: sweeps a queue''s lanes, dead jobs, dedup keys and deferred unparks. Returns a count for each task.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _try_sweep_lock(queue_id bigint, unix_second double precision)
returns boolean
language plpgsql
volatile
set search_path from current
as $$
declare
  key constant bigint :=
    hashfloat8extended(unix_second, queue_id # ('mark'::regclass::bigint << 31));
  tally constant text := current_setting(_setting_name('sweeps'), true);
begin
  if length(tally) >= 16 then
    return _lock_is_free(key);
  end if;
  perform set_config(_setting_name('sweeps'), concat(tally, '|'), true);
  return pg_try_advisory_xact_lock(key);
end
$$;
comment on function _try_sweep_lock is 'Private: returns whether a claim may sweep a queue in the given second of Unix time.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _worker_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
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
  clock constant timestamptz := _now();
  served constant text[] := array(
    select distinct unnest(w.queues) from workers w where w.state in ('live', 'stalled'));
begin
  return query
  with delayed as materialized (
    select q.name, b.waited,
      -- CASE makes the cheap tests first, and tries the idle lock only if it has to.
      case
        when served <> '{}' and _serves_queue(served, q.name) then true
        when exists (select from queue o where o.dead_letter_queue_id = q.id and o.current)
          then true
        when (select * from _has_recent_claims(q, clock - p.grace, clock)) then true
        else not _no_idle_consumer(q.id)
      end as attended
    from queue q
    cross join lateral (
      select case when (select * from _has_group_limits(q.id))
        then (_backlog(q.id, 1, clock)).oldest_ready
        else (select clock - min(r.since) from _ready_jobs(q.id, 1, clock) r) end
      offset 0
    ) b (waited)
    cross join lateral (
      select interval '1 minute' + case when q.rate_limit is null then '0' else q.rate_interval end
    ) p (grace)
    where q.current and not q.paused and b.waited > p.grace
  )
  (select 'warning', 'no live worker', format('queue "%s"', d.name),
    format('a job has been ready for %s', date_trunc('second', d.waited)),
    'Start a worker for the queue, or check the queue names of the running workers.'
  from delayed d
  where not d.attended
  order by d.name)
  union all
  (select 'warning', 'stalled worker', format('worker "%s"', w.worker),
    case w.state
      when 'stalled' then w.problem
      when 'silent' then format('no report for %s', date_trunc('second', clock - w.last_seen_at))
      else format('no job finished for %s while others are ready',
        date_trunc('second', w.last_seen_at - w.busy_since))
    end,
    case w.state
      when 'silent' then 'Check whether the process was killed, is frozen or cannot connect.'
      else 'Check its handlers and their timeouts, and restart the worker if they are blocked.'
    end
  from workers w
  join worker_report r on r.instance = w.instance
  where case w.state
    when 'stalled' then true
    when 'silent' then r.silent_at > clock - interval '15 minutes'
    when 'live' then w.busy_since < w.last_seen_at - interval '15 minutes'
      and exists (select from delayed d where _serves_queue(w.queues, d.name))
  end
  order by w.worker);

  return query
  select 'warning', 'backlog above threshold', format('queue "%s"', q.name),
    format('more than %s ready, the first for %s', o.value, date_trunc('second', b.oldest_ready)),
    (select * from _backlog_hint(q.id, 'Add workers, or raise max_backlog with alter_queue.'))
  from (select * from queue_option i where i.name = 'max_backlog' offset 0) o
  join queue q on q.id = o.queue_id and q.current
  cross join lateral _backlog(q.id, o.value::integer + 1, clock) b
  where b.backlog > o.value::integer
  order by q.name;
end
$$;
comment on function _worker_findings is 'Private: returns doctor''s findings about missing and stalled workers and max_backlog.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function doctor()
returns table (severity text, finding text, subject text, detail text, hint text)
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
begin
  return query select * from _snapshot_findings();
  return query select * from _queue_findings();
  return query select * from _job_findings();
  return query select * from _group_findings();
  return query select * from _worker_findings();
  return query select * from _schedule_findings();

  return query
  select 'warning', 'dead rows pile up', t.relname::text,
    format('%s dead, %s live, last autovacuum %s', t.n_dead_tup, t.n_live_tup,
      coalesce(t.last_autovacuum::text, 'never')),
    'Check that autovacuum is on and that no long transaction or replication slot delays it.'
  from pg_stat_user_tables t
  where t.schemaname = current_schema()
    and t.n_dead_tup > 100000
    and t.n_dead_tup > t.n_live_tup;

  return query
  select 'error', 'function changed', coalesce(i.signature, r.signature),
    case when r.signature is null then 'new since the release was installed'
      when i.signature is null then 'missing' else 'not as the release installed it' end,
    'Find out why the function changed. Then restore it, or downgrade and upgrade again.'
  from _function_hashes() i
  full join routine r on r.signature = i.signature
  where i.hash is distinct from r.hash and exists (select from routine);

  return query select * from _installation_findings();
  return query select * from _storage_findings();
  return query select * from _index_findings();

  return query
  select 'error', 'autovacuum is off', s.name, format('%s = %s', s.name, s.setting),
    'Turn the setting on. Queue tables grow without autovacuum.'
  from pg_settings s
  where s.name in ('autovacuum', 'track_counts') and s.setting = 'off';
end
$$;
comment on function doctor is $comment$
Returns one row per problem of the installation, or none.

`severity` is `error`, `warning` or `info`, and `hint` suggests a remedy.

It checks what holds back vacuum, backlogs, blocked and paused groups, failing outboxes, unknown
tasks, workers, sweeps, schedules, indexes, storage, and the functions and privileges of the
installation. It also reports transactions that the owner of the schema cannot see. Later versions
may add findings.

Example:
  select severity, finding, subject, hint from pgq_sql.doctor() where severity <> 'info';
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function raise_epoch(at_least bigint default null)
returns bigint
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  hours constant bigint :=
    floor(extract(epoch from _now() - timestamptz '2026-01-01 00:00+00') / 3600)::bigint;
begin
  perform _check_caller('raise_epoch');
  if at_least not between 0 and 2000000 then
    raise exception 'at_least is % but must be between 0 and 2000000', at_least
      using errcode = '22023';
  end if;
  perform _handle_failover();
  perform pg_advisory_xact_lock(_epoch_lock_key());
  return _start_epoch(step => 1, at_least => greatest(at_least, hours));
end
$$;
comment on function raise_epoch is $comment$
Raises the epoch, which is the high 32 bits of new tokens, and skips a million job ids.

Call it after a restore or failover that does not change the WAL timeline, before workers connect.
Returns the new epoch, which is the greatest of the old epoch plus one, the hours since the start of
2026, and `at_least`. Current leases stay valid. A rollback does not undo the call.

Arguments:
  at_least: A lower bound for the new epoch, from 0 to 2000000. Null sets none.

Errors: 22023.

Example:
  select pgq_sql.raise_epoch();
$comment$;
end if;

create or replace function sweep(n integer default 1000)
returns table (task text, count bigint)
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  per_queue constant boolean := n >= 1000;
  max_queues constant integer := greatest(n, case when per_queue then 10000 else 100 end);
  extra_rows constant bigint := case when per_queue then 100000::bigint - n else 0::bigint end;
  renewed bigint := 0::bigint;
  start bigint := 0::bigint;
  queue_ids bigint[];
  covers_all boolean;
  target_id bigint;
  stopped_at bigint;
  swept record;
  recovered bigint := 0::bigint;
  exhausted bigint := 0::bigint;
  late bigint := 0::bigint;
  purged bigint := 0::bigint;
  stranded bigint := 0::bigint;
  dropped bigint := 0::bigint;
  expired bigint := 0::bigint;
  fired record;
  history bigint;
  next_start bigint;
  unfinished boolean;
  recorded boolean := true;
begin
  perform _begin_sweep('sweep', n);
  begin
    perform _record_sweep();
    select c.last_value into start from sweep_cursor c;
  exception when undefined_table or undefined_function then
    -- A downgrade has committed since this call began. From here on, it would wait for the call.
    recorded := false;
  end;
  queue_ids := _next_queues(abs(start), max_queues + 1::bigint);
  covers_all := cardinality(queue_ids) <= max_queues;
  queue_ids := queue_ids[:max_queues];
  foreach target_id in array queue_ids loop
    swept := _sweep_whole_queue(target_id, n);
    recovered := recovered + swept.recovered;
    exhausted := exhausted + swept.exhausted;
    late := late + swept.late;
    purged := purged + swept.purged;
    stranded := stranded + swept.stranded;
    if not exists (select from queue q where q.id = target_id and q.current) then
      dropped := dropped + _sweep_dropped_queue(target_id, (_budget_left('dropped')).n);
    end if;
    if stopped_at is null and _budget_is_spent() then
      stopped_at := target_id;
    end if;
    if renewed < extra_rows then
      renewed := renewed + _renew_budget();
    end if;
  end loop;
  next_start := case
    when stopped_at is not null then -stopped_at
    when covers_all or target_id <= abs(start) then 0
    when start < 0 then -target_id
    else target_id end;

  -- All queues share the index of expiry times, so each queue adds one batch of the oldest jobs.
  renewed := 0::bigint;
  for queues_left in reverse greatest(cardinality(queue_ids) - 1, 0)..0 loop
    expired := expired + _expire_oldest_jobs(n);
    exit when queues_left = 0 or renewed >= extra_rows or (_budget_left('expiry')).n > 0;
    renewed := renewed + _renew_budget('expiry');
    exit when (_budget_left('expiry')).n = 0;
  end loop;
  unfinished := true = any (array[
    next_start <> 0, start < 0 and not covers_all, _budget_is_spent(), _sweep_side_rows(n)]);
  stranded := stranded + _repair_job_links(queue_ids, n);
  perform _sample_queues();
  fired := _fire_due_schedules(n);
  history := _sweep_history();
  unfinished := unfinished or fired.unfinished or (_budget_left('history')).bytes <= 0;
  if recorded then
    perform setval('sweep_cursor', next_start);
    if unfinished then
      perform _record_sweep(unfinished => true);
    end if;
  end if;
  return query values
    ('recovered', recovered), ('exhausted', exhausted), ('late', late), ('expired', expired),
    ('purged', purged), ('stranded', stranded), ('dropped', dropped), ('fired', fired.enqueued),
    ('history', history);
  return query select 'unfinished', n::bigint where unfinished and n > 0;
end
$$;

comment on function sweep is $comment$
Runs maintenance on every queue.

Returns a count for each of these tasks. Later versions may add tasks.

* `recovered`: jobs that were requeued because their lease expired.
* `exhausted`: jobs that were dead-lettered because the lease of their last attempt expired.
* `late`: jobs that were requeued because they were committed below the watermark.
* `expired`: jobs that were dead-lettered because they were past `expires_at`.
* `purged`: dead jobs past `keep_dead`, and dedup keys past their window.
* `stranded`: jobs that were unparked after a missed wake-up, or dead-lettered because their parent
  is dead.
* `dropped`: jobs of a dropped queue that were dead-lettered.
* `fired`: jobs that schedules created.
* `history`: days of history past `keep_done` that were removed.

If `n` is positive and work may be left, a last row has the task `unfinished` and the count `n`. In
that case, call the function again. A sweep also samples the backlogs for `queue_series`, and
records its start for `reserve_sweep`.

Arguments:
  n: The limit on the rows of each task, at least 0. Below 1,000, it applies to the whole call,
    which visits up to `n` queues, but at least 100. From 1,000, each queue adds `n` rows until the
    call has handled about 100,000, and the call visits at least 10,000 queues. The next call
    continues with the others. The size of a task's rows in the whole call is limited to `n` times
    64 KiB, but at least 2 MiB.

Errors: 22023; 25001 above READ COMMITTED.

Example:
  select * from pgq_sql.sweep(n => 1000);
$comment$;

if current_setting('pgq_install.committed') = '0003' then
create or replace function sweep_queue(queue text, n integer default 1000)
returns table (task text, count bigint)
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  target_id constant bigint := (_find_queue(queue)).id;
  expired bigint;
  swept record;
  fired record;
begin
  perform _begin_sweep('sweep_queue', n);
  swept := _sweep_whole_queue(target_id, n);
  expired := _expire_in_queue(target_id, n, whole => true);
  fired := _fire_due_schedules(n, target_id);
  return query values
    ('recovered', swept.recovered), ('exhausted', swept.exhausted), ('late', swept.late),
    ('expired', expired), ('purged', swept.purged), ('stranded', swept.stranded),
    ('fired', fired.enqueued);
  return query
  select 'unfinished', n::bigint where n > 0 and (_budget_is_spent() or fired.unfinished);
end
$$;
comment on function sweep_queue is $comment$
Runs maintenance on one queue.

Returns the tasks of `sweep`, without `dropped` and `history`. All queues share the history tables,
so only `sweep` removes history.

Arguments:
  queue: The name of the queue.
  n: The limit on the work of each task, as in `sweep`.

Errors: JQ001, 22023; 25001 above READ COMMITTED.

Example:
  select * from pgq_sql.sweep_queue(queue => 'emails');
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _choose_batch(
  target queue,
  candidates tid[],
  ungrouped bigint[],
  n integer,
  tail timestamptz,
  clock timestamptz
)
returns tid[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  leader constant tid[] := _try_lock_ready(candidates, 1, clock);
  key constant text := (select j.group_key from job j where j.ctid = leader[1]);
begin
  if key is null then
    return _order_candidates(ungrouped, '{}', true);
  end if;
  return _lock_group_batch(target, key, tail, n);
end
$$;
comment on function _choose_batch is 'Private: returns the ctids of the jobs that claim_group should claim.';
end if;

create or replace function _claim_grouped(
  queue text,
  worker text,
  n integer,
  visibility_timeout interval,
  linked boolean,
  together boolean default false,
  round integer default 1
)
returns setof claimed_job
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  target constant queue := _find_queue(queue);
  run_time constant interval := case when linked then _queue_run_limit(target.id) end;
  chosen record;
  taken integer;
  too_few_jobs boolean;
  parking_moved_jobs boolean;
  use_round_robin boolean := false;
  applied record;
begin
  if target.paused or n is null or n < 1 then
    return;
  end if;
  perform _require_read_committed('claiming from a queue with groups or limits');

  loop
    chosen := _select_for_round(target, n, linked, together, round, use_round_robin);
    -- test point: grouped claim update
    return query
    with claimed as (
      update job j
      set token = greatest(j.token, (select pg_sequence_last_value('epoch')) << 32) + 1,
        attempt = j.attempt + 1,
        turn = case when j.group_key is not null then _turn_holds_slot() else j.turn end,
        awaited = case when target.max_running is null then j.awaited else true end,
        worker = _claim_grouped.worker,
        lease_until = least(chosen.clock + coalesce(
          (select _note_custom_lease(
            _claim_grouped.visibility_timeout, target.id, _claim_grouped.worker, chosen.clock)),
          _start_custom_lease(_claim_grouped.visibility_timeout, j.id, j.token, chosen.clock),
          j.visibility_timeout,
          case when j.settings = target.version then target.visibility_timeout
            else _version_timeout(j.settings) end),
          case when _has_side_rows(j) or run_time is not null
            then _start_deadline(j.id, j.token, run_time, chosen.clock) end)
      where j.ctid = any (array(
          select x.ctid
          from job x
          where x.id = any (chosen.free)
            and x.group_key is null
            and x.run_at <= chosen.clock
            and x.lease_until is null
            and (x.expires_at is null or x.expires_at > chosen.clock)
          for update skip locked
        ) || array(
          select x.ctid
          from unnest(chosen.candidates) u (ctid)
          cross join lateral (
            select y.ctid
            from job y
            where y.ctid = u.ctid
              and y.run_at <= chosen.clock
              and y.lease_until is null
              and (y.expires_at is null or y.expires_at > chosen.clock)
            for update skip locked
          ) x
          limit n - cardinality(chosen.free)
        ))
      returning j.id, j.token, j.payload, j.headers, j.attempt, j.max_attempts, j.settings,
        j.lane_id, j.group_key, j.run_at, j.resume_at, j.enqueued_at, j.lease_until, j.last_error,
        j.parent_id, j.children
    )
    select
      c.id, c.token, _claim_grouped.queue, c.payload, c.headers, c.attempt,
      coalesce(
        c.max_attempts,
        case when c.settings = target.version then target.max_attempts
          else (select q.max_attempts from queue q where q.version = c.settings) end),
      _priority_of(c.lane_id), c.group_key,
      case when c.attempt > 1 then c.run_at else coalesce(c.resume_at, c.run_at) end,
      c.enqueued_at, c.lease_until, chosen.clock, c.last_error, c.parent_id,
      nullif(c.children, 0)
    from claimed c
    where not exists (select from claimed a where _may_be_suspect(a.last_error)) or c.id <> all ((
      select _defer_suspects(array(select a.id from claimed a), _claim_grouped.worker))::bigint[])
    order by case when together then coalesce(c.resume_at, c.run_at) end,
      case when not together then -c.lane_id end, case when not together then c.run_at end, c.id;

    get diagnostics taken = row_count;
    if chosen.states is not null then
      if taken < cardinality(chosen.free) + cardinality(chosen.candidates) then
        -- No other claim can have leased a candidate of a locked group.
        chosen.keys := array(
          select j.group_key from job j
          where j.id = any (chosen.ids) and j.lease_until is not null);
      end if;
      applied := _enforce_group_limits(target, chosen.states, chosen.keys, chosen.clock);
      if applied.limits_moved_jobs then
        chosen.reached_target := false;
        chosen.jobs_may_remain := true;
      end if;
      -- A backlog that is not yet parked would hide the other groups from a scan.
      use_round_robin := applied.backlog_hides_groups
        or chosen.use_round_robin and applied.limits_moved_jobs;
    end if;
    -- A concurrent claim may have taken the next job of a group that the scan counted.
    too_few_jobs := taken < case when together or chosen.reached_target then 1 else n end;
    exit when not too_few_jobs and chosen.skipped_jobs <= 200;
    parking_moved_jobs := false;
    if round > 3 or not chosen.jobs_may_remain or chosen.skipped_jobs > 200 then
      parking_moved_jobs := _park_group_backlog(target, 1000);
    end if;
    exit when not (too_few_jobs and (chosen.jobs_may_remain or parking_moved_jobs) and round < 6);
    -- Another round would receive all of max_bytes again.
    exit when taken > 0 and _max_bytes() is not null;
    n := n - taken;
    round := round + 1;
  end loop;
end
$$;

comment on function _claim_grouped is 'Private: claims up to n jobs from a queue with groups. `linked` means that the queue may have dependencies, and `together` that the caller is claim_group.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _claim_limited(
  queue text,
  worker text,
  n integer,
  visibility_timeout interval,
  linked boolean,
  together boolean default false
)
returns setof claimed_job
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  target constant queue := _find_queue(queue);
  state throttle;
begin
  if target.paused or n is null or n < 1 then
    return;
  end if;
  perform _require_read_committed('claiming from a queue with groups or limits');
  if _locks_left() < 400 then
    if (next_run_at(queue) <= _now()) is not true or _limited_until(target) > _now() then
      return;
    end if;
  end if;
  perform _spend_locks(1);
  state := _lock_limit_usage(target);
  n := least(
    n,
    target.max_running - cardinality(state.job_ids),
    target.rate_limit - (select coalesce(sum(c), 0)::integer from unnest(state.counted) c));
  if n < 1 or state.queue_id is null then
    return;
  end if;
  return query
  with claimed as materialized (
    select * from _claim_grouped(queue, worker, n, visibility_timeout, linked, together)
  ), recorded as (
    insert into throttle (queue_id, job_ids, tokens, counted_until, counted)
    select target.id, state.job_ids || array_agg(c.job_id), state.tokens || array_agg(c.token),
      state.counted_until || date_bin(
          target.rate_interval / 100, max(c.observed_at), timestamptz '2000-01-01 00:00:00+00')
        + target.rate_interval * 1.01,
      state.counted || count(*)::integer
    from claimed c
    having count(*) > 0
  ), superseded as (
    delete from throttle t
    where t.queue_id = target.id and t.seq = state.seq and exists (select from claimed)
  )
  select * from claimed;
end
$$;
comment on function _claim_limited is 'Private: claims as many of n jobs as max_running and rate_limit allow.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _defer_suspects(job_ids bigint[], worker text)
returns bigint[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  held bigint;
  max_held integer := 0;
  claimed record;
  in_group integer;
  ids bigint[];
  tokens bigint[];
  groups text[];
  delays interval[];
begin
  if current_setting(_setting_name('popping'), true) = 'on'
    or not exists (select from suspect s where s.job_id = any (job_ids))
  then
    return array[]::bigint[];
  end if;
  if pg_try_advisory_xact_lock(hashtextextended(worker, 'suspect'::regclass::bigint)) then
    -- Otherwise each claim would read every suspect that the worker has completed.
    delete from suspect s
    where s.job_id = any (array(
      select e.job_id
      from suspect e
      where e.holder = _defer_suspects.worker collate "C"
        and not exists (select from job j where j.id = e.job_id offset 0)
      for update skip locked));

    select count(*), min(s.max_held) into held, max_held
    from suspect s
    where s.holder = _defer_suspects.worker collate "C"
      and s.job_id <> all (job_ids)
      and exists (
        select from job j
        where j.id = s.job_id and j.attempt = s.attempt and j.lease_until > clock
        offset 0);
  end if;

  for claimed in
    select j.id, j.token, j.group_key, s.max_held, s.since
    from job j
    left join lateral (
      select * from suspect i where i.job_id = j.id and i.attempt = j.attempt offset 0
    ) s on true
    where j.id = any (job_ids)
    order by case when j.group_key is null then j.lane_id end desc,
      coalesce(j.resume_at, j.run_at), j.id
  loop
    in_group := case when claimed.group_key is not null
      then array_position(groups, claimed.group_key) end;
    continue when in_group is null and claimed.max_held is null;
    if in_group is null and held < least(max_held, claimed.max_held) then
      update suspect s set holder = _defer_suspects.worker where s.job_id = claimed.id;
      held := held + 1;
      max_held := least(max_held, claimed.max_held);
    else
      ids := ids || claimed.id;
      tokens := tokens || claimed.token;
      groups := groups || claimed.group_key;
      delays := delays || coalesce(delays[in_group], _suspect_delay(clock - claimed.since));
    end if;
  end loop;
  if ids is null then
    return array[]::bigint[];
  end if;
  perform set_config(_setting_name('held'),
    case when held is null or held >= max_held then 2147483647 else held end::text, true);
  return array(
    select r.job_id from release_many(ids, tokens, delays) r where r.outcome = 'released');
end
$$;
comment on function _defer_suspects is 'Private: releases the newly claimed suspects that a worker may not hold, and returns their ids.';
end if;

create or replace function _evaluate_deps(ids bigint[])
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set enable_hashjoin = off
set enable_mergejoin = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  free bigint;
  early bigint;
  locked constant bigint[] := array(
    select j.id from job j where j.id = any (ids) order by j.id for update skip locked);
  queue_id constant bigint := (select _queue_of(j.lane_id) from job j where j.id = locked[1]);
begin
  perform _park_dependents(locked);
  perform _apply_on_dead(locked);
  update job j
  set turn = case when j.group_key is not null then j.turn end,
    children = (select count(*) from link l where l.job_id = j.id and l.child)
  where j.id = any (locked)
    and not _is_parked(j.turn)
    and j.run_at < 'infinity'
    and j.lease_until is null
    and not _has_unmet_deps(j.id, j.on_dead);
  get diagnostics free = row_count;
  update job j
  set turn = case when j.group_key is not null then j.turn end, children = 0
  where j.id = any (locked)
    and j.run_at <= clock
    and j.lease_until is null
    and case when _needs_evaluation(j.linked, j.children) and _is_in_wait(j.id) then (
      select bool_and(l.child)
      from link l
      cross join lateral (select from job x where x.id = l.on_id offset 0) x
      where l.job_id = j.id and l.outcome is null) end;
  get diagnostics early = row_count;
  -- A job whose prerequisites are all locked remains unevaluated.
  perform _record_progress(queue_id)
  where cardinality(locked) > (
    select count(*) from job j
    where j.id = any (locked)
      and j.run_at <> 'infinity'
      and _needs_evaluation(j.linked, j.children));
  return free + early;
end
$$;

comment on function _evaluate_deps is 'Private: evaluates the prerequisites of jobs of one queue and returns how many may run. The others are parked, or cancelled or held according to on_dead.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _evaluate_group_heads(target queue, groups text[])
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
  clock constant timestamptz := _now();
  tail constant timestamptz := _queue_tail(target.id, clock);
  evaluated bigint[];
  candidates bigint[];
begin
  for round in 1..10 loop
    candidates := array(
      select x.id
      from unnest(groups) g (key)
      cross join (values (_turn_queued(), tail), (_turn_unparked(), '-infinity'))
        state (turn, since)
      cross join lateral (
        select j.id, _needs_evaluation(j.linked, j.children) as unevaluated
        from job j
        where _queue_of(j.lane_id) = target.id
          and j.group_key = g.key
          and j.turn = state.turn
          and j.turn <> _turn_holds_slot()
          and coalesce(j.resume_at, j.run_at) >= state.since
          and coalesce(j.resume_at, j.run_at) <= clock
          and j.run_at <= clock
        order by coalesce(j.resume_at, j.run_at), j.id
        limit coalesce(nullif(target.group_limit, unlimited()), 100) + 10
      ) x
      where x.unevaluated);
    exit when candidates in ('{}', evaluated);
    perform _evaluate_deps(candidates);
    evaluated := candidates;
  end loop;
end
$$;
comment on function _evaluate_group_heads is 'Private: evaluates the dependencies of the next jobs in each group.';
end if;

create or replace function _evaluate_lane_heads(queue_id bigint, n integer)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set enable_hashjoin = off
set enable_mergejoin = off
set jit = off
as $$
declare
  clock timestamptz := _now();
  reach bigint := n::bigint + 10;
  candidates bigint[];
  ready bigint;
  unparked boolean := false;
begin
  if _pending_link_flags() is not null then
    perform _flag_linked(_pending_link_flags());
  end if;
  loop
    select array_agg(r.id) filter (where r.unevaluated), count(*) filter (where not r.unevaluated)
    into candidates, ready
    from (
      select distinct l.id
      from lane l
      where l.id between _first_lane(_evaluate_lane_heads.queue_id)
        and _last_lane(_evaluate_lane_heads.queue_id)
    ) lane
    left join _watermark(lane.id) m on m.head <= clock
    cross join lateral (
      select j.id,
        j.turn is not null and _needs_evaluation(j.linked, j.children) as unevaluated
      from job j
      where j.lane_id = lane.id
        and j.lane_id > 0
        and (j.run_at, j.id) >= (coalesce(m.head, '-infinity'), coalesce(m.head_id, 0))
        and j.run_at <= clock
        and j.lease_until is null
        and (j.expires_at is null or j.expires_at > clock)
      order by j.run_at, j.id
      limit reach
    ) r;
    if candidates is not null then
      ready := ready + _evaluate_deps(candidates);
    end if;
    exit when ready >= n;
    if candidates is not null and reach < 1000 then
      reach := least(10 * reach, 1000);
    else
      exit when unparked or not _unpark_for_claim(queue_id);
      unparked := true;
      clock := _now();
    end if;
  end loop;
end
$$;

comment on function _evaluate_lane_heads is 'Private: evaluates the dependencies of the next n jobs in each lane of a queue.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _first_in_groups(
  target queue,
  groups text[],
  tail timestamptz,
  clock timestamptz
)
returns tid[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  heads constant tid[] := array(
    select
      case when not exists (
          select from job j
          where _queue_of(j.lane_id) = target.id
            and j.group_key = g.key
            and j.turn > _turn_holds_slot()
            and j.turn <> _turn_holds_slot()
          order by j.turn desc, coalesce(j.resume_at, j.run_at) desc, j.id desc
          offset 0)
        and not exists (
          select from job j
          where _queue_of(j.lane_id) = target.id
            and j.group_key = g.key
            and j.turn = _turn_holds_slot()
            and j.run_at >= tail
          offset 0)
        and not exists (
          select from dead_job d
          where exists (select from dead_job x where x.queue_id = target.id and x.blocks)
            and d.queue_id = target.id
            and d.group_key = g.key
            and d.blocks
          offset 0)
      then (
        select case when not _needs_evaluation(j.linked, j.children) then j.ctid end
        from job j
        where _queue_of(j.lane_id) = target.id
          and j.group_key = g.key
          and j.turn = _turn_queued()
          and coalesce(j.resume_at, j.run_at) >= tail
          and coalesce(j.resume_at, j.run_at) <= clock
          and j.run_at <= clock
          and (j.expires_at is null or j.expires_at > clock or target.dead_group = 'block')
        order by coalesce(j.resume_at, j.run_at), j.id
        limit 1
      ) end
    from unnest(groups) g (key));
begin
  if array_position(heads, null) is null then
    return heads;
  end if;
  return array_remove(heads, null) || _next_in_groups(
    target, array(select u.key from unnest(groups, heads) u (key, first) where u.first is null),
    array_fill(1, array[cardinality(array_positions(heads, null))]), tail, clock, null);
end
$$;
comment on function _first_in_groups is 'Private: returns the ctid of the next runnable job of each group, for group_limit = 1.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _interleave_groups(
  target queue,
  groups text[],
  n integer,
  tail timestamptz,
  clock timestamptz
)
returns tid[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set jit = off
as $$
declare
  share integer := greatest(n - 1, 0) / greatest(cardinality(groups), 1) + 1;
  candidates tid[];
begin
  if target.group_limit = 1 then
    return _first_in_groups(target, groups, tail, clock);
  elsif cardinality(groups) = n then
    return _next_in_groups(target, groups, array_fill(1, array[n]), tail, clock, null);
  end if;
  loop
    candidates := array(
      select u.ctid
      from unnest(groups) g (key)
      cross join unnest(_next_in_groups(target, array[g.key], array[share], tail, clock, null))
        with ordinality u (ctid, idx)
      order by u.idx, random()
      limit n);
    exit when cardinality(candidates) not between share and n - 1;
    share := 4 * share;
  end loop;
  return candidates;
end
$$;
comment on function _interleave_groups is 'Private: returns the ctids of up to n jobs that may run next in the given groups: the first job of each group, then the second of each, and so on.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _limit_lock_key(queue_id bigint)
returns bigint
language sql
stable
return queue_id # ('throttle'::regclass::bigint << 31);
comment on function _limit_lock_key is 'Private: returns the key of the advisory lock that serializes claims under limits.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _limited_until(target queue)
returns timestamptz
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  used throttle;
  lease_ends timestamptz[];
begin
  select * into used from throttle t where t.queue_id = target.id order by t.seq desc limit 1;
  if found then
    lease_ends := array(
      select j.lease_until from job j
      where j.id = any (used.job_ids) and j.lease_until > clock
      order by 1 desc);
  elsif target.max_running is not null then
    lease_ends := array(
      select unnest(array(
        select j.lease_until from job j
        where j.lane_id = l.id and j.lane_id > 0 and j.run_at <= clock and j.lease_until > clock))
      from lane l
      where l.id between _first_lane(target.id) and _last_lane(target.id)
      group by l.id
      order by 1 desc);
  end if;
  return greatest(lease_ends[target.max_running], (
    select max(b.until)
    from (
      select c.until, sum(c.n) over (order by c.until desc) as starts
      from unnest(used.counted_until, used.counted) c (until, n)
    ) b
    where b.starts >= target.rate_limit));
end
$$;
comment on function _limited_until is 'Private: returns when rate_limit and max_running next allow a start, if no lease is settled or renewed. The result is null or in the past if they allow one now.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _lock_group_batch(
  target queue,
  group_key text,
  tail timestamptz,
  n integer
)
returns tid[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  slots integer;
  batch tid[];
  locked tid[];
begin
  select l.slots, least(n, l.allowance) into slots, n
  from _group_limits(target, group_key, _now()) l;
  target.group_limit := slots;
  if n = 0 then
    return '{}'::tid[];
  end if;
  -- The jobs after the first may be parked.
  perform _unpark_group_jobs(
    array_fill(_slot_item(target.id, group_key), array[least(n, 10000) - 1]));
  batch := _next_in_groups(
    target, array[group_key], null, tail, _now(),
    least(n, 1000000) + coalesce(nullif(target.group_limit, unlimited()), 10) - 1);
  if target.group_limit > 1 then
    -- Leading jobs that cannot run yet do not block the remaining slots.
    batch := batch[(
      select min(u.idx)
      from unnest(batch) with ordinality u (ctid, idx)
      where u.ctid is not null):];
  end if;
  batch := batch[:least(n, coalesce(array_position(batch, null) - 1, n))];
  -- To preserve the order, end the batch at the first job that cannot be locked.
  locked := _try_lock_ready(batch, n, _now());
  return batch[:coalesce((
    select min(u.idx) - 1
    from unnest(batch) with ordinality u (ctid, idx)
    where u.ctid is distinct from locked[u.idx]), n)];
end
$$;
comment on function _lock_group_batch is 'Private: locks up to n consecutive runnable jobs of a group and returns their ctids.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _lock_limit_usage(target queue)
returns throttle
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock timestamptz;
  state throttle;
begin
  if not pg_try_advisory_xact_lock(_limit_lock_key(target.id)) then
    return null;
  end if;
  clock := _now();
  select * into state
  from throttle t where t.queue_id = target.id order by t.seq desc limit 1;
  if not found then
    select coalesce(array_agg(j.id), '{}'), coalesce(array_agg(j.token), '{}')
    into state.job_ids, state.tokens
    from (
      select distinct l.id
      from lane l where l.id between _first_lane(target.id) and _last_lane(target.id)
    ) lane
    cross join lateral (
      select r.id, r.token
      from job r
      where r.lane_id = lane.id
        and r.lane_id > 0
        and r.run_at <= clock
        and r.lease_until is not null
    ) j;
  end if;

  -- test point: limit usage read
  with revoked as (
    update job j
    set token = j.token + 1
    where j.id = any (array(
      select x.id
      from job x
      where x.id = any (state.job_ids)
        and x.lease_until <= clock
        and x.token = state.tokens[array_position(state.job_ids, x.id)]
      for update skip locked))
    returning j.id, j.token, (
      select _record_start(j.id, j.token, s.started_at)
      from attempt_start s where s.job_id = j.id and s.token = j.token - 1)
  )
  insert into run_limit (job_id, token, max_run_time, deadline, sweep_at)
  select v.id, v.token, d.max_run_time, d.deadline, d.sweep_at
  from revoked v
  cross join lateral (
    select * from run_limit l where l.job_id = v.id and l.token = v.token - 1 offset 0
  ) d
  on conflict do nothing;
  select coalesce(array_agg(r.id), '{}'), coalesce(array_agg(r.token), '{}')
  into state.job_ids, state.tokens
  from unnest(state.job_ids, state.tokens) r (id, token)
  cross join lateral (
    select from job j
    where j.id = r.id and j.token = r.token and j.lease_until is not null
    offset 0
  ) running;

  select coalesce(array_agg(s.until), '{}'), coalesce(array_agg(s.n), '{}')
  into state.counted_until, state.counted
  from (
    select c.until, sum(c.n)::integer as n
    from unnest(state.counted_until, state.counted) c (until, n)
    where c.until > clock
    group by c.until
  ) s;
  state.queue_id := target.id;
  return state;
end
$$;
comment on function _lock_limit_usage is 'Private: returns the leases and recent starts that count toward a queue''s limits. It returns null if another claim holds the limit lock.';
end if;

create or replace function _next_in_groups(
  target queue,
  groups text[],
  shares integer[],
  tail timestamptz,
  clock timestamptz,
  run integer
)
returns tid[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  heads constant tid[] := array(
    select case when heads.ready then heads.ctid end
    from unnest(groups, shares) g (key, share)
    cross join lateral (
      select array_agg(holder.ctid) filter (where holder.waits) as waiting,
        target.group_limit - coalesce(sum(holder.slots) filter (where not holder.waits), 0) as free
      from (
        (
          select j.ctid, j.lease_until is null as waits, 1 as slots
          from job j
          where _queue_of(j.lane_id) = target.id
            and j.group_key = g.key
            and j.turn = _turn_holds_slot()
            and j.run_at >= tail
            and j.run_at <= case target.group_limit when unlimited() then clock else 'infinity' end
            and (j.lease_until is null or target.group_limit < unlimited())
          order by j.run_at
          limit case target.group_limit
            when unlimited() then coalesce(run, g.share) + 250::bigint end
        )
        union all
        select null, false, target.group_limit
        from dead_job d
        where exists (select from dead_job x where x.queue_id = target.id and x.blocks)
          and d.queue_id = target.id and d.group_key = g.key and d.blocks
      ) holder
    ) slots
    cross join lateral (
      select first.ctid, first.ready
      from (
        select l.ctid, l.ready,
          bool_or(l.stops) over (order by l.begun desc, l.due, l.id rows unbounded preceding)
            as stopped
        from (
          (
            select j.ctid, j.id, _has_started(j.token) as begun,
              coalesce(j.resume_at, j.run_at) as due,
              j.run_at <= clock and not _needs_evaluation(j.linked, j.children) as ready,
              false as stops
            from job j
            where j.ctid = any (slots.waiting)
          )
          union all
          (
            select j.ctid, j.id, _has_started(j.token), coalesce(j.resume_at, j.run_at) as due,
              not _needs_evaluation(j.linked, j.children) and (j.expires_at <= clock) is not true,
              _needs_evaluation(j.linked, j.children)
            from job j
            where _queue_of(j.lane_id) = target.id
              and j.group_key = g.key
              and j.turn = _turn_queued()
              and coalesce(j.resume_at, j.run_at) >= tail
              and coalesce(j.resume_at, j.run_at) <= clock
              and j.run_at <= clock
              and (j.expires_at is null or j.expires_at > clock or target.dead_group = 'block')
            order by due, j.id
            limit coalesce(run, least(target.group_limit, g.share + 10::bigint))
          )
          union all
          (
            select j.ctid, j.id, _has_started(j.token), coalesce(j.resume_at, j.run_at) as due,
              j.run_at <= clock
                and not _needs_evaluation(j.linked, j.children)
                and (j.expires_at <= clock) is not true,
              j.run_at > clock or _needs_evaluation(j.linked, j.children)
            from job j
            where _queue_of(j.lane_id) = target.id
              and j.group_key = g.key
              and j.turn = _turn_unparked()
              and least(j.resume_at, j.run_at) <= clock
              and (j.expires_at is null or j.expires_at > clock or target.dead_group = 'block')
            order by due, j.id
            limit coalesce(run, least(target.group_limit, g.share + 10::bigint))
          )
          union all
          (
            select j.ctid, j.id, false, coalesce(j.resume_at, j.run_at) as due, false, true
            from job j
            where _queue_of(j.lane_id) = target.id
              and j.group_key = g.key
              and j.turn = _turn_parked_group()
              and (j.expires_at is null or j.expires_at > clock or target.dead_group = 'block')
            order by due, j.id
            limit coalesce(run, least(target.group_limit, g.share + 10::bigint))
          )
        ) l
        order by l.begun desc, l.due, l.id
        limit case when slots.free > 0 then coalesce(run, slots.free) else 0 end
      ) first
      where not first.stopped and (first.ready or run is not null)
      limit g.share
    ) heads);
begin
  return case when run is null then array_remove(heads, null) else heads end;
end
$$;

comment on function _next_in_groups is 'Private: returns the ctids of the jobs that may run next in the given groups.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _order_candidates(free bigint[], candidates tid[], one_per_group boolean)
returns tid[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  if one_per_group then
    return array(
      select x.ctid
      from job x
      where x.ctid = any (candidates || array(
        select y.ctid from job y where y.id = any (free) and y.group_key is null))
      order by x.lane_id desc, x.run_at, x.id);
  end if;
  return array(
    with candidate as (
      select x.ctid, '' as key, 0::bigint as idx, x.lane_id, x.run_at, x.id
      from job x where x.id = any (free) and x.group_key is null
      union all
      select u.ctid, concat('of ', x.group_key), u.idx, x.lane_id, x.run_at, x.id
      from unnest(candidates) with ordinality u (ctid, idx)
      cross join lateral (select y.* from job y where y.ctid = u.ctid offset 0) x
    ), ranked as (
      select c.*,
        row_number() over (partition by c.key order by c.idx, c.lane_id desc, c.run_at, c.id)
          as turn,
        row_number() over (partition by c.key order by c.lane_id desc, c.run_at, c.id) as rank
      from candidate c
    )
    select r.ctid
    from ranked r
    join ranked s on s.rank = r.turn and s.key = r.key
    order by s.lane_id desc, s.run_at, s.id
  );
end
$$;
comment on function _order_candidates is 'Private: merges ungrouped jobs (free) and grouped candidates into claim order.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _try_lock_ready(ctids tid[], n integer, clock timestamptz)
returns tid[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return array(
    select x.ctid
    from unnest(ctids) u (ctid)
    cross join lateral (
      select y.ctid
      from job y
      where y.ctid = u.ctid
        and y.run_at <= clock
        and y.lease_until is null
        and (y.expires_at is null or y.expires_at > clock)
      for update skip locked
    ) x
    limit n);
end
$$;
comment on function _try_lock_ready is 'Private: locks the first n of the jobs that are claimable and returns their ctids.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _version_timeout(settings bigint)
returns interval
language plpgsql
stable
set search_path from current
as $$
begin
  return (select q.visibility_timeout from queue q where q.version = settings);
end
$$;
comment on function _version_timeout is 'Private: returns the visibility timeout in a version of a queue''s settings.';
end if;

create or replace function claim(
  queue text,
  worker text,
  n integer default 1,
  visibility_timeout interval default null
)
returns setof claimed_job
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock timestamptz := _now();
  target record;
  ordered boolean;
  linked boolean;
  run_time interval;
  taken integer;
begin
  select q.id, q.version, q.visibility_timeout, q.max_attempts, q.paused,
    coalesce(q.max_running, q.rate_limit) is not null as limited,
    exists (
      select from lane l
      where l.id between _first_lane(q.id) and _last_lane(q.id)
        and (l.ordered or _lane_has_side_rows(l))) as waits
  into target
  from queue q
  where q.name = claim.queue collate "C" and q.current;

  if not coalesce(target.id > 0 and octet_length(worker) between 1 and 200
    and visibility_timeout is null, false)
  then
    if target.id is null then
      -- test point: claim missing queue
      perform _find_queue(queue);
      -- The queue was created after the first statement.
      return query select * from claim(queue, worker, n, visibility_timeout);
      return;
    end if;
    perform _check_lease('visibility_timeout', visibility_timeout);
    visibility_timeout := _fixed_interval(visibility_timeout);
    if not coalesce(octet_length(worker) between 1 and 200, false) then
      raise exception 'worker must be a label of 1 to 200 bytes'
        using errcode = '22023',
          detail = coalesce('worker has ' || octet_length(worker) || ' bytes', 'worker is null'),
          hint = 'Use the host name and process id, for example.';
    end if;
  end if;

  if n > 0
    and not _next_maintenance_at(target.id) - date_part('epoch', clock) between 0 and 0.05
  then
    perform _maintain_queue(target.id);
    if _head_is_behind() then
      return;
    end if;
    clock := _now();
    -- Maintenance may have added jobs, such as the queue's first one with a group.
    target.waits := true;
  end if;

  if target.waits then
    select bool_or(l.ordered), bool_or(_lane_has_side_rows(l)) into ordered, linked
    from lane l where l.id between _first_lane(target.id) and _last_lane(target.id);
    if linked then
      perform _evaluate_lane_heads(target.id, n);
      clock := _now();
      run_time := _queue_run_limit(target.id);
    end if;
    if _max_bytes() is not null then
      n := _plain_jobs_within_bytes(target.id, n);
    end if;
  end if;
  if target.limited then
    return query select * from _claim_limited(queue, worker, n, visibility_timeout, linked);
  elsif ordered then
    return query select * from _claim_grouped(queue, worker, n, visibility_timeout, linked);
  else
    -- test point: claim update
    return query
    with claimed as (
      update job j
      set token = greatest(j.token, (select pg_sequence_last_value('epoch')) << 32) + 1,
        attempt = j.attempt + 1,
        worker = claim.worker,
        lease_until = least(clock + coalesce(
          (select _note_custom_lease(claim.visibility_timeout, target.id, claim.worker, clock)),
          _start_custom_lease(claim.visibility_timeout, j.id, j.token, clock),
          j.visibility_timeout,
          case when j.settings = target.version then target.visibility_timeout
            else _version_timeout(j.settings) end),
          case when _has_side_rows(j) or run_time is not null
            then _start_deadline(j.id, j.token, run_time, clock) end)
      where j.ctid = any (array(
        select ready.ctid
        from (
          select distinct l.id
          from lane l
          where l.id between _first_lane(target.id) and _last_lane(target.id)
          order by l.id desc
        ) lane
        left join _watermark(lane.id) m on m.head <= clock
        cross join lateral (
          select r.ctid
          from job r
          where r.lane_id = lane.id
            and r.lane_id > 0
            and (r.run_at, r.id) >= (coalesce(m.head, '-infinity'), coalesce(m.head_id, 0))
            and r.run_at <= clock
            -- test point: claim lease check
            and r.lease_until is null
            and r.turn is null
            and (r.expires_at is null or r.expires_at > clock)
          order by r.run_at, r.id
          limit n
          for update skip locked
        ) ready
        limit case when target.paused then 0 else greatest(n, 0) end
      ))
      returning j.id, j.token, claim.queue, j.payload, j.headers, j.attempt,
        coalesce(
          j.max_attempts,
          case when j.settings = target.version then target.max_attempts
            else (select q.max_attempts from queue q where q.version = j.settings) end),
        _priority_of(j.lane_id) as priority, null::text, j.run_at, j.enqueued_at, j.lease_until,
        clock, j.last_error, j.parent_id, nullif(j.children, 0)
    )
    select *
    from claimed c
    where not _may_be_suspect(c.last_error) or c.id <> all ((
      select _defer_suspects(array(select a.id from claimed a), claim.worker))::bigint[])
    order by c.priority desc, c.run_at, c.id;
  end if;

  if current_setting(_setting_name('held'), true) <> '' then
    get diagnostics taken = row_count;
    return query
    select * from _claim_past_suspects(queue, worker, n, taken, visibility_timeout, false);
  end if;
end
$$;

comment on function claim is $comment$
Leases up to `n` ready jobs of a queue and returns them.

Jobs are returned by highest priority, then by run time and id. The queue option `group_order` can
select groups in turn instead of by run time. Each claim increases the job's `token` and `attempt`.
Settle each job with its `job_id` and `token` before `lease_until`.

Returns no rows if no job is ready or the queue is paused. The work of one call is limited, so after
an empty claim, sleep only for the time that `claim_delay_ms` returns.

Arguments:
  queue: The name of the queue.
  worker: A label of 1 to 200 bytes, such as the host name and process id. One label gets only a few
    of the jobs whose leases keep expiring, and the claim postpones the others.
  n: The maximum number of jobs. Null or a value below 1 claims none.
  visibility_timeout: The length of the lease, at least 1 ms. Null selects each job's own. No lease
    lasts beyond the `max_run_time` of the job or its queue.

Errors: JQ001, 22023; 25001 above READ COMMITTED if the queue has groups or limits.

Example:
  select job_id, token, attempt, payload
  from pgq_sql.claim(queue => 'emails', worker => 'worker-2', n => 10);
  -- 2 | 1 | 1 | {"to": "bob@example.com"}
$comment$;

if current_setting('pgq_install.committed') = '0003' then
create or replace function claim_delay_ms(queue text, max_ms integer default 1000)
returns integer
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  target queue;
  polled record;
  due timestamptz;
  remaining numeric;
  progress text;
  tended text;
begin
  if max_ms is null or max_ms < 1 then
    raise exception 'max_ms must be at least 1'
      using errcode = '22023', detail = 'max_ms is ' || coalesce(max_ms::text, 'null');
  end if;
  if strpos(queue collate "C", '*') > 0 then
    for polled in select * from poll_queues(array[queue]) loop
      begin
        max_ms := least(max_ms, case
          when polled.due_in = '0' then claim_delay_ms(polled.queue, max_ms)
          else ceil(1000 * extract(epoch from polled.due_in)) end)::integer;
      exception when sqlstate 'JQ001' then
        null;
      end;
    end loop;
    return max_ms;
  end if;

  target := _find_queue(queue);
  progress := _setting_name('progress') || '_' || target.id;
  tended := _setting_name('tended') || '_' || target.id;
  if current_setting(tended, true) = '0' then
    perform set_config(tended, '', false);
    return 1;
  end if;
  due := least(next_run_at(queue), (
    select _now() from passed_over p
    where p.queue_id = target.id and p.job_id is not null and not target.paused
    limit 1));
  if due is not null and coalesce(target.max_running, target.rate_limit) is not null then
    due := least(greatest(due, _limited_until(target)), _next_due(target));
  end if;
  remaining := ceil(1000 * (extract(epoch from due) - extract(epoch from _now())));
  if current_setting(progress, true) = 'on' then
    perform set_config(progress, '', false);
    remaining := case when remaining <= 0 then 1 else remaining end;
  end if;
  return least(case when remaining <= 0 then 50 else remaining end, max_ms)::integer;
end
$$;
comment on function claim_delay_ms is $comment$
Returns how many milliseconds to sleep after an empty claim, unless a notification arrives first.

The result is between 1 and `max_ms`, and is never null. It is the time until the next schedule
tick, or until a job is due and `rate_limit` and `max_running` allow it to start. There are three
special cases:

* 50 if that time has passed.
* `max_ms` if the queue is empty or paused, or all its jobs are blocked.
* 1 if this session's claim stopped at a limit on its work, so that the next claim reaches further.

Arguments:
  queue: A queue name, or a pattern in which `*` stands for any characters. For a pattern, the
    result is the shortest delay of the matching queues.
  max_ms: The longest sleep, at least 1. It bounds how late the consumer notices an expired lease or
    a missed notification.

Errors: JQ001, 22023.

Example:
  select pgq_sql.create_queue('reports');
  select pgq_sql.claim_delay_ms(queue => 'reports', max_ms => 5000);
  -- 5000
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function claim_group(
  queue text,
  worker text,
  n integer default 10,
  visibility_timeout interval default null
)
returns setof claimed_job
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  target constant queue := _find_queue(queue);
  linked boolean;
  taken integer;
begin
  -- Claims nothing, but checks the arguments.
  perform claim(queue, worker, 0, visibility_timeout);
  visibility_timeout := _fixed_interval(visibility_timeout);
  if n > 0 then
    if not _next_maintenance_at(target.id) - date_part('epoch', _now()) between 0 and 0.05 then
      perform _maintain_queue(target.id);
      if _head_is_behind() then
        return;
      end if;
    end if;
    linked := exists (
      select from lane l
      where l.id between _first_lane(target.id) and _last_lane(target.id)
        and _lane_has_side_rows(l));
    if linked then
      perform _evaluate_lane_heads(target.id, n);
    end if;
    if num_nonnulls(target.max_running, target.rate_limit) > 0 then
      return query
      select *
      from _claim_limited(queue, worker, n, visibility_timeout, linked, together => true);
    else
      return query
      select *
      from _claim_grouped(queue, worker, n, visibility_timeout, linked, together => true);
    end if;
    if current_setting(_setting_name('held'), true) <> '' then
      get diagnostics taken = row_count;
      return query
      select * from _claim_past_suspects(queue, worker, n, taken, visibility_timeout, true);
    end if;
  end if;
end
$$;
comment on function claim_group is $comment$
Leases up to `n` jobs of one group, for a handler that processes them as a batch.

Returns the columns of `claim`, with the jobs in group order. Settle them in that order. Jobs
without a group are batched with each other.

Arguments:
  queue: The name of the queue.
  worker: A label of 1 to 200 bytes, as in `claim`.
  n: The maximum number of jobs. Null or a value below 1 claims none.
  visibility_timeout: The length of the lease, as in `claim`. Null selects each job's own.

Errors: JQ001, 22023; 25001 above READ COMMITTED.

Example:
  select pgq_sql.create_queue('events');
  select pgq_sql.enqueue('events', group_key => key) from unnest(array['ada', 'bob', 'ada']) key;
  select array_agg(group_key) from pgq_sql.claim_group(queue => 'events', worker => 'worker-2');
  -- {ada,ada}
$comment$;
end if;

create or replace function next_run_at(queue text)
returns timestamptz
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  target constant queue := _find_queue(queue);
  clock constant timestamptz := _now();
begin
  return least(_next_due(target), (
    select min(first_job.run_at)
    from lane l
    left join _watermark(l.id) m on m.head <= clock
    cross join lateral (
      select j.id, j.run_at
      from job j
      where j.lane_id = l.id
        and j.lane_id > 0
        and (j.run_at, j.id) >= (coalesce(m.head, '-infinity'), coalesce(m.head_id, 0))
        and j.run_at < 'infinity'
        and j.lease_until is null
        and (j.turn is distinct from _turn_holds_slot()
          or j.run_at > clock
          or not _blocked_in_group(j))
      order by j.run_at, j.id
      limit 1
    ) first_job
    where l.id between _first_lane(target.id) and _last_lane(target.id)
      and not target.paused
      and case when first_job.run_at < clock + interval '50 years' then true
        else not exists (
          select from _open_waits(first_job.id) w
          where w.deadline is null and _is_due_by_wait(first_job.run_at, w.created_at, null)) end
  ));
end
$$;

comment on function next_run_at is $comment$
Returns when a queue's next unclaimed job or schedule tick is due.

The time is in the past if a job is ready. It is null if nothing is pending or the queue is paused.
A job that waits for a signal without a deadline does not count, nor do jobs of its priority that
are scheduled more than 100 years after its wait began.

Arguments:
  queue: The name of the queue.

Errors: JQ001, 22023.

Example:
  select pgq_sql.next_run_at(queue => 'emails');
$comment$;

if current_setting('pgq_install.committed') = '0003' then
create or replace function poll_queues(queues text[])
returns table (ordinal bigint, queue text, due_in interval)
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  clock constant timestamptz := _now();
  expiring constant bigint[] := array(
    select distinct unnest(array[e.id,
      (select q.dead_letter_queue_id from queue q where q.id = e.id and q.current)])
    from (
      select _queue_of(j.lane_id) from job j
      where j.expires_at <= clock order by j.expires_at desc limit 100
    ) e (id));
begin
  perform _check_queue_list(queues);
  return query
  select u.ordinal, q.name::text collate "default",
    case when due.at < 'infinity' then greatest(due.at, clock) - clock end
  from unnest(queues) with ordinality u (pattern, ordinal)
  cross join lateral (
    select c.id, c.name, c.paused, c.keep_dead
    from queue c
    where c.current
      and c.name >= split_part(u.pattern, '*', 1) collate "C"
      and c.name <= replace(u.pattern, '*', '~') collate "C"
      and c.name like _like_pattern(u.pattern) collate "C" escape '!'
    order by c.name
    offset 0
  ) q
  cross join lateral (
    select least(
      (select min(oldest.run_at)
       from lane l
       left join _watermark(l.id) m on m.head <= clock
       cross join lateral (
         select j.run_at
         from job j
         where j.lane_id = l.id
           and j.lane_id > 0
           and (j.run_at, j.id) >= (coalesce(m.tail, '-infinity'), coalesce(m.tail_id, 0))
         order by j.run_at, j.id
         limit 1
       ) oldest
       where l.id between _first_lane(q.id) and _last_lane(q.id)),
      (select s.due_at from schedule s
       where s.queue = q.name and s.due_at < 'infinity' and not q.paused
       order by s.due_at limit 1),
      (select d.dead_at + least(q.keep_dead, '2000 years') from dead_job d
       where d.queue_id = q.id and not d.blocks
         and d.dead_at > (select s.dead_after from _dead_scan_start(q.id, clock) s)
       order by d.dead_at limit 1),
      (select least(p.purge_at, clock + interval '2000 years') from dead_purge p
       where p.queue_id = q.id
       order by p.purge_at limit 1),
      (select k.sweep_at from dedup k
       where k.queue_id = q.id and k.sweep_at is not null
       order by k.sweep_at limit 1),
      (select clock from passed_over p where p.queue_id = q.id limit 1),
      case when q.id = any (expiring) then clock end) as at
    offset 0
  ) due;
end
$$;
comment on function poll_queues is $comment$
Returns the queues that match names or patterns, and when each next needs a claim.

This is much cheaper than a claim from each queue. `ordinal` is the position in `queues`, and an
element without a match has no row. Unless a job is added, a claim from the queue is unnecessary for
the interval `due_in`, or indefinitely if that is null. Zero means that the queue has ready or
running jobs, or needs maintenance.

Arguments:
  queues: Queue names, and patterns in which `*` stands for any characters.

Errors: 22023.

Example:
  select * from pgq_sql.poll_queues(queues => array['email*', 'reports']);
  -- 1 | emails | 00:00:00
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function pop(queue text, n integer default 1)
returns setof claimed_job
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  taken claimed_job;
  job_ids bigint[] := array[]::bigint[];
  tokens bigint[] := array[]::bigint[];
begin
  perform set_config(_setting_name('popping'), 'on', true);
  for taken in select * from claim(queue, 'pop', n, interval '1 hour') loop
    job_ids := job_ids || taken.job_id;
    tokens := tokens || taken.token;
    return next taken;
  end loop;
  perform set_config(_setting_name('popping'), '', true);
  if cardinality(job_ids) > 0 then
    perform ack_many(job_ids, tokens);
  end if;
end
$$;
comment on function pop is $comment$
Claims and immediately acks up to `n` ready jobs, for at-most-once delivery.

Returns the same rows as `claim`. The jobs are lost if the caller crashes after it has committed.

Arguments:
  queue: The name of the queue.
  n: The maximum number of jobs. Null or a value below 1 takes none.

Errors: JQ001, 22023; 25001 as in `claim`.

Example:
  select job_id, payload from pgq_sql.pop(queue => 'emails');
  -- 2 | {"to": "bob@example.com"}
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function settle_and_claim(
  queues text[],
  worker text,
  n integer default 1,
  job_ids bigint[] default null,
  tokens bigint[] default null,
  actions text[] default null,
  results jsonb[] default null,
  errors text[] default null,
  delays interval[] default null,
  resent boolean[] default null,
  limits integer[] default null,
  by_group boolean[] default null,
  max_bytes bigint default null,
  visibility_timeout interval default null,
  error_details jsonb[] default null,
  keep_dones interval[] default null,
  options jsonb default '{}'
)
returns table (
  outcome text,
  ordinal bigint,
  job_id bigint,
  token bigint,
  queue text,
  payload jsonb,
  headers jsonb,
  attempt integer,
  max_attempts integer,
  priority integer,
  group_key text,
  run_at timestamptz,
  enqueued_at timestamptz,
  lease_until timestamptz,
  observed_at timestamptz,
  last_error text,
  parent_id bigint,
  children bigint
)
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  outcomes text[];
  names text[];
  listed text;
  wanted integer;
  is_pattern boolean;
  several boolean;
  size integer;
  taken integer;
  max_updates bigint;
begin
  if num_nonnulls(actions, results, errors, delays, resent, error_details, keep_dones) > 0 then
    if keep_dones is not null then
      perform _set_keep_done(job_ids, tokens, keep_dones, actions);
    end if;
    outcomes := _settle_mixed(
      job_ids, tokens, actions, results, errors, delays, resent, error_details);
  elsif job_ids = array[job_ids[1]] and tokens = array[tokens[1]] then
    outcomes := array[ack(job_ids[1], tokens[1])];
  elsif num_nonnulls(job_ids, tokens) > 0 then
    outcomes := array(select a.outcome from ack_many(job_ids, tokens) a);
  end if;
  ordinal := 0::bigint;
  foreach outcome in array coalesce(outcomes, '{}') loop
    ordinal := ordinal + 1;
    job_id := job_ids[ordinal];
    return next;
  end loop;

  if queues = array[queues[1]] and strpos(queues[1] collate "C", '*') = 0
    and num_nonnulls(limits, by_group, max_bytes) = 0 and options = '{}'
  then
    return query
    select 'claimed', 1::bigint, c.* from claim(queues[1], worker, n, visibility_timeout) c;
    return;
  elsif queues = array[queues[1]] and strpos(queues[1] collate "C", '*') = 0
    and num_nonnulls(limits, by_group) = 0 and options = '{}' and n > 0
  then
    perform set_config(_setting_name('max_bytes'), greatest(max_bytes, 0)::text, true);
    n := _plain_jobs_within_bytes((_find_queue(queues[1])).id, n);
    return query
    select 'claimed', 1::bigint, c.* from claim(queues[1], worker, n, visibility_timeout) c;
    perform set_config(_setting_name('max_bytes'), '', true);
    return;
  end if;

  perform _check_queue_list(queues, limits, by_group), _check_options(options);
  several := cardinality(queues) > 1 or strpos(queues[1] collate "C", '*') > 0;
  if several then
    perform set_config(_setting_name('locks_left'), '500', true);
    max_updates := pg_stat_get_xact_tuples_updated('job'::regclass) + 5000;
  end if;
  for i in 1..cardinality(queues) loop
    wanted := greatest(least(coalesce(n, 0), limits[i]), 0);
    continue when wanted = 0;
    if max_bytes is not null and (limits is not null or i = 1) then
      perform set_config(_setting_name('max_bytes'), greatest(max_bytes, 0)::text, true);
    end if;
    is_pattern := strpos(queues[i] collate "C", '*') > 0;
    names := array[queues[i]];
    if is_pattern then
      names := array(
        select p.queue from poll_queues(names) p where p.due_in = '0' order by random());
    end if;
    foreach listed in array names loop
      exit when wanted = 0 or _max_bytes() < 0;
      size := wanted;
      if several then
        if _locks_left() <= 0 or pg_stat_get_xact_tuples_updated('job'::regclass) > max_updates then
          perform _record_progress(q.id)
          from queue q where q.name = listed collate "C" and q.current;
          continue;
        end if;
        if limits is not null and by_group[i] is not true then
          size := _within_lock_share(listed, wanted, cardinality(queues) - i + 1);
        end if;
      end if;
      taken := 0;
      if is_pattern then
        begin
          -- test point: claim matched queue
          return query
          select 'claimed', i::bigint, c.*
          from _claim_within_bytes(
            listed, worker, size, visibility_timeout, by_group[i], max_bytes is not null) c;
          get diagnostics taken = row_count;
        exception when sqlstate 'JQ001' then
          null;
        end;
      else
        return query
        select 'claimed', i::bigint, c.*
        from _claim_within_bytes(listed, worker, size, visibility_timeout, by_group[i],
          max_bytes is not null and limits is null and i < cardinality(queues)) c;
        get diagnostics taken = row_count;
      end if;
      n := n - taken;
      max_updates := max_updates + taken;
      wanted := case when by_group[i] and taken > 0 then 0 else wanted - taken end;
    end loop;
  end loop;
  perform set_config(_setting_name('max_bytes'), '', true),
    set_config(_setting_name('locks_left'), '', true);
end
$$;
comment on function settle_and_claim is $comment$
Settles jobs and then claims up to `n` jobs from a list of queues, in one call.

The result begins with one row per settled job, which has `outcome`, `job_id` and the job's
`ordinal` in `job_ids`. The outcome is that of the action, or `acked without result` if the result
was too large to store. The claimed jobs follow. They have the outcome `claimed`, the `ordinal` of
their element of `queues`, and the columns of `claim`.

The arrays from `tokens` to `resent`, `error_details` and `keep_dones` have one element per job.
`limits` and `by_group` have one per element of `queues`. All queues share one limit on locks and
maintenance, so after an empty result, sleep only for the time that `claim_delay_ms` returns.

Arguments:
  queues: Queue names, which are tried in order. A name with `*`, which stands for any characters,
    is a pattern. A pattern never raises JQ001.
  worker: A label of 1 to 200 bytes, as in `claim`.
  n: The maximum number of jobs to claim in all. Null or a value below 1 claims none.
  job_ids: The jobs to settle. Null settles none.
  tokens: The token of each job's lease.
  actions: `ack`, `retry`, `release` or `dead_letter`. Null means `ack`.
  results: The result of each ack.
  errors: The error of each `retry` or `dead_letter`. If a `release` has the error `unknown task`,
    `doctor` reports the job until its next claim.
  delays: The delay of each `retry` or `release`.
  resent: True for a job whose settlement is repeated because the response was lost. If the first
    call appears to have settled the job, the outcome is the action's normal one.
  limits: The maximum number of jobs from each element of `queues`. Null means no limit.
  by_group: True for an element of `queues` whose jobs are taken as in `claim_group`.
  max_bytes: The call ends with the job at which the payloads and headers exceed about this size.
    With `limits`, it applies to each element of `queues`. Null means no limit.
  visibility_timeout: The length of the new leases, as in `claim`.
  error_details: A JSON value of up to 8 kB for each failure, which appears in `job_errors`.
  keep_dones: How long each acked job is kept, as in `ack_and_keep`.
  options: Reserved. Any key raises JQ005.

Errors: JQ001, JQ005, 22023; 25001 as in `claim`.

Example:
  select array_agg(outcome), array_agg(job_id) from pgq_sql.settle_and_claim(
    queues => '{emails}', worker => 'worker-1', n => 10, job_ids => '{1}', tokens => '{1}');
  -- {acked,claimed} | {1,2}
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function wait_begin(queue text)
returns text
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  target constant queue := _find_queue(queue);
begin
  perform pg_advisory_lock_shared(_idle_lock_key(target.id));
  return _channel(target.id);
end
$$;
comment on function wait_begin is $comment$
Registers the session as an idle consumer, so that producers of a queue send notifications.

Returns the channel to `LISTEN` on, which must be quoted as an identifier. Claim once more before
you sleep, and keep polling, because a notification can be missed. Pair each call with one
`wait_end`. A rollback does not undo the registration.

Arguments:
  queue: The name of the queue.

Errors: JQ001, 22023.

Example:
  select format('listen %I', pgq_sql.wait_begin(queue => 'emails'));
  select pgq_sql.wait_end(queue => 'emails');
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function wait_end(queue text)
returns void
language plpgsql
volatile
security definer
set search_path from current
set client_min_messages = error
as $$
declare
  target constant queue := _find_queue(queue);
begin
  if not pg_advisory_unlock_shared(_idle_lock_key(target.id)) then
    raise exception 'this session is not waiting on the queue'
      using errcode = 'JQ004',
        detail = format('queue "%s"', queue),
        hint = 'Call wait_begin first, once for each wait_end, in the same session.';
  end if;
end
$$;
comment on function wait_end is $comment$
Undoes one `wait_begin` of this session, so that producers can stop sending notifications.

Arguments:
  queue: The name of the queue.

Errors: JQ001, JQ004 (the session is not waiting on the queue), 22023.

Example:
  select pgq_sql.wait_begin(queue => 'emails');
  select pgq_sql.wait_end(queue => 'emails');
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _add_dead_scan(
  queue_id bigint,
  dead_after timestamptz,
  dead_until timestamptz,
  waits boolean
)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  writer constant bigint := pg_current_xact_id()::text::bigint;
begin
  with merged as (
    delete from dead_scan s
    where s.queue_id = queue_id and s.dead_until = dead_until and s.writer = writer
    returning s.dead_after, s.waits
  )
  select least(dead_after, min(m.dead_after)), waits or bool_or(m.waits) is true
  into dead_after, waits
  from merged m;
  insert into dead_scan values (queue_id, dead_after, dead_until, writer, waits);
exception when unique_violation then
  raise;
end
$$;
comment on function _add_dead_scan is 'Private: adds a range to dead_scan.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _apply_item(r job_request, item jsonb)
returns job_request
language plpgsql
stable
set search_path from current
as $$
declare
  options jsonb;
begin
  if jsonb_typeof(item) <> 'object' then
    raise exception 'an element of items must be a JSON object or null' using errcode = '22023';
  end if;
  options := item - '{max_attempts,parent_id,dedup_mode,dedup_for,dedup_max_wait}'::text[];
  perform _apply_job_options(null, options);
  r.options := r.options
    || options - array(select o.key from jsonb_each(options) o where o.value = 'null');
  if item -> 'max_attempts' <> 'null'
      and not _is_number_between(item -> 'max_attempts', 1, 2147483647, whole => true)
    or item -> 'parent_id' <> 'null'
      and not _is_number_between(item -> 'parent_id', 1, 9223372036854775807, whole => true)
  then
    raise exception 'max_attempts and parent_id must be positive integers' using errcode = '22023';
  end if;
  r.max_attempts := coalesce((item ->> 'max_attempts')::numeric::integer, r.max_attempts);
  r.parent_id := coalesce((item ->> 'parent_id')::numeric::bigint, r.parent_id);
  if item <question mark>| '{dedup_mode,dedup_for,dedup_max_wait}' then
    r.dedup_mode := coalesce(item ->> 'dedup_mode', r.dedup_mode);
    r.dedup_for := coalesce(_duration_option(item, 'dedup_for'), r.dedup_for);
    r.dedup_max_wait := coalesce(_duration_option(item, 'dedup_max_wait'),
      case when coalesce(item ->> 'dedup_mode', 'debounce') = 'debounce' then r.dedup_max_wait end);
  end if;
  if num_nonnulls(r.dedup_mode, r.dedup_for, r.dedup_max_wait) > 0
    or r.options <question mark>| '{dedup_aligned,dedup_offset}'
  then
    perform _check_alignment(r.options, r.dedup_mode, r.dedup_for),
      _check_dedup(r.dedup_key, r.dedup_mode, r.dedup_for, r.dedup_max_wait,
        timed => num_nonnulls(r.delay, r.run_at) > 0);
  end if;
  return r;
end
$$;
comment on function _apply_item is 'Private: validates an element of the option `items`, and returns the request with the values that the element overrides.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _apply_queue_settings(
  before queue,
  given queue,
  dead_letter_queue text,
  reset text[]
)
returns queue
language plpgsql
stable
set search_path from current
as $$
declare
  s queue;
begin
  perform _check_run_options(given.max_attempts, given.visibility_timeout, given.expires_in,
    given.retry_backoff, given.retry_factor, given.retry_delay, given.retry_max_delay,
    given.retry_jitter);
  perform _check_duration('keep_done', given.keep_done, forever => true);
  perform _check_duration('keep_dead', given.keep_dead, forever => true);
  if not given.max_payload between 1 and 268435455 then
    raise exception 'max_payload is out of range'
      using errcode = '22023',
        detail = format('max_payload = %s', given.max_payload),
        hint = 'The range is 1 to 268435455 bytes, the size limit of jsonb.';
  end if;
  perform _check_limits(given.policy, given.max_running, given.rate_limit, given.rate_interval,
    given.group_limit, given.dead_group);

  s := _reset_queue_settings(before, reset);
  s.max_attempts := coalesce(given.max_attempts, s.max_attempts);
  s.visibility_timeout := coalesce(_fixed_interval(given.visibility_timeout), s.visibility_timeout);
  s.retry_backoff := coalesce(given.retry_backoff, s.retry_backoff);
  s.retry_factor := coalesce(given.retry_factor, s.retry_factor);
  s.retry_delay := coalesce(_fixed_interval(given.retry_delay), s.retry_delay);
  s.retry_max_delay := coalesce(_fixed_interval(given.retry_max_delay), s.retry_max_delay);
  s.retry_jitter := coalesce(given.retry_jitter, s.retry_jitter);
  s.expires_in := coalesce(_fixed_interval(given.expires_in), s.expires_in);
  s.keep_done := nullif(coalesce(_fixed_interval_or_inf(given.keep_done), s.keep_done), '0');
  s.keep_dead := coalesce(_fixed_interval_or_inf(given.keep_dead), s.keep_dead);
  s.policy := coalesce(given.policy, s.policy);
  s.max_running := coalesce(given.max_running, s.max_running);
  s.rate_limit := coalesce(given.rate_limit, s.rate_limit);
  s.rate_interval := coalesce(_fixed_interval(given.rate_interval), s.rate_interval);
  s.group_limit := coalesce(given.group_limit, s.group_limit);
  s.dead_group := coalesce(given.dead_group, s.dead_group);
  s.notify := coalesce(given.notify, s.notify);
  s.max_payload := coalesce(given.max_payload, s.max_payload);

  if dead_letter_queue is not null then
    s.dead_letter_queue_id := (_find_queue(dead_letter_queue)).id;
    if exists (
      with recursive chain (id) as (
        select s.dead_letter_queue_id
        union
        select (select q.dead_letter_queue_id from queue q where q.id = w.id and q.current)
        from chain w
      )
      select from chain w where w.id = s.id)
    then
      raise exception 'dead_letter_queue would create a cycle'
        using errcode = 'JQ004',
          detail = format('dead_letter_queue "%s"', dead_letter_queue),
          hint = 'Choose a queue whose dead letters do not lead back to this queue.';
    end if;
  end if;
  if s.group_limit > 1 and _policy_serializes(s.policy) then
    raise exception 'group_limit must be 1 with queue policy "%"', s.policy
      using errcode = '22023',
        detail = format('group_limit = %s', s.group_limit),
        hint = 'Reset policy or group_limit.';
  end if;
  if _policy_serializes(s.policy)
    and exists (select from group_setting g where g.queue_id = s.id and g.group_limit > 1)
  then
    raise exception 'group_limit must be 1 with queue policy "%"', s.policy
      using errcode = '22023',
        detail = 'A group of the queue has a higher group_limit of its own.',
        hint = 'The view group_settings lists such groups. Remove the limit with set_group_limits.';
  end if;
  if s.dead_group = 'block' and s.dead_letter_queue_id is not null then
    raise exception 'dead_group "block" is not allowed with a dead_letter_queue'
      using errcode = '22023',
        hint = 'Reset one of the settings. Only jobs in dead_jobs can block a group.';
  end if;
  return s;
end
$$;
comment on function _apply_queue_settings is 'Private: applies and validates changes to the settings of a queue.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _attempt_start(j job)
returns table (started_at timestamptz)
language sql
stable
as $$
  select case when j.lease_until is not null then nullif(coalesce(
    (select coalesce(s.started_at, 'infinity')
      from attempt_start s where s.job_id = j.id and s.token = j.token),
    (select r.deadline - r.max_run_time
      from run_limit r where r.job_id = j.id and r.token = j.token),
    case when (date_part('epoch', greatest(j.run_at, j.enqueued_at))
        < pg_sequence_last_value('starts_known_from')) is not true
      and j.worker <> 'pop'
      and not exists (
        select from custom_lease c
        where c.queue_id = _queue_of(j.lane_id)
          and j.lease_until between c.ends_from and c.ends_until
        offset 0)
      then j.lease_until - coalesce(j.visibility_timeout,
        (select q.visibility_timeout from queue q where q.version = j.settings)) end),
    'infinity') end
$$;
comment on function _attempt_start is 'Private: returns one row with the time of the claim that gave a job its lease. The time is null if the job has no lease or the time is unknown.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _backlog_hint(queue_id bigint, usual text)
returns setof text
language sql
stable
as $$
  select case
    when exists (select from queue q where q.dead_letter_queue_id = queue_id and q.current)
    then 'This is a dead-letter queue. Fix the cause of the failures, then call redrive_queue or '
      'purge_queue.'
    else usual end
$$;
comment on function _backlog_hint is 'Private: returns doctor''s advice for a backlog, which differs for a dead-letter queue.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _batch_requests(
  shared job_request,
  items jsonb,
  payloads jsonb[],
  priorities integer[],
  delays interval[],
  run_ats timestamptz[],
  headers jsonb[],
  group_keys text[],
  dedup_keys text[]
)
returns job_request[]
language plpgsql
stable
set search_path from current
as $$
declare
  requests job_request[] := array[]::job_request[];
  request job_request;
  item jsonb;
  place integer := 0;
  detail text;
  hint text;
begin
  if (case jsonb_typeof(items) when 'array' then jsonb_array_length(items) <> cardinality(payloads)
    else items is not null end)
  then
    raise exception 'items must be an array with one element per payload' using errcode = '22023';
  end if;
  begin
    for item in
      select e.value
      from rows from (generate_series(1, cardinality(payloads)), jsonb_array_elements(items))
        e (ordinal, value)
    loop
      place := place + 1;
      request := shared;
      request.payload := payloads[place];
      request.priority := priorities[place];
      request.delay := delays[place];
      request.run_at := run_ats[place];
      request.headers := headers[place];
      request.group_key := group_keys[place];
      request.dedup_key := dedup_keys[place];
      if request.dedup_key is null then
        request.dedup_mode := null;
        request.dedup_for := null;
        request.dedup_max_wait := null;
        request.options := request.options - '{dedup_aligned,dedup_offset}'::text[];
      end if;
      if item is not null then
        request := _apply_item(request, coalesce(nullif(item, 'null'), '{}'));
      end if;
      requests[place] := request;
    end loop;
  exception when invalid_parameter_value or sqlstate 'JQ005' then
    get stacked diagnostics detail = pg_exception_detail, hint = pg_exception_hint;
    raise exception '%', sqlerrm
      using errcode = sqlstate,
        detail = concat_ws(': ', 'item ' || place, nullif(detail, '')),
        hint = coalesce(nullif(hint, ''), 'Correct this element of items.');
  end;
  return requests;
end
$$;
comment on function _batch_requests is 'Private: returns the request for each job of enqueue_many. `shared` has the scalar arguments, and `items` is the option of that name or null.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _broken_indexes()
returns table (index_name text, table_name text, kind text, definition text, present boolean)
language sql
stable
set search_path from current
set jit = off
as $$
  select case when p.relname is null then e.index_name else p.relname || '_pkey' end,
    coalesce(p.relname, e.table_name), e.kind, e.definition, x.indisvalid is not null
  from _expected_indexes() e
  left join lateral (
    select h.inhrelid, (select c.relname::text from pg_class c where c.oid = h.inhrelid) as relname
    from pg_inherits h
    where e.kind = 'primary'
      and h.inhparent = to_regclass(e.table_name)
      and (select c.relispartition from pg_class c where c.oid = h.inhrelid)
    offset 0
  ) p on true
  left join lateral (
    select i.indisvalid from pg_index i
    where i.indrelid = coalesce(p.inhrelid, to_regclass(e.table_name))
      and case e.kind when 'primary' then i.indisprimary
        else i.indexrelid = to_regclass(e.index_name) end
    offset 0
  ) x on true
  where x.indisvalid is not true
  union all
  select c.relname::text, i.indrelid::regclass::text, 'leftover', null, true
  from pg_class c
  cross join lateral (select * from pg_index y where y.indexrelid = c.oid offset 0) i
  where c.relnamespace = to_regnamespace(quote_ident(current_schema()))
    and c.relname ~ '_cc(new|old)[0-9]*$'
    and not i.indisvalid
    and coalesce(pg_partition_root(i.indrelid), i.indrelid) in (
      select coalesce(pg_partition_root(t.id), t.id)
      from _expected_indexes() e, to_regclass(e.table_name) t (id))
    and not exists (
      select from pg_locks l
      where l.relation = c.oid and l.mode = 'ShareUpdateExclusiveLock'
        and l.database = (select d.oid from pg_database d where d.datname = current_database())
      offset 0)
$$;
comment on function _broken_indexes is 'Private: returns the indexes that are missing or invalid, for doctor and pgq migrate.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _budget()
returns jsonb
language sql
stable
return nullif(current_setting(_setting_name('budget'), true), '')::jsonb;
comment on function _budget is 'Private: returns the maintenance budget of the current call, or null if none is open.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _budget_is_spent()
returns boolean
language plpgsql
stable
set search_path from current
as $$
begin
  return exists (
    select from unnest('{lanes,leases,expiry,dead,keys,dropped,dependents}'::text[]) t (task)
    where (_budget_left(t.task)).n = 0);
end
$$;
comment on function _budget_is_spent is 'Private: returns whether a task of _sweep_queue, or another task that handles the rows of one queue, has reached its limit in this call.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _budget_left(task text, out n integer, out bytes bigint)
language plpgsql
stable
set search_path from current
as $$
declare
  budget constant jsonb := coalesce(_budget() -> task, _budget());
begin
  bytes := coalesce(budget['bytes']::bigint, 9223372036854775807);
  n := case when bytes > 0 then coalesce(budget['rows']::integer, 2147483647) else 0 end;
end
$$;
comment on function _budget_left is 'Private: returns the rows and bytes that a maintenance task may still handle in this call.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _call_enqueue(
  queue text,
  r job_request,
  out job_id bigint,
  out outcome text
)
language plpgsql
volatile
set search_path from current
as $$
declare
  result constant record := enqueue(
    queue, r.payload, r.priority, r.delay, r.run_at, r.max_attempts, r.visibility_timeout,
    r.expires_in, r.retry_backoff, r.retry_factor, r.retry_delay, r.retry_max_delay, r.retry_jitter,
    r.group_key, r.dedup_key, r.dedup_mode, r.dedup_for, r.dedup_max_wait, r.parent_id,
    r.depends_on, r.on_dead, r.headers, r.options);
begin
  job_id := result.job_id;
  outcome := result.outcome;
end
$$;
comment on function _call_enqueue is 'Private: calls enqueue with the fields of a request.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _candidates_within_bytes(ctids tid[])
returns tid[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  max_bytes constant bigint := _max_bytes();
begin
  return ctids[:coalesce((
    select x.idx
    from (
      select u.idx,
        sum((select _payload_bytes(j.payload, j.headers) from job j where j.ctid = u.ctid))
          over (order by u.idx rows unbounded preceding) as bytes
      from unnest(ctids) with ordinality u (ctid, idx)
    ) x
    where x.bytes > max_bytes
    limit 1), cardinality(ctids))];
end
$$;
comment on function _candidates_within_bytes is 'Private: returns the jobs up to the one at which their size exceeds _max_bytes.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_group_limit(what text, value integer, most integer)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if value not between 1 and most and value <> unlimited() then
    raise exception '% is out of range', what
      using errcode = '22023',
        detail = format('%s = %s', what, value),
        hint = format(
          'The range is 1 to %s, or unlimited(). To stop a group, use pause_group.', most);
  end if;
end
$$;
comment on function _check_group_limit is 'Private: rejects a limit that is neither between 1 and `most` nor unlimited(). Null is accepted.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_move(queues text[])
returns bigint[]
language plpgsql
volatile
set search_path from current
as $$
declare
  ids bigint[];
  split text;
begin
  perform _lock_queue_table();
  ids := array(select (_find_queue(u.name)).id from unnest(queues) u (name));
  select format('queue "%s" has used the dead-letter queue "%s"', q.name, d.name) into split
  from queue q
  join queue d on d.id = q.dead_letter_queue_id and d.current
  where (q.id = any (ids)) <> (d.id = any (ids))
    and (q.current or q.id = any (ids) or exists (
      select from job j
      where j.lane_id between _first_lane(q.id) and _last_lane(q.id) and j.lane_id > 0
        and j.settings = q.version))
  limit 1;
  if found then
    raise exception 'cannot move a queue apart from its dead-letter queue'
      using errcode = 'JQ004', detail = split, hint = 'Move both queues together.';
  end if;
  return ids;
end
$$;
comment on function _check_move is 'Private: returns the ids of queues that can be moved to another shard together.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_run_time(run_at timestamptz, delay interval)
returns void
language plpgsql
stable
set search_path from current
as $$
begin
  perform _check_duration('delay', delay);
  if not _is_valid_run_at(run_at, _now()) then
    raise exception 'run_at is out of range'
      using errcode = '22023',
        detail = format('run_at = %s', run_at),
        hint = 'Use a finite time at most 285 years from now. A past time means now.';
  end if;
end
$$;
comment on function _check_run_time is 'Private: rejects a run_at or delay that is out of range. Null is accepted.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _check_step_name(what text, name text)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if not coalesce(octet_length(name) between 1 and 200, false) then
    raise exception '% must have 1 to 200 bytes', what
      using errcode = '22023',
        detail = coalesce(what || ' has ' || octet_length(name) || ' bytes', what || ' is null');
  end if;
end
$$;
comment on function _check_step_name is 'Private: rejects a null, empty or oversized name of a step, wait or signal.';
end if;

create or replace function _check_step_record(fields jsonb)
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  s constant job_step := jsonb_populate_record(null::job_step, fields - 'value');
  w constant job_wait := jsonb_populate_record(null::job_wait, fields - 'value');
  is_wait constant boolean := s.signal is not null;
  problem text;
begin
  perform _check_step_name('name', s.name), _check_step_name('signal', coalesce(s.signal, s.name));
  perform _check_step_name('signal', u) from unnest(w.signals) u;
  problem := case
    when s.depth not between 0 and 1000000 then '"depth" must be between 0 and 1000000'
    when not isfinite(s.created_at) then '"created_at" must be finite'
    when not isfinite(s.ended_at) then '"ended_at" must be finite'
    when not isfinite(s.deadline) then '"deadline" must be finite'
    when is_wait and s.is_signal then '"signal" is only for a wait'
    when not is_wait and s.deadline is not null then '"deadline" is only for a wait'
    when not is_wait and num_nonnulls(w.signals, w.sleep, w.abandoned) > 0
      then '"signals", "sleep" and "abandoned" are only for a wait'
    when array_ndims(w.signals) > 1 or cardinality(w.signals) not between 2 and 100
      or s.signal <> all (w.signals) then '"signals" must list 2 to 100 names, including "signal"'
    when is_wait and fields <question mark> 'value' then '"value" is only for a step or signal'
    when not is_wait and not fields <question mark> 'value' then '"value" is missing'
    when octet_length((fields -> 'value')::text) > 1048576 then '"value" exceeds 1048576 bytes'
    when is_wait and s.outcome not in ('signalled', 'timed out')
      then '"outcome" of a wait must be signalled or timed out'
    when s.is_signal and s.outcome <> 'delivered' then '"outcome" of a signal must be delivered'
    when not (is_wait or s.is_signal) and s.outcome is not null
      then '"outcome" is only for a wait or signal'
    when (s.outcome is null) <> (s.ended_at is null) then '"ended_at" must accompany "outcome"'
  end;
  if problem is not null then
    raise exception 'field %', problem using errcode = '22023';
  end if;
  perform _check_duration('the time until "deadline"', greatest(s.deadline - _now(), '0'));
end
$$;

comment on function _check_step_record is 'Private: validates the export record of a step, wait or signal.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _checked_request(r job_request)
returns job_request
language plpgsql
stable
set search_path from current
as $$
begin
  if r.max_attempts < 1 or num_nonnulls(r.visibility_timeout, r.expires_in, r.retry_backoff,
    r.retry_factor, r.retry_delay, r.retry_max_delay, r.retry_jitter) > 0
  then
    perform _check_run_options(r.max_attempts, r.visibility_timeout, r.expires_in, r.retry_backoff,
      r.retry_factor, r.retry_delay, r.retry_max_delay, r.retry_jitter);
    r.visibility_timeout := _fixed_interval(r.visibility_timeout);
    r.expires_in := _fixed_interval(r.expires_in);
    r.retry_delay := _fixed_interval(r.retry_delay);
    r.retry_max_delay := _fixed_interval(r.retry_max_delay);
  end if;
  if not _is_valid_key(r.dedup_key) or num_nonnulls(r.dedup_mode, r.dedup_for, r.dedup_max_wait) > 0
  then
    perform _check_dedup(r.dedup_key, r.dedup_mode, r.dedup_for, r.dedup_max_wait,
      timed => num_nonnulls(r.delay, r.run_at) > 0);
  end if;
  if not _is_valid_key(r.group_key) then
    perform _check_group(r.group_key);
  end if;
  if num_nonnulls(r.depends_on, r.on_dead) > 0 then
    perform _check_links(r.depends_on, r.on_dead);
  end if;
  if r.options <question mark>| '{dedup_aligned,dedup_offset}' then
    perform _check_alignment(r.options, r.dedup_mode, r.dedup_for);
  end if;
  return r;
end
$$;
comment on function _checked_request is 'Private: validates the run options, keys and links of a job, and returns the request with _fixed_interval applied to its run options.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _claim_past_suspects(
  queue text,
  worker text,
  n integer,
  taken integer,
  visibility_timeout interval,
  together boolean
)
returns setof claimed_job
language plpgsql
volatile
set search_path from current
as $$
declare
  target constant queue := _find_queue(queue);
  held integer;
  more integer;
begin
  if current_setting(_setting_name('continuing'), true) = 'on' then
    return;
  end if;
  perform set_config(_setting_name('continuing'), 'on', true);
  for round in 1..3 loop
    held := nullif(current_setting(_setting_name('held')), '')::integer;
    exit when held is null or taken >= n or taken > 0 and (together or _max_bytes() is not null);
    perform set_config(_setting_name('held'), '', true);
    exit when not _postpone_suspects(target.id, n - taken, held);
    return query
    select *
    from _claim_within_bytes(queue, worker, n - taken, visibility_timeout, together, false);
    get diagnostics more = row_count;
    taken := taken + more;
  end loop;
  perform set_config(_setting_name('continuing'), '', true),
    set_config(_setting_name('held'), '', true);
end
$$;
comment on function _claim_past_suspects is 'Private: continues a claim of n jobs that took only `taken`, because _defer_suspects released the others. `together` means that the caller is claim_group.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _claim_within_bytes(
  queue text,
  worker text,
  n integer,
  visibility_timeout interval,
  together boolean,
  spend boolean
)
returns setof claimed_job
language plpgsql
volatile
set search_path from current
as $$
begin
  if n > 1 and _max_bytes() is not null then
    n := _plain_jobs_within_bytes((_find_queue(queue)).id, n);
  end if;
  if together then
    return query
    select * from claim_group(queue, worker, n, visibility_timeout) c
    where not spend or _spend_bytes(c.payload, c.headers);
  else
    return query
    select * from claim(queue, worker, n, visibility_timeout) c
    where not spend or _spend_bytes(c.payload, c.headers);
  end if;
end
$$;
comment on function _claim_within_bytes is 'Private: calls claim, or claim_group if `together` is set, within _max_bytes.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _count_by_error(filter jsonb, bound integer)
returns table (
  origin text,
  dead_letter_queue text,
  reason text,
  pattern text,
  count bigint,
  first_dead_at timestamptz,
  last_dead_at timestamptz,
  job_id bigint,
  exact boolean
)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  target queue;
  origin_ids bigint[];
  letter_queue_ids bigint[];
begin
  perform _check_job_filter(filter);
  perform _check_bound(bound);
  if not filter <question mark> 'queue' then
    select array_agg(distinct v.id),
      array_agg(distinct v.dead_letter_queue_id) filter (where v.current)
    into origin_ids, letter_queue_ids
    from queue v;
  else
    target := _find_queue(filter ->> 'queue');
    origin_ids := _queue_ids(target.name);
    letter_queue_ids := array[target.dead_letter_queue_id, (
      select target.id from queue o
      where o.dead_letter_queue_id = target.id and o.current limit 1)];
  end if;
  return query
  with dead as (
    select q.name, null as letters_in, d.*, count(*) over (partition by q.id) < bound as exact
    from (select distinct v.id, v.name from queue v where v.id = any (origin_ids)) q
    cross join lateral (
      select x.id, x.reason, x.error, x.dead_at
      from dead_job x where x.queue_id = q.id order by x.dead_at desc limit bound
    ) d
    union all
    select l.origin, q.name, l.id, l.reason, l.error, l.dead_at, l.exact
    from (select v.id, v.name from queue v where v.id = any (letter_queue_ids) and v.current) q
    cross join _scan_dead_letters(q.id, bound) l
    where l.origin is not null and coalesce(target.name, q.name) in (l.origin, q.name)
  )
  select d.name, d.letters_in, d.reason, _error_pattern(d.error), count(*), min(d.dead_at),
    max(d.dead_at), max(d.id), bool_and(d.exact)
  from dead d
  where filter - 'queue' = '{}' or d.id in (
    select s.job_id from _scan_jobs(filter - 'queue', array(select x.id from dead x)) s
    where s.matches)
  group by 1, 2, 3, 4
  order by 5 desc, 8 desc;
end
$$;
comment on function _count_by_error is 'Private: counts the latest dead jobs and dead letters that match a filter, by their last error.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _count_deferred_unparks(queue_id bigint, bound bigint)
returns bigint
language plpgsql
stable
set search_path from current
as $$
begin
  return (
    select count(*)
    from (
      select from passed_over p where p.queue_id = _count_deferred_unparks.queue_id limit bound
    ) x);
end
$$;
comment on function _count_deferred_unparks is 'Private: counts a queue''s rows of passed_over, up to `bound`.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _dead_letter_expired(ids bigint[])
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
begin
  ids := _jobs_within_budget('expiry', ids);
  if ids is null then
    return 0::bigint;
  end if;
  perform _add_to_series(_queue_of(j.lane_id), clock, jsonb_build_object('dead', count(*)))
  from job j
  where j.id = any (ids)
  group by _queue_of(j.lane_id);
  return _dead_letter_jobs(ids, 'expired');
end
$$;
comment on function _dead_letter_expired is 'Private: dead-letters as many of these expired jobs as the budget allows, and returns their number.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _dead_scan_start(queue_id bigint, clock timestamptz)
returns table (dead_after timestamptz)
language sql
stable
as $$
  select coalesce(max(s.dead_after) filter (where s.dead_after < clock), '-infinity')
  from dead_scan s
  where s.queue_id = _dead_scan_start.queue_id and s.dead_until = 'infinity'
$$;
comment on function _dead_scan_start is 'Private: returns the dead_at after which sweeps look for jobs past the queue''s keep_dead.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _delete_dead_jobs(ids bigint[])
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  allowed constant record := _budget_left('dead');
  bytes bigint;
begin
  if coalesce(cardinality(ids), 0) = 0 then
    return 0::bigint;
  end if;
  select array_agg(u.id), sum(u.size)::bigint into ids, bytes
  from (
    select d.id, d.size, sum(d.size) over (order by d.dead_at, d.id) - d.size as before
    from (
      select x.id, x.dead_at,
        pg_column_size(x.payload)::bigint + coalesce(pg_column_size(x.headers), 0) as size
      from dead_job x
      where x.id = any (ids)
      offset 0
    ) d
  ) u
  where u.before < allowed.bytes;
  if ids is null then
    return 0::bigint;
  end if;
  delete from dead_job d where d.id = any (ids);
  perform _spend_budget('dead', cardinality(ids), bytes);
  perform _delete_side_rows(ids);
  return cardinality(ids)::bigint;
end
$$;
comment on function _delete_dead_jobs is 'Private: deletes the first of the given dead jobs that fit into the call''s budget, and returns their number.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _delete_moved_queues(
  queue_ids bigint[],
  copied bigint[],
  new_shard integer
)
returns table (deleted bigint, kept bigint)
language plpgsql
volatile
set search_path from current
as $$
declare
  names text[];
  unfinished bigint[];
  finished bigint[];
begin
  perform _lock_queue_table();
  names := array(select q.name from queue q where q.id = any (queue_ids) and q.current);
  perform _delete_moved_schedules(names);
  perform pg_advisory_xact_lock(_lane_lock_key(l.id))
  from lane l
  where _queue_of(l.id) = any (queue_ids);

  -- A join could be planned as a nested loop.
  unfinished := array(
    select max(u.job_id)
    from (select * from _lock_for_move(queue_ids) union all select null, unnest(copied)) u
    group by u.digest
    having count(*) > 1);
  with live as (
    delete from job j where j.id = any (unfinished) returning j.id
  ), dead as (
    delete from dead_job d where d.id = any (unfinished) returning d.id
  ), done as (
    delete from done_job d where d.queue_id = any (queue_ids) returning d.id
  ), legacy as (
    delete from done_job_legacy d where d.queue_id = any (queue_ids) returning d.id
  )
  select array(table live union all table dead), array(table done union all table legacy)
  into unfinished, finished;
  if new_shard is not null then
    -- get_result also finds a job through the error history of its dead letter.
    perform _record_moved_jobs(array(
      select unnest(unfinished || finished)
      union
      select e.failed_job_id from job_error e where e.job_id = any (unfinished || finished)
    ), new_shard);
  end if;
  perform _delete_side_rows(unfinished || finished);
  delete from job_external_id x where x.queue_id = any (queue_ids);

  update queue q set dead_letter_queue_id = null where q.id = any (queue_ids);
  perform _dead_letter_jobs(array(
    select j.id
    from unnest(queue_ids) q (id)
    join job j on j.lane_id between _first_lane(q.id) and _last_lane(q.id) and j.lane_id > 0
    order by j.id
    for update of j), 'queue dropped');
  perform drop_queue(n) from unnest(names) n;
  return query
  select cardinality(unfinished)::bigint, count(*)
  from dead_job d
  where d.queue_id = any (queue_ids);
end
$$;
comment on function _delete_moved_queues is 'Private: drops one of the two copies of moved queues, with its jobs and schedules.';
end if;

create or replace function _delete_moved_schedules(queues text[])
returns void
language plpgsql
volatile
set search_path from current
as $$
#variable_conflict use_variable
declare
  names constant text[] := array(
    select s.name from schedule s where s.queue = any (queues) order by s.name);
begin
  perform unschedule(n) from unnest(names) n;
  delete from pruned_pause p where p.queue = any (queues);
  delete from schedule_declaration d
  where (d.schedules && names or d.queues && queues)
    and not exists (select from schedule s where s.name = any (d.schedules))
    and not exists (
      select from queue q where q.current and q.name = any (d.queues) and q.name <> all (queues));
end
$$;

comment on function _delete_moved_schedules is 'Private: deletes the schedules of queues that another shard now has.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _delete_queue_rows(queue_id bigint, n integer)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  first_lane constant bigint := _first_lane(queue_id);
  last_lane constant bigint := _last_lane(queue_id);
begin
  delete from lane d where d.ctid = any (array(
    select x.ctid from lane x
    where x.id between first_lane and last_lane limit n for update skip locked));
  delete from group_cursor d where d.ctid = any (array(
    select x.ctid from group_cursor x
    where x.lane_id between first_lane and last_lane limit n for update skip locked));
  delete from group_sweep d where d.ctid = any (array(
    select x.ctid from group_sweep x where x.queue_id = queue_id limit n for update skip locked));
  delete from mark d where d.ctid = any (array(
    select x.ctid from mark x
    where x.lane_id between first_lane and last_lane limit n for update skip locked));
  delete from mark d where d.ctid = any (array(
    select x.ctid from mark x where x.lane_id = _key_cursor_id(queue_id)
    limit n for update skip locked));
  delete from queue_option d where d.ctid = any (array(
    select x.ctid from queue_option x where x.queue_id = queue_id limit n for update skip locked));
  delete from custom_lease d where d.ctid = any (array(
    select x.ctid from custom_lease x where x.queue_id = queue_id limit n for update skip locked));
  delete from throttle d where d.ctid = any (array(
    select x.ctid from throttle x where x.queue_id = queue_id limit n for update skip locked));
  delete from group_setting d where d.ctid = any (array(
    select x.ctid from group_setting x
    where x.queue_id = queue_id limit n for update skip locked));
  delete from group_throttle d where d.ctid = any (array(
    select x.ctid from group_throttle x
    where x.queue_id = queue_id limit n for update skip locked));
  delete from postponed_job d where d.ctid = any (array(
    select x.ctid from postponed_job x
    where x.queue_id = queue_id limit n for update skip locked));
  delete from passed_over d where d.ctid = any (array(
    select x.ctid from passed_over x where x.queue_id = queue_id limit n for update skip locked));
end
$$;
comment on function _delete_queue_rows is 'Private: deletes the rows that belong to a dropped queue itself, and not to its jobs. It deletes up to n rows of each table, or all if n is null.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _delete_side_rows(ids bigint[])
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  perform _delete_links(ids);
  delete from job_error e
  where e.job_id = any (array(
    select x.job_id from job_error x
    where x.job_id = any (ids) and x.number = 1
    for update skip locked));
  delete from run_limit r
  where r.ctid = any (array(
    select x.ctid from run_limit x where x.job_id = any (ids) for update skip locked));
  delete from dead_purge p
  where p.ctid = any (array(
    select x.ctid from dead_purge x where x.job_id = any (ids) for update skip locked));
  delete from job_retention r
  where r.ctid = any (array(
    select x.ctid from job_retention x where x.job_id = any (ids) for update skip locked));
  delete from attempt_start s
  where s.ctid = any (array(
    select x.ctid from attempt_start x where x.job_id = any (ids) for update skip locked));
  perform _delete_steps(ids, null);
  delete from suspect s
  where s.ctid = any (array(
    select x.ctid from suspect x where x.job_id = any (ids) for update skip locked));
end
$$;
comment on function _delete_side_rows is 'Private: deletes the side rows of jobs that are no longer stored in any table.';
end if;

create or replace function _delete_steps(ids bigint[], n bigint)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  deleted bigint;
begin
  if not exists (select from job_step s where s.job_id = any (ids)) then
    return false;
  end if;
  delete from job_wait w
  where w.ctid = any (array(
    select x.ctid from job_wait x where x.job_id = any (ids) limit n for update skip locked));
  get diagnostics deleted = row_count;
  if deleted = n then
    return true;
  end if;
  n := n - deleted;
  delete from job_step s
  where s.ctid = any (array(
    select x.ctid from job_step x
    where x.job_id = any (ids) and x.sweep_at is null
    limit n
    for update skip locked));
  get diagnostics deleted = row_count;
  if deleted = n then
    return true;
  end if;
  ids := array(
    select unnest(ids)
    except
    select s.job_id from job_step s where s.job_id = any (ids) and s.sweep_at is null
    except
    select w.job_id from job_wait w where w.job_id = any (ids));
  delete from job_step s
  where s.ctid = any (array(
    select x.ctid from job_step x where x.job_id = any (ids) for update skip locked));
  return false;
end
$$;

comment on function _delete_steps is 'Private: deletes the steps, waits and signals of jobs that are no longer stored. It returns true if it has stopped after n rows; null means no limit.';

create or replace function _end_wait(job_id bigint, name text, signal text, outcome text)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  clock constant timestamptz := _now();
begin
  perform from job_step s
  where s.job_id = job_id and s.depth = 0 and not s.is_signal and s.name = name collate "C"
  for no key update skip locked;
  if not found then
    return false;
  end if;
  if outcome = 'signalled' then
    perform from job_step s
    where s.job_id = job_id and s.depth = 0 and s.is_signal and s.name = signal collate "C"
    for no key update skip locked;
    if not found then
      return false;
    end if;
    update job_step s
    set outcome = 'delivered', ended_at = clock
    where s.job_id = job_id and s.depth = 0 and s.is_signal and s.name = signal collate "C";
  end if;
  update job_step s
  set outcome = outcome, ended_at = clock, signal = coalesce(signal, s.signal)
  where s.job_id = job_id and s.depth = 0 and not s.is_signal and s.name = name collate "C";
  return true;
end
$$;

comment on function _end_wait is 'Private: records the outcome of a wait and the signal that ended it, which is now delivered. It returns false and changes nothing if a sweep has locked one of the two rows.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _enqueue_each(target queue, requests job_request[], keys text[])
returns table (ordinal bigint, job_id bigint, outcome text)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  size constant integer := cardinality(requests);
  parents bigint[];
  replacing boolean;
  windowed boolean;
  wanted_keys text[] := coalesce(keys, array_fill(null::text, array[size]));
  ids bigint[] := array_fill(null::bigint, array[size]);
  outcomes text[] := array_fill('existing'::text, array[size]);
  places integer[];
  holders bigint[];
  i integer;
  external_id text;
  previous text;
  holder bigint;
  request job_request;
  result record;
begin
  select array_agg(distinct r.parent_id) filter (where r.parent_id is not null),
    bool_or(r.dedup_mode <> 'ignore') is true or _policy_frees_key_on_claim(target.policy),
    bool_and(r.dedup_for is not null and r.dedup_mode is distinct from 'debounce')
      filter (where r.dedup_key is not null) is true
  into parents, replacing, windowed
  from unnest(requests) r;

  for external_id, i in
    select (r.options ->> 'external_id') collate "C", r.ordinality::integer
    from unnest(requests) with ordinality r
    where r.options ->> 'external_id' is not null
    order by 1, 2
  loop
    ids[i] := _reserve_external_id(target.id, external_id);
    if ids[i] is not null or external_id = previous then
      wanted_keys[i] := null;
    end if;
    previous := external_id;
  end loop;

  select array_agg(k.item::integer), array_agg(k.holder) into places, holders
  from _reserve_keys(target.id, wanted_keys, replacing, windowed) k;
  if cardinality(parents) > 1 then
    perform from job j where j.id = any (parents) order by j.id for key share;
  end if;

  for i, holder in select * from unnest(places, holders) loop
    request := requests[i];
    if holder is not null and not replacing then
      ids[i] := holder;
      if request.options ->> 'external_id' is not null then
        perform _assign_external_id(target.id, request.options ->> 'external_id', holder);
      end if;
    elsif ids[i] is null then
      -- _call_enqueue would add about 5% to each job.
      result := enqueue(
        target.name, request.payload, request.priority, request.delay, request.run_at,
        request.max_attempts, request.visibility_timeout, request.expires_in, request.retry_backoff,
        request.retry_factor, request.retry_delay, request.retry_max_delay, request.retry_jitter,
        request.group_key, request.dedup_key, request.dedup_mode, request.dedup_for,
        request.dedup_max_wait, request.parent_id, request.depends_on, request.on_dead,
        request.headers, request.options);
      ids[i] := result.job_id;
      outcomes[i] := result.outcome;
    end if;
  end loop;
  return query select generate_series(1, size::bigint), unnest(ids), unnest(outcomes);
end
$$;
comment on function _enqueue_each is 'Private: enqueues the jobs of a batch one by one, after it has taken their locks in order. keys are the dedup keys after the queue''s policy.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _enqueue_tick(
  due schedule,
  tick timestamptz,
  out job_id bigint,
  out outcome text
)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  job_options constant jsonb := (
    select o.options from schedule_option o where o.schedule = due.name);
begin
  select e.job_id, e.outcome into job_id, outcome
  from enqueue(
    due.queue, due.payload, due.priority, run_at => tick, max_attempts => due.max_attempts,
    visibility_timeout => due.visibility_timeout, expires_in => due.expires_in,
    retry_backoff => due.retry_backoff, retry_factor => due.retry_factor,
    retry_delay => due.retry_delay, retry_max_delay => due.retry_max_delay,
    retry_jitter => due.retry_jitter, group_key => due.group_key,
    dedup_key => due.dedup_key, headers => _tick_headers(due.headers, due.name, tick),
    options => job_options) e;
end
$$;
comment on function _enqueue_tick is 'Private: enqueues the job of a schedule for one tick, and returns the result of enqueue.';
end if;

create or replace function _expected_indexes()
returns table (index_name text, table_name text, kind text, definition text)
language sql
immutable
set search_path from current
as $$
  values
    ('access_grant_pkey', 'access_grant', 'primary',
      '(role, capability)'),
    ('attempt_start_pkey', 'attempt_start', 'primary',
      '(job_id, token)'),
    ('attempt_start_sweep', 'attempt_start', 'plain',
      '(sweep_at)'),
    ('custom_lease_queue', 'custom_lease', 'plain',
      '(queue_id)'),
    ('dead_job_pkey', 'dead_job', 'primary',
      '(id)'),
    ('dead_job_dead_at', 'dead_job', 'plain',
      '(queue_id, dead_at)'),
    ('dead_job_blocks', 'dead_job', 'plain',
      '(queue_id, group_key) where blocks'),
    ('dead_purge_pkey', 'dead_purge', 'primary',
      '(job_id, redrives)'),
    ('dead_purge_due', 'dead_purge', 'plain',
      '(queue_id, purge_at)'),
    ('dead_scan_pkey', 'dead_scan', 'primary',
      '(queue_id, dead_until, writer)'),
    ('dedup_pkey', 'dedup', 'primary',
      '(queue_id, key)'),
    ('dedup_sweep', 'dedup', 'plain',
      '(queue_id, sweep_at) where sweep_at is not null'),
    ('done_job_done_at', 'done_job', 'plain',
      '(queue_id, done_at)'),
    ('done_job_expiring_pkey', 'done_job_expiring', 'primary',
      '(id, keep_until)'),
    ('done_job_expiry_day', 'done_job_expiring', 'plain',
      '(((keep_until at time zone ''UTC'')::date))'),
    ('done_job_legacy_pkey', 'done_job_legacy', 'primary',
      '(id, keep_until)'),
    ('done_job_permanent_pkey', 'done_job_permanent', 'primary',
      '(id, keep_until)'),
    ('given_retry_limit_pkey', 'given_retry_limit', 'primary',
      '(version)'),
    ('group_cursor_pkey', 'group_cursor', 'primary',
      '(lane_id, step, writer)'),
    ('group_setting_pkey', 'group_setting', 'primary',
      '(queue_id, group_key)'),
    ('group_setting_sweep', 'group_setting', 'plain',
      '(paused_until) where group_limit is null and rate_limit is null and '
      'rate_interval is null'),
    ('group_sweep_pkey', 'group_sweep', 'primary',
      '(queue_id, writer)'),
    ('group_throttle_pkey', 'group_throttle', 'primary',
      '(queue_id, group_key, counted_until)'),
    ('group_throttle_sweep', 'group_throttle', 'plain',
      '(counted_until) where isfinite(counted_until)'),
    ('import_id_old', 'import_id', 'plain',
      '(old_id, kind)'),
    ('import_line_type', 'import_line', 'plain',
      '(type)'),
    ('job_pkey', 'job', 'primary',
      '(id)'),
    ('job_claim', 'job', 'plain',
      '(lane_id, run_at, id) where lane_id > 0'),
    ('job_expires', 'job', 'plain',
      '(expires_at) where expires_at is not null'),
    ('job_line', 'job', 'plain',
      '((lane_id >> 16), group_key, turn, (coalesce(resume_at, run_at)), id) where '
      'group_key is not null and turn <> 1'),
    ('job_place', 'job', 'plain',
      '((lane_id >> 16), group_key, run_at) where group_key is not null and turn = 1'),
    ('job_error_pkey', 'job_error', 'primary',
      '(job_id, number)'),
    ('job_error_failed_job', 'job_error', 'plain',
      '(failed_job_id) where failed_job_id <> job_id'),
    ('job_error_sweep', 'job_error', 'plain',
      '(sweep_at) where sweep_at is not null'),
    ('job_external_id_pkey', 'job_external_id', 'primary',
      '(external_id, queue_id, number)'),
    ('job_external_id_job', 'job_external_id', 'plain',
      '(job_id)'),
    ('job_external_id_sweep', 'job_external_id', 'plain',
      '(sweep_at) where sweep_at is not null'),
    ('job_retention_pkey', 'job_retention', 'primary',
      '(job_id)'),
    ('job_retention_sweep', 'job_retention', 'plain',
      '(sweep_at)'),
    ('job_step_pkey', 'job_step', 'primary',
      '(job_id, depth, is_signal, name)'),
    ('job_step_sweep', 'job_step', 'plain',
      '(sweep_at) where sweep_at is not null'),
    ('job_wait_pkey', 'job_wait', 'primary',
      '(job_id, depth, name)'),
    ('lane_id', 'lane', 'plain',
      '(id)'),
    ('link_of', 'link', 'unique',
      '(job_id, (-on_id))'),
    ('link_on', 'link', 'plain',
      '(on_id, job_id) where on_id > 0'),
    ('mark_pkey', 'mark', 'primary',
      '(lane_id, seq)'),
    ('moved_jobs_pkey', 'moved_jobs', 'primary',
      '(last_id)'),
    ('passed_over_queue', 'passed_over', 'plain',
      '(queue_id, job_id)'),
    ('postponed_job_pkey', 'postponed_job', 'primary',
      '(queue_id, group_key, run_at, job_id)'),
    ('postponed_job_sweep', 'postponed_job', 'plain',
      '(run_at) where isfinite(run_at)'),
    ('pruned_pause_pkey', 'pruned_pause', 'primary',
      '(schedule)'),
    ('queue_pkey', 'queue', 'primary',
      '(version)'),
    ('queue_name', 'queue', 'unique',
      '(name) where current'),
    ('queue_versions', 'queue', 'plain',
      '(id, version)'),
    ('queue_former_name', 'queue', 'plain',
      '(name) where not current'),
    ('queue_dead_letter', 'queue', 'plain',
      '(dead_letter_queue_id) where dead_letter_queue_id is not null'),
    ('queue_minute_pkey', 'queue_minute', 'primary',
      '(minute, queue_id, xact)'),
    ('queue_option_pkey', 'queue_option', 'primary',
      '(queue_id, name)'),
    ('remote_subscription_pkey', 'remote_subscription', 'primary',
      '(shard, pattern)'),
    ('remote_subscription_words', 'remote_subscription', 'plain',
      '((pattern || ''.''))'),
    ('replacement_pkey', 'replacement', 'primary',
      '(xact, queue_id, key, seq)'),
    ('routine_pkey', 'routine', 'primary',
      '(signature)'),
    ('run_limit_pkey', 'run_limit', 'primary',
      '(job_id, token)'),
    ('run_limit_sweep', 'run_limit', 'plain',
      '(sweep_at)'),
    ('schedule_pkey', 'schedule', 'primary',
      '(name)'),
    ('schedule_due', 'schedule', 'plain',
      '(queue, due_at)'),
    ('schedule_declaration_pkey', 'schedule_declaration', 'primary',
      '(application, digest)'),
    ('schedule_option_pkey', 'schedule_option', 'primary',
      '(schedule)'),
    ('schedule_owner_pkey', 'schedule_owner', 'primary',
      '(schedule)'),
    ('subscription_pkey', 'subscription', 'primary',
      '(queue_id, pattern)'),
    ('subscription_words', 'subscription', 'plain',
      '((pattern || ''.''))'),
    ('suspect_pkey', 'suspect', 'primary',
      '(job_id)'),
    ('suspect_holder', 'suspect', 'plain',
      '(holder) where holder is not null'),
    ('throttle_pkey', 'throttle', 'primary',
      '(queue_id, seq)'),
    ('worker_report_pkey', 'worker_report', 'primary',
      '(instance)')
$$;

comment on function _expected_indexes is 'Private: returns the indexes and primary keys that the release declares.';

create or replace function _expire_in_queue(queue_id bigint, n integer, whole boolean)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  checked_at constant timestamptz :=
    case when whole then '-infinity' else _expiry_checked_at(queue_id, clock) end;
  entries constant bigint := case when whole then greatest(10::bigint * n, 100) else 100 end;
  ids bigint[];
  others bigint[];
  expired_others bigint := 0::bigint;
  crowded boolean;
  expired bigint := 0::bigint;
begin
  select coalesce(array_agg(x.id) filter (where x.own), '{}'),
    array_agg(x.id) filter (where not x.own and not whole), count(*) > entries
  into ids, others, crowded
  from (
    select j.id, case when whole then _queue_of(j.lane_id) = queue_id
      else _expires_for(queue_id, j.lane_id) end as own
    from job j
    where j.expires_at between checked_at - interval '3 seconds' and clock
    order by j.expires_at desc
    limit entries + 1
  ) x;
  if cardinality(ids) < n and (crowded or isfinite(checked_at)
    and date_bin('1 minute', clock, 'epoch') > checked_at)
  then
    -- IS TRUE keeps the planner from using job_expires.
    ids := ids || array(
      select e.id
      from (
        select distinct i.id from lane i
        where i.id between _first_lane(queue_id) and _last_lane(queue_id)
      ) l
      left join _watermark(l.id) m on not whole
      cross join lateral (
        select j.id from job j
        where j.lane_id = l.id
          and j.lane_id > 0
          and (j.run_at, j.id) >= (coalesce(m.tail, '-infinity'), coalesce(m.tail_id, 0))
          and (j.run_at, j.id)
            < (coalesce(m.head, 'infinity'), coalesce(m.head_id, 9223372036854775807))
          and (j.expires_at <= clock) is true
        order by j.run_at, j.id
        limit n
      ) e
      where whole or m.head is not null
      limit n);
  end if;
  if cardinality(ids) > 0 then
    expired := _dead_letter_expired(array(
      select j.id from job j
      where j.id = any (ids) and (j.expires_at <= clock) is true
      order by j.expires_at, j.id
      limit n
      for update skip locked));
  end if;
  if crowded and expired > 0 and not whole then
    -- More may lie beyond the head, so the next claim must continue.
    perform _spend_budget('expiry', n);
    return expired;
  end if;
  if others is not null and (_budget_left('expiry')).n > 0 then
    expired_others := _dead_letter_expired(array(
      select j.id from job j
      where j.id = any (others) and (j.expires_at <= clock) is true
      order by j.expires_at, j.id
      limit n - expired
      for update skip locked));
  end if;
  if (_budget_left('expiry')).n > 0 and not (crowded and expired_others > 0) then
    perform _record_expiry_check(queue_id, clock);
  end if;
  return expired + expired_others;
end
$$;

comment on function _expire_in_queue is 'Private: dead-letters up to n expired jobs for one queue and returns their number.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _expire_oldest_jobs(n integer)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
begin
  return _dead_letter_expired(array(
    select j.id from job j
    where j.expires_at <= clock
    order by j.expires_at
    limit n
    for update skip locked));
end
$$;
comment on function _expire_oldest_jobs is 'Private: dead-letters up to n expired jobs of any queue and returns their number.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _expired_at_export(lease_until timestamptz, enqueued_at timestamptz)
returns boolean
language sql
immutable
return lease_until in ('-infinity', enqueued_at);
comment on function _expired_at_export is 'Private: returns whether an export marks a job''s lease as expired, or null if the job has no lease.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _expires_for(queue_id bigint, lane_id bigint)
returns boolean
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return _queue_of(lane_id) = queue_id or coalesce(queue_id = (
    select q.dead_letter_queue_id from queue q where q.id = _queue_of(lane_id) and q.current
  ), false);
end
$$;
comment on function _expires_for is 'Private: returns whether the claims of a queue expire the jobs of a lane before others: those of the queue itself, and those that become its dead letters.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _expiry_checked_at(queue_id bigint, clock timestamptz)
returns timestamptz
language sql
stable
return coalesce(nullif(least(
  to_timestamp(
    nullif(current_setting(_setting_name('expiry') || '_' || queue_id::text, true), '')::bigint),
  clock + interval '1 second'), clock + interval '1 second'), '-infinity');
comment on function _expiry_checked_at is 'Private: returns when this session last finished expiring the jobs of a queue, or -infinity if it has not, or if the clock was set back.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _expiry_error()
returns text
language sql
immutable
return 'lease expired';
comment on function _expiry_error is 'Private: returns the error text of an attempt whose lease expired.';
end if;

create or replace function _export_schedules(queues text[])
returns jsonb
language plpgsql
stable
set search_path from current
as $$
#variable_conflict use_variable
declare
  names constant text[] := array(select s.name from schedule s where s.queue = any (queues));
begin
  return jsonb_build_object(
    'schedule', array(select s::text from schedule s where s.name = any (names)),
    'schedule_option', array(select o::text from schedule_option o where o.schedule = any (names)),
    'schedule_owner', array(
      select o::text from schedule_owner o
      where o.schedule = any (names)
        or o.state = 'pruned' and o.queues && queues
          and not exists (select from schedule s where s.name = o.schedule)),
    'pruned_pause', array(select p::text from pruned_pause p where p.queue = any (queues)),
    'schedule_declaration', array(
      select d::text from schedule_declaration d where d.schedules && names or d.queues && queues));
end
$$;

comment on function _export_schedules is 'Private: returns the schedules of queues, with their options, owners and declarations.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _exported_jobs(queue_ids bigint[], clock timestamptz)
returns table (id bigint, outcome text)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return query
  select distinct on (x.id) x.id, x.outcome
  from unnest(queue_ids) q (id)
  cross join lateral (
    select j.id, null as outcome from job j
    where j.lane_id between _first_lane(q.id) and _last_lane(q.id) and j.lane_id > 0
    union all
    select d.id, null from dead_job d where d.queue_id = q.id
    union all
    select d.id, d.outcome from (table done_job union all table done_job_legacy) d
    where d.queue_id = q.id and d.keep_until > clock
    offset 0
  ) x
  order by x.id;
end
$$;
comment on function _exported_jobs is 'Private: returns the live, dead and unexpired done jobs of the given queues.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _filter_direction(filter jsonb)
returns integer
language sql
immutable
return case filter ->> 'order' when 'descending' then -1 else 1 end;
comment on function _filter_direction is 'Private: returns -1 if a filter of find_jobs asks for descending ids, and otherwise 1.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _filter_ids(filter jsonb)
returns bigint[]
language sql
immutable
return translate(filter ->> 'ids', '[]', '{}')::bigint[];
comment on function _filter_ids is 'Private: returns the ids that a filter lists, or null if it has no key `ids`.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _filter_run_time(filter jsonb)
returns timestamptz
language plpgsql
volatile
set search_path from current
as $$
declare
  run_at timestamptz;
begin
  if num_nonnulls(filter ->> 'new_run_at', filter ->> 'new_delay') <> 1 then
    raise exception 'the action "reschedule" requires exactly one of new_run_at and new_delay'
      using errcode = '22023', hint = 'Add it to the filter, such as "new_delay": "1 hour".';
  end if;
  begin
    run_at := (filter ->> 'new_run_at')::timestamptz;
  exception when data_exception then
    raise exception 'new_run_at is not a timestamp'
      using errcode = '22023', hint = 'Use a string such as "2030-01-31T12:00:00Z".';
  end;
  return _new_run_time(run_at, _duration_option(filter, 'new_delay'));
end
$$;
comment on function _filter_run_time is 'Private: returns the time that the key new_run_at or new_delay of a filter specifies.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _flag_queue_side_rows(queue_id bigint)
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  perform _add_lane(_lane_id(queue_id), linked => true);
end
$$;
comment on function _flag_queue_side_rows is 'Private: makes the claims of a queue read its options; see _lane_has_side_rows.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _flag_side_rows(job_ids bigint[])
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  update job j set redrives = 0 where j.id = any (job_ids) and not _has_side_rows(j);
end
$$;
comment on function _flag_side_rows is 'Private: makes _has_side_rows true for jobs.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _forward_side_rows(old_id bigint, new_id bigint, replay boolean)
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  perform _copy_errors(old_id, new_id);
  perform _forward_external_ids(old_id, new_id);
  perform _forward_steps(old_id, new_id, case when replay then -1 else 1 end);
end
$$;
comment on function _forward_side_rows is 'Private: passes the side rows of a deleted job to the new job that succeeds it, which is its dead letter or, with `replay`, the replay of a dead letter.';
end if;

create or replace function _forward_steps(old_id bigint, new_id bigint, shift integer)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  if not exists (select from job_step s where s.job_id = old_id) then
    return;
  elsif current_setting('transaction_isolation') <> 'read committed' then
    raise warning 'signals sent to job % since this transaction began are not passed to job %',
      old_id, new_id
      using errcode = '01JQ1', hint = 'Create and replay dead letters at READ COMMITTED.';
  end if;
  update job_step s
  set job_id = new_id, depth = s.depth + shift
  where s.job_id = old_id and s.depth + shift >= 0 and s.sweep_at is null;
  update job_wait w
  set job_id = new_id, depth = w.depth + shift
  where w.job_id = old_id and w.depth + shift >= 0;
  insert into job_step (
    job_id, created_at, sweep_at, deadline, ended_at, bytes, depth, is_signal, name, signal,
    outcome, value)
  select new_id, s.created_at, _now(), s.deadline, s.ended_at, s.bytes,
    greatest(s.depth + shift, 0), s.is_signal, s.name, s.signal, s.outcome, s.value
  from job_step s
  where s.job_id = old_id and (s.depth + shift >= 0 or s.is_signal and s.outcome is null)
  order by s.depth desc
  on conflict do nothing;
end
$$;

comment on function _forward_steps is 'Private: passes the steps, waits and signals of a deleted job to its dead letter (shift 1), or those of a dead letter to its replay (shift -1).';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _group_backlog(
  queue_id bigint,
  key text,
  n integer,
  tail timestamptz,
  clock timestamptz
)
returns table (since timestamptz)
language sql
stable
as $$
  select w.since
  from (
    values (_turn_queued(), tail), (_turn_unparked(), '-infinity'),
      (_turn_parked_group(), '-infinity')
  ) state (turn, since)
  cross join lateral (
    select x.since
    from (
      select j.id, j.run_at, coalesce(j.resume_at, j.run_at) as since
      from job j
      where _queue_of(j.lane_id) = queue_id
        and j.group_key = key
        and j.turn = state.turn
        and j.turn <> _turn_holds_slot()
        and coalesce(j.resume_at, j.run_at) between state.since and clock
      order by coalesce(j.resume_at, j.run_at), j.id
      limit n + 100
    ) x
    where state.turn = _turn_parked_group() or x.run_at <= clock
      or (select * from _is_postponed(queue_id, key, x.run_at, x.id))
    limit n
  ) w
  union all (
    select x.since
    from (
      select j.id, j.run_at, j.lease_until, coalesce(j.resume_at, j.run_at) as since
      from job j
      where _queue_of(j.lane_id) = queue_id
        and j.group_key = key
        and j.turn = _turn_holds_slot()
        and j.run_at >= tail
      limit n + 100
    ) x
    where x.lease_until is null
      and (x.run_at <= clock or (select * from _is_postponed(queue_id, key, x.run_at, x.id)))
    limit n)
$$;
comment on function _group_backlog is 'Private: returns when the waiting jobs of a group became due, for its first n jobs in each state. Running, scheduled and suspended jobs do not count.';
end if;

create or replace function _group_can_start(target queue, key text, tail timestamptz)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock timestamptz := _now();
  can_start boolean := false;
begin
  if target.group_limit < unlimited() and exists (
      select from job h
      where _queue_of(h.lane_id) = target.id
        and h.group_key = key
        and h.turn = _turn_holds_slot()
        and h.run_at >= tail
        and (h.lease_until is not null or h.run_at > clock)
      offset target.group_limit - 1)
    or exists (
      select from dead_job d
      where d.queue_id = target.id and d.group_key = key and d.blocks
      offset 0)
  then
    return false;
  end if;
  perform _evaluate_group_heads(target, array[key]);
  begin
    if pg_try_advisory_xact_lock(_group_lock_key(target.id, key)) then
      clock := _now();
      can_start := '{}' <> _try_lock_ready(
        (_next_in_groups(target, array[key], '{10}', tail, clock, null))[:1], 1, clock);
    end if;
    -- Only a rollback releases the locks.
    raise exception 'the test of the group has ended' using errcode = 'JQ004';
  exception when sqlstate 'JQ004' then
    return can_start;
  end;
end
$$;

comment on function _group_can_start is 'Private: returns whether a claim could lease a job of a group now.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _group_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  most constant integer := 10000;
  target queue;
  tail timestamptz;
begin
  for target in
    select q.* from queue q, _has_group_limits(q.id) g (limited)
    where q.current and g.limited
    order by q.name
  loop
    tail := _queue_tail(target.id, clock);
    return query
    with waiting as materialized (
      select g.key, l.paused_until, l.rate_limit, l.rate_interval, clock - b.since as waited
      from _waiting_groups(target.id, clock) g (key)
      cross join lateral _group_limits(target, g.key, clock) l
      cross join lateral (
        select min(j.since) as since
        from _group_backlog(target.id, g.key, 1, tail, clock) j
        where l.paused_until = 'infinity' or l.paused_until is null and l.rate_limit is not null
      ) b
      where b.since is not null
    )
    (select 'info', 'paused group', format('queue "%s"', target.name),
      format('group "%s" is paused without end, and a job has waited for %s%s',
        left(w.key, 200), date_trunc('second', w.waited),
        case when count(*) over () > 1
          then format('; jobs wait in %s or more such groups', count(*) over ()) end),
      'List the paused groups in the view group_settings. Call resume_group, or cancel the jobs.'
    from waiting w
    where w.paused_until = 'infinity' and w.waited > interval '5 minutes'
    order by w.waited desc, w.key
    limit 1)
    union all
    (select 'warning', 'group backlog', format('queue "%s"', target.name),
      format('group "%s" has %s%s jobs waiting at a rate of %s per %s, the first for %s',
        left(w.key, 200), b.jobs, case when b.jobs = most then ' or more' end, w.rate_limit,
        w.rate_interval, date_trunc('second', w.waited)),
      'Raise the group''s rate with set_group_limits, or enqueue fewer jobs for it.'
    from (
      select x.*, greatest(x.rate_interval, interval '1 hour') as period
      from waiting x
      where x.paused_until is null
      order by x.waited desc, x.key
      limit 10
    ) w
    cross join lateral (
      select count(*) as jobs
      from (select from _group_backlog(target.id, w.key, most, tail, clock) limit most) j
    ) b
    where b.jobs * extract(epoch from w.rate_interval) > w.rate_limit * extract(epoch from w.period)
      or b.jobs = most and w.waited > w.period
    order by w.waited desc, w.key);
  end loop;
end
$$;
comment on function _group_findings is 'Private: returns doctor''s findings about groups that are paused without end, or have more jobs than their rate allows in an hour.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _group_limits(target queue, key text, clock timestamptz)
returns setof group_state
language sql
stable
as $$
  select key, l.slots, l.rate_limit, l.rate_interval, l.paused_until,
    case when l.paused_until is not null or u.total >= l.rate_limit then 0
      else l.rate_limit - coalesce(u.total, 0) end,
    greatest(
      l.paused_until, case when u.total >= l.rate_limit then u.started_at[1] + l.rate_interval end),
    u.ctid, u.counted_until, u.started_at, u.starts
  from (
    select coalesce(s.group_limit, (target).group_limit) as slots,
      nullif(coalesce(s.rate_limit, (
          select o.value::integer from queue_option o
          where o.queue_id = (target).id and o.name = 'group_rate_limit')),
        unlimited()) as rate_limit,
      coalesce(s.rate_interval, (
        select _fixed_interval((o.value #>> '{}')::interval) from queue_option o
        where o.queue_id = (target).id and o.name = 'group_rate_interval'), '1 s') as rate_interval,
      case when s.paused_until > clock then s.paused_until end as paused_until
    from (select) one
    left join lateral (
      select * from group_setting g where g.queue_id = (target).id and g.group_key = key offset 0
    ) s on true
    offset 0
  ) l
  left join lateral (
    select t.ctid, t.counted_until, t.started_at[t.idx:] as started_at, t.starts[t.idx:] as starts,
      (select sum(n)::integer from unnest(t.starts[t.idx:]) n) as total
    from (
      select x.ctid, x.counted_until, x.started_at, x.starts,
        width_bucket(clock - l.rate_interval, x.started_at) + 1 as idx
      from group_throttle x
      where l.rate_limit is not null
        and x.queue_id = (target).id
        and x.group_key = key
        and x.counted_until > clock - interval '1 minute'
      order by x.counted_until desc
      limit 1
    ) t
    offset 0
  ) u on true
$$;
comment on function _group_limits is 'Private: returns one row with the limits that apply to a group, and their usage at `clock`.';
end if;

create or replace function _group_limits_lock_key(queue_id bigint)
returns bigint
language sql
stable
return queue_id # ('group_setting'::regclass::bigint << 31);

comment on function _group_limits_lock_key is 'Private: returns the key of a queue''s parking lock. Claims share it while they park or postpone jobs of groups. A change that can lift a limit takes it exclusively.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _has_group_limits(queue_id bigint)
returns setof boolean
language sql
stable
as $$
  select exists (
      select from queue_option o
      where o.queue_id = _has_group_limits.queue_id and o.name = 'group_rate_limit'
      offset 0)
    or exists (select from group_setting s where s.queue_id = _has_group_limits.queue_id offset 0)
$$;
comment on function _has_group_limits is 'Private: returns one row, which is true if a group of the queue may be paused, or have a rate or a group_limit of its own.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _has_parked_jobs(queue_id bigint, key text)
returns setof boolean
language sql
stable
as $$
  select exists (
    select from job j
    where _queue_of(j.lane_id) = queue_id and j.group_key = key and j.turn = _turn_parked_group()
    order by coalesce(j.resume_at, j.run_at) desc, j.id desc
    offset 0)
$$;
comment on function _has_parked_jobs is 'Private: returns one row, which is true if jobs of a group are parked for a slot.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _has_queued_jobs(queue_id bigint, key text, clock timestamptz)
returns boolean
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return exists (
    select from job j
    where _queue_of(j.lane_id) = queue_id
      and j.group_key = key
      and j.turn = _turn_queued()
      and coalesce(j.resume_at, j.run_at) between _queue_tail(queue_id, clock) and clock
      and j.run_at <= clock
    order by coalesce(j.resume_at, j.run_at) desc, j.id desc
    offset 0);
end
$$;
comment on function _has_queued_jobs is 'Private: returns whether a group has a due job that is neither parked nor a holder.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _has_recent_claims(target queue, since timestamptz, clock timestamptz)
returns setof boolean
language sql
stable
as $$
  select exists (
    select from mark m
    where m.lane_id between _first_lane(target.id) and _last_lane(target.id)
      and m.made_at > since
      and (m.busy or target.rate_limit is not null)
  ) or exists (
    select
    from lane l
    cross join _watermark(l.id) m
    where l.id between _first_lane(target.id) and _last_lane(target.id)
      and m.made_at > since - interval '5 minutes'
      and m.head_id <> 0
      and not exists (select from job j where j.id = m.head_id offset 0)
  ) or exists (
    select
    from lane l
    left join _watermark(l.id) m on m.tail <= clock
    cross join lateral (
      select r.lease_until from job r
      where r.lane_id = l.id
        and r.lane_id > 0
        and r.run_at between coalesce(m.tail, '-infinity') and clock
      order by r.run_at, r.id
      limit 1000
    ) j
    where l.id between _first_lane(target.id) and _last_lane(target.id) and j.lease_until > clock)
$$;
comment on function _has_recent_claims is 'Private: returns one row, which is true if a consumer has claimed from the queue since the given time, even one that does not call report_worker.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _has_side_rows(j job)
returns boolean
language sql
immutable
return j.redrives is not null;
comment on function _has_side_rows is 'Private: returns whether a job may have options in side tables.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _has_started(token bigint)
returns boolean
language sql
immutable
return token & 1048575 <> 0;
comment on function _has_started is 'Private: returns whether a job has been claimed since it joined its queue and group.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _head_is_behind()
returns boolean
language sql
stable
return current_setting(_setting_name('behind'), true) is not distinct from 'on';
comment on function _head_is_behind is 'Private: returns whether this claim''s maintenance left a head within a run of expired jobs.';
end if;

create or replace function _hold_group(target queue, key text, n integer)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  changing boolean;
  clock timestamptz;
  tail timestamptz;
  limits record;
  holders bigint[];
  postponed bigint[] := '{}'::bigint[];
  waiting bigint;
  had_parked boolean;
  parked boolean;
  until timestamptz;
begin
  -- test point: hold group lock
  changing := not _try_share_limits(target.id);
  clock := _now();
  tail := _queue_tail(target.id, clock);
  select l.slots, l.held_until into limits
  from queue q
  cross join lateral _group_limits(q, key, clock) l
  where q.id = target.id and q.current;
  if limits.held_until is null then
    return false;
  end if;

  holders := array(
    select j.id from job j
    where _queue_of(j.lane_id) = target.id
      and j.group_key = key
      and j.turn = _turn_holds_slot()
      and j.run_at between tail and clock
      and j.lease_until is null
    limit 10000
    for update skip locked);
  if limits.slots = 1 then
    postponed := holders;
    holders := '{}';
  end if;
  had_parked := (select * from _has_parked_jobs(target.id, key));
  parked := _park_group_jobs(target, key, holders, n, tail, clock);

  if (parked or had_parked) and postponed = '{}' then
    select j.id into waiting
    from postponed_job p
    cross join lateral (
      select x.id from job x
      where x.id = p.job_id and x.run_at = p.run_at and x.group_key = key and x.awaited
      for no key update skip locked
    ) j
    where p.queue_id = target.id and p.group_key = key and p.run_at > clock
    limit 1;
    if waiting is null then
      postponed := array(
        select j.id from job j
        where _queue_of(j.lane_id) = target.id
          and j.group_key = key
          and j.turn = _turn_parked_group()
          and (j.expires_at is null or j.expires_at > clock)
        order by coalesce(j.resume_at, j.run_at), j.id
        limit 1
        for update skip locked);
    elsif not had_parked then
      -- A deleter with an older snapshot must fail with 40001 instead of missing the parked jobs.
      update job j set awaited = true where j.id = waiting;
    end if;
  end if;

  if postponed <> '{}' then
    until := greatest(
      least(limits.held_until, clock + interval '1 hour'), _register_job_lanes(postponed));
    -- test point: postpone group
    update job j
    set resume_at = coalesce(j.resume_at, j.run_at),
      run_at = until,
      turn = case when j.turn = _turn_holds_slot() then j.turn else _turn_unparked() end,
      awaited = true
    where j.id = any (postponed);
    insert into postponed_job (queue_id, group_key, run_at, job_id)
    select target.id, key, until, unnest(postponed)
    on conflict do nothing;
    -- Another consumer may be asleep until a later time.
    perform _notify_if_idle(target.id);
  elsif not parked then
    return false;
  end if;
  if changing then
    insert into passed_over (queue_id, group_key) values (target.id, key);
  end if;
  perform _record_progress(target.id);
  return true;
end
$$;

comment on function _hold_group is 'Private: takes the due jobs of a paused or exhausted group out of the claims'' scan, and returns whether there were any. It parks up to n queued jobs.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _import_expired_leases()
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
  lease record;
begin
  perform _record_start(j.id, j.token, null)
  from import_line l
  cross join lateral (
    select x.id, x.token from job x
    where x.id = _imported_id(l.id) and x.lease_until is not null offset 0
  ) j
  where l.type = 'job' and l.fields ->> 'lease_until' is not null;
  for lease in
    select e.job_id, e.number, e.failed_at
    from import_line l
    cross join lateral (
      select * from job_error r where r.job_id = _imported_id(l.id) order by r.number desc limit 1
    ) e
    where l.type = 'job'
      and l.fields ->> 'lease_until' = '-infinity'
      and e.attempt = (l.fields ->> 'attempt')::integer
      and e.error = _expiry_error()
  loop
    delete from job_error e where e.job_id = lease.job_id and e.number = lease.number;
    update job j set lease_until = least(j.lease_until, lease.failed_at) where j.id = lease.job_id;
  end loop;
end
$$;
comment on function _import_expired_leases is 'Private: gives the imported expired leases the time at which they ended.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _import_groups(existing bigint[])
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  clock constant timestamptz := _now();
  given record;
begin
  for given in
    select l.line, q.name, r.group_key, r.group_limit, r.rate_limit, r.rate_interval, r.paused_until
    from import_line l, jsonb_populate_record(null::group_setting, l.fields) r,
      _find_queue(l.fields ->> 'queue') q
    where l.type = 'group_setting' and q.id <> all (existing)
    order by l.line
  loop
    perform set_group_limits(
      given.name, given.group_key, given.group_limit, given.rate_limit, given.rate_interval);
    perform pause_group(given.name, given.group_key, given.paused_until)
    where given.paused_until is not null;
  end loop;

  insert into group_throttle (queue_id, group_key, counted_until, started_at, starts)
  select q.id, r.group_key, least(r.started_at[cardinality(r.starts)], clock) + g.rate_interval,
    array(select least(u.at, clock) from unnest(r.started_at) u (at)), r.starts
  from import_line l, jsonb_populate_record(null::group_throttle, l.fields) r,
    _find_queue(l.fields ->> 'queue') q, _group_limits(q, r.group_key, clock) g
  where l.type = 'group_starts' and q.id <> all (existing);
exception when invalid_parameter_value then
  declare
    detail text;
    hint text;
  begin
    get stacked diagnostics detail = pg_exception_detail, hint = pg_exception_hint;
    raise exception 'line %: %', given.line, sqlerrm
      using errcode = '22023', detail = detail, hint = hint;
  end;
end
$$;
comment on function _import_groups is 'Private: applies the pauses, own limits and recent starts of the groups of new queues.';
end if;

create or replace function _import_schedules(exported jsonb)
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  moved constant schedule[] := array(
    select r::schedule from jsonb_array_elements_text(exported -> 'schedule') r);
  names constant text[] := array(select m.name from unnest(moved) m);
  taken constant text := (select min(s.name) from schedule s where s.name = any (names));
begin
  if taken is not null then
    raise exception 'a schedule with the same name exists on the target shard'
      using errcode = 'JQ004', detail = format('schedule "%s"', taken),
        hint = 'Remove one of the two with unschedule on its shard.';
  end if;
  insert into schedule select * from unnest(moved);
  insert into schedule_option
  select (r::schedule_option).* from jsonb_array_elements_text(exported -> 'schedule_option') r;
  -- This shard may remember a pruned schedule of the same name.
  delete from schedule_owner o where o.schedule = any (names);
  insert into schedule_owner
  select o.*
  from jsonb_array_elements_text(exported -> 'schedule_owner') r,
    unnest(array[r::schedule_owner]) o
  where o.schedule = any (names) or not exists (select from schedule s where s.name = o.schedule)
  on conflict do nothing;
  delete from pruned_pause p where p.schedule = any (names);
  insert into pruned_pause
  select p.*
  from jsonb_array_elements_text(exported -> 'pruned_pause') r, unnest(array[r::pruned_pause]) p
  where not exists (select from schedule s where s.name = p.schedule)
  on conflict do nothing;
  -- A list that either shard has seen replaced must remain an older list.
  insert into schedule_declaration as d
  select (r::schedule_declaration).*
  from jsonb_array_elements_text(exported -> 'schedule_declaration') r
  on conflict (application, digest) do update
  set replaced_at = excluded.replaced_at, refused_at = excluded.refused_at
  where d.replaced_at is null;
  -- A schedule that skips overlapping ticks needs the new id of its last job.
  update schedule s
  set last_job_id = (
    select max(j.job_id) from jobs j where j.queue = s.queue and j.headers ->> 'schedule' = s.name)
  where s.name = any (names);
end
$$;

comment on function _import_schedules is 'Private: stores the result of _export_schedules, after the jobs have been imported.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _imported_job(fields jsonb, queue_id bigint)
returns job
language plpgsql
stable
set search_path from current
as $$
declare
  j job := jsonb_populate_record(null::job, fields - '{payload,progress}'::text[]);
begin
  j.id := _imported_id(j.id);
  j.lane_id := _lane_id(queue_id, (fields ->> 'priority')::integer);
  j.settings := _imported_id(j.settings, 'settings');
  j.waits_for := _imported_id(j.waits_for);
  j.parent_id := _imported_id(j.parent_id);
  j.tree_id := _imported_id(j.tree_id);
  j.progress := fields -> 'progress';
  j.payload := fields -> 'payload';
  return j;
end
$$;
comment on function _imported_job is 'Private: converts the record of a live job to a row of job, with the ids of this database.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _index_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
begin
  return query
  select case when b.kind in ('primary', 'unique') then 'error' else 'warning' end,
    case when b.present then 'index invalid' else 'index missing' end,
    format('index "%s"', b.index_name),
    format(case b.kind
        when 'plain' then 'calls that need it read more of table %s'
        when 'leftover' then 'a REINDEX on table %s was interrupted'
        else 'calls can fail or store duplicates in table %s'
      end, b.table_name),
    'Run pgq migrate as the owner of the schema. It repairs indexes while the queues run.'
  from _broken_indexes() b
  order by b.index_name;

  return query
  select case when c.bytes >= 100 * 2 ^ 20 then 'warning' else 'info' end,
    'index bloated', format('index "%s"', c.relname),
    format('%s for about %s rows', pg_size_pretty(c.bytes), t.tuples),
    format('As the owner of the schema, run: reindex index concurrently %I.%I;',
      current_schema(), c.relname)
  from (
    select r.oid, r.relname, r.relpages * current_setting('block_size')::bigint as bytes
    from pg_class r
    where r.relnamespace = to_regnamespace(quote_ident(current_schema())) and r.relkind = 'i'
    offset 0
  ) c
  cross join lateral (
    select r.relname, greatest(r.reltuples::bigint,
      pg_stat_get_live_tuples(r.oid) + pg_stat_get_dead_tuples(r.oid)) as tuples
    from pg_class r
    where r.oid = (select i.indrelid from pg_index i where i.indexrelid = c.oid and i.indisvalid)
    offset 0
  ) t
  where c.bytes >= 10 * 2 ^ 20
    and c.bytes > 5 * t.tuples * (64 + (
      select coalesce(sum(coalesce((
        select max(s.avg_width) from pg_stats s
        where s.schemaname = current_schema() and s.tablename = t.relname and s.attname = a.attname
      ), 1000)), 0)
      from pg_attribute a
      where a.attrelid = c.oid and a.atttypid = 'text'::regtype))
  order by c.relname;
end
$$;
comment on function _index_findings is 'Private: returns doctor''s findings about missing, invalid and bloated indexes.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _insert_batch(
  target queue,
  shared job_request,
  payloads jsonb[],
  priorities integer[],
  delays interval[],
  run_ats timestamptz[],
  headers jsonb[],
  group_keys text[]
)
returns bigint[]
language plpgsql
volatile
set search_path from current
as $$
#variable_conflict use_variable
declare
  visibility_timeout constant interval := _fixed_interval(shared.visibility_timeout);
  expires_in constant interval := _fixed_interval(shared.expires_in);
  retry_delay constant interval := _fixed_interval(shared.retry_delay);
  retry_max_delay constant interval := _fixed_interval(shared.retry_max_delay);
  used integer[] := array[0];
  priority integer;
  lane bigint;
  clock timestamptz;
  clocks timestamptz[];
  ids bigint[];
  first_due timestamptz;
begin
  if priorities is not null then
    used := array(select distinct coalesce(p, 0) from unnest(priorities) p order by 1);
  end if;
  foreach priority in array used loop
    lane := _lane_id(target.id, priority);
    clock := _producer_clock(lane);
    if priority <> 0 or group_keys is not null then
      perform _add_lane(lane, ordered => group_keys is not null);
    end if;
  end loop;
  if cardinality(group_keys) > 100 then
    clocks := _spread_clock(clock, cardinality(group_keys));
  end if;

  with inserted as (
    insert into job (
      lane_id, run_at, enqueued_at, settings, turn, expires_at, expires_in, keep_done, group_key,
      max_attempts, visibility_timeout, retry_backoff, retry_factor, retry_delay, retry_max_delay,
      retry_jitter, headers, payload
    )
    select _lane_id(target.id, coalesce(u.priority, 0)),
      _run_time(coalesce(u.clock, clock), u.delay, u.run_at), clock,
      target.version, case when u.group_key is not null then _turn_queued() end,
      _run_time(coalesce(u.clock, clock), u.delay, u.run_at)
        + coalesce(expires_in, target.expires_in),
      expires_in, target.keep_done, u.group_key, shared.max_attempts, visibility_timeout,
      shared.retry_backoff, shared.retry_factor, retry_delay, retry_max_delay, shared.retry_jitter,
      u.headers, u.payload
    from (
      select unnest(payloads), unnest(headers), unnest(priorities), unnest(group_keys),
        unnest(delays), unnest(run_ats), unnest(clocks)
    ) u (payload, headers, priority, group_key, delay, run_at, clock)
    where _is_valid_job(
      u.payload, u.headers, u.priority, u.delay, u.run_at, target.max_payload, clock)
    returning id, run_at
  )
  select array_agg(i.id), min(i.run_at) into ids, first_due from inserted i;
  if cardinality(ids) is distinct from cardinality(payloads) then
    perform _check_jobs(target, payloads, headers, priorities, delays, run_ats);
  end if;
  if first_due < clock + interval '1 minute' and not _no_idle_consumer(target.id) then
    perform _notify_if_idle(target.id);
  end if;
  return ids;
end
$$;
comment on function _insert_batch is 'Private: inserts a nonempty batch of jobs in one statement and returns their ids. `shared` has the run options of all jobs.';
end if;

create or replace function _insert_job(
  target queue,
  r job_request,
  out job_id bigint,
  out outcome text
)
language plpgsql
volatile
set search_path from current
as $$
#variable_conflict use_variable
declare
  window_for interval;
  timing text;
  previous record;
  resolved record;
  taken_id bigint;
  lane bigint;
  clock timestamptz;
  since timestamptz;
  run_at timestamptz;
  replaced job;
  waited boolean;
  suspended boolean;
begin
  outcome := 'inserted';
  if r.dedup_key is not null then
    window_for := case when r.dedup_mode = 'debounce' then null else r.dedup_for end;
    if r.dedup_mode <> 'ignore' then
      if pg_trigger_depth() > 0 and num_nonnulls(r.parent_id, r.depends_on, window_for) = 0 then
        timing := case when r.dedup_mode = 'debounce' then 'debounce'
          when num_nonnulls(r.delay, r.run_at) > 0 then 'explicit' else 'priority ' || r.priority
          end || coalesce(' keep ' || target.keep_done, '');
      end if;
      previous := _last_replacement(target.id, r.dedup_key);
      if previous.calls >= 100 and previous.timing = timing then
        job_id := previous.job_id;
        outcome := 'replaced';
        insert into replacement (
          queue_id, key, calls, job_id, job_row, timing, settings, payload, priority, delay, run_at,
          max_attempts, visibility_timeout, expires_in, retry_backoff, retry_factor, retry_delay,
          retry_max_delay, retry_jitter, group_key, dedup_mode, dedup_for, dedup_max_wait, on_dead,
          headers, keep_done)
        values (
          target.id, r.dedup_key, previous.calls + 1, job_id, previous.job_row, timing,
          target.version, r.payload, r.priority, r.delay, r.run_at, r.max_attempts,
          r.visibility_timeout, r.expires_in, r.retry_backoff, r.retry_factor, r.retry_delay,
          r.retry_max_delay, r.retry_jitter, r.group_key, r.dedup_mode, r.dedup_for,
          r.dedup_max_wait, r.on_dead, r.headers, target.keep_done);
        return;
      elsif previous.deferred then
        perform _apply_replacement(target.id, r.dedup_key);
      end if;
    end if;

    if window_for is null then
      taken_id := _take_free_key(target.id, r.dedup_key);
    end if;
    if taken_id is null then
      resolved := _resolve_key(target, r.dedup_key, coalesce(r.dedup_mode <> 'ignore', false),
        windowed => window_for is not null);
      outcome := resolved.outcome;
      if outcome = 'existing' then
        job_id := resolved.holder;
        return;
      end if;
      replaced := resolved.replaced;
      -- The earlier producer may be waiting for the result, so the job's own retention stays.
      if replaced.keep_done > coalesce(target.keep_done, '0') then
        target.keep_done := coalesce(
          nullif(replaced.keep_done,
            (select q.keep_done from queue q where q.version = replaced.settings)),
          target.keep_done);
      end if;
    end if;
  end if;

  lane := _lane_id(target.id, r.priority);
  clock := _producer_clock(lane);
  if r.priority <> 0 or r.group_key is not null then
    perform _add_lane(lane, ordered => r.group_key is not null);
  end if;
  since := clock;
  if outcome = 'replaced' then
    -- A job that was parked or claimed keeps its group position in resume_at, but needs a run_at
    -- that is not behind the watermark.
    waited := replaced.turn <> _turn_queued();
    suspended := replaced.run_at = 'infinity' and waited is not true;
    if r.dedup_mode = 'debounce' and replaced.attempt = 0 then
      since := replaced.enqueued_at;
    end if;
  end if;
  if r.dedup_mode = 'debounce' then
    run_at := _debounce_run_at(
      clock, _fixed_interval(r.dedup_for), since + _fixed_interval(r.dedup_max_wait),
      case when replaced.lane_id = lane then coalesce(replaced.resume_at, replaced.run_at) end);
  elsif replaced.lane_id = lane and num_nonnulls(r.delay, r.run_at) = 0
    and (replaced.expires_at <= clock) is not true
  then
    run_at := coalesce(replaced.resume_at, replaced.run_at);
  else
    run_at := _run_time(clock, r.delay, r.run_at);
  end if;
  if replaced.token > 0 then
    -- A job that has started goes first in its group, which is right only at its old position.
    if r.group_key is not null and (r.group_key, run_at)
      is distinct from (replaced.group_key, coalesce(replaced.resume_at, replaced.run_at))
    then
      replaced.token := _set_started(replaced.token, false);
    end if;
  end if;
  insert into job (
    id, lane_id, run_at, resume_at, enqueued_at, settings, turn, token, expires_at, expires_in,
    keep_done, dedup_key, group_key, max_attempts, visibility_timeout, retry_backoff,
    retry_factor, retry_delay, retry_max_delay, retry_jitter, headers, payload
  )
  overriding system value
  values (
    coalesce(taken_id, replaced.id, nextval('job_id_seq')), lane,
    case when suspended then 'infinity' when waited then greatest(run_at, clock) else run_at end,
    case when suspended or waited and r.group_key is not null then run_at end,
    since, target.version,
    case when r.group_key is null then null when waited then _turn_unparked() else _turn_queued()
    end,
    coalesce(replaced.token, 0),
    greatest(run_at, clock) + coalesce(r.expires_in, target.expires_in), r.expires_in,
    target.keep_done, r.dedup_key, r.group_key, r.max_attempts, r.visibility_timeout,
    r.retry_backoff, r.retry_factor, r.retry_delay, r.retry_max_delay, r.retry_jitter, r.headers,
    r.payload
  )
  returning id into job_id;
  if r.dedup_key is not null and taken_id is null then
    perform _assign_key(target.id, r.dedup_key, job_id, since, window_for);
    if replaced.turn = _turn_holds_slot() and replaced.lane_id = lane
      and r.dedup_mode = 'replace' and num_nonnulls(r.delay, r.run_at) = 0
      and (replaced.expires_at <= clock) is not true
    then
      perform _inherit_delay(replaced, coalesce(r.expires_in, target.expires_in), clock);
    end if;
  end if;
  if num_nonnulls(replaced.linked, replaced.parent_id, r.parent_id, r.depends_on, r.on_dead) > 0
  then
    perform _apply_job_replacement(r.parent_id) where r.parent_id is not null;
    perform _link_new_jobs(array[job_id], r.parent_id, r.depends_on, r.on_dead, replaced);
  end if;
  if replaced.awaited then
    perform _unpark_group_jobs(array[
      _cleanup_item(replaced.id, lane, null, replaced.group_key, true)]);
  end if;
  if timing is not null and outcome = 'replaced' then
    perform _record_replacement(job_id, coalesce(previous.calls, 0) + 1, timing);
  end if;
  if run_at < clock + interval '1 minute' and not _no_idle_consumer(target.id) then
    perform _notify_if_idle(target.id);
  end if;
end
$$;

comment on function _insert_job is 'Private: inserts, replaces or deduplicates one job. The caller has applied _check_job, _apply_job_options, _checked_request and _apply_policy. The field `options` is ignored.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _insert_job_with_options(
  target queue,
  request job_request,
  out job_id bigint,
  out outcome text
)
language plpgsql
volatile
set search_path from current
as $$
declare
  external_id constant text := request.options ->> 'external_id';
  result record;
begin
  if external_id is not null then
    job_id := _reserve_external_id(target.id, external_id);
    outcome := 'existing';
    if job_id is not null then
      return;
    end if;
  end if;
  result := _insert_job(target, request);
  job_id := result.job_id;
  outcome := result.outcome;
  if external_id is not null then
    perform _assign_external_id(target.id, external_id, job_id);
  end if;
  if request.options - '{keep_done,external_id}'::text[] <> '{}' and outcome <> 'existing' then
    perform _store_job_options(array[job_id], request.options);
    if request.options -> 'dedup_aligned' = 'true' then
      perform _align_window(job_id, _fixed_interval(request.dedup_for),
        coalesce(_duration_option(request.options, 'dedup_offset'), '0'));
    end if;
  end if;
end
$$;
comment on function _insert_job_with_options is 'Private: calls _insert_job unless the job''s external id is taken, and stores the options of the request.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _insert_plain_batch(target queue, payloads jsonb[])
returns bigint[]
language plpgsql
volatile
set search_path from current
as $$
#variable_conflict use_variable
declare
  lane constant bigint := _lane_id(target.id);
  clock timestamptz;
  ids bigint[];
begin
  clock := _producer_clock(lane);
  with inserted as (
    insert into job (lane_id, run_at, enqueued_at, settings, expires_at, keep_done, payload)
    select lane, clock, clock, target.version, clock + target.expires_in, target.keep_done,
      u.payload
    from (select unnest(payloads)) u (payload)
    where _fits(u.payload, target.max_payload)
    returning id
  )
  select array_agg(i.id) into ids from inserted i;
  if cardinality(ids) is distinct from cardinality(payloads) then
    perform _check_jobs(target, payloads, null, null, null, null);
  end if;
  if not _no_idle_consumer(target.id) then
    perform _notify_if_idle(target.id);
  end if;
  return ids;
end
$$;
comment on function _insert_plain_batch is 'Private: does the same as _insert_batch for jobs that have only a payload.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _insert_step(
  job_id bigint,
  is_signal boolean,
  name text,
  value jsonb,
  signal text default null,
  deadline timestamptz default null
)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  clock constant timestamptz := _now();
  size constant integer := coalesce(octet_length(value::text), 0);
  what constant text := case when is_signal then 'signal' else 'step' end;
  stored record;
begin
  select count(*) as n, coalesce(sum(s.bytes), 0) as bytes, bool_or(s.name = name) as taken
  into stored
  from job_step s
  where s.job_id = job_id and s.depth = 0 and s.is_signal = is_signal;
  if stored.taken then
    return false;
  elsif size > 1048576 or stored.bytes + size > 16777216 then
    raise exception 'the value of the % is too large', what
      using errcode = 'JQ007',
        detail = format(
          'job %s: the value has %s bytes as JSON text, and its other %ss have %s',
          job_id, size, what, stored.bytes),
        hint = format(
          'The limits are 1048576 bytes for one %s and 16777216 for all of a job.', what);
  elsif stored.n >= 1000 then
    raise exception 'the job has too many %s', what
      using errcode = 'JQ008',
        detail = format('job %s', job_id),
        hint = case when is_signal then 'The limit is 1000.'
          else 'The limit is 1000, including waits. Continue the work in a new job.' end;
  end if;
  insert into job_step (
    job_id, created_at, sweep_at, deadline, bytes, is_signal, name, signal, value)
  values (
    job_id, clock, case when stored.n = 0 then clock end, deadline, size, is_signal, name, signal,
    value)
  on conflict on constraint job_step_pkey do nothing;
  if not found then
    return false;
  elsif schema_version() < '0003' then
    -- A downgrade that found no steps has committed since this call began.
    raise exception 'the schema was downgraded to a release without steps' using errcode = 'JQ006';
  end if;
  return true;
end
$$;
comment on function _insert_step is 'Private: stores a step, wait or signal within the limits of its job. It returns false if the name is in use.';
end if;

create or replace function _interface()
returns table (name text, kind text, capabilities text[], release text, route text)
language sql
immutable
set search_path from current
as $$
  select v.name, v.kind, v.capabilities::text[], v.release, v.route
  from (
    values
      ('enqueue', 'function', '{producer}', '0001', 'custom'),
      ('enqueue_many', 'function', '{producer}', '0001', 'custom'),
      ('publish', 'function', '{producer}', '0001', 'custom'),
      ('schedule', 'function', '{producer,admin}', '0001', 'custom'),
      ('declare_schedules', 'function', '{producer,admin}', '0003', 'worker'),
      ('unschedule', 'function', '{admin}', '0001', 'custom'),
      ('pause_schedule', 'function', '{admin}', '0001', 'custom'),
      ('resume_schedule', 'function', '{admin}', '0001', 'custom'),
      ('run_schedule', 'function', '{admin}', '0003', 'custom'),
      ('next_runs', 'function', '{producer,worker,observer,admin}', '0001', 'custom'),
      ('enqueue_outbox', 'function', '{producer}', '0002', 'custom'),
      ('deliver_outbox', 'function', '{producer}', '0002', 'custom'),
      ('enqueue_tree', 'function', '{producer}', '0001', 'custom'),
      ('claim', 'function', '{worker}', '0001', 'worker'),
      ('claim_group', 'function', '{worker}', '0001', 'worker'),
      ('settle_and_claim', 'function', '{worker}', '0002', 'worker'),
      ('poll_queues', 'function', '{worker}', '0002', 'worker'),
      ('report_worker', 'function', '{worker}', '0002', 'worker'),
      ('ack', 'function', '{worker}', '0001', 'worker'),
      ('ack_and_keep', 'function', '{worker}', '0002', 'worker'),
      ('ack_many', 'function', '{worker}', '0001', 'worker'),
      ('retry', 'function', '{worker}', '0001', 'worker'),
      ('retry_many', 'function', '{worker}', '0001', 'worker'),
      ('dead_letter', 'function', '{worker}', '0001', 'worker'),
      ('dead_letter_many', 'function', '{worker}', '0001', 'worker'),
      ('release', 'function', '{worker}', '0001', 'worker'),
      ('release_many', 'function', '{worker}', '0001', 'worker'),
      ('heartbeat', 'function', '{worker}', '0001', 'worker'),
      ('heartbeat_many', 'function', '{worker}', '0001', 'worker'),
      ('require_lease', 'function', '{worker}', '0001', 'worker'),
      ('save_step', 'function', '{worker}', '0003', 'worker'),
      ('wait_for', 'function', '{worker}', '0003', 'worker'),
      ('wait_for_any', 'function', '{worker}', '0004', 'worker'),
      ('restart_attempts', 'function', '{worker}', '0004', 'worker'),
      ('get_steps', 'function', '{worker,observer,admin}', '0003', 'job'),
      ('get_waits', 'function', '{worker,observer,admin}', '0004', 'job'),
      ('explain_signal', 'function', '{producer,observer,admin}', '0004', 'job'),
      ('signal', 'function', '{producer,admin}', '0003', 'job'),
      ('signal_by_external_id', 'function', '{producer,admin}', '0003', 'queue'),
      ('child_results', 'function', '{worker,observer,admin}', '0001', 'job'),
      ('get_progress', 'function', '{worker,observer,admin}', '0003', 'job'),
      ('job_moved_to', 'function', '{observer,admin}', '0003', 'job'),
      ('pop', 'function', '{worker}', '0001', 'worker'),
      ('wait_begin', 'function', '{worker}', '0001', 'worker'),
      ('wait_end', 'function', '{worker}', '0001', 'worker'),
      ('next_run_at', 'function', '{worker,observer,admin}', '0001', 'queue'),
      ('claim_delay_ms', 'function', '{worker}', '0002', 'worker'),
      ('sweep', 'function', '{worker,admin}', '0001', 'custom'),
      ('sweep_queue', 'function', '{worker,admin}', '0002', 'queue'),
      ('reserve_sweep', 'function', '{worker,admin}', '0003', 'worker'),
      ('raise_epoch', 'function', '{admin}', '0002', 'shard'),
      ('create_queue', 'function', '{admin}', '0001', 'custom'),
      ('alter_queue', 'function', '{admin}', '0001', 'custom'),
      ('pause_queue', 'function', '{admin}', '0001', 'queue'),
      ('resume_queue', 'function', '{admin}', '0001', 'queue'),
      ('purge_queue', 'function', '{admin}', '0001', 'queue'),
      ('drop_queue', 'function', '{admin}', '0001', 'custom'),
      ('export_jobs', 'function', '{admin}', '0002', 'custom'),
      ('import_jobs', 'function', '{admin}', '0002', 'shard'),
      ('subscribe', 'function', '{admin}', '0001', 'custom'),
      ('unsubscribe', 'function', '{admin}', '0001', 'custom'),
      ('set_remote_subscriptions', 'function', '{admin}', '0003', 'shard'),
      ('cancel', 'function', '{admin}', '0001', 'job'),
      ('cancel_tree', 'function', '{admin}', '0001', 'job'),
      ('restore_job', 'function', '{admin}', '0002', 'job'),
      ('dead_letter_job', 'function', '{admin}', '0002', 'job'),
      ('discard_done', 'function', '{admin}', '0002', 'job'),
      ('release_dedup_key', 'function', '{admin}', '0002', 'queue'),
      ('promote', 'function', '{admin}', '0001', 'job'),
      ('suspend', 'function', '{admin}', '0001', 'job'),
      ('resume', 'function', '{admin}', '0001', 'job'),
      ('pause_children', 'function', '{admin}', '0001', 'job'),
      ('resume_children', 'function', '{admin}', '0001', 'job'),
      ('reschedule', 'function', '{admin}', '0003', 'job'),
      ('reprioritize', 'function', '{admin}', '0001', 'job'),
      ('redrive', 'function', '{admin}', '0001', 'custom'),
      ('redrive_queue', 'function', '{admin}', '0001', 'custom'),
      ('discard_dead', 'function', '{admin}', '0001', 'custom'),
      ('unblock_group', 'function', '{admin}', '0001', 'queue'),
      ('pause_group', 'function', '{worker,admin}', '0003', 'queue'),
      ('resume_group', 'function', '{admin}', '0003', 'queue'),
      ('set_group_limits', 'function', '{admin}', '0003', 'queue'),
      ('group_settings', 'view', '{observer,admin}', '0003', 'all'),
      ('unlimited', 'function', '{producer,worker,observer,admin}', '0003', 'local'),
      ('blocked_groups', 'function', '{observer,admin}', '0001', 'custom'),
      ('count_dead_by_error', 'function', '{observer,admin}', '0002', 'custom'),
      ('count_dead_letters', 'function', '{observer,admin}', '0002', 'custom'),
      ('get_external_ids', 'function', '{observer,admin}', '0002', 'job'),
      ('get_job_by_external_id', 'function', '{observer,admin}', '0002', 'queue'),
      ('get_job_errors', 'function', '{observer,admin}', '0002', 'job'),
      ('job_errors', 'view', '{observer,admin}', '0002', 'all'),
      ('get_job', 'function', '{observer,admin}', '0001', 'job'),
      ('get_result', 'function', '{observer,admin}', '0002', 'job'),
      ('get_started_at', 'function', '{observer,admin}', '0003', 'job'),
      ('get_keep_dead', 'function', '{observer,admin}', '0003', 'job'),
      ('explain_job', 'function', '{observer,admin}', '0002', 'job'),
      ('job_links', 'function', '{observer,admin}', '0002', 'job'),
      ('list_jobs', 'function', '{observer,admin}', '0001', 'custom'),
      ('find_jobs', 'function', '{observer,admin}', '0002', 'custom'),
      ('count_matching', 'function', '{observer,admin}', '0002', 'custom'),
      ('count_matching_by_error', 'function', '{observer,admin}', '0003', 'custom'),
      ('change_jobs', 'function', '{admin}', '0002', 'custom'),
      ('count_jobs', 'function', '{observer,admin}', '0001', 'custom'),
      ('child_counts', 'function', '{observer,admin}', '0001', 'custom'),
      ('queue_stats', 'function', '{observer,admin}', '0001', 'queue'),
      ('retry_window', 'function', '{observer,admin}', '0003', 'queue'),
      ('test_routing', 'function', '{observer,admin}', '0001', 'custom'),
      ('doctor', 'function', '{observer,admin}', '0001', 'custom'),
      ('list_workers', 'function', '{observer,admin}', '0002', 'custom'),
      ('queue_series', 'function', '{observer,admin}', '0002', 'custom'),
      ('schema_version', 'function', '{producer,worker,observer,admin}', '0001', 'local'),
      ('min_client_version', 'function', '{producer,worker,observer,admin}', '0002', 'local'),
      ('shard_number', 'function', '{producer,worker,observer,admin}', '0002', 'local'),
      ('set_storage', 'function', '{owner}', '0002', 'shard'),
      ('set_shard', 'function', '{owner}', '0002', 'shard'),
      ('grant_access', 'function', '{owner}', '0001', 'custom'),
      ('revoke_access', 'function', '{owner}', '0001', 'custom'),
      ('queues', 'view', '{observer,admin}', '0001', 'custom'),
      ('queue_options', 'view', '{observer,admin}', '0002', 'custom'),
      ('workers', 'view', '{observer,admin}', '0002', 'all'),
      ('subscriptions', 'view', '{observer,admin}', '0001', 'all'),
      ('remote_subscriptions', 'view', '{observer,admin}', '0003', 'custom'),
      ('dedup_keys', 'view', '{observer,admin}', '0001', 'all'),
      ('schedules', 'view', '{observer,admin}', '0001', 'all'),
      ('jobs', 'view', '{observer,admin}', '0001', 'all'),
      ('dead_jobs', 'view', '{observer,admin}', '0001', 'all'),
      ('done_jobs', 'view', '{observer,admin}', '0001', 'all'),
      ('all_jobs', 'view', '{observer,admin}', '0001', 'all'),
      ('_now', 'function', '{observer,admin}', '0001', null)
  ) v (name, kind, capabilities, release, route)
$$;

comment on function _interface is 'Private: returns one row for each public function and view, and one for _now.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _is_dead_letter(payload jsonb)
returns boolean
language sql
immutable
return payload ->> 'schema' = 'pgq_sql.dead-letter.v1' and payload ->> 'queue' is not null;
comment on function _is_dead_letter is 'Private: returns whether a payload is that of a dead letter.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _is_postponed(
  queue_id bigint,
  key text,
  run_at timestamptz,
  job_id bigint
)
returns setof boolean
language sql
stable
as $$
  select exists (
    select from postponed_job p
    where p.queue_id = _is_postponed.queue_id
      and p.group_key = key
      and p.run_at = _is_postponed.run_at
      and p.job_id = _is_postponed.job_id
    offset 0)
$$;
comment on function _is_postponed is 'Private: returns one row, which is true if _hold_group set the job''s run_at.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _is_valid_external_id(value jsonb)
returns boolean
language sql
immutable
return jsonb_typeof(value) = 'string' and _is_valid_key(value #>> '{}');
comment on function _is_valid_external_id is 'Private: returns whether a JSON value is a string of 1 to 1000 bytes.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _job_bytes(job_id bigint)
returns bigint
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return coalesce((
    select _json_bytes(j.payload)::bigint + coalesce(_json_bytes(j.headers), 0)
      + coalesce(_json_bytes(j.progress), 0)
    from job j where j.id = job_id), 0);
end
$$;
comment on function _job_bytes is 'Private: returns the size of a live job''s JSON values, or 0 if there is no such job.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _job_digest(
  job_id bigint,
  enqueued_at timestamptz,
  dedup_key text,
  due_at timestamptz,
  headers jsonb,
  payload jsonb
)
returns bigint
language sql
stable
return hashtextextended(
  concat_ws(' ', job_id, extract(epoch from enqueued_at),
    case when dedup_key is not null then concat(extract(epoch from due_at), headers, payload) end),
  0);
comment on function _job_digest is 'Private: returns a hash by which a move recognizes a job that it has copied.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _job_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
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
  clock constant timestamptz := _now();
begin
  return query
  select 'warning', 'blocked group', format('queue "%s"', q.name),
    case when w.jobs = 0 then '1000 or more dead jobs block their groups'
      else format('%s%s jobs wait behind dead jobs that block their groups, such as job %s',
        w.jobs, case when w.jobs = 1000 then ' or more' end, w.blocker)
    end,
    'List the groups with pgq blocked. Redrive or discard each dead job, or call unblock_group.'
  from queue q
  cross join lateral (
    select array_agg(d.id) as ids, array_agg(d.group_key) as keys
    from (
      select x.id, x.group_key from dead_job x where x.queue_id = q.id and x.blocks limit 1000
    ) d
  ) b
  cross join lateral (
    select count(*) as jobs, min(s.id) as blocker
    from (
      select g.id
      from (select min(u.id) as id, u.key from unnest(b.ids, b.keys) u (id, key) group by u.key) g
      cross join lateral (
        select from job j
        where _queue_of(j.lane_id) = q.id and j.group_key = g.key and j.turn <> _turn_holds_slot()
        union all
        select from job j
        where _queue_of(j.lane_id) = q.id and j.group_key = g.key and j.turn = _turn_holds_slot()
          and j.lease_until is null
        limit 1000
      ) behind
      limit 1000
    ) s
  ) w
  where q.current and (w.jobs > 0 or cardinality(b.ids) = 1000)
  order by q.name;

  return query
  select 'warning', case when s.task is null then 'outbox fails' else 'unknown task' end,
    format('queue "%s"', q.name),
    case when s.task is null
      then format('%s or more deliveries keep failing, such as job %s', count(*), min(s.id))
      else format('a worker does not know the task "%s" of %s or more jobs, such as job %s',
        s.task, count(*), min(s.id))
    end,
    case when s.task is null
      then 'Read the error with pgq job. Check that the target is up and has the queue and grants.'
      else 'Start a worker that imports the module of the task, or cancel the jobs.'
    end
  from (select distinct i.id from lane i) l
  join queue q on q.id = _queue_of(l.id) and q.current
  left join _watermark(l.id) m on m.tail <= clock
  cross join lateral (
    select j.id,
      -- After a day, a worker retries the job instead of releasing it.
      case when j.token > 0 and j.lease_until is null and j.headers <question mark> 'task'
        and (starts_with(j.last_error, 'unknown task ') or (
          select a.unknown_task from attempt_start a where a.job_id = j.id and a.token = j.token))
        -- A job that has reached a wait since then keeps its last error.
        then (
          select left(j.headers ->> 'task', 200)
          where not exists (
            select from _pending_wait(j.id, j.run_at, clock) w where w.sets_run_time))
      end as task,
      -- enqueue_outbox sets this header and the largest max_attempts.
      j.max_attempts = 2147483647 and j.attempt >= 3 and j.headers <question mark> 'queue' as undelivered
    from (
      (select r.id, r.last_error, r.headers, r.max_attempts, r.attempt, r.lease_until, r.token,
        r.run_at
      from job r
      where r.lane_id = l.id
        and r.lane_id > 0
        and r.run_at between coalesce(m.tail, '-infinity') and clock
      order by r.run_at, r.id
      limit 250)
      union all
      (select r.id, r.last_error, r.headers, r.max_attempts, r.attempt, r.lease_until, r.token,
        r.run_at
      from job r
      where r.lane_id = l.id and r.lane_id > 0 and r.run_at > clock and r.run_at < 'infinity'
      order by r.run_at, r.id
      limit 250)
    ) j
  ) s
  where s.task is not null or s.undelivered
  group by q.name, s.task
  order by q.name, s.task;
end
$$;
comment on function _job_findings is 'Private: returns doctor''s findings about blocked groups, failing outboxes and unknown tasks.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _job_of_dead(d dead_job)
returns job
language sql
immutable
return row(
  d.id, _lane_id(d.queue_id, d.priority), d.run_at, d.enqueued_at, d.settings,
  null, null, -- turn, awaited
  d.token,
  null, -- lease_until
  d.attempt, d.worker, d.error, d.expires_at, d.expires_in, d.keep_done,
  null, -- resume_at
  d.redrives, d.dedup_key, d.group_key, d.linked,
  null, null, -- waits_for, children
  d.parent_id, d.tree_id, d.on_dead, d.progress, d.max_attempts, d.visibility_timeout,
  d.retry_backoff, d.retry_factor, d.retry_delay, d.retry_max_delay, d.retry_jitter, d.headers,
  d.payload
)::job;
comment on function _job_of_dead is 'Private: converts a row of dead_job to a row of job.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _job_of_done(ended done_job)
returns job
language plpgsql
stable
set search_path from current
as $$
declare
  converted job := jsonb_populate_record(null::job, ended.restore_data);
begin
  converted.lane_id := _lane_id(ended.queue_id, ended.priority);
  converted.headers := ended.headers;
  converted.progress := ended.progress;
  converted.payload := ended.payload;
  ended.headers := null;
  ended.progress := null;
  ended.payload := null;
  ended.result := null;
  return jsonb_populate_record(converted, jsonb_strip_nulls(to_jsonb(ended)));
end
$$;
comment on function _job_of_done is 'Private: converts a row of done_job, with its restore_data, to a row of job, by column name.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _jobs_within_budget(task text, ids bigint[])
returns bigint[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
set enable_hashjoin = off
set enable_mergejoin = off
as $$
declare
  budget constant jsonb := _budget();
  allowed constant record := _budget_left(task);
  taken bigint[];
  spent_rows bigint := 0::bigint;
  spent_bytes bigint := 0::bigint;
  skips_trees boolean := false;
  root bigint;
  member bigint;
  descendants bigint[];
  tree_bytes bigint;
begin
  foreach root in array coalesce(ids, '{}') loop
    exit when spent_rows >= allowed.n or spent_bytes >= allowed.bytes;
    tree_bytes := 0::bigint;
    descendants := '{}';
    if exists (select from job j where j.id = root and j.linked) then
      continue when skips_trees;
      descendants := array(
        with recursive tree (id) as (
          select root
          union all
          select l.on_id
          from tree t
          cross join lateral (
            select x.on_id from link x
            where x.job_id = t.id and x.child and x.outcome is null
            offset 0
          ) l
        )
        select t.id from tree t offset 1 limit budget['rows']::bigint + 1);
      foreach member in array descendants loop
        tree_bytes := tree_bytes + _job_bytes(member);
        exit when tree_bytes > budget['bytes']::bigint;
      end loop;
      skips_trees := budget <question mark> 'statement' and (
        cardinality(descendants) > budget['rows']::bigint or tree_bytes > budget['bytes']::bigint);
      continue when skips_trees;
    end if;
    taken := taken || root;
    spent_rows := spent_rows + 1 + cardinality(descendants);
    spent_bytes := spent_bytes + _job_bytes(root) + tree_bytes;
  end loop;
  perform _spend_budget(task, spent_rows, spent_bytes);
  return taken;
end
$$;
comment on function _jobs_within_budget is 'Private: returns the jobs that a task may dead-letter in this call, in the given order, and charges them to its budget.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _json_digest(value jsonb)
returns bytea
language sql
stable
return sha256(convert_to(value::text, getdatabaseencoding()));
comment on function _json_digest is 'Private: returns a hash of a JSON value.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _key_cursor_id(queue_id bigint)
returns bigint
language sql
immutable
return -queue_id;
comment on function _key_cursor_id is 'Private: returns the mark.lane_id of the rows that store where _sweep_keys continues in a queue. No lane has this id.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _lane_has_side_rows(l lane)
returns boolean
language sql
immutable
return l.linked;
comment on function _lane_has_side_rows is 'Private: returns whether the claims of a lane''s queue must read side tables.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _lease_end(j job)
returns timestamptz
language sql
immutable
return nullif(j.lease_until, j.enqueued_at);
comment on function _lease_end is 'Private: returns when a job''s lease ends, or null if it has none or the end is unknown.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _linked_children(
  parent_id bigint,
  after bigint,
  n integer,
  direction integer default 1
)
returns bigint[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set enable_sort = off
set jit = off
as $$
begin
  if direction < 0 then
    return array(
      select l.on_id from link l
      where l.job_id = parent_id and -l.on_id > -after and l.child
      order by -l.on_id
      limit n);
  end if;
  return array(
    select l.on_id from link l
    where l.job_id = parent_id and -l.on_id < -greatest(after, 0) and l.child
    order by -l.on_id desc
    limit n);
end
$$;
comment on function _linked_children is 'Private: returns the ids of a job''s first n children after an id, in id order.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _lock_for_move(queue_ids bigint[])
returns table (job_id bigint, digest bigint)
language plpgsql
volatile
set search_path from current
as $$
declare
  ids bigint[];
  digests bigint[];
begin
  perform from schedule s
  where s.queue in (select q.name from queue q where q.id = any (queue_ids) and q.current)
  order by s.name
  for update;
  with dead as (
    select d.id, _job_digest(d.id, d.enqueued_at, d.dedup_key, d.run_at, d.headers, d.payload)
    from dead_job d
    where d.queue_id = any (queue_ids)
    order by d.id
    for update
  ), live as (
    select j.id, _job_digest(
      j.id, j.enqueued_at, j.dedup_key, coalesce(j.resume_at, j.run_at), j.headers, j.payload)
    from unnest(queue_ids) q (id)
    join job j on j.lane_id between _first_lane(q.id) and _last_lane(q.id) and j.lane_id > 0
    order by j.id
    for update of j
  )
  select array_agg(u.id), array_agg(u.hash) into ids, digests
  from (table dead union all table live) u (id, hash);
  return query select u.id, u.hash # _steps_digest(u.id) from unnest(ids, digests) u (id, hash);
end
$$;
comment on function _lock_for_move is 'Private: locks the schedules and the live and dead jobs of queues, and returns the jobs.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _locks_left()
returns integer
language sql
volatile
return nullif(current_setting(_setting_name('locks_left'), true), '')::integer;
comment on function _locks_left is 'Private: returns how many more group and limit locks a call that claims from several queues may take, or null in other calls.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _longest_duration()
returns interval
language sql
immutable
return interval '9007199254740 ms';
comment on function _longest_duration is 'Private: returns the longest valid duration. As keep_dead it means forever, because intervals are finite before PostgreSQL 17.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _max_bytes()
returns bigint
language sql
volatile
return nullif(current_setting(_setting_name('max_bytes'), true), '')::bigint;
comment on function _max_bytes is 'Private: returns the bytes of payloads and headers that settle_and_claim may still claim, or null if there is no limit.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _max_expired_run()
returns integer
language sql
immutable
return 50000;
comment on function _max_expired_run is 'Private: the number of expired jobs that one scan of a lane may pass.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _may_be_suspect(last_error text)
returns boolean
language sql
immutable
return last_error is not distinct from _expiry_error();
comment on function _may_be_suspect is 'Private: returns whether a job with this last_error can be a suspect.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _new_run_time(run_at timestamptz, delay interval)
returns timestamptz
language plpgsql
volatile
set search_path from current
as $$
begin
  if num_nonnulls(run_at, delay) <> 1 then
    raise exception 'exactly one of run_at and delay is required' using errcode = '22023';
  end if;
  perform _check_run_time(run_at, delay);
  return coalesce(run_at, _now() + _fixed_interval(delay));
end
$$;
comment on function _new_run_time is 'Private: validates the arguments of reschedule and returns the time that they specify.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _next_queues(after bigint, n bigint)
returns bigint[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  ids bigint[] := '{}'::bigint[];
  previous bigint := after;
  wrapped boolean := false;
begin
  while cardinality(ids) < n loop
    previous := least(
      (select _queue_of(l.id) from lane l where l.id > _last_lane(previous) order by l.id limit 1),
      (select _queue_of(j.lane_id) from job j
       where j.lane_id > _last_lane(previous) and j.lane_id > 0 order by j.lane_id limit 1),
      (select d.queue_id from dead_job d where d.queue_id > previous order by d.queue_id limit 1),
      (select s.queue_id from dead_scan s where s.queue_id > previous order by s.queue_id limit 1),
      (select k.queue_id from dedup k where k.queue_id > previous order by k.queue_id limit 1));
    exit when wrapped and (previous <= after) is not true;
    if previous is null then
      wrapped := true;
      previous := 0;
    else
      ids := ids || previous;
    end if;
  end loop;
  return ids;
end
$$;
comment on function _next_queues is 'Private: returns the ids of up to n queues that have lanes, jobs, dead jobs, rows of dead_scan or dedup keys. It starts after the given id, and continues with the lowest id when it has reached the highest.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _next_within_limits(
  target queue,
  groups text[],
  shares integer[],
  tail timestamptz,
  clock timestamptz,
  out candidates tid[],
  out several boolean,
  out states group_state[]
)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  alike record;
  limited queue := target;
begin
  candidates := '{}';
  several := false;
  for alike in
    select l.slots, array_agg(l) as states,
      array_agg(g.key) filter (where l.held_until is null) as keys,
      array_agg(least(g.share, l.allowance)) filter (where l.held_until is null) as shares
    from unnest(groups, shares) g (key, share)
    cross join lateral _group_limits(target, g.key, clock) l
    group by l.slots
  loop
    states := states || alike.states;
    continue when alike.keys is null;
    limited.group_limit := alike.slots;
    several := several or alike.slots > 1;
    candidates := candidates || case alike.slots
      when 1 then _first_in_groups(limited, alike.keys, tail, clock)
      else _next_in_groups(limited, alike.keys, alike.shares, tail, clock, null)
    end;
  end loop;
  if several and cardinality(candidates) > 1 then
    candidates := array(
      select u.ctid
      from unnest(candidates) with ordinality u (ctid, idx)
      cross join lateral (select j.group_key from job j where j.ctid = u.ctid offset 0) x
      order by row_number() over (partition by x.group_key order by u.idx), random());
  end if;
end
$$;
comment on function _next_within_limits is 'Private: returns the ctids of the jobs that may run next in the given groups, under the pause, rate and number of slots of each.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _no_job()
returns integer
language sql
immutable
return 0;
comment on function _no_job is 'Private: returns the job_id of a dedup key or an external id that no job holds.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _note_custom_lease(
  visibility_timeout interval,
  queue_id bigint,
  worker text,
  clock timestamptz
)
returns interval
language plpgsql
volatile
strict
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  earliest timestamptz := clock + visibility_timeout;
  latest timestamptz;
begin
  if visibility_timeout >= interval '1 day' then
    return null;
  end if;
  perform from custom_lease c
  where c.queue_id = queue_id and earliest between c.ends_from and c.ends_until;
  if found or worker = 'pop' then
    return visibility_timeout;
  end if;

  latest := earliest + interval '1 minute';
  begin
    with replaced as (
      delete from custom_lease c
      where c.ctid = any (array(
        select x.ctid from custom_lease x
        where x.queue_id = queue_id
          and (x.ends_from <= latest and x.ends_until >= earliest - interval '1 minute'
            or (select count(*) from custom_lease y where y.queue_id = queue_id) >= 16)
        for update skip locked))
      returning c.ends_from, c.ends_until
    )
    select least(earliest, min(r.ends_from)), greatest(latest, max(r.ends_until))
    into earliest, latest
    from replaced r;
  exception when serialization_failure then
    -- Another claim has replaced a period since this transaction's snapshot.
    null;
  end;
  insert into custom_lease (queue_id, ends_from, ends_until) values (queue_id, earliest, latest);
  return visibility_timeout;
end
$$;
comment on function _note_custom_lease is 'Private: ensures that custom_lease covers the leases of a claim with its own visibility_timeout, and returns that timeout. For a day or more it returns null instead, and the claim must call _start_custom_lease for each job.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _old_xid_age(clock timestamptz)
returns integer
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  known constant integer := (
    select age((m.xact & 4294967295)::text::xid) from queue_minute m
    where m.minute between clock - interval '20 minutes' and clock - interval '6 minutes'
    order by m.minute desc
    limit 1);
begin
  return case when known > 0 then known else 100000 end;
end
$$;
comment on function _old_xid_age is 'Private: returns the age from which a transaction id counts as holding back vacuum.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _open_claim_budget()
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  statement constant jsonb := extract(epoch from statement_timestamp())::text::jsonb;
begin
  if (_budget() -> 'statement' = statement
    and abs(date_part('epoch', _now()) - (_budget() -> 'spent_at')::double precision) < 1
  ) is not true then
    perform set_config(_setting_name('budget'),
      jsonb_build_object('rows', 1000, 'bytes', 2097152, 'statement', statement)::text, true);
  end if;
end
$$;
comment on function _open_claim_budget is 'Private: opens the budget for the maintenance in a claim: 1,000 rows and 2 MiB for each task.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _outbox_request(payload jsonb, headers jsonb, options jsonb)
returns job_request
language plpgsql
stable
set search_path from current
as $$
declare
  r job_request;
  key text;
  value text;
begin
  r.payload := payload;
  r.headers := headers;
  r.options := '{}';
  if options = '{}' then
    return r;
  elsif jsonb_typeof(options) <> 'object' then
    raise exception 'options must be a JSON object' using errcode = '22023';
  elsif options <question mark>| '{parent_id,depends_on,on_dead}' then
    raise exception 'parent_id, depends_on and on_dead are not allowed in an outbox'
      using errcode = '22023', hint = 'Send one job whose handler adds the linked jobs.';
  end if;
  begin
    for key, value in select * from jsonb_each_text(options) loop
      case key
        when 'priority' then r.priority := value::integer;
        when 'delay' then r.delay := _duration_option(options, key);
        when 'run_at' then r.run_at := value::timestamptz;
        when 'max_attempts' then r.max_attempts := value::integer;
        when 'visibility_timeout' then r.visibility_timeout := _duration_option(options, key);
        when 'expires_in' then r.expires_in := _duration_option(options, key);
        when 'retry_backoff' then r.retry_backoff := value;
        when 'retry_factor' then r.retry_factor := value::double precision;
        when 'retry_delay' then r.retry_delay := _duration_option(options, key);
        when 'retry_max_delay' then r.retry_max_delay := _duration_option(options, key);
        when 'retry_jitter' then r.retry_jitter := value::numrange;
        when 'group_key' then r.group_key := value;
        when 'dedup_key' then r.dedup_key := value;
        when 'dedup_mode' then r.dedup_mode := value;
        when 'dedup_for' then r.dedup_for := _duration_option(options, key);
        when 'dedup_max_wait' then r.dedup_max_wait := _duration_option(options, key);
        else r.options := r.options || jsonb_build_object(key, options -> key);
      end case;
    end loop;
  exception when data_exception then
    raise exception 'invalid option %', key using errcode = '22023', detail = left(sqlerrm, 200);
  end;
  return r;
end
$$;
comment on function _outbox_request is 'Private: returns the request that the arguments of enqueue_outbox describe.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _own_keep_dead(job_id bigint, redrives integer)
returns interval
language plpgsql
stable
strict
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return (
    select r.keep_dead from job_retention r
    where r.job_id = _own_keep_dead.job_id and redrives is not null);
end
$$;
comment on function _own_keep_dead is 'Private: returns the keep_dead of a job, or null if that of its queue applies. `redrives` is the job''s column.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _own_run_at(j job)
returns timestamptz
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  if j.resume_at < j.run_at then
    perform from postponed_job p
    where (p.queue_id, p.group_key, p.run_at, p.job_id)
      = (_queue_of(j.lane_id), j.group_key, j.run_at, j.id);
    if found then
      return j.resume_at;
    end if;
  end if;
  return j.run_at;
end
$$;
comment on function _own_run_at is 'Private: returns the run_at of a job, or its group position if _hold_group has postponed it.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _payload_bytes(payload jsonb, headers jsonb)
returns integer
language sql
stable
return _json_bytes(payload) + coalesce(_json_bytes(headers), 0);
comment on function _payload_bytes is 'Private: returns the approximate size of a job''s payload and headers, before compression.';
end if;

create or replace function _pending_wait(job_id bigint, due timestamptz, clock timestamptz)
returns table (name text, signal text, deadline timestamptz, sets_run_time boolean)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return query
  select w.name collate "default", w.signals[1] collate "default", w.deadline,
    _is_due_by_wait(due, w.created_at, w.deadline)
  from _open_waits(job_id) w
  where (w.deadline <= clock) is not true and _first_signal(job_id, w.signals) is null
  order by 4 desc, w.created_at desc, w.name
  limit 1;
end
$$;

comment on function _pending_wait is 'Private: returns the wait that has neither its signal nor reached its deadline, if the job has one. sets_run_time says whether the job is due at the time that this wait chose.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _plain_jobs_within_bytes(queue_id bigint, n integer)
returns integer
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  max_bytes constant bigint := _max_bytes();
begin
  return coalesce((
    select x.jobs
    from (
      select row_number() over w as jobs, sum(ready.bytes) over w as bytes
      from (
        select distinct l.id, bool_or(l.ordered) over () as ordered
        from lane l
        where l.id between _first_lane(queue_id) and _last_lane(queue_id)
        order by l.id desc
      ) lane
      left join _watermark(lane.id) m on m.head <= clock
      cross join lateral (
        select _payload_bytes(j.payload, j.headers) as bytes
        from job j
        where j.lane_id = lane.id
          and j.lane_id > 0
          and (j.run_at, j.id) >= (coalesce(m.head, '-infinity'), coalesce(m.head_id, 0))
          and j.run_at <= clock
          and j.lease_until is null
          and j.turn is null
          and (j.expires_at is null or j.expires_at > clock)
          and not lane.ordered
        order by j.run_at, j.id
        limit n
      ) ready
      window w as (rows unbounded preceding)
      limit n
    ) x
    where x.bytes > max_bytes
    limit 1)::integer, n);
end
$$;
comment on function _plain_jobs_within_bytes is 'Private: returns how many of a queue''s next n jobs it takes to exceed _max_bytes, or n. A queue with groups returns n, because _candidates_within_bytes limits it.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _postpone_suspects(queue_id bigint, n integer, held integer)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  ready record;
  scanned integer := 0;
  others integer := 0;
  ids bigint[] := array[]::bigint[];
  groups text[] := array[]::text[];
  delays interval[] := array[]::interval[];
  in_front integer;
  ctids tid[] := array[]::tid[];
  stamp timestamptz;
begin
  for ready in
    select r.ctid, r.id, r.group_key, s.since
    from (
      select distinct l.id
      from lane l
      where l.id between _first_lane(queue_id) and _last_lane(queue_id)
      order by l.id desc
    ) lane
    left join _watermark(lane.id) m on m.head <= clock
    cross join lateral (
      select j.ctid, j.id, j.group_key, j.attempt, j.turn
      from job j
      where j.lane_id = lane.id
        and j.lane_id > 0
        and (j.run_at, j.id) >= (coalesce(m.head, '-infinity'), coalesce(m.head_id, 0))
        and j.run_at <= clock
        and j.lease_until is null
        and (j.expires_at is null or j.expires_at > clock)
      order by j.run_at, j.id
    ) r
    left join lateral (
      select i.since
      from suspect i
      where i.job_id = r.id
        and i.attempt = r.attempt + 1
        and i.max_held <= held
        and (r.turn is null or r.turn = _turn_holds_slot())
      offset 0
    ) s on true
  loop
    if ready.since is not null then
      ctids := ctids || ready.ctid;
      ids := ids || ready.id;
      delays := delays || coalesce(
        case when ready.group_key is not null
          then delays[array_position(groups, ready.group_key)] end,
        _suspect_delay(clock - ready.since));
      groups := groups || ready.group_key;
    else
      in_front := cardinality(ids);
      others := others + case when ready.group_key = any (groups) then 0 else 1 end;
    end if;
    scanned := scanned + 1;
    exit when others >= n or scanned = 1000;
  end loop;
  if scanned = 1000 then
    in_front := cardinality(ids);
  end if;

  if in_front > 0 then
    ctids := _try_lock_ready(ctids[:in_front], in_front, clock);
    stamp := _register_job_lanes(ids[:in_front]);
    update job j
    set run_at = stamp + delays[array_position(ids, j.id)],
      resume_at = case when j.group_key is not null then coalesce(j.resume_at, j.run_at) end
    where j.ctid = any (ctids);
    if found then
      perform _record_progress(queue_id);
    end if;
  end if;
  return in_front is not null;
end
$$;
comment on function _postpone_suspects is 'Private: postpones the suspects that precede a queue''s next n other jobs and that a worker may not hold, and returns whether another claim may find a job.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _purge_by_own_retention(queue_id bigint, n integer)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  ids bigint[];
  outdated tid[];
begin
  select array_agg(u.job_id) filter (where u.applies),
    array_agg(u.ctid) filter (where not u.applies)
  into ids, outdated
  from (
    select p.ctid, p.job_id, exists (
      select from dead_job d where d.id = p.job_id and d.redrives = p.redrives offset 0) as applies
    from dead_purge p
    where p.queue_id = _purge_by_own_retention.queue_id and p.purge_at < clock
    order by p.purge_at
    limit n
    for update skip locked
  ) u;
  if outdated is not null then
    delete from dead_purge p where p.ctid = any (outdated);
    perform _spend_budget('dead', cardinality(outdated));
  end if;
  if ids is null then
    return 0::bigint;
  end if;
  -- The job may have been redriven and have died again since the statement above.
  return _delete_dead_jobs(array(
    select d.id
    from dead_job d
    where d.id = any (ids)
      and not d.blocks
      and clock - d.dead_at > _own_keep_dead(d.id, d.redrives)
    for update skip locked));
end
$$;
comment on function _purge_by_own_retention is 'Private: deletes up to n dead jobs of a queue that are past their own keep_dead, and returns their number.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _purge_by_queue_retention(queue_id bigint, cutoff timestamptz, n integer)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  start constant timestamptz := (select s.dead_after from _dead_scan_start(queue_id, _now()) s);
  ids bigint[];
  kept bigint[];
  last_at timestamptz;
  step record;
begin
  select array_agg(d.id), max(d.dead_at),
    array_agg(d.id) filter (where _own_keep_dead(d.id, d.redrives) is not null)
  into ids, last_at, kept
  from (
    select x.id, x.dead_at, x.redrives
    from dead_job x
    where x.queue_id = queue_id and x.dead_at > start and x.dead_at < cutoff and not x.blocks
    order by x.dead_at
    limit n
    for update skip locked
  ) d;
  if kept is null then
    return _delete_dead_jobs(ids);
  end if;

  -- A job that died under release 0002 has no row in dead_purge.
  perform _schedule_dead_purges(kept);
  step := _purge_dead_range(queue_id, start, last_at, n);
  perform _spend_budget('dead', cardinality(kept));
  if step.complete then
    delete from dead_scan s
    where s.ctid = any (array(
      select x.ctid from dead_scan x
      where x.queue_id = queue_id and x.dead_until = 'infinity'
      for update skip locked));
    perform _add_dead_scan(queue_id, last_at, 'infinity', waits => false);
    perform _add_dead_scan(queue_id, start, last_at, waits => true);
  end if;
  return step.purged;
end
$$;
comment on function _purge_by_queue_retention is 'Private: examines up to n jobs that died before `cutoff`, deletes those without their own keep_dead, and returns their number.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _purge_dead_range(
  queue_id bigint,
  dead_after timestamptz,
  dead_until timestamptz,
  n integer,
  out purged bigint,
  out complete boolean
)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  ids constant bigint[] := array(
    select d.id
    from dead_job d
    where d.queue_id = _purge_dead_range.queue_id
      and d.dead_at > dead_after and d.dead_at <= dead_until
      and not d.blocks
      and _own_keep_dead(d.id, d.redrives) is null
    order by d.dead_at
    limit n
    for update skip locked);
begin
  purged := _delete_dead_jobs(ids);
  complete := purged = cardinality(ids) and purged < n;
end
$$;
comment on function _purge_dead_range is 'Private: deletes up to n jobs without their own keep_dead from a range of dead_at. `complete` is false if a limit may have stopped it.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _queue_ids(queue text)
returns bigint[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return array(
    select v.id
    from (
      select q.id, q.version, q.current
      from queue q where q.name = _queue_ids.queue collate "C" and q.current
      union all
      select q.id, q.version, q.current
      from queue q where q.name = _queue_ids.queue collate "C" and not q.current
    ) v
    group by v.id
    order by bool_or(v.current) desc, max(v.version) desc);
end
$$;
comment on function _queue_ids is 'Private: returns the ids of the current queue and of the dropped queues that have a name.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _ready_in_lane(
  target queue,
  lane bigint,
  n bigint,
  clock timestamptz,
  out ready bigint,
  out oldest timestamptz,
  out held bigint
)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  tail constant timestamptz := (select m.tail from _watermark(lane) m where m.tail <= clock);
begin
  select coalesce(sum(g.jobs) filter (where l.held_until is null), 0)::bigint,
    min(g.since) filter (where l.held_until is null),
    coalesce(sum(g.jobs) filter (where l.held_until is not null), 0)::bigint
  into ready, oldest, held
  from (
    select x.group_key, count(*) as jobs, min(x.since) as since
    from (
      select j.group_key, coalesce(j.lease_until, j.run_at) as since
      from job j
      where j.lane_id = lane
        and j.lane_id > 0
        and j.run_at between coalesce(tail, '-infinity') and clock
        and (j.lease_until is null or j.lease_until <= clock)
      order by j.run_at, j.id
      limit n
    ) x
    group by x.group_key
  ) g
  cross join lateral _group_limits(target, g.group_key, clock) l;
end
$$;
comment on function _ready_in_lane is 'Private: examines the first n due jobs of a lane that have no valid lease. It returns how many are ready and since when, and how many belong to a paused or exhausted group.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _ready_jobs(queue_id bigint, n integer, clock timestamptz)
returns table (since timestamptz)
language sql
stable
as $$
  select ready.since
  from (
    select distinct i.id from lane i
    where i.id between _first_lane(queue_id) and _last_lane(queue_id)
  ) l
  left join _watermark(l.id) m on m.tail <= clock
  cross join lateral (
    select coalesce(j.lease_until, j.run_at) as since
    from job j
    where j.lane_id = l.id
      and j.lane_id > 0
      and (j.run_at, j.id) >= (coalesce(m.tail, '-infinity'), coalesce(m.tail_id, 0))
      and j.run_at <= clock
      and (j.lease_until is null or j.lease_until <= clock)
    order by j.run_at, j.id
    limit n
  ) ready
$$;
comment on function _ready_jobs is 'Private: returns when the first n ready jobs of each lane of a queue became ready.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _recheck_dead_jobs(queue_id bigint, cutoff timestamptz, n integer)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  start timestamptz;
  scan record;
  examined bigint;
  last_at timestamptz;
  deleted bigint;
  purged bigint := 0::bigint;
begin
  for scan in
    select s.ctid, s.dead_after, s.dead_until,
      s.waits and age(s.xmin) <= age(pg_snapshot_xmin(pg_current_snapshot())::xid) as waiting
    from dead_scan s
    where s.queue_id = queue_id
    order by s.dead_until
    limit least(n, 100)
  loop
    exit when n <= 0;
    if scan.dead_until = 'infinity' then
      continue when scan.dead_after < _now() and exists (
        select from dead_job d where d.queue_id = queue_id and d.dead_at <= scan.dead_after);
    else
      continue when scan.waiting;
    end if;
    perform from dead_scan s where s.ctid = scan.ctid for update skip locked;
    continue when not found;

    start := (select s.dead_after from _dead_scan_start(queue_id, _now()) s);
    if scan.dead_until < 'infinity' and scan.dead_after < start then
      scan.dead_until := least(scan.dead_until, start);
      select count(*), max(d.dead_at) into examined, last_at
      from (
        select x.dead_at
        from dead_job x
        where x.queue_id = queue_id
          and x.dead_at > scan.dead_after and x.dead_at <= scan.dead_until
          and not x.blocks
        order by x.dead_at
        limit n
      ) d;
      if examined > 0 then
        exit when last_at >= cutoff;
        deleted := (_purge_dead_range(queue_id, scan.dead_after, last_at, n)).purged;
        purged := purged + deleted;
        n := n - examined::integer;
        perform _spend_budget('dead', greatest(examined - deleted, 0));
        continue when exists (
          select from dead_job d
          where d.queue_id = queue_id
            and d.dead_at > scan.dead_after and d.dead_at <= last_at
            and not d.blocks
            and _own_keep_dead(d.id, d.redrives) is null);
        if n = 0 and last_at < scan.dead_until then
          update dead_scan s set dead_after = last_at, waits = false where s.ctid = scan.ctid;
          exit;
        end if;
      end if;
    end if;
    delete from dead_scan s where s.ctid = scan.ctid;
  end loop;
  return purged;
end
$$;
comment on function _recheck_dead_jobs is 'Private: examines up to n jobs in the finite ranges of dead_scan, deletes those without their own keep_dead, and returns their number.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _record_expiry_check(queue_id bigint, clock timestamptz)
returns text
language sql
volatile
return set_config(_setting_name('expiry') || '_' || queue_id::text,
  floor(date_part('epoch', clock))::bigint::text, false);
comment on function _record_expiry_check is 'Private: sets the time that _expiry_checked_at returns, in whole seconds.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _record_moved_jobs(ids bigint[], new_shard integer)
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  delete from moved_jobs m where m.moved_at < _now() - interval '30 days';
  insert into moved_jobs (first_id, last_id, shard, moved_at, job_ids)
  select min(n.id), max(n.id), new_shard, _now(), array_agg(n.id)
  from (select u.id, row_number() over (order by u.id) as ordinal from unnest(ids) u (id)) n
  group by n.ordinal / 10000
  -- A restored backup can use an id again.
  on conflict (last_id) do update
  set (first_id, shard, moved_at, job_ids) = (
    excluded.first_id, excluded.shard, excluded.moved_at, excluded.job_ids);
end
$$;
comment on function _record_moved_jobs is 'Private: records the shard to which jobs have moved, and deletes old records.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _record_progress(queue_id bigint)
returns text
language sql
volatile
return set_config(_setting_name('progress') || '_' || queue_id::text, 'on', false);
comment on function _record_progress is 'Private: records that a claim has removed waiting jobs from the front of a queue, so that the next claim reaches further.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _record_reported_failures(job_ids bigint[])
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  insert into suspect (job_id, attempt, max_held, since)
  select j.id, j.attempt, 2147483647, _now() from job j where j.id = any (job_ids)
  on conflict (job_id) do update
  set attempt = excluded.attempt, max_held = excluded.max_held, holder = null;
end
$$;
comment on function _record_reported_failures is 'Private: records that the current attempt of each job ended without a crash, although its last_error is that of an expired lease.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _record_start(job_id bigint, token bigint, started_at timestamptz)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  insert into attempt_start (job_id, token, started_at, sweep_at)
  select job_id, token, started_at, _now() + interval '1 minute'
  where not exists (
    select from attempt_start s
    where s.job_id = _record_start.job_id and s.token = _record_start.token)
  on conflict do nothing;
  if found and current_setting('transaction_isolation') = 'read committed' then
    perform _sweep_attempt_starts(2);
  end if;
end
$$;
comment on function _record_start is 'Private: stores the start of an attempt, unless it is already stored. Null means unknown.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _record_sweep(unfinished boolean default false)
returns bigint
language sql
volatile
set search_path from current
as $$
  select setval('last_sweep',
    floor(date_part('epoch', _now()) * 1000)::bigint * case when unfinished then -1 else 1 end)
$$;
comment on function _record_sweep is 'Private: records that a sweep starts now, or that a sweep has left work undone.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _record_unknown_task(job_id bigint, token bigint)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  perform _record_start(job_id, token, null);
  update attempt_start s set unknown_task = true
  where s.job_id = _record_unknown_task.job_id and s.token = _record_unknown_task.token;
end
$$;
comment on function _record_unknown_task is 'Private: records for doctor that an attempt was released because its worker does not know the job''s task.';
end if;

create or replace function _reenter_job(
  stored job,
  entry text,
  earliest timestamptz,
  expires_in interval default null
)
returns job
language plpgsql
volatile
set search_path from current
as $$
declare
  grouped constant boolean := stored.group_key is not null;
begin
  case entry
    when 'redrive', 'redrive with parent' then
      if entry = 'redrive with parent' and stored.attempt = 0 and stored.run_at > earliest then
        stored.turn := case when grouped then _turn_queued()::smallint end;
      else
        stored.resume_at := case when grouped then least(stored.run_at, earliest) end;
        stored.run_at := earliest;
        stored.turn := case when grouped then _turn_unparked()::smallint end;
        stored.awaited := grouped;
      end if;
      stored.dedup_key := null;
      stored.redrives := coalesce(stored.redrives, 0) + 1;
    when 'restore' then
      stored.run_at := greatest(stored.run_at, earliest);
      stored.turn := case when grouped then _turn_queued()::smallint end;
      stored.token := _set_started(stored.token, false);
    when 'import' then
      stored.token := _set_started(0, _has_started(stored.token));
      if stored.turn is not null and stored.lease_until is not null then
        stored.turn := _turn_holds_slot()::smallint;
      end if;
      if _expired_at_export(stored.lease_until, stored.enqueued_at) then
        stored.lease_until := _now();
      else
        stored.attempt := stored.attempt - num_nonnulls(stored.lease_until);
        stored.lease_until := null;
        stored.worker := null;
      end if;
      if stored.turn is not null and stored.run_at < earliest then
        stored.resume_at := coalesce(stored.resume_at, stored.run_at);
        stored.turn := case stored.turn when _turn_queued() then _turn_unparked()::smallint
          else stored.turn end;
        stored.awaited := true;
      end if;
      stored.run_at := greatest(stored.run_at, earliest);
      return stored;
  end case;

  stored.attempt := 0;
  stored.worker := null;
  stored.progress := null;
  stored.tree_id := null;
  stored.expires_at := stored.run_at + coalesce(stored.expires_in, expires_in);
  return stored;
end
$$;

comment on function _reenter_job is 'Private: returns a stored job in the state in which it enters its queue again. `entry` is redrive, restore or import. The caller inserts the job.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _reject_remote_topic(topic text)
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  example record;
begin
  if current_setting('application_name') = 'pgq-router' then
    return;
  end if;
  select r.shard, r.pattern into example
  from _subscribers(topic) r
  where r.shard is not null
  order by 1, 2;
  if found then
    raise exception 'the topic has subscribers on another shard'
      using errcode = 'JQ004',
        detail = format(
          'topic "%s" matches "%s" on shard %s', topic, example.pattern, example.shard),
        hint = 'Publish through the router. In a transaction, enqueue a job whose handler does so.';
  end if;
end
$$;
comment on function _reject_remote_topic is 'Private: rejects a topic with subscribers on other shards, unless a router calls.';
end if;

create or replace function _release_to_wait(job_id bigint, token bigint, deadline timestamptz)
returns text
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  delay constant interval := greatest(coalesce(deadline - clock, '36525 days'), '0');
  item loose_end;
begin
  if release(job_id, token, delay) <> 'released' then
    return 'lost';
  end if;
  update job j
  set children = null, turn = coalesce(j.turn, _turn_queued())
  where j.id = _release_to_wait.job_id and j.children = 0
    and exists (select from link l where l.job_id = j.id and l.child offset 0);
  select (_cleanup_item(j.id, j.lane_id, null, j.group_key, j.awaited)).* into item
  from job j
  cross join lateral (
    select * from queue v where v.id = _queue_of(j.lane_id) and v.current offset 0) q
  cross join lateral _group_limits(q, j.group_key, clock) l
  where j.id = job_id and j.group_key is not null and l.slots > 1;
  if found then
    update job j set turn = _turn_queued(), resume_at = null, awaited = null where j.id = job_id;
    perform _unpark_group_jobs(array[item]);
  end if;
  return 'waiting';
end
$$;

comment on function _release_to_wait is 'Private: releases a job until a deadline. It returns `waiting`, or `lost` if the lease has just expired.';

create or replace function _repair_job_links(queue_ids bigint[], n integer)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set enable_hashjoin = off
set enable_mergejoin = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  tombstones constant bigint[] := array(
    select l.on_id from link l where l.job_id = _tombstone()
    order by l.job_id, -l.on_id limit n);
  start constant bigint := (
    select (random() * l.job_id)::bigint
    from link l where l.job_id > 0 order by l.job_id desc limit 1);
  with_dead_jobs constant bigint[] := array(
    select q.id from unnest(queue_ids) q (id)
    where exists (
      select from dead_job d
      where d.queue_id = q.id and d.dead_at > clock - interval '1 day'
      offset 0));
  parents bigint[];
  orphans bigint[];
  gone bigint[];
  awaited bigint[];
begin
  if cardinality(tombstones) > 0
    and pg_try_advisory_lock(_link_lock_key()) and pg_advisory_unlock(_link_lock_key())
  then
    delete from link l where l.job_id = _tombstone() and l.on_id = any (tombstones);
  end if;

  with recursive waiting (id) as (
    select x.job_id
    from unnest(array[0::bigint, start]) s (id)
    cross join lateral (
      select l.job_id from link l where l.job_id > s.id order by l.job_id limit 1
    ) x
    union
    select (select l.job_id from link l where l.job_id > w.id order by l.job_id limit 1)
    from waiting w
    where w.id is not null
  )
  select
    array_agg(w.id) filter (where j.id is null and d.id is null),
    array_agg(j.waits_for) filter (where j.turn = _turn_parked_dependency() and o.id is null),
    array_agg(d.id) filter (where d.dead_at > clock - interval '1 day')
  into gone, awaited, parents
  from (select x.id from waiting x where x.id is not null limit n) w
  left join lateral (
    select x.id, x.turn, x.waits_for from job x where x.id = w.id offset 0
  ) j on true
  left join lateral (select x.id, x.dead_at from dead_job x where x.id = w.id offset 0) d on true
  left join lateral (select x.id from job x where x.id = j.waits_for offset 0) o on true;

  parents := parents || array(
    select d.id
    from unnest(with_dead_jobs) q (id)
    cross join lateral (
      select d.id, d.linked
      from dead_job d
      where d.queue_id = q.id and d.dead_at > clock - interval '1 day'
      order by d.dead_at desc
      limit least(n, 10::bigint * n / greatest(cardinality(with_dead_jobs), 1) + 1)
    ) d
    where d.linked);
  orphans := _jobs_within_budget('orphans', array(
    select j.id
    from (select distinct unnest(parents)) d (id)
    cross join lateral (
      select x.on_id from link x where x.job_id = d.id and x.child and x.outcome is null offset 0
    ) l
    cross join lateral (
      select x.id from job x where x.id = l.on_id for update skip locked
    ) j
    limit n));
  if orphans is not null then
    perform _dead_letter_jobs(orphans, 'parent died');
  end if;
  if gone is not null then
    -- A separate statement, so that most sweeps take no lock on history.
    perform _delete_links(array(
      select g.id
      from unnest(gone) g (id)
      where not exists (select from _stored_job(g.id, clock) s where s.state <> 'acked' offset 0)
        and not exists (
          select from link l
          where l.on_id = g.id and l.on_id > 0 and _is_letter_link(l.child, l.outcome)
          offset 0)));
  end if;
  if awaited is not null then
    awaited := array(
      select a.id from unnest(awaited) a (id)
      where a.id not in (select p.job_id from passed_over p where p.job_id is not null));
    perform _unpark_dependents(awaited);
  end if;
  return (coalesce(cardinality(orphans), 0) + coalesce(cardinality(awaited), 0))::bigint;
end
$$;

comment on function _repair_job_links is 'Private: removes stale links and repairs the jobs that they affect. It handles up to n of each kind and returns the number of jobs repaired.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _require_group_key(group_key text)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if group_key is null then
    raise exception 'group_key must not be null'
      using errcode = '22023', hint = 'A job without a group key belongs to no group.';
  end if;
  perform _check_group(group_key);
end
$$;
comment on function _require_group_key is 'Private: rejects a null, empty or oversized group key.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _reschedule_batch(
  filter jsonb,
  ids bigint[],
  dry_run boolean,
  run_at timestamptz
)
returns table (job_id bigint, outcome text)
language plpgsql
volatile
set search_path from current
as $$
declare
  selected bigint[] := ids;
begin
  if not dry_run then
    selected := _lock_jobs(ids, descendants => false);
    selected := _still_matching(filter, selected);
  end if;
  foreach job_id in array selected loop
    outcome := case
      when not dry_run then reschedule(job_id, run_at)
      -- A job with an expired lease matches as ready.
      when _job_state(job_id) = 'running' then 'running'
      else 'rescheduled'
    end;
    return next;
  end loop;
end
$$;
comment on function _reschedule_batch is 'Private: reschedules those of the given jobs that still match a filter.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _reset_side_rows(ids bigint[], options boolean)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  delete from suspect s
  where s.job_id = any (array(
    select x.job_id from suspect x where x.job_id = any (ids) for update skip locked));
  delete from dead_purge p
  where p.ctid = any (array(
    select x.ctid from dead_purge x where x.job_id = any (ids) for update skip locked));
  if options then
    delete from job_retention r where r.job_id = any (ids);
    delete from run_limit r where r.job_id = any (ids) and r.token = 0;
  end if;
end
$$;
comment on function _reset_side_rows is 'Private: deletes the side rows that describe the earlier attempts of jobs. With `options`, it also deletes those that hold their options.';
end if;

create or replace function _reset_steps(replaced job)
returns job
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  waiting boolean;
  unused bigint;
  stamp timestamptz;
  times record;
begin
  select bool_or(s.signal is not null and s.outcome is null),
    count(*) filter (where s.is_signal and s.outcome is null)
  into waiting, unused
  from job_step s where s.job_id = replaced.id;
  if waiting is null then
    return replaced;
  end if;
  if unused > 0 then
    raise warning 'the replacement deleted signals that the job had not received'
      using errcode = '01JQ1',
        detail = format('job %s, signals: %s', replaced.id, unused),
        hint = 'Send them again if they also apply to the new payload.';
  end if;
  delete from job_step s where s.job_id = replaced.id;
  delete from job_wait w where w.job_id = replaced.id;
  if waiting then
    stamp := _register_producer(replaced.lane_id);
    if coalesce(nullif(replaced.run_at, 'infinity'), replaced.resume_at) > stamp then
      times := _make_due(replaced.run_at, replaced.resume_at, stamp);
      replaced.run_at := times.run_at;
      replaced.resume_at := times.resume_at;
    end if;
  end if;
  return replaced;
end
$$;

comment on function _reset_steps is 'Private: deletes the steps, waits and signals of a job that is being replaced, and returns the job. If it was waiting, it is due now instead of at the deadline of the wait.';

create or replace function _resolve_key(
  target queue,
  dedup_key text,
  replaces boolean,
  windowed boolean,
  out outcome text,
  out holder bigint,
  out replaced job
)
language plpgsql
volatile
set search_path from current
as $$
declare
  frees_on_claim boolean := _policy_frees_key_on_claim(target.policy);
  transferred boolean;
begin
  loop
    holder := _reserve_key(target.id, dedup_key, replaces or frees_on_claim, windowed);
    exit when holder is null;
    if not (frees_on_claim and (_was_claimed(holder) or not (replaces or _can_run(holder)))) then
      if not replaces then
        outcome := 'existing';
        return;
      end if;
      replaced := _delete_for_replace(holder);
      if replaced.id is not null then
        outcome := 'replaced';
        return;
      end if;
    end if;
    transferred := _transfer_key(target.id, dedup_key, holder);
    exit when transferred;
    if transferred is null then
      replaces := false;
      frees_on_claim := false;
    end if;
  end loop;
  outcome := 'inserted';
end
$$;

comment on function _resolve_key is 'Private: decides whether a job with a dedup key is new, a replacement or a duplicate. The outcome is that of enqueue: inserted, replaced or existing.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _restore_queue_lanes(queue_id bigint)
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
  used bigint := _first_lane(queue_id) - 1;
begin
  loop
    select j.lane_id into used
    from job j
    where j.lane_id > used and j.lane_id <= _last_lane(queue_id) and j.lane_id > 0
    order by j.lane_id
    limit 1;
    exit when not found;
    continue when exists (select from lane l where l.id = used);
    perform _add_lane(used, bool_or(j.group_key is not null), bool_or(j.linked is true))
    from job j where j.lane_id = used and j.lane_id > 0 having count(*) > 0;
  end loop;
end
$$;
comment on function _restore_queue_lanes is 'Private: adds each missing lane of a queue that has jobs.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _rollout_period()
returns interval
language sql
immutable
return interval '1 hour';
comment on function _rollout_period is 'Private: returns the time for which a replaced list of schedules cannot return.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _schedule_dead_purges(ids bigint[])
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  insert into dead_purge (job_id, redrives, queue_id, purge_at)
  select d.id, d.redrives, d.queue_id, d.dead_at + d.keep_dead
  from (
    select x.id, x.redrives, x.queue_id, x.dead_at, x.blocks,
      _own_keep_dead(x.id, x.redrives) as keep_dead
    from dead_job x
    where x.id = any (ids)
    offset 0
  ) d
  where d.keep_dead < _longest_duration()
    and not d.blocks
    and not exists (
      select from dead_purge p where (p.job_id, p.redrives) = (d.id, d.redrives) offset 0);
end
$$;
comment on function _schedule_dead_purges is 'Private: records when those of the given dead jobs that have their own keep_dead are deleted.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _schedule_from_json(definition jsonb)
returns boolean
language plpgsql
volatile
set search_path from current
as $$
declare
  given record;
  unknown text;
begin
  select * into given
  from jsonb_to_record(definition) r (
    name text, queue text, cron text, every interval, payload jsonb, timezone text, misfire text,
    misfire_window interval, overlap text, priority integer, max_attempts integer,
    visibility_timeout interval, expires_in interval, retry_backoff text,
    retry_factor double precision, retry_delay interval, retry_max_delay interval,
    retry_jitter numrange, group_key text, dedup_key text, headers jsonb, options jsonb);
  select min(k) into unknown from jsonb_object_keys(definition) k where not to_jsonb(given) <question mark> k;
  if unknown is not null then
    raise exception 'unknown argument of a schedule'
      using errcode = 'JQ005', detail = format('key "%s"', left(unknown, 200));
  end if;
  return schedule(
    given.name, given.queue, given.cron, given.every, coalesce(definition -> 'payload', '{}'),
    given.timezone, given.misfire, given.misfire_window, given.overlap, given.priority,
    given.max_attempts, given.visibility_timeout, given.expires_in, given.retry_backoff,
    given.retry_factor, given.retry_delay, given.retry_max_delay, given.retry_jitter,
    given.group_key, given.dedup_key, given.headers, coalesce(given.options, '{}'));
end
$$;
comment on function _schedule_from_json is 'Private: calls schedule with the arguments in a JSON object.';
end if;

create or replace function _set_run_time(subject job, wanted timestamptz)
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
  stamp constant timestamptz := _register_producer(subject.lane_id);
  due constant timestamptz := greatest(wanted, stamp);
  old_position constant timestamptz := coalesce(subject.resume_at, subject.run_at);
  lifetime interval;
  times record;
  items loose_end[];
begin
  if due = stamp and coalesce(nullif(subject.run_at, 'infinity'), subject.resume_at) <= stamp then
    return;
  end if;
  if subject.expires_at is not null then
    -- An imported job can have a deadline that neither it nor its queue has a setting for.
    lifetime := coalesce(
      subject.expires_in,
      (select q.expires_in from queue q where q.version = subject.settings),
      _fixed_interval(
        greatest(subject.expires_at - _due_before_wait(subject.id, old_position), '0')));
  end if;

  if subject.group_key is null then
    subject.resume_at := null;
  elsif subject.turn = _turn_holds_slot() or (due = stamp and old_position <= stamp) then
    subject.resume_at := old_position;
  elsif subject.run_at < 'infinity' or subject.turn = _turn_parked_group() then
    items := array[
      _cleanup_item(subject.id, subject.lane_id, null, subject.group_key, subject.awaited)];
    subject.run_at := due;
    subject.resume_at := null;
    subject.turn := _turn_queued();
    subject.awaited := null;
  end if;
  times := _make_due(subject.run_at, subject.resume_at, due);
  subject.run_at := times.run_at;
  subject.resume_at := times.resume_at;
  update job j
  set run_at = subject.run_at,
    resume_at = subject.resume_at,
    turn = subject.turn,
    awaited = subject.awaited,
    expires_at = due + lifetime
  where j.id = subject.id;

  if subject.group_key is not null then
    delete from postponed_job p
    where p.queue_id = _queue_of(subject.lane_id)
      and p.group_key = subject.group_key
      and p.run_at > stamp
      and p.job_id = subject.id;
    perform _unpark_group_jobs(items);
  end if;
  if subject.run_at < 'infinity' then
    perform _notify_if_idle(_queue_of(subject.lane_id));
  end if;
end
$$;

comment on function _set_run_time is 'Private: gives a job without a lease a new run time. The caller has locked its row.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _set_started(token bigint, started boolean)
returns bigint
language sql
immutable
return case
  when started then token + (not _has_started(token))::integer
  when (token + 1048575) >> 32 = token >> 32 then (token + 1048575) & ~1048575
  else token
end;
comment on function _set_started is 'Private: returns the lowest token, from the given one, whose _has_started is `started`.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _skip_stored_jobs()
returns bigint
language plpgsql
volatile
set search_path from current
set enable_bitmapscan = off
set jit = off
as $$
declare
  stored bigint[];
  skipped bigint[];
begin
  stored := array(
    select l.id
    from import_line l
    cross join lateral (
      select v.id from queue v where v.name = l.fields ->> 'queue' and v.current offset 0) q
    where l.id is not null and exists (
      select
      from (
        select _queue_of(j.lane_id), j.enqueued_at, j.settings, j.payload, j.headers, j.token > 0
        from job j
        where j.id = l.id
        union all
        select d.queue_id, d.enqueued_at, d.settings, d.payload, d.headers, true
        from dead_job d
        where d.id = l.id
        union all
        select d.queue_id, d.enqueued_at, d.settings, d.payload, d.headers, d.outcome = 'acked'
        from (table done_job union all table done_job_legacy) d
        where d.id = l.id and d.keep_until > _now()
        offset 0
      ) s (queue_id, enqueued_at, settings, payload, headers, ran)
      where s.queue_id = q.id
        and s.enqueued_at = (l.fields ->> 'enqueued_at')::timestamptz
        and s.settings = (l.fields ->> 'settings')::bigint
        and s.payload = l.fields -> 'payload'
        and s.headers is not distinct from l.fields -> 'headers'
        and (s.ran or l.type <> 'job'))
    union
    select r.job_id
    from import_line l
    cross join lateral (
      select v.id from queue v where v.name = l.fields ->> 'queue' and v.current offset 0) q
    cross join jsonb_to_record(l.fields) r (job_id bigint, external_id text)
    where l.type = 'external_id'
      and _external_id_holder(q.id, r.external_id) = _successor(r.job_id));
  if cardinality(stored) = 0 then
    return 0::bigint;
  end if;

  skipped := array(
    with recursive unfinished as materialized (
      select l.id from import_line l where l.type in ('job', 'dead_job')
    ), edge as materialized (
      select e.a, e.b
      from import_line l, jsonb_to_record(l.fields) r (job_id bigint, on_id bigint),
        lateral (values (r.job_id, r.on_id), (r.on_id, r.job_id)) e (a, b)
      where l.type = 'link' and e.b in (table unfinished)
    ), imported (id) as (
      (table unfinished except select unnest(stored))
      union
      select e.b from imported i join edge e on e.a = i.id
    )
    select unnest(stored)
    intersect
    select l.id from import_line l where l.type in ('job', 'dead_job', 'done_job')
    except
    table imported);
  delete from import_line l
  where l.type in ('dedup_key', 'external_id')
    and (l.fields ->> 'job_id')::bigint in (select unnest(stored));
  delete from import_line l
  where coalesce(l.id, (l.fields ->> 'job_id')::bigint) in (select unnest(skipped));
  return cardinality(skipped)::bigint;
end
$$;
comment on function _skip_stored_jobs is 'Private: removes from an import the jobs that their queue still has after a purge, and returns their number.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _slot_holders(queue_id bigint, key text, clock timestamptz)
returns bigint[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  tail constant timestamptz := _queue_tail(queue_id, clock);
begin
  return array(
    select h.id
    from job h
    where _queue_of(h.lane_id) = queue_id
      and h.group_key = key
      and h.turn = _turn_holds_slot()
      and h.run_at >= tail);
end
$$;
comment on function _slot_holders is 'Private: returns the ids of the jobs that hold a slot of a group.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _spend_budget(task text, n bigint, bytes bigint default 0)
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  before record;
begin
  if n > 0 and _budget() is not null then
    before := _budget_left(task);
    perform set_config(_setting_name('budget'), (_budget() || jsonb_build_object(
      task, jsonb_build_object('rows', greatest(before.n - n, 0), 'bytes', before.bytes - bytes),
      'spent_at', date_part('epoch', _now())))::text, true);
  end if;
end
$$;
comment on function _spend_budget is 'Private: subtracts rows and bytes from what a maintenance task has left in this call.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _spend_bytes(payload jsonb, headers jsonb)
returns boolean
language sql
volatile
return set_config(_setting_name('max_bytes'),
  (_max_bytes() - _payload_bytes(payload, headers))::text, true) is not null;
comment on function _spend_bytes is 'Private: subtracts a claimed job from _max_bytes, and returns true.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _spend_locks(n integer)
returns text
language sql
volatile
return case when _locks_left() is not null
  then set_config(_setting_name('locks_left'), (_locks_left() - n)::text, true) end;
comment on function _spend_locks is 'Private: subtracts n from _locks_left, if that is set.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _spread_clock(clock timestamptz, n integer)
returns timestamptz[]
language sql
stable
return array(
  select clock + i / 100 * interval '1 microsecond' from generate_series(0, n - 1) i order by i);
comment on function _spread_clock is 'Private: returns the time from which each of n jobs of a batch with groups counts its run time. It is `clock` for the first 100 jobs, and a microsecond later for each further 100.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _start_custom_lease(
  visibility_timeout interval,
  job_id bigint,
  old_token bigint,
  clock timestamptz
)
returns interval
language plpgsql
volatile
strict
set search_path from current
as $$
begin
  perform _record_start(
    job_id, greatest(old_token, pg_sequence_last_value('epoch') << 32) + 1, clock);
  return visibility_timeout;
end
$$;
comment on function _start_custom_lease is 'Private: records the start of an attempt whose claim has its own visibility_timeout, and returns that timeout.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _start_dead_retention(ids bigint[])
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  perform _schedule_dead_purges(ids);
  perform _add_dead_scan(
    d.queue_id, min(d.dead_at) - interval '1 microsecond', max(d.dead_at), waits => false)
  from (select x.queue_id, x.dead_at from dead_job x where x.id = any (ids) offset 0) d
  where isfinite(d.dead_at)
  group by d.queue_id;
end
$$;
comment on function _start_dead_retention is 'Private: makes sweeps apply keep_dead to jobs that died earlier and have just been imported or unblocked.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _start_of_done(ended done_job)
returns timestamptz
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  leased job;
begin
  leased.lease_until := (ended.restore_data ->> 'lease_end')::timestamptz;
  if leased.lease_until is null then
    return (ended.restore_data ->> 'started_at')::timestamptz;
  end if;
  leased.id := ended.id;
  leased.token := ended.token;
  leased.lane_id := _lane_id(ended.queue_id);
  leased.settings := ended.settings;
  leased.run_at := ended.run_at;
  leased.enqueued_at := ended.enqueued_at;
  leased.worker := ended.worker;
  leased.visibility_timeout := (ended.restore_data ->> 'visibility_timeout')::interval;
  return (select s.started_at from _attempt_start(leased) s);
end
$$;
comment on function _start_of_done is 'Private: returns the start of the attempt in which a done or cancelled job ended, or null.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _steps_digest(job_id bigint)
returns bigint
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return (
    select coalesce(bit_xor(hashtextextended(
      concat_ws(' ', s.depth, s.is_signal, extract(epoch from s.created_at), s.outcome, s.name), 0
    )), 0)
    from job_step s
    where s.job_id = _steps_digest.job_id);
end
$$;
comment on function _steps_digest is 'Private: returns a hash of a job''s steps, waits and signals, or 0 if it has none.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _store_keep_dead(job_ids bigint[], duration interval)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  perform _flag_side_rows(job_ids);
  insert into job_retention (job_id, keep_dead, sweep_at)
  select u.id, least(duration, _longest_duration()), _now() + interval '1 minute'
  from unnest(job_ids) u (id)
  group by u.id
  on conflict (job_id) do update set keep_dead = excluded.keep_dead;
end
$$;
comment on function _store_keep_dead is 'Private: gives jobs their own keep_dead.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _subscribers(topic text)
returns table (queue_id bigint, shard integer, pattern text)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  words constant text[] := string_to_array(topic, '.');
  past_end constant integer := cardinality(words) + 1;
begin
  return query
  with recursive trie (prefix, next_word) as (
    select '' collate "C", 1
    union
    select n.prefix, n.next_word
    from trie w
    cross join lateral (
      values
        (w.prefix || words[w.next_word] collate "C" || '.', w.next_word + 1),
        (w.prefix || '*.', w.next_word + 1),
        (w.prefix || '#.', w.next_word),
        (case when right(w.prefix, 2) = '#.' then w.prefix end, w.next_word + 1)
    ) n (prefix, next_word)
    where n.next_word <= past_end
      and (
        exists (
          select from subscription s
          where s.pattern || '.' >= n.prefix and s.pattern || '.' < left(n.prefix, -1) || '/'
          order by s.pattern || '.'
          offset 0)
        or exists (
          select from remote_subscription r
          where r.pattern || '.' >= n.prefix and r.pattern || '.' < left(n.prefix, -1) || '/'
          order by r.pattern || '.'
          offset 0))
  )
  select s.queue_id, s.shard, s.pattern
  from trie w
  cross join lateral (
    select x.queue_id, null::integer as shard, x.pattern
    from subscription x
    where x.pattern || '.' = w.prefix
    union all
    select null, r.shard, r.pattern from remote_subscription r where r.pattern || '.' = w.prefix
    offset 0
  ) s
  where w.next_word = past_end;
end
$$;
comment on function _subscribers is 'Private: returns the local and remote subscriptions whose pattern matches a topic.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _successor(job_id bigint)
returns bigint
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return (
    select max(x.job_id)
    from (
      select e.job_id from job_error e
      where e.failed_job_id = _successor.job_id and e.failed_job_id <> e.job_id
      offset 0
    ) x);
end
$$;
comment on function _successor is 'Private: returns the latest dead letter or replay that succeeds a job, or null. That job may have ended since.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _suspect_delay(waited interval)
returns interval
language sql
volatile
return (0.05 + 0.95 * random()) * least(greatest(waited / 4, '1 second'), '5 minutes');
comment on function _suspect_delay is 'Private: returns how long to postpone a suspect that has waited for the given time.';
end if;

create or replace function _sweep_attempt_starts(n integer)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  due constant tid[] := array(
    select s.ctid from attempt_start s
    where s.sweep_at <= clock
    order by s.sweep_at
    limit n
    for update skip locked);
begin
  if cardinality(due) = 0 then
    return false;
  end if;
  delete from attempt_start s
  where s.ctid = any (due)
    and not exists (select from _stored_job(s.job_id, clock) j where j.token = s.token offset 0);
  update attempt_start s set sweep_at = clock + interval '6 hours' where s.ctid = any (due);
  return cardinality(due) = n;
end
$$;

comment on function _sweep_attempt_starts is 'Private: checks up to n rows of attempt_start, deletes those that are not the last attempt of a stored job, and returns whether more may be due.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _sweep_group_limits(n integer)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  until constant timestamptz := clock - interval '1 minute';
  setting constant text := _setting_name('group_limits_swept');
  stored constant timestamptz := to_timestamp(nullif(current_setting(setting, true), '')::bigint);
  since constant timestamptz := case
    when stored between date_trunc('hour', until, 'UTC') and until then stored
    else '-infinity' end;
  throttles bigint;
  postponed bigint;
  settings bigint;
begin
  delete from group_throttle d where d.ctid = any (array(
    select x.ctid from group_throttle x
    where x.counted_until between since and until and isfinite(x.counted_until)
    order by x.counted_until
    limit n for update skip locked));
  get diagnostics throttles = row_count;
  delete from postponed_job d where d.ctid = any (array(
    select x.ctid from postponed_job x
    where x.run_at between since and until and isfinite(x.run_at)
    order by x.run_at
    limit n for update skip locked));
  get diagnostics postponed = row_count;
  delete from group_setting d where d.ctid = any (array(
    select x.ctid from group_setting x
    where x.group_limit is null and x.rate_limit is null and x.rate_interval is null
      and x.paused_until < clock - interval '1 hour'
    limit n for update skip locked));
  get diagnostics settings = row_count;
  if greatest(throttles, postponed, settings) = n then
    return true;
  end if;
  perform set_config(setting, floor(date_part('epoch', until))::bigint::text, false);
  return false;
end
$$;
comment on function _sweep_group_limits is 'Private: deletes up to n outdated rows each of group_throttle, postponed_job and group_setting, and returns whether more may be due.';
end if;

create or replace function _sweep_job_retentions(n integer)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  due constant tid[] := array(
    select r.ctid from job_retention r
    where r.sweep_at <= clock
    order by r.sweep_at
    limit n
    for update skip locked);
begin
  if cardinality(due) = 0 then
    return false;
  end if;
  delete from job_retention r
  where r.ctid = any (due)
    and not exists (select from _stored_job(r.job_id, clock) j where j.state <> 'acked' offset 0);
  update job_retention r set sweep_at = clock + interval '6 hours' where r.ctid = any (due);
  return cardinality(due) = n;
end
$$;

comment on function _sweep_job_retentions is 'Private: checks up to n rows of job_retention, deletes those whose job can no longer be or become dead, and returns whether more may be due.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _sweep_side_rows(n integer)
returns boolean
language plpgsql
volatile
set search_path from current
as $$
begin
  return true = any (array[
    _sweep_errors(n), _sweep_run_limits(n), _sweep_external_ids(n), _sweep_suspects(n),
    _sweep_attempt_starts(n), _sweep_job_retentions(n), _sweep_group_limits(n), _sweep_steps(n)]);
end
$$;
comment on function _sweep_side_rows is 'Private: checks up to n entries of each side table, deletes those whose job is no longer stored, and returns whether more may be due.';
end if;

create or replace function _sweep_steps(n integer)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  due tid[];
  ids bigint[];
  gone bigint[];
  more boolean;
begin
  select array_agg(x.ctid), array_agg(x.job_id) into due, ids
  from (
    select s.ctid, s.job_id from job_step s
    where s.sweep_at <= clock
    order by s.sweep_at
    limit n
    for update skip locked
  ) x;
  if due is null then
    return false;
  end if;
  gone := array(
    select distinct x.id from unnest(ids) x (id)
    where not exists (select from _stored_job(x.id, clock) offset 0));
  update job_step s
  set sweep_at = clock + greatest(least(4 * (clock - s.created_at), '24 hours'), '10 minutes')
  where s.ctid = any (due) and s.job_id <> all (gone);
  more := _delete_steps(gone, 20::bigint * n);
  return more or cardinality(due) = n;
end
$$;

comment on function _sweep_steps is 'Private: checks the steps of up to n jobs, deletes those whose job is no longer stored, and returns whether more may be due.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _sweep_suspects(n integer)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  examined constant bigint[] := array(select s.job_id from suspect s order by s.job_id limit n);
begin
  if cardinality(examined) = 0 then
    return false;
  end if;
  delete from suspect s
  where s.job_id = any (array(
    select e.job_id
    from suspect e
    where e.job_id = any (examined)
      and not exists (select from job j where j.id = e.job_id offset 0)
    order by e.job_id
    for update skip locked));
  return found and cardinality(examined) = n;
end
$$;
comment on function _sweep_suspects is 'Private: checks the first n rows of suspect and deletes those of ended jobs. It returns whether more may be left.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _sweep_whole_queue(
  queue_id bigint,
  n integer,
  out recovered bigint,
  out exhausted bigint,
  out late bigint,
  out purged bigint,
  out stranded bigint
)
language plpgsql
volatile
set search_path from current
as $$
begin
  perform _restore_queue_lanes(queue_id);
  perform _spend_budget('lanes', _remove_drained_lanes(queue_id, (_budget_left('lanes')).n));
  perform _advance_watermarks(queue_id);
  select s.recovered, s.exhausted, s.late, s.purged, s.stranded
  into recovered, exhausted, late, purged, stranded
  from _sweep_queue(queue_id, n, whole => true) s;
end
$$;
comment on function _sweep_whole_queue is 'Private: runs the steps that sweep and sweep_queue share for one queue, and returns the counts of _sweep_queue.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _take_new_external_id(queue_id bigint, external_id text)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  id bigint;
begin
  perform from job_external_id x
  where x.external_id = external_id collate "C" and x.queue_id = queue_id and x.number = 1;
  if found then
    return null;
  end if;
  insert into job_external_id as x (queue_id, job_id, number, sweep_at, created_at, external_id)
  values (queue_id, _next_job_id(), 1, _now() + interval '1 minute', _now(), external_id)
  on conflict do nothing
  returning x.job_id into id;
  return id;
end
$$;
comment on function _take_new_external_id is 'Private: assigns an external id that has no row to a new job id and returns that id. Otherwise returns null; the caller then uses _reserve_external_id.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _tombstone()
returns integer
language sql
immutable
return 0;
comment on function _tombstone is 'Private: returns link.job_id for a row that only records that on_id has failed.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _unpark_batch()
returns integer
language sql
immutable
return 1000;
comment on function _unpark_batch is 'Private: the number of a job''s dependents that one row of passed_over covers.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _unpark_deferred_dependents(queue_id bigint, n integer)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  allowed integer := least(n, (_budget_left('dependents')).n);
  batch record;
  unparked bigint;
  processed bigint := 0::bigint;
begin
  for batch in
    select p.ctid, p.job_id, p.group_key::bigint as first_id
    from passed_over p
    where p.queue_id = _unpark_deferred_dependents.queue_id and p.job_id is not null
    order by 2, 3
    limit allowed
    for update skip locked
  loop
    delete from passed_over p where p.ctid = batch.ctid;
    unparked := _unpark_waiting_jobs(
      array(
        select w.job_id
        from (
          select l.job_id from link l
          where l.on_id = batch.job_id and l.on_id > 0 and l.job_id >= coalesce(batch.first_id, 1)
          order by l.on_id, l.job_id
          limit case when batch.first_id is not null then _unpark_batch() end
        ) w
        where (select _queue_of(j.lane_id) from job j where j.id = w.job_id) = queue_id
        order by w.job_id),
      array[batch.job_id], allowed);
    perform _spend_budget('dependents', unparked);
    processed := processed + 1;
    allowed := allowed - unparked::integer;
    exit when allowed = 0;
  end loop;
  return processed;
end
$$;
comment on function _unpark_deferred_dependents is 'Private: processes up to n of a queue''s rows of passed_over that name an ended job, and returns their number.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _unpark_waiting_jobs(waiting bigint[], ended bigint[], n integer)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set enable_hashjoin = off
set enable_mergejoin = off
set jit = off
as $$
declare
  ids constant bigint[] := array(
    select j.id
    from job j
    where j.id = any (waiting) and j.waits_for = any (ended)
    order by j.id
    limit n
    for no key update skip locked);
  stamp timestamptz;
  deferred_queues bigint[];
begin
  if cardinality(ids) > 0 then
    stamp := _register_job_lanes(ids);
    update job j
    set run_at = greatest(j.resume_at, stamp),
      resume_at = null,
      turn = _turn_unparked(),
      awaited = j.awaited or j.group_key is not null,
      waits_for = null,
      children = null
    where j.id = any (ids);
  end if;
  if cardinality(ids) < cardinality(waiting) then
    with deferred as (
      insert into passed_over (queue_id, job_id, group_key)
      select _queue_of(j.lane_id), j.waits_for, min(j.id)::text
      from job j
      where j.id = any (waiting) and j.waits_for = any (ended)
      group by 1, 2, (width_bucket(j.id, waiting) - 1) / _unpark_batch()
      returning queue_id
    )
    select array_agg(distinct d.queue_id) into deferred_queues from deferred d;
    perform _notify_if_idle(q.id) from unnest(deferred_queues) q (id) where cardinality(ids) = n;
  end if;
  perform _notify_job_queues(waiting);
  return cardinality(ids)::bigint;
end
$$;
comment on function _unpark_waiting_jobs is 'Private: unparks up to n of the waiting jobs that are parked or held on an ended job, defers the others, and returns the number unparked. waiting must ascend.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function _waiting_groups(queue_id bigint, clock timestamptz)
returns setof text
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return query
  with recursive held (key, idx) as (
    select '' collate "C", 0
    union all
    select x.group_key, h.idx + 1
    from held h
    cross join lateral (
      select p.group_key from postponed_job p
      where p.queue_id = _waiting_groups.queue_id and p.group_key > h.key
      order by p.group_key
      limit 1
    ) x
    where h.idx < 10000
  )
  select h.key from held h where h.idx > 0
  union
  select due.group_key
  from (
    select distinct i.id from lane i
    where i.id between _first_lane(queue_id) and _last_lane(queue_id)
  ) l
  left join _watermark(l.id) m on m.tail <= clock
  cross join lateral (
    select j.group_key from job j
    where j.lane_id = l.id
      and j.lane_id > 0
      and j.run_at between coalesce(m.tail, '-infinity') and clock
    order by j.run_at, j.id
    limit 1000
  ) due
  where due.group_key is not null;
end
$$;
comment on function _waiting_groups is 'Private: returns the keys of the groups whose jobs may be waiting for a pause or a rate.';
end if;

create or replace function _wake_groups(target queue, key text)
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
  old_key constant bigint := _limits_lock_key_0003(target.id);
  clock timestamptz;
  woke boolean;
begin
  -- test point: wake groups lock
  perform pg_advisory_xact_lock(_group_limits_lock_key(target.id));
  -- Wait for claims of release 0003 that have postponed jobs. Only they keep the old key shared.
  if not _lock_is_free(old_key) and _lock_is_shareable(old_key) then
    perform pg_advisory_lock(old_key), pg_advisory_unlock(old_key);
  end if;
  clock := _now();
  woke := _wake_postponed_jobs(target.id, key, clock);
  if key is null then
    perform _defer_group_unparks(target);
  elsif _free_slots(target, key) > 0
    -- A held group that was full has no postponed job. A claim must meet it to postpone one.
    or not woke and (select l.held_until is not null from _group_limits(target, key, clock) l)
  then
    perform _unpark_group_jobs(array[_slot_item(target.id, key)]);
  end if;
  perform _notify_if_idle(target.id);
end
$$;

comment on function _wake_groups is 'Private: lets the postponed and parked jobs of a group continue after a change of limits. If `key` is null, it does so for all groups of the queue.';

create or replace function _wake_job(job_id bigint)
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
  lane bigint;
  stamp timestamptz;
begin
  select j.lane_id into lane
  from job j where j.id = job_id and j.lease_until is null
  for no key update;
  if found then
    stamp := _register_producer(lane);
    update job j
    set (run_at, resume_at) = (select * from _make_due(j.run_at, j.resume_at, stamp))
    where j.id = job_id and coalesce(nullif(j.run_at, 'infinity'), j.resume_at) > stamp;
    perform _notify_if_idle(_queue_of(lane));
  end if;
end
$$;

comment on function _wake_job is 'Private: makes a job without a lease due now. A job that is suspended or waits for another job stays so, and is due when that ends.';

if current_setting('pgq_install.committed') = '0003' then
create or replace function _within_lock_share(queue text, n integer, shares integer)
returns integer
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  share constant integer := greatest(_locks_left() / shares, 1);
begin
  if n <= share then
    return n;
  end if;
  perform
  from queue q
  where q.name = _within_lock_share.queue collate "C"
    and q.current
    and exists (
      select from lane l
      where l.id between _first_lane(q.id) and _last_lane(q.id) and l.ordered
      offset 0);
  return case when found then share else n end;
end
$$;
comment on function _within_lock_share is 'Private: returns n, reduced so that a claim from a queue with groups takes only one of several equal shares of _locks_left.';
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function count_matching_by_error(filter jsonb, bound integer default 1000)
returns table (
  origin text,
  dead_letter_queue text,
  reason text,
  pattern text,
  count bigint,
  first_dead_at timestamptz,
  last_dead_at timestamptz,
  job_id bigint,
  exact boolean
)
language plpgsql
stable
security definer
set search_path from current
as $$
begin
  return query select * from _count_by_error(filter, bound);
end
$$;
comment on function count_matching_by_error is $comment$
Counts the dead jobs that match a filter by their last error.

Returns rows like those of `count_dead_by_error`.

Arguments:
  filter: A JSON object, as in `find_jobs`. The key `queue` selects an origin or a dead-letter
    queue.
  bound: As in `count_dead_by_error`. It limits the jobs that are read, whether or not they match.

Errors: JQ001, JQ005, 22023.

Example:
  select pgq_sql.dead_letter_job(job_id => 2, error => 'no user 42');
  select pattern, count from pgq_sql.count_matching_by_error('{"error_has": "no user"}');
  -- no user # | 1
$comment$;
end if;

create or replace function declare_schedules(
  application text,
  schedules jsonb[],
  queues text[] default null,
  prune boolean default false,
  force boolean default false
)
returns table (name text, outcome text)
language plpgsql
volatile
security definer
set search_path from current
as $$
#variable_conflict use_variable
declare
  by_default boolean := starts_with(application collate "C", 'default:');
  earlier_digest bytea;
  own text[];
  names text[];
  digest bytea;
  outline bytea;
  in_force boolean;
  clock timestamptz;
  replaced_at timestamptz;
  refused boolean;
  changed text[] := array[]::text[];
  item record;
  pruned schedule;
begin
  perform _check_caller('declare_schedules');
  perform _require_read_committed('declare_schedules');
  if by_default then
    application := substr(application, length('default:') + 1);
  end if;
  if not coalesce(octet_length(application) between 1 and 200, false) then
    raise exception 'application must have 1 to 200 bytes' using errcode = '22023';
  end if;
  if schedules is null or cardinality(queues) = 0 then
    raise exception 'schedules must not be null, and queues must not be empty'
      using errcode = '22023';
  end if;
  names := array(select d ->> 'name' from unnest(schedules) d);
  if cardinality(names) <> (select count(distinct n collate "C") from unnest(names) n) then
    raise exception 'each schedule must be an object with a name of its own'
      using errcode = '22023';
  end if;
  digest := _json_digest(jsonb_build_array(
    (select jsonb_object_agg(d ->> 'name', d) from unnest(schedules) d),
    array(select q from unnest(queues) q order by q collate "C")));
  outline := _json_digest(jsonb_build_array(
    (select jsonb_object_agg(d ->> 'name', d - 'payload' - 'headers') from unnest(schedules) d),
    array(select q from unnest(queues) q order by q collate "C")));

  lock table schedule_declaration in share row exclusive mode;
  clock := _now();
  in_force := exists (
    select from schedule_declaration d
    where d.application = application collate "C" and d.outline = outline
      and d.replaced_at is null);
  select max(d.replaced_at) into replaced_at
  from schedule_declaration d
  where d.application = application collate "C" and d.outline = outline
    and (d.digest = digest or not in_force);
  refused := coalesce(replaced_at > clock - _rollout_period() and force is not true, false);
  if by_default and prune and names = '{}' then
    select count(*) > 1 into by_default
    from schedule_declaration d
    where d.application = application collate "C" and d.replaced_at is null
      and d.schedules <> '{}' and coalesce(d.queues && queues collate "C", true);
  end if;
  if by_default then
    select e.digest, e.schedules into earlier_digest, own
    from _earlier_version(application, queues, names) e;
  end if;

  for item in
    select n.schedule, n.definition, o.digest as declared, s.name is not null as present,
      s.changed_at <> o.changed_at and o.state <> 'pruned' as overwritten
    from (
      select (d ->> 'name') collate "C", d from unnest(schedules) d
      union all
      select o.schedule, null
      from schedule_owner o
      join schedule s on s.name = o.schedule and s.changed_at = o.changed_at
      where o.application = application collate "C"
        and coalesce(o.queues && queues collate "C", true)
        and (not by_default or o.schedule = any (own collate "C"))
        and o.state <> 'pruned'
        and o.schedule <> all (names collate "C")
    ) n (schedule, definition)
    left join schedule_owner o on o.schedule = n.schedule
    left join schedule s on s.name = n.schedule
    order by n.schedule
  loop
    name := item.schedule;
    if refused then
      outcome := case when item.present and item.declared = _json_digest(item.definition)
        then 'unchanged' else 'refused' end;
    elsif item.definition is not null then
      outcome := case
        when not _schedule_from_json(item.definition) then 'unchanged'
        when replaced_at is not null then 'reverted'
        when not item.present then 'created'
        when item.overwritten then 'overwritten'
        when in_force then 'payload updated'
        else 'updated' end;
      insert into schedule_owner
      select s.name, application, queues, _json_digest(item.definition), 'declared', s.changed_at
      from schedule s where s.name = item.schedule
      on conflict (schedule) do update
      set (application, queues, digest, state, changed_at) = (
        excluded.application, excluded.queues, excluded.digest, excluded.state, excluded.changed_at)
      where schedule_owner is distinct from excluded;
    elsif prune then
      -- A direct call may have replaced the schedule while this one waited for an earlier row.
      delete from schedule s using schedule_owner o
      where s.name = item.schedule and o.schedule = s.name and o.changed_at = s.changed_at
      returning s.* into pruned;
      continue when not found;
      insert into pruned_pause select pruned.name, pruned.queue where pruned.paused
      on conflict on constraint pruned_pause_pkey do update set queue = excluded.queue;
      delete from schedule_option o where o.schedule = item.schedule;
      update schedule_owner o set state = 'pruned', changed_at = clock
      where o.schedule = item.schedule;
      outcome := 'pruned';
    else
      update schedule_owner o set state = 'undeclared'
      where o.schedule = item.schedule and o.state = 'declared';
      outcome := 'undeclared';
    end if;
    if outcome not in ('unchanged', 'undeclared') then
      changed := changed || name;
    end if;
    return next;
  end loop;

  if refused then
    update schedule_declaration d set refused_at = clock
    where d.application = application collate "C" and d.outline = outline
      and d.replaced_at = replaced_at and changed <> '{}';
    return;
  end if;
  update schedule_declaration d set refused_at = null
  where d.application = application collate "C" and d.outline = outline
    and d.refused_at is not null and not in_force;
  -- A list under another name is also replaced if one of its schedules has changed. The name of an
  -- application may differ between two versions of its code.
  update schedule_declaration d set replaced_at = clock
  where d.replaced_at is null
    and (d.application, d.digest) <> (application collate "C", digest)
    and (d.schedules && changed collate "C"
      or d.application = application collate "C"
        and coalesce(d.queues && queues collate "C", true)
        and (not by_default or d.digest = earlier_digest or d.schedules = '{}' and names <> '{}'));
  insert into schedule_declaration as d values (application, digest, outline, queues, names)
  on conflict on constraint schedule_declaration_pkey do update
  set replaced_at = null, refused_at = null
  where d.replaced_at is not null;
  -- _earlier_version needs the old list to find the service of an undeclared schedule.
  delete from schedule_declaration d
  where d.replaced_at < clock - interval '30 days'
    and not exists (
      select from schedule_owner o
      where o.schedule = any (d.schedules) and o.application = d.application
        and o.state = 'undeclared');
  delete from schedule_owner o
  where o.state = 'pruned' and o.changed_at < clock - interval '30 days';
end
$$;

comment on function declare_schedules is $comment$
Creates or updates all schedules of an application, and finds those that it no longer lists.

Returns one row per schedule, in name order, with one of these outcomes:

- `created`, `updated`, `unchanged`: The schedule is as declared.
- `payload updated`: The list differs from the one in force only in payloads or headers.
- `overwritten`: A direct call of `schedule` had changed the schedule, and it is now as declared.
- `undeclared`: The application declared the schedule earlier but no longer lists it.
- `pruned`: The schedule is no longer listed, and was deleted because of `prune`. If it was paused,
  it is paused when it is created again.
- `refused`: The schedule differs from the list, but another list replaced this one less than an
  hour ago. The call changes no schedule.
- `reverted`: A replaced list applies again, after that hour or with `force`.

Other payloads or headers do not make a replaced list new.

Arguments:
  application: The name of the application, 1 to 200 bytes. Put `default:` before a name that
    unrelated services may also use. Two lists then belong to one application only if they have a
    schedule name in common. An empty list prunes only if a single application uses that name.
  schedules: One JSON object per schedule, whose keys are the arguments of `schedule`. The names
    must be distinct.
  queues: The queues of the application, or null. Applications with the same name are distinct if
    both pass `queues` and have none in common. The array must not be empty.
  prune: Whether to delete the schedules that are no longer listed.
  force: Whether to apply a list that was replaced less than an hour ago.

Errors: JQ001, JQ005, JQ007, 22023; 25001 above READ COMMITTED.

Example:
  select name, outcome
  from pgq_sql.declare_schedules(
    'shop', array['{"name": "digest", "queue": "emails", "cron": "@daily"}'::jsonb]);
  -- digest | created
$comment$;

if current_setting('pgq_install.committed') = '0003' then
create or replace function get_keep_dead(job_id bigint)
returns interval
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
begin
  if job_id is null then
    raise exception 'job_id must not be null' using errcode = '22023';
  end if;
  return _own_keep_dead(job_id, coalesce(
    (select j.redrives from job j where j.id = get_keep_dead.job_id),
    (select d.redrives from dead_job d where d.id = get_keep_dead.job_id),
    (select d.redrives from done_job d
      where d.id = get_keep_dead.job_id and d.outcome = 'cancelled' and d.keep_until > clock
      limit 1)));
end
$$;
comment on function get_keep_dead is $comment$
Returns the option `keep_dead` of a live, dead or cancelled job.

The longest duration, 9007199254740 ms, means forever. Returns null if the queue's setting applies,
and for a job that is done or no longer stored.

Arguments:
  job_id: The job to look up.

Errors: 22023.

Example:
  select job_id from pgq_sql.enqueue('emails', options => '{"keep_dead": "1 hour"}');
  -- 5
  select pgq_sql.get_keep_dead(job_id => 5);
  -- 01:00:00
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function get_progress(job_id bigint)
returns jsonb
language plpgsql
stable
security definer
set search_path from current
as $$
begin
  return (select j.progress from get_job(job_id) j);
end
$$;
comment on function get_progress is $comment$
Returns the progress that `heartbeat` last stored for a job, in any attempt.

Returns null if there is none or the job does not exist.

Arguments:
  job_id: A live, dead or retained job.

Errors: 22023.

Example:
  select pgq_sql.heartbeat(job_id => 1, token => 1, progress => '{"sent": 40}');
  select pgq_sql.get_progress(job_id => 1);
  -- {"sent": 40}
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function get_started_at(job_id bigint)
returns timestamptz
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
begin
  if job_id is null then
    raise exception 'job_id must not be null' using errcode = '22023';
  end if;
  return coalesce(
    (select s.started_at from job j, _attempt_start(j) s where j.id = get_started_at.job_id),
    (select (
        select s.started_at from attempt_start s where s.job_id = d.id and s.token = d.token)
      from dead_job d where d.id = get_started_at.job_id and d.worker is not null),
    (select _start_of_done(d)
      from done_job d where d.id = get_started_at.job_id and d.keep_until > clock limit 1));
end
$$;
comment on function get_started_at is $comment$
Returns when the current or last attempt of a job started.

This is the time of the claim that started the current attempt, or the attempt in which a dead, done
or cancelled job ended. Returns null if the job is waiting for an attempt, ended while it was
waiting, or is no longer stored.

Also returns null if the time is unknown, as it is for a popped job and for an imported or moved
dead job. It may be unknown in a queue where claims pass their own `visibility_timeout`, and for a
job that was due before the upgrade to release 0003 or up to a minute after it.

Arguments:
  job_id: The job to look up.

Errors: 22023.

Example:
  select clock_timestamp() - pgq_sql.get_started_at(job_id => 1) as running_for;
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function get_steps(job_id bigint)
returns table (
  kind text,
  name text,
  outcome text,
  value jsonb,
  signal text,
  deadline timestamptz,
  created_at timestamptz,
  ended_at timestamptz
)
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
begin
  if get_steps.job_id is null then
    raise exception 'job_id must not be null' using errcode = '22023';
  end if;
  return query
  select case when s.is_signal then 'signal' when s.signal is null then 'step' else 'wait' end,
    s.name collate "default",
    coalesce(
      s.outcome,
      case when s.is_signal then 'stored' when s.signal is null then 'saved' else 'waiting' end),
    case when s.outcome = 'signalled' then (
      select x.value from job_step x
      where x.job_id = s.job_id and x.depth = 0 and x.is_signal and x.name = s.signal)
      else s.value end,
    s.signal collate "default", s.deadline, s.created_at, s.ended_at
  from job_step s
  where s.job_id = get_steps.job_id
    and s.depth = 0
    and (exists (select from job j where j.id = get_steps.job_id)
      or exists (select from dead_job d where d.id = get_steps.job_id)
      or exists (select from done_job d where d.id = get_steps.job_id and d.keep_until > _now()))
  order by s.created_at, s.name;
end
$$;
comment on function get_steps is $comment$
Returns the steps, waits and signals of a job, oldest first.

`outcome` depends on `kind`:

* A `step` is `saved`.
* A `wait` is `waiting`, `signalled` or `timed out`. A signalled wait has the `value` of its signal.
* A `signal` is `stored` or `delivered`.

The columns `signal` and `deadline` are set only for a wait. `ended_at` is set once a wait has ended
or a signal is delivered. Of several signals, `signal` is the one that ended the wait, or else the
first. `get_waits` lists them all.

Arguments:
  job_id: A live, dead or done job.

Errors: 22023.

Example:
  select pgq_sql.save_step(job_id => 1, token => 1, name => 'render', value => '"Hello"');
  select kind, name, outcome, value from pgq_sql.get_steps(job_id => 1);
  -- step | render | saved | "Hello"
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function job_moved_to(job_id bigint)
returns integer
language plpgsql
stable
security definer
set search_path from current
as $$
begin
  return (
    select m.shard from moved_jobs m
    where job_id between m.first_id and m.last_id and job_id = any (m.job_ids)
    limit 1);
end
$$;
comment on function job_moved_to is $comment$
Returns the number of the shard to which `pgq router move` has moved a job.

Returns null if the job has not been moved. The job has a new id on that shard. The old shard keeps
this record for at least 30 days.

Arguments:
  job_id: The id that the job had on this shard.

Example:
  select pgq_sql.job_moved_to(job_id => 2);
  -- null
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function pause_group(
  queue text,
  group_key text,
  until timestamptz default null,
  duration interval default null
)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
as $$
#variable_conflict use_column
declare
  target constant queue := _find_queue(queue);
  clock constant timestamptz := _now();
begin
  perform _require_group_key(pause_group.group_key);
  perform _check_duration('duration', duration);
  if until is not null and duration is not null then
    raise exception 'until and duration cannot both be given' using errcode = '22023';
  elsif until <> 'infinity' and not _is_valid_run_at(until, clock) then
    raise exception 'until is out of range'
      using errcode = '22023',
        detail = format('until = %s', until),
        hint = 'It must be infinity, or a finite time at most 9007199254740 ms from now.';
  end if;
  until := coalesce(until, clock + _fixed_interval(duration), 'infinity');
  insert into group_setting as s (queue_id, group_key, paused_until)
  select target.id, pause_group.group_key, until
  where until > clock
  on conflict (queue_id, group_key) do update set paused_until = excluded.paused_until
  where s.paused_until is null or s.paused_until < excluded.paused_until;
  return found;
end
$$;
comment on function pause_group is $comment$
Pauses one group, so that claims return none of its jobs.

Pass at most one of `until` and `duration`. Without either, the pause lasts until `resume_group`.
The call never shortens an existing pause. Running jobs and `enqueue` are not affected.

Returns false if the group was already paused for at least as long, or if `until` has passed.

Arguments:
  queue: The name of the queue.
  group_key: The group, 1 to 1000 bytes. It need not have jobs.
  until: When the pause ends: at most 9007199254740 ms from now, or `infinity`.
  duration: How long the pause lasts, 0 to 9007199254740 ms.

Errors: JQ001, 22023.

Example:
  select pgq_sql.pause_group('emails', 'customer-7', duration => '10 min');
  -- t
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function reschedule(
  job_id bigint,
  run_at timestamptz default null,
  delay interval default null
)
returns text
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  wanted timestamptz;
  subject job;
  state text;
begin
  perform _check_caller('reschedule');
  wanted := _new_run_time(run_at, delay);
  perform _apply_job_replacement(job_id);
  loop
    select j.* into subject
    from job j where j.id = reschedule.job_id and j.lease_until is null
    for no key update;
    if found then
      perform _set_run_time(subject, wanted);
      return 'rescheduled';
    end if;
    state := _job_state(job_id);
    exit when state in ('running', 'gone');
  end loop;
  return state;
end
$$;
comment on function reschedule is $comment$
Changes the run time of a job that is not running.

Pass exactly one of `run_at` and `delay`. The job's `expires_in` counts from the new time. A job
that is suspended or waits for another job stays so. A job that holds a slot of its group keeps it;
any other joins its group at the new time.

Returns `rescheduled`, `running` or `gone`. A job with an expired lease counts as running until it
is swept.

Arguments:
  job_id: The job to change.
  run_at: The new run time. A past time means now, and does not change a job that is already due.
  delay: The new run time as an interval from now, 0 to 9007199254740 ms.

Errors: 22023.

Example:
  select pgq_sql.reschedule(job_id => 2, delay => '1 hour');
  -- rescheduled
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function reserve_sweep(every interval default '1 minute')
returns interval
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  started constant bigint := (select s.last_value from last_sweep s);
  elapsed constant interval := _now() - to_timestamp(started / 1000.0);
begin
  if (every > interval '0') is not true then
    raise exception 'every is % but must be positive', coalesce(every::text, 'null')
      using errcode = '22023';
  end if;
  if started > 0 and elapsed >= interval '0' and elapsed < every then
    return every - elapsed;
  end if;
  if not pg_try_advisory_xact_lock(hashint8extended(started, 'last_sweep'::regclass::bigint)) then
    return every;
  end if;
  if started <> (select s.last_value from last_sweep s) then
    return every;
  end if;
  perform _record_sweep();
  return interval '0';
end
$$;
comment on function reserve_sweep is $comment$
Lets workers take turns to call `sweep`.

Returns zero if the caller should call `sweep` now, because no sweep was started or reserved within
`every`, or the last one left work undone. Otherwise returns the time after which to call again.
Only one caller gets each turn, and a rollback does not return it.

Arguments:
  every: The interval between sweeps. It must be positive, and not null.

Errors: 22023.

Example:
  select pgq_sql.reserve_sweep(every => '1 minute');
$comment$;
end if;

create or replace function resume_group(queue text, group_key text)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  target queue;
begin
  perform _check_caller('resume_group');
  perform _require_read_committed('resume_group');
  target := _find_queue(queue);
  perform _require_group_key(group_key);
  perform pg_advisory_xact_lock(_group_limits_lock_key(target.id));
  -- The call may have waited for a change of the queue's limits.
  target := _find_queue(queue);
  update group_setting s
  set paused_until = _now()
  where s.queue_id = target.id
    and s.group_key = resume_group.group_key collate "C"
    and s.paused_until > _now();
  if not found then
    return false;
  end if;
  perform _wake_groups(target, group_key);
  return true;
end
$$;

comment on function resume_group is $comment$
Ends the pause of a group and notifies idle consumers.

Returns false if the group was not paused.

Arguments:
  queue: The name of the queue.
  group_key: The group to resume.

Errors: JQ001, 22023; 25001 above READ COMMITTED.

Example:
  select pgq_sql.pause_group('emails', 'customer-7');
  select pgq_sql.resume_group('emails', 'customer-7');
  -- t
$comment$;

create or replace function retry_window(queue text)
returns table (shortest interval, mean interval, longest interval)
language plpgsql
stable
security definer
set search_path from current
as $$
declare
  target constant queue := _find_queue(retry_window.queue);
  retries constant integer := target.max_attempts - 1;
  low constant double precision := lower(target.retry_jitter)::double precision;
  high constant double precision := upper(target.retry_jitter)::double precision;
  ceiling constant double precision := least(date_part('epoch', target.expires_in), 9007199254.74);
  cap constant interval := _max_retry_delay(null, null, target);
  last_delay constant interval := _backoff(
    greatest(retries, 1), target.retry_backoff, target.retry_factor, target.retry_delay, cap,
    '[1,1]');
  counted integer := 0;
  step integer;
  delay interval;
  seconds double precision := 0::double precision;
begin
  while counted < retries loop
    step := least(greatest(counted / 500, 1), retries - counted);
    delay := _backoff(
      counted + (step + 1) / 2, target.retry_backoff, target.retry_factor, target.retry_delay,
      cap, '[1,1]');
    if delay = last_delay then
      step := retries - counted;
    end if;
    seconds := seconds + step * date_part('epoch', delay);
    counted := counted + step;
  end loop;
  return query
  select make_interval(secs => least(seconds * low, ceiling)),
    make_interval(secs => least(seconds * (low + high) / 2, ceiling)),
    make_interval(secs => least(seconds * high, ceiling));
end
$$;

comment on function retry_window is $comment$
Returns how long a queue keeps retrying a job that always fails.

This is the time from the first attempt to the job's death, if every attempt starts when it is due
and fails at once. The row has the sum of the retry delays under the queue's current settings, with
the lowest, the mean and the highest jitter.

Each value is limited to `expires_in` and to 9007199254740 ms. Above 1000 attempts, the sum is
accurate to 1%.

Arguments:
  queue: The name of the queue.

Errors: JQ001, 22023.

Example:
  select shortest, mean, longest from pgq_sql.retry_window('emails');
  -- 00:00:06 | 00:00:07.5 | 00:00:09
$comment$;

if current_setting('pgq_install.committed') = '0003' then
create or replace function run_schedule(name text, out job_id bigint, out outcome text)
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  target schedule;
  tick timestamptz;
begin
  perform _check_caller('run_schedule');
  target := _find_schedule(name);
  if target.overlap = 'skip' and exists (select from job j where j.id = target.last_job_id) then
    job_id := target.last_job_id;
    outcome := 'overlap';
    return;
  end if;
  tick := _now();
  select e.job_id, e.outcome into job_id, outcome from _enqueue_tick(target, tick) e;
  if outcome <> 'existing' then
    update schedule s set last_run_at = greatest(s.last_run_at, tick), last_job_id = job_id
    where s.name = target.name;
  end if;
end
$$;
comment on function run_schedule is $comment$
Enqueues the job of a schedule now, even if the schedule is paused.

The next tick does not move. The new job becomes the schedule's last job.

Returns `job_id` and the outcome of `enqueue`. If the schedule's `overlap` is `skip` and its
previous job is unfinished, returns that job and the outcome `overlap` instead.

Arguments:
  name: The name of an existing schedule.

Errors: JQ001, JQ007, 22023.

Example:
  select pgq_sql.schedule('digest', 'emails', cron => '@daily');
  select outcome from pgq_sql.run_schedule('digest');
  -- inserted
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function save_step(
  job_id bigint,
  token bigint,
  name text,
  inout value jsonb default null,
  out outcome text
)
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  stored job_step;
begin
  if job_id is null or token is null then
    raise exception 'job_id and token must not be null' using errcode = '22023';
  end if;
  perform _check_step_name('name', name);
  perform from job j
  -- test point: step lease check
  where j.id = job_id and j.token = token and j.lease_until > _now()
  for key share;
  if not found then
    outcome := _lost_or_gone(job_id);
    value := null;
    return;
  end if;
  value := coalesce(value, 'null');
  if _insert_step(job_id, false, name, value) then
    outcome := 'saved';
    return;
  end if;
  select * into stored from job_step s
  where s.job_id = job_id and s.depth = 0 and not s.is_signal and s.name = name collate "C";
  if stored.signal is not null then
    raise exception 'the name of the step belongs to a wait'
      using errcode = 'JQ004', detail = format('job %s, name "%s"', job_id, name);
  end if;
  outcome := 'existing';
  value := stored.value;
end
$$;
comment on function save_step is $comment$
Stores the result of a named step of a running job.

The first write wins. Returns the stored value and an outcome: `saved`, `existing`, or `lost` or
`gone` as in `ack`. Only `saved` changes anything. To make other writes happen exactly once, make
them in the same transaction, and roll it back unless the outcome is `saved`.

A job has at most 1000 steps and waits, with 16 MiB in all.

Arguments:
  job_id: The job, as `claim` returned it.
  token: The token of the lease, as `claim` returned it.
  name: The name of the step, 1 to 200 bytes. It must differ from the names of the job's waits.
  value: Any JSON value of up to 1 MiB. Null is stored as JSON null.

Errors: 22023, JQ004 (the name belongs to a wait), JQ007, JQ008.

Example:
  select * from pgq_sql.save_step(job_id => 1, token => 1, name => 'charge', value => '"ch_1"');
  -- "ch_1" | saved
  select * from pgq_sql.save_step(job_id => 1, token => 1, name => 'charge', value => '"ch_2"');
  -- "ch_1" | existing
$comment$;
end if;

create or replace function set_group_limits(
  queue text,
  group_key text,
  group_limit integer default null,
  rate_limit integer default null,
  rate_interval interval default null
)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
as $$
#variable_conflict use_column
declare
  target queue;
  given group_setting;
begin
  perform _check_caller('set_group_limits');
  perform _require_read_committed('set_group_limits');
  target := _lock_limits(queue, lifting => true);
  perform _require_group_key(group_key);
  perform _check_group_limit('group_limit', group_limit, 10000);
  perform _check_group_limit('rate_limit', rate_limit, 1000000);
  perform _check_lease('rate_interval', rate_interval);
  if group_limit > 1 and _policy_serializes(target.policy) then
    raise exception 'group_limit must be 1 with queue policy "%"', target.policy
      using errcode = '22023', detail = format('group_limit = %s', group_limit);
  end if;
  given := row(
    target.id, group_key, group_limit, rate_limit, _fixed_interval(rate_interval),
    null::timestamptz);

  if num_nonnulls(group_limit, rate_limit, rate_interval) = 0 then
    update group_setting s
    set group_limit = null, rate_limit = null, rate_interval = null,
      paused_until = greatest(s.paused_until, _now())
    where s.queue_id = given.queue_id
      and s.group_key = given.group_key
      and num_nonnulls(s.group_limit, s.rate_limit, s.rate_interval) > 0;
  else
    insert into group_setting as s values (given.*)
    on conflict (queue_id, group_key) do update
    set group_limit = excluded.group_limit, rate_limit = excluded.rate_limit,
      rate_interval = excluded.rate_interval
    where (s.group_limit, s.rate_limit, s.rate_interval)
      is distinct from (excluded.group_limit, excluded.rate_limit, excluded.rate_interval);
  end if;
  if not found then
    return false;
  end if;
  perform _wake_groups(target, group_key);
  return true;
end
$$;

comment on function set_group_limits is $comment$
Replaces the limits of one group.

A call without limits removes those of the group. A pause is not affected. Returns whether anything
changed.

Arguments:
  queue: The name of the queue.
  group_key: The group, 1 to 1000 bytes.
  group_limit: The maximum number of running jobs, 1 to 10000 or `unlimited()`. Null means the
    queue's `group_limit`.
  rate_limit: The maximum number of attempts that start in any `rate_interval`, 1 to 1000000 or
    `unlimited()`. Null means the queue's `group_rate_limit`.
  rate_interval: The window of `rate_limit`, at least 1 ms. Null means the queue's
    `group_rate_interval`.

Errors: JQ001, 22023; 25001 above READ COMMITTED.

Example:
  select pgq_sql.set_group_limits(
    'emails', 'customer-7', group_limit => 5, rate_limit => 100, rate_interval => '1 min');
  -- t
$comment$;

if current_setting('pgq_install.committed') = '0003' then
create or replace function set_remote_subscriptions(shard integer, patterns text[])
returns void
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  perform _check_caller('set_remote_subscriptions');
  if shard is null or patterns is null then
    raise exception 'shard and patterns must not be null' using errcode = '22023';
  elsif shard not between 0 and 127 then
    raise exception 'shard must be between 0 and 127'
      using errcode = '22023', detail = format('shard = %s', shard);
  end if;
  perform _check_pattern(p) from unnest(patterns) p;
  delete from remote_subscription r
  where r.shard = set_remote_subscriptions.shard and r.pattern <> all (patterns);
  insert into remote_subscription (shard, pattern)
  select set_remote_subscriptions.shard, p from unnest(patterns) p order by p
  on conflict do nothing;
end
$$;
comment on function set_remote_subscriptions is $comment$
Replaces the list of patterns to which the queues of another shard subscribe.

A router calls this function. Afterwards, `publish` raises JQ004 for a topic that matches one of the
patterns, unless a router forwards the call.

Arguments:
  shard: The number of the other shard, from 0 to 127.
  patterns: All patterns of that shard, in the syntax of `subscribe`. An empty array removes them.

Errors: 22023.

Example:
  select pgq_sql.set_remote_subscriptions(shard => 1, patterns => array['orders.#']);
  select shard, pattern from pgq_sql.remote_subscriptions;
  -- 1 | orders.#
$comment$;
end if;

create or replace function signal(job_id bigint, name text, value jsonb default null)
returns text
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  live boolean;
begin
  if job_id is null then
    raise exception 'job_id must not be null' using errcode = '22023';
  end if;
  perform _check_step_name('name', name);
  perform _apply_job_replacement(job_id);
  loop
    select (j.expires_at <= _now()) is not true into live
    -- test point: signal lock
    from job j where j.id = job_id for key share;
    exit when found;
    perform from dead_job d where d.id = job_id for key share;
    exit when found;
    if not exists (
      select from job j where j.id = job_id
      union all
      select from dead_job d where d.id = job_id)
    then
      return 'gone';
    end if;
  end loop;

  if not _insert_step(job_id, true, name, coalesce(value, 'null')) then
    return 'duplicate';
  elsif live and exists (
    select from _open_waits(job_id) w where name collate "C" = any (w.signals) and not w.abandoned)
  then
    perform _wake_job(job_id);
    return 'delivered';
  end if;
  return 'stored';
end
$$;

comment on function signal is $comment$
Sends a named JSON value to a job, in the caller's transaction.

Returns one of these outcomes:

* `delivered`: the job was waiting for this name, and is now ready.
* `stored`: a later wait will find the signal. `explain_signal` says whether it came too late.
* `duplicate`: the job already has a signal with this name, whose value is kept.
* `gone`: the job is neither live nor dead.

Until the transaction ends, the job cannot be claimed or finished. A job has at most 1000 signals,
with 16 MiB in all.

Arguments:
  job_id: A live or dead job.
  name: The name of the signal, 1 to 200 bytes.
  value: Any JSON value of up to 1 MiB. Null is stored as JSON null.

Errors: 22023, JQ007, JQ008.

Example:
  select pgq_sql.signal(job_id => 2, name => 'approved', value => '{"by": "ada"}');
  -- stored
$comment$;

if current_setting('pgq_install.committed') = '0003' then
create or replace function signal_by_external_id(
  queue text,
  external_id text,
  name text,
  value jsonb default null,
  out job_id bigint,
  out outcome text
)
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  queue_id constant bigint := (_find_queue(queue)).id;
  holder bigint;
begin
  if external_id is null then
    raise exception 'external_id must not be null' using errcode = '22023';
  end if;
  perform _check_step_name('name', name);
  outcome := 'gone';
  loop
    holder := _external_id_holder(queue_id, external_id);
    exit when holder is null or holder = job_id;
    job_id := holder;
    outcome := signal(job_id, name, value);
    exit when outcome <> 'gone';
  end loop;
end
$$;
comment on function signal_by_external_id is $comment$
Sends a signal to the job that has an external id.

Returns the job's id, or null if there is no such job, and the outcome as in `signal`.

Arguments:
  queue: The name of the job's queue.
  external_id: The option `external_id` with which the job was enqueued.
  name: The name of the signal, 1 to 200 bytes.
  value: Any JSON value of up to 1 MiB. Null is stored as JSON null.

Errors: JQ001, 22023, JQ007, JQ008.

Example:
  select pgq_sql.enqueue('emails', options => '{"external_id": "order-7"}');
  select outcome from pgq_sql.signal_by_external_id(
    queue => 'emails', external_id => 'order-7', name => 'approved');
  -- stored
$comment$;
end if;

if current_setting('pgq_install.committed') = '0003' then
create or replace function unlimited()
returns integer
language sql
immutable
security definer
return 1000000000;
comment on function unlimited is $comment$
Returns 1000000000, which stands for no limit on a group.

Pass it as `group_limit`, `group_rate_limit`, or the `rate_limit` of `set_group_limits`.

Example:
  select pgq_sql.alter_queue('emails', group_limit => pgq_sql.unlimited());
  -- t
$comment$;
end if;

create or replace function wait_for(
  job_id bigint,
  token bigint,
  name text,
  timeout interval default null,
  signal text default null,
  out outcome text,
  out value jsonb,
  out deadline timestamptz
)
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  select w.outcome, w.value, w.deadline into outcome, value, deadline
  from _wait(
    'wait_for', job_id, token, name, array[coalesce(signal, name)], timeout, null, false, '{}') w;
end
$$;

comment on function wait_for is $comment$
Returns a signal of a running job, or releases the job until the signal arrives.

`outcome` is one of these:

* `signalled`: `value` is the signal's value. Each signal ends one wait.
* `timed out`: the deadline has passed.
* `waiting`: the job was released without using an attempt, and the handler must stop. The job runs
  again at the signal or the deadline.
* `lost` or `gone`, as in `ack`.

After `signalled` or `timed out`, every later call with this name returns the same. A wait that has
begun ignores `timeout` and `signal`. For a sleep, several signals or a point in time, use
`wait_for_any`.

Arguments:
  job_id: The job, as `claim` returned it.
  token: The token of the lease, as `claim` returned it.
  name: The name of the wait, 1 to 200 bytes. It must differ from the names of the job's steps.
  timeout: How long from now the wait times out. Null means no deadline.
  signal: The name of the signal to wait for. Null means the name of the wait.

Errors: 22023, JQ004 (the name belongs to a step), JQ008; 25001 above READ COMMITTED.

Example:
  select outcome
  from pgq_sql.wait_for(job_id => 1, token => 1, name => 'approved', timeout => '3 days');
  -- waiting
  select pgq_sql.signal(job_id => 1, name => 'approved');
  -- delivered
$comment$;

if to_regclass('group_settings') is null then
create or replace view group_settings as
select q.name as queue, s.group_key, s.group_limit, s.rate_limit, s.rate_interval,
  coalesce(s.paused_until > c.clock, false) as paused,
  case when s.paused_until > c.clock then nullif(s.paused_until, 'infinity') end as paused_until
from group_setting s
join queue q on q.id = s.queue_id and q.current
cross join (select _now() as clock offset 0) c
where s.paused_until > c.clock or num_nonnulls(s.group_limit, s.rate_limit, s.rate_interval) > 0;
comment on column group_settings.group_key is 'Key of the group.';
comment on column group_settings.group_limit is
  'Maximum number of running jobs, or null if the queue''s group_limit applies.';
comment on column group_settings.paused is 'Whether the group is paused now.';
comment on column group_settings.paused_until is
  'End of the pause. Null if the group is not paused or the pause has no end.';
comment on column group_settings.queue is 'Queue name.';
comment on column group_settings.rate_interval is
  'Length of the window for the rate, or null if the queue option group_rate_interval applies.';
comment on column group_settings.rate_limit is
  'Maximum number of attempts that start in any rate_interval, or null if the queue option '
  'group_rate_limit applies.';
comment on view group_settings is 'The groups that are paused or have limits of their own.';
end if;

if to_regclass('remote_subscriptions') is null then
create or replace view remote_subscriptions as
select r.pattern, r.shard
from remote_subscription r;
comment on column remote_subscriptions.pattern is 'Topic pattern.';
comment on column remote_subscriptions.shard is 'Number of the shard that has the subscriber.';
comment on view remote_subscriptions is
  'The patterns to which queues of other shards subscribe, as a router has reported them.';
end if;

create or replace function _begin_wait(
  job_id bigint,
  name text,
  signals text[],
  timeout interval,
  until timestamptz,
  sleep boolean,
  clock timestamptz
)
returns void
language plpgsql
volatile
set search_path from current
as $$
#variable_conflict use_variable
begin
  if (array_ndims(signals) = 1 and cardinality(signals) <= 100) is not true then
    raise exception 'signals must be a list of 1 to 100 names'
      using errcode = '22023',
        detail = coalesce('signals has ' || cardinality(signals) || ' elements', 'signals is null');
  elsif timeout is not null and until is not null then
    raise exception 'timeout and until must not both be given' using errcode = '22023';
  elsif not isfinite(until) then
    raise exception 'until must be finite'
      using errcode = '22023', hint = 'Pass null for a wait without a deadline.';
  end if;
  perform _check_step_name('signal', s) from unnest(signals) s;
  perform _check_duration('timeout', timeout);
  perform _check_duration('the time before until', greatest(until, clock) - clock);
  signals := array(
    select u.s from unnest(signals) with ordinality u (s, i) group by u.s order by min(u.i));

  if _insert_step(
      job_id, false, name, null, signals[1], coalesce(until, clock + _fixed_interval(timeout)))
    and (sleep or cardinality(signals) > 1)
  then
    insert into job_wait (job_id, name, signals, sleep)
    values (job_id, name, case when cardinality(signals) > 1 then signals end, sleep);
    if schema_version() < '0004' then
      -- A downgrade has committed since this call began.
      raise exception 'the schema was downgraded to a release without wait_for_any'
        using errcode = 'JQ006';
    end if;
  end if;
end
$$;

comment on function _begin_wait is 'Private: checks the arguments of a new wait and stores it.';

create or replace function _can_replay(payload jsonb)
returns boolean
language sql
immutable
return payload ->> 'schema' = 'pgq_sql.dead-letter.v1'
  and jsonb_typeof(payload -> 'queue') = 'string'
  and payload <question mark> 'payload';

comment on function _can_replay is 'Private: returns whether a payload is that of a dead letter and has the keys that a replay needs.';

create or replace function _can_run(job_id bigint)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  subject record;
begin
  select j.expires_at, j.lease_until, j.attempt, j.max_attempts, j.settings,
    -- A signal, or the end of a group's pause, can make a job due earlier.
    case when j.run_at >= j.expires_at and j.run_at < 'infinity'
      then _own_run_at(j) >= j.expires_at and not _is_in_wait(j.id) end as is_due_too_late
  into subject
  from job j where j.id = _can_run.job_id;
  if subject.lease_until > clock then
    return true;
  elsif not found or subject.expires_at <= clock then
    return false;
  elsif subject.lease_until <= clock then
    return subject.attempt < coalesce(subject.max_attempts,
      (select q.max_attempts from queue q where q.version = subject.settings));
  end if;
  return subject.is_due_too_late is not true;
end
$$;

comment on function _can_run is 'Private: returns whether a job is live and can still run. Only such a job absorbs new work.';

create or replace function _cancel_dependent(dependent job, failed_id bigint)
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
  clock constant timestamptz := _now();
  cause constant text := _failure_of(dependent.id, failed_id);
  ended done_job;
begin
  delete from job j where j.id = dependent.id;
  perform _clean_up_jobs('cancelled',
    array[_cleanup_item(
      dependent.id, dependent.lane_id, dependent.dedup_key, dependent.group_key,
      dependent.awaited)],
    null, array[dependent.id], errors => array[cause]);
  select * into ended from _history_row(dependent, 'cancelled', null, clock);
  ended.keep_until := greatest(ended.keep_until, clock + coalesce(
    _own_keep_dead(dependent.id, dependent.redrives),
    (select q.keep_dead from queue q where q.id = ended.queue_id and q.current),
    (select q.keep_dead from queue q where q.version = dependent.settings)));
  ended.restore_data := ended.restore_data
    || jsonb_build_object('failed_job_id', failed_id, 'cause', cause);
  insert into done_job values (ended.*);
end
$$;

comment on function _cancel_dependent is 'Private: cancels a locked job because a child or dependency has failed.';

create or replace function _cancelled_by(restore_data jsonb)
returns bigint
language sql
immutable
return substring(restore_data ->> 'failed_job_id' from '^[0-9]{1,18}$')::bigint;

comment on function _cancelled_by is 'Private: returns the child or dependency whose failure cancelled a job, or null. The argument is the column of done_job.';

create or replace function _clear_side_rows(job_id bigint)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
begin
  perform from job_error e where e.job_id = job_id and e.number = 1 for update;
  delete from job_error e where e.job_id = job_id;
  perform from job_step s where s.job_id = job_id and s.sweep_at is not null for update;
  delete from job_step s where s.job_id = job_id;
  delete from job_wait w where w.job_id = job_id;
  perform _reset_side_rows(array[job_id], options => true);
end
$$;

comment on function _clear_side_rows is 'Private: deletes the errors, steps and options that remain of a deleted job.';

create or replace function _dead_member(job_id bigint)
returns table (stored_id bigint, parent_id bigint)
language plpgsql
stable
rows 1
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return query select d.id, d.parent_id from dead_job d where d.id = _dead_member.job_id;
  if found then
    return;
  end if;
  return query
  select l.job_id, _linked_parent(l.on_id)
  from link l
  cross join lateral (
    select from job j
    where j.id = l.job_id and j.lease_until is null and j.run_at < 'infinity'
    offset 0
  ) j
  where l.on_id = _dead_member.job_id and l.on_id > 0 and _is_letter_link(l.child, l.outcome);
end
$$;

comment on function _dead_member is 'Private: finds a dead member of a tree. stored_id is job_id for a dead job, and otherwise the id of the job''s dead letter.';

create or replace function _due_before_wait(job_id bigint, due timestamptz)
returns timestamptz
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return coalesce(
    (select max(w.created_at) from _open_waits(job_id) w
      where _is_due_by_wait(due, w.created_at, w.deadline)),
    due);
end
$$;

comment on function _due_before_wait is 'Private: returns `due`, or the start of the wait that chose it as the job''s run time.';

create or replace function _earlier_version(
  application text,
  queues text[],
  names text[],
  out digest bytea,
  out schedules text[]
)
language plpgsql
stable
set search_path from current
as $$
#variable_conflict use_variable
begin
  with recursive lists as (
    select distinct case when d.replaced_at is null then d.digest end as digest, d.schedules,
      d.replaced_at is null as in_force
    from schedule_declaration d
    where d.application = application collate "C"
      and coalesce(d.queues && queues collate "C", true)
  ),
  earlier as (
    select l.digest, l.schedules
    from lists l
    where l.in_force and l.schedules && names collate "C"
    order by (select count(*) from unnest(l.schedules) s where s = any (names collate "C")) desc,
      cardinality(l.schedules), l.digest
    limit 1
  ),
  related (name) as (
    select unnest(names collate "C" || (select e.schedules from earlier e))
    union
    select unnest(l.schedules)
    from related r
    join lists l on not l.in_force and r.name = any (l.schedules)
  )
  select (select e.digest from earlier e), array(
    select unnest(e.schedules) from earlier e
    union
    select o.schedule
    from related r
    join schedule_owner o on o.schedule = r.name and o.state = 'undeclared'
    except
    select unnest(l.schedules)
    from lists l
    where l.in_force and l.digest not in (select e.digest from earlier e))
  into digest, schedules;
end
$$;

comment on function _earlier_version is 'Private: finds the list in force that a list of schedules replaces, if unrelated services may use its application''s name. It also returns the schedules that the same service has declared.';

create or replace function _end_of_waits(job_id bigint, names text[])
returns timestamptz
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  clock constant timestamptz := _now();
  wait record;
  due timestamptz;
begin
  for wait in
    select w.name, w.deadline, _first_signal(job_id, w.signals) as signal
    from _open_waits(job_id) w
    where w.name = any (names collate "C")
  loop
    if wait.signal is null and (wait.deadline <= clock) is not true then
      due := least(due, wait.deadline);
      continue;
    end if;
    perform from job_step s
    where s.job_id = job_id and s.depth = 0 and not s.is_signal and s.name = wait.name collate "C"
    for no key update skip locked;
    if found and wait.signal is not null then
      perform from job_step s
      where s.job_id = job_id and s.depth = 0 and s.is_signal and s.name = wait.signal collate "C"
      for no key update skip locked;
    end if;
    if found then
      return clock;
    end if;
    due := least(due, clock + interval '1 second');
  end loop;
  return due;
end
$$;

comment on function _end_of_waits is 'Private: returns when the first of these open waits can end, or null if only a future signal can end one.';

create or replace function _enforce_group_limits(
  target queue,
  states group_state[],
  started text[],
  clock timestamptz,
  out limits_moved_jobs boolean,
  out backlog_hides_groups boolean
)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  held text[];
  others text[];
  free loose_end[];
  key text;
begin
  limits_moved_jobs := false;
  backlog_hides_groups := false;
  -- test point: record group starts
  with state as materialized (
    select l.*, cardinality(array_positions(coalesce(started, '{}'), l.group_key)) as n,
      cardinality(l.starts) as last,
      l.started_at[cardinality(l.starts)] >= date_bin(
        l.rate_interval / 100, clock, timestamptz '2000-01-01 00:00:00+00') as shared
    from unnest(states) l
  ), superseded as (
    delete from group_throttle t
    where t.ctid = any (array(
      select x.ctid from group_throttle x
      where x.ctid = any (array(select s.usage from state s where s.n > 0))
      for update skip locked))
  ), recorded as (
    insert into group_throttle (queue_id, group_key, counted_until, started_at, starts)
    select target.id, s.group_key,
      greatest(clock + s.rate_interval, s.counted_until + interval '1 microsecond'),
      case when s.shared then s.started_at[:s.last - 1] || greatest(clock, s.started_at[s.last])
        else s.started_at || clock end,
      case when s.shared then s.starts[:s.last - 1] || (s.starts[s.last] + s.n)
        else s.starts || s.n end
    from state s
    where s.n > 0 and s.rate_limit is not null
  )
  select array_agg(s.group_key) filter (where s.allowance <= s.n),
    array_agg(s.group_key) filter (where (s.allowance <= s.n) is not true)
  into held, others
  from state s
  where s.n = 0 or s.slots > 1;

  if others is not null then
    select array_agg(_slot_item(target.id, g.key)) into free
    from unnest(others) g (key)
    where case when (select * from _has_parked_jobs(target.id, g.key))
      then _free_slots(target, g.key) > 0 end;
  end if;
  foreach key in array coalesce(held, '{}') loop
    if _hold_group(target, key, greatest(1000 / cardinality(held), 20)) then
      limits_moved_jobs := true;
      backlog_hides_groups := backlog_hides_groups or _has_queued_jobs(target.id, key, clock);
    elsif key = any (started) then
      -- The limits may have been lifted since the claim read them.
      free := free || _slot_item(target.id, key);
    end if;
  end loop;
  if free is not null and _unpark_group_jobs(free) > 0 then
    limits_moved_jobs := true;
  end if;
end
$$;

comment on function _enforce_group_limits is 'Private: updates the locked groups after a round of a claim has leased its jobs. `started` has the group of each attempt that began at `clock`.';

create or replace function _failure_of(job_id bigint, failed_id bigint)
returns text
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return (
    select case
      when l.outcome = 'cancelled' then coalesce(l.error, format('job %s was cancelled', failed_id))
      else concat_ws(': ', format('job %s died', failed_id),
        coalesce(l.error, (select d.reason from dead_job d where d.id = failed_id)))
    end
    from link l
    where l.job_id = _failure_of.job_id and -l.on_id = -failed_id);
end
$$;

comment on function _failure_of is 'Private: describes how a child or dependency of a job has failed.';

create or replace function _first_job_is_locked(
  queue_id bigint,
  key text,
  tail timestamptz,
  clock timestamptz
)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  first record;
begin
  select l.id, l.xmax into first
  from (
    (
      select j.id, j.xmax, true as holds_slot, coalesce(j.resume_at, j.run_at) as due
      from job j
      where _queue_of(j.lane_id) = queue_id
        and j.group_key = key
        and j.turn = _turn_holds_slot()
        and j.run_at between tail and clock
        and j.lease_until is null
      order by j.run_at
      limit 250
    )
    union all
    select x.id, x.xmax, false, x.due
    from (values (_turn_queued(), tail), (_turn_unparked(), '-infinity'),
      (_turn_parked_group(), '-infinity')) state (turn, since)
    cross join lateral (
      select j.id, j.xmax, coalesce(j.resume_at, j.run_at) as due
      from job j
      where _queue_of(j.lane_id) = queue_id
        and j.group_key = key
        and j.turn = state.turn
        and j.turn <> _turn_holds_slot()
        and coalesce(j.resume_at, j.run_at) between state.since and clock
        and (j.run_at <= clock or j.turn = _turn_parked_group())
      order by coalesce(j.resume_at, j.run_at), j.id
      limit 1
    ) x
  ) l
  order by l.holds_slot desc, l.due, l.id
  limit 1;
  if not found or first.xmax = '0'::xid then
    return false;
  end if;
  perform from job j where j.id = first.id for update skip locked;
  return not found;
end
$$;

comment on function _first_job_is_locked is 'Private: returns whether another transaction has locked the job that a group must start next.';

create or replace function _first_signal(job_id bigint, signals text[])
returns text
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return (
    select s.name
    from unnest(signals) with ordinality u (name, position)
    cross join lateral (
      select x.name, x.created_at from job_step x
      where x.job_id = _first_signal.job_id and x.depth = 0 and x.is_signal
        and x.name = u.name collate "C" and x.outcome is null
      offset 0) s
    order by s.created_at, u.position
    limit 1);
end
$$;

comment on function _first_signal is 'Private: returns the earliest of these signals that a job has and no wait has taken.';

create or replace function _flag_links_on_replica()
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  ids bigint[];
begin
  if current_setting('session_replication_role') = 'replica' then
    ids := _pending_link_flags();
    perform set_config(_setting_name('links'), '', true);
    perform _flag_linked(ids) where ids is not null;
  end if;
end
$$;

comment on function _flag_links_on_replica is 'Private: does the work of the trigger link_committed now, if it will not fire because session_replication_role is replica.';

create or replace function _has_given_retry_limit(version bigint)
returns boolean
language plpgsql
stable
set search_path from current
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return exists (select from given_retry_limit g where g.version = _has_given_retry_limit.version);
end
$$;

comment on function _has_given_retry_limit is 'Private: returns whether the retry_max_delay of a version of queue settings was given as 5 minutes, which is also the default.';

create or replace function _has_outlasted_children(job_id bigint)
returns boolean
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
begin
  return exists (select from link l where l.job_id = job_id and l.child offset 0)
    and not exists (select from link l where l.job_id = job_id and l.outcome is null offset 0);
end
$$;

comment on function _has_outlasted_children is 'Private: returns whether a job has children, and all of them have ended.';

create or replace function _ids_to_lock(ids bigint[], descendants boolean)
returns bigint[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return case when descendants then _subtree_ids(ids) else array(
    select j.id
    from job j
    where j.id = any (ids)
    order by case when j.turn = _turn_parked_dependency() then -j.id end nulls first, j.id)
  end;
end
$$;

comment on function _ids_to_lock is 'Private: returns the live jobs, and optionally their descendants, in the order of _subtree_ids.';

create or replace function _inherit_delay(replaced job, expires_in interval, clock timestamptz)
returns void
language plpgsql
volatile
set search_path from current
set enable_seqscan = off
set jit = off
as $$
declare
  due constant timestamptz := _own_run_at(replaced);
begin
  update job j
  set run_at = due,
    resume_at = case when j.group_key = replaced.group_key then j.resume_at end,
    turn = case when j.group_key = replaced.group_key then _turn_holds_slot()
      when j.group_key is not null then _turn_queued() end,
    expires_at = due + _inherit_delay.expires_in
  where j.id = replaced.id and due > clock;
end
$$;

comment on function _inherit_delay is 'Private: gives a replacement without a run time the delay of the slot holder it replaced.';

create or replace function _is_due_by_wait(
  due timestamptz,
  began timestamptz,
  deadline timestamptz
)
returns boolean
language sql
stable
return case when deadline is null then due > began + interval '99 years'
  else due between deadline - interval '1 second' and deadline + interval '1 second' end;

comment on function _is_due_by_wait is 'Private: returns whether `due` is the run time that a wait chooses.';

create or replace function _is_in_wait(job_id bigint)
returns boolean
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return exists (select from _open_waits(job_id) w where not w.abandoned);
end
$$;

comment on function _is_in_wait is 'Private: returns whether a job has an open wait that it has not left by an ack.';

create or replace function _is_letter_link(child boolean, outcome text)
returns boolean
language sql
immutable
return not child and outcome is not distinct from 'acked';

comment on function _is_letter_link is 'Private: returns whether a row of link leads from a dead letter to the job that died.';

create or replace function _is_small_json(value jsonb)
returns boolean
language sql
stable
return case when pg_column_size(value) > 100000 then false
  else length(value::text) - length(translate(value::text, '[{', '')) < 1000 end;

comment on function _is_small_json is 'Private: returns true only if a stored JSON value can become part of another without exceeding the size of jsonb or the stack. It returns null for null.';

create or replace function _job_of_letter(letter_id bigint)
returns bigint
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return (
    select l.on_id from link l
    where l.job_id = letter_id and _is_letter_link(l.child, l.outcome)
      and (exists (select from link k where k.job_id = l.on_id offset 0)
        or exists (
          select from link k
          where k.on_id = l.on_id and k.on_id > 0 and k.job_id not in (letter_id, _tombstone())
          offset 0))
    limit 1);
end
$$;

comment on function _job_of_letter is 'Private: returns the id of the job that a dead letter describes, or null if that job has no links.';

create or replace function _keep_links_for_replay(letter_ids bigint[], old_ids bigint[])
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  with added as (
    insert into link (job_id, on_id, child, outcome)
    select u.letter_id, u.old_id, false, 'acked'
    from unnest(letter_ids, old_ids) u (letter_id, old_id)
    where exists (select from link l where l.job_id = u.old_id offset 0)
      or exists (select from link l where l.on_id = u.old_id and l.on_id > 0 offset 0)
    returning job_id
  )
  update job j set linked = true, children = 0
  where j.id = any (array(select a.job_id from added a));
end
$$;

comment on function _keep_links_for_replay is 'Private: links new dead letters to those of their jobs that have a parent, children, dependencies or dependents. old_ids parallels letter_ids.';

create or replace function _letter_payload(j job, reason text, error text, dead_at timestamptz)
returns jsonb
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  due constant timestamptz := coalesce(j.resume_at, j.run_at);
  origin queue;
begin
  select * into origin from queue q where q.version = j.settings;
  return jsonb_build_object(
    'schema', 'pgq_sql.dead-letter.v1',
    'queue', origin.name,
    'job_id', j.id,
    'attempt', j.attempt,
    'payload', j.payload,
    'headers', j.headers,
    'group_key', j.group_key,
    'reason', reason,
    'error', error,
    'dead_at', dead_at,
    'restore_data', jsonb_strip_nulls(jsonb_build_object(
      'priority', _priority_of(j.lane_id),
      'enqueued_at', j.enqueued_at,
      'run_at', case when reason = 'parent died' and j.attempt = 0 and due > dead_at
        then _due_before_wait(j.id, due) end,
      'token', j.token,
      'redrives', j.redrives,
      'on_dead', j.on_dead,
      'keep_done', j.keep_done,
      'expires_in', coalesce(j.expires_in, origin.expires_in),
      'max_attempts', coalesce(j.max_attempts, origin.max_attempts),
      'visibility_timeout', coalesce(j.visibility_timeout, origin.visibility_timeout),
      'retry_backoff', coalesce(j.retry_backoff, origin.retry_backoff),
      'retry_factor', coalesce(j.retry_factor, origin.retry_factor)::numeric,
      'retry_delay', coalesce(j.retry_delay, origin.retry_delay),
      'retry_max_delay', _max_retry_delay(j.retry_delay, j.retry_max_delay, origin),
      'retry_jitter', coalesce(j.retry_jitter, origin.retry_jitter))))
  || jsonb_strip_nulls(jsonb_build_object('options', nullif(jsonb_strip_nulls(jsonb_build_object(
    'keep_done',
      case when j.keep_done is distinct from origin.keep_done then coalesce(j.keep_done, '0') end,
    'keep_dead', _own_keep_dead(j.id, j.redrives),
    'max_run_time', (
      select l.max_run_time from run_limit l where l.job_id = j.id and l.token = 0))), '{}')));
end
$$;

comment on function _letter_payload is 'Private: returns the payload of the dead letter of a job.';

create or replace function _limits_lock_key_0003(queue_id bigint)
returns bigint
language sql
stable
return _group_lock_key(queue_id, '');

comment on function _limits_lock_key_0003 is 'Private: returns the key that release 0003 uses for a queue''s parking lock.';

create or replace function _linked_parent(child_id bigint)
returns bigint
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return (select l.job_id from link l where l.on_id = child_id and l.on_id > 0 and l.child limit 1);
end
$$;

comment on function _linked_parent is 'Private: returns the id of the job that has a link to this child, or null.';

create or replace function _lock_dead_members(ids bigint[])
returns bigint[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  locked bigint[] := array(
    select d.id from dead_job d where d.id = any (ids) order by d.id for update);
begin
  locked := locked || array(
    select j.id from job j
    where j.id = any (ids) and j.lease_until is null
    order by j.id
    for update);
  return array(select unnest(locked) order by 1);
end
$$;

comment on function _lock_dead_members is 'Private: locks those of the given dead jobs and dead letters that exist and are not claimed, and returns their sorted ids.';

create or replace function _lock_is_shareable(key bigint)
returns boolean
language sql
volatile
return pg_try_advisory_lock_shared(key) and pg_advisory_unlock_shared(key);

comment on function _lock_is_shareable is 'Private: returns whether no other session holds or awaits an advisory lock in exclusive mode.';

create or replace function _lock_limits(queue text, lifting boolean, linking boolean default false)
returns queue
language plpgsql
volatile
set search_path from current
as $$
declare
  target queue;
  awaited_key bigint;
begin
  loop
    begin
      if awaited_key is null then
        perform _lock_queue_table(linking);
      else
        perform pg_advisory_xact_lock(awaited_key);
      end if;
      awaited_key := null;
      if _try_lock_queue_table() then
        target := _find_queue(queue);
        exit when not lifting;
        awaited_key := _group_limits_lock_key(target.id);
        exit when pg_try_advisory_xact_lock(awaited_key);
      end if;
      -- Only a rollback releases the locks.
      raise exception 'a lock for the change is taken' using errcode = 'JQ004';
    exception when sqlstate 'JQ004' then
      null;
    end;
  end loop;
  return target;
end
$$;

comment on function _lock_limits is 'Private: takes the locks for a change of limits, and returns the queue''s settings under them. `lifting` means that the change can let parked jobs start.';

create or replace function _make_due(
  inout run_at timestamptz,
  inout resume_at timestamptz,
  due timestamptz
)
language plpgsql
immutable
set search_path from current
as $$
begin
  if run_at = 'infinity' then
    resume_at := due;
  else
    run_at := due;
    resume_at := case when resume_at <= due then resume_at end;
  end if;
end
$$;

comment on function _make_due is 'Private: returns the run_at and resume_at with which a job is due at a new time.';

create or replace function _max_retry_delay(
  own_delay interval,
  own_max_delay interval,
  settings queue
)
returns interval
language sql
stable
return coalesce(own_max_delay, case
  when coalesce(own_delay, settings.retry_delay) > settings.retry_max_delay
    and settings.retry_max_delay = '5 min' and not _has_given_retry_limit(settings.version)
  then coalesce(own_delay, settings.retry_delay) else settings.retry_max_delay end);

comment on function _max_retry_delay is 'Private: returns the limit on retry delays, given the retry_delay and retry_max_delay of a job, which may be null, and the settings of its queue.';

create or replace function _open_waits(job_id bigint)
returns table (
  name text,
  signals text[],
  deadline timestamptz,
  created_at timestamptz,
  sleep boolean,
  abandoned boolean
)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return query
  select s.name, coalesce(w.signals, array[s.signal]), s.deadline, s.created_at,
    w.sleep is true, w.abandoned is true
  from job_step s
  left join lateral (
    select * from job_wait x where x.job_id = s.job_id and x.depth = 0 and x.name = s.name offset 0
  ) w on true
  where s.job_id = _open_waits.job_id and s.depth = 0 and not s.is_signal
    and s.signal is not null and s.outcome is null;
end
$$;

comment on function _open_waits is 'Private: returns the waits of a job that have no outcome.';

create or replace function _prepare_request(target queue, request job_request)
returns job_request
language plpgsql
stable
set search_path from current
as $$
declare
  keys record;
begin
  request.priority := coalesce(request.priority, 0);
  perform _check_job(
    target, request.payload, request.headers, request.priority, request.delay, request.run_at);
  request := _checked_request(request);
  if num_nonnulls(request.retry_delay, request.retry_max_delay) > 0 then
    perform _warn_of_capped_delay(target, request.retry_delay, request.retry_max_delay);
  end if;
  if target.policy <> 'standard' then
    keys := _apply_policy(
      target, request.dedup_mode, request.dedup_for, request.dedup_key, request.group_key);
    request.dedup_key := keys.dedup_key;
    request.group_key := keys.group_key;
  end if;
  return request;
end
$$;

comment on function _prepare_request is 'Private: validates a request as enqueue does, and returns it with the keys of the queue''s policy. The caller has applied _apply_job_options.';

create or replace function _publish_each(targets queue[], published job_request)
returns bigint
language plpgsql
volatile
set search_path from current
as $$
declare
  target queue;
  request job_request;
  reached bigint := 0::bigint;
begin
  foreach target in array targets loop
    select * into target from queue q where q.id = target.id and q.current;
    continue when not found;
    request := published;
    if target.policy <> 'standard' then
      request.group_key := null;
    end if;
    if target.policy = 'singleton' then
      request.dedup_mode := null;
      request.dedup_for := null;
      request.dedup_max_wait := null;
      request.options := request.options - '{dedup_aligned,dedup_offset}'::text[];
    end if;
    if request.options <> '{}' then
      target := _apply_job_options(target, request.options);
    end if;
    perform _insert_job_with_options(target, _prepare_request(target, request));
    reached := reached + 1;
  end loop;
  return reached;
end
$$;

comment on function _publish_each is 'Private: enqueues a published job in one queue after the other, and returns their number.';

create or replace function _read_dead_letter(letter_id bigint)
returns dead_job
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  letter constant jsonb := (select j.payload from job j where j.id = letter_id);
  origin queue;
  saved record;
  dead dead_job;
  detail text;
  hint text;
begin
  origin := _find_queue(letter ->> 'queue');
  if letter <question mark> 'options' then
    origin := _apply_job_options(origin, letter -> 'options');
  end if;
  select * into saved
  from jsonb_to_record(letter -> 'restore_data') r (
    priority integer, enqueued_at timestamptz, run_at timestamptz, token bigint, redrives integer,
    on_dead text, keep_done interval, expires_in interval, max_attempts integer,
    visibility_timeout interval, retry_backoff text, retry_factor double precision,
    retry_delay interval, retry_max_delay interval, retry_jitter numrange);
  dead.payload := letter -> 'payload';
  dead.headers := nullif(letter -> 'headers', 'null');
  dead.priority := coalesce(saved.priority, 0);
  perform _check_job(origin, dead.payload, dead.headers, dead.priority, null, saved.enqueued_at);
  perform _check_run_time(saved.run_at, null);
  perform _check_run_options(
    saved.max_attempts, saved.visibility_timeout, saved.expires_in, saved.retry_backoff,
    saved.retry_factor, saved.retry_delay, saved.retry_max_delay, saved.retry_jitter);
  perform _check_choice('on_dead', saved.on_dead, '{run,cancel,hold}');

  if letter <question mark> 'restore_data' and saved.expires_in is null and origin.expires_in is not null then
    -- A job has no value of its own for "never", so it needs a version without an expiry.
    select q.* into origin
    from (select * from queue v where v.id = origin.id offset 0) q
    order by q.expires_in is null desc, q.version desc
    limit 1;
  end if;
  dead.id := _job_of_letter(letter_id);
  -- A higher epoch is that of another installation, from which the dead letter was imported.
  dead.token := case
    when dead.id is not null and saved.token >> 32 <= coalesce(pg_sequence_last_value('epoch'), 0)
    then _set_started(saved.token, false) else 0 end;
  dead.queue_id := origin.id;
  dead.settings := origin.version;
  dead.group_key := coalesce(
    letter ->> 'group_key', case when _policy_serializes(origin.policy) then '' end);
  dead.error := left(letter ->> 'error', 8192);
  dead.enqueued_at := coalesce(saved.enqueued_at, _now());
  dead.redrives := case when saved.redrives between 0 and 1e9 then saved.redrives end;
  dead.run_at := greatest(saved.run_at, _now());
  dead.reason := case when saved.run_at is null then 'failed' else 'parent died' end;
  dead.on_dead := saved.on_dead;
  dead.keep_done := case when letter <question mark> 'restore_data'
    then nullif(_duration_option(letter -> 'restore_data', 'keep_done', forever => true), '0')
    else origin.keep_done end;
  dead.expires_in := _fixed_interval(saved.expires_in);
  dead.max_attempts := nullif(saved.max_attempts, origin.max_attempts);
  dead.visibility_timeout :=
    nullif(_fixed_interval(saved.visibility_timeout), origin.visibility_timeout);
  dead.retry_backoff := nullif(saved.retry_backoff, origin.retry_backoff);
  dead.retry_factor := nullif(saved.retry_factor, origin.retry_factor);
  dead.retry_delay := nullif(_fixed_interval(saved.retry_delay), origin.retry_delay);
  dead.retry_max_delay := nullif(_fixed_interval(saved.retry_max_delay),
    _max_retry_delay(dead.retry_delay, null, origin));
  dead.retry_jitter := nullif(saved.retry_jitter, origin.retry_jitter);
  return dead;
exception
  when invalid_parameter_value or sqlstate 'JQ000' then
    get stacked diagnostics detail = pg_exception_detail, hint = pg_exception_hint;
    raise exception '%', sqlerrm
      using errcode = sqlstate, hint = hint,
        detail = concat_ws(': ', format('letter %s', letter_id), nullif(detail, ''));
  when data_exception then
    raise exception 'restore_data has an invalid value'
      using errcode = '22023', detail = format('letter %s', letter_id);
end
$$;

comment on function _read_dead_letter is 'Private: returns the dead job that a dead letter describes. Its id is null unless the job has links.';

create or replace function _recheck_groups(queue_id bigint, keys text[])
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  changing constant boolean := not (_lock_is_shareable(_group_limits_lock_key(queue_id))
    and _lock_is_shareable(_limits_lock_key_0003(queue_id)));
  clock constant timestamptz := _now();
  groups constant text[] := array(select distinct k.key from unnest(keys) k (key));
  target queue;
begin
  select * into target from queue q where q.id = _recheck_groups.queue_id and q.current;
  if not found then
    return 0::bigint;
  end if;
  perform _wake_postponed_jobs(target.id, g.key, (
    select coalesce(l.held_until, clock) from _group_limits(target, g.key, clock) l))
  from unnest(groups) g (key)
  where exists (
    select from postponed_job p
    where p.queue_id = target.id and p.group_key = g.key and p.run_at > clock
    offset 0);
  if changing then
    insert into passed_over (queue_id, group_key) select target.id, unnest(groups);
    keys := array(select g.key from unnest(groups) g (key) where _free_slots(target, g.key) > 0);
  end if;
  return _unpark_group_jobs(array(select _slot_item(target.id, k.key) from unnest(keys) k (key)));
end
$$;

comment on function _recheck_groups is 'Private: wakes and unparks the jobs of groups whose rows the caller has just deleted from passed_over. Returns the number of jobs that it unparked.';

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
      case d.reason when 'parent died' then 'redrive with parent' else 'redrive' end as entry
  ), unblocked as (
    insert into passed_over (queue_id, group_key)
    select distinct r.queue_id, r.group_key from removed r where r.blocks
  )
  insert into job overriding system value
  select j.*
  from removed r
  cross join _reenter_job(r.dead, r.entry, stamp,
    (select q.expires_in from queue q where q.version = r.settings)) j;
  perform _reset_side_rows(ids, options => false);
  if exists (select from job j where j.id = any (ids) and num_nonnulls(j.linked, j.parent_id) > 0)
  then
    perform _restore_links(ids);
  end if;
  perform _notify_job_queues(ids);
  perform _store_job_options(array[u.id], u.options)
  from unnest(with_options, all_options) u (id, options);
end
$$;

comment on function _redrive_jobs is 'Private: returns locked dead jobs, and the jobs of locked dead letters, to their queues. It returns a row for each dead letter. In a dry run, job_id is null if the job would get a new id.';

create or replace function _redrive_obstacle(id bigint)
returns text
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  has_queue boolean;
begin
  select exists (select from queue q where q.id = d.queue_id and q.current offset 0) into has_queue
  from dead_job d where d.id = _redrive_obstacle.id;
  if found then
    return case when not has_queue then 'queue dropped' end;
  end if;
  begin
    perform _read_dead_letter(id);
    return null;
  exception
    when sqlstate 'JQ001' then return 'queue dropped';
    when sqlstate 'JQ007' then return 'too large';
    when sqlstate '22023' or sqlstate 'JQ000' then return 'invalid';
  end;
end
$$;

comment on function _redrive_obstacle is 'Private: returns why a dead job or dead letter cannot return to its queue, as an outcome of change_jobs. It returns null if it can.';

create or replace function _rejoin_absent_parent(ids bigint[], parent_id bigint)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  root bigint := parent_id;
begin
  if exists (select from _stored_job(parent_id, _now()) s where s.state <> 'cancelled') then
    return false;
  end if;
  update link l
  set outcome = null, error = null
  where l.job_id = parent_id and -l.on_id = any (array(select -c from unnest(ids) c));
  if not found then
    return false;
  end if;
  -- A parent is older than its children, which also ends the loop for a damaged import.
  while _linked_parent(root) < root loop
    root := _linked_parent(root);
  end loop;
  update job j set tree_id = root where j.id = any (ids);
  return true;
end
$$;

comment on function _rejoin_absent_parent is 'Private: makes a parent that is a dead letter, or that on_dead has cancelled, wait for returning children in case it returns too. Returns false for any other parent.';

create or replace function _renew_budget(task text default null)
returns bigint
language plpgsql
volatile
set search_path from current
as $$
declare
  budget constant jsonb := _budget();
  used bigint;
  renewed jsonb;
begin
  select max(budget['rows']::bigint - t.value['rows']::bigint),
    jsonb_object_agg(t.key, jsonb_set(t.value, '{rows}', budget['rows']))
  into used, renewed
  from jsonb_each(budget) t
  where t.value <question mark> 'rows' and t.key = coalesce(task, t.key);
  if used > 0 then
    perform set_config(_setting_name('budget'), (budget || renewed)::text, true);
  end if;
  return coalesce(used, 0);
end
$$;

comment on function _renew_budget is 'Private: gives tasks their rows again, but not their bytes. It returns the most rows that one of them had used.';

create or replace function _scan_in_order(
  target queue,
  n integer,
  together boolean,
  round integer,
  limited boolean,
  out free bigint[],
  out groups text[],
  out shares integer[],
  out unevaluated bigint[],
  out skipped_jobs integer,
  out reached_target boolean
)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  further constant bigint := greatest(round - 2, 0)::bigint;
  wanted constant bigint := n + 100 * further * further;
  max_groups integer := case when together then 1 else least(n, 250) end;
  max_scanned bigint := n::bigint + 5000;
  max_stopped constant bigint := 250 + 250 * further;
  ready record;
  keys bigint[] := array[]::bigint[];
  busy bigint[] := array[]::bigint[];
  idx integer;
  own queue;
  caps integer[];
  cap integer := target.group_limit;
  tail timestamptz;
  stopped integer := 0;
  found bigint := 0::bigint;
  scanned bigint := 0::bigint;
begin
  free := array[]::bigint[];
  groups := array[]::text[];
  shares := array[]::integer[];
  unevaluated := array[]::bigint[];
  skipped_jobs := 0;
  for ready in
    select r.id, r.group_key, r.key, r.runs, r.unevaluated
    from (
      select distinct l.id
      from lane l
      where l.id between _first_lane(target.id) and _last_lane(target.id)
      order by l.id desc
    ) lane
    left join _watermark(lane.id) m on m.head <= clock
    cross join lateral (
      select j.id, j.group_key, _group_lock_key(target.id, j.group_key) as key,
        j.lease_until is not null as runs,
        j.turn is not null and _needs_evaluation(j.linked, j.children) as unevaluated
      from job j
      where j.lane_id = lane.id
        and j.lane_id > 0
        and (j.run_at, j.id) >= (coalesce(m.head, '-infinity'), coalesce(m.head_id, 0))
        and j.run_at <= clock
        and (j.expires_at is null or j.expires_at > clock)
        and (j.lease_until is null or j.group_key is not null and target.group_limit = 1)
      order by j.run_at, j.id
    ) r
  loop
    if ready.runs then
      if limited then
        continue when exists (
          select from group_setting s
          where s.queue_id = target.id and s.group_key = ready.group_key and s.group_limit > 1);
      end if;
      -- A running job occupies its group's only slot.
      busy := busy || ready.key;
      continue;
    end if;
    scanned := scanned + 1;
    if ready.unevaluated then
      unevaluated := unevaluated || ready.id;
    elsif ready.group_key is null then
      free := free || ready.id;
      found := found + 1;
    elsif together and further = 0 and cardinality(free) > 0 or ready.key = any (busy) then
      skipped_jobs := skipped_jobs + 1;
    else
      idx := array_position(keys, ready.key);
      if limited then
        own := target;
        cap := caps[idx];
        if cap is null and (idx is not null or round > 1) then
          select l.slots, least(l.slots, l.allowance) into own.group_limit, cap
          from _group_limits(target, ready.group_key, clock) l;
        end if;
      end if;
      if idx is null and further > 0 and cap > 0 then
        tail := coalesce(tail, _queue_tail(target.id, clock));
        if not _group_can_start(coalesce(own, target), ready.group_key, tail) then
          busy := busy || ready.key;
          stopped := stopped + 1;
          exit when stopped = max_stopped;
          continue;
        end if;
      end if;
      if idx is null and pg_try_advisory_xact_lock(ready.key) then
        keys := keys || ready.key;
        groups := groups || ready.group_key;
        shares := shares || 1;
        found := found + 1;
      elsif shares[idx] < cap then
        shares[idx] := shares[idx] + 1;
        found := found + 1;
      else
        -- The group has reached its limit, or another claim holds its lock.
        busy := busy || ready.key;
      end if;
      if limited then
        idx := array_position(keys, ready.key);
        if idx is not null and caps[idx] is null then
          caps[idx] := cap;
          if cap = 0 then
            found := found - 1;
            max_groups := least(max_groups + 1, 250);
            max_scanned := n::bigint + 1000;
          end if;
        end if;
      end if;
    end if;
    exit when found >= wanted
      or cardinality(groups) >= max_groups
      or scanned >= max_scanned;
  end loop;
  reached_target := found >= wanted or cardinality(groups) >= max_groups
    or stopped = max_stopped;
end
$$;

comment on function _scan_in_order is 'Private: scans a queue in claim order until it has enough candidates for n jobs.';

create or replace function _scan_round_robin(
  target queue,
  n integer,
  linked boolean,
  limited boolean,
  out candidates tid[],
  out states group_state[],
  out skipped_jobs integer,
  out reached_target boolean
)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  lane record;
  front record;
  rotating boolean;
  wanted integer;
  share integer;
  groups text[];
  locked text[] := array[]::text[];
  within record;
begin
  candidates := array[]::tid[];
  skipped_jobs := 0;
  reached_target := false;
  for lane in
    select l.id, coalesce(m.head, '-infinity') as head, coalesce(m.head_id, 0) as head_id,
      min(coalesce(m.tail, '-infinity')) over () as tail
    from (
      select distinct i.id from lane i
      where i.id between _first_lane(target.id) and _last_lane(target.id)
    ) l
    left join _watermark(l.id) m on m.head <= clock
    order by l.id desc
  loop
    foreach rotating in array array[true, false] loop
      select count(*) as jobs,
        array_agg(r.ctid) filter (where r.free and r.ctid <> all (candidates)) as free,
        array_agg(r.group_key) filter (where not rotating and r.group_key is not null) as keys
      into front
      from (
        select j.ctid, j.group_key, j.group_key is null
          and (j.turn is null or not _needs_evaluation(j.linked, j.children)) as free
        from job j
        where j.lane_id = lane.id
          and j.lane_id > 0
          and (j.run_at, j.id) >= (lane.head, lane.head_id)
          and j.run_at <= clock
          and j.lease_until is null
          and (j.expires_at is null or j.expires_at > clock)
        order by j.run_at, j.id
        limit case when rotating then n - cardinality(candidates) else 1000 end
      ) r;
      exit when front.jobs = 0;
      if front.free is not null then
        candidates := candidates || _try_lock_ready(front.free, n - cardinality(candidates), clock);
      end if;
      wanted := least(n - cardinality(candidates), 250 - cardinality(locked));
      if rotating and wanted > 0 then
        groups := _rotate_groups(target, lane.id, wanted, locked, lane.tail, clock);
      else
        skipped_jobs := skipped_jobs + coalesce(cardinality(front.keys), 0);
        groups := array(
          select k.key
          from (
            select u.key
            from unnest(front.keys) with ordinality u (key, idx)
            group by u.key
            having u.key <> all (locked)
            order by min(u.idx)
            offset 0
          ) k
          where case when _first_in_groups(target, array[k.key], lane.tail, clock) <> '{}'
            then pg_try_advisory_xact_lock(_group_lock_key(target.id, k.key)) end
          limit wanted);
      end if;
      if linked then
        perform _evaluate_group_heads(target, groups);
      end if;
      -- Read the tail under the group locks: a slot holder may be in a lane that was just added.
      wanted := n - cardinality(candidates);
      if limited then
        -- Start with equal shares, so that the work is not n jobs for each of n groups.
        share := greatest(wanted - 1, 0) / greatest(cardinality(groups), 1) + 1;
        loop
          within := _next_within_limits(
            target, groups, array_fill(share, array[coalesce(cardinality(groups), 0)]),
            _queue_tail(target.id, clock), _now());
          exit when cardinality(within.candidates) not between share and wanted - 1;
          share := 4 * share;
        end loop;
        candidates := candidates || within.candidates[:wanted];
        states := states || within.states;
      else
        candidates := candidates
          || _interleave_groups(target, groups, wanted, _queue_tail(target.id, clock), _now());
      end if;
      perform _spend_locks(coalesce(cardinality(groups), 0));
      locked := locked || groups;
      reached_target := cardinality(candidates) >= n or cardinality(locked) >= 250;
      if reached_target then
        return;
      end if;
    end loop;
  end loop;
end
$$;

comment on function _scan_round_robin is 'Private: returns the ctids of up to n jobs to claim under round robin.';

create or replace function _select_for_round(
  target queue,
  n integer,
  linked boolean,
  together boolean,
  round integer,
  inout use_round_robin boolean,
  out free bigint[],
  out candidates tid[],
  out clock timestamptz,
  out skipped_jobs integer,
  out reached_target boolean,
  out jobs_may_remain boolean,
  out states group_state[],
  out ids bigint[],
  out keys text[]
)
language plpgsql
volatile
set search_path from current
as $$
declare
  -- One statement, because most queues have none of these rows.
  features constant text[] := array(
    select o.name from queue_option o where o.queue_id = target.id and o.value <> '"fifo"'
    union all
    (select 'group_setting' from group_setting s where s.queue_id = target.id limit 1));
  limited constant boolean := features && '{group_rate_limit,group_setting}';
  front record;
  within record;
  several boolean := target.group_limit > 1;
  shares integer[];
  grouped tid[];
  ungrouped bigint[];
  tail timestamptz;
begin
  if use_round_robin or round = 1 and 'group_order' = any (features) then
    use_round_robin := true;
    front := _scan_round_robin(target, case when together then 1 else n end, linked, limited);
    free := '{}';
    candidates := front.candidates;
    grouped := candidates;
    states := front.states;
    several := several or limited;
    jobs_may_remain := true;
    clock := _now();
    tail := case when together then _queue_tail(target.id, clock) end;
  else
    clock := _now();
    front := _scan_in_order(target, n, together, round, limited);
    perform _spend_locks(cardinality(front.groups));
    free := front.free;
    -- Read the tail under the group locks: a slot holder may be in a lane that was just added.
    tail := _queue_tail(target.id, clock);
    jobs_may_remain := front.reached_target;
    if cardinality(front.unevaluated) > 0 then
      jobs_may_remain := _evaluate_deps(front.unevaluated[:1000]) > 0 or jobs_may_remain;
    end if;
    if linked then
      perform _evaluate_group_heads(target, front.groups);
    end if;
    -- test point: grouped claim clock
    clock := _now();
    if limited or several then
      shares := case when front.reached_target then front.shares
        else array_fill(n, array[cardinality(front.groups)]) end;
      if limited then
        within := _next_within_limits(target, front.groups, shares, tail, clock);
        candidates := within.candidates;
        several := within.several;
        states := within.states;
      else
        candidates := _next_in_groups(target, front.groups, shares, tail, clock, null);
      end if;
    else
      candidates := _first_in_groups(target, front.groups, tail, clock);
    end if;
    if round > 2 or several then
      -- A widened scan or a group with several slots can yield more than n candidates.
      grouped := candidates;
      candidates := _order_candidates(free, candidates, not several);
      ungrouped := free;
      free := '{}';
    end if;
  end if;
  if several and cardinality(grouped) > 1 then
    -- test point: lock candidates in order
    candidates := _try_lock_in_order(
      candidates, grouped, case when together then 1 else n end, clock);
  end if;
  if together and cardinality(candidates) > 0 then
    candidates := _choose_batch(target, candidates, ungrouped, n, tail, clock);
    clock := _now();
  end if;
  if n > 1 and _max_bytes() is not null then
    if cardinality(free) > 0 then
      candidates := _order_candidates(free, candidates, not several);
      free := '{}';
    end if;
    candidates := _candidates_within_bytes(_try_lock_ready(candidates, n, clock));
  end if;
  skipped_jobs := front.skipped_jobs;
  reached_target := front.reached_target;
  if states is not null then
    select array_agg(j.id), array_agg(j.group_key) into ids, keys
    from job j where j.ctid = any (candidates);
  end if;
end
$$;

comment on function _select_for_round is 'Private: selects the jobs that one round of _claim_grouped should try to lease.';

create or replace function _stored_job(job_id bigint, clock timestamptz)
returns table (state text, token bigint)
language sql
stable
as $$
  select 'live', j.token from job j where j.id = _stored_job.job_id
  union all
  select 'dead', d.token from dead_job d where d.id = _stored_job.job_id
  union all
  select d.outcome, d.token from done_job d where d.id = _stored_job.job_id and d.keep_until > clock
$$;

comment on function _stored_job is 'Private: returns the state and token of a job that is live, dead or in unexpired history. The state is live, dead, acked or cancelled.';

create or replace function _time_to_resume(j job, clock timestamptz)
returns timestamptz
language sql
stable
return case when j.run_at > clock and j.run_at < 'infinity' and j.resume_at is not null
  then _own_run_at(j) else coalesce(j.resume_at, j.run_at) end;

comment on function _time_to_resume is 'Private: returns the resume_at of a job that is being suspended, held or parked on a prerequisite. The caller sets its run_at to infinity.';

create or replace function _tree_node()
returns text
language sql
stable
return nullif(current_setting(_setting_name('node'), true), '');

comment on function _tree_node is 'Private: returns the path of the node that enqueue_tree is inserting, or null outside it.';

create or replace function _try_lock_in_order(
  candidates tid[],
  grouped tid[],
  n integer,
  clock timestamptz
)
returns tid[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  locked tid[] := _try_lock_ready(candidates, n, clock);
  candidate record;
  blocked text[] := array[]::text[];
  all_blocked boolean := false;
begin
  if locked = candidates[:cardinality(locked)] then
    return locked;
  end if;
  locked := '{}';
  for candidate in
    select u.ctid, j.group_key, j.id is null as has_changed
    from unnest(candidates) u (ctid)
    left join lateral (select x.id, x.group_key from job x where x.ctid = u.ctid offset 0) j on true
  loop
    if candidate.has_changed then
      all_blocked := all_blocked or candidate.ctid = any (grouped);
    elsif candidate.group_key is not null and (all_blocked or candidate.group_key = any (blocked))
    then
      continue;
    elsif _try_lock_ready(array[candidate.ctid], 1, clock) = '{}' then
      blocked := blocked || candidate.group_key;
    else
      locked := locked || candidate.ctid;
      exit when cardinality(locked) = n;
    end if;
  end loop;
  return locked;
end
$$;

comment on function _try_lock_in_order is 'Private: locks the first n claimable candidates and returns their ctids. It omits the jobs that follow one of their group that it cannot lock.';

create or replace function _try_lock_jobs(ids bigint[])
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  counter constant text := _setting_name('declined_locks');
  declined constant integer := coalesce(nullif(current_setting(counter, true), '')::integer, 0);
begin
  if cardinality(ids) > 1 and declined < 8 then
    perform set_config(counter, (declined + 1)::text, true);
    return false;
  end if;
  return cardinality(ids) = cardinality(array(
    select j.id from job j where j.id = any (ids) for update skip locked));
end
$$;

comment on function _try_lock_jobs is 'Private: locks jobs without a subtransaction if it can, and returns whether it locked all.';

create or replace function _try_lock_queue_table()
returns boolean
language plpgsql
volatile
set search_path from current
as $$
begin
  lock table queue in share row exclusive mode nowait;
  return true;
exception when lock_not_available then
  return false;
end
$$;

comment on function _try_lock_queue_table is 'Private: takes the lock of _lock_queue_table if it is free, and returns whether it did.';

create or replace function _try_share_limits(queue_id bigint)
returns boolean
language sql
volatile
return pg_try_advisory_xact_lock_shared(_group_limits_lock_key(queue_id))
  and _lock_is_shareable(_limits_lock_key_0003(queue_id));

comment on function _try_share_limits is 'Private: keeps the limits of a queue from being lifted until the transaction ends. Returns false if another transaction may be lifting them.';

create or replace function _unblock_dead_jobs(queue_id bigint, n integer)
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
  ids constant bigint[] := array(
    select d.id from dead_job d
    where d.queue_id = _unblock_dead_jobs.queue_id and d.blocks
    order by d.group_key
    limit n
    for update skip locked);
begin
  if cardinality(ids) > 0 then
    update dead_job d set blocks = false where d.id = any (ids);
    perform _start_dead_retention(ids);
    perform _spend_budget('dead', cardinality(ids));
  end if;
end
$$;

comment on function _unblock_dead_jobs is 'Private: starts the retention of up to n dead jobs that blocked a group of a dropped queue.';

create or replace function _unpark_for_claim(queue_id bigint)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  tried_at text;
  this_second text;
  allowed integer;
begin
  perform from passed_over p
  where p.queue_id = _unpark_for_claim.queue_id and p.job_id is not null limit 1;
  if not found or current_setting('transaction_isolation') <> 'read committed' then
    return false;
  end if;
  tried_at := _setting_name('unpark_tried') || '_' || queue_id::text;
  this_second := floor(date_part('epoch', _now()))::bigint::text;
  perform _open_claim_budget();
  allowed := (_budget_left('dependents')).n;
  if allowed = 0 or current_setting(tried_at, true) = this_second then
    return false;
  end if;
  if _unpark_deferred_dependents(queue_id, _unpark_batch()) > 0
    and (_budget_left('dependents')).n = allowed
  then
    perform set_config(tried_at, this_second, false);
  end if;
  return (_budget_left('dependents')).n < allowed;
end
$$;

comment on function _unpark_for_claim is 'Private: unparks a batch of a queue''s deferred dependents, and returns whether it unparked any.';

create or replace function _unwrap_dead_letter(letter_id bigint, members bigint[])
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  dead dead_job := _read_dead_letter(letter_id);
  has_links constant boolean := dead.id is not null;
  ended record;
begin
  if has_links then
    delete from link l where l.job_id = letter_id and -l.on_id = -dead.id;
    perform _clear_side_rows(dead.id);
    dead.linked := true;
    dead.parent_id := _linked_parent(dead.id);
    if dead.parent_id <> all (members) then
      perform from job j where j.id = dead.parent_id for key share;
      -- The lock may have waited for the parent's ack, which deletes the link.
      dead.parent_id := case when not exists (select from dead_job d where d.id = dead.parent_id)
        then _linked_parent(dead.id) end;
    end if;
  else
    dead.id := _next_job_id();
  end if;
  dead.dead_at := _now();
  dead.attempt := 0;
  dead.blocks := false;
  insert into dead_job values (dead.*);

  delete from job j
  where j.id = letter_id
  returning j.linked or j.parent_id is not null or _pending_link_flags() is not null as linked,
    _cleanup_item(j.id, j.lane_id, j.dedup_key, j.group_key, j.awaited) as item
  into ended;
  if ended.linked or (ended.item).job_id > 0 then
    perform _clean_up_jobs('acked', array[ended.item], array[letter_id], array[letter_id]);
  end if;
  perform _forward_side_rows(letter_id, dead.id, replay => true);
  if has_links then
    -- The dead letter's errors would make get_result report the job as dead once it has ended.
    perform _clear_side_rows(letter_id);
  end if;
  return dead.id;
end
$$;

comment on function _unwrap_dead_letter is 'Private: replaces a locked dead letter with a row of dead_job, and returns its id. `members` has the ids of the jobs that are redriven together with it.';

create or replace function _wait(
  caller text,
  job_id bigint,
  token bigint,
  name text,
  signals text[],
  timeout interval,
  until timestamptz,
  sleep boolean,
  beside text[],
  out outcome text,
  out signal text,
  out value jsonb,
  out deadline timestamptz
)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  lease_until timestamptz;
  clock timestamptz;
  wait job_step;
  unknown text;
begin
  if job_id is null or token is null then
    raise exception 'job_id and token must not be null' using errcode = '22023';
  end if;
  perform _check_step_name('name', name);
  perform _require_read_committed(caller);
  select j.lease_until into lease_until
  -- test point: wait lock
  from job j where j.id = job_id and j.token = token for update;
  clock := _now();
  if (lease_until > clock) is not true then
    outcome := _lost_or_gone(job_id);
    return;
  end if;

  loop
    select * into wait from job_step s
    where s.job_id = job_id and s.depth = 0 and not s.is_signal and s.name = name collate "C";
    exit when found;
    perform _begin_wait(job_id, name, signals, timeout, until, sleep, clock);
  end loop;
  if wait.signal is null then
    raise exception 'the name of the wait belongs to a step'
      using errcode = 'JQ004', detail = format('job %s, name "%s"', job_id, name);
  end if;
  outcome := wait.outcome;
  deadline := wait.deadline;

  if outcome is null then
    select w.signals into signals from job_wait w
    where w.job_id = job_id and w.depth = 0 and w.name = name collate "C";
    wait.signal := _first_signal(job_id, coalesce(signals, array[wait.signal]));
    outcome := case
      when wait.signal is not null then 'signalled' when deadline <= clock then 'timed out' end;
    if outcome is not null and not _end_wait(job_id, name, wait.signal, outcome) then
      outcome := null;
    end if;
  end if;

  if outcome = 'signalled' then
    select s.name, s.value into signal, value from job_step s
    where s.job_id = job_id and s.depth = 0 and s.is_signal and s.name = wait.signal;
  elsif outcome is null and beside is null then
    outcome := 'pending';
  elsif outcome is null then
    select u.name into unknown
    from unnest(beside) u (name)
    where not exists (
      select from job_step s
      where s.job_id = job_id and s.depth = 0 and not s.is_signal and s.name = u.name collate "C"
        and s.signal is not null
      offset 0);
    if found then
      raise exception 'option "beside" names a wait that has not begun'
        using errcode = '22023', detail = format('job %s, name "%s"', job_id, left(unknown, 200));
    end if;
    beside := beside || name;
    update job_wait w
    set abandoned = false
    where w.job_id = job_id and w.depth = 0 and w.abandoned and w.name = any (beside collate "C");
    outcome := _release_to_wait(job_id, token, _end_of_waits(job_id, beside));
  end if;
end
$$;

comment on function _wait is 'Private: begins or continues a wait. It returns the wait''s outcome, or releases the job until this wait or one of those in `beside` can end. If `beside` is null, the job keeps its lease.';

create or replace function _wake_postponed_jobs(queue_id bigint, key text, after timestamptz)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  postponed postponed_job[];
  locked bigint[];
  ids bigint[];
  stamp timestamptz;
begin
  if key is null then
    postponed := array(
      select p from postponed_job p where p.queue_id = queue_id and p.run_at > after);
  else
    postponed := array(
      select p from postponed_job p
      where p.queue_id = queue_id and p.group_key = key and p.run_at > after);
  end if;
  if postponed = '{}' then
    return false;
  end if;
  locked := array(
    select j.id
    from unnest(postponed) u
    cross join lateral (
      select x.id from job x
      where x.id = u.job_id and x.run_at = u.run_at
      for no key update skip locked
    ) j);
  -- Read postponed_job again, because reschedule may have given a job the same time meanwhile.
  with waiting as (
    select u.job_id, u.group_key, u.job_id = any (locked) as is_locked
    from unnest(postponed) u
    where exists (
        select from job x
        where x.id = u.job_id and x.run_at = u.run_at and x.resume_at < x.run_at
        offset 0)
      and exists (
        select from postponed_job p
        where p.queue_id = u.queue_id and p.group_key = u.group_key and p.run_at = u.run_at
          and p.job_id = u.job_id
        offset 0)
  ), recorded as (
    insert into passed_over
    select distinct queue_id, w.group_key from waiting w where not w.is_locked
  )
  select array_agg(w.job_id) into ids from waiting w where w.is_locked;
  if ids is null then
    return false;
  end if;
  stamp := _register_job_lanes(ids);
  update job j set run_at = stamp where j.id = any (ids);
  perform _notify_if_idle(queue_id);
  return true;
end
$$;

comment on function _wake_postponed_jobs is 'Private: makes the jobs due that _hold_group has postponed beyond `after`. If `key` is null, it does so for all groups of the queue. Returns whether it found any.';

create or replace function _warn_of_capped_delay(
  target queue,
  retry_delay interval,
  retry_max_delay interval
)
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  delay constant interval := coalesce(retry_delay, nullif(target.retry_delay, '500 ms'));
  cap constant interval := _max_retry_delay(retry_delay, retry_max_delay, target);
begin
  if delay > cap and num_nonnulls(retry_delay, retry_max_delay) > 0 then
    raise warning 'retry_max_delay (%) shortens retry_delay (%)', cap, delay
      using errcode = '01JQ1',
        detail = format('queue "%s"', target.name),
        hint = 'Raise retry_max_delay, or lower retry_delay.';
  end if;
end
$$;

comment on function _warn_of_capped_delay is 'Private: warns if a call''s retry_delay and retry_max_delay, or one of them and the queue''s other setting, conflict.';

create or replace function _without_obstacles(members bigint[], selected bigint[])
returns bigint[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return array(
    with recursive omitted (id) as (
      select m.id
      from (select unnest(members) except select unnest(selected) offset 0) m (id)
      where _redrive_obstacle(m.id) is not null
      union
      select d.id
      from omitted o
      cross join lateral (select x.on_id from link x where x.job_id = o.id and x.child offset 0) l
      cross join lateral (select x.id from dead_job x where x.id = l.on_id offset 0) d
    )
    select unnest(members) except select o.id from omitted o order by 1);
end
$$;

comment on function _without_obstacles is 'Private: removes the members that cannot return from the trees of a redrive, unless the caller has selected them.';

create or replace function explain_signal(
  job_id bigint,
  name text,
  out too_late text,
  out waiting_for text[]
)
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  subject record;
begin
  if job_id is null then
    raise exception 'job_id must not be null' using errcode = '22023';
  end if;
  perform _check_step_name('name', name);
  waiting_for := '{}';
  select j.expires_at <= _now() as expired,
    j.payload ->> 'schema' = 'pgq_sql.dead-letter.v1' as is_letter
  into subject
  from job j where j.id = job_id;
  if not found then
    too_late := (select 'dead' from dead_job d where d.id = job_id);
  elsif subject.expired then
    too_late := 'expired';
  else
    waiting_for := array(
      select distinct u.signal collate "C"
      from _open_waits(job_id) w, unnest(w.signals) u (signal)
      where not w.abandoned and not w.sleep
      order by 1);
    too_late := case
      when name = any (waiting_for) then null
      when subject.is_letter then 'dead'
      when exists (
        select from job_step s
        left join lateral (
          select x.signals from job_wait x
          where x.job_id = s.job_id and x.depth = 0 and x.name = s.name offset 0) w on true
        where s.job_id = job_id and s.depth = 0 and not s.is_signal and s.outcome = 'timed out'
          and name collate "C" = any (coalesce(w.signals, array[s.signal]))) then 'timed out'
    end;
  end if;
  if exists (
    select from job_step s
    where s.job_id = job_id and s.depth = 0 and s.is_signal and s.name = name collate "C"
      and s.outcome = 'delivered')
  then
    too_late := null;
  end if;
end
$$;

comment on function explain_signal is $comment$
Returns whether a signal is too late for a job, and which signals the job is waiting for.

Call it after `signal` has returned `stored`. `too_late` is null if a wait has taken the signal or
the job is gone. Otherwise it is null or one of these:

* `timed out`: a wait for the signal has timed out. Only a later wait can take the signal.
* `dead`: the job is dead or is a dead letter. It keeps the signal for a redrive.
* `expired`: the job has expired, and will be dead after the next sweep.

`waiting_for` has the signals of the job's open waits, other than sleeps. It is empty if the job is
not live or has expired.

Arguments:
  job_id: The job to which the signal was sent.
  name: The name of the signal, 1 to 200 bytes.

Errors: 22023.

Example:
  select pgq_sql.wait_for(job_id => 1, token => 1, name => 'approved');
  select pgq_sql.signal(job_id => 1, name => 'aproved');
  -- stored
  select too_late, waiting_for[1] from pgq_sql.explain_signal(job_id => 1, name => 'aproved');
  -- null | approved
$comment$;

create or replace function get_waits(job_id bigint)
returns table (name text, outcome text, signals text[], sleep boolean, deadline timestamptz)
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
begin
  return query
  select s.name, s.outcome, coalesce(w.signals collate "default", array[s.signal]),
    w.sleep is true, s.deadline
  from get_steps(get_waits.job_id) s
  left join lateral (
    select x.signals, x.sleep from job_wait x
    where x.job_id = get_waits.job_id and x.depth = 0 and x.name = s.name collate "C"
    offset 0) w on true
  where s.kind = 'wait'
  order by s.created_at, s.name collate "C";
end
$$;

comment on function get_waits is $comment$
Returns the waits and sleeps of a job, oldest first.

`outcome` is `waiting`, `signalled` or `timed out`. `signals` has all signals that can end the wait.
`sleep` says whether it began with the option `sleep` of `wait_for_any`.

Arguments:
  job_id: A live, dead or done job.

Errors: 22023.

Example:
  select pgq_sql.wait_for_any(job_id => 1, token => 1, name => 'review', signals => '{yes,no}');
  select name, outcome, cardinality(signals) from pgq_sql.get_waits(job_id => 1);
  -- review | waiting | 2
$comment$;

create or replace function restart_attempts(job_id bigint, token bigint)
returns text
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
begin
  if job_id is null or token is null then
    raise exception 'job_id and token must not be null' using errcode = '22023';
  end if;
  update job j
  set attempt = 1
  where j.id = job_id and j.token = token and j.lease_until > _now();
  if not found then
    return _lost_or_gone(job_id);
  end if;
  delete from suspect s where s.job_id = job_id;
  return 'restarted';
end
$$;

comment on function restart_attempts is $comment$
Makes the running attempt of a job count as its first.

The backoff and `max_attempts` start again. The lease, `max_run_time` and the error history do not
change. Call it only after the job has made progress, such as a saved step, because a job that calls
it in every attempt can retry for ever.

Returns `restarted`, or `lost` or `gone` as in `ack`.

Arguments:
  job_id: The job, as `claim` returned it.
  token: The token of the lease, as `claim` returned it.

Errors: 22023.

Example:
  select pgq_sql.restart_attempts(job_id => 1, token => 1);
  -- restarted
$comment$;

create or replace function wait_for_any(
  job_id bigint,
  token bigint,
  name text,
  signals text[],
  timeout interval default null,
  until timestamptz default null,
  options jsonb default '{}',
  out outcome text,
  out signal text,
  out value jsonb,
  out deadline timestamptz
)
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  sleep constant jsonb := coalesce(nullif(options -> 'sleep', 'null'), 'false');
  release constant jsonb := coalesce(nullif(options -> 'release', 'null'), 'true');
  beside constant jsonb := coalesce(nullif(options -> 'beside', 'null'), '[]');
begin
  perform _check_options(case jsonb_typeof(options)
    when 'object' then options - '{sleep,release,beside}'::text[] else options end);
  if jsonb_typeof(sleep) <> 'boolean' then
    raise exception 'option "sleep" must be a boolean' using errcode = '22023';
  elsif jsonb_typeof(release) <> 'boolean' then
    raise exception 'option "release" must be a boolean' using errcode = '22023';
  elsif jsonb_typeof(beside) <> 'array' then
    raise exception 'option "beside" must be an array' using errcode = '22023';
  elsif jsonb_array_length(beside) > 1000
    or exists (select from jsonb_array_elements(beside) e where jsonb_typeof(e) <> 'string')
  then
    raise exception 'option "beside" must have at most 1000 strings' using errcode = '22023';
  end if;
  select * into outcome, signal, value, deadline
  from _wait(
    'wait_for_any', job_id, token, name, signals, timeout, until, sleep::boolean,
    case when release::boolean then array(select jsonb_array_elements_text(beside)) end);
end
$$;

comment on function wait_for_any is $comment$
Returns the first of several signals of a running job, or releases the job until one arrives.

`outcome` is as in `wait_for`. If it is `signalled`, `signal` is the name of the signal that ended
the wait. Of several stored signals the earliest wins, and the others stay available to other waits.

A wait that has begun ignores `signals`, `timeout`, `until` and the option `sleep`.

Arguments:
  job_id: The job, as `claim` returned it.
  token: The token of the lease, as `claim` returned it.
  name: The name of the wait, 1 to 200 bytes. It must differ from the names of the job's steps.
  signals: The names of 1 to 100 signals, each of 1 to 200 bytes.
  timeout: How long from now the wait times out. Null means at `until`.
  until: When the wait times out, which may be in the past. It excludes `timeout`. If both are null,
    the wait has no deadline.
  options: A JSON object with the keys below.

Options:
  sleep: If true, the wait is shown as a sleep. Its signals still end it early.
  release: If false, the job keeps its lease, and the outcome is `pending` instead of `waiting`.
  beside: An array of the names of other waits of the job that have begun. The released job also
    runs again as soon as one of those can end. The call does not end them, and ignores those that
    have ended.

Errors: 22023, JQ004 (the name belongs to a step), JQ005, JQ008; 25001 above READ COMMITTED.

Example:
  select pgq_sql.signal(job_id => 1, name => 'rejected', value => '"too late"');
  select outcome, signal, value from pgq_sql.wait_for_any(
    job_id => 1, token => 1, name => 'review', signals => '{approved,rejected}');
  -- signalled | rejected | "too late"
$comment$;

comment on function _transfer_key is 'Private: takes a dedup key from a live job and reserves it for a new job. Returns false if the job or key no longer exists, and null if the key''s window is open.';

comment on function child_results is $comment$
Returns the outcomes of a job's children, one row per child in id order.

`outcome` is `acked`, `dead` or `cancelled`, or null while the child is live. `result` comes from
the child's ack, and `error` is set if the child died or `on_dead` cancelled it. Returns no rows if
the job has no children or has ended. The rows remain while the parent is dead, or is kept after
`on_dead` has cancelled it.

Arguments:
  job_id: The parent.

Errors: 22023.

Example:
  select pgq_sql.enqueue('emails', parent_id => 2);
  select pgq_sql.ack(job_id, token, result => '42') from pgq_sql.claim('emails', 'worker-2');
  select outcome, result from pgq_sql.child_results(job_id => 2);
  -- acked | 42
$comment$;

comment on column queues.retry_max_delay is
  'Maximum retry delay before jitter. Unless it was given, it does not shorten retry_delay.';

comment on view dedup_keys is
  'Dedup keys of live jobs and open windows. A job that can no longer run is listed until it ends.';

comment on column jobs.retry_max_delay is
  'Maximum retry delay before jitter. Unless it was given, it does not shorten retry_delay.';

comment on function restore_job is $comment$
Returns a cancelled job from `done_jobs` to its queue.

The job has the same id, settings and dedup key, and no attempts used. The function returns
`restored`, or `suspended` if the job had children or unmet dependencies. After `resume`, such a job
waits for them again only if `on_dead` had cancelled it. If the job that failed is still dead or
cancelled, the restored job is held, as with `on_dead => 'hold'`.

The other results change nothing: `duplicate` if another job holds the dedup key; `live`, `dead` or
`done` if the job is not cancelled; and `gone` if it is not stored.

Arguments:
  job_id: The cancelled job.

Errors: JQ001 (its queue was dropped), JQ003 (its parent has ended), 22023.

Example:
  select pgq_sql.cancel(job_id => 2);
  select pgq_sql.restore_job(job_id => 2);
  -- restored
$comment$;

comment on function _expires_for is 'Private: returns whether the claims of a queue expire the jobs of a lane before others: those of the queue itself, and those that become its dead letters.';

comment on function get_steps is $comment$
Returns the steps, waits and signals of a job, oldest first.

`outcome` depends on `kind`:

* A `step` is `saved`.
* A `wait` is `waiting`, `signalled` or `timed out`. A signalled wait has the `value` of its signal.
* A `signal` is `stored` or `delivered`.

The columns `signal` and `deadline` are set only for a wait. `ended_at` is set once a wait has ended
or a signal is delivered. Of several signals, `signal` is the one that ended the wait, or else the
first. `get_waits` lists them all.

Arguments:
  job_id: A live, dead or done job.

Errors: 22023.

Example:
  select pgq_sql.save_step(job_id => 1, token => 1, name => 'render', value => '"Hello"');
  select kind, name, outcome, value from pgq_sql.get_steps(job_id => 1);
  -- step | render | saved | "Hello"
$comment$;

comment on table group_throttle is 'Usage of group rates. Written by _enforce_group_limits.';

comment on table given_retry_limit is
  'Versions of queue settings whose retry_max_delay of 5 minutes is not the default. Inserted by '
  'create_queue, alter_queue and import_jobs.';

comment on table job_wait is 'Further properties of the waits in job_step.';

comment on table pruned_pause is
  'Pauses of pruned schedules. Inserted by declare_schedules, deleted by schedule and unschedule.';

comment on column given_retry_limit.version is 'Version in table queue.';

comment on column job_wait.abandoned is
  'Whether the job was acked with the wait open, and has not returned to it.';

comment on column job_wait.depth is 'As in job_step.';

comment on column job_wait.job_id is 'Id of the job.';

comment on column job_wait.name is 'Name of the wait.';

comment on column job_wait.signals is
  'The signals that can end the wait, or null if that is only job_step.signal.';

comment on column job_wait.sleep is 'Whether the wait is a sleep.';

comment on column pruned_pause.queue is 'Name of its queue. The row moves with that queue.';

comment on column pruned_pause.schedule is 'Name of the schedule.';

if current_setting('pgq_install.committed') = any ('{base,0002,0003,0004}') then
drop function if exists
  _routines,
  _ailing_schedules,
  _mend_links,
  _bury_orphans,
  _make_days,
  _readmit,
  _check_letter,
  _revive,
  _whole_trees,
  _dead_family,
  _dead_ids,
  _cancel_family,
  _state,
  _held_up,
  _too_large,
  _look_ahead,
  _claim_in_order,
  _run_of_group,
  _at_hand,
  _in_turn,
  _walk,
  _judge_groups,
  _throttled,
  _throttle_key,
  _fire_schedules,
  _fire,
  _next_run,
  _clock_change,
  _next_time,
  _link,
  _depend,
  _seen_alive,
  _adopt,
  _mark_later,
  _let_in,
  _withdraw,
  _debounced,
  _give_keys,
  _give_key,
  _pass_key,
  _take_keys,
  _take_key,
  _has_begun,
  _policy,
  _check_keys,
  _check_key,
  _change_queues,
  _need_read_committed,
  _settings,
  _keep_house,
  _stands_still,
  _tended,
  _bury_expired,
  _expired_until,
  _seek_places,
  _line_up,
  _surplus,
  _group_key,
  _lapsed,
  _keep,
  _add_done_day,
  _has_done_day,
  _done_day,
  _bury,
  _entomb,
  _tie_up,
  _pick_up,
  _look_again,
  _free_places,
  _free_keys,
  _loose_end,
  _reopen,
  _absent,
  _lock_in_order,
  _in_id_order,
  _descend,
  _unlink,
  _carry_on,
  _judge,
  _give_up,
  _must_wait,
  _lost,
  _forget,
  _report,
  _mark_linked,
  _hold_back,
  _let_go,
  _link_key,
  _unmarked,
  _ours,
  _wake_queues,
  _wake,
  _nobody_waits,
  _idle_key,
  _tail,
  _advance_marks,
  _settled,
  _announce,
  _enter_timeline,
  _timeline,
  _slot_key,
  _slot,
  _lane_key,
  _check_items,
  _check_batch,
  _dims,
  _can_be_job,
  _exact_or_forever,
  _pick,
  _exact;
end if;

if current_setting('pgq_install.committed') = any ('{base,0003,0004}') then
drop function if exists
  _scan_candidates,
  _round_robin_candidates,
  _jobs_within_bytes,
  _was_claimed_since,
  _repair_links,
  _queues_to_sweep,
  _expiry_cursor,
  _expire_queue_jobs,
  _expire_jobs,
  _merge_queue_settings,
  _routes,
  _outbox_arguments,
  _insert_jobs,
  _enqueue_job,
  _enqueue_items,
  _batch_items,
  _resolve_dedup,
  _restore_lanes;
end if;

if current_setting('pgq_install.committed') = any ('{base,0004}') then
drop function if exists
  _select_grouped,
  _scan_lanes,
  _rotate_candidates,
  _apply_group_limits,
  _check_dead_letter;
end if;

perform set_config('check_function_bodies', check_bodies, true);

drop function _lock_for_migration;

do $$ begin perform _finish_release(); end $$;

end $release$;

update alembic_version set version_num = '0004' where version_num = '0003';

$changes$, '<question mark>', chr(63)), chr(13), '');
elsif replace(installed, 'base', '0000') < '0004' then
  raise exception 'schema % is at %, this script starts from 0003',
    quote_ident(schema_name), installed
    using errcode = 'JQ006', hint = case installed when 'base' then 'Run install.sql.'
      else format('Run upgrade_from_%s.sql.', installed) end;
end if;

-- Ends every migration: repairs the installation if necessary, and restores the settings of the
-- transaction, which may belong to an application and continue.
do $$
begin
  if to_regproc('_repair') is not null then
    perform _repair();
  end if;
  perform set_config('search_path', current_setting('pgq_install.search_path'), true);
  perform set_config('lock_timeout', current_setting('pgq_install.lock_timeout'), true);
end $$;
end $pgq_sql$;
