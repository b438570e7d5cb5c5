#!/bin/sh
# The upgrade from release 0001 restores a view that was edited by hand.
set -eu

sql() { psql "$PGQ_DSN" -v ON_ERROR_STOP=1 -Atqc "$1"; }

pgq migrate --downgrade --to 0001
sql "select pgq_sql.create_queue('q'), pgq_sql.subscribe('t', 'q')"
definition=$(sql "select rtrim(pg_get_viewdef('pgq_sql.subscriptions'), ';')")
sql "create or replace view pgq_sql.subscriptions as select * from ($definition) s where false"
pgq migrate
test "$(sql 'select count(*) from pgq_sql.subscriptions')" = 1
