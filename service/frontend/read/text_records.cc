#include "service/frontend/read/text_records.h"

#include <grpcpp/impl/codegen/proto_utils.h>

#include <utility>

#include "base/text/shown.h"
#include "service/rpc/messages.h"

namespace quorum::frontend {
namespace {

// For headers and records, because both have a value that is text or bytes.
template <typename Plain, typename Text>
void GiveValue(Plain* plain, Text* text) {
  if (!plain->has_value()) return;
  if (text::IsUtf8(plain->value())) {
    text->set_value(std::move(*plain->mutable_value()));
  } else {
    text->set_binary_value(std::move(*plain->mutable_value()));
  }
}

}  // namespace

v1::TextRecord TextRecordOf(const v1::RecordBatch& batch, v1::Record record) {
  v1::TextRecord text;
  if (record.has_key() && text::IsUtf8(record.key())) {
    text.set_key(std::move(*record.mutable_key()));
  } else if (record.has_key()) {
    text.set_binary_key(std::move(*record.mutable_key()));
  }
  GiveValue(&record, &text);
  for (v1::Header& header : *record.mutable_headers()) {
    v1::TextHeader* given = text.add_headers();
    given->set_name(std::move(*header.mutable_name()));
    GiveValue(&header, given);
  }
  text.set_timestamp_ms(record.has_timestamp_ms() ? record.timestamp_ms()
                                                  : batch.base_timestamp_ms());
  text.set_offset(batch.base_offset() + record.offset_delta());
  text.set_leader_epoch(batch.leader_epoch());
  return text;
}

std::optional<grpc::ByteBuffer> TailMessageAsText(grpc::ByteBuffer message) {
  v1::TailResponse parsed;
  if (!grpc::SerializationTraits<v1::TailResponse>::Deserialize(&message, &parsed).ok()) {
    return std::nullopt;
  }
  if (!parsed.has_records()) return Serialized(parsed);
  v1::TailResponse::Records& records = *parsed.mutable_records();
  v1::TailResponse answer;
  answer.set_resume_token(parsed.resume_token());
  if (parsed.has_last_epoch()) answer.set_last_epoch(parsed.last_epoch());
  v1::TailResponse::TextRecords& texts = *answer.mutable_text_records();
  for (v1::RecordBatch& batch : *records.mutable_batches()) {
    for (v1::Record& record : *batch.mutable_records()) {
      *texts.add_records() = TextRecordOf(batch, std::move(record));
    }
  }
  if (records.has_next_offset()) texts.set_next_offset(records.next_offset());
  if (records.has_high_watermark()) texts.set_high_watermark(records.high_watermark());
  return Serialized(answer);
}

}  // namespace quorum::frontend
