-- _check_group: rejects an empty or oversized group key. item is its index in a batch.
--
-- Raises: 22023.
create or replace function _check_group(group_key text, item bigint default null)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if not _is_valid_key(group_key) then
    raise exception 'group_key must have 1 to 1000 bytes'
      using errcode = '22023', datatype = coalesce(item::text, ''),
        detail = concat_ws(
          ': ', 'item ' || item, format('%s bytes', octet_length(group_key))),
        hint = case group_key
          when '' then 'A job without a group has a null key.' else 'Hash longer keys.' end;
  end if;
end
$$;
