-- A row trigger replaces one key for each of 150 rows. The job has the last row's payload.
select pgq_sql.create_queue('q');
create table events (id int);
create function changed() returns trigger language plpgsql as $$
begin
  perform pgq_sql.enqueue('q', to_jsonb(new.id), dedup_key => 'k', dedup_mode => 'replace');
  return null;
end $$;
create trigger changed after insert on events for each row execute function changed();

insert into events select generate_series(1, 150);
do $$ begin assert (select payload from pgq_sql.jobs) = '150'; end $$;

-- To read the job before the commit, apply the deferred calls.
begin;
insert into events select generate_series(151, 300);
set constraints all immediate;
do $$ begin assert (select payload from pgq_sql.jobs) = '300'; end $$;
commit;
