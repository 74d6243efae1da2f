// The file of `quorumctl access apply`, which is the output of `access list -o json`:
//
//   {"grants": [{"principal": "cn:shop", "role": "write", "topic": "orders"}],
//    "quotas": [{"principal": "cn:shop", "writeBytesPerSecond": "10MiB", "callsMax": 100}],
//    "topicQuotas": [{"topic": "team-*", "partitionsMax": 64}], "tokens": [{"name": "ci"}]}
//
// Thread: pure functions.

#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "base/text/byte_source.h"
#include "client/quorumctl/cli/json.h"
#include "quorum/v1/admin.pb.h"

namespace quorum::client::quorumctl {

using AccessLists = v1::DescribeAccessResponse;

struct AccessFile {
  AccessLists lists;
  // The file has the list `tokens`, which may be empty.
  bool lists_tokens = false;
};

// Safe on arbitrary input. An error names the line or the entry, but not the file.
absl::StatusOr<AccessFile> ReadAccessFile(text::ByteSource& source);
absl::StatusOr<AccessFile> ParseAccessFile(const std::string& content);

// The content of such a file.
Json AccessJson(const AccessLists& lists);

// Reads a size above 0, such as "10MiB".
std::optional<uint64_t> ParseRate(const std::string& text);

// The changes, of one entry each, that give `present` the ACL entries and quotas of `wanted`. With
// `prune` they delete all others. Tokens are untouched, because a listing lacks their hashes.
// Deletions come last.
std::vector<v1::AlterAccessRequest> PlanAccess(const AccessLists& wanted,
                                               const AccessLists& present, bool prune);

// The quorumctl arguments for a change of one entry: "access grant cn:shop write orders".
std::string AccessCommandLine(const v1::AlterAccessRequest& change);

}  // namespace quorum::client::quorumctl
