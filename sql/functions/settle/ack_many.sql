-- ack_many: completes several jobs and returns an outcome for each.
--
-- Locks:  the job rows, in id order; as _finish_jobs.
-- Raises: 22023 if job_ids or tokens contains a null, or the arrays differ in length.
-- Notes:  One DELETE checks and removes all rows, following any that a heartbeat has just updated.
--         Locking them first would write another WAL record per job, and a second DELETE would lock
--         out of order and deadlock with heartbeats. The remaining items are stale or duplicates
--         and go through ack.
--         The lookup follows _sort_batch, but skips reordering if the ids already ascend. Whole
--         rows are collected only for history and links, and are limited to 1 GB in total.
--         Loops replace aggregates, which take longer to initialize than a small batch takes to
--         process. Without `(select ids)`, width_bucket would copy the array for each row.
create or replace function ack_many(
  job_ids bigint[],
  tokens bigint[],
  results jsonb[] default null
)
returns table (ordinal bigint, job_id bigint, outcome text)
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  ids bigint[] := job_ids;
  sorted_tokens bigint[] := tokens;
  sorted_results jsonb[] := results;
  previous_id bigint;
  too_large bigint[];
  linking constant text := coalesce(
    nullif(current_setting(_setting_name('links'), true), ''),
    nullif(current_setting('pgq_sql.links', true), ''));
  removed record;
  done bigint[];
  ended job[];
  items loose_end[];
  children bigint[];
  child_results jsonb[];
  idx integer;
begin
  if not coalesce(
    (array_dims(ids) = array_dims(sorted_tokens)) is true
    and array_ndims(ids) = 1
    and array_lower(ids, 1) = 1
    and num_nonnulls(array_position(ids, null), array_position(sorted_tokens, null), results) = 0,
    false)
  then
    perform _check_settle_arrays(job_ids, tokens, array[_array_bounds(results)], '{results}');
  end if;
  if results is not null and cardinality(ids) > 1000 then
    -- _sort_batch explains why large batches are sliced.
    perform _lock_batch(job_ids, tokens);
    for i in 1..cardinality(ids) by 1000 loop
      return query
      select x.ordinal + i - 1, x.job_id, x.outcome
      from ack_many(job_ids[i:i + 999], tokens[i:i + 999], results[i:i + 999]) x;
    end loop;
    return;
  end if;

  foreach job_id in array job_ids loop
    if job_id < previous_id then
      select array_agg(s.id), array_agg(s.token),
        array_agg(s.result) filter (where results is not null)
      into ids, sorted_tokens, sorted_results
      from (
        select unnest(job_ids) as id, unnest(tokens) as token, unnest(results) as result
        order by 1, 2
      ) s;
      exit;
    end if;
    previous_id := job_id;
  end loop;

  if sorted_results is not null then
    too_large := _oversized_results(ids, sorted_results);
    sorted_tokens := array(
      select case when u.id <> all (too_large) then u.token end
      from unnest(ids, sorted_tokens) with ordinality u (id, token, idx) order by u.idx);
  end if;

  for removed in
    delete from job j
    where j.id = any (ids)
      and sorted_tokens[width_bucket(j.id, (select ids))] = j.token
      and j.lease_until > _now()
    returning j.id, j.parent_id,
      case when num_nonnulls(j.keep_done, j.linked, linking) > 0 then j end as whole_row,
      _cleanup_item(j.id, j.lane_id, j.dedup_key, j.group_key, j.awaited) as item
  loop
    done := done || removed.id;
    continue when num_nonnulls(removed.whole_row, removed.item, removed.parent_id) = 0;
    if removed.whole_row is distinct from null then
      ended := ended || removed.whole_row;
      continue;
    end if;
    if removed.item is distinct from null then
      items := items || removed.item;
    end if;
    if removed.parent_id is not null then
      children := children || removed.id;
    end if;
  end loop;
  if num_nonnulls(items, children, ended) > 0 then
    if children is not null then
      select array_agg(c.id order by c.id),
        array_agg(sorted_results[width_bucket(c.id, ids)] order by c.id)
      into children, child_results
      from unnest(children) c (id);
    end if;
    if num_nonnulls(items, children) > 0 then
      perform _clean_up_jobs('acked', items, null, children, child_results);
    end if;
    if ended is not null then
      perform _finish_jobs(ended, 'acked', ids, sorted_results);
    end if;
  end if;
  if cardinality(done) = cardinality(job_ids) then
    return query select generate_series(1, cardinality(job_ids)::bigint), unnest(job_ids), 'acked';
    return;
  end if;

  done := array(select unnest(done) order by 1);
  for i in 1..cardinality(job_ids) loop
    ordinal := i::bigint;
    job_id := job_ids[i];
    idx := width_bucket(job_id, ids);
    if done[width_bucket(job_id, done)] = job_id and sorted_tokens[idx] = tokens[i] then
      sorted_tokens[idx] := null;
      outcome := 'acked';
    elsif job_id = any (too_large) then
      outcome := 'result too large';
    else
      outcome := ack(job_id, tokens[i], results[i]);
    end if;
    return next;
  end loop;
end
$$;

comment on function ack_many is $comment$
Completes several jobs.

Returns one row per item in input order, with `ordinal` counted from 1 and `outcome` as in `ack`. A
stale or rejected item does not affect the others.

Arguments:
  job_ids: The jobs, as `claim` returned them.
  tokens: The token of each job's lease. All arrays must have the same length.
  results: The result of each job. If one exceeds the queue's `max_payload`, its outcome is
    `result too large` and that job is not completed.

Errors: 22023.

Example:
  select array_agg(outcome) from pgq_sql.ack_many(job_ids => '{1,4}', tokens => '{1,1}');
  -- {acked,gone}
$comment$;
