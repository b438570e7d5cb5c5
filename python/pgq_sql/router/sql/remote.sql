create or replace function _proxy_{name}(integer{sent_types})
returns table ({columns})
language plproxy
set search_path from current
set client_min_messages = warning
as {proxy};

create or replace function _on_{name}(integer, boolean{types})
returns table ({columns})
language plpgsql
set search_path from current{settings}
as $$
declare
  error_detail text;
  error_hint text;
begin
  for try in 1..2 loop
    begin
      return query select * from _proxy_{name}($1{arguments});
      return;
    exception when others then
      get stacked diagnostics error_detail = pg_exception_detail, error_hint = pg_exception_hint;
      if sqlstate = 'JQ001' then
        perform _check_follow_up_shard($1, {job_options});
      end if;
      exit when not _handle_error(
        $1, $2, {read_only} and try = 1, sqlstate, sqlerrm, error_detail, error_hint);
    end;
  end loop;
end
$$;
