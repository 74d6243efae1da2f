// Programs visit TailEvent and TailStart with one case for each alternative of their release. These
// visitors must go on compiling, and must get the events that they have a case for.

#include <gtest/gtest.h>

#include <string>
#include <type_traits>
#include <variant>

#include "client/system_clock.h"
#include "client/tail_event.h"
#include "client/tail_spec.h"
#include "service/base/overloaded.h"

namespace quorum::client {
namespace {

static_assert(std::is_base_of_v<Clock, quorum::client::SystemClock>);

// The cases of the first release, and `more`.
template <typename... Cases>
std::string VisitEvent(TailEvent event, Cases... more) {
  return std::visit(Overloaded{[](TailRecords&) { return std::string("records"); },
                               [](TailProgress& progress) {
                                 const Offset next = progress.next_offset.value_or(Offset(0));
                                 return "progress " + std::to_string(next.value());
                               },
                               [](TailReplayed&) { return std::string("replayed"); },
                               [](TailReset&) { return std::string("reset"); },
                               [](TailEnd&) { return std::string("end"); },
                               [](TailFailure&) { return std::string("failure"); }, more...},
                    event);
}

template <typename... Cases>
std::string VisitStart(TailStart start, Cases... more) {
  return std::visit(Overloaded{[](Offset) { return std::string("offset"); },
                               [](TailFromEarliest&) { return std::string("earliest"); },
                               [](TailFromLatest) { return std::string("latest"); }, more...},
                    start);
}

TEST(OldVisitorsTest, WithoutCasesForSnapshots_TheyAreProgress) {
  EXPECT_EQ(VisitEvent(TailSnapshotPiece{"bytes"}), "progress 0");
  EXPECT_EQ(VisitEvent(TailSnapshotEnd{Offset(7), 2u}), "progress 7");
}

TEST(OldVisitorsTest, CasesForSnapshotsWin) {
  const auto on_piece = [](const TailSnapshotPiece& piece) { return piece.data; };
  const auto on_end = [](const TailSnapshotEnd& end) {
    return std::to_string(end.next_offset.value()) + " of " + std::to_string(*end.topic_id);
  };
  const auto on_other = [](const auto&) { return std::string("other"); };
  EXPECT_EQ(VisitEvent(TailSnapshotPiece{"bytes"}, on_piece, on_end), "bytes");
  EXPECT_EQ(VisitEvent(TailSnapshotEnd{Offset(7), 2u}, on_piece, on_end), "7 of 2");
  EXPECT_EQ(VisitEvent(TailSnapshotEnd{Offset(7), 2u}, on_other), "other");
}

TEST(OldVisitorsTest, ACaseForATimeIsOptional) {
  const auto on_time = [](const TailFromTime& from) { return std::to_string(from.timestamp_ms); };
  EXPECT_EQ(VisitStart(TailFromTime{77}), "earliest");
  EXPECT_EQ(VisitStart(TailFromTime{77}, on_time), "77");
}

}  // namespace
}  // namespace quorum::client
