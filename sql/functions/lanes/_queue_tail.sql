-- _queue_tail: the instant before which no live job of a queue is due, nor can an open producer add one.
--
-- Locks:  none.
-- Raises: nothing.
create or replace function _queue_tail(queue_id bigint, clock timestamptz)
returns timestamptz
language plpgsql
stable
set search_path from current
set enable_seqscan = off
set jit = off
as $$
begin
  return (
    select min(coalesce(m.tail, '-infinity'))
    from lane l
    left join lateral (
      select k.head, k.tail from mark k where k.lane_id = l.id order by k.seq desc limit 1
    ) m on m.head <= clock + interval '1 second'
    where l.id between _queue_tail.queue_id << 16 and (_queue_tail.queue_id << 16) + 65535
  );
end
$$;

comment on function _queue_tail is
  'Instant before which no live job of the queue is due. Private.';
