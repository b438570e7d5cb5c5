-- _reject_follow_up_queue: raises the error for an on_failure whose queue is not in this database.
--
-- Raises: JQ001.
-- Notes:  Only a router knows where the queue is. An installation knows that it is a shard if
--         set_shard has limited its job ids, which shard 0 does not require.
--         The constraint name tells clients not to advise creating the queue.
create or replace function _reject_follow_up_queue(queue text)
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  shard constant integer := (
    select (s.seqmin >> 46)::integer from pg_sequence s
    where s.seqrelid = 'job_id_seq'::regclass and s.seqmin >> 46 = s.seqmax >> 46);
  named constant text := format('queue "%s"', left(queue, 200));
begin
  if shard is null then
    raise exception 'no such queue'
      using errcode = 'JQ001', table = left(queue, 200), detail = named,
        hint = 'Create it with create_queue, unless it is on another shard. The queue of '
          'on_failure must be in the same installation as the job.';
  end if;
  raise exception 'no such queue'
    using errcode = 'JQ001', constraint = 'same_shard',
      detail = format('%s is not on shard %s', named, shard),
      hint = 'The queue of on_failure must be on the shard of the job. If it is on another shard, '
        'move one of the two queues. If it is on none, create it on this shard.';
end
$$;
