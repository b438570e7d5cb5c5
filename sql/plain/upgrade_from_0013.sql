-- Migrates the job queue pgq_sql from release 0013 to 0014.
--
-- This is one statement. It runs in the caller's transaction if there is one, and changes no
-- setting. It does nothing if the schema is already at 0014 or a later release.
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

set local pgq_install.releases = '{0001,0002,0003,0004,0005,0006,0007,0008,0009,0010,0011,0012,0013,0014}';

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
elsif installed = '0013' then
-- DROP IF EXISTS would send hundreds of notices.
perform set_config('client_min_messages', 'warning', true);
begin
-- Some tools replace question marks, and some checkouts change line endings.
execute replace(replace($changes$

set local pgq_install.added_functions = '{
"_admit_candidates(bigint,text[],tid[],integer,timestamp with time zone,timestamp with time zone)",
"_append_limit_usage(text,bigint,bigint,limit_place,timestamp with time zone)",
"_apply_definition(declared_schedule,schedule_definition)",
"_backlog_advice(bigint,timestamp with time zone)", "_batch_clock(timestamp with time zone)",
"_caller_has(text)", "_cancel_older_holder(done_job)", "_cancelled_with(bigint[])",
"_charge_limits(bigint,text[],bigint[],bigint,timestamp with time zone)",
"_check_costs(bigint,jsonb[],boolean)", "_check_limit_record(jsonb)", "_check_restored_job(bigint)",
"_checked_definition(jsonb)", "_checked_schedule(schedule,jsonb)", "_child_obstacle(bigint)",
"_choose_within_limits(queue,text[],integer,bigint,boolean,boolean,integer,bigint,boolean)",
"_dead_letter_exhausted(bigint[])", "_declare_definition(jsonb,text,text[])",
"_delete_schedule(text)",
"_due_in_lane(bigint,timestamp with time zone,bigint,timestamp with time zone)",
"_end_leases(bigint[],interval[],text[],bigint[],boolean)", "_enqueue_request(text,job_request)",
"_expire_dormant_schedules(integer)",
"_explain_named_limits(bigint,bigint,timestamp with time zone)",
"_first_parked(bigint,text,bigint,timestamp with time zone)",
"_forget_counted_starts(bigint,boolean)", "_free_tenant_slots(bigint[])", "_frequent_attempts()",
"_group_cursors(bigint)", "_group_position(job)", "_has_rate(text)",
"_holders_in_group(bigint,text,timestamp with time zone)",
"_holding_limits(queue,timestamp with time zone)", "_idle_capacity(jsonb,text[])",
"_import_limits()", "_is_live_declarer(text,timestamp with time zone)",
"_is_of_service(declared_schedule,text,text,text[])", "_is_same_service(text,text[],text,text[])",
"_is_tenant(bigint,text)", "_is_valid_place(limit_place,timestamp with time zone)",
"_job_backoff(integer,text,double precision,interval,interval,numrange,queue)",
"_job_cost(jsonb,text)", "_lane_heads(bigint,timestamp with time zone)",
"_last_attempt_error(bigint)", "_last_excess_start(timestamp with time zone[],bigint[],bigint)",
"_lease_in_rounds(text,text,integer,interval,bigint,boolean,boolean,boolean,bigint,text[])",
"_limit_findings()", "_limit_state(text,timestamp with time zone)",
"_limit_waits(bigint,text[],bigint,timestamp with time zone,timestamp with time zone)",
"_limits_of_queues(bigint[])", "_maintain_if_due(bigint)", "_masked_error(text,boolean,boolean)",
"_max_cost()", "_merge_candidates(bigint[],tid[])", "_named_limit_lock_key(text)",
"_next_in_tenants(queue,text[],integer[],timestamp with time zone,timestamp with time zone,integer)",
"_notify_of_tick(schedule)", "_outage(queue,timestamp with time zone)",
"_own_place(bigint,text[],timestamp with time zone)", "_pass_wait_deadline(bigint,text)",
"_place_timeout()",
"_places_ahead(limit_place[],bigint,interval,bigint,integer,timestamp with time zone,timestamp with time zone)",
"_postponed_side_rows(bigint[])", "_prune_parked_ranks(bigint,text,bigint)",
"_prune_unlisted(text)", "_queue_limits(bigint)", "_queues_of_limits(text[])",
"_queues_of_service(declared_schedule)", "_rate_limited_until(queue,throttle)",
"_recent_starts(timestamp with time zone[],bigint[],interval,timestamp with time zone)",
"_record_parked_ranks(bigint[])", "_recover_leases(bigint[],bigint[],text[],bigint[])",
"_relation_classes()", "_release_ticks(text)", "_reported_until(text)",
"_requeue_late_jobs(bigint,bigint[])", "_require_limits(text[])", "_resolve_schedule(text)",
"_schedule_conflicts(timestamp with time zone)",
"_schedule_declarers(text,timestamp with time zone)", "_schedule_state_columns()",
"_set_declarer(declared_schedule,text,text[],text)",
"_settle_failures(bigint[],bigint[],text[],interval[],boolean)",
"_store_definition(jsonb,text,text[],timestamp with time zone)",
"_store_schedule(schedule,jsonb,timestamp with time zone)",
"_sweep_side_table(regclass,integer,interval,text[],name)", "_unclaim(bigint[],bigint[])",
"_waiting_in_group(bigint,text,integer,timestamp with time zone,timestamp with time zone)",
"_warn_of_missing_limits(bigint[])", "_warn_of_suspended_jobs(bigint[])", "_with_parent_mark()",
"alter_group_limits(text,text,integer,integer,interval,text[])",
"apply_task_options(bigint[],bigint[],jsonb)", "backlog_limits()", "count_children(bigint[])",
"create_limit(text,bigint,interval)", "drop_limit(text)", "get_queue_limits(text[])",
"list_limits()", "pause_limit(text,interval)", "pause_limits(text[],interval)",
"set_limit(text,bigint,interval)"}';

set local pgq_install.other_functions = '{
"_absent(bigint)", "_add_done_day(timestamp with time zone)", "_adopt(bigint[],bigint)",
"_advance_marks(bigint)", "_advance_watermarks(bigint)", "_advice_observations()",
"_advice_state()", "_ailing_schedules()", "_announce(bigint)",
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
"_head_is_behind()", "_held_up(job)", "_history_partitions()", "_hold_back(bigint[])",
"_idle_key(bigint)", "_in_id_order(bigint[])", "_in_turn(bigint[],tid[],boolean)",
"_index_history(regclass)",
"_insert_batch(queue,job_request,jsonb[],integer[],interval[],timestamp with time zone[],jsonb[],text[])",
"_insert_job(queue,job_request)", "_insert_job_with_options(queue,job_request)",
"_insert_jobs(queue,jsonb[],integer[],interval[],timestamp with time zone[],jsonb[],text[],integer,interval,interval,text,double precision,interval,interval,numrange)",
"_job_updates()", "_jobs_within_bytes(text,integer,bigint)", "_judge(bigint[])",
"_judge_groups(queue,text[])", "_keep(job[],text,bigint[],jsonb[])", "_keep_house(bigint)",
"_lane_key(bigint)", "_lapsed(bigint,timestamp with time zone,bigint,integer)", "_let_go(bigint[])",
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
"_restore_lanes()", "_retry_window_findings()", "_revive(bigint[])",
"_rotate_candidates(queue,integer,boolean,boolean)",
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
{limit_pause,444d47fc697b2e6341316a84cb84c015}, {limit_place,4304ed000200821c10ddd4517f603b64},
{limit_usage,7223d5100267c26e751ed5557668c711}, {named_limit,eba2da69c45674416fa671625a0da4ab},
{named_limits,dd9697a1946479048f570c77f8906190}, {parked_rank,09b264f5a52c666c2f9f8cc0e37d4fae},
{schedule_definition,b499c1df34abd24e94fae76141a159c7},
{task_options_from,0c2414b1728ed64db838a18f8c15e27f}}';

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

set local pgq_install.target = '0014';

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

set local check_function_bodies = off;

set local client_min_messages = warning;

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
        hint = format('The function is open to PUBLIC, as after a restore without privileges. As '
          'the owner of the schema, run: select %I.repair();', current_schema());
  end if;
end
$$;

comment on function _check_caller(regproc) is 'Private: rejects a caller that can execute a function only because it is open to PUBLIC.';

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
      ('limits', 'text[]', '{queues}', false),
      ('max_backlog', 'integer', '{queues}', false),
      ('max_crashes', 'integer', '{queues}', false),
      ('max_run_time', 'interval', '{queues,jobs}', true),
      ('on_failure', 'jsonb', '{jobs}', false),
      ('retry_for', 'interval', '{queues,jobs}', true),
      ('suspended', 'boolean', '{jobs}', false)
  ) v (name, type, applies_to, in_follow_up)
$$;

comment on function _known_options() is 'Private: returns a row for each key that the `options` of a job, batch or queue may have.';

create or replace function _is_valid_content(payload jsonb, headers jsonb, max_payload integer)
returns boolean
language sql
immutable
return _fits(payload, max_payload) is true
  and (jsonb_typeof(headers) = 'object' and _fits(headers, max_payload)) is not false;

comment on function _is_valid_content(jsonb,jsonb,integer) is 'Private: returns whether _check_job would accept a payload and headers.';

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
    select from lane l
    where l.id = lane_id
      and l.xmax = 0
      and (l.ordered or not _add_lane.ordered)
      and (l.linked or not _add_lane.linked));
  -- Other sessions do not see a new lane before the commit, so idle consumers would miss this
  -- producer. They do test the lane of priority 0, which every queue has.
  if found and _priority_of(lane_id) <> 0 then
    perform _register_producer(_lane_id(_queue_of(lane_id)));
  end if;
end
$$;

comment on function _add_lane(bigint,boolean,boolean) is 'Private: inserts a lane unless it exists with the given flags.';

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
  -- A producer that registers after this lock adds its own row (_add_lane). The second test finds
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
  select new_id, e.number, e.failed_job_id, e.failed_at,
    -- The check of a job that has just been redriven may still be postponed forever.
    case when e.number = 1 then least(e.sweep_at, _now() + interval '24 hours') end,
    e.attempt, e.worker, e.error, e.details
  from job_error e
  where e.job_id = old_id
  on conflict do nothing;
end
$$;

comment on function _copy_errors(bigint,bigint) is 'Private: gives a new job the error history of the job that it replaces.';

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
      'suspended', nullif(
        e.run_at = 'infinity' and _is_parked(e.turn) is not true and e.waits_for is null, false),
      'had_prerequisites', nullif(e.linked and e.children is distinct from 0, false)))
      when e.visibility_timeout is null then jsonb_build_object('lease_end', e.lease_until)
      else jsonb_build_object(
        'lease_end', e.lease_until, 'visibility_timeout', e.visibility_timeout)
    end
$$;

comment on function _history_row(job,text,jsonb,timestamp with time zone) is 'Private: returns the row of done_job that records an ended job.';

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
  holds_lock boolean := false;
  is_in_use boolean := false;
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
      if upper(_expiry_days(part)) <= today then
        execute format('truncate %1$s; analyze %1$s', part);
        removed := removed + 1;
      end if;
      holds_lock := true;
    exception when lock_not_available or object_in_use then
      is_in_use := true;
      exit;
    end;
  end loop;

  -- Readers would wait for the deletion behind an exclusive lock, so the next call does it then.
  if is_in_use and not holds_lock then
    foreach part in array expired loop
      begin
        removed := removed + _delete_expired_history(part, today, 100000);
      exception when lock_not_available then
        null;
      end;
    end loop;
  end if;
  return removed;
end
$$;

comment on function _sweep_history() is 'Private: removes history that expired before today (UTC), and returns the number of days removed.';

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
        and r.deadline <= coalesce(j.lease_end, _now())
    ), _expiry_error())
    from (
      select x.id, x.token, _lease_end(x) as lease_end from job x where x.id = any (job_ids)
      offset 0
    ) j
    order by j.id);
end
$$;

comment on function _expiry_errors(bigint[]) is 'Private: returns the errors of jobs whose leases have expired, in id order.';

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
  update run_limit r
  set sweep_at = (select * from _next_side_row_check(r.job_id, null, clock))
  where r.ctid = any (due);
  return cardinality(due) = n;
end
$$;

comment on function _sweep_run_limits(integer) is 'Private: checks up to n rows of run_limit, deletes those whose attempt has ended or whose job is no longer stored, and returns whether more may be due.';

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
    from _lane_heads(target.id, clock) l
    cross join lateral (
      select * from _due_in_lane(l.id, l.head, l.head_id, clock) j where j.lease_until is null
      limit n
    ) r
    -- This also omits the jobs whose turn is null, which have no group.
    where not _is_parked(r.turn)
    group by 1
    order by max(l.id) desc, min(r.run_at)
  ) g
  -- 2. Keep a group if it has more ready jobs than slots, or is large.
  where g.ready > target.group_limit
    or g.ready >= 100
    -- Also keep it if a holder is running or not due, or has a slot that another job may need.
    or exists (
      select from _holders_in_group(target.id, g.key, tail) h
      where g.needs_slot or h.lease_until is not null or h.run_at > clock
      offset 0)
    -- A dead job can block a group that has no holder.
    or exists (
      select from dead_job d
      where d.queue_id = target.id and d.group_key = g.key and d.blocks
      offset 0)
    -- A parked job stops the later jobs of its group, even if a slot is free.
    or g.needs_slot and (select * from _has_parked_jobs(target.id, g.key))
  limit _max_groups_per_scan();
end
$$;

comment on function _backlogged_groups(queue,integer,timestamp with time zone,timestamp with time zone) is 'Private: returns the first groups whose due jobs may be unable to run, in claim order.';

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
      select * from _holders_in_group(_queue_of(holder.lane_id), holder.group_key, clock) j
      where j.run_at > clock
      order by j.run_at
      limit _holder_lookahead()
    ) h
    where (h.group_position, h.id) < (_group_position(holder), holder.id)
  ) or exists (
    select from dead_job d
    where d.queue_id = _queue_of(holder.lane_id) and d.group_key = holder.group_key and d.blocks
    offset 0
  );
end
$$;

comment on function _blocked_in_group(job) is 'Private: returns whether a retried or released job must wait for another in its group. That is an earlier slot holder that is not yet due, or a blocking dead job.';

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
  clock constant timestamptz := _now();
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
    keys := keys[1:n];
  end if;
  insert into passed_over (queue_id, group_key)
  select target.id, g.key
  from unnest(keys) g (key)
  where case when (select * from _has_parked_jobs(target.id, g.key))
    then _free_slots(target, g.key) > 0 or n is null and (
      select l.held_until is not null from _group_limits(target, g.key, clock) l) end;
end
$$;

comment on function _defer_group_unparks(queue,bigint) is 'Private: records the groups that have both parked jobs and a free slot. If n is not null, it examines only the next n groups.';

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
        row_number() over (order by _group_position(j), j.id) as idx,
        count(j.lease_until)
          over (order by _group_position(j) desc, j.id desc) as running_from_here
      from job j
      where j.id = any (holders)
    ) x
    where x.idx > slots and x.running_from_here = 0
    order by x.idx
  );
end
$$;

comment on function _excess_slot_holders(bigint[],integer) is 'Private: returns the slot holders beyond a group''s limit that can be parked.';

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
    -- Without group limits, no claim unparks further jobs. So _unpark_group_jobs must try all,
    -- and leave the rest to maintenance.
    if not exists (select from group_setting s where s.queue_id = target.id)
      and limits.allowance is null
    then
      return unlimited()::bigint;
    end if;
    -- Each call counts the unparked jobs, so their number needs a bound.
    vacant := max_unparked;
  else
    select limits.slots - count(*) into vacant
    from _holders_in_group(target.id, group_key, _queue_tail(target.id, clock)) h
    where limits.slots = 1 or h.run_at <= clock;
  end if;

  -- The count stops at the number of vacant slots, because a backlog can consist of unparked jobs.
  -- A job that follows a parked one takes no slot, because it cannot start first. That happens when
  -- _hold_group parks a retried job after it has postponed a later one, or a tenant an urgent job.
  with first_unparked as (
    select case when limits.slots > 1 then -w.lane_id else 0 end as rank, w.group_position, w.id
    from _waiting_in_group(target.id, group_key, _turn_unparked(), null, 'infinity') w
    where w.run_at <= clock
    limit greatest(vacant, 0)
  ), first_parked as (
    (
      select 0, w.group_position, w.id
      from _waiting_in_group(target.id, group_key, _turn_parked_group(), null, 'infinity') w
      where limits.slots = 1 and (w.expires_at is null or w.expires_at > clock)
      limit 1
    )
    union all
    select -p.lane_id, p.group_position, p.id
    from _first_parked(target.id, group_key, 1, clock) p
    where limits.slots > 1
  )
  select count(*) into unparked
  from first_unparked u
  where ((u.rank, u.group_position, u.id) > (select * from first_parked f)) is not true;

  -- The allowance is the number of starts that the group's rate permits, or null without a rate.
  return least(vacant, limits.allowance) - unparked;
end
$$;

comment on function _free_slots(queue,text) is 'Private: returns the number of a group''s slots not taken by holders or due unparked jobs. It returns 0 while the group is paused, exhausted or blocked by a dead job.';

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
    from (values (_turn_unparked()), (_turn_queued())) state (turn)
    where (
      select w.lane_id = lane from _waiting_in_group(queue_id, key, state.turn, tail, clock) w
      where w.run_at <= clock
      limit 1));
end
$$;

comment on function _group_is_due(bigint,text,bigint,timestamp with time zone,timestamp with time zone) is 'Private: returns whether the first unparked or queued job of a group is due in a lane.';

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
declare
  highest bigint;
  ids bigint[];
begin
  -- test point: park group jobs
  with parked as (
    update job j
    set turn = _turn_parked_group(), resume_at = _group_position(j), run_at = 'infinity'
    where j.id = any (array(
        select x.id
        from job x
        where _queue_of(x.lane_id) = target.id
          and x.group_key = key
          and x.turn = _turn_queued()
          and _group_position(x) >= tail
          and _group_position(x) <= clock
          and x.run_at <= clock
          and x.lease_until is null
        order by _group_position(x), x.id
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
        order by _group_position(x), x.id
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
      ))
    returning j.id, j.lane_id
  )
  select array_agg(p.id), max(p.lane_id) into ids, highest from parked p;
  -- This test spares a queue with one priority the search for its jobs.
  perform _record_parked_ranks(ids)
  where exists (select from lane l where l.id between _first_lane(target.id) and highest - 1);
  return ids is not null;
end
$$;

comment on function _park_group_jobs(queue,text,bigint[],integer,timestamp with time zone,timestamp with time zone) is 'Private: parks the due jobs of one group and returns whether there were any.';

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
  max_skipped constant integer := 500;
  origin group_cursor;
  bound text collate "C";
  wrapped boolean := false;
  groups text[] := array[]::text[];
  runnable boolean;
  front_keys text[];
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
      -- _groups_below misses a tenant's job between older and newer ones of a lower priority. The
      -- first jobs of the lane show it, so it cannot wait forever.
      if not runnable then
        if front_keys is null then
          front_keys := array(
            select distinct j.group_key
            from _lane_heads(target.id, clock) h
            cross join lateral (
              select * from _due_in_lane(h.id, h.head, h.head_id, clock) x where x.ready limit 1000
            ) j
            where h.id = lane
              and exists (
                select from lane l where l.id between _first_lane(target.id) and lane - 1)
              and (target.group_limit > 1
                or exists (select from group_setting s where s.queue_id = target.id)));
        end if;
        if bound = any (front_keys) then
          select l.slots > 1 and l.allowance is distinct from 0 and l.slots > (
            select count(*) from _holders_in_group(target.id, bound, tail) h
            where l.slots < unlimited() and h.lease_until is not null)
          into runnable
          from _group_limits(target, bound, clock) l;
        end if;
      end if;
      if runnable and bound <> all (excluded)
        and pg_try_advisory_xact_lock(_group_lock_key(target.id, bound))
      then
        groups := groups || bound;
        exit search when cardinality(groups) = n;
      else
        skipped := skipped + 1;
        exit search when skipped = max_skipped;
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
  bound := case when skipped = max_skipped then bound else groups[cardinality(groups)] end;
  if bound is not null then
    perform _move_group_cursor(lane, coalesce(origin.step + 1, 0), bound);
  end if;
  return groups;
end
$$;

comment on function _rotate_groups(queue,bigint,integer,text[],timestamp with time zone,timestamp with time zone) is 'Private: locks and returns the next n runnable groups of a lane in round-robin order, other than those in `excluded`, and moves the lane''s cursor past them.';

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
  tenants boolean[];
  ids bigint[];
  stamp timestamptz;
begin
  -- 1. Decide how many jobs to unpark in each group: one for each awaited job that has left it, or
  -- one per free slot if that is more, since the limit may have been raised.
  select array_agg(g.queue_id), array_agg(g.group_key), array_agg(g.ended),
    -- With one slot, the count of free slots cannot exceed the number of items.
    array_agg(case when q.is_tenant then greatest(g.ended, _free_slots(q.settings, g.group_key))
      else g.ended end),
    array_agg(q.is_tenant)
  into queue_ids, keys, ended, slots, tenants
  from (
    select e.queue_id, e.group_key, count(*) as ended
    from unnest(items) e
    where e.awaited and e.group_key is not null
    group by e.queue_id, e.group_key
  ) g
  cross join lateral (
    select v as settings, 1 < coalesce((
      select s.group_limit from group_setting s
      where s.queue_id = g.queue_id and s.group_key = g.group_key), v.group_limit) as is_tenant
    from queue v where v.id = g.queue_id and v.current
    offset 0
  ) q;

  -- 2. Lock the first parked jobs. Unparking never waits, so it skips locked jobs. The groups
  -- have equal shares of the limit, so that each of them can continue.
  ids := array(
    select x.id
    from unnest(queue_ids, keys, slots, tenants) g (queue_id, group_key, slots, is_tenant)
    cross join lateral (
      select j.id
      from job j
      where not g.is_tenant
        and _queue_of(j.lane_id) = g.queue_id
        and j.group_key = g.group_key
        and j.turn = _turn_parked_group()
        -- Expired jobs stay parked until a sweep dead-letters them.
        and (j.expires_at is null or j.expires_at > clock)
      order by _group_position(j), j.id
      limit g.slots
      for no key update skip locked
    ) x
  );
  if true = any (tenants) then
    ids := ids || array(
      select x.id
      from unnest(queue_ids, keys, ended, slots, tenants) g (queue_id, key, ended, slots, is_tenant)
      cross join lateral (
        select least(g.slots, greatest(g.ended, (max_unparked - 1) / cardinality(keys) + 1))
        where g.is_tenant
      ) share (n)
      cross join lateral _first_parked(g.queue_id, g.key, share.n, clock) p
      cross join lateral (
        -- Adding 0 keeps the planner from using job_line.
        select j.id from job j where j.id = p.id and j.turn + 0 = _turn_parked_group()
        for no key update skip locked
      ) x);
  end if;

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
    if true = any (tenants) then
      -- The additional rows are the hints of jobs that were cancelled or changed.
      perform _prune_parked_ranks(g.queue_id, g.key, cardinality(ids) + 1000 / cardinality(keys))
      from unnest(queue_ids, keys, tenants) g (queue_id, key, is_tenant)
      where g.is_tenant;
    end if;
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
    -- The group is full if at least as many holders as it has slots are running, or in a sequence
    -- not yet due. The offset finds a row only then.
    (not g.has_holder or (
      select own.slots = unlimited() or not exists (
        select from _holders_in_group(_groups_below.queue_id, g.key, tail) h
        where h.lease_until is not null or h.run_at > clock and own.slots = 1
        offset own.slots - 1)
      from coalesce((
        select s.group_limit from group_setting s
        where s.queue_id = _groups_below.queue_id and s.group_key = g.key), slots) own (slots)))
    -- A job is due in this lane: the one from step 1, a holder between attempts, or the first
    -- queued or unparked job.
    and (g.due
      or g.has_holder and exists (
        select from _holders_in_group(_groups_below.queue_id, g.key, tail) h
        where h.run_at <= clock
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
  holder bigint;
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
    holder := _external_id_holder(due.queue_id, due.external_id);
    if holder is null then
      delete from job_external_id x
      where x.external_id = due.external_id and x.queue_id = due.queue_id;
    else
      -- _postponed_side_rows finds the id only through a job that one of its rows names.
      holder := (
        select x.job_id from job_external_id x
        where x.external_id = due.external_id and x.queue_id = due.queue_id
          and (x.job_id = holder) is true
        limit 1);
      update job_external_id x
      set sweep_at = (select * from _next_side_row_check(holder, x.created_at, clock))
      where x.external_id = due.external_id and x.queue_id = due.queue_id and x.number = 1;
    end if;
  end loop;
  return found and checked = n;
end
$$;

comment on function _sweep_external_ids(integer) is 'Private: checks up to n external ids, deletes those whose job is no longer stored, and returns whether more may be due.';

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
      error = case
        when _record_link_outcome.outcome = 'cancelled' and l.child
          and l.job_id = ids[width_bucket(l.job_id, (select ids))] then _with_parent_mark()
        else left(errors[width_bucket(l.on_id, (select ids))], 8192) end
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
  -- The empty error shows _cancel_older_holder that the dependency has failed and returned.
  update link l
  set outcome = null, error = case when l.outcome is not null then '' end
  where l.on_id = any (ids) and l.on_id > 0 and not l.child;
  update job j
  set waits_for = coalesce((
    select l.on_id from link l
    where l.job_id = j.id and l.outcome <> 'acked' and l.on_id <> all (ids)
      and (l.error = _with_parent_mark()
        or coalesce(j.on_dead in ('cancel', 'declared'), not l.child))
    limit 1), j.waits_for)
  where j.id = any (array(
    select x.id
    from job x
    where x.id = any (array(select l.job_id from link l where l.on_id = any (ids) and l.on_id > 0))
      and x.waits_for = any (ids)
      and _is_parked(x.turn) is not true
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
    -- IS TRUE prevents a scan of link_of, which would read the links of all the parent's children.
    delete from link l
    where l.on_id = any (children) and l.on_id > 0 and (l.job_id = parent) is true;
    perform _attach_children(children, parent);
  end loop;
  perform _flag_linked(ids);
  perform _park_dependents(array(
    select l.job_id from link l where l.on_id = any (ids) and l.on_id > 0));
end
$$;

comment on function _restore_links(bigint[]) is 'Private: reconnects redriven jobs to their parents, dependents and prerequisites.';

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
  -- linked_ids has only jobs that cannot return, because a redrive or restore needs the links.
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
      -- A job that can be restored keeps its links.
      array_agg(e.id) filter (where (e.linked or e.id = any (pending))
        and (outcome = 'acked' or e.keep_done is null)),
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
  perform _notify_running(ids)
  where reason not in ('failed', 'max attempts exceeded', 'max crashes reached');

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
    perform _enqueue_request(queue, _outbox_request(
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
  if headers <question mark> 'cost' then
    perform _check_costs(target.id, array[headers], is_batch => false);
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
  group_key: 1 to 1000 bytes. Jobs with the same key run `group_limit` at a time, and in order if
    that is 1. A queue with a policy rejects it.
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
  headers: A JSON object of up to `max_payload` bytes. In a queue with named limits, its key `cost`
    maps the names of limits to integers from 0 to 10^15. A limit that it omits is charged 1.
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
    if exists (select from unnest(headers) h where h <question mark> 'cost') then
      perform _check_costs(target.id, headers, is_batch => true);
    end if;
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
      if request.headers <question mark> 'cost' then
        perform _check_costs(target.id, array[request.headers], is_batch => false);
      end if;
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
    group by coalesce(u.action, 'ack')
    -- Acks follow failures, which must be recorded before the next job of a group is unparked.
    -- _unclaim locks jobs out of order, so no action that can wait for a lock follows it.
    order by coalesce(u.action, 'ack') = 'unclaim', 1 desc
  loop
    perform _check_choice(
      'action', batch.action, '{ack,retry,crash,release,unclaim,postpone,dead_letter}');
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
      when 'unclaim' then _unclaim(batch.ids, batch.tokens)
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
      when u.action in ('release', 'unclaim') then 'released'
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
as $$
begin
  if _is_open_to_public() then
    perform _check_caller('dead_letter_many');
  end if;
  perform _check_settle_arrays(job_ids, tokens, array[_array_bounds(errors)], '{errors}');
  return query
  select generate_series(1, cardinality(job_ids)::bigint), unnest(job_ids),
    unnest(_settle_failures(job_ids, tokens, errors, null, is_final => true));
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
  held record;
  released bigint[];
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

  select array_agg(x.id) as ids, array_agg(x.delay) as delays,
    bool_or(x.dedup_key is not null) as has_keys
  into held
  from (
    select j.id, j.dedup_key,
      coalesce(delays[_input_index(j.id, batch.ids, batch.indexes)], '0') as delay
    from job j
    where j.id = any (batch.ids)
      and j.token = tokens[_input_index(j.id, batch.ids, batch.indexes)]
      and j.lease_until > clock
    order by j.id
    -- Unlike FOR UPDATE, this does not wait for require_lease.
    for no key update
  ) x;
  released := _end_leases(held.ids, held.delays, null, refunded => held.ids);
  if held.has_keys then
    cancelled := _cancel_superseded(released, null);
  end if;
  perform _notify_job_queues(released);

  return query
  select u.ordinal, u.job_id,
    case
      when u.job_id = any (cancelled) then 'cancelled'
      when _is_in_sorted(u.job_id, released) then 'released'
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
as $$
begin
  if _is_open_to_public() then
    perform _check_caller('retry_many');
  end if;
  perform _check_settle_arrays(
    job_ids, tokens, array[_array_bounds(errors), _array_bounds(delays)], '{errors,delays}');
  perform _check_duration('delay', d) from unnest(delays) d;
  return query
  select generate_series(1, cardinality(job_ids)::bigint), unnest(job_ids),
    unnest(_settle_failures(job_ids, tokens, errors, delays, is_final => false));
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
from done_job d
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
  declared record;
  due_again_at timestamptz;
begin
  select d.dormant_since is not null as is_dormant,
    d.instance is not null and not _is_live_declarer(d.instance, _now()) as lacks_worker
  into declared
  from declared_schedule d where d.schedule = due.name and d.changed_at = due.changed_at;
  -- In both cases tick_at stays, so that misfire applies to the ticks that are held back.
  if declared.is_dormant then
    update schedule s set due_at = 'infinity', last_error = null where s.name = due.name;
    return enqueued;
  elsif declared.lacks_worker then
    n := case when exists (
        select from job j where j.id = due.last_job_id and not _has_started(j.token))
      and _can_run(due.last_job_id) then 0 else 1 end;
    -- A consumer that does not declare the schedule may start the waiting job.
    due_again_at := least(
      _next_tick(due.times, due.every, due.timezone, until), until + interval '1 minute');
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
  set tick_at = tick, due_at = greatest(tick, due_again_at), last_run_at = due.last_run_at,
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
  select 'info', 'dormant schedule', format('schedule "%s"', d.name),
    format('its service has run without declaring it since %s, so it enqueues no jobs',
      d.dormant_since),
    format('Start a worker that declares it, if it should run. Otherwise a sweep deletes it after '
      '30 days, unless it is paused. To delete it now, run: select %I.unschedule(%L);',
      current_schema(), d.name)
  from dormant_schedules d;

  return query
  select 'warning', 'conflicting schedule', format('schedule "%s"', c.name), c.detail, c.hint
  from _schedule_conflicts(clock) c;

  return query
  select 'warning', 'overwritten schedule', format('schedule "%s"', s.name),
    format('live workers declare it, and a direct call of schedule changed it at %s', s.changed_at),
    'To restore the declared schedule, restart a worker.'
  from schedule s
  where case when not exists (
      select from declared_schedule d where d.schedule = s.name and d.changed_at = s.changed_at)
    then s.changed_at > (select max(w.first_seen_at) from _schedule_declarers(s.name, clock) w) end;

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
  given schedule;
  checked record;
begin
  perform _check_caller('schedule');
  given.name := name;
  given.queue := queue;
  given.cron := cron;
  given.every := every;
  given.payload := payload;
  given.timezone := timezone;
  given.misfire := misfire;
  given.misfire_window := misfire_window;
  given.overlap := overlap;
  given.priority := priority;
  given.max_attempts := max_attempts;
  given.visibility_timeout := visibility_timeout;
  given.expires_in := expires_in;
  given.retry_backoff := retry_backoff;
  given.retry_factor := retry_factor;
  given.retry_delay := retry_delay;
  given.retry_max_delay := retry_max_delay;
  given.retry_jitter := retry_jitter;
  given.group_key := group_key;
  given.dedup_key := dedup_key;
  given.headers := headers;
  checked := _checked_schedule(given, options);

  -- Even after an identical call, the schedule no longer depends on workers.
  delete from declared_schedule d where d.schedule = name collate "C";
  if found then
    perform _release_ticks(name);
  end if;
  return _store_schedule(checked.given, checked.options, null);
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
  cron: As in `next_runs`.
  every: An interval of at least 1 s, counted from 1970-01-01 UTC. It cannot have months or years;
    use `cron` for those. A call that repeats the stored interval in months only warns.
  payload: The payload of each job, any JSON value.
  timezone: As in `next_runs`.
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
begin
  perform _check_caller('unschedule');
  perform _check_not_null('name', name);
  perform from declared_schedule d
  where d.schedule = name collate "C" and _is_live_declarer(d.instance, _now());
  if found then
    raise warning 'live workers declare schedule "%", so it returns when one of them restarts', name
      using errcode = '01JQ1', hint = 'Remove it from the code, or pause it instead.';
  end if;
  return _delete_schedule(name);
end
$$;

comment on function unschedule(text) is $comment$
Deletes a schedule.

Existing jobs are not affected. Returns false if there was no such schedule. A declared schedule
returns when a worker that declares it starts.

Arguments:
  name: The name of the schedule.

Errors: 22023.

Example:
  select pgq_sql.schedule('digest', 'emails', cron => '@daily');
  select pgq_sql.unschedule('digest');
  -- t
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
  perform _record_discarded_jobs(ids);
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
  if options['limits'] <> 'null' and options['limits'] @<question mark> 'strict $ <question mark> (@.type() != "array"
    || @.size() > 8 || exists (@[*] <question mark> (@.type() != "string")))'
  then
    raise exception 'limits is % but must be an array of up to 8 names',
      left(options['limits']::text, 50) using errcode = '22023';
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
  suspended boolean;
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
  perform _add_lane(restored.lane_id, restored.group_key is not null, has_links);
  -- A job that was cancelled under release 0001 has no restore_data, even after an import.
  if ended.restore_data is null then
    restored.keep_done := settings.keep_done;
  end if;
  -- A redrive changes these links before it looks for held jobs, so it cannot miss this one.
  perform from link l where l.job_id = ended.id and l.outcome <> 'acked' for share;
  -- The children return in id order, so the last one releases the job.
  restored.waits_for := coalesce(
    (select l.on_id from link l
     where l.job_id = ended.id and l.error = _with_parent_mark()
     order by l.job_id, -l.on_id limit 1),
    _failed_dependency(restored.id, restored.on_dead));
  -- A job that was suspended must wait for resume, so no returning job may release it.
  if ended.restore_data <question mark> 'suspended' then
    restored.waits_for := null;
  end if;
  suspended := restored.waits_for is not null or (ended.restore_data <question mark> 'suspended') is true
    or not has_links and ended.restore_data <question mark> 'had_prerequisites';
  if ended.restore_data <question mark> 'cause' then
    restored.last_error := _last_attempt_error(ended.id);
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

create or replace function _set_queue_options(queue_id bigint, options jsonb, reset text[])
returns boolean
language plpgsql
volatile
set search_path from current
as $$
#variable_conflict use_column
declare
  limits text[];
  removed boolean;
begin
  if options ->> 'max_run_time' is not null or options['limits'] not in ('null', '[]') then
    -- This flag makes the queue's claims read these options; see _lane_has_side_rows.
    perform _add_lane(_lane_id(_set_queue_options.queue_id), linked => true);
  end if;
  if options['limits'] <> 'null' then
    -- Claims take the locks of the limits in this order.
    limits := array(
      select distinct jsonb_array_elements_text(options['limits']) collate "C" order by 1);
    perform _require_limits(limits);
    options['limits'] := coalesce(to_jsonb(nullif(limits, '{}')), 'null');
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
  if options_changed and (options <question mark> 'limits' or 'limits' = any (reset)) then
    perform _notify_if_idle(before.id);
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
    -- Claims record their leases only while the queue has a limit, so the first claim under a new
    -- one must find them. A locked row is being replaced by an open claim.
    if coalesce(before.max_running, before.rate_limit) is null
      or coalesce(updated.max_running, updated.rate_limit) is null
    then
      delete from throttle t where t.ctid = any (array(
        select x.ctid from throttle x where x.queue_id = updated.id for update skip locked));
    end if;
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
      resume_at = case when j.turn = _turn_queued() then _group_position(j)
        else j.resume_at end,
      turn = case when j.turn = _turn_queued() and j.run_at < 'infinity' then _turn_unparked()
        else j.turn end,
      awaited = j.awaited or j.turn is not null
    where j.id = reprioritize.job_id and j.lease_until is null and j.lane_id <> lane;
    if found then
      perform _record_parked_ranks(array[job_id]) where ordered;
      perform _notify_if_idle(_queue_of(lane));
      return 'reprioritized';
    end if;
  end loop;
  return _job_state(job_id);
end
$$;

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
begin
  perform _check_caller('restore_job');
  select * into ended from done_job d where d.id = job_id and d.keep_until > _now() for update;
  if not found then
    return _live_dead_or_gone(job_id);
  elsif ended.outcome = 'acked' then
    return 'done';
  end if;
  -- The error that this saves is worded for an enqueue.
  if ended.parent_id is not null and not _is_superseded(job_id) and exists (
    select from done_job d
    where d.id = ended.parent_id and d.keep_until > _now() and d.outcome = 'cancelled'
      and not d.restore_data <question mark> 'cause')
  then
    raise exception 'cannot restore a job whose parent is cancelled'
      using errcode = 'JQ003', detail = format('job %s', job_id),
        hint = format('Restore job %s first. The jobs that were cancelled with it return too.',
          ended.parent_id);
  end if;
  if _restore_cancelled_job(ended) = 'duplicate' then
    return 'duplicate';
  end if;
  perform _restore_dependents(array[job_id]);
  return case when _warn_of_suspended_jobs(array[job_id]) then 'suspended' else 'restored' end;
end
$$;

comment on function restore_job(bigint) is $comment$
Returns a cancelled job from `done_jobs` to its queue.

A job is kept there for its `keep_done`, or longer if `on_dead` has cancelled it.

The job has the same id, settings and dedup key, and no attempts used. It waits for its children and
dependencies again. The descendants that the same call cancelled return with it, and so do the jobs
that `on_dead` has cancelled because of them. The call restores about 1,000 jobs, and maintenance
restores the others. Until its children are back, a parent has the state `suspended`.

Returns `restored` if the job will run by itself. Otherwise it returns `suspended`, and a warning
says why:

* A descendant cannot return, or a prerequisite has failed and `on_dead` is not `run`. The job
  continues when that job is restored or redriven. After `resume`, a job runs without it.
* The job was suspended when it was cancelled. A descendant also keeps its suspension.
* A release before 0014 cancelled the job and kept no links. Restore its children, and `resume` it
  when its dependencies are done.

The job keeps a future run time, but not its progress or dedup window. Its expiry restarts, and it
joins the end of its queue and group. Its parent and held dependents wait for it again. If it was
cancelled while it ran, that handler may still be running.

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
      last_error = case when j.on_dead = 'hold' and j.waits_for is not null
        then _last_attempt_error(j.id) else j.last_error end,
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
  -- A pattern with # in place of its status codes selects the errors with any codes.
  by_status constant boolean :=
    regexp_replace(only_pattern collate "C", '<1 address>|<0 causes>', '', 'g') ~ '[0-9]';
  -- An error with this pattern contains the longest text between the placeholders. Searching for
  -- that text costs a small fraction of computing the error's pattern.
  pattern_text constant text := case when only_pattern is not null then (
    select t
    from regexp_split_to_table(only_pattern collate "C", '#|<1 (address|id)>|: <0 causes>') t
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
          select coalesce(_masked_error(e.error, by_address, by_status), '') offset 0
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

create or replace function child_counts(job_ids bigint[])
returns table (job_id bigint, total bigint, unfinished bigint, suspended bigint, dead bigint)
language plpgsql
stable
security definer
set search_path from current
as $$
begin
  return query
  select c.job_id, c.total, c.unfinished, c.suspended, c.dead from count_children(job_ids) c;
end
$$;

comment on function child_counts(bigint[]) is $comment$
Counts the children of jobs as `count_children` does, without the column `cancelled`.

Arguments:
  job_ids: The parents.

Errors: 22023.

Example:
  select pgq_sql.enqueue('emails', parent_id => 2);
  select job_id, total, unfinished from pgq_sql.child_counts(array[1, 2]);
  -- 2 | 1 | 1
$comment$;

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
  return (select least(count(*), bound) from _search_jobs(filter, 0, bound));
end
$$;

comment on function count_matching(jsonb,integer) is $comment$
Returns the number of jobs that match a filter.

Arguments:
  filter: A JSON object, as in `find_jobs`.
  bound: The number at which to stop counting, at least 0. Null means no limit.

Errors: JQ001, JQ005, 22023.

Example:
  select pgq_sql.count_matching('{"queue": "emails", "state": ["ready", "running"]}');
  -- 2
$comment$;

create or replace function min_client_version()
returns text
language plpgsql
immutable
security definer
set search_path from current
as $$
begin
  return '0.13.0';
end
$$;

comment on function min_client_version() is $comment$
Returns the oldest version of the Python package whose calls this schema supports.

That is the package of the previous release, which keeps running during a rollout or a rollback.

Example:
  select pgq_sql.min_client_version();
  -- 0.13.0
$comment$;

create or replace function schema_version()
returns text
language plpgsql
immutable
security definer
set search_path from current
as $$
begin
  return '0014';
end
$$;

comment on function schema_version() is $comment$
Returns the installed release of the schema.

Example:
  select pgq_sql.schema_version();
  -- 0014
$comment$;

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
    completed_at = case when figures['completed']::bigint > 0
      then greatest(m.completed_at, clock) else m.completed_at end,
    retried_since = case when figures['completed']::bigint > 0 then 0
      else m.retried_since + coalesce(figures['retried']::bigint, 0) end,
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

comment on function _add_to_series(bigint,timestamp with time zone,jsonb) is 'Private: adds figures to a queue''s time series. Their keys are columns of queue_minute.';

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
    from _lane_heads(_queue_of(subject.lane_id), clock) l
    cross join lateral (
      select j.id, j.run_at
      from _due_in_lane(
        l.id, l.head, l.head_id,
        case when l.id = subject.lane_id then subject.run_at else clock end) j
      where j.lease_until is null
      limit 1000
    ) r
    where l.id >= subject.lane_id
      and (l.id > subject.lane_id
        or not rotating and (r.run_at, r.id) < (subject.run_at, subject.id))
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

comment on function _explain_backlog(job,timestamp with time zone) is 'Private: returns how many due jobs precede a job in claim order, and the first.';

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
      select h.id, h.lease_until is not null as leased, h.started, h.lane_id, h.group_position
      from _holders_in_group(target.id, subject.group_key, tail) h
      where (limits.slots = 1 or h.run_at <= clock)
        and (h.lease_until is not null or h.run_at > clock or not h.unevaluated or not exists (
          select from job j, _explain_links(j.id, j.waits_for, j.on_dead) where j.id = h.id
          offset 0))
      union all
      -- The first jobs in each other state.
      select first.id, false, first.started and state.turn <> _turn_parked_group(),
        first.lane_id, first.group_position
      from (values (_turn_queued()), (_turn_unparked()), (_turn_parked_group())) state (turn)
      cross join lateral (
        select w.*
        from (
          select * from _waiting_in_group(target.id, subject.group_key, state.turn, tail, clock)
          -- The conditions below can skip up to 1,000 jobs, which bounds the cost of the call.
          limit limits.slots + 1000
        ) w
        -- A queued job that is suspended or not due takes no slot. An expired job takes one only if
        -- its death will block the group.
        where (state.turn <> _turn_queued() or w.run_at <= clock)
          and (w.expires_at is null or w.expires_at > clock or target.dead_group = 'block')
          and (not w.unevaluated or not exists (
            select from job j, _explain_links(j.id, j.waits_for, j.on_dead) where j.id = w.id
            offset 0))
        limit limits.slots
      ) first
      union
      -- A tenant's later jobs can be first by their priority.
      select p.id, false, false, p.lane_id, p.group_position
      from _first_parked(target.id, subject.group_key, limits.slots, clock) p
      where limits.slots > 1
      union
      select urgent.id, false, false, urgent.lane_id, urgent.group_position
      from (values (_turn_queued()), (_turn_unparked())) state (turn)
      cross join lateral (
        select w.*
        from (
          select * from _waiting_in_group(target.id, subject.group_key, state.turn, tail, clock)
          where limits.slots > 1
          limit 1000
        ) w
        where w.lane_id > subject.lane_id and w.run_at <= clock
          and (w.expires_at is null or w.expires_at > clock)
          and (not w.unevaluated or not exists (
            select from job j, _explain_links(j.id, j.waits_for, j.on_dead) where j.id = w.id
            offset 0))
        limit limits.slots
      ) urgent
      union
      select subject.id, false, false, subject.lane_id, _group_position(subject)
      where limits.slots > 1 and subject.run_at <= clock and subject.lease_until is null
    ) candidate
    group by candidate.id, candidate.leased, candidate.lane_id, candidate.group_position
    order by candidate.leased desc,
      case when limits.slots = 1 then bool_or(candidate.started)::integer else candidate.lane_id end
        desc,
      candidate.group_position, candidate.id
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
begin
  select * into state from throttle t where t.queue_id = target.id order by t.seq desc limit 1;
  if not found and target.max_running is not null then
    select array_agg(j.id), array_agg(j.token) into state.job_ids, state.tokens
    from _queue_lanes(target.id, clock) l
    cross join _first_jobs(l.id, l.tail, clock, target.max_running::bigint + 1000) j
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
    null::bigint, r.ends_at
  from _rate_limited_until(target, state) r (ends_at)
  where r.ends_at > clock;
end
$$;

comment on function _explain_limits(queue,timestamp with time zone) is 'Private: returns which of max_running and rate_limit a queue has reached.';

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
  clock constant timestamptz := _now();
  edge record;
  failed_id bigint;
  scanned integer := 0;
begin
  for edge in
    -- The link to waits_for comes first, because the limit below could omit it. Both queries negate
    -- on_id to match the index link_of.
    select l.on_id, l.child, l.outcome, l.error
    from link l where l.job_id = _explain_links.job_id and -l.on_id = -waits_for
    union all
    (
      select l.on_id, l.child, l.outcome, l.error
      from link l where l.job_id = _explain_links.job_id order by -l.on_id limit 1001
    )
  loop
    scanned := scanned + 1;
    -- A restored parent is held for this child, whatever its on_dead and its other children do.
    if edge.on_id = waits_for and edge.error = _with_parent_mark() then
      return query select 'failed dependency',
        'this job is held until it is resumed or its child is restored: '
          || _failure_of(job_id, waits_for),
        waits_for, null::timestamptz;
      return;
    end if;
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
          when exists (select from _stored_job(failed_id, clock)) or exists (
            select from link l
            where l.on_id = failed_id and l.on_id > 0 and _is_letter_link(l.child, l.outcome))
            then 'this job is held until it is resumed or that job is redriven or restored'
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
  perform _check_not_null('job_id', job_id);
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
  select v.reason, v.detail, null::bigint,
    case when v.reason = 'paused' then nullif(_pause_end(target.id), 'infinity') end
  from (
    values
      (target.id is null, 'queue dropped', 'the queue was dropped; a sweep will end the job'),
      (subject.expires_at <= clock, 'expired', 'the job has expired; a sweep will dead-letter it'),
      (_is_paused(target.id, target.paused), 'paused', format('queue "%s" is paused', target.name)),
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
  where coalesce(target.max_running, target.rate_limit) is not null
  union all
  select * from _explain_named_limits(target.id, subject.id, clock);
  blocked := found;

  -- An error can precede a wait that has ended, so it counts only during the backoff.
  return query
  select 'unknown task', 'the last worker that claimed the job does not know its task',
    null::bigint, null::timestamptz
  where subject.lease_until is null and subject.headers <question mark> 'task' and wait.name is null
    and (select * from _has_unknown_task(
      subject.id, subject.token, case when due > clock then subject.last_error end, due, clock));

  return query
  select 'no live worker', format('no live worker reports that it serves queue "%s"', target.name),
    null::bigint, null::timestamptz
  where target.id is not null and not exists (
    -- A stalled worker can still run jobs in its other slots. doctor applies the same rule.
    select from workers w
    where w.state in ('live', 'stalled') and _serves_queue(w.queues, target.name));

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
* `limit paused`, `named limit`: a named limit is paused, or has no room for the queue's next job.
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
    select r.name::regclass::oid, r.class from _relation_classes() r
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
  -- A deployment also creates its limits before it locks the queues.
  perform _import_limits();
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
  perform _warn_of_missing_limits(existing);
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
  -- An existing queue may have a higher group_limit. In an export of 0.13 or earlier, the jobs of a
  -- tenant may be parked behind retries, which now hold no slots.
  -- With a bound, the call omits held groups, whose limits have not changed in a new queue.
  perform _defer_group_unparks(q, case when q.id <> all (existing) then unlimited() end),
    _notify_if_idle(q.id)
  from queue q
  where q.current and q.id = any (existing || array(
    select (select v.id from queue v where v.version = i.new_id)
    from import_id i where i.kind = 'settings'));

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
      ('retry_state', '{job_id}'), ('schedule', '{name}'), ('named_limit', '{name}')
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
  select l.line, format('no named_limit record matches the limit %s', n.name)
  from import_line l, jsonb_path_query(l.fields, '$.options.limits[*] <question mark> (@ != null)') n (name)
  where l.type = 'queue'
    and n.name not in (select o.fields -> 'name' from import_line o where o.type = 'named_limit')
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
    when 'named_limit' then
      perform _check_limit_record(given);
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
        '{failed,max attempts exceeded,max crashes reached,expired,parent died,queue dropped}');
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
  select _to_record('named_limit', null, jsonb_build_object(
    'name', n.name, 'amount', l.amount, 'per', l.per, 'paused_until', l.paused_until,
    'started_at', s.started_at, 'costs', s.costs))::text
  from unnest(_limits_of_queues(described)) n (name)
  cross join lateral _limit_state(n.name, clock) l
  cross join lateral (
    select array_agg(r.at order by r.at) as started_at, array_agg(r.n order by r.at) as costs
    from _recent_starts(l.started_at, l.costs, l.span, clock) r
  ) s
  order by n.name collate "C";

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
  select (_to_record('link', null, to_jsonb(l) - 'at_commit'
      -- Only a cancelled job can have such a link. Without an outcome, it would count as met.
      || case when l.outcome is null and _queue_of_job(l.on_id) <> all (queue_ids)
        then jsonb_build_object('outcome', 'cancelled', 'error', 'a prerequisite was not exported')
        else '{}' end)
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
  parked bigint[];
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

  with inserted as (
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
    cross join _reenter_job(_imported_job(x.fields, x.queue_id::bigint), 'import', x.not_before) j
    returning id, turn
  )
  select array_agg(i.id) into parked from inserted i where i.turn = _turn_parked_group();
  perform _record_parked_ranks(parked);
  return released;
end
$$;

comment on function _import_live_jobs(bigint[]) is 'Private: inserts the live jobs of an import. Returns the number of leases it released.';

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
      ('named_limit', 'named_limit', '{name}'),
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
  elsif type = 'named_limit' then
    known := known || '{paused_until,started_at,costs}'::text[];  -- from other tables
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
  -- Line numbers continue from the earlier calls of an unfinished import.
  lines_setting constant text := _setting_name('import');
  number bigint := coalesce(nullif(current_setting(lines_setting, true), '')::bigint, 0);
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
  perform set_config(lines_setting, case when kind = 'end' then '0' else number::text end, true);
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

Missing named limits are created with their pauses and recent starts, and existing ones are not
changed. The call warns if an existing queue lacks a named limit that it has in the export.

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
    from (select * from _due_in_lane(lane_id, head, head_id, clock) limit n) x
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
    format('%s ready%s, the first for %s%s', s.ready, case when not s.exact then ' or more' end,
      date_trunc('second', s.oldest_ready), case when not q.paused then a.cause end),
    case when q.paused
      then format('A pause can protect the jobs during an outage or a move between shards. If its '
        'reason has ended, run: select %I.resume_queue(%L);', current_schema(), q.name)
      else coalesce(a.hint,
        'Check that workers are running, add workers, or claim larger batches.') end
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
  cross join lateral (
    select * from _backlog_advice(q.id, clock) where s.oldest_ready > interval '5 minutes' offset 0
  ) a
  order by q.name);
end
$$;

comment on function _queue_findings() is 'Private: returns doctor''s findings about open producers, unswept leases and backlogs.';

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
      select j.id from job j where j.id = any (locked.retryable) and _is_refunded(j.id, j.token)
      order by j.id);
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

  exhausted := case when locked.exhausted is null then 0
    else _dead_letter_exhausted(locked.exhausted) end;

  -- Give the others a run time after the head, and no lease.
  recovered := coalesce(cardinality(locked.retryable), 0)::bigint;
  late := coalesce(cardinality(locked.late), 0)::bigint;
  if recovered > 0 then
    perform _recover_leases(locked.retryable, failed, errors, refunded);
  end if;
  if late > 0 then
    perform _requeue_late_jobs(lane_id, locked.late);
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

create or replace function _try_sweep_lock(queue_id bigint, unix_second double precision)
returns boolean
language plpgsql
volatile
set search_path from current
as $$
declare
  key constant bigint :=
    hashfloat8extended(unix_second, queue_id # ('mark'::regclass::bigint << 31));
  max_kept constant integer := 16;
  -- One character for each lock that this transaction has tried to keep.
  setting constant text := _setting_name('sweeps');
  tried constant text := coalesce(current_setting(setting, true), '');
begin
  -- A transaction that claims for a long time, or from many queues, must not fill the lock table.
  if length(tried) >= max_kept then
    return _lock_is_free(key);
  end if;
  perform set_config(setting, tried || '|', true);
  return pg_try_advisory_xact_lock(key);
end
$$;

comment on function _try_sweep_lock(bigint,double precision) is 'Private: returns whether a claim may sweep a queue in the given second of Unix time.';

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
    -- A consumer that does not report leaves no trace while it waits for a rate limit. If the
    -- queue's workers did report, their end is known without that wait.
    select d.target, d.id, d.name, d.waited,
      case when d.grace > '1 minute'
        and exists (select from worker_report r where _serves_queue(r.queues, d.name))
        then interval '1 minute' else d.grace end as grace
    from waiting d
    where not (served <> '{}' and _serves_queue(served, d.name))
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
  (select 'warning', case w.state when 'silent' then 'silent worker' else 'stalled worker' end,
    format('worker "%s"', w.worker),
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
    format('more than %s ready, the first for %s%s',
      o.value, date_trunc('second', b.oldest_ready), a.cause),
    coalesce(a.hint, 'Add workers, or raise max_backlog with alter_queue.')
  from (select * from queue_option i where i.name = 'max_backlog' offset 0) o
  join queue q on q.id = o.queue_id and q.current
  cross join lateral _backlog(q.id, o.value::integer + 1, clock) b
  cross join lateral (
    select * from _backlog_advice(q.id, clock) where b.backlog > o.value::integer offset 0) a
  order by q.name;
end
$$;

comment on function _worker_findings() is 'Private: returns doctor''s findings about workers and about max_backlog.';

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
  -- Failing jobs come before the backlogs that they cause.
  return query select * from _job_findings();
  return query select * from _queue_findings();
  return query select * from _recent_death_findings();
  return query select * from _death_findings();
  return query select * from _group_findings();
  return query select * from _limit_findings();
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
  perform _expire_dormant_schedules(n);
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
    return _merge_candidates(ungrouped, '{}');
  end if;
  return _lock_group_batch(target, key, tail, n);
end
$$;

comment on function _choose_batch(queue,tid[],bigint[],integer,timestamp with time zone,timestamp with time zone) is 'Private: returns the ctids of the jobs that claim_group should claim.';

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
          order by j.turn desc, _group_position(j) desc, j.id desc
          offset 0)
        -- It has no slot holder.
        and not exists (select from _holders_in_group(target.id, g.key, tail) offset 0)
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
        select case when not w.unevaluated then w.ctid end
        from _waiting_in_group(target.id, g.key, _turn_queued(), tail, clock) w
        where w.run_at <= clock
          -- An expired job keeps its position only if its death will block the group.
          and (w.expires_at is null or w.expires_at > clock or target.dead_group = 'block')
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
  retry_delay constant interval := interval '50 ms';
  clock constant timestamptz := _now();
  limits constant text[] := (select * from _queue_limits(target.id));
  place limit_place;
  paused_until timestamptz;
  fits_at timestamptz;
  used throttle;
  lease_ends timestamptz[];
begin
  if limits is not null then
    place := _own_place(target.id, limits, clock);
    if place.job_id is null then
      -- The queue is in no line, so only a pause delays it. This saves a claim the costly estimate.
      select max(l.paused_until) into paused_until
      from unnest(limits) n (name), _limit_state(n.name, clock) l;
    else
      select max(w.paused_until), max(w.fits_at) into paused_until, fits_at
      from _limit_waits(target.id, limits, place.job_id, place.since, clock) w;
      -- The time in the place is outdated if a limit or the line has changed since the queue's last
      -- claim. If the job now fits later, a claim must renew the place before it times out.
      fits_at := least(coalesce(fits_at, clock), place.fits_at + _place_timeout() / 2);
      -- The last claim found a limit locked, or gave way to a higher priority. Without a time, a
      -- consumer may back off until the place is lost.
      if fits_at <= clock then
        fits_at := clock + retry_delay;
      end if;
    end if;
  end if;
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
  return greatest(lease_ends[target.max_running], (select * from _rate_limited_until(target, used)),
    paused_until, fits_at);
end
$$;

comment on function _limited_until(queue) is 'Private: returns when rate_limit, max_running and a queue''s named limits next allow a start, if no lease is settled or renewed. It is null or in the past if they allow one now.';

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
  clock constant timestamptz := _now();
  slots integer;
  batch tid[];
  locked tid[];
begin
  select l.slots, least(n, l.allowance) into slots, n
  from _group_limits(target, group_key, clock) l;
  target.group_limit := slots;
  if n = 0 then
    return '{}'::tid[];
  end if;
  -- The jobs after the first may be parked.
  perform _unpark_group_jobs(
    array_fill(_slot_item(target.id, group_key), array[least(n, 10000) - 1]));
  batch := _next_in_groups(target, array[group_key], null, tail, _now(), least(n, 1000000));
  if slots > 1 then
    return _try_lock_ready(batch, n, _now());
  end if;
  batch := batch[1:least(n, coalesce(array_position(batch, null) - 1, n))];
  -- To preserve the order, end the batch at the first job that cannot be locked.
  locked := _try_lock_ready(batch, n, _now());
  return batch[1:coalesce((
    select min(u.idx) - 1
    from unnest(batch) with ordinality u (ctid, idx)
    where u.ctid is distinct from locked[u.idx]), n)];
end
$$;

comment on function _lock_group_batch(queue,text,timestamp with time zone,integer) is 'Private: locks up to n runnable jobs of a group and returns their ctids. Those of a sequence are consecutive.';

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
    from _queue_lanes(target.id, clock) l
    cross join _due_in_lane(l.id, null, null, clock) j
    where j.lease_until is not null;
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

  -- The starts count for the current rate_interval, even if they were recorded under another.
  state.counted_for := coalesce(state.counted_for, target.rate_interval);
  select coalesce(array_agg(s.at - state.counted_for + target.rate_interval), '{}'),
    coalesce(array_agg(s.n::integer), '{}'), target.rate_interval
  into state.counted_until, state.counted, state.counted_for
  from _recent_starts(
    state.counted_until, state.counted, target.rate_interval, clock + state.counted_for) s;
  state.queue_id := target.id;
  return state;
end
$$;

comment on function _lock_limit_usage(queue) is 'Private: returns the leases and recent starts that count toward a queue''s limits. It returns null if another claim holds the limit lock.';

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
  next_jobs tid[];
begin
  if target.group_limit > 1 then
    return _next_in_tenants(target, groups, shares, tail, clock, run);
  end if;
  next_jobs := array(
    select case when chosen.ready then chosen.ctid end
    from unnest(groups, shares) g (key, share)
    -- 1. Test whether the slot is free. The slot of a holder without a lease counts as free,
    -- because that holder is a candidate in step 2.
    cross join lateral (
      select array_agg(holder.ctid) filter (where holder.unleased) as unleased_holders,
        count(*) filter (where not holder.unleased) = 0 as is_free
      from (
        select h.ctid, h.lease_until is null as unleased
        from _holders_in_group(target.id, g.key, tail) h
        union all
        -- A dead job that blocks the group takes the slot. The subquery runs once, and saves the
        -- lookup for each group if no group of the queue is blocked.
        select null, false as unleased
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
            order by candidate.started desc, candidate.group_position, candidate.id
            rows unbounded preceding
          ) as stopped
        from (
          (
            -- Holders between attempts. One that is not ready keeps the slot.
            select j.ctid, j.id, _has_started(j.token) as started,
              _group_position(j) as group_position,
              j.run_at <= clock and not _needs_evaluation(j.linked, j.children) as ready,
              false as stops
            from job j
            where j.ctid = any (slots.unleased_holders)
          )
          union all
          (
            -- Queued jobs that are due. An unevaluated one may be able to run, so no later job may
            -- overtake it.
            select w.ctid, w.id, w.started, w.group_position,
              not w.unevaluated and (w.expires_at <= clock) is not true as ready,
              w.unevaluated as stops
            from _waiting_in_group(target.id, g.key, _turn_queued(), tail, clock) w
            where w.run_at <= clock
              -- In this scan and the next two, an expired job counts only if its death will block
              -- the group.
              and (w.expires_at is null or w.expires_at > clock or target.dead_group = 'block')
            limit coalesce(run, 1)
          )
          union all
          (
            -- Unparked jobs. One that was unparked for a time after `clock` stops the group until
            -- then.
            select w.ctid, w.id, w.started, w.group_position,
              w.run_at <= clock and not w.unevaluated
                and (w.expires_at <= clock) is not true as ready,
              w.run_at > clock or w.unevaluated as stops
            from _waiting_in_group(target.id, g.key, _turn_unparked(), tail, 'infinity') w
            where least(w.group_position, w.run_at) <= clock
              and (w.expires_at is null or w.expires_at > clock or target.dead_group = 'block')
            limit coalesce(run, 1)
          )
          union all
          (
            -- Jobs that are parked for a slot. They must be unparked before a later job runs.
            select w.ctid, w.id, false as started, w.group_position, false as ready, true as stops
            from _waiting_in_group(target.id, g.key, _turn_parked_group(), tail, 'infinity') w
            where w.expires_at is null or w.expires_at > clock or target.dead_group = 'block'
            limit coalesce(run, 1)
          )
        ) candidate
        -- 3. Give the slot to the first candidate, or to a batch. Started jobs come first, because
        -- other jobs may wait for them.
        order by candidate.started desc, candidate.group_position, candidate.id
        limit case when slots.is_free then coalesce(run, 1) else 0 end
      ) ranked
      -- 4. Omit the first job that stops the group, and all later ones. A batch keeps the other
      -- jobs that are not ready, so that the caller can end it there.
      where not ranked.stopped and (ranked.ready or run is not null)
      limit g.share
    ) chosen);
  return case when run is null then array_remove(next_jobs, null) else next_jobs end;
end
$$;

comment on function _next_in_groups(queue,text[],integer[],timestamp with time zone,timestamp with time zone,integer) is 'Private: returns the ctids of the jobs that may run next in the given groups. The statement here is for sequences.';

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
  idle_capacity integer[];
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
  if options -> 'idle_capacity' is not null then
    idle_capacity := _idle_capacity(options -> 'idle_capacity', queues);
    options := options - 'idle_capacity';
  end if;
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

  -- A queue with a rate yields only the jobs that the consumer can start at once.
  if idle_capacity is not null then
    job_id := null;
    outcome := 'has rate';
    for i in 1..cardinality(queues) loop
      continue when idle_capacity[i] >= least(n, limits[i]) or not _has_rate(queues[i]);
      limits := coalesce(limits, array_fill(null::integer, array[cardinality(queues)]));
      limits[i] := idle_capacity[i];
      ordinal := i::bigint;
      queue := queues[i];
      return next;
    end loop;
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
  actions: `ack`, `retry`, `release`, `unclaim`, `dead_letter`, `crash` or `postpone`. Null means
    `ack`. `unclaim` is a `release` without a delay, for a job that has not started. The job returns
    near the front of its priority: only the first ready job precedes it, together with any jobs
    that are due at exactly the same time as that one. Its `run_at` changes accordingly. The
    outcomes are those of `release`, and the claim still counts towards a rate.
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
  idle_capacity: For a consumer that prefetches, an array with the number of jobs that it can start
    at once from each element of `queues`. No more are claimed from a pattern, or from a queue that
    has a rate or a group with a rate. A queue counts as such if 1,000 of its groups have their own
    limits or a recent pause. If the number is below `n` and the element's limit, a row with the
    outcome `has rate`, `ordinal` and `queue` precedes the claimed jobs.

Errors: JQ001, JQ005, 22023; 25001 as in `claim`.

Example:
  select array_agg(outcome), array_agg(job_id) from pgq_sql.settle_and_claim(
    queues => '{emails}', worker => 'worker-1', n => 10, job_ids => '{1}', tokens => '{1}');
  -- {acked,claimed} | {1,2}
$comment$;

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
    where e.kind = 'primary' and h.inhparent = to_regclass(e.table_name)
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
  -- On two shards, each copy of the limit would grant the whole amount.
  select format('queue "%s" also uses limit "%s"', q.name, n.name) into split
  from unnest(_limits_of_queues(ids)) n (name), _queues_of_limits(array[n.name]) q
  where q.id <> all (ids)
  order by n.name, q.name
  limit 1;
  if found then
    raise exception 'cannot move a queue apart from the other queues of its limit'
      using errcode = 'JQ004', detail = split,
        hint = 'Move all queues of the limit together. The view named_limits lists them.';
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
  perform _record_discarded_jobs(ids);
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
  limits text[];
  unfinished bigint[];
  finished bigint[];
begin
  perform _lock_queue_table(linking => true);
  names := array(select q.name from queue q where q.id = any (queue_ids) and q.current);
  limits := _limits_of_queues(queue_ids);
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
  -- A cancelled job that stays could otherwise be restored and run before its moved prerequisite.
  update link l set outcome = 'cancelled', error = format('job %s was moved', l.on_id)
  where l.on_id = any (unfinished) and l.on_id > 0 and l.outcome is null
    and _queue_of_job(l.job_id) is null;
  delete from job_external_id x where x.queue_id = any (queue_ids);
  perform _record_discarded_jobs(unfinished || finished);

  update queue q set dead_letter_queue_id = null where q.id = any (queue_ids);
  perform _dead_letter_jobs(array(
    select j.id
    from unnest(queue_ids) q (id)
    join job j on j.lane_id between _first_lane(q.id) and _last_lane(q.id) and j.lane_id > 0
    order by j.id
    for update of j), 'queue dropped');
  perform _drop_queue(_find_queue(n), force => false) from unnest(names) n;
  -- Another queue may have been given a limit after the move was interrupted.
  perform drop_limit(n.name)
  from unnest(limits) n (name)
  where not exists (select from _queues_of_limits(array[n.name]));
  return query
  select cardinality(unfinished)::bigint, count(*)
  from dead_job d
  where d.queue_id = any (queue_ids);
end
$$;

comment on function _delete_moved_queues(bigint[],bigint[],integer) is 'Private: drops one of the two copies of moved queues, with its jobs, schedules and named limits.';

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
  perform _delete_schedule(n) from unnest(names) n;
end
$$;

comment on function _delete_moved_schedules(text[]) is 'Private: deletes the schedules of queues that another shard now has.';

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
    ids[i] := _obtain_external_id(target.id, external_id, (requests[i]).depends_on);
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
      if request.depends_on is not null then
        perform _warn_of_failed_dependency(holder);
      end if;
      if request.options ->> 'external_id' is not null then
        perform _assign_external_id(target.id, request.options ->> 'external_id', holder);
      end if;
    elsif ids[i] is null then
      -- Unlike _enqueue_request, enqueue skips the stages that a job does not need.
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

comment on function _enqueue_each(queue,job_request[],text[]) is 'Private: enqueues the jobs of a batch one by one, after it has taken their locks in order. keys are the dedup keys after the queue''s policy.';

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
  job_options jsonb := (select o.options from schedule_option o where o.schedule = due.name);
  target queue;
  request job_request;
begin
  -- Under long retries, the failing jobs of a frequent schedule would accumulate, or delay its next
  -- run if overlap is `skip`. Its dead jobs would accumulate if they were kept forever.
  if _is_frequent(due, tick) then
    target := _find_queue(due.queue);
    if due.max_attempts is null and target.max_attempts > _frequent_attempts() then
      due.max_attempts := _frequent_attempts();
    end if;
    if target.keep_dead >= _longest_duration() then
      job_options := jsonb_build_object('keep_dead', _keep_unwanted())
        || coalesce(job_options, '{}');
    end if;
  end if;
  request.payload := due.payload;
  request.priority := due.priority;
  request.run_at := tick;
  request.max_attempts := due.max_attempts;
  request.visibility_timeout := due.visibility_timeout;
  request.expires_in := due.expires_in;
  request.retry_backoff := due.retry_backoff;
  request.retry_factor := due.retry_factor;
  request.retry_delay := due.retry_delay;
  request.retry_max_delay := due.retry_max_delay;
  request.retry_jitter := due.retry_jitter;
  request.group_key := due.group_key;
  request.dedup_key := due.dedup_key;
  request.headers := _tick_headers(due.headers, due.name, tick);
  request.options := job_options;
  select e.job_id, e.outcome into job_id, outcome from _enqueue_request(due.queue, request) e;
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
    ('limit_pause_pkey', 'limit_pause', 'primary',
      '(name)'),
    ('limit_usage_pkey', 'limit_usage', 'primary',
      '(name, seq)'),
    ('link_of', 'link', 'unique',
      '(job_id, (-on_id))'),
    ('link_on', 'link', 'plain',
      '(on_id, job_id) where on_id > 0'),
    ('mark_pkey', 'mark', 'primary',
      '(lane_id, seq)'),
    ('moved_jobs_pkey', 'moved_jobs', 'primary',
      '(last_id)'),
    ('named_limit_pkey', 'named_limit', 'primary',
      '(name)'),
    ('operator_action_pkey', 'operator_action', 'primary',
      '(key)'),
    ('operator_action_age', 'operator_action', 'plain',
      '(began_at)'),
    ('parked_rank_order', 'parked_rank', 'plain',
      '(queue_id, group_key, lane_id desc, group_position, job_id)'),
    ('parked_rank_sweep', 'parked_rank', 'plain',
      '(sweep_at)'),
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
    ('schedule_definition_pkey', 'schedule_definition', 'primary',
      '(schedule, digest)'),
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
  -- All queues share the index job_expires, so the search reads only its latest entries.
  select coalesce(array_agg(x.id) filter (where x.own), '{}'),
    array_agg(x.id) filter (where not x.own and not whole), count(*) > entries
  into ids, others, crowded
  from (
    -- A claim also prefers the jobs that become dead letters in its queue.
    select j.id, _queue_of(j.lane_id) = queue_id or not whole and (queue_id = (
      select q.dead_letter_queue_id from queue q where q.id = _queue_of(j.lane_id) and q.current
    )) is true as own
    from job j
    where j.expires_at between checked_at - _expiry_overlap() and clock
    order by j.expires_at desc
    limit entries + 1
  ) x;
  -- If the index has more entries, the queue's lanes are searched too. A claim also does so once a
  -- minute, for jobs that had expired before they were committed.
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
      -- A claim searches between tail and head, where _advance_heads leaves expired jobs.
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
  -- The rest of the budget goes to the other entries, because their queues may have no consumer.
  if others is not null and (_budget_left('expiry')).n > 0 then
    expired_others := _dead_letter_expired(array(
      select j.id from job j
      where j.id = any (others) and (j.expires_at <= clock) is true
      order by j.expires_at, j.id
      limit n - expired
      for update skip locked));
  end if;
  -- The next search starts from the recorded time, so it stays while this one may have left jobs.
  if (_budget_left('expiry')).n > 0 and not (crowded and expired_others > 0) then
    perform _record_expiry_check(queue_id, clock);
  end if;
  return expired + expired_others;
end
$$;

comment on function _expire_in_queue(bigint,integer,boolean) is 'Private: dead-letters up to n expired jobs for one queue and returns their number.';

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
    'declared_schedule', array(
      select d::text from declared_schedule d where d.schedule = any (names)),
    'schedule_definition', array(
      select f::text from schedule_definition f where f.schedule = any (names)));
end
$$;

comment on function _export_schedules(text[]) is 'Private: returns the schedules of queues, with their options and definitions.';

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
  select w.group_position
  from (values (_turn_queued()), (_turn_unparked()), (_turn_parked_group())) state (turn)
  cross join lateral (
    select x.group_position
    from (select * from _waiting_in_group(queue_id, key, state.turn, tail, clock) limit n + 100) x
    where state.turn = _turn_parked_group() or x.run_at <= clock
      or (select * from _is_postponed(queue_id, key, x.run_at, x.id))
    limit n
  ) w
  union all (
    select x.group_position
    from (select * from _holders_in_group(queue_id, key, tail) limit n + 100) x
    where x.lease_until is null
      and (x.run_at <= clock or (select * from _is_postponed(queue_id, key, x.run_at, x.id)))
    limit n)
$$;

comment on function _group_backlog(bigint,text,integer,timestamp with time zone,timestamp with time zone) is 'Private: returns when the waiting jobs of a group became due, for its first n jobs in each state. Running, scheduled and suspended jobs do not count.';

create or replace function _has_parked_jobs(queue_id bigint, key text)
returns setof boolean
language sql
stable
as $$
  select exists (
    select from job j
    where _queue_of(j.lane_id) = queue_id and j.group_key = key and j.turn = _turn_parked_group()
    order by _group_position(j) desc, j.id desc
    offset 0)
$$;

comment on function _has_parked_jobs(bigint,text) is 'Private: returns one row, which is true if jobs of a group are parked for a slot.';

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
      and _group_position(j) between _queue_tail(queue_id, clock) and clock
      and j.run_at <= clock
    order by _group_position(j) desc, j.id desc
    offset 0);
end
$$;

comment on function _has_queued_jobs(bigint,text,timestamp with time zone) is 'Private: returns whether a group has a due job that is neither parked nor a holder.';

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
  first record;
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
    limit n
    for update skip locked);
  if limits.slots = 1 then
    postponed := holders;
    holders := '{}';
  end if;
  had_parked := (select * from _has_parked_jobs(target.id, key));
  parked := _park_group_jobs(target, key, holders, n, tail, clock);

  if (parked or had_parked) and postponed = '{}' then
    -- Claims meet the group in the lane of its postponed job, so that must be a tenant's first.
    select p.id, p.lane_id into first
    from _first_parked(target.id, key, 1, clock) p where limits.slots > 1;
    select j.id into waiting
    from postponed_job p
    cross join lateral (
      select x.id from job x
      where x.id = p.job_id and x.run_at = p.run_at and x.group_key = key and x.awaited
        and (x.lane_id < first.lane_id) is not true
      for no key update skip locked
    ) j
    where p.queue_id = target.id and p.group_key = key and p.run_at > clock
    limit 1;
    if waiting is null then
      postponed := array(
        select j.id from job j where j.id = first.id and j.turn + 0 = _turn_parked_group()
        for update skip locked);
    end if;
    -- If that job is locked, the oldest one that is not takes its place, as in a sequence.
    if waiting is null and postponed = '{}' then
      postponed := array(
        select j.id from job j
        where _queue_of(j.lane_id) = target.id
          and j.group_key = key
          and j.turn = _turn_parked_group()
          and (j.expires_at is null or j.expires_at > clock)
        order by _group_position(j), j.id
        limit 1
        for update skip locked);
    elsif waiting is not null and not had_parked then
      -- A deleter with an older snapshot must fail with 40001 instead of missing the parked jobs.
      update job j set awaited = true where j.id = waiting;
    end if;
  end if;

  if postponed <> '{}' then
    until := greatest(
      least(limits.held_until, clock + interval '1 hour'), _register_job_lanes(postponed));
    -- test point: postpone group
    update job j
    set resume_at = _group_position(j),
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
  delete from schedule_definition f where f.schedule = any (names);
  insert into schedule_definition
  select (r::schedule_definition).*
  from jsonb_array_elements_text(exported -> 'schedule_definition') r;
  -- A schedule that skips overlapping ticks needs the new id of its last job.
  update schedule s
  set last_job_id = (
    select max(j.job_id) from jobs j where j.queue = s.queue and j.headers ->> 'schedule' = s.name)
  where s.name = any (names);
end
$$;

comment on function _import_schedules(jsonb) is 'Private: stores the result of _export_schedules, after the jobs have been imported.';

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
    select lane, u.clock, u.clock, target.version, u.clock + target.expires_in, target.keep_done,
      u.payload
    from (select unnest(payloads), _batch_clock(clock)) u (payload, clock)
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
      ('apply_task_options', 'function', '{worker}', '0014', 'worker'),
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
      ('alter_group_limits', 'function', '{admin}', '0014', 'queue'),
      ('group_settings', 'view', '{observer,admin}', '0003', 'all'),
      ('create_limit', 'function', '{admin}', '0014', 'custom'),
      ('set_limit', 'function', '{admin}', '0014', 'custom'),
      ('drop_limit', 'function', '{admin}', '0014', 'custom'),
      ('pause_limit', 'function', '{worker,control,admin}', '0014', 'custom'),
      ('pause_limits', 'function', '{worker,control,admin}', '0014', 'custom'),
      ('list_limits', 'function', '{worker,observer,admin}', '0014', 'custom'),
      ('get_queue_limits', 'function', '{worker,observer,admin}', '0014', 'worker'),
      ('named_limits', 'view', '{observer,admin}', '0014', 'custom'),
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
      ('count_children', 'function', '{observer,admin}', '0014', 'custom'),
      ('queue_stats', 'function', '{observer,admin}', '0001', 'queue'),
      ('queue_metrics', 'function', '{worker,observer,admin}', '0004', 'custom'),
      ('backlog_limits', 'function', '{observer,admin}', '0014', 'custom'),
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
        select from _holders_in_group(q.id, g.key, '-infinity') h where h.lease_until is null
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

create or replace function _lock_for_move(queue_ids bigint[])
returns table (job_id bigint, digest bigint)
language plpgsql
volatile
set search_path from current
as $$
declare
  queue_names constant text[] := array(
    select q.name from queue q where q.id = any (queue_ids) and q.current);
  ids bigint[];
  digests bigint[];
begin
  -- The move deletes these rows later, and a starting worker locks them before the schedules.
  perform from declared_schedule d
  where d.schedule in (select s.name from schedule s where s.queue = any (queue_names))
  order by d.schedule
  for update;
  perform from schedule s where s.queue = any (queue_names) order by s.name for update;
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
  perform from named_limit l
  where l.name = any (_limits_of_queues(queue_ids) collate "C")
  order by l.name
  for update;
  return query select u.id, u.hash # _steps_digest(u.id) from unnest(ids, digests) u (id, hash);
end
$$;

comment on function _lock_for_move(bigint[]) is 'Private: locks the schedules, the live and dead jobs and the named limits of queues, and returns the jobs.';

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
  max_scanned constant integer := 1000;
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
    from _lane_heads(queue_id, clock) l
    cross join _due_in_lane(l.id, l.head, l.head_id, clock) r
    left join lateral (
      select i.since
      from suspect i
      where i.job_id = r.id
        and i.attempt = r.attempt + 1
        and i.max_held <= held
        and (r.turn is null or r.turn = _turn_holds_slot())
      offset 0
    ) s on true
    where r.ready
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
      -- A grouped suspect keeps its slot, so the later jobs of its group still wait for it.
      others := others + case when ready.group_key = any (groups) then 0 else 1 end;
    end if;
    scanned := scanned + 1;
    exit when others >= n or scanned = max_scanned;
  end loop;
  -- Suspects that precede no other job stay ready for other workers, unless they fill the scan.
  if scanned = max_scanned then
    in_front := cardinality(ids);
  end if;

  if in_front > 0 then
    ctids := _try_lock_ready(ctids[1:in_front], in_front, clock);
    stamp := _register_job_lanes(ids[1:in_front]);
    update job j
    set run_at = stamp + delays[array_position(ids, j.id)],
      resume_at = case when j.group_key is not null then _group_position(j) end
    where j.ctid = any (ctids);
    if found then
      perform _free_tenant_slots(ids[1:in_front]);
      perform _record_progress(queue_id);
    end if;
  end if;
  return in_front is not null;
end
$$;

comment on function _postpone_suspects(bigint,integer,integer) is 'Private: postpones the suspects that precede a queue''s next n other jobs and that a worker may not hold, and returns whether another claim may find a job.';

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
  clock constant timestamptz := _now();
  start constant timestamptz := (select s.dead_after from _dead_scan_start(queue_id, clock) s);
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
      from _due_in_lane(lane, tail, null, clock) j
      where j.lease_until is null or j.lease_until <= clock
      limit n
    ) x
    group by x.group_key
  ) g
  cross join lateral _group_limits(target, g.group_key, clock) l;
end
$$;

comment on function _ready_in_lane(queue,bigint,bigint,timestamp with time zone) is 'Private: examines the first n due jobs of a lane that have no valid lease. It returns how many are ready and since when, and how many belong to a paused or exhausted group.';

create or replace function _ready_jobs(queue_id bigint, n integer, clock timestamptz)
returns table (since timestamptz)
language sql
stable
as $$
  select ready.since
  from _queue_lanes(queue_id, clock) l
  cross join lateral (
    select coalesce(j.lease_until, j.run_at) as since
    from _due_in_lane(l.id, l.tail, l.tail_id, clock) j
    where j.lease_until is null or j.lease_until <= clock
    limit n
  ) ready
$$;

comment on function _ready_jobs(bigint,integer,timestamp with time zone) is 'Private: returns when the first n ready jobs of each lane of a queue became ready.';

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
  clock timestamptz;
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
    clock := _now();
    queue_position := (select s.dead_after from _dead_scan_start(queue_id, clock) s);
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
        stored.resume_at := _group_position(stored);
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

comment on function _reenter_job(job,text,timestamp with time zone,interval) is 'Private: returns a stored job in the state in which it enters its queue again. `entry` is redrive, restore or import. The caller inserts the job.';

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
begin
  if release(job_id, token, delay) not in ('released', 'cancelled') then
    return 'lost';
  end if;
  update job j
  set children = null, turn = coalesce(j.turn, _turn_queued())
  where j.id = _release_to_wait.job_id and j.children = 0
    and exists (select from link l where l.job_id = j.id and l.child offset 0);
  perform _yield_slot_to_children(job_id);
  return 'waiting';
end
$$;

comment on function _release_to_wait(bigint,bigint,timestamp with time zone) is 'Private: releases a job until a deadline. It returns `waiting`, or `lost` if the lease has just expired.';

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
  old_position constant timestamptz := _group_position(subject);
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
    perform _free_tenant_slots(array[subject.id]) where due > stamp;
  end if;
  if subject.run_at < 'infinity' then
    perform _notify_of_jobs(_queue_of(subject.lane_id), can_start => subject.run_at <= stamp);
  end if;
end
$$;

comment on function _set_run_time(job,timestamp with time zone) is 'Private: gives a job without a lease a new run time. The caller has locked its row.';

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
  return array(select h.id from _holders_in_group(queue_id, key, tail) h);
end
$$;

comment on function _slot_holders(bigint,text,timestamp with time zone) is 'Private: returns the ids of the jobs that hold a slot of a group.';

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
  -- A session continues where its last call ended, so that it does not pass the deleted rows that a
  -- held snapshot can see. It starts again in each hour, which finds the rows that were locked or
  -- committed late.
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

comment on function _sweep_group_limits(integer) is 'Private: deletes up to n outdated rows each of group_throttle, postponed_job and group_setting, and returns whether more may be due.';

create or replace function _sweep_side_rows(n integer)
returns boolean
language plpgsql
volatile
set search_path from current
as $$
begin
  return true = any (array[
    _sweep_discarded_jobs(n),  -- It makes rows due, so it comes first.
    _sweep_errors(n), _sweep_run_limits(n), _sweep_external_ids(n), _sweep_suspects(n),
    _sweep_attempt_starts(n), _sweep_group_limits(n), _sweep_steps(n), _sweep_crash_counts(n),
    _sweep_stopping_leases(n), _sweep_stopped_attempts(n),
    _sweep_side_table('step_failure', n),
    _sweep_side_table('retry_state', n),
    -- These options apply only to a job that is dead or can still die.
    _sweep_side_table('job_retention', n, '6 hours', '{live,dead,cancelled}'),
    _sweep_side_table('failure_hook', n, '6 hours', '{live,dead,cancelled}'),
    -- A redriven job gets a new hint when it is parked again.
    _sweep_side_table('parked_rank', n, '6 hours', '{live,cancelled}'),
    _sweep_side_table('follow_up', n, '24 hours', other_id => 'letter_id')]);
end
$$;

comment on function _sweep_side_rows(integer) is 'Private: checks up to n entries of each side table, deletes those whose job is no longer stored, and returns whether more may be due.';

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
      last_error = case when j.on_dead = 'hold' and not _is_parked(j.turn)
        then _last_attempt_error(j.id) else j.last_error end,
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
  names constant text[] := array(select d ->> 'name' from unnest(schedules) d);
  -- The Django workers of package 0.13 all pass `django`.
  named_application constant text collate "C" := case
    when not starts_with(application collate "C", 'default:') then nullif(application, 'django')
  end;
  definition jsonb;
begin
  perform _check_caller('declare_schedules');
  perform _require_read_committed('declare_schedules');
  if not coalesce(
    octet_length(regexp_replace(application collate "C", '^default:', '')) between 1 and 200, false)
  then
    raise exception 'application must have 1 to 200 bytes' using errcode = '22023';
  elsif schedules is null or cardinality(queues) = 0 then
    raise exception 'schedules must not be null, and queues must not be empty'
      using errcode = '22023';
  elsif cardinality(names) <> (select count(distinct n collate "C") from unnest(names) n) then
    raise exception 'each schedule must be an object with a name of its own'
      using errcode = '22023';
  end if;
  perform _check_queue_list(coalesce(queues, '{}'));

  -- A new name has no row to lock. This mode does not block the writes of reports.
  lock table schedule_definition in share update exclusive mode;
  for name, definition in
    select (d ->> 'name') collate "C", d from unnest(schedules) d
    union all
    select d.schedule, null
    from declared_schedule d
    join schedule s on s.name = d.schedule and s.changed_at = d.changed_at
    where d.application = named_application and d.schedule <> all (names)
      and coalesce(_queues_of_service(d) collate "C" && queues, true)
    order by 1
  loop
    if definition is not null then
      outcome := _declare_definition(definition, named_application, queues);
    elsif prune then
      outcome := case when _prune_unlisted(name) then 'pruned' else 'undeclared' end;
    else
      outcome := 'undeclared';
    end if;
    return next;
  end loop;
end
$$;

comment on function declare_schedules(text,jsonb[],text[],boolean,boolean) is $comment$
Creates or updates all schedules of an application, and finds those that it no longer lists.

A worker calls `report_schedules` in the same transaction, and that function has the rules for its
schedules. Those of a script always fire, until a worker declares them.

Returns one row per schedule, in name order, with one of these outcomes:

- `created`, `updated`, `unchanged`: The schedule is as declared.
- `overwritten`: The schedule came from `schedule` or an import, and is now as declared.
- `taken over`: The schedule is as declared. It belonged to another service, which has no live
  worker that declares it.
- `deferred`: Live workers declare an earlier definition. This one applies when a worker reports it.
- `superseded`: Live workers declare a definition that was first seen later. This one applies when
  they have gone and a worker reports it.
- `conflict`: A live worker of another service declares another definition. The schedule stays with
  its current service, unless the caller is the named application that had it first.
- `undeclared`: The application declared the schedule last, but no longer lists it.
- `pruned`: Such a schedule was deleted because of `prune`.

The call raises JQ004 if a live worker of another named application declares a schedule differently,
unless the caller's application had it first. That order starts anew when the schedule is dormant or
deleted.

Arguments:
  application: The name of the application, 1 to 200 bytes. One that starts with `default:`, or is
    `django`, counts as no name. No schedule is then `undeclared` or `pruned`.
  schedules: One JSON object per schedule, whose keys are the arguments of `schedule`. The names
    must be distinct.
  queues: All queues of the application, or null. The array must not be empty. Without two names,
    declarers belong to one service if they share a queue. A schedule of the same application is not
    `undeclared` if it was declared with entirely different queues.
  prune: Whether to delete the schedules that are no longer listed. A paused one stays, and one that
    workers have reported must be dormant.
  force: Ignored.

Errors: JQ001, JQ004, JQ005, JQ007, 22023; 25001 above READ COMMITTED.

Example:
  select name, outcome
  from pgq_sql.declare_schedules(
    'shop', array['{"name": "digest", "queue": "emails", "cron": "@daily"}'::jsonb]);
  -- digest | created
$comment$;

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
  perform _wake_groups(target, group_key collate "C");
  return true;
end
$$;

comment on function resume_group(text,text) is $comment$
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
  perform _wake_groups(target, group_key collate "C");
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
  cause constant text := coalesce(
    _failure_of(dependent.id, failed_id), format('job %s has taken its dedup key', failed_id));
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
      select h.id, _turn_holds_slot() as turn, h.run_at, h.group_position, h.unevaluated
      from _holders_in_group(queue_id, key, tail) h
      where (h.lease_until > clock) is not true
      limit 1000
    )
    union all
    select w.id, state.turn, w.run_at, w.group_position, w.unevaluated
    from unnest(array[
      _turn_queued(), _turn_unparked(), _turn_parked_group(), _turn_parked_dependency()
    ]) state (turn)
    cross join lateral (
      select * from _waiting_in_group(queue_id, key, state.turn, '-infinity', 'infinity') limit 1000
    ) w
  ) x
  -- Prefer the jobs that are due, which include those parked for a slot, and then the one that will
  -- be due first. Among the due jobs, unevaluated ones come last: a claim may park them.
  order by case when x.turn = _turn_parked_group() then clock else greatest(x.run_at, clock) end,
    x.unevaluated, x.group_position, x.id
  limit 1;

  -- 2. Explain that job. If it waits for a job of the group that is not running, the second pass
  -- explains that job instead.
  for step in 1..2 loop
    exit when subject is null;
    select e.reason, e.detail,
      -- These reasons concern the queue or the group, and no single job.
      case when e.reason in ('paused', 'group paused', 'group rate limit', 'max running',
          'rate limit', 'limit paused', 'no live worker') then null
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
      when l.error = _with_parent_mark() then format('job %s was cancelled with its parent, and %s',
        failed_id, case _child_obstacle(failed_id)
          when 'gone' then 'is not in history'
          when 'queue dropped' then 'its queue was dropped'
          when 'duplicate' then 'another job has its dedup key or external id'
          else 'has not returned yet' end)
      when l.outcome = 'cancelled' then coalesce(l.error, format('job %s was cancelled', failed_id))
      else concat_ws(': ', format('job %s died', failed_id),
        coalesce(l.error, (select d.reason from dead_job d where d.id = failed_id)))
    end
    from link l
    where l.job_id = _failure_of.job_id and -l.on_id = -failed_id);
end
$$;

comment on function _failure_of(bigint,bigint) is 'Private: describes how a child or dependency of a job has failed.';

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
  select j.id, j.xmax into first
  from job j
  where j.ctid = (
    select l.ctid
    from (
      (
        select h.ctid, h.id, true as holds_slot, h.group_position
        from _holders_in_group(queue_id, key, tail) h
        where h.run_at <= clock and h.lease_until is null
        order by h.run_at
        limit _holder_lookahead()
      )
      union all
      select x.ctid, x.id, false, x.group_position
      from (values (_turn_queued()), (_turn_unparked()), (_turn_parked_group())) state (turn)
      cross join lateral (
        select * from _waiting_in_group(queue_id, key, state.turn, tail, clock) w
        where w.run_at <= clock or state.turn = _turn_parked_group()
        limit 1
      ) x
    ) l
    order by l.holds_slot desc, l.group_position, l.id
    limit 1);
  -- A row whose xmax is 0 has never been locked, so the usual call locks nothing.
  if not found or first.xmax = '0'::xid then
    return false;
  end if;
  perform from job j where j.id = first.id for update skip locked;
  return not found;
end
$$;

comment on function _first_job_is_locked(bigint,text,timestamp with time zone,timestamp with time zone) is 'Private: returns whether another transaction has locked the job that a group must start next.';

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
        'the schema in the folder below sql/ that has %1$s.sql of release %2$s (or of the '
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

create or replace function _group_size(
  queue_id bigint,
  key text,
  n bigint,
  tail timestamptz,
  clock timestamptz
)
returns table (jobs bigint, running bigint)
language sql
stable
as $$
  select count(*), count(*) filter (where x.lease_until > clock)
  from (
    select h.lease_until from _holders_in_group(queue_id, key, tail) h
    union all
    (
      select null::timestamptz
      from job j
      where _queue_of(j.lane_id) = queue_id and j.group_key = key and j.turn <> _turn_holds_slot()
      order by j.turn desc, _group_position(j) desc, j.id desc
    )
    limit n
  ) x
$$;

comment on function _group_size(bigint,text,bigint,timestamp with time zone,timestamp with time zone) is 'Private: returns one row with the number of a group''s live jobs, up to n, and how many of those are running.';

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
      'own', array_remove(array[
        case when j.expires_in is not null then 'expires_in' end,
        case when j.max_attempts is not null then 'max_attempts' end,
        case when j.visibility_timeout is not null then 'visibility_timeout' end,
        case when j.retry_backoff is not null then 'retry_backoff' end,
        case when j.retry_factor is not null then 'retry_factor' end,
        case when j.retry_delay is not null then 'retry_delay' end,
        case when j.retry_max_delay is not null then 'retry_max_delay' end,
        case when j.retry_jitter is not null then 'retry_jitter' end], null),
      'keep_done', j.keep_done,
      'expires_in', coalesce(j.expires_in, origin.expires_in),
      'max_attempts', coalesce(j.max_attempts, origin.max_attempts),
      'visibility_timeout', coalesce(j.visibility_timeout, origin.visibility_timeout),
      'retry_backoff', coalesce(j.retry_backoff, origin.retry_backoff),
      'retry_factor', coalesce(j.retry_factor, origin.retry_factor)::numeric,
      'retry_delay', coalesce(j.retry_delay, origin.retry_delay),
      'retry_max_delay', coalesce(j.retry_max_delay, _max_retry_delay(j.retry_delay, null, origin)),
      'retry_jitter', coalesce(j.retry_jitter, origin.retry_jitter))))
  || jsonb_strip_nulls(jsonb_build_object('options', nullif(jsonb_strip_nulls(jsonb_build_object(
    'keep_done',
      case when j.keep_done is distinct from origin.keep_done then coalesce(j.keep_done, '0') end,
    'keep_dead', _own_keep_dead(j.id, j.redrives),
    'on_failure', _failure_hook(j.id, j.redrives),
    'max_run_time', (
      select l.max_run_time from run_limit l where l.job_id = j.id and l.token = 0))), '{}')));
end
$$;

comment on function _letter_payload(job,text,text,timestamp with time zone) is 'Private: returns the payload of the dead letter of a job.';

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
#variable_conflict use_variable
declare
  parent_id constant bigint := (
    select l.job_id from link l where l.on_id = child_id and l.on_id > 0 and l.child limit 1);
begin
  -- Most calls end here, and so take no lock on history.
  if parent_id is null
    or exists (select from job j where j.id = parent_id)
    or exists (select from dead_job d where d.id = parent_id)
    or exists (
      select from link l
      where l.on_id = parent_id and l.on_id > 0 and _is_letter_link(l.child, l.outcome))
  then
    return parent_id;
  end if;
  return (select d.id from done_job d where d.id = parent_id and d.restore_data <question mark> 'cause' limit 1);
end
$$;

comment on function _linked_parent(bigint) is 'Private: returns the id of the job that has a link to this child, or null.';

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
  own jsonb := '{}'::jsonb;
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
    own := had.own;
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
  -- An own value is stored even if it equals the queue's.
  origin := jsonb_populate_record(origin, (
    select coalesce(jsonb_object_agg(k, null), '{}') from jsonb_object_keys(own) k));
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
    case when not own <question mark> 'retry_max_delay'
      then _max_retry_delay(dead.retry_delay, null, origin) end);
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
      -- The index returns the jobs in id order, which their groups keep.
      _batch_clock(stamp) as clock,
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
  cross join _reenter_job(r.dead, r.entry, r.clock,
    (select q.expires_in from queue q where q.version = r.settings)) j;
  perform _reset_side_rows(ids, options => false);
  delete from step_failure f where f.job_id = any (ids) and f.depth = 0 and not f.is_followed;
  delete from retry_state s where s.job_id = any (ids);
  -- Unlike _record_discarded_jobs, this looks for no side rows, since most dead jobs have some.
  insert into discarded_job (job_id) select distinct unnest(ids)
  on conflict on constraint discarded_job_pkey do update set job_id = excluded.job_id where false;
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
  clock constant timestamptz := _now();
  root bigint := parent_id;
begin
  if exists (select from _stored_job(parent_id, clock) s where s.state <> 'cancelled')
    or _linked_parent(ids[1]) is null
  then
    return false;
  end if;
  update link l
  set outcome = null, error = null
  -- For IS TRUE, see _restore_links.
  where l.on_id = any (ids) and l.on_id > 0 and (l.job_id = parent_id) is true;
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

comment on function _rejoin_absent_parent(bigint[],bigint) is 'Private: makes a parent that is a dead letter, or that on_dead has cancelled, wait for returning children in case it returns too. Returns false for any other parent.';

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
    case when outage.jobs is not null
      then format('%s or more jobs are failing and none has succeeded for %s or more, such as '
        'job %s', outage.jobs, date_trunc('second', outage.duration), outage.example)
      when failing.jobs > 0
      then format('%s or more jobs have failed %s or more times, such as job %s',
        failing.jobs, _failure_threshold(), failing.example)
      else format('%s attempts have failed in %s minutes and none has succeeded, such as job %s',
        recent.retried, minutes, failing.example)
    end,
    format('Fix the cause, then promote the jobs. To count them by error, run: '
      'select * from %I.count_retrying_by_error(%L);',
      current_schema(), jsonb_build_object('queue', q.name))
  from queue q
  left join failing on failing.queue_id = q.id
  left join lateral _outage(q, clock) outage on true
  left join lateral (
    select * from _recent_outcomes(q.id, minutes, clock) where failing.jobs is not null offset 0
  ) recent on true
  where q.current and not _is_paused(q.id, q.paused) and case
    when outage.jobs is not null then true
    -- Behind a backlog, a job can wait for hours for its second attempt. If nothing succeeds, the
    -- failures that workers have reported therefore count too.
    when recent.completed = 0 then recent.retried >= 20 or failing.jobs >= 1
      -- The successes beside a job that has just begun to fail may not have been reported yet.
      and ((select min(e.failed_at) from job_error e where e.job_id = failing.example)
        > (select * from _reported_until(q.name))) is not true
    when recent.completed < 100 then failing.jobs >= 3
    -- A busy queue usually has a few jobs that always fail.
    else failing.jobs >= 20
  end
  order by q.name;
end
$$;

comment on function _retry_findings(bigint[]) is 'Private: returns doctor''s findings about queues whose jobs keep failing.';

create or replace function _group_position(j job)
returns timestamptz
language sql
immutable
return coalesce(j.resume_at, j.run_at);

comment on function _group_position(job) is 'Private: returns the time that orders a job within its group. The id breaks ties.';

create or replace function _time_to_resume(j job, clock timestamptz)
returns timestamptz
language sql
stable
return case when j.run_at > clock and j.run_at < 'infinity' and j.resume_at is not null
  then _own_run_at(j) else _group_position(j) end;

comment on function _time_to_resume(job,timestamp with time zone) is 'Private: returns the resume_at of a job that is being suspended, held or parked on a prerequisite. The caller sets its run_at to infinity.';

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
  -- The second of Unix time in which this session found all deferred dependents locked.
  tried_setting text;
  this_second text;
  allowed integer;
begin
  perform from passed_over p
  where p.queue_id = _unpark_for_claim.queue_id and p.job_id is not null limit 1;
  if not found or current_setting('transaction_isolation') <> 'read committed' then
    return false;
  end if;
  tried_setting := _setting_name('unpark_tried') || '_' || queue_id::text;
  this_second := floor(date_part('epoch', _now()))::bigint::text;
  perform _open_claim_budget();
  allowed := (_budget_left('dependents')).n;
  if allowed = 0 or current_setting(tried_setting, true) = this_second then
    return false;
  end if;
  if _unpark_deferred_dependents(queue_id, _unpark_batch()) > 0
    and (_budget_left('dependents')).n = allowed
  then
    -- All the jobs are locked, so wait for the next second. An attempt notifies idle consumers,
    -- whose claims would otherwise repeat it without a pause.
    perform set_config(tried_setting, this_second, false);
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
      from unnest(keys collate "C", sizes) with ordinality g (key, size, rank)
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
    select * from unnest(keys collate "C", sizes) with ordinality u (key, size, rank)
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
  select count(pgq_sql.enqueue('emails', group_key => 'acme')) from generate_series(1, 3);
  select pgq_sql.pause_group('emails', 'acme');
  select group_key, jobs, reason from pgq_sql.largest_groups('emails');
  -- acme | 3 | group paused
$comment$;

create or replace function _apply_retry_for(target queue, r job_request)
returns job_request
language plpgsql
stable
set search_path from current
as $$
declare
  seconds constant double precision := date_part('epoch', (r.options ->> 'retry_for')::interval);
  -- The retry_max_delay, in seconds, that _retry_settings would choose without other settings.
  longest constant double precision := least(seconds / 8, 3600);
  chosen record;
begin
  -- The search takes longer than the rest of an enqueue. It is needed only to fit other settings,
  -- to warn of a shorter expires_in, and for delays that must be rounded.
  if num_nonnulls(r.max_attempts, r.retry_backoff, r.retry_factor, r.retry_delay,
      r.retry_max_delay, r.retry_jitter) > 0
    or date_part('epoch', coalesce(r.expires_in, target.expires_in)) < seconds
    -- Below 80 seconds, the first delay is shorter than a second.
    or seconds < 80 or seconds <> ceil(seconds)
  then
    chosen := _retry_settings(r.options, coalesce(r.expires_in, target.expires_in), r.max_attempts,
      r.retry_backoff, r.retry_factor, r.retry_delay, r.retry_max_delay, r.retry_jitter);
    r.max_attempts := chosen.max_attempts;
    r.retry_backoff := chosen.retry_backoff;
    r.retry_factor := chosen.retry_factor;
    r.retry_delay := chosen.retry_delay;
    r.retry_max_delay := chosen.retry_max_delay;
    r.retry_jitter := chosen.retry_jitter;
  else
    r.max_attempts := _retry_formula(seconds, longest);
    r.retry_backoff := 'exponential';
    r.retry_factor := '2';
    r.retry_delay := '1 second';
    r.retry_max_delay := make_interval(secs => longest);
    r.retry_jitter := '[0.8,1.2]';
  end if;
  return r;
end
$$;

comment on function _apply_retry_for(queue,job_request) is 'Private: returns a request with the retry settings that its option retry_for chooses. The option has passed _apply_job_options.';

create or replace function _masked_error(error text, by_address boolean, by_status boolean)
returns text
language plpgsql
immutable
set search_path from current
as $$
declare
  -- A UUID, a hexadecimal word, a word with two runs of digits, or a number.
  id constant text := '[[:xdigit:]]{8}(<question mark>:-[[:xdigit:]]{4}){4}[[:xdigit:]]{8}|0x[[:xdigit:]]+'
    '|[[:<:]](<question mark>:[[:xdigit:]]{7,}|[a-f]*[0-9][a-f0-9]*)[[:>:]]'
    '|[[:alnum:]]*[0-9][[:alpha:]]+[0-9][[:alnum:]]*|[0-9]+(<question mark>:[.,][0-9]+)*';
  -- The text before a status code. A number before a plural, as in "returned 500 rows", is a count.
  -- The match includes such a count, because a lookahead would double the cost of this function.
  label constant text := '(<question mark>:[[:<:]](http|smtp)[a-z]*(<question mark>:/[0-9.]+)<question mark>|status|[[:<:]]code["''=]'
    '|(status|error|exit|response|return)[ _]<question mark>code|[[:<:]]error(<question mark>: occurred)<question mark>[ =(]'
    '|(api|client|response|server|status)(error|exception)'
    '|[[:<:]](returned|responded|replied|(failed|responded) with) '
    '(<question mark>:[0-9]+ [a-z]{3,}s[[:>:]])<question mark>)'
    '[ :=#("''[]*';
  message text collate "C" := _error_message(error);
  folded constant text collate "C" := lower(message);
begin
  if by_address and strpos(message, '@') > 0 then
    message := regexp_replace(message,
      '(<question mark>:[[:alpha:]]+'')<question mark>[^][:space:]<>(){},;:="''/@[]+@(<question mark>:(<question mark>:[^[:space:][:punct:]]|-)+[.])+'
        '[[:alpha:]]{2,}', chr(1), 'g');
  end if;
  -- A random id can lack digits, so only the text before it shows that it is one. Each test
  -- spares most messages a replacement that costs much more.
  if strpos(message, 'req_') > 0 then
    message := regexp_replace(message, '[[:<:]]req_[[:alnum:]]{10,}', 'req_#', 'g');
  end if;
  if folded like any ('{%request%id%,%trace%id%,%correlation%id%,%host%id%,%x-%id%}') then
    message := regexp_replace(message,
      '((request|trace|correlation|host|[[:<:]]x-[a-z-]+)[ _-]<question mark>id[ :=("'']+)'
        '[[:alnum:]+/=_:-]{9,}[[:alnum:]+/=_-]',
      E'\\1#', 'gi');
  end if;
  -- After a weaker sign of an id, a word stays if it has the form of a name, such as UserProfile2.
  if (strpos(folded, '_') > 0 or folded like any ('{%request %,%id%}'))
    and message ~ '(_|[Rr]equest |[Ii][Dd][ :=]+)[[:alnum:]]{12}'
  then
    message := regexp_replace(message,
      '([a-z]_|[[:<:]](<question mark>:[Rr]equest |[Ii][Dd][ :=]+))'
        '(<question mark>!(<question mark>:[A-Z]+|[A-Z]{0,5}[a-z]{2,}(<question mark>:[A-Z][a-z]{2,}|Id)*)[0-9]*(_|[[:>:]]))'
        '[[:alnum:]]{12,}',
      E'\\1#', 'g');
  end if;
  -- A message has no newline, so that can mark the place of a code, and afterwards of <1 id>.
  if by_status then
    message := regexp_replace(message, label, E'\\&' || chr(10), 'gi');
  end if;
  if strpos(message, chr(10)) > 0 then
    message := regexp_replace(message,
      E'(\\n[0-9]{1,3}[[:>:]])|(\\n)[0-9]+(<question mark>:[.,][0-9]+)+|' || id, E'\\1\\2#', 'g');
    message := regexp_replace(message, E'\\n([0-9]+)#|(\\n)#|\\n', E'\\1\\2', 'g');
  else
    message := regexp_replace(message, id, '#', 'g');
  end if;
  message := nullif(replace(rtrim(left(message, 200), E' \t\r'), chr(10), '<1 id>'), '');
  return case when by_address then replace(message, chr(1), '<1 address>') else message end;
end
$$;

comment on function _masked_error(text,boolean,boolean) is 'Private: returns the message of an error, with # in place of ids and numbers.';

create or replace function _error_group(error text)
returns text
language sql
immutable
return _masked_error(error, by_address => true, by_status => true);

comment on function _error_group(text) is 'Private: returns the pattern by which errors are counted.';

create or replace function _letter_settings(
  letter jsonb,
  origin queue,
  out applied jsonb,
  out own jsonb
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
  saved constant jsonb := letter -> 'restore_data';
  inherited jsonb;
begin
  applied := _job_settings(origin, '{"keep_done": null, "expires_in": null}' || saved);
  if not saved <question mark> 'own' then
    select _job_settings(v.whole, jsonb_build_object('retry_delay', applied -> 'retry_delay'))
      || jsonb_build_object('retry_delay', (v.whole).retry_delay)
    into inherited
    from (select q as whole from queue q where q.id = origin.id offset 0) v
    order by case when (v.whole).created_at <= (saved ->> 'enqueued_at')::timestamptz
      then (v.whole).created_at end desc nulls last, (v.whole).created_at
    limit 1;
  end if;
  -- `applied` raises a retry_max_delay that is below the retry_delay.
  select coalesce(jsonb_object_agg(e.key, case when e.key = 'retry_max_delay'
    then coalesce(saved -> e.key, e.value) else e.value end), '{}')
  into own
  from jsonb_each(applied) e
  where case e.key when 'keep_done' then letter -> 'options' <question mark> e.key
    else coalesce(saved -> 'own' <question mark> e.key, e.value not in ('null', inherited -> e.key)) end;
end
$$;

comment on function _letter_settings(jsonb,queue) is 'Private: returns the _job_settings of the job in a dead letter, and those of them that are its own. `origin` is any version of the job''s queue.';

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
    if coalesce(target.max_running, target.rate_limit) is not null
      or exists (select from _queue_limits(target.id))
    then
      -- Limits delay jobs but not schedule ticks, which a claim enqueues even at a limit.
      due := least(greatest(due, _limited_until(target)), _next_due(target));
    end if;
    delay_ms := ceil(1000 * (extract(epoch from due) - extract(epoch from _now())));
    if due = 'infinity' then
      -- A named limit is paused without end. As in a paused queue, the consumer is idle.
      run_at := null;
    elsif run_at <= _now() then
      outcome := 'blocked';
      run_at := case when delay_ms > 0 then due end;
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

create or replace function _reconfigured_letter(letter jsonb)
returns jsonb
language plpgsql
stable
set search_path from current
as $$
declare
  origin queue;
  saved record;
  wanted jsonb;
begin
  if jsonb_typeof(letter -> 'restore_data') is distinct from 'object' then
    return null;
  end if;
  origin := _find_queue(letter ->> 'queue');
  saved := _letter_settings(letter, origin);
  wanted := _job_settings(origin, saved.own);
  return case when wanted <> saved.applied then jsonb_set(letter, '{restore_data}',
    jsonb_strip_nulls(letter -> 'restore_data' || wanted || saved.own || jsonb_build_object(
      'own', array(select jsonb_object_keys(saved.own - 'keep_done'))))) end;
exception when data_exception or sqlstate 'JQ001' then
  return null;
end
$$;

comment on function _reconfigured_letter(jsonb) is 'Private: returns the payload of a dead letter after its job has got the current settings of its queue. Returns null if nothing changes, or if the job cannot be replayed.';

create or replace function _reinsert_parents(parents job[])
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
  ids constant bigint[] := array(select p.id from unnest(parents) p);
  parent job;
  items loose_end[] := array[]::loose_end[];
begin
  foreach parent in array parents loop
    items := items
      || _cleanup_item(parent.id, parent.lane_id, null, parent.group_key, parent.awaited);
    parent.resume_at := _group_position(parent);
    parent.run_at := _register_producer(parent.lane_id);
    parent.turn := _turn_unparked();
    parent.linked := true;
    parent.children := null;
    parent.awaited := null;
    parent.lease_until := null;
    parent.worker := null;
    insert into job overriding system value values (parent.*);
    insert into job_wait (job_id, name, abandoned)
    select parent.id, w.name, true from _open_waits(parent.id) w
    on conflict on constraint job_wait_pkey do update set abandoned = true;
  end loop;
  perform _unpark_group_jobs(items);
  perform _notify_job_queues(ids);
  perform _park_dependents(ids);
end
$$;

comment on function _reinsert_parents(job[]) is 'Private: inserts running jobs that the caller has deleted, so that they run again after their children.';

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
    format('%s or more jobs wait for a slot, the first for %s; most are in group "%s"%s',
      g.jobs, date_trunc('second', g.duration), left(g.key, 200),
      coalesce(a.cause, ', whose group_limit is ' || nullif(l.slots, unlimited()))
    ) collate "default",
    case when exists (select from _outage(q, clock))
      then 'The jobs that hold the slots are failing. Fix the cause, and the others will follow.'
      else coalesce(a.hint, 'Check the job that holds the group''s slot. Raise the group''s limit '
        'with set_group_limits, or pause the group with pause_group and then cancel its jobs.')
    end || ' ' || _listing_hint(jsonb_build_object('queue', q.name, 'group_key', g.key))
  from queue q, _group_stall(q, clock) g, _group_limits(q, g.key, clock) l
  -- The condition on g keeps the planner from computing the advice for every queue.
  cross join lateral (select * from _backlog_advice(q.id, clock) where g.jobs > 0 offset 0) a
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
  select _job_backoff(attempts, held.retry_backoff, held.retry_factor, held.retry_delay,
    held.retry_max_delay, held.retry_jitter, q)
  into delay
  from queue q where q.version = held.settings;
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

create or replace function get_step_failures(job_id bigint)
returns table (
  name text,
  outcome text,
  attempts integer,
  max_attempts integer,
  followed boolean,
  exception text,
  message text,
  data jsonb,
  failed_at timestamptz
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
  clock constant timestamptz := _now();
begin
  perform _check_not_null('job_id', get_step_failures.job_id);
  return query
  select f.name collate "default",
    case when f.is_final then 'failed'
      when exists (
        select from job_step s
        where s.job_id = f.job_id and s.depth = f.depth and not s.is_signal and s.name = f.name
        offset 0) then 'saved'
      else 'retrying' end,
    f.attempts, f.max_attempts, f.is_followed, f.exception, f.message, f.data, f.failed_at
  from step_failure f
  where f.job_id = get_step_failures.job_id
    and exists (select from _stored_job(get_step_failures.job_id, clock))
  order by f.failed_at, f.name;
end
$$;

comment on function get_step_failures(bigint) is $comment$
Returns the steps of a job for which `fail_step` has recorded a failure, oldest failure first.

`outcome` is `retrying`, `failed`, or `saved` if a later attempt has succeeded. `followed` says that
a step or wait began after the step had failed for good, so that a redrive keeps the failure. The
last four columns describe the last failed attempt.

Arguments:
  job_id: A live, dead or done job. A dead letter also has the failures of the job that died.

Errors: 22023.

Example:
  select pgq_sql.fail_step(job_id => 1, token => 1, name => 'ship', max_attempts => 3);
  select name, outcome, attempts from pgq_sql.get_step_failures(job_id => 1);
  -- ship | retrying | 1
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
      ('outage', (select o.duration from _outage(q, clock) o)),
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
* `outage`: `jobs keep failing`, in an outage. A lower bound of the time without a success.
* `running`: `long-running job`. The longest time for which such a job has run.
* `schedule`: `schedule skips ticks`. The longest time since such a schedule enqueued a job.
* `unknown_task`: `unknown task`. The time since the oldest such job was enqueued.

Example:
  select duration from pgq_sql.stall_metrics() where queue = 'emails' and kind = 'group';
  -- 00:00:00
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
      from _due_in_lane(l.id, m.head, m.head_id, clock) j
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

comment on function _advance_heads(bigint) is 'Private: advances the head of each lane of a queue in which claims have progressed. It returns whether a head is behind, that is, still within a run of jobs past their expires_at.';

create or replace function _advance_sweep_cursor(
  visited bigint[],
  ends_pass boolean,
  earlier_work_left boolean,
  first_at_limit bigint
)
returns boolean
language plpgsql
volatile
set search_path from current
as $$
declare
  before_all_queues constant bigint := 0::bigint;
  last_visited constant bigint := visited[cardinality(visited)];
begin
  if first_at_limit is not null then
    -- This queue comes last next time, so that it cannot use up the budget of every call.
    perform setval('sweep_cursor', -first_at_limit);
    return true;
  elsif ends_pass then
    perform setval('sweep_cursor', before_all_queues);
    return earlier_work_left;
  else
    perform setval(
      'sweep_cursor', case when earlier_work_left then -last_visited else last_visited end);
    return true;
  end if;
end
$$;

comment on function _advance_sweep_cursor(bigint[],boolean,boolean,bigint) is 'Private: records where the next sweep starts, and returns whether any queue may still have work.';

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
    perform _notify_of_tick(edited);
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

create or replace function _count_within_bytes(queue_id bigint, n integer, max_bytes bigint)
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
begin
  -- The first job is claimed whatever its size.
  if n = 1 then
    return n;
  end if;
  return coalesce((
    select x.jobs
    from (
      select row_number() over w as jobs, sum(ready.bytes) over w as bytes
      from _lane_heads(queue_id, clock) l
      cross join lateral (
        select j.bytes from _due_in_lane(l.id, l.head, l.head_id, clock) j
        where j.ready and j.turn is null
        limit n
      ) ready
      where not exists (
        select from lane g
        where g.id between _first_lane(queue_id) and _last_lane(queue_id) and g.ordered)
      window w as (rows unbounded preceding)
      limit n
    ) x
    where x.bytes > max_bytes
    limit 1)::integer, n);
end
$$;

comment on function _count_within_bytes(bigint,integer,bigint) is 'Private: returns how many of a queue''s next n jobs it takes to exceed max_bytes, or n. A queue with groups returns n, because _trim_to_bytes limits it.';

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

  with inserted as (
    insert into job (
      lane_id, run_at, enqueued_at, settings, turn, expires_at, expires_in, keep_done, group_key,
      max_attempts, visibility_timeout, retry_backoff, retry_factor, retry_delay, retry_max_delay,
      retry_jitter, redrives, headers, payload
    )
    select _lane_id(target.id, coalesce(u.priority, 0)),
      _run_time(u.clock, u.delay, u.run_at), u.clock,
      target.version, case when u.group_key is not null then _turn_queued() end,
      _run_time(u.clock, u.delay, u.run_at) + coalesce(expires_in, target.expires_in),
      expires_in, target.keep_done, u.group_key, shared.max_attempts, visibility_timeout,
      shared.retry_backoff, shared.retry_factor, retry_delay, retry_max_delay, shared.retry_jitter,
      side_rows_flag, u.headers, u.payload
    from (
      select unnest(payloads), unnest(headers), unnest(priorities), unnest(group_keys),
        unnest(delays), unnest(run_ats), _batch_clock(clock)
    ) u (payload, headers, priority, group_key, delay, run_at, clock)
    where _is_valid_job(
      u.payload, u.headers, u.priority, u.delay, u.run_at, target.max_payload, clock)
    returning id, run_at
  )
  select array_agg(i.id), min(i.run_at) into ids, first_due from inserted i;
  if cardinality(ids) is distinct from cardinality(payloads) then
    perform _check_jobs(target, payloads, headers, priorities, delays, run_ats);
  end if;
  if _is_due_soon(first_due, _now()) and not _no_idle_consumer(target.id) then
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

create or replace function _is_superseded(job_id bigint)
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
  -- A lookup in history reads every partition, so this omits those that it can.
  return exists (
    with recursive lineage (id) as (
      select job_id
      union
      -- A cascade repeats this walk for each job, so it avoids the calls of _linked_parent.
      select l.job_id
      from lineage a, lateral (
        select x.job_id from link x where x.on_id = a.id and x.on_id > 0 and x.child limit 1
      ) l
    )
    select
    from lineage a, lateral (
      select x.restore_data from done_job x
      where x.id = a.id and not exists (select from job j where j.id = a.id)
      limit 1
    ) d
    where d.restore_data <question mark> 'resubmitted'
  ) and exists (select from done_job d where d.id = job_id);
end
$$;

comment on function _is_superseded(bigint) is 'Private: returns whether a job is cancelled, and a new job has taken its external id or that of an ancestor. Such a job cannot return, because the new tree does its work. Neither can a job that _cancel_superseded has cancelled for its successor.';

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
    -- The job is due at the end of the quiet period or at that deadline, whichever is earlier.
    due := least(
      clock + _fixed_interval(r.dedup_for), kept.enqueued_at + _fixed_interval(r.dedup_max_wait));
    if (due > clock) is not true then
      -- After the deadline, further calls must not keep moving a due job to the end of a backlog.
      due := least(clock, case when same_lane then old_due end);
    end if;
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
      select from _due_in_lane(l.id, m.tail, m.tail_id, to_timestamp(clock))))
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

create or replace function _record_crashes(job_ids bigint[])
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
  perform _sweep_crash_counts(1000 + cardinality(job_ids));

  insert into crash_count (job_id, token, crashed_at, attempt, crashes)
  select j.id, j.token, _now(), j.attempt, 1 + coalesce((
    select c.crashes from crash_count c
    where c.job_id = j.id and exists (
      select from job x where x.id = c.job_id and _crash_count_applies(x, c.token, c.attempt)
      offset 0)), 0)
  from job j
  where j.id = any (job_ids)
  -- An import can bring a job back with an earlier token.
  on conflict do nothing;
end
$$;

comment on function _record_crashes(bigint[]) is 'Private: counts the current attempts of these jobs as crashes.';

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
    select j.id, j.token, j.group_key, s.max_held, s.since,
      j.group_key is not null
        and not (select * from _is_tenant(_queue_of(j.lane_id), j.group_key)) as in_sequence
    from job j
    left join lateral (
      select * from suspect i where i.job_id = j.id and i.attempt = j.attempt offset 0
    ) s on true
    where j.id = any (job_ids)
    order by case when j.group_key is null then j.lane_id end desc,
      _group_position(j), j.id
  loop
    -- The later jobs of a sequence are released with its suspect, which preserves their order.
    in_group := case when claimed.in_sequence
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
  failure_setting constant text := _setting_name('failed_' || queue_id::text);
  failed_at constant timestamptz :=
    to_timestamp(nullif(current_setting(failure_setting, true), '')::double precision);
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
    or failed_at between clock - interval '1 second' and clock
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
    perform set_config(failure_setting, extract(epoch from clock)::text, false);
    raise warning 'queue maintenance failed: %', failure
      using errcode = 'JQ004', hint = 'Call sweep() to see the whole error.';
  end if;
  return case
    when is_sweep_locked then 'sweep locked' when unfinished then 'unfinished' else 'finished' end;
end
$$;

comment on function _run_maintenance_steps(bigint,boolean,boolean) is 'Private: advances a queue''s heads, sweeps the queue and fires its schedules for a claim.';

create or replace function _select_queues_to_sweep(
  n integer,
  out ids bigint[],
  out ends_pass boolean,
  out earlier_work_left boolean
)
language plpgsql
stable
set search_path from current
set jit = off
as $$
declare
  max_queues constant integer :=
    greatest(n, case when _budget_is_per_queue(n) then 10000 else 100 end);
  start record;
  covers_all boolean;
begin
  select abs(c.last_value) as after_id, c.last_value < 0 as work_left into start
  from sweep_cursor c;
  -- One more id shows whether the call leaves out a queue.
  ids := _next_queues(start.after_id, max_queues + 1::bigint);
  covers_all := cardinality(ids) <= max_queues;
  ids := ids[1:max_queues];
  -- _next_queues returns to the lowest id only after it has passed the highest.
  ends_pass := covers_all or ids[max_queues] <= start.after_id;
  -- A call that visits every queue finds the remaining work itself.
  earlier_work_left := start.work_left and not covers_all;
end
$$;

comment on function _select_queues_to_sweep(integer) is 'Private: returns the ids of the queues that sweep(n) visits, in order.';

create or replace function _warn_of_repeated_work(ids bigint[])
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
  findings constant text[] := array(
    select format('job %s waited for job %s', superseded.id, returning_job.id)
    from unnest(ids) returning_job (id)
    cross join lateral (
      with recursive waiting (id) as (
        select l.job_id from link l where l.on_id = returning_job.id and l.on_id > 0
        union
        select l.job_id
        from waiting w,
          lateral (select x.job_id from link x where x.on_id = w.id and x.on_id > 0 offset 0) l
      )
      select w.id
      from (select x.id from waiting x limit 100) w,
        lateral (
          select x.restore_data from done_job x
          where x.id = w.id and not exists (select from job j where j.id = w.id)
          offset 0
        ) d
      where d.restore_data <question mark>& '{resubmitted,cause}'
      limit 1
    ) superseded
    limit 10);
begin
  if findings <> '{}' then
    raise warning 'a waiting job was cancelled and enqueued again, so work may be done twice'
      using errcode = '01JQ1',
        detail = array_to_string(findings, ', '),
        hint = 'Look up the new job by its external id, and check what it has waited for.';
  end if;
end
$$;

comment on function _warn_of_repeated_work(bigint[]) is 'Private: warns if a superseded job has waited, directly or through other jobs, for one of the jobs that return to their queues.';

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
    '_admit_candidates(bigint,text[],tid[],integer,timestamp with time zone,timestamp with time zone)',
    '_advice_lock_key(text,bigint)',
    '_advice_observations()',
    '_advice_session_state()',
    '_advice_state()',
    '_append_limit_usage(text,bigint,bigint,limit_place,timestamp with time zone)',
    '_apply_definition(declared_schedule,schedule_definition)',
    '_await_predecessor(bigint,bigint)',
    '_backlog_advice(bigint,timestamp with time zone)',
    '_batch_clock(timestamp with time zone)',
    '_begin_claim(text,text,integer,interval,bigint,bigint)',
    '_begin_move()',
    '_caller_has(text)',
    '_cancel_if_queued(bigint)',
    '_cancel_older_holder(done_job)',
    '_cancel_superseded(bigint[],text[])',
    '_cancelled_for(bigint[])',
    '_cancelled_with(bigint[])',
    '_cause_has_returned(bigint)',
    '_cause_kept_until(bigint)',
    '_charge_limits(bigint,text[],bigint[],bigint,timestamp with time zone)',
    '_check_costs(bigint,jsonb[],boolean)',
    '_check_limit_record(jsonb)',
    '_check_period(text,interval)',
    '_check_restored_job(bigint)',
    '_check_schedule_owner(schedule_declaration,jsonb)',
    '_check_schedule_record(jsonb)',
    '_check_stranded_work(queue)',
    '_checked_definition(jsonb)',
    '_checked_schedule(schedule,jsonb)',
    '_child_obstacle(bigint)',
    '_choose_candidates(queue,integer,bigint,boolean,boolean,integer,bigint,boolean)',
    '_choose_within_limits(queue,text[],integer,bigint,boolean,boolean,integer,bigint,boolean)',
    '_claim_must_maintain(bigint,boolean)',
    '_claim_one_queue(text,text,integer,interval,bigint,boolean,bigint,boolean)',
    '_claim_under_limits(text,text,integer,interval,bigint,boolean,boolean,boolean,bigint)',
    '_confirm_pruning(schedule_declaration,boolean,timestamp with time zone)',
    '_cost_of_ending()',
    '_cost_of_review()',
    '_count_and_hold_groups(queue,group_state[],text[],timestamp with time zone,bigint)',
    '_crash_limit(bigint)',
    '_dead_letter_exhausted(bigint[])',
    '_death_findings()',
    '_declaration_items(schedule_declaration,jsonb[],boolean)',
    '_declare_definition(jsonb,text,text[])',
    '_defer_reviews(bigint[])',
    '_delete_dormant_schedules(text[])',
    '_delete_expired_history(regclass,date,integer)',
    '_delete_schedule(text)',
    '_died_of_expiry(bigint)',
    '_drop_queue(queue,boolean)',
    '_due_in_lane(bigint,timestamp with time zone,bigint,timestamp with time zone)',
    '_early_objects()',
    '_end_leases(bigint[],interval[],text[],bigint[],boolean)',
    '_ended_by_lease(text)',
    '_ended_transactions()',
    '_enqueue_request(text,job_request)',
    '_evaluate_dependencies(bigint[],bigint)',
    '_evaluate_next_in_groups(queue,text[],bigint)',
    '_evaluate_next_in_lanes(bigint,integer,bigint)',
    '_expire_dormant_schedules(integer)',
    '_expired_lease_hint()',
    '_explain_named_limits(bigint,bigint,timestamp with time zone)',
    '_exported_schedules(bigint[])',
    '_fail_attempts(bigint[],integer[],bigint[],text[],timestamp with time zone)',
    '_fatal_crash_error(bigint)',
    '_first_parked(bigint,text,bigint,timestamp with time zone)',
    '_follow_up_queues(bigint[],timestamp with time zone)',
    '_forget_counted_starts(bigint,boolean)',
    '_free_tenant_slots(bigint[])',
    '_frequent_attempts()',
    '_group_cursors(bigint)',
    '_group_may_start(queue,text,timestamp with time zone,bigint)',
    '_group_position(job)',
    '_has_evidence_of_claims(queue,timestamp with time zone,timestamp with time zone,timestamp with time zone,text[])',
    '_has_failed(job)',
    '_has_months(interval)',
    '_has_rate(text)',
    '_has_succeeded(bigint)',
    '_has_successor(declared_schedule,timestamp with time zone)',
    '_held_groups(queue,timestamp with time zone)',
    '_history_indexes()',
    '_history_partitions()',
    '_holders_in_group(bigint,text,timestamp with time zone)',
    '_holding_limits(queue,timestamp with time zone)',
    '_idle_capacity(jsonb,text[])',
    '_import_limits()',
    '_import_pause_note()',
    '_import_schedule_records()',
    '_index_history(regclass)',
    '_index_unused_history()',
    '_irregular_history(bigint[],timestamp with time zone,integer)',
    '_is_frequent(schedule,timestamp with time zone)',
    '_is_key_held(bigint,text)',
    '_is_live_declarer(text,timestamp with time zone)',
    '_is_maintained_by_others(bigint)',
    '_is_moving()',
    '_is_of_service(declared_schedule,text,text,text[])',
    '_is_open_to_public()',
    '_is_paused_by_import(schedule)',
    '_is_predecessor_link(boolean,jsonb)',
    '_is_refunded(bigint,bigint)',
    '_is_same_service(text,text[],text,text[])',
    '_is_tenant(bigint,text)',
    '_is_valid_place(limit_place,timestamp with time zone)',
    '_is_worker_label(text)',
    '_job_backoff(integer,text,double precision,interval,interval,numrange,queue)',
    '_job_cost(jsonb,text)',
    '_job_writes()',
    '_jobs_to_import()',
    '_keep_unwanted()',
    '_keep_without_cause(bigint)',
    '_known_options()',
    '_lane_heads(bigint,timestamp with time zone)',
    '_last_attempt_error(bigint)',
    '_last_excess_start(timestamp with time zone[],bigint[],bigint)',
    '_last_failed_run(job,timestamp with time zone)',
    '_last_sweep_at()',
    '_latest_failures(bigint,integer)',
    '_lease_in_rounds(text,text,integer,interval,bigint,boolean,boolean,boolean,bigint,text[])',
    '_limit_findings()',
    '_limit_state(text,timestamp with time zone)',
    '_limit_waits(bigint,text[],bigint,timestamp with time zone,timestamp with time zone)',
    '_limits_of_queues(bigint[])',
    '_link_dependencies(bigint[],bigint[])',
    '_link_predecessor(bigint,bigint,job_request)',
    '_lock_and_cancel_batch(jsonb,bigint[],boolean,boolean)',
    '_lock_named_predecessor(bigint,bigint)',
    '_lock_recoverable_jobs(bigint,mark,integer,integer,integer,timestamp with time zone)',
    '_lost_race(queue)',
    '_maintain_if_due(bigint)',
    '_maintenance_is_pausing(bigint)',
    '_mark_evaluated(bigint,bigint)',
    '_masked_error(text,boolean,boolean)',
    '_max_cost()',
    '_max_maintenance_pause()',
    '_max_refunded_stops()',
    '_mean_failed_seconds(task_minute)',
    '_member_jobs(bigint[])',
    '_merge_candidates(bigint[],tid[])',
    '_missing_schedules(timestamp with time zone)',
    '_move_legacy_history()',
    '_move_recovery_cursor(bigint,timestamp with time zone,bigint)',
    '_named_limit_lock_key(text)',
    '_new_write_limit()',
    '_next_in_tenants(queue,text[],integer[],timestamp with time zone,timestamp with time zone,integer)',
    '_next_side_row_check(bigint,timestamp with time zone,timestamp with time zone)',
    '_notify_findings()',
    '_notify_of_tick(schedule)',
    '_notify_waiters()',
    '_open_write_budget()',
    '_outage(queue,timestamp with time zone)',
    '_own_place(bigint,text[],timestamp with time zone)',
    '_park_backlogs(bigint[],integer)',
    '_park_blocked_groups(queue,integer,bigint,boolean)',
    '_parked_groups(queue,integer,timestamp with time zone)',
    '_pass_to_predecessor(loose_end,bigint,boolean)',
    '_pass_wait_deadline(bigint,text)',
    '_pause_sweeps(bigint,interval)',
    '_place_timeout()',
    '_places_ahead(limit_place[],bigint,interval,bigint,integer,timestamp with time zone,timestamp with time zone)',
    '_polling_lock_key(timestamp with time zone)',
    '_polling_period_end(timestamp with time zone)',
    '_postpone(bigint[],bigint[],text[])',
    '_postponed_side_rows(bigint[])',
    '_predecessor_mark()',
    '_predecessor_of(bigint,bigint,text)',
    '_preview_dependents(bigint[])',
    '_prune_parked_ranks(bigint,text,bigint)',
    '_prune_unlisted(text)',
    '_put_list_in_force(schedule_declaration,text[],boolean,boolean,timestamp with time zone)',
    '_queue_limits(bigint)',
    '_queues_of_limits(text[])',
    '_queues_of_service(declared_schedule)',
    '_queues_to_export(text[])',
    '_rank_lock_key(timestamp with time zone,integer)',
    '_rate_limited_until(queue,throttle)',
    '_ready_jobs_go_first(bigint)',
    '_recent_death_findings()',
    '_recent_history(bigint[],timestamp with time zone,integer)',
    '_recent_starts(timestamp with time zone[],bigint[],interval,timestamp with time zone)',
    '_record_declarer(schedule_report,timestamp with time zone)',
    '_record_discarded_jobs(bigint[])',
    '_record_parked_ranks(bigint[])',
    '_recover_leases(bigint[],bigint[],text[],bigint[])',
    '_recovery_cursor_id(bigint)',
    '_relation_classes()',
    '_release_advice_lock()',
    '_release_ticks(text)',
    '_reported_until(text)',
    '_requeue_late_jobs(bigint,bigint[])',
    '_require_limits(text[])',
    '_reserve_writes(integer)',
    '_resolve_schedule(text)',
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
    '_schedule_conflicts(timestamp with time zone)',
    '_schedule_declarers(text,timestamp with time zone)',
    '_schedule_state_columns()',
    '_search_history_index(jsonb,integer)',
    '_search_jobs(jsonb,bigint,integer,bigint,integer)',
    '_set_advice_state(jsonb)',
    '_set_declarer(declared_schedule,text,text[],text)',
    '_set_write_limit(bigint)',
    '_settle_crashes(bigint[],bigint[],text[],interval[])',
    '_settle_failures(bigint[],bigint[],text[],interval[],boolean)',
    '_slowly_failing_jobs(timestamp with time zone)',
    '_starts_with_blocked_groups(queue)',
    '_starts_with_expired_job(bigint,timestamp with time zone)',
    '_store_definition(jsonb,text,text[],timestamp with time zone)',
    '_store_schedule(schedule,jsonb,timestamp with time zone)',
    '_sweep_discarded_jobs(integer)',
    '_sweep_pause_end(bigint)',
    '_sweep_side_table(regclass,integer,interval,text[],name)',
    '_sweep_stopped_attempts(integer)',
    '_trim_unswept_history(timestamp with time zone)',
    '_try_advice_lock(bigint)',
    '_try_history_lock()',
    '_unclaim(bigint[],bigint[])',
    '_undo_crash(crash_count)',
    '_unreported_declarers(declared_schedule)',
    '_until_cause_ends()',
    '_use_existing_child(bigint,bigint,bigint)',
    '_waiting_in_group(bigint,text,integer,timestamp with time zone,timestamp with time zone)',
    '_waits_for_job(bigint,bigint)',
    '_warn_of_missing_limits(bigint[])',
    '_warn_of_suspended_jobs(bigint[])',
    '_window_has_ended(bigint,text)',
    '_with_letter_queues(bigint[])',
    '_with_parent_mark()',
    '_with_postponed_side_rows(bigint[])',
    '_without_ids(bigint[],bigint[])',
    '_without_key(jsonb,text)',
    '_write_limit_for(integer,bigint)',
    '_writes_left()',
    '_writes_until(bigint)',
    '_yield_slot_to_children(bigint)',
    'alter_group_limits(text,text,integer,integer,interval,text[])',
    'apply_task_options(bigint[],bigint[],jsonb)',
    'backlog_limits()',
    'begin_action(text)',
    'count_children(bigint[])',
    'create_limit(text,bigint,interval)',
    'drop_limit(text)',
    'end_action(text,text)',
    'get_queue_limits(text[])',
    'list_limits()',
    'pause_limit(text,interval)',
    'pause_limits(text[],interval)',
    'preview_cancel(bigint[])',
    'purge_history(text,integer)',
    'report_outage(bigint[],bigint[])',
    'report_schedules(text,text[],jsonb[],text,boolean,boolean,interval)',
    'set_limit(text,bigint,interval)',
    'wait_advice()']);
  return query select 'relation', unnest(array[
    'declared_schedule',
    'discarded_job',
    'dormant_schedules',
    'imported_job',
    'limit_pause',
    'limit_place',
    'limit_usage',
    'named_limit',
    'named_limits',
    'operator_action',
    'parked_rank',
    'schedule_definition',
    'schedule_report',
    'stopped_attempt',
    'task_options_from']);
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
      where i.job_id = j.id and exists (
        select from job x where x.id = i.job_id and _crash_count_applies(x, i.token, i.attempt)
        offset 0)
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

comment on function _record_stopped_attempts(bigint[]) is 'Private: records that the leases of these jobs have expired in a stop or an outage, and passes the count of crashes and the state as a suspect on to the next attempts.';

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
      perform _requeue_late_jobs(lane.id, late);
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
declare
  clock constant timestamptz := _now();
begin
  perform _check_not_null('job_id', get_retry_state.job_id);
  return query
  select s.retries, s.failures, s.state
  from retry_state s
  where s.job_id = get_retry_state.job_id
    and exists (select from _stored_job(get_retry_state.job_id, clock));
end
$$;

comment on function get_retry_state(bigint) is $comment$
Returns what `save_retry_state` has stored for a live, dead or done job, or no row.

`failures` is the number of the latest retries that had an error.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select pgq_sql.save_retry_state(job_id => 1, token => 1, retries => 1, error => 'timeout');
  select retries, failures from pgq_sql.get_retry_state(job_id => 1);
  -- 1 | 1
$comment$;

create or replace function _claim_must_maintain(queue_id bigint, defers boolean)
returns boolean
language sql
volatile
return width_bucket(
    _next_maintenance_at(queue_id) - date_part('epoch', _now()), 0, _maintenance_interval(), 1) <> 1
  and not (defers and _sweep_is_done(queue_id, date_part('epoch', _now())));

comment on function _claim_must_maintain(bigint,boolean) is 'Private: returns whether a claim maintains its queue, unless another session does.';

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
      select j.id from _due_in_lane(l.id, m.head, m.head_id, clock) j
      where j.lease_until is null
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
    -- A job that leaves dead_job appears in discarded_job, which resumes the checks.
    (select timestamptz 'infinity' from dead_job d where d.id = _next_side_row_check.job_id),
    -- A done job stays until keep_until, or else appears in discarded_job. A cancelled one can be
    -- restored. A discard misses an external id that a concurrent producer gives the job through
    -- its dedup key, so check at least every 14 days.
    (select least(d.keep_until, clock + interval '14 days') from done_job d
     where d.id = _next_side_row_check.job_id and d.outcome = 'acked' and d.keep_until > clock
     limit 1),
    clock + case when created_at is null then interval '6 hours'
      else greatest(least(4 * (clock - created_at), '24 hours'), '10 minutes') end)
$$;

comment on function _next_side_row_check(bigint,timestamp with time zone,timestamp with time zone) is 'Private: returns one row with the time at which a sweep next checks a side row that lives as long as its job is stored.';

create or replace function _record_discarded_jobs(ids bigint[])
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  insert into discarded_job (job_id)
  select distinct s.job_id from _postponed_side_rows(ids) s
  on conflict (job_id) do update set job_id = excluded.job_id where false;
end
$$;

comment on function _record_discarded_jobs(bigint[]) is 'Private: makes the next sweep check the side rows of jobs that have left dead_job, or have left history early.';

create or replace function _starts_with_expired_job(queue_id bigint, clock timestamptz)
returns boolean
language plpgsql
stable
set search_path from current
as $$
begin
  return exists (
    select
    from _lane_heads(queue_id, clock) l
    cross join lateral (
      select j.expires_at from _due_in_lane(l.id, l.head, l.head_id, clock) j
      where j.lease_until is null
      limit 1
    ) first_job
    where first_job.expires_at <= clock);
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
  ids constant bigint[] := array(
    select d.job_id from discarded_job d order by d.job_id limit n for update skip locked);
  side record;
  locked tid[];
  skipped bigint[] := '{}'::bigint[];
begin
  if cardinality(ids) = 0 then
    return false;
  end if;
  for side in
    select s.side_table, array_agg(s.address) as addresses, array_agg(s.job_id) as job_ids
    from _postponed_side_rows(ids) s
    group by s.side_table
  loop
    execute format('select array(select ctid from %s where ctid = any ($1) for update skip locked)',
      side.side_table)
    into locked using side.addresses;
    execute format('update %s set sweep_at = ''-infinity'' where ctid = any ($1)', side.side_table)
    using locked;
    skipped := skipped || array(
      select u.id from unnest(side.addresses, side.job_ids) u (address, id)
      where u.address not in (select unnest(locked)));
  end loop;
  delete from discarded_job d where d.job_id = any (ids) and d.job_id <> all (skipped);
  return found and cardinality(ids) = n;
end
$$;

comment on function _sweep_discarded_jobs(integer) is 'Private: makes the side rows of up to n jobs in discarded_job due, and returns whether more jobs may be left.';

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
  where q.current and j.reason in ('max attempts exceeded', 'max crashes reached')
    -- Only its error shows that a dead job's lease expired. _expiry_errors and _fatal_crash_error
    -- write these errors.
    and (j.error = _expiry_error() or starts_with(j.error, 'max_crashes reached: '))
    and j.attempt >= _crashes_until_isolated()
  group by q.name
  order by q.name;
end
$$;

comment on function _death_findings() is 'Private: returns doctor''s findings about jobs that died of expired leases.';

create or replace function _job_writes()
returns bigint
language sql
volatile
return pg_stat_get_xact_tuples_updated('job'::regclass)
  + pg_stat_get_xact_tuples_inserted('parked_rank'::regclass)
  + _cost_of_ending() * pg_stat_get_xact_tuples_deleted('job'::regclass);

comment on function _job_writes() is 'Private: returns a counter that increases with each job that this transaction updates or deletes, and with each hint that it writes for one.';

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
  may_proceed boolean;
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
  may_proceed := case when n > 0 then _maintain_if_due(id) end;
  if may_proceed is not null then
    if not may_proceed then
      -- The watermark is within a long run of jobs past expires_at, which this claim would read.
      return;
    end if;
    -- Maintenance may have added jobs, such as the queue's first one with a group.
    must_read_lanes := true;
  end if;

  -- 4. Prepare for groups, dependencies, max_run_time and named limits. A plain queue has none.
  if must_read_lanes then
    write_limit := coalesce(write_limit, _new_write_limit());
    select bool_or(l.ordered), bool_or(_lane_has_side_rows(l)) into has_groups, has_side_rows
    from lane l where l.id between _first_lane(_begin_claim.id) and _last_lane(_begin_claim.id);
    -- One flag of the lane covers jobs that wait for others, max_run_time and named limits.
    if has_side_rows then
      -- Even a call that claims nothing applies on_dead to the first jobs.
      perform _evaluate_next_in_lanes(id, greatest(n, 0), write_limit);
      max_run_time := _queue_run_limit(id);
      has_limits := has_limits or exists (select from _queue_limits(id));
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
    states := front.states;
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
    if round > 2 or several and cardinality(free) + cardinality(candidates) > 1 then
      -- A widened scan or a group with several slots can yield more than n candidates.
      candidates := _merge_candidates(free, candidates);
      ungrouped := free;
      free := '{}';
    end if;
  end if;
  -- 2. For claim_group, replace the candidates with one batch.
  if together and cardinality(candidates) > 0 then
    candidates := _choose_batch(target, candidates, ungrouped, n, tail, clock);
    clock := _now();
  end if;
  -- 3. Keep the first candidates, up to max_bytes. They are locked first, so that the jobs of other
  -- claims do not count.
  if n > 1 and max_bytes is not null then
    if cardinality(free) > 0 then
      candidates := _merge_candidates(free, candidates);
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

comment on function _choose_candidates(queue,integer,bigint,boolean,boolean,integer,bigint,boolean) is 'Private: selects the jobs that one round of _lease_in_rounds should try to lease.';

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
  -- A claim under named limits counts as this many locks. That keeps a call with many such queues
  -- short, since it holds the limits, and its jobs start only when it returns.
  named_limit_weight constant integer := 25;
  target constant queue := _find_queue(queue);
  limits constant text[] := (select * from _queue_limits(target.id));
  clock constant timestamptz := _now();
  state throttle;
begin
  if target.paused then
    return;
  end if;
  perform _require_read_committed('claiming from a queue with groups or limits');
  -- A call that claims from many queues reserves most of its locks for those that can start a job.
  if _locks_left() < reserved_locks and limits is null then
    if (next_run_at(queue) <= _now()) is not true or _limited_until(target) > _now() then
      return;
    end if;
  end if;

  -- 1. Apply the queue's own limits. One claim per queue proceeds at a time, and the state is null
  -- if another holds the limit lock.
  if coalesce(target.max_running, target.rate_limit) is not null then
    perform _spend_locks(1);
    state := _lock_limit_usage(target);
    n := least(
      n,
      target.max_running - cardinality(state.job_ids),
      target.rate_limit - (select coalesce(sum(c), 0)::integer from unnest(state.counted) c));
    if n < 1 or state.queue_id is null then
      return;
    end if;
  end if;

  -- 2. Lock the named limits. A claim never waits for these locks, so it cannot deadlock.
  if limits is not null then
    -- The consumers of an empty queue must not make the claims of other queues fail.
    -- _first_due_at would miss a job whose group has several slots, behind one that is not due.
    if not exists (
      select from _lane_heads(target.id, clock) l
      cross join _due_in_lane(l.id, l.head, l.head_id, clock) j
      where j.lease_until is null)
    then
      return;
    end if;
    perform _spend_locks(named_limit_weight);
    for i in 1..cardinality(limits) loop
      -- test point: named limit lock
      if not pg_try_advisory_xact_lock(_named_limit_lock_key(limits[i])) then
        return;
      end if;
    end loop;
  end if;

  -- 3. Lease the jobs, and count them toward the queue's own limits.
  if state.queue_id is null then
    return query select * from _lease_in_rounds(queue, worker, n, visibility_timeout, max_bytes,
      together, popping, has_side_rows, write_limit, limits);
    return;
  end if;
  return query
  with claimed as materialized (
    select * from _lease_in_rounds(queue, worker, n, visibility_timeout, max_bytes, together,
      popping, has_side_rows, write_limit, limits)
  ), recorded as (
    insert into throttle (queue_id, job_ids, tokens, counted_until, counted, counted_for)
    select target.id, state.job_ids || array_agg(c.job_id), state.tokens || array_agg(c.token),
      state.counted_until || (max(c.observed_at) + target.rate_interval),
      state.counted || count(*)::integer, target.rate_interval
    from claimed c
    having count(*) > 0
  ), superseded as (
    delete from throttle t
    where t.queue_id = target.id and t.seq = state.seq and exists (select from claimed)
  )
  select * from claimed;
end
$$;

comment on function _claim_under_limits(text,text,integer,interval,bigint,boolean,boolean,boolean,bigint) is 'Private: claims as many of n jobs as max_running, rate_limit and the queue''s named limits allow.';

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
      cross join (values (_turn_queued()), (_turn_unparked())) state (turn)
      cross join lateral (
        select * from _waiting_in_group(target.id, g.key, state.turn, tail, clock) w
        where w.run_at <= clock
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
    from _lane_heads(queue_id, clock) lane
    cross join lateral (
      select * from _due_in_lane(lane.id, lane.head, lane.head_id, clock) j where j.ready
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
      select from _holders_in_group(target.id, key, tail) h
      where h.lease_until is not null or h.run_at > clock and target.group_limit = 1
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
      select t.counted_until, t.counted_for from throttle t where t.queue_id = target.id
      order by t.seq desc limit 1
    ) latest
    where target.rate_limit is not null
      and since + coalesce(latest.counted_for, target.rate_interval) < any (latest.counted_until)
  ) or exists (
    select from _queue_limits(target.id) l (names)
    where (_own_place(target.id, l.names, clock)).job_id is not null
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
      select j.id, j.run_at, j.last_error, j.lease_until,
        _failed_runs(j.id, j.attempt, j.last_error) as runs
      from job j
      where j.id = any (array(
        select h.id from _holders_in_group(target.id, g.key collate "C", '-infinity') h limit 10))
    ) s
    -- A job that is not failing comes first, because the group advances in its slot.
    order by 2 desc nulls first, s.run_at
    limit 1
  ) holder
  where holder.failing_since < latest_start;
end
$$;

comment on function _held_groups(queue,timestamp with time zone) is 'Private: returns the groups of a queue whose jobs have waited for 15 minutes while failing jobs held all their slots. job_id is the one that began to fail last.';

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
    -- Only running jobs keep a tenant full. Its other holders were released without a delay, or
    -- date from a time when the group had one slot.
    if slots > 1 and cardinality(holders) >= slots then
      perform _free_tenant_slots(holders);
      holders := _slot_holders(target.id, backlog_key, clock);
    end if;
    excess := '{}';
    if slots = 1 and cardinality(holders) > 1 and locks_left > 0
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
    -- A group that runs at its rate is not held for a moment before each claim. A pause
    -- counts only until its end.
    then (
      select s.held_until is null or s.held_until <= clock and s.held_until = s.paused_until
      from _group_limits(target, g.group_key, clock - interval '1 second') s)
    else true end
$$;

comment on function _parked_groups(queue,integer,timestamp with time zone) is 'Private: returns the groups of a queue in which jobs wait for a slot. since is when the first of these jobs was due.';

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
  roots bigint[] := '{}'::bigint[];
  descendants bigint[];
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
    -- In a dry run, the parent is still cancelled. A release before 0014 also deleted its links.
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
      roots := roots || case when (ended.parent_id = any (restored)) is not true
        then array[ended.id] end;
      restored := array_append(restored, ended.id);
    end if;
    return next;
  end loop;

  if dry_run then
    descendants := array(
      with recursive down (id) as (
        select unnest(restored)
        union
        select c.id
        from down p, unnest(_cancelled_with(array[p.id])) c (id)
        where c.id <> all (ids) and _child_obstacle(c.id) is null
      )
      select w.id from down w where w.id <> all (ids) limit _unpark_batch());
    return query
    select unnest(descendants), 'dependent restored'
    union
    select p.job_id, 'dependent restored'
    from _preview_dependents(restored || descendants) p
    where p.outcome = 'restored' and p.job_id <> all (ids);
  else
    return query
    select r.job_id, 'dependent restored'
    from _review_dependents(restored) r
    where r.outcome = 'restored' and r.job_id <> all (ids);
    perform _warn_of_suspended_jobs(roots);
  end if;
end
$$;

comment on function _restore_batch(jsonb,bigint[],boolean) is 'Private: restores those of the given cancelled jobs that still match a filter, and then the jobs that were cancelled with or because of them.';

create or replace function _restore_dependents(ids bigint[])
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
  obstacles constant text[] := array(
    select distinct format('job %s: %s', r.job_id, r.outcome)
    from _review_dependents(ids) r
    -- A new tree does the work of a superseded job.
    where r.outcome not in ('restored', 'shortened', 'unchanged') and not _is_superseded(r.job_id)
      -- _check_restored_job reports the descendants.
      and not exists (
        select from link l
        where l.on_id = r.job_id and l.on_id > 0 and l.error = _with_parent_mark()
        offset 0)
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
    when ended.parent_id is not null and ended.parent_id <> all (redriven)
      and (_linked_parent(ended.id) is null
        or exists (select from dead_job p where p.id = ended.parent_id))
      then 'parent ended'
    when _is_superseded(ended.id) then 'duplicate'
  end;
end
$$;

comment on function _restore_obstacle(done_job,bigint[]) is 'Private: returns why a cancelled job cannot return to its queue, as an outcome of change_jobs, or null. The jobs in `redriven` count as live.';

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
  with_parent constant boolean := exists (
    select from link l, lateral (select from job j where j.id = l.job_id offset 0) p
    where l.on_id = job_id and l.on_id > 0 and l.error = _with_parent_mark());
  ended done_job;
  has_returned boolean;
  restorable_until timestamptz;
  outcome text;
begin
  select * into ended from done_job d
  where d.id = job_id and d.keep_until > clock and (with_parent or d.restore_data <question mark> 'cause')
  for update skip locked;
  if not found then
    return (
      select 'locked' from done_job d
      where d.id = job_id and d.keep_until > clock and (with_parent or d.restore_data <question mark> 'cause')
      limit 1);
  end if;

  has_returned := with_parent or _cause_has_returned(job_id);
  -- With a failed prerequisite, the job would hold its dedup key and might never run. The lock on
  -- its row makes the last of several concurrent redrives see the others.
  if with_parent
    or has_returned and _failed_dependency(job_id, ended.restore_data ->> 'on_dead') is null
  then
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
    if outcome = 'duplicate' and not with_parent and not _is_superseded(job_id) then
      outcome := _cancel_older_holder(ended);
      if outcome = 'cancelled' then
        outcome := _restore_cancelled_job(ended);
      end if;
    end if;
    if outcome in ('restored', 'suspended') then
      return 'restored';
    elsif outcome = 'locked' or with_parent then
      return outcome;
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

comment on function _review_cancelled_job(bigint) is 'Private: restores a job that on_dead has cancelled if its failed children and dependencies have all returned, and ends its retention if no redrive can restore it. It also restores a child that was cancelled with its parent, if that parent is live.';

create or replace function _review_cancelled_jobs(ids bigint[], n integer)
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
  changed bigint[];
  restored bigint[];
  deferred bigint[] := '{}'::bigint[];
begin
  while ids <> '{}' loop
    changed := '{}'::bigint[];
    restored := '{}'::bigint[];
    deferred := deferred || ids[n + 1:];
    -- Of several jobs with one dedup key, the latest goes first, so that no other has to yield it.
    foreach job_id in array array(
      select u.id
      from unnest(ids[1:n]) with ordinality u (id, place)
      left join lateral (
        select x.queue_id, x.dedup_key from done_job x where x.id = u.id limit 1) d on true
      order by case when d.dedup_key is null then 1
        else row_number() over (partition by d.queue_id, d.dedup_key order by u.id desc) end,
        u.place)
    loop
      n := n - 1;
      outcome := _review_cancelled_job(job_id);
      if outcome = 'locked' then
        deferred := deferred || job_id;
      elsif outcome is not null then
        changed := changed || case when outcome <> 'unchanged' then array[job_id] end;
        restored := restored || case when outcome = 'restored' then array[job_id] end;
        return next;
      end if;
    end loop;
    ids := _cancelled_with(restored) || _cancelled_for(changed);
  end loop;
  perform _defer_reviews(deferred);
end
$$;

comment on function _review_cancelled_jobs(bigint[],integer) is 'Private: calls _review_cancelled_job for these jobs, and then for those that were cancelled with or because of a job that it has changed. It makes up to n calls, and defers the others.';

create or replace function _review_dependents(ids bigint[])
returns table (job_id bigint, outcome text)
language plpgsql
volatile
set search_path from current
as $$
begin
  return query
  with reviewed as materialized (
    select * from _review_cancelled_jobs(
      _cancelled_with(ids) || _cancelled_for(ids), _unpark_batch() + cardinality(ids))
  )
  -- A job that was restored can have lost its dedup key to a later one.
  select r.job_id,
    case when r.outcome = 'restored' and _job_state(r.job_id) = 'gone' then 'duplicate'
      else r.outcome end
  from reviewed r
  -- The count makes all reviews precede the first test.
  where (select count(*) from reviewed) > 0;
end
$$;

comment on function _review_dependents(bigint[]) is 'Private: restores or deletes the jobs that on_dead has cancelled because of jobs that the caller has just redriven, restored or deleted, and restores the descendants that were cancelled with them. Returns the rows of _review_cancelled_jobs.';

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
    return query select * from _lease_in_rounds(queue, worker, target.max_jobs,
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
        from _lane_heads(target.id, clock) lane
        cross join lateral (
          select r.ctid from job r
          where r.lane_id = lane.id
            and r.lane_id > 0  -- The predicate of the index job_claim.
            -- Starting at the watermark skips the index entries of finished jobs.
            and (r.run_at, r.id) >= (coalesce(lane.head, '-infinity'), coalesce(lane.head_id, 0))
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
    select j.id, j.group_key, _group_lock_key(target.id, j.group_key) as key,
      j.lease_until is not null as runs, j.unevaluated
    from _lane_heads(target.id, clock) l
    cross join _due_in_lane(l.id, l.head, l.head_id, clock) j
    where (j.expires_at is null or j.expires_at > clock)
      and (j.lease_until is null or j.group_key is not null and target.group_limit = 1)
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
  taken tid[];
  waiting tid[];
begin
  candidates := array[]::tid[];
  skipped_jobs := 0;
  reached_target := false;
  for lane in
    select l.id, l.head, l.head_id, min(coalesce(l.tail, '-infinity')) over () as tail,
      min(l.id) over () as lowest
    from _lane_heads(target.id, clock) l
    order by l.id desc
  loop
    foreach rotating in array array[true, false] loop
      select count(*) as jobs,
        array_agg(r.ctid) filter (where r.free and r.ctid <> all (candidates)) as free,
        array_agg(r.group_key) filter (where not rotating and r.group_key is not null) as keys
      into front
      from (
        select j.ctid, j.group_key, j.group_key is null and not j.unevaluated as free
        from _due_in_lane(lane.id, lane.head, lane.head_id, clock) j
        where j.ready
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
        taken := within.candidates;
        states := states || within.states;
      else
        taken := _interleave_groups(target, groups, wanted, _queue_tail(target.id, clock), _now());
      end if;
      -- A tenant's jobs lend no priority, so those of lower lanes wait for their own turn.
      if lane.id > lane.lowest and (limited or target.group_limit > 1) then
        select coalesce(array_agg(u.ctid) filter (where not j.waits), '{}'),
          waiting || array_agg(u.ctid) filter (where j.waits)
        into taken, waiting
        from unnest(taken) u (ctid)
        cross join lateral (
          select x.lane_id < lane.id and (select * from _is_tenant(target.id, x.group_key))
          from job x where x.ctid = u.ctid
          offset 0
        ) j (waits);
      end if;
      -- Their tenants are locked already, so those jobs follow the turns of the others.
      if not rotating and waiting is not null then
        taken := taken || array(
          select j.ctid from job j where j.ctid = any (waiting) and j.lane_id + 0 = lane.id
          order by _group_position(j), j.id);
      end if;
      candidates := candidates || taken[1:wanted];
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
      array_agg(u.id order by u.id), 'max crashes reached', array_agg(u.error order by u.id))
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
        from _lane_heads(target.id, clock) l
        cross join lateral (
          select j.group_key from _due_in_lane(l.id, l.head, l.head_id, clock) j
          where j.lease_until is null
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
  clock timestamptz;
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
  clock := _now();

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
  elsif exists (select from _stored_job(job_id, clock)) then
    -- The job is dead or cancelled, or is the dead letter that has taken over an external id.
    raise exception 'a child is a duplicate of a dead or cancelled job'
      using errcode = 'JQ004',
        detail = format('%s: job %s', _tree_node(), job_id),
        hint = 'Its parent would run without it. Redrive or discard the job that has failed.';
  end if;
end
$$;

comment on function _use_existing_child(bigint,bigint,bigint) is 'Private: handles a child of a tree whose external id or dedup key names another job. The parent depends on a live job, and gets the result of a done one. new_root_id is the root that the caller has inserted, or null if it has replaced one.';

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
  ), cancelled as (
    select w.id from down w where w.id <> all (job_ids) limit _unpark_batch()
  )
  select g.id, case when g.keep_done is null then 'deleted' else 'kept' end from given g
  union all
  select w.id, 'dependent' from cancelled w
  union all
  (
    select distinct l.job_id, 'runs'
    from (select g.id from given g union all table cancelled) p
    cross join lateral (
      select x.job_id, x.child from link x
      where x.on_id = p.id and x.on_id > 0 and not _is_predecessor_link(x.child, x.result)
      offset 0
    ) l
    cross join lateral (select x.on_dead from job x where x.id = l.job_id offset 0) j
    where coalesce(j.on_dead = 'run', l.child)
      and l.job_id <> all (job_ids) and l.job_id not in (table cancelled)
    limit _unpark_batch()
  )
  order by 1;
end
$$;

comment on function preview_cancel(bigint[]) is $comment$
Returns what would become of live jobs and their dependents if the jobs were cancelled.

Each given job that is live has the outcome `kept` if it could be restored during its `keep_done`,
or else `deleted`. Up to 1,000 other jobs have the outcome `dependent`: `on_dead` would cancel them,
because they wait for a given job, directly or through each other. Up to 1,000 have the outcome
`runs`: they wait for one of all these jobs, and `on_dead` lets them run without it. The rows are in
id order.

Arguments:
  job_ids: The jobs to cancel.

Errors: 22023.

Example:
  select pgq_sql.enqueue('emails', depends_on => array[2]);
  select job_id from pgq_sql.preview_cancel(array[2]) where outcome = 'dependent';
  -- 5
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
  listed jsonb;
begin
  if _is_open_to_public() then
    perform _check_caller('report_schedules');
  end if;
  if not coalesce(length(instance) <= 200, false) then
    raise exception 'instance must have at most 200 characters' using errcode = '22023';
  elsif stopped is null then
    raise exception 'stopped must not be null' using errcode = '22023';
  elsif date_part('epoch', every) not between 1 and 3600 then
    raise exception 'every is % but must be from 1 second to 1 hour', every using errcode = '22023';
  elsif exists (select from unnest(schedules) s where s ->> 'name' is null) then
    raise exception 'each schedule must be an object with a name' using errcode = '22023';
  end if;
  perform _check_queue_list(queues);
  perform _require_read_committed('report_schedules');
  silent_at := case when stopped then clock
    else clock + coalesce(3.5 * _fixed_interval(every), interval '24 hours') end;

  if schedules is null then
    update schedule_report r set stopped = stopped, silent_at = silent_at
    where r.instance = instance collate "C"
    returning r.* into report;
    if not found then
      return false;
    end if;
    -- The operator loads a large list, which each lookup would otherwise read from the table.
    listed := report.schedules || '{}';
  else
    delete from schedule_report r
    where r.instance = any (array(
      select o.instance from schedule_report o
      where o.silent_at < clock - interval '1 hour'
      limit 1000
      for update skip locked));
    select coalesce(jsonb_object_agg(s ->> 'name', encode(_json_digest(s), 'base64')), '{}')
    into listed
    from unnest(schedules) s;
    insert into schedule_report as r
    values (instance, application, queues, listed, stopped, clock, silent_at, _json_digest(listed))
    on conflict on constraint schedule_report_pkey do update
    set (application, queues, schedules, stopped, silent_at, list_digest) = (
      excluded.application, excluded.queues, excluded.schedules, excluded.stopped,
      excluded.silent_at, excluded.list_digest)
    returning r.* into report;
  end if;

  -- While the last declarer is live and has this worker's definition, there is nothing to decide.
  perform _resolve_schedule(d.schedule)
  from declared_schedule d
  join schedule s on s.name = d.schedule and s.changed_at = d.changed_at
  left join schedule_report last on last.instance = d.instance and last.silent_at > clock
  where case when listed <question mark> d.schedule
    then last.instance is null or schedules is not null or d.dormant_since is not null
      or decode(listed ->> d.schedule, 'base64') is distinct from d.digest
      or s.due_at > s.tick_at and s.last_error is null
    -- Each worker reviews only the schedules of its own service. Its list may have changed.
    when (last.instance is null or last.instance = report.instance)
      and d.instance is not null and d.dormant_since is null
    then _is_of_service(d, s.queue, report.application, report.queues) end;
  return true;
end
$$;

comment on function report_schedules(text,text[],jsonb[],text,boolean,boolean,interval) is $comment$
Records which schedules a worker declares. They fire while it is live.

Call it after `declare_schedules`, then at the interval `every`, and with `stopped => true` at exit.
Returns false if `schedules` is null and the instance is unknown; call it again with the list. A
worker is live until it stops or has missed three reports.

Among the live workers of a service, the definition that `declare_schedules` first saw last applies.
One that returns before any tick has fired resumes where it stopped. If it cannot be applied, the
schedule does not fire, and its `last_error` has the reason. A definition that was never declared
changes nothing. Ten unused definitions are remembered for each schedule.

Two workers belong to one service if they have the same `application`. If either has none, they must
share a queue. Another service's definition waits while the schedule's service has a live worker
that declares it. The named application that had the schedule first takes it back.

If no live worker declares the schedule, it has at most one job that has not started. It becomes
dormant when its service has a live worker. Without a name, that is any worker of the schedule's
queue, or of the last declarer's queues if that did not serve it. A dormant schedule enqueues no
jobs until it is declared again. In both cases, `misfire` applies to the ticks that were held back.

Arguments:
  instance: Identifies one run of the worker, as in `report_worker`.
  queues: The queue names and patterns that the worker serves.
  schedules: The worker's schedules, exactly as in `declare_schedules`. Null keeps the list, the
    queues and the application of the previous call.
  application: The name that the worker passes to `declare_schedules`, or null.
  prune: Ignored.
  stopped: True in the worker's last call.
  every: The interval between calls, from 1 second to 1 hour. With null, the worker counts as live
    for a day, or until it reports its stop.

Errors: 22023; 25001 above READ COMMITTED.

Example:
  select pgq_sql.report_schedules(
    'worker-1', array['emails'],
    array['{"name": "digest", "queue": "emails", "cron": "@daily"}'::jsonb]);
  -- t
$comment$;

create or replace function _admit_candidates(
  queue_id bigint,
  limits text[],
  candidates tid[],
  n integer,
  since timestamptz,
  clock timestamptz,
  out admitted tid[],
  out ids bigint[],
  out keys text[],
  out refused_id bigint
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
  candidate record;
  read_for integer;
  amounts bigint[];
  rooms bigint[];
  spent bigint[] := array_fill(0::bigint, array[cardinality(limits)]);
  needed bigint[] := spent;
begin
  admitted := '{}';
  for candidate in
    select u.ctid, j.*
    from unnest(candidates) u (ctid)
    cross join lateral (
      select x.id, x.group_key, _priority_of(x.lane_id) as priority, x.headers -> 'cost' as cost
      from job x where x.ctid = u.ctid
      offset 0
    ) j
  loop
    -- The room depends on the position in the line. A paused limit has none.
    if candidate.priority is distinct from read_for then
      read_for := candidate.priority;
      select array_agg(l.amount),
        array_agg(case when l.paused_until is null then l.amount - l.used - r.cost::bigint end)
      into amounts, rooms
      from unnest(limits) u (name)
      left join lateral _limit_state(u.name, clock) l on true
      cross join lateral (
        -- Once there is room for a job of a higher priority, its queue claims first, since it may
        -- have more such jobs.
        select least(l.amount, coalesce(sum(
          case when p.priority > candidate.priority and p.fits_at <= clock then l.amount
            else p.cost end), 0))
        from _places_ahead(l.line, l.amount, l.span, queue_id, candidate.priority, since, clock) p
        where p.is_near
      ) r (cost);
    end if;
    for i in 1..cardinality(limits) loop
      -- A job that costs more than the whole amount fits in an empty window.
      needed[i] := spent[i] + least(_job_cost(candidate.cost, limits[i]), amounts[i]);
      -- A job that costs nothing fits even if the room is negative.
      if rooms[i] is null or needed[i] > greatest(rooms[i], spent[i]) then
        refused_id := candidate.id;
        return;
      end if;
    end loop;

    -- Locking comes last, so that a claim that admits nothing writes nothing.
    continue when _try_lock_ready(array[candidate.ctid], 1, clock) = '{}';
    admitted := admitted || candidate.ctid;
    ids := ids || candidate.id;
    keys := keys || candidate.group_key;
    exit when cardinality(admitted) = n;
    spent := needed;
    -- A start ends the queue's place, so the room of its further jobs must be read again.
    if since is not null then
      since := null;
      read_for := null;
    end if;
  end loop;
end
$$;

comment on function _admit_candidates(bigint,text[],tid[],integer,timestamp with time zone,timestamp with time zone) is 'Private: locks up to n of the first candidates that fit in a queue''s named limits. `refused_id` is the job at which it stopped because that does not fit, or null.';

create or replace function _append_limit_usage(
  name text,
  cost bigint,
  queue_id bigint,
  place limit_place,
  clock timestamptz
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
begin
  with state as materialized (
    select l.span, l.seq, l.started_at, l.costs, l.line from _limit_state(name, clock) l
  ), superseded as (
    -- An open drop_limit may have locked the row.
    delete from limit_usage u
    where u.ctid = (
      select x.ctid from limit_usage x
      where x.name = name collate "C" and x.seq = (select s.seq from state s)
      for update skip locked)
  )
  insert into limit_usage
  select name, coalesce(s.seq + 1, 1), coalesce(b.started_at, '{}'), coalesce(b.costs, '{}'),
    coalesce(w.queue_ids, '{}'), coalesce(w.job_ids, '{}'), coalesce(w.job_costs, '{}'),
    coalesce(w.priorities, '{}'), coalesce(w.since, '{}'), coalesce(w.fits_at, '{}')
  from state s
  cross join lateral (
    select array_agg(r.at) as started_at, array_agg(r.n) as costs
    from _recent_starts(s.started_at || case when cost > 0 then array[clock] end, s.costs || cost,
      s.span, clock) r
  ) b
  cross join lateral (
    select array_agg(p.queue_id), array_agg(p.job_id), array_agg(p.cost), array_agg(p.priority),
      array_agg(p.since), array_agg(p.fits_at)
    from (
      select x.* from unnest(s.line) x
      -- A place that waits for a pause without end never times out.
      where x.queue_id <> queue_id
        and case when x.fits_at = 'infinity' then _is_valid_place(x, clock) else true end
      union all
      select (place).* where place is not null
    ) p
  ) w (queue_ids, job_ids, job_costs, priorities, since, fits_at);
end
$$;

comment on function _append_limit_usage(text,bigint,bigint,limit_place,timestamp with time zone) is 'Private: replaces the current row of a named limit in limit_usage. It adds `cost` as a start at `clock`. A queue''s place becomes `place`, which is null to leave the line.';

create or replace function _apply_definition(declared declared_schedule, chosen schedule_definition)
returns boolean
language plpgsql
volatile
set search_path from current
as $$
declare
  checked constant record := _checked_definition(chosen.definition);
  replaced record;
  resume_at timestamptz;
  changed boolean;
begin
  -- A definition that returns before any tick has fired resumes where it stopped. Otherwise the
  -- restart of a single new worker could lose a tick to the times of the older definition.
  if declared.digest <> chosen.digest then
    select nullif(s.tick_at, 'infinity') as tick_at,
      greatest(s.last_run_at, s.last_skip_at) as last_tick_at
    into replaced
    from schedule s where s.name = chosen.schedule
    for update;
    update schedule_definition f
    set tick_at = replaced.tick_at, last_tick_at = replaced.last_tick_at
    where f.schedule = declared.schedule and f.digest = declared.digest;
    if chosen.last_tick_at is not distinct from replaced.last_tick_at then
      resume_at := chosen.tick_at;
    end if;
  end if;
  changed := _store_schedule(checked.given, checked.options, resume_at);

  insert into declared_schedule (schedule, changed_at, declared_at, digest)
  select s.name, s.changed_at, _now(), chosen.digest from schedule s where s.name = chosen.schedule
  on conflict (schedule) do update
  set (changed_at, declared_at, digest) =
    (excluded.changed_at, excluded.declared_at, excluded.digest);
  return changed;
end
$$;

comment on function _apply_definition(declared_schedule,schedule_definition) is 'Private: makes a schedule match a stored definition, and returns whether it changed. `declared` is its current row of declared_schedule, whose fields are null if it has none.';

create or replace function _backlog_advice(queue_id bigint, clock timestamptz)
returns table (cause text, hint text)
language sql
stable
as $$
  select '; ' || h.detail, case
    when exists (select from queue q where q.dead_letter_queue_id = queue_id and q.current)
    then 'This is a dead-letter queue. Fix the cause of the failures, then call redrive_queue or '
      'purge_queue.'
    else 'More workers do not help, because ' || h.detail || '. ' || h.remedy end
  from queue target
  left join lateral (
    select * from _holding_limits(target, clock) l where l.is_cause limit 1) h on true
  where target.id = queue_id and target.current
$$;

comment on function _backlog_advice(bigint,timestamp with time zone) is 'Private: returns one row with doctor''s advice for a backlog, which is null if more workers can help. `cause` continues the detail if a limit or a pause holds the jobs.';

create or replace function _batch_clock(clock timestamptz)
returns timestamptz
language sql
volatile
return greatest(clock, _now());

comment on function _batch_clock(timestamp with time zone) is 'Private: returns the time from which the next job of a batch counts its run time. `clock` is the time at which the producer has registered.';

create or replace function _caller_has(capability text)
returns boolean
language plpgsql
stable
set search_path from current
as $$
declare
  caller constant name := coalesce(nullif(current_setting('role'), 'none')::name, session_user);
begin
  return pg_has_role(caller, current_user, 'usage') or exists (
    select from _role_capabilities() r
    where r.capability = _caller_has.capability and pg_has_role(caller, r.grantee, 'usage'));
end
$$;

comment on function _caller_has(text) is 'Private: returns whether the calling role has a capability, or the owner''s privileges.';

create or replace function _cancel_older_holder(ended done_job)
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
  holder_id constant bigint := _reserve_key(ended.queue_id, ended.dedup_key, true, false);
  holder job;
begin
  if holder_id is null then
    return 'cancelled';
  elsif not exists (
    select from job j
    where j.id = holder_id and j.id < ended.id and j.enqueued_at <= ended.enqueued_at
      -- `debounce` keeps enqueued_at, but replaces the links. A restored job has a dependency that
      -- has returned, or a child that is older than the returning job or that a run has added.
      and exists (
        select from link l
        where l.job_id = holder_id and case when l.child then l.on_id < ended.id or j.token > 0
          else l.error is not null end
        offset 0))
  then
    return 'duplicate';
  end if;
  select * into holder from job j where j.id = holder_id and j.lease_until is null
  for update skip locked;
  if not found then
    return 'locked';
  end if;
  perform _cancel_dependent(holder, ended.id);
  return 'cancelled';
end
$$;

comment on function _cancel_older_holder(done_job) is 'Private: cancels the job that holds the dedup key of a returning job, if it has a lower id and has returned too. Returns cancelled, locked, or duplicate if the holder stays.';

create or replace function _cancelled_with(ids bigint[])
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
    select l.on_id
    from unnest(ids) u (id), lateral (
      select x.on_id from link x where x.job_id = u.id and x.error = _with_parent_mark() offset 0) l
    order by l.on_id);
end
$$;

comment on function _cancelled_with(bigint[]) is 'Private: returns the children that were cancelled with the given jobs and have not returned, in id order.';

create or replace function _charge_limits(
  queue_id bigint,
  limits text[],
  job_ids bigint[],
  refused_id bigint,
  clock timestamptz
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
  previous limit_place;
  place limit_place;
  cost jsonb;
begin
  -- 1. Charge. The round has released the suspects that its worker may not hold, and those are
  -- free. Any start ends the queue's place.
  if job_ids is not null then
    perform _append_limit_usage(
      n.name, sum(_job_cost(j.cost, n.name))::bigint, queue_id, null, clock)
    from unnest(array(
      select x.headers -> 'cost' from job x where x.id = any (job_ids) and x.lease_until is not null
    )) j (cost)
    cross join unnest(limits) n (name)
    group by n.name;
  end if;
  if refused_id is null then
    return;
  end if;

  -- 2. Take or keep a place. It is in all lines, because the job needs all its limits at once.
  previous := _own_place(queue_id, limits, clock);
  select queue_id, j.id, 0::bigint, _priority_of(j.lane_id), coalesce(previous.since, clock), (
    select greatest(max(w.paused_until), max(w.fits_at), clock)
    from _limit_waits(queue_id, limits, refused_id, previous.since, clock) w)
  into place
  from job j where j.id = refused_id;
  -- An idle consumer polls, and usually finds the same job and nearly the same time.
  if ((place.job_id, place.priority) = (previous.job_id, previous.priority) and place.fits_at
    between previous.fits_at and previous.fits_at + case when isfinite(place.fits_at)
      then least((place.fits_at - clock) / 10, _place_timeout() / 2) else '0' end) is not true
  then
    cost := (select j.headers -> 'cost' from job j where j.id = refused_id);
    for i in 1..cardinality(limits) loop
      place.cost := _job_cost(cost, limits[i]);
      perform _append_limit_usage(limits[i], 0, queue_id, place, clock);
    end loop;
  end if;
end
$$;

comment on function _charge_limits(bigint,text[],bigint[],bigint,timestamp with time zone) is 'Private: records the result of a round of a claim in the named limits of its queue. It charges those of `job_ids` that the round has leased, and gives the queue a place in the lines if it has refused a job.';

create or replace function _check_costs(queue_id bigint, headers jsonb[], is_batch boolean)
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
  invalid record;
begin
  select u.ordinal, e.key, e.value, _is_number_between(e.value, 0, _max_cost(), true) as is_cost
  into invalid
  from unnest(headers) with ordinality u (headers, ordinal)
  cross join lateral (select u.headers -> 'cost') c (cost)
  cross join lateral (
    select x.key, x.value
    from jsonb_each(case jsonb_typeof(c.cost) when 'object' then c.cost end) x
    union all
    select null, c.cost where jsonb_typeof(c.cost) not in ('object', 'null')
  ) e
  where exists (select from _queue_limits(queue_id))
    and not (_is_number_between(e.value, 0, _max_cost(), whole => true)
      and exists (select from named_limit l where l.name = e.key offset 0))
  limit 1;
  if not found then
    return;
  end if;
  raise exception '%', case when invalid.key is not null and invalid.is_cost then 'no such limit'
    else 'the header cost is not valid' end
    using errcode = '22023', datatype = case when is_batch then invalid.ordinal::text else '' end,
      detail = concat_ws(': ', case when is_batch then 'item ' || invalid.ordinal end,
        'the cost of limit "' || left(invalid.key, 200) || '"', left(invalid.value::text, 50)),
      hint = format('The header is an object that maps the names of limits to integers from 0 to '
        '%s. The view named_limits lists the limits.', _max_cost());
end
$$;

comment on function _check_costs(bigint,jsonb[],boolean) is 'Private: validates the header `cost` of new jobs, if their queue has named limits.';

create or replace function _check_limit_record(fields jsonb)
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  -- Claims add their costs to the sum, which must remain a bigint.
  max_sum constant bigint := 1000 * _max_cost();
  given constant limit_usage := jsonb_populate_record(null::limit_usage, fields);
begin
  perform jsonb_populate_record(null::named_limit, fields),
    _checked_pause_end((fields ->> 'paused_until')::timestamptz, null, _now());
  if given.costs <> '{}' and (array_ndims(given.costs) = 1 and 0 <= all (given.costs)
    and (select sum(n) from unnest(given.costs) n) <= max_sum) is not true
  then
    raise exception 'field "costs" must be a list of integers that are not negative'
      using errcode = '22023', detail = format('Their sum can be at most %s.', max_sum);
  elsif cardinality(given.started_at) is distinct from cardinality(given.costs)
    or given.started_at <> array(
      select u.at from unnest(given.started_at) u (at) where isfinite(u.at) order by u.at)
  then
    raise exception 'field "started_at" must have one ascending time for each of "costs"'
      using errcode = '22023';
  end if;
end
$$;

comment on function _check_limit_record(jsonb) is 'Private: validates the pause and the starts of a named_limit record.';

create or replace function _check_restored_job(job_id bigint)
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
  held record;
begin
  for held in
    with recursive tree (id, branch) as (
      select job_id, null::bigint
      union
      select l.on_id, coalesce(t.branch, l.on_id)
      from tree t, lateral (
        select x.on_id from link x where x.job_id = t.id and x.child and x.outcome is null offset 0
      ) l
    )
    select t.id, t.branch, j.waits_for, l.error = _with_parent_mark() as for_child
    from tree t
    cross join lateral (
      select x.run_at, x.turn, x.waits_for from job x where x.id = t.id offset 0
    ) j
    left join lateral (
      select x.error from link x where x.job_id = t.id and -x.on_id = -j.waits_for offset 0
    ) l on true
    where j.run_at = 'infinity' and _is_parked(j.turn) is not true
  loop
    continue when case when held.for_child then _child_obstacle(held.waits_for) is null
      else held.branch is not null end;
    update job j set turn = _turn_queued(), waits_for = held.branch
    where j.id = job_id and _is_parked(j.turn) and held.branch is not null;
    return format('job %s: %s', job_id, case when held.waits_for is null
      then 'it was suspended before, or a release before 0014 cancelled it and kept no links'
      else split_part(_failure_of(held.id, held.waits_for), e'\n', 1) end);
  end loop;
  return null;
end
$$;

comment on function _check_restored_job(bigint) is 'Private: returns why a job that the caller has just restored does not run by itself, or null. If a deeper descendant cannot return, it first holds the job.';

create or replace function _checked_definition(
  definition jsonb,
  out given schedule,
  out options jsonb
)
language plpgsql
volatile
set search_path from current
as $$
declare
  arguments constant jsonb :=
    to_jsonb(jsonb_populate_record(given, '{}')) - _schedule_state_columns();
  unknown constant text := (
    select min(k) from jsonb_object_keys(definition - 'options') k where not arguments <question mark> k);
  checked record;
begin
  if unknown is not null then
    raise exception 'unknown argument of a schedule'
      using errcode = 'JQ005',
        detail = format('key "%s"', left(unknown, 200)),
        hint = concat_ws(' ', _setting_hint(unknown), 'Use the arguments of schedule.');
  end if;
  given := jsonb_populate_record(given, definition);
  -- A payload can be JSON's null.
  given.payload := coalesce(definition -> 'payload', '{}');
  checked := _checked_schedule(given, coalesce(nullif(definition -> 'options', 'null'), '{}'));
  given := checked.given;
  options := checked.options;
end
$$;

comment on function _checked_definition(jsonb) is 'Private: calls _checked_schedule with the arguments in a JSON object.';

create or replace function _checked_schedule(inout given schedule, inout options jsonb)
language plpgsql
volatile
set search_path from current
as $$
declare
  target constant queue := _find_queue(given.queue);
  clock constant timestamptz := _now();
  retries record;
begin
  perform _check_schedule(given.name, given.misfire, given.misfire_window, given.overlap);
  perform _check_times(given.cron, given.every, given.timezone);
  perform _check_run_options(
    given.max_attempts, given.visibility_timeout, given.expires_in, given.retry_backoff,
    given.retry_factor, given.retry_delay, given.retry_max_delay, given.retry_jitter);
  if options ->> 'retry_for' is not null then
    retries := _retry_settings(
      options, coalesce(given.expires_in, target.expires_in), given.max_attempts,
      given.retry_backoff, given.retry_factor, given.retry_delay, given.retry_max_delay,
      given.retry_jitter);
    given.max_attempts := retries.max_attempts;
    given.retry_backoff := retries.retry_backoff;
    given.retry_factor := retries.retry_factor;
    given.retry_delay := retries.retry_delay;
    given.retry_max_delay := retries.retry_max_delay;
    given.retry_jitter := retries.retry_jitter;
    options := options - 'retry_for';
  end if;
  given.priority := coalesce(given.priority, 0);
  perform _check_job(target, given.payload, _tick_headers(given.headers, given.name, clock),
    given.priority, null, null);
  perform _check_group(given.group_key);
  perform _check_dedup(given.dedup_key, null, null, null, timed => false);
  if target.policy <> 'standard' then
    perform _apply_policy(target, null, null, given.dedup_key, given.group_key);
  end if;
  perform _apply_job_options(target, options);
  if jsonb_strip_nulls(options) <question mark>| '{external_id,dedup_aligned,dedup_offset}' then
    raise exception 'external_id, dedup_aligned and dedup_offset are not allowed in a schedule'
      using errcode = '22023';
  end if;
  options := nullif(jsonb_strip_nulls(options), '{}');

  if _fixed_interval(given.every) is distinct from (
    select s.every from schedule s where s.name = given.name)
  then
    perform _check_period('every', given.every);
  elsif _has_months(given.every) then
    -- Earlier releases accepted months. An error would fail every deployment that repeats the call.
    raise warning 'schedule "%" keeps a fixed interval that does not follow the calendar',
      given.name
      using errcode = '01JQ1', hint = 'Replace every with cron => ''@monthly'' or ''@yearly''.';
  end if;
  given.times := _parse_cron(given.cron);
  given.every := _fixed_interval(given.every);
  given.timezone := case when given.cron is not null then coalesce(given.timezone, 'UTC') end;
  given.misfire_window := _misfire_window(given.misfire, _fixed_interval(given.misfire_window));
  given.misfire := coalesce(given.misfire, 'one');
  given.overlap := coalesce(given.overlap, 'allow');
  given.visibility_timeout := _fixed_interval(given.visibility_timeout);
  given.expires_in := _fixed_interval(given.expires_in);
  given.retry_delay := _fixed_interval(given.retry_delay);
  given.retry_max_delay := _fixed_interval(given.retry_max_delay);
  perform _check_schedule_runs(given, clock);
end
$$;

comment on function _checked_schedule(schedule,jsonb) is 'Private: validates the arguments of schedule, and returns them as they are stored.';

create or replace function _child_obstacle(job_id bigint)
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
  ended done_job;
begin
  select * into ended from done_job d where d.id = job_id and d.keep_until > _now();
  if not found then
    return 'gone';
  end if;
  return coalesce(_restore_obstacle(ended, array[ended.parent_id]),
    case when _is_key_held(ended.queue_id, ended.dedup_key) then 'duplicate' end);
end
$$;

comment on function _child_obstacle(bigint) is 'Private: returns why a child that was cancelled with its parent cannot return with it, or null. The result is `gone`, `queue dropped` or `duplicate`.';

create or replace function _choose_within_limits(
  target queue,
  limits text[],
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
  out keys text[],
  out refused_id bigint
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
  place constant limit_place := _own_place(target.id, limits, _now());
  -- This is empty for a queue without groups.
  cursors constant group_cursor[] := array(select c from _group_cursors(target.id) c);
  -- While the queue waits, one job is enough to find out whether anything has changed.
  size integer := case when place.fits_at > _now() then 1 else n end;
  chosen record;
  fit record;
  is_final boolean;
begin
  loop
    chosen := _choose_candidates(
      target, size, max_bytes, linked, together, round, write_limit, use_round_robin);
    if cardinality(chosen.free) > 0 then
      chosen.candidates := _merge_candidates(chosen.free, chosen.candidates);
    end if;
    fit := _admit_candidates(target.id, limits, chosen.candidates, size, place.since, chosen.clock);

    if fit.refused_id is null then
      -- The selection fits. If it was the single job of a waiting queue, more may fit.
      is_final := size = n or refused_id is not null or fit.ids is null;
      size := n;
    else
      -- The first part of the selection is correct if the jobs have no groups, or form one batch.
      refused_id := fit.refused_id;
      is_final := size = 1 or together or cursors = '{}';
      size := case size when n then greatest(cardinality(fit.admitted), 1) else 1 end;
    end if;
    -- Groups that have started no job keep their turn.
    if not is_final or fit.refused_id is not null and fit.ids is null then
      perform _move_group_cursor(c.lane_id, c.step + 1, saved.group_key)
      from _group_cursors(target.id) c
      join unnest(cursors) saved on saved.lane_id = c.lane_id and saved.group_key <> c.group_key;
    end if;
    exit when is_final;
  end loop;

  use_round_robin := chosen.use_round_robin;
  free := '{}';
  candidates := fit.admitted;
  clock := chosen.clock;
  skipped_jobs := chosen.skipped_jobs;
  reached_target := chosen.reached_target;
  jobs_may_remain := chosen.jobs_may_remain;
  states := chosen.states;
  ids := fit.ids;
  keys := fit.keys;
end
$$;

comment on function _choose_within_limits(queue,text[],integer,bigint,boolean,boolean,integer,bigint,boolean) is 'Private: selects the jobs for one round of a claim from a queue with named limits. `refused_id` is the next job if that does not fit. The rest is as in _choose_candidates.';

create or replace function _dead_letter_exhausted(job_ids bigint[])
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
  crashed record;
  total bigint := 0::bigint;
begin
  select array_agg(u.id order by u.id) as ids, array_agg(e.error order by u.id) as errors
  into crashed
  from unnest(job_ids) u (id), _max_crashes_error(u.id) e (error)
  where e.error is not null;
  for i in 1..coalesce(cardinality(crashed.ids), 0) loop
    -- The job's own worker is gone, so only the caller can log this death.
    raise warning 'dead-lettering job %', crashed.ids[i]
      using errcode = '01JQ1', detail = crashed.errors[i];
  end loop;
  if crashed.ids is not null then
    total := _dead_letter_jobs(crashed.ids, 'max crashes reached', crashed.errors);
    -- Those deaths can also have ended relatives of the jobs.
    job_ids := array(select j.id from job j where j.id = any (job_ids) order by j.id);
  end if;
  if job_ids <> '{}' then
    total := total + _dead_letter_jobs(job_ids, 'max attempts exceeded', _expiry_errors(job_ids));
  end if;
  return total;
end
$$;

comment on function _dead_letter_exhausted(bigint[]) is 'Private: dead-letters jobs whose expired lease reaches max_crashes or max_attempts, and returns their number.';

create or replace function _declare_definition(definition jsonb, application text, queues text[])
returns text
language plpgsql
volatile
set search_path from current
as $$
#variable_conflict use_variable
declare
  name constant text collate "C" := definition ->> 'name';
  declared declared_schedule;
  clock timestamptz;
  stored schedule_definition;
  workers record;
  outcome text;
begin
  -- A name that is too long would not fit into an index.
  perform _check_schedule(name, null, null, null);
  perform from declared_schedule d where d.schedule = name for update;
  if not found then
    -- As in _delete_schedule, a lock on the schedule must precede those on its definitions.
    perform from schedule s where s.name = name for update;
  end if;
  select d.* into declared
  from declared_schedule d
  join schedule s on s.name = d.schedule and s.changed_at = d.changed_at
  where d.schedule = name;
  clock := _now();
  stored := _store_definition(definition, application, queues, clock);

  -- 1. Compare it with the definitions of the live workers.
  select bool_or(w.seen = stored.seen) as agree, bool_or(w.seen <> stored.seen) as differ,
    bool_or(w.seen > stored.seen) as have_later,
    bool_or(w.seen <> stored.seen
      and not _is_same_service(application, queues, w.application, w.queues)) as conflict,
    min(w.application) filter (where w.seen <> stored.seen and w.application <> application)
      as other_application
  into workers
  from _schedule_declarers(name, clock) w;
  -- The service that had it first may only now have got a name, and then its queues identify it.
  if workers.other_application is not null and not coalesce(
    application = declared.first_application, queues collate "C" && _queues_of_service(declared),
    false)
  then
    raise exception 'schedule "%" belongs to application "%"', name, workers.other_application
      using errcode = 'JQ004',
        detail = 'A live worker of that application declares it differently.',
        hint = 'Give the schedule a name of its own. To move it, first remove it from the other '
          'application.';
  end if;

  -- 2. Reports decide between workers, so a script changes nothing that they declare.
  if workers.differ and declared.digest <> stored.digest then
    perform _checked_definition(definition);
    return case when workers.conflict then 'conflict'
      when workers.have_later then 'superseded' else 'deferred' end;
  end if;

  -- 3. Otherwise the definition applies.
  outcome := case
    when not exists (select from schedule s where s.name = name) then 'created'
    when declared.schedule is null then 'overwritten'
    when declared.dormant_since is null and not _is_same_service(
      application, queues, declared.application, _queues_of_service(declared)) then 'taken over'
    else 'updated' end;
  if not _apply_definition(declared, stored) then
    outcome := 'unchanged';
  end if;
  -- Unless live workers declare it, it counts as a script's until a worker reports it.
  if workers.agree is not true then
    declared.schedule := name;
    perform _set_declarer(declared, null,
      case when declared.digest = stored.digest then declared.queues end, application);
  end if;
  return case when workers.conflict then 'conflict' else outcome end;
end
$$;

comment on function _declare_definition(jsonb,text,text[]) is 'Private: stores one definition of a list, applies it unless live workers declare another, and returns the outcome. The application is null if it has no name.';

create or replace function _delete_schedule(schedule_name text)
returns boolean
language plpgsql
volatile
set search_path from current
as $$
declare
  existed boolean;
begin
  delete from declared_schedule d where d.schedule = schedule_name collate "C";
  delete from schedule s where s.name = schedule_name collate "C";
  existed := found;
  if existed then
    delete from schedule_option o where o.schedule = schedule_name collate "C";
    delete from schedule_definition f where f.schedule = schedule_name collate "C";
  end if;
  return existed;
end
$$;

comment on function _delete_schedule(text) is 'Private: deletes a schedule with its options and definitions, and returns whether it existed.';

create or replace function _due_in_lane(
  lane bigint,
  since timestamptz,
  since_id bigint,
  clock timestamptz
)
returns table (
  ctid tid,
  id bigint,
  run_at timestamptz,
  token bigint,
  lease_until timestamptz,
  expires_at timestamptz,
  attempt integer,
  group_key text,
  turn smallint,
  bytes integer,
  ready boolean,
  unevaluated boolean
)
language sql
stable
as $$
  select j.ctid, j.id, j.run_at, j.token, j.lease_until, j.expires_at, j.attempt, j.group_key,
    j.turn, _payload_bytes(j.payload, j.headers),
    j.lease_until is null and (j.expires_at is null or j.expires_at > clock),
    j.turn is not null and _needs_evaluation(j.linked, j.children)
  from job j
  where j.lane_id = lane
    and j.lane_id > 0  -- The predicate of the index job_claim.
    and (j.run_at, j.id) >= (coalesce(since, '-infinity'), coalesce(since_id, 0))
    and j.run_at <= clock
  order by j.run_at, j.id
$$;

comment on function _due_in_lane(bigint,timestamp with time zone,bigint,timestamp with time zone) is 'Private: returns the due jobs of a lane in claim order, including those that are running.';

create or replace function _end_leases(
  ids bigint[],
  delays interval[],
  errors text[],
  refunded bigint[],
  expired boolean default false
)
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
  -- Claims do not scan below the watermark, so even a job without a delay needs a new run_at.
  stamp constant timestamptz := _register_job_lanes(ids);
  ended bigint[];
  woken_parents bigint[];
  yielding bigint[];
  queue_ids bigint[];
begin
  with updated as (
    update job j
    set lease_until = null,
      worker = null,
      -- The token is not refunded, because a fencing token must never decrease.
      attempt = j.attempt - _is_in_sorted(j.id, refunded)::integer,
      last_error = coalesce(left(errors[width_bucket(j.id, ids)], 8192), j.last_error),
      run_at = _batch_clock(stamp) + coalesce(_fixed_interval(delays[width_bucket(j.id, ids)]), (
        select _job_backoff(j.attempt, j.retry_backoff, j.retry_factor, j.retry_delay,
          j.retry_max_delay, j.retry_jitter, q)
        from queue q where q.version = j.settings)),
      -- A job in a group keeps its position and its slot, except as below.
      resume_at = case when j.group_key is not null then _group_position(j) end,
      turn = case when j.turn is not null then _turn_holds_slot() end,
      -- Jobs of its group may be parked behind a recovered job.
      awaited = case when expired then j.awaited or j.turn is not null else j.awaited end
    where j.id = any (ids)
    returning j.id, j.children, j.lane_id,
      j.group_key is not null and (j.run_at > _now() or j.awaited) as may_yield
  )
  select coalesce(array_agg(u.id order by u.id), '{}'),
    array_agg(u.id) filter (where u.children = 0), array_agg(u.id) filter (where u.may_yield),
    array_agg(_queue_of(u.lane_id)) filter (where u.may_yield)
  into ended, woken_parents, yielding, queue_ids
  from updated u;

  -- A tenant has no order to protect, so its other jobs run during a delay. Without one, a parked
  -- job may have a higher priority.
  if yielding is not null then
    -- This test costs sequences half as much as the call.
    if exists (
      select from queue q where q.id = any (queue_ids) and q.current and q.group_limit > 1
      union all
      select from group_setting s where s.queue_id = any (queue_ids))
    then
      perform _free_tenant_slots(yielding);
    end if;
  end if;

  -- A parent that a wait woke early has children = 0. If its children have ended since, the next
  -- claim must evaluate it again, so that its handler learns of them. After an attempt that failed
  -- by expiry, that is left to the job's ack, which makes it run again (_requeue_parents).
  if woken_parents is not null then
    update job j
    set children = null, turn = coalesce(j.turn, _turn_queued())
    where j.id = any (woken_parents)
      and (not expired or _is_in_sorted(j.id, refunded))
      and exists (select from link l where l.job_id = j.id and l.child offset 0)
      and not exists (select from link l where l.job_id = j.id and l.outcome is null offset 0);
  end if;
  return ended;
end
$$;

comment on function _end_leases(bigint[],interval[],text[],bigint[],boolean) is 'Private: ends the leases of jobs and returns the jobs to their queues. It returns their ids in ascending order. Every retry, release and recovery of an expired lease does so here.';

create or replace function _enqueue_request(
  queue text,
  request job_request,
  out job_id bigint,
  out outcome text
)
language plpgsql
volatile
set search_path from current
as $$
declare
  target queue := _find_queue(queue);
  result record;
begin
  if request.options <> '{}' then
    target := _apply_job_options(target, request.options);
  end if;
  result := _add_job(target, _complete_request(target, request));
  job_id := result.job_id;
  outcome := result.outcome;
end
$$;

comment on function _enqueue_request(text,job_request) is 'Private: does what enqueue does, for a request that was accepted earlier.';

create or replace function _expire_dormant_schedules(n integer)
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  expired text;
begin
  for expired in
    -- A downgrade drops the view dormant_schedules, which would make a running sweep fail.
    select s.name
    from declared_schedule d
    join schedule s on s.name = d.schedule and s.changed_at = d.changed_at
    where d.dormant_since < _now() - interval '30 days' and not s.paused
    limit n
    for update skip locked
  loop
    perform _delete_schedule(expired);
  end loop;
end
$$;

comment on function _expire_dormant_schedules(integer) is 'Private: deletes up to n schedules that have been dormant for 30 days.';

create or replace function _explain_named_limits(queue_id bigint, job_id bigint, clock timestamptz)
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
  limits constant text[] := (select * from _queue_limits(queue_id));
  place limit_place;
  next_id bigint;
begin
  if limits is null then
    return;
  end if;
  place := _own_place(queue_id, limits, clock);
  next_id := coalesce(place.job_id, job_id);
  return query
  select v.reason, format('limit "%s" of %s per %s %s', w.name, w.amount, w.per, v.state),
    v.blocking_job_id, nullif(v.until, 'infinity')
  from _limit_waits(queue_id, limits, next_id, place.since, clock) w
  cross join lateral (
    values
      ('limit paused', 'is paused', null, w.paused_until),
      ('named limit',
        format('has no room for job %s, which costs %s: %s is used', next_id, w.cost, w.used)
          || case when w.reserved > 0 then format(', and other queues wait for %s', w.reserved)
            else '' end,
        nullif(next_id, job_id), w.fits_at)
  ) v (reason, state, blocking_job_id, until)
  where v.until > clock
  order by v.until desc, w.name;
end
$$;

comment on function _explain_named_limits(bigint,bigint,timestamp with time zone) is 'Private: returns the named limits that hold a queue''s jobs.';

create or replace function _first_parked(queue_id bigint, key text, n bigint, clock timestamptz)
returns table (id bigint, lane_id bigint, group_position timestamptz)
language sql
stable
as $$
  (
    select w.id, w.lane_id, w.group_position
    from _waiting_in_group(queue_id, key, _turn_parked_group(), null, 'infinity') w
    where w.expires_at is null or w.expires_at > clock
    limit n
  )
  union
  (
    select r.job_id, r.lane_id, r.group_position
    from (
      select * from parked_rank p
      where p.queue_id = _first_parked.queue_id and p.group_key = key
      order by p.lane_id desc, p.group_position, p.job_id
      limit n + 100
    ) r
    cross join lateral (
      select j.turn, j.lane_id, j.resume_at, j.expires_at, j.group_key
      from job j where j.id = r.job_id
      offset 0
    ) j
    where (j.turn, j.lane_id, j.resume_at, j.group_key)
        = (_turn_parked_group(), r.lane_id, r.group_position, r.group_key)
      and (j.expires_at is null or j.expires_at > clock)
    limit n
  )
  order by lane_id desc, group_position, id
  limit n
$$;

comment on function _first_parked(bigint,text,bigint,timestamp with time zone) is 'Private: returns the n parked jobs of a tenant that should start first, in that order.';

create or replace function _forget_counted_starts(job_id bigint, of_group boolean)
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
  if of_group then
    delete from group_throttle t
    using job j
    where j.id = job_id and t.queue_id = _queue_of(j.lane_id) and t.group_key = j.group_key;
  else
    -- The row stays, because it also has the usage of max_running.
    update throttle t
    set counted_until = '{}', counted = '{}'
    from job j
    where j.id = job_id and t.queue_id = _queue_of(j.lane_id);
    delete from limit_usage u
    where u.name = any ((
      select l.names from job j, _queue_limits(_queue_of(j.lane_id)) l (names) where j.id = job_id
    )::text[]);
  end if;
end
$$;

comment on function _forget_counted_starts(bigint,boolean) is 'Private: forgets the starts that count towards the rate limit of a live job''s group, or else towards the rate limit and named limits of its queue.';

create or replace function _free_tenant_slots(ids bigint[])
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
  holders constant bigint[] := array(
    select j.id from job j
    where j.id = any (ids)
      and case when j.turn = _turn_holds_slot() and j.lease_until is null
        and j.group_key is not null
        then (select * from _is_tenant(_queue_of(j.lane_id), j.group_key)) end
    for no key update skip locked);
  items loose_end[];
begin
  if holders = '{}' then
    return;
  end if;
  with freed as (
    update job j
    set turn = case when j.run_at > clock then _turn_queued() else _turn_unparked() end,
      resume_at = case when j.run_at <= clock then _group_position(j) end
    where j.id = any (holders)
    returning _cleanup_item(j.id, j.lane_id, null, j.group_key, j.awaited) as item
  )
  select array_agg(f.item) into items from freed f where (f.item).awaited;
  if items is not null then
    perform _unpark_group_jobs(items);
  end if;
end
$$;

comment on function _free_tenant_slots(bigint[]) is 'Private: takes the slot from those of the jobs that hold one of a tenant between two attempts. A job that is due keeps its position. Any other joins the tenant again when it is due.';

create or replace function _frequent_attempts()
returns integer
language sql
immutable
return 5;

comment on function _frequent_attempts() is 'Private: returns the max_attempts of a frequent schedule''s job, if its queue has more.';

create or replace function _group_cursors(queue_id bigint)
returns setof group_cursor
language sql
stable
as $$
  select l.id, c.step, c.writer, coalesce(c.group_key, '')
  from (
    select distinct i.id from lane i
    where i.id between _first_lane(queue_id) and _last_lane(queue_id) and i.ordered
  ) l
  left join lateral (
    select * from group_cursor x where x.lane_id = l.id order by x.step desc, x.writer desc limit 1
  ) c on true
$$;

comment on function _group_cursors(bigint) is 'Private: returns the current position of round robin in each lane of a queue that has groups. A lane without one has the empty key, which starts a new round.';

create or replace function _has_rate(queue text)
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
  max_groups constant integer := 1000;
begin
  return _is_queue_pattern(queue) or exists (
    select from queue q
    where q.name = _has_rate.queue collate "C" and q.current
      and (q.rate_limit is not null
        or exists (select from _queue_limits(q.id))
        or exists (
          select from queue_option o
          where o.queue_id = q.id and o.name = 'group_rate_limit'
            and o.value::integer < unlimited()
          offset 0)
        or (
          select count(*) = max_groups or bool_or(s.rate_limit < unlimited())
          from (select g.rate_limit from group_setting g where g.queue_id = q.id limit max_groups) s
        )));
end
$$;

comment on function _has_rate(text) is 'Private: returns whether a claim from a queue can use up a rate. A job that is claimed from such a queue must start at once, because the rate counts it from the claim.';

create or replace function _holders_in_group(queue_id bigint, key text, tail timestamptz)
returns table (
  ctid tid,
  id bigint,
  group_position timestamptz,
  lane_id bigint,
  run_at timestamptz,
  lease_until timestamptz,
  started boolean,
  unevaluated boolean
)
language sql
stable
as $$
  select j.ctid, j.id, _group_position(j), j.lane_id, j.run_at, j.lease_until,
    _has_started(j.token), _needs_evaluation(j.linked, j.children)
  from job j
  where _queue_of(j.lane_id) = queue_id
    and j.group_key = key
    and j.turn = _turn_holds_slot()
    and j.run_at >= tail
$$;

comment on function _holders_in_group(bigint,text,timestamp with time zone) is 'Private: returns the jobs that hold a slot of a group, whether they are running or between attempts.';

create or replace function _holding_limits(target queue, clock timestamptz)
returns table (reason text, detail text, remedy text, is_cause boolean)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  has_free_worker boolean;
  lately timestamptz;
  share constant numeric := 0.8;
  state throttle;
begin
  if _is_paused(target.id, target.paused) then
    return query select 'paused', 'the queue is paused',
      'If the reason for that has ended, call resume_queue.', true;
  end if;
  if coalesce(target.max_running, target.rate_limit) is null
    and not exists (select from _queue_limits(target.id))
    and not (select * from _has_group_limits(target.id))
  then
    return;
  end if;
  has_free_worker := exists (
    select from workers w
    where w.state = 'live' and w.running < w.concurrency and _serves_queue(w.queues, target.name));
  lately := clock - case when has_free_worker then interval '5 seconds' else '1 second' end;

  return query
  select v.reason, format('limit "%s" of %s per %s %s', n.name, l.amount, l.per, v.state)
    collate "default", v.remedy, true
  from _queue_limits(target.id) u (names)
  cross join unnest(u.names) n (name)
  cross join lateral _limit_state(n.name, lately) l
  cross join lateral (
    select 'limit paused', 'is paused',
      'If the reason for that has ended, resume it with pause_limit.'
    where l.paused_until > clock
    union all
    select 'named limit', 'is reached', 'Raise the limit with set_limit, or enqueue fewer jobs.'
    -- An expensive job can wait in line while much of the limit is unused.
    where l.used >= share * l.amount or (
      select l.used + sum(p.cost) > l.amount and bool_or(p.queue_id = target.id)
      from unnest(l.line) p)
    limit 1
  ) v (reason, state, remedy)
  order by v.reason, n.name;

  if coalesce(target.max_running, target.rate_limit) is not null then
    select * into state from throttle t where t.queue_id = target.id order by t.seq desc limit 1;
    return query
    select 'rate limit',
      format('the rate_limit of %s per %s is reached', target.rate_limit, target.rate_interval),
      'Raise the limit with alter_queue, or enqueue fewer jobs.', true
    from _last_excess_start(
      state.counted_until, state.counted, ceil(share * target.rate_limit)::bigint - 1) e (until)
    where e.until + coalesce(target.rate_interval - state.counted_for, '0') > lately
    union all
    select 'max running', format('the max_running of %s is reached', target.max_running),
      'Raise the limit with alter_queue, or enqueue fewer jobs.', true
    where exists (select from _explain_limits(target, clock) e where e.reason = 'max running')
      -- The last claim reached the limit, and a consumer is about to replace the job that ended.
      or cardinality(state.job_ids) >= target.max_running and (has_free_worker or exists (
        select from mark m
        where m.lane_id between _first_lane(target.id) and _last_lane(target.id)
          and m.busy and m.made_at > lately));
  end if;

  if (select * from _has_group_limits(target.id)) then
    return query
    with waiting as (
      select j.key, min(j.since) as since
      from (
        select d.group_key, d.run_at
        from _queue_lanes(target.id, clock) l
        cross join _first_jobs(l.id, l.tail, clock, _lane_sample_size()) d
        where d.lease_until is null
        union all
        select p.group_key, null
        from (
          select * from postponed_job x where x.queue_id = target.id
          order by x.group_key, x.run_at, x.job_id
          limit _lane_sample_size()
        ) p
        -- The row of a postponed job can outlast the job.
        where exists (
          select from job x
          where x.id = p.job_id and x.run_at = p.run_at and x.lease_until is null offset 0)
      ) j (key, since)
      group by j.key
    ), judged as (
      select w.key, w.since, l.rate_limit, l.rate_interval, l.paused_until > clock as paused,
        w.key is not null and l.paused_until is null
          and l.allowance <= (1 - share) * l.rate_limit as reached,
        -- The jobs of a group that is held at this moment are not ready.
        row_number() over (order by n.held_until is not null and w.key is not null, w.since) = 1
          as is_oldest
      from waiting w
      cross join lateral _group_limits(target, w.key, lately) l
      cross join lateral _group_limits(target, w.key, clock) n
    )
    select case when g.paused then 'group paused' else 'group rate limit' end,
      concat(
        case when g.paused then format('group "%s" is paused', left(g.key, 200))
          else format('the rate of %s per %s of group "%s" is reached',
            g.rate_limit, g.rate_interval, left(g.key, 200)) end,
        ' (' || nullif(count(*) over (partition by g.paused is true), 1) || ' or more groups)'
      ) collate "default",
      case when g.paused then 'If the reason for that has ended, call resume_group.'
        else 'Raise the group''s rate with set_group_limits, or enqueue fewer jobs for it.' end,
      g.is_oldest
    from judged g
    where g.paused or g.reached
    order by g.is_oldest desc, g.since, g.key
    limit 1;
  end if;
end
$$;

comment on function _holding_limits(queue,timestamp with time zone) is 'Private: returns the limits and pauses that hold back a queue''s jobs, the widest first. `is_cause` is false for a group whose limit does not explain the queue''s oldest ready job.';

create or replace function _idle_capacity(option jsonb, queues text[])
returns integer[]
language plpgsql
immutable
set search_path from current
as $$
begin
  -- The text of a JSON array has exactly this form, and the pattern excludes overflows.
  if option::text ~ '^[[]([0-9]{1,9}(, [0-9]{1,9})*)<question mark>]$' then
    if jsonb_array_length(option) = cardinality(queues) then
      return translate(option::text, '[]', '{}')::integer[];
    end if;
  end if;
  raise exception 'idle_capacity must have an integer from 0 to 999999999 for each queue'
    using errcode = '22023', detail = format('queues has %s elements', cardinality(queues));
end
$$;

comment on function _idle_capacity(jsonb,text[]) is 'Private: returns the option idle_capacity of settle_and_claim as an array.';

create or replace function _import_limits()
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  clock constant timestamptz := _now();
  given record;
  given_line bigint;
begin
  for given in
    select l.line, r.name, r.amount, r.per, u.started_at, u.costs,
      (l.fields ->> 'paused_until')::timestamptz as until
    from import_line l, jsonb_populate_record(null::named_limit, l.fields) r,
      jsonb_populate_record(null::limit_usage, l.fields) u
    where l.type = 'named_limit'
    order by r.name
  loop
    given_line := given.line;
    continue when not create_limit(given.name, given.amount, given.per);
    insert into limit_pause select given.name, given.until where given.until > clock;
    continue when given.costs is null;
    perform pg_advisory_xact_lock(_named_limit_lock_key(given.name));
    -- drop_limit can leave a row of an earlier limit with this name.
    delete from limit_usage u where u.name = given.name;
    insert into limit_usage (name, seq, started_at, costs)
    select given.name, 1, array(select least(u.at, clock) from unnest(given.started_at) u (at)),
      given.costs;
  end loop;
exception when invalid_parameter_value then
  declare
    detail text;
    hint text;
  begin
    get stacked diagnostics detail = pg_exception_detail, hint = pg_exception_hint;
    raise exception 'line %: %', given_line, sqlerrm
      using errcode = '22023', detail = detail, hint = hint;
  end;
end
$$;

comment on function _import_limits() is 'Private: creates the missing named limits of an import, with their pauses and starts.';

create or replace function _is_live_declarer(instance text, clock timestamptz)
returns boolean
language plpgsql
stable
set search_path from current
as $$
begin
  return exists (
    select from schedule_report r
    where r.instance = _is_live_declarer.instance collate "C" and r.silent_at > clock);
end
$$;

comment on function _is_live_declarer(text,timestamp with time zone) is 'Private: returns whether a worker has neither stopped nor missed three reports of its schedules.';

create or replace function _is_of_service(
  declared declared_schedule,
  target text,
  application text,
  served text[]
)
returns boolean
language plpgsql
stable
set search_path from current
as $$
begin
  if declared.application is not null then
    return declared.application is not distinct from application collate "C";
  elsif _serves_queue(declared.queues, target) then
    return _serves_queue(served, target);
  end if;
  return exists (select from unnest(declared.queues) q where _serves_queue(served, q));
end
$$;

comment on function _is_of_service(declared_schedule,text,text,text[]) is 'Private: returns whether a worker belongs to the service that last declared a schedule, whose queue is `target`.';

create or replace function _is_same_service(
  application text,
  queues text[],
  other_application text,
  other_queues text[]
)
returns boolean
language sql
immutable
return coalesce(
  application collate "C" = other_application, queues collate "C" && other_queues, true);

comment on function _is_same_service(text,text[],text,text[]) is 'Private: returns whether two declarers of a schedule belong to one service. Their names decide if both have one, and otherwise whether they share a queue. Null queues are unknown.';

create or replace function _is_tenant(queue_id bigint, key text)
returns setof boolean
language sql
stable
as $$
  select 1 < coalesce(
    (select s.group_limit from group_setting s
      where s.queue_id = _is_tenant.queue_id and s.group_key = key),
    (select q.group_limit from queue q where q.id = _is_tenant.queue_id and q.current))
$$;

comment on function _is_tenant(bigint,text) is 'Private: returns one row, which is true if a group has several slots. Otherwise it is a sequence.';

create or replace function _is_valid_place(place limit_place, clock timestamptz)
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
      where j.id = place.job_id and j.run_at <= clock and j.lease_until is null
        and (j.expires_at is null or j.expires_at > clock))
    and exists (
      select from queue q
      where q.id = place.queue_id and q.current and not _is_paused(q.id, q.paused));
end
$$;

comment on function _is_valid_place(limit_place,timestamp with time zone) is 'Private: returns whether the job of a place in a line still waits for a claim.';

create or replace function _job_backoff(
  attempt integer,
  backoff text,
  factor double precision,
  delay interval,
  max_delay interval,
  jitter numrange,
  settings queue
)
returns interval
language sql
volatile
return _backoff(
  attempt,
  coalesce(backoff, settings.retry_backoff),
  coalesce(factor, settings.retry_factor),
  coalesce(delay, settings.retry_delay),
  _max_retry_delay(delay, max_delay, settings),
  coalesce(jitter, settings.retry_jitter));

comment on function _job_backoff(integer,text,double precision,interval,interval,numrange,queue) is 'Private: returns the delay after a job''s failed attempt, given its own retry settings. One that is null comes from `settings`, the version of its queue at enqueue.';

create or replace function _max_cost()
returns bigint
language sql
immutable
return 1000000000000000;

comment on function _max_cost() is 'Private: returns the highest cost of a job, and the highest amount of a named limit.';

create or replace function _job_cost(cost jsonb, name text)
returns bigint
language sql
immutable
return case when jsonb_typeof(cost -> name) = 'number' and cost -> name >= '0'
  then least(ceil((cost -> name)::numeric), _max_cost())::bigint
  else 1 end;

comment on function _job_cost(jsonb,text) is 'Private: returns what a job with the header `cost` costs of a named limit.';

create or replace function _lane_heads(queue_id bigint, clock timestamptz)
returns table (id bigint, head timestamptz, head_id bigint, tail timestamptz)
language sql
stable
as $$
  select l.id, m.head, m.head_id, m.tail
  from (
    select distinct i.id from lane i
    where i.id between _first_lane(queue_id) and _last_lane(queue_id)
    order by i.id desc
  ) l
  left join _watermark(l.id) m on m.head <= clock
$$;

comment on function _lane_heads(bigint,timestamp with time zone) is 'Private: returns the lanes of a queue in claim order, each with its watermarks. Each priority has a lane, and the highest comes first.';

create or replace function _last_attempt_error(job_id bigint)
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
    select e.error from job_error e
    where e.job_id = _last_attempt_error.job_id
    order by e.number desc
    limit 1);
end
$$;

comment on function _last_attempt_error(bigint) is 'Private: returns the error of a job''s last failed attempt, or null.';

create or replace function _last_excess_start(times timestamptz[], counts bigint[], allowed bigint)
returns setof timestamptz
language sql
stable
as $$
  select max(b.at)
  from (
    select c.at, sum(c.n) over (order by c.at desc) as total from unnest(times, counts) c (at, n)
  ) b
  where b.total > allowed
$$;

comment on function _last_excess_start(timestamp with time zone[],bigint[],bigint) is 'Private: returns one row with the time of the last bucket that must leave a sliding window until the sum of the others is at most `allowed`. It is null if none must.';

create or replace function _lease_in_rounds(
  queue text,
  worker text,
  n integer,
  visibility_timeout interval,
  max_bytes bigint,
  together boolean,
  popping boolean,
  has_side_rows boolean,
  write_limit bigint,
  limits text[] default null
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
  refused_id bigint;
  is_sequence boolean := false;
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
  -- The inlined test is cheap, and the function raises the error.
  if not _is_read_committed() then
    perform _require_read_committed('claiming from a queue with groups or limits');
  end if;
  write_limit := _write_limit_for(n, write_limit);

  for round in 1..max_rounds loop
    -- At the write limit, one more round scans behind the jobs that were parked, and the next claim
    -- continues. Round robin may go on, because it passes a backlog without writing it.
    is_last_round := round > 1 and _writes_until(write_limit) = 0;

    -- 1. Select candidates and lock their groups.
    if limits is null then
      chosen := _choose_candidates(
        target, n, max_bytes, has_side_rows, together, round, write_limit, use_round_robin);
    else
      chosen := _choose_within_limits(
        target, limits, n, max_bytes, has_side_rows, together, round, write_limit, use_round_robin);
      refused_id := chosen.refused_id;
    end if;

    if together then
      is_sequence := exists (
        select from job j
        where j.ctid = chosen.candidates[1]
          and j.group_key is not null and not (select * from _is_tenant(target.id, j.group_key)));
    end if;

    -- 2. Lease those that are still ready. The lease is computed as in _run_claim.
    -- test point: grouped claim update
    return query
    with claimed as (
      update job j
      set token = _next_token(j.token, (select pg_sequence_last_value('epoch'))),
        attempt = j.attempt + 1,
        -- The job of a sequence keeps its slot through retries and releases.
        turn = case when j.group_key is not null then _turn_holds_slot() else j.turn end,
        -- Under max_running, the end of the lease must notify idle consumers.
        awaited = case when target.max_running is null then j.awaited else true end,
        worker = _lease_in_rounds.worker,
        lease_until = least(
          chosen.clock + coalesce(
            (select _note_custom_lease(_lease_in_rounds.visibility_timeout, target.id,
              _lease_in_rounds.worker, chosen.clock)),
            _start_custom_lease(_lease_in_rounds.visibility_timeout, j.id, j.token, chosen.clock),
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
        j.lane_id, j.group_key, j.run_at, _group_position(j) as group_position, j.enqueued_at,
        j.lease_until, j.last_error, j.parent_id, j.children
    )
    select
      c.id, c.token, _lease_in_rounds.queue, c.payload, c.headers, c.attempt,
      coalesce(
        c.max_attempts,
        case when c.settings = target.version then target.max_attempts
          else (select q.max_attempts from queue q where q.version = c.settings) end),
      _priority_of(c.lane_id), c.group_key,
      case when c.attempt > 1 then c.run_at else c.group_position end,
      c.enqueued_at, c.lease_until, chosen.clock, c.last_error, c.parent_id,
      nullif(c.children, 0)
    from claimed c
    -- One suspect affects all rows, because the later jobs of its group are released with it.
    where popping or not exists (select from claimed a where _may_be_suspect(a.last_error))
      or c.id <> all ((select _release_suspects(
        array(select a.id from claimed a), _lease_in_rounds.worker))::bigint[])
    -- Priority and run_at order the groups. No job precedes an earlier one of its group and
    -- priority, which can have a later run_at from an unpark or a retry. The batch of a sequence is
    -- in order whatever the priorities.
    window earlier_in_group as (
      partition by c.group_key collate "C",
        case when c.group_key is null then c.id when not is_sequence then c.lane_id end
      order by c.group_position, c.id)
    order by min(c.lane_id) over earlier_in_group desc, max(c.run_at) over earlier_in_group,
      c.group_position, c.id;
    get diagnostics taken = row_count;

    -- 3. Charge the named limits, and apply the pauses and rates of groups, if the queue has any.
    if limits is not null then
      perform _charge_limits(target.id, limits, chosen.ids, refused_id, chosen.clock);
    end if;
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
    too_few_jobs := taken < case when together or chosen.reached_target then 1 else n end
      and refused_id is null;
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

comment on function _lease_in_rounds(text,text,integer,interval,bigint,boolean,boolean,boolean,bigint,text[]) is 'Private: claims up to n jobs from a queue with groups or limits. `has_side_rows` means that the queue may have dependencies or a max_run_time. `limits` are its named limits, whose locks the caller holds, or null. The other arguments are as in _run_claim.';

create or replace function _limit_findings()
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
  select 'info', 'unused limit', format('limit "%s"', l.name),
    format('no queue uses the limit of %s per %s, so it holds no job', l.amount, l.per),
    'Name it in the option limits of its queues, or drop it with drop_limit.'
  from list_limits() l
  where l.queues = '{}';

  return query
  select 'info', 'paused limit', format('limit "%s"', l.name),
    format('the limit of %s per %s is paused without end, and holds queue "%s"%s',
      l.amount, l.per, l.queues[1],
      ' and ' || nullif(cardinality(l.queues) - 1, 0) || ' more'),
    format('If the reason for the pause has ended, run: select %I.pause_limit(%L, ''0'');',
      current_schema(), l.name)
  from list_limits() l
  where l.paused and l.paused_until is null and l.queues <> '{}';

  return query
  select 'warning', 'oversized job', format('queue "%s"', q.name),
    format('job %s costs %s, but limit "%s" is %s per %s', o.id, o.cost, o.name, o.amount, o.per),
    'Such a job runs alone in an empty window, and exceeds the limit. Split its work, correct its '
      'cost, or raise the limit with set_limit.'
  from queue q
  cross join lateral _queue_limits(q.id) u (names)
  cross join lateral (
    select j.id, _job_cost(j.headers -> 'cost', n.name) as cost, n.name, n.amount, n.per
    from (select * from named_limit x where x.name = any (u.names) offset 0) n
    cross join lateral _queue_lanes(q.id, clock) l
    cross join lateral _first_jobs(l.id, l.tail, 'infinity', _lane_sample_size()) j
    where _job_cost(j.headers -> 'cost', n.name) > n.amount
    limit 1
  ) o
  where q.current
  order by q.name;
end
$$;

comment on function _limit_findings() is 'Private: returns doctor''s findings about named limits that are unused or paused without end, and jobs that cost more than a whole limit.';

create or replace function _limit_state(name text, clock timestamptz)
returns table (
  amount bigint,
  per interval,
  span interval,
  paused_until timestamptz,
  used bigint,
  seq bigint,
  started_at timestamptz[],
  costs bigint[],
  line limit_place[]
)
language sql
stable
as $$
  select l.amount, l.per, l.span,
    (select p.until from limit_pause p where p.name = l.name and p.until > clock),
    (select coalesce(sum(s.n), 0)::bigint
      from _recent_starts(u.started_at, u.costs, l.span, clock) s),
    u.seq, u.started_at, u.costs,
    array(
      select row(p.*)::limit_place
      from unnest(u.queue_ids, u.job_ids, u.job_costs, u.priorities, u.since, u.fits_at)
        p (queue_id, job_id, cost, priority, since, fits_at)
      where p.fits_at > clock - _place_timeout())
  from (
    select x.*, x.per + least(x.per / 10, '1 second') as span
    from named_limit x
    where x.name = _limit_state.name collate "C"
    offset 0
  ) l
  left join lateral (
    select * from limit_usage x where x.name = l.name order by x.seq desc limit 1
  ) u on true
  -- Otherwise `line` would be a subquery in the call of _places_ahead, which prevents inlining.
  offset 0
$$;

comment on function _limit_state(text,timestamp with time zone) is 'Private: returns one row with a named limit and its usage at `clock`, or no row if the limit does not exist.';

create or replace function _limit_waits(
  queue_id bigint,
  limits text[],
  job_id bigint,
  since timestamptz,
  clock timestamptz
)
returns table (
  name text,
  amount bigint,
  per interval,
  paused_until timestamptz,
  used bigint,
  reserved bigint,
  cost bigint,
  fits_at timestamptz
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
  subject record;
begin
  select _priority_of(j.lane_id) as priority, j.headers -> 'cost' as cost into subject
  from job j where j.id = job_id;
  return query
  select n.name collate "default", l.amount, l.per, l.paused_until, l.used, turn.reserved, c.cost,
    case when c.cost > 0 then greatest(turn.at, (
      select e.at + l.span from _last_excess_start(l.started_at, l.costs, c.allowed) e (at)
      where l.used > c.allowed)) end
  from unnest(limits) n (name)
  cross join lateral _limit_state(n.name, clock) l
  cross join lateral (
    select x.cost, greatest(l.amount - x.cost, 0) as allowed
    from (select case when job_id is null then 0 else _job_cost(subject.cost, n.name) end) x (cost)
  ) c
  -- Assume that the jobs before it in the line start when they fit. Its turn comes when a start
  -- leaves the window, if the starts of one window before and after that time leave room for it.
  -- A long line thus wakes one consumer after the other, and not all of them for each start.
  cross join lateral (
    select min(s.at + l.span) filter (where s.later <= c.allowed) as at,
      least(sum(s.reserved), l.amount)::bigint as reserved
    from (
      select e.at, e.reserved, coalesce(sum(e.n) over (order by e.at range between
        interval '1 microsecond' following and 2 * l.span - interval '1 microsecond' following), 0)
      from (
        select clock - l.span, 0, 0
        union all
        select u.at, u.n, 0 from unnest(l.started_at, l.costs) u (at, n) where u.at > clock - l.span
        union all
        select greatest(p.fits_at, clock), p.cost, case when p.is_near then p.cost else 0 end
        from _places_ahead(l.line, l.amount, l.span, queue_id, subject.priority, since, clock) p
        where p.fits_at < 'infinity'
      ) e (at, n, reserved)
    ) s (at, reserved, later)
  ) turn;
end
$$;

comment on function _limit_waits(bigint,text[],bigint,timestamp with time zone,timestamp with time zone) is 'Private: returns how each of a queue''s named limits applies to a job, as the queue''s next one. `reserved` is what it must leave for other queues. `fits_at` is when the limit is expected to have room for it, apart from a pause. It is null or `clock` if there is room now.';

create or replace function _limits_of_queues(queue_ids bigint[])
returns text[]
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
    select distinct unnest(l.names) collate "C"
    from unnest(queue_ids) n (id)
    -- A drop leaves the options that were locked.
    cross join lateral (select from queue v where v.id = n.id and v.current offset 0) q
    cross join lateral (select * from _queue_limits(n.id) offset 0) l (names)
    order by 1);
end
$$;

comment on function _limits_of_queues(bigint[]) is 'Private: returns the sorted names of the named limits that any of the queues uses.';

create or replace function _maintain_if_due(queue_id bigint)
returns boolean
language sql
volatile
return case
  when not _claim_must_maintain(queue_id, _defers_maintenance()) then null
  -- Only its own maintenance keeps a claim from reading a whole run of expired jobs.
  when not _is_maintained_by_others(queue_id) or _starts_with_expired_job(queue_id, _now())
  then _maintain_for_claim(queue_id)
end;

comment on function _maintain_if_due(bigint) is 'Private: runs the maintenance of a claim''s queue, unless it is not due or another session runs it. It returns null if it has done nothing, and otherwise whether the claim may proceed.';

create or replace function _merge_candidates(free bigint[], candidates tid[])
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
  return array(
    select x.ctid
    from job x
    where x.ctid = any (candidates || array(
      select y.ctid from job y where y.id = any (free) and y.group_key is null))
    window later_in_group as (
      partition by x.group_key collate "C",
        case when x.group_key is null then x.id else x.lane_id end
      order by _group_position(x) desc, x.id desc)
    order by x.lane_id desc, min(x.run_at) over later_in_group, min(x.id) over later_in_group,
      _group_position(x), x.id);
end
$$;

comment on function _merge_candidates(bigint[],tid[]) is 'Private: merges ungrouped jobs (free) and grouped candidates into claim order.';

create or replace function _named_limit_lock_key(name text)
returns bigint
language sql
stable
return hashtextextended(name collate "C", 'limit_usage'::regclass::bigint);

comment on function _named_limit_lock_key(text) is 'Private: returns the key of the advisory lock that serializes the claims under a named limit.';

create or replace function _next_in_tenants(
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
  max_own constant integer := 200;
  max_urgent constant integer := 1000;
begin
  return array(
    -- 1. Decide how many jobs each tenant can start. A batch needs only one free slot.
    with tenant as materialized (
      select g.key, g.idx, coalesce(run, least(g.share, slots.free)) as n, oldest.*
      from unnest(groups, shares) with ordinality g (key, share, idx)
      cross join lateral (
        -- A group with unlimited slots needs no count, and can have many holders.
        select target.group_limit - count(*) as free
        from _holders_in_group(target.id, g.key, tail) h
        where target.group_limit < unlimited() and h.lease_until is not null
      ) slots
      -- 2. Read its oldest jobs in each state.
      cross join lateral (
        select array_agg(o.ctid) as ctids, min(o.lane_id) as lowest_lane
        from (
          (
            select h.ctid, h.lane_id
            from _holders_in_group(target.id, g.key, tail) h
            where h.run_at <= clock and h.lease_until is null
            order by h.run_at
            limit coalesce(run, least(g.share, slots.free)) + _holder_lookahead()
          )
          union all
          select w.ctid, w.lane_id
          from (values (_turn_queued()), (_turn_unparked())) state (turn)
          cross join lateral (
            select x.ctid, x.lane_id
            from (
              select * from _waiting_in_group(target.id, g.key, state.turn, tail, clock) y
              where y.run_at <= clock and (y.expires_at is null or y.expires_at > clock)
              -- _evaluate_next_in_groups may have left some of the first jobs unevaluated.
              limit coalesce(run, least(g.share, slots.free)) + 10
            ) x
            where not x.unevaluated
            limit coalesce(run, least(g.share, slots.free))
          ) w
        ) o
        where slots.free > 0
      ) oldest
      -- A dead job that blocks the group takes all slots. The subquery runs once, and saves the
      -- lookup for each group if no group of the queue is blocked.
      where slots.free > 0 and not exists (
        select from dead_job d
        where exists (select from dead_job x where x.queue_id = target.id and x.blocks)
          and d.queue_id = target.id and d.group_key = g.key and d.blocks
        offset 0)
    ), urgent as materialized (
      -- 3. The tenants share one scan of the higher lanes, which goes only as far as they need.
      select j.ctid, j.group_key, l.id as lane_id
      from _lane_heads(target.id, clock) l
      cross join lateral (
        select * from _due_in_lane(l.id, l.head, l.head_id, clock) x where x.ready limit max_urgent
      ) j
      where l.id > (select min(t.lowest_lane) from tenant t)
      limit max_urgent
    )
    select chosen.ctid
    from tenant t
    -- 4. If the highest lane that has work is above its oldest jobs, search for its jobs there.
    cross join (select (select u.lane_id from urgent u limit 1)) top (lane_id)
    cross join lateral (
      select array(
        select o.ctid
        from (
          select * from _waiting_in_group(target.id, t.key, _turn_queued(), tail, clock) w
          where t.lowest_lane < top.lane_id
          limit max_own
        ) o
        where o.lane_id = top.lane_id and o.run_at <= clock and not o.unevaluated
        limit t.n)
      offset 0
    ) own (ctids)
    cross join lateral (
      select own.ctids || array(
        select u.ctid from urgent u
        where t.lowest_lane < top.lane_id and cardinality(own.ctids) < t.n and u.group_key = t.key
        limit t.n)
      offset 0
    ) higher (ctids)
    -- Round robin gives a tenant its turn if its newest job is in the lane. If backlogs hide the
    -- others from both searches, that job uses the turn.
    left join lateral (
      select w.ctid, w.lane_id
      from job w
      where t.lowest_lane < top.lane_id and higher.ctids = '{}'
        and _queue_of(w.lane_id) = target.id and w.group_key = t.key and w.turn = _turn_queued()
        and _group_position(w) between tail and clock
      order by _group_position(w) desc, w.id desc
      limit 1
    ) newest on newest.lane_id = top.lane_id
    -- 5. Choose the first of these jobs.
    left join lateral _first_parked(target.id, t.key, 1, clock) parked on true
    cross join lateral (
      select j.ctid, j.lane_id, _group_position(j) as group_position, j.id
      from job j
      where j.ctid = any (t.ctids || higher.ctids || newest.ctid)
        and j.run_at <= clock
        and not _needs_evaluation(j.linked, j.children)
        and (j.expires_at is null or j.expires_at > clock)
        -- No job passes a parked one, or new jobs could starve those. A slot holder may, because
        -- its slot does not count as free, so that job may never be unparked.
        and ((-j.lane_id, _group_position(j), j.id)
            > (-parked.lane_id, parked.group_position, parked.id)
          and j.turn <> _turn_holds_slot()) is not true
      order by j.lane_id desc, _group_position(j), j.id
      limit t.n
    ) chosen
    order by t.idx, chosen.lane_id desc, chosen.group_position, chosen.id);
end
$$;

comment on function _next_in_tenants(queue,text[],integer[],timestamp with time zone,timestamp with time zone,integer) is 'Private: returns the ctids of the jobs that may run next in groups with several slots. Those of one group are ordered by priority, and then by position.';

create or replace function _notify_of_tick(changed schedule)
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  clock constant timestamptz := _now();
begin
  perform _notify_of_jobs(q.id, can_start => changed.tick_at <= clock) from queue q
  where q.name = changed.queue and q.current and changed.tick_at < clock + interval '1 minute';
end
$$;

comment on function _notify_of_tick(schedule) is 'Private: notifies the idle consumers of a schedule''s queue if its new tick is soon.';

create or replace function _outage(target queue, clock timestamptz)
returns table (jobs bigint, example bigint, duration interval)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  latest_start constant timestamptz := clock - interval '30 seconds';
  failing record;
  reported_until timestamptz;
  success_at timestamptz;
  reported record;
begin
  -- Without workers no success is reported. The last condition saves the scan in a queue that is
  -- busy and healthy.
  if not exists (select from worker_report) or _is_paused(target.id, target.paused) or exists (
    select from queue_minute m
    where m.minute = date_bin('1 minute', clock, 'epoch') and m.queue_id = target.id
      and m.completed_at > latest_start)
  then
    return;
  end if;

  -- 1. Find the failing jobs, when each failed first and last, and the sequence that it holds.
  select array_agg(j.id) as ids, array_agg(f.first_at) as first_at, array_agg(f.last_at) as last_at,
    array_agg(j.group_key) as keys, min(f.first_at) as since
  into failing
  from _queue_lanes(target.id, clock) l
  cross join lateral (
    select s.id from _first_jobs(l.id, l.tail, clock, _lane_sample_size()) s where s.token > 0
    union
    select s.id from _first_jobs(l.id, clock, '294276-01-01Z', _lane_sample_size()) s
    where s.token > 0
    union
    select s.id
    from (
      select r.id, r.token from job r
      where r.lane_id = l.id and r.lane_id > 0 and r.run_at between l.tail and clock
      order by r.run_at desc, r.id desc
      limit 100
    ) s
    where s.token > 0
  ) seen
  cross join lateral (
    select x.id, case when x.turn = _turn_holds_slot() then x.group_key end as group_key,
      _failed_runs(x.id, x.attempt, x.last_error) - (x.lease_until is not null)::integer as failures
    from job x
    where x.id = seen.id and x.last_error is not null
      -- The jobs of an outbox have their own finding.
      and not _is_outbox_job(x.max_attempts, x.headers)
      -- A running job may have recovered from one failure, and simply take long.
      and case when x.lease_until is null then _substate(x.id, clock) = 'retrying'
        else _failed_runs(x.id, x.attempt, x.last_error) >= _failure_threshold() end
      and not _is_stop_announced(x.id, x.token)
    offset 0
  ) j
  cross join lateral (
    select min(e.failed_at) as first_at, max(e.failed_at) as last_at
    from _latest_failures(j.id, j.failures) e
  ) f
  where f.first_at > clock - interval '24 hours';
  if coalesce(cardinality(failing.ids), 0) < 3 then
    return;
  end if;
  -- This reads the report of every worker, which would take too long for all queues.
  reported_until := (select * from _reported_until(target.name));
  if reported_until is null then
    return;
  end if;

  -- 2. Find the last success. One that precedes all these failures and latest_start has no effect.
  for ago in 0..ceil(date_part('epoch', clock - least(failing.since, latest_start)) / 60)::integer
  loop
    -- Release 0013 recorded only the minute.
    select max(coalesce(m.completed_at, m.minute + interval '1 minute')) into success_at
    from queue_minute m
    where m.minute = date_bin('1 minute', clock, 'epoch') - ago * interval '1 minute'
      and m.queue_id = target.id and m.completed > 0;
    exit when success_at is not null;
  end loop;
  if success_at > latest_start then
    return;
  end if;
  -- Count the successes around the last one, and the recent failures after it.
  select coalesce(sum(m.completed), 0) as completed,
    sum(m.retried_since) filter (where (m.minute + '1 minute' <= success_at) is not true) as retried
  into reported
  from (
    select date_bin('1 minute', t.at, 'epoch')
    from unnest(array[clock, clock - '1 minute'::interval,
      success_at, success_at - '1 minute'::interval]) t (at)
    group by 1
  ) g (minute)
  cross join lateral (
    select * from queue_minute x where x.minute = g.minute and x.queue_id = target.id offset 0) m;
  success_at := coalesce(success_at, '-infinity');

  -- 3. Judge the jobs that began to fail around that success or later. A report follows its
  -- successes by some seconds, in which the first jobs of all sequences can fail.
  return query
  select count(*), min(j.id), clock - least(greatest(success_at, min(j.first_at)), latest_start)
  from unnest(failing.ids, failing.first_at, failing.last_at, failing.keys)
    j (id, first_at, last_at, key)
  where j.first_at > success_at - interval '1 minute'
  having count(*) >= 3
    -- A queue that has finished its work, except for a few retries, reports no success either.
    and (count(*) * 4 > reported.completed or count(*) filter (
      where j.last_at > success_at or (select * from _has_parked_jobs(target.id, j.key))) >= 3)
    -- After an idle time, the first failures precede the first report of a success. Behind a
    -- backlog, only the newest failures are examined, so the reported ones count too.
    and (reported.retried >= 20 or min(j.first_at) <= latest_start and reported_until > success_at
      and count(*) filter (where j.first_at <= reported_until) >= 3);
end
$$;

comment on function _outage(queue,timestamp with time zone) is 'Private: returns one row if a queue''s jobs are failing and its workers report no success. `duration` is a lower bound of the time without a success.';

create or replace function _own_place(queue_id bigint, limits text[], clock timestamptz)
returns limit_place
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
    select p
    from _limit_state(limits[1], clock) l
    cross join lateral unnest(l.line) p
    where case when p.queue_id = _own_place.queue_id then _is_valid_place(p, clock) end);
end
$$;

comment on function _own_place(bigint,text[],timestamp with time zone) is 'Private: returns the place of a queue in the lines of its named limits, or null.';

create or replace function _pass_wait_deadline(job_id bigint, name text)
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
  update job_step s
  set deadline = s.created_at
  where s.job_id = _pass_wait_deadline.job_id and s.depth = 0 and not s.is_signal
    and s.name = _pass_wait_deadline.name collate "C";
end
$$;

comment on function _pass_wait_deadline(bigint,text) is 'Private: moves the deadline of a job''s wait into the past.';

create or replace function _place_timeout()
returns interval
language sql
immutable
return interval '1 second';

comment on function _place_timeout() is 'Private: returns how long a place in a line lasts after its job can fit.';

create or replace function _places_ahead(
  line limit_place[],
  amount bigint,
  span interval,
  queue_id bigint,
  priority integer,
  since timestamptz,
  clock timestamptz
)
returns table (cost bigint, priority integer, fits_at timestamptz, is_near boolean)
language sql
stable
as $$
  select least(p.cost, amount), p.priority, p.fits_at, p.fits_at < clock + span
  from unnest(line) p
  where p.queue_id <> _places_ahead.queue_id
    and (-p.priority, p.since, p.queue_id) < (
      -_places_ahead.priority, coalesce(_places_ahead.since, 'infinity'), _places_ahead.queue_id)
    -- A line can have hundreds of places, so only those that hold back many jobs are tested. Any
    -- other that is no longer valid wastes just the room that its job would have used.
    and case
      when p.fits_at < clock + span
        and (10 * p.cost >= amount or p.priority > _places_ahead.priority)
      then _is_valid_place(p, clock)
      else true end
$$;

comment on function _places_ahead(limit_place[],bigint,interval,bigint,integer,timestamp with time zone,timestamp with time zone) is 'Private: returns the places that precede a job of a queue in the line of a named limit.';

create or replace function _postponed_side_rows(ids bigint[])
returns table (side_table regclass, address tid, job_id bigint)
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
  select s.tableoid::regclass, s.ctid, s.job_id from attempt_start s where s.job_id = any (ids)
  union all
  select s.tableoid, s.ctid, s.job_id from job_error s where s.job_id = any (ids) and s.number = 1
  union all
  select s.tableoid, s.ctid, s.job_id from job_step s
  where s.job_id = any (ids) and (s.sweep_at is not null) is true
  union all
  select s.tableoid, s.ctid, s.job_id from step_failure s where s.job_id = any (ids)
  union all
  select s.tableoid, s.ctid, s.job_id from retry_state s where s.job_id = any (ids)
  union all
  select s.tableoid, s.ctid, s.job_id from run_limit s where s.job_id = any (ids)
  union all
  select s.tableoid, s.ctid, s.job_id from job_retention s where s.job_id = any (ids)
  union all
  select s.tableoid, s.ctid, s.job_id from failure_hook s where s.job_id = any (ids)
  union all
  select f.tableoid, f.ctid, f.id
  from (
    select s.tableoid, s.ctid, s.job_id as id, s.died_at from follow_up s where s.job_id = any (ids)
    union all
    select s.tableoid, s.ctid, s.letter_id, s.died_at from follow_up s where s.letter_id = any (ids)
    offset 0
  ) f
  -- Its first check is a day after the death, and until then doctor needs the row.
  where f.died_at <= _now() - interval '24 hours'
  union all
  select s.tableoid, s.ctid, x.job_id
  from job_external_id x
  cross join lateral (
    select f.tableoid, f.ctid from job_external_id f
    where f.external_id = x.external_id and f.queue_id = x.queue_id and f.number = 1
    offset 0
  ) s
  where x.job_id = any (ids);
end
$$;

comment on function _postponed_side_rows(bigint[]) is 'Private: returns the side rows of these jobs whose next check a sweep may have put off until the job''s history expires, or for as long as the job is dead.';

create or replace function _prune_parked_ranks(queue_id bigint, key text, n bigint)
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
  hint record;
  outdated tid[];
begin
  for hint in
    select p.ctid, exists (
        select from job j
        where j.id = p.job_id
          -- As a row, these columns cannot make the planner choose the index job_line.
          and row(j.turn, j.lane_id, j.resume_at, j.group_key) is not distinct from
            row(_turn_parked_group(), p.lane_id, p.group_position, p.group_key)
        offset 0) as applies
    from parked_rank p
    where p.queue_id = _prune_parked_ranks.queue_id and p.group_key = key
    order by p.lane_id desc, p.group_position, p.job_id
    limit n
  loop
    exit when hint.applies;
    outdated := outdated || hint.ctid;
  end loop;
  if outdated is not null then
    delete from parked_rank p
    where p.ctid = any (array(
      select x.ctid from parked_rank x where x.ctid = any (outdated) for update skip locked));
  end if;
end
$$;

comment on function _prune_parked_ranks(bigint,text,bigint) is 'Private: deletes up to n of a tenant''s first hints, until one still applies.';

create or replace function _prune_unlisted(schedule_name text)
returns boolean
language plpgsql
volatile
set search_path from current
as $$
declare
  clock constant timestamptz := _now();
begin
  perform
  from declared_schedule d
  join schedule s on s.name = d.schedule and s.changed_at = d.changed_at
  where d.schedule = schedule_name collate "C" and not s.paused
    and (d.instance is null or d.dormant_since is not null)
    and not exists (select from _schedule_declarers(schedule_name, clock))
  for update;
  if not found then
    return false;
  end if;
  return _delete_schedule(schedule_name);
end
$$;

comment on function _prune_unlisted(text) is 'Private: deletes a schedule that its application no longer lists, unless it is paused or workers may need it. Returns whether it did.';

create or replace function _queue_limits(queue_id bigint)
returns setof text[]
language sql
stable
as $$
  select array(select jsonb_array_elements_text(o.value))
  from queue_option o
  where o.queue_id = _queue_limits.queue_id and o.name = 'limits'
$$;

comment on function _queue_limits(bigint) is 'Private: returns one row with the sorted names of a queue''s named limits, or no row if it has none.';

create or replace function _queues_of_limits(names text[])
returns table (id bigint, name text)
language sql
stable
as $$
  select q.id, q.name
  from (
    select i.queue_id from queue_option i where i.name = 'limits' and i.value <question mark>| names offset 0
  ) o
  cross join lateral (select * from queue v where v.id = o.queue_id and v.current offset 0) q
$$;

comment on function _queues_of_limits(text[]) is 'Private: returns the queues that use any of the named limits.';

create or replace function _queues_of_service(declared declared_schedule)
returns text[]
language plpgsql
stable
set search_path from current
as $$
begin
  return declared.queues || (
    select f.queues from schedule_definition f
    where f.schedule = declared.schedule and f.digest = declared.digest);
end
$$;

comment on function _queues_of_service(declared_schedule) is 'Private: returns the queues of the last declarer of a schedule and of its code, or null if they are unknown.';

create or replace function _rate_limited_until(target queue, state throttle)
returns setof timestamptz
language sql
stable
as $$
  select e.until + coalesce(target.rate_interval - state.counted_for, '0')
  from _last_excess_start(state.counted_until, state.counted, target.rate_limit - 1) e (until)
$$;

comment on function _rate_limited_until(queue,throttle) is 'Private: returns one row with the time from which a queue''s rate_limit allows a start. It is null or in the past if it allows one now.';

create or replace function _recent_starts(
  times timestamptz[],
  counts bigint[],
  span interval,
  clock timestamptz
)
returns table (at timestamptz, n bigint)
language sql
stable
as $$
  select max(c.at), sum(c.n)::bigint
  from unnest(times, counts) c (at, n)
  where c.at > clock - span
  group by date_bin(span / 100, c.at, timestamptz '2000-01-01 00:00:00+00')
$$;

comment on function _recent_starts(timestamp with time zone[],bigint[],interval,timestamp with time zone) is 'Private: returns the buckets of a sliding window that still count at `clock`.';

create or replace function _record_parked_ranks(job_ids bigint[])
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
  insert into parked_rank (queue_id, group_key, lane_id, group_position, job_id, sweep_at)
  select g.queue_id, g.group_key, u.lane_id, u.position, u.id, _now() + interval '1 hour'
  from (
    select _queue_of(j.lane_id) as queue_id, j.group_key, array_agg(j.id) as ids,
      array_agg(j.lane_id) as lanes, array_agg(j.resume_at) as positions
    from (
      select x.id, x.lane_id, x.group_key, x.turn, x.resume_at from job x where x.id = any (job_ids)
      offset 0
    ) j
    where j.turn = _turn_parked_group()
    group by 1, 2
  ) g
  cross join lateral (
    select min(l.id) from lane l
    where l.id between _first_lane(g.queue_id) and _last_lane(g.queue_id)
  ) lowest (id)
  cross join lateral unnest(g.ids, g.lanes, g.positions) u (id, lane_id, position)
  where (select * from _is_tenant(g.queue_id, g.group_key)) and u.lane_id > lowest.id;
end
$$;

comment on function _record_parked_ranks(bigint[]) is 'Private: writes the hints for those of the jobs that are parked in a tenant, above the lowest lane of their queue.';

create or replace function _recover_leases(
  retryable bigint[],
  failed bigint[],
  errors text[],
  refunded bigint[]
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
  unrenewed constant bigint[] := array(
    select unnest(retryable) except select unnest(overdue || refunded));
  -- A lease that was not renewed suggests that the job crashed its worker, unless the worker had
  -- begun to stop, or has reported an outage.
  stopped constant bigint[] := array(
    select j.id from job j where j.id = any (unrenewed) and _is_stop_announced(j.id, j.token));
  crashed constant bigint[] := array(select unnest(unrenewed) except select unnest(stopped));
begin
  perform _record_suspects(crashed);
  perform _record_crashes(crashed);
  perform _record_stopped_attempts(stopped);
  perform _carry_crash_count(j.id, j.token) from job j where j.id = any (refunded);
  perform _end_leases(
    array_agg(u.id order by u.id),
    -- An overdue job gets its backoff, as after any failure. The others are due at once.
    array_agg(case when u.id <> all (overdue) then interval '0' end order by u.id),
    array_agg(case when _is_in_sorted(u.id, failed) then errors[width_bucket(u.id, failed)] end
      order by u.id),
    refunded, expired => true)
  from unnest(retryable) u (id);
end
$$;

comment on function _recover_leases(bigint[],bigint[],text[],bigint[]) is 'Private: ends expired leases whose jobs will run again, and counts their crashes.';

create or replace function _relation_classes()
returns table (name text, class text, flushed boolean)
language sql
immutable
set search_path from current
as $$
  select unnest(v.names), v.class, v.flushed
  from (
    values
      ('jobs', true, array[
        'job', 'dead_job', 'done_job', 'dedup', 'link', 'job_error', 'job_external_id',
        'run_limit', 'suspect', 'passed_over', 'group_cursor', 'job_retention', 'dead_purge',
        'dead_scan', 'failure_hook', 'follow_up', 'crash_count', 'throttle', 'replacement',
        'attempt_start', 'custom_lease', 'group_throttle', 'passed_producer', 'postponed_job',
        'job_step', 'job_wait', 'step_failure', 'stopping_lease', 'stopped_attempt', 'retry_state',
        'discarded_job', 'imported_job', 'limit_usage', 'parked_rank']),
      ('jobs', false, array[
        'lost_ids', 'mark', 'mark_seq_seq', 'throttle_seq_seq', 'replacement_seq_seq']),
      ('logged', true, array[
        'schedule', 'schedule_declaration', 'schedule_owner', 'moved_jobs', 'schedule_option',
        'queue_minute', 'worker_report', 'group_sweep', 'group_setting', 'pruned_pause',
        'death_count', 'task_minute', 'queue_pause', 'declared_schedule', 'schedule_report',
        'operator_action', 'limit_pause', 'schedule_definition']),
      ('logged', false, array[
        'queue', 'queue_id_seq', 'queue_version_seq', 'queue_option', 'lane',
        'remote_subscription', 'subscription', 'access_grant', 'routine', 'alembic_version',
        'job_id_seq', 'epoch', 'timeline', 'last_sweep', 'sweep_cursor', 'named_limit',
        'task_options_from']),
      ('unlogged', false, array[
        'import_line', 'import_id'])
  ) v (class, flushed, names)
$$;

comment on function _relation_classes() is 'Private: returns each table and sequence, except partitions, with its storage class and whether Django''s flush empties it.';

create or replace function _release_ticks(schedule_name text)
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  clock constant timestamptz := _now();
  released schedule;
begin
  -- A concurrent sweep may be holding the ticks back, which the update alone would not see.
  perform from schedule s where s.name = schedule_name collate "C" for update;
  -- The error of a due tick stays until that tick fires. Any other is that of _resolve_schedule.
  update schedule s
  set due_at = s.tick_at, last_error = case when s.tick_at <= clock then s.last_error end
  where s.name = schedule_name collate "C" and not s.paused
    and (s.due_at <> s.tick_at or s.last_error is not null)
  returning s.* into released;
  if found then
    perform _notify_of_tick(released);
  end if;
end
$$;

comment on function _release_ticks(text) is 'Private: makes the ticks due that a schedule has held back for lack of a worker.';

create or replace function _reported_until(queue text)
returns setof timestamptz
language sql
stable
as $$
  select min(w.last_seen_at) from workers w
  where w.state in ('live', 'stalled') and _serves_queue(w.queues, queue)
$$;

comment on function _reported_until(text) is 'Private: returns one row with the time up to which every live worker of a queue has reported its outcomes. It is null if the queue has no such worker.';

create or replace function _requeue_late_jobs(lane_id bigint, ids bigint[])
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
  -- The clock is read after this call, so that no watermark has passed the new run_at.
  perform _register_producer(lane_id);
  update job j
  set run_at = _now(),
    -- The tail can now pass the job's position, and the search for queued jobs starts there. A job
    -- between attempts keeps its slot.
    turn = case when j.turn <> _turn_holds_slot() then _turn_unparked() else j.turn end,
    -- A job keeps its position if it has a group or becomes unparked.
    resume_at = case when j.group_key is not null or j.turn <> _turn_holds_slot()
      then _group_position(j) end,
    -- Jobs of its group may be parked behind it.
    awaited = j.awaited or j.turn is not null
  where j.id = any (ids);
end
$$;

comment on function _requeue_late_jobs(bigint,bigint[]) is 'Private: gives jobs that were committed below their lane''s head a new run_at above it, where claims find them.';

create or replace function _require_limits(names text[])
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
  missing text collate "default";
begin
  select coalesce('limit "' || left(u.name, 200) || '"', 'the name is null') into missing
  from unnest(names) u (name)
  where not exists (select from named_limit l where l.name = u.name collate "C" for key share)
  limit 1;
  if found then
    raise exception 'no such limit'
      using errcode = '22023', detail = missing, hint = 'Create it with set_limit.';
  end if;
end
$$;

comment on function _require_limits(text[]) is 'Private: rejects a name that is not a named limit.';

create or replace function _resolve_schedule(schedule_name text)
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  declared declared_schedule;
  clock timestamptz;
  chosen record;
  detail text;
begin
  select d.* into declared
  from declared_schedule d
  join schedule s on s.name = d.schedule and s.changed_at = d.changed_at
  where d.schedule = schedule_name collate "C"
  for update skip locked;
  if not found then
    return;
  end if;
  clock := _now();

  -- 1. The schedule stays with its service while that has a live worker, but the application that
  -- had it first takes it back. Within a service, the definition that was first seen last applies.
  with declarer as (
    select * from _schedule_declarers(schedule_name, clock)
  ), service as (
    select w.application, w.queues from declarer w where w.application = declared.first_application
    union all
    select declared.application, _queues_of_service(declared)
    limit 1
  )
  select w.* into chosen
  from declarer w, service v
  order by _is_same_service(w.application, w.queues, v.application, v.queues) desc,
    w.seen desc nulls last, w.first_seen_at desc, w.instance
  limit 1;

  -- 2. Without a live declarer, it fires until its service runs. That of a script always fires.
  if not found then
    update declared_schedule d set dormant_since = clock
    where d.schedule = declared.schedule and d.instance is not null and d.dormant_since is null
      and exists (
        select from schedule s, schedule_report r
        where s.name = declared.schedule and r.silent_at > clock
          and _is_of_service(declared, s.queue, r.application, r.queues));
    return;
  end if;

  -- 3. Apply the definition. One that is not stored keeps the schedule as it is.
  if chosen.seen is null then
    chosen.application := declared.application;
  elsif chosen.digest is distinct from declared.digest then
    begin
      perform _apply_definition(declared, f)
      from schedule_definition f where f.schedule = declared.schedule and f.digest = chosen.digest;
    exception when others then
      get stacked diagnostics detail = pg_exception_detail;
      -- The withdrawn definition must not fire in the meantime. Each report tries again.
      update schedule s
      set due_at = greatest(s.due_at, chosen.silent_at),
        last_error = left(concat_ws(': ',
          'cannot apply the declared definition', sqlerrm, nullif(detail, '')), 8192)
      where s.name = declared.schedule and not s.paused;
      return;
    end;
  end if;
  perform _set_declarer(declared, chosen.instance, chosen.served, chosen.application);
end
$$;

comment on function _resolve_schedule(text) is 'Private: gives a declared schedule the definition of its live workers. Without any, it makes the schedule dormant if its service runs.';

create or replace function _schedule_conflicts(clock timestamptz)
returns table (name text, detail text, hint text)
language plpgsql
stable
set search_path from current
as $$
declare
  longest_rollout constant interval := interval '1 hour';
  rename constant text := 'Only one definition applies. Give each service''s schedule its own name';
begin
  return query
  select d.schedule,
    case when rival.is_other_service
      then format('live workers of different services declare it differently, and the '
        'definition for queue "%s" applies', s.queue)
      when taken.is_taken then format('application "%s" had it first, and another has changed it',
        d.first_application)
      else 'live workers have declared it differently for an hour' end,
    case when rival.is_other_service then rename || '.'
      when taken.is_taken then format('%s. If the schedule has moved or the application was '
        'renamed, run this, and then restart a worker: select %I.unschedule(%L);',
        rename, current_schema(), d.schedule)
      else rename || ', or finish the rollout. Keep the payload constant.' end
  from declared_schedule d
  join schedule s on s.name = d.schedule and s.changed_at = d.changed_at
  join schedule_definition f on f.schedule = d.schedule and f.digest = d.digest
  cross join lateral (
    select bool_or(
        not _is_same_service(w.application, w.queues, d.application, d.queues || f.queues)
      ) filter (where w.seen <> f.seen) as is_other_service,
      count(distinct w.seen) filter (where w.first_seen_at <= clock - longest_rollout) > 1
        as has_lasted
    from _schedule_declarers(d.schedule, clock) w
  ) rival
  cross join lateral (
    select d.dormant_since is null and d.first_application <> all (f.applications)
      and not _is_same_service(d.application, d.queues || f.queues, d.first_application, (
        select o.queues from schedule_definition o
        where o.schedule = d.schedule and d.first_application = any (o.applications)
        order by o.seen desc
        limit 1))
  ) taken (is_taken)
  where rival.is_other_service or rival.has_lasted or taken.is_taken;
end
$$;

comment on function _schedule_conflicts(timestamp with time zone) is 'Private: returns the schedules for which a declared definition does not apply, except during a rollout.';

create or replace function _schedule_declarers(name text, clock timestamptz)
returns table (
  instance text, digest bytea, seen bigint, application text, served text[], queues text[],
  first_seen_at timestamptz, silent_at timestamptz
)
language sql
stable
as $$
  with live as (
    -- A report of release 0013 has no hash of its list.
    select r.*, coalesce(r.list_digest, _json_digest(r.schedules)) as list
    from schedule_report r where r.silent_at > clock
  ), listed as materialized (
    -- A list can be large, and the workers of one release share it, so read each only once.
    select l.list, decode(l.schedules ->> name, 'base64') as digest
    from (select distinct on (r.list) r.list, r.schedules from live r) l
  )
  select r.instance, l.digest, f.seen,
    case when r.application = any (f.applications) then r.application end,
    r.queues, r.queues || f.queues, r.first_seen_at, r.silent_at
  from listed l
  join live r on r.list = l.list
  left join schedule_definition f on f.schedule = name collate "C" and f.digest = l.digest
  where l.digest is not null
$$;

comment on function _schedule_declarers(text,timestamp with time zone) is 'Private: returns the live workers that declare a schedule.';

create or replace function _schedule_state_columns()
returns text[]
language sql
immutable
return '{times,changed_at,paused,tick_at,due_at,last_run_at,last_job_id,last_skip_at,last_error}'
  ::text[];

comment on function _schedule_state_columns() is 'Private: returns the columns of schedule that are no arguments of the function.';

create or replace function _set_declarer(
  declared declared_schedule,
  instance text,
  served text[],
  application text
)
returns void
language plpgsql
volatile
set search_path from current
as $$
#variable_conflict use_variable
declare
  -- Any service may take the name of a dormant schedule.
  first_application constant text := coalesce(
    case when declared.dormant_since is null then declared.first_application end, application);
begin
  update declared_schedule d
  set (instance, queues, application, first_application, dormant_since) =
    (instance, served, application, first_application, null)
  where d.schedule = declared.schedule
    and (d.instance, d.queues, d.application, d.first_application, d.dormant_since)
      is distinct from (instance, served, application, first_application, null);
  perform _release_ticks(declared.schedule);
end
$$;

comment on function _set_declarer(declared_schedule,text,text[],text) is 'Private: records who declares a schedule, and lets it fire. A script has no instance.';

create or replace function _settle_failures(
  job_ids bigint[],
  tokens bigint[],
  errors text[],
  delays interval[],
  is_final boolean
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
  clock constant timestamptz := _now();
  batch constant record := _sort_batch(job_ids);
  last integer;
  outcomes text[];
  failed record;
  cancelled bigint[];
  retried bigint[];
begin
  -- A batch that is large or repeats an id is settled in slices. They follow the input order, so
  -- all jobs are first locked in id order.
  if batch.slice is not null then
    perform _lock_batch(job_ids, tokens);
    for i in 1..cardinality(job_ids) by batch.slice loop
      last := i + batch.slice - 1;
      outcomes := outcomes || _settle_failures(
        job_ids[i:last], tokens[i:last], errors[i:last], delays[i:last], is_final);
    end loop;
    return outcomes;
  end if;

  -- 1. Lock all jobs that have a valid lease. If the later stages locked their own jobs, they could
  -- deadlock with heartbeat_many.
  select array_agg(x.id) as ids, array_agg(x.error) as errors, array_agg(x.delay) as delays,
    array_agg(x.id) filter (where is_final or x.out_of_attempts) as dead,
    array_agg(x.id) filter (where _may_be_suspect(coalesce(x.error, x.last_error))) as ambiguous,
    bool_or(x.dedup_key is not null) as has_keys
  into failed
  from (
    select j.id, j.dedup_key, j.last_error,
      coalesce(
        errors[_input_index(j.id, batch.ids, batch.indexes)],
        case when is_final then 'failed' end) as error,
      delays[_input_index(j.id, batch.ids, batch.indexes)] as delay,
      j.attempt >= coalesce(
        j.max_attempts,
        (select q.max_attempts from queue q where q.version = j.settings)) as out_of_attempts
    from job j
    where j.id = any (batch.ids)
      and j.token = tokens[_input_index(j.id, batch.ids, batch.indexes)]
      and j.lease_until > clock
    order by j.id
    for update of j
  ) x;

  -- 2. Record the errors while the jobs still have their rows.
  perform _record_errors(failed.ids, failed.errors);

  -- 3. End the jobs that get no further attempt. One that has a successor is cancelled.
  if failed.has_keys then
    cancelled := _cancel_superseded(failed.ids, failed.errors);
    failed.dead := _without_ids(failed.dead, cancelled);
  end if;
  if failed.dead is not null then
    perform _dead_letter_jobs(
      failed.dead, case when is_final then 'failed' else 'max attempts exceeded' end, array(
        select failed.errors[width_bucket(u.id, failed.ids)] from unnest(failed.dead) u (id)));
  end if;

  -- 4. Retry the others.
  if not is_final then
    retried := _end_leases(failed.ids, failed.delays, failed.errors, refunded => null);
    -- These jobs have the error text of an expired lease, but must not count as crashed.
    if failed.ambiguous is not null then
      perform _record_reported_failures(failed.ambiguous);
    end if;
    perform _notify_job_queues(retried);
  end if;

  return array(
    select case
      when _is_in_sorted(u.id, retried) then 'retried'
      when _is_in_sorted(u.id, failed.dead) then 'dead'
      when _is_in_sorted(u.id, cancelled) then 'cancelled'
      else _lost_or_gone(u.id)
    end
    from unnest(job_ids) u (id));
end
$$;

comment on function _settle_failures(bigint[],bigint[],text[],interval[],boolean) is 'Private: fails the current attempts of a batch, and returns the outcomes in input order. A job dies if it has no attempt left, or with `is_final`. Otherwise it is retried.';

create or replace function _store_definition(
  definition jsonb,
  application text,
  queues text[],
  clock timestamptz
)
returns schedule_definition
language plpgsql
volatile
set search_path from current
as $$
#variable_conflict use_variable
declare
  max_unused constant integer := 10;
  name constant text collate "C" := definition ->> 'name';
  stored schedule_definition;
begin
  insert into schedule_definition as f (schedule, digest, definition, seen, applications, queues)
  select name, _json_digest(definition), definition, coalesce(max(o.seen), 0) + 1,
    array_remove(array[application], null), queues
  from schedule_definition o where o.schedule = name
  on conflict on constraint schedule_definition_pkey do update
  -- The upgrade to 0014 has copied the definition from the schedule, which may have been edited.
  set definition = excluded.definition,
    applications = array_remove(f.applications, application) || excluded.applications,
    queues = coalesce(excluded.queues, f.queues)
  returning f.* into stored;

  delete from schedule_definition f
  where f.schedule = name and f.digest = any (array(
    select o.digest
    from schedule_definition o
    where o.schedule = name and o.digest <> stored.digest
      and not exists (
        select from declared_schedule d where d.schedule = name and d.digest = o.digest)
      and o.digest not in (select w.digest from _schedule_declarers(name, clock) w)
    order by o.seen desc
    offset max_unused));
  return stored;
end
$$;

comment on function _store_definition(jsonb,text,text[],timestamp with time zone) is 'Private: stores a definition of a schedule, and forgets the oldest unused ones.';

create or replace function _store_schedule(updated schedule, options jsonb, resume_at timestamptz)
returns boolean
language plpgsql
volatile
set search_path from current
as $$
#variable_conflict use_variable
declare
  clock constant timestamptz := _now();
  before schedule;
begin
  select * into before from schedule s where s.name = updated.name;
  -- Only the definitions are compared.
  updated.changed_at := before.changed_at;
  updated.paused := before.paused;
  updated.tick_at := before.tick_at;
  updated.due_at := before.due_at;
  updated.last_run_at := before.last_run_at;
  updated.last_job_id := before.last_job_id;
  updated.last_skip_at := before.last_skip_at;
  updated.last_error := before.last_error;
  if updated is not distinct from before and options is not distinct from (
    select o.options from schedule_option o where o.schedule = updated.name)
    and not _is_paused_by_import(before)
  then
    return false;
  end if;

  loop
    select * into before from schedule s where s.name = updated.name for update;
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
      else coalesce(resume_at, _tick_after_change(before, updated, clock))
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
  insert into schedule_option select updated.name, options where options is not null;
  perform _notify_of_tick(updated);
  return true;
end
$$;

comment on function _store_schedule(schedule,jsonb,timestamp with time zone) is 'Private: stores the result of _checked_schedule, and returns whether anything changed.';

create or replace function _sweep_side_table(
  side_table regclass,
  n integer,
  period interval default null,
  states text[] default '{live,dead,acked,cancelled}',
  other_id name default null
)
returns boolean
language plpgsql
volatile
set search_path from current
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  due tid[];
begin
  execute format($sql$
    select array(
      select s.ctid from %s s
      where s.sweep_at <= $1
      order by s.sweep_at
      limit $2
      for update skip locked)
    $sql$, side_table)
  into due using clock, n;
  if cardinality(due) = 0 then
    return false;
  end if;
  execute format($sql$
    delete from %s s
    where s.ctid = any ($1) and not exists (
      select
      from (select s.job_id union select s.%s) keeper (id), _stored_job(keeper.id, $2) j
      where j.state = any ($3)
      offset 0)
    $sql$, side_table, quote_ident(coalesce(other_id, 'job_id')))
  using due, clock, states;
  execute format($sql$
    update %s s
    set sweep_at = case
      when 'dead' = any ($4)
        and exists (select from dead_job d where d.id in (s.job_id, s.%s) offset 0) then 'infinity'
      else coalesce($2 + $3, (select * from _next_side_row_check(s.job_id, null, $2))) end
    where s.ctid = any ($1)
    $sql$, side_table, quote_ident(coalesce(other_id, 'job_id')))
  using due, clock, period, states;
  return cardinality(due) = n;
end
$$;

comment on function _sweep_side_table(regclass,integer,interval,text[],name) is 'Private: checks up to n rows of a table with the columns job_id and sweep_at, deletes those whose job is no longer stored, and returns whether more may be due.';

create or replace function _unclaim(job_ids bigint[], tokens bigint[])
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
  claimed record;
  outcomes text[];
  lane record;
  front timestamptz;
begin
  select array_agg(j.id order by j.id) as ids, array_agg(j.run_at order by j.id) as run_ats
  into claimed
  from job j where j.id = any (job_ids);
  outcomes := array(select r.outcome from release_many(job_ids, tokens) r);

  -- These leases have reached no handler, so they must not interrupt a series of crashes.
  perform _carry_crash_count(u.id, u.token)
  from unnest(job_ids, tokens, outcomes) u (id, token, outcome) where u.outcome = 'released';

  for lane in
    select j.lane_id as id, array_agg(j.id) as job_ids
    from job j
    where j.id = any (array(
      select u.id from unnest(job_ids, outcomes) u (id, outcome) where u.outcome = 'released'))
    group by j.lane_id
  loop
    select first_ready.run_at + interval '1 microsecond' into front
    from (select) one
    left join _watermark(lane.id) m on m.head <= clock
    cross join lateral (
      select r.run_at from job r
      where r.lane_id = lane.id
        and r.lane_id > 0
        and (r.run_at, r.id) >= (coalesce(m.head, '-infinity'), coalesce(m.head_id, 0))
        and r.run_at < clock
        and r.lease_until is null
        -- A head passes expired jobs, so this one must outlast the transaction. If it does not, a
        -- sweep moves the returned jobs to the end of the lane.
        and (r.expires_at is null or r.expires_at > clock + interval '1 second')
      order by r.run_at, r.id
      limit 1
      -- test point: unclaim lock
      for update skip locked
    ) first_ready;
    -- Without a backlog, the end of the lane is its front.
    continue when not found;
    update job j
    set run_at = greatest(front, claimed.run_ats[width_bucket(j.id, claimed.ids)])
    where j.id = any (lane.job_ids);
  end loop;
  return outcomes;
end
$$;

comment on function _unclaim(bigint[],bigint[]) is 'Private: releases jobs that have not started, and puts them near the front of their lanes. It returns the outcomes in input order.';

create or replace function _waiting_in_group(
  queue_id bigint,
  key text,
  state integer,
  tail timestamptz,
  due_by timestamptz
)
returns table (
  ctid tid,
  id bigint,
  group_position timestamptz,
  lane_id bigint,
  run_at timestamptz,
  expires_at timestamptz,
  started boolean,
  unevaluated boolean
)
language sql
stable
as $$
  select j.ctid, j.id, _group_position(j), j.lane_id, j.run_at, j.expires_at, _has_started(j.token),
    _needs_evaluation(j.linked, j.children)
  from job j
  where _queue_of(j.lane_id) = queue_id
    and j.group_key = key
    and j.turn = state
    and j.turn <> _turn_holds_slot()  -- The predicate of job_line.
    -- Starting at the queue's tail skips the index entries of finished jobs. Only queued jobs are
    -- known to lie above it, because the others keep their position when their run_at changes.
    and _group_position(j) >= case state when _turn_queued() then tail else '-infinity' end
    and _group_position(j) <= due_by
  order by _group_position(j), j.id
$$;

comment on function _waiting_in_group(bigint,text,integer,timestamp with time zone,timestamp with time zone) is 'Private: returns the jobs of a group that hold no slot, in the order of the group.';

create or replace function _warn_of_missing_limits(existing bigint[])
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  lacking record;
begin
  for lacking in
    select l.fields ->> 'queue' as queue, string_agg(distinct n.name, ', ') as names
    from import_line l
    cross join _imported_id((l.fields ->> 'id')::bigint, 'queue') q (id)
    cross join jsonb_array_elements_text(nullif(l.fields #> '{options,limits}', 'null')) n (name)
    where l.type = 'queue' and q.id = any (existing)
      and n.name <> all (_limits_of_queues(array[q.id]))
    group by 1
    order by 1
  loop
    raise warning 'queue "%" lacks named limits that it has in the export: %',
      lacking.queue, lacking.names
      using errcode = '01JQ1',
        hint = 'The imported jobs run without them. Set the option limits with alter_queue.';
  end loop;
end
$$;

comment on function _warn_of_missing_limits(bigint[]) is 'Private: warns of each existing queue that lacks a named limit which it has in the import.';

create or replace function _warn_of_suspended_jobs(ids bigint[])
returns boolean
language plpgsql
volatile
set search_path from current
as $$
declare
  reasons constant text[] :=
    array_remove(array(select _check_restored_job(u.id) from unnest(ids) u (id)), null);
begin
  if reasons <> '{}' then
    raise warning 'a restored job is suspended'
      using errcode = '01JQ1',
        detail = array_to_string(reasons[1:10], '; '),
        hint = 'Restore or redrive the jobs that it needs, or resume it to run without them.';
  end if;
  return reasons <> '{}';
end
$$;

comment on function _warn_of_suspended_jobs(bigint[]) is 'Private: warns of the restored jobs that do not run by themselves, and returns whether there are any.';

create or replace function _with_parent_mark()
returns text
language sql
immutable
return 'cancelled with its parent';

comment on function _with_parent_mark() is 'Private: returns the link.error of a child that one call has cancelled with its parent.';

create or replace function alter_group_limits(
  queue text,
  group_key text,
  group_limit integer default null,
  rate_limit integer default null,
  rate_interval interval default null,
  reset text[] default '{}'
)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  target queue;
  unknown text collate "default";
  kept group_setting;
begin
  perform _check_caller('alter_group_limits');
  perform _require_read_committed('alter_group_limits');
  select r into unknown
  from unnest(reset) r
  where r is null or r not in ('group_limit', 'rate_limit', 'rate_interval')
  limit 1;
  if found then
    raise exception 'no such limit'
      using errcode = '22023', detail = format('reset names "%s"', left(unknown, 200)),
        hint = 'Use group_limit, rate_limit or rate_interval.';
  end if;
  -- These are the locks of set_group_limits, so no other change falls between the read and it.
  target := _lock_limits(queue, lifting => true);
  select * into kept
  from group_setting s
  where s.queue_id = target.id and s.group_key = alter_group_limits.group_key collate "C";
  return set_group_limits(queue, group_key,
    coalesce(group_limit,
      case when 'group_limit' = any (reset) then null else kept.group_limit end),
    coalesce(rate_limit, case when 'rate_limit' = any (reset) then null else kept.rate_limit end),
    coalesce(rate_interval,
      case when 'rate_interval' = any (reset) then null else kept.rate_interval end));
end
$$;

comment on function alter_group_limits(text,text,integer,integer,interval,text[]) is $comment$
Changes some limits of one group, and keeps the others.

Returns whether anything changed. A null argument leaves its limit unchanged. The ranges are those
of `set_group_limits`.

Arguments:
  queue: The name of the queue.
  group_key: As in `set_group_limits`.
  group_limit: The maximum number of running jobs.
  rate_limit: The maximum number of attempts that start in any `rate_interval`.
  rate_interval: The window of `rate_limit`.
  reset: The names of the limits to remove, so that the queue's apply. A limit that is also given
    gets that value.

Errors: JQ001, 22023; 25001 above READ COMMITTED.

Example:
  select pgq_sql.alter_group_limits(
    'emails', 'customer-7', group_limit => 5, reset => '{rate_limit}');
  -- t
$comment$;

create or replace function apply_task_options(job_ids bigint[], tokens bigint[], options jsonb)
returns table (job_id bigint, max_attempts integer, on_failure_denied boolean)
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
  hook constant jsonb := nullif(options -> 'on_failure', 'null');
  upgraded_at constant timestamptz := (
    select timestamptz 'epoch' + t.last_value * interval '1 microsecond' from task_options_from t);
  given job_request;
  resolved job_request;
  chosen job_request;
  lease record;
  held record;
  origin record;
  own_attempts integer;
  lacks_hook boolean;
  may_enqueue boolean;
  with_context jsonb;
begin
  if _is_open_to_public() then
    perform _check_caller('apply_task_options');
  end if;
  -- 1. Check the arguments.
  perform _check_settle_arrays(job_ids, tokens, '{}', '{}'), _check_options(_without_keys(options,
    '{max_attempts, retry_for, retry_backoff, retry_factor, retry_delay, retry_max_delay,
      retry_jitter, on_failure}'));
  begin
    given := jsonb_populate_record(given, nullif(options, 'null'));
  exception when data_exception then
    raise exception 'options has an invalid value'
      using errcode = '22023', detail = left(sqlerrm, 200);
  end;
  given.options := options;
  given := _checked_request(given);
  resolved := case when _retry_for_option(options) is null then given
    else _apply_retry_for(null, given) end;
  if hook is not null then
    perform _follow_up_request(hook);
  end if;

  for lease in select distinct u.id, u.token from unnest(job_ids, tokens) u (id, token) order by 1
  loop
    -- 2. Lock the job, unless it must keep its options.
    select j.headers, j.redrives, j.max_attempts into held
    from job j
    where j.id = lease.id and j.token = lease.token and j.lease_until > _now()
      and j.enqueued_at > upgraded_at and j.headers -> 'task_options' is distinct from 'false'
    for no key update;
    continue when not found;
    select s.changed_at, s.max_attempts into origin
    from schedule s where s.name = (held.headers ->> 'schedule') collate "C";
    continue when origin.changed_at <= upgraded_at;
    -- The limit that _enqueue_tick gives a frequent schedule only stands in for the queue's.
    own_attempts := case when found and origin.max_attempts is null
      then nullif(held.max_attempts, _frequent_attempts()) else held.max_attempts end;

    -- 3. Store on_failure. It adds a job to any queue, which only a producer may do.
    lacks_hook := hook is not null and _failure_hook(lease.id, held.redrives) is null;
    if lacks_hook then
      may_enqueue := coalesce(may_enqueue, _caller_has('producer'));
    end if;
    if lacks_hook and may_enqueue then
      -- The follow-up job needs the context of the job's producer, such as a tenant.
      with_context := jsonb_set(hook, '{headers}',
        coalesce(held.headers, '{}') - '{task,cost,topic,schedule,tick}'::text[]
          || coalesce(nullif(hook -> 'headers', 'null'), '{}'));
      perform _store_side_options(array[lease.id], jsonb_build_object('on_failure',
        case when _fits(with_context, _max_follow_up_bytes()) then with_context else hook end));
      held.redrives := coalesce(held.redrives, 0);
    end if;

    -- 4. Store the retry settings. Both retry_for and max_attempts say when the retries end, so the
    -- job's own max_attempts discards retry_for.
    chosen := case when own_attempts is null then resolved else given end;
    chosen.max_attempts := coalesce(own_attempts, chosen.max_attempts, held.max_attempts);
    update job j
    set max_attempts = chosen.max_attempts, redrives = held.redrives,
      retry_backoff = coalesce(j.retry_backoff, chosen.retry_backoff),
      retry_factor = coalesce(j.retry_factor, chosen.retry_factor),
      retry_delay = coalesce(j.retry_delay, chosen.retry_delay),
      retry_max_delay = coalesce(j.retry_max_delay, chosen.retry_max_delay),
      retry_jitter = coalesce(j.retry_jitter, chosen.retry_jitter)
    where j.id = lease.id
    returning j.id,
      coalesce(j.max_attempts, (select q.max_attempts from queue q where q.version = j.settings))
    into job_id, max_attempts;
    on_failure_denied := lacks_hook and not may_enqueue;
    return next;
  end loop;
end
$$;

comment on function apply_task_options(bigint[],bigint[],jsonb) is $comment$
Gives claimed jobs the retry settings and the `on_failure` of their task, where they have none of
their own.

Call it before you report a failure, so that a job from `publish` or SQL fails as its task declares.
The job keeps the options. Until the call, it has its queue's settings, also if its lease expires.
The call is safe to repeat.

Returns a row for each job, with its resulting `max_attempts`. `on_failure_denied` is true if the
job did not get `on_failure`, because the caller lacks the capability `producer`. These jobs do not
change, and have no row:

* A job whose lease is not valid.
* A job whose header `task_options` is `false`.
* A job or the job of a schedule that was stored before the upgrade to schema 0014.

A job's own `max_attempts` discards `retry_for`. The follow-up job also gets the job's headers,
except `task`, `cost`, `topic`, `schedule` and `tick`, if `on_failure` then fits its size limit.

Arguments:
  job_ids: The jobs of one task.
  tokens: The token of each job's lease.
  options: A JSON object with any of `max_attempts`, `retry_for`, `retry_backoff`, `retry_factor`,
    `retry_delay`, `retry_max_delay`, `retry_jitter` and `on_failure`, which have the same meaning
    as in `enqueue`. The queue of `on_failure` need not exist yet.

Errors: 22023, JQ005.

Example:
  select max_attempts from pgq_sql.apply_task_options(
    job_ids => '{1}', tokens => '{1}', options => '{"max_attempts": 1}');
  -- 1
$comment$;

create or replace function backlog_limits()
returns table (queue text, reason text, detail text)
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
  select q.name collate "default", h.reason, h.detail
  from queue q, _holding_limits(q, clock) h
  where q.current
    -- A group has a row only if its jobs wait, and they need not be ready.
    and (h.reason in ('group paused', 'group rate limit')
      or exists (select from _ready_jobs(q.id, 1, clock)))
  order by q.name, h.reason, h.detail collate "C";
end
$$;

comment on function backlog_limits() is $comment$
Returns a row for each limit or pause for which jobs of a queue are waiting.

`reason` is `paused`, `max running`, `rate limit`, `named limit`, `limit paused`, `group paused` or
`group rate limit`, as in `explain_job`. `detail` names the limit and its value. A queue has at most
one row for its groups.

Unlike `explain_job`, it also returns a limit that has room at this moment but sets the pace: a rate
of which four fifths were in use seconds ago, or a `max_running` that the last claim has reached
while a consumer is free.

Example:
  select queue, detail from pgq_sql.backlog_limits() where reason = 'rate limit';
$comment$;

create or replace function count_children(job_ids bigint[])
returns table (
  job_id bigint,
  total bigint,
  unfinished bigint,
  suspended bigint,
  dead bigint,
  cancelled bigint
)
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
  perform _check_not_null('job_ids', job_ids);
  return query
  select l.job_id, count(*), count(*) filter (where l.outcome is null),
    count(*) filter (where j.run_at = 'infinity' and _is_parked(j.turn) is not true),
    count(*) filter (where l.outcome = 'dead'), count(*) filter (where l.outcome = 'cancelled')
  from link l
  left join lateral (
    select x.run_at, x.turn from job x where x.id = l.on_id offset 0
  ) j on l.outcome is null
  where l.job_id = any (job_ids) and l.child
  group by l.job_id
  order by l.job_id;
end
$$;

comment on function count_children(bigint[]) is $comment$
Counts the children of jobs by state.

Returns one row for each given job that has children, until that job ends. `unfinished` includes
suspended children. The children that no other column counts have succeeded.

The counts cover one level. If a grandchild dies, `on_dead` usually cancels the child that waits for
it, so `cancelled` shows the failure of a chain of jobs.

Arguments:
  job_ids: The parents.

Errors: 22023.

Example:
  select pgq_sql.enqueue('emails', parent_id => 2);
  select job_id, total, unfinished from pgq_sql.count_children(array[1, 2]);
  -- 2 | 1 | 1
$comment$;

create or replace function create_limit(name text, amount bigint, per interval)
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
begin
  perform _check_caller('create_limit');
  if (name collate "C" ~ '^[A-Za-z0-9_.:/-]{1,100}$') is not true then
    raise exception 'limit name is not valid'
      using errcode = '22023',
        detail = coalesce('limit "' || left(name, 200) || '"', 'name is null'),
        hint = 'A name has 1 to 100 bytes: ASCII letters, digits and _ - . : /';
  elsif (amount between 1 and _max_cost()) is not true then
    raise exception 'amount is out of range'
      using errcode = '22023',
        detail = 'amount = ' || coalesce(amount::text, 'null'),
        hint = format('The range is 1 to %s. To stop all claims, use pause_limit.', _max_cost());
  end if;
  perform _check_not_null('per', per), _check_lease('per', per);
  insert into named_limit (name, amount, per)
  select name, amount, _fixed_interval(per)
  -- ON CONFLICT alone would wait for a transaction that changes the limit.
  where not exists (select from named_limit l where l.name = name collate "C")
  on conflict do nothing;
  return found;
end
$$;

comment on function create_limit(text,bigint,interval) is $comment$
Creates a named limit, unless it exists.

An existing limit is left unchanged, so every deployment can repeat the call. Returns whether the
limit was created.

Arguments:
  name: As in `set_limit`.
  amount: As in `set_limit`.
  per: As in `set_limit`.

Errors: 22023.

Example:
  select pgq_sql.create_limit('llm/requests', 500, '1 minute');
  -- t
$comment$;

create or replace function drop_limit(name text)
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
#variable_conflict use_variable
declare
  used_by text;
begin
  perform _check_caller('drop_limit');
  perform _require_read_committed('dropping a limit');
  -- This waits for a transaction that attaches the limit, so that the test below sees its queue.
  delete from named_limit l where l.name = name collate "C";
  if not found then
    perform _require_limits(array[name]);
    return;
  end if;
  select min(q.name) into used_by from _queues_of_limits(array[name]) q;
  if used_by is not null then
    raise exception 'cannot drop a limit that a queue uses'
      using errcode = 'JQ004',
        detail = format('queue "%s" uses limit "%s"', used_by, name),
        hint = 'First change the queue''s option limits with alter_queue.';
  end if;
  delete from limit_pause p where p.name = name collate "C";
  -- A locked row is being replaced by a claim that began while its queue had the limit.
  delete from limit_usage u where u.ctid = any (array(
    select x.ctid from limit_usage x where x.name = name collate "C" for update skip locked));
end
$$;

comment on function drop_limit(text) is $comment$
Drops a named limit, with its pause and the starts that it has counted.

It refuses if a queue uses the limit. A queue with named limits then rejects new jobs whose header
`cost` names it.

Arguments:
  name: The name of the limit.

Errors: JQ004, 22023, 25001.

Example:
  select pgq_sql.set_limit('llm/tokens', 90000, '1 minute');
  select pgq_sql.drop_limit('llm/tokens');
$comment$;

create or replace function get_queue_limits(queues text[])
returns table (queue text, rate_limit integer, group_rate_limit integer, limits text[])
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
  perform _check_queue_list(queues);
  return query
  select q.name collate "default", q.rate_limit,
    (select nullif(o.value::integer, unlimited()) from queue_option o
      where o.queue_id = q.id and o.name = 'group_rate_limit'),
    (select * from _queue_limits(q.id))
  from queue q
  where q.name = any (queues collate "C") and q.current
  order by q.name;
end
$$;

comment on function get_queue_limits(text[]) is $comment$
Returns the `rate_limit`, `group_rate_limit` and named limits of each of the queues that exists.

A worker calls it to check that a queue has the limits that its code declares. A column is null if
the queue has no such limit.

Arguments:
  queues: The names of the queues.

Errors: 22023.

Example:
  select pgq_sql.alter_queue('emails', rate_limit => 100);
  select * from pgq_sql.get_queue_limits('{emails}');
  -- emails | 100 | null | null
$comment$;

create or replace function list_limits()
returns table (
  name text,
  amount bigint,
  per interval,
  used bigint,
  paused boolean,
  paused_until timestamptz,
  queues text[],
  waiting text[]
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
  clock constant timestamptz := _now();
  -- One scan of the queues for all limits, since each tenant may have a queue and a limit.
  queues_by_limit constant jsonb := (
    select jsonb_object_agg(x.name, x.queues)
    from (
      select n.name, jsonb_agg(q.name order by q.name) as queues
      from queue q, _queue_limits(q.id) l (names), unnest(l.names) n (name)
      where q.current
      group by n.name
    ) x);
begin
  return query
  select n.name collate "default", l.amount, l.per, l.used, l.paused_until is not null,
    nullif(l.paused_until, 'infinity'),
    array(select jsonb_array_elements_text(queues_by_limit -> n.name)),
    array(
      select (select q.name collate "default" from queue q where q.id = p.queue_id and q.current)
      from unnest(l.line) p
      where _is_valid_place(p, clock)
      order by p.priority desc, p.since, p.queue_id)
  from named_limit n
  cross join lateral _limit_state(n.name, clock) l
  order by n.name;
end
$$;

comment on function list_limits() is $comment$
Returns the named limits in order of name, with the columns of the view `named_limits`.

Unlike the view, it is also available to workers, which export these figures as metrics.

Example:
  select pgq_sql.set_limit('llm/tokens', 90000, '1 minute');
  select name, amount, used, paused from pgq_sql.list_limits();
  -- llm/tokens | 90000 | 0 | f
$comment$;

create or replace function pause_limit(name text, duration interval default null)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  if _is_open_to_public() then
    perform _check_caller('pause_limit');
  end if;
  return pause_limits(array[name], duration);
end
$$;

comment on function pause_limit(text,interval) is $comment$
Pauses a named limit, so that claims return no job of the queues that use it, or resumes it.

The call never shortens a pause, except that a `duration` of zero resumes. Do not pass a provider's
`Retry-After` of zero, which would end the pause of another consumer. Running jobs and `enqueue` are
not affected.

Returns false if the limit was already paused for at least as long, or if it had no pause to end.

Arguments:
  name: The name of the limit.
  duration: How long the pause lasts, 0 to 9007199254740 ms. Null means until it is resumed.

Errors: 22023.

Example:
  select pgq_sql.set_limit('llm/requests', 500, '1 minute');
  select pgq_sql.pause_limit('llm/requests', '20 seconds');
  -- t
$comment$;

create or replace function pause_limits(names text[], duration interval default null)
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
#variable_conflict use_column
declare
  clock constant timestamptz := _now();
  pause_end constant timestamptz := _checked_pause_end(null, duration, clock);
begin
  if _is_open_to_public() then
    perform _check_caller('pause_limits');
  end if;
  perform _check_not_null('names', names), _require_limits(names);
  if pause_end > clock then
    insert into limit_pause as p (name, until)
    select distinct u.name collate "C", pause_end from unnest(names) u (name) order by 1
    on conflict (name) do update set until = excluded.until where p.until < excluded.until;
    return found;
  end if;

  delete from limit_pause p
  where p.name = any (array(
    select x.name from limit_pause x
    where x.name = any (names collate "C") and x.until > clock
    order by x.name
    for update));
  if not found then
    return false;
  end if;
  perform _notify_if_idle(q.id) from _queues_of_limits(names) q;
  return true;
end
$$;

comment on function pause_limits(text[],interval) is $comment$
Pauses or resumes several named limits, as `pause_limit` does for one.

Use it instead of several calls in one transaction, which could deadlock with another transaction.
Returns whether any limit changed.

Arguments:
  names: The names of the limits.
  duration: As in `pause_limit`.

Errors: 22023.

Example:
  select pgq_sql.set_limit('llm/requests', 500, '1 minute');
  select pgq_sql.set_limit('llm/tokens', 90000, '1 minute');
  select pgq_sql.pause_limits('{llm/requests,llm/tokens}', '20 seconds');
  -- t
$comment$;

create or replace function set_limit(name text, amount bigint, per interval)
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
begin
  perform _check_caller('set_limit');
  if create_limit(name, amount, per) then
    return true;
  end if;
  update named_limit l
  set amount = amount, per = _fixed_interval(per)
  where l.name = name collate "C" and (l.amount, l.per) <> (amount, _fixed_interval(per));
  if not found then
    return false;
  end if;
  -- Idle consumers sleep until the time that the old values allowed.
  perform _notify_if_idle(q.id) from _queues_of_limits(array[name]) q;
  return true;
end
$$;

comment on function set_limit(text,bigint,interval) is $comment$
Creates or changes a named limit, which is a rate that queues can share.

The option `limits` of `create_queue` attaches it to a queue. Each claim of a job is then charged
the job's cost, which is 1 unless the header `cost` of `enqueue` gives another. The costs that are
claimed within any window add up to at most `amount`. The window is 10% longer than `per`, by at
most one second, because a job reaches the provider a varying time after its claim.

A claim stops at the first job that does not fit in all the limits of its queue. The queue then
waits in line: other queues leave room for that job, unless theirs has a higher priority, or the
same priority and has waited longer. Once the job fits, lower priorities wait until its queue has
claimed. The queue loses its place when it starts a job, or if no consumer claims within a second of
the time at which the job fits. A job that costs more than `amount` runs alone in an empty window.

A claim that finds a due job locks the limits of its queue until the transaction ends, and other
claims under these limits return no jobs meanwhile. Commit each claim at once.

A change keeps the starts that the limit has counted. Returns whether anything changed.

Arguments:
  name: The name of the limit, 1 to 100 bytes: ASCII letters, digits and `_ - . : /`.
  amount: The maximum sum of the costs in a window, 1 to 10^15.
  per: The interval, at least 1 ms.

Errors: 22023.

Example:
  select pgq_sql.set_limit('llm/tokens', 90000, '1 minute');
  -- t
$comment$;

create or replace view named_limits as
select l.name, l.amount, l.per, l.used, l.paused, l.paused_until, l.queues, l.waiting
from list_limits() l;

comment on column named_limits.amount is 'Maximum sum of the costs that are claimed in any window.';

comment on column named_limits.name is 'Name of the limit.';

comment on column named_limits.paused is 'Whether the limit is paused now.';

comment on column named_limits.paused_until is
  'End of the pause. Null if the limit is not paused or the pause has no end.';

comment on column named_limits.per is
  'The declared interval. The window is 10% longer, by at most one second.';

comment on column named_limits.queues is 'The queues that use the limit.';

comment on column named_limits.used is 'Sum of the costs that were claimed in the current window.';

comment on column named_limits.waiting is
  'The queues whose next job does not fit in one of their limits, first in line first.';

comment on view named_limits is 'The named limits, with their use and pause.';

comment on column lane.linked is
  'Whether the lane has had jobs with children or dependencies, or the queue a max_run_time or '
  'named limits.';

comment on column dead_job.reason is
  'failed, max attempts exceeded, max crashes reached, expired, parent died or queue dropped.';

comment on column schedule.due_at is
  'When to process tick_at. It is later if the tick failed or is held, and infinity if dormant.';

comment on function enqueue_outbox(text,text,jsonb,jsonb,jsonb) is $comment$
Stores a job for a queue on another server in a local queue, in the caller's transaction.

Returns the id of the job in the outbox. A forwarder claims that job and passes its payload to
`deliver_outbox` on the other server. It acks after that call has committed.

Ungrouped jobs can be reordered, unless they have the same priority and replace or debounce the same
dedup key. The outbox's `max_payload` applies to the payload, headers and options together.

Arguments:
  outbox: The name of the local queue, which must have the policy `standard`.
  queue: The name of the queue on the other server.
  payload: As in `enqueue`.
  headers: As in `enqueue`.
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

comment on column dead_jobs.reason is
  'Why the job is dead: failed, max attempts exceeded, max crashes reached, expired, parent died '
  'or queue dropped.';

comment on view all_jobs is
  'Live, dead and done jobs. Columns that do not apply to a job are null, as are the '
  'visibility_timeout and the retry_ columns of a done job.';

comment on column all_jobs.visibility_timeout is 'Lease duration.';

comment on column all_jobs.retry_backoff is
  'Backoff type: fixed, linear or exponential.';

comment on column all_jobs.retry_factor is 'Growth factor of exponential backoff.';

comment on column all_jobs.retry_delay is 'Delay before the first retry.';

comment on column all_jobs.retry_max_delay is 'Maximum retry delay before jitter.';

comment on column all_jobs.retry_jitter is
  'Range of the random factor applied to retry delays.';

comment on column all_jobs.reason is
  'Why the job is dead: failed, max attempts exceeded, max crashes reached, expired, parent died '
  'or queue dropped.';

comment on function redrive(bigint[],text,integer,boolean) is $comment$
Returns dead jobs to their queues.

Pass exactly one of `dead_ids` and `queue`. Each job keeps its id, restarts its attempts, increments
`redrives` and loses its dedup key. The other dead members of its tree are redriven with it, also
from dead-letter queues. A job that died with its parent before its run time keeps that time.
The call is atomic.

The jobs that `on_dead` has cancelled because of these deaths are restored, also indirectly, and
wait again. The call restores about 1,000, and maintenance restores the others. They have no rows in
the result. The call warns of those that cannot return, for example because their dedup key is held.
Of two that have one dedup key, the one with the higher id gets it, also in a later call. The other
stays cancelled or is cancelled again. If it is running, maintenance waits for the attempt to end.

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

comment on function cancel_tree(bigint) is $comment$
Cancels all live jobs of the tree that contains a live job, including running ones.

Returns the number of jobs cancelled, or 0 if there is no such live job.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select pgq_sql.enqueue('emails', parent_id => 2);
  select pgq_sql.cancel_tree(job_id => 2);
  -- 2
$comment$;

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
    1, which runs them in order. Above 1, they start by priority, and a job frees its slot while it
    waits for a retry.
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
  limits: An array of up to 8 names of limits that `set_limit` has created. Each claim of a job is
    charged to all of them.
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

comment on function count_dead_by_error(text,integer) is $comment$
Counts dead jobs by their last error, most frequent first.

Returns one row for each `origin`, `reason` and `pattern`. `origin` is the queue in which the jobs
died. `pattern` is the message of the last error, with `#` for ids and numbers and `<1 address>` for
an e-mail address. A status code stays, as in `HTTP 503`, and an id in its place is `<1 id>`.
`job_id` is an example. Rows with a `dead_letter_queue` count the dead letters there.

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

comment on function find_jobs(jsonb,bigint,integer) is $comment$
Returns a page of the rows of `all_jobs` that match a filter, in id order.

A job matches if it meets every key of the filter. Unknown keys and null values are rejected.
"Filters" in the manual describes the keys.

Only this function also accepts the key `order`, which is `ascending` (the default) or `descending`.

Arguments:
  filter: A JSON object with any of those keys.
  after: The last id of the previous page, or 0 for the first page. The page has greater ids, or
    lesser ones in descending order.
  n: The maximum number of rows, at least 0.

Errors: JQ001, JQ005, 22023.

Example:
  select job_id, state from pgq_sql.find_jobs('{"queue": "emails", "order": "descending"}', n => 1);
  -- 4 | done
$comment$;

comment on function grant_access(name,text) is $comment$
Grants a capability to a role.

A role may have several capabilities.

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

comment on function revoke_access(name,text) is $comment$
Revokes a capability from a role.

Does nothing if the role does not have it.
The role also loses a direct grant of the capability's views, unless it can read the table `job`.

Arguments:
  role: As in `grant_access`.
  capability: As in `grant_access`.

Errors: 22023; 25001 above READ COMMITTED.

Example:
  create role reporting;
  select pgq_sql.grant_access('reporting', 'observer');
  select pgq_sql.revoke_access('reporting', 'observer');
$comment$;

comment on function change_jobs(text,jsonb,text,integer,boolean,boolean) is $comment$
Applies an action to the next batch of the jobs that match a filter.

Returns one row per job, in id order, including other members of a tree that is cancelled or
redriven. The outcome is `skipped` if the job stopped matching before it was locked.

`redrive` and `replay` also restore the jobs that `on_dead` has cancelled, as the function `redrive`
does. Those get the outcome `restored`, even if they are held for another failed job. The result
lists about 1,000 of them, and omits those that are left to maintenance.

`restore` does what `restore_job` does. It lists about 1,000 of the jobs that return with a job.

To continue, commit and pass `next_cursor` as `cursor`, until it is null or there is no row. Jobs
enqueued after the first batch are not selected.

A call reads jobs until it has `n` matches or has passed the cursor's last id, so a rare condition
can read all jobs. To limit the time of a statement, append `+` to the cursor of each batch, and
begin with `+` alone. The search may then pause: the call changes nothing, and returns one row that
has only `next_cursor`. Pass that unchanged to continue the batch. It ends in `AFTER:LAST+IDS`,
where AFTER is the id that the search has reached, and IDS its matches, separated by commas.

"Filters" in the manual has the jobs that each action selects, and its outcomes.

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

comment on function job_links(bigint,integer) is $comment$
Returns the links of the tree and the dependencies around a job, nearest first.

In each row, `waits_for` is a child or a dependency of `job_id`, as `kind` says, and may have ended.
A link is kept until its `job_id` is done or is no longer stored.

Arguments:
  job_id: The id of the job.
  n: The maximum number of links, 1 to 1000.

Errors: 22023.

Example:
  select pgq_sql.enqueue('emails', depends_on => array[2]);
  select job_id, waits_for, kind from pgq_sql.job_links(job_id => 2);
  -- 5 | 2 | dependency
$comment$;

comment on function export_jobs(text[],jsonb) is $comment$
Returns queues with their jobs, schedules and subscriptions, as lines of JSON for `import_jobs`.

All lines come from one snapshot, and include the live, dead and done jobs. A queue that holds dead
letters of the named queues is exported too. The other dead-letter queues, and the queues that an
`on_failure` names, are exported without their jobs. The named limits of all these queues are
included, with their pauses and recent starts.

Arguments:
  queues: The names of the queues. Null exports all queues.
  options: Reserved. Any key raises JQ005.

Errors: JQ001, JQ005, 22023; JQ004 if a job is linked to a job of a queue that is not exported, or
if a queue that holds the dead letters also has other jobs and is not named.

Example:
  select * from pgq_sql.export_jobs(queues => array['emails']);
$comment$;

comment on function claim(text,text,integer,interval) is $comment$
Leases up to `n` ready jobs of a queue and returns them.

Jobs are returned by highest priority, then by run time and id. The queue option `group_order` can
select groups in turn instead of by run time. The jobs of a sequence keep their order. Each claim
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

comment on function claim_delay_ms(text,integer) is $comment$
Returns how many milliseconds to sleep after an empty claim, unless a notification arrives first.

The result is between 1 and `max_ms`, and is never null. It is the time until the next schedule
tick, or until a job is due and the limits of its queue allow it to start. There are three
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

comment on function claim_group(text,text,integer,interval) is $comment$
Leases up to `n` jobs of one group, for a handler that processes them as a batch.

Returns the columns of `claim`. If the group has one slot, the jobs are consecutive: settle them in
that order, and if one fails, release the later ones. Otherwise they are its most urgent jobs. Each
job counts towards the group's limit and rate. Jobs without a group are batched with each other.

Arguments:
  queue: The name of the queue.
  worker: As in `claim`.
  n: The maximum number of jobs. Null or a value below 1 claims none.
  visibility_timeout: As in `claim`.

Errors: JQ001, 22023; 25001 above READ COMMITTED.

Example:
  select pgq_sql.create_queue('events');
  select count(pgq_sql.enqueue('events', group_key => key))
  from unnest(array['ada', 'bob', 'ada']) key;
  select array_agg(group_key) from pgq_sql.claim_group(queue => 'events', worker => 'worker-2');
  -- {ada,ada}
$comment$;

comment on function get_progress(bigint) is $comment$
Returns the progress that `heartbeat` last stored for a live, dead or done job, in any attempt.

Returns null if there is none or the job does not exist.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select pgq_sql.heartbeat(job_id => 1, token => 1, progress => '{"sent": 40}');
  select pgq_sql.get_progress(job_id => 1);
  -- {"sent": 40}
$comment$;

comment on function get_steps(bigint) is $comment$
Returns the steps, waits and signals of a live, dead or done job, oldest first.

`outcome` depends on `kind`:

* A `step` is `saved`.
* A `failure` is a step that has `failed` for good. Its `value` is as in `fail_step`.
* A `wait` is `waiting`, `signalled` or `timed out`. A signalled wait has the `value` of its signal.
* A `signal` is `stored` or `delivered`.

The columns `signal` and `deadline` are set only for a wait. `ended_at` is set once a wait has ended
or a signal is delivered. Of several signals, `signal` is the one that ended the wait, or else the
first. `get_waits` lists them all.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select pgq_sql.save_step(job_id => 1, token => 1, name => 'render', value => '"Hello"');
  select kind, name, outcome, value from pgq_sql.get_steps(job_id => 1);
  -- step | render | saved | "Hello"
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
  until: As in `pause_queue_until`.
  duration: As in `pause_queue_until`.

Errors: JQ001, 22023.

Example:
  select pgq_sql.pause_group('emails', 'customer-7', duration => '10 min');
  -- t
$comment$;

comment on function reschedule(bigint,timestamp with time zone,interval) is $comment$
Changes the run time of a job that is not running.

Pass exactly one of `run_at` and `delay`. The job's `expires_in` counts from the new time. A job
that is suspended or waits for another job stays so. A job that holds its group's only slot keeps
it; any other joins its group at the new time.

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

comment on function signal_by_external_id(text,text,text,jsonb) is $comment$
Sends a signal to the job that has an external id.

Returns the job's id, or null if there is no such job, and the outcome as in `signal`.

Arguments:
  queue: The name of the job's queue.
  external_id: The option `external_id` with which the job was enqueued.
  name: As in `signal`.
  value: As in `signal`.

Errors: JQ001, 22023, JQ007, JQ008.

Example:
  select pgq_sql.enqueue('emails', options => '{"external_id": "order-7"}');
  select outcome from pgq_sql.signal_by_external_id(
    queue => 'emails', external_id => 'order-7', name => 'approved');
  -- stored
$comment$;

comment on column job_retention.sweep_at is 'When _sweep_side_rows next checks the row.';

comment on function get_waits(bigint) is $comment$
Returns the waits and sleeps of a live, dead or done job, oldest first.

`outcome` is `waiting`, `signalled` or `timed out`. `signals` has all signals that can end the wait.
`sleep` says whether it began with the option `sleep` of `wait_for_any`.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select pgq_sql.wait_for_any(job_id => 1, token => 1, name => 'review', signals => '{yes,no}');
  select name, outcome, cardinality(signals) from pgq_sql.get_waits(job_id => 1);
  -- review | waiting | 2
$comment$;

comment on function repair() is $comment$
Restores the privileges and the installation record after a restore or `TRUNCATE`.

It closes the functions to PUBLIC, gives each role the privileges of its capabilities, and revokes
all others on the queue's objects except read privileges. If the record of the release is missing,
it records the functions as they are now. It changes no job, queue, index or function, and can be
called at any time.

Also call it after you load a data-only dump into a new installation. That dump must exclude the
tables `alembic_version` and `routine`.

Errors: 25001 above READ COMMITTED.

Example:
  select pgq_sql.repair();
$comment$;

comment on function task_stats(text,interval,integer) is $comment$
Returns the job counts and the recent activity of each task, ordered by queue and task.

A job's task is its header `task`. Each queue has rows for up to 200 tasks, those with the most
failures and then the most jobs. One row with a null `task` sums its other jobs, including those
whose task name is missing or has more than 200 characters.

`queued`, `running`, `retrying` and `dead` count the stored jobs. A dead letter is a live job of its
dead-letter queue.

`completed`, `failed`, `avg_run` and `max_run` come from `report_worker`, and cover the period.
`failed` counts the attempts that a worker retried or dead-lettered, and omits expired leases. The
times are those of handler calls. A batch is one call for each task in it. Both are null if no call
was reported. Otherwise `max_run` includes the running jobs, up to 1,000 of each priority.

Arguments:
  queue: The name of the queue. Null means all queues.
  period: The time that the reported figures cover, which ends with the current minute. Whole
    minutes, from 1 minute to 1 hour.
  bound: How many jobs to read, as in `queue_stats`. At least 1. At this limit, `exact` is false in
    the rows of the queue, their counts of stored jobs are lower bounds, and tasks can be missing.

Errors: JQ001, 22023.

Example:
  select pgq_sql.enqueue('emails', headers => '{"task": "send"}');
  select queued, dead from pgq_sql.task_stats('emails') where task = 'send';
  -- 1 | 0
$comment$;

comment on function wait_for_any(bigint,bigint,text,text[],interval,timestamp with time zone,jsonb) is $comment$
Returns the first of several signals of a running job, or releases the job until one arrives.

`outcome` is as in `wait_for`. If it is `signalled`, `signal` is the name of the signal that ended
the wait. Of several stored signals the earliest wins, and the others stay available to other waits.

A wait that has begun ignores `signals`, `timeout`, `until` and the option `sleep`.

Arguments:
  job_id: The id of the job.
  token: The token of the lease, as `claim` returned it.
  name: As in `wait_for`.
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

comment on function estimate_jobs(boolean) is $comment$
Estimates the numbers of jobs by queue, task, group, state and substate, from a sample.

It can miss a kind of job that is below 1% of the live jobs, the dead jobs or history. It returns no
rows if the tables that it would read have at most 1,000 pages together.

`large` is false for the smallest queues, up to 150,000 jobs in total, which are cheap enough to
count exactly. A queue's history is ranked separately, after the other jobs of all queues.

Arguments:
  history: Whether to include done and cancelled jobs. Null means false.

Example:
  select count(*) from pgq_sql.estimate_jobs();
  -- 0
$comment$;

comment on column failure_hook.sweep_at is 'When _sweep_side_rows next checks the row.';

comment on column step_failure.sweep_at is 'When _sweep_side_rows next looks for the job.';

comment on function _retry_formula(double precision,double precision) is 'Private: returns the max_attempts that _retry_settings would choose for a retry_for of `seconds` and no other setting. `longest` is its retry_max_delay in seconds.';

comment on column follow_up.sweep_at is 'When _sweep_side_rows next checks the row.';

comment on function poll_queues_expecting_commits(text[]) is $comment$
Returns the rows of `poll_queues`, with a shorter wait for queues that have an open producer.

While another transaction that has enqueued to a queue is open, the queue's `due_in` is at most 0.5
seconds, unless the queue is paused. The commit of that transaction may send no notification, so
poll again after that time. The option `expect_commits` of `settle_and_claim` has the same effect.

Arguments:
  queues: As in `poll_queues`.

Errors: 22023.

Example:
  select * from pgq_sql.poll_queues_expecting_commits(queues => array['email*', 'reports']);
  -- 1 | emails | 00:00:00
$comment$;

comment on column retry_state.sweep_at is 'When _sweep_side_rows next looks for the job.';

comment on table discarded_job is 'Jobs whose side rows the next sweep must check.';

comment on column discarded_job.job_id is 'Id of the job.';

comment on function _search_jobs(jsonb,bigint,integer,bigint,integer) is 'Private: returns the jobs after an id that match a filter, in no particular order. The result includes the first n by id, and can include others. A null n returns all.';

comment on table declared_schedule is
  'State of declared schedules. Written by declare_schedules and report_schedules.';

comment on column declared_schedule.declared_at is 'When its definition was last applied.';

comment on column declared_schedule.instance is
  'The last worker that declared it. Null for the schedule of a script, which always fires.';

comment on column declared_schedule.queues is 'The queues that this worker served, or null.';

comment on column declared_schedule.restart_until is 'Only the calls of release 0013 use this.';

comment on column dormant_schedules.dormant_since is
  'When the schedule became dormant. A sweep deletes it 30 days later, unless it is paused.';

comment on view dormant_schedules is
  'The schedules that enqueue no jobs because their service has run without declaring them.';

comment on column schedule_report.application is 'Name of the application, or null.';

comment on column schedule_report.silent_at is
  'When the worker stopped or will have missed three reports.';

comment on sequence task_options_from is
  'apply_task_options skips the jobs and schedules from before this time. Written by the upgrade.';

comment on table limit_pause is 'Pauses of named limits. Written by pause_limits.';

comment on table limit_usage is
  'Usage of named limits. A claim appends a row and deletes the previous one.';

comment on table named_limit is 'Named limits. Written by create_limit, set_limit and drop_limit.';

comment on table parked_rank is
  'Hints for the order of the parked jobs of tenants. Written by _record_parked_ranks.';

comment on table schedule_definition is 'Definitions of schedules. Inserted by declare_schedules.';

comment on type limit_place is 'The place of a queue in the line of a named limit. Private.';

comment on column declared_schedule.application is
  'The application of that worker or script, or null if it has no name.';

comment on column declared_schedule.digest is 'Hash of the definition that applies.';

comment on column declared_schedule.first_application is
  'The first named application that had the schedule since it was last dormant, or null.';

comment on column limit_pause.name is 'Name of the limit.';

comment on column limit_pause.until is 'End of the pause, or infinity.';

comment on column limit_place.cost is 'Cost of the job for this limit.';

comment on column limit_place.fits_at is
  'When the job is expected to fit in all limits of its queue.';

comment on column limit_place.job_id is 'The job at which claims from the queue stop.';

comment on column limit_place.priority is 'Priority of the job, which orders the line.';

comment on column limit_place.queue_id is 'Id of the queue.';

comment on column limit_place.since is
  'When the queue took the place, which orders the places of one priority.';

comment on column limit_usage.costs is 'Sum of the costs in each bucket.';

comment on column limit_usage.fits_at is 'fits_at of each place.';

comment on column limit_usage.job_costs is 'cost of each place.';

comment on column limit_usage.job_ids is 'job_id of the limit_place of each queue.';

comment on column limit_usage.name is 'Name of the limit.';

comment on column limit_usage.priorities is 'priority of each place.';

comment on column limit_usage.queue_ids is 'The queues that wait, in no particular order.';

comment on column limit_usage.seq is 'The highest value of a limit marks its current row.';

comment on column limit_usage.since is 'since of each place.';

comment on column limit_usage.started_at is
  'Time of the last start in each bucket. A bucket spans 1% of the window.';

comment on column named_limit.amount is 'Maximum sum of the costs that are claimed in a window.';

comment on column named_limit.name is 'Name of the limit.';

comment on column named_limit.per is 'The declared interval. The window is slightly longer.';

comment on column parked_rank.group_key is 'Key of the job''s group.';

comment on column parked_rank.group_position is 'Its position in the group at that time.';

comment on column parked_rank.job_id is 'Id of the job.';

comment on column parked_rank.lane_id is 'Lane of the job when it was parked.';

comment on column parked_rank.queue_id is 'Id of the queue.';

comment on column parked_rank.sweep_at is 'When a sweep next checks whether the job is stored.';

comment on column queue_minute.completed_at is 'Time of the last report of an acked job, or null.';

comment on column queue_minute.retried_since is 'The part of retried that came after that report.';

comment on column schedule_definition.applications is 'The named applications that declared it.';

comment on column schedule_definition.definition is 'The arguments of schedule, as an object.';

comment on column schedule_definition.digest is 'Hash of the definition as it was declared.';

comment on column schedule_definition.last_tick_at is 'The last processed tick at that time.';

comment on column schedule_definition.queues is
  'The queues in the code that last declared it; null if they were not given.';

comment on column schedule_definition.schedule is 'Name of the schedule.';

comment on column schedule_definition.seen is
  'Numbers the definitions of one schedule in the order in which they were first declared.';

comment on column schedule_definition.tick_at is
  'The next tick when another definition last replaced this one, or null.';

comment on column schedule_report.list_digest is
  'Hash of schedules, or null if release 0013 inserted the row.';

comment on column throttle.counted_for is
  'The rate_interval with which counted_until was computed. Null means the current one.';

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

drop function if exists
  _sweep_pause_end(bigint),
  _reserve_writes(integer),
  _writes_left(),
  _ready_jobs_go_first(bigint),
  _pause_sweeps(bigint,interval),
  _open_write_budget(),
  _set_write_limit(bigint),
  _missing_schedules(timestamp with time zone),
  _confirm_pruning(schedule_declaration,boolean,timestamp with time zone),
  _warn_of_months(text,interval,text),
  _schedules_to_declare(schedule_declaration,jsonb[],boolean,text[]),
  _record_unfinished_maintenance(bigint),
  _record_failed_attempts(bigint[],integer[],bigint[],text[],timestamp with time zone),
  _record_declaration(schedule_declaration,text[],boolean,boolean,bytea,timestamp with time zone),
  _prepare_claim(text,text,integer,interval,bigint),
  _lock_jobs_to_recover(bigint,mark,integer,integer,timestamp with time zone),
  _expired_legacy_tables(date),
  _claim_within_limits(text,text,integer,interval,bigint,boolean,boolean,boolean),
  _claim_listed_queue(text,text,integer,interval,bigint,boolean,boolean),
  _claim_jobs(text,text,integer,interval,bigint,boolean,boolean,boolean),
  _claim_in_rounds(text,text,integer,interval,bigint,boolean,boolean,boolean),
  _choose_for_round(queue,integer,bigint,boolean,boolean,integer,boolean),
  _waiting_parent_findings(),
  _warn_of_capped_delay(queue,interval,interval),
  _scan_round_robin(queue,integer,boolean,boolean),
  _scan_in_order(queue,integer,boolean,integer,boolean),
  _limits_lock_key_0003(bigint),
  _has_given_retry_limit(bigint),
  _enforce_group_limits(queue,group_state[],text[],timestamp with time zone),
  _earlier_version(text,text[],text[]),
  _has_recent_claims(queue,timestamp with time zone,timestamp with time zone),
  _group_can_start(queue,text,timestamp with time zone),
  _evaluate_lane_heads(bigint,integer),
  _evaluate_group_heads(queue,text[]),
  _evaluate_deps(bigint[]),
  _empty_legacy_tables(),
  _deferred_link_flags(),
  _park_group_backlog(queue,integer),
  _delete_history(regclass,date),
  _option_keys();

perform set_config('client_min_messages', messages, true);

perform set_config('check_function_bodies', check_bodies, true);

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

drop function _lock_for_migration;

set local pgq_install.former_name = '';

if current_setting('pgq_install.target') in ('', '0014') then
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

update alembic_version set version_num = '0014' where version_num = '0013';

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
elsif replace(installed, 'base', '0000') < '0014' then
  raise exception 'schema % is at %, this script starts from 0013',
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
