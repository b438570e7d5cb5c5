-- Migrates the job queue pgq_sql from release 0007 to 0008.
--
-- This is one statement. It runs in the caller's transaction if there is one, and changes no
-- setting. It does nothing if the schema is already at 0008 or a later release.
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

set local pgq_install.releases = '{0001,0002,0003,0004,0005,0006,0007,0008}';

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
elsif installed = '0007' then
-- DROP IF EXISTS would send hundreds of notices.
perform set_config('client_min_messages', 'warning', true);
begin
-- Some tools replace question marks, and some checkouts change line endings.
execute replace(replace($changes$

set local pgq_install.added_functions = '{
"_has_late_jobs(bigint)", "_step_findings(bigint[])",
"_waits_without_deadline(bigint,timestamp with time zone)"}';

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

set local pgq_install.target = '0008';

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

-- Changes the tables of release 0007 to those of release 0008.

do $$
begin
  perform _lock_for_migration('{{job, comment}, {queue_options, comment},
    {access_grant, share row exclusive}}');
end $$;

set local check_function_bodies = off;

set local client_min_messages = warning;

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
  perform pg_notify(_channel(queue_id), case
    when is_blocked then 'blocked'
    when can_start and not is_blocked then ''
    else 'later' end)
  from queue q where q.id = _notify_of_jobs.queue_id and q.current and q.notify;
end
$$;

comment on function _notify_of_jobs(bigint,boolean,boolean) is 'Private: sends a notification if the queue has an idle consumer and notify is on. Its payload says how soon the consumer should claim.';

create or replace function schema_version()
returns text
language plpgsql
immutable
security definer
set search_path from current
as $$
begin
  return '0008';
end
$$;

comment on function schema_version() is $comment$
Returns the installed release of the schema.

Example:
  select pgq_sql.schema_version();
  -- 0008
$comment$;

create or replace function claim_delay_ms(queue text, max_ms integer default 1000)
returns integer
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  limited_seconds numeric;
  polled record;
  target queue;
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
  -- A late job is due, and the maintenance of one of the next claims will recover it. At a
  -- limit, that claim could not start it.
  if not target.paused and _has_late_jobs(target.id) then
    limited_seconds := extract(epoch from _limited_until(target)) - extract(epoch from _now());
    max_ms := least(max_ms, greatest(50, ceil(1000 * limited_seconds)))::integer;
  end if;
  return least((_next_claim(target)).delay_ms, max_ms)::integer;
end
$$;

comment on function claim_delay_ms(text,integer) is $comment$
Returns how many milliseconds to sleep after an empty claim, unless a notification arrives first.

The result is between 1 and `max_ms`, and is never null. It is the time until the next schedule
tick, or until a job is due and `rate_limit` and `max_running` allow it to start. There are three
special cases:

* The result is 50 if that time has already passed, for example because another transaction has
  locked the job that is due. This includes a job that a long transaction has committed, and that
  no claim has found yet.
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
  target queue;
  commit_check_at timestamptz;
  next_claim record;
begin
  -- 1. Check the options. Unknown ones are rejected in stage 3.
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

  -- 3. Claim.
  if options -> 'defer_maintenance' = 'true' then
    perform _set_deferred_maintenance(true);
  end if;
  -- A single named queue has no list to check and no limits to share.
  if queues = array[queues[1]] and not _is_queue_pattern(queues[1])
    and num_nonnulls(limits, by_group) = 0 and unknown_options = '{}'
    -- If n is 0, only this branch rejects a missing queue. Released versions do not reject it in a
    -- call with max_bytes.
    and (n > 0 or max_bytes is null)
  then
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

  -- 4. Report when to claim again, once for each named queue.
  if options -> 'next_claim' = 'true' then
    job_id := null;
    for i in 1..cardinality(queues) loop
      queue := queues[i];
      continue when _is_queue_pattern(queue) or array_position(queues, queue) < i;
      target := _find_queue(queue);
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
    select j.lane_id, q.name, j.id, j.run_at, j.lease_until, j.last_error is not null as has_error,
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
    ) l))
  union all
  select * from _step_findings(array(select s.id from seen s where s.has_error));
end
$$;

comment on function _job_findings() is 'Private: returns doctor''s findings about blocked groups, failing outboxes, unknown tasks and failing jobs and steps.';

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
  -- claim in a tight loop.
  if _maintenance_is_unfinished(target.id) then
    perform _clear_unfinished_maintenance(target.id);
    outcome := 'again';
    delay_ms := 1;
    return;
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

create or replace function _settle_before_claim(
  job_ids bigint[],
  tokens bigint[],
  actions text[],
  results jsonb[],
  errors text[],
  delays interval[],
  resent boolean[],
  error_details jsonb[],
  keep_dones interval[]
)
returns text[]
language plpgsql
volatile
set search_path from current
as $$
begin
  -- For one job, ack is much cheaper than a batch. It would reject a result that is too large.
  if job_ids = array[job_ids[1]] and tokens = array[tokens[1]]
    and num_nonnulls(actions, errors, delays, resent, error_details, keep_dones) = 0
    and (results is null
      or results = array[results[1]] and _oversized_results(job_ids, results) = '{}')
  then
    return array[ack(job_ids[1], tokens[1], results[1])];
  elsif num_nonnulls(actions, results, errors, delays, resent, error_details, keep_dones) > 0 then
    if keep_dones is not null then
      perform _set_keep_done(job_ids, tokens, keep_dones, actions);
    end if;
    return _settle_mixed(job_ids, tokens, actions, results, errors, delays, resent, error_details);
  elsif num_nonnulls(job_ids, tokens) > 0 then
    -- Plain acks need no checks of the other arrays.
    return array(select a.outcome from ack_many(job_ids, tokens) a);
  end if;
  return array[]::text[];
end
$$;

comment on function _settle_before_claim(bigint[],bigint[],text[],jsonb[],text[],interval[],boolean[],jsonb[],interval[]) is 'Private: settles the jobs of a call of settle_and_claim, and returns their outcomes.';

create or replace function _first_due_at(target queue, clock timestamptz)
returns setof timestamptz
language sql
stable
as $$
  select least((
    select s.due_at from schedule s
    where s.queue = target.name and s.due_at < 'infinity'
    order by s.due_at
    limit 1
  ), (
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
        else not _waits_without_deadline(first_job.id, first_job.run_at) end
  ))
$$;

comment on function _first_due_at(queue,timestamp with time zone) is 'Private: returns one row with the result of next_run_at for a queue that is not paused.';

create or replace function _is_held_back(target queue, group_key text)
returns boolean
language sql
stable
return target.paused and _is_paused(target.id, true)
  or group_key is not null and _group_is_blocked(target.id, group_key);

comment on function _is_held_back(queue,text) is 'Private: returns whether a new job must wait for the end of its queue''s pause, or behind parked jobs of its group. It returns null if _group_is_blocked does.';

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

create or replace function _has_late_jobs(queue_id bigint)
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
  return exists (
    select
    from passed_producer p
    cross join _watermark(p.lane_id) m
    where p.lane_id between _first_lane(queue_id) and _last_lane(queue_id)
      -- Beside an open producer, each call would scan all jobs that have finished since its start.
      and case when _bucket_is_free(p.lane_id, p.bucket) then exists (
        select from job j
        where j.lane_id = p.lane_id
          and j.lane_id > 0
          and (j.run_at, j.id) >= (greatest(p.bucket, m.tail), 0)
          and (j.run_at, j.id) < (m.head, m.head_id)
          and j.lease_until is null
        offset 0) end);
end
$$;

comment on function _has_late_jobs(bigint) is 'Private: returns whether a producer that has ended has left a job below a head of a queue.';

create or replace function _step_findings(ids bigint[])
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
  most_listed constant integer := 20;
begin
  return query
  select 'warning', 'steps keep failing', format('queue "%s"', q.name),
    format('%s or more jobs have a step that has failed %s or more times, such as job %s',
      cardinality(failing.jobs), _failure_threshold(), failing.jobs[1]),
    'Fix the cause before the steps have used their attempts. '
      || _listing_hint(jsonb_build_object('ids', failing.jobs[1:most_listed]))
  from (
    select _queue_of(j.lane_id) as queue_id, array_agg(j.id order by j.id) as jobs
    from job j
    where j.id = any (ids)
      and exists (
        select from step_failure f
        where f.job_id = j.id and f.depth = 0
          and not f.is_final and f.attempts >= _failure_threshold()
          -- A step that has succeeded since keeps its row.
          and not exists (
            select from job_step s
            where s.job_id = f.job_id and s.depth = 0 and not s.is_signal and s.name = f.name
            offset 0)
        offset 0)
    group by 1
  ) failing
  cross join lateral (
    select v.name from queue v
    where v.id = failing.queue_id and v.current and not _is_paused(v.id, v.paused) offset 0) q
  order by q.name;
end
$$;

comment on function _step_findings(bigint[]) is 'Private: returns doctor''s findings about queues whose steps keep using their own attempts.';

create or replace function _waits_without_deadline(job_id bigint, run_at timestamptz)
returns boolean
language plpgsql
stable
set search_path from current
as $$
begin
  return exists (
    select from _open_waits(job_id) w
    where w.deadline is null and _is_due_by_wait(run_at, w.created_at, null));
end
$$;

comment on function _waits_without_deadline(bigint,timestamp with time zone) is 'Private: returns whether a job has its run time from a wait without a deadline.';

comment on column queue_options.name is 'Name of the option. create_queue describes each one.';

if current_setting('pgq_install.committed') = any ('{base,0002,0003,0004,0005,0006,0007,0008}') then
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

if current_setting('pgq_install.committed') = any ('{base,0003,0004,0005,0006,0007,0008}') then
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

if current_setting('pgq_install.committed') = any ('{base,0004,0005,0006,0007,0008}') then
drop function if exists
  _select_grouped(queue,integer,boolean,boolean,integer,boolean),
  _scan_lanes(queue,integer,boolean,integer,boolean),
  _rotate_candidates(queue,integer,boolean,boolean),
  _apply_group_limits(queue,group_state[],text[],timestamp with time zone),
  _check_dead_letter(bigint,text,jsonb,jsonb);
end if;

if current_setting('pgq_install.committed') = any ('{base,0005,0006,0007,0008}') then
drop function if exists
  _reschedule_batch(jsonb,bigint[],boolean,timestamp with time zone),
  _count_by_error(jsonb,integer),
  _change_live_batch(text,jsonb,bigint[],boolean),
  _reserve_external_id(bigint,text);
end if;

if current_setting('pgq_install.committed') = any ('{base,0006,0007,0008}') then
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

if current_setting('pgq_install.target') in ('', '0008') then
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

update alembic_version set version_num = '0008' where version_num = '0007';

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
elsif replace(installed, 'base', '0000') < '0008' then
  raise exception 'schema % is at %, this script starts from 0007',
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
