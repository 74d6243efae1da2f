// The verbs that print records: `tail` and `read`.

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/consumer.h"
#include "client/quorumctl/stall_notices.h"
#include "client/quorumctl/tail_lines.h"
#include "client/quorumctl/verbs.h"
#include "client/read.h"
#include "client/tail_cursor.h"
#include "service/base/overloaded.h"
#include "service/base/system_clock.h"

namespace quorum::client::quorumctl {
namespace {

// Prints the records, resets and snapshots of `tail` and `read`.
class LogPrinter {
 public:
  LogPrinter(const Tail& command, Session& session)
      : command_(command),
        session_(session),
        has_position_(!std::holds_alternative<TailFromEarliest>(command.from)) {
    // Printed to standard error, because a pipe should get records only.
    if (!session.json && !session.raw && session.streams.err_is_terminal) {
      session.streams.err << TextTitle(command);
    }
  }

  void Print(const std::vector<TailRecord>& records) {
    session_.ClearProgress();
    for (const TailRecord& record : records) session_.streams.out << LineOf(record);
    session_.streams.out << std::flush;
    has_position_ = true;
  }

  void Print(const TailReset& reset) {
    session_.ClearProgress();
    session_.streams.err << (reset.snapshot
                                 ? "a snapshot follows, which replaces all records below offset "
                                 : "records were removed: the log goes on at offset ")
                         << reset.offset.value() << "\n";
    told_piece_ = false;
    if (!session_.json || !has_position_) return;
    session_.streams.out << Line({{"topic", command_.partition.topic},
                                  {"partition", command_.partition.index},
                                  {"reset", reset.snapshot ? "snapshot" : "start"},
                                  {"offset", absl::StrCat(reset.offset.value())}})
                         << std::flush;
  }

  void NotePiece() {
    if (std::exchange(told_piece_, true)) return;
    session_.ClearProgress();
    session_.streams.err << "the uploaded bytes are not shown: quorumctl snapshot download "
                         << command_.partition.ToString() << " --to=FILE\n";
  }

 private:
  std::string LineOf(const TailRecord& record) const {
    if (session_.json) return JsonLine(command_.partition, record);
    return session_.raw ? RawLine(command_, record) : TextLine(command_, record);
  }

  const Tail& command_;
  Session& session_;
  // True if the reader of the output may have a state that a reset makes invalid.
  bool has_position_;
  bool told_piece_ = false;
};

// One run of `quorumctl tail`: takes events until one of them is the last.
class TailRun {
 public:
  TailRun(const Tail& command, Session& session)
      : command_(command),
        session_(session),
        name_(command.partition.ToString()),
        printer_(command, session) {
    NoteRecord();
  }

  ExitCode Run(Consumer* consumer, StallNotices* stalls) {
    for (;;) {
      const Duration left = until_ - clock_.Now();
      if (left <= Duration(0)) return EndOfSilence();
      const std::optional<ConsumerEvent> next =
          consumer->Next(std::min(left, StallNotices::kTellInterval));
      stalls->Tell(session_);
      if (!next.has_value()) continue;
      const std::optional<ExitCode> ended =
          std::visit([this](const auto& event) { return Take(event); }, next->event);
      if (ended.has_value()) return *ended;
    }
  }

 private:
  std::optional<ExitCode> Take(const TailRecords& event) {
    printer_.Print(event.records);
    NoteRecord();
    // The program that read the pipe has ended.
    if (!session_.streams.out) return ExitCode::kDone;
    return std::nullopt;
  }

  std::optional<ExitCode> Take(const TailProgress& event) {
    NoteBeyondEnd(event);
    NoteStall(event);
    if (!session_.streams.err_is_terminal || !event.next_offset.has_value()) return std::nullopt;
    session_.ClearProgress();
    session_.streams.err << (event.caught_up ? "waiting at offset " : "at offset ")
                         << event.next_offset->value();
    if (!event.stalled.empty()) session_.streams.err << " (" << event.stalled << ")";
    session_.streams.err << std::flush;
    return std::nullopt;
  }

  std::optional<ExitCode> Take(const TailReplayed&) { return std::nullopt; }

  std::optional<ExitCode> Take(const TailReset& event) {
    printer_.Print(event);
    return std::nullopt;
  }

  std::optional<ExitCode> Take(const TailSnapshotPiece&) {
    printer_.NotePiece();
    NoteRecord();
    return std::nullopt;
  }

  std::optional<ExitCode> Take(const TailSnapshotEnd&) { return std::nullopt; }

  std::optional<ExitCode> Take(const TailEnd&) {
    session_.ClearProgress();
    return ExitCode::kDone;
  }

  std::optional<ExitCode> Take(const TailFailure& failure) {
    return session_.Fail(CallKind::kRead, absl::StrCat("tail ", name_), failure.error,
                         absl::StrCat("quorumctl offsets ", name_));
  }

  void NoteRecord() {
    until_ = command_.silence_max.has_value() ? clock_.Now() + *command_.silence_max : kNever;
  }

  // Tells once that the log does not reach the requested offset. Otherwise the user could think
  // that nobody appends.
  void NoteBeyondEnd(const TailProgress& event) {
    const Offset* from = std::get_if<Offset>(&command_.from);
    if (told_ || from == nullptr || !event.high_watermark.has_value()) return;
    told_ = true;
    if (*from <= *event.high_watermark) return;
    session_.ClearProgress();
    session_.streams.err << "offset " << from->value() << " is beyond the end of the log, which is "
                         << event.high_watermark->value() << "\n";
  }

  // These two kinds of tail do not leave a stalled node, so no retry tells the user.
  void NoteStall(const TailProgress& event) {
    if (!command_.stale_ok && !command_.until_end) return;
    if (std::exchange(stalled_, event.stalled) == event.stalled || event.stalled.empty()) return;
    session_.ClearProgress();
    session_.streams.err << "the node may lack new records: " << event.stalled << "\n";
  }

  ExitCode EndOfSilence() {
    session_.Explain(absl::StrCat("tail ", name_, ": ended by --timeout"),
                     "no record came in that time",
                     absl::StrCat("see where the log ends: quorumctl offsets ", name_));
    return ExitCode::kUnreachable;
  }

  const Tail& command_;
  Session& session_;
  const std::string name_;
  const SystemClock clock_;
  LogPrinter printer_;
  // The time at which the silence is too long.
  MonoTime until_;
  bool told_ = false;
  std::string stalled_;
};

}  // namespace

ExitCode RunVerb(const Tail& command, Session& session) {
  TailSpec spec;
  spec.partition = command.partition;
  spec.start = command.from;
  spec.max_records = command.max_records;
  spec.until_high_watermark = command.until_end;
  spec.tell_replayed = false;
  spec.stale_ok = command.stale_ok;
  spec.topic_id = command.topic_id;
  spec.linearizable = command.linearizable;
  spec.min_offset = command.min_offset;
  spec.last_epoch = command.last_epoch;
  const CallOptions call = session.Call();
  ConsumerOptions options;
  options.timeout = call.timeout;
  // Ends before the silence does, so that the user learns that no node serves the tail, instead of
  // only that no record came.
  if (command.silence_max.has_value()) options.timeout = *command.silence_max / 10 * 9;
  StallNotices stalls;
  options.on_retry = call.on_retry;
  // A terminal shows every retry.
  if (!options.on_retry) {
    options.on_retry = [&stalls](const RetryNotice& notice) { stalls.Note(notice); };
  }
  Consumer consumer(session.client, options);
  consumer.Add(spec);
  return TailRun(command, session).Run(&consumer, &stalls);
}

ExitCode RunVerb(const ReadRange& command, Session& session) {
  const Tail& shared = command.tail;
  const std::string name = shared.partition.ToString();
  ReadSpec spec{shared.partition};
  if (const Offset* from = std::get_if<Offset>(&shared.from)) spec.start = *from;
  spec.end = command.before;
  spec.max_records = shared.max_records;
  spec.linearizable = shared.linearizable;
  spec.min_offset = shared.min_offset;
  spec.topic_id = shared.topic_id;
  spec.last_epoch = shared.last_epoch;
  LogPrinter printer(shared, session);
  for (bool more = true; more && session.streams.out;) {
    Result<v1::ReadResponse> result = ReadLog(session.client, spec, session.Call());
    if (!result.ok()) {
      return session.Fail(CallKind::kRead, absl::StrCat("read ", name), result.error(),
                          absl::StrCat("quorumctl offsets ", name));
    }
    v1::ReadResponse& page = result.value();
    if (page.has_snapshot_begin()) {
      printer.Print(TailReset{true, Offset(page.snapshot_begin().snapshot().end_offset())});
    }
    if (!page.snapshot_data().empty()) printer.NotePiece();
    for (v1::RecordBatch& batch : *page.mutable_batches()) {
      if (spec.max_records.has_value()) *spec.max_records -= batch.records_size();
      printer.Print(TakeRecords(&batch));
    }
    more = ContinueAfter(page, &spec) && spec.max_records.value_or(1) > 0;
  }
  session.ClearProgress();
  return ExitCode::kDone;
}

}  // namespace quorum::client::quorumctl
