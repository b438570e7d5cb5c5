-- Migrates the job queue pgq_sql from release 0010 to 0011.
--
-- This is one statement. It runs in the caller's transaction if there is one, and changes no
-- setting. It does nothing if the schema is already at 0011 or a later release.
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

set local pgq_install.releases = '{0001,0002,0003,0004,0005,0006,0007,0008,0009,0010,0011}';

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
elsif installed = '0010' then
-- DROP IF EXISTS would send hundreds of notices.
perform set_config('client_min_messages', 'warning', true);
begin
-- Some tools replace question marks, and some checkouts change line endings.
execute replace(replace($changes$

set local pgq_install.added_functions = '{
"_advice_observations()", "_claim_must_maintain(bigint,boolean)", "_history_partitions()",
"_index_history(regclass)", "_irregular_history(bigint[],timestamp with time zone,integer)",
"_is_maintained_by_others(bigint)", "_is_worker_label(text)", "_lost_race(queue)",
"_next_side_row_check(bigint,timestamp with time zone,timestamp with time zone)",
"_recent_history(bigint[],timestamp with time zone,integer)", "_record_discarded_jobs(bigint[])",
"_sampling_lock_key(bigint)", "_search_history_index(jsonb,integer)",
"_starts_with_expired_job(bigint,timestamp with time zone)", "_sweep_discarded_jobs(integer)",
"_with_postponed_side_rows(bigint[])"}';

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
{discarded_job,34ff5860d9fddfede41fee59d8c08304}}';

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

set local pgq_install.target = '0011';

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

-- Changes the tables of release 0010 to those of release 0011.

do $$
begin
  perform _lock_for_migration('{{job, comment}, {access_grant, share row exclusive}}');
end $$;

-- A downgrade keeps this table for running calls, so it may exist.
create table if not exists discarded_job (
  job_id bigint primary key
);

-- A role that could dump the schema before the upgrade can dump it afterwards.
do $$
declare
  statement text;
begin
  for statement in
    select format(
      'grant select on discarded_job to %s',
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

create or replace function _json_bytes(value jsonb)
returns integer
language sql
stable
return case when pg_column_compression(value) is null then pg_column_size(value)
  else pg_column_size(value #> '{}') end;

comment on function _json_bytes(jsonb) is 'Private: returns the approximate size of a stored JSON value, before compression.';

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
  set sweep_at = (select * from _next_side_row_check(e.job_id, e.failed_at, clock))
  where e.job_id = any (due) and e.number = 1;
  return cardinality(due) = n;
end
$$;

comment on function _sweep_errors(integer) is 'Private: checks up to n error histories, deletes those whose job is no longer stored, and returns whether more may be due.';

create or replace function _sweep_history()
returns bigint
language plpgsql
volatile
set search_path from current
set lock_timeout = '20 ms'
as $$
declare
  today constant date := (_now() at time zone 'UTC')::date;
  expired regclass[] := _expired_legacy_tables(today);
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
      -- An upgrade builds no index. Here the partition is empty, and no ack waits for its lock.
      perform _index_history(part);
      removed := removed + 1;
    exception when lock_not_available or object_in_use then
      exit;
    end;
  end loop;
  return removed;
end
$$;

comment on function _sweep_history() is 'Private: removes history that expired before today (UTC), and returns the number of days removed.';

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
      set sweep_at = (select * from _next_side_row_check(x.job_id, x.created_at, clock))
      where x.external_id = due.external_id and x.queue_id = due.queue_id and x.number = 1;
    end if;
  end loop;
  return found and checked = n;
end
$$;

comment on function _sweep_external_ids(integer) is 'Private: checks up to n external ids, deletes those whose job is no longer stored, and returns whether more may be due.';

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
  perform _record_discarded_jobs(array[job_id]);
  return 'discarded';
end
$$;

comment on function discard_done(bigint) is $comment$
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
  first_step constant integer := 250;
  max_step constant integer := 1000000;
  step integer := first_step;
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
  if filter <question mark> 'dedup_key' and 'job' = any (sources) then
    for job_id, job_state in
      select s.job_id, s.job_state
      from _scan_jobs(filter,
        _key_holders(filter ->> 'dedup_key', _queue_ids(filter ->> 'queue')), sources => '{job}') s
      where s.matches and direction * s.job_id > direction * last_id
    loop
      ahead := ahead || job_id;
      return next;
    end loop;
    sources := array_remove(sources, 'job');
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
      elsif indexed is null and source = 'done_job' then
        indexed := _search_history_index(filter, step);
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
    step := least(2 * step, max_step);
    whole_queue := filter ->> 'queue' is not null;
  end loop;
end
$$;

comment on function _matching_jobs(jsonb,bigint,integer) is 'Private: returns the jobs after an id that match a filter, in no particular order. The result includes the first n by id, and can include others. A null n returns all.';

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
    from _queue_lanes(queue_id, clock) l
    cross join lateral (
      select r.id, r.enqueued_at, r.payload
      from job r
      where r.lane_id = l.id and r.lane_id > 0 and r.run_at >= l.tail
      order by r.run_at desc, r.id desc
      limit bound
    ) j
    limit bound
  ) x
  -- Each use of a large payload fetches it again, so one call both tests and returns it.
  cross join jsonb_to_record(jsonb_path_query_first(x.payload, 'strict $ <question mark> (@.type() == "object")'))
    p (schema text, queue text, reason text, error text);
end
$$;

comment on function _scan_dead_letters(bigint,integer) is 'Private: reads up to `bound` live jobs of a dead-letter queue, latest first.';

create or replace function count_jobs(queue text default null, state text default null)
returns setof job_count
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_custom_plan
set jit = off
as $$
begin
  perform _check_filter(count_jobs.queue, count_jobs.state);
  if count_jobs.queue is null then
    return query
    select a.queue, a.state, count(*)
    from all_jobs a
    where count_jobs.state is null or (a.state = count_jobs.state
      -- retry_backoff is a null constant for done jobs, so the other states skip history. The
      -- custom plan then omits its partitions.
      and (a.retry_backoff is not null or count_jobs.state in ('done', 'cancelled')))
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

comment on function count_jobs(text,text) is $comment$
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

create or replace function schema_version()
returns text
language plpgsql
immutable
security definer
set search_path from current
as $$
begin
  return '0011';
end
$$;

comment on function schema_version() is $comment$
Returns the installed release of the schema.

Example:
  select pgq_sql.schema_version();
  -- 0011
$comment$;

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
  -- Without a queue, no ack can wait for the indexes. Otherwise sweeps build them.
  if not exists (select from queue) then
    perform _index_history(p.part) from _history_partitions() p;
  end if;
  -- Only the comment of prelude.sql is extended. One that the owner has written stays.
  if obj_description(quote_ident(current_schema())::regnamespace, 'pg_namespace')
    = split_part(_schema_comment(), E'\n', 1)
  then
    execute format('comment on schema %I is %L', current_schema(), _schema_comment());
  end if;
  perform _sync_access_grants();
  perform _apply_grants();
  if not _is_subscriber() then
    delete from routine r where true;
    insert into routine (signature, hash) select r.signature, r.hash from _function_hashes() r;
  end if;
end
$$;

comment on function _finish_release() is 'Private: applies the recorded capabilities to the functions of a release, and records their hashes for doctor. It also completes the schema''s comment.';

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
          'stopping_lease', 'stopped_attempt', 'retry_state', 'discarded_job']),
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
  -- No worker reports the end of these attempts.
  if recovered + exhausted > 0 then
    perform _add_to_series(
      queue_id, _now(), jsonb_build_object('retried', recovered, 'dead', exhausted));
  end if;
  -- sweep and sweep_queue choose the jobs to expire themselves.
  expired := case when whole then 0::bigint
    else _expire_in_queue(queue_id, least(n, (_budget_left('expiry')).n), whole) end;

  -- Most sweeps of a claim find nothing outside the lanes, and one query shows that.
  if not whole and not exists (select from dead_scan s where s.queue_id = _sweep_queue.queue_id)
    and _nothing_to_sweep(queue_id, _now())
  then
    purged := 0::bigint;
    stranded := 0::bigint;
    return;
  end if;

  -- A dropped queue has no current version, so its last one decides how long dead jobs stay.
  select * into target
  from queue q where q.id = _sweep_queue.queue_id order by q.current desc, q.version desc limit 1;
  keys := _sweep_keys(queue_id, least(n, (_budget_left('keys')).n), whole);
  perform _spend_budget('keys', keys);
  purged := _purge_dead_jobs(target, n) + keys;

  n := least(n, (_budget_left('unparks')).n);
  -- As a safeguard, a whole sweep looks for groups that have parked jobs and an unused slot.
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

comment on function _sweep_queue(bigint,integer,boolean) is 'Private: sweeps a queue''s lanes, dead jobs, dedup keys and deferred unparks. Returns a count for each task.';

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
  unknown_options jsonb := options;
  outcomes text[];
  has_one_queue boolean;
  lost_race text;
  target queue;
  commit_check_at timestamptz;
  next_claim record;
begin
  -- 1. Check the options. Unknown ones are rejected in stage 4.
  if options <@ '{"next_claim": true, "expect_commits": true, "defer_maintenance": true}' then
    -- These are the options of a worker, which need no further check.
    unknown_options := '{}';
  elsif jsonb_typeof(options) = 'object' then
    perform _boolean_option(options, 'next_claim'), _boolean_option(options, 'expect_commits'),
      _boolean_option(options, 'defer_maintenance');
    unknown_options := options - '{next_claim,expect_commits,defer_maintenance}'::text[];
  end if;

  -- 2. Settle. This comes first, so that the claim can use the slots that the jobs held.
  if job_ids is not null
    or num_nonnulls(tokens, actions, results, errors, delays, resent, error_details, keep_dones) > 0
  then
    outcomes := _settle_before_claim(
      job_ids, tokens, actions, results, errors, delays, resent, error_details, keep_dones);
    ordinal := 0::bigint;
    foreach outcome in array coalesce(outcomes, '{}') loop
      ordinal := ordinal + 1;
      job_id := job_ids[ordinal];
      return next;
    end loop;
  end if;

  -- A call that only settles has no list of queues to check.
  if queues = '{}' and num_nonnulls(limits, by_group) = 0 and unknown_options = '{}' then
    return;
  end if;

  -- A single named queue has no list to check and no limits to share.
  has_one_queue := queues = array[queues[1]] and not _is_queue_pattern(queues[1])
    and num_nonnulls(limits, by_group) = 0 and unknown_options = '{}';

  -- 3. Find out whether an idle consumer has lost the race for a job. Arguments that may be invalid
  -- need the claim, which checks them.
  if has_one_queue and job_ids is null and options -> 'next_claim' = 'true'
    and n > 0 and _is_worker_label(worker) and visibility_timeout is null
  then
    target := _find_queue(queues[1]);
    if _claim_must_maintain(target.id, options @> '{"defer_maintenance": true}') then
      lost_race := _lost_race(target);
    end if;
    -- A due job in a queue without limits needs none of the queries of stage 5.
    if lost_race = 'locked' then
      outcome := 'blocked';
      ordinal := 1::bigint;
      queue := queues[1];
      observed_at := _now();
      return next;
      return;
    end if;
  end if;

  -- 4. Claim.
  if lost_race is null then
    if options -> 'defer_maintenance' = 'true' then
      perform _set_deferred_maintenance(true);
    end if;
    -- If n is 0, only the first branch rejects a missing queue. Released versions do not reject it
    -- in a call with max_bytes.
    if has_one_queue and (n > 0 or max_bytes is null) then
      return query
      select 'claimed', 1::bigint, c.*
      from _claim_jobs(queues[1], worker, n, visibility_timeout, max_bytes) c;
    else
      perform _check_queue_list(queues, limits, by_group), _check_options(unknown_options);
      return query select * from _claim_from_queues(
        queues, worker, n, visibility_timeout, max_bytes, limits, by_group);
    end if;
    if options -> 'defer_maintenance' = 'true' then
      perform _set_deferred_maintenance(false);
    end if;
  end if;

  -- 5. Report when to claim again, once for each named queue.
  if options -> 'next_claim' = 'true' then
    job_id := null;
    for i in 1..cardinality(queues) loop
      queue := queues[i];
      continue when _is_queue_pattern(queue) or array_position(queues, queue) < i;
      if target.id is null or i > 1 then  -- Otherwise, stage 3 has read the queue.
        target := _find_queue(queue);
      end if;
      -- This comes first, so that _next_claim sees the jobs of a producer that has just ended.
      commit_check_at := case
        when options -> 'expect_commits' = 'true' and not target.paused and _awaits_commit(target)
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

create or replace function _budget_is_spent()
returns boolean
language plpgsql
stable
set search_path from current
as $$
begin
  -- Until a task has handled a row, all have the same budget.
  if _budget() -> 'spent_at' is null then
    return (_budget_left('leases')).n = 0;
  end if;
  return exists (
    select from unnest('{lanes,leases,expiry,dead,keys,dropped,dependents}'::text[]) t (task)
    where (_budget_left(t.task)).n = 0);
end
$$;

comment on function _budget_is_spent() is 'Private: returns whether a task of _sweep_queue, or another task that handles the rows of one queue, has reached its limit in this call.';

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
  perform _notify_running(unfinished);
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
  perform _record_discarded_jobs(finished);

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

comment on function _delete_moved_queues(bigint[],bigint[],integer) is 'Private: drops one of the two copies of moved queues, with its jobs and schedules.';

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
    ('discarded_job_pkey', 'discarded_job', 'primary',
      '(job_id)'),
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
  update attempt_start s
  set sweep_at = (select * from _next_side_row_check(s.job_id, null, clock))
  where s.ctid = any (due);
  return cardinality(due) = n;
end
$$;

comment on function _sweep_attempt_starts(integer) is 'Private: checks up to n rows of attempt_start, deletes those that are not the last attempt of a stored job, and returns whether more may be due.';

create or replace function _sweep_side_rows(n integer)
returns boolean
language plpgsql
volatile
set search_path from current
as $$
begin
  return true = any (array[
    _sweep_discarded_jobs(n),  -- It makes external ids due, so it comes first.
    _sweep_errors(n), _sweep_run_limits(n), _sweep_external_ids(n), _sweep_suspects(n),
    _sweep_attempt_starts(n), _sweep_job_retentions(n), _sweep_group_limits(n), _sweep_steps(n),
    _sweep_failure_hooks(n), _sweep_follow_ups(n), _sweep_step_failures(n),
    _sweep_crash_counts(n), _sweep_stopping_leases(n), _sweep_stopped_attempts(n),
    _sweep_retry_states(n)]);
end
$$;

comment on function _sweep_side_rows(integer) is 'Private: checks up to n entries of each side table, deletes those whose job is no longer stored, and returns whether more may be due.';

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
  set sweep_at = (select * from _next_side_row_check(s.job_id, s.created_at, clock))
  where s.ctid = any (due) and s.job_id <> all (gone);
  more := _delete_steps(gone, 20::bigint * n);
  return more or cardinality(due) = n;
end
$$;

comment on function _sweep_steps(integer) is 'Private: checks the steps of up to n jobs, deletes those whose job is no longer stored, and returns whether more may be due.';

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
    select _tracked_task(h.task) collate "C" as task, h.running
    from (
      select _task_of(j, has_letters) as task, coalesce(j.lease_until > clock, false) as running
      from _first_jobs(l.id, r.earliest, r.latest, bound) j
      offset 0  -- Otherwise each use in _tracked_task would fetch a dead letter's payload again.
    ) h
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

create or replace function _sweep_step_failures(n integer)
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
    select f.ctid from step_failure f
    where f.sweep_at <= clock
    order by f.sweep_at
    limit n
    for update skip locked);
begin
  if cardinality(due) = 0 then
    return false;
  end if;
  delete from step_failure f
  where f.ctid = any (due) and not exists (select from _stored_job(f.job_id, clock) offset 0);
  update step_failure f
  set sweep_at = (select * from _next_side_row_check(f.job_id, null, clock))
  where f.ctid = any (due);
  return cardinality(due) = n;
end
$$;

comment on function _sweep_step_failures(integer) is 'Private: checks up to n rows of step_failure, deletes those whose job is no longer stored, and returns whether more may be due.';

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
  -- A session's first call in each second sweeps.
  sweep_due constant boolean := not _sweep_is_done(queue_id, clock);
  next_at double precision := clock + _maintenance_interval();
  lanes_idle boolean;
  outcome text := 'finished';
begin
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

  if outcome = 'sweep locked' then
    -- Maintenance stays due, because the session that sweeps may roll back.
    return true;
  elsif outcome <> 'finished' then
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

comment on function _maintain_for_claim(bigint) is 'Private: runs the bounded maintenance of one queue, and returns whether the claim may proceed.';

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
  if not _is_worker_label(worker) then
    raise exception 'worker must be a label of 1 to 200 bytes'
      using errcode = '22023',
        detail = coalesce('worker has ' || octet_length(worker) || ' bytes', 'worker is null'),
        hint = 'Use the host name and process id, for example.';
  end if;

  -- 3. Maintain the queue, even if it is paused, since there may be no separate sweeper.
  if n > 0 and _claim_must_maintain(id, _defers_maintenance()) then
    -- Only its own maintenance keeps a claim from reading a whole run of expired jobs.
    if not _is_maintained_by_others(id) or _starts_with_expired_job(id, _now()) then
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

create or replace function _run_maintenance_steps(
  queue_id bigint,
  sweep_due boolean,
  lanes_idle boolean
)
returns text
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
  max_ticks constant integer := 100;
  head_is_behind boolean;
  is_sweep_locked boolean := false;
  unfinished boolean := false;
  failure text;
begin
  if not _failover_is_checked() then
    perform _handle_failover();
  end if;
  -- Above READ COMMITTED, a watermark could pass jobs that the snapshot does not see. Such callers
  -- depend on other claims or on sweep.
  -- test point: maintenance isolation check
  if not _is_read_committed()
    -- A lasting failure must not delay every claim.
    or _maintenance_failed_at(queue_id) between clock - interval '1 second' and clock
  then
    return 'finished';
  end if;

  -- For an idle queue, one query replaces all the steps.
  begin
    if lanes_idle and _nothing_to_sweep(queue_id, clock) then
      perform _record_expiry_check(queue_id, clock);
      return 'finished';
    end if;
  exception when others then
    failure := sqlerrm;
  end;

  -- The heads move first, because the sweep scans below them. The first claim after any pause can
  -- then recover an expired lease.
  begin
    head_is_behind := _advance_heads(queue_id);
    if head_is_behind then
      return 'head behind';
    end if;
  exception when others then
    failure := sqlerrm;
  end;

  if not sweep_due then
    sweep_due := exists (
      select
      from lane l
      cross join _watermark(l.id) m
      where l.id between _first_lane(queue_id) and _last_lane(queue_id)
        and _lane_sweep_is_due(m, clock));
  end if;
  if sweep_due then
    is_sweep_locked := not _try_sweep_lock(queue_id, _sweep_second(date_part('epoch', clock)));
  end if;

  if sweep_due and not is_sweep_locked then
    perform _open_claim_budget();
    begin
      unfinished := _sweep_batch(queue_id, _claim_budget_rows());
    exception when others then
      failure := sqlerrm;
      -- The failure of another task must not prevent the recovery of leases.
      begin
        perform _sweep_lanes(queue_id, _claim_budget_rows());
      exception when others then
        -- The warning reports the failure of the batch.
        null;
      end;
    end;
    begin
      if (_fire_due_schedules(max_ticks, queue_id)).unfinished then
        unfinished := true;
      end if;
    exception when others then
      failure := sqlerrm;
    end;
  end if;

  if failure is not null then
    perform _record_maintenance_failure(queue_id, clock);
    raise warning 'queue maintenance failed: %', failure
      using errcode = 'JQ004', hint = 'Call sweep() to see the whole error.';
  end if;
  return case
    when is_sweep_locked then 'sweep locked' when unfinished then 'unfinished' else 'finished' end;
end
$$;

comment on function _run_maintenance_steps(bigint,boolean,boolean) is 'Private: advances a queue''s heads, sweeps the queue and fires its schedules for a claim.';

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
    '_advice_observations()',
    '_advice_state()',
    '_claim_must_maintain(bigint,boolean)',
    '_confirm_pruning(schedule_declaration,boolean,timestamp with time zone)',
    '_early_objects()',
    '_ended_transactions()',
    '_history_partitions()',
    '_index_history(regclass)',
    '_irregular_history(bigint[],timestamp with time zone,integer)',
    '_is_maintained_by_others(bigint)',
    '_is_worker_label(text)',
    '_last_failed_run(job,timestamp with time zone)',
    '_latest_failures(bigint,integer)',
    '_lost_race(queue)',
    '_mean_failed_seconds(task_minute)',
    '_missing_schedules(timestamp with time zone)',
    '_next_side_row_check(bigint,timestamp with time zone,timestamp with time zone)',
    '_notify_findings()',
    '_notify_waiters()',
    '_polling_lock_key(timestamp with time zone)',
    '_polling_period_end(timestamp with time zone)',
    '_recent_history(bigint[],timestamp with time zone,integer)',
    '_record_discarded_jobs(bigint[])',
    '_sampling_lock_key(bigint)',
    '_search_history_index(jsonb,integer)',
    '_set_advice_state(jsonb)',
    '_slowly_failing_jobs(timestamp with time zone)',
    '_starts_with_expired_job(bigint,timestamp with time zone)',
    '_sweep_discarded_jobs(integer)',
    '_sweep_stopped_attempts(integer)',
    '_with_postponed_side_rows(bigint[])',
    'wait_advice()']);
  return query select 'relation', unnest(array[
    'discarded_job',
    'stopped_attempt']);
end
$$;

comment on function _own_objects() is 'Private: returns the signature of each function, and the name of each table, view, sequence and type, that this release or an earlier one installs.';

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
  update retry_state s
  set sweep_at = (select * from _next_side_row_check(s.job_id, null, clock))
  where s.ctid = any (due);
  return cardinality(due) = n;
end
$$;

comment on function _sweep_retry_states(integer) is 'Private: checks up to n rows of retry_state, deletes those whose job is no longer stored, and returns whether more may be due.';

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
  sampling_key constant bigint := _sampling_lock_key(floor(asked_at / sample_pause)::bigint);
  state record;
  rate numeric;
  waiters integer;
  follows_silence boolean;
  has_just_polled boolean;
  should_poll boolean;
  pause numeric;
begin
  select * into state from _advice_observations();
  rate := (_ended_transactions() - state.counted) / greatest(asked_at - state.counted_at, 0.001);

  if state.sampling_key is not null then
    perform pg_advisory_unlock(state.sampling_key);
    state.sampling_key := null;
  end if;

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
    follows_silence := (asked_at - state.asked_at between 0 and 2 * quiet_pause) is not true;
    if follows_silence then
      state.sampled_since := asked_at;
      state.waited := null;
    end if;
    -- The size of pg_locks grows with the consumers and their queues, so only one consumer reads it
    -- in each sample_pause. One that has found waiters continues, to add up their waits.
    if state.waited is not null then
      waiters := _notify_waiters();
    elsif follows_silence then
      -- The session's calls may be rolling back, which would keep the lock but forget its key.
      waiters := case when _lock_is_free(sampling_key) then _notify_waiters() else 0 end;
    elsif pg_try_advisory_lock(sampling_key) then
      state.sampling_key := sampling_key;
      waiters := _notify_waiters();
    else
      waiters := 0;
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

The function compares the calls of a session, and can keep advisory locks between them. Call it
on the connection of `wait_begin`, outside a transaction block. A consumer that never calls it
keeps its notifications.

Example:
  select poll_ms from pgq_sql.wait_advice();
  -- null
$comment$;

create or replace function _advice_observations()
returns table (
  asked_at numeric,
  sampled_since numeric,
  sampling_key bigint,
  polled_until numeric,
  waited numeric,
  counted_at numeric,
  counted bigint,
  held_key bigint,
  contended_rate numeric
)
language sql
stable
as $$
  select *
  from jsonb_to_record(
    coalesce(nullif(current_setting(_setting_name('advice'), true), ''), '{}')::jsonb
  ) s (asked_at numeric, sampled_since numeric, sampling_key bigint, polled_until numeric,
    waited numeric, counted_at numeric, counted bigint, held_key bigint, contended_rate numeric)
$$;

comment on function _advice_observations() is 'Private: returns what the session''s earlier calls of wait_advice have observed.';

create or replace function _claim_must_maintain(queue_id bigint, defers boolean)
returns boolean
language sql
volatile
return _maintenance_is_due(queue_id, _now())
  and not (defers and _sweep_is_done(queue_id, date_part('epoch', _now())));

comment on function _claim_must_maintain(bigint,boolean) is 'Private: returns whether a claim maintains its queue, unless another session does.';

create or replace function _history_partitions()
returns table (part regclass, has_index boolean, index_definition text)
language plpgsql
stable
set search_path from current
as $$
begin
  return query
  select p.relid,
    exists (
      select from pg_index i
      where i.indexrelid = to_regclass(quote_ident(n.index_name))
        and i.indrelid = p.relid and i.indisvalid
      offset 0),
    format(
      '%I on %I.%I (queue_id, enqueued_at) where outcome = ''cancelled'' or done_at < enqueued_at',
      n.index_name, current_schema(), n.table_name)
  from pg_partition_tree('done_job') p
  cross join lateral (
    select c.relname::text, c.relname::text || '_irregular' from pg_class c
    where c.oid = p.relid
    offset 0
  ) n (table_name, index_name)
  where p.isleaf;
end
$$;

comment on function _history_partitions() is 'Private: returns the leaf partitions of done_job, each with its index of irregular jobs: whether it has a valid one, and the text that follows CREATE INDEX to build it.';

create or replace function _index_history(part regclass)
returns void
language plpgsql
volatile
set search_path from current
set lock_timeout = '20 ms'
as $$
declare
  definition text;
begin
  select p.index_definition into definition
  from _history_partitions() p
  where p.part = _index_history.part and not p.has_index;
  if found then
    execute 'create index ' || definition;
  end if;
exception when others then
  -- An event trigger may forbid DDL, for example. Searches do not need the index.
  raise debug 'cannot index %: %', part, sqlerrm;
end
$$;

comment on function _index_history(regclass) is 'Private: builds the index of irregular jobs on a history partition that lacks it.';

create or replace function _irregular_history(queue_ids bigint[], since timestamptz, n integer)
returns bigint[]
language plpgsql
stable
set search_path from current
set enable_seqscan = off
set enable_bitmapscan = off
set enable_sort = off
set enable_incremental_sort = off
set jit = off
as $$
declare
  -- The order allows only the index of irregular jobs, whatever the statistics.
  with_index constant text := $sql$
    select array(
      select d.id from %s d
      where d.queue_id = any ($1) and d.enqueued_at >= $2
        and (d.outcome = 'cancelled' or d.done_at < d.enqueued_at)
      order by d.queue_id, d.enqueued_at
      limit $3)$sql$;
  -- A condition would make the scan read more than n jobs.
  without_index constant text := 'select array(select d.id from %s d order by d.id limit $3)';
  partition record;
  ids bigint[] := '{}'::bigint[];
  more bigint[];
begin
  for partition in select * from _history_partitions() p where pg_relation_size(p.part) > 0 loop
    execute format(
      case when partition.has_index then with_index else without_index end, partition.part)
    into more using queue_ids, since, n - cardinality(ids);
    ids := ids || more;
    exit when cardinality(ids) = n;
  end loop;
  return ids;
end
$$;

comment on function _irregular_history(bigint[],timestamp with time zone,integer) is 'Private: returns the ids of up to n jobs in history. If there are fewer, they include all irregular jobs of these queues that were enqueued since a time; see _history_partitions.';

create or replace function _is_maintained_by_others(queue_id bigint)
returns boolean
language plpgsql
volatile
set search_path from current
set extra_float_digits = 1
as $$
declare
  clock constant double precision := date_part('epoch', _now());
begin
  -- Only this session knows that it has left work, and a new session may claim only once.
  if _next_maintenance_at(queue_id) = 0 then
    return false;
  end if;

  -- Consumers wake together, and do not see each other's watermarks until they commit. The key of
  -- the lock changes with each interval, so that an open transaction does not hold the heads back.
  -- It is negative to differ from the keys of seconds. A claim above READ COMMITTED does no
  -- maintenance, and must not keep others from it.
  if _is_read_committed() then
    if not _try_sweep_lock(queue_id, -floor(clock / _maintenance_interval())) then
      -- Maintenance stays due in this session, because the other one may roll back.
      return true;
    end if;
  end if;

  -- A watermark from the last interval shows that maintenance has just run. It must be from the
  -- current second, so that at least one session sweeps in each second.
  perform
  from lane l
  cross join _watermark(l.id) m
  where l.id between _first_lane(queue_id) and _last_lane(queue_id)
    and date_part('epoch', m.made_at)
      between greatest(clock, _sweep_second(clock)) - _maintenance_interval()
        and clock + _maintenance_interval();
  if not found then
    return false;
  end if;
  perform _set_next_maintenance(queue_id, clock + _maintenance_interval());
  return true;
end
$$;

comment on function _is_maintained_by_others(bigint) is 'Private: returns whether a claim can skip the maintenance that is due, because another session is maintaining the queue or has just done so.';

create or replace function _is_worker_label(worker text)
returns boolean
language sql
immutable
return (octet_length(worker) between 1 and 200) is true;

comment on function _is_worker_label(text) is 'Private: returns whether a claim accepts this value as `worker`.';

create or replace function _lost_race(target queue)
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
  candidate record;
  due_job bigint;
begin
  -- A pause or a limit would decide when the consumer should claim again.
  if target.paused or coalesce(target.max_running, target.rate_limit) is not null then
    return null;
  end if;
  if not _is_maintained_by_others(target.id) then
    return null;
  end if;

  for candidate in
    select due.id, l.ordered or _lane_has_side_rows(l) as may_unpark
    from lane l
    left join _watermark(l.id) m on m.head <= clock
    left join lateral (
      select j.id
      from job j
      where j.lane_id = l.id
        and j.lane_id > 0
        and (j.run_at, j.id) >= (coalesce(m.head, '-infinity'), coalesce(m.head_id, 0))
        and j.run_at <= clock
        and j.lease_until is null
      order by j.run_at, j.id
      limit 2
    ) due on true
    where l.id between _first_lane(target.id) and _last_lane(target.id)
  loop
    -- With groups or dependencies, the claim itself can make jobs ready. Of two due jobs, one is
    -- probably still free.
    if candidate.may_unpark or (due_job is not null and candidate.id <> due_job) then
      return null;
    end if;
    due_job := coalesce(candidate.id, due_job);
  end loop;
  if due_job is null then
    return 'empty';
  end if;

  perform from job j where j.id = due_job and j.lease_until is null for update skip locked;
  return case when not found then 'locked' end;
end
$$;

comment on function _lost_race(queue) is 'Private: finds out cheaply whether another session has left a claim nothing to do. It returns `empty` if no job is due, `locked` if another transaction has locked the only due job, and null if the claim must run.';

create or replace function _next_side_row_check(
  job_id bigint,
  created_at timestamptz,
  clock timestamptz
)
returns setof timestamptz
language sql
stable
as $$
  select coalesce(
    -- A done job stays until keep_until, or else appears in discarded_job. A cancelled one can be
    -- restored. After a downgrade, nothing records a discard, so check at least every 14 days.
    (select least(d.keep_until, clock + interval '14 days') from done_job d
     where d.id = _next_side_row_check.job_id and d.outcome = 'acked' and d.keep_until > clock
     limit 1),
    clock + case when created_at is null then interval '6 hours'
      else greatest(least(4 * (clock - created_at), '24 hours'), '10 minutes') end)
$$;

comment on function _next_side_row_check(bigint,timestamp with time zone,timestamp with time zone) is 'Private: returns one row with the time at which a sweep next checks a side row that lives as long as its job is stored.';

create or replace function _recent_history(queue_ids bigint[], since timestamptz, n integer)
returns bigint[]
language plpgsql
stable
set search_path from current
as $$
begin
  return array(
    select d.id from done_job d where d.queue_id = any (queue_ids) and d.done_at >= since limit n);
end
$$;

comment on function _recent_history(bigint[],timestamp with time zone,integer) is 'Private: returns the ids of up to n jobs of these queues that have ended since a time.';

create or replace function _record_discarded_jobs(ids bigint[])
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  insert into discarded_job (job_id)
  select unnest(_with_postponed_side_rows(ids))
  on conflict do nothing;
end
$$;

comment on function _record_discarded_jobs(bigint[]) is 'Private: makes the next sweep delete the side rows that remain of jobs that have left history early.';

create or replace function _sampling_lock_key(interval_number bigint)
returns bigint
language sql
stable
return hashfloat8extended(-interval_number::double precision, 'worker_report'::regclass::bigint);

comment on function _sampling_lock_key(bigint) is 'Private: returns the key of the advisory lock that selects one consumer to read pg_locks in the interval with this number.';

create or replace function _search_history_index(filter jsonb, n integer)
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
  only_cancelled constant boolean := (filter -> 'state' <question mark> 'done') is false
    and (filter -> 'state' <question mark> 'cancelled');
  ended_since constant timestamptz :=
    _now() - _fixed_interval((filter ->> 'ended_within')::interval);
  enqueued_since constant timestamptz :=
    _now() - _fixed_interval((filter ->> 'newer_than')::interval);
  queue_ids bigint[];
  ids bigint[];
begin
  if not only_cancelled and num_nonnulls(ended_since, enqueued_since) = 0 then
    return null;
  end if;
  queue_ids := case when filter ->> 'queue' is null then array(select distinct q.id from queue q)
    else _queue_ids(filter ->> 'queue') end;

  if only_cancelled then
    ids := _irregular_history(queue_ids, coalesce(enqueued_since, '-infinity'), n);
    if cardinality(ids) < n then
      return ids;
    end if;
  end if;

  if ended_since is not null then
    ids := _recent_history(queue_ids, ended_since, n);
    if cardinality(ids) < n then
      return ids;
    end if;
  end if;

  -- A job that was enqueued in the period has also ended in it, unless it is irregular.
  if enqueued_since is not null then
    ids := _irregular_history(queue_ids, enqueued_since, n);
    ids := ids || _recent_history(queue_ids, enqueued_since, n - cardinality(ids));
    if cardinality(ids) < n then
      return ids;
    end if;
  end if;
  return null;
end
$$;

comment on function _search_history_index(jsonb,integer) is 'Private: returns fewer than n ids that include all jobs of done_job that match a filter, or null if no index narrows the search that far.';

create or replace function _starts_with_expired_job(queue_id bigint, clock timestamptz)
returns boolean
language plpgsql
stable
set search_path from current
as $$
begin
  return exists (
    select
    from lane l
    left join _watermark(l.id) m on m.head <= clock
    cross join lateral (
      select j.expires_at
      from job j
      where j.lane_id = l.id
        and j.lane_id > 0
        and (j.run_at, j.id) >= (coalesce(m.head, '-infinity'), coalesce(m.head_id, 0))
        and j.run_at <= clock
        and j.lease_until is null
      order by j.run_at, j.id
      limit 1
    ) first_job
    where l.id between _first_lane(queue_id) and _last_lane(queue_id)
      and first_job.expires_at <= clock);
end
$$;

comment on function _starts_with_expired_job(bigint,timestamp with time zone) is 'Private: returns whether the first unclaimed job of any lane of a queue has expired.';

create or replace function _sweep_discarded_jobs(n integer)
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
  ids constant bigint[] := array(
    select d.job_id from discarded_job d order by d.job_id limit n for update skip locked);
  gone bigint[];
  skipped bigint[];
begin
  if cardinality(ids) = 0 then
    return false;
  end if;
  -- An import can bring a job back with the same id.
  gone := array(
    select x.id from unnest(ids) x (id)
    where not exists (select from _stored_job(x.id, clock) offset 0));
  perform _delete_side_rows(gone);
  -- _sweep_external_ids decides whether an id is free.
  update job_external_id e
  set sweep_at = '-infinity'
  where e.ctid = any (array(
    select x.ctid from job_external_id x
    where x.job_id = any (gone) and x.number = 1
    for update skip locked));

  skipped := _with_postponed_side_rows(gone);
  delete from discarded_job d where d.job_id = any (ids) and d.job_id <> all (skipped);
  return found and cardinality(ids) = n;
end
$$;

comment on function _sweep_discarded_jobs(integer) is 'Private: deletes the remaining side rows of up to n jobs in discarded_job, and returns whether more may be due.';

create or replace function _with_postponed_side_rows(ids bigint[])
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
    select s.job_id from attempt_start s where s.job_id = any (ids)
    union
    select e.job_id from job_error e where e.job_id = any (ids)
    union
    select s.job_id from job_step s where s.job_id = any (ids)
    union
    select f.job_id from step_failure f where f.job_id = any (ids)
    union
    select s.job_id from retry_state s where s.job_id = any (ids)
    union
    -- _sweep_discarded_jobs sets the time to -infinity.
    select x.job_id from job_external_id x where x.job_id = any (ids) and isfinite(x.sweep_at));
end
$$;

comment on function _with_postponed_side_rows(bigint[]) is 'Private: returns those of the jobs that have a side row whose next check _next_side_row_check may have chosen.';

comment on function _maintenance_is_due(bigint,timestamp with time zone) is 'Private: returns whether this session''s next maintenance of a queue is due.';

comment on function _set_advice_state(jsonb) is 'Private: stores a row of _advice_observations for the session''s next wait_advice.';

comment on table discarded_job is 'Jobs that have left history early and may still have side rows.';

comment on column discarded_job.job_id is 'Id of the deleted job.';

if current_setting('pgq_install.committed') = any ('{base,0002,0003,0004,0005,0006,0007,0008,0009,0010,0011}') then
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

if current_setting('pgq_install.committed') = any ('{base,0003,0004,0005,0006,0007,0008,0009,0010,0011}') then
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

if current_setting('pgq_install.committed') = any ('{base,0004,0005,0006,0007,0008,0009,0010,0011}') then
drop function if exists
  _select_grouped(queue,integer,boolean,boolean,integer,boolean),
  _scan_lanes(queue,integer,boolean,integer,boolean),
  _rotate_candidates(queue,integer,boolean,boolean),
  _apply_group_limits(queue,group_state[],text[],timestamp with time zone),
  _check_dead_letter(bigint,text,jsonb,jsonb);
end if;

if current_setting('pgq_install.committed') = any ('{base,0005,0006,0007,0008,0009,0010,0011}') then
drop function if exists
  _reschedule_batch(jsonb,bigint[],boolean,timestamp with time zone),
  _count_by_error(jsonb,integer),
  _change_live_batch(text,jsonb,bigint[],boolean),
  _reserve_external_id(bigint,text);
end if;

if current_setting('pgq_install.committed') = any ('{base,0006,0007,0008,0009,0010,0011}') then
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

if current_setting('pgq_install.target') in ('', '0011') then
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

update alembic_version set version_num = '0011' where version_num = '0010';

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
elsif replace(installed, 'base', '0000') < '0011' then
  raise exception 'schema % is at %, this script starts from 0010',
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
