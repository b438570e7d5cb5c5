-- custom_lease: the periods in which leases from claims with their own visibility_timeout end. The
-- start of an attempt cannot be calculated from a lease that ends in such a period.
--
-- Periods may overlap. The index is not unique, so that no claim waits for another.
create table custom_lease (
  queue_id bigint not null,
  ends_from timestamptz not null,
  ends_until timestamptz not null
);

create index custom_lease_queue on custom_lease (queue_id);

alter table custom_lease replica identity full;

comment on table custom_lease is
  'Periods in which a queue''s leases may have another length than their jobs'' timeouts.';
comment on column custom_lease.queue_id is 'Id of the queue.';
comment on column custom_lease.ends_from is 'Start of the period, inclusive.';
comment on column custom_lease.ends_until is 'End of the period, inclusive.';
