-- The moves that have begun and are neither finished nor undone. The first move creates the table.
create table unfinished_move (
  id bigint generated always as identity primary key,
  queues text[] not null,
  -- The queues that the move has paused and must resume.
  paused text[] not null,
  source integer not null,
  target integer not null,
  source_queue_ids bigint[] not null,
  -- The next four columns are set before the copy on the target commits. source_jobs and
  -- target_jobs have the _job_digest of each live or dead job of that copy.
  source_jobs bigint[],
  target_queue_ids bigint[],
  target_jobs bigint[],
  counts jsonb,
  -- Set by the transaction that changes the route.
  routed boolean not null default false
);

-- A row makes a recovery delete queues, so default privileges must not let other roles write one.
alter table unfinished_move enable row level security;

-- doctor reads the table as its caller.
create policy readable on unfinished_move for select using (true);
grant select on unfinished_move to public;

do $$
begin
  execute format('alter table unfinished_move owner to %s',
    (select c.relowner::regrole from pg_class c where c.oid = 'shard'::regclass));
end
$$;
