// Failure: the first violation that a run has found. Only the first is kept, and the run ends,
// because later ones may be its consequences.
//
// Thread: the simulator's only one.

#pragma once

#include <string>

#include "absl/strings/str_cat.h"

namespace quorum::sim {

class Failure {
 public:
  // `invariant` names the rule: a number of tests/conformance/CASES.md, "Invariants" (I1 to I29),
  // or a word. `parts` say what was seen.
  template <typename... Parts>
  void Report(const char* invariant, const Parts&... parts) {
    if (abandoned_ != nullptr || (!only_.empty() && only_ != invariant)) return;
    if (text_.empty()) text_ = absl::StrCat(invariant, ": ", parts...);
  }

  // Ignores violations of all other rules from now on. A run that destroys more disks than a
  // partition survives uses this, because the product then keeps only one promise.
  void CountOnly(const char* invariant) { only_ = invariant; }

  // Ends the run without a failure, because its faults have gone beyond what the product promises
  // to survive.
  void Abandon(const char* why) {
    if (abandoned_ == nullptr) abandoned_ = why;
  }
  // The reason for Abandon; null if it was not called.
  const char* abandoned() const { return abandoned_; }

  // Whether the run must end.
  bool over() const { return abandoned_ != nullptr || failed(); }
  bool failed() const { return !text_.empty(); }
  const std::string& text() const { return text_; }

 private:
  std::string text_;
  std::string only_;
  const char* abandoned_ = nullptr;
};

}  // namespace quorum::sim
