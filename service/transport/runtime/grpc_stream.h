// GrpcStream is a PeerStream on a gRPC channel. Its messages use gRPC's C API, because only that
// one can write and read in one operation.
//
// Thread: as PeerStream.

#pragma once

#include <grpcpp/channel.h>
#include <grpcpp/client_context.h>
#include <grpcpp/generic/generic_stub.h>

#include <deque>
#include <memory>
#include <string>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "service/rpc/peer_calls.h"
#include "service/transport/runtime/outstanding_calls.h"
#include "service/transport/runtime/poller.h"

namespace quorum::transport {

class GrpcStream final : public PeerStream, public std::enable_shared_from_this<GrpcStream> {
 public:
  // `calls` must outlive Start, and counts the stream from then on. The hooks run on `poller`.
  GrpcStream(OutstandingCalls& calls, std::shared_ptr<grpc::Channel> channel, std::string path,
             Poller& poller = Poller::Near())
      : calls_(calls), channel_(std::move(channel)), path_(std::move(path)), poller_(poller) {}

  // For headers before Start, and for the address of the peer.
  grpc::ClientContext& context() { return context_; }

  bool Start(Hooks hooks) override;
  void Write(grpc::ByteBuffer message) override;
  void CloseWrites() override { Write(grpc::ByteBuffer()); }
  void Read() override { (void)WriteAndRead(nullptr); }
  void Cancel() override;

  // Read, with a write in the same operation unless `message` is null. gRPC sends a packet for each
  // read that is started without a write (grpc#34265). Returns false if the stream is ending.
  bool WriteAndRead(const grpc::ByteBuffer* message);
  // Lets the stream end without a Read. Messages that have not been read by then may be lost.
  void WatchEnd();

 private:
  void AskForStatus() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void WriteFirst() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void OnWritten(bool ok);
  void OnRead(bool ok);
  void OnStatus(bool ok);
  // Counts the end of an operation.
  void Release(bool ok);

  OutstandingCalls& calls_;
  const std::shared_ptr<grpc::Channel> channel_;
  const std::string path_;
  Poller& poller_;
  grpc::ClientContext context_;
  // Allocated in memory that `context_` owns. Null before Start.
  std::unique_ptr<grpc::GenericClientAsyncReaderWriter> stream_;
  Hooks hooks_;
  // Keeps this object alive, as an outstanding call.
  std::shared_ptr<void> outstanding_;
  // gRPC refers to these until their operation has ended.
  grpc::ByteBuffer request_;
  grpc::ByteBuffer message_;
  grpc::Status status_;

  Mutex mutex_;
  // The pending operations. Start, headers and status are counted in advance.
  int open_ ABSL_GUARDED_BY(mutex_) = 3;
  // No further read or write begins.
  bool ending_ ABSL_GUARDED_BY(mutex_) = false;
  bool asked_for_status_ ABSL_GUARDED_BY(mutex_) = false;
  // The first one is being written. A buffer that is not valid stands for CloseWrites.
  std::deque<grpc::ByteBuffer> unwritten_ ABSL_GUARDED_BY(mutex_);
  bool writes_closed_ ABSL_GUARDED_BY(mutex_) = false;

  MemberEvent<GrpcStream, &GrpcStream::Release> begun_{this};
  MemberEvent<GrpcStream, &GrpcStream::OnWritten> written_{this};
  MemberEvent<GrpcStream, &GrpcStream::OnRead> read_{this};
  MemberEvent<GrpcStream, &GrpcStream::OnStatus> finished_{this};
};

}  // namespace quorum::transport
