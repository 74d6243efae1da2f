// Decides which starts of data directories count for the whole cluster
// (base/cluster/process_start.h).
//
// A directory that was copied, or restored from an older image, has forgotten votes and
// acknowledgements. It must not take part again, but nothing in the directory shows the loss. So
// the controller compares each start that registers with the start that was accepted last, and with
// the writes of that start that this node has heard of. The verdict is committed to the catalog
// before anybody is told, so that every later controller knows it.

#include <algorithm>
#include <optional>

#include "absl/algorithm/container.h"
#include "base/plant.h"
#include "service/controller/catalog/judgement.h"

namespace quorum::controller {
namespace {

StartChain ChainOf(const BrokerRegistration& registration) {
  return StartChain{registration.past, StartId{registration.incarnation, registration.nonce}};
}

// A start that follows a refused one uses the same directory, which has forgotten the same.
bool IsRefused(const Directory& directory, const StartChain& chain) {
  return absl::c_linear_search(directory.refused, chain.present) ||
         std::any_of(chain.past.begin(), chain.past.end(), [&](const PastStart& start) {
           return absl::c_linear_search(directory.refused, start.id);
         });
}

// The newest synced write of `start` that this node has heard of; 0 if there is none.
uint64_t HeardWrite(const DirectoryStarts& known, const StartId& start) {
  if (known.newer.has_value() && known.newer->id == start) return known.newer->write;
  if (known.registered.has_value() && known.registered->id == start) return known.registered->write;
  return 0;
}

// The verdict about a directory that has never registered. It may have voted in `__metadata`
// before, so this node may know a start of it.
StartVerdict JudgeFirst(const DirectoryStarts& known, const StartChain& chain) {
  if (Planted(Plant::kFenceIsACounter) || !known.newer.has_value()) return StartVerdict::kAccepted;
  return IsRemembered(Compare(chain, *known.newer)) ? StartVerdict::kAccepted
                                                    : StartVerdict::kUncertain;
}

// The verdict about a start whose number is lower than that of the accepted start.
StartVerdict JudgeEarlier(const Directory& directory, const StartId& start) {
  switch (Compare(directory.accepted, HeardStart{start, 0})) {
    case StartRelation::kSame:
    case StartRelation::kRemembers:
    case StartRelation::kForgot:
      return StartVerdict::kSuperseded;
    case StartRelation::kOther:
      return StartVerdict::kRefused;
    case StartRelation::kEarlier:
    case StartRelation::kNotTold:
      return StartVerdict::kUncertain;
  }
  return StartVerdict::kUncertain;
}

}  // namespace

StartVerdict JudgeStart(const Facts& facts, const BrokerRegistration& registration) {
  const Directory* directory = facts.catalog.FindDirectory(registration.key.directory);
  const StartChain chain = ChainOf(registration);
  const DirectoryStarts known = facts.starts.Find(registration.key.directory);
  if (directory == nullptr || !directory->has_registered()) return JudgeFirst(known, chain);
  if (Planted(Plant::kFenceIsACounter)) {
    return chain.present.number < directory->accepted.present.number ? StartVerdict::kSuperseded
                                                                     : StartVerdict::kAccepted;
  }
  if (IsRefused(*directory, chain)) return StartVerdict::kRefused;
  // This node has counted messages from a start that has not registered. That start may have voted
  // and acknowledged. So a start that does not remember it is not accepted, even if it follows the
  // start that was accepted last. This is the case if an image is restored before the process that
  // it replaces has registered.
  if (known.newer.has_value()) {
    const StartRelation relation = Compare(chain, *known.newer);
    if (relation == StartRelation::kForgot) return StartVerdict::kRefused;
    if (!IsRemembered(relation)) return StartVerdict::kUncertain;
  }
  const StartId& accepted = directory->accepted.present;
  switch (Compare(chain, HeardStart{accepted, HeardWrite(known, accepted)})) {
    case StartRelation::kSame:
    case StartRelation::kRemembers:
      return StartVerdict::kAccepted;
    case StartRelation::kForgot:
    case StartRelation::kOther:
      return StartVerdict::kRefused;
    case StartRelation::kEarlier:
      return JudgeEarlier(*directory, chain.present);
    case StartRelation::kNotTold:
      return StartVerdict::kUncertain;
  }
  return StartVerdict::kUncertain;
}

std::optional<Directory> RecordVerdict(const Facts& facts, const BrokerRegistration& registration,
                                       bool accepted) {
  const Directory* known = facts.catalog.FindDirectory(registration.key.directory);
  const StartChain chain = ChainOf(registration);
  Directory directory;
  if (known != nullptr) directory = *known;
  directory.id = registration.key.directory;
  directory.node = registration.key.id;
  if (accepted) {
    if (known != nullptr && known->accepted.present == chain.present) return std::nullopt;
    directory.accepted = chain;
    if (Planted(Plant::kRetiredDirectoryRegistersAgain)) directory.retired.reset();
    return directory;
  }
  if (absl::c_linear_search(directory.refused, chain.present)) return std::nullopt;
  directory.refused.push_back(chain.present);
  if (directory.refused.size() > kRefusedStartsMax) {
    directory.refused.erase(directory.refused.begin());
  }
  return directory;
}

}  // namespace quorum::controller
