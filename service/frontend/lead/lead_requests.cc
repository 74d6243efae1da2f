#include "service/frontend/lead/lead_requests.h"

#include <cstddef>
#include <expected>
#include <set>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/log/control_record.h"
#include "service/frontend/routing/partition_lookup.h"

namespace quorum::frontend {
namespace {

constexpr size_t kMemberIdBytesMax = 255;
constexpr size_t kMemberAddressBytesMax = 1024;

using Holdings = google::protobuf::RepeatedPtrField<v1::Holding>;

std::optional<CallError> CheckHoldings(const std::string& field, const Holdings& holdings) {
  for (const v1::Holding& holding : holdings) {
    if (!holding.has_partition()) return MissingIndex(field + ".partition");
    if (!holding.has_token() || holding.token() < 0) {
      return InvalidField(field + ".token", "must be the grant's fencing token");
    }
  }
  return std::nullopt;
}

std::vector<lead::Holding> DecodeHoldings(const Holdings& messages) {
  std::vector<lead::Holding> holdings;
  for (const v1::Holding& message : messages) {
    holdings.push_back(
        {message.partition(), Offset(message.token()), Epoch(message.leader_epoch())});
  }
  return holdings;
}

}  // namespace

std::optional<uint32_t> MissingPartitionIn(const v1::LeadRequest& request, uint32_t count) {
  for (const uint32_t partition : request.ready().partitions()) {
    if (partition >= count) return partition;
  }
  for (const Holdings* holdings : {&request.join().claims(), &request.release().partitions()}) {
    for (const v1::Holding& holding : *holdings) {
      if (holding.partition() >= count) return holding.partition();
    }
  }
  return std::nullopt;
}

std::string GroupNamed(const std::string& name) { return name.empty() ? "lead" : name; }

std::optional<CallError> CheckGroup(const std::string& prefix, const std::string& topic,
                                    const std::string& name) {
  if (topic.empty()) return InvalidField(prefix + "topic", "is required");
  if (name.size() <= kProducerNameMax) return std::nullopt;
  return InvalidField(prefix + "name", absl::StrCat("at most ", kProducerNameMax, " bytes"));
}

std::optional<CallError> CheckJoin(const v1::LeadRequest::Join& join) {
  if (auto error = CheckGroup("join.", join.topic(), join.name())) return error;
  if (join.member().empty() || join.member().size() > kMemberIdBytesMax) {
    return InvalidField("join.member", absl::StrCat("must have 1 to ", kMemberIdBytesMax,
                                                    " bytes, such as the name of the pod"));
  }
  if (join.instance() == 0) {
    return InvalidField("join.instance",
                        "must be a random number other than 0, drawn once by each process");
  }
  if (join.address().size() > kMemberAddressBytesMax) {
    return InvalidField("join.address", absl::StrCat("at most ", kMemberAddressBytesMax, " bytes"));
  }
  if (auto error = CheckHoldings("join.claims", join.claims())) return error;
  std::set<uint32_t> claimed;
  for (const v1::Holding& claim : join.claims()) {
    if (!claim.has_leader_epoch() || claim.leader_epoch() < 0) {
      return InvalidField("join.claims.leader_epoch", "must be the leader_epoch of the grant");
    }
    if (!claimed.insert(claim.partition()).second) {
      return InvalidField("join.claims",
                          absl::StrCat("names the partition ", claim.partition(), " twice"));
    }
  }
  return std::nullopt;
}

std::expected<lead::Event, CallError> DecodeLeadRequest(const v1::LeadRequest& request,
                                                        lead::StreamId stream) {
  if (request.has_join()) {
    const v1::LeadRequest::Join& join = request.join();
    return lead::Join{stream,          GroupNamed(join.name()), join.member(),
                      join.instance(), join.address(),          DecodeHoldings(join.claims())};
  }
  if (request.has_heartbeat()) return lead::Heartbeat{stream, request.heartbeat().number()};
  if (request.has_ready()) {
    const auto& partitions = request.ready().partitions();
    return lead::Ready{stream, {partitions.begin(), partitions.end()}};
  }
  if (request.has_release()) {
    const Holdings& released = request.release().partitions();
    if (auto error = CheckHoldings("release.partitions", released)) return std::unexpected(*error);
    return lead::Release{stream, DecodeHoldings(released)};
  }
  CHECK(request.has_leave());
  return lead::Leave{stream};
}

}  // namespace quorum::frontend
