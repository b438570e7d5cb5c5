"""Requests to a worker's health endpoints."""

from contextlib import closing
from http.client import HTTPConnection

from support.worker.workers import WAIT_TIMEOUT


def probe(port, path, method="GET"):
    """Return the status and body of a request to a loopback port."""
    with closing(HTTPConnection("127.0.0.1", port, timeout=WAIT_TIMEOUT)) as connection:
        connection.request(method, path)
        response = connection.getresponse()
        return response.status, response.read().decode()
