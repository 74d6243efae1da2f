#include "service/rpc/connection_ages.h"

#include <algorithm>

#include "absl/strings/str_replace.h"

namespace quorum {
namespace {

// Some versions of gRPC show an IPv4 client of an IPv6 socket as [::ffff:10.0.0.1], and others not.
std::string PlainAddress(const std::string& address) {
  return absl::StrReplaceAll(address, {{"[::ffff:", ""}, {"[", ""}, {"]", ""}});
}

}  // namespace

void ConnectionAges::Note(const std::string& address) {
  const MonoTime now = clock_.Now();
  MutexLock lock(&mutex_);
  while (!noted_.empty() && (noted_.size() >= kNotedMax || noted_.front().second + age_ < now)) {
    const auto known = begun_.find(noted_.front().first);
    if (known != begun_.end() && known->second == noted_.front().second) begun_.erase(known);
    noted_.pop_front();
  }
  begun_[noted_.emplace_back(PlainAddress(address), now).first] = now;
}

// gRPC refuses new streams from the moment at which the grace begins. So that moment lies after
// now, and after nine tenths of the age.
MonoTime ConnectionAges::EndOfStream(const std::string& address) const {
  MonoTime grace_begins = clock_.Now();
  MutexLock lock(&mutex_);
  const auto known = begun_.find(PlainAddress(address));
  if (known != begun_.end()) grace_begins = std::max(grace_begins, known->second + age_ / 10 * 9);
  return grace_begins +
         std::clamp<Duration>(age_, std::chrono::seconds(2), kConnectionGrace / 6 * 5);
}

}  // namespace quorum
