-- _budget: returns the maintenance budget of the current call, or null if none is open.
--
-- Notes:  Each task may handle `rows` rows and `bytes` bytes, over all queues. A task that has
--         begun has its own key, with what it has left. The value is a transaction-local setting,
--         so a step that is rolled back costs nothing.
create or replace function _budget()
returns jsonb
language sql
stable
return nullif(current_setting(_setting_name('budget'), true), '')::jsonb;
