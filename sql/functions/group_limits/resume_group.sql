-- resume_group: ends the pause of a group.
--
-- Locks:  the queue's parking lock; the group's row in group_setting; as _wake_groups.
-- Raises: JQ001 no such queue; 22023 for invalid arguments; 25001 above READ COMMITTED.
-- Notes:  The row is locked second, because a claim's transaction that has the first lock may go on
--         to call pause_group.
create or replace function resume_group(queue text, group_key text)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  target queue;
begin
  perform _check_caller('resume_group');
  perform _require_read_committed('resume_group');
  target := _find_queue(queue);
  perform _require_group_key(group_key);
  perform pg_advisory_xact_lock(_group_limits_lock_key(target.id));
  -- The call may have waited for a change of the queue's limits.
  target := _find_queue(queue);
  update group_setting s
  set paused_until = _now()
  where s.queue_id = target.id
    and s.group_key = resume_group.group_key collate "C"
    and s.paused_until > _now();
  if not found then
    return false;
  end if;
  perform _wake_groups(target, group_key collate "C");
  return true;
end
$$;

comment on function resume_group is $comment$
Ends the pause of a group and notifies idle consumers.

Returns false if the group was not paused.

Arguments:
  queue: The name of the queue.
  group_key: The group to resume.

Errors: JQ001, 22023; 25001 above READ COMMITTED.

Example:
  select pgq_sql.pause_group('emails', 'customer-7');
  select pgq_sql.resume_group('emails', 'customer-7');
  -- t
$comment$;
