-- _clean_up_acks: releases the keys and slots in `items`, and reports the acks of `children` to
-- their parents. results parallels ids, which ascend and include the children.
--
-- Locks:  as _clean_up_jobs.
create or replace function _clean_up_acks(
  items loose_end[],
  children bigint[],
  ids bigint[],
  results jsonb[]
)
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  child_results jsonb[];
begin
  if children is not null then
    select array_agg(c.id order by c.id), array_agg(results[width_bucket(c.id, ids)] order by c.id)
    into children, child_results
    from unnest(children) c (id);
  end if;
  perform _clean_up_jobs('acked', items, null, children, child_results);
end
$$;
