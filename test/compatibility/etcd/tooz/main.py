"""Two coordinators of OpenStack's tooz share a lock and a group. The argument is the registry's HOST:PORT."""

import sys

from tooz import coordination

one, two = (coordination.get_coordinator(f"etcd3+http://{sys.argv[1]}", name) for name in (b"one", b"two"))
one.start()
two.start()

first, second = one.get_lock(b"job"), two.get_lock(b"job")
print("locked:", first.acquire(blocking=False), second.acquire(blocking=False))
one.heartbeat()
print("handed over:", first.release(), second.acquire(blocking=False))

one.create_group(b"workers").get()
for coordinator in (one, two):
    coordinator.join_group(b"workers").get()
print("members:", *sorted(name.decode() for name in one.get_members(b"workers").get()))
