-- A small n limits the whole sweep, and the task `unfinished` asks for another call.
select pgq_sql.create_queue(q) from unnest('{a,b,c}'::text[]) q;
select count(*) from unnest('{a,b,c}'::text[]) q,
  pgq_sql.enqueue_many(q, array_fill('1'::jsonb, '{40}'), expires_in => '0');

do $$
declare
  done jsonb;
  expired integer[];
begin
  loop
    done := jsonb_object_agg(task, count) from pgq_sql.sweep(50);
    expired := expired || (done ->> 'expired')::integer;
    exit when not done ? 'unfinished';
  end loop;
  assert expired = '{50,50,20}', expired;
end $$;
