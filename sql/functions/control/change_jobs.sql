-- change_jobs: applies an action to the next batch of the jobs that match a filter.
--
-- Locks:  as _lock_and_cancel_batch, _change_queued_batch, _reconfigure_batch, _restore_batch
--         or _change_dead_batch.
-- Raises: as _action_filter, _filter_run_time and _change_dead_batch; 22023 for other invalid
--         arguments.
-- Notes:  A cursor holds the last id of its batch and the highest id at the time of the first
--         batch. The batches therefore end although jobs keep arriving or dying again.
--         A result without rows ends the caller's loop, so a call must search until its batch is
--         full. Only a caller that expects a pause, and says so with "+", gets one.
create or replace function change_jobs(
  action text,
  filter jsonb,
  cursor text default null,
  n integer default 1000,
  dry_run boolean default false,
  cascade boolean default false
)
returns table (job_id bigint, outcome text, next_cursor text)
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  -- Testing an error against a pattern takes about 50 microseconds.
  reads_per_call constant integer := 10000;
  earlier_matches constant text := substring(cursor from '[+]([0-9]{1,18}(?:,[0-9]{1,18})*|)$');
  may_pause constant boolean := earlier_matches is not null;
  selection jsonb;
  new_run_at timestamptz;
  max_id bigint;
  only_id jsonb := '{}'::jsonb;
  ids bigint[] := '{}'::bigint[];
  matches bigint[];
  paused_at bigint;
begin
  perform _check_caller('change_jobs');
  if may_pause then
    cursor := nullif(left(cursor, -1 - length(earlier_matches)), '');
  end if;
  if action = 'reschedule' then
    new_run_at := _filter_run_time(filter);
    filter := filter - '{new_run_at,new_delay}'::text[];
  end if;
  selection := _action_filter(action, filter);
  if num_nulls(n, dry_run, cascade) > 0 then
    raise exception 'n, dry_run and cascade must not be null' using errcode = '22023';
  elsif n < 1 then
    raise exception 'n must be positive' using errcode = '22023', detail = format('n = %s', n);
  elsif cascade and action not in ('cancel', 'redrive', 'replay') then
    raise exception 'cascade requires the action "cancel", "redrive" or "replay"'
      using errcode = '22023';
  elsif cursor !~ '^[0-9]{1,18}:[0-9]{1,18}$' then
    raise exception 'cursor is not valid'
      using errcode = '22023', hint = 'Pass the next_cursor of the previous batch.';
  end if;
  max_id := coalesce(split_part(cursor, ':', 2)::bigint,
    greatest((select max(j.id) from job j), (select max(d.id) from dead_job d)));
  -- A separate statement, so that the other actions take no lock on history.
  if action = 'restore' and cursor is null then
    max_id := (select max(d.id) from done_job d);
  end if;
  if max_id - split_part(cursor, ':', 1)::bigint <= 1 and coalesce(earlier_matches, '') = '' then
    -- If that job does not match, the search would continue beyond the range.
    only_id := jsonb_build_object('ids', array[max_id]);
  elsif not filter ?| '{ids,dedup_key,external_id}' then
    perform _check_bulk_caller();
  end if;
  if earlier_matches <> '' then
    ids := _still_matching(selection, string_to_array(earlier_matches, ',')::bigint[]);
  end if;
  select array_agg(m.job_id) filter (where m.job_state is not null),
    min(m.job_id) filter (where m.job_state is null)
  into matches, paused_at
  from _search_jobs(only_id || selection, split_part(cursor, ':', 1)::bigint, n - cardinality(ids),
    max_id, max_reads => case when may_pause then greatest(n, reads_per_call) end) m;
  ids := array(
    select distinct u.id
    from unnest(ids || matches) u (id)
    where u.id <= least(paused_at, max_id)
    order by u.id
    limit n);
  if paused_at is not null then
    next_cursor := concat(paused_at, ':', max_id, '+', array_to_string(ids, ','));
    return next;
    return;
  end if;
  return query
  select id, coalesce(c.result, 'skipped'),
    case when ids[n] < max_id then concat(ids[n], ':', max_id) end
  from unnest(ids) u (id)
  full join (
    select * from _lock_and_cancel_batch(selection, ids, dry_run, cascade) where action = 'cancel'
    union all
    select * from _change_queued_batch(action, selection, ids, dry_run, new_run_at)
    where action in ('promote', 'reschedule', 'suspend', 'resume')
    union all
    select * from _reconfigure_batch(selection, ids, dry_run) where action = 'reconfigure'
    union all
    select * from _restore_batch(selection, ids, dry_run) where action = 'restore'
    union all
    select * from _change_dead_batch(action, selection, ids, dry_run)
    where action = 'discard'
    union all
    select * from _redrive_with_dependents(action, selection, ids, dry_run)
    where action in ('redrive', 'replay')
  ) c (id, result) using (id)
  order by id;
end
$$;

comment on function change_jobs is $comment$
Applies an action to the next batch of the jobs that match a filter.

Returns one row per job, in id order, including other members of a tree that is cancelled or
redriven. The outcome is `skipped` if the job stopped matching before it was locked.

`redrive` and `replay` also restore the jobs that `on_dead` has cancelled, as the function `redrive`
does. Those get the outcome `restored`, even if they are held for another failed job. The result
lists about 1,000 of them, and omits those that are left to maintenance.

`restore` does what `restore_job` does. It lists about 1,000 of the jobs that return with a job.

To continue, commit and pass `next_cursor` as `cursor`, until it is null or there is no row. Jobs
enqueued after the first batch are not selected.

A call reads jobs until it has `n` matches or has passed the cursor's last id, so a rare condition
can read all jobs. To limit the time of a statement, append `+` to the cursor of each batch, and
begin with `+` alone. The search may then pause: the call changes nothing, and returns one row that
has only `next_cursor`. Pass that unchanged to continue the batch. It ends in `AFTER:LAST+IDS`,
where AFTER is the id that the search has reached, and IDS its matches, separated by commas.

"Filters" in the manual has the jobs that each action selects, and its outcomes.

A role with `control` but not `admin` needs a filter with `ids`, `dedup_key` or `external_id`, or a
cursor that selects one id.

Arguments:
  action: `cancel`, `promote`, `reschedule`, `suspend`, `resume`, `redrive`, `discard`,
    `restore`, `reconfigure`, or `replay` for dead letters.
  filter: A JSON object as in `find_jobs`, which must not be empty. For `reschedule`, add the key
    `new_run_at` or `new_delay`.
  cursor: The `next_cursor` of the previous batch, or null for the first. The cursor `AFTER:LAST`
    selects the ids above AFTER and up to LAST.
  n: How many matching jobs to select, at least 1.
  dry_run: Whether to return the rows without locking or changing any job.
  cascade: Whether `cancel` includes descendants that do not match. `redrive` and `replay` ignore
    it, and other actions require false.

Errors: JQ001, JQ003, JQ005, 22023.

Example:
  select job_id, outcome
  from pgq_sql.change_jobs('cancel', '{"queue": "emails", "state": "ready"}');
  -- 2 | cancelled
$comment$;
