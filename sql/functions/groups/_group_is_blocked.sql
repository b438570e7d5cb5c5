-- _group_is_blocked: returns whether a new job of a group would wait behind parked ones.
--
-- Notes:  Producers call this to choose the payload of a notification. Under SERIALIZABLE it
--         returns null, because a read could make concurrent producers fail to serialize.
create or replace function _group_is_blocked(queue_id bigint, key text)
returns boolean
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  if current_setting('transaction_isolation') = 'serializable' then
    return null;
  end if;
  return (select * from _has_parked_jobs(queue_id, key));
end
$$;
