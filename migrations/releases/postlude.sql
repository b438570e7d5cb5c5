-- Ends every migration: repairs the installation if necessary, and restores the settings of the
-- transaction, which may belong to an application and continue.
do $$
begin
  if to_regproc('_repair') is not null then
    perform _repair();
  end if;
  perform set_config('search_path', current_setting('pgq_install.search_path'), true);
  perform set_config('lock_timeout', current_setting('pgq_install.lock_timeout'), true);
end $$;
