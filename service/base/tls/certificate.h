// The facts of an X.509 certificate, as plain values.
//
// Thread: any.

#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "service/base/tls/names.h"

namespace quorum::tls {

// In milliseconds since the Unix epoch.
struct Validity {
  bool IsInLastFifth(int64_t now_ms) const { return now_ms >= end_ms - (end_ms - start_ms) / 5; }

  int64_t start_ms = 0;
  int64_t end_ms = 0;
};

struct Certificate {
  Names names;
  Validity validity;
  // The usages serverAuth and clientAuth. A certificate that names no usage has both.
  bool for_servers = false;
  bool for_clients = false;
};

// Returns all certificates of the text, at least one. An error's message fits after the name of
// the file. Nothing is verified.
absl::StatusOr<std::vector<Certificate>> ParseCertificates(absl::string_view pem);

// Returns the validity that ends first. The list must not be empty.
Validity FirstToEnd(const std::vector<Certificate>& certificates);

// True if a client that calls this host name or IP address takes the text's first certificate.
bool NamesHost(absl::string_view pem, const std::string& host);

// Such as 2031-05-04T12:00:00Z.
std::string ShownTime(int64_t time_ms);

}  // namespace quorum::tls
