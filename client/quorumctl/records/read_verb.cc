#include <string>
#include <variant>

#include "absl/strings/str_cat.h"
#include "client/quorumctl/records/log_printer.h"
#include "client/quorumctl/cli/verbs.h"
#include "client/read.h"
#include "client/tail_cursor.h"

namespace quorum::client::quorumctl {

ExitCode RunVerb(const ReadRange& command, Session& session) {
  const Tail& shared = command.tail;
  const std::string name = shared.target.ToString();
  ReadSpec spec{{shared.target.topic, *shared.target.partition}};
  if (const Offset* from = std::get_if<Offset>(&shared.from)) spec.start = *from;
  spec.end = command.before;
  spec.max_records = shared.max_records;
  spec.linearizable = shared.linearizable;
  spec.min_offset = shared.min_offset;
  spec.topic_id = shared.topic_id;
  spec.last_epoch = shared.last_epoch;
  PrintTitle(shared, session);
  LogPrinter printer(shared, spec.partition, session);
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
