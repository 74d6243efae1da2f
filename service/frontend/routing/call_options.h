// CallOptions: the facts that all calls of clients have in common. ReadOptions reads them, once for
// each call (client_service.h).
//
// Thread: any.

#pragma once

#include <algorithm>
#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

#include "absl/strings/str_cat.h"
#include "service/frontend/routing/client_parts.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/rpc/call_deadline.h"
#include "service/rpc/call_error.h"
#include "service/rpc/dispatch/caller.h"
#include "service/rpc/founding.h"
#include "service/rpc/server_call.h"

namespace quorum::frontend {

struct CallOptions {
  // False if another node has forwarded the call, or if the client forbids it.
  bool may_forward = true;
  // The caller is another node, which has forwarded the call. That node waits and tries again, not
  // this one. Any client can claim that, so it must never give a right: it only makes this node do
  // less for the call.
  bool forwarded = false;
  // The time by which the call must be answered.
  MonoTime deadline = kNever;
  // Returns true once the client has gone or this node gives up. Then no further attempt begins.
  std::function<bool()> cancelled;
  // This node's catalog has every change that was committed before the call (topic_ids.h).
  bool catalog_current = false;
  // The deadline of the gRPC call, without the time-outs of the request and of this node.
  MonoTime caller_deadline = kNever;
  // The call with its metadata. Null in options that may outlive their call.
  ServerCall* context = nullptr;
  // The principal for whom the call is forwarded. Null on a node without TLS, and for a call that
  // the node makes with its own rights.
  std::shared_ptr<const Caller> caller = nullptr;
  // The call has had its one wait for a current catalog, or needs none (topic_ids.h).
  bool resolved = false;
};

// Returns the end of a wait that begins now, and that the request's time-out does not limit.
inline MonoTime LongestWait(const ClientParts& parts, const CallOptions& options) {
  return std::min(options.caller_deadline, parts.clock.Now() + parts.limits.wait_max);
}

// Whether the type of request has a field `timeout`.
template <typename Request, typename = void>
struct HasTimeout : std::false_type {};
template <typename Request>
struct HasTimeout<Request, std::void_t<decltype(std::declval<Request>().timeout())>>
    : std::true_type {};

// Whether the type of request has the fields `forwarded_by` and `no_forward`.
template <typename Request, typename = void>
struct IsForwardable : std::false_type {};
template <typename Request>
struct IsForwardable<Request, std::void_t<decltype(std::declval<Request>().forwarded_by())>>
    : std::true_type {};

// An error refuses the whole call. `parts` and `context`
// must outlive the options.
template <typename Request>
std::expected<CallOptions, CallError> ReadOptions(const ClientParts& parts, ServerCall& context,
                                                  const Request& request) {
  // gRPC turns new calls away during the grace period. One that arrives here was already on its
  // way.
  if (parts.GivesUp()) return std::unexpected(NodeShuttingDown());
  if (auto error = RefuseOtherCluster(parts, request.cluster_id())) return std::unexpected(*error);
  if (const auto theirs = context.Header(kFoundingHeader); theirs.has_value() && !theirs->empty()) {
    const std::string own = FoundingTextOf(parts.self.founding);
    if (!own.empty() && own != *theirs) return std::unexpected(OtherCluster(parts.self.cluster_id));
  }
  CallOptions options;
  const MonoTime now = parts.clock.Now();
  const Duration left = TimeLeft(context);
  options.caller_deadline = left == Duration::max() ? kNever : now + left;
  options.deadline = LongestWait(parts, options);
  if constexpr (HasTimeout<Request>::value) {
    if (request.has_timeout()) {
      const std::optional<Duration> timeout = DecodeDuration(request.timeout());
      if (!timeout.has_value()) {
        return std::unexpected(InvalidField("timeout", "must be a duration of at least 0s"));
      }
      options.deadline = std::min(options.deadline, now + *timeout);
    }
  }
  options.may_forward = false;
  if constexpr (IsForwardable<Request>::value) {
    options.forwarded = request.has_forwarded_by();
    options.may_forward = !request.no_forward() && !options.forwarded;
  }
  options.context = &context;
  options.caller = context.caller();
  options.cancelled = [&parts, &context] { return parts.GivesUp() || context.IsCancelled(); };
  return options;
}

// The topics and partitions of a call. A topic without partitions counts with all of its
// partitions, because some calls mean all of them then. The count stops once it is above the limit.
template <typename Request>
size_t CountEntries(const ClientParts& parts, const Request& request) {
  size_t entries = 0;
  for (const auto& topic : request.topics()) {
    entries += 1 + static_cast<size_t>(topic.partitions_size());
    if (topic.partitions_size() > 0) continue;
    const auto view = parts.catalog.FindTopic(topic.topic());
    if (view != nullptr) entries += view->partitions.size();
    if (entries > parts.limits.entries_max) break;
  }
  return entries;
}

// A call about many partitions must have at least one topic, and no more entries than the limit.
template <typename Request>
std::optional<CallError> CheckTopics(const ClientParts& parts, const Request& request) {
  if (request.topics().empty()) return InvalidField("topics", "at least one is required");
  if (CountEntries(parts, request) <= parts.limits.entries_max) return std::nullopt;
  return InvalidField("topics", absl::StrCat("at most ", parts.limits.entries_max, " entries"));
}

}  // namespace quorum::frontend
