// PortCertificates holds the certificate, key and CAs that a port uses for new TLS connections.
//
// Thread: any.

#pragma once

#include <memory>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/time.h"
#include "base/tls/tls_files.h"

namespace quorum::transport {

class PortCertificates {
 public:
  // `files` must be validated, and include CA certificates. Takes some milliseconds.
  void Set(tls::TlsFiles files);
  // Keeps the files, but invalidates all TLS sessions that clients could resume. A resumed session
  // does not verify its certificate again.
  void EndSessions();

  // Each Set and EndSessions changes the pointer.
  std::shared_ptr<const tls::TlsFiles> files() const;
  // The processor time of one handshake with these files on this machine.
  Duration handshake_cost() const;

 private:
  mutable Mutex mutex_;
  std::shared_ptr<const tls::TlsFiles> files_ ABSL_GUARDED_BY(mutex_);
  Duration handshake_cost_ ABSL_GUARDED_BY(mutex_){};
};

}  // namespace quorum::transport
