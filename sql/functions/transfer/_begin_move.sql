-- _begin_move: makes _is_moving true until the transaction ends.
create or replace function _begin_move()
returns text
language sql
volatile
return set_config(_setting_name('move'), 'on', true);
