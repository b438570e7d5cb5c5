-- _check_group_limit: rejects a limit that is neither between 1 and `most` nor unlimited(). Null is
-- accepted.
--
-- Raises: 22023.
create or replace function _check_group_limit(what text, value integer, most integer)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if value not between 1 and most and value <> unlimited() then
    raise exception '% is out of range', what
      using errcode = '22023',
        detail = format('%s = %s', what, value),
        hint = format(
          'The range is 1 to %s, or unlimited(). To stop a group, use pause_group.', most);
  end if;
end
$$;
