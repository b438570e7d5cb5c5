-- The router's configuration. A grant to PUBLIC applies only to roles with USAGE on the schema.
do $$
begin
  if to_regclass('placement') is null and exists (
    select from pg_depend d
    where d.refclassid = 'pg_namespace'::regclass
      and d.refobjid = quote_ident(current_schema())::regnamespace)
  then
    raise exception 'schema "%" is not empty and is not a router', current_schema()
      using errcode = 'JQ004', hint = 'Install the router in a database of its own.';
  end if;
end
$$;

create table if not exists shard (
  number integer primary key check (number between 0 and 127),
  conninfo text not null
);

-- The credentials that the router's owner uses on each shard.
create table if not exists owner_login (
  shard integer primary key references shard,
  credentials text not null
);

-- A queue or named limit without a row is on shard 0. The row of a limit has its _limit_key.
create table if not exists placement (
  queue text collate "C" primary key,
  shard integer not null references shard
);

-- A row of the next two tables applies only to the role that has both its OID and its name. DROP
-- ROLE leaves the row, and another role can get the name, or after a restore the OID.

-- _add_shard repeats these grants on a new shard.
create table if not exists role_capability (
  role regrole,
  role_name name,
  capability text,
  primary key (role, role_name, capability)
);

create table if not exists role_password (
  role regrole,
  role_name name,
  password text not null,
  primary key (role, role_name)
);

-- _capabilities_of: returns the capabilities that grant_access has given to a role.
create or replace function _capabilities_of(target regrole)
returns text[]
language sql
stable
return array(
  select c.capability from role_capability c
  where c.role = target and c.role_name = pg_get_userbyid(target));

-- _quote_option: quotes a value for a connection string.
create or replace function _quote_option(value text)
returns text
language sql
immutable
return '''' || replace(replace(value, E'\\', E'\\\\'), '''', E'\\''') || '''';

-- The credentials of the current role. User mappings are not used because USAGE on a foreign server
-- lets a role map itself to any remote user.
create or replace view _login with (security_barrier) as
select s.number, s.conninfo,
  case when pg_has_role(c.relowner, 'usage')
  then (select o.credentials from owner_login o where o.shard = s.number)
  else concat('user=', _quote_option(current_user), ' password=' || (
    select _quote_option(p.password) from role_password p
    where p.role = (select quote_ident(current_user)::regrole) and p.role_name = current_user))
  end as credentials
from shard s, pg_class c
where c.oid = 'shard'::regclass;

-- Default privileges must not expose passwords or let a role change an address.
do $$
declare
  command text;
begin
  for command in
    select distinct format('revoke all on %s from %s', c.oid::regclass,
      coalesce(nullif(a.grantee, 0)::regrole::text, 'public'))
    from pg_class c, aclexplode(c.relacl) a
    where c.oid = any ('{shard,owner_login,placement,role_capability,role_password}'::regclass[])
      and a.grantee <> c.relowner
  loop
    execute command;
  end loop;
end
$$;
grant select on shard, placement, _login to public;

-- Members of pg_read_all_data need no privilege, but row security without a policy excludes them.
alter table owner_login enable row level security;
alter table role_password enable row level security;
