// The verb `tail`. One consumer reads one partition, or all partitions of a topic, and the main
// thread prints its events.

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "base/system_clock.h"
#include "client/consumer.h"
#include "client/quorumctl/cli/complete_since.h"
#include "client/quorumctl/cli/entries.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/cli/suggestion.h"
#include "client/quorumctl/records/catch_up_limiter.h"
#include "client/quorumctl/records/growth_watch.h"
#include "client/quorumctl/records/log_printer.h"
#include "client/quorumctl/records/reading.h"
#include "client/quorumctl/records/stall_notices.h"
#include "client/quorumctl/records/tail_range.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kTailHelp[] = R"(Read committed records, and wait for more.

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
  quorumctl tail orders:0 --until-end --stale-ok

When it ends:
  - The command fails over if a node is lost.
  - Without --max, --until and --until-end, the command follows the log until Ctrl-C.
  - --until-end and --from=latest cover every append that was acknowledged before the command, so
    they need a leader. With --stale-ok or --min-offset, any replica may answer.
  - With --timeout, the command exits with code 4 if no record arrives for that long.

A whole topic:
  - Given a topic, the command reads all partitions.
  - Order holds within each partition, and each line names its partition, except with -o raw.
  - --from and --last apply per partition, --max and --timeout to all together.
  - Added partitions are found within 10 s, and read from their start.
  - The command fails if any partition fails.

Times:
  - --since and --until use the log append time, not a timestamp set by the producer.
  - A snapshot has only the producers' timestamps: --until uses those, and --since shows the
    whole snapshot.
  - --until is exclusive, and a future time is measured by this machine's clock.
  - --last and --until need leaders.

Output:
  - -o raw writes each value and a newline. Use -o json if values may contain newlines, or to
    tell a tombstone from an empty value; keys and values are then base64.
  - -o json-text prints keys and values as keyText and valueText instead if they are UTF-8.

Removed and restored records:
  - If retention or compaction has removed records, the command says so on standard error, and
    continues with the snapshot or the earliest record.
  - If it has skipped records that no snapshot replaces, it ends with exit code 1. The records
    before the start of --from=earliest do not count.
  - With -o json, the command also prints a "reset" line, except at the start of
    --from=earliest.
  - The command fails if the topic is restored meanwhile.
  - To start among the records of a restore, name the restored topic with --id.)";

struct Tail : RecordReadCommand {
  std::optional<int64_t> since_ms;
  // Start with this many records of each partition, instead of at `from`.
  std::optional<int64_t> last;
  // Stop before the first append at or after this time.
  std::optional<int64_t> until_ms;
  bool until_end = false;
  // Stop if no record has arrived for this long; empty: wait without a limit.
  std::optional<Duration> silence_max;

  void Declare(Options& options) override {
    options.TopicOrPartition(&target).Required();
    DeclareInstant(options, "--since", &since_ms,
                   "Start at this time or age: 2026-01-31, 2026-01-31T12:00Z, 7d")
        .Excludes("--from");
    options
        .Number("--last", &last, 0, std::numeric_limits<int64_t>::max(),
                "Start with this many of the newest records of each partition")
        .Excludes("--from")
        .Excludes("--since");
    DeclareInstant(options, "--until", &until_ms, "Stop at this time or age");
    options.Flag("--until-end", &until_end, "Stop at the current high watermark");
    options.Flag("--follow", nullptr, "Wait for new records (default)").Excludes("--until-end");
    DeclareShared(options, "earliest, latest or an offset");
  }

  std::string Check(const Globals& globals) override {
    silence_max = globals.timeout;
    if (since_ms.has_value()) from = TailFromTime{*since_ms};
    if (std::string fault = TimeRangeFault(since_ms, until_ms); !fault.empty()) return fault;
    return RecordReadCommand::Check(globals);
  }

  ExitCode Run(Session& session) override;
};

ConsumerOptions TailOptionsOf(const Tail& command, const Session& session, StallNotices* stalls) {
  ConsumerOptions options = stalls->OptionsFor(session);
  // Ends before the silence does, so that the user learns that no node serves the tail, instead of
  // only that no record came.
  if (command.silence_max.has_value()) options.timeout = *command.silence_max / 10 * 9;
  // A terminal shows every retry.
  if (const auto show = session.Call().on_retry) options.on_retry = show;
  return options;
}

// One run of `quorumctl tail`. A step that returns an exit code ends the run.
class TailRun {
 public:
  TailRun(const Tail& command, Session& session)
      : command_(command),
        session_(session),
        topic_id_(command.topic_id),
        records_left_(command.max_records),
        awaited_ms_(command.until_ms),
        consumer_(session.client, TailOptionsOf(command, session, &stalls_)) {}

  ExitCode Run() {
    std::optional<ExitCode> ended = Prepare();
    while (!ended.has_value()) ended = Step();
    if (*ended != ExitCode::kDone) return *ended;
    session_.ClearProgress();
    if (!with_gap_.has_value()) return ExitCode::kDone;
    const std::string name = with_gap_->ToString();
    return session_.Abort(
        ExitCode::kFailed, absl::StrCat("tail ", name, ": the output is incomplete"),
        "records of the range were removed",
        "start at --from=earliest, or see where the log begins: " + Suggest("offsets", {name}));
  }

 private:
  // A partition that has not ended.
  struct Part {
    LogPrinter printer;
    TailRangeFilter cut;
    // With --last: the offsets at the start of the command.
    Offset earliest = {};
    Offset latest = {};
    // The first high watermark that the stream has named.
    std::optional<Offset> old_end = {};
    std::string stalled = {};
    // The partition was added while the command ran, so all its records are new.
    bool added = false;
    // The id that the stream has named.
    std::optional<uint64_t> topic_id = {};
  };

  std::optional<ExitCode> Prepare() {
    if (command_.target.partition.has_value()) {
      AddPart(*command_.target.partition);
    } else {
      const Result<Topic> topic =
          session_.admin.DescribeTopic(command_.target.topic, session_.Call());
      if (!topic.ok()) return Fail(command_.target.ToString(), topic.error());
      if (!topic_id_.has_value()) topic_id_ = topic.value().topic_id();
      for (uint32_t index = 0; index < topic.value().partition_count(); ++index) AddPart(index);
      growth_.emplace(command_.target.topic, *topic_id_, topic.value().partition_count());
    }
    if (IsEndDue() && std::holds_alternative<TailFromLatest>(command_.from)) {
      session_.streams.err << "--until lies in the past, so --from=latest finds no record\n";
    }
    if (command_.last.has_value() || IsEndDue()) {
      if (const auto failed = ListOffsets()) return failed;
    }
    session_.ClearProgress();
    PrintTitle(command_, session_);
    return std::nullopt;
  }

  void AddPart(uint32_t index) {
    parts_.emplace(index, Part{LogPrinter(command_, {command_.target.topic, index}, session_),
                               TailRangeFilter(command_.until_ms)});
  }

  bool IsEndDue() const { return awaited_ms_.has_value() && clock_.WallTimeMs() >= *awaited_ms_; }

  // Asks the leaders where their logs begin and end, and for the offsets of --until if it is due.
  std::optional<ExitCode> ListOffsets() {
    std::optional<int64_t> time_ms;
    if (IsEndDue()) time_ms.swap(awaited_ms_);
    const Result<TopicOffsets> listed = session_.admin.ListOffsetsAt(
        command_.target.topic, PartitionsOf(command_.target), time_ms, session_.Call());
    if (!listed.ok()) return Fail(command_.target.ToString(), listed.error());
    const ExitCode code = EntriesCode("tail", listed.value(), session_);
    if (code != ExitCode::kDone) return code;
    if (!topic_id_.has_value() && listed.value().has_topic_id()) {
      topic_id_ = listed.value().topic_id();
    }
    for (const PartitionOffsets& entry : listed.value().partitions()) {
      const auto found = parts_.find(entry.partition());
      if (found == parts_.end()) continue;
      Part& part = found->second;
      if (!offsets_listed_) {
        part.earliest = Offset(entry.earliest_offset());
        part.latest = Offset(entry.latest_offset());
        if (command_.until_end) part.cut.EndAt(part.latest);
      }
      // A time inside a snapshot has the offset 0, but older records may lie anywhere in it.
      if (time_ms.has_value()) {
        part.cut.EndAt(Offset(std::max(entry.timestamp_offset(), entry.earliest_offset())));
        if (command_.UsesRestoredOffsets()) part.cut.NoteLogStart(Offset(entry.earliest_offset()));
        if (entry.timestamp_offset() >= entry.earliest_offset()) {
          part.cut.NoteOlderBelow(Offset(entry.timestamp_offset()));
        } else if (entry.has_complete_since()) {
          session_.Warn(absl::StrCat(command_.target.topic, ":", entry.partition(),
                                     " has all records only since ", CompleteSince(entry),
                                     ", so some before --until may be missing"));
        }
      }
      if (part.cut.ended()) Close(entry.partition());
    }
    offsets_listed_ = true;
    RestartSilence();
    return std::nullopt;
  }

  bool HasKnownEnd() const {
    return command_.until_end || (command_.until_ms.has_value() && !awaited_ms_.has_value());
  }

  void FollowGrowth() {
    if (!growth_.has_value() || HasKnownEnd()) return;
    for (const uint32_t index : growth_->TakeAdded(session_)) {
      AddPart(index);
      parts_.at(index).added = true;
    }
  }

  std::optional<ExitCode> Step() {
    FollowGrowth();
    if (const auto failed = OpenMore()) return failed;
    if (parts_.empty()) return ExitCode::kDone;
    // With a known end, the reader may have left because it has got every record.
    if (!HasKnownEnd() && !session_.FlushToReader()) return ExitCode::kDone;
    const MonoTime began = clock_.Now();
    if (began >= silence_end_) return EndOfSilence();
    std::optional<ConsumerEvent> next = consumer_.Next(WaitMax(began));
    catch_ups_.NoteWait(clock_.Now() - began);
    stalls_.Tell(session_);
    // Comes before the event is printed, because its records may lie after the end.
    if (IsEndDue()) {
      if (const auto failed = ListOffsets()) return failed;
    }
    if (!next.has_value()) return std::nullopt;
    const uint32_t index = next->partition.index;
    const auto found = parts_.find(index);
    if (found == parts_.end()) return std::nullopt;
    Part& part = found->second;
    catch_ups_.NoteEvent(index);
    if (const auto* failure = std::get_if<TailFailure>(&next->event)) {
      return Fail(next->partition.ToString(), failure->error);
    }
    std::visit([this, &part](auto& event) { Take(event, part); }, next->event);
    // The output fails if the program that read the pipe has ended.
    if (!session_.streams.out || records_left_ == 0) return ExitCode::kDone;
    if (part.old_end.has_value() && part.cut.Reached(*part.old_end)) catch_ups_.End(index);
    if (part.cut.ended() || std::holds_alternative<TailEnd>(next->event)) Close(index);
    return std::nullopt;
  }

  Duration WaitMax(MonoTime now) const {
    const Duration wait = std::min(silence_end_ - now, StallNotices::kTellInterval);
    if (!awaited_ms_.has_value()) return wait;
    // Compared in milliseconds, because a distant time does not fit into a Duration.
    const std::chrono::milliseconds left(std::max<int64_t>(0, *awaited_ms_ - clock_.WallTimeMs()));
    return std::min(left, std::chrono::ceil<std::chrono::milliseconds>(wait));
  }

  std::optional<ExitCode> OpenMore() {
    auto next = last_opened_.has_value() ? parts_.upper_bound(*last_opened_) : parts_.begin();
    for (; next != parts_.end() && catch_ups_.HasRoom(); ++next) {
      Part& part = next->second;
      TailSpec spec = SpecOf(part);
      if (command_.last.has_value() && !part.added) {
        const Offset end = std::min(part.latest, part.cut.end().value_or(part.latest));
        const Result<LastStart> start = FindLast(
            {spec.partition, topic_id_, part.earliest, end, *command_.last}, part.cut, session_);
        if (!start.ok()) return Fail(spec.partition.ToString(), start.error());
        spec.start = start.value().first;
        if (start.value().in_snapshot) {
          spec.start = TailFromEarliest{};
          part.cut.SkipInSnapshot(start.value().first);
        }
      }
      consumer_.Add(spec);
      // These streams have no old records, and must all begin now.
      if (!std::holds_alternative<TailFromLatest>(command_.from)) catch_ups_.Begin(next->first);
      last_opened_ = next->first;
      RestartSilence();
    }
    return std::nullopt;
  }

  TailSpec SpecOf(const Part& part) const {
    TailSpec spec;
    spec.partition = part.printer.partition();
    spec.start = command_.from;
    if (part.added) spec.start = TailFromEarliest{};
    // The stream would also count the records that the cut leaves out.
    if (!command_.last.has_value() && !command_.until_ms.has_value()) {
      spec.max_records = records_left_;
    }
    // The watermark of a replica that lags may lie below a known end.
    spec.until_high_watermark = command_.until_end && !part.cut.end().has_value();
    spec.tell_replayed = false;
    spec.stale_ok = command_.stale_ok;
    spec.topic_id = topic_id_;
    spec.linearizable = command_.linearizable;
    spec.min_offset = command_.min_offset;
    spec.last_epoch = command_.last_epoch;
    spec.restored_offsets = command_.UsesRestoredOffsets();
    return spec;
  }

  void Close(uint32_t index) {
    consumer_.Remove({command_.target.topic, index});
    catch_ups_.End(index);
    parts_.erase(index);
  }

  void Take(TailRecords& event, Part& part) {
    part.cut.Take(&event);
    if (records_left_.has_value()) {
      event.records.resize(std::min(event.records.size(), static_cast<size_t>(*records_left_)));
      *records_left_ -= static_cast<int64_t>(event.records.size());
    }
    if (!event.records.empty()) part.printer.Print(event.records);
    RestartSilence();
  }

  void Take(const TailProgress& event, Part& part) {
    part.cut.Take(event);
    part.topic_id = event.topic_id;
    if (!part.old_end.has_value() && event.high_watermark.has_value()) {
      part.old_end = event.high_watermark;
      part.printer.NoteBeyondEnd(*part.old_end);
    }
    if (!event.stalled.empty()) catch_ups_.End(part.printer.partition().index);
    NoteStall(event, part);
    ShowPosition(event);
  }

  void Take(const TailReset& event, Part& part) {
    if (part.cut.Take(event)) part.printer.Print(event, part.topic_id);
    if (part.printer.has_gap()) with_gap_ = part.printer.partition();
  }

  void Take(const TailSnapshotPiece&, Part& part) {
    part.printer.NoteUploadedSnapshot();
    RestartSilence();
  }

  void Take(const TailSnapshotEnd& event, Part& part) { part.cut.Take(event); }

  // The other events print nothing.
  void Take(const TailEvent&, Part&) {}

  ExitCode Fail(const std::string& name, const Error& error) const {
    return session_.Fail(CallKind::kRead, absl::StrCat("tail ", name), error,
                         Suggest("offsets", {name}));
  }

  void RestartSilence() {
    if (command_.silence_max.has_value()) silence_end_ = clock_.Now() + *command_.silence_max;
  }

  // These two kinds of tail do not leave a stalled node, so no retry tells the user.
  void NoteStall(const TailProgress& event, Part& part) const {
    if (!command_.stale_ok && !command_.until_end) return;
    if (std::exchange(part.stalled, event.stalled) == event.stalled) return;
    if (event.stalled.empty()) return;
    part.printer.Note(absl::StrCat("the node may lack new records: ", event.stalled));
  }

  void ShowPosition(const TailProgress& event) const {
    if (!session_.streams.err_is_terminal || !event.next_offset.has_value()) return;
    session_.ClearProgress();
    if (command_.target.partition.has_value()) {
      session_.streams.err << (event.caught_up ? "waiting at offset " : "at offset ")
                           << event.next_offset->value();
    } else {
      session_.streams.err << "partitions being read: " << parts_.size();
    }
    if (!event.stalled.empty()) session_.streams.err << " (" << MessageLine(event.stalled) << ")";
    session_.streams.err << std::flush;
  }

  ExitCode EndOfSilence() const {
    const std::string name = command_.target.ToString();
    const std::string what = absl::StrCat("tail ", name, ": ended by --timeout");
    const auto lacks_end = [](const auto& part) { return !part.second.old_end.has_value(); };
    const bool needs_end =
        command_.until_end || std::holds_alternative<TailFromLatest>(command_.from);
    if (session_.offers_stale_ok && needs_end &&
        std::any_of(parts_.begin(), parts_.end(), lacks_end)) {
      session_.Explain(what, "no leader has named the end of the log in that time",
                       StaleOkAdvice(Suggest("quorum describe", {name}, {"--stale-ok"})));
    } else {
      session_.Explain(what, "no record arrived in that time",
                       "see where the log ends: " + Suggest("offsets", {name}));
    }
    return ExitCode::kUnreachable;
  }

  const Tail& command_;
  Session& session_;
  const SystemClock clock_;
  // All streams and offsets belong to this topic, even if it is created again meanwhile.
  std::optional<uint64_t> topic_id_;
  std::optional<int64_t> records_left_;
  // The time of --until, as long as its offsets are not known.
  std::optional<int64_t> awaited_ms_;
  bool offsets_listed_ = false;
  // A partition in which records were skipped.
  std::optional<PartitionName> with_gap_;
  std::map<uint32_t, Part> parts_;
  // Only if the command reads a whole topic.
  std::optional<GrowthWatch> growth_;
  // The partitions above this index have no stream yet.
  std::optional<uint32_t> last_opened_;
  CatchUpLimiter catch_ups_;
  // The time at which the silence is too long.
  MonoTime silence_end_ = kNever;
  // Declared before the consumer, whose callback uses it.
  StallNotices stalls_;
  Consumer consumer_;
};

ExitCode Tail::Run(Session& session) {
  session.offers_stale_ok = !stale_ok && !linearizable && !last && !until_ms;
  return TailRun(*this, session).Run();
}

const Verb<Tail> kTail("tail", kTailHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
