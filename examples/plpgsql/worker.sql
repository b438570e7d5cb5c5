-- A worker for pg_cron. See docs/howto/other-languages.md#a-worker-in-plpgsql.

create procedure count_views(run_for interval default '30 s') language plpgsql as $$
declare
  stop_at timestamptz := clock_timestamp() + run_for;
  job record;
  delay_ms integer;
begin
  while clock_timestamp() < stop_at loop
    select * into job from pgq_sql.claim('views', 'sql:' || pg_backend_pid());
    commit;
    if job.job_id is null then
      delay_ms := pgq_sql.claim_delay_ms('views', max_ms => 2000);
      exit when delay_ms = 2000;        -- no job can start within 2 s
      perform pg_sleep(delay_ms / 1000.0);
      continue;
    end if;
    begin
      perform pgq_sql.require_lease(job.job_id, job.token);
      update articles set views = views + 1 where id = (job.payload ->> 'id')::bigint;
      if pgq_sql.ack(job.job_id, job.token) <> 'acked' then
        raise 'the lease has expired';  -- undoes the update
      end if;
      set constraints all immediate;    -- a violation at the commit would end the call
    exception when others or assert_failure then
      perform pgq_sql.retry(job.job_id, job.token, sqlerrm);
    end;
    commit;
  end loop;
end $$;
