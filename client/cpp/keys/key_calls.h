// KeyCalls: the unary calls on the keys of one topic, with the client's retries. KV and quorumctl
// are built on it. It sets the topic and the partition of each request.
//
// Thread: any. Only Abandon may run on the event loop's.

#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "client/client_options.h"
#include "client/error.h"
#include "quorum/v1/history.pb.h"
#include "quorum/v1/key.pb.h"

namespace quorum::client {

struct CalledKey;
struct ClientCore;

// An entry has its key and its value either as text or as bytes.
const std::string& KeyOf(const v1::KeyEntry& entry);
const std::string& ValueOf(const v1::KeyEntry& entry);
void SetTtl(Duration ttl, v1::TxnRequest::Put* put);

class KeyCalls {
 public:
  // Who stamps a write. With kNode, its outcome is unknown if that node is lost.
  enum class Stamper { kClient, kNode };
  // The `step_max` of a write on which no lease depends.
  static constexpr Duration kNoStepMax = std::chrono::hours(24);
  // The `step_max` of a write that must arrive before a lease with this TTL expires.
  static Duration StepMaxOfLease(Duration ttl) {
    // The node refuses a shorter TTL, and needs the time to say so.
    return std::max<Duration>(ttl, std::chrono::seconds(1)) / 6;
  }

  KeyCalls(std::shared_ptr<ClientCore> core, std::string topic, std::optional<uint32_t> partition)
      : core_(std::move(core)), topic_(std::move(topic)), partition_(partition) {}

  Result<v1::GetKeyResponse> Get(v1::GetKeyRequest request, const CallOptions& options) const;
  // A Get for each request, many at a time. The responses are in the order of the requests, and the
  // timeout is that of one Get.
  Result<std::vector<v1::GetKeyResponse>> GetMany(std::vector<v1::GetKeyRequest> requests,
                                                  const CallOptions& options) const;

  // Passes each page to `take`, until that returns false. The timeout is that of one page.
  std::optional<Error> List(v1::ListRequest request, const CallOptions& options,
                            const std::function<bool(const v1::ListResponse&)>& take) const;

  // The same for HistoryService.
  std::optional<Error> History(v1::HistoryRequest request, const CallOptions& options,
                               const std::function<bool(const v1::HistoryResponse&)>& take) const;

  // Commits at most once. A response has one entry for each put and delete. Keys must be in the
  // fields `binary_key`. `step_max` limits the wait for a producer id and the first stamped
  // attempt, so that a lease does not run out meanwhile. With `gathers`, the write may share a
  // batch with the client's other calls, and its values must be in the fields for bytes too.
  Result<v1::TxnResponse> Write(v1::TxnRequest request, Stamper stamper, const CallOptions& options,
                                Duration step_max = kNoStepMax, bool gathers = false);

  // Cancels the calls of Write that are under way, and refuses later ones. Does not block.
  void Abandon();

  // Like Write, but checks neither the request nor the response, and never sends a plain Txn.
  // Empty: there is no stamp, and nothing was written.
  std::optional<Result<v1::TxnResponse>> WriteStamped(v1::TxnRequest request,
                                                      const CallOptions& options,
                                                      Duration step_max);

  template <typename Request>
  Request Addressed(Request request) const {
    request.set_topic(topic_);
    if (partition_.has_value()) request.set_partition(*partition_);
    request.set_binary(true);
    return request;
  }

  const std::shared_ptr<ClientCore>& core() const { return core_; }
  const std::string& topic() const { return topic_; }
  std::optional<uint32_t> partition() const { return partition_; }

 private:
  struct KnownTopic {
    uint64_t id = 0;
    uint32_t partition_count = 0;
  };
  struct TimeLimit;

  template <typename Request, typename Response>
  std::optional<Error> ReadPages(const char* method, Request request, const CallOptions& options,
                                 const std::function<bool(const Response&)>& take) const;
  Result<KnownTopic> Describe(const TimeLimit& limit);
  // Empty: nothing was written, and the request must be sent as a plain Txn. `key` is that of
  // CallSettings.
  std::optional<Result<v1::TxnResponse>> Commit(const v1::TxnRequest& txn, const TimeLimit& limit,
                                                const std::optional<CalledKey>& key);
  // No attempt can lie below an earlier write, so a full producer table can still judge a retry.
  v1::KeyEntry FindLastWrite(const v1::TxnRequest& txn);
  bool HasCommitted();
  void NoteWrite(uint64_t topic_id, const v1::TxnResponse& response);
  Result<v1::TxnResponse> SendOnce(v1::TxnRequest request, const TimeLimit& limit);

  const std::shared_ptr<ClientCore> core_;
  const std::string topic_;
  const std::optional<uint32_t> partition_;
  const std::shared_ptr<std::atomic<bool>> abandoned_ = std::make_shared<std::atomic<bool>>(false);
  Mutex mutex_;
  std::optional<KnownTopic> known_ ABSL_GUARDED_BY(mutex_);
  // A recent write, by topic id and partition.
  std::map<std::pair<uint64_t, uint32_t>, v1::KeyEntry> written_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::client
