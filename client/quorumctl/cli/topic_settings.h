// Topic settings: turns --config as people type it into the plain values that the API takes.
//
// Thread: the main thread.

#pragma once

#include <map>
#include <string>
#include <vector>

namespace quorum::client::quorumctl {

// The settings of all --config options. An option holds one NAME=VALUE, or several with commas. If
// a name is repeated, its last value counts. A name that ends in .ms takes a duration, and one that
// ends in .bytes a size. A value that cannot be read stays as it is, and the controller refuses it.
std::map<std::string, std::string> SettingsFrom(const std::vector<std::string>& options);

// The value of one setting, read in the same way.
std::string SettingValue(const std::string& name, const std::string& value);

// Advice about the first duration or size in `settings` that cannot be read; empty if there is
// none. The refusal of the controller names no units, because the API has none.
std::string UnitAdvice(const std::map<std::string, std::string>& settings);

}  // namespace quorum::client::quorumctl
