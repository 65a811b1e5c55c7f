"""Talks to a ZooKeeper service by kazoo and prints what it answers, one line a step: the same for every service that is right."""

import sys
import threading

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException
from kazoo.security import ACL, Id, make_acl, make_digest_acl

address = sys.argv[1]


def connect(**options):
    client = KazooClient(hosts=address, timeout=60, **options)
    client.start(timeout=60)
    return client


def show(value):
    """Transaction numbers and times differ from service to service; what they say about each other does not."""
    if hasattr(value, "czxid"):
        changed = "changed" if value.mzxid > value.czxid else "new"
        children = "children" if value.pzxid > value.czxid else "none"
        owner = "ephemeral" if value.ephemeralOwner else "lasting"
        counts = (value.version, value.cversion, value.aversion, value.dataLength, value.numChildren)
        return f"stat{counts} {changed} {children} {owner}"
    if isinstance(value, (tuple, list)) and not isinstance(value, (ACL, Id)):
        parts = [show(item) for item in value]
        return "[" + ", ".join(parts) + "]"
    if isinstance(value, Exception):
        return type(value).__name__
    return repr(value)


def step(name, call, *arguments, **options):
    try:
        outcome = show(call(*arguments, **options))
    except KazooException as error:
        outcome = type(error).__name__
    print(f"{name}: {outcome}", flush=True)


events = []
arrived = threading.Condition()


def watch(event):
    with arrived:
        events.append(f"{event.type} {event.path}")
        arrived.notify_all()


def expect_events(name, count):
    with arrived:
        arrived.wait_for(lambda: len(events) >= count, timeout=60)
        print(f"{name}: {events}", flush=True)
        events.clear()


zk = connect()
step("create", zk.create, "/a", b"one")
step("create again", zk.create, "/a", b"one")
step("create below nothing", zk.create, "/x/y", b"")
step("create with stat", zk.create, "/a/b", b"two", include_data=True)
step("get", zk.get, "/a")
step("get nothing", zk.get, "/nothing")
step("exists", zk.exists, "/a/b")
step("does not exist", zk.exists, "/a/c")
step("set", zk.set, "/a", b"three")
step("set a wrong version", zk.set, "/a", b"four", 7)
step("set the right version", zk.set, "/a", b"four", 1)
step("children", lambda: sorted(zk.get_children("/a")))
step("children with stat", zk.get_children, "/a", include_data=True)
step("delete with children", zk.delete, "/a")
step("delete a wrong version", zk.delete, "/a/b", 3)
step("sequential", lambda: [zk.create("/a/s-", b"", sequence=True) for _ in range(3)])
step("delete", zk.delete, "/a/b")
step("sequential after a deletion", zk.create, "/a/s-", b"", sequence=True)
step("stat after that", zk.exists, "/a")
step("the root", zk.exists, "/")
step("system znodes", lambda: sorted(zk.get_children("/zookeeper")))
step("delete a system znode", zk.delete, "/zookeeper/quota")
step("write the configuration", zk.set, "/zookeeper/config", b"x")
step("no data", lambda: (zk.create("/empty", b""), zk.get("/empty")))
step("umlauts", lambda: (zk.create("/\u00e4\u4e2d", "\u00df".encode()), zk.get("/\u00e4\u4e2d")))
step("sync", zk.sync, "/a")

# ephemeral znodes
other = connect()
step("ephemeral", other.create, "/live", b"", ephemeral=True)
step("ephemeral parent", other.create, "/live/child", b"")
step("seen by others", zk.exists, "/live")
step("watched", zk.exists, "/live", watch=watch)
other.stop()
other.close()
expect_events("its session ended", 1)
step("gone", zk.exists, "/live")

# watches
step("watch data", zk.get, "/a", watch=watch)
step("watch children", lambda: len(zk.get_children("/a", watch=watch)))
step("watch what is not there", zk.exists, "/later", watch=watch)
zk.set("/a", b"five")
zk.set("/a", b"six")
zk.create("/a/new", b"")
zk.create("/a/newer", b"")
zk.create("/later", b"")
expect_events("each once", 3)
step("watch a znode twice", lambda: (zk.get("/later", watch=watch), len(zk.get_children("/later", watch=watch))))
zk.delete("/later")
expect_events("deleted", 2)

# several changes at once
multi = zk.transaction()
multi.create("/m", b"1")
multi.create("/m/n", b"2")
multi.set_data("/m", b"3")
multi.check("/m", 1)
multi.create("/m/s-", b"", sequence=True)
multi.delete("/m/n")
step("multi", multi.commit)
step("after it", zk.get, "/m")
multi = zk.transaction()
multi.create("/m/o", b"1")
multi.check("/m", 9)
multi.delete("/m/o")
step("multi that fails", multi.commit)
step("nothing of it", zk.exists, "/m/o")

# access
step("open", zk.get_acls, "/a")
password = make_digest_acl("anna", "secret", all=True)
step("closed", zk.create, "/closed", b"x", acl=[password])
step("read by a stranger", zk.get, "/closed")
step("list of a stranger", zk.get_acls, "/closed")
step("below it", zk.create, "/closed/b", b"")
owner = connect(auth_data=[("digest", "anna:secret")])
step("read by the owner", owner.get, "/closed")
step("list of the owner", owner.get_acls, "/closed")
step("own list", owner.create, "/own", b"", acl=[make_acl("auth", "", all=True)])
step("what became of it", owner.get_acls, "/own")
step("read for all", owner.set_acls, "/closed", [password, make_acl("world", "anyone", read=True)])
step("read by a stranger now", zk.get, "/closed")
step("written by a stranger", zk.set, "/closed", b"y")
step("no list", zk.create, "/none", b"", acl=[make_acl("nobody", "knows", all=True)])
step("by address", zk.create, "/address", b"here", acl=[make_acl("ip", "127.0.0.0/8", read=True)])
step("read by address", zk.get, "/address")
step("written by address", zk.set, "/address", b"")
step("delete what is closed", zk.delete, "/closed")

# The first holder of the session never reconnects, because it would take the session back from the others.
holder = connect(connection_retry={"max_tries": 0})
session = holder.client_id
wrong = connect(client_id=(session[0], b"0" * 16))
print("wrong password gets another session:", wrong.client_id[0] != session[0], flush=True)
again = connect(client_id=session)
print("same session:", again.client_id[0] == session[0], flush=True)
for client in (again, wrong, owner, zk):
    client.stop()
    client.close()
