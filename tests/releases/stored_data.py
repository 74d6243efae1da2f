"""Lets a release store each kind of data that it knows, and notes what the data must yield.

data_test.py reads the notes. A note has these members:
  answers    commands, with the JSON that they print while the cluster runs
  dumps      commands, with the lines that they print for the directories of stopped nodes
  snapshots  partitions, with the text of their uploaded snapshot
  repeats    stamps of appends that are in the log, with their offsets
  fenced     stamps of producers that have a successor
  deleted    names of deleted topics, with their ids
  grant      the last grant of Lead in the topic `shards`; only from format level 2 on
  epochs     restored topics, with the epoch that their leaders exceed; only from format level 3 on
  gets       commands, with the value that they print; only from format level 4 on
  inherited  partitions that were added after a restore, with the epoch that their leaders exceed
  digests    a restore that the cluster must take for done, and one of another backup
  keys       the notes of key_data.py, by topic; only from format level 5 on
  history    commands, with the past writes that they print; only from format level 6 on
  protected  topics that cannot be deleted; only from format level 7 on
  groups     consumers, with the records after their stored positions; only from 0.9.0 on
  level      the format level; only from level 8 on
  time       of the recording, in seconds since 1970
"""

import dataclasses
import json
import lzma
import re
import shutil
import time
from typing import Any

from key_data import KEYS, STAMPED, KeyRecorder
from local_cluster import WAIT_SECONDS, wait_until
from mixed_cluster import NODES, MixedCluster, Programs, directory_id, json_lines
from release import Release
from stamped import Stamp, connect
from stored_frames import COMPRESSED, await_forms

DIRECTORIES = [f"node{node}" for node in NODES]
ODD_RECORDS = [
    {"key": "AP8K", "value": "q80=", "headers": [{"name": "source", "value": "AAE="}]},
    {"key": "", "value": "", "timestampMs": "1000"},
]
REWRITE = "rewrite users --partitions=4 --compact"
CONSUME = "quorumctl consume signups --group=mailer --until-end -o raw -- cat"
EPOCH_BEFORE_RESTORE = 1_000_000
# A series merges its files below 64 KiB. With values of this size, it also links some.
PADDING = "x" * 24_000


def numbers(first: int, count: int, form: str = "{}") -> str:
    return "".join(form.format(number) + "\n" for number in range(first, first + count))


def records_command(partition: str) -> str:
    return f"quorumctl tail {partition} --until-end -o json"


class Recorder:
    def __init__(self, release: Release, programs: Programs) -> None:
        self._release, self._programs = release, programs
        self._cluster = MixedCluster(programs.folder)
        self._logs = ["orders:0", "orders:1", "again:0", "squeezed:0"]
        self._tables: list[str] = []
        self._note: dict[str, Any] = {"snapshots": {}, "repeats": [], "fenced": [], "deleted": {}}

    def record(self) -> None:
        with self._cluster:
            self._cluster.found(self._programs)
            self._note["level"] = json.loads(self._ctl("cluster describe -o json"))["formatLevel"]
            self._keep_merged_series()
            self._store_logs()
            self._store_short_logs()
            self._store_lead()
            self._store_growth()
            self._keep_rewritten()
            self._store_level_four()
            keys = self._store_keys()
            self._store_history()
            self._store_protection()
            self._store_group()
            self._keep_series()
            self._keep_backup(keys)
            self._note_answers(keys)
            self._cluster.stop()
            self._keep("stopped", DIRECTORIES)
            self._keep_rescued()

            # The records of this second life are only in the write-ahead log.
            self._cluster.start(self._programs)
            self._append("orders:0", numbers(100, 4), "--batch=2")
            self._store_producers("orders", 1, "second")
            self._delete("late")
            self._replace_owner()
            self._grow(4)
            keys.change("second")
            self._store_compressed("second")
            self._move_position("second")
            self._note_answers(keys)
            self._cluster.kill()
            self._keep("killed", DIRECTORIES)
            self._keep_recovery(keys)

    def _ctl(self, words: str, lines: str = "") -> str:
        return self._programs.output(f"quorumctl {words}", lines)

    def _append(self, partition: str, lines: str, flags: str = "") -> None:
        self._ctl(f"append {partition} {flags}", lines)

    def _lines(self, command: str) -> list[Any]:
        """The JSON of a command, without the reset that precedes the records of a restore."""
        return [line for line in json_lines(self._programs.output(command)) if "reset" not in line]

    def _offset(self, partition: str, which: str) -> int:
        return int(json.loads(self._ctl(f"offsets {partition} -o json"))[f"{which}Offset"])

    def _delete(self, topic: str) -> None:
        created = json.loads(self._ctl(f"topic create {topic} -o json"))
        self._append(f"{topic}:0", "deleted\n")
        self._ctl(f"topic delete {topic}")
        self._note["deleted"][topic] = created["topicId"]

    def _store_producers(self, topic: str, partition: int, name: str) -> None:
        log = connect()
        predecessor = Stamp.first(log, topic, partition, name)
        predecessor.append(log, b"predecessor")
        self._note["fenced"].append(dataclasses.asdict(predecessor.next()))
        for stamp in (Stamp.first(log, topic, partition, name), Stamp.first(log, topic, partition)):
            offset = stamp.append(log, b"once").base_offset
            self._note["repeats"].append({"stamp": dataclasses.asdict(stamp), "offset": offset})

    def _store_logs(self) -> None:
        self._ctl("topic create orders --partitions=2 --replicas=3")
        self._append("orders:0", numbers(0, 6), "--batch=3")
        self._ctl("append orders:0 --key=k1 v1")
        self._ctl("append orders:0 --key=k1 --tombstone")
        self._append("orders:0", "\n")
        # A second epoch.
        leader = json.loads(self._ctl("offsets orders:0 -o json"))["leaderId"]
        self._programs.insist(f"quorumctl elect orders:0 --to={leader % len(NODES) + 1}")
        self._store_producers("orders", 0, "first")
        self._store_odd_records()
        self._ctl("topic create squeezed --replicas=3")
        self._store_compressed("first")
        self._delete("gone")
        self._delete("again")
        del self._note["deleted"]["again"]
        self._ctl("topic create again")
        self._ctl("append again:0 second-history")

    def _store_odd_records(self) -> None:
        from google.protobuf import json_format
        from quorum.v1 import log_pb2

        request = {"topic": "orders", "partition": 1, "records": ODD_RECORDS}
        connect().Append(json_format.ParseDict(request, log_pb2.AppendRequest()), WAIT_SECONDS)

    def _store_compressed(self, mark: str) -> None:
        value = f"compressed-{mark} " * 300
        self._append("squeezed:0", value + "\n")
        for directory in DIRECTORIES:
            forms = await_forms(self._programs.folder / directory, value.encode())
            assert forms == [COMPRESSED], f"{directory} has the batch as {forms}"

    def _fold(self, partition: str, key: str = "filler") -> None:
        end = self._offset(partition, "latest")

        def folded() -> bool:
            self._ctl(f"append {partition} --key={key} " + "x" * 5000)
            return self._offset(partition, "earliest") > end

        wait_until("a fold", folded, pause=0.3)
        self._ctl(f"append {partition} --key={key} --tombstone")

    def _store_short_logs(self) -> None:
        """Stores a trimmed log, a fold, an uploaded snapshot, and a log whose voters have moved."""
        create = "quorumctl topic create {} --config=cleanup.policy={} --config=segment.bytes=4096"
        self._programs.insist(create.format("trimmed", "delete") + " --config=retention.ms=-1")
        self._append("trimmed:0", numbers(0, 12), "--batch=2")
        self._ctl("topic trim trimmed:0 --before=9")

        self._programs.output(create.format("owners", "compact"))
        self._ctl("append owners:0 --key=deleted v1")
        self._ctl("append owners:0 --key=deleted --tombstone")
        self._append("owners:0", numbers(0, 4, "shard-{0}:node-{0}"), "--key-separator=:")
        self._fold("owners:0")
        self._ctl("append owners:0 --key=shard-1 after-the-fold")

        self._programs.output(create.format("sums", "snapshot"))
        self._append("sums:0", numbers(1, 4))
        (self._programs.folder / "state").write_text("sum 10\n")
        end = self._offset("sums:0", "latest")
        self._ctl(f"snapshot upload sums:0 --from=state --before={end} --producer=adder")
        wait_until("the snapshot counts", lambda: self._offset("sums:0", "earliest") == end)
        self._append("sums:0", numbers(5, 2))
        self._note["snapshots"]["sums:0"] = "sum 10\n"

        self._ctl("topic create moved --replicas=1")
        for nodes in ("2", "2,3", "1,3"):
            self._ctl(f"append moved:0 before-{nodes}")
            self._programs.insist(f"quorumctl quorum alter moved --replicas={nodes} --wait")
        self._logs += ["trimmed:0", "moved:0", f"sums:0 --from={end}"]
        self._tables.append("owners:0")

    def _store_lead(self) -> None:
        """Stores the settings of format level 2, and grants below and above a fold."""
        settings = ["cleanup.policy=compact", "segment.bytes=4096", "max.compaction.lag.ms=1000",
                    "lead.timeout.ms=20000", "lead.grace.ms=100", "lead.standbys=1"]
        self._ctl("topic create shards " + " ".join(f"--config={each}" for each in settings))
        self._replace_owner()
        self._replace_owner()
        self._fold("shards:0")
        self._tables.append("shards:0")

    def _replace_owner(self) -> None:
        """A new owner appends once. Its predecessor is fenced from then on."""
        repeats = self._note["repeats"]
        for repeat in [each for each in repeats if each["stamp"]["topic"] == "shards"]:
            repeats.remove(repeat)
            self._note["fenced"].append(dataclasses.asdict(Stamp(**repeat["stamp"]).next()))
        grant = self._note["grant"] = self._programs.take_grant("shards")
        stamp = Stamp("shards", 0, grant["producer_id"], grant["producer_epoch"])
        offset = stamp.append(connect(), b"once", b"owner").base_offset
        repeats.append({"stamp": dataclasses.asdict(stamp), "offset": offset})

    def _store_growth(self) -> None:
        """Stores a topic that has gained replicas and partitions."""
        self._ctl("topic create grown --replicas=2")
        self._append("grown:0", "before-growth\n")
        self._logs.append("grown:0")
        self._programs.insist("quorumctl topic alter grown --replicas=3")
        self._programs.insist("quorumctl quorum alter grown --replicas=1,2,3 --wait")
        self._grow(3)

    def _grow(self, partitions: int) -> None:
        self._programs.insist(f"quorumctl topic alter grown --partitions={partitions}")
        last = f"grown:{partitions - 1}"
        self._append(last, f"one-of-{partitions}\n")
        self._logs.append(last)

    def _keep_rewritten(self) -> None:
        """Keeps a rewritten backup, and stores its restored topic, which starts in a high epoch."""
        self._ctl("topic create users --partitions=2 --replicas=3")
        for role in ("guest", "admin"):
            self._append("users", numbers(0, 8, "user-{}=" + role), "--key-separator==")
        self._ctl("backup users --to=original")
        self._ctl(f"{REWRITE} --from=original --to=rewritten")
        self._ctl(f"restore users --from=rewritten --replace --after-epoch={EPOCH_BEFORE_RESTORE}")
        self._note["epochs"] = {"users": EPOCH_BEFORE_RESTORE}
        partitions = [f"users:{partition}" for partition in range(4)]
        self._logs += partitions
        commands = [records_command(partition) for partition in partitions]
        answers = {command: self._lines(f"{command} --linearizable") for command in commands}
        self._release.pack("rewritten", self._programs.folder, ["original", "rewritten"])
        self._release.write("rewritten", {"rewrite": REWRITE, "answers": answers, "snapshots": {}})

    def _store_level_four(self) -> None:
        """Stores a partition that inherits the epoch of a restore, and the digest of a backup."""
        self._programs.insist("quorumctl topic alter users --partitions=5 --force")
        self._append("users:4", "added\n", "--key=late")
        self._logs.append("users:4")
        self._note["inherited"] = {"users:4": EPOCH_BEFORE_RESTORE}
        self._note["digests"] = {"same": "restore users --from=original --as=digested",
                                 "other": "restore users --from=rewritten --as=digested"}
        self._ctl(self._note["digests"]["same"])
        # One key is in the snapshot, and the other one in the log after it.
        gets = [f"quorumctl get owners:0 shard-{number} -o raw" for number in (0, 1)]
        self._note["gets"] = {command: self._programs.output(command) for command in gets}

    def _store_keys(self) -> KeyRecorder:
        """One partition gets a snapshot, which follows the first resume token and stamps."""
        keys = KeyRecorder(self._programs)
        filler = json.loads(self._ctl(f"put {KEYS} {STAMPED} x -o json"))
        self._fold(f"{KEYS}:{filler['partition']}", STAMPED)
        keys.change("compacted")
        return keys

    def _store_history(self) -> None:
        """Stores the settings of format level 6, and writes that only a history keeps."""
        self._ctl("topic create past --keys --replicas=3 --config=history.ms=7d "
                  "--config=history.bytes=1MiB --config=segment.bytes=4096")
        for value in ("first", "x" * 5000, "y" * 5000, "last"):
            self._ctl(f"put past changed {value}")
        self._ctl("put past deleted value")
        self._ctl("delete past deleted")
        self._tables.append("past:0")
        commands = [f"quorumctl history past {key} -o json" for key in ("changed", "deleted")]
        self._note["history"] = {command: self._lines(command) for command in commands}

    def _store_protection(self) -> None:
        """One topic is created with the setting, and one gets it later."""
        self._ctl("topic create guarded --config=deletion.protection=true")
        self._append("guarded:0", "kept\n")
        self._logs.append("guarded:0")
        self._programs.insist("quorumctl topic alter past --config=deletion.protection=true")
        self._note["protected"] = ["guarded", "past"]

    def _store_group(self) -> None:
        self._ctl("topic create signups --replicas=3")
        self._ctl("topic create mailer --replicas=3 --config=cleanup.policy=compact")
        self._tables.append("mailer:0")
        self._move_position("first")

    def _move_position(self, mark: str) -> None:
        """The group stores its position at the end of its input, which then gets a record."""
        self._append("signups:0", f"handled-{mark}\n")
        self._programs.insist(CONSUME)
        self._append("signups:0", f"unread-{mark}\n")
        self._note["groups"] = {CONSUME: f"unread-{mark}\n"}

    def _keep_merged_series(self) -> None:
        """Keeps the end of a pruned series, whose files are partly merged and partly linked."""
        self._ctl("topic create frequent --config=cleanup.policy=delete --config=retention.ms=-1")
        series, values = self._programs.folder / "merged", {}
        for number in range(11):
            self._append("frequent:0", f"{number}{PADDING}\n")
            if number == 9:
                self._ctl("topic trim frequent:0 --before=3")
            self._ctl("backup --all --into=merged --keep=3")
            printed = self._ctl("tail frequent:0 --until-end --linearizable -o raw")
            values[max(series.iterdir()).name] = printed.replace(PADDING, "...")
        self._release.pack("merged", self._programs.folder, ["merged"])
        self._release.write("merged", {"backups": dict(sorted(values.items())[-3:])})

    def _keep_rescued(self) -> None:
        """Keeps the backups that `quorumd dump backup` makes of the stopped node 1."""
        topics = ["orders", "owners"]
        for topic in topics:
            self._programs.output(
                f"quorumd dump backup --data-dir=node1 --topic={topic} --to=rescued-{topic}")
        self._release.pack("rescued", self._programs.folder, [f"rescued-{one}" for one in topics])
        answers = {command: lines for command, lines in self._note["answers"].items()
                   if any(f" {topic}:" in command for topic in topics)}
        self._release.write("rescued", {"topics": topics, "answers": answers, "snapshots": {},
                                        "gets": self._note["gets"]})

    def _keep_series(self) -> None:
        """Keeps three backups, each of which has the one before it as its base."""
        backups = {}
        for number in range(3):
            self._append("orders:0", numbers(50 + 2 * number, 2))
            self._ctl("backup --all --into=series")
            name = max(path.name for path in (self._programs.folder / "series").iterdir())
            backups[name] = self._ctl("tail orders:0 --until-end --linearizable -o raw")
        self._release.pack("series", self._programs.folder, ["series"])
        self._release.write("series", {"backups": backups})

    def _note_answers(self, keys: KeyRecorder) -> None:
        # A follower may lag, and these answers must hold every acknowledged record.
        time.sleep(2)
        commands = [records_command(log) for log in self._logs]
        commands += [f"quorumctl table {table} -o json" for table in self._tables]
        self._note["answers"] = {
            command: self._lines(command)
            for command in [*commands, "quorumctl topic list -o json"]
        }
        self._note["keys"] = keys.note()

    def _keep(self, part: str, directories: list[str]) -> None:
        self._release.pack(part, self._programs.folder, directories)
        topics = self._note["answers"]["quorumctl topic list -o json"][0]["topics"]
        ids = {topic["name"]: topic["topicId"] for topic in topics}
        dumps = {}
        for directory in directories:
            logs = ["orders", "shards", "squeezed", *([] if directory == "node2" else ["moved"])]
            commands = [f"quorumd dump log --records --partition={ids[log]}:0" for log in logs]
            for words in [*commands, "quorumd dump quorum-state", "quorumd verify"]:
                command = f"{words} --data-dir={directory}"
                dumps[command] = self._programs.output(command).splitlines()
        self._release.write(part, dict(self._note, dumps=dumps, time=int(time.time())))

    def _keep_backup(self, keys: KeyRecorder) -> None:
        self._note_answers(keys)
        answers = dict(self._note["answers"])
        names = [each["name"] for each in answers.pop("quorumctl topic list -o json")[0]["topics"]]
        self._ctl(f"backup {' '.join(names)} --to=backup")
        self._release.pack("backup", self._programs.folder, ["backup"])
        note = {"topics": names, "answers": answers, "snapshots": self._note["snapshots"]}
        note |= {name: self._note[name] for name in ("keys", "protected")}
        self._release.write("backup", note)
        stream = self._programs.pipe(f"quorumctl backup {' '.join(names)} --to=-")
        (self._release.folder / "stream.tar.xz").write_bytes(lzma.compress(stream))

    def _keep_recovery(self, keys: KeyRecorder) -> None:
        """Keeps the files of a recovery from the killed node 1, and the directory afterwards."""
        folder = self._programs.folder
        inspection = self._programs.output("quorumd recover inspect --data-dir=node1")
        (folder / "node1.inspection").write_text(inspection)
        lost = " ".join(f"--lost={directory_id(node)}" for node in NODES[1:])
        table = self._ctl(f"recover plan node1.inspection {lost} --to=recovery.plan")
        accept = re.findall(r"--accept-loss=\d+", table)[0]
        for name in ("node1.inspection", "recovery.plan"):
            shutil.copy(folder / name, self._release.folder)
        self._release.write("recovery", {"lost": lost, "accept": accept})

        self._programs.output(f"quorumd recover apply recovery.plan --data-dir=node1 {accept}")
        self._cluster.spawn(self._programs, 1)
        self._ctl("append orders:0 recovered --timeout=30s")
        self._note_answers(keys)
        self._cluster.stop([1])
        # A later release may shut out the producers from before a recovery.
        self._note["repeats"] = []
        for note in self._note["keys"].values():
            del note["commits"]
        self._keep("recovered", ["node1"])
