// StrongInt: an integer with a type of its own.
//
// An epoch is not an offset, and a topic id is not a node id. Code that mixes them does not
// compile. A StrongInt has no arithmetic, except where the file that names the type adds some.
//
// Thread: a plain value.

#pragma once

#include <compare>
#include <cstddef>
#include <functional>
#include <ostream>
#include <utility>

namespace quorum {

template <typename Tag, typename Rep>
class StrongInt {
 public:
  using Value = Rep;

  constexpr StrongInt() = default;
  constexpr explicit StrongInt(Rep value) : value_(value) {}

  constexpr Rep value() const { return value_; }

  auto operator<=>(const StrongInt&) const = default;

  friend std::ostream& operator<<(std::ostream& out, StrongInt a) { return out << a.value_; }

  template <typename H>
  friend H AbslHashValue(H state, StrongInt a) {
    return H::combine(std::move(state), a.value_);
  }

 private:
  Rep value_ = Rep{};
};

}  // namespace quorum
