-- _finish_release: applies the recorded capabilities to the functions of a release, and records
-- their hashes for doctor.
--
-- Locks:  as _sync_access_grants.
-- Raises: nothing.
create or replace function _finish_release()
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  perform _sync_access_grants();
  perform _apply_grants();
  if not _is_subscriber() then
    delete from routine r;
    insert into routine (signature, hash) select r.signature, r.hash from _routines() r;
  end if;
end
$$;

comment on function _finish_release is
  'Applies the recorded capabilities to the functions of a release, and records their hashes for '
  'doctor. Private.';
