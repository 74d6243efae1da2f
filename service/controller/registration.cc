// Registers this process in the catalog: once after each start, and again if the catalog describes
// it differently.

#include <functional>
#include <optional>
#include <utility>

#include "service/controller/controller_state.h"

namespace quorum::controller {
namespace {

bool SameEndpoints(const std::vector<ListenerEndpoint>& stored,
                   const std::vector<NodeEndpoint>& own) {
  if (stored.size() != own.size()) return false;
  for (size_t i = 0; i < own.size(); ++i) {
    if (stored[i].listener != own[i].listener || stored[i].address != own[i].address) {
      return false;
    }
  }
  return true;
}

void OnRegistrationAnswer(ControllerState& state, Epoch epoch,
                          const std::optional<ControllerResult>& result) {
  state.registering = false;
  state.register_at = state.now + state.config.retry;
  if (!result.has_value()) return;
  if (result->error == ControllerError::kNone) state.accepted_in = epoch;
  if (result->error == ControllerError::kFencedIncarnation ||
      result->error == ControllerError::kUnsupportedLevel ||
      result->error == ControllerError::kInconsistentLaneCount) {
    state.seams.link.OnFenced(result->message, result->directory_refused);
  } else if (result->error == ControllerError::kDuplicateRegistration ||
             result->error == ControllerError::kInvalidRequest) {
    if (std::exchange(state.registration_refusal, result->message) != result->message) {
      state.seams.link.OnRegistrationRefused(result->message);
    }
  }
}

// Normally this node reads the catalog before it registers, because it may be registered already.
// But peers send nothing to a process whose directory has a newer start, so that process would wait
// endlessly. It therefore registers after a while without the catalog, and the answer tells it to
// end.
bool HasReadCatalog(ControllerState& state) {
  if (state.caught_up) return true;
  if (!state.register_unread_at.has_value()) {
    state.register_unread_at = state.now + state.config.request_timeout;
  }
  return state.now >= *state.register_unread_at;
}

// The registration of this process was committed after its start. So a catalog that contains it
// also contains everything that was committed before the start. A high watermark proves less,
// because a leader that was replaced without knowing it names an old one.
void NoteCaughtUp(ControllerState& state) {
  state.was_registered = state.was_registered || IsRegistered(state);
  state.views.SetCaughtUp(state.was_registered && state.caught_up);
}

// A controller stores no higher level than its own. So a node that has registered with an older
// program asks each new controller again.
bool MustRepeatLevel(const ControllerState& state) {
  const Broker* broker = state.catalog.FindBroker(state.config.self.id);
  return broker->format_level < state.config.format_level_max &&
         state.accepted_in != state.hint.epoch;
}

}  // namespace

BrokerRegistration OwnRegistration(const ControllerState& state) {
  BrokerRegistration registration;
  registration.key = state.config.self;
  registration.incarnation = state.config.incarnation;
  registration.nonce = state.seams.starts.own().present.nonce;
  registration.past = state.seams.starts.own().past;
  registration.endpoints = state.config.endpoints;
  registration.lane_count = state.config.lane_count;
  registration.software_version = state.config.software_version;
  registration.rack = state.config.rack;
  registration.format_level = state.config.format_level_max;
  registration.deadline = state.now + state.config.request_timeout;
  return registration;
}

void SendRegistration(ControllerState& state, BrokerRegistration registration,
                      std::function<void(std::optional<ControllerResult>)> done) {
  if (*state.hint.leader == state.config.self) {
    const MonoTime deadline = registration.deadline;
    AddChange(state, Change{std::move(registration), deadline,
                            [done](ControllerResult result) { done(std::move(result)); }});
    return;
  }
  state.seams.link.Register(*state.hint.leader, registration, state.config.request_timeout, done);
}

bool IsRegistered(const ControllerState& state) {
  const Broker* broker = state.catalog.FindBroker(state.config.self.id);
  const Directory* directory = state.catalog.FindDirectory(state.config.self.directory);
  return broker != nullptr && broker->key == state.config.self &&
         broker->incarnation == state.config.incarnation &&
         SameEndpoints(broker->endpoints, state.config.endpoints) && directory != nullptr &&
         !directory->retired.has_value() &&
         directory->accepted.present == state.seams.starts.own().present;
}

void RegisterSelf(ControllerState& state) {
  NoteCaughtUp(state);
  if (state.registering || state.failed || state.now < state.register_at) return;
  if (IsRegistered(state) && !MustRepeatLevel(state)) return;
  if (!state.hint.leader.has_value() || !HasReadCatalog(state)) return;
  state.registering = true;
  Mailbox<Task>* mailbox = &state.mailbox;
  auto done = [mailbox, epoch = state.hint.epoch](std::optional<ControllerResult> result) {
    PostOwn(mailbox, [epoch, result = std::move(result)](ControllerState& owner) {
      OnRegistrationAnswer(owner, epoch, result);
    });
  };
  SendRegistration(state, OwnRegistration(state), std::move(done));
}

}  // namespace quorum::controller
