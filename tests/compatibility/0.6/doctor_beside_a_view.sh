# A monitor detects an added function and default privileges, although the schema has an added view.
query() { psql -XAt -v ON_ERROR_STOP=1 -c "$1" "$PGQ_DSN"; }
count() { query "select count(*) from pgq_sql.doctor() where (severity, finding) = ('$1', '$2')"; }

query "create view pgq_sql.report as select 1"
query "create function pgq_sql.extra() returns integer return 1"
test "$(count error 'function changed')" = 1

query "drop function pgq_sql.extra"
query "alter default privileges in schema pgq_sql grant insert on tables to public"
test "$(count warning 'excess privileges')" = 1
