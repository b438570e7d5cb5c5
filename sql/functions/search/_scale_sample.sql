-- _scale_sample: turns the number of jobs on `pages` pages of _sample_pages into a figure.
--
-- Notes:  `exact` is true if the sample was the whole table, and false for an estimate. It is null
--         if `count` is only the number of jobs that were read. Jobs that failed together share
--         pages, so scaling one or two pages could turn 50 jobs into thousands.
create or replace function _scale_sample(jobs bigint, pages bigint, stride bigint)
returns table (count bigint, exact boolean)
language sql
immutable
set search_path from current
as $$
  select case when pages >= 3 then jobs * stride else jobs end,
    case when stride = 1 then true when pages >= 3 then false end
$$;
