-- _open_claim_budget: opens the budget for the maintenance in a claim.
create or replace function _open_claim_budget()
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  statement constant jsonb := extract(epoch from statement_timestamp())::text::jsonb;
begin
  -- All claims of one statement share a budget, so that a call that claims from many queues is
  -- bounded too.
  if (_budget() -> 'statement' = statement
    -- A statement can also be a consumer's loop, which needs a new budget after a second.
    and abs(date_part('epoch', _now()) - (_budget() -> 'spent_at')::double precision) < 1
  ) is not true then
    perform _set_budget(jsonb_build_object(
      'rows', _claim_budget_rows(), 'bytes', _claim_budget_bytes(), 'statement', statement));
  end if;
end
$$;
