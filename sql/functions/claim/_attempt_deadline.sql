-- _attempt_deadline: records and returns the time at which max_run_time ends the attempt that a
-- claim is starting, or returns null if there is no limit.
--
-- Locks:  as _record_deadline.
-- Notes:  A plain job needs no lookup. pop is exempt, because its lease must last until its ack.
create or replace function _attempt_deadline(
  j job,
  queue_limit interval,
  clock timestamptz,
  popping boolean
)
returns timestamptz
language sql
volatile
return case when (_has_side_rows(j) or queue_limit is not null) and not popping
  then _record_deadline(j.id, j.token, queue_limit, clock) end;
