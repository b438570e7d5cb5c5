-- Migrates the job queue pgq_sql from release 0012 to 0013.
--
-- This is one statement. It runs in the caller's transaction if there is one, and changes no
-- setting. It does nothing if the schema is already at 0013 or a later release.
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

set local pgq_install.releases = '{0001,0002,0003,0004,0005,0006,0007,0008,0009,0010,0011,0012,0013}';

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
elsif installed = '0012' then
-- DROP IF EXISTS would send hundreds of notices.
perform set_config('client_min_messages', 'warning', true);
begin
-- Some tools replace question marks, and some checkouts change line endings.
execute replace(replace($changes$

set local pgq_install.added_functions = '{
"_await_predecessor(bigint,bigint)", "_begin_claim(text,text,integer,interval,bigint,bigint)",
"_begin_move()", "_cancel_if_queued(bigint)", "_cancel_superseded(bigint[],text[])",
"_cancelled_for(bigint[])", "_cause_has_returned(bigint)", "_cause_kept_until(bigint)",
"_check_period(text,interval)", "_check_schedule_owner(schedule_declaration,jsonb)",
"_check_schedule_record(jsonb)", "_check_stranded_work(queue)",
"_choose_candidates(queue,integer,bigint,boolean,boolean,integer,bigint,boolean)",
"_claim_one_queue(text,text,integer,interval,bigint,boolean,bigint,boolean)",
"_claim_under_limits(text,text,integer,interval,bigint,boolean,boolean,boolean,bigint)",
"_cost_of_review()",
"_count_and_hold_groups(queue,group_state[],text[],timestamp with time zone,bigint)",
"_crash_limit(bigint)", "_declaration_items(schedule_declaration,jsonb[],boolean)",
"_defer_reviews(bigint[])", "_delete_dormant_schedules(text[])",
"_delete_expired_history(regclass,date,integer)", "_died_of_expiry(bigint)",
"_drop_queue(queue,boolean)", "_evaluate_dependencies(bigint[],bigint)",
"_evaluate_next_in_groups(queue,text[],bigint)", "_evaluate_next_in_lanes(bigint,integer,bigint)",
"_exported_schedules(bigint[])",
"_fail_attempts(bigint[],integer[],bigint[],text[],timestamp with time zone)",
"_fatal_crash_error(bigint)", "_follow_up_queues(bigint[],timestamp with time zone)",
"_group_may_start(queue,text,timestamp with time zone,bigint)",
"_has_evidence_of_claims(queue,timestamp with time zone,timestamp with time zone,timestamp with time zone,text[])",
"_has_failed(job)", "_has_months(interval)", "_has_succeeded(bigint)",
"_has_successor(declared_schedule,timestamp with time zone)",
"_held_groups(queue,timestamp with time zone)", "_import_pause_note()",
"_import_schedule_records()", "_is_frequent(schedule,timestamp with time zone)",
"_is_key_held(bigint,text)", "_is_moving()", "_is_open_to_public()",
"_is_paused_by_import(schedule)", "_is_predecessor_link(boolean,jsonb)",
"_is_refunded(bigint,bigint)", "_jobs_to_import()", "_keep_unwanted()",
"_keep_without_cause(bigint)", "_known_options()", "_last_sweep_at()",
"_link_dependencies(bigint[],bigint[])", "_link_predecessor(bigint,bigint,job_request)",
"_lock_named_predecessor(bigint,bigint)",
"_lock_recoverable_jobs(bigint,mark,integer,integer,integer,timestamp with time zone)",
"_maintenance_is_pausing(bigint)", "_mark_evaluated(bigint,bigint)", "_max_maintenance_pause()",
"_max_refunded_stops()", "_member_jobs(bigint[])", "_move_legacy_history()",
"_move_recovery_cursor(bigint,timestamp with time zone,bigint)", "_new_write_limit()",
"_park_backlogs(bigint[],integer)", "_park_blocked_groups(queue,integer,bigint,boolean)",
"_parked_groups(queue,integer,timestamp with time zone)",
"_pass_to_predecessor(loose_end,bigint,boolean)", "_postpone(bigint[],bigint[],text[])",
"_predecessor_mark()", "_predecessor_of(bigint,bigint,text)", "_preview_dependents(bigint[])",
"_put_list_in_force(schedule_declaration,text[],boolean,boolean,timestamp with time zone)",
"_queues_to_export(text[])", "_recent_death_findings()",
"_record_declarer(schedule_report,timestamp with time zone)", "_recovery_cursor_id(bigint)",
"_restart_period(declared_schedule,boolean,timestamp with time zone)",
"_restore_batch(jsonb,bigint[],boolean)", "_restore_cancelled_job(done_job)",
"_restore_dependents(bigint[])", "_restore_obstacle(done_job,bigint[])",
"_review_cancelled_job(bigint)", "_review_cancelled_jobs(bigint[],integer)",
"_review_dependents(bigint[])", "_review_next_dependents(bigint,bigint,bigint)",
"_review_schedule(declared_schedule,boolean,timestamp with time zone)",
"_review_within_budget(bigint[])", "_revive_schedule(text)",
"_run_claim(text,text,integer,interval,bigint,boolean,bigint,boolean,boolean)",
"_run_claim_rounds(text,text,integer,interval,bigint,boolean,boolean,boolean,bigint)",
"_scan_by_run_time(queue,integer,boolean,integer,boolean,bigint)",
"_scan_in_turn(queue,integer,boolean,boolean,bigint)",
"_settle_crashes(bigint[],bigint[],text[],interval[])", "_starts_with_blocked_groups(queue)",
"_trim_unswept_history(timestamp with time zone)", "_try_history_lock()",
"_undo_crash(crash_count)", "_unreported_declarers(declared_schedule)", "_until_cause_ends()",
"_use_existing_child(bigint,bigint,bigint)", "_waits_for_job(bigint,bigint)",
"_window_has_ended(bigint,text)", "_with_letter_queues(bigint[])",
"_without_ids(bigint[],bigint[])", "_write_limit_for(integer,bigint)", "_writes_until(bigint)",
"_yield_slot_to_children(bigint)", "begin_action(text)", "end_action(text,text)",
"preview_cancel(bigint[])", "purge_history(text,integer)", "report_outage(bigint[],bigint[])",
"report_schedules(text,text[],jsonb[],text,boolean,boolean,interval)"}';

set local pgq_install.other_functions = '{
"_absent(bigint)", "_add_done_day(timestamp with time zone)", "_adopt(bigint[],bigint)",
"_advance_marks(bigint)", "_advance_watermarks(bigint)", "_advice_state()", "_ailing_schedules()",
"_announce(bigint)", "_apply_group_limits(queue,group_state[],text[],timestamp with time zone)",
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
{declared_schedule,291d7109a6d0b2988bc769c044aa27e6},
{dormant_schedules,01db1f9304cfd569f5c94eb561fbb02b},
{imported_job,71062291443960466808a2d1d6d94af4}, {operator_action,48f6fb45616781a868dd38f3e9565f3b},
{schedule_report,6451f2545ba5ddf0bbaf03291c27d5b5}}';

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

set local pgq_install.target = '0013';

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

set local check_function_bodies = off;

set local client_min_messages = warning;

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

comment on function _link_committed() is 'Marks linked jobs at the commit. Private.';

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
    perform _check_period('dedup_for', dedup_for);
  elsif shift is not null then
    raise exception 'dedup_offset requires dedup_aligned' using errcode = '22023';
  end if;
end
$$;

comment on function _check_alignment(jsonb,text,interval) is 'Private: rejects the options dedup_aligned and dedup_offset where they cannot apply.';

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
      -- Claims, sweeps and run_schedule call enqueue for the ticks of schedules.
      or p.proname = 'enqueue' and c.name = 'sweep'
    where p.oid = called and pg_has_role(caller, r.grantee, 'usage'))
  then
    raise exception 'permission denied for function %', called
      using errcode = '42501',
        detail = format('role "%s" does not have the required capability', caller),
        hint = format('The function is open to PUBLIC, as after a restore without privileges. As '
          'the owner of the schema, run: select %I.repair();', current_schema());
  end if;
end
$$;

comment on function _check_caller(regproc) is 'Private: rejects a caller that can execute a function only because it is open to PUBLIC.';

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
    "arguments": ["object"],
    "any_argument": ["string", "number", "boolean"],
    "headers_has": ["object"],
    "error_has": ["string"],
    "error_pattern": ["string"],
    "reason": ["string"],
    "ids": ["array"],
    "parent_id": ["number", "string"],
    "external_id": ["string"],
    "dedup_key": ["string"],
    "task": ["string"],
    "needs_task": ["string"],
    "group_key": ["string"],
    "worker": ["string"],
    "older_than": ["string"],
    "newer_than": ["string"],
    "ended_within": ["string"]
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
    elsif key in ('any_argument', 'arguments', 'dedup_key', 'error_has', 'needs_task', 'state',
        'task')
      and value in ('""', '[]', '{}')
    then
      raise exception 'filter key % must not be empty', key using errcode = '22023';
    elsif key = 'ids' and jsonb_array_length(value) > 1000 then
      raise exception 'filter key ids must not have more than 1000 elements'
        using errcode = '22023', detail = format('%s elements', jsonb_array_length(value));
    elsif key in ('ids', 'parent_id') then
      if exists (
        select from jsonb_array_elements('[]' || value) e, _id_as_number(e) id
        where case when id::text ~ '^-<question mark>[0-9]+$' then abs(id::numeric) > 9223372036854775807
          else true end)
      then
        raise exception 'filter key % accepts only job ids', key
          using errcode = '22023', detail = format('%s = %s', key, left(value::text, 200));
      end if;
    elsif key = 'arguments' then
      if exists (
        select from jsonb_each(value) a (name, wanted)
        where a.name = '' or not types -> 'any_argument' <question mark> jsonb_typeof(a.wanted))
      then
        raise exception 'filter key arguments must map names to strings, numbers or booleans'
          using errcode = '22023', detail = format('%s = %s', key, left(value::text, 200)),
            hint = 'To match an object, an array or null, use payload_has.';
      end if;
    elsif key = 'queue' then
      perform _check_filter(filter ->> key, null);
    elsif key = 'state' then
      perform _check_choice('state', coalesce(s, 'null'), _state_names() || _substate_names())
      from jsonb_array_elements_text('[]' || value) s;
    elsif key in ('older_than', 'newer_than', 'ended_within') then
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

comment on function _check_job_filter(jsonb) is 'Private: validates a filter of find_jobs.';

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
        detail = format('option "%s"', left(key, 200)),
        hint = coalesce(_setting_hint(key), (
          select format(
            'Check its spelling and the version of the schema.'
              ' Options of jobs: %s. Options of queues: %s.',
            string_agg(o.name, ', ' order by o.name) filter (where 'jobs' = any (o.applies_to)),
            string_agg(o.name, ', ' order by o.name) filter (where 'queues' = any (o.applies_to)))
          from _known_options() o));
  end if;
end
$$;

comment on function _check_options(jsonb) is 'Private: rejects unknown keys in an options object.';

create or replace function _known_options()
returns table (name text, type text, applies_to text[], in_follow_up boolean)
language sql
immutable
set search_path from current
as $$
  select v.name, v.type, v.applies_to::text[], v.in_follow_up
  from (
    values
      ('attempt', 'integer', '{jobs}', false),
      ('child_results', 'jsonb', '{jobs}', false),
      ('dedup_aligned', 'boolean', '{jobs}', false),
      ('dedup_offset', 'interval', '{jobs}', false),
      ('external_id', 'text', '{jobs}', false),
      ('group_order', 'text', '{queues}', false),
      ('group_rate_interval', 'interval', '{queues}', false),
      ('group_rate_limit', 'integer', '{queues}', false),
      ('items', 'jsonb', '{batches}', false),
      ('keep_dead', 'interval', '{jobs}', true),
      ('keep_done', 'interval', '{jobs}', true),
      ('last_error', 'text', '{jobs}', false),
      ('max_backlog', 'integer', '{queues}', false),
      ('max_crashes', 'integer', '{queues}', false),
      ('max_run_time', 'interval', '{queues,jobs}', true),
      ('on_failure', 'jsonb', '{jobs}', false),
      ('retry_for', 'interval', '{queues,jobs}', true),
      ('suspended', 'boolean', '{jobs}', false)
  ) v (name, type, applies_to, in_follow_up)
$$;

comment on function _known_options() is 'Private: returns a row for each key that the `options` of a job, batch or queue may have.';

create or replace function _job_option_names()
returns text[]
language sql
immutable
return array(select o.name from _known_options() o where 'jobs' = any (o.applies_to));

comment on function _job_option_names() is 'Private: returns the keys that the `options` of a job may have.';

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
  -- A queue with a few priorities keeps its lanes, so that it never adds one twice.
  if cardinality(ids) <= _max_drained_lanes() then
    return 0;
  -- While an old snapshot is held, claims would still read every deleted row.
  elsif exists (
    select from pg_stat_activity a
    where age(a.backend_xmin) > 10000 and (a.datname = current_database() or a.datid is null))
  then
    return 0;
  end if;

  -- Testing for producers here too spares them the duplicate row that a needless lock causes.
  ids := array(select u.id from unnest(ids) u (id) where _no_open_producer(u.id));
  -- A producer that registers after this lock adds its own row (_kept_lane). The second test finds
  -- those that registered before it.
  -- test point: lane lock
  select array_agg(distinct x.id), array_agg(x.ctid) into ids, locked
  from (select l.id, l.ctid from lane l where l.id = any (ids) limit n for update skip locked) x;
  ids := array(select u.id from unnest(ids) u (id) where _no_open_producer(u.id));
  -- The lane of priority 0 receives the flags. A producer can link a job that has just moved to
  -- another priority, and flag its former lane. If that were the queue's only flag, claims would
  -- ignore the link once the lane is removed.
  perform _add_lane(_lane_id(queue_id), l.ordered, l.linked)
  from lane l where l.ctid = any (locked) and (l.ordered or l.linked);
  with removed as (
    delete from lane l
    where l.ctid = any (locked)
      and l.id = any (ids)
      -- This new snapshot sees the jobs of a producer that has just committed.
      and not exists (select from job j where j.lane_id = l.id and j.lane_id > 0 offset 0)
    returning l.id
  )
  select array(select r.id from removed r) into ids;
  delete from mark k
  where k.ctid = any (array(
    select m.ctid
    from mark m
    where m.lane_id = any (ids || array(select _recovery_cursor_id(id) from unnest(ids) id))
    for update skip locked));
  return cardinality(ids);
end
$$;

comment on function _remove_drained_lanes(bigint,integer) is 'Private: removes up to n lanes of a queue that have no jobs, and returns the count.';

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
  return found;
end
$$;

comment on function _delete_done_job(bigint) is 'Private: deletes a job''s history row, even an expired one. Returns whether it existed.';

create or replace function _sweep_history()
returns bigint
language plpgsql
volatile
set search_path from current
set lock_timeout = '20 ms'
as $$
declare
  today constant date := (_now() at time zone 'UTC')::date;
  expired regclass[] := '{}'::regclass[];
  part regclass;
  days daterange;
  removed bigint := 0::bigint;
begin
  -- The read locks of concurrent sweeps would prevent each other's truncations.
  if not _try_history_lock() then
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
        removed := removed + _delete_expired_history(part, today, 100000);
      end if;
    exception when lock_not_available then
      null;
    end;
  end loop;

  foreach part in array expired loop
    begin
      continue when coalesce(pg_relation_size(part), 0) = 0;
      execute format('lock table %s in access exclusive mode', part);
      -- An ack may have written to the partition before the lock was granted.
      continue when (upper(_expiry_days(part)) <= today) is not true;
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
      if to_replace and held is not true then
        -- After its window, a live job still becomes the predecessor of the new one.
        held := exists (select from job j where j.id = existing.job_id);
      elsif held is null then
        held := _can_run(existing.job_id);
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

comment on function _reserve_key(bigint,text,boolean,boolean) is 'Private: reserves a dedup key and returns null, or returns the job that holds the key.';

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
    -- 2. Delete them, except those whose job is live. The update gives such a row a new ctid, so
    -- the delete does not find it. `offset 0` keeps the lookup of each job by id.
    update dedup d
    set sweep_at = null
    where d.ctid = any (due)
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

comment on function _sweep_keys(bigint,integer,boolean) is 'Private: visits up to n dedup keys whose sweep_at has passed, and returns the count. It deletes each key, unless its job is still live.';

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
  dependencies constant bigint[] := _require_live_jobs(depends_on);
  wrong record;
  letter_id bigint;
begin
  -- A parent waits for its children and can gain more at any time. To rule out cycles even between
  -- concurrent transactions, a job may depend only on jobs of older trees and on its older
  -- siblings.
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
  -- A producer gets the id of a dead letter when it reuses the external id of a job that has died.
  -- The replay ends the dead letter, so its dependents would run before the replayed job.
  select j.id into letter_id
  from job j where j.id = any (dependencies) and _is_dead_letter(j.payload);
  if found then
    raise exception 'depends_on contains a dead letter'
      using errcode = 'JQ003',
        detail = concat_ws(': ', _tree_node(), format('job %s', letter_id)),
        hint = 'The job has died. Replay it with redrive_queue, and depend on the replayed job.';
  end if;
  perform _link_dependencies(ids, dependencies);
end
$$;

comment on function _add_dependencies(bigint[],bigint[]) is 'Private: makes newly inserted jobs wait for the jobs in depends_on.';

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
  -- The path of a tree's root is 'tree'. Every other node has a parent from the same call.
  in_new_tree constant boolean := coalesce(_tree_node() <> 'tree', false);
  parent record;
begin
  loop
    select j.id, j.lane_id, coalesce(j.tree_id, j.id) as tree_id,
      _written_by_this_xact(j.xmin) as own_row,
      j.turn is not null and _needs_evaluation(j.linked, j.children) as flagged
    into parent
    from job j where j.id = _attach_children.parent_id and j.id <> all (ids)
    for key share;
    exit when found;
    -- An id that named no job may just have been given to a child, which would wait for itself.
    if _attach_children.parent_id = any (ids) or _lost_or_gone(_attach_children.parent_id) = 'gone'
    then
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

comment on function _attach_children(bigint[],bigint) is 'Private: makes newly inserted jobs the children of a live job.';

create or replace function _defer_link_flag(job_id bigint)
returns boolean
language plpgsql
volatile
set search_path from current
as $$
declare
  before constant bigint[] := _pending_link_flags();
begin
  if job_id = any (before) then
    return false;
  end if;
  perform _set_deferred_link_flags(before || job_id);
  return true;
end
$$;

comment on function _defer_link_flag(bigint) is 'Private: schedules _flag_linked for a job at commit. It returns false if that is already scheduled.';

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
    perform _defer_reviews(_cancelled_for(ids)) where ids is not null;
  end loop;
end
$$;

comment on function _delete_links(bigint[]) is 'Private: deletes the links from permanently ended jobs to their children and dependencies.';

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
      -- A running parent that a wait woke early keeps children = 0, which a retry needs.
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
      -- A running parent that gains only a dependent stays evaluated, or it would run again.
      and not exists (
        select from job j
        where j.id = u.id and case when j.children > 0 and j.lease_until is not null then (
          select count(*) = j.children and count(l.outcome) = j.children
          from link l where l.job_id = j.id and l.child) end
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
      and not _is_predecessor_link(l.child, l.result)
      and exists (select from link t where t.job_id = _tombstone() and t.on_id = l.on_id offset 0);
    perform _unpark_dependents(gone);
  end if;

  -- 3. Park the jobs that now have an unfinished prerequisite.
  perform _park_dependents(alive);
end
$$;

comment on function _flag_linked(bigint[]) is 'Private: sets job.linked, so that claims evaluate the jobs and settling updates their links.';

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
    -- The replayed job would not get these children. A handler of the dead letter may add its own.
    perform from job j
    where j.id = _link_new_jobs.parent_id
      and case when j.lease_until is null and coalesce(_tree_node(), 'tree') = 'tree'
        then _is_dead_letter(j.payload) end;
    if found then
      raise exception 'parent_id is a dead letter'
        using errcode = 'JQ003',
          detail = concat_ws(': ', _tree_node(), format('job %s', _link_new_jobs.parent_id)),
          hint = 'The job has died. Replay it with redrive_queue, and add the children to it then.';
    end if;
    perform _attach_children(ids, _link_new_jobs.parent_id);
    -- The children of a new tree, or of a job that was never claimed, are declared; see table job.
    update job j
    set on_dead = 'declared'
    where j.id = _link_new_jobs.parent_id and j.on_dead is null
      and (j.token = 0 or _tree_node() <> 'tree');
  end if;
  if cardinality(depends_on) > 0 then
    -- A producer that repeats its calls gets a done job for that job's external id. The test for a
    -- live job spares most dependencies the search of history.
    depends_on := array(
      select u.id from unnest(depends_on) u (id)
      where case when exists (select from job j where j.id = u.id offset 0) then true
        else not _has_succeeded(u.id) end);
  end if;
  if cardinality(depends_on) > 0 then
    perform _add_dependencies(ids, depends_on);
  end if;
end
$$;

comment on function _link_new_jobs(bigint[],bigint,bigint[],text,job) is 'Private: sets the parent, dependencies and on_dead of newly inserted jobs.';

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
      -- Leave a job in a wait to _evaluate_dependencies if it is unevaluated and not due.
      -- Otherwise each new child would read the links of all the others.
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

create or replace function _pending_link_flags()
returns bigint[]
language sql
stable
return string_to_array(nullif(current_setting(_setting_name('links'), true), ''), ',')::bigint[];

comment on function _pending_link_flags() is 'Private: returns the jobs that this transaction will flag at commit, or null.';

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
      and not _is_predecessor_link(l.child, l.result)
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
  step_name constant text := 'ran again for ended children';
  clock constant timestamptz := _now();
  parent record;
  parents bigint[] := '{}'::bigint[];
  acked_job job;
  ended job[] := array[]::job[];
  again job[] := array[]::job[];
begin
  for parent in
    -- job.children counts the children that had ended before the run, or before its last wait for
    -- them. A new or redriven child resets it, and it is 0 for a parent that a wait woke early.
    select a.id, c.unfinished or a.children is not distinct from 0 as must_wait
    from unnest(acked) a
    cross join lateral (
      select count(*), bool_or(l.outcome is null) from link l where l.job_id = a.id and l.child
    ) c (total, unfinished)
    where c.total > coalesce(a.children, 0) or c.unfinished
  loop
    if parent.must_wait then
      update job_step s set value = 'false'
      where s.job_id = parent.id and s.depth = 0 and not s.is_signal and s.name = step_name;
    else
      -- The handler may have polled its children, and would then add new ones in every run.
      insert into job_step as s (job_id, created_at, sweep_at, bytes, is_signal, name, value)
      values (parent.id, clock, clock, 0, false, step_name, 'true')
      on conflict on constraint job_step_pkey do update set value = 'true' where s.value <> 'true';
      if not found then
        raise warning 'the job does not run again, because its new children ended before its ack '
          'twice in a row'
          using errcode = '01JQ1',
            detail = format('job %s', parent.id),
            hint = 'Use wait_for_children, or add the children in the transaction of the ack.';
        continue;
      end if;
    end if;
    parents := parents || parent.id;
  end loop;
  if cardinality(parents) = 0 then
    return acked;
  end if;
  foreach acked_job in array acked loop
    if acked_job.id <> all (parents) then
      ended := ended || acked_job;
      continue;
    end if;
    acked_job.last_error := null;
    acked_job.attempt := 0;
    again := again || acked_job;
  end loop;
  perform _reinsert_parents(again);
  return ended;
end
$$;

comment on function _requeue_parents(job[]) is 'Private: reinserts acked jobs that have new children, and returns the other jobs.';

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
  update job j
  set waits_for = coalesce((
    select l.on_id from link l
    where l.job_id = j.id and l.outcome <> 'acked' and l.on_id <> all (ids)
      and coalesce(j.on_dead in ('cancel', 'declared'), not l.child)
    limit 1), j.waits_for)
  where j.id = any (array(
    select x.id
    from job x
    where x.id = any (array(select l.job_id from link l where l.on_id = any (ids) and l.on_id > 0))
      and x.waits_for = any (ids)
      and _is_parked(x.turn) is not true
      and x.on_dead is distinct from 'hold'
    for no key update skip locked));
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

comment on function _restore_links(bigint[]) is 'Private: reconnects redriven jobs to their parents, dependents and prerequisites.';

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
      -- A redrive changes this link before it looks for cancelled jobs. With the lock, either the
      -- redrive sees this cancellation, or the job stays live.
      perform from link l
      where l.job_id = dependent.id and -l.on_id = -failed_id and l.outcome <> 'acked'
      for share skip locked;
      continue when not found;
      perform _cancel_dependent(dependent, failed_id);
    end if;
  end loop;
end
$$;

comment on function _apply_on_dead(bigint[]) is 'Private: cancels or holds jobs with a failed child or dependency, according to on_dead.';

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
declare
  predecessors bigint[];
begin
  -- A job that ends without an ack may still have waited for its predecessor.
  if outcome <> 'acked' and items is not null then
    predecessors := array(
      select case when e.dedup_key is not null
        then _predecessor_of(e.job_id, e.queue_id, e.dedup_key) end
      from unnest(items) e);
  end if;
  -- linked_ids has only jobs that cannot be redriven, because a redrive needs the links.
  if linked_ids is not null then
    perform _delete_links(linked_ids);
  end if;
  -- This can wait for a producer, so it comes before any dedup row is locked.
  if ids is not null then
    perform _record_link_outcome(ids, outcome, results, errors);
  end if;
  if items is not null then
    if num_nonnulls(variadic predecessors) > 0 then
      perform _pass_to_predecessor(items[p.i], p.id, outcome = 'cancelled')
      from unnest(predecessors) with ordinality p (id, i)
      where p.id is not null;
    end if;
    perform _release_keys_and_slots(items, outcome = 'cancelled');
  end if;
end
$$;

comment on function _clean_up_jobs(text,loose_end[],bigint[],bigint[],jsonb[],text[]) is 'Private: updates the links, dedup keys and groups of jobs that were just deleted.';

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
begin
  -- Find out which stages the jobs need.
  select
    array_agg(_cleanup_item(e.id, e.lane_id, e.dedup_key, e.group_key, e.awaited))
      filter (where e.dedup_key is not null or e.awaited),
    bool_or(num_nonnulls(e.linked, e.parent_id) > 0),
    bool_or(e.keep_done is not null)
  into items, linked, keeps_history
  from unnest(ended) e;

  -- Collect the outcomes for parents and dependents. A cancellation is always recorded, because an
  -- uncommitted producer may depend on the job without having flagged it yet.
  if linked or outcome = 'cancelled' or _has_pending_link_flags() then
    pending := _pending_link_flags();
    -- An acked job with new children does not end. It runs again after them.
    if outcome = 'acked'
      and exists (select from unnest(ended) e where e.linked or e.id = any (pending))
    then
      ended := _requeue_parents(ended);
    end if;
    -- The items are collected again, without the requeued parents.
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

  -- Update the links, and release the dedup keys and group slots.
  if num_nonnulls(items, ended_ids) > 0 then
    perform _clean_up_jobs(outcome, items, linked_ids, ended_ids, ended_results);
  end if;

  -- Write the history.
  if not keeps_history then
    return;
  end if;
  if outcome = 'cancelled' then
    -- A restored job must not stay scheduled until the deadline of a wait.
    ended := _undo_wait_times(ended, clock);
  end if;
  insert into done_job
  select h.*
  from unnest(ended) e
  cross join _history_row(e, _finish_jobs.outcome, results[width_bucket(e.id, ids)], clock) h
  where e.keep_done is not null;
end
$$;

comment on function _finish_jobs(job[],text,bigint[],jsonb[]) is 'Private: cleans up after acked or cancelled jobs and writes their history.';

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
  to_schedule bigint[];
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
    array_agg(r.id) filter (where r.dlq_id is null
      and (r.redrives is not null or _move_to_dead.reason in ('expired', 'parent died'))),
    array_agg(r.whole order by r.id) filter (where _failure_hook(r.id, r.redrives) is not null),
    array_agg(_cleanup_item(
        r.id, r.lane_id, r.dedup_key,
        -- A dead job that blocks its group must not unpark the next job.
        case when r.dlq_id is not null or not r.blocks then r.group_key end, r.awaited))
      filter (where r.dedup_key is not null or r.awaited),
    array(select l.id from letters l order by l.id),
    array(select l.old_id from letters l order by l.id)
  into gone, versions, last_errors, to_schedule, hooked, items, letter_ids, old_ids
  from removed r;

  -- Enqueue the on_failure jobs. A job of a dropped queue gets none, like the jobs that drop_queue
  -- deletes itself.
  if hooked is not null and reason <> 'queue dropped' then
    perform _start_follow_up(h, reason, last_errors[width_bucket(h.id, gone)],
      letter_ids[array_position(old_ids, h.id)])
    from unnest(hooked) h;
  end if;

  -- Count the deaths, and schedule the deletions that the queue's keep_dead does not decide.
  perform _count_deaths((select q.name from queue q where q.version = v.version), count(*), clock)
  from unnest(versions) v (version)
  group by v.version;
  if to_schedule is not null then
    perform _schedule_dead_purges(to_schedule);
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
      limit n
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

comment on function _retry_unparks(bigint,integer) is 'Private: retries up to n unparks of dependents and n of groups, as recorded in passed_over. It returns the number of dependency records processed plus the number of group jobs unparked.';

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
  perform _add_job(target, row(
    c.payload, c.priority, c.delay, c.run_at, c.max_attempts, c.visibility_timeout, c.expires_in,
    c.retry_backoff, c.retry_factor, c.retry_delay, c.retry_max_delay, c.retry_jitter, c.group_key,
    c.key, c.dedup_mode, c.dedup_for, c.dedup_max_wait, null, null, c.on_dead, c.headers, null))
  where exists (select from queue v where v.id = target.id and v.current)
    and not exists (
      select from _key_row(c.queue_id, c.key) k where k.job_id not in (_no_job(), c.job_id));
end
$$;

comment on function _apply_replacement(bigint,text) is 'Private: makes the transaction''s deferred call for a key, if there is one.';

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
  if _is_open_to_public() then
    perform _check_caller('deliver_outbox');
  end if;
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
declare
  request job_request := row(
    payload, coalesce(priority, 0), delay, run_at, max_attempts, visibility_timeout, expires_in,
    retry_backoff, retry_factor, retry_delay, retry_max_delay, retry_jitter, group_key, dedup_key,
    dedup_mode, dedup_for, dedup_max_wait, parent_id, depends_on, on_dead, headers,
    nullif(options, '{}'))::job_request;
  target queue;
  keys record;
begin
  if _is_open_to_public() then
    perform _check_caller('enqueue');
  end if;
  -- Check. The inlined tests are cheap, and _check_job raises the specific error.
  select * into target from queue q where q.name = enqueue.queue collate "C" and q.current;
  if not _is_valid_content(payload, headers, target.max_payload) then
    -- A missing queue has no max_payload, so it also fails this test.
    target := _find_queue(queue);
    perform _check_job(target, payload, headers, priority, delay, run_at);
  elsif priority <> 0 or delay is not null or run_at is not null then
    if not _is_valid_position(priority, delay, run_at, _now()) then
      perform _check_job(target, payload, headers, priority, delay, run_at);
    end if;
  end if;

  -- A plain job has no settings and no keys. A queue's policy gives every job a key.
  -- parent_id is not listed, because the insert checks the parent when it links the job.
  if target.policy <> 'standard'
    or num_nonnulls(max_attempts, visibility_timeout, expires_in, retry_backoff, retry_factor,
      retry_delay, retry_max_delay, retry_jitter, group_key, dedup_key, dedup_mode, dedup_for,
      dedup_max_wait, depends_on, on_dead, request.options) > 0
  then
    -- Resolve the settings.
    if request.options is not null then
      target := _apply_job_options(target, request.options);
    end if;
    request := _resolve_request(target, request);

    -- Take the keys. A job that holds one of them is returned or replaced, so none is added.
    if request.dedup_key is not null or request.options <question mark> 'external_id' then
      keys := _take_job_keys(target, request);
      job_id := keys.job_id;
      if keys.outcome <> 'inserted' then
        outcome := keys.outcome;
        return;
      end if;
    end if;
  end if;

  -- Insert the job with its links, and notify idle consumers.
  job_id := _insert_new_job(target, request, job_id);
  outcome := 'inserted';
end
$$;

comment on function enqueue(text,jsonb,integer,interval,timestamp with time zone,integer,interval,interval,text,double precision,interval,interval,numrange,text,text,text,interval,interval,bigint,bigint[],text,jsonb,jsonb) is $comment$
Adds one job to a queue in the caller's transaction.

Returns the job's id and an outcome: `inserted`, `existing` or `replaced`. Intervals range from 0 to
9007199254740 ms (about 285 years). For the arguments from `max_attempts` to `retry_jitter`, null
selects the queue's setting.

If a live job of the queue holds `dedup_key`, `dedup_mode` decides what happens:

* `ignore` keeps that job and returns `existing`. Outside a `dedup_for` window, it inserts the new
  job if the old one can no longer run: it has expired and is not running, has lost the lease of its
  last attempt, or will be cancelled by `on_dead` as soon as a claim reaches it.
* `replace` overwrites that job. Of its steps, waits and signals, only unreceived signals remain.
  A suspended job stays suspended. Without `delay` or `run_at` the job keeps its run time, but it is
  due at once if it has failed or gets a new priority.
* `debounce` replaces the job and runs it `dedup_for` after the last call, or at most
  `dedup_max_wait` after the first. It requires `dedup_for`, and rejects `delay` and `run_at`.

A job is not replaced if it has a lease or children, or if its `dedup_for` window has ended. The new
job is inserted as its successor: it takes over the key, and waits until its predecessor has ended
in any way. A descendant of the predecessor does not wait. If the successor ends first, the key
returns to the predecessor.

If an attempt of a predecessor fails, is released or ends in a wait for a signal or a sleep, the job
is cancelled with its error. It does not die, cannot be restored, and passes its external ids and
unreceived signals to the successor, whose own signal of the same name takes precedence. A
predecessor is also cancelled if its delay would postpone its successor. It is never cancelled if it
has a parent, unfinished children or a job that names it in `depends_on`.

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
  retry_max_delay: The delay at which the backoff stops growing, before jitter. It does not shorten
    a `retry_delay` that was given for the job or its queue.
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
    then runs again after them. For several rounds of children, it must call `wait_for_children` or
    `rerun_for_children`.
  depends_on: Up to 1000 live jobs that must finish first. Done jobs that history still has are
    ignored. A dead letter raises JQ003, like a dead job.
  on_dead: What happens to this job if a child or dependency dies or is cancelled: `run`, `cancel`
    or `hold`. Null means `cancel`, but `run` for children that are added once the job was claimed.
  headers: A JSON object of up to `max_payload` bytes.
  options: A JSON object with any of the keys below. A duration is a string such as `"1 hour"`.

Options:
  external_id: A string of 1 to 1000 bytes that names the job within its queue while the job is
    stored. A call that repeats it returns `existing`, but can take the id of a cancelled job. It is
    case-sensitive, and Python sends a UUID in lower case with hyphens. It also names the job's dead
    letter. A job that the call finds by its dedup key gains the id.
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
    Unix epoch, a Thursday, plus `dedup_offset`. It cannot be combined with `debounce`, or with
    months or years in `dedup_for`.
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
  if _is_open_to_public() then
    perform _check_caller('enqueue_many');
  end if;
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
    if options ->> 'retry_for' is not null then
      shared := _apply_retry_for(target, shared);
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
  max_attempts: As in `enqueue`.
  visibility_timeout: As in `enqueue`.
  expires_in: As in `enqueue`.
  retry_backoff: As in `enqueue`.
  retry_factor: As in `enqueue`.
  retry_delay: As in `enqueue`.
  retry_max_delay: As in `enqueue`.
  retry_jitter: As in `enqueue`.
  group_keys: The group key of each job.
  dedup_keys: The dedup key of each job.
  dedup_mode: As in `enqueue`.
  dedup_for: As in `enqueue`.
  dedup_max_wait: As in `enqueue`.
  parent_id: As in `enqueue`.
  depends_on: As in `enqueue`.
  on_dead: As in `enqueue`.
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
  if _is_open_to_public() then
    perform _check_caller('enqueue_outbox');
  end if;
  if source.policy <> 'standard' then
    raise exception 'an outbox must have the policy standard'
      using errcode = 'JQ004', detail = format('queue "%s"', outbox);
  end if;
  perform _check_queue_name(queue);
  options := coalesce(options, '{}');
  a := _outbox_request(payload, headers, options);
  perform _check_job(source, payload, headers, coalesce(a.priority, 0), a.delay, a.run_at);
  if options <> '{}' then
    -- As written, because _check_alignment rejects months.
    a.dedup_for := (options ->> 'dedup_for')::interval;
    -- The queue of on_failure is in the database that receives the job.
    perform _apply_job_options(source, a.options - 'on_failure'), _checked_request(a);
    if options -> 'on_failure' <> 'null' then
      perform _follow_up_request(options -> 'on_failure');
    end if;
    if options ->> 'retry_for' is not null then
      perform _apply_retry_for(null, a);
    end if;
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
    max_attempts => _outbox_attempts(),
    retry_max_delay => least(
      _max_retry_delay(null, null, source),
      greatest(source.retry_delay, '1 minute')))).job_id;
end
$$;

comment on function enqueue_outbox(text,text,jsonb,jsonb,jsonb) is $comment$
Stores a job for a queue on another server in a local queue, in the caller's transaction.

Returns the id of the job in the outbox. A forwarder claims that job and passes its payload to
`deliver_outbox` on the other server. It acks after that call has committed.

Ungrouped jobs can be reordered, unless they have the same priority and replace or debounce the same
dedup key. The outbox's `max_payload` applies to the payload, headers and options together.

Arguments:
  outbox: The name of the local queue, which must have the policy `standard`.
  queue: The name of the queue on the other server.
  payload: The payload of the job, as in `enqueue`.
  headers: The headers of the job, as in `enqueue`.
  options: A JSON object with the options of `enqueue` and its other arguments, except `parent_id`,
    `depends_on` and `on_dead`. A `delay` counts from this call. Dedup windows, and the `expires_in`
    of a job that is due, count from the delivery.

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
  new_root_id bigint;
  queues text[];
  parents bigint[] := array[]::bigint[];
  detail text;
  hint text;
begin
  if _is_open_to_public() then
    perform _check_caller('enqueue_tree');
  end if;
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
      get stacked diagnostics detail = pg_exception_detail, hint = pg_exception_hint;
      raise exception '%', sqlerrm
        using errcode = sqlstate, hint = hint,
          detail = concat_ws(': ', item.place, nullif(detail, ''));
    end;
    parent_id := request.parent_id;
    perform _set_tree_node(item.place);
    result := _add_job(target, request);
    lineage[item.depth + 1] := case when result.outcome <> 'existing' then result.job_id end;
    if item.depth > 0 then
      parents := parents || lineage[item.depth];
      -- A replaced job keeps its own parent, so it does not become a child either.
      if result.outcome <> 'inserted' then
        perform _use_existing_child(lineage[item.depth], result.job_id, new_root_id);
      end if;
    elsif result.outcome = 'inserted' then
      new_root_id := result.job_id;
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

If a child is a duplicate of a live job, the parent waits for that job as for a dependency, without
its result. It gets the result of a done job. The call fails with JQ004 if the job is dead or
cancelled, or waits for the parent, or if the root joins a tree that is older than the job's.

If a child fails, its parent is cancelled, unless the parent has another `on_dead`.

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
  -- A job whose result is too large is acked without it, because its work is done.
  oversized := case when results is not null then _oversized_results(job_ids, results) end;

  -- Each action locks its own jobs in id order, but two actions together could deadlock with
  -- heartbeat_many. With several actions, all jobs are therefore locked first.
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
    -- Unlike FOR UPDATE, this does not wait for require_lease.
    for no key update;
  end if;

  -- Settle the jobs of each action as one batch.
  for batch in
    select coalesce(u.action, 'ack') as action, array_agg(u.ordinal) as positions,
      array_agg(u.id) as ids, array_agg(u.token) as tokens,
      array_agg(case when u.id <> all (oversized) then u.result end) as results,
      array_agg(u.error) as errors, array_agg(u.delay) as delays
    from unnest(job_ids, tokens, actions, results, errors, delays)
      with ordinality u (id, token, action, result, error, delay, ordinal)
    group by 1
    -- Acks come last, so that a failure is recorded before the next job of its group is unparked.
    order by 1 desc
  loop
    perform _check_choice(
      'action', batch.action, '{ack,retry,crash,release,postpone,dead_letter}');
    positions := positions || batch.positions;
    outcomes := outcomes || case batch.action
      when 'ack' then array(
        select outcome
        from ack_many(
          batch.ids, batch.tokens, case when results is not null then batch.results end))
      when 'retry' then array(
        select outcome from retry_many(batch.ids, batch.tokens, batch.errors, batch.delays))
      when 'crash' then _settle_crashes(batch.ids, batch.tokens, batch.errors, batch.delays)
      when 'release' then array(
        select outcome from release_many(batch.ids, batch.tokens, batch.delays))
      when 'postpone' then _postpone(batch.ids, batch.tokens, batch.errors)
      else array(select outcome from dead_letter_many(batch.ids, batch.tokens, batch.errors))
    end;
  end loop;
  outcomes := array(select u.outcome from unnest(positions, outcomes) u (i, outcome) order by u.i);

  -- Record what the batch functions have no argument for.
  if 'unknown task' = any (errors) then
    perform _record_unknown_task(u.id, u.token)
    from unnest(job_ids, tokens, errors, outcomes) u (id, token, error, outcome)
    where u.error = 'unknown task' and u.outcome = 'released';
  end if;
  if error_details is not null then
    perform _add_error_details(u.id, u.details)
    from unnest(job_ids, error_details, outcomes) u (id, details, outcome)
    where u.details is not null and u.outcome in ('retried', 'dead', 'cancelled');
  end if;

  -- Report the outcomes. A resent item finds its lease stale if the first call has committed.
  return array(
    select case
      when u.outcome = 'acked' and u.id = any (oversized) then 'acked without result'
      when u.again is not true or u.outcome not in ('lost', 'gone') then u.outcome
      -- The state of the job is consistent with the first call having committed.
      when u.action = 'release' then 'released'
      when u.action = 'postpone' then
        coalesce((select 'dead' from dead_job d where d.id = u.id), 'released')
      when u.action in ('retry', 'crash') then
        coalesce((select 'dead' from dead_job d where d.id = u.id), 'retried')
      -- The job is still live, so the first call has not ended it.
      when u.outcome = 'lost' then 'lost'
      when u.action = 'dead_letter' then 'dead'
      else 'acked'
    end
    from unnest(job_ids, actions, resent, outcomes) u (id, action, again, outcome));
end
$$;

comment on function _settle_mixed(bigint[],bigint[],text[],jsonb[],text[],interval[],boolean[],jsonb[]) is 'Private: applies a different action to each job and returns the outcomes in input order.';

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
  if _is_open_to_public() then
    perform _check_caller('ack');
  end if;
  -- Check the result.
  if result is not null and _oversized_results(array[job_id], array[result]) <> '{}' then
    raise exception 'result is too large: % bytes', octet_length(result::text)
      using errcode = 'JQ007',
        detail = format('job %s', job_id),
        hint = 'The limit is the queue''s max_payload. Store large results elsewhere.';
  end if;

  -- Delete the job if its lease is valid. Returning the whole row reads the payload, so only a job
  -- with history, a dedup key, jobs waiting for its slot, or links does that. Links that this
  -- transaction has added set `linked` only at commit, so until then any job may have one.
  delete from job j
  where j.id = ack.job_id and j.token = ack.token and j.lease_until > _now()
  returning j.parent_id, case
    when num_nonnulls(j.keep_done, j.dedup_key, j.awaited, j.linked) > 0
      or _has_pending_link_flags()
    then array[j] end
  into parent, ended;
  if not found then
    -- A null argument matches no row, so a successful ack need not test for one.
    if job_id is null or token is null then
      raise exception 'job_id and token must not be null' using errcode = '22023';
    end if;
    return _lost_or_gone(job_id);
  end if;

  -- Finish the job. A plain job takes neither branch.
  if ended is not null then
    acked := ended[1];
    if num_nonnulls(parent, acked.dedup_key, acked.awaited, acked.linked) > 0
      or _has_pending_link_flags()
    then
      perform _finish_jobs(ended, 'acked', array[job_id], array[result]);
    else
      -- The job needs only its history. A volatile argument would prevent inlining _history_row.
      clock := _now();
      insert into done_job select * from _history_row(acked, 'acked', result, clock);
    end if;
  elsif parent is not null then
    -- An otherwise plain child only reports to its parent.
    perform _record_link_outcome(array[job_id], 'acked', array[result]);
  end if;
  return 'acked';
end
$$;

comment on function ack(bigint,bigint,jsonb) is $comment$
Completes a job.

Returns one of these outcomes. A stale lease is not an error, so check the result.

* `acked`: the job is complete.
* `lost`: the lease has expired or the job was claimed again. Nothing changes.
* `gone`: the job is no longer live.

Above READ COMMITTED, the call fails if another session has renewed the lease since the transaction
took its snapshot. Choose a `visibility_timeout` that needs no `heartbeat` during the transaction.

Arguments:
  job_id: The id of the job.
  token: The token of the lease, as `claim` returned it.
  result: Any JSON value of up to the queue's `max_payload` bytes. It is stored if the job is kept
    in history or has a parent.

Errors: 22023, JQ007; 40001 above READ COMMITTED if a concurrent transaction changed the job.

Example:
  select pgq_sql.ack(job_id => 1, token => 1, result => '{"sent": true}');
  -- acked
$comment$;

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
  if _is_open_to_public() then
    perform _check_caller('ack_and_keep');
  end if;
  perform _set_keep_done(array[job_id], array[token], array[keep_done], null);
  return ack(job_id, token, result);
end
$$;

comment on function ack_and_keep(bigint,bigint,interval,jsonb) is $comment$
Completes a job as `ack` does, and chooses how long it is kept in `done_jobs`.

Returns the outcome as in `ack`.

Arguments:
  job_id: The id of the job.
  token: The token of the lease, as `claim` returned it.
  keep_done: How long to keep the job, regardless of the setting of the job or its queue. Zero
    deletes the job without history, and null uses that setting.
  result: Any JSON value, as in `ack`.

Errors: 22023, JQ007; 40001 as in `ack`.

Example:
  select pgq_sql.ack_and_keep(job_id => 1, token => 1, keep_done => '30 days');
  -- acked
$comment$;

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
  may_have_new_links constant boolean := _has_pending_link_flags();
  too_large bigint[];
  removed record;
  deleted bigint[];
  ended job[];
  items loose_end[];
  children bigint[];
begin
  if _is_open_to_public() then
    perform _check_caller('ack_many');
  end if;
  -- Check. The inlined test is cheap, and _check_settle_arrays raises the specific error.
  if results is not null or not _is_valid_batch(job_ids, tokens) then
    perform _check_settle_arrays(job_ids, tokens, array[_array_bounds(results)], '{results}');
    if cardinality(results) > _slice_size() then
      return query select * from _ack_in_slices(job_ids, tokens, results);
      return;
    end if;
  end if;

  -- Sort by id, so that width_bucket, a binary search, finds the token and result of a job.
  if cardinality(job_ids) > 1 and not _is_ascending(job_ids) then
    select array_agg(s.id), array_agg(s.token),
      array_agg(s.result) filter (where results is not null)
    into ids, sorted_tokens, sorted_results
    from (
      select unnest(job_ids) as id, unnest(tokens) as token, unnest(results) as result
      order by 1, 2
    ) s;
  end if;

  -- Exclude the jobs whose result is too large. A null token matches no row.
  if sorted_results is not null then
    too_large := _oversized_results(ids, sorted_results);
    sorted_tokens := array(
      select case when u.id <> all (too_large) then u.token end
      from unnest(ids, sorted_tokens) with ordinality u (id, token, idx) order by u.idx);
  end if;

  -- Delete the jobs with a valid lease. Locking them first would write another WAL record for each,
  -- and a DELETE for each kind of job would lock out of id order and deadlock with heartbeats.
  -- The loop is faster for a small batch than aggregates, which are slow to initialize.
  for removed in
    delete from job j
    where j.id = any (ids)
      -- Without the subquery, width_bucket would copy the array for each row.
      and sorted_tokens[width_bucket(j.id, (select ids))] = j.token
      and j.lease_until > _now()
    returning j.id, j.parent_id,
      -- Returning the whole row reads the payload. Only history and links need it.
      case when num_nonnulls(j.keep_done, j.linked) > 0 or may_have_new_links then j end as whole,
      _cleanup_item(j.id, j.lane_id, j.dedup_key, j.group_key, j.awaited) as item
  loop
    deleted := deleted || removed.id;
    -- A plain job needs nothing more.
    continue when num_nonnulls(removed.whole, removed.item, removed.parent_id) = 0;
    -- IS NOT NULL would be false for a row with any null column.
    if removed.whole is distinct from null then
      ended := ended || removed.whole;
    else
      if removed.item is distinct from null then
        items := items || removed.item;
      end if;
      if removed.parent_id is not null then
        children := children || removed.id;
      end if;
    end if;
  end loop;

  -- Finish the jobs that have only a key, a slot or a parent, and then those with history or links.
  if items is not null or children is not null then
    perform _clean_up_acks(items, children, ids, sorted_results);
  end if;
  if ended is not null then
    perform _finish_jobs(ended, 'acked', ids, sorted_results);
  end if;

  -- Report the outcomes in input order.
  if cardinality(deleted) = cardinality(job_ids) then
    return query select generate_series(1, cardinality(job_ids)::bigint), unnest(job_ids), 'acked';
  else
    return query
    select * from _ack_remaining(job_ids, tokens, results, ids, sorted_tokens, deleted, too_large);
  end if;
end
$$;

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

create or replace function dead_letter(job_id bigint, token bigint, error text default 'failed')
returns text
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  if _is_open_to_public() then
    perform _check_caller('dead_letter');
  end if;
  return (select d.outcome from dead_letter_many(array[job_id], array[token], array[error]) d);
end
$$;

comment on function dead_letter(bigint,bigint,text) is $comment$
Fails a job permanently, regardless of its remaining attempts.

The job moves to `dead_jobs`, or to its queue's dead-letter queue, with the reason `failed`. Returns
`dead`, or `lost` or `gone` as in `ack`. A job that has a successor (see `enqueue`) is cancelled
instead, and the function returns `cancelled`.

A dead letter has priority 0 and the settings of the dead-letter queue. Its payload has the keys
`schema` (`pgq_sql.dead-letter.v1`), `queue`, `job_id`, `attempt`, `payload`, `headers`,
`group_key`, `reason`, `error` and `dead_at`. The keys `options` and `restore_data` hold the job's
settings. A job that is too large or too deeply nested for this payload goes to `dead_jobs`.

Arguments:
  job_id: The id of the job.
  token: The token of the lease, as `claim` returned it.
  error: The error text, of which the first 8192 characters are stored. Null means `failed`.

Errors: 22023.

Example:
  select pgq_sql.dead_letter(job_id => 1, token => 1, error => 'no such address');
  -- dead
$comment$;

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
  failed bigint[];
  last_errors text[];
  has_keys boolean;
  cancelled bigint[];
  dead bigint[];
begin
  if _is_open_to_public() then
    perform _check_caller('dead_letter_many');
  end if;
  -- Check and sort the batch.
  perform _check_settle_arrays(job_ids, tokens, array[_array_bounds(errors)], '{errors}');
  batch := _sort_batch(job_ids);

  -- A batch that is large or repeats an id is settled in slices. They follow the input order, so
  -- all jobs are first locked in id order.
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

  -- Lock the jobs that have a valid lease.
  select coalesce(array_agg(x.id order by x.id), '{}'), array_agg(x.error order by x.id),
    bool_or(x.dedup_key is not null)
  into failed, last_errors, has_keys
  from (
    select j.id, j.dedup_key,
      coalesce(errors[_input_index(j.id, batch.ids, batch.indexes)], 'failed') as error
    from job j
    where j.id = any (batch.ids)
      and j.token = tokens[_input_index(j.id, batch.ids, batch.indexes)]
      and j.lease_until > clock
    order by j.id
    for update of j
  ) x;

  -- Record the errors while the jobs still have their rows, and then dead-letter the jobs.
  perform _record_errors(failed, last_errors);
  dead := failed;
  if has_keys then
    cancelled := _cancel_superseded(failed, last_errors);
    dead := coalesce(_without_ids(failed, cancelled), '{}');
    last_errors := array(
      select last_errors[width_bucket(u.id, failed)] from unnest(dead) u (id) order by u.id);
  end if;
  perform _dead_letter_jobs(dead, 'failed', last_errors);

  -- Report the outcomes in input order.
  return query
  select u.ordinal, u.job_id,
    case
      when _is_in_sorted(u.job_id, dead) then 'dead'
      when u.job_id = any (cancelled) then 'cancelled'
      else _lost_or_gone(u.job_id)
    end
  from unnest(job_ids) with ordinality u(job_id, ordinal);
end
$$;

comment on function dead_letter_many(bigint[],bigint[],text[]) is $comment$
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
  if _is_open_to_public() then
    perform _check_caller('heartbeat');
  end if;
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

comment on function heartbeat(bigint,bigint,interval,jsonb) is $comment$
Renews a lease, and optionally records the job's progress.

`outcome` is `extended`, or `lost` or `gone` as in `ack`. An expired lease cannot be renewed.
`lease_until` is null unless the lease was extended, and `observed_at` is the database time.

Arguments:
  job_id: The id of the job.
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
  if _is_open_to_public() then
    perform _check_caller('heartbeat_many');
  end if;
  perform _check_settle_arrays(
    job_ids, tokens, array[_array_bounds(extends), _array_bounds(progresses)],
    '{extends,progresses}');
  perform _check_lease('extend', e) from unnest(extends) e;
  too_large := array(
    select u.id from unnest(job_ids, progresses) u (id, progress)
    where octet_length(u.progress::text) > 65536);
  batch := _sort_batch(job_ids);
  -- A batch that is large or repeats an id is settled in slices. They follow the input order, so
  -- all jobs are first locked in id order.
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
          _fixed_interval(extends[_input_index(j.id, batch.ids, batch.indexes)]),
          j.visibility_timeout,
          (select q.visibility_timeout from queue q where q.version = j.settings)),
        (select r.deadline from run_limit r where r.job_id = j.id and r.token = j.token)),
      progress = coalesce(
        progresses[_input_index(j.id, batch.ids, batch.indexes)], j.progress)
    where j.id = any (batch.ids)
      and j.token = tokens[_input_index(j.id, batch.ids, batch.indexes)]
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
    case when _is_in_sorted(u.job_id, done) then 'extended'
      when u.job_id = any (too_large) then 'progress too large'
      else _lost_or_gone(u.job_id) end,
    case when _is_in_sorted(u.job_id, done)
      then deadlines[width_bucket(u.job_id, done)] end,
    clock
  from unnest(job_ids) with ordinality u(job_id, ordinal);
end
$$;

comment on function heartbeat_many(bigint[],bigint[],interval[],jsonb[]) is $comment$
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

create or replace function release(job_id bigint, token bigint, delay interval default null)
returns text
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  if _is_open_to_public() then
    perform _check_caller('release');
  end if;
  return (select r.outcome from release_many(array[job_id], array[token], array[delay]) r);
end
$$;

comment on function release(bigint,bigint,interval) is $comment$
Puts a job back in its queue without using an attempt.

Use it at shutdown or to snooze a job. Returns `released`, or `lost` or `gone` as in `ack`. A job
that has a successor (see `enqueue`) is cancelled instead, and the function returns `cancelled`.

Arguments:
  job_id: The id of the job.
  token: The token of the lease, as `claim` returned it.
  delay: How long from now the job is due. Null means at once.

Errors: 22023.

Example:
  select pgq_sql.release(job_id => 1, token => 1, delay => '10 minutes');
  -- released
$comment$;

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
  has_keys boolean;
  cancelled bigint[];
begin
  if _is_open_to_public() then
    perform _check_caller('release_many');
  end if;
  perform _check_settle_arrays(job_ids, tokens, array[_array_bounds(delays)], '{delays}');
  perform _check_duration('delay', d) from unnest(delays) d;
  batch := _sort_batch(job_ids);
  -- A batch that is large or repeats an id is settled in slices. They follow the input order, so
  -- all jobs are first locked in id order.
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
        + coalesce(_fixed_interval(delays[_input_index(j.id, batch.ids, batch.indexes)]), '0'),
      attempt = j.attempt - 1,
      lease_until = null,
      -- A job in a group keeps its position and its slot.
      resume_at = case when j.group_key is not null then coalesce(j.resume_at, j.run_at) end,
      turn = case
        when j.turn is not null then _turn_holds_slot()
        -- A parent that a wait woke early has children = 0. If its children have ended since, the
        -- next claim must evaluate it again, so that its handler learns of them.
        when j.children = 0 and _has_outlasted_children(j.id) then _turn_queued() end,
      children = case when j.children = 0 and _has_outlasted_children(j.id) then null
        else j.children end,
      worker = null
    where j.id = any (batch.ids)
      and j.token = tokens[_input_index(j.id, batch.ids, batch.indexes)]
      and j.lease_until > clock
    returning j.id, j.dedup_key
  )
  select coalesce(array_agg(u.id order by u.id), '{}'), bool_or(u.dedup_key is not null)
  into done, has_keys
  from updated u;
  if has_keys then
    cancelled := _cancel_superseded(done, null);
  end if;
  perform _notify_job_queues(done);

  return query
  select u.ordinal, u.job_id,
    case
      when u.job_id = any (cancelled) then 'cancelled'
      when _is_in_sorted(u.job_id, done) then 'released'
      else _lost_or_gone(u.job_id)
    end
  from unnest(job_ids) with ordinality u(job_id, ordinal);
end
$$;

comment on function release_many(bigint[],bigint[],interval[]) is $comment$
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
  if _is_open_to_public() then
    perform _check_caller('require_lease');
  end if;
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

comment on function require_lease(bigint,bigint) is $comment$
Raises an error unless a lease is valid, and protects the job until the transaction ends.

Other transactions cannot claim or delete the job meanwhile. To commit your own writes together with
the ack, call this function, write, and then call `ack`. The lease can still expire before the ack,
so check its outcome.

Arguments:
  job_id: The id of the job.
  token: The token of the lease, as `claim` returned it.

Errors: JQ002 (the lease has expired or the job was claimed again), JQ003 (the job is no longer
live), 22023.

Example:
  select pgq_sql.require_lease(job_id => 1, token => 1);
  select pgq_sql.ack(job_id => 1, token => 1);
  -- acked
$comment$;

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
  if _is_open_to_public() then
    perform _check_caller('retry');
  end if;
  return (
    select r.outcome
    from retry_many(array[job_id], array[token], array[error], array[delay]) r
  );
end
$$;

comment on function retry(bigint,bigint,text,interval) is $comment$
Schedules another attempt of a failed job.

Returns `retried`, or `lost` or `gone` as in `ack`. If no attempt is left, the job is dead-lettered
with the reason `max attempts exceeded`, and the function returns `dead`. A job that has a successor
(see `enqueue`) is cancelled instead, and the function returns `cancelled`.

Arguments:
  job_id: The id of the job.
  token: The token of the lease, as `claim` returned it.
  error: The error text, of which the first 8192 characters are stored. Null keeps the job's last
    error.
  delay: How long from now the next attempt is due. Null selects the job's backoff.

Errors: 22023.

Example:
  select pgq_sql.retry(job_id => 1, token => 1, error => 'connection refused');
  -- retried
$comment$;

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
  failed record;
  retried bigint[];
begin
  if _is_open_to_public() then
    perform _check_caller('retry_many');
  end if;
  -- Check and sort the batch.
  perform _check_settle_arrays(
    job_ids, tokens, array[_array_bounds(errors), _array_bounds(delays)], '{errors,delays}');
  perform _check_duration('delay', d) from unnest(delays) d;
  batch := _sort_batch(job_ids);

  -- A batch that is large or repeats an id is settled in slices. They follow the input order, so
  -- all jobs are first locked in id order.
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

  -- Lock all jobs, record their errors, and end those that get no further attempt. If the next
  -- stage locked its own jobs, it could deadlock with heartbeat_many.
  failed := _fail_attempts(batch.ids, batch.indexes, tokens, errors, clock);

  -- Schedule the jobs that remain, and notify idle consumers.
  retried := _schedule_retries(batch.ids, batch.indexes, tokens, errors, delays, clock);
  perform _notify_job_queues(retried);

  -- Report the outcomes in input order.
  return query
  select u.ordinal, u.job_id,
    case
      when _is_in_sorted(u.job_id, retried) then 'retried'
      when u.job_id = any (failed.dead) then 'dead'
      when u.job_id = any (failed.cancelled) then 'cancelled'
      else _lost_or_gone(u.job_id)
    end
  from unnest(job_ids) with ordinality u(job_id, ordinal);
end
$$;

comment on function retry_many(bigint[],bigint[],text[],interval[]) is $comment$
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
  case when not exists (
    select from declared_schedule d
    where d.schedule = s.name and d.changed_at = s.changed_at and d.dormant_since is not null)
  then nullif(s.tick_at, 'infinity') end as next_run_at,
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

comment on column schedules.next_run_at is 'Next tick; null while paused or dormant.';

comment on column schedules.last_run_at is 'Latest tick that enqueued a job.';

comment on column schedules.last_job_id is 'Job enqueued at last_run_at.';

comment on column schedules.last_skip_at is
  'Latest tick skipped because of overlap, the dedup key or the queue''s policy.';

comment on column schedules.last_error is
  'Error of the pending tick, which is retried every minute; null if none.';

comment on column schedules.changed_at is 'When the schedule was created or last changed.';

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

comment on function _check_times(text,interval,text) is 'Private: validates the cron expression, interval and time zone of a schedule.';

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
  new_job_id bigint;
  enqueued bigint := 0::bigint;
begin
  -- tick_at stays, because _revive_schedule decides whether the ticks are skipped.
  if exists (
    select from declared_schedule d
    where d.schedule = due.name and d.changed_at = due.changed_at and d.dormant_since is not null)
  then
    update schedule s set due_at = 'infinity', last_error = null where s.name = due.name;
    return enqueued;
  end if;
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
      blocked := result.outcome = 'existing';
      new_job_id := result.job_id;
    end if;
    if blocked then
      due.last_skip_at := tick;
    else
      due.last_run_at := tick;
      due.last_job_id := new_job_id;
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

comment on function _fire_schedule(schedule,timestamp with time zone,integer) is 'Private: enqueues up to n jobs for the due ticks of a schedule, and returns the count.';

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
  where (s.last_error is not null and not _is_paused_by_import(s) or target.is_missing)
    and not exists (select from dormant_schedules d where d.name = s.name);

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
    format('This is expected while workers of the earlier release run. If it remains and was '
      'removed on purpose, run: select %I.unschedule(%L);', current_schema(), s.name)
  from schedule s
  -- Equal times mean that no direct call of schedule has changed it since its declaration.
  join schedule_owner o on o.schedule = s.name and o.changed_at = s.changed_at
  where o.state = 'undeclared'
    and not exists (select from dormant_schedules d where d.name = s.name);

  return query
  select 'info', 'dormant schedule', format('schedule "%s"', d.name),
    format('no worker has declared it since %s, so it enqueues no jobs', d.dormant_since),
    format('Start a worker that declares it, if it should run. Otherwise a sweep deletes it after '
      '30 days. To delete it now, run: select %I.unschedule(%L);', current_schema(), d.name)
  from dormant_schedules d;

  return query
  select 'warning', 'conflicting schedule', format('schedule "%s"', e.key),
    format('live workers have declared it in %s ways for an hour', count(distinct e.value)),
    'Only one definition is in force. Give each service''s schedule its own name, or finish the '
      'rollout. Keep the payload constant.'
  from schedule_report r
  cross join lateral jsonb_each_text(r.schedules) e
  where r.silent_at > clock and isfinite(r.silent_at)
    and r.first_seen_at <= clock - _rollout_period()
  group by e.key
  having count(distinct e.value) > 1;

  -- Only a starting worker declares, so a definition outlasts the last worker that has it.
  return query
  select 'warning', 'conflicting schedule', format('schedule "%s"', s.name),
    'the live workers that declare it have another definition than the one in force',
    'Start one of them with --force-schedules, or call declare_schedules with force => true. '
      'Keep the payload constant.'
  from schedule s
  join schedule_owner o on o.schedule = s.name and o.changed_at = s.changed_at
  join declared_schedule d on d.schedule = s.name
  join schedule_report r on r.schedules <question mark> s.name
  where r.silent_at > clock and isfinite(r.silent_at)
  group by s.name, o.digest, d
  -- The previous query reports workers that differ from each other.
  having count(distinct r.schedules ->> s.name) = 1
    and min(r.schedules ->> s.name) <> encode(o.digest, 'base64')
    and min(r.first_seen_at) <= clock - _rollout_period()
    and not exists (select from _unreported_declarers(d) u where u.silent_at > clock);

  return query
  select 'warning', 'overwritten schedule', format('schedule "%s"', s.name),
    format('application "%s" %s it, and a direct call of schedule %s it at %s', o.application,
      case o.state when 'pruned' then 'pruned' else 'declared' end,
      case o.state when 'pruned' then 'created' else 'changed' end, s.changed_at),
    case o.state
      -- Deleting a declared schedule would stop its ticks until the next declaration.
      when 'declared' then 'To restore the declared schedule, restart a worker or call '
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
  perform _check_period('every', every);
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

comment on function next_runs(text,interval,text,integer,timestamp with time zone) is $comment$
Returns the next times at which a schedule would run, or no rows if it never would.

Pass either `cron` or `every`.

A cron expression has five fields: minute, hour, day of month, month and day of week. They accept
lists, ranges, steps and names. If both day fields are restricted, either may match.

The day of month also accepts `L` (the last day) and `LW` (the last from Monday to Friday). The day
of week also accepts `fri#2` (the second Friday) and `friL` (the last). Both accept `<question mark>` for `*`.

If either day field starts with `*`, both must match. Sunday is 0 or 7. A time zone that is also an
abbreviation means the zone, so `CET` has summer time.

At a daylight saving change, the ticks of a skipped hour run once after it, unless the schedule runs
every hour. In a repeated hour, a fixed time such as `30 2 * * *` runs once. A schedule that runs
every hour, or throughout that hour, runs both times.

Arguments:
  cron: A cron expression, or `@hourly`, `@daily`, `@weekly`, `@monthly` or `@yearly`.
  every: An interval of at least 1 s, counted from 1970-01-01 UTC. It cannot have months or years.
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
  where s.name = target.name and (not s.paused or _is_paused_by_import(s));
  return found;
end
$$;

comment on function pause_schedule(text) is $comment$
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
  update schedule s set paused = false, tick_at = tick, due_at = tick, last_error = null
  where s.name = target.name;
  return true;
end
$$;

comment on function resume_schedule(text) is $comment$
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

  -- Even an identical call exempts a declared schedule from dormancy, until it is declared again.
  perform _revive_schedule(name);
  delete from declared_schedule d where d.schedule = name collate "C";

  select * into before from schedule s where s.name = schedule.name collate "C";
  if before.every is distinct from _fixed_interval(every) then
    perform _check_period('every', every);
  elsif _has_months(every) then
    -- Earlier releases accepted months. An error would fail every deployment that repeats the call.
    raise warning 'schedule "%" keeps a fixed interval that does not follow the calendar', name
      using errcode = '01JQ1', hint = 'Replace every with cron => ''@monthly'' or ''@yearly''.';
  end if;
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
    and not _is_paused_by_import(before)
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
    updated.paused := coalesce(before.paused, false) and not _is_paused_by_import(before);
    updated.last_run_at := before.last_run_at;
    updated.last_job_id := before.last_job_id;
    updated.last_skip_at := before.last_skip_at;
    updated.tick_at := case
      when _is_paused_by_import(before) then _tick_after_change(before, updated, clock)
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
omitted arguments return to their defaults, and a pause is kept, except that of `import_jobs`.

The arguments from `priority` on apply to each job, as in `enqueue`. From `max_attempts` to
`retry_jitter`, null means the queue's setting.

A schedule is *frequent* at a tick if the next tick is less than an hour later, and `misfire` is not
`all`. That tick's job has at most 5 attempts, unless the schedule sets `max_attempts` or
`retry_for`. If the queue keeps dead jobs forever, the job's `keep_dead` defaults to 14 days.

Claims on the queue and `sweep` fire the schedule. Ticks during a pause are not missed ticks. A tick
whose enqueue fails is retried every minute, and the view `schedules` shows `last_error`.

Arguments:
  name: The name of the schedule, 1 to 200 bytes.
  queue: The queue that receives the jobs.
  cron: A cron expression, as in `next_runs`.
  every: An interval of at least 1 s, counted from 1970-01-01 UTC. It cannot have months or years;
    use `cron` for those. A call that repeats the stored interval in months only warns.
  payload: The payload of each job, any JSON value.
  timezone: The time zone of `cron`, as in `next_runs`. Null means UTC.
  misfire: Which missed ticks run: the latest (`one`), each (`all`) or none (`skip`). Null means
    `one`.
  misfire_window: A tick that is overdue by more than this is dropped. At least 1 s. Null means 2
    min with `skip`, and otherwise no limit.
  overlap: `allow`, or `skip` to omit a tick while the previous job is unfinished. Null means
    `allow`.
  priority: -32768 to 32767. Higher runs first. Null means 0.
  max_attempts: As in `enqueue`.
  visibility_timeout: As in `enqueue`.
  expires_in: As in `enqueue`.
  retry_backoff: As in `enqueue`.
  retry_factor: As in `enqueue`.
  retry_delay: As in `enqueue`.
  retry_max_delay: As in `enqueue`.
  retry_jitter: As in `enqueue`.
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
  perform _check_not_null('name', name);
  delete from declared_schedule d where d.schedule = unschedule.name collate "C";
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

comment on function unschedule(text) is $comment$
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
  if _is_open_to_public() then
    perform _check_caller('publish');
  end if;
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
  priority: As in `enqueue`.
  delay: As in `enqueue`.
  run_at: As in `enqueue`.
  group_key: The group of the jobs. A queue with a policy ignores it.
  headers: A JSON object. The topic is added under the key `topic`, unless that key is present.
  dedup_key: Identifies duplicates, separately in each queue.
  dedup_mode: `ignore`, `replace` or `debounce`. A `singleton` queue ignores this argument and the
    next two.
  dedup_for: As in `enqueue`.
  dedup_max_wait: As in `enqueue`.
  expires_in: How long after their run time the jobs expire. Null selects each queue's setting.
  strict: If no queue matches, true raises JQ004 and false returns 0. It must not be null.
  options: The options of `enqueue`.

Errors: as `enqueue`, JQ004, 22023.

Example:
  select pgq_sql.subscribe(pattern => 'orders.#', queue => 'emails');
  select pgq_sql.publish(topic => 'orders.eu.paid', payload => '{"order": 7}');
  -- 1
$comment$;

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
  perform _check_bulk_caller() where dead_ids is null;
  with removed as (
    delete from dead_job d where d.id = any (ids) returning d.queue_id, d.group_key, d.blocks
  )
  select array_agg(_slot_item(r.queue_id, r.group_key))
  into items
  from removed r
  where r.blocks;
  perform _unpark_group_jobs(items);
  perform _delete_side_rows(ids);
  perform _review_dependents(ids);
  return cardinality(ids)::bigint;
end
$$;

comment on function discard_dead(bigint[],text,integer) is $comment$
Permanently deletes dead jobs.

Pass exactly one of `dead_ids` and `queue`. The call is atomic. Returns the number deleted.

The jobs that `on_dead` has cancelled because of them are deleted too, unless another dead job or
their `keep_done` keeps them.

A role with `control` but not `admin` must pass `dead_ids`.

Arguments:
  dead_ids: The jobs to delete. Each must be dead.
  queue: The queue whose dead jobs to delete, oldest first.
  n: The maximum number of jobs of `queue`, at least 0. Null means all. Not allowed with `dead_ids`.

Errors: JQ001, JQ003, 22023.

Example:
  select pgq_sql.discard_dead(dead_ids => array[3]);
  -- 1
$comment$;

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
  returning_jobs bigint[];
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
  returning_jobs := _member_jobs(ids);
  return query
  with letters as materialized (select * from _redrive_jobs(ids, dry_run))
  select u.ordinal, coalesce(l.job_id, u.id), 'redriven'
  from unnest(ids) with ordinality u (id, ordinal)
  full join letters l on l.letter_id = u.id
  order by u.ordinal;
  perform _restore_dependents(returning_jobs) where not dry_run;
end
$$;

comment on function redrive(bigint[],text,integer,boolean) is $comment$
Returns dead jobs to their queues.

Pass exactly one of `dead_ids` and `queue`. Each job keeps its id, restarts its attempts, increments
`redrives` and loses its dedup key. The other dead members of its tree are redriven with it, also
from dead-letter queues. A job that died with its parent before its run time keeps that time.
The call is atomic.

The jobs that `on_dead` has cancelled because of these deaths are restored, also indirectly, and
wait again. The call restores about 1,000, and maintenance restores the others. They have no rows in
the result. The call warns of those that cannot return, for example because their dedup key is held.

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
  returning_jobs bigint[];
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
  returning_jobs := _member_jobs(members);
  return query
  select row_number() over (order by s.place, r.letter_id), r.letter_id, r.queue,
    case when not dry_run then r.job_id end
  from _redrive_jobs(members, dry_run) r
  left join unnest(selected) with ordinality s (id, place) on s.id = r.letter_id
  where r.letter_id is not null
  order by 1;
  perform _restore_dependents(returning_jobs) where not dry_run;
end
$$;

comment on function redrive_queue(text,integer,boolean) is $comment$
Replays the ready dead letters of a dead-letter queue.

Each job returns as after `redrive`, with its settings, steps and signals, and together with the
other dead members of its tree. It also gets the signals that were sent to the dead letter, and goes
to the end of its group. A job whose parent has ended continues without one. The other members of a
tree stay if they are claimed or suspended, or if their queue cannot accept them. The jobs that
`on_dead` has cancelled are restored as in `redrive`.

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
  if options['max_crashes'] not in ('null', to_jsonb(unlimited())) and not _is_number_between(
    options['max_crashes'], _crashes_until_isolated() + 1, 1e6, whole => true)
  then
    raise exception 'max_crashes is % but must be an integer from % to 1000000, or unlimited()',
      left(options['max_crashes']::text, 50), _crashes_until_isolated() + 1
      using errcode = '22023', hint = format(
        'A healthy job can share %s crashes with the job that causes them.',
        _crashes_until_isolated());
  end if;
end
$$;

comment on function _check_queue_options(jsonb) is 'Private: validates `options` of create_queue and alter_queue.';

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
  -- A job stored or exported by release 0003 can have the run time of a wait.
  restored.run_at := _due_before_wait(restored.id, restored.run_at);
  restored := _reenter_job(
    restored, 'restore', _register_producer(restored.lane_id), settings.expires_in);
  perform _reset_side_rows(array[ended.id], options => false);
  delete from retry_state s where s.job_id = ended.id;
  perform _add_lane(restored.lane_id, restored.group_key is not null, has_links and suspended);
  -- A job that was cancelled under release 0001 has no restore_data, even after an import.
  if ended.restore_data is null then
    restored.keep_done := settings.keep_done;
  end if;
  -- A redrive changes these links before it looks for held jobs, so it cannot miss this one.
  perform from link l where l.job_id = ended.id and l.outcome <> 'acked' for share;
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

create or replace function _queue_option_names()
returns text[]
language sql
immutable
return array(
  select o.name from _known_options() o
  where 'queues' = any (o.applies_to) and o.name <> 'retry_for');

comment on function _queue_option_names() is 'Private: returns the keys that `options` of create_queue and alter_queue may have.';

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
  ids := array(
    select x.id
    from job x
    where x.lane_id between _first_lane(_remove_jobs.queue_id) and _last_lane(_remove_jobs.queue_id)
      and x.lane_id > 0
      and (running or x.lease_until is null or x.lease_until <= clock)
    order by case when x.turn = _turn_parked_dependency() then -x.id end nulls first, x.id
    for update);
  perform _notify_running(ids) where running;
  with removed as (
    delete from job j
    where j.id = any (ids)
    returning j.id, j.linked,
      _cleanup_item(j.id, j.lane_id, j.dedup_key, j.group_key, j.awaited) as item
  )
  select array_agg(r.id order by r.id), array_agg(r.id) filter (where r.linked),
    array_agg(r.item) filter (where (r.item).job_id > 0)
  into ids, linked, items
  from removed r;
  perform _clean_up_jobs('cancelled', items, linked, ids);
  -- An import can now restore these jobs.
  delete from imported_job i where i.job_id = any (ids);
  return coalesce(cardinality(ids), 0)::bigint;
end
$$;

comment on function _remove_jobs(bigint,boolean) is 'Private: deletes the jobs of a queue without history, and returns the count. Running jobs are deleted only if `running` is true.';

create or replace function _reset_queue_settings(settings queue, reset text[])
returns queue
language plpgsql
stable
set search_path from current
as $$
declare
  defaults constant jsonb := '{
    "max_attempts": 25,
    "visibility_timeout": "30 s",
    "retry_backoff": "exponential",
    "retry_factor": 2,
    "retry_delay": "500 ms",
    "retry_max_delay": "3 hours",
    "retry_jitter": "[0.8,1.2]",
    "expires_in": null,
    "keep_done": "48 hours",
    "keep_dead": "9007199254740 ms",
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
  unknown text collate "default";
begin
  select r into unknown
  from unnest(reset) r
  where r is null or not (defaults <question mark> r or r = 'retry_for' or r = any (_queue_option_names()))
  limit 1;
  if found then
    raise exception 'no such setting'
      using errcode = '22023',
        detail = format('reset names "%s"', left(unknown, 200)),
        hint = concat_ws(' ', _setting_hint(unknown), 'Use the names of alter_queue''s arguments.');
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

comment on function _reset_queue_settings(queue,text[]) is 'Private: restores the named settings to their defaults. Null settings stand for a new queue, which gets all defaults.';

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
  if options['max_crashes'] = to_jsonb(unlimited()) then
    options['max_crashes'] := 'null';
  elsif coalesce(options['max_crashes'] = 'null', 'max_crashes' = any (reset)) then
    options['max_crashes'] := '6';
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

comment on function _set_queue_options(bigint,jsonb,text[]) is 'Private: stores validated queue options, and returns whether any changed.';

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
  options_changed := _set_queue_options(before.id, options, reset);
  if options_changed and sets_group_rate then
    perform _wake_groups(before, null);
  end if;
  if updated is not distinct from before then
    return options_changed;
  end if;
  update queue q set current = false where q.version = before.version;
  updated.version := nextval(pg_get_serial_sequence('queue', 'version'));
  updated.created_at := _now();
  insert into queue overriding system value values (updated.*);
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
  max_attempts: As in `create_queue`.
  visibility_timeout: As in `create_queue`.
  retry_backoff: As in `create_queue`.
  retry_factor: As in `create_queue`.
  retry_delay: As in `create_queue`.
  retry_max_delay: As in `create_queue`.
  retry_jitter: As in `create_queue`.
  expires_in: As in `create_queue`.
  keep_done: As in `create_queue`.
  keep_dead: As in `create_queue`.
  dead_letter_queue: The queue that receives the dead jobs. Its own dead letters must not lead back
    to this queue.
  policy: As in `create_queue`.
  max_running: As in `create_queue`.
  rate_limit: As in `create_queue`.
  rate_interval: As in `create_queue`.
  group_limit: As in `create_queue`.
  dead_group: As in `create_queue`.
  notify: As in `create_queue`.
  max_payload: As in `create_queue`.
  reset: The names of settings and options to restore to their defaults.
    `retry_for` stands for `max_attempts` and the five retry settings.
  options: A JSON object with the options of `create_queue` to change. A JSON null restores an
    option's default.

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
  insert into lane (id) values (_lane_id(created.id));
  perform _set_queue_options(created.id, options, reset => _queue_option_names());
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
    25. With the default delays, a failing job is then retried for more than a day.
  visibility_timeout: The duration of a lease, at least 1 ms. Null means 30 s.
  retry_backoff: How retry delays grow: `fixed`, `linear` or `exponential`. Null means
    `exponential`.
  retry_factor: The growth factor of exponential backoff, 1 to 1000. Null means 2.
  retry_delay: The delay before the first retry. Null means 500 ms.
  retry_max_delay: The delay at which the backoff stops growing, before jitter. Null means 3 hours.
    It does not shorten a `retry_delay` that was given for the queue or a job.
  retry_jitter: The range of a random factor on each retry delay, within `[0,10]`. Null means
    `[0.8,1.2]`.
  expires_in: How long after its run time an unfinished job expires. Null means never.
  keep_done: How long done and cancelled jobs are kept. 0 keeps none. Null means 2 days.
  keep_dead: How long dead jobs are kept. Null means forever. Under that value, a job that has
    expired is still deleted after 14 days, with the descendants that died with it.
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
  max_crashes: A job is dead when it has crashed this many times in a row, even if it has attempts
    left. 4 to 1000000 or `unlimited()`. The default is 6. It also applies to existing jobs, but not
    to those of an outbox. A crash is an expired lease, or the action `crash` of `settle_and_claim`.
    `announce_stop` and `report_outage` exempt a lease. Any other end of an attempt, such as at
    `max_run_time`, or a redrive, resets the count. A healthy job can crash three times beside a
    faulty one, and twice more for each further one. A queue without a limit has no row for this
    option in `queue_options`.
  max_run_time: The longest duration of an attempt, at least 1 ms. The default is no limit.
  retry_for: How long a failing job is retried, 1 s to 10 years. It chooses `max_attempts` and the
    retry settings that the call does not give, and only those are stored. The delays add up to at
    least this time at the lowest jitter. Unless the given settings prevent it, the first retry
    comes within a minute. Settings that contradict it are an error, and a shorter `expires_in`
    applies with a warning.

Errors: JQ001, JQ005, 22023; 25001 if `dead_letter_queue` is given above READ COMMITTED.

Example:
  select pgq_sql.create_queue('reports', max_attempts => 10, options => '{"max_backlog": 1000}');
  -- t
$comment$;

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
declare
  was_cancelled constant boolean :=
    exists (select from done_job d where d.id = job_id and d.restore_data <question mark> 'cause');
begin
  perform _check_caller('discard_done');
  if not _delete_done_job(job_id) then
    return _live_dead_or_gone(job_id);
  end if;
  perform _delete_side_rows(array[job_id]);
  perform _record_discarded_jobs(array[job_id]);
  perform _review_dependents(array[job_id]) where was_cancelled;
  return 'discarded';
end
$$;

comment on function discard_done(bigint) is $comment$
Permanently deletes a done or cancelled job, with its result and error history.

An open dedup window stays open, and a live parent can still read the result.

Returns `discarded`, or `gone` if the job is not stored. Returns `live` or `dead` and changes
nothing if the job is in that state.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select pgq_sql.discard_done(job_id => 4);
  -- discarded
$comment$;

create or replace function drop_queue(queue text, force boolean default false)
returns bigint
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  target queue;
  dropped bigint;
begin
  perform _check_caller('drop_queue');
  perform _check_not_null('force', force);
  perform _lock_queue_table(linking => true);
  target := _find_queue(queue);
  dropped := _drop_queue(target, force);
  -- This follows the test for live jobs, so that it sees a job that has died in the meantime.
  perform _check_stranded_work(target) where not force;
  return dropped;
end
$$;

comment on function drop_queue(text,boolean) is $comment$
Drops a queue and its subscriptions.

Returns the number of live jobs deleted. Dead and done jobs remain until their retention ends, and
the dead jobs can never be redriven. Its dead letters can be replayed into a new queue of the same
name. A queue cannot be dropped while it is the `dead_letter_queue` of another.

Arguments:
  queue: The name of the queue.
  force: Whether to delete the live jobs, including running ones. If false, the queue must have no
    live or dead jobs, and none that a redrive would restore. No `on_failure` of a schedule or an
    unfinished job may name it.

Errors: JQ001, JQ004, 22023; 25001 above READ COMMITTED.

Example:
  select pgq_sql.drop_queue('emails', force => true);
  -- 2
$comment$;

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
  outcome text;
begin
  perform _check_caller('restore_job');
  select * into ended from done_job d where d.id = job_id and d.keep_until > _now() for update;
  if not found then
    return _live_dead_or_gone(job_id);
  elsif ended.outcome = 'acked' then
    return 'done';
  end if;
  outcome := _restore_cancelled_job(ended);
  if outcome <> 'duplicate' then
    perform _restore_dependents(array[job_id]);
  end if;
  return outcome;
end
$$;

comment on function restore_job(bigint) is $comment$
Returns a cancelled job from `done_jobs` to its queue.

A job is kept there for its `keep_done`, or longer if `on_dead` has cancelled it.

The job has the same id, settings and dedup key, and no attempts used. The function returns
`restored` or `suspended`. A job that `on_dead` has cancelled waits for its children and
dependencies again. It is suspended while one of them is dead or cancelled, and continues when all
have returned. Any other job that had children or unmet dependencies is suspended until `resume`,
and does not wait for them.

The jobs that `on_dead` has cancelled because of this one are restored too, as in `redrive`.

The job keeps a future run time, but not its progress or dedup window. Its expiry restarts, and it
joins the end of its queue and group. Its parent and held dependents wait for it again. To restore a
tree, restore the parent, then its children, and then resume the parent.

The other results change nothing: `duplicate` if another job holds the dedup key or has taken the
external id of the job or an ancestor; `live`, `dead` or `done` if the job is not cancelled;
and `gone` if it is not stored. A job that was cancelled for its successor is always a `duplicate`.

Arguments:
  job_id: The id of the job.

Errors: JQ001 (its queue was dropped), JQ003 (its parent has ended), 22023.

Example:
  select pgq_sql.cancel(job_id => 2);
  select pgq_sql.restore_job(job_id => 2);
  -- restored
$comment$;

create or replace function _filter_sources(filter jsonb)
returns text[]
language sql
immutable
return case
  when filter ->> 'state' is null then '{job,dead_job,done_job}'::text[]
  else
    case when filter -> 'state' <question mark>| '{ready,scheduled,waiting,suspended,running}'
      or filter -> 'state' <question mark>| _substate_names() then array['job'] end
    || case when filter -> 'state' <question mark> 'dead' then array['dead_job'] end
    || case when filter -> 'state' <question mark>| '{done,cancelled}' then array['done_job'] end
end;

comment on function _filter_sources(jsonb) is 'Private: returns the tables that can hold jobs in the states that a filter selects.';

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
  needed_task constant jsonb := filter -> 'needs_task';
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
      j.dedup_key, j.settings, j.attempt, null::timestamptz as ended_at, true as may_run
    from job j
    union all
    select 'dead_job', d.id, d.queue_id, null, true, 'dead',
      d.worker, d.payload, d.headers, d.error, d.group_key, d.enqueued_at, d.parent_id, d.reason,
      null, false, d.dedup_key, d.settings, null, d.dead_at, true
    from dead_job d
    union all
    select 'done_job', d.id, d.queue_id, null, d.keep_until > clock,
      case d.outcome when 'acked' then 'done' else d.outcome end,
      d.worker, d.payload, d.headers, d.last_error, d.group_key, d.enqueued_at, d.parent_id, null,
      null, false, d.dedup_key, d.settings, null, d.done_at,
      -- A redrive restores the jobs that the death has cancelled.
      d.restore_data <question mark> 'cause' and d.keep_until >= _until_cause_ends()
    from done_job d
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
      and (needed_task is null or s.may_run and (needed_task = s.headers -> 'task'
        or needed_task = (
          select h.on_failure #> '{headers,task}' from failure_hook h where h.job_id = s.id)
        -- A dead letter and a job in an outbox have the job that they stand for as their payload.
        or (_is_dead_letter(s.payload)
            or s.headers <question mark> 'queue' and s.payload <question mark>& '{id,payload,options}')
          and needed_task in (
            s.payload #> '{headers,task}', s.payload #> '{options,on_failure,headers,task}')))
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
        -- A pattern without causes selects all causes. The third form is _unambiguous_pattern's.
        select only_pattern in (p.pattern, _without_causes(p.pattern), p.pattern || ': <0 causes>')
          -- A whole message selects one variant of its pattern.
          or only_pattern = _error_message(e.error)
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
  end if;
  return array(select d.id from done_job d where d.payload @> payload_has limit n);
end
$$;

comment on function _search_payload_index(text,jsonb,integer) is 'Private: returns the ids of up to n jobs of one table whose payload contains a value. Returns null unless the user has created a GIN index on that table''s payload.';

create or replace function min_client_version()
returns text
language plpgsql
immutable
security definer
set search_path from current
as $$
begin
  return '0.12.0';
end
$$;

comment on function min_client_version() is $comment$
Returns the oldest version of the Python package whose calls this schema supports.

That is the package of the previous release, which keeps running during a rollout or a rollback.

Example:
  select pgq_sql.min_client_version();
  -- 0.12.0
$comment$;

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
      select from done_job d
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
  return '0013';
end
$$;

comment on function schema_version() is $comment$
Returns the installed release of the schema.

Example:
  select pgq_sql.schema_version();
  -- 0013
$comment$;

create or replace function _serves_queue(queues text[], queue text)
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
  return queue collate "C" = any (queues) or exists (
    select from unnest(queues collate "C") p
    where strpos(p, '*') > 0 and queue collate "C" like _like_pattern(p) escape '!'
      and not exists (
        select
        from (
          select s.name, s.current from queue s
          where s.dead_letter_queue_id = (
            select q.id from queue q where q.name = _serves_queue.queue collate "C" and q.current)
          offset 0
        ) s
        where s.current and s.name like _like_pattern(p) escape '!'));
end
$$;

comment on function _serves_queue(text[],text) is 'Private: returns whether any of the names and patterns matches a queue name.';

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
  task_counts constant jsonb := nullif(options -> 'task_counts', 'null');
begin
  if _is_open_to_public() then
    perform _check_caller('report_worker');
  end if;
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
  perform _check_options(
    case jsonb_typeof(options) when 'object' then options - 'task_counts' else options end);
  perform _check_task_counts(task_counts);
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
  perform _add_to_tasks(q.id, clock, coalesce(t.value, jsonb_build_object('', counts -> k.name)))
  from (select jsonb_object_keys(counts) union select jsonb_object_keys(task_counts)) k (name)
  cross join lateral (select task_counts -> k.name) t (value)
  cross join lateral (
    select v.id from queue v where v.name = k.name collate "C" and v.current offset 0
  ) q;
  perform _sample_queues();
  return true;
end
$$;

comment on function report_worker(text,text[],text,bigint,text,bigint,text,integer,integer,jsonb,text,boolean,interval,jsonb) is $comment$
Records the state of a worker in the view `workers`, and its counts for `queue_series` and
`task_stats`.

Call it at the interval `every`, and with `stopped => true` at exit. Returns false and changes
nothing if the instance has already reported this or a higher `seq`, so a numbered report can be
resent. Choose a random `instance` at each start, and give each report its own transaction.

In `counts`, `run_seconds` is the sum of `runs` measurements, and `wait_seconds` that of `waits`.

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
  options: A JSON object with the following key.

Options:
  task_counts: The figures of `counts` for each task, such as
    `{"emails": {"send": {"completed": 12}}}`. The empty name stands for the queue's other jobs, as
    do names beyond the first 200 of a queue in a minute. For a queue that is missing here, all of
    `counts` belongs to the empty name.

Errors: 22023, JQ005; 25001 above READ COMMITTED.

Example:
  select pgq_sql.report_worker(
    worker => 'worker-1', queues => array['emails'], concurrency => 4, running => 1,
    counts => '{"emails": {"completed": 12, "retried": 1}}');
  -- t
$comment$;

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
    "restore": ["cancelled"],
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
  below_superseded bigint[];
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
  -- As in redrive, a caller that names the jobs also gets those of a superseded tree.
  if action = 'redrive' and filter <question mark> 'ids' then
    below_superseded := array(
      select d.id
      from unnest(_dead_tree_ids(selected, orphans => true)) u (id),
        lateral (select x.id, x.parent_id from dead_job x where x.id = u.id offset 0) d
      where case when d.parent_id is not null then _is_superseded(_linked_parent(d.id)) end);
    members := array(
      select unnest(members) union select unnest(_dead_tree_ids(below_superseded, orphans => true))
      order by 1);
  end if;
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
  if dry_run then
    perform _warn_of_repeated_work(_member_jobs(members));
  else
    members := _lock_dead_members(members);
    perform _redrive_jobs(members, dry_run => false);
  end if;
  return query
  select unnest(members), case action when 'replay' then 'replayed' else 'redriven' end;
end
$$;

comment on function _change_dead_batch(text,jsonb,bigint[],boolean) is 'Private: redrives, replays or discards those of the given dead jobs or dead letters that still match a filter.';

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
  -- A separate statement, so that the other actions take no lock on history.
  if action = 'restore' and cursor is null then
    max_id := (select max(d.id) from done_job d);
  end if;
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
    select * from _restore_batch(selection, ids, dry_run) where action = 'restore'
    union all
    select * from _change_dead_batch(action, selection, ids, dry_run)
    where action = 'discard'
    union all
    select * from _redrive_with_dependents(action, selection, ids, dry_run)
    where action in ('redrive', 'replay')
  ) c (id, result) using (id)
  order by id;
end
$$;

comment on function change_jobs(text,jsonb,text,integer,boolean,boolean) is $comment$
Applies an action to the next batch of the jobs that match a filter.

Returns one row per job, in id order, including other members of a tree that is cancelled or
redriven. The outcome is `skipped` if the job stopped matching before it was locked.

`redrive` and `replay` also restore the jobs that `on_dead` has cancelled, as the function `redrive`
does. Those get the outcome `restored`, even if they are held for another failed job. The result
lists about 1,000 of them, and omits those that are left to maintenance.

`restore` does what `restore_job` does. The outcome is `restored` even if the job is suspended. The
jobs that return with it have the outcome `dependent restored`, and about 1,000 are listed.

To continue, commit and pass `next_cursor` as `cursor`, until it is null or there is no row. Jobs
enqueued after the first batch are not selected.

A call reads jobs until it has `n` matches or has passed the cursor's last id, so a rare condition
can read all jobs. To limit the time of a statement, pass consecutive ranges of ids as `cursor`.

`reconfigure` gives live jobs, dead jobs and the jobs in dead letters the current settings of their
queue, and keeps their own settings. It selects only jobs that have older settings.

A role with `control` but not `admin` needs a filter with `ids`, `dedup_key` or `external_id`, or a
cursor that selects one id.

Arguments:
  action: `cancel`, `promote`, `reschedule`, `suspend`, `resume`, `redrive`, `discard`,
    `restore`, `reconfigure`, or `replay` for dead letters.
  filter: A JSON object as in `find_jobs`, which must not be empty. For `reschedule`, add the key
    `new_run_at` or `new_delay`.
  cursor: The `next_cursor` of the previous batch, or null for the first. The cursor `AFTER:LAST`
    selects the ids above AFTER and up to LAST.
  n: How many matching jobs to select, at least 1.
  dry_run: Whether to return the rows without locking or changing any job.
  cascade: Whether `cancel` includes descendants that do not match. `redrive` and `replay` ignore
    it, and other actions require false.

Errors: JQ001, JQ003, JQ005, 22023.

Example:
  select job_id, outcome
  from pgq_sql.change_jobs('cancel', '{"queue": "emails", "state": "ready"}');
  -- 2 | cancelled
$comment$;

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
      format('job %s is ahead in the group, and group_limit is %s', ahead[1], limits.slots),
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
      -- The failure matters unless on_dead is run, which null means for a child.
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

create or replace function _drop_legacy_tables()
returns void
language plpgsql
volatile
set search_path from current
set lock_timeout = '100 ms'
as $$
declare
  -- Above READ COMMITTED, the move can have missed rows. In an upgrade from 0012, calls are running
  -- whose snapshots have the deleted rows and not their copies.
  rows_are_unused constant boolean := _is_read_committed()
    and current_setting('pgq_install.committed', true) is distinct from '0012';
  part regclass;
begin
  for part in
    select i.inhrelid::regclass from pg_inherits i
    where i.inhparent = 'done_job_legacy'::regclass
      and not _is_subscriber()
      and (rows_are_unused or pg_relation_size(i.inhrelid) = 0)
  loop
    -- Readers lock the parent first, so none can then be waiting for a child.
    lock table only done_job_legacy in access exclusive mode;
    begin
      execute format('drop table %s', part);
    exception when dependent_objects_still_exist then
      null;
    end;
  end loop;
exception when lock_not_available or deadlock_detected then
  null;
end
$$;

comment on function _drop_legacy_tables() is 'Private: drops the children of done_job_legacy, after _move_legacy_history.';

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
  perform _move_legacy_history();
  perform _drop_legacy_tables();
end
$$;

comment on function _repair() is 'Private: restores the privileges and records that a restore or TRUNCATE removed.';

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
          'stopping_lease', 'stopped_attempt', 'retry_state', 'discarded_job', 'imported_job']),
        ('logged', array[
          'queue', 'queue_id_seq', 'queue_version_seq', 'queue_option', 'lane', 'schedule',
          'schedule_declaration', 'schedule_owner', 'moved_jobs', 'remote_subscription',
          'schedule_option', 'subscription', 'access_grant', 'routine', 'alembic_version',
          'queue_minute', 'worker_report', 'job_id_seq', 'epoch', 'timeline', 'last_sweep',
          'sweep_cursor', 'group_sweep', 'starts_known_from', 'group_setting', 'pruned_pause',
          'death_count', 'given_retry_limit', 'task_minute', 'queue_pause', 'declared_schedule',
          'schedule_report', 'operator_action']),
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
  -- A concurrent import of the same jobs must have ended before this one looks for them.
  perform _lock_queue_table();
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
  perform _import_schedule_records();
  perform subscribe(l.fields ->> 'pattern', l.fields ->> 'queue')
  from import_line l where l.type = 'subscription';
  -- The queue is missing if it was so in the source, or if an earlier release wrote the export.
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

  insert into imported_job (queue_id, old_id, digest, job_id)
  select k.queue_id, k.old_id, k.digest, _imported_id(k.old_id) from _jobs_to_import() k
  -- A job is imported again if its tree is.
  on conflict do nothing;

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
      ('retry_state', '{job_id}'), ('schedule', '{name}')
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
    when l.type in (
      'dedup_key', 'external_id', 'unpark', 'group_setting', 'group_starts', 'subscription')
    then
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
      when j.on_dead not in ('run', 'cancel', 'hold', 'declared') then 'on_dead'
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
      perform (given ->> 'paused_until')::timestamptz;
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
    when 'schedule' then
      perform _check_schedule_record(fields);
    when 'subscription' then
      perform _check_pattern(given ->> 'pattern');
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

  described := _with_letter_queues(
    queue_ids || case when not _is_moving() then _follow_up_queues(queue_ids, clock) end);
  return query
  select _to_record('queue', q.name, to_jsonb(q) - 'name' || jsonb_build_object('options', (
    select coalesce(jsonb_object_agg(o.name, o.value), '{}')
    from queue_option o
    where o.queue_id = q.id and q.current),
    'paused', _is_paused(q.id, q.paused),
    'paused_until', case when q.current and _is_paused(q.id, q.paused)
      then nullif(_pause_end(q.id), 'infinity') end))::text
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
    || case when j.lease_until <= clock and not _is_refunded(j.id, j.token)
      then '{"lease_until": "-infinity"}'::jsonb else '{}' end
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
      select * from done_job r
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
    where j.id = x.id and j.lease_until <= clock and not _is_refunded(j.id, j.token)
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

  if _is_moving() then
    return;
  end if;
  return query
  select (_to_record('schedule', (s.stored).queue, to_jsonb(s.stored)
      - '{times,changed_at,tick_at,due_at,last_error}'::text[]
      || jsonb_build_object(
        'every', _fixed_interval((s.stored).every),
        'paused', (s.stored).paused and not _is_paused_by_import(s.stored)))
    || _json_field('payload', (s.stored).payload) || _json_field('headers', (s.stored).headers)
    || _json_field('options', s.options))::text
  from _exported_schedules(queue_ids) s
  order by (s.stored).name;

  return query
  select _to_record('subscription', names ->> s.queue_id::text, to_jsonb(s) - 'created_at')::text
  from unnest(queue_ids) q (id)
  cross join lateral (select * from subscription k where k.queue_id = q.id offset 0) s
  order by s.queue_id, s.pattern;
end
$$;

comment on function _export_records(bigint[]) is 'Private: returns the records of the given queues, without the header and the end record.';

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
    holder := _obtain_external_id(wanted.queue_id, wanted.external_id);
    continue when holder is not null and not wanted.live;
    if holder is not null then
      raise exception 'line %: job % already has the external id', wanted.line, holder
        using errcode = 'JQ004', hint = 'Delete that job, or edit the external id in the file.';
    end if;
    perform _assign_external_id(wanted.queue_id, wanted.external_id, _imported_id(wanted.job_id));
  end loop;
end
$$;

comment on function _import_external_ids() is 'Private: assigns the external ids of an import to their jobs.';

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
    continue when holder is not null
      and (wanted.expired or not wanted.live or wanted.until <= clock);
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

comment on function _import_keys() is 'Private: assigns the dedup keys of an import to their jobs.';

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
      ('schedule', null, '{name,queue,misfire,overlap,priority,payload,paused}'),
      ('subscription', null, '{queue,pattern}'),
      ('end', null, '{records,omitted}')
  ) t (name, relation, added)
  left join pg_attribute a on a.attrelid = t.relation and a.attnum > 0 and not a.attisdropped
    and a.attname not in ('name', 'lane_id', 'queue_id', 'at_commit', 'sweep_at', 'bytes')
  where t.name = type
  group by t.added;
  if not found then
    raise exception 'unknown record type "%"', left(type, 200) using errcode = '22023';
  elsif type = 'queue' then
    -- paused_until is in another table. Only releases before 0013 write retry_limit_given.
    known := known || '{retry_limit_given,paused_until}'::text[];
  elsif type = 'step' then
    known := known || '{signals,sleep,abandoned}'::text[];  -- the columns of job_wait
  elsif type = 'schedule' then
    known := array(
      select a.attname::text from pg_attribute a
      where a.attrelid = 'schedule'::regclass and a.attnum > 0 and not a.attisdropped
        and a.attname not in ('times', 'changed_at', 'tick_at', 'due_at', 'last_error')
    ) || 'options'::text;
  end if;
end
$$;

comment on function _record_fields(text) is 'Private: returns the known and the required fields of a type of export record.';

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
    else _queues_to_export(queues) end;
  return query select '{"type": "header", "format": "pgq_sql.export", "version": 1}'::text;
  return query select _export_records(queue_ids);
  get diagnostics records = row_count;
  -- Version 1 of the format requires `omitted`.
  return query
  select jsonb_build_object('type', 'end', 'records', records, 'omitted', '{}'::jsonb)::text;
end
$$;

comment on function export_jobs(text[],jsonb) is $comment$
Returns queues with their jobs, schedules and subscriptions, as lines of JSON for `import_jobs`.

All lines come from one snapshot, and include the live, dead and done jobs. A queue that holds dead
letters of the named queues is exported too. The other dead-letter queues, and the queues that an
`on_failure` names, are exported without their jobs.

Arguments:
  queues: The names of the queues. Null exports all queues.
  options: Reserved. Any key raises JQ005.

Errors: JQ001, JQ005, 22023; JQ004 if a job is linked to a job of a queue that is not exported, or
if a queue that holds the dead letters also has other jobs and is not named.

Example:
  select * from pgq_sql.export_jobs(queues => array['emails']);
$comment$;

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
  number bigint := _import_lines_read();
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
  perform _check_not_null('lines', lines);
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
  perform _set_import_lines_read(case when kind = 'end' then 0 else number end);
  if kind = 'end' then
    -- Only the export of an earlier release omits anything.
    select string_agg(format('%s: %s', k.name, o.value), ', ' order by k.name) into omitted
    from import_line l, unnest('{schedules,subscriptions}'::text[]) k (name),
      jsonb_path_query(l.fields -> 'omitted' -> k.name, 'strict $ <question mark> (@ > 0)') o (value)
    where l.type = 'end';
    return query select * from _apply_import();
    if omitted is not null then
      raise warning 'the release that wrote this export omitted schedules and subscriptions'
        using errcode = '01JQ1',
          detail = format('omitted %s', omitted),
          hint = 'Create those that this database lacks with schedule and subscribe.';
    end if;
  end if;
end
$$;

comment on function import_jobs(text[],jsonb) is $comment$
Imports the lines of `export_jobs`.

Jobs get new ids. Missing queues are created, and existing queues keep their settings and those of
their groups. Errors, steps, links, keys and the deadlines of waits are preserved.

Missing subscriptions and schedules are added. A new schedule is paused until `resume_schedule` or,
unless it was paused in the source, the next call of `schedule` or `declare_schedules` for it. The
call names the latter in a warning. An existing schedule is not changed.

In an existing queue, ready jobs follow the backlog, but groups are ordered by the original run
times. A dead or done job loses a dedup window or external id that is in use. Changes to queue
settings wait from the last line until the commit.

A job is identified by its id in the export, `enqueued_at`, payload and headers. It is skipped if an
earlier import has added it to the queue, unless `purge_queue` has deleted that copy. It is also
skipped if the queue still has the original, unless that has been cancelled since the export, or if
its external id names its dead letter. A live or dead job whose tree or dependencies include an
imported job is never skipped, but its copy has no external id or dedup key.

The call with the last line returns a count for each record type, for `existing_queue`, for
`released_job` and, if jobs were skipped, for `existing_job`. Other calls return no rows.

Arguments:
  lines: The next lines of the export, in order. They can be divided among any number of calls in
    one transaction, which cannot commit without the last line.
  options: Reserved. Any key raises JQ005.

Errors: 22023, which names the invalid line; JQ004 if the dedup key or external id of a live job is
in use, a queue has another policy, or a schedule exists for another queue; JQ005; 25001 above READ
COMMITTED.

Example:
  create temporary table backup as select array(select pgq_sql.export_jobs()) as lines;
  select pgq_sql.purge_queue('emails');
  select * from pgq_sql.import_jobs(lines => (select lines from backup));
$comment$;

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
  writes bigint;
begin
  -- A group's backlog that stalls the head would hide the expired leases behind it.
  if _head_is_stalled(queue_id, _now()) then
    select * into target from queue q where q.id = _sweep_batch.queue_id and q.current;
    writes := _job_writes();
    perform _park_blocked_groups(target, 100, write_limit => writes + (_budget_left('parking')).n);
    perform _spend_budget('parking', _job_writes() - writes);
  end if;
  perform _spend_budget('lanes', _remove_drained_lanes(queue_id, (_budget_left('lanes')).n));
  -- test point: maintenance sweep
  perform _sweep_queue(queue_id, n);

  -- Side rows and expired history are not indexed by queue. A session checks them only once a
  -- minute, because the scan passes all deleted rows that a held snapshot can see.
  if not _side_rows_are_swept(clock) then
    if (_budget_left('shared')).n = 0 then
      return true;
    end if;
    perform _spend_budget('shared', max_side_rows);
    -- Unlike OR, the array runs both tasks.
    if true = any (array[_sweep_side_rows(max_side_rows), _trim_unswept_history(clock)]) then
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
declare
  clock constant timestamptz := _now();
  n_past_head constant integer := case when whole then n else _jobs_checked_past_head() end;
  n_late constant integer := least(n, (_budget_left('late')).n);
  bounds mark := _sweep_bounds(lane_id, clock);
  searched mark;
  recovery_cursor mark;
  horizon timestamptz;
  locked record;
  refunded bigint[];
  failed bigint[];
  errors text[];
  cancelled bigint[];
begin
  -- Choose the range. No open producer can add a job before the horizon. It is read first, so that
  -- later statements see all jobs before it.
  horizon := _producer_horizon(lane_id, bounds.tail);
  if whole then
    -- Jobs lie below the tail if they were enqueued after the clock was set back.
    bounds.tail := '-infinity';
  end if;
  -- A backlog of expired or late jobs can be longer than one search. The next search continues
  -- where that one stopped, so that the leases behind the backlog do not wait for it.
  searched := bounds;
  select * into recovery_cursor from _watermark(_recovery_cursor_id(lane_id));
  if (recovery_cursor.tail, recovery_cursor.tail_id) > (bounds.tail, bounds.tail_id) then
    searched.tail := recovery_cursor.tail;
    searched.tail_id := recovery_cursor.tail_id;
  end if;

  -- Lock the jobs. An expired lease makes a job `retryable`, or `exhausted` at max_attempts or
  -- max_crashes. A `late` job was committed after the head had passed it.
  locked := _lock_recoverable_jobs(lane_id, searched, n, n_late, n_past_head, clock);
  if coalesce(locked.stopped_id, recovery_cursor.tail_id) is not null then
    perform _move_recovery_cursor(lane_id, locked.stopped_at, locked.stopped_id);
  end if;
  if whole and searched.tail_id <> bounds.tail_id and locked.stopped_id is null then
    -- Leases before the cursor may have expired too, so the caller must sweep again.
    perform _spend_budget('search', (_budget_left('search')).n);
  end if;
  if locked.exhausted is not null then
    -- Dead-lettering copies a job and its descendants. The budget limits the rows and bytes of a
    -- call, and the jobs beyond it stay as they are.
    locked.exhausted := _jobs_within_budget('leases', locked.exhausted);
  end if;

  -- An expired lease is a failed attempt, unless its consumer has announced its stop.
  -- _expiry_errors returns the errors in id order.
  if locked.retryable is not null or locked.exhausted is not null then
    refunded := array(
      select j.id from job j where j.id = any (locked.retryable) and _is_refunded(j.id, j.token));
    failed := array(
      select unnest(locked.retryable || locked.exhausted) except select unnest(refunded)
      order by 1);
    errors := _expiry_errors(failed);
    perform _record_errors(failed, errors);
    cancelled := _cancel_superseded(failed, errors);
    if cancelled <> '{}' then
      locked.retryable := _without_ids(locked.retryable, cancelled);
      locked.exhausted := _without_ids(locked.exhausted, cancelled);
    end if;
  end if;

  -- Dead-letter the exhausted jobs. Both limits have the same reason, and the error differs.
  exhausted := case when locked.exhausted is null then 0 else _dead_letter_jobs(
    locked.exhausted, 'max attempts exceeded', _exhaustion_errors(locked.exhausted)) end;

  -- Give the others a run time after the head, and no lease.
  recovered := coalesce(cardinality(locked.retryable), 0)::bigint;
  late := coalesce(cardinality(locked.late), 0)::bigint;
  if recovered + late > 0 then
    perform _requeue_swept_jobs(lane_id, locked.retryable, locked.late, failed, errors);
  end if;
  if refunded <> '{}' then
    -- As in release_many, this follows the refund, because it reads the number of attempts.
    recovered := recovered - cardinality(_cancel_superseded(refunded, null));
  end if;

  -- Move the tail up to the oldest job that remains. If a limit was reached, sweep again soon.
  -- _recover_late_jobs may have used the limit on late jobs, and needs no further search.
  -- test point: sweep tail
  perform _advance_tail(lane_id, bounds, horizon, clock,
    unfinished => coalesce(cardinality(failed || refunded), 0) >= n or late >= greatest(n_late, 1)
      or locked.stopped_id is not null or (_budget_left('leases')).n = 0);
end
$$;

comment on function _sweep_lane(bigint,integer,boolean) is 'Private: recovers a lane''s expired leases and the jobs committed below its head.';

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
  late := _recover_late_jobs(queue_id, least(n, (_budget_left('late')).n));
  if late > 0 then
    perform _spend_budget('late', late);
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
    perform _spend_budget('leases', swept.recovered), _spend_budget('late', swept.late);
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
  with waiting as materialized (
    select q as target, q.id, q.name, b.waited, p.grace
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
    where q.current and not _is_paused(q.id, q.paused) and b.waited is not null
  ), unserved as materialized (
    select * from waiting d where not (served <> '{}' and _serves_queue(served, d.name))
  )
  (select 'warning', 'no live worker', format('queue "%s"', d.name),
    format('a job has been ready for %s', date_trunc('second', d.waited)),
    'Start a worker for the queue, or check the queue names of the running workers.'
  from unserved d
  cross join lateral (
    select max(case when r.stopped then r.last_seen_at else r.silent_at end) as at,
      array_agg(r.worker) filter (where not r.stopped) as silent
    from worker_report r
    where (r.stopped or r.silent_at < clock)
      and r.last_seen_at < clock - d.grace
      and _serves_queue(r.queues, d.name)
  ) ended
  -- CASE makes the cheap tests first, and tries the idle lock only if it has to.
  where case
    -- The recovery of a job restarts its wait, so the job of a silent worker counts at once.
    when d.waited <= d.grace and (ended.silent is null or not exists (
      select from _queue_lanes(d.id, clock) l, _first_jobs(l.id, l.tail, clock, 1) j
      where coalesce(j.worker, (
        select e.worker from job_error e where e.job_id = j.id order by e.number desc limit 1)
      ) = any (ended.silent))) then false
    when exists (select from queue o where o.dead_letter_queue_id = d.id and o.current) then false
    when (
      select *
      from _has_evidence_of_claims(d.target, clock - d.grace, clock, ended.at, ended.silent)
    ) then false
    else _no_idle_consumer(d.id)
  end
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
      and exists (
        select from waiting d where d.waited > d.grace and _serves_queue(w.queues, d.name))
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

comment on function _worker_findings() is 'Private: returns doctor''s findings about missing and stalled workers and max_backlog.';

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
  return query select * from _recent_death_findings();
  return query select * from _death_findings();
  return query select * from _group_findings();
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

See "Findings of doctor" in the manual for the checks. Later versions may add findings.

If several sessions are waiting for the lock of `NOTIFY`, the call observes them for up to two
seconds.

Example:
  select severity, finding, subject, hint from pgq_sql.doctor() where severity <> 'info';
$comment$;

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
  selected record;
  parking_stopped_in bigint;
  swept record;
  expired bigint;
  repaired bigint;
  fired record;
  history bigint;
  budget_spent boolean;
  side_rows_left boolean;
  queues_left boolean;
  unfinished boolean;
begin
  if _is_open_to_public() then
    perform _check_caller('sweep');
  end if;
  perform _begin_sweep('sweep', n);
  perform _record_sweep();

  selected := _select_queues_to_sweep(n);
  -- Parking comes first, so that claims can still do the other tasks while it runs.
  parking_stopped_in := _park_backlogs(selected.ids, n);
  swept := _sweep_queues(selected.ids, n);
  -- All queues share the index of expiry times, so each queue adds one batch of the oldest jobs.
  expired := _expire_in_batches(n, max_batches => cardinality(selected.ids));
  -- This covers the tasks above. Those below report their own remaining work.
  budget_spent := _budget_is_spent();

  side_rows_left := _sweep_side_rows(n);
  repaired := _repair_job_links(selected.ids, n);
  perform _sample_queues();
  -- A downgrade drops the view dormant_schedules, which would make a running sweep fail.
  perform _delete_dormant_schedules(array(
    select s.name
    from declared_schedule d
    join schedule s on s.name = d.schedule and s.changed_at = d.changed_at
    where d.dormant_since < _now() - interval '30 days'
    limit n));
  fired := _fire_due_schedules(n);
  -- History comes last, because its readers wait from a truncation until the transaction ends.
  history := _sweep_history();

  queues_left := _advance_sweep_cursor(selected.ids, selected.ends_pass, selected.earlier_work_left,
    coalesce(swept.first_at_limit, parking_stopped_in));
  -- Stranded jobs are no sign of remaining work, because each sweep can count the same job again.
  unfinished := queues_left or budget_spent or side_rows_left or fired.unfinished
    or (_budget_left('history')).bytes <= 0;
  if unfinished then
    -- reserve_sweep then gives the next turn at once.
    perform _record_sweep(unfinished => true);
  end if;

  return query values
    ('recovered', swept.recovered), ('exhausted', swept.exhausted), ('late', swept.late),
    ('expired', expired), ('purged', swept.purged), ('stranded', swept.stranded + repaired),
    ('dropped', swept.dropped), ('fired', fired.enqueued), ('history', history);
  -- The count is n, so that a caller can also repeat while any count reaches n.
  return query select 'unfinished', n::bigint where unfinished and n > 0;
end
$$;

comment on function sweep(integer) is $comment$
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
that case, call the function again. A sweep also moves the backlog of blocked groups out of the way
of other jobs, samples the backlogs for `queue_series`, deletes the schedules that have been dormant
for 30 days, and records its start for `reserve_sweep`.

Arguments:
  n: The limit on the rows of each task, at least 0. Below 1,000, it applies to the whole call.
    From 1,000, each queue adds `n` rows until the call has handled about 100,000. The numbers of
    queues and bytes are limited too, and the next call continues with the rest.

Errors: 22023; 25001 above READ COMMITTED.

Example:
  select * from pgq_sql.sweep(n => 1000);
$comment$;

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
  parking_is_left boolean;
  expired bigint;
  swept record;
  fired record;
begin
  if _is_open_to_public() then
    perform _check_caller('sweep_queue');
  end if;
  perform _begin_sweep('sweep_queue', n);
  parking_is_left := _park_backlogs(array[target_id], n) is not null;
  swept := _sweep_whole_queue(target_id, n);
  expired := _expire_in_queue(target_id, n, whole => true);
  fired := _fire_due_schedules(n, target_id);
  return query values
    ('recovered', swept.recovered), ('exhausted', swept.exhausted), ('late', swept.late),
    ('expired', expired), ('purged', swept.purged), ('stranded', swept.stranded),
    ('fired', fired.enqueued);
  return query
  select 'unfinished', n::bigint
  where n > 0 and (parking_is_left or _budget_is_spent() or fired.unfinished);
end
$$;

comment on function sweep_queue(text,integer) is $comment$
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
  -- heartbeat can renew the lease, whatever time it has read. The attempt's deadline, its start,
  -- the count of crashes and an exemption from it pass to the new token.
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
  ), still_exempt as (
    insert into stopping_lease (job_id, token)
    select v.id, case when s.token > 0 then v.token else -v.token end
    from revoked v
    cross join lateral (
      select e.token from stopping_lease e
      where e.job_id = v.id and e.token in (v.token - 1, 1 - v.token)
      offset 0
    ) s
    on conflict do nothing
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
as $$
begin
  if _is_open_to_public() then
    perform _check_caller('claim');
  end if;
  return query select * from _run_claim(queue, worker, n, visibility_timeout);
end
$$;

comment on function claim(text,text,integer,interval) is $comment$
Leases up to `n` ready jobs of a queue and returns them.

Jobs are returned by highest priority, then by run time and id. The queue option `group_order` can
select groups in turn instead of by run time. The jobs of one group keep their order. Each claim
increases the job's `token` and `attempt`. Settle each job with its `job_id` and `token` before
`lease_until`.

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
  if _is_open_to_public() then
    perform _check_caller('claim_delay_ms');
  end if;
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
begin
  if _is_open_to_public() then
    perform _check_caller('claim_group');
  end if;
  return query select * from _run_claim(queue, worker, n, visibility_timeout, together => true);
end
$$;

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

create or replace function poll_queues(queues text[])
returns table (ordinal bigint, queue text, due_in interval)
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  if _is_open_to_public() then
    perform _check_caller('poll_queues');
  end if;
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
  queues: Queue names, and patterns in which `*` stands for any characters. A pattern does not
    match the dead-letter queue of another queue that it matches.

Errors: 22023.

Example:
  select * from pgq_sql.poll_queues(queues => array['email*', 'reports']);
  -- 1 | emails | 00:00:00
$comment$;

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
  if _is_open_to_public() then
    perform _check_caller('pop');
  end if;
  -- The lease is fixed, because the queue's own could expire during this call.
  for taken in select * from _run_claim(queue, 'pop', n, interval '1 hour', popping => true) loop
    job_ids := job_ids || taken.job_id;
    tokens := tokens || taken.token;
    return next taken;
  end loop;
  if cardinality(job_ids) > 0 then
    perform ack_many(job_ids, tokens);
  end if;
end
$$;

comment on function pop(text,integer) is $comment$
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
  if _is_open_to_public() then
    perform _check_caller('settle_and_claim');
  end if;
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
    -- If n is 0, only the first branch rejects a missing queue. A call with max_bytes then only
    -- settles, even if the queue was dropped.
    if has_one_queue and (n > 0 or max_bytes is null) then
      return query
      select 'claimed', 1::bigint, c.*
      from _run_claim(queues[1], worker, n, visibility_timeout, max_bytes) c;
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
    is a pattern, as in `poll_queues`, whose queues are tried in random order. A missing queue
    raises JQ001, which also rolls back the settlements. A pattern may match no queue.
  worker: A label of 1 to 200 bytes, as in `claim`.
  n: The maximum number of jobs to claim in all. Null or a value below 1 claims none.
  job_ids: The jobs to settle. Null settles none.
  tokens: The token of each job's lease.
  actions: `ack`, `retry`, `release`, `dead_letter`, `crash` or `postpone`. Null means `ack`.
    `crash` is a `retry` that counts towards `max_crashes`, for a job whose child process has died.
    `postpone` is a `release` that records its error, for a job that another worker may accept. Its
    delay grows from 1 to 300 seconds. After an hour of consecutive postponements, it acts as
    `dead_letter`. If the error starts with `unknown task `, it acts as `retry` after a day instead.
  results: The result of each ack.
  errors: The error of each `retry`, `postpone` or `dead_letter`. If a `release` has the error
    `unknown task`, `doctor` reports the job until its next claim.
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
  expect_commits: If true, the `run_at` of the outcomes `idle` and `poll` allows for open producers,
    as in `poll_queues_expecting_commits`. The option has no effect without `next_claim`.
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
  if _is_open_to_public() then
    perform _check_caller('wait_begin');
  end if;
  perform pg_advisory_lock_shared(_idle_lock_key(target.id));
  return _channel(target.id);
end
$$;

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
  if _is_open_to_public() then
    perform _check_caller('wait_end');
  end if;
  if not pg_advisory_unlock_shared(_idle_lock_key(target.id)) then
    raise exception 'this session is not waiting on the queue'
      using errcode = 'JQ004',
        detail = format('queue "%s"', queue),
        hint = 'Call wait_begin first, once for each wait_end, in the same session.';
  end if;
end
$$;

comment on function wait_end(text) is $comment$
Undoes one `wait_begin` of this session, so that producers can stop sending notifications.

Arguments:
  queue: The name of the queue.

Errors: JQ001, JQ004 (the session is not waiting on the queue), 22023.

Example:
  select pgq_sql.wait_begin(queue => 'emails');
  select pgq_sql.wait_end(queue => 'emails');
$comment$;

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
  if options -> 'on_failure' <> 'null' then
    perform _find_queue(options #>> '{on_failure,queue}');
  end if;
  r.options := r.options
    || options - array(select o.key from jsonb_each(options) o where o.value = 'null');
  if item -> 'max_attempts' <> 'null'
      and not _is_number_between(item -> 'max_attempts', 1, _max_integer(), whole => true)
    or item -> 'parent_id' <> 'null'
      and not _is_number_between(
        _id_as_number(item -> 'parent_id'), 1, 9223372036854775807, whole => true)
  then
    raise exception 'max_attempts and parent_id must be positive integers' using errcode = '22023';
  end if;
  r.max_attempts := coalesce((item ->> 'max_attempts')::numeric::integer, r.max_attempts);
  r.parent_id := coalesce((item ->> 'parent_id')::numeric::bigint, r.parent_id);
  if item <question mark>| '{dedup_mode,dedup_for,dedup_max_wait}' then
    r.dedup_mode := coalesce(item ->> 'dedup_mode', r.dedup_mode);
    if _duration_option(item, 'dedup_for') is not null then
      -- As written, because _check_alignment rejects months.
      r.dedup_for := (item ->> 'dedup_for')::interval;
    end if;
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

comment on function _apply_item(job_request,jsonb) is 'Private: validates an element of the option `items`, and returns the request with the values that the element overrides.';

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
    case when j.worker <> 'pop'
      and not exists (
        select from custom_lease c
        where c.queue_id = _queue_of(j.lane_id)
          and j.lease_until between c.ends_from and c.ends_until
        offset 0)
      then j.lease_until - coalesce(j.visibility_timeout,
        (select q.visibility_timeout from queue q where q.version = j.settings)) end),
    'infinity') end
$$;

comment on function _attempt_start(job) is 'Private: returns one row with the time of the claim that gave a job its lease. The time is null if the job has no lease or the time is unknown.';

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
      using errcode = sqlstate, datatype = place,
        detail = concat_ws(': ', 'item ' || place, nullif(detail, '')),
        hint = coalesce(nullif(hint, ''), 'Correct this element of items.');
  end;
  return requests;
end
$$;

comment on function _batch_requests(job_request,jsonb,jsonb[],integer[],interval[],timestamp with time zone[],jsonb[],text[],text[]) is 'Private: returns the request for each job of enqueue_many. `shared` has the scalar arguments, and `items` is the option of that name or null.';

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
    select
    from unnest('{lanes,leases,late,search,expiry,dead,keys,dropped,dependents}'::text[]) t (task)
    where (_budget_left(t.task)).n = 0);
end
$$;

comment on function _budget_is_spent() is 'Private: returns whether a task of _sweep_queue, or another task that handles the rows of one queue, has reached its limit in this call.';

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
  if exists (select from queue_pause p where p.queue_id = any (ids) and p.until > _now()) then
    raise exception 'cannot move a queue during a pause that has an end'
      using errcode = 'JQ004', hint = 'Resume the queue, or pause it without an end.';
  end if;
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
  perform _begin_move();
  return ids;
end
$$;

comment on function _check_move(text[]) is 'Private: returns the ids of queues that can be moved to another shard together.';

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
  has_many_dependents boolean;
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
  has_many_dependents := exists (
    select from link l where l.on_id = any (ids) and l.on_id > 0 offset _unpark_batch());
  if has_many_dependents then
    -- Later calls read the links in batches; see _review_next_dependents.
    insert into passed_over (queue_id, job_id, group_key)
    select d.queue_id, d.id, '-1' from dead_job d
    where d.id = any (ids)
      and exists (select from link l where l.on_id = d.id and l.on_id > 0 offset 0);
  end if;
  delete from dead_job d where d.id = any (ids);
  perform _spend_budget('dead', cardinality(ids), bytes);
  perform _delete_side_rows(ids);
  if not has_many_dependents then
    perform _review_within_budget(c.ids) from _cancelled_for(ids) c (ids) where c.ids <> '{}';
  end if;
  return cardinality(ids)::bigint;
end
$$;

comment on function _delete_dead_jobs(bigint[]) is 'Private: deletes the first of the given dead jobs that fit into the call''s budget, and returns their number.';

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
  perform _lock_queue_table(linking => true);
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
  )
  select array(table live union all table dead), array(table done)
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
  perform _drop_queue(_find_queue(n), force => false) from unnest(names) n;
  return query
  select cardinality(unfinished)::bigint, count(*)
  from dead_job d
  where d.queue_id = any (queue_ids);
end
$$;

comment on function _delete_moved_queues(bigint[],bigint[],integer) is 'Private: drops one of the two copies of moved queues, with its jobs and schedules.';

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
  delete from mark d where d.ctid = any (array(
    select x.ctid from mark x
    where x.lane_id between _recovery_cursor_id(first_lane) and _recovery_cursor_id(last_lane)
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
  delete from imported_job d where d.ctid = any (array(
    select x.ctid from imported_job x where x.queue_id = queue_id limit n for update skip locked));
  delete from passed_over d where d.ctid = any (array(
    select x.ctid from passed_over x where x.queue_id = queue_id limit n for update skip locked));
end
$$;

comment on function _delete_queue_rows(bigint,integer) is 'Private: deletes the rows that belong to a dropped queue itself, and not to its jobs. It deletes up to n rows of each table, or all if n is null.';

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
  frequent_attempts constant integer := 5;
  job_options jsonb := (select o.options from schedule_option o where o.schedule = due.name);
  target queue;
begin
  -- Under long retries, the failing jobs of a frequent schedule would accumulate, or delay its next
  -- run if overlap is `skip`. Its dead jobs would accumulate if they were kept forever.
  if _is_frequent(due, tick) then
    target := _find_queue(due.queue);
    if due.max_attempts is null and target.max_attempts > frequent_attempts then
      due.max_attempts := frequent_attempts;
    end if;
    if target.keep_dead >= _longest_duration() then
      job_options := jsonb_build_object('keep_dead', _keep_unwanted())
        || coalesce(job_options, '{}');
    end if;
  end if;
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

comment on function _enqueue_tick(schedule,timestamp with time zone) is 'Private: enqueues the job of a schedule for one tick, and returns the result of enqueue.';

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
    ('declared_schedule_pkey', 'declared_schedule', 'primary',
      '(schedule)'),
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
    ('imported_job_pkey', 'imported_job', 'primary',
      '(queue_id, old_id, digest)'),
    ('imported_job_copy', 'imported_job', 'plain',
      '(job_id)'),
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
    ('operator_action_pkey', 'operator_action', 'primary',
      '(key)'),
    ('operator_action_age', 'operator_action', 'plain',
      '(began_at)'),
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
    ('schedule_report_pkey', 'schedule_report', 'primary',
      '(instance)'),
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
    'declared_schedule', array(
      select d::text from declared_schedule d where d.schedule = any (names)),
    'pruned_pause', array(select p::text from pruned_pause p where p.queue = any (queues)),
    'schedule_declaration', array(
      select d::text from schedule_declaration d where d.schedules && names or d.queues && queues));
end
$$;

comment on function _export_schedules(text[]) is 'Private: returns the schedules of queues, with their options, owners and declarations.';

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
    select d.id, d.outcome from done_job d
    where d.queue_id = q.id and d.keep_until > clock
    offset 0
  ) x
  order by x.id;
end
$$;

comment on function _exported_jobs(bigint[],timestamp with time zone) is 'Private: returns the live, dead and unexpired done jobs of the given queues.';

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
  delete from declared_schedule d where d.schedule = any (names);
  insert into declared_schedule
  select (r::declared_schedule).* from jsonb_array_elements_text(exported -> 'declared_schedule') r;
  insert into schedule select * from unnest(moved);
  -- A DELETE on the view schedules leaves the options behind.
  delete from schedule_option o where o.schedule = any (names);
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

comment on function _import_schedules(jsonb) is 'Private: stores the result of _export_schedules, after the jobs have been imported.';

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
  elsif not is_signal and exists (
    select from step_failure f
    where f.job_id = job_id and f.depth = 0 and f.name = name collate "C" and f.is_final)
  then
    raise exception 'the name belongs to a step that has failed for good'
      using errcode = 'JQ004', detail = format('job %s, name "%s"', job_id, name);
  end if;
  return true;
end
$$;

comment on function _insert_step(bigint,boolean,text,jsonb,text,timestamp with time zone) is 'Private: stores a step, wait or signal within the limits of its job. It returns false if the name is in use.';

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
      ('report_schedules', 'function', '{worker}', '0013', 'worker'),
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
      ('report_outage', 'function', '{worker}', '0013', 'worker'),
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
      ('begin_action', 'function', '{control,admin}', '0013', 'custom'),
      ('end_action', 'function', '{control,admin}', '0013', 'custom'),
      ('pause_queue', 'function', '{control,admin}', '0001', 'queue'),
      ('pause_queue_until', 'function', '{control,admin}', '0005', 'queue'),
      ('resume_queue', 'function', '{control,admin}', '0001', 'queue'),
      ('purge_queue', 'function', '{admin}', '0001', 'queue'),
      ('purge_history', 'function', '{admin}', '0013', 'queue'),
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
      ('preview_cancel', 'function', '{observer,control,admin}', '0013', 'custom'),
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
      ('dormant_schedules', 'view', '{observer,admin}', '0013', 'all'),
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
  -- A claim ends a small backlog whole, which a consumer that soon stops would otherwise leave. A
  -- large one takes many claims in any case, so each ends fewer jobs to stay short.
  cost constant integer :=
    case when is_claim and cardinality(ids) >= allowed.n then _cost_of_ending() else 1 end;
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
  is_forever constant boolean := (
    select q.keep_dead >= _longest_duration()
    from queue q where q.id = queue_id order by q.current desc, q.version desc limit 1);
  ids bigint[];
  outdated tid[];
begin
  select array_agg(u.job_id) filter (where u.applies),
    array_agg(u.ctid) filter (where not u.applies)
  into ids, outdated
  from (
    select p.ctid, p.job_id, exists (
      select from dead_job d
      where d.id = p.job_id and coalesce(d.redrives, 0) = p.redrives
        and (is_forever or _own_keep_dead(d.id, d.redrives) is not null)
      offset 0) as applies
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
      and clock - d.dead_at > coalesce(_own_keep_dead(d.id, d.redrives), _keep_unwanted())
    for update skip locked));
end
$$;

comment on function _purge_by_own_retention(bigint,integer) is 'Private: deletes up to n dead jobs of a queue whose row of dead_purge is due, and returns their number.';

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

comment on function _purge_by_queue_retention(bigint,timestamp with time zone,integer) is 'Private: examines up to n jobs that died before `cutoff`, deletes those without their own keep_dead, and returns their number.';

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
  if release(job_id, token, delay) not in ('released', 'cancelled') then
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
  else
    perform _yield_slot_to_children(job_id);
  end if;
  return 'waiting';
end
$$;

comment on function _release_to_wait(bigint,bigint,timestamp with time zone) is 'Private: releases a job until a deadline. It returns `waiting`, or `lost` if the lease has just expired.';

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
  -- Ids can begin anywhere and have wide gaps, so the start is a row at a random address.
  page constant bigint :=
    floor(random() * pg_relation_size('link') / current_setting('block_size')::integer)::bigint;
  address constant tid := format('(%s,%s)', page, ceil(random() * 100)::integer)::tid;
  start constant bigint := (
    select greatest(l.job_id - 1, 0) from link l
    where l.ctid >= address and l.ctid < format('(%s,0)', page + 10)::tid
    limit 1);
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
  -- A tombstone is needed only while a transaction that used depends_on is open.
  if cardinality(tombstones) > 0
    and pg_try_advisory_lock(_link_lock_key()) and pg_advisory_unlock(_link_lock_key())
  then
    delete from link l where l.job_id = _tombstone() and l.on_id = any (tombstones);
  end if;

  -- Check the oldest links, and others from a random position so that all are checked in time.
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

  -- A child outlives its parent if it was locked when the parent died. The search adds about 10 * n
  -- jobs that died in the last day, the latest of each queue.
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
  -- Links can outlast their job, such as a cancelled one whose history has expired.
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
    -- As a safeguard, review some jobs that are kept for a cause that has returned or is deleted. A
    -- deletion does not see a concurrent cancellation, and drop_queue deletes deferred reviews.
    perform _defer_reviews(array(
      select g.id
      from unnest(gone[1:100]) g (id)
      where case when exists (
          select from done_job d
          where d.id = g.id and d.keep_until = _until_cause_ends() offset 0)
        then _cause_kept_until(g.id) is distinct from _until_cause_ends() end
        and g.id not in (select p.job_id from passed_over p where p.job_id is not null)));
  end if;
  -- As a safeguard, unpark the jobs that wait for a missing job, unless their unpark is deferred.
  if awaited is not null then
    awaited := array(
      select a.id from unnest(awaited) a (id)
      where a.id not in (select p.job_id from passed_over p where p.job_id is not null));
    perform _unpark_dependents(awaited);
  end if;
  return (coalesce(cardinality(orphans), 0) + coalesce(cardinality(awaited), 0))::bigint;
end
$$;

comment on function _repair_job_links(bigint[],integer) is 'Private: removes stale links and repairs the jobs that they affect. It handles up to n of each kind and returns the number of jobs repaired.';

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
  stamp timestamptz;
  times record;
begin
  delete from step_failure f where f.job_id = replaced.id;
  select bool_or(s.signal is not null and s.outcome is null) into waiting
  from job_step s where s.job_id = replaced.id;
  if waiting is null then
    return replaced;
  end if;
  delete from job_step s
  where s.job_id = replaced.id and not (s.depth = 0 and s.is_signal and s.outcome is null);
  -- The row by which sweeps found the remaining signals may have been deleted.
  update job_step s set sweep_at = _now() where s.job_id = replaced.id and s.sweep_at is null;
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

comment on function _reset_steps(job) is 'Private: deletes the steps, waits and received signals of a job that is being replaced, and returns the job. If it was waiting, it is due now instead of at the deadline of the wait.';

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
    -- Each window admits a job, so the job of an earlier window is neither kept nor replaced.
    if not (frees_on_claim and (_was_claimed(holder) or not (replaces or _can_run(holder)))
      or (replaces or frees_on_claim) and _window_has_ended(target.id, dedup_key))
    then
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

comment on function _resolve_key(queue,text,boolean,boolean) is 'Private: decides whether a job with a dedup key is new, a replacement or a duplicate. The outcome is that of enqueue: inserted, replaced or existing.';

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
    select x.id, coalesce(x.redrives, 0) as redrives, x.queue_id, x.dead_at, x.blocks,
      coalesce(_own_keep_dead(x.id, x.redrives), case
        when x.reason = 'expired' or x.reason = 'parent died' and _died_of_expiry(x.id)
        then _keep_unwanted() end) as keep_dead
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

comment on function _schedule_dead_purges(bigint[]) is 'Private: records when those of the given dead jobs that have their own keep_dead, or have expired, are deleted.';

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
        select _queue_of(j.lane_id), j.enqueued_at, j.settings, j.payload, j.headers, false
        from job j
        where j.id = l.id
        union all
        select d.queue_id, d.enqueued_at, d.settings, d.payload, d.headers, false
        from dead_job d
        where d.id = l.id
        union all
        select d.queue_id, d.enqueued_at, d.settings, d.payload, d.headers, d.outcome <> 'acked'
        from done_job d
        where d.id = l.id and d.keep_until > _now()
        offset 0
      ) s (queue_id, enqueued_at, settings, payload, headers, cancelled)
      where s.queue_id = q.id
        and s.enqueued_at = (l.fields ->> 'enqueued_at')::timestamptz
        and s.settings = (l.fields ->> 'settings')::bigint
        and s.payload = l.fields -> 'payload'
        and s.headers is not distinct from l.fields -> 'headers'
        and not (s.cancelled and l.type = 'job'))
    union
    select k.old_id
    from _jobs_to_import() k
    where exists (
      select from imported_job i
      where (i.queue_id, i.old_id, i.digest) = (k.queue_id, k.old_id, k.digest)
      offset 0)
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

comment on function _skip_stored_jobs() is 'Private: removes from an import the jobs that their queue still has or that an earlier import has added, and returns their number.';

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
  leased.worker := ended.worker;
  leased.visibility_timeout := (ended.restore_data ->> 'visibility_timeout')::interval;
  return (select s.started_at from _attempt_start(leased) s);
end
$$;

comment on function _start_of_done(done_job) is 'Private: returns the start of the attempt in which a done or cancelled job ended, or null.';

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
  to_review bigint[];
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
    processed := processed + 1;
    if batch.first_id < 0 then
      allowed := allowed
        - _cost_of_review() * _review_next_dependents(queue_id, batch.job_id, -batch.first_id);
      exit when allowed <= 0;
      continue;
    end if;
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
    if batch.first_id is null then
      to_review := to_review || batch.job_id;
      cost := cost + _cost_of_review();
    end if;
    allowed := allowed - cost::integer;
    exit when allowed <= 0;
  end loop;
  perform _review_within_budget(to_review) where to_review is not null;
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
      -- A successor keeps its position, so that its wait does not change the order of its group.
      resume_at = case when j.dedup_key is not null and j.group_key is not null then (
        select j.resume_at from link l
        where l.job_id = j.id and -l.on_id = -j.waits_for
          and _is_predecessor_link(l.child, l.result)) end,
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
  clock timestamptz;
  woke boolean;
begin
  -- test point: wake groups lock
  perform pg_advisory_xact_lock(_group_limits_lock_key(target.id));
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

comment on function _wake_groups(queue,text) is 'Private: lets the postponed and parked jobs of a group continue after a change of limits. If `key` is null, it does so for all groups of the queue.';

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
  by_message constant boolean := filter <question mark> '_by_message';
  target queue;
  origin_ids bigint[];
  letter_queue_ids bigint[];
begin
  filter := _without_key(filter, '_by_message');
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
  cross join lateral (
    select case when by_message then _error_message(d.error) else _error_group(d.error) end
  ) g (pattern)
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
  -- Unrelated services may use the same default name, and all Django projects do.
  name_is_shared constant boolean :=
    starts_with(application collate "C", 'default:') or application = 'django';
  list schedule_declaration;
  owner schedule_declaration;
  clock timestamptz;
  status record;
  refused boolean;
  item record;
  changed text[] := array[]::text[];
begin
  -- Check the list. A default name is stored without its prefix.
  perform _check_caller('declare_schedules');
  perform _require_read_committed('declare_schedules');
  list := _new_declaration(
    regexp_replace(application collate "C", '^default:', ''), schedules, queues);
  -- In schedule_owner, null queues identify a named application.
  owner := list;
  owner.queues := coalesce(queues, case when name_is_shared then array[]::text[] end);

  -- Decide whether it applies. Code has no version that the database could compare, so lists are
  -- ordered by their arrival. One that arrives again soon after it was replaced comes from a worker
  -- that the rollout has not reached. One that arrives later is a rollback.
  lock table schedule_declaration in share row exclusive mode;
  clock := _now();
  status := _declaration_status(list);
  refused := (status.replaced_at > clock - _rollout_period()) is true and force is not true;

  -- Apply the list to each schedule. One without a definition is no longer listed.
  for item in
    select * from _declaration_items(list, schedules, name_is_shared) s
    order by s.name collate "C"
  loop
    name := item.name;
    -- A schedule that only the newer list has stops with its workers, so a rollback needs no force.
    continue when refused and item.definition is null and prune is not true;
    -- A schedule that was deleted while dormant returns, and stops again with the old worker.
    if refused and (item.present or item.declared_digest is not null) then
      outcome := case when item.present and item.declared_digest = _json_digest(item.definition)
        then 'unchanged' else 'refused' end;
    elsif item.definition is not null then
      if not name_is_shared and force is not true then
        perform _check_schedule_owner(list, item.definition);
      end if;
      outcome := case
        when not _declare_schedule(owner, item.definition) then 'unchanged'
        when status.replaced_at is not null then 'reverted'
        when not item.present then 'created'
        when item.overwritten then 'overwritten'
        when status.in_force then 'payload updated'
        else 'updated' end;
    elsif prune and not item.awaits_dormancy then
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
    perform _put_list_in_force(list, changed, status.in_force, name_is_shared, clock);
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
  hour ago. The call changes no existing schedule. Without `prune`, it returns only listed ones.
- `reverted`: A replaced list applies again, after that hour or with `force`.

Other payloads or headers do not make a replaced list new. If they vary at each start, an old worker
can undo a change of only those values. A schedule that `schedule` created or last changed is never
pruned.

Replaced lists are remembered for 30 days. A named application cannot change a schedule that another
one declares, unless it is dormant or the other passed `queues`. A worker also calls
`report_schedules`, so that its schedules stop when they are removed.

Arguments:
  application: The name of the application, 1 to 200 bytes. Put `default:` before a name that
    unrelated services may also use. Such a name, or `django`, owns no schedules, so none is
    `undeclared` or `pruned`.
  schedules: One JSON object per schedule, whose keys are the arguments of `schedule`. The names
    must be distinct.
  queues: The queues of the application, or null. Applications with the same name are distinct if
    both pass `queues` and have none in common. The array must not be empty.
  prune: Whether to delete the schedules that are no longer listed. One that workers have reported
    must also be dormant.
  force: Whether to apply a list that was replaced less than an hour ago, and to take over the
    schedules of other applications.

Errors: JQ001, JQ004, JQ005, JQ007, 22023; 25001 above READ COMMITTED.

Example:
  select name, outcome
  from pgq_sql.declare_schedules(
    'shop', array['{"name": "digest", "queue": "emails", "cron": "@daily"}'::jsonb]);
  -- digest | created
$comment$;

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
  if _is_open_to_public() then
    perform _check_caller('pause_group');
  end if;
  perform _require_group_key(pause_group.group_key);
  until := _checked_pause_end(until, duration, clock);
  insert into group_setting as s (queue_id, group_key, paused_until)
  select target.id, pause_group.group_key, until
  where until > clock
  on conflict (queue_id, group_key) do update set paused_until = excluded.paused_until
  where s.paused_until is null or s.paused_until < excluded.paused_until;
  return found;
end
$$;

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
  if _is_open_to_public() then
    perform _check_caller('reserve_sweep');
  end if;
  if (every > interval '0') is not true then
    raise exception 'every is % but must be positive', coalesce(every::text, 'null')
      using errcode = '22023';
  end if;
  -- A negative value means that the last sweep left work undone, and a start in the future that the
  -- clock was set back. Both make a sweep due.
  if started > 0 and elapsed >= interval '0' and elapsed < every then
    return every - elapsed;
  end if;
  -- The lock selects one of the callers that read the same value. That caller changes the value, so
  -- its lock does not affect the next turn even if its transaction stays open.
  if not pg_try_advisory_xact_lock(hashint8extended(started, 'last_sweep'::regclass::bigint)) then
    return every;
  end if;
  -- Another caller may have taken the turn and released the lock since the first read.
  if started <> (select s.last_value from last_sweep s) then
    return every;
  end if;
  perform _record_sweep();
  return interval '0';
end
$$;

comment on function reserve_sweep(interval) is $comment$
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
  if _is_open_to_public() then
    perform _check_caller('save_step');
  end if;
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

comment on function save_step(bigint,bigint,text,jsonb) is $comment$
Stores the result of a named step of a running job.

The first write wins. Returns the stored value and an outcome: `saved`, `existing`, or `lost` or
`gone` as in `ack`. Only `saved` changes anything. To make other writes happen exactly once, make
them in the same transaction, and roll it back unless the outcome is `saved`.

A job has at most 1000 steps and waits, with 16 MiB in all. They are deleted with the job or its
history. Dead letters, exports and moves keep them.

Arguments:
  job_id: The id of the job.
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
  stored_id bigint;
  outcome text;
begin
  if _is_open_to_public() then
    perform _check_caller('signal');
  end if;
  perform _check_not_null('job_id', job_id);
  perform _check_step_name('name', name);
  perform _apply_job_replacement(job_id);
  loop
    select (j.expires_at <= _now()) is not true into live
    -- test point: signal lock
    from job j where j.id = job_id for key share;
    exit when found;
    perform from dead_job d where d.id = job_id for key share;
    exit when found;
    stored_id := coalesce(
      (select j.id from job j where j.id = job_id),
      (select d.id from dead_job d where d.id = job_id),
      _letter_of(job_id));
    if stored_id is null then
      return 'gone';
    elsif stored_id <> job_id then
      outcome := signal(stored_id, name, value);
      if outcome <> 'gone' then
        return outcome;
      end if;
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

comment on function signal(bigint,text,jsonb) is $comment$
Sends a named JSON value to a job, in the caller's transaction.

Returns one of these outcomes:

* `delivered`: the job was waiting for this name, and is now ready.
* `stored`: a later wait will find the signal. `explain_signal` says whether it came too late.
* `duplicate`: the job already has a signal with this name, whose value is kept.
* `gone`: the job is neither live nor dead.

Until the transaction ends, the job cannot be claimed or finished. A job has at most 1000 signals,
with 16 MiB in all.

Arguments:
  job_id: A live or dead job. If it has gone to a dead-letter queue, its dead letter gets the
    signal.
  name: The name of the signal, 1 to 200 bytes.
  value: Any JSON value of up to 1 MiB. Null is stored as JSON null.

Errors: 22023, JQ007, JQ008.

Example:
  select pgq_sql.signal(job_id => 2, name => 'approved', value => '{"by": "ada"}');
  -- stored
$comment$;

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
  if _is_open_to_public() then
    perform _check_caller('signal_by_external_id');
  end if;
  perform _check_not_null('external_id', external_id);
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

comment on function signal_by_external_id(text,text,text,jsonb) is $comment$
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
  if _is_open_to_public() then
    perform _check_caller('wait_for');
  end if;
  select w.outcome, w.value, w.deadline into outcome, value, deadline
  from _wait(
    'wait_for', job_id, token, name, array[coalesce(signal, name)], timeout, null, false, '{}') w;
end
$$;

comment on function wait_for(bigint,bigint,text,interval,text) is $comment$
Returns a signal of a running job, or releases the job until the signal arrives.

`outcome` is one of these:

* `signalled`: `value` is the signal's value. Each signal ends one wait.
* `timed out`: the deadline has passed.
* `waiting`: the job was released without using an attempt, and the handler must stop. The job runs
  again at the signal or the deadline, unless it has a successor (see `enqueue`).
* `lost` or `gone`, as in `ack`.

After `signalled` or `timed out`, every later call with this name returns the same. A wait that has
begun ignores `timeout` and `signal`. For a sleep, several signals or a point in time, use
`wait_for_any`.

A waiting job keeps its group's slot if the group has only one. It frees the slot, and joins the end
of the group when it is due, if an unfinished descendant or a dependency of one is in that group, or
if there are 10,000 such jobs in any groups. After `promote`, `redrive` or `restore_job`, it runs
and waits again.

Arguments:
  job_id: The id of the job.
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
  end if;
end
$$;

comment on function _begin_wait(bigint,text,text[],interval,timestamp with time zone,boolean,timestamp with time zone) is 'Private: checks the arguments of a new wait and stores it.';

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
  select j.expires_at, j.lease_until, j.token, j.attempt, j.max_attempts, j.settings, j.linked,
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
      (select q.max_attempts from queue q where q.version = subject.settings))
      and _max_crashes_error(job_id) is null or _is_refunded(job_id, subject.token);
  elsif subject.linked then
    return subject.is_due_too_late is not true and _pending_cancellations(job_id) is null;
  end if;
  return subject.is_due_too_late is not true;
end
$$;

comment on function _can_run(bigint) is 'Private: returns whether a job is live and can still run. Only such a job absorbs new work.';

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
  ended.keep_until := greatest(ended.keep_until, coalesce(
    clock + _own_keep_dead(dependent.id, dependent.redrives),
    _cause_kept_until(dependent.id),
    clock + _keep_without_cause(ended.queue_id)));
  ended.restore_data := ended.restore_data
    || jsonb_build_object('failed_job_id', failed_id, 'cause', cause);
  insert into done_job values (ended.*);
end
$$;

comment on function _cancel_dependent(job,bigint) is 'Private: cancels a locked job because a child or dependency has failed.';

create or replace function _max_retry_delay(
  own_delay interval,
  own_max_delay interval,
  settings queue
)
returns interval
language sql
immutable
return greatest(
  coalesce(own_max_delay, settings.retry_max_delay),
  coalesce(own_delay, nullif(settings.retry_delay, '500 ms')));

comment on function _max_retry_delay(interval,interval,queue) is 'Private: returns the limit on retry delays, given the retry_delay and retry_max_delay of a job, which may be null, and the settings of its queue.';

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
  had record;
  matching queue;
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
  perform _check_choice('on_dead', nullif(saved.on_dead, 'declared'), '{run,cancel,hold}');

  if letter <question mark> 'restore_data' then
    had := _letter_settings(letter, origin);
    select v.* into matching
    from (
      select * from queue q where q.id = origin.id order by q.current desc, q.version desc offset 0
    ) v
    where _job_settings(v, had.own) = had.applied
    limit 1;
    -- An own value is stored even if it equals the queue's.
    matching := jsonb_populate_record(matching, (
      select coalesce(jsonb_object_agg(k, null), '{}') from jsonb_object_keys(had.own) k));
  end if;
  if matching.id is not null then
    origin := matching;
  elsif letter <question mark> 'restore_data' and saved.expires_in is null and origin.expires_in is not null then
    -- A job has no value of its own for "never", so it needs a version without an expiry.
    select q.* into origin
    from (select * from queue v where v.id = origin.id offset 0) q
    order by q.expires_in is null desc, q.version desc
    limit 1;
  end if;
  dead.id := _replayed_id(letter_id);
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
  dead.expires_in := nullif(_fixed_interval(saved.expires_in), origin.expires_in);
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

comment on function _read_dead_letter(bigint) is 'Private: returns the dead job that a dead letter describes. Its id is that of _replayed_id.';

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
  changing constant boolean := not _lock_is_shareable(_group_limits_lock_key(queue_id));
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

comment on function _recheck_groups(bigint,text[]) is 'Private: wakes and unparks the jobs of groups whose rows the caller has just deleted from passed_over. Returns the number of jobs that it unparked.';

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
    perform _warn_of_repeated_work(_member_jobs(ids));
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
      -- A job that 0003 stored or exported can have the run time of a wait, which is no delay.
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
      -- A job is not at fault if its lease expired in an announced stop or a reported outage.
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
  select j.attempt, j.token, j.last_error, j.run_at, j.lease_until, j.max_attempts, j.settings,
    _failed_runs(j.id, j.attempt, j.last_error) > 0 as has_failed,
    exists (select from job_step s where s.job_id = j.id and s.depth = 0 offset 0) as has_steps
  into subject
  from job j where j.id = job_id;
  if subject.lease_until is not null and _is_refunded(job_id, subject.token) then
    -- The next sweep releases the job, so only its earlier runs can have failed.
    return case when _failed_runs(job_id, subject.attempt - 1, subject.last_error) > 0
      then 'retrying' end;
  elsif subject.lease_until is not null then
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

create or replace function _try_share_limits(queue_id bigint)
returns boolean
language sql
volatile
return pg_try_advisory_xact_lock_shared(_group_limits_lock_key(queue_id));

comment on function _try_share_limits(bigint) is 'Private: keeps the limits of a queue from being lifted until the transaction ends. Returns false if another transaction may be lifting them.';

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
  by_message constant boolean := filter <question mark> '_by_message';
  queue_ids bigint[];
  ids bigint[];
  inexact_queue_ids bigint[];
begin
  filter := _without_key(filter, '_by_message');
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
      case when by_message then _error_message(_retry_error(j.id, j.lease_until, j.last_error))
        else _error_group(_retry_error(j.id, j.lease_until, j.last_error)) end as pattern,
      count(*) as count,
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
  if _is_open_to_public() then
    perform _check_caller('restart_attempts');
  end if;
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

comment on function restart_attempts(bigint,bigint) is $comment$
Makes the running attempt of a job count as its first.

The backoff and `max_attempts` start again. The lease, `max_run_time` and the error history do not
change. Call it only after the job has made progress, such as a saved step, because a job that calls
it in every attempt can retry for ever.

Returns `restarted`, or `lost` or `gone` as in `ack`.

Arguments:
  job_id: The id of the job.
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
  if _is_open_to_public() then
    perform _check_caller('wait_for_any');
  end if;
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

comment on function wait_for_any(bigint,bigint,text,text[],interval,timestamp with time zone,jsonb) is $comment$
Returns the first of several signals of a running job, or releases the job until one arrives.

`outcome` is as in `wait_for`. If it is `signalled`, `signal` is the name of the signal that ended
the wait. Of several stored signals the earliest wins, and the others stay available to other waits.

A wait that has begun ignores `signals`, `timeout`, `until` and the option `sleep`.

Arguments:
  job_id: The id of the job.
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

create or replace function _cancelled_dependents(ids bigint[], n integer default null)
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
begin
  return array(
    with recursive down (id, is_dependent) as (
      select unnest(ids), false
      union
      select d.id, true
      from down p
      cross join lateral (
        select x.job_id from link x
        where x.on_id = p.id and x.on_id > 0 and not _is_predecessor_link(x.child, x.result)
        offset 0
      ) l
      cross join lateral (
        select x.id from done_job x
        where x.id = l.job_id and x.keep_until > clock and x.restore_data <question mark> 'cause'
        offset 0
      ) d
    )
    select w.id from down w where w.is_dependent limit n);
end
$$;

comment on function _cancelled_dependents(bigint[],integer) is 'Private: returns up to n jobs that on_dead has cancelled while they waited for the given ones, directly or through each other. The nearest come first.';

create or replace function _group_stall(target queue, clock timestamptz)
returns table (key text, jobs bigint, duration interval)
language sql
stable
as $$
  select (array_agg(g.key order by g.jobs desc, g.key collate "C"))[1],
    sum(g.jobs)::bigint, clock - min(g.since)
  from (
    select min(o.value::integer) as max_backlog
    from queue_option o where o.queue_id = (target).id and o.name = 'max_backlog'
  ) o
  cross join _parked_groups(target, least(greatest(o.max_backlog, 1000), 100000), clock) g
  having sum(g.jobs) > min(o.max_backlog)
    or sum(g.jobs) >= 100 and min(g.since) < clock - interval '5 minutes'
$$;

comment on function _group_stall(queue,timestamp with time zone) is 'Private: returns one row if a backlog of a queue waits for the slots of groups. key is the group with most of these jobs.';

create or replace function _key_holders(key text, queue_ids bigint[])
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
    select k.job_id
    from unnest(coalesce(
      nullif(queue_ids, '{}'), array(select q.id from queue q where q.current))) u (id)
    cross join lateral _key_row(u.id, key) k
    where (k.until <= _now()) is not true);
end
$$;

comment on function _key_holders(text,bigint[]) is 'Private: returns the jobs that hold a dedup key in these queues, or in all if none is given.';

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
  if _maintenance_is_unfinished(target.id) and not _maintenance_is_pausing(target.id) then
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

create or replace function _obtain_external_id(
  queue_id bigint,
  external_id text,
  depends_on bigint[] default null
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
#variable_conflict use_variable
declare
  existing record;
  pending bigint[];
begin
  loop
    select h.job_id, h.holder, _yields_external_ids(h.holder, depends_on) as yields
    into existing
    from (
      select x.job_id,
        case when x.job_id <> _no_job() then _external_id_holder(queue_id, external_id) end
      from job_external_id x
      where x.external_id = external_id collate "C" and x.queue_id = queue_id and x.number = 1
      offset 0
    ) h (job_id, holder);
    if not found then
      insert into job_external_id (queue_id, job_id, number, created_at, external_id)
      values (queue_id, _no_job(), 1, _now(), external_id)
      on conflict do nothing;
      exit when found;
    else
      if pending is null then
        pending := _pending_cancellations(existing.holder);
        if pending is not null then
          begin
            perform from job j where j.id = any (pending) order by j.id for update;
            -- Each call cancels those jobs whose prerequisites have ended.
            perform _apply_on_dead(pending) from unnest(pending);
            if not _yields_external_ids(existing.holder, depends_on) then
              raise exception 'the job keeps its external id' using errcode = 'JQ004';
            end if;
          exception when sqlstate 'JQ004' then
            null; -- A redrive can still save the job, so only a new job justifies cancelling it.
          end;
          continue;
        end if;
      end if;
      exit when existing.job_id = _no_job()
        or existing.holder is not null and existing.yields is not true;
      if existing.yields then
        continue when not _supersede(existing.holder);
      end if;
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
  if not existing.yields then
    raise warning 'the external id names a job that on_dead has cancelled, so no job was added'
      using errcode = '01JQ1',
        detail = format('job %s', existing.holder),
        hint = 'Redrive the failed job, which restores this one. To start again, first remove the '
          'failed job with discard_dead, and this one with discard_done if history keeps it.';
  elsif depends_on is not null or pending is not null then
    perform _warn_of_failed_dependency(u.id)
    from unnest(coalesce(pending, array[existing.holder])) u (id);
  end if;
  return existing.holder;
end
$$;

comment on function _obtain_external_id(bigint,text,bigint[]) is 'Private: reserves an external id and returns null, or returns the job that it names.';

create or replace function _pending_cancellations(job_id bigint)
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
  ids bigint[] := array[job_id];
  member record;
begin
  for i in 1..100 loop
    select array_agg(k.on_id) filter (where k.is_live) as unfinished,
      count(*) <= 1000 and bool_or(
        (k.is_live or k.outcome <> 'acked')
          and coalesce(j.on_dead in ('cancel', 'declared'), not k.child)
          and not _is_predecessor_link(k.child, k.result)
      ) as will_cancel
    into member
    from job j
    cross join lateral (
      select l.on_id, l.child, l.outcome, l.result,
        l.outcome is null and exists (select from job o where o.id = l.on_id offset 0) as is_live
      from link l
      where l.job_id = j.id
      limit 1001
    ) k
    where j.id = ids[i] and j.lease_until is null and (j.run_at < 'infinity' or _is_parked(j.turn));
    exit when member.will_cancel is not true;
    ids := ids || array(select unnest(member.unfinished) except select unnest(ids));
    if i = cardinality(ids) then
      return ids;
    end if;
  end loop;
  return null;
end
$$;

comment on function _pending_cancellations(bigint) is 'Private: if on_dead will cancel a live job as soon as claims reach it, returns its id and those of its unfinished prerequisites, which are cancelled first. Otherwise returns null.';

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
  member_jobs constant bigint[] := _member_jobs(members);
  changed bigint[];
  returned bigint[];
begin
  for job_id, outcome in select * from _change_dead_batch(action, filter, ids, dry_run) loop
    if outcome in ('redriven', 'replayed') then
      changed := array_append(changed, job_id);
    end if;
    return next;
  end loop;
  returned := array(
    select coalesce(m.member_job, c.id)
    from unnest(changed) c (id)
    left join unnest(members, member_jobs) m (id, member_job) using (id));

  if dry_run then
    return query select * from _preview_dependents(returned);
  else
    return query
    select r.job_id, max(r.outcome) filter (where r.outcome not in ('shortened', 'unchanged'))
    from _review_dependents(returned) r
    group by r.job_id;
  end if;
end
$$;

comment on function _redrive_with_dependents(text,jsonb,bigint[],boolean) is 'Private: redrives or replays a batch as _change_dead_batch does, and restores the jobs that on_dead has cancelled because of its jobs.';

create or replace function _skipping_schedules(clock timestamptz)
returns table (name text, queue text, last_job_id bigint, duration interval)
language sql
stable
as $$
  select s.name, s.queue, s.last_job_id, clock - r.since
  from schedule s
  cross join lateral (select coalesce(s.last_run_at, s.changed_at)) r (since)
  where case when not s.paused and s.last_skip_at > r.since + interval '1 minute'
    then s.last_skip_at >= _next_tick(s.times, s.every, s.timezone,
      _next_tick(s.times, s.every, s.timezone, _next_tick(s.times, s.every, s.timezone, r.since)))
    end
    and s.due_at < 'infinity'
$$;

comment on function _skipping_schedules(timestamp with time zone) is 'Private: returns the schedules that have skipped their last three ticks, and have not enqueued a job for a minute.';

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
  select 'warning', 'failing job holds group', format('queue "%s"', q.name),
    concat(
      format('job %s has held group "%s" for %s',
        h.job_id, left(h.key, 200), date_trunc('second', h.duration)),
      '; failing jobs hold ' || nullif(h.groups, 1) || ' or more groups'),
    'The group waits until the job succeeds or dies. Fix the cause and promote the job, or end it '
      'with dead_letter_job. '
      || _listing_hint(jsonb_build_object('queue', q.name, 'ids', array[h.job_id]))
  from queue q
  cross join lateral (
    select g.*, count(*) over () as groups from _held_groups(q, clock) g
    order by g.duration desc, g.job_id
    limit 1
  ) h
  where q.current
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

comment on function _stall_findings() is 'Private: returns doctor''s findings about backlogs behind groups, long-running jobs, failing jobs that hold groups or slots, and schedules that skip their ticks.';

create or replace function _yields_external_ids(job_id bigint, depends_on bigint[])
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
declare
  by_on_dead boolean;
begin
  if job_id is null or exists (select from job j where j.id = job_id) then
    return null;
  end if;
  -- `= 'cancelled'` would let the planner scan the index of irregular jobs.
  select d.restore_data <question mark> 'cause' into by_on_dead
  from done_job d where d.id = job_id and d.outcome <> 'acked';
  if not found then
    return null;
  elsif by_on_dead is not true then
    return true;
  end if;
  return not exists (
      select from unnest(depends_on) u (id)
      where not exists (
        select from job j where j.id = u.id and _is_dead_letter(j.payload) is not true offset 0)
        and not _has_succeeded(u.id))
    and not exists (
      select
      from link l, lateral (
        select _external_id_holder(x.queue_id, x.external_id) as holder
        from job_external_id x
        where x.job_id = l.on_id
        offset 0
      ) h
      where l.job_id = job_id and l.child and l.outcome <> 'acked'
        and h.holder is not null and _yields_external_ids(h.holder, null) is not true)
    and not exists (
      with recursive below (id, outcome) as (
        select job_id, null::text
        union all
        select l.on_id, l.outcome
        from below b, lateral (select * from link x where x.job_id = b.id and x.child offset 0) l
        where l.on_id > 0
      )
      select from below b where b.outcome = 'acked');
end
$$;

comment on function _yields_external_ids(bigint,bigint[]) is 'Private: returns whether a new job with these dependencies may take the external ids of a cancelled job. Returns null for any other job.';

create or replace function begin_step(job_id bigint, token bigint)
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
  if _is_open_to_public() then
    perform _check_caller('begin_step');
  end if;
  if job_id is null or token is null then
    raise exception 'job_id and token must not be null' using errcode = '22023';
  end if;
  perform from job j
  where j.id = job_id and j.token = token and j.lease_until > _now()
  for no key update;
  if not found then
    return _lost_or_gone(job_id);
  end if;
  update step_failure f
  set is_followed = true
  where f.job_id = job_id and f.depth = 0 and f.is_final and not f.is_followed;
  return 'begun';
end
$$;

comment on function begin_step(bigint,bigint) is $comment$
Records that a job begins a step or a wait after another step has failed for good.

A redrive then keeps that failure, so that the job does not repeat a step that it has compensated.
Commit the call before the new step has any effect. A job without such a failure need not call it.

Returns `begun`, or `lost` or `gone` as in `ack`.

Arguments:
  job_id: The id of the job.
  token: The token of the lease, as `claim` returned it.

Errors: 22023.

Example:
  select pgq_sql.begin_step(job_id => 1, token => 1);
  -- begun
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
  if _is_open_to_public() then
    perform _check_caller('fail_step');
  end if;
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
  job_id: The id of the job.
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

create or replace function rerun_for_children(
  job_id bigint,
  token bigint,
  known bigint default 0,
  seen bigint[] default '{}'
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
  held job;
  added bigint[];
begin
  if _is_open_to_public() then
    perform _check_caller('rerun_for_children');
  end if;
  if num_nulls(job_id, token, known, seen) > 0 or known < 0 then
    raise exception 'no argument may be null, and known must not be negative'
      using errcode = '22023';
  end if;
  select * into held from job j where j.id = job_id and j.token = token for update;
  if (held.lease_until > _now()) is not true then
    return _lost_or_gone(job_id);
  end if;
  added := array(
    select l.on_id from link l where l.job_id = job_id and l.child order by l.on_id offset known);
  if not exists (select unnest(added) except select unnest(seen)) then
    -- A parent that a wait woke early has children = 0, and runs again in any case.
    perform _mark_evaluated(job_id, known + cardinality(added))
    where added <> '{}' and held.children is null;
    return 'none';
  end if;
  delete from job j where j.id = job_id;
  held.attempt := 0;
  held.last_error := null;
  perform _reinsert_parents(array[held]);
  return 'acked';
end
$$;

comment on function rerun_for_children(bigint,bigint,bigint,bigint[]) is $comment$
Decides whether a run that has polled its new children must be repeated.

A job that adds children runs again after them. If they all end before its `ack`, it does so only
once in a row, because a handler that polls them would never end. This call decides instead. If
`seen` has all of the new children, it makes the next `ack` final. Otherwise it acks the job, which
then runs again. New handlers should use `wait_for_children`.

The Python worker calls it, except for a batch, if a handler has read `job.children`, or has seen
its new children end through `child_results`, `wait`, `get_result` or `get_job`.

Returns `acked`, `none` if the job still needs its `ack`, or `lost` or `gone` as in `ack`.

Arguments:
  job_id: The id of the job.
  token: The token of the lease, as `claim` returned it.
  known: How many children had ended before the run, as the column `children` says.
  seen: The children whose end the run has seen itself.

Errors: 22023.

Example:
  select pgq_sql.rerun_for_children(job_id => 1, token => 1);
  -- none
$comment$;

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
      ('group', greatest(
        (select g.duration from _group_stall(q, clock) g where not _is_paused(q.id, q.paused)),
        (select max(h.duration) from _held_groups(q, clock) h))),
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
* `group`: `backlog behind group` or `failing job holds group`. The longest time that they report.
* `running`: `long-running job`. The longest time for which such a job has run.
* `schedule`: `schedule skips ticks`. The longest time since such a schedule enqueued a job.
* `unknown_task`: `unknown task`. The time since the oldest such job was enqueued.

Example:
  select duration from pgq_sql.stall_metrics() where queue = 'emails' and kind = 'group';
  -- 00:00:00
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
  if _is_open_to_public() then
    perform _check_caller('wait_for_children');
  end if;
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
    -- No prerequisite is left to wait for.
    total := (select count(*) from link l where l.job_id = job_id and l.child);
    children := coalesce(children, total);
    -- A replayed wait does not cover later children, however early they have ended.
    perform _mark_evaluated(job_id, total) where children = total and total > 0;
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
  It frees its group's slot.
* `lost` or `gone`, as in `ack`.

The number is saved as a step, so every later call with this name returns the same, even if the job
has added further children.

Arguments:
  job_id: The id of the job.
  token: The token of the lease, as `claim` returned it.
  name: The name of that step, 1 to 200 bytes. Give each call of a handler its own.

Errors: 22023, JQ004 (the name belongs to another step or wait), JQ008; 25001 above READ COMMITTED.

Example:
  select * from pgq_sql.wait_for_children(job_id => 1, token => 1);
  -- ended | 0
$comment$;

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

  -- As intervals, '1 month' equals '30 days'.
  if edited.every::text is distinct from before.every::text then
    perform _check_period('every', edited.every);
  end if;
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
end
$$;

comment on function _carry_crash_count(bigint,bigint) is 'Private: passes the count of crashes that applies to a job''s lease on to its next token.';

create or replace function _claim_after_suspects(
  queue text,
  worker text,
  n integer,
  visibility_timeout interval,
  max_bytes bigint,
  together boolean,
  taken integer
)
returns setof claimed_job
language plpgsql
volatile
set search_path from current
as $$
declare
  max_claims constant integer := 3;
  target constant queue := _find_queue(queue);
  threshold integer;
  more integer;
begin
  for i in 1..max_claims loop
    threshold := _suspect_threshold();
    exit when threshold is null or taken >= n;
    -- Another claim could select a second group, and would receive all of max_bytes again.
    exit when taken > 0 and (together or max_bytes is not null);
    perform _set_suspect_threshold(null);
    -- Postponing the next suspects in bulk is cheaper than claiming and releasing them.
    exit when not _postpone_suspects(target.id, n - taken, threshold);
    -- The first claim has had the call's writes, so this one gets only _write_limit_for its jobs.
    return query select * from _run_claim(queue, worker, n - taken, visibility_timeout, max_bytes,
      together, write_limit => 0, continuing => true);
    get diagnostics more = row_count;
    taken := taken + more;
  end loop;
  perform _set_suspect_threshold(null);
end
$$;

comment on function _claim_after_suspects(text,text,integer,interval,bigint,boolean,integer) is 'Private: continues a claim of n jobs that took only `taken`, because _release_suspects released the others.';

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
  write_limit bigint;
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
    perform _set_locks_left(max_locks);
    write_limit := _new_write_limit();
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
          select 'claimed', i::bigint, c.* from _claim_one_queue(
            listed, worker, size, visibility_timeout, bytes_left, together, write_limit, is_pattern
          ) c
        loop
          bytes_left := bytes_left - _payload_bytes(payload, headers);
          taken := taken + 1;
          return next;
        end loop;
      else
        return query
        select 'claimed', i::bigint, c.* from _claim_one_queue(
          listed, worker, size, visibility_timeout, bytes_left, together, write_limit, is_pattern
        ) c;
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

create or replace function _crash_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language plpgsql
stable
set search_path from current
as $$
begin
  return query
  select 'warning', 'job keeps crashing', format('queue "%s"', c.queue),
    concat(format('job %s has crashed %s times in a row', c.job_id, c.crashes),
      '; task "' || c.task || '"'),
    _expired_lease_hint() || 'If so, this number keeps rising. '
      || coalesce(
        'The queue''s max_crashes dead-letters it at ' || _crash_limit(c.job_id)
          || ' crashes in a row. ',
        'Set the queue''s max_crashes to dead-letter such jobs, unless it is an outbox. ')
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

comment on function _crash_findings() is 'Private: returns doctor''s findings about jobs that keep crashing.';

create or replace function _declare_schedule(list schedule_declaration, definition jsonb)
returns boolean
language plpgsql
volatile
set search_path from current
as $$
declare
  changed constant boolean := _schedule_from_json(definition);
begin
  insert into schedule_owner
  select s.name, list.application, list.queues, _json_digest(definition), 'declared', s.changed_at
  from schedule s where s.name = definition ->> 'name'
  on conflict (schedule) do update
  set (application, queues, digest, state, changed_at) = (
    excluded.application, excluded.queues, excluded.digest, excluded.state, excluded.changed_at)
  where schedule_owner is distinct from excluded;
  -- schedule has deleted the previous row.
  insert into declared_schedule (schedule, changed_at, declared_at)
  select s.name, s.changed_at, _now() from schedule s where s.name = definition ->> 'name';
  return changed;
end
$$;

comment on function _declare_schedule(schedule_declaration,jsonb) is 'Private: stores one schedule of a list, makes the list''s application its owner, and returns whether the schedule has changed.';

create or replace function _follow_up_option_names()
returns text[]
language sql
immutable
return array(select o.name from _known_options() o where o.in_follow_up);

comment on function _follow_up_option_names() is 'Private: returns the keys that the `options` of on_failure may have.';

create or replace function _forget_old_declarations(clock timestamptz)
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  cutoff constant timestamptz := clock - interval '30 days';
begin
  delete from schedule_declaration d where d.replaced_at < cutoff;
  delete from schedule_owner o
  where o.state = 'pruned' and o.changed_at < cutoff;
end
$$;

comment on function _forget_old_declarations(timestamp with time zone) is 'Private: deletes the records of lists that were replaced, and of schedules that were pruned, more than 30 days ago.';

create or replace function _has_pending_link_flags()
returns boolean
language sql
stable
return (current_setting(_setting_name('links'), true) <> '') is true;

comment on function _has_pending_link_flags() is 'Private: returns whether _pending_link_flags has any job.';

create or replace function _history_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language plpgsql
volatile
set search_path from current
as $$
declare
  swept_at constant timestamptz := _last_sweep_at();
  clock constant timestamptz := _now();
  -- sweep removes what expired before today. One more day allows for a sweep that runs daily.
  yesterday constant date := (clock at time zone 'UTC')::date - 1;
begin
  -- While sweeps run, a read of the history could wait for a truncation or prevent one.
  if swept_at between clock - interval '1 hour' and clock then
    return;
  end if;
  if lower(_expiry_days('done_job_expiring')) < yesterday then
    return query
    select 'warning', 'unswept history', 'done_jobs',
      format('jobs whose keep_done ended before %s are still stored; last sweep: %s',
        yesterday, coalesce(swept_at::text, 'never')),
      format('Claims have not removed them. Start a worker with sweeps on. Or, under READ '
        'COMMITTED, every minute run: select %I.sweep();', current_schema());
  end if;
end
$$;

comment on function _history_findings() is 'Private: returns doctor''s finding about expired history that nobody sweeps.';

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
  if num_nonnulls(r.dedup_mode, r.dedup_for, r.parent_id, r.depends_on, r.on_dead, r.options) > 0
  then
    -- A window begins at enqueued_at, so _take_job_keys could only reserve its key.
    if _dedup_window(r.dedup_mode, r.dedup_for) is not null then
      perform _assign_request_key(target.id, r, job_id, clock);
    end if;
    if num_nonnulls(r.parent_id, r.depends_on, r.on_dead) > 0 then
      perform _link_request(array[job_id], r);
    end if;
    if _replaces(r.dedup_mode) then
      perform _await_predecessor(job_id, lane);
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

create or replace function _kept_by_replacement(
  replaced job,
  target queue,
  r job_request,
  clock timestamptz
)
returns job
language plpgsql
stable
set search_path from current
as $$
declare
  same_lane constant boolean := replaced.lane_id = _lane_id(target.id, r.priority);
  old_due constant timestamptz := coalesce(replaced.resume_at, replaced.run_at);
  due timestamptz;
  kept job;
begin
  kept.enqueued_at := clock;
  if r.dedup_mode = 'debounce' then
    -- dedup_max_wait counts from the first of the calls that no attempt has served.
    if replaced.attempt = 0 then
      kept.enqueued_at := replaced.enqueued_at;
    end if;
    due := _debounce_run_at(
      clock, _fixed_interval(r.dedup_for), kept.enqueued_at + _fixed_interval(r.dedup_max_wait),
      case when same_lane then old_due end);
  elsif _keeps_position(replaced, r, clock) then
    -- The backoff belongs to the payload that has failed.
    due := case when _has_failed(replaced) then least(old_due, clock) else old_due end;
  else
    due := _run_time(clock, r.delay, r.run_at);
  end if;
  kept.expires_at := greatest(due, clock) + coalesce(r.expires_in, target.expires_in);

  kept.turn := case when r.group_key is not null then _turn_queued()::smallint end;
  if replaced.turn <> _turn_queued() then
    -- The job was parked or claimed, so the watermark may have passed its position. It needs a
    -- later run_at, and keeps its position in the group in resume_at.
    kept.run_at := greatest(due, clock);
    if r.group_key is not null then
      kept.resume_at := due;
      kept.turn := _turn_unparked();
    end if;
  elsif replaced.run_at = 'infinity' then
    -- A suspended job stays suspended.
    kept.run_at := replaced.run_at;
    kept.resume_at := due;
  else
    kept.run_at := due;
  end if;

  -- The token must not restart, or an earlier lease would become valid again.
  kept.token := replaced.token;
  -- A job that has started goes first in its group, which is right only at its old position.
  if r.group_key is not null and (r.group_key, due) is distinct from (replaced.group_key, old_due)
  then
    kept.token := _set_started(replaced.token, false);
  end if;

  -- The earlier producer may be waiting for the result, so the job's own retention stays.
  if replaced.keep_done > coalesce(target.keep_done, '0') then
    kept.keep_done := nullif(
      replaced.keep_done, (select q.keep_done from queue q where q.version = replaced.settings));
  end if;
  return kept;
end
$$;

comment on function _kept_by_replacement(job,queue,job_request,timestamp with time zone) is 'Private: returns the columns of a new job that depend on the job that it replaces: enqueued_at, run_at, resume_at, expires_at, turn, token and keep_done.';

create or replace function _letter_options(payload jsonb)
returns jsonb
language sql
stable
return case when payload ->> 'schema' = 'pgq_sql.dead-letter.v1' then
  jsonb_strip_nulls(jsonb_build_object(
    'expires_in', case when payload #> '{restore_data,own}' <question mark> 'expires_in'
      then payload #>> '{restore_data,expires_in}' end,
    'on_dead', nullif(payload #>> '{restore_data,on_dead}', 'declared'),
    'keep_done', payload #>> '{options,keep_done}',
    'keep_dead', payload #>> '{options,keep_dead}',
    'max_run_time', payload #>> '{options,max_run_time}',
    'on_failure', case when jsonb_typeof(payload #> '{options,on_failure,queue}') = 'string'
      then payload #> '{options,on_failure}' end))
end;

comment on function _letter_options(jsonb) is 'Private: returns the options of the job that a dead letter describes, or null if the payload is not that of a dead letter.';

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
  ended_at double precision;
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

  ended_at := date_part('epoch', _now());
  case outcome
    when 'sweep locked' then
      -- Maintenance stays due, because the session that sweeps may roll back.
      null;
    when 'pausing' then
      -- The pause keeps its end.
      null;
    when 'head behind' then
      -- A claim that starts within a run of expired jobs would read the rest of the run.
      perform _set_next_maintenance(queue_id, -clock);
      return false;
    when 'unfinished' then
      -- A consumer with ready jobs thus spends a fifth of its time on maintenance.
      perform _set_next_maintenance(
        queue_id, -(ended_at + least(4 * (ended_at - clock), _max_maintenance_pause())));
    when 'finished' then
      -- A single consumer needs time to work between long sweeps.
      perform _set_next_maintenance(queue_id, _maintenance_interval()
        + case when ended_at > clock + _maintenance_interval() / 2 then ended_at else clock end);
  end case;
  return true;
end
$$;

comment on function _maintain_for_claim(bigint) is 'Private: runs the bounded maintenance of one queue, and returns whether the claim may proceed.';

create or replace function _maintenance_is_unfinished(queue_id bigint)
returns boolean
language sql
stable
return _next_maintenance_at(queue_id) < 0;

comment on function _maintenance_is_unfinished(bigint) is 'Private: returns whether this session''s last maintenance of a queue left work.';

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
  error constant text := _fatal_crash_error(job_id);
begin
  if error is null then
    return null;
  end if;
  -- A lease is no crash if it ended at max_run_time, which has another error, or if its consumer
  -- has exempted it.
  return (
    select error from job j
    where j.id = job_id and _expiry_errors(array[job_id]) = array[_expiry_error()]
      and not _is_stop_announced(j.id, j.token));
end
$$;

comment on function _max_crashes_error(bigint) is 'Private: returns the error of a job whose expired lease reaches the max_crashes of its queue, and otherwise null.';

create or replace function _prune_schedule(schedule_name text, clock timestamptz)
returns boolean
language plpgsql
volatile
set search_path from current
as $$
declare
  pruned schedule;
begin
  delete from declared_schedule d where d.schedule = schedule_name collate "C";
  delete from schedule s using schedule_owner o
  where s.name = schedule_name collate "C" and o.schedule = s.name
    -- A direct call may have replaced the schedule while the caller waited for an earlier row.
    and o.changed_at = s.changed_at
  returning s.* into pruned;
  if not found then
    return false;
  end if;
  -- A paused schedule is still paused if it is created again.
  insert into pruned_pause select pruned.name, pruned.queue where pruned.paused
  on conflict on constraint pruned_pause_pkey do update set queue = excluded.queue;
  delete from schedule_option o where o.schedule = pruned.name;
  update schedule_owner o set state = 'pruned', changed_at = clock where o.schedule = pruned.name;
  return true;
end
$$;

comment on function _prune_schedule(text,timestamp with time zone) is 'Private: deletes a schedule that its owner no longer lists, and returns whether it did.';

create or replace function _release_suspects(job_ids bigint[], worker text)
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
  any_max_held constant integer := _max_integer();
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
  if not exists (select from suspect s where s.job_id = any (job_ids)) then
    return array[]::bigint[];
  end if;
  -- A concurrent claim under this label would make the count wrong. In that case `held` stays null,
  -- and all suspects are released.
  if pg_try_advisory_xact_lock(hashtextextended(worker, 'suspect'::regclass::bigint)) then
    -- Otherwise each claim would read every suspect that the worker has completed.
    delete from suspect s
    where s.job_id = any (array(
      select e.job_id
      from suspect e
      where e.holder = _release_suspects.worker collate "C"
        and not exists (select from job j where j.id = e.job_id offset 0)
      for update skip locked));

    select count(*), min(s.max_held) into held, max_held
    from suspect s
    where s.holder = _release_suspects.worker collate "C"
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
    -- The later jobs of a group are released with its suspect, which preserves their order.
    in_group := case when claimed.group_key is not null
      then array_position(groups, claimed.group_key) end;
    continue when in_group is null and claimed.max_held is null;
    if in_group is null and held < least(max_held, claimed.max_held) then
      update suspect s set holder = _release_suspects.worker where s.job_id = claimed.id;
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
  -- These leases reach no handler, so their release must not interrupt a series of crashes.
  perform _carry_crash_count(u.id, u.token) from unnest(ids, tokens) u (id, token);
  -- Tells the claim to continue. A worker that is full, or was not counted, may hold no suspect.
  perform _set_suspect_threshold(
    case when held is null or held >= max_held then any_max_held else held::integer end);
  return array(
    select r.job_id from release_many(ids, tokens, delays) r
    where r.outcome in ('released', 'cancelled'));
end
$$;

comment on function _release_suspects(bigint[],text) is 'Private: releases the newly claimed suspects that a worker may not hold, and returns their ids.';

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
  predecessor_id constant bigint := case when replaced.linked
    then _predecessor_of(replaced.id, target.id, r.dedup_key) end;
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

  -- A job that holds its group's slot while it is snoozed has a delay beside its position.
  if replaced.turn = _turn_holds_slot() and _keeps_position(replaced, r, clock)
    and not _has_failed(replaced)
  then
    perform _inherit_delay(replaced, coalesce(r.expires_in, target.expires_in), clock);
  end if;
  if predecessor_id is not null then
    perform _lock_named_predecessor(replaced.id, predecessor_id);
  end if;
  if num_nonnulls(replaced.linked, replaced.parent_id, r.parent_id, r.depends_on, r.on_dead) > 0
  then
    perform _link_request(array[replaced.id], r, replaced);
  end if;
  -- _link_request has deleted the job's links, but a successor must go on waiting.
  if predecessor_id is not null then
    perform _link_predecessor(replaced.id, predecessor_id, r);
    perform _await_predecessor(replaced.id, lane);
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
  refunded constant bigint[] := array(select unnest(retryable) except select unnest(failed));
  unrenewed constant bigint[] := array(
    select unnest(retryable) except select unnest(overdue || refunded));
  crashed bigint[];
  stopped bigint[];
begin
  if retryable is not null then
    -- A lease that was not renewed suggests that the job crashed its worker, unless the worker had
    -- begun to stop, or has reported an outage.
    stopped := array(
      select j.id from job j where j.id = any (unrenewed) and _is_stop_announced(j.id, j.token));
    crashed := array(select unnest(unrenewed) except select unnest(stopped));
    perform _record_suspects(crashed);
    perform _record_crashes(crashed);
    perform _record_stopped_attempts(stopped);
    perform _carry_crash_count(j.id, j.token) from job j where j.id = any (refunded);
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
    attempt = j.attempt - (j.id = any (refunded))::integer,
    lease_until = null,
    worker = null,
    turn = case
      -- The next claim must evaluate a parent whose children have ended since a wait woke it.
      when j.turn is null then case
        when j.children = 0 and j.id = any (refunded) and _has_outlasted_children(j.id)
        then _turn_queued() end
      -- A job keeps its group's slot between attempts.
      when j.turn = _turn_holds_slot() or j.lease_until is not null then _turn_holds_slot()
      -- The tail can now pass a late job's position, and the search for queued jobs starts there.
      else _turn_unparked() end,
    children = case
      when j.children = 0 and j.id = any (refunded) and _has_outlasted_children(j.id) then null
      else j.children end,
    -- A job keeps its position if it has a group or becomes unparked.
    resume_at = case when j.group_key is not null
        or j.turn <> _turn_holds_slot() and j.lease_until is null
      then coalesce(j.resume_at, j.run_at) end,
    -- Jobs of its group may be parked behind it.
    awaited = j.awaited or j.turn is not null,
    -- width_bucket finds the id in the sorted array by binary search.
    last_error = case when j.lease_until is null or j.id = any (refunded) then j.last_error
      else errors[width_bucket(j.id, failed)] end
  where j.id = any (retryable || late);
end
$$;

comment on function _requeue_swept_jobs(bigint,bigint[],bigint[],bigint[],text[]) is 'Private: gives retryable and late jobs a new run_at above their lane''s head, where claims find them.';

create or replace function _resolve_request(target queue, r job_request)
returns job_request
language plpgsql
stable
set search_path from current
as $$
declare
  keys record;
begin
  -- Valid attempts and keys, which are the usual arguments, need no further check.
  if r.max_attempts < 1 or not _is_valid_key(r.dedup_key) or not _is_valid_key(r.group_key)
    or num_nonnulls(r.visibility_timeout, r.expires_in, r.retry_backoff, r.retry_factor,
      r.retry_delay, r.retry_max_delay, r.retry_jitter, r.dedup_mode, r.dedup_for,
      r.dedup_max_wait, r.depends_on, r.on_dead) > 0
    or r.options <question mark>| '{dedup_aligned,dedup_offset}'
  then
    r := _checked_request(r);
    -- A debounced job that replaces no other is due after its quiet period.
    if r.dedup_mode = 'debounce' then
      r.delay := least(_fixed_interval(r.dedup_for), _fixed_interval(r.dedup_max_wait));
    end if;
  end if;
  if r.options ->> 'retry_for' is not null then
    r := _apply_retry_for(target, r);
  end if;
  if target.policy <> 'standard' then
    keys := _apply_policy(target, r.dedup_mode, r.dedup_for, r.dedup_key, r.group_key);
    r.dedup_key := keys.dedup_key;
    r.group_key := keys.group_key;
  end if;
  return r;
end
$$;

comment on function _resolve_request(queue,job_request) is 'Private: checks the settings, keys and links of a request. Returns it with the retry settings that retry_for chooses, and with the keys of the queue''s policy.';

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

  -- The heads move during the pause too, or claims would read ever more finished jobs.
  if _maintenance_is_pausing(queue_id) then
    return 'pausing';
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

create or replace function _setting_hint(setting text)
returns text
language plpgsql
stable
set search_path from current
set jit = off
as $$
declare
  max_names constant integer := 8;
  argument_of text[];
  option_of text[];
begin
  -- Functions with options come first, because the rejected call is probably one of them. The
  -- options of a single function are declared only in the section "Options" of its comment.
  select
    array_agg(i.name order by 'options' <> all (p.proargnames), p.proname)
      filter (where setting = any (p.proargnames[1:p.pronargs])),
    array_agg(i.name order by p.proname)
      filter (where strpos(section, E'\n  ' || setting || ': ') > 0)
  into argument_of, option_of
  from _interface() i
  join pg_proc p on p.proname = i.name::name
  cross join split_part(obj_description(p.oid, 'pg_proc'), E'\nOptions:', 2) section
  where p.pronamespace = (select c.relnamespace from pg_class c where c.oid = 'queue'::regclass);
  return nullif(concat_ws(' ',
    'It is a key in the options of '
      || coalesce((
        select array_to_string(o.applies_to, ' and ') || ', as in '
        from _known_options() o where o.name = setting), '')
      || array_to_string(option_of, ' and ') || '.',
    'It is an argument of ' || array_to_string(argument_of[1 : max_names], ', ')
      || case when cardinality(argument_of) > max_names then ' and others.' else '.' end), '');
end
$$;

comment on function _setting_hint(text) is 'Private: returns a hint that says where a rejected setting belongs, or null if no public function has an argument or option of that name.';

create or replace function _supersede(job_id bigint)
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
  members bigint[];
  staying_dead bigint[];
  live_id bigint;
begin
  -- A job that was cancelled under release 0001 has no restore_data.
  update done_job d set restore_data = coalesce(d.restore_data, '{}') || '{"resubmitted": true}'
  where d.id = _supersede.job_id and d.outcome <> 'acked';
  if not found then
    return false;
  end if;
  members := array(
    with recursive tree (id) as (
      select _supersede.job_id
      union
      select l.on_id
      from tree t, lateral (select x.on_id from link x where x.job_id = t.id and x.child offset 0) l
    )
    select t.id from tree t);
  -- A later redrive waits for these locks and then sees the mark. Waiting for an earlier redrive
  -- could deadlock, because the caller may have locked the parent, which a redrive locks next.
  staying_dead := array(
    select d.id from dead_job d where d.id = any (members) for key share skip locked);
  select min(u.id) into live_id
  from (
    select j.id from job j where j.id = any (members)
    union
    select d.id from dead_job d where d.id = any (members)
    except
    select unnest(staying_dead)
  ) u;
  if live_id is not null then
    raise warning 'the new job supersedes a tree that can still run, so work may be done twice'
      using errcode = '01JQ1',
        detail = format('job %s is a descendant of job %s', live_id, job_id),
        hint = 'Cancel the live jobs of the earlier tree if the new tree does their work.';
  end if;
  return true;
end
$$;

comment on function _supersede(bigint) is 'Private: records that a new job takes the external id of a cancelled job. Returns false if that job has been restored or has left history.';

create or replace function _take_dedup_key(
  target queue,
  r job_request,
  out job_id bigint,
  out outcome text
)
language plpgsql
volatile
set search_path from current
as $$
declare
  has_window constant boolean := _dedup_window(r.dedup_mode, r.dedup_for) is not null;
  resolved record;
begin
  if _replaces(r.dedup_mode) then
    -- If a trigger replaces one job again and again, only its last call needs to take effect.
    job_id := _defer_replacement(target, r);
    if job_id is not null then
      outcome := 'replaced';
      return;
    end if;
    -- _take_job_keys could not try this, because a deferred call may have needed the key first.
    job_id := case when not has_window then _take_free_key(target.id, r.dedup_key) end;
    if job_id is not null then
      outcome := 'inserted';
      return;
    end if;
  end if;

  resolved := _resolve_key(target, r.dedup_key, _replaces(r.dedup_mode), has_window);
  outcome := resolved.outcome;
  if outcome = 'existing' then
    job_id := resolved.holder;
    -- The producer may be resubmitting a pipeline whose earlier job can no longer run.
    if r.depends_on is not null then
      perform _warn_of_failed_dependency(job_id);
    end if;
  elsif outcome = 'replaced' then
    job_id := _replace_job(resolved.replaced, target, r);
  else
    job_id := _next_job_id();
    -- A window begins at the job's enqueued_at, so _insert_new_job assigns such a key.
    if not has_window then
      perform _assign_key(target.id, r.dedup_key, job_id, _now(), dedup_for => null);
    end if;
    -- The holder could not be replaced, so the new job is its successor. Under a policy, `ignore`
    -- can take a key from a live job too. A job cannot wait for a job that waits for its parent.
    if resolved.holder is not null and _replaces(r.dedup_mode)
      and (r.parent_id is null or not _waits_for_job(resolved.holder, r.parent_id))
    then
      perform _link_predecessor(job_id, resolved.holder, r);
    end if;
  end if;
end
$$;

comment on function _take_dedup_key(queue,job_request) is 'Private: gives the dedup key of a request to a new job id, or returns or replaces the job that holds it. The result is that of _take_job_keys.';

create or replace function get_job_options(job_id bigint)
returns jsonb
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
set intervalstyle = postgres
as $$
#variable_conflict use_variable
declare
  clock constant timestamptz := _now();
  stored record;
  options jsonb;
  latest jsonb;
begin
  perform _check_not_null('job_id', job_id);
  select jsonb_build_object(
    'outcome', case when f.follow_up_id is null then 'lost' else 'enqueued' end,
    'queue', f.queue, 'job_id', f.follow_up_id)
  into latest
  from (
    select * from follow_up x where x.job_id = job_id
    union all
    select * from follow_up x where x.letter_id = job_id
    offset 0
  ) f
  order by f.died_at desc
  limit 1;

  select 'live' as state, j.settings, j.redrives, j.keep_done, j.expires_in, j.on_dead,
    _letter_options(j.payload) as of_letter
  into stored
  from job j where j.id = job_id
  union all
  select 'dead', d.settings, d.redrives, d.keep_done, d.expires_in, d.on_dead,
    _letter_options(d.payload)
  from dead_job d where d.id = job_id
  union all
  select d.outcome, d.settings, d.redrives,
    -- A job that on_dead has cancelled is kept beyond its keep_done.
    case when d.restore_data <question mark> 'cause' then (d.restore_data ->> 'keep_done')::interval
      else least(d.keep_until, d.done_at + _longest_duration()) - d.done_at end,
    (d.restore_data ->> 'expires_in')::interval, d.restore_data ->> 'on_dead',
    _letter_options(d.payload)
  from done_job d where d.id = job_id and d.keep_until > clock;
  -- A redriven job can finish before the caller asks for its follow-up job.
  if not found then
    return case when latest is not null then jsonb_build_object('follow_up', latest) end;
  end if;

  options := jsonb_build_object(
    'expires_in', justify_hours(stored.expires_in),
    'on_dead', nullif(stored.on_dead, 'declared'),
    'keep_done', (
      select justify_hours(coalesce(stored.keep_done, '0'))
      from queue q
      where q.version = stored.settings and q.keep_done is distinct from stored.keep_done));
  -- The side rows of an acked job are ignored, because a sweep may delete them at any time.
  if stored.state <> 'acked' then
    options := options || jsonb_build_object(
      'keep_dead', justify_hours(_own_keep_dead(job_id, stored.redrives)),
      'on_failure', _failure_hook(job_id, stored.redrives),
      'max_run_time', (
        select justify_hours(l.max_run_time)
        from run_limit l where l.job_id = job_id and l.token = 0));
  end if;
  options := coalesce(stored.of_letter, '{}') || options - array(
    select e.key from jsonb_each(options) e where e.value = 'null');

  -- A death before an upgrade or an import has no record.
  if latest is null and options <question mark> 'on_failure'
    and (stored.state = 'dead' or stored.of_letter is not null or stored.redrives > 0)
  then
    latest := jsonb_build_object(
      'outcome', 'unknown', 'queue', options #> '{on_failure,queue}', 'job_id', null);
  end if;
  return case when latest is null then options else jsonb_set(options, '{follow_up}', latest) end;
end
$$;

comment on function get_job_options(bigint) is $comment$
Returns the options of a job that `get_job` does not show, and its follow-up job.

The JSON object has those of `on_failure`, `max_run_time`, `keep_dead`, `expires_in` and `on_dead`
that the job has set, and `keep_done` if it differs from the queue's. For a dead letter, these are
the options of the job that died. An acked job keeps only `keep_done`. Durations are strings, and a
retention of 104249 days means forever. `retry_for` is stored as the retry settings of `get_job`.

After the death of a job with `on_failure`, the key `follow_up` has the `outcome`, `queue` and
`job_id` of the latest follow-up job. The outcome is `enqueued`, `lost` if the queue did not exist,
or `unknown` if there is no record, as after an import or a move.

Returns null if the job is not stored, except that `follow_up` remains until a sweep deletes it.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select job_id from pgq_sql.enqueue('emails', options => '{"on_failure": {"queue": "emails"}}');
  -- 5
  select pgq_sql.get_job_options(job_id => 5);
  -- {"on_failure": {"queue": "emails"}}
$comment$;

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
  return exists (
    select from stopping_lease s where s.job_id = job_id and abs(s.token) = token);
end
$$;

comment on function _is_stop_announced(bigint,bigint) is 'Private: returns whether announce_stop or report_outage has exempted this lease.';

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
    '_await_predecessor(bigint,bigint)',
    '_begin_claim(text,text,integer,interval,bigint,bigint)',
    '_begin_move()',
    '_cancel_if_queued(bigint)',
    '_cancel_superseded(bigint[],text[])',
    '_cancelled_for(bigint[])',
    '_cause_has_returned(bigint)',
    '_cause_kept_until(bigint)',
    '_check_period(text,interval)',
    '_check_schedule_owner(schedule_declaration,jsonb)',
    '_check_schedule_record(jsonb)',
    '_check_stranded_work(queue)',
    '_choose_candidates(queue,integer,bigint,boolean,boolean,integer,bigint,boolean)',
    '_claim_must_maintain(bigint,boolean)',
    '_claim_one_queue(text,text,integer,interval,bigint,boolean,bigint,boolean)',
    '_claim_under_limits(text,text,integer,interval,bigint,boolean,boolean,boolean,bigint)',
    '_confirm_pruning(schedule_declaration,boolean,timestamp with time zone)',
    '_cost_of_ending()',
    '_cost_of_review()',
    '_count_and_hold_groups(queue,group_state[],text[],timestamp with time zone,bigint)',
    '_crash_limit(bigint)',
    '_death_findings()',
    '_declaration_items(schedule_declaration,jsonb[],boolean)',
    '_defer_reviews(bigint[])',
    '_delete_dormant_schedules(text[])',
    '_delete_expired_history(regclass,date,integer)',
    '_died_of_expiry(bigint)',
    '_drop_queue(queue,boolean)',
    '_early_objects()',
    '_ended_by_lease(text)',
    '_ended_transactions()',
    '_evaluate_dependencies(bigint[],bigint)',
    '_evaluate_next_in_groups(queue,text[],bigint)',
    '_evaluate_next_in_lanes(bigint,integer,bigint)',
    '_expired_lease_hint()',
    '_exported_schedules(bigint[])',
    '_fail_attempts(bigint[],integer[],bigint[],text[],timestamp with time zone)',
    '_fatal_crash_error(bigint)',
    '_follow_up_queues(bigint[],timestamp with time zone)',
    '_group_may_start(queue,text,timestamp with time zone,bigint)',
    '_has_evidence_of_claims(queue,timestamp with time zone,timestamp with time zone,timestamp with time zone,text[])',
    '_has_failed(job)',
    '_has_months(interval)',
    '_has_succeeded(bigint)',
    '_has_successor(declared_schedule,timestamp with time zone)',
    '_held_groups(queue,timestamp with time zone)',
    '_history_indexes()',
    '_history_partitions()',
    '_import_pause_note()',
    '_import_schedule_records()',
    '_index_history(regclass)',
    '_index_unused_history()',
    '_irregular_history(bigint[],timestamp with time zone,integer)',
    '_is_frequent(schedule,timestamp with time zone)',
    '_is_key_held(bigint,text)',
    '_is_maintained_by_others(bigint)',
    '_is_moving()',
    '_is_open_to_public()',
    '_is_paused_by_import(schedule)',
    '_is_predecessor_link(boolean,jsonb)',
    '_is_refunded(bigint,bigint)',
    '_is_worker_label(text)',
    '_job_writes()',
    '_jobs_to_import()',
    '_keep_unwanted()',
    '_keep_without_cause(bigint)',
    '_known_options()',
    '_last_failed_run(job,timestamp with time zone)',
    '_last_sweep_at()',
    '_latest_failures(bigint,integer)',
    '_link_dependencies(bigint[],bigint[])',
    '_link_predecessor(bigint,bigint,job_request)',
    '_lock_and_cancel_batch(jsonb,bigint[],boolean,boolean)',
    '_lock_named_predecessor(bigint,bigint)',
    '_lock_recoverable_jobs(bigint,mark,integer,integer,integer,timestamp with time zone)',
    '_lost_race(queue)',
    '_maintenance_is_pausing(bigint)',
    '_mark_evaluated(bigint,bigint)',
    '_max_maintenance_pause()',
    '_max_refunded_stops()',
    '_mean_failed_seconds(task_minute)',
    '_member_jobs(bigint[])',
    '_missing_schedules(timestamp with time zone)',
    '_move_legacy_history()',
    '_move_recovery_cursor(bigint,timestamp with time zone,bigint)',
    '_new_write_limit()',
    '_next_side_row_check(bigint,timestamp with time zone,timestamp with time zone)',
    '_notify_findings()',
    '_notify_waiters()',
    '_open_write_budget()',
    '_park_backlogs(bigint[],integer)',
    '_park_blocked_groups(queue,integer,bigint,boolean)',
    '_parked_groups(queue,integer,timestamp with time zone)',
    '_pass_to_predecessor(loose_end,bigint,boolean)',
    '_pause_sweeps(bigint,interval)',
    '_polling_lock_key(timestamp with time zone)',
    '_polling_period_end(timestamp with time zone)',
    '_postpone(bigint[],bigint[],text[])',
    '_predecessor_mark()',
    '_predecessor_of(bigint,bigint,text)',
    '_preview_dependents(bigint[])',
    '_put_list_in_force(schedule_declaration,text[],boolean,boolean,timestamp with time zone)',
    '_queues_to_export(text[])',
    '_rank_lock_key(timestamp with time zone,integer)',
    '_ready_jobs_go_first(bigint)',
    '_recent_death_findings()',
    '_recent_history(bigint[],timestamp with time zone,integer)',
    '_record_declarer(schedule_report,timestamp with time zone)',
    '_record_discarded_jobs(bigint[])',
    '_recovery_cursor_id(bigint)',
    '_release_advice_lock()',
    '_reserve_writes(integer)',
    '_restart_period(declared_schedule,boolean,timestamp with time zone)',
    '_restore_batch(jsonb,bigint[],boolean)',
    '_restore_cancelled_job(done_job)',
    '_restore_dependents(bigint[])',
    '_restore_obstacle(done_job,bigint[])',
    '_review_cancelled_job(bigint)',
    '_review_cancelled_jobs(bigint[],integer)',
    '_review_dependents(bigint[])',
    '_review_next_dependents(bigint,bigint,bigint)',
    '_review_schedule(declared_schedule,boolean,timestamp with time zone)',
    '_review_within_budget(bigint[])',
    '_revive_schedule(text)',
    '_run_claim(text,text,integer,interval,bigint,boolean,bigint,boolean,boolean)',
    '_run_claim_rounds(text,text,integer,interval,bigint,boolean,boolean,boolean,bigint)',
    '_sample_dead_by_error(text,bigint[],bigint[])',
    '_sample_pages(regclass)',
    '_sample_retrying_by_error(bigint[])',
    '_sampling_lock_key(bigint)',
    '_scale_sample(bigint,bigint,bigint)',
    '_scan_by_run_time(queue,integer,boolean,integer,boolean,bigint)',
    '_scan_in_turn(queue,integer,boolean,boolean,bigint)',
    '_search_history_index(jsonb,integer)',
    '_search_jobs(jsonb,bigint,integer,bigint,integer)',
    '_set_advice_state(jsonb)',
    '_set_write_limit(bigint)',
    '_settle_crashes(bigint[],bigint[],text[],interval[])',
    '_slowly_failing_jobs(timestamp with time zone)',
    '_starts_with_blocked_groups(queue)',
    '_starts_with_expired_job(bigint,timestamp with time zone)',
    '_sweep_discarded_jobs(integer)',
    '_sweep_pause_end(bigint)',
    '_sweep_stopped_attempts(integer)',
    '_trim_unswept_history(timestamp with time zone)',
    '_try_advice_lock(bigint)',
    '_try_history_lock()',
    '_undo_crash(crash_count)',
    '_unreported_declarers(declared_schedule)',
    '_until_cause_ends()',
    '_use_existing_child(bigint,bigint,bigint)',
    '_waits_for_job(bigint,bigint)',
    '_window_has_ended(bigint,text)',
    '_with_letter_queues(bigint[])',
    '_with_postponed_side_rows(bigint[])',
    '_without_ids(bigint[],bigint[])',
    '_without_key(jsonb,text)',
    '_write_limit_for(integer,bigint)',
    '_writes_left()',
    '_writes_until(bigint)',
    '_yield_slot_to_children(bigint)',
    'begin_action(text)',
    'end_action(text,text)',
    'preview_cancel(bigint[])',
    'purge_history(text,integer)',
    'report_outage(bigint[],bigint[])',
    'report_schedules(text,text[],jsonb[],text,boolean,boolean,interval)',
    'wait_advice()']);
  return query select 'relation', unnest(array[
    'declared_schedule',
    'discarded_job',
    'dormant_schedules',
    'imported_job',
    'operator_action',
    'schedule_report',
    'stopped_attempt']);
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
      -- As in _serves_queue, which would cost a call for each queue.
      and (c.name = u.pattern collate "C" or not exists (
        select
        from (select s.name, s.current from queue s where s.dead_letter_queue_id = c.id offset 0) s
        where s.current and s.name like _like_pattern(u.pattern) collate "C" escape '!'))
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
      and not exists (
        select from job j
        where j.id = e.job_id
          and (j.token = abs(e.token)
            or e.token between j.token - _max_refunded_stops() and j.token
              and _is_stop_announced(j.id, j.token - (j.lease_until is not null)::integer))
        offset 0)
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
  if _is_open_to_public() then
    perform _check_caller('announce_stop');
  end if;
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
Records that the consumer of these leases has begun to stop, so that a kill uses no attempt.

Call it as soon as the consumer is told to stop, and again for the jobs of a claim that returns
later. Continue to renew and settle the leases. If one expires, as after SIGKILL, the job is
released, even on its last attempt or at its `max_run_time`. The expiry records no error, does not
count towards `max_crashes`, and does not make the job a suspect.

Do not call it if the consumer stops because it is unhealthy, since one of its jobs may be the
cause. So that such a job still ends, an expiry uses an attempt if the job's previous 20 leases were
announced too. In a queue with `max_running` or `rate_limit`, 10 leases can suffice.

Returns the number of these leases that are valid, and ignores the others. The call can be repeated.

Arguments:
  job_ids: The jobs, as `claim` returned them.
  tokens: The token of each job's lease. All arrays must have the same length.

Errors: 22023.

Example:
  select pgq_sql.announce_stop(job_ids => '{1}', tokens => '{1}');
  -- 1
$comment$;

create or replace function poll_queues_expecting_commits(queues text[])
returns table (ordinal bigint, queue text, due_in interval)
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  if _is_open_to_public() then
    perform _check_caller('poll_queues_expecting_commits');
  end if;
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
  if _is_open_to_public() then
    perform _check_caller('save_retry_state');
  end if;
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
  job_id: The id of the job.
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
    'Transactions that notify commit one at a time, in all databases of the server. Call '
      'wait_advice in your own consumers, or set notify => false on their queues. Also look for a '
      'frozen worker, other programs that send NOTIFY, and an absent synchronous standby.';
end
$$;

comment on function _notify_findings() is 'Private: returns doctor''s finding about sessions that keep waiting for the lock of NOTIFY.';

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
  if _is_open_to_public() then
    perform _check_caller('wait_advice');
  end if;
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
  if _next_maintenance_at(queue_id) <= 0 then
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
begin
  return query
  -- A job that outlasts its lease can die before anyone looks. It then harms no worker, so the
  -- severity is lower than in _crash_findings.
  select 'info', 'job keeps crashing', format('queue "%s"', q.name),
    format('%s or more jobs have died of a crash in 24 hours, such as job %s',
      count(*), max(j.id)),
    _expired_lease_hint() || 'A job may have done its work, so check before you redrive it. '
      || _listing_hint(jsonb_build_object(
        'queue', q.name, 'state', 'dead', 'ids', array_agg(j.id order by j.id)))
  from queue q
  cross join lateral (
    select x.id, x.reason, x.error, x.attempt
    from dead_job x
    where x.queue_id = q.id and x.dead_at > since
    order by x.dead_at desc
    limit 100
  ) j
  where q.current and j.reason = 'max attempts exceeded'
    and _ended_by_lease(j.error) = 'expiry' and j.attempt >= _crashes_until_isolated()
  group by q.name
  order by q.name;
end
$$;

comment on function _death_findings() is 'Private: returns doctor''s findings about jobs that died of expired leases.';

create or replace function _await_predecessor(job_id bigint, lane_id bigint)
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
  predecessor_id constant bigint := (
    select l.on_id from link l
    where l.job_id = _await_predecessor.job_id and _is_predecessor_link(l.child, l.result));
begin
  if predecessor_id is null then
    return;
  end if;
  perform _add_lane(lane_id, linked => true);
  update job j
  set linked = true,
    children = null,
    turn = case when j.run_at < 'infinity' then _turn_parked_dependency()
      else coalesce(j.turn, _turn_queued()) end,
    waits_for = case when j.run_at < 'infinity' then predecessor_id else j.waits_for end,
    resume_at = _time_to_resume(j, _now()),
    run_at = 'infinity'
  where j.id = job_id;
  -- The trigger link_committed does the rest, unless this transaction has locked the predecessor or
  -- the trigger has fired before the job existed.
  if (predecessor_id = any (_pending_link_flags())) is not true then
    perform _flag_linked(array[predecessor_id]);
    perform _cancel_if_queued(predecessor_id);
  end if;
end
$$;

comment on function _await_predecessor(bigint,bigint) is 'Private: parks a newly inserted job on its predecessor, if it has one.';

create or replace function _begin_claim(
  queue text,
  worker text,
  n integer,
  visibility_timeout interval,
  max_bytes bigint,
  inout write_limit bigint,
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
    where q.name = _begin_claim.queue collate "C" and q.current;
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
    write_limit := coalesce(write_limit, _new_write_limit());
    select bool_or(l.ordered), bool_or(_lane_has_side_rows(l)) into has_groups, has_side_rows
    from lane l where l.id between _first_lane(_begin_claim.id) and _last_lane(_begin_claim.id);
    -- One flag of the lane covers both jobs that wait for others and the queue's max_run_time.
    if has_side_rows then
      -- Even a call that claims nothing applies on_dead to the first jobs.
      perform _evaluate_next_in_lanes(id, greatest(n, 0), write_limit);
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

comment on function _begin_claim(text,text,integer,interval,bigint,bigint) is 'Private: checks the arguments of a claim, maintains its queue, and returns what _run_claim needs to lease the jobs.';

create or replace function _begin_move()
returns text
language sql
volatile
return set_config(_setting_name('move'), 'on', true);

comment on function _begin_move() is 'Private: makes _is_moving true until the transaction ends.';

create or replace function _cancel_if_queued(job_id bigint)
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
  predecessor_id bigint;
begin
  loop
    select _predecessor_of(j.id, _queue_of(j.lane_id), j.dedup_key) into predecessor_id
    from job j where j.id = job_id and j.lease_until is null
    for update skip locked;
    exit when not found;
    exit when cardinality(_cancel_superseded(array[job_id], null)) = 0;
    job_id := predecessor_id;
  end loop;
end
$$;

comment on function _cancel_if_queued(bigint) is 'Private: applies _cancel_superseded to a job that has just gained a successor, if the job has no lease. It repeats this for the predecessor of each job that it cancels.';

create or replace function _cancel_superseded(ids bigint[], errors text[])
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
  cancelled bigint[];
  successors bigint[];
  ended job[];
begin
  select array_agg(j.id order by j.id), array_agg(successor.id order by j.id)
  into cancelled, successors
  from (
    select x.id, x.attempt, x.lease_until, x.token,
      coalesce(nullif(x.run_at, 'infinity'), x.resume_at) as due
    from job x
    where x.id = any (ids) and x.dedup_key is not null
    offset 0
  ) j
  cross join lateral (
    select s.id, coalesce(nullif(s.run_at, 'infinity'), s.resume_at) as due
    from link l
    cross join lateral (
      select x.id, x.run_at, x.resume_at from job x where x.id = l.job_id offset 0) s
    where l.on_id = j.id and l.on_id > 0 and _is_predecessor_link(l.child, l.result)
    limit 1
  ) successor
  -- The job of an earlier window still runs, unless its delay would postpone its successor. If any
  -- delay were enough, steady requests with one delay would cancel every job.
  where (_has_started(j.token) or j.due > greatest(successor.due, _now()))
    and not exists (
      select from link l
      where l.on_id = j.id and l.on_id > 0 and not _is_predecessor_link(l.child, l.result)
      offset 0)
    -- A parent that has not failed is about to run for the results of its children.
    and not exists (
      select from link l
      where l.job_id = j.id and l.child
        and (l.outcome is null or j.attempt = 0 and j.lease_until is null)
      offset 0);
  if cancelled is null then
    return '{}'::bigint[];
  end if;

  update job j
  set last_error = left(errors[width_bucket(j.id, ids)], 8192)
  where j.id = any (cancelled) and errors[width_bucket(j.id, ids)] is not null;
  with removed as (
    delete from job j where j.id = any (cancelled) returning j
  )
  select array_agg(r.j) into ended from removed r;
  perform _finish_jobs(ended, 'cancelled');

  -- Neither restore_job nor a repetition of the earlier request may bring the old payload back.
  update done_job d
  set restore_data = d.restore_data || '{"resubmitted": true}'
  where d.id = any (cancelled);
  perform _forward_external_ids(u.id, u.successor_id)
  from unnest(cancelled, successors) u (id, successor_id);
  -- The signals are copied, because moving them could wait for a sweep.
  insert into job_step (job_id, created_at, sweep_at, bytes, is_signal, name, value)
  select u.successor_id, s.created_at, _now(), s.bytes, true, s.name, s.value
  from unnest(cancelled, successors) u (id, successor_id)
  cross join lateral (
    select * from job_step x
    where x.job_id = u.id and x.depth = 0 and x.is_signal and x.outcome is null
    offset 0) s
  on conflict do nothing;
  return cancelled;
end
$$;

comment on function _cancel_superseded(bigint[],text[]) is 'Private: cancels those of the jobs that have a successor, and returns their ids in ascending order. Each job is in its queue, or its last attempt has ended without an ack.';

create or replace function _cancelled_for(ids bigint[])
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
  waiting constant bigint[] := array(
    select distinct w.id
    from unnest(array(select l.job_id from link l where l.on_id = any (ids) and l.on_id > 0)) w (id)
    where not exists (select from job j where j.id = w.id offset 0));
begin
  -- Most calls end here, and so take no lock on history.
  if waiting = '{}' then
    return waiting;
  end if;
  return array(
    select w.id
    from unnest(waiting) w (id)
    where exists (
      select from done_job d
      where d.id = w.id and d.keep_until > clock and d.restore_data <question mark> 'cause'
      offset 0)
    order by w.id);
end
$$;

comment on function _cancelled_for(bigint[]) is 'Private: returns the jobs that on_dead has cancelled while they waited directly for one of the given jobs, in id order.';

create or replace function _cause_has_returned(job_id bigint)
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
  return exists (
      select from link l, lateral (select from job j where j.id = l.on_id offset 0) p
      where l.job_id = job_id and l.outcome is null)
    or exists (select from link l where l.job_id = job_id)
      and not exists (select from link l where l.job_id = job_id and l.outcome <> 'acked');
end
$$;

comment on function _cause_has_returned(bigint) is 'Private: returns whether a child or dependency of a job that on_dead has cancelled was redriven or restored since.';

create or replace function _cause_kept_until(job_id bigint)
returns timestamptz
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
  failed_id bigint;
  kept_until timestamptz;
begin
  for failed_id in select l.on_id from link l where l.job_id = job_id and l.outcome <> 'acked' loop
    kept_until := greatest(kept_until, case
      when exists (select from dead_job d where d.id = failed_id) then _until_cause_ends()
      when exists (
        select from _successor(failed_id) letter (id), _stored_job(letter.id, clock) s
        where s.state <> 'acked') then _until_cause_ends()
      else (
        select d.keep_until from done_job d
        where d.id = failed_id and d.keep_until > clock and d.restore_data <question mark> 'cause'
        limit 1)
    end);
    exit when kept_until = _until_cause_ends();
  end loop;
  return kept_until;
end
$$;

comment on function _cause_kept_until(bigint) is 'Private: returns until when the failures that cancel a job can be undone by a redrive, or null if none of them can.';

create or replace function _check_period(what text, period interval)
returns void
language plpgsql
stable
set search_path from current
as $$
begin
  if _has_months(period) then
    raise exception '% must not have months or years, because they vary in length', what
      using errcode = '22023',
        detail = format('%s = %s', what, period),
        hint = case what
          when 'every'
          then 'Use cron => ''@monthly'', ''0 0 1 */3 *'' for quarters, or ''@yearly''.'
          else 'Put the month or year into dedup_key, or use a schedule with cron => ''@monthly''.'
        end || ' For a fixed period, give the number of days.';
  end if;
end
$$;

comment on function _check_period(text,interval) is 'Private: rejects months and years in `every` or in an aligned dedup_for.';

create or replace function _check_schedule_owner(list schedule_declaration, definition jsonb)
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  other constant text := (
    select o.application
    from schedule_owner o
    join schedule s on s.name = o.schedule and s.changed_at = o.changed_at
    where o.schedule = (definition ->> 'name') collate "C" and o.state = 'declared'
      and o.queues is null and o.application <> list.application
      and o.digest <> _json_digest(definition)
      and not exists (select from dormant_schedules d where d.name = s.name));
begin
  if other is not null then
    raise exception 'schedule "%" belongs to application "%"', definition ->> 'name', other
      using errcode = 'JQ004',
        hint = format('Rename the schedule. To move it to application "%s", start one worker with '
          '--force-schedules, or call declare_schedules with force.', list.application);
  end if;
end
$$;

comment on function _check_schedule_owner(schedule_declaration,jsonb) is 'Private: rejects a definition that would replace the schedule of another named application.';

create or replace function _check_schedule_record(fields jsonb)
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  s constant schedule := jsonb_populate_record(null::schedule, fields);
begin
  perform _check_queue_name(s.queue);
  perform _check_schedule(s.name, s.misfire,
    case when s.misfire_window > '0' then greatest(s.misfire_window, '1 s')
      else s.misfire_window end,
    s.overlap);
  perform _check_times(
    s.cron, case when s.every > '0' then greatest(s.every, '1 s') else s.every end, s.timezone);
  perform _check_period('every', s.every);
  perform _check_run_options(s.max_attempts, s.visibility_timeout, s.expires_in, s.retry_backoff,
    s.retry_factor, s.retry_delay, s.retry_max_delay, s.retry_jitter);
  perform _check_group(s.group_key);
  perform _check_dedup(s.dedup_key, null, null, null, timed => false);
  perform _apply_job_options(null, nullif(fields -> 'options', 'null'));
  if not _is_valid_priority(s.priority) or jsonb_typeof(s.headers) <> 'object' then
    raise exception 'field "priority" or "headers" has an invalid value' using errcode = '22023';
  end if;
end
$$;

comment on function _check_schedule_record(jsonb) is 'Private: validates the fields of a schedule in an export.';

create or replace function _check_stranded_work(target queue)
returns void
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  named_by text;
begin
  if exists (select from dead_job d where d.queue_id = target.id) then
    raise exception 'the queue has dead jobs'
      using errcode = 'JQ004',
        detail = format('queue "%s"', target.name),
        hint = 'Redrive or discard them, or use force => true. They can then never be redriven.';
  end if;

  -- The index of expiry days has these jobs together. That of the queue has all its history.
  select format('job %s', d.id) into named_by
  from (
    select x.id, x.queue_id from done_job_expiring x
    where (x.keep_until at time zone 'UTC')::date = (_until_cause_ends() at time zone 'UTC')::date
    offset 0
  ) d
  where d.queue_id = target.id
  limit 1;
  if found then
    raise exception 'the queue has cancelled jobs that a redrive would restore'
      using errcode = 'JQ004',
        detail = format('%s of queue "%s"', named_by, target.name),
        hint = 'Redrive or discard the dead jobs that they waited for, or use force => true.';
  end if;

  select format('schedule "%s"', o.schedule) into named_by
  from schedule_option o
  where o.options #>> '{on_failure,queue}' = target.name
    -- A DELETE on the view schedules leaves the options behind.
    and exists (
      select from schedule s where s.name = o.schedule and s.queue <> target.name offset 0)
  union all
  select format('job %s', h.job_id)
  from failure_hook h
  where h.job_id > 0 and h.on_failure ->> 'queue' = target.name
    and (exists (select from job j where j.id = h.job_id offset 0)
      or exists (select from dead_job d where d.id = h.job_id offset 0))
  union all
  select format('dead letter %s', f.letter_id)
  from follow_up f
  where f.letter_id is not null and f.queue = target.name
    and exists (select from job j where j.id = f.letter_id offset 0)
  limit 1;
  if found then
    raise exception 'the queue receives follow-up jobs'
      using errcode = 'JQ004',
        detail = format('the on_failure of %s names queue "%s"', named_by, target.name),
        hint = 'Finish or remove the jobs and schedules that name it, or use force => true. Their '
          'follow-up jobs are then lost.';
  end if;
end
$$;

comment on function _check_stranded_work(queue) is 'Private: rejects the drop of a queue that has dead jobs or jobs that a death has cancelled, which could then never return, or that an on_failure names.';

create or replace function _choose_candidates(
  target queue,
  n integer,
  max_bytes bigint,
  linked boolean,
  together boolean,
  round integer,
  write_limit bigint,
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
  -- 1. Lock groups and select their next jobs. Round robin leaves a batch of ungrouped jobs for
  -- claim_group to the next round, which scans in order.
  if use_round_robin or round = 1 and 'group_order' = any (features) then
    use_round_robin := true;
    front := _scan_in_turn(
      target, case when together then 1 else n end, linked, limited, write_limit);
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
    front := _scan_by_run_time(target, n, together, round, limited, write_limit);
    perform _spend_locks(cardinality(front.groups));
    free := front.free;
    -- Read the tail under the group locks: a slot holder may be in a lane that was just added.
    tail := _queue_tail(target.id, clock);
    jobs_may_remain := front.reached_target;
    if cardinality(front.unevaluated) > 0 then
      jobs_may_remain :=
        _evaluate_dependencies(front.unevaluated[1:1000], write_limit) > 0 or jobs_may_remain;
    end if;
    if linked then
      perform _evaluate_next_in_groups(target, front.groups, write_limit);
    end if;
    -- test point: grouped claim clock
    clock := _now();
    -- The scan's snapshot preceded the group locks, so the jobs are selected in a new one.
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
  -- 2. If a group can have several candidates, none may overtake one that is locked.
  if several and cardinality(grouped) > 1 then
    -- test point: lock candidates in order
    candidates := _try_lock_in_order(
      candidates, grouped, case when together then 1 else n end, clock);
  end if;
  -- 3. For claim_group, replace the candidates with one batch.
  if together and cardinality(candidates) > 0 then
    candidates := _choose_batch(target, candidates, ungrouped, n, tail, clock);
    clock := _now();
  end if;
  -- 4. Keep the first candidates, up to max_bytes. They are locked first, so that the jobs of other
  -- claims do not count.
  if n > 1 and max_bytes is not null then
    if cardinality(free) > 0 then
      candidates := _order_candidates(free, candidates, not several);
      free := '{}';
    end if;
    candidates := _trim_to_bytes(_try_lock_ready(candidates, n, clock), max_bytes);
  end if;
  skipped_jobs := front.skipped_jobs;
  reached_target := front.reached_target;
  if states is not null then
    select array_agg(j.id), array_agg(j.group_key) into ids, keys
    from job j where j.ctid = any (candidates);
  end if;
end
$$;

comment on function _choose_candidates(queue,integer,bigint,boolean,boolean,integer,bigint,boolean) is 'Private: selects the jobs that one round of _run_claim_rounds should try to lease.';

create or replace function _claim_one_queue(
  queue text,
  worker text,
  n integer,
  visibility_timeout interval,
  max_bytes bigint,
  together boolean,
  write_limit bigint,
  missing_ok boolean
)
returns setof claimed_job
language plpgsql
volatile
set search_path from current
as $$
begin
  -- An exception block starts a subtransaction, which a named queue does not need.
  if not missing_ok then
    return query select * from _run_claim(
      queue, worker, n, visibility_timeout, max_bytes, together, write_limit);
    return;
  end if;
  begin
    -- test point: claim matched queue
    return query select * from _run_claim(
      queue, worker, n, visibility_timeout, max_bytes, together, write_limit);
  exception when sqlstate 'JQ001' then
    -- _run_claim raises the error before it returns any row.
    return;
  end;
end
$$;

comment on function _claim_one_queue(text,text,integer,interval,bigint,boolean,bigint,boolean) is 'Private: calls _run_claim. With `missing_ok`, it returns no rows if the queue does not exist, as when it was dropped after it matched a pattern.';

create or replace function _claim_under_limits(
  queue text,
  worker text,
  n integer,
  visibility_timeout interval,
  max_bytes bigint,
  together boolean,
  popping boolean,
  has_side_rows boolean,
  write_limit bigint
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
  reserved_locks constant integer := 400;
  target constant queue := _find_queue(queue);
  state throttle;
begin
  if target.paused then
    return;
  end if;
  perform _require_read_committed('claiming from a queue with groups or limits');
  -- A call that claims from many queues reserves most of its locks for those that can start a job.
  if _locks_left() < reserved_locks then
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
  -- One claim per queue proceeds at a time. The state is null if another holds the limit lock.
  if n < 1 or state.queue_id is null then
    return;
  end if;
  return query
  with claimed as materialized (
    select * from _run_claim_rounds(queue, worker, n, visibility_timeout, max_bytes, together,
      popping, has_side_rows, write_limit)
  ), recorded as (
    insert into throttle (queue_id, job_ids, tokens, counted_until, counted)
    select target.id, state.job_ids || array_agg(c.job_id), state.tokens || array_agg(c.token),
      -- Starts in the same hundredth of the interval share an entry, which bounds the arrays. They
      -- count for one interval from the end of that hundredth.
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

comment on function _claim_under_limits(text,text,integer,interval,bigint,boolean,boolean,boolean,bigint) is 'Private: claims as many of n jobs as max_running and rate_limit allow.';

create or replace function _cost_of_review()
returns integer
language sql
immutable
return 10;

comment on function _cost_of_review() is 'Private: the rows that maintenance charges for each call of _review_cancelled_job.';

create or replace function _count_and_hold_groups(
  target queue,
  states group_state[],
  started text[],
  clock timestamptz,
  write_limit bigint,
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
    if _writes_until(write_limit) > 0 then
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

comment on function _count_and_hold_groups(queue,group_state[],text[],timestamp with time zone,bigint) is 'Private: updates the locked groups after a round of a claim has leased its jobs. `started` has the group of each attempt that began at `clock`.';

create or replace function _crash_limit(job_id bigint)
returns integer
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
    select (
      select o.value::integer from queue_option o
      where o.queue_id = _queue_of(j.lane_id) and o.name = 'max_crashes')
    from job j
    -- Its producer has committed, so an outbox job is retried until it is delivered.
    where j.id = job_id and not _is_outbox_job(j.max_attempts, j.headers));
end
$$;

comment on function _crash_limit(bigint) is 'Private: returns the max_crashes that applies to a job, or null if there is no limit.';

create or replace function _declaration_items(
  list schedule_declaration,
  definitions jsonb[],
  name_is_shared boolean
)
returns table (
  name text, definition jsonb, declared_digest bytea, present boolean, overwritten boolean,
  awaits_dormancy boolean
)
language plpgsql
stable
set search_path from current
as $$
begin
  return query
  select n.name, n.definition, o.digest, s.name is not null,
    s.changed_at <> o.changed_at and o.state <> 'pruned',
    t.queues is not null and t.dormant_since is null
  from (
    select (d ->> 'name') collate "C", d from unnest(definitions) d
    union all
    select o.schedule, null
    from schedule_owner o
    -- A schedule that a direct call has changed no longer belongs to the application.
    join schedule s on s.name = o.schedule and s.changed_at = o.changed_at
    where _is_same_application(list, o.application, o.queues)
      and not name_is_shared
      and o.state <> 'pruned'
      and o.schedule <> all (list.schedules)
  ) n (name, definition)
  left join schedule_owner o on o.schedule = n.name
  left join declared_schedule t on t.schedule = n.name
  left join schedule s on s.name = n.name;
end
$$;

comment on function _declaration_items(schedule_declaration,jsonb[],boolean) is 'Private: returns the schedules of a list, and with a null definition those that its named application no longer lists.';

create or replace function _defer_reviews(ids bigint[])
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
  queue_ids bigint[];
begin
  if ids = '{}' then
    return;
  end if;
  with deferred as (
    insert into passed_over (queue_id, job_id)
    select d.queue_id, u.id
    from unnest(ids) u (id), lateral (select x.queue_id from done_job x where x.id = u.id limit 1) d
    returning queue_id
  )
  select array_agg(distinct d.queue_id) into queue_ids from deferred d;
  perform _notify_if_idle(q.id) from unnest(queue_ids) q (id);
end
$$;

comment on function _defer_reviews(bigint[]) is 'Private: makes the maintenance of their queues call _review_cancelled_job for these jobs.';

create or replace function _delete_dormant_schedules(names text[])
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  dormant text;
begin
  for dormant in
    select d.schedule
    from declared_schedule d
    join schedule s on s.name = d.schedule and s.changed_at = d.changed_at
    where d.schedule = any (names collate "C") and d.dormant_since is not null
    for update skip locked
  loop
    perform _prune_schedule(dormant, _now());
    -- Without an owner, even a refused list creates the schedule again, as a rollback requires.
    delete from schedule_owner o where o.schedule = dormant collate "C";
  end loop;
end
$$;

comment on function _delete_dormant_schedules(text[]) is 'Private: deletes those of the named schedules that are dormant.';

create or replace function _delete_expired_history(part regclass, today date, n integer)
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
    limit $2$sql$, part) using today, n
  loop
    exit when bytes >= allowed;
    taken := taken || address;
    bytes := bytes + size;
  end loop;
  perform _spend_budget('history', cardinality(taken),
    case when cardinality(taken) < n then bytes else allowed end);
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

comment on function _delete_expired_history(regclass,date,integer) is 'Private: deletes up to n rows that expired before today from a history partition, and returns the number of days that they belonged to.';

create or replace function _died_of_expiry(job_id bigint)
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
    with recursive lineage (parent_id, reason) as (
      select d.parent_id, d.reason from dead_job d where d.id = job_id
      union
      select d.parent_id, d.reason
      from lineage a, lateral (select * from dead_job x where x.id = a.parent_id offset 0) d
      where a.reason = 'parent died'
    )
    select from lineage a where a.reason = 'expired');
end
$$;

comment on function _died_of_expiry(bigint) is 'Private: returns whether a dead job has expired, or has died with an ancestor that has.';

create or replace function _drop_queue(target queue, force boolean)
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
  other text;
  dropped bigint := 0::bigint;
begin
  select q.name into other from queue q where q.dead_letter_queue_id = target.id and q.current;
  if found then
    raise exception 'cannot drop a queue that is in use as a dead_letter_queue'
      using errcode = 'JQ004',
        detail = format('queue "%s" receives the dead letters of "%s"', target.name, other),
        hint = 'First change the other queue''s dead_letter_queue with alter_queue.';
  end if;
  if not force and exists (
    select from job j
    where j.lane_id between _first_lane(target.id) and _last_lane(target.id) and j.lane_id > 0)
  then
    raise exception 'the queue has jobs'
      using errcode = 'JQ004',
        detail = format('queue "%s"', target.name),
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
  perform _notify_queue_change(target, dropped => true);
  return dropped;
end
$$;

comment on function _drop_queue(queue,boolean) is 'Private: drops a queue, and with force its live jobs. Returns the number of jobs deleted.';

create or replace function _evaluate_dependencies(ids bigint[], write_limit bigint)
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
  allowed constant bigint[] := ids[1:least(_writes_until(write_limit), cardinality(ids))::integer];
  locked constant bigint[] := array(
    select j.id from job j where j.id = any (allowed) order by j.id for update skip locked);
  queue_id constant bigint := (select _queue_of(j.lane_id) from job j where j.id = locked[1]);
begin
  perform _park_dependents(locked);
  -- A cancelled job can have many dependents of its own, so the limit is tested after each.
  for dependent in select j.id, j.on_dead from job j where j.id = any (locked) order by j.id loop
    continue when _failed_dependency(dependent.id, dependent.on_dead) is null;
    perform _apply_on_dead(array[dependent.id]);
    exit when _writes_until(write_limit) = 0;
  end loop;
  update job j
  set turn = case when j.group_key is not null then j.turn end,
    children = (select count(*) from link l where l.job_id = j.id and l.child),
    on_dead = nullif(j.on_dead, 'declared')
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

comment on function _evaluate_dependencies(bigint[],bigint) is 'Private: evaluates the prerequisites of jobs of one queue and returns how many may run. The others are parked, or cancelled or held according to on_dead.';

create or replace function _evaluate_next_in_groups(target queue, groups text[], write_limit bigint)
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
      limit _writes_until(write_limit));
    exit when candidates in ('{}', evaluated);
    perform _evaluate_dependencies(candidates, write_limit);
    evaluated := candidates;
  end loop;
end
$$;

comment on function _evaluate_next_in_groups(queue,text[],bigint) is 'Private: evaluates the dependencies of the next jobs in each group.';

create or replace function _evaluate_next_in_lanes(queue_id bigint, n integer, write_limit bigint)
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
  write_limit := _write_limit_for(n, write_limit);
  loop
    -- The jobs are in the order of a claim, because the limit may cover only the first.
    select array_agg(r.id order by lane.id desc, r.run_at, r.id) filter (where r.unevaluated),
      count(*) filter (where not r.unevaluated)
    into candidates, ready
    from (
      select distinct l.id
      from lane l
      where l.id between _first_lane(_evaluate_next_in_lanes.queue_id)
        and _last_lane(_evaluate_next_in_lanes.queue_id)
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
      ready := ready + _evaluate_dependencies(candidates, write_limit);
    end if;
    exit when ready >= n or _writes_until(write_limit) = 0;
    if candidates is not null and reach < max_reach then
      -- Widen the scan. One failure can cancel thousands of dependents, and an empty claim would
      -- make the worker sleep.
      reach := least(10 * reach, max_reach);
    else
      -- Unpark deferred dependents, once. They become due after the call began, so the next scan
      -- needs a new time.
      exit when unparked or not _unpark_for_claim(queue_id);
      unparked := true;
      write_limit := _write_limit_for(n, write_limit);
      clock := _now();
    end if;
  end loop;
end
$$;

comment on function _evaluate_next_in_lanes(bigint,integer,bigint) is 'Private: evaluates the dependencies of the next n jobs in each lane of a queue.';

create or replace function _exported_schedules(queue_ids bigint[])
returns table (stored schedule, options jsonb)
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
  select s, (select o.options from schedule_option o where o.schedule = s.name)
  from schedule s
  where s.queue = any (array(select q.name from queue q where q.id = any (queue_ids)));
end
$$;

comment on function _exported_schedules(bigint[]) is 'Private: returns the schedules of the given queues, with their options.';

create or replace function _fail_attempts(
  ids bigint[],
  indexes integer[],
  tokens bigint[],
  errors text[],
  clock timestamptz,
  out dead bigint[],
  out cancelled bigint[]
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
  failed bigint[];
  failed_errors text[];
  has_keys boolean;
begin
  select
    array_agg(x.id order by x.id),
    array_agg(x.error order by x.id),
    array_agg(x.id order by x.id) filter (where x.out_of_attempts),
    bool_or(x.dedup_key is not null)
  into failed, failed_errors, dead, has_keys
  from (
    select j.id, j.dedup_key, errors[_input_index(j.id, ids, indexes)] as error,
      j.attempt >= coalesce(
        j.max_attempts,
        (select q.max_attempts from queue q where q.version = j.settings)) as out_of_attempts
    from job j
    where j.id = any (ids)
      and j.token = tokens[_input_index(j.id, ids, indexes)]
      and j.lease_until > clock
    order by j.id
    for update of j
  ) x;
  perform _record_errors(failed, failed_errors);
  if has_keys then
    cancelled := _cancel_superseded(failed, failed_errors);
    dead := _without_ids(dead, cancelled);
  end if;
  if dead is not null then
    perform _dead_letter_jobs(dead, 'max attempts exceeded', array(
      select failed_errors[width_bucket(u.id, failed)] from unnest(dead) u (id) order by u.id));
  end if;
end
$$;

comment on function _fail_attempts(bigint[],integer[],bigint[],text[],timestamp with time zone) is 'Private: locks the jobs of a batch that have a valid lease, records their errors, and ends those that get no further attempt. It returns the ids of the dead and the cancelled jobs.';

create or replace function _fatal_crash_error(job_id bigint)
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
  -- The row of crash_count does not yet count this attempt.
  crashes constant integer := (
    select c.crashes + 1
    from crash_count c
    where c.job_id = _fatal_crash_error.job_id and exists (
      select from job j where j.id = c.job_id and _crash_count_applies(j, c.token, c.attempt)
      offset 0));
begin
  if crashes is not null and crashes >= _crash_limit(job_id) then
    return format('max_crashes reached: the job crashed %s times in a row', crashes);
  end if;
  return null;
end
$$;

comment on function _fatal_crash_error(bigint) is 'Private: returns the error of a job that reaches max_crashes if its current attempt is a crash, and otherwise null.';

create or replace function _follow_up_queues(queue_ids bigint[], clock timestamptz)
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
  names constant text[] := array(
    select h.on_failure ->> 'queue'
    from _exported_jobs(queue_ids, clock) x
    cross join lateral (select * from failure_hook k where k.job_id = x.id offset 0) h
    where x.outcome is distinct from 'acked'
    union
    select j.payload #>> '{options,on_failure,queue}'
    from unnest(queue_ids) q (id)
    cross join lateral (
      select r.payload from job r
      where r.lane_id between _first_lane(q.id) and _last_lane(q.id) and r.lane_id > 0
      offset 0
    ) j
    where q.id in (select v.dead_letter_queue_id from queue v) and _is_dead_letter(j.payload)
    union
    select s.options #>> '{on_failure,queue}' from _exported_schedules(queue_ids) s);
begin
  return array(select q.id from queue q where q.name = any (names collate "C") and q.current);
end
$$;

comment on function _follow_up_queues(bigint[],timestamp with time zone) is 'Private: returns the ids of the queues that the on_failure of an exported job, dead letter or schedule names.';

create or replace function _group_may_start(
  target queue,
  key text,
  tail timestamptz,
  write_limit bigint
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
  perform _evaluate_next_in_groups(target, array[key], write_limit);
  begin
    if pg_try_advisory_xact_lock(_group_lock_key(target.id, key)) then
      clock := _now();
      can_start := '{}' <> _try_lock_ready(
        (_next_in_groups(target, array[key], '{10}', tail, clock, null))[1:1], 1, clock);
    end if;
    -- Only a rollback releases the locks.
    raise exception 'the test of the group has ended' using errcode = 'JQ004';
  exception when sqlstate 'JQ004' then
    return can_start;
  end;
end
$$;

comment on function _group_may_start(queue,text,timestamp with time zone,bigint) is 'Private: returns whether a claim could lease a job of a group now.';

create or replace function _has_evidence_of_claims(
  target queue,
  since timestamptz,
  clock timestamptz,
  ended_at timestamptz,
  silent text[]
)
returns setof boolean
language sql
stable
as $$
  select exists (
    select from mark m
    where m.lane_id between _first_lane(target.id) and _last_lane(target.id)
      and m.made_at > since
      and m.busy
      and ended_at is null
  ) or exists (
    select
    from (
      select t.counted_until from throttle t where t.queue_id = target.id
      order by t.seq desc limit 1
    ) latest
    where target.rate_limit is not null
      and since + target.rate_interval < any (latest.counted_until)
  ) or exists (
    select
    from lane l
    cross join _watermark(l.id) m
    where l.id between _first_lane(target.id) and _last_lane(target.id)
      and m.made_at > greatest(since - interval '5 minutes', ended_at)
      and m.head_id <> 0
      and not exists (select from job j where j.id = m.head_id offset 0)
  ) or exists (
    select
    from _queue_lanes(target.id, clock) l, _first_jobs(l.id, l.tail, clock, 1000) j
    where j.lease_until > clock and (j.worker = any (silent)) is not true)
$$;

comment on function _has_evidence_of_claims(queue,timestamp with time zone,timestamp with time zone,timestamp with time zone,text[]) is 'Private: returns one row, which is true if a consumer has claimed from the queue since the given time, even one that does not call report_worker.';

create or replace function _has_failed(j job)
returns boolean
language sql
immutable
return _has_started(j.token) and (j.attempt > 0 or j.last_error is not null);

comment on function _has_failed(job) is 'Private: returns whether a job without a lease has failed since it got its payload.';

create or replace function _has_months(period interval)
returns boolean
language sql
immutable
return date_trunc('month', period) <> interval '0';

comment on function _has_months(interval) is 'Private: returns whether an interval has months or years.';

create or replace function _has_succeeded(job_id bigint)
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
    select from done_job d
    where d.id = job_id and d.keep_until > clock and d.outcome = 'acked'
      and _is_dead_letter(d.payload) is not true);
end
$$;

comment on function _has_succeeded(bigint) is 'Private: returns whether history shows that a job was acked.';

create or replace function _has_successor(declared declared_schedule, clock timestamptz)
returns boolean
language plpgsql
stable
set search_path from current
as $$
begin
  return exists (
    select from schedule s
    join schedule_owner o on o.schedule = s.name
    join schedule_report successor on successor.application = o.application
    where s.name = declared.schedule and _serves_queue(successor.queues, s.queue)
      and successor.silent_at > clock and isfinite(successor.silent_at)
      -- Unrelated services may have one default name. Its later worker must therefore have taken
      -- over the queue, and declare a schedule for it that the last declarer lacked.
      and (o.state = 'undeclared' or exists (
        select from schedule_report declarer
        join schedule other on successor.schedules <question mark> other.name and other.queue = s.queue
        where declarer.instance = declared.instance and _serves_queue(declarer.queues, s.queue)
          and declarer.first_seen_at < successor.first_seen_at
          and not declarer.schedules <question mark> other.name)));
end
$$;

comment on function _has_successor(declared_schedule,timestamp with time zone) is 'Private: returns whether another release of a schedule''s application has removed or replaced the schedule, and serves its queue.';

create or replace function _held_groups(target queue, clock timestamptz)
returns table (key text, job_id bigint, duration interval)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  latest_start constant timestamptz := clock - interval '15 minutes';
begin
  -- Most queues have no group, which one probe shows.
  if _is_paused(target.id, target.paused) or not exists (
    select from job j
    where _queue_of(j.lane_id) = target.id and j.group_key is not null
      and j.turn = _turn_holds_slot())
  then
    return;
  end if;
  return query
  select g.key collate "default", holder.id, clock - greatest(g.since, holder.failing_since)
  from (select * from _parked_groups(target, 1000, clock) p where p.since < latest_start offset 0) g
  cross join lateral (
    select s.id,
      case when s.last_error is null then null
        -- A running job may have recovered from one or two failures, and simply take long.
        when s.lease_until > clock and s.runs > _failure_threshold()
          or (s.lease_until > clock) is not true and _substate(s.id, clock) = 'retrying'
        then (
          select min(f.failed_at)
          from _latest_failures(s.id, s.runs - (s.lease_until is not null)::integer) f)
      end as failing_since
    from (
      select j.id, j.last_error, j.lease_until, _failed_runs(j.id, j.attempt, j.last_error) as runs
      from job j
      where _queue_of(j.lane_id) = target.id and j.group_key = g.key collate "C"
        and j.turn = _turn_holds_slot()
      limit 10
    ) s
    -- A job that is not failing comes first, because the group advances in its slot.
    order by 2 desc nulls first
    limit 1
  ) holder
  where holder.failing_since < latest_start;
end
$$;

comment on function _held_groups(queue,timestamp with time zone) is 'Private: returns the groups of a queue whose jobs have waited for 15 minutes while failing jobs held all their slots. job_id is the one that began to fail last.';

create or replace function _import_pause_note()
returns text
language sql
immutable
return 'imported, and paused until it is resumed or declared';

comment on function _import_pause_note() is 'Private: returns the last_error of a schedule that an import has paused.';

create or replace function _import_schedule_records()
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  source record;
  imported schedule;
  paused_names text[];
begin
  for source in
    select l.line, l.fields from import_line l where l.type = 'schedule'
    order by (l.fields ->> 'name') collate "C"
  loop
    imported := jsonb_populate_record(null::schedule, source.fields);
    imported.payload := source.fields -> 'payload';
    imported.times := _parse_cron(imported.cron);
    imported.every := _fixed_interval(imported.every);
    imported.timezone :=
      case when imported.cron is not null then coalesce(imported.timezone, 'UTC') end;
    imported.last_job_id := _imported_id(imported.last_job_id);
    imported.changed_at := _now();
    imported.last_error := case when not imported.paused then _import_pause_note() end;
    imported.paused := true;
    imported.tick_at := 'infinity';
    imported.due_at := 'infinity';
    insert into schedule values (imported.*) on conflict do nothing;
    if found then
      -- A DELETE on the view schedules leaves the options behind.
      delete from schedule_option o where o.schedule = imported.name;
      insert into schedule_option
      select imported.name, source.fields -> 'options' where source.fields -> 'options' <> 'null';
      if _is_paused_by_import(imported) then
        paused_names := paused_names || imported.name;
      end if;
    elsif exists (select from schedule s where s.name = imported.name and s.queue <> imported.queue)
    then
      raise exception 'line %: schedule "%" exists for another queue', source.line, imported.name
        using errcode = 'JQ004', hint = 'Rename one of the two schedules.';
    end if;
  end loop;
  if paused_names is not null then
    raise warning 'the imported schedules are paused until they are resumed or declared'
      using errcode = '01JQ1',
        detail = left(format('"%s"', array_to_string(paused_names, '", "')), 2000),
        hint = 'Call resume_schedule for those that should run in this database.';
  end if;
end
$$;

comment on function _import_schedule_records() is 'Private: inserts the schedules of an import, paused so that none fires.';

create or replace function _is_frequent(s schedule, tick timestamptz)
returns boolean
language sql
stable
return s.misfire <> 'all' and case when s.every is not null then s.every < interval '1 hour'
  else _next_tick(s.times, null, s.timezone,
    _next_tick(s.times, null, s.timezone, tick - interval '1 microsecond'))
    < tick + interval '1 hour' end;

comment on function _is_frequent(schedule,timestamp with time zone) is 'Private: returns whether a schedule is frequent at a tick, so that the next job soon does the work of a failed one.';

create or replace function _is_key_held(queue_id bigint, key text)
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
begin
  return key is not null and exists (
    select from queue q, _key_row(queue_id, key) k
    where q.id = queue_id and q.current and coalesce(k.until > _now(), _can_run(k.job_id)
      and not (_policy_frees_key_on_claim(q.policy) and _was_claimed(k.job_id))));
end
$$;

comment on function _is_key_held(bigint,text) is 'Private: returns whether _resolve_key would find a job that holds a dedup key, for a caller that neither replaces it nor has a window. Returns false for a null key.';

create or replace function _is_moving()
returns boolean
language sql
stable
return coalesce(current_setting(_setting_name('move'), true), '') <> '';

comment on function _is_moving() is 'Private: returns whether the transaction is part of a move between shards.';

create or replace function _is_open_to_public()
returns boolean
language sql
stable
return has_function_privilege('public', '_check_caller'::regproc, 'execute');

comment on function _is_open_to_public() is 'Private: returns whether PUBLIC may execute the queue''s functions, as after a restore without privileges.';

create or replace function _is_paused_by_import(checked schedule)
returns boolean
language sql
immutable
return (checked.paused and checked.last_error = _import_pause_note()) is true;

comment on function _is_paused_by_import(schedule) is 'Private: returns whether a schedule is paused only because it is an imported copy.';

create or replace function _predecessor_mark()
returns jsonb
language sql
immutable
return '"predecessor"'::jsonb;

comment on function _predecessor_mark() is 'Private: returns the link.result of the link from a successor to its predecessor.';

create or replace function _is_predecessor_link(child boolean, result jsonb)
returns boolean
language sql
immutable
return not child and result is not distinct from _predecessor_mark();

comment on function _is_predecessor_link(boolean,jsonb) is 'Private: returns whether a row of link leads from a successor to its predecessor.';

create or replace function _is_refunded(job_id bigint, token bigint)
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
  return (
    select count(*) filter (where s.token = token) = 1 and count(*) <= _max_refunded_stops()
    from stopping_lease s
    -- A caller's token can be any number, and the subtraction must not overflow.
    where s.job_id = job_id
      and s.token between greatest(token, _max_refunded_stops() + 1) - _max_refunded_stops()
        and token
  );
end
$$;

comment on function _is_refunded(bigint,bigint) is 'Private: returns whether the expiry of this lease uses no attempt, because of announce_stop.';

create or replace function _jobs_to_import()
returns table (queue_id bigint, old_id bigint, digest bigint)
language sql
stable
set search_path from current
as $$
  select
    coalesce((select q.id from queue q where q.name = l.fields ->> 'queue' and q.current), 0),
    l.id,
    hashtextextended(jsonb_build_array(
      l.fields -> 'queue', extract(epoch from (l.fields ->> 'enqueued_at')::timestamptz),
      l.fields -> 'headers', l.fields -> 'payload')::text, 0)
  from import_line l
  where l.type in ('job', 'dead_job', 'done_job')
$$;

comment on function _jobs_to_import() is 'Private: returns the key in imported_job of each job of the running import.';

create or replace function _keep_unwanted()
returns interval
language sql
immutable
return interval '336 hours';

comment on function _keep_unwanted() is 'Private: returns how long a queue whose keep_dead is forever keeps a job that is not meant to run again, such as an expired one.';

create or replace function _keep_without_cause(queue_id bigint)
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
    select case when q.keep_dead < _longest_duration() then q.keep_dead else _keep_unwanted() end
    from queue q where q.id = queue_id order by q.current desc, q.version desc limit 1);
end
$$;

comment on function _keep_without_cause(bigint) is 'Private: returns how long a queue keeps a job that on_dead has cancelled, if no redrive can restore that job.';

create or replace function _last_sweep_at()
returns timestamptz
language sql
volatile
set search_path from current
as $$
  select to_timestamp(nullif(abs(s.last_value), 0) / 1000) from last_sweep s
$$;

comment on function _last_sweep_at() is 'Private: returns when the last sweep was started or reserved, or null if none was.';

create or replace function _link_dependencies(ids bigint[], dependencies bigint[])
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
  lane bigint;
begin
  -- 1. Flag the lanes, so that claims evaluate the links of their jobs.
  for lane in
    select distinct j.lane_id from job j where j.id = any (ids)
  loop
    perform _add_lane(lane, linked => true);
  end loop;

  -- 2. Park the jobs on the dependency with the highest id, which is likely to end last. A job that
  -- was enqueued as suspended has an infinite run_at, and stays suspended. A job that is
  -- already parked has one too, and must not become suspended.
  update job j
  set linked = true,
    turn = case when j.run_at < 'infinity' then _turn_parked_dependency() else _turn_queued() end,
    waits_for = case when j.run_at < 'infinity' then dependencies[cardinality(dependencies)] end,
    resume_at = _time_to_resume(j, clock),
    run_at = 'infinity'
  where j.id = any (ids) and j.turn is distinct from _turn_parked_dependency();

  -- 3. Link each job to each dependency.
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

  -- 4. Flag at once the dependencies that this transaction has written, whose locks it holds.
  perform _flag_linked(array(
    select j.id from job j
    where j.id = any (dependencies) and j.linked is null and _written_by_this_xact(j.xmin)));
end
$$;

comment on function _link_dependencies(bigint[],bigint[]) is 'Private: makes newly inserted jobs wait for jobs that _require_live_jobs has returned.';

create or replace function _link_predecessor(job_id bigint, predecessor_id bigint, r job_request)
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
  own_row constant boolean := exists (
    select from job j where j.id = predecessor_id and _written_by_this_xact(j.xmin));
begin
  -- _add_dependencies links a job that the request names, and on_dead then applies.
  if predecessor_id = any (r.depends_on) then
    return;
  end if;
  perform _defer_link_flag(predecessor_id) where not own_row;
  insert into link (job_id, on_id, child, at_commit, result)
  values (_link_predecessor.job_id, predecessor_id, false, not own_row, _predecessor_mark());
  perform _flag_links_on_replica();
end
$$;

comment on function _link_predecessor(bigint,bigint,job_request) is 'Private: links the job of a request to the live job whose dedup key it has taken.';

create or replace function _lock_named_predecessor(job_id bigint, predecessor_id bigint)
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
  if exists (
    select from link l
    where l.job_id = _lock_named_predecessor.job_id and -l.on_id = -predecessor_id
      and not _is_predecessor_link(l.child, l.result))
  then
    perform from job j where j.id = predecessor_id for key share;
  end if;
end
$$;

comment on function _lock_named_predecessor(bigint,bigint) is 'Private: locks the predecessor of a job that is being replaced, if the job has named it in depends_on.';

create or replace function _lock_recoverable_jobs(
  lane_id bigint,
  bounds mark,
  n integer,
  n_late integer,
  n_past_head integer,
  clock timestamptz,
  out retryable bigint[],
  out exhausted bigint[],
  out late bigint[],
  out stopped_at timestamptz,
  out stopped_id bigint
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
  max_read constant bigint := n::bigint + _max_expired_run();
begin
  with candidates as materialized (
    -- Almost all running jobs lie between tail and head, so lease_until needs no index.
    select j.id, j.run_at, j.expires_at, j.lease_until
    from job j
    where j.lane_id = _lock_recoverable_jobs.lane_id
      and j.lane_id > 0
      and (j.run_at, j.id) >= (bounds.tail, bounds.tail_id)
      and (j.run_at, j.id) < (bounds.head, bounds.head_id)
      and (j.lease_until is null or j.lease_until <= clock)
    order by j.run_at, j.id
    limit max_read
  ), below_head as (
    -- Each kind has its own limit, so that it does not wait for a backlog of the other.
    select of_kind.*
    from (values (true, n), (false, n_late)) kind (is_leased, max_jobs)
    cross join lateral (
      select locked.*
      from candidates seen
      cross join lateral (
        select j.id, j.token, j.lease_until, j.attempt, j.max_attempts, j.settings
        from job j
        where j.id = seen.id
          -- Under the lock, these exclude a job that was concurrently requeued, claimed or renewed.
          and j.run_at = seen.run_at
          and (j.lease_until is null or j.lease_until <= clock)
        for update of j skip locked
      ) locked
      where (seen.lease_until is not null) = kind.is_leased
        -- Jobs past expires_at are left to _dead_letter_expired.
        and (seen.expires_at is null or seen.expires_at > clock)
      limit kind.max_jobs
    ) of_kind
  ), past_head as (
    select j.id, j.token, j.lease_until, j.attempt, j.max_attempts, j.settings
    from job j
    where j.id = any (_expired_leases_past_head(
        _lock_recoverable_jobs.lane_id, bounds.head, bounds.head_id, n_past_head))
      -- Under the lock, this excludes a lease that was concurrently renewed.
      and j.lease_until <= clock
    for update of j skip locked
  ), classified as materialized (
    select l.id, l.lease_until is not null as claimed,
      l.attempt >= coalesce(
        l.max_attempts,
        (select q.max_attempts from queue q where q.version = l.settings))
        and not _is_refunded(l.id, l.token)
      -- No max_crashes is low enough for an earlier attempt.
      or (l.attempt > _crashes_until_isolated() and _max_crashes_error(l.id) is not null)
      as last_attempt
    from (select * from below_head union all select * from past_head) l
  ), last_read as (
    select seen.run_at, seen.id from candidates seen offset max_read - 1
  )
  select
    array_agg(c.id) filter (where c.claimed and not c.last_attempt),
    array_agg(c.id order by c.id) filter (where c.claimed and c.last_attempt),
    array_agg(c.id) filter (where not c.claimed),
    (select r.run_at from last_read r),
    (select r.id from last_read r)
  into retryable, exhausted, late, stopped_at, stopped_id
  from classified c;
end
$$;

comment on function _lock_recoverable_jobs(bigint,mark,integer,integer,integer,timestamp with time zone) is 'Private: locks the jobs of a lane that no claim can reach, and the expired leases past its head. It returns their ids by kind, with null for a kind that has none.';

create or replace function _maintenance_is_pausing(queue_id bigint)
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
  seconds_left constant double precision :=
    -_next_maintenance_at(queue_id) - date_part('epoch', clock);
begin
  -- An end that is further away means that the clock was set back.
  if seconds_left <= 0 or seconds_left > _max_maintenance_pause() then
    return false;
  end if;
  -- An expired job is due but cannot run. The head passes it only when it moves next.
  if _starts_with_expired_job(queue_id, clock) then
    return false;
  end if;
  return exists (
    select
    from queue q
    cross join lateral _first_due_at(q, clock) first_due
    where q.id = queue_id and q.current and not q.paused and first_due <= clock);
end
$$;

comment on function _maintenance_is_pausing(bigint) is 'Private: returns whether this session puts off the unfinished maintenance of a queue, so that due jobs can run.';

create or replace function _mark_evaluated(job_id bigint, n bigint)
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
  update job j
  set children = n, turn = case when j.group_key is not null then j.turn end
  where j.id = job_id and j.children is distinct from n;
end
$$;

comment on function _mark_evaluated(bigint,bigint) is 'Private: records that the run of a job has seen all its n children end, so that its ack is final.';

create or replace function _max_maintenance_pause()
returns double precision
language sql
immutable
return 1::double precision;

comment on function _max_maintenance_pause() is 'Private: the seconds for which claims may put off maintenance that has left work.';

create or replace function _max_refunded_stops()
returns integer
language sql
immutable
return 20;

comment on function _max_refunded_stops() is 'Private: returns how many stops in a row can interrupt a job without using attempts.';

create or replace function _member_jobs(ids bigint[])
returns bigint[]
language plpgsql
stable
set search_path from current
as $$
begin
  return array(select coalesce(_job_of_letter(u.id), u.id) from unnest(ids) u (id));
end
$$;

comment on function _member_jobs(bigint[]) is 'Private: returns the ids under which these dead jobs and dead letters have their links.';

create or replace function _move_legacy_history()
returns void
language plpgsql
volatile
set search_path from current
set jit = off
as $$
begin
  if _is_subscriber() then
    return;
  end if;
  with moved as (delete from done_job_legacy d where true returning d.*)
  insert into done_job select * from moved m where m.keep_until > (select _now())
  on conflict do nothing;
end
$$;

comment on function _move_legacy_history() is 'Private: moves the unexpired rows of done_job_legacy to done_job, and deletes the others.';

create or replace function _move_recovery_cursor(lane_id bigint, run_at timestamptz, job_id bigint)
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
  cursor_id constant bigint := _recovery_cursor_id(lane_id);
  clock constant timestamptz := _now();
begin
  delete from mark k
  where k.ctid = any (array(
    select m.ctid from mark m where m.lane_id = cursor_id for update skip locked));
  insert into mark (lane_id, head, head_id, tail, tail_id, made_at, sweep_at, busy)
  select cursor_id, run_at, job_id, run_at, job_id, clock, clock, false
  where job_id is not null;
end
$$;

comment on function _move_recovery_cursor(bigint,timestamp with time zone,bigint) is 'Private: records the position from which the next sweep of a lane searches for jobs to recover. With a null position, that sweep starts at the tail.';

create or replace function _new_write_limit()
returns bigint
language sql
volatile
return _job_writes() + 2000;

comment on function _new_write_limit() is 'Private: returns the value of _job_writes at which a call that begins to claim now must stop parking, unparking, evaluating or cancelling the jobs in its way.';

create or replace function _park_backlogs(queue_ids bigint[], n integer)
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
  max_batches constant integer := 30;
  max_per_group constant integer := 10 * least(n, 1000);
  write_limit constant bigint := _job_writes() + n + greatest(_renewable_rows(n), 0);
  batches integer := 0;
  target queue;
begin
  for target in
    select q.*
    from unnest(queue_ids) i (id)
    cross join lateral (select * from queue v where v.id = i.id and v.current offset 0) q
    where n > 0
      and not q.paused
      and exists (
        select from lane l
        where l.id between _first_lane(q.id) and _last_lane(q.id) and l.ordered
        offset 0)
  loop
    -- Parking costs each job two more updates, so a queue whose first jobs can run is left alone.
    while _starts_with_blocked_groups(target) loop
      exit when not _park_blocked_groups(target, max_per_group, write_limit, in_sweep => true);
      batches := batches + 1;
      if batches = max_batches or _writes_until(write_limit) = 0 then
        return target.id;
      end if;
      -- The next batch then does not read the index entries of this one.
      perform _advance_heads(target.id);
    end loop;
  end loop;
  return null;
end
$$;

comment on function _park_backlogs(bigint[],integer) is 'Private: parks the backlogs of blocked groups that hide other jobs in these queues, for sweep(n) or sweep_queue. It returns the queue in which it has reached a limit, if any.';

create or replace function _park_blocked_groups(
  target queue,
  n integer,
  write_limit bigint,
  in_sweep boolean default false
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
  -- The groups share the writes, so that the front of the lane is cleared first. A smaller share
  -- would spend most of the time on the steps that precede the parking.
  n := least(n, greatest(_writes_until(write_limit) / cardinality(keys), min_per_group))::integer;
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
    exit when changed and _writes_until(write_limit) = 0;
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
          and not (in_sweep and x.lease_until is not null)
        for no key update skip locked));
      get diagnostics locked = row_count;
      if locked < cardinality(holders) - cardinality(excess) then
        -- A large backlog hides other groups from claims: park it, and let maintenance recheck.
        contended := contended + 1;
        continue when not (large or in_sweep) and contended < 100 or locks_left = 0;
        continue when not pg_try_advisory_xact_lock(lock_key);
        locks_left := locks_left - 1;
        insert into passed_over (queue_id, group_key) values (target.id, backlog_key);
      end if;
    end if;
    -- A claim that took the group lock after the first test may not have seen a full group.
    continue when not _lock_is_free(lock_key);
    if _park_group_jobs(target, backlog_key, excess, n, tail, clock) then
      changed := true;
      -- The holder may have gained a child in this group since its wait began.
      perform _yield_slot_to_children(h) from unnest(holders) h where slots = 1;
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

comment on function _park_blocked_groups(queue,integer,bigint,boolean) is 'Private: parks the due jobs of groups without a free slot, so that claims skip them. It handles up to n jobs per group, within write_limit, and returns whether it parked or unparked any job.';

create or replace function _parked_groups(target queue, n integer, clock timestamptz)
returns table (key text, jobs bigint, since timestamptz)
language sql
stable
as $$
  select g.group_key, g.jobs, g.since
  from (
    select p.group_key, count(*) as jobs, min(p.resume_at) as since
    from (
      select distinct i.id from lane i
      where i.id between _first_lane((target).id) and _last_lane((target).id)
    ) l
    cross join lateral (
      select j.id, j.turn, j.group_key, j.resume_at
      from _first_jobs(l.id, 'infinity', 'infinity', n) j
      union
      (select j.id, j.turn, j.group_key, j.resume_at from job j
      where j.lane_id = l.id and j.lane_id > 0 and j.run_at = 'infinity'
      order by j.id desc
      limit 1000)
    ) p
    where p.turn = _turn_parked_group()
    group by p.group_key
  ) g
  where case when (select * from _has_group_limits((target).id))
    then (select s.held_until is null from _group_limits(target, g.group_key, clock) s)
    else true end
$$;

comment on function _parked_groups(queue,integer,timestamp with time zone) is 'Private: returns the groups of a queue in which jobs wait for a slot. since is when the first of these jobs was due.';

create or replace function _pass_to_predecessor(
  item loose_end,
  predecessor_id bigint,
  undone boolean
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
begin
  -- The claim that evaluates the successor parks it again.
  insert into link (job_id, on_id, child, result)
  select l.job_id, predecessor_id, false, l.result
  from link l
  where l.on_id = item.job_id and l.on_id > 0 and _is_predecessor_link(l.child, l.result)
  on conflict do nothing;

  update dedup d
  set job_id = predecessor_id, until = null
  where d.ctid = (
    select k.ctid
    from dedup k
    where k.ctid = (select r.row_id from _key_row(item.queue_id, item.dedup_key) r)
      and k.job_id = item.job_id
      and (undone or k.until is null or k.until <= clock)
    for update skip locked);
end
$$;

comment on function _pass_to_predecessor(loose_end,bigint,boolean) is 'Private: passes the dedup key, or the successor, of a job that has ended before its predecessor to that predecessor, so that later requests still wait for it.';

create or replace function _postpone(job_ids bigint[], tokens bigint[], errors text[])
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
  clock constant timestamptz := _now();
  item record;
  since timestamptz;
  deadline timestamptz;
  actions text[] := array_fill('release'::text, array[cardinality(job_ids)]);
  delays interval[] := array_fill(null::interval, array[cardinality(job_ids)]);
  periods jsonb[] := array_fill(null::jsonb, array[cardinality(job_ids)]);
  outcomes text[];
begin
  for item in
    select distinct on (u.id, u.token) u.id, u.token, u.error, u.i,
      starts_with(u.error, 'unknown task ') is true as is_unknown
    from unnest(job_ids, tokens, errors) with ordinality u (id, token, error, i)
    order by u.id, u.token, u.i
  loop
    perform from job j
    where j.id = item.id and j.token = item.token and j.lease_until > clock
    for no key update;
    continue when not found;

    select (e.details ->> 'postponed_at')::timestamptz into since
    from (select * from job_error x where x.job_id = item.id order by x.number desc limit 1) e
    where e.details @> jsonb_build_object('token', item.token - 1, 'unknown_task', item.is_unknown);
    deadline := coalesce(since, clock)
      + case when item.is_unknown then interval '24 hours' else interval '1 hour' end;
    periods[item.i] := jsonb_build_object(
      'postponed_at', coalesce(since, clock), 'token', item.token, 'unknown_task', item.is_unknown);
    if clock >= deadline then
      actions[item.i] := case when item.is_unknown then 'retry' else 'dead_letter' end;
      continue;
    end if;

    if since is null then
      perform _record_errors(array[item.id], array[item.error]);
    end if;
    if item.is_unknown then
      -- As the job's last_error, this would still be reported after a newer worker has run it.
      errors[item.i] := 'unknown task';
    else
      update job j set last_error = left(item.error, 8192) where j.id = item.id;
    end if;
    delays[item.i] := least(
      greatest((clock - since) / 4, interval '1 second'), interval '5 minutes', deadline - clock);
  end loop;

  outcomes := _settle_mixed(job_ids, tokens, actions, null, errors, delays, null, null);
  -- A sweep may hold the entry. A new period is better than making the worker wait.
  update job_error e set details = p.period
  from unnest(job_ids, periods, outcomes) p (id, period, outcome)
  where p.period is not null and p.outcome in ('released', 'retried') and e.job_id = p.id
    and e.number = (
      select x.number from job_error x
      where x.job_id = p.id
        and x.number = (select max(y.number) from job_error y where y.job_id = p.id)
      for no key update skip locked);
  return outcomes;
end
$$;

comment on function _postpone(bigint[],bigint[],text[]) is 'Private: leaves each job to a worker of another release, and returns the outcomes in input order.';

create or replace function _predecessor_of(job_id bigint, queue_id bigint, key text)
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
    select max(j.id)
    from link l
    cross join lateral (
      select x.id, x.lane_id, x.dedup_key from job x where x.id = l.on_id offset 0) j
    where l.job_id = _predecessor_of.job_id
      and not l.child
      and _queue_of(j.lane_id) = queue_id
      and j.dedup_key = key collate "C");
end
$$;

comment on function _predecessor_of(bigint,bigint,text) is 'Private: returns the live job with the same dedup key for which a job waits, or null.';

create or replace function _preview_dependents(returned bigint[])
returns table (job_id bigint, outcome text)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  -- A restore can be given both a job and its dependent.
  dependents constant bigint[] := array(
    select d.id from unnest(_cancelled_dependents(returned, _unpark_batch())) d (id)
    where d.id <> all (returned));
begin
  return query
  with recursive blocked (id) as (
    select u.id from unnest(dependents) u (id)
    where exists (
      select from link l
      where l.job_id = u.id and l.outcome <> 'acked' and l.on_id <> all (returned || dependents)
        and (not l.child or exists (
          select from done_job x where x.id = u.id and x.restore_data <question mark> 'on_dead' offset 0))
      offset 0)
    union
    select unnest(_cancelled_for(array[b.id])) from blocked b where b.id = any (dependents)
  )
  select u.id, case when u.id not in (select b.id from blocked b)
    then coalesce(_restore_obstacle(d.ended, returned), 'restored') end
  from unnest(dependents) u (id),
    lateral (select x from done_job x where x.id = u.id limit 1) d (ended);
end
$$;

comment on function _preview_dependents(bigint[]) is 'Private: returns the outcomes that the jobs which on_dead has cancelled would have if the given jobs returned. It lists one batch.';

create or replace function _put_list_in_force(
  list schedule_declaration,
  changed text[],
  was_in_force boolean,
  name_is_shared boolean,
  clock timestamptz
)
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  if not was_in_force then
    update schedule_declaration d set refused_at = null
    where d.application = list.application and d.outline = list.outline
      and d.refused_at is not null;
  end if;

  update schedule_declaration d set replaced_at = clock
  where d.replaced_at is null
    and (d.application, d.digest) <> (list.application, list.digest)
    -- The name of an application may differ between two versions of its code, so a list under any
    -- name is replaced if one of its schedules has changed.
    and (d.schedules && changed collate "C"
      or not name_is_shared and _is_same_application(list, d.application, d.queues));

  insert into schedule_declaration as d values (list.*)
  on conflict on constraint schedule_declaration_pkey do update
  set replaced_at = null, refused_at = null
  where d.replaced_at is not null;
end
$$;

comment on function _put_list_in_force(schedule_declaration,text[],boolean,boolean,timestamp with time zone) is 'Private: puts a list in force, and marks the lists that it replaces. `changed` names the schedules that it has changed.';

create or replace function _queues_to_export(queues text[])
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
  queue_ids bigint[] := array(
    select distinct (_find_queue(u.name)).id from unnest(queues) u (name));
  reachable constant bigint[] := _with_letter_queues(queue_ids);
  origins constant text[] := array(
    select distinct q.name from queue q where q.id = any (reachable));
  holder record;
begin
  for holder in
    select r.id, bool_and(x.is_own) as has_only_own
    from unnest(reachable) r (id)
    cross join lateral (
      select j.payload from job j
      where j.lane_id between _first_lane(r.id) and _last_lane(r.id) and j.lane_id > 0
      union all
      select d.payload from dead_job d where d.queue_id = r.id
      offset 0
    ) s
    cross join lateral (
      select (_is_dead_letter(s.payload) and s.payload ->> 'queue' = any (origins)) is true
    ) x (is_own)
    where r.id <> all (queue_ids)
    group by r.id
    having bool_or(x.is_own)
  loop
    if not holder.has_only_own then
      raise exception 'the dead letters of the exported queues share a queue with other jobs'
        using errcode = 'JQ004',
          detail = format('queue "%s"',
            (select q.name from queue q where q.id = holder.id limit 1)),
          hint = 'Name that queue too. The export then has all its jobs.';
    end if;
    queue_ids := queue_ids || holder.id;
  end loop;
  return queue_ids;
end
$$;

comment on function _queues_to_export(text[]) is 'Private: returns the ids of the named queues and of those with their dead letters.';

create or replace function _recent_death_findings()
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
begin
  return query
  select 'warning', 'jobs are dying', format('queue "%s"', q.name),
    format('the latest job died %s ago', date_trunc('second', clock - d.last_at)),
    format('Fix the cause, then redrive the jobs. To count them by error, run: '
      'select * from %I.count_dead_by_error(%L);', current_schema(), q.name)
  from (
    select c.queue, max(c.last_at) as last_at from death_count c
    where c.last_at between clock - interval '10 minutes' and clock
    group by c.queue
  ) d
  cross join lateral (select v.name from queue v where v.name = d.queue and v.current offset 0) q
  order by q.name;
end
$$;

comment on function _recent_death_findings() is 'Private: returns doctor''s findings about queues whose jobs are dying now.';

create or replace function _record_declarer(report schedule_report, clock timestamptz)
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  -- A worker sends its first report within this time after its declaration.
  report_delay constant interval := interval '10 seconds';
  taken text;
begin
  for taken in
    select d.schedule
    from declared_schedule d
    join schedule s on s.name = d.schedule
    where report.schedules <question mark> d.schedule
      and (d.dormant_since is not null or not exists (
        select from schedule_report r where r.instance = d.instance and r.silent_at > clock))
    for update skip locked
  loop
    perform _revive_schedule(taken);
    update declared_schedule d set instance = report.instance, queues = report.queues
    where d.schedule = taken collate "C";
  end loop;

  -- Workers of earlier releases did not report their schedules. A worker of the same application
  -- supplies the queues, unless they were stored. A default name must also match by its queue.
  update declared_schedule d set queues = coalesce(nullif(o.queues, '{}'), report.queues)
  from schedule_owner o
  where o.schedule = d.schedule and d.schedule = any (array(
    select u.schedule
    from declared_schedule u
    join schedule_owner w on w.schedule = u.schedule
    join schedule s on s.name = u.schedule and s.changed_at = u.changed_at
    where u.queues is null and u.declared_at < clock - report_delay
      and w.application = report.application
      and (w.queues is distinct from '{}' or _serves_queue(report.queues, s.queue))
    for update of u skip locked));
end
$$;

comment on function _record_declarer(schedule_report,timestamp with time zone) is 'Private: makes a worker the last declarer of the schedules that have no live one.';

create or replace function _recovery_cursor_id(lane_id bigint)
returns bigint
language sql
immutable
return lane_id - 9223372036854775807;

comment on function _recovery_cursor_id(bigint) is 'Private: returns the mark.lane_id of the row that stores where the search of _sweep_lane continues in a lane. No lane has this id, nor does _key_cursor_id return it.';

create or replace function _restart_period(
  declared declared_schedule,
  declarer_is_silent boolean,
  clock timestamptz
)
returns interval
language plpgsql
stable
set search_path from current
as $$
begin
  -- A named application has declared a list without it, so this is no restart.
  if exists (
    select from schedule_owner o where o.schedule = declared.schedule and o.state = 'undeclared')
  then
    return interval '0';
  end if;

  -- A rollout has just added a schedule, which may be this one under a new name. A rollback must
  -- not repeat its ticks. The period is not zero, because two services may have one default name.
  if exists (
    select from schedule_report r
    join schedule_owner o on o.application = r.application and not r.schedules <question mark> o.schedule
    join schedule added on added.name = o.schedule
    join schedule s on s.name = declared.schedule and s.queue = added.queue
    where r.instance = declared.instance
      and added.changed_at > greatest(r.first_seen_at, clock - _rollout_period()))
  then
    return interval '10 seconds';
  end if;

  return case when declarer_is_silent then _rollout_period() else interval '5 minutes' end;
end
$$;

comment on function _restart_period(declared_schedule,boolean,timestamp with time zone) is 'Private: returns how long a schedule that becomes dormant keeps its ticks, in case its workers are only restarting.';

create or replace function _restore_batch(filter jsonb, ids bigint[], dry_run boolean)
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
  parents bigint[];
  candidate record;
  ended done_job;
  restored bigint[] := '{}'::bigint[];
begin
  if not dry_run then
    parents := array(
      select d.parent_id from done_job d where d.id = any (ids) order by d.id for update);
    -- The lock keeps a parent from ending after the test below.
    perform from job j where j.id = any (parents) order by j.id for key share;
  end if;
  ids := _still_matching(filter, ids);

  for candidate in
    select d as ended, d.dedup_key is not null
      and row_number() over (partition by d.queue_id, d.dedup_key order by d.id) > 1 as repeats_key
    from done_job d
    where d.id = any (ids)
    order by d.id
  loop
    ended := candidate.ended;
    job_id := ended.id;
    outcome := _restore_obstacle(ended, '{}');
    -- A parent that a call has cancelled has lost its links. It gets them back once it is live.
    if outcome = 'parent ended' and (ended.parent_id = any (restored)
      or exists (select from job j where j.id = ended.parent_id))
    then
      outcome := case when _is_superseded(ended.id) then 'duplicate' end;
    end if;
    if outcome is null and dry_run then
      outcome := case when candidate.repeats_key or _is_key_held(ended.queue_id, ended.dedup_key)
        then 'duplicate' else 'restored' end;
    elsif outcome is null then
      outcome := replace(_restore_cancelled_job(ended), 'suspended', 'restored');
    end if;
    if outcome = 'restored' then
      restored := array_append(restored, ended.id);
    end if;
    return next;
  end loop;

  if dry_run then
    return query
    select p.job_id, 'dependent restored'
    from _preview_dependents(restored) p
    where p.outcome = 'restored' and p.job_id <> all (ids);
  else
    return query
    select r.job_id, 'dependent restored'
    from _review_dependents(restored) r
    where r.outcome = 'restored' and r.job_id <> all (ids);
  end if;
end
$$;

comment on function _restore_batch(jsonb,bigint[],boolean) is 'Private: restores those of the given cancelled jobs that still match a filter, and then the jobs that on_dead has cancelled because of them.';

create or replace function _restore_cancelled_job(ended done_job)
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
  job_id constant bigint := ended.id;
  target queue;
begin
  if _is_superseded(job_id) then
    return 'duplicate';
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
  -- A job that on_dead has cancelled waits for the failed job, whose return gives the warning.
  if _cancelled_by(ended.restore_data) is null then
    perform _warn_of_repeated_work(array[job_id]);
  end if;
  perform _delete_done_job(job_id);
  return _insert_restored_job(ended);
end
$$;

comment on function _restore_cancelled_job(done_job) is 'Private: moves a cancelled job from history to its queue. Returns restored, suspended or duplicate.';

create or replace function _restore_dependents(ids bigint[])
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  obstacles constant text[] := array(
    select distinct format('job %s: %s', r.job_id, r.outcome)
    from _review_dependents(ids) r
    -- A new tree does the work of a superseded job.
    where r.outcome not in ('restored', 'shortened', 'unchanged') and not _is_superseded(r.job_id)
    order by 1);
begin
  if obstacles <> '{}' then
    raise warning 'cannot restore every job that on_dead has cancelled'
      using errcode = '01JQ1', detail = array_to_string(obstacles[1:10], ', ');
  end if;
end
$$;

comment on function _restore_dependents(bigint[]) is 'Private: calls _review_dependents for a call whose result omits the dependents.';

create or replace function _restore_obstacle(ended done_job, redriven bigint[])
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
  return case
    when not exists (select from queue q where q.id = ended.queue_id and q.current)
      then 'queue dropped'
    when ended.parent_id is not null and _linked_parent(ended.id) is null
      or ended.parent_id <> all (redriven)
        and exists (select from dead_job p where p.id = ended.parent_id)
      then 'parent ended'
    when _is_superseded(ended.id) then 'duplicate'
  end;
end
$$;

comment on function _restore_obstacle(done_job,bigint[]) is 'Private: returns why a cancelled job cannot return to its queue, as an outcome of change_jobs, or null. The dead jobs in `redriven` count as live.';

create or replace function _review_cancelled_job(job_id bigint)
returns text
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
  ended done_job;
  has_returned boolean;
  restorable_until timestamptz;
  outcome text;
begin
  select * into ended from done_job d
  where d.id = job_id and d.keep_until > clock and d.restore_data <question mark> 'cause'
  for update skip locked;
  if not found then
    return (
      select 'locked' from done_job d
      where d.id = job_id and d.keep_until > clock and d.restore_data <question mark> 'cause'
      limit 1);
  end if;

  has_returned := _cause_has_returned(job_id);
  -- With a failed prerequisite, the job would hold its dedup key and might never run. The lock on
  -- its row makes the last of several concurrent redrives see the others.
  if has_returned and _failed_dependency(job_id, ended.restore_data ->> 'on_dead') is null then
    -- The lock keeps the parent from ending after the test for obstacles.
    perform from job j where j.id = ended.parent_id for key share skip locked;
    if not found and exists (select from job j where j.id = ended.parent_id) then
      return 'locked';
    end if;
    -- Two redrives of different prerequisites would deadlock if they waited for these links.
    if exists (
      select l.on_id from link l where l.job_id = job_id and l.outcome <> 'acked'
      except
      select * from (
        select l.on_id from link l where l.job_id = job_id and l.outcome <> 'acked'
        for share skip locked) x)
    then
      return 'locked';
    end if;
    outcome := coalesce(_restore_obstacle(ended, '{}'), _restore_cancelled_job(ended));
    if outcome in ('restored', 'suspended') then
      return 'restored';
    end if;
  end if;

  if ended.keep_until <> _until_cause_ends() then
    return coalesce(outcome, 'unchanged');
  end if;
  restorable_until := greatest(
    _cause_kept_until(job_id),
    -- Whatever has prevented the restore may pass, and the job can then be restored by hand.
    case when has_returned then clock + _keep_without_cause(ended.queue_id) end);
  if restorable_until = _until_cause_ends() then
    return coalesce(outcome, 'unchanged');
  elsif restorable_until is null then
    -- Like a job that a caller has cancelled, it must now yield its external ids to a new job.
    ended.restore_data := ended.restore_data - 'cause';
  end if;
  ended.keep_until := greatest(
    ended.done_at + (ended.restore_data ->> 'keep_done')::interval, restorable_until);
  -- An update would move the row to another partition, which fails a caller that waits for it.
  perform _delete_done_job(job_id);
  if ended.keep_until > clock then
    insert into done_job values (ended.*);
  else
    perform _delete_side_rows(array[job_id]);
    perform _record_discarded_jobs(array[job_id]);
  end if;
  return coalesce(outcome, 'shortened');
end
$$;

comment on function _review_cancelled_job(bigint) is 'Private: restores a job that on_dead has cancelled if its failed children and dependencies have all returned, and ends its retention if no redrive can restore it.';

create or replace function _review_cancelled_jobs(ids bigint[], n integer)
returns table (job_id bigint, outcome text)
language plpgsql
volatile
set search_path from current
as $$
declare
  changed bigint[];
  deferred bigint[] := '{}'::bigint[];
begin
  while ids <> '{}' loop
    changed := '{}'::bigint[];
    deferred := deferred || ids[n + 1:];
    foreach job_id in array ids[1:n] loop
      n := n - 1;
      outcome := _review_cancelled_job(job_id);
      if outcome = 'locked' then
        deferred := deferred || job_id;
      elsif outcome is not null then
        changed := changed || case when outcome <> 'unchanged' then array[job_id] end;
        return next;
      end if;
    end loop;
    ids := _cancelled_for(changed);
  end loop;
  perform _defer_reviews(deferred);
end
$$;

comment on function _review_cancelled_jobs(bigint[],integer) is 'Private: calls _review_cancelled_job for these jobs, and then for those that were cancelled because of a job that it has changed. It makes up to n calls, and defers the others.';

create or replace function _review_dependents(ids bigint[])
returns table (job_id bigint, outcome text)
language plpgsql
volatile
set search_path from current
as $$
begin
  return query
  select * from _review_cancelled_jobs(_cancelled_for(ids), _unpark_batch() + cardinality(ids));
end
$$;

comment on function _review_dependents(bigint[]) is 'Private: restores or deletes the jobs that on_dead has cancelled because of jobs that the caller has just redriven, restored or deleted. Returns the rows of _review_cancelled_jobs.';

create or replace function _review_next_dependents(queue_id bigint, job_id bigint, first_id bigint)
returns integer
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
  n constant integer := _unpark_batch() / _cost_of_review();
  ids constant bigint[] := array(
    select l.job_id from link l
    where l.on_id = job_id and l.on_id > 0 and l.job_id >= first_id
    order by l.on_id, l.job_id
    limit n + 1);
begin
  if cardinality(ids) > n then
    insert into passed_over (queue_id, job_id, group_key)
    values (queue_id, job_id, (-ids[n + 1])::text);
  end if;
  perform _review_within_budget(ids[1:n]);
  return cardinality(ids[1:n]);
end
$$;

comment on function _review_next_dependents(bigint,bigint,bigint) is 'Private: reviews as many dependents of a deleted job as one maintenance task allows, beginning at first_id, and defers the others. Returns the number of links read.';

create or replace function _review_schedule(
  declared declared_schedule,
  prune boolean,
  clock timestamptz
)
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  declarers record;
begin
  -- Any declarer that has not stopped is live, or else silent after a crash or an outage.
  select count(*) > 0 as any_left, coalesce(bool_or(w.silent_at > clock), false) as any_live
  into declarers
  from (
    select r.silent_at from schedule_report r
    where not r.stopped and r.schedules <question mark> declared.schedule
    union all
    -- A worker that started later would have revived the schedule by declaring it.
    select u.silent_at from _unreported_declarers(declared) u
    where u.first_seen_at <= coalesce(declared.dormant_since, 'infinity')
  ) w;

  if declarers.any_live then
    perform
    from declared_schedule d
    join schedule s on s.name = d.schedule
    where d.schedule = declared.schedule and d.dormant_since is not null
    for update skip locked;
    -- In the select list above, the call would precede the locks, and could wait for them.
    if found then
      perform _revive_schedule(declared.schedule);
    end if;
    return;
  end if;

  if declared.dormant_since is null and (_has_successor(declared, clock) or not exists (
    select from unnest(declared.queues) q
    where not exists (
      -- A worker without regular reports may have crashed long ago.
      select from schedule_report r
      where r.silent_at > clock and isfinite(r.silent_at) and _serves_queue(r.queues, q))))
  then
    update declared_schedule d
    set dormant_since = clock,
      restart_until = clock + _restart_period(declared, declarers.any_left, clock)
    where d.schedule = (
      -- A worker may have declared the schedule since the caller read the row.
      select u.schedule from declared_schedule u
      where u.schedule = declared.schedule and u is not distinct from declared
      for update skip locked);
  end if;

  if prune and (not declarers.any_left or declared.restart_until <= clock) then
    perform _delete_dormant_schedules(array[declared.schedule]);
  end if;
end
$$;

comment on function _review_schedule(declared_schedule,boolean,timestamp with time zone) is 'Private: decides whether a schedule is dormant, after its last declarer has stopped or become silent. With prune, it deletes a dormant schedule.';

create or replace function _review_within_budget(ids bigint[])
returns void
language plpgsql
volatile
set search_path from current
set lock_timeout = '20 ms'
as $$
declare
  -- The budget of a large sweep is meant for cheaper rows.
  allowed constant integer := least((_budget_left('dependents')).n, _unpark_batch());
begin
  perform _spend_budget('dependents', count(*) * _cost_of_review())
  from _review_cancelled_jobs(ids, (allowed + _cost_of_review() - 1) / _cost_of_review());
exception when lock_not_available then
  perform _defer_reviews(ids);
end
$$;

comment on function _review_within_budget(bigint[]) is 'Private: calls _review_cancelled_jobs for maintenance.';

create or replace function _revive_schedule(schedule_name text)
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  clock constant timestamptz := _now();
  dormant declared_schedule;
  revived schedule;
begin
  select * into dormant from declared_schedule d
  where d.schedule = schedule_name collate "C" and d.dormant_since is not null
  for update;
  if not found then
    return;
  end if;
  update declared_schedule d set dormant_since = null, restart_until = null
  where d.schedule = dormant.schedule;
  select * into revived from schedule s
  where s.name = dormant.schedule and s.changed_at = dormant.changed_at and not s.paused
  for update;
  if not found then
    return;
  end if;
  if clock >= dormant.restart_until and revived.tick_at < clock then
    revived.tick_at := _next_tick(revived.times, revived.every, revived.timezone, clock);
  end if;
  update schedule s set tick_at = revived.tick_at, due_at = revived.tick_at
  where s.name = revived.name;
  perform _notify_of_jobs(q.id, can_start => revived.tick_at <= clock) from queue q
  where q.name = revived.queue and q.current and revived.tick_at < clock + interval '1 minute';
end
$$;

comment on function _revive_schedule(text) is 'Private: lets a schedule fire again if it is dormant.';

create or replace function _run_claim(
  queue text,
  worker text,
  n integer,
  visibility_timeout interval,
  max_bytes bigint default null,
  together boolean default false,
  write_limit bigint default null,
  popping boolean default false,
  continuing boolean default false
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
  target record;
  clock timestamptz;
  taken integer;
begin
  -- 1. Check the arguments, and read and maintain the queue.
  target := _begin_claim(queue, worker, n, visibility_timeout, max_bytes, write_limit);
  if target.max_jobs is null then
    return;
  end if;

  -- 2. Lease the jobs. Limits and groups need locks of their own. Other queues need one statement.
  if target.has_limits then
    return query select * from _claim_under_limits(queue, worker, target.max_jobs,
      target.custom_timeout, max_bytes, together, popping, target.has_side_rows,
      target.write_limit);
  elsif target.has_groups or together then
    return query select * from _run_claim_rounds(queue, worker, target.max_jobs,
      target.custom_timeout, max_bytes, together, popping, target.has_side_rows,
      target.write_limit);
  else
    clock := _now();
    -- test point: claim update
    return query
    with claimed as (
      -- No index has these columns, so the update is HOT.
      update job j
      set token = _next_token(j.token, (select pg_sequence_last_value('epoch'))),
        attempt = j.attempt + 1,
        worker = _run_claim.worker,
        lease_until = least(
          clock + coalesce(
            -- The start of an attempt is computed from lease_until and the job's timeout. So a
            -- caller's own timeout is recorded: once, or for each job if it is a day or more.
            (select _note_custom_lease(
              target.custom_timeout, target.id, _run_claim.worker, clock)),
            _start_custom_lease(target.custom_timeout, j.id, j.token, clock),
            _job_timeout(j, target.version, target.default_timeout)),
          -- No lease outlasts max_run_time.
          _attempt_deadline(j, target.max_run_time, clock, popping))
      -- An array of ctids allows only one plan, whatever the statistics. A row that has changed
      -- since the statement's snapshot is left for the next claim.
      where j.ctid = any (array(
        select ready.ctid
        from (
          select distinct l.id from lane l
          where l.id between _first_lane(target.id) and _last_lane(target.id)
          order by l.id desc  -- Each priority has a lane. The highest comes first.
        ) lane
        left join _watermark(lane.id) m on m.head <= clock  -- The clock may have been set back.
        cross join lateral (
          select r.ctid from job r
          where r.lane_id = lane.id
            and r.lane_id > 0  -- The predicate of the index job_claim.
            -- Starting at the watermark skips the index entries of finished jobs.
            and (r.run_at, r.id) >= (coalesce(m.head, '-infinity'), coalesce(m.head_id, 0))
            and r.run_at <= clock
            -- test point: claim lease check
            and r.lease_until is null  -- Maintenance recovers expired leases.
            and r.turn is null  -- The job has no group and waits for no other job.
            and (r.expires_at is null or r.expires_at > clock)
          order by r.run_at, r.id
          limit target.max_jobs
          for update skip locked
        ) ready
        limit target.max_jobs))
      returning j.id, j.token, _run_claim.queue, j.payload, j.headers, j.attempt,
        coalesce(j.max_attempts, case when j.settings = target.version then target.max_attempts
          else (select q.max_attempts from queue q where q.version = j.settings) end),
        _priority_of(j.lane_id) as priority, null::text as group_key, j.run_at, j.enqueued_at,
        j.lease_until, clock as observed_at, j.last_error, j.parent_id, nullif(j.children, 0)
    )
    select * from claimed c
    -- A worker may hold only a few suspects, which are jobs whose leases keep expiring.
    where not _may_be_suspect(c.last_error) or popping or c.id <> all ((
      select _release_suspects(array(select a.id from claimed a), _run_claim.worker))::bigint[])
    order by c.priority desc, c.run_at, c.id;
  end if;

  -- 3. Claim other jobs in place of the suspects that stage 2 released.
  if _suspect_threshold() is not null and not continuing then
    get diagnostics taken = row_count;
    return query select * from _claim_after_suspects(
      queue, worker, target.max_jobs, visibility_timeout, max_bytes, together, taken);
  end if;
end
$$;

comment on function _run_claim(text,text,integer,interval,bigint,boolean,bigint,boolean,boolean) is 'Private: leases up to n ready jobs of one queue. Every kind of claim runs these stages.';

create or replace function _run_claim_rounds(
  queue text,
  worker text,
  n integer,
  visibility_timeout interval,
  max_bytes bigint,
  together boolean,
  popping boolean,
  has_side_rows boolean,
  write_limit bigint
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
  write_limit := _write_limit_for(n, write_limit);

  for round in 1..max_rounds loop
    -- At the write limit, one more round scans behind the jobs that were parked, and the next claim
    -- continues. Round robin may go on, because it passes a backlog without writing it.
    is_last_round := round > 1 and _writes_until(write_limit) = 0;

    -- 1. Select candidates and lock their groups.
    chosen := _choose_candidates(
      target, n, max_bytes, has_side_rows, together, round, write_limit, use_round_robin);

    -- 2. Lease those that are still ready. The lease is computed as in _run_claim.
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
        worker = _run_claim_rounds.worker,
        lease_until = least(
          chosen.clock + coalesce(
            (select _note_custom_lease(_run_claim_rounds.visibility_timeout, target.id,
              _run_claim_rounds.worker, chosen.clock)),
            _start_custom_lease(_run_claim_rounds.visibility_timeout, j.id, j.token, chosen.clock),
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
      c.id, c.token, _run_claim_rounds.queue, c.payload, c.headers, c.attempt,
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
        array(select a.id from claimed a), _run_claim_rounds.worker))::bigint[])
    -- Priority and run_at order the groups. No job precedes an earlier one of its group, which can
    -- have a lower priority, or a later run_at from an unpark or a retry.
    window earlier_in_group as (
      partition by c.group_key collate "C", case when c.group_key is null then c.id end
      order by coalesce(c.resume_at, c.run_at), c.id)
    order by min(c.lane_id) over earlier_in_group desc, max(c.run_at) over earlier_in_group,
      coalesce(c.resume_at, c.run_at), c.id;
    get diagnostics taken = row_count;

    -- 3. Apply the pauses and rates of the groups, if the queue has any.
    if chosen.states is not null then
      if taken < cardinality(chosen.free) + cardinality(chosen.candidates) then
        -- No other claim can have leased a candidate of a locked group.
        chosen.keys := array(
          select j.group_key from job j
          where j.id = any (chosen.ids) and j.lease_until is not null);
      end if;
      applied := _count_and_hold_groups(
        target, chosen.states, chosen.keys, chosen.clock, write_limit);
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
      or chosen.skipped_jobs > max_skipped_jobs) and _writes_until(write_limit) > 0
    then
      parking_moved_jobs := _park_blocked_groups(target, max_parked_per_group, write_limit);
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

comment on function _run_claim_rounds(text,text,integer,interval,bigint,boolean,boolean,boolean,bigint) is 'Private: claims up to n jobs from a queue with groups. `has_side_rows` means that the queue may have dependencies or a max_run_time. The other arguments are as in _run_claim.';

create or replace function _scan_by_run_time(
  target queue,
  n integer,
  together boolean,
  round integer,
  limited boolean,
  write_limit bigint,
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
  -- The later rounds read past the jobs that the claim has not parked. That costs a tenth as much.
  lookahead constant integer := case when round = 1 then 5000 else 10000 end;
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
        if not _group_may_start(coalesce(own, target), ready.group_key, tail, write_limit) then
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

comment on function _scan_by_run_time(queue,integer,boolean,integer,boolean,bigint) is 'Private: scans a queue in claim order until it has enough candidates for n jobs.';

create or replace function _scan_in_turn(
  target queue,
  n integer,
  linked boolean,
  limited boolean,
  write_limit bigint,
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
      wanted := least(n - cardinality(candidates), _max_groups_per_scan() - cardinality(locked));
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
        perform _evaluate_next_in_groups(target, groups, write_limit);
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
        candidates := candidates || within.candidates[1:wanted];
        states := states || within.states;
      else
        candidates := candidates
          || _interleave_groups(target, groups, wanted, _queue_tail(target.id, clock), _now());
      end if;
      perform _spend_locks(coalesce(cardinality(groups), 0));
      locked := locked || groups;
      reached_target := cardinality(candidates) >= n
        or cardinality(locked) >= _max_groups_per_scan();
      if reached_target then
        return;
      end if;
    end loop;
  end loop;
end
$$;

comment on function _scan_in_turn(queue,integer,boolean,boolean,bigint) is 'Private: returns the ctids of up to n jobs to claim under round robin.';

create or replace function _settle_crashes(
  job_ids bigint[],
  tokens bigint[],
  errors text[],
  delays interval[]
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
  crashed record;
  cancelled bigint[];
begin
  perform _lock_batch(job_ids, tokens);
  select array_agg(c.id) filter (where c.limit_error is null) as retryable,
    array_agg(c.id order by c.id) filter (where c.limit_error is not null) as exhausted,
    array_agg(c.error order by c.id) filter (where c.limit_error is not null) as attempt_errors,
    array_agg(concat_ws(E'\n', c.limit_error, c.error) order by c.id)
      filter (where c.limit_error is not null) as final_errors,
    array_agg(c.ordinal) filter (where c.limit_error is not null) as ended_items
  into crashed
  from (
    select distinct on (u.id) u.id, u.error, u.ordinal, _fatal_crash_error(u.id) as limit_error
    from unnest(job_ids, tokens, errors) with ordinality u (id, token, error, ordinal)
    cross join lateral (
      select from job j where j.id = u.id and j.token = u.token and j.lease_until > _now()
      -- _lock_batch tries only one token of an id that is repeated.
      for update
    ) valid
    order by u.id, u.ordinal
  ) c;

  if crashed.exhausted is not null then
    perform _record_errors(crashed.exhausted, crashed.attempt_errors);
    cancelled := _cancel_superseded(crashed.exhausted, crashed.attempt_errors);
    perform _dead_letter_jobs(
      array_agg(u.id order by u.id), 'max attempts exceeded', array_agg(u.error order by u.id))
    from unnest(crashed.exhausted, crashed.final_errors) u (id, error)
    where u.id <> all (cancelled)
    having count(*) > 0;
  end if;
  if crashed.retryable is not null then
    perform _record_crashes(crashed.retryable);
  end if;
  return array(
    select case
      when (r.ordinal = any (crashed.ended_items)) is not true then r.outcome
      when job_ids[r.ordinal] = any (cancelled) then 'cancelled'
      else 'dead' end
    from retry_many(job_ids, tokens, errors, delays) r);
end
$$;

comment on function _settle_crashes(bigint[],bigint[],text[],interval[]) is 'Private: retries jobs that have killed a process of their worker, or dead-letters them at max_crashes. It returns the outcomes in input order.';

create or replace function _starts_with_blocked_groups(target queue)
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
  examined_jobs constant integer := 1000;
  examined_groups constant integer := 100;
  clock constant timestamptz := _now();
begin
  return (
    select 2 * sum(g.jobs) filter (
      where case when g.key is not null then _free_slots(target, g.key) <= 0 end) > sum(g.jobs)
    from (
      select first_jobs.key, count(*) as jobs, sum(count(*)) over () as all_jobs
      from (
        select due.group_key collate "C" as key
        from (
          select distinct l.id from lane l
          where l.id between _first_lane(target.id) and _last_lane(target.id)
          order by l.id desc
        ) lane
        left join _watermark(lane.id) m on m.head <= clock
        cross join lateral (
          select j.group_key
          from job j
          where j.lane_id = lane.id
            and j.lane_id > 0
            and (j.run_at, j.id) >= (coalesce(m.head, '-infinity'), coalesce(m.head_id, 0))
            and j.run_at <= clock
            and j.lease_until is null
          order by j.run_at, j.id
          limit examined_jobs
        ) due
        limit examined_jobs
      ) first_jobs
      group by first_jobs.key
      order by count(*) desc
      limit examined_groups
    ) g
    where g.all_jobs = examined_jobs
  ) is true;
end
$$;

comment on function _starts_with_blocked_groups(queue) is 'Private: returns whether a queue has 1,000 due jobs, and most of the first 1,000 belong to groups without a free slot.';

create or replace function _trim_unswept_history(clock timestamptz)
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
  today constant date := (clock at time zone 'UTC')::date;
  -- In a new installation, the day begins with the first queue.
  swept_at constant timestamptz := coalesce(
    _last_sweep_at(), (select q.created_at from queue q order by q.version limit 1));
  part regclass;
begin
  -- A sweep in the distant future means that the clock was set back.
  if swept_at between clock - interval '24 hours' and clock + interval '24 hours' then
    return false;
  end if;
  while (_budget_left('history')).n > 0 loop
    select d.tableoid::regclass into part
    from done_job_expiring d
    where (d.keep_until at time zone 'UTC')::date < today
    limit 1;
    if not found or not _try_history_lock() then
      return false;
    end if;
    perform _delete_expired_history(part, today, (_budget_left('history')).n);
  end loop;
  return true;
end
$$;

comment on function _trim_unswept_history(timestamp with time zone) is 'Private: if no sweep has started for a day, deletes one batch of the history that expired before today (UTC). Returns whether more may be due.';

create or replace function _try_history_lock()
returns boolean
language sql
volatile
set search_path from current
as $$
  select pg_try_advisory_xact_lock('done_job'::regclass::bigint << 31)
$$;

comment on function _try_history_lock() is 'Private: returns whether this transaction is the one that may remove expired history.';

create or replace function _undo_crash(crash crash_count)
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
  remaining constant integer := crash.crashes - 1;
begin
  insert into stopped_attempt (job_id, number)
  select e.job_id, e.number from job_error e where e.job_id = crash.job_id
  order by e.number desc limit 1
  on conflict do nothing;
  if not found then
    return;  -- The lease is already exempt, so the row counts only earlier crashes.
  end if;

  if remaining = 0 then
    delete from crash_count c where c.job_id = crash.job_id and c.token = crash.token;
    -- As in _record_reported_failures, but the job may have begun another attempt.
    insert into suspect (job_id, attempt, max_held, since)
    values (crash.job_id, crash.attempt, _max_integer(), _now())
    on conflict (job_id) do update
    set attempt = excluded.attempt, max_held = excluded.max_held, holder = null;
    return;
  end if;
  update crash_count c set crashes = remaining
  where c.job_id = crash.job_id and c.token = crash.token;
  if remaining = 1 then
    delete from suspect s where s.job_id = crash.job_id;
  elsif remaining < _crashes_until_isolated() then
    update suspect s set max_held = 4 where s.job_id = crash.job_id;
  end if;
end
$$;

comment on function _undo_crash(crash_count) is 'Private: gives a job the state that it would have if its latest expired lease had been exempt when it was recovered. `crash` is the row that counts that lease.';

create or replace function _unreported_declarers(declared declared_schedule)
returns setof worker_report
language plpgsql
stable
set search_path from current
as $$
begin
  return query
  select w.*
  from worker_report w
  where not w.stopped
    and not exists (select from schedule_report r where r.instance = w.instance)
    -- Once a worker has reported the schedule, the workers of unrelated queues do not count.
    and (declared.instance is null
      or exists (select from unnest(declared.queues) q where _serves_queue(w.queues, q)));
end
$$;

comment on function _unreported_declarers(declared_schedule) is 'Private: returns the workers that may declare a schedule without reporting it, and have not stopped.';

create or replace function _until_cause_ends()
returns timestamptz
language sql
immutable
return timestamptz '9999-01-01 00:00+00';

comment on function _until_cause_ends() is 'Private: returns the keep_until of a cancelled job that stays as long as a dead job.';

create or replace function _use_existing_child(parent_id bigint, job_id bigint, new_root_id bigint)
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
  parent_tree constant bigint := (
    select coalesce(j.tree_id, j.id) from job j where j.id = parent_id);
  matched record;
begin
  -- The job may be a sibling, or a dependency of the parent.
  if exists (select from link l where l.job_id = parent_id and -l.on_id = -job_id) then
    return;
  end if;
  -- Wait for a transaction that is ending the job. The block always rolls back, so that it keeps no
  -- transaction id, and the advisory lock must therefore be taken outside it.
  perform pg_advisory_xact_lock_shared(_link_lock_key());
  begin
    perform _require_live_jobs(array[job_id]);
    raise exception 'roll back the block' using errcode = 'JQ003';
  exception when sqlstate 'JQ003' then
    null;
  end;
  select coalesce(j.tree_id, j.id) as tree, _is_dead_letter(j.payload) as is_letter into matched
  from job j where j.id = job_id;

  if found and matched.is_letter is not true then
    -- The children of a newer tree may depend on this one; see _add_dependencies. A new tree is
    -- exempt, because a concurrent producer can commit a job with a higher id than its root.
    if matched.tree > parent_tree and parent_tree is distinct from new_root_id
      or _waits_for_job(job_id, parent_id)
    then
      raise exception 'a duplicate child could create a dependency cycle'
        using errcode = 'JQ004',
          detail = format('%s: job %s cannot depend on job %s', _tree_node(), parent_id, job_id),
          hint = 'Give the child another key or external id, or enqueue it when that job is done.';
    end if;
    perform _link_dependencies(array[parent_id], array[job_id]);
  elsif _has_succeeded(job_id) then
    perform _add_ended_children(array[parent_id],
      jsonb_build_array(jsonb_build_object('outcome', 'acked')
        || case when d.result is null then '{}' else jsonb_build_object('result', d.result) end))
    from done_job d where d.id = job_id;
  elsif exists (select from _stored_job(job_id, _now())) then
    -- The job is dead or cancelled, or is the dead letter that has taken over an external id.
    raise exception 'a child is a duplicate of a dead or cancelled job'
      using errcode = 'JQ004',
        detail = format('%s: job %s', _tree_node(), job_id),
        hint = 'Its parent would run without it. Redrive or discard the job that has failed.';
  end if;
end
$$;

comment on function _use_existing_child(bigint,bigint,bigint) is 'Private: handles a child of a tree whose external id or dedup key names another job. The parent depends on a live job, and gets the result of a done one. new_root_id is the root that the caller has inserted, or null if it has replaced one.';

create or replace function _waits_for_job(job_id bigint, other_id bigint)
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
    with recursive awaited (id) as (
      select _waits_for_job.job_id
      union
      select l.on_id
      from awaited a, lateral (
        select x.on_id from link x where x.job_id = a.id and x.outcome is null offset 0) l
    )
    select from awaited a where a.id = other_id);
end
$$;

comment on function _waits_for_job(bigint,bigint) is 'Private: returns whether a job is other_id, or cannot end before that job has ended.';

create or replace function _window_has_ended(queue_id bigint, key text)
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
  return exists (select from _key_row(queue_id, key) k where k.until <= _now());
end
$$;

comment on function _window_has_ended(bigint,text) is 'Private: returns whether a dedup key has had a window that is no longer open.';

create or replace function _with_letter_queues(queue_ids bigint[])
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
    with recursive needed (id) as (
      select unnest(queue_ids)
      union
      select q.dead_letter_queue_id
      from needed n, lateral (select * from queue v where v.id = n.id offset 0) q
      where q.dead_letter_queue_id is not null
    )
    table needed);
end
$$;

comment on function _with_letter_queues(bigint[]) is 'Private: returns the given queues and, recursively, every dead-letter queue that they have had.';

create or replace function _without_ids(ids bigint[], removed bigint[])
returns bigint[]
language sql
immutable
return nullif(array(select unnest(ids) except select unnest(removed) order by 1), '{}');

comment on function _without_ids(bigint[],bigint[]) is 'Private: returns the ids that are not in `removed`, in ascending order, or null if none is.';

create or replace function _write_limit_for(n integer, write_limit bigint)
returns bigint
language sql
volatile
return greatest(write_limit, _job_writes() + 2::bigint * n + 100);

comment on function _write_limit_for(integer,bigint) is 'Private: returns write_limit, raised if necessary so that a claim can evaluate and lease n jobs, and pass a few others.';

create or replace function _writes_until(write_limit bigint)
returns bigint
language sql
volatile
return greatest(0, write_limit - _job_writes());

comment on function _writes_until(bigint) is 'Private: returns how many more jobs the transaction may write until it reaches write_limit.';

create or replace function _yield_slot_to_children(job_id bigint)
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
  max_searched constant integer := 10000;
  clock constant timestamptz := _now();
  holder record;
begin
  select _queue_of(j.lane_id) as queue_id, j.group_key into holder
  from job j
  where j.id = job_id and j.linked and j.lease_until is null
    -- A CASE keeps the planner from using the indexes of groups and lanes.
    and case when j.turn = _turn_holds_slot() and j.run_at > clock then _is_in_wait(j.id) end
  for no key update skip locked;
  if not found then
    return false;
  end if;
  if not exists (
    with recursive prerequisites (id, in_group) as (
      select job_id, false
      union
      select x.id, _queue_of(x.lane_id) = holder.queue_id and x.group_key = holder.group_key
      from prerequisites p
      cross join lateral (
        select k.on_id from link k where k.job_id = p.id and k.outcome is null offset 0) l
      cross join lateral (
        select j.id, j.lane_id, j.group_key from job j where j.id = l.on_id offset 0) x
    )
    select
    from (select p.in_group, row_number() over () as number from prerequisites p) s
    where s.in_group or s.number > max_searched)
  then
    return false;
  end if;
  update job j set turn = _turn_queued(), resume_at = null, awaited = null where j.id = job_id;
  perform _unpark_group_jobs(array[_slot_item(holder.queue_id, holder.group_key)]);
  return true;
end
$$;

comment on function _yield_slot_to_children(bigint) is 'Private: frees the group slot of a job in a wait if its children cannot end without that slot, and returns whether it did. The job joins its group again when it is due.';

create or replace function begin_action(key text)
returns table (is_first boolean, outcome text)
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
  expired_before constant timestamptz := _now() - interval '1 day';
begin
  perform _check_caller('begin_action');
  if key is null or octet_length(key) not between 1 and 200 then
    raise exception 'key must have 1 to 200 bytes' using errcode = '22023';
  end if;
  insert into operator_action (key, began_at) values (begin_action.key, _now())
  on conflict do nothing;
  is_first := found;
  select a.outcome into outcome from operator_action a where a.key = begin_action.key collate "C";
  -- Each action adds one row, so this limit keeps up with them.
  delete from operator_action d where is_first and d.ctid = any (array(
    select a.ctid from operator_action a
    where a.began_at < expired_before
    order by a.began_at
    limit 100
    for update skip locked));
  return next;
end
$$;

comment on function begin_action(text) is $comment$
Records the key of an operator's request, so that a repetition of the request changes nothing.

Returns one row. If `is_first` is true, commit, apply the action and call `end_action`. Otherwise
`outcome` is that of the first request, or null if that request has not ended.

A key is kept for at least a day. Later actions then delete it.

Arguments:
  key: Identifies the request and its repetitions, in 1 to 200 bytes. It should not be guessable.

Errors: 22023.

Example:
  select is_first, outcome from pgq_sql.begin_action('7f3a9c');
  -- t | null
$comment$;

create or replace function end_action(key text, outcome text default null)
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
begin
  perform _check_caller('end_action');
  perform _check_not_null('key', key);
  if outcome is null then
    delete from operator_action a where a.key = end_action.key collate "C" and a.outcome is null;
  else
    update operator_action a set outcome = end_action.outcome
    where a.key = end_action.key collate "C" and a.outcome is null;
  end if;
  return found;
end
$$;

comment on function end_action(text,text) is $comment$
Stores the outcome that `begin_action` returns for the repetitions of a request.

Returns false and changes nothing if the key is unknown or already has an outcome.

Arguments:
  key: The key that was passed to `begin_action`.
  outcome: Any text. Null deletes the key, so that a request that has failed can be repeated.

Errors: 22023.

Example:
  select pgq_sql.begin_action('7f3a9c');
  select pgq_sql.end_action('7f3a9c', '2 cancelled');
  select outcome from pgq_sql.begin_action('7f3a9c');
  -- 2 cancelled
$comment$;

create or replace function preview_cancel(job_ids bigint[])
returns table (job_id bigint, outcome text)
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
  perform _check_not_null('job_ids', job_ids);
  return query
  with recursive given as (
    select j.id, j.keep_done from job j where j.id = any (job_ids)
  ), down (id) as (
    select g.id from given g
    union
    select l.job_id
    from down p
    cross join lateral (
      select x.job_id, x.child from link x
      where x.on_id = p.id and x.on_id > 0 and not _is_predecessor_link(x.child, x.result)
      offset 0
    ) l
    cross join lateral (select x.on_dead from job x where x.id = l.job_id offset 0) j
    -- Without on_dead, only a failed dependency cancels a job, as in _failed_dependency.
    where coalesce(j.on_dead in ('cancel', 'declared'), not l.child)
  )
  select g.id, case when g.keep_done is null then 'deleted' else 'kept' end from given g
  union all
  (select w.id, 'dependent' from down w where w.id <> all (job_ids) limit _unpark_batch())
  order by 1;
end
$$;

comment on function preview_cancel(bigint[]) is $comment$
Returns what would become of live jobs and their dependents if the jobs were cancelled.

Each given job that is live has the outcome `kept` if it could be restored during its `keep_done`,
or else `deleted`. Up to 1,000 other jobs have the outcome `dependent`: `on_dead` would cancel them,
because they wait for a given job, directly or through each other. The rows are in id order.

Arguments:
  job_ids: The jobs to cancel.

Errors: 22023.

Example:
  select pgq_sql.enqueue('emails', depends_on => array[2]);
  select job_id from pgq_sql.preview_cancel(array[2]) where outcome = 'dependent';
  -- 5
$comment$;

create or replace function purge_history(queue text, n integer default null)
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
  clock constant timestamptz := _now();
  batch_size constant integer := 10000;
  queue_ids bigint[];
  ids bigint[];
  deleted bigint := 0::bigint;
begin
  perform _check_caller('purge_history');
  if n < 0 then
    raise exception 'n is % but must be at least 0', n using errcode = '22023';
  end if;
  -- History outlasts its queue, so dropped queues count too. Each branch has its own index.
  queue_ids := array(
    select q.id from queue q where q.name = purge_history.queue collate "C" and q.current
    union
    select q.id from queue q where q.name = purge_history.queue collate "C" and not q.current);
  if queue_ids = '{}' then
    perform _find_queue(queue); -- Raises the error.
  end if;

  -- One query selects all batches. A query for each would pass the rows of the earlier ones.
  for ids in
    select array_agg(h.id)
    from (
      select d.id, row_number() over () / batch_size as batch
      from done_job d
      where d.queue_id = any (queue_ids)
        and (d.restore_data <question mark> 'cause' and d.keep_until > clock) is not true
      limit n
    ) h
    group by h.batch
  loop
    -- A job that was restored in the meantime needs its side rows.
    with removed as (delete from done_job d where d.id = any (ids) returning d.id)
    select array(select r.id from removed r) into ids;
    perform _delete_side_rows(ids);
    perform _record_discarded_jobs(ids);
    deleted := deleted + cardinality(ids);
  end loop;
  return deleted;
end
$$;

comment on function purge_history(text,integer) is $comment$
Permanently deletes the done and cancelled jobs of a queue, with their results and errors.

Returns the number deleted. Their external ids become free. Jobs that `on_dead` has cancelled stay,
because they can return with the job that failed; `discard_done` deletes one of them.

Arguments:
  queue: The name of the queue. Dropped queues of that name are included.
  n: The most jobs to delete, at least 0. Null means all. To avoid a long transaction, commit and
    repeat the call until it returns less than `n`.

Errors: JQ001, 22023.

Example:
  select pgq_sql.purge_history('emails');
  -- 1
$comment$;

create or replace function report_outage(job_ids bigint[], tokens bigint[])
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
declare
  lease record;
  subject job;
  crash crash_count;
begin
  if _is_open_to_public() then
    perform _check_caller('report_outage');
  end if;
  perform _check_settle_arrays(job_ids, tokens, '{}', '{}');
  for lease in
    select distinct u.id, u.token from unnest(job_ids, tokens) u (id, token) order by 1, 2
  loop
    -- Unlike FOR UPDATE, this does not wait for require_lease.
    select * into subject from job j where j.id = lease.id and j.token >= lease.token
    for no key update;
    -- A refunded lease has added no crash, so the job's count is that of earlier leases.
    continue when not found or _is_refunded(lease.id, lease.token);

    select * into crash
    from crash_count c
    where c.job_id = lease.id and c.token >= lease.token
      and _crash_count_applies(subject, c.token, c.attempt) and _may_be_suspect(subject.last_error);
    if found then
      perform _undo_crash(crash);
      insert into stopping_lease values (crash.job_id, -crash.token) on conflict do nothing;
    elsif subject.lease_until <= _now() then
      -- The lease has not been recovered yet.
      insert into stopping_lease values (subject.id, -subject.token) on conflict do nothing;
    end if;
  end loop;
end
$$;

comment on function report_outage(bigint[],bigint[]) is $comment$
Records that these leases have expired in an outage of the database, so that they are no crashes.

Call it after reconnecting, for the leases that you have lost because their renewals failed. Each
still uses an attempt, but does not count towards `max_crashes` or make the job a suspect. The job
may have been recovered or claimed again in the meantime.

The function ignores valid leases and jobs that have ended. That includes a job which the recovery
has dead-lettered, because it was one crash short of `max_crashes`. The call can be repeated.

Arguments:
  job_ids: The jobs, as `claim` returned them.
  tokens: The token of each job's lease. All arrays must have the same length.

Errors: 22023.

Example:
  select pgq_sql.report_outage(job_ids => '{1}', tokens => '{1}');
$comment$;

create or replace function report_schedules(
  instance text,
  queues text[],
  schedules jsonb[] default null,
  application text default null,
  prune boolean default false,
  stopped boolean default false,
  every interval default '10 seconds'
)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
set jit = off
as $$
#variable_conflict use_variable
declare
  clock constant timestamptz := _now();
  silent_at timestamptz;
  report schedule_report;
begin
  if _is_open_to_public() then
    perform _check_caller('report_schedules');
  end if;
  if not coalesce(length(instance) <= 200, false) then
    raise exception 'instance must have at most 200 characters' using errcode = '22023';
  elsif num_nulls(prune, stopped) > 0 then
    raise exception 'prune and stopped must not be null' using errcode = '22023';
  elsif date_part('epoch', every) not between 1 and 3600 then
    raise exception 'every is % but must be from 1 second to 1 hour', every using errcode = '22023';
  elsif exists (select from unnest(schedules) s where s ->> 'name' is null) then
    raise exception 'each schedule must be an object with a name' using errcode = '22023';
  end if;
  perform _check_queue_list(queues);
  perform _require_read_committed('report_schedules');
  silent_at := case
    when stopped then clock else coalesce(clock + 3.5 * _fixed_interval(every), 'infinity') end;

  if schedules is null then
    update schedule_report r set stopped = stopped, silent_at = silent_at
    where r.instance = instance collate "C"
    returning r.* into report;
    if not found then
      return false;
    end if;
  else
    delete from schedule_report r
    where r.instance = any (array(
      select o.instance from schedule_report o
      where o.silent_at < clock - case when o.stopped then interval '1 hour' else '24 hours' end
      limit 1000
      for update skip locked));
    insert into schedule_report as r
    select instance, regexp_replace(application collate "C", '^default:', ''), queues,
      coalesce(jsonb_object_agg(s ->> 'name', encode(_json_digest(s), 'base64')), '{}'),
      stopped, clock, silent_at
    from unnest(schedules) s
    on conflict on constraint schedule_report_pkey do update
    set (application, queues, schedules, stopped, silent_at) = (excluded.application,
      excluded.queues, excluded.schedules, excluded.stopped, excluded.silent_at)
    returning r.* into report;
  end if;

  perform _record_declarer(report, clock);
  perform _review_schedule(d, prune, clock)
  from declared_schedule d
  join schedule s on s.name = d.schedule and s.changed_at = d.changed_at
  where not exists (
      select from schedule_report r where r.instance = d.instance and r.silent_at > clock)
    -- A review reads all reports, so each worker does those of its own queues.
    and d.queues is not null
    and exists (select from unnest(d.queues || s.queue) q where _serves_queue(report.queues, q));
  return true;
end
$$;

comment on function report_schedules(text,text[],jsonb[],text,boolean,boolean,interval) is $comment$
Records which schedules a worker declares, so that the removed ones become dormant.

Call it after `declare_schedules`, then at the interval `every`, and with `stopped => true` at exit.
Returns false if `schedules` is null and the instance is unknown; call it again with the list.

A declared schedule becomes dormant when no live worker declares it, although each queue of its last
declarer has a live worker. A worker of those queues that calls only `report_worker` counts as
declaring every schedule. A schedule that `schedule` was last called for never becomes dormant.

A release may also remove a queue. A live worker of the same application on the schedule's own queue
therefore suffices in two cases: a named application has removed the schedule, or that worker
started later, shares the queue with the last declarer, and declares another schedule for it.

A dormant schedule enqueues no jobs until it is declared again, and then skips its dormant ticks.
So that a restart loses none, they count as missed ticks if it returns within 5 minutes, or within
an hour if a worker that declares it was silent. That period is 10 seconds if its application has
just added another schedule to the queue, and zero if a named application has removed it.

Arguments:
  instance: Identifies one run of the worker, as in `report_worker`.
  queues: The queue names and patterns that the worker serves.
  schedules: The worker's schedules, as in `declare_schedules`, even if they were refused. Null
    keeps the list, the queues and the application of the previous call.
  application: The name that the worker passes to `declare_schedules`, or null. The schedules of
    that application which no worker has reported can then become dormant too.
  prune: Whether to delete the dormant schedules whose last declarer served one of the queues. A
    silent worker delays that by an hour.
  stopped: True in the worker's last call.
  every: The interval between calls, from 1 second to 1 hour. With null, the worker's schedules stay
    declared until it reports its stop, and it makes no other schedule dormant.

Errors: 22023; 25001 above READ COMMITTED.

Example:
  select pgq_sql.report_schedules(
    'worker-1', array['emails'],
    array['{"name": "digest", "queue": "emails", "cron": "@daily"}'::jsonb]);
  -- t
$comment$;

create or replace view dormant_schedules as
select s.name, s.queue, d.dormant_since
from declared_schedule d
join schedule s on s.name = d.schedule and s.changed_at = d.changed_at
where d.dormant_since is not null;

comment on column dormant_schedules.dormant_since is
  'When the schedule became dormant. A sweep deletes it 30 days later.';

comment on column dormant_schedules.name is 'Schedule name.';

comment on column dormant_schedules.queue is 'Queue name.';

comment on view dormant_schedules is
  'The schedules that enqueue no jobs because workers no longer declare them.';

comment on column mark.lane_id is
  'Id of the lane, or a negative id for the cursor of a sweep.';

comment on table throttle is
  'Usage of queue limits. A claim appends a row and deletes the previous one.';

comment on column schedule.due_at is
  'When to process tick_at. A failure postpones it by a minute, and dormancy to infinity.';

comment on function child_results(bigint) is $comment$
Returns the outcomes of a job's children, one row per child in id order.

`outcome` is `acked`, `dead` or `cancelled`, or null while the child is live. `result` comes from
the child's ack, and `error` is set if the child died or `on_dead` cancelled it. Returns no rows if
the job has no children or has ended. The rows remain while the parent is dead, or is kept after
`on_dead` has cancelled it.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select pgq_sql.enqueue('emails', parent_id => 2);
  select pgq_sql.ack(job_id, token, result => '42') from pgq_sql.claim('emails', 'worker-2');
  select outcome, result from pgq_sql.child_results(job_id => 2);
  -- acked | 42
$comment$;

comment on column queues.retry_max_delay is
  'Maximum retry delay before jitter. It does not shorten a given retry_delay.';

comment on column jobs.retry_max_delay is
  'Maximum retry delay before jitter. It does not shorten a given retry_delay.';

comment on function cancel(bigint,boolean) is $comment$
Cancels a job, even if it is running.

Returns `cancelled`, or `gone` if there is no such live job. Returns `has children` and changes
nothing if the job has unfinished children and `cascade` is false.

A new job can take the external id of the cancelled one, which then cannot be restored.

If the job is running, its next `heartbeat` or `ack` returns `gone`, and its id is sent on the
channel `pgq_ended` unless the queue has `notify => false`. Its handler may continue. Expiry, an
ancestor's death and dropping or moving the queue also send the id.

Arguments:
  job_id: The id of the job.
  cascade: Whether to cancel its descendants too.

Errors: 22023.

Example:
  select pgq_sql.cancel(job_id => 2);
  -- cancelled
$comment$;

comment on function dead_letter_job(bigint,text) is $comment$
Dead-letters a ready, scheduled, waiting or suspended job without a claim.

The effects on the job's group, tree and dedup key are those of `dead_letter`.

Returns `dead`, or `gone` if there is no such live job. Returns `running` and changes nothing if the
job is running. A job with an expired lease counts as running until it is swept.

Arguments:
  job_id: The id of the job.
  error: The error to record. Null keeps the job's last error.

Errors: 22023.

Example:
  select pgq_sql.dead_letter_job(job_id => 2, error => 'the account was closed');
  -- dead
$comment$;

comment on function pause_children(bigint) is $comment$
Suspends the children of a job that are not running.

They stay suspended until `resume_children` or `resume`. Returns the number suspended.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select pgq_sql.enqueue('emails', parent_id => 2);
  select pgq_sql.pause_children(job_id => 2);
  -- 1
$comment$;

comment on function promote(bigint) is $comment$
Makes a job that is waiting for its run time or retry ready now.

Returns `promoted`, or the job's state if it was not scheduled: `ready`, `waiting`, `running`,
`suspended` or `gone`. A job with an expired lease counts as running until it is swept.

A wait or sleep does not end: the job runs and waits again, which a notice reports. `get_waits`
lists the signals that end it.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select pgq_sql.reschedule(job_id => 2, delay => '1 hour');
  select pgq_sql.promote(job_id => 2);
  -- promoted
$comment$;

comment on function reprioritize(bigint,integer) is $comment$
Changes the priority of a job that is not running.

A ready job goes behind the ready jobs of its new priority.

Returns `reprioritized`, or the job's state if nothing changed: `running`, `ready`, `scheduled`,
`waiting`, `suspended` or `gone`. A job with an expired lease counts as running until it is swept.

Arguments:
  job_id: The id of the job.
  priority: The new priority, -32768 to 32767. Higher runs first.

Errors: 22023.

Example:
  select pgq_sql.reprioritize(job_id => 2, priority => 10);
  -- reprioritized
$comment$;

comment on function resume(bigint) is $comment$
Resumes a suspended job at its original run time, or now if that has passed.

Returns `resumed`, or the job's state if it was not suspended: `ready`, `scheduled`, `waiting`,
`running` or `gone`.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select pgq_sql.suspend(job_id => 2);
  select pgq_sql.resume(job_id => 2);
  -- resumed
$comment$;

comment on function resume_children(bigint) is $comment$
Resumes the suspended children of a job, including those suspended individually.

Returns the number resumed.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select pgq_sql.enqueue('emails', parent_id => 2);
  select pgq_sql.pause_children(job_id => 2);
  select pgq_sql.resume_children(job_id => 2);
  -- 1
$comment$;

comment on function suspend(bigint) is $comment$
Prevents a job from being claimed until `resume`.

The job can still expire. Returns `suspended` (also if it already was), `running` or `gone`. A job
with an expired lease counts as running until it is swept.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select pgq_sql.suspend(job_id => 2);
  -- suspended
$comment$;

comment on function find_jobs(jsonb,bigint,integer) is $comment$
Returns a page of the rows of `all_jobs` that match a filter, in id order.

A job matches if it meets every key of the filter. Unknown keys and null values are rejected.
"Filters" in the manual describes the keys: `queue`, `state`, `task`, `needs_task`, `arguments`,
`any_argument`, `payload_has`, `headers_has`, `error_has`, `error_pattern`, `reason`, `ids`,
`parent_id`, `external_id`, `dedup_key`, `group_key`, `worker`, `older_than`, `newer_than` and
`ended_within`.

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

comment on function get_external_ids(bigint) is $comment$
Returns the external ids of a stored job, sorted.

A job has several if calls with different external ids shared its dedup key.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select job_id from pgq_sql.enqueue('emails', options => '{"external_id": "order-42"}');
  -- 5
  select pgq_sql.get_external_ids(job_id => 5);
  -- {order-42}
$comment$;

comment on function get_job(bigint) is $comment$
Returns a live, dead or done job as a row of `all_jobs`.

Returns no row if the job is no longer stored. The job's options include the queue's defaults. Retry
options are not kept for done jobs.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select queue, state, worker from pgq_sql.get_job(job_id => 1);
  -- emails | running | worker-1
$comment$;

comment on function get_job_by_external_id(text,text) is $comment$
Returns the live, dead or done job that has an external id, as `get_job` does.

If the job went to a dead-letter queue, returns its dead letter, and after `redrive_queue` the job
that has returned.

Arguments:
  queue: The queue into which the job was enqueued.
  external_id: The option `external_id` that was passed to `enqueue`.

Errors: JQ001, 22023.

Example:
  select pgq_sql.enqueue('emails', options => '{"external_id": "order-42"}');
  select state from pgq_sql.get_job_by_external_id('emails', 'order-42');
  -- ready
$comment$;

comment on function get_job_errors(bigint) is $comment$
Returns the rows of `job_errors` for a job, oldest first.

If the job failed and went to a dead-letter queue, returns those of its dead letter, or of the job
that replayed the dead letter.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select pgq_sql.retry(job_id => 1, token => 1, error => 'connection refused');
  select attempt, error from pgq_sql.get_job_errors(job_id => 1);
  -- 1 | connection refused
$comment$;

comment on function get_result(bigint) is $comment$
Returns whether and how a job has ended, or no row if it is not stored.

`state` is `live`, `done`, `cancelled` or `dead`. A done job has `result`, and a dead job has
`reason` and `error`. A job that went to a dead-letter queue is dead, and has `reason` and
`letter_id` while its dead letter is stored. If `on_dead` has cancelled a job, its `error` names the
job that failed and that job's error.

`kept` is false for a live job whose `keep_done` is 0, which discards its result, and for a done
job that was acked without a result.

An expired job is `live` until a claim or `sweep` notices it. A job keeps its own `keep_done`
through a redrive, an export and an import. Its children do not inherit it.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select state, result from pgq_sql.get_result(job_id => 4);
  -- done | {"sent": true}
$comment$;

comment on function explain_job(bigint) is $comment$
Returns the reasons why a job is not running, most important first.

Returns no rows if the job is running, has ended or does not exist. A job that `on_dead` has
cancelled has the reason `failed dependency`.

* `queue dropped`, `expired`: the job will not run, and a sweep will end it.
* `paused`, `suspended`: the queue is paused, or the job must be resumed.
* `lease expired`: a claim or sweep must recover the job.
* `children`, `dependency`: a prerequisite is live.
* `failed dependency`: a prerequisite failed, so `on_dead` holds or cancels the job.
* `unchecked`: the latest 1,000 prerequisites have ended, and a claim must check the rest.
* `wait`: the job sleeps or awaits a signal. Each of up to 100 open waits has a row.
* `scheduled`, `backoff`: the first attempt or a retry is not due.
* `suspect`: a claim postponed the job because its leases keep expiring.
* `blocked group`: a dead job blocks the group.
* `group paused`, `group rate limit`: the group is paused or has reached its rate.
* `group`: other jobs hold the group's slots or get them first.
* `max running`, `rate limit`: the queue has reached that limit.
* `unknown task`: the last worker that claimed the job does not know its task.
* `no live worker`: no worker that calls `report_worker` serves the queue.
* `backlog`, `ready`: a claim could take the job. With `backlog`, other due jobs precede it.

The function does not see uncommitted claims or row locks. It skips at most 1,000 suspended or
dependent jobs to find the first job of a group.

`detail` is for display. `blocking_job_id` is a job that this one waits for, and `until` is when the
reason ends. Either can be null.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select pgq_sql.pause_queue('emails');
  select reason, detail from pgq_sql.explain_job(job_id => 2) limit 1;
  -- paused | queue "emails" is paused
$comment$;

comment on function job_links(bigint,integer) is $comment$
Returns the links of the tree and the dependencies around a job, nearest first.

In each row, `waits_for` is a child or a dependency of `job_id`, as `kind` says, and may have ended.
A link is kept until its `job_id` is done or removed, or a call cancels it.

Arguments:
  job_id: The id of the job.
  n: The maximum number of links, 1 to 1000.

Errors: 22023.

Example:
  select pgq_sql.enqueue('emails', depends_on => array[2]);
  select job_id, waits_for, kind from pgq_sql.job_links(job_id => 2);
  -- 5 | 2 | dependency
$comment$;

comment on function _next_maintenance_at(bigint) is 'Private: returns when this session should next maintain a queue, as Unix time. The time is negated while work is left, and is 0 before the first maintenance.';

comment on function get_keep_dead(bigint) is $comment$
Returns the option `keep_dead` of a live, dead or cancelled job.

The longest duration, 9007199254740 ms, means forever. Returns null if the queue's setting applies,
and for a job that is done or no longer stored.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select job_id from pgq_sql.enqueue('emails', options => '{"keep_dead": "1 hour"}');
  -- 5
  select pgq_sql.get_keep_dead(job_id => 5);
  -- 01:00:00
$comment$;

comment on function get_started_at(bigint) is $comment$
Returns when the current or last attempt of a job started.

This is the time of the claim that started the current attempt, or the attempt in which a dead, done
or cancelled job ended. Returns null if the job is waiting for an attempt, ended while it was
waiting, or is no longer stored.

Also returns null if the time is unknown, as it is for a popped job and for an imported or moved
dead job. It may be unknown in a queue where claims pass their own `visibility_timeout`.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select clock_timestamp() - pgq_sql.get_started_at(job_id => 1) as running_for;
$comment$;

comment on function reschedule(bigint,timestamp with time zone,interval) is $comment$
Changes the run time of a job that is not running.

Pass exactly one of `run_at` and `delay`. The job's `expires_in` counts from the new time. A job
that is suspended or waits for another job stays so. A job that holds a slot of its group keeps it;
any other joins its group at the new time.

Returns `rescheduled`, `running` or `gone`. A job with an expired lease counts as running until it
is swept.

Arguments:
  job_id: The id of the job.
  run_at: The new run time. A past time means now, and does not change a job that is already due.
  delay: The new run time as an interval from now, 0 to 9007199254740 ms.

Errors: 22023.

Example:
  select pgq_sql.reschedule(job_id => 2, delay => '1 hour');
  -- rescheduled
$comment$;

comment on function retry_window(text) is $comment$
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
  -- 25:14:26.8 | 31:33:03.5 | 37:51:40.2
$comment$;

comment on function unlimited() is $comment$
Returns 1000000000, which stands for no limit.

Pass it as `group_limit`, `group_rate_limit`, `max_crashes`, or the `rate_limit` of
`set_group_limits`.

Example:
  select pgq_sql.alter_queue('emails', group_limit => pgq_sql.unlimited());
  -- t
$comment$;

comment on table group_throttle is 'Usage of group rates. Written by claims.';

comment on column schedule_owner.changed_at is
  'changed_at of the schedule as it was declared, or the time at which it was pruned.';

comment on column schedule_owner.queues is
  'Queues of the application. If not given, null for a named one, and otherwise empty.';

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
  job_id: The id of the job.
  name: The name of the signal, 1 to 200 bytes.

Errors: 22023.

Example:
  select pgq_sql.wait_for(job_id => 1, token => 1, name => 'approved');
  select pgq_sql.signal(job_id => 1, name => 'aproved');
  -- stored
  select too_late, waiting_for[1] from pgq_sql.explain_signal(job_id => 1, name => 'aproved');
  -- null | approved
$comment$;

comment on table given_retry_limit is
  'Versions of queue settings whose retry_max_delay was given as 5 minutes before release 0013.';

comment on function _clear_unfinished_maintenance(bigint) is 'Private: makes _maintenance_is_unfinished false, and maintenance due.';

comment on function _is_superseded(bigint) is 'Private: returns whether a job is cancelled, and a new job has taken its external id or that of an ancestor. Such a job cannot return, because the new tree does its work. Neither can a job that _cancel_superseded has cancelled for its successor.';

comment on function _keeps_position(job,job_request,timestamp with time zone) is 'Private: returns whether a replacement keeps the position of the job that it replaces. It does unless it sets a run time or another priority, or that job has expired.';

comment on function _record_crashes(bigint[]) is 'Private: counts the current attempts of these jobs as crashes.';

comment on function _set_deferred_link_flags(bigint[]) is 'Private: sets the result of _pending_link_flags for this transaction.';

comment on function crashing_jobs() is $comment$
Returns the live jobs that have crashed three or more times in a row, as `max_crashes` counts.

`crashes` is that number, and `task` is the job's header `task` or null. The rows are ordered by
queue, with the most crashes first. A job with three crashes may only have shared its workers with
the job that kills them.

A job without a lease is omitted an hour after its last crash. The function examines the 10,000
highest counts.

Example:
  select count(*) from pgq_sql.crashing_jobs();
  -- 0
$comment$;

comment on table crash_count is 'The number of attempts of a job that crashed in a row.';

comment on column crash_count.attempt is 'The attempt that crashed.';

comment on column crash_count.crashed_at is 'When the crash was recorded.';

comment on column crash_count.crashes is 'Number of crashes in a row, including this one.';

comment on function _record_stopped_attempts(bigint[]) is 'Private: records that the leases of these jobs have expired in a stop or an outage, and passes the count of crashes and the state as a suspect on to the next attempts.';

comment on table stopping_lease is 'Leases that announce_stop or report_outage has exempted.';

comment on column stopping_lease.token is 'The token of the lease, negated for an outage.';

comment on table stopped_attempt is 'Attempts whose leases expired in a stop or an outage.';

comment on function _cost_of_ending() is 'Private: the rows that a claim charges for each job that it ends, to its write limit, and to the budget of its maintenance during a backlog.';

comment on table declared_schedule is
  'Dormancy of schedules. Written by declare_schedules and report_schedules.';

comment on table imported_job is 'Jobs that imports have added. Written by _apply_import.';

comment on table operator_action is 'Written and pruned by begin_action and end_action.';

comment on table schedule_report is 'Written and pruned by report_schedules.';

comment on column declared_schedule.changed_at is 'changed_at of the schedule as it was declared.';

comment on column declared_schedule.declared_at is 'When declare_schedules last applied it.';

comment on column declared_schedule.dormant_since is 'When it became dormant, or null.';

comment on column declared_schedule.instance is 'The last worker that reported it, or null.';

comment on column declared_schedule.queues is
  'The queues that its last declarer served; null if they are unknown.';

comment on column declared_schedule.restart_until is
  'If it is declared again before this time, its dormant ticks count as missed ticks.';

comment on column declared_schedule.schedule is 'Name of the schedule.';

comment on column imported_job.digest is 'Hash that distinguishes jobs with the same old_id.';

comment on column imported_job.job_id is 'Id of the job here, or 0 if it was gone before a move.';

comment on column imported_job.old_id is 'Id of the job in the export.';

comment on column imported_job.queue_id is 'Id of the queue, or 0 for a job of a dropped queue.';

comment on column operator_action.began_at is 'Time of the first request.';

comment on column operator_action.key is 'Identifies a request and its repetitions.';

comment on column operator_action.outcome is 'What end_action has stored, or null until then.';

comment on column schedule_report.application is 'Name of the application, as in schedule_owner.';

comment on column schedule_report.first_seen_at is 'Time of the first report.';

comment on column schedule_report.instance is 'Identifies one run of a worker.';

comment on column schedule_report.queues is 'Queue names and patterns that the worker serves.';

comment on column schedule_report.schedules is 'The hash of each definition, by schedule name.';

comment on column schedule_report.silent_at is
  'When the worker stopped or will have missed three reports; infinity without regular reports.';

comment on column schedule_report.stopped is 'Whether the last report was the final one.';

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

drop function if exists
  _select_grouped(queue,integer,boolean,boolean,integer,boolean),
  _scan_lanes(queue,integer,boolean,integer,boolean),
  _rotate_candidates(queue,integer,boolean,boolean),
  _apply_group_limits(queue,group_state[],text[],timestamp with time zone),
  _check_dead_letter(bigint,text,jsonb,jsonb);

drop function if exists
  _reschedule_batch(jsonb,bigint[],boolean,timestamp with time zone),
  _count_by_error(jsonb,integer),
  _change_live_batch(text,jsonb,bigint[],boolean),
  _reserve_external_id(bigint,text);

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

drop function if exists
  _advice_state();

drop function if exists
  _index_history(regclass),
  _history_partitions(),
  _advice_observations(),
  _job_updates(),
  _retry_window_findings();

perform set_config('client_min_messages', messages, true);

perform set_config('check_function_bodies', check_bodies, true);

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
      and greatest(d.run_at, d.enqueued_at) < known_from and d.restore_data <question mark> 'lease_end'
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

drop function _lock_for_migration;

set local pgq_install.former_name = '';

if current_setting('pgq_install.target') in ('', '0013') then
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

update alembic_version set version_num = '0013' where version_num = '0012';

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
elsif replace(installed, 'base', '0000') < '0013' then
  raise exception 'schema % is at %, this script starts from 0012',
    quote_ident(schema_name), installed
    using errcode = 'JQ006', hint = case installed
      when 'base' then 'Run install.sql. If the queue is in another schema, edit schema_name at '
        'the top of this file.'
      else format('Run upgrade_from_%s.sql and the files after it (see '
        'docs/howto/migration-tools.md), or the script that this command prints: '
        'pgq sql --no-transaction --from %1$s', installed) end;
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
