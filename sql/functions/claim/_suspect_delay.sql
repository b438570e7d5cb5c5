-- _suspect_delay: returns how long to postpone a suspect that has waited for the given time.
--
-- Notes:  The random factor spreads suspects out. The delay grows with the time that they have
--         waited, so that slow jobs cause few postponements.
create or replace function _suspect_delay(waited interval)
returns interval
language sql
volatile
return (0.05 + 0.95 * random()) * least(greatest(waited / 4, '1 second'), '5 minutes');
