"""A controller that decides on which node each shard lives, and stores each decision once.

usage: controller.py HOST:PORT,... TOPIC SHARDS
"""

import sys

from quorum.v1 import log_pb2, record_pb2
from quorum_log import connect, follow, retry

if len(sys.argv) != 4:
    sys.exit(__doc__)
nodes, topic, shards = sys.argv[1], sys.argv[2], int(sys.argv[3])
log = connect(nodes)
place = {"topic": topic, "partition": 0}
# From here on, the log refuses every append of a predecessor, even if it was sent before.
me = retry(log.InitProducer, log_pb2.InitProducerRequest(name="controller", **place))
# If the topic is restored or created again, all calls fail, because the decisions are others then.
place["topic_id"] = me.topic_id
sequence = 0


def decide(key, value):
    """Returns the offset of the decision. Fails when a successor is in charge."""
    global sequence
    # With the stamp, the log has the record only once, even if the append is repeated.
    stamp = log_pb2.ProducerStamp(
        producer_id=me.producer_id, producer_epoch=me.producer_epoch, base_sequence=sequence
    )
    record = record_pb2.Record(key=key.encode(), value=value.encode())
    answer = retry(log.Append, log_pb2.AppendRequest(records=[record], producer=stamp, **place))
    sequence += 1
    return answer.base_offset


# All decisions of predecessors are in the log before the first record of this controller.
start, state = decide("controller", "python"), {}
for offset, record in follow(log, **place, on_reset=state.clear):
    if record.HasField("value"):
        state[record.key.decode()] = record.value.decode()
    else:
        state.pop(record.key.decode(), None)
    if offset >= start:
        break
print("in charge, knows", len(state) - 1, "decisions", flush=True)
for shard in range(shards):
    if f"shard-{shard}" not in state:
        decide(f"shard-{shard}", f"node-{shard % 3}")
print("decided", sequence - 1)
