-- _next_token: returns the token of a job's next lease.
--
-- Notes:  The epoch is the upper half, so the token exceeds those that were lost in a failover.
--         Claims pass it as a subquery, which is evaluated once for all their jobs.
create or replace function _next_token(token bigint, epoch bigint)
returns bigint
language sql
immutable
return greatest(token, epoch << 32) + 1;
