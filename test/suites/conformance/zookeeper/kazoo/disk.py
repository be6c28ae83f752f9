"""The disk of a single server is replaced while kazoo has a session, whose zxids are far above the new tree's.

usage: disk.py HOST:PORT DATA_DIRECTORY SERVER_COMMAND...
"""

import os
import shutil
import signal
import subprocess
import sys
import time

from kazoo.client import KazooClient
from kazoo.protocol.states import KazooState

WAIT = 20.0
WRITES = 500  # before the disk is replaced: far more than a new tree begins with


def until(what, holds):
    deadline = time.monotonic() + WAIT
    while not holds():
        assert time.monotonic() < deadline, f"not in {WAIT:.0f} s: {what}"
        time.sleep(0.02)


def replaced(hosts, data, start):
    """start gives a running server, which is replaced by one with an empty directory."""
    server = start()
    try:
        client = KazooClient(hosts=hosts, timeout=4.0, connection_retry=dict(max_tries=-1, delay=0.05, backoff=1))
        client.start(WAIT)
        states = [KazooState.CONNECTED]
        client.add_listener(states.append)
        client.create("/old", b"", ephemeral=True)
        for written in [client.set_async("/old", b"%d" % i) for i in range(WRITES)]:
            seen = written.get(WAIT).mzxid
        session = client.client_id

        server.kill()
        server.wait()
        shutil.rmtree(data)
        os.mkdir(data)
        server = start()
        until("LOST, and then CONNECTED", lambda: states[-2:] == [KazooState.LOST, KazooState.CONNECTED])
        assert client.client_id != session, "the session of another tree goes on"
        assert client.exists("/old") is None, "the directory is the old one"
        client.create("/new", b"", ephemeral=True)
        stat = client.set("/new", b"written again")
        assert stat.mzxid < seen, "the new tree's zxids are no lower: the check shows nothing"
        assert client.get("/new")[0] == b"written again"
        client.stop()
        client.close()
    finally:
        server.kill()
        server.wait()


def main():
    hosts, data, command = sys.argv[1], sys.argv[2], sys.argv[3:]
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    replaced(hosts, data, lambda: subprocess.Popen(command, stdout=sys.stderr))
    print("pass a new disk under a client\n1 passed, 0 failed")


if __name__ == "__main__":
    main()
