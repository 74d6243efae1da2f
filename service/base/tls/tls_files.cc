#include "service/base/tls/tls_files.h"

#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/x509_vfy.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "service/base/text/shown.h"
#include "service/base/tls/certificate.h"
#include "service/base/tls/openssl.h"

namespace quorum::tls {
namespace {

// Debian's OpenSSL refuses weaker keys and signatures in a handshake, such as RSA below 2,048 bits.
constexpr int kSecurityBitsMin = 112;
constexpr int kSecurityLevel = 2;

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

absl::StatusOr<std::vector<Certificate>> CertificatesOf(const std::string& path,
                                                        const std::string& pem) {
  if (pem.empty()) return FaultOf(path, "is missing");
  absl::StatusOr<std::vector<Certificate>> parsed = ParseCertificates(pem);
  if (!parsed.ok()) return FaultOf(path, parsed.status().message());
  return parsed;
}

absl::Status CheckKeyOfPair(const TlsFiles& files) {
  const std::string path = files.PathOf(kKeyFile);
  if (files.key.empty()) return FaultOf(path, "is missing");
  const absl::StatusOr<OwnedKey> key = ReadKey(files.key);
  if (!key.ok()) return FaultOf(path, key.status().message());
  const int fits = X509_check_private_key(ReadX509s(files.certificate)->front().get(), key->get());
  ERR_clear_error();
  if (fits != 1) return FaultOf(path, "is not the key of the first certificate in tls.crt");
  if (EVP_PKEY_get_security_bits(key->get()) < kSecurityBitsMin) {
    return FaultOf(path, "is too weak; use P-256, or RSA with at least 2,048 bits");
  }
  return absl::OkStatus();
}

void FreeBorrowedStack(STACK_OF(X509) * stack) { sk_X509_free(stack); }

// Returns X509_V_OK or OpenSSL's reason. Both files must have passed their checks.
int VerifyChain(const TlsFiles& files, Usage usage, int64_t now_ms) {
  const std::vector<OwnedX509> own = *ReadX509s(files.certificate);
  const std::vector<OwnedX509> authorities = *ReadX509s(files.authorities);
  const Owned<X509_STORE, X509_STORE_free> store(X509_STORE_new());
  for (const OwnedX509& authority : authorities) X509_STORE_add_cert(store.get(), authority.get());
  const Owned<STACK_OF(X509), FreeBorrowedStack> chain(sk_X509_new_null());
  for (const OwnedX509& certificate : own) sk_X509_push(chain.get(), certificate.get());
  const Owned<X509_STORE_CTX, X509_STORE_CTX_free> check(X509_STORE_CTX_new());
  X509_STORE_CTX_init(check.get(), store.get(), own.front().get(), chain.get());
  X509_STORE_CTX_set_default(check.get(), usage == Usage::kServer ? "ssl_server" : "ssl_client");
  X509_STORE_CTX_set_time(check.get(), 0, now_ms / 1000);
  X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(check.get()), kSecurityLevel);
  const bool verified = X509_verify_cert(check.get()) == 1;
  ERR_clear_error();
  return verified ? X509_V_OK : X509_STORE_CTX_get_error(check.get());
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

bool IsKeyPublic(const TlsFiles& files) {
  struct stat facts = {};
  return stat(files.PathOf(kKeyFile).c_str(), &facts) == 0 && (facts.st_mode & S_IROTH) != 0;
}

absl::Status CheckAuthorities(const TlsFiles& files) {
  return CertificatesOf(files.PathOf(kAuthoritiesFile), files.authorities).status();
}

absl::Status CheckPair(const TlsFiles& files, Usage usage, int64_t now_ms) {
  const std::string path = files.PathOf(kCertificateFile);
  const absl::StatusOr<std::vector<Certificate>> chain = CertificatesOf(path, files.certificate);
  if (!chain.ok()) return chain.status();
  if (absl::Status key = CheckKeyOfPair(files); !key.ok()) return key;
  for (const Certificate& certificate : *chain) {
    const Validity& valid = certificate.validity;
    if (now_ms >= valid.end_ms) {
      return FaultOf(path, absl::StrCat("has expired at ", ShownTime(valid.end_ms)));
    }
    if (now_ms < valid.start_ms) {
      return FaultOf(path, absl::StrCat("is not valid before ", ShownTime(valid.start_ms)));
    }
  }
  if (usage == Usage::kServer && !chain->front().for_servers) {
    return FaultOf(path, "lacks the usage serverAuth");
  }
  if (usage == Usage::kClient && !chain->front().for_clients) {
    return FaultOf(path, "lacks the usage clientAuth");
  }
  return absl::OkStatus();
}

absl::Status CheckChain(const TlsFiles& files, Usage usage, int64_t now_ms) {
  if (absl::Status pair = CheckPair(files, usage, now_ms); !pair.ok()) return pair;
  if (absl::Status authorities = CheckAuthorities(files); !authorities.ok()) return authorities;
  const int result = VerifyChain(files, usage, now_ms);
  if (result == X509_V_OK) return absl::OkStatus();
  return FaultOf(files.PathOf(kCertificateFile),
                 absl::StrCat("fails against ca.crt: ", X509_verify_cert_error_string(result)));
}

}  // namespace quorum::tls
