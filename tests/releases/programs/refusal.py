"""A user's program. It takes the refusal of a send from its future."""

import sys
import time

import quorum_client as quorum

with quorum.connect(sys.argv[1]) as client, client.producer() as producer:
    error = producer.send("orders", "x" * 2_000_000).exception()
    # The library logs a lost record after one second, unless a close comes first.
    time.sleep(1.5)
    producer.close(check=False)
    assert isinstance(error, quorum.RefusedError)
    print(error.reason)
