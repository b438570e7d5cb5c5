-- heartbeat: renews a lease and optionally records progress.
--
-- Locks:  the job's row.
-- Raises: 22023 for a null job_id or token or an invalid duration; JQ007 if progress is too large.
create or replace function heartbeat(
  job_id bigint,
  token bigint,
  extend interval default null,
  progress jsonb default null,
  out outcome text,
  out lease_until timestamptz,
  out observed_at timestamptz
)
language plpgsql
volatile
security definer
set search_path from current
as $$
#variable_conflict use_column
begin
  if _is_open_to_public() then
    perform _check_caller('heartbeat');
  end if;
  select h.outcome, h.lease_until, h.observed_at into outcome, lease_until, observed_at
  from heartbeat_many(array[job_id], array[token], array[extend], array[progress]) h;
  if outcome = 'progress too large' then
    raise exception 'progress is too large'
      using errcode = 'JQ007',
        detail = format('job %s', job_id),
        hint = format(
          'progress has %s bytes as JSON text; the limit is 65536.', octet_length(progress::text));
  end if;
end
$$;

comment on function heartbeat is $comment$
Renews a lease, and optionally records the job's progress.

`outcome` is `extended`, or `lost` or `gone` as in `ack`. An expired lease cannot be renewed.
`lease_until` is null unless the lease was extended, and `observed_at` is the database time.

Arguments:
  job_id: The id of the job.
  token: The token of the lease, as `claim` returned it.
  extend: How long from now the lease ends, even if that shortens it. At least 1 ms. Null selects
    the job's visibility timeout. The lease ends at most `max_run_time` after the claim.
  progress: Any JSON value of up to 65536 bytes, which `get_job` shows. Null keeps the previous
    value.

Errors: 22023, JQ007.

Example:
  select outcome, lease_until - observed_at from pgq_sql.heartbeat(
    job_id => 1, token => 1, extend => '5 minutes', progress => '{"percent": 40}');
  -- extended | 00:05:00
$comment$;
