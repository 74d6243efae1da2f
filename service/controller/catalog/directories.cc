// Decides which data directory a node id belongs to (judgement.h).
//
// A node whose disk is lost comes back with a new directory under its old id. The new directory
// must take the place of the old one without a command. But a typing error in a node id looks the
// same, and must not take over a node that runs or reboots. So the old directory must have been
// silent for `replace_after`.
//
// The old directory is retired in the batch that registers the new one, because from then on plans
// give its replicas away. Its record stays permanently, so that it is refused at each later start,
// and so that its node id is never generated again.

#include <chrono>
#include <cstdint>
#include <limits>
#include <optional>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "base/plant.h"
#include "service/controller/catalog/judgement.h"

namespace quorum::controller {
namespace {

std::string ExplainRetirement(const Catalog& catalog, const Directory& directory) {
  const std::string subject = absl::StrCat("this data directory of node ", directory.node.value());
  if (!directory.retired.has_value()) {
    return absl::StrCat(subject, " was replaced, and the node now has the directory ",
                        catalog.FindBroker(directory.node)->key.directory.ToString());
  }
  const std::string time = absl::FormatTime(
      "%Y-%m-%dT%H:%M:%SZ", absl::FromUnixMillis(directory.retired->time_ms), absl::UTCTimeZone());
  if (!directory.retired->successor.has_value()) {
    return absl::StrCat(subject, " was removed from the cluster at ", time);
  }
  return absl::StrCat(subject, " was replaced by the directory ",
                      directory.retired->successor->ToString(), " at ", time);
}

// The text is the same for each attempt, because the node logs each new one.
std::string ExplainDuplicate(const Facts& facts, const ReplicaKey& present) {
  const auto limit =
      std::chrono::duration_cast<std::chrono::milliseconds>(facts.config.replace_after);
  return absl::StrCat(
      "node ", present.id.value(), " has the data directory ", present.directory.ToString(),
      ". This directory replaces it after it has been unreachable for ", limit.count(),
      " ms (--replace-after-ms). If that disk is not lost, stop this process and "
      "format its directory with another node id");
}

// The node id that the directory belongs to; absent if it is new. A founder has its id before it
// registers.
std::optional<NodeId> FindOwner(const Facts& facts, const DirectoryId& id) {
  if (const Directory* known = facts.catalog.FindDirectory(id)) return known->node;
  for (const Voter& voter : facts.nodes.metadata_voters) {
    if (voter.key.directory == id) return voter.key.id;
  }
  return std::nullopt;
}

// The lowest id from the floor on that nothing has ever named; absent if there is none. A founder
// has its id before it registers.
std::optional<NodeId> FindUnusedId(const Facts& facts) {
  std::set<NodeId> named;
  for (const auto& [id, directory] : facts.catalog.directories()) named.insert(directory.node);
  for (const auto& [id, broker] : facts.catalog.brokers()) named.insert(id);
  for (const Voter& voter : facts.nodes.metadata_voters) named.insert(voter.key.id);
  NodeId id = facts.catalog.node_id_floor();
  while (named.count(id) > 0) {
    if (id.value() == std::numeric_limits<int32_t>::max()) return std::nullopt;
    id = NodeId(id.value() + 1);
  }
  return id;
}

}  // namespace

std::optional<Judgement> RefuseRetired(const Facts& facts, const DirectoryId& id) {
  if (Planted(Plant::kRetiredDirectoryRegistersAgain)) return std::nullopt;
  const Directory* directory = facts.catalog.FindDirectory(id);
  if (directory == nullptr || !facts.catalog.IsRetired(*directory)) return std::nullopt;
  Judgement judgement =
      Refuse(ControllerError::kFencedIncarnation, ExplainRetirement(facts.catalog, *directory));
  judgement.result.directory_refused = true;
  return judgement;
}

// Nothing is written, because the record of the directory describes its owner.
std::optional<Judgement> RefuseForeignDirectory(const Facts& facts, const ReplicaKey& key) {
  const std::optional<NodeId> owner = FindOwner(facts, key.directory);
  if (!owner.has_value() || *owner == key.id) return std::nullopt;
  return Refuse(
      ControllerError::kFencedIncarnation,
      absl::StrCat("node ", key.id.value(), " cannot register with the directory id ",
                   key.directory.ToString(), ", because it belongs to node ", owner->value(),
                   "; format this directory again without --directory-id"));
}

Judgement JudgeSuccession(const Facts& facts, const ReplicaKey& key) {
  const Broker* present = facts.catalog.FindBroker(key.id);
  if (present == nullptr || present->key == key) return Judgement();
  const Directory* known = facts.catalog.FindDirectory(present->key.directory);
  if (known != nullptr && known->retired.has_value()) return Judgement();
  if (facts.nodes.live.count(key.id) > 0 ||
      facts.nodes.SilenceOf(present->key) < facts.config.replace_after) {
    return Refuse(ControllerError::kDuplicateRegistration, ExplainDuplicate(facts, present->key));
  }
  Judgement judgement;
  Directory old = known != nullptr ? *known : Directory{present->key.directory, key.id, {}, {}};
  old.retired = Retirement{facts.wall_time_ms, key.directory};
  judgement.Write(old);
  return judgement;
}

// The id is committed before the directory hears it. So a directory that has missed the answer, or
// has crashed before it stored the id, gets the same one from any later controller.
Judgement AllocateNodeId(const Facts& facts, const DirectoryId& id) {
  Judgement judgement;
  if (const Directory* known = facts.catalog.FindDirectory(id)) {
    judgement.result.node = known->node;
    return judgement;
  }
  const std::optional<NodeId> node = FindUnusedId(facts);
  if (!node.has_value()) {
    return Refuse(ControllerError::kInvalidRequest,
                  "no node id is left to generate; format this directory with --node-id");
  }
  judgement.result.node = *node;
  judgement.Write(Directory{id, *node, {}, {}});
  return judgement;
}

}  // namespace quorum::controller
