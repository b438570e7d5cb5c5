# A script under `set -e` continues after commands that leave only jobs that no repeat could change.
value() { psql "$PGQ_DSN" -XAt -v ON_ERROR_STOP=1 -c "$1"; }
fail_all() { value "select pgq_sql.retry(job_id, token, 'x') from pgq_sql.claim('$1', 'me', 9)"; }

# Job 2 is dead, and its parent has finished.
value "select pgq_sql.create_queue(name, max_attempts => 1) from unnest('{parents, parts}'::text[]) name"
value "select pgq_sql.enqueue('parents', '{}')"
value "select pgq_sql.enqueue('parts', '{}', parent_id => 1), pgq_sql.enqueue('parts', '{}')"
fail_all parts
value "select pgq_sql.ack(job_id, token) from pgq_sql.claim('parents', 'me')"
pgq redrive --queue parts --dry-run
pgq redrive --queue parts
test "$(value "select state from pgq_sql.all_jobs order by job_id" | xargs)" = "dead ready"

# Both jobs are dead jobs of an earlier queue with the same name.
fail_all parts
value "select pgq_sql.drop_queue('parts'); select pgq_sql.create_queue('parts')"
pgq discard --queue parts --yes

# An operator has suspended one of two dead letters.
value "select pgq_sql.create_queue('letters')"
value "select pgq_sql.create_queue('mails', max_attempts => 1, dead_letter_queue => 'letters')"
value "select pgq_sql.enqueue('mails', '{}') from generate_series(1, 2)"
fail_all mails
value "select pgq_sql.suspend(min(job_id)) from pgq_sql.jobs where queue = 'letters'"
pgq redrive --letters letters
test "$(value "select count(*) from pgq_sql.jobs where queue = 'mails'")" = 1
