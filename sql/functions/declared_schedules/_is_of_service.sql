-- _is_of_service: returns whether a worker belongs to the service that last declared a schedule,
-- whose queue is `target`.
--
-- Notes:  Without a name, that is any worker of that queue. If the last declarer did not serve the
--         queue, it belongs to another service, so the declarer's own queues count.
create or replace function _is_of_service(
  declared declared_schedule,
  target text,
  application text,
  served text[]
)
returns boolean
language plpgsql
stable
set search_path from current
as $$
begin
  if declared.application is not null then
    return declared.application is not distinct from application collate "C";
  elsif _serves_queue(declared.queues, target) then
    return _serves_queue(served, target);
  end if;
  return exists (select from unnest(declared.queues) q where _serves_queue(served, q));
end
$$;
