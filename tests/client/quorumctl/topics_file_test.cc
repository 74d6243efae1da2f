#include "client/quorumctl/topics/topics_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tests/base/text/string_source.h"

namespace quorum::client::quorumctl {
namespace {

absl::StatusOr<std::vector<TopicSpec>> TopicsIn(const std::string& file) {
  text::StringSource source(file);
  return ReadTopicsFile(source);
}

std::string FileOfTopic(const std::string& members) {
  return R"({"topics":[{"name":"a",)" + members + "}]}";
}

TEST(TopicsFileTest, TakesWindowsTextUnitsAndNumbers) {
  const auto topics =
      TopicsIn("\xEF\xBB\xBF" + FileOfTopic("\r\n"
                                            R"("partitions":3,"replicas":null,"config":{)"
                                            R"("retention.ms":6.048e+08,)"
                                            R"("retention.bytes":-1,"segment.bytes":"1MiB"})"));
  ASSERT_TRUE(topics.ok()) << topics.status();
  EXPECT_EQ(topics->at(0).partitions, 3u);
  EXPECT_EQ(topics->at(0).replicas, std::nullopt);
  EXPECT_EQ(topics->at(0).config, (TopicConfig{{"retention.ms", "604800000"},
                                               {"retention.bytes", "-1"},
                                               {"segment.bytes", "1048576"}}));
  EXPECT_TRUE(TopicsIn(R"({"topics":null})").value().empty());
}

TEST(TopicsFileTest, ABoolean_IsTakenOnlyByASwitch) {
  const auto topics = TopicsIn(
      R"({"topics":[{"name":"a","config":{"key.partitioner":"murmur2","key.leases":true}}]})");
  ASSERT_TRUE(topics.ok()) << topics.status();
  EXPECT_EQ(topics->front().config.at("key.leases"), "true");
  EXPECT_FALSE(TopicsIn(R"({"topics":[{"name":"a","config":{"lead.standbys":true}}]})").ok());
}

TEST(TopicsFileTest, AFault_IsNamedWithItsPlace) {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {" \n", "it is empty"},
      {"{\n\"topics\": [\n  {,}\n]}", "line 3, column 4"},
      {"{\"topics\": [", "line 1, column 13"},
      {std::string("{\"topics\":[]}\0x", 15), "zero byte"},
      {std::string("\xFF\xFE{\0}\0", 6), "UTF-16"},
      {std::string(100'000, '['), "nests deeper"},
      {std::string(kTopicsFileBytesMax + 1, '\n'), "larger than 4 MiB"},
      {"[]", "only member"},
      {R"({"topics":[7]})", "topic 1: it must be an object"},
      {R"({"topics":[{"name":"a"},{"name":"a"}]})", "topic 2 (a): an earlier topic"},
      {R"({"topics":[{"name":"__a"}]})", "belong to the system"},
      {FileOfTopic(R"("name":"b")"), "\"name\" twice"},
      {FileOfTopic(R"("partition":1)"), "\"partition\" is not known"},
      {FileOfTopic(R"("partitions":1.5)"), "[1, 10000], not 1.5"},
      {FileOfTopic(R"("replicas":"3x")"), "[1, 1000], not \"3x\""},
      {FileOfTopic(R"("config":{"retention":"1"})"), "no setting 'retention'"},
      {FileOfTopic(R"("config":{"retention.ms":"soon"})"), "such as 90s"},
      {FileOfTopic(R"("config":{"retention.ms":[]})"), "a string, number or boolean"}};
  for (const auto& [file, fault] : cases) {
    EXPECT_THAT(std::string(TopicsIn(file).status().message()), testing::HasSubstr(fault));
  }
}

TEST(TopicsFileTest, TheGraceOfLead_IsJudgedByTheTimeoutOfThePresentTopic) {
  const TopicSpec spec = TopicsIn(FileOfTopic(R"("config":{"lead.grace.ms":"20s"})")).value().at(0);
  EXPECT_FALSE(PlanTopicStep(spec, std::nullopt).ok());
  Topic topic;
  (*topic.mutable_config())["lead.timeout.ms"] = "30000";
  EXPECT_EQ(PlanTopicStep(spec, topic).value(), TopicStep::kAlter);
  (*topic.mutable_config())["lead.grace.ms"] = "20000";
  EXPECT_EQ(PlanTopicStep(spec, topic).value(), TopicStep::kKeep);
}

TEST(TopicsFileTest, ALowerTimeout_TakesAnEqualGraceAlong) {
  const TopicSpec spec{"a", {}, {}, {{"lead.timeout.ms", "4000"}}};
  EXPECT_EQ(PlanTopicStep(spec, std::nullopt).value(), TopicStep::kCreate);
  Topic topic;
  (*topic.mutable_config())["lead.grace.ms"] = "10000";
  EXPECT_EQ(PlanTopicStep(spec, topic).value(), TopicStep::kAlter);
  (*topic.mutable_config())["lead.grace.ms"] = "9000";
  EXPECT_FALSE(PlanTopicStep(spec, topic).ok());
}

TEST(TopicsFileTest, TheStep_DependsOnThePresentTopic) {
  Topic topic;
  topic.set_partition_count(1);
  topic.set_replica_count(3);
  topic.add_partitions()->add_replicas();
  (*topic.mutable_config())["cleanup.policy"] = "delete";
  (*topic.mutable_config())["retention.ms"] = "5";
  const auto step = [&topic](const TopicSpec& spec) { return PlanTopicStep(spec, topic); };
  const auto fault = [](const auto& result) { return std::string(result.status().message()); };
  EXPECT_EQ(PlanTopicStep({"a"}, std::nullopt).value(), TopicStep::kCreate);
  EXPECT_EQ(step({"a", 1, 3, {{"retention.ms", "5"}, {"segment.bytes", ""}}}).value(),
            TopicStep::kKeep);
  EXPECT_EQ(step({"a", 1, 1}).value(), TopicStep::kKeep) << "its assignment has one replica";
  EXPECT_EQ(step({"a", {}, {}, {{"retention.ms", "6"}}}).value(), TopicStep::kAlter);
  using testing::HasSubstr;
  EXPECT_THAT(fault(step({"a", 2})), HasSubstr("1 partitions and not 2"));
  EXPECT_THAT(fault(step({"a", 1, 2})), HasSubstr("quorum alter"));
  EXPECT_THAT(fault(step({"a", 1, 4})), HasSubstr("topic alter --replicas"));
  EXPECT_THAT(fault(step({"a", 2})), HasSubstr("topic alter --partitions"));
  EXPECT_THAT(fault(step({"a", 1, 3, {{"cleanup.policy", "compact"}}})),
              HasSubstr("cannot change"));
  EXPECT_THAT(fault(PlanTopicStep({"a", 1, 3, {{"retention.ms", "6"}}}, std::nullopt)),
              HasSubstr("needs cleanup.policy=delete"));
}

}  // namespace
}  // namespace quorum::client::quorumctl
