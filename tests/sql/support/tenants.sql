-- Helpers for the tenants of the queue q. They need helpers.sql and a test clock.

create function pg_temp.put(payloads text, key text, priority integer default 0)
returns void language sql as $$
  select enqueue('q', to_jsonb(p), priority, group_key => key) from string_to_table(payloads, ' ') p
$$;
create function pg_temp.backlog(n integer, key text, priority integer default 0)
returns void language sql as $$
  select enqueue_many('q', array_fill(to_jsonb(key), array[n]),
    array_fill(priority, array[n]), group_keys => array_fill(key, array[n]))
$$;
create function pg_temp.pass(seconds numeric) returns void language sql as $$
  select set_config('test.ahead', (_now() - now() + seconds * interval '1 s')::text, true)
$$;
create function pg_temp.restart(group_order text, options jsonb default '{}')
returns void language sql as $$
  select drop_queue(q.queue, force => true) from queues q;
  select pg_temp.pass(10);
  select create_queue('q', group_limit => 2, visibility_timeout => '1 day', retry_delay => '1 h',
    retry_jitter => '[1,1]', options => options || jsonb_build_object('group_order', group_order));
$$;
-- Claims until the waiting jobs are parked, and returns the jobs that start meanwhile.
create function pg_temp.park() returns text language sql as $$
  select coalesce(string_agg(nullif(pg_temp.take(), ''), ' '), '') from generate_series(1, 10)
$$;
