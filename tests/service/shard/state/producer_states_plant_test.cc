// With the planted bug ProducersOutliveTruncation, a truncation does not undo the producer states.
// This test shows that the check in producer_states_test.cc would notice it.

#include <gtest/gtest.h>

#include "base/plant_testing.h"
#include "service/shard/state/producer_states.h"

namespace quorum::shard {
namespace {

using Kind = ProducerVerdict::Kind;

BatchHeader FirstBatch() {
  BatchHeader batch;
  batch.next_offset = Offset(1);
  batch.producer = ProducerStamp{1, 0, 0};
  return batch;
}

Kind VerdictAfterTruncation() {
  ProducerStates states({});
  states.Note(FirstBatch());
  states.TruncateTo(Offset(0));
  return states.Judge(*FirstBatch().producer, 1).kind;
}

TEST(ProducerStatesPlantTest, ARetryAfterATruncationPassesForADuplicate) {
  EXPECT_EQ(VerdictAfterTruncation(), Kind::kNew);
  plants::SetPlant(Plant::kProducersOutliveTruncation);
  EXPECT_EQ(VerdictAfterTruncation(), Kind::kDuplicate);
  plants::SetPlant(Plant::kNone);
}

}  // namespace
}  // namespace quorum::shard
