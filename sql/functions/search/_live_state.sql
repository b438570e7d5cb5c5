-- _live_state: returns the state of a live job, as in the view jobs.
create or replace function _live_state(j job, clock timestamptz)
returns text
language sql
immutable
return case
  when j.lease_until > clock then 'running'
  when _is_parked(j.turn) then 'waiting'
  when j.run_at = 'infinity' then 'suspended'
  when j.run_at > clock then 'scheduled'
  else 'ready'
end;
