-- _enqueue_dead_letter: puts the job that a dead letter tells of into its queue again, into its group's line.
--
-- Locks:  as _register_producer.
-- Raises: nothing: the letter has been checked (_check_dead_letter).
-- Notes:  As with redrive, whom a policy would turn away comes in, and waits in the group.
create or replace function _enqueue_dead_letter(
  target queue,
  payload jsonb,
  headers jsonb,
  group_key text
)
returns bigint
language plpgsql
volatile
set search_path from current
as $$
#variable_conflict use_variable
declare
  lane constant bigint := (target.id << 16) + 32768;
  clock constant timestamptz := _register_producer(lane);
  job_id bigint;
begin
  if target.policy not in ('standard', 'short') then
    group_key := coalesce(group_key, '');
  end if;
  if group_key is not null then
    perform _add_lane(lane, ordered => true);
  end if;
  insert into job (
    lane_id, run_at, enqueued_at, settings, turn, expires_at, keep_done, group_key, headers, payload
  )
  values (
    lane, clock, clock, target.version, case when group_key is not null then 0 end,
    clock + target.expires_in, target.keep_done, group_key, headers, payload
  )
  returning id into job_id;
  perform _notify_if_idle(target.id);
  return job_id;
end
$$;

comment on function _enqueue_dead_letter is 'Makes a new job of a dead letter; answers its id. Private.';
