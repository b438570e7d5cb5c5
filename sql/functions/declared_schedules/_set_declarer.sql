-- _set_declarer: records who declares a schedule, and lets it fire. A script has no instance.
--
-- Locks:  as _release_ticks. The caller has locked the row of declared_schedule.
create or replace function _set_declarer(
  declared declared_schedule,
  instance text,
  served text[],
  application text
)
returns void
language plpgsql
volatile
set search_path from current
as $$
#variable_conflict use_variable
declare
  -- Any service may take the name of a dormant schedule.
  first_application constant text := coalesce(
    case when declared.dormant_since is null then declared.first_application end, application);
begin
  update declared_schedule d
  set (instance, queues, application, first_application, dormant_since) =
    (instance, served, application, first_application, null)
  where d.schedule = declared.schedule
    and (d.instance, d.queues, d.application, d.first_application, d.dormant_since)
      is distinct from (instance, served, application, first_application, null);
  perform _release_ticks(declared.schedule);
end
$$;
