// `quorumctl owners`.

#include <cstdint>
#include <cstdlib>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/mutex.h"
#include "base/text/shown.h"
#include "client/owners_watch.h"
#include "client/quorumctl/cli/json.h"
#include "client/quorumctl/cli/suggestion.h"
#include "client/quorumctl/cli/table.h"
#include "client/quorumctl/cli/waiting.h"
#include "client/quorumctl/lead/group_options.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kOwnersHelp[] = R"(Show the members of a group, and the partitions that each owns.

Examples:
  quorumctl owners orders
  quorumctl owners orders --watch
  quorumctl owners orders -o json | jq -r '.members[].address'

A topic may have several groups, and each owns all partitions. The table shows one group, and the
lines below it name the others. In a consumer group's topic, each input is the name of a group.
The command needs any role on the topic.)";

struct ShowOwners : GroupCommand {
  bool watch = false;

  void Declare(Options& options) override {
    GroupCommand::Declare(options);
    options.Flag("--watch", &watch, "Print the owners again after each rebalance");
  }
  Need Needs() const override { return {v1::ACCESS_ROLE_READ, topic}; }
  ExitCode Run(Session& session) override;
};

// "0-3,7" for ascending indexes.
template <typename Indexes>
std::string IndexRanges(const Indexes& indexes) {
  std::string ranges;
  for (auto first = indexes.begin(); first != indexes.end();) {
    auto end = first + 1;
    while (end != indexes.end() && *end == *(end - 1) + 1) ++end;
    absl::StrAppend(&ranges, ranges.empty() ? "" : ",", *first);
    if (end - first > 1) absl::StrAppend(&ranges, "-", *(end - 1));
    first = end;
  }
  return ranges;
}

std::string OwnersText(const ShowOwners& command, const v1::Owners& owners, bool json) {
  const std::string name = command.name.empty() ? "lead" : command.name;
  if (json) return Line(Merged(Json{{"topic", command.topic}, {"name", name}}, ToJson(owners)));
  Table table({"MEMBER", "STATE", "ADDRESS", Numeric("OWNS"), "PARTITIONS", "STANDBY"});
  for (const v1::Owners::Member& member : owners.members()) {
    std::vector<uint32_t> owned;
    for (const v1::Holding& holding : member.partitions()) owned.push_back(holding.partition());
    const char* const connected = member.leaving() ? "leaving" : "live";
    table.AddRow({text::Escaped(member.member()), member.disconnected() ? "away" : connected,
                  text::Escaped(member.address()), absl::StrCat(owned.size()), IndexRanges(owned),
                  IndexRanges(member.standby())});
  }
  if (!owners.unowned().empty()) {
    table.AddRow({"", "unowned", "", absl::StrCat(owners.unowned_size()),
                  IndexRanges(owners.unowned()), ""});
  }
  std::string lines = table.ToString();
  for (const std::string& group : owners.groups()) {
    if (group == name) continue;
    absl::StrAppend(&lines, "the topic has another group with members: --name=", ShellQuote(group),
                    "\n");
  }
  return lines;
}

// Returns the error that ends the watch, unless the output fails first.
std::optional<Error> FollowOwners(const ShowOwners& command, Session& session, std::string shown) {
  // A write to standard error also flushes standard output.
  Mutex output;
  bool warned = false;
  OwnersWatch watch(session.client, command.topic, command.name, [&](const RetryNotice& notice) {
    MutexLock lock(&output);
    if (std::exchange(warned, true)) return;
    session.Warn(absl::StrCat("the owners may be stale; retrying: ", notice.error.ToString()));
  });
  std::optional<Error> error;
  const auto ended = [&] { return error.has_value() || session.streams.out.fail(); };
  // Nothing can interrupt Next, so another thread ends the process when the reader has left.
  std::thread reader_check([&] {
    for (;; PauseFor(kReaderLook)) {
      MutexLock lock(&output);
      if (ended()) return;
      if (!session.FlushToReader()) std::_Exit(0);
    }
  });
  for (bool more = true; more;) {
    const Result<v1::Owners> owners = watch.Next();
    MutexLock lock(&output);
    warned = false;
    if (!owners.ok()) {
      error = owners.error();
    } else if (const std::string text = OwnersText(command, owners.value(), session.json);
               text != shown) {
      shown = text;
      (session.streams.out << (session.json ? "" : "\n") << text).flush();
    }
    more = !ended();
  }
  reader_check.join();
  return error;
}

ExitCode ShowOwners::Run(Session& session) {
  const auto fail = [&](const Error& error) {
    return session.Fail(CallKind::kRead, absl::StrCat("owners of ", topic), error,
                        Suggest("quorum describe", {topic + ":0"}));
  };
  const auto owners = session.admin.DescribeOwners(topic, name, session.Call());
  if (!owners.ok()) return fail(owners.error());
  session.ClearProgress();
  const std::string text = OwnersText(*this, owners.value(), session.json);
  if (!(session.streams.out << text).flush() || !watch) return ExitCode::kDone;
  const std::optional<Error> error = FollowOwners(*this, session, text);
  return error.has_value() ? fail(*error) : ExitCode::kDone;
}

const Verb<ShowOwners> kOwnersVerb("owners", kOwnersHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
