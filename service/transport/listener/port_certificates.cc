#include "service/transport/listener/port_certificates.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <chrono>
#include <ctime>
#include <utility>
#include <vector>

#include "base/tls/openssl.h"

namespace quorum::transport {
namespace {

// The quickest of these handshakes counts, because the first one also loads OpenSSL's algorithms.
constexpr int kTrialHandshakes = 3;
// TLS 1.3 needs two flights of each side.
constexpr int kTrialFlights = 2;

using OwnedSsl = tls::Owned<SSL, SSL_free>;

// The time on the wall would count the waits for a busy processor too.
Duration ProcessorTimeOfThread() {
  timespec used{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
  return std::chrono::seconds(used.tv_sec) + std::chrono::nanoseconds(used.tv_nsec);
}

Duration TimeOneHandshake(SSL_CTX* context) {
  const OwnedSsl client(SSL_new(context));
  const OwnedSsl server(SSL_new(context));
  BIO* client_end = nullptr;
  BIO* server_end = nullptr;
  BIO_new_bio_pair(&client_end, 0, &server_end, 0);
  SSL_set_bio(client.get(), client_end, client_end);
  SSL_set_bio(server.get(), server_end, server_end);
  Duration of_server{};
  for (int i = 0; i < kTrialFlights; ++i) {
    SSL_connect(client.get());
    const Duration before = ProcessorTimeOfThread();
    SSL_accept(server.get());
    of_server += ProcessorTimeOfThread() - before;
  }
  return of_server;
}

// Both ends run here, in memory. The port's own chain stands for that of a client.
Duration MeasureHandshake(const tls::TlsFiles& files) {
  const tls::Owned<SSL_CTX, SSL_CTX_free> context(SSL_CTX_new(TLS_method()));
  const std::vector<tls::OwnedX509> chain = *tls::ReadX509s(files.certificate);
  const std::vector<tls::OwnedX509> authorities = *tls::ReadX509s(files.authorities);
  SSL_CTX_use_certificate(context.get(), chain.front().get());
  SSL_CTX_use_PrivateKey(context.get(), tls::ReadKey(files.key)->get());
  for (const std::vector<tls::OwnedX509>* known : {&chain, &authorities}) {
    for (const tls::OwnedX509& certificate : *known) {
      X509_STORE_add_cert(SSL_CTX_get_cert_store(context.get()), certificate.get());
    }
  }
  SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, [](int, X509_STORE_CTX*) { return 1; });
  Duration least = Duration::max();
  for (int i = 0; i < kTrialHandshakes; ++i) {
    least = std::min(least, TimeOneHandshake(context.get()));
  }
  ERR_clear_error();
  return least;
}

}  // namespace

void PortCertificates::Set(tls::TlsFiles files) {
  const Duration cost = MeasureHandshake(files);
  MutexLock lock(&mutex_);
  files_ = std::make_shared<const tls::TlsFiles>(std::move(files));
  handshake_cost_ = cost;
}

void PortCertificates::EndSessions() {
  MutexLock lock(&mutex_);
  files_ = std::make_shared<const tls::TlsFiles>(*files_);
}

std::shared_ptr<const tls::TlsFiles> PortCertificates::files() const {
  MutexLock lock(&mutex_);
  return files_;
}

Duration PortCertificates::handshake_cost() const {
  MutexLock lock(&mutex_);
  return handshake_cost_;
}

}  // namespace quorum::transport
