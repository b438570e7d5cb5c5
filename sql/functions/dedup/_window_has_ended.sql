-- _window_has_ended: returns whether a dedup key has had a window that is no longer open.
create or replace function _window_has_ended(queue_id bigint, key text)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return exists (select from _key_row(queue_id, key) k where k.until <= _now());
end
$$;
