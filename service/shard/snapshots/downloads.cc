#include "service/shard/snapshots/downloads.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/little_endian.h"
#include "base/log/snapshot_codec.h"
#include "base/plant.h"
#include "service/shard/state/incarnations.h"

namespace quorum::shard {

namespace {

// At a low rate the pieces are smaller, so that a download is not silent for long.
constexpr uint64_t kPiecesASecondMin = 4;
// No log has held more bytes. A forged count near 2^63 would soon pass the range that the disk
// stores.
constexpr uint64_t kLogBytesMax = uint64_t{3} << 61;

// The replicas that may hold the bytes, the leader first.
std::vector<ReplicaKey> SourcesOf(const raft::Replica& replica) {
  const std::optional<ReplicaKey>& leader = replica.election().leader;
  std::vector<ReplicaKey> sources = raft::Acquaintances(replica.state(), leader);
  if (leader.has_value() && leader != replica.state().self)
    sources.insert(sources.begin(), *leader);
  return sources;
}

}  // namespace

std::vector<Downloads::Need> Downloads::NeedsOf(const HostedReplica& hosted) const {
  std::vector<Need> needs;
  if (hosted.replica.quarantine().has_value() || context_.shutting_down) return needs;
  if (hosted.replica.loading().has_value()) return {*hosted.replica.loading()};
  const auto add = [&](const ImageId& image) {
    // The fold that runs here will most likely make the same bytes.
    if (shelf_.Holds(hosted.id, image) || shelf_.Folding(hosted.id) == image.end) return;
    if (std::count(needs.begin(), needs.end(), Need(image)) == 0) needs.push_back(image);
  };
  const ImageId& present = hosted.points().start().image;
  const PointState* newest = hosted.points().Newest();
  if (newest != nullptr && newest->offer.has_value() && !Leads(hosted.replica) &&
      newest->epoch == hosted.replica.election().epoch && Replaces(newest->offer->image, present)) {
    add(newest->offer->image);
  }
  const PointState* committed = hosted.points().NewestCommitted();
  const bool replaced = committed != nullptr && Replaces(committed->adopted.image, present);
  add(replaced ? committed->adopted.image : present);
  return needs;
}

void Downloads::Look(const HostedReplica& hosted, Steps& steps) {
  const PartitionId id = hosted.id;
  agenda_.SetAlarm(id, Alarm::kImageMissing,
                   shelf_.Holds(id, hosted.points().start().image)
                       ? ""
                       : "The snapshot of this replica is missing or corrupt. The replica is "
                         "requesting a copy from its peers.");
  std::vector<Need> needs = NeedsOf(hosted);
  const auto found = downloads_.find(id);
  if (found != downloads_.end()) {
    const Download& old = found->second;
    if (Planted(Plant::kLateDownloadIsInstalled) && needs.empty() && old.need.index() == 0) {
      needs.push_back(old.need);
    }
    const auto same = std::find(needs.begin(), needs.end(), old.need);
    if (same == needs.end()) {
      Forget(id);
    } else if (needs.size() > 1 && !old.peer.has_value() &&
               old.failures >= SourcesOf(hosted.replica).size() && old.retry_at <= context_.now) {
      // Nobody has this image, which must not keep the replica from loading the other one.
      needs.erase(same);
      Forget(id);
    }
  }
  if (needs.empty()) return;
  Download& download = downloads_.try_emplace(id, Download{needs.front()}).first->second;
  const std::optional<LogStart>& start = download.start;
  if (start.has_value() && start->state != nullptr && shelf_.Holds(id, start->image)) {
    StepWanted step{id, raft::SnapshotLoaded{start->point(), start->state->voters}};
    step.start = *start;
    steps.Add(std::move(step));
    Forget(id);
  } else if (download.retry_at > context_.now) {
    agenda_.LookAt(id, download.retry_at);
  } else if (!download.peer.has_value()) {
    BeginAttempt(hosted, &download);
  }
}

void Downloads::Forget(PartitionId partition) {
  const auto found = downloads_.find(partition);
  if (found == downloads_.end()) return;
  EndAttempt(partition, &found->second);
  downloads_.erase(found);
  agenda_.SetAlarm(partition, Alarm::kNoRoom, "");
}

void Downloads::BeginAttempt(const HostedReplica& hosted, Download* download) {
  const std::vector<ReplicaKey> sources = SourcesOf(hosted.replica);
  if (sources.empty()) return;
  size_t turn = download->failures % sources.size();
  if (const auto* image = std::get_if<ImageId>(&download->need)) {
    download->start = LogStart{nullptr, *image};
  } else if (turn == 0 || !download->start.has_value()) {
    // Only the leader is asked for the head. It may have a newer image for the same start by now.
    download->start.reset();
    download->failures = turn = 0;
  }
  download->attempt = ++attempts_;
  download->peer = sources[turn];
  Peer& peer = peers_[sources[turn]];
  // The node needs its catalog before anything else.
  if (hosted.id == kMetadataPartition) {
    peer.running.insert(hosted.id);
  } else {
    peer.waiting.emplace(download->attempt, hosted.id);
  }
}

void Downloads::EndAttempt(PartitionId partition, Download* download) {
  if (!download->peer.has_value()) return;
  Peer& peer = peers_.at(*download->peer);
  peer.waiting.erase(download->attempt);
  peer.running.erase(partition);
  if (peer.waiting.empty() && peer.running.empty()) peers_.erase(*download->peer);
  download->peer.reset();
  download->position.reset();
  download->attempt = 0;
  download->busy = false;
}

void Downloads::Fail(PartitionId partition, Download* download) {
  EndAttempt(partition, download);
  ++download->failures;
  download->retry_at = context_.now + context_.config.snapshots.retry;
  agenda_.LookNow(partition);
}

Downloads::Download* Downloads::Find(PartitionId partition, uint64_t attempt) {
  const auto found = downloads_.find(partition);
  return found != downloads_.end() && found->second.attempt == attempt ? &found->second : nullptr;
}

size_t Downloads::PieceBytesMax() const {
  const SnapshotConfig& config = context_.config.snapshots;
  return std::max<size_t>(1, std::min<uint64_t>({config.piece_bytes_max, config.memory,
                                                 config.rate / kPiecesASecondMin}));
}

void Downloads::Charge(uint64_t bytes) {
  const double seconds =
      static_cast<double>(bytes) / static_cast<double>(context_.config.snapshots.rate);
  const auto time = std::chrono::duration_cast<Duration>(std::chrono::duration<double>(seconds));
  next_request_at_ = std::max(next_request_at_, context_.now) + time;
}

std::optional<PartitionId> Downloads::NextToAsk() {
  std::optional<PartitionId> next;
  for (auto& [key, peer] : peers_) {
    while (!peer.waiting.empty() &&
           peer.running.size() < context_.config.snapshots.downloads_per_peer_max) {
      peer.running.insert(peer.waiting.extract(peer.waiting.begin()).mapped());
    }
    for (const PartitionId& id : peer.running) {
      Download& download = downloads_.at(id);
      // A complete download only waits for the next look.
      if (download.busy ||
          (download.start.has_value() && shelf_.Holds(id, download.start->image))) {
        continue;
      }
      if (download.start.has_value() && !download.position.has_value()) {
        // The store checks its room, and says how much it has from earlier attempts.
        Store(id, &download, "");
      } else if (!next.has_value() || download.asked_at < downloads_.at(*next).asked_at) {
        next = id;
      }
    }
  }
  return next;
}

void Downloads::SendRequests() {
  waits_for_rate_ = false;
  while (const std::optional<PartitionId> id = NextToAsk()) {
    Download& download = downloads_.at(*id);
    if (bytes_out_ > 0 && bytes_out_ + PieceBytesMax() > context_.config.snapshots.memory) {
      return;
    }
    waits_for_rate_ = next_request_at_ > context_.now;
    if (waits_for_rate_) return;
    Ask(*id, &download);
  }
}

void Downloads::Ask(PartitionId partition, Download* download) {
  const ShardConfig& config = context_.config;
  SnapshotEntry entry{partition, download->need, download->head.size()};
  const ReplicaKey peer = *download->peer;
  const PeerWindows::Budget grant = context_.seams.windows.Ask(
      config.WindowRules(), peer, partition, PieceBytesMax(), context_.now);
  download->piece_bytes = grant.bytes;
  size_t bytes = grant.bytes;
  // The size of a head is not known before, so its bytes are charged when they come.
  if (download->start.has_value()) {
    entry = SnapshotEntry{partition, download->start->image, *download->position};
    bytes = std::min<uint64_t>(bytes, download->start->image.size - entry.position);
    Charge(bytes);
  }
  if (download->asked_at == MonoTime::min()) {
    Charge(std::min(config.snapshots.request_cost_min, config.snapshots.rate / kPiecesASecondMin));
  }
  download->busy = true;
  download->asked_at = context_.now;
  bytes_out_ += bytes;

  const Envelope envelope{config.cluster_id, OwnIdentity(context_, true),
                          PeerIdentity{peer, std::nullopt}, replicas_.Find(partition)->lane};
  const auto ended = [this, partition, peer, bytes, grant, attempt = download->attempt](
                         PeerResult result, Steps&) {
    context_.seams.windows.End(context_.config.WindowRules(), grant,
                               ArrivalOf(result.response, /*may_have_waited=*/false), context_.now);
    bytes_out_ -= bytes;
    Download* asked = Find(partition, attempt);
    if (asked == nullptr) return;
    OnAnswer(partition, asked,
             TakeAnswer(context_, FromAsked(context_, peer, std::move(result.response))));
  };
  context_.seams.transport.Send(LaneRequest{envelope, SnapshotBatch{AsReplica{}, bytes, {entry}}},
                                config.raft.request_timeout, OnShardThread(context_, ended));
}

void Downloads::OnAnswer(PartitionId partition, Download* download,
                         std::optional<LaneResponse> response) {
  download->busy = false;
  auto* answer = response.has_value() ? std::get_if<SnapshotAnswer>(&response->body) : nullptr;
  if (answer == nullptr || answer->entries.size() != 1) {
    Fail(partition, download);
    return;
  }
  SnapshotPiece& piece = answer->entries.front();
  bool sound = piece.partition == partition && piece.error == SnapshotError::kNone &&
               !piece.bytes.empty() && piece.bytes.size() <= download->piece_bytes;
  const bool of_image = download->start.has_value();
  if (of_image) {
    const ImageId& image = download->start->image;
    // A follower may ask for an image that is only offered, and that the peer still loads.
    const bool lacks = piece.error == SnapshotError::kSnapshotNotFound &&
                       Leads(replicas_.Find(partition)->replica);
    shelf_.NoteAnswer(partition, image, *download->peer, lacks);
    sound = sound && piece.digest == image.digest && piece.size == image.size &&
            piece.position == download->position &&
            piece.bytes.size() <= image.size - piece.position;
  }
  if (!sound || (!of_image && !AddToHead(piece, download))) {
    download->head.clear();
    Fail(partition, download);
    return;
  }
  context_.seams.observer.OnDownloaded(piece.bytes.size());
  if (of_image) {
    Store(partition, download, std::move(piece.bytes));
  } else {
    Charge(piece.bytes.size());
    agenda_.LookNow(partition);
  }
}

bool Downloads::AddToHead(const SnapshotPiece& piece, Download* download) {
  std::string& head = download->head;
  if (head.empty()) download->digest = piece.digest;
  if (piece.position != head.size() || piece.digest != download->digest) return false;
  head += piece.bytes;
  if (head.size() < kSnapshotSizeBytes) return true;
  const uint64_t size = ReadLittleEndian(absl::string_view(head).substr(0, kSnapshotSizeBytes));
  if (size > kSnapshotHeadMax || head.size() > size) return false;
  if (head.size() < size) return true;

  const std::string whole = std::exchange(head, {});
  if (DigestOf(whole) != download->digest) return false;
  absl::StatusOr<LogStart> start =
      DecodeLogStart(absl::string_view(whole).substr(kSnapshotSizeBytes));
  if (!start.ok() || Need(start->point()) != download->need ||
      piece.size != size + start->image.size || start->state->summary.bytes > kLogBytesMax) {
    return false;
  }
  download->start = *std::move(start);
  return true;
}

void Downloads::Store(PartitionId partition, Download* download, std::string bytes) {
  download->busy = true;
  const size_t size = bytes.size();
  bytes_out_ += size;
  const auto ended = [this, partition, size, attempt = download->attempt](
                         const absl::StatusOr<storage::ImageWriteProgress>& progress, Steps&) {
    bytes_out_ -= size;
    Download* stored = Find(partition, attempt);
    if (stored == nullptr) return;
    stored->busy = false;
    agenda_.SetAlarm(
        partition, Alarm::kNoRoom,
        absl::IsResourceExhausted(progress.status())
            ? absl::StrCat("Not enough free space for a snapshot of ", stored->start->image.size,
                           " bytes. Free some space on this replica's disk.")
            : "");
    if (progress.ok()) {
      stored->position = progress->position;
    } else {
      Fail(partition, stored);
    }
  };
  shelf_.Write(partition, download->start->image, download->position.value_or(0), std::move(bytes),
               ended);
}

}  // namespace quorum::shard
