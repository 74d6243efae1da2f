// Smart pointers for OpenSSL's objects, and PEM parsers.
//
// Thread: any.

#pragma once

#include <openssl/evp.h>
#include <openssl/x509.h>

#include <memory>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace quorum::tls {

template <auto kFree>
struct Freeing {
  template <typename Object>
  void operator()(Object* object) const {
    kFree(object);
  }
};

template <typename Object, auto kFree>
using Owned = std::unique_ptr<Object, Freeing<kFree>>;
using OwnedX509 = Owned<X509, X509_free>;
using OwnedKey = Owned<EVP_PKEY, EVP_PKEY_free>;

// An error's message fits after the name of the file, such as "is cut off or damaged".
// The list is never empty.
absl::StatusOr<std::vector<OwnedX509>> ReadX509s(absl::string_view pem);
absl::StatusOr<OwnedKey> ReadKey(absl::string_view pem);

}  // namespace quorum::tls
