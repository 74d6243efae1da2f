// `quorumctl import`. Consecutive lines of one partition share a Txn. A Txn is all or nothing, so
// the lines of a refused one are sent again one by one.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "client/partitioner.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/keys/key_command.h"
#include "client/quorumctl/records/append_json.h"
#include "client/quorumctl/records/append_lines.h"
#include "service/base/text/line_reader.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kImportHelp[] = R"(Put the keys of list -o json, unless they exist.

Examples:
  quorumctl list old web/ -o json | quorumctl import cfg
  quorumctl import cfg --overwrite <keys.json

Each line of standard input has key and value in base64, or keyText and valueText, and may have a
ttl. A TTL starts again, and needs a topic with leases. The node checks each key as it writes it, so
the topic may stay in use, and the command may be repeated.

The command stops at the first line that fails, and names it. All earlier lines are done. The exit
codes are those of put, but a key that exists is no error.)";

// A Txn has at most 128 conditions and writes, and 2 MiB.
constexpr size_t kImportKeysMax = 64;
constexpr size_t kImportBytesMax = size_t{512} << 10;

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
    Flush();
    if (code_ == ExitCode::kDone && !input.ok()) {
      session_.Explain(what() + ": invalid input", std::string(input.message()),
                       "correct the input, and run the command again");
      code_ = absl::IsUnavailable(input) ? ExitCode::kFailed : ExitCode::kRefused;
    }
    session_.Tell(
        Json{{"imported", absl::StrCat(imported_)}, {"existing", absl::StrCat(existing_)}},
        absl::StrCat("imported ", imported_, ", kept ", existing_, " existing"));
    return code_;
  }

 private:
  struct Listed {
    int64_t line;
    uint32_t partition;
    JsonRecord key;
  };

  absl::Status Read(text::ByteSource& source) {
    text::LineReader reader(source, ReaderOptionsFor({/*json=*/true, ""}));
    bool warned = false;
    while (!reader.ended() && code_ == ExitCode::kDone) {
      const std::optional<text::Line> line = reader.Next(absl::Milliseconds(250));
      if (!line.has_value()) Flush();
      if (!line.has_value() || absl::StripAsciiWhitespace(line->text).empty()) continue;
      absl::StatusOr<JsonRecord> read = ParseListedKey(line->text);
      if (!read.ok()) return BadInput("line ", line->number, ": ", read.status().message());
      if (!read->warning.empty() && !std::exchange(warned, true)) {
        session_.Warn(absl::StrCat("line ", line->number, ": ", read->warning));
      }
      const uint32_t partition = command_.target.partition.value_or(
          PartitionOfKey(read->record.key(), topic_.partition_count()));
      const bool full =
          batch_.size() == kImportKeysMax || bytes_ + line->text.size() > kImportBytesMax;
      if (!batch_.empty() && (full || partition != batch_.back().partition)) Flush();
      batch_.push_back({line->number, partition, *std::move(read)});
      bytes_ += line->text.size();
    }
    return reader.status();
  }

  void Flush() {
    Send(0, batch_.size());
    batch_.clear();
    bytes_ = 0;
  }

  void Send(size_t first, size_t count) {
    if (count == 0 || code_ != ExitCode::kDone) return;
    const std::optional<Error> error = Write(first, count);
    if (!error.has_value()) {
      imported_ += count;
      return;
    }
    const bool exists = error->reason == v1::ERROR_REASON_CONDITION_FAILED;
    if (count > 1 && (exists || error->code == google::rpc::INVALID_ARGUMENT)) {
      for (size_t i = first; i < first + count; ++i) Send(i, 1);
    } else if (exists) {
      ++existing_;
    } else {
      code_ = FailWrite(session_, absl::StrCat(what(), " from line ", batch_[first].line, " on"),
                        *error, command_.target);
    }
  }

  std::optional<Error> Write(size_t first, size_t count) {
    v1::TxnRequest request;
    request.set_topic_id(topic_.topic_id());
    for (size_t i = first; i < first + count; ++i) {
      const JsonRecord& listed = batch_[i].key;
      v1::TxnRequest::Put& put = *request.add_puts();
      put.set_binary_key(listed.record.key());
      put.set_binary_value(listed.record.value());
      if (listed.ttl.has_value()) SetTtl(*listed.ttl, &put);
      if (command_.overwrite) continue;
      v1::TxnRequest::Condition& condition = *request.add_conditions();
      condition.set_binary_key(listed.record.key());
      condition.set_if_absent(true);
    }
    const auto result = calls_.Write(std::move(request), KeyCalls::Stamper::kNode, session_.Call());
    if (result.ok()) return std::nullopt;
    return result.error();
  }

  std::string what() const { return "import into " + command_.target.ToString(); }

  const ImportKeys& command_;
  const Topic& topic_;
  const Session& session_;
  KeyCalls calls_ = KeyCallsOf(session_, command_.target);
  std::vector<Listed> batch_;
  size_t bytes_ = 0;
  size_t imported_ = 0;
  size_t existing_ = 0;
  ExitCode code_ = ExitCode::kDone;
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
