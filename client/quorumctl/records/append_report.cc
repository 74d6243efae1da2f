#include "client/quorumctl/records/append_report.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/overloaded.h"
#include "client/get.h"
#include "client/quorumctl/cli/suggestion.h"

namespace quorum::client::quorumctl {
namespace {

// The number of records between two updates of the progress line.
constexpr int64_t kProgressStep = 256;

// The largest number of appends whose outcome is not printed.
constexpr size_t kOpenMax = 10'000;
// The memory for appends without an outcome. The last append may exceed it.
constexpr size_t kOpenMemoryMax = size_t{32} << 20;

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

// The tie is undone, because a flush of the output by another thread would garble its lines.
AppendReport::AppendReport(const Append& command, Session& session, bool each,
                           text::ByteSource& input)
    : command_(command),
      session_(session),
      each_(each),
      input_(input),
      tied_(session.streams.err.tie(nullptr)) {
  writer_ = std::thread([this] { Write(); });
}

bool AppendReport::HasRoom() const { return open_.size() < kOpenMax && memory_ < kOpenMemoryMax; }

bool AppendReport::AwaitRoom(Duration time_max) {
  MutexLock lock(&mutex_);
  if (!HasRoom()) changed_.WaitFor(&mutex_, time_max);
  return HasRoom();
}

Producer::Done AppendReport::Expect(const AppendFacts& facts) {
  MutexLock lock(&mutex_);
  const int64_t number = first_ + static_cast<int64_t>(open_.size());
  open_.push_back({facts, std::nullopt});
  memory_ += facts.memory;
  return [this, number](AppendOutcome outcome) {
    MutexLock inner(&mutex_);
    if (!std::holds_alternative<Committed>(outcome) && !std::exchange(failed_, true)) input_.Wake();
    Slot& slot = open_[static_cast<size_t>(number - first_)];
    slot.outcome = std::move(outcome);
    memory_ -= slot.facts.memory;
    changed_.NotifyAll();
  };
}

void AppendReport::NoteRetry(const RetryNotice& notice, const CallOptions& call) {
  MutexLock lock(&err_mutex_);
  call.on_retry(notice);
}

void AppendReport::Warn(const std::string& warning) {
  MutexLock lock(&err_mutex_);
  session_.Warn(warning);
}

bool AppendReport::failed() {
  MutexLock lock(&mutex_);
  return failed_;
}

void AppendReport::Finish() {
  if (!writer_.joinable()) return;
  {
    MutexLock lock(&mutex_);
    finished_ = true;
    changed_.NotifyAll();
  }
  writer_.join();
  MutexLock lock(&err_mutex_);
  session_.streams.err.tie(tied_);
  session_.ClearProgress();
  if (first_failure_.has_value()) Explain(*first_failure_);
}

std::string AppendReport::Summary() const {
  return absl::StrCat(committed_, " committed, ", refused_, " refused, ", unknown_, " unknown");
}

void AppendReport::Write() {
  while (std::optional<Slot> slot = Next()) {
    const ExitCode code = ExitCodeOf(*slot->outcome);
    std::visit(
        Overloaded{[&](const Committed& committed) { NoteCommitted(committed, slot->facts); },
                   [&](const auto& failed) {
                     NoteFailed({slot->facts, failed.error, code});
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

void AppendReport::NoteCommitted(const Committed& committed, const AppendFacts& facts) {
  tallies_[facts.partition].committed.Add(committed, facts.records);
  committed_ += facts.records;
  last_committed_line_ = std::max(last_committed_line_, facts.last_line);
  if (!each_) return;
  CommittedSpan own;
  own.Add(committed, facts.records);
  WriteSpan(facts.partition, own, &committed);
}

void AppendReport::NoteFailed(const Failure& failure) {
  const AppendFacts& facts = failure.facts;
  const bool unknown = failure.code == ExitCode::kUnknown;
  const Json json = {{"topic", command_.partition.topic},
                     {"partition", facts.partition},
                     {"outcome", unknown ? "unknown" : "refused"},
                     {"code", google::rpc::Code_Name(failure.error.code)},
                     {"reason", failure.error.reason_name},
                     {"message", failure.error.message},
                     {"recordCount", facts.records}};
  Tally& tally = tallies_[facts.partition];
  Failures& failures = unknown ? tally.unknown : tally.refused;
  if (failures.records == 0) failures.first = json;
  failures.records += facts.records;
  (unknown ? unknown_ : refused_) += facts.records;
  if (each_ && session_.json) session_.streams.out << Line(json) << std::flush;
  if (!first_failure_.has_value() || facts.first_line < first_failure_->facts.first_line) {
    first_failure_ = failure;
  }
  code_ = unknown_ > 0 ? ExitCode::kUnknown : first_failure_->code;
}

void AppendReport::WriteSpan(uint32_t partition, const CommittedSpan& span,
                             const Committed* committed) {
  if (!session_.json) {
    session_.streams.out << "committed " << NameOf(partition).ToString() << " " << span.ToString()
                         << std::endl;
    return;
  }
  Json json = {{"topic", command_.partition.topic},
               {"partition", partition},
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
  for (const auto& [partition, tally] : tallies_) {
    if (tally.committed.records > 0) WriteSpan(partition, tally.committed, nullptr);
    if (!session_.json) continue;
    for (const Failures* failures : {&tally.refused, &tally.unknown}) {
      if (failures->records == 0) continue;
      Json json = failures->first;
      json["recordCount"] = failures->records;
      session_.streams.out << Line(json) << std::flush;
    }
  }
}

void AppendReport::Explain(const Failure& failure) {
  const auto& [facts, error, code] = failure;
  const std::string partition = NameOf(facts.partition).ToString();
  const bool read_back = code == ExitCode::kUnknown ||
                         error.reason == v1::ERROR_REASON_OFFSET_MISMATCH ||
                         error.reason == v1::ERROR_REASON_PRODUCER_FENCED;
  const std::string look = read_back ? Suggest("tail", {partition}, {"--until-end"})
                                     : Suggest("quorum describe", {partition});
  const std::string what = absl::StrCat("append to ", partition);
  if (code == ExitCode::kRefused && command_.same_keys && IsConflict(Refused{error})) {
    session_.Explain(what + ": refused, nothing was changed", WhyLine(error),
                     "read the key, and decide again: " +
                         Suggest("get", {partition, command_.key.value_or("")}, {"-o json"}));
    return;
  }
  if (facts.first_line == 0) {
    session_.Report(what, error, code, look);
    return;
  }
  const bool one = facts.records == 1;
  const std::string lines =
      one ? absl::StrCat("line ", facts.first_line)
          : absl::StrCat("the batch from line ", facts.first_line, " to line ", facts.last_line);
  std::string advice = Advice(error, code, look, session_.verb);
  if (code == ExitCode::kRefused && error.code == google::rpc::INVALID_ARGUMENT) {
    advice = one ? "correct or remove that line" : "use --batch=1, which finds a wrong line";
    if (absl::StrContains(WhyLine(error), "key.leases")) advice = "use quorumctl import";
  }
  if (code == ExitCode::kUnknown) {
    session_.Explain(absl::StrCat(what, ": ", lines, ": outcome unknown"), WhyLine(error), advice);
  } else {
    session_.Explain(absl::StrCat(what, ": ", lines, ": refused"), error, advice);
  }
  session_.streams.err << "  log: " << WayOn(failure) << "\n";
}

std::string AppendReport::WayOn(const Failure& failure) const {
  const int64_t line = failure.facts.first_line;
  const std::string before = absl::StrCat("all lines before line ", line, " are committed");
  const std::string rest = absl::StrCat("tail -n +", line, " FILE");
  if (unknown_ == 0 && last_committed_line_ < line) {
    return absl::StrCat(before, ", and no other; the rest of the input is: ", rest);
  }
  if (!command_.to_topic) {
    return absl::StrCat(before, ", and perhaps the next ones, in order and without a gap");
  }
  return absl::StrCat(before, ", and each partition may have its next ones, without a gap; ", rest,
                      " repeats those, and leaves each key with its right last value");
}

void AppendReport::ShowProgress() {
  // If the terminal shows a line for each append, it needs no other progress.
  if (!session_.streams.err_is_terminal || (each_ && session_.streams.out_rows > 0)) return;
  if (committed_ - shown_ < kProgressStep) return;
  shown_ = committed_;
  MutexLock lock(&err_mutex_);
  session_.ClearProgress();
  session_.streams.err << committed_ << " committed" << std::flush;
}

}  // namespace quorum::client::quorumctl
