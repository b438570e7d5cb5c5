-- _advice_lock_key: returns the key of an advisory lock that wait_advice keeps between calls.
--
-- Notes:  All these keys of an installation have the same upper half, by which
--         _release_advice_lock finds them. The OID of worker_report only separates the
--         installations of one database.
create or replace function _advice_lock_key(purpose text, number bigint)
returns bigint
language sql
stable
return (hashint8extended(0, 'worker_report'::regclass::bigint) << 32)
  | (hashtextextended(purpose, number) & 4294967295);
