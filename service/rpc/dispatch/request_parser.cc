#include "service/rpc/dispatch/request_parser.h"

#include <algorithm>
#include <cstdint>

#include "absl/strings/str_cat.h"

namespace quorum {
namespace {

// One part of `memory_max` is for the bytes on the wire, which take a quarter of the least
// --memory-max. The requests of nodes are not copied, and a node could not send a shorter one.
size_t ParsedBytesMax(const Method& method, size_t memory_max) {
  const size_t parts = method.rights.right == Right::kNode ? 2 : kRequestCopies + 1;
  return std::min(method.budget.parsed_bytes_max, memory_max / parts);
}

}  // namespace

CallError Unparsable() {
  return CallError(v1::ERROR_REASON_INVALID_REQUEST, "the message cannot be parsed").Refused();
}

RequestParser::RequestParser(const Method& method, const google::protobuf::Descriptor& type,
                             size_t memory_max)
    : method_(method), type_(type), bytes_max_(ParsedBytesMax(method, memory_max)), size_(type) {}

std::optional<CallError> RequestParser::Parse(absl::string_view wire,
                                              google::protobuf::Message* request,
                                              size_t* parsed_bytes) const {
  const std::optional<ParsedSize::Estimate> estimate = size_.Of(wire, bytes_max_);
  if (!estimate.has_value()) return Unparsable();
  if (estimate->bytes > bytes_max_) return TooMuchMemory(estimate->stopped_at);
  if (!request->ParseFromArray(wire.data(), static_cast<int>(wire.size()))) return Unparsable();
  if (parsed_bytes != nullptr) *parsed_bytes += estimate->bytes;
  return std::nullopt;
}

CallError RequestParser::TooMuchMemory(int field_number) const {
  const google::protobuf::FieldDescriptor* field = type_.FindFieldByNumber(field_number);
  const bool node_is_small = bytes_max_ < method_.budget.parsed_bytes_max;
  CallError error(
      v1::ERROR_REASON_INVALID_REQUEST,
      absl::StrCat(
          "the request would take more than ", bytes_max_, " bytes of memory, because ",
          field != nullptr ? absl::StrCat(field->name(), " is too long") : "it has unknown fields",
          ": send less in one call", node_is_small ? ", or raise --memory-max" : ""));
  error.With("limit", static_cast<int64_t>(bytes_max_)).Refused();
  if (field != nullptr) error.WithField(std::string(field->name()), "is too long");
  return error;
}

}  // namespace quorum
