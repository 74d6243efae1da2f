// Digest: the SHA-256 that names the bytes of an image or a snapshot.
//
// Thread: plain values.

#pragma once

#include <array>
#include <memory>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"

namespace quorum {

struct Digest {
  std::array<char, 32> value = {};

  absl::string_view bytes() const { return absl::string_view(value.data(), value.size()); }
  // Empty unless there are exactly 32 bytes.
  static std::optional<Digest> FromBytes(absl::string_view bytes);
  // 64 hexadecimal digits, as sha256sum prints them.
  std::string ToHex() const;

  bool operator==(const Digest&) const = default;
  friend bool operator<(const Digest& a, const Digest& b) { return a.bytes() < b.bytes(); }
};

// Computes the digest of bytes that come in pieces.
class Sha256 {
 public:
  Sha256();
  ~Sha256();
  Sha256(Sha256&&) noexcept;
  Sha256& operator=(Sha256&&) noexcept;

  void Add(absl::string_view bytes);
  // Returns the digest of all added bytes, and begins again without any.
  Digest Finish();

 private:
  struct Context;
  std::unique_ptr<Context> context_;
};

Digest DigestOf(absl::string_view bytes);

}  // namespace quorum
