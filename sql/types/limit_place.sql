-- limit_place: the place of a queue in the line of a named limit.
--
-- A queue takes a place in the lines of all its limits when its next job does not fit. The queues
-- behind it leave room for that job, so a stream of cheap jobs cannot starve an expensive one.
create type limit_place as (
  queue_id bigint,
  job_id bigint,
  cost bigint,
  priority integer,
  since timestamptz,
  fits_at timestamptz
);

comment on type limit_place is 'The place of a queue in the line of a named limit. Private.';
comment on column limit_place.queue_id is 'Id of the queue.';
comment on column limit_place.job_id is 'The job at which claims from the queue stop.';
comment on column limit_place.cost is 'Cost of the job for this limit.';
comment on column limit_place.priority is 'Priority of the job, which orders the line.';
comment on column limit_place.since is
  'When the queue took the place, which orders the places of one priority.';
comment on column limit_place.fits_at is
  'When the job is expected to fit in all limits of its queue.';
