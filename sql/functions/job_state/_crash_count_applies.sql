-- _crash_count_applies: returns whether a job's row of crash_count, which has this token and
-- attempt, applies to its lease or else to its next claim.
--
-- Notes:  The token shows that no other lease has ended since the crash, not even by a release.
--         The attempt shows that the job's attempts were not restarted.
create or replace function _crash_count_applies(j job, token bigint, attempt integer)
returns boolean
language sql
immutable
return case when j.lease_until is null then (j.token, j.attempt) = (token, attempt)
  else (j.token - 1, j.attempt - 1) = (token, attempt) end;
