-- _select_queues_to_sweep: returns the ids of the queues that sweep(n) visits, in order.
--
-- Notes:  A pass visits all queues in id order, and can take several calls. earlier_work_left means
--         that an earlier call of this pass left work which this call may not reach.
create or replace function _select_queues_to_sweep(
  n integer,
  out ids bigint[],
  out ends_pass boolean,
  out earlier_work_left boolean
)
language plpgsql
stable
set search_path from current
set jit = off
as $$
declare
  max_queues constant integer :=
    greatest(n, case when _budget_is_per_queue(n) then 10000 else 100 end);
  start record;
  covers_all boolean;
begin
  select abs(c.last_value) as after_id, c.last_value < 0 as work_left into start
  from sweep_cursor c;
  -- One more id shows whether the call leaves out a queue.
  ids := _next_queues(start.after_id, max_queues + 1::bigint);
  covers_all := cardinality(ids) <= max_queues;
  ids := ids[1:max_queues];
  -- _next_queues returns to the lowest id only after it has passed the highest.
  ends_pass := covers_all or ids[max_queues] <= start.after_id;
  -- A call that visits every queue finds the remaining work itself.
  earlier_work_left := start.work_left and not covers_all;
end
$$;
