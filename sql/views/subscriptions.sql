-- subscriptions: subscriptions of queues to topic patterns.
create or replace view subscriptions as
select s.pattern, q.name as queue, s.created_at
from subscription s
join queue q on q.id = s.queue_id and q.current;

comment on view subscriptions is 'Subscriptions of queues to topic patterns.';
comment on column subscriptions.pattern is 'Topic pattern: * matches one word, # zero or more.';
comment on column subscriptions.queue is 'Queue name.';
comment on column subscriptions.created_at is 'When the subscription was created.';
