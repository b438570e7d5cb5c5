-- _commit_check_interval: the time between the claims of an idle consumer while a job may
-- become claimable without a notification.
create or replace function _commit_check_interval()
returns interval
language sql
immutable
return interval '500 ms';
