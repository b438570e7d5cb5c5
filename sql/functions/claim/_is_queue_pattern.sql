-- _is_queue_pattern: returns whether an element of a list of queues is a pattern.
create or replace function _is_queue_pattern(element text)
returns boolean
language sql
immutable
return strpos(element collate "C", '*') > 0;
