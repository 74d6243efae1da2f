#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "client/quorumctl/cli/suggestion.h"
#include "client/quorumctl/cli/verb.h"

namespace quorum::client::quorumctl {
namespace {

struct TopicTrim : Command {
  PartitionName partition;
  Offset before;
  std::optional<uint64_t> topic_id;

  void Declare(Options& options) override {
    options.Partition(&partition);
    options.Number("--before", &before, 0, kOffsetMax, "Delete the records below this offset")
        .Required();
    options.TopicId("--id", &topic_id);
  }
  Need Needs() const override { return {v1::ACCESS_ROLE_MANAGE, partition.topic}; }

  ExitCode Run(Session& session) override {
    const std::string name = partition.ToString();
    const Result<Offset> result = session.admin.Trim(partition, before, topic_id, session.Call());
    if (!result.ok()) {
      return session.Fail(CallKind::kChange, "trim " + name, result.error(),
                          Suggest("offsets", {name}));
    }
    const std::string earliest = absl::StrCat(result.value().value());
    return session.Done(
        {{"topic", partition.topic}, {"partition", partition.index}, {"earliestOffset", earliest}},
        absl::StrCat(name, " begins at offset ", earliest));
  }
};

const Verb<TopicTrim> kTopicTrim("topic trim", R"(Delete the oldest records of a partition.

Examples:
  quorumctl topic trim events:0 --before=1000

The topic needs cleanup.policy=delete.

Trim the records that a release before 0.8.0 wrote without a cleanup policy, to free their space
sooner. They form one segment, which retention deletes only as a whole.)");

}  // namespace
}  // namespace quorum::client::quorumctl
