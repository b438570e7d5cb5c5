"""Every transition of a claim, and every answer that it gives in each state."""

from datetime import UTC, datetime, timedelta

import pytest

from pgq_sql.worker._job._claim import Claim, Event, State

# One row for each event, and one column for each state. A dot means that nothing changes.
STATES = "held acking ack_sent release_sent settling acked released ended"
TABLE = """
begin_ack      acking        .             .      .         .             .  .  .
send_ack       ack_sent      ack_sent      .      ack_sent  ack_sent      .  .  .
commit_ack     .             .             acked  .         .             .  .  .
roll_back_ack  .             .             held   .         .             .  .  .
skip_ack       .             held          .      .         .             .  .  .
send_wait      release_sent  release_sent  .      .         release_sent  .  .  .
begin_wait     .             .             .      released  .             .  .  .
skip_wait      .             .             .      held      .             .  .  .
renewal_lost   ended         .             ended  .         .             .  .  .
renewal_gone   ended         .             acked  .         .             .  .  .
settle         settling      settling      .      .         .             .  .  .
response_lost  ended         ended         ended  released  ended         .  .  .
response_gone  ended         ended         acked  ended     ended         .  .  .
end            ended         ended         ended  ended     ended         .  .  .
"""
EXPECTED = {
    (state, event): after
    for event, *row in map(str.split, TABLE.strip().splitlines())
    for state, after in zip(STATES.split(), row, strict=True)
}


def claim_in(state, *, is_final=False):
    """Return a claim whose lease ends at the monotonic time 130."""
    claim, now = Claim(), datetime.now(UTC)
    claim.set_lease(100, now, now + timedelta(seconds=30))
    claim.state, claim.is_final = state, is_final
    return claim


def states_in_which(question, **lease):
    return " ".join(state for state in State if question(claim_in(state, **lease)))


@pytest.mark.parametrize("state", State)
def test_every_event_has_the_expected_effect(state):
    for event in Event:
        claim, expected = claim_in(state), EXPECTED[state, event]
        assert claim.apply(event) == (expected != "."), event
        assert claim.state == (state if expected == "." else expected), event


def test_a_new_claim_is_held():
    assert Claim().state == "held"


def test_only_a_claim_that_the_database_may_hold_is_renewed_and_settled():
    held = "held acking ack_sent release_sent settling"
    assert states_in_which(lambda claim: claim.needs_settlement) == held
    assert states_in_which(lambda claim: claim.should_renew) == held
    assert states_in_which(lambda claim: claim.should_renew, is_final=True) == ""


def test_an_expiry_cancels_a_handler_unless_it_has_acked_or_released_its_job():
    cancelled = "held acking release_sent settling"
    assert states_in_which(lambda claim: claim.should_cancel(129.9)) == ""
    assert states_in_which(lambda claim: claim.should_cancel(130)) == cancelled
    assert states_in_which(lambda claim: claim.is_overdue(130)) == ""
    assert states_in_which(lambda claim: claim.is_overdue(129.9), is_final=True) == ""
    assert states_in_which(lambda claim: claim.is_overdue(130), is_final=True) == cancelled


def test_the_outcome_is_known_only_after_the_handlers_commit():
    outcomes = {state: claim_in(state).outcome for state in State if claim_in(state).outcome}
    assert outcomes == {"acked": "acked", "released": "released"}
    assert states_in_which(lambda claim: claim.is_acked) == "acked"
    assert states_in_which(lambda claim: claim.may_be_acked) == "ack_sent acked"
    assert states_in_which(lambda claim: claim.is_released) == "released"
    assert states_in_which(lambda claim: claim.has_ended) == "ended"
