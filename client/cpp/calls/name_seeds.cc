#include "client/cpp/calls/name_seeds.h"

#include <netdb.h>
#include <pthread.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <functional>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/mutex.h"

namespace quorum::client {
namespace {

// A seed is "NAME:PORT at IP:PORT", so it never shares a channel with the plain address, which TLS
// would verify as an IP address.
constexpr char kSeedSeparator[] = " at ";
constexpr Duration kLookUpPause = std::chrono::seconds(1);
constexpr size_t kSeedsOfNameMax = 16;

// Blocks. Empty after a failure.
std::vector<std::string> AddressesOfName(const std::string& name) {
  const size_t colon = name.rfind(':');
  addrinfo hints = {};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  std::vector<std::string> addresses;
  if (getaddrinfo(name.substr(0, colon).c_str(), nullptr, &hints, &found) != 0) return addresses;
  for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
    std::array<char, NI_MAXHOST> host = {};
    if (getnameinfo(one->ai_addr, one->ai_addrlen, host.data(), NI_MAXHOST, nullptr, 0,
                    NI_NUMERICHOST) != 0) {
      continue;
    }
    const bool is_v6 = one->ai_family == AF_INET6;
    std::string address =
        absl::StrCat(is_v6 ? "[" : "", host.data(), is_v6 ? "]" : "", name.substr(colon));
    if (std::count(addresses.begin(), addresses.end(), address) == 0) {
      addresses.push_back(std::move(address));
    }
  }
  freeaddrinfo(found);
  return addresses;
}

// Unlike std::thread, this survives a limit on threads. Returns false then.
bool RunDetached(std::function<void()> work) {
  using Work = std::function<void()>;
  const auto run = [](void* given) -> void* {
    (*std::unique_ptr<Work>(static_cast<Work*>(given)))();
    return nullptr;
  };
  Work* const owned = new Work(std::move(work));
  pthread_t thread;
  if (pthread_create(&thread, nullptr, run, owned) != 0) {
    delete owned;
    return false;
  }
  pthread_detach(thread);
  return true;
}

}  // namespace

// A look-up may outlive the client.
struct NameSeeds::Inbox {
  Mutex mutex;
  bool is_closed ABSL_GUARDED_BY(mutex) = false;
};

DialedName DialedName::Of(const std::string& candidate) {
  const std::pair<std::string, std::string> parts = absl::StrSplit(candidate, kSeedSeparator);
  return {parts.first, parts.second.empty() ? parts.first : parts.second};
}

bool HasHostName(const std::string& address) {
  return address.rfind('[', 0) != 0 &&
         address.find_first_not_of("0123456789.:") != std::string::npos;
}

NameSeeds::NameSeeds(EventLoop& loop, MetadataCache* cache)
    : loop_(loop), cache_(cache), inbox_(std::make_shared<Inbox>()) {}

void NameSeeds::LookUp(const std::string& candidate) {
  const std::string name = DialedName::Of(candidate).authority;
  // The two addresses of localhost lead to one node.
  if (cache_ == nullptr || !cache_->TakesSeeds(name) || !HasHostName(name) ||
      !absl::StrContains(name, ':') || absl::StartsWith(name, "localhost:")) {
    return;
  }
  if (loop_.Now() < names_[name].next_look_up) return;
  names_[name].next_look_up = kNever;
  const bool runs = RunDetached([this, inbox = inbox_, name] {
    const std::vector<std::string> addresses = AddressesOfName(name);
    MutexLock lock(&inbox->mutex);
    if (!inbox->is_closed) loop_.Post([this, name, addresses] { OnFound(name, addresses); });
  });
  if (!runs) OnFound(name, {});
}

void NameSeeds::OnFound(const std::string& name, const std::vector<std::string>& addresses) {
  names_[name] = {loop_.Now() + kLookUpPause, addresses.size() > 1};
  // The old seeds may be the only way in while DNS fails.
  if (addresses.empty()) return;
  // The channel to the name has probably tried the first address, so that comes last.
  std::vector<std::string> seeds;
  for (size_t i = 1; i <= std::min(addresses.size(), kSeedsOfNameMax); ++i) {
    seeds.push_back(absl::StrCat(name, kSeedSeparator, addresses[i % addresses.size()]));
  }
  if (seeds.size() == 1) seeds.clear();
  cache_->NoteSeeds(name, std::move(seeds));
}

bool NameSeeds::MayHaveSiblings(const std::string& candidate) const {
  const auto name = names_.find(DialedName::Of(candidate).authority);
  return name != names_.end() && name->second.may_have_seeds;
}

void NameSeeds::Close() {
  MutexLock lock(&inbox_->mutex);
  inbox_->is_closed = true;
}

}  // namespace quorum::client
