-- _key_row: returns the row of a dedup key, if there is one.
--
-- Notes:  The two bounds with `order by` force a backward scan, which usually finds the newest row
--         version first. `touched` is false if no later transaction has locked or changed it.
--         Call it in FROM, where the planner inlines it, as with _watermark.
create or replace function _key_row(queue_id bigint, key text)
returns table (row_id tid, job_id bigint, until timestamptz, touched boolean)
language sql
stable
as $$
  select d.ctid, d.job_id, d.until, d.xmax <> '0' and d.xmax <> d.xmin
  from dedup d
  where d.queue_id = _key_row.queue_id
    and d.key >= _key_row.key collate "C"
    and d.key <= _key_row.key collate "C"
  -- test point: dedup key order
  order by d.key desc limit 1;
$$;
