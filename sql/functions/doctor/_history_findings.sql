-- _history_findings: returns doctor's finding about expired history that nobody sweeps.
--
-- Locks:  reads the history tables, but only if no sweep has started for an hour.
-- Notes:  Reads the two ends of one index per partition.
create or replace function _history_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language plpgsql
volatile
set search_path from current
as $$
declare
  swept_at constant timestamptz := _last_sweep_at();
  clock constant timestamptz := _now();
  -- sweep removes what expired before today. One more day allows for a sweep that runs daily.
  yesterday constant date := (clock at time zone 'UTC')::date - 1;
begin
  -- While sweeps run, a read of the history could wait for a truncation or prevent one.
  if swept_at between clock - interval '1 hour' and clock then
    return;
  end if;
  if lower(_expiry_days('done_job_expiring')) < yesterday then
    return query
    select 'warning', 'unswept history', 'done_jobs',
      format('jobs whose keep_done ended before %s are still stored; last sweep: %s',
        yesterday, coalesce(swept_at::text, 'never')),
      format('Claims have not removed them. Start a worker with sweeps on. Or, under READ '
        'COMMITTED, every minute run: select %I.sweep();', current_schema());
  end if;
end
$$;
