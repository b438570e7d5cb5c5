-- _argument_forms: returns an array of the JSON values that the text of a search stands for: the
-- string, and the number or boolean with that spelling.
create or replace function _argument_forms(value text)
returns jsonb
language plpgsql
stable
set search_path from current
as $$
begin
  -- Text with leading zeros, such as a postal code, is not a number. Very long numbers overflow.
  if value ~ '^(true|false|-?(0|[1-9][0-9]*)([.][0-9]+)?)$' and length(value) <= 10000 then
    return jsonb_build_array(value, value::jsonb);
  end if;
  return jsonb_build_array(value);
end
$$;
