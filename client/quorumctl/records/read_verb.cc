#include <string>
#include <variant>

#include "absl/strings/str_cat.h"
#include "client/cpp/read/tail_cursor.h"
#include "client/quorumctl/cli/suggestion.h"
#include "client/quorumctl/records/log_printer.h"
#include "client/quorumctl/records/reading.h"
#include "client/read.h"

namespace quorum::client::quorumctl {
namespace {

struct ReadRange : RecordReadCommand {
  PartitionName partition;
  // Empty: the high watermark.
  std::optional<Offset> before;

  void Declare(Options& options) override {
    options.Partition(&partition);
    options.Number("--before", &before, 0, kOffsetMax, "Stop before this offset");
    DeclareShared(options, "earliest or an offset");
  }

  std::string Check(const Globals& globals) override {
    target = {partition.topic, partition.index};
    if (!std::holds_alternative<TailFromLatest>(from)) return RecordReadCommand::Check(globals);
    return "read does not wait for new records; use tail --from=latest";
  }

  ExitCode Run(Session& session) override {
    session.offers_stale_ok = !stale_ok && !linearizable;
    const std::string name = target.ToString();
    ReadSpec spec{partition};
    if (const Offset* start = std::get_if<Offset>(&from)) spec.start = *start;
    spec.end = before;
    spec.max_records = max_records;
    spec.linearizable = linearizable;
    spec.stale_ok = stale_ok;
    spec.min_offset = min_offset;
    spec.topic_id = topic_id;
    spec.last_epoch = last_epoch;
    spec.restored_offsets = UsesRestoredOffsets();
    PrintTitle(*this, session);
    LogPrinter printer(*this, spec.partition, session);
    for (bool more = true; more && session.streams.out;) {
      Result<v1::ReadResponse> result = ReadLog(session.client, spec, session.Call());
      if (!result.ok()) {
        return session.Fail(CallKind::kRead, absl::StrCat("read ", name), result.error(),
                            Suggest("offsets", {name}));
      }
      v1::ReadResponse& page = result.value();
      if (page.has_snapshot_begin()) {
        const v1::TailResponse::Reset& reset = page.snapshot_begin();
        printer.Print(TailReset{true, Offset(reset.snapshot().end_offset()), reset.kind()},
                      page.has_topic_id() ? std::optional(page.topic_id()) : std::nullopt);
      } else if (page.batches().empty() && page.has_high_watermark()) {
        printer.NoteBeyondEnd(Offset(page.high_watermark()));
      }
      if (!page.snapshot_data().empty()) printer.NoteUploadedSnapshot();
      for (v1::RecordBatch& batch : *page.mutable_batches()) {
        if (spec.max_records.has_value()) *spec.max_records -= batch.records_size();
        printer.Print(TakeRecords(&batch));
      }
      more = ContinueAfter(page, &spec) && spec.max_records.value_or(1) > 0;
    }
    session.ClearProgress();
    return ExitCode::kDone;
  }
};

const Verb<ReadRange> kReadRange("read", R"(Read a range of committed records, without waiting.

Examples:
  quorumctl read orders:0 --from=17 --before=20
  quorumctl read orders:0 --stale-ok -o json
  quorumctl read orders:0 --max=10 -o json-text

The output is the same as that of tail. It includes every append that was acknowledged before the
command, which needs a leader. With --stale-ok or --min-offset, any replica may answer.

The command fails if records of the range were deleted. If a snapshot has replaced them, it prints
the whole snapshot. To start among the records of a restore, name the restored topic with --id.)");

}  // namespace
}  // namespace quorum::client::quorumctl
