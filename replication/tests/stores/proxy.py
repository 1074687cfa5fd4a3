"""An HTTP proxy in front of a test's server, which counts traffic and can lose responses."""
import http.client
import http.server
import ssl
import threading


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def setup(self):
        super().setup()
        self.server.connections += 1

    def forward(self):
        proxy = self.server
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.path == proxy.forbidden_path:
            self.respond(403, b'{"code": 7, "message": "etcdserver: permission denied"}')
            return
        upstream = proxy.connect()
        upstream.request(self.command, self.path, body, dict(self.headers))
        response = upstream.getresponse()
        content = response.read()
        upstream.close()
        if proxy.after_next_write and (self.command == "PUT" or b"request_put" in body):
            action, proxy.after_next_write = proxy.after_next_write, None
            action()
            self.close_connection = True
            return
        proxy.response_bytes += len(content)
        self.respond(response.status, content)

    def respond(self, status, content):
        self.send_response(status)
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_POST = do_PUT = forward

    def log_message(self, *_):
        pass


class Proxy(http.server.ThreadingHTTPServer):
    """If after_next_write is set, it is called, and the response to that write is lost.
    A request for forbidden_path is denied, as etcd denies a user without the root role."""

    def __init__(self, target, tls=None):
        super().__init__(("127.0.0.1", 0), Handler)
        self.target, self.tls, self.address = target, tls, f"127.0.0.1:{self.server_port}"
        self.connections, self.response_bytes, self.after_next_write = 0, 0, None
        self.forbidden_path = None
        if tls:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(tls.cert, tls.key)
            self.socket = context.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def connect(self):
        if self.tls:
            context = ssl.create_default_context(cafile=self.tls.ca)
            return http.client.HTTPSConnection(self.target, context=context)
        return http.client.HTTPConnection(self.target)


def check_traffic(proxy, store):
    """`store` is a new client whose only endpoint is the proxy."""
    revision = store.swap(store.read().revision, bytes(100000)).revision
    proxy.response_bytes = 0
    for _ in range(5):
        assert store.read(revision)[:2] == ("OK", revision)
    assert proxy.response_bytes < 20000, "an unchanged record was downloaded again"
    assert proxy.connections == 1, "the connection was not kept"

    proxy.after_next_write = lambda: None
    result = store.swap(revision, b"unconfirmed")
    assert result.status == "TIMEOUT" and "may have been applied" in result.reason, result
    assert store.read().record == b"unconfirmed"
