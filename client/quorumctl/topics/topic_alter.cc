#include <string>

#include "absl/strings/str_cat.h"
#include "client/quorumctl/cli/entries.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/topics/topic_settings.h"

namespace quorum::client::quorumctl {
namespace {

struct TopicAlter : Command {
  std::string name;
  TopicConfig config;

  void Declare(Options& options) override {
    options.Topic(&name, "The topic").Required();
    DeclareSettings(options, &config).Required();
  }
  Need Needs() const override { return {v1::ACCESS_ROLE_MANAGE, name}; }

  ExitCode Run(Session& session) override {
    const Result<Topic> result = session.admin.AlterTopic(name, config, {}, session.Call());
    if (!result.ok()) return FailSettings("alter", name, result.error(), config, session);
    const Topic& topic = result.value();
    session.Tell(ToJson(topic), absl::StrCat("altered ", topic.name(), " (topic id ",
                                             topic.topic_id(), ")", SettingsOf(topic)));
    return ExitCode::kDone;
  }
};

const Verb<TopicAlter> kTopicAlter("topic alter", R"(Change the settings of a topic.

Examples:
  quorumctl topic alter events --config=retention.bytes=1GiB
  quorumctl topic alter events --config=retention.ms=

An empty value restores the default. cleanup.policy cannot change to or from compact. quorumctl
topic create --help lists the settings.)");

}  // namespace
}  // namespace quorum::client::quorumctl
