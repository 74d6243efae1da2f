// The connection flags, and the verbs `certs`, `access`, `token`, `quota` and `context`.

#include <algorithm>
#include <cstdint>
#include <limits>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/strip.h"
#include "absl/time/time.h"
#include "client/quorumctl/security/access_file.h"
#include "client/quorumctl/cli/arguments.h"
#include "client/quorumctl/cli/definitions.h"
#include "client/quorumctl/security/holders.h"
#include "client/quorumctl/cli/roles.h"
#include "client/quorumctl/cli/security_help.h"
#include "service/base/text/quantities.h"
#include "service/base/text/shown.h"

namespace quorum::client::quorumctl {
namespace {

constexpr uint32_t kQuotaCountMax = std::numeric_limits<uint32_t>::max();

std::optional<std::string> ParseWord(const std::string& text) {
  if (text.empty() || !text::IsPrintableUtf8(text)) return std::nullopt;
  return text;
}

CLI::Validator IsWord() { return Checks(ParseWord, "a name of printable characters"); }

std::optional<Duration> ParseLifetime(const std::string& text) {
  const absl::StatusOr<absl::Duration> time = text::ParseDuration(text);
  if (!time.ok() || *time < absl::Seconds(1) || *time > absl::Hours(24 * 36500))
    return std::nullopt;
  return absl::ToChronoNanoseconds(*time);
}

MadeCommand MakeCertsInit(const Words& words, const CLI::App&) {
  CertsIssue command{words.path, words.name, {}, words.days, words.renew};
  std::set<int32_t> seen;
  for (const std::string& word : words.nodes) {
    const absl::StatusOr<Holder> node = ParseNodeHolder(word);
    if (!node.ok()) return absl::StrCat("--node: ", node.status().message());
    if (!seen.insert(node->node).second) return absl::StrCat("--node names ", node->node, " twice");
    command.holders.push_back(*node);
  }
  command.holders.push_back({"admin"});
  return command;
}

MadeCommand MakeCertsNode(const Words& words, const CLI::App&) {
  if (words.node == 0 && !words.all) return "certs node needs the id of a node, or --shared";
  if (words.values.empty() && !words.renew) return "certs node needs --host";
  const absl::StatusOr<std::vector<std::string>> hosts = ParseHosts(words.values);
  if (!hosts.ok()) return absl::StrCat("--host: ", hosts.status().message());
  return CertsIssue{words.path, {}, {{"", words.node, *hosts}}, words.days, words.renew};
}

MadeCommand MakeCertsClient(const Words& words, const CLI::App&) {
  const std::string name(absl::StripPrefix(words.name, "cn:"));
  if (std::string fault = FindClientNameFault(name); !fault.empty()) return fault;
  return CertsIssue{words.path, {}, {{name}}, words.days, words.renew};
}

template <bool kPut>
MadeCommand MakeGrant(const Words& words, const CLI::App&) {
  AccessChange command;
  v1::AccessGrant& grant =
      kPut ? *command.change.add_put_grants() : *command.change.add_delete_grants();
  grant.set_principal(words.name);
  grant.set_role(*ParseRole(words.role));
  grant.set_topic(words.target);
  if (std::string fault = FindGrantFault(grant); !fault.empty()) return fault;
  return command;
}

MadeCommand MakeQuotaSet(const Words& words, const CLI::App&) {
  AccessChange command;
  if (!words.target.empty()) {
    if (words.partitions == 0) return "a quota of topics needs --partitions-max";
    v1::TopicQuota& quota = *command.change.add_put_topic_quotas();
    quota.set_topic(words.target);
    quota.set_partitions_max(words.partitions);
    return command;
  }
  if (words.name.empty()) return "quota set needs a principal, or --topic";
  if (words.write_rate.empty() && words.read_rate.empty() && words.calls == 0) {
    return "a principal's quota needs --write-bytes-per-second, --read-bytes-per-second or "
           "--calls-max";
  }
  v1::PrincipalQuota& quota = *command.change.add_put_quotas();
  quota.set_principal(words.name);
  if (const auto rate = ParseRate(words.write_rate)) quota.set_write_bytes_per_second(*rate);
  if (const auto rate = ParseRate(words.read_rate)) quota.set_read_bytes_per_second(*rate);
  if (words.calls > 0) quota.set_calls_max(words.calls);
  return command;
}

MadeCommand MakeQuotaDelete(const Words& words, const CLI::App&) {
  if (words.name.empty() && words.target.empty())
    return "quota delete needs a principal, or --topic";
  AccessChange command;
  if (words.name.empty()) {
    command.change.add_delete_topic_quotas(words.target);
  } else {
    command.change.add_delete_quotas(words.name);
  }
  return command;
}

// People also type the principal, as lists and errors show it.
std::string TokenNameOf(const Words& words) {
  return std::string(absl::StripPrefix(words.name, "token:"));
}

// The parser adds the connection, which it takes from the flags of the program.
template <ContextVerb::Action kAction>
MadeCommand MakeContextVerb(const Words& words, const CLI::App&) {
  return ContextVerb{kAction, words.name};
}

}  // namespace

// ChooseConnection reads the values, because their variables do not always count.
void Definitions::DefineConnection() {
  app_.add_flag("--tls", "Use TLS, with the CAs of the system (Env:QUORUM_TLS)");
  app_.add_option("--tls-dir", words_.unread,
                  "Use TLS, with ca.crt, tls.crt and tls.key of this folder (Env:QUORUM_TLS_DIR)");
  app_.add_option("--tls-server-name", words_.unread,
                  "The DNS name or URI in the nodes' certificates, instead of the host "
                  "(Env:QUORUM_TLS_SERVER_NAME)");
  app_.add_option("--token-file", words_.unread,
                  "A file with a static token or a JWT (Env:QUORUM_TOKEN_FILE)");
  app_.add_flag("--direct", "Call only the addresses of --bootstrap (Env:QUORUM_DIRECT)");
  app_.add_option("--context", words_.unread,
                  "Saved connection flags, instead of the current context (Env:QUORUM_CONTEXT)");
}

void Definitions::DefineCerts() {
  CLI::App* certs = AddVerb(&app_, "certs", kCertsHelp, nullptr);
  CLI::App* init = AddVerb(certs, "init", kCertsInitHelp, MakeCertsInit);
  init->add_option("--cluster-id", words_.name, "The cluster's id, as for quorumd format")
      ->required()
      ->check(IsWord());
  init->add_option("--node", words_.nodes, "A node and its hosts: ID=HOST,...; may be repeated")
      ->allow_extra_args(false);
  CLI::App* node = AddVerb(certs, "node", kCertsNodeHelp, MakeCertsNode);
  CLI::Option* id = node->add_option("NODE", words_.node, "The node's id")
                        ->check(InRange(1, std::numeric_limits<int32_t>::max()));
  node->add_flag("--shared", words_.all, "One certificate for all nodes")->excludes(id);
  node->add_option("--host", words_.values, "A DNS name or IP address of it; may be repeated")
      ->allow_extra_args(false);
  CLI::App* client = AddVerb(certs, "client", kCertsClientHelp, MakeCertsClient);
  client->add_option("NAME", words_.name, "The common name")->required();
  for (CLI::App* verb : {init, node, client}) {
    AddPath(verb, "--dir", "The folder of the CA and of all certificates");
    verb->add_option("--days", words_.days, "The lifetime of the certificates")
        ->check(InRange(1, 3650))
        ->capture_default_str();
    verb->add_flag("--renew", words_.renew, "Replace certificates and their keys if they exist");
  }
  CLI::App* check = AddVerb(certs, "check", kCertsCheckHelp,
                            [](const Words& words, const CLI::App&) -> MadeCommand {
                              return CertsCheck{words.path, words.role};
                            });
  AddPath(check, "DIR", "A folder for --tls-dir");
  check->add_option("--as", words_.role, "The use of the folder")
      ->check(CLI::IsMember({"node", "client", "client-port"}));
}

void Definitions::DefineAccess() {
  CLI::App* access = AddVerb(&app_, "access", kAccessHelp, nullptr);
  for (CLI::App* verb : {AddVerb(access, "grant", kAccessGrantHelp, MakeGrant<true>),
                         AddVerb(access, "revoke", kAccessRevokeHelp, MakeGrant<false>)}) {
    verb->add_option("PRINCIPAL", words_.name, "Who: cn:shop")->required()->check(IsWord());
    verb->add_option("ROLE", words_.role, "The role")
        ->required()
        ->check(CLI::IsMember(RoleNames()));
    verb->add_option("TOPIC", words_.target, "A topic or a pattern, for a role on topics");
  }
  AddVerb(access, "list", kAccessListHelp,
          [](const Words&, const CLI::App&) -> MadeCommand { return AccessList{}; });
  AddVerb(access, "whoami", kAccessWhoamiHelp,
          [](const Words&, const CLI::App&) -> MadeCommand { return AccessWhoami{}; });
  CLI::App* apply = AddVerb(
      access, "apply", kAccessApplyHelp, [](const Words& words, const CLI::App&) -> MadeCommand {
        return AccessApply{words.path, words.prune, words.prune_tokens, words.dry_run};
      });
  AddPath(apply, "FILE", "The grants and quotas as JSON; - is standard input");
  apply->add_flag("--prune", words_.prune, "Delete the grants and quotas that the file lacks");
  apply->add_flag("--prune-tokens", words_.prune_tokens,
                  "Delete the static tokens that the file's list of tokens lacks");
  apply->add_flag("--dry-run", words_.dry_run, "Show the changes, and do not make them");

  CLI::App* token = AddVerb(&app_, "token", kTokenHelp, nullptr);
  AddVerb(token, "new", kTokenNewHelp,
          [](const Words&, const CLI::App&) -> MadeCommand { return TokenNew{}; });
  CLI::App* create = AddVerb(token, "create", kTokenCreateHelp,
                             [](const Words& words, const CLI::App&) -> MadeCommand {
                               return TokenCreate{TokenNameOf(words), ParseLifetime(words.until)};
                             });
  CLI::App* remove = AddVerb(token, "delete", kTokenDeleteHelp,
                             [](const Words& words, const CLI::App&) -> MadeCommand {
                               AccessChange command;
                               command.change.add_delete_tokens(TokenNameOf(words));
                               return command;
                             });
  for (CLI::App* verb : {create, remove}) {
    verb->add_option("NAME", words_.name, "The token's name")->required()->check(IsWord());
  }
  create->add_option("--expires", words_.until, "The token's lifetime: 12h, 30d; default: no end")
      ->check(Checks(ParseLifetime, "a time of 1s to 36500d, such as 30d"));
}

void Definitions::DefineQuotas() {
  CLI::App* quota = AddVerb(&app_, "quota", kQuotaHelp, nullptr);
  CLI::App* set = AddVerb(quota, "set", kQuotaSetHelp, MakeQuotaSet);
  for (CLI::App* verb : {set, AddVerb(quota, "delete", kQuotaDeleteHelp, MakeQuotaDelete)}) {
    CLI::Option* who = verb->add_option("PRINCIPAL", words_.name, "Who: cn:shop")->check(IsWord());
    verb->add_option("--topic", words_.target, "A topic or a pattern, instead of a principal")
        ->check(IsWord())
        ->excludes(who);
  }
  const CLI::Validator is_rate = Checks(ParseRate, "a size above 0, such as 10MiB");
  set->add_option("--write-bytes-per-second", words_.write_rate, "The bytes of requests")
      ->check(is_rate)
      ->excludes("--topic");
  set->add_option("--read-bytes-per-second", words_.read_rate, "The bytes of answers")
      ->check(is_rate)
      ->excludes("--topic");
  set->add_option("--calls-max", words_.calls, "The open calls and streams")
      ->check(InRange(uint32_t{1}, kQuotaCountMax))
      ->excludes("--topic");
  set->add_option("--partitions-max", words_.partitions, "The partitions of all these topics")
      ->check(InRange(uint32_t{1}, kQuotaCountMax))
      ->needs("--topic");
}

void Definitions::DefineContexts() {
  using Action = ContextVerb::Action;
  CLI::App* context = AddVerb(&app_, "context", kContextHelp, nullptr);
  for (CLI::App* verb :
       {AddVerb(context, "set", kContextSetHelp, MakeContextVerb<Action::kSet>),
        AddVerb(context, "use", kContextUseHelp, MakeContextVerb<Action::kUse>),
        AddVerb(context, "delete", kContextDeleteHelp, MakeContextVerb<Action::kDelete>)}) {
    verb->add_option("CONTEXT", words_.name, "The context's name")->required()->check(IsWord());
  }
  AddVerb(context, "list", kContextListHelp, MakeContextVerb<Action::kList>);
}

}  // namespace quorum::client::quorumctl
