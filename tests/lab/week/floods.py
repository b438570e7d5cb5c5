"""An operator cancels jobs that were enqueued by mistake, as the guide to incidents says."""

SECTION = "Jobs were enqueued by mistake"
JOBS = 20_000
CLAIMED_JOBS = 100
"""More jobs than a default worker can have claimed before the pause."""


def flood_of_group(stage):
    _, pause, cancel, resume, *_ = stage.remedy(SECTION)
    _flood(stage, "acme")
    pause()
    is_stopped = _starts_during(stage, cancel) <= CLAIMED_JOBS
    assert _runs_a_job(stage, "other"), "the pause stops other groups"
    resume()
    return is_stopped and _runs_a_job(stage, "acme")


def flood_of_queue(stage):
    *_, pause, cancel, resume = stage.remedy(SECTION)
    _flood(stage, None)
    pause()
    is_stopped = _starts_during(stage, cancel) <= CLAIMED_JOBS
    resume()
    return is_stopped and _runs_a_job(stage, None)


def _flood(stage, group):
    stage.deploy(name="announce")
    _enqueue(stage, "brief", group, JOBS)
    stage.worker()
    assert stage.wait(lambda: stage.count("done_brief") > 10), stage.output()


def _starts_during(stage, cancel):
    before = stage.count("start_brief")
    cancel("--yes")
    assert stage.is_empty(), "the cancel leaves jobs"
    return stage.count("start_brief") - before


def _runs_a_job(stage, group):
    before = stage.count("done_later")
    _enqueue(stage, "later", group, 1)
    return stage.wait(lambda: stage.count("done_later") > before)


def _enqueue(stage, kind, group, count):
    stage.execute(
        "select pgq_sql.enqueue(%s, jsonb_build_object('kind', %s::text), group_key => %s,"
        " headers => jsonb_build_object('task', 'announce')) from generate_series(1, %s::int)",
        [stage.queue, kind, group, count],
    )


FLOODS = {"flood of a group": flood_of_group, "flood of a queue": flood_of_queue}
