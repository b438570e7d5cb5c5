-- _is_small_json: returns true only if a stored JSON value can become part of another without
-- exceeding the size of jsonb or the stack. It returns null for null.
--
-- Notes:  No compression method shrinks a value more than 256 times. The number of opening brackets
--         is an upper bound of the depth.
create or replace function _is_small_json(value jsonb)
returns boolean
language sql
stable
return case when pg_column_size(value) > 100000 then false
  else length(value::text) - length(translate(value::text, '[{', '')) < 1000 end;
