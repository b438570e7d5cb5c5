"""A worker runs each job once and in order, and holds no more jobs than `prefetch` allows."""

from pgq_sql import Client, Worker

with Client() as client:
    for queue, max_attempts, options in ("a", 3, {}), ("b", 1, {}), ("c", 3, {"prefetch": 100}):
        client.create_queue(queue, max_attempts=max_attempts)
        client.enqueue_many(queue, list(range(300)))
        runs, held = [], []

        def handle(job, runs=runs, held=held):
            runs.append((job.payload, job.attempt))
            if job.payload == 150:
                running = client.list_jobs(queue=job.queue, state="running", n=1000)
                held.extend(one for one in running if one.payload > 150)

        report = Worker(client, {queue: handle}, concurrency=1, **options).run(until_idle=True)

        assert runs == [(number, 1) for number in range(300)]
        assert report.acked == 300
        assert len(held) <= options.get("prefetch", 300)
