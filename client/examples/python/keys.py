"""Gives web/color a default, and then prints the keys below web/ after each change.

usage: keys.py HOST:PORT,... TOPIC
"""

import sys
import time

import grpc
from quorum.v1 import key_pb2, key_pb2_grpc
from quorum_log import Nodes, connect, passing, reason, retry, watch


def mirror(keys: Nodes, request: key_pb2.WatchRequest, rows: dict[bytes, bytes]) -> None:
    """Follows one stream. It leaves the token for the next one in the request."""
    synced = False
    for message in watch(keys, request):
        if message.reset:
            rows.clear()
            synced = False
        for entry in message.entries:
            if entry.deleted:
                rows.pop(entry.binary_key, None)
            else:
                rows[entry.binary_key] = entry.binary_value
        request.resume_token = message.resume_token
        synced = synced or message.synced
        if message.synced or (synced and message.entries):
            line = b" ".join(key + b"=" + rows[key] for key in sorted(rows))
            print(line.decode(errors="backslashreplace"), flush=True)


def main(nodes: str, topic: str) -> None:
    keys = connect(nodes, key_pb2_grpc.KeyServiceStub)
    put = key_pb2.PutRequest(topic=topic, key="web/color", value="blue", if_absent=True)
    try:
        # It does not matter which attempt, or which program, has set the default.
        retry(keys.Put, put, idempotent=True)
    except grpc.RpcError as error:
        if reason(error) != "CONDITION_FAILED":
            raise

    request = key_pb2.WatchRequest(topic=topic, prefix="web/", binary=True)
    rows: dict[bytes, bytes] = {}
    while True:
        try:
            mirror(keys, request, rows)
        except grpc.RpcError as error:
            if not passing(error):
                raise
        time.sleep(0.1)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit("usage: keys.py HOST:PORT,... TOPIC")
    main(*sys.argv[1:])
