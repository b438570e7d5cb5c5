-- Makes sweep skip the partitions of history, until the test rolls back. Use this in tests that
-- sweep many times and do not depend on the removal of history.
create or replace function pgq_sql._sweep_history() returns bigint language sql volatile return 0;
