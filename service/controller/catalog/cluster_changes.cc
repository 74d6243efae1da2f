// Decides about registrations, the format level and producer ids (judgement.h).

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/log/control_record.h"
#include "service/controller/catalog/judgement.h"
#include "service/shard/api/peer_messages.h"

namespace quorum::controller {

namespace {

// The fault of a registration; empty if it is complete and within the limits.
std::string FindFault(const BrokerRegistration& registration) {
  if (registration.endpoints.empty() || registration.key.id < NodeId(1) ||
      registration.key.directory.IsZero() || registration.incarnation < Incarnation(1)) {
    return "a registration must name a node, a directory, an incarnation and an endpoint";
  }
  if (registration.incarnation >= shard::kIncarnationLimit) {
    return "the incarnation is out of range";
  }
  if (registration.endpoints.size() > kEndpointsMax) {
    return absl::StrCat("at most ", kEndpointsMax, " endpoints");
  }
  for (const NodeEndpoint& endpoint : registration.endpoints) {
    if (endpoint.listener.size() > kEndpointTextMax || endpoint.address.size() > kEndpointTextMax) {
      return absl::StrCat("a listener or an address is longer than ", kEndpointTextMax, " bytes");
    }
  }
  if (registration.software_version.size() > kSoftwareVersionMax) {
    return absl::StrCat("the software version is longer than ", kSoftwareVersionMax, " bytes");
  }
  if (registration.rack.size() > kRackMax) {
    return absl::StrCat("the rack is longer than ", kRackMax, " bytes");
  }
  return "";
}

// The refusal of a directory or a program that cannot belong to this cluster; absent if both can.
std::optional<Judgement> RefuseMisfit(const Facts& facts, const DirectoryId& directory,
                                      uint32_t lane_count, ClusterLevel supported) {
  if (lane_count != facts.config.lane_count) {
    return Refuse(ControllerError::kInconsistentLaneCount,
                  absl::StrCat("the cluster has ", facts.config.lane_count,
                               " lanes, the directory was formatted with ", lane_count));
  }
  const ClusterLevel cluster{facts.catalog.format_level()};
  if (supported.level < cluster.level) {
    return Refuse(ControllerError::kUnsupportedLevel,
                  ExplainUnsupportedLevel(cluster, supported.level));
  }
  return RefuseRetired(facts, directory);
}

Judgement RefuseStart(const Facts& facts, const BrokerRegistration& registration,
                      StartVerdict verdict) {
  if (verdict == StartVerdict::kSuperseded) {
    return Refuse(ControllerError::kFencedIncarnation,
                  "a newer process of this data directory has registered");
  }
  if (verdict == StartVerdict::kUncertain) {
    return Refuse(
        ControllerError::kDuplicateRegistration,
        "the cluster knows earlier starts of this data directory that this process does not name");
  }
  Judgement judgement = Refuse(ControllerError::kFencedIncarnation, kForgetfulDirectory);
  judgement.result.directory_refused = true;
  if (const auto directory = RecordVerdict(facts, registration, false)) judgement.Write(*directory);
  return judgement;
}

// The nodes that are not known to support `level`. A voter of `__metadata` counts even if it has
// never registered, because the catalog may need its vote.
std::set<NodeId> FindBlocking(const Facts& facts, uint32_t level) {
  std::set<NodeId> blocking;
  for (const Voter& voter : facts.nodes.metadata_voters) {
    if (facts.catalog.FindBroker(voter.key.id) == nullptr) blocking.insert(voter.key.id);
  }
  for (const auto& [id, broker] : facts.catalog.brokers()) {
    if (broker.format_level < level) blocking.insert(id);
  }
  return blocking;
}

std::string JoinIds(const std::set<NodeId>& ids) {
  return absl::StrJoin(ids, ", ",
                       [](std::string* out, NodeId id) { absl::StrAppend(out, id.value()); });
}

Judgement RefuseUpgrade(const Facts& facts, uint32_t level, const std::set<NodeId>& blocking) {
  Judgement judgement = Refuse(
      ControllerError::kUpgradeBlocked,
      absl::StrCat("these nodes have not registered with a version that supports format level ",
                   level, ": ", JoinIds(blocking),
                   "; start them with this version, or name those that are lost with --without"));
  std::vector<int32_t> drained;
  for (const NodeId id : blocking) {
    if (facts.catalog.FindDrain(id) != nullptr) drained.push_back(id.value());
  }
  if (!drained.empty()) {
    absl::StrAppend(&judgement.result.message,
                    ". Drained nodes need not run: give --without=", absl::StrJoin(drained, ","),
                    ", and they can still return with this version");
  }
  judgement.result.blocking_nodes.assign(blocking.begin(), blocking.end());
  return judgement;
}

Judgement JudgeHigherLevel(const Facts& facts, const ClusterUpgrade& upgrade, uint32_t level) {
  const std::set<NodeId> behind = FindBlocking(facts, level);
  std::set<NodeId> blocking = behind;
  for (const NodeId id : upgrade.without) {
    if (facts.nodes.live.count(id) > 0) {
      return RefuseField(
          "without_node_ids",
          absl::StrCat("node ", id.value(), " is alive; only lost nodes can be left out"));
    }
    if (behind.count(id) == 0 && facts.catalog.FindBroker(id) == nullptr) {
      return RefuseField("without_node_ids", absl::StrCat("the cluster has no node ", id.value()));
    }
    blocking.erase(id);
  }
  if (!blocking.empty()) return RefuseUpgrade(facts, level, blocking);
  return RaiseLevel(facts, level,
                    NextIds{facts.catalog.next_topic_id(), facts.catalog.next_producer_id()});
}

}  // namespace

Judgement RaiseLevel(const Facts& facts, uint32_t level, const NextIds& next) {
  Judgement judgement;
  // The level comes first, so that an older program ends before it meets a record of a new kind.
  judgement.Write(ClusterLevel{level});
  // A program without producers wrote 0 as the next producer id. If its record were the newest one,
  // a fold would forget the ids that are in use.
  judgement.Write(next);
  // Only the voter set names a founder that has never registered, and that set may change from now
  // on. Without a record, the id of the founder could be generated for another node.
  for (const Voter& voter : facts.nodes.metadata_voters) {
    const ReplicaKey& key = voter.key;
    if (facts.catalog.FindDirectory(key.directory) != nullptr) continue;
    judgement.Write(Directory{key.directory, key.id, {}, {}});
  }
  return judgement;
}

bool IsBelowLowestLevel(const Facts& facts) {
  return facts.catalog.format_level() < facts.config.format_level_min();
}

bool IsRaiseDue(const Facts& facts) {
  if (!IsBelowLowestLevel(facts)) return false;
  const std::set<NodeId> older = FindBlocking(facts, facts.config.format_level_min());
  const auto may_live = [&](NodeId id) {
    return !facts.liveness_known || facts.nodes.live.count(id) > 0;
  };
  return std::none_of(older.begin(), older.end(), may_live);
}

Judgement Judge(const Facts& facts, const LevelRaise&) {
  if (!IsRaiseDue(facts)) return Judgement();
  return RaiseLevel(facts, facts.config.format_level_min(),
                    NextIds{facts.catalog.next_topic_id(), facts.catalog.next_producer_id()});
}

// The raise waits for the registrations, so these must pass.
std::optional<Judgement> HoldForRaise(const Facts& facts, const ChangeRequest& request) {
  const auto* of_node = std::get_if<NodeRequest>(&request);
  const bool registers = of_node != nullptr && std::holds_alternative<BrokerRegistration>(*of_node);
  if (!IsBelowLowestLevel(facts) || registers || std::holds_alternative<ClusterUpgrade>(request)) {
    return std::nullopt;
  }
  const uint32_t level = facts.config.format_level_min();
  return Refuse(ControllerError::kLevelTooLow,
                absl::StrCat("the cluster makes no change until it has raised itself to format "
                             "level ",
                             level,
                             ". It waits for the nodes that have not registered "
                             "with a version of that level (",
                             JoinIds(FindBlocking(facts, level)),
                             "): start them with this version, or stop them"));
}

std::string ExplainUnsupportedLevel(ClusterLevel cluster, uint32_t supported) {
  return absl::StrCat("the cluster has format level ", cluster.level,
                      ", and this version supports only level ", supported,
                      "; start a newer version");
}

Judgement Judge(const Facts& facts, const NodeRequest& request) {
  return std::visit([&facts](const auto& kind) { return Judge(facts, kind); }, request);
}

Judgement Judge(const Facts& facts, const NodeIdRequest& request) {
  if (request.directory.IsZero()) {
    return Refuse(ControllerError::kInvalidRequest,
                  "a request for a node id must name a directory");
  }
  if (auto refusal = RefuseMisfit(facts, request.directory, request.lane_count,
                                  ClusterLevel{request.format_level})) {
    return *std::move(refusal);
  }
  return AllocateNodeId(facts, request.directory);
}

Judgement Judge(const Facts& facts, const BrokerRegistration& registration) {
  std::string fault = FindFault(registration);
  if (!fault.empty()) return Refuse(ControllerError::kInvalidRequest, std::move(fault));
  if (auto refusal = RefuseMisfit(facts, registration.key.directory, registration.lane_count,
                                  ClusterLevel{registration.format_level})) {
    return *std::move(refusal);
  }
  if (auto refusal = RefuseForeignDirectory(facts, registration.key)) return *std::move(refusal);
  const StartVerdict verdict = JudgeStart(facts, registration);
  if (verdict != StartVerdict::kAccepted) return RefuseStart(facts, registration, verdict);
  const uint32_t level = std::min(registration.format_level, facts.config.format_level_max);
  const Broker broker{registration.key,
                      registration.incarnation,
                      registration.endpoints,
                      registration.software_version,
                      level,
                      registration.rack};
  const Broker* known = facts.catalog.FindBroker(registration.key.id);
  Judgement judgement = JudgeSuccession(facts, registration.key);
  if (judgement.result.error != ControllerError::kNone) return judgement;
  if (const auto directory = RecordVerdict(facts, registration, true)) judgement.Write(*directory);
  if (known == nullptr || !(*known == broker)) judgement.Write(broker);
  return judgement;
}

Judgement Judge(const Facts& facts, const ClusterUpgrade& upgrade) {
  const uint32_t present = facts.catalog.format_level();
  const uint32_t highest = facts.config.format_level_max;
  const uint32_t level = upgrade.level.value_or(highest);
  if (level < present || level > highest) {
    return RefuseField(
        "format_level",
        absl::StrCat("must be in [", present, ", ", highest,
                     "]: the level never falls, and needs a version that supports it"));
  }
  Judgement judgement = level == present ? Judgement() : JudgeHigherLevel(facts, upgrade, level);
  judgement.result.previous_format_level = present;
  judgement.result.format_level = judgement.records.empty() ? present : level;
  return judgement;
}

// No two blocks share an id, even if different controllers gave them out. Each block starts at the
// first unused id of the committed catalog, and is committed and read back before the caller gets
// it.
Judgement Judge(const Facts& facts, const ProducerIdAllocation& allocation) {
  if (allocation.count < 1 || allocation.count > kProducerIdsMax) {
    return RefuseField("count", absl::StrCat("must be in [1, ", kProducerIdsMax, "]"));
  }
  const int64_t first = facts.catalog.next_producer_id();
  if (first > kNamedProducerIds - int64_t{allocation.count}) {
    return Refuse(ControllerError::kThrottled, "all producer ids are used up");
  }
  Judgement judgement;
  judgement.result.first_producer_id = first;
  judgement.Write(NextIds{facts.catalog.next_topic_id(), first + int64_t{allocation.count}});
  return judgement;
}

}  // namespace quorum::controller
