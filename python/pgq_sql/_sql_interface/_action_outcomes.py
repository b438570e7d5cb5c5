"""The outcome with which each bulk action reports that it changed a job."""

ACTION_OUTCOMES = {
    "cancel": "cancelled",
    "promote": "promoted",
    "reschedule": "rescheduled",
    "suspend": "suspended",
    "resume": "resumed",
    "redrive": "redriven",
    "replay": "replayed",
    "discard": "discarded",
    "reconfigure": "reconfigured",
    "restore": "restored",
}

RESTORED = "restored"
"""The outcome of a cancelled dependent that returns with a redriven job."""

DEPENDENT_RESTORED = "dependent restored"
"""The outcome of a cancelled dependent that returns with a restored job."""

CHANGED = (*ACTION_OUTCOMES.values(), DEPENDENT_RESTORED)
"""The outcomes of jobs that an action has changed."""
