// PartitionTail serves a streaming read (tail) of one partition. It executes the actions of the
// Reader state machine on this node's replica, even if that is a follower. If the replica cannot
// serve the read, the messages are proxied (relayed) from another node (tail_relay.h). They go to a
// TailSink, so this class does not know the call that carries them.
//
// Back-pressure: the next message is read only after the client has taken the one before it, so one
// message at a time is in memory.
//
// Lifecycle: owned by shared_ptr. Open or Begin, then OnSent after each message, and Close when the
// sink has ended. Callbacks from the shard (the replica's event loop) hold a reference: a late one
// finds that the stream has ended, and does nothing. Thread: any, one step at a time; Close at any
// time.

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "quorum/v1/log.pb.h"
#include "service/frontend/read/reader.h"
#include "service/frontend/read/relay_links.h"
#include "service/frontend/read/response_timer.h"
#include "service/frontend/read/tail_feeds.h"
#include "service/frontend/read/tail_relay.h"
#include "service/frontend/read/tail_sink.h"
#include "service/frontend/routing/call_options.h"
#include "service/frontend/routing/client_parts.h"

namespace quorum::frontend {

// The objects that all readers of a node share. Must outlive the gRPC server.
struct ReadParts {
  ReadParts(ClientParts& client_parts, size_t messages_per_second)
      : parts(client_parts), feeds(std::make_shared<TailFeeds>(parts, messages_per_second)) {}

  ClientParts& parts;
  const std::shared_ptr<TailFeeds> feeds;
  RelayLinks links{parts};
  RestoredIndex restored{};
};

class PartitionTail : public std::enable_shared_from_this<PartitionTail> {
 public:
  PartitionTail(ReadParts& shared, v1::TailRequest request, CallOptions options,
                std::shared_ptr<TailSink> sink);

  // Checks the request, finds its partition, and begins.
  void Open();
  // `start` comes from LocateReader.
  void Begin(const TailStart& start);
  // The client has taken the last message.
  void OnSent();
  // Releases the tail's memory, timer, pending wait and relay.
  void Close();

  // Valid after Begin.
  const Reader& reader() const { return *reader_; }
  // Whether the messages come from another node now.
  bool IsRelayed();

 private:
  void Step(const Reader::Event& event) { Do(reader_->Step(event, parts_.clock.Now())); }
  void Do(const Reader::Action& action);
  // Ends the stream if the shard rejects the call. `done` does not run after a timeout.
  template <typename Call, typename Done>
  void Post(Call call, Done done);
  void PostBulk(std::function<void()> work);
  void Describe();
  void Search();
  void ReadLog();
  void Wait();
  void OnRead(SharedRead& read);
  void ReadImage();
  size_t MessageBytes() const;
  // Sets the memory that the stream is charged for. Returns false if the stream has ended.
  bool Hold(size_t bytes);

  // Continues with the replica of another node. If that is forbidden, ends with `status`.
  void RelayOr(const grpc::Status& status, shard::Stall stall);
  void RelayWithoutReplica();
  // Ends the stream with the status of the relay, or resumes with the request in that status.
  void OnRelayEnded(const grpc::Status& status);

  // Returns true if the stream has ended. Ends it first if the node no longer serves clients or,
  // with `checks_topic`, if the topic was deleted or replaced.
  bool MustEnd(bool checks_topic);

  ReadParts& shared_;
  ClientParts& parts_;
  const std::shared_ptr<ResponseTimer> response_timer_;
  const std::shared_ptr<TailSink> sink_;
  // The options of the call, without the parts that refer to gRPC's context.
  CallOptions options_;
  v1::TailRequest request_;
  PartitionId partition_;
  std::optional<Reader> reader_;

  Mutex mutex_;
  std::shared_ptr<TailRelay> relay_ ABSL_GUARDED_BY(mutex_);
  // The memory of the bytes that are being read.
  MemoryBudget::Charge charge_ ABSL_GUARDED_BY(mutex_);
  // See TailFeeds::Join; 0 before the first wait.
  uint64_t number_ ABSL_GUARDED_BY(mutex_) = 0;
  bool closed_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace quorum::frontend
