-- _with_parent_mark: returns the link.error of a child that one call has cancelled with its parent.
--
-- Notes:  Such a child returns with its parent, which is held until then; see table link.
create or replace function _with_parent_mark()
returns text
language sql
immutable
return 'cancelled with its parent';
