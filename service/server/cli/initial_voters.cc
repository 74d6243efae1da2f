#include "service/server/cli/initial_voters.h"

#include <cstdint>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/net/address.h"
#include "base/text/shown.h"

namespace quorum::server {
namespace {

// The limit of raft and of voter sets. More voters would take too long to agree.
constexpr size_t kVotersMax = 31;

std::optional<Voter> ParseVoter(const std::string& text) {
  const size_t colon = text.rfind(':');
  if (colon == std::string::npos) return std::nullopt;
  std::optional<Voter> voter = ParseFounder(text.substr(0, colon));
  const std::optional<DirectoryId> directory = DirectoryId::Parse(text.substr(colon + 1));
  if (!voter.has_value() || !directory.has_value()) return std::nullopt;
  voter->key.directory = *directory;
  return voter;
}

}  // namespace

std::optional<Voter> ParseFounder(const std::string& text) {
  const size_t at = text.find('@');
  int32_t id = 0;
  if (at == std::string::npos || !absl::SimpleAtoi(text.substr(0, at), &id) || id < 1) {
    return std::nullopt;
  }
  const std::optional<Address> address = ParsePodAddress(text.substr(at + 1));
  if (!address.has_value() || address->IsWildcard()) return std::nullopt;
  return Voter{ReplicaKey{NodeId(id), DirectoryId()}, address->ToString()};
}

std::optional<VoterSet> ParseInitialVoters(const std::string& text, std::string* why) {
  std::vector<Voter> voters;
  // An empty item is refused, because it may be a founder whose shell variable is not set.
  for (const absl::string_view part : absl::StrSplit(text, ',')) {
    const std::string piece(absl::StripAsciiWhitespace(part));
    std::optional<Voter> voter = ParseVoter(piece);
    if (!voter.has_value()) {
      *why = absl::StrCat("\"", text::Shown(piece),
                          "\" is not ID@HOST:PORT:DIRECTORY, like "
                          "1@127.0.0.1:7101:3f2a41bd-9b0e-4c55-a6f5-1d1c8e0f9a01");
      if (absl::StrContains(piece, "://") || absl::StrContains(piece, " ")) {
        absl::StrAppend(why, "; ", AddressAdvice(piece, /*list=*/true));
      }
      return std::nullopt;
    }
    voters.push_back(*std::move(voter));
  }
  if (voters.size() > kVotersMax) {
    *why = absl::StrCat("there are more than ", kVotersMax, " voters");
    return std::nullopt;
  }
  if (!VoterSet::IsValid(voters)) {
    *why = "a node id occurs twice";
    return std::nullopt;
  }
  return VoterSet(std::move(voters));
}

std::optional<PartitionId> ParsePartition(const std::string& text) {
  const std::vector<std::string> parts = absl::StrSplit(text, ':');
  uint64_t topic = 0;
  uint32_t index = 0;
  if (parts.size() != 2 || !absl::SimpleAtoi(parts[0], &topic) || topic == 0 ||
      !absl::SimpleAtoi(parts[1], &index)) {
    return std::nullopt;
  }
  return PartitionId{TopicId(topic), index};
}

}  // namespace quorum::server
