-- _has_rate: returns whether a claim from a queue can use up a rate. A job that is claimed from
-- such a queue must start at once, because the rate counts it from the claim.
--
-- Locks:  none.
-- Raises: nothing. A pattern counts as having a rate, and a missing queue as having none.
create or replace function _has_rate(queue text)
returns boolean
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return _is_queue_pattern(queue) or exists (
    select from queue q
    where q.name = _has_rate.queue collate "C" and q.current
      and (q.rate_limit is not null
        or exists (
          select from queue_option o
          where o.queue_id = q.id and o.name = 'group_rate_limit'
            and o.value::integer < unlimited()
          offset 0)
        or exists (
          select from group_setting s
          where s.queue_id = q.id and s.rate_limit < unlimited()
          offset 0)));
end
$$;
