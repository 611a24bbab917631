"""placement_server.py DIRECTORY PORT: runs OpenStack Placement on loopback, with SQLite and without Keystone.

If DIRECTORY/race exists, the next write of a provider's traits loses a race against one that adds HW_CPU_X86_SSE.
While DIRECTORY/slow exists, each such write takes more than a second.
A login at /v3/auth/tokens is refused, with a new request id each time, as Keystone does it.
Its time is added to DIRECTORY/logins before the answer.
"""

import json
import os
import sys
import time
import uuid
from collections.abc import Callable, Iterable
from pathlib import Path
from wsgiref.simple_server import make_server

from placement import wsgi
from webob import Request

directory, port = Path(sys.argv[1]), int(sys.argv[2])
del sys.argv[1:]
(directory / "placement.conf").write_text(f"""
[api]
auth_strategy = noauth2
[placement_database]
connection = sqlite:///{directory}/placement.db
sync_on_startup = true
""")
os.environ["OS_PLACEMENT_CONFIG_DIR"] = str(directory)
placement = wsgi.init_application()


def application(environ: dict, start_response: Callable) -> Iterable[bytes]:
    request = Request(environ)
    if request.path == "/v3/auth/tokens":
        with open(directory / "logins", "a") as file:
            print(int(time.time()), file=file)
        start_response("401 Unauthorized", [("X-OpenStack-Request-Id", f"req-{uuid.uuid4()}")])
        return []
    is_write = request.method == "PUT" and request.path.endswith("/traits")
    if is_write and (directory / "slow").exists():
        time.sleep(1)  # This is the tests' interval.
    if is_write and (directory / "race").exists():
        (directory / "race").unlink()
        headers = {name: request.headers[name] for name in ("X-Auth-Token", "OpenStack-API-Version")}
        body = Request.blank(request.path, headers=headers).get_response(placement).json
        body["traits"].append("HW_CPU_X86_SSE")
        Request.blank(
            request.path, headers=headers, method="PUT", content_type="application/json", body=json.dumps(body).encode()
        ).get_response(placement)
    # wsgiref invents this type for a request without a body, and Placement refuses it.
    if not request.content_length:
        environ.pop("CONTENT_TYPE", None)
    return placement(environ, start_response)


make_server("127.0.0.1", port, application).serve_forever()
