"""A reverse proxy on the loopback address that ends HTTPS, as the manual describes one."""

import http.client
import shutil
import ssl
import subprocess
import threading
from contextlib import closing, contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import urlsplit

import pytest

from support.postgres.tls_server import CERTIFICATE, HOST

MAX_HEADER_BYTES = 4096
"""The size of a response's headers that nginx accepts by default."""


class _Forward(BaseHTTPRequestHandler):
    def forward(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        added = {"X-Forwarded-Proto": "https", "X-Forwarded-For": self.client_address[0]}
        with closing(http.client.HTTPConnection(self.server.upstream, timeout=60)) as upstream:
            upstream.request(self.command, self.path, body, dict(self.headers) | added)
            response = upstream.getresponse()
            content = response.read()
        if len(response.headers.as_bytes()) > MAX_HEADER_BYTES:
            self.send_error(502)
            return
        self.send_response_only(response.status)
        for name, value in response.getheaders():
            if name.lower() not in ("connection", "transfer-encoding"):
                self.send_header(name, value)
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_POST = forward  # noqa: N815


@contextmanager
def https_proxy(url, folder):
    """Forward requests to the local server of `url`, and yield that URL as a browser sees it."""
    if not (openssl := shutil.which("openssl")):
        pytest.skip("needs openssl")
    subprocess.run([openssl, *CERTIFICATE.split()], cwd=folder, check=True, capture_output=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "server.crt", folder / "server.key")
    with ThreadingHTTPServer((HOST, 0), _Forward) as proxy:
        proxy.upstream = urlsplit(url).netloc
        # A browser opens spare connections, whose handshakes must not block the accepting thread.
        proxy.socket = context.wrap_socket(
            proxy.socket, server_side=True, do_handshake_on_connect=False
        )
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        try:
            yield url.replace(f"http://{proxy.upstream}", f"https://{HOST}:{proxy.server_port}")
        finally:
            proxy.shutdown()
