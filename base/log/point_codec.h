// The bytes of quorum.v1.LogPoint and its parts, for control records and snapshots.
//
// The decoders accept any bytes, and return nothing unless every value is in the range that
// log_point.h gives. They refuse unknown fields, because a replica that ignored one could compute
// another start than its peers.
//
// Thread: pure functions.

#pragma once

#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "base/ids.h"
#include "base/log_point.h"

namespace quorum::point_codec {

std::string Encode(const ImageId& image);
std::string Encode(const ImageOffer& offer);
std::string Encode(const Adoption& adoption);
std::string Encode(const LogPoint& point);

std::optional<ImageId> DecodeImage(absl::string_view bytes);
// As DecodeImage, for the image of a start: it must be empty, stored or awaited.
std::optional<ImageId> DecodeAdoptedImage(absl::string_view bytes);
std::optional<ImageOffer> DecodeOffer(absl::string_view bytes);
std::optional<Adoption> DecodeAdoption(absl::string_view bytes);
std::optional<LogPoint> DecodeLogPoint(absl::string_view bytes);

// Whether the offer and the adoption name no offset above `point`.
bool EndsBy(Offset point, const std::optional<ImageOffer>& offer, const Adoption& adoption);

}  // namespace quorum::point_codec
