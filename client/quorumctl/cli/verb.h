// The interface of a verb (subcommand) of quorumctl. A verb lives in one source file, which holds
// its help, its options, the role that it needs, and its action:
//
//   struct TopicDelete : Command {
//     std::string name;
//     void Declare(Options& options) override { options.Topic(&name, "The topic").Required(); }
//     Need Needs() const override { return {v1::ACCESS_ROLE_MANAGE, name}; }
//     ExitCode Run(Session& session) override;
//   };
//   const Verb<TopicDelete> kTopicDelete("topic delete", "Delete a topic.\n\nExamples: ...");
//
// The last line registers the verb before main() runs. No other file refers to it, so each target
// with verbs needs `alwayslink`.
//
// Thread: the main thread.

#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/time.h"
#include "client/quorumctl/cli/exit_code.h"
#include "client/quorumctl/cli/options.h"
#include "client/quorumctl/cli/roles.h"
#include "client/quorumctl/cli/session.h"

namespace quorum::client::quorumctl {

enum class Format { kTable, kJson, kJsonText, kRaw, kPrometheus };

// The options that every verb takes.
struct Globals {
  Format format = Format::kTable;
  // Empty unless the user gave --timeout.
  std::optional<Duration> timeout;
  // Every option on the line, global or not, by its long name: {"--tls-dir", "pki"}, {"--tls", ""}.
  std::map<std::string, std::string> given;
};

// One invocation of a verb. The functions are called in the order in which they are declared.
class Command {
 public:
  virtual ~Command() = default;

  // Binds the options to fields of this object.
  virtual void Declare(Options&) {}

  // Checks the rules that span several options, and derives fields. Returns the usage error, or "".
  virtual std::string Check(const Globals&) { return ""; }

  // True if the verb supports -o raw.
  virtual bool HasRawOutput() const { return false; }
  // True if the verb supports -o prometheus.
  virtual bool HasPrometheusOutput() const { return false; }

  // False if the verb reads neither contexts nor credentials. A broken context or an expired
  // certificate must not block the verbs that fix them.
  virtual bool NeedsCluster() const { return true; }

  // True if the verb should run although its credentials cannot be loaded.
  virtual bool RunsWithoutCredentials(const std::vector<std::string>& /*bootstrap*/) const {
    return false;
  }

  // The ACL entry that the whole verb needs, for the hint after an ACL denial. Override it if the
  // first call may need less than the later ones, or does not name the topic.
  virtual Need Needs() const { return {}; }

  virtual ExitCode Run(Session& session) = 0;
};

// A node in the tree of verbs. The root is the program.
struct VerbNode {
  // "create" and "topic create"; empty for the root.
  std::string name;
  std::string path;
  // A one-line summary, a blank line, the examples, a blank line, and the details. The options are
  // printed before the details. Details of more than four lines stand under headings.
  std::string help;
  // Null for a group of verbs.
  std::function<std::unique_ptr<Command>()> make;
  std::map<std::string, VerbNode*> children;
  // The names that lists show first. The other children follow alphabetically.
  std::vector<std::string> order;

  std::vector<const VerbNode*> Listed() const;
  std::string Summary() const { return help.substr(0, help.find('\n')); }
};

// The node with this path. It is created if it does not exist, because files register in any order.
VerbNode& VerbAt(const std::string& path);

// The verb that the user most likely meant by `word` after `group`. Null if none is similar.
const VerbNode* NearestVerb(const VerbNode& group, const std::string& word);

// Registers a verb. `arguments` go to the constructor of C, so that several verbs can share it.
template <typename C>
struct Verb {
  template <typename... Arguments>
  Verb(const char* path, const char* help, Arguments... arguments) {
    VerbAt(path).help = help;
    VerbAt(path).make = [arguments...] { return std::make_unique<C>(arguments...); };
  }
};

// Registers the help of a group of verbs, such as "topic". A new verb need not be in `order`.
struct VerbGroup {
  VerbGroup(const char* path, const char* help, const char* order = "");
};

}  // namespace quorum::client::quorumctl
