#include "service/rpc/dispatch/service.h"

#include "absl/strings/str_cat.h"
#include "base/check.h"

namespace quorum {

const RequestParser& Service::ParserFor(const char* name,
                                        const google::protobuf::Descriptor& request) {
  const google::protobuf::MethodDescriptor* declared =
      request.file()->pool()->FindMethodByName(absl::StrCat(name_, ".", name));
  CHECK(declared != nullptr) << name_ << " has no method " << name;
  CHECK(declared->input_type() == &request) << name << " does not take " << request.full_name();
  const Method& method = MethodAt(absl::StrCat("/", name_, "/", name));
  return parsers_.emplace_back(method, request, memory_max_);
}

const RequestParser& Service::CheckNoMemoryBudget(const RequestParser& parser) {
  CHECK(!parser.method().budget.awaits_memory)
      << "The requests of " << parser.method().path << " must wait for memory.";
  return parser;
}

void Service::AddExchanges(const char* name, const google::protobuf::Descriptor& request,
                           ExchangeMethod method) {
  const RequestParser& parser = ParserFor(name, request);
  if (!method.budget.has_value()) CheckNoMemoryBudget(parser);
  Register(parser, [&parser, &added = methods_.emplace_back(std::move(method))](ServerCall& call) {
    ServeExchanges(call, RequestReader(parser, call.caller().get()), added);
  });
}

void Service::Register(const RequestParser& parser, Handler handler) {
  const auto admitted = [serve = std::move(handler)](ServerCall& call) {
    if (call.origin().port == Port::kShared || call.caller() != nullptr) return serve(call);
    call.Finish(CallError(v1::ERROR_REASON_INTERNAL, "this service has no check of rights")
                    .Refused()
                    .ToGrpc());
  };
  CHECK(handlers_.emplace(parser.method().path, admitted).second);
}

void Service::WrapHandlers(const std::function<Handler(const Method&, Handler)>& wrap) {
  for (auto& [path, handler] : handlers_) handler = wrap(MethodAt(path), std::move(handler));
}

}  // namespace quorum
