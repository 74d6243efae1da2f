// ReadTurn: the place of a read among those that wait for the disk.
//
// Thread: a plain value. `renew` runs on a reader thread.

#pragma once

#include <cstdint>
#include <functional>
#include <utility>

namespace quorum::storage {

struct ReadTurn {
  enum class Rank {
    // Replication, truncation and trims. Commits wait for them, so they go first.
    kOwn,
    // All other reads, by their expected size. The two ranks alternate.
    kSmall,
    kLarge,
  };
  static constexpr uint64_t kSmallBytesMax = 64 << 10;

  static ReadTurn OfClient(uint64_t expected_bytes, std::function<bool()> renew = nullptr) {
    return {expected_bytes <= kSmallBytesMax ? Rank::kSmall : Rank::kLarge, std::move(renew)};
  }
  // False if the caller has gone, so that the read can be skipped.
  bool Renew() const { return renew == nullptr || renew(); }

  Rank rank = Rank::kOwn;
  // Tells the caller that the disk works. It runs when the read begins, and about twice a second
  // before that while other reads finish. So a caller can tell a busy disk from a hung one. It must
  // return at once, with false if the caller no longer waits. May be empty.
  std::function<bool()> renew = nullptr;
};

}  // namespace quorum::storage
