#include "service/server/founding/rule.h"

#include <map>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace quorum::server {
namespace {

const ProbeResult* FindVeto(const BootstrapEvidence& evidence) {
  for (const std::vector<ProbeResult>* group : {&evidence.required_peers, &evidence.others}) {
    for (const ProbeResult& heard : *group) {
      if (heard.kind == ProbeResult::Kind::kJoined) return &heard;
    }
  }
  return nullptr;
}

void CheckRequiredPeers(const std::vector<ProbeResult>& required_peers,
                        std::vector<std::string>* doubts) {
  std::map<NodeId, std::string> heard_at;
  for (const ProbeResult& heard : required_peers) {
    if (heard.kind == ProbeResult::Kind::kSilent) {
      doubts->push_back(absl::StrCat("the peer ", heard.address,
                                     " has not said whether the cluster exists: ", heard.failure));
      continue;
    }
    // A DNS cache may hold an address that another pod has taken over.
    const auto [first, is_new] = heard_at.emplace(heard.node, heard.address);
    if (is_new) continue;
    doubts->push_back(absl::StrCat("the peers ", first->second, " and ", heard.address,
                                   " both lead to node ", heard.node.value()));
  }
}

void CheckMarker(const MarkerState& mark, DirectoryId claimed, std::vector<std::string>* doubts) {
  if (mark.kind == MarkerState::Kind::kUnknown) {
    doubts->push_back(absl::StrCat("the mark ", mark.name, " cannot be read: ", mark.failure));
  }
  const bool own = !claimed.IsZero() && mark.directory == claimed;
  if (mark.kind == MarkerState::Kind::kPresent && !own) {
    doubts->push_back(absl::StrCat("this cluster has existed, says the ConfigMap ", mark.name,
                                   ". Bring back a volume, or delete the mark to begin empty"));
  }
}

}  // namespace

BootstrapStep DecideBootstrap(const BootstrapEvidence& evidence) {
  using Kind = BootstrapStep::Kind;
  // A join is always safe, so it needs neither the marker nor all required peers.
  if (const ProbeResult* veto = FindVeto(evidence)) {
    return {Kind::kJoin,
            absl::StrCat("node ", veto->node.value(), " at ", veto->address, " has met it")};
  }
  std::vector<std::string> doubts;
  CheckRequiredPeers(evidence.required_peers, &doubts);
  if (evidence.mark.has_value()) CheckMarker(*evidence.mark, evidence.claimed, &doubts);
  if (!doubts.empty()) return {Kind::kWait, absl::StrJoin(doubts, "; ")};
  const char* why = evidence.required_peers.empty() ? "it has no peers" : "no peer has met it";
  if (!evidence.mark.has_value()) return {Kind::kBootstrap, why};
  if (evidence.mark->kind == MarkerState::Kind::kAbsent) return {Kind::kCreateMarker, why};
  return {Kind::kBootstrap,
          absl::StrCat(why, ", and this directory has made the mark ", evidence.mark->name)};
}

}  // namespace quorum::server
