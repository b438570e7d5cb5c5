"""Steps and waits. A job imports this package when its handler first uses one."""
