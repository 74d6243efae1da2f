#include "service/server/health/stop_notice.h"

namespace quorum::server {

void StopNotice::Set(Stage stage) {
  MutexLock lock(&mutex_);
  stage_ = stage;
  lapses_at_.reset();
  PublishChange();
}

void StopNotice::Refresh(MonoTime now, bool stopping) {
  MutexLock lock(&mutex_);
  stopping_ = stopping;
  if (!lapses_at_.has_value()) lapses_at_ = now + kLife;
  if (now >= *lapses_at_) stage_ = Stage::kNone;
  PublishChange();
}

void StopNotice::PublishChange() {
  const Stage stage = stopping_ ? Stage::kBegun : stage_;
  if (std::exchange(published_, stage) == stage) return;
  publish_("no-stop-wanted", stage == Stage::kNone);
  publish_("no-stop-begun", stage != Stage::kBegun);
}

}  // namespace quorum::server
