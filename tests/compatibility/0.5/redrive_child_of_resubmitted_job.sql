-- An operator redrives a dead child by its id, after only its cancelled parent was enqueued again.
select pgq_sql.create_queue('orders');
select job_id as parent
from pgq_sql.enqueue('orders', '"ship"', on_dead => 'cancel', options => '{"external_id": "7"}') \gset
select job_id as child from pgq_sql.enqueue('orders', '"charge"', parent_id => :parent) \gset
select job_id as other from pgq_sql.enqueue('orders', '"mail"') \gset
select pgq_sql.dead_letter_job(:child), pgq_sql.dead_letter_job(:other);
select pgq_sql.enqueue('orders', '"ship"', options => '{"external_id": "7"}');

select pgq_sql.redrive(array[:child, :other]);
do $$ begin
  assert array(select payload #>> '{}' from pgq_sql.pop('orders', n => 9) order by 1)
    = '{charge,mail,ship}';
end $$;
