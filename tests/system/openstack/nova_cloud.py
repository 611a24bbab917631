"""nova_cloud.py CONFIG HOST...: runs Nova's API, conductor and scheduler, and a compute service for each host.

They share one process, so that they need no message broker. The databases are created in Nova's state_path. A stub
answers for Glance and Neutron, at the address that CONFIG gives for Glance.
"""

# Nova is not installed where the types are checked.
# mypy: disable-error-code="import"

# Eventlet has to patch the standard library before anything else uses it.
import nova.monkey_patch

import json
import sys
from collections.abc import Iterable
from urllib.parse import urlsplit
from wsgiref.types import StartResponse, WSGIEnvironment

import eventlet.wsgi
from nova import config, context, objects, service
from nova.cmd import manage
from oslo_log import log

IMAGE = {
    "name": "guest",
    "status": "active",
    "visibility": "public",
    "container_format": "bare",
    "disk_format": "raw",
    "size": 512,
    "min_disk": 0,
    "min_ram": 0,
    "created_at": "2026-01-01T00:00:00Z",
}


def stub_answer(path: str) -> object:
    """Every image exists, and each of Neutron's collections is empty."""
    parent, name = path.split("/")[-2:]
    if parent == "images":
        return dict(IMAGE, id=name)
    if parent == "schemas":
        return {"name": name, "properties": dict.fromkeys(["id", *IMAGE], {})}
    return {name.replace("-", "_"): []}


def stub(environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
    start_response("200 OK", [("Content-Type", "application/json")])
    return [json.dumps(stub_answer(environ["PATH_INFO"])).encode()]


def stub_start() -> None:
    address = urlsplit(config.CONF.glance.endpoint_override)
    eventlet.spawn(eventlet.wsgi.server, eventlet.listen((address.hostname, address.port)), stub, log_output=False)
    # Nova passes the user's token on to both services, and without Keystone a user has none.
    context._ContextAuthPlugin.get_token = lambda *_arguments, **_options: "none"


def databases_create() -> None:
    manage.ApiDbCommands().sync()
    manage.CellV2Commands().map_cell0(f"sqlite:///{config.CONF.state_path}/nova-cell0.db")
    manage.CellV2Commands().create_cell(name="cell1")
    manage.DbCommands().sync()


def service_start(topic: str, host: str = "controller") -> None:
    service.Service.create(host=host, binary=f"nova-{topic}", topic=topic).start()


def main(path: str, *hosts: str) -> None:
    config.parse_args(["nova"], default_config_files=[path])
    log.setup(config.CONF, "nova")
    objects.register_all()
    stub_start()
    databases_create()
    service_start("conductor")
    service_start("scheduler")
    for host in hosts:
        service_start("compute", host)
    manage.CellV2Commands().discover_hosts()
    # The API comes last, so that its first answer shows that everything is ready.
    api = service.WSGIService("osapi_compute")
    api.start()
    api.wait()


if __name__ == "__main__":
    main(*sys.argv[1:])
