#include "service/frontend/lead/lead_bindings.h"

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "service/base/grant.h"
#include "service/frontend/lead/bindings.h"

namespace quorum::transport {
namespace {

// Returns the holder in a report of this outcome.
std::optional<lead::Binding> BindingIn(const BindingReport& report,
                                       BindingReport::Outcome outcome) {
  if (report.outcome != outcome || !report.holder.has_value()) return std::nullopt;
  const NameHolder& holder = *report.holder;
  const OwnershipGrant grant = holder.grant.value_or(OwnershipGrant{});
  return lead::Binding{
      {holder.producer.id, holder.producer.epoch}, grant.instance, grant.token, grant.leader_epoch};
}

}  // namespace

void CarryOut(ClientParts& parts, const LedTopic& topic, const lead::AskBindings& ask,
              TakeLeadEvent take) {
  BindingsCall call{topic.name, topic.id, ask.group, {}, ask.deadline};
  for (const uint32_t partition : ask.partitions) call.entries.push_back({partition, std::nullopt});
  auto done = [group = ask.group, number = ask.call,
               take = std::move(take)](const std::vector<BindingAnswer>& answers) {
    constexpr auto kFound = BindingReport::Outcome::kFound;
    lead::BindingsTold told{group, number, {}};
    for (const BindingAnswer& answer : answers) {
      told.entries.push_back(
          {answer.partition, answer.report.outcome == kFound, BindingIn(answer.report, kFound)});
    }
    take(std::move(told));
  };
  ExchangeBindings(parts, std::move(call), std::move(done));
}

void CarryOut(ClientParts& parts, const LedTopic& topic, const lead::Bind& bind,
              TakeLeadEvent take) {
  BindingsCall call{topic.name, topic.id, bind.group, {}, bind.deadline};
  for (const lead::Bind::Entry& entry : bind.entries) {
    GrantWish wish{std::nullopt, entry.instance};
    if (entry.replaces.has_value()) wish.replaces = {entry.replaces->id, entry.replaces->epoch};
    call.entries.push_back({entry.partition, wish});
  }
  auto done = [group = bind.group, number = bind.call,
               take = std::move(take)](const std::vector<BindingAnswer>& answers) {
    lead::BindEnded ended{group, number, {}};
    for (const BindingAnswer& answer : answers) {
      ended.entries.push_back({answer.partition,
                               BindingIn(answer.report, BindingReport::Outcome::kBound),
                               answer.report.data_end});
    }
    take(std::move(ended));
  };
  ExchangeBindings(parts, std::move(call), std::move(done));
}

}  // namespace quorum::transport
