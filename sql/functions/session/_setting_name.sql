-- _setting_name: returns the name of a session setting that belongs to this installation.
--
-- Notes:  One session can use several installations in a database, and they must not share a
--         setting. The planner reduces a call with a literal to a constant.
create or replace function _setting_name(name text)
returns text
language sql
stable
return 'pgq_sql.' || name || '_' || 'queue'::regclass::oid::text;
