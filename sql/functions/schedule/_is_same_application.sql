-- _is_same_application: returns whether a name and queues belong to the application of a list.
-- Applications with one name are distinct only if both give queues and have none in common.
create or replace function _is_same_application(
  list schedule_declaration,
  application text,
  queues text[]
)
returns boolean
language sql
immutable
return application = (list).application collate "C"
  and coalesce(queues && (list).queues collate "C", true);
