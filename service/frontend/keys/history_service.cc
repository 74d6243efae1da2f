#include "service/frontend/keys/history_service.h"

#include <google/protobuf/util/time_util.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/plant.h"
#include "base/task.h"
#include "base/text/quantities.h"
#include "quorum/v1/history.pb.h"
#include "service/frontend/keys/table/key_records.h"
#include "service/frontend/keys/table/key_tables.h"
#include "service/frontend/keys/table/key_tokens.h"
#include "service/frontend/keys/table/key_topic.h"
#include "service/frontend/read/handlers.h"
#include "service/frontend/read/reading.h"
#include "service/frontend/routing/topic_ids.h"
#include "service/rpc/call_deadline.h"
#include "service/rpc/dispatch/caller.h"

namespace quorum::frontend {
namespace {

using google::protobuf::util::TimeUtil;
using HistoryCall = ClientCall<v1::HistoryRequest, v1::HistoryResponse>;
using LeaderOffsets = v1::ListOffsetsResponse::Topic;
using LeaderOffsetsDone = std::function<void(const grpc::Status&, const LeaderOffsets&)>;

constexpr uint64_t kHistoryScanBytes = uint64_t{16} << 20;
// The reads of a page double from this size, so that a short page does not pay for a long read.
constexpr uint64_t kHistoryReadBytesMin = 32 << 10;

int64_t CompleteSinceMs(const LeaderOffsets& offsets) {
  int64_t latest = 0;
  for (const auto& entry : offsets.partitions()) {
    latest = std::max(latest, TimeUtil::TimestampToMilliseconds(entry.complete_since()));
  }
  return latest;
}

// Fills one page, and scans the partitions in order. `at_` is all that the next page needs, so it
// becomes the page token.
class HistoryFlow {
 public:
  HistoryFlow(ReadParts& readers, SnapshotMarks& marks, const HistoryCall& call,
              const KeyTopic& topic, HistoryFilter filter)
      : readers_(readers), marks_(marks), call_(call), topic_(topic), filter_(std::move(filter)) {
    topic_.options.may_forward = true;
    const MonoTime now = call.parts.clock.Now();
    page_ends_at_ = now + (topic.options.deadline - now) / 4;
  }

  Task<grpc::Status> FillPage(std::optional<HistoryToken> token) {
    const auto all = topic_.PartitionsOf(filter_.keys);
    if (!all) co_return all.error().ToGrpc();
    at_ = token.value_or(HistoryToken{topic_.view->id, 0, all->front()});
    if (auto error = CheckTopicId(topic_.options, *topic_.view, at_.topic))
      co_return error->ToGrpc();
    if (at_.partition < all->front() || at_.partition > all->back()) {
      co_return InvalidField("page_token", "names a partition that the topic lacks").ToGrpc();
    }
    if (is_confined_ && !at_.image_token.empty()) {
      co_return InvalidField("page_token", "was not given to this caller: begin again").ToGrpc();
    }
    if (!token.has_value()) {
      // A time that any partition cannot serve fails the call before it has returned an entry.
      const auto [status, offsets] = co_await AskLeaders(*all, std::nullopt);
      if (!status.ok()) co_return status;
      at_.complete_since_ms = CompleteSinceMs(offsets);
      if (!Reaches(offsets)) co_return Compacted(offsets);
    }
    do {
      const grpc::Status& status = co_await ScanPartition();
      if (!status.ok()) co_return status;
    } while (at_.partition <= all->back() && !IsPageDone());
    response_.set_topic_id(at_.topic.value());
    if (at_.complete_since_ms > 0) {
      EncodeTime(at_.complete_since_ms, response_.mutable_complete_since());
    }
    if (is_confined_) at_.image_token.clear();
    if (at_.partition <= all->back()) response_.set_next_page_token(FormatToken(at_, filter_));
    co_return grpc::Status::OK;
  }

 private:
  using Asked =
      CompletionAwaiter<std::function<void(LeaderOffsetsDone)>, grpc::Status, LeaderOffsets>;

  Asked AskLeaders(std::vector<uint32_t> partitions, std::optional<int64_t> timestamp_ms) {
    return Asked([this, partitions = std::move(partitions), timestamp_ms](LeaderOffsetsDone done) {
      AskLeaderOffsets(call_.parts, topic_, partitions, timestamp_ms, std::move(done));
    });
  }

  // Reads until the page is done, or `at_` stands at the beginning of a partition.
  //
  // The records up to `at_.image_end` come from the snapshot, and the others from the log. Any
  // other snapshot means that a compaction has overtaken the scan, and the call fails, because it
  // would skip changes. Only a scan from offset 0 that has read nothing yet begins again instead.
  Task<grpc::Status> ScanPartition() {
    const auto [asked, offsets] =
        co_await AskLeaders({at_.partition}, has_begun() ? std::nullopt : filter_.since_ms);
    if (!asked.ok()) co_return asked;
    if (const grpc::Status status = Open(offsets); !status.ok()) co_return status;
    do {
      const auto [status, page] = co_await Completion<grpc::Status, v1::ReadResponse>(
          [this](auto done) { ReadPage(readers_, topic_.options, NextRead(), done); });
      if (!status.ok()) co_return status;
      const size_t scanned = page.ByteSizeLong();
      response_.set_scanned_bytes(response_.scanned_bytes() + scanned);
      if (const auto& caller = call_.context.caller()) caller->NoteScanned(scanned);
      const Offset image_end(page.snapshot_begin().snapshot().end_offset());
      // Only the first Read of a snapshot has no token, and a page that ended in it repeats it.
      const bool expects_image = at_.image_token.empty() && at_.next < at_.image_end;
      if (at_.next == Offset(0) && at_.image_token.empty() && !filter_.since_ms.has_value()) {
        // The leader has vouched for no newer snapshot than its own.
        if (image_end > leaders_image_end_) co_return EnterPartition(at_.partition);
        at_.image_end = image_end;
      } else if ((expects_image ? image_end != at_.image_end : page.has_snapshot_begin()) &&
                 !Planted(Plant::kHistoryPassesReset)) {
        const auto [known, now] = co_await AskLeaders({at_.partition}, std::nullopt);
        co_return known.ok() ? Compacted(now) : known;
      }
      if (const auto error = TakeRecords(page)) co_return error->ToGrpc();
      if (at_.next >= at_.end.offset) co_return EnterPartition(at_.partition + 1);
    } while (!IsPageDone());
    if (is_confined_ && !at_.image_token.empty()) marks_.Add(Snapshot(), passed_, at_.image_token);
    co_return grpc::Status::OK;
  }

  bool Reaches(const LeaderOffsets& offsets) const {
    return CompleteSinceMs(offsets) <=
           filter_.since_ms.value_or(filter_.until_ms.value_or(INT64_MAX));
  }
  bool has_begun() const { return at_.end.epoch > Epoch(0); }

  // The first time fixes `at_.end`, so that later writes cannot prolong the scan. Later pages only
  // check that no recovery has replaced the log.
  grpc::Status Open(const LeaderOffsets& offsets) {
    const v1::ListOffsetsResponse::Partition& own = offsets.partitions(0);
    if (!has_begun()) {
      if (!Reaches(offsets)) return Compacted(offsets);
      at_.end = {Offset(own.latest_offset()), Epoch(own.leader_epoch())};
      at_.next = Offset(own.timestamp_offset());
      // A compaction may have come since the first page.
      at_.complete_since_ms = std::max(at_.complete_since_ms, CompleteSinceMs(offsets));
      leaders_image_end_ = Offset(own.earliest_offset());
    } else if (GenerationOf(Epoch(own.leader_epoch())) != GenerationOf(at_.end.epoch)) {
      return CallError(v1::ERROR_REASON_RECORDS_LOST,
                       "a recovery from a lost majority has come between the pages: begin again")
          .With("offset", at_.end.offset.value())
          .With("last_epoch", at_.end.epoch.value())
          .ToGrpc();
    }
    if (is_confined_ && at_.next < at_.image_end) {
      std::tie(passed_, at_.image_token) = marks_.Before(Snapshot(), at_.next);
    }
    return grpc::Status::OK;
  }

  SnapshotMarks::Snapshot Snapshot() const {
    return {{at_.topic, at_.partition}, GenerationOf(at_.end.epoch), at_.image_end};
  }

  v1::ReadRequest NextRead() const {
    v1::ReadRequest request;
    request.set_topic(topic_.view->name);
    request.set_topic_id(at_.topic.value());
    request.set_partition(at_.partition);
    request.set_min_offset(at_.end.offset.value());
    request.set_end_offset(at_.end.offset.value());
    if (!at_.image_token.empty()) {
      request.set_resume_token(at_.image_token);
    } else {
      request.set_offset(at_.next < at_.image_end ? 0 : at_.next.value());
    }
    request.set_max_bytes(
        static_cast<int64_t>(std::max(kHistoryReadBytesMin, response_.scanned_bytes())));
    return request;
  }

  std::optional<CallError> TakeRecords(const v1::ReadResponse& page) {
    const size_t bytes_before = entry_bytes_;
    bool took_all = true;
    Offset passed = passed_;
    auto error = VisitPageKeys(page, [&](const RecordView& record, int64_t appended_ms) {
      took_all = took_all && Take(record, appended_ms);
      passed = record.offset + 1;
    });
    if (error.has_value()) return error;
    if (entry_bytes_ > bytes_before) {
      // The response is in memory twice until gRPC has sent it: as a message, and as its bytes.
      auto charge = TakeForResponse(call_.parts, 2 * (entry_bytes_ - bytes_before));
      if (!charge) return NoMemoryForReaders();
      call_.context.Keep(Share(std::move(charge)));
    }
    if (took_all) {
      at_.next = std::max(at_.next, Offset(page.next_offset()));
      at_.image_token = page.resume_token();
      passed_ = passed;
    }
    return std::nullopt;
  }

  // Returns false if the scan must stop before this record.
  bool Take(const RecordView& record, int64_t appended_ms) {
    if (record.offset < at_.next) return true;
    const bool in_image = record.offset < at_.image_end;
    const int64_t time_ms =
        in_image || Planted(Plant::kHistoryTrustsWritersTime) ? record.timestamp_ms : appended_ms;
    if (!in_image && time_ms >= filter_.until_ms.value_or(INT64_MAX)) {
      at_.next = at_.end.offset;
      return false;
    }
    const v1::HistoryRequest& request = call_.request;
    const EntryMaker maker{{at_.topic, at_.partition},
                           topic_.view->policy.leases_keys,
                           !request.keys_only(),
                           request.binary()};
    const bool is_renewal = !in_image && maker.leases_keys && MarksOf(record.bytes).renewal;
    if (filter_.keys.Matches(*record.key) && !is_renewal &&
        time_ms >= filter_.since_ms.value_or(INT64_MIN)) {
      if (IsFull()) return false;
      v1::KeyEntry& entry = *response_.add_entries() = maker.Make(record);
      EncodeTime(time_ms, entry.mutable_time());
      entry_bytes_ += entry.ByteSizeLong();
    }
    at_.next = record.offset + 1;
    return true;
  }

  grpc::Status EnterPartition(uint32_t partition) {
    at_ = {at_.topic, at_.complete_since_ms, partition};
    passed_ = Offset(0);
    return grpc::Status::OK;
  }

  bool IsFull() const {
    const auto asked = static_cast<size_t>(call_.request.page_size());
    const size_t entries_max = asked > 0 ? asked : call_.parts.limits.key_page_entries_max;
    return static_cast<size_t>(response_.entries_size()) >= entries_max ||
           entry_bytes_ >= kKeyPageBytes;
  }
  bool IsPageDone() const {
    return IsFull() || response_.scanned_bytes() >= kHistoryScanBytes ||
           call_.parts.clock.Now() >= page_ends_at_;
  }

  grpc::Status Compacted(const LeaderOffsets& offsets) const {
    const std::string time =
        text::FormatTime(std::max(at_.complete_since_ms, CompleteSinceMs(offsets)));
    const CleanupPolicy& policy = topic_.view->policy;
    const std::string setting = policy.keeps_history()
                                    ? absl::StrCat("history.ms=", policy.history_ms,
                                                   " and history.bytes=", policy.history_bytes)
                                    : "no history.ms";
    const bool is_capped = policy.compaction_lag_ms.value_or(INT64_MAX) / 4 < policy.history_ms;
    const std::string cap =
        is_capped ? absl::StrCat(", but max.compaction.lag.ms=", *policy.compaction_lag_ms,
                                 " caps the history at a quarter of that time")
                  : "";
    CallError error(v1::ERROR_REASON_HISTORY_COMPACTED,
                    absl::StrCat(has_begun() ? "a compaction has overtaken the scan: " : "",
                                 "the history of ", topic_.view->name, " is complete only since ",
                                 time, "; the topic has ", setting, cap));
    if (is_capped) error.With("capped_by", "max.compaction.lag.ms");
    return error.With("complete_since", time).ToGrpc();
  }

  ReadParts& readers_;
  SnapshotMarks& marks_;
  const HistoryCall call_;
  v1::HistoryResponse& response_ = *call_.response;
  KeyTopic topic_;
  const HistoryFilter filter_;
  const bool is_confined_ = IsConfined(call_.options.caller.get());
  // Slow disks and far leaders make a page short, instead of failing it.
  MonoTime page_ends_at_;
  HistoryToken at_;
  // The records before `at_.image_token` lie below this offset. No token of a client sets it.
  Offset passed_;
  Offset leaders_image_end_;
  size_t entry_bytes_ = 0;
};

// Batches have whole milliseconds, so rounding up keeps the meaning of both bounds.
std::optional<int64_t> BoundMs(bool is_present, const google::protobuf::Timestamp& time) {
  if (!is_present) return std::nullopt;
  return std::max<int64_t>(0, time.seconds() * 1000 + (time.nanos() + 999'999) / 1'000'000);
}

std::optional<CallError> CheckHistory(const v1::HistoryRequest& request, size_t entries_max) {
  if (request.page_size() < 0 || static_cast<size_t>(request.page_size()) > entries_max) {
    return InvalidField("page_size", absl::StrCat("must be in [0, ", entries_max, "]"));
  }
  constexpr char kTimeRule[] = "must be a time in the years 1 to 9999";
  if (!TimeUtil::IsTimestampValid(request.since())) return InvalidField("since", kTimeRule);
  if (!TimeUtil::IsTimestampValid(request.until())) return InvalidField("until", kTimeRule);
  if (request.has_since() && request.has_until() && request.until() < request.since()) {
    return InvalidField("until", "must not lie before since");
  }
  return std::nullopt;
}

void ServeHistory(ReadParts& readers, SnapshotMarks& marks, const HistoryCall& call) {
  const v1::HistoryRequest& request = call.request;
  if (const auto error = CheckHistory(request, call.parts.limits.key_page_entries_max))
    return call.Fail(*error);
  const HistoryFilter filter{FilterAskedBy(request), BoundMs(request.has_since(), request.since()),
                             BoundMs(request.has_until(), request.until())};
  const std::optional<HistoryToken> token = ParseHistoryToken(request.page_token(), filter);
  if (!token.has_value() && !request.page_token().empty()) {
    return call.Fail(InvalidField(
        "page_token",
        "is not the next_page_token of a History with these keys, times and partition"));
  }
  AskedTopic asked = TopicAskedBy(request, /*needs_all=*/true);
  asked.service = "HistoryService";
  if (token.has_value() && !asked.id.has_value()) asked.id = token->topic;
  const auto start = [&readers, &marks, call, filter, token](const KeyTopic& topic) {
    const auto flow = std::make_shared<HistoryFlow>(readers, marks, call, topic, filter);
    flow->FillPage(token).Start([flow, call](const grpc::Status& status) { call.Finish(status); });
  };
  FindKeyTopic(call.parts, call.options, asked, start,
               [call](const CallError& error) { call.Fail(error); });
}

}  // namespace

HistoryService::HistoryService(KeyTables& tables)
    : ClientService("quorum.v1.HistoryService", tables.parts()) {
  AddCall<v1::HistoryRequest, v1::HistoryResponse>(
      "History", [this, &readers = tables.readers()](const auto& call) {
        ServeHistory(readers, marks_, call);
      });
}

}  // namespace quorum::frontend
