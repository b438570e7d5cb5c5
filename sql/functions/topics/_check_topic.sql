-- _check_topic: rejects an invalid topic.
--
-- Raises: 22023.
create or replace function _check_topic(topic text)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if topic is null then
    raise exception 'topic must not be null' using errcode = '22023';
  end if;
  if octet_length(topic) > 255
    or topic collate "C" !~ '^[A-Za-z0-9_:/-]+([.][A-Za-z0-9_:/-]+)*$'
  then
    raise exception 'topic is not valid'
      using errcode = '22023',
        detail = format('topic "%s"', left(topic, 300)),
        hint =
          'A topic has at most 255 bytes of dot-separated words, such as orders.eu.paid. Words '
          'consist of ASCII letters, digits and _ - : /';
  end if;
end
$$;
