-- Migrates the job queue pgq_sql from release 0011 to 0012.
--
-- This is one statement. It runs in the caller's transaction if there is one, and changes no
-- setting. It does nothing if the schema is already at 0012 or a later release.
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

set local pgq_install.releases = '{0001,0002,0003,0004,0005,0006,0007,0008,0009,0010,0011,0012}';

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
elsif installed = '0011' then
-- DROP IF EXISTS would send hundreds of notices.
perform set_config('client_min_messages', 'warning', true);
begin
-- Some tools replace question marks, and some checkouts change line endings.
execute replace(replace($changes$

set local pgq_install.added_functions = '{
"_advice_lock_key(text,bigint)", "_advice_session_state()", "_cost_of_ending()",
"_death_findings()", "_ended_by_lease(text)", "_expired_lease_hint()", "_history_indexes()",
"_index_unused_history()", "_job_writes()",
"_lock_and_cancel_batch(jsonb,bigint[],boolean,boolean)", "_open_write_budget()",
"_pause_sweeps(bigint,interval)", "_rank_lock_key(timestamp with time zone,integer)",
"_ready_jobs_go_first(bigint)", "_release_advice_lock()", "_reserve_writes(integer)",
"_sample_dead_by_error(text,bigint[],bigint[])", "_sample_pages(regclass)",
"_sample_retrying_by_error(bigint[])", "_scale_sample(bigint,bigint,bigint)",
"_search_jobs(jsonb,bigint,integer,bigint,integer)", "_set_write_limit(bigint)",
"_sweep_pause_end(bigint)", "_try_advice_lock(bigint)", "_without_key(jsonb,text)", "_writes_left()"}';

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

set local pgq_install.target = '0012';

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

-- Changes the tables of release 0011 to those of release 0012.

do $$
begin
  perform _lock_for_migration('{{job, comment}, {access_grant, share row exclusive}}');
end $$;

set local check_function_bodies = off;

set local client_min_messages = warning;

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
      left(errors[width_bucket(failed.id, (select ids))], 8192));
  end loop;
end
$$;

comment on function _record_errors(bigint[],text[]) is 'Private: adds the current attempt of each job to its error history.';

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
      removed := removed + 1;
    exception when lock_not_available or object_in_use then
      exit;
    end;
  end loop;
  return removed;
end
$$;

comment on function _sweep_history() is 'Private: removes history that expired before today (UTC), and returns the number of days removed.';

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
  has_zone boolean;
begin
  if cardinality(fields) <> 5 then
    -- Other schedulers accept a zone after the fields, or CRON_TZ= or TZ= before them.
    begin
      has_zone := fields[1] ~ '^(cron_)<question mark>tz='
        or timestamptz 'epoch' at time zone _named_zone(fields[cardinality(fields)]) is not null;
    exception when invalid_parameter_value then
      has_zone := false;
    end;
    raise exception 'cron expression is not valid'
      using errcode = '22023',
        detail = format('"%s" has %s fields', left(cron, 200), cardinality(fields)),
        hint = case
          when has_zone then
            'Remove the time zone from the expression, and pass it as the argument timezone.'
          else
            'Use five fields (minute, hour, day of month, month, day of week), or @hourly, @daily, '
            '@midnight, @weekly, @monthly, @yearly or @annually. For seconds, use the argument '
            'every.'
        end;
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

comment on function _parse_cron(text) is 'Private: parses a cron expression into five bit masks and two flags.';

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
declare
  clock constant timestamptz := _now();
begin
  return exists (
    select
    from (
      select j.id, coalesce(j.resume_at, j.run_at) as due
      from job j
      where _queue_of(j.lane_id) = _queue_of(holder.lane_id)
        and j.group_key = holder.group_key
        and j.turn = _turn_holds_slot()
        and j.run_at > clock
      order by j.run_at
      limit _holder_lookahead()
    ) h
    where (h.due, h.id) < (coalesce(holder.resume_at, holder.run_at), holder.id)
  ) or exists (
    select from dead_job d
    where d.queue_id = _queue_of(holder.lane_id) and d.group_key = holder.group_key and d.blocks
    offset 0
  );
end
$$;

comment on function _blocked_in_group(job) is 'Private: returns whether a retried or released job must wait for another in its group. That is an earlier slot holder that is not yet due, or a blocking dead job.';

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
  max_unparked constant bigint := 250::bigint;
  clock constant timestamptz := _now();
  limits record;
  vacant bigint;
  unparked bigint;
begin
  select l.slots, l.allowance into limits from _group_limits(target, group_key, clock) l;
  if limits.allowance = 0 or exists (
    select from dead_job d
    where d.queue_id = target.id and d.group_key = _free_slots.group_key and d.blocks)
  then
    return 0::bigint;
  end if;

  if limits.slots = unlimited() then
    -- Each call counts the unparked jobs, so their number needs a bound.
    vacant := max_unparked;
  else
    select limits.slots - count(*) into vacant
    from job j
    where _queue_of(j.lane_id) = target.id
      and j.group_key = _free_slots.group_key
      and j.turn = _turn_holds_slot()
      and j.run_at >= _queue_tail(target.id, clock);
  end if;

  -- The count stops at the number of vacant slots, because a backlog can consist of unparked jobs.
  with first_unparked as (
    select coalesce(j.resume_at, j.run_at) as due, j.id
    from job j
    where _queue_of(j.lane_id) = target.id
      and j.group_key = _free_slots.group_key
      and j.turn = _turn_unparked()
      and j.run_at <= clock
    order by coalesce(j.resume_at, j.run_at), j.id
    limit greatest(vacant, 0)
  ), first_parked as (
    select coalesce(p.resume_at, p.run_at) as due, p.id
    from job p
    where _queue_of(p.lane_id) = target.id
      and p.group_key = _free_slots.group_key
      and p.turn = _turn_parked_group()
      and (p.expires_at is null or p.expires_at > clock)
    order by coalesce(p.resume_at, p.run_at), p.id
    limit 1
  )
  select count(*) into unparked
  from first_unparked u
  -- A job that follows a parked one takes no slot, because it cannot start first. That happens
  -- when _hold_group parks a retried job after it has postponed a later one.
  where ((u.due, u.id) > (select f.due, f.id from first_parked f)) is not true;

  -- The allowance is the number of starts that the group's rate permits, or null without a rate.
  return least(vacant, limits.allowance) - unparked;
end
$$;

comment on function _free_slots(queue,text) is 'Private: returns the number of a group''s slots not taken by holders or due unparked jobs. It returns 0 while the group is paused, exhausted or blocked by a dead job.';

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
  min_per_group constant integer := 100;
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
  -- The groups share the budget, so that the front of the lane is cleared first. A smaller share
  -- would spend most of the time on the steps that precede the parking.
  n := least(n, greatest(_writes_left() / cardinality(keys), min_per_group))::integer;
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
    -- The flags of step 3 alone must not end the pass, or each claim would stop at the same group.
    exit when changed and _writes_left() = 0;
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

comment on function _park_group_backlog(queue,integer) is 'Private: parks the due jobs of groups without a free slot, so that claims skip them. It handles up to n jobs per group, within the write budget, and returns whether it parked or unparked any job.';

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
      order by coalesce(x.resume_at, x.run_at), x.id
      limit n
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

comment on function _park_group_jobs(queue,text,bigint[],integer,timestamp with time zone,timestamp with time zone) is 'Private: parks the due jobs of one group and returns whether there were any.';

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
  max_unparked constant integer := 1000;
  clock constant timestamptz := _now();
  queue_ids bigint[];
  keys text[];
  ended bigint[];
  slots bigint[];
  ids bigint[];
  stamp timestamptz;
begin
  -- 1. Decide how many jobs to unpark in each group: one for each awaited job that has left it, or
  -- one per free slot if that is more, since the limit may have been raised.
  select array_agg(g.queue_id), array_agg(g.group_key), array_agg(g.ended),
    array_agg(case
      -- With one slot, the count of free slots cannot exceed the number of items.
      when q.group_limit = 1 and not exists (
        select from group_setting s
        where s.queue_id = g.queue_id and s.group_key = g.group_key and s.group_limit > 1
        offset 0)
      then g.ended
      else greatest(g.ended, _free_slots(q, g.group_key)) end)
  into queue_ids, keys, ended, slots
  from (
    select e.queue_id, e.group_key, count(*) as ended
    from unnest(items) e
    where e.awaited and e.group_key is not null
    group by e.queue_id, e.group_key
  ) g
  cross join lateral (select * from queue v where v.id = g.queue_id and v.current offset 0) q;

  -- 2. Lock the first parked jobs. Unparking never waits, so it skips locked jobs. The groups
  -- have equal shares of the limit, so that each of them can continue.
  ids := array(
    select x.id
    from unnest(queue_ids, keys, ended, slots) g (queue_id, group_key, ended, slots)
    cross join lateral (
      select j.id
      from job j
      where _queue_of(j.lane_id) = g.queue_id
        and j.group_key = g.group_key
        and j.turn = _turn_parked_group()
        -- Expired jobs stay parked until a sweep dead-letters them.
        and (j.expires_at is null or j.expires_at > clock)
      order by coalesce(j.resume_at, j.run_at), j.id
      limit least(g.slots, greatest(g.ended, (max_unparked - 1) / cardinality(keys) + 1))
      for no key update skip locked
    ) x
  );

  -- 3. If a group got too few jobs although others remain parked, those were locked or beyond its
  -- share. Record the group, so that _retry_unparks tries again.
  if cardinality(ids) < (select sum(p) from unnest(slots) p) then
    insert into passed_over (queue_id, group_key)
    select g.queue_id, g.group_key
    from (
      select u.queue_id, u.group_key, sum(u.slots) as unused_slots
      from (
        select * from unnest(queue_ids, keys, slots)
        union all
        select _queue_of(j.lane_id), j.group_key, -1 from job j where j.id = any (ids)
      ) u (queue_id, group_key, slots)
      group by u.queue_id, u.group_key
      offset 0
    ) g
    where g.unused_slots > 0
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
  any_affected boolean;
begin
  with recorded as (
    update link l
    set outcome = _record_link_outcome.outcome,
      result = results[width_bucket(l.on_id, (select ids))],
      error = left(errors[width_bucket(l.on_id, (select ids))], 8192)
    where l.on_id = any (ids)
      and l.on_id > 0
      -- For a dependency that has ended, a missing outcome means success. An ack therefore never
      -- waits for a producer that is replacing a dependent.
      and (l.child or _record_link_outcome.outcome <> 'acked')
    returning l.job_id
  ), dependents as (
    select n.job_id from recorded n
    union all
    select l.job_id from link l where l.on_id = any (ids) and l.on_id > 0 and not l.child
  )
  select true into any_affected
  from dependents w
  cross join lateral (
    select from job j
    where j.id = w.job_id
      -- A dependent that is parked on some other job is left alone.
      and (j.waits_for = ids[width_bucket(j.waits_for, (select ids))]
        or j.run_at < 'infinity' and j.lease_until is null)
    offset 0
  ) j
  limit 1;
  if any_affected then
    perform _unpark_dependents(ids);
  end if;

  -- A producer that this transaction cannot see may depend on a failed job. The failure is then
  -- also recorded in a tombstone, which _flag_linked reads when that producer commits. At READ
  -- COMMITTED, a free link lock shows that there is no such producer.
  if _record_link_outcome.outcome <> 'acked'
    and not (_is_read_committed()
      and pg_try_advisory_lock(_link_lock_key()) and pg_advisory_unlock(_link_lock_key()))
  then
    insert into link (job_id, on_id, child, outcome, error)
    select _tombstone(), u.id, false, _record_link_outcome.outcome, left(errors[u.idx], 8192)
    from unnest(ids) with ordinality u (id, idx)
    on conflict do nothing;
  end if;
end
$$;

comment on function _record_link_outcome(bigint[],text,jsonb[],text[]) is 'Private: records the outcome of ended jobs in their links and unparks dependents. ids must ascend; results and errors parallel ids.';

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
  versions bigint[];
  last_errors text[];
  with_side_rows bigint[];
  hooked job[];
  letter_ids bigint[];
  old_ids bigint[];
  items loose_end[];
begin
  -- The start of an attempt is calculated from its lease, which a dead job does not keep.
  perform _record_start(j.id, j.token, s.started_at)
  from job j, _attempt_start(j) s
  where j.id = any (ids) and j.lease_until is not null;
  -- With these reasons, the job's own worker has ended it, or it is not running.
  perform _notify_running(ids) where reason not in ('failed', 'max attempts exceeded');

  -- Delete each job, and insert either its dead letter or its row of dead_job.
  with removed as (
    delete from job j where j.id = any (ids)
    returning j.*, j as whole,
      coalesce(left(errors[width_bucket(j.id, (select ids))], 8192), j.last_error) as error,
      (
        select q.dead_letter_queue_id
        from queue q
        where q.id = _queue_of(j.lane_id)
          and q.current
          and q.dead_letter_queue_id = any (dlq_ids)
          -- drop_queue rejects a dead-letter queue that is in use. If it is missing nevertheless,
          -- the job goes to dead_job.
          and exists (select from queue b where b.id = q.dead_letter_queue_id and b.current)
      ) as dlq_id,
      j.group_key is not null and exists (
        select from queue q
        where q.id = _queue_of(j.lane_id) and q.current and q.dead_group = 'block'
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
      select v.version, v.expires_in, v.keep_done, _policy_serializes(v.policy) as grouped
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
      -- A future run time can be the deadline of a wait, which must not outlast the job.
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
    array_agg(r.settings),
    array_agg(r.error order by r.id),
    -- redrives is also the flag for side rows; see _has_side_rows.
    array_agg(r.id) filter (where r.dlq_id is null and r.redrives is not null),
    array_agg(r.whole order by r.id) filter (where _failure_hook(r.id, r.redrives) is not null),
    array_agg(_cleanup_item(
        r.id, r.lane_id, r.dedup_key,
        -- A dead job that blocks its group must not unpark the next job.
        case when r.dlq_id is not null or not r.blocks then r.group_key end, r.awaited))
      filter (where r.dedup_key is not null or r.awaited),
    array(select l.id from letters l order by l.id),
    array(select l.old_id from letters l order by l.id)
  into gone, versions, last_errors, with_side_rows, hooked, items, letter_ids, old_ids
  from removed r;

  -- Enqueue the on_failure jobs. A job of a dropped queue gets none, like the jobs that drop_queue
  -- deletes itself.
  if hooked is not null and reason <> 'queue dropped' then
    perform _start_follow_up(h, reason, last_errors[width_bucket(h.id, gone)],
      letter_ids[array_position(old_ids, h.id)])
    from unnest(hooked) h;
  end if;

  -- Count the deaths, and schedule the deletion of the jobs that have their own keep_dead.
  perform _count_deaths((select q.name from queue q where q.version = v.version), count(*), clock)
  from unnest(versions) v (version)
  group by v.version;
  if with_side_rows is not null then
    perform _schedule_dead_purges(with_side_rows);
  end if;

  -- A dead letter has a new id, and takes over the errors, external ids and steps of its job.
  for i in 1..cardinality(letter_ids) loop
    perform _forward_side_rows(old_ids[i], letter_ids[i], replay => false);
    perform _link_dead_letter(old_ids[i], letter_ids[i], reason);
  end loop;

  -- Report to parents and dependents, and release keys and slots. The links stay for a redrive.
  perform _clean_up_jobs('dead', items, null, gone, errors => last_errors);
  if letter_ids <> '{}' then
    perform _keep_links_for_replay(letter_ids, old_ids);
  end if;

  -- Dead-letter the descendants. One that is locked may still finish; otherwise _repair_job_links
  -- dead-letters it.
  if cardinality(subtree) > cardinality(gone) then
    perform _dead_letter_jobs(array(
      select j.id from job j where j.id = any (subtree) order by j.id for update skip locked
    ), 'parent died');
  end if;
  return coalesce(cardinality(gone), 0)::bigint;
end
$$;

comment on function _move_to_dead(bigint[],text,text[],bigint[]) is 'Private: replaces jobs with dead letters or dead_job rows and returns their number. A job becomes a dead letter if its queue''s dead-letter queue is in dlq_ids.';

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
    'The tick is retried every minute. ' || case when target.is_missing
      then format('Create the queue. If it was dropped on purpose, delete the schedule too. To do '
        'so, run: select %I.unschedule(%L);', current_schema(), s.name)
      else 'Fix the cause, or stop the ticks with pause_schedule.' end
  from schedule s
  cross join lateral (
    select not exists (select from queue q where q.name = s.queue and q.current)
  ) target (is_missing)
  where s.last_error is not null or target.is_missing;

  return query
  select 'error', 'nobody makes the jobs of schedules', format('queue "%s"', s.queue),
    format('due at %s: %s', min(s.due_at), string_agg(s.name, ', ' order by s.name)),
    format('Start a worker with sweeps on. Or, under READ COMMITTED, claim from the queue or every '
      'minute run: select %I.sweep();', current_schema())
  from schedule s
  where s.due_at < clock - interval '2 minutes'
  group by s.queue;

  return query
  select 'warning', 'undeclared schedule', format('schedule "%s"', s.name),
    format('application "%s" no longer declares it, but it still exists', o.application),
    format('If another service declares it, give each service its own application name. If it '
      'was removed on purpose, start a worker with --prune-schedules, or run: '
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
    'A worker of package 0.2 or earlier does this when it starts. ' || case o.state
      -- Deleting a declared schedule would stop its ticks until the next declaration.
      when 'declared' then 'To restore the declared schedule, restart a current worker or call '
        'declare_schedules.'
      else format('The application no longer declares the schedule. Unless someone else needs it, '
        'run: select %I.unschedule(%L);', current_schema(), s.name) end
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

create or replace function _matching_jobs(filter jsonb, after bigint, n integer)
returns table (job_id bigint, job_state text)
language plpgsql
stable
set search_path from current
as $$
begin
  return query select * from _search_jobs(filter, after, n);
end
$$;

comment on function _matching_jobs(jsonb,bigint,integer) is 'Private: returns the jobs after an id that match a filter, in no particular order. The result includes the first n by id, and can include others. A null n returns all.';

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
  paused_at bigint;
begin
  if n is null or n < 0 then
    raise exception 'n must not be null or negative'
      using errcode = '22023', detail = format('n = %s', n);
  end if;
  -- This repeats only if a job has changed state or expired since the scan read the clock.
  while wanted > 0 loop
    with found as (
      select * from _search_jobs(
        filter, last_id, wanted, max_reads => (filter ->> '_max_reads')::integer)
    ),
    pause as (select min(f.job_id) as id from found f where f.job_state is null)
    select array_agg(m.job_id), direction * max(direction * m.job_id),
      bool_or(m.job_state in ('done', 'cancelled')), (select p.id from pause p)
    into ids, last_id, any_done, paused_at
    from (
      select f.* from found f, pause p
      where f.job_state is not null and (p.id is null or direction * f.job_id <= direction * p.id)
      order by direction * f.job_id
      limit wanted
    ) m;
    exit when ids is null;
    return query
    select a.*
    from all_jobs a
    where a.job_id = any (ids)
      and (filter ->> 'state' is null or filter -> 'state' <question mark> a.state
        or filter -> 'state' <question mark>| _substate_names() and a.state in ('ready', 'scheduled'))
      -- retry_backoff is a null constant for done jobs, so a page without any skips history.
      and (a.retry_backoff is not null or any_done)
    order by direction * a.job_id;
    get diagnostics listed = row_count;
    exit when cardinality(ids) < wanted;
    wanted := wanted - listed;
  end loop;
  if paused_at is not null then
    return query
    select * from jsonb_populate_record(null::all_jobs, jsonb_build_object('job_id', paused_at));
  end if;
end
$$;

comment on function _page_of_jobs(jsonb,bigint,integer) is 'Private: returns the first n jobs after an id that match a filter, in id order or its reverse.';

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
  also_states constant jsonb := nullif(filter -> 'also_state', 'null');
  by_substate constant boolean := states <question mark>| _substate_names();
  payload_has constant jsonb := filter -> 'payload_has';
  argument_paths constant jsonpath[] := case when filter <question mark> 'arguments' then array(
    select _argument_path(a.key, a.value) from jsonb_each_text(filter -> 'arguments') a) end;
  any_argument constant jsonb := case when filter <question mark> 'any_argument'
    then jsonb_build_object('forms', _argument_forms(filter ->> 'any_argument')) end;
  headers_has constant jsonb := filter -> 'headers_has';
  error_has constant text := filter ->> 'error_has';
  only_ids constant bigint[] := _jobs_with_external_id(filter ->> 'external_id');
  listed_ids constant bigint[] := _filter_ids(filter);
  only_key constant text := filter ->> 'dedup_key';
  holders constant bigint[] :=
    case when only_key is not null then _key_holders(only_key, queue_ids) end;
  outdated constant bigint[] :=
    case when filter <question mark> 'outdated' then _outdated_versions(queue_ids) end;
  only_parent constant bigint := (filter ->> 'parent_id')::bigint;
  only_pattern constant text := filter ->> 'error_pattern';
  by_address constant boolean := strpos(only_pattern, '<1 address>') > 0;
  -- An error with this pattern contains the longest text between the placeholders. Searching for
  -- that text costs a small fraction of computing the error's pattern.
  pattern_text constant text := case when only_pattern is not null then (
    select t from regexp_split_to_table(only_pattern collate "C", '#|<1 address>|: <0 causes>') t
    order by length(t) desc limit 1) end;
  only_reason constant text := filter ->> 'reason';
  only_task constant jsonb := filter -> 'task';
  only_group constant text := filter ->> 'group_key';
  only_worker constant text := filter ->> 'worker';
  older_than constant interval := _fixed_interval((filter ->> 'older_than')::interval);
  newer_than constant interval := _fixed_interval((filter ->> 'newer_than')::interval);
  ended_within constant interval := _fixed_interval((filter ->> 'ended_within')::interval);
begin
  return query
  with stored as not materialized (
    select 'job' as source, j.id, _queue_of(j.lane_id) as queue_id, j.lane_id, true as visible,
      _live_state(j, clock) as state,
      j.worker, j.payload, j.headers, j.last_error, j.group_key, j.enqueued_at, j.parent_id,
      null as reason, j.lease_until, _may_have_substate(j, clock) as may_have_substate,
      j.dedup_key, j.settings, j.attempt, null::timestamptz as ended_at
    from job j
    union all
    select 'dead_job', d.id, d.queue_id, null, true, 'dead',
      d.worker, d.payload, d.headers, d.error, d.group_key, d.enqueued_at, d.parent_id, d.reason,
      null, false, d.dedup_key, d.settings, null, d.dead_at
    from dead_job d
    union all
    select d.source, d.id, d.queue_id, null, d.keep_until > clock,
      case d.outcome when 'acked' then 'done' else d.outcome end,
      d.worker, d.payload, d.headers, d.last_error, d.group_key, d.enqueued_at, d.parent_id, null,
      null, false, d.dedup_key, d.settings, null, d.done_at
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
      and (states is null or states <question mark> s.state
        or by_substate and s.may_have_substate and (states <question mark> u.substate) is true)
      and (also_states is null or also_states <question mark> s.state
        or s.may_have_substate and (also_states <question mark> u.substate) is true)
      and (only_worker is null or s.worker = only_worker)
      and (only_group is null or s.group_key = only_group collate "C")
      and (older_than is null or clock - s.enqueued_at >= older_than)
      and (newer_than is null or clock - s.enqueued_at < newer_than)
      -- A dead letter was enqueued when its job died. Other live jobs have not ended.
      and (ended_within is null or ended_within
        > clock - coalesce(s.ended_at, case when _is_dead_letter(s.payload) then s.enqueued_at end))
      and (error_has is null or strpos(s.last_error, error_has) > 0
        or s.payload ->> 'schema' = 'pgq_sql.dead-letter.v1'
          and strpos(s.payload ->> 'error', error_has) > 0)
      and (only_ids is null or s.id = any (only_ids))
      and (only_key is null
        or s.dedup_key = only_key collate "C" and (s.source <> 'job' or s.id = any (holders)))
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
      -- These come last, because they cost the most.
      and (argument_paths is null or a.arguments @<question mark> all (argument_paths))
      -- The depth is that of _argument_path. One comparison of two sequences takes half the time
      -- of a filter expression for each value.
      and (any_argument is null
        or jsonb_path_match(a.arguments, 'lax $.**{0 to 32} == $forms', any_argument))
      and (outdated is null or s.settings = any (outdated)
        or s.source = 'job' and _is_dead_letter(s.payload)
          and _reconfigured_letter(s.payload) is not null)
      and (only_pattern is null or (
        -- The second form is that of package 0.4, and the third that of _unambiguous_pattern.
        select only_pattern in (p.pattern, _without_causes(p.pattern), p.pattern || ': <0 causes>')
        from (
          select case
            when s.source = 'dead_job' then coalesce(s.last_error, '')
            when states <question mark> 'retrying' and s.may_have_substate and u.substate = 'retrying'
              then coalesce(_retry_error(s.id, s.lease_until, s.last_error), '')
            when s.source = 'job' and _is_dead_letter(s.payload)
              then coalesce(s.payload ->> 'error', '')
          end
          offset 0
        ) e (error)
        cross join lateral (
          select coalesce(
            case when by_address then _error_group(e.error) else _error_pattern(e.error) end, '')
          offset 0
        ) p (pattern)
        where strpos(e.error collate "C", pattern_text) > 0) is true)
  from scanned s
  -- The other fields of a dead letter, such as job_id and attempt, are not arguments.
  cross join lateral (
    select case when _is_dead_letter(s.payload) then s.payload -> 'payload' else s.payload end
  ) a (arguments)
  -- The common case avoids the call, as in _scan_substates.
  cross join lateral (
    select case when s.attempt > 0 and s.lease_until is null
      and not exists (select from job_step t where t.job_id = s.id and t.depth = 0 offset 0)
    then 'retrying' else _substate(s.id, clock) end
  ) u (substate);
end
$$;

comment on function _scan_jobs(jsonb,bigint[],bigint,integer,text[]) is 'Private: reads up to n live, dead and done jobs, and tests each against a filter.';

create or replace function find_jobs(filter jsonb, after bigint default 0, n integer default 100)
returns setof all_jobs
language plpgsql
stable
security definer
set search_path from current
as $$
begin
  perform _check_job_filter(_without_key(_without_key(filter, 'order'), '_max_reads'));
  if filter -> 'order' not in ('"ascending"', '"descending"') then
    raise exception 'order must be ascending or descending'
      using errcode = '22023', detail = format('order = %s', left(filter ->> 'order', 200));
  end if;
  return query select * from _page_of_jobs(filter, after, n);
end
$$;

comment on function find_jobs(jsonb,bigint,integer) is $comment$
Returns a page of the rows of `all_jobs` that match a filter, in id order.

A job matches if it meets every key of the filter. Unknown keys and null values are rejected.

- `queue`, `group_key`, `worker`, `parent_id`, `external_id`: The job has this value.
- `state`: One state or an array of states, including the substates of `count_substates`.
- `dedup_key`: The live job holds this key, or the dead, done or cancelled job had it.
- `ids`: An array of at most 1,000 job ids.
- `task`: The header of that name, or a dead letter's original one.
- `payload_has`, `headers_has`: JSON that the payload or the headers contain, tested with `@>`.
- `arguments`: An object of names and values that the payload, or a dead letter's original one, has
  at the top level or nested. Digits match a number or a string.
- `any_argument`: Such a value under any name.
- `error_has`: A substring of the last error, or of a dead letter's original error.
- `error_pattern`, `reason`: Those of a dead job or dead letter, as `count_dead_by_error` returns
  them. The empty pattern stands for null. If `state` includes `retrying`, `error_pattern` also
  selects retrying jobs, as `count_retrying_by_error` returns it.
- `older_than`, `newer_than`: An interval since the job was enqueued.
- `ended_within`: An interval since the job died, was acked or was cancelled. For a live dead
  letter, it counts from the death of its job.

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

create or replace function schema_version()
returns text
language plpgsql
immutable
security definer
set search_path from current
as $$
begin
  return '0012';
end
$$;

comment on function schema_version() is $comment$
Returns the installed release of the schema.

Example:
  select pgq_sql.schema_version();
  -- 0012
$comment$;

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
  -- Testing an error against a pattern takes about 50 microseconds.
  reads_per_call constant integer := 10000;
  earlier_matches constant text := substring(cursor from '[+]([0-9]{1,18}(<question mark>:,[0-9]{1,18})*|)$');
  may_pause constant boolean := earlier_matches is not null;
  selection jsonb;
  new_run_at timestamptz;
  max_id bigint;
  only_id jsonb := '{}'::jsonb;
  ids bigint[] := '{}'::bigint[];
  matches bigint[];
  paused_at bigint;
begin
  perform _check_caller('change_jobs');
  if may_pause then
    cursor := nullif(left(cursor, -1 - length(earlier_matches)), '');
  end if;
  if action = 'reschedule' then
    new_run_at := _filter_run_time(filter);
    filter := filter - '{new_run_at,new_delay}'::text[];
  end if;
  selection := _action_filter(action, filter);
  if num_nulls(n, dry_run, cascade) > 0 then
    raise exception 'n, dry_run and cascade must not be null' using errcode = '22023';
  elsif n < 1 then
    raise exception 'n must be positive' using errcode = '22023', detail = format('n = %s', n);
  elsif cascade and action not in ('cancel', 'redrive', 'replay') then
    raise exception 'cascade requires the action "cancel", "redrive" or "replay"'
      using errcode = '22023';
  elsif cursor !~ '^[0-9]{1,18}:[0-9]{1,18}$' then
    raise exception 'cursor is not valid'
      using errcode = '22023', hint = 'Pass the next_cursor of the previous batch.';
  end if;
  max_id := coalesce(split_part(cursor, ':', 2)::bigint,
    greatest((select max(j.id) from job j), (select max(d.id) from dead_job d)));
  if max_id - split_part(cursor, ':', 1)::bigint <= 1 and coalesce(earlier_matches, '') = '' then
    -- If that job does not match, the search would continue beyond the range.
    only_id := jsonb_build_object('ids', array[max_id]);
  elsif not filter <question mark>| '{ids,dedup_key,external_id}' then
    perform _check_bulk_caller();
  end if;
  if earlier_matches <> '' then
    ids := _still_matching(selection, string_to_array(earlier_matches, ',')::bigint[]);
  end if;
  select array_agg(m.job_id) filter (where m.job_state is not null),
    min(m.job_id) filter (where m.job_state is null)
  into matches, paused_at
  from _search_jobs(only_id || selection, split_part(cursor, ':', 1)::bigint, n - cardinality(ids),
    max_id, max_reads => case when may_pause then greatest(n, reads_per_call) end) m;
  ids := array(
    select distinct u.id
    from unnest(ids || matches) u (id)
    where u.id <= least(paused_at, max_id)
    order by u.id
    limit n);
  if paused_at is not null then
    next_cursor := concat(paused_at, ':', max_id, '+', array_to_string(ids, ','));
    return next;
    return;
  end if;
  return query
  select id, coalesce(c.result, 'skipped'),
    case when ids[n] < max_id then concat(ids[n], ':', max_id) end
  from unnest(ids) u (id)
  full join (
    select * from _lock_and_cancel_batch(selection, ids, dry_run, cascade) where action = 'cancel'
    union all
    select * from _change_queued_batch(action, selection, ids, dry_run, new_run_at)
    where action in ('promote', 'reschedule', 'suspend', 'resume')
    union all
    select * from _reconfigure_batch(selection, ids, dry_run) where action = 'reconfigure'
    union all
    select * from _change_dead_batch(action, selection, ids, dry_run)
    where action in ('redrive', 'replay', 'discard') and not cascade
    union all
    select * from _redrive_with_dependents(action, selection, ids, dry_run)
    where action in ('redrive', 'replay') and cascade
  ) c (id, result) using (id)
  order by id;
end
$$;

comment on function change_jobs(text,jsonb,text,integer,boolean,boolean) is $comment$
Applies an action to the next batch of the jobs that match a filter.

Returns one row per job, in id order, including other members of a tree that is cancelled or
redriven. The outcome is `skipped` if the job stopped matching before it was locked.

To continue, commit and pass `next_cursor` as `cursor`, until it is null or there is no row. Jobs
enqueued after the first batch are not selected.

A call reads jobs until it has `n` matches or has passed the cursor's last id, so a rare condition
can read all jobs. To limit the time of a statement, pass consecutive ranges of ids as `cursor`.
`pgq` and the Python client divide the search among short statements themselves.

`reconfigure` gives live jobs, dead jobs and the jobs in dead letters the current settings of their
queue, and keeps their own settings. It selects only jobs that have older settings.

A role with `control` but not `admin` needs a filter with `ids`, `dedup_key` or `external_id`, or a
cursor that selects one id.

Arguments:
  action: `cancel`, `promote`, `reschedule`, `suspend`, `resume`, `redrive`, `discard`,
    `reconfigure`, or `replay` for dead letters.
  filter: A JSON object as in `find_jobs`, which must not be empty. For `reschedule`, add the key
    `new_run_at` or `new_delay`.
  cursor: The `next_cursor` of the previous batch, or null for the first. The cursor `AFTER:LAST`
    selects the ids above AFTER and up to LAST.
  n: How many matching jobs to select, at least 1.
  dry_run: Whether to return the rows without locking or changing any job.
  cascade: Whether `cancel` includes descendants that do not match, and whether `redrive` and
    `replay` restore the jobs that `on_dead` has cancelled as a result, also indirectly. Those get
    the outcome `restored`, even if they are held for another failed job. A dry run lists at most
    1,000 of them. Other actions require false.

Errors: JQ001, JQ003, JQ005, 22023.

Example:
  select job_id, outcome
  from pgq_sql.change_jobs('cancel', '{"queue": "emails", "state": "ready"}');
  -- 2 | cancelled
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
  -- A release creates its new tables as logged. But if job is logged too, someone has changed the
  -- storage by hand. The jobs must then stay safe from a crash, and doctor reports mixed storage.
  if _is_unlogged()
    and (select c.relpersistence = 'u' from pg_class c where c.oid = 'job'::regclass)
  then
    perform _apply_storage(true);
  end if;
  perform _index_unused_history();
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

create or replace function _storage_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language sql
volatile
set search_path from current
as $$
  select 'info', 'unlogged storage', format('schema "%s"', current_schema()),
    'a server crash or a failover deletes all jobs',
    format('A change blocks all calls while it rewrites the tables. If the jobs must survive, run: '
      'select %I.set_storage(''logged'');', current_schema())
  where _is_unlogged()
  union all
  select 'error', 'mixed storage', format('schema "%s"', current_schema()),
    'these relations have the wrong storage: ' || string_agg(c.relname, ', ' order by c.relname),
    -- After a change by hand, _is_unlogged may not be what the owner wants. Logged loses no job.
    format('A crash would leave the tables inconsistent. The repair blocks all calls while it '
      'rewrites tables. Pass ''unlogged'' instead only if a crash may delete all jobs. As the '
      'owner of the schema, run: select %I.set_storage(''logged'');', current_schema())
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

comment on function _storage_findings() is 'Private: returns the findings of doctor about unlogged tables and the range of job ids.';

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
  -- The head stops at the first unclaimed job. While an open transaction locks that row, claims
  -- skip it, so their jobs lie just above the head.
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
  -- Round robin claims jobs at any distance from the head. In a lane that has used it, the index of
  -- slot holders finds their leases.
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
      -- The index can test this, so the holders that wait for a retry are not fetched.
      and h.run_at <= clock
      and h.lease_until <= clock
    limit 10::bigint * n);
end
$$;

comment on function _expired_leases_past_head(bigint,timestamp with time zone,bigint,integer) is 'Private: returns the expired leases among the first n jobs from a lane''s head. A null head means the start of the lane. Round robin can add up to 10 * n others.';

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
    format('Start a worker with sweeps on. Or, under READ COMMITTED, claim from the queue or every '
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
      then format('A pause can protect the jobs during an outage or a move between shards. If its '
        'reason has ended, run: select %I.resume_queue(%L);', current_schema(), q.name)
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
    format('Tables grow because vacuum cannot remove rows that the transaction can see. Let a '
      'backup, migration, index build or running job finish, because ending the session loses its '
      'work. If the transaction is abandoned or stuck, run: select pg_terminate_backend(%s);',
      a.pid)
  from pg_stat_activity a
  where a.xact_start < clock - interval '5 minutes'
    -- Transactions in other databases do not delay vacuum here. A walsender has no database.
    and (a.datname is null or a.datname = current_database())
    and (a.backend_xmin is not null or a.backend_xid is not null)
    -- A vacuum does not delay other vacuums, and ending autovacuum makes tables grow.
    and a.backend_type <> 'autovacuum worker'
    and a.pid not in (select v.pid from pg_stat_progress_vacuum v)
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
    format('The transaction delays vacuum. Ask its transaction manager whether the other '
      'participants committed. If so, use COMMIT PREPARED. Otherwise, to discard it, run: '
      'rollback prepared %L;', p.gid)
  from pg_prepared_xacts p
  where p.database = current_database() and p.prepared < clock - interval '5 minutes';

  return query
  select 'warning', 'replication slot holds back vacuum', s.slot_name::text,
    case when s.active then format('active, and %s transactions behind', age(s.xmin))
      else 'not active' end,
    case when s.active
      then 'End the long transaction on the standby, or turn off its hot_standby_feedback.'
      else format('Start the standby or subscriber that uses the slot. Without the slot, it may '
        'have to be set up again. If it is no longer needed, run: '
        'select pg_drop_replication_slot(%L);', s.slot_name) end
  from pg_replication_slots s
  where case when s.active then age(s.xmin) >= old_age
    else num_nonnulls(s.xmin, s.catalog_xmin) > 0 end;
end
$$;

comment on function _snapshot_findings() is 'Private: returns doctor''s findings about transactions, standbys and slots that delay vacuum.';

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
  clock constant timestamptz := _now();
  max_side_rows constant integer := least(n, 100);
  target queue;
begin
  -- A group's backlog that stalls the head would hide the expired leases behind it.
  if _head_is_stalled(queue_id, _now()) then
    select * into target from queue q where q.id = _sweep_batch.queue_id and q.current;
    perform _park_group_backlog(target, 100);
  end if;
  perform _spend_budget('lanes', _remove_drained_lanes(queue_id, (_budget_left('lanes')).n));
  -- test point: maintenance sweep
  perform _sweep_queue(queue_id, n);

  -- Side rows are not indexed by queue. A session checks them only once a minute, because the scan
  -- passes all deleted rows that a held snapshot can see.
  if not _side_rows_are_swept(clock) then
    if (_budget_left('shared')).n = 0 then
      return true;
    end if;
    perform _spend_budget('shared', max_side_rows);
    if _sweep_side_rows(max_side_rows) then
      return true;
    end if;
    perform _record_side_row_sweep(clock);
  end if;

  -- The unpark of a locked job is deferred again. That task therefore continues only if it has too
  -- many rows to count, if their number has fallen, or if a few rows had many jobs to unpark.
  if deferred > n then
    if deferred = most_counted or deferred > _count_deferred_unparks(queue_id, deferred) then
      return true;
    end if;
  elsif deferred between 1 and n - 1 and (_budget_left('unparks')).n = 0 then
    return true;
  end if;
  return _budget_is_spent();
end
$$;

comment on function _sweep_batch(bigint,integer) is 'Private: sweeps a queue for a claim, and returns whether a task stopped at its limit.';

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
  return query select * from _death_findings();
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
  dependent record;
  within_budget constant bigint[] := ids[1:least(_writes_left(), cardinality(ids))::integer];
  locked constant bigint[] := array(
    select j.id from job j where j.id = any (within_budget) order by j.id for update skip locked);
  queue_id constant bigint := (select _queue_of(j.lane_id) from job j where j.id = locked[1]);
begin
  perform _park_dependents(locked);
  -- A cancelled job can have many dependents of its own, so the budget is tested after each.
  for dependent in select j.id, j.on_dead from job j where j.id = any (locked) order by j.id loop
    continue when _failed_dependency(dependent.id, dependent.on_dead) is null;
    perform _apply_on_dead(array[dependent.id]);
    exit when _writes_left() = 0;
  end loop;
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

comment on function _evaluate_deps(bigint[]) is 'Private: evaluates the prerequisites of jobs of one queue and returns how many may run. The others are parked, or cancelled or held according to on_dead.';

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
      where x.unevaluated
      limit _writes_left());
    exit when candidates in ('{}', evaluated);
    perform _evaluate_deps(candidates);
    evaluated := candidates;
  end loop;
end
$$;

comment on function _evaluate_group_heads(queue,text[]) is 'Private: evaluates the dependencies of the next jobs in each group.';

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
  max_reach constant integer := 1000;
  clock timestamptz := _now();
  reach bigint := n::bigint + 10;
  candidates bigint[];
  ready bigint;
  unparked boolean := false;
begin
  if _pending_link_flags() is not null then
    perform _flag_linked(_pending_link_flags());
  end if;
  perform _reserve_writes(n);
  loop
    -- The jobs are in the order of a claim, because the budget may cover only the first.
    select array_agg(r.id order by lane.id desc, r.run_at, r.id) filter (where r.unevaluated),
      count(*) filter (where not r.unevaluated)
    into candidates, ready
    from (
      select distinct l.id
      from lane l
      where l.id between _first_lane(_evaluate_lane_heads.queue_id)
        and _last_lane(_evaluate_lane_heads.queue_id)
    ) lane
    left join _watermark(lane.id) m on m.head <= clock
    cross join lateral (
      select j.id, j.run_at,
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
    exit when ready >= n or _writes_left() = 0;
    if candidates is not null and reach < max_reach then
      -- Widen the scan. One failure can cancel thousands of dependents, and an empty claim would
      -- make the worker sleep.
      reach := least(10 * reach, max_reach);
    else
      -- Unpark deferred dependents, once. They become due after the call began, so the next scan
      -- needs a new time.
      exit when unparked or not _unpark_for_claim(queue_id);
      unparked := true;
      perform _reserve_writes(n);
      clock := _now();
    end if;
  end loop;
end
$$;

comment on function _evaluate_lane_heads(bigint,integer) is 'Private: evaluates the dependencies of the next n jobs in each lane of a queue.';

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
  -- A queue has no throttle row after a limit is set, so its jobs are scanned once. The scan misses
  -- a claim that began before the limit and is still uncommitted.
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
    -- The claim may lease nothing, and the next one must not scan the backlog again.
    insert into throttle (queue_id, job_ids, tokens, counted_until, counted)
    values (target.id, state.job_ids, state.tokens, '{}', '{}')
    returning seq into state.seq;
  end if;

  -- A job with an expired lease gets a new token before its capacity is reused, so that no
  -- heartbeat can renew the lease, whatever time it has read. The attempt's deadline, its start and
  -- the count of crashes pass to the new token.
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
    returning j.id, j.token, _carry_crash_count(j.id, j.token - 1), (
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

comment on function _lock_limit_usage(queue) is 'Private: returns the leases and recent starts that count toward a queue''s limits. It returns null if another claim holds the limit lock.';

create or replace function _backlog_hint(queue_id bigint, usual text)
returns setof text
language sql
stable
as $$
  select case
    when exists (select from queue q where q.dead_letter_queue_id = queue_id and q.current)
    then 'This is a dead-letter queue. Fix the cause of the failures, then call redrive_queue or '
      'purge_queue.'
    when _is_paused(target.id, target.paused)
    then 'The queue is paused. If the reason for that has ended, call resume_queue.'
    when coalesce(target.max_running, target.rate_limit) is not null
      and exists (select from _explain_limits(target, _now()))
    then 'The queue has reached its max_running or rate_limit, so more workers do not help. Raise '
      'the limit with alter_queue, or enqueue fewer jobs.'
    else usual end
  from queue target
  where target.id = queue_id and target.current
$$;

comment on function _backlog_hint(bigint,text) is 'Private: returns doctor''s advice for a backlog, which differs if workers would not help.';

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
  select h.index_name, h.table_name, 'history', h.definition, h.is_valid is not null
  from _history_indexes() h
  where h.is_valid is not true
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

comment on function _broken_indexes() is 'Private: returns the indexes that are missing or invalid, for doctor and pgq migrate.';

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
      format('The view group_settings lists the paused groups. Cancel any jobs that must not run. '
        'If the reason for the pause has ended, run: select %I.resume_group(%L, %L);',
        current_schema(), target.name, w.key)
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

  -- The holders of several limited slots are parked together, because one that remained would start
  -- before the earlier ones.
  holders := array(
    select j.id from job j
    where _queue_of(j.lane_id) = target.id
      and j.group_key = key
      and j.turn = _turn_holds_slot()
      and j.run_at between tail and clock
      and j.lease_until is null
    limit case when limits.slots in (1, unlimited()) then n else 10000 end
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

comment on function _hold_group(queue,text,integer) is 'Private: takes the due jobs of a paused or exhausted group out of the claims'' scan, and returns whether there were any. It handles up to n queued and n unparked jobs.';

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
  -- 1. Missing and invalid indexes. Only a unique index affects correctness. An upgrade can leave
  -- all partitions of history without their index, so those share one finding.
  return query
  select case when b.kind in ('primary', 'unique') then 'error' else 'warning' end,
    case when b.present then 'index invalid' else 'index missing' end,
    n.subject, n.detail,
    'Use pgq migrate, or as the owner of the schema, one statement at a time, run: '
      -- Calls queue behind a statement that waits for a table lock, so it gets a timeout.
      || string_agg(format(case when s.blocks
          then 'begin; set local statement_timeout = 800; %s; commit;' else '%s;' end,
        s.statement), ' ' order by b.index_name, s.ordinality)
  from _broken_indexes() b
  cross join lateral (
    select case b.kind when 'history' then 'indexes of history'
        else format('index "%s"', b.index_name) end,
      format(case b.kind
          when 'history' then 'searches for cancelled or recent jobs read more of the history'
          when 'plain' then 'calls that need it read more of table %s'
          when 'leftover' then 'a REINDEX on table %s was interrupted'
          else 'calls can fail or store duplicates in table %s'
        end, b.table_name)
  ) n (subject, detail)
  left join lateral _index_repair(b.index_name, b.table_name, b.kind, b.definition)
    with ordinality s on true
  group by 1, 2, n.subject, n.detail
  order by n.subject;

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
  -- Only the budget of a claim has `statement`.
  is_claim constant boolean := budget <question mark> 'statement';
  cost constant integer := case when budget <question mark> 'catching_up' then _cost_of_ending() else 1 end;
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
    -- The job that exceeds the budget is included, so that every call makes progress.
    exit when spent_rows >= allowed.n or spent_bytes >= allowed.bytes;
    tree_bytes := 0::bigint;
    descendants := '{}';
    -- A job's descendants die with it and are charged too.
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
      -- A claim leaves a tree with more jobs or bytes than its whole budget to sweep, and then
      -- measures no further tree.
      skips_trees := is_claim and (
        cardinality(descendants) > budget['rows']::bigint or tree_bytes > budget['bytes']::bigint);
      continue when skips_trees;
    end if;
    taken := taken || root;
    spent_rows := spent_rows + cost * (1 + cardinality(descendants));
    spent_bytes := spent_bytes + _job_bytes(root) + tree_bytes;
  end loop;
  perform _spend_budget(task, spent_rows, spent_bytes);
  return taken;
end
$$;

comment on function _jobs_within_budget(text,bigint[]) is 'Private: returns the jobs that a task may dead-letter in this call, in the given order, and charges them to its budget.';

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
  links bigint;
  dependents bigint[];
  any_waiting boolean;
  unparked bigint;
  cost bigint;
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
    select count(*), coalesce(array_agg(w.job_id order by w.job_id) filter (where j.is_own), '{}'),
      bool_or(j.is_own and j.is_waiting)
    into links, dependents, any_waiting
    from (
      select l.job_id from link l
      where l.on_id = batch.job_id and l.on_id > 0 and l.job_id >= coalesce(batch.first_id, 1)
      order by l.on_id, l.job_id
      limit case when batch.first_id is not null then _unpark_batch() end
    ) w
    left join lateral (
      select _queue_of(x.lane_id) = queue_id, x.waits_for = batch.job_id
      from job x where x.id = w.job_id
      offset 0
    ) j (is_own, is_waiting) on true;
    unparked := _unpark_waiting_jobs(dependents, array[batch.job_id], allowed);
    -- Locked jobs are deferred again. They cost nothing, so that they do not delay later batches.
    cost := case when any_waiting and unparked = 0 then 0 else greatest(unparked, links / 4) end;
    perform _spend_budget('dependents', cost);
    processed := processed + 1;
    allowed := allowed - cost::integer;
    exit when allowed <= 0;
  end loop;
  return processed;
end
$$;

comment on function _unpark_deferred_dependents(bigint,integer) is 'Private: processes up to n of a queue''s rows of passed_over that name an ended job, and returns their number.';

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
  not_deferred bigint[] := waiting;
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
    with dependent as materialized (
      -- A function such as width_bucket would copy the whole array for each row.
      select w.id, (w.position - 1) / _unpark_batch() as batch, j.lane_id, j.waits_for,
        (j.waits_for = any (ended)) is true as is_deferred
      from unnest(waiting) with ordinality w (id, position)
      cross join lateral (select x.lane_id, x.waits_for from job x where x.id = w.id offset 0) j
    ), deferred as (
      insert into passed_over (queue_id, job_id, group_key)
      select _queue_of(j.lane_id), j.waits_for, min(j.id)::text
      from dependent j
      where j.is_deferred
      group by 1, 2, j.batch
      returning queue_id
    )
    select array(select distinct d.queue_id from deferred d),
      array(select j.id from dependent j where not j.is_deferred)
    into deferred_queues, not_deferred;
    perform _notify_if_idle(q.id) from unnest(deferred_queues) q (id) where cardinality(ids) = n;
  end if;
  perform _notify_job_queues(not_deferred);
  return cardinality(ids)::bigint;
end
$$;

comment on function _unpark_waiting_jobs(bigint[],bigint[],integer) is 'Private: unparks up to n of the waiting jobs that are parked or held on an ended job, defers the others, and returns the number unparked. waiting must ascend.';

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
  perform _check_job_filter(_without_key(filter, '_sample'));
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

  if filter <question mark> '_sample' then
    return query
    select * from _sample_dead_by_error(target.name, origin_ids, letter_queue_ids);
    return;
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
  share integer;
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
      case when s.shared then s.started_at[1:s.last - 1] || greatest(clock, s.started_at[s.last])
        else s.started_at || clock end,
      case when s.shared then s.starts[1:s.last - 1] || (s.starts[s.last] + s.n)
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
    if _writes_left() > 0 then
      share := greatest(1000 / cardinality(held), 20);
    else
      -- A group that started no job is still in its lane, where the next claim finds it. The others
      -- need a postponed job now.
      continue when limits_moved_jobs and (key = any (started)) is not true;
      share := 1;
    end if;
    if _hold_group(target, key, share) then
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

comment on function _enforce_group_limits(queue,group_state[],text[],timestamp with time zone) is 'Private: updates the locked groups after a round of a claim has leased its jobs. `started` has the group of each attempt that began at `clock`.';

create or replace function _index_repair(
  index_name text, table_name text, kind text, definition text
)
returns table (statement text, blocks boolean)
language plpgsql
stable
set search_path from current
set jit = off
as $$
declare
  qualified_index constant text := format('%I.%I', current_schema(), index_name);
  qualified_table constant text := format('%I.%I', current_schema(), table_name);
  partitioned boolean;
  leaf record;
begin
  if kind = 'leftover' then
    return query select 'drop index concurrently if exists ' || qualified_index, false;
    return;
  end if;
  select c.relkind = 'p' into partitioned
  from pg_class c where c.oid = to_regclass(qualified_table);
  if partitioned and to_regclass(qualified_index) is not null then
    return query select 'drop index ' || qualified_index, true;
  end if;
  for leaf in
    select n.table_name, n.index_name, (
      select i.indisvalid from pg_index i
      where i.indexrelid = to_regclass(format('%I.%I', current_schema(), n.index_name))
        -- The indexes that are attached to a partitioned index are dropped with it.
        and not (select c.relispartition from pg_class c where c.oid = i.indexrelid)) as valid
    from (
      select table_name, index_name where partitioned is not true
      union all
      select p.name, p.name || '_' || index_name
      from pg_partition_tree(to_regclass(qualified_table)) t
      cross join lateral (
        select c.relname::text as name from pg_class c where c.oid = t.relid offset 0
      ) p
      -- The first condition keeps pg_partition_tree from locking any other table.
      where partitioned and t.isleaf
    ) n (table_name, index_name)
    order by 1
  loop
    if leaf.valid is null then
      return query select format('create %sindex concurrently %I on %I.%I %s',
        case when kind in ('primary', 'unique') then 'unique ' end, leaf.index_name,
        current_schema(), leaf.table_name, definition), false;
    elsif not leaf.valid then
      return query
      select format('reindex index concurrently %I.%I', current_schema(), leaf.index_name), false;
    end if;
  end loop;
  if partitioned then
    return query
    select format('create index %I on %s %s', index_name, qualified_table, definition), true;
  elsif kind = 'primary' then
    return query
    select format('alter table %s add primary key using index %I', qualified_table, index_name),
      true;
  end if;
end
$$;

comment on function _index_repair(text,text,text,text) is 'Private: returns the statements that repair a row of _broken_indexes, in order.';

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
    -- An application whose privileges were granted by hand would stop working.
    'If the role uses the queue, first give it capabilities with grant_access. ' || case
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
  -- A claim that may park no more jobs reads past them, which costs a tenth as much.
  lookahead constant integer := case when round > 1 and _writes_left() = 0 then 10000 else 5000 end;
  lookahead_if_held constant integer := 1000;
  stopped_groups_per_round constant integer := 250;
  clock constant timestamptz := _now();
  -- Round 2 scans no further than round 1, because the competing claim has usually committed by
  -- then.
  further constant bigint := greatest(round - 2, 0)::bigint;
  wanted constant bigint := n + 100 * further * further;
  max_groups integer := case when together then 1 else least(n, _max_groups_per_scan()) end;
  max_scanned bigint := n::bigint + lookahead;
  max_stopped constant bigint := stopped_groups_per_round * (further + 1);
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
      -- Groups are compared by lock key, which is cheaper than comparing text.
      idx := array_position(keys, ready.key);
      if limited then
        own := target;
        cap := caps[idx];
        -- Round 1 saves this lookup until it meets a group's second job.
        if cap is null and (idx is not null or round > 1) then
          select l.slots, least(l.slots, l.allowance) into own.group_limit, cap
          from _group_limits(target, ready.group_key, clock) l;
        end if;
      end if;
      -- A widened scan meets many groups, so it locks only those that can start a job.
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
          -- A paused or exhausted group is locked so that the claim holds it, but yields no job.
          if cap = 0 then
            found := found - 1;
            max_groups := least(max_groups + 1, _max_groups_per_scan());
            max_scanned := n::bigint + lookahead_if_held;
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

comment on function _scan_in_order(queue,integer,boolean,integer,boolean) is 'Private: scans a queue in claim order until it has enough candidates for n jobs.';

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
  this_second bigint;
  allowed integer;
begin
  perform from passed_over p
  where p.queue_id = _unpark_for_claim.queue_id and p.job_id is not null limit 1;
  if not found or current_setting('transaction_isolation') <> 'read committed' then
    return false;
  end if;
  this_second := floor(date_part('epoch', _now()))::bigint;
  perform _open_claim_budget();
  allowed := (_budget_left('dependents')).n;
  if allowed = 0 or _unpark_failed_in(queue_id, this_second) then
    return false;
  end if;
  if _unpark_deferred_dependents(queue_id, _unpark_batch()) > 0
    and (_budget_left('dependents')).n = allowed
  then
    -- All the jobs are locked, so wait for the next second. An attempt notifies idle consumers,
    -- whose claims would otherwise repeat it without a pause.
    perform _record_failed_unpark(queue_id, this_second);
  end if;
  if (_budget_left('dependents')).n = allowed then
    return false;
  end if;
  -- Even if no job of this batch is due, one of the next batch may be.
  perform _record_progress(queue_id);
  return true;
end
$$;

comment on function _unpark_for_claim(bigint) is 'Private: unparks a batch of a queue''s deferred dependents, and returns whether it made progress.';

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
  perform _check_job_filter(_without_key(filter, '_sample'));
  perform _check_bound(bound);
  if filter <question mark> 'queue' then
    queue_ids := _queue_ids(filter ->> 'queue');
  else
    queue_ids := array(select q.id from queue q where q.current);
  end if;
  if filter <question mark> '_sample' then
    return query select * from _sample_retrying_by_error(queue_ids);
    return;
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
  clock constant timestamptz := _now();
  deferred boolean;
  due timestamptz;
begin
  -- Unfinished maintenance and progress are each reported only once, so that the consumer does not
  -- claim in a tight loop. Nor does it for a paused sweep, which the next claim would not continue.
  if _maintenance_is_unfinished(target.id) then
    if not _ready_jobs_go_first(target.id) then
      perform _clear_unfinished_maintenance(target.id);
      outcome := 'again';
      delay_ms := 1;
      return;
    end if;
  end if;

  if target.paused then
    run_at := next_run_at(target.name);
  else
    -- Dependents whose unpark is deferred are still parked, so _first_due_at ignores them.
    select first_due, exists (
      select from passed_over p where p.queue_id = target.id and p.job_id is not null)
    into run_at, deferred
    from _first_due_at(target, clock) first_due;
  end if;
  outcome := case when deferred or not target.notify then 'poll' else 'idle' end;

  -- An empty queue has no delay.
  if run_at is not null or deferred then
    due := least(run_at, case when deferred then _now() end);
    if coalesce(target.max_running, target.rate_limit) is not null then
      -- Limits delay jobs but not schedule ticks, which a claim enqueues even at a limit.
      due := least(greatest(due, _limited_until(target)), _next_due(target));
    end if;
    delay_ms := ceil(1000 * (extract(epoch from due) - extract(epoch from _now())));
    if run_at <= _now() then
      outcome := 'blocked';
      run_at := case when delay_ms > 0 and due < 'infinity' then due end;
    end if;
  end if;

  if _claim_made_progress(target.id) then
    perform _clear_progress(target.id);
    if delay_ms <= 0 then
      outcome := 'again';
      run_at := null;
      delay_ms := 1;
    end if;
  elsif delay_ms <= 0 then
    -- A job can be due although the claim was empty, for example while another transaction locks
    -- it. Another claim at once would be empty too.
    delay_ms := 50;
  end if;
end
$$;

comment on function _next_claim(queue) is 'Private: tells a consumer that has just claimed from a queue when to claim again.';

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
  -- 1. Choose the pages.
  with pages as (
    select t.name, p.*
    from unnest('{job,dead_job,done_job}'::text[]) t (name), _sample_pages(t.name::regclass) p
    where t.name <> 'done_job' or estimate_jobs.history
  ),
  tables as (select distinct p.name, p.table_pages from pages p),
  -- 2. Read them. Each job on a page stands for `stride` jobs.
  sampled as (
    select x.queue_id, _tracked_task(x.task) as task, x.group_key, x.state, x.substate,
      sum(t.stride)::bigint as jobs, t.name = 'done_job' as is_history
    from pages t,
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
    -- Small tables need no estimate.
    where (select sum(s.table_pages) from tables s) > 1000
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

create or replace function _claim_from_queues(
  queues text[],
  worker text,
  n integer,
  visibility_timeout interval,
  max_bytes bigint,
  limits integer[],
  by_group boolean[]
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
set search_path from current
as $$
declare
  max_locks constant integer := 500;
  max_other_writes constant integer := 5000;
  several constant boolean := cardinality(queues) > 1 or _is_queue_pattern(queues[1]);
  last_write bigint;
  bytes_left bigint;
  is_pattern boolean;
  together boolean;
  names text[];
  listed text;
  wanted integer;
  size integer;
  taken integer;
begin
  -- One claim bounds its own work. Several need a common bound, however many queues there are.
  if several then
    perform _set_locks_left(max_locks), _open_write_budget();
    last_write := _job_writes() + max_other_writes;
  end if;
  for i in 1..cardinality(queues) loop
    wanted := least(coalesce(n, 0), limits[i]);
    continue when wanted <= 0;
    -- With limits, the first elements must not starve the last. Each then has its own max_bytes,
    -- which workers rely on, and an equal share of the remaining locks.
    if max_bytes is not null and (limits is not null or i = 1) then
      bytes_left := greatest(max_bytes, 0);
    end if;
    together := by_group[i] is true;
    is_pattern := _is_queue_pattern(queues[i]);
    names := array[queues[i]];
    if is_pattern then
      -- A random order is fair on average and needs no state.
      names := array(
        select p.queue from poll_queues(names) p where p.due_in = '0' order by random());
    end if;

    foreach listed in array names loop
      exit when wanted = 0 or bytes_left < 0;
      if several and (_locks_left() <= 0 or _job_writes() > last_write) then
        -- The queue was not tried, so the consumer must claim again instead of sleeping.
        perform _record_progress(q.id) from queue q where q.name = listed collate "C" and q.current;
        continue;
      end if;
      size := case when several and limits is not null and not together
        then _within_lock_share(listed, wanted, cardinality(queues) - i + 1) else wanted end;

      -- Measuring a compressed payload is expensive, so do it only if a later queue gets the rest.
      if max_bytes is not null and (is_pattern or limits is null and i < cardinality(queues)) then
        taken := 0;
        for outcome, ordinal, job_id, token, queue, payload, headers, attempt, max_attempts,
          priority, group_key, run_at, enqueued_at, lease_until, observed_at, last_error, parent_id,
          children
        in
          select 'claimed', i::bigint, c.* from _claim_listed_queue(
            listed, worker, size, visibility_timeout, bytes_left, together, is_pattern) c
        loop
          bytes_left := bytes_left - _payload_bytes(payload, headers);
          taken := taken + 1;
          return next;
        end loop;
      else
        return query
        select 'claimed', i::bigint, c.* from _claim_listed_queue(
          listed, worker, size, visibility_timeout, bytes_left, together, is_pattern) c;
        get diagnostics taken = row_count;
      end if;
      n := n - taken;
      wanted := wanted - taken;
      last_write := last_write + taken;  -- The leases themselves do not count.
      exit when together and taken > 0;  -- An element yields one batch.
    end loop;
  end loop;
  if several then
    perform _set_locks_left(null);
  end if;
end
$$;

comment on function _claim_from_queues(text[],text,integer,interval,bigint,integer[],boolean[]) is 'Private: claims up to n jobs from a list of queue names and patterns. The arguments and rows are those of settle_and_claim.';

create or replace function _claim_in_rounds(
  queue text,
  worker text,
  n integer,
  visibility_timeout interval,
  max_bytes bigint,
  together boolean,
  popping boolean,
  has_side_rows boolean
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
  max_rounds constant integer := 6;
  rounds_before_parking constant integer := 3;
  max_skipped_jobs constant integer := 200;
  max_parked_per_group constant integer := 1000;
  target constant queue := _find_queue(queue);
  run_time constant interval := case when has_side_rows then _queue_run_limit(target.id) end;
  chosen record;
  taken integer;
  too_few_jobs boolean;
  parking_moved_jobs boolean;
  use_round_robin boolean := false;
  applied record;
  is_last_round boolean;
begin
  if target.paused then
    return;
  end if;
  perform _require_read_committed('claiming from a queue with groups or limits');
  perform _reserve_writes(n);

  for round in 1..max_rounds loop
    -- Once the write budget is spent, one more round scans further instead of parking. The next
    -- claim continues. Round robin needs no budget, because it passes a backlog.
    is_last_round := round > 1 and _writes_left() = 0;

    -- 1. Select candidates and lock their groups.
    chosen := _choose_for_round(
      target, n, max_bytes, has_side_rows, together, round, use_round_robin);

    -- 2. Lease those that are still ready. The lease is computed as in _claim_jobs.
    -- test point: grouped claim update
    return query
    with claimed as (
      update job j
      set token = _next_token(j.token, (select pg_sequence_last_value('epoch'))),
        attempt = j.attempt + 1,
        -- A job keeps its slot through retries and releases.
        turn = case when j.group_key is not null then _turn_holds_slot() else j.turn end,
        -- Under max_running, the end of the lease must notify idle consumers.
        awaited = case when target.max_running is null then j.awaited else true end,
        worker = _claim_in_rounds.worker,
        lease_until = least(
          chosen.clock + coalesce(
            (select _note_custom_lease(_claim_in_rounds.visibility_timeout, target.id,
              _claim_in_rounds.worker, chosen.clock)),
            _start_custom_lease(_claim_in_rounds.visibility_timeout, j.id, j.token, chosen.clock),
            _job_timeout(j, target.version, target.visibility_timeout)),
          _attempt_deadline(j, run_time, chosen.clock, popping))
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
      c.id, c.token, _claim_in_rounds.queue, c.payload, c.headers, c.attempt,
      coalesce(
        c.max_attempts,
        case when c.settings = target.version then target.max_attempts
          else (select q.max_attempts from queue q where q.version = c.settings) end),
      _priority_of(c.lane_id), c.group_key,
      case when c.attempt > 1 then c.run_at else coalesce(c.resume_at, c.run_at) end,
      c.enqueued_at, c.lease_until, chosen.clock, c.last_error, c.parent_id,
      nullif(c.children, 0)
    from claimed c
    -- One suspect affects all rows, because the later jobs of its group are released with it.
    where popping or not exists (select from claimed a where _may_be_suspect(a.last_error))
      or c.id <> all ((select _release_suspects(
        array(select a.id from claimed a), _claim_in_rounds.worker))::bigint[])
    order by case when together then coalesce(c.resume_at, c.run_at) end,
      case when not together then -c.lane_id end, case when not together then c.run_at end, c.id;
    get diagnostics taken = row_count;

    -- 3. Apply the pauses and rates of the groups, if the queue has any.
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

    -- 4. If the round took too few jobs or skipped many, park the backlog, so that an idle consumer
    -- is notified when a slot is freed. Maintenance parks the rest. If the scan reached its target,
    -- one job is enough: a concurrent claim may have taken others that the scan counted.
    too_few_jobs := taken < case when together or chosen.reached_target then 1 else n end;
    exit when not too_few_jobs and chosen.skipped_jobs <= max_skipped_jobs;
    parking_moved_jobs := false;
    if (round > rounds_before_parking or not chosen.jobs_may_remain
      or chosen.skipped_jobs > max_skipped_jobs) and _writes_left() > 0
    then
      parking_moved_jobs := _park_group_backlog(target, max_parked_per_group);
    end if;

    -- 5. Repeat if another scan may find the missing jobs.
    exit when not (too_few_jobs and (chosen.jobs_may_remain or parking_moved_jobs));
    exit when is_last_round and not use_round_robin;
    -- Another round would receive all of max_bytes again.
    exit when taken > 0 and max_bytes is not null;
    n := n - taken;
  end loop;
end
$$;

comment on function _claim_in_rounds(text,text,integer,interval,bigint,boolean,boolean,boolean) is 'Private: claims up to n jobs from a queue with groups. `has_side_rows` means that the queue may have dependencies or a max_run_time. The other arguments are as in _claim_jobs.';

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
    _expired_lease_hint() || 'If so, this number keeps rising. '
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

create or replace function _history_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language plpgsql
volatile
set search_path from current
as $$
declare
  swept_at constant timestamptz := (
    select to_timestamp(nullif(abs(s.last_value), 0) / 1000) from last_sweep s);
  clock constant timestamptz := _now();
  -- sweep removes what expired before today. One more day allows for a sweep that runs daily.
  yesterday constant date := (clock at time zone 'UTC')::date - 1;
begin
  -- While sweeps run, a read of the history could wait for a truncation or prevent one.
  if swept_at between clock - interval '1 hour' and clock then
    return;
  end if;
  if lower(_expiry_days('done_job_expiring')) < yesterday or exists (
    select from unnest(_expired_legacy_tables(yesterday)) t (part)
    where pg_relation_size(t.part) > 0)
  then
    return query
    select 'warning', 'unswept history', 'done_jobs',
      format('jobs whose keep_done ended before %s are still stored; last sweep: %s',
        yesterday, coalesce(swept_at::text, 'never')),
      format('Claims do not remove history. Start a worker with sweeps on. Or, under READ '
        'COMMITTED, every minute run: select %I.sweep();', current_schema());
  end if;
end
$$;

comment on function _history_findings() is 'Private: returns doctor''s finding about expired history that nobody sweeps.';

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

  -- Only groups and dependencies need the write budget. A call that claims from several queues has
  -- _locks_left, and has opened one budget for all.
  if must_read_lanes then
    perform _open_write_budget() where _locks_left() is null;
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
  catching_up_seconds constant integer := 5;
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

  if _ready_jobs_go_first(queue_id) then
    return 'unfinished';
  end if;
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
    -- A first sweep handles a small backlog whole, which a consumer that soon stops would otherwise
    -- leave. Those that continue it follow each other, so they end fewer jobs to stay short.
    if _sweep_pause_end(queue_id) > extract(epoch from clock) - catching_up_seconds then
      perform _set_budget(_budget() || '{"catching_up": true}');
    end if;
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
    if unfinished then
      perform _pause_sweeps(queue_id, took => _now() - clock);
    end if;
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
    '_advice_lock_key(text,bigint)',
    '_advice_observations()',
    '_advice_session_state()',
    '_advice_state()',
    '_claim_must_maintain(bigint,boolean)',
    '_confirm_pruning(schedule_declaration,boolean,timestamp with time zone)',
    '_cost_of_ending()',
    '_death_findings()',
    '_early_objects()',
    '_ended_by_lease(text)',
    '_ended_transactions()',
    '_expired_lease_hint()',
    '_history_indexes()',
    '_history_partitions()',
    '_index_history(regclass)',
    '_index_unused_history()',
    '_irregular_history(bigint[],timestamp with time zone,integer)',
    '_is_maintained_by_others(bigint)',
    '_is_worker_label(text)',
    '_job_writes()',
    '_last_failed_run(job,timestamp with time zone)',
    '_latest_failures(bigint,integer)',
    '_lock_and_cancel_batch(jsonb,bigint[],boolean,boolean)',
    '_lost_race(queue)',
    '_mean_failed_seconds(task_minute)',
    '_missing_schedules(timestamp with time zone)',
    '_next_side_row_check(bigint,timestamp with time zone,timestamp with time zone)',
    '_notify_findings()',
    '_notify_waiters()',
    '_open_write_budget()',
    '_pause_sweeps(bigint,interval)',
    '_polling_lock_key(timestamp with time zone)',
    '_polling_period_end(timestamp with time zone)',
    '_rank_lock_key(timestamp with time zone,integer)',
    '_ready_jobs_go_first(bigint)',
    '_recent_history(bigint[],timestamp with time zone,integer)',
    '_record_discarded_jobs(bigint[])',
    '_release_advice_lock()',
    '_reserve_writes(integer)',
    '_sample_dead_by_error(text,bigint[],bigint[])',
    '_sample_pages(regclass)',
    '_sample_retrying_by_error(bigint[])',
    '_sampling_lock_key(bigint)',
    '_scale_sample(bigint,bigint,bigint)',
    '_search_history_index(jsonb,integer)',
    '_search_jobs(jsonb,bigint,integer,bigint,integer)',
    '_set_advice_state(jsonb)',
    '_set_write_limit(bigint)',
    '_slowly_failing_jobs(timestamp with time zone)',
    '_starts_with_expired_job(bigint,timestamp with time zone)',
    '_sweep_discarded_jobs(integer)',
    '_sweep_pause_end(bigint)',
    '_sweep_stopped_attempts(integer)',
    '_try_advice_lock(bigint)',
    '_with_postponed_side_rows(bigint[])',
    '_without_key(jsonb,text)',
    '_writes_left()',
    'wait_advice()']);
  return query select 'relation', unnest(array[
    'discarded_job',
    'stopped_attempt']);
end
$$;

comment on function _own_objects() is 'Private: returns the signature of each function, and the name of each table, view, sequence and type, that this release or an earlier one installs.';

create or replace function _advice_lock_key(purpose text, number bigint)
returns bigint
language sql
stable
return (hashint8extended(0, 'worker_report'::regclass::bigint) << 32)
  | (hashtextextended(purpose, number) & 4294967295);

comment on function _advice_lock_key(text,bigint) is 'Private: returns the key of an advisory lock that wait_advice keeps between calls.';

create or replace function _polling_lock_key(clock timestamptz)
returns bigint
language sql
stable
return _advice_lock_key('polling', date_part('epoch', _polling_period_end(clock))::bigint);

comment on function _polling_lock_key(timestamp with time zone) is 'Private: returns the key of the advisory lock with which one consumer asks all consumers of the installation to poll.';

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
  first_polling constant numeric := 2.0;
  forget_polling_after constant numeric := 30.0;
  max_total_wait constant numeric := 1.0;
  idle_rate constant numeric := 10.0;
  waiters_after_polling constant integer := 4;
  min_poll_ms constant integer := 10;
  -- A consumer of any rank may be the only one of its queue.
  max_poll_ms constant integer := 100;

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
  rank integer := 0;
  pause numeric;
begin
  select * into state from _advice_session_state();
  rate := (_ended_transactions() - state.counted) / greatest(asked_at - state.counted_at, 0.001);

  if (abs(asked_at - state.polled_until) < forget_polling_after) is not true then
    state.polled_since := asked_at;
  end if;

  -- 1. End the polling that this session has begun or followed.
  if state.held_key <> polling_key
    or asked_at >= state.held_until
    or (asked_at >= state.counted_at + polling_pause
      and state.held_key is not null
      -- Commits that stalled have left a contended_rate of zero.
      and rate < greatest(state.contended_rate / 2, idle_rate))
  then
    perform _release_advice_lock();
    state.held_key := null;
    state.held_until := null;
    state.contended_rate := null;
  end if;
  should_poll := state.held_key is not null or not _lock_is_shareable(polling_key);
  if not should_poll and state.rank_key is not null then
    perform _release_advice_lock();
    state.rank_key := null;
  end if;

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
      -- A session that rarely asks needs no lock, which would cost another read of pg_locks.
      waiters := case when _lock_is_free(sampling_key) then _notify_waiters() else 0 end;
    elsif _try_advice_lock(sampling_key) then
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
      if _try_advice_lock(polling_key) then
        state.held_key := polling_key;
        state.contended_rate := rate;
        -- The cause may be a short stall of commits, whose end does not lower the rate.
        state.held_until :=
          asked_at + greatest(first_polling, 2 * (asked_at - state.polled_since));
      end if;
    end if;
  end if;

  -- 3. Answer.
  if should_poll then
    -- A follower keeps its rank unless a lower one is free. Those at max_poll_ms need no lock.
    if state.held_key is null then
      loop
        rank := rank + 1;
        if min_poll_ms << rank >= max_poll_ms then
          state.rank_key := null;
          exit;
        elsif state.rank_key = _rank_lock_key(clock, rank) then
          exit;
        elsif _try_advice_lock(_rank_lock_key(clock, rank)) then
          state.rank_key := _rank_lock_key(clock, rank);
          exit;
        end if;
      end loop;
    end if;
    poll_ms := least(min_poll_ms << rank, max_poll_ms);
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

The more consumers poll, the longer the `poll_ms` of the later ones. It can change with each answer.

The function compares the calls of a session, and can keep an advisory lock between them. Call it
on the connection of `wait_begin`, outside a transaction block. A consumer that never calls it
keeps its notifications.

Example:
  select poll_ms from pgq_sql.wait_advice();
  -- null
$comment$;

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
  for partition in select * from _history_indexes() p where pg_relation_size(p.part) > 0 loop
    execute format(
      case when partition.is_valid then with_index else without_index end, partition.part)
    into more using queue_ids, since, n - cardinality(ids);
    ids := ids || more;
    exit when cardinality(ids) = n;
  end loop;
  return ids;
end
$$;

comment on function _irregular_history(bigint[],timestamp with time zone,integer) is 'Private: returns the ids of up to n jobs in history. If there are fewer, they include all irregular jobs of these queues that were enqueued since a time; see _history_indexes.';

create or replace function _sampling_lock_key(interval_number bigint)
returns bigint
language sql
stable
return _advice_lock_key('sampling', interval_number);

comment on function _sampling_lock_key(bigint) is 'Private: returns the key of the advisory lock that selects one consumer to read pg_locks in the interval with this number.';

create or replace function _advice_session_state()
returns table (
  asked_at numeric,
  sampled_since numeric,
  polled_since numeric,
  polled_until numeric,
  waited numeric,
  counted_at numeric,
  counted bigint,
  held_key bigint,
  held_until numeric,
  contended_rate numeric,
  rank_key bigint
)
language sql
stable
set search_path from current
as $$
  select *
  from jsonb_to_record(
    coalesce(nullif(current_setting(_setting_name('advice'), true), ''), '{}')::jsonb
  ) s (asked_at numeric, sampled_since numeric, polled_since numeric, polled_until numeric,
    waited numeric, counted_at numeric, counted bigint, held_key bigint, held_until numeric,
    contended_rate numeric, rank_key bigint)
$$;

comment on function _advice_session_state() is 'Private: returns what the session''s earlier calls of wait_advice have observed.';

create or replace function _cost_of_ending()
returns integer
language sql
immutable
return 4;

comment on function _cost_of_ending() is 'Private: the rows that a claim charges for each job that it ends, to its write budget, and to that of its maintenance while it catches up.';

create or replace function _death_findings()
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
  since constant timestamptz := _now() - interval '24 hours';
  usual constant queue := _reset_queue_settings(null, '{}');
begin
  return query
  with exhausted as materialized (
    select q.id as queue_id, q.name, j.id, j.attempt, _ended_by_lease(j.error) as ended_by_lease,
      num_nonnulls(j.max_attempts, j.retry_factor, j.retry_delay) = 0
        and (q.max_attempts, q.retry_factor, q.retry_delay)
          = (usual.max_attempts, usual.retry_factor, usual.retry_delay) as has_default_retries
    from queue q
    cross join lateral (
      select x.id, x.reason, x.error, x.attempt, x.max_attempts, x.retry_factor, x.retry_delay
      from dead_job x
      where x.queue_id = q.id and x.dead_at > since
      order by x.dead_at desc
      limit 100
    ) j
    where q.current and j.reason = 'max attempts exceeded'
  )
  -- A job that outlasts its lease can die before anyone looks. It then harms no worker, so the
  -- severity is lower than in _crash_findings.
  (select 'info', 'job keeps crashing', format('queue "%s"', e.name),
    format('%s or more jobs have died of an expired lease in 24 hours, such as job %s',
      count(*), max(e.id)),
    _expired_lease_hint() || 'A job may have done its work, so check before you redrive it. '
      || _listing_hint(jsonb_build_object(
        'queue', e.name, 'state', 'dead', 'ids', array_agg(e.id order by e.id)))
  from exhausted e
  where e.ended_by_lease = 'expiry' and e.attempt >= _crashes_until_isolated()
  group by e.name
  order by e.name)
  union all
  (select 'info', 'short retry window', format('queue "%s"', e.name),
    format('%s or more jobs have died in 24 hours after only seconds of retries, such as job %s',
      count(*), max(e.id)),
    format('If an outage caused the errors, set retry_for on the task or the queue. A job that '
      'always fails or exceeds max_run_time then also gets more attempts. For one day, run: '
      'select %I.alter_queue(%L, options => %L);', current_schema(), e.name,
      jsonb_build_object('retry_for', '1 day') || case
        when exists (
          select from queue_option o where o.queue_id = e.queue_id and o.name = 'max_crashes'
          offset 0)
        then '{}'
        -- A job whose leases expire must not run more often than before.
        else jsonb_build_object('max_crashes', usual.max_attempts)
      end)
  from exhausted e
  where e.has_default_retries and e.attempt = usual.max_attempts
    -- A job that outlasts its lease does so in every attempt, and retry_for would add more.
    and e.ended_by_lease is null
  group by e.queue_id, e.name
  order by e.name);
end
$$;

comment on function _death_findings() is 'Private: returns doctor''s findings about jobs that died of expired leases, or under the default retry settings.';

create or replace function _ended_by_lease(error text)
returns text
language sql
immutable
return case
  when error = _expiry_error() or starts_with(error, 'max_crashes reached: ') then 'expiry'
  when starts_with(error, 'max_run_time of ') then 'max_run_time'
end;

comment on function _ended_by_lease(text) is 'Private: returns ''expiry'' or ''max_run_time'' if an attempt with this error ended with its lease, and otherwise null.';

create or replace function _expired_lease_hint()
returns text
language sql
immutable
return 'If a run takes longer than its lease, call heartbeat in the worker, or raise '
  'visibility_timeout and reconfigure the existing jobs. Otherwise the job may kill or block its '
  'workers. ';

comment on function _expired_lease_hint() is 'Private: returns the start of doctor''s advice for a job whose leases keep expiring.';

create or replace function _history_indexes()
returns table (part regclass, table_name text, index_name text, definition text, is_valid boolean)
language plpgsql
stable
set search_path from current
as $$
begin
  return query
  select h.inhrelid::regclass, leaf.table_name, leaf.index_name,
    '(queue_id, enqueued_at) where outcome = ''cancelled'' or done_at < enqueued_at',
    (select i.indisvalid from pg_index i
      where i.indexrelid = to_regclass(quote_ident(leaf.index_name)) and i.indrelid = h.inhrelid)
  from pg_inherits h
  cross join lateral (
    select c.relname::text, c.relname::text || '_irregular' from pg_class c
    where c.oid = h.inhrelid and c.relkind = 'r'
    offset 0
  ) leaf (table_name, index_name)
  where h.inhparent in ('done_job'::regclass, 'done_job_expiring'::regclass);
end
$$;

comment on function _history_indexes() is 'Private: returns the index of irregular jobs that each leaf partition of done_job should have. `is_valid` is null if the index does not exist.';

create or replace function _index_unused_history()
returns void
language plpgsql
volatile
set search_path from current
set lock_timeout = '20 ms'
as $$
declare
  missing record;
begin
  if exists (select from queue) then
    return;
  end if;
  for missing in select * from _history_indexes() h where h.is_valid is null loop
    execute format(
      'create index %I on %s %s', missing.index_name, missing.part, missing.definition);
  end loop;
exception when lock_not_available then
  -- A vacuum or a sweep must not fail the migration, because searches do not need the indexes.
  null;
end
$$;

comment on function _index_unused_history() is 'Private: builds the missing indexes of history, if the installation has no queue.';

create or replace function _job_writes()
returns bigint
language sql
volatile
return pg_stat_get_xact_tuples_updated('job'::regclass)
  + _cost_of_ending() * pg_stat_get_xact_tuples_deleted('job'::regclass);

comment on function _job_writes() is 'Private: returns a counter that increases with each job that this transaction updates or deletes.';

create or replace function _lock_and_cancel_batch(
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
  members bigint[];
  locked bigint[];
  has_all boolean := false;
begin
  -- Only the first batch of a transaction does this, to limit the number of subtransactions.
  if not dry_run and cardinality(ids) > 1 and _declined_locks() = 0 then
    begin
      members := _subtree_ids(ids);
      while not has_all loop
        -- Waiting with a part of the locks could deadlock. The error releases them instead.
        locked := array(select j.id from job j where j.id = any (members) for update nowait);
        -- A job can gain children until it is locked, so read the trees again.
        members := _subtree_ids(ids);
        has_all := not exists (select unnest(members) except select unnest(locked));
      end loop;
      return query select * from _cancel_batch(filter, ids, dry_run, cascade);
      return;
    exception when lock_not_available then
      if has_all then
        raise;
      end if;
    end;
  end if;
  return query select * from _cancel_batch(filter, ids, dry_run, cascade);
end
$$;

comment on function _lock_and_cancel_batch(jsonb,bigint[],boolean,boolean) is 'Private: calls _cancel_batch, if possible in the subtransaction that has locked the jobs.';

create or replace function _set_write_limit(writes bigint)
returns text
language sql
volatile
return set_config(_setting_name('write_limit'), writes::text, true);

comment on function _set_write_limit(bigint) is 'Private: sets the value of _job_writes at which the write budget is spent.';

create or replace function _open_write_budget()
returns text
language sql
volatile
return _set_write_limit(_job_writes() + 2000);

comment on function _open_write_budget() is 'Private: opens the budget for the jobs that the claims of one call park, unpark, evaluate or cancel in order to reach ready jobs.';

create or replace function _pause_sweeps(queue_id bigint, took interval)
returns text
language sql
volatile
return set_config(_setting_name('sweep_pause') || '_' || queue_id::text,
  extract(epoch from _now() + least(4 * took, '1 second'))::text, false);

comment on function _pause_sweeps(bigint,interval) is 'Private: sets _sweep_pause_end after a sweep that took this long and has left work.';

create or replace function _rank_lock_key(clock timestamptz, rank integer)
returns bigint
language sql
stable
return _advice_lock_key(
  'rank ' || rank::text, date_part('epoch', _polling_period_end(clock))::bigint);

comment on function _rank_lock_key(timestamp with time zone,integer) is 'Private: returns the key of the advisory lock that the polling consumer with this rank holds.';

create or replace function _ready_jobs_go_first(queue_id bigint)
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
  max_examined constant integer := 1000;
  clock constant timestamptz := _now();
begin
  -- An end that is more than a second ahead means that the clock was set back.
  if _sweep_pause_end(queue_id) - extract(epoch from clock) not between 0.001 and 1 then
    return false;
  end if;
  -- No claim takes the jobs of a paused queue.
  if exists (select from queue q where q.id = queue_id and q.current and q.paused) then
    return false;
  end if;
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
      limit max_examined
    ) due
    where l.id between _first_lane(queue_id) and _last_lane(queue_id)
      and (due.expires_at is null or due.expires_at > clock));
end
$$;

comment on function _ready_jobs_go_first(bigint) is 'Private: returns whether a claim should leave the unfinished sweep of a queue for later, because the pause of _pause_sweeps lasts and the queue has a ready job.';

create or replace function _release_advice_lock()
returns boolean
language plpgsql
volatile
set search_path from current
as $$
declare
  upper_half constant oid := ((_advice_lock_key('', 0) >> 32) & 4294967295)::oid;
  own_pid constant integer := pg_backend_pid();
begin
  perform pg_advisory_unlock((l.classid::bigint << 32) | l.objid::bigint)
  from pg_catalog.pg_locks l
  where l.pid = own_pid
    and l.locktype = 'advisory'
    and l.classid = upper_half
    and l.objsubid = 1  -- a bigint key
    and l.mode = 'ExclusiveLock';
  return true;
exception when insufficient_privilege then
  -- An administrator has revoked the access to pg_locks.
  return false;
end
$$;

comment on function _release_advice_lock() is 'Private: releases the lock that the session keeps for wait_advice, if any. Returns false if it cannot find out which one that is.';

create or replace function _writes_left()
returns bigint
language sql
volatile
return greatest(0, coalesce(
  nullif(current_setting(_setting_name('write_limit'), true), '')::bigint - _job_writes(), 1000));

comment on function _writes_left() is 'Private: returns how many more jobs the current call may write; see _open_write_budget.';

create or replace function _reserve_writes(n integer)
returns text
language sql
volatile
return _set_write_limit(_job_writes() + greatest(_writes_left(), 2::bigint * n + 100));

comment on function _reserve_writes(integer) is 'Private: extends the write budget, if necessary, so that a claim can evaluate and lease n jobs, and pass a few others.';

create or replace function _sample_dead_by_error(
  queue_name text,
  origin_ids bigint[],
  letter_queue_ids bigint[]
)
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
#variable_conflict use_column
begin
  return query
  -- `offset 0` keeps each scan a TID range scan of one page.
  with dead as (
    select (select v.name from queue v where v.id = d.queue_id limit 1)::text as origin,
      null as letters_in, d.id, d.reason, d.error, d.dead_at, p.page_start, p.stride
    from _sample_pages('dead_job') p
    cross join lateral (
      select x.queue_id, x.id, x.reason, x.error, x.dead_at
      from dead_job x where x.ctid > p.page_start and x.ctid < p.page_end offset 0
    ) d
    where d.queue_id = any (origin_ids)
    union all
    select l.queue, q.name::text, j.id, l.reason, l.error, j.enqueued_at, p.page_start, p.stride
    from _sample_pages('job') p
    cross join lateral (
      select x.lane_id, x.id, x.enqueued_at, x.payload
      from job x where x.ctid > p.page_start and x.ctid < p.page_end offset 0
    ) j
    cross join lateral (
      select v.name from queue v where v.id = _queue_of(j.lane_id) and v.current offset 0
    ) q
    cross join jsonb_to_record(
      jsonb_path_query_first(j.payload, 'strict $ <question mark> (@.schema == "pgq_sql.dead-letter.v1")')
    ) l (queue text, reason text, error text)
    where cardinality(array_remove(letter_queue_ids, null)) > 0
      and _queue_of(j.lane_id) = any (letter_queue_ids)
      and l.queue is not null and coalesce(queue_name, q.name) in (l.queue, q.name)
  )
  select g.origin collate "default", g.letters_in collate "default", g.reason,
    _unambiguous_pattern(
      g.pattern, max(length(g.pattern)) over (partition by _without_causes(g.pattern))),
    s.count, g.first_dead_at, g.last_dead_at, g.job_id, s.exact
  from (
    select d.origin, d.letters_in, d.reason, _error_group(d.error) as pattern, d.stride,
      count(*) as jobs, count(distinct d.page_start) as pages,
      min(d.dead_at) as first_dead_at, max(d.dead_at) as last_dead_at, max(d.id) as job_id
    from dead d
    group by 1, 2, 3, 4, 5
  ) g
  cross join _scale_sample(g.jobs, g.pages, g.stride) s;
end
$$;

comment on function _sample_dead_by_error(text,bigint[],bigint[]) is 'Private: estimates the rows of count_matching_by_error from a sample of all dead jobs and dead letters. A null queue_name means all queues.';

create or replace function _sample_pages(relation regclass)
returns table (page_start tid, page_end tid, stride bigint, table_pages bigint)
language plpgsql
stable
set search_path from current
as $$
declare
  largest_pages bigint;
begin
  select max(s.pages), sum(s.pages)::bigint into largest_pages, table_pages
  from (select) one_row
  -- pg_partition_tree returns no row for a table that is not partitioned.
  left join pg_partition_tree(relation) p on true,
    lateral (select pg_relation_size(coalesce(p.relid, relation))
      / current_setting('block_size')::integer) s (pages);
  stride := table_pages / 100 + 1;
  return query
  select format('(%s,0)', p.page)::tid, format('(%s,0)', p.page + 1)::tid, stride, table_pages
  from generate_series(0, largest_pages, stride) run_start,
    -- A hash chooses the page, so that all callers read the same ones. The mask clears its sign.
    lateral (select run_start + (hashint8(run_start) & _max_integer()) % stride) p (page);
end
$$;

comment on function _sample_pages(regclass) is 'Private: chooses about 100 pages of a table. Each stands for `stride` pages.';

create or replace function _sample_retrying_by_error(queue_ids bigint[])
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
  select (select q.name from queue q where q.id = g.queue_id and q.current),
    _unambiguous_pattern(
      g.pattern, max(length(g.pattern)) over (partition by _without_causes(g.pattern))),
    s.count,
    (select _error_message(_retry_error(j.id, j.lease_until, j.last_error))
      from job j where j.id = g.job_id) collate "default",
    g.job_id, g.max_attempt, g.next_run_at, s.exact
  from (
    select _queue_of(j.lane_id) as queue_id,
      _error_group(_retry_error(j.id, j.lease_until, j.last_error)) as pattern, p.stride,
      count(*) as jobs, count(distinct p.page_start) as pages, max(j.id) as job_id,
      max(_failed_runs(j.id, j.attempt, j.last_error)) as max_attempt, min(j.due_at) as next_run_at
    from _sample_pages('job') p
    -- `offset 0` keeps the scan a TID range scan of one page.
    cross join lateral (
      select x.id, x.lane_id, x.attempt, x.lease_until, x.last_error,
        coalesce(_lease_end(x), x.run_at) as due_at, _may_have_substate(x, clock) as is_candidate
      from job x where x.ctid > p.page_start and x.ctid < p.page_end offset 0
    ) j
    where case when j.is_candidate and _queue_of(j.lane_id) = any (queue_ids)
      then _substate(j.id, clock) = 'retrying' end
    group by 1, 2, 3
  ) g
  cross join _scale_sample(g.jobs, g.pages, g.stride) s;
end
$$;

comment on function _sample_retrying_by_error(bigint[]) is 'Private: estimates the rows of count_retrying_by_error from a sample of all live jobs.';

create or replace function _scale_sample(jobs bigint, pages bigint, stride bigint)
returns table (count bigint, exact boolean)
language sql
immutable
set search_path from current
as $$
  select case when pages >= 3 then jobs * stride else jobs end,
    case when stride = 1 then true when pages >= 3 then false end
$$;

comment on function _scale_sample(bigint,bigint,bigint) is 'Private: turns the number of jobs on `pages` pages of _sample_pages into a figure.';

create or replace function _search_jobs(
  filter jsonb,
  after bigint,
  n integer,
  max_id bigint default null,
  max_reads integer default null
)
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
  reads bigint := 0::bigint;
  -- A later batch tries the ids first, because earlier batches can leave dead index entries.
  whole_queue boolean := filter ->> 'queue' is not null and (direction < 0 or last_id = 0);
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
      exit when last_id is null or last_id >= max_id;
      reads := reads + step;
      if reads >= max_reads and wanted > 0 then
        return query select last_id, null::text;
        return;
      end if;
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
    if reads >= max_reads and sources <> '{}' then
      return query select last_id, null::text;
      return;
    end if;
    -- Testing a job can cost much more than reading it, so first see whether the queue fits.
    if whole_queue then
      whole_queue := step > (
        select count(*)
        from _scan_jobs(
          jsonb_build_object('queue', filter -> 'queue'), n => step, sources => sources));
    end if;
    select count(*) < step as complete, direction * max(direction * s.job_id) as last_id,
      array_agg(s.job_id) filter (where s.matches and follows) as ids,
      array_agg(s.job_state) filter (where s.matches and follows) as states
    into scan
    from _scan_jobs(
      filter, after => case when not whole_queue then last_id end, n => step, sources => sources) s
    cross join lateral (select direction * s.job_id > direction * last_id) f (follows);
    return query select * from unnest(scan.ids, scan.states);
    wanted := wanted - coalesce(cardinality(scan.ids), 0);
    exit when scan.complete or wanted <= 0 or scan.last_id >= max_id;
    last_id := scan.last_id;
    reads := reads + step;
    -- While a tenth of the jobs match, no other way can be much cheaper. The other ways also start
    -- at the front of an index, where they would pass the entries of all earlier batches.
    if 10 * cardinality(scan.ids) >= step then
      step := least(2 * step, max_step);
      continue;
    end if;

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

comment on function _search_jobs(jsonb,bigint,integer,bigint,integer) is 'Private: is _matching_jobs with two optional limits on the jobs that it reads.';

create or replace function _sweep_pause_end(queue_id bigint)
returns numeric
language sql
stable
return coalesce(nullif(
  current_setting(_setting_name('sweep_pause') || '_' || queue_id::text, true), ''), '0')::numeric;

comment on function _sweep_pause_end(bigint) is 'Private: returns the Unix time until which this session''s claims take the ready jobs of a queue instead of continuing its sweep, or 0.';

create or replace function _try_advice_lock(key bigint)
returns boolean
language plpgsql
volatile
set search_path from current
as $$
declare
  is_taken boolean;
begin
  -- The shared lock stops other sessions here while this one reads pg_locks. An exclusive lock
  -- would be indistinguishable from one that the session already holds.
  if not (_lock_is_free(key) and pg_try_advisory_lock_shared(key)) then
    return false;
  end if;
  is_taken := _release_advice_lock() and pg_try_advisory_lock(key);
  perform pg_advisory_unlock_shared(key);
  return is_taken;
end
$$;

comment on function _try_advice_lock(bigint) is 'Private: replaces the lock that the session keeps for wait_advice with this one, unless another session holds it. Returns whether it took the lock.';

create or replace function _without_key(filter jsonb, key text)
returns jsonb
language sql
immutable
return case jsonb_typeof(filter) when 'object' then filter - key else filter end;

comment on function _without_key(jsonb,text) is 'Private: removes a key from a filter that has not been checked, and so may be no object.';

comment on function deliver_outbox(text,jsonb[],interval) is $comment$
Enqueues jobs from an outbox atomically.

The queue keeps a receipt for each payload, and skips a payload that already has one. Returns the
number of payloads that were not skipped. A receipt is a dedup key that begins with `pgq.outbox:`,
and does not affect the job's own keys.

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

comment on function enqueue(text,jsonb,integer,interval,timestamp with time zone,integer,interval,interval,text,double precision,interval,interval,numrange,text,text,text,interval,interval,bigint,bigint[],text,jsonb,jsonb) is $comment$
Adds one job to a queue in the caller's transaction.

Returns the job's id and an outcome: `inserted`, `existing` or `replaced`. Intervals range from 0 to
9007199254740 ms (about 285 years). For the arguments from `max_attempts` to `retry_jitter`, null
selects the queue's setting.

If a live job of the queue holds `dedup_key`, `dedup_mode` decides what happens:

* `ignore` keeps that job and returns `existing`. Outside a `dedup_for` window, it inserts the new
  job if the old one can no longer run: it has expired and is not running, has lost the lease of its
  last attempt, or will be cancelled by `on_dead` as soon as a claim reaches it.
* `replace` overwrites that job. A running job is not replaced, nor is one that has children or
  whose expired lease has not been swept. In those cases the new job is inserted and takes over the
  key. The call warns if it deletes signals that the job has not received. A suspended job stays
  suspended. Without `delay` or `run_at` the job keeps its run time, but a new priority makes it due
  at once.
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
  dedup_for: How long the key is held, also against calls without `dedup_for`. In this window,
    `replace` returns `existing` once the job has started. Null holds the key for the job's life.
  dedup_max_wait: With `debounce`, the longest wait after the first call. Null means no limit.
  parent_id: A live job that runs after its children have ended. A running job may add children, and
    then runs again after them. If they all end before its ack, the job ends with a warning, so
    prefer `wait_for_children`.
  depends_on: Up to 1000 live jobs that must finish first. A dead letter counts as finished when it
    is replayed, so naming one raises a warning.
  on_dead: What happens to this job if a child or dependency dies or is cancelled: `run`, `cancel`
    or `hold`. Null means `run` for children and `cancel` for dependencies.
  headers: A JSON object of up to `max_payload` bytes.
  options: A JSON object with any of the keys below. A duration is a string such as `"1 hour"`.

Options:
  external_id: A string of 1 to 1000 bytes that names the job within its queue while the job is
    stored. A call that repeats it returns `existing`, but can take the id of a job that `on_dead`
    has cancelled. It is case-sensitive, and Python sends a UUID in lower case with hyphens. It also
    names the job's dead letter, so export both queues together. A job that the call finds by its
    dedup key gains the id.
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
    Unix epoch, a Thursday, plus `dedup_offset`. A month is 30 days. It cannot be combined with
    `debounce`.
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

comment on function ack(bigint,bigint,jsonb) is $comment$
Completes a job.

Returns one of these outcomes. A stale lease is not an error, so check the result.

* `acked`: the job is complete.
* `lost`: the lease has expired or the job was claimed again. Nothing changes.
* `gone`: the job is no longer live.

Above READ COMMITTED, the call fails if another session has renewed the lease since the transaction
took its snapshot. Choose a `visibility_timeout` that needs no `heartbeat` during the transaction.

Arguments:
  job_id: The job, as `claim` returned it.
  token: The token of the lease, as `claim` returned it.
  result: Any JSON value of up to the queue's `max_payload` bytes. It is stored if the job is kept
    in history or has a parent.

Errors: 22023, JQ007; 40001 above READ COMMITTED if a concurrent transaction changed the job.

Example:
  select pgq_sql.ack(job_id => 1, token => 1, result => '{"sent": true}');
  -- acked
$comment$;

comment on function ack_and_keep(bigint,bigint,interval,jsonb) is $comment$
Completes a job as `ack` does, and chooses how long it is kept in `done_jobs`.

Returns the outcome as in `ack`.

Arguments:
  job_id: The job, as `claim` returned it.
  token: The token of the lease, as `claim` returned it.
  keep_done: How long to keep the job, regardless of the setting of the job or its queue. Zero
    deletes the job without history, and null uses that setting.
  result: Any JSON value, as in `ack`.

Errors: 22023, JQ007; 40001 as in `ack`.

Example:
  select pgq_sql.ack_and_keep(job_id => 1, token => 1, keep_done => '30 days');
  -- acked
$comment$;

comment on function ack_many(bigint[],bigint[],jsonb[]) is $comment$
Completes several jobs.

Returns one row per item in input order, with `ordinal` counted from 1 and `outcome` as in `ack`. A
stale or rejected item does not affect the others.

Arguments:
  job_ids: The jobs, as `claim` returned them.
  tokens: The token of each job's lease. All arrays must have the same length.
  results: The result of each job. If one exceeds the queue's `max_payload`, its outcome is
    `result too large` and that job is not completed.

Errors: 22023; 40001 as in `ack`.

Example:
  select array_agg(outcome) from pgq_sql.ack_many(job_ids => '{1,4}', tokens => '{1,1}');
  -- {acked,gone}
$comment$;

comment on function redrive_queue(text,integer,boolean) is $comment$
Replays the ready dead letters of a dead-letter queue.

Each job returns as after `redrive`, with its settings, steps and signals, and together with the
other dead members of its tree. It also gets the signals that were sent to the dead letter, and goes
to the end of its group. A job whose parent has ended continues without one. The other members of a
tree stay if they are claimed or suspended, or if their queue cannot accept them.

The call skips a tree that another transaction has locked. If it selects `n` dead letters and skips
all of them, it warns that later ones may be left.

The job keeps its id. It can get a new one only if its dead letter was imported or enqueued by hand.
For dead letters that an earlier release stored, see "Use old data" in the manual.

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

comment on function unblock_group(text,text) is $comment$
Unblocks a group that is blocked by dead jobs.

A dead job blocks its group if the queue's `dead_group` was `block` when it died. The jobs remain
dead. Returns the number of jobs that blocked the group.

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

comment on function cancel(bigint,boolean) is $comment$
Cancels a job, even if it is running.

Returns `cancelled`, or `gone` if there is no such live job. Returns `has children` and changes
nothing if the job has unfinished children and `cascade` is false.

If the job is running, its next `heartbeat` or `ack` returns `gone`, and its id is sent on the
channel `pgq_ended` unless the queue has `notify => false`. Its handler may continue. Expiry, an
ancestor's death and dropping or moving the queue also send the id.

Arguments:
  job_id: The job to cancel.
  cascade: Whether to cancel its descendants too.

Errors: 22023.

Example:
  select pgq_sql.cancel(job_id => 2);
  -- cancelled
$comment$;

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
    attempts left. 4 to 1000000. The default is no limit. It also applies to existing jobs. A
    healthy job can crash three times beside a faulty one, and twice more for each further one.
    An expiry in an outage counts, and one at `max_run_time` does not. Any other end of an attempt,
    or a redrive, resets the count.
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

comment on function release_dedup_key(text,text) is $comment$
Frees a dedup key and ends its window.

The next `enqueue` with the key inserts a job. The job that held the key is not changed. Returns
false if the key was not held.

Otherwise only `cancel`, `purge_queue` and `drop_queue` end a window early, and not for a redriven
job, which has lost its key.

Arguments:
  queue: The name of the queue.
  dedup_key: The key to free.

Errors: JQ001, 22023.

Example:
  select pgq_sql.enqueue('emails', dedup_key => 'digest:42', dedup_for => '1 day');
  select pgq_sql.release_dedup_key('emails', 'digest:42');
  -- t
$comment$;

comment on function restore_job(bigint) is $comment$
Returns a cancelled job from `done_jobs` to its queue.

A job is kept there if it has `keep_done`, or if `on_dead` has cancelled it.

The job has the same id, settings and dedup key, and no attempts used. The function returns
`restored` or `suspended`. A job that `on_dead` has cancelled waits for its children and
dependencies again. It is suspended while one of them is dead or cancelled, and continues when all
have returned. Any other job that had children or unmet dependencies is suspended until `resume`,
and does not wait for them.

The job keeps a future run time, but not its progress or dedup window. Its expiry restarts, and it
joins the end of its queue and group. Its parent and held dependents wait for it again. To restore a
tree, restore the parent, then its children, and then resume the parent.

The other results change nothing: `duplicate` if another job holds the dedup key or has taken the
external id of the job or an ancestor; `live`, `dead` or `done` if the job is not cancelled;
and `gone` if it is not stored.

Arguments:
  job_id: The cancelled job.

Errors: JQ001 (its queue was dropped), JQ003 (its parent has ended), 22023.

Example:
  select pgq_sql.cancel(job_id => 2);
  select pgq_sql.restore_job(job_id => 2);
  -- restored
$comment$;

comment on function set_storage(text) is $comment$
Makes the storage of all jobs of this installation logged or unlogged.

A server crash or a failover deletes unlogged jobs, including dead and retained ones, but keeps
queues, schedules, subscriptions and grants. A schedule does not repeat a tick whose job was lost.
A change of storage rewrites the tables and blocks other calls.

Standbys and logical replicas do not get unlogged jobs. The first call after a crash creates a
sequence, which event triggers must allow. If calls fail with `bad magic number in sequence` after a
failover, run `CHECKPOINT` and restart the server in immediate mode.

Arguments:
  storage: `logged` or `unlogged`. Only an installation without jobs can become unlogged.

Errors: JQ004, 22023; 25001 above READ COMMITTED.

Example:
  -- An installation without jobs can also pass 'unlogged'.
  select pgq_sql.set_storage('logged');
$comment$;

comment on function set_shard(integer) is $comment$
Makes this installation a shard, with its own range of job ids.

Only shard 0 can change its number, and only while it has no live, dead or retained jobs. Repeating
the call changes nothing. Before a data-only restore, set the number of the target.

At 100,000 jobs a second, the range lasts more than 20 years. When it is used up, enqueues fail, but
workers can still claim and ack.

Arguments:
  number: The shard number, 0 to 127. The shard's `2^46` job ids begin at `number << 46`.

Errors: JQ004, 22023; 25001 above READ COMMITTED.

Example:
  -- An installation without jobs can pass any number. This one has jobs, so it remains shard 0.
  select pgq_sql.set_shard(0);
$comment$;

comment on function import_jobs(text[],jsonb) is $comment$
Imports the lines of `export_jobs`.

Jobs get new ids. Missing queues are created, and existing queues keep their settings and those of
their groups. Errors, steps, links, keys and the deadlines of waits are preserved.

In an existing queue, ready jobs follow the backlog, but groups are ordered by the original run
times. A dead or done job loses a dedup window or external id that is in use. Changes to queue
settings wait from the last line until the commit.

A dead, done or claimed job is skipped if its queue has one with the same id, `enqueued_at`,
settings, payload and headers, or if its external id names its dead letter. A live job that has been
cancelled since the export is not skipped. Nor is a live or dead job whose tree or dependencies
include an imported job, but its copy has no external id or dedup key.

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

comment on function claim_group(text,text,integer,interval) is $comment$
Leases up to `n` jobs of one group, for a handler that processes them as a batch.

Returns the columns of `claim`, with the jobs in group order. Settle them in that order, and if
one fails, release the later ones. Each job counts towards the group's limit and rate. Jobs without
a group are batched with each other.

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

Other payloads or headers do not make a replaced list new. If they vary at each start, an old worker
can undo a change of only those values. A schedule that `schedule` created or last changed is never
pruned.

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

comment on function pause_group(text,text,timestamp with time zone,interval) is $comment$
Pauses one group, so that claims return none of its jobs.

Pass at most one of `until` and `duration`. Without either, the pause lasts until `resume_group`.
The call never shortens an existing pause. Running jobs and `enqueue` are not affected.

Claims make the first job of a paused or rate-limited group `scheduled`, and the others `waiting`.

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

comment on function save_step(bigint,bigint,text,jsonb) is $comment$
Stores the result of a named step of a running job.

The first write wins. Returns the stored value and an outcome: `saved`, `existing`, or `lost` or
`gone` as in `ack`. Only `saved` changes anything. To make other writes happen exactly once, make
them in the same transaction, and roll it back unless the outcome is `saved`.

A job has at most 1000 steps and waits, with 16 MiB in all. They are deleted with the job or its
history. Dead letters, exports and moves keep them.

Arguments:
  job_id: The job, as `claim` returned it.
  token: The token of the lease, as `claim` returned it.
  name: The name of the step, 1 to 200 bytes. It must differ from the names of the job's waits.
  value: Any JSON value of up to 1 MiB. Null is stored as JSON null.

Errors: 22023, JQ004 (the name belongs to a wait or a failed step), JQ007, JQ008.

Example:
  select * from pgq_sql.save_step(job_id => 1, token => 1, name => 'charge', value => '"ch_1"');
  -- "ch_1" | saved
  select * from pgq_sql.save_step(job_id => 1, token => 1, name => 'charge', value => '"ch_2"');
  -- "ch_1" | existing
$comment$;

comment on function wait_for(bigint,bigint,text,interval,text) is $comment$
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

A waiting job keeps its group's slot if the group has only one, so its children cannot start in that
group. After `promote`, `redrive` or `restore_job`, it runs and waits again.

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

comment on function count_substates(text,integer) is $comment$
Counts the jobs that are retrying, sleeping or awaiting a signal.

These substates select some of the `ready` and `scheduled` jobs. A job has at most one.

- `retrying`: The job's last attempt failed or its lease expired, and it waits for the next attempt.
  A release is not an attempt, so it does not change this, unless it follows a failure that
  `save_retry_state` has recorded. A redriven job is not retrying, nor is one that waits to repeat
  a step with its own `max_attempts`.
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

comment on function rerun_for_children(bigint,bigint,bigint,bigint[]) is $comment$
Acks a run that has added children, so that the job runs again even if they have already ended.

Call it before `ack` in a handler that uses the column `children` of its claim to tell its runs
apart. New handlers should use `wait_for_children` instead.

The Python worker calls it if a handler has read `job.children`, except for a batch. To avoid the
second run, call `child_results` after the children have ended. Such a handler should add its
children in `job.transaction()` or `batch.transaction()`, so that a failed run leaves none behind.

Returns `acked`, `none` if the job has no such child and still needs its `ack`, or `lost` or `gone`
as in `ack`.

Arguments:
  job_id: The job, as `claim` returned it.
  token: The token of the lease, as `claim` returned it.
  known: How many children had ended before the run, as the column `children` says.
  seen: The children whose end the run has seen itself.

Errors: 22023.

Example:
  select pgq_sql.rerun_for_children(job_id => 1, token => 1);
  -- none
$comment$;

comment on function wait_for_children(bigint,bigint,text) is $comment$
Returns the number of a running job's children, or releases the job until they have all ended.

`outcome` is one of these:

* `ended`: the first `children` rows of `child_results` have an outcome. The number can be 0.
* `waiting`: the job was released without using an attempt, and the handler must stop. The job runs
  again when its children have ended, unless its `on_dead` prevents that. Signals do not wake it.
  It frees its group's slot.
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

comment on function _set_advice_state(jsonb) is 'Private: stores a row of _advice_session_state for the session''s next wait_advice.';

if current_setting('pgq_install.committed') = any ('{base,0002,0003,0004,0005,0006,0007,0008,0009,0010,0011,0012}') then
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

if current_setting('pgq_install.committed') = any ('{base,0003,0004,0005,0006,0007,0008,0009,0010,0011,0012}') then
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

if current_setting('pgq_install.committed') = any ('{base,0004,0005,0006,0007,0008,0009,0010,0011,0012}') then
drop function if exists
  _select_grouped(queue,integer,boolean,boolean,integer,boolean),
  _scan_lanes(queue,integer,boolean,integer,boolean),
  _rotate_candidates(queue,integer,boolean,boolean),
  _apply_group_limits(queue,group_state[],text[],timestamp with time zone),
  _check_dead_letter(bigint,text,jsonb,jsonb);
end if;

if current_setting('pgq_install.committed') = any ('{base,0005,0006,0007,0008,0009,0010,0011,0012}') then
drop function if exists
  _reschedule_batch(jsonb,bigint[],boolean,timestamp with time zone),
  _count_by_error(jsonb,integer),
  _change_live_batch(text,jsonb,bigint[],boolean),
  _reserve_external_id(bigint,text);
end if;

if current_setting('pgq_install.committed') = any ('{base,0006,0007,0008,0009,0010,0011,0012}') then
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

if current_setting('pgq_install.committed') = any ('{base,0011,0012}') then
drop function if exists
  _advice_state();
end if;

perform set_config('client_min_messages', messages, true);

perform set_config('check_function_bodies', check_bodies, true);

drop function _lock_for_migration;

set local pgq_install.former_name = '';

if current_setting('pgq_install.target') in ('', '0012') then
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

update alembic_version set version_num = '0012' where version_num = '0011';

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
elsif replace(installed, 'base', '0000') < '0012' then
  raise exception 'schema % is at %, this script starts from 0011',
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
