-- One sweep() with its default argument does up to 1,000 rows of work in every queue.
select pgq_sql.create_queue(q, visibility_timeout => '200 ms') from unnest('{a,b,c}'::text[]) q;
select count(*)
from unnest('{a,b,c}'::text[]) q, pgq_sql.enqueue_many(q, array_fill('1'::jsonb, '{400}'));
begin;
select count(*) from unnest('{a,b,c}'::text[]) q, pgq_sql.claim(q, 'crashes', 400);
select count(*)
from unnest('{a,b,c}'::text[]) q,
  pgq_sql.enqueue_many(q, array_fill('1'::jsonb, '{400}'), expires_in => '100 ms');
commit;
select pg_sleep(0.3);

do $$
declare
  done constant jsonb := jsonb_object_agg(task, count) from pgq_sql.sweep() where count > 0;
begin
  assert done = '{"recovered": 1200, "expired": 1200}', done;
end $$;
