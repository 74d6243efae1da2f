// Data directories that have forgotten votes and acknowledgements, but keep their directory id.
//
// This happens when an init container formats a directory again at each start, or when somebody
// restores a disk from an older image. If the votes of such a directory counted again, a majority
// could elect a leader that lacks committed records. So other nodes must refuse the directory
// (docs/adr/0010-which-start-counts.md).
//
// They cannot recognise it by the number of its start, which rises with every start. A supervisor
// starts the process again whenever it ends, until the number is higher than any that they have
// heard. The faults in this file imitate such a supervisor.

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/cluster/known_starts.h"
#include "storage/layout/recover.h"
#include "tests/sim/faults/faults.h"

namespace quorum::sim {
namespace {

storage::FoundStore ReadNode(const storage::MemoryImage& image) {
  return storage::ReadNodeRecords(image).value();
}

// How a directory with the content of `image` would introduce its next start to other nodes. Null
// stands for a directory that was just formatted.
StartChain NextStart(const storage::MemoryImage* image) {
  constexpr uint64_t kNonce = UINT64_MAX;
  if (image == nullptr) return StartChain{{}, StartId{Incarnation(1), kNonce}};
  const storage::FoundStore found = ReadNode(*image);
  StartChain chain = found.starts.own;
  const Incarnation number(found.store.node.incarnation.value() + 1);
  BeginStart(StartId{number, kNonce}, found.synced_number, found.starts.own_registered, &chain);
  return chain;
}

}  // namespace

// Judges by the disks of the other nodes, because they may crash before they hear of this start.
// The fault is allowed only if all of them refuse the start: docs/guarantees.md does not promise
// that the cluster recognises a directory whose forgotten writes no reachable node has heard of.
// Other faults may cut any link, and may bring back a disk that was taken out.
bool Faults::IsRefusedByAll(const SimNode& node, const StartChain& next,
                            const SimNode* unaware) const {
  const auto refuses = [&](const storage::MemoryImage& image) {
    StoredStarts stored = ReadNode(image).starts;
    // The catalog may overrule the first start that a node has heard of a directory.
    DirectoryStarts& known = stored.others[node.key().directory];
    if (known.newer_follows == StartId()) known.newer.reset();
    KnownStarts memory(std::move(stored));
    return memory.Hear(node.key().directory, next.present, next.past, 0) ==
           KnownStarts::Verdict::kFenced;
  };
  for (const auto& [id, spare] : spare_disks_) {
    const bool returns = world_.options.Has(FaultKind::kOldDisk) && id != node.id();
    if (returns && !refuses(spare.directory.database)) return false;
  }
  return std::all_of(nodes_.begin(), nodes_.end(), [&](const auto& other) {
    if (other->vacant()) return false;
    if (other.get() == unaware) return true;
    return other->id() == node.id() || other->forgetful() || refuses(other->disk().image());
  });
}

void Faults::ForgetLives() {
  const auto& partitions = world_.catalog.partitions();
  const auto chosen =
      std::next(partitions.begin(), static_cast<int64_t>(forgotten_prng_.Below(partitions.size())));
  std::vector<ReplicaKey> voters = chosen->second.voters;
  const bool images = forgotten_prng_.Chance(500'000);
  const uint64_t first = forgotten_prng_.Below(voters.size());
  // Of an even number of voters this fault would destroy half, and a partition does not survive
  // that.
  if (voters.size() < 3 || voters.size() % 2 == 0) return;
  for (const ReplicaKey& voter : voters) {
    const SimNode& node = NodeOf(voter);
    if (!node.up() || node.forgetful() || node.key() != voter) return;
  }
  std::rotate(voters.begin(), voters.begin() + static_cast<int64_t>(first), voters.end());
  if (!images) return ForgetLives(voters, {});
  Images taken;
  for (size_t i = 1; i <= voters.size() / 2; ++i) {
    SimNode& node = NodeOf(voters[i]);
    // The image of a running directory continues the chain of starts correctly. Only the writes
    // that it has forgotten give it away.
    if (forgotten_prng_.Chance(500'000)) {
      node.Crash(true);
      OnStopped(node);
    }
    taken[node.id()] = node.disk().SaveDirectory();
    StartAgain(node);
  }
  After(10 * world_.options.raft.election_timeout,
        [this, voters, taken] { ForgetLives(voters, taken); });
}

void Faults::ForgetLives(const std::vector<ReplicaKey>& voters, const Images& images) {
  const Duration election = world_.options.raft.election_timeout;
  const Links links = AllLinksOf(NodeOf(voters.front()).id());
  for (const auto& [from, to] : links) world_.network.Cut(from, to);
  After(6 * election, [this, links, voters, images, election] {
    for (const auto& [from, to] : links) world_.network.Mend(from, to);
    for (size_t i = 1; i < voters.size(); ++i) {
      SimNode& node = NodeOf(voters[i]);
      if (i <= voters.size() / 2) {
        if (node.key() != voters[i]) continue;
        const auto image = images.find(node.id());
        ForgetLife(node, image == images.end() ? nullptr : &image->second);
        continue;
      }
      const Links apart = AllLinksOf(node.id());
      for (const auto& [from, to] : apart) world_.network.Cut(from, to);
      After(20 * election, [this, apart] {
        for (const auto& [from, to] : apart) world_.network.Mend(from, to);
      });
    }
  });
}

// If enough voters of a deleted partition forgot the deletion, they would elect a leader again, and
// the partition would take appends until they read the deletion in the catalog. The same holds for
// voters that forget their removal. They need nobody who could refuse them.
bool Faults::WouldRevive(const SimNode& node) {
  const auto revives = [&](const VoterSet& voters) {
    const auto forgetful = std::count_if(voters.begin(), voters.end(), [&](const Voter& voter) {
      return voter.key == node.key() || NodeOf(voter.key).forgetful();
    });
    return voters.Contains(node.key()) && forgetful > (static_cast<int64_t>(voters.size()) - 1) / 2;
  };
  for (const auto& [partition, view] : world_.oracle.partitions()) {
    if (revives(view.first_voters)) return true;
    for (const LoggedVoters& set : view.committed.voter_sets()) {
      if (revives(set.voters)) return true;
    }
  }
  return false;
}

bool Faults::ForgetLife(SimNode& node, const storage::MemoryDisk::Directory* image,
                        const SimNode* unaware) {
  const StartChain next = NextStart(image == nullptr ? nullptr : &image->database);
  if (node.forgetful() || !MayDestroyAll(node) || !IsRefusedByAll(node, next, unaware)) {
    return false;
  }
  if (WouldRevive(node)) return false;
  if (node.up()) {
    node.Crash(true);
    OnStopped(node);
  }
  world_.statistics.Add(Counter::kForgottenLives);
  MarkDestroyed(node);
  for (const auto& other : nodes_) {
    if (other.get() != unaware) world_.voters.OnForgotten(node.key(), other->key());
  }
  const uint64_t known = ReadNode(node.disk().image()).store.node.incarnation.value();
  // So many starts end at once, so that the number of the next one may be below, equal to, or above
  // the highest number that others have heard.
  const uint64_t starts = forgotten_prng_.Below(known + 3);
  const std::vector<ReplicaKey>& founders = world_.catalog.Fact(kMetadataPartition).first_voters();
  if (image != nullptr) {
    node.Restore(*image, starts);
  } else if (Has(founders, node.key())) {
    node.FoundAgain(MakeVoterSet(founders), starts);
  } else {
    node.FoundAgain(std::nullopt, starts);
  }
  node.Start();
  return true;
}

void Faults::SetDiskBack() {
  const std::vector<ReplicaKey> voters = world_.catalog.Fact(RandomPartition()).voters;
  const auto runs = [this](const ReplicaKey& voter) {
    const SimNode& node = NodeOf(voter);
    return node.up() && !node.forgetful() && node.key() == voter;
  };
  if (sets_disk_back_ || voters.size() != 3 || !std::all_of(voters.begin(), voters.end(), runs)) {
    return;
  }
  const uint64_t first = prng_.Below(voters.size());
  const ReplicaKey key = voters[first];
  SimNode& node = NodeOf(key);
  SimNode& behind = NodeOf(voters[(first + 1) % voters.size()]);
  if (!MayDestroyAll(node)) return;
  sets_disk_back_ = true;
  for (const auto& [from, to] : AllLinksOf(behind.id())) world_.network.Cut(from, to);
  After(6 * world_.options.raft.election_timeout,
        [this, &node, &behind, key, image = node.disk().SaveDirectory()] {
          if (node.key() == key && ForgetLife(node, &image, &behind)) {
            return AwaitRefusal(node, behind, 20);
          }
          EndSetBack(node, AllLinksOf(behind.id()));
        });
}

void Faults::AwaitRefusal(SimNode& node, SimNode& behind, int tries) {
  const raft::Config& config = world_.options.raft;
  if (!node.forgetful() || tries == 0 || LeadsWithoutVotes(behind, node)) {
    return EndSetBack(node, AllLinksOf(behind.id()));
  }
  if (ReadNode(node.disk().image()).starts.refused_by.empty()) {
    return After(config.election_timeout / 5,
                 [this, &node, &behind, tries] { AwaitRefusal(node, behind, tries - 1); });
  }
  world_.statistics.Add(Counter::kRefusedDisksLeftAlone);
  world_.tracer.Note(node.id(), absl::StrCat("is refused, and alone with ", ToText(behind.key())));
  // The oracles do not see the acknowledgements of `node`, so `behind` must not lead already.
  StopFor(behind, Duration::zero());
  if (prng_.Chance(500'000)) StopFor(node, Duration::zero());
  Links cut;
  for (const auto& [from, to] : AllLinksOf(node.id())) {
    if (from == behind.id() || to == behind.id()) continue;
    world_.network.Cut(from, to);
    cut.emplace_back(from, to);
  }
  for (const auto& [from, to] : AllLinksOf(behind.id())) {
    if (from == node.id() || to == node.id()) {
      world_.network.Mend(from, to);
    } else {
      cut.emplace_back(from, to);
    }
  }
  After(5 * config.request_timeout + 8 * config.election_timeout,
        [this, &node, cut] { EndSetBack(node, cut); });
}

void Faults::EndSetBack(SimNode& node, const Links& cut) {
  sets_disk_back_ = false;
  if (node.forgetful()) {
    StopFor(node, Duration::zero());
    node.Wipe();
  }
  for (const auto& [from, to] : cut) world_.network.Mend(from, to);
}

bool Faults::LeadsWithoutVotes(const SimNode& behind, const SimNode& node) const {
  for (const auto& [partition, fact] : world_.catalog.partitions()) {
    if (partition != kMetadataPartition && !fact.NamesNode(node.id())) continue;
    for (const VoterSet* voters : world_.oracle.SetsInUse(partition)) {
      if (voters->size() == 1 && voters->Contains(behind.key())) return true;
    }
  }
  return false;
}

}  // namespace quorum::sim
