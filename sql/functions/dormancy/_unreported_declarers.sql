-- _unreported_declarers: returns the workers that may declare a schedule without reporting it, and
-- have not stopped.
create or replace function _unreported_declarers(declared declared_schedule)
returns setof worker_report
language plpgsql
stable
set search_path from current
as $$
begin
  return query
  select w.*
  from worker_report w
  where not w.stopped
    and not exists (select from schedule_report r where r.instance = w.instance)
    -- Once a worker has reported the schedule, the workers of unrelated queues do not count.
    and (declared.instance is null
      or exists (select from unnest(declared.queues) q where _serves_queue(w.queues, q)));
end
$$;
