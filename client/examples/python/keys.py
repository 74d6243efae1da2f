"""Gives web/color a default, and then prints the keys below web/ after each change.

usage: keys.py HOST:PORT,... TOPIC
"""

import sys
import time

import grpc
from quorum.v1 import key_pb2, key_pb2_grpc
from quorum_log import Nodes, connect, passing, reason


def watch(keys: Nodes, request: key_pb2.WatchRequest, rows: dict[str, str]) -> None:
    """Follows one stream. It leaves the token for the next one in the request."""
    synced = False
    for message in keys.Watch(request):
        if message.reset:
            rows.clear()
            synced = False
        for entry in message.entries:
            if entry.deleted:
                rows.pop(entry.key, None)
            else:
                rows[entry.key] = entry.value
        request.resume_token = message.resume_token
        synced = synced or message.synced
        if message.synced or (synced and message.entries):
            print(*(f"{key}={rows[key]}" for key in sorted(rows)), flush=True)


def main(nodes: str, topic: str) -> None:
    keys = connect(nodes, key_pb2_grpc.KeyServiceStub)
    put = key_pb2.PutRequest(topic=topic, key="web/color", value="blue", if_absent=True)
    try:
        keys.Put(put, timeout=30)
    except grpc.RpcError as error:
        if reason(error) != "CONDITION_FAILED":
            raise

    request = key_pb2.WatchRequest(topic=topic, prefix="web/")
    rows: dict[str, str] = {}
    while True:
        try:
            watch(keys, request, rows)
        except grpc.RpcError as error:
            if not passing(error):
                raise
        time.sleep(0.1)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit("usage: keys.py HOST:PORT,... TOPIC")
    main(*sys.argv[1:])
