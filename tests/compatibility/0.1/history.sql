-- History is read through the view, and the maintenance in claims and sweeps keeps it.
select pgq_sql.create_queue('q', keep_done => '7 days');
select pgq_sql.enqueue('q', to_jsonb(n)) from generate_series(1, 3) n;
select pgq_sql.ack(job_id, token, payload) from pgq_sql.claim('q', 'me', 3);
select count(*) from pgq_sql.claim('q', 'me');
select * from pgq_sql.sweep();
do $$ begin
  assert (select jsonb_agg(result order by job_id) from pgq_sql.done_jobs) = '[1, 2, 3]';
  assert (select count(*) from pgq_sql.list_jobs('q', 'done')) = 3;
end $$;
