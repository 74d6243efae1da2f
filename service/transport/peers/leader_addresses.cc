#include "service/transport/peers/leader_addresses.h"

#include <optional>
#include <set>
#include <variant>

#include "base/overloaded.h"

namespace quorum::transport {
namespace {

template <typename Entries>
std::set<ReplicaKey> LeadersIn(const Entries& entries, const ReplicaKey& responder) {
  std::set<ReplicaKey> leaders;
  for (const auto& entry : entries) {
    const std::optional<ReplicaKey>& leader = entry.header.leader;
    if (leader.has_value() && *leader != responder) leaders.insert(*leader);
  }
  return leaders;
}

}  // namespace

std::vector<KnownAddress> LeaderAddresses(const AddressBook& addresses,
                                          const shard::LaneResponse& answer) {
  const ReplicaKey& responder = answer.responder.key;
  const std::set<ReplicaKey> leaders = std::visit(
      Overloaded{
          [&](const shard::HeaderAnswer& body) { return LeadersIn(body.entries, responder); },
          [&](const shard::FetchAnswer& body) { return LeadersIn(body.entries, responder); },
          [](const shard::SnapshotAnswer&) { return std::set<ReplicaKey>(); },
          [](const shard::RefusedRequest&) { return std::set<ReplicaKey>(); }},
      answer.body);
  std::vector<KnownAddress> found;
  for (const ReplicaKey& leader : leaders) {
    const std::optional<KnownAddress> known = addresses.Describe(leader);
    if (known.has_value()) found.push_back(*known);
  }
  return found;
}

}  // namespace quorum::transport
