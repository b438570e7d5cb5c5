-- remote_subscriptions: the patterns to which queues of other shards subscribe.
-- It repeats _remote_shard, because the readers of a view cannot execute private functions.
create or replace view remote_subscriptions as
select s.pattern, (-1 - s.queue_id)::integer as shard
from subscription s
where s.queue_id < 0;

comment on view remote_subscriptions is
  'The patterns to which queues of other shards subscribe, as a router has reported them.';
comment on column remote_subscriptions.pattern is 'Topic pattern.';
comment on column remote_subscriptions.shard is 'Number of the shard that has the subscriber.';
