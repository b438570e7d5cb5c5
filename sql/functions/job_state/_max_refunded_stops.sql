-- _max_refunded_stops: returns how many stops in a row can interrupt a job without using attempts.
--
-- Notes:  A job can cause its worker's stops, as when a memory monitor sends SIGTERM. Without this
--         limit, such a job would never end.
create or replace function _max_refunded_stops()
returns integer
language sql
immutable
return 20;
