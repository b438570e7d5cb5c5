-- remote_subscriptions: the patterns to which queues of other shards subscribe.
create or replace view remote_subscriptions as
select r.pattern, r.shard
from remote_subscription r;

comment on view remote_subscriptions is
  'The patterns to which queues of other shards subscribe, as a router has reported them.';
comment on column remote_subscriptions.pattern is 'Topic pattern.';
comment on column remote_subscriptions.shard is 'Number of the shard that has the subscriber.';
