// RequestParser parses the requests of one method. It first estimates the parsed size
// (parsed_size.h), and refuses a request that would take more memory than the method's budget or
// than the node can give.
//
// Thread: any; an object is constant after its construction.

#pragma once

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>
#include <grpcpp/support/byte_buffer.h>
#include <grpcpp/support/slice.h>

#include <cstddef>
#include <optional>

#include "absl/strings/string_view.h"
#include "service/rpc/call_error.h"
#include "service/rpc/dispatch/methods.h"
#include "service/rpc/dispatch/parsed_size.h"
#include "service/rpc/wire_limits.h"

namespace quorum {

// A request is in memory up to three times, for example parsed, encoded for the log, and in its
// finished record batch.
inline constexpr size_t kRequestCopies = 3;

// The bytes of one message in one piece of memory.
class FlatMessage {
 public:
  // Takes the bytes out of `message`, and decompresses them. Returns an error if the caller has
  // sent no message, or one that is damaged or expands to more than `plain_bytes_max`.
  std::optional<CallError> Take(
      grpc::ByteBuffer* message,
      size_t plain_bytes_max = static_cast<size_t>(kClientMessageBytesMax));
  // Valid while this object lives and is not moved.
  absl::string_view bytes() const {
    return absl::string_view(reinterpret_cast<const char*>(slice_.begin()), slice_.size());
  }

 private:
  grpc::Slice slice_;
};

// The error for bytes that do not parse as the expected message type.
CallError Unparsable();

class RequestParser {
 public:
  // `memory_max` is the value of --memory-max.
  RequestParser(const Method& method, const google::protobuf::Descriptor& type, size_t memory_max);

  // Fills `request`, and adds the memory that it takes to `*parsed_bytes` unless that is null. The
  // error is INVALID_REQUEST, marked `refused`: the request was certainly not executed.
  std::optional<CallError> Parse(absl::string_view wire, google::protobuf::Message* request,
                                 size_t* parsed_bytes = nullptr) const;

  const Method& method() const { return method_; }

 private:
  CallError TooMuchMemory(int field_number) const;

  const Method& method_;
  const google::protobuf::Descriptor& type_;
  const size_t bytes_max_;
  const ParsedSize size_;
};

}  // namespace quorum
