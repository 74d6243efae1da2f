// NodeSecurity holds the certificates of a node that has --tls-dir, and reloads them when their
// files change. It gives them to the client port, to the peer port and to the channels that this
// process dials.
//
// Thread: any. Load, Bind, NoteInDirectory and WatchJwtKeys may block on the files.

#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/access/key_set.h"
#include "base/fatal_error.h"
#include "base/ids.h"
#include "base/mutex.h"
#include "base/time.h"
#include "base/tls/certificate.h"
#include "base/tls/tls_files.h"
#include "service/rpc/security_config.h"
#include "service/server/health/metrics.h"
#include "service/server/node/file_reloader.h"
#include "service/server/node/server_config.h"
#include "service/server/process/loop_thread.h"
#include "service/transport/listener/port_certificates.h"

namespace quorum::server {

class NodeSecurity {
 public:
  using Pause = std::function<void(Duration)>;

  // Reads and checks the files. The result is null if the node has no --tls-dir. Returns
  // BAD_CONFIG for a faulty file, and for a data directory that has run with TLS if TLS is off now,
  // for a skipped step to TLS (tls_step.h), and for plaintext beyond loopback without --insecure.
  // With a `pause`, it waits while a certificate has expired or is not valid yet. `config` and
  // `clock` must outlive the result.
  static FatalOr<std::unique_ptr<NodeSecurity>> Load(const ServeConfig& config, const Clock& clock,
                                                     const Pause& pause);

  // From now on the certificate must be valid for this node id; 0 means that the node has none yet.
  // Returns BAD_CONFIG if the current certificate is not.
  std::optional<FatalError> Bind(NodeId node);
  // Notes in the data directory that it has run with TLS. Call it, from one thread, while the node
  // knows its cluster: a node that got TLS too early never does, and must be able to go back.
  void NoteInDirectory();

  // Starts the thread that calls Round.
  void Start();
  // Polls the files once, and returns the time of the next poll.
  MonoTime Round();

  const SecurityConfig& config() const { return *serve_.security; }
  const transport::PortCertificates& client_port() const { return client_port_; }
  const transport::PortCertificates& peer_port() const { return peer_port_; }

  // Gives the content of --jwt-keys-file to `take`: at once, and on the reloading thread after each
  // change. If `take` fails, it must keep its keys, and its message is printed after the file name.
  // The node then warns, and reports the fault in Stats. `take` must own all that it uses.
  void WatchJwtKeys(std::function<absl::Status(const std::string&)> take);
  // True while `take` has never succeeded.
  bool lacks_jwt_keys() const { return lacks_jwt_keys_; }

  // The validity periods of the certificates and CAs that the node depends on.
  tls::Validities Validities() const;
  CredentialStats Stats() const;

 private:
  NodeSecurity(const ServeConfig& config, const Clock& clock);

  absl::Status LoadDirectories(const Pause& pause);
  // `in_use` is node_files_ or client_files_, and `files` replace them.
  absl::Status TakeFiles(const tls::TlsFiles& files, tls::TlsFiles* in_use)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Rejects a renewed client-facing certificate that drops a host name which clients are known to
  // use, unless the old one has expired.
  absl::Status CheckHosts(const tls::TlsFiles& files, const tls::TlsFiles& in_use)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::Status CheckNames(const tls::TlsFiles& files) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void WarnOfRiskyFiles(const tls::TlsFiles& files, bool serves_clients) const;
  void PublishFaults() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void WarnOfExpiry(MonoTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const ServeConfig& serve_;
  const Clock& clock_;
  transport::PortCertificates client_port_;
  transport::PortCertificates peer_port_;
  bool is_noted_ = false;
  std::atomic<bool> lacks_jwt_keys_{false};

  // Held while files are read.
  Mutex mutex_;
  // Absent while only the data directory knows the id.
  std::optional<NodeId> node_ ABSL_GUARDED_BY(mutex_);
  tls::TlsFiles node_files_ ABSL_GUARDED_BY(mutex_);
  // Empty without --client-tls-dir.
  tls::TlsFiles client_files_ ABSL_GUARDED_BY(mutex_);
  std::optional<FileReloader<tls::TlsFiles>> node_set_ ABSL_GUARDED_BY(mutex_);
  std::optional<FileReloader<tls::TlsFiles>> client_set_ ABSL_GUARDED_BY(mutex_);
  std::optional<FileReloader<std::string>> jwt_set_ ABSL_GUARDED_BY(mutex_);
  MonoTime end_sessions_at_ ABSL_GUARDED_BY(mutex_);
  // Hosts that a renewal has dropped, each with the time until which the node reports it.
  std::map<std::string, MonoTime> dropped_hosts_ ABSL_GUARDED_BY(mutex_);
  // By path.
  std::map<std::string, MonoTime> warned_of_expiry_at_ ABSL_GUARDED_BY(mutex_);

  // A lock of its own, so that a hung disk blocks no call.
  mutable Mutex published_mutex_;
  tls::Validities validities_ ABSL_GUARDED_BY(published_mutex_);
  std::vector<std::string> faults_ ABSL_GUARDED_BY(published_mutex_);

  LoopThread thread_{&clock_, [this] { return Round(); }};
};

// As KeySet::Parse, and logs a warning for each key that is skipped. `source` is for the log.
absl::StatusOr<access::KeySet> ParseKeysAndWarn(const std::string& source, const std::string& keys);

// For --check-config: the checks of NodeSecurity::Load, and that of --jwt-keys-file.
std::optional<FatalError> CheckSecurityFiles(const ServeConfig& config);

}  // namespace quorum::server
