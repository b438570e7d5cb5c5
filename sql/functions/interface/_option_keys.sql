-- _option_keys: returns one row for each key that the `options` of a job, batch or queue may have.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  `make sql` copies the rows to the Python package.
--         type is the SQL type that the JSON value represents.
--         release is the first release that has the key.
--         in_follow_up says whether the job that on_failure enqueues may have the option.
create or replace function _option_keys()
returns table (name text, type text, release text, applies_to text[], in_follow_up boolean)
language sql
immutable
set search_path from current
as $$
  select v.name, v.type, v.release, v.applies_to::text[], v.in_follow_up
  from (
    values
      ('attempt', 'integer', '0002', '{jobs}', false),
      ('child_results', 'jsonb', '0002', '{jobs}', false),
      ('dedup_aligned', 'boolean', '0002', '{jobs}', false),
      ('dedup_offset', 'interval', '0002', '{jobs}', false),
      ('external_id', 'text', '0002', '{jobs}', false),
      ('group_order', 'text', '0002', '{queues}', false),
      ('group_rate_interval', 'interval', '0003', '{queues}', false),
      ('group_rate_limit', 'integer', '0003', '{queues}', false),
      ('items', 'jsonb', '0002', '{batches}', false),
      ('keep_dead', 'interval', '0003', '{jobs}', true),
      ('keep_done', 'interval', '0002', '{jobs}', true),
      ('last_error', 'text', '0002', '{jobs}', false),
      ('max_backlog', 'integer', '0002', '{queues}', false),
      ('max_crashes', 'integer', '0006', '{queues}', false),
      ('max_run_time', 'interval', '0002', '{queues,jobs}', true),
      ('on_failure', 'jsonb', '0005', '{jobs}', false),
      ('retry_for', 'interval', '0005', '{queues,jobs}', true),
      ('suspended', 'boolean', '0002', '{jobs}', false)
  ) v (name, type, release, applies_to, in_follow_up)
$$;
