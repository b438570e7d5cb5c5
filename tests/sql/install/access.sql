-- grant_access and revoke_access: each capability allows exactly what _capabilities lists.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/helpers.sql
create role "pgq test Producer";
create role pgq_test_worker;
create role pgq_test_observer;
create role pgq_test_admin;
create role pgq_test_stranger;
select plan(42 + (select count(*) * 5 from _capabilities())::int);
select create_queue('q');

select grant_access('pgq test Producer', 'producer');
select grant_access('pgq_test_worker', 'worker');
select grant_access('pgq_test_observer', 'observer');
select grant_access('pgq_test_admin', 'admin');
select grant_access('pgq_test_admin', 'admin');

create function pg_temp.may(role name, object name, kind text) returns boolean language sql as $$
  select case kind
    when 'view' then has_table_privilege(role, format('pgq_sql.%I', object), 'select')
    else has_function_privilege(role, p.oid, 'execute') end
  from (select oid from pg_proc
        where proname = object and pronamespace = 'pgq_sql'::regnamespace
        union all select 0 where kind = 'view') p
$$;
select is(
  pg_temp.may(r.role, c.name, c.kind),
  exists (select from _capabilities() x where x.name = c.name and x.capability = r.capability),
  format('%s: %s %s', r.capability, c.kind, c.name))
from _capabilities() c,
  (values ('pgq test Producer'::name, 'producer'), ('pgq_test_worker', 'worker'),
    ('pgq_test_observer', 'observer'), ('pgq_test_admin', 'admin'),
    ('pgq_test_stranger', 'none')) r (role, capability);

-- No capability grants access to a table.
select is_empty(
  format($$ select c.relname from pg_class c
    where c.relnamespace = 'pgq_sql'::regnamespace and c.relkind in ('r', 'S')
      and (has_table_privilege(%L, c.oid, 'select, insert, update, delete, truncate')) $$, role),
  role || ' has no table privileges')
from unnest(array['pgq test Producer', 'pgq_test_worker', 'pgq_test_observer', 'pgq_test_admin',
  'pgq_test_stranger']) role;

-- Calls made as each role.
create table public.orders (id int);
create function public.order_placed() returns trigger language plpgsql as $$
begin
  perform pgq_sql.enqueue('q', jsonb_build_object('order', new.id));
  return null;
end $$;
create trigger placed after insert on public.orders
  for each row execute function public.order_placed();
grant insert on public.orders to "pgq test Producer";
set local role "pgq test Producer";
set local search_path = public;
insert into orders values (7);
reset role;
set local search_path = pgq_sql, tap, public;
select is((select payload from jobs), '{"order": 7}', 'a producer''s trigger enqueues');

-- Runs a query as a role and returns 'done' or the SQLSTATE.
create function pg_temp.as_role(role name, query text) returns text language plpgsql as $$
begin
  execute format('set local role %I', role);
  execute query;
  reset role;
  return 'done';
exception when others then
  return sqlstate;
end $$;
select is(pg_temp.as_role(role, query), expected, format('%s: %s', role, query))
from (values
  ('pgq test Producer', 'select pgq_sql.enqueue(''q'')', 'done'),
  ('pgq test Producer', 'select pgq_sql.claim(''q'', ''w'')', '42501'),
  ('pgq test Producer', 'select * from pgq_sql.jobs', '42501'),
  ('pgq_test_worker', 'select pgq_sql.claim(''q'', ''w'')', 'done'),
  ('pgq_test_worker', 'select pgq_sql.create_queue(''x'')', '42501'),
  ('pgq_test_worker', 'select pgq_sql.enqueue(''q'')', '42501'),
  ('pgq_test_observer', 'select * from pgq_sql.jobs', 'done'),
  ('pgq_test_observer', 'select * from pgq_sql.job', '42501'),
  ('pgq_test_observer', 'select pgq_sql.sweep()', '42501'),
  ('pgq_test_admin', 'select pgq_sql.create_queue(''x'')', 'done'),
  ('pgq_test_admin', 'select pgq_sql.grant_access(''pgq_test_admin'', ''worker'')', '42501'),
  ('pgq_test_stranger', 'select pgq_sql.schema_version()', '42501')
) v (role, query, expected);

select throws_ok(
  $$ select grant_access('pgq_test_worker', 'god') $$, '22023', null, 'unknown capability');
select throws_ok(
  $$ select grant_access('pgq no such role', 'worker') $$, '22023', null, 'unknown role');

select revoke_access('pgq_test_worker', 'worker');
select revoke_access('pgq_test_worker', 'worker');
select is(pg_temp.as_role('pgq_test_worker', 'select pgq_sql.claim(''q'', ''w'')'), '42501',
  'a revoked capability no longer works');
select lives_ok('drop role pgq_test_worker', 'a role without capabilities can be dropped');
select ok(
  has_function_privilege('pgq_test_admin', 'pgq_sql.sweep(int)', 'execute'),
  'other roles keep their privileges');

select throws_ok(
  $$ select grant_access(pg_get_userbyid(nspowner), 'worker') from pg_namespace
     where nspname = 'pgq_sql' $$, '22023', null, 'the owner needs no capability');

-- The next change revokes privileges that are not recorded, except read privileges.
grant usage on schema pgq_sql to pgq_test_stranger;
grant execute on function pgq_sql.ack to pgq_test_stranger;
grant select, delete on pgq_sql.job to pgq_test_stranger;
select grant_access('pgq_test_admin', 'observer');
select is(
  pg_temp.as_role('pgq_test_stranger', 'select pgq_sql.ack(1, 1)'), '42501',
  'an unrecorded EXECUTE grant is revoked');
select is(
  has_table_privilege('pgq_test_stranger', 'pgq_sql.job', 'delete'), false,
  'an unrecorded DELETE grant is revoked');
select is(
  pg_temp.as_role('pgq_test_stranger', 'select * from pgq_sql.job'), 'done',
  'a SELECT grant is kept');

alter role pgq_test_observer rename to pgq_test_watcher;
select grant_access('pgq_test_admin', 'producer');
select is(
  pg_temp.as_role('pgq_test_watcher', 'select * from pgq_sql.jobs'), 'done',
  'a capability follows a renamed role');
drop owned by pgq_test_watcher;
drop role pgq_test_watcher;
create role pgq_test_watcher;
select grant_access('pgq_test_admin', 'worker');
select is(
  pg_temp.as_role('pgq_test_watcher', 'select * from pgq_sql.jobs'), '42501',
  'a new role with the same name inherits nothing');

-- With every function open to PUBLIC, those that change anything check the caller themselves.
create role pgq_test_member in role pgq_test_admin;
grant execute on all functions in schema pgq_sql to public;
select is(pg_temp.as_role(role, query), expected, format('open to PUBLIC, %s: %s', role, query))
from (values
  ('pgq_test_stranger', 'select pgq_sql.purge_queue(''q'')', '42501'),
  ('pgq test Producer', 'select pgq_sql.drop_queue(''q'', true)', '42501'),
  ('pgq_test_admin', 'select pgq_sql.grant_access(''pgq_test_stranger'', ''admin'')', '42501'),
  ('pgq test Producer', 'select pgq_sql.pop(''q'')', '42501'),
  ('pgq test Producer', 'select pgq_sql.enqueue(''q'')', 'done'),
  ('pgq_test_admin', 'select pgq_sql.purge_queue(''q'')', 'done'),
  ('pgq_test_member', 'select pgq_sql.purge_queue(''q'')', 'done')
) v (role, query, expected);

-- Call each of them as a stranger. Some look up their queue, schedule or job before the check.
select schedule('s', 'q', '@yearly');
create temp table restricted_call as
select p.proname, format('select pgq_sql.%I(%s)', p.proname, (
  select string_agg(format('%I => %L', a.name, v.value), ', ')
  from unnest(p.proargnames[:p.pronargs]) with ordinality a (name, n)
  left join (values ('queue', 'q'), ('dead_letter_queue', 'q'), ('name', 's'), ('job_id', '1'),
      ('outbox', 'q'))
    v (name, value) using (name)
  where a.n <= p.pronargs - p.pronargdefaults or a.name = 'queue')) as query
from pg_proc p
where p.pronamespace = 'pgq_sql'::regnamespace and p.proname in (
  select name from _capabilities() group by name
  having array_agg(capability) <@ '{admin,owner}'
    or p.provolatile = 'v' and 'observer' <> all (array_agg(capability)));
grant select on restricted_call to public;
set local role pgq_test_stranger;
create temp table rejection as select proname, pg_temp.error_of(query) as error from restricted_call;
reset role;
select isnt_empty('table rejection', 'the stranger has called the functions');
select is_empty(
  $$ select * from rejection
     where error !~ format('^42501 permission denied for function (pgq_sql[.])?%s:', proname) $$,
  'every function that changes anything rejects a caller without the capability');

create role pgq_test_consumer;
insert into access_grant (role, capability) values ('pgq_test_consumer', 'worker');
grant usage on schema pgq_sql to pgq_test_consumer;
update schedule set tick_at = _now() - interval '1 s', due_at = _now() - interval '1 s';
select is(pg_temp.as_role('pgq_test_consumer', 'select pgq_sql.sweep()'), 'done', 'a worker sweeps');
select results_eq('select last_job_id is not null, last_error from schedules',
  'values (true, null::text)', 'and fires a schedule without the capability producer');
select _repair();
select ok(
  not has_function_privilege('public', 'purge_queue(text)', 'execute'),
  '_repair revokes EXECUTE from PUBLIC');

create function public.purge_q() returns bigint security definer return pgq_sql.purge_queue('q');
alter function public.purge_q owner to pgq_test_admin;
select is(
  pg_temp.as_role('pgq_test_stranger', 'select public.purge_q()'), 'done',
  'an admin''s own SECURITY DEFINER function works for any caller');

select * from finish();
rollback;
