"""A stand-in for a Kubernetes API server without the ConfigMap, which records its requests."""
import collections
import http.server
import json
import ssl
import threading
import time

MISSING = {"kind": "Status", "details": {"kind": "configmaps"}}
Request = collections.namedtuple("Request", "time authorization serial")


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self):
        certificate = self.connection.getpeercert() or {}
        self.server.requests.append(Request(time.monotonic(), self.headers["Authorization"],
                                            certificate.get("serialNumber")))
        status, headers = self.server.errors.pop(0) if self.server.errors else (404, {})
        body = json.dumps(MISSING if status == 404 else {"kind": "Status"}).encode()
        self.send_response(status)
        for name, value in {**headers, "Content-Length": len(body)}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


class StubServer(http.server.ThreadingHTTPServer):
    """First responds with each (status, headers) in `errors`. Trusts all the given CAs."""

    def __init__(self, tls, *others):
        super().__init__(("127.0.0.1", 0), Handler)
        self.address, self.requests, self.errors = f"127.0.0.1:{self.server_port}", [], []
        self.url = f"kubernetes://{self.address}/default/henge"
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(tls.cert, tls.key)
        context.verify_mode = ssl.CERT_REQUIRED
        for each in (tls, *others):
            context.load_verify_locations(each.ca)
        self.socket = context.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, *_):
        """Clients close their connections abruptly."""
