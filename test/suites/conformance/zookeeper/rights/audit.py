"""Compares what two servers have written to their audit logs.

usage: audit.py LOG-OF-ZOOKEEPER LOG-OF-CAIRN

Sessions have other ids, the ids of a connection have no order in ZooKeeper, and cairn leaves out the hashes of digests.
"""

import re
import shlex
import sys


def fields(pairs):
    one = dict(p.split("=", 1) for p in pairs)
    one.pop("session", None)
    one["user"] = ",".join(sorted(one.get("user", "").split(",")))
    one["acl"] = re.sub(r":[A-Za-z0-9+/]{20,}=*:", ":x:", one.get("acl", ""))
    return one


def lines(name):
    with open(name, encoding="utf-8", errors="replace") as f:
        for line in f:
            if " org.apache.zookeeper.audit.Slf4jAuditLogger - " in line:
                yield fields(line.rstrip("\n").split(" - ", 1)[1].split("\t"))
            elif " msg=audit " in line:
                yield fields(shlex.split(line.split(" msg=audit ", 1)[1]))


def main():
    want, got = ([one for one in lines(name) if "ip" in one] for name in sys.argv[1:3])
    for i, (a, b) in enumerate(zip(want, got)):
        if a != b:
            print(f"audited write {i}:\n  ZooKeeper {a}\n  cairn     {b}")
            return 1
    print(f"{len(want)} and {len(got)} audited writes")
    return 0 if len(want) == len(got) and len(want) > 100 else 1


if __name__ == "__main__":
    sys.exit(main())
