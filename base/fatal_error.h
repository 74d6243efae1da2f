// FatalError: why the daemon cannot start or go on, for example a bad flag or a damaged disk. The
// daemon prints `FATAL reason=<reason>` with the message and ends with the exit code. Both are a
// contract with operators and tests.
//
// Thread: a plain value.

#pragma once

#include <expected>
#include <ostream>
#include <string>
#include <utility>

namespace quorum {

// Exit codes of the daemon.
inline constexpr int kExitBadConfig = 2;
inline constexpr int kExitIdentity = 3;
inline constexpr int kExitDamage = 4;

struct FatalError;

// A result, or the reason why there is none. A function without a result returns
// std::optional<FatalError>.
template <typename T>
using FatalOr = std::expected<T, FatalError>;

struct FatalError {
  int exit_code = kExitDamage;
  // A fixed token in capitals, for example BAD_FLAG or CORRUPT.
  std::string reason;
  // For people: the problem, the place, and the next step.
  std::string message;

  // Lets `return error;` work in both kinds of function.
  template <typename T>
  operator FatalOr<T>() const {  // NOLINT(google-explicit-constructor)
    return std::unexpected(*this);
  }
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

// Moves the value of a FatalOr into `target`, or returns its error. `target` may be a declaration,
// so the macro is several statements, and needs braces under an `if`.
//
//   ASSIGN_OR_RETURN(const auto lock, DirectoryLock::Take(directory));
#define ASSIGN_OR_RETURN(target, ...) \
  QUORUM_ASSIGN_OR_RETURN(QUORUM_NAME_OF_LINE(__LINE__), target, __VA_ARGS__)
#define QUORUM_ASSIGN_OR_RETURN(name, target, ...)       \
  auto name = (__VA_ARGS__);                             \
  if (!name.has_value()) return std::move(name).error(); \
  target = *std::move(name)
#define QUORUM_NAME_OF_LINE(line) QUORUM_JOIN_NAME(line)
#define QUORUM_JOIN_NAME(line) outcome_of_line_##line
