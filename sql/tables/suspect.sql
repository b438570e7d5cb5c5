-- suspect: jobs that may be crashing their workers.
--
-- The jobs of a crashed worker expire together, and would be claimed together again until all were
-- dead. _record_suspects lists them here, and _release_suspects keeps them apart. A row applies to
-- one attempt, so ending a job need not touch this table: _sweep_suspects deletes the row later.
-- A row of an earlier attempt shows that it did not crash; see _record_reported_failures.
create table suspect (
  job_id bigint primary key,
  attempt integer not null,
  max_held integer not null,
  since timestamptz not null,
  holder text collate "C"
);

create index suspect_holder on suspect (holder) where holder is not null;

comment on table suspect is 'Jobs that claims keep apart because their leases expired.';
comment on column suspect.job_id is 'Id of the job, which may have ended since.';
comment on column suspect.attempt is 'The attempt to which this row applies.';
comment on column suspect.max_held is
  'Maximum number of suspects, including this one, that its worker may hold.';
comment on column suspect.since is 'When the expired lease was recovered.';
comment on column suspect.holder is 'Label of the worker that last claimed the attempt, or null.';
