-- passed_producer: the time buckets that a lane's head has passed while they had an open producer.
--
-- The jobs of such a producer commit below the head, where claims do not look. A row makes idle
-- consumers keep claiming (_awaits_commit), and makes a claim recover those jobs as soon as the
-- producer has ended (_recover_late_jobs). A missing row only delays the jobs, because the sweep of
-- the lane finds them too. Rows are never updated, and the table is usually empty.
create table passed_producer (
  lane_id bigint not null,
  bucket timestamptz not null,
  passed_at timestamptz not null,
  primary key (lane_id, bucket, passed_at)
);

comment on table passed_producer is
  'Producers whose jobs commit below a head. Processed and deleted by _recover_late_jobs.';
comment on column passed_producer.lane_id is 'Id of the lane.';
comment on column passed_producer.bucket is 'The time bucket in which the producers registered.';
comment on column passed_producer.passed_at is
  'Database time of the insert. It keeps concurrent inserts from waiting for each other.';
