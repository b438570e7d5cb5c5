-- queue_options: the options that are set on each queue.
create or replace view queue_options as
select q.name as queue, o.name, o.value
from queue_option o
join queue q on q.id = o.queue_id and q.current;

comment on view queue_options is
  'The options that create_queue and alter_queue have set, one row per queue and option.';
comment on column queue_options.queue is 'Queue name.';
comment on column queue_options.name is 'Name of the option. create_queue describes each one.';
comment on column queue_options.value is 'Value of the option.';
