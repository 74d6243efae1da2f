// Registers this process in the catalog (the applied metadata log): once after each start, and
// again if the catalog describes it differently.
//
// Thread: the controller's thread.

#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "service/controller/follower/follower.h"

namespace quorum::controller {

// Receives the requests for the active controller in-process, while this node is that controller.
class OwnController {
 public:
  virtual ~OwnController() = default;
  virtual void ServeNode(NodeRequest request, ControllerDone done) = 0;
  virtual void NoteFinished(const std::vector<FinishedPlan>& finished) = 0;
};

class SelfRegistration : CatalogUser {
 public:
  SelfRegistration(const CatalogUser& user, OwnController& controller)
      : CatalogUser(user), controller_(controller) {}

  void RegisterSelf();
  // Sends the request to the last known leader of `__metadata`. `done` runs on any thread, without
  // a result if none came.
  void AskController(NodeRequest request,
                     std::function<void(std::optional<ControllerResult>)> done);
  // The catalog has contained this process, so it holds everything from before this start.
  bool was_registered() const { return was_registered_; }
  void OnRewound() { was_registered_ = false; }

 private:
  BrokerRegistration OwnRegistration() const;
  void OnRegistrationAnswer(Epoch epoch, const std::optional<ControllerResult>& result);
  bool HasReadCatalog();
  void NoteCaughtUp();
  bool MustRepeatLevel() const;

  OwnController& controller_;
  bool registering_ = false;
  // From this time on, the node registers even if it has not caught up with the catalog.
  std::optional<MonoTime> register_unread_at_;
  MonoTime register_at_;
  // The last registration error that was reported.
  std::string registration_refusal_;
  bool was_registered_ = false;
  // The epoch of the controller that has accepted the registration last.
  std::optional<Epoch> accepted_in_;
};

}  // namespace quorum::controller
