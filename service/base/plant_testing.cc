#include "service/base/plant.h"

#ifndef QUORUM_PLANTS
#error "Only the testing flavour links this file."
#endif

namespace quorum::plants {
namespace {

Plant active = Plant::kNone;

}  // namespace

void SetPlant(Plant plant) { active = plant; }

bool IsActive(Plant plant) { return active == plant; }

}  // namespace quorum::plants
