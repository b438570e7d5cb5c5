-- _tree_node: returns the path of the node that enqueue_tree is inserting, or null outside it.
--
-- Notes:  An error about a link puts the path in its DETAIL. enqueue_tree cannot add it, because an
--         exception block around the insert would use a subtransaction.
create or replace function _tree_node()
returns text
language sql
stable
return nullif(current_setting(_setting_name('node'), true), '');
