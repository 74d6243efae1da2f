// The command line of quorumctl as values, one type per verb. The values are checked as far as that
// is possible without a cluster.
//
// Thread: plain values.

#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <ostream>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "client/partition_name.h"
#include "client/quorumctl/cli/completion.h"
#include "client/quorumctl/cli/diagnosis_commands.h"
#include "client/quorumctl/cli/exit_code.h"
#include "client/quorumctl/cli/lead_commands.h"
#include "client/quorumctl/cli/security_commands.h"
#include "client/tail_spec.h"
#include "service/base/ids.h"
#include "service/base/time.h"

namespace quorum::client::quorumctl {

// A topic, or one partition of it.
struct Target {
  std::string topic;
  std::optional<uint32_t> partition;

  std::string ToString() const;
};

struct TopicCreate {
  std::string name;
  std::optional<uint32_t> partitions;
  std::optional<uint32_t> replicas;
  std::map<std::string, std::string> config = {};
};

struct TopicApply {
  // "-" is standard input.
  std::string file;
  bool dry_run = false;
  // For a topic that is created, if the file names no number. A topic that exists may have any.
  std::optional<uint32_t> default_replicas = std::nullopt;
};

struct TopicDelete {
  std::string name;
  std::optional<uint64_t> topic_id;
};

struct TopicList {
  bool internal = false;
};

struct TopicDescribe {
  std::string name;
};

// The format of the lines of standard input.
struct LineFormat {
  // True: each line is a record as `tail -o json` prints it.
  bool json = false;
  // The separator between key and value; empty: the whole line is the value.
  std::string key_separator;
  // A value that stands for a tombstone. It may be the empty one.
  std::optional<std::string> null_marker = {};
  // True: only the line feed is removed from a line, and no encoding is refused.
  bool keep_bytes = false;
};

struct Append {
  PartitionName partition;
  // True: the key of each record chooses its partition, and `partition` names only the topic.
  bool by_key = false;
  // True: a topic that does not exist is created, with as many partitions as `partition` needs.
  bool create = false;
  std::optional<std::string> key;
  // Empty: read records from standard input, one per line.
  std::vector<std::string> values;
  // A file whose bytes are the value of one record; "-" is standard input.
  std::optional<std::string> value_file;
  // True: one record with the key and without a value.
  bool tombstone = false;
  // Names and values of the headers that each record gets.
  std::vector<std::pair<std::string, std::string>> headers;
  LineFormat lines;
  // The largest number of input lines in one batch.
  uint32_t batch = 1;
  // True: print the offsets of each batch from standard input, not only those of all records.
  bool verbose = false;
  // True: JSON too has one object for all records from standard input, unless `verbose` is set.
  bool summary = false;
  // The producer's name; empty: no name.
  std::string producer;
  // Append only if no record lies at or above this offset.
  std::optional<Offset> expected_offset;

  bool reads_lines() const { return values.empty() && !tombstone && !value_file.has_value(); }
};

struct Tail {
  Target target;
  TailStart from = TailFromEarliest{};
  // Begin with the last so many records of each partition, instead of at `from`.
  std::optional<int64_t> last;
  // End before the first append at or after this time, in milliseconds since 1970 UTC.
  std::optional<int64_t> until_ms;
  // Counts the records of all partitions together.
  std::optional<int64_t> max_records;
  bool until_end = false;
  bool print_epoch = false;
  bool print_headers = false;
  // For raw output: the separator between key and value; empty: print values only.
  std::string key_separator;
  // End if no record has come for this long; empty: wait without a limit.
  std::optional<Duration> silence_max;
  bool linearizable = false;
  std::optional<Offset> min_offset;
  std::optional<uint64_t> topic_id;
  std::optional<Epoch> last_epoch;
  bool stale_ok = false;
};

struct Offsets {
  Target target;
  // Also show the first offset at or after this time, in milliseconds since 1970 UTC.
  std::optional<int64_t> since_ms = {};
};

struct QuorumDescribe {
  Target target;
  bool stale_ok = false;
};

struct QuorumAlter {
  Target target;
  // The preferred leader first. Empty: end the moves, and keep the present voters.
  std::vector<NodeId> replicas;
  bool wait = false;
  bool dry_run = false;
};

// `quorum add-voter` or `quorum remove-voter`.
struct ChangeVoter {
  Target target;
  NodeId node;
  bool add = true;
  bool wait = true;
};

struct NodeDrain {
  NodeId node;
  bool wait = false;
  bool reduce = false;
  bool cancel = false;
};

struct NodeRemove {
  NodeId node;
  bool lost = false;
};

struct NodePrepareStop {
  NodeId node;
  // HOST:PORT of the node's HTTP pages.
  std::string http;
};

struct ClusterDescribe {};

struct ClusterResize {
  // The highest node id that stays.
  int32_t size = 0;
  bool wait = false;
  bool if_running = false;
};

struct Elect {
  PartitionName partition;
  // Empty: the first replica of the assignment.
  std::optional<NodeId> node;
};

// Gives the leadership of each partition to the first replica of its assignment.
struct ElectAll {
  // Empty: the partitions of all topics.
  std::string topic;
};

struct Status {
  // Empty: all topics, including those of the system.
  std::optional<std::string> topic;
  // Repeat with this pause between two outputs; empty: only once.
  std::optional<Duration> watch;
};

struct TopicAlter {
  std::string name;
  // An empty value stands for the default.
  std::map<std::string, std::string> config;
};

struct TopicTrim {
  PartitionName partition;
  Offset before;
  std::optional<uint64_t> topic_id;
};

struct ClusterUpgrade {
  // Lost nodes, which need not support the new level.
  std::vector<NodeId> without;
};

struct ReplicaRefill {
  PartitionName partition;
  NodeId node;
};

struct ReadRange {
  // The options that `read` shares with `tail`. The target is a partition. The start is an offset,
  // or the earliest one.
  Tail tail;
  // The exclusive end; empty: the high watermark.
  std::optional<Offset> before;
};

struct ShowTable {
  PartitionName partition;
  // Empty: all keys.
  std::optional<std::string> key;
  bool watch = false;
  bool stale_ok = false;
};

struct SnapshotUpload {
  PartitionName partition;
  std::string file;
  Offset end;
  // The name to take over. Empty: use the id and the epoch of a running producer.
  std::string producer;
  int64_t producer_id = 0;
  int32_t producer_epoch = 0;
  std::optional<uint64_t> topic_id;
};

struct SnapshotDownload {
  PartitionName partition;
  std::string file;
};

struct Backup {
  // Empty: all topics of the cluster.
  std::set<std::string> topics;
  std::string folder;
  // The folder of an earlier backup, whose records need not be read again.
  std::optional<std::string> base = {};
  // Replaces the advice after a failure, if the user has not chosen the folder.
  std::optional<std::string> advice = {};
};

// A backup of all topics, as the next one of a series.
struct BackupInto {
  std::string folder;
  // The number of backups that stay; empty: all.
  std::optional<uint32_t> keep;
};

struct Verify {
  std::string folder;
};

struct Restore {
  // Empty: all topics of the backup.
  std::set<std::string> topics;
  std::string folder;
  // The name and the replicas of the new topic; empty: as in the backup.
  std::optional<std::string> name;
  std::optional<uint32_t> replicas;
  // True: replace a topic of that name, unless this backup has made it.
  bool replace = false;
  // Replace the topic if it has this id, even if this backup has made it.
  std::optional<uint64_t> replace_id;
};

struct RecoverPlan {
  // The files that `quorumd recover inspect` has printed.
  std::vector<std::string> inspections;
  std::vector<DirectoryId> lost;
  std::string plan_file;
};

struct Completion {
  // bash or zsh.
  std::string shell;
};

// A question of the script that Completion prints: which words can stand where the user types?
struct Suggest {
  Suggestions suggestions;
};

using Command =
    std::variant<TopicCreate, TopicDelete, TopicList, TopicDescribe, Append, Tail, Offsets,
                 QuorumDescribe, ClusterDescribe, Elect, ElectAll, Status, TopicAlter, TopicTrim,
                 ClusterUpgrade, ReplicaRefill, ReadRange, ShowTable, SnapshotUpload,
                 SnapshotDownload, Backup, Verify, Restore, RecoverPlan, QuorumAlter, ChangeVoter,
                 NodeDrain, NodeRemove, NodePrepareStop, ClusterResize, TopicApply, BackupInto,
                 Completion, Suggest, CertsIssue, CertsCheck, AccessChange, AccessList,
                 AccessWhoami, AccessApply, TokenNew, TokenCreate, ContextVerb, Doctor, Bench,
                 LeadCommand, ShowOwners, Console>;

// The output format.
enum class Format { kTable, kJson, kJsonText, kRaw };

struct CommandLine {
  std::vector<std::string> bootstrap;
  Duration timeout = std::chrono::seconds(30);
  // True if the user gave a time-out.
  bool timeout_given = false;
  Format format = Format::kTable;
  Command command;
  // Both are empty for a verb that needs no cluster.
  CredentialOptions credentials = {};
  bool direct = false;
};

// Reads the words after the program's name. Help and version are written to `out`, mistakes to
// `err`, in red if `red_mistakes` is true. In these cases the result is the exit code.
std::variant<CommandLine, ExitCode> ParseCommandLine(const std::vector<std::string>& words,
                                                     std::ostream& out, std::ostream& err,
                                                     bool red_mistakes = false);

// Reads "30s", "500ms", "1m30s", or a plain number of seconds. Empty if it is not within [1 ms, 24
// h].
std::optional<Duration> ParseTimeout(const std::string& text);

}  // namespace quorum::client::quorumctl
