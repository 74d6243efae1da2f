#include "service/shard/state/shard_context.h"

#include <functional>
#include <utility>

namespace quorum::shard {

void PostCompletion(Mailbox<MailboxItem>& mailbox, Completion completion) {
  mailbox.PostOwn(std::move(completion));
}

absl::Status StatusOfRead(const storage::ReadResult& read) {
  if (!read.ok()) return read.status();
  if (read->empty()) return absl::DataLossError("Records are missing.");
  return absl::OkStatus();
}

void ReadLog(const ShardContext& context, const storage::ReadRequest& request,
             std::function<void(const storage::ReadResult&, Steps&)> done) {
  context.seams.reader.Read(request, OnShardThread(context, std::move(done)));
}

}  // namespace quorum::shard
