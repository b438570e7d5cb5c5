-- _import_live_jobs: inserts the live jobs of an import. Returns the number of leases it released.
--
-- Locks:  the import lock of each existing queue, shared; as _register_producer.
-- Notes:  No job may lie below a watermark. Those of a new queue start at its created_at, so its
--         jobs keep their run times. In an existing queue, earlier run times move to just after
--         the registration, a microsecond apart. Such a job keeps its group position, as in
--         _sweep_lane.
create or replace function _import_live_jobs(existing bigint[])
returns bigint
language plpgsql
volatile
set search_path from current
as $$
declare
  queue_ids constant jsonb := (
    select jsonb_object_agg(i.old_id, (select q.id from queue q where q.version = i.new_id))
    from import_id i
    where i.kind = 'settings');
  earliest jsonb;
  used record;
  parked bigint[];
  released bigint := 0::bigint;
begin
  perform pg_advisory_xact_lock_shared(_import_lock_key(e.id)) from unnest(existing) e (id);
  for used in
    select _lane_id((queue_ids -> r.settings)::bigint, r.priority) as id,
      count(r.group_key) > 0 as ordered, bool_or(r.linked) is true as linked,
      count(*) filter (where not _expired_at_export(r.lease_until, r.enqueued_at)) as leases
    from import_line l, jsonb_to_record(l.fields) r (
      settings text, priority integer, group_key text, linked boolean, lease_until timestamptz,
      enqueued_at timestamptz)
    where l.type = 'job'
    group by 1
  loop
    perform _register_producer(used.id);
    perform _add_lane(used.id, used.ordered, used.linked);
    released := released + used.leases;
  end loop;
  select jsonb_object_agg(x.id, case when x.id = any (existing) then _now() else x.created_at end)
  into earliest
  from (
    select q.id, min(q.created_at) as created_at
    from queue q
    where q.id = any (array(select i.new_id from import_id i where i.kind = 'queue'))
    group by q.id
  ) x;

  with inserted as (
    insert into job overriding system value
    select j.*
    from (
      select l.fields, q.queue_id,
        (earliest ->> q.queue_id)::timestamptz + interval '1 us' * (dense_rank() over w - 1)
          as not_before
      from import_line l, lateral (select queue_ids ->> (l.fields ->> 'settings')) q (queue_id)
      where l.type = 'job'
      window w as (partition by q.queue_id::bigint order by (l.fields ->> 'run_at')::timestamptz
        rows current row)
    ) x
    cross join _reenter_job(_imported_job(x.fields, x.queue_id::bigint), 'import', x.not_before) j
    returning id, turn
  )
  select array_agg(i.id) into parked from inserted i where i.turn = _turn_parked_group();
  perform _record_parked_ranks(parked);
  return released;
end
$$;
