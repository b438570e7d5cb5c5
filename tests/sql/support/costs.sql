-- Helpers for named limits. They need frozen_clock.sql.

-- Enqueues a job for each number in `costs`, which is its cost of the limit `tokens`. The payloads
-- are `prefix` and the cost.
create function pg_temp.put(
  queue text,
  costs text,
  priority integer default 0,
  group_key text default null,
  prefix text default ''
)
returns void language sql as $$
  select enqueue(queue, to_jsonb(prefix || c), priority, group_key => put.group_key,
    headers => jsonb_build_object('cost', jsonb_build_object('tokens', c::bigint)))
  from string_to_table(costs, ' ') c
$$;

-- Creates a queue with named limits, whose leases outlast the test.
create function pg_temp.limited(
  queue text,
  limits text[] default '{tokens}',
  options jsonb default '{}',
  group_limit integer default null
)
returns void language sql as $$
  select create_queue(queue, visibility_timeout => '1 day', retry_delay => '0',
    group_limit => limited.group_limit, options => options || jsonb_build_object('limits', limits))
$$;

-- Sets the clock to this many seconds after the start of the test.
create function pg_temp.after(seconds numeric) returns void language sql as $$
  select set_config('test.ahead', seconds || ' s', true)
$$;

create function pg_temp.used(name text default 'tokens') returns integer language sql as $$
  select l.used from named_limits l where l.name = used.name
$$;
