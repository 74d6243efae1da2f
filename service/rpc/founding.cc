#include "service/rpc/founding.h"

#include <sstream>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"

namespace quorum {
namespace {

// True for the first refusal, the second, the fourth and so on, so that the log is not flooded.
bool IsWorthALine(uint64_t count) { return (count & (count - 1)) == 0; }

// FNV-1a, because it is short and easy to implement in another language. The hash finds mistakes of
// operators, so it need not be safe against attacks.
void Mix(uint64_t value, uint64_t* hash) {
  constexpr uint64_t kPrime = 0x100000001b3;
  for (int shift = 56; shift >= 0; shift -= 8) {
    *hash = (*hash ^ ((value >> shift) & 0xff)) * kPrime;
  }
}

}  // namespace

uint64_t FoundingIdOf(const VoterSet& voters) {
  uint64_t hash = 0xcbf29ce484222325;
  for (const Voter& voter : voters) {
    Mix(static_cast<uint64_t>(voter.key.id.value()), &hash);
    Mix(voter.key.directory.high, &hash);
    Mix(voter.key.directory.low, &hash);
  }
  return hash == 0 ? 1 : hash;
}

void Founding::Learn(const VoterSet& voters) {
  if (voters.empty() || id() != 0) return;
  std::ostringstream names;
  for (const Voter& voter : voters) names << (names.tellp() > 0 ? " " : "") << voter.key;
  MutexLock lock(&mutex_);
  if (id() != 0) return;
  voters_ = names.str();
  founders_ = voters;
  id_ = FoundingIdOf(voters);
}

std::string Founding::voters() const {
  MutexLock lock(&mutex_);
  return voters_;
}

VoterSet Founding::founders() const {
  MutexLock lock(&mutex_);
  return founders_;
}

bool Founding::Accepts(NodeId from, uint64_t sender) {
  if (stray()) return false;
  const uint64_t own = id();
  if (own == 0 || sender == 0) return true;
  if (own == sender) {
    served_ = true;
    return true;
  }
  LOG_IF(ERROR, IsWorthALine(++refusals_))
      << "node " << from << " is refused: it belongs to another cluster with the same id. "
      << "This node was bootstrapped with the voters " << voters() << ", and that node with others";
  return false;
}

void Founding::OnRefused(const std::string& answer, const std::string& voters) {
  MutexLock lock(&mutex_);
  // Only this line names both foundings. So the first one is written even if this node has refused
  // many requests before.
  LOG_IF(ERROR, IsWorthALine(++refusals_) || refused_by_.empty())
      << "this node was bootstrapped with the voters " << voters_ << ", and is refused: " << answer;
  refused_by_ = answer;
  const bool among_others = voters != voters_ && absl::StrContains(absl::StrCat(" ", voters, " "),
                                                                   absl::StrCat(" ", voters_, " "));
  if (founders_.size() == 1 && among_others) NoteNamed(/*by_leader=*/false);
}

void Founding::OnAddressed(const ReplicaKey& to, bool by_leader) {
  MutexLock lock(&mutex_);
  if (founders_.size() != 1) return;
  const bool named = by_leader ? founders_.FindNode(to.id) != nullptr : founders_.Contains(to);
  if (named) NoteNamed(by_leader);
}

void Founding::NoteNamed(bool by_leader) {
  if (!growth_.has_value()) {
    named_ = true;
    named_by_leader_ = named_by_leader_ || by_leader;
  } else if (*growth_ == Growth::kAlone || (by_leader && *growth_ == Growth::kHasObservers)) {
    MarkStray();
  }
}

void Founding::SetGrowth(Growth growth) {
  MutexLock lock(&mutex_);
  growth_ = growth;
  if (std::exchange(named_, false)) NoteNamed(named_by_leader_);
}

void Founding::MarkStray() {
  if (!stray_.exchange(true)) LOG(ERROR) << kStrayReason;
}

std::string Founding::Fault() const {
  if (served_) return "";
  MutexLock lock(&mutex_);
  if (refused_by_.empty()) return "";
  return absl::StrCat("this node was bootstrapped with the voters ", voters_, ", and ",
                      refused_by_);
}

}  // namespace quorum
