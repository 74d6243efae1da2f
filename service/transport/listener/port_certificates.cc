#include "service/transport/listener/port_certificates.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <utility>

#include "service/base/system_clock.h"
#include "service/base/tls/openssl.h"

namespace quorum::transport {
namespace {

// The quickest of these handshakes counts, because others may have waited for the processor.
constexpr int kTrialHandshakes = 5;
// TLS 1.3 needs two flights of each side.
constexpr int kTrialFlights = 3;

using OwnedSsl = tls::Owned<SSL, SSL_free>;

Duration TimeOneHandshake(SSL_CTX* context) {
  const SystemClock clock;
  const MonoTime start = clock.Now();
  const OwnedSsl client(SSL_new(context));
  const OwnedSsl server(SSL_new(context));
  BIO* client_end = nullptr;
  BIO* server_end = nullptr;
  BIO_new_bio_pair(&client_end, 0, &server_end, 0);
  SSL_set_bio(client.get(), client_end, client_end);
  SSL_set_bio(server.get(), server_end, server_end);
  for (int i = 0; i < kTrialFlights; ++i) {
    SSL_connect(client.get());
    SSL_accept(server.get());
  }
  return clock.Now() - start;
}

// Both ends run here, in memory, with the same certificate. The client's part stands for the work
// that gRPC adds on a server: it verifies the chain, reads the names and sets up the connection.
Duration MeasureHandshake(const tls::TlsFiles& files) {
  const tls::Owned<SSL_CTX, SSL_CTX_free> context(SSL_CTX_new(TLS_method()));
  SSL_CTX_use_certificate(context.get(), tls::ReadX509s(files.certificate)->front().get());
  SSL_CTX_use_PrivateKey(context.get(), tls::ReadKey(files.key)->get());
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
