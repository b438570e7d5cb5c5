-- _is_same_service: returns whether two declarers of a schedule belong to one service. Their names
-- decide if both have one, and otherwise whether they share a queue. Null queues are unknown.
create or replace function _is_same_service(
  application text,
  queues text[],
  other_application text,
  other_queues text[]
)
returns boolean
language sql
immutable
return coalesce(
  application collate "C" = other_application, queues collate "C" && other_queues, true);
