// The calls that NodeService.Forward carries, and the limits of one such stream. Both ends must
// agree on them.

#pragma once

#include <cstddef>
#include <utility>

#include "absl/strings/string_view.h"
#include "quorum/v1/node.pb.h"
#include "service/rpc/wire_limits.h"

namespace quorum::transport {

inline constexpr char kForwardPath[] = "/quorum.v1.NodeService/Forward";

// A larger request would share its stream with too few others to gain from it.
inline constexpr size_t kCarriedRequestBytesMax = kStreamWindowBytes / 4;
inline constexpr size_t kCarriedCallsPerStream = 256;

inline constexpr std::pair<v1::ForwardRequest::Method, absl::string_view> kCarriedMethods[] = {
    {v1::ForwardRequest::METHOD_COMMIT, "/quorum.v1.CommitService/Commit"},
    {v1::ForwardRequest::METHOD_TXN, "/quorum.v1.KeyService/Txn"},
    {v1::ForwardRequest::METHOD_APPEND_BATCH, "/quorum.v1.LogService/AppendBatch"},
    {v1::ForwardRequest::METHOD_LIST_OFFSETS, "/quorum.v1.LogService/ListOffsets"},
};

// METHOD_UNSPECIFIED if the stream does not carry the method.
inline v1::ForwardRequest::Method CarriedMethodAt(absl::string_view path) {
  for (const auto& [method, its_path] : kCarriedMethods) {
    if (its_path == path) return method;
  }
  return v1::ForwardRequest::METHOD_UNSPECIFIED;
}

// Empty if the method is unknown.
inline absl::string_view PathOfCarried(v1::ForwardRequest::Method method) {
  for (const auto& [its_method, path] : kCarriedMethods) {
    if (its_method == method) return path;
  }
  return {};
}

}  // namespace quorum::transport
