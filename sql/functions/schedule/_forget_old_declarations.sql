-- _forget_old_declarations: deletes the records of lists that were replaced, and of schedules that
-- were pruned, more than 30 days ago.
--
-- Locks:  those rows. The caller has locked schedule_declaration.
create or replace function _forget_old_declarations(clock timestamptz)
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  cutoff constant timestamptz := clock - interval '30 days';
begin
  delete from schedule_declaration d where d.replaced_at < cutoff;
  delete from schedule_owner o
  where o.state = 'pruned' and o.changed_at < cutoff;
end
$$;
