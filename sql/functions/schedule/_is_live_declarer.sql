-- _is_live_declarer: returns whether a worker has neither stopped nor missed three reports of its
-- schedules.
create or replace function _is_live_declarer(instance text, clock timestamptz)
returns boolean
language plpgsql
stable
set search_path from current
as $$
begin
  return exists (
    select from schedule_report r
    where r.instance = _is_live_declarer.instance collate "C" and r.silent_at > clock);
end
$$;
