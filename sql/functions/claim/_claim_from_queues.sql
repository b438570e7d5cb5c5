-- _claim_from_queues: claims up to n jobs from a list of queue names and patterns. The arguments
-- and rows are those of settle_and_claim.
--
-- Locks:  as _run_claim. No further claim starts once the claims have taken max_locks group and
--         limit locks, or have written max_other_writes jobs besides those that they return.
-- Raises: as _claim_one_queue.
-- Notes:  The claims share one write limit, and the budget of their maintenance.
create or replace function _claim_from_queues(
  queues text[],
  worker text,
  n integer,
  visibility_timeout interval,
  max_bytes bigint,
  limits integer[],
  by_group boolean[]
)
returns table (
  outcome text,
  ordinal bigint,
  job_id bigint,
  token bigint,
  queue text,
  payload jsonb,
  headers jsonb,
  attempt integer,
  max_attempts integer,
  priority integer,
  group_key text,
  run_at timestamptz,
  enqueued_at timestamptz,
  lease_until timestamptz,
  observed_at timestamptz,
  last_error text,
  parent_id bigint,
  children bigint
)
language plpgsql
volatile
set search_path from current
as $$
declare
  max_locks constant integer := 500;
  max_other_writes constant integer := 5000;
  several constant boolean := cardinality(queues) > 1 or _is_queue_pattern(queues[1]);
  write_limit bigint;
  last_write bigint;
  bytes_left bigint;
  is_pattern boolean;
  together boolean;
  names text[];
  listed text;
  wanted integer;
  size integer;
  taken integer;
begin
  -- One claim bounds its own work. Several need a common bound, however many queues there are.
  if several then
    perform _set_locks_left(max_locks);
    write_limit := _new_write_limit();
    last_write := _job_writes() + max_other_writes;
  end if;
  for i in 1..cardinality(queues) loop
    wanted := least(coalesce(n, 0), limits[i]);
    continue when wanted <= 0;
    -- With limits, the first elements must not starve the last. Each then has its own max_bytes,
    -- which workers rely on, and an equal share of the remaining locks.
    if max_bytes is not null and (limits is not null or i = 1) then
      bytes_left := greatest(max_bytes, 0);
    end if;
    together := by_group[i] is true;
    is_pattern := _is_queue_pattern(queues[i]);
    names := array[queues[i]];
    if is_pattern then
      -- A random order is fair on average and needs no state.
      names := array(
        select p.queue from poll_queues(names) p where p.due_in = '0' order by random());
    end if;

    foreach listed in array names loop
      exit when wanted = 0 or bytes_left < 0;
      if several and (_locks_left() <= 0 or _job_writes() > last_write) then
        -- The queue was not tried, so the consumer must claim again instead of sleeping.
        perform _record_progress(q.id) from queue q where q.name = listed collate "C" and q.current;
        continue;
      end if;
      size := case when several and limits is not null and not together
        then _within_lock_share(listed, wanted, cardinality(queues) - i + 1) else wanted end;

      -- Measuring a compressed payload is expensive, so do it only if a later queue gets the rest.
      if max_bytes is not null and (is_pattern or limits is null and i < cardinality(queues)) then
        taken := 0;
        for outcome, ordinal, job_id, token, queue, payload, headers, attempt, max_attempts,
          priority, group_key, run_at, enqueued_at, lease_until, observed_at, last_error, parent_id,
          children
        in
          select 'claimed', i::bigint, c.* from _claim_one_queue(
            listed, worker, size, visibility_timeout, bytes_left, together, write_limit, is_pattern
          ) c
        loop
          bytes_left := bytes_left - _payload_bytes(payload, headers);
          taken := taken + 1;
          return next;
        end loop;
      else
        return query
        select 'claimed', i::bigint, c.* from _claim_one_queue(
          listed, worker, size, visibility_timeout, bytes_left, together, write_limit, is_pattern
        ) c;
        get diagnostics taken = row_count;
      end if;
      n := n - taken;
      wanted := wanted - taken;
      last_write := last_write + taken;  -- The leases themselves do not count.
      exit when together and taken > 0;  -- An element yields one batch.
    end loop;
  end loop;
  if several then
    perform _set_locks_left(null);
  end if;
end
$$;
