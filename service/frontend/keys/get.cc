#include "service/frontend/keys/get.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "service/base/check.h"
#include "service/base/key_hash.h"
#include "service/frontend/keys/key_records.h"
#include "service/frontend/keys/key_topic.h"
#include "service/frontend/keys/table_read.h"
#include "service/frontend/read/reading.h"
#include "service/frontend/read/text_records.h"
#include "service/frontend/routing/topic_ids.h"

namespace quorum::transport {
namespace {

using GetCall = ClientCall<v1::GetRequest, v1::GetResponse>;

// Checks the request as that of a Tail, whose fields have the same names and ranges.
std::optional<CallError> CheckGet(const v1::GetRequest& request, TailStart* start) {
  if (request.key_kind_case() == v1::GetRequest::KEY_KIND_NOT_SET) {
    return InvalidField("key", "one of key and binary_key is required");
  }
  if (request.place_case() == v1::GetRequest::PLACE_NOT_SET) {
    return InvalidField("partition", "one of partition and partition_count is required");
  }
  if (request.has_partition_count() && request.partition_count() == 0) {
    return InvalidField("partition_count", "must be at least 1");
  }
  v1::TailRequest tail;
  tail.set_topic(request.topic());
  tail.set_partition(request.has_partition()
                         ? request.partition()
                         : PartitionOfHash(KeyHash(KeyIn(request)), request.partition_count()));
  tail.set_offset(0);
  tail.set_end_offset(0);
  if (request.has_topic_id()) tail.set_topic_id(request.topic_id());
  tail.set_min_offset(request.min_offset());
  tail.set_linearizable(!request.stale_ok());
  return CheckTail(tail, start);
}

std::optional<CallError> CheckTopicOfGet(const GetCall& call, const CallOptions& options) {
  const v1::GetRequest& request = call.request;
  const auto found = LookUp(call.parts, options, request.topic(), 0, TopicIdIn(request));
  if (const auto* error = std::get_if<CallError>(&found)) return *error;
  if (std::get<FoundPartition>(found).policy != CleanupPolicy::Kind::kCompact) {
    return CallError(v1::ERROR_REASON_WRONG_CLEANUP_POLICY,
                     "Get needs a topic with cleanup.policy=compact, because any other log would "
                     "outgrow the limit of a scan: use Tail");
  }
  FoundPartition named = std::get<FoundPartition>(found);
  named.id.index = request.partition();
  if (request.has_partition()) return CheckKeyPlace(named, "partition", KeyIn(request));
  const auto topic = call.parts.catalog.FindTopic(std::get<FoundPartition>(found).id.topic);
  if (topic == nullptr) return std::nullopt;
  const size_t count = topic->partitions.size();
  if (request.partition_count() == count) return std::nullopt;
  if (request.partition_count() > count && !options.catalog_current) {
    return UnknownPartition(request.topic(), request.partition_count() - 1, /*certain=*/false);
  }
  return InvalidField("partition_count",
                      absl::StrCat("the topic has ", count,
                                   " partitions; name the partition of a key that was written "
                                   "before the topic grew"));
}

std::optional<v1::TextRecord> FindRecord(const Refreshed& refreshed, const std::string& key) {
  if (refreshed.scan != nullptr) {
    const v1::TextRecord* record = refreshed.scan->Find(key);
    return record == nullptr ? std::nullopt : std::optional(*record);
  }
  const std::optional<RecordView> row = refreshed.table->Find(key);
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
  // Finds the partition of `start`, and its ReadIndex if `start` asks for one. `request` and
  // `response` must live until `done` has run.
  static void Run(KeyTables& tables, const CallOptions& options, const v1::GetRequest& request,
                  const TailStart& start, v1::GetResponse* response, const StatusDone& done) {
    LocateReader(
        tables.parts(), options, request.topic(), start,
        [=, &tables, &request](const grpc::Status& status, const TailStart& located) {
          if (!status.ok()) return done(status);
          const Target target{request.topic(), located.partition, located.min_offset,
                              KeyIn(request)};
          std::make_shared<RoutedGet>(tables, options, target, done, request, response)->Start();
        });
  }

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

v1::KeyEntry EntryOfRecord(const FoundPartition& partition, const v1::TextRecord& record) {
  LeaseMarks marks;
  for (const v1::TextHeader& header : record.headers()) {
    if (partition.leases_keys) ReadMark(header.name(), header.value(), &marks);
  }
  return EntryMaker{partition.id}.Make(ViewOf(record), marks);
}

}  // namespace

void ServeGet(KeyTables& tables, const GetCall& call) {
  const v1::GetRequest& request = call.request;
  TailStart start;
  if (const auto error = CheckGet(request, &start)) return call.Fail(*error);
  // A count above the known one may mean that this node's metadata lag behind the topic's growth.
  const uint32_t highest =
      request.has_partition() ? request.partition() : request.partition_count() - 1;
  ResolveTopic(call.parts, call.options, request.topic(), highest, start.topic_id,
               [&tables, call, start](const CallOptions& resolved) {
                 if (resolved.cancelled()) return call.Fail(RoutedCall::Cancelled());
                 if (const auto error = CheckTopicOfGet(call, resolved)) return call.Fail(*error);
                 RoutedGet::Run(tables, resolved, call.request, start, call.response,
                                [call](const grpc::Status& status) { call.Finish(status); });
               });
}

void ServeGetKey(KeyTables& tables, const ClientCall<v1::GetKeyRequest, v1::GetKeyResponse>& call) {
  if (call.request.key_kind_case() == v1::GetKeyRequest::KEY_KIND_NOT_SET) {
    return call.Fail(InvalidField("key", "one of key and binary_key is required"));
  }
  const auto get = [&tables, call](const KeyTopic& topic) {
    const auto found = topic.PlaceOf(KeyIn(call.request));
    if (const auto* error = std::get_if<CallError>(&found)) return call.Fail(*error);
    const auto& partition = std::get<FoundPartition>(found);
    const auto inner = std::make_shared<std::pair<v1::GetRequest, v1::GetResponse>>();
    inner->first.set_topic(call.request.topic());
    inner->first.set_binary_key(KeyIn(call.request));
    TailStart start;
    start.partition = partition.id;
    start.topic_id = partition.id.topic;
    start.linearizable = !call.request.stale_ok();
    RoutedGet::Run(tables, topic.options, inner->first, start, &inner->second,
                   [call, partition, inner](const grpc::Status& status) {
                     if (inner->second.has_record()) {
                       *call.response->mutable_entry() =
                           EntryOfRecord(partition, inner->second.record());
                     }
                     call.response->set_topic_id(partition.id.topic.value());
                     call.Finish(status);
                   });
  };
  FindKeyTopic(call.parts, call.options, TopicAskedBy(call.request), get,
               [call](const CallError& error) { call.Fail(error); });
}

}  // namespace quorum::transport
