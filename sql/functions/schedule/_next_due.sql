-- _next_due: returns when the next schedule of a queue is due. Returns null if there is none or the
-- queue is paused.
create or replace function _next_due(target queue)
returns timestamptz
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return (
    select s.due_at
    from schedule s
    where s.queue = target.name and s.due_at < 'infinity' and not target.paused
    order by s.due_at
    limit 1);
end
$$;
