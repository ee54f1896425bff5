"""A webhook in the network namespace of a test, and what it has received."""

import http.server
import json
import threading

from lab import enter_namespace, wait_for

PORT = 4320


class Hook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["content-length"])))
        if self.path == "/":
            self.server.received.append(body)
        self.send_response(204 if self.path == "/" else 404)
        self.end_headers()

    def log_message(self, *_):
        pass


class Pager:
    """Use as a context manager. namespace: its path. Other paths than that of `url` are refused."""

    def __init__(self, namespace, address):
        self.url, self.received = f"http://{address}:{PORT}/", []
        with open(f"/proc/self/task/{threading.get_native_id()}/ns/net", encoding="ascii") as here:
            enter_namespace(namespace)
            try:
                self.server = http.server.ThreadingHTTPServer((address, PORT), Hook)
            finally:
                enter_namespace(f"/proc/self/fd/{here.fileno()}")
        self.server.received = self.received

    def __enter__(self):
        threading.Thread(target=self.server.serve_forever, daemon=True).start()
        return self

    def __exit__(self, *_):
        self.server.shutdown()
        self.server.server_close()

    def find(self, rule, state, text=""):
        return [n for n in self.received if (n["rule"], n["state"]) == (rule, state) and text in n["text"]]

    def wait(self, rule, state, text="", seconds=120):
        try:
            return wait_for(f"the notification {rule} {state} {text}", lambda: self.find(rule, state, text), seconds, 0.3)[0]
        except AssertionError as late:
            raise AssertionError(f"{late}; received: {self.received}") from late
