"""Answers as it is told, whoever asks: each word after its name is a list in JSON, of what the request
line has to contain, the status, the headers and the text. One answers one request, the last all that
follow; a request that is none of what was told gets 500. PORT in a header is its own port, which it
prints. Instead of a status, "reset" and "close" end the connection without a response, and "hang"
waits until the client has closed it."""

import json
import socket
import struct
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer

answers = [json.loads(word) for word in sys.argv[1:]]


class Told(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def answer(self):
        self.rfile.read(int(self.headers.get("content-length", 0)))
        wanted, status, headers, text = answers.pop(0) if len(answers) > 1 else answers[0]
        if wanted not in self.requestline:
            status, headers, text = 500, {}, "expected " + wanted
        if isinstance(status, str):
            return self.drop_connection(status)
        self.send_response(status)
        for name, value in {"Content-Length": str(len(text)), **headers}.items():
            self.send_header(name, value.replace("PORT", str(server.server_port)))
        self.end_headers()
        if status != 204:
            self.wfile.write(text.encode())

    def drop_connection(self, how):
        self.close_connection = True
        if how == "hang":
            self.rfile.read()
        if how == "reset":
            self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            self.connection.close()

    do_GET = do_PUT = do_DELETE = answer

    def log_message(self, *_):
        pass


server = HTTPServer(("127.0.0.1", 0), Told)
print("listening on 127.0.0.1:%d" % server.server_port, flush=True)
server.serve_forever()
