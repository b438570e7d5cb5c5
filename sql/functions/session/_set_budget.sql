-- _set_budget: sets what _budget returns, until the transaction ends.
create or replace function _set_budget(budget jsonb)
returns text
language sql
volatile
return set_config(_setting_name('budget'), budget::text, true);
