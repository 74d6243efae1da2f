#include "client/quorumctl/append_report.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "service/base/overloaded.h"

namespace quorum::client::quorumctl {
namespace {

// The number of records between two updates of the progress line.
constexpr int64_t kProgressStep = 256;

// The largest number of appends whose outcome is not printed. Bounds the memory if the reader of
// the output is slow.
constexpr size_t kOpenMax = 10'000;

std::string Range(const char* name, int64_t first, int64_t last) {
  if (first == last) return absl::StrCat(" ", name, " ", first);
  return absl::StrCat(" ", name, "s ", first, "-", last);
}

}  // namespace

void CommittedSpan::Add(const Committed& committed, int64_t count) {
  const int64_t first = committed.base_offset.value();
  const int64_t epoch = committed.leader_epoch.value();
  first_offset = records == 0 ? first : std::min(first_offset, first);
  last_offset = std::max(last_offset, first + count - 1);
  first_epoch = records == 0 ? epoch : std::min(first_epoch, epoch);
  last_epoch = std::max(last_epoch, epoch);
  records += count;
}

std::string CommittedSpan::ToString() const {
  const bool gaps = last_offset - first_offset + 1 != records;
  return absl::StrCat(Range("offset", first_offset, last_offset).substr(1),
                      gaps ? absl::StrCat(" (", records, " records)") : "",
                      Range("epoch", first_epoch, last_epoch));
}

AppendReport::AppendReport(const Append& command, Session& session, bool each)
    : command_(command), session_(session), each_(each) {
  writer_ = std::thread([this] { Write(); });
}

Producer::Done AppendReport::Expect(int64_t records) {
  MutexLock lock(&mutex_);
  while (open_.size() >= kOpenMax) changed_.Wait(&mutex_);
  const int64_t number = first_ + static_cast<int64_t>(open_.size());
  open_.push_back({records, std::nullopt});
  return [this, number](AppendOutcome outcome) {
    MutexLock inner(&mutex_);
    failed_ |= !std::holds_alternative<Committed>(outcome);
    open_[static_cast<size_t>(number - first_)].outcome = std::move(outcome);
    changed_.NotifyAll();
  };
}

void AppendReport::NoteRetry(const RetryNotice& notice, const CallOptions& call) {
  MutexLock lock(&err_mutex_);
  call.on_retry(notice);
}

bool AppendReport::failed() {
  MutexLock lock(&mutex_);
  return failed_;
}

void AppendReport::Finish() {
  {
    MutexLock lock(&mutex_);
    finished_ = true;
    changed_.NotifyAll();
  }
  if (writer_.joinable()) writer_.join();
}

std::string AppendReport::Summary() const {
  return absl::StrCat(committed_.records, " committed, ", refused_.records, " refused, ",
                      unknown_.records, " unknown");
}

void AppendReport::Write() {
  while (std::optional<Slot> slot = Next()) {
    const ExitCode code = ExitCodeOf(*slot->outcome);
    std::visit(
        Overloaded{[&](const Committed& committed) { NoteCommitted(committed, slot->records); },
                   [&](const Refused& refused) {
                     NoteFailed("refused", refused.error, code, slot->records, &refused_);
                   },
                   [&](const Unknown& unknown) {
                     NoteFailed("unknown", unknown.error, code, slot->records, &unknown_);
                   }},
        *slot->outcome);
    ShowProgress();
  }
  if (!each_) WriteTogether();
}

std::optional<AppendReport::Slot> AppendReport::Next() {
  MutexLock lock(&mutex_);
  while (open_.empty() || !open_.front().outcome.has_value()) {
    if (open_.empty() && finished_) return std::nullopt;
    changed_.Wait(&mutex_);
  }
  std::optional<Slot> slot = std::move(open_.front());
  open_.pop_front();
  ++first_;
  changed_.NotifyAll();
  return slot;
}

void AppendReport::NoteCommitted(const Committed& committed, int64_t records) {
  committed_.Add(committed, records);
  if (!each_) return;
  CommittedSpan own;
  own.Add(committed, records);
  WriteSpan(own, &committed);
}

// People see only the first failure explained, because the others follow from it.
void AppendReport::NoteFailed(const char* outcome, const Error& error, ExitCode code,
                              int64_t records, Failures* failures) {
  const Json json = {{"topic", command_.partition.topic},
                     {"partition", command_.partition.index},
                     {"outcome", outcome},
                     {"code", google::rpc::Code_Name(error.code)},
                     {"reason", error.reason_name},
                     {"message", error.message},
                     {"recordCount", records}};
  if (failures->records == 0) failures->first = json;
  failures->records += records;
  if (each_ && session_.json) session_.streams.out << Line(json) << std::flush;
  const bool first = code_ == ExitCode::kDone;
  if (first || code == ExitCode::kUnknown) code_ = code;
  if (first) Explain(error, code);
}

void AppendReport::WriteSpan(const CommittedSpan& span, const Committed* committed) {
  if (!session_.json) {
    session_.streams.out << "committed " << command_.partition.ToString() << " " << span.ToString()
                         << std::endl;
    return;
  }
  Json json = {{"topic", command_.partition.topic},
               {"partition", command_.partition.index},
               {"outcome", "committed"},
               {"baseOffset", absl::StrCat(span.first_offset)},
               {"recordCount", span.records},
               {"leaderEpoch", absl::StrCat(span.last_epoch)}};
  if (committed != nullptr) {
    if (committed->leader.has_value()) json["leaderId"] = committed->leader->value();
    json["duplicate"] = committed->duplicate;
  }
  json["lastOffset"] = absl::StrCat(span.last_offset);
  session_.streams.out << Line(json) << std::flush;
}

void AppendReport::WriteTogether() {
  if (committed_.records > 0) WriteSpan(committed_, nullptr);
  if (!session_.json) return;
  for (const Failures* failures : {&refused_, &unknown_}) {
    if (failures->records == 0) continue;
    Json json = failures->first;
    json["recordCount"] = failures->records;
    session_.streams.out << Line(json) << std::flush;
  }
}

void AppendReport::Explain(const Error& error, ExitCode code) {
  const std::string partition = command_.partition.ToString();
  const bool read_back = code == ExitCode::kUnknown ||
                         error.reason == v1::ERROR_REASON_OFFSET_MISMATCH ||
                         error.reason == v1::ERROR_REASON_PRODUCER_FENCED;
  MutexLock lock(&err_mutex_);
  session_.Report(absl::StrCat("append to ", partition), error, code,
                  read_back ? absl::StrCat("quorumctl tail ", partition, " --until-end")
                            : absl::StrCat("quorumctl quorum describe ", partition));
}

void AppendReport::ShowProgress() {
  // If the terminal shows a line for each append, it needs no other progress.
  if (!session_.streams.err_is_terminal || (each_ && session_.streams.out_rows > 0)) return;
  if (committed_.records - shown_ < kProgressStep) return;
  shown_ = committed_.records;
  MutexLock lock(&err_mutex_);
  session_.ClearProgress();
  session_.streams.err << committed_.records << " committed" << std::flush;
}

}  // namespace quorum::client::quorumctl
