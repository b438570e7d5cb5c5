-- _follow_up_findings: returns the findings of doctor about on_failure.
create or replace function _follow_up_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  sample_size constant integer := 1000;
begin
  -- A loss is reported for a day, and after that until the job is redriven or deleted.
  return query
  select 'warning', 'lost follow-up jobs', format('queue "%s"', f.queue),
    format('the queue did not exist when jobs that name it in on_failure died: at least %s, '
      'such as job %s', count(*), max(coalesce(f.letter_id, f.job_id))),
    'Create the queue, or move it to the shard of these jobs. Then redrive them, or do the work '
      'of their follow-up jobs yourself.'
  from (
    select * from follow_up x
    where x.follow_up_id is null and x.died_at > '-infinity'
    order by x.died_at desc
    limit sample_size
  ) f
  where f.died_at > clock - interval '24 hours'
    or (select d.dead_at from dead_job d where d.id = f.job_id) <= f.died_at
    or exists (select from job j where j.id = f.letter_id offset 0)
  group by f.queue;

  return query
  select 'warning', 'missing follow-up queue', format('queue "%s"', m.queue),
    format('the on_failure of %s names it, but it does not exist', m.named_by),
    format('If the queue is on another shard, move the queues to one shard. Otherwise run: '
      'select %I.create_queue(%L);', current_schema(), m.queue)
  from _missing_follow_up_queues(sample_size) m;
end
$$;
