// MethodRules holds the access rules of one RPC method (its row in dispatch/methods.cc). It uses
// protobuf reflection to find the topic, key and sender fields that the row names. So the
// authorizer checks the same parsed request that the handler executes, and needs no code for any
// single method.
//
// Thread: any; an object is constant after its construction.

#pragma once

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>
#include <grpcpp/support/byte_buffer.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "service/rpc/call_error.h"
#include "service/rpc/dispatch/methods.h"

namespace quorum::transport {

// A permission that a request requires: a right on a topic. The topic is absent if the right on any
// topic is enough.
struct Need {
  Right right = Right::kNode;
  std::optional<std::string> topic = std::nullopt;
  // If present, the right on a prefix of this key is enough.
  std::optional<std::string> key = std::nullopt;
};

// An entry of a batch that the handler must not execute.
struct DeniedEntry {
  Need need;
  int topic_index = 0;
  // Absent if the whole topic is denied.
  std::optional<int> partition_index = std::nullopt;
  std::optional<uint32_t> partition = std::nullopt;
};

class MethodRules {
 public:
  // CHECK-fails if the schema lacks the method, or a field that the row names.
  explicit MethodRules(const Method& method);

  const Rights& rights() const { return method_.rights; }
  // Such as "quorum.v1.LogService/Tail".
  const char* name() const { return method_.path + 1; }
  bool streams_requests() const { return declared_.client_streaming(); }
  bool streams_responses() const { return declared_.server_streaming(); }
  // The server pushes responses without a request for each, as the streaming read Tail does.
  bool is_tail() const {
    return streams_responses() &&
           (!streams_requests() || rights().naming == Rights::Naming::kParts);
  }
  // The method belongs to one of the services for clients.
  bool is_for_clients() const { return is_for_clients_; }

  // Returns the nodes that the request names as its sender.
  std::vector<int32_t> SendersOf(const google::protobuf::Message& request) const;
  // For a request that is not a batch.
  std::vector<Need> NeedsOf(const google::protobuf::Message& request) const;
  // The keys and prefixes for which the request needs `right`, as views of the request. Empty if
  // only the right on the whole topic is enough.
  std::vector<absl::string_view> KeysOf(const google::protobuf::Message& request,
                                        Right right) const;

  // Clears the entries of a batch that `allows` refuses, as Caller::Authorize says, and returns
  // them.
  std::vector<DeniedEntry> ClearDenied(google::protobuf::Message* request,
                                       const std::function<bool(const Need&)>& allows) const;
  // Writes `error` into the entry's response, and restores what was cleared.
  void WriteDenial(const DeniedEntry& denied, const CallError& error,
                   google::protobuf::Message* response) const;
  // Null unless the responses of the method have entries, in a list `topics`.
  std::unique_ptr<google::protobuf::Message> ParseBatchResponse(const grpc::ByteBuffer& wire) const;

 private:
  using Path = std::vector<const google::protobuf::FieldDescriptor*>;
  struct KeyPath {
    // Leads to the messages that hold the oneof. Empty for the request itself.
    Path holder;
    const google::protobuf::OneofDescriptor* oneof = nullptr;
  };

  std::vector<KeyPath> ResolveKeys(const char* paths) const;

  const Method& method_;
  const google::protobuf::MethodDescriptor& declared_;
  const bool is_for_clients_;
  std::vector<Path> topics_;
  // The field that, if set, requires a stronger right (Rights::raised_by). Empty if there is none.
  Path raised_by_;
  std::vector<Path> read_by_;
  std::vector<KeyPath> keys_;
  std::vector<KeyPath> condition_keys_;
  std::vector<Path> senders_;
};

}  // namespace quorum::transport
