// Formats the names and the expiry of a certificate or a token.
//
// Thread: any.

#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/tls/certificate.h"
#include "base/tls/names.h"
#include "base/tls/openssl.h"
#include "client/credentials.h"
#include "client/quorumctl/cli/session.h"

namespace quorum::client::quorumctl {

bool IsIpAddress(const std::string& host);

std::string PemWrittenBy(const std::function<int(BIO*)>& write);
std::string PemOf(const X509& certificate);

// The URIs, DNS names and IP addresses.
std::vector<std::string> AlternativeNames(const tls::Names& names);

// "expires at 2031-05-04T12:00:00Z", or "has expired at". Reads the clock.
std::string ExpiryText(int64_t end_ms);

// The validity periods of the certificates in the client's TLS folder. Empty if it has none.
tls::Validities ValiditiesOf(Credentials& credentials);

// Warns of each file that is due for renewal.
void WarnOfDueFiles(const tls::Validities& validities, const Session& session);

}  // namespace quorum::client::quorumctl
