// Named producers and ProducerOptions::stop_at_failure: the log has the first appends, without a
// gap.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "client/get.h"
#include "client/producer.h"
#include "tests/client/producer_fixture.h"

namespace quorum::client {
namespace {

ProducerOptions Stopping() {
  ProducerOptions options;
  options.stop_at_failure = true;
  // About three appends share a batch, so that several batches are on their way.
  options.batch_bytes_max = 64;
  return options;
}

class ProducerStopTest : public ProducerTest, public ::testing::WithParamInterface<uint64_t> {};

TEST_P(ProducerStopTest, Refusal_KeepsAllLaterAppendsOutAndNoEarlierOne) {
  const uint64_t seed = GetParam();
  const size_t wrong = seed * 3;
  log_.FailAtRandom(seed, seed % 2 * 150'000);
  log_.RefuseValues("wrong");
  ProducerOptions options = Stopping();
  if (seed % 4 >= 2) {
    options.name = "me";
    options.stop_at_failure = false;
  }
  Producer producer(*client_, options);
  Outcomes outcomes;
  std::vector<std::string> before;
  for (size_t i = 0; i < 60; ++i) {
    if (i < wrong) before.push_back(std::to_string(i));
    producer.Append(SpecOf(i == wrong ? "wrong" : std::to_string(i)), outcomes.Next());
  }
  ASSERT_TRUE(producer.Flush(std::chrono::seconds(60)));
  log_.LetAllArrive();
  const std::string letters = outcomes.Letters();
  const size_t failed = letters.find_first_not_of('C');
  if (letters.find('U') != std::string::npos || seed % 4 == 3) {
    // A lost attempt hides the refusal of its batch, which may begin with earlier appends. It may
    // also end a named producer before that batch is judged.
    ASSERT_EQ(seed % 2, 1u) << letters;
    ASSERT_LE(failed, wrong) << letters;
    before.resize(failed);
  } else {
    EXPECT_EQ(failed, wrong) << letters;
    EXPECT_EQ(ErrorOf(outcomes.At(wrong)).reason, v1::ERROR_REASON_INVALID_REQUEST);
  }
  EXPECT_EQ(letters.find('C', failed), std::string::npos) << letters;
  EXPECT_EQ(log_.values(), before);
}

INSTANTIATE_TEST_SUITE_P(Seeds, ProducerStopTest, ::testing::Range<uint64_t>(0, 12));

TEST_F(ProducerTest, StopAtFailure_CountsARefusalOfTheProducerItself) {
  Producer producer(*client_, Stopping());
  Outcomes outcomes;
  producer.Append(SpecOf("a"), outcomes.Next());
  producer.Append({kOrders, {}}, outcomes.Next());
  producer.Append(SpecOf("b"), outcomes.Next());
  ASSERT_TRUE(producer.Flush(std::chrono::seconds(60)));
  EXPECT_EQ(outcomes.Letters(), "CRR");
  EXPECT_THAT(log_.values(), ::testing::ElementsAre("a"));
}

TEST_F(ProducerTest, StopAtFailure_DoesNotGoOnAfterAnUnknownOutcome) {
  Producer producer(*client_, Stopping());
  ASSERT_TRUE(producer.Init(kOrders).ok());
  // An answer without an offset proves nothing.
  node_.append.Then([](auto...) { return grpc::Status::OK; });
  EXPECT_EQ(LetterOf(producer.AppendAndWait(SpecOf("a"))), 'U');
  EXPECT_EQ(LetterOf(producer.AppendAndWait(SpecOf("b"))), 'R');
  EXPECT_EQ(LetterOf(producer.AppendAndWait({{"orders", 1}, {RecordOf("other")}})), 'C');
  EXPECT_THAT(log_.values(), ::testing::ElementsAre("other"));
}

TEST_F(ProducerTest, NamedProducer_StopsOnlyThePartitionOfAFailedSend) {
  Producer producer(*client_, {"me"});
  Outcomes outcomes;
  producer.Append(SpecOf("a"), outcomes.Next());
  producer.Append({kOrders, {}}, outcomes.Next());
  EXPECT_EQ(LetterOf(producer.AppendAndWait(SpecOf("position"))), 'R');
  ASSERT_TRUE(producer.Flush(std::chrono::seconds(60)));
  EXPECT_EQ(outcomes.Letters(), "CR");
  EXPECT_EQ(LetterOf(producer.AppendAndWait({{"orders", 1}, {RecordOf("other")}})), 'C');
  EXPECT_THAT(log_.values(), ::testing::ElementsAre("a", "other"));
}

TEST_F(ProducerTest, NamedProducer_GoesOnAfterABlockingRefusalOrAConflict) {
  log_.RefuseValues("wrong");
  ProducerOptions options{"me"};
  // Otherwise the last append could overtake the conditional one, and get its scripted refusal.
  options.outstanding_max = 1;
  Producer producer(*client_, options);
  EXPECT_EQ(LetterOf(producer.AppendAndWait(SpecOf("wrong"))), 'R');
  EXPECT_EQ(LetterOf(producer.AppendAndWait({kOrders, {}})), 'R');
  node_.append.Then(FailWith(AsRefused({google::rpc::ABORTED, "OFFSET_MISMATCH"})));
  Outcomes outcomes;
  producer.Append(CompareAndSet({kOrders, "k", {}, {}, Offset(0), {}}, "v"), outcomes.Next());
  EXPECT_EQ(LetterOf(producer.AppendAndWait(SpecOf("a"))), 'C');
  EXPECT_TRUE(IsConflict(outcomes.At(0)));
}

}  // namespace
}  // namespace quorum::client
