-- dedup_keys: dedup keys that are currently held.
create or replace view dedup_keys as
select q.name as queue, d.key as dedup_key, d.job_id, d.until
from dedup d
join queue q on q.id = d.queue_id and q.current
cross join (select _now() as clock offset 0) c
where coalesce(d.until > c.clock, exists (select from job j where j.id = d.job_id));

comment on view dedup_keys is
  'Dedup keys of live jobs and open windows. A job that can no longer run is listed until it ends.';
comment on column dedup_keys.queue is 'Queue name.';
comment on column dedup_keys.dedup_key is
  'Dedup key. Under a queue policy, jobs without a key share the empty key.';
comment on column dedup_keys.job_id is
  'Job that holds the key. During a window, the job may already have ended.';
comment on column dedup_keys.until is
  'End of the dedup window; null if the key is held for the life of the job.';
