-- _warn_of_follow_up_queue: warns if the on_failure of `named_by` names a missing queue.
create or replace function _warn_of_follow_up_queue(queue text, named_by text)
returns void
language plpgsql
stable
set search_path from current
as $$
begin
  perform from queue q where q.name = _warn_of_follow_up_queue.queue collate "C" and q.current;
  if found then
    return;
  end if;
  raise warning 'the on_failure of % needs queue "%"', named_by, left(queue, 200)
    using errcode = '01JQ1',
      hint = 'Create the queue, or move it here if it is on another shard. While it is missing, '
        'jobs die without their follow-up jobs, and schedules that name it enqueue nothing.';
end
$$;
