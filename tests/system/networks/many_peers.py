#!/usr/bin/python3
"""Runs in a member, as root: gives the code of its tccp-peers a list of 250 members, for a device of its own."""

import base64
import os
import runpy
import subprocess

script = runpy.run_path("/run/tccp-volume/tccp-peers")
own_address = bytes([198, 18, 1, 1])
members = [b"%063d,10.200.1.%d,%s" % (n, n, base64.b64encode(os.urandom(32))) for n in range(1, 251)]
head = [b"ok", b"0" * 32, base64.b64encode(os.urandom(32)), b"10.200.1.1"]

subprocess.run(["ip", "link", "add", "many", "type", "wireguard"], check=True)
tunnel = script["Tunnel"]("many", os.urandom(32))
for count in (250, 100, 250, 1):
    listing = script["listing_parse"](b" ".join(head + members[:count]), own_address)
    tunnel.apply(listing, 0)
    assert len(listing.peers) == count - 1 and tunnel.handshakes().keys() == listing.peers.keys()
subprocess.run(["ip", "link", "delete", "many"], check=True)
print("done")
