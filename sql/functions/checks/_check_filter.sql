-- _check_filter: rejects an unknown queue or state in a job filter. Null is accepted.
--
-- Raises: JQ001 no such queue; 22023 unknown state.
-- Notes:  The name of a dropped queue is accepted, because its dead and done jobs remain.
create or replace function _check_filter(queue text, state text)
returns void
language plpgsql
stable
set search_path from current
as $$
begin
  if queue is not null and _queue_ids(queue) = '{}' then
    perform _find_queue(queue);
  end if;
  perform _check_choice('state', state, _state_names());
end
$$;
