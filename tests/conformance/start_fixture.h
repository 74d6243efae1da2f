// StartFixture: one partition with a cleanup policy on whole shards, with simulated disks and a
// simulated network. The fixture plays the catalog and the clients. A test reads like this:
//
//   Begin(Kind::kCompact);             // Nodes 1 to 3 are voters, and node 1 leads.
//   cluster_->Kill(3);
//   Fill(50);                          // Several segments.
//   Restart(3);
//   ExpectInStep(3);
//
// Thread: the test's.

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/cleanup_policy.h"
#include "base/format_level.h"
#include "base/ids.h"
#include "base/log/log_start.h"
#include "base/time.h"
#include "gtest/gtest.h"
#include "service/raft/replica.h"
#include "service/shard/api/client_calls.h"
#include "service/shard/api/shard_config.h"
#include "tests/service/shard/shard_cluster.h"
#include "tests/service/shard/shard_fixtures.h"
#include "tests/sim/disk/simulated_images.h"

namespace quorum::shard {

inline const PartitionId kLog = Id(10);
inline constexpr Duration kSecond = Ms(1'000);
inline constexpr Duration kMinute = 60 * kSecond;

class StartFixture : public testing::Test {
 protected:
  using Kind = CleanupPolicy::Kind;
  using Table = std::map<std::string, std::string>;
  template <typename Result>
  using Pending = std::shared_ptr<std::optional<Result>>;

  // This node has no replica until Create is called for it.
  static constexpr int32_t kObserver = 4;
  // About six batches of Fill make a segment.
  static constexpr size_t kValueBytes = 100;
  static constexpr uint64_t kSegmentBytes = 1'000;

  // A client that keeps the last value of each key.
  struct Reader {
    Offset next;
    Table table;
    int resets = 0;
  };

  StartFixture();
  // Fails the test if a replica was quarantined, unless `damages_` is set.
  void TearDown() override;

  // --- The catalog and the operator

  // Starts the nodes with the settings below, and waits until node 1 leads.
  void Begin(Kind kind);
  void Create(int32_t node, const ElectionState& election = {});
  // Tells all running nodes the present settings.
  void TellSettings();
  void Restart(int32_t node);
  void HandOver(int32_t to);

  // --- Time

  void Wait(Duration time) { cluster_->Advance(time); }
  // Runs until `done` holds. False after `limit`.
  [[nodiscard]] bool Until(const std::function<bool()>& done, Duration limit = kMinute);
  // Waits for a ready leader.
  int32_t Leader();

  // --- Clients

  // Sends a call for the partition.
  template <typename Result, typename Call>
  Pending<Result> Post(int32_t node, Call call) {
    auto result = std::make_shared<std::optional<Result>>();
    call.partition = kLog;
    call.done = [result](Result value) {
      EXPECT_FALSE(result->has_value()) << "answered twice";
      result->emplace(std::move(value));
    };
    CHECK(cluster_->shard(node).Post(std::move(call)));
    return result;
  }
  template <typename Result>
  Result Await(const Pending<Result>& result) {
    EXPECT_TRUE(Until([&] { return result->has_value(); })) << "the call gets no answer";
    return result->value();
  }

  static AppendCall AppendOf(const std::string& key, const std::optional<std::string>& value);
  AppendResult Append(AppendCall call) {
    return Await(Post<AppendResult>(Leader(), std::move(call)));
  }
  // Commits one record, notes it in `table_`, and returns its offset. No value makes a tombstone.
  Offset Put(const std::string& key, const std::optional<std::string>& value);
  // Puts so many new values, to 20 keys in turn.
  void Fill(int records);
  // Takes the next epoch of one named producer.
  ProducerStamp Bind();
  StartResult Trim(Offset before);
  static ReadCall ReadOf(Offset from);
  ReadResult Read(int32_t node, Offset from) { return Await(Post<ReadResult>(node, ReadOf(from))); }
  ReadImageResult ReadImage(int32_t node, const ImageId& image, uint64_t position = 0,
                            size_t max_bytes = 1 << 20);
  // All bytes of the adopted image; fewer after an error.
  std::string ImageBytes(int32_t node);
  // Reads everything that the node shows.
  void CatchUp(int32_t node, Reader* reader);
  PartitionDescription Describe(int32_t node) {
    return Await(Post<PartitionDescription>(node, DescribeCall{}));
  }

  // --- The state of the nodes

  const raft::Replica& Replica(int32_t node) const { return cluster_->Replica(node, kLog); }
  Offset Start(int32_t node) const { return Replica(node).log().start(); }
  Offset End(int32_t node) const { return Replica(node).log().end(); }
  ImageId Image(int32_t node) const { return cluster_->shard(node).FindStart(kLog)->image; }
  const ShardCluster::Seen& Seen(int32_t node) const { return cluster_->seen(node); }
  bool Raises(int32_t node, Alarm alarm) const { return Seen(node).alarms.count(alarm) > 0; }
  storage::SimulatedImages& Images(int32_t node) const {
    return cluster_->disk(node).simulated_images();
  }
  // Waits until the node has the start, the image and the log of the leader. A compacted partition
  // must then show `table_`.
  void ExpectInStep(int32_t node, Duration limit = kMinute);

  // --- The network

  // Lets `change` see each piece of a snapshot or image. The piece is lost if the result is false.
  void TapPieces(std::function<bool(const SnapshotEntry&, SnapshotPiece*)> change);
  // Lets `change` see each entry of a Fetch answer, with the node that receives it.
  void TapFetches(std::function<void(int32_t, FetchAnswerEntry*)> change);
  // The node goes on fetching, but gets no records.
  void Starve(int32_t node);
  void Untap() { cluster_->SetTap(nullptr); }

  ShardConfig config_;
  CleanupPolicy policy_;
  CatalogViewCall view_{kFormatLevelMin, kNever};
  int32_t nodes_ = kObserver;
  int32_t voters_ = 3;
  std::optional<OffsetAndEpoch> origin_;
  bool damages_ = false;

  std::optional<ShardCluster> cluster_;
  Table table_;

 private:
  int filled_ = 0;
};

}  // namespace quorum::shard
