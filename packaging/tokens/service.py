#!/usr/bin/python3
"""An example of a service that answers only one healthy VM. It needs PyJWT.

    tccpctl token keys >jwks.json
    tccpctl token role web --audience my-service >role.json
    service.py jwks.json role.json 8080

It listens on loopback without TLS. A real service needs TLS, since a token is a bearer credential.
"""

import json
import sys
from functools import reduce
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

import jwt


def verify(token: str, keys: jwt.PyJWKSet, role: dict[str, Any]) -> dict[str, Any]:
    """Returns the token's claims, or raises PyJWTError or KeyError."""
    key = keys[jwt.get_unverified_header(token)["kid"]].key
    # nbf allows for a clock that is a minute behind, and PyJWT's check of iat would undo that.
    claims = jwt.decode(
        token, key, algorithms=["ES256"], audience=role["bound_audiences"], leeway=5, options={"verify_iat": False}
    )
    # Every customer's tokens have the same key, so the signature alone proves little.
    if claims["sub"] != role["bound_subject"]:
        raise jwt.InvalidTokenError("This is another VM")
    for pointer, expected in role["bound_claims"].items():
        if reduce(dict.get, pointer.split("/")[1:], claims) != expected:
            raise jwt.InvalidTokenError(f"The claim {pointer} differs")
    return claims


def serve(keys_file: Path, role_file: Path, port: int) -> None:
    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            token = self.headers.get("Authorization", "").removeprefix("Bearer ")
            # The files are read each time, so that a new key needs no restart.
            keys = jwt.PyJWKSet.from_dict(json.loads(keys_file.read_bytes()))
            try:
                claims = verify(token, keys, json.loads(role_file.read_bytes()))
                self.answer(200, f"Welcome, {claims['sub'].rpartition('/')[2]}.")
            except KeyError:
                self.answer(401, "The key is unknown")
            except jwt.PyJWTError as error:
                self.answer(401, str(error))

        def answer(self, status: int, text: str) -> None:
            self.send_response(status)
            self.send_header("Content-Type", "text/plain")
            self.end_headers()
            self.wfile.write(f"{text}\n".encode())

    HTTPServer(("127.0.0.1", port), Handler).serve_forever()


if __name__ == "__main__":
    if len(sys.argv) != 4 or not sys.argv[3].isdecimal():
        sys.exit(__doc__)
    serve(Path(sys.argv[1]), Path(sys.argv[2]), int(sys.argv[3]))
