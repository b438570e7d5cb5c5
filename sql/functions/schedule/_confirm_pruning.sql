-- _confirm_pruning: records that an application has again applied a list without the schedules
-- that it pruned. _missing_schedules then disregards the earlier refusals of these schedules.
--
-- Locks:  the rows of schedule_owner that change. The caller has locked schedule_declaration.
-- Raises: nothing.
create or replace function _confirm_pruning(
  list schedule_declaration,
  name_is_shared boolean,
  clock timestamptz
)
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  update schedule_owner o set changed_at = clock
  where o.state = 'pruned' and o.changed_at < clock
    and _is_same_application(list, o.application, o.queues)
    and not exists (select from schedule s where s.name = o.schedule)
    and exists (
      select from schedule_declaration d
      where d.application = o.application and o.schedule = any (d.schedules)
        -- Once no refusal is possible or outstanding, the time stays, so that the row expires.
        and (d.replaced_at > clock - _rollout_period() or d.refused_at > o.changed_at)
        -- Under a shared name, a list without a common schedule belongs to another service.
        and (not name_is_shared or d.schedules && list.schedules));
end
$$;
