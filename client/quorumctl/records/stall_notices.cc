#include "client/quorumctl/records/stall_notices.h"

#include "base/system_clock.h"
#include "client/error.h"

namespace quorum::client::quorumctl {

ConsumerOptions StallNotices::OptionsFor(const Session& session) {
  ConsumerOptions options;
  options.timeout = session.timeout;
  options.on_retry = [this](const RetryNotice& notice) {
    if (!IsStall(notice.error)) return;
    MutexLock lock(&mutex_);
    untold_ = notice.error.ToString();
  };
  return options;
}

void StallNotices::Tell(const Session& session) {
  std::string text;
  {
    MutexLock lock(&mutex_);
    text.swap(untold_);
  }
  if (text.empty()) return;
  const MonoTime now = SystemClock().Now();
  if (now < quiet_until_) return;
  quiet_until_ = now + std::chrono::seconds(10);
  session.Note("trying another node: " + text);
}

}  // namespace quorum::client::quorumctl
