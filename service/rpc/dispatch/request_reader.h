// RequestReader turns the bytes of one call into requests that may be executed: it parses each one,
// and checks the caller's ACLs for its topics. Handlers get a request in no other way, so none
// can forget the check.
//
// Thread: a small value, valid as long as its call.

#pragma once

#include <google/protobuf/message.h>
#include <grpcpp/support/byte_buffer.h>

#include <cstddef>
#include <optional>

#include "absl/strings/string_view.h"
#include "service/rpc/call_error.h"
#include "service/rpc/dispatch/caller.h"
#include "service/rpc/dispatch/request_parser.h"

namespace quorum {

class RequestReader {
 public:
  // `caller` is null on a node without TLS.
  RequestReader(const RequestParser& parser, Caller* caller) : parser_(parser), caller_(caller) {}

  // As FlatMessage::Take. Charges the request to the caller's quota.
  std::optional<CallError> Take(grpc::ByteBuffer* wire, FlatMessage* flat) const {
    const size_t sent = caller_ == nullptr ? 0 : wire->Length();
    std::optional<CallError> error = flat->Take(wire);
    if (caller_ != nullptr) caller_->NoteRequest(error.has_value() ? sent : flat->bytes().size());
    return error;
  }

  // As RequestParser::Parse, followed by Caller::Authorize.
  std::optional<CallError> Parse(absl::string_view wire, google::protobuf::Message* request,
                                 size_t* parsed_bytes = nullptr) const {
    if (auto error = parser_.Parse(wire, request, parsed_bytes)) return error;
    return caller_ == nullptr ? std::nullopt : caller_->Authorize(request);
  }

  // Both steps.
  std::optional<CallError> Parse(grpc::ByteBuffer* wire, google::protobuf::Message* request,
                                 size_t* parsed_bytes = nullptr) const {
    FlatMessage flat;
    if (auto error = Take(wire, &flat)) return error;
    return Parse(flat.bytes(), request, parsed_bytes);
  }

  // Adds the errors of the denied entries. Must be called before a batch response is sent.
  void Complete(google::protobuf::Message* response) const {
    if (caller_ != nullptr) caller_->AddDenials(response);
  }

 private:
  const RequestParser& parser_;
  Caller* const caller_;
};

}  // namespace quorum
