#include "service/shard/state/incarnations.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "base/plant.h"

namespace quorum::shard {
namespace {

// The planted bug: a start counts if its number is not below the newest known one.
bool HasNewestNumber(const ShardContext& context, const PeerIdentity& peer) {
  const DirectoryStarts known = context.seams.starts.Find(peer.key.directory);
  Incarnation newest;
  if (known.registered.has_value()) newest = known.registered->id.number;
  if (known.newer.has_value()) newest = std::max(newest, known.newer->id.number);
  return peer.incarnation.value_or(newest) >= newest;
}

}  // namespace

PeerIdentity OwnIdentity(const ShardContext& context, bool past) {
  const KnownStarts& starts = context.seams.starts;
  PeerIdentity own{context.config.self, context.config.incarnation};
  own.nonce = starts.own().present.nonce;
  own.write = starts.own_write();
  if (past) own.past = starts.own().past;
  return own;
}

KnownStarts::Verdict JudgeStart(const ShardContext& context, const PeerIdentity& peer) {
  if (Planted(Plant::kFenceIsACounter)) {
    return HasNewestNumber(context, peer) ? KnownStarts::Verdict::kCounts
                                          : KnownStarts::Verdict::kFenced;
  }
  const StartId start{peer.incarnation.value_or(Incarnation(0)), peer.nonce};
  if (Planted(Plant::kOlderStartAcknowledges) && !HasNewestNumber(context, peer)) {
    return KnownStarts::Verdict::kCounts;
  }
  if (Planted(Plant::kImagePassesByItsNonces)) {
    std::vector<PastStart> past = peer.past;
    for (PastStart& before : past) before.last_write = UINT64_MAX;
    return context.seams.starts.Hear(peer.key.directory, start, past, peer.write);
  }
  return context.seams.starts.Hear(peer.key.directory, start, peer.past, peer.write);
}

bool IsTooLongAgo(const ShardContext& context, const PeerIdentity& peer) {
  const DirectoryStarts known = context.seams.starts.Find(peer.key.directory);
  const StartId start{peer.incarnation.value_or(Incarnation(0)), peer.nonce};
  bool untold = false;
  for (const std::optional<HeardStart>& heard : {known.registered, known.newer}) {
    if (!heard.has_value()) continue;
    const StartRelation relation = Compare(start, peer.past, *heard);
    if (IsRemembered(relation)) continue;
    if (relation != StartRelation::kNotTold) return false;
    untold = true;
  }
  return untold;
}

std::optional<LaneResponse> TakeAnswer(const ShardContext& context,
                                       std::optional<LaneResponse> response) {
  if (!response.has_value()) return response;
  if (const auto* refused = std::get_if<RefusedRequest>(&response->body)) {
    if (refused->error == EnvelopeError::kFencedStart) {
      context.seams.starts.NoteFenced(context.now);
    }
    return response;
  }
  if (JudgeStart(context, response->responder) == KnownStarts::Verdict::kFenced) {
    return std::nullopt;
  }
  return response;
}

LaneResponse Respond(const ShardContext& context, LaneResponseBody body) {
  // The two ends of a session have introduced themselves when it was opened.
  const auto* fetched = std::get_if<FetchAnswer>(&body);
  const bool known =
      fetched != nullptr && fetched->session.has_value() && fetched->session->answer_number > 1;
  return LaneResponse{OwnIdentity(context, !known), std::move(body)};
}

std::optional<LaneResponse> FromAsked(const ShardContext& context, const ReplicaKey& asked,
                                      std::optional<LaneResponse> response) {
  if (!response.has_value() || response->responder.key == asked) return response;
  // A refusal of the whole request says nothing of any partition.
  if (std::holds_alternative<RefusedRequest>(response->body)) return response;
  context.seams.observer.OnMisroutedAnswer(asked, response->responder.key);
  return std::nullopt;
}

}  // namespace quorum::shard
