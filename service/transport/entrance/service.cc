#include "service/transport/entrance/service.h"

#include "absl/strings/str_cat.h"
#include "service/base/check.h"

namespace quorum::transport {

const RequestParser& Service::ParserFor(const char* name,
                                        const google::protobuf::Descriptor& request) {
  const google::protobuf::MethodDescriptor* declared =
      request.file()->pool()->FindMethodByName(absl::StrCat(name_, ".", name));
  CHECK(declared != nullptr) << name_ << " has no method " << name;
  CHECK(declared->input_type() == &request) << name << " does not take " << request.full_name();
  const Method& method = MethodAt(absl::StrCat("/", name_, "/", name));
  return parsers_.emplace_back(method, request, memory_max_);
}

const RequestParser& Service::ReadsAtOnce(const RequestParser& parser) {
  CHECK(!parser.method().budget.awaits_memory)
      << "The requests of " << parser.method().path << " must wait for memory.";
  return parser;
}

void Service::Register(const RequestParser& parser, std::function<void(ServerCall&)> handler) {
  CHECK(handlers_.emplace(parser.method().path, std::move(handler)).second);
}

}  // namespace quorum::transport
