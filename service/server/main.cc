// quorumd: one verb, its flags, and its exit code. See `quorumd --help`.

#include <glog/logging.h>

#include <iostream>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "service/base/stamp/commit.h"
#include "service/server/cli/command_line.h"
#include "service/server/cli/flags.h"
#include "service/server/cli/serve.h"
#include "service/server/cli/verbs.h"
#include "service/server/process/exit.h"
#include "service/server/process/version.h"

namespace quorum::server {
namespace {

int CheckedOnly() {
  std::cout << "the configuration can be served" << std::endl;
  return kExitStopped;
}

int RunRecover(const std::vector<std::string>& words) {
  const bool inspects = words.size() == 1 && words[0] == "inspect";
  if (!inspects && (words.size() != 2 || words[0] != "apply")) {
    return Report(ConfigError(
        kUsage, "recover takes \"inspect\", or \"apply\" and a plan file; see quorumd --help."));
  }
  RecoverConfig config;
  if (auto error = LoadRecoverConfig(&config)) return Report(*error);
  if (CheckConfigOnly()) return CheckedOnly();
  if (inspects) return RunInspect(config);
  config.plan_file = words[1];
  return RunApply(config);
}

int Run(const CommandLine& line) {
  if (line.verb == "recover") return RunRecover(line.arguments);
  const bool wants_argument = line.verb == "dump";
  if (line.arguments.size() != (wants_argument ? 1 : 0)) {
    return Report(ConfigError(
        kUsage, absl::StrCat("\"", line.verb, "\" takes ", wants_argument ? "one" : "no",
                             " argument in addition to its flags; see quorumd --help.")));
  }
  std::optional<FatalError> error;
  if (line.verb == "serve") {
    ServeConfig config;
    if ((error = LoadServeConfig(&config))) return Report(*error);
    return CheckConfigOnly() ? CheckedOnly() : RunServe(config);
  }
  if (line.verb == "format") {
    FormatConfig config;
    if ((error = LoadFormatConfig(&config))) return Report(*error);
    return CheckConfigOnly() ? CheckedOnly() : RunFormat(config);
  }
  if (line.verb == "dump") {
    DumpConfig config;
    if ((error = LoadDumpConfig(line.arguments.front(), &config))) return Report(*error);
    return RunDump(config);
  }
  if (line.verb == "verify") {
    VerifyConfig config;
    if ((error = LoadVerifyConfig(&config))) return Report(*error);
    return RunVerify(config);
  }
  return Report(ConfigError(
      kUsage, absl::StrCat("There is no verb \"", line.verb, "\"; see quorumd --help.")));
}

}  // namespace
}  // namespace quorum::server

int main(int argc, char** argv) {
  quorum::server::LogToStandardError();
  quorum::server::CommandLine line;
  const auto error =
      quorum::server::ParseCommandLine(std::vector<std::string>(argv + 1, argv + argc), &line);
  google::InitGoogleLogging(argv[0]);
  quorum::server::InstallAssertionExit();
  quorum::server::InstallCrashTrace();
  if (error.has_value()) return quorum::server::Report(*error);
  if (line.help) std::cout << quorum::server::HelpText();
  if (line.version) {
    std::cout << "quorumd " << quorum::server::kSoftwareVersion << " (commit "
              << quorum::BuildCommit() << ")" << std::endl;
  }
  return line.help || line.version ? quorum::server::kExitStopped : quorum::server::Run(line);
}
