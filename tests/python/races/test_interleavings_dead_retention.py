"""A sweep that applies keep_dead skips locked rows, and a later sweep finishes its work."""

from harness.races.interleaving import Race, late

PURGE = late("count from sweep() where task = 'purged'")
KEEP_AN_HOUR = "alter_queue('q', keep_dead => '1 hour')"
LOCK_JOB = "id from dead_job where id = 1 for update"
LOCK_SCANS = "count(*) from (select from dead_scan for update) locked"
POSITION = "max(dead_after) from dead_scan where dead_until = 'infinity'"


def dies(keep_dead=None):
    options = f"jsonb_build_object('keep_dead', '{keep_dead}')" if keep_dead else "'{}'"
    return f"dead_letter_job(job_id) from enqueue('q', options => {options})"


def dead(*ids):
    return [(job_id, "dead", 0, 0) for job_id in ids]


def test_sweep_skips_a_locked_job_past_its_own_retention(stage):
    stage.race(Race([dies("1 hour")], LOCK_JOB, PURGE, 0, [], then={PURGE: 1}))


def test_sweep_skips_a_locked_job_before_a_kept_one(stage):
    stage.race(Race([KEEP_AN_HOUR, dies(), dies("1 day")], LOCK_JOB, PURGE, 0, dead(1, 2)))


def test_sweep_passes_a_kept_job_while_its_position_is_locked(stage):
    given = [KEEP_AN_HOUR, dies("1 day"), PURGE, dies(), dies("1 day")]
    then = {f"dead_at = (select {POSITION}) from dead_job where id = 3": True}
    stage.race(Race(given, LOCK_SCANS, PURGE, 1, dead(1, 3), then=then))


def test_sweep_skips_a_locked_position_that_is_no_longer_needed(stage):
    stage.select("_add_dead_scan(1, now(), 'infinity', waits => false)")
    stage.race(Race([], LOCK_SCANS, PURGE, 0, [], then={"count(*) from dead_scan": 1}))
    assert stage.select(PURGE, POSITION) is None


def test_sweep_rechecks_a_range_that_was_passed_after_its_statement_began(stage):
    stage.select("alter_queue('q', keep_dead => '0')")
    stage.conn.execute(
        f"""do $$ begin
          perform {dies()};
          perform {dies("1 day")};
          perform _add_dead_scan(1, dead_at, 'infinity', waits => false),
            _add_dead_scan(1, '-infinity', dead_at, waits => false)
          from dead_job where id = 2;
          perform sweep();
        end $$"""
    )
    assert stage.job_states() == dead(2)


def test_sweep_skips_a_locked_job_that_blocked_a_group_of_a_dropped_queue(stage):
    given = [
        "alter_queue('q', dead_group => 'block', keep_dead => '1 hour')",
        "dead_letter_job(job_id) from enqueue('q', group_key => 'g')",
        "drop_queue('q', true)",
    ]
    stage.race(Race(given, LOCK_JOB, PURGE, 0, [], then={PURGE: 1}))
