// Topic settings: turns --config as people type it into the plain values that the API takes.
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

// Advice about the first duration or size in `settings` that cannot be read; empty if there is
// none. The refusal of the controller names no units, because the API has none.
std::string UnitAdvice(const TopicConfig& settings);

// Explains a failed change that has sent these settings, and returns its exit code. `action` is
// "create" or "alter".
ExitCode FailSettings(const std::string& action, const std::string& topic, const Error& error,
                      const TopicConfig& settings, const Session& session);

}  // namespace quorum::client::quorumctl
