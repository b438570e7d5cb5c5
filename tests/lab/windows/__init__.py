"""The scenarios of `make lab ARGS=windows`. They run on Linux and start Windows programs."""
