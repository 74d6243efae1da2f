#include "client/quorumctl/keys/past_keys.h"

#include <google/protobuf/util/time_util.h>

#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "client/quorumctl/keys/log_times.h"

namespace quorum::client::quorumctl {

std::optional<Error> PastKeys::Read(
    std::optional<int64_t> since_ms, std::optional<int64_t> until_ms,
    const std::function<bool(const v1::HistoryResponse&)>& take) const {
  using google::protobuf::util::TimeUtil;
  v1::HistoryRequest request;
  if (by_prefix) {
    request.set_binary_prefix(key);
  } else {
    request.set_binary_key(key);
  }
  request.set_keys_only(keys_only);
  if (topic_id.has_value()) request.set_topic_id(*topic_id);
  if (since_ms.has_value()) *request.mutable_since() = TimeUtil::MillisecondsToTimestamp(*since_ms);
  if (until_ms.has_value()) *request.mutable_until() = TimeUtil::MillisecondsToTimestamp(*until_ms);
  uint64_t scanned = 0;
  int64_t writes = 0;
  return KeyCallsOf(session, target)
      .History(request, session.Call(), [&](const v1::HistoryResponse& page) {
        session.ClearProgress();
        if (!take(page) || page.next_page_token().empty()) return false;
        scanned += page.scanned_bytes();
        writes += page.entries_size();
        session.streams.out.flush();
        session.ShowProgress(
            absl::StrCat("reading the history: ", writes, " writes in ", scanned >> 20, " MiB"));
        return true;
      });
}

Result<PastKeys::Entries> PastKeys::StateBefore(int64_t time_ms, const Entries* among) const {
  // A compaction may overtake the scan although it ends before the time.
  constexpr int kScansMax = 3;
  for (int scans = 1;; ++scans) {
    Entries state;
    const auto error = Read(std::nullopt, time_ms, [&](const v1::HistoryResponse& page) {
      for (const v1::KeyEntry& entry : page.entries()) {
        const KeyPlace place(entry.partition(), KeyOf(entry));
        if (entry.deleted()) {
          state.erase(place);
        } else if (among == nullptr || among->count(place) > 0) {
          // Without the time, the output is that of List, which `import` reads.
          (state[place] = entry).clear_time();
        }
      }
      return true;
    });
    if (!error.has_value()) return state;
    if (error->reason != v1::ERROR_REASON_HISTORY_COMPACTED || scans == kScansMax) return *error;
  }
}

Result<PastKeys::Entries> PastKeys::StateAt(int64_t time_ms) const {
  Result<Entries> state = StateBefore(time_ms + 1);
  if (state.ok() && state.value().empty() && IsBeforeCreation(session, target, time_ms + 1)) {
    session.Warn(absl::StrCat("--at lies before the creation of ", target.ToString(),
                              ", so it has no keys; those of a deleted topic are only in backups"));
  }
  return state;
}

ExitCode PastKeys::PrintAt(int64_t time_ms) const {
  if (const auto refused = RefuseFuture(session, target, "--at", time_ms)) return *refused;
  const Result<Entries> state = StateAt(time_ms);
  if (!state.ok()) return FailRead(session, "list " + target.ToString(), state.error(), target);
  for (const auto& [place, entry] : state.value()) PrintListed(session, entry, keys_only);
  return ExitCode::kDone;
}

}  // namespace quorum::client::quorumctl
