-- _sweep_side_table: checks up to n rows of a table with the columns job_id and sweep_at, deletes
-- those whose job is no longer stored, and returns whether more may be due.
--
-- Locks:  those rows (SKIP LOCKED).
-- Notes:  A row that stays is checked again after `period`, or if that is null, at the time that
--         _next_side_row_check chooses. As there, the rows of a dead job are not checked again.
--         `states` has those states of _stored_job in which a job keeps its rows.
--         `other_id` names a column with the id of a second job that keeps the row.
create or replace function _sweep_side_table(
  side_table regclass,
  n integer,
  period interval default null,
  states text[] default '{live,dead,acked,cancelled}',
  other_id name default null
)
returns boolean
language plpgsql
volatile
set search_path from current
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  due tid[];
begin
  execute format($sql$
    select array(
      select s.ctid from %s s
      where s.sweep_at <= $1
      order by s.sweep_at
      limit $2
      for update skip locked)
    $sql$, side_table)
  into due using clock, n;
  if cardinality(due) = 0 then
    return false;
  end if;
  execute format($sql$
    delete from %s s
    where s.ctid = any ($1) and not exists (
      select
      from (select s.job_id union select s.%s) keeper (id), _stored_job(keeper.id, $2) j
      where j.state = any ($3)
      offset 0)
    $sql$, side_table, quote_ident(coalesce(other_id, 'job_id')))
  using due, clock, states;
  execute format($sql$
    update %s s
    set sweep_at = case
      when 'dead' = any ($4)
        and exists (select from dead_job d where d.id in (s.job_id, s.%s) offset 0) then 'infinity'
      else coalesce($2 + $3, (select * from _next_side_row_check(s.job_id, null, $2))) end
    where s.ctid = any ($1)
    $sql$, side_table, quote_ident(coalesce(other_id, 'job_id')))
  using due, clock, period, states;
  return cardinality(due) = n;
end
$$;
