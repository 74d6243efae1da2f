// The daemon's flags. flags.cc defines and validates all of them, and no other folder knows a flag.
// After ParseCommandLine (command_line.h), one of the functions below turns them into the
// configuration of a verb (verb_configs.cc). It also checks combinations: BAD_CONFIG for flags that
// contradict each other, BAD_FLAG for a flag that is missing.
//
// Thread: main's.

#pragma once

#include <optional>
#include <string>

#include "service/base/fatal_error.h"
#include "service/server/cli/founder.h"
#include "service/server/node/server_config.h"

namespace quorum::server {

// `seed` is 0 if none was given.
std::optional<FatalError> LoadServeConfig(ServeConfig* config);
// As RunDev takes it.
std::optional<FatalError> LoadDevConfig(ServeConfig* config);
// The directory id is zero if none was given. With --founder, it is a request to join.
std::optional<FatalError> LoadFormatConfig(FormatConfig* config);
// After LoadFormatConfig. Leaves `config` empty unless --founder names this node.
std::optional<FatalError> LoadFounderConfig(std::optional<FounderConfig>* config);
// `subject` is the word after the verb: node, quorum-state or log.
std::optional<FatalError> LoadDumpConfig(const std::string& subject, DumpConfig* config);
std::optional<FatalError> LoadVerifyConfig(VerifyConfig* config);
// Leaves `plan_file` alone.
std::optional<FatalError> LoadRecoverConfig(RecoverConfig* config);

// True for --check-config: check the configuration, but do not run the verb.
bool CheckConfigOnly();

// True for --log-format=json.
bool WantsJsonLog();

// Makes glog write to standard error, unless a flag of glog says otherwise.
void LogToStandardError();

// The verbs, and each of our flags with its default and its help.
std::string HelpText();

}  // namespace quorum::server
