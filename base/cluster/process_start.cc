#include "base/cluster/process_start.h"

#include <algorithm>

namespace quorum {
namespace {

// Finds the past start that may be dropped: the oldest one, except two. The first start of the
// directory stays, because all copies of the directory have it in common. The newest registered
// start stays, because the catalog compares with it.
std::vector<PastStart>::iterator FindDispensable(std::vector<PastStart>* past) {
  const auto registered = std::find_if(past->rbegin(), past->rend(),
                                       [](const PastStart& start) { return start.registered; });
  const auto second = past->begin() + 1;
  const bool keeps_second = registered != past->rend() && &*registered == &*second;
  return keeps_second ? second + 1 : second;
}

}  // namespace

StartRelation Compare(const StartId& present, const std::vector<PastStart>& past,
                      const HeardStart& heard) {
  if (present == heard.id) return StartRelation::kSame;
  if (present.number == heard.id.number) return StartRelation::kOther;
  if (present.number < heard.id.number) return StartRelation::kEarlier;
  for (const PastStart& start : past) {
    if (start.id.number != heard.id.number) continue;
    if (start.id != heard.id) return StartRelation::kOther;
    return start.last_write >= heard.write ? StartRelation::kRemembers : StartRelation::kForgot;
  }
  return StartRelation::kNotTold;
}

void BeginStart(StartId next, uint64_t last_write, bool registered, StartChain* chain) {
  if (chain->present.number > Incarnation(0)) {
    chain->past.push_back(PastStart{chain->present, last_write, registered});
  }
  if (chain->past.size() > kPastStartsMax) chain->past.erase(FindDispensable(&chain->past));
  chain->present = next;
}

}  // namespace quorum
