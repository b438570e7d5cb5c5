-- claim: leases up to n ready jobs of a queue, in order of priority, run time and id.
--
-- Locks:  as _run_claim.
-- Raises: as _run_claim.
-- Notes:  Read _run_claim next. It has the stages of a claim and the leasing statement, which
--         claim_group, pop and settle_and_claim use with further arguments.
create or replace function claim(
  queue text,
  worker text,
  n integer default 1,
  visibility_timeout interval default null
)
returns setof claimed_job
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  if _is_open_to_public() then
    perform _check_caller('claim');
  end if;
  return query select * from _run_claim(queue, worker, n, visibility_timeout);
end
$$;

comment on function claim is $comment$
Leases up to `n` ready jobs of a queue and returns them.

Jobs are returned by highest priority, then by run time and id. The queue option `group_order` can
select groups in turn instead of by run time. The jobs of a sequence keep their order. Each claim
increases the job's `token` and `attempt`. Settle each job with its `job_id` and `token` before
`lease_until`.

Returns no rows if no job is ready or the queue is paused. The work of one call is limited, so after
an empty claim, sleep only for the time that `claim_delay_ms` returns.

Arguments:
  queue: The name of the queue.
  worker: A label of 1 to 200 bytes, such as the host name and process id. One label gets only a few
    of the jobs whose leases keep expiring, and the claim postpones the others.
  n: The maximum number of jobs. Null or a value below 1 claims none.
  visibility_timeout: The length of the lease, at least 1 ms. Null selects each job's own. No lease
    lasts beyond the `max_run_time` of the job or its queue.

Errors: JQ001, 22023; 25001 above READ COMMITTED if the queue has groups or limits.

Example:
  select job_id, token, attempt, payload
  from pgq_sql.claim(queue => 'emails', worker => 'worker-2', n => 10);
  -- 2 | 1 | 1 | {"to": "bob@example.com"}
$comment$;
