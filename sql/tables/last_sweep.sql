-- last_sweep: when the last sweep was started or reserved, in milliseconds of Unix time. The value
-- is negated if that sweep left work undone.
--
-- It is a sequence because every session sees a new value at once and none waits for a commit. The
-- value also outlasts a rollback, so a sweep that fails is tried once per interval, and not once
-- by every worker.
create sequence last_sweep minvalue -9223372036854775807 start 0;

comment on sequence last_sweep is
  'When the last sweep was started or reserved. Written by _record_sweep.';
