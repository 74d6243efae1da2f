// Downloads: loads snapshots and images from other nodes.
//
// A replica needs a snapshot if its log does not reach the start of its leader. It needs an image
// alone if a client has uploaded it, if its own fold differs, or if its copy is damaged. The head
// of a snapshot comes from the leader. The image may come from any replica, and the image store
// remembers how far it has come, also over a restart.
//
// A node that returns may need thousands of snapshots. At full speed they would take the disks and
// the network from the appends. So only a few downloads run for each peer, and all share one rate.
//
// Thread: the shard thread.

#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "base/digest.h"
#include "base/ids.h"
#include "base/log/log_start.h"
#include "base/time.h"
#include "service/shard/api/peer_messages.h"
#include "service/shard/api/peer_transport.h"
#include "service/shard/snapshots/image_shelf.h"
#include "service/shard/state/agenda.h"
#include "service/shard/state/hosted_replica.h"
#include "service/shard/state/shard_context.h"
#include "service/shard/state/steps.h"

namespace quorum::shard {

class Downloads {
 public:
  Downloads(const ShardContext& context, const ReplicaTable& replicas, ImageShelf* shelf,
            Agenda* agenda)
      : context_(context), replicas_(replicas), shelf_(*shelf), agenda_(*agenda) {}

  // Begins or ends the download of the replica, and asks for the installation of a complete
  // snapshot.
  void Look(const HostedReplica& hosted, Steps& steps);
  void Forget(PartitionId partition);

  // At the end of a round: asks for the pieces that the budgets allow.
  void SendRequests();
  MonoTime next_deadline() const { return waits_for_rate_ ? next_request_at_ : kNever; }

 private:
  // The start whose snapshot is needed, or an image.
  using Need = std::variant<OffsetAndEpoch, ImageId>;

  struct Download {
    Need need;
    // Changes with each attempt, so that the results of earlier ones are ignored.
    uint64_t attempt = 0;
    // The replica that this attempt asks. Absent between two attempts.
    std::optional<ReplicaKey> peer = std::nullopt;
    MonoTime retry_at = MonoTime::min();
    // The number of failed attempts, which chooses the next peer.
    size_t failures = 0;
    // A request or a write has not ended yet.
    bool busy = false;
    MonoTime asked_at = MonoTime::min();
    // The most bytes that the last request has asked for.
    size_t piece_bytes = 0;
    // The bytes of the head so far, and the digest that its pieces name.
    std::string head = {};
    Digest digest = {};
    // The checked head. For an image alone, only `image` is set.
    std::optional<LogStart> start = std::nullopt;
    // The store has the image up to here. Absent until the store has said so.
    std::optional<uint64_t> position = std::nullopt;
  };
  struct Peer {
    // By attempt, so that the oldest runs next.
    std::map<uint64_t, PartitionId> waiting;
    std::set<PartitionId> running;
  };

  // The most urgent one first.
  std::vector<Need> NeedsOf(const HostedReplica& hosted) const;
  void BeginAttempt(const HostedReplica& hosted, Download* download);
  void EndAttempt(PartitionId partition, Download* download);
  void Fail(PartitionId partition, Download* download);
  // Null if the attempt is over.
  Download* Find(PartitionId partition, uint64_t attempt);
  // The running download that has waited longest for its next request.
  std::optional<PartitionId> NextToAsk();
  void Ask(PartitionId partition, Download* download);
  void OnAnswer(PartitionId partition, Download* download, std::optional<LaneResponse> response);
  // Returns false if the head cannot be right.
  static bool AddToHead(const SnapshotPiece& piece, Download* download);
  void Store(PartitionId partition, Download* download, std::string bytes);
  size_t PieceBytesMax() const;
  // Delays the next request by the time that `bytes` take at the configured rate.
  void Charge(uint64_t bytes);

  const ShardContext& context_;
  const ReplicaTable& replicas_;
  ImageShelf& shelf_;
  Agenda& agenda_;
  std::map<PartitionId, Download> downloads_;
  std::map<ReplicaKey, Peer> peers_;
  uint64_t attempts_ = 0;
  // The bytes that were asked for and are not stored yet.
  size_t bytes_out_ = 0;
  MonoTime next_request_at_ = MonoTime::min();
  bool waits_for_rate_ = false;
};

}  // namespace quorum::shard
