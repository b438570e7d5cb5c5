"""The server under test, and what stands between it and a client."""
