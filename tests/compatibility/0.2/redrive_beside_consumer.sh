# A script replays dead letters while a consumer holds one, and ignores that one.
value() { psql "$PGQ_DSN" -XAt -v ON_ERROR_STOP=1 -c "$1"; }

value "select pgq_sql.create_queue('letters')"
value "select pgq_sql.create_queue('mails', max_attempts => 1, dead_letter_queue => 'letters')"
value "select pgq_sql.enqueue('mails', '{}') from generate_series(1, 2)"
value "select pgq_sql.retry(job_id, token, 'x') from pgq_sql.claim('mails', 'me', 2)"
value "select job_id from pgq_sql.claim('letters', 'consumer', 1, '1 hour')"

# The command prints a result only if it ran, so this still fails for other errors.
replay() { result=$(pgq redrive --letters "$1" --json) || test -n "$result"; }
replay letters
test "$(value "select count(*) from pgq_sql.jobs where queue = 'mails'")" = 1
if replay 'no such queue'; then exit 1; fi
