#include "service/frontend/keys/image_seal.h"

#include "base/digest.h"
#include "service/frontend/read/image_cursor.h"

namespace quorum::frontend {

std::string SealImageToken(absl::string_view token) {
  std::optional<ImagePlace> place = DecodeResumeToken(token);
  if (!place.has_value()) return "";
  place->image.digest = DigestOf(token);
  return EncodeResumeToken(*place);
}

std::optional<std::string> OpenImageToken(absl::string_view sealed, absl::string_view sha256) {
  std::optional<ImagePlace> place = DecodeResumeToken(sealed);
  const std::optional<Digest> digest = Digest::FromBytes(sha256);
  if (!place.has_value() || !digest.has_value()) return std::nullopt;
  place->image.digest = *digest;
  std::string token = EncodeResumeToken(*place);
  if (SealImageToken(token) != sealed) return std::nullopt;
  return token;
}

}  // namespace quorum::frontend
