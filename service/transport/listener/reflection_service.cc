#include "service/transport/listener/reflection_service.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "base/check.h"
#include "grpc/reflection/v1/reflection.pb.h"
#include "grpc/reflection/v1alpha/reflection.pb.h"
#include "service/rpc/scheduler.h"

namespace quorum::transport {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::DescriptorPool;
using google::protobuf::FieldDescriptor;
using google::protobuf::FileDescriptor;

const DescriptorPool& Pool() { return *DescriptorPool::generated_pool(); }

// The generated code lacks the comments, which are the contract.
constexpr char kCommentedSchemas[] =
#include "absl/strings/match.h"
#include "descriptors.inc"
    ;

std::string SerializedSchema(const FileDescriptor& file, bool comments) {
  static const auto* const commented = [] {
    google::protobuf::FileDescriptorSet set;
    CHECK(set.ParseFromArray(kCommentedSchemas, sizeof(kCommentedSchemas) - 1));
    auto* by_name = new std::map<std::string, std::string>();
    for (const auto& one : set.file()) (*by_name)[one.name()] = one.SerializeAsString();
    return by_name;
  }();
  const auto found = commented->find(std::string(file.name()));
  if (comments && found != commented->end()) return found->second;
  google::protobuf::FileDescriptorProto proto;
  file.CopyTo(&proto);
  file.CopyJsonNameTo(&proto);
  return proto.SerializeAsString();
}

// Adds the file and everything that it imports, each once, with the imports first.
void Collect(const FileDescriptor* file, std::vector<const FileDescriptor*>* files) {
  if (std::find(files->begin(), files->end(), file) != files->end()) return;
  for (int i = 0; i < file->dependency_count(); ++i) Collect(file->dependency(i), files);
  files->push_back(file);
}

template <typename Response>
void FillNotFound(const std::string& asked, Response* response) {
  response->mutable_error_response()->set_error_code(grpc::StatusCode::NOT_FOUND);
  response->mutable_error_response()->set_error_message("not found: " + asked.substr(0, 200));
}

// The requested file comes first, because callers expect that.
template <typename Response>
void FillFiles(bool comments, const FileDescriptor* file, const std::string& asked,
               Response* response) {
  if (file == nullptr) return FillNotFound(asked, response);
  std::vector<const FileDescriptor*> files;
  Collect(file, &files);
  auto* filled = response->mutable_file_descriptor_response();
  for (auto next = files.rbegin(); next != files.rend(); ++next) {
    filled->add_file_descriptor_proto(SerializedSchema(**next, comments));
  }
}

template <typename Extension>
const FileDescriptor* FindExtension(const Extension& asked) {
  const Descriptor* type = Pool().FindMessageTypeByName(asked.containing_type());
  if (type == nullptr) return nullptr;
  const FieldDescriptor* field = Pool().FindExtensionByNumber(type, asked.extension_number());
  return field == nullptr ? nullptr : field->file();
}

template <typename Response>
void FillExtensionNumbers(const std::string& type_name, Response* response) {
  const Descriptor* type = Pool().FindMessageTypeByName(type_name);
  if (type == nullptr) return FillNotFound(type_name, response);
  std::vector<const FieldDescriptor*> extensions;
  Pool().FindAllExtensions(type, &extensions);
  auto* filled = response->mutable_all_extension_numbers_response();
  filled->set_base_type_name(type_name);
  for (const FieldDescriptor* extension : extensions) {
    filled->add_extension_number(extension->number());
  }
}

template <typename Request, typename Response>
void Answer(const std::vector<std::string>& services, const Request& request, bool comments,
            Response* response) {
  response->set_valid_host(request.host());
  *response->mutable_original_request() = request;
  switch (request.message_request_case()) {
    case Request::kFileByFilename:
      return FillFiles(comments, Pool().FindFileByName(request.file_by_filename()),
                       request.file_by_filename(), response);
    case Request::kFileContainingSymbol:
      return FillFiles(comments, Pool().FindFileContainingSymbol(request.file_containing_symbol()),
                       request.file_containing_symbol(), response);
    case Request::kFileContainingExtension:
      return FillFiles(comments, FindExtension(request.file_containing_extension()),
                       request.file_containing_extension().containing_type(), response);
    case Request::kAllExtensionNumbersOfType:
      return FillExtensionNumbers(request.all_extension_numbers_of_type(), response);
    case Request::kListServices:
      for (const std::string& name : services) {
        response->mutable_list_services_response()->add_service()->set_name(name);
      }
      return;
    case Request::MESSAGE_REQUEST_NOT_SET:
      break;
  }
  response->mutable_error_response()->set_error_code(grpc::StatusCode::INVALID_ARGUMENT);
  response->mutable_error_response()->set_error_message("message_request is required");
}

// Answers one request after the other, until the caller closes the stream.
template <typename Request, typename Response>
class Reflector final : public Reactor {
 public:
  // The handler that answers each call with a Reflector of its own.
  static auto Serving(std::vector<std::string> services) {
    return [names = Share(std::move(services))](ServerCall& call, const RequestReader& reader) {
      call.Read(&(new Reflector(*names, call, reader))->wire_);
    };
  }

  void OnReadDone(bool ok) override {
    ServerCall& call = server_call();
    if (!ok) return call.Finish(grpc::Status::OK);
    Request request;
    if (const auto error = reader_.Parse(&wire_, &request)) return call.Finish(error->ToGrpc());
    Response response;
    // Python's descriptor pool accepts a file a second time only if it has no comments, and
    // released programs rely on that.
    const bool comments = !absl::StartsWith(call.Header("user-agent").value_or(""), "grpc-python");
    Answer(services_, request, comments, &response);
    grpc::ByteBuffer bytes = Serialized(response);
    call.WriteAndRead(&bytes, &wire_);
  }
  void OnDone() override { delete this; }

 private:
  Reflector(const std::vector<std::string>& services, ServerCall& call, const RequestReader& reader)
      : Reactor(call), services_(services), reader_(reader) {}

  const std::vector<std::string>& services_;
  const RequestReader reader_;
  grpc::ByteBuffer wire_;
};

}  // namespace

ReflectionV1::ReflectionV1(std::vector<std::string> services)
    : Service("grpc.reflection.v1.ServerReflection") {
  using Request = grpc::reflection::v1::ServerReflectionRequest;
  using Response = grpc::reflection::v1::ServerReflectionResponse;
  AddRequestStream<Request>("ServerReflectionInfo",
                            Reflector<Request, Response>::Serving(std::move(services)));
}

ReflectionV1Alpha::ReflectionV1Alpha(std::vector<std::string> services)
    : Service("grpc.reflection.v1alpha.ServerReflection") {
  using Request = grpc::reflection::v1alpha::ServerReflectionRequest;
  using Response = grpc::reflection::v1alpha::ServerReflectionResponse;
  AddRequestStream<Request>("ServerReflectionInfo",
                            Reflector<Request, Response>::Serving(std::move(services)));
}

}  // namespace quorum::transport
