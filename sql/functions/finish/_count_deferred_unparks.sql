-- _count_deferred_unparks: counts a queue's rows of passed_over, up to `bound`.
create or replace function _count_deferred_unparks(queue_id bigint, bound bigint)
returns bigint
language plpgsql
stable
set search_path from current
as $$
begin
  return (
    select count(*)
    from (
      select from passed_over p where p.queue_id = _count_deferred_unparks.queue_id limit bound
    ) x);
end
$$;
