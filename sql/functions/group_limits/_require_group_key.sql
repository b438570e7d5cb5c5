-- _require_group_key: rejects a null, empty or oversized group key.
--
-- Raises: 22023.
create or replace function _require_group_key(group_key text)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if group_key is null then
    raise exception 'group_key must not be null'
      using errcode = '22023', hint = 'A job without a group key belongs to no group.';
  end if;
  perform _check_group(group_key);
end
$$;
