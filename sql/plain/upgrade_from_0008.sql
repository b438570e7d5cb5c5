-- Migrates the job queue pgq_sql from release 0008 to 0009.
--
-- This is one statement. It runs in the caller's transaction if there is one, and changes no
-- setting. It does nothing if the schema is already at 0009 or a later release.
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
  has_queue boolean;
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
  has_queue := exists (
    select from pg_namespace n
    where n.nspname = target and n.oid in (
      select typnamespace from pg_type where typname = 'claimed_job'
      union all select pronamespace from pg_proc where proname = '_finish_release'));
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
        -- No role can connect as pg_database_owner, which owns public by default.
        hint = format(case
          when owner <> 'pg_database_owner' then
            'Connect as %1$I or use SET ROLE, or install into another schema.'
          when has_queue then
            'Connect as %2$I with PGOPTIONS=''-c role=%1$I''. In an Alembic revision, instead '
            'execute "set role %1$I" before the call and "reset role" after it.'
          else 'Install into another schema. Or connect as %2$I, and first run: '
            'alter schema %3$I owner to %2$I;' end,
          owner,
          (select pg_get_userbyid(datdba) from pg_database where datname = current_database()),
          target);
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

  -- Every install method records the release in Alembic's version table. Without a queue, that
  -- table is an application's and may be unreadable; state.sql rejects it.
  if has_queue and to_regclass(format('%I.alembic_version', target)) is not null then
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

set local pgq_install.releases = '{0001,0002,0003,0004,0005,0006,0007,0008,0009}';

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
            'env.py, and run: alter table if exists %1$I.alembic_version rename to app_version; '
            'alter index if exists %1$I.alembic_version_pkc rename to app_version_pkc;', target);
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
elsif installed = '0008' then
-- DROP IF EXISTS would send hundreds of notices.
perform set_config('client_min_messages', 'warning', true);
begin
-- Some tools replace question marks, and some checkouts change line endings.
execute replace(replace($changes$

set local pgq_install.added_functions = '{
"_confirm_pruning(schedule_declaration,boolean,timestamp with time zone)",
"_last_failed_run(job,timestamp with time zone)", "_missing_schedules(timestamp with time zone)",
"_slowly_failing_jobs(timestamp with time zone)"}';

set local pgq_install.other_functions = '{
"_absent(bigint)", "_add_done_day(timestamp with time zone)", "_adopt(bigint[],bigint)",
"_advance_marks(bigint)", "_advance_watermarks(bigint)", "_ailing_schedules()", "_announce(bigint)",
"_apply_group_limits(queue,group_state[],text[],timestamp with time zone)",
"_at_hand(tid[],integer,timestamp with time zone)",
"_batch_items(jsonb,integer,text[],interval[],timestamp with time zone[],text,interval,interval,jsonb)",
"_bury(bigint[],text,text[])", "_bury_expired(integer,boolean)", "_bury_orphans(bigint,integer)",
"_can_be_job(jsonb,jsonb,integer,interval,timestamp with time zone,integer,timestamp with time zone)",
"_cancel_family(bigint,boolean)", "_candidates_within_bytes(tid[])", "_carry_on(job[])",
"_change_live_batch(text,jsonb,bigint[],boolean)", "_change_queues(boolean)",
"_check_batch(jsonb[],text[])", "_check_dead_letter(bigint,text,jsonb,jsonb)",
"_check_items(bigint[],bigint[],text[])", "_check_key(text,text,interval,interval,boolean,bigint)",
"_check_keys(text[],text,interval,interval,interval[],timestamp with time zone[],text[])",
"_check_letter(bigint,text,jsonb,jsonb)",
"_claim_grouped(text,text,integer,interval,boolean,boolean,integer)",
"_claim_in_order(text,text,integer,interval,boolean,boolean,integer)",
"_claim_limited(text,text,integer,interval,boolean,boolean)",
"_claim_past_suspects(text,text,integer,integer,interval,boolean)",
"_claim_within_bytes(text,text,integer,interval,boolean,boolean)",
"_clock_change(text,timestamp with time zone,timestamp with time zone)",
"_count_by_error(jsonb,integer)", "_dead_family(bigint[],boolean)",
"_dead_ids(bigint[],text,integer)",
"_debounced(timestamp with time zone,interval,timestamp with time zone,timestamp with time zone)",
"_defer_suspects(bigint[],text)", "_depend(bigint[],bigint[])", "_descend(bigint[])",
"_dims(anyarray)", "_done_day(timestamp with time zone)", "_enqueue_follow_up(job,text,text)",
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
"_head_is_behind()", "_held_up(job)", "_hold_back(bigint[])", "_idle_key(bigint)",
"_in_id_order(bigint[])", "_in_turn(bigint[],tid[],boolean)",
"_insert_batch(queue,job_request,jsonb[],integer[],interval[],timestamp with time zone[],jsonb[],text[])",
"_insert_job(queue,job_request)", "_insert_job_with_options(queue,job_request)",
"_insert_jobs(queue,jsonb[],integer[],interval[],timestamp with time zone[],jsonb[],text[],integer,interval,interval,text,double precision,interval,interval,numrange)",
"_jobs_within_bytes(text,integer,bigint)", "_judge(bigint[])", "_judge_groups(queue,text[])",
"_keep(job[],text,bigint[],jsonb[])", "_keep_house(bigint)", "_lane_key(bigint)",
"_lapsed(bigint,timestamp with time zone,bigint,integer)", "_let_go(bigint[])",
"_let_in(queue,text,boolean,boolean)", "_line_up(queue,integer)",
"_link(bigint[],bigint,bigint[],text,job)", "_link_key()", "_lock_in_order(bigint[],bigint[])",
"_look_again(loose_end[])", "_look_ahead(bigint,integer)",
"_loose_end(bigint,bigint,text,text,boolean)", "_lost(bigint,text)", "_maintain_queue(bigint)",
"_make_days(bigint)", "_mark_later(bigint)", "_mark_linked(bigint[])", "_max_bytes()",
"_mend_links(integer)",
"_merge_queue_settings(queue,integer,interval,text,double precision,interval,interval,numrange,interval,interval,interval,text,text,integer,integer,interval,integer,text,boolean,integer,text[])",
"_must_wait(bigint,text)", "_need_read_committed(text)",
"_next_run(bigint[],text,timestamp with time zone)",
"_next_time(bigint[],timestamp without time zone)", "_nobody_waits(bigint)", "_ours(xid)",
"_outbox_arguments(jsonb)", "_pass_key(bigint,text,bigint)", "_pick(anyarray,bigint[])",
"_pick_up(bigint,integer)", "_plain_jobs_within_bytes(bigint,integer)",
"_policy(queue,text,interval,text,text)", "_prepare_request(queue,job_request)",
"_queues_to_sweep()", "_readmit(queue,jsonb,jsonb,text)", "_reopen(bigint[])",
"_repair_links(integer)", "_report(bigint[],text,jsonb[],text[])",
"_reschedule_batch(jsonb,bigint[],boolean,timestamp with time zone)",
"_reserve_external_id(bigint,text)", "_resolve_dedup(queue,text,boolean,boolean)",
"_restore_lanes()", "_revive(bigint[])", "_rotate_candidates(queue,integer,boolean,boolean)",
"_round_robin_candidates(queue,integer,boolean)", "_routes(text)", "_routines()",
"_run_maintenance(bigint,boolean,boolean)",
"_run_of_group(queue,text,timestamp with time zone,integer)",
"_scan_candidates(queue,integer,boolean,integer)",
"_scan_lanes(queue,integer,boolean,integer,boolean)", "_seek_places(queue,bigint)",
"_seen_alive(bigint[])", "_select_for_round(queue,integer,boolean,boolean,integer,boolean)",
"_select_grouped(queue,integer,boolean,boolean,integer,boolean)",
"_settings(queue,integer,interval,text,double precision,interval,interval,numrange,interval,interval,interval,text,text,integer,integer,interval,integer,text,boolean,integer,text[])",
"_settled(bigint,timestamp with time zone)", "_slot(timestamp with time zone)",
"_slot_key(bigint,timestamp with time zone)", "_spend_bytes(jsonb,jsonb)",
"_stands_still(bigint,timestamp with time zone)",
"_start_deadline(bigint,bigint,interval,timestamp with time zone)", "_state(bigint)",
"_store_failure_hook(bigint[],jsonb)", "_store_job_options(bigint[],jsonb)",
"_store_keep_dead(bigint[],interval)", "_store_run_limit(bigint[],interval)",
"_surplus(bigint[],integer)", "_tail(bigint,timestamp with time zone)",
"_take_key(bigint,text,boolean,boolean)", "_take_keys(bigint,text[],boolean,boolean)",
"_tended(bigint)", "_throttle_key(bigint)", "_throttled(queue)", "_tie_up(loose_end[],boolean)",
"_timeline()", "_too_large(bigint[],jsonb[])", "_unlink(job[],text,bigint[],jsonb[])",
"_unmarked()", "_wake(bigint)", "_wake_queues(bigint[])", "_walk(queue,integer,boolean,integer)",
"_was_claimed_since(queue,timestamp with time zone)", "_whole_trees(bigint[])", "_withdraw(bigint)"}';

set local pgq_install.added_relations = '{
}';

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

set local pgq_install.target = '0009';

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

-- Changes the tables of release 0008 to those of release 0009.

do $$
begin
  perform _lock_for_migration('{{job, comment}, {access_grant, share row exclusive},
    {schedule_owner, comment}}');
end $$;

set local check_function_bodies = off;

set local client_min_messages = warning;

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
        hint = case dedup_key when '' then 'For no key, pass null.' else 'Hash longer keys.' end;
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
        hint = case group_key
          when '' then 'A job without a group has a null key.' else 'Hash longer keys.' end;
  end if;
end
$$;

comment on function _check_group(text,bigint) is 'Private: rejects an empty or oversized group key. item is its index in a batch.';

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
        hint = coalesce(_setting_hint(key), (
          select format(
            'Check its spelling and the version of the schema.'
              ' Options of jobs: %s. Options of queues: %s.',
            string_agg(o.name, ', ' order by o.name) filter (where 'jobs' = any (o.applies_to)),
            string_agg(o.name, ', ' order by o.name) filter (where 'queues' = any (o.applies_to)))
          from _option_keys() o));
  end if;
end
$$;

comment on function _check_options(jsonb) is 'Private: rejects unknown keys in an options object.';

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
    raise exception 'payloads must not be null'
      using errcode = '22023',
        hint = 'array_agg returns null for no rows. array(select ...) returns an empty array.';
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
    perform _warn_of_failed_dependency(h) from unnest(holders) h
    where depends_on is not null and h is not null;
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
    if num_nonnulls(retry_delay, retry_max_delay, options ->> 'retry_for') > 0 then
      if options ->> 'retry_for' is null then
        perform _warn_of_capped_delay(target, retry_delay, retry_max_delay);
      else
        shared := _apply_retry_for(target, shared);
      end if;
    end if;
    ids := _insert_new_batch(
      target, shared, payloads, priorities, delays, run_ats, headers, groups);
    if num_nonnulls(parent_id, depends_on, on_dead) > 0 then
      perform _link_request(ids, shared);
    end if;
    if options <> '{}' then
      perform _set_initial_state(ids, options);
      perform _store_side_options(ids, options);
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

comment on function enqueue_many(text,jsonb[],integer[],interval[],timestamp with time zone[],jsonb[],integer,interval,interval,text,double precision,interval,interval,numrange,text[],text[],text,interval,interval,bigint,bigint[],text,jsonb) is $comment$
Adds a batch of jobs to a queue atomically, in the caller's transaction.

Returns one row per payload in input order, with `ordinal` counted from 1 and `outcome` as in
`enqueue`. The arguments have the ranges and meanings of those of `enqueue`. Each array except
`depends_on` has one element per payload, and a null element selects the default. `depends_on` and
the other arguments apply to every job.

With `items`, the jobs are inserted one at a time, which is slower.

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

create or replace function _schedule_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language plpgsql
volatile
set search_path from current
as $$
declare
  clock constant timestamptz := _now();
  -- Ticks fire slightly early, and a small correction of the clock needs no action.
  soon constant timestamptz := clock + interval '1 minute';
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

  return query
  select 'warning', 'missing schedule', format('schedule "%s"', m.name),
    format('application "%s" pruned it, and a worker that declares it was refused at %s',
      m.application, m.refused_at),
    'Restart one worker of the application. Its schedules are no longer refused.'
  from _missing_schedules(clock) m;

  return query
  select 'warning', 'schedule ahead of the clock', format('schedule "%s"', s.name),
    format('no tick fires until %s', s.tick_at),
    'Check the server''s clock, which was probably set back. Ticks that fired early can fire '
      'again if you continue from the current time. To do so, as the owner of the schema, run: '
      || format(
        'update %I.schedules set %s = (true, null, null) where name = %L; ',
        current_schema(), '(paused, last_run_at, last_skip_at)', s.name)
      || format('select %I.resume_schedule(%L);', current_schema(), s.name)
  from schedule s
  -- CASE computes a tick only for schedules that may be ahead.
  where case
    when s.paused or s.tick_at <= soon then false
    -- A tick that misfire_window drops advances the schedule without recording a time.
    when greatest(s.last_run_at, s.last_skip_at, s.changed_at) > soon
      or s.misfire_window is not null
      then s.tick_at > _next_tick(s.times, s.every, s.timezone, soon)
  end;
end
$$;

comment on function _schedule_findings() is 'Private: returns the findings of doctor about schedules.';

create or replace function schema_version()
returns text
language plpgsql
immutable
security definer
set search_path from current
as $$
begin
  return '0009';
end
$$;

comment on function schema_version() is $comment$
Returns the installed release of the schema.

Example:
  select pgq_sql.schema_version();
  -- 0009
$comment$;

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
  -- Unrelated services may use the same default name.
  name_is_shared boolean := starts_with(application collate "C", 'default:');
  list schedule_declaration;
  clock timestamptz;
  status record;
  refused boolean;
  earlier_digest bytea;
  own_schedules text[];
  item record;
  changed text[] := array[]::text[];
begin
  -- Check the list. A default name is stored without its prefix, as earlier releases stored it.
  perform _check_caller('declare_schedules');
  perform _require_read_committed('declare_schedules');
  if name_is_shared then
    application := substr(application, length('default:') + 1);
  end if;
  list := _new_declaration(application, schedules, queues);

  -- Decide whether it applies. Code has no version that the database could compare, so lists are
  -- ordered by their arrival. One that arrives again soon after it was replaced comes from a worker
  -- that the rollout has not reached. One that arrives later is a rollback.
  lock table schedule_declaration in share row exclusive mode;
  clock := _now();
  status := _declaration_status(list);
  refused := (status.replaced_at > clock - _rollout_period()) is true and force is not true;

  -- Under a shared name, recognize the service by its schedules. An empty list has none, so it
  -- replaces another list only in order to prune, and only if no second one is in force.
  if name_is_shared and prune and list.schedules = '{}' then
    select count(*) > 1 into name_is_shared
    from schedule_declaration d
    where _is_same_application(list, d.application, d.queues)
      and d.replaced_at is null and d.schedules <> '{}';
  end if;
  if name_is_shared then
    select e.digest, e.schedules into earlier_digest, own_schedules
    from _earlier_version(list.application, list.queues, list.schedules) e;
  end if;

  -- Apply the list to each schedule. One without a definition is no longer listed.
  for item in
    select * from _schedules_to_declare(list, schedules, name_is_shared, own_schedules) s
    order by s.name collate "C"
  loop
    name := item.name;
    if refused then
      outcome := case when item.present and item.declared_digest = _json_digest(item.definition)
        then 'unchanged' else 'refused' end;
    elsif item.definition is not null then
      outcome := case
        when not _declare_schedule(list, item.definition) then 'unchanged'
        when status.replaced_at is not null then 'reverted'
        when not item.present then 'created'
        when item.overwritten then 'overwritten'
        when status.in_force then 'payload updated'
        else 'updated' end;
    elsif prune then
      continue when not _prune_schedule(name, clock);
      outcome := 'pruned';
    else
      update schedule_owner o set state = 'undeclared'
      where o.schedule = name collate "C" and o.state = 'declared';
      outcome := 'undeclared';
    end if;
    if outcome not in ('unchanged', 'undeclared') then
      changed := changed || name;
    end if;
    return next;
  end loop;

  -- Record the list, or its refusal if it would have changed a schedule.
  if not refused then
    perform _record_declaration(
      list, changed, status.in_force, name_is_shared, earlier_digest, clock);
    perform _confirm_pruning(list, name_is_shared, clock);
    perform _forget_old_declarations(clock);
  elsif changed <> '{}' then
    update schedule_declaration d set refused_at = clock
    where d.application = list.application and d.outline = list.outline
      and d.replaced_at = status.replaced_at;
  end if;
end
$$;

comment on function declare_schedules(text,jsonb[],text[],boolean,boolean) is $comment$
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

Replaced lists are remembered for 30 days. A Python worker without an application name uses
`default:` with its `Tasks` module or its queues, so it must not prune if it never had schedules.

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

create or replace function _stall_findings()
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
begin
  return query
  select 'warning', 'backlog behind group', format('queue "%s"', q.name),
    format('%s or more jobs wait for a slot, the first for %s; most are in group "%s"',
      g.jobs, date_trunc('second', g.duration), left(g.key, 200)) collate "default",
    'Check the job that holds the group''s slot. Raise the group''s limit with set_group_limits, '
      'or pause the group with pause_group and then cancel its jobs. '
      || _listing_hint(jsonb_build_object('queue', q.name, 'group_key', g.key))
  from queue q, _group_stall(q, clock) g
  where q.current and not _is_paused(q.id, q.paused)
  order by q.name;

  return query
  select 'warning', 'long-running job', format('queue "%s"', q.name),
    concat(format('job %s has run for %s', r.ids[1], date_trunc('second', r.duration)),
      ', and ' || nullif(cardinality(r.ids) - 1, 0) || ' more for too long',
      '; task "' || nullif(r.task, '') || '"',
      '; a run usually takes ' || round(extract(epoch from r.usual), 3) || ' s'),
    'If the handler is blocked, cancel the job or restart its worker. Set max_run_time to limit '
      'later attempts. ' || _listing_hint(
        jsonb_build_object('queue', q.name, 'state', 'running', 'ids', r.ids[1:100]))
  from queue q, _long_running_jobs(q.id, clock) r
  where q.current
  order by q.name, r.task;

  return query
  select 'warning', 'failing jobs hold slots', format('queue "%s"', f.queue),
    concat(
      format('%s or more jobs have failed %s or more times, such as job %s; attempts take up to %s',
        cardinality(f.ids), f.failures, f.ids[1], date_trunc('second', f.run_time)),
      '; task "' || f.task || '"'),
    'To free the slots, pause the queue, suspend the jobs when their attempts have ended, and '
      'resume the queue. Resume the jobs after you have fixed the cause. '
      || _listing_hint(jsonb_build_object('queue', f.queue, 'ids', f.ids[1:100]))
  from (
    select j.queue, j.task, array_agg(j.job_id order by j.job_id) as ids,
      min(j.failures) as failures, max(j.run_time) as run_time
    from _slowly_failing_jobs(clock) j
    group by j.queue, j.task
  ) f
  order by f.queue collate "C", f.task;

  return query
  select 'warning', 'schedule skips ticks', format('schedule "%s"', s.name),
    format('it has enqueued no job for %s, because %s', date_trunc('second', s.duration),
      coalesce('its job ' || j.id || ' is unfinished', 'an earlier job was unfinished')),
    'Finish or cancel that job, or give the schedule a longer interval. '
      || _listing_hint(jsonb_strip_nulls(
        jsonb_build_object('queue', s.queue, 'ids', j.ids)))
  from _skipping_schedules(clock) s
  left join lateral (
    select x.id, array[x.id] as ids from job x where x.id = s.last_job_id offset 0
  ) j on true
  order by s.name;
end
$$;

comment on function _stall_findings() is 'Private: returns doctor''s findings about backlogs behind groups, long-running jobs, failing jobs that hold slots, and schedules that skip their ticks.';

create or replace function stall_metrics()
returns table (queue text, kind text, duration interval)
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
  return query
  with skipping as materialized (
    select s.queue, max(s.duration) as duration from _skipping_schedules(clock) s group by s.queue
  ), failing as materialized (
    select f.queue, max(f.duration) as duration from _slowly_failing_jobs(clock) f group by f.queue
  )
  select q.name collate "default", k.kind, coalesce(k.duration, '0')
  from queue q
  left join skipping s on s.queue = q.name collate "C"
  left join failing f on f.queue = q.name collate "C"
  cross join lateral (
    values
      ('failing', f.duration),
      ('group', (
        select g.duration from _group_stall(q, clock) g where not _is_paused(q.id, q.paused))),
      ('running', (select max(r.duration) from _long_running_jobs(q.id, clock) r)),
      ('schedule', s.duration),
      ('unknown_task', (
        select clock - min(j.enqueued_at)
        from _queue_lanes(q.id, clock) l
        cross join lateral (values (l.tail, clock), (clock, '294276-01-01Z')) r (earliest, latest)
        cross join _first_jobs(l.id, r.earliest, r.latest, _lane_sample_size()) j
        where j.lease_until is null and j.headers <question mark> 'task'
          and (select * from _has_unknown_task(j.id, j.token, j.last_error, j.run_at, clock))))
  ) k (kind, duration)
  where q.current
  order by q.name, k.kind;
end
$$;

comment on function stall_metrics() is $comment$
Returns how long each kind of stall has lasted in each queue, for a metrics exporter.

Each queue has a row for each `kind`. `duration` is 0 unless `doctor` reports that finding.

* `failing`: `failing jobs hold slots`. The longest time since such a job first failed.
* `group`: `backlog behind group`. The time for which the first job has been due.
* `running`: `long-running job`. The longest time for which such a job has run.
* `schedule`: `schedule skips ticks`. The longest time since such a schedule enqueued a job.
* `unknown_task`: `unknown task`. The time since the oldest such job was enqueued.

Example:
  select duration from pgq_sql.stall_metrics() where queue = 'emails' and kind = 'group';
  -- 00:00:00
$comment$;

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
    '_confirm_pruning(schedule_declaration,boolean,timestamp with time zone)',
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
    '_has_late_jobs(bigint)',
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
    '_last_failed_run(job,timestamp with time zone)',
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
    '_missing_schedules(timestamp with time zone)',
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
    '_slowly_failing_jobs(timestamp with time zone)',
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
    '_step_findings(bigint[])',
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
    '_waits_without_deadline(bigint,timestamp with time zone)',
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

create or replace function _confirm_pruning(
  list schedule_declaration,
  name_is_shared boolean,
  clock timestamptz
)
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  update schedule_owner o set changed_at = clock
  where o.state = 'pruned' and o.changed_at < clock
    and _is_same_application(list, o.application, o.queues)
    and not exists (select from schedule s where s.name = o.schedule)
    and exists (
      select from schedule_declaration d
      where d.application = o.application and o.schedule = any (d.schedules)
        -- Once no refusal is possible or outstanding, the time stays, so that the row expires.
        and (d.replaced_at > clock - _rollout_period() or d.refused_at > o.changed_at)
        -- Under a shared name, a list without a common schedule belongs to another service.
        and (not name_is_shared or d.schedules && list.schedules));
end
$$;

comment on function _confirm_pruning(schedule_declaration,boolean,timestamp with time zone) is 'Private: records that an application has again applied a list without the schedules that it pruned. _missing_schedules then disregards the earlier refusals of these schedules.';

create or replace function _last_failed_run(j job, clock timestamptz)
returns table (previous_failed_at timestamptz, failed_at timestamptz, run_time interval)
language sql
stable
as $$
  select failure.previous, failure.latest, coalesce(
    (select failure.latest - s.started_at
      from (select * from attempt_start x where x.job_id = j.id order by x.token desc limit 5) s
      where s.started_at >= failure.previous and s.started_at < failure.latest
        -- Workers may have claimed and released a due job since the failure. A scheduled job has
        -- another token only if that run was snoozed, or a later one was.
        and (s.token = j.token or j.run_at <= clock)
      order by s.token desc
      limit 1),
    (select least(
        _seconds(max(m.seconds)),
        failure.latest - failure.previous,
        -- An attempt without a heartbeat ended within its first lease. Once the job runs again,
        -- a missing start proves nothing, because a sweep may have deleted it.
        case when j.lease_until is null then coalesce(j.visibility_timeout,
          (select q.visibility_timeout from queue q where q.version = j.settings)) end)
      -- A report can arrive in the next minute. Until it does, the previous failure stands in.
      from (
        values (failure.previous), (failure.previous + interval '1 minute'),
          (failure.latest), (failure.latest + interval '1 minute')
      ) report (sent_at)
      cross join lateral (
        select greatest(
          -- The mean of the failed runs, if every other run took as long as the longest one.
          (x.run_seconds - greatest(x.runs - x.failed, 0) * x.max_run_seconds) / x.failed,
          -- Quick successes make that bound useless. The longest run then counts as this job's if
          -- its current attempt is long, and has taken twice the highest possible mean of those.
          (select x.max_run_seconds from _attempt_start(j) s
            where x.completed > 0 and clock - s.started_at
              >= _seconds(greatest(60, 2 * x.run_seconds / nullif(x.completed, 0)))),
          0) as seconds
        from task_minute x
        where x.minute = date_bin('1 minute', report.sent_at, 'epoch')
          and x.queue_id = _queue_of(j.lane_id)
          and x.task = _tracked_task(j.headers -> 'task') collate "C"
          and x.failed > 0
        offset 0
      ) m
      having count(*) > 0))
  from (
    select min(e.failed_at) as previous, max(e.failed_at) as latest
    from (
      select x.failed_at from job_error x where x.job_id = j.id order by x.number desc limit 2
    ) e
    having count(e.failed_at) = 2
  ) failure
  offset 0
$$;

comment on function _last_failed_run(job,timestamp with time zone) is 'Private: returns the times of a job''s last two failures, and for how long the last failed attempt ran. It returns no row unless both are recorded. run_time is null if unknown.';

create or replace function _missing_schedules(clock timestamptz)
returns table (name text, application text, refused_at timestamptz)
language plpgsql
volatile
set search_path from current
as $$
declare
  -- A worker sends its first report within this time after its declaration.
  report_delay constant interval := interval '10 seconds';
begin
  return query
  select o.schedule, o.application, max(d.refused_at)
  from schedule_owner o
  join schedule_declaration d on d.application = o.application and o.schedule = any (d.schedules)
  -- A named application passes no queues, so its remaining schedules supply them.
  cross join lateral (
    select coalesce(d.queues, array_agg(s.queue)) from schedule s where s.name = any (d.schedules)
  ) known (queues)
  where o.state = 'pruned'
    and not exists (select from schedule s where s.name = o.schedule)
    -- Until then, the rollout may still replace the refused worker.
    and d.replaced_at <= clock - _rollout_period()
    -- changed_at is the time at which a worker last applied the new list.
    and d.refused_at > o.changed_at
    -- Of the workers that started since the rollout began, only later ones are still running.
    and least(o.changed_at + report_delay, d.refused_at) < (
      select min(w.first_seen_at) from workers w
      where w.state in ('live', 'stalled') and w.first_seen_at >= d.replaced_at
        and (known.queues is null
          or exists (select from unnest(known.queues) q where _serves_queue(w.queues, q))))
  group by o.schedule, o.application;
end
$$;

comment on function _missing_schedules(timestamp with time zone) is 'Private: returns the pruned schedules that a rollback has not restored.';

create or replace function _slowly_failing_jobs(clock timestamptz)
returns table (
  queue text,
  task text,
  job_id bigint,
  failures integer,
  run_time interval,
  duration interval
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
  max_errors constant integer := 5000;
  errors bigint;
  candidates bigint[];
begin
  -- The error histories lead to a retry even if it waits in the middle of a backlog. Their index
  -- rules out the many jobs that have failed only once or twice.
  select count(*), array_agg(distinct e.job_id) filter (where e.number >= _failure_threshold())
  into errors, candidates
  from (
    select x.job_id, x.number from job_error x
    order by x.job_id desc, x.number desc limit max_errors
  ) e;

  -- Many histories, such as those of dead jobs, must not hide the jobs that run now or next.
  if errors = max_errors then
    candidates := candidates || array(
      select j.id
      from queue q
      cross join _queue_lanes(q.id, clock) l
      cross join lateral (values (l.tail, clock), (clock, '294276-01-01Z')) r (earliest, latest)
      cross join _first_jobs(l.id, r.earliest, r.latest, _lane_sample_size()) j
      where q.current and _failed_runs(j.id, j.attempt, j.last_error) >= _failure_threshold());
  end if;

  return query
  with slow as materialized (
    select j.id, j.lane_id, _tracked_task(j.headers -> 'task') as task,
      j.lease_until is not null as has_lease, counted.failures, last_run.run_time
    from job j
    cross join lateral (
      select _failed_runs(j.id, j.attempt, j.last_error) - (j.lease_until is not null)::integer
      offset 0
    ) counted (failures)
    cross join lateral (
      select * from _last_failed_run(j, clock) where counted.failures >= _failure_threshold()
      offset 0
    ) last_run
    where j.id = any (candidates)
      -- A suspended or parked job cannot take a slot.
      and j.run_at < 'infinity'
      -- The jobs of an outbox have their own finding.
      and not _is_outbox_job(j.max_attempts, j.headers)
      and (last_run.run_time >= interval '1 minute'
        -- Shorter attempts also occupy a slot most of the time if the backoff is shorter still.
        -- A release moves run_at, so the wait before the attempt counts as well as the one after.
        or last_run.run_time >= interval '1 second'
          and (j.run_at <= last_run.failed_at + last_run.run_time
            or last_run.failed_at <= last_run.previous_failed_at + 2 * last_run.run_time))
  )
  select q.name collate "default", nullif(s.task, ''), s.id, s.failures, s.run_time,
    clock - (
      -- The history can begin with failures from before a redrive.
      select min(e.failed_at)
      from (
        select x.failed_at from job_error x where x.job_id = s.id
        order by x.number desc limit s.failures
      ) e)
  from slow s
  cross join lateral (
    select v.name from queue v
    where v.id = _queue_of(s.lane_id) and v.current and not _is_paused(v.id, v.paused) offset 0) q
  -- A job can have reached a sleep or a wait since it failed.
  where s.has_lease or _substate(s.id, clock) = 'retrying';
end
$$;

comment on function _slowly_failing_jobs(timestamp with time zone) is 'Private: returns the running and retrying jobs that keep failing after long attempts. run_time is that of the last failed attempt, and duration is the time since the first.';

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

To enqueue a job for each row of a query, write `select count(pgq_sql.enqueue(...)) from t`. Without
`count`, the function runs only for the rows that the driver fetches. Do not write
`select (pgq_sql.enqueue(...)).*`, which calls it once per result column and adds two jobs.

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

comment on function claim_group(text,text,integer,interval) is $comment$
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
  select count(pgq_sql.enqueue('events', group_key => key))
  from unnest(array['ada', 'bob', 'ada']) key;
  select array_agg(group_key) from pgq_sql.claim_group(queue => 'events', worker => 'worker-2');
  -- {ada,ada}
$comment$;

comment on column schedule_owner.changed_at is
  'changed_at of the schedule as it was declared, or the time at which it was pruned. '
  '_confirm_pruning advances that time during the rollout.';

comment on function _due_before_wait(bigint,timestamp with time zone) is 'Private: returns the run time that a job would have if its handler were not waiting.';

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
  select count(pgq_sql.enqueue('emails', group_key => 'acme')) from generate_series(1, 3);
  select pgq_sql.pause_group('emails', 'acme');
  select group_key, jobs, reason from pgq_sql.largest_groups('emails');
  -- acme | 3 | group paused
$comment$;

if current_setting('pgq_install.committed') = any ('{base,0002,0003,0004,0005,0006,0007,0008,0009}') then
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

if current_setting('pgq_install.committed') = any ('{base,0003,0004,0005,0006,0007,0008,0009}') then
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

if current_setting('pgq_install.committed') = any ('{base,0004,0005,0006,0007,0008,0009}') then
drop function if exists
  _select_grouped(queue,integer,boolean,boolean,integer,boolean),
  _scan_lanes(queue,integer,boolean,integer,boolean),
  _rotate_candidates(queue,integer,boolean,boolean),
  _apply_group_limits(queue,group_state[],text[],timestamp with time zone),
  _check_dead_letter(bigint,text,jsonb,jsonb);
end if;

if current_setting('pgq_install.committed') = any ('{base,0005,0006,0007,0008,0009}') then
drop function if exists
  _reschedule_batch(jsonb,bigint[],boolean,timestamp with time zone),
  _count_by_error(jsonb,integer),
  _change_live_batch(text,jsonb,bigint[],boolean),
  _reserve_external_id(bigint,text);
end if;

if current_setting('pgq_install.committed') = any ('{base,0006,0007,0008,0009}') then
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

if current_setting('pgq_install.target') in ('', '0009') then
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

update alembic_version set version_num = '0009' where version_num = '0008';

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
elsif replace(installed, 'base', '0000') < '0009' then
  raise exception 'schema % is at %, this script starts from 0008',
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
