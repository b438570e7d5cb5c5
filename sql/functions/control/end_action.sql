-- end_action: stores the outcome of an operator's request, or deletes its key.
--
-- Locks:  the key's row of operator_action.
-- Raises: 22023 for a null key.
create or replace function end_action(key text, outcome text default null)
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
begin
  perform _check_caller('end_action');
  perform _check_not_null('key', key);
  if outcome is null then
    delete from operator_action a where a.key = end_action.key collate "C" and a.outcome is null;
  else
    update operator_action a set outcome = end_action.outcome
    where a.key = end_action.key collate "C" and a.outcome is null;
  end if;
  return found;
end
$$;

comment on function end_action is $comment$
Stores the outcome that `begin_action` returns for the repetitions of a request.

Returns false and changes nothing if the key is unknown or already has an outcome.

Arguments:
  key: The key that was passed to `begin_action`.
  outcome: Any text. Null deletes the key, so that a request that has failed can be repeated.

Errors: 22023.

Example:
  select pgq_sql.begin_action('7f3a9c');
  select pgq_sql.end_action('7f3a9c', '2 cancelled');
  select outcome from pgq_sql.begin_action('7f3a9c');
  -- 2 cancelled
$comment$;
