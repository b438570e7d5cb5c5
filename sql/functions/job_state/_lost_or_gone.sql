-- _lost_or_gone: returns the outcome for a stale lease: lost if the job is live, else gone.
create or replace function _lost_or_gone(job_id bigint)
returns text
language plpgsql
stable
set search_path from current
set enable_seqscan = off
set jit = off
as $$
begin
  if exists (select from job j where j.id = _lost_or_gone.job_id) then
    return 'lost';
  end if;
  return 'gone';
end
$$;
