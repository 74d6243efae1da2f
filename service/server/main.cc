// quorumd: one verb, its flags, and its exit code. See `quorumd --help`.

#include <fcntl.h>
#include <glog/logging.h>
#include <unistd.h>

#include <cstdlib>
#include <iostream>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "base/grpc_version/grpc_options.h"
#include "base/stamp/commit.h"
#include "base/text/checked_output.h"
#include "base/text/shown.h"
#include "service/server/cli/command_line.h"
#include "service/server/cli/flag_values.h"
#include "service/server/cli/flags.h"
#include "service/server/cli/verb_configs.h"
#include "service/server/cli/verbs.h"
#include "service/server/process/exit.h"
#include "service/server/process/version.h"

namespace quorum::server {
namespace {

std::optional<FatalError> CheckedOnly() {
  std::cout << "the configuration can be served" << std::endl;
  return std::nullopt;
}

std::optional<FatalError> RunRecover(const Flags& flags, const std::vector<std::string>& words) {
  const bool inspects = words.size() == 1 && words[0] == "inspect";
  const bool unfences = words.size() == 1 && words[0] == "unfence";
  if (!inspects && !unfences && (words.size() != 2 || words[0] != "apply")) {
    return ConfigError(kUsage,
                       "recover takes \"inspect\", \"unfence\", or \"apply\" and a plan "
                       "file; see quorumd --help.");
  }
  if (auto error = RequireDataDir(flags)) return error;
  if (flags.check_config) return CheckedOnly();
  const std::string& data_dir = flags.serve.data_dir;
  if (inspects) return RunInspect(data_dir);
  if (unfences) return RunUnfence(data_dir, flags.accept_loss);
  return RunApply(data_dir, words[1], flags.accept_loss);
}

std::optional<FatalError> RunFormatOrFounder(const Flags& flags) {
  ASSIGN_OR_RETURN(const FormatConfig config, LoadFormatConfig(flags));
  ASSIGN_OR_RETURN(const auto founder, LoadFounderConfig(flags));
  if (flags.check_config) return CheckedOnly();
  return founder.has_value() ? RunFounder(config, *founder) : RunFormat(config);
}

std::optional<FatalError> Run(const CommandLine& line, const Flags& flags) {
  if (line.help) std::cout << HelpText(line.verb_given ? line.verb : "");
  if (line.version) {
    std::cout << "quorumd " << kSoftwareVersion << " (commit " << BuildCommit() << ")\n";
  }
  if (line.help || line.version) return std::nullopt;
  if (line.verb == "recover") return RunRecover(flags, line.arguments);
  const bool wants_argument = line.verb == "dump";
  if (line.arguments.size() != (wants_argument ? 1 : 0)) {
    return ConfigError(
        kUsage,
        absl::StrCat("\"", text::Shown(line.verb), "\" takes ", wants_argument ? "one" : "no",
                     " argument in addition to its flags; see quorumd --help."));
  }
  if (line.verb == "serve") {
    ASSIGN_OR_RETURN(const ServeConfig config, LoadServeConfig(flags));
    return flags.check_config ? CheckedOnly() : RunServe(config);
  }
  if (line.verb == "dev") {
    ASSIGN_OR_RETURN(const ServeConfig config, LoadDevConfig(flags));
    return flags.check_config ? CheckedOnly() : RunDev(config);
  }
  if (line.verb == "idle") return flags.check_config ? CheckedOnly() : RunIdle();
  if (line.verb == "format") return RunFormatOrFounder(flags);
  if (line.verb == "dump") {
    ASSIGN_OR_RETURN(const DumpConfig config, LoadDumpConfig(flags, line.arguments.front()));
    return config.subject == DumpSubject::kBackup ? RunRescue(config) : RunDump(config);
  }
  if (line.verb == "verify") {
    if (auto error = RequireDataDir(flags)) return error;
    return RunVerify(flags.serve.data_dir, FormatFlag(flags));
  }
  return ConfigError(kUsage, absl::StrCat("There is no verb \"", text::Shown(line.verb),
                                          "\"; see quorumd --help."));
}

// A verb whose output was lost has failed, unless its reader has left.
int RunWithCheckedOutput(const CommandLine& line, const Flags& flags) {
  text::CheckedOutput output(STDOUT_FILENO);
  std::streambuf* const unchecked = std::cout.rdbuf(&output);
  if (isatty(STDOUT_FILENO) != 0) std::cout << std::unitbuf;
  const std::optional<FatalError> failure = Run(line, flags);
  std::cout.rdbuf(unchecked);
  const absl::Status written = output.Finish();
  if (failure.has_value()) return Report(*failure);
  if (written.ok()) return kExitStopped;
  return Report(DamageError(storage::kIoError, absl::StrCat("quorumd ", written.message(), ".")));
}

// A file of the data directory would get the number of a closed standard stream, and then its
// output. Writes to the placeholder fail, as they do to a closed stream.
void OccupyClosedStreams() {
  for (const int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
    if (fcntl(stream, F_GETFD) < 0) open("/dev/null", O_RDONLY);
  }
}

// gRPC's EventEngine reads sockets on its own threads and then wakes a poller, which costs a
// context switch for each message. This lets the pollers read
// (docs/adr/0014-own-completion-queues.md).
void PollSocketsOnPollers() {
  setenv("GRPC_EXPERIMENTS", "-event_engine_client,-event_engine_listener", /*replace=*/0);
}

}  // namespace
}  // namespace quorum::server

int main(int argc, char** argv) {
  quorum::server::OccupyClosedStreams();
  quorum::server::PollSocketsOnPollers();
  quorum::grpc_version::UseSystemResolver();
  quorum::server::LogToStandardError();
  google::InitGoogleLogging(argv[0]);
  quorum::server::InstallAssertionExit();
  quorum::server::InstallCrashTrace();
  quorum::server::Flags flags;
  const auto line =
      quorum::server::ParseCommandLine(std::vector<std::string>(argv + 1, argv + argc), &flags);
  if (flags.json_log) quorum::server::InstallJsonLog();
  if (!line.has_value()) return quorum::server::Report(line.error());
  for (const std::string& warning : line->warnings) LOG(WARNING) << warning;
  return quorum::server::RunWithCheckedOutput(*line, flags);
}
