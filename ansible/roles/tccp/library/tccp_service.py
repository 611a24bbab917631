#!/usr/bin/python3
"""Starts a service, and reports whether it still runs the programs and the configuration that are on disk."""

import json
import os
import re
import time
from pathlib import Path

from ansible.module_utils.basic import AnsibleModule

DOCUMENTATION = """
module: tccp_service
short_description: Start a service, and report whether it is out of date
description:
  - A process is out of date if its program or a library has been replaced, or if its unit or one of its files has
    changed since it started. Nothing is remembered between runs, so it does not matter who made the change.
options:
  name: {description: The systemd service., type: str, required: true}
  state:
    description: Without a state, nothing is changed. C(current) restarts the service if it is out of date.
    type: str
    choices: [started, current, restarted, reloaded]
  files: {description: Files that the service reads when it starts., type: list, elements: str, default: []}
  agent_files: {description: Files that the launcher's agent reads., type: list, elements: str, default: []}
"""

RETURN = """
running: {description: Whether the service is active., type: bool, returned: always}
outdated: {description: Whether it needs a restart., type: bool, returned: always}
agent_outdated: {description: Whether the launcher needs a reload., type: bool, returned: always}
vms: {description: The number of the launcher's VMs., type: int, returned: always}
phase: {description: The member's phase. It is empty if the member does not answer., type: str, returned: always}
serving: {description: Whether the member is part of a cluster that has a leader., type: bool, returned: always}
leads: {description: Whether it is that leader., type: bool, returned: always}
journal: {description: The end of its log., type: list, returned: on failure and for a member that does not serve}
"""


def is_outdated(pid: str, files: list[str]) -> bool:
    try:
        maps = Path(f"/proc/{pid}/maps").read_text(errors="replace")
        ticks = int(Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[19])
    except (FileNotFoundError, ProcessLookupError):
        return False
    if re.search(r" r-xp .* /usr/.* \(deleted\)$", maps, re.M):
        return True
    # The kernel rounds the start down to a tick. Files are judged by ctime, because dpkg and tar set an older mtime.
    started = time.time() - time.clock_gettime(time.CLOCK_BOOTTIME) + (ticks + 1) / os.sysconf("SC_CLK_TCK")
    return any(os.path.exists(file) and os.stat(file).st_ctime > started for file in files)


def inspect_member(module: AnsibleModule) -> dict:
    code, output, _ = module.run_command("tccpctl cluster status --addr unix:/run/tccp/tcd.sock -o json --timeout 10s")
    if code != 0:
        return {}
    status = json.loads(output)
    return {
        "phase": status["phase"],
        "serving": status["phase"] == "running" and bool(status["leader"]),
        "leads": status["leader"] == status["member"],
    }


def inspect_launcher(module: AnsibleModule, pid: str) -> dict:
    def children(pattern: str) -> list[str]:
        return module.run_command(["pgrep", "--parent", pid, pattern])[1].split()

    return {
        "vms": len(children("^qemu")),
        "agent_outdated": any(is_outdated(agent, module.params["agent_files"]) for agent in children("^nodeagent$")),
    }


def inspect(module: AnsibleModule, name: str) -> dict:
    properties = "--property=ActiveState,UnitFileState,MainPID,FragmentPath,DropInPaths"
    output = module.run_command(["systemctl", "show", properties, name], check_rc=True)[1]
    unit = dict(line.split("=", 1) for line in output.splitlines())
    found = dict(outdated=False, agent_outdated=False, vms=0, phase="", serving=False, leads=False)
    found["enabled"] = unit["UnitFileState"] == "enabled"
    found["running"] = unit["ActiveState"] in ("active", "reloading")
    if found["running"]:
        files = [unit["FragmentPath"], *unit["DropInPaths"].split(), *module.params["files"]]
        found["outdated"] = is_outdated(unit["MainPID"], files)
        if name == "tcd":
            found.update(inspect_member(module))
        elif name == "tccp-launcher":
            found.update(inspect_launcher(module, unit["MainPID"]))
    return found


def journal_of(module: AnsibleModule, name: str) -> list[str]:
    return module.run_command(["journalctl", "--unit", name, "--lines=10", "--output=cat"])[1].splitlines()


def commands_for(name: str, state: str, found: dict) -> list[list[str]]:
    commands = [] if found["enabled"] else [["enable", name]]
    if not found["running"]:
        commands.append(["start", name])
    elif state == "restarted" or (state == "current" and found["outdated"]):
        commands += [["daemon-reload"], ["restart", name]]
    elif state == "reloaded":
        commands.append(["reload", name])
    return commands


def main() -> None:
    module = AnsibleModule(
        argument_spec={
            "name": {"type": "str", "required": True},
            "state": {"type": "str", "choices": ["started", "current", "restarted", "reloaded"]},
            "files": {"type": "list", "elements": "str", "default": []},
            "agent_files": {"type": "list", "elements": "str", "default": []},
        },
        supports_check_mode=True,
    )
    name, state = module.params["name"], module.params["state"]
    found = inspect(module, name)
    commands = commands_for(name, state, found) if state else []
    if commands and not module.check_mode:
        for command in commands:
            code, _, error = module.run_command(["systemctl", *command])
            if code != 0:
                module.fail_json(msg=error.strip(), journal=journal_of(module, name))
        found = inspect(module, name)
    if name == "tcd" and not found["serving"]:
        found["journal"] = journal_of(module, name)
    module.exit_json(changed=bool(commands), **found)


if __name__ == "__main__":
    main()
