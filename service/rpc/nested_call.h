// NestedCall is a call that exists only inside another one, its *carrier*. The server takes it as a
// call of its own, so it meets the same handler, authorizer, quotas and memory budget. It has the
// carrier's origin and headers. Its trailers are dropped.
//
// Thread: as ServerCall.

#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "base/time.h"
#include "service/rpc/server_call.h"

namespace quorum {

class NestedCall : public ServerCall {
 public:
  ~NestedCall() override = default;

  Duration remaining() const override {
    return deadline_ == kNever ? Duration::max() : deadline_ - clock_.Now();
  }
  std::optional<absl::string_view> Header(absl::string_view key) const override {
    return carrier_.Header(key);
  }
  size_t HeaderCount(absl::string_view key) const override { return carrier_.HeaderCount(key); }
  const CallOrigin& origin() const override { return carrier_.origin(); }
  std::string RemoteAddress() const override { return carrier_.RemoteAddress(); }
  bool IsStopping() const override { return carrier_.IsStopping(); }
  void AddTrailer(const char* /*key*/, const std::string& /*value*/) override {}
  void Keep(std::shared_ptr<void> object) override { kept_.push_back(std::move(object)); }
  void Bind(Reactor* reactor) override { reactor_ = reactor; }

 protected:
  // `deadline` may be kNever. `carrier` must have a host.
  NestedCall(ServerCall& carrier, const Clock& clock, MonoTime deadline)
      : carrier_(carrier), clock_(clock), deadline_(deadline) {}

  ServerCall& carrier_;
  Reactor* reactor_ = nullptr;

 private:
  const Clock& clock_;
  const MonoTime deadline_;
  std::vector<std::shared_ptr<void>> kept_;
};

}  // namespace quorum
