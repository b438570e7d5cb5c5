-- _job_digest: returns a hash by which a move recognizes a job that it has copied.
--
-- Notes:  The id is not enough, because a replacement keeps it. Only a job with a dedup key can be
--         replaced, and a debounce keeps enqueued_at too. A job keeps its hash when it dies.
--         The router stores these hashes until a move has ended, so later releases must compute the
--         same values. So must router/_move_shard_0002.py.
create or replace function _job_digest(
  job_id bigint,
  enqueued_at timestamptz,
  dedup_key text,
  due_at timestamptz,
  headers jsonb,
  payload jsonb
)
returns bigint
language sql
stable
return hashtextextended(
  concat_ws(' ', job_id, extract(epoch from enqueued_at),
    case when dedup_key is not null then concat(extract(epoch from due_at), headers, payload) end),
  0);
