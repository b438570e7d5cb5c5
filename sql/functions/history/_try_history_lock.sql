-- _try_history_lock: returns whether this transaction is the one that may remove expired history.
--
-- Locks:  tries an advisory lock, which lasts until the transaction ends.
create or replace function _try_history_lock()
returns boolean
language sql
volatile
set search_path from current
as $$
  select pg_try_advisory_xact_lock('done_job'::regclass::bigint << 31)
$$;
