#include "service/base/grpc_version/connection_facts.h"

#include <grpc/grpc_security.h>
#include <grpc/grpc_security_constants.h>

#include <utility>

#include "absl/strings/string_view.h"

namespace quorum::grpc_version {

ConnectionFacts FactsOfConnection(grpc_call* call) {
  ConnectionFacts facts;
  grpc_auth_context* const context = grpc_call_auth_context(call);
  if (context == nullptr) return facts;
  tls::Names names;
  bool has_certificate = false;
  grpc_auth_property_iterator all = grpc_auth_context_property_iterator(context);
  while (const grpc_auth_property* property = grpc_auth_property_iterator_next(&all)) {
    const absl::string_view name = property->name;
    const absl::string_view value(property->value, property->value_length);
    if (name == GRPC_TRANSPORT_SECURITY_TYPE_PROPERTY_NAME) {
      facts.tls = value == GRPC_SSL_TRANSPORT_SECURITY_TYPE;
    } else if (name == GRPC_X509_PEM_CERT_PROPERTY_NAME) {
      has_certificate = true;
    } else if (name == GRPC_X509_CN_PROPERTY_NAME) {
      names.common_name.assign(value.data(), value.size());
    } else if (name == GRPC_PEER_URI_PROPERTY_NAME) {
      names.uris.emplace_back(value);
    } else if (name == GRPC_PEER_DNS_PROPERTY_NAME) {
      names.dns_names.emplace_back(value);
    } else if (name == GRPC_PEER_IP_PROPERTY_NAME) {
      names.ip_addresses.emplace_back(value);
    }
  }
  grpc_auth_context_release(context);
  if (has_certificate) facts.certificate = std::move(names);
  return facts;
}

}  // namespace quorum::grpc_version
