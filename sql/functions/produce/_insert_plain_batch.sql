-- _insert_plain_batch: does the same as _insert_new_batch for jobs that have only a payload.
--
-- Locks:  as _register_producer.
-- Raises: as _check_jobs.
-- Notes:  _insert_new_batch initializes its expressions for optional arguments in every call and
--         evaluates them for every job, even if all the arguments are null.
create or replace function _insert_plain_batch(target queue, payloads jsonb[])
returns bigint[]
language plpgsql
volatile
set search_path from current
as $$
#variable_conflict use_variable
declare
  lane constant bigint := _lane_id(target.id);
  clock timestamptz;
  ids bigint[];
begin
  clock := _producer_clock(lane);
  with inserted as (
    insert into job (lane_id, run_at, enqueued_at, settings, expires_at, keep_done, payload)
    select lane, u.clock, u.clock, target.version, u.clock + target.expires_in, target.keep_done,
      u.payload
    from (select unnest(payloads), _batch_clock(clock)) u (payload, clock)
    where _fits(u.payload, target.max_payload)
    returning id
  )
  select array_agg(i.id) into ids from inserted i;
  if cardinality(ids) is distinct from cardinality(payloads) then
    perform _check_jobs(target, payloads, null, null, null, null);
  end if;
  if not _no_idle_consumer(target.id) then
    perform _notify_of_jobs(target.id,
      can_start => true, is_blocked => _is_held_back(target, null));
  end if;
  return ids;
end
$$;
