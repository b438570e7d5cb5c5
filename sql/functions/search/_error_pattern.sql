-- _error_pattern: returns the message of an error, with # in place of ids and numbers.
--
-- Notes:  An id is a UUID, a hexadecimal word, or a word with two runs of digits.
--         The result is null if there is no message. It has no trailing white space, which a user
--         could not copy from a table.
--         A dump prints these literals unescaped. They have no carriage return, and no space before
--         a newline, because some tools remove those.
create or replace function _error_pattern(error text)
returns text
language sql
immutable
return nullif(rtrim(left(regexp_replace(
  _error_message(error) collate "C",
  '[[:xdigit:]]{8}(?:-[[:xdigit:]]{4}){4}[[:xdigit:]]{8}|0x[[:xdigit:]]+'
    '|[[:<:]](?:[[:xdigit:]]{7,}|[a-f]*[0-9][a-f0-9]*)[[:>:]]'
    '|[[:alnum:]]*[0-9][[:alpha:]]+[0-9][[:alnum:]]*|[0-9]+(?:[.,][0-9]+)*',
  '#', 'g'), 200), E' \t' || chr(13)), '');
