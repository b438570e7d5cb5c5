-- ack_many: completes several jobs and returns an outcome for each.
--
-- Locks:  the job rows, in id order; as _finish_jobs.
-- Raises: 22023 if job_ids or tokens contains a null, or the arrays differ in length.
-- Notes:  The rows of jobs with history or links are collected in one array, which holds 1 GB.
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
  may_have_new_links constant boolean := _has_pending_link_flags();
  too_large bigint[];
  removed record;
  deleted bigint[];
  ended job[];
  items loose_end[];
  children bigint[];
begin
  if _is_open_to_public() then
    perform _check_caller('ack_many');
  end if;
  -- Check. The inlined test is cheap, and _check_settle_arrays raises the specific error.
  if results is not null or not _is_valid_batch(job_ids, tokens) then
    perform _check_settle_arrays(job_ids, tokens, array[_array_bounds(results)], '{results}');
    if cardinality(results) > _slice_size() then
      return query select * from _ack_in_slices(job_ids, tokens, results);
      return;
    end if;
  end if;

  -- Sort by id, so that width_bucket, a binary search, finds the token and result of a job.
  if cardinality(job_ids) > 1 and not _is_ascending(job_ids) then
    select array_agg(s.id), array_agg(s.token),
      array_agg(s.result) filter (where results is not null)
    into ids, sorted_tokens, sorted_results
    from (
      select unnest(job_ids) as id, unnest(tokens) as token, unnest(results) as result
      order by 1, 2
    ) s;
  end if;

  -- Exclude the jobs whose result is too large. A null token matches no row.
  if sorted_results is not null then
    too_large := _oversized_results(ids, sorted_results);
    sorted_tokens := array(
      select case when u.id <> all (too_large) then u.token end
      from unnest(ids, sorted_tokens) with ordinality u (id, token, idx) order by u.idx);
  end if;

  -- Delete the jobs with a valid lease. Locking them first would write another WAL record for each,
  -- and a DELETE for each kind of job would lock out of id order and deadlock with heartbeats.
  -- The loop is faster for a small batch than aggregates, which are slow to initialize.
  for removed in
    delete from job j
    where j.id = any (ids)
      -- Without the subquery, width_bucket would copy the array for each row.
      and sorted_tokens[width_bucket(j.id, (select ids))] = j.token
      and j.lease_until > _now()
    returning j.id, j.parent_id,
      -- Returning the whole row reads the payload. Only history and links need it.
      case when num_nonnulls(j.keep_done, j.linked) > 0 or may_have_new_links then j end as whole,
      _cleanup_item(j.id, j.lane_id, j.dedup_key, j.group_key, j.awaited) as item
  loop
    deleted := deleted || removed.id;
    -- A plain job needs nothing more.
    continue when num_nonnulls(removed.whole, removed.item, removed.parent_id) = 0;
    -- IS NOT NULL would be false for a row with any null column.
    if removed.whole is distinct from null then
      ended := ended || removed.whole;
    else
      if removed.item is distinct from null then
        items := items || removed.item;
      end if;
      if removed.parent_id is not null then
        children := children || removed.id;
      end if;
    end if;
  end loop;

  -- Finish the jobs that have only a key, a slot or a parent, and then those with history or links.
  if items is not null or children is not null then
    perform _clean_up_acks(items, children, ids, sorted_results);
  end if;
  if ended is not null then
    perform _finish_jobs(ended, 'acked', ids, sorted_results);
  end if;

  -- Report the outcomes in input order.
  if cardinality(deleted) = cardinality(job_ids) then
    return query select generate_series(1, cardinality(job_ids)::bigint), unnest(job_ids), 'acked';
  else
    return query
    select * from _ack_remaining(job_ids, tokens, results, ids, sorted_tokens, deleted, too_large);
  end if;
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

Errors: 22023; 40001 as in `ack`.

Example:
  select array_agg(outcome) from pgq_sql.ack_many(job_ids => '{1,4}', tokens => '{1,1}');
  -- {acked,gone}
$comment$;
