#include "service/frontend/keys/get.h"

#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/key_hash.h"
#include "service/frontend/keys/table/key_records.h"
#include "service/frontend/keys/table/key_topic.h"
#include "service/frontend/keys/table/table_read.h"
#include "service/frontend/read/reading.h"
#include "service/frontend/read/text_records.h"
#include "service/frontend/routing/leader_watermark.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/frontend/routing/topic_ids.h"

namespace quorum::frontend {
namespace {

using GetCall = ClientCall<v1::GetRequest, v1::GetResponse>;

// Checks the request as that of a Tail, whose fields have the same names and ranges.
std::expected<TailStart, CallError> CheckGet(const v1::GetRequest& request) {
  if (request.key_kind_case() == v1::GetRequest::KEY_KIND_NOT_SET) {
    return std::unexpected(InvalidField("key", "one of key and binary_key is required"));
  }
  if (request.place_case() == v1::GetRequest::PLACE_NOT_SET) {
    return std::unexpected(
        InvalidField("partition", "one of partition and partition_count is required"));
  }
  if (request.has_partition_count() && request.partition_count() == 0) {
    return std::unexpected(InvalidField("partition_count", "must be at least 1"));
  }
  v1::TailRequest tail;
  tail.set_topic(request.topic());
  tail.set_partition(request.partition());
  tail.set_offset(0);
  tail.set_end_offset(0);
  if (request.has_topic_id()) tail.set_topic_id(request.topic_id());
  tail.set_min_offset(request.min_offset());
  tail.set_linearizable(!request.stale_ok());
  return CheckTail(tail);
}

// With `partition_count`, also sets the partition of `start`.
std::optional<CallError> CheckTopicOfGet(const GetCall& call, const CallOptions& options,
                                         TailStart* start) {
  const v1::GetRequest& request = call.request;
  const auto found = LookUp(call.parts, options, request.topic(), 0, TopicIdIn(request));
  if (!found) return found.error();
  if (found->policy != CleanupPolicy::Kind::kCompact) {
    return CallError(v1::ERROR_REASON_WRONG_CLEANUP_POLICY,
                     absl::StrCat("Get needs a topic with cleanup.policy=compact: use Tail, or ",
                                  kCreateKeyTopic));
  }
  FoundPartition named = *found;
  named.id.index = request.partition();
  if (request.has_partition()) return CheckKeyPlace(named, "partition", KeyIn(request));
  start->partition.index =
      PartitionOfKey(named.partitioner, KeyIn(request), request.partition_count());
  return CheckPartitionCount(options, request.topic(), named, request.partition_count());
}

std::optional<v1::TextRecord> FindRecord(const Refreshed& refreshed, const std::string& key) {
  const std::optional<RecordView> row = refreshed.Find(key);
  v1::Record record;
  if (!row.has_value()) return std::nullopt;
  CHECK(record.ParseFromArray(row->bytes.data(), static_cast<int>(row->bytes.size())));
  v1::RecordBatch batch;
  batch.set_base_offset(row->offset.value() - record.offset_delta());
  batch.set_leader_epoch(row->epoch.value());
  batch.set_base_timestamp_ms(row->timestamp_ms);
  return TextRecordOf(batch, std::move(record));
}

RecordView ViewOf(const v1::TextRecord& record) {
  return {
      Offset(record.offset()), Epoch(record.leader_epoch()), 0, KeyIn(record), ValueIn(record), {}};
}

class RoutedGet final : public TableRead {
 public:
  // `request` and `response` must live until `done` has run.
  RoutedGet(KeyTables& tables, const CallOptions& options, Target target, StatusDone done,
            const v1::GetRequest& request, v1::GetResponse* response)
      : TableRead(tables, options, std::move(target), std::move(done)),
        request_(request),
        response_(*response) {}

 private:
  bool Use(const Refreshed& refreshed) override {
    if (std::optional<v1::TextRecord> record = FindRecord(refreshed, KeyIn(request_))) {
      if (!Reserve(record->SpaceUsedLong())) return false;
      response_.set_version(VersionOf(target().partition.topic, ViewOf(*record)));
      *response_.mutable_record() = *std::move(record);
    }
    response_.set_partition(target().partition.index);
    response_.set_next_offset(refreshed.end.offset.value());
    if (refreshed.end.epoch > Epoch(0)) response_.set_leader_epoch(refreshed.end.epoch.value());
    response_.set_topic_id(target().partition.topic.value());
    response_.set_scanned_bytes(refreshed.scanned_bytes);
    return true;
  }

  void TryAt(NodeId /*target*/, const std::shared_ptr<PeerChannel>& channel) override {
    Forward<v1::GetResponse>(*channel, request_, [this](v1::GetResponse response) {
      if (!Reserve(response.record().SpaceUsedLong())) return false;
      response_ = std::move(response);
      return true;
    });
  }

  const v1::GetRequest& request_;
  v1::GetResponse& response_;
};

// KeyService.Get. Other nodes get it as a Get of LogService, which can name an offset.
class RoutedGetKey final : public TableRead {
 public:
  RoutedGetKey(KeyTables& tables, const CallOptions& options, Target target,
               const ServedCall<v1::GetKeyRequest, v1::GetKeyResponse>& call)
      : TableRead(tables, options, std::move(target),
                  [answer = call.answer](const grpc::Status& status) { answer->Finish(status); }),
        binary_(call.request.binary()),
        response_(*call.response) {}

 private:
  bool Use(const Refreshed& refreshed) override {
    const std::optional<RecordView> row = refreshed.Find(*target().scan_key);
    return !row.has_value() || Take(*row, MarksOf(row->bytes));
  }

  void TryAt(NodeId /*target*/, const std::shared_ptr<PeerChannel>& channel) override {
    v1::GetRequest request;
    request.set_topic(target().topic);
    request.set_binary_key(*target().scan_key);
    Forward<v1::GetResponse>(*channel, std::move(request), [this](const v1::GetResponse& response) {
      LeaseMarks marks;
      for (const v1::TextHeader& header : response.record().headers()) {
        ReadMark(header.name(), header.value(), &marks);
      }
      return !response.has_record() || Take(ViewOf(response.record()), marks);
    });
  }

  bool Take(const RecordView& record, const LeaseMarks& marks) {
    if (!Reserve(sizeof(v1::KeyEntry) + record.key->size() + record.value->size())) return false;
    const EntryMaker maker{partition().id, partition().leases_keys, /*with_values=*/true, binary_};
    *response_.mutable_entry() = maker.Make(record, maker.leases_keys ? marks : LeaseMarks());
    return true;
  }

  const bool binary_;
  v1::GetKeyResponse& response_;
};

void StartGet(KeyTables& tables, const GetCall& call, const CallOptions& options,
              const TailStart& start) {
  const auto read = [&tables, call, options](const grpc::Status& status, const TailStart& located) {
    if (!status.ok()) return call.Finish(status);
    const TableRead::Target target{call.request.topic(), located.partition, located.min_offset,
                                   located.linearizable, KeyIn(call.request)};
    const auto done = [answer = call.answer](const grpc::Status& end) { answer->Finish(end); };
    std::make_shared<RoutedGet>(tables, options, target, done, call.request, call.response)
        ->Start();
  };
  LocateReader(call.parts, options, call.request.topic(), start, read);
}

}  // namespace

void ServeGet(KeyTables& tables, const GetCall& call) {
  const v1::GetRequest& request = call.request;
  const auto checked = CheckGet(request);
  if (!checked) return call.Fail(checked.error());
  const TailStart& start = *checked;
  // A count above the known one may mean that this node's metadata lag behind the topic's growth.
  const uint32_t highest =
      request.has_partition() ? request.partition() : request.partition_count() - 1;
  ResolveTopic(call.parts, call.options, request.topic(), highest, start.topic_id,
               [&tables, call, start](const CallOptions& resolved) {
                 if (resolved.cancelled()) return call.Fail(RoutedCall::Cancelled());
                 TailStart placed = start;
                 if (const auto error = CheckTopicOfGet(call, resolved, &placed))
                   return call.Fail(*error);
                 StartGet(tables, call, resolved, placed);
               });
}

void ServeGetKey(KeyTables& tables, const ClientCall<v1::GetKeyRequest, v1::GetKeyResponse>& call) {
  if (call.request.key_kind_case() == v1::GetKeyRequest::KEY_KIND_NOT_SET) {
    return call.Fail(InvalidField("key", "one of key and binary_key is required"));
  }
  const ServedCall<v1::GetKeyRequest, v1::GetKeyResponse>& served = call;
  const auto get = [&tables, served](const KeyTopic& topic) {
    const auto found = topic.PlaceOf(KeyIn(served.request));
    if (!found) return served.Fail(found.error());
    const PartitionId id = found->id;
    served.response->set_topic_id(id.topic.value());
    auto read = [&tables, served, id, options = topic.options](const grpc::Status& status,
                                                               Offset read_index) {
      if (!status.ok()) return served.Finish(status);
      TableRead::Target target{served.request.topic(), id, read_index, !served.request.stale_ok(),
                               KeyIn(served.request)};
      std::make_shared<RoutedGetKey>(tables, options, std::move(target), served)->Start();
    };
    if (served.request.stale_ok()) return read(grpc::Status::OK, Offset(0));
    AskLeaderWatermark(tables.parts(), topic.options, served.request.topic(), id, std::move(read));
  };
  FindKeyTopic(call.parts, call.options, TopicAskedBy(call.request), get,
               [answer = call.answer](const CallError& error) { answer->Finish(error.ToGrpc()); });
}

}  // namespace quorum::frontend
