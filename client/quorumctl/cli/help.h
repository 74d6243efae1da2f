// The texts of `quorumctl --help` and of each verb's help. Each tells what the verb does, then
// shows examples.

#pragma once

namespace quorum::client::quorumctl {

inline constexpr char kHelp[] =
    R"(Manages topics, appends and reads records, and inspects a Quorum cluster.

Examples:
  quorumctl topic create orders --partitions=3 --replicas=3
  quorumctl append orders:0 --key=k1 v1
  seq 1000 | quorumctl append orders:0 --batch=100
  quorumctl tail orders:0 --from=earliest --max=10
  quorumctl tail orders:0 --until-end -o raw >values
  quorumctl quorum describe orders:0 -o json | jq .leaderId
  quorumctl status --watch
)";

inline constexpr char kExitCodesHelp[] =
    R"(Data goes to standard output, everything else to standard error.

Exit codes:
  0  done; for append: committed
  1  any other failure, such as output that could not be written
  2  wrong command line
  3  no such topic, partition, replica, node, key or snapshot; nothing was changed
  4  no node could be reached and nothing was sent, or a read got no answer in time
  5  refused: the append or change was not done and never will be
  6  unknown: the append or change may have been done; check that before you repeat it
  7  not authenticated, or a grant is missing; the append or change was not done
     (for an input of several records, 3 to 7 are about the first one that was not committed)
 10  for status: a partition has no leader; for doctor: it has found a problem
 11  for doctor: it has found no problem, but could not make all checks)";

inline constexpr char kTopicHelp[] = R"(Create, change, trim, delete, list and describe topics.

Examples:
  quorumctl topic create orders --partitions=3
  quorumctl topic list
)";

inline constexpr char kTopicCreateHelp[] = R"(Create a topic and place its partitions.

Examples:
  quorumctl topic create orders --partitions=3 --replicas=3
  quorumctl topic create owners --config=cleanup.policy=compact
  quorumctl topic create events --config=cleanup.policy=delete --config=retention.ms=7d

Settings:
  cleanup.policy   none keeps all records (default), delete removes old ones, compact keeps the last
                   value of each key, snapshot lets an application replace them with its state
  retention.ms     with delete: records may go when they are this old; default -1, no limit
  retention.bytes  with delete: records may go if so many newer bytes stay; default -1, no limit
  segment.bytes    the log is shortened in steps of about this size; default 67108864
  max.compaction.lag.ms
                   with compact: a deleted or overwritten value leaves the disks within this time;
                   default -1, no deadline
  lead.timeout.ms  a silent member of a group loses its partitions after this time; default 10000
  lead.grace.ms    a member whose connection has closed has this time to return; default 300
  lead.standbys    1 keeps a warm successor for each partition; default 0

A setting that ends in .ms takes a duration, such as 90s, 12h, 7d or 1w2d. One that ends in .bytes
takes a size, such as 500MB or 64MiB. A number without a unit is milliseconds or bytes.
)";

inline constexpr char kTopicApplyHelp[] = R"(Create the topics of a file, and set their settings.

Examples:
  quorumctl topic apply topics.json --dry-run
  echo '{"topics":[{"name":"orders"}]}' | quorumctl topic apply -

A file:
  {"topics": [
    {"name": "orders", "partitions": 3, "replicas": 3},
    {"name": "events", "config": {"cleanup.policy": "delete", "retention.ms": "7d"}}
  ]}

Topics and settings that the file does not name stay as they are. The whole file is checked before
the first change. The exit code is 5 if a topic has other partitions or replicas, or would change to
or from cleanup.policy=compact. Until --timeout, the command waits for a controller and for as many
nodes as "replicas" names. Repeating the command is harmless.
)";

inline constexpr char kTopicDeleteHelp[] = R"(Delete a topic and all its records.

Examples:
  quorumctl topic delete orders
  quorumctl topic delete orders --id=17
)";

inline constexpr char kTopicListHelp[] = R"(List the topics.

Examples:
  quorumctl topic list
  quorumctl topic list -o raw
  quorumctl topic list --internal -o json | jq -r '.topics[].name'
)";

inline constexpr char kTopicDescribeHelp[] =
    R"(Describe a topic: settings, partitions, leaders and replicas.

Examples:
  quorumctl topic describe orders
)";

inline constexpr char kAppendHelp[] = R"(Append records to a partition, and wait for the commit.

Examples:
  quorumctl append orders:0 v1 v2 v3
  quorumctl append orders:0 --key=k1 v1
  quorumctl append orders:0 --key=k1 --tombstone
  quorumctl append orders:0 --key=k1 --value-file=order.pdf
  seq 1000 | quorumctl append orders:0 --batch=100
  quorumctl append orders:0 --expected-offset=17 v1
  quorumctl append orders:0 --producer=controller v1
  quorumctl append orders:0 --header=source=import v1
  echo k1:v1 | quorumctl append orders --key-separator=:
  echo k1:NULL | quorumctl append orders:0 --key-separator=: --null-marker=NULL
  echo '{"keyText":"k1","valueText":"v1"}' | quorumctl append orders:0 --input=json
  quorumctl tail orders:0 --until-end -o json | quorumctl append copy:0 --input=json

Records on the command line are one batch, which is committed as a whole or not at all. Without
them, each line of standard input is a record. A batch ends after --batch lines, when the input
pauses, or before it is too large. It is in the log only once, even if it has to be sent several
times. It is retried until --timeout.

The input ends at the first line that is no record or is not committed, and at Ctrl-C. The message
names that line. The lines before it are in the log. If it was refused, no later line is.

Without a partition, each record needs a key, which chooses the partition as in Kafka (murmur2).
If one partition fails, the others may have later lines. An import that continues at the named
line repeats those, and leaves each key with its right last value.

Lines lose the carriage return and the byte order mark of Windows, and UTF-16 is refused, unless
--keep-bytes is given. With --key-separator or --input=json, blank lines are skipped. A line may
have 16 MiB, or 50 MiB of JSON.

With --input=json, each line is an object as tail prints it: key and value in base64, or keyText
and valueText as text; headers, each with a name and a value or valueText; and timestampMs. A record
without a value is a tombstone. With --producer, earlier producers of the same name can no longer
append to the partitions that get records.

The command prints the offsets of the records: for standard input in one line per partition, or
with --verbose in one line per batch. With -o json it prints one object per batch, or with --summary
one per partition and outcome. The last line on standard error counts the records: N committed,
N refused, N unknown.
)";

inline constexpr char kTailHelp[] = R"(Read committed records, and wait for more.

Examples:
  quorumctl tail orders:0
  quorumctl tail orders:0 --from=latest
  quorumctl tail orders:0 --from=17 --max=1
  quorumctl tail orders:0 --until-end -o json
  quorumctl tail orders:0 --until-end -o raw
  quorumctl tail orders:0 --follow --print-epoch
  quorumctl tail orders:0 --from=latest --max=1 --timeout=10s
  quorumctl tail orders:0 --since=10m
  quorumctl tail orders:0 --since=2h --until=1h
  quorumctl tail orders:0 --last=10 -o json-text
  quorumctl tail orders --last=1 --until-end
  quorumctl tail orders:0 --until-end --linearizable

The command goes on if a node is lost. Without --max, --until and --until-end it waits for new
records until Ctrl-C; --follow means the same. With --timeout it ends, with exit code 4, if no
record has come for that time.

A topic stands for all its partitions. Each is printed in order, and each line names its partition,
except with -o raw. --from and --last apply to each partition, --max and --timeout to all together.
The command fails if one partition fails.

--since and --until go by the time of the append, not by a timestamp that the writer has set. In a
snapshot, --until has only those timestamps, and --since shows the whole snapshot. Records of the
time of --until itself are left out. A future time ends the command when this machine's clock
reaches it. --last and --until need leaders.

-o raw writes only the bytes of each value and a line feed. Use -o json for values that may contain
line feeds, and to tell a tombstone from an empty value. There, keys and values are base64.
-o json-text prints them as keyText and valueText if they are UTF-8, and otherwise as -o json does.

If records are gone, the command says so on standard error, and goes on with the snapshot or the
first record that is left. With -o json it also prints a line with the member "reset", except at the
beginning of --from=earliest. If the topic is restored meanwhile, the command fails.
)";

inline constexpr char kOffsetsHelp[] = R"(Show where logs begin and end.

Examples:
  quorumctl offsets orders:0
  quorumctl offsets orders
  quorumctl offsets orders --since=7d
  quorumctl offsets orders --since="2026-01-31 12:00"

--since takes an age (10m, 7d, 1w2d), a date with or without a time, or milliseconds since 1970. A
time without a zone is UTC.
)";

inline constexpr char kQuorumHelp[] = R"(Describe or change the voters of partitions.

Examples:
  quorumctl quorum describe orders:0
  quorumctl quorum alter orders:0 --nodes=1,2,4 --wait
)";

inline constexpr char kQuorumAlterHelp[] = R"(Move partitions to other nodes.

Examples:
  quorumctl quorum alter orders:0 --nodes=1,2,4
  quorumctl quorum alter orders --nodes=1,2,3,4,5 --wait
  quorumctl quorum alter orders:0 --cancel

The leader changes one voter at a time, and the partition serves meanwhile. A later change replaces
a move that is not finished. --cancel keeps the voters of this moment, which may be more or fewer
than before the move. --wait has no limit unless --timeout is given. If the time ends first, the
exit code is 6 and the move goes on. A change that leaves fewer voters gets a warning on standard
error, also with --dry-run.
)";

inline constexpr char kAddVoterHelp[] = R"(Add one voter to partitions.

Examples:
  quorumctl quorum add-voter orders:0 --node=4
  quorumctl quorum add-voter orders --node=4 --timeout=1h

The node loads the log first, and votes only when it has caught up. If the time-out ends before
that, the exit code is 6 and the change goes on.
)";

inline constexpr char kRemoveVoterHelp[] = R"(Remove one voter from partitions.

Examples:
  quorumctl quorum remove-voter orders:0 --node=3

A leader hands over before it is removed. The node then deletes its replica. If the time-out ends
before the change is committed, the exit code is 6 and the change goes on.
)";

inline constexpr char kNodeHelp[] = R"(Stop nodes safely, or take them out of the cluster.

Examples:
  quorumctl node drain 4 --wait
  quorumctl node remove 4
)";

inline constexpr char kNodeDrainHelp[] = R"(Move all replicas and leaders away from a node.

Examples:
  quorumctl node drain 4 --wait
  quorumctl node drain 3 --reduce --wait --timeout=1h
  quorumctl node drain 4 --cancel

The node must keep running until it is drained; then it may stop permanently. The command is refused
if the other nodes cannot hold its replicas, unless --reduce allows smaller voter sets. --wait has
no limit unless --timeout is given. If the time ends first, the exit code is 6 and the drain goes
on. Repeating the command is harmless.
)";

inline constexpr char kNodeRemoveHelp[] = R"(Make the cluster forget a node.

Examples:
  quorumctl node remove 4
  quorumctl node remove 2 --lost

The node's data directory can never join the cluster again. A node with replicas must be drained
first. Use --lost only for a node that is down and whose disk is permanently gone.
)";

inline constexpr char kNodePrepareStopHelp[] = R"(Wait until a node may stop.

Examples:
  quorumctl node prepare-stop 2 --http=127.0.0.1:7202 --timeout=10m

The command waits while a partition would lose its majority by this stop. If --timeout ends first,
it names the partitions, and the exit code is 1. It stops nothing: stop the node within 20 seconds.
If it runs for several nodes at once, they take turns, the highest id first.

It does not wait where that cannot help: for partitions with one or two replicas or without a
majority, if all nodes are stopping, or if the node has not joined or does not answer. A node above
3 that waits for a higher node that is down is drained meanwhile.
)";

inline constexpr char kQuorumDescribeHelp[] = R"(Show leader, watermark, voters and observers.

Examples:
  quorumctl quorum describe orders
  quorumctl quorum describe orders:0
  quorumctl quorum describe __metadata:0 --stale-ok
)";

inline constexpr char kClusterHelp[] = R"(Describe, resize or upgrade the cluster.

Examples:
  quorumctl cluster describe
)";

inline constexpr char kClusterDescribeHelp[] = R"(Show the controller and the nodes.

Examples:
  quorumctl cluster describe
)";

inline constexpr char kClusterResizeHelp[] = R"(Keep the replicas on the nodes 1 to SIZE.

Examples:
  quorumctl cluster resize 3 --wait
  quorumctl cluster resize 5 --if-running

The command drains the nodes above SIZE, and ends the drains of the others. It starts, stops and
removes no node, so a drained node can return with its disk. It is refused if a topic has more
replicas than nodes would stay. --wait has no limit unless --timeout is given. If the time ends
first, the exit code is 6 and the drains go on. Repeating the command is harmless.
)";

inline constexpr char kElectHelp[] = R"(Give the leadership of partitions to other replicas.

Examples:
  quorumctl elect orders:0
  quorumctl elect orders:0 --to=2
  quorumctl elect orders
  quorumctl elect --all

Without --to, the first replica of the assignment gets the leadership. Use --all after a rolling
restart to spread the leaders over the nodes again. Nothing happens to a partition that the right
replica leads already. The exit code is 1 if another node leads in the end.
)";

inline constexpr char kStatusHelp[] =
    R"(Show the state of the partitions, those with problems first.

Examples:
  quorumctl status
  quorumctl status orders
  quorumctl status --watch
  quorumctl status --watch=10s -o json

The first line has two numbers: the partitions with fewer live voters than assigned, and those of
them that would lose their majority with one more node. Do not stop a node before the second number
is 0. A partition with one or two replicas always loses its majority when one of its nodes stops, so
it counts only while a replica is missing.

STATE is leaderless, last-majority (the second number), short-of-voters, behind (a voter lacks more
than 1000 records) or well. A question mark means that the leader has not heard from the node in its
epoch. LAG is the largest number of records that a voter lacks.

A voter is live if it would carry the majority now. Its leader must hear it, and it must have none
of these marks: no-room (its disk is nearly full), stalled (it lacks records and gets none), behind
(it has lagged for long), unreachable (another voter cannot connect to it), rolled-back (it has lost
records in a restart).

STATE is moving while the voters change and enough of them are live. A partition that lacks an
assigned voter is short of voters until that voter has caught up. Lines below the table say what
moves, why, and what it waits for.

STATE can also be restoring (the records of a restore have not arrived) or alarm (the log cannot be
shortened; quorum describe says why). A voter that is loading or refilling is not live. START is
the first offset of the log. HIGH WATERMARK is "-" while there is no leader, and until a new leader
has committed its first record; no record is lost.
)";

inline constexpr char kCompletionHelp[] =
    R"(Print a script that lets a shell complete the words of quorumctl.

Examples:
  source <(quorumctl completion bash)
  source <(quorumctl completion zsh)

The script calls quorumctl, which asks the cluster for topics (--bootstrap or QUORUM_BOOTSTRAP).
)";

inline constexpr char kTopicAlterHelp[] = R"(Change settings of a topic.

Examples:
  quorumctl topic alter events --config=retention.bytes=1GiB
  quorumctl topic alter events --config=retention.ms=

An empty value stands for the default. cleanup.policy cannot change to or from compact. quorumctl
topic create --help lists the settings.
)";

inline constexpr char kTopicTrimHelp[] = R"(Delete the oldest records of a partition.

Examples:
  quorumctl topic trim events:0 --before=1000

The topic needs cleanup.policy=delete.
)";

inline constexpr char kClusterUpgradeHelp[] = R"(Raise the format level to the highest one.

Examples:
  quorumctl cluster upgrade
  quorumctl cluster upgrade --without=4,5

Run this when all nodes have the new program. It cannot be undone: older programs no longer start.
)";

inline constexpr char kReplicaHelp[] = R"(Repair replicas.

Examples:
  quorumctl replica refill orders:0 --node=2
)";

inline constexpr char kReplicaRefillHelp[] = R"(Load a quarantined replica again.

Examples:
  quorumctl replica refill orders:0 --node=2

The replica gives up its log and loads that of its leader. The command does not wait for the end;
quorumctl status shows it. Damage on a disk needs no command while a majority holds the log.
)";

inline constexpr char kReadHelp[] = R"(Read a range of committed records, without waiting.

Examples:
  quorumctl read orders:0 --from=17 --before=20
  quorumctl read orders:0 --linearizable -o json
  quorumctl read orders:0 --max=10 -o json-text

The output is that of tail. If records of the range were deleted, the command fails. If a snapshot
stands for them, it prints all records of the snapshot.
)";

inline constexpr char kTableHelp[] = R"(Show the last value of each key of a partition.

Examples:
  quorumctl table owners:0
  quorumctl table owners:0 --key=k1 -o raw
  quorumctl table owners:0 --watch -o json

The rows are sorted by key, and include every append that was acknowledged before the command. With
-o json each row is a line, keys and values are base64, and a deletion has no value. -o json-text
prints UTF-8 as keyText and valueText. Without --watch, the exit code is 3 if --key has no value.
)";

inline constexpr char kSnapshotHelp[] = R"(Upload or download the state of an application.

Examples:
  quorumctl snapshot download jobs:0 --to=state.bin
)";

inline constexpr char kSnapshotUploadHelp[] = R"(Replace old records with a file.

Examples:
  quorumctl snapshot upload jobs:0 --from=state.bin --before=1000 --producer=scheduler

The topic needs cleanup.policy=snapshot. The offset must be committed, and lie between two batches.
After a failure, the same command may be repeated.
)";

inline constexpr char kSnapshotDownloadHelp[] = R"(Write the uploaded snapshot to a file.

Examples:
  quorumctl snapshot download jobs:0 --to=state.bin

The file appears only when it is complete. The exit code is 3 if nothing was uploaded.
)";

inline constexpr char kBackupHelp[] = R"(Copy topics into a folder.

Examples:
  quorumctl backup orders owners --to=backups/monday
  quorumctl backup --all --to=backups/tuesday --base=backups/monday
  quorumctl backup --all --into=nightly --keep=7

Each partition is copied up to one offset, which covers every append that was acknowledged before
the backup began. After an interruption, the same command continues. It never changes a complete
backup. Only you can read the files.

With --base, the records of that backup are not read again, and hard links share its files. The new
folder is a whole backup, so you may delete the base. A partition that no longer fits the base is
copied whole, and standard error says why.

With --into, the backup gets a folder that is named after the time in UTC, and the newest one there
is its base. An interrupted backup is removed. After a success, --keep removes the oldest backups of
this cluster, and nothing else. A cluster without topics gets no backup, and the exit code is 0.
)";

inline constexpr char kVerifyHelp[] = R"(Check the files of a backup.

Examples:
  quorumctl verify backups/monday

The command needs no cluster. The exit code is 1 if the backup is incomplete or damaged. A folder of
backup --into stands for its newest backup.
)";

inline constexpr char kRecoverHelp[] = R"(Continue after the majority of the voters is lost.

Examples:
  quorumctl recover plan node1.inspection --lost=3f2a41bd-9b0e-4c55-a6f5-1d1c8e0f9a01 --to=plan
)";

inline constexpr char kRecoverPlanHelp[] = R"(Compare the survivors, and write a recovery plan.

Examples:
  quorumctl recover plan node1.inspection --lost=3f2a41bd-9b0e-4c55-a6f5-1d1c8e0f9a01 --to=plan

Stop all nodes, and run quorumd recover inspect on each surviving directory. This command needs no
cluster and changes nothing. It shows from where on acknowledged records may be lost. Then run
quorumd recover apply on each surviving directory. The exit code is 5 if there is no plan.
)";

inline constexpr char kRestoreHelp[] = R"(Create topics from a backup.

Examples:
  quorumctl restore --all --from=backups/monday
  quorumctl restore orders --from=backups/monday --as=orders-monday
  quorumctl restore orders --from=backups/monday --replace

The files are checked first. Records keep their offsets, but each topic gets a new id, so readers
and producers of the old topic are refused. After an interruption, the same command continues.
After a success it changes nothing; use --replace-id to return to the same backup once more.
A folder of backup --into stands for its newest backup.
)";

}  // namespace quorum::client::quorumctl
