#include "tests/explorer/world.h"

#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"

namespace quorum::explorer {

std::string Describe(const World& world) {
  std::string text =
      absl::StrCat(world.voters, " voters", world.has_joiner ? " and one joining" : "", ", epochs ",
                   world.from_birth ? 0 : 1, " to ", world.epochs);
  const auto add = [&text](int count, const char* what) {
    const char* plural = absl::EndsWith(what, "sh") ? "es" : "s";
    if (count > 0) absl::StrAppend(&text, ", ", count, " ", what, count > 1 ? plural : "");
  };
  add(world.budget.appends, "client record");
  add(world.budget.additions, "addition");
  add(world.budget.removals, "removal");
  add(world.budget.crashes, "crash");
  add(world.budget.burials, "burial");
  add(static_cast<int>(world.late), world.late_answers ? "late message" : "late request");
  if (world.polls) text += ", real polls";
  if (world.sends_ahead) text += ", standing Fetch";
  return text;
}

std::string NamesOf(Nodes nodes) {
  std::string names;
  for (size_t node = 0; node < kNodesMax; ++node) {
    if (Has(nodes, node)) names.push_back(static_cast<char>('A' + node));
  }
  return names;
}

ReplicaKey KeyOf(size_t node) {
  return ReplicaKey{NodeId(static_cast<int32_t>(node + 1)), DirectoryId{1, node + 1}};
}

size_t NodeOf(const ReplicaKey& key) { return static_cast<size_t>(key.id.value() - 1); }

VoterSet SetOf(Nodes nodes) {
  std::vector<Voter> voters;
  for (size_t node = 0; node < kNodesMax; ++node) {
    if (Has(nodes, node)) voters.emplace_back().key = KeyOf(node);
  }
  return VoterSet(std::move(voters));
}

Nodes NodesOf(const VoterSet& set) {
  Nodes nodes = 0;
  for (const Voter& voter : set) nodes |= Only(NodeOf(voter.key));
  return nodes;
}

char Encode(const Record& record) {
  CHECK_LE(record.epoch, kEpochsMax);
  return static_cast<char>(record.voters | static_cast<Nodes>(record.epoch) << 4 |
                           (record.continued ? 0x80u : 0u));
}

Record Decode(char byte) {
  const auto bits = static_cast<uint8_t>(byte);
  return Record{bits >> 4 & 7, bits & 0xfu, (bits & 0x80) != 0};
}

Nodes VotersAt(const Log& log, size_t end, Nodes none) {
  for (size_t offset = end; offset > 0; --offset) {
    const Nodes voters = Decode(log[offset - 1]).voters;
    if (voters != 0) return voters;
  }
  return none;
}

std::string Describe(const Log& log) {
  std::string text;
  for (const char byte : log) {
    const Record record = Decode(byte);
    absl::StrAppend(&text, text.empty() ? "" : " ", record.epoch, record.voters != 0 ? ":" : "",
                    NamesOf(record.voters));
  }
  return text;
}

}  // namespace quorum::explorer
