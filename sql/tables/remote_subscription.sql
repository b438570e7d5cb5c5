-- remote_subscription: the topic patterns to which queues of other shards subscribe.
--
-- _subscribers searches remote_subscription_words in the same way as subscription_words.
create table remote_subscription (
  shard integer not null,
  pattern text collate "C" not null,
  primary key (shard, pattern)
);

create index remote_subscription_words on remote_subscription ((pattern || '.'));

comment on table remote_subscription is
  'Topic patterns of other shards. Written by set_remote_subscriptions.';
comment on column remote_subscription.shard is 'Number of the shard that has the subscriber.';
comment on column remote_subscription.pattern is 'As subscription.pattern.';
