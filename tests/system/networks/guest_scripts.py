#!/usr/bin/python3
"""Tests what tccp-names and tccp-peers decide. private_debian.bats runs them in guests."""

import base64
import os
import random
import runpy
import socket
import struct
import tempfile
import unittest
from pathlib import Path
from typing import Any

SCRIPTS = Path(os.environ["TOP_SRCDIR"], "lib/protocol/cloudinit")
A, PTR, AAAA, SERVER_FAILURE, NO_SUCH_NAME = 1, 12, 28, 2, 3
KEY = base64.b64encode(bytes(range(32)))


def load(name: str) -> dict[str, Any]:
    return runpy.run_path(str(SCRIPTS / name))


def query_make(name: str, kind: int = A) -> bytes:
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    return struct.pack("!6H", 7, 0x100, 1, 0, 0, 0) + labels + struct.pack("!xHH", kind, 1)


def mutations(text: bytes) -> list[bytes]:
    generator = random.Random(1)
    places = (generator.randrange(len(text)) for _ in range(3000))
    return [text[:at] + generator.randbytes(generator.randrange(3)) + text[at + generator.randrange(9) :] for at in places]


class Names(unittest.TestCase):
    """The operator's server is a socket that never answers."""

    def setUp(self) -> None:
        self.state = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.server = self.enterContext(socket.socket(socket.AF_INET, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK))
        self.server.bind(("127.0.0.1", 0))
        (self.state / "nameservers").write_text("127.0.0.1\n")
        (self.state / "members").write_text("198.18.0.11 db\n198.18.0.12 twin\n198.18.0.13 twin\n")
        self.resolver = load("tccp-names")["Resolver"]("acme", "198.18.0.10")
        self.settings = self.resolver.answer.__globals__
        self.settings.update(
            STATE=self.state, NETWORKD_STATE=self.state / "none", PORT=self.server.getsockname()[1], SERVER_TIMEOUT_S=0.001
        )

    def ask(self, name: str, kind: int = A) -> tuple[int, bytes]:
        """Returns the code and the record's data, and fails if the query was forwarded."""
        query = query_make(name, kind)
        reply = self.resolver.answer(query, socket.SOCK_DGRAM)
        self.assertRaises(BlockingIOError, self.server.recv, 512)
        return reply[3] & 15, reply[len(query) + 12 :]

    def test_other_names_are_forwarded(self) -> None:
        self.server.settimeout(60)
        for name in "example.org", "db.other.internal", "1.0.19.198.in-addr.arpa":
            self.resolver.answer(query_make(name), socket.SOCK_DGRAM)
            self.assertEqual(self.server.recv(512), query_make(name))

    def test_a_member_has_one_address_and_one_name(self) -> None:
        self.assertEqual(self.ask("DB.Acme.INTERNAL"), (0, bytes([198, 18, 0, 11])))
        self.assertEqual(self.ask("db.acme.internal", AAAA), (0, b""))
        self.assertEqual(self.ask("11.0.18.198.in-addr.arpa", PTR), (0, b"\2db\4acme\10internal\0"))

    def test_no_other_private_name_exists(self) -> None:
        for name in "nobody.acme.internal", "twin.acme.internal", "a.db.acme.internal", "db.acme.internal.evil.example":
            self.assertEqual(self.ask(name), (NO_SUCH_NAME, b""))
        self.assertEqual(self.ask("99.0.18.198.in-addr.arpa", PTR), (NO_SUCH_NAME, b""))

    def test_lookups_fail_before_the_first_list(self) -> None:
        (self.state / "members").unlink()
        self.assertEqual(self.ask("db.acme.internal"), (SERVER_FAILURE, b""))

    def test_every_damaged_query_gets_an_answer(self) -> None:
        (self.state / "nameservers").write_text("")
        for query in mutations(query_make("db.acme.internal")):
            self.assertEqual(self.resolver.answer(query, socket.SOCK_DGRAM)[:2], query[:2])


class Lists(unittest.TestCase):
    HEAD = b"ok %s %s 10.9.0.10" % (b"0" * 32, KEY)

    def setUp(self) -> None:
        self.script = load("tccp-peers")

    def parse(self, reply: bytes) -> Any:
        return self.script["listing_parse"](reply, bytes([198, 18, 0, 10]))

    def test_a_dropped_member_keeps_its_name_and_the_vm_is_not_its_own_peer(self) -> None:
        listing = self.parse(self.HEAD + b" web,10.9.0.10,%s db,10.9.0.11,-" % KEY)
        self.assertEqual((listing.peers, listing.names), ({}, "198.18.0.10 web\n198.18.0.11 db\n"))

    def test_a_list_has_at_most_250_members(self) -> None:
        members = [b" m%d,10.9.1.%d,%s" % (n, n, base64.b64encode(bytes([n]) * 32)) for n in range(251)]
        self.assertEqual(len(self.parse(self.HEAD + b"".join(members[:250])).peers), 250)
        self.assertIsNone(self.parse(self.HEAD + b"".join(members)))

    def test_no_damaged_list_gives_a_name_an_ordinary_address(self) -> None:
        for reply in mutations(self.HEAD + b" db,10.9.0.199,%s" % KEY):
            if listing := self.parse(reply):
                self.assertRegex(listing.names, r"\A(198\.18\.\d+\.\d+ [a-z0-9-]+\n)*\Z")

    def test_a_preshared_key_that_is_missing_short_or_zero_ends_the_script(self) -> None:
        path = Path(self.enterContext(tempfile.TemporaryDirectory()), "key")
        self.assertRaises(OSError, self.script["preshared_key_read"], [path])
        for key in b"short", bytes(32):
            path.write_bytes(key)
            self.assertRaises(SystemExit, self.script["preshared_key_read"], [path])


unittest.main()
