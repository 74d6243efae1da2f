// A visitor of TailEvent may leave out the events of snapshots, and then gets them as progress.

#include "client/tail_event.h"

#include <gtest/gtest.h>

#include <string>
#include <type_traits>
#include <variant>

#include "base/overloaded.h"
#include "client/system_clock.h"

namespace quorum::client {
namespace {

static_assert(std::is_base_of_v<Clock, quorum::client::SystemClock>);

// The required cases, and `more`.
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

TEST(TailEventTest, WithoutCasesForSnapshots_TheyAreProgress) {
  EXPECT_EQ(VisitEvent(TailSnapshotPiece{"bytes"}), "progress 0");
  EXPECT_EQ(VisitEvent(TailSnapshotEnd{Offset(7), 2u}), "progress 7");
}

TEST(TailEventTest, CasesForSnapshotsWin) {
  const auto on_piece = [](const TailSnapshotPiece& piece) { return piece.data; };
  const auto on_end = [](const TailSnapshotEnd& end) {
    return std::to_string(end.next_offset.value()) + " of " + std::to_string(*end.topic_id);
  };
  const auto on_other = [](const auto&) { return std::string("other"); };
  EXPECT_EQ(VisitEvent(TailSnapshotPiece{"bytes"}, on_piece, on_end), "bytes");
  EXPECT_EQ(VisitEvent(TailSnapshotEnd{Offset(7), 2u}, on_piece, on_end), "7 of 2");
  EXPECT_EQ(VisitEvent(TailSnapshotEnd{Offset(7), 2u}, on_other), "other");
}

}  // namespace
}  // namespace quorum::client
