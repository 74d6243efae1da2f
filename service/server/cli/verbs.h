// The verbs of the daemon. Each prints its results to standard output. The caller reports the
// error, and checks that the output was written.
//
// Thread: main's.

#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/fatal_error.h"
#include "base/net/address.h"
#include "service/server/founding/marker.h"
#include "service/server/node/server_config.h"

namespace quorum::server {

// Runs a node until the process ends, and returns only if it cannot serve. The first SIGTERM,
// SIGINT or SIGHUP transfers leadership and stops in order. A later SIGTERM or SIGINT exits at
// once.
std::optional<FatalError> RunServe(ServeConfig config);

// Keeps the directories of `dev` apart from those of real clusters.
inline constexpr char kDevClusterId[] = "quorumd-dev";

// The verb `dev`: a cluster of one node, for trials and for the tests of other programs
// (docs/clients.md, "A node for your tests").
// Like RunServe, but formats a blank directory first. An empty `data_dir` means a temporary one,
// and port 0 a free one. An empty `advertised_address` is derived from the listen address.
std::optional<FatalError> RunDev(ServeConfig config);

// The verb `idle`: keeps a container alive until a signal to stop comes, and opens nothing.
std::optional<FatalError> RunIdle();

// Formats a data directory. Does nothing if it is formatted already.
std::optional<FatalError> RunFormat(const FormatConfig& config);
// The two halves of RunFormat. The first draws a directory id if the request has none.
FatalOr<storage::FormatResult> FormatDirectory(FormatConfig config);
void PrintFormatted(const storage::FormatResult& result);

struct FounderConfig {
  // The address under which the founder is the first voter.
  std::string address;
  // The HTTP ports of other nodes; see BootstrapEvidence.
  std::vector<Address> required_peers;
  std::vector<Address> others;
  std::optional<MarkerLocation> mark;
};

// `format --founder`, on the founder. `format` is a request to join. Waits until the directory is
// formatted. A signal to stop ends the process with INTERRUPTED.
std::optional<FatalError> RunFounder(const FormatConfig& format, const FounderConfig& config);

// Prints the content of a directory, line by line. No server may be using the directory.
std::optional<FatalError> RunDump(const DumpConfig& config);
// The same for DumpSubject::kBackup, which writes a backup of topics.
std::optional<FatalError> RunRescue(const DumpConfig& config);

// Checks all data in a directory. Changes nothing.
std::optional<FatalError> RunVerify(const std::string& data_dir, storage::DumpFormat format);

// Prints what a recovery from a lost majority must know of a directory. Changes nothing.
std::optional<FatalError> RunInspect(const std::string& data_dir);

// Carries out a recovery plan on a directory, in one atomic write. It may be repeated.
// The file "-" is standard input. `accept_loss` must be the number of partitions in the plan.
std::optional<FatalError> RunApply(const std::string& data_dir, const std::string& plan_file,
                                   uint64_t accept_loss);

// Deletes the stored refusals of a directory (KnownStarts::refused_by), so that its node votes.
std::optional<FatalError> RunUnfence(const std::string& data_dir, uint64_t accept_loss);

}  // namespace quorum::server
