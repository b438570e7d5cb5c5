-- _check_pattern: rejects an invalid topic pattern.
--
-- Raises: 22023.
create or replace function _check_pattern(pattern text)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  perform _check_not_null('pattern', pattern);
  if octet_length(pattern) > 255
    or pattern collate "C" !~ '^([A-Za-z0-9_:/-]+|[*#])([.]([A-Za-z0-9_:/-]+|[*#]))*$'
  then
    raise exception 'pattern is not valid'
      using errcode = '22023',
        detail = format('pattern "%s"', left(pattern, 300)),
        hint =
          'A pattern is a topic of at most 255 bytes in which * matches one word and # zero or '
          'more, such as orders.*.paid or orders.#';
  end if;
end
$$;
