-- pause_group: stops claims from one group, until a time or until resume_group.
--
-- Locks:  the group's row in group_setting.
-- Raises: JQ001 no such queue; 22023 for invalid arguments.
-- Notes:  It never shortens a pause, so a handler cannot end the pause of an operator.
--         A claim statement that began earlier may still return jobs of the group.
create or replace function pause_group(
  queue text,
  group_key text,
  until timestamptz default null,
  duration interval default null
)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
as $$
#variable_conflict use_column
declare
  target constant queue := _find_queue(queue);
  clock constant timestamptz := _now();
begin
  if _is_open_to_public() then
    perform _check_caller('pause_group');
  end if;
  perform _require_group_key(pause_group.group_key);
  until := _checked_pause_end(until, duration, clock);
  insert into group_setting as s (queue_id, group_key, paused_until)
  select target.id, pause_group.group_key, until
  where until > clock
  on conflict (queue_id, group_key) do update set paused_until = excluded.paused_until
  where s.paused_until is null or s.paused_until < excluded.paused_until;
  return found;
end
$$;

comment on function pause_group is $comment$
Pauses one group, so that claims return none of its jobs.

Pass at most one of `until` and `duration`. Without either, the pause lasts until `resume_group`.
The call never shortens an existing pause. Running jobs and `enqueue` are not affected.

Claims make the first job of a paused or rate-limited group `scheduled`, and the others `waiting`.

Returns false if the group was already paused for at least as long, or if `until` has passed.

Arguments:
  queue: The name of the queue.
  group_key: The group, 1 to 1000 bytes. It need not have jobs.
  until: As in `pause_queue_until`.
  duration: As in `pause_queue_until`.

Errors: JQ001, 22023.

Example:
  select pgq_sql.pause_group('emails', 'customer-7', duration => '10 min');
  -- t
$comment$;
