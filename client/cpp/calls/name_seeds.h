// NameSeeds finds the addresses behind the names of the bootstrap list.
//
// A channel to a name stays at the first address that connects, although that may be a pod without
// data or without peers. So each address of a name that has several becomes a candidate of its own,
// a *seed*. The name remains its authority, which TLS verifies.
//
// Thread: the event loop's. A look-up blocks, so it has a thread that nobody waits for.

#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/time.h"
#include "client/cpp/calls/event_loop.h"
#include "client/cpp/calls/metadata_cache.h"

namespace quorum::client {

// The two parts of a candidate. They differ only for a seed.
struct DialedName {
  static DialedName Of(const std::string& candidate);

  std::string authority;
  std::string target;
};

// Whether the host of HOST:PORT is no IP address.
bool HasHostName(const std::string& address);

class NameSeeds {
 public:
  // Without a cache there are no seeds. `loop` must live until Close.
  NameSeeds(EventLoop& loop, MetadataCache* cache);
  ~NameSeeds() { Close(); }
  NameSeeds(const NameSeeds&) = delete;
  NameSeeds& operator=(const NameSeeds&) = delete;

  // Renews the seeds of this name, or of this seed's name, at most once a second. Does nothing for
  // other candidates.
  void LookUp(const std::string& candidate);
  // True for a seed, and for a name that has seeds or whose first look-up is under way.
  bool MayHaveSiblings(const std::string& candidate) const;
  void Close();

 private:
  struct Inbox;
  struct Name {
    // kNever during a look-up.
    MonoTime next_look_up = MonoTime::min();
    bool may_have_seeds = true;
  };

  void OnFound(const std::string& name, const std::vector<std::string>& addresses);

  EventLoop& loop_;
  MetadataCache* const cache_;
  const std::shared_ptr<Inbox> inbox_;
  std::map<std::string, Name> names_;
};

}  // namespace quorum::client
