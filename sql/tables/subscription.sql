-- subscription: the topic patterns to which queues subscribe.
--
-- _subscribers searches subscription_words as a trie: patterns with the same leading words form
-- one range. The appended dot keeps `a-b` out of the range of `a`.
create table subscription (
  queue_id bigint not null,
  pattern text collate "C" not null,
  created_at timestamptz not null,
  primary key (queue_id, pattern)
);

create index subscription_words on subscription ((pattern || '.'));

comment on table subscription is
  'Topic subscriptions. Inserted by subscribe; deleted by unsubscribe and drop_queue.';
comment on column subscription.queue_id is 'Id of the queue.';
comment on column subscription.pattern is
  'Dot-separated words; * matches one word and # any number of words.';
comment on column subscription.created_at is 'Database time at subscribe.';
