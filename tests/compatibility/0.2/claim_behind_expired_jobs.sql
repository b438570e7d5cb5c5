-- A claim finds the ready job behind a run of expired jobs.
select pgq_sql.create_queue('q');
select count(*)
from pgq_sql.enqueue_many('q', array_fill('1'::jsonb, '{5000}'), expires_in => '1 ms');
select pgq_sql.enqueue('q', '"ready"');
select pg_sleep(0.05);

do $$
begin
  assert array(select payload from pgq_sql.claim('q', 'w', 10)) = array['"ready"'::jsonb];
end $$;
