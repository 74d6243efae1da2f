// Builds a new catalog from an image of `__metadata`, when the records that this node needs next
// were folded away (docs/internals/snapshots.md).
//
// An image has no tombstones, so it cannot be applied to the old catalog: deleted topics would
// stay. And a part of an image is no catalog that ever existed: it lacks live topics, and this node
// would delete their data. So the image is read into a second catalog, which replaces the first one
// when the digest has proved it complete. Replicas are created and deleted again only after the log
// above the image was read too.

#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "service/base/record_image.h"
#include "service/controller/controller_state.h"

namespace quorum::controller {

namespace {

// After so many reads without bytes, the node looks for the catalog again from the beginning.
constexpr int kFailuresMax = 10;

absl::Status ApplyPiece(const ControllerConfig& config, const std::string& bytes,
                        CatalogLoad* load) {
  load->parser.Feed(bytes);
  while (const ImageEntry* entry = load->parser.Next()) {
    for (const RecordView& view : entry->records) {
      const auto record = ReadRecord(config, CopyRecord(view));
      if (!record.ok()) return record.status();
      // Every node skips the same contradictory records.
      if (record->has_value()) (void)load->catalog.Apply(view.offset, **record);
    }
  }
  return load->parser.status();
}

// The image was replaced or is damaged. If it is this node's own, its repair may take long.
void Abandon(ControllerState& state) {
  const bool own = !state.load->from.has_value();
  state.load.reset();
  state.read_at = state.now + state.config.retry;
  if (own) FollowElsewhere(state);
}

void Finish(ControllerState& state) {
  CatalogLoad& load = *state.load;
  // The digest comes first, because damage on the way must not stop this node permanently.
  if (load.hash.Finish() != load.image.digest) {
    Abandon(state);
    return;
  }
  load.fault.Update(load.parser.Finish());
  if (load.fault.ok()) {
    load.catalog.AdvanceTo(load.image.end);
    ReplaceCatalog(state, std::move(load.catalog));
  } else {
    StopFollowing(state, load.fault);
  }
  state.load.reset();
}

void TakePiece(ControllerState& state, shard::SnapshotError error, const std::string& bytes) {
  CatalogLoad& load = *state.load;
  state.reading = false;
  if (error != shard::SnapshotError::kNone || bytes.empty()) {
    state.read_at = state.now + state.config.retry;
    const bool gone = error == shard::SnapshotError::kSnapshotNotFound;
    if (gone || ++load.failures == kFailuresMax) Abandon(state);
    return;
  }
  state.read_at = state.now;
  load.failures = 0;
  load.position += bytes.size();
  load.hash.Add(bytes);
  if (load.fault.ok()) load.fault = ApplyPiece(state.config, bytes, &load);
  if (load.position >= load.image.size) Finish(state);
}

}  // namespace

void BeginLoad(ControllerState& state, const ImageId& image,
               const std::optional<ReplicaKey>& from) {
  if (image.kind != ImageKind::kFold || image.end <= state.catalog.position()) {
    state.read_at = state.now + state.config.retry;
    return;
  }
  state.caught_up = false;
  state.views.SetCaughtUp(false);
  if (state.leads) StopLeading(state);
  // The first read after the load must not wait for news.
  state.seen_high_watermark.reset();
  state.load.emplace(image, from);
}

void ContinueLoad(ControllerState& state) {
  const CatalogLoad& load = *state.load;
  if (load.from.has_value()) {
    FetchPiece(state, *load.from, {kMetadataPartition, load.image, load.position},
               [](ControllerState& owner, const shard::SnapshotPiece& piece) {
                 TakePiece(owner, piece.error, piece.bytes);
               });
    return;
  }
  Mailbox<Task>* mailbox = &state.mailbox;
  shard::ReadImageCall call;
  call.partition = kMetadataPartition;
  call.image = load.image;
  call.position = load.position;
  call.max_bytes = state.config.image_piece_bytes;
  call.done = [mailbox](shard::ReadImageResult result) {
    PostOwn(mailbox, [result = std::move(result)](ControllerState& owner) {
      TakePiece(owner, result.error, result.bytes);
    });
  };
  state.reading = PostTo(state, kMetadataPartition, std::move(call));
  if (!state.reading) state.read_at = state.now + state.config.retry;
}

}  // namespace quorum::controller
