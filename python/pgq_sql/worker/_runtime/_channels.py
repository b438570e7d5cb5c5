"""The notification channels that belong to no queue."""

PROBE_CHANNEL = "pgq_sql.trial"
"""The probe channel. Its name is fixed because a pooled session may stay subscribed to it."""
ENDED_CHANNEL = "pgq_ended"
"""The channel on which the database sends the id of a running job that another session ends."""
QUEUES_CHANNEL = "pgq_queues"
"""The channel that reports new queues, and the channels of dropped ones."""
