// `quorumctl import`. It reads and places the keys, and key_batches.h writes them.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "base/key_hash.h"
#include "base/system_clock.h"
#include "base/text/line_reader.h"
#include "client/partitioner.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/keys/key_batches.h"
#include "client/quorumctl/keys/key_command.h"
#include "client/quorumctl/records/append_json.h"
#include "client/quorumctl/records/append_lines.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kImportHelp[] = R"(Put the keys of list -o json, unless they exist.

Examples:
  quorumctl list old web/ -o json | quorumctl import cfg
  quorumctl import cfg --overwrite <keys.json

Input:
  - Each line of standard input has key and value in base64, or keyText and valueText, and may
    have a ttl. The base64 may be wrapped.
  - A TTL starts again, and needs a topic with leases.
  - The node checks each key as it writes it, so the topic may stay in use, and the command may
    be repeated.

Partitions:
  - Given TOPIC:PARTITION, all keys go to that partition.
  - Given a topic, a key goes to the partition of its hash. In a topic of several partitions without
    key.partitioner, the key goes to the partition that its line names instead.
  - The command warns if get would look elsewhere.

Failures and order:
  - The command stops at the first line that fails, and names it. All earlier lines are done.
    Later lines of other partitions may be stored too, because the partitions are written in
    parallel. --overwrite keeps the input's order instead, which is slower unless the lines are
    grouped by partition.
  - Up to 64 keys of a partition share a Txn, or 128 with --overwrite.
  - The exit codes are those of put, but a key that exists is no error.)";

// An input that pauses for so long gets its lines written.
constexpr Duration kImportPause = std::chrono::milliseconds(250);

struct ImportKeys : Command {
  Target target;
  bool overwrite = false;

  void Declare(Options& options) override {
    options.TopicOrPartition(&target, "A topic, or the partition of the keys").Required();
    options.Flag("--overwrite", &overwrite, "Also replace the keys that exist");
  }
  Need Needs() const override { return {v1::ACCESS_ROLE_WRITE, target.topic}; }
  ExitCode Run(Session& session) override;
};

absl::StatusOr<JsonRecord> ParseListedKey(absl::string_view line) {
  absl::StatusOr<JsonRecord> read = ParseJsonRecord(line);
  if (!read.ok()) return read;
  // Of a key's history, the oldest value would win.
  if (read->record.has_timestamp_ms() || read->record.headers_size() > 0) {
    return BadInput("it is a record of a log, which quorumctl append --input=json takes");
  }
  if (!read->record.has_key() || !read->record.has_value())
    return BadInput("it needs a key and a value");
  return read;
}

class KeyImport {
 public:
  KeyImport(const ImportKeys& command, const Topic& topic, const Session& session)
      : command_(command), topic_(topic), session_(session) {}

  ExitCode Run() {
    const absl::Status input =
        session_.UseInput("-", [this](text::ByteSource& source) { return Read(source); });
    batches_.Flush();
    ExitCode code = ExitCode::kDone;
    if (const auto& failure = batches_.failure()) {
      code = batches_.Fail(absl::StrCat(what(), " from line ", failure->number, " on"),
                           command_.target);
    } else if (!input.ok()) {
      session_.Explain(what() + ": invalid input", std::string(input.message()),
                       "correct the input, and run the command again");
      code = absl::IsUnavailable(input) ? ExitCode::kFailed : ExitCode::kRefused;
    }
    const std::string imported = absl::StrCat(batches_.written());
    const std::string existing = absl::StrCat(batches_.skipped());
    session_.Tell(Json{{"imported", imported}, {"existing", existing}},
                  absl::StrCat("imported ", imported, ", kept ", existing, " existing"));
    return code;
  }

 private:
  absl::Status Read(text::ByteSource& source) {
    text::LineReader reader(source, ReaderOptionsFor({/*json=*/true, ""}));
    bool warned = false;
    while (!reader.ended() && !batches_.failure().has_value()) {
      const MonoTime asked = SystemClock().Now();
      const std::optional<text::Line> line = reader.Next(absl::FromChrono(kImportPause));
      // The reader also returns nothing at once, after a piece of a line.
      if (!line.has_value() && SystemClock().Now() - asked >= kImportPause / 2) batches_.Flush();
      if (!line.has_value() || absl::StripAsciiWhitespace(line->text).empty()) continue;
      const absl::StatusOr<JsonRecord> read = ParseListedKey(line->text);
      const absl::Status added = read.ok() ? Add(line->number, *read) : read.status();
      if (!added.ok()) return BadInput("line ", line->number, ": ", added.message());
      if (!read->warning.empty() && !std::exchange(warned, true)) {
        session_.Warn(absl::StrCat("line ", line->number, ": ", read->warning));
      }
    }
    return reader.status();
  }

  absl::Status Add(int64_t line, const JsonRecord& listed) {
    KeyBatches::Write write{line, command_.target.partition, {}, !command_.overwrite};
    const uint32_t count = topic_.partition_count();
    const uint32_t hashed = PartitionUnder(partitioner_, listed.record.key(), count);
    if (count == 1 || partitioner_ != KeyPartitioner::kNone) {
      write.partition = write.partition.value_or(hashed);
    } else if (write.partition.has_value()) {
      const uint64_t home = listed.partition.value_or(hashed);
      if (home != *write.partition) WarnOfPlace(line, *write.partition, home);
    } else if (listed.partition >= count) {
      return BadInput("it is from partition ", *listed.partition, ", but the topic has only ",
                      count);
    } else if (listed.partition.has_value()) {
      write.partition = static_cast<uint32_t>(*listed.partition);
      if (hashed != *write.partition) WarnOfPlace(line, *write.partition, hashed);
    }
    write.put.set_binary_key(listed.record.key());
    write.put.set_binary_value(listed.record.value());
    if (listed.ttl.has_value()) SetTtl(*listed.ttl, &write.put);
    batches_.Add(std::move(write));
    return absl::OkStatus();
  }

  void WarnOfPlace(int64_t line, uint32_t partition, uint64_t expected) {
    if (std::exchange(warned_of_place_, true)) return;
    session_.Warn(absl::StrCat(
        "line ", line, " goes to partition ", partition, " and not to ", expected,
        ", so get may find its key only as ", topic_.name(), ":", partition,
        ". Without a named partition, each key returns to that of its line; append --input=json "
        "places it by its hash"));
  }

  std::string what() const { return "import into " + command_.target.ToString(); }

  const ImportKeys& command_;
  const Topic& topic_;
  const Session& session_;
  const KeyPartitioner partitioner_ = PartitionerOf(topic_);
  KeyBatches batches_{
      session_, topic_,
      command_.overwrite ? KeyBatches::Order::kTotal : KeyBatches::Order::kByPartition};
  bool warned_of_place_ = false;
};

ExitCode ImportKeys::Run(Session& session) {
  Result<Topic> topic = session.admin.DescribeTopic(target.topic, session.Call());
  if (topic.ok() && topic.value().partition_count() == 0) {
    topic = ClientError(google::rpc::INTERNAL, "the node's answer has no number of partitions");
  }
  if (!topic.ok())
    return FailRead(session, "import into " + target.ToString(), topic.error(), target);
  if (session.streams.in_is_terminal)
    session.Note("type one object per line; Ctrl-D ends the input");
  return KeyImport(*this, topic.value(), session).Run();
}

const Verb<ImportKeys> kImportKeys("import", kImportHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
