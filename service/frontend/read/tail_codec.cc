#include "service/frontend/read/tail_codec.h"

#include <string>
#include <utility>

#include "base/check.h"
#include "service/rpc/messages.h"
#include "service/rpc/wire_rope.h"

namespace quorum::frontend {

grpc::ByteBuffer EncodeTailRecords(const TailRecords& records,
                                   std::optional<Offset> high_watermark) {
  constexpr uint32_t kRecords = v1::TailResponse::kRecordsFieldNumber;
  constexpr uint32_t kBatches = v1::TailResponse::Records::kBatchesFieldNumber;
  v1::TailResponse::Records positions;
  positions.set_next_offset(records.next.value());
  if (high_watermark.has_value()) positions.set_high_watermark(high_watermark->value());
  // The batches come first, because they have the lowest field number.
  const std::string tail = positions.SerializeAsString();
  size_t size = tail.size();
  for (const TailBatch& batch : records.batches) {
    size += DelimitedSize(batch.whole.has_value() ? batch.whole->size() : batch.cut.size());
  }
  WireRope rope;
  rope.AddPrefix(kRecords, size);
  for (const TailBatch& batch : records.batches) {
    if (batch.whole.has_value()) {
      rope.AddPrefix(kBatches, batch.whole->size());
      rope.AddBatch(*batch.whole, batch.whole->bytes());
    } else {
      rope.AddPrefix(kBatches, batch.cut.size());
      rope.AddBytes(batch.cut);
    }
  }
  rope.AddBytes(tail);
  if (records.last_epoch > Epoch(0)) {
    v1::TailResponse rest;
    rest.set_last_epoch(records.last_epoch.value());
    rope.AddBytes(rest.SerializeAsString());
  }
  return rope.Finish();
}

grpc::ByteBuffer EncodeImagePage(ImagePage page, std::string resume_token,
                                 std::optional<OffsetAndEpoch> position,
                                 std::optional<Offset> high_watermark) {
  v1::TailResponse rest;
  rest.set_resume_token(std::move(resume_token));
  if (page.piece.has_value()) {
    rest.mutable_snapshot_piece()->set_data(*std::move(page.piece));
    return Serialized(rest);
  }
  v1::TailResponse::Records positions;
  if (position.has_value()) {
    positions.set_next_offset(position->offset.value());
    if (high_watermark.has_value()) positions.set_high_watermark(high_watermark->value());
    if (position->epoch > Epoch(0)) rest.set_last_epoch(position->epoch.value());
  }
  const std::string tail = positions.SerializeAsString();
  size_t size = tail.size();
  for (const std::string& batch : page.batches) size += DelimitedSize(batch.size());
  WireRope rope;
  rope.AddPrefix(v1::TailResponse::kRecordsFieldNumber, size);
  for (const std::string& batch : page.batches) {
    rope.AddPrefix(v1::TailResponse::Records::kBatchesFieldNumber, batch.size());
    rope.AddBytes(batch);
  }
  rope.AddBytes(tail);
  rope.AddBytes(rest.SerializeAsString());
  return rope.Finish();
}

std::string FlatBytes(const grpc::ByteBuffer& message) {
  std::vector<grpc::Slice> slices;
  std::string bytes;
  if (!message.Dump(&slices).ok()) return bytes;
  bytes.reserve(message.Length());
  for (const grpc::Slice& slice : slices) {
    bytes.append(reinterpret_cast<const char*>(slice.begin()), slice.size());
  }
  return bytes;
}

v1::TailResponse OutlineOf(absl::string_view message) {
  using Response = v1::TailResponse;
  // The large field of all three kinds of messages.
  constexpr uint32_t kBulk = Response::Records::kBatchesFieldNumber;
  static_assert(kBulk == Response::TextRecords::kRecordsFieldNumber &&
                kBulk == Response::SnapshotPiece::kDataFieldNumber);
  std::string bytes;
  wire::Reader reader(message);
  for (wire::Field field; reader.Next(&field);) {
    std::string rest;
    if (field.number == Response::kRecordsFieldNumber ||
        field.number == Response::kTextRecordsFieldNumber ||
        field.number == Response::kSnapshotPieceFieldNumber) {
      wire::Reader inner(field.content);
      for (wire::Field part; inner.Next(&part);) {
        if (part.number != kBulk) CopyField(part, &rest);
      }
      field.content = rest;
    }
    CopyField(field, &bytes);
  }
  Response outline;
  if (!reader.ok() || !outline.ParseFromString(bytes)) outline.Clear();
  return outline;
}

void AddTailEntry(const v1::TailManyResponse::Entry& entry, const grpc::ByteBuffer* response,
                  std::vector<grpc::Slice>* message) {
  const std::string head = entry.SerializeAsString();
  WireRope rope;
  rope.AddPrefix(v1::TailManyResponse::kEntriesFieldNumber,
                 head.size() + (response == nullptr ? 0 : DelimitedSize(response->Length())));
  rope.AddBytes(head);
  if (response != nullptr) {
    rope.AddPrefix(v1::TailManyResponse::Entry::kResponseFieldNumber, response->Length());
  }
  const grpc::ByteBuffer prefix = rope.Finish();
  for (const grpc::ByteBuffer* part : {&prefix, response}) {
    std::vector<grpc::Slice> slices;
    if (part != nullptr) CHECK(part->Dump(&slices).ok());
    message->insert(message->end(), slices.begin(), slices.end());
  }
}

}  // namespace quorum::frontend
