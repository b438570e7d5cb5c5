-- One sweep() visits every queue, and returns only the documented tasks when no work is left.
select count(pgq_sql.create_queue('tenant' || g)) from generate_series(1, 1050) g;
select pgq_sql.enqueue('tenant1050');
select job_id from pgq_sql.claim('tenant1050', 'crashes', 1, '100 ms');
select pg_sleep(0.2);

do $$
declare
  done constant jsonb := jsonb_object_agg(task, count) from pgq_sql.sweep() where count > 0;
begin
  assert done = '{"recovered": 1}', done;
end $$;
