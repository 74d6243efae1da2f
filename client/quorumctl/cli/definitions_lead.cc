// The verbs `lead` and `owners`.

#include <optional>
#include <string>

#include "client/quorumctl/cli/arguments.h"
#include "client/quorumctl/cli/definitions.h"
#include "service/base/text/shown.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kLeadHelp[] = R"(Run a command for each partition that this copy owns.

Examples:
  quorumctl lead backups -- ./nightly.sh
  quorumctl lead orders --member=pod-1 -- sh -c 'exec ./worker "$QUORUM_LEAD_PARTITION"'
  quorumctl lead backups --give-up-after=10s --hold=1m -- ./nightly.sh

Start it on several machines, and they share the partitions of the topic. With one partition, one
machine runs the command and the others wait. The last example suits cron: the others give up.

The command gets no input, and these variables:
  QUORUM_LEAD_TOPIC, QUORUM_LEAD_PARTITION, QUORUM_LEAD_MEMBER
  QUORUM_LEAD_TOKEN, QUORUM_LEAD_EPOCH   the pair (epoch, token) rises with each new owner
  QUORUM_LEAD_PRODUCER_ID, QUORUM_LEAD_PRODUCER_EPOCH
                                         the stamp for Append of the API, which the log refuses once
                                         the partition is lost. Do not use append --producer with
                                         the name of the group: that ends the ownership

The command gets SIGTERM if its partition is to move or quorumctl is told to stop, and SIGKILL after
--kill-after. It gets SIGKILL at once if its partition is lost or quorumctl is killed. None of its
processes outlives it.

quorumctl ends with 0 when all its commands have succeeded, and with the exit code of the first one
that fails. After --give-up-after it ends with 5, or with 6 if it had to stop a command before.
)";

constexpr char kOwnersHelp[] = R"(Show the members of a group, and the partitions that each owns.

Examples:
  quorumctl owners orders
  quorumctl owners orders --watch
  quorumctl owners orders -o json | jq -r '.members[].address'
)";

CLI::Validator IsTextOf(size_t bytes_max) {
  const auto fits = [bytes_max](const std::string& words) {
    return words.size() <= bytes_max && text::IsUtf8(words) ? std::optional(true) : std::nullopt;
  };
  return Checks(fits, absl::StrCat("UTF-8 of at most ", bytes_max, " bytes"));
}

MadeCommand MakeLead(const Words& words, const CLI::App&) {
  LeadCommand command = words.lead;
  command.topic = words.target;
  command.name = words.name;
  command.kill_after = *ParseTimeout(words.kill_after);
  command.give_up_after = ParseTimeout(words.give_up_after);
  command.hold = ParseTimeout(words.hold).value_or(Duration(0));
  if (command.words.front().empty()) return "the command is empty";
  return command;
}

}  // namespace

void Definitions::DefineLead() {
  const CLI::Validator is_time = Checks(ParseTimeout, "a time of 1ms to 24h, such as 10s");
  CLI::App* lead = AddVerb(&app_, "lead", kLeadHelp, MakeLead);
  CLI::App* owners =
      AddVerb(&app_, "owners", kOwnersHelp, [](const Words& words, const CLI::App&) -> MadeCommand {
        return ShowOwners{words.target, words.name, words.follow};
      });
  for (CLI::App* verb : {lead, owners}) {
    AddName(verb, "The topic whose partitions are shared");
    verb->add_option("--name", words_.name, "The name of the group; default lead")
        ->check(IsTextOf(255));
  }
  owners->add_flag("--watch", words_.follow, "Show them again after each change");
  lead->add_option("COMMAND", words_.lead.words, "The program and its arguments, after --")
      ->required();
  lead->add_option(
          "--member", words_.lead.member,
          "The id of this copy, which replaces a copy with the same id; default: a new one")
      ->check(IsTextOf(255));
  lead->add_option("--address", words_.lead.address, "Any text that quorumctl owners shows")
      ->check(IsTextOf(1024));
  lead->add_option("--kill-after", words_.kill_after, "The time between SIGTERM and SIGKILL")
      ->check(is_time)
      ->capture_default_str();
  lead->add_option("--give-up-after", words_.give_up_after,
                   "End if others own all partitions for this time; default: wait")
      ->check(is_time);
  lead->add_option("--hold", words_.hold,
                   "After a success, keep the partitions until this time after the start")
      ->check(is_time);
}

}  // namespace quorum::client::quorumctl
