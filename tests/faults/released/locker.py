"""Obeys the commands `lock` and `unlock` of the role `kv`, with the released library."""

import sys

import quorum_client


def hold(lock: quorum_client.Lock) -> None:
    print("locked", lock.token, flush=True)
    sys.stdin.readline()


with quorum_client.connect(sys.argv[1]) as client:
    for _, key, millis in map(str.split, sys.stdin):
        client.kv(sys.argv[2]).lock(key, hold, ttl=int(millis) / 1000)
