-- _version_timeout: returns the visibility timeout in a version of a queue's settings.
--
-- Notes:  Only jobs enqueued before an alter_queue need it, but every claim would have to
--         initialize a subquery. The planner settings are those of the calling claim.
create or replace function _version_timeout(settings bigint)
returns interval
language plpgsql
stable
set search_path from current
as $$
begin
  return (select q.visibility_timeout from queue q where q.version = settings);
end
$$;
