// Topic settings: converts --config values with units, such as 7d, into the API's plain numbers.
//
// Thread: the main thread.

#pragma once

#include <string>

#include "client/admin.h"
#include "client/quorumctl/cli/options.h"
#include "client/quorumctl/cli/session.h"

namespace quorum::client::quorumctl {

// Declares --config, which holds one NAME=VALUE, or several with commas. If a name is repeated, its
// last value wins.
Option& DeclareSettings(Options& options, TopicConfig* settings);

// A name that ends in .ms takes a duration, and one that ends in .bytes a size. A value that cannot
// be parsed stays as it is, and the controller refuses it.
std::string SettingValue(const std::string& name, const std::string& value);

// A hint about the first duration or size in `settings` that cannot be parsed; empty if there is
// none. The controller's error names no units, because the API has none.
std::string UnitAdvice(const TopicConfig& settings);

// Prints the error of a request with these settings, and returns the exit code. `action` is
// "create" or "alter".
ExitCode FailSettings(const std::string& action, const std::string& topic, const Error& error,
                      const TopicConfig& settings, const Session& session);

// For a topic that has just been altered with these settings. If they set a retention, warns of old
// records that it can delete only late and all at once.
void WarnOfOldSegments(const Topic& topic, const TopicConfig& settings, const Session& session);

}  // namespace quorum::client::quorumctl
