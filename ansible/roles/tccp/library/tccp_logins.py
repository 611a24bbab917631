#!/usr/bin/python3
"""Keeps a directory of logins for the image store, as docs/operate/image-store.md describes it."""

import base64
import hashlib
import os
import re
import secrets
import shutil
import tempfile
from pathlib import Path

from ansible.module_utils.basic import AnsibleModule

DOCUMENTATION = """
module: tccp_logins
short_description: Keep a directory of logins for TCCP's image store
description:
  - On the store, give I(customers) and I(htpasswd). The module creates the missing logins and returns all as C(logins).
  - On a member, give those I(logins). In both cases, other logins are removed. The task needs C(no_log).
options:
  directory: {description: The directory with one file for each login., type: path, required: true}
  owner: {description: The only user who may read it., type: str, default: root}
  customers: {description: The key ids of all customers., type: list, elements: str}
  htpasswd: {description: The password file of nginx., type: path}
  logins: {description: The names and contents of the files., type: dict}
"""

NAME = re.compile("nodes|[0-9a-f]{64}")


def new_login(name: str) -> str:
    return f"{'exports' if name == 'nodes' else name}:{secrets.token_hex(24)}\n"


def htpasswd_line(login: str) -> str:
    # A secret of 192 random bits needs neither a salt nor a slow hash, which nginx would compute for every request.
    user, secret = login.strip().split(":", 1)
    return f"{user}:{{SHA}}{base64.b64encode(hashlib.sha1(secret.encode()).digest()).decode()}\n"


def write(path: Path, text: str, owner: str) -> None:
    with tempfile.NamedTemporaryFile("w", dir=path.parent, delete=False) as file:
        file.write(text)
        file.flush()
        os.fsync(file.fileno())
        # The owner of the directory could replace the name by a symbolic link.
        shutil.chown(file.fileno(), owner)
    os.replace(file.name, path)


def main() -> None:
    module = AnsibleModule(
        argument_spec={
            "directory": {"type": "path", "required": True},
            "owner": {"type": "str", "default": "root"},
            "customers": {"type": "list", "elements": "str"},
            "htpasswd": {"type": "path", "no_log": False},
            "logins": {"type": "dict"},
        },
        required_one_of=[("customers", "logins")],
        supports_check_mode=True,
    )
    directory, owner, logins = Path(module.params["directory"]), module.params["owner"], module.params["logins"]
    present = {path.name: path.read_text() for path in directory.glob("*") if NAME.fullmatch(path.name)}
    if logins is None:
        logins = {name: present.get(name) or new_login(name) for name in ["nodes", *module.params["customers"]]}
    # The names come from the store, which is not trusted.
    if not all(map(NAME.fullmatch, logins)):
        module.fail_json(msg="The name of a login is not a key id.")

    removed = present.keys() - logins.keys()
    writes = [(directory / name, login, owner) for name, login in logins.items() if present.get(name) != login]
    if module.params["htpasswd"]:
        path, text = Path(module.params["htpasswd"]), "".join(sorted(map(htpasswd_line, logins.values())))
        if not path.exists() or path.read_text() != text:
            writes.append((path, text, "www-data"))

    if not module.check_mode:
        directory.mkdir(mode=0o700, exist_ok=True)
        shutil.chown(directory, owner)
        for arguments in writes:
            write(*arguments)
        for name in removed:
            (directory / name).unlink()
    module.exit_json(changed=bool(writes or removed), logins=logins)


if __name__ == "__main__":
    main()
