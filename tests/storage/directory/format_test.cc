#include "storage/directory/format.h"

#include <gtest/gtest.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <filesystem>
#include <memory>
#include <set>
#include <string>
#include <system_error>

#include "storage/directory/data_directory.h"
#include "tests/storage/outcomes.h"
#include "tests/storage/rocksdb/store_harness.h"

namespace {

// All paths that this process has synced.
std::set<std::string>& Synced() {
  static auto* synced = new std::set<std::string>;
  return *synced;
}

}  // namespace

extern "C" int fsync(int file) {
  std::error_code error;
  const auto link = std::filesystem::read_symlink("/proc/self/fd/" + std::to_string(file), error);
  if (!error) Synced().insert(link.string());
  return static_cast<int>(syscall(SYS_fsync, file));
}

namespace quorum::storage {
namespace {

namespace fs = std::filesystem;

class FormatTest : public ::testing::Test {
 protected:
  FormatTest() : directory_(FreshPath("data")) {}

  std::string ReasonOfFormat(const FormatRequest& request) {
    const auto result = Format(directory_, request, RocksEngine());
    result_ = result.value_or(FormatResult());
    if (!result.has_value()) exit_code_ = result.error().exit_code;
    return RefusalOf(result);
  }

  const std::string directory_;
  FormatResult result_;
  int exit_code_ = 0;
};

TEST_F(FormatTest, FoundsWithItsVoters) {
  EXPECT_EQ(ReasonOfFormat(MakeRequest()), "none");
  EXPECT_FALSE(result_.already_formatted);
  const auto store = OpenOrDie(MakeOptions(directory_));
  EXPECT_EQ(store->recovered().node.key(), KeyOf(1));
  EXPECT_EQ(store->recovered().node.lanes, 4u);
  const RecoveredReplica* metadata = FindReplica(store->recovered(), kMetadataPartition);
  ASSERT_NE(metadata, nullptr);
  EXPECT_EQ(metadata->voters.Latest(), ThreeVoters());
  EXPECT_EQ(metadata->election, ElectionState{});
}

TEST_F(FormatTest, JoinsBlank) {
  EXPECT_EQ(ReasonOfFormat(MakeRequest(true)), "none");
  EXPECT_TRUE(OpenOrDie(MakeOptions(directory_))->recovered().replicas.empty());
}

TEST_F(FormatTest, MakesOnlyTheLastFolder) {
  const std::string nested = directory_ + "/a/";
  EXPECT_EQ(RefusalOf(Format(nested, MakeRequest(), RocksEngine())), kBadRequest);
  EXPECT_FALSE(fs::exists(directory_));
  fs::create_directory(directory_);
  EXPECT_EQ(RefusalOf(Format(nested, MakeRequest(), RocksEngine())), "none");
  EXPECT_EQ(ReasonOfOpen(MakeOptions(nested)), "none");
}

// The program that created the directory may not have synced its name.
TEST_F(FormatTest, TheNameOfAnExistingDirectoryIsSynced) {
  fs::create_directories(directory_);
  Synced().clear();
  EXPECT_EQ(ReasonOfFormat(MakeRequest()), "none");
  EXPECT_EQ(Synced().count(fs::canonical(fs::path(directory_).parent_path())), 1u);
  EXPECT_EQ(Synced().count(fs::canonical(directory_)), 1u);
}

TEST_F(FormatTest, FormattingTwiceIsReportedAndChangesNothing) {
  ASSERT_EQ(ReasonOfFormat(MakeRequest()), "none");
  OpenOrDie(MakeOptions(directory_));
  const std::string before = Snapshot(directory_);
  FormatRequest again = MakeRequest(true);
  again.directory = DirectoryId{77, 77};
  EXPECT_EQ(ReasonOfFormat(again), "none");
  EXPECT_TRUE(result_.already_formatted);
  EXPECT_EQ(result_.node.directory, kDirectory);
  EXPECT_EQ(Snapshot(directory_), before);
}

TEST_F(FormatTest, AnotherIdentityIsRefusedAndChangesNothing) {
  ASSERT_EQ(ReasonOfFormat(MakeRequest()), "none");
  const std::string before = Snapshot(directory_);
  FormatRequest other = MakeRequest(true);
  other.cluster_id = "other";
  EXPECT_EQ(ReasonOfFormat(other), kClusterMismatch);
  EXPECT_EQ(exit_code_, kExitIdentity);
  other = MakeRequest(true);
  other.node = NodeId(2);
  EXPECT_EQ(ReasonOfFormat(other), kNodeMismatch);
  other = MakeRequest(true);
  other.directory = DirectoryId{77, 77};
  other.directory_given = true;
  EXPECT_EQ(ReasonOfFormat(other), kDirectoryMismatch);
  EXPECT_EQ(Snapshot(directory_), before);
}

TEST_F(FormatTest, AnyOtherNonEmptyDirectoryIsRefused) {
  fs::create_directories(directory_);
  WriteFile(directory_ + "/notes.txt", "mine");
  EXPECT_EQ(ReasonOfFormat(MakeRequest()), kNotEmpty);
  EXPECT_EQ(exit_code_, kExitBadConfig);
  EXPECT_EQ(FilesBelow(directory_).size(), 1u);
}

TEST_F(FormatTest, LostAndFoundIsIgnored) {
  fs::create_directories(directory_ + "/lost+found");
  EXPECT_EQ(ReasonOfFormat(MakeRequest()), "none");
}

TEST_F(FormatTest, ADirectoryInUseIsRefused) {
  ASSERT_EQ(ReasonOfFormat(MakeRequest()), "none");
  const auto store = OpenOrDie(MakeOptions(directory_));
  EXPECT_EQ(ReasonOfFormat(MakeRequest()), kLocked);
}

TEST_F(FormatTest, RequestsOutOfRangeAreRefusedBeforeAnythingIsMade) {
  FormatRequest request = MakeRequest();
  request.cluster_id = "";
  EXPECT_EQ(ReasonOfFormat(request), kBadRequest);
  request = MakeRequest();
  request.cluster_id = std::string(256, 'x');
  EXPECT_EQ(ReasonOfFormat(request), kBadRequest);
  request = MakeRequest();
  request.node = NodeId(0);
  EXPECT_EQ(ReasonOfFormat(request), kBadRequest);
  request = MakeRequest();
  request.directory = DirectoryId{};
  EXPECT_EQ(ReasonOfFormat(request), kBadRequest);
  for (const uint32_t lanes : {0u, 1025u}) {
    request = MakeRequest();
    request.lanes = lanes;
    EXPECT_EQ(ReasonOfFormat(request), kBadRequest);
  }
  // The initial voters must name this node with this directory.
  request = MakeRequest();
  request.node = NodeId(9);
  EXPECT_EQ(ReasonOfFormat(request), kBadRequest);
  request = MakeRequest();
  request.directory = DirectoryId{9, 9};
  EXPECT_EQ(ReasonOfFormat(request), kBadRequest);
  EXPECT_EQ(exit_code_, kExitBadConfig);
  EXPECT_FALSE(fs::exists(directory_));
}

// A server refuses the directory without changing it. Format finishes it, even under another
// identity.
TEST_F(FormatTest, AHalfFormattedDirectoryIsRefusedByOpenAndFinishedByFormat) {
  const auto finished = [this](const std::string& stage) {
    const std::string before = Snapshot(directory_);
    EXPECT_EQ(ReasonOfOpen(MakeOptions(directory_)), kHalfFormatted) << stage;
    EXPECT_EQ(Snapshot(directory_), before) << stage;
    FormatRequest request = MakeRequest(true);
    request.directory = DirectoryId{77, 77};
    EXPECT_EQ(ReasonOfFormat(request), "none") << stage;
    EXPECT_FALSE(result_.already_formatted) << stage;
    EXPECT_EQ(OpenOrDie(MakeOptions(directory_))->recovered().node.directory, request.directory);
    fs::remove_all(directory_);
    fs::create_directories(directory_);
    WriteFile(LockPath(directory_), "");
  };
  fs::create_directories(directory_);
  WriteFile(LockPath(directory_), "");
  finished("lock");
  WriteFile(UnfinishedFloorPath(directory_), "FLOR");
  finished("a part of the floor");
  const auto make_floor = [this] {
    ASSERT_FALSE(AckedFloor::Create(FloorPath(directory_), kDirectory).has_value());
  };
  make_floor();
  finished("floor");
  make_floor();
  fs::create_directories(DatabasePath(directory_));
  finished("empty database folder");
  make_floor();
  OrDie(RocksDatabase::Create(DatabasePath(directory_), RocksTuning(), DieOf));
  finished("database without a marker");
}

// A directory that was in use must never count as unfinished, because Format would wipe it.
TEST_F(FormatTest, ALostDatabaseOrFloorIsDamage) {
  ASSERT_EQ(ReasonOfFormat(MakeRequest()), "none");
  const std::string current = ReadFile(DatabasePath(directory_) + "/CURRENT");
  fs::remove(DatabasePath(directory_) + "/CURRENT");
  EXPECT_EQ(ReasonOfFormat(MakeRequest()), kCorrupt);
  fs::remove(FloorPath(directory_));
  EXPECT_EQ(ReasonOfFormat(MakeRequest()), kCorrupt);
  WriteFile(DatabasePath(directory_) + "/CURRENT", current);
  EXPECT_EQ(ReasonOfOpen(MakeOptions(directory_)), kAckedFloorMissing);
}

TEST_F(FormatTest, ACrashBeforeTheFirstRaiseOfTheFloorIsHarmless) {
  ASSERT_EQ(ReasonOfFormat(MakeRequest()), "none");
  ASSERT_EQ(unlink(FloorPath(directory_).c_str()), 0);
  ASSERT_FALSE(AckedFloor::Create(FloorPath(directory_), kDirectory).has_value());
  EXPECT_EQ(ReasonOfOpen(MakeOptions(directory_)), "none");
}

}  // namespace
}  // namespace quorum::storage
