-- _error_message: returns the message of an error, or null if it has none.
--
-- Notes:  The message is the first line, or the first unindented line after the heading of a Python
--         traceback.
--         A dump prints these literals unescaped. They have no carriage return, and no space before
--         a newline, because some tools remove those.
create or replace function _error_message(error text)
returns text
language sql
immutable
return nullif(rtrim(left(split_part(ltrim(
  case when starts_with(error collate "C", 'Traceback (')
    then regexp_replace(error collate "C", E'^[^\n]*(?:\n [^\n]*)*\n', '')
    else error
  end, E'\n ' || chr(13)), E'\n', 1), 1000), E' \t' || chr(13)), '');
