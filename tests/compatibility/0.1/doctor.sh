# A monitor alerts on errors only. A backlog without a worker is not one.
pgq create q
pgq enqueue q '{}' --run-at 2020-01-01T00:00:00Z
pgq doctor
test "$(psql "$PGQ_DSN" -XAtc "select count(*) from pgq_sql.doctor() where severity = 'error'")" = 0
