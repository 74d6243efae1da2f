// The run `tails`; see runs.h.

#include <grpc/support/time.h>
#include <grpcpp/client_context.h>
#include <grpcpp/completion_queue.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/support/byte_buffer.h>
#include <grpcpp/support/slice.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/check.h"
#include "quorum/v1/log.pb.h"
#include "tests/bench/channels.h"
#include "tests/bench/histogram.h"
#include "tests/bench/quorum_cluster.h"
#include "tests/bench/runs.h"
#include "tests/bench/tail_message.h"

namespace quorum::bench {
namespace {

constexpr size_t kTailChannelsPerNode = 4;
constexpr Duration kTailSlice = std::chrono::milliseconds(10);

// Many Tails of partition 0, which one thread reads.
class TailReaders {
 public:
  TailReaders(const Clock& clock, const System& system, const std::string& topic, size_t count)
      : clock_(clock), readers_(count), active_(count) {
    v1::TailRequest request;
    request.set_topic(topic);
    request.set_partition(0);
    request.set_latest(true);
    const grpc::Slice bytes(request.SerializeAsString());
    request_ = grpc::ByteBuffer(&bytes, 1);
    Channels channels;
    for (size_t i = 0; i < kTailChannelsPerNode; ++i) {
      for (const std::string& node : system.addresses) channels.push_back(MakeChannels(node, 1)[0]);
    }
    for (size_t i = 0; i < count; ++i) {
      Reader& reader = readers_[i];
      reader.stream = grpc::GenericStub(channels[i % channels.size()])
                          .PrepareCall(&reader.context, "/quorum.v1.LogService/Tail", &queue_);
      reader.stream->StartCall(&reader);
    }
  }

  ~TailReaders() {
    is_closing_ = true;
    for (Reader& reader : readers_) reader.context.TryCancel();
    while (active_ > 0) ReadForAMoment();
  }

  void ReadForAMoment() {
    const MonoTime end = clock_.Now() + kTailSlice;
    while (clock_.Now() < end) {
      void* tag = nullptr;
      bool is_ok = false;
      const gpr_timespec wait = gpr_time_from_nanos(kTailSlice.count(), GPR_TIMESPAN);
      if (queue_.AsyncNext(&tag, &is_ok, wait) != grpc::CompletionQueue::GOT_EVENT) return;
      Advance(static_cast<Reader*>(tag), is_ok);
    }
  }

  // Whether every Tail has had its first message.
  bool AreOpen() const { return open_ == readers_.size(); }

  // Call this while appends go on.
  nlohmann::json Report() {
    // A Tail that gets nothing has no message that could show how far it is behind.
    int64_t silence_ms = 0;
    for (const Reader& reader : readers_) {
      const int64_t since_ms = std::max(reader.last_ms, first_batch_ms_);
      silence_ms = std::max(silence_ms, clock_.WallTimeMs() - since_ms);
    }
    CHECK_GT(behind_ms_.count(), 0u) << "no Tail has got a record";
    return {{"tail_messages", behind_ms_.count()},
            {"behind_p50_ms", behind_ms_.Percentile(0.5)},
            {"behind_p99_ms", behind_ms_.Percentile(0.99)},
            {"behind_max_ms", std::max(static_cast<int64_t>(behind_ms_.max()), silence_ms)}};
  }

 private:
  // The operation of a reader that is on its way.
  enum class Step { kStart, kWrite, kFirstRead, kRead, kFinish };
  struct Reader {
    grpc::ClientContext context;
    std::unique_ptr<grpc::GenericClientAsyncReaderWriter> stream;
    grpc::ByteBuffer message;
    grpc::Status status;
    Step step = Step::kStart;
    // The wall time of the last message with records.
    int64_t last_ms = 0;
  };

  void Advance(Reader* reader, bool is_ok) {
    if (reader->step == Step::kFinish) {
      CHECK(is_closing_) << "a Tail has ended: " << reader->status.error_message();
      --active_;
    } else if (!is_ok) {
      reader->step = Step::kFinish;
      reader->stream->Finish(&reader->status, reader);
    } else if (reader->step == Step::kStart) {
      reader->step = Step::kWrite;
      reader->stream->WriteLast(request_, grpc::WriteOptions(), reader);
    } else {
      if (reader->step == Step::kFirstRead) ++open_;
      if (reader->step != Step::kWrite) Note(reader);
      reader->step = reader->step == Step::kWrite ? Step::kFirstRead : Step::kRead;
      reader->stream->Read(&reader->message, reader);
    }
  }

  void Note(Reader* reader) {
    const std::optional<int64_t> made_ms = TimeOfFirstBatch(&reader->message);
    if (!made_ms.has_value()) return;
    if (behind_ms_.count() == 0) first_batch_ms_ = *made_ms;
    reader->last_ms = clock_.WallTimeMs();
    behind_ms_.Record(static_cast<uint64_t>(std::max<int64_t>(0, reader->last_ms - *made_ms)));
  }

  const Clock& clock_;
  grpc::ByteBuffer request_;
  grpc::CompletionQueue queue_;
  std::vector<Reader> readers_;
  size_t active_;
  size_t open_ = 0;
  bool is_closing_ = false;
  int64_t first_batch_ms_ = 0;
  Histogram behind_ms_;
};

bool HasInputEnded() {
  pollfd input{STDIN_FILENO, POLLIN, 0};
  return poll(&input, 1, 0) > 0;
}

}  // namespace

nlohmann::json RunTails(const Clock& clock, const System& system, const std::string& topic,
                        uint32_t partitions, size_t count) {
  QuorumCluster cluster(clock, system.addresses);
  cluster.CreateTopic(topic, partitions);
  cluster.WaitForLeaders(topic, partitions);
  TailReaders readers(clock, system, topic, count);
  const MonoTime deadline = clock.Now() + std::chrono::minutes(1);
  while (!readers.AreOpen()) {
    CHECK(clock.Now() < deadline) << "the Tails did not open within a minute";
    readers.ReadForAMoment();
  }
  Announce("ready");
  while (!HasInputEnded()) readers.ReadForAMoment();
  return readers.Report();
}

}  // namespace quorum::bench
