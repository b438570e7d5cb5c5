-- _redrive_obstacle: returns why a dead job or dead letter cannot return to its queue, as an
-- outcome of change_jobs. It returns null if it can.
create or replace function _redrive_obstacle(id bigint)
returns text
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  has_queue boolean;
begin
  select exists (select from queue q where q.id = d.queue_id and q.current offset 0) into has_queue
  from dead_job d where d.id = _redrive_obstacle.id;
  if found then
    return case when not has_queue then 'queue dropped' end;
  end if;
  begin
    perform _read_dead_letter(id);
    return null;
  exception
    when sqlstate 'JQ001' then return 'queue dropped';
    when sqlstate 'JQ007' then return 'too large';
    when sqlstate '22023' or sqlstate 'JQ000' then return 'invalid';
  end;
end
$$;
