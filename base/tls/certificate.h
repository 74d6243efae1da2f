// The parsed fields of an X.509 certificate, as plain values.
//
// Thread: any.

#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/tls/names.h"

// OpenSSL's X509.
struct x509_st;

namespace quorum::tls {

// The DNS name that all nodes share, because a gRPC channel to several addresses checks one name.
inline constexpr char kNameOfAllNodes[] = "quorum";

// In milliseconds since the Unix epoch.
struct Validity {
  // A certificate is due for renewal in the last fifth of its lifetime. The log, the alerts and
  // quorumctl all use this rule, so that it fits lifetimes of hours and of years.
  int64_t renewal_ms() const { return end_ms - (end_ms - start_ms) / 5; }
  bool IsDue(int64_t now_ms) const { return now_ms >= renewal_ms(); }

  int64_t start_ms = 0;
  int64_t end_ms = 0;
};

// By the path of a file.
using Validities = std::map<std::string, Validity>;

struct Certificate {
  Names names;
  Validity validity;
  // The extended key usages serverAuth and clientAuth. A certificate that lists none has both.
  bool for_servers = false;
  bool for_clients = false;
};

// Returns all certificates of the text, at least one. An error's message fits after the name of
// the file. Nothing is verified.
absl::StatusOr<std::vector<Certificate>> ParseCertificates(absl::string_view pem);

// For a certificate from ReadX509s.
Certificate FactsOf(x509_st* certificate);

// True if a client that calls this host name or IP address would find it in the first certificate
// of `pem` (host name verification).
bool MatchesHost(absl::string_view pem, const std::string& host);

// Such as 2031-05-04T12:00:00Z.
std::string ShownTime(int64_t time_ms);

}  // namespace quorum::tls
