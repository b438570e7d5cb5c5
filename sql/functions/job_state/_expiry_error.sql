-- _expiry_error: returns the error text of an attempt whose lease expired.
create or replace function _expiry_error()
returns text
language sql
immutable
return 'lease expired';
