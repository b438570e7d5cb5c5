-- _queue_option_names: returns the keys that `options` of create_queue and alter_queue may have.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  A new option also needs a check in _check_queue_options.
create or replace function _queue_option_names()
returns text[]
language sql
immutable
return array[
  'group_order', 'group_rate_interval', 'group_rate_limit', 'max_backlog', 'max_run_time'];
