#include "base/tls/certificate.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <array>
#include <cstddef>
#include <ctime>

#include "absl/time/time.h"
#include "base/tls/openssl.h"

namespace quorum::tls {
namespace {

std::string BytesOf(const ASN1_STRING* text) {
  return {reinterpret_cast<const char*>(ASN1_STRING_get0_data(text)),
          static_cast<size_t>(ASN1_STRING_length(text))};
}

// Empty if the name cannot be decoded.
std::string Utf8Of(const X509_NAME_ENTRY* entry) {
  unsigned char* text = nullptr;
  const int size = ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(entry));
  if (size < 0) return "";
  std::string name(reinterpret_cast<const char*>(text), static_cast<size_t>(size));
  OPENSSL_free(text);
  return name;
}

void AddIpAddress(const std::string& bytes, Names* names) {
  if (bytes.size() != 4 && bytes.size() != 16) return;
  std::array<char, INET6_ADDRSTRLEN> text{};
  inet_ntop(bytes.size() == 4 ? AF_INET : AF_INET6, bytes.data(), text.data(), text.size());
  names->ip_addresses.emplace_back(text.data());
}

Names NamesIn(const X509* certificate) {
  Names names;
  const X509_NAME* subject = X509_get_subject_name(certificate);
  for (int i = -1; (i = X509_NAME_get_index_by_NID(subject, NID_commonName, i)) >= 0;) {
    names.common_names.push_back(Utf8Of(X509_NAME_get_entry(subject, i)));
  }
  const Owned<GENERAL_NAMES, GENERAL_NAMES_free> others(static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  for (int i = 0; i < sk_GENERAL_NAME_num(others.get()); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(others.get(), i);
    if (name->type == GEN_URI) names.uris.push_back(BytesOf(name->d.uniformResourceIdentifier));
    if (name->type == GEN_DNS) names.dns_names.push_back(BytesOf(name->d.dNSName));
    if (name->type == GEN_IPADD) AddIpAddress(BytesOf(name->d.iPAddress), &names);
  }
  return names;
}

// ReadX509s has checked the form.
int64_t MillisecondsOf(const ASN1_TIME* time) {
  std::tm parts{};
  ASN1_TIME_to_tm(time, &parts);
  return int64_t{timegm(&parts)} * 1000;
}

}  // namespace

Certificate FactsOf(X509* certificate) {
  const uint32_t usages = X509_get_extended_key_usage(certificate);
  Certificate facts{NamesIn(certificate),
                    {MillisecondsOf(X509_get0_notBefore(certificate)),
                     MillisecondsOf(X509_get0_notAfter(certificate))},
                    (usages & XKU_SSL_SERVER) != 0,
                    (usages & XKU_SSL_CLIENT) != 0};
  // An error that stays in the thread's queue would fail the next TLS operation there.
  ERR_clear_error();
  return facts;
}

absl::StatusOr<std::vector<Certificate>> ParseCertificates(absl::string_view pem) {
  const absl::StatusOr<std::vector<OwnedX509>> read = ReadX509s(pem);
  if (!read.ok()) return read.status();
  std::vector<Certificate> certificates;
  for (const OwnedX509& one : *read) certificates.push_back(FactsOf(one.get()));
  return certificates;
}

bool MatchesHost(absl::string_view pem, const std::string& host) {
  const absl::StatusOr<std::vector<OwnedX509>> read = ReadX509s(pem);
  if (!read.ok()) return false;
  X509* const own = read->front().get();
  // gRPC takes the common name only if there is no alternative name of any kind.
  unsigned rules = X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS;
  if (X509_get_ext_by_NID(own, NID_subject_alt_name, -1) >= 0) {
    rules |= X509_CHECK_FLAG_NEVER_CHECK_SUBJECT;
  }
  const bool named = X509_check_ip_asc(own, host.c_str(), 0) == 1 ||
                     X509_check_host(own, host.data(), host.size(), rules, nullptr) == 1;
  ERR_clear_error();
  return named;
}

std::string ShownTime(int64_t time_ms) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::FromUnixMillis(time_ms), absl::UTCTimeZone());
}

}  // namespace quorum::tls
