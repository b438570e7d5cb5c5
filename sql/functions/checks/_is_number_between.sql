-- _is_number_between: returns whether a JSON value is a number in a range, and an integer if whole.
create or replace function _is_number_between(value jsonb, low numeric, high numeric, whole boolean)
returns boolean
language sql
immutable
return case when jsonb_typeof(value) = 'number'
  then value::numeric >= low and value::numeric <= high
    and (not whole or value::numeric = trunc(value::numeric))
  else false end;
