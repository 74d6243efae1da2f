#include "service/server/founding/marker.h"

#include <nlohmann/json.hpp>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "base/http/apiserver.h"
#include "base/text/shown.h"

namespace quorum::server {
namespace {

constexpr char kMarkRights[] = "a Role to get and create ConfigMaps";

}  // namespace

MarkerState ReadMarker(const MarkerLocation& place) {
  MarkerState mark{place.name};
  const absl::StatusOr<http::HttpReply> reply = http::CallNamespace(
      place.apiserver, place.account_dir, absl::StrCat("configmaps/", place.name));
  if (!reply.ok()) {
    mark.failure = std::string(reply.status().message());
  } else if (reply->status == 404) {
    mark.kind = MarkerState::Kind::kAbsent;
  } else if (reply->status == 200) {
    mark.kind = MarkerState::Kind::kPresent;
    mark.directory = DirectoryId::Parse(http::TextInJson(reply->body, "/data/directory-id"))
                         .value_or(DirectoryId());
  } else {
    mark.failure = http::ExplainApiRefusal(*reply, kMarkRights);
  }
  return mark;
}

absl::Status CreateMarker(const MarkerLocation& place, const std::string& cluster_id,
                          DirectoryId directory) {
  // The marker has no labels and no owner, so that no tool takes it for a part of a release and
  // prunes it.
  nlohmann::json mark = {{"apiVersion", "v1"}, {"kind", "ConfigMap"}, {"immutable", true}};
  mark["metadata"]["name"] = place.name;
  mark["data"]["cluster-id"] = text::Escaped(cluster_id);
  mark["data"]["directory-id"] = directory.ToString();
  mark["data"]["note"] =
      "This Quorum cluster has existed. Delete this object only to let it begin again, empty.";
  const absl::StatusOr<http::HttpReply> reply = http::CallNamespace(
      place.apiserver, place.account_dir, "configmaps",
      mark.dump(-1, ' ', /*ensure_ascii=*/false, nlohmann::json::error_handler_t::replace));
  if (!reply.ok()) return reply.status();
  if (reply->status == 201) return absl::OkStatus();
  if (reply->status == 409)
    return absl::AlreadyExistsError(http::ExplainApiRefusal(*reply, kMarkRights));
  return absl::UnavailableError(http::ExplainApiRefusal(*reply, kMarkRights));
}

}  // namespace quorum::server
