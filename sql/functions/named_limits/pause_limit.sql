-- pause_limit: pauses or resumes a named limit.
--
-- Locks:  as pause_limits.
-- Raises: as pause_limits.
create or replace function pause_limit(name text, duration interval default null)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  if _is_open_to_public() then
    perform _check_caller('pause_limit');
  end if;
  return pause_limits(array[name], duration);
end
$$;

comment on function pause_limit is $comment$
Pauses a named limit, so that claims return no job of the queues that use it, or resumes it.

The call never shortens a pause, except that a `duration` of zero resumes. Do not pass a provider's
`Retry-After` of zero, which would end the pause of another consumer. Running jobs and `enqueue` are
not affected.

Returns false if the limit was already paused for at least as long, or if it had no pause to end.

Arguments:
  name: The name of the limit.
  duration: How long the pause lasts, 0 to 9007199254740 ms. Null means until it is resumed.

Errors: 22023.

Example:
  select pgq_sql.set_limit('llm/requests', 500, '1 minute');
  select pgq_sql.pause_limit('llm/requests', '20 seconds');
  -- t
$comment$;
