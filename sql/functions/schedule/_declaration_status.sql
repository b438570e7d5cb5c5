-- _declaration_status: returns whether a list's outline is in force, and when the list was last
-- replaced, if ever. The outline is everything except payloads and headers.
--
-- Locks:  none. The caller has locked schedule_declaration.
create or replace function _declaration_status(
  list schedule_declaration,
  out in_force boolean,
  out replaced_at timestamptz
)
language plpgsql
stable
set search_path from current
as $$
begin
  in_force := exists (
    select from schedule_declaration d
    where d.application = list.application and d.outline = list.outline and d.replaced_at is null);
  select max(d.replaced_at) into replaced_at
  from schedule_declaration d
  where d.application = list.application and d.outline = list.outline
    -- Payloads and headers may differ at each start of the same code, so they only distinguish
    -- lists whose outline is in force.
    and (d.digest = list.digest or not in_force);
end
$$;
