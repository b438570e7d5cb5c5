-- _set_advice_state: stores a row of _advice_session_state for the session's next wait_advice.
create or replace function _set_advice_state(state jsonb)
returns text
language sql
volatile
return set_config(_setting_name('advice'), state::text, false);
