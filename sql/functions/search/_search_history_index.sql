-- _search_history_index: returns fewer than n ids that include all jobs of done_job that match a
-- filter, or null if no index narrows the search that far.
create or replace function _search_history_index(filter jsonb, n integer)
returns bigint[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  only_cancelled constant boolean := (filter -> 'state' ? 'done') is false
    and (filter -> 'state' ? 'cancelled');
  ended_since constant timestamptz :=
    _now() - _fixed_interval((filter ->> 'ended_within')::interval);
  enqueued_since constant timestamptz :=
    _now() - _fixed_interval((filter ->> 'newer_than')::interval);
  queue_ids bigint[];
  ids bigint[];
begin
  if not only_cancelled and num_nonnulls(ended_since, enqueued_since) = 0 then
    return null;
  end if;
  queue_ids := case when filter ->> 'queue' is null then array(select distinct q.id from queue q)
    else _queue_ids(filter ->> 'queue') end;

  if only_cancelled then
    ids := _irregular_history(queue_ids, coalesce(enqueued_since, '-infinity'), n);
    if cardinality(ids) < n then
      return ids;
    end if;
  end if;

  if ended_since is not null then
    ids := _recent_history(queue_ids, ended_since, n);
    if cardinality(ids) < n then
      return ids;
    end if;
  end if;

  -- A job that was enqueued in the period has also ended in it, unless it is irregular.
  if enqueued_since is not null then
    ids := _irregular_history(queue_ids, enqueued_since, n);
    ids := ids || _recent_history(queue_ids, enqueued_since, n - cardinality(ids));
    if cardinality(ids) < n then
      return ids;
    end if;
  end if;
  return null;
end
$$;
