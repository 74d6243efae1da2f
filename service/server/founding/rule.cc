#include "service/server/founding/rule.h"

#include <map>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace quorum::server {
namespace {

const Testimony* FindVeto(const FoundingEvidence& evidence) {
  for (const std::vector<Testimony>* group : {&evidence.witnesses, &evidence.others}) {
    for (const Testimony& heard : *group) {
      if (heard.kind == Testimony::Kind::kMetCluster) return &heard;
    }
  }
  return nullptr;
}

void DoubtWitnesses(const std::vector<Testimony>& witnesses, std::vector<std::string>* doubts) {
  std::map<NodeId, std::string> heard_at;
  for (const Testimony& heard : witnesses) {
    if (heard.kind == Testimony::Kind::kSilent) {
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

void DoubtMark(const MarkReading& mark, DirectoryId claimed, std::vector<std::string>* doubts) {
  if (mark.kind == MarkReading::Kind::kUnknown) {
    doubts->push_back(absl::StrCat("the mark ", mark.name, " cannot be read: ", mark.failure));
  }
  const bool own = !claimed.IsZero() && mark.directory == claimed;
  if (mark.kind == MarkReading::Kind::kPresent && !own) {
    doubts->push_back(absl::StrCat("this cluster has existed, says the ConfigMap ", mark.name,
                                   ". Bring back a volume, or delete the mark to begin empty"));
  }
}

}  // namespace

FoundingStep DecideFounding(const FoundingEvidence& evidence) {
  using Kind = FoundingStep::Kind;
  // A join is always safe, so it needs neither the mark nor all witnesses.
  if (const Testimony* veto = FindVeto(evidence)) {
    return {Kind::kJoin,
            absl::StrCat("node ", veto->node.value(), " at ", veto->address, " has met it")};
  }
  std::vector<std::string> doubts;
  DoubtWitnesses(evidence.witnesses, &doubts);
  if (evidence.mark.has_value()) DoubtMark(*evidence.mark, evidence.claimed, &doubts);
  if (!doubts.empty()) return {Kind::kWait, absl::StrJoin(doubts, "; ")};
  const char* why = evidence.witnesses.empty() ? "it has no peers" : "no peer has met it";
  if (!evidence.mark.has_value()) return {Kind::kFound, why};
  if (evidence.mark->kind == MarkReading::Kind::kAbsent) return {Kind::kMakeMark, why};
  return {Kind::kFound,
          absl::StrCat(why, ", and this directory has made the mark ", evidence.mark->name)};
}

}  // namespace quorum::server
