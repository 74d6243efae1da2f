// Keeps a node of a plaintext cluster from skipping the first step to TLS, --tls-mode=accept
// (docs/operations/security.md, "Secure a running cluster").
//
// Nodes that skip it cannot reach their plaintext peers. Once they are a majority, they form the
// cluster among themselves, and then refuse to start without TLS. The first such node must
// therefore refuse to start, while the mistake can still be undone.
//
// A directory belongs to a plaintext cluster if it has heard from another node, and nothing in it
// says that this was with TLS. Two things say so: the line `tls` of the file `security`, and the
// empty file `tls_started`. That file is written before the node talks to anyone, so it also covers
// a new node that stops before it has caught up. The rule needs no record of a plaintext start, so
// it also protects a directory of 0.10.0.
//
// Thread: any; the functions block.

#pragma once

#include <optional>

#include "base/fatal_error.h"
#include "service/server/node/security_file.h"
#include "service/server/node/server_config.h"

namespace quorum::server {

// BAD_CONFIG if the node would dial TLS in a plaintext cluster. Changes nothing.
std::optional<FatalError> CheckTlsStep(const ServeConfig& config, const SecurityFile& noted);

// Notes whether this start has --tls-dir. The directory must be locked. A failure is logged.
void NoteTlsStart(const ServeConfig& config);

}  // namespace quorum::server
