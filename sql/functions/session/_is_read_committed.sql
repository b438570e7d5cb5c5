-- _is_read_committed: returns whether the transaction's isolation level is READ COMMITTED.
create or replace function _is_read_committed()
returns boolean
language sql
stable
return current_setting('transaction_isolation') = 'read committed';
