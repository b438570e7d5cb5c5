-- _queues_of_service: returns the queues of the last declarer of a schedule and of its code, or
-- null if they are unknown.
create or replace function _queues_of_service(declared declared_schedule)
returns text[]
language plpgsql
stable
set search_path from current
as $$
begin
  return declared.queues || (
    select f.queues from schedule_definition f
    where f.schedule = declared.schedule and f.digest = declared.digest);
end
$$;
