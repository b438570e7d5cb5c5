-- _move_legacy_history: moves the unexpired rows of done_job_legacy to done_job, and deletes the
-- others.
--
-- Locks:  those rows.
-- Raises: nothing.
-- Notes:  Retired in release 0013.
--         Unlike TRUNCATE, DELETE blocks no reader, and older snapshots still see each job once.
--         A subscriber receives the move from its publisher. If it takes over before that, repair
--         moves its rows. If it has not subscribed to the children, it receives only the copies.
create or replace function _move_legacy_history()
returns void
language plpgsql
volatile
set search_path from current
set jit = off
as $$
begin
  if _is_subscriber() then
    return;
  end if;
  with moved as (delete from done_job_legacy d where true returning d.*)
  insert into done_job select * from moved m where m.keep_until > (select _now())
  on conflict do nothing;
end
$$;
