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
}

RESTORED = "restored"
"""The outcome of a cancelled dependent that returns with a redriven job."""

CHANGED = (*ACTION_OUTCOMES.values(), RESTORED)
"""The outcomes of jobs that an action has changed."""
