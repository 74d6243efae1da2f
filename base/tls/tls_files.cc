#include "base/tls/tls_files.h"

#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/x509_vfy.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/text/shown.h"
#include "base/tls/openssl.h"

namespace quorum::tls {
namespace {

// OpenSSL refuses weaker keys and signatures in a handshake, such as RSA below 2,048 bits or SHA-1.
constexpr int kSecurityBitsMin = 112;
constexpr int kSecurityLevel = 2;
// A server sends the names of all its CAs in a field of 64 KiB, which other extensions share.
constexpr int kAuthorityNameBytesMax = 65'400;

using X509s = std::vector<OwnedX509>;

absl::Status FaultOf(const std::string& path, absl::string_view fault) {
  return absl::InvalidArgumentError(absl::StrCat(text::Escaped(path), " ", fault));
}

absl::Status Unreadable(const std::string& path, int error) {
  if (error != ENOENT) return FaultOf(path, absl::StrCat("cannot be read: ", std::strerror(error)));
  return absl::NotFoundError(FaultOf(path, "is missing").message());
}

absl::StatusOr<std::string> ReadOpenFile(int file, const std::string& path) {
  struct stat facts = {};
  if (fstat(file, &facts) != 0) return Unreadable(path, errno);
  if (!S_ISREG(facts.st_mode)) return FaultOf(path, "is not a regular file");
  std::string content;
  std::array<char, 8192> piece{};
  while (content.size() <= kFileBytesMax) {
    const ssize_t size = read(file, piece.data(), piece.size());
    if (size < 0 && errno != EINTR) return Unreadable(path, errno);
    if (size == 0 && content.empty()) return FaultOf(path, "is empty");
    if (size == 0) return content;
    if (size > 0) content.append(piece.data(), static_cast<size_t>(size));
  }
  return FaultOf(path, "is larger than 1 MiB");
}

absl::StatusOr<X509s> CertificatesOf(const std::string& path, const std::string& pem) {
  if (pem.empty()) return FaultOf(path, "is missing");
  absl::StatusOr<X509s> read = ReadX509s(pem);
  if (!read.ok()) return FaultOf(path, read.status().message());
  return read;
}

std::string ShownName(X509* certificate) {
  return absl::StrCat(
      "\"", text::Shown(absl::StrJoin(FactsOf(certificate).names.common_names, ", ")), "\"");
}

bool TlsCanSignWith(const EVP_PKEY* key) {
  if (EVP_PKEY_is_a(key, "EC") != 1) return EVP_PKEY_is_a(key, "DSA") != 1;
  std::array<char, 64> name{};
  EVP_PKEY_get_group_name(key, name.data(), name.size(), nullptr);
  const int curve = OBJ_sn2nid(name.data());
  return curve == NID_X9_62_prime256v1 || curve == NID_secp384r1 || curve == NID_secp521r1;
}

absl::Status CheckKey(const TlsFiles& files, X509* certificate) {
  const std::string path = files.PathOf(kKeyFile);
  if (files.key.empty()) return FaultOf(path, "is missing");
  const absl::StatusOr<OwnedKey> key = ReadKey(files.key);
  if (!key.ok()) return FaultOf(path, key.status().message());
  if (X509_check_private_key(certificate, key->get()) != 1) {
    return FaultOf(path, "is not the key of the first certificate in tls.crt");
  }
  if (EVP_PKEY_get_security_bits(key->get()) < kSecurityBitsMin || !TlsCanSignWith(key->get())) {
    return FaultOf(path,
                   "is too weak or unfit for TLS; use P-256, or RSA with at least 2,048 bits");
  }
  return absl::OkStatus();
}

// OpenSSL does not load a tls.crt with a weak certificate, even if the chain does not need that.
absl::Status CheckStrength(const TlsFiles& files, X509* certificate) {
  int bits = kSecurityBitsMin;
  if ((X509_get_extension_flags(certificate) & EXFLAG_SS) == 0) {
    X509_get_signature_info(certificate, nullptr, nullptr, &bits, nullptr);
  }
  bits = std::min(bits, EVP_PKEY_get_security_bits(X509_get0_pubkey(certificate)));
  if (bits >= kSecurityBitsMin) return absl::OkStatus();
  return FaultOf(files.PathOf(kCertificateFile),
                 absl::StrCat("holds ", ShownName(certificate), ", whose key or signature is too ",
                              "weak; use SHA-256, and P-256 or RSA with at least 2,048 bits"));
}

absl::Status ExplainRefusal(const TlsFiles& files, Purpose purpose, X509_STORE_CTX* check) {
  const int error = X509_STORE_CTX_get_error(check);
  const int depth = X509_STORE_CTX_get_error_depth(check);
  X509* const culprit = X509_STORE_CTX_get_current_cert(check);
  const std::string whose =
      depth > 0 && culprit != nullptr ? absl::StrCat(" (the CA ", ShownName(culprit), ")") : "";
  if (error != X509_V_ERR_CERT_HAS_EXPIRED && error != X509_V_ERR_CERT_NOT_YET_VALID) {
    return FaultOf(files.PathOf(kCertificateFile),
                   absl::StrCat(purpose.shares_authorities ? "fails against ca.crt" : "is refused",
                                ": ", X509_verify_cert_error_string(error), whose));
  }
  const bool is_anchor =
      purpose.shares_authorities && depth > 0 && depth >= X509_STORE_CTX_get_num_untrusted(check);
  const Validity valid = FactsOf(culprit).validity;
  return absl::OutOfRangeError(absl::StrCat(
      text::Escaped(files.PathOf(is_anchor ? kAuthoritiesFile : kCertificateFile)),
      error == X509_V_ERR_CERT_HAS_EXPIRED ? " has expired at " + ShownTime(valid.end_ms)
                                           : " is not valid before " + ShownTime(valid.start_ms),
      whose));
}

void FreeBorrowedStack(STACK_OF(X509) * stack) { sk_X509_free(stack); }

// Returns the chain from the first of `own` to one of `anchors`, which own its certificates.
absl::StatusOr<std::vector<X509*>> VerifyChain(const TlsFiles& files, Purpose purpose,
                                               const X509s& own, const X509s& anchors,
                                               int64_t now_ms) {
  const Owned<X509_STORE, X509_STORE_free> store(X509_STORE_new());
  for (const OwnedX509& anchor : anchors) X509_STORE_add_cert(store.get(), anchor.get());
  // As in gRPC, an anchor need not be a root.
  X509_STORE_set_flags(store.get(), X509_V_FLAG_PARTIAL_CHAIN);
  const Owned<STACK_OF(X509), FreeBorrowedStack> sent(sk_X509_new_null());
  for (const OwnedX509& certificate : own) sk_X509_push(sent.get(), certificate.get());
  std::vector<X509*> chain;
  for (const bool as_server : {true, false}) {
    if (!(as_server ? purpose.serves : purpose.dials)) continue;
    const Certificate leaf = FactsOf(own.front().get());
    if (!(as_server ? leaf.for_servers : leaf.for_clients)) {
      return FaultOf(files.PathOf(kCertificateFile),
                     as_server ? "lacks the usage serverAuth" : "lacks the usage clientAuth");
    }
    const Owned<X509_STORE_CTX, X509_STORE_CTX_free> check(X509_STORE_CTX_new());
    X509_STORE_CTX_init(check.get(), store.get(), own.front().get(), sent.get());
    X509_STORE_CTX_set_default(check.get(), as_server ? "ssl_server" : "ssl_client");
    X509_STORE_CTX_set_time(check.get(), 0, now_ms / 1000);
    X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(check.get()), kSecurityLevel);
    if (X509_verify_cert(check.get()) != 1) return ExplainRefusal(files, purpose, check.get());
    const STACK_OF(X509)* const verified = X509_STORE_CTX_get0_chain(check.get());
    chain.clear();
    for (int i = 0; i < sk_X509_num(verified); ++i) chain.push_back(sk_X509_value(verified, i));
  }
  return chain;
}

absl::StatusOr<X509s> AuthoritiesOf(const TlsFiles& files, Purpose purpose) {
  const std::string path = files.PathOf(kAuthoritiesFile);
  absl::StatusOr<X509s> authorities = CertificatesOf(path, files.authorities);
  if (!authorities.ok() || !purpose.serves) return authorities;
  int bytes = 0;
  for (const OwnedX509& authority : *authorities) {
    bytes += 2 + i2d_X509_NAME(X509_get_subject_name(authority.get()), nullptr);
  }
  if (bytes <= kAuthorityNameBytesMax) return authorities;
  return FaultOf(path, absl::StrCat("holds too many CAs: their names have ", bytes,
                                    " bytes, and a handshake has room for ", kAuthorityNameBytesMax,
                                    "; keep only the CAs of nodes and clients"));
}

// Returns the validity of the CA that lasts longest. With an `anchor`, only that CA and its
// renewals count.
Validity LastToEnd(const X509s& authorities, const X509* anchor) {
  Validity last{0, INT64_MIN};
  for (const OwnedX509& one : authorities) {
    if (anchor != nullptr &&
        (X509_subject_name_cmp(one.get(), anchor) != 0 ||
         EVP_PKEY_eq(X509_get0_pubkey(one.get()), X509_get0_pubkey(anchor)) != 1)) {
      continue;
    }
    const Validity validity = FactsOf(one.get()).validity;
    if (validity.end_ms > last.end_ms) last = validity;
  }
  return last;
}

}  // namespace

std::string TlsFiles::PathOf(absl::string_view file) const {
  return absl::StrCat(directory, "/", file);
}

absl::StatusOr<std::string> ReadCredentialFile(const std::string& path) {
  // Without O_NONBLOCK, a named pipe would wait for its writer.
  const int file = open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  if (file < 0) return Unreadable(path, errno);
  absl::StatusOr<std::string> content = ReadOpenFile(file, path);
  close(file);
  return content;
}

absl::StatusOr<TlsFiles> ReadTlsDirectory(const std::string& directory) {
  struct stat facts = {};
  if (stat(directory.c_str(), &facts) != 0) return Unreadable(directory, errno);
  if (!S_ISDIR(facts.st_mode)) return FaultOf(directory, "is not a directory");
  TlsFiles files;
  files.directory = directory;
  for (const auto& [name, content] :
       {std::pair{&kCertificateFile[0], &files.certificate}, std::pair{&kKeyFile[0], &files.key},
        std::pair{&kAuthoritiesFile[0], &files.authorities}}) {
    absl::StatusOr<std::string> read = ReadCredentialFile(files.PathOf(name));
    if (absl::IsNotFound(read.status())) continue;
    if (!read.ok()) return read.status();
    *content = *std::move(read);
  }
  return files;
}

bool IsKeyWorldReadable(const TlsFiles& files) {
  struct stat facts = {};
  return stat(files.PathOf(kKeyFile).c_str(), &facts) == 0 && (facts.st_mode & S_IROTH) != 0;
}

absl::StatusOr<Validities> CheckFolder(const TlsFiles& files, Purpose purpose, int64_t now_ms) {
  // An error that stays in the thread's queue would fail the next TLS operation there.
  const absl::Cleanup clear_errors = [] { ERR_clear_error(); };
  const bool needs_pair = purpose.serves || !files.certificate.empty() || !files.key.empty();
  const bool needs_authorities =
      purpose.shares_authorities || !needs_pair || !files.authorities.empty();
  const absl::StatusOr<X509s> own =
      needs_pair ? CertificatesOf(files.PathOf(kCertificateFile), files.certificate) : X509s();
  if (!own.ok()) return own.status();
  const absl::StatusOr<X509s> authorities =
      needs_authorities ? AuthoritiesOf(files, purpose) : X509s();
  if (!authorities.ok()) return authorities.status();
  Validities validities;
  const X509* anchor = nullptr;
  if (needs_pair) {
    absl::Status status = CheckKey(files, own->front().get());
    for (const OwnedX509& one : *own) status.Update(CheckStrength(files, one.get()));
    if (!status.ok()) return status;
    // If the CAs of the other end are not known, the chain ends at the issuer in tls.crt.
    const X509s& anchors = purpose.shares_authorities ? *authorities : *own;
    const auto chain = VerifyChain(files, purpose, *own, anchors, now_ms);
    if (!chain.ok()) return chain.status();
    if (purpose.shares_authorities) anchor = chain->back();
    Validity& first = validities[files.PathOf(kCertificateFile)];
    first = FactsOf(own->front().get()).validity;
    for (X509* const link : *chain) {
      const Validity validity = FactsOf(link).validity;
      if (link != anchor && validity.end_ms < first.end_ms) first = validity;
    }
  }
  if (!needs_authorities) return validities;
  validities[files.PathOf(kAuthoritiesFile)] = LastToEnd(*authorities, anchor);
  return validities;
}

}  // namespace quorum::tls
