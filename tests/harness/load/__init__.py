"""Generates random concurrent load and checks its outcome.

A scenario (`stress`, `order`, `chaos`, `crashes`, `failover`, `retrying`, `signals`, `mixed`,
`limits`) chooses actors, injects faults and checks invariants. The scenarios share these modules:

actor_pool     runs actors in threads and reconnects them after a fault
actors         the producer transaction, the session killer and SQL helpers
ledger         records, in this process, how each producer transaction ended
client_ledger  extends the ledger to compare it with a server that may have lost commits
server_ledger  records jobs and effects in tables, for other processes and for long runs
worker_process runs `pgq worker`, also with the production guide's options
attempts       records the attempts of handlers, and compares them with the workers' logs
production     runs the guide's worker beside a scenario, and holds jobs through its outages

`soak` runs worker processes at a fixed rate instead, and samples what they use. `pickup` runs
the traffic of `pickup_patterns`. Both compare the starts of jobs with a `control_loop`.

A seed determines what each actor does, but not how the actors interleave.
"""
