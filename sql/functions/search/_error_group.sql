-- _error_group: returns the pattern of an error, with <1 address> in place of e-mail addresses.
--
-- Notes:  No result of _error_pattern has a digit. A filter can therefore tell <1 address> from the
--         text of an error, and also accept a pattern that spells out an address.
create or replace function _error_group(error text)
returns text
language sql
immutable
return case when strpos(error collate "C", '@') = 0 then _error_pattern(error)
  else replace(_error_pattern(regexp_replace(_error_message(error) collate "C",
    '(?:[[:alpha:]]+'')?[^][:space:]<>(){},;:="''/@[]+@(?:(?:[^[:space:][:punct:]]|-)+[.])+'
      '[[:alpha:]]{2,}', chr(1), 'g')), chr(1), '<1 address>') end;
