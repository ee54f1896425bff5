"""A TCP proxy that loses a connection at the worst moment: around a COMMIT."""
import selectors
import socket
import threading

REQUEST, ANSWER = "request", "answer"  # what is lost


class LosingProxy:
    """Hand on everything between clients and the server's address, (host, port) or a path; `lose(what)` makes the next COMMIT the last of its
    connection."""

    def __init__(self, address):
        self.address, self.what, self.lost = address, None, 0
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self.accept, daemon=True).start()

    def lose(self, what, at=b"COMMIT\0"):
        self.at, self.what = at, what

    def accept(self):
        while True:
            try:
                client, _ = self.listener.accept()
            except OSError:
                return
            threading.Thread(target=self.serve, args=(client,), daemon=True).start()

    def must_lose(self, data):
        if self.what is None or self.at not in data:
            return None
        what, self.what = self.what, None
        self.lost += 1
        return what

    def connect(self):
        if isinstance(self.address, tuple):
            return socket.create_connection(self.address)
        server = socket.socket(socket.AF_UNIX)
        server.connect(self.address)
        return server

    def serve(self, client):
        with client, self.connect() as server, selectors.DefaultSelector() as ready:
            ready.register(client, selectors.EVENT_READ, server)
            ready.register(server, selectors.EVENT_READ, client)
            while True:
                for key, _ in ready.select():
                    try:
                        data = key.fileobj.recv(65536)
                        what = self.must_lose(data) if key.fileobj is client else None
                        if not data or what == REQUEST:
                            return
                        key.data.sendall(data)
                        if what == ANSWER:
                            server.recv(65536)
                            return
                    except OSError:
                        return

    def close(self):
        self.listener.close()
