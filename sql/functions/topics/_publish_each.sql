-- _publish_each: enqueues a published job in one queue after the other, and returns their number.
--
-- Locks:  as enqueue, in the order of targets.
-- Raises: as _complete_request.
-- Notes:  A queue may be dropped while an earlier one blocks, so each is read again. A queue omits
--         the arguments that its policy does not allow.
create or replace function _publish_each(targets queue[], published job_request)
returns bigint
language plpgsql
volatile
set search_path from current
as $$
declare
  target queue;
  request job_request;
  reached bigint := 0::bigint;
begin
  foreach target in array targets loop
    select * into target from queue q where q.id = target.id and q.current;
    continue when not found;
    request := published;
    if target.policy <> 'standard' then
      request.group_key := null;
    end if;
    if target.policy = 'singleton' then
      request.dedup_mode := null;
      request.dedup_for := null;
      request.dedup_max_wait := null;
      request.options := request.options - '{dedup_aligned,dedup_offset}'::text[];
    end if;
    if request.options <> '{}' then
      target := _apply_job_options(target, request.options);
    end if;
    perform _add_job(target, _complete_request(target, request));
    reached := reached + 1;
  end loop;
  return reached;
end
$$;
