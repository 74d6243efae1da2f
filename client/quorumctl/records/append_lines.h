// LineParser: turns the lines of standard input into records. It reads and prints nothing.
//
// A carriage return before the line feed, and a byte order mark, belong to the file and not to the
// record. But plain lines may be any bytes. So they lose these only if the first line has them too.
//
// Thread: one at a time.

#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/key_hash.h"
#include "base/text/line_reader.h"
#include "client/partition_name.h"
#include "client/quorumctl/records/append_json.h"
#include "quorum/v1/record.pb.h"

namespace quorum::client::quorumctl {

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

// The options of `append` that decide which records it sends, and where.
struct Append {
  PartitionName partition;
  // True: each record chooses its partition, and `partition` names only the topic.
  bool to_topic = false;
  // With `to_topic`. True: the member "partition" of a line chooses, and not its key.
  bool keep_partitions = false;
  uint32_t partition_count = 0;
  // The key and the headers of each record.
  std::optional<std::string> key;
  std::vector<std::pair<std::string, std::string>> headers;
  LineFormat lines;
  // The largest number of input lines in one batch.
  uint32_t batch = 1;
  // The condition is about `key` alone.
  bool same_keys = false;
  KeyPartitioner partitioner = KeyPartitioner::kNone;
};

// A record with the key and the headers that the command line gives to all its records.
v1::Record RecordFor(const Append& command);

uint32_t PartitionFor(const Append& command, const v1::Record& record);

// How to split the input into lines of this format.
text::LineReader::Options ReaderOptionsFor(const LineFormat& format);

class LineParser {
 public:
  // The command must outlive the parser.
  explicit LineParser(const Append& command) : command_(command) {}

  // Takes the lines in their order. Returns no record for a line that is skipped. The message of an
  // error is the fault of the line, and begins with its number.
  absl::StatusOr<std::optional<v1::Record>> Parse(const text::Line& line);
  // The destination of the last record.
  uint32_t partition() const { return partition_; }

  // The warnings since the last call. Each kind is given once, with the first line that has it.
  std::vector<std::string> TakeWarnings() { return std::exchange(warnings_, {}); }

 private:
  enum class Warning { kReturn, kMark, kInnerReturn, kBase64, kPartition, kHash, kSameKey, kCount };
  // The most partitions that a topic can have. This index stands for lines without a partition.
  static constexpr size_t kSourcesMax = 10'000;

  absl::string_view ContentOf(const text::Line& line);
  absl::StatusOr<std::optional<v1::Record>> ParseText(const text::Line& line);
  absl::StatusOr<std::optional<v1::Record>> ParseJson(const text::Line& line);
  absl::Status ChoosePartition(const JsonRecord& read, const text::Line& line);
  void Warn(Warning kind, const text::Line& line, absl::string_view message);

  const Append& command_;
  uint32_t partition_ = 0;
  std::optional<uint64_t> first_source_;
  bool drops_returns_ = true;
  bool drops_marks_ = true;
  // The partitions that the records so far were read from.
  std::bitset<kSourcesMax + 1> sources_;
  std::bitset<static_cast<size_t>(Warning::kCount)> warned_;
  std::vector<std::string> warnings_;
};

}  // namespace quorum::client::quorumctl
