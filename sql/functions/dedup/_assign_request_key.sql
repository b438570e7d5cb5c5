-- _assign_request_key: gives a reserved dedup key to the job that the caller has just inserted, and
-- opens the request's window if it has one.
--
-- Locks:  the key's row, which the caller already holds.
create or replace function _assign_request_key(
  queue_id bigint,
  r job_request,
  job_id bigint,
  enqueued_at timestamptz
)
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  perform _assign_key(
    queue_id, r.dedup_key, job_id, enqueued_at, _dedup_window(r.dedup_mode, r.dedup_for));
  if r.options -> 'dedup_aligned' = 'true' then
    perform _align_window(job_id, _fixed_interval(r.dedup_for),
      coalesce(_duration_option(r.options, 'dedup_offset'), '0'));
  end if;
end
$$;
