-- _masked_error: returns the message of an error, with # in place of ids and numbers.
--
-- Notes:  With `by_address`, an e-mail address becomes <1 address>. With `by_status`, a status code
--         stays, and a longer number or an id in its place becomes <1 id>. No other part of the
--         result has a digit, so a filter can tell from a pattern which arguments give it.
--         The result is null if there is no message. It has no trailing white space, which a user
--         could not copy from a table.
create or replace function _masked_error(error text, by_address boolean, by_status boolean)
returns text
language plpgsql
immutable
set search_path from current
as $$
declare
  -- A UUID, a hexadecimal word, a word with two runs of digits, or a number.
  id constant text := '[[:xdigit:]]{8}(?:-[[:xdigit:]]{4}){4}[[:xdigit:]]{8}|0x[[:xdigit:]]+'
    '|[[:<:]](?:[[:xdigit:]]{7,}|[a-f]*[0-9][a-f0-9]*)[[:>:]]'
    '|[[:alnum:]]*[0-9][[:alpha:]]+[0-9][[:alnum:]]*|[0-9]+(?:[.,][0-9]+)*';
  -- The text before a status code. A number before a plural, as in "returned 500 rows", is a count.
  -- The match includes such a count, because a lookahead would double the cost of this function.
  label constant text := '(?:[[:<:]](http|smtp)[a-z]*(?:/[0-9.]+)?|status|[[:<:]]code["''=]'
    '|(status|error|exit|response|return)[ _]?code|[[:<:]]error(?: occurred)?[ =(]'
    '|(api|client|response|server|status)(error|exception)'
    '|[[:<:]](returned|responded|replied|(failed|responded) with) '
    '(?:[0-9]+ [a-z]{3,}s[[:>:]])?)'
    '[ :=#("''[]*';
  message text collate "C" := _error_message(error);
  folded constant text collate "C" := lower(message);
begin
  if by_address and strpos(message, '@') > 0 then
    message := regexp_replace(message,
      '(?:[[:alpha:]]+'')?[^][:space:]<>(){},;:="''/@[]+@(?:(?:[^[:space:][:punct:]]|-)+[.])+'
        '[[:alpha:]]{2,}', chr(1), 'g');
  end if;
  -- A random id can lack digits, so only the text before it shows that it is one. Each test
  -- spares most messages a replacement that costs much more.
  if strpos(message, 'req_') > 0 then
    message := regexp_replace(message, '[[:<:]]req_[[:alnum:]]{10,}', 'req_#', 'g');
  end if;
  if folded like any ('{%request%id%,%trace%id%,%correlation%id%,%host%id%,%x-%id%}') then
    message := regexp_replace(message,
      '((request|trace|correlation|host|[[:<:]]x-[a-z-]+)[ _-]?id[ :=("'']+)'
        '[[:alnum:]+/=_:-]{9,}[[:alnum:]+/=_-]',
      E'\\1#', 'gi');
  end if;
  -- After a weaker sign of an id, a word stays if it has the form of a name, such as UserProfile2.
  if (strpos(folded, '_') > 0 or folded like any ('{%request %,%id%}'))
    and message ~ '(_|[Rr]equest |[Ii][Dd][ :=]+)[[:alnum:]]{12}'
  then
    message := regexp_replace(message,
      '([a-z]_|[[:<:]](?:[Rr]equest |[Ii][Dd][ :=]+))'
        '(?!(?:[A-Z]+|[A-Z]{0,5}[a-z]{2,}(?:[A-Z][a-z]{2,}|Id)*)[0-9]*(_|[[:>:]]))'
        '[[:alnum:]]{12,}',
      E'\\1#', 'g');
  end if;
  -- A message has no newline, so that can mark the place of a code, and afterwards of <1 id>.
  if by_status then
    message := regexp_replace(message, label, E'\\&' || chr(10), 'gi');
  end if;
  if strpos(message, chr(10)) > 0 then
    message := regexp_replace(message,
      E'(\\n[0-9]{1,3}[[:>:]])|(\\n)[0-9]+(?:[.,][0-9]+)+|' || id, E'\\1\\2#', 'g');
    message := regexp_replace(message, E'\\n([0-9]+)#|(\\n)#|\\n', E'\\1\\2', 'g');
  else
    message := regexp_replace(message, id, '#', 'g');
  end if;
  message := nullif(replace(rtrim(left(message, 200), E' \t\r'), chr(10), '<1 id>'), '');
  return case when by_address then replace(message, chr(1), '<1 address>') else message end;
end
$$;
