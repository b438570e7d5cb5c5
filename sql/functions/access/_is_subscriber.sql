-- _is_subscriber: returns whether this installation receives its rows by logical replication.
--
-- Notes:  A migration on a subscriber must not insert rows that the publisher will send, or drop
--         tables that the publisher still writes to. Either would stop the replication.
create or replace function _is_subscriber()
returns boolean
language sql
stable
set search_path from current
as $$
  select exists (
    select from pg_subscription_rel s where s.srrelid in ('routine'::regclass, 'job'::regclass))
$$;
