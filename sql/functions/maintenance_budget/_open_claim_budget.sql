-- _open_claim_budget: opens the budget for the maintenance in a claim: 1,000 rows and 2 MiB for
-- each task.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  All claims of one statement share a budget, so that a call that claims from many queues
--         is bounded too. A statement can also be a consumer's loop. It gets a new budget a second
--         after it last used the old one.
create or replace function _open_claim_budget()
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  statement constant jsonb := extract(epoch from statement_timestamp())::text::jsonb;
begin
  if (_budget() -> 'statement' = statement
    and abs(date_part('epoch', _now()) - (_budget() -> 'spent_at')::double precision) < 1
  ) is not true then
    perform set_config(_setting_name('budget'),
      jsonb_build_object('rows', 1000, 'bytes', 2097152, 'statement', statement)::text, true);
  end if;
end
$$;
