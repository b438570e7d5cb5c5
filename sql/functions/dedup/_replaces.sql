-- _replaces: returns whether a job with this dedup_mode replaces the job that holds its key.
create or replace function _replaces(dedup_mode text)
returns boolean
language sql
immutable
return coalesce(dedup_mode, 'ignore') <> 'ignore';
