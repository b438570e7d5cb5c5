-- _has_rate: returns whether a claim from a queue can use up a rate. A job that is claimed from
-- such a queue must start at once, because the rate counts it from the claim.
--
-- Raises: nothing. A pattern counts as having a rate, and a missing queue as having none.
-- Notes:  This reads at most max_groups rows of group_setting. A queue with that many counts as
--         having a rate, because an unread row may have one. Creating an index of the groups with
--         a rate would make the upgrade wait for every open claim.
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
declare
  max_groups constant integer := 1000;
begin
  return _is_queue_pattern(queue) or exists (
    select from queue q
    where q.name = _has_rate.queue collate "C" and q.current
      and (q.rate_limit is not null
        or exists (select from _queue_limits(q.id))
        or exists (
          select from queue_option o
          where o.queue_id = q.id and o.name = 'group_rate_limit'
            and o.value::integer < unlimited()
          offset 0)
        or (
          select count(*) = max_groups or bool_or(s.rate_limit < unlimited())
          from (select g.rate_limit from group_setting g where g.queue_id = q.id limit max_groups) s
        )));
end
$$;
