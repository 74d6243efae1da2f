// The files of a TLS directory, and their checks. The names are those of a cert-manager Secret.
//
// gRPC must get only files that have passed these checks: with an empty key it aborts the process,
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
#include "base/tls/certificate.h"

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
  // The leaf certificate first, then its intermediates.
  std::string certificate;
  std::string key;
  std::string authorities;
};

// Reads a regular file of 1 to kFileBytesMax bytes. The error is NOT_FOUND if it is missing.
absl::StatusOr<std::string> ReadCredentialFile(const std::string& path);

// Reads those of the three files that exist. The directory must exist.
absl::StatusOr<TlsFiles> ReadTlsDirectory(const std::string& directory);

// True if every user of the machine may read the key.
bool IsKeyWorldReadable(const TlsFiles& files);

// How a TLS directory is used: as a TLS server, as a TLS client (`dials`), or both.
struct Purpose {
  bool serves = false;
  bool dials = false;
  // The other end has the same CAs, so tls.crt must chain to ca.crt.
  bool shares_authorities = false;
};

inline constexpr Purpose kForNode{true, true, true};
// Clients and the client port may have different CAs. A client may have ca.crt alone.
inline constexpr Purpose kForClientPort{true, false, false};
inline constexpr Purpose kForClient{false, true, false};

// Validates a TLS directory as a handshake would at `now_ms`. The error is OUT_OF_RANGE if a
// certificate has expired or is not valid yet, because time or a renewal fixes that.
//
// Returns the validity period of each certificate file. A certificate outside the verified chain
// does not count, such as a retired CA in a bundle.
absl::StatusOr<Validities> CheckFolder(const TlsFiles& files, Purpose purpose, int64_t now_ms);

}  // namespace quorum::tls
