// Tables, uploads, backups and the verbs around them, against a scripted node. The node breaks
// streams and moves the start of its log at exact places, which a real cluster does not do on
// request.

#include <array>
#include <chrono>
#include <cstddef>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "base/digest.h"
#include "base/system_clock.h"
#include "client/keyed_table.h"
#include "client/quorum_client.h"
#include "client/read.h"
#include "client/upload.h"
#include "gmock/gmock.h"
#include "google/protobuf/text_format.h"
#include "gtest/gtest.h"
#include "tests/client/fake_node.h"
#include "tests/client/quorumctl/quorumctl_fixture.h"

namespace quorum::client::quorumctl {

namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr Duration kLong = std::chrono::seconds(20);
constexpr char kHello[] = "progress { topic_id: 17 }";
constexpr char kReset[] = "reset { snapshot { end_offset: 500 } } resume_token: 'a'";
constexpr char kOffsets[] =
    "topics { topic_id: 17 partitions { partition: 0 latest_offset: 10 leader_epoch: 3 } }";

// A handler of a unary call that answers with this message, in protobuf's text format.
auto Says(const std::string& text) {
  return [text](auto*, const auto&, auto* answer) {
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, answer)) << text;
    return grpc::Status::OK;
  };
}

// A handler of Tail that sends these messages, and then ends the stream.
auto Sends(const std::vector<std::string>& texts) {
  return [texts](grpc::ServerContext* context, const v1::TailRequest& request, TailWriter writer) {
    for (const std::string& text : texts) {
      v1::TailResponse message;
      Says(text)(context, request, &message);
      writer->Write(message);
    }
    return grpc::Status::OK;
  };
}

// A batch of one record. An empty value makes a tombstone.
std::string Batch(int offset, const std::string& key, const std::string& value) {
  return absl::StrCat("batches { base_offset: ", offset,
                      " leader_epoch: 3 record_count: 1 records { offset_delta: 0 key: '", key,
                      value.empty() ? "" : "' value: '", value, "' } } ");
}

std::string Records(int offset, const std::string& key, const std::string& value) {
  return absl::StrCat("records { ", Batch(offset, key, value), "} ");
}

class LibraryTest : public QuorumctlTest {
 protected:
  QuorumClient client_{[this] {
    ClientOptions options;
    options.bootstrap = {node_.address()};
    return options;
  }()};
};

class KeyedTableTest : public LibraryTest {
 protected:
  // A table that was saved at offset 300.
  KeyedTable Saved(TableOptions options = {}) {
    options.on_change = [this](const std::string& key, const TableRow* row) {
      changes_.push_back(row == nullptr ? "-" + key : key + "=" + row->value);
    };
    return KeyedTable(
        client_, {"orders", 0}, options,
        {17, Offset(300), {{"gone", {"1", Offset(200)}}, {"same", {"2", Offset(210)}}}});
  }

  std::vector<std::string> changes_;
};

TEST_F(KeyedTableTest, Log_IsAppliedFromTheSavedState) {
  node_.tail.Then(Sends({kHello, Records(300, "new", "3"), Records(301, "gone", ""),
                         Records(302, "never", ""), "progress { next_offset: 305 }"}));
  node_.tail.Then([](auto* context, auto...) { return HangUntilCancelled(context); });
  KeyedTable table = Saved();
  EXPECT_EQ(table.WaitFor(Offset(305), kLong).value(), Offset(305));
  EXPECT_THAT(changes_, ElementsAre("new=3", "-gone"));
  EXPECT_EQ(node_.tail.requests()[0].offset(), 300);
  EXPECT_EQ(node_.tail.requests()[0].topic_id(), 17u);
  EXPECT_EQ(table.WaitFor(Offset(306), std::chrono::milliseconds(5)).error().code,
            google::rpc::DEADLINE_EXCEEDED);
}

TEST_F(KeyedTableTest, C174_SnapshotReplacesTheRowsInOneStepAndReportsVanishedKeys) {
  node_.tail.Then(Sends({kHello, kReset, Records(210, "same", "2") + "resume_token: 'b'"}));
  node_.tail.Then(Sends({kHello, Records(450, "new", "3"), "snapshot_end {}"}));
  KeyedTable table = Saved();
  while (table.state().next_offset == Offset(300)) {
    EXPECT_THAT(changes_, IsEmpty());
    EXPECT_NE(table.Find("gone"), nullptr);
    EXPECT_EQ(table.Find("new"), nullptr);
    ASSERT_TRUE(table.Poll(kLong).ok());
  }
  EXPECT_EQ(table.state().next_offset, Offset(500));
  EXPECT_EQ(table.state().topic_id, 17u);
  EXPECT_THAT(changes_, ElementsAre("-gone", "new=3"));
  EXPECT_EQ(node_.tail.requests()[1].resume_token(), "b");
}

TEST_F(KeyedTableTest, OlderSnapshot_DropsTheFirstOneAndNeverMovesTheTableBack) {
  node_.tail.Then(
      Sends({kHello, kReset, Records(450, "new", "3"), "reset { snapshot { end_offset: 100 } }",
             Records(50, "same", "0"), "snapshot_end {}", Records(200, "gone", "1"),
             Records(210, "same", "2"), Records(400, "gone", "")}));
  ASSERT_TRUE(Saved().WaitFor(Offset(401), kLong).ok());
  EXPECT_THAT(changes_, ElementsAre("-gone"));
}

TEST_F(KeyedTableTest, DeletedRecords_DropAllRows) {
  node_.tail.Then(Sends({kHello, "reset { start_offset: 500 }"}));
  ASSERT_TRUE(Saved().WaitFor(Offset(500), kLong).ok());
  EXPECT_THAT(changes_, ElementsAre("-gone", "-same"));
}

TEST_F(KeyedTableTest, Errors_LeaveTheRowsAndTheNextCallTriesAgain) {
  node_.tail.Always([](auto* context, const v1::TailRequest& request, TailWriter writer) {
    Sends({kHello, Records(300, "big", std::string(1000, 'x'))})(context, request, writer);
    return HangUntilCancelled(context);
  });
  node_.tail.Then(Sends({kHello, kReset, "snapshot_piece { data: 'x' }"}));
  TableOptions options;
  options.bytes_max = 1000;
  KeyedTable table = Saved(options);
  EXPECT_EQ(table.WaitFor(Offset(500), kLong).error().code, google::rpc::FAILED_PRECONDITION);
  EXPECT_EQ(table.WaitFor(Offset(500), kLong).error().code, google::rpc::RESOURCE_EXHAUSTED);
  EXPECT_EQ(table.state().next_offset, Offset(300));
  EXPECT_THAT(changes_, IsEmpty());
}

TEST_F(KeyedTableTest, Sync_NoticesARestoredLogThatIsShorterThanTheTable) {
  node_.list_offsets.Then(Says(kOffsets));
  node_.list_offsets.Then(Says(absl::StrReplaceAll(kOffsets, {{"17", "18"}})));
  KeyedTable table = Saved();
  EXPECT_TRUE(table.Sync(kLong).ok());
  EXPECT_EQ(table.Sync(kLong).error().reason, v1::ERROR_REASON_TOPIC_REPLACED);
  EXPECT_FALSE(table.WaitFor(Offset(64), kLong).ok());
}

TEST_F(KeyedTableTest, Sync_NoticesARecoveredLogThatIsShorterThanTheTable) {
  node_.list_offsets.Then(Says(kOffsets));
  node_.tail.Then(FailWith(FakeError{google::rpc::DATA_LOSS, "RECORDS_LOST"}));
  KeyedTable table(client_, {"orders", 0}, {}, {17, Offset(300), {}, Epoch(2)});
  const Result<Offset> synced = table.Sync(kLong);
  ASSERT_FALSE(synced.ok());
  EXPECT_EQ(synced.error().reason, v1::ERROR_REASON_RECORDS_LOST);
  EXPECT_EQ(node_.tail.requests()[0].last_epoch(), 2);
}

// The recovery takes so long that the table has to open a new tail.
TEST_F(KeyedTableTest, RecoveryThatLosesOnlyElections_IsNoLoss) {
  node_.tail.Then([](auto* context, const v1::TailRequest& request, TailWriter writer) {
    Sends({kHello, "progress { topic_id: 17 next_offset: 305 } last_epoch: 7"})(context, request,
                                                                                writer);
    return ToStatus(FakeError{google::rpc::INTERNAL, "OTHER"});
  });
  node_.tail.Then(FailWith(FakeError{google::rpc::DATA_LOSS, "RECORDS_LOST"}));
  node_.tail.Then(Sends({kHello, "progress { topic_id: 17 next_offset: 302 } last_epoch: 9"}));
  KeyedTable table(client_, {"orders", 0}, {}, {17, Offset(300), {}, Epoch(2)});
  ASSERT_FALSE(table.WaitFor(Offset(306), kLong).ok());
  ASSERT_EQ(table.state().next_offset, Offset(305));

  ASSERT_TRUE(table.WaitFor(Offset(302), Epoch(9), kLong).ok());
  EXPECT_EQ(table.state().next_offset, Offset(302));
  EXPECT_EQ(node_.tail.requests()[2].offset(), 300);
  EXPECT_EQ(node_.tail.requests()[2].last_epoch(), 2);
}

TEST_F(KeyedTableTest, WaitFor_AnAppendBelowTheLostRecordsIsNotSatisfiedByThem) {
  node_.tail.Always(FailWith(FakeError{google::rpc::DATA_LOSS, "RECORDS_LOST"}));
  KeyedTable table(client_, {"orders", 0}, {}, {17, Offset(300), {}, Epoch(2)});
  const Result<Offset> waited = table.WaitFor(Offset(64), Epoch(9), kLong);
  ASSERT_FALSE(waited.ok());
  EXPECT_EQ(waited.error().reason, v1::ERROR_REASON_RECORDS_LOST);
  EXPECT_FALSE(table.WaitFor(Offset(64), kLong).ok()) << "the rows stay wrong";
}

TEST_F(KeyedTableTest, WaitFor_WithoutAnEpochTellsALossThatTheStreamKnows) {
  node_.tail.Then([](auto* context, const v1::TailRequest& request, TailWriter writer) {
    Sends({kHello, Records(300, "lost", "1")})(context, request, writer);
    return ToStatus(FakeError{google::rpc::DATA_LOSS, "RECORDS_LOST"});
  });
  KeyedTable table = Saved();
  ASSERT_TRUE(table.WaitFor(Offset(301), kLong).ok());
  const SystemClock clock;
  const MonoTime until = clock.Now() + kLong;
  while (clock.Now() < until) {
    const Result<Offset> waited = table.WaitFor(Offset(64), kLong);
    if (waited.ok()) continue;
    EXPECT_EQ(waited.error().reason, v1::ERROR_REASON_RECORDS_LOST);
    return;
  }
  FAIL() << "the table goes on with a lost record";
}

TEST_F(KeyedTableTest, SnapshotWithAnotherRecordAtTheSameOffset_IsAChange) {
  node_.tail.Then(Sends({kHello, std::string(kReset) + " last_epoch: 8", Records(200, "gone", "1"),
                         Records(210, "same", "other"), "snapshot_end {}"}));
  KeyedTable table = Saved();
  ASSERT_TRUE(table.WaitFor(Offset(500), kLong).ok());
  EXPECT_THAT(changes_, ElementsAre("same=other"));
  EXPECT_EQ(table.state().last_epoch, Epoch(8));
}

TEST_F(LibraryTest, Upload_ContinuesWhereTheLeaderSays) {
  const std::string bytes = std::string(2'000'000, 'x') + "end";
  node_.upload.Then(Says("position: 2000000"));
  node_.upload.Then(FailWith(grpc::StatusCode::UNAVAILABLE));
  node_.upload.Then(Says("position: 0"));
  node_.upload.Then(Says("adopted: true"));
  EXPECT_EQ(UploadSnapshot(client_, {{"orders", 0}, Offset(9), SourceOf(bytes)}).value(),
            DigestOf(bytes));
  std::vector<size_t> sizes;
  for (const auto& request : node_.upload.requests()) sizes.push_back(request.data().size());
  // The first piece is small, because the link may be slow. The later ones follow its speed.
  EXPECT_THAT(sizes, ElementsAre(64 << 10, 3, 3, testing::Ge(64u << 10)));
}

TEST_F(LibraryTest, Upload_NamesTheEpochOfItsState) {
  UploadSpec spec{{"orders", 0}, Offset(9), SourceOf("abc")};
  spec.last_epoch = Epoch(3);
  node_.upload.Then(Says("adopted: true"));
  EXPECT_TRUE(UploadSnapshot(client_, spec).ok());
  EXPECT_EQ(node_.upload.requests().at(0).header().last_epoch(), 3);
}

TEST_F(LibraryTest, Read_IsStaleOnlyOnRequest) {
  node_.read.Always(Says("next_offset: 0"));
  ReadSpec spec{{"orders", 0}};
  ASSERT_TRUE(ReadLog(client_, spec).ok());
  spec.stale_ok = true;
  ASSERT_TRUE(ReadLog(client_, spec).ok());
  EXPECT_FALSE(node_.read.requests().at(0).stale_ok());
  EXPECT_FALSE(node_.read.requests().at(0).has_min_offset());
  EXPECT_TRUE(node_.read.requests().at(1).stale_ok());
}

TEST_F(LibraryTest, Upload_EndsIfTheAnswersLeadNowhere) {
  node_.upload.Then(Says("position: 4"));
  node_.upload.Always(Says("position: 0"));
  const UploadSpec spec{{"orders", 0}, Offset(9), SourceOf("abc")};
  EXPECT_EQ(UploadSnapshot(client_, spec).error().code, google::rpc::INTERNAL);
  EXPECT_EQ(UploadSnapshot(client_, spec).error().code, google::rpc::ABORTED);
}

TEST_F(QuorumctlTest, Tail_TellsAResetInJsonUnlessItBeginsThere) {
  node_.tail.Always(Sends({kHello, kReset, Records(1, "k", "v")}));
  EXPECT_THAT(Run({"tail", "orders:0", "--max=1", "--from=3", "-ojson"}).out,
              HasSubstr("\"reset\":\"snapshot\""));
  EXPECT_THAT(Run({"tail", "orders:0", "--max=1", "-ojson"}).out,
              ::testing::Not(HasSubstr("reset")));
}

TEST_F(QuorumctlTest, Read_EndsAtTheWatermarkOfTheFirstAnswer) {
  node_.read.Then(Says(Batch(1, "k", "a") + "next_offset: 2 high_watermark: 3 topic_id: 17"));
  node_.read.Then(Says(Batch(2, "k", "b") + "next_offset: 3 high_watermark: 9"));
  EXPECT_EQ(Run({"read", "orders:0", "-oraw"}).out, "a\nb\n");
  ASSERT_EQ(node_.read.requests().size(), 2u);
  EXPECT_EQ(node_.read.requests()[1].topic_id(), 17u);
}

TEST_F(QuorumctlTest, Read_AcceptsAStaleReplicaOnlyOnRequest) {
  node_.read.Always(Says("next_offset: 0 high_watermark: 0"));
  ASSERT_EQ(Run({"read", "orders:0"}).code, ExitCode::kDone);
  EXPECT_FALSE(node_.read.requests().back().stale_ok());
  EXPECT_FALSE(node_.read.requests().back().has_min_offset());
  ASSERT_EQ(Run({"read", "orders:0", "--stale-ok"}).code, ExitCode::kDone);
  EXPECT_TRUE(node_.read.requests().back().stale_ok());
  EXPECT_FALSE(node_.read.requests().back().linearizable());
}

TEST_F(QuorumctlTest, Changes_SendTheirOptions) {
  node_.upgrade_cluster.Then(Says("format_level: 1"));
  ASSERT_EQ(Run({"cluster", "upgrade", "--without=4", "-ojson"}).out, "{\"formatLevel\":1}\n");
  EXPECT_THAT(node_.upgrade_cluster.requests()[0].without_node_ids(), ElementsAre(4));
  node_.refill_replica.Then(FailWith({google::rpc::FAILED_PRECONDITION, "REFILL_REFUSED"}));
  ASSERT_EQ(Run({"replica", "refill", "orders:0", "--node=2"}).code, ExitCode::kRefused);
  EXPECT_EQ(node_.refill_replica.requests()[0].node_id(), 2);
  node_.alter_topic.Then(Says(""));
  ASSERT_EQ(Run({"topic", "alter", "orders", "--config=retention.ms="}).code, ExitCode::kDone);
  EXPECT_EQ(node_.alter_topic.requests()[0].config().at("retention.ms"), "");
  node_.trim_topic.Then(Says("topics { partitions { earliest_offset: 9 } }"));
  ASSERT_EQ(Run({"topic", "trim", "orders:0", "--before=7", "--id=17"}).out,
            "orders:0 begins at offset 9\n");
  EXPECT_EQ(node_.trim_topic.requests()[0].topics(0).partitions(0).topic_id(), 17u);
}

TEST_F(QuorumctlTest, Status_ShowsAlarmsAndDoesNotCountARefillingVoter) {
  node_.describe_cluster.Always(Says(""));
  node_.describe_quorum.Always(
      Says("topics { topic: 't' partitions { partition: 0 leader_id: 1 alarm: 'clocks differ' } "
           "partitions { partition: 1 leader_id: 1 restoring: true } partitions { partition: 2 "
           "leader_id: 1 current_voters { node_id: 2 log_end_offset: 0 refilling: true } } }"));
  const std::string out = Run({"status", "t"}).out;
  EXPECT_THAT(out, HasSubstr("1 short of voters, 1 restoring, 1 with an alarm"));
  EXPECT_THAT(out, HasSubstr("2(refilling)"));
  EXPECT_THAT(Run({"quorum", "describe", "t"}).out, HasSubstr("clocks differ"));
}

// The log of `orders` ends at 10. A read that has no script interrupts the backup.
class BackupTest : public QuorumctlTest {
 protected:
  BackupTest() {
    std::filesystem::remove_all(folder_);
    std::filesystem::create_directories(folder_);
    node_.describe_cluster.Always(Says("cluster_id: 'test'"));
    ServeOffsets(kOffsets);
    node_.describe_topic.Always(
        Says("topic { name: 'orders' topic_id: 17 partition_count: 1 replica_count: 3 }"));
  }

  // A request that names partitions asks whether a further one exists.
  void ServeOffsets(const std::string& offsets) {
    node_.list_offsets.Always([offsets](auto* context, const auto& request, auto* answer) {
      if (request.topics(0).partitions().empty()) return Says(offsets)(context, request, answer);
      return FailWith({google::rpc::NOT_FOUND, "UNKNOWN_TOPIC_OR_PARTITION"})(context, request,
                                                                              answer);
    });
  }

  Output BackUp(const std::vector<std::string>& pages) {
    for (const std::string& page : pages) node_.read.Then(Says(page));
    return Run({"backup", "orders", "--to=" + folder_, "-ojson"});
  }

  std::string Get(const std::string& name) const {
    std::ostringstream text;
    text << std::ifstream(folder_ + name).rdbuf();
    return text.str();
  }

  void Put(const std::string& name, const std::string& text) const {
    std::ofstream(folder_ + name) << text;
  }

  void ExpectUnusable(const std::string& why) {
    for (const Output& output :
         {Run({"verify", folder_}), Run({"restore", "--from=" + folder_, "--replace"})}) {
      EXPECT_EQ(output.code, ExitCode::kFailed);
      EXPECT_THAT(output.err, HasSubstr(why));
    }
    EXPECT_TRUE(node_.create_topic.requests().empty());
  }

  const std::string folder_ = ::testing::TempDir() + "/backup/";
  const std::string first_ = Batch(2, "k", "first") + "next_offset: 3";
  const std::string last_ = Batch(9, "k", "last") + "next_offset: 10";
};

TEST_F(BackupTest, FailsUnlessTheNodeConfirmsThePartitionCount) {
  for (const bool confirmed : {true, false}) {
    std::filesystem::remove_all(folder_);
    node_.list_offsets.Then(Says(kOffsets));
    node_.list_offsets.Always(
        FailWith(confirmed ? FakeError{google::rpc::NOT_FOUND, "UNKNOWN_TOPIC_OR_PARTITION"}
                           : FakeError{google::rpc::UNAVAILABLE, "LEADER_NOT_AVAILABLE"}));
    const Output output = BackUp({first_, last_});
    const ExitCode code = confirmed ? ExitCode::kDone : ExitCode::kFailed;
    EXPECT_EQ(output.code, code);
    EXPECT_EQ(output.err.find("cannot confirm") == std::string::npos, confirmed) << output.err;
    EXPECT_EQ(Run({"verify", folder_}).code, ExitCode::kDone);
    EXPECT_EQ(Run({"verify", folder_, "--complete"}).code, code);
  }
}

TEST_F(BackupTest, Interrupted_ContinuesAfterTheSavedBytes) {
  EXPECT_EQ(BackUp({first_}).code, ExitCode::kFailed);
  ExpectUnusable("incomplete");
  EXPECT_THAT(Run({"backup", "other", "--to=" + folder_}).err, HasSubstr("other topics"));
  Put("17-0.records", Get("17-0.records") + "bytes that the manifest does not name");
  EXPECT_THAT(BackUp({last_}).out, HasSubstr("\"recordCount\":\"2\""));
  EXPECT_EQ(node_.read.requests().back().offset(), 3);
  EXPECT_EQ(node_.list_offsets.requests().size(), 2u) << "the first run's ends and count";
  EXPECT_EQ(Run({"verify", folder_}).code, ExitCode::kDone);
  EXPECT_THAT(BackUp({}).err, HasSubstr("complete backup"));
}

TEST_F(BackupTest, InterruptedAndDamaged_BeginsAgain) {
  BackUp({first_});
  Put("17-0.records", absl::StrReplaceAll(Get("17-0.records"), {{"first", "worst"}}));
  EXPECT_THAT(BackUp({last_}).out, HasSubstr("\"recordCount\":\"1\""));
  EXPECT_TRUE(node_.read.requests().back().earliest());
}

TEST_F(BackupTest, OvertakenByASnapshot_HoldsOnlyThatSnapshot) {
  BackUp({first_,
          Batch(1, "a", "v") + "snapshot_begin { snapshot { end_offset: 20 } } resume_token: 't'"});
  EXPECT_THAT(BackUp({Batch(15, "b", "v") + "next_offset: 20"}).out, HasSubstr("[\"20\"]"));
  EXPECT_EQ(node_.read.requests().back().resume_token(), "t");
  EXPECT_THAT(Run({"verify", folder_}).out, HasSubstr("records 2,"));
}

TEST_F(BackupTest, OvertakenByRetention_HasNoGap) {
  node_.read.Then(Says(first_));
  node_.read.Then(FailWith({google::rpc::OUT_OF_RANGE, "OFFSET_OUT_OF_RANGE"}));
  EXPECT_THAT(BackUp({last_}).out, HasSubstr("\"recordCount\":\"1\""));
}

TEST_F(BackupTest, FolderWithOtherFiles_IsRefused) {
  Put("letter", "");
  EXPECT_THAT(BackUp({}).err, HasSubstr("holds other files"));
  ExpectUnusable("cannot open");
}

TEST_F(BackupTest, DamagedRecords_AreNotRestored) {
  BackUp({first_, last_});
  Put("17-0.records", absl::StrReplaceAll(Get("17-0.records"), {{"first", "worst"}}));
  ExpectUnusable("SHA-256");
  Put("17-0.records", "x");
  ExpectUnusable("bytes instead of");
  std::filesystem::remove(folder_ + "17-0.records");
  ExpectUnusable("cannot open");
}

TEST_F(BackupTest, Replace_ChecksTheSpaceAlsoIfTheOldTopicHasNoLeader) {
  BackUp({Batch(9, "k", std::string(size_t{2} << 20, 'v')) + "next_offset: 10"});
  node_.describe_cluster.Always(
      Says("nodes { node_id: 1 live: true } nodes { node_id: 2 live: false }"));
  node_.describe_quorum.Always(Says("topics { partitions { partition: 0 error { code: 14 } } }"));
  Fail(node_.create_topic, {google::rpc::FAILED_PRECONDITION, "NOT_ENOUGH_NODES"});
  const auto replace = [this](int free_mebibytes, const std::string& option) {
    node_.describe_node.Always(Says(absl::StrCat(
        "node_id: 1 disk { size_bytes: 9000000 free_bytes: ", free_mebibytes << 20, "}")));
    return Run({"restore", "--from=" + folder_, "--replace", "--direct", option});
  };
  // The node that is down has no say, whether or not it gets a replica.
  for (const char* replicas : {"--replicas=1", "--replicas=2"}) {
    const Output output = replace(1, replicas);
    EXPECT_EQ(output.code, ExitCode::kRefused);
    EXPECT_THAT(output.err, HasSubstr("sizes of some replaced partitions are unknown"));
  }
  EXPECT_EQ(node_.create_topic.requests().size(), 0u);
  replace(3, "--replicas=1");
  replace(1, "--force");
  EXPECT_EQ(node_.create_topic.requests().size(), 2u);
}

TEST_F(BackupTest, BadManifest_IsNotRestored) {
  BackUp({first_, last_});
  const std::string good = Get("manifest");
  Put("manifest", absl::StrReplaceAll(good, {{"end=10", "end=11"}}));
  ExpectUnusable("is damaged");
  Put("manifest", good.substr(0, 40));
  ExpectUnusable("is damaged");
  const std::vector<std::array<std::string, 3>> edits = {
      {"version=2", "version=3", "newer"},         {"end=10", "end=-1", "line 4"},
      {"end=10", "end=5", "records is malformed"}, {"id=17", "id=../x", "line 2"},
      {"topic name", "partition name", "line 2"},  {"partition", "config", "without partitions"}};
  for (const auto& [from, to, why] : edits) {
    const std::string body =
        absl::StrReplaceAll(good.substr(0, good.rfind("sha256=")), {{from, to}});
    Put("manifest", absl::StrCat(body, "sha256=", DigestOf(body).ToHex(), "\n"));
    ExpectUnusable(why);
  }
}

TEST_F(BackupTest, Restore_ReplacesATopicFromAnotherBackupWithTheSameEnds) {
  BackUp({first_, last_});
  node_.describe_topic.Always(Says("topic { topic_id: 18 origins { offset: 10 epoch: 3 } }"));
  node_.describe_quorum.Always(Says(
      "topics { topic_id: 18 partitions { image { kind: IMAGE_KIND_RESTORED digest: 'x' } } }"));
  node_.create_topic.Then(Says("topic { topic_id: 19 origins {} }"));
  node_.upload.Then(Says("adopted: true"));
  ASSERT_THAT(Run({"restore", "--from=" + folder_, "--replace"}).out, HasSubstr("restored"));
  EXPECT_EQ(node_.create_topic.requests()[0].replace_topic_id(), 18u);
  EXPECT_EQ(node_.upload.requests()[0].header().topic_id(), 19u);
}

TEST_F(BackupTest, Replicas_AreThoseOfTheLargestAssignment) {
  node_.describe_topic.Always(
      Says("topic { topic_id: 17 partition_count: 1 replica_count: 1 "
           "partitions { replicas {} replicas {} } }"));
  BackUp({first_, last_});
  EXPECT_THAT(Get("manifest"), HasSubstr("replicas=2"));
}

TEST_F(BackupTest, Restore_UploadsSeveralPartitionsAtATime) {
  ServeOffsets(absl::StrReplaceAll(
      kOffsets, {{"} }", "} partitions { partition: 1 latest_offset: 10 leader_epoch: 3 } }"}}));
  node_.describe_topic.Always(Says("topic { topic_id: 17 partition_count: 2 }"));
  ASSERT_EQ(BackUp({last_, last_}).code, ExitCode::kDone);
  node_.create_topic.Then(Says("topic { topic_id: 19 origins {} origins {} }"));
  // No upload succeeds before both have begun.
  node_.upload.Always([this](auto*, const auto& request, auto* answer) {
    answer->set_adopted(true);
    for (const auto& other : node_.upload.requests()) {
      if (other.header().partition() != request.header().partition()) return grpc::Status::OK;
    }
    return grpc::Status(grpc::StatusCode::UNAVAILABLE, "");
  });
  EXPECT_EQ(Run({"restore", "--from=" + folder_, "--replace"}).code, ExitCode::kDone);
}

TEST_F(BackupTest, OnATerminal_BackupAndRestoreShowABar) {
  err_is_terminal_ = true;
  EXPECT_THAT(BackUp({first_, last_}).err, HasSubstr("] 20% back up orders:0, 0 MiB"));
  node_.describe_topic.Always(Says("topic { topic_id: 18 }"));
  node_.create_topic.Then(Says("topic { topic_id: 19 origins {} }"));
  node_.upload.Then(Says("adopted: true"));
  EXPECT_THAT(Run({"restore", "--from=" + folder_, "--replace"}).err,
              HasSubstr("% restore orders:0"));
}

TEST_F(BackupTest, Download_WritesNoFileWithoutASoundSnapshot) {
  node_.read.Then(Says(first_));
  node_.read.Then(
      Says("snapshot_begin { kind: SNAPSHOT_KIND_UPLOADED sha256: 'x' } snapshot_data: 'a' "
           "next_offset: 5"));
  for (const ExitCode code : {ExitCode::kNotFound, ExitCode::kFailed}) {
    EXPECT_EQ(Run({"snapshot", "download", "orders:0", "--to=" + folder_ + "f"}).code, code);
  }
  EXPECT_TRUE(std::filesystem::is_empty(folder_));
}

}  // namespace

}  // namespace quorum::client::quorumctl
