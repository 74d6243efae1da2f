// KV: the keys of one topic, with watches and locks. The topic is one of `quorumctl topic create
// --keys`, or for TTLs and locks of `--leases`.
//
//   const KV kv(client, "live");
//   const Result<KeyEntry> stored = kv.Put("color", "blue", {IfAbsent()});
//   if (!stored.ok() && !IsConflict(stored.error())) return stored.error();
//
// Keys and values are bytes. Each call fails over to other nodes until its timeout, and a write
// commits at most once. After an error that is not IsRefused, the write's outcome is unknown.
//
// The client gathers the concurrent calls of its threads into batches, so share one client.
//
// Thread: any, except the client's. Ownership: the client must outlive all calls. A copy is cheap.

#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "client/client_options.h"
#include "client/error.h"

namespace quorum::client {

class KeyCalls;
class KeyLease;
class KeyMirror;
class KV;
class QuorumClient;

// The last write of a key.
struct KeyEntry {
  std::string key;
  // Empty in the result of a delete, and with ListOptions::keys_only.
  std::string value;
  // Names this write, for IfVersion.
  std::string version;
  uint32_t partition = 0;
  // The pair rises with each write of the partition.
  Epoch leader_epoch;
  Offset offset;
  // The TTL that the write has named; not the time that is left.
  std::optional<Duration> ttl;
};

struct KeyCondition {
  enum class Kind { kVersion, kValue, kAbsent };
  Kind kind = Kind::kAbsent;
  std::string operand = {};
};

// An empty version means that the key is absent.
KeyCondition IfVersion(std::string version);
// An empty value makes the write fail with INVALID_REQUEST, except in Shard::Txn.
KeyCondition IfValue(std::string value);
KeyCondition IfAbsent();

// Conditions and writes on keys of one partition: at most 128 together, and 2 MiB.
struct KeyTxn {
  struct Put {
    std::string key;
    std::string value;
    std::optional<Duration> ttl = {};
  };
  // Each with its key.
  std::vector<std::pair<std::string, KeyCondition>> conditions = {};
  std::vector<Put> puts = {};
  std::vector<std::string> deletes = {};
};

// The write has changed nothing, and never will.
bool IsRefused(const Error& error);
// The write was refused because a condition was false, or others hold the lock.
bool IsConflict(const Error& error);
// The lock was lost while its function ran. The rest of the error is the cause.
bool IsLockLost(const Error& error);

struct KVOptions {
  // For each call, each key of GetMany, each page of List, and the first step of a watch.
  CallOptions call = {};
  // Required only if the topic has several partitions and no `key.partitioner`.
  std::optional<uint32_t> partition = {};
  // For a process that writes only a few times. Each client otherwise takes a producer id, and a
  // partition remembers only 10,000. A write's outcome is then unknown if its node is lost.
  // A proxy that retries can then store a write twice, and make a released lock look lost.
  bool short_lived = false;
};

struct PutOptions {
  std::optional<KeyCondition> condition = {};
  // The key expires unless it is written again. From 1 s to 24 h.
  std::optional<Duration> ttl = {};
};

struct GetOptions {
  // Accept a replica that may lack new changes.
  bool stale_ok = false;
};

struct ListOptions {
  bool keys_only = false;
  bool stale_ok = false;
};

struct WatchOptions {
  // Watch only the key that equals the prefix.
  bool one_key = false;
  // Memory for the rows, in bytes. Rows that are being loaded may take as much again.
  size_t bytes_max = size_t{4} << 30;
};

struct LockOptions {
  // The lock outlives a dead holder by this time. From 1 s to 24 h.
  Duration ttl = std::chrono::seconds(15);
  // Shown to waiters: at most 255 characters of [A-Za-z0-9._-]. Empty: the host and process id.
  std::string holder = {};
  // If others hold the lock for this long, the result is a conflict. 0: try once. Empty: wait.
  std::optional<Duration> wait_max = {};
  // Both run on the caller's thread while it waits. True from `cancelled` ends the wait with
  // CANCELLED. `on_wait` gets each holder that it waits for.
  std::function<bool()> cancelled = nullptr;
  std::function<void(const std::string& holder)> on_wait = nullptr;
};

// The holder that the value of a lock's key names, or else the whole value.
std::string HolderOf(const std::string& value);

// KeyWatch: a mirror of the keys with a prefix. It never shows a partly loaded state.
//
// Thread: one at a time.
class KeyWatch {
 public:
  KeyWatch(KeyWatch&&) noexcept;
  KeyWatch& operator=(KeyWatch&&) noexcept;
  ~KeyWatch();

  // Waits for the first state, or for the next change. Returns false only if the watch has failed.
  // Once it has had a state, it outlasts any outage.
  [[nodiscard]] bool Next();
  // Like Next, but waits at most for `time_max`. The value is false if that time has passed.
  Result<bool> Poll(Duration time_max);

  // These change only inside Next and Poll. A renewal is no change, so a leased key's version may
  // be old. A failed watch drops its rows, because they would stay behind permanently.
  const std::map<std::string, KeyEntry>& rows() const;
  // The keys that the last step has set or deleted.
  const std::set<std::string>& changed() const;
  // Set if the watch has failed permanently; RESOURCE_EXHAUSTED at WatchOptions::bytes_max.
  const std::optional<Error>& error() const;

 private:
  friend class KV;
  explicit KeyWatch(std::unique_ptr<KeyMirror> mirror);

  std::unique_ptr<KeyMirror> mirror_;
};

// KeyLock: a lock, while its function runs. The client's thread renews it.
//
// Thread: any, except the client's.
class KeyLock {
 public:
  ~KeyLock();
  KeyLock(const KeyLock&) = delete;
  KeyLock& operator=(const KeyLock&) = delete;

  // Reads the clock, so it is also right after a pause of this process. A lost lock stays lost.
  bool Held() const;
  // Waits at most for `time_max`, and returns true if the lock is lost. The function must then
  // return at once.
  bool AwaitLoss(Duration time_max = Duration::max()) const;
  // The time on SystemClock at which the lock is lost, unless it is renewed before.
  MonoTime lease_end() const;

  // The fencing token, as in a Grant of Lead: (leader_epoch, token) rises with each holder.
  Epoch leader_epoch() const;
  Offset token() const;
  // The value of the lock's key.
  const std::string& value() const;

  // Like KV::Txn, but a conflict if the key is no longer this holder's. All keys must be in the
  // lock's partition. After a conflict, retry only while Held returns true.
  Result<std::vector<KeyEntry>> Txn(KeyTxn txn) const;

 private:
  friend class KV;
  KeyLock(std::shared_ptr<KeyCalls> calls, KVOptions options);

  std::optional<Error> Acquire(const KV& kv, const std::string& key, const LockOptions& options);
  std::optional<Error> Release();

  const std::shared_ptr<KeyCalls> calls_;
  const KVOptions options_;
  // Set from Acquire to Release.
  std::shared_ptr<KeyLease> lease_;
};

class KV {
 public:
  KV(const QuorumClient& client, std::string topic, KVOptions options = {});

  // Empty if the key has no value.
  Result<std::optional<KeyEntry>> Get(const std::string& key, GetOptions options = {}) const;
  // A Get for each key, with the results in the order of the keys. It takes any number of keys, and
  // fails if any Get fails. The results are not one snapshot.
  Result<std::vector<std::optional<KeyEntry>>> GetMany(const std::vector<std::string>& keys,
                                                       GetOptions options = {}) const;
  // All pages, ordered by partition and then by key. They are not one snapshot.
  Result<std::vector<KeyEntry>> List(const std::string& prefix, ListOptions options = {}) const;

  // A Put with a TTL and no condition times out after a third of its TTL, or 5 s if that is longer,
  // so that you can repeat it in time. A shorter timeout in KVOptions::call still holds.
  //
  // Returns the new entry with its value, for later conditions.
  Result<KeyEntry> Put(const std::string& key, std::string value,
                       const PutOptions& options = {}) const;
  // Without a condition, an absent key is no error.
  Result<KeyEntry> Delete(const std::string& key,
                          const std::optional<KeyCondition>& condition = {}) const;
  // Writes all or nothing. Returns an entry for each put, and then for each delete.
  Result<std::vector<KeyEntry>> Txn(KeyTxn txn) const;

  KeyWatch Watch(const std::string& prefix, WatchOptions options = {}) const;

  // Waits for the lock, calls `work(const KeyLock&)` once on this thread, and releases the lock,
  // also if `work` throws. After any error but IsLockLost, `work` was not called. Waiters get the
  // lock in their order, and the lock is not reentrant.
  template <typename Work>
  [[nodiscard]] std::optional<Error> Lock(const std::string& key, const LockOptions& options,
                                          Work&& work) const {
    KeyLock lock(calls_, options_);
    if (std::optional<Error> error = lock.Acquire(*this, key, options)) return error;
    std::forward<Work>(work)(lock);
    return lock.Release();
  }

 private:
  std::shared_ptr<KeyCalls> calls_;
  KVOptions options_;
};

}  // namespace quorum::client
