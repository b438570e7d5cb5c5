-- _dead_scan_start: returns the dead_at after which sweeps look for jobs past the queue's
-- keep_dead.
--
-- Notes:  A position in the future is ignored, because the clock was set back.
--         Call it in FROM, where the planner inlines it, as _watermark.
create or replace function _dead_scan_start(queue_id bigint, clock timestamptz)
returns table (dead_after timestamptz)
language sql
stable
as $$
  select coalesce(max(s.dead_after) filter (where s.dead_after < clock), '-infinity')
  from dead_scan s
  where s.queue_id = _dead_scan_start.queue_id and s.dead_until = 'infinity'
$$;
