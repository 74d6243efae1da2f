#include "service/transport/entrance/service.h"

#include "absl/strings/str_cat.h"
#include "service/base/check.h"

namespace quorum::transport {

const RequestParser* Service::ParserFor(const char* name,
                                        const google::protobuf::Descriptor& request) {
  const google::protobuf::MethodDescriptor* declared =
      request.file()->pool()->FindMethodByName(absl::StrCat(name_, ".", name));
  CHECK(declared != nullptr) << name_ << " has no method " << name;
  CHECK(declared->input_type() == &request) << name << " does not take " << request.full_name();
  const Method& method = MethodAt(absl::StrCat("/", name_, "/", name));
  return &parsers_.emplace_back(method, request, memory_max_);
}

void Service::Register(const RequestParser& parser, grpc::internal::RpcMethod::RpcType type,
                       grpc::internal::MethodHandler* handler) {
  const Method& method = parser.method();
  CHECK(!method.budget.awaits_memory || type == grpc::internal::RpcMethod::BIDI_STREAMING)
      << "gRPC would read the requests of " << method.path << " before there is memory for them";
  auto* added = new grpc::internal::RpcServiceMethod(method.path, type, handler);
  added->SetServerApiType(grpc::internal::RpcServiceMethod::ApiType::CALL_BACK);
  AddMethod(added);
}

}  // namespace quorum::transport
