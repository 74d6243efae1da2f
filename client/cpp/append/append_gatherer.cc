#include "client/cpp/append/append_gatherer.h"

#include <google/protobuf/io/coded_stream.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <iterator>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "client/cpp/calls/calls.h"

namespace quorum::client {
namespace {

using BatchResponse = v1::AppendBatchResponse;

// With two requests on their way, new batches gather. A request counts only while it is young, so
// that neither a long round trip nor a partition without a leader limits the others.
constexpr size_t kYoungRequestsMax = 2;
constexpr Duration kYoungAge = std::chrono::milliseconds(10);
// The node ends a stream that is idle for a second.
constexpr Duration kIdleStreamMax = std::chrono::milliseconds(500);
// A request takes no further batch above these limits, which are far below those of a node.
constexpr size_t kRequestBytesMax = size_t{1} << 20;
constexpr size_t kRequestBatchesMax = 2'000;

bool HaveOneTopic(const v1::AppendRequest& a, const v1::AppendRequest& b) {
  return a.topic() == b.topic() && a.has_topic_id() == b.has_topic_id() &&
         a.topic_id() == b.topic_id();
}

void AddMessageField(int number, const std::string& message, std::string* out) {
  std::array<uint8_t, 5> size = {};
  const uint8_t* const end = google::protobuf::io::CodedOutputStream::WriteVarint32ToArray(
      static_cast<uint32_t>(message.size()), size.data());
  out->push_back(MessageTag(number));
  out->append(reinterpret_cast<const char*>(size.data()), static_cast<size_t>(end - size.data()));
  out->append(message);
}

// Adds the batch to an encoded AppendBatchRequest.Topic.
void AddBatchEntry(const ProducerBatch& batch, std::string* topic) {
  using Entry = v1::AppendBatchRequest::Partition;
  const v1::AppendRequest& from = batch.request;
  Entry entry;
  entry.set_partition(from.partition());
  if (from.has_leader_epoch()) entry.set_leader_epoch(from.leader_epoch());
  if (from.has_expected_offset()) entry.set_expected_offset(from.expected_offset());
  entry.set_same_keys(from.same_keys());
  *entry.mutable_producer() = from.producer();
  std::string bytes = entry.SerializeAsString();
  const size_t begin = bytes.size();
  bytes.reserve(begin + batch.record_bytes);
  for (const PendingAppendPointer& append : batch.appends) bytes += append->encoded;
  // Records have another field number here.
  char* const records = bytes.data() + begin;
  google::protobuf::io::CodedInputStream input(reinterpret_cast<const uint8_t*>(records),
                                               static_cast<int>(bytes.size() - begin));
  for (int64_t i = 0; i < batch.record_count; ++i) {
    records[input.CurrentPosition()] = MessageTag(Entry::kRecordsFieldNumber);
    int size = 0;
    CHECK(input.Skip(1) && input.ReadVarintSizeAsInt(&size) && input.Skip(size));
  }
  AddMessageField(v1::AppendBatchRequest::Topic::kPartitionsFieldNumber, bytes, topic);
}

Result<v1::AppendResponse> ResultOfEntry(const BatchResponse::Partition& entry) {
  if (entry.has_refused()) return ErrorFromStatus(entry.refused());
  if (entry.has_unknown()) return ErrorFromStatus(entry.unknown());
  const BatchResponse::Committed& from = entry.committed();
  v1::AppendResponse response;
  if (from.has_base_offset()) response.set_base_offset(from.base_offset());
  if (from.has_leader_epoch()) response.set_leader_epoch(from.leader_epoch());
  if (from.has_leader_id()) response.set_leader_id(from.leader_id());
  if (from.has_topic_id()) response.set_topic_id(from.topic_id());
  response.set_duplicate(from.duplicate());
  return response;
}

void Deliver(GatheredAppend* append, std::optional<Result<v1::AppendResponse>> result) {
  if (append->done) std::exchange(append->done, nullptr)(std::move(result));
}

}  // namespace

bool AppendGatherer::Add(const std::shared_ptr<GatheredAppend>& append) {
  if (closed_) return false;
  queue_.push_back(append);
  // The other partitions of this turn of the loop join the request.
  if (!flush_.has_value()) FlushAfter(Duration(0));
  return true;
}

void AppendGatherer::Close() {
  closed_ = true;
  if (flush_.has_value()) loop_.CancelTimer(*flush_);
  for (const auto& [number, busy] : std::exchange(busy_, {})) busy.stream->Abandon();
  for (const TimedStream& idle : std::exchange(idle_, {})) idle.stream->Abandon();
  queue_.clear();
}

void AppendGatherer::FlushAfter(Duration delay) {
  if (flush_.has_value()) loop_.CancelTimer(*flush_);
  flush_ = loop_.RunAfter(delay, [self = shared_from_this()] {
    self->flush_.reset();
    self->Flush();
  });
}

void AppendGatherer::Flush() {
  while (!queue_.empty()) {
    if (busy_.size() >= kYoungRequestsMax) {
      const MonoTime since = std::prev(busy_.end(), kYoungRequestsMax)->second.since;
      const Duration wait = since + kYoungAge - loop_.Now();
      if (wait > Duration(0)) return FlushAfter(wait);
    }
    Appends appends = TakeRequest();
    if (!appends.empty()) Send(std::move(appends));
  }
}

AppendGatherer::Appends AppendGatherer::TakeRequest() {
  Appends taken;
  std::deque<std::shared_ptr<GatheredAppend>> left;
  std::set<std::pair<uint32_t, std::string_view>> named;
  size_t bytes = 0;
  for (; !queue_.empty() && taken.size() < kRequestBatchesMax; queue_.pop_front()) {
    std::shared_ptr<GatheredAppend>& next = queue_.front();
    if (!next->done) continue;
    if (!named.emplace(next->batch->request.partition(), next->batch->request.topic()).second) {
      left.push_back(std::move(next));
      continue;
    }
    bytes += next->batch->request_bytes();
    if (bytes > kRequestBytesMax && !taken.empty()) break;
    taken.push_back(std::move(next));
  }
  queue_.insert(queue_.begin(), left.begin(), left.end());
  return taken;
}

void AppendGatherer::Send(Appends appends) {
  std::stable_sort(appends.begin(), appends.end(), [](const auto& a, const auto& b) {
    return a->batch->request.topic() < b->batch->request.topic();
  });
  v1::AppendBatchRequest request;
  // The node gets a little less time, so that its own answer still arrives.
  SetTimeout(&request, timeout_ - std::min<Duration>(timeout_ / 10, std::chrono::seconds(1)));
  std::string bytes = request.SerializeAsString();
  for (size_t i = 0; i < appends.size();) {
    const v1::AppendRequest& first = appends[i]->batch->request;
    v1::AppendBatchRequest::Topic topic;
    topic.set_topic(first.topic());
    if (first.has_topic_id()) topic.set_topic_id(first.topic_id());
    std::string topic_bytes = topic.SerializeAsString();
    for (; i < appends.size() && HaveOneTopic(first, appends[i]->batch->request); ++i) {
      AddBatchEntry(*appends[i]->batch, &topic_bytes);
      appends[i]->sent = true;
    }
    AddMessageField(v1::AppendBatchRequest::kTopicsFieldNumber, topic_bytes, &bytes);
  }
  const std::shared_ptr<AppendStream> stream = TakeStream();
  const uint64_t number = ++requests_;
  busy_[number] = {stream, loop_.Now()};
  stream->Send(bytes, timeout_, [self = shared_from_this(), number, appends](const auto& result) {
    self->OnAnswer(number, appends, result);
  });
}

std::shared_ptr<AppendStream> AppendGatherer::TakeStream() {
  for (; !idle_.empty() && loop_.Now() - idle_.front().since > kIdleStreamMax; idle_.pop_front()) {
    idle_.front().stream->Abandon();
  }
  if (idle_.empty()) return AppendStream::Open(loop_, node_);
  std::shared_ptr<AppendStream> newest = std::move(idle_.back().stream);
  idle_.pop_back();
  return newest;
}

void AppendGatherer::OnAnswer(uint64_t number, const Appends& appends,
                              const Result<BatchResponse>& result) {
  const std::shared_ptr<AppendStream> stream = busy_.extract(number).mapped().stream;
  if (!queue_.empty()) FlushAfter(Duration(0));
  if (!result.ok()) {
    stream->Abandon();
    return OnFailure(appends, result.error());
  }
  idle_.push_back({stream, loop_.Now()});
  // The entries of an answer are in the order of the request.
  std::vector<const BatchResponse::Partition*> entries;
  for (const BatchResponse::Topic& topic : result.value().topics()) {
    for (const BatchResponse::Partition& entry : topic.partitions()) entries.push_back(&entry);
  }
  for (size_t i = 0; i < appends.size(); ++i) {
    if (!appends[i]->done) continue;
    const bool fits = entries.size() == appends.size() &&
                      entries[i]->partition() == appends[i]->batch->request.partition();
    Deliver(appends[i].get(),
            fits ? ResultOfEntry(*entries[i])
                 : ClientError(google::rpc::INTERNAL, "malformed response: wrong partitions"));
  }
}

void AppendGatherer::OnFailure(const Appends& appends, const Error& error) {
  // The other streams have probably ended for the same reason.
  for (const TimedStream& idle : std::exchange(idle_, {})) idle.stream->Abandon();
  const bool refused = ProvesRefusal(error);
  // The node has ended the stream, and would take the request on a new one.
  const bool stream_ended = refused && error.reason == v1::ERROR_REASON_THROTTLED &&
                            error.retry_delay.value_or(Duration(0)) == Duration(0);
  // One batch may be the cause, which only a call for each can tell.
  const bool invalid = refused && error.reason == v1::ERROR_REASON_INVALID_REQUEST;
  Appends again;
  for (const std::shared_ptr<GatheredAppend>& append : appends) {
    if (refused) append->sent = false;
    if (stream_ended && !std::exchange(append->requeued, true)) {
      again.push_back(append);
    } else if (stream_ended || invalid) {
      Deliver(append.get(), std::nullopt);
    } else {
      Deliver(append.get(), error);
    }
  }
  if (again.empty() || closed_) return;
  queue_.insert(queue_.begin(), again.begin(), again.end());
  FlushAfter(Duration(0));
}

}  // namespace quorum::client
