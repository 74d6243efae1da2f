// Await: waits until a condition about other processes holds. These processes cannot wake the test,
// so Await checks the condition again and again. If it does not hold in time, the assertion fails
// and says what is still missing.
//
//   ASSERT_TRUE(Await("node 1 leads", [&] { return leads(1) ? "" : "it follows"; }));
//
// Thread: any.

#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <string>

#include "base/time.h"

namespace quorum::integration {

// The longest wait of any test.
inline constexpr Duration kWaitMax = std::chrono::minutes(5);

// Returns what is still missing; empty if the condition holds.
using Condition = std::function<std::string()>;

testing::AssertionResult Await(const std::string& what, const Condition& condition,
                               Duration limit = kWaitMax);

// The monotonic clock of this process.
MonoTime Now();

}  // namespace quorum::integration
