#include "service/controller/local/registration.h"

#include <utility>

namespace quorum::controller {

void SelfRegistration::OnRegistrationAnswer(Epoch epoch,
                                            const std::optional<ControllerResult>& result) {
  registering_ = false;
  register_at_ = loop_.now + config_.retry;
  if (!result.has_value()) return;
  if (result->error == ControllerError::kNone) accepted_in_ = epoch;
  if (result->error == ControllerError::kFencedIncarnation ||
      result->error == ControllerError::kUnsupportedLevel ||
      result->error == ControllerError::kInconsistentLaneCount) {
    loop_.seams.link.OnFenced(result->message, result->directory_refused);
  } else if (result->error == ControllerError::kDuplicateRegistration ||
             result->error == ControllerError::kInvalidRequest) {
    if (std::exchange(registration_refusal_, result->message) != result->message) {
      loop_.seams.link.OnRegistrationRefused(result->message);
    }
  }
}

// Normally this node reads the catalog before it registers, because it may be registered already.
// But peers send nothing to a process whose directory has a newer start, so that process would wait
// endlessly. It therefore registers after a while without the catalog, and the answer tells it to
// end.
bool SelfRegistration::HasReadCatalog() {
  if (follower_.caught_up()) return true;
  if (!register_unread_at_.has_value()) {
    register_unread_at_ = loop_.now + config_.request_timeout;
  }
  return loop_.now >= *register_unread_at_;
}

// The registration of this process was committed after its start. So a catalog that contains it
// also contains everything that was committed before the start. A high watermark proves less,
// because a leader that was replaced without knowing it names an old one.
void SelfRegistration::NoteCaughtUp() {
  was_registered_ = was_registered_ || follower_.IsRegistered();
  follower_.ShowCaughtUp(was_registered_ && follower_.caught_up());
}

// A controller stores no higher level than its own. So a node that has registered with an older
// program asks each new controller again.
bool SelfRegistration::MustRepeatLevel() const {
  const Broker* broker = catalog_.FindBroker(config_.self.id);
  return broker->format_level < config_.format_level_max && accepted_in_ != follower_.hint().epoch;
}

BrokerRegistration SelfRegistration::OwnRegistration() const {
  BrokerRegistration registration;
  registration.key = config_.self;
  registration.incarnation = config_.incarnation;
  registration.nonce = loop_.seams.starts.own().present.nonce;
  registration.past = loop_.seams.starts.own().past;
  registration.endpoints = config_.endpoints;
  registration.lane_count = config_.lane_count;
  registration.software_version = config_.software_version;
  registration.rack = config_.rack;
  registration.format_level = config_.format_level_max;
  registration.deadline = loop_.now + config_.request_timeout;
  return registration;
}

void SelfRegistration::AskController(NodeRequest request,
                                     std::function<void(std::optional<ControllerResult>)> done) {
  if (*follower_.hint().leader == config_.self) {
    controller_.ServeNode(std::move(request), std::move(done));
    return;
  }
  loop_.seams.link.AskController(*follower_.hint().leader, request, config_.request_timeout, done);
}

void SelfRegistration::RegisterSelf() {
  NoteCaughtUp();
  if (registering_ || follower_.failed() || loop_.now < register_at_) return;
  if (follower_.IsRegistered() && !MustRepeatLevel()) return;
  if (!follower_.hint().leader.has_value() || !HasReadCatalog()) return;
  registering_ = true;
  auto done = loop_.InNextRound(
      [this, epoch = follower_.hint().epoch](const std::optional<ControllerResult>& result) {
        OnRegistrationAnswer(epoch, result);
      });
  AskController(OwnRegistration(), std::move(done));
}

}  // namespace quorum::controller
