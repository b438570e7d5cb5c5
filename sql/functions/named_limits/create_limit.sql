-- create_limit: creates a named limit if it does not exist.
--
-- Locks:  the new row of named_limit.
-- Raises: 22023 for invalid arguments.
create or replace function create_limit(name text, amount bigint, per interval)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
begin
  perform _check_caller('create_limit');
  if (name collate "C" ~ '^[A-Za-z0-9_.:/-]{1,100}$') is not true then
    raise exception 'limit name is not valid'
      using errcode = '22023',
        detail = coalesce('limit "' || left(name, 200) || '"', 'name is null'),
        hint = 'A name has 1 to 100 bytes: ASCII letters, digits and _ - . : /';
  elsif (amount between 1 and _max_cost()) is not true then
    raise exception 'amount is out of range'
      using errcode = '22023',
        detail = 'amount = ' || coalesce(amount::text, 'null'),
        hint = format('The range is 1 to %s. To stop all claims, use pause_limit.', _max_cost());
  end if;
  perform _check_not_null('per', per), _check_lease('per', per);
  insert into named_limit (name, amount, per)
  select name, amount, _fixed_interval(per)
  -- ON CONFLICT alone would wait for a transaction that changes the limit.
  where not exists (select from named_limit l where l.name = name collate "C")
  on conflict do nothing;
  return found;
end
$$;

comment on function create_limit is $comment$
Creates a named limit, unless it exists.

An existing limit is left unchanged, so every deployment can repeat the call. Returns whether the
limit was created.

Arguments:
  name: As in `set_limit`.
  amount: As in `set_limit`.
  per: As in `set_limit`.

Errors: 22023.

Example:
  select pgq_sql.create_limit('llm/requests', 500, '1 minute');
  -- t
$comment$;
