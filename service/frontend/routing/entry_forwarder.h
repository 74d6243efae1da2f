// EntryForwarder forwards the entries of a batched call, such as AppendBatch or ListOffsets, to
// other nodes. Such a call names many partitions, and each of them is routed by itself, because
// they have different leaders. To forward each entry in a call of its own would cost thousands of
// calls. So entries that go to the same node at the same time are sent in one call, and each entry
// gets its own outcome.
//
//   using Forwarder = EntryForwarder<v1::AppendBatchRequest, v1::AppendBatchResponse>;
//   auto forwarder = std::make_shared<Forwarder>(parts, options);
//   forwarder->Add(...);      // Any number of entries.
//   forwarder->Flush();       // They are sent.
//
// An entry that is added later, for example after a wait for a leader, is sent after a short delay,
// because other entries probably follow it.
//
// The other node answers all entries of a call together, when the slowest one is done. An entry
// that it refused early learns that late, and may then have no time for another attempt. Its
// outcome is correct in any case.
//
// Thread: any.

#pragma once

#include <google/rpc/status.pb.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/ids.h"
#include "base/mutex.h"
#include "base/time.h"
#include "service/frontend/routing/client_parts.h"
#include "service/frontend/routing/forward_call.h"
#include "service/rpc/call_error.h"

namespace quorum::frontend {

// `Request` and `Response` have topics, and these have partitions, in the same order.
template <typename Request, typename Response>
class EntryForwarder : public std::enable_shared_from_this<EntryForwarder<Request, Response>> {
 public:
  using Topic = typename Request::Topic;
  using Answer = typename Response::Partition;
  // The answer is valid only if the status is OK.
  using Done = std::function<void(const google::rpc::Status&, const Answer&)>;

  // `parts` must outlive every call. `common` holds the fields that every call carries in addition
  // to its entries. No call takes longer than `hop_max`, so that time is left for another attempt
  // if a node hangs.
  EntryForwarder(ClientParts& parts, const CallOptions& options, Request common = {},
                 Duration hop_max = std::chrono::hours(1))
      : parts_(parts),
        caller_(options.caller),
        deadline_(options.deadline),
        common_(std::move(common)),
        hop_max_(hop_max) {}

  // `channel` leads to `target` and is connected. `add` adds one partition to the message; it runs
  // before this returns.
  void Add(NodeId target, const std::shared_ptr<PeerChannel>& channel, const std::string& topic,
           const std::function<void(Topic*)>& add, Done done) {
    {
      MutexLock lock(&mutex_);
      Group& group = groups_[target];
      group.channel = channel;
      TopicGroup& entries = group.topics[topic];
      add(&entries.message);
      entries.done.push_back(std::move(done));
      if (std::exchange(flush_is_due_, true)) return;
    }
    parts_.scheduler.RunAfter(parts_.limits.gather_time,
                              [self = this->shared_from_this()] { self->Flush(); });
  }

  // Sends the entries that were added. No entry is sent before the first call.
  void Flush() {
    std::map<NodeId, Group> groups;
    {
      MutexLock lock(&mutex_);
      flush_is_due_ = false;
      groups.swap(groups_);
    }
    for (auto& [target, group] : groups) Send(std::move(group));
  }

 private:
  struct TopicGroup {
    Topic message;
    // In the order of the partitions in `message`.
    std::vector<Done> done;
  };
  // By name, so that no forwarded call has more topics than the client's call.
  using Topics = std::map<std::string, TopicGroup>;
  struct Group {
    std::shared_ptr<PeerChannel> channel;
    Topics topics;
  };

  void Send(Group group) {
    Request request = common_;
    for (auto& [name, entries] : group.topics) {
      Topic* topic = request.add_topics();
      topic->Swap(&entries.message);
      topic->set_topic(name);
    }
    const auto topics = std::make_shared<Topics>(std::move(group.topics));
    ForwardCall<Response>(parts_, caller_.get(), *group.channel, std::move(request),
                          std::min(deadline_, parts_.clock.Now() + hop_max_),
                          [self = this->shared_from_this(), topics](const grpc::Status& status,
                                                                    const Response& response) {
                            self->OnAnswer(*topics, RpcStatusOf(status), response);
                          });
  }

  void OnAnswer(const Topics& topics, const google::rpc::Status& status, const Response& response) {
    const google::rpc::Status malformed = Malformed();
    const bool ok = status.code() == static_cast<int>(grpc::StatusCode::OK);
    int index = 0;
    for (const auto& [name, entries] : topics) {
      const auto* topic = index < response.topics_size() ? &response.topics(index) : nullptr;
      ++index;
      const bool fits =
          topic != nullptr && static_cast<size_t>(topic->partitions_size()) == entries.done.size();
      const google::rpc::Status* denial = topic == nullptr ? nullptr : DenialIn(topic);
      for (size_t i = 0; i < entries.done.size(); ++i) {
        // If the whole call failed, then so did each of its entries.
        if (ok && fits) {
          entries.done[i](status, topic->partitions(static_cast<int>(i)));
        } else {
          entries.done[i](!ok ? status : denial != nullptr ? *denial : malformed, Answer());
        }
      }
    }
  }

  // Some calls have an error for a whole topic. Only a denial is final, because the other errors
  // may come from a node whose catalog is behind.
  template <typename Answered>
  static auto DenialIn(const Answered* topic) -> decltype(&topic->error()) {
    const bool denied = HasReason(topic->error(), v1::ERROR_REASON_ACCESS_DENIED);
    return denied ? &topic->error() : nullptr;
  }
  static const google::rpc::Status* DenialIn(const void*) { return nullptr; }

  static google::rpc::Status Malformed() {
    google::rpc::Status status;
    status.set_code(static_cast<int>(grpc::StatusCode::UNAVAILABLE));
    status.set_message("the other node's response has the wrong number of entries");
    return status;
  }

  ClientParts& parts_;
  const std::shared_ptr<const Caller> caller_;
  const MonoTime deadline_;
  const Request common_;
  const Duration hop_max_;
  Mutex mutex_;
  std::map<NodeId, Group> groups_ ABSL_GUARDED_BY(mutex_);
  bool flush_is_due_ ABSL_GUARDED_BY(mutex_) = true;
};

}  // namespace quorum::frontend
