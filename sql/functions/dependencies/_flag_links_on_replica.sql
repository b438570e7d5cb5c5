-- _flag_links_on_replica: does the work of the trigger link_committed now, if it will not fire
-- because session_replication_role is replica.
--
-- Locks:  as _flag_linked.
-- Raises: as _flag_linked.
-- Notes:  The effect is that of SET CONSTRAINTS IMMEDIATE. ENABLE ALWAYS would instead fire the
--         trigger for the rows that a logical subscriber receives, and change its copy of the jobs.
create or replace function _flag_links_on_replica()
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  ids bigint[];
begin
  if current_setting('session_replication_role') = 'replica' then
    ids := _pending_link_flags();
    perform _set_deferred_link_flags('{}');
    perform _flag_linked(ids) where ids is not null;
  end if;
end
$$;
