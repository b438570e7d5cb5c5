-- _is_worker_label: returns whether a claim accepts this value as `worker`.
create or replace function _is_worker_label(worker text)
returns boolean
language sql
immutable
return (octet_length(worker) between 1 and 200) is true;
