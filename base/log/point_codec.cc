#include "base/log/point_codec.h"

#include <cstdint>
#include <optional>
#include <string>

#include "base/digest.h"
#include "base/log/field_sequence.h"
#include "base/wire.h"

namespace quorum::point_codec {

namespace {

constexpr uint64_t kBytesMax = (uint64_t{1} << 62) - 1;

// The schema keeps 0 for "unspecified".
constexpr int NumberOf(ImageKind kind) { return static_cast<int>(kind) + 1; }

}  // namespace

std::string Encode(const ImageId& image) {
  std::string out;
  wire::AddSignedVarint(1, NumberOf(image.kind), &out);
  wire::AddUnlessZero(2, image.end.value(), &out);
  wire::AddUnlessZero(3, image.size, &out);
  if (image.IsStored()) wire::AddBytes(4, image.digest.bytes(), &out);
  return out;
}

std::optional<ImageId> DecodeImage(absl::string_view bytes) {
  wire::FieldSequence fields(bytes);
  const int kind = fields.Number(1, NumberOf(ImageKind::kRestored));
  if (kind == 0) return std::nullopt;
  ImageId image;
  image.kind = static_cast<ImageKind>(kind - 1);
  image.end = fields.TakeOffset(2);
  image.size = fields.Number(3, kBytesMax);
  image.digest = fields.Message(4, Digest::FromBytes).value_or(Digest());
  const bool legal = image.IsStored() ? image.kind != ImageKind::kEmpty : image.size == 0;
  if (!legal || !fields.Finished()) return std::nullopt;
  return image;
}

std::optional<ImageId> DecodeAdoptedImage(absl::string_view bytes) {
  const std::optional<ImageId> image = DecodeImage(bytes);
  if (!image.has_value()) return std::nullopt;
  const bool legal = image->kind == ImageKind::kEmpty || image->IsStored() || image->IsAwaited();
  return legal ? image : std::nullopt;
}

std::string Encode(const ImageOffer& offer) {
  std::string out;
  wire::AddBytes(1, Encode(offer.image), &out);
  wire::AddUnlessZero(2, offer.fold_version, &out);
  return out;
}

std::optional<ImageOffer> DecodeOffer(absl::string_view bytes) {
  wire::FieldSequence fields(bytes);
  const std::optional<ImageId> image = fields.Message(1, DecodeImage);
  const auto version = fields.Number<uint32_t>(2);
  if (!image.has_value() || !fields.Finished()) return std::nullopt;
  const bool fold = image->kind == ImageKind::kFold;
  if (image->IsStored() == fold || (version > 0) != fold) return std::nullopt;
  return ImageOffer{*image, version};
}

std::string Encode(const Adoption& adoption) {
  std::string out;
  wire::AddUnlessZero(1, adoption.start.value(), &out);
  wire::AddBytes(2, Encode(adoption.image), &out);
  return out;
}

std::optional<Adoption> DecodeAdoption(absl::string_view bytes) {
  wire::FieldSequence fields(bytes);
  const Offset start = fields.TakeOffset(1);
  const std::optional<ImageId> image = fields.Message(2, DecodeAdoptedImage);
  if (!image.has_value() || !fields.Finished()) return std::nullopt;
  return Adoption{start, *image};
}

std::string Encode(const LogPoint& point) {
  std::string out;
  if (point.time_ms.has_value()) wire::AddSignedVarint(1, *point.time_ms, &out);
  if (point.offer.has_value()) wire::AddBytes(2, Encode(*point.offer), &out);
  if (point.adopt.has_value()) wire::AddBytes(3, Encode(*point.adopt), &out);
  wire::AddUnlessZero(4, point.bytes_before, &out);
  return out;
}

std::optional<LogPoint> DecodeLogPoint(absl::string_view bytes) {
  wire::FieldSequence fields(bytes);
  LogPoint point;
  if (const auto time_ms = fields.Varint(1, INT64_MAX)) point.time_ms = wire::ToSigned(*time_ms);
  point.offer = fields.Message(2, DecodeOffer);
  point.adopt = fields.Message(3, DecodeAdoption);
  point.bytes_before = fields.Number(4, kBytesMax);
  if (!fields.Finished()) return std::nullopt;
  // Only the birth of a partition can await an image.
  if (point.adopt.has_value() && point.adopt->image.IsAwaited()) return std::nullopt;
  return point;
}

bool EndsBy(Offset point, const std::optional<ImageOffer>& offer, const Adoption& adoption) {
  if (offer.has_value() && offer->image.end > point) return false;
  return adoption.start <= point && adoption.image.end <= point;
}

}  // namespace quorum::point_codec
