-- _require_limits: rejects a name that is not a named limit.
--
-- Locks:  the rows of named_limit (FOR KEY SHARE), so drop_limit waits and set_limit does not.
-- Raises: 22023.
create or replace function _require_limits(names text[])
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  missing text collate "default";
begin
  select coalesce('limit "' || left(u.name, 200) || '"', 'the name is null') into missing
  from unnest(names) u (name)
  where not exists (select from named_limit l where l.name = u.name collate "C" for key share)
  limit 1;
  if found then
    raise exception 'no such limit'
      using errcode = '22023', detail = missing, hint = 'Create it with set_limit.';
  end if;
end
$$;
