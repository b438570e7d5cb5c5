-- _check_step_name: rejects a null, empty or oversized name of a step, wait or signal.
--
-- Raises: 22023.
create or replace function _check_step_name(what text, name text)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if not coalesce(octet_length(name) between 1 and 200, false) then
    raise exception '% must have 1 to 200 bytes', what
      using errcode = '22023',
        detail = coalesce(what || ' has ' || octet_length(name) || ' bytes', what || ' is null');
  end if;
end
$$;
