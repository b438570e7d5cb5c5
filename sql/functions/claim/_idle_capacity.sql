-- _idle_capacity: returns the option idle_capacity of settle_and_claim as an array.
--
-- Raises: 22023 unless it has a number of jobs for each element of `queues`.
create or replace function _idle_capacity(option jsonb, queues text[])
returns integer[]
language plpgsql
immutable
set search_path from current
as $$
begin
  -- The text of a JSON array has exactly this form, and the pattern excludes overflows.
  if option::text ~ '^[[]([0-9]{1,9}(, [0-9]{1,9})*)?]$' then
    if jsonb_array_length(option) = cardinality(queues) then
      return translate(option::text, '[]', '{}')::integer[];
    end if;
  end if;
  raise exception 'idle_capacity must have an integer from 0 to 999999999 for each queue'
    using errcode = '22023', detail = format('queues has %s elements', cardinality(queues));
end
$$;
