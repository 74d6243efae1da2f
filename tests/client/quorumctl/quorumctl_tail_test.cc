// `quorumctl tail` against a scripted node: when it ends, and its formats for programs.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "tests/client/fake_node.h"
#include "tests/client/quorumctl/quorumctl_fixture.h"

namespace quorum::client::quorumctl {
namespace {

using ::testing::HasSubstr;

// Tells where the log ends, sends `records`, and then sends nothing until the reader leaves.
auto StandStillAt(int64_t end, const v1::TailResponse& records = v1::TailResponse()) {
  return [=](grpc::ServerContext* context, const v1::TailRequest&, TailWriter writer) {
    v1::TailResponse message;
    message.mutable_progress()->set_high_watermark(end);
    message.mutable_progress()->set_caught_up(true);
    writer->Write(message);
    if (records.has_records()) writer->Write(records);
    return HangUntilCancelled(context);
  };
}

TEST_F(QuorumctlTest, Tail_FromBeyondTheEndReportsThatAndEndsAtTheTimeout) {
  node_.tail.Always(StandStillAt(17));
  const Output output = Run({"tail", "orders:0", "--from=99", "--timeout=2s"});
  EXPECT_EQ(output.code, ExitCode::kUnreachable);
  EXPECT_EQ(output.out, "");
  EXPECT_EQ(output.err,
            "offset 99 is beyond the end of the log, which is 17\n"
            "quorumctl: tail orders:0: ended by --timeout\n"
            "  why: no record arrived in that time\n"
            "  do:  see where the log ends: quorumctl offsets orders:0\n");
}

TEST_F(QuorumctlTest, Tail_PrintsTheRecordsThatCameBeforeTheTimeout) {
  node_.tail.Always(StandStillAt(2, RecordsMessage(0, 1, 2)));
  const Output output = Run({"tail", "orders:0", "--timeout=2s", "-o", "raw"});
  EXPECT_EQ(output.code, ExitCode::kUnreachable);
  EXPECT_EQ(output.out, "v0\nv1\n");
  EXPECT_THAT(output.err, ::testing::Not(HasSubstr("beyond the end")));
}

TEST_F(QuorumctlTest, Tail_WithoutANodeReportsTheAddressAndNotTheSilence) {
  node_.Kill();
  const Output output = Run({"tail", "orders:0", "--timeout=6s"});
  EXPECT_EQ(output.code, ExitCode::kUnreachable);
  EXPECT_THAT(output.err, HasSubstr("no node could be reached at " + node_.address()));
}

TEST_F(QuorumctlTest, Tail_RawPrintsTheBytesUnchanged) {
  v1::TailResponse message = RecordsMessage(0, 1, 2);
  auto* batch = message.mutable_records()->mutable_batches(0);
  const std::string bytes("\0\xff\\ \t", 5);
  batch->mutable_records(0)->set_key("k");
  batch->mutable_records(0)->set_value(bytes);
  node_.tail.Always([message](grpc::ServerContext*, const v1::TailRequest&, TailWriter writer) {
    writer->Write(message);
    return grpc::Status::OK;
  });
  EXPECT_EQ(Run({"tail", "orders:0", "--until-end", "-o", "raw"}).out, bytes + "\nv1\n");
  EXPECT_EQ(Run({"tail", "orders:0", "--until-end", "-o", "raw", "-K", "\\t"}).out,
            "k\t" + bytes + "\n\tv1\n");
}

TEST_F(QuorumctlTest, Tail_ShowsHeaders) {
  v1::TailResponse message = RecordsMessage(0, 0, 1);
  v1::Record* record = message.mutable_records()->mutable_batches(0)->mutable_records(0);
  record->add_headers()->set_name("bare");
  v1::Header* header = record->add_headers();
  header->set_name("h");
  header->set_value("1\n");
  node_.tail.Always([message](grpc::ServerContext*, const v1::TailRequest&, TailWriter writer) {
    writer->Write(message);
    return grpc::Status::OK;
  });
  EXPECT_EQ(Run({"tail", "orders:0", "--until-end", "--print-headers"}).out,
            "         0  -             bare,h=1\\n    v0\n");
}

}  // namespace
}  // namespace quorum::client::quorumctl
