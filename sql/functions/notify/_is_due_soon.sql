-- _is_due_soon: returns whether a new job is due soon enough to notify idle consumers of it.
--
-- Notes:  Consumers find a later job by polling.
create or replace function _is_due_soon(run_at timestamptz, clock timestamptz)
returns boolean
language sql
stable
return run_at < clock + interval '1 minute';
