#include "client/cpp/lead/member_waits.h"

#include "absl/strings/str_cat.h"

namespace quorum::client {

void MemberWaits::Note(Kind kind, const PartitionName& partition, std::string cause, MonoTime now) {
  MutexLock lock(&mutex_);
  const auto wait = waits_.try_emplace(std::make_pair(kind, partition), Entry{now}).first;
  wait->second.cause = std::move(cause);
}

Duration MemberWaits::End(Kind kind, const PartitionName& partition, MonoTime now) {
  MutexLock lock(&mutex_);
  const auto ended = waits_.extract(std::make_pair(kind, partition));
  return ended.empty() ? Duration(0) : now - ended.mapped().since;
}

void MemberWaits::Update(Kind kind, const PartitionName& partition, const std::string& cause,
                         MonoTime now) {
  if (cause.empty()) {
    End(kind, partition, now);
  } else {
    Note(kind, partition, cause, now);
  }
}

void MemberWaits::NoteAppendRetry(std::string cause, MonoTime now) {
  MutexLock lock(&mutex_);
  append_retry_at_ = now;
  append_retry_cause_ = std::move(cause);
}

std::vector<std::string> MemberWaits::TakeWarnings(MonoTime now, Duration timeout) {
  MutexLock lock(&mutex_);
  std::vector<std::string> warnings;
  auto oldest = waits_.end();
  for (auto wait = waits_.begin(); wait != waits_.end(); ++wait) {
    Entry& entry = wait->second;
    if (wait->first.first != Kind::kBatch) {
      if (oldest == waits_.end() || entry.since < oldest->second.since) oldest = wait;
    } else if (now - entry.since > timeout && !std::exchange(entry.is_reported, true)) {
      warnings.push_back(absl::StrCat("a batch of ", wait->first.second.ToString(),
                                      " is still running after the group's lead.timeout.ms, so a "
                                      "stop or a rebalance would repeat it"));
    }
  }
  if (oldest == waits_.end() || now < silent_until_) return warnings;
  const Entry& blocking = oldest->second;
  if (now - blocking.since < kBlockedAfter) return warnings;
  silent_until_ = now + kWarningPeriod;
  const auto lasted = std::chrono::duration_cast<std::chrono::seconds>(now - blocking.since);
  std::string warning = absl::StrCat("blocked on ", oldest->first.second.ToString(), " for ",
                                     lasted.count(), " s: ", blocking.cause);
  if (oldest->first.first == Kind::kAppend && append_retry_at_ >= blocking.since) {
    absl::StrAppend(&warning, ": ", append_retry_cause_);
  }
  warnings.push_back(std::move(warning));
  return warnings;
}

}  // namespace quorum::client
