-- redrive_queue: replays the dead letters of a dead-letter queue into their original queues.
--
-- Locks:  the dead letters, skipping locked rows; as _insert_job and _clean_up_jobs.
-- Raises: JQ001 no such queue; 22023 for nulls and n < 0; as _check_dead_letter, also in a dry run.
-- Notes:  Takes ready dead letters in run order and ignores other jobs. The new job has the
--         original payload, headers, group and `options`, and otherwise the queue's current
--         settings; a dead letter stores no other argument of enqueue.
--         The dead letter leaves no history.
--         As in redrive, a queue policy does not reject the job, which waits in its group instead.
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
  letter record;
  origin queue;
  request job_request;
  group_key text;
  payload jsonb;
  headers jsonb;
  ended record;
begin
  perform _check_caller('redrive_queue');
  if dry_run is null then
    raise exception 'dry_run must not be null' using errcode = '22023';
  end if;
  if n < 0 then
    raise exception 'n must not be negative'
      using errcode = '22023', detail = format('n = %s', n);
  end if;
  ordinal := 0;
  for letter in
    select x.id, x.payload
    from (
      select distinct l.id
      from lane l
      where l.id between _first_lane(target.id) and _last_lane(target.id)
      order by l.id desc
    ) lane
    cross join lateral (
      select j.id, j.payload
      from job j
      where j.lane_id = lane.id
        and j.lane_id > 0
        and j.run_at <= clock
        and j.lease_until is null
        and j.payload ->> 'schema' = 'pgq_sql.dead-letter.v1'
        and jsonb_typeof(j.payload -> 'queue') = 'string'
        and j.payload ? 'payload'
      order by j.run_at, j.id
      limit n
      for update skip locked
    ) x
    limit n
  loop
    ordinal := ordinal + 1;
    letter_id := letter.id;
    queue := letter.payload ->> 'queue';
    job_id := null;
    payload := letter.payload -> 'payload';
    headers := nullif(letter.payload -> 'headers', 'null');
    perform _check_dead_letter(letter.id, queue, payload, headers);
    origin := _find_queue(queue);
    if letter.payload ? 'options' then
      origin := _apply_job_options(origin, letter.payload -> 'options');
    end if;
    if not dry_run then
      delete from job j
      where j.id = letter.id
      returning j.linked or j.parent_id is not null or _pending_link_flags() is not null as linked,
        _cleanup_item(j.id, j.lane_id, j.dedup_key, j.group_key, j.awaited) as item
      into ended;
      if ended.linked or (ended.item).job_id > 0 then
        perform _clean_up_jobs('acked', array[ended.item], array[letter.id], array[letter.id]);
      end if;
      group_key := coalesce(
        letter.payload ->> 'group_key', case when _policy_serializes(origin.policy) then '' end);
      request.payload := payload;
      request.priority := 0;
      request.group_key := group_key;
      request.headers := headers;
      job_id := (_insert_job(origin, request)).job_id;
      perform _store_job_options(array[job_id], letter.payload -> 'options');
      perform _forward_side_rows(letter.id, job_id, replay => true);
    end if;
    return next;
  end loop;
end
$$;

comment on function redrive_queue is $comment$
Replays the ready dead letters of a dead-letter queue.

Each becomes a new job in its original queue, with the steps, waits and signals of the dead job and
the signals sent to the dead letter. The new job goes to the end of its group, and has no parent,
children or child results. The call is atomic. If a dead letter causes an error, the error's DETAIL
names it.

Returns one row per dead letter: `ordinal` (from 1), `letter_id`, `queue` and the new `job_id`.

Arguments:
  dead_letter_queue: The queue that holds the dead letters.
  n: How many to replay, in run order. At least 0. Null means all.
  dry_run: Whether to return the rows without changing anything. `job_id` is then null.

Errors: JQ001, JQ007, 22023.

Example:
  select pgq_sql.create_queue('failures');
  select pgq_sql.alter_queue('emails', dead_letter_queue => 'failures');
  select pgq_sql.dead_letter_job(job_id => 2);
  select ordinal, queue from pgq_sql.redrive_queue('failures');
  -- 1 | emails
$comment$;
