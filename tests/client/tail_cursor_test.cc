#include "client/cpp/read/tail_cursor.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"

namespace quorum::client {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

TailSpec SpecFrom(TailStart start) {
  TailSpec spec;
  spec.partition = {"orders", 2};
  spec.start = start;
  return spec;
}

v1::TailResponse Records(int64_t first, int64_t last, std::optional<int64_t> high_watermark = {}) {
  v1::TailResponse message;
  v1::RecordBatch* batch = message.mutable_records()->add_batches();
  batch->set_base_offset(first);
  batch->set_leader_epoch(4);
  batch->set_base_timestamp_ms(1000);
  for (int64_t offset = first; offset <= last; ++offset) {
    batch->add_records()->set_offset_delta(static_cast<uint32_t>(offset - first));
  }
  message.mutable_records()->set_next_offset(last + 1);
  if (high_watermark.has_value()) message.mutable_records()->set_high_watermark(*high_watermark);
  return message;
}

v1::TailResponse Progress(std::optional<int64_t> high_watermark, std::optional<int64_t> next) {
  v1::TailResponse message;
  auto* progress = message.mutable_progress();
  if (high_watermark.has_value()) progress->set_high_watermark(*high_watermark);
  if (next.has_value()) progress->set_next_offset(*next);
  return message;
}

v1::TailResponse SnapshotEnd() {
  v1::TailResponse message;
  message.mutable_snapshot_end();
  return message;
}

// The offsets of the records in the event; empty for other events.
std::vector<int64_t> OffsetsIn(const std::optional<TailEvent>& event) {
  std::vector<int64_t> offsets;
  if (!event.has_value()) return offsets;
  const TailRecords* records = std::get_if<TailRecords>(&*event);
  if (records == nullptr) return offsets;
  for (const TailRecord& record : records->records) offsets.push_back(record.offset.value());
  return offsets;
}

v1::TailResponse Election(int64_t next, int64_t epoch) {
  v1::TailResponse message = Progress(next, next);
  message.set_last_epoch(epoch);
  return message;
}

TEST(TailCursorTest, StepBack_ReturnsToTheLastDeliveredRecordOnce) {
  TailCursor cursor(SpecFrom(Offset(7)));
  (void)cursor.Accept(Records(7, 8));
  EXPECT_FALSE(cursor.StepBack());
  (void)cursor.Accept(Election(10, 5));
  (void)cursor.Accept(Election(11, 6));
  ASSERT_TRUE(cursor.StepBack());
  EXPECT_EQ(cursor.NextRequest().offset(), 9);
  EXPECT_EQ(cursor.NextRequest().last_epoch(), 4);
  EXPECT_FALSE(cursor.StepBack());
  EXPECT_THAT(OffsetsIn(cursor.Accept(Records(10, 11))), ElementsAre(10, 11));
}

TEST(TailCursorTest, StepBack_TakesTheEndOfTheRecoveredLog) {
  TailSpec spec = SpecFrom(Offset(7));
  spec.until_high_watermark = true;
  TailCursor cursor(spec);
  (void)cursor.Accept(Progress(90, 8));
  ASSERT_TRUE(cursor.StepBack());
  (void)cursor.NextRequest();
  (void)cursor.Accept(Records(9, 10, 11));
  EXPECT_TRUE(cursor.done());
}

TEST(TailCursorTest, StepBack_NeverGoesBelowTheFirstPosition) {
  TailCursor cursor(SpecFrom(TailFromLatest{}));
  EXPECT_FALSE(cursor.StepBack());
  (void)cursor.Accept(Election(10, 5));
  EXPECT_FALSE(cursor.StepBack());
  (void)cursor.Accept(Election(11, 6));
  ASSERT_TRUE(cursor.StepBack());
  EXPECT_EQ(cursor.NextRequest().offset(), 10);
  EXPECT_EQ(cursor.NextRequest().last_epoch(), 5);
}

TEST(TailCursorTest, StepBack_TakesASnapshotForDeliveredUpToItsEnd) {
  TailCursor cursor(SpecFrom(Offset(0)));
  v1::TailResponse reset;
  reset.mutable_reset()->mutable_snapshot()->set_end_offset(50);
  reset.set_last_epoch(5);
  (void)cursor.Accept(reset);
  (void)cursor.Accept(Records(7, 8));
  EXPECT_FALSE(cursor.StepBack());
  (void)cursor.Accept(SnapshotEnd());
  EXPECT_FALSE(cursor.StepBack());
  (void)cursor.Accept(Election(51, 6));
  ASSERT_TRUE(cursor.StepBack());
  EXPECT_EQ(cursor.NextRequest().offset(), 50);
  EXPECT_EQ(cursor.NextRequest().last_epoch(), 5);
}

TEST(TailCursorTest, NextRequest_NamesTheEpochOfItsOffset) {
  TailSpec spec = SpecFrom(Offset(7));
  spec.last_epoch = Epoch(3);
  TailCursor cursor(spec);
  EXPECT_EQ(cursor.NextRequest().last_epoch(), 3);
  (void)cursor.Accept(Records(7, 8));
  EXPECT_EQ(cursor.NextRequest().last_epoch(), 4);
  v1::TailResponse progress = Progress(10, 10);
  progress.set_last_epoch(5);
  (void)cursor.Accept(progress);
  EXPECT_EQ(cursor.NextRequest().last_epoch(), 5);
  (void)cursor.Accept(Progress(10, 10));
  EXPECT_EQ(cursor.NextRequest().last_epoch(), 5) << "the position has not moved";
  (void)cursor.Accept(Progress(11, 11));
  EXPECT_FALSE(cursor.NextRequest().has_last_epoch()) << "it has moved without an epoch";
}

TEST(TailCursorTest, EpochOfASnapshot_GoesWithItsTokenAndThenWithItsEnd) {
  TailCursor cursor(SpecFrom(TailFromEarliest{}));
  v1::TailResponse reset;
  reset.mutable_reset()->mutable_snapshot()->set_end_offset(50);
  reset.set_resume_token("a");
  reset.set_last_epoch(9);
  (void)cursor.Accept(reset);
  (void)cursor.Accept(Records(7, 8));
  EXPECT_FALSE(cursor.last_epoch().has_value()) << "the offset to store is 0";
  EXPECT_EQ(cursor.NextRequest().last_epoch(), 9);
  (void)cursor.Accept(SnapshotEnd());
  EXPECT_EQ(cursor.NextRequest().offset(), 50);
  EXPECT_EQ(cursor.NextRequest().last_epoch(), 9);
}

TEST(TailCursorTest, FirstRequest_FollowsTheSpec) {
  TailSpec spec = SpecFrom(Offset(7));
  spec.max_records = 3;
  spec.progress_interval = std::chrono::milliseconds(1500);
  const v1::TailRequest request = TailCursor(spec).NextRequest();
  EXPECT_EQ(request.topic(), "orders");
  EXPECT_TRUE(request.has_partition());
  EXPECT_EQ(request.partition(), 2u);
  EXPECT_EQ(request.offset(), 7);
  EXPECT_EQ(request.max_records(), 3);
  EXPECT_EQ(request.progress_interval().seconds(), 1);
  EXPECT_EQ(request.progress_interval().nanos(), 500'000'000);
  EXPECT_TRUE(TailCursor(SpecFrom(TailFromEarliest())).NextRequest().earliest());
  EXPECT_TRUE(TailCursor(SpecFrom(TailFromLatest())).NextRequest().latest());
}

TEST(TailCursorTest, BrokenStream_ResumesAtTheNextOffsetAndDropsRepeats) {
  TailCursor cursor(SpecFrom(TailFromEarliest()));
  EXPECT_THAT(OffsetsIn(cursor.Accept(Records(0, 4))), ElementsAre(0, 1, 2, 3, 4));
  EXPECT_EQ(cursor.NextRequest().offset(), 5);
  EXPECT_THAT(OffsetsIn(cursor.Accept(Records(3, 4))), IsEmpty());
  EXPECT_THAT(OffsetsIn(cursor.Accept(Records(4, 6))), ElementsAre(5, 6));
  EXPECT_EQ(cursor.next_offset(), Offset(7));
}

TEST(TailCursorTest, Latest_IsFixedByTheFirstProgress) {
  TailCursor cursor(SpecFrom(TailFromLatest()));
  cursor.NextRequest();
  EXPECT_TRUE(cursor.NextRequest().latest()) << "the position is unknown before the first message";
  cursor.Accept(Progress(9, 9));
  EXPECT_EQ(cursor.NextRequest().offset(), 9);
}

TEST(TailCursorTest, NextOffset_PassesControlRecords) {
  TailCursor cursor(SpecFrom(Offset(0)));
  v1::TailResponse message = Records(0, 1);
  message.mutable_records()->set_next_offset(4);
  const auto event = cursor.Accept(message);
  ASSERT_TRUE(event.has_value());
  EXPECT_EQ(std::get<TailRecords>(*event).next_offset, Offset(4));
  EXPECT_EQ(cursor.NextRequest().offset(), 4);
}

TEST(TailCursorTest, RecordFields_AreFilledFromTheBatch) {
  TailCursor cursor(SpecFrom(Offset(0)));
  v1::TailResponse message = Records(0, 1);
  auto* batch = message.mutable_records()->mutable_batches(0);
  batch->mutable_records(0)->set_value("v");
  batch->mutable_records(1)->set_timestamp_ms(77);
  const auto event = cursor.Accept(message);
  ASSERT_TRUE(event.has_value());
  const auto& records = std::get<TailRecords>(*event).records;
  ASSERT_EQ(records.size(), 2u);
  EXPECT_EQ(records[0].leader_epoch, Epoch(4));
  EXPECT_EQ(records[0].timestamp_ms, 1000);
  EXPECT_EQ(records[0].record.value(), "v");
  EXPECT_EQ(records[1].timestamp_ms, 77);
}

TEST(TailCursorTest, MaxRecords_CountsAllStreamsTogether) {
  TailSpec spec = SpecFrom(Offset(0));
  spec.max_records = 5;
  TailCursor cursor(spec);
  cursor.Accept(Records(0, 2));
  EXPECT_FALSE(cursor.done());
  EXPECT_EQ(cursor.NextRequest().max_records(), 2);
  EXPECT_THAT(OffsetsIn(cursor.Accept(Records(3, 9))), ElementsAre(3, 4));
  EXPECT_TRUE(cursor.done());
  EXPECT_EQ(cursor.next_offset(), Offset(5));
  EXPECT_FALSE(cursor.Accept(Records(5, 9)).has_value());
}

TEST(TailCursorTest, UntilHighWatermark_MeansThatOfTheFirstStream) {
  TailSpec spec = SpecFrom(Offset(0));
  spec.until_high_watermark = true;
  TailCursor cursor(spec);
  EXPECT_TRUE(cursor.NextRequest().until_high_watermark());
  cursor.Accept(Progress(5, 0));
  cursor.Accept(Records(0, 1, 5));
  // The stream breaks, and the next node has a higher watermark.
  cursor.NextRequest();
  EXPECT_THAT(OffsetsIn(cursor.Accept(Records(2, 9, 10))), ElementsAre(2, 3, 4));
  EXPECT_TRUE(cursor.done());
}

TEST(TailCursorTest, UntilHighWatermark_NodeThatLagsDoesNotEndIt) {
  TailSpec spec = SpecFrom(Offset(0));
  spec.until_high_watermark = true;
  TailCursor cursor(spec);
  cursor.NextRequest();
  cursor.Accept(Records(0, 1, 5));
  cursor.NextRequest();
  cursor.Accept(Progress(3, 2));
  cursor.Accept(Records(2, 2, 3));
  cursor.StreamEnded();
  EXPECT_FALSE(cursor.done());
  cursor.NextRequest();
  cursor.Accept(Records(3, 3, 5));
  // Offset 4 is a control record, which the server does not send.
  cursor.StreamEnded();
  EXPECT_TRUE(cursor.done());
}

TEST(TailCursorTest, UntilHighWatermark_EmptyLogEndsAtOnce) {
  TailSpec spec = SpecFrom(TailFromEarliest());
  spec.until_high_watermark = true;
  TailCursor cursor(spec);
  cursor.NextRequest();
  cursor.Accept(Progress(0, 0));
  EXPECT_TRUE(cursor.done());
}

TEST(TailCursorTest, CleanEndOfAStream_DoesNotEndAnEndlessTail) {
  TailCursor cursor(SpecFrom(Offset(0)));
  cursor.NextRequest();
  cursor.StreamEnded();
  EXPECT_FALSE(cursor.done());
}

TEST(TailCursorTest, ResetToAnOffset_GoesOnThere) {
  TailCursor cursor(SpecFrom(Offset(3)));
  v1::TailResponse message;
  message.mutable_reset()->set_start_offset(10);
  const auto event = cursor.Accept(message);
  ASSERT_TRUE(event.has_value());
  EXPECT_FALSE(std::get<TailReset>(*event).snapshot);
  EXPECT_EQ(std::get<TailReset>(*event).offset, Offset(10));
  EXPECT_THAT(OffsetsIn(cursor.Accept(Records(9, 11))), ElementsAre(10, 11));
}

TEST(TailCursorTest, ResetToASnapshot_DeliversItsRecordsAtTheirOffsets) {
  TailCursor cursor(SpecFrom(Offset(30)));
  v1::TailResponse message;
  message.mutable_reset()->mutable_snapshot()->set_end_offset(100);
  const auto event = cursor.Accept(message);
  ASSERT_TRUE(event.has_value());
  EXPECT_TRUE(std::get<TailReset>(*event).snapshot);
  EXPECT_THAT(OffsetsIn(cursor.Accept(Records(12, 12))), ElementsAre(12));
  EXPECT_THAT(OffsetsIn(cursor.Accept(Records(80, 81))), ElementsAre(80, 81));
}

TEST(TailCursorTest, MalformedMessages_AreSkipped) {
  TailCursor cursor(SpecFrom(Offset(0)));
  EXPECT_FALSE(cursor.Accept(v1::TailResponse()).has_value());
  v1::TailResponse records = Records(0, 0);
  records.mutable_records()->mutable_batches(0)->set_base_offset(-5);
  records.mutable_records()->set_next_offset(INT64_MAX);
  EXPECT_FALSE(cursor.Accept(records).has_value());
  records.mutable_records()->mutable_batches(0)->clear_base_offset();
  EXPECT_FALSE(cursor.Accept(records).has_value());
  v1::TailResponse control = Records(0, 0);
  control.mutable_records()->mutable_batches(0)->set_control(true);
  control.mutable_records()->clear_next_offset();
  EXPECT_FALSE(cursor.Accept(control).has_value());
  v1::TailResponse reset;
  reset.mutable_reset()->set_start_offset(-1);
  EXPECT_FALSE(cursor.Accept(reset).has_value());
  EXPECT_EQ(cursor.next_offset(), Offset(0));
}

TEST(TailCursorTest, Replayed_OnceAfterTheLastRecordBelowTheEnd) {
  TailCursor cursor(SpecFrom(Offset(0)));
  cursor.NextRequest();
  cursor.Accept(Records(0, 2));
  EXPECT_FALSE(cursor.TakeReplayed().has_value()) << "the end is not known";
  cursor.NoteReplayEnd(Offset(5));
  EXPECT_FALSE(cursor.TakeReplayed().has_value());
  // A later answer does not change the end.
  cursor.NoteReplayEnd(Offset(50));
  cursor.Accept(Records(3, 5));
  const auto replayed = cursor.TakeReplayed();
  ASSERT_TRUE(replayed.has_value());
  EXPECT_EQ(replayed->end, Offset(5));
  EXPECT_EQ(replayed->next_offset, Offset(6));
  EXPECT_FALSE(cursor.TakeReplayed().has_value());
}

TEST(TailCursorTest, Replayed_NotBeforeThePositionIsKnown) {
  TailCursor cursor(SpecFrom(TailFromLatest()));
  cursor.NextRequest();
  cursor.NoteReplayEnd(Offset(5));
  EXPECT_FALSE(cursor.TakeReplayed().has_value());
  cursor.Accept(Progress(5, 5));
  EXPECT_TRUE(cursor.TakeReplayed().has_value());
}

TEST(TailCursorTest, Replayed_NotWithinASnapshot) {
  TailCursor cursor(SpecFrom(Offset(3)));
  cursor.NextRequest();
  v1::TailResponse reset;
  reset.mutable_reset()->mutable_snapshot()->set_end_offset(10);
  cursor.Accept(reset);
  cursor.NoteReplayEnd(Offset(12));
  cursor.Accept(Records(9, 9));
  EXPECT_FALSE(cursor.TakeReplayed().has_value());
  cursor.Accept(SnapshotEnd());
  cursor.Accept(Records(10, 11));
  EXPECT_TRUE(cursor.TakeReplayed().has_value());
}

TEST(TailCursorTest, Snapshot_ContinuesByItsTokenAndIsWholeAboveTheEnd) {
  TailSpec spec = SpecFrom(Offset(3));
  spec.until_high_watermark = true;
  TailCursor cursor(spec);
  cursor.Accept(Progress(50, 3));
  v1::TailResponse message;
  message.mutable_reset()->mutable_snapshot()->set_end_offset(100);
  message.set_resume_token("first");
  cursor.Accept(message);
  EXPECT_EQ(cursor.NextRequest().resume_token(), "first");
  message = Records(80, 80);
  message.set_resume_token("second");
  EXPECT_THAT(OffsetsIn(cursor.Accept(message)), ElementsAre(80));
  cursor.StreamEnded();
  EXPECT_FALSE(cursor.done());
  EXPECT_EQ(cursor.next_offset(), Offset(0));
  EXPECT_EQ(cursor.NextRequest().resume_token(), "second");
  cursor.Accept(SnapshotEnd());
  EXPECT_TRUE(cursor.done());
  EXPECT_EQ(cursor.NextRequest().offset(), 100);
}

TEST(TailCursorTest, LaterStreams_NameTheTopicIdAndTheWatermarkOfTheFirst) {
  TailSpec spec = SpecFrom(TailFromTime{77});
  spec.linearizable = true;
  TailCursor cursor(spec);
  EXPECT_EQ(cursor.NextRequest().timestamp_ms(), 77);
  EXPECT_TRUE(cursor.NextRequest().linearizable());
  v1::TailResponse message = Progress(50, 3);
  message.mutable_progress()->set_topic_id(17);
  cursor.Accept(message);
  const v1::TailRequest request = cursor.NextRequest();
  EXPECT_EQ(request.topic_id(), 17u);
  EXPECT_EQ(request.offset(), 3);
  EXPECT_EQ(request.min_offset(), 50);
  EXPECT_FALSE(request.linearizable());
}

TEST(TailCursorTest, LaterStreamsToTheWatermark_NeedNoLeader) {
  TailSpec spec = SpecFrom(Offset(3));
  spec.until_high_watermark = true;
  TailCursor cursor(spec);
  EXPECT_FALSE(cursor.NextRequest().has_min_offset()) << "it would allow a stale watermark";
  cursor.Accept(Progress(50, 3));
  EXPECT_EQ(cursor.NextRequest().min_offset(), 50);
}

v1::TailResponse RestoredReset() {
  v1::TailResponse reset;
  reset.mutable_reset()->mutable_snapshot()->set_end_offset(50);
  reset.mutable_reset()->set_kind(v1::SNAPSHOT_KIND_RESTORED);
  reset.set_resume_token("a");
  reset.set_last_epoch(9);
  return reset;
}

TEST(TailCursorTest, RestoredOffsets_AreAskedForExceptAtABareOffset) {
  EXPECT_TRUE(TailCursor(SpecFrom(TailFromEarliest{})).NextRequest().restored_offsets());
  TailSpec spec = SpecFrom(Offset(7));
  TailCursor bare(spec);
  v1::TailResponse progress = Progress(50, std::nullopt);
  progress.mutable_progress()->set_topic_id(17);
  (void)bare.Accept(progress);
  EXPECT_FALSE(bare.NextRequest().restored_offsets()) << "the id is not the caller's";
  spec.topic_id = 17;
  EXPECT_TRUE(TailCursor(spec).NextRequest().restored_offsets());
  spec.restored_offsets = false;
  EXPECT_FALSE(TailCursor(spec).NextRequest().restored_offsets());
}

// The events that a receiver gets for these messages, each with the position that it names.
std::vector<std::string> DeliveredFor(const std::vector<v1::TailResponse>& messages) {
  std::vector<std::string> shown;
  const auto show = [&shown](const char* kind, std::optional<Offset> offset) {
    shown.push_back(absl::StrCat(kind, " ", offset.value_or(Offset(-1)).value()));
  };
  TailDelivery tail(SpecFrom(TailFromEarliest{}),
                    [&](TailEvent event, size_t, const std::function<void()>&) {
                      if (const auto* reset = std::get_if<TailReset>(&event))
                        show("reset", reset->offset);
                      if (const auto* end = std::get_if<TailSnapshotEnd>(&event))
                        show("end", end->next_offset);
                      if (const auto* news = std::get_if<TailProgress>(&event))
                        show("progress", news->next_offset);
                      if (std::holds_alternative<TailSnapshotPiece>(event))
                        shown.emplace_back("piece");
                      if (const auto* records = std::get_if<TailRecords>(&event)) {
                        show(records->in_snapshot ? "snapshot" : "log", records->next_offset);
                      }
                      return true;
                    });
  for (const v1::TailResponse& message : messages) tail.Accept(message, nullptr);
  return shown;
}

TEST(TailCursorTest, RestoredRecordsWithPositions_FollowAnEmptySnapshot) {
  EXPECT_THAT(
      DeliveredFor({RestoredReset(), Progress(60, {}), Records(7, 8), Records(20, 21),
                    SnapshotEnd(), Records(51, 52)}),
      ElementsAre("progress -1", "reset 7", "end 7", "log 9", "log 22", "progress 50", "log 53"));
}

TEST(TailCursorTest, RestoredSnapshotWithoutPositions_NamesNoneBeforeItsEnd) {
  v1::TailResponse bare = Records(5, 6);
  bare.mutable_records()->clear_next_offset();
  EXPECT_THAT(DeliveredFor({RestoredReset(), bare, Records(7, 8), SnapshotEnd()}),
              ElementsAre("reset 50", "snapshot 0", "snapshot 0", "end 50"));
  v1::TailResponse piece;
  piece.mutable_snapshot_piece()->set_data("x");
  EXPECT_THAT(DeliveredFor({RestoredReset(), piece, Records(7, 8), SnapshotEnd()}),
              ElementsAre("reset 50", "piece", "snapshot 0", "end 50"));
  EXPECT_THAT(DeliveredFor({RestoredReset(), RestoredReset(), SnapshotEnd()}),
              ElementsAre("reset 50", "end 50"));
}

TEST(TailCursorTest, RestoredRecordsWithPositions_ResumeAtTheirOffset) {
  TailCursor cursor(SpecFrom(TailFromEarliest{}));
  (void)cursor.Accept(RestoredReset());
  EXPECT_TRUE(cursor.NextRequest().earliest()) << "the reader has not seen the reset";
  (void)cursor.Accept(RestoredReset());
  v1::TailResponse records = Records(7, 8, 60);
  records.set_resume_token("b");
  records.set_last_epoch(4);
  EXPECT_FALSE(std::get<TailRecords>(*cursor.Accept(records)).cut);
  const v1::TailRequest request = TailCursor(cursor).NextRequest();
  EXPECT_EQ(request.offset(), 9);
  EXPECT_EQ(request.last_epoch(), 4);
  EXPECT_TRUE(request.restored_offsets());
  (void)cursor.Accept(SnapshotEnd());
  EXPECT_EQ(cursor.next_offset(), Offset(50));
  EXPECT_EQ(cursor.last_epoch(), Epoch(9));
}

}  // namespace
}  // namespace quorum::client
