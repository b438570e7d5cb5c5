-- _require_read_committed: rejects any isolation level other than READ COMMITTED. `what` names the
-- operation in the error message.
--
-- Raises: 25001.
create or replace function _require_read_committed(what text)
returns void
language plpgsql
stable
set search_path from current
as $$
begin
  if not _is_read_committed() then
    raise exception '% requires a READ COMMITTED transaction', what
      using errcode = '25001',
        hint = 'At higher isolation levels, the snapshot can miss concurrent changes.';
  end if;
end
$$;
