"""The commands. `_app` imports one of these modules for each run, and none imports another."""
