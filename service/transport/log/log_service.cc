#include "service/transport/log/log_service.h"

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "service/transport/log/append_flow.h"
#include "service/transport/log/init_producer.h"
#include "service/transport/log/list_offsets.h"
#include "service/transport/log/range_read.h"
#include "service/transport/log/tail_stream.h"
#include "service/transport/log/text_records.h"
#include "service/transport/log/unencoded_text.h"
#include "service/transport/log/upload_stream.h"
#include "service/transport/routing/budgeted_call.h"
#include "service/transport/routing/call_options.h"
#include "service/transport/routing/current_catalog.h"
#include "service/transport/routing/entry_countdown.h"
#include "service/transport/routing/partition_lookup.h"
#include "service/transport/routing/partition_read.h"
#include "service/transport/routing/topic_ids.h"

namespace quorum::transport {
namespace {

grpc::ServerUnaryReactor* Finish(grpc::ServerUnaryReactor* reactor, const grpc::Status& status) {
  reactor->Finish(status);
  return reactor;
}

using BatchRequest = v1::AppendBatchRequest;
using BatchResponse = v1::AppendBatchResponse;

void EncodeCommitted(const BatchResponse::Committed& from, v1::AppendResponse* response) {
  response->set_base_offset(from.base_offset());
  response->set_leader_epoch(from.leader_epoch());
  if (from.has_leader_id()) response->set_leader_id(from.leader_id());
  response->set_duplicate(from.duplicate());
  if (from.has_topic_id()) response->set_topic_id(from.topic_id());
}

void EncodeOutcome(AppendOutcome outcome, BatchResponse::Partition* entry) {
  switch (outcome.kind) {
    case AppendOutcome::Kind::kCommitted:
      *entry->mutable_committed() = std::move(outcome.committed);
      return;
    case AppendOutcome::Kind::kRefused:
      *entry->mutable_refused() = std::move(outcome.error);
      return;
    case AppendOutcome::Kind::kUnknown:
      *entry->mutable_unknown() = std::move(outcome.error);
      return;
  }
}

// How often each partition is named.
std::map<std::pair<std::string, uint32_t>, int> CountNames(const BatchRequest& request) {
  std::map<std::pair<std::string, uint32_t>, int> named;
  for (const BatchRequest::Topic& topic : request.topics()) {
    for (const BatchRequest::Partition& partition : topic.partitions()) {
      if (partition.has_partition()) ++named[{topic.topic(), partition.partition()}];
    }
  }
  return named;
}

struct BatchEntry {
  const BatchRequest::Topic* topic;
  BatchRequest::Partition* partition;
  BatchResponse::Partition* answer;
};

// Adds an empty entry to the response for each entry of the request.
std::vector<BatchEntry> MirrorEntries(BatchRequest* request, BatchResponse* response) {
  std::vector<BatchEntry> entries;
  for (BatchRequest::Topic& asked : *request->mutable_topics()) {
    BatchResponse::Topic* topic = response->add_topics();
    topic->set_topic(asked.topic());
    for (BatchRequest::Partition& partition : *asked.mutable_partitions()) {
      BatchResponse::Partition* answer = topic->add_partitions();
      if (partition.has_partition()) answer->set_partition(partition.partition());
      entries.push_back({&asked, &partition, answer});
    }
  }
  return entries;
}

using Answer = std::function<void(const grpc::Status&)>;

// Turns the text records of an entry into records, so that the code behind this function only has
// to handle one kind. `Entry` has the fields `records` and `text_records`.
template <typename Entry>
std::optional<CallError> ReadRecords(const grpc::CallbackServerContext& context, Entry* entry) {
  if (!entry->text_records().empty()) {
    return TakeTextRecords(entry->mutable_text_records(), entry->mutable_records());
  }
  return RefuseUnencodedText(context, entry->records());
}

void ServeAppend(ClientParts& parts, const grpc::CallbackServerContext& context,
                 v1::AppendRequest& request, v1::AppendResponse* response, const Answer& answer) {
  CallOptions options;
  std::optional<CallError> error = ReadOptions(parts, context, request, &options);
  if (!error.has_value()) error = ReadRecords(context, &request);
  if (error.has_value()) return answer(error->Refused().ToGrpc());
  auto done = [answer, response](const AppendOutcome& outcome) {
    if (outcome.kind != AppendOutcome::Kind::kCommitted) return answer(StatusOf(outcome.error));
    EncodeCommitted(outcome.committed, response);
    answer(grpc::Status::OK);
  };
  SettleTopicIds(parts, options, IsAheadOfCatalog(parts, request.topic(), TopicIdIn(request)),
                 [&parts, &request, done = std::move(done)](const CallOptions& settled) {
                   AppendFlow::Run(parts, EntryOf(request), settled, /*forwarder=*/nullptr, done);
                 });
}

template <typename Request>
bool IsAnyAheadOfCatalog(const ClientParts& parts, const Request& request) {
  return std::any_of(request.topics().begin(), request.topics().end(), [&](const auto& topic) {
    return IsAheadOfCatalog(parts, topic.topic(), TopicIdIn(topic));
  });
}

void AppendEntries(ClientParts& parts, const grpc::CallbackServerContext& context,
                   const CallOptions& options, BatchRequest& request, BatchResponse* response,
                   const Answer& answer) {
  const std::vector<BatchEntry> entries = MirrorEntries(&request, response);
  const auto named = CountNames(request);
  const auto forwarder = MakeAppendForwarder(parts, options.deadline);
  const AppendForwarder::Gathering gathering(forwarder);
  const auto countdown = std::make_shared<EntryCountdown>([&parts, count = entries.size(), answer] {
    parts.workers.Run(count, [answer] { answer(grpc::Status::OK); });
  });
  for (const BatchEntry& entry : entries) {
    const auto names = named.find({entry.topic->topic(), entry.partition->partition()});
    if (entry.partition->has_partition() && names->second > 1) {
      *entry.answer->mutable_refused() =
          InvalidField("partition", "is named twice").Refused().ToRpc();
      continue;
    }
    const std::optional<CallError> unread = ReadRecords(context, entry.partition);
    if (unread.has_value()) {
      *entry.answer->mutable_refused() = unread->ToRpc();
      continue;
    }
    countdown->Add();
    AppendFlow::Run(parts, EntryOf(*entry.topic, *entry.partition), options, forwarder,
                    [countdown, into = entry.answer](AppendOutcome outcome) {
                      EncodeOutcome(std::move(outcome), into);
                      countdown->End();
                    });
  }
  countdown->End();
}

void ServeAppendBatch(ClientParts& parts, const grpc::CallbackServerContext& context,
                      BatchRequest& request, BatchResponse* response, const Answer& answer) {
  CallOptions options;
  std::optional<CallError> error = ReadOptions(parts, context, request, &options);
  if (!error.has_value()) error = CheckTopics(parts, request);
  if (error.has_value()) return answer(error->Refused().ToGrpc());
  SettleTopicIds(parts, options, IsAnyAheadOfCatalog(parts, request),
                 [&parts, &context, &request, response, answer](const CallOptions& settled) {
                   AppendEntries(parts, context, settled, request, response, answer);
                 });
}

// The positions of the methods in the schema of the service, by which gRPC finds them.
constexpr int kAppendIndex = 0;
constexpr int kAppendBatchIndex = 1;
// For the parts of a request that are not records, such as names and producer stamps.
constexpr size_t kRequestBesideRecords = 64 << 10;

// Serves a unary method as a stream of one message each way.
template <typename Request, typename Response, typename Serve>
grpc::internal::MethodHandler* Budgeted(ClientParts& parts, Serve serve) {
  // An AppendBatch may be larger, but most are smaller, above all single appends that another node
  // has forwarded. If each one held room for the largest, a small node would take one at a time.
  const size_t usual_max = parts.limits.batch_bytes_max + kRequestBesideRecords;
  return new grpc::internal::CallbackBidiHandler<grpc::ByteBuffer, grpc::ByteBuffer>(
      [&parts, usual_max, serve](grpc::CallbackServerContext* context) {
        return BudgetedCall<Request, Response>::Start(parts, context, usual_max, serve);
      });
}

}  // namespace

LogService::LogService(ClientParts& parts) : parts_(parts) {
  MarkMethodStreamed(kAppendIndex,
                     Budgeted<v1::AppendRequest, v1::AppendResponse>(parts, ServeAppend));
  MarkMethodStreamed(kAppendBatchIndex,
                     Budgeted<BatchRequest, BatchResponse>(parts, ServeAppendBatch));
}

grpc::ServerWriteReactor<grpc::ByteBuffer>* LogService::Tail(
    grpc::CallbackServerContext* /*context*/, const grpc::ByteBuffer* request) {
  return TailStream::Start(parts_, *request);
}

grpc::ServerUnaryReactor* LogService::ListOffsets(grpc::CallbackServerContext* context,
                                                  const v1::ListOffsetsRequest* request,
                                                  v1::ListOffsetsResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  CallOptions options;
  std::optional<CallError> error = ReadOptions(parts_, *context, *request, &options);
  if (!error.has_value()) error = CheckTopics(parts_, *request);
  if (!error.has_value() && request->linearizable() && request->stale_ok()) {
    error = InvalidField("linearizable", "excludes stale_ok: choose one of the two");
  }
  if (!error.has_value() && request->timestamp_ms() < 0) {
    error = InvalidField("timestamp_ms", "must be at least 0");
  }
  if (error.has_value()) return Finish(reactor, error->Refused().ToGrpc());
  SettleTopicIds(parts_, options, IsAnyAheadOfCatalog(parts_, *request),
                 [this, request, response, reactor](const CallOptions& settled) {
                   ReadPartitions<ListOffsetsTraits>(
                       parts_, *request, settled, response,
                       [reactor] { reactor->Finish(grpc::Status::OK); });
                 });
  return reactor;
}

grpc::ServerUnaryReactor* LogService::InitProducer(grpc::CallbackServerContext* context,
                                                   const v1::InitProducerRequest* request,
                                                   v1::InitProducerResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  CallOptions options;
  std::optional<CallError> error = ReadOptions(parts_, *context, *request, &options);
  if (error.has_value()) return Finish(reactor, error->Refused().ToGrpc());
  transport::InitProducer(
      parts_, *request, options,
      [reactor, response](const grpc::Status& status, v1::InitProducerResponse given) {
        *response = std::move(given);
        reactor->Finish(status);
      });
  return reactor;
}

grpc::ServerUnaryReactor* LogService::Read(grpc::CallbackServerContext* context,
                                           const v1::ReadRequest* request,
                                           v1::ReadResponse* response) {
  return ServeRead(parts_, *context, *request, response);
}

grpc::ServerReadReactor<v1::UploadSnapshotRequest>* LogService::UploadSnapshot(
    grpc::CallbackServerContext* context, v1::UploadSnapshotResponse* response) {
  return ServeUpload(parts_, restore_checks_, *context, response);
}

}  // namespace quorum::transport
