-- _sharing_declaration: returns the words that begin the comment of a shared schema.
--
-- Notes:  prelude.sql and remove.sql repeat the words, because they run while this function
--         does not exist.
create or replace function _sharing_declaration()
returns text
language sql
immutable
return 'Shared with pgq_sql';
