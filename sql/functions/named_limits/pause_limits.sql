-- pause_limits: pauses or resumes named limits.
--
-- Locks:  as _require_limits; their rows of limit_pause, in order of name; as _notify_if_idle.
-- Raises: as _require_limits; 22023 for invalid arguments.
-- Notes:  A claim statement that began earlier may still return jobs.
create or replace function pause_limits(names text[], duration interval default null)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  clock constant timestamptz := _now();
  pause_end constant timestamptz := _checked_pause_end(null, duration, clock);
begin
  if _is_open_to_public() then
    perform _check_caller('pause_limits');
  end if;
  perform _check_not_null('names', names), _require_limits(names);
  if pause_end > clock then
    insert into limit_pause as p (name, until)
    select distinct u.name collate "C", pause_end from unnest(names) u (name) order by 1
    on conflict (name) do update set until = excluded.until where p.until < excluded.until;
    return found;
  end if;

  delete from limit_pause p
  where p.name = any (array(
    select x.name from limit_pause x
    where x.name = any (names collate "C") and x.until > clock
    order by x.name
    for update));
  if not found then
    return false;
  end if;
  perform _notify_if_idle(q.id) from _queues_of_limits(names) q;
  return true;
end
$$;

comment on function pause_limits is $comment$
Pauses or resumes several named limits, as `pause_limit` does for one.

Use it instead of several calls in one transaction, which could deadlock with another transaction.
Returns whether any limit changed.

Arguments:
  names: The names of the limits.
  duration: As in `pause_limit`.

Errors: 22023.

Example:
  select pgq_sql.set_limit('llm/requests', 500, '1 minute');
  select pgq_sql.set_limit('llm/tokens', 90000, '1 minute');
  select pgq_sql.pause_limits('{llm/requests,llm/tokens}', '20 seconds');
  -- t
$comment$;
