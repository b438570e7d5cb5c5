-- _subscribers: returns the local and remote subscriptions whose pattern matches a topic.
--
-- Notes:  Searches the index of patterns as a trie, so the cost depends on the length of the topic
--         rather than on the number of subscriptions. `prefix` is the start of a pattern that
--         matches the words before `next_word`. Each step appends the word, appends * for it,
--         appends # without consuming a word, or consumes a word after a #. A prefix that no
--         pattern has is discarded.
--         A local subscription has a queue_id, and a remote one has a shard.
create or replace function _subscribers(topic text)
returns table (queue_id bigint, shard integer, pattern text)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  words constant text[] := string_to_array(topic, '.');
  past_end constant integer := cardinality(words) + 1;
begin
  return query
  with recursive trie (prefix, next_word) as (
    select '' collate "C", 1
    union
    select n.prefix, n.next_word
    from trie w
    cross join lateral (
      values
        (w.prefix || words[w.next_word] collate "C" || '.', w.next_word + 1),
        (w.prefix || '*.', w.next_word + 1),
        (w.prefix || '#.', w.next_word),
        (case when right(w.prefix, 2) = '#.' then w.prefix end, w.next_word + 1)
    ) n (prefix, next_word)
    where n.next_word <= past_end
      and (
        exists (
          select from subscription s
          where s.pattern || '.' >= n.prefix and s.pattern || '.' < left(n.prefix, -1) || '/'
          order by s.pattern || '.'
          offset 0)
        or exists (
          select from remote_subscription r
          where r.pattern || '.' >= n.prefix and r.pattern || '.' < left(n.prefix, -1) || '/'
          order by r.pattern || '.'
          offset 0))
  )
  select s.queue_id, s.shard, s.pattern
  from trie w
  cross join lateral (
    select x.queue_id, null::integer as shard, x.pattern
    from subscription x
    where x.pattern || '.' = w.prefix
    union all
    select null, r.shard, r.pattern from remote_subscription r where r.pattern || '.' = w.prefix
    offset 0
  ) s
  where w.next_word = past_end;
end
$$;
