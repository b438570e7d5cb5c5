-- import_line: the records that import_jobs has received before the end of an export.
--
-- No row outlives its transaction, so each import sees only its own rows. The index is not unique,
-- so concurrent imports do not wait for each other here.
create table import_line (
  line bigint not null,
  type text collate "C" not null,
  id bigint,
  fields jsonb not null
);

alter table import_line set unlogged, replica identity full;

create index import_line_type on import_line (type);

create function _import_committed()
returns trigger
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  if exists (select from import_line l where l.type = 'header') then
    raise exception 'the export is truncated: it has no end record'
      using errcode = '22023', hint = 'Pass all lines to import_jobs in one transaction.';
  end if;
  return null;
end
$$;

create constraint trigger import_committed
after insert on import_line
deferrable initially deferred
for each row when (new.type = 'header')
execute function _import_committed();

-- A logical subscriber receives no rows of an unlogged table, so only imports fire the trigger.
alter table import_line enable always trigger import_committed;

comment on function _import_committed is 'Rejects the commit of an unfinished import. Private.';
comment on table import_line is 'Records of unfinished imports. Deleted before the commit.';
comment on column import_line.line is 'Line number, from 1.';
comment on column import_line.type is 'Type of the record.';
comment on column import_line.id is 'Id in the export, if the record is a live, dead or done job.';
comment on column import_line.fields is 'The record without its type.';
