-- repair: restores the privileges and records of the installation without a migration.
--
-- Locks:  the advisory lock of migrations; as _repair.
-- Raises: 25001 above READ COMMITTED, where an old snapshot could restore revoked privileges.
-- Notes:  In a migration, prelude.sql takes the lock and fills the version table.
create or replace function repair()
returns void
language plpgsql
volatile
security definer
set search_path from current
set quote_all_identifiers = off
set jit = off
as $$
begin
  perform _check_caller('repair');
  perform _require_read_committed('repair');
  perform pg_advisory_xact_lock(hashtextextended('pgq_sql install ' || current_schema(), 0));
  insert into alembic_version (version_num)
  select schema_version() where not exists (select from alembic_version) and not _is_subscriber();
  -- _repair leaves the privileges alone unless some are missing or open to PUBLIC.
  perform _sync_access_grants();
  perform _apply_grants();
  perform _repair();
end
$$;

comment on function repair is $comment$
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
