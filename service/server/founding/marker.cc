#include "service/server/founding/marker.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "service/base/text/shown.h"
#include "service/server/founding/apiserver.h"

namespace quorum::server {
namespace {

constexpr size_t kKubernetesNameMax = 253;
constexpr char kMarkRights[] = "a Role to get and create ConfigMaps";

// `suffix` follows the path of the namespace's ConfigMaps.
absl::StatusOr<HttpReply> CallConfigMaps(const MarkerLocation& place, const std::string& suffix,
                                         const std::string& body) {
  const absl::StatusOr<std::string> space = ReadAccountFile(place.account_dir, "namespace");
  if (!space.ok()) return space.status();
  if (!IsKubernetesName(*space)) {
    return absl::UnavailableError(absl::StrCat(place.account_dir, "/namespace holds no name"));
  }
  return CallApiserver(place.apiserver, place.account_dir,
                       absl::StrCat("/api/v1/namespaces/", *space, "/configmaps", suffix), body);
}

}  // namespace

bool IsKubernetesName(const std::string& text) {
  const auto is_plain = [](unsigned char c) {
    return absl::ascii_islower(c) || absl::ascii_isdigit(c);
  };
  const auto is_allowed = [&](unsigned char c) { return is_plain(c) || c == '-' || c == '.'; };
  return !text.empty() && text.size() <= kKubernetesNameMax &&
         std::all_of(text.begin(), text.end(), is_allowed) &&
         is_plain(static_cast<unsigned char>(text.front())) &&
         is_plain(static_cast<unsigned char>(text.back()));
}

MarkerState ReadMarker(const MarkerLocation& place) {
  MarkerState mark{place.name};
  const absl::StatusOr<HttpReply> reply = CallConfigMaps(place, absl::StrCat("/", place.name), "");
  if (!reply.ok()) {
    mark.failure = std::string(reply.status().message());
  } else if (reply->status == 404) {
    mark.kind = MarkerState::Kind::kAbsent;
  } else if (reply->status == 200) {
    mark.kind = MarkerState::Kind::kPresent;
    mark.directory =
        DirectoryId::Parse(TextInJson(reply->body, "/data/directory-id")).value_or(DirectoryId());
  } else {
    mark.failure = ExplainApiRefusal(*reply, kMarkRights);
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
  const absl::StatusOr<HttpReply> reply = CallConfigMaps(
      place, "",
      mark.dump(-1, ' ', /*ensure_ascii=*/false, nlohmann::json::error_handler_t::replace));
  if (!reply.ok()) return reply.status();
  if (reply->status == 201) return absl::OkStatus();
  if (reply->status == 409) return absl::AlreadyExistsError(ExplainApiRefusal(*reply, kMarkRights));
  return absl::UnavailableError(ExplainApiRefusal(*reply, kMarkRights));
}

}  // namespace quorum::server
