#include "client/quorumctl/security/kube_objects.h"

#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kCoreApi[] = "/api/v1";

const char* ResourceOf(const KubeObject& object) {
  return object.kind == KubeObject::Kind::kSecret ? "secrets" : "configmaps";
}

std::string BodyOf(const KubeObject& object) {
  return object.Manifest().dump(-1, ' ', false, Json::error_handler_t::replace);
}

// `verbs` are the rights that the request needs.
absl::StatusOr<KubeObject> StoredObject(KubeObject object, const char* verbs,
                                        const absl::StatusOr<http::HttpReply>& reply) {
  if (!reply.ok()) return reply.status();
  if (reply->status != 200 && reply->status != 201) {
    const std::string role = absl::StrCat("a Role to ", verbs, " ", object.Path(),
                                          object.space.empty() ? "" : " in ", object.space);
    return absl::UnavailableError(http::ExplainApiRefusal(*reply, role.c_str()));
  }
  const Json stored = Json::parse(reply->body, nullptr, /*allow_exceptions=*/false);
  if (!stored.is_object()) return absl::UnavailableError("the apiserver's answer is not JSON");
  object.exists = true;
  object.version = http::TextInJson(reply->body, "/metadata/resourceVersion");
  object.data.clear();
  if (!stored.contains("data")) return object;
  for (const auto& [key, value] : stored["data"].items()) {
    const std::string text = value.is_string() ? value.get<std::string>() : "";
    if (object.kind == KubeObject::Kind::kConfigMap) {
      object.data[key] = text;
    } else if (!absl::Base64Unescape(text, &object.data[key])) {
      return absl::UnavailableError(absl::StrCat(object.Path(), " has a value that is not base64"));
    }
  }
  return object;
}

}  // namespace

std::string KubeObject::Path() const { return absl::StrCat(ResourceOf(*this), "/", name); }

Json KubeObject::Manifest() const {
  const bool is_secret = kind == Kind::kSecret;
  Json json = {{"apiVersion", "v1"}, {"kind", is_secret ? "Secret" : "ConfigMap"}};
  json["metadata"]["name"] = name;
  if (!version.empty()) json["metadata"]["resourceVersion"] = version;
  for (const auto& [key, value] : data) {
    json["data"][key] = is_secret ? absl::Base64Escape(value) : value;
  }
  return json;
}

std::string KubeObject::ValueOf(const std::string& key) const {
  const auto found = data.find(key);
  return found == data.end() ? "" : found->second;
}

void KubeObjects::Declare(Options& options) {
  options.Value("--kube-api", &apiserver_, ParseHttpsUrl, "https://HOST:PORT", "The apiserver")
      .Default("https://kubernetes.default.svc");
  options.NonEmpty("--kube-account-dir", &account_dir_, "The service account's files")
      .Path()
      .Default(http::kAccountDir);
}

absl::StatusOr<KubeObject> KubeObjects::Get(const KubeObject& object) const {
  const auto reply = Call(kCoreApi, object.space, object.Path(), "", http::Method::kGetOrPost);
  if (reply.ok() && reply->status == 404) return KubeObject{object.kind, object.name, object.space};
  return StoredObject(object, "get", reply);
}

absl::StatusOr<KubeObject> KubeObjects::Create(const KubeObject& object) const {
  const auto reply =
      Call(kCoreApi, object.space, ResourceOf(object), BodyOf(object), http::Method::kGetOrPost);
  if (reply.ok() && reply->status == 409)
    return absl::AlreadyExistsError(object.Path() + " exists");
  return StoredObject(object, "get and create", reply);
}

absl::StatusOr<KubeObject> KubeObjects::Apply(const KubeObject& object) const {
  const std::string rest = object.Path() + "?fieldManager=quorumctl&force=true";
  return StoredObject(object, "create and patch",
                      Call(kCoreApi, object.space, rest, BodyOf(object), http::Method::kApply));
}

absl::Status KubeObjects::DeleteJobs(const std::string& selector) const {
  std::string rest = "jobs?propagationPolicy=Background&labelSelector=";
  for (const char byte : selector) absl::StrAppend(&rest, "%", absl::BytesToHexString({&byte, 1}));
  const auto reply = Call("/apis/batch/v1", "", rest, "", http::Method::kDelete);
  if (!reply.ok() || reply->status == 200) return reply.status();
  return absl::UnavailableError(http::ExplainApiRefusal(*reply, "a Role to deletecollection jobs"));
}

absl::StatusOr<http::HttpReply> KubeObjects::Call(const char* api, const std::string& space,
                                                  const std::string& rest, const std::string& body,
                                                  http::Method method) const {
  const absl::StatusOr<std::string> named =
      space.empty() ? http::ReadAccountNamespace(account_dir_) : space;
  if (!named.ok()) return named.status();
  return http::CallApiserver(apiserver_, account_dir_,
                             absl::StrCat(api, "/namespaces/", *named, "/", rest), body, method);
}

}  // namespace quorum::client::quorumctl
