// ShardContext: the things that all parts of a shard share, and that none of them changes: the
// configuration, the seams to the world outside, the time of the present round, and the way back to
// the shard's thread.
//
// Thread: the shard thread. `mailbox` takes completions from any thread.

#pragma once

#include <functional>
#include <map>
#include <utility>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "base/ids.h"
#include "base/mailbox.h"
#include "base/time.h"
#include "service/raft/event.h"
#include "service/shard/api/client_calls.h"
#include "service/shard/api/peer_messages.h"
#include "service/shard/api/shard_api.h"
#include "service/shard/api/shard_config.h"
#include "service/shard/state/shard_meter.h"
#include "storage/api/log_reader.h"

namespace quorum::shard {

class Steps;

// The end of work that a part has started elsewhere, such as a read from the disk. It runs in the
// next round of the shard, and may ask for steps. It may capture the part that has started the
// work, but no other part.
using Completion = std::function<void(Steps&)>;

struct PeerItem {
  LaneRequest request;
  PeerReply reply;
};

// An append keeps the time of its Post, so that a meter can tell its wait.
struct PostedAppend {
  AppendCall call;
  MonoTime at;
};

using MailboxItem = std::variant<PeerItem, ShardCall, PostedAppend, Completion>;

// Gives each caller that waits for a replica a number of its own. The numbers of all parts come
// from one source, because a replica does not know which part asks.
class TokenSource {
 public:
  raft::Token Next() { return ++last_; }

 private:
  raft::Token last_ = 0;
};

// The tokens of the callers that wait for this partition. `Waiting` has a member `partition`.
template <typename Waiting>
std::vector<raft::Token> TokensOf(PartitionId partition,
                                  const std::map<raft::Token, Waiting>& waiting) {
  std::vector<raft::Token> tokens;
  for (const auto& [token, caller] : waiting) {
    if (caller.partition == partition) tokens.push_back(token);
  }
  return tokens;
}

struct ShardContext {
  const ShardConfig config;
  const ShardSeams seams;
  Mailbox<MailboxItem>& mailbox;
  TokenSource& tokens;
  // Read once a round.
  MonoTime now = {};
  // The process is going to stop.
  bool shutting_down = false;
  // See CatalogViewCall.
  MonoTime settings_fresh_until = MonoTime::min();
  // May be null.
  ShardMeter* meter = nullptr;
};

// How a read of records that are in the log has ended: DATA_LOSS if there were none.
absl::Status StatusOfRead(const storage::ReadResult& read);

// Any thread may call this.
void PostCompletion(Mailbox<MailboxItem>& mailbox, Completion completion);

// Wraps `done`, which takes a result and Steps&, for a seam that answers on any thread.
template <typename Done>
auto OnShardThread(const ShardContext& context, Done done) {
  return [&mailbox = context.mailbox, done = std::move(done)](auto result) {
    PostCompletion(mailbox, Completion([done, result = std::move(result)](Steps& steps) mutable {
                     done(std::move(result), steps);
                   }));
  };
}

// Reads records of a log from the disk. `done` runs on the shard's thread.
void ReadLog(const ShardContext& context, const storage::ReadRequest& request,
             std::function<void(const storage::ReadResult&, Steps&)> done);

}  // namespace quorum::shard
