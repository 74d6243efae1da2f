#include "client/quorumctl/security/authority.h"

#include <openssl/bn.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "base/check.h"
#include "base/tls/certificate.h"
#include "base/tls/peer_names.h"
#include "client/quorumctl/cli/certificate_text.h"

namespace quorum::client::quorumctl {
namespace {

constexpr int32_t kAuthorityDays = 3652;
// A certificate begins a little early, because another machine's clock may be behind.
constexpr long kClockSkewSeconds = 300;
constexpr int kSerialBits = 127;
// The CA has the URI of this prefix and the cluster id in base64url.
constexpr char kAuthorityUri[] = "urn:quorum-ca:";

// With checked input, OpenSSL fails only without memory or random numbers.
void Must(bool done) { CHECK(done) << ERR_error_string(ERR_get_error(), nullptr); }

// A certificate with a new key, before it is signed.
class Draft {
 public:
  // A null `issuer` is the certificate itself.
  Draft(const std::string& common_name, int32_t days, X509* issuer)
      : key_(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256")),
        own_(X509_new()),
        issuer_(issuer != nullptr ? issuer : own_.get()) {
    X509* const own = own_.get();
    const tls::Owned<BIGNUM, BN_free> serial(BN_new());
    Must(key_ != nullptr && X509_set_version(own, X509_VERSION_3) == 1 &&
         X509_set_pubkey(own, key_.get()) == 1 &&
         BN_rand(serial.get(), kSerialBits, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
         BN_to_ASN1_INTEGER(serial.get(), X509_get_serialNumber(own)) != nullptr);
    // Some programs look a CA up by its name alone, so two CAs in one file must differ in it.
    const std::string name =
        issuer != nullptr
            ? common_name
            : absl::StrCat(common_name, " ", absl::Hex(BN_mod_word(serial.get(), 1U << 31)));
    Must(X509_NAME_add_entry_by_NID(X509_get_subject_name(own), NID_commonName, MBSTRING_UTF8,
                                    reinterpret_cast<const unsigned char*>(name.c_str()), -1, -1,
                                    0) == 1 &&
         X509_set_issuer_name(own, X509_get_subject_name(issuer_)) == 1 &&
         X509_gmtime_adj(X509_getm_notBefore(own), -kClockSkewSeconds) != nullptr &&
         X509_time_adj_ex(X509_getm_notAfter(own), days, 0, nullptr) != nullptr);
    if (ASN1_TIME_compare(X509_get0_notAfter(own), X509_get0_notAfter(issuer_)) > 0) {
      Must(X509_set1_notAfter(own, X509_get0_notAfter(issuer_)) == 1);
    }
    Add(NID_subject_key_identifier, "hash");
    if (issuer != nullptr) Add(NID_authority_key_identifier, "keyid,issuer");
  }

  // `value` is in the syntax of x509v3_config(5).
  void Add(int extension, const std::string& value) {
    X509V3_CTX context = {};
    X509V3_set_ctx(&context, issuer_, own_.get(), nullptr, nullptr, 0);
    const tls::Owned<X509_EXTENSION, X509_EXTENSION_free> made(
        X509V3_EXT_nconf_nid(nullptr, &context, extension, value.c_str()));
    Must(made != nullptr && X509_add_ext(own_.get(), made.get(), -1) == 1);
  }

  // A null `signer` is its own key.
  KeyPair Sign(EVP_PKEY* signer) {
    // No digest means the default one of the key: SHA-256, or none for Ed25519.
    Must(X509_sign(own_.get(), signer != nullptr ? signer : key_.get(), nullptr) > 0);
    return {PemOf(*own_), PemWrittenBy([this](BIO* out) {
              return PEM_write_bio_PrivateKey(out, key_.get(), nullptr, nullptr, 0, nullptr,
                                              nullptr);
            })};
  }

 private:
  const tls::OwnedKey key_;
  const tls::OwnedX509 own_;
  X509* const issuer_;
};

std::string ClusterIdOf(const tls::Names& names) {
  std::string id;
  for (absl::string_view uri : names.uris) {
    if (absl::ConsumePrefix(&uri, kAuthorityUri) && absl::WebSafeBase64Unescape(uri, &id)) break;
  }
  return id;
}

}  // namespace

std::string HolderName(const Holder& holder) {
  if (!holder.client.empty()) return holder.client;
  return holder.node == 0 ? "nodes" : absl::StrCat("node-", holder.node);
}

KeyPair Authority::Make(const std::string& cluster_id) {
  Draft draft("Quorum CA", kAuthorityDays, nullptr);
  draft.Add(NID_basic_constraints, "critical,CA:true");
  draft.Add(NID_key_usage, "critical,keyCertSign,cRLSign");
  draft.Add(NID_subject_alt_name,
            absl::StrCat("URI:", kAuthorityUri, absl::WebSafeBase64Escape(cluster_id)));
  return draft.Sign(nullptr);
}

absl::StatusOr<Authority> Authority::Of(const KeyPair& pair) {
  absl::StatusOr<std::vector<tls::OwnedX509>> certificates = tls::ReadX509s(pair.certificate);
  absl::StatusOr<tls::OwnedKey> key = tls::ReadKey(pair.key);
  if (!certificates.ok() || !key.ok()) {
    return absl::InvalidArgumentError(key.ok()
                                          ? absl::StrCat("ca.crt ", certificates.status().message())
                                          : absl::StrCat("ca.key ", key.status().message()));
  }
  for (tls::OwnedX509& certificate : *certificates) {
    const bool fits = X509_check_private_key(certificate.get(), key->get()) == 1;
    ERR_clear_error();
    if (!fits) continue;
    if (X509_check_ca(certificate.get()) == 0) {
      return absl::InvalidArgumentError("ca.crt is not the certificate of a CA");
    }
    if (X509_cmp_current_time(X509_get0_notAfter(certificate.get())) <= 0) {
      return absl::InvalidArgumentError("ca.crt has expired");
    }
    Authority authority;
    authority.cluster_id_ = ClusterIdOf(tls::FactsOf(certificate.get()).names);
    authority.certificate_ = std::move(certificate);
    authority.key_ = *std::move(key);
    return authority;
  }
  return absl::InvalidArgumentError("ca.key is not the key of a certificate in ca.crt");
}

KeyPair Authority::Issue(const Holder& holder, int32_t days) const {
  Draft draft(HolderName(holder), days, certificate_.get());
  draft.Add(NID_basic_constraints, "critical,CA:false");
  draft.Add(NID_key_usage, "critical,digitalSignature");
  draft.Add(NID_ext_key_usage, holder.client.empty() ? "serverAuth,clientAuth" : "clientAuth");
  if (!holder.client.empty()) return draft.Sign(key_.get());
  std::string names =
      absl::StrCat("URI:",
                   holder.node == 0 ? tls::SharedNodeUri(cluster_id_)
                                    : tls::NodeUri(cluster_id_, NodeId(holder.node)),
                   ",DNS:", tls::kNameOfAllNodes);
  for (const std::string& host : holder.hosts) {
    if (host != tls::kNameOfAllNodes)
      absl::StrAppend(&names, IsIpAddress(host) ? ",IP:" : ",DNS:", host);
  }
  draft.Add(NID_subject_alt_name, names);
  return draft.Sign(key_.get());
}

}  // namespace quorum::client::quorumctl
