-- _may_have_substate: returns false for a live job that cannot have a substate.
--
-- Notes:  This saves the call of _substate for a job that is running, suspended, parked or new.
--         The planner reduces the row argument to its columns.
create or replace function _may_have_substate(j job, clock timestamptz)
returns boolean
language sql
immutable
return (j.attempt > 0 or _has_started(j.token) and (j.run_at > clock or j.last_error is not null))
  and j.run_at < 'infinity' and (j.lease_until is null or j.lease_until <= clock);
