// KnownStarts: decides whether the messages of another node count.
//
// The problem: the data directory of a node stands for votes and acknowledgements. If somebody
// restores an old copy of it, or formats a new disk under its old id, the process on it has
// forgotten some of them. It could vote twice in an epoch, and elect a leader that lacks committed
// records. The number of starts does not show this, because an old copy counts its starts on and
// soon has a higher number.
//
// The idea: each message names the start of the process that sends it (process_start.h) and the
// number of its newest synced write. This node remembers the newest start and write that it has
// heard of, for each directory. A later start of that directory counts only if it remembers the
// earlier start with all those writes. The first start of an unknown directory counts, so that
// nodes that start together can elect a leader. ADR 0010 has the full reasoning.
//
// This memory is in force at once, and is stored with the next write that is synced for another
// reason. Hearing never causes a write itself, because two idle nodes would then keep each other
// writing.
//
// The catalog also says which starts it accepts (Learn). That is stronger than an unregistered
// start that this node has only heard of, because a stranger may have used the directory id of
// another node. There are two exceptions. This node does not accept a start if it knows that the
// start has forgotten writes. And a newer start that followed a known one stays, because the
// catalog may accept an earlier start late.
//
// The class also holds the voters that have refused a start of this node with proof. That proof
// stays true when the voter stops or this node restarts, so it is stored and never expires.
//
// Thread: any. Hear takes a short lock.

#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/cluster/process_start.h"
#include "base/ids.h"
#include "base/mutex.h"
#include "base/time.h"

namespace quorum {

// The memory about one directory.
struct DirectoryStarts {
  // The newest start that the catalog has accepted, as far as this node has read the catalog.
  std::optional<HeardStart> registered;
  // A newer start that counts here, and the newest known start before it.
  std::optional<HeardStart> newer;
  StartId newer_follows;
  // The starts that the catalog has refused, the newest last. At most kRefusedStartsMax.
  std::vector<StartId> refused;
};

inline constexpr size_t kRefusedStartsMax = 16;

// The stored part of the memory.
struct StoredStarts {
  // The starts of this node's own directory. After format there are none yet.
  StartChain own;
  // True if this node has learned that the catalog has accepted its present start.
  bool own_registered = false;
  std::map<DirectoryId, DirectoryStarts> others;
  // See KnownStarts::refused_by.
  std::set<ReplicaKey> refused_by;
};

class KnownStarts {
 public:
  // Anybody who can connect may send new ids, so this memory is limited. When this many directories
  // are known, a start of another one still counts, but is only remembered once the catalog names
  // its directory.
  static constexpr size_t kStrangersMax = 1'000;

  enum class Verdict {
    kCounts,
    // The message does not name the earlier starts, and this node does not know the start that sent
    // it. The sender must repeat it with them.
    kNotIntroduced,
    kFenced,
  };

  // `stored.own` must contain the present start already.
  explicit KnownStarts(StoredStarts stored);
  KnownStarts(const KnownStarts&) = delete;
  KnownStarts& operator=(const KnownStarts&) = delete;

  // --- this node

  // Does not change.
  const StartChain& own() const { return own_; }
  // The number of this node's newest synced write. Each message names it, so it must be raised
  // before any effect of that write can leave the node.
  uint64_t own_write() const { return own_write_.load(std::memory_order_acquire); }
  void RaiseOwnWrite(uint64_t number) { own_write_.store(number, std::memory_order_release); }
  // Notes that a peer has refused the present start of this node.
  void NoteFenced(MonoTime now) { fenced_at_.store(now, std::memory_order_release); }
  // When a peer did so last; kNoTime if none has.
  MonoTime fenced_at() const { return fenced_at_.load(std::memory_order_acquire); }
  static constexpr MonoTime kNoTime = MonoTime::min();

  // The voters that have proven that this directory has forgotten writes. The node must not vote
  // while there is one.
  std::set<ReplicaKey> refused_by() const;
  // Whether there is such a voter. Takes no lock, because each round of a shard asks.
  bool is_refused() const { return is_refused_.load(std::memory_order_acquire); }
  // Adds or removes a voter. Returns true if that is a change, which the next synced write stores.
  bool SetRefusedBy(const ReplicaKey& voter, bool refuses);

  // --- others

  // Tells whether a message counts that comes from `start` of `directory` and names `write` as its
  // newest synced write. `past` are the starts before it. It may be empty if this node knows the
  // start already.
  Verdict Hear(const DirectoryId& directory, const StartId& start,
               const std::vector<PastStart>& past, uint64_t write);

  // Notes which start of a directory the catalog has accepted last, and which ones it refuses. This
  // is also called for this node's own directory.
  void Learn(const DirectoryId& directory, const StartChain& accepted,
             const std::vector<StartId>& refused);

  // Returns the memory about a directory; empty if the directory is unknown.
  DirectoryStarts Find(const DirectoryId& directory) const;

  // Whether a crash would lose a part of the memory about a directory.
  bool IsUnwritten(const DirectoryId& directory) const;

  // --- for the log writer

  struct Unwritten {
    // True if this node has learned since the last call that the catalog has accepted its present
    // start.
    bool registered = false;
    std::vector<std::pair<DirectoryId, DirectoryStarts>> others;
    // Present if it has changed.
    std::optional<std::set<ReplicaKey>> refused_by;
  };
  Unwritten TakeUnwritten();

 private:
  struct Entry {
    DirectoryStarts starts;
    bool unwritten = false;
  };

  void MarkUnwritten(const DirectoryId& directory, Entry* entry)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const StartChain own_;
  std::atomic<uint64_t> own_write_{0};
  std::atomic<MonoTime> fenced_at_{kNoTime};
  std::atomic<bool> is_refused_;

  mutable Mutex mutex_;
  std::map<DirectoryId, Entry> directories_ ABSL_GUARDED_BY(mutex_);
  // The directories whose memory must still be stored.
  std::vector<DirectoryId> unwritten_ ABSL_GUARDED_BY(mutex_);
  bool registered_ ABSL_GUARDED_BY(mutex_) = false;
  bool registration_unwritten_ ABSL_GUARDED_BY(mutex_) = false;
  std::set<ReplicaKey> refused_by_ ABSL_GUARDED_BY(mutex_);
  bool refused_by_unwritten_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace quorum
