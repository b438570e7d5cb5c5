-- _revoke_reads: revokes the read privileges that a role held only through a capability.
--
-- Locks:  as _apply_grants.
-- Notes:  PostgreSQL does not record that a privilege was granted twice. A role that can read table
--         job is taken to have GRANT SELECT ON ALL TABLES, and keeps the views. A role keeps USAGE
--         on the schema while it holds any other privilege in it.
create or replace function _revoke_reads(role regrole, capability text, prior_grants text[])
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  reads_tables constant boolean := exists (
    select from _granted_privileges() g where g.grantee = role and g.object = 'table job');
  unused record;
begin
  for unused in
    select p.object, p.privilege
    from _capability_privileges() p
    where p.capability = _revoke_reads.capability
      and p.object <> all (prior_grants)
      and p.object not in (select r.object from _required_privileges() r where r.grantee = role)
      and not (reads_tables and p.privilege = 'SELECT')
    order by p.privilege = 'USAGE'
  loop
    continue when unused.privilege = 'USAGE' and (_has_other_privileges(role) or exists (
      select from _granted_privileges() g where g.grantee = role and g.object <> unused.object));
    execute format('revoke %s on %s from %s cascade', unused.privilege, unused.object, role);
  end loop;
end
$$;
