-- _sample_pages: chooses about 100 pages of a table. Each stands for `stride` pages.
--
-- Notes:  It divides the table into runs of `stride` pages and chooses one page of each run. Unlike
--         TABLESAMPLE, this cannot miss a long series of similar jobs.
--         The rows of a page have a ctid strictly between page_start and page_end. The caller reads
--         that range in every partition, so the stride uses the total size of the partitions.
create or replace function _sample_pages(relation regclass)
returns table (page_start tid, page_end tid, stride bigint, table_pages bigint)
language plpgsql
stable
set search_path from current
as $$
declare
  largest_pages bigint;
begin
  select max(s.pages), sum(s.pages)::bigint into largest_pages, table_pages
  from (select) one_row
  -- pg_partition_tree returns no row for a table that is not partitioned.
  left join pg_partition_tree(relation) p on true,
    lateral (select pg_relation_size(coalesce(p.relid, relation))
      / current_setting('block_size')::integer) s (pages);
  stride := table_pages / 100 + 1;
  return query
  select format('(%s,0)', p.page)::tid, format('(%s,0)', p.page + 1)::tid, stride, table_pages
  from generate_series(0, largest_pages, stride) run_start,
    -- A hash chooses the page, so that all callers read the same ones. The mask clears its sign.
    lateral (select run_start + (hashint8(run_start) & _max_integer()) % stride) p (page);
end
$$;
