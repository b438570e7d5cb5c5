-- _queue_tail: returns a lower bound on run_at for all committed and uncommitted jobs of a queue.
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
    left join _watermark(l.id) m on m.head <= clock + interval '1 second'
    where l.id between _first_lane(_queue_tail.queue_id) and _last_lane(_queue_tail.queue_id)
  );
end
$$;
