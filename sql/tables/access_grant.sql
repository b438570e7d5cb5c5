-- access_grant: the capabilities that grant_access gave, so that a migration can apply them to new
-- functions and restore privileges that a dump left out.
--
-- The role is text: a dump with a regrole column cannot be restored where the role does not exist.
create table access_grant (
  role text not null,
  capability text not null check (
    capability in ('producer', 'worker', 'observer', 'control', 'admin')),
  role_oid oid,
  table_oid oid,
  prior_grants text[] not null default '{}',
  primary key (role, capability)
);

comment on table access_grant is
  'Capabilities given to roles. Written by grant_access and revoke_access, applied by '
  '_apply_grants.';
comment on column access_grant.role is 'Name of the role, quoted as an identifier where necessary.';
comment on column access_grant.capability is 'producer, worker, observer, control or admin.';
comment on column access_grant.role_oid is
  'Distinguishes the role from a later role of the same name.';
comment on column access_grant.table_oid is
  'OID of this table when role_oid was recorded. After a restore it differs, and role_oid is void.';
comment on column access_grant.prior_grants is
  'Objects that the role could already read by a plain GRANT. revoke_access leaves those alone.';
