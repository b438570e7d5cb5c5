-- stopping_lease: the leases that announce_stop or report_outage has exempted.
--
-- Their expiry is no crash, and after a stop it uses no attempt; see _is_refunded. A row applies
-- until the job gets another token, so settling a job need not touch this table. Rows are never
-- updated, and exist only after a stop or an outage.
create table stopping_lease (
  job_id bigint not null,
  token bigint not null,
  primary key (job_id, token)
);

comment on table stopping_lease is 'Leases that announce_stop or report_outage has exempted.';
comment on column stopping_lease.job_id is 'Id of the job, which may have ended since.';
comment on column stopping_lease.token is 'The token of the lease, negated for an outage.';
