// Failure: the first violation that a run has found. Only the first is kept, and the run ends,
// because later ones may be its consequences.
//
// Thread: the simulator's only one.

#pragma once

#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "tests/sim/world/statistics.h"

namespace quorum::sim {

class Failure {
 public:
  // `invariant` names the rule: a number of docs/internals/protocol.md, "Invariants" (I1 to I29),
  // or a word. `parts` say what was seen.
  template <typename... Parts>
  void Report(const char* invariant, const Parts&... parts) {
    if (abandoned_.has_value() || (!only_.empty() && only_ != invariant)) return;
    if (text_.empty()) text_ = absl::StrCat(invariant, ": ", parts...);
  }

  // Ignores violations of all other rules from now on. A run that destroys more disks than a
  // partition survives uses this, because the product then keeps only one promise.
  void CountOnly(const char* invariant) { only_ = invariant; }

  // Ends the run without a failure, because its faults have gone beyond what the product promises
  // to survive. `why` counts the seeds that end for this reason.
  void Abandon(Counter why) {
    if (!abandoned_.has_value()) abandoned_ = why;
  }
  // The reason for Abandon; absent if it was not called.
  std::optional<Counter> abandoned() const { return abandoned_; }

  // Whether the run must end.
  bool over() const { return abandoned_.has_value() || failed(); }
  bool failed() const { return !text_.empty(); }
  const std::string& text() const { return text_; }

 private:
  std::string text_;
  std::string only_;
  std::optional<Counter> abandoned_;
};

}  // namespace quorum::sim
