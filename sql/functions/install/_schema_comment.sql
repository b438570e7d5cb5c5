-- _schema_comment: returns the comment of the schema, which names the everyday functions.
--
-- Notes:  The first line is the comment that prelude.sql gives a new schema. The SQL and Python
--         references begin with the indented lines, which tools/function_order.py reads here.
create or replace function _schema_comment()
returns text
language plpgsql
stable
set search_path from current
as $$
begin
  return concat_ws(E'\n',
    'The job queue pgq_sql: its functions and views are the interface, its tables are private.',
    'Everyday functions:',
    '  Produce: create_queue, enqueue, schedule',
    '  Consume: claim, heartbeat, ack, retry',
    '  Inspect: get_job, queue_stats',
    '  Operate: cancel, redrive, sweep',
    format(E'List the public functions in psql: \\df %I.[a-z]*', current_schema()),
    format(E'Describe one: \\df+ %I.enqueue', current_schema()),
    format(E'List the views: \\dv+ %I.*', current_schema()));
end
$$;
