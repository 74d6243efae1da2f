// Consumer is the member that a node runs for one Consume stream. It connects the client's requests
// and the coordinator's messages with the consumers of the partitions, and shares the window and
// the memory among them.
//
// Guarantees:
//   1. The acks of the first request are stored before the join, whose new grants would fence them.
//      That wait is short, because the claims must be made in time too.
//   2. A batch is sent only under a lease, and with or after the token that claims its grant.
//   3. The feeds hold about kBufferedBytesMax at most. A slow handler takes no room from other
//      partitions, and at most half of the readers' memory from other calls.
//
// Thread: the call's poller.

#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/time.h"
#include "quorum/v1/lead.pb.h"
#include "quorum/v1/log.pb.h"
#include "service/frontend/consume/consume_context.h"
#include "service/frontend/consume/group_member.h"
#include "service/frontend/consume/partition_consumer.h"
#include "service/frontend/consume/until_end.h"
#include "service/rpc/call_error.h"

namespace quorum::frontend {

class Consumer {
 public:
  // The context has all of the resume token but its claims. Takes the first request.
  Consumer(ConsumeContext& context, const std::vector<Resume::Claim>& claims);

  // For each later request.
  void OnRequest(const v1::ConsumeRequest& request);
  // The client has the first resume token. Without one, it could not return as the same member.
  void OnTokenSent() { may_join_ = true; }
  // The client has closed its connection.
  void OnClosed() { member_.Close(); }
  // Begins to store all acks, before the stream ends. Returns true if none is left.
  bool Flush();

  // Starts what is due. `has_unread_message` tells whether a write still waits for the client.
  void Advance(bool has_unread_message);
  // Returns the fields `batches` of an encoded response.
  EncodedFields TakeBatches();
  // Reads ahead. Follows the two functions above.
  void Fetch();
  std::string Token() const;

 private:
  // Ends the stream if the text is no ack. Returns nothing for one of a replaced group, too.
  std::optional<Ack> Parse(const std::string& text);
  // Ends the stream if the group lacks the partition.
  bool CheckPartition(const ConsumerGrant& grant);
  void Adopt(const std::string& text);
  // Calls `take` with the consumer and the ack of the batch, unless its grant has ended.
  template <typename Take>
  void Answer(const std::string& text, Take take);
  void TakeAnswers(const v1::ConsumeRequest& request);
  void OnChange(const v1::LeadResponse& message);
  void Add(const Resume::Claim& claim, PartitionConsumer::Origin origin);
  PartitionConsumer* Find(uint32_t partition, int64_t token);
  void Remove(uint32_t partition);
  void AdvancePartitions();
  void JoinIfDue();
  void WarnIfBlocked();
  size_t Room() const;
  // Whether the feeds may keep records that must wait.
  bool MayKeep() const;

  ConsumeContext& context_;
  const MonoTime began_ = context_.Now();
  GroupMember member_{context_, [this](const auto& message) { OnChange(message); }};
  std::optional<UntilEnd> until_end_;
  std::map<uint32_t, ConsumeBackoff> backoffs_;
  std::map<uint32_t, PartitionConsumer> partitions_;
  // The partition that is served first, so that all take turns.
  uint32_t next_turn_ = 0;
  bool may_join_ = false;
  // See ConsumeRequest.leased.
  bool may_release_claims_ = context_.first.number() == 0;
  MonoTime warned_at_ = began_;
};

}  // namespace quorum::frontend
