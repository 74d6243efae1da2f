"""The convention of consumer groups (docs/consume.md): a group is a compacted topic, and its
partition N has the position in the input's partition N, under the input's name."""

import json

from google.protobuf import json_format

from ._commands import suggest
from ._errors import invalid
from ._v1.log_pb2 import TailRequest
from ._values import Position, Topic, check_position

_FIELDS = {"offset", "topicId", "topic_id", "lastEpoch", "last_epoch"}
# The grace keeps its default, because the log fences a position, but not a handler's effects.
_GROUP_SETTINGS = "--config=cleanup.policy=compact --config=segment.bytes=1MiB"


def format_position(position: Position) -> str:
    fields = {
        "topicId": position.topic_id,
        "offset": position.offset,
        "lastEpoch": position.last_epoch or None,
    }
    texts = {name: str(number) for name, number in fields.items() if number is not None}
    return json.dumps(texts, separators=(",", ":"))


def parse_position(value: bytes) -> Position:
    """Raises a ValueError that says why the value is no position."""
    try:
        fields = json.loads(value.decode())
    except (ValueError, RecursionError):
        fields = None
    if not isinstance(fields, dict):
        raise ValueError("it is no JSON object")
    try:
        known = {name: fields[name] for name in _FIELDS.intersection(fields)}
        request = json_format.ParseDict(known, TailRequest())
    except (json_format.ParseError, OverflowError):
        raise ValueError("offset, topicId and lastEpoch must be whole numbers") from None
    if not request.HasField("offset"):
        raise ValueError("it has no offset")
    topic_id = request.topic_id if request.HasField("topic_id") else None
    return check_position("offset", Position(request.offset, request.last_epoch or None, topic_id))


def is_compacted(topic: Topic) -> bool:
    return topic.config.get("cleanup.policy") == "compact"


def check_input(topic: Topic) -> None:
    if topic.config.get("cleanup.policy") == "snapshot":
        raise invalid(
            f"{topic.name} has cleanup.policy=snapshot, so a snapshot may replace records before "
            "they are consumed; use a watch, a table or a tail"
        )
    history = topic.config.get("history.ms", "")
    if is_compacted(topic) and not (history.isdecimal() and int(history) > 0):
        raise invalid(
            f"{topic.name} has cleanup.policy=compact and no history.ms, so compaction may remove "
            "changes before they are consumed; set history.ms with quorumctl topic alter"
        )


def check_group(group: Topic, topic: Topic) -> None:
    if not is_compacted(group):
        fault = "it needs cleanup.policy=compact"
    elif group.config.get("key.partitioner", "none") != "none":
        fault = "its key.partitioner allows a key in only one partition"
    elif group.partitions < topic.partitions:
        alter = f"topic alter --partitions={topic.partitions} --force -- {group.name}"
        raise invalid(
            f"the group {group.name} has {group.partitions} partitions, but {topic.name} has "
            f"{topic.partitions}{suggest(alter, group.name)}"
        )
    else:
        return
    raise invalid(
        f"the topic {group.name} cannot be a consumer group, because {fault}"
        + suggest_creation("GROUP", topic, lead_in="choose another name, and ")
    )


def suggest_creation(group: str, topic: Topic, lead_in: str = "") -> str:
    create = f"topic create --partitions={topic.partitions} {_GROUP_SETTINGS} -- {group}"
    return suggest(create, group, lead_in=lead_in)
