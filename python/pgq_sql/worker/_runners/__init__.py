"""The runner interface, and the runners that call handlers in this process."""
