# An operator finds jobs by an argument, and redrives those that died recently.
pgq create orders
pgq enqueue orders '{"order_id": 123}'
pgq enqueue orders '{"kwargs": {"order_id": "123"}}'
pgq enqueue orders '{"order_id": 1234, "to": ["ada"]}'

query() { psql -XAt -v ON_ERROR_STOP=1 -c "$1" "$PGQ_DSN"; }
count() { query "select count(*) from pgq_sql.find_jobs('$1')"; }

test "$(count '{"arguments": {"order_id": 123}}')" = 2
test "$(count '{"any_argument": "ada"}')" = 1
test "$(count '{"any_argument": "Ada"}')" = 0
test "$(count '{"ended_within": "1 hour"}')" = 0

query "select pgq_sql.dead_letter(job_id, token, 'down') from pgq_sql.claim('orders', 'w', 3)"
pgq redrive --queue orders --argument order_id=123 --ended-within 1h
test "$(count '{"state": "ready", "arguments": {"order_id": 123}}')" = 2
test "$(count '{"state": "dead", "ended_within": "1 hour"}')" = 1
