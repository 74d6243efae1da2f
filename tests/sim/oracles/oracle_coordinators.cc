#include "tests/sim/oracles/oracle_coordinators.h"

#include <variant>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/check.h"
#include "base/overloaded.h"

namespace quorum::sim {
namespace {

std::string HoldingsText(const std::vector<lead::Holding>& holdings) {
  return absl::StrJoin(holdings, " ", [](std::string* text, const lead::Holding& holding) {
    absl::StrAppend(text, holding.partition, "@", holding.token.value());
  });
}

// Empty for a message that is too frequent for the trace.
std::string MessageText(const lead::Message& message) {
  const auto grant_text = [](const lead::Granted& grant) {
    std::vector<lead::Holding> holdings;
    for (const auto& granted : grant.partitions) holdings.push_back(granted.holding);
    return "grant " + HoldingsText(holdings);
  };
  return std::visit(
      Overloaded{grant_text,
                 [](const lead::Joined& joined) { return "joined " + HoldingsText(joined.claims); },
                 [](const lead::Standby& set) { return "standby " + absl::StrJoin(set.add, " "); },
                 [](const lead::Revoke& ends) { return "revoke " + HoldingsText(ends.partitions); },
                 [](const lead::Lost& lost) { return "lost " + HoldingsText(lost.partitions); },
                 [](const lead::Alive&) { return std::string(); }},
      message);
}

}  // namespace

void CoordinatorOracle::OnStep(const SimNode& node, const frontend::LeadStep& step) {
  Term& term = TermOf(node, step);
  const auto on = [&](const auto& kind) { On(term, kind); };
  std::visit(on, step.event);
  if (world_.options.grows() && std::holds_alternative<lead::SettingsChanged>(step.event)) {
    oracle_.EndRest("the topic has grown");
    Disturb(Now());
  }
  for (const lead::Effect& effect : step.effects) {
    world_.tracer.Mix(effect.index());
    std::visit(on, effect);
  }
  if (step.coordinator.lock()->wake_at() <= node.HostClock().Now()) {
    world_.failure.Report("busy loop", "a coordinator wakes endlessly");
  }
}

CoordinatorOracle::Term& CoordinatorOracle::TermOf(const SimNode& node,
                                                   const frontend::LeadStep& step) {
  for (Term& term : terms_) {
    if (term.coordinator.lock() == step.coordinator.lock()) return term;
  }
  world_.statistics.Add(Counter::kCoordinators);
  if (oracle_.rests_since().has_value()) world_.statistics.Add(Counter::kCoordinatorsAtRest);
  world_.tracer.Note(node.id(), absl::StrCat("coordinates topic ", step.topic.value()));
  Disturb(Now());
  return terms_.emplace_back(Term{&node, step.topic, step.epoch, step.coordinator});
}

void CoordinatorOracle::DropEndedTerms() {
  const size_t before = terms_.size();
  terms_.remove_if([](const Term& term) { return term.coordinator.expired(); });
  if (terms_.size() < before) Disturb(Now());
}

bool CoordinatorOracle::Leads(const Term& term) {
  const raft::Replica* replica = term.node->Find({term.topic, 0});
  return replica != nullptr && replica->role() == raft::RoleKind::kLeader &&
         replica->election().epoch == term.epoch;
}

bool CoordinatorOracle::IsSuperseded(const Term& term) const {
  if (world_.options.Has(FaultKind::kLostMajority)) return false;
  const ReplicaLog& committed = world_.oracle.Committed({term.topic, 0});
  return committed.size() > 0 && committed[committed.size() - 1].epoch() > term.epoch;
}

void CoordinatorOracle::On(Term& term, const lead::Join& join) {
  lead::Join& known = (term.streams[join.stream] = Stream{join}).join;
  CHECK(absl::SimpleAtoi(join.address, &known.stream));
  arrived_.insert(known.stream);
  world_.tracer.Note(term.node->id(), absl::StrCat("gets stream ", known.stream, " of ",
                                                   join.member, "/", join.instance));
  // The member of such a join may be dead, and then stays for a timeout.
  if (left_.count(known.stream) > 0) Disturb(Now());
  if (known.stream <= last_before_rest_) oracle_.EndRest("a join from before the rest arrives");
}

void CoordinatorOracle::On(Term& term, const lead::Heartbeat& heartbeat) {
  const auto stream = term.streams.find(heartbeat.stream);
  if (stream != term.streams.end() && !stream->second.stale_beat.has_value() &&
      IsSuperseded(term)) {
    stream->second.stale_beat = heartbeat.number;
  }
}

void CoordinatorOracle::On(Term& term, const lead::StreamGone& gone) {
  const auto stream = term.streams.extract(gone.stream);
  if (stream.empty()) return;
  const lead::Join& join = stream.mapped().join;
  const bool closed = gone.cause == lead::StreamGone::Cause::kClosedByMember;
  world_.tracer.Note(term.node->id(),
                     absl::StrCat("stream ", join.stream, closed ? " is closed" : " is lost"));
  world_.statistics.Add(closed ? Counter::kConnectionsClosed : Counter::kRelaysLost);
  if (!closed) return;
  if (closed_.count(join.stream) == 0) {
    world_.failure.Report("L4", "an open stream of ", join.member, " counts as closed");
  }
  // A member closes a stream for a newer one. That is harmless unless this one has come last.
  if (Leads(term)) oracle_.EndRest("a member has closed its stream");
}

void CoordinatorOracle::On(Term& term, const lead::RoundEnded& ended) {
  // An answer that was lost before the healing can stall a fetch session for seconds (ADR 0011).
  const bool slow = std::exchange(term.round_slow_at, WorldTime::max()) < Now();
  if (slow || !ended.confirmed) Disturb(Now());
}

void CoordinatorOracle::On(Term& term, const lead::BindingsReported& reported) {
  for (const auto& [partition, report, error] : reported.entries) {
    const auto request = term.requests.extract({reported.call, partition});
    if (request.empty()) return world_.failure.Report("I9", "a binding is answered twice");
    const bool found = report.outcome == BindingReport::Outcome::kFound;
    const bool answered = found || report.outcome == BindingReport::Outcome::kBound;
    if (!answered || request.mapped().slow_at < Now()) Disturb(Now());
    if (found && !request.mapped().conditional_bind.has_value())
      term.told.emplace(reported.group, partition);
  }
}

void CoordinatorOracle::On(Term& term, const lead::Send& send) {
  const Stream& stream = term.streams.at(send.stream);
  const lead::Join& join = stream.join;
  const std::string text = MessageText(send.message);
  if (!text.empty()) {
    world_.tracer.Note(term.node->id(), absl::StrCat("to ", join.member, "/", join.instance,
                                                     " on stream ", join.stream, ": ", text));
  }
  const auto is_unanswered = [&](const lead::Holding& claim) {
    return term.told.count({join.group, claim.partition}) == 0;
  };
  if (std::holds_alternative<lead::Joined>(send.message) &&
      std::any_of(join.claims.begin(), join.claims.end(), is_unanswered)) {
    oracle_.EndRest("a claimed partition has no leader");
  }
  const auto* alive = std::get_if<lead::Alive>(&send.message);
  if (alive != nullptr && stream.stale_beat.has_value() && alive->number >= *stream.stale_beat) {
    world_.failure.Report("L5", "a replaced coordinator prolongs the lease of ", join.member);
  }
  oracle_.OnMessage(term.topic, join, send.message);
}

void CoordinatorOracle::On(Term& term, const lead::EndStream& end) {
  const lead::Join join = term.streams.at(end.stream).join;
  term.streams.erase(end.stream);
  world_.tracer.Note(term.node->id(), absl::StrCat("ends stream ", join.stream, " of ", join.member,
                                                   ", reason ", end.reason));
  if (end.reason == lead::EndStream::Reason::kExpired) {
    world_.statistics.Add(Counter::kMembersExpired);
  }
}

void CoordinatorOracle::On(Term& term, const lead::BindingsCall& call) {
  for (const auto& [partition, conditional_bind] : call.entries) {
    term.requests[{call.call, partition}] = Request{SlowAt(), conditional_bind};
    if (!conditional_bind.has_value()) continue;
    world_.tracer.Note(term.node->id(), absl::StrCat("binds ", call.group, " in ", partition,
                                                     " for ", conditional_bind->instance));
    oracle_.OnBind({{term.topic, partition}, call.group});
  }
}

void CoordinatorOracle::Watch(shard::BindIfCall* call) {
  call->done = [this, place = LeadPlace(call->partition, call->name),
                conditional_bind = call->conditional_bind,
                done = std::move(call->done)](const shard::BindingResult& result) {
    if (result.report.outcome == BindingReport::Outcome::kBound) {
      if (!IsAwaited(place.first, conditional_bind)) {
        world_.statistics.Add(Counter::kLateBindings);
        Disturb(Now());
      }
      // The other oracles see the commit only after the round.
      const OwnershipGrant grant = result.report.holder.value().grant.value();
      world_.queue.After(Duration::zero(), [this, place, conditional_bind, grant] {
        oracle_.OnBound(place, conditional_bind, grant);
      });
    } else if (result.report.outcome == BindingReport::Outcome::kFound) {
      world_.statistics.Add(Counter::kBindingsOutrun);
    }
    done(result);
  };
}

bool CoordinatorOracle::IsAwaited(PartitionId partition,
                                  const ConditionalBind& conditional_bind) const {
  for (const Term& term : terms_) {
    for (const auto& [key, request] : term.requests) {
      if (PartitionId{term.topic, key.second} == partition &&
          request.conditional_bind.has_value() &&
          request.conditional_bind->instance == conditional_bind.instance &&
          request.conditional_bind->replaces == conditional_bind.replaces) {
        return true;
      }
    }
  }
  return false;
}

void CoordinatorOracle::OnLeft(lead::StreamId stream) {
  left_.insert(stream);
  if (arrived_.count(stream) == 0) Disturb(Now());
}

WorldTime CoordinatorOracle::DisturbedAt() {
  DropEndedTerms();
  for (const Term& term : terms_) {
    if (term.round_slow_at < Now()) Disturb(Now());
    for (const auto& [key, request] : term.requests) {
      if (request.slow_at < Now()) Disturb(Now());
    }
  }
  return disturbed_at_;
}

std::shared_ptr<const lead::Coordinator> CoordinatorOracle::SoleCoordinator(
    TopicId topic, const std::set<lead::StreamId>& ids) {
  DropEndedTerms();
  const Term* sole = nullptr;
  for (const Term& term : terms_) {
    if (term.topic != topic) continue;
    if (sole != nullptr || !Leads(term) || term.node->paused()) return nullptr;
    sole = &term;
  }
  if (sole == nullptr) return nullptr;
  std::set<lead::StreamId> open;
  for (const auto& [number, stream] : sole->streams) open.insert(stream.join.stream);
  return open == ids ? sole->coordinator.lock() : nullptr;
}

}  // namespace quorum::sim
