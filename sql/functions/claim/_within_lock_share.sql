-- _within_lock_share: returns n, reduced so that a claim from a queue with groups takes only one of
-- several equal shares of _locks_left.
create or replace function _within_lock_share(queue text, n integer, shares integer)
returns integer
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  share constant integer := greatest(_locks_left() / shares, 1);
begin
  if n <= share then
    return n;
  end if;
  perform
  from queue q
  where q.name = _within_lock_share.queue collate "C"
    and q.current
    and exists (
      select from lane l
      where l.id between _first_lane(q.id) and _last_lane(q.id) and l.ordered
      offset 0);
  return case when found then share else n end;
end
$$;
