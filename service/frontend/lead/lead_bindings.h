// Carries out the two effects of a coordinator that go to partitions.
//
// Thread: any. `take` runs once for each part of the answer, on any thread.

#pragma once

#include <functional>

#include "service/frontend/lead/lead_responses.h"
#include "service/frontend/routing/client_parts.h"
#include "service/lead/effects.h"
#include "service/lead/events.h"

namespace quorum::transport {

using TakeLeadEvent = std::function<void(lead::Event)>;

void CarryOut(ClientParts& parts, const LedTopic& topic, const lead::AskBindings& ask,
              TakeLeadEvent take);
void CarryOut(ClientParts& parts, const LedTopic& topic, const lead::Bind& bind,
              TakeLeadEvent take);

}  // namespace quorum::transport
