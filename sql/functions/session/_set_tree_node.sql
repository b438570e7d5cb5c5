-- _set_tree_node: sets the result of _tree_node. Null means that the tree is complete.
create or replace function _set_tree_node(place text)
returns text
language sql
volatile
return set_config(_setting_name('node'), coalesce(place, ''), true);
