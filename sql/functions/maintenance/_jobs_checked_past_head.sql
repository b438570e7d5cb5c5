-- _jobs_checked_past_head: how many jobs from a lane's head a claim checks for expired leases.
create or replace function _jobs_checked_past_head()
returns integer
language sql
immutable
return 100;
