-- _last_replacement: describes the transaction's last row of replacement for a key, if any.
--
-- Notes:  timing is null if the job has changed since, for example by a claim.
create or replace function _last_replacement(
  queue_id bigint,
  key text,
  out row_id tid,
  out calls bigint,
  out job_id bigint,
  out job_row text,
  out timing text,
  out deferred boolean
)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  select r.ctid, r.calls, r.job_id, r.job_row,
    (select r.timing from job j where j.ctid = r.job_row::tid), r.settings is not null
  into row_id, calls, job_id, job_row, timing, deferred
  from replacement r
  where r.xact = pg_current_xact_id_if_assigned()::text::bigint
    and r.queue_id = _last_replacement.queue_id
    and r.key = _last_replacement.key collate "C"
  order by r.seq desc limit 1;
end
$$;
