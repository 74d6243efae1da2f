// For each directory this class keeps up to two starts: the one that the catalog has accepted, and
// a newer one that this node has only heard of. One of them would not be enough. A new start must
// vote before the catalog has accepted it, because the catalog is a partition too and needs votes
// to get a leader. But a start that was only heard of may be that of a stranger, and then the
// catalog must be able to replace it.

#include "base/cluster/known_starts.h"

#include <algorithm>
#include <utility>

namespace quorum {
namespace {

HeardStart* NewestOf(DirectoryStarts* starts) {
  if (starts->newer.has_value()) return &*starts->newer;
  return starts->registered.has_value() ? &*starts->registered : nullptr;
}

bool IsRefused(const DirectoryStarts& starts, const StartId& start) {
  return std::find(starts.refused.begin(), starts.refused.end(), start) != starts.refused.end();
}

bool IsRemembered(const std::optional<HeardStart>& heard, const StartId& start,
                  const std::vector<PastStart>& past) {
  return !heard.has_value() || IsRemembered(Compare(start, past, *heard));
}

// Whether the start remembers everything that this node knows about its directory. A start that
// follows a refused one does not, because it runs on the same forgetful directory.
bool RemembersAll(const DirectoryStarts& known, const StartId& start,
                  const std::vector<PastStart>& past) {
  if (IsRefused(known, start)) return false;
  const bool follows_refused = std::any_of(past.begin(), past.end(), [&](const PastStart& before) {
    return IsRefused(known, before.id);
  });
  return !follows_refused && IsRemembered(known.registered, start, past) &&
         IsRemembered(known.newer, start, past);
}

void Drop(const std::vector<StartId>& refused, DirectoryStarts* starts) {
  starts->refused = refused;
  if (refused.size() > kRefusedStartsMax) {
    starts->refused.erase(starts->refused.begin(),
                          starts->refused.end() - static_cast<int64_t>(kRefusedStartsMax));
  }
  if (starts->newer.has_value() && IsRefused(*starts, starts->newer->id)) starts->newer.reset();
  if (starts->registered.has_value() && IsRefused(*starts, starts->registered->id)) {
    starts->registered.reset();
  }
}

// Notes the start that the catalog has accepted. There are two reasons not to: the start is known
// to have forgotten writes, or the record is an old one that is read again after a restart.
void Accept(const StartChain& accepted, DirectoryStarts* starts) {
  if (IsRefused(*starts, accepted.present)) return;
  HeardStart next{accepted.present, 0};
  if (starts->registered.has_value()) {
    const StartRelation relation = Compare(accepted, *starts->registered);
    const bool news = relation != StartRelation::kSame && relation != StartRelation::kEarlier;
    if (!news || relation == StartRelation::kForgot) return;
  }
  if (starts->newer.has_value()) {
    const StartRelation relation = Compare(accepted, *starts->newer);
    if (relation == StartRelation::kForgot) return;
    if (relation == StartRelation::kSame) next.write = starts->newer->write;
    // A stranger can name a high number for a directory that was not known, so such a start is
    // dropped. But a start that followed a known one had to remember it. It stays, even if the
    // catalog accepts an earlier start only now.
    const bool follows = relation == StartRelation::kEarlier && starts->newer_follows != StartId();
    if (!follows) starts->newer.reset();
  }
  starts->registered = next;
}

}  // namespace

KnownStarts::KnownStarts(StoredStarts stored)
    : own_(std::move(stored.own)),
      is_refused_(!stored.refused_by.empty()),
      refused_by_(std::move(stored.refused_by)) {
  for (auto& [directory, starts] : stored.others) {
    directories_[directory].starts = std::move(starts);
  }
}

std::set<ReplicaKey> KnownStarts::refused_by() const {
  const MutexLock lock(&mutex_);
  return refused_by_;
}

bool KnownStarts::SetRefusedBy(const ReplicaKey& voter, bool refuses) {
  const MutexLock lock(&mutex_);
  const bool changed = refuses ? refused_by_.insert(voter).second : refused_by_.erase(voter) > 0;
  refused_by_unwritten_ = refused_by_unwritten_ || changed;
  is_refused_.store(!refused_by_.empty(), std::memory_order_release);
  return changed;
}

KnownStarts::Verdict KnownStarts::Hear(const DirectoryId& directory, const StartId& start,
                                       const std::vector<PastStart>& past, uint64_t write) {
  const MutexLock lock(&mutex_);
  const auto found = directories_.find(directory);
  HeardStart* newest = found == directories_.end() ? nullptr : NewestOf(&found->second.starts);
  if (newest != nullptr && newest->id == start) {
    if (write <= newest->write) return Verdict::kCounts;
    newest->write = write;
    MarkUnwritten(directory, &found->second);
    return Verdict::kCounts;
  }
  if (start.number > Incarnation(1) && past.empty()) return Verdict::kNotIntroduced;
  if (found != directories_.end() && !RemembersAll(found->second.starts, start, past)) {
    return Verdict::kFenced;
  }
  if (found == directories_.end() && directories_.size() >= kStrangersMax) return Verdict::kCounts;
  Entry& entry = directories_[directory];
  entry.starts.newer_follows = newest != nullptr ? newest->id : StartId();
  entry.starts.newer = HeardStart{start, write};
  MarkUnwritten(directory, &entry);
  return Verdict::kCounts;
}

void KnownStarts::Learn(const DirectoryId& directory, const StartChain& accepted,
                        const std::vector<StartId>& refused) {
  const MutexLock lock(&mutex_);
  if (accepted.present == own_.present && !std::exchange(registered_, true)) {
    registration_unwritten_ = true;
  }
  Entry& entry = directories_[directory];
  Drop(refused, &entry.starts);
  Accept(accepted, &entry.starts);
  MarkUnwritten(directory, &entry);
}

DirectoryStarts KnownStarts::Find(const DirectoryId& directory) const {
  const MutexLock lock(&mutex_);
  const auto found = directories_.find(directory);
  return found == directories_.end() ? DirectoryStarts() : found->second.starts;
}

bool KnownStarts::IsUnwritten(const DirectoryId& directory) const {
  const MutexLock lock(&mutex_);
  const auto found = directories_.find(directory);
  return found != directories_.end() && found->second.unwritten;
}

KnownStarts::Unwritten KnownStarts::TakeUnwritten() {
  const MutexLock lock(&mutex_);
  Unwritten unwritten;
  unwritten.registered = std::exchange(registration_unwritten_, false);
  if (std::exchange(refused_by_unwritten_, false)) unwritten.refused_by = refused_by_;
  unwritten.others.reserve(unwritten_.size());
  for (const DirectoryId& directory : unwritten_) {
    Entry& entry = directories_.at(directory);
    entry.unwritten = false;
    unwritten.others.emplace_back(directory, entry.starts);
  }
  unwritten_.clear();
  return unwritten;
}

void KnownStarts::MarkUnwritten(const DirectoryId& directory, Entry* entry) {
  if (!std::exchange(entry->unwritten, true)) unwritten_.push_back(directory);
}

}  // namespace quorum
