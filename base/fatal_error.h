// FatalError: why the daemon cannot start or go on, for example a bad flag or a damaged disk. The
// daemon prints `FATAL reason=<reason>` with the message and ends with the exit code. Both are a
// contract with operators and tests.
//
// Thread: a plain value.

#pragma once

#include <ostream>
#include <string>
#include <utility>

namespace quorum {

// Exit codes of the daemon.
inline constexpr int kExitBadConfig = 2;
inline constexpr int kExitIdentity = 3;
inline constexpr int kExitDamage = 4;

struct FatalError {
  int exit_code = kExitDamage;
  // A fixed token in capitals, for example BAD_FLAG or CORRUPT.
  std::string reason;
  // For people: the problem, the place, and the next step.
  std::string message;
};

inline std::ostream& operator<<(std::ostream& out, const FatalError& error) {
  return out << "reason=" << error.reason << " " << error.message;
}

inline FatalError IdentityError(std::string reason, std::string message) {
  return FatalError{kExitIdentity, std::move(reason), std::move(message)};
}

inline FatalError DamageError(std::string reason, std::string message) {
  return FatalError{kExitDamage, std::move(reason), std::move(message)};
}

inline FatalError ConfigError(std::string reason, std::string message) {
  return FatalError{kExitBadConfig, std::move(reason), std::move(message)};
}

}  // namespace quorum
