-- A queue that is created again has no dead jobs if those of the dropped queue were discarded.
select pgq_sql.create_queue('q');
select pgq_sql.dead_letter_job(job_id) from pgq_sql.enqueue('q');
select count(*) from pgq_sql.discard_dead(array(select job_id from pgq_sql.dead_jobs));
select pgq_sql.drop_queue('q');
select pgq_sql.create_queue('q');
select pgq_sql.dead_letter_job(job_id) from pgq_sql.enqueue('q');

do $$
begin
  assert (select dead from pgq_sql.queue_stats('q')) = 1;
  assert (select sum(count) from pgq_sql.count_dead_by_error('q')) = 1;
end $$;
