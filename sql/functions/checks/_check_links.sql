-- _check_links: validates depends_on and on_dead. Null is accepted.
--
-- Raises: 22023.
create or replace function _check_links(depends_on bigint[], on_dead text)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if exists (select from unnest(depends_on) u (id) where u.id is null) then
    raise exception 'depends_on must not contain nulls' using errcode = '22023';
  end if;
  if cardinality(depends_on) > 1000 then
    raise exception 'depends_on names too many jobs'
      using errcode = '22023',
        detail = format('%s jobs, the limit is 1000', cardinality(depends_on)),
        hint = 'Make them children of one job, and depend on that.';
  end if;
  perform _check_choice('on_dead', on_dead, '{run,cancel,hold}');
end
$$;
