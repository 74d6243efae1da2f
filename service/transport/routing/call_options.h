// Reads the options that all requests of clients have in common: how long the call may take, and
// whether this node may forward it.
//
// Thread: any.

#pragma once

#include <grpcpp/server_context.h>

#include <algorithm>
#include <functional>
#include <optional>
#include <type_traits>
#include <utility>

#include "absl/strings/str_cat.h"
#include "service/transport/common/call_deadline.h"
#include "service/transport/common/call_error.h"
#include "service/transport/routing/client_parts.h"
#include "service/transport/routing/partition_lookup.h"

namespace quorum::transport {

struct CallOptions {
  // False if another node has forwarded the call, or if the client forbids it.
  bool may_forward = true;
  // Another node has forwarded the call. That node waits and tries again, not this one.
  bool forwarded = false;
  MonoTime deadline = kNever;
  // Returns true once the client has gone or this node stops. Then no further attempt begins.
  std::function<bool()> cancelled;
  // This node's catalog has every change that was committed before the call (topic_ids.h).
  bool catalog_current = false;
};

// Returns the time by which the call must be answered. `timeout` is the one of the request, if any.
inline MonoTime DeadlineOf(const ClientParts& parts, const grpc::CallbackServerContext& context,
                           std::optional<Duration> timeout) {
  Duration wait = std::min(parts.limits.wait_max, TimeLeft(context));
  if (timeout.has_value()) wait = std::min(wait, *timeout);
  return parts.clock.Now() + wait;
}

// Whether the type of request has a field `timeout`.
template <typename Request, typename = void>
struct HasTimeout : std::false_type {};
template <typename Request>
struct HasTimeout<Request, std::void_t<decltype(std::declval<Request>().timeout())>>
    : std::true_type {};

// Reads the field `timeout` of a request, or returns an error if it is malformed.
template <typename Request>
std::optional<CallError> ReadTimeout(const Request& request, std::optional<Duration>* timeout) {
  if constexpr (HasTimeout<Request>::value) {
    if (!request.has_timeout()) return std::nullopt;
    *timeout = DecodeDuration(request.timeout());
    if (!timeout->has_value()) {
      return InvalidField("timeout", "must be a duration of at least 0s");
    }
  }
  return std::nullopt;
}

// Returns the options of a call that this node answers itself. `parts` and `context` must outlive
// them.
inline CallOptions OptionsOf(const ClientParts& parts, const grpc::CallbackServerContext& context,
                             std::optional<Duration> timeout = std::nullopt) {
  return CallOptions{false, false, DeadlineOf(parts, context, timeout), [&parts, &context] {
                       return parts.shutting_down.load() || context.IsCancelled();
                     }};
}

// Fills `options`, or returns the error with which the whole call is refused. `parts` and `context`
// must outlive the options.
template <typename Request>
std::optional<CallError> ReadOptions(const ClientParts& parts,
                                     const grpc::CallbackServerContext& context,
                                     const Request& request, CallOptions* options) {
  std::optional<CallError> error = RefuseCall(parts, request.cluster_id());
  std::optional<Duration> timeout;
  if (!error.has_value()) error = ReadTimeout(request, &timeout);
  if (error.has_value()) return error;
  *options = OptionsOf(parts, context, timeout);
  options->may_forward = !request.no_forward() && !request.has_forwarded_by();
  options->forwarded = request.has_forwarded_by();
  return std::nullopt;
}

// Checks the topics of a call about many partitions: there must be at least one, and not more
// entries than the limit. A topic without partitions counts with all of its partitions, because
// some calls mean all of them then.
template <typename Request>
std::optional<CallError> CheckTopics(const ClientParts& parts, const Request& request) {
  if (request.topics().empty()) return InvalidField("topics", "at least one is required");
  size_t entries = 0;
  for (const auto& topic : request.topics()) {
    entries += 1 + static_cast<size_t>(topic.partitions_size());
    if (topic.partitions_size() > 0) continue;
    const auto view = parts.catalog.FindTopic(topic.topic());
    if (view != nullptr) entries += view->partitions.size();
    if (entries > parts.limits.entries_max) break;
  }
  if (entries <= parts.limits.entries_max) return std::nullopt;
  return InvalidField("topics", absl::StrCat("at most ", parts.limits.entries_max, " entries"));
}

}  // namespace quorum::transport
