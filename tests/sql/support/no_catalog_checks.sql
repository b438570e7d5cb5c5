-- Makes doctor skip its checks of functions, privileges, storage and indexes, until the test rolls
-- back. They take most of a call's time. Use this in tests of its findings about queues, jobs,
-- workers and schedules.
do $$
declare
  checker regproc;
begin
  foreach checker in array '{_function_findings, _installation_findings, _privilege_findings,
    _reader_findings, _storage_findings, _index_findings}'::regproc[]
  loop
    execute format('create or replace function %s() returns %s language plpgsql as %L',
      checker, pg_get_function_result(checker), 'begin end');
  end loop;
end
$$;
