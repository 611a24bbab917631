#!/usr/bin/python3
"""capture.py BRIDGE FILE: appends every frame that crosses the bridge to the file, as an operator could.

The file is created when the capture has begun.
"""

import socket
import struct
import sys

ALL_PROTOCOLS, SOL_PACKET, ADD_MEMBERSHIP, PROMISCUOUS = 3, 263, 1, 1

with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as link:
    link.bind((sys.argv[1], ALL_PROTOCOLS))
    link.setsockopt(SOL_PACKET, ADD_MEMBERSHIP, struct.pack("iHH8x", socket.if_nametoindex(sys.argv[1]), PROMISCUOUS, 0))
    with open(sys.argv[2], "ab", buffering=0) as file:
        while True:
            file.write(link.recv(1 << 17))
