-- Migrates the job queue pgq_sql from release 0009 to 0010.
--
-- This is one statement. It runs in the caller's transaction if there is one, and changes no
-- setting. It does nothing if the schema is already at 0010 or a later release.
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

set local pgq_install.releases = '{0001,0002,0003,0004,0005,0006,0007,0008,0009,0010}';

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
elsif installed = '0009' then
-- DROP IF EXISTS would send hundreds of notices.
perform set_config('client_min_messages', 'warning', true);
begin
-- Some tools replace question marks, and some checkouts change line endings.
execute replace(replace($changes$

set local pgq_install.added_functions = '{
"_advice_state()", "_early_objects()", "_ended_transactions()", "_latest_failures(bigint,integer)",
"_mean_failed_seconds(task_minute)", "_notify_findings()", "_notify_waiters()",
"_polling_lock_key(timestamp with time zone)", "_polling_period_end(timestamp with time zone)",
"_set_advice_state(jsonb)", "_sweep_stopped_attempts(integer)", "wait_advice()"}';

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
{stopped_attempt,c57e60574d69ac417b82500a479e3cbb}}';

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

set local pgq_install.target = '0010';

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

-- Changes the tables of release 0009 to those of release 0010.

do $$
begin
  perform _lock_for_migration('{{job, comment}, {access_grant, share row exclusive}}');
end $$;

-- A downgrade keeps this table for running calls, so it may exist.
create table if not exists stopped_attempt (
  job_id bigint not null,
  number bigint not null,
  primary key (job_id, number)
);

-- A role that could dump the schema before the upgrade can dump it afterwards.
do $$
declare
  statement text;
begin
  for statement in
    select format(
      'grant select on stopped_attempt to %s',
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
    format('Check the server''s clock, which was probably set back. Ticks that fired early can '
      'fire again if you continue from the current time. To do so, as the owner of the schema, '
      'run: update %1$I.schedules set paused = true, last_run_at = null, last_skip_at = null '
      'where name = %2$L; select %1$I.resume_schedule(%2$L);', current_schema(), s.name)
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
  return '0010';
end
$$;

comment on function schema_version() is $comment$
Returns the installed release of the schema.

Example:
  select pgq_sql.schema_version();
  -- 0010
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
          'stopping_lease', 'stopped_attempt', 'retry_state']),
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

  -- This check is last because it may use the time that remains of statement_timeout.
  return query select * from _notify_findings();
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

If several sessions are waiting for the lock of `NOTIFY`, the call observes them for up to two
seconds.

Example:
  select severity, finding, subject, hint from pgq_sql.doctor() where severity <> 'info';
$comment$;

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
    ('stopped_attempt_pkey', 'stopped_attempt', 'primary',
      '(job_id, number)'),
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
      ('wait_advice', 'function', '{worker}', '0010', 'worker'),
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
    _sweep_crash_counts(n), _sweep_stopping_leases(n), _sweep_stopped_attempts(n),
    _sweep_retry_states(n)]);
end
$$;

comment on function _sweep_side_rows(integer) is 'Private: checks up to n entries of each side table, deletes those whose job is no longer stored, and returns whether more may be due.';

create or replace function _own_objects()
returns table (kind text, name text)
language plpgsql
immutable
rows 1000
set search_path from current
as $$
begin
  return query select o.kind, o.name from _early_objects() o;
  return query select 'function', unnest(array[
    '_advice_state()',
    '_confirm_pruning(schedule_declaration,boolean,timestamp with time zone)',
    '_early_objects()',
    '_ended_transactions()',
    '_last_failed_run(job,timestamp with time zone)',
    '_latest_failures(bigint,integer)',
    '_mean_failed_seconds(task_minute)',
    '_missing_schedules(timestamp with time zone)',
    '_notify_findings()',
    '_notify_waiters()',
    '_polling_lock_key(timestamp with time zone)',
    '_polling_period_end(timestamp with time zone)',
    '_set_advice_state(jsonb)',
    '_slowly_failing_jobs(timestamp with time zone)',
    '_sweep_stopped_attempts(integer)',
    'wait_advice()']);
  return query select 'relation', unnest(array[
    'stopped_attempt']);
end
$$;

comment on function _own_objects() is 'Private: returns the signature of each function, and the name of each table, view, sequence and type, that this release or an earlier one installs.';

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
  insert into stopped_attempt (job_id, number)
  select u.id, latest.number
  from unnest(job_ids) u (id)
  cross join lateral (
    select e.number from job_error e where e.job_id = u.id order by e.number desc limit 1
  ) latest
  -- An import can bring a job back with a shorter history.
  on conflict do nothing;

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

comment on function _record_stopped_attempts(bigint[]) is 'Private: records that the leases of these jobs have expired after announce_stop, and passes the count of crashes and the state as a suspect on to their next attempts.';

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
          _mean_failed_seconds(x),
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
      select x.failed_at from job_error x
      where x.job_id = j.id and x.number <= (select f.number from _latest_failures(j.id, 1) f)
      order by x.number desc
      limit 2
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
    and (
      -- Of the workers that started since the rollout began, only later ones are still running.
      select min(w.first_seen_at) > least(o.changed_at + report_delay, d.refused_at)
        -- A worker that started after the refusals has the new list, or it would have restored
        -- the schedule. Before release 0009, its declaration did not advance changed_at.
        and min(w.first_seen_at) <= d.replaced_at + _rollout_period() + report_delay
      from workers w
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
  min_run_time constant interval := interval '1 second';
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
  with slow_task as materialized (
    select distinct m.queue_id, m.task from task_minute m
    where m.minute <= clock and _mean_failed_seconds(m) >= date_part('epoch', min_run_time)
  ), slow as materialized (
    select j.id, j.lane_id, _tracked_task(j.headers -> 'task') as task,
      j.lease_until is not null as has_lease, counted.failures, last_run.run_time
    from job j
    cross join lateral (
      select _failed_runs(j.id, j.attempt, j.last_error) - (j.lease_until is not null)::integer
      -- In an outage, thousands of jobs fail quickly. Skip those for which _last_failed_run has no
      -- evidence of a long attempt, before their histories are read.
      where j.lease_until is not null
        or (_queue_of(j.lane_id), _tracked_task(j.headers -> 'task') collate "C")
          in (select t.queue_id, t.task from slow_task t)
        or exists (select from attempt_start a where a.job_id = j.id offset 0)
      offset 0
    ) ended (runs)
    cross join lateral (
      select ended.runs - count(*)::integer from stopped_attempt a
      where a.job_id = j.id
        -- Earlier entries precede a redrive.
        and a.number > (select max(e.number) from job_error e where e.job_id = a.job_id)
          - ended.runs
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
        or last_run.run_time >= min_run_time
          and (j.run_at <= last_run.failed_at + last_run.run_time
            or last_run.failed_at <= last_run.previous_failed_at + 2 * last_run.run_time))
  )
  select q.name collate "default", nullif(s.task, ''), s.id, s.failures, s.run_time,
    -- The history can begin with failures from before a redrive.
    clock - (select min(f.failed_at) from _latest_failures(s.id, s.failures) f)
  from slow s
  cross join lateral (
    select v.name from queue v
    where v.id = _queue_of(s.lane_id) and v.current and not _is_paused(v.id, v.paused) offset 0) q
  -- A job can have reached a sleep or a wait since it failed.
  where s.has_lease or _substate(s.id, clock) = 'retrying';
end
$$;

comment on function _slowly_failing_jobs(timestamp with time zone) is 'Private: returns the running and retrying jobs that keep failing after long attempts. run_time is that of the last failed attempt, and duration is the time since the first.';

create or replace function _advice_state()
returns table (
  asked_at numeric,
  sampled_since numeric,
  polled_until numeric,
  waited numeric,
  counted_at numeric,
  counted bigint,
  held_key bigint,
  contended_rate numeric
)
language sql
stable
set search_path from current
as $$
  select *
  from jsonb_to_record(
    coalesce(nullif(current_setting(_setting_name('advice'), true), ''), '{}')::jsonb
  ) s (asked_at numeric, sampled_since numeric, polled_until numeric, waited numeric,
    counted_at numeric, counted bigint, held_key bigint, contended_rate numeric)
$$;

comment on function _advice_state() is 'Private: returns what the session''s earlier calls of wait_advice have observed.';

create or replace function _early_objects()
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
    '_batch_items(jsonb,integer,text[],interval[],timestamp with time zone[],text,interval,interval,jsonb)',
    '_batch_requests(job_request,jsonb,jsonb[],integer[],interval[],timestamp with time zone[],jsonb[],text[],text[])',
    '_begin_sweep(text,integer)',
    '_begin_wait(bigint,text,text[],interval,timestamp with time zone,boolean,timestamp with time zone)',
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
    '_can_be_job(jsonb,jsonb,integer,interval,timestamp with time zone,integer,timestamp with time zone)',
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
    '_check_batch_keys(text[],text,interval,interval,interval[],timestamp with time zone[],text[])',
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
    '_check_run_options(integer,interval,interval,text,double precision,interval,interval,numrange)',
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
    '_choose_batch(queue,tid[],bigint[],integer,timestamp with time zone,timestamp with time zone)',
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
    '_debounce_run_at(timestamp with time zone,interval,timestamp with time zone,timestamp with time zone)',
    '_debounced(timestamp with time zone,interval,timestamp with time zone,timestamp with time zone)',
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
    '_enqueue_items(queue,jsonb,text[],jsonb[],integer[],interval[],timestamp with time zone[],jsonb[],integer,interval,interval,text,double precision,interval,interval,numrange,text[],text[],text,interval,interval,bigint,bigint[],text,jsonb)',
    '_enqueue_job(queue,jsonb,integer,interval,timestamp with time zone,integer,interval,interval,text,double precision,interval,interval,numrange,text,text,text,interval,interval,bigint,bigint[],text,jsonb)',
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
    '_groups_below(bigint,integer,bigint,text,integer,timestamp with time zone,timestamp with time zone)',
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
    '_insert_batch(queue,job_request,jsonb[],integer[],interval[],timestamp with time zone[],jsonb[],text[])',
    '_insert_job(queue,job_request)',
    '_insert_job_with_options(queue,job_request)',
    '_insert_jobs(queue,jsonb[],integer[],interval[],timestamp with time zone[],jsonb[],text[],integer,interval,interval,text,double precision,interval,interval,numrange)',
    '_insert_new_batch(queue,job_request,jsonb[],integer[],interval[],timestamp with time zone[],jsonb[],text[])',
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
    '_is_due_by_wait(timestamp with time zone,timestamp with time zone,timestamp with time zone)',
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
    '_is_valid_job(jsonb,jsonb,integer,interval,timestamp with time zone,integer,timestamp with time zone)',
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
    '_lowest_sufficient(double precision,text,double precision,double precision,double precision,double precision,double precision,double precision,double precision)',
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
    '_merge_queue_settings(queue,integer,interval,text,double precision,interval,interval,numrange,interval,interval,interval,text,text,integer,integer,interval,integer,text,boolean,integer,text[])',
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
    '_next_in_groups(queue,text[],integer[],timestamp with time zone,timestamp with time zone,integer)',
    '_next_job_id()',
    '_next_maintenance_at(bigint)',
    '_next_queues(bigint,bigint)',
    '_next_run(bigint[],text,timestamp with time zone)',
    '_next_tick(bigint[],interval,text,timestamp with time zone)',
    '_next_time(bigint[],timestamp without time zone)',
    '_next_token(bigint,bigint)',
    '_next_within_limits(queue,text[],integer[],timestamp with time zone,timestamp with time zone)',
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
    '_park_group_jobs(queue,text,bigint[],integer,timestamp with time zone,timestamp with time zone)',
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
    '_record_declaration(schedule_declaration,text[],boolean,boolean,bytea,timestamp with time zone)',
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
    '_rotate_groups(queue,bigint,integer,text[],timestamp with time zone,timestamp with time zone)',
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
    '_settings(queue,integer,interval,text,double precision,interval,interval,numrange,interval,interval,interval,text,text,integer,integer,interval,integer,text,boolean,integer,text[])',
    '_settle_before_claim(bigint[],bigint[],text[],jsonb[],text[],interval[],boolean[],jsonb[],interval[])',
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
    'alter_queue(text,integer,interval,text,double precision,interval,interval,numrange,interval,interval,interval,text,text,integer,integer,interval,integer,text,boolean,integer,text[],jsonb)',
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
    'create_queue(text,integer,interval,text,double precision,interval,interval,numrange,interval,interval,interval,text,text,integer,integer,interval,integer,text,boolean,integer,jsonb)',
    'dead_letter(bigint,bigint,text)',
    'dead_letter_job(bigint,text)',
    'dead_letter_many(bigint[],bigint[],text[])',
    'declare_schedules(text,jsonb[],text[],boolean,boolean)',
    'deliver_outbox(text,jsonb[],interval)',
    'discard_dead(bigint[],text,integer)',
    'discard_done(bigint)',
    'doctor()',
    'drop_queue(text,boolean)',
    'enqueue(text,jsonb,integer,interval,timestamp with time zone,integer,interval,interval,text,double precision,interval,interval,numrange,text,text,text,interval,interval,bigint,bigint[],text,jsonb,jsonb)',
    'enqueue_many(text,jsonb[],integer[],interval[],timestamp with time zone[],jsonb[],integer,interval,interval,text,double precision,interval,interval,numrange,text[],text[],text,interval,interval,bigint,bigint[],text,jsonb)',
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
    'publish(text,jsonb,integer,interval,timestamp with time zone,text,jsonb,text,text,interval,interval,interval,boolean,jsonb)',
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
    'report_worker(text,text[],text,bigint,text,bigint,text,integer,integer,jsonb,text,boolean,interval,jsonb)',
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
    'schedule(text,text,text,interval,jsonb,text,text,interval,text,integer,integer,interval,interval,text,double precision,interval,interval,numrange,text,text,jsonb,jsonb)',
    'schema_version()',
    'set_group_limits(text,text,integer,integer,interval)',
    'set_remote_subscriptions(integer,text[])',
    'set_shard(integer)',
    'set_storage(text)',
    'settle_and_claim(text[],text,integer,bigint[],bigint[],text[],jsonb[],text[],interval[],boolean[],integer[],boolean[],bigint,interval,jsonb[],interval[],jsonb)',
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

comment on function _early_objects() is 'Private: returns the part of _own_objects that the releases up to 0008 install.';

create or replace function _ended_transactions()
returns bigint
language sql
stable
return pg_snapshot_xmax(pg_current_snapshot())::text::bigint;

comment on function _ended_transactions() is 'Private: returns a number that grows by about one for each writing transaction that ends on the server.';

create or replace function _latest_failures(id bigint, n integer)
returns table (number bigint, failed_at timestamptz)
language sql
stable
as $$
  select e.number, e.failed_at from job_error e
  where e.job_id = id
    and not exists (
      select from stopped_attempt s where s.job_id = e.job_id and s.number = e.number offset 0)
  order by e.number desc
  limit n
$$;

comment on function _latest_failures(bigint,integer) is 'Private: returns the last n entries of a job''s error history, without the attempts that were killed after announce_stop.';

create or replace function _mean_failed_seconds(m task_minute)
returns double precision
language sql
immutable
return (m.run_seconds - greatest(m.runs - m.failed, 0) * m.max_run_seconds) / nullif(m.failed, 0);

comment on function _mean_failed_seconds(task_minute) is 'Private: returns the lowest possible mean time of a minute''s failed runs, or null if none failed. It assumes that every other run took as long as the longest one.';

create or replace function _notify_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language plpgsql
volatile
set search_path from current
as $$
declare
  samples constant integer := 20;
  pause constant interval := interval '100 ms';
  min_waiters constant integer := 2;
  max_low_samples constant integer := 2;
  timeout_margin constant interval := interval '500 ms';

  deadline constant timestamptz := statement_timestamp() - timeout_margin
    + nullif(current_setting('statement_timeout')::interval, interval '0');
  waiters integer;
  total integer := 0;
  low_samples integer := 0;
begin
  -- A router calls its shards in turn, so their pauses would add up and exceed its own timeout.
  if current_setting('application_name') = 'pgq-router' or _notify_waiters() < min_waiters then
    return;
  end if;

  for remaining in reverse samples..1 loop
    -- A timeout would lose the other findings too.
    if clock_timestamp() + remaining * pause > deadline then
      return;
    end if;
    perform pg_sleep_for(pause);
    waiters := _notify_waiters();
    total := total + waiters;
    low_samples := low_samples + (waiters < min_waiters)::integer;
    if low_samples > max_low_samples then
      return;
    end if;
  end loop;

  return query
  select 'warning', 'commits wait for NOTIFY', 'server',
    format('on average, %s sessions waited for the lock of NOTIFY during %s seconds',
      round(total::numeric / samples), round(extract(epoch from samples * pause))),
    'Transactions that notify commit one at a time, in all databases of the server. Upgrade '
      'Python workers to 0.10 or later, or call wait_advice in your own consumers, or set '
      'notify => false on their queues. Also look for a frozen worker, other programs that send '
      'NOTIFY, and an absent synchronous standby.';
end
$$;

comment on function _notify_findings() is 'Private: returns doctor''s finding about sessions that keep waiting for the lock of NOTIFY.';

create or replace function _notify_waiters()
returns integer
language plpgsql
volatile
set search_path from current
as $$
begin
  return (
    select count(*)::integer from pg_catalog.pg_locks l
    where l.locktype = 'object'
      and l.classid = 'pg_catalog.pg_database'::regclass
      and l.objid = 0
      and not l.granted);
exception when insufficient_privilege then
  -- An administrator has revoked the access to pg_locks.
  return 0;
end
$$;

comment on function _notify_waiters() is 'Private: returns the number of sessions, in all databases, that wait for the lock of NOTIFY.';

create or replace function _polling_period_end(clock timestamptz)
returns timestamptz
language sql
stable
return date_bin('30 s', clock, 'epoch') + interval '30 s';

comment on function _polling_period_end(timestamp with time zone) is 'Private: returns the next full or half minute, at which all consumers that poll because of contention try notifications again.';

create or replace function _polling_lock_key(clock timestamptz)
returns bigint
language sql
stable
return hashfloat8extended(
  date_part('epoch', _polling_period_end(clock)), 'worker_report'::regclass::bigint);

comment on function _polling_lock_key(timestamp with time zone) is 'Private: returns the key of the advisory lock with which one consumer asks all consumers of the installation to poll.';

create or replace function _set_advice_state(state jsonb)
returns text
language sql
volatile
return set_config(_setting_name('advice'), state::text, false);

comment on function _set_advice_state(jsonb) is 'Private: stores a row of _advice_state for the session''s next call of wait_advice.';

create or replace function _sweep_stopped_attempts(n integer)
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
  examined constant tid[] := array(select s.ctid from stopped_attempt s order by s.job_id limit n);
begin
  if cardinality(examined) = 0 then
    return false;
  end if;
  delete from stopped_attempt s
  where s.ctid = any (array(
    select e.ctid
    from stopped_attempt e
    where e.ctid = any (examined) and not exists (select from job j where j.id = e.job_id offset 0)
    for update skip locked));
  return found and cardinality(examined) = n;
end
$$;

comment on function _sweep_stopped_attempts(integer) is 'Private: checks the first n rows of stopped_attempt and deletes those whose jobs have ended. It returns whether more may be left.';

create or replace function wait_advice()
returns table (poll_ms integer, valid_ms integer)
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  -- Times are in seconds, and rates in transactions per second.
  sample_pause constant numeric := 0.05;
  polling_pause constant numeric := 0.5;
  quiet_pause constant numeric := 1.0;
  max_total_wait constant numeric := 1.0;
  idle_rate constant numeric := 10.0;
  waiters_after_polling constant integer := 4;

  clock constant timestamptz := _now();
  asked_at constant numeric := extract(epoch from clock);
  polling_key constant bigint := _polling_lock_key(clock);
  state record;
  rate numeric;
  waiters integer;
  has_just_polled boolean;
  should_poll boolean;
  pause numeric;
begin
  select * into state from _advice_state();
  rate := (_ended_transactions() - state.counted) / greatest(asked_at - state.counted_at, 0.001);

  -- 1. End the polling that this session has begun.
  if state.held_key <> polling_key
    or (asked_at >= state.counted_at + polling_pause
      and state.held_key is not null
      -- Commits that stalled have left a contended_rate of zero.
      and rate < greatest(state.contended_rate / 2, idle_rate))
  then
    perform pg_advisory_unlock(state.held_key);
    state.held_key := null;
    state.contended_rate := null;
  end if;
  should_poll := state.held_key is not null or not _lock_is_shareable(polling_key);

  -- 2. Look for contention.
  if not should_poll then
    waiters := _notify_waiters();
    if (asked_at - state.asked_at between 0 and 2 * quiet_pause) is not true then
      state.sampled_since := asked_at;
      state.waited := null;
    end if;
    has_just_polled := abs(asked_at - state.polled_until) < polling_pause;
    state.waited := case
      when waiters = 0 then null
      -- One sample does not show that the wait lasts.
      when state.waited is null then 0
      else state.waited + waiters * least(asked_at - state.asked_at, sample_pause) end;

    -- Just after polling, the load has probably continued, so one sample is enough.
    if state.waited >= max_total_wait or (has_just_polled and waiters >= waiters_after_polling) then
      should_poll := true;
      if pg_try_advisory_lock(polling_key) then
        state.held_key := polling_key;
        state.contended_rate := rate;
      end if;
    end if;
  end if;

  -- 3. Answer.
  if should_poll then
    poll_ms := 10;
    pause := least(polling_pause, extract(epoch from _polling_period_end(clock) - clock));
    state.polled_until := asked_at + pause;
    state.sampled_since := state.polled_until;
    state.waited := null;
  else
    pause := case
      when has_just_polled then 0.01
      when waiters > 0 then sample_pause
      -- Notifications that have just begun may be the start of a flood, so the pause grows slowly.
      else least(greatest(asked_at - state.sampled_since, sample_pause), quiet_pause) end;
  end if;
  valid_ms := ceil(1000 * pause)::integer;

  -- 4. Begin a new measurement of the rate at the first waiters, and after each polling_pause of
  -- polling. Just after polling, the old one continues, because a single sample gives no rate.
  if (state.waited = 0 and has_just_polled is not true)
    or (should_poll and (asked_at < state.counted_at + polling_pause) is not true)
  then
    state.counted_at := asked_at;
    state.counted := _ended_transactions();
  end if;
  state.asked_at := asked_at;
  perform _set_advice_state(to_jsonb(state));
  return next;
end
$$;

comment on function wait_advice() is $comment$
Returns whether an idle consumer should poll instead of listening, so that producers need not wait.

Transactions that notify commit one at a time. This function advises all consumers to poll when
sessions keep waiting for each other in this way. Call it after a notification, unless less than
`valid_ms` milliseconds have passed since the previous answer.

* If `poll_ms` is null, wait for notifications as usual. Call `wait_begin` unless it is in effect.
* Otherwise call `wait_end` if `wait_begin` is in effect, and sleep at most `poll_ms` milliseconds
  after an empty claim. Ask again after `valid_ms`, even without a notification.

The function compares the calls of a session, and can keep an advisory lock between them. Call it
on the connection of `wait_begin`, outside a transaction block. A consumer that never calls it
keeps its notifications.

Example:
  select poll_ms from pgq_sql.wait_advice();
  -- null
$comment$;

comment on function wait_begin(text) is $comment$
Registers the session as an idle consumer, so that producers of a queue send notifications.

Returns the channel to `LISTEN` on, which must be quoted as an identifier. Claim once more before
you sleep, and keep polling, because a notification can be missed. Pair each call with one
`wait_end`. A rollback does not undo the registration. Follow `wait_advice`, or the notifications
can slow the commits of producers.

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

comment on table stopped_attempt is 'Attempts whose leases expired after announce_stop.';

comment on column stopped_attempt.job_id is 'Id of the job, which may have ended since.';

comment on column stopped_attempt.number is
  'Position in the error history. The entry may have been removed since.';

if current_setting('pgq_install.committed') = any ('{base,0002,0003,0004,0005,0006,0007,0008,0009,0010}') then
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

if current_setting('pgq_install.committed') = any ('{base,0003,0004,0005,0006,0007,0008,0009,0010}') then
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

if current_setting('pgq_install.committed') = any ('{base,0004,0005,0006,0007,0008,0009,0010}') then
drop function if exists
  _select_grouped(queue,integer,boolean,boolean,integer,boolean),
  _scan_lanes(queue,integer,boolean,integer,boolean),
  _rotate_candidates(queue,integer,boolean,boolean),
  _apply_group_limits(queue,group_state[],text[],timestamp with time zone),
  _check_dead_letter(bigint,text,jsonb,jsonb);
end if;

if current_setting('pgq_install.committed') = any ('{base,0005,0006,0007,0008,0009,0010}') then
drop function if exists
  _reschedule_batch(jsonb,bigint[],boolean,timestamp with time zone),
  _count_by_error(jsonb,integer),
  _change_live_batch(text,jsonb,bigint[],boolean),
  _reserve_external_id(bigint,text);
end if;

if current_setting('pgq_install.committed') = any ('{base,0006,0007,0008,0009,0010}') then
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

if current_setting('pgq_install.target') in ('', '0010') then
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

update alembic_version set version_num = '0010' where version_num = '0009';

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
elsif replace(installed, 'base', '0000') < '0010' then
  raise exception 'schema % is at %, this script starts from 0009',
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
