#include "base/digest.h"

#include <memory>
#include <optional>
#include <string>

#include "absl/strings/escaping.h"
#include "base/check.h"
#include "openssl/evp.h"

namespace quorum {

std::optional<Digest> Digest::FromBytes(absl::string_view bytes) {
  Digest digest;
  if (bytes.size() != digest.value.size()) return std::nullopt;
  bytes.copy(digest.value.data(), bytes.size());
  return digest;
}

std::string Digest::ToHex() const { return absl::BytesToHexString(bytes()); }

struct Sha256::Context {
  void Begin() { CHECK_EQ(EVP_DigestInit_ex(hash.get(), EVP_sha256(), nullptr), 1); }

  std::unique_ptr<EVP_MD_CTX, void (*)(EVP_MD_CTX*)> hash{CHECK_NOTNULL(EVP_MD_CTX_new()),
                                                          EVP_MD_CTX_free};
};

Sha256::Sha256() : context_(std::make_unique<Context>()) { context_->Begin(); }
Sha256::~Sha256() = default;
Sha256::Sha256(Sha256&&) noexcept = default;
Sha256& Sha256::operator=(Sha256&&) noexcept = default;

void Sha256::Add(absl::string_view bytes) {
  CHECK_EQ(EVP_DigestUpdate(context_->hash.get(), bytes.data(), bytes.size()), 1);
}

Digest Sha256::Finish() {
  Digest digest;
  auto* out = reinterpret_cast<unsigned char*>(digest.value.data());
  CHECK_EQ(EVP_DigestFinal_ex(context_->hash.get(), out, nullptr), 1);
  context_->Begin();
  return digest;
}

Digest DigestOf(absl::string_view bytes) {
  Sha256 hash;
  hash.Add(bytes);
  return hash.Finish();
}

}  // namespace quorum
