"""The overview, and the pages and actions of queues, schedules, tasks and workers."""
