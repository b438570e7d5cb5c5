-- min_client_version: returns the oldest version of the Python package whose calls this schema
-- supports.
--
-- Notes:  A package that finds a schema newer than its own compares its version with this one.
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

comment on function min_client_version is $comment$
Returns the oldest version of the Python package whose calls this schema supports.

That is the package of the previous release, which keeps running during a rollout or a rollback.

Example:
  select pgq_sql.min_client_version();
  -- 0.13.0
$comment$;
