-- begin_action: records the key of an operator's request, or returns the outcome of an earlier one.
--
-- Locks:  the key's row of operator_action; expired rows, skipping locked ones.
-- Raises: 22023 for a key that is null, empty or too long.
-- Notes:  A router cannot put several calls in one transaction. The key is therefore committed
--         before the action, which then runs at most once.
create or replace function begin_action(key text)
returns table (is_first boolean, outcome text)
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  expired_before constant timestamptz := _now() - interval '1 day';
begin
  perform _check_caller('begin_action');
  if key is null or octet_length(key) not between 1 and 200 then
    raise exception 'key must have 1 to 200 bytes' using errcode = '22023';
  end if;
  insert into operator_action (key, began_at) values (begin_action.key, _now())
  on conflict do nothing;
  is_first := found;
  select a.outcome into outcome from operator_action a where a.key = begin_action.key collate "C";
  -- Each action adds one row, so this limit keeps up with them.
  delete from operator_action d where is_first and d.ctid = any (array(
    select a.ctid from operator_action a
    where a.began_at < expired_before
    order by a.began_at
    limit 100
    for update skip locked));
  return next;
end
$$;

comment on function begin_action is $comment$
Records the key of an operator's request, so that a repetition of the request changes nothing.

Returns one row. If `is_first` is true, commit, apply the action and call `end_action`. Otherwise
`outcome` is that of the first request, or null if that request has not ended.

A key is kept for at least a day. Later actions then delete it.

Arguments:
  key: Identifies the request and its repetitions, in 1 to 200 bytes. It should not be guessable.

Errors: 22023.

Example:
  select is_first, outcome from pgq_sql.begin_action('7f3a9c');
  -- t | null
$comment$;
