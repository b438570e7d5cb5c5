-- A consumer that repeats its claim after `again` finds a job behind many dependents, and then rests.
select pgq_sql.create_queue('inputs'), pgq_sql.create_queue('reports', max_running => 2);
select job_id as input from pgq_sql.enqueue('inputs') \gset
select count(pgq_sql.enqueue('reports', depends_on => array[:input])) from generate_series(1, 1500);
select pgq_sql.enqueue('reports') from generate_series(1, 3);

do $$
declare
  outcomes text[];
begin
  for i in 1..100 loop
    outcomes := array(
      select outcome from pgq_sql.settle_and_claim(
        '{reports}', 'w', 5, max_bytes => 1000, options => '{"next_claim": true}'));
    commit;
    exit when not outcomes && '{again,claimed}';
  end loop;
  assert outcomes = '{blocked}', outcomes::text;
  assert (select count(*) from pgq_sql.jobs where state = 'running') = 2;
end $$;
