-- unlimited: returns the value that stands for no limit.
--
-- Notes:  The value leaves room for additions in an integer.
create or replace function unlimited()
returns integer
language sql
immutable
security definer
return 1000000000;

comment on function unlimited is $comment$
Returns 1000000000, which stands for no limit.

Pass it as `group_limit`, `group_rate_limit`, `max_crashes`, or the `rate_limit` of
`set_group_limits`.

Example:
  select pgq_sql.alter_queue('emails', group_limit => pgq_sql.unlimited());
  -- t
$comment$;
