-- resume_group: ends the pause of a group.
--
-- Locks:  as _lock_limits; the group's row in group_setting; as _wake_groups.
-- Raises: JQ001 no such queue; 22023 for invalid arguments; 25001 above READ COMMITTED.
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
  target := _lock_limits(queue, lifting => true, with_table => false);
  perform _require_group_key(group_key);
  update group_setting s
  set paused_until = _now()
  where s.queue_id = target.id
    and s.group_key = resume_group.group_key collate "C"
    and s.paused_until > _now();
  if not found then
    return false;
  end if;
  perform _wake_groups(target, group_key);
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
