"""A user's pipeline. It prints the first word of each record of `orders` before `end`. After
every 1,000 records it crashes, and resumes at the position that it has saved."""

import itertools
import sys

import quorum_client as quorum

with quorum.connect(sys.argv[1]) as client:
    saved: quorum.Position | None = None
    while True:
        with client.tail("orders", 0, saved or "earliest") as tail:
            for record in itertools.islice(tail, 1000):
                if record.value == b"end":
                    sys.exit()
                assert record.value and tail.position, "each record has a position"
                print(record.value.split()[0].decode())
                saved = tail.position
