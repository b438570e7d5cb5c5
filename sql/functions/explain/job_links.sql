-- job_links: returns the links around a job, breadth first.
--
-- Raises: 22023 if job_id is null or n is not between 1 and 1000.
create or replace function job_links(job_id bigint, n integer default 100)
returns setof job_link
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  reached bigint[] := array[job_id];
  edges job_link[] := '{}'::job_link[];
  edge job_link;
begin
  perform _check_not_null('job_id', job_id);
  if (n between 1 and 1000) is not true then
    raise exception 'n must be between 1 and 1000'
      using errcode = '22023', detail = format('n = %s', n);
  end if;
  -- Each pass adds the links of one job, and appends the jobs at their other ends to `reached`.
  for i in 1..n loop
    exit when i > cardinality(reached) or cardinality(edges) = n;
    for edge in
      select e.job_id, e.on_id, case when e.child then 'child' else 'dependency' end
      from (
        (
          -- The parent and the dependents. Tombstones and the links of dead letters are internal.
          select l.job_id, l.on_id, l.child, row_number() over (order by l.job_id) as rank
          from link l
          where l.on_id = reached[i] and l.on_id > 0 and l.job_id <> _tombstone()
            and not _is_letter_link(l.child, l.outcome)
          order by l.job_id
          limit n
        )
        union all
        (
          -- The children and the dependencies.
          select l.job_id, l.on_id, l.child, row_number() over (order by -l.on_id)
          from link l
          where l.job_id = reached[i] and l.job_id <> _tombstone()
            and not _is_letter_link(l.child, l.outcome)
          order by -l.on_id
          limit n
        )
      ) e
      -- An earlier pass has added the links to the jobs before this one.
      where not array[e.job_id, e.on_id] && reached[1:i - 1]
      -- Alternate between the two directions, so that many children cannot displace the parent.
      order by e.rank, e.job_id
      limit n - cardinality(edges)
    loop
      edges := edges || edge;
      reached := reached || array(
        select u from unnest(array[edge.job_id, edge.waits_for]) u where u <> all (reached));
    end loop;
  end loop;
  return query select * from unnest(edges);
end
$$;

comment on function job_links is $comment$
Returns the links of the tree and the dependencies around a job, nearest first.

In each row, `waits_for` is a child or a dependency of `job_id`, as `kind` says, and may have ended.
A link is kept until its `job_id` is done or is no longer stored.

Arguments:
  job_id: The id of the job.
  n: The maximum number of links, 1 to 1000.

Errors: 22023.

Example:
  select pgq_sql.enqueue('emails', depends_on => array[2]);
  select job_id, waits_for, kind from pgq_sql.job_links(job_id => 2);
  -- 5 | 2 | dependency
$comment$;
