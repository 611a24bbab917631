#!/usr/bin/python3
"""Sets keys in a TCCP configuration file, and leaves the other lines alone."""

import json
import os
import re

from ansible.module_utils.basic import AnsibleModule

DOCUMENTATION = """
module: tccp_config
short_description: Set keys in a TCCP configuration file
description:
  - Each line that the module writes ends in a comment that marks it. A line without that mark is a person's, and is
    replaced only if I(settings) has a value for its key.
  - The module refuses to change the perimeter that a file names.
options:
  path: {description: The file., type: path, required: true}
  settings: {description: Keys and their values. An empty value removes a marked line., type: dict, required: true}
  defaults: {description: Values for keys that would be missing otherwise., type: dict, default: {}}
  checked_by: {description: The program that checks changes to an existing file., type: str}
"""

MARK = "  # set by Ansible"
STRING = r""""(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'"""
COMMENT = r"(?:#|//)[^\n]*|/\*.*?\*/"
LIST = rf"""\{{(?:{STRING}|#[^\n]*\n|[^}}"'#])*\}}"""
# Comments are matched too, so that an assignment inside one is skipped.
ITEM = re.compile(
    rf"{COMMENT}|(?P<key>[\w-]+)\s*\+?=\s*(?P<value>{LIST}|{STRING}|[^\s#]+)(?P<rest>[ \t]*(?:#[^\n]*)?\n?)", re.S
)


def render(value: object) -> str:
    if isinstance(value, list):
        return "{" + ", ".join(map(render, value)) + "}"
    if isinstance(value, bool) or str(value).isdigit():
        return str(value).lower()
    return json.dumps(value, ensure_ascii=False).replace("$", r"\$")


def values_of(text: str) -> dict[str, str]:
    return {item["key"].lower(): item["value"].strip("\"'") for item in ITEM.finditer(text) if item["key"]}


def merge(text: str, settings: dict, defaults: dict) -> str:
    wanted = {key: f"{key} = {render(value)}{MARK}\n" for key, value in settings.items() if value not in ("", [], None)}
    unwritten = dict(wanted)

    def replace(item: re.Match) -> str:
        key = (item["key"] or "").lower()
        if key in wanted or (key in settings and item["rest"].rstrip() == MARK):
            return unwritten.pop(key, "")
        return item[0]

    text = ITEM.sub(replace, text)
    if text and not text.endswith("\n"):
        text += "\n"
    text += "".join(unwritten.values())
    return text + "".join(f"{key} = {render(value)}\n" for key, value in defaults.items() if key not in values_of(text))


def check(module: AnsibleModule, program: str, draft: str) -> None:
    """An agent that is reloaded with an invalid file does not start, and its VMs would lose their lease."""
    for line in module.run_command([program, "--check", f"--config={draft}"])[1].splitlines():
        # Other findings are about the host or the launcher's file, which later tasks may be about to fix.
        if line.startswith("error\tconfig-invalid\t") and "tccp-launcher.conf" not in line:
            module.fail_json(msg=f"{program} refuses the new settings: " + line.split("\t")[2].replace(draft + ":", ""))


def main() -> None:
    module = AnsibleModule(
        argument_spec={
            "path": {"type": "path", "required": True},
            "settings": {"type": "dict", "required": True},
            "defaults": {"type": "dict", "default": {}},
            "checked_by": {"type": "str"},
        },
        supports_check_mode=True,
    )
    path = module.params["path"]
    try:
        with open(path, encoding="utf-8-sig") as file:
            before = file.read()
    except FileNotFoundError:
        before = ""
    except UnicodeError:
        before = None
    if before is None or "\0" in before:
        module.fail_json(msg=f"{path} is not encoded in UTF-8. Convert it with iconv.")

    after = merge(before, module.params["settings"], module.params["defaults"])
    # A write causes a restart, which a mark or a spelled-out default is not worth.
    if {"development": "false", **values_of(before)} == {"development": "false", **values_of(after)}:
        after = before
    pinned = values_of(before).get("perimeter")
    if pinned and pinned != values_of(after).get("perimeter"):
        module.fail_json(msg=f"{path} belongs to the perimeter {pinned}. To move this host to another, remove the file.")

    if after != before and not module.check_mode:
        draft = os.path.join(module.tmpdir, os.path.basename(path))
        with open(draft, "w", encoding="utf-8") as file:
            file.write(after)
        if before and module.params["checked_by"]:
            check(module, module.params["checked_by"], draft)
        os.umask(0o022)
        module.atomic_move(draft, path)
    module.exit_json(changed=after != before, diff={"before": before, "after": after, "after_header": path})


if __name__ == "__main__":
    main()
