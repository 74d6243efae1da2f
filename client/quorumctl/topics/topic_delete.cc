#include "absl/strings/str_cat.h"
#include "client/quorumctl/cli/verb.h"

namespace quorum::client::quorumctl {
namespace {

struct TopicDelete : Command {
  std::string name;
  std::optional<uint64_t> topic_id;

  void Declare(Options& options) override {
    options.Topic(&name, "The topic").Required();
    options.TopicId("--id", &topic_id, "Delete it only if it has this topic id");
  }
  Need Needs() const override { return {v1::ACCESS_ROLE_MANAGE, name}; }

  ExitCode Run(Session& session) override {
    const Result<uint64_t> result = session.admin.DeleteTopic(name, topic_id, session.Call());
    if (!result.ok()) {
      return session.Fail(CallKind::kChange, absl::StrCat("delete topic ", name), result.error(),
                          "quorumctl topic list");
    }
    const std::string id = absl::StrCat(result.value());
    return session.Done({{"topicId", id}}, absl::StrCat("deleted ", name, " (topic id ", id, ")"));
  }
};

const Verb<TopicDelete> kTopicDelete("topic delete", R"(Delete a topic and all its records.

Examples:
  quorumctl topic delete orders
  quorumctl topic delete orders --id=17

A deletion also destroys the history, so undo cannot repair it. A topic with
deletion.protection=true is refused with exit code 5, until topic alter sets that to false.)");

}  // namespace
}  // namespace quorum::client::quorumctl
