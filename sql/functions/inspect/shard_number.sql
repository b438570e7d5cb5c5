-- shard_number: returns the number of the range from which this installation takes job ids.
--
-- Notes:  The number is stored only in the bounds of the sequence, so the two cannot disagree, and
--         a schema-only dump or a downgrade keeps it.
create or replace function shard_number()
returns integer
language plpgsql
stable
security definer
set search_path from current
as $$
begin
  return (
    select (s.seqmin >> 46)::integer from pg_sequence s where s.seqrelid = 'job_id_seq'::regclass);
end
$$;

comment on function shard_number is $comment$
Returns the shard number of this installation.

It is 0 unless `set_shard` has changed it, and equals `job_id >> 46` for each job of the
installation.

Example:
  select pgq_sql.shard_number();
  -- 0
$comment$;
