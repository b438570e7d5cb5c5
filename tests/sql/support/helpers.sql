-- Helpers shared by the pgTAP files. Jobs are named by their string payloads, and lists of payloads
-- are separated by spaces. The caller's search_path must include pgq_sql.

-- Enqueues jobs into a group.
create function pg_temp.put_group(payloads text, group_key text, queue text default 'q')
returns void language sql as $$
  select enqueue(queue, to_jsonb(p), group_key => put_group.group_key)
  from string_to_table(payloads, ' ') p
$$;

-- Claims jobs and returns their payloads.
create function pg_temp.take(queue text default 'q', n integer default 10)
returns text language sql as $$
  select coalesce(string_agg(c.payload #>> '{}', ' '), '') from claim(queue, 'w', n) c
$$;

-- Claims a batch from one group and returns its payloads.
create function pg_temp.take_group(queue text default 'q', n integer default 10)
returns text language sql as $$
  select coalesce(string_agg(c.payload #>> '{}', ' '), '') from claim_group(queue, 'w', n) c
$$;

-- Calls ack, retry, release or dead_letter on running jobs and returns the outcomes.
create function pg_temp.settle(action text, payloads text, more_arguments text default '')
returns text language plpgsql as $$
declare
  payload text;
  outcome text;
  outcomes text;
begin
  foreach payload in array string_to_array(payloads, ' ') loop
    execute format(
      'select %I(job_id, token%s) from jobs where payload = $1 and state = ''running''',
      action, more_arguments)
    into outcome using to_jsonb(payload);
    outcomes := concat_ws(' ', outcomes, outcome);
  end loop;
  return outcomes;
end
$$;

-- Returns the id of the newest job with a payload. Planning a query on all_jobs takes much longer
-- than running it, so this function and the next use PL/pgSQL, which keeps the plan.
create function pg_temp.id(payload text) returns bigint
language plpgsql set plan_cache_mode = force_generic_plan as $$
begin
  return (select max(j.job_id) from all_jobs j where j.payload = to_jsonb(id.payload));
end
$$;

-- Lists all jobs as payload:state.
create function pg_temp.states() returns text language plpgsql as $$
begin
  return (
    select coalesce(string_agg(concat(payload #>> '{}', ':', state), ' ' order by job_id), '')
    from all_jobs);
end
$$;

-- Sweeps and returns the nonzero counts by task.
create function pg_temp.swept(n integer default 1000) returns jsonb language sql as $$
  select jsonb_object_agg(task, count) from sweep(n) where count > 0 and task <> 'unfinished'
$$;

-- Stops this session's claims from running maintenance on a queue for 50 ms.
create function pg_temp.skip_maintenance(queue text) returns void language sql as $$
  select set_config(
    concat(_setting_name('tended'), '_', q.id), (date_part('epoch', _now()) + 0.05)::text, true)
  from queue q
  where q.name = skip_maintenance.queue and q.current
$$;

-- Runs a statement and returns "SQLSTATE message: detail", or 'accepted'.
create function pg_temp.error_of(statement text) returns text language plpgsql as $$
declare
  detail text;
begin
  execute statement;
  return 'accepted';
exception when others then
  get stacked diagnostics detail = pg_exception_detail;
  return concat_ws(': ', sqlstate || ' ' || sqlerrm, nullif(detail, ''));
end
$$;

-- Runs a query, undoes its changes and returns its value. A test with many cases uses this so that
-- sweeps need not visit the queues of the earlier ones.
create function pg_temp.rolled_back(query text) returns text language plpgsql as $$
declare
  value text;
begin
  execute query into strict value;
  raise sqlstate 'UNDO0';
exception when sqlstate 'UNDO0' then
  return value;
end
$$;
