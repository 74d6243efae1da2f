// Decides the first change of a new catalog (judgement.h): its format level and its founding
// number.
//
// `quorumd format` writes the level into the directory of each founder, but only as a wish. The
// directory has that level when the catalog has committed it. So a founder that is formatted late,
// by a newer program than the others, writes nothing that they cannot read.

#include <algorithm>
#include <cstdint>

#include "service/base/format_level.h"
#include "service/base/founding_number.h"
#include "service/base/prng.h"
#include "service/controller/catalog/catalog_records.h"
#include "service/controller/judgement.h"

namespace quorum::controller {
namespace {

uint32_t LevelAtBirth(const ControllerState& state) {
  return std::min(state.founding_level, state.config.format_level_max);
}

// The nonce of a start is random. The directory ids alone would not do, because an operator may
// found the cluster again with the same commands.
uint32_t DrawFoundingNumber(const ControllerState& state) {
  const DirectoryId& directory = state.config.self.directory;
  Prng prng(state.seams.starts.own().present.nonce ^ Prng(directory.high ^ directory.low).Next());
  return kFoundingNumberMin +
         static_cast<uint32_t>(prng.Below(kFoundingNumberEnd - kFoundingNumberMin));
}

}  // namespace

bool AwaitsBirth(const ControllerState& state) {
  return state.catalog.CountLiveRecords() == 0 && LevelAtBirth(state) > 0 && !MustSkipIds(state);
}

Judgement Judge(const ControllerState& state, const ClusterBirth&) {
  if (!AwaitsBirth(state)) return Judgement();
  const uint32_t level = LevelAtBirth(state);
  if (!LevelAllows(level, Feature::kFoundingNumber)) return RaiseLevel(state, level, NextIds());
  const FoundingMark mark{DrawFoundingNumber(state)};
  const int64_t base = IdBaseOf(mark.number);
  const TopicId first_topic(static_cast<uint64_t>(base) + NextIds().topic.value());
  Judgement judgement = RaiseLevel(state, level, NextIds{first_topic, base});
  judgement.records.push_back(EncodeCatalogRecord(mark));
  return judgement;
}

}  // namespace quorum::controller
