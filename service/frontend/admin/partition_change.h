// PartitionChange is one partition's entry in a request that the partition leaders execute:
// TrimTopic or ElectLeader. Each entry is routed by itself, and has its own outcome in the
// response.
//
// Lifecycle: ServeAll makes one for each entry; it lives until it is answered. Thread: as
// RoutedCall.
#pragma once

#include <expected>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "service/frontend/routing/client_service.h"
#include "service/frontend/routing/entry_forwarder.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/frontend/routing/routed_call.h"
#include "service/frontend/routing/topic_ids.h"
#include "service/rpc/call_error.h"
#include "service/rpc/entry_countdown.h"

namespace quorum::frontend {

template <typename Request, typename Response>
class PartitionChange : public RoutedCall {
 public:
  using Asked = typename Request::Partition;
  using Outcome = typename Response::Partition;
  using Forwarder = EntryForwarder<Request, Response>;

  // All entries of a call share the forwarder and the countdown.
  struct Entry {
    const std::string& topic;
    const Asked& asked;
    Outcome& outcome;
    std::shared_ptr<Forwarder> forwarder;
    std::shared_ptr<EntryCountdown> countdown;
  };

  // `Change` is the derived class.
  template <typename Change>
  static void ServeAll(const ClientCall<Request, Response>& call) {
    if (const auto error = CheckTopics(call.parts, call.request)) return call.Fail(*error);
    for (const auto& topic : call.request.topics()) {
      if (!topic.partitions().empty()) continue;
      return call.Fail(InvalidField("topics.partitions", "at least one is required"));
    }
    ResolveTopics(call.parts, call.options, call.request,
                  [call](const CallOptions& resolved) { StartAll<Change>(call, resolved); });
  }

 protected:
  template <typename Change>
  static void StartAll(const ClientCall<Request, Response>& call, const CallOptions& options) {
    const auto forwarder = std::make_shared<Forwarder>(call.parts, options);
    const auto countdown = std::make_shared<EntryCountdown>(
        [&parts = call.parts, filled = call.FinishOkCallback()] { parts.workers.Post(filled); });
    // All entries are added to the response before the first one can be filled. Other threads fill
    // them, and a message must not grow meanwhile.
    std::vector<std::shared_ptr<Change>> changes;
    for (const auto& named : call.request.topics()) {
      auto* topic = call.response->add_topics();
      topic->set_topic(named.topic());
      for (const Asked& asked : named.partitions()) {
        Outcome& outcome = *topic->add_partitions();
        if (asked.has_partition()) outcome.set_partition(asked.partition());
        countdown->Add();
        changes.push_back(std::make_shared<Change>(
            call.parts, options, Entry{named.topic(), asked, outcome, forwarder, countdown}));
      }
    }
    for (const std::shared_ptr<Change>& change : changes) change->Start();
    forwarder->Flush();
    countdown->End();
  }

  PartitionChange(ClientParts& parts, const CallOptions& options, Entry entry, bool may_wait)
      : RoutedCall(parts, options, {may_wait, MayRepeat<Request>()}), entry_(std::move(entry)) {}

  std::expected<FoundPartition, CallError> Find() const override {
    if (!entry_.asked.has_partition()) return std::unexpected(MissingIndex("partition"));
    return LookUp(parts_, options(), entry_.topic, entry_.asked.partition());
  }

  // Fills in the values that this node has chosen before the entry is forwarded, so that the other
  // node makes the same change.
  virtual void Complete(Asked* forwarded) const = 0;

  void TryAt(NodeId target, const std::shared_ptr<PeerChannel>& channel) override {
    const auto add = [this](typename Request::Topic* topic) {
      Asked* forwarded = topic->add_partitions();
      *forwarded = entry_.asked;
      Complete(forwarded);
    };
    entry_.forwarder->Add(target, channel, entry_.topic, add, Then(&PartitionChange::OnForwarded));
  }

  // Ends an attempt with the response of the node to which the entry was forwarded.
  virtual void OnForwarded(const google::rpc::Status& status, const Outcome& theirs) {
    Outcome& outcome = entry_.outcome;
    outcome = theirs;
    outcome.set_partition(entry_.asked.partition());
    if (status.code() != static_cast<int>(grpc::StatusCode::OK)) *outcome.mutable_error() = status;
    if (!outcome.has_error()) return Ended(AttemptResult::kDone);
    Ended(ResultOf(outcome.error(), ErrorInfoOf(outcome.error()).has_value()));
  }

  void Answer() override { entry_.countdown->End(); }

  void Refuse(const CallError& error) override {
    *entry_.outcome.mutable_error() = error.ToRpc();
    Answer();
  }

  const Entry entry_;
};

}  // namespace quorum::frontend
