#include "service/frontend/log_service.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "base/check.h"
#include "quorum/v1/log.pb.h"
#include "service/frontend/consume/consume_stream.h"
#include "service/frontend/keys/get.h"
#include "service/frontend/read/handlers.h"
#include "service/frontend/read/list_offsets.h"
#include "service/frontend/routing/await_catalog.h"
#include "service/frontend/routing/call_options.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/frontend/routing/partition_read.h"
#include "service/frontend/routing/topic_ids.h"
#include "service/frontend/write/append_flow.h"
#include "service/frontend/write/append_place.h"
#include "service/frontend/write/init_producer.h"
#include "service/frontend/write/unencoded_text.h"
#include "service/frontend/write/upload_stream.h"
#include "service/frontend/write/wire_records.h"
#include "service/rpc/dispatch/exchange.h"
#include "service/rpc/entry_countdown.h"
#include "service/rpc/messages.h"

namespace quorum::frontend {
namespace {

using BatchRequest = v1::AppendBatchRequest;
using BatchResponse = v1::AppendBatchResponse;

// A request whose records are not parsed.
template <typename Message>
struct WithRecords {
  Message message;
  // One for each batch, in the order of `message`.
  std::vector<WireRecords> records;
};

void EncodeCommitted(const BatchResponse::Committed& from, v1::AppendResponse* response) {
  response->set_base_offset(from.base_offset());
  response->set_leader_epoch(from.leader_epoch());
  if (from.has_leader_id()) response->set_leader_id(from.leader_id());
  response->set_duplicate(from.duplicate());
  if (from.has_topic_id()) response->set_topic_id(from.topic_id());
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
  const BatchRequest::Partition* partition;
  const WireRecords* records;
  BatchResponse::Partition* answer;
};

// Adds an empty entry to the response for each entry of the request.
std::vector<BatchEntry> MirrorEntries(const WithRecords<BatchRequest>& request,
                                      BatchResponse* response) {
  std::vector<BatchEntry> entries;
  for (const BatchRequest::Topic& asked : request.message.topics()) {
    BatchResponse::Topic* topic = response->add_topics();
    topic->set_topic(asked.topic());
    for (const BatchRequest::Partition& partition : asked.partitions()) {
      BatchResponse::Partition* answer = topic->add_partitions();
      if (partition.has_partition()) answer->set_partition(partition.partition());
      CHECK_LT(entries.size(), request.records.size());
      entries.push_back({&asked, &partition, &request.records[entries.size()], answer});
    }
  }
  return entries;
}

template <typename Reply>
void AddWarning(const WireRecords& records, Reply* reply) {
  const std::optional<std::string> warning = WarnOfUnencodedText(records.ParseIfShort());
  if (warning.has_value()) reply->set_warning(*warning);
}

void ServeAppend(ClientParts& parts, const WithRecords<v1::AppendRequest>& request,
                 const CallOptions& options, v1::AppendResponse* response, UnaryResponder* answer) {
  if (WantsWarnings(*options.context)) AddWarning(request.records[0], response);
  const auto append = [&parts, response, answer](const AppendEntry& entry,
                                                 const CallOptions& resolved) {
    StartAppend(parts, entry, resolved, /*forwarder=*/nullptr,
                [answer, response](const AppendOutcome& outcome) {
                  if (outcome.has_refused()) return answer->Finish(StatusOf(outcome.refused()));
                  if (!outcome.has_committed()) return answer->Finish(StatusOf(outcome.unknown()));
                  EncodeCommitted(outcome.committed(), response);
                  answer->Finish(grpc::Status::OK);
                });
  };
  const v1::AppendRequest& message = request.message;
  const AppendEntry entry = EntryOf(message, message, request.records[0]);
  if (message.has_partition() && !message.has_partition_count()) return append(entry, options);
  PlaceAppend(
      parts, options, entry,
      message.has_partition_count() ? std::optional(message.partition_count()) : std::nullopt,
      [append, response](const AppendEntry& placed, const CallOptions& resolved) {
        response->set_partition(*placed.partition);
        append(placed, resolved);
      },
      [answer](CallError error) { answer->Finish(error.Refused().ToGrpc()); });
}

void AppendEntries(ClientParts& parts, const WithRecords<BatchRequest>& request,
                   const CallOptions& options, BatchResponse* response, UnaryResponder* answer) {
  const std::vector<BatchEntry> entries = MirrorEntries(request, response);
  const auto named = CountNames(request.message);
  const bool warns = WantsWarnings(*options.context);
  const auto forwarder = std::make_shared<AppendForwarder>(parts, options);
  const auto countdown = std::make_shared<EntryCountdown>([&parts, count = entries.size(), answer] {
    parts.workers.Run(count, [answer] { answer->Finish(grpc::Status::OK); });
  });
  for (const BatchEntry& entry : entries) {
    const auto names = named.find({entry.topic->topic(), entry.partition->partition()});
    if (entry.partition->has_partition() && names->second > 1) {
      *entry.answer->mutable_refused() =
          InvalidField("partition", "is named twice").Refused().ToRpc();
      continue;
    }
    if (warns) AddWarning(*entry.records, entry.answer);
    countdown->Add();
    StartAppend(parts, EntryOf(*entry.topic, *entry.partition, *entry.records), options, forwarder,
                [countdown, into = entry.answer](const AppendOutcome& outcome) {
                  into->MergeFrom(outcome);
                  countdown->End();
                });
  }
  forwarder->Flush();
  countdown->End();
}

void ServeAppendBatch(ClientParts& parts, const WithRecords<BatchRequest>& request,
                      const CallOptions& options, BatchResponse* response, UnaryResponder* answer) {
  std::optional<CallError> error = CheckTopics(parts, request.message);
  if (error.has_value()) return answer->Finish(error->Refused().ToGrpc());
  ResolveTopics(parts, options, request.message,
                [&parts, &request, response, answer](const CallOptions& resolved) {
                  AppendEntries(parts, request, resolved, response, answer);
                });
}

void ServeListOffsets(const ClientCall<v1::ListOffsetsRequest, v1::ListOffsetsResponse>& call) {
  const v1::ListOffsetsRequest& request = call.request;
  std::optional<CallError> error = CheckTopics(call.parts, request);
  if (!error.has_value() && request.linearizable() && request.stale_ok()) {
    error = InvalidField("linearizable", "excludes stale_ok: choose one of the two");
  }
  if (!error.has_value() && request.timestamp_ms() < 0) {
    error = InvalidField("timestamp_ms", "must be at least 0");
  }
  if (error.has_value()) return call.Fail(error->Refused());
  const auto read = [call](const CallOptions& options) {
    ReadPartitions<ListOffsetsTraits>(call.parts, call.request, options, call.response,
                                      call.FinishOkCallback());
  };
  const bool whole_topic =
      std::any_of(request.topics().begin(), request.topics().end(),
                  [](const auto& topic) { return topic.partitions().empty(); });
  if (!request.linearizable() || !whole_topic) return read(call.options);
  // Stale metadata would omit added partitions, for example from a backup.
  AwaitCurrentCatalog(call.parts, call.options, read, CatalogWait::kBrief);
}

// For the parts of a request that are not records, such as names and producer stamps.
constexpr size_t kRequestBesideRecords = 64 << 10;
// In each second. They take about a twentieth of a core, and a shard stands for two cores.
constexpr size_t kTailMessagesPerShard = 2'500;

template <typename Request, typename Response,
          void (*kServe)(ClientParts&, const WithRecords<Request>&, const CallOptions&, Response*,
                         UnaryResponder*)>
class AppendCall final : public Exchange {
 public:
  explicit AppendCall(ClientParts& parts) : parts_(parts) {}

  static ExchangeMethod Method(ClientParts& parts, bool streaming) {
    // An AppendBatch may be larger, but most are smaller, above all single appends that another
    // node has forwarded. If each one held room for the largest, a small node would take one at a
    // time.
    const size_t usual_max = parts.limits.batch_bytes_max + kRequestBesideRecords;
    return {[&parts] { return std::make_unique<AppendCall>(parts); }, streaming,
            ExchangeBudget{parts.memory, parts.clock, parts.scheduler, parts.workers, usual_max}};
  }

  std::optional<CallError> Parse(const RequestReader& reader, absl::string_view wire,
                                 size_t* parsed_bytes) override {
    return ParseAppend(reader, wire, &request_.message, &request_.records, parsed_bytes);
  }

  void Serve(ServerCall& call, size_t /*parsed_bytes*/, UnaryResponder* answer) override {
    auto options = ReadOptions(parts_, call, request_.message);
    if (!options) return answer->Finish(options.error().Refused().ToGrpc());
    kServe(parts_, request_, *options, &response_, answer);
  }

  grpc::ByteBuffer TakeResponse(const RequestReader& reader) override {
    reader.Complete(&response_);
    return Serialized(response_);
  }

 private:
  ClientParts& parts_;
  WithRecords<Request> request_;
  Response response_;
};

}  // namespace

LogService::LogService(ClientParts& parts, size_t shards)
    : ClientService("quorum.v1.LogService", parts),
      tables_(std::make_shared<KeyTables>(parts, shards * kTailMessagesPerShard)) {
  using Single = AppendCall<v1::AppendRequest, v1::AppendResponse, ServeAppend>;
  using Batch = AppendCall<BatchRequest, BatchResponse, ServeAppendBatch>;
  AddExchanges("Append", *v1::AppendRequest::descriptor(),
               Single::Method(parts, /*streaming=*/false));
  AddExchanges("AppendBatch", *BatchRequest::descriptor(),
               Batch::Method(parts, /*streaming=*/false));
  AddExchanges("AppendStream", *BatchRequest::descriptor(),
               Batch::Method(parts, /*streaming=*/true));
  AddStream<v1::TailRequest>("Tail", [this](const auto& request, const CallOptions& options) {
    ServeTail(tables_->readers(), request, options);
  });
  AddRequestStream<v1::TailManyRequest>("TailMany",
                                        [this](ServerCall& call, const RequestReader& reader) {
                                          ServeTailMany(tables_->readers(), call, reader);
                                        });
  AddRequestStream<v1::ConsumeRequest>("Consume",
                                       [this](ServerCall& call, const RequestReader& reader) {
                                         ServeConsume(parts_, call, reader);
                                       });
  AddCall<v1::ReadRequest, v1::ReadResponse>(
      "Read", [this](const auto& call) { ServeRead(tables_->readers(), call); });
  AddCall<v1::GetRequest, v1::GetResponse>("Get",
                                           [this](const auto& call) { ServeGet(*tables_, call); });
  Add("ListOffsets", ServeListOffsets);
  Add("InitProducer", ServeInitProducer);
  AddRequestStream<v1::UploadSnapshotRequest>(
      "UploadSnapshot", [this](ServerCall& call, const RequestReader& reader) {
        ServeUpload(parts_, restore_checks_, call, reader);
      });
}

LogService::~LogService() { tables_->Stop(); }

}  // namespace quorum::frontend
