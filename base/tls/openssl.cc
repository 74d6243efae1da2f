#include "base/tls/openssl.h"

#include <openssl/bio.h>
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/pem.h>

#include <cstddef>

#include "absl/status/status.h"
#include "absl/strings/match.h"

namespace quorum::tls {
namespace {

// gRPC's threads outlive main. If one ends during OpenSSL's atexit handler, both free its state.
// gRPC disables the handler too late, because only the first use of OpenSSL can do so.
[[maybe_unused]] const int kNoAtexit = OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);

Owned<BIO, BIO_free> SourceOf(absl::string_view pem) {
  return Owned<BIO, BIO_free>(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
}

// OpenSSL skips a first line that is cut, and gRPC stops at a NUL.
bool EndsEarly(absl::string_view pem) {
  if (pem.find('\0') != absl::string_view::npos) return true;
  const size_t last = pem.rfind("-----END ");
  const size_t rest = last == absl::string_view::npos ? 0 : pem.find('\n', last);
  if (rest == absl::string_view::npos) return false;
  return absl::StrContains(pem.substr(rest), "\n-") || (rest == 0 && absl::StartsWith(pem, "-"));
}

absl::Status CutOff() { return absl::InvalidArgumentError("is cut off or damaged"); }

// Without this, OpenSSL would ask for a password on the terminal.
int NotePassword(char* /*buffer*/, int /*size*/, int /*writes*/, void* asked) {
  *static_cast<bool*>(asked) = true;
  return -1;
}

}  // namespace

absl::StatusOr<std::vector<OwnedX509>> ReadX509s(absl::string_view pem) {
  const auto source = SourceOf(pem);
  std::vector<OwnedX509> certificates;
  bool asked = false;
  ERR_clear_error();
  // Like gRPC, this also takes the blocks "TRUSTED CERTIFICATE".
  while (X509* next = PEM_read_bio_X509_AUX(source.get(), nullptr, NotePassword, &asked)) {
    certificates.emplace_back(next);
  }
  const bool at_end = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
  ERR_clear_error();
  if (!at_end || EndsEarly(pem)) return CutOff();
  if (certificates.empty()) return absl::InvalidArgumentError("holds no certificate in PEM");
  for (const OwnedX509& one : certificates) {
    if (ASN1_TIME_check(X509_get0_notBefore(one.get())) != 1 ||
        ASN1_TIME_check(X509_get0_notAfter(one.get())) != 1) {
      return absl::InvalidArgumentError("holds a certificate with a malformed date");
    }
  }
  return certificates;
}

absl::StatusOr<OwnedKey> ReadKey(absl::string_view pem) {
  bool asked = false;
  OwnedKey key(PEM_read_bio_PrivateKey(SourceOf(pem).get(), nullptr, NotePassword, &asked));
  ERR_clear_error();
  if (asked) return absl::InvalidArgumentError("is encrypted; store the key without a password");
  if (EndsEarly(pem)) return CutOff();
  if (key == nullptr) return absl::InvalidArgumentError("holds no private key in PEM");
  return key;
}

}  // namespace quorum::tls
