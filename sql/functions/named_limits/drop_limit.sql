-- drop_limit: drops a named limit that no queue uses.
--
-- Locks:  its rows of named_limit and limit_pause, and of limit_usage (SKIP LOCKED).
-- Raises: as _require_limits; JQ004 if a queue uses the limit; 25001 above READ COMMITTED.
create or replace function drop_limit(name text)
returns void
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
declare
  used_by text;
begin
  perform _check_caller('drop_limit');
  perform _require_read_committed('dropping a limit');
  -- This waits for a transaction that attaches the limit, so that the test below sees its queue.
  delete from named_limit l where l.name = name collate "C";
  if not found then
    perform _require_limits(array[name]);
    return;
  end if;
  select min(q.name) into used_by from _queues_of_limits(array[name]) q;
  if used_by is not null then
    raise exception 'cannot drop a limit that a queue uses'
      using errcode = 'JQ004',
        detail = format('queue "%s" uses limit "%s"', used_by, name),
        hint = 'First change the queue''s option limits with alter_queue.';
  end if;
  delete from limit_pause p where p.name = name collate "C";
  -- A locked row is being replaced by a claim that began while its queue had the limit.
  delete from limit_usage u where u.ctid = any (array(
    select x.ctid from limit_usage x where x.name = name collate "C" for update skip locked));
end
$$;

comment on function drop_limit is $comment$
Drops a named limit, with its pause and the starts that it has counted.

It refuses if a queue uses the limit. A queue with named limits then rejects new jobs whose header
`cost` names it.

Arguments:
  name: The name of the limit.

Errors: JQ004, 22023, 25001.

Example:
  select pgq_sql.set_limit('llm/tokens', 90000, '1 minute');
  select pgq_sql.drop_limit('llm/tokens');
$comment$;
