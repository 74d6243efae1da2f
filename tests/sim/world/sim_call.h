// SimCall: one gRPC call in the simulator, with both of its ends. The caller has a PeerStream, and
// the handler a ServerCall. Between them lie two pipes, which behave as TCP does: they keep their
// order, a lost packet or a cut delays them, and a long cut breaks the call. A writer can be only a
// few messages ahead of its reader.
//
// A frame that arrives only changes the state of its end. The hooks run later, as a task of that
// process, so that a paused process notices nothing.
//
// Thread: the simulator's only one.

#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "service/rpc/peer_calls.h"
#include "service/rpc/server_call.h"
#include "tests/sim/world/event_queue.h"
#include "tests/sim/world/sim_scheduler.h"

namespace quorum::sim {

class SimCalls;
class SimChannel;

class SimCall final : public PeerStream, public std::enable_shared_from_this<SimCall> {
 public:
  SimCall(SimCalls* calls, std::shared_ptr<SimChannel> channel, std::string path);
  ~SimCall() override;

  // --- the caller ---
  bool Start(Hooks hooks) override;
  void Write(grpc::ByteBuffer message) override;
  void CloseWrites() override;
  void Read() override;
  void Cancel() override;
  // Follows Start. `timeout` is in world time.
  void SetTimeout(Duration timeout);
  const Trailers& trailers() const { return trailers_; }

  // --- faults ---
  const SimChannel& channel() const { return *channel_; }
  // Both ends see the connection break, and all frames on their way are lost.
  void Break();
  // The process of one end has ended. Its hooks see a cancellation, and its answers are lost. The
  // other end learns of it soon, or after a power cut when a keepalive fails.
  void OnCallerEnded(bool power_cut);
  void OnServerEnded(bool power_cut);
  // Tells the handler that its server shuts down.
  void StopServer();
  // Ends both ends without further hooks, except for OnDone.
  void DropCaller();
  void DropServer();

 private:
  class Server;
  enum class Kind { kOpen, kMessage, kClose, kCancel, kBreak };
  struct Frame {
    WorldTime at;
    Kind kind;
    grpc::ByteBuffer message;
  };
  // One direction.
  struct Pipe {
    std::deque<Frame> wire;
    std::deque<grpc::ByteBuffer> inbox;
    // The messages that were written, and those that the reader has taken.
    size_t written = 0;
    size_t taken = 0;
    // kClose has arrived. To the caller, it brings the status.
    bool closed = false;
    // No further frame is sent.
    bool muted = false;
    // When a pipe that cannot deliver breaks.
    std::optional<WorldTime> breaks_at;
  };

  void Send(Pipe& pipe, Kind kind, const grpc::ByteBuffer& message = {},
            Duration extra = Duration::zero());
  void Pump(Pipe& pipe, bool is_retry);
  void ArriveAtServer(const Frame& frame);
  void ArriveAtCaller(const Frame& frame);
  void Open();
  // The caller gets `status` instead of the rest of the stream, unless the server's has arrived.
  void FailCaller(const grpc::Status& status);
  // Ends the caller without a Read.
  void Abort(const grpc::Status& status);
  void LoseCaller();
  void PokeCaller();
  void StepCaller();
  void PokeServer();

  SimCalls& calls_;
  const std::shared_ptr<SimChannel> channel_;
  const std::string path_;
  uint64_t id_ = 0;
  size_t window_ = 1;
  std::optional<WorldTime> deadline_;
  Pipe up_;
  Pipe down_;
  grpc::Status status_;
  Trailers trailers_;

  Hooks hooks_;
  // From Start until on_end.
  bool calling_ = false;
  bool poked_ = false;
  bool reading_ = false;
  bool writes_closed_ = false;
  // The writes for which on_written has run.
  size_t confirmed_ = 0;
  std::optional<grpc::Status> failure_;
  bool aborted_ = false;

  // The process that listened when the call began; 0 for none.
  uint64_t listener_ = 0;
  // Null before the call has arrived, and after OnDone.
  std::unique_ptr<Server> server_;
  bool caller_lost_ = false;
};

}  // namespace quorum::sim
