-- _search_payload_index: returns the ids of up to n jobs of one table whose payload contains a
-- value. Returns null unless the user has created a GIN index on that table's payload.
create or replace function _search_payload_index(source text, payload_has jsonb, n integer)
returns bigint[]
language plpgsql
stable
strict
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = on
set jit = off
set gin_fuzzy_search_limit = 0
as $$
begin
  if not exists (
    select
    from pg_index i
    cross join unnest(i.indkey::smallint[], i.indclass::oid[]) k (attnum, opclass)
    join pg_attribute a on a.attrelid = source::regclass and a.attnum = k.attnum
    join pg_opclass c on c.oid = k.opclass
    join pg_am m on m.oid = c.opcmethod
    where i.indrelid = source::regclass and i.indisvalid and i.indpred is null
      and a.attname = 'payload' and m.amname = 'gin')
  then
    return null;
  elsif source = 'job' then
    return array(select j.id from job j where j.payload @> payload_has limit n);
  elsif source = 'dead_job' then
    return array(select d.id from dead_job d where d.payload @> payload_has limit n);
  end if;
  return array(select d.id from done_job d where d.payload @> payload_has limit n);
end
$$;
