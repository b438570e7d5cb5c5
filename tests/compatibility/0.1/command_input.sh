# A script passes times in several ISO 8601 forms, an array on one line, and its own stdin.
value() { psql "$PGQ_DSN" -XAtc "$1"; }

pgq create q
for time in 2030-01-31T10:30Z 20300131T113000+0100 '2030-W05-4 10:30:00.000Z'; do
  pgq enqueue q '"time"' --run-at "$time"
done
test "$(value "select count(*) from pgq_sql.jobs where run_at = '2030-01-31 10:30Z'")" = 3

echo '[1, 2]' | pgq enqueue q --many -
test "$(value "select count(*) from pgq_sql.jobs where payload = '[1, 2]'")" = 1

printf 'a\nb\n' | while read -r key; do pgq enqueue q --dedup-key "$key"; done
test "$(value "select count(*) from pgq_sql.jobs where payload = '{}'")" = 2
