-- An operator redrives a queue in batches. Its oldest dead jobs belong to orders that were repeated.
select pgq_sql.create_queue('orders'), pgq_sql.create_queue('charges');
do $$
declare
  options jsonb;
  parent bigint;
  unrelated bigint;
begin
  for key in 1..3 loop
    options := jsonb_build_object('external_id', key::text);
    parent := (pgq_sql.enqueue('orders', on_dead => 'cancel', options => options)).job_id;
    perform pgq_sql.dead_letter_job(job_id) from pgq_sql.enqueue('charges', parent_id => parent);
    perform pgq_sql.enqueue('orders', options => options);
  end loop;
  unrelated := (pgq_sql.enqueue('charges')).job_id;
  perform pgq_sql.dead_letter_job(unrelated);

  loop
    perform pgq_sql.redrive(queue => 'charges', n => 3);
    exit when not found;
  end loop;
  assert (select state from pgq_sql.get_job(unrelated)) = 'ready';
end $$;
