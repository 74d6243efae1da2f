#include "service/server/health/stop_notice.h"

#include <algorithm>
#include <cstddef>

namespace quorum::server {

void StopNotice::Set(Stage stage) {
  MutexLock lock(&mutex_);
  notices_.fill(Notice());
  notices_.front().stage = stage;
  PublishChange();
}

void StopNotice::AddUnauthorized(Stage stage) {
  if (stage == Stage::kNone) return;
  MutexLock lock(&mutex_);
  notices_.at(static_cast<size_t>(stage)) = {stage};
  PublishChange();
}

void StopNotice::Refresh(MonoTime now, bool stopping) {
  MutexLock lock(&mutex_);
  stopping_ = stopping;
  for (Notice& notice : notices_) {
    if (!notice.expires_at.has_value()) notice.expires_at = now + kTtl;
    if (now >= *notice.expires_at) notice.stage = Stage::kNone;
  }
  PublishChange();
}

void StopNotice::PublishChange() {
  Stage stage = stopping_ ? Stage::kBegun : Stage::kNone;
  for (const Notice& notice : notices_) stage = std::max(stage, notice.stage);
  const bool authorized = stopping_ || notices_.front().stage != Stage::kNone;
  const std::pair now(stage, authorized);
  if (std::exchange(published_, now) == now) return;
  publish_("no-stop-wanted", stage == Stage::kNone);
  publish_("no-stop-begun", stage != Stage::kBegun);
  publish_("no-stop-authorized", !authorized);
}

}  // namespace quorum::server
