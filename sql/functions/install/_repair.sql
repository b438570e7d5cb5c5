-- _repair: restores the privileges and records that a restore or TRUNCATE removed.
--
-- Locks:  as _sync_access_grants.
-- Notes:  Every migration ends with this, even if the release stays the same. Existing hashes are
--         kept, so that doctor still reports a changed function.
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
