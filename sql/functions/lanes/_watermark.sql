-- _watermark: returns the current watermark of a lane, or no row if it has none.
--
-- Notes:  Call it in FROM, where the planner inlines it. A SET clause would prevent that, so it
--         relies on the pinned search_path of the calling function.
--         After the clock is set back, new jobs can lie below the watermark. Callers guard against
--         that in their join condition:
--         * Readers of ready jobs require `head <= clock`. Ignoring a valid watermark costs them
--           only one longer scan.
--         * Writers of watermarks and _queue_tail allow one more second, because a concurrent
--           session may have read the clock later, and starting over is expensive.
--         * Callers that only schedule maintenance or report on it need no guard.
create or replace function _watermark(lane_id bigint)
returns setof mark
language sql
stable
as $$
  select * from mark k where k.lane_id = _watermark.lane_id order by k.seq desc limit 1
$$;
