-- _review_cancelled_jobs: calls _review_cancelled_job for these jobs, and then for those that were
-- cancelled because of a job that it has changed. It makes up to n calls, and defers the others.
--
-- Locks:  as _review_cancelled_job and _defer_reviews.
-- Notes:  A job with several prerequisites can have several rows. Locked jobs are deferred too.
create or replace function _review_cancelled_jobs(ids bigint[], n integer)
returns table (job_id bigint, outcome text)
language plpgsql
volatile
set search_path from current
as $$
declare
  changed bigint[];
  deferred bigint[] := '{}'::bigint[];
begin
  while ids <> '{}' loop
    changed := '{}'::bigint[];
    deferred := deferred || ids[n + 1:];
    foreach job_id in array ids[1:n] loop
      n := n - 1;
      outcome := _review_cancelled_job(job_id);
      if outcome = 'locked' then
        deferred := deferred || job_id;
      elsif outcome is not null then
        changed := changed || case when outcome <> 'unchanged' then array[job_id] end;
        return next;
      end if;
    end loop;
    ids := _cancelled_for(changed);
  end loop;
  perform _defer_reviews(deferred);
end
$$;
