-- _undo_wait_times: returns cancelled jobs for the history. A future run time that a wait has set
-- is replaced with the start of that wait.
create or replace function _undo_wait_times(ended job[], clock timestamptz)
returns job[]
language plpgsql
stable
set search_path from current
as $$
declare
  cancelled job;
  due timestamptz;
  began timestamptz;
begin
  for i in 1..cardinality(ended) loop
    cancelled := ended[i];
    -- A parked or suspended job has its run time in resume_at.
    due := coalesce(nullif(cancelled.run_at, 'infinity'), cancelled.resume_at);
    continue when cancelled.keep_done is null or due <= clock;
    began := _due_before_wait(cancelled.id, due);
    if began < due then
      cancelled.run_at := began;
      cancelled.resume_at := least(cancelled.resume_at, began);
      ended[i] := cancelled;
    end if;
  end loop;
  return ended;
end
$$;
