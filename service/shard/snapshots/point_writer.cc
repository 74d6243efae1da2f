#include "service/shard/snapshots/point_writer.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <variant>

#include "base/log/control_record.h"
#include "service/shard/peers/agreement.h"

namespace quorum::shard {

bool PointWriter::MayAppend(const HostedReplica& hosted) const {
  const raft::Replica& replica = hosted.replica;
  if (!replica.is_ready_leader()) return false;
  // The core would refuse the record.
  if (replica.hands_over()) return false;
  const size_t pending = std::get<raft::Leader>(replica.state().role).pending_appends.size();
  if (pending >= context_.config.raft.appends_in_flight_max) return false;
  if (replica.log().end() + 1 >= kOffsetLimit) return false;
  return hosted.points().Newest() == hosted.points().NewestCommitted();
}

bool PointWriter::Adopt(const HostedReplica& hosted, const ImageId& image, Offset start_max,
                        Steps& steps) const {
  Offset start = hosted.points().Newest()->adopted.start;
  for (const PointState* candidate : hosted.points().Adoptable()) {
    if (candidate->offset() > start_max || candidate->summary.data_end > image.end) continue;
    start = candidate->offset();
    break;
  }
  if (AgreedPoint(hosted) < start) return false;
  Append(hosted, steps, std::nullopt, Adoption{start, image});
  return true;
}

// Only a recovery from a lost majority can cause that. A survivor may have installed a start, and
// not yet have fetched the record that adopts it. The replicas would then keep two images, and a
// restored partition would wait for an upload that it already has.
bool PointWriter::AdoptOwnStart(const HostedReplica& hosted, Steps& steps) const {
  const LogStart& own = hosted.points().start();
  if (own.state == nullptr) return false;
  const Adoption& logged = hosted.points().Newest()->adopted;
  const Adoption adopt{std::max(logged.start, own.point().offset),
                       Replaces(own.image, logged.image) ? own.image : logged.image};
  // A log can end below its image only after most disks have lost committed records.
  if (adopt == logged || adopt.image.end > hosted.replica.log().end()) return false;
  Append(hosted, steps, std::nullopt, adopt);
  return true;
}

void PointWriter::Append(const HostedReplica& hosted, Steps& steps,
                         const std::optional<ImageOffer>& offer,
                         const std::optional<Adoption>& adopt) const {
  LogPoint point;
  point.offer = offer;
  point.adopt = adopt;
  const std::optional<AgreedTime> time = AgreeOnTime(context_, sessions_, hosted);
  if (time.has_value()) point.time_ms = time->latest;
  const ProducerSummary& log = hosted.log.derived.producers().summary();
  if (!log.digest.has_value()) point.bytes_before = log.bytes;
  // Nobody waits under this token. The parts see the commit in the log.
  steps.Add({hosted.id, raft::AppendRequested{context_.tokens.Next(), 1, std::nullopt},
             EncodeControlBatch({point}, 0)});
}

}  // namespace quorum::shard
