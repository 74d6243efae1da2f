// AlterAccess: translates the request for the controller, which judges it
// (service/controller/catalog/access_changes.cc).

#include <algorithm>
#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/access/entries.h"
#include "base/access/principal.h"
#include "base/access/role.h"
#include "base/digest.h"
#include "quorum/v1/admin.pb.h"
#include "service/frontend/admin/handlers.h"
#include "service/frontend/routing/catalog_change.h"
#include "service/rpc/dispatch/caller.h"

namespace quorum::frontend {
namespace {

// An unknown role stays one, and access::FindFault names it.
access::AclEntry DecodeGrant(const v1::AccessGrant& grant) {
  static_assert(static_cast<int>(access::Role::kAdmin) == v1::AccessRole_MAX);
  const int role = v1::AccessRole_IsValid(grant.role()) ? grant.role() : 0;
  return access::AclEntry{grant.principal(), static_cast<access::Role>(role), grant.topic()};
}

std::expected<access::Token, CallError> DecodeToken(const v1::StaticToken& message, int index) {
  const std::string field = absl::StrCat("put_tokens[", index, "]");
  const std::optional<Digest> digest = Digest::FromBytes(message.sha256());
  if (!digest.has_value()) {
    return std::unexpected(InvalidField(absl::StrCat(field, ".sha256"),
                                        "must be the 32 bytes of the SHA-256 of the token's text"));
  }
  access::Token token{message.name(), *digest};
  if (!message.has_expire_time()) return token;
  const int64_t seconds = message.expire_time().seconds();
  const int32_t nanos = message.expire_time().nanos();
  if (seconds < 0 || seconds > access::kExpiryMsMax / 1000 || nanos < 0 || nanos > 999'999'999) {
    return std::unexpected(InvalidField(absl::StrCat(field, ".expire_time"),
                                        "must be a valid time in the years 1970 to 9999"));
  }
  token.expires_ms = std::min(seconds * 1000 + nanos / 1'000'000, access::kExpiryMsMax);
  return token;
}

access::Quota DecodeQuota(const v1::PrincipalQuota& message) {
  access::Quota quota{message.principal()};
  if (message.has_write_bytes_per_second()) {
    quota.write_bytes_per_second = message.write_bytes_per_second();
  }
  if (message.has_read_bytes_per_second()) {
    quota.read_bytes_per_second = message.read_bytes_per_second();
  }
  if (message.has_calls_max()) quota.calls_max = message.calls_max();
  return quota;
}

// The request's budget (dispatch/methods.cc) bounds what is copied here.
std::expected<access::Change, CallError> DecodeChange(const v1::AlterAccessRequest& request) {
  access::Change change;
  for (const auto& grant : request.put_grants()) change.put_grants.push_back(DecodeGrant(grant));
  for (const auto& grant : request.delete_grants()) {
    change.delete_grants.push_back(DecodeGrant(grant));
  }
  for (int i = 0; i < request.put_tokens_size(); ++i) {
    const auto token = DecodeToken(request.put_tokens(i), i);
    if (!token) return std::unexpected(token.error());
    change.put_tokens.push_back(*token);
  }
  change.delete_tokens.assign(request.delete_tokens().begin(), request.delete_tokens().end());
  for (const auto& quota : request.put_quotas()) change.put_quotas.push_back(DecodeQuota(quota));
  change.delete_quotas.assign(request.delete_quotas().begin(), request.delete_quotas().end());
  for (const auto& quota : request.put_topic_quotas()) {
    change.put_topic_quotas.push_back({quota.topic(), quota.partitions_max()});
  }
  change.delete_topic_quotas.assign(request.delete_topic_quotas().begin(),
                                    request.delete_topic_quotas().end());
  const std::optional<access::ChangeFault> fault = access::FindFault(change);
  if (!fault.has_value()) return change;
  if (fault->field.empty())
    return std::unexpected(CallError(v1::ERROR_REASON_INVALID_REQUEST, fault->why));
  return std::unexpected(InvalidField(fault->field, fault->why));
}

}  // namespace

void ServeAlterAccess(const ClientCall<v1::AlterAccessRequest, v1::AlterAccessResponse>& call) {
  // Otherwise an unauthenticated caller could prepare a grant for the time after the cluster is
  // secured.
  if (call.options.caller == nullptr) {
    return call.Fail(
        CallError(v1::ERROR_REASON_UNAUTHENTICATED,
                  "an ACL change needs TLS on every hop, and this node runs without --tls-dir")
            .Refused());
  }
  auto change = DecodeChange(call.request);
  if (!change) return call.Fail(change.error());
  controller::AccessAlteration alteration;
  alteration.change = *std::move(change);
  alteration.principal = call.options.caller->principal();
  alteration.validate_only = call.request.validate_only();
  ChangeSteps<v1::AlterAccessResponse> steps;
  steps.validate_only = alteration.validate_only;
  steps.encode = [&catalog = call.parts.catalog, changes = !alteration.validate_only](
                     const controller::ControllerResult&, v1::AlterAccessResponse* made) {
    // The controller answers only after its own copy shows the change.
    if (changes) made->set_catalog_position(catalog.Position().value());
  };
  ChangeCatalog(call, std::move(alteration), std::move(steps));
}

}  // namespace quorum::frontend
