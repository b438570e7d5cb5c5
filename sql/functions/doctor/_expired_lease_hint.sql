-- _expired_lease_hint: returns the start of doctor's advice for a job whose leases keep expiring.
--
-- Notes:  The database cannot tell a crash from a run that outlasts its lease, so this names both.
create or replace function _expired_lease_hint()
returns text
language sql
immutable
return 'If a run takes longer than its lease, call heartbeat in the worker, or raise '
  'visibility_timeout and reconfigure the existing jobs. Otherwise the job may kill or block its '
  'workers. ';
