-- redrive_queue: replays the dead letters of a dead-letter queue into their original queues.
--
-- Locks:  the dead letters, skipping locked rows; as _lock_dead_trees, _redrive_jobs and
--         _restore_dependents.
-- Raises: JQ001 no such queue; 22023 for nulls and n < 0; as _redrive_jobs, also in a dry run; the
--         warning 01JQ1.
-- Notes:  Takes ready dead letters in run order and ignores other jobs.
create or replace function redrive_queue(
  dead_letter_queue text,
  n integer default null,
  dry_run boolean default false
)
returns table (ordinal bigint, letter_id bigint, queue text, job_id bigint)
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
  target constant queue := _find_queue(dead_letter_queue);
  clock constant timestamptz := _now();
  selected bigint[];
  members bigint[];
  returning_jobs bigint[];
begin
  perform _check_caller('redrive_queue');
  perform _check_not_null('dry_run', dry_run);
  if n < 0 then
    raise exception 'n must not be negative'
      using errcode = '22023', detail = format('n = %s', n);
  end if;
  selected := array(
    select x.id
    from (
      select distinct l.id
      from lane l
      where l.id between _first_lane(target.id) and _last_lane(target.id)
      order by l.id desc
    ) lane
    cross join lateral (
      select j.id
      from job j
      where j.lane_id = lane.id
        and j.lane_id > 0
        and j.run_at <= clock
        and j.lease_until is null
        and _can_replay(j.payload)
      order by j.run_at, j.id
      limit n
      for update skip locked
    ) x
    limit n);
  -- The function's name suggests passing the queue in which the jobs died.
  if selected = '{}' and n is distinct from 0 then
    perform _warn_of_dead_letters(target.id);
    perform from dead_job d where d.queue_id = target.id order by d.dead_at limit 1;
    if found then
      raise warning 'the dead jobs of queue "%" stay dead', target.name
        using errcode = '01JQ1',
          detail = 'redrive_queue replays only dead letters',
          hint = format('Call redrive(queue => %L).', target.name);
    end if;
  end if;
  members := _without_obstacles(_lock_dead_trees(selected), selected);
  -- A caller that replays in batches takes an empty result for the end.
  if members = '{}' and n > 0 and cardinality(selected) = n then
    raise warning 'no dead letter was replayed, but queue "%" may have later ones', target.name
      using errcode = '01JQ1',
        detail = 'the selected dead letters belong to trees that another transaction has locked',
        hint = 'Omit n, or repeat the call later.';
  end if;
  returning_jobs := _member_jobs(members);
  return query
  select row_number() over (order by s.place, r.letter_id), r.letter_id, r.queue,
    case when not dry_run then r.job_id end
  from _redrive_jobs(members, dry_run) r
  left join unnest(selected) with ordinality s (id, place) on s.id = r.letter_id
  where r.letter_id is not null
  order by 1;
  perform _restore_dependents(returning_jobs) where not dry_run;
end
$$;

comment on function redrive_queue is $comment$
Replays the ready dead letters of a dead-letter queue.

Each job returns as after `redrive`, with its settings, steps and signals, and together with the
other dead members of its tree. It also gets the signals that were sent to the dead letter, and goes
to the end of its group. A job whose parent has ended continues without one. The other members of a
tree stay if they are claimed or suspended, or if their queue cannot accept them. The jobs that
`on_dead` has cancelled are restored as in `redrive`.

The call skips a tree that another transaction has locked. If it selects `n` dead letters and skips
all of them, it warns that later ones may be left.

The job keeps its id. It can get a new one only if its dead letter was imported or enqueued by hand.
For dead letters that an earlier release stored, see "Use old data" in the manual.

The call is atomic. If a dead letter causes an error, the error's DETAIL names it. To select dead
letters by a filter, use the action `replay` of `change_jobs`. For the dead jobs of an ordinary
queue, use `redrive`.

Returns one row per dead letter: `ordinal` (from 1), `letter_id`, `queue` and `job_id`.

Arguments:
  dead_letter_queue: The queue that holds the dead letters.
  n: How many to select, in run order. At least 0. Null means all.
  dry_run: Whether to return the rows without changing anything. `job_id` is then null.

Errors: JQ001, JQ007, 22023.

Example:
  select pgq_sql.create_queue('failures');
  select pgq_sql.alter_queue('emails', dead_letter_queue => 'failures');
  select pgq_sql.dead_letter_job(job_id => 2);
  select ordinal, queue from pgq_sql.redrive_queue('failures');
  -- 1 | emails
$comment$;
