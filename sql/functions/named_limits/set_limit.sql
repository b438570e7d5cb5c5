-- set_limit: creates or changes a named limit.
--
-- Locks:  its row of named_limit; as _notify_if_idle.
-- Raises: as create_limit.
create or replace function set_limit(name text, amount bigint, per interval)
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
#variable_conflict use_variable
begin
  perform _check_caller('set_limit');
  if create_limit(name, amount, per) then
    return true;
  end if;
  update named_limit l
  set amount = amount, per = _fixed_interval(per)
  where l.name = name collate "C" and (l.amount, l.per) <> (amount, _fixed_interval(per));
  if not found then
    return false;
  end if;
  -- Idle consumers sleep until the time that the old values allowed.
  perform _notify_if_idle(q.id) from _queues_of_limits(array[name]) q;
  return true;
end
$$;

comment on function set_limit is $comment$
Creates or changes a named limit, which is a rate that queues can share.

The option `limits` of `create_queue` attaches it to a queue. Each claim of a job is then charged
the job's cost, which is 1 unless the header `cost` of `enqueue` gives another. The costs that are
claimed within any window add up to at most `amount`. The window is 10% longer than `per`, by at
most one second, because a job reaches the provider a varying time after its claim.

A claim stops at the first job that does not fit in all the limits of its queue. The queue then
waits in line: other queues leave room for that job, unless theirs has a higher priority, or the
same priority and has waited longer. Once the job fits, lower priorities wait until its queue has
claimed. The queue loses its place when it starts a job, or if no consumer claims within a second of
the time at which the job fits. A job that costs more than `amount` runs alone in an empty window.

A claim that finds a due job locks the limits of its queue until the transaction ends, and other
claims under these limits return no jobs meanwhile. Commit each claim at once.

A change keeps the starts that the limit has counted. Returns whether anything changed.

Arguments:
  name: The name of the limit, 1 to 100 bytes: ASCII letters, digits and `_ - . : /`.
  amount: The maximum sum of the costs in a window, 1 to 10^15.
  per: The interval, at least 1 ms.

Errors: 22023.

Example:
  select pgq_sql.set_limit('llm/tokens', 90000, '1 minute');
  -- t
$comment$;
