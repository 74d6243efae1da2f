#include "service/frontend/read/image_cursor.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "base/crc32c.h"
#include "base/little_endian.h"
#include "base/log/snapshot_codec.h"
#include "base/wire.h"
#include "quorum/v1/record.pb.h"
#include "service/rpc/wire_rope.h"

namespace quorum::frontend {

namespace {

// A token holds a checksum of the rest (4 bytes), the topic id (8), the index of the partition (4),
// the position (8), the taken records (4), and then the id of the image.
//
// A token may name taken bytes instead of records. Its checksum is inverted then.
constexpr size_t kTokenHeadBytes = 28;
constexpr size_t kReadBytesMin = 4 << 10;

v1::SnapshotKind KindOf(ImageKind kind) {
  switch (kind) {
    case ImageKind::kEmpty:
      break;
    case ImageKind::kFold:
      return v1::SNAPSHOT_KIND_COMPACTED;
    case ImageKind::kUpload:
      return v1::SNAPSHOT_KIND_UPLOADED;
    case ImageKind::kRestored:
      return v1::SNAPSHOT_KIND_RESTORED;
  }
  return v1::SNAPSHOT_KIND_UNSPECIFIED;
}

}  // namespace

std::string EncodeResumeToken(const ImagePlace& place) {
  std::string rest;
  AddLittleEndian(place.partition.topic.value(), 8, &rest);
  AddLittleEndian(place.partition.index, 4, &rest);
  AddLittleEndian(place.position, 8, &rest);
  const bool in_bytes = place.bytes_taken > 0;
  AddLittleEndian(in_bytes ? place.bytes_taken : place.records_taken, 4, &rest);
  rest += EncodeImageId(place.image);
  std::string token;
  const uint32_t checksum = Crc32c(rest);
  AddLittleEndian(in_bytes ? ~checksum : checksum, 4, &token);
  return token + rest;
}

std::optional<ImagePlace> DecodeResumeToken(absl::string_view token) {
  if (token.size() < kTokenHeadBytes) return std::nullopt;
  const auto stored = static_cast<uint32_t>(ReadLittleEndian(token.substr(0, 4)));
  const uint32_t checksum = Crc32c(token.substr(4));
  const bool in_bytes = stored == ~checksum;
  if (stored != checksum && !in_bytes) return std::nullopt;
  const absl::StatusOr<ImageId> image = DecodeImageId(token.substr(kTokenHeadBytes));
  if (!image.ok()) return std::nullopt;
  ImagePlace place;
  place.partition.topic = TopicId(ReadLittleEndian(token.substr(4, 8)));
  place.partition.index = static_cast<uint32_t>(ReadLittleEndian(token.substr(12, 4)));
  place.position = ReadLittleEndian(token.substr(16, 8));
  uint32_t& taken = in_bytes ? place.bytes_taken : place.records_taken;
  taken = static_cast<uint32_t>(ReadLittleEndian(token.substr(24, 4)));
  place.image = *image;
  if (place.position > image->size) return std::nullopt;
  return place;
}

// The records keep their offsets, because base_offset and each offset_delta stay the same. They are
// copied without being parsed, because a batch may hold 100,000 of them.
std::string CutBatch(absl::string_view batch, int64_t first, int64_t count) {
  std::string cut;
  int64_t index = 0;
  wire::Reader reader(batch);
  for (wire::Field field; reader.Next(&field);) {
    switch (field.number) {
      case v1::RecordBatch::kCrcFieldNumber:
        break;
      case v1::RecordBatch::kRecordCountFieldNumber:
        wire::AddVarint(field.number, static_cast<uint64_t>(count), &cut);
        break;
      case v1::RecordBatch::kRecordsFieldNumber:
        if (index >= first && index - first < count) CopyField(field, &cut);
        ++index;
        break;
      default:
        CopyField(field, &cut);
    }
  }
  return cut;
}

// The reads double while an entry is unfinished, so that a large entry takes few of them.
shard::ReadImageCall ImageCursor::NextRead(size_t max_bytes) const {
  return {place_.partition, place_.image, place_.position + pending_bytes_,
          std::max({max_bytes, pending_bytes_, kReadBytesMin}), nullptr};
}

ImagePage ImageCursor::Take(std::string bytes, int64_t records_max, MessageBudget room) {
  ImagePage page;
  if (place_.image.kind == ImageKind::kUpload) {
    place_.position += bytes.size();
    page.piece = std::move(bytes);
    return page;
  }
  if (!parser_.has_value()) parser_.emplace(place_.image.end, place_.position);
  parser_->Feed(bytes);
  pending_bytes_ += bytes.size();
  while (const ImageEntry* entry = parser_->Next()) {
    if (!TakeEntry(*entry, records_max, &room, &page)) break;
  }
  if (page.empty() && !page.reaches_end) {
    page.malformed |=
        !parser_->status().ok() || place_.position + pending_bytes_ >= place_.image.size;
    return page;
  }
  parser_.reset();
  pending_bytes_ = 0;
  return page;
}

bool ImageCursor::TakePiece(const ImageEntry& entry, MessageBudget* room, ImagePage* page) {
  if (place_.bytes_taken > entry.bytes.size()) {
    page->malformed = true;
    return false;
  }
  const absl::string_view rest = entry.bytes.substr(place_.bytes_taken);
  const size_t count = room->TakeBytes(rest.size());
  if (!page->piece.has_value()) page->piece.emplace();
  page->piece->append(rest.data(), count);
  if (count < rest.size()) {
    place_.bytes_taken += static_cast<uint32_t>(count);
    return false;
  }
  place_.position = entry.next_position;
  place_.bytes_taken = 0;
  return true;
}

bool ImageCursor::TakeEntry(const ImageEntry& entry, int64_t records_max, MessageBudget* room,
                            ImagePage* page) {
  met_application_ |= entry.application;
  if (entry.application) return TakePiece(entry, room, page);
  if (page->piece.has_value()) return false;
  const auto all = static_cast<int64_t>(entry.records.size());
  const int64_t left = all - place_.records_taken;
  if (left <= 0 || place_.bytes_taken > 0) {
    page->malformed = true;
    return false;
  }
  const auto first = entry.records.begin() + place_.records_taken;
  const auto is_wanted = [this](const RecordView& record) { return record.offset < end_; };
  const int64_t wanted = std::partition_point(first, entry.records.end(), is_wanted) - first;
  page->reaches_end = wanted == 0;
  if (page->reaches_end) return false;
  const int64_t count = room->TakeRecords(entry.bytes, place_.records_taken,
                                          std::min(wanted, records_max - page->records));
  if (count == 0) return false;
  page->next = {first[count - 1].offset + 1, first[count - 1].epoch};
  page->reaches_end = count == wanted && wanted < left;
  page->batches.push_back(count == all ? std::string(entry.bytes)
                                       : CutBatch(entry.bytes, place_.records_taken, count));
  page->records += count;
  if (count == left) {
    place_.position = entry.next_position;
    place_.records_taken = 0;
  } else {
    place_.records_taken += static_cast<uint32_t>(count);
  }
  return count == left && page->records < records_max;
}

v1::TailResponse::Reset AnnounceImage(const ImageId& image) {
  v1::TailResponse::Reset reset;
  reset.mutable_snapshot()->set_end_offset(image.end.value());
  reset.set_kind(KindOf(image.kind));
  reset.set_size_bytes(image.size);
  if (image.IsStored()) reset.set_sha256(std::string(image.digest.bytes()));
  return reset;
}

}  // namespace quorum::frontend
