// The requests of every method, as they come from the open port. Protobuf's parser is the judge.

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/message.h>
#include <google/protobuf/text_format.h>
#include <grpc/byte_buffer.h>
#include <zlib.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/log/globals.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/string_view.h"
#include "base/check.h"
#include "base/crc32c.h"
#include "base/digest.h"
#include "base/little_endian.h"
#include "base/wire.h"
#include "grpc/health/v1/health.pb.h"
#include "grpc/reflection/v1/reflection.pb.h"
#include "grpc/reflection/v1alpha/reflection.pb.h"
#include "quorum/v1/every_schema.h"
#include "quorum/v1/key.pb.h"
#include "quorum/v1/log.pb.h"
#include "service/frontend/consume/consume_tokens.h"
#include "service/frontend/keys/batch_request.h"
#include "service/frontend/keys/table/key_tokens.h"
#include "service/frontend/read/image_cursor.h"
#include "service/frontend/write/append_request.h"
#include "service/frontend/write/wire_records.h"
#include "service/rpc/dispatch/methods.h"
#include "service/rpc/dispatch/request_reader.h"
#include "service/rpc/messages.h"
#include "tests/fuzz/parser.h"

namespace quorum::fuzz {
namespace {

namespace pb = google::protobuf;
using Partition = v1::AppendBatchRequest::Partition;

constexpr size_t kMemoryMax = size_t{1} << 30;
// We and protobuf may give up at different depths above this one.
constexpr int kComparedDepthMax = 50;

bool ParseWithin(int depth, absl::string_view input, pb::Message* message) {
  pb::io::CodedInputStream stream(reinterpret_cast<const uint8_t*>(input.data()),
                                  static_cast<int>(input.size()));
  stream.SetRecursionLimit(depth);
  return message->ParseFromCodedStream(&stream);
}

// The request as protobuf reads it; null if it refuses the bytes.
std::unique_ptr<pb::Message> ByProtobuf(const pb::Message& prototype, absl::string_view input) {
  std::unique_ptr<pb::Message> message(prototype.New());
  if (!message->ParseFromArray(input.data(), static_cast<int>(input.size()))) return nullptr;
  return message;
}

// Whether one of our limits excuses the refusal of a valid message.
bool IsBeyondLimits(const CallError& error, const pb::Message& prototype, absl::string_view input) {
  if (error.ToRpc().message() != Unparsable().ToRpc().message()) return true;
  return !ParseWithin(kComparedDepthMax, input,
                      std::unique_ptr<pb::Message>(prototype.New()).get());
}

Rewritten CheckRequest(const RequestParser& parser, const pb::Message& prototype,
                       absl::string_view input) {
  const std::unique_ptr<pb::Message> ours(prototype.New());
  size_t estimate = 0;
  if (const std::optional<CallError> error = parser.Parse(input, ours.get(), &estimate)) {
    CHECK(ByProtobuf(prototype, input) == nullptr || IsBeyondLimits(*error, prototype, input))
        << "a valid request is refused";
    return std::nullopt;
  }
  CHECK_LE(ours->SpaceUsedLong(), estimate) << "ParsedSize is no upper bound";
  return std::string(input);
}

template <typename Text>
std::optional<std::string> ValueOfText(const Text& text) {
  if (text.has_value()) return text.value();
  return text.has_binary_value() ? std::optional(text.binary_value()) : std::nullopt;
}

template <typename Entry>
std::vector<RecordFields> RecordsByProtobuf(const Entry& entry) {
  std::vector<RecordFields> all;
  for (const v1::Record& record : entry.records()) {
    RecordFields& fields = all.emplace_back();
    if (record.has_key()) fields.key = record.key();
    if (record.has_value()) fields.value = record.value();
    if (record.has_timestamp_ms()) fields.timestamp_ms = record.timestamp_ms();
    for (const v1::Header& header : record.headers()) {
      fields.headers.push_back(
          {header.name(), header.has_value() ? std::optional(header.value()) : std::nullopt});
    }
  }
  for (const v1::TextRecord& record : entry.text_records()) {
    RecordFields& fields = all.emplace_back();
    if (record.has_key()) fields.key = record.key();
    if (record.has_binary_key()) fields.key = record.binary_key();
    fields.value = ValueOfText(record);
    if (record.has_timestamp_ms()) fields.timestamp_ms = record.timestamp_ms();
    for (const v1::TextHeader& header : record.headers())
      fields.headers.push_back({header.name(), ValueOfText(header)});
  }
  return all;
}

// The fields that an AppendRequest shares with a Partition, except for the records.
std::string ConditionsOf(const pb::Message& entry) {
  std::string all;
  for (int i = 0; i < Partition::descriptor()->field_count(); ++i) {
    const pb::FieldDescriptor* field =
        entry.GetDescriptor()->FindFieldByName(Partition::descriptor()->field(i)->name());
    if (field->is_repeated() || !entry.GetReflection()->HasField(entry, field)) continue;
    std::string value;
    pb::TextFormat::PrintFieldValueToString(entry, field, -1, &value);
    absl::StrAppend(&all, field->name(), "=", value, " ");
  }
  return all;
}

// One batch of an append, as we have read it.
struct Batch {
  std::string conditions;
  // Absent if plain and text records are mixed. We keep their order, and refuse them later.
  std::optional<std::vector<RecordFields>> records;
};

template <typename Topic, typename Entry>
std::optional<CallError> ReadBatch(const Topic& topic, const Entry& entry,
                                   const frontend::WireRecords& wire, std::vector<Batch>* batches) {
  std::vector<RecordFields> records;
  const auto keep = [&records](const RecordFields& record) {
    records.push_back(record);
    return std::optional<CallError>();
  };
  if (auto error = wire.ForEach({}, keep)) return error;
  CHECK_EQ(records.size(), wire.size());
  const Batch& batch = batches->emplace_back(Batch{ConditionsOf(entry), std::nullopt});
  if (wire.has_both_kinds()) return std::nullopt;
  batches->back().records = records;
  if (!entry.has_partition()) return std::nullopt;
  v1::AppendBatchRequest::Topic sent;
  AddTo(frontend::EntryOf(topic, entry, wire), &sent);
  v1::AppendBatchRequest::Topic received;
  CHECK(received.ParseFromString(sent.SerializeAsString())) << "a forwarded append is malformed";
  CHECK(frontend::TopicIdIn(received) == frontend::TopicIdIn(topic));
  CHECK_EQ(ConditionsOf(received.partitions().at(0)), batch.conditions);
  CHECK(RecordsByProtobuf(received.partitions(0)) == records)
      << "a forwarded append has other records";
  return std::nullopt;
}

// Calls `visit(topic, entry)` for each batch.
template <typename Visit>
void ForEachBatch(const pb::Message& request, Visit visit) {
  if (request.GetDescriptor() == v1::AppendRequest::descriptor()) {
    const auto& single = static_cast<const v1::AppendRequest&>(request);
    return visit(single, single);
  }
  for (const auto& topic : static_cast<const v1::AppendBatchRequest&>(request).topics()) {
    for (const Partition& partition : topic.partitions()) visit(topic, partition);
  }
}

Rewritten CheckAppend(const RequestParser& parser, const pb::Message& prototype,
                      absl::string_view input) {
  const std::unique_ptr<pb::Message> ours(prototype.New());
  std::vector<frontend::WireRecords> wire;
  size_t estimate = 0;
  std::optional<CallError> error =
      ParseAppend({parser, nullptr}, input, ours.get(), &wire, &estimate);
  std::vector<Batch> batches;
  ForEachBatch(*ours, [&](const auto& topic, const auto& entry) {
    if (!error.has_value()) error = ReadBatch(topic, entry, wire.at(batches.size()), &batches);
  });
  const std::unique_ptr<pb::Message> theirs = ByProtobuf(prototype, input);
  if (error.has_value()) {
    CHECK(theirs == nullptr || IsBeyondLimits(*error, prototype, input))
        << "a valid append is refused";
    return std::nullopt;
  }
  CHECK(theirs != nullptr) << "a malformed append is accepted";
  CHECK_LE(ours->SpaceUsedLong(), estimate) << "ParsedSize is no upper bound";
  size_t index = 0;
  ForEachBatch(*theirs, [&](const auto& /*topic*/, const auto& entry) {
    const Batch& batch = batches.at(index++);
    CHECK_EQ(batch.conditions, ConditionsOf(entry));
    CHECK(!batch.records.has_value() || *batch.records == RecordsByProtobuf(entry))
        << "the records differ";
  });
  CHECK_EQ(index, wire.size());
  ForEachBatch(*theirs, [](const auto& /*topic*/, const auto& entry) {
    auto& owned = const_cast<std::decay_t<decltype(entry)>&>(entry);
    owned.clear_records();
    owned.clear_text_records();
  });
  CHECK(ours->SerializeAsString() == theirs->SerializeAsString()) << "the other fields differ";
  return std::string(input);
}

// A message that has every field of its type, except those with the name `left_out`.
std::string Filled(const pb::Descriptor& type, absl::string_view left_out, int depth = 0) {
  std::string out;
  for (int i = 0; i < type.field_count() && depth < 6; ++i) {
    const pb::FieldDescriptor& field = *type.field(i);
    const auto number = static_cast<uint32_t>(field.number());
    if (field.name() == left_out) continue;
    if (field.message_type() != nullptr) {
      wire::AddBytes(number, Filled(*field.message_type(), left_out, depth + 1), &out);
    } else if (field.cpp_type() == pb::FieldDescriptor::CPPTYPE_STRING || field.is_repeated()) {
      wire::AddBytes(number, "12345678", &out);
    } else {
      wire::AddVarint(number, 1, &out);
    }
  }
  return out;
}

constexpr size_t kPlainBytesMax = 2'000;

Rewritten CheckCompressed(absl::string_view input) {
  const grpc::Slice slice(input.data(), input.size());
  grpc::ByteBuffer buffer(&slice, 1);
  CoreOf(buffer)->data.raw.compression = GRPC_COMPRESS_GZIP;
  FlatMessage flat;
  const bool accepted = !flat.Take(&buffer, kPlainBytesMax).has_value();
  std::string plain(kPlainBytesMax + 1, '\0');
  z_stream stream{};
  CHECK_EQ(inflateInit2(&stream, MAX_WBITS + 32), Z_OK);
  stream.next_in = const_cast<Bytef*>(slice.begin());
  stream.avail_in = static_cast<uInt>(slice.size());
  stream.next_out = reinterpret_cast<Bytef*>(plain.data());
  stream.avail_out = static_cast<uInt>(plain.size());
  const bool whole = inflate(&stream, Z_FINISH) == Z_STREAM_END && stream.avail_in == 0;
  plain.resize(stream.total_out);
  inflateEnd(&stream);
  CHECK_EQ(accepted, whole && plain.size() <= kPlainBytesMax);
  if (!accepted) return std::nullopt;
  CHECK(flat.bytes() == plain);
  return std::string(input);
}

// Compresses the input first, because a mutation would never guess the checksum.
Rewritten CheckPlain(absl::string_view input) {
  std::string compressed(compressBound(input.size()), '\0');
  uLongf size = compressed.size();
  CHECK_EQ(compress(reinterpret_cast<Bytef*>(compressed.data()), &size,
                    reinterpret_cast<const Bytef*>(input.data()), input.size()),
           Z_OK);
  compressed.resize(size);
  return CheckCompressed(compressed).has_value() ? Rewritten(input) : std::nullopt;
}

// The tokens of List, Watch and History come back from clients as text.
template <typename Token, typename Filter>
Parser TokenParser(const char* name, const Token& seed,
                   std::optional<Token> (*parse)(absl::string_view, const Filter&)) {
  const Filter filter{frontend::KeyFilter{"web/"}};
  const auto check = [parse, filter](absl::string_view input) -> Rewritten {
    const std::optional<Token> token = parse(input, filter);
    if (!token.has_value()) return std::nullopt;
    CHECK(!parse(input, Filter{frontend::KeyFilter{"other/"}}).has_value())
        << "a token fits another prefix";
    return FormatToken(*token, filter);
  };
  return {name, check, {FormatToken(seed, filter)}};
}

// So do the acks and tokens of Consume.
template <typename Token>
Parser ConsumeParser(const char* name, const Token& seed,
                     std::optional<Token> (frontend::ConsumeTokens::*parse)(absl::string_view)
                         const) {
  const frontend::ConsumeTokens tokens("orders", "billing");
  const auto check = [parse, tokens](absl::string_view input) -> Rewritten {
    const std::optional<Token> token = (tokens.*parse)(input);
    if (!token.has_value()) return std::nullopt;
    CHECK(!(frontend::ConsumeTokens("orders", "mail").*parse)(input).has_value())
        << "a token fits another group";
    return tokens.Format(*token);
  };
  return {name, check, {tokens.Format(seed)}};
}

// A batch that is split by hand must have the operations that protobuf finds in it.
Rewritten CheckBatch(absl::string_view input) {
  const auto operations = frontend::SplitBatch(input);
  v1::BatchRequest parsed;
  if (!operations || !parsed.ParseFromString(input)) return std::nullopt;
  CHECK_EQ(operations->size(), static_cast<size_t>(parsed.operations_size()));
  for (size_t i = 0; i < operations->size(); ++i) {
    const frontend::BatchOperation& split = (*operations)[i];
    const auto& whole = parsed.operations(static_cast<int>(i));
    CHECK_EQ(split.field, whole.request_case());
    CHECK(split.timeout == std::chrono::milliseconds(whole.deadline_ms()));
    const pb::Message& request = whole.GetReflection()->GetMessage(
        whole, whole.GetDescriptor()->FindFieldByNumber(split.field));
    const std::unique_ptr<pb::Message> alone(request.New());
    CHECK(alone->ParseFromString(split.request));
    CHECK_EQ(alone->SerializeAsString(), request.SerializeAsString());
    CHECK(!whole.get().has_forwarded_by() && !whole.put().has_forwarded_by() &&
          !whole.delete_().has_forwarded_by() && !whole.txn().has_forwarded_by() &&
          !whole.commit().txn().has_forwarded_by());
  }
  return std::string(input);
}

std::string SampleBatch() {
  v1::BatchRequest batch;
  batch.add_operations()->mutable_get()->set_key("web/color");
  batch.add_operations()->mutable_put()->set_no_forward(true);
  batch.add_operations()->mutable_commit()->mutable_txn()->set_no_forward(true);
  batch.mutable_operations(2)->set_deadline_ms(700);
  return batch.SerializeAsString();
}

// The generated pool has only the schemas that the program refers to.
void LinkSchemas() {
  (void)grpc::health::v1::HealthCheckRequest::descriptor();
  (void)grpc::reflection::v1::ServerReflectionRequest::descriptor();
  (void)grpc::reflection::v1alpha::ServerReflectionRequest::descriptor();
  (void)v1::SchemasWithServices();
}

}  // namespace

std::vector<Parser> Parsers() {
  LinkSchemas();
  // Protobuf logs each string that is not UTF-8.
  absl::SetMinLogLevel(absl::LogSeverityAtLeast::kFatal);
  // An empty gzip member with a file name, which no checksum covers.
  const std::string gzip =
      absl::StrCat(std::string("\x1f\x8b\x08\x08\0\0\0\0\0\x03", 10), "request-123456.bin",
                   std::string("\0\x03\0\0\0\0\0\0\0\0\0", 11));
  std::vector<Parser> parsers = {{"compressed", CheckCompressed, {gzip}},
                                 {"plain", CheckPlain, {std::string(kPlainBytesMax, 'x')}}};
  parsers.push_back({"batch", CheckBatch, {SampleBatch()}});
  parsers.push_back(TokenParser("page_token", frontend::PageToken{TopicId(7), 2, "web/color"},
                                frontend::ParsePageToken));
  parsers.push_back(TokenParser(
      "resume_token",
      frontend::WatchToken{TopicId(7), {{Offset(300), Epoch(2)}, {Offset(1), Epoch(1)}}},
      frontend::ParseWatchToken));
  parsers.push_back(TokenParser("history_token",
                                frontend::HistoryToken{TopicId(7),
                                                       1'700'000'000'000,
                                                       2,
                                                       {Offset(300), Epoch(2)},
                                                       Offset(5),
                                                       Offset(90),
                                                       "place"},
                                frontend::ParseHistoryToken));
  const frontend::ConsumerGrant grant{3, 120, 2, (int64_t{1} << 62) + 5, 7};
  parsers.push_back(ConsumeParser("ack", frontend::Ack{8, grant, 300, {7, 310, 2}, 300},
                                  &frontend::ConsumeTokens::ParseAck));
  parsers.push_back(ConsumeParser(
      "consume_token", frontend::Resume{99, 8, 7, 2, 1'700'000'000'000, {40, 50}, {{grant}}},
      &frontend::ConsumeTokens::ParseResume));
  for (const Method& method : AllMethods()) {
    const std::string name = absl::StrReplaceAll(method.path + 1, {{"/", "."}});
    const pb::MethodDescriptor* declared =
        pb::DescriptorPool::generated_pool()->FindMethodByName(name);
    CHECK(declared != nullptr) << "no schema has " << name;
    const pb::Descriptor& type = *declared->input_type();
    const pb::Message* prototype = pb::MessageFactory::generated_factory()->GetPrototype(&type);
    const auto parser = std::make_shared<RequestParser>(method, type, kMemoryMax);
    const auto check = method.budget.awaits_memory ? CheckAppend : CheckRequest;
    // An unknown field gives the mutations of an empty request something to change.
    const std::string unknown = "\xf8\x7f\x01";
    // Mutations hardly ever make a group, whose two tags must match.
    const std::string group = "\xfb\x7f\x08\x01\x12\x01x\xfc\x7f";
    parsers.push_back({name,
                       [=](absl::string_view input) { return check(*parser, *prototype, input); },
                       {Filled(type, "records") + unknown, Filled(type, "text_records") + unknown,
                        unknown + group}});
  }
  return parsers;
}

}  // namespace quorum::fuzz
