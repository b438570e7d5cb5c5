-- get_job_options: returns the options of a job that get_job lacks, and its follow-up job.
--
-- Raises: 22023 for null.
create or replace function get_job_options(job_id bigint)
returns jsonb
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
set intervalstyle = postgres
as $$
#variable_conflict use_variable
declare
  clock constant timestamptz := _now();
  stored record;
  options jsonb;
  latest jsonb;
begin
  perform _check_not_null('job_id', job_id);
  select jsonb_build_object(
    'outcome', case when f.follow_up_id is null then 'lost' else 'enqueued' end,
    'queue', f.queue, 'job_id', f.follow_up_id)
  into latest
  from (
    select * from follow_up x where x.job_id = job_id
    union all
    select * from follow_up x where x.letter_id = job_id
    offset 0
  ) f
  order by f.died_at desc
  limit 1;

  select 'live' as state, j.settings, j.redrives, j.keep_done, j.expires_in, j.on_dead,
    _letter_options(j.payload) as of_letter
  into stored
  from job j where j.id = job_id
  union all
  select 'dead', d.settings, d.redrives, d.keep_done, d.expires_in, d.on_dead,
    _letter_options(d.payload)
  from dead_job d where d.id = job_id
  union all
  select d.outcome, d.settings, d.redrives,
    -- A job that on_dead has cancelled is kept beyond its keep_done.
    case when d.restore_data ? 'cause' then (d.restore_data ->> 'keep_done')::interval
      else least(d.keep_until, d.done_at + _longest_duration()) - d.done_at end,
    (d.restore_data ->> 'expires_in')::interval, d.restore_data ->> 'on_dead',
    _letter_options(d.payload)
  from done_job d where d.id = job_id and d.keep_until > clock;
  -- A redriven job can finish before the caller asks for its follow-up job.
  if not found then
    return case when latest is not null then jsonb_build_object('follow_up', latest) end;
  end if;

  options := jsonb_build_object(
    'expires_in', justify_hours(stored.expires_in),
    'on_dead', nullif(stored.on_dead, 'declared'),
    'keep_done', (
      select justify_hours(coalesce(stored.keep_done, '0'))
      from queue q
      where q.version = stored.settings and q.keep_done is distinct from stored.keep_done));
  -- The side rows of an acked job are ignored, because a sweep may delete them at any time.
  if stored.state <> 'acked' then
    options := options || jsonb_build_object(
      'keep_dead', justify_hours(_own_keep_dead(job_id, stored.redrives)),
      'on_failure', _failure_hook(job_id, stored.redrives),
      'max_run_time', (
        select justify_hours(l.max_run_time)
        from run_limit l where l.job_id = job_id and l.token = 0));
  end if;
  options := coalesce(stored.of_letter, '{}') || options - array(
    select e.key from jsonb_each(options) e where e.value = 'null');

  -- A death before an upgrade or an import has no record.
  if latest is null and options ? 'on_failure'
    and (stored.state = 'dead' or stored.of_letter is not null or stored.redrives > 0)
  then
    latest := jsonb_build_object(
      'outcome', 'unknown', 'queue', options #> '{on_failure,queue}', 'job_id', null);
  end if;
  return case when latest is null then options else jsonb_set(options, '{follow_up}', latest) end;
end
$$;

comment on function get_job_options is $comment$
Returns the options of a job that `get_job` does not show, and its follow-up job.

The JSON object has those of `on_failure`, `max_run_time`, `keep_dead`, `expires_in` and `on_dead`
that the job has set, and `keep_done` if it differs from the queue's. For a dead letter, these are
the options of the job that died. An acked job keeps only `keep_done`. Durations are strings, and a
retention of 104249 days means forever. `retry_for` is stored as the retry settings of `get_job`.

After the death of a job with `on_failure`, the key `follow_up` has the `outcome`, `queue` and
`job_id` of the latest follow-up job. The outcome is `enqueued`, `lost` if the queue did not exist,
or `unknown` if there is no record, as after an import or a move.

Returns null if the job is not stored, except that `follow_up` remains until a sweep deletes it.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select job_id from pgq_sql.enqueue('emails', options => '{"on_failure": {"queue": "emails"}}');
  -- 5
  select pgq_sql.get_job_options(job_id => 5);
  -- {"on_failure": {"queue": "emails"}}
$comment$;
