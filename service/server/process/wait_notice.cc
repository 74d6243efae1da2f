#include "service/server/process/wait_notice.h"

namespace quorum::server {

bool WaitNotice::IsDue(MonoTime now, const std::string& why) {
  if (why.empty()) {
    since_.reset();
    told_.clear();
    return false;
  }
  if (!since_.has_value()) since_ = now;
  Duration pause = why == told_ ? kSameReasonAfter : kNewReasonAfter;
  if (told_.empty()) pause = patience_;
  if (now - *since_ < pause) return false;
  since_ = now;
  told_ = why;
  return true;
}

}  // namespace quorum::server
