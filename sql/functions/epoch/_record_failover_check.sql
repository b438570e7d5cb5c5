-- _record_failover_check: makes _failover_is_checked true for this session.
create or replace function _record_failover_check(wal_timeline bigint)
returns text
language sql
volatile
return set_config(_setting_name('timeline'), wal_timeline::text, false);
