-- _max_bytes: returns the bytes of payloads and headers that settle_and_claim may still claim, or
-- null if there is no limit.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  The value is a setting, because the arguments of claim and claim_group are released.
create or replace function _max_bytes()
returns bigint
language sql
volatile
return nullif(current_setting(_setting_name('max_bytes'), true), '')::bigint;
