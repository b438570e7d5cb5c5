-- _check_group: refuses a group key that cannot be; null means not given.
--
-- Locks:  none.
-- Raises: 22023.
create or replace function _check_group(group_key text, item bigint default null)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if not octet_length(group_key) between 1 and 1000 then
    raise exception 'group_key must have 1 to 1000 bytes'
      using errcode = '22023',
        detail = concat_ws(
          ': ', 'item ' || item, format('%s bytes', octet_length(group_key))),
        hint = 'For a longer one use its hash.';
  end if;
end
$$;

comment on function _check_group is
  'Refuses an impossible group_key (22023), naming the item of a batch; null passes. Private.';
