"""flaky_server.py PORT FILE ranges|whole: serves the file over HTTP, and breaks its first answer off halfway."""

import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path


class Handler(BaseHTTPRequestHandler):
    has_failed = False

    def do_GET(self) -> None:
        content = Path(sys.argv[2]).read_bytes()
        start = int(self.headers.get('Range', 'bytes=0-').removeprefix('bytes=').rstrip('-'))
        print('request from', start, flush=True)
        if start > 0 and sys.argv[3] == 'ranges':
            self.send_response(206)
            self.send_header('Content-Range', f'bytes {start}-{len(content) - 1}/{len(content)}')
            content = content[start:]
        else:
            self.send_response(200)
        self.send_header('Content-Length', str(len(content)))
        self.end_headers()
        if not Handler.has_failed:
            Handler.has_failed = True
            content = content[: len(content) // 2]
        self.wfile.write(content)

    def log_message(self, format: str, *args: object) -> None:
        pass


server = HTTPServer(('127.0.0.1', int(sys.argv[1])), Handler)
print('listening', flush=True)
server.serve_forever()
