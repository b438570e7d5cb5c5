-- _is_open_to_public: returns whether PUBLIC may execute the queue's functions, as after a restore
-- without privileges.
--
-- Notes:  The functions of producers and workers test this before they call _check_caller. It is
--         inlined and reads only the catalog cache, whereas that call would run a statement.
--         One private function stands for all, because an application in the same schema may have
--         overloaded a public name.
create or replace function _is_open_to_public()
returns boolean
language sql
stable
return has_function_privilege('public', '_check_caller'::regproc, 'execute');
