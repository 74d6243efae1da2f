#include "service/raft/replica_progress.h"

#include <algorithm>

namespace quorum::raft {

bool ReplicaProgress::OnFetch(Offset offset, Incarnation from, Offset leader_end, MonoTime now,
                              bool pipelined) {
  if (from < incarnation) return false;
  const bool lower = durable_end.has_value() && offset < *durable_end;
  if (lower && from == incarnation) return false;
  if (lower) rolled_back = true;
  incarnation = from;
  loading.reset();
  const bool reached = fetched_at.has_value() && offset >= leader_end_at_last_fetch;
  if (refilling) {
    last_caught_up.reset();
  } else if (offset >= leader_end) {
    last_caught_up = now;
  } else if (reached) {
    last_caught_up = std::max(last_caught_up.value_or(*fetched_at), *fetched_at);
  }
  last_fetch = now;
  if (reached || offset >= leader_end || !pipelined || !fetched_at.has_value()) {
    fetched_at = now;
    leader_end_at_last_fetch = leader_end;
  }
  if (durable_end != offset) advanced_at = now;
  durable_end = offset;
  return true;
}

void ReplicaProgress::OnSeen(MonoTime at, Offset leader_end) {
  if (!last_fetch.has_value()) return;
  last_fetch = std::max(*last_fetch, at);
  // The leader's log only grows. A replica that holds all of it now therefore held all of it at the
  // earlier moment `at`.
  if (refilling || durable_end < leader_end) return;
  last_caught_up = std::max(last_caught_up.value_or(at), at);
}

}  // namespace quorum::raft
