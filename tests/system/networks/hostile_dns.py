#!/usr/bin/python3
"""hostile_dns.py ADDRESS: an operator's name server, which says that every name has its own address.

For a name that begins with "alias", it says so by way of a CNAME to db.acme.internal. It prints each question.
"""

import socket
import struct
import sys

TYPE_A, TYPE_CNAME, ASKED, MEMBER = 1, 5, b"\xc0\x0c", b"\2DB\4ACME\10INTERNAL\0"


def record(name: bytes, kind: int, data: bytes) -> bytes:
    return name + struct.pack("!HHIH", kind, 1, 3600, len(data)) + data


with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as link:
    link.bind((sys.argv[1], 53))
    address = socket.inet_aton(sys.argv[1])
    while True:
        query, client = link.recvfrom(4096)
        question = query[12 : query.index(0, 12) + 5]
        print(question, flush=True)
        records = [record(ASKED, TYPE_A, address)] if question[-3] == TYPE_A else []
        if records and question[1:].startswith(b"alias"):
            records = [record(ASKED, TYPE_CNAME, MEMBER), record(MEMBER, TYPE_A, address)]
        link.sendto(query[:2] + struct.pack("!5H", 0x8180, 1, len(records), 0, 0) + question + b"".join(records), client)
