// Decides the first change of a new catalog (judgement.h): its format level, its bootstrap id, and
// the initial administrators. These follow later if the first controller was formatted without.
//
// `quorumd format` writes the level into the directory of each initial voter, but only as a
// request. So an initial voter that is formatted late, by a newer program than the others, writes
// nothing that they cannot read.

#include <algorithm>
#include <cstdint>
#include <vector>

#include "base/cluster/founding_number.h"
#include "base/prng.h"
#include "service/controller/catalog/judgement.h"

namespace quorum::controller {
namespace {

uint32_t LevelAtBirth(const Facts& facts) {
  return std::clamp(facts.founding_level, facts.config.format_level_min(),
                    facts.config.format_level_max);
}

// The nonce of a start is random. The directory ids alone would not do, because an operator may
// found the cluster again with the same commands.
uint32_t DrawFoundingNumber(const Facts& facts) {
  const DirectoryId& directory = facts.config.self.directory;
  Prng prng(facts.starts.own().present.nonce ^ Prng(directory.high ^ directory.low).Next());
  return kFoundingNumberMin +
         static_cast<uint32_t>(prng.Below(kFoundingNumberEnd - kFoundingNumberMin));
}

bool IsUnborn(const Facts& facts) { return facts.catalog.CountLiveRecords() == 0; }

Judgement GiveBirth(const Facts& facts) {
  const FoundingMark mark{DrawFoundingNumber(facts)};
  const int64_t base = IdBaseOf(mark.number);
  const TopicId first_topic(static_cast<uint64_t>(base) + NextIds().topic.value());
  Judgement judgement = RaiseLevel(facts, LevelAtBirth(facts), NextIds{first_topic, base});
  judgement.Write(mark);
  return judgement;
}

bool TakesFirstAdmins(const Facts& facts) {
  return (IsUnborn(facts) || !IsBelowLowestLevel(facts)) && NeedsInitialAdmins(facts);
}

}  // namespace

bool AwaitsBootstrap(const Facts& facts) {
  return (IsUnborn(facts) || TakesFirstAdmins(facts)) && !MustSkipIds(facts);
}

Judgement Judge(const Facts& facts, const ClusterBootstrap&) {
  if (!AwaitsBootstrap(facts)) return Judgement();
  Judgement judgement = IsUnborn(facts) ? GiveBirth(facts) : Judgement();
  if (!TakesFirstAdmins(facts)) return judgement;
  const std::vector<RecordFields> admins = EncodeFirstAdmins(facts);
  judgement.records.insert(judgement.records.end(), admins.begin(), admins.end());
  return judgement;
}

}  // namespace quorum::controller
