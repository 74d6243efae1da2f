#include "base/grpc_version/connection_tls.h"

#include <grpc/grpc_security.h>
#include <grpc/grpc_security_constants.h>

#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "absl/strings/string_view.h"
#include "base/tls/certificate.h"

namespace quorum::grpc_version {
namespace {

constexpr size_t kKnownCertificateBytesMax = size_t{8} << 20;

// gRPC's own properties have only the first common name, so the names come from the PEM text.
// Parsing it costs more than a whole call, so each thread remembers the results.
const tls::Names& NamesOfCertificate(std::string_view pem) {
  thread_local std::map<std::string, tls::Names, std::less<>> known;
  thread_local size_t known_bytes = 0;
  if (const auto found = known.find(pem); found != known.end()) return found->second;
  known_bytes += pem.size();
  if (known_bytes > kKnownCertificateBytesMax) {
    known.clear();
    known_bytes = pem.size();
  }
  const auto parsed = tls::ParseCertificates({pem.data(), pem.size()});
  return known[std::string(pem)] = parsed.ok() ? parsed->front().names : tls::Names();
}

}  // namespace

ConnectionTlsInfo GetConnectionTlsInfo(grpc_call* call) {
  ConnectionTlsInfo facts;
  grpc_auth_context* const context = grpc_call_auth_context(call);
  if (context == nullptr) return facts;
  grpc_auth_property_iterator all = grpc_auth_context_property_iterator(context);
  while (const grpc_auth_property* property = grpc_auth_property_iterator_next(&all)) {
    const absl::string_view name = property->name;
    const absl::string_view value(property->value, property->value_length);
    if (name == GRPC_TRANSPORT_SECURITY_TYPE_PROPERTY_NAME) {
      facts.tls = value == GRPC_SSL_TRANSPORT_SECURITY_TYPE;
    } else if (name == GRPC_X509_PEM_CERT_PROPERTY_NAME) {
      facts.certificate = NamesOfCertificate({value.data(), value.size()});
    }
  }
  grpc_auth_context_release(context);
  return facts;
}

}  // namespace quorum::grpc_version
