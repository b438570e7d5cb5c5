-- backlog_limits: returns the limits and pauses that hold back the jobs of each queue.
create or replace function backlog_limits()
returns table (queue text, reason text, detail text)
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
begin
  return query
  select q.name collate "default", h.reason, h.detail
  from queue q, _holding_limits(q, clock) h
  where q.current
    -- A group has a row only if its jobs wait, and they need not be ready.
    and (h.reason in ('group paused', 'group rate limit')
      or exists (select from _ready_jobs(q.id, 1, clock)))
  order by q.name, h.reason, h.detail collate "C";
end
$$;

comment on function backlog_limits is $comment$
Returns a row for each limit or pause for which jobs of a queue are waiting.

`reason` is `paused`, `max running`, `rate limit`, `named limit`, `limit paused`, `group paused` or
`group rate limit`, as in `explain_job`. `detail` names the limit and its value. A queue has at most
one row for its groups.

Unlike `explain_job`, it also returns a limit that has room at this moment but sets the pace: a rate
of which four fifths were in use seconds ago, or a `max_running` that the last claim has reached
while a consumer is free.

Example:
  select queue, detail from pgq_sql.backlog_limits() where reason = 'rate limit';
$comment$;
