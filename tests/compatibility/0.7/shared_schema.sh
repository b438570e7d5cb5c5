# A removal keeps a schema that is declared as shared, and `pgq-sql` is a second name for `pgq`.
psql -X "$PGQ_DSN" -c "comment on schema pgq_sql is 'Shared with pgq_sql'"
pgq-sql migrate --downgrade --to base
test "$(psql -XAt "$PGQ_DSN" -c "select to_regnamespace('pgq_sql')")" = pgq_sql
