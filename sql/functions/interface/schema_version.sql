-- schema_version: returns the installed release.
--
-- Notes:  A constant, so it describes the installed functions rather than the migration table. The
--         name `version` would always resolve to PostgreSQL's own function when unqualified.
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

comment on function schema_version is $comment$
Returns the installed release of the schema.

Example:
  select pgq_sql.schema_version();
  -- 0014
$comment$;
