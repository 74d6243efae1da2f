// InnerCalls lets a handler be a client of its own node. So a call such as Lock is written with
// the public calls, and each of its steps has their ACLs, quotas, routing and limits:
//
//   InnerClient client(calls);
//   const auto [status, found] = co_await client.Ask<v1::GetKeyResponse>(get, timeout);
//
// An inner call is a NestedCall. It never waits in the backlog, and neither the meters nor the
// quota of open calls count it. It delays its carrier's OnDone.
//
// Thread: the carrier's poller. No hook and no completion runs inside a function of these classes.

#pragma once

#include <google/protobuf/message_lite.h>
#include <grpcpp/support/slice.h>
#include <grpcpp/support/status.h>

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/task.h"
#include "base/time.h"
#include "service/rpc/messages.h"
#include "service/rpc/peer_calls.h"
#include "service/rpc/scheduler.h"
#include "service/rpc/server_call.h"

namespace quorum {

class InnerCall;

struct InnerHooks {
  // The next message of a stream waits for InnerStream::Next.
  std::function<void(const grpc::Slice&)> on_message;
  std::function<void(const grpc::Status&)> on_end;
};

// What an inner call does when the carrier's client has gone.
enum class IfCallerLeaves { kCancel, kGoOn };

// Lives until the carrier is destroyed, and longer than its streams and clients.
class InnerCalls {
 public:
  InnerCalls(ServerCall& carrier, const Clock& clock, Scheduler& scheduler)
      : carrier_(carrier), clock_(clock), scheduler_(scheduler) {}

 private:
  friend class InnerCall;
  friend class InnerClient;
  friend class InnerStream;

  std::weak_ptr<InnerCall> Open(const std::string& path, const grpc::ByteBuffer& request,
                                MonoTime deadline, IfCallerLeaves rule, InnerHooks hooks);

  ServerCall& carrier_;
  const Clock& clock_;
  Scheduler& scheduler_;
  std::set<std::shared_ptr<InnerCall>> open_;
};

// One stream. Its destructor interrupts the handler, as a failure of the node would. No hook runs
// after that.
class InnerStream {
 public:
  template <typename Request>
  InnerStream(InnerCalls& calls, const Request& first, InnerHooks hooks)
      : call_(calls.Open(PathOf<Request>(), Serialized(first), kNever, IfCallerLeaves::kGoOn,
                         std::move(hooks))) {}
  ~InnerStream();
  InnerStream(const InnerStream&) = delete;
  InnerStream& operator=(const InnerStream&) = delete;

  // Queues a request, however many wait.
  void Send(const google::protobuf::MessageLite& request);
  // The last message is dealt with.
  void Next();
  // Ends the stream as a client does that closes its connection.
  void Close();

 private:
  const std::weak_ptr<InnerCall> call_;
};

// The response is valid only if the status is OK.
template <typename Response>
struct Reply {
  grpc::Status status;
  Response response;
};

// Makes unary calls for the tasks of one object. Its destructor ends the tasks that wait, so they
// may use that object. Their calls run to their end.
class InnerClient {
 public:
  explicit InnerClient(InnerCalls& calls) : calls_(calls) {}
  InnerClient(const InnerClient&) = delete;
  InnerClient& operator=(const InnerClient&) = delete;

  // Yields a Reply.
  template <typename Response, typename Request>
  auto Ask(const Request& request, Duration timeout,
           IfCallerLeaves rule = IfCallerLeaves::kCancel) {
    return Completion<Reply<Response>>(
        [this, wire = Serialized(request), timeout, rule](auto done) {
          const auto reply = std::make_shared<Reply<Response>>();
          const auto parse = [reply](const grpc::Slice& bytes) {
            CHECK(reply->response.ParseFromArray(bytes.begin(), static_cast<int>(bytes.size())));
          };
          const auto end = [reply, done, life = std::weak_ptr(life_)](const grpc::Status& status) {
            reply->status = status;
            if (!life.expired()) done(*reply);
          };
          calls_.Open(PathOf<Request>(), wire, calls_.clock_.Now() + timeout, rule, {parse, end});
        });
  }

  auto Sleep(Duration wait) {
    return Completion<>([this, wait](auto done) {
      calls_.scheduler_.RunAfter(wait, [done, life = std::weak_ptr(life_)] {
        if (!life.expired()) done();
      });
    });
  }

 private:
  InnerCalls& calls_;
  const std::shared_ptr<int> life_ = std::make_shared<int>();
};

}  // namespace quorum
