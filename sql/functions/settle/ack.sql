-- ack: completes a job.
--
-- Locks:  the job's row; as _finish_jobs.
-- Raises: 22023 for a null job_id or token; JQ007 if the result is too large; 40001 above
--         READ COMMITTED if the job changed after the snapshot.
create or replace function ack(job_id bigint, token bigint, result jsonb default null)
returns text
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
  parent bigint;
  ended job[];
  acked job;
  clock timestamptz;
begin
  if _is_open_to_public() then
    perform _check_caller('ack');
  end if;
  -- Check the result.
  if result is not null and _oversized_results(array[job_id], array[result]) <> '{}' then
    raise exception 'result is too large: % bytes', octet_length(result::text)
      using errcode = 'JQ007',
        detail = format('job %s', job_id),
        hint = 'The limit is the queue''s max_payload. Store large results elsewhere.';
  end if;

  -- Delete the job if its lease is valid. Returning the whole row reads the payload, so only a job
  -- with history, a dedup key, jobs waiting for its slot, or links does that. Links that this
  -- transaction has added set `linked` only at commit, so until then any job may have one.
  delete from job j
  where j.id = ack.job_id and j.token = ack.token and j.lease_until > _now()
  returning j.parent_id, case
    when num_nonnulls(j.keep_done, j.dedup_key, j.awaited, j.linked) > 0
      or _has_pending_link_flags()
    then array[j] end
  into parent, ended;
  if not found then
    -- A null argument matches no row, so a successful ack need not test for one.
    if job_id is null or token is null then
      raise exception 'job_id and token must not be null' using errcode = '22023';
    end if;
    return _lost_or_gone(job_id);
  end if;

  -- Finish the job. A plain job takes neither branch.
  if ended is not null then
    acked := ended[1];
    if num_nonnulls(parent, acked.dedup_key, acked.awaited, acked.linked) > 0
      or _has_pending_link_flags()
    then
      perform _finish_jobs(ended, 'acked', array[job_id], array[result]);
    else
      -- The job needs only its history. A volatile argument would prevent inlining _history_row.
      clock := _now();
      insert into done_job select * from _history_row(acked, 'acked', result, clock);
    end if;
  elsif parent is not null then
    -- An otherwise plain child only reports to its parent.
    perform _record_link_outcome(array[job_id], 'acked', array[result]);
  end if;
  return 'acked';
end
$$;

comment on function ack is $comment$
Completes a job.

Returns one of these outcomes. A stale lease is not an error, so check the result.

* `acked`: the job is complete.
* `lost`: the lease has expired or the job was claimed again. Nothing changes.
* `gone`: the job is no longer live.

Above READ COMMITTED, the call fails if another session has renewed the lease since the transaction
took its snapshot. Choose a `visibility_timeout` that needs no `heartbeat` during the transaction.

Arguments:
  job_id: The id of the job.
  token: The token of the lease, as `claim` returned it.
  result: Any JSON value of up to the queue's `max_payload` bytes. It is stored if the job is kept
    in history or has a parent.

Errors: 22023, JQ007; 40001 above READ COMMITTED if a concurrent transaction changed the job.

Example:
  select pgq_sql.ack(job_id => 1, token => 1, result => '{"sent": true}');
  -- acked
$comment$;
