-- _warn_of_dead_letters: warns if jobs of a queue are in its dead-letter queue, for a call that
-- named the queue and found nothing.
--
-- Raises: the warning 01JQ1.
-- Notes:  It reads only the latest dead letters, so it can miss those in a shared queue.
create or replace function _warn_of_dead_letters(queue_id bigint)
returns void
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  bound constant integer := 100;
  origin queue;
  letters queue;
begin
  select * into origin
  from (select * from queue v where v.id = queue_id offset 0) q
  where q.current;
  select * into letters
  from (select * from queue v where v.id = origin.dead_letter_queue_id offset 0) q
  where q.current;
  if found and origin.name in (select l.origin from _scan_dead_letters(letters.id, bound) l) then
    raise warning 'the failed jobs of queue "%" are in its dead-letter queue', origin.name
      using errcode = '01JQ1',
        hint = format('Call redrive_queue(%L) to replay that queue, or change_jobs to replay or '
          'cancel some of its jobs.', letters.name);
  end if;
end
$$;
