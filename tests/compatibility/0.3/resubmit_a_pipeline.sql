-- The external id of a job that on_dead has cancelled is free, unless the job has keep_done.
select pgq_sql.create_queue('etl');

create procedure submit() language sql as $$
  select from pgq_sql.enqueue('etl', '"extract"', options => '{"external_id": "extract"}') e,
    pgq_sql.enqueue('etl', '"load"', depends_on => array[e.job_id],
      options => '{"external_id": "load"}')
$$;

call submit();
select pgq_sql.dead_letter(job_id, token, 'the source is down') from pgq_sql.claim('etl', 'w');
select count(*) from pgq_sql.claim('etl', 'w');
select pgq_sql.discard_dead(queue => 'etl');
call submit();

do $$
begin
  assert (select payload = '"extract"' from pgq_sql.pop('etl'));
  assert (select payload = '"load"' from pgq_sql.pop('etl'));
end $$;
