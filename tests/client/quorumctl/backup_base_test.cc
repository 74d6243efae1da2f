// `backup --base`, `backup --all`, and the modes of the files. Most tests change a small log
// between two backups, and compare what a restore uploads with the result of a full backup.

#include <sys/stat.h>

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/digest.h"
#include "base/log/record_image.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/client/fake_node.h"
#include "tests/client/quorumctl/quorumctl_fixture.h"

namespace quorum::client::quorumctl {

namespace {

using ::testing::HasSubstr;

// The one partition of every topic. An answer has one record, or the bytes of an upload.
struct SavedLog {
  void Append(const std::string& value) {
    v1::RecordBatch& batch = batches[end] = {};
    batch.set_base_offset(end++);
    batch.set_leader_epoch(epoch);
    batch.set_record_count(1);
    batch.add_records()->set_value(value);
    batch.mutable_records(0)->set_offset_delta(0);
  }

  // The records below `before` go, except those in `kept`.
  void Forget(v1::SnapshotKind snapshot, int64_t before, const std::vector<int64_t>& kept = {}) {
    std::map<int64_t, v1::RecordBatch> rest(batches.lower_bound(before), batches.end());
    RecordImageBuilder fold;
    for (const int64_t offset : kept) {
      const std::string bytes = (rest[offset] = batches.at(offset)).SerializeAsString();
      std::vector<RecordView> records;
      ASSERT_TRUE(ViewRecords(bytes, &records).ok() && fold.Add(records.at(0)).ok());
    }
    batches = rest;
    kind = snapshot;
    start = before;
    digest = DigestOf(uploaded + fold.Finish());
  }

  grpc::Status Read(const v1::ReadRequest& request, v1::ReadResponse* answer) {
    if (answers_left-- == 0) return ToStatus({google::rpc::DATA_LOSS, "RECORD_UNREADABLE"});
    // The length of a token is its offset.
    auto from = static_cast<int64_t>(request.resume_token().size());
    if (request.has_offset() && request.offset() >= start) {
      from = request.offset();
    } else if (!request.has_resume_token() && kind != v1::SNAPSHOT_KIND_UNSPECIFIED) {
      answer->mutable_snapshot_begin()->mutable_snapshot()->set_end_offset(start);
      answer->mutable_snapshot_begin()->set_kind(kind);
      answer->mutable_snapshot_begin()->set_sha256(std::string(digest.bytes()));
      answer->set_snapshot_data(uploaded);
      answer->set_next_offset(start);
      if (!uploaded.empty()) return grpc::Status::OK;
    } else if (request.has_offset()) {
      return ToStatus({google::rpc::OUT_OF_RANGE, "OFFSET_OUT_OF_RANGE"});
    }
    const auto next = batches.lower_bound(from);
    if (next != batches.end()) *answer->add_batches() = next->second;
    answer->set_next_offset(next == batches.end() ? end : next->first + 1);
    if (answer->next_offset() < start) {
      answer->mutable_resume_token()->resize(static_cast<size_t>(answer->next_offset()));
    }
    return grpc::Status::OK;
  }

  uint64_t id = 17;
  int64_t epoch = 3;
  int64_t start = 0;
  int64_t end = 1;
  std::map<int64_t, v1::RecordBatch> batches;
  v1::SnapshotKind kind = v1::SNAPSHOT_KIND_UNSPECIFIED;
  std::string uploaded;
  Digest digest;
  // One read fails after so many answers.
  int answers_left = -1;
};

class BackupBaseTest : public QuorumctlTest {
 protected:
  BackupBaseTest() {
    std::filesystem::remove_all(root_);
    Serve();
    for (const char* value : {"a", "b", "c", "d"}) log_.Append(value);
  }
  ~BackupBaseTest() override { umask(umask_before_); }

  void Serve() {
    node_.describe_cluster.Always([this](auto*, const auto&, auto* answer) {
      answer->set_cluster_id(cluster_);
      return grpc::Status::OK;
    });
    node_.list_topics.Always([this](auto*, const auto&, auto* answer) {
      for (const std::string& name : listed_) answer->add_topics()->set_name(name);
      return grpc::Status::OK;
    });
    node_.list_offsets.Always([this](auto*, const auto& request, auto* answer) {
      // Confirms that there is no second partition.
      if (request.topics(0).partitions_size() > 1) return Unknown();
      answer->add_topics()->set_topic_id(IdOf(request.topics(0).topic()));
      auto* partition = answer->mutable_topics(0)->add_partitions();
      partition->set_partition(0);
      partition->set_latest_offset(log_.end);
      partition->set_leader_epoch(log_.epoch);
      return grpc::Status::OK;
    });
    node_.describe_topic.Always([this](auto*, const auto& request, auto* answer) {
      if (request.name() == "absent") return Unknown();
      answer->mutable_topic()->set_topic_id(IdOf(request.name()));
      answer->mutable_topic()->set_partition_count(1);
      return grpc::Status::OK;
    });
    node_.read.Always([this](auto*, const auto& request, auto* answer) {
      return request.topic() == "deleted" ? Unknown() : log_.Read(request, answer);
    });
    node_.create_topic.Always([](auto*, const auto&, auto* answer) {
      answer->mutable_topic()->add_origins();
      return grpc::Status::OK;
    });
    node_.upload.Always([](auto*, const auto&, auto* answer) {
      answer->set_adopted(true);
      return grpc::Status::OK;
    });
  }

  static grpc::Status Unknown() {
    return ToStatus({google::rpc::NOT_FOUND, "UNKNOWN_TOPIC_OR_PARTITION"});
  }
  uint64_t IdOf(const std::string& name) const { return name == "orders" ? log_.id : name.size(); }

  Output Save(const std::string& to, const std::string& base = "", const char* what = "orders") {
    std::vector<std::string> words = {"backup", what, "--to=" + root_ + to};
    if (!base.empty()) words.push_back("--base=" + root_ + base);
    return Run(words);
  }

  // The content that a restore uploads, and its end.
  std::string Restored(const std::string& folder) {
    const Output output = Run({"restore", "orders", "--as=absent", "--from=" + root_ + folder});
    if (output.code != ExitCode::kDone) return output.err;
    const v1::UploadSnapshotRequest upload = node_.upload.requests().back();
    EXPECT_EQ(upload.header().sha256(), DigestOf(upload.data()).bytes());
    RecordImageParser parser;
    parser.Feed(upload.data());
    std::string story;
    while (const ImageEntry* entry = parser.Next()) {
      if (entry->application) absl::StrAppend(&story, entry->bytes, " ");
      for (const RecordView& record : entry->records) {
        absl::StrAppend(&story, record.offset.value(), record.value.value_or(""), " ");
      }
    }
    return absl::StrCat(story, upload.header().end_offset());
  }

  // Saves the next backup with the last one as its base. `why` is the reason for a whole copy.
  void ExpectNext(const std::string& content, const std::string& why = "") {
    const std::string base = absl::StrCat(generation_);
    const std::string next = absl::StrCat(++generation_);
    const std::string before = Restored(base);
    const Output output = Save(next, base);
    EXPECT_THAT(output.err, HasSubstr(why));
    EXPECT_EQ(output.err.empty(), why.empty()) << output.err;
    EXPECT_EQ(output.out.find("from the base") != std::string::npos, why.empty()) << output.out;
    EXPECT_EQ(Restored(next), content);
    Save(next + "-full");
    EXPECT_EQ(Restored(next + "-full"), content);
    EXPECT_EQ(Restored(base), before);
  }

  bool Shared(const std::string& a, const std::string& b) const {
    return std::filesystem::equivalent(root_ + a, root_ + b);
  }

  void ExpectPrivate(const std::string& folder) const {
    using std::filesystem::perms;
    EXPECT_EQ(std::filesystem::status(root_ + folder).permissions(), perms::owner_all);
    for (const auto& entry : std::filesystem::directory_iterator(root_ + folder)) {
      EXPECT_EQ(entry.status().permissions(), perms::owner_read | perms::owner_write) << entry;
    }
  }

  const mode_t umask_before_ = umask(022);
  const std::string root_ = ::testing::TempDir() + "/bases/";
  SavedLog log_;
  std::string cluster_ = "test";
  std::vector<std::string> listed_;
  int generation_ = 0;
};

TEST_F(BackupBaseTest, GrownLog_IsReadFromTheLastSavedRecordOn) {
  Save("0");
  log_.Append("e");
  const size_t reads = node_.read.requests().size();
  Save("counted", "0");
  EXPECT_EQ(node_.read.requests().size() - reads, 3u) << "two probes, and the new record";
  ExpectNext("1a 2b 3c 4d 5e 6");
  ExpectNext("1a 2b 3c 4d 5e 6");
  log_.Append("f");
  ExpectNext("1a 2b 3c 4d 5e 6f 7");
  EXPECT_TRUE(Shared("0/17-0.records", "1/17-0.part1"));
  EXPECT_TRUE(Shared("2/17-0.part1", "3/17-0.part1"));
  EXPECT_FALSE(std::filesystem::exists(root_ + "3/17-0.part2")) << "small parts are merged";
  for (const char* base : {"0", "1", "2"}) std::filesystem::remove_all(root_ + base);
  EXPECT_EQ(Restored("3"), "1a 2b 3c 4d 5e 6f 7");
}

TEST_F(BackupBaseTest, TrimmedRecords_AreNotTakenFromTheBase) {
  Save("0");
  log_.Append("e");
  log_.Forget(v1::SNAPSHOT_KIND_UNSPECIFIED, 3);
  ExpectNext("3c 4d 5e 6");
  log_.Forget(v1::SNAPSHOT_KIND_UNSPECIFIED, 5);
  ExpectNext("5e 6");
  EXPECT_TRUE(Shared("1/17-0.records", "2/17-0.part1"));
  log_.Append("f");
  log_.Forget(v1::SNAPSHOT_KIND_UNSPECIFIED, 6);
  ExpectNext("6f 7", "no longer has any record");
  log_.Forget(v1::SNAPSHOT_KIND_UNSPECIFIED, 7);
  ExpectNext("7", "no longer has any record");
}

TEST_F(BackupBaseTest, Fold_IsReusedOnlyWhileItIsTheSame) {
  Save("0");
  log_.Forget(v1::SNAPSHOT_KIND_COMPACTED, 5, {2, 4});
  ExpectNext("2b 4d 5", "another snapshot");
  log_.Append("e");
  ExpectNext("2b 4d 5e 6");
  log_.Append("f");
  ExpectNext("2b 4d 5e 6f 7");
  log_.Append("g");
  log_.Forget(v1::SNAPSHOT_KIND_COMPACTED, 8, {2, 7});
  ExpectNext("2b 7g 8", "another snapshot");
}

TEST_F(BackupBaseTest, Upload_IsReusedOnlyWhileItIsTheSame) {
  log_.uploaded = "state";
  log_.Forget(v1::SNAPSHOT_KIND_UPLOADED, 3);
  Save("0");
  log_.Append("e");
  ExpectNext("state 3c 4d 5e 6");
  log_.Forget(v1::SNAPSHOT_KIND_UPLOADED, 6);
  ExpectNext("state 6", "another snapshot");
  ExpectNext("state 6");
  log_.uploaded = "other";
  log_.Forget(v1::SNAPSHOT_KIND_UPLOADED, 6);
  ExpectNext("other 6", "another snapshot");
  log_.uploaded = "";
  log_.Append("f");
  log_.Forget(v1::SNAPSHOT_KIND_UNSPECIFIED, 6);
  ExpectNext("6f 7", "another snapshot");
}

TEST_F(BackupBaseTest, RestoredSnapshot_IsReused) {
  log_.Forget(v1::SNAPSHOT_KIND_RESTORED, 5, {1, 4});
  Save("0");
  log_.Append("e");
  ExpectNext("1a 4d 5e 6");
}

TEST_F(BackupBaseTest, RecoveredLog_IsNeverMixedWithTheLostRecords) {
  Save("0");
  log_.batches.erase(4);
  log_.end = 4;
  ExpectNext("1a 2b 3c 4", "lacks the last record");
  log_.end = 2;
  ++log_.epoch;
  for (const char* value : {"x", "c", "y"}) log_.Append(value);
  ExpectNext("1a 2x 3c 4y 5", "lacks the last record");
}

TEST_F(BackupBaseTest, RecordsInThePlaceOfLostControlRecords_AreCopied) {
  log_.end = 7;
  Save("0");
  log_.end = 5;
  for (const char* value : {"x", "y", "z"}) log_.Append(value);
  ExpectNext("1a 2b 3c 4d 5x 6y 7z 8");
}

TEST_F(BackupBaseTest, OtherTopicOrCluster_IsCopiedWhole) {
  Save("0");
  ++log_.id;
  ExpectNext("1a 2b 3c 4d 5", "created again");
  cluster_ = "other";
  ExpectNext("1a 2b 3c 4d 5", "another cluster");
  log_.end = 3;
  for (const char* value : {"x", "y"}) log_.Append(value);
  ExpectNext("1a 2b 3x 4y 5", "lacks the last record");
}

TEST_F(BackupBaseTest, DamagedPart_IsNeitherRestoredNorInherited) {
  Save("0");
  ExpectNext("1a 2b 3c 4d 5");
  const size_t created = node_.create_topic.requests().size();
  std::fstream(root_ + "1/17-0.part1") << "x";
  EXPECT_THAT(Restored("1"), HasSubstr("17-0.part1 is damaged"));
  std::filesystem::remove(root_ + "1/17-0.part1");
  EXPECT_THAT(Restored("1"), HasSubstr("17-0.part1: No such file"));
  EXPECT_EQ(node_.create_topic.requests().size(), created);
  ExpectNext("1a 2b 3c 4d 5", "17-0.part1: No such file");
}

TEST_F(BackupBaseTest, InterruptedAtAnyRead_ContinuesAndLeavesTheBase) {
  Save("0");
  for (const char* value : {"e", "f"}) log_.Append(value);
  for (int answers = 0; answers < 4; ++answers) {
    const std::string to = absl::StrCat("after-", answers);
    log_.answers_left = answers;
    EXPECT_EQ(Save(to, "0").code, ExitCode::kFailed);
    EXPECT_THAT(Save("never", to).err, HasSubstr("has not finished"));
    EXPECT_THAT(Save(to, "0").out, HasSubstr("from the base"));
    EXPECT_EQ(Restored(to), "1a 2b 3c 4d 5e 6f 7");
  }
  EXPECT_EQ(Restored("0"), "1a 2b 3c 4d 5");
  EXPECT_THAT(Save("0", "0").err, HasSubstr("holds a complete backup"));
  EXPECT_THAT(Save("never", "missing").err, HasSubstr("cannot open"));
  EXPECT_FALSE(std::filesystem::exists(root_ + "never"));
}

TEST_F(BackupBaseTest, OvertakenAfterTheReuse_DropsTheEarlierParts) {
  Save("0");
  for (const char* value : {"e", "f"}) log_.Append(value);
  log_.answers_left = 2;
  Save("1", "0");
  log_.Forget(v1::SNAPSHOT_KIND_COMPACTED, 7, {1, 6});
  Save("1", "0");
  EXPECT_EQ(Restored("1"), "1a 6f 7");
  EXPECT_FALSE(std::filesystem::exists(root_ + "1/17-0.part1"));
  EXPECT_EQ(Restored("0"), "1a 2b 3c 4d 5");
}

TEST_F(BackupBaseTest, LinkOfAKilledRun_IsNotWrittenThrough) {
  Save("0");
  log_.answers_left = 0;
  Save("1", "0");
  std::filesystem::create_hard_link(root_ + "0/17-0.records", root_ + "1/17-0.part1");
  log_.Forget(v1::SNAPSHOT_KIND_UNSPECIFIED, 3);
  ExpectNext("3c 4d 5");
}

TEST_F(BackupBaseTest, Files_ArePrivateEvenIfTheBaseIsNot) {
  log_.uploaded = "state";
  log_.Forget(v1::SNAPSHOT_KIND_UPLOADED, 4);
  Save("0");
  ExpectPrivate("0");
  chmod((root_ + "0/17-0.records").c_str(), 0644);
  ExpectNext("state 4d 5");
  std::ofstream(root_ + "1/state.partial") << "left by an older program";
  EXPECT_EQ(Run({"snapshot", "download", "orders:0", "--to=" + root_ + "1/state"}).code,
            ExitCode::kDone);
  ExpectPrivate("1");
}

TEST_F(BackupBaseTest, All_LeavesOutOnlyDeletedTopics) {
  EXPECT_EQ(Save("0", "", "--all").code, ExitCode::kNotFound);
  listed_ = {"absent", "deleted", "jobs", "orders"};
  const Output output = Save("0", "", "--all");
  EXPECT_EQ(output.code, ExitCode::kDone);
  EXPECT_EQ(output.err,
            "absent is left out: it was deleted during the backup\n"
            "deleted is left out: it was deleted during the backup\n");
  EXPECT_THAT(Run({"verify", root_ + "0"}).out,
              ::testing::MatchesRegex("verified jobs [^\n]*\nverified orders [^\n]*\n"));
  EXPECT_EQ(Save("1", "", "deleted").code, ExitCode::kNotFound);
}

TEST_F(BackupBaseTest, All_ContinuesOnlyABackupOfAllTopics) {
  listed_ = {"jobs", "orders"};
  log_.answers_left = 1;
  Save("named");
  EXPECT_THAT(Save("named", "", "--all").err, HasSubstr("other topics"));
  log_.answers_left = 1;
  EXPECT_EQ(Save("all", "", "--all").code, ExitCode::kFailed);
  listed_.emplace_back("later");
  EXPECT_EQ(Save("all", "", "--all").code, ExitCode::kDone);
  EXPECT_EQ(Restored("all"), "1a 2b 3c 4d 5");
}

TEST_F(BackupBaseTest, AllAndNames_ExcludeEachOther) {
  for (const std::vector<std::string>& words :
       {std::vector<std::string>{"backup", "--to=" + root_},
        {"backup", "orders", "--all", "--to=" + root_},
        {"restore", "orders", "--all", "--from=" + root_}}) {
    EXPECT_THAT(Run(words).err, HasSubstr("name the topics, or give --all"));
  }
}

}  // namespace

}  // namespace quorum::client::quorumctl
