#include "service/shard/peers/fetch_sizes.h"

#include <algorithm>
#include <chrono>
#include <iterator>

namespace quorum::shard {
namespace {

// A size is dropped after this time without any answer that has changed it, because the peer may
// never come back.
constexpr Duration kKept = std::chrono::minutes(5);

}  // namespace

FetchSizes::FetchSizes(size_t most, Duration fetch_timeout)
    : most_(most),
      least_(std::min(most, kLeast)),
      late_(fetch_timeout / 2),
      quick_(fetch_timeout / 4) {}

size_t FetchSizes::Next(const LinkKey& link) const {
  const auto found = sizes_.find(link);
  return found == sizes_.end() ? most_ : found->second.bytes;
}

void FetchSizes::OnFailure(const LinkKey& link, size_t trusted, MonoTime now) {
  // Two requests may be outstanding and fail together. Each halves the size under which it was
  // sent, so the second failure does not halve the result of the first one.
  const size_t bytes = std::min(Next(link), std::max(trusted / 2, least_));
  for (auto size = sizes_.begin(); size != sizes_.end();) {
    size = now - size->second.noted_at > kKept ? sizes_.erase(size) : std::next(size);
  }
  if (bytes < most_) sizes_.insert_or_assign(link, Size{bytes, now});
}

void FetchSizes::OnAnswer(const LinkKey& link, size_t trusted, size_t bytes, Duration took,
                          MonoTime now) {
  if (bytes == 0) return;
  if (took > late_) {
    OnFailure(link, trusted, now);
    return;
  }
  const auto found = sizes_.find(link);
  if (found == sizes_.end()) return;
  Size& size = found->second;
  size.noted_at = now;
  // A small answer proves nothing about a large one, so it never lowers the size.
  if (took <= quick_) size.bytes = std::max(size.bytes, std::min(2 * bytes, most_));
  if (size.bytes >= most_) sizes_.erase(found);
}

}  // namespace quorum::shard
