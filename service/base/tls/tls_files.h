// The files of a TLS directory, and their checks. The names are those of a cert-manager Secret.
//
// gRPC must get only files that have passed these checks: with an empty key it ends the process,
// and with other faults it fails every handshake without a reason.
//
// Each error names the file and the fault.
//
// Thread: any. The functions that read may block.

#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <tuple>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace quorum::tls {

inline constexpr char kCertificateFile[] = "tls.crt";
inline constexpr char kKeyFile[] = "tls.key";
inline constexpr char kAuthoritiesFile[] = "ca.crt";
inline constexpr size_t kFileBytesMax = size_t{1} << 20;

// PEM text. A file that is missing is empty here.
struct TlsFiles {
  std::string PathOf(absl::string_view file) const;
  bool operator==(const TlsFiles& other) const {
    return std::tie(certificate, key, authorities) ==
           std::tie(other.certificate, other.key, other.authorities);
  }

  std::string directory;
  // The own certificate first, then its intermediates.
  std::string certificate;
  std::string key;
  std::string authorities;
};

// Reads a regular file of 1 to kFileBytesMax bytes. The error is NOT_FOUND if it is missing.
absl::StatusOr<std::string> ReadCredentialFile(const std::string& path);

// Reads those of the three files that exist. The directory must exist.
absl::StatusOr<TlsFiles> ReadTlsDirectory(const std::string& directory);

// True if every user of the machine may read the key.
bool IsKeyPublic(const TlsFiles& files);

// ca.crt exists and is whole. Its certificates may be expired.
absl::Status CheckAuthorities(const TlsFiles& files);

enum class Usage { kServer, kClient };

// tls.crt and tls.key exist, are whole and belong together. Each certificate in tls.crt is valid
// at `now_ms`, and the first one has the usage.
absl::Status CheckPair(const TlsFiles& files, Usage usage, int64_t now_ms);

// Both checks above, and ca.crt vouches for tls.crt.
absl::Status CheckChain(const TlsFiles& files, Usage usage, int64_t now_ms);

}  // namespace quorum::tls
