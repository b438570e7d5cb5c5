-- queue_options: the options that are set on each queue.
create or replace view queue_options as
select q.name as queue, o.name, o.value
from queue_option o
join queue q on q.id = o.queue_id and q.current;

comment on view queue_options is
  'The options that create_queue and alter_queue have set, one row per queue and option.';
comment on column queue_options.queue is 'Queue name.';
comment on column queue_options.name is
  'Name of the option. max_run_time is the longest duration of an attempt. '
  'max_backlog is the number of ready jobs above which doctor reports the '
  'queue. group_order is fifo (the default: claims prefer the oldest job) or round_robin (claims '
  'visit the groups of a priority in turn). group_rate_limit (1 to 1000000) is the number of '
  'attempts of one group that may start in any group_rate_interval (default 1 s).';
comment on column queue_options.value is 'Value of the option.';
