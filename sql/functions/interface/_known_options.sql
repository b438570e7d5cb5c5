-- _known_options: returns a row for each key that the `options` of a job, batch or queue may have.
--
-- Notes:  `make sql` copies the rows to the Python package.
--         type is the SQL type that the JSON value represents.
--         in_follow_up says whether the job that on_failure enqueues may have the option.
create or replace function _known_options()
returns table (name text, type text, applies_to text[], in_follow_up boolean)
language sql
immutable
set search_path from current
as $$
  select v.name, v.type, v.applies_to::text[], v.in_follow_up
  from (
    values
      ('attempt', 'integer', '{jobs}', false),
      ('child_results', 'jsonb', '{jobs}', false),
      ('dedup_aligned', 'boolean', '{jobs}', false),
      ('dedup_offset', 'interval', '{jobs}', false),
      ('external_id', 'text', '{jobs}', false),
      ('group_order', 'text', '{queues}', false),
      ('group_rate_interval', 'interval', '{queues}', false),
      ('group_rate_limit', 'integer', '{queues}', false),
      ('items', 'jsonb', '{batches}', false),
      ('keep_dead', 'interval', '{jobs}', true),
      ('keep_done', 'interval', '{jobs}', true),
      ('last_error', 'text', '{jobs}', false),
      ('limits', 'text[]', '{queues}', false),
      ('max_backlog', 'integer', '{queues}', false),
      ('max_crashes', 'integer', '{queues}', false),
      ('max_run_time', 'interval', '{queues,jobs}', true),
      ('on_failure', 'jsonb', '{jobs}', false),
      ('retry_for', 'interval', '{queues,jobs}', true),
      ('suspended', 'boolean', '{jobs}', false)
  ) v (name, type, applies_to, in_follow_up)
$$;
