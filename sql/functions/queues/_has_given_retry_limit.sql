-- _has_given_retry_limit: returns whether the retry_max_delay of a version of queue settings was
-- given, and so is not a default.
--
-- Locks:  none.
-- Raises: nothing.
create or replace function _has_given_retry_limit(version bigint)
returns boolean
language plpgsql
stable
set search_path from current
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return exists (select from given_retry_limit g where g.version = _has_given_retry_limit.version);
end
$$;
