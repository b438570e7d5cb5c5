-- Migrates the job queue pgq_sql from release 0006 to 0007.
--
-- This is one statement. It runs in the caller's transaction if there is one, and changes no
-- setting. It does nothing if the schema is already at 0007 or a later release.
do $pgq_sql$
declare
  schema_name constant text := 'pgq_sql';
  installed text;
  detail text;
  hint text;
  context text;
  messages constant text := current_setting('client_min_messages');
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
  has_objects boolean;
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
          hint = format('Use an existing schema, and give it the comment "Shared with pgq_sql" so '
            'that a removal keeps it. Ask the owner of the database for: '
            'create schema %I authorization %I;', target, current_user);
    end;
  elsif owner <> current_user then
    raise exception 'schema % belongs to %, not to %',
      quote_ident(target), quote_ident(owner), quote_ident(current_user)
      using errcode = 'insufficient_privilege',
        hint = format('Connect as %I or use SET ROLE, or install into another schema.', owner);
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

  -- A schema with other objects is the application's, and so is its comment.
  has_objects := exists (
    select from pg_depend d
    join pg_namespace n on n.oid = d.refobjid
    where d.refclassid = 'pg_namespace'::regclass and d.deptype = 'n' and n.nspname = target);
  if not has_objects and obj_description(quote_ident(target)::regnamespace, 'pg_namespace') is null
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
  if release is null and to_regprocedure('_finish_release()') is not null then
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

  perform set_config('pgq_install.had_objects', has_objects::text, true);
  -- Later statements of the migration can set these.
  perform set_config('pgq_install.locks', '', true);
  perform set_config('pgq_install.target', '', true);
  perform set_config('pgq_install.grants', '{}', true);
  perform set_config('pgq_install.warnings', '{}', true);
end $$;

set local pgq_install.releases = '{0001,0002,0003,0004,0005,0006,0007}';

-- Compares the schema in pgq_install.schema with its version table and with the search_path of its
-- functions. It changes nothing and needs no privilege, so that `pgq migrate --check` can run it.
-- It sets pgq_install.former_name if the schema was renamed.
do $$
declare
  target constant text := current_setting('pgq_install.schema');
  namespace constant oid := (select oid from pg_namespace where nspname = target);
  version_table constant oid := (
    select oid from pg_class where relnamespace = namespace and relname = 'alembic_version');
  reporter constant oid := (
    select oid from pg_proc
    where pronamespace = namespace and proname = 'schema_version' and pronargs = 0);
  releases constant text[] := current_setting('pgq_install.releases')::text[];
  recorded text;
  reported text;
  pinned text;
begin
  perform set_config('pgq_install.former_name', '', true);
  if not exists (select from pg_type where typnamespace = namespace and typname = 'claimed_job')
    and not exists (
      select from pg_proc where pronamespace = namespace and proname = '_finish_release')
  then
    if version_table is not null then
      raise exception 'schema % has the migrations of another application', quote_ident(target)
        using errcode = 'JQ006',
          detail = 'it has a table alembic_version, but no queue',
          hint = format('Choose another schema name. Or set version_table="app_version" in your '
            'env.py, and run: alter table %1$I.alembic_version rename to app_version; '
            'alter index %1$I.alembic_version_pkc rename to app_version_pkc;', target);
    end if;
    return;
  end if;

  -- The most frequent path counts, because a single function may have been edited.
  select mode() within group (order by substr(setting, length('search_path=') + 1)) into pinned
  from pg_proc, unnest(proconfig) setting
  where pronamespace = namespace and starts_with(proname, '_')
    and starts_with(setting, 'search_path=') and strpos(setting, 'pg_temp') > 0;
  if (parse_ident(pinned, false))[1] <> target then
    perform set_config('pgq_install.former_name', (parse_ident(pinned, false))[1], true);
  end if;

  -- A role with a capability can call the function, but cannot read the table.
  if has_schema_privilege(namespace, 'usage') and has_table_privilege(version_table, 'select')
    and has_function_privilege(reporter, 'execute')
  then
    execute format('select string_agg(version_num, '', ''), %1$I.schema_version()
      from %1$I.alembic_version', target) into recorded, reported;
  end if;
  -- The caller deals with a release that it does not know. The row is not corrected here, because
  -- the function could be the wrong one, and repeating an upgrade deletes data.
  if recorded <> reported and array[recorded, reported] <@ releases then
    raise exception 'the version table of schema % says %, but its functions are those of '
      'release %', quote_ident(target), recorded, reported
      using errcode = 'JQ006',
        hint = 'If alembic stamp or a restore of data has changed the table, correct it as '
          'the owner of the schema, and migrate again: '
          || format('update %I.alembic_version set version_num = %L where true;', target, reported);
  end if;
end $$;

installed := current_setting('pgq_install.release');
if to_regproc('queue_shard') is not null then
  raise exception 'schema % is a router', quote_ident(schema_name)
    using errcode = 'JQ006', hint = 'Connect to a shard.';
elsif installed = '0006' then
-- DROP IF EXISTS would send hundreds of notices.
perform set_config('client_min_messages', 'warning', true);
begin
-- Some tools replace question marks, and some checkouts change line endings.
execute replace(replace($changes$

set local pgq_install.added_functions = '{
"_awaits_commit(queue)", "_boolean_option(jsonb,text)",
"_bucket_is_free(bigint,timestamp with time zone)", "_check_dead_selection(bigint[],text,integer)",
"_commit_check_interval()", "_defers_maintenance()", "_failed_runs(bigint,integer,text)",
"_first_due_at(queue,timestamp with time zone)", "_group_is_blocked(bigint,text)",
"_has_other_privileges(oid)", "_is_declared_shared()", "_is_held_back(queue,text)",
"_is_own_function(text)", "_is_stop_announced(bigint,bigint)",
"_lock_oldest_dead_jobs(text,integer,bigint[])", "_max_tested_buckets()",
"_notify_of_jobs(bigint,boolean,boolean)", "_notify_queue_change(queue,boolean)",
"_oldest_orphans(text,integer)", "_own_objects()", "_poll_queues(text[],boolean)",
"_prepare_first_registration()", "_reader_findings()",
"_record_passed_producers(bigint,timestamp with time zone,timestamp with time zone)",
"_record_stopped_attempts(bigint[])", "_recover_late_jobs(bigint,integer)",
"_reject_follow_up_queue(text)", "_released_failures(bigint)", "_request_may_wait(job_request)",
"_schema_functions()", "_schema_relations()", "_set_deferred_maintenance(boolean)",
"_sharing_declaration()", "_sweep_is_done(bigint,double precision)", "_sweep_retry_states(integer)",
"_sweep_stopping_leases(integer)", "announce_stop(bigint[],bigint[])", "get_retry_state(bigint)",
"poll_queues_expecting_commits(text[])", "save_retry_state(bigint,bigint,integer,jsonb,text)"}';

set local pgq_install.other_functions = '{
"_absent(bigint)", "_add_done_day(timestamp with time zone)", "_adopt(bigint[],bigint)",
"_advance_marks(bigint)", "_ailing_schedules()", "_announce(bigint)",
"_apply_group_limits(queue,group_state[],text[],timestamp with time zone)",
"_at_hand(tid[],integer,timestamp with time zone)",
"_batch_items(jsonb,integer,text[],interval[],timestamp with time zone[],text,interval,interval,jsonb)",
"_bury(bigint[],text,text[])", "_bury_expired(integer,boolean)", "_bury_orphans(bigint,integer)",
"_can_be_job(jsonb,jsonb,integer,interval,timestamp with time zone,integer,timestamp with time zone)",
"_cancel_family(bigint,boolean)", "_carry_on(job[])",
"_change_live_batch(text,jsonb,bigint[],boolean)", "_change_queues(boolean)",
"_check_batch(jsonb[],text[])", "_check_dead_letter(bigint,text,jsonb,jsonb)",
"_check_items(bigint[],bigint[],text[])", "_check_key(text,text,interval,interval,boolean,bigint)",
"_check_keys(text[],text,interval,interval,interval[],timestamp with time zone[],text[])",
"_check_letter(bigint,text,jsonb,jsonb)",
"_claim_in_order(text,text,integer,interval,boolean,boolean,integer)",
"_clock_change(text,timestamp with time zone,timestamp with time zone)",
"_count_by_error(jsonb,integer)", "_dead_family(bigint[],boolean)",
"_dead_ids(bigint[],text,integer)",
"_debounced(timestamp with time zone,interval,timestamp with time zone,timestamp with time zone)",
"_depend(bigint[],bigint[])", "_descend(bigint[])", "_dims(anyarray)",
"_done_day(timestamp with time zone)",
"_enqueue_items(queue,jsonb,text[],jsonb[],integer[],interval[],timestamp with time zone[],jsonb[],integer,interval,interval,text,double precision,interval,interval,numrange,text[],text[],text,interval,interval,bigint,bigint[],text,jsonb)",
"_enqueue_job(queue,jsonb,integer,interval,timestamp with time zone,integer,interval,interval,text,double precision,interval,interval,numrange,text,text,text,interval,interval,bigint,bigint[],text,jsonb)",
"_enter_timeline()", "_entomb(bigint[],text,text[],bigint[])", "_exact(interval)",
"_exact_or_forever(interval)", "_expire_jobs(integer,boolean)",
"_expire_queue_jobs(bigint,integer)", "_expired_until(integer)", "_expiry_cursor(integer)",
"_fire(schedule,timestamp with time zone,integer)", "_fire_schedules(integer,bigint)",
"_forget(bigint[])", "_free_keys(loose_end[],boolean)", "_free_places(queue,text)",
"_give_key(bigint,text,bigint,timestamp with time zone,interval)",
"_give_keys(bigint,bigint[],text[],bigint[],bigint[])", "_give_up(bigint[])",
"_group_key(bigint,text)", "_has_begun(bigint)", "_has_done_day(timestamp with time zone)",
"_held_up(job)", "_hold_back(bigint[])", "_idle_key(bigint)", "_in_id_order(bigint[])",
"_in_turn(bigint[],tid[],boolean)",
"_insert_jobs(queue,jsonb[],integer[],interval[],timestamp with time zone[],jsonb[],text[],integer,interval,interval,text,double precision,interval,interval,numrange)",
"_jobs_within_bytes(text,integer,bigint)", "_judge(bigint[])", "_judge_groups(queue,text[])",
"_keep(job[],text,bigint[],jsonb[])", "_keep_house(bigint)", "_lane_key(bigint)",
"_lapsed(bigint,timestamp with time zone,bigint,integer)", "_let_go(bigint[])",
"_let_in(queue,text,boolean,boolean)", "_line_up(queue,integer)",
"_link(bigint[],bigint,bigint[],text,job)", "_link_key()", "_lock_in_order(bigint[],bigint[])",
"_look_again(loose_end[])", "_look_ahead(bigint,integer)",
"_loose_end(bigint,bigint,text,text,boolean)", "_lost(bigint,text)", "_make_days(bigint)",
"_mark_later(bigint)", "_mark_linked(bigint[])", "_mend_links(integer)",
"_merge_queue_settings(queue,integer,interval,text,double precision,interval,interval,numrange,interval,interval,interval,text,text,integer,integer,interval,integer,text,boolean,integer,text[])",
"_must_wait(bigint,text)", "_need_read_committed(text)",
"_next_run(bigint[],text,timestamp with time zone)",
"_next_time(bigint[],timestamp without time zone)", "_nobody_waits(bigint)", "_ours(xid)",
"_outbox_arguments(jsonb)", "_pass_key(bigint,text,bigint)", "_pick(anyarray,bigint[])",
"_pick_up(bigint,integer)", "_policy(queue,text,interval,text,text)", "_queues_to_sweep()",
"_readmit(queue,jsonb,jsonb,text)", "_reopen(bigint[])", "_repair_links(integer)",
"_report(bigint[],text,jsonb[],text[])",
"_reschedule_batch(jsonb,bigint[],boolean,timestamp with time zone)",
"_reserve_external_id(bigint,text)", "_resolve_dedup(queue,text,boolean,boolean)",
"_restore_lanes()", "_revive(bigint[])", "_rotate_candidates(queue,integer,boolean,boolean)",
"_round_robin_candidates(queue,integer,boolean)", "_routes(text)", "_routines()",
"_run_of_group(queue,text,timestamp with time zone,integer)",
"_scan_candidates(queue,integer,boolean,integer)",
"_scan_lanes(queue,integer,boolean,integer,boolean)", "_seek_places(queue,bigint)",
"_seen_alive(bigint[])", "_select_grouped(queue,integer,boolean,boolean,integer,boolean)",
"_settings(queue,integer,interval,text,double precision,interval,interval,numrange,interval,interval,interval,text,text,integer,integer,interval,integer,text,boolean,integer,text[])",
"_settled(bigint,timestamp with time zone)", "_slot(timestamp with time zone)",
"_slot_key(bigint,timestamp with time zone)", "_stands_still(bigint,timestamp with time zone)",
"_state(bigint)", "_surplus(bigint[],integer)", "_tail(bigint,timestamp with time zone)",
"_take_key(bigint,text,boolean,boolean)", "_take_keys(bigint,text[],boolean,boolean)",
"_tended(bigint)", "_throttle_key(bigint)", "_throttled(queue)", "_tie_up(loose_end[],boolean)",
"_timeline()", "_too_large(bigint[],jsonb[])", "_unlink(job[],text,bigint[],jsonb[])",
"_unmarked()", "_wake(bigint)", "_wake_queues(bigint[])", "_walk(queue,integer,boolean,integer)",
"_was_claimed_since(queue,timestamp with time zone)", "_whole_trees(bigint[])", "_withdraw(bigint)"}';

set local pgq_install.added_relations = '{
{passed_producer,087d7d864df8c46f0e3ab0aeeb28de14}, {retry_state,66b8544c2e314a5f67d77cabdb04715a},
{stopping_lease,ee169b8c680dba4c1d827d20737e1229}}';

-- Rejects a migration that would replace or drop an object of an application, or overload one of
-- its functions. The caller has set these arrays:
--
--   pgq_install.added_functions  signatures of the functions that the migration adds
--   pgq_install.other_functions  signatures that it creates on the way, or drops if they exist
--   pgq_install.added_relations  {name, MD5 of the comment} of the tables, views, sequences and
--                                types that it adds or drops
--
-- An earlier migration may have left such an object for running calls. Its comment identifies it.
do $$
declare
  namespace constant oid := (select oid from pg_namespace where nspname = current_schema());
  added constant text[] := current_setting('pgq_install.added_functions')::text[];
  others constant text[] := current_setting('pgq_install.other_functions')::text[];
  relations constant text[] := current_setting('pgq_install.added_relations')::text[];
  -- After a restore without comments, the name has to suffice. No migration changes this comment.
  has_no_comments constant boolean := current_setting('pgq_install.release') <> 'base'
    and obj_description(to_regclass('routine'), 'pg_class') is null;
  -- A migration that has left a relation has also left functions.
  has_leftovers constant boolean := exists (
    select from pg_proc p
    where p.pronamespace = namespace
      and replace(p.oid::regprocedure::text, '"', '') = any (added || others));
  conflicts text[];
begin
  conflicts := array(
    select 'function ' || f.signature
    from pg_proc p
    cross join replace(p.oid::regprocedure::text, '"', '') f (signature)
    where p.pronamespace = namespace
      and (p.proname in (select split_part(s, '(', 1) from unnest(added) s)
        or f.signature = any (others))
      and not (f.signature = any (added || others) and starts_with(p.proname, '_')
        and (has_no_comments or coalesce(obj_description(p.oid, 'pg_proc'), '') ~ 'Private'))
    union all
    select coalesce(pg_describe_object('pg_class'::regclass, c.oid, 0),
      pg_describe_object('pg_type'::regclass, t.oid, 0))
    from generate_subscripts(relations, 1) i
    left join pg_class c on c.relnamespace = namespace and c.relname = relations[i][1]
    left join pg_type t on t.typnamespace = namespace and t.typname = relations[i][1]
    where coalesce(c.oid, t.oid) is not null and not (has_no_comments and has_leftovers)
      and md5(coalesce(obj_description(c.oid, 'pg_class'), obj_description(t.oid, 'pg_type')))
        is distinct from relations[i][2]
    order by 1);
  if conflicts <> '{}' then
    raise exception 'the queue needs the names of these objects in schema %: %',
      quote_ident(current_schema()),
      array_to_string(conflicts[1 : 10], ', ') || case when cardinality(conflicts) > 10
        then format(' and %s more', cardinality(conflicts) - 10) else '' end
      using errcode = 'duplicate_object',
        hint = case current_setting('pgq_install.release')
          when 'base' then 'Nothing was changed. Choose another schema name.'
          else 'Nothing was changed. Rename the objects, or move them to another schema.' end;
  end if;
end $$;

set local pgq_install.target = '0007';

-- Rejects a renamed schema whose functions the migration does not replace.
do $$
declare
  target constant text := current_setting('pgq_install.schema');
  former_name constant text := current_setting('pgq_install.former_name');
begin
  if former_name <> '' then
    raise exception 'schema % was renamed, and its functions still use schema %',
      quote_ident(target), quote_ident(former_name)
      using errcode = 'JQ006',
        hint = format('Restore its former name, or run: pgq migrate --schema %L', target);
  end if;
end $$;

-- Precedes an upgrade that installs only the changed definitions. It saves the functions that were
-- edited or dropped, with their recorded and their actual hash, for keep_edits.sql.
do $$
begin
  perform set_config('pgq_install.edits', array(
    select array[r.signature, r.hash, f.hash]
    from routine r
    left join _function_hashes() f on f.signature = r.signature
    -- The records of a subscriber are those of its publisher.
    where f.hash is distinct from r.hash and not _is_subscriber())::text, true);
end $$;

do $release$

declare check_bodies constant text := current_setting('check_function_bodies');

  messages constant text := current_setting('client_min_messages');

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

-- Changes the tables of release 0006 to those of release 0007.

do $$
begin
  perform _lock_for_migration('{{job, comment}, {access_grant, share row exclusive}}');
end $$;

-- A downgrade keeps these tables for running calls, so they may exist.
create table if not exists passed_producer (
  lane_id bigint not null,
  bucket timestamptz not null,
  passed_at timestamptz not null,
  primary key (lane_id, bucket, passed_at)
);

create table if not exists stopping_lease (
  job_id bigint not null,
  token bigint not null,
  primary key (job_id, token)
);

create table if not exists retry_state (
  job_id bigint primary key,
  sweep_at timestamptz not null,
  retries integer not null,
  failures integer not null,
  state jsonb
);

create index if not exists retry_state_sweep on retry_state (sweep_at);

-- A role that could dump the schema before the upgrade can dump it afterwards.
do $$
declare
  statement text;
begin
  for statement in
    select format(
      'grant select on passed_producer, retry_state, stopping_lease to %s',
      case x.grantee when 0 then 'public' else x.grantee::regrole::text end)
    from pg_class c
    cross join lateral aclexplode(c.relacl) x
    where c.oid = 'job_step'::regclass and x.privilege_type = 'SELECT' and x.grantee <> c.relowner
  loop
    execute statement;
  end loop;
end $$;

set local check_function_bodies = off;

set local client_min_messages = warning;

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
  if not found_queue.paused then
    return found_queue;
  elsif found then
    found_queue.paused := _is_paused(found_queue.id, true);
    return found_queue;
  end if;
  if queue is null then
    raise exception 'queue must not be null' using errcode = '22023';
  end if;
  raise exception 'no such queue'
    using errcode = 'JQ001', table = left(queue, 200),
      detail = format('queue "%s"', left(queue, 200)),
      hint = 'Create it with create_queue.';
end
$$;

comment on function _find_queue(text) is 'Private: returns the current version of the named queue.';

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
      -- Another session may have started the epoch since the loop's test.
      previous := pg_sequence_last_value('timeline');
      if previous is null then
        perform setval('epoch', greatest(pg_sequence_last_value('epoch'), here));
      elsif previous <> here then
        -- The epoch rises by one for each timeline that has passed, because each may have used an
        -- epoch that this server never received. A lower timeline means that pg_upgrade or a
        -- restore has restarted the count.
        perform _start_epoch(
          step => case when here > previous then here - previous else here + 1 end,
          at_least => here);
      end if;
      perform setval('timeline', here);
    else
      perform pg_sleep(0.001);
    end if;
  end loop;
  while pg_sequence_last_value('lost_ids') is null loop
    if not _is_unlogged() then
      -- A logged installation has lost no jobs. The value only spares later sessions the call of
      -- _is_unlogged, whose query is slow to plan, so a read-only transaction can omit it.
      exit when current_setting('transaction_read_only') = 'on';
      perform setval('lost_ids', 0);
    elsif not pg_try_advisory_xact_lock(_epoch_lock_key()) then
      perform pg_sleep(0.001);
    elsif pg_sequence_last_value('lost_ids') is null then
      -- A commit that wrote only unlogged tables does not wait for the WAL. A crash can therefore
      -- undo the advance of job_id_seq for committed jobs.
      perform _start_epoch(step => 1, at_least => here);
      -- A second crash must not undo the new epoch after a session has used it.
      perform _flush_wal();
      perform setval('lost_ids', pg_sequence_last_value('job_id_seq'));
    end if;
  end loop;
  perform _record_failover_check(here);
end
$$;

comment on function _handle_failover() is 'Private: starts a new epoch if the server''s WAL timeline has changed, or if the server has emptied unlogged tables.';

create or replace function _apply_job_options(target queue, options jsonb)
returns queue
language plpgsql
stable
set search_path from current
as $$
declare
  on_failure constant jsonb := nullif(options -> 'on_failure', 'null');
  retry_for interval;
begin
  -- Most jobs have only the options that this function checks itself.
  if _without_keys(options, '{keep_done,retry_for,on_failure,external_id}') <> '{}' then
    perform _check_other_job_options(options);
  elsif options <question mark> 'external_id' then
    if not _is_valid_external_id(options -> 'external_id') then
      perform _check_other_job_options(options); -- Raises the error, unless the id is null.
    end if;
  end if;

  if options <question mark> 'keep_done' then
    -- A duration of zero turns off the queue's history for this job.
    target.keep_done := nullif(
      coalesce(_duration_option(options, 'keep_done', forever => true), target.keep_done), '0');
  end if;
  retry_for := case when options <question mark> 'retry_for' then _duration_option(options, 'retry_for') end;
  if not _is_valid_retry_for(retry_for) then
    perform _retry_for_option(options); -- Raises the error.
  end if;

  if on_failure is not null then
    if not _is_plain_follow_up(on_failure) then
      perform _follow_up_request(on_failure);
    end if;
    -- A caller that passes no target checks only the form. The job's own queue exists.
    if on_failure ->> 'queue' <> target.name then
      perform from queue q where q.name = (on_failure ->> 'queue') collate "C" and q.current;
      if not found then
        perform _reject_follow_up_queue(on_failure ->> 'queue');
      end if;
    end if;
  end if;
  if options -> 'child_results' <> 'null' then
    perform from jsonb_array_elements(options -> 'child_results') c
    where octet_length((c -> 'result')::text) > target.max_payload;
    if found then
      raise exception 'a result in child_results is too large'
        using errcode = 'JQ007',
          hint = 'The limit is the queue''s max_payload. Store large results elsewhere.';
    end if;
  end if;
  return target;
end
$$;

comment on function _apply_job_options(queue,jsonb) is 'Private: validates the `options` of a job, and returns the queue''s settings with the values that the options override.';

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
      using errcode = '22023', datatype = coalesce(item::text, ''),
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
      using errcode = '22023', datatype = coalesce(item::text, ''),
        detail = coalesce('item ' || item || ': ', '') || 'delay or run_at is given',
        hint = 'dedup_for and dedup_max_wait determine the run time.';
  end if;
  if dedup_max_wait is not null and dedup_mode is distinct from 'debounce' then
    raise exception 'dedup_max_wait requires dedup_mode "debounce"' using errcode = '22023';
  end if;
end
$$;

comment on function _check_dedup(text,text,interval,interval,boolean,bigint) is 'Private: rejects invalid or conflicting dedup options.';

create or replace function _check_group(group_key text, item bigint default null)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if not _is_valid_key(group_key) then
    raise exception 'group_key must have 1 to 1000 bytes'
      using errcode = '22023', datatype = coalesce(item::text, ''),
        detail = concat_ws(
          ': ', 'item ' || item, format('%s bytes', octet_length(group_key))),
        hint = 'Hash longer keys.';
  end if;
end
$$;

comment on function _check_group(text,bigint) is 'Private: rejects an empty or oversized group key. item is its index in a batch.';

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
      using errcode = sqlstate, hint = hint, datatype = invalid.ordinal,
        detail = concat_ws(': ', format('item %s', invalid.ordinal), nullif(detail, ''));
  end;
end
$$;

comment on function _check_jobs(queue,jsonb[],jsonb[],integer[],interval[],timestamp with time zone[]) is 'Private: raises the error of _check_job for the first invalid item of a batch.';

create or replace function _check_node(node jsonb, depth integer, max_depth integer)
returns void
language plpgsql
stable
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
        column = case when _setting_hint(key) is null then '' else key end,
        detail = format('option "%s"', left(key, 200)),
        hint = concat_ws(' ', _setting_hint(key),
          'A node accepts children and the arguments of enqueue. Only the root accepts parent_id.');
  end if;
end
$$;

comment on function _check_node(jsonb,integer,integer) is 'Private: validates the structure of one node of a job tree.';

create or replace function _check_options(options jsonb)
returns void
language plpgsql
stable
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
        column = case when _setting_hint(key) is null then '' else key end,
        detail = format('option "%s"', left(key, 200)),
        hint = coalesce(_setting_hint(key), 'Check its spelling and the version of the schema.');
  end if;
end
$$;

comment on function _check_options(jsonb) is 'Private: rejects unknown keys in an options object.';

create or replace function _role_capabilities()
returns table (grantee oid, capability text)
language sql
stable
set search_path from current
as $$
  select r.oid, a.capability
  from access_grant a
  join pg_roles r on r.oid = to_regrole(a.role)
  join pg_proc p on p.oid = to_regprocedure('schema_version()')
  where case when a.table_oid = a.tableoid then a.role_oid = r.oid
    else has_function_privilege(r.oid, p.oid, 'execute')
      or not exists (select from aclexplode(p.proacl) x where x.grantee <> p.proowner)
    end
$$;

comment on function _role_capabilities() is 'Private: returns the rows of access_grant whose role still exists.';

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
  -- Other sessions do not see a new lane before the commit, so idle consumers would miss this
  -- producer. They do test the lane of priority 0, which every queue has.
  if found and _priority_of(lane_id) <> 0 then
    perform _register_producer(_lane_id(_queue_of(lane_id)));
  end if;
end
$$;

comment on function _add_lane(bigint,boolean,boolean) is 'Private: inserts a lane unless it exists with the given flags.';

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
  -- The tail advances to the oldest live job, but not past the head.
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
    -- An open producer can still commit jobs from the horizon on.
    lane_id, last.head, last.head_id, least(oldest, horizon),
    case when oldest <= horizon then oldest_id else 0 end, clock,
    -- Sweeps become slow while a producer stays open, or while a long job runs under a held
    -- snapshot. The pause limits them to about a twentieth of the time.
    case when unfinished then '-infinity'
      else _now() + greatest(interval '1 second', 20 * (_now() - clock)) end,
    coalesce(last.busy, false)
  );
  -- After a long idle time, the head can have passed this producer without testing its bucket.
  if horizon < last.head then
    perform _record_passed_producers(_advance_tail.lane_id, horizon, horizon);
  end if;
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

comment on function _advance_tail(bigint,mark,timestamp with time zone,timestamp with time zone,boolean) is 'Private: appends the watermark that ends a lane sweep, and prunes old watermarks.';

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
  -- If this call does not reach the current bucket, the next continues from there.
  for i in 1.._max_tested_buckets() loop
    exit when bucket >= current_bucket;
    -- A past bucket whose lock is free is final: its producers have ended, and _register_producer
    -- admits no new ones.
    exit when not _bucket_is_free(lane_id, bucket);
    bucket := bucket + interval '100 ms';
  end loop;
  return greatest(since, bucket);
end
$$;

comment on function _producer_horizon(bigint,timestamp with time zone) is 'Private: returns the time before which no producer of a lane can still commit a job. Time buckets before `since` are ignored.';

create or replace function _producer_clock(lane_id bigint)
returns timestamptz
language sql
volatile
as $$
select case
  when case coalesce(_registered_lanes(), _prepare_first_registration())
    -- The transaction has not registered yet. An expression has no variable in which to keep the
    -- clock, so it locks the bucket in which the statement began.
    when '' then true
      -- test point: enqueue lock
      and pg_try_advisory_xact_lock_shared(_lane_lock_key(lane_id))
      and pg_try_advisory_xact_lock_shared(_bucket_lock_key(lane_id, statement_timestamp()))
      -- If that bucket has ended, a watermark may have passed it.
      -- test point: enqueue bucket check
      and _time_bucket(_now()) = _time_bucket(statement_timestamp())
      and _set_registered_lanes(lane_id::text) is not null
    -- The transaction has registered for this lane only.
    when lane_id::text then true
  end then _now()
  -- The transaction has registered for another lane, a lock was not free, or the bucket has ended.
  else _register_producer(lane_id)
end
$$;

comment on function _producer_clock(bigint) is 'Private: does the same as _register_producer, in a form that the planner inlines.';

create or replace function _notify_of_jobs(
  queue_id bigint,
  can_start boolean,
  is_blocked boolean default false
)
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
    select from queue q where q.id = _notify_of_jobs.queue_id and q.current and q.notify)
  then
    perform pg_notify(_channel(queue_id), case
      when is_blocked then 'blocked'
      when can_start and not is_blocked then ''
      else 'later' end);
  end if;
end
$$;

comment on function _notify_of_jobs(bigint,boolean,boolean) is 'Private: sends a notification if the queue has an idle consumer and notify is on. Its payload says how soon the consumer should claim.';

create or replace function _notify_if_idle(queue_id bigint)
returns void
language sql
volatile
return _notify_of_jobs(queue_id, can_start => true);

comment on function _notify_if_idle(bigint) is 'Private: tells the idle consumers of a queue that a job can start.';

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
  can_start boolean;
begin
  for queue_id, can_start in
    select q.id, bool_or(j.run_at <= _now() or slot.is_freed)
    from job j
    cross join lateral (select * from queue v where v.version = j.settings offset 0) q
    cross join lateral (
      select j.awaited
        and (select c.max_running is not null from queue c where c.id = q.id and c.current)
    ) slot (is_freed)
    where j.id = any (ids) and (_is_due_soon(j.run_at, _now()) or slot.is_freed)
    group by q.id
  loop
    perform _notify_of_jobs(queue_id, can_start);
  end loop;
end
$$;

comment on function _notify_job_queues(bigint[]) is 'Private: notifies the idle consumers of those jobs that are due within a minute, or that no longer count toward max_running.';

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
    -- 1. Count those jobs by group. A holder between attempts is ready but has its slot already.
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
    -- This also omits the jobs whose turn is null, which have no group.
    where not _is_parked(r.turn)
    group by 1
    order by max(r.lane_id) desc, min(r.run_at)
  ) g
  -- 2. Keep a group if it has more ready jobs than slots, or is large.
  where g.ready > target.group_limit
    or g.ready >= 100
    -- Also keep it if a holder is running or not due, or has a slot that another job may need.
    or exists (
      select from job h
      where _queue_of(h.lane_id) = target.id
        and h.group_key = g.key
        and h.turn = _turn_holds_slot()
        and h.run_at >= tail
        and (g.needs_slot or h.lease_until is not null or h.run_at > clock)
      offset 0)
    -- A dead job can block a group that has no holder.
    or exists (
      select from dead_job d
      where d.queue_id = target.id and d.group_key = g.key and d.blocks
      offset 0)
    -- A parked job stops the later jobs of its group, even if a slot is free.
    or g.needs_slot and exists (
      select from job w
      where _queue_of(w.lane_id) = target.id
        and w.group_key = g.key
        and w.turn = _turn_parked_group()
      offset 0)
  limit _max_groups_per_scan();
end
$$;

comment on function _backlogged_groups(queue,integer,timestamp with time zone,timestamp with time zone) is 'Private: returns the first groups whose due jobs may be unable to run, in claim order.';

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
  -- 1. Decide how many jobs to unpark in each group: one for each awaited job that has left it, or
  -- one per free slot if that is more, since the limit may have been raised.
  select array_agg(g.queue_id), array_agg(g.group_key),
    array_agg(case
      -- With one slot, the count of free slots cannot exceed the number of items.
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

  -- 2. Lock the first parked jobs. Unparking never waits, so it skips locked jobs.
  ids := array(
    select x.id
    from unnest(queue_ids, keys, slots) g (queue_id, group_key, slots)
    cross join lateral (
      select j.id
      from job j
      where _queue_of(j.lane_id) = g.queue_id
        and j.group_key = g.group_key
        and j.turn = _turn_parked_group()
        -- Expired jobs stay parked until a sweep dead-letters them.
        and (j.expires_at is null or j.expires_at > clock)
      order by coalesce(j.resume_at, j.run_at), j.id
      limit g.slots
      for no key update skip locked
    ) x
  );

  -- 3. If a group got too few jobs although others remain parked, those may have been locked.
  -- Record the group, so that _retry_unparks tries again.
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

  -- 4. Return the jobs to their lanes. They get a new run_at, because a watermark may have passed
  -- the old one; resume_at keeps their position in the group.
  if cardinality(ids) > 0 then
    stamp := _register_job_lanes(ids);
    -- Each job becomes awaited, so that deleting it before it runs unparks the next one.
    update job j set run_at = stamp, turn = _turn_unparked(), awaited = true
    where j.id = any (ids);
    perform _notify_job_queues(ids);
  end if;
  return cardinality(ids)::bigint;
end
$$;

comment on function _unpark_group_jobs(loose_end[]) is 'Private: unparks the next jobs of the groups named in items and returns their number.';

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
  -- 1. Find the next n keys in job_line, which has all jobs of a group except its slot holders.
  -- `due` describes the one job that was read. If it is true, step 3 saves a lookup.
  with recursive line_keys (key, due, idx) as (
    select bound collate "C", false, 0
    union all
    select x.group_key, x.due, l.idx + 1
    from line_keys l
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
  ), holder_keys (key, idx) as (
    -- 2. Do the same in job_place, because a group may have only slot holders.
    select bound collate "C", 0
    union all
    select x.group_key, l.idx + 1
    from holder_keys l
    cross join lateral (
      select h.group_key
      from job h
      where _queue_of(h.lane_id) = _groups_below.queue_id
        and h.group_key < l.key
        -- If step 1 found n keys, no lower key can be in the result.
        and h.group_key >= coalesce((select e.key from line_keys e where e.idx = n), '')
        and h.turn = _turn_holds_slot()
        and h.run_at >= tail
      order by h.group_key desc
      limit 1
    ) x
    where l.idx < n
  )
  -- 3. Test each of the n highest keys.
  select g.key,
    -- The group is full if at least as many holders as it has slots are running or not yet due.
    -- The offset finds a row only then.
    (not g.has_holder or (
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
    -- A job is due in this lane: the one from step 1, a holder between attempts, or the first
    -- queued or unparked job.
    and (g.due
      or g.has_holder and exists (
        select from job h
        where _queue_of(h.lane_id) = _groups_below.queue_id
          and h.group_key = g.key
          and h.turn = _turn_holds_slot()
          and h.run_at between tail and clock
          and h.lease_until is null
          -- Adding 0 keeps the planner from using job_claim.
          and h.lane_id + 0 = lane
        offset 0)
      or _group_is_due(_groups_below.queue_id, g.key, lane, tail, clock))
    -- No dead job blocks the group.
    and not exists (
      select from dead_job d
      where d.queue_id = _groups_below.queue_id and d.group_key = g.key and d.blocks
      offset 0)
  from (
    select u.key, bool_or(u.due) as due, bool_or(u.has_holder) as has_holder
    from (
      select l.key, l.due, false as has_holder from line_keys l where l.idx > 0
      union all
      select l.key, false, true from holder_keys l where l.idx > 0
    ) u
    group by u.key
    order by u.key desc
    limit n
  ) g
$$;

comment on function _groups_below(bigint,integer,bigint,text,integer,timestamp with time zone,timestamp with time zone) is 'Private: returns the next n groups with keys below `bound`, in descending order, and whether each has a free slot and a due job in the lane. It serves the round robin of _rotate_groups.';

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
    delete from retry_state s where s.job_id = deleted.id;
  end if;
  return case when deleted.id is not null then _reset_steps(deleted) end;
end
$$;

comment on function _delete_for_replace(bigint) is 'Private: deletes and returns a job that is about to be replaced. Returns nulls if the job is running, has children or no longer exists.';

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
  first_remaining timestamptz;
  due tid[];
begin
  -- 1. Lock the due keys. Starting at a watermark avoids the dead index entries that an old
  -- snapshot retains. `whole` ignores the watermark, in case the clock was set back.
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
    -- 2. Delete them, except those without a window whose job is live. The update gives such a row
    -- a new ctid, so the delete does not find it. `offset 0` keeps the lookup of each job by id.
    update dedup d
    set sweep_at = null
    where d.ctid = any (due)
      and d.until is null
      and exists (select from job j where j.id = d.job_id offset 0);
    delete from dedup d where d.ctid = any (due);

    -- 3. Advance the watermark, but not past a due key that was locked or beyond the limit.
    select x.sweep_at into first_remaining
    from dedup x
    where x.queue_id = _sweep_keys.queue_id and x.sweep_at between start and clock
    order by x.sweep_at
    limit 1;
    insert into mark (lane_id, head, head_id, tail, tail_id, made_at, sweep_at, busy)
    values (
      watermark_id, coalesce(first_remaining, clock), 0, coalesce(first_remaining, clock), 0,
      clock, clock, false);
    -- Watermarks are appended instead of updated, so the old ones must be deleted.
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

comment on function _sweep_keys(bigint,integer,boolean) is 'Private: visits up to n dedup keys whose sweep_at has passed, and returns the count. It deletes each key, unless the key has no window and its job is still live.';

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
  dependencies constant bigint[] := _require_live_jobs(depends_on);
  lane bigint;
  wrong record;
  letter_id bigint;
begin
  -- 1. Check the dependencies. A parent waits for its children and can gain more at any time. To
  -- rule out cycles even between concurrent transactions, a job may depend only on jobs of older
  -- trees and on its older siblings.
  select j.id, o.id as on_id into wrong
  from job j
  cross join lateral (select x.* from job x where x.id = any (dependencies) offset 0) o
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
  select j.id into letter_id
  from job j where j.id = any (dependencies) and _is_dead_letter(j.payload);
  if found then
    raise warning 'depends_on names a dead letter; the new job will not wait for its replayed job'
      using errcode = '01JQ1', detail = format('job %s', letter_id);
  end if;

  -- 2. Flag the lanes, so that claims evaluate the links of their jobs.
  for lane in
    select distinct j.lane_id from job j where j.id = any (ids)
  loop
    perform _add_lane(lane, linked => true);
  end loop;

  -- 3. Park the jobs on the dependency with the highest id, which is likely to end last. A job that
  -- was enqueued as suspended has an infinite run_at, and stays suspended.
  update job j
  set linked = true,
    turn = case when j.run_at < 'infinity' then _turn_parked_dependency() else _turn_queued() end,
    waits_for = case when j.run_at < 'infinity' then dependencies[cardinality(dependencies)] end,
    resume_at = _time_to_resume(j, clock),
    run_at = 'infinity'
  where j.id = any (ids);

  -- 4. Link each job to each dependency.
  insert into link (job_id, on_id, child, at_commit)
  select u.id, o.id, false,
    -- Flagging a dependency now would block its heartbeats. Mark one link of each dependency
    -- instead, so that a trigger flags the dependency at commit.
    case when u.id = ids[1] and not o.own_row and _defer_link_flag(o.id) then true end
  from (
    select a.id, exists (
        select from job j where j.id = a.id and _written_by_this_xact(j.xmin) offset 0) as own_row
    from unnest(dependencies) a (id)
    offset 0
  ) o
  cross join unnest(ids) u (id);
  perform _flag_links_on_replica();

  -- 5. Flag at once the dependencies that this transaction has written, whose locks it holds.
  perform _flag_linked(array(
    select j.id from job j
    where j.id = any (dependencies) and j.linked is null and _written_by_this_xact(j.xmin)));
end
$$;

comment on function _add_dependencies(bigint[],bigint[]) is 'Private: makes newly inserted jobs wait for the jobs in depends_on.';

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
  -- The jobs that have a child or dependency. They are sorted, so that width_bucket can find an id
  -- by binary search.
  to_evaluate constant bigint[] := array(
    select u.id
    from unnest(alive) u (id)
    where exists (
      select from link l where l.job_id = u.id and not _is_letter_link(l.child, l.outcome) offset 0)
      -- A running parent that a wait woke early keeps children = 0, which _requeue_parents needs.
      -- Unlike a job that gains its first child, it has a child from an older transaction.
      and not exists (
        select
        from (select j.id from job j
          where j.id = u.id and j.children = 0 and j.lease_until is not null offset 0) j
        cross join lateral (
          select from link l
          where l.job_id = j.id and l.child and age(l.xmin) > 0
          order by l.job_id desc, -l.on_id desc
          limit 1
        ) l
        offset 0)
    order by u.id);
  gone constant bigint[] := array(select unnest(ids) except select unnest(alive));
begin
  -- 1. Flag the live jobs. A job in to_evaluate gets a turn, which hides it from the plain claim,
  -- and becomes unevaluated. A job without prerequisites counts as evaluated and keeps its position
  -- in its group.
  update job j
  set linked = true,
    turn = case when j.id = to_evaluate[width_bucket(j.id, to_evaluate)]
      then coalesce(j.turn, _turn_queued()) else j.turn end,
    children = case when j.id = to_evaluate[width_bucket(j.id, to_evaluate)] then null
      else coalesce(j.children, 0) end
  where j.id = any (alive)
    -- Skip a row only if this transaction has written it and it is already flagged in that way.
    -- Writing the others makes a deleter with an older snapshot fail instead of missing a link.
    and (j.linked and _written_by_this_xact(j.xmin)
      and (j.id is distinct from to_evaluate[width_bucket(j.id, to_evaluate)]
        or j.turn is not null and j.children is null)) is not true;

  -- 2. A job that has ended could not see the new links. If it failed, copy the outcome from its
  -- tombstone (see table link). In either case, unpark its dependents.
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

  -- 3. Park the jobs that now have an unfinished prerequisite.
  perform _park_dependents(alive);
end
$$;

comment on function _flag_linked(bigint[]) is 'Private: sets job.linked, so that claims evaluate the jobs and settling updates their links.';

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
  dependents bigint[];
  prerequisites bigint[];
  items loose_end[];
begin
  -- 1. Lock the jobs, and pair each with one live prerequisite. The two arrays are parallel.
  select array_agg(j.id), array_agg(prerequisite.id) into dependents, prerequisites
  from (
    select x.id, x.run_at, x.children
    from job x
    where x.id = any (ids)
      and x.linked
      -- Only ready and scheduled jobs are parked. A job whose turn is null has no pending
      -- prerequisites, and a suspended or held job has an infinite run_at.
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
    where l.job_id = j.id
      and l.outcome is null
      -- Do not park a job on a child while it is in a wait. Its signal or deadline could then not
      -- wake it.
      and not (in_wait and l.child)
      -- Leave a job in a wait to _evaluate_deps if it is unevaluated and not due. Otherwise each
      -- new child would read the links of all the others.
      and not (in_wait and j.run_at > clock and j.children is null)
    -- The highest id is likely to end last, so a parent of 10,000 children is evaluated only a few
    -- times. This is the order of the index link_of.
    order by l.job_id, -l.on_id
    limit 1
    -- A locked prerequisite may be ending. If all are locked, the job is left for the next claim.
    for no key update of x skip locked
  ) prerequisite;
  if dependents is null then
    return;
  end if;

  -- 2. Flag the prerequisites. A flag that another transaction has set is written again, so that a
  -- deleter with an older snapshot fails instead of missing the parked job.
  update job j
  set linked = true,
    -- A job that has no prerequisites of its own counts as evaluated, and so keeps its position in
    -- its group.
    children = case when not exists (select from link l where l.job_id = j.id offset 0)
      then coalesce(j.children, 0) else j.children end
  where j.id = any (prerequisites) and (j.linked is null or not _written_by_this_xact(j.xmin));

  -- 3. Park the jobs. Each gives up its group slot, since its prerequisites may be in the same
  -- group.
  -- test point: park dependents
  with parked as (
    update job j
    set turn = _turn_parked_dependency(),
      waits_for = prerequisites[array_position(dependents, j.id)],
      resume_at = _time_to_resume(j, clock),
      run_at = 'infinity'
    where j.id = any (dependents)
    returning _cleanup_item(j.id, j.lane_id, null, j.group_key, j.awaited) as item
  )
  -- 4. Unpark the next job of each group in which an awaited job was parked. _cleanup_item returns
  -- null for any other job.
  select array_agg(p.item) filter (where (p.item).job_id > 0) into items from parked p;
  if items is not null then
    perform _unpark_group_jobs(items);
  end if;
end
$$;

comment on function _park_dependents(bigint[]) is 'Private: parks those of the jobs that have an unfinished child or dependency.';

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
  misplaced_option text;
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
      request := _complete_request(target, request);
    exception when data_exception then
      get stacked diagnostics detail = pg_exception_detail, hint = pg_exception_hint;
      raise exception '%', sqlerrm
        using errcode = '22023', hint = hint,
          detail = concat_ws(': ', item.place, nullif(detail, ''));
    when others then
      get stacked diagnostics detail = pg_exception_detail, hint = pg_exception_hint,
        misplaced_option = column_name;
      raise exception '%', sqlerrm
        using errcode = sqlstate, hint = hint, column = misplaced_option,
          detail = concat_ws(': ', item.place, nullif(detail, ''));
    end;
    parent_id := request.parent_id;
    perform _set_tree_node(item.place);
    result := _add_job(target, request);
    lineage[item.depth + 1] := case when result.outcome <> 'existing' then result.job_id end;
    if item.depth > 0 then
      parents := parents || lineage[item.depth];
    end if;
    ordinal := ordinal + 1;
    job_id := result.job_id;
    outcome := result.outcome;
    return next;
  end loop;
  perform _set_tree_node(null);
  -- The parents are new, so flagging them before the commit blocks no other transaction.
  perform _flag_linked(array(select distinct p from unnest(parents) p order by p));
end
$$;

comment on function enqueue_tree(jsonb,integer,integer) is $comment$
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
  -- Include the ticks of the next 50 ms, because claims may not run maintenance again for that
  -- long.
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
  -- Only one branch returns rows. They are separate so that the generic plan of the first can look
  -- up the queue in the index.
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
      -- A schedule can have several due ticks. Allow those that fit into the remaining bytes and
      -- one more, so that a payload larger than the budget is still enqueued.
      fired := _fire_schedule(
        due, until, least(n - enqueued, (allowed.bytes - spent) / size + 1)::integer);
      enqueued := enqueued + fired;
      spent := spent + fired * size;
    exception
    when lock_not_available then
      -- An enqueue can wait for the dedup key of an uncommitted producer. Claims must not block, so
      -- lock_timeout ends the wait and leaves the tick to the next call.
      blocked := blocked + 1;
    when others then
      get stacked diagnostics detail = pg_exception_detail;
      update schedule s
      set due_at = until + interval '1 minute',
        last_error = left(concat_ws(': ', sqlerrm, nullif(detail, '')), 8192)
      where s.name = due.name;
    end;
  end loop;
  -- A schedule that enqueued nothing has still cost work.
  perform _spend_budget('schedules', greatest(tried, enqueued), spent);
  -- If n is 0, no schedule was examined. If all were blocked, a call at once would be blocked too.
  unfinished := n = 0
    or (greatest(tried, enqueued) >= n or spent >= allowed.bytes) and blocked < tried;
end
$$;

comment on function _fire_due_schedules(integer,bigint) is 'Private: enqueues up to n jobs for due schedules. A null queue_id means all queues. unfinished is true if it stopped at n or at the call''s budget, unless every schedule that it tried timed out on a lock.';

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
    format('The tick is retried every minute. Fix the cause, or to delete the schedule, run: '
      'select %I.unschedule(%L);', current_schema(), s.name)
  from schedule s
  where s.last_error is not null
    or not exists (select from queue q where q.name = s.queue and q.current);

  return query
  select 'error', 'nobody makes the jobs of schedules', format('queue "%s"', s.queue),
    format('due at %s: %s', min(s.due_at), string_agg(s.name, ', ' order by s.name)),
    format('Start a worker with sweeps on, claim from the queue under READ COMMITTED, or every '
      'minute run: select %I.sweep();', current_schema())
  from schedule s
  where s.due_at < clock - interval '2 minutes'
  group by s.queue;

  return query
  select 'warning', 'undeclared schedule', format('schedule "%s"', s.name),
    format('application "%s" no longer declares it, but it still exists', o.application),
    format('Start a worker with --prune-schedules, or run: '
      'select %I.unschedule(%L);', current_schema(), s.name)
  from schedule s
  -- Equal times mean that no direct call of schedule has changed it since its declaration.
  join schedule_owner o on o.schedule = s.name and o.changed_at = s.changed_at
  where o.state = 'undeclared';

  return query
  select 'warning', 'overwritten schedule', format('schedule "%s"', s.name),
    format('application "%s" %s it, and a direct call of schedule %s it at %s', o.application,
      case o.state when 'pruned' then 'pruned' else 'declared' end,
      case o.state when 'pruned' then 'created' else 'changed' end, s.changed_at),
    format('A worker of package 0.2 or earlier does this when it starts. Restart a current worker '
      'or call declare_schedules. If the application no longer declares the schedule, run: '
      'select %I.unschedule(%L);', current_schema(), s.name)
  from schedule s
  join schedule_owner o on o.schedule = s.name and o.changed_at <> s.changed_at
  -- A pruned schedule that returns during a rollout may come from an old worker. One that is
  -- created later is not reported.
  where o.state <> 'pruned' or s.changed_at < o.changed_at + _rollout_period();

  return query
  select 'warning', 'refused schedules', format('application "%s"', d.application),
    format('a worker declared an earlier list of schedules at %s', max(d.refused_at)),
    'This is expected during a rollout. After a rollback, start a worker with --force-schedules, '
      'or call declare_schedules with force.'
  from schedule_declaration d
  where d.refused_at > clock - interval '1 day'
  group by d.application;
end
$$;

comment on function _schedule_findings() is 'Private: returns the findings of doctor about schedules.';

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
  if options ->> 'retry_for' is not null then
    select * into max_attempts, retry_backoff, retry_factor, retry_delay, retry_max_delay,
      retry_jitter
    from _retry_settings(options, coalesce(expires_in, target.expires_in),
      max_attempts, retry_backoff, retry_factor, retry_delay, retry_max_delay, retry_jitter);
    options := options - 'retry_for';
  end if;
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
  updated.misfire_window := _misfire_window(misfire, _fixed_interval(misfire_window));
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
  perform _check_schedule_runs(updated, clock);

  loop
    select * into before from schedule s where s.name = schedule.name collate "C" for update;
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
        or (before.cron, before.times, before.every, before.timezone)
          is not distinct from (updated.cron, updated.times, updated.every, updated.timezone)
        then before.tick_at
      else _tick_after_change(before, updated, clock)
    end;
    updated.due_at := updated.tick_at;
    updated.last_error := null;
    updated.changed_at := clock;
    if before.name is null then
      insert into schedule values (updated.*) on conflict do nothing;
    else
      -- The trigger schedule_edited takes an update that keeps tick_at for an edit of the view.
      update schedule s set tick_at = '-infinity' where s.name = updated.name;
      update schedule s
      set (name, queue, cron, times, every, timezone, misfire, misfire_window, overlap, priority,
        max_attempts, visibility_timeout, expires_in, retry_backoff, retry_factor, retry_delay,
        retry_max_delay, retry_jitter, group_key, dedup_key, headers, payload, changed_at, paused,
        tick_at, due_at, last_run_at, last_job_id, last_skip_at, last_error) = row(updated.*)
      where s.name = updated.name;
    end if;
    exit when found;
  end loop;
  delete from schedule_option o where o.schedule = updated.name;
  insert into schedule_option select name, options where options is not null;
  if updated.tick_at < clock + interval '1 minute' then
    perform _notify_of_jobs(target.id, can_start => updated.tick_at <= clock);
  end if;
  return true;
end
$$;

comment on function schedule(text,text,text,interval,jsonb,text,text,interval,text,integer,integer,interval,interval,text,double precision,interval,interval,numrange,text,text,jsonb,jsonb) is $comment$
Creates or replaces a named schedule that enqueues a job at each tick.

Pass either `cron` or `every`. Returns whether anything changed. When a schedule is replaced,
omitted arguments return to their defaults, and a pause is kept.

The arguments from `priority` on apply to each job, as in `enqueue`. From `max_attempts` to
`retry_jitter`, null means the queue's setting.

Claims on the queue and `sweep` fire the schedule. Ticks during a pause are not missed ticks. A tick
whose enqueue fails is retried every minute, and the view `schedules` shows `last_error`.

Arguments:
  name: The name of the schedule, 1 to 200 bytes.
  queue: The queue that receives the jobs.
  cron: A cron expression, as in `next_runs`.
  every: An interval of at least 1 s, counted from 1970-01-01 UTC. Months (30 days) and years
    (365.25 days) cause a warning.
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
    perform _notify_of_jobs(t.id,
      can_start => run_at <= clock, is_blocked => _is_held_back(t, group_key))
    from unnest(targets) t
    where not _no_idle_consumer(t.id);
  end if;
  return cardinality(targets)::bigint;
end
$$;

comment on function publish(text,jsonb,integer,interval,timestamp with time zone,text,jsonb,text,text,interval,interval,interval,boolean,jsonb) is $comment$
Adds one job to every queue that subscribes to a topic, in the caller's transaction.

Returns the number of matching queues, including those that already hold `dedup_key`. Each queue
uses its own attempt and retry settings, unless `options` has `retry_for`. The arguments that
`enqueue` also has keep their ranges and meanings.

On a shard, a call that does not come from a router raises JQ004 if the topic has subscribers on
another shard.

A job that is published while its queue is being dropped becomes dead.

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
  missing bigint;
begin
  perform _check_dead_selection(dead_ids, queue, n);
  if queue is not null then
    return _lock_oldest_dead_jobs(queue, n, skipped => '{}');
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
        hint = coalesce(
          'The job is in a dead-letter queue. Replay its dead letter, job ' || _letter_of(missing),
          'The job may have been redriven, discarded or purged') || '. No job was changed.';
  end if;
  return ids;
end
$$;

comment on function _lock_dead_jobs(bigint[],text,integer) is 'Private: locks the given dead jobs, or the oldest n of a queue, and returns sorted ids.';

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
  perform _check_bulk_caller() where dead_ids is null;
  perform _check_not_null('dry_run', dry_run);
  perform _check_dead_selection(dead_ids, queue, n);
  if queue is null then
    members := _lock_dead_members(_dead_tree_ids(orphans => true,
      ids => array(select d.id from dead_job d where d.id = any (dead_ids))));
    perform _lock_dead_jobs(dead_ids, queue => null, n => null);
  else
    -- Orphans stay the oldest jobs, so they would use up n in every call.
    ids := _lock_oldest_dead_jobs(queue, n, skipped => _oldest_orphans(queue, n));
    members := _lock_dead_trees(ids);
    -- A caller that redrives in batches takes an empty result for the end.
    if members = '{}' and n > 0 and cardinality(ids) = n then
      raise warning 'no job was redriven, but queue "%" may have later dead jobs', queue
        using errcode = '01JQ1',
          detail = 'the selected jobs belong to trees that are locked or whose parent has ended',
          hint = 'Omit n, or discard the dead jobs that cannot return.';
    end if;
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

comment on function redrive(bigint[],text,integer,boolean) is $comment$
Returns dead jobs to their queues.

Pass exactly one of `dead_ids` and `queue`. Each job keeps its id, restarts its attempts, increments
`redrives` and loses its dedup key. The other dead members of its tree are redriven with it, also
from dead-letter queues. A job that died with its parent before its run time keeps that time.
The call is atomic.

A redrive of `queue` skips the jobs whose parent has ended or is superseded, and the trees that
another transaction has locked. The first 10,000 jobs of the first kind do not count towards `n`. If
the call selects `n` jobs and skips all of them, it warns that later jobs may be left.

Returns one row per job: `ordinal` (from 1), `job_id` and the outcome `redriven`.

A role with `control` but not `admin` must pass `dead_ids`.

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
  perform _check_not_null('dry_run', dry_run);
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
  -- The function's name suggests passing the queue in which the jobs died.
  if selected = '{}' and n is distinct from 0 then
    perform _warn_of_dead_letters(target.id);
    perform from dead_job d where d.queue_id = target.id order by d.dead_at limit 1;
    if found then
      raise warning 'the dead jobs of queue "%" stay dead', target.name
        using errcode = '01JQ1',
          detail = 'redrive_queue replays only dead letters',
          hint = format('Call redrive(queue => %L).', target.name);
    end if;
  end if;
  members := _without_obstacles(_lock_dead_trees(selected), selected);
  -- A caller that replays in batches takes an empty result for the end.
  if members = '{}' and n > 0 and cardinality(selected) = n then
    raise warning 'no dead letter was replayed, but queue "%" may have later ones', target.name
      using errcode = '01JQ1',
        detail = 'the selected dead letters belong to trees that another transaction has locked',
        hint = 'Omit n, or repeat the call later.';
  end if;
  return query
  select row_number() over (order by s.place, r.letter_id), r.letter_id, r.queue,
    case when not dry_run then r.job_id end
  from _redrive_jobs(members, dry_run) r
  left join unnest(selected) with ordinality s (id, place) on s.id = r.letter_id
  where r.letter_id is not null
  order by 1;
end
$$;

comment on function redrive_queue(text,integer,boolean) is $comment$
Replays the ready dead letters of a dead-letter queue.

Each job returns as after `redrive`, with its settings, steps and signals, and together with the
other dead members of its tree. It also gets the signals that were sent to the dead letter, and goes
to the end of its group. A job whose parent has ended continues without one. The other members of a
tree stay if they are claimed or suspended, or if their queue cannot accept them.

The call skips a tree that another transaction has locked. If it selects `n` dead letters and skips
all of them, it warns that later ones may be left.

The job keeps its id. It can get a new one only if its dead letter was imported or enqueued by hand.
For dead letters that an earlier release stored, see "Schema releases and migrations" in the manual.

The call is atomic. If a dead letter causes an error, the error's DETAIL names it. To select dead
letters by a filter, use the action `replay` of `change_jobs`. For the dead jobs of an ordinary
queue, use `redrive`.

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
  suspended boolean := ended.restore_data <question mark> 'had_prerequisites';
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
  delete from retry_state s where s.job_id = ended.id;
  perform _add_lane(restored.lane_id, restored.group_key is not null, has_links and suspended);
  -- Release 0001 stored no restore_data.
  if ended.restore_data is null then
    restored.keep_done := settings.keep_done;
  end if;
  restored.waits_for := _failed_dependency(restored.id, restored.on_dead);
  if has_links and ended.restore_data <question mark> 'cause' then
    suspended := restored.waits_for is not null;
  end if;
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

comment on function _insert_restored_job(done_job) is 'Private: makes a live job from a history row. Returns restored or suspended.';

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
  if options ->> 'retry_for' is not null then
    select * into max_attempts, retry_backoff, retry_factor, retry_delay, retry_max_delay,
      retry_jitter
    from _retry_settings(options,
      coalesce(expires_in, (_reset_queue_settings(before, reset)).expires_in),
      max_attempts, retry_backoff, retry_factor, retry_delay, retry_max_delay, retry_jitter);
  elsif options -> 'retry_for' = 'null' or 'retry_for' = any (reset) then
    reset := reset || '{max_attempts, retry_backoff, retry_factor, retry_delay, retry_max_delay,
      retry_jitter}'::text[];
  end if;
  if options -> 'retry_for' is not null then
    options := options - 'retry_for';
  end if;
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
    -- Idle consumers sleep until the time that the old limits allowed.
    if coalesce(before.max_running, before.rate_limit) is not null then
      perform _notify_if_idle(updated.id);
    end if;
  end if;
  if updated.group_limit > before.group_limit then
    -- Later claims unpark any jobs beyond the first batch.
    perform _wake_groups(updated, null);
    perform _retry_unparks(updated.id, 1000);
  end if;
  return true;
end
$$;

comment on function alter_queue(text,integer,interval,text,double precision,interval,interval,numrange,interval,interval,interval,text,text,integer,integer,interval,integer,text,boolean,integer,text[],jsonb) is $comment$
Changes the settings of a queue.

Returns whether anything changed. A null argument leaves its setting unchanged. The ranges and
defaults are those of `create_queue`.

Existing jobs keep the settings that they were enqueued with. Changes to `notify`, `keep_dead`,
`dead_letter_queue`, `group_order`, `max_crashes`, `max_run_time` and the concurrency and rate
limits also apply to existing jobs. The action `reconfigure` of `change_jobs` gives them the other
current settings.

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
    `retry_for` stands for `max_attempts` and the five retry settings.
  options: A JSON object with the options of `create_queue` to change. A JSON null removes an
    option.

Errors: JQ001, JQ004, JQ005, 22023; 25001 if `dead_letter_queue` is given above READ COMMITTED.

Example:
  select pgq_sql.alter_queue('emails', max_running => 20, reset => '{keep_done}');
  -- t
$comment$;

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
  if options ->> 'retry_for' is not null then
    select * into max_attempts, retry_backoff, retry_factor, retry_delay, retry_max_delay,
      retry_jitter
    from _retry_settings(options, expires_in,
      max_attempts, retry_backoff, retry_factor, retry_delay, retry_max_delay, retry_jitter);
  end if;
  if options -> 'retry_for' is not null then
    options := options - 'retry_for';
  end if;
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
  perform _notify_queue_change(created, dropped => false);
  return true;
end
$$;

comment on function create_queue(text,integer,interval,text,double precision,interval,interval,numrange,interval,interval,interval,text,text,integer,integer,interval,integer,text,boolean,integer,jsonb) is $comment$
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
  options: A JSON object with any of the keys below. The view `queue_options` shows them,
    except `retry_for`.

Options:
  group_order: `fifo` (the default) makes claims prefer the oldest job. `round_robin` makes them
    visit the groups of a priority in turn.
  group_rate_limit: The maximum number of attempts of one group that start in any
    `group_rate_interval`, 1 to 1000000 or `unlimited()`. The default is no limit.
  group_rate_interval: The window of `group_rate_limit`, at least 1 ms. The default is 1 s.
  max_backlog: The number of ready jobs above which `doctor` reports the queue, 0 to 1000000000.
  max_crashes: A job is dead when its lease has expired this many times in a row, even if it has
    attempts left. 4 to 1000000. The default is no limit.
  max_run_time: The longest duration of an attempt, at least 1 ms. The default is no limit.
  retry_for: How long a failing job is retried, 1 s to 10 years. It chooses `max_attempts` and the
    retry settings that the call does not give, and only those are stored. The delays add up to at
    least this time at the lowest jitter. Unless the given settings prevent it, the first retry
    comes within a minute. Settings that contradict it are an error, and a shorter `expires_in`
    applies with a warning. An expired lease is retried at once, so also set `max_crashes`.

Errors: JQ001, JQ005, 22023; 25001 if `dead_letter_queue` is given above READ COMMITTED.

Example:
  select pgq_sql.create_queue('reports', max_attempts => 10, options => '{"max_backlog": 1000}');
  -- t
$comment$;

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
  perform _check_not_null('force', force);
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
  perform _warn_of_follow_up_queue(m.queue, m.named_by)
  from _missing_follow_up_queues(10000) m
  where m.queue = target.name;
  perform _notify_queue_change(target, dropped => true);
  return dropped;
end
$$;

comment on function drop_queue(text,boolean) is $comment$
Drops a queue and its subscriptions.

Returns the number of live jobs deleted. Dead and done jobs remain until their retention ends. A
queue cannot be dropped while it is the `dead_letter_queue` of another. The call warns if the
`on_failure` of a schedule, or of a live job among the newest 10000 with that option, names it.

Arguments:
  queue: The name of the queue.
  force: Whether to delete the live jobs, including running ones. If false, the queue must have
    none.

Errors: JQ001, JQ004, 22023; 25001 above READ COMMITTED.

Example:
  select pgq_sql.drop_queue('emails', force => true);
  -- 2
$comment$;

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
  -- One range of run_at covers all the states, so the caller must still test each job. Running jobs
  -- share the range of ready jobs, because no index may contain the lease.
  earliest constant timestamptz := case when states <question mark>| '{ready,running,retrying}' then '-infinity'
    when states <question mark>| '{scheduled,sleeping,awaiting_signal}' then _now() else 'infinity' end;
  latest constant timestamptz := case when states <question mark>| '{waiting,suspended}' then 'infinity'
    when states <question mark> 'scheduled' or states <question mark>| _substate_names() then '294276-01-01 UTC'
    else _now() end;
begin
  -- Each queue that has had the name is one range of lanes. Without a name, one range has them all.
  for first_lane, last_lane in
    select _first_lane(q.id), _last_lane(q.id) from unnest(queue_ids) q (id)
    union all
    select 1, 9223372036854775807 where filter ->> 'queue' is null
  loop
    ids := ids || array(
      -- Find the lanes with one probe of job_claim each, since a dropped queue can have jobs but no
      -- row in lane.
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
      -- `offset 0` keeps one index range for each lane.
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

comment on function _search_state_index(jsonb,integer) is 'Private: returns the ids of up to n live jobs whose run_at fits a filter''s states.';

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
  has_group_limits constant boolean := (select * from _has_group_limits(target.id));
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

  -- Count the live jobs in three ranges of run_at in each lane.
  for lane, tail in select l.id, l.tail from _queue_lanes(target.id, clock) l loop
    -- 1. Due jobs are running or ready. Running jobs lie between the tail watermark and the ready
    -- jobs, so the first `bound` rows include them all unless more than that are running.
    select count(*) as total, count(x.since) filter (where x.free) as ready,
      min(x.since) filter (where x.free) as oldest
    into counts
    from (
      select coalesce(j.lease_until, j.run_at) as since,
        j.lease_until is null or j.lease_until <= clock as free
      from _first_jobs(lane, tail, clock, bound) j
    ) x;
    stats.running := stats.running + counts.total - counts.ready;
    -- The due jobs of a held group count as waiting. Finding them takes a second scan.
    if has_group_limits then
      due := _ready_in_lane(target, lane, counts.ready, clock);
      stats.ready := stats.ready + due.ready;
      stats.waiting := stats.waiting + due.held;
      oldest := least(oldest, due.oldest);
    else
      stats.ready := stats.ready + counts.ready;
      oldest := least(oldest, counts.oldest);
    end if;
    stats.exact := stats.exact and counts.total < bound;

    -- 2. Future jobs are scheduled, except that those which _hold_group postponed are waiting.
    select count(*) as total into counts
    from (
      select from job j
      where j.lane_id = lane and j.lane_id > 0 and j.run_at > clock and j.run_at < 'infinity'
      limit bound
    ) x;
    if has_group_limits then
      select count(*) into postponed
      -- The bounds are inclusive, so a date in the last valid year excludes infinity.
      from _first_jobs(lane, clock + interval '1 microsecond', '294276-01-01Z', bound) x
      where x.group_key is not null
        and (select * from _is_postponed(target.id, x.group_key, x.run_at, x.id));
    end if;
    stats.scheduled := stats.scheduled + counts.total - postponed;
    stats.waiting := stats.waiting + postponed;
    stats.exact := stats.exact and counts.total < bound;

    -- 3. Jobs at infinity are waiting if they are parked, and otherwise suspended.
    select count(*) as total, count(*) filter (where _is_parked(x.turn)) as waiting into counts
    from _first_jobs(lane, 'infinity', 'infinity', bound) x;
    stats.waiting := stats.waiting + counts.waiting;
    stats.suspended := stats.suspended + counts.total - counts.waiting;
    stats.exact := stats.exact and counts.total < bound;
  end loop;

  -- Count the dead jobs, latest first, so that the bound omits old ones. As in the view dead_jobs,
  -- they include the jobs of dropped queues that had the same name.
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
  -- A queue without keep_done has no complete history, so done_last_minute stays null.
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

comment on function queue_stats(text,integer) is $comment$
Returns the statistics of a queue as one row of `queue_state`.

Jobs that wait for the end of a group's pause or for its rate count as waiting, although the view
`jobs` and filters can show them as ready or scheduled. The jobs of a paused queue count as ready.
Use `count_dead_letters` for the jobs that went to a dead-letter queue.

Arguments:
  queue: The name of the queue.
  bound: How many rows each count may read per priority, at least 1. A count that reaches this limit
    is a lower bound, and `exact` is then false.

Errors: JQ001, 22023.

Example:
  select ready, running, dead, exact from pgq_sql.queue_stats('emails');
  -- 1 | 1 | 1 | t
$comment$;

create or replace function schema_version()
returns text
language plpgsql
immutable
security definer
set search_path from current
as $$
begin
  return '0007';
end
$$;

comment on function schema_version() is $comment$
Returns the installed release of the schema.

Example:
  select pgq_sql.schema_version();
  -- 0007
$comment$;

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
  -- 1. Combine the rows that concurrent writers added for one queue and minute. Counts add up, but
  -- a backlog is a sample, so the total is the sum of each queue's largest.
  with per_queue as (
    select g.minute, sum(m.completed) as completed, sum(m.retried) as retried, sum(m.dead) as dead,
      sum(max(m.backlog)) over (partition by g.minute) as total_backlog,
      max(m.oldest_ready) as oldest_ready,
      sum(m.waits) as waits, sum(m.wait_seconds) as waited, max(m.max_wait_seconds) as max_wait,
      sum(m.runs) as runs, sum(m.run_seconds) as ran, max(m.max_run_seconds) as max_run
    from generate_series(first_minute, this_minute, '1 minute') g (minute)
    -- The outer join keeps the minutes without rows. `offset 0` keeps index lookups for each
    -- minute.
    left join lateral (
      -- The row of queue 0 makes the backlog of a sampled minute 0 instead of null.
      select * from queue_minute r where r.minute = g.minute and r.queue_id = 0
      union all
      select * from queue_minute r
      where r.minute = g.minute
        and r.queue_id between coalesce(target_id, 1) and coalesce(target_id, 9223372036854775807)
      offset 0
    ) m on true
    group by g.minute, m.queue_id
  )
  -- 2. Combine the queues and minutes of each step.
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

comment on function queue_series(text,interval,interval) is $comment$
Returns the throughput, backlog and latency of a queue over time.

The result has one row for each step of the period, oldest first. The counts and times come from
`report_worker`, and maintenance adds expired leases and expired jobs.

`dead` includes dead letters, and omits jobs that die because of another job. A wait lasts from
`run_at` to the claim, and a run is one handler call. A Python worker samples the waits of claims of
16 or more jobs. A killed worker loses the counts since its last report.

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

create or replace function _apply_grants()
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  -- pg_dump prints grants in the order in which they were made. A function that an upgrade adds
  -- gets them in the order in which the roles were given access, as in a new installation.
  known_roles constant oid[] := array(
    select a.grantee from pg_namespace n, aclexplode(n.nspacl) a
    where n.nspname = current_schema());
  creator text;
  statement text;
begin
  -- This is the one privilege that a role loses although it also applies to other objects.
  for creator in
    select case x.grantee when 0 then 'PUBLIC' else format('role %s', x.grantee::regrole) end
    from pg_namespace n, aclexplode(n.nspacl) x
    where n.nspname = current_schema() and x.privilege_type = 'CREATE' and x.grantee <> n.nspowner
  loop
    raise warning '% loses CREATE on schema %', creator, quote_ident(current_schema())
      using errcode = '01JQ1',
        detail = 'its objects could gain the privileges of the queue''s functions',
        hint = 'If it must create objects there, give the queue a schema of its own.';
  end loop;
  for statement in
    select format('revoke %s on %s from %s cascade', x.privilege, x.object,
      case x.grantee when 0 then 'public' else x.grantee::regrole::text end)
    from (
      select g.grantee, g.object, g.privilege from _granted_privileges() g where not g.reads
      except
      select * from _required_privileges()
      union all
      select c.grantee, format('table %I', c.table_name),
        format('%s (%I)', c.privilege, c.column_name)
      from _column_write_privileges() c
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
    order by array_position(known_roles, x.grantee)
  loop
    execute statement;
  end loop;
end
$$;

comment on function _apply_grants() is 'Private: grants what the recorded capabilities call for, and revokes all other privileges on the queue''s objects except read privileges.';

create or replace function _capability_privileges()
returns table (capability text, name text, object text, privilege text)
language sql
stable
set search_path from current
set quote_all_identifiers = off
as $$
  with functions as materialized (
    select split_part(o.name, '(', 1) as name, to_regprocedure(o.name) as id
    from _own_objects() o
    where o.kind = 'function' and not starts_with(o.name, '_') or o.name = '_now()'
  )
  select c.capability, c.name, format('function %s', f.id), 'EXECUTE'
  from _capabilities() c
  join functions f on f.name = c.name
  where c.kind = 'function' and f.id is not null
  union all
  select c.capability, c.name, format('table %I', c.name), 'SELECT'
  from _capabilities() c
  where c.kind = 'view'
  union all
  select distinct c.capability, '', format('schema %I', current_schema()), 'USAGE'
  from _capabilities() c
$$;

comment on function _capability_privileges() is 'Private: returns the privileges that each capability consists of, with objects written as in _granted_privileges.';

create or replace function _granted_privileges()
returns table (grantee oid, object text, privilege text, reads boolean)
language sql
stable
set search_path from current
set quote_all_identifiers = off
set jit = off
as $$
  with functions as materialized (select * from _schema_functions() f where f.is_own),
  blanket as materialized (
    select b.grantee
    from functions f
    cross join lateral aclexplode(f.acl) b
    where f.name ~ '^_' and f.name <> '_now'
  )
  select x.grantee, o.object, x.privilege_type,
    x.privilege_type = o.read_privilege
      and not (x.privilege_type = 'EXECUTE' and (x.grantee = 0 or x.grantee in (table blanket)))
  from (
    select f.object, f.owner, f.acl,
      case when f.name in (select c.name from _capabilities() c where c.capability = 'observer')
        then 'EXECUTE' else '' end
    from functions f
    union all
    select r.object, r.owner, r.acl, 'SELECT' from _schema_relations() r where r.is_own
    union all
    select format('schema %I', n.nspname), n.nspowner, n.nspacl, 'USAGE'
    from pg_namespace n where n.nspname = current_schema()
  ) o (object, owner, acl, read_privilege)
  cross join lateral aclexplode(o.acl) x
  where x.grantee <> o.owner
$$;

comment on function _granted_privileges() is 'Private: returns the privileges that roles other than the owner hold on the schema and on the queue''s objects.';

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
    continue when unused.privilege = 'USAGE' and (_has_other_privileges(role) or exists (
      select from _granted_privileges() g where g.grantee = role and g.object <> unused.object));
    execute format('revoke %s on %s from %s cascade', unused.privilege, unused.object, role);
  end loop;
end
$$;

comment on function _revoke_reads(regrole,text,text[]) is 'Private: revokes the read privileges that a role held only through a capability.';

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
    "reconfigure": ["ready", "scheduled", "waiting", "suspended", "running", "dead"],
    "redrive": ["dead"],
    "replay": ["ready"],
    "discard": ["dead"]
  }'::jsonb;
  valid constant jsonb := (states -> action)
    || case when states -> action <question mark> 'scheduled' then to_jsonb(_substate_names()) else '[]' end;
begin
  perform _check_choice('action', coalesce(action, ''), array(select jsonb_object_keys(states)));
  perform _check_job_filter(filter);
  if '{}' in (filter, filter -> 'payload_has', filter -> 'headers_has') then
    raise exception 'filter, payload_has and headers_has must not be empty objects'
      using errcode = '22023', hint = 'To select the jobs of all queues, set older_than to "0".';
  end if;
  if not valid @> (filter -> 'state') then
    raise exception 'cannot % jobs in state %', action, filter -> 'state'
      using errcode = '22023', hint = format('Valid states are: %s.', valid);
  end if;
  if action = 'replay' then
    -- The group and the headers of the job that died are in the payload of its dead letter.
    if jsonb_typeof(filter #> '{payload_has,headers}') = 'object'
      and jsonb_typeof(filter -> 'headers_has') = 'object'
    then
      -- Both keys have conditions on the headers, and all of them apply.
      filter := jsonb_set(filter, '{payload_has,headers}',
        (filter -> 'headers_has') || (filter #> '{payload_has,headers}'));
    end if;
    if not filter #> '{payload_has,group_key}' @> (filter -> 'group_key')
      or not filter #> '{payload_has,headers}' @> (filter -> 'headers_has')
    then
      raise exception 'payload_has must not give other values for group_key or headers_has'
        using errcode = '22023', hint = 'Give each condition in only one filter key.';
    end if;
    filter := filter - '{group_key,headers_has}'::text[] || jsonb_build_object('payload_has',
      (select jsonb_object_agg(k.name, k.value)
        from (
          values ('schema', jsonb '"pgq_sql.dead-letter.v1"'), ('group_key', filter -> 'group_key'),
            ('headers', filter -> 'headers_has')
        ) k (name, value)
        where k.value is not null)
      || coalesce(filter -> 'payload_has', '{}'));
  end if;
  if action = 'reconfigure' then
    filter := filter || '{"outdated": true}';
  end if;
  if action = 'promote' and filter -> 'state' <question mark> 'retrying' then
    filter := filter || '{"also_state": "scheduled"}';
  end if;
  return jsonb_build_object('state', states -> action) || filter;
end
$$;

comment on function _action_filter(text,jsonb) is 'Private: validates an action and its filter. Returns the filter, restricted to the states that the action applies to, for replay to dead letters, and for reconfigure to outdated jobs.';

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
  -- 1. Report the reasons that stop the whole group.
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
  -- held_until is the later of the ends of the pause and of the exhausted rate. The rate is no
  -- reason if the pause outlasts it.
  if limits.held_until is distinct from limits.paused_until then
    return query select 'group rate limit',
      format('the group has reached its rate limit of %s per %s',
        limits.rate_limit, limits.rate_interval),
      null::bigint, limits.held_until;
  end if;
  if limits.slots = unlimited() then
    return;
  end if;

  -- 2. Find the jobs that have the group's slots or will get them next. Jobs with unmet
  -- prerequisites do not count, because a claim parks them first.
  ahead := array(
    select candidate.id
    from (
      -- The slot holders. One that is running or not due counts whatever its prerequisites.
      select j.id, j.lease_until is not null as leased, _has_started(j.token) as started,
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
      -- The first jobs in each other state. Only queued jobs are known to lie above the tail.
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
          -- The conditions below can skip up to 1,000 jobs, which bounds the cost of the call.
          limit limits.slots + 1000
        ) x
        -- A queued job that is suspended or not due takes no slot. An expired job takes one only if
        -- its death will block the group.
        where (x.turn <> _turn_queued() or x.run_at <= clock)
          and (x.expires_at is null or x.expires_at > clock or target.dead_group = 'block')
          and (not _needs_evaluation(x.linked, x.children)
            or not exists (select from _explain_links(x.id, x.waits_for, x.on_dead)))
        limit limits.slots
      ) first
    ) candidate
    order by candidate.leased desc, candidate.started desc, candidate.due, candidate.id
    limit limits.slots);

  -- 3. The job waits for its group if other jobs take all slots.
  if cardinality(ahead) = limits.slots and subject.id <> all (ahead) then
    return query select 'group',
      format('job %s is ahead in the group, and group_limit is %s%s', ahead[1], limits.slots,
        case when subject.parent_id = any (ahead) and _is_in_wait(subject.parent_id)
          then format('; its parent %s keeps a slot until its wait ends', subject.parent_id) end),
      ahead[1], null::timestamptz;
  end if;
end
$$;

comment on function _explain_group(queue,job,timestamp with time zone) is 'Private: returns what keeps a job from a slot of its group: a dead job, the group''s pause or rate, and a live job.';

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
    -- The link to waits_for comes first, because the limit below could omit it. Both queries negate
    -- on_id to match the index link_of.
    select l.on_id, l.child, l.outcome
    from link l where l.job_id = _explain_links.job_id and -l.on_id = -waits_for
    union all
    (
      select l.on_id, l.child, l.outcome
      from link l where l.job_id = _explain_links.job_id order by -l.on_id limit 1001
    )
  loop
    scanned := scanned + 1;
    -- A live prerequisite takes precedence, because on_dead applies only after all have ended. The
    -- link of an acked dependency has no outcome either, so look for the job.
    if edge.outcome is null and exists (select from job j where j.id = edge.on_id) then
      return query select case when edge.child then 'children' else 'dependency' end,
        format('job %s must end first', edge.on_id), edge.on_id, null::timestamptz;
      return;
    elsif edge.outcome <> 'acked' and coalesce(on_dead <> 'run', not edge.child) then
      -- The failure matters unless on_dead is run, which is the default for a child.
      failed_id := coalesce(failed_id, edge.on_id);
    end if;
  end loop;
  if failed_id is not null then
    return query select 'failed dependency',
      format('job %s did not succeed, so %s (%s)', failed_id,
        case
          -- A job that is already held has the failed prerequisite in waits_for.
          when on_dead is distinct from 'hold' and waits_for is distinct from failed_id
            then 'a claim will cancel this job'
          -- Mention a redrive only if the failed job is still stored or has a dead letter.
          when exists (select from _stored_job(failed_id, _now())) or exists (
            select from link l
            where l.on_id = failed_id and l.on_id > 0 and _is_letter_link(l.child, l.outcome))
            then 'this job is held until it is resumed or that job is redriven'
          else 'this job is held until it is resumed'
        end,
        split_part(_failure_of(job_id, failed_id), e'\n', 1)),
      failed_id, null::timestamptz;
  elsif scanned > 1000 then
    -- The links that were not read may include an unmet prerequisite.
    return query select 'unchecked',
      'a claim must check the job''s children and dependencies, of which there are 1000 or more',
      null::bigint, null::timestamptz;
  end if;
end
$$;

comment on function _explain_links(bigint,bigint,text) is 'Private: returns the child or dependency that keeps a job from running, if there is one.';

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
  reached bigint[] := array[job_id];
  edges job_link[] := '{}'::job_link[];
  edge job_link;
begin
  perform _check_not_null('job_id', job_id);
  if (n between 1 and 1000) is not true then
    raise exception 'n must be between 1 and 1000'
      using errcode = '22023', detail = format('n = %s', n);
  end if;
  -- Each pass adds the links of one job, and appends the jobs at their other ends to `reached`.
  for i in 1..n loop
    exit when i > cardinality(reached) or cardinality(edges) = n;
    for edge in
      select e.job_id, e.on_id, case when e.child then 'child' else 'dependency' end
      from (
        (
          -- The parent and the dependents. Tombstones and the links of dead letters are internal.
          select l.job_id, l.on_id, l.child, row_number() over (order by l.job_id) as rank
          from link l
          where l.on_id = reached[i] and l.on_id > 0 and l.job_id <> _tombstone()
            and not _is_letter_link(l.child, l.outcome)
          order by l.job_id
          limit n
        )
        union all
        (
          -- The children and the dependencies.
          select l.job_id, l.on_id, l.child, row_number() over (order by -l.on_id)
          from link l
          where l.job_id = reached[i] and l.job_id <> _tombstone()
            and not _is_letter_link(l.child, l.outcome)
          order by -l.on_id
          limit n
        )
      ) e
      -- An earlier pass has added the links to the jobs before this one.
      where not array[e.job_id, e.on_id] && reached[1:i - 1]
      -- Alternate between the two directions, so that many children cannot displace the parent.
      order by e.rank, e.job_id
      limit n - cardinality(edges)
    loop
      edges := edges || edge;
      reached := reached || array(
        select u from unnest(array[edge.job_id, edge.waits_for]) u where u <> all (reached));
    end loop;
  end loop;
  return query select * from unnest(edges);
end
$$;

comment on function job_links(bigint,integer) is $comment$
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
          'job_retention', 'dead_purge', 'dead_scan', 'failure_hook', 'follow_up', 'crash_count',
          'mark', 'mark_seq_seq', 'throttle', 'throttle_seq_seq', 'replacement',
          'replacement_seq_seq', 'attempt_start', 'custom_lease', 'group_throttle',
          'passed_producer', 'postponed_job', 'job_step', 'job_wait', 'step_failure',
          'stopping_lease', 'retry_state']),
        ('logged', array[
          'queue', 'queue_id_seq', 'queue_version_seq', 'queue_option', 'lane', 'schedule',
          'schedule_declaration', 'schedule_owner', 'moved_jobs', 'remote_subscription',
          'schedule_option', 'subscription', 'access_grant', 'routine', 'alembic_version',
          'queue_minute', 'worker_report', 'job_id_seq', 'epoch', 'timeline', 'last_sweep',
          'sweep_cursor', 'group_sweep', 'starts_known_from', 'group_setting', 'pruned_pause',
          'death_count', 'given_retry_limit', 'task_minute', 'queue_pause']),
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

comment on function _storage_classes(boolean) is 'Private: returns each table and sequence, and whether it is unlogged in an installation with the given storage.';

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

  insert into step_failure (
    job_id, failed_at, sweep_at, depth, attempts, max_attempts, is_final, is_followed, name,
    exception, message, data)
  select _imported_id(r.job_id), r.failed_at, _now(), r.depth, r.attempts, r.max_attempts,
    r.is_final, r.is_followed, r.name, r.exception, r.message, r.data
  from import_line l, jsonb_populate_record(null::step_failure, l.fields) r
  where l.type = 'step_failure';

  insert into retry_state (job_id, sweep_at, retries, failures, state)
  select _imported_id(r.job_id), _now(), r.retries, r.failures, l.fields -> 'state'
  from import_line l, jsonb_populate_record(null::retry_state, l.fields - 'state') r
  where l.type = 'retry_state';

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
  perform _flag_side_rows(array[o.job_id]), _store_side_options(array[o.job_id], o.options)
  from (
    select _imported_id((l.fields ->> 'job_id')::bigint),
      jsonb_build_object(t.key, l.fields -> t.key)
    from import_line l
    join (
      values ('run_limit', 'max_run_time'), ('retention', 'keep_dead'),
        ('failure_hook', 'on_failure')
    ) t (type, key) on t.type = l.type
  ) o (job_id, options);
  perform _warn_of_follow_up_queue(h.name, 'an imported job')
  from (
    select distinct l.fields #>> '{on_failure,queue}'
    from import_line l where l.type = 'failure_hook'
  ) h (name);
  perform _start_dead_retention(
    array(select _imported_id(l.id) from import_line l where l.type = 'dead_job'));
  -- The existing queue may have a higher group_limit.
  perform _defer_group_unparks(q), _notify_if_idle(q.id)
  from queue q
  where q.id = any (existing) and q.current;

  delete from import_id where true;
  return query
  with removed as (
    -- A queue has one record for each version of its settings.
    delete from import_line l where true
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

comment on function _apply_import() is 'Private: imports and deletes the rows of import_line. Returns the result of import_jobs.';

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
  join (
    values ('queue', '{version}'::text[]), ('link', '{job_id,on_id}'), ('error', '{job_id,number}'),
      ('step_failure', '{job_id,depth,name}'), ('external_id', '{queue,external_id}'),
      ('group_setting', '{queue,group_key}'), ('group_starts', '{queue,group_key}'),
      ('retry_state', '{job_id}')
  ) k (type, key) on k.type = l.type
  group by l.type, l.fields ->> k.key[1], l.fields ->> k.key[2], l.fields ->> k.key[3]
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

comment on function _check_import() is 'Private: checks that the records of an import are complete and consistent with each other.';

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
  f step_failure;
  r retry_state;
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
      perform (given ->> 'retry_limit_given')::boolean, (given ->> 'paused_until')::timestamptz;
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
    when 'failure_hook' then
      perform jsonb_populate_record(null::failure_hook, given),
        _follow_up_request(fields -> 'on_failure');
    when 'step' then
      perform _check_step_record(fields);
    when 'step_failure' then
      f := jsonb_populate_record(f, fields);
      perform _check_step_name('name', f.name);
      if f.depth not between 0 and 1000000 or f.attempts not between 1 and 2147483646
        or f.max_attempts < 1 or not isfinite(f.failed_at) or f.is_followed and not f.is_final
      then
        raise exception 'a field of the failure has an invalid value' using errcode = '22023';
      end if;
    when 'retry_state' then
      r := jsonb_populate_record(r, given - 'state');
      -- The upper limit leaves room for adding the job's attempts.
      if r.failures not between 0 and least(r.retries, 1000000000) then
        raise exception 'a field of the retry state has an invalid value' using errcode = '22023';
      end if;
    when 'unpark' then
      perform jsonb_populate_record(null::passed_over, given);
    else
      null;
  end case;
end
$$;

comment on function _check_record(text,jsonb,text[],text[]) is 'Private: validates the fields of one export record; see _record_fields.';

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
    'paused', _is_paused(q.id, q.paused),
    'paused_until', case when q.current and _is_paused(q.id, q.paused)
      then nullif(_pause_end(q.id), 'infinity') end,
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
  select _to_record('failure_hook', null, to_jsonb(h) - 'sweep_at')::text
  from _exported_jobs(queue_ids, clock) x
  cross join lateral (select * from failure_hook k where k.job_id = x.id offset 0) h
  where x.outcome is distinct from 'acked'
  order by h.job_id;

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

  return query
  select (_to_record('step_failure', null, to_jsonb(f) - '{sweep_at,data}'::text[])
    || _json_field('data', f.data))::text
  from _exported_jobs(queue_ids, clock) x
  cross join lateral (select * from step_failure k where k.job_id = x.id offset 0) f
  order by f.job_id, f.depth, f.name;

  return query
  select (_to_record('retry_state', null, to_jsonb(s) - '{sweep_at,state}'::text[])
    || _json_field('state', s.state))::text
  from _exported_jobs(queue_ids, clock) x
  cross join lateral (select * from retry_state k where k.job_id = x.id offset 0) s
  order by s.job_id;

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

comment on function _export_records(bigint[]) is 'Private: returns the records of the given queues, without the header and the end record.';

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
      r.current, l.fields -> 'options' as options,
      (l.fields ->> 'paused_until')::timestamptz as until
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
      insert into queue_pause
      select _imported_id(source.id, 'queue'), source.until where source.until < 'infinity';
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
  perform _notify_queue_change(q, dropped => false)
  from import_id i
  cross join lateral (select * from queue v where v.id = i.new_id and v.current offset 0) q
  where i.kind = 'queue' and q.id <> all (existing);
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

comment on function _import_queues() is 'Private: inserts the queue records of an import. Returns the ids of queues that existed.';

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
      ('failure_hook', 'failure_hook', '{}'),
      ('step', 'job_step', '{name}'),
      ('step_failure', 'step_failure', '{name}'),
      ('retry_state', 'retry_state', '{}'),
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
    known := known || '{retry_limit_given,paused_until}'::text[];  -- rows of other tables
  elsif type = 'step' then
    known := known || '{signals,sleep,abandoned}'::text[];  -- the columns of job_wait
  end if;
end
$$;

comment on function _record_fields(text) is 'Private: returns the known and the required fields of a type of export record.';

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
  since constant timestamptz := _expiry_checked_at(queue_id, clock) - _expiry_overlap();
begin
  return exists (
    select
    from queue q
    where q.id = _nothing_to_sweep.queue_id
      and q.current
      and _side_rows_are_swept(clock)
      and not exists (
        -- The jobs of every queue count, because a claim also expires those of other queues.
        select from job j where j.expires_at between since and clock
        union all
        -- _fire_due_schedules also fires the ticks that are about to become due.
        select from schedule s where s.queue = q.name and s.due_at <= clock + interval '100 ms'
        union all
        select from dead_job d
        where d.queue_id = q.id
          and d.dead_at > (select s.dead_after from _dead_scan_start(q.id, clock) s)
          -- The limit keeps the result within the range of timestamps.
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
        select from passed_over p where p.queue_id = q.id
        union all
        select from passed_producer p
        where p.lane_id between _first_lane(q.id) and _last_lane(q.id)));
end
$$;

comment on function _nothing_to_sweep(bigint,timestamp with time zone) is 'Private: returns true only if a queue has no maintenance due outside its lanes.';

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
  max_counted constant integer := 1000;
begin
  -- 1. Open producers. A lane's tail watermark stops at its oldest job or at an open producer. If
  -- the tail is a minute old and no job is there, report the sessions that hold the lane's lock.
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
      -- pg_locks splits a bigint key into two columns. Lane 0 stands for all lanes.
      and (k.classid::bigint << 32) | k.objid::bigint in (_lane_lock_key(l.id), _lane_lock_key(0))
      and k.database = (select d.oid from pg_database d where d.datname = current_database())
  ) p
  where m.tail < least(m.head, clock - interval '1 minute')
    and j.id is null
    and p.pids is not null;

  -- 2. Expired leases and backlogs. One scan of the first due jobs of each lane finds both.
  return query
  with late as materialized (
    select q.id, q.name, _is_paused(q.id, q.paused) as paused, due.*
    from queue q
    cross join lateral (
      select min(x.lease_until) as lease_until, sum(x.ready)::bigint as ready,
        max(x.total) < max_counted as exact, clock - min(x.since) as oldest_ready
      from _queue_lanes(q.id, clock) l
      cross join lateral (
        select count(*) as total, min(j.lease_until) as lease_until,
          count(*) filter (where j.since <= clock) as ready, min(j.since) as since
        from (
          -- A job with a lease counts as ready from the end of that lease.
          select r.lease_until, coalesce(r.lease_until, r.run_at) as since
          from _first_jobs(l.id, l.tail, clock, max_counted) r
        ) j
      ) x
    ) due
    where q.current and due.oldest_ready > interval '1 minute'
  )
  (select 'error', 'nobody sweeps', format('queue "%s"', q.name),
    format('a lease expired at %s', q.lease_until),
    format('Start a worker with sweeps on, claim from the queue under READ COMMITTED, or every '
      'minute run: select %I.sweep();', current_schema())
  from late q
  where q.lease_until < clock - interval '1 minute'
  order by q.name)
  union all
  (select case when q.paused then 'info' else 'warning' end,
    case when q.paused then 'paused with jobs waiting' else 'backlog' end,
    format('queue "%s"', q.name),
    format('%s ready%s, the first for %s', s.ready, case when not s.exact then ' or more' end,
      date_trunc('second', s.oldest_ready)),
    case when q.paused
      then format('To continue processing, run: select %I.resume_queue(%L);',
        current_schema(), q.name)
      else (select * from _backlog_hint(q.id,
        'Check that workers are running, add workers, or claim larger batches.')) end
  from late q
  cross join lateral (select * from _has_group_limits(q.id) offset 0) g (limited)
  -- The scan counts the jobs of held groups as ready. queue_stats omits them but scans again, so
  -- only a queue with group limits calls it.
  cross join lateral (
    select q.ready, q.exact, q.oldest_ready where not g.limited
    union all
    select x.ready, x.exact, x.oldest_ready
    from queue_stats(q.name, max_counted) x where g.limited
    offset 0
  ) s
  where s.oldest_ready > interval '5 minutes'
  order by q.name);
end
$$;

comment on function _queue_findings() is 'Private: returns doctor''s findings about open producers, unswept leases and backlogs.';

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
  -- With defer_maintenance, the session's later claims of this second will not sweep.
  due_by constant timestamptz := case when _defers_maintenance()
    then to_timestamp(_sweep_second(date_part('epoch', clock)) + 1 - _maintenance_interval())
    else clock end;
  lane bigint;
  swept record;
begin
  recovered := 0::bigint;
  exhausted := 0::bigint;
  late := _recover_late_jobs(queue_id, least(n, (_budget_left('leases')).n));
  if late > 0 then
    perform _spend_budget('leases', late);
  end if;
  for lane in
    select l.id
    from (
      select distinct i.id from lane i
      where i.id between _first_lane(_sweep_lanes.queue_id) and _last_lane(_sweep_lanes.queue_id)
    ) l
    left join _watermark(l.id) m on true
    where whole
      or _lane_sweep_is_due(m, due_by)
      -- The watermark does not show leases past the head.
      or cardinality(_expired_leases_past_head(
        l.id, m.head, m.head_id, _jobs_checked_past_head())) > 0
    order by l.id desc
  loop
    n := least(n, (_budget_left('leases')).n);
    exit when n = 0;
    swept := _sweep_lane(lane, n, whole);
    -- _jobs_within_budget has already charged the exhausted jobs.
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

comment on function _sweep_lanes(bigint,integer,boolean) is 'Private: recovers expired leases and late commits in the lanes of a queue.';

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
  return query select * from _retry_window_findings();
  return query select * from _group_findings();
  return query select * from _waiting_parent_findings();
  return query select * from _stall_findings();
  return query select * from _crash_findings();
  return query select * from _worker_findings();
  return query select * from _schedule_findings();
  return query select * from _follow_up_findings();
  return query select * from _history_findings();

  return query
  select 'warning', 'dead rows pile up', t.relname::text,
    format('%s dead, %s live, last autovacuum %s', t.n_dead_tup, t.n_live_tup,
      coalesce(t.last_autovacuum::text, 'never')),
    'Check that autovacuum is on and that no long transaction or replication slot delays it.'
  from pg_stat_user_tables t
  where t.schemaname = current_schema()
    and t.n_dead_tup > 100000
    and t.n_dead_tup > t.n_live_tup
    and t.relid in (select r.id from _schema_relations() r where r.is_own);

  return query select * from _function_findings();
  return query select * from _installation_findings();
  return query select * from _privilege_findings();
  return query select * from _reader_findings();
  return query select * from _storage_findings();
  return query select * from _index_findings();

  return query
  select 'error', 'autovacuum is off', s.name, format('%s = %s', s.name, s.setting),
    format('Queue tables grow without autovacuum. Turn the setting on, or as a superuser run: '
      'alter system set %s = on; select pg_reload_conf();', s.name)
  from pg_settings s
  where s.name in ('autovacuum', 'track_counts') and s.setting = 'off';
end
$$;

comment on function doctor() is $comment$
Returns one row per problem of the installation, or none.

`severity` is `error`, `warning` or `info`, and `hint` suggests a remedy. If a hint contains
`run: `, the rest of it is SQL for psql.

It checks what holds back vacuum, backlogs, blocked and paused groups, failing jobs and outboxes,
long-running and crashing jobs, unknown tasks, workers, sweeps, schedules, indexes, storage, and the
functions and privileges of the installation. It also reports transactions that the owner of the
schema cannot see. Later versions may add findings.

Example:
  select severity, finding, subject, hint from pgq_sql.doctor() where severity <> 'info';
$comment$;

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
  -- One element for each group, which is null unless the common case applies.
  heads constant tid[] := array(
    select
      -- The group has no unparked or parked job. The scan reads backward, because the entries of
      -- finished jobs precede the others; `offset 0` keeps the planner from discarding that order.
      case when not exists (
          select from job j
          where _queue_of(j.lane_id) = target.id
            and j.group_key = g.key
            and j.turn > _turn_holds_slot()
            -- Repeats the predicate of job_line, so that the planner can use that index.
            and j.turn <> _turn_holds_slot()
          order by j.turn desc, coalesce(j.resume_at, j.run_at) desc, j.id desc
          offset 0)
        -- It has no slot holder.
        and not exists (
          select from job j
          where _queue_of(j.lane_id) = target.id
            and j.group_key = g.key
            and j.turn = _turn_holds_slot()
            and j.run_at >= tail
          offset 0)
        -- No dead job blocks it. The inner subquery runs once, and saves the lookup for each group
        -- if no group of the queue is blocked.
        and not exists (
          select from dead_job d
          where exists (select from dead_job x where x.queue_id = target.id and x.blocks)
            and d.queue_id = target.id
            and d.group_key = g.key
            and d.blocks
          offset 0)
      then (
        -- The first queued job that is due. If it is unevaluated, no later job may overtake it.
        select case when not _needs_evaluation(j.linked, j.children) then j.ctid end
        from job j
        where _queue_of(j.lane_id) = target.id
          and j.group_key = g.key
          and j.turn = _turn_queued()
          and coalesce(j.resume_at, j.run_at) >= tail
          and coalesce(j.resume_at, j.run_at) <= clock
          and j.run_at <= clock
          -- An expired job keeps its position only if its death will block the group.
          and (j.expires_at is null or j.expires_at > clock or target.dead_group = 'block')
        order by coalesce(j.resume_at, j.run_at), j.id
        limit 1
      ) end
    from unnest(groups) g (key));
begin
  if array_position(heads, null) is null then
    return heads;
  end if;
  -- _next_in_groups decides for the other groups, with a share of one job each.
  return array_remove(heads, null) || _next_in_groups(
    target, array(select u.key from unnest(groups, heads) u (key, first) where u.first is null),
    array_fill(1, array[cardinality(array_positions(heads, null))]), tail, clock, null);
end
$$;

comment on function _first_in_groups(queue,text[],timestamp with time zone,timestamp with time zone) is 'Private: returns the ctid of the next runnable job of each group, for group_limit = 1.';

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
  next_jobs constant tid[] := array(
    select case when chosen.ready then chosen.ctid end
    from unnest(groups, shares) g (key, share)
    -- 1. Count the group's free slots. The slot of a holder without a lease counts as free, because
    -- that holder is a candidate in step 2.
    cross join lateral (
      select array_agg(holder.ctid) filter (where holder.unleased) as unleased_holders,
        target.group_limit - coalesce(sum(holder.slots) filter (where not holder.unleased), 0)
          as free
      from (
        (
          select j.ctid, j.lease_until is null as unleased, 1 as slots
          from job j
          where _queue_of(j.lane_id) = target.id
            and j.group_key = g.key
            and j.turn = _turn_holds_slot()
            and j.run_at >= tail
            -- A group with unlimited slots needs no count, and can have many holders. Read only
            -- those without a lease that have been due longest.
            and j.run_at <= case target.group_limit when unlimited() then clock else 'infinity' end
            and (j.lease_until is null or target.group_limit < unlimited())
          order by j.run_at
          limit case target.group_limit
            when unlimited() then coalesce(run, g.share) + _holder_lookahead()::bigint end
        )
        union all
        -- A dead job that blocks the group takes all slots. The subquery runs once, and saves the
        -- lookup for each group if no group of the queue is blocked.
        select null, false as unleased, target.group_limit as slots
        from dead_job d
        where exists (select from dead_job x where x.queue_id = target.id and x.blocks)
          and d.queue_id = target.id and d.group_key = g.key and d.blocks
      ) holder
    ) slots
    -- 2. Read the first candidates in each state. The holders come from step 1. job_line sorts
    -- the other three states separately, so each needs its own scan.
    cross join lateral (
      select ranked.ctid, ranked.ready
      from (
        select candidate.ctid, candidate.ready,
          bool_or(candidate.stops) over (
            order by candidate.started desc, candidate.due, candidate.id rows unbounded preceding
          ) as stopped
        from (
          (
            -- Holders between attempts. One that is not ready keeps only its own slot.
            select j.ctid, j.id, _has_started(j.token) as started,
              coalesce(j.resume_at, j.run_at) as due,
              j.run_at <= clock and not _needs_evaluation(j.linked, j.children) as ready,
              false as stops
            from job j
            where j.ctid = any (slots.unleased_holders)
          )
          union all
          (
            -- Queued jobs that are due. An unevaluated one may be able to run, so no later job may
            -- overtake it.
            select j.ctid, j.id, _has_started(j.token), coalesce(j.resume_at, j.run_at) as due,
              not _needs_evaluation(j.linked, j.children)
                and (j.expires_at <= clock) is not true as ready,
              _needs_evaluation(j.linked, j.children) as stops
            from job j
            where _queue_of(j.lane_id) = target.id
              and j.group_key = g.key
              and j.turn = _turn_queued()
              and coalesce(j.resume_at, j.run_at) >= tail
              and coalesce(j.resume_at, j.run_at) <= clock
              and j.run_at <= clock
              -- In this scan and the next two, an expired job counts only if its death will block
              -- the group.
              and (j.expires_at is null or j.expires_at > clock or target.dead_group = 'block')
            order by due, j.id
            -- Read 10 more than the share, because those expired jobs are read but not returned.
            limit coalesce(run, least(target.group_limit, g.share + 10::bigint))
          )
          union all
          (
            -- Unparked jobs. They keep their position, which can lie below the tail. One that was
            -- unparked for a time after `clock` stops the group until then.
            select j.ctid, j.id, _has_started(j.token), coalesce(j.resume_at, j.run_at) as due,
              j.run_at <= clock
                and not _needs_evaluation(j.linked, j.children)
                and (j.expires_at <= clock) is not true as ready,
              j.run_at > clock or _needs_evaluation(j.linked, j.children) as stops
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
            -- Jobs that are parked for a slot. They must be unparked before a later job runs.
            select j.ctid, j.id, false as started, coalesce(j.resume_at, j.run_at) as due,
              false as ready, true as stops
            from job j
            where _queue_of(j.lane_id) = target.id
              and j.group_key = g.key
              and j.turn = _turn_parked_group()
              and (j.expires_at is null or j.expires_at > clock or target.dead_group = 'block')
            order by due, j.id
            limit coalesce(run, least(target.group_limit, g.share + 10::bigint))
          )
        ) candidate
        -- 3. Give the free slots to the first candidates. Started jobs come first, because other
        -- jobs may wait for them. A batch needs only one free slot.
        order by candidate.started desc, candidate.due, candidate.id
        limit case when slots.free > 0 then coalesce(run, slots.free) else 0 end
      ) ranked
      -- 4. Omit the first job that stops the group, and all later ones. A batch keeps the other
      -- jobs that are not ready, so that the caller can end it there.
      where not ranked.stopped and (ranked.ready or run is not null)
      limit g.share
    ) chosen);
begin
  return case when run is null then array_remove(next_jobs, null) else next_jobs end;
end
$$;

comment on function _next_in_groups(queue,text[],integer[],timestamp with time zone,timestamp with time zone,integer) is 'Private: returns the ctids of the jobs that may run next in the given groups.';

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
  if target.paused then
    return nullif(_pause_end(target.id), 'infinity');
  end if;
  return (select * from _first_due_at(target, clock));
end
$$;

comment on function next_run_at(text) is $comment$
Returns when a queue's next unclaimed job or schedule tick is due.

The time is in the past if a job is ready. It is null if nothing is pending. For a paused queue, it
is the end of the pause, or null if that has none.

A job that waits for a signal without a deadline does not count, nor do jobs of its priority that
are scheduled more than 100 years after its wait began.

Arguments:
  queue: The name of the queue.

Errors: JQ001, 22023.

Example:
  select pgq_sql.next_run_at(queue => 'emails');
$comment$;

create or replace function poll_queues(queues text[])
returns table (ordinal bigint, queue text, due_in interval)
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  return query select * from _poll_queues(queues, expects_commits => false);
end
$$;

comment on function poll_queues(text[]) is $comment$
Returns the queues that match names or patterns, and when each next needs a claim.

This is much cheaper than a claim from each queue. `ordinal` is the position in `queues` of the name
or pattern that the queue matches. An element that matches no queue has no row.

`due_in` is how long a consumer can wait before it claims from the queue, unless a job is added:

* Zero means that the queue has ready or running jobs, or needs maintenance.
* Null means that the consumer can wait indefinitely.

The jobs of other open transactions do not count. `poll_queues_expecting_commits` allows for them.

Arguments:
  queues: Queue names, and patterns in which `*` stands for any characters.

Errors: 22023.

Example:
  select * from pgq_sql.poll_queues(queues => array['email*', 'reports']);
  -- 1 | emails | 00:00:00
$comment$;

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
  with_next_claim boolean := false;
  expects_commits boolean := false;
  defers_maintenance boolean := false;
  target queue;
  commit_check_at timestamptz;
  next_claim record;
begin
  -- 1. Read the options. Any key that remains is rejected in stage 3.
  if options -> 'next_claim' is not null then
    with_next_claim := _boolean_option(options, 'next_claim');
    options := options - 'next_claim';
  end if;
  if options -> 'expect_commits' is not null then
    expects_commits := _boolean_option(options, 'expect_commits');
    options := options - 'expect_commits';
  end if;
  if options -> 'defer_maintenance' is not null then
    defers_maintenance := _boolean_option(options, 'defer_maintenance');
    options := options - 'defer_maintenance';
  end if;

  -- 2. Settle. This comes first, so that the claim can use the slots that the jobs held.
  outcomes := _settle_before_claim(
    job_ids, tokens, actions, results, errors, delays, resent, error_details, keep_dones);
  ordinal := 0::bigint;
  foreach outcome in array coalesce(outcomes, '{}') loop
    ordinal := ordinal + 1;
    job_id := job_ids[ordinal];
    return next;
  end loop;

  -- A call that only settles has no list of queues to check.
  if queues = '{}' and num_nonnulls(limits, by_group) = 0 and options = '{}' then
    return;
  end if;

  -- 3. Claim.
  if defers_maintenance then
    perform _set_deferred_maintenance(true);
  end if;
  -- A single named queue has no list to check and no limits to share.
  if queues = array[queues[1]] and not _is_queue_pattern(queues[1])
    and num_nonnulls(limits, by_group) = 0 and options = '{}'
    -- If n is 0, only this branch rejects a missing queue. Released versions do not reject it in a
    -- call with max_bytes.
    and (n > 0 or max_bytes is null)
  then
    return query
    select 'claimed', 1::bigint, c.*
    from _claim_jobs(queues[1], worker, n, visibility_timeout, max_bytes) c;
  else
    perform _check_queue_list(queues, limits, by_group), _check_options(options);
    return query select * from _claim_from_queues(
      queues, worker, n, visibility_timeout, max_bytes, limits, by_group);
  end if;
  if defers_maintenance then
    perform _set_deferred_maintenance(false);
  end if;

  -- 4. Report when to claim again, once for each named queue.
  if with_next_claim then
    job_id := null;
    for i in 1..cardinality(queues) loop
      queue := queues[i];
      continue when _is_queue_pattern(queue) or array_position(queues, queue) < i;
      target := _find_queue(queue);
      -- This comes first, so that _next_claim sees the jobs of a producer that has just ended.
      commit_check_at := case when expects_commits and not target.paused and _awaits_commit(target)
        then _now() + _commit_check_interval() end;
      next_claim := _next_claim(target);
      outcome := next_claim.outcome;
      ordinal := i::bigint;
      run_at := least(
        next_claim.run_at, case when outcome in ('idle', 'poll') then commit_check_at end);
      observed_at := _now();
      return next;
    end loop;
  end if;
end
$$;

comment on function settle_and_claim(text[],text,integer,bigint[],bigint[],text[],jsonb[],text[],interval[],boolean[],integer[],boolean[],bigint,interval,jsonb[],interval[],jsonb) is $comment$
Settles jobs and then claims up to `n` jobs from a list of queues, in one call.

The result begins with one row per settled job, which has `outcome`, `job_id` and the job's
`ordinal` in `job_ids`. The outcome is what the action's function, such as `ack`, would return. It
is `acked without result` if the job's result was too large to store. The claimed jobs follow. They
have the outcome `claimed`, the `ordinal` of their element of `queues`, and the columns of `claim`.

`tokens`, `actions`, `results`, `errors`, `delays`, `resent`, `error_details` and `keep_dones` have
one element for each job in `job_ids`. `limits` and `by_group` have one for each element of
`queues`.

One call takes a limited number of locks and does a limited amount of maintenance, for all its
queues together. It can therefore claim nothing although a job is ready. After such a call, sleep
only for the time that `claim_delay_ms` returns.

The option `next_claim` replaces the call of `claim_delay_ms`. The result then ends with a row for
each queue that `queues` lists by name. That row has `queue`, `observed_at`, the queue's first
position in `queues` as `ordinal`, and one of these outcomes:

* `idle`: no job is due before `run_at`, which is null if no job is pending. A new job notifies an
  idle consumer; see `wait_begin`. Keep polling for delayed jobs, expired leases and late commits.
* `poll`: like `idle`, but the next job may send no notification, for example because `notify` is
  off.
* `blocked`: a job is due. If a limit of the queue delays it, `run_at` is when it may start.
  Otherwise `run_at` is null. In that case, claim again at once if you got all the jobs that you
  asked for, and after 50 ms if you did not.
* `again`: the claim stopped early, because one call does a limited amount of work. Claim again at
  once.

Arguments:
  queues: Queue names, which are tried in order. A name with `*`, which stands for any characters,
    is a pattern, whose queues are tried in random order. A missing queue raises JQ001, which also
    rolls back the settlements. A pattern that matches no queue is not an error.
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
    call appears to have settled the job, the outcome is the same as if this call had settled it.
  limits: The maximum number of jobs from each element of `queues`. Null means no limit.
  by_group: True for an element of `queues` whose jobs are taken as in `claim_group`.
  max_bytes: An approximate limit on the total size of the claimed payloads and headers. The job
    that exceeds it is the last one claimed. With `limits`, it applies separately to each element of
    `queues`. Null means no limit.
  visibility_timeout: The length of the new leases, as in `claim`.
  error_details: A JSON value of up to 8 kB for each failure, which appears in `job_errors`.
    A larger value becomes `{"omitted_bytes": N}`.
  keep_dones: How long each acked job is kept, as in `ack_and_keep`.
  options: A JSON object.

Options:
  next_claim: If true, also returns when to claim again.
  expect_commits: If true, the `run_at` of the outcomes `idle` and `poll` is at most 0.5 seconds
    away while another transaction that has enqueued to the queue is open, unless the queue is
    paused. The commit of that transaction may send no notification. The option has no effect
    without `next_claim`.
  defer_maintenance: If true, only the session's first claim from a queue in each second runs
    maintenance. That claim recovers leases and fires schedules. Use the option after a
    notification, to start the job sooner. Omit it while the queue has a backlog: until maintenance
    runs again, each claim would have to scan past the jobs that have finished in that second.

Errors: JQ001, JQ005, 22023; 25001 as in `claim`.

Example:
  select array_agg(outcome), array_agg(job_id) from pgq_sql.settle_and_claim(
    queues => '{emails}', worker => 'worker-1', n => 10, job_ids => '{1}', tokens => '{1}');
  -- {acked,claimed} | {1,2}
$comment$;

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
  misplaced_option text;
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
    get stacked diagnostics detail = pg_exception_detail, hint = pg_exception_hint,
      misplaced_option = column_name;
    raise exception '%', sqlerrm
      using errcode = sqlstate, column = misplaced_option, datatype = place,
        detail = concat_ws(': ', 'item ' || place, nullif(detail, '')),
        hint = coalesce(nullif(hint, ''), 'Correct this element of items.');
  end;
  return requests;
end
$$;

comment on function _batch_requests(job_request,jsonb,jsonb[],integer[],interval[],timestamp with time zone[],jsonb[],text[],text[]) is 'Private: returns the request for each job of enqueue_many. `shared` has the scalar arguments, and `items` is the option of that name or null.';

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
  delete from passed_producer d where d.ctid = any (array(
    select x.ctid from passed_producer x
    where x.lane_id between first_lane and last_lane limit n for update skip locked));
  delete from queue_option d where d.ctid = any (array(
    select x.ctid from queue_option x where x.queue_id = queue_id limit n for update skip locked));
  delete from queue_pause d where d.ctid = any (array(
    select x.ctid from queue_pause x where x.queue_id = queue_id for update skip locked));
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

comment on function _delete_queue_rows(bigint,integer) is 'Private: deletes the rows that belong to a dropped queue itself, and not to its jobs. It deletes up to n rows of each table, or all if n is null.';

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
  perform _reset_side_rows(ids, options => false);
  delete from job_error e
  where e.job_id = any (array(
    select x.job_id from job_error x
    where x.job_id = any (ids) and x.number = 1
    for update skip locked));
  delete from run_limit r
  where r.ctid = any (array(
    select x.ctid from run_limit x where x.job_id = any (ids) for update skip locked));
  delete from job_retention r
  where r.ctid = any (array(
    select x.ctid from job_retention x where x.job_id = any (ids) for update skip locked));
  delete from failure_hook h
  where h.ctid = any (array(
    select x.ctid from failure_hook x where x.job_id = any (ids) for update skip locked));
  delete from attempt_start s
  where s.ctid = any (array(
    select x.ctid from attempt_start x where x.job_id = any (ids) for update skip locked));
  perform _delete_steps(ids, null);
  delete from step_failure f
  where f.ctid = any (array(
    select x.ctid from step_failure x where x.job_id = any (ids) for update skip locked));
  delete from retry_state s
  where s.ctid = any (array(
    select x.ctid from retry_state x where x.job_id = any (ids) for update skip locked));
end
$$;

comment on function _delete_side_rows(bigint[]) is 'Private: deletes the side rows of jobs that are no longer stored in any table.';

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
    ('crash_count_pkey', 'crash_count', 'primary',
      '(job_id, token)'),
    ('crash_count_highest', 'crash_count', 'plain',
      '(crashes)'),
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
    ('death_count_pkey', 'death_count', 'primary',
      '(queue, minute, xact)'),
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
    ('failure_hook_pkey', 'failure_hook', 'primary',
      '(job_id)'),
    ('failure_hook_sweep', 'failure_hook', 'plain',
      '(sweep_at)'),
    ('follow_up_pkey', 'follow_up', 'primary',
      '(job_id, died_at)'),
    ('follow_up_sweep', 'follow_up', 'plain',
      '(sweep_at)'),
    ('follow_up_letter', 'follow_up', 'plain',
      '(letter_id) where letter_id is not null'),
    ('follow_up_lost', 'follow_up', 'plain',
      '(died_at) where follow_up_id is null'),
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
    ('passed_producer_pkey', 'passed_producer', 'primary',
      '(lane_id, bucket, passed_at)'),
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
    ('queue_pause_pkey', 'queue_pause', 'primary',
      '(queue_id)'),
    ('remote_subscription_pkey', 'remote_subscription', 'primary',
      '(shard, pattern)'),
    ('remote_subscription_words', 'remote_subscription', 'plain',
      '((pattern || ''.''))'),
    ('replacement_pkey', 'replacement', 'primary',
      '(xact, queue_id, key, seq)'),
    ('retry_state_pkey', 'retry_state', 'primary',
      '(job_id)'),
    ('retry_state_sweep', 'retry_state', 'plain',
      '(sweep_at)'),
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
    ('step_failure_pkey', 'step_failure', 'primary',
      '(job_id, depth, name)'),
    ('step_failure_sweep', 'step_failure', 'plain',
      '(sweep_at)'),
    ('stopping_lease_pkey', 'stopping_lease', 'primary',
      '(job_id, token)'),
    ('subscription_pkey', 'subscription', 'primary',
      '(queue_id, pattern)'),
    ('subscription_words', 'subscription', 'plain',
      '((pattern || ''.''))'),
    ('suspect_pkey', 'suspect', 'primary',
      '(job_id)'),
    ('suspect_holder', 'suspect', 'plain',
      '(holder) where holder is not null'),
    ('task_minute_pkey', 'task_minute', 'primary',
      '(minute, queue_id, task, xact)'),
    ('throttle_pkey', 'throttle', 'primary',
      '(queue_id, seq)'),
    ('worker_report_pkey', 'worker_report', 'primary',
      '(instance)')
$$;

comment on function _expected_indexes() is 'Private: returns the indexes and primary keys that the release declares.';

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
  max_counted constant integer := 10000;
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
    -- Find how long the first job has waited in each group that is paused without end, or has a
    -- rate and is not paused. A pause with an end needs no finding.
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
    -- One finding for the queue names the paused group that has waited longest.
    (select 'info', 'paused group', format('queue "%s"', target.name),
      format('group "%s" is paused without end, and a job has waited for %s%s',
        left(w.key, 200), date_trunc('second', w.waited),
        case when count(*) over () > 1
          then format('; jobs wait in %s or more such groups', count(*) over ()) end),
      format('The view group_settings lists the paused groups. Cancel the jobs, or run: '
        'select %I.resume_group(%L, %L);', current_schema(), target.name, w.key)
    from waiting w
    where w.paused_until = 'infinity' and w.waited > interval '5 minutes'
    order by w.waited desc, w.key
    limit 1)
    union all
    -- Counting a backlog is expensive, so only the 10 groups that have waited longest are examined.
    (select 'warning', 'group backlog', format('queue "%s"', target.name),
      format('group "%s" has %s%s jobs waiting at a rate of %s per %s, the first for %s',
        left(w.key, 200), b.jobs, case when b.jobs = max_counted then ' or more' end, w.rate_limit,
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
      from (
        select from _group_backlog(target.id, w.key, max_counted, tail, clock) limit max_counted
      ) j
    ) b
    -- The backlog exceeds what the rate allows in an hour, or in a longer rate_interval. At a high
    -- rate, a count that stopped at its bound cannot show that, so the age of the first job
    -- decides.
    where b.jobs * extract(epoch from w.rate_interval) > w.rate_limit * extract(epoch from w.period)
      or b.jobs = max_counted and w.waited > w.period
    order by w.waited desc, w.key);
  end loop;
end
$$;

comment on function _group_findings() is 'Private: returns doctor''s findings about groups that are paused without end, or have more jobs than their rate allows in an hour.';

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
    perform _notify_of_jobs(target.id, can_start => false);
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

comment on function _hold_group(queue,text,integer) is 'Private: takes the due jobs of a paused or exhausted group out of the claims'' scan, and returns whether there were any. It parks up to n queued jobs.';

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
  -- 1. Missing and invalid indexes. Only a unique index affects correctness.
  return query
  select case when b.kind in ('primary', 'unique') then 'error' else 'warning' end,
    case when b.present then 'index invalid' else 'index missing' end,
    format('index "%s"', b.index_name),
    format(case b.kind
        when 'plain' then 'calls that need it read more of table %s'
        when 'leftover' then 'a REINDEX on table %s was interrupted'
        else 'calls can fail or store duplicates in table %s'
      end, b.table_name),
    'Use pgq migrate, or as the owner of the schema, one statement at a time, run: ' || (
      -- Calls queue behind a statement that waits for a table lock, so it gets a timeout.
      select string_agg(format(case when s.blocks
          then 'begin; set local statement_timeout = 800; %s; commit;' else '%s;' end,
        s.statement), ' ' order by s.ordinality)
      from _index_repair(b.index_name, b.table_name, b.kind, b.definition) with ordinality s)
  from _broken_indexes() b
  order by b.index_name;

  -- 2. Bloated indexes. The sizes come from statistics, so no index is read. A busy queue refills a
  -- small index between vacuums, so only one of at least 100 MB is a warning.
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
    select r.oid, r.relname, greatest(r.reltuples::bigint,
      pg_stat_get_live_tuples(r.oid) + pg_stat_get_dead_tuples(r.oid)) as tuples
    from pg_class r
    where r.oid = (select i.indrelid from pg_index i where i.indexrelid = c.oid and i.indisvalid)
    offset 0
  ) t
  where c.bytes >= 10 * 2 ^ 20
    -- An application can have its own tables in the schema.
    and t.oid in (select r.id from _schema_relations() r where r.is_own)
    -- An index is bloated at five times its expected size. Each row of the table, live or dead, is
    -- expected to take 64 bytes plus its text keys. A key without statistics counts as 1,000 bytes.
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

comment on function _index_findings() is 'Private: returns doctor''s findings about missing, invalid and bloated indexes.';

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
    perform _notify_of_jobs(target.id,
      can_start => true, is_blocked => _is_held_back(target, null));
  end if;
  return ids;
end
$$;

comment on function _insert_plain_batch(queue,jsonb[]) is 'Private: does the same as _insert_new_batch for jobs that have only a payload.';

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
      ('poll_queues_expecting_commits', 'function', '{worker}', '0007', 'worker'),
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
      ('announce_stop', 'function', '{worker}', '0007', 'worker'),
      ('save_retry_state', 'function', '{worker}', '0007', 'worker'),
      ('get_retry_state', 'function', '{worker,observer,admin}', '0007', 'job'),
      ('require_lease', 'function', '{worker}', '0001', 'worker'),
      ('save_step', 'function', '{worker}', '0003', 'worker'),
      ('wait_for', 'function', '{worker}', '0003', 'worker'),
      ('wait_for_any', 'function', '{worker}', '0004', 'worker'),
      ('restart_attempts', 'function', '{worker}', '0004', 'worker'),
      ('fail_step', 'function', '{worker}', '0005', 'worker'),
      ('begin_step', 'function', '{worker}', '0005', 'worker'),
      ('wait_for_children', 'function', '{worker}', '0005', 'worker'),
      ('rerun_for_children', 'function', '{worker}', '0005', 'worker'),
      ('reopen_step', 'function', '{control,admin}', '0005', 'job'),
      ('get_step_failures', 'function', '{worker,observer,admin}', '0005', 'job'),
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
      ('crashing_jobs', 'function', '{worker,observer,admin}', '0006', 'custom'),
      ('create_queue', 'function', '{admin}', '0001', 'custom'),
      ('alter_queue', 'function', '{admin}', '0001', 'custom'),
      ('pause_queue', 'function', '{control,admin}', '0001', 'queue'),
      ('pause_queue_until', 'function', '{control,admin}', '0005', 'queue'),
      ('resume_queue', 'function', '{control,admin}', '0001', 'queue'),
      ('purge_queue', 'function', '{admin}', '0001', 'queue'),
      ('drop_queue', 'function', '{admin}', '0001', 'custom'),
      ('export_jobs', 'function', '{admin}', '0002', 'custom'),
      ('import_jobs', 'function', '{admin}', '0002', 'shard'),
      ('subscribe', 'function', '{admin}', '0001', 'custom'),
      ('unsubscribe', 'function', '{admin}', '0001', 'custom'),
      ('set_remote_subscriptions', 'function', '{admin}', '0003', 'shard'),
      ('cancel', 'function', '{control,admin}', '0001', 'job'),
      ('cancel_tree', 'function', '{control,admin}', '0001', 'job'),
      ('restore_job', 'function', '{control,admin}', '0002', 'job'),
      ('dead_letter_job', 'function', '{control,admin}', '0002', 'job'),
      ('discard_done', 'function', '{control,admin}', '0002', 'job'),
      ('release_dedup_key', 'function', '{control,admin}', '0002', 'queue'),
      ('promote', 'function', '{control,admin}', '0001', 'job'),
      ('suspend', 'function', '{control,admin}', '0001', 'job'),
      ('resume', 'function', '{control,admin}', '0001', 'job'),
      ('pause_children', 'function', '{control,admin}', '0001', 'job'),
      ('resume_children', 'function', '{control,admin}', '0001', 'job'),
      ('reschedule', 'function', '{control,admin}', '0003', 'job'),
      ('reprioritize', 'function', '{control,admin}', '0001', 'job'),
      ('redrive', 'function', '{control,admin}', '0001', 'custom'),
      ('redrive_queue', 'function', '{admin}', '0001', 'custom'),
      ('discard_dead', 'function', '{control,admin}', '0001', 'custom'),
      ('unblock_group', 'function', '{control,admin}', '0001', 'queue'),
      ('pause_group', 'function', '{worker,control,admin}', '0003', 'queue'),
      ('resume_group', 'function', '{control,admin}', '0003', 'queue'),
      ('set_group_limits', 'function', '{admin}', '0003', 'queue'),
      ('group_settings', 'view', '{observer,admin}', '0003', 'all'),
      ('unlimited', 'function', '{producer,worker,observer,admin}', '0003', 'local'),
      ('largest_groups', 'function', '{observer,admin}', '0004', 'queue'),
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
      ('get_job_options', 'function', '{observer,admin}', '0006', 'job'),
      ('get_keep_dead', 'function', '{observer,admin}', '0003', 'job'),
      ('explain_job', 'function', '{observer,admin}', '0002', 'job'),
      ('job_links', 'function', '{observer,admin}', '0002', 'job'),
      ('list_jobs', 'function', '{observer,admin}', '0001', 'custom'),
      ('find_jobs', 'function', '{observer,admin}', '0002', 'custom'),
      ('count_matching', 'function', '{observer,admin}', '0002', 'custom'),
      ('count_matching_by_error', 'function', '{observer,admin}', '0003', 'custom'),
      ('change_jobs', 'function', '{control,admin}', '0002', 'custom'),
      ('count_substates', 'function', '{observer,admin}', '0004', 'custom'),
      ('estimate_jobs', 'function', '{observer,admin}', '0005', 'custom'),
      ('count_retrying_by_error', 'function', '{observer,admin}', '0004', 'custom'),
      ('count_jobs', 'function', '{observer,admin}', '0001', 'custom'),
      ('child_counts', 'function', '{observer,admin}', '0001', 'custom'),
      ('queue_stats', 'function', '{observer,admin}', '0001', 'queue'),
      ('queue_metrics', 'function', '{worker,observer,admin}', '0004', 'custom'),
      ('stall_metrics', 'function', '{worker,observer,admin}', '0005', 'custom'),
      ('retry_window', 'function', '{observer,admin}', '0003', 'queue'),
      ('test_routing', 'function', '{observer,admin}', '0001', 'custom'),
      ('doctor', 'function', '{observer,admin}', '0001', 'custom'),
      ('list_workers', 'function', '{observer,admin}', '0002', 'custom'),
      ('queue_series', 'function', '{observer,admin}', '0002', 'custom'),
      ('task_stats', 'function', '{observer,admin}', '0004', 'custom'),
      ('schema_version', 'function', '{producer,worker,observer,control,admin}', '0001', 'local'),
      ('min_client_version', 'function', '{producer,worker,observer,control,admin}',
        '0002', 'local'),
      ('shard_number', 'function', '{producer,worker,observer,control,admin}', '0002', 'local'),
      ('repair', 'function', '{owner}', '0004', 'custom'),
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
      ('schedule_options', 'view', '{observer,admin}', '0006', 'all'),
      ('schedules', 'view', '{observer,admin}', '0001', 'all'),
      ('jobs', 'view', '{observer,admin}', '0001', 'all'),
      ('dead_jobs', 'view', '{observer,admin}', '0001', 'all'),
      ('done_jobs', 'view', '{observer,admin}', '0001', 'all'),
      ('all_jobs', 'view', '{observer,admin}', '0001', 'all'),
      ('_now', 'function', '{observer,admin}', '0001', null)
  ) v (name, kind, capabilities, release, route)
$$;

comment on function _interface() is 'Private: returns one row for each public function and view, and one for _now.';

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
    format('Call redrive or discard_dead for each dead job, or unblock_group. To list them, run: '
      'select * from %I.blocked_groups() where queue = %L;', current_schema(), q.name)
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
  with seen as materialized (
    select j.lane_id, q.name, j.id, j.run_at, j.lease_until,
      _failed_runs(j.id, j.attempt, j.last_error) as failures,
      case when j.token > 0 and j.lease_until is null and j.headers <question mark> 'task'
        and (select * from _has_unknown_task(j.id, j.token, j.last_error, j.run_at, clock))
        then left(j.headers ->> 'task', 200)
      end as task,
      _is_outbox_job(j.max_attempts, j.headers) and j.attempt >= _failure_threshold() as undelivered
    from queue q
    cross join _queue_lanes(q.id, clock) l
    cross join lateral (
      values (l.tail, clock), (clock + interval '1 microsecond', '294276-01-01Z')
    ) r (earliest, latest)
    cross join _first_jobs(l.id, r.earliest, r.latest, _lane_sample_size()) j
    where q.current
  ), attempted as (
    select s.lane_id, s.id, s.failures, s.lease_until from seen s where s.failures > 0
    union all
    select backlog.lane_id, j.*
    from (
      select s.lane_id, max(s.run_at) as run_at from seen s where s.run_at <= clock
      group by s.lane_id having count(*) = _lane_sample_size()
    ) backlog
    cross join lateral (
      select r.id, _failed_runs(r.id, r.attempt, r.last_error) as failures, r.lease_until
      from job r
      where r.lane_id = backlog.lane_id and r.lane_id > 0
        and r.run_at between backlog.run_at and clock
      order by r.run_at desc, r.id desc
      limit 100
    ) j
    where j.failures > 0
  )
  (select 'warning', case when s.task is null then 'outbox fails' else 'unknown task' end,
    format('queue "%s"', s.name),
    case when s.task is null
      then format('%s or more deliveries keep failing, such as job %s', count(*), min(s.id))
      else format('a worker does not know the task "%s" of %s or more jobs, such as job %s',
        s.task, count(*), min(s.id))
    end,
    case when s.task is null
      then format('Check that the target is up and has the queue and grants. To read the error, '
        'run: select last_error from %I.get_job(%s);', current_schema(), min(s.id))
      else 'Start a worker that imports the module of the task, or cancel the jobs. '
        || _listing_hint(jsonb_build_object('queue', s.name, 'task', s.task))
    end
  from seen s
  where s.task is not null or s.undelivered
  group by s.name, s.task
  order by s.name, s.task)
  union all
  select * from _retry_findings(array(
    select a.id from attempted a where a.failures >= _failure_threshold()
    union all
    -- For jobs with fewer failures, the finding needs only an example. A job that has failed can
    -- have reached a wait since then.
    select (
      select u.id from unnest(l.ids) u (id) where _substate(u.id, clock) = 'retrying' limit 1)
    from (
      select array_agg(a.id order by a.id desc) as ids
      from attempted a where a.lease_until is null group by a.lane_id
    ) l));
end
$$;

comment on function _job_findings() is 'Private: returns doctor''s findings about blocked groups, failing outboxes, unknown tasks and failing jobs.';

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
  queue_position timestamptz;
  scan record;
  examined bigint;
  last_at timestamptz;
  deleted bigint;
  purged bigint := 0::bigint;
begin
  for scan in
    select s.ctid, s.dead_after, s.dead_until,
      -- A transaction that was open when the row was written can still commit a job in the range.
      -- Its id is lower than the row's xmin; see _add_dead_scan.
      s.waits and age(s.xmin) <= age(pg_snapshot_xmin(pg_current_snapshot())::xid)
        as has_older_transaction
    from dead_scan s
    where s.queue_id = queue_id
    order by s.dead_until
    limit least(n, 100)
  loop
    exit when n <= 0;

    -- 1. Skip a row that must stay as it is, or that another sweep has locked.
    if scan.dead_until = 'infinity' then
      -- This row is the queue's position. It is deleted once no job is left before it, or if the
      -- clock was set back before it.
      continue when scan.dead_after < _now() and exists (
        select from dead_job d where d.queue_id = queue_id and d.dead_at <= scan.dead_after);
    else
      continue when scan.has_older_transaction;
    end if;
    perform from dead_scan s where s.ctid = scan.ctid for update skip locked;
    continue when not found;

    -- 2. Purge the part of the range that lies before the queue's position.
    -- _purge_by_queue_retention reads everything after the position.
    queue_position := (select s.dead_after from _dead_scan_start(queue_id, _now()) s);
    if scan.dead_until < 'infinity' and scan.dead_after < queue_position then
      scan.dead_until := least(scan.dead_until, queue_position);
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
        -- These jobs are not all due, because keep_dead was raised. The range stays until they are.
        exit when last_at >= cutoff;
        deleted := (_purge_dead_range(queue_id, scan.dead_after, last_at, n)).purged;
        purged := purged + deleted;
        n := n - examined::integer;
        -- The jobs that were examined but not deleted also count against the budget.
        perform _spend_budget('dead', greatest(examined - deleted, 0));
        -- The range stays while it has a job to delete, such as one that was locked.
        continue when exists (
          select from dead_job d
          where d.queue_id = queue_id
            and d.dead_at > scan.dead_after and d.dead_at <= last_at
            and not d.blocks
            and _own_keep_dead(d.id, d.redrives) is null);
        -- The limit ended the scan inside the range, so the next call continues from there.
        if n = 0 and last_at < scan.dead_until then
          update dead_scan s set dead_after = last_at, waits = false where s.ctid = scan.ctid;
          exit;
        end if;
      end if;
    end if;

    -- 3. Delete the row, which no sweep needs any more.
    delete from dead_scan s where s.ctid = scan.ctid;
  end loop;
  return purged;
end
$$;

comment on function _recheck_dead_jobs(bigint,timestamp with time zone,integer) is 'Private: examines up to n jobs in the finite ranges of dead_scan, deletes those without their own keep_dead, and returns their number.';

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
    perform _notify_of_jobs(_queue_of(subject.lane_id), can_start => subject.run_at <= stamp);
  end if;
end
$$;

comment on function _set_run_time(job,timestamp with time zone) is 'Private: gives a job without a lease a new run time. The caller has locked its row.';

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
    where s.job_id = _steps_digest.job_id) # (
    select coalesce(bit_xor(hashtextextended(
      concat_ws(' ', f.depth, f.attempts, f.is_followed, f.name), 1)), 0)
    from step_failure f
    where f.job_id = _steps_digest.job_id) # (
    select coalesce(bit_xor(hashtextextended(concat_ws(' ', r.retries, r.state), 2)), 0)
    from retry_state r
    where r.job_id = _steps_digest.job_id);
end
$$;

comment on function _steps_digest(bigint) is 'Private: returns a hash of a job''s steps, failures, waits, signals and own retries, or 0 without any.';

create or replace function _sweep_side_rows(n integer)
returns boolean
language plpgsql
volatile
set search_path from current
as $$
begin
  return true = any (array[
    _sweep_errors(n), _sweep_run_limits(n), _sweep_external_ids(n), _sweep_suspects(n),
    _sweep_attempt_starts(n), _sweep_job_retentions(n), _sweep_group_limits(n), _sweep_steps(n),
    _sweep_failure_hooks(n), _sweep_follow_ups(n), _sweep_step_failures(n),
    _sweep_crash_counts(n), _sweep_stopping_leases(n), _sweep_retry_states(n)]);
end
$$;

comment on function _sweep_side_rows(integer) is 'Private: checks up to n entries of each side table, deletes those whose job is no longer stored, and returns whether more may be due.';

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

  -- 1. Choose the queues whose dead jobs are read, including dropped ones, and the dead-letter
  -- queues whose live jobs are read.
  if not filter <question mark> 'queue' then
    select array_agg(distinct v.id),
      array_agg(distinct v.dead_letter_queue_id) filter (where v.current)
    into origin_ids, letter_queue_ids
    from queue v;
  else
    target := _find_queue(filter ->> 'queue');
    origin_ids := _queue_ids(target.name);
    -- The queue's dead-letter queue, and the queue itself if it receives dead letters.
    letter_queue_ids := array[target.dead_letter_queue_id, (
      select target.id from queue o
      where o.dead_letter_queue_id = target.id and o.current limit 1)];
  end if;

  -- 2. Read up to `bound` of the latest jobs of each of these queues.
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
    -- A job without an origin is no dead letter. Queues can share a dead-letter queue, so if the
    -- filter names a queue, the letter must come from that queue or be in it.
    where l.origin is not null and coalesce(target.name, q.name) in (l.origin, q.name)
  )
  -- 3. Count by error pattern. The filter's other keys are tested only on the jobs that were read.
  select d.name, d.letters_in, d.reason,
    _unambiguous_pattern(
      g.pattern, max(length(g.pattern)) over (partition by _without_causes(g.pattern))),
    count(*), min(d.dead_at), max(d.dead_at), max(d.id), bool_and(d.exact)
  from dead d
  cross join lateral (select _error_group(d.error)) g (pattern)
  where filter - 'queue' = '{}' or d.id in (
    select s.job_id from _scan_jobs(filter - 'queue', array(select x.id from dead x)) s
    where s.matches)
  group by 1, 2, 3, g.pattern
  order by 5 desc, 8 desc;
end
$$;

comment on function count_matching_by_error(jsonb,integer) is $comment$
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
  -- The old limits are not known yet, so any call counts as one that can lift a limit.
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
    -- The row may also record a pause, so it stays. Without a pause, paused_until gets a time that
    -- has passed, so that a sweep deletes the row.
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
  -- Neither statement writes a row whose limits are already the given ones.
  if not found then
    return false;
  end if;
  -- Jobs that were parked or postponed under the old limits may now be able to run.
  perform _wake_groups(target, group_key);
  return true;
end
$$;

comment on function set_group_limits(text,text,integer,integer,interval) is $comment$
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
      where t.value @<question mark> '$.* <question mark> (@ > 0)'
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

comment on function _add_to_tasks(bigint,timestamp with time zone,jsonb) is 'Private: adds the reported figures of a queue''s tasks to the current minute.';

create or replace function _candidate_groups(queue_id bigint, tail timestamptz)
returns table (keys text[], complete boolean)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  scan_limit constant integer := 1000;
  pages constant bigint := pg_relation_size('job') / current_setting('block_size')::integer;
begin
  -- 1. List the first keys of job_line and of job_place, reading one entry per group. A key beyond
  -- scan_limit shows that the list is incomplete.
  with recursive line_keys (key, idx) as (
    select '' collate "C", 0
    union all
    select x.group_key, l.idx + 1
    from line_keys l
    cross join lateral (
      select j.group_key from job j
      where _queue_of(j.lane_id) = queue_id and j.group_key > l.key
        and j.turn <> _turn_holds_slot()
      order by j.group_key
      limit 1
    ) x
    where l.idx <= scan_limit
  ), holder_keys (key, idx) as (
    select '' collate "C", 0
    union all
    select x.group_key, h.idx + 1
    from holder_keys h
    cross join lateral (
      select j.group_key from job j
      where _queue_of(j.lane_id) = queue_id and j.group_key > h.key
        and j.turn = _turn_holds_slot() and j.run_at >= tail
      order by j.group_key
      limit 1
    ) x
    where h.idx <= scan_limit
  )
  select array_agg(v.key), max(v.idx) <= scan_limit into keys, complete
  from (select * from line_keys union all select * from holder_keys) v
  where v.idx > 0;
  if keys is null then
    return query select '{}'::text[], true;
    return;
  end if;

  -- 2. Add the samples, and rank the keys by their count in the sample of pages, and then by their
  -- count at the ends of the lanes.
  return query
  select array_agg(g.key collate "default" order by g.sampled desc, g.at_end desc, g.key), complete
  from (
    select c.key, sum(c.sampled) as sampled, sum(c.at_end) as at_end
    from (
      select u.key collate "C", 0, 0 from unnest(keys) u (key)
      union all
      (
        -- About 500 pages of the table show a large group wherever its key and its jobs sort. A
        -- table of up to 8,000 pages, or about 100,000 jobs, is read whole. The fixed seed makes
        -- repeated calls agree.
        select j.group_key, count(*), 0
        from job j
          tablesample system (case when pages <= 8000 then 100 else 100.0 * 500 / pages end)
          repeatable (0)
        where _queue_of(j.lane_id) = queue_id and j.group_key is not null
        group by 1 order by 2 desc, 1
        limit 100
      )
      union all
      (
        -- Parked jobs sort last in their lane. The ends of the lanes therefore show a parked
        -- backlog even if other queues fill the table.
        select e.group_key, 0, count(*)
        from (
          select last.group_key
          from (
            select distinct i.id from lane i
            where i.id between _first_lane(queue_id) and _last_lane(queue_id)
          ) l
          cross join lateral (
            select j.group_key from job j
            where j.lane_id = l.id and j.lane_id > 0 and j.run_at >= tail
            order by j.run_at desc, j.id desc
            limit scan_limit
          ) last
          limit 10 * scan_limit
        ) e
        where e.group_key is not null
        group by 1 order by 3 desc, 1
        limit 100
      )
    ) c (key, sampled, at_end)
    group by c.key
  ) g;
end
$$;

comment on function _candidate_groups(bigint,timestamp with time zone) is 'Private: returns the keys of the groups that may be the largest of a queue, most likely first, and whether these are all its groups.';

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
  delete from step_failure f where f.job_id = job_id;
  delete from retry_state s where s.job_id = job_id;
  perform _reset_side_rows(array[job_id], options => true);
end
$$;

comment on function _clear_side_rows(bigint) is 'Private: deletes the errors, steps and options that remain of a deleted job.';

create or replace function _column_write_privileges()
returns table (grantee oid, table_name name, column_name name, privilege text)
language sql
stable
set search_path from current
set jit = off
as $$
  select distinct x.grantee, r.name, a.attname, x.privilege_type
  from _schema_relations() r
  cross join lateral (
    select t.attname, t.attacl from pg_attribute t
    where t.attrelid = r.id and not t.attisdropped
    offset 0
  ) a
  cross join lateral aclexplode(a.attacl) x
  where r.is_own and x.grantee <> r.owner and x.privilege_type <> 'SELECT'
$$;

comment on function _column_write_privileges() is 'Private: returns the privileges other than SELECT that were granted on columns of the queue''s tables and views.';

create or replace function _excess_privileges()
returns table (grantee oid, kind text, object text, privilege text, held boolean)
language sql
stable
set search_path from current
set quote_all_identifiers = off
set enable_seqscan = on
set jit = off
as $$
  with installation as (
    select n.oid, n.nspowner from pg_namespace n where n.nspname = current_schema()
  ),
  grantable as (
    select x.grantee, f.object
    from _schema_functions() f
    cross join lateral aclexplode(f.acl) x
    where f.is_own and x.is_grantable
  ),
  granted as materialized (
    select distinct g.grantee, g.object, g.privilege from _granted_privileges() g where not g.reads
  ),
  excess as materialized (
    select x.*
    from (table granted except select * from _required_privileges()) x
    -- Unlike EXCEPT, this runs the subquery only if there is a row to test.
    where (x.grantee, x.object, x.privilege) not in (
      select u.grantee, p.object, p.privilege
      from _unrecorded_capabilities() u
      join _capability_privileges() p on p.capability = u.capability)
  )
  select x.grantee, split_part(x.object, ' ', 1), x.object, x.privilege, false from excess x
  union all
  select x.grantee, 'function', x.object, 'EXECUTE', true
  from (
    table grantable
    intersect
    select g.grantee, g.object from granted g
    except
    select e.grantee, e.object from excess e
  ) x
  union
  select x.grantee, 'column', format('column %I.%I', x.table_name, x.column_name), x.privilege,
    false
  from _column_write_privileges() x
  union
  select x.grantee, 'default',
    case d.defaclobjtype when 'r' then 'tables' when 'S' then 'sequences' else 'routines' end,
    x.privilege_type, false
  from installation n
  join pg_default_acl d on d.defaclnamespace = n.oid and d.defaclrole = n.nspowner
  cross join lateral aclexplode(d.defaclacl) x
  where d.defaclobjtype in ('r', 'S', 'f')
    and x.grantee <> n.nspowner
    and x.privilege_type <> 'SELECT'
$$;

comment on function _excess_privileges() is 'Private: returns the privileges that exceed a role''s capabilities and the read privileges that a DBA may grant.';

create or replace function _explain_next_in_group(
  queue_id bigint,
  key text,
  tail timestamptz,
  clock timestamptz
)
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
  subject bigint;
begin
  -- 1. Choose the next job among 1,000 in each state. Running jobs do not count.
  select x.id into subject
  from (
    (
      select j.id, j.turn, j.run_at, j.resume_at, j.linked, j.children
      from job j
      where _queue_of(j.lane_id) = queue_id
        and j.group_key = key
        and j.turn = _turn_holds_slot()
        and j.run_at >= tail
        and (j.lease_until > clock) is not true
      limit 1000
    )
    union all
    select first.*
    from unnest(array[
      _turn_queued(), _turn_unparked(), _turn_parked_group(), _turn_parked_dependency()
    ]) state (turn)
    cross join lateral (
      select j.id, j.turn, j.run_at, j.resume_at, j.linked, j.children
      from job j
      where _queue_of(j.lane_id) = queue_id
        and j.group_key = key
        and j.turn = state.turn
        and j.turn <> _turn_holds_slot()
      order by coalesce(j.resume_at, j.run_at), j.id
      limit 1000
    ) first
  ) x
  -- Prefer the jobs that are due, which include those parked for a slot, and then the one that will
  -- be due first. Among the due jobs, unevaluated ones come last: a claim may park them.
  order by case when x.turn = _turn_parked_group() then clock else greatest(x.run_at, clock) end,
    _needs_evaluation(x.linked, x.children) is true, coalesce(x.resume_at, x.run_at), x.id
  limit 1;

  -- 2. Explain that job. If it waits for a job of the group that is not running, the second pass
  -- explains that job instead.
  for step in 1..2 loop
    exit when subject is null;
    select e.reason, e.detail,
      -- These reasons concern the queue or the group, and no single job.
      case when e.reason in ('paused', 'group paused', 'group rate limit', 'max running',
          'rate limit', 'no live worker') then null
        else coalesce(e.blocking_job_id, subject) end,
      e.until
    into reason, detail, blocking_job_id, until
    from explain_job(subject) with ordinality e
    -- A pause or a blocking dead job takes precedence over the order of explain_job.
    order by e.reason in ('paused', 'blocked group', 'group paused') desc, e.ordinality
    limit 1;
    select j.id into subject
    from job j
    where j.id = blocking_job_id and reason = 'group' and (j.lease_until > clock) is not true;
  end loop;
  -- A job that only waits for its turn in the queue gives no row, and neither does a null reason.
  if reason not in ('ready', 'backlog') then
    return next;
  end if;
end
$$;

comment on function _explain_next_in_group(bigint,text,timestamp with time zone,timestamp with time zone) is 'Private: returns the main reason why a group does not start its next job, if any.';

create or replace function _function_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language sql
stable
set search_path from current
set jit = off
as $$
  with differences as materialized (
    select coalesce(i.signature, r.signature) as signature, i.hash, r.hash as recorded_hash
    from _function_hashes() i
    full join routine r on r.signature = i.signature
    where i.hash is distinct from r.hash and exists (select from routine)
  ), overloads as materialized (
    -- _check_caller looks up a public function by its name alone.
    select substr(f.object, length('function ') + 1) as signature, f.name
    from _schema_functions() f
    where not f.is_own and f.name in (select i.name from _interface() i where i.kind = 'function')
  )
  select 'error', 'function changed', r.signature,
    case when r.recorded_hash is null then 'new since the release was installed'
      when r.hash is null then 'missing' else 'not as the release installed it' end,
    case when r.recorded_hash is null or not _is_own_function(r.signature)
      then format('Find out who made this change. If your application keeps its functions in this '
        'schema, begin the schema''s comment with "%s". To accept only this change, connect as the '
        'owner of the schema and run: %s', _sharing_declaration(),
        case when r.hash is null
          then format('delete from %I.routine where signature = %L;', current_schema(), r.signature)
          else format('insert into %I.routine values (%L, %L) on conflict (signature) '
            'do update set hash = excluded.hash;', current_schema(), r.signature, r.hash)
        end)
      when r.signature ~ '_(committed|edited)[(][)]$'
      then format('Find out why this trigger function changed. As the owner of the schema, set '
        'search_path to %I, pg_temp. Then repeat its definition from sql/tables of release %s with '
        'CREATE OR REPLACE, and call repair.', current_schema(), schema_version())
      else format('Find out why the function changed. To restore it, start psql as the owner of '
        'the schema in the folder of sql/functions that has %1$s.sql of release %2$s (or of the '
        'last release that had this file), and run: '
        'begin; set local search_path = %3$I, pg_temp; %4$si %1$s.sql %4$s%4$s '
        'select %3$I.repair(); commit;',
        substring(r.signature from '([a-z0-9_]+)"<question mark>[(]'), schema_version(), current_schema(),
        -- A backslash in a literal would depend on standard_conforming_strings.
        chr(92))
    end
  from differences r
  -- An application that shares the schema adds and changes its own functions.
  where (_is_own_function(r.signature) or not (select _is_declared_shared()))
    and r.signature not in (select o.signature from overloads o)
  union all
  select 'error', 'function changed', o.signature, 'new since the release was installed',
    format('Calls of the queue''s function %s can fail, because its name is not unique. Rename '
      'this function, or move it to another schema.', o.name)
  from overloads o
$$;

comment on function _function_findings() is 'Private: returns doctor''s findings about functions that were changed, added, dropped or overloaded.';

create or replace function _may_have_substate(j job, clock timestamptz)
returns boolean
language sql
immutable
return (j.attempt > 0 or _has_started(j.token) and (j.run_at > clock or j.last_error is not null))
  and j.run_at < 'infinity' and (j.lease_until is null or j.lease_until <= clock);

comment on function _may_have_substate(job,timestamp with time zone) is 'Private: returns false for a live job that cannot have a substate.';

create or replace function _privilege_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language sql
stable
set search_path from current
set quote_all_identifiers = off
set enable_seqscan = on
set jit = off
as $$
  with functions as materialized (select * from _schema_functions()),
  installation as materialized (
    select n.nspowner,
      exists (select from functions f where not f.is_own)
        or exists (select from _schema_relations() r where not r.is_own) as has_other_objects
    from pg_namespace n
    where n.nspname = current_schema()
  ),
  found as materialized (
    select x.*
    from _excess_privileges() x, installation n
    -- A grant adds nothing for a superuser or a role that inherits the owner's privileges.
    where (x.grantee = 0 or not pg_has_role(x.grantee, n.nspowner, 'usage'))
      -- An application needs its default privileges. A migration revokes what they give the queue.
      and not (x.kind = 'default' and (select _is_declared_shared()))
  ),
  excess as materialized (
    select x.*, case x.grantee when 0 then 'public' else x.grantee::regrole::text end as role
    from found x
    where x.grantee <> 0 or x.kind <> 'function' or not exists (
      select from found f
      where f.grantee = 0
        and f.object in (select p.object from _capability_privileges() p where p.name <> '_now'))
  ),
  routines as materialized (
    select f.object,
      case when to_regproc(quote_ident(f.name)) = f.id
        then format('%I.%I', current_schema(), f.name)
        else (pg_identify_object('pg_proc'::regclass, f.id, 0)).identity
      end as name
    from functions f
    where f.is_own
  ),
  callers as materialized (
    select x.grantee, x.role, count(*) > 10 as revoke_all,
      string_agg(r.name, ', ' order by r.name) as names,
      string_agg(r.name, ', ' order by r.name) filter (where x.held) as held_names
    from excess x
    join routines r on r.object = x.object
    group by x.grantee, x.role
  ),
  kept as (
    select k.grantee, string_agg(r.name, ', ' order by r.name) as names
    from (
      select g.grantee, g.object from _granted_privileges() g
      except
      select x.grantee, x.object from excess x where not x.held
    ) k
    join routines r on r.object = k.object
    group by k.grantee
  ),
  statements (grantee, step, statement) as (
    select x.grantee, 1,
      format('revoke %s on %s %I from %s cascade;',
        lower(string_agg(distinct x.privilege, ', ' order by x.privilege)),
        o.objects, current_schema(), x.role)
    from excess x
    join (
      values ('schema', 'schema'), ('sequence', 'all sequences in schema'),
        ('table', 'all tables in schema'), ('column', 'all tables in schema')
    ) o (kind, objects) on o.kind = x.kind
    group by x.grantee, x.role, o.objects
    union all
    select x.grantee, 2,
      format('alter default privileges for role %I in schema %I revoke %s on %s from %s;',
        (select pg_get_userbyid(n.nspowner) from installation n),
        current_schema(), lower(string_agg(x.privilege, ', ' order by x.privilege)), x.object,
        x.role)
    from excess x
    where x.kind = 'default'
    group by x.grantee, x.role, x.object
    union all
    select c.grantee, 3,
      format(case when s.regranted is null then 'revoke execute on %1$s from %2$s cascade;'
          else 'begin; revoke execute on %1$s from %2$s cascade; '
            'grant execute on routine %3$s to %2$s; commit;'
        end, s.revoked, c.role, s.regranted)
    from callers c
    left join kept k on k.grantee = c.grantee
    cross join lateral (
      select format('all routines in schema %I', current_schema()), k.names where c.revoke_all
      union all
      select 'routine ' || c.names, c.held_names where not c.revoke_all
    ) s (revoked, regranted)
  ),
  counts as (
    select x.grantee, x.kind, count(distinct x.object) as objects
    from excess x
    group by x.grantee, x.kind
  )
  select 'warning', 'excess privileges',
    case d.grantee when 0 then 'PUBLIC' else format('role "%s"', pg_get_userbyid(d.grantee)) end,
    'no capability gives its privileges on ' || d.objects,
    case
      -- A statement on all objects of the schema would include those of the application.
      when (select n.has_other_objects from installation n) then concat(
        case when h.for_defaults is null then 'As the owner of the schema, run: '
          else format('If your application needs the default privileges, begin the schema''s '
            'comment with "%s". Otherwise, connect as the owner of the schema and run: %s ',
            _sharing_declaration(), h.for_defaults)
        end,
        (select format('revoke grant option for execute on routine %s from %s cascade; ',
            c.held_names, c.role)
          from callers c where c.grantee = d.grantee and c.held_names is not null),
        format('select %I.repair();', current_schema()))
      else 'As the owner of the schema, run: ' || h.hint
    end
  from (
    select c.grantee, string_agg(
        case c.kind when 'schema' then 'the schema' when 'default' then 'future objects'
          else format('%s %s%s', c.objects, c.kind, case when c.objects > 1 then 's' end)
        end, ', ' order by c.kind) as objects
    from counts c
    group by c.grantee
  ) d
  join (
    select s.grantee, string_agg(s.statement, ' ' order by s.step, s.statement) as hint,
      string_agg(s.statement, ' ' order by s.statement) filter (where s.step = 2) as for_defaults
    from statements s
    group by s.grantee
  ) h on h.grantee = d.grantee
  order by 3
  limit 100
$$;

comment on function _privilege_findings() is 'Private: returns a finding of doctor for each role that has excess privileges.';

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
    perform _warn_of_repeated_work(
      array(select coalesce(_job_of_letter(u.id), u.id) from unnest(ids) u (id)));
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
      -- Release 0003 kept the run time of a wait, which is no delay.
      case when d.reason = 'parent died' and _due_before_wait(d.id, d.run_at) = d.run_at
        then 'redrive with parent' else 'redrive' end as entry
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
  delete from step_failure f where f.job_id = any (ids) and f.depth = 0 and not f.is_followed;
  delete from retry_state s where s.job_id = any (ids);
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

comment on function _redrive_jobs(bigint[],boolean) is 'Private: returns locked dead jobs, and the jobs of locked dead letters, to their queues. It returns a row for each dead letter. In a dry run, job_id is null if the job would get a new id.';

create or replace function _retry_findings(ids bigint[])
returns table (severity text, finding text, subject text, detail text, hint text)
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
  minutes constant integer := 15;
begin
  return query
  with retrying as (
    select j.id, _queue_of(j.lane_id) as queue_id,
      _failed_runs(j.id, j.attempt, j.last_error) >= _failure_threshold() as keeps_failing
    from job j
    where j.id = any (ids)
      -- The jobs of an outbox have their own finding.
      and not _is_outbox_job(j.max_attempts, j.headers)
      -- A job is not at fault if its lease expired after its worker had begun to stop.
      and not ((j.lease_until is not null or _may_be_suspect(j.last_error))
        and _is_stop_announced(j.id, j.token))
      -- CASE makes the cheap test run first.
      and case when _may_have_substate(j, clock) then _substate(j.id, clock) = 'retrying' end
  ), failing as (
    select r.queue_id, count(*) filter (where r.keeps_failing) as jobs,
      coalesce(min(r.id) filter (where r.keeps_failing), min(r.id)) as example
    from retrying r
    group by r.queue_id
  )
  select 'warning', 'jobs keep failing', format('queue "%s"', q.name),
    case when failing.jobs > 0
      then format('%s or more jobs have failed %s or more times, such as job %s',
        failing.jobs, _failure_threshold(), failing.example)
      else format('%s attempts have failed in %s minutes and none has succeeded, such as job %s',
        recent.retried, minutes, failing.example)
    end,
    format('Fix the cause, then promote the jobs. To count them by error, run: '
      'select * from %I.count_retrying_by_error(%L);',
      current_schema(), jsonb_build_object('queue', q.name))
  from failing
  cross join lateral (
    select v.name from queue v
    where v.id = failing.queue_id and v.current and not _is_paused(v.id, v.paused) offset 0) q
  cross join _recent_outcomes(failing.queue_id, minutes, clock) recent
  where case
    -- Behind a backlog, a job can wait for hours for its second attempt. If nothing succeeds, the
    -- failures that workers have reported therefore count too.
    when recent.completed = 0 then failing.jobs >= 1 or recent.retried >= 20
    when recent.completed < 100 then failing.jobs >= 3
    -- A busy queue usually has a few jobs that always fail.
    else failing.jobs >= 20
  end
  order by q.name;
end
$$;

comment on function _retry_findings(bigint[]) is 'Private: returns doctor''s findings about queues whose jobs keep failing.';

create or replace function _stored_by_task(queue_id bigint, queue text, bound integer)
returns table (
  task text, queued bigint, running bigint, retrying bigint, dead bigint, exact boolean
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
  clock constant timestamptz := _now();
  queue_ids constant bigint[] := _queue_ids(queue);
  has_letters constant boolean := exists (
    select from queue q where q.dead_letter_queue_id = queue_id);
begin
  -- 1. Queued and running jobs, from the same ranges of each lane as in queue_stats: due, future,
  -- and parked or suspended. Each range has its own bound.
  return query
  select x.task, count(*) filter (where not x.running), count(*) filter (where x.running),
    0::bigint, 0::bigint, sum(count(*)) over (partition by l.id, r.n) < bound
  from _queue_lanes(queue_id, clock) l
  cross join lateral (
    values
      (1, l.tail, clock),
      (2, clock + interval '1 microsecond', '294276-01-01Z'),
      (3, 'infinity', 'infinity')
  ) r (n, earliest, latest)
  cross join lateral (
    select _tracked_task(_task_of(j, has_letters)) collate "C" as task,
      coalesce(j.lease_until > clock, false) as running
    from _first_jobs(l.id, r.earliest, r.latest, bound) j
  ) x
  group by l.id, r.n, x.task;

  -- 2. Retrying jobs, as count_substates finds them. They also count as queued. This scan reaches
  -- its bound only if stage 1 did, so its rows need not report that.
  return query
  select x.task, 0::bigint, 0::bigint, count(*), 0::bigint, true
  from _scan_substates(array[_stored_by_task.queue_id], bound, waits => false) s
  cross join lateral (
    select _tracked_task(_task_of(j, has_letters)) collate "C" as task
    from job j where j.id = s.job_id offset 0
  ) x
  where s.substate = 'retrying'
  group by x.task;

  -- 3. The latest dead jobs, including those of dropped queues that had the same name.
  return query
  select x.task, 0::bigint, 0::bigint, 0::bigint, count(*), sum(count(*)) over () < bound
  from (
    select d.task
    from unnest(queue_ids) q (id)
    cross join lateral (
      select _tracked_task(r.headers -> 'task') collate "C" as task
      from dead_job r where r.queue_id = q.id order by r.dead_at desc limit bound
    ) d
    limit bound
  ) x
  group by x.task;
end
$$;

comment on function _stored_by_task(bigint,text,integer) is 'Private: counts the live and dead jobs of a queue by task, at a bounded cost.';

create or replace function _substate(job_id bigint, clock timestamptz)
returns text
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
  subject record;
  failed_at timestamptz;
  waits record;
begin
  select j.attempt, j.run_at, j.lease_until, j.max_attempts, j.settings,
    _failed_runs(j.id, j.attempt, j.last_error) > 0 as has_failed,
    exists (select from job_step s where s.job_id = j.id and s.depth = 0 offset 0) as has_steps
  into subject
  from job j where j.id = job_id;
  if subject.lease_until is not null then
    -- The lease has expired. Without another attempt, the next sweep dead-letters the job.
    return case when subject.attempt < coalesce(subject.max_attempts,
      (select q.max_attempts from queue q where q.version = subject.settings))
      and _max_crashes_error(job_id) is null then 'retrying' end;
  elsif subject.has_steps then
    if subject.has_failed then
      select e.failed_at into failed_at
      from job_error e where e.job_id = job_id order by e.number desc limit 1;
    end if;
    select
      bool_or(failed_at is null or w.created_at > failed_at
        or _is_due_by_wait(subject.run_at, w.created_at, w.deadline)
          and (w.deadline <= failed_at) is not true) as entered,
      bool_and(w.sleep) filter (where (w.deadline <= clock) is not true) as only_sleeps
    into waits
    from _open_waits(job_id) w
    where not w.abandoned;
    if waits.entered then
      return case when subject.run_at > clock then
        case waits.only_sleeps when true then 'sleeping' when false then 'awaiting_signal' end end;
    end if;
  end if;
  return case when subject.has_failed then 'retrying' end;
end
$$;

comment on function _substate(bigint,timestamp with time zone) is 'Private: returns retrying, sleeping, awaiting_signal or null for a job that passes _may_have_substate.';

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
  -- An older snapshot would miss a signal that did not change the job.
  perform _require_read_committed(caller);

  -- 1. Lock the job, which excludes `signal`: either this function sees the signal, or `signal`
  -- sees the released job. Read the clock afterwards, because the lease can expire during the lock
  -- wait.
  select j.lease_until into lease_until
  -- test point: wait lock
  from job j where j.id = job_id and j.token = token for update;
  clock := _now();
  if (lease_until > clock) is not true then
    outcome := _lost_or_gone(job_id);
    return;
  end if;

  -- 2. Read the wait. Only the first call stores it, so later calls keep its signals and deadline.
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

  -- 3. End an open wait if one of its signals has arrived, or else if its deadline has passed.
  if outcome is null then
    select w.signals into signals from job_wait w
    where w.job_id = job_id and w.depth = 0 and w.name = name collate "C";
    -- A wait for one signal has no list in job_wait. The result is null if no signal can end the
    -- wait.
    wait.signal := _first_signal(job_id, coalesce(signals, array[wait.signal]));
    outcome := case
      when wait.signal is not null then 'signalled' when deadline <= clock then 'timed out' end;
    -- If a sweep has locked the wait or its signal, the wait stays open until a later call.
    if outcome is not null and not _end_wait(job_id, name, wait.signal, outcome) then
      outcome := null;
    end if;
  end if;

  -- 4. Return the signal, or release the job if the wait is still open and the caller allows it.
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
    -- An earlier ack may have abandoned these waits. The job has now returned to them.
    update job_wait w
    set abandoned = false
    where w.job_id = job_id and w.depth = 0 and w.abandoned and w.name = any (beside collate "C");
    outcome := _release_to_wait(job_id, token, _end_of_waits(job_id, beside));
  end if;
end
$$;

comment on function _wait(text,bigint,bigint,text,text[],interval,timestamp with time zone,boolean,text[]) is 'Private: begins or continues a wait. It returns the wait''s outcome, or releases the job until this wait or one of those in `beside` can end. If `beside` is null, the job keeps its lease.';

create or replace function count_retrying_by_error(
  filter jsonb default '{}',
  bound integer default 1000
)
returns table (
  queue text,
  pattern text,
  count bigint,
  example text,
  job_id bigint,
  max_attempt integer,
  next_run_at timestamptz,
  exact boolean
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
declare
  queue_ids bigint[];
  ids bigint[];
  inexact_queue_ids bigint[];
begin
  perform _check_job_filter(filter);
  perform _check_bound(bound);
  if filter <question mark> 'queue' then
    queue_ids := _queue_ids(filter ->> 'queue');
  else
    queue_ids := array(select q.id from queue q where q.current);
  end if;

  -- 1. Find the retrying jobs. A row without a job means that its queue has reached the bound.
  select coalesce(array_agg(s.job_id) filter (where s.substate = 'retrying'), '{}'),
    coalesce(array_agg(s.queue_id) filter (where s.job_id is null), '{}')
  into ids, inexact_queue_ids
  from _scan_substates(queue_ids, bound, waits => false) s;

  -- 2. Apply the filter's other keys. Its own `state` becomes also_state, so that a job must both
  -- match that and be retrying.
  if filter - 'queue' <> '{}' then
    ids := array(
      select s.job_id
      from _scan_jobs(
        filter || jsonb_build_object('state', 'retrying', 'also_state', filter -> 'state'), ids) s
      where s.matches);
  end if;

  -- 3. Count by queue and error pattern. The job with the highest id provides the example.
  return query
  select (select q.name from queue q where q.id = g.queue_id and q.current),
    _unambiguous_pattern(
      g.pattern, max(length(g.pattern)) over (partition by _without_causes(g.pattern))),
    g.count,
    (select _error_message(_retry_error(j.id, j.lease_until, j.last_error))
      from job j where j.id = g.job_id) collate "default",
    g.job_id, g.max_attempt, g.next_run_at, g.queue_id <> all (inexact_queue_ids)
  from (
    select _queue_of(j.lane_id) as queue_id,
      _error_group(_retry_error(j.id, j.lease_until, j.last_error)) as pattern, count(*) as count,
      max(j.id) as job_id, max(_failed_runs(j.id, j.attempt, j.last_error)) as max_attempt,
      min(coalesce(_lease_end(j), j.run_at)) as next_run_at
    from job j
    where j.id = any (ids)
    group by 1, 2
  ) g
  order by g.count desc, g.job_id desc;
end
$$;

comment on function count_retrying_by_error(jsonb,integer) is $comment$
Counts retrying jobs by their last error, most frequent first.

Returns one row for each `queue` and `pattern`, which is as in `count_dead_by_error`. `example` is
the unchanged message of the job `job_id`. `max_attempt` is the highest number of attempts that a
job has used, counted as in `queue_metrics`, and `next_run_at` is the earliest time at which one is
due.

A filter with this `queue`, the `state` `retrying` and this `error_pattern` selects the jobs of a
row.

Arguments:
  filter: A JSON object, as in `find_jobs`.
  bound: As in `count_substates`. It limits the jobs that are read, whether or not they match.

Errors: JQ001, JQ005, 22023.

Example:
  select pgq_sql.retry(job_id => 1, token => 1, error => 'no user 42');
  select pattern, count, example from pgq_sql.count_retrying_by_error('{"queue": "emails"}');
  -- no user # | 1 | no user 42
$comment$;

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
  perform _check_not_null('job_id', job_id);
  perform _check_step_name('name', name);
  waiting_for := '{}';
  select j.expires_at <= _now() as expired,
    j.payload ->> 'schema' = 'pgq_sql.dead-letter.v1' as is_letter
  into subject
  from job j where j.id = job_id;
  if not found then
    -- A job that is not live is in dead_job, has become a dead letter with another id, or is gone.
    too_late := case when exists (select from dead_job d where d.id = job_id)
      or _letter_of(job_id) is not null then 'dead' end;
  elsif subject.expired then
    too_late := 'expired';
  else
    waiting_for := array(
      select distinct u.signal collate "C"
      from _open_waits(job_id) w, unnest(w.signals) u (signal)
      where not w.abandoned and not w.sleep
      order by 1);
    too_late := case
      -- An open wait can take the signal, even in a dead letter or after an earlier wait timed out.
      when name = any (waiting_for) then null
      when subject.is_letter then 'dead'
      when exists (
        select from job_step s
        -- Only a wait for several signals lists them in job_wait.
        left join lateral (
          select x.signals from job_wait x
          where x.job_id = s.job_id and x.depth = 0 and x.name = s.name offset 0) w on true
        where s.job_id = job_id and s.depth = 0 and not s.is_signal and s.outcome = 'timed out'
          and name collate "C" = any (coalesce(w.signals, array[s.signal]))) then 'timed out'
    end;
  end if;
  -- A signal that a wait has taken was in time, whatever has happened to the job since.
  if exists (
    select from job_step s
    where s.job_id = job_id and s.depth = 0 and s.is_signal and s.name = name collate "C"
      and s.outcome = 'delivered')
  then
    too_late := null;
  end if;
end
$$;

comment on function explain_signal(bigint,text) is $comment$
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

create or replace function largest_groups(
  queue text,
  n integer default 10,
  bound integer default 10000
)
returns table (
  group_key text,
  jobs bigint,
  running bigint,
  exact boolean,
  sampled boolean,
  reason text,
  detail text,
  blocking_job_id bigint,
  until timestamptz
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
declare
  clock constant timestamptz := _now();
  target constant queue := _find_queue(largest_groups.queue);
  tail constant timestamptz := _queue_tail(target.id, clock);
  keys text[];
  complete boolean;
  sizes bigint[];
  share integer := 0;
  next_share integer;
  large_groups integer;
begin
  if (n between 1 and 100) is not true then
    raise exception 'n must be between 1 and 100'
      using errcode = '22023', detail = format('n = %s', n);
  end if;
  perform _check_bound(bound);

  -- 1. Rank the candidates without counting all their jobs. Each round divides about 50,000 reads
  -- among the large groups, which are those that exceeded the previous round's share.
  select * into keys, complete from _candidate_groups(target.id, tail);
  large_groups := cardinality(keys);
  sizes := array_fill(1, array[large_groups]);
  for round in 1..3 loop
    -- All large groups fit in the result, so step 2 can order them.
    exit when large_groups <= n;
    next_share := 50000 / large_groups;
    -- Too many groups are still large for this round to count further than the previous one.
    exit when next_share <= share;
    sizes := array(
      -- A size within the previous share is exact. One more job shows that a group exceeds a share.
      select case when g.size <= share then g.size
        else (select s.jobs from _group_size(target.id, g.key, next_share + 1, tail, clock) s) end
      from unnest(keys, sizes) with ordinality g (key, size, rank)
      order by g.rank);
    share := next_share;
    large_groups := (select count(*)::integer from unnest(sizes) size where size > share);
  end loop;

  -- 2. Count the n largest groups up to `bound`, and explain each. The order of _candidate_groups
  -- decides between the groups that exceeded the last share.
  return query
  select g.key, least(s.jobs, bound), least(s.running, bound), s.jobs <= bound,
    not complete or large_groups > n, e.reason, e.detail, e.blocking_job_id, e.until
  from (
    select * from unnest(keys, sizes) with ordinality u (key, size, rank)
    order by u.size desc, u.rank
    limit n
  ) g
  cross join lateral _group_size(target.id, g.key, bound + 1::bigint, tail, clock) s
  left join lateral _explain_next_in_group(target.id, g.key, tail, clock) e on true
  order by s.jobs desc, g.size desc, case when s.jobs > bound then g.rank end, g.key collate "C";
end
$$;

comment on function largest_groups(text,integer,integer) is $comment$
Returns the groups of a queue that have most live jobs, largest first, and what holds each back.

`jobs` counts the group's live jobs in all states, and `running` those that run. If the group has
more than `bound` jobs, `exact` is false and the counts are lower bounds.

`sampled` is the same in all rows. It is true if the queue has more than 1,000 groups, or too many
large ones to count. The function then also relies on a sample of the jobs. It finds a group that
holds a large part of all jobs, but can miss one that is only somewhat larger than the others.

`reason`, `detail` and `until` are the main reason of `explain_job` for the group's next job, or
null if that job only waits for its turn in the queue. The reason `group` means that all slots are
in use. If the job ahead is not running, its own reason takes that place, such as `backoff`. A
suspended job is the reason only if no other job is due or scheduled. `blocking_job_id` is the job
that the reason concerns, or null for a pause or a limit.

Arguments:
  queue: The name of the queue.
  n: The maximum number of groups, 1 to 100.
  bound: The number of jobs at which the count of a group stops, at least 1.

Errors: JQ001, 22023.

Example:
  select pgq_sql.enqueue('emails', group_key => 'acme') from generate_series(1, 3);
  select pgq_sql.pause_group('emails', 'acme');
  select group_key, jobs, reason from pgq_sql.largest_groups('emails');
  -- acme | 3 | group paused
$comment$;

create or replace function queue_metrics()
returns table (
  queue text,
  dropped boolean,
  paused boolean,
  ready bigint,
  scheduled bigint,
  waiting bigint,
  suspended bigint,
  running bigint,
  dead bigint,
  exact boolean,
  oldest_ready interval,
  retrying bigint,
  sleeping bigint,
  awaiting_signal bigint,
  substates_exact boolean,
  retrying_attempts integer,
  dead_letter_queue text,
  dead_letters bigint,
  dead_letters_exact boolean,
  deaths bigint,
  last_death_at timestamptz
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
  recently constant timestamptz := _now() - interval '1 hour';
begin
  return query
  with substates as (
    select s.queue_id,
      count(*) filter (where s.substate = 'retrying') as retrying,
      count(*) filter (where s.substate = 'sleeping') as sleeping,
      count(*) filter (where s.substate = 'awaiting_signal') as awaiting_signal,
      bool_and(s.job_id is not null) as exact,
      max((select _failed_runs(j.id, j.attempt, j.last_error) from job j where j.id = s.job_id))
        filter (where s.substate = 'retrying') as attempts
    from _scan_substates(array(select q.id from queue q where q.current), 1000, waits => true) s
    group by s.queue_id
  ), died as (
    select d.queue, sum(d.deaths)::bigint as deaths, max(d.last_at) as last_at
    from death_count d
    group by d.queue
  ), living as (
    select q.id, q.name, s.*
    from queue q, queue_stats(q.name) s
    where q.current
  )
  select coalesce(q.name, d.queue) collate "default", q.id is null, q.paused, q.ready, q.scheduled,
    q.waiting, q.suspended, q.running, q.dead, q.exact, q.oldest_ready,
    coalesce(s.retrying, 0), coalesce(s.sleeping, 0), coalesce(s.awaiting_signal, 0),
    s.exact is not false, coalesce(s.attempts, 0),
    l.dead_letter_queue, coalesce(l.count, 0), l.exact is not false,
    coalesce(d.deaths, 0), d.last_at
  from living q
  full join died d on d.queue = q.name collate "C"
  left join substates s on s.queue_id = q.id
  left join count_dead_letters() l on l.origin = q.name collate "C"
  where q.id is not null or d.last_at > recently
  order by coalesce(q.name, d.queue) collate "C";
end
$$;

comment on function queue_metrics() is $comment$
Returns one row of figures for each queue, for a metrics exporter.

The columns from `paused` to `oldest_ready` are those of `queue_stats`. The next four are those of
`count_substates`, and `retrying_attempts` is the highest number of attempts that a retrying job has
used, plus the failures that `save_retry_state` has counted. The three columns about dead letters
are those of `count_dead_letters`. Each count has the default bound of its function.

`deaths` counts every job that has died in a queue of this name on this server, also as a dead
letter. It is exact, and does not fall when dead jobs are redriven or deleted. An import adds
nothing to it. `last_death_at` is null if it is 0.

A dropped queue has a row for an hour after its last death. `dropped` is then true, and the columns
of `queue_stats` are null.

Example:
  select ready, retrying, deaths from pgq_sql.queue_metrics() where queue = 'emails';
  -- 1 | 0 | 1
$comment$;

create or replace function _next_claim(
  target queue,
  out outcome text,
  out run_at timestamptz,
  out delay_ms numeric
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
  stopped_early boolean := _maintenance_is_unfinished(target.id);
  clock constant timestamptz := _now();
  deferred boolean := false;
  due timestamptz;
begin
  -- Unfinished maintenance and progress are each reported only once, so that the consumer does not
  -- claim in a tight loop.
  if stopped_early then
    perform _clear_unfinished_maintenance(target.id);
  else
    if target.paused then
      run_at := next_run_at(target.name);
    else
      run_at := (select * from _first_due_at(target, clock));
      -- Dependents whose unpark is deferred are still parked, so _first_due_at ignores them.
      deferred := exists (
        select from passed_over p where p.queue_id = target.id and p.job_id is not null);
    end if;
    due := least(run_at, case when deferred then _now() end);
    if due is not null and coalesce(target.max_running, target.rate_limit) is not null then
      -- Limits delay jobs but not schedule ticks, which a claim enqueues even at a limit.
      due := least(greatest(due, _limited_until(target)), _next_due(target));
    end if;
    delay_ms := ceil(1000 * (extract(epoch from due) - extract(epoch from _now())));
    if _claim_made_progress(target.id) then
      perform _clear_progress(target.id);
      stopped_early := delay_ms <= 0;
    end if;
  end if;

  if stopped_early then
    outcome := 'again';
    run_at := null;
    delay_ms := 1;
  elsif run_at <= _now() then
    outcome := 'blocked';
    run_at := case when delay_ms > 0 and due < 'infinity' then due end;
  else
    outcome := case when deferred or not target.notify then 'poll' else 'idle' end;
  end if;
  -- A job can be due although the claim was empty, for example while another transaction locks it.
  -- Another claim at once would be empty too.
  if delay_ms <= 0 then
    delay_ms := 50;
  end if;
end
$$;

comment on function _next_claim(queue) is 'Private: tells a consumer that has just claimed from a queue when to claim again.';

create or replace function _redrive_with_dependents(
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
  members constant bigint[] := _dead_tree_ids(ids, orphans => true);
  -- Parallel to members. The links of a dead letter's job remain under the id of that job.
  member_jobs constant bigint[] := array(
    select coalesce(_job_of_letter(u.id), u.id) from unnest(members) u (id));
  dependents bigint[];
  returned bigint[];
begin
  -- 1. Lock the rows for both of the following steps now, to keep the lock order.
  if not dry_run then
    dependents := _cancelled_dependents(member_jobs);
    perform from done_job d where d.id = any (dependents) order by d.id for update;
    perform _lock_dead_members(members);
    perform _lock_jobs(
      array(select _linked_parent(u.id) from unnest(member_jobs || dependents) u (id)),
      descendants => false);
  end if;

  -- 2. Redrive or replay the batch, and collect the jobs that have returned.
  for job_id, outcome in select * from _change_dead_batch(action, filter, ids, dry_run) loop
    if outcome in ('redriven', 'replayed') then
      returned := array_append(returned, member_jobs[array_position(members, job_id)]);
    end if;
    return next;
  end loop;

  -- 3. Restore their dependents. The nearest come first, so a restored job counts as a live
  -- prerequisite of the later ones. A dry run reports at most 1,000.
  foreach job_id in array _cancelled_dependents(returned, case when dry_run then 1000 end) loop
    select case
      -- restore_job would raise an error for a dropped queue or an ended parent.
      when not exists (select from queue q where q.id = d.queue_id and q.current offset 0)
        then 'queue dropped'
      -- The parent's link is gone, or the parent is dead and does not return with this batch.
      when d.parent_id is not null and _linked_parent(d.id) is null
        or d.parent_id <> all (returned)
          and exists (select from dead_job p where p.id = d.parent_id offset 0)
        then 'parent ended'
      -- A dry run does not examine dedup keys.
      when dry_run then case when _is_superseded(d.id) then 'duplicate' else 'restored' end
      -- Restore the job only if one of its prerequisites is live.
      when exists (
        select from link l, lateral (select from job j where j.id = l.on_id offset 0) p
        where l.job_id = d.id)
        then replace(restore_job(d.id), 'suspended', 'restored')
    end
    into outcome
    from done_job d where d.id = job_id;
    return next;
  end loop;
end
$$;

comment on function _redrive_with_dependents(text,jsonb,bigint[],boolean) is 'Private: redrives or replays a batch as _change_dead_batch does, and restores the jobs that on_dead has cancelled because of its jobs.';

create or replace function estimate_jobs(history boolean default false)
returns table (
  queue text, task text, group_key text, state text, substate text, jobs bigint, large boolean
)
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  clock constant timestamptz := _now();
  letter_queues constant bigint[] := array(select distinct q.dead_letter_queue_id from queue q);
begin
  return query
  -- 1. Choose a stride for each table that yields about 100 pages. Each page number is read in
  -- every partition. The stride therefore uses the total size of the partitions, and the page
  -- numbers end at the last page of the largest.
  with tables as (
    select t.name, max(s.pages) as largest_pages, div(sum(s.pages), 100)::bigint + 1 as stride,
      sum(sum(s.pages)) over () as pages_of_all_tables
    from unnest('{job,dead_job,done_job}'::text[]) t (name)
    -- pg_partition_tree returns no row for a table that is not partitioned.
    left join pg_partition_tree(t.name) p on true,
      lateral (select pg_relation_size(coalesce(p.relid, t.name::regclass))
        / current_setting('block_size')::integer) s (pages)
    where t.name <> 'done_job' or estimate_jobs.history
    group by t.name
  ),
  -- 2. Read one page of each run. Each job on that page stands for `stride` jobs.
  sampled as (
    select x.queue_id, _tracked_task(x.task) as task, x.group_key, x.state, x.substate,
      sum(t.stride)::bigint as jobs, t.name = 'done_job' as is_history
    from tables t,
      -- Small tables need no estimate. The end of the series is then null, so it has no rows.
      generate_series(
        0, case when t.pages_of_all_tables > 1000 then t.largest_pages end, t.stride) run_start,
      -- A hash chooses the page, so that all callers read the same ones. The mask clears its sign.
      lateral (select run_start + (hashint8(run_start) & _max_integer()) % t.stride) p (page),
      -- The rows of a page are numbered from 1, so they lie strictly between these two values.
      -- `offset 0` computes the values once for each page.
      lateral (
        select format('(%s,0)', page)::tid, format('(%s,0)', page + 1)::tid offset 0
      ) bounds (page_start, page_end),
      -- Only the branch for t.name runs. `offset 0` keeps the union out of the join, so that the
      -- branch is a TID range scan of one page.
      lateral (
        select _queue_of(j.lane_id), _task_of(j, _queue_of(j.lane_id) = any (letter_queues)),
          j.group_key, _live_state(j, clock),
          case when _may_have_substate(j, clock) then _substate(j.id, clock) end
        from job j where t.name = 'job' and j.ctid > page_start and j.ctid < page_end
        union all
        select d.queue_id, d.headers -> 'task', d.group_key, 'dead', null
        from dead_job d where t.name = 'dead_job' and d.ctid > page_start and d.ctid < page_end
        union all
        select d.queue_id, d.headers -> 'task', d.group_key, replace(outcome, 'acked', 'done'), null
        from done_job d
        where t.name = 'done_job' and d.ctid > page_start and d.ctid < page_end
          and d.keep_until > clock
        offset 0
      ) x (queue_id, task, group_key, state, substate)
    group by 1, 2, 3, 4, 5, 7
  ),
  -- 3. Add the size of each queue. Its history has a separate size.
  sized as (
    select s.*, sum(s.jobs) over (partition by s.queue_id, s.is_history) as queue_size
    from sampled s
  )
  select q.name::text, nullif(s.task, ''), s.group_key collate "default",
    -- As in queue_stats, a ready job counts as waiting while its group is paused or at its rate.
    case when s.state = 'ready' and s.group_key is not null and (
      select l.held_until is not null from _group_limits(q, s.group_key, clock) l)
    then 'waiting' else s.state end,
    s.substate, s.jobs,
    -- `large` compares a running total, from the smallest queue up and with history last. Rows that
    -- sort equally share one total, so the limit never divides a queue or its history.
    sum(s.jobs) over (order by s.is_history, s.queue_size, s.queue_id) > 150000
  from sized s
  join queue q on q.id = s.queue_id and q.current;
end
$$;

comment on function estimate_jobs(boolean) is $comment$
Estimates the numbers of jobs by queue, task, group, state and substate, from a sample.

It reads about 100 pages each of live jobs, dead jobs and history, so it can miss a kind of job that
is below 1% of its table. It returns no rows if the tables that it would read have at most 1,000
pages together.

`large` is false for the smallest queues, up to 150,000 jobs in total, which are cheap enough to
count exactly. A queue's history is ranked separately, after the other jobs of all queues.

Arguments:
  history: Whether to include done and cancelled jobs. Null means false.

Example:
  select count(*) from pgq_sql.estimate_jobs();
  -- 0
$comment$;

create or replace function fail_step(
  job_id bigint,
  token bigint,
  name text,
  max_attempts integer,
  exception_name text default null,
  message text default null,
  data jsonb default null,
  error text default null,
  out outcome text,
  out attempts integer,
  out delay interval,
  out failure jsonb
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
  held job;
  stored step_failure;
  is_wait boolean;
begin
  if num_nulls(job_id, token, max_attempts) > 0 or max_attempts < 1 then
    raise exception 'job_id and token must not be null, and max_attempts must be at least 1'
      using errcode = '22023';
  end if;
  perform _check_step_name('name', name);
  if not _fits(data, 65536) then
    raise exception 'the data of the failure is too large'
      using errcode = 'JQ007', hint = 'The limit is 65536 bytes of JSON text.';
  end if;

  -- 1. Lock the job, to order the failures of concurrent steps. This mode does not conflict with
  -- the lock of an open transaction that has saved a step.
  select * into held from job j
  where j.id = job_id and j.token = token and j.lease_until > _now()
  for no key update;
  if not found then
    outcome := _lost_or_gone(job_id);
    return;
  end if;
  -- Steps and waits share their names. A step that already has a result cannot fail.
  select s.signal is not null into is_wait from job_step s
  where s.job_id = job_id and s.depth = 0 and not s.is_signal and s.name = name collate "C";
  if is_wait then
    raise exception 'the name of the step belongs to a wait'
      using errcode = 'JQ004', detail = format('job %s, name "%s"', job_id, name);
  elsif found then
    outcome := 'saved';
    return;
  end if;

  -- 2. Count the failure.
  select * into stored from step_failure f
  where f.job_id = job_id and f.depth = 0 and f.name = name collate "C"
  for update;
  if not found and (select count(*) from step_failure f where f.job_id = job_id) >= 1000 then
    raise exception 'the job has too many steps that have failed'
      using errcode = 'JQ008', detail = format('job %s', job_id), hint = 'The limit is 1000.';
  end if;
  -- A final failure does not change, and each claim counts once, so the call is safe to repeat. The
  -- condition in parentheses is null at the step's first failure.
  if (stored.is_final or stored.token = token) is not true then
    attempts := coalesce(stored.attempts, 0) + 1;
    insert into step_failure as f (
      job_id, token, failed_at, sweep_at, attempts, max_attempts, is_final, name, exception,
      message, data)
    values (
      job_id, token, _now(), _now() + interval '10 minutes', attempts, max_attempts,
      attempts >= max_attempts, name, left(exception_name, 200), left(message, 4000), data)
    on conflict on constraint step_failure_pkey do update
    set token = excluded.token, failed_at = excluded.failed_at, attempts = excluded.attempts,
      max_attempts = excluded.max_attempts, is_final = excluded.is_final,
      exception = excluded.exception, message = excluded.message, data = excluded.data
    returning f.* into stored;
    error := left(coalesce(
      error, concat_ws(': ', format('step "%s"', name), exception_name, message)), 8192);
    perform _record_errors(array[job_id], array[error]);
    update job j set last_error = error where j.id = job_id;
  end if;

  -- 3. Return the final failure, or the job's backoff for the number of the step's attempts.
  attempts := stored.attempts;
  if stored.is_final then
    outcome := 'failed';
    failure := _step_failure_value(stored);
    return;
  end if;
  outcome := 'retry';
  select _backoff(
    attempts,
    coalesce(held.retry_backoff, q.retry_backoff),
    coalesce(held.retry_factor, q.retry_factor),
    coalesce(held.retry_delay, q.retry_delay),
    _max_retry_delay(held.retry_delay, held.retry_max_delay, q),
    coalesce(held.retry_jitter, q.retry_jitter))
  into delay
  from queue q
  where q.version = held.settings;
end
$$;

comment on function fail_step(bigint,bigint,text,integer,text,text,jsonb,text) is $comment$
Records a failed attempt of a step that has its own attempts.

Returns the number of the step's failed `attempts`, and an outcome:

* `retry`: the step has attempts left. End the run, and `release` the job with `delay`, which is the
  job's backoff for that number. If several steps have failed, release it once.
* `failed`: the step has failed for good. `failure` is an object with `exception`, `message` and
  `data`, which `get_steps` returns in later runs. Call `begin_step` before each further step or
  wait.
* `saved`: the step has a result, and nothing changes.
* `lost` or `gone`, as in `ack`.

A step counts one failure for each claim, so the call is safe to repeat.

Arguments:
  job_id: The job, as `claim` returned it.
  token: The token of the lease, as `claim` returned it.
  name: The name of the step, 1 to 200 bytes.
  max_attempts: How many times the step may fail. With 1, this failure is final.
  exception_name: The name of the error's class. 200 characters are kept.
  message: The error's message. 4000 characters are kept.
  data: Any JSON value of up to 65536 bytes.
  error: The text for the job's error history. Null means the three texts above.

Errors: 22023, JQ004 (the name belongs to a wait), JQ007, JQ008.

Example:
  select outcome, attempts
  from pgq_sql.fail_step(job_id => 1, token => 1, name => 'ship', max_attempts => 3);
  -- retry | 1
$comment$;

create or replace function wait_for_children(
  job_id bigint,
  token bigint,
  name text default 'wait for children 1',
  out outcome text,
  out children bigint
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
  held job;
  saved jsonb;
  total bigint;
begin
  if job_id is null or token is null then
    raise exception 'job_id and token must not be null' using errcode = '22023';
  end if;
  perform _check_step_name('name', name), _require_read_committed('wait_for_children');
  -- The lock waits for the transactions that are adding children.
  select * into held from job j where j.id = job_id and j.token = token for update;
  if (held.lease_until > _now()) is not true then
    outcome := _lost_or_gone(job_id);
    return;
  end if;

  -- An earlier run may have saved the number as a step. The job then does not wait for the children
  -- that it added after that call.
  select s.value into saved from job_step s
  where s.job_id = job_id and s.depth = 0 and not s.is_signal and s.name = name collate "C";
  if found and not coalesce(_is_number_between(saved, 0, 1e18, whole => true), false) then
    raise exception 'the name belongs to another step or wait'
      using errcode = 'JQ004', detail = format('job %s, name "%s"', job_id, name);
  end if;
  children := saved::bigint;

  if not _has_unmet_deps(job_id, held.on_dead) then
    -- No prerequisite is left to wait for. Setting job.children marks the job as evaluated, so that
    -- its ack is final. As in _evaluate_deps, a job without a group then needs no turn.
    total := (select count(*) from link l where l.job_id = job_id and l.child);
    update job j
    set children = total, turn = case when j.group_key is not null then j.turn end
    where j.id = job_id and total > 0 and j.children is distinct from total;
    children := coalesce(children, total);
    select case s.outcome when 'lost' then 'lost' else 'ended' end into outcome
    from save_step(job_id, token, name, to_jsonb(children)) s;
  elsif children is not null and not exists (
    select
    from (
      select l.outcome from link l where l.job_id = job_id and l.child order by l.on_id
      limit children) c
    where c.outcome is null)
  then
    -- The children that the saved number covers have ended, so the others do not delay this call.
    outcome := 'ended';
  else
    -- Park the job by reinserting its row, and refund the attempt.
    delete from job j where j.id = job_id;
    held.attempt := held.attempt - 1;
    perform _reinsert_parents(array[held]);
    children := null;
    outcome := 'waiting';
  end if;
end
$$;

comment on function wait_for_children(bigint,bigint,text) is $comment$
Returns the number of a running job's children, or releases the job until they have all ended.

`outcome` is one of these:

* `ended`: the first `children` rows of `child_results` have an outcome. The number can be 0.
* `waiting`: the job was released without using an attempt, and the handler must stop. The job runs
  again when its children have ended, unless its `on_dead` prevents that. Signals do not wake it.
* `lost` or `gone`, as in `ack`.

The number is saved as a step, so every later call with this name returns the same, even if the job
has added further children.

Arguments:
  job_id: The job, as `claim` returned it.
  token: The token of the lease, as `claim` returned it.
  name: The name of that step, 1 to 200 bytes. Give each call of a handler its own.

Errors: 22023, JQ004 (the name belongs to another step or wait), JQ008; 25001 above READ COMMITTED.

Example:
  select * from pgq_sql.wait_for_children(job_id => 1, token => 1);
  -- ended | 0
$comment$;

create or replace function _advance_heads(queue_id bigint)
returns boolean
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
  waits_from constant timestamptz := clock - interval '2 seconds';
  lane record;
  horizon timestamptz;
  first_ready record;
  behind boolean;
  any_behind boolean := false;
begin
  for lane in
    select l.id, m.sweep_at, coalesce(first_job.passed, false) as passed,
      coalesce(m.head, '-infinity') as head,
      coalesce(m.head_id, 0) as head_id,
      coalesce(m.tail,
        (select case when min(v.created_at) <= clock then min(v.created_at) else '-infinity' end
         from queue v where v.id = _advance_heads.queue_id)) as tail,
      coalesce(m.tail_id, 0) as tail_id
    from (
      select distinct i.id from lane i
      where i.id between _first_lane(_advance_heads.queue_id)
        and _last_lane(_advance_heads.queue_id)
    ) l
    left join _watermark(l.id) m on m.head <= clock + interval '1 second'
    left join lateral (
      select j.lease_until is not null
        or j.expires_at <= clock
        -- The job at the head has ended. A single consumer has nothing running when it claims.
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
      -- A lane that becomes idle gets one final watermark and then no more.
      and (first_job.passed or m.busy)
  loop
    -- Sweeps would recover imported jobs below the head, but not in their order.
    exit when not _lock_is_free(_import_lock_key(_advance_heads.queue_id));
    -- The head waits only 2 seconds for an open producer. Sweeps find the jobs of a slower one,
    -- because the tail never passes them.
    horizon := _producer_horizon(lane.id, greatest(lane.head, waits_from));

    -- This new snapshot sees the commits before the horizon. The statement must not skip locked
    -- jobs, because an uncommitted claim can roll back.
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
    -- The head passes expired jobs: there can be many, and _expire_in_queue finds them below it.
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
    any_behind := any_behind or behind;
    insert into mark (lane_id, head, head_id, tail, tail_id, made_at, sweep_at, busy)
    values (
      lane.id, coalesce(first_ready.run_at, horizon), coalesce(first_ready.id, 0), lane.tail,
      lane.tail_id,
      -- A backdated watermark makes the next claim of any session continue at once.
      case when behind then clock - interval '100 ms' else clock end,
      coalesce(lane.sweep_at, clock), lane.passed
    );
    -- The horizon has ignored the producers before those 2 seconds. One that has committed since
    -- the snapshot above is not recorded, so its jobs wait for the lane's next sweep.
    if lane.head < waits_from and not _no_open_producer(lane.id) then
      perform _record_passed_producers(
        lane.id, lane.head, least(coalesce(first_ready.run_at, horizon), waits_from));
    end if;
  end loop;
  return any_behind;
end
$$;

comment on function _advance_heads(bigint) is 'Private: advances the head of each lane of a queue in which claims have progressed. It returns whether a head is behind, that is, still within a run of expired jobs.';

create or replace function _apply_schedule_edit(before schedule, edited schedule)
returns schedule
language plpgsql
volatile
set search_path from current
as $$
declare
  clock constant timestamptz := _now();
  timing_changed boolean;
begin
  perform _check_edited_job(before, edited);

  -- This is no error, because one UPDATE may set the time zone of all schedules.
  if edited.cron is null and nullif(edited.timezone, before.timezone) is not null then
    raise warning 'schedule "%" has an interval, so it ignores timezone', edited.name
      using errcode = '01JQ1',
        hint = 'Intervals count from 1970-01-01 UTC. Use cron for a local time of day.';
  end if;
  edited.timezone := case when edited.cron is not null then coalesce(edited.timezone, 'UTC') end;

  timing_changed := (edited.cron, edited.every, edited.timezone)
    is distinct from (before.cron, before.every, before.timezone);
  if timing_changed then
    -- Unlike the function schedule, the view accepts any positive interval and misfire_window.
    perform _check_times(edited.cron,
      case when edited.every > interval '0' then greatest(edited.every, interval '1 second')
        else edited.every end,
      edited.timezone);
    edited.times := _parse_cron(edited.cron);
    edited.every := _fixed_interval(edited.every);
    perform _check_schedule_runs(edited, clock);
  end if;

  if nullif(edited.misfire_window, before.misfire_window) <= interval '0' then
    raise exception 'misfire_window must be positive'
      using errcode = '22023', detail = format('misfire_window = %s', edited.misfire_window);
  end if;
  -- The default window of skip would drop the missed ticks that the new misfire is meant to run.
  if edited.misfire <> before.misfire and edited.misfire_window = before.misfire_window then
    edited.misfire_window := nullif(before.misfire_window, _misfire_window(before.misfire, null));
  end if;
  edited.misfire_window := _misfire_window(edited.misfire, edited.misfire_window);

  if edited.paused then
    edited.tick_at := 'infinity';
  elsif timing_changed or before.tick_at = 'infinity' then
    edited.tick_at := _tick_after_change(before, edited, clock);
  end if;
  if edited.tick_at <> before.tick_at then
    edited.due_at := edited.tick_at;
    edited.last_error := null;
    perform _notify_of_jobs(q.id, can_start => edited.tick_at <= clock) from queue q
    where q.name = edited.queue and q.current and edited.tick_at < clock + interval '1 minute';
  end if;

  if edited.name <> before.name then
    -- A DELETE on the view may have left options under the new name.
    delete from schedule_option o where o.schedule = edited.name;
    update schedule_option o set schedule = edited.name where o.schedule = before.name;
  end if;
  return edited;
end
$$;

comment on function _apply_schedule_edit(schedule,schedule) is 'Private: completes an UPDATE of the view schedules, and returns the row to store.';

create or replace function _carry_crash_count(job_id bigint, token bigint)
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
  insert into crash_count (job_id, token, crashed_at, attempt, crashes)
  select job_id, token, c.crashed_at, c.attempt, c.crashes
  from crash_count c
  where c.job_id = job_id and c.token = token - 1
  on conflict do nothing;
  insert into stopping_lease (job_id, token)
  select job_id, token + 1 from stopping_lease s where s.job_id = job_id and s.token = token
  on conflict do nothing;
end
$$;

comment on function _carry_crash_count(bigint,bigint) is 'Private: passes the count of crashes that applies to a job''s lease on to its next token, and likewise a call of announce_stop, which keeps that count from rising.';

create or replace function _crash_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language plpgsql
stable
set search_path from current
as $$
begin
  return query
  select 'warning', 'job keeps crashing', format('queue "%s"', c.queue),
    concat(format('the lease of job %s has expired %s times in a row', c.job_id, c.crashes),
      '; task "' || c.task || '"'),
    'If this number keeps rising, the job kills or blocks its workers. '
      || coalesce((
        select format('The queue''s max_crashes dead-letters it at %s crashes in a row. ',
          trim_scale(o.value::numeric))
        from queue q
        join queue_option o on o.queue_id = q.id and o.name = 'max_crashes'
        where q.name = c.queue collate "C" and q.current
      ), 'Set the queue''s max_crashes to dead-letter such jobs. ')
      || _listing_hint(jsonb_build_object('queue', c.queue, 'ids', array[c.job_id]))
  from (
    select j.*, row_number() over (partition by j.queue order by j.crashes desc, j.job_id) as place
    from crashing_jobs() j
  ) c
  -- Up to four jobs share a third crash, and any of them can be its cause.
  where c.place <= 4
  order by c.queue, c.place;
end
$$;

comment on function _crash_findings() is 'Private: returns doctor''s findings about jobs whose leases keep expiring.';

create or replace function _insert_new_batch(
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
  side_rows_flag constant integer := _side_rows_flag(shared.options);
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
      retry_jitter, redrives, headers, payload
    )
    select _lane_id(target.id, coalesce(u.priority, 0)),
      _run_time(coalesce(u.clock, clock), u.delay, u.run_at), clock,
      target.version, case when u.group_key is not null then _turn_queued() end,
      _run_time(coalesce(u.clock, clock), u.delay, u.run_at)
        + coalesce(expires_in, target.expires_in),
      expires_in, target.keep_done, u.group_key, shared.max_attempts, visibility_timeout,
      shared.retry_backoff, shared.retry_factor, retry_delay, retry_max_delay, shared.retry_jitter,
      side_rows_flag, u.headers, u.payload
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
  if _is_due_soon(first_due, clock) and not _no_idle_consumer(target.id) then
    perform _notify_of_jobs(target.id,
      can_start => first_due <= _now() and not _request_may_wait(shared),
      is_blocked => true = all (
        select _is_held_back(target, k.group_key)
        from (select distinct unnest(coalesce(group_keys, array[null::text]))) k (group_key)));
  end if;
  return ids;
end
$$;

comment on function _insert_new_batch(queue,job_request,jsonb[],integer[],interval[],timestamp with time zone[],jsonb[],text[]) is 'Private: inserts a nonempty batch of jobs in one statement and returns their ids. `shared` has the run options of all jobs.';

create or replace function _insert_new_job(target queue, r job_request, taken_id bigint)
returns bigint
language plpgsql
volatile
set search_path from current
as $$
#variable_conflict use_variable
declare
  lane constant bigint := _lane_id(target.id, r.priority);
  -- No watermark of the lane passes this time until the transaction ends.
  clock constant timestamptz := _producer_clock(lane);
  run_at constant timestamptz := _run_time(clock, r.delay, r.run_at);
  job_id constant bigint := coalesce(taken_id, nextval('job_id_seq'));
begin
  -- Every queue has the lane of priority 0, but claims must learn that a lane contains groups.
  if r.priority <> 0 or r.group_key is not null then
    perform _add_lane(lane, ordered => r.group_key is not null);
  end if;

  -- A setting that is null in the row comes from the version of the queue in `settings`.
  -- `redrives` is 0 instead of null if the job has options in side tables.
  insert into job (
    id, lane_id, run_at, enqueued_at, settings, keep_done,
    expires_at,
    turn,
    redrives,
    dedup_key, group_key, expires_in, max_attempts, visibility_timeout, retry_backoff,
    retry_factor, retry_delay, retry_max_delay, retry_jitter, headers, payload
  )
  overriding system value
  values (
    job_id, lane, run_at, clock, target.version, target.keep_done,
    run_at + coalesce(r.expires_in, target.expires_in),
    case when r.group_key is not null then _turn_queued()::smallint end,
    _side_rows_flag(r.options),
    r.dedup_key, r.group_key, r.expires_in, r.max_attempts, r.visibility_timeout, r.retry_backoff,
    r.retry_factor, r.retry_delay, r.retry_max_delay, r.retry_jitter, r.headers, r.payload
  );

  -- Store what refers to the new row. Most jobs have none of this.
  if num_nonnulls(r.dedup_for, r.parent_id, r.depends_on, r.on_dead, r.options) > 0 then
    -- A window begins at enqueued_at, so _take_job_keys could only reserve its key.
    if _dedup_window(r.dedup_mode, r.dedup_for) is not null then
      perform _assign_request_key(target.id, r, job_id, clock);
    end if;
    if num_nonnulls(r.parent_id, r.depends_on, r.on_dead) > 0 then
      perform _link_request(array[job_id], r);
    end if;
    if _has_initial_state(r.options) then
      perform _set_initial_state(array[job_id], r.options);
    end if;
    if _has_side_options(r.options) then
      perform _store_side_options(array[job_id], r.options);
    end if;
  end if;

  -- A busy queue has no idle consumer, so its producers do not serialize on NOTIFY.
  if not _no_idle_consumer(target.id) then
    perform _notify_of_jobs(target.id,
      can_start => run_at <= clock and not _request_may_wait(r),
      is_blocked => _is_held_back(target, r.group_key))
    where _is_due_soon(run_at, clock);
  end if;
  return job_id;
end
$$;

comment on function _insert_new_job(queue,job_request,bigint) is 'Private: inserts a new job, notifies idle consumers, and returns the job''s id. taken_id is the id that _take_job_keys has chosen, or null for a job without keys.';

create or replace function _maintain_for_claim(queue_id bigint)
returns boolean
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
  clock constant double precision := date_part('epoch', _now());
  first_or_unfinished constant boolean := _next_maintenance_at(queue_id) = 0;
  -- A session's first call in each second sweeps.
  sweep_due constant boolean := not _sweep_is_done(queue_id, clock);
  next_at double precision := clock + _maintenance_interval();
  lanes_idle boolean;
  outcome text := 'finished';
begin
  -- A watermark from the last interval shows that maintenance has just run. It must be from the
  -- current second, so that at least one session sweeps in each second.
  perform
  from lane l
  cross join _watermark(l.id) m
  where l.id between _first_lane(queue_id) and _last_lane(queue_id)
    and date_part('epoch', m.made_at)
      between greatest(clock, _sweep_second(clock)) - _maintenance_interval() and next_at;
  if found and not first_or_unfinished then
    perform _set_next_maintenance(queue_id, next_at);
    return true;
  end if;

  -- The lanes are idle if none can be removed, needs a new watermark or has a due job.
  select count(*) <= 1 + _max_drained_lanes() and not bool_or(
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
  if sweep_due or not lanes_idle then
    outcome := _run_maintenance_steps(queue_id, sweep_due, lanes_idle);
  end if;

  if outcome <> 'finished' then
    perform _record_unfinished_maintenance(queue_id);
    -- A claim that starts within a run of expired jobs would read the rest of the run.
    return outcome <> 'head behind';
  end if;
  -- A single consumer needs time to work between long sweeps.
  if date_part('epoch', _now()) > clock + _maintenance_interval() / 2 then
    next_at := date_part('epoch', _now()) + _maintenance_interval();
  end if;
  perform _set_next_maintenance(queue_id, next_at);
  return true;
end
$$;

comment on function _maintain_for_claim(bigint) is 'Private: runs the bounded maintenance of one queue, unless another session has just done so. It returns whether the claim may proceed.';

create or replace function _max_crashes_error(job_id bigint)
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
  crashes integer;
  max_crashes numeric;
  lease_token bigint;
begin
  -- The row of crash_count does not yet count this lease.
  select c.crashes + 1, (
    select o.value::numeric from queue_option o
    where o.queue_id = _queue_of(j.lane_id) and o.name = 'max_crashes'), j.token
  into crashes, max_crashes, lease_token
  from crash_count c
  cross join lateral (
    select x.lane_id, x.token from job x
    where x.id = c.job_id and _crash_count_applies(x, c.token, c.attempt)
    offset 0
  ) j
  where c.job_id = _max_crashes_error.job_id;

  -- A lease is no crash if it ended at max_run_time, which has another error, or after its consumer
  -- had begun to stop.
  if crashes >= max_crashes and _expiry_errors(array[job_id]) = array[_expiry_error()]
    and not _is_stop_announced(job_id, lease_token)
  then
    return format('max_crashes reached: the lease expired %s times in a row', crashes);
  end if;
  return null;
end
$$;

comment on function _max_crashes_error(bigint) is 'Private: returns the error of a job whose expired lease reaches the max_crashes of its queue, and otherwise null.';

create or replace function _prepare_claim(
  queue text,
  worker text,
  n integer,
  visibility_timeout interval,
  max_bytes bigint,
  out max_jobs integer,
  out custom_timeout interval,
  out id bigint,
  out version bigint,
  out default_timeout interval,
  out max_attempts integer,
  out max_run_time interval,
  out has_limits boolean,
  out has_groups boolean,
  out has_side_rows boolean
)
language plpgsql
volatile
set search_path from current
as $$
declare
  has_pause boolean;
  must_read_lanes boolean;
begin
  -- 1. Read the queue.
  loop
    select q.id, q.version, q.visibility_timeout, q.max_attempts, q.paused,
      coalesce(q.max_running, q.rate_limit) is not null,
      exists (
        select from lane l
        where l.id between _first_lane(q.id) and _last_lane(q.id)
          and (l.ordered or _lane_has_side_rows(l)))
    into id, version, default_timeout, max_attempts, has_pause, has_limits, must_read_lanes
    from queue q
    where q.name = _prepare_claim.queue collate "C" and q.current;
    exit when found;
    -- test point: claim missing queue
    perform _find_queue(queue);  -- Raises an error, unless the queue has just been created.
  end loop;

  -- 2. Check the arguments.
  if visibility_timeout is not null then
    perform _check_lease('visibility_timeout', visibility_timeout);
    custom_timeout := _fixed_interval(visibility_timeout);
  end if;
  if (octet_length(worker) between 1 and 200) is not true then
    raise exception 'worker must be a label of 1 to 200 bytes'
      using errcode = '22023',
        detail = coalesce('worker has ' || octet_length(worker) || ' bytes', 'worker is null'),
        hint = 'Use the host name and process id, for example.';
  end if;

  -- 3. Maintain the queue, even if it is paused, since there may be no separate sweeper.
  if n > 0 and _maintenance_is_due(id, _now()) then
    -- Between the sweeps of two seconds, maintenance only advances the heads.
    if not (_defers_maintenance() and _sweep_is_done(id, date_part('epoch', _now()))) then
      if not _maintain_for_claim(id) then
        -- The watermark is within a long run of expired jobs, all of which this claim would read.
        return;
      end if;
      -- Maintenance may have added jobs, such as the queue's first one with a group.
      must_read_lanes := true;
    end if;
  end if;

  -- 4. Prepare for groups, dependencies and max_run_time. A plain queue has none of them.
  if must_read_lanes then
    select bool_or(l.ordered), bool_or(_lane_has_side_rows(l)) into has_groups, has_side_rows
    from lane l where l.id between _first_lane(_prepare_claim.id) and _last_lane(_prepare_claim.id);
    -- One flag of the lane covers both jobs that wait for others and the queue's max_run_time.
    if has_side_rows then
      -- Even a call that claims nothing applies on_dead to the first jobs.
      perform _evaluate_lane_heads(id, greatest(n, 0));
      max_run_time := _queue_run_limit(id);
    end if;
  end if;

  -- 5. Decide how many jobs to lease. This comes last, because stages 3 and 4 make jobs ready.
  if (n > 0) is not true then
    return;
  elsif has_pause then
    -- A timed pause may have reached its end.
    if _pause_end(id) > _now() then
      return;
    end if;
  end if;
  if max_bytes is null then
    max_jobs := n;
  else
    max_jobs := _count_within_bytes(id, n, max_bytes);
  end if;
end
$$;

comment on function _prepare_claim(text,text,integer,interval,bigint) is 'Private: checks the arguments of a claim, maintains its queue, and returns what _claim_jobs needs to lease the jobs.';

create or replace function _replace_job(replaced job, target queue, r job_request)
returns bigint
language plpgsql
volatile
set search_path from current
as $$
declare
  lane constant bigint := _lane_id(target.id, r.priority);
  clock constant timestamptz := _producer_clock(lane);
  kept constant job := _kept_by_replacement(replaced, target, r, clock);
  timing text;
begin
  if r.priority <> 0 or r.group_key is not null then
    perform _add_lane(lane, ordered => r.group_key is not null);
  end if;
  insert into job (
    id, lane_id, settings, redrives,
    run_at, resume_at, enqueued_at, expires_at, turn, token,
    keep_done,
    dedup_key, group_key, expires_in, max_attempts, visibility_timeout, retry_backoff,
    retry_factor, retry_delay, retry_max_delay, retry_jitter, headers, payload
  )
  overriding system value
  values (
    replaced.id, lane, target.version, _side_rows_flag(r.options),
    kept.run_at, kept.resume_at, kept.enqueued_at, kept.expires_at, kept.turn, kept.token,
    coalesce(kept.keep_done, target.keep_done),
    r.dedup_key, r.group_key, r.expires_in, r.max_attempts, r.visibility_timeout, r.retry_backoff,
    r.retry_factor, r.retry_delay, r.retry_max_delay, r.retry_jitter, r.headers, r.payload
  );
  perform _assign_request_key(target.id, r, replaced.id, kept.enqueued_at);

  -- A job that holds its group's slot while it waits for a retry has a delay beside its position.
  if replaced.turn = _turn_holds_slot() and _keeps_position(replaced, r, clock) then
    perform _inherit_delay(replaced, coalesce(r.expires_in, target.expires_in), clock);
  end if;
  if num_nonnulls(replaced.linked, replaced.parent_id, r.parent_id, r.depends_on, r.on_dead) > 0
  then
    perform _link_request(array[replaced.id], r, replaced);
  end if;
  -- Other jobs of the old group were parked until the deleted row would end.
  if replaced.awaited then
    perform _unpark_group_jobs(array[
      _cleanup_item(replaced.id, lane, null, replaced.group_key, true)]);
  end if;
  if _has_initial_state(r.options) or _has_side_options(r.options) then
    perform _set_initial_state(array[replaced.id], r.options);
    perform _store_side_options(array[replaced.id], r.options);
  end if;

  -- _defer_replacement needs the number of calls that it could have deferred.
  timing := _replacement_timing(r, target.keep_done);
  if timing is not null then
    perform _record_replacement(
      replaced.id, coalesce((_last_replacement(target.id, r.dedup_key)).calls, 0) + 1, timing);
  end if;
  if not _no_idle_consumer(target.id) then
    perform _notify_of_jobs(target.id,
      can_start => kept.run_at <= clock and not _request_may_wait(r),
      is_blocked => _is_held_back(target, r.group_key))
    where _is_due_soon(coalesce(kept.resume_at, kept.run_at), clock);
  end if;
  return replaced.id;
end
$$;

comment on function _replace_job(job,queue,job_request) is 'Private: stores a request in place of the job that _resolve_key has deleted, and returns the job''s id, which stays the same.';

create or replace function _requeue_swept_jobs(
  lane_id bigint,
  retryable bigint[],
  late bigint[],
  failed bigint[],
  errors text[]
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
  -- Any other error than _expiry_error means that the attempt reached max_run_time.
  overdue constant bigint[] := array(
    select u.id from unnest(failed, errors) u (id, error) where u.error <> _expiry_error());
  unrenewed constant bigint[] := array(select unnest(retryable) except select unnest(overdue));
  crashed bigint[];
  stopped bigint[];
begin
  if retryable is not null then
    -- A lease that was not renewed suggests that the job crashed its worker, unless the worker had
    -- begun to stop.
    stopped := array(
      select j.id from job j where j.id = any (unrenewed) and _is_stop_announced(j.id, j.token));
    crashed := array(select unnest(unrenewed) except select unnest(stopped));
    perform _record_suspects(crashed);
    perform _record_crashes(crashed);
    perform _record_stopped_attempts(stopped);
  end if;

  -- The clock is read after this call, so that no watermark has passed the new run_at.
  perform _register_producer(lane_id);
  update job j
  -- An overdue job gets its backoff, as after any failure. The others are due at once.
  set run_at = _now() + case when j.id = any (overdue) then (
      select _backoff(
        j.attempt, coalesce(j.retry_backoff, q.retry_backoff),
        coalesce(j.retry_factor, q.retry_factor), coalesce(j.retry_delay, q.retry_delay),
        _max_retry_delay(j.retry_delay, j.retry_max_delay, q),
        coalesce(j.retry_jitter, q.retry_jitter))
      from queue q where q.version = j.settings) else '0' end,
    lease_until = null,
    worker = null,
    turn = case
      when j.turn is null then null
      -- A job keeps its group's slot between attempts.
      when j.turn = _turn_holds_slot() or j.lease_until is not null then _turn_holds_slot()
      -- The tail can now pass a late job's position, and the search for queued jobs starts there.
      else _turn_unparked() end,
    -- A job keeps its position if it has a group or becomes unparked.
    resume_at = case when j.group_key is not null
        or j.turn <> _turn_holds_slot() and j.lease_until is null
      then coalesce(j.resume_at, j.run_at) end,
    -- Jobs of its group may be parked behind it.
    awaited = j.awaited or j.turn is not null,
    -- width_bucket finds the id in the sorted array by binary search.
    last_error = case when j.lease_until is null then j.last_error
      else errors[width_bucket(j.id, failed)] end
  where j.id = any (retryable || late);
end
$$;

comment on function _requeue_swept_jobs(bigint,bigint[],bigint[],bigint[],text[]) is 'Private: gives retryable and late jobs a new run_at above their lane''s head, where claims find them.';

create or replace function _start_follow_up(failed job, reason text, error text, letter_id bigint)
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
  hook constant jsonb := _failure_hook(failed.id, failed.redrives);
  r constant job_request := _follow_up_request(hook);
  target queue;
  payload jsonb;
  grouped boolean;
  lane bigint;
  clock timestamptz;
  due timestamptz;
  new_id bigint;
begin
  -- 1. Find the queue. If it is missing, record that for doctor.
  select * into target from queue q where q.name = (hook ->> 'queue') collate "C" and q.current;
  if not found then
    raise warning 'job % is dead, but queue "%" of its on_failure does not exist',
      failed.id, left(hook ->> 'queue', 200);
    perform _record_follow_up(failed.id, letter_id, hook ->> 'queue', null);
    return;
  end if;
  target := _apply_job_options(target, r.options);

  -- 2. Build the payload. As for a dead letter, max_payload does not apply. The failed job's
  -- payload is added separately, because it alone can exceed the limits of jsonb.
  payload := jsonb_build_object('failure', jsonb_build_object(
    'job_id', failed.id,
    'queue', (select q.name from queue q where q.version = failed.settings),
    'task', case when jsonb_typeof(failed.headers -> 'task') = 'string'
      then left(failed.headers ->> 'task', 1000) end,
    'arguments', null,
    'reason', reason,
    'error', error));
  begin
    payload := jsonb_set(payload, '{failure,arguments}', failed.payload);
  exception when program_limit_exceeded then
    raise warning 'the payload of job % is too large for its follow-up job', failed.id;
  end;

  -- 3. Insert the job. As for a dead letter, the queue's policy sets no dedup key. A policy that
  -- runs one job per key puts it in the group ''.
  grouped := _policy_serializes(target.policy);
  lane := _lane_id(target.id, r.priority);
  -- Register as a producer before looking for the lane, so that no sweep removes the lane.
  clock := _producer_clock(lane);
  -- create_queue has added the lane of priority 0, but a grouped job must mark it as ordered.
  if r.priority <> 0 or grouped then
    perform _add_lane(lane, ordered => grouped);
  end if;
  due := clock + coalesce(_fixed_interval(r.delay), '0');
  insert into job (
    lane_id, run_at, enqueued_at, settings, turn, group_key, expires_at, expires_in, keep_done,
    max_attempts, visibility_timeout, retry_backoff, retry_factor, retry_delay, retry_max_delay,
    retry_jitter, redrives, headers, payload
  )
  values (
    lane, due, clock, target.version, case when grouped then _turn_queued() end,
    case when grouped then '' end, due + coalesce(r.expires_in, target.expires_in), r.expires_in,
    target.keep_done, r.max_attempts, r.visibility_timeout, r.retry_backoff, r.retry_factor,
    r.retry_delay, r.retry_max_delay, r.retry_jitter, _side_rows_flag(r.options), r.headers, payload
  )
  returning id into new_id;
  if _has_side_options(r.options) then
    perform _store_side_options(array[new_id], r.options);
  end if;
  perform _record_follow_up(failed.id, letter_id, target.name, new_id);
  perform _notify_of_jobs(target.id, can_start => due <= clock);
end
$$;

comment on function _start_follow_up(job,text,text,bigint) is 'Private: enqueues the job that the option on_failure of a job describes. The caller has just moved that job to dead_job or to a dead-letter queue, where it has the id letter_id.';

create or replace function _warn_of_follow_up_queue(queue text, named_by text)
returns void
language plpgsql
stable
set search_path from current
as $$
begin
  perform from queue q where q.name = _warn_of_follow_up_queue.queue collate "C" and q.current;
  if found then
    return;
  end if;
  raise warning 'the on_failure of % needs queue "%"', named_by, left(queue, 200)
    using errcode = '01JQ1',
      hint = 'Create the queue, or move it here if it is on another shard. While it is missing, '
        'jobs die without their follow-up jobs, and schedules that name it enqueue nothing.';
end
$$;

comment on function _warn_of_follow_up_queue(text,text) is 'Private: warns if the on_failure of `named_by` names a missing queue.';

create or replace function _awaits_commit(target queue)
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
  -- An open producer does not notify if no consumer was idle when it enqueued. Its jobs may also
  -- lie below the head, until maintenance recovers them.
  return exists (
    select from lane l
    where l.id between _first_lane(target.id) and _last_lane(target.id)
      and not _no_open_producer(l.id)
    union all
    select from passed_producer p
    where p.lane_id between _first_lane(target.id) and _last_lane(target.id));
end
$$;

comment on function _awaits_commit(queue) is 'Private: returns whether a queue may get jobs from a commit that sends no notification.';

create or replace function _boolean_option(options jsonb, name text)
returns boolean
language plpgsql
immutable
set search_path from current
as $$
begin
  if jsonb_typeof(options -> name) <> 'boolean' then
    raise exception '% must be true or false', name using errcode = '22023';
  end if;
  return (options -> name = 'true') is true;
end
$$;

comment on function _boolean_option(jsonb,text) is 'Private: returns the value of a boolean option, or false if it is absent.';

create or replace function _bucket_is_free(lane_id bigint, bucket timestamptz)
returns boolean
language sql
volatile
return _lock_is_free(_bucket_lock_key(lane_id, bucket))
  and _lock_is_free(_bucket_lock_key(_all_lanes(), bucket));

comment on function _bucket_is_free(bigint,timestamp with time zone) is 'Private: returns true only if no other transaction is a producer that has registered for a lane in a time bucket.';

create or replace function _check_dead_selection(dead_ids bigint[], queue text, n integer)
returns void
language plpgsql
immutable
set search_path from current
as $$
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
end
$$;

comment on function _check_dead_selection(bigint[],text,integer) is 'Private: checks the arguments with which redrive and discard_dead select jobs.';

create or replace function _commit_check_interval()
returns interval
language sql
immutable
return interval '500 ms';

comment on function _commit_check_interval() is 'Private: the time between the claims of an idle consumer while a job may become claimable without a notification.';

create or replace function _defers_maintenance()
returns boolean
language sql
stable
return (current_setting(_setting_name('deferred'), true) = 'true') is true;

comment on function _defers_maintenance() is 'Private: returns whether the current claim has the option defer_maintenance. Such a claim runs maintenance only if its session has not yet swept the queue in the current second.';

create or replace function _released_failures(job_id bigint)
returns integer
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
  return coalesce((select r.failures from retry_state r where r.job_id = job_id), 0);
end
$$;

comment on function _released_failures(bigint) is 'Private: returns how many of a job''s latest retries had an error and used no attempt.';

create or replace function _failed_runs(job_id bigint, attempt integer, last_error text)
returns integer
language sql
stable
return attempt + case when last_error is null then 0 else _released_failures(job_id) end;

comment on function _failed_runs(bigint,integer,text) is 'Private: returns how many runs of a job have failed, with or without using an attempt. A running attempt counts too.';

create or replace function _first_due_at(target queue, clock timestamptz)
returns setof timestamptz
language sql
stable
as $$
  select least(_next_due(target), (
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
      and case when first_job.run_at < clock + interval '50 years' then true
        else not exists (
          select from _open_waits(first_job.id) w
          where w.deadline is null and _is_due_by_wait(first_job.run_at, w.created_at, null)) end
  ))
$$;

comment on function _first_due_at(queue,timestamp with time zone) is 'Private: returns one row with the result of next_run_at for a queue that is not paused.';

create or replace function _group_is_blocked(queue_id bigint, key text)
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
  if current_setting('transaction_isolation') = 'serializable' then
    return null;
  end if;
  return (select * from _has_parked_jobs(queue_id, key));
end
$$;

comment on function _group_is_blocked(bigint,text) is 'Private: returns whether a new job of a group would wait behind parked ones.';

create or replace function _has_other_privileges(role oid)
returns boolean
language sql
stable
set search_path from current
set jit = off
as $$
  with relations as (select r.id, r.acl from _schema_relations() r where not r.is_own)
  select exists (
    select
    from (
      select f.acl from _schema_functions() f where not f.is_own
      union all
      select r.acl from relations r
      union all
      select a.attacl from relations r join pg_attribute a on a.attrelid = r.id
    ) o
    cross join lateral aclexplode(o.acl) x
    where x.grantee = role)
$$;

comment on function _has_other_privileges(oid) is 'Private: returns whether a role was granted a privilege on an object of an application that shares the schema.';

create or replace function _is_declared_shared()
returns boolean
language sql
stable
set search_path from current
as $$
  select starts_with(coalesce(obj_description(n.oid, 'pg_namespace'), ''), _sharing_declaration())
  from pg_namespace n
  where n.nspname = current_schema()
$$;

comment on function _is_declared_shared() is 'Private: returns whether the schema''s comment says that an application shares it.';

create or replace function _is_held_back(target queue, group_key text)
returns boolean
language sql
stable
return _is_paused(target.id, target.paused)
  or group_key is not null and _group_is_blocked(target.id, group_key);

comment on function _is_held_back(queue,text) is 'Private: returns whether a new job must wait for the end of its queue''s pause, or behind parked jobs of its group. It returns null if _group_is_blocked does.';

create or replace function _is_own_function(signature text)
returns boolean
language plpgsql
immutable
set search_path from current
as $$
begin
  return exists (
    select from _own_objects() o
    where o.kind = 'function' and o.name = replace(signature, '"', ''));
end
$$;

comment on function _is_own_function(text) is 'Private: returns whether a signature, as in table routine, is in _own_objects.';

create or replace function _is_stop_announced(job_id bigint, token bigint)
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
  return exists (select from stopping_lease s where s.job_id = job_id and s.token = token);
end
$$;

comment on function _is_stop_announced(bigint,bigint) is 'Private: returns whether announce_stop was called for the lease with this token.';

create or replace function _lock_oldest_dead_jobs(queue text, n integer, skipped bigint[])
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
  target constant bigint := (_queue_ids(queue))[1];
  ids bigint[];
begin
  if target is null then
    perform _find_queue(queue);
  end if;
  select coalesce(array_agg(x.id order by x.id), '{}') into ids
  from (
    select d.id
    from dead_job d
    -- A subquery is hashed, whereas `<> all` would search the array for each row.
    where d.queue_id = target and d.id not in (select unnest(skipped))
    order by d.dead_at
    limit n
    for update skip locked
  ) x;
  -- Dead letters are live jobs, so a caller that means them gets nothing.
  if ids = '{}' and skipped = '{}' and n is distinct from 0 then
    perform _warn_of_dead_letters(target);
    if exists (select from _scan_dead_letters(target, 1) l where l.origin is not null) then
      raise warning 'queue "%" holds dead letters, which are not dead jobs', queue
        using errcode = '01JQ1',
          hint = 'Call redrive_queue to replay them, or change_jobs to cancel them.';
    end if;
  end if;
  return ids;
end
$$;

comment on function _lock_oldest_dead_jobs(text,integer,bigint[]) is 'Private: locks the oldest n dead jobs of a queue that are not among `skipped`, and returns their sorted ids. A null n selects all.';

create or replace function _max_tested_buckets()
returns integer
language sql
immutable
return 6000;

comment on function _max_tested_buckets() is 'Private: the number of time buckets whose locks one call tests. They span ten minutes.';

create or replace function _notify_queue_change(changed queue, dropped boolean)
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  if changed.notify then
    perform pg_notify('pgq_queues', case when dropped then _channel(changed.id) else '' end);
  end if;
end
$$;

comment on function _notify_queue_change(queue,boolean) is 'Private: tells workers that a queue was created or dropped. The payload is empty for a new queue, and the channel of a dropped one.';

create or replace function _oldest_orphans(queue text, n integer)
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
  max_orphans constant bigint := 10000::bigint;
  target constant bigint := (_queue_ids(queue))[1];
  examined bigint := 0::bigint;
  step bigint := n::bigint;
  ids bigint[];
  orphans bigint[] := '{}'::bigint[];
begin
  -- A null n ends the loop at once. Such a redrive reaches every job without this search.
  while step > 0 loop
    ids := array(
      select d.id from dead_job d
      where d.queue_id = target
      order by d.dead_at
      offset examined limit step);
    orphans := orphans
      || array(select unnest(ids) except select unnest(_dead_tree_ids(ids, orphans => false)));
    examined := examined + cardinality(ids);
    exit when cardinality(ids) < step or examined - cardinality(orphans) >= n;
    step := least(examined, n + max_orphans - examined);
  end loop;
  return orphans;
end
$$;

comment on function _oldest_orphans(text,integer) is 'Private: returns those of a queue''s oldest dead jobs that a redrive of the queue must skip, because the parent of their tree has ended or is superseded.';

create or replace function _own_objects()
returns table (kind text, name text)
language plpgsql
immutable
rows 1000
set search_path from current
as $$
begin
  return query select 'function', unnest(array[
    '_absent(bigint)',
    '_ack_in_slices(bigint[],bigint[],jsonb[])',
    '_ack_remaining(bigint[],bigint[],jsonb[],bigint[],bigint[],bigint[],bigint[])',
    '_action_filter(text,jsonb)',
    '_add_dead_scan(bigint,timestamp with time zone,timestamp with time zone,boolean)',
    '_add_dependencies(bigint[],bigint[])',
    '_add_done_day(timestamp with time zone)',
    '_add_ended_children(bigint[],jsonb)',
    '_add_error_details(bigint,jsonb)',
    '_add_job(queue,job_request)',
    '_add_lane(bigint,boolean,boolean)',
    '_add_to_series(bigint,timestamp with time zone,jsonb)',
    '_add_to_tasks(bigint,timestamp with time zone,jsonb)',
    '_adopt(bigint[],bigint)',
    '_advance_heads(bigint)',
    '_advance_marks(bigint)',
    '_advance_sweep_cursor(bigint[],boolean,boolean,bigint)',
    '_advance_tail(bigint,mark,timestamp with time zone,timestamp with time zone,boolean)',
    '_advance_watermarks(bigint)',
    '_ailing_schedules()',
    '_align_window(bigint,interval,interval)',
    '_all_lanes()',
    '_announce(bigint)',
    '_apply_grants()',
    '_apply_group_limits(queue,group_state[],text[],timestamp with time zone)',
    '_apply_import()',
    '_apply_item(job_request,jsonb)',
    '_apply_job_options(queue,jsonb)',
    '_apply_job_replacement(bigint)',
    '_apply_on_dead(bigint[])',
    '_apply_policy(queue,text,interval,text,text)',
    '_apply_queue_settings(queue,queue,text,text[])',
    '_apply_replacement(bigint,text)',
    '_apply_retry_for(queue,job_request)',
    '_apply_schedule_edit(schedule,schedule)',
    '_apply_storage(boolean)',
    '_argument_forms(text)',
    '_argument_path(text,text)',
    '_array_bounds(anyarray)',
    '_array_select(anyarray,bigint[])',
    '_assign_external_id(bigint,text,bigint)',
    '_assign_key(bigint,text,bigint,timestamp with time zone,interval)',
    '_assign_keys(bigint,bigint[],text[],bigint[],bigint[])',
    '_assign_request_key(bigint,job_request,bigint,timestamp with time zone)',
    '_at_hand(tid[],integer,timestamp with time zone)',
    '_attach_children(bigint[],bigint)',
    '_attempt_deadline(job,interval,timestamp with time zone,boolean)',
    '_attempt_start(job)',
    '_awaits_commit(queue)',
    '_backlog(bigint,integer,timestamp with time zone)',
    '_backlog_hint(bigint,text)',
    '_backlogged_groups(queue,integer,timestamp with time zone,timestamp with time zone)',
    '_backoff(integer,text,double precision,interval,interval,numrange)',
    '_batch_items(jsonb,integer,text[],interval[],timestamp with time '
    'zone[],text,interval,interval,jsonb)',
    '_batch_requests(job_request,jsonb,jsonb[],integer[],interval[],timestamp with time '
    'zone[],jsonb[],text[],text[])',
    '_begin_sweep(text,integer)',
    '_begin_wait(bigint,text,text[],interval,timestamp with time zone,boolean,timestamp with '
    'time zone)',
    '_blocked_in_group(job)',
    '_boolean_option(jsonb,text)',
    '_broken_indexes()',
    '_bucket_is_free(bigint,timestamp with time zone)',
    '_bucket_lock_key(bigint,timestamp with time zone)',
    '_budget()',
    '_budget_is_per_queue(integer)',
    '_budget_is_spent()',
    '_budget_left(text)',
    '_bury(bigint[],text,text[])',
    '_bury_expired(integer,boolean)',
    '_bury_orphans(bigint,integer)',
    '_call_enqueue(text,job_request)',
    '_can_be_job(jsonb,jsonb,integer,interval,timestamp with time zone,integer,timestamp with '
    'time zone)',
    '_can_replay(jsonb)',
    '_can_run(bigint)',
    '_cancel_batch(jsonb,bigint[],boolean,boolean)',
    '_cancel_dependent(job,bigint)',
    '_cancel_family(bigint,boolean)',
    '_cancel_locked(bigint[])',
    '_cancel_subtree(bigint,boolean)',
    '_cancelled_by(jsonb)',
    '_cancelled_dependents(bigint[],integer)',
    '_candidate_groups(bigint,timestamp with time zone)',
    '_candidates_within_bytes(tid[])',
    '_capabilities()',
    '_capability_privileges()',
    '_carry_crash_count(bigint,bigint)',
    '_carry_on(job[])',
    '_ceil_to_ms(double precision)',
    '_change_dead_batch(text,jsonb,bigint[],boolean)',
    '_change_live_batch(text,jsonb,bigint[],boolean)',
    '_change_queued_batch(text,jsonb,bigint[],boolean,timestamp with time zone)',
    '_change_queues(boolean)',
    '_channel(bigint)',
    '_check_access(name,text)',
    '_check_alignment(jsonb,text,interval)',
    '_check_arrays(text[],text[])',
    '_check_batch(jsonb[],text[])',
    '_check_batch_keys(text[],text,interval,interval,interval[],timestamp with time '
    'zone[],text[])',
    '_check_bound(integer)',
    '_check_bulk_caller()',
    '_check_caller(regproc)',
    '_check_choice(text,text,text[])',
    '_check_counts(jsonb)',
    '_check_dead_letter(bigint,text,jsonb,jsonb)',
    '_check_dead_selection(bigint[],text,integer)',
    '_check_dedup(text,text,interval,interval,boolean,bigint)',
    '_check_duration(text,interval,boolean)',
    '_check_edited_job(schedule,schedule)',
    '_check_filter(text,text)',
    '_check_group(text,bigint)',
    '_check_group_limit(text,integer,integer)',
    '_check_import()',
    '_check_items(bigint[],bigint[],text[])',
    '_check_job(queue,jsonb,jsonb,integer,interval,timestamp with time zone)',
    '_check_job_filter(jsonb)',
    '_check_job_option(text,jsonb)',
    '_check_jobs(queue,jsonb[],jsonb[],integer[],interval[],timestamp with time zone[])',
    '_check_key(text,text,interval,interval,boolean,bigint)',
    '_check_keys(text[],text,interval,interval,interval[],timestamp with time zone[],text[])',
    '_check_lease(text,interval)',
    '_check_letter(bigint,text,jsonb,jsonb)',
    '_check_limits(text,integer,integer,interval,integer,text)',
    '_check_links(bigint[],text)',
    '_check_move(text[])',
    '_check_node(jsonb,integer,integer)',
    '_check_not_null(text,anyelement)',
    '_check_options(jsonb)',
    '_check_other_job_options(jsonb)',
    '_check_pattern(text)',
    '_check_queue_list(text[],integer[],boolean[])',
    '_check_queue_name(text)',
    '_check_queue_options(jsonb)',
    '_check_record(text,jsonb,text[],text[])',
    '_check_run_options(integer,interval,interval,text,double '
    'precision,interval,interval,numrange)',
    '_check_run_time(timestamp with time zone,interval)',
    '_check_schedule(text,text,interval,text)',
    '_check_schedule_runs(schedule,timestamp with time zone)',
    '_check_settle_arrays(bigint[],bigint[],text[],text[])',
    '_check_step_name(text,text)',
    '_check_step_record(jsonb)',
    '_check_task_counts(jsonb)',
    '_check_times(text,interval,text)',
    '_check_topic(text)',
    '_checked_pause_end(timestamp with time zone,interval,timestamp with time zone)',
    '_checked_request(job_request)',
    '_choose_batch(queue,tid[],bigint[],integer,timestamp with time zone,timestamp with time '
    'zone)',
    '_choose_for_round(queue,integer,bigint,boolean,boolean,integer,boolean)',
    '_claim_after_suspects(text,text,integer,interval,bigint,boolean,integer)',
    '_claim_budget_bytes()',
    '_claim_budget_rows()',
    '_claim_from_queues(text[],text,integer,interval,bigint,integer[],boolean[])',
    '_claim_grouped(text,text,integer,interval,boolean,boolean,integer)',
    '_claim_in_order(text,text,integer,interval,boolean,boolean,integer)',
    '_claim_in_rounds(text,text,integer,interval,bigint,boolean,boolean,boolean)',
    '_claim_jobs(text,text,integer,interval,bigint,boolean,boolean,boolean)',
    '_claim_limited(text,text,integer,interval,boolean,boolean)',
    '_claim_listed_queue(text,text,integer,interval,bigint,boolean,boolean)',
    '_claim_made_progress(bigint)',
    '_claim_past_suspects(text,text,integer,integer,interval,boolean)',
    '_claim_within_bytes(text,text,integer,interval,boolean,boolean)',
    '_claim_within_limits(text,text,integer,interval,bigint,boolean,boolean,boolean)',
    '_clean_up_acks(loose_end[],bigint[],bigint[],jsonb[])',
    '_clean_up_jobs(text,loose_end[],bigint[],bigint[],jsonb[],text[])',
    '_cleanup_item(bigint,bigint,text,text,boolean)',
    '_clear_progress(bigint)',
    '_clear_side_rows(bigint)',
    '_clear_unfinished_maintenance(bigint)',
    '_clock_change(text,timestamp with time zone,timestamp with time zone)',
    '_column_write_privileges()',
    '_commit_check_interval()',
    '_complete_request(queue,job_request)',
    '_copy_errors(bigint,bigint)',
    '_count_by_error(jsonb,integer)',
    '_count_deaths(text,bigint,timestamp with time zone)',
    '_count_declined_lock()',
    '_count_deferred_unparks(bigint,bigint)',
    '_count_sweep_lock()',
    '_count_within_bytes(bigint,integer,bigint)',
    '_crash_count_applies(job,bigint,integer)',
    '_crash_findings()',
    '_crashes_until_isolated()',
    '_cron_days(bigint[],date)',
    '_cron_next_in_zone(bigint[],text,timestamp with time zone)',
    '_cron_next_local(bigint[],timestamp without time zone)',
    '_cron_value(text,text[])',
    '_dead_family(bigint[],boolean)',
    '_dead_ids(bigint[],text,integer)',
    '_dead_letter_expired(bigint[])',
    '_dead_letter_jobs(bigint[],text,text[])',
    '_dead_member(bigint)',
    '_dead_scan_start(bigint,timestamp with time zone)',
    '_dead_tree_ids(bigint[],boolean)',
    '_debounce_run_at(timestamp with time zone,interval,timestamp with time zone,timestamp with'
    ' time zone)',
    '_debounced(timestamp with time zone,interval,timestamp with time zone,timestamp with time '
    'zone)',
    '_declaration_status(schedule_declaration)',
    '_declare_schedule(schedule_declaration,jsonb)',
    '_declined_locks()',
    '_dedup_window(text,interval)',
    '_defer_group_unparks(queue,bigint)',
    '_defer_link_flag(bigint)',
    '_defer_replacement(queue,job_request)',
    '_defer_suspects(bigint[],text)',
    '_deferred_link_flags()',
    '_defers_maintenance()',
    '_delete_dead_jobs(bigint[])',
    '_delete_done_job(bigint)',
    '_delete_for_replace(bigint)',
    '_delete_history(regclass,date)',
    '_delete_links(bigint[])',
    '_delete_moved_queues(bigint[],bigint[],integer)',
    '_delete_moved_schedules(text[])',
    '_delete_queue_rows(bigint,integer)',
    '_delete_side_rows(bigint[])',
    '_delete_steps(bigint[],bigint)',
    '_depend(bigint[],bigint[])',
    '_descend(bigint[])',
    '_dims(anyarray)',
    '_done_day(timestamp with time zone)',
    '_doublings(double precision)',
    '_drop_legacy_tables()',
    '_due_before_wait(bigint,timestamp with time zone)',
    '_duration_option(jsonb,text,boolean)',
    '_earlier_version(text,text[],text[])',
    '_empty_legacy_tables()',
    '_end_of_waits(bigint,text[])',
    '_end_wait(bigint,text,text,text)',
    '_enforce_group_limits(queue,group_state[],text[],timestamp with time zone)',
    '_enqueue_each(queue,job_request[],text[])',
    '_enqueue_follow_up(job,text,text)',
    '_enqueue_items(queue,jsonb,text[],jsonb[],integer[],interval[],timestamp with time '
    'zone[],jsonb[],integer,interval,interval,text,double precision,interval,interval,numrange,'
    'text[],text[],text,interval,interval,bigint,bigint[],text,jsonb)',
    '_enqueue_job(queue,jsonb,integer,interval,timestamp with time '
    'zone,integer,interval,interval,text,double precision,interval,interval,numrange,text,text,'
    'text,interval,interval,bigint,bigint[],text,jsonb)',
    '_enqueue_tick(schedule,timestamp with time zone)',
    '_enter_timeline()',
    '_entomb(bigint[],text,text[],bigint[])',
    '_epoch_lock_key()',
    '_error_group(text)',
    '_error_message(text)',
    '_error_pattern(text)',
    '_evaluate_deps(bigint[])',
    '_evaluate_group_heads(queue,text[])',
    '_evaluate_lane_heads(bigint,integer)',
    '_exact(interval)',
    '_exact_or_forever(interval)',
    '_excess_privileges()',
    '_excess_slot_holders(bigint[],integer)',
    '_exhaustion_errors(bigint[])',
    '_expected_indexes()',
    '_expire_in_batches(integer,integer)',
    '_expire_in_queue(bigint,integer,boolean)',
    '_expire_jobs(integer,boolean)',
    '_expire_oldest_jobs(integer)',
    '_expire_queue_jobs(bigint,integer)',
    '_expired_at_export(timestamp with time zone,timestamp with time zone)',
    '_expired_leases_past_head(bigint,timestamp with time zone,bigint,integer)',
    '_expired_legacy_tables(date)',
    '_expired_until(integer)',
    '_expires_for(bigint,bigint)',
    '_expiry_checked_at(bigint,timestamp with time zone)',
    '_expiry_cursor(integer)',
    '_expiry_days(regclass)',
    '_expiry_error()',
    '_expiry_errors(bigint[])',
    '_expiry_overlap()',
    '_explain_backlog(job,timestamp with time zone)',
    '_explain_group(queue,job,timestamp with time zone)',
    '_explain_limits(queue,timestamp with time zone)',
    '_explain_links(bigint,bigint,text)',
    '_explain_next_in_group(bigint,text,timestamp with time zone,timestamp with time zone)',
    '_export_records(bigint[])',
    '_export_schedules(text[])',
    '_exported_jobs(bigint[],timestamp with time zone)',
    '_external_id_holder(bigint,text)',
    '_failed_dependency(bigint,text)',
    '_failed_runs(bigint,integer,text)',
    '_failover_is_checked()',
    '_failure_hook(bigint,integer)',
    '_failure_of(bigint,bigint)',
    '_failure_threshold()',
    '_filter_direction(jsonb)',
    '_filter_ids(jsonb)',
    '_filter_run_time(jsonb)',
    '_filter_sources(jsonb)',
    '_find_queue(text)',
    '_find_schedule(text)',
    '_finish_jobs(job[],text,bigint[],jsonb[])',
    '_finish_release()',
    '_fire(schedule,timestamp with time zone,integer)',
    '_fire_due_schedules(integer,bigint)',
    '_fire_schedule(schedule,timestamp with time zone,integer)',
    '_fire_schedules(integer,bigint)',
    '_first_bit(bigint,integer)',
    '_first_due_at(queue,timestamp with time zone)',
    '_first_in_groups(queue,text[],timestamp with time zone,timestamp with time zone)',
    '_first_job_is_locked(bigint,text,timestamp with time zone,timestamp with time zone)',
    '_first_jobs(bigint,timestamp with time zone,timestamp with time zone,bigint)',
    '_first_lane(bigint)',
    '_first_signal(bigint,text[])',
    '_fits(jsonb,integer)',
    '_fixed_interval(interval)',
    '_fixed_interval_or_inf(interval)',
    '_flag_linked(bigint[])',
    '_flag_links_on_replica()',
    '_flag_queue_side_rows(bigint)',
    '_flag_side_rows(bigint[])',
    '_flush_wal()',
    '_follow_up_findings()',
    '_follow_up_option_names()',
    '_follow_up_request(jsonb)',
    '_forget(bigint[])',
    '_forget_lost_jobs()',
    '_forget_old_declarations(timestamp with time zone)',
    '_forward_external_ids(bigint,bigint)',
    '_forward_side_rows(bigint,bigint,boolean)',
    '_forward_steps(bigint,bigint,integer)',
    '_free_keys(loose_end[],boolean)',
    '_free_places(queue,text)',
    '_free_slots(queue,text)',
    '_function_findings()',
    '_function_hashes()',
    '_give_key(bigint,text,bigint,timestamp with time zone,interval)',
    '_give_keys(bigint,bigint[],text[],bigint[],bigint[])',
    '_give_up(bigint[])',
    '_granted_privileges()',
    '_group_backlog(bigint,text,integer,timestamp with time zone,timestamp with time zone)',
    '_group_can_start(queue,text,timestamp with time zone)',
    '_group_findings()',
    '_group_is_blocked(bigint,text)',
    '_group_is_due(bigint,text,bigint,timestamp with time zone,timestamp with time zone)',
    '_group_key(bigint,text)',
    '_group_limits(queue,text,timestamp with time zone)',
    '_group_limits_lock_key(bigint)',
    '_group_limits_swept_until()',
    '_group_lock_key(bigint,text)',
    '_group_size(bigint,text,bigint,timestamp with time zone,timestamp with time zone)',
    '_group_stall(queue,timestamp with time zone)',
    '_groups_below(bigint,integer,bigint,text,integer,timestamp with time zone,timestamp with '
    'time zone)',
    '_handle_failover()',
    '_has_begun(bigint)',
    '_has_done_day(timestamp with time zone)',
    '_has_given_retry_limit(bigint)',
    '_has_group_limits(bigint)',
    '_has_initial_state(jsonb)',
    '_has_jobs()',
    '_has_other_privileges(oid)',
    '_has_outlasted_children(bigint)',
    '_has_parked_jobs(bigint,text)',
    '_has_pending_link_flags()',
    '_has_queued_jobs(bigint,text,timestamp with time zone)',
    '_has_recent_claims(queue,timestamp with time zone,timestamp with time zone)',
    '_has_retry_formula(double precision)',
    '_has_side_options(jsonb)',
    '_has_side_rows(job)',
    '_has_started(bigint)',
    '_has_unknown_task(bigint,bigint,text,timestamp with time zone,timestamp with time zone)',
    '_has_unmet_deps(bigint,text)',
    '_head_is_behind()',
    '_head_is_stalled(bigint,timestamp with time zone)',
    '_held_up(job)',
    '_history_findings()',
    '_history_row(job,text,jsonb,timestamp with time zone)',
    '_hold_back(bigint[])',
    '_hold_group(queue,text,integer)',
    '_holder_lookahead()',
    '_id_as_number(jsonb)',
    '_idle_key(bigint)',
    '_idle_lock_key(bigint)',
    '_ids_to_lock(bigint[],boolean)',
    '_import_committed()',
    '_import_expired_leases()',
    '_import_external_ids()',
    '_import_groups(bigint[])',
    '_import_keys()',
    '_import_lines_read()',
    '_import_live_jobs(bigint[])',
    '_import_lock_key(bigint)',
    '_import_queues()',
    '_import_schedules(jsonb)',
    '_imported_id(bigint,text)',
    '_imported_job(jsonb,bigint)',
    '_in_id_order(bigint[])',
    '_in_turn(bigint[],tid[],boolean)',
    '_index_findings()',
    '_index_repair(text,text,text,text)',
    '_inherit_delay(job,interval,timestamp with time zone)',
    '_input_index(bigint,bigint[],integer[])',
    '_insert_batch(queue,job_request,jsonb[],integer[],interval[],timestamp with time '
    'zone[],jsonb[],text[])',
    '_insert_job(queue,job_request)',
    '_insert_job_with_options(queue,job_request)',
    '_insert_jobs(queue,jsonb[],integer[],interval[],timestamp with time '
    'zone[],jsonb[],text[],integer,interval,interval,text,double '
    'precision,interval,interval,numrange)',
    '_insert_new_batch(queue,job_request,jsonb[],integer[],interval[],timestamp with time '
    'zone[],jsonb[],text[])',
    '_insert_new_job(queue,job_request,bigint)',
    '_insert_plain_batch(queue,jsonb[])',
    '_insert_restored_job(done_job)',
    '_insert_step(bigint,boolean,text,jsonb,text,timestamp with time zone)',
    '_installation_findings()',
    '_interface()',
    '_interleave_groups(queue,text[],integer,timestamp with time zone,timestamp with time zone)',
    '_is_ascending(bigint[])',
    '_is_dead_letter(jsonb)',
    '_is_declared_shared()',
    '_is_due_by_wait(timestamp with time zone,timestamp with time zone,timestamp with time '
    'zone)',
    '_is_due_soon(timestamp with time zone,timestamp with time zone)',
    '_is_held_back(queue,text)',
    '_is_in_sorted(bigint,bigint[])',
    '_is_in_wait(bigint)',
    '_is_letter_link(boolean,text)',
    '_is_number_between(jsonb,numeric,numeric,boolean)',
    '_is_outbox_job(integer,jsonb)',
    '_is_own_function(text)',
    '_is_parked(smallint)',
    '_is_paused(bigint,boolean)',
    '_is_plain_follow_up(jsonb)',
    '_is_postponed(bigint,text,timestamp with time zone,bigint)',
    '_is_queue_pattern(text)',
    '_is_read_committed()',
    '_is_same_application(schedule_declaration,text,text[])',
    '_is_small_json(jsonb)',
    '_is_stop_announced(bigint,bigint)',
    '_is_subscriber()',
    '_is_superseded(bigint)',
    '_is_unlogged()',
    '_is_valid_batch(bigint[],bigint[])',
    '_is_valid_content(jsonb,jsonb,integer)',
    '_is_valid_duration(interval)',
    '_is_valid_external_id(jsonb)',
    '_is_valid_headers(jsonb,integer)',
    '_is_valid_job(jsonb,jsonb,integer,interval,timestamp with time zone,integer,timestamp with'
    ' time zone)',
    '_is_valid_key(text)',
    '_is_valid_position(integer,interval,timestamp with time zone,timestamp with time zone)',
    '_is_valid_priority(integer)',
    '_is_valid_retry_for(interval)',
    '_is_valid_run_at(timestamp with time zone,timestamp with time zone)',
    '_job_bytes(bigint)',
    '_job_digest(bigint,timestamp with time zone,text,timestamp with time zone,jsonb,jsonb)',
    '_job_findings()',
    '_job_of_dead(dead_job)',
    '_job_of_done(done_job)',
    '_job_of_letter(bigint)',
    '_job_option_names()',
    '_job_settings(queue,jsonb)',
    '_job_state(bigint)',
    '_job_timeout(job,bigint,interval)',
    '_job_updates()',
    '_jobs_checked_past_head()',
    '_jobs_with_external_id(text)',
    '_jobs_within_budget(text,bigint[])',
    '_jobs_within_bytes(text,integer,bigint)',
    '_json_bytes(jsonb)',
    '_json_digest(jsonb)',
    '_json_field(text,jsonb)',
    '_judge(bigint[])',
    '_judge_groups(queue,text[])',
    '_keep(job[],text,bigint[],jsonb[])',
    '_keep_house(bigint)',
    '_keep_key_until(bigint,timestamp with time zone)',
    '_keep_links_for_replay(bigint[],bigint[])',
    '_keeps_position(job,job_request,timestamp with time zone)',
    '_kept_by_replacement(job,queue,job_request,timestamp with time zone)',
    '_kept_lane(bigint)',
    '_key_cursor_id(bigint)',
    '_key_holders(text,bigint[])',
    '_key_row(bigint,text)',
    '_lane_has_side_rows(lane)',
    '_lane_id(bigint,integer)',
    '_lane_key(bigint)',
    '_lane_lock_key(bigint)',
    '_lane_sample_size()',
    '_lane_sweep_is_due(mark,timestamp with time zone)',
    '_lapsed(bigint,timestamp with time zone,bigint,integer)',
    '_last_lane(bigint)',
    '_last_replacement(bigint,text)',
    '_latest_tick(bigint[],interval,text,timestamp with time zone,timestamp with time zone)',
    '_lease_end(job)',
    '_let_go(bigint[])',
    '_let_in(queue,text,boolean,boolean)',
    '_letter_of(bigint)',
    '_letter_options(jsonb)',
    '_letter_payload(job,text,text,timestamp with time zone)',
    '_letter_settings(jsonb,queue)',
    '_like_pattern(text)',
    '_limit_lock_key(bigint)',
    '_limited_until(queue)',
    '_limits_lock_key_0003(bigint)',
    '_line_up(queue,integer)',
    '_link(bigint[],bigint,bigint[],text,job)',
    '_link_committed()',
    '_link_dead_letter(bigint,bigint,text)',
    '_link_key()',
    '_link_lock_key()',
    '_link_new_jobs(bigint[],bigint,bigint[],text,job)',
    '_link_request(bigint[],job_request,job)',
    '_linked_children(bigint,bigint,integer,integer)',
    '_linked_parent(bigint)',
    '_listing_hint(jsonb)',
    '_live_dead_or_gone(bigint)',
    '_live_state(job,timestamp with time zone)',
    '_lock_batch(bigint[],bigint[])',
    '_lock_dead_jobs(bigint[],text,integer)',
    '_lock_dead_members(bigint[])',
    '_lock_dead_trees(bigint[])',
    '_lock_for_move(bigint[])',
    '_lock_group_batch(queue,text,timestamp with time zone,integer)',
    '_lock_in_order(bigint[],bigint[])',
    '_lock_is_free(bigint)',
    '_lock_is_shareable(bigint)',
    '_lock_jobs(bigint[],boolean)',
    '_lock_jobs_to_recover(bigint,mark,integer,integer,timestamp with time zone)',
    '_lock_limit_usage(queue)',
    '_lock_limits(text,boolean,boolean)',
    '_lock_oldest_dead_jobs(text,integer,bigint[])',
    '_lock_queue_table(boolean)',
    '_locks_left()',
    '_long_running_jobs(bigint,timestamp with time zone)',
    '_longest_duration()',
    '_longest_retry_delay(double precision)',
    '_look_again(loose_end[])',
    '_look_ahead(bigint,integer)',
    '_loose_end(bigint,bigint,text,text,boolean)',
    '_lost(bigint,text)',
    '_lost_or_gone(bigint)',
    '_lowest_sufficient(double precision,text,double precision,double precision,double '
    'precision,double precision,double precision,double precision,double precision)',
    '_maintain_for_claim(bigint)',
    '_maintain_queue(bigint)',
    '_maintenance_failed_at(bigint)',
    '_maintenance_interval()',
    '_maintenance_is_due(bigint,timestamp with time zone)',
    '_maintenance_is_unfinished(bigint)',
    '_make_days(bigint)',
    '_make_due(timestamp with time zone,timestamp with time zone,timestamp with time zone)',
    '_mark_later(bigint)',
    '_mark_linked(bigint[])',
    '_matching_jobs(jsonb,bigint,integer)',
    '_max_bytes()',
    '_max_crashes_error(bigint)',
    '_max_drained_lanes()',
    '_max_expired_run()',
    '_max_follow_up_bytes()',
    '_max_groups_per_scan()',
    '_max_integer()',
    '_max_retry_delay(interval,interval,queue)',
    '_max_tasks()',
    '_max_tested_buckets()',
    '_may_be_suspect(text)',
    '_may_have_substate(job,timestamp with time zone)',
    '_mend_links(integer)',
    '_merge_queue_settings(queue,integer,interval,text,double precision,interval,interval,numra'
    'nge,interval,interval,interval,text,text,integer,integer,interval,integer,text,boolean,int'
    'eger,text[])',
    '_misfire_window(text,interval)',
    '_missing_follow_up_queues(integer)',
    '_move_group_cursor(bigint,bigint,text)',
    '_move_to_dead(bigint[],text,text[],bigint[])',
    '_must_wait(bigint,text)',
    '_named_zone(text)',
    '_need_read_committed(text)',
    '_needs_evaluation(boolean,bigint)',
    '_new_declaration(text,jsonb[],text[])',
    '_new_run_time(timestamp with time zone,interval)',
    '_next_claim(queue)',
    '_next_due(queue)',
    '_next_in_groups(queue,text[],integer[],timestamp with time zone,timestamp with time '
    'zone,integer)',
    '_next_job_id()',
    '_next_maintenance_at(bigint)',
    '_next_queues(bigint,bigint)',
    '_next_run(bigint[],text,timestamp with time zone)',
    '_next_tick(bigint[],interval,text,timestamp with time zone)',
    '_next_time(bigint[],timestamp without time zone)',
    '_next_token(bigint,bigint)',
    '_next_within_limits(queue,text[],integer[],timestamp with time zone,timestamp with time '
    'zone)',
    '_no_idle_consumer(bigint)',
    '_no_job()',
    '_no_open_producer(bigint)',
    '_nobody_waits(bigint)',
    '_note_custom_lease(interval,bigint,text,timestamp with time zone)',
    '_nothing_to_sweep(bigint,timestamp with time zone)',
    '_notify_if_idle(bigint)',
    '_notify_job_queues(bigint[])',
    '_notify_of_jobs(bigint,boolean,boolean)',
    '_notify_queue_change(queue,boolean)',
    '_notify_running(bigint[])',
    '_now()',
    '_obtain_external_id(bigint,text,bigint[])',
    '_old_xid_age(timestamp with time zone)',
    '_oldest_orphans(text,integer)',
    '_open_claim_budget()',
    '_open_waits(bigint)',
    '_option_keys()',
    '_order_candidates(bigint[],tid[],boolean)',
    '_ours(xid)',
    '_outbox_arguments(jsonb)',
    '_outbox_attempts()',
    '_outbox_request(jsonb,jsonb,jsonb)',
    '_outdated_versions(bigint[])',
    '_oversized_results(bigint[],jsonb[])',
    '_own_keep_dead(bigint,integer)',
    '_own_objects()',
    '_own_run_at(job)',
    '_page_of_jobs(jsonb,bigint,integer)',
    '_park_dependents(bigint[])',
    '_park_group_backlog(queue,integer)',
    '_park_group_jobs(queue,text,bigint[],integer,timestamp with time zone,timestamp with time '
    'zone)',
    '_parse_cron(text)',
    '_parse_cron_field(text,integer)',
    '_pass_key(bigint,text,bigint)',
    '_pause_end(bigint)',
    '_payload_bytes(jsonb,jsonb)',
    '_pending_cancellations(bigint)',
    '_pending_link_flags()',
    '_pending_wait(bigint,timestamp with time zone,timestamp with time zone)',
    '_pick(anyarray,bigint[])',
    '_pick_up(bigint,integer)',
    '_plain_jobs_within_bytes(bigint,integer)',
    '_policy(queue,text,interval,text,text)',
    '_policy_frees_key_on_claim(text)',
    '_policy_serializes(text)',
    '_poll_queues(text[],boolean)',
    '_postpone_suspects(bigint,integer,integer)',
    '_prepare_claim(text,text,integer,interval,bigint)',
    '_prepare_first_registration()',
    '_prepare_request(queue,job_request)',
    '_priority_of(bigint)',
    '_privilege_findings()',
    '_producer_clock(bigint)',
    '_producer_horizon(bigint,timestamp with time zone)',
    '_prune_schedule(text,timestamp with time zone)',
    '_publish_each(queue[],job_request)',
    '_purge_by_own_retention(bigint,integer)',
    '_purge_by_queue_retention(bigint,timestamp with time zone,integer)',
    '_purge_dead_jobs(queue,integer)',
    '_purge_dead_range(bigint,timestamp with time zone,timestamp with time zone,integer)',
    '_queue_findings()',
    '_queue_ids(text)',
    '_queue_lanes(bigint,timestamp with time zone)',
    '_queue_of(bigint)',
    '_queue_of_job(bigint)',
    '_queue_option_names()',
    '_queue_run_limit(bigint)',
    '_queue_tail(bigint,timestamp with time zone)',
    '_queues_to_sweep()',
    '_read_dead_letter(bigint)',
    '_reader_findings()',
    '_readmit(queue,jsonb,jsonb,text)',
    '_ready_in_lane(queue,bigint,bigint,timestamp with time zone)',
    '_ready_jobs(bigint,integer,timestamp with time zone)',
    '_recent_outcomes(bigint,integer,timestamp with time zone)',
    '_recheck_dead_jobs(bigint,timestamp with time zone,integer)',
    '_recheck_groups(bigint,text[])',
    '_reconfigure_batch(jsonb,bigint[],boolean)',
    '_reconfigured_letter(jsonb)',
    '_record_crashes(bigint[])',
    '_record_deadline(bigint,bigint,interval,timestamp with time zone)',
    '_record_declaration(schedule_declaration,text[],boolean,boolean,bytea,timestamp with time '
    'zone)',
    '_record_errors(bigint[],text[])',
    '_record_expiry_check(bigint,timestamp with time zone)',
    '_record_failed_attempts(bigint[],integer[],bigint[],text[],timestamp with time zone)',
    '_record_failed_unpark(bigint,bigint)',
    '_record_failover_check(bigint)',
    '_record_fields(text)',
    '_record_follow_up(bigint,bigint,text,bigint)',
    '_record_group_limit_sweep(timestamp with time zone)',
    '_record_link_outcome(bigint[],text,jsonb[],text[])',
    '_record_maintenance_failure(bigint,timestamp with time zone)',
    '_record_moved_jobs(bigint[],integer)',
    '_record_passed_producers(bigint,timestamp with time zone,timestamp with time zone)',
    '_record_progress(bigint)',
    '_record_replacement(bigint,bigint,text)',
    '_record_reported_failures(bigint[])',
    '_record_side_row_sweep(timestamp with time zone)',
    '_record_start(bigint,bigint,timestamp with time zone)',
    '_record_stopped_attempts(bigint[])',
    '_record_suspects(bigint[])',
    '_record_sweep(boolean)',
    '_record_unfinished_maintenance(bigint)',
    '_record_unknown_task(bigint,bigint)',
    '_recover_late_jobs(bigint,integer)',
    '_redrive_jobs(bigint[],boolean)',
    '_redrive_obstacle(bigint)',
    '_redrive_with_dependents(text,jsonb,bigint[],boolean)',
    '_reenter_job(job,text,timestamp with time zone,interval)',
    '_register_job_lanes(bigint[])',
    '_register_producer(bigint)',
    '_registered_lanes()',
    '_reinsert_parents(job[])',
    '_reject_follow_up_queue(text)',
    '_reject_remote_topic(text)',
    '_rejoin_absent_parent(bigint[],bigint)',
    '_release_keys(loose_end[],boolean)',
    '_release_keys_and_slots(loose_end[],boolean)',
    '_release_suspects(bigint[],text)',
    '_release_to_wait(bigint,bigint,timestamp with time zone)',
    '_released_failures(bigint)',
    '_remove_drained_lanes(bigint,integer)',
    '_remove_jobs(bigint,boolean)',
    '_renew_budget(text)',
    '_renewable_rows(integer)',
    '_reopen(bigint[])',
    '_repair()',
    '_repair_job_links(bigint[],integer)',
    '_repair_links(integer)',
    '_replace_job(job,queue,job_request)',
    '_replacement_committed()',
    '_replacement_timing(job_request,interval)',
    '_replaces(text)',
    '_replayed_id(bigint)',
    '_report(bigint[],text,jsonb[],text[])',
    '_request_may_wait(job_request)',
    '_requeue_parents(job[])',
    '_requeue_swept_jobs(bigint,bigint[],bigint[],bigint[],text[])',
    '_require_group_key(text)',
    '_require_live_jobs(bigint[])',
    '_require_read_committed(text)',
    '_required_privileges()',
    '_reschedule_batch(jsonb,bigint[],boolean,timestamp with time zone)',
    '_reserve_external_id(bigint,text)',
    '_reserve_key(bigint,text,boolean,boolean)',
    '_reserve_keys(bigint,text[],boolean,boolean)',
    '_reserve_outbox_keys(queue,jsonb[])',
    '_reset_queue_settings(queue,text[])',
    '_reset_side_rows(bigint[],boolean)',
    '_reset_steps(job)',
    '_resolve_dedup(queue,text,boolean,boolean)',
    '_resolve_key(queue,text,boolean,boolean)',
    '_resolve_request(queue,job_request)',
    '_restore_lanes()',
    '_restore_links(bigint[])',
    '_restore_queue_lanes(bigint)',
    '_retry_error(bigint,timestamp with time zone,text)',
    '_retry_findings(bigint[])',
    '_retry_for_option(jsonb)',
    '_retry_formula(double precision,double precision)',
    '_retry_settings(jsonb,interval,integer,text,double precision,interval,interval,numrange)',
    '_retry_unparks(bigint,integer)',
    '_retry_window_findings()',
    '_revive(bigint[])',
    '_revoke_reads(regrole,text,text[])',
    '_role_capabilities()',
    '_rollout_period()',
    '_rotate_candidates(queue,integer,boolean,boolean)',
    '_rotate_groups(queue,bigint,integer,text[],timestamp with time zone,timestamp with time '
    'zone)',
    '_round_robin_candidates(queue,integer,boolean)',
    '_routes(text)',
    '_routines()',
    '_run_maintenance(bigint,boolean,boolean)',
    '_run_maintenance_steps(bigint,boolean,boolean)',
    '_run_of_group(queue,text,timestamp with time zone,integer)',
    '_run_time(timestamp with time zone,interval,timestamp with time zone)',
    '_running_jobs(bigint,integer,timestamp with time zone,timestamp with time zone)',
    '_sample_queues()',
    '_scan_candidates(queue,integer,boolean,integer)',
    '_scan_dead_letters(bigint,integer)',
    '_scan_in_order(queue,integer,boolean,integer,boolean)',
    '_scan_jobs(jsonb,bigint[],bigint,integer,text[])',
    '_scan_lanes(queue,integer,boolean,integer,boolean)',
    '_scan_round_robin(queue,integer,boolean,boolean)',
    '_scan_substates(bigint[],integer,boolean)',
    '_schedule_dead_purges(bigint[])',
    '_schedule_edited()',
    '_schedule_findings()',
    '_schedule_from_json(jsonb)',
    '_schedule_retries(bigint[],integer[],bigint[],text[],interval[],timestamp with time zone)',
    '_schedules_to_declare(schedule_declaration,jsonb[],boolean,text[])',
    '_schema_comment()',
    '_schema_functions()',
    '_schema_relations()',
    '_search_payload_index(text,jsonb,integer)',
    '_search_state_index(jsonb,integer)',
    '_seconds(double precision)',
    '_seek_places(queue,bigint)',
    '_seen_alive(bigint[])',
    '_select_for_round(queue,integer,boolean,boolean,integer,boolean)',
    '_select_grouped(queue,integer,boolean,boolean,integer,boolean)',
    '_select_queues_to_sweep(integer)',
    '_serves_queue(text[],text)',
    '_set_budget(jsonb)',
    '_set_deferred_link_flags(bigint[])',
    '_set_deferred_maintenance(boolean)',
    '_set_import_lines_read(bigint)',
    '_set_initial_state(bigint[],jsonb)',
    '_set_keep_done(bigint[],bigint[],interval[],text[])',
    '_set_locks_left(integer)',
    '_set_next_maintenance(bigint,double precision)',
    '_set_queue_options(bigint,jsonb,text[])',
    '_set_registered_lanes(text)',
    '_set_run_time(job,timestamp with time zone)',
    '_set_started(bigint,boolean)',
    '_set_suspect_threshold(integer)',
    '_set_sweep_position(bigint,boolean)',
    '_set_tree_node(text)',
    '_setting_hint(text)',
    '_setting_name(text)',
    '_settings(queue,integer,interval,text,double precision,interval,interval,numrange,interval'
    ',interval,interval,text,text,integer,integer,interval,integer,text,boolean,integer,text[])',
    '_settle_before_claim(bigint[],bigint[],text[],jsonb[],text[],interval[],boolean[],jsonb[],'
    'interval[])',
    '_settle_mixed(bigint[],bigint[],text[],jsonb[],text[],interval[],boolean[],jsonb[])',
    '_settled(bigint,timestamp with time zone)',
    '_sharing_declaration()',
    '_side_rows_are_swept(timestamp with time zone)',
    '_side_rows_flag(jsonb)',
    '_skip_stored_jobs()',
    '_skipping_schedules(timestamp with time zone)',
    '_slice_size()',
    '_slot(timestamp with time zone)',
    '_slot_holders(bigint,text,timestamp with time zone)',
    '_slot_item(bigint,text)',
    '_slot_key(bigint,timestamp with time zone)',
    '_snapshot_findings()',
    '_sort_batch(bigint[])',
    '_spend_budget(text,bigint,bigint)',
    '_spend_bytes(jsonb,jsonb)',
    '_spend_locks(integer)',
    '_spread_clock(timestamp with time zone,integer)',
    '_stall_findings()',
    '_stands_still(bigint,timestamp with time zone)',
    '_start_custom_lease(interval,bigint,bigint,timestamp with time zone)',
    '_start_dead_retention(bigint[])',
    '_start_deadline(bigint,bigint,interval,timestamp with time zone)',
    '_start_epoch(bigint,bigint)',
    '_start_follow_up(job,text,text,bigint)',
    '_start_of_done(done_job)',
    '_state(bigint)',
    '_state_names()',
    '_step_failure_value(step_failure)',
    '_steps_digest(bigint)',
    '_still_matching(jsonb,bigint[])',
    '_storage_classes(boolean)',
    '_storage_findings()',
    '_store_failure_hook(bigint[],jsonb)',
    '_store_job_options(bigint[],jsonb)',
    '_store_keep_dead(bigint[],interval)',
    '_store_run_limit(bigint[],interval)',
    '_store_side_options(bigint[],jsonb)',
    '_stored_by_task(bigint,text,integer)',
    '_stored_job(bigint,timestamp with time zone)',
    '_subscribers(text)',
    '_substate(bigint,timestamp with time zone)',
    '_substate_names()',
    '_subtree_ids(bigint[])',
    '_successor(bigint)',
    '_sum_of_delays(text,double precision,double precision,double precision,double precision)',
    '_supersede(bigint)',
    '_surplus(bigint[],integer)',
    '_suspect_delay(interval)',
    '_suspect_threshold()',
    '_suspend_job(bigint)',
    '_sweep_attempt_starts(integer)',
    '_sweep_batch(bigint,integer)',
    '_sweep_bounds(bigint,timestamp with time zone)',
    '_sweep_crash_counts(integer)',
    '_sweep_dropped_queue(bigint,integer)',
    '_sweep_errors(integer)',
    '_sweep_external_ids(integer)',
    '_sweep_failure_hooks(integer)',
    '_sweep_follow_ups(integer)',
    '_sweep_group_limits(integer)',
    '_sweep_history()',
    '_sweep_is_done(bigint,double precision)',
    '_sweep_job_retentions(integer)',
    '_sweep_keys(bigint,integer,boolean)',
    '_sweep_lane(bigint,integer,boolean)',
    '_sweep_lanes(bigint,integer,boolean)',
    '_sweep_locks_tried()',
    '_sweep_position()',
    '_sweep_queue(bigint,integer,boolean)',
    '_sweep_queues(bigint[],integer)',
    '_sweep_retry_states(integer)',
    '_sweep_run_limits(integer)',
    '_sweep_second(double precision)',
    '_sweep_side_rows(integer)',
    '_sweep_step_failures(integer)',
    '_sweep_steps(integer)',
    '_sweep_stopping_leases(integer)',
    '_sweep_suspects(integer)',
    '_sweep_whole_queue(bigint,integer)',
    '_sync_access_grants()',
    '_tail(bigint,timestamp with time zone)',
    '_take_death_counts(text)',
    '_take_dedup_key(queue,job_request)',
    '_take_free_key(bigint,text)',
    '_take_job_keys(queue,job_request)',
    '_take_key(bigint,text,boolean,boolean)',
    '_take_keys(bigint,text[],boolean,boolean)',
    '_take_new_external_id(bigint,text)',
    '_task_of(job,boolean)',
    '_tended(bigint)',
    '_throttle_key(bigint)',
    '_throttled(queue)',
    '_tick_after_change(schedule,schedule,timestamp with time zone)',
    '_tick_headers(jsonb,text,timestamp with time zone)',
    '_tie_up(loose_end[],boolean)',
    '_time_bucket(timestamp with time zone)',
    '_time_to_resume(job,timestamp with time zone)',
    '_timeline()',
    '_to_record(text,text,jsonb)',
    '_tombstone()',
    '_too_large(bigint[],jsonb[])',
    '_tracked_task(jsonb)',
    '_transfer_key(bigint,text,bigint)',
    '_tree_node()',
    '_tree_nodes(jsonb,integer,integer)',
    '_trim_to_bytes(tid[],bigint)',
    '_try_lock_in_order(tid[],tid[],integer,timestamp with time zone)',
    '_try_lock_jobs(bigint[])',
    '_try_lock_queue_table()',
    '_try_lock_ready(tid[],integer,timestamp with time zone)',
    '_try_share_limits(bigint)',
    '_try_sweep_lock(bigint,double precision)',
    '_turn_holds_slot()',
    '_turn_parked_dependency()',
    '_turn_parked_group()',
    '_turn_queued()',
    '_turn_unparked()',
    '_unambiguous_pattern(text,integer)',
    '_unblock_dead_jobs(bigint,integer)',
    '_undo_wait_times(job[],timestamp with time zone)',
    '_unlink(job[],text,bigint[],jsonb[])',
    '_unmarked()',
    '_unpark_batch()',
    '_unpark_deferred_dependents(bigint,integer)',
    '_unpark_dependents(bigint[])',
    '_unpark_failed_in(bigint,bigint)',
    '_unpark_for_claim(bigint)',
    '_unpark_group_jobs(loose_end[])',
    '_unpark_waiting_jobs(bigint[],bigint[],integer)',
    '_unrecorded_capabilities()',
    '_unwrap_dead_letter(bigint,bigint[])',
    '_utc_offset_change(text,timestamp with time zone,timestamp with time zone)',
    '_version_timeout(bigint)',
    '_wait(text,bigint,bigint,text,text[],interval,timestamp with time zone,boolean,text[])',
    '_waiting_groups(bigint,timestamp with time zone)',
    '_waiting_parent_findings()',
    '_wake(bigint)',
    '_wake_groups(queue,text)',
    '_wake_job(bigint)',
    '_wake_postponed_jobs(bigint,text,timestamp with time zone)',
    '_wake_queues(bigint[])',
    '_wal_timeline()',
    '_walk(queue,integer,boolean,integer)',
    '_warn_of_capped_delay(queue,interval,interval)',
    '_warn_of_dead_letters(bigint)',
    '_warn_of_failed_dependency(bigint)',
    '_warn_of_follow_up_queue(text,text)',
    '_warn_of_months(text,interval,text)',
    '_warn_of_repeated_work(bigint[])',
    '_was_claimed(bigint)',
    '_was_claimed_since(queue,timestamp with time zone)',
    '_watermark(bigint)',
    '_whole_trees(bigint[])',
    '_withdraw(bigint)',
    '_within_lock_share(text,integer,integer)',
    '_without_causes(text)',
    '_without_keys(jsonb,text[])',
    '_without_obstacles(bigint[],bigint[])',
    '_worker_findings()',
    '_written_by_this_xact(xid)',
    '_yields_external_ids(bigint,bigint[])',
    'ack(bigint,bigint,jsonb)',
    'ack_and_keep(bigint,bigint,interval,jsonb)',
    'ack_many(bigint[],bigint[],jsonb[])',
    'alter_queue(text,integer,interval,text,double precision,interval,interval,numrange,interva'
    'l,interval,interval,text,text,integer,integer,interval,integer,text,boolean,integer,text[]'
    ',jsonb)',
    'announce_stop(bigint[],bigint[])',
    'begin_step(bigint,bigint)',
    'blocked_groups()',
    'cancel(bigint,boolean)',
    'cancel_tree(bigint)',
    'change_jobs(text,jsonb,text,integer,boolean,boolean)',
    'child_counts(bigint[])',
    'child_results(bigint)',
    'claim(text,text,integer,interval)',
    'claim_delay_ms(text,integer)',
    'claim_group(text,text,integer,interval)',
    'count_dead_by_error(text,integer)',
    'count_dead_letters(text,integer)',
    'count_jobs(text,text)',
    'count_matching(jsonb,integer)',
    'count_matching_by_error(jsonb,integer)',
    'count_retrying_by_error(jsonb,integer)',
    'count_substates(text,integer)',
    'crashing_jobs()',
    'create_queue(text,integer,interval,text,double precision,interval,interval,numrange,interv'
    'al,interval,interval,text,text,integer,integer,interval,integer,text,boolean,integer,jsonb'
    ')',
    'dead_letter(bigint,bigint,text)',
    'dead_letter_job(bigint,text)',
    'dead_letter_many(bigint[],bigint[],text[])',
    'declare_schedules(text,jsonb[],text[],boolean,boolean)',
    'deliver_outbox(text,jsonb[],interval)',
    'discard_dead(bigint[],text,integer)',
    'discard_done(bigint)',
    'doctor()',
    'drop_queue(text,boolean)',
    'enqueue(text,jsonb,integer,interval,timestamp with time '
    'zone,integer,interval,interval,text,double precision,interval,interval,numrange,text,text,'
    'text,interval,interval,bigint,bigint[],text,jsonb,jsonb)',
    'enqueue_many(text,jsonb[],integer[],interval[],timestamp with time '
    'zone[],jsonb[],integer,interval,interval,text,double precision,interval,interval,numrange,'
    'text[],text[],text,interval,interval,bigint,bigint[],text,jsonb)',
    'enqueue_outbox(text,text,jsonb,jsonb,jsonb)',
    'enqueue_tree(jsonb,integer,integer)',
    'estimate_jobs(boolean)',
    'explain_job(bigint)',
    'explain_signal(bigint,text)',
    'export_jobs(text[],jsonb)',
    'fail_step(bigint,bigint,text,integer,text,text,jsonb,text)',
    'find_jobs(jsonb,bigint,integer)',
    'get_external_ids(bigint)',
    'get_job(bigint)',
    'get_job_by_external_id(text,text)',
    'get_job_errors(bigint)',
    'get_job_options(bigint)',
    'get_keep_dead(bigint)',
    'get_progress(bigint)',
    'get_result(bigint)',
    'get_retry_state(bigint)',
    'get_started_at(bigint)',
    'get_step_failures(bigint)',
    'get_steps(bigint)',
    'get_waits(bigint)',
    'grant_access(name,text)',
    'heartbeat(bigint,bigint,interval,jsonb)',
    'heartbeat_many(bigint[],bigint[],interval[],jsonb[])',
    'import_jobs(text[],jsonb)',
    'job_links(bigint,integer)',
    'job_moved_to(bigint)',
    'largest_groups(text,integer,integer)',
    'list_jobs(text,text,text,jsonb,bigint,integer)',
    'list_workers(text)',
    'min_client_version()',
    'next_run_at(text)',
    'next_runs(text,interval,text,integer,timestamp with time zone)',
    'pause_children(bigint)',
    'pause_group(text,text,timestamp with time zone,interval)',
    'pause_queue(text)',
    'pause_queue_until(text,timestamp with time zone,interval)',
    'pause_schedule(text)',
    'poll_queues(text[])',
    'poll_queues_expecting_commits(text[])',
    'pop(text,integer)',
    'promote(bigint)',
    'publish(text,jsonb,integer,interval,timestamp with time '
    'zone,text,jsonb,text,text,interval,interval,interval,boolean,jsonb)',
    'purge_queue(text)',
    'queue_metrics()',
    'queue_series(text,interval,interval)',
    'queue_stats(text,integer)',
    'raise_epoch(bigint)',
    'redrive(bigint[],text,integer,boolean)',
    'redrive_queue(text,integer,boolean)',
    'release(bigint,bigint,interval)',
    'release_dedup_key(text,text)',
    'release_many(bigint[],bigint[],interval[])',
    'reopen_step(bigint,text)',
    'repair()',
    'report_worker(text,text[],text,bigint,text,bigint,text,integer,integer,jsonb,text,boolean,'
    'interval,jsonb)',
    'reprioritize(bigint,integer)',
    'require_lease(bigint,bigint)',
    'rerun_for_children(bigint,bigint,bigint,bigint[])',
    'reschedule(bigint,timestamp with time zone,interval)',
    'reserve_sweep(interval)',
    'restart_attempts(bigint,bigint)',
    'restore_job(bigint)',
    'resume(bigint)',
    'resume_children(bigint)',
    'resume_group(text,text)',
    'resume_queue(text)',
    'resume_schedule(text)',
    'retry(bigint,bigint,text,interval)',
    'retry_many(bigint[],bigint[],text[],interval[])',
    'retry_window(text)',
    'revoke_access(name,text)',
    'run_schedule(text)',
    'save_retry_state(bigint,bigint,integer,jsonb,text)',
    'save_step(bigint,bigint,text,jsonb)',
    'schedule(text,text,text,interval,jsonb,text,text,interval,text,integer,integer,interval,in'
    'terval,text,double precision,interval,interval,numrange,text,text,jsonb,jsonb)',
    'schema_version()',
    'set_group_limits(text,text,integer,integer,interval)',
    'set_remote_subscriptions(integer,text[])',
    'set_shard(integer)',
    'set_storage(text)',
    'settle_and_claim(text[],text,integer,bigint[],bigint[],text[],jsonb[],text[],interval[],bo'
    'olean[],integer[],boolean[],bigint,interval,jsonb[],interval[],jsonb)',
    'shard_number()',
    'signal(bigint,text,jsonb)',
    'signal_by_external_id(text,text,text,jsonb)',
    'stall_metrics()',
    'subscribe(text,text)',
    'suspend(bigint)',
    'sweep(integer)',
    'sweep_queue(text,integer)',
    'task_stats(text,interval,integer)',
    'test_routing(text)',
    'unblock_group(text,text)',
    'unlimited()',
    'unschedule(text)',
    'unsubscribe(text,text)',
    'wait_begin(text)',
    'wait_end(text)',
    'wait_for(bigint,bigint,text,interval,text)',
    'wait_for_any(bigint,bigint,text,text[],interval,timestamp with time zone,jsonb)',
    'wait_for_children(bigint,bigint,text)']);
  return query select 'relation', unnest(array[
    'access_grant',
    'alembic_version',
    'all_jobs',
    'attempt_start',
    'claimed_job',
    'crash_count',
    'custom_lease',
    'dead_job',
    'dead_jobs',
    'dead_purge',
    'dead_scan',
    'death_count',
    'dedup',
    'dedup_keys',
    'done_job',
    'done_job_expiring',
    'done_job_forever',
    'done_job_legacy',
    'done_job_permanent',
    'done_jobs',
    'epoch',
    'failure_hook',
    'follow_up',
    'given_retry_limit',
    'group_cursor',
    'group_setting',
    'group_settings',
    'group_state',
    'group_sweep',
    'group_throttle',
    'import_id',
    'import_line',
    'job',
    'job_count',
    'job_error',
    'job_errors',
    'job_external_id',
    'job_id_seq',
    'job_link',
    'job_request',
    'job_retention',
    'job_step',
    'job_wait',
    'jobs',
    'lane',
    'last_sweep',
    'link',
    'loose_end',
    'lost_ids',
    'mark',
    'mark_seq_seq',
    'moved_jobs',
    'passed_over',
    'passed_producer',
    'postponed_job',
    'pruned_pause',
    'queue',
    'queue_id_seq',
    'queue_minute',
    'queue_option',
    'queue_options',
    'queue_pause',
    'queue_state',
    'queue_version_seq',
    'queues',
    'remote_subscription',
    'remote_subscriptions',
    'replacement',
    'replacement_seq_seq',
    'retry_state',
    'routine',
    'run_limit',
    'schedule',
    'schedule_declaration',
    'schedule_option',
    'schedule_options',
    'schedule_owner',
    'schedules',
    'starts_known_from',
    'step_failure',
    'stopping_lease',
    'subscription',
    'subscriptions',
    'substate_count',
    'suspect',
    'sweep_cursor',
    'task_minute',
    'task_state',
    'throttle',
    'throttle_seq_seq',
    'timeline',
    'worker_report',
    'workers']);
end
$$;

comment on function _own_objects() is 'Private: returns the signature of each function, and the name of each table, view, sequence and type, that this release or an earlier one installs.';

create or replace function _poll_queues(queues text[], expects_commits boolean)
returns table (ordinal bigint, queue text, due_in interval)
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
  expiring constant bigint[] := array(
    select distinct unnest(array[e.id,
      (select q.dead_letter_queue_id from queue q where q.id = e.id and q.current)])
    from (
      select _queue_of(j.lane_id) from job j
      where j.expires_at <= clock order by j.expires_at desc limit 100
    ) e (id));
  has_producer_of_all constant boolean :=
    case when expects_commits then not _lock_is_free(_lane_lock_key(_all_lanes())) end;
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
      (select min(least(oldest.run_at, case
           when not expects_commits then null
           -- The commit of an open producer may send no notification.
           when (has_producer_of_all or not _lock_is_free(_lane_lock_key(l.id)))
             and not _is_paused(q.id, q.paused)
           then clock + _commit_check_interval() end))
       from lane l
       left join _watermark(l.id) m on m.head <= clock
       left join lateral (
         select j.run_at
         from job j
         where j.lane_id = l.id
           and j.lane_id > 0
           and (j.run_at, j.id) >= (coalesce(m.tail, '-infinity'), coalesce(m.tail_id, 0))
         order by j.run_at, j.id
         limit 1
       ) oldest on true
       where l.id between _first_lane(q.id) and _last_lane(q.id)),
      (select s.due_at from schedule s
       where s.queue = q.name and s.due_at < 'infinity'
         and (not q.paused or _pause_end(q.id) < 'infinity')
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

comment on function _poll_queues(text[],boolean) is 'Private: finds the queues that match names or patterns, and when each next needs a claim.';

create or replace function _prepare_first_registration()
returns text
language plpgsql
volatile
set search_path from current
as $$
begin
  perform _handle_failover();
  return '';
end
$$;

comment on function _prepare_first_registration() is 'Private: checks for a failover in a session that has never registered as a producer, and returns an empty list of lanes in the form of _registered_lanes.';

create or replace function _reader_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language plpgsql
stable
set search_path from current
set enable_seqscan = on
set jit = off
as $$
declare
  namespace constant oid := to_regnamespace(quote_ident(current_schema()))::oid;
  observers constant oid[] := array(
    select r.grantee from _role_capabilities() r where r.capability in ('observer', 'admin'));
  tables constant oid[] := array(
    select r.id
    from _schema_relations() r
    cross join lateral (
      select from pg_attribute a where a.attrelid = r.id and a.attname = 'payload' offset 0
    ) payload
    where r.is_own);
  -- _installation_findings reports the functions that are open to PUBLIC.
  functions constant oid[] := array(
    select f.id
    from _schema_functions() f
    where case when f.is_own and f.name in ('export_jobs', 'find_jobs', 'get_job', 'list_jobs')
      then not has_function_privilege('public', f.id, 'execute') end);
begin
  return query
  with candidates (name, subject) as (
    select 'public'::name, 'PUBLIC'
    union all
    select r.rolname, format('role "%s"', r.rolname)
    from pg_roles r
    -- current_user is the owner. A superuser has the privileges of every role.
    where not starts_with(r.rolname, 'pg_')
      and not pg_has_role(r.oid, current_user, 'usage')
      and not exists (select from unnest(observers) o (id) where pg_has_role(r.oid, o.id, 'usage'))
  ),
  readers as materialized (
    select c.name, c.subject
    from candidates c
    where case when has_schema_privilege(c.name, namespace, 'usage') then
      exists (
        select from unnest(tables) t (id)
        where has_column_privilege(c.name, t.id, 'payload', 'select'))
      or exists (
        select from unnest(functions) f (id) where has_function_privilege(c.name, f.id, 'execute'))
    end
  )
  select 'info', 'reads without capability', r.subject,
    'it can read the payloads of all jobs without the capability observer',
    'If that is not intended, revoke its SELECT and EXECUTE privileges on the queue''s objects, '
      'the default privileges that grant them, and its membership in pg_read_all_data.'
  from readers r
  -- Every role has the privileges of PUBLIC.
  where r.name = 'public' or not exists (select from readers p where p.name = 'public')
  order by r.name
  limit 100;
end
$$;

comment on function _reader_findings() is 'Private: returns a finding of doctor for each role that can read payloads without the capability observer or admin.';

create or replace function _record_passed_producers(
  lane_id bigint,
  since timestamptz,
  until timestamptz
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
  width constant interval := interval '100 ms';
  earliest constant timestamptz := greatest(since, until - _max_tested_buckets() * width);
begin
  insert into passed_producer (lane_id, bucket, passed_at)
  select lane_id, b.bucket, _now()
  from generate_series(_time_bucket(until), earliest - width, -width) b (bucket)
  where case when _bucket_is_free(lane_id, b.bucket) then false
    else not exists (
      select from passed_producer p where p.lane_id = lane_id and p.bucket = b.bucket offset 0) end
  on conflict do nothing;
end
$$;

comment on function _record_passed_producers(bigint,timestamp with time zone,timestamp with time zone) is 'Private: records the open producers of a lane that registered between `since` and `until`. The caller has moved the head to `until` or beyond.';

create or replace function _record_stopped_attempts(job_ids bigint[])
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
  with_crashes bigint[];
  suspects bigint[];
begin
  with carried as (
    insert into crash_count (job_id, token, crashed_at, attempt, crashes)
    select j.id, j.token, c.crashed_at, j.attempt, c.crashes
    from job j
    cross join lateral (
      select * from crash_count i
      where i.job_id = j.id and _crash_count_applies(j, i.token, i.attempt)
      offset 0
    ) c
    where j.id = any (job_ids)
    -- An import can bring a job back with an earlier token.
    on conflict do nothing
    returning job_id
  ), still_suspected as (
    update suspect s
    set attempt = s.attempt + 1, holder = null
    where s.job_id = any (job_ids)
      and s.attempt = (select j.attempt from job j where j.id = s.job_id)
      -- A row without a limit only records that an attempt did not crash.
      and s.max_held < _max_integer()
    returning s.job_id
  )
  select array(select * from carried), array(select * from still_suspected)
  into with_crashes, suspects;

  -- The other jobs get the error of an expired lease too, but their next crash is their first.
  perform _record_reported_failures(
    array(select unnest(job_ids) except select unnest(with_crashes || suspects)));
end
$$;

comment on function _record_stopped_attempts(bigint[]) is 'Private: passes the count of crashes and the state as a suspect on to the next attempt of jobs whose leases have expired after announce_stop.';

create or replace function _recover_late_jobs(queue_id bigint, n integer)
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
  lane record;
  bounds mark;
  late bigint[];
  total bigint := 0::bigint;
begin
  for lane in
    select ended.lane_id as id, min(ended.bucket) as since, array_agg(ended.ctid) as producers
    from (
      select p.ctid, p.lane_id, p.bucket
      from passed_producer p
      where p.lane_id between _first_lane(queue_id) and _last_lane(queue_id)
        and _bucket_is_free(p.lane_id, p.bucket)
      limit n
      for update skip locked
    ) ended
    group by ended.lane_id
    order by ended.lane_id desc
  loop
    -- The snapshots of these statements see the commits of the producers.
    bounds := _sweep_bounds(lane.id, clock);
    late := array(
      select j.id
      from job j
      where j.lane_id = lane.id
        and j.lane_id > 0
        and j.run_at >= greatest(lane.since, bounds.tail)
        and (j.run_at, j.id) < (bounds.head, bounds.head_id)
        and j.lease_until is null
        -- Jobs past expires_at are left to _dead_letter_expired.
        and (j.expires_at is null or j.expires_at > clock)
      order by j.run_at, j.id
      limit n - total
      for update skip locked);
    if late <> '{}' then
      perform _requeue_swept_jobs(lane.id, null, late, null, null);
      total := total + cardinality(late);
    end if;
    -- At the limit, the rows stay for the next call.
    exit when total = n;
    delete from passed_producer p where p.ctid = any (lane.producers);
  end loop;
  return total;
end
$$;

comment on function _recover_late_jobs(bigint,integer) is 'Private: recovers up to n jobs that the ended producers in passed_producer have committed below the heads of a queue, and returns their number.';

create or replace function _reject_follow_up_queue(queue text)
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  shard constant integer := (
    select (s.seqmin >> 46)::integer from pg_sequence s
    where s.seqrelid = 'job_id_seq'::regclass and s.seqmin >> 46 = s.seqmax >> 46);
  named constant text := format('queue "%s"', left(queue, 200));
begin
  if shard is null then
    raise exception 'no such queue'
      using errcode = 'JQ001', table = left(queue, 200), detail = named,
        hint = 'Create it with create_queue, unless it is on another shard. The queue of '
          'on_failure must be in the same installation as the job.';
  end if;
  raise exception 'no such queue'
    using errcode = 'JQ001', constraint = 'same_shard',
      detail = format('%s is not on shard %s', named, shard),
      hint = 'The queue of on_failure must be on the shard of the job. If it is on another shard, '
        'move one of the two queues. If it is on none, create it on this shard.';
end
$$;

comment on function _reject_follow_up_queue(text) is 'Private: raises the error for an on_failure whose queue is not in this database.';

create or replace function _request_may_wait(r job_request)
returns boolean
language sql
immutable
return (cardinality(r.depends_on) > 0 or r.options -> 'suspended' = 'true') is true;

comment on function _request_may_wait(job_request) is 'Private: returns whether the job of a request is suspended or depends on other jobs.';

create or replace function _schema_functions()
returns table (id oid, name name, object text, owner oid, acl aclitem[], is_own boolean)
language plpgsql
stable
set search_path from current
set quote_all_identifiers = off
set enable_seqscan = on
set jit = off
as $$
declare
  namespace constant oid := to_regnamespace(quote_ident(current_schema()))::oid;
begin
  return query
  select p.oid, p.proname, 'function ' || p.signature, p.proowner,
    coalesce(p.proacl, acldefault('f', p.proowner)),
    replace(p.signature, '"', '') in (select o.name from _own_objects() o where o.kind = 'function')
  from (
    select x.oid, x.proname, x.proowner, x.proacl, x.oid::regprocedure::text as signature
    from pg_proc x
    where x.pronamespace = namespace
    offset 0
  ) p;
end
$$;

comment on function _schema_functions() is 'Private: returns the functions and procedures in this schema, and whether each belongs to the queue. The others belong to an application that shares the schema.';

create or replace function _schema_relations()
returns table (id oid, name name, object text, owner oid, acl aclitem[], is_own boolean)
language plpgsql
stable
set search_path from current
set quote_all_identifiers = off
set enable_seqscan = on
set jit = off
as $$
declare
  namespace constant oid := to_regnamespace(quote_ident(current_schema()))::oid;
  names constant name[] := array(
    select o.name::name from _own_objects() o where o.kind = 'relation');
begin
  return query
  with relations as materialized (
    select c.oid, c.relname, c.relkind, c.relowner, c.relacl
    from pg_class c
    where c.relnamespace = namespace and c.relkind in ('r', 'p', 'v', 'm', 'f', 'S')
  )
  select r.oid, r.relname,
    format('%s %I', case r.relkind when 'S' then 'sequence' else 'table' end, r.relname),
    r.relowner, r.relacl,
    -- The partitions of the history have generated names.
    r.relname = any (names) or exists (
      select from pg_inherits i
      where i.inhrelid = r.oid
        and i.inhparent in (select p.oid from relations p where p.relname = any (names)))
  from relations r;
end
$$;

comment on function _schema_relations() is 'Private: returns the tables, views and sequences in this schema, and whether each belongs to the queue. The others belong to an application that shares the schema.';

create or replace function _set_deferred_maintenance(defers boolean)
returns text
language sql
volatile
return set_config(_setting_name('deferred'), defers::text, true);

comment on function _set_deferred_maintenance(boolean) is 'Private: sets what _defers_maintenance returns.';

create or replace function _sharing_declaration()
returns text
language sql
immutable
return 'Shared with pgq_sql';

comment on function _sharing_declaration() is 'Private: returns the words that begin the comment of a shared schema.';

create or replace function _sweep_is_done(queue_id bigint, unix_time double precision)
returns boolean
language sql
stable
return floor(_next_maintenance_at(queue_id)) = _sweep_second(unix_time);

comment on function _sweep_is_done(bigint,double precision) is 'Private: returns whether this session has finished the maintenance of a queue in the current second.';

create or replace function _sweep_retry_states(n integer)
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
    select s.ctid from retry_state s
    where s.sweep_at <= clock
    order by s.sweep_at
    limit n
    for update skip locked);
begin
  if cardinality(due) = 0 then
    return false;
  end if;
  delete from retry_state s
  where s.ctid = any (due) and not exists (select from _stored_job(s.job_id, clock) offset 0);
  update retry_state s set sweep_at = clock + interval '6 hours' where s.ctid = any (due);
  return cardinality(due) = n;
end
$$;

comment on function _sweep_retry_states(integer) is 'Private: checks up to n rows of retry_state, deletes those whose job is no longer stored, and returns whether more may be due.';

create or replace function _sweep_stopping_leases(n integer)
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
  examined constant tid[] := array(select s.ctid from stopping_lease s order by s.job_id limit n);
begin
  if cardinality(examined) = 0 then
    return false;
  end if;
  delete from stopping_lease s
  where s.ctid = any (array(
    select e.ctid
    from stopping_lease e
    where e.ctid = any (examined)
      and not exists (select from job j where j.id = e.job_id and j.token = e.token offset 0)
    for update skip locked));
  return found and cardinality(examined) = n;
end
$$;

comment on function _sweep_stopping_leases(integer) is 'Private: checks the first n rows of stopping_lease and deletes those that no longer apply. It returns whether more may be left.';

create or replace function announce_stop(job_ids bigint[], tokens bigint[])
returns integer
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
  clock constant timestamptz := _now();
  announced integer;
begin
  perform _check_settle_arrays(job_ids, tokens, '{}', '{}');
  with held as (
    select distinct u.id, u.token
    from unnest(job_ids, tokens) u (id, token)
    cross join lateral (
      select from job j where j.id = u.id and j.token = u.token and j.lease_until > clock offset 0
    ) valid
  ), inserted as (
    -- The order keeps concurrent calls for the same leases from deadlocking.
    insert into stopping_lease (job_id, token)
    select h.id, h.token from held h order by h.id
    on conflict do nothing
  )
  select count(*)::integer into announced from held;
  return announced;
end
$$;

comment on function announce_stop(bigint[],bigint[]) is $comment$
Records that the consumer of these leases has begun to stop, so that their expiry is no crash.

Call it as soon as the consumer is told to stop, and again for the jobs of a claim that returns
later. Continue to renew and settle the leases. If one expires, as after SIGKILL, it uses an
attempt, but does not count towards `max_crashes` or make the job a suspect. Do not call it if the
consumer stops because it is unhealthy, since one of its jobs may be the cause.

Returns the number of these leases that are valid, and ignores the others. The call can be repeated.

Arguments:
  job_ids: The jobs, as `claim` returned them.
  tokens: The token of each job's lease. Both arrays must have the same length.

Errors: 22023.

Example:
  select pgq_sql.announce_stop(job_ids => '{1}', tokens => '{1}');
  -- 1
$comment$;

create or replace function get_retry_state(job_id bigint)
returns table (retries integer, failures integer, state jsonb)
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
  perform _check_not_null('job_id', get_retry_state.job_id);
  return query
  select s.retries, s.failures, s.state
  from retry_state s
  where s.job_id = get_retry_state.job_id
    and exists (select from _stored_job(get_retry_state.job_id, _now()));
end
$$;

comment on function get_retry_state(bigint) is $comment$
Returns what `save_retry_state` has stored for a job, or no row.

`failures` is the number of the latest retries that had an error.

Arguments:
  job_id: A live, dead or done job.

Errors: 22023.

Example:
  select pgq_sql.save_retry_state(job_id => 1, token => 1, retries => 1, error => 'timeout');
  select retries, failures from pgq_sql.get_retry_state(job_id => 1);
  -- 1 | 1
$comment$;

create or replace function poll_queues_expecting_commits(queues text[])
returns table (ordinal bigint, queue text, due_in interval)
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  return query select * from _poll_queues(queues, expects_commits => true);
end
$$;

comment on function poll_queues_expecting_commits(text[]) is $comment$
Returns the rows of `poll_queues`, with a shorter wait for queues that have an open producer.

While another transaction that has enqueued to a queue is open, the queue's `due_in` is at most 0.5
seconds, unless the queue is paused. The commit of that transaction may send no notification, so
poll again after that time. The option `expect_commits` of `settle_and_claim` has the same effect.

Arguments:
  queues: Queue names, and patterns in which `*` stands for any characters.

Errors: 22023.

Example:
  select * from pgq_sql.poll_queues_expecting_commits(queues => array['email*', 'reports']);
  -- 1 | emails | 00:00:00
$comment$;

create or replace function save_retry_state(
  job_id bigint,
  token bigint,
  retries integer,
  state jsonb default null,
  error text default null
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
#variable_conflict use_variable
declare
  settings bigint;
  max_bytes integer;
  stored retry_state;
  failures integer;
begin
  if num_nulls(job_id, token, retries) > 0 or retries < 0 then
    raise exception 'job_id and token must not be null, and retries must be at least 0'
      using errcode = '22023';
  end if;

  -- Only an error changes the job's row. The weaker lock does not wait for a transaction in which
  -- the handler is adding children.
  if error is null then
    select j.settings into settings from job j
    where j.id = job_id and j.token = token and j.lease_until > _now()
    for key share;
  else
    select j.settings into settings from job j
    where j.id = job_id and j.token = token and j.lease_until > _now()
    for no key update;
  end if;
  if not found then
    return _lost_or_gone(job_id);
  end if;

  -- The state may hold the arguments of a whole call, and a description of the error beside them.
  select q.max_payload + 65536 into max_bytes from queue q where q.version = settings;
  if not _fits(state, max_bytes) then
    raise exception 'the retry state is too large'
      using errcode = 'JQ007',
        detail = format('job %s: it has %s bytes as JSON text', job_id, octet_length(state::text)),
        hint = format('The limit is %s bytes, which is max_payload plus 65536.', max_bytes);
  end if;

  select * into stored from retry_state s where s.job_id = job_id for update;
  if retries <= coalesce(stored.retries, 0) then
    -- This is no new retry, so a repeated call records its error only once.
    failures := least(coalesce(stored.failures, 0), retries);
  elsif error is null then
    failures := 0;
  else
    failures := coalesce(stored.failures, 0) + 1;
    perform _record_errors(array[job_id], array[error]);
    update job j set last_error = left(error, 8192) where j.id = job_id;
  end if;

  insert into retry_state (job_id, sweep_at, retries, failures, state)
  values (job_id, _now() + interval '10 minutes', retries, failures, state)
  on conflict on constraint retry_state_pkey do update
  set retries = excluded.retries, failures = excluded.failures, state = excluded.state;
  if schema_version() < '0007' then
    -- A downgrade that found no such state has committed since this call began.
    raise exception 'the schema was downgraded to a release without retry states'
      using errcode = 'JQ006';
  end if;
  return 'saved';
end
$$;

comment on function save_retry_state(bigint,bigint,integer,jsonb,text) is $comment$
Stores the number of a running job's retries, for a consumer that counts them itself.

Call it before you `release` the job, and read the values with `get_retry_state` after the next
claim. Such a retry uses no attempt, so `max_attempts` limits only the runs that crash.

If `retries` has increased and `error` is given, the error is added to the job's history, and the
released job counts as `retrying`. A retry without an error, such as that of a job that polls, ends
that substate. A call that does not increase `retries` records no error, so it is safe to repeat.

A redrive, a restore or a replacement deletes the values, and a dead letter does not get them.

Returns `saved`, or `lost` or `gone` as in `ack`.

Arguments:
  job_id: The job, as `claim` returned it.
  token: The token of the lease, as `claim` returned it.
  retries: The number of retries, including the one that follows this run.
  state: Any JSON value for the next run, which replaces the stored one. It may exceed the queue's
    `max_payload` by 65536 bytes.
  error: The error that has caused the retry, of which the first 8192 characters are stored.

Errors: 22023, JQ007.

Example:
  select pgq_sql.save_retry_state(
    job_id => 1, token => 1, retries => 1, state => '{"page": 2}', error => 'connection refused');
  -- saved
$comment$;

comment on function enqueue(text,jsonb,integer,interval,timestamp with time zone,integer,interval,interval,text,double precision,interval,interval,numrange,text,text,text,interval,interval,bigint,bigint[],text,jsonb,jsonb) is $comment$
Adds one job to a queue in the caller's transaction.

Returns the job's id and an outcome: `inserted`, `existing` or `replaced`. Intervals range from 0 to
9007199254740 ms (about 285 years). For the arguments from `max_attempts` to `retry_jitter`, null
selects the queue's setting.

If a live job of the queue holds `dedup_key`, `dedup_mode` decides what happens:

* `ignore` keeps that job and returns `existing`. Outside a `dedup_for` window, it inserts the new
  job if the old one can no longer run: it has expired and is not running, has lost the lease of its
  last attempt, or will be cancelled by `on_dead` as soon as a claim reaches it.
* `replace` overwrites that job. A running job is not replaced, nor is one whose expired lease has
  not been swept. In those cases the new job is inserted and takes over the key. The call warns if
  it deletes signals that the job has not received.
* `debounce` replaces the job and runs it `dedup_for` after the last call, or at most
  `dedup_max_wait` after the first. It requires `dedup_for`, and rejects `delay` and `run_at`.

A job can start about a second after the commit if workers run other jobs while its transaction is
open. A child may depend on earlier siblings and on jobs of older trees.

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
    then runs again after them. If they all end before its ack, the job ends with a warning, so
    prefer `wait_for_children`.
  depends_on: Up to 1000 live jobs that must finish first.
  on_dead: What happens to this job if a child or dependency dies or is cancelled: `run`, `cancel`
    or `hold`. Null means `run` for children and `cancel` for dependencies.
  headers: A JSON object of up to `max_payload` bytes.
  options: A JSON object with any of the keys below. A duration is a string such as `"1 hour"`.

Options:
  external_id: A string of 1 to 1000 bytes that names the job within its queue while the job is
    stored. A call that repeats it returns `existing`, but can take the id of a job that `on_dead`
    has cancelled.
  keep_done: Overrides the queue's `keep_done`. A replacement does not shorten it.
  keep_dead: Overrides the queue's `keep_dead`.
  max_run_time: Overrides the queue's limit on the duration of an attempt. At least 1 ms.
  retry_for: How long the job is retried, as in `create_queue`. The job then uses none of the
    queue's retry settings.
  on_failure: A job that the transaction in which this job dies enqueues, as an object of up to 8192
    bytes. It has `queue`, and can have `headers`, `priority`, `delay`, the arguments from
    `max_attempts` to `retry_jitter`, and `options` with the four keys above. Its payload is
    `{"failure": {...}}` with `job_id`, `queue`, `task`, `arguments` (this job's payload), `reason`
    and `error`.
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

comment on function grant_access(name,text) is $comment$
Grants a capability to a role.

A role may have several capabilities. Only the owner of the schema may call this function.

This function, `revoke_access` and upgrades revoke direct grants on the queue's objects. They keep
`USAGE`, `SELECT`, and a named role's `EXECUTE` on the observer's functions, unless that role was
granted all functions. The two functions also revoke `CREATE` on the schema, with a warning.

After you rename a role, grant again: a dump without privileges identifies roles by name.

Arguments:
  role: An existing role other than the owner. The name is case-sensitive.
  capability: `producer` (enqueue), `worker` (claim, settle, sweep), `observer` (inspect),
    `control` (change single jobs; pause and resume groups and queues) or `admin`
    (manage queues, jobs and dead letters; sweep; inspect).

Errors: 22023; 25001 above READ COMMITTED.

Example:
  create role reporting;
  select pgq_sql.grant_access('reporting', 'observer');
$comment$;

comment on function claim_delay_ms(text,integer) is $comment$
Returns how many milliseconds to sleep after an empty claim, unless a notification arrives first.

The result is between 1 and `max_ms`, and is never null. It is the time until the next schedule
tick, or until a job is due and `rate_limit` and `max_running` allow it to start. There are three
special cases:

* The result is 50 if that time has already passed, for example because another transaction has
  locked the job that is due.
* It is `max_ms` if the queue is empty or paused without an end, or all its jobs are blocked.
* It is 1 if this session's last claim stopped early, because one claim does a limited amount of
  work. The next claim continues that work.

Arguments:
  queue: A queue name, or a pattern in which `*` stands for any characters. For a pattern, the
    result is the shortest delay of the matching queues.
  max_ms: The longest sleep, at least 1. The consumer can take this long to notice an expired lease,
    a job whose notification it missed, or a job that sends none. A job sends none if it has a delay
    of more than a minute, or if no consumer was idle when it was enqueued.

Errors: JQ001, 22023.

Example:
  select pgq_sql.create_queue('reports');
  select pgq_sql.claim_delay_ms(queue => 'reports', max_ms => 5000);
  -- 5000
$comment$;

comment on function wait_begin(text) is $comment$
Registers the session as an idle consumer, so that producers of a queue send notifications.

Returns the channel to `LISTEN` on, which must be quoted as an identifier. Claim once more before
you sleep, and keep polling, because a notification can be missed. Pair each call with one
`wait_end`. A rollback does not undo the registration.

The session's own enqueue does not notify it; that of another session does. A job that is due in
more than a minute sends no notification. The payload is empty if the job is probably ready, `later`
if it is delayed or may wait for others, and `blocked` if its queue is paused or a claim has found
its group busy. The payload is only a hint, so claim after each notification.

Dropping the queue ends the registration, and `wait_end` then raises an error. If the queue is
created again, call `wait_begin` again and listen on the new channel.

Arguments:
  queue: The name of the queue.

Errors: JQ001, 22023.

Example:
  select format('listen %I', pgq_sql.wait_begin(queue => 'emails'));
  select pgq_sql.wait_end(queue => 'emails');
$comment$;

comment on function count_substates(text,integer) is $comment$
Counts the jobs that are retrying, sleeping or awaiting a signal.

These substates select some of the `ready` and `scheduled` jobs. A job has at most one.

- `retrying`: The job's last attempt failed or its lease expired, and it waits for the next attempt.
  A release is not an attempt, so it does not change this, unless it follows a failure that
  `save_retry_state` has recorded. A redriven job is not retrying.
- `sleeping`: The job was released until the end of a sleep.
- `awaiting_signal`: The job was released until a signal, whether or not it also sleeps.

Arguments:
  queue: The queue to count. Null means all queues that have such a job or an inexact count.
  bound: How many due jobs and how many scheduled jobs to read per priority, at least 1. At this
    limit, `exact` is false and the counts are lower bounds, which include a sample of further jobs.

Errors: JQ001, 22023.

Example:
  select pgq_sql.retry(job_id => 1, token => 1, error => 'timeout');
  select retrying, sleeping, exact from pgq_sql.count_substates('emails');
  -- 1 | 0 | t
$comment$;

comment on function repair() is $comment$
Restores the privileges and the installation record after a restore or `TRUNCATE`.

It closes the functions to PUBLIC, gives each role the privileges of its capabilities, and revokes
all others on the queue's objects except read privileges. If the record of the release is missing,
it records the functions as they are now. It changes no job, queue, index or function, and can be
called at any time. Only the owner of the schema may call it.

Also call it after you load a data-only dump into a new installation. That dump must exclude the
tables `alembic_version` and `routine`.

Errors: 25001 above READ COMMITTED.

Example:
  select pgq_sql.repair();
$comment$;

comment on table passed_producer is
  'Producers whose jobs commit below a head. Processed and deleted by _recover_late_jobs.';

comment on table retry_state is
  'Retries that use no attempt, including those of recently deleted jobs.';

comment on table stopping_lease is 'Leases whose consumer has announced that it is stopping.';

comment on column passed_producer.bucket is 'The time bucket in which the producers registered.';

comment on column passed_producer.lane_id is 'Id of the lane.';

comment on column passed_producer.passed_at is
  'Database time of the insert. It keeps concurrent inserts from waiting for each other.';

comment on column retry_state.failures is
  'Number of the latest retries that had an error. A retry without one resets it to 0.';

comment on column retry_state.job_id is 'Id of the job.';

comment on column retry_state.retries is 'Number of retries, as the consumer counts them.';

comment on column retry_state.state is 'JSON value that the consumer has left for the next run.';

comment on column retry_state.sweep_at is 'When _sweep_retry_states next looks for the job.';

comment on column stopping_lease.job_id is 'Id of the job, which may have ended since.';

comment on column stopping_lease.token is 'The token of the lease.';

if current_setting('pgq_install.committed') = any ('{base,0002,0003,0004,0005,0006,0007}') then
drop function if exists
  _routines(),
  _ailing_schedules(),
  _mend_links(integer),
  _bury_orphans(bigint,integer),
  _make_days(bigint),
  _readmit(queue,jsonb,jsonb,text),
  _check_letter(bigint,text,jsonb,jsonb),
  _revive(bigint[]),
  _whole_trees(bigint[]),
  _dead_family(bigint[],boolean),
  _dead_ids(bigint[],text,integer),
  _cancel_family(bigint,boolean),
  _state(bigint),
  _held_up(job),
  _too_large(bigint[],jsonb[]),
  _look_ahead(bigint,integer),
  _claim_in_order(text,text,integer,interval,boolean,boolean,integer),
  _run_of_group(queue,text,timestamp with time zone,integer),
  _at_hand(tid[],integer,timestamp with time zone),
  _in_turn(bigint[],tid[],boolean),
  _walk(queue,integer,boolean,integer),
  _judge_groups(queue,text[]),
  _throttled(queue),
  _throttle_key(bigint),
  _fire_schedules(integer,bigint),
  _fire(schedule,timestamp with time zone,integer),
  _next_run(bigint[],text,timestamp with time zone),
  _clock_change(text,timestamp with time zone,timestamp with time zone),
  _next_time(bigint[],timestamp without time zone),
  _link(bigint[],bigint,bigint[],text,job),
  _depend(bigint[],bigint[]),
  _seen_alive(bigint[]),
  _adopt(bigint[],bigint),
  _mark_later(bigint),
  _let_in(queue,text,boolean,boolean),
  _withdraw(bigint),
  _debounced(timestamp with time zone,interval,timestamp with time zone,timestamp with time zone),
  _give_keys(bigint,bigint[],text[],bigint[],bigint[]),
  _give_key(bigint,text,bigint,timestamp with time zone,interval),
  _pass_key(bigint,text,bigint),
  _take_keys(bigint,text[],boolean,boolean),
  _take_key(bigint,text,boolean,boolean),
  _has_begun(bigint),
  _policy(queue,text,interval,text,text),
  _check_keys(text[],text,interval,interval,interval[],timestamp with time zone[],text[]),
  _check_key(text,text,interval,interval,boolean,bigint),
  _change_queues(boolean),
  _need_read_committed(text),
  _settings(queue,integer,interval,text,double precision,interval,interval,numrange,interval,interval,interval,text,text,integer,integer,interval,integer,text,boolean,integer,text[]),
  _keep_house(bigint),
  _stands_still(bigint,timestamp with time zone),
  _tended(bigint),
  _bury_expired(integer,boolean),
  _expired_until(integer),
  _seek_places(queue,bigint),
  _line_up(queue,integer),
  _surplus(bigint[],integer),
  _group_key(bigint,text),
  _lapsed(bigint,timestamp with time zone,bigint,integer),
  _keep(job[],text,bigint[],jsonb[]),
  _add_done_day(timestamp with time zone),
  _has_done_day(timestamp with time zone),
  _done_day(timestamp with time zone),
  _bury(bigint[],text,text[]),
  _entomb(bigint[],text,text[],bigint[]),
  _tie_up(loose_end[],boolean),
  _pick_up(bigint,integer),
  _look_again(loose_end[]),
  _free_places(queue,text),
  _free_keys(loose_end[],boolean),
  _loose_end(bigint,bigint,text,text,boolean),
  _reopen(bigint[]),
  _absent(bigint),
  _lock_in_order(bigint[],bigint[]),
  _in_id_order(bigint[]),
  _descend(bigint[]),
  _unlink(job[],text,bigint[],jsonb[]),
  _carry_on(job[]),
  _judge(bigint[]),
  _give_up(bigint[]),
  _must_wait(bigint,text),
  _lost(bigint,text),
  _forget(bigint[]),
  _report(bigint[],text,jsonb[],text[]),
  _mark_linked(bigint[]),
  _hold_back(bigint[]),
  _let_go(bigint[]),
  _link_key(),
  _unmarked(),
  _ours(xid),
  _wake_queues(bigint[]),
  _wake(bigint),
  _nobody_waits(bigint),
  _idle_key(bigint),
  _tail(bigint,timestamp with time zone),
  _advance_marks(bigint),
  _settled(bigint,timestamp with time zone),
  _announce(bigint),
  _enter_timeline(),
  _timeline(),
  _slot_key(bigint,timestamp with time zone),
  _slot(timestamp with time zone),
  _lane_key(bigint),
  _check_items(bigint[],bigint[],text[]),
  _check_batch(jsonb[],text[]),
  _dims(anyarray),
  _can_be_job(jsonb,jsonb,integer,interval,timestamp with time zone,integer,timestamp with time zone),
  _exact_or_forever(interval),
  _pick(anyarray,bigint[]),
  _exact(interval);
end if;

if current_setting('pgq_install.committed') = any ('{base,0003,0004,0005,0006,0007}') then
drop function if exists
  _scan_candidates(queue,integer,boolean,integer),
  _round_robin_candidates(queue,integer,boolean),
  _jobs_within_bytes(text,integer,bigint),
  _was_claimed_since(queue,timestamp with time zone),
  _repair_links(integer),
  _queues_to_sweep(),
  _expiry_cursor(integer),
  _expire_queue_jobs(bigint,integer),
  _expire_jobs(integer,boolean),
  _merge_queue_settings(queue,integer,interval,text,double precision,interval,interval,numrange,interval,interval,interval,text,text,integer,integer,interval,integer,text,boolean,integer,text[]),
  _routes(text),
  _outbox_arguments(jsonb),
  _insert_jobs(queue,jsonb[],integer[],interval[],timestamp with time zone[],jsonb[],text[],integer,interval,interval,text,double precision,interval,interval,numrange),
  _enqueue_job(queue,jsonb,integer,interval,timestamp with time zone,integer,interval,interval,text,double precision,interval,interval,numrange,text,text,text,interval,interval,bigint,bigint[],text,jsonb),
  _enqueue_items(queue,jsonb,text[],jsonb[],integer[],interval[],timestamp with time zone[],jsonb[],integer,interval,interval,text,double precision,interval,interval,numrange,text[],text[],text,interval,interval,bigint,bigint[],text,jsonb),
  _batch_items(jsonb,integer,text[],interval[],timestamp with time zone[],text,interval,interval,jsonb),
  _resolve_dedup(queue,text,boolean,boolean),
  _restore_lanes();
end if;

if current_setting('pgq_install.committed') = any ('{base,0004,0005,0006,0007}') then
drop function if exists
  _select_grouped(queue,integer,boolean,boolean,integer,boolean),
  _scan_lanes(queue,integer,boolean,integer,boolean),
  _rotate_candidates(queue,integer,boolean,boolean),
  _apply_group_limits(queue,group_state[],text[],timestamp with time zone),
  _check_dead_letter(bigint,text,jsonb,jsonb);
end if;

if current_setting('pgq_install.committed') = any ('{base,0005,0006,0007}') then
drop function if exists
  _reschedule_batch(jsonb,bigint[],boolean,timestamp with time zone),
  _count_by_error(jsonb,integer),
  _change_live_batch(text,jsonb,bigint[],boolean),
  _reserve_external_id(bigint,text);
end if;

if current_setting('pgq_install.committed') = any ('{base,0006,0007}') then
drop function if exists
  _store_failure_hook(bigint[],jsonb),
  _enqueue_follow_up(job,text,text),
  _select_for_round(queue,integer,boolean,boolean,integer,boolean),
  _prepare_request(queue,job_request),
  _store_keep_dead(bigint[],interval),
  _spend_bytes(jsonb,jsonb),
  _plain_jobs_within_bytes(bigint,integer),
  _max_bytes(),
  _insert_job_with_options(queue,job_request),
  _insert_job(queue,job_request),
  _insert_batch(queue,job_request,jsonb[],integer[],interval[],timestamp with time zone[],jsonb[],text[]),
  _head_is_behind(),
  _claim_within_bytes(text,text,integer,interval,boolean,boolean),
  _claim_past_suspects(text,text,integer,integer,interval,boolean),
  _candidates_within_bytes(tid[]),
  _defer_suspects(bigint[],text),
  _claim_limited(text,text,integer,interval,boolean,boolean),
  _claim_grouped(text,text,integer,interval,boolean,boolean,integer),
  _run_maintenance(bigint,boolean,boolean),
  _maintain_queue(bigint),
  _store_job_options(bigint[],jsonb),
  _store_run_limit(bigint[],interval),
  _start_deadline(bigint,bigint,interval,timestamp with time zone),
  _advance_watermarks(bigint);
end if;

perform set_config('client_min_messages', messages, true);

perform set_config('check_function_bodies', check_bodies, true);

drop function _lock_for_migration;

set local pgq_install.former_name = '';

if current_setting('pgq_install.target') in ('', '0007') then
do $$ begin perform _finish_release(); end $$;
end if;

end $release$;

-- Follows an upgrade that installs only the changed definitions. _finish_release has recorded every
-- function as correct. This restores the records of the edits that remain, so that doctor still
-- reports them, and collects a warning.
do $$
declare
  edits constant text[] := current_setting('pgq_install.edits')::text[];
  kept text;
begin
  with restored as (
    insert into routine (signature, hash)
    select edits[i][1], edits[i][2]
    from generate_subscripts(edits, 1) i
    left join routine r on r.signature = edits[i][1]
    where r.hash is not distinct from edits[i][3] and _is_own_function(edits[i][1])
    on conflict (signature) do update set hash = excluded.hash
    returning split_part(signature, '(', 1) as name
  )
  select string_agg(name, ', ' order by name) into kept from restored;
  if kept is not null then
    perform set_config('pgq_install.warnings', array_append(
      current_setting('pgq_install.warnings')::text[],
      format('the upgrade has not restored these edited or dropped functions: %s. For the '
        'statements that restore them, run: select subject, hint from %I.doctor() where finding = '
        '''function changed'';', kept, current_schema()))::text, true);
  end if;
end $$;

update alembic_version set version_num = '0007' where version_num = '0006';

$changes$, '<question mark>', chr(63)), chr(13), '');
exception when others or query_canceled then
  -- The context of the original error quotes all the text above.
  get stacked diagnostics
    detail = pg_exception_detail, hint = pg_exception_hint, context = pg_exception_context;
  raise exception using errcode = sqlstate, message = sqlerrm,
    detail = concat_ws(chr(10), nullif(detail, ''), left(split_part(context, chr(10), 1), 200)),
    hint = coalesce(nullif(hint, ''), 'Nothing was changed.');
end;
perform set_config('client_min_messages', messages, true);
elsif replace(installed, 'base', '0000') < '0007' then
  raise exception 'schema % is at %, this script starts from 0006',
    quote_ident(schema_name), installed
    using errcode = 'JQ006', hint = case installed
      when 'base' then 'Run install.sql. If the queue is in another schema, edit schema_name at '
        'the top of this file.'
      else format('Run upgrade_from_%s.sql of the archive that make dist builds, or the script '
        'that this command prints: pgq sql --no-transaction --from %s', installed, installed) end;
end if;

-- Rejects a renamed schema whose functions the migration does not replace.
do $$
declare
  target constant text := current_setting('pgq_install.schema');
  former_name constant text := current_setting('pgq_install.former_name');
begin
  if former_name <> '' then
    raise exception 'schema % was renamed, and its functions still use schema %',
      quote_ident(target), quote_ident(former_name)
      using errcode = 'JQ006',
        hint = format('Restore its former name, or run: pgq migrate --schema %L', target);
  end if;
end $$;

-- Ends every migration: repairs the installation if necessary, sends the collected warnings, and
-- restores the settings of the transaction, which may belong to an application and continue.
do $$
declare
  item text;
begin
  -- After a removal, a function of that name is the application's.
  if to_regclass('alembic_version') is not null and to_regprocedure('_repair()') is not null then
    perform _repair();
  end if;
  foreach item in array current_setting('pgq_install.grants')::text[] loop
    execute item;
  end loop;
  foreach item in array current_setting('pgq_install.warnings')::text[] loop
    raise warning '%', item using errcode = '01JQ1';
  end loop;
  perform set_config('search_path', current_setting('pgq_install.search_path'), true);
  perform set_config('lock_timeout', current_setting('pgq_install.lock_timeout'), true);
end $$;
end $pgq_sql$;
