-- _note_custom_lease: ensures that custom_lease covers the leases of a claim with its own
-- visibility_timeout, and returns that timeout. For a day or more it returns null instead, and the
-- claim must call _start_custom_lease for each job.
--
-- Locks:  the queue's rows of custom_lease (SKIP LOCKED).
-- Notes:  The function is strict, so other claims do not call it. A period reaches one minute
--         ahead, so a steady consumer writes once a minute. It replaces the periods near it, or all
--         periods if the queue has 16. pop needs none, because _attempt_start knows its label.
--         Test helpers claim for a day, and their jobs must have a start.
create or replace function _note_custom_lease(
  visibility_timeout interval,
  queue_id bigint,
  worker text,
  clock timestamptz
)
returns interval
language plpgsql
volatile
strict
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  earliest timestamptz := clock + visibility_timeout;
  latest timestamptz;
begin
  if visibility_timeout >= interval '1 day' then
    return null;
  end if;
  perform from custom_lease c
  where c.queue_id = queue_id and earliest between c.ends_from and c.ends_until;
  if found or worker = 'pop' then
    return visibility_timeout;
  end if;

  latest := earliest + interval '1 minute';
  begin
    with replaced as (
      delete from custom_lease c
      where c.ctid = any (array(
        select x.ctid from custom_lease x
        where x.queue_id = queue_id
          and (x.ends_from <= latest and x.ends_until >= earliest - interval '1 minute'
            or (select count(*) from custom_lease y where y.queue_id = queue_id) >= 16)
        for update skip locked))
      returning c.ends_from, c.ends_until
    )
    select least(earliest, min(r.ends_from)), greatest(latest, max(r.ends_until))
    into earliest, latest
    from replaced r;
  exception when serialization_failure then
    -- Another claim has replaced a period since this transaction's snapshot.
    null;
  end;
  insert into custom_lease (queue_id, ends_from, ends_until) values (queue_id, earliest, latest);
  return visibility_timeout;
end
$$;
