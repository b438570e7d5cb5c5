-- _queue_option_names: returns the keys that `options` of create_queue and alter_queue may have.
--
-- Notes:  A new option also needs a check in _check_queue_options.
--         retry_for is omitted, because a queue stores only the retry settings that it chooses.
create or replace function _queue_option_names()
returns text[]
language sql
immutable
return array(
  select o.name from _known_options() o
  where 'queues' = any (o.applies_to) and o.name <> 'retry_for');
