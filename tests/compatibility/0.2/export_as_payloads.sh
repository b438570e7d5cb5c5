# A script enqueues the lines of an export, for a consumer that archives them.
pgq create mails
pgq enqueue mails '{"to": "ada"}'
pgq export >export.jsonl
pgq create archive
pgq enqueue archive --many export.jsonl
count=$(psql "$PGQ_DSN" -XAtc "select count(*) from pgq_sql.jobs where queue = 'archive'")
test "$count" -eq "$(wc -l <export.jsonl)"
