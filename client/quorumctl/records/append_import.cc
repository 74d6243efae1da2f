#include "client/quorumctl/records/append_import.h"

#include <optional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "base/text/line_reader.h"

namespace quorum::client::quorumctl {
namespace {

// How long a record waits for others to fill its batch, if the input is slow.
constexpr Duration kGatherTimeMax = std::chrono::milliseconds(250);

// The default limits of a node, without a margin for the bytes that it adds.
constexpr size_t kUsualRecordBytesMax = (size_t{1} << 20) - 64;
constexpr size_t kUsualBatchBytesMax = (size_t{4} << 20) - (size_t{16} << 10);

// The most that a record adds to a batch in addition to its own bytes: tag, length and offset.
constexpr size_t kRecordFrameBytes = 16;
// About the memory of a record or a header in addition to its bytes.
constexpr size_t kMessageMemory = 160;

}  // namespace

absl::Status Import::Run(text::ByteSource& input) {
  text::LineReader reader(input, ReaderOptionsFor(command_.lines));
  LineParser parser(command_);
  absl::Status wrong;
  while (!reader.ended() && !Stopped()) {
    if (!report_.AwaitRoom(kSignalCheckPeriod)) continue;
    const std::optional<text::Line> line = reader.Next(
        records_ == 0 ? absl::InfiniteDuration() : absl::FromChrono(due_ - clock_.Now()));
    if (!line.has_value()) {
      if (records_ > 0 && clock_.Now() >= due_) Send();
      continue;
    }
    absl::StatusOr<std::optional<v1::Record>> parsed = parser.Parse(*line);
    for (const std::string& warning : parser.TakeWarnings()) report_.Warn(warning);
    wrong = parsed.status();
    if (!parsed.ok()) break;
    if (parsed->has_value() && !Add(**std::move(parsed), parser.partition(), line->number)) break;
    next_line_ = line->number + 1;
  }
  Send();
  return wrong.ok() ? reader.status() : wrong;
}

bool Import::Add(v1::Record record, uint32_t partition, int64_t line) {
  const size_t bytes = record.ByteSizeLong();
  const bool doubtful = bytes > kUsualRecordBytesMax;
  if (doubtful) {
    SendAndWait();
    if (Stopped()) return false;
  }
  if (bytes_ + bytes + kRecordFrameBytes > kUsualBatchBytesMax) Send();
  if (records_ == 0) due_ = clock_.Now() + kGatherTimeMax;
  Batch& batch = gathered_[partition];
  if (batch.facts.records == 0) {
    batch.spec.partition = {command_.partition.topic, partition};
    batch.facts.partition = partition;
    batch.facts.first_line = line;
  }
  batch.facts.last_line = line;
  batch.facts.memory += bytes + kMessageMemory * (1 + static_cast<size_t>(record.headers_size()));
  ++batch.facts.records;
  batch.spec.records.push_back(std::move(record));
  bytes_ += bytes + kRecordFrameBytes;
  if (++records_ == command_.batch) Send();
  if (doubtful) SendAndWait();
  return true;
}

// After a failure, the gathered records stay unsent. They follow all records that were sent.
void Import::Send() {
  if (!report_.failed()) {
    for (auto& [partition, batch] : gathered_) {
      producer_.Append(std::move(batch.spec), report_.Expect(batch.facts));
    }
  }
  gathered_.clear();
  records_ = 0;
  bytes_ = 0;
}

void Import::SendAndWait() {
  Send();
  while (!producer_.Flush(kSignalCheckPeriod) && !signals_.came()) {
  }
}

}  // namespace quorum::client::quorumctl
