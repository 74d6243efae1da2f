// Takes a FatalOr apart in one expression.
//
// Thread: any.

#pragma once

#include <string>
#include <utility>

#include "base/check.h"
#include "base/fatal_error.h"

namespace quorum::storage {

template <typename T>
T OrDie(FatalOr<T> outcome) {
  CHECK(outcome.has_value()) << outcome.error();
  return *std::move(outcome);
}

// "none" if there is a value.
template <typename T>
std::string RefusalOf(const FatalOr<T>& outcome) {
  return outcome.has_value() ? "none" : outcome.error().reason;
}

}  // namespace quorum::storage
