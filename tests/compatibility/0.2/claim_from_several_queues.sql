-- Repeated calls of settle_and_claim return every job of several queues once, also with max_bytes.
select pgq_sql.create_queue(q) from unnest('{a,b,c}'::text[]) q;
select count(pgq_sql.enqueue(q, group_key => g::text))
from unnest('{a,b,c}'::text[]) q, generate_series(1, 300) g;

do $$
declare
  seen bigint[] := '{}';
  batch bigint[];
begin
  loop
    batch := array(
      select job_id from pgq_sql.settle_and_claim('{a,b,c}', 'w', 1000, max_bytes => 100000));
    exit when batch = '{}';
    seen := seen || batch;
    commit;
  end loop;
  assert cardinality(seen) = 900 and (select count(distinct id) from unnest(seen) id) = 900;
end $$;
