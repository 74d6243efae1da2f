// FetchSizes: decides how many bytes of records a Fetch asks for, so that a follower makes progress
// over a slow link.
//
// The problem: if the link cannot carry an answer in time, the whole answer is lost. If the next
// Fetch asks for as much again, its answer is lost too, and so on.
//
// The idea: after an answer that was lost or came late, the next Fetch asks for half as much. After
// an answer that came quickly, it asks for twice as much as has come. An answer always carries at
// least one whole batch. So the link must be able to carry the largest batch within the fetch
// timeout.
//
// To find the right size takes about as long as the link needs for twice the largest size, because
// the link still carries the answers that were given up, before the next one can arrive.
//
// A size is kept per link, so that a slow peer does not slow down the others. It outlives the fetch
// session, because each failure ends the session. Nothing is kept for links on which every Fetch
// asks for the largest size.
//
// Thread: the shard thread.

#pragma once

#include <cstddef>
#include <map>

#include "service/base/ids.h"
#include "service/base/time.h"

namespace quorum::shard {

// The peer and the lane of a follower's session. The peer is named by its replica key, because a
// node with a new data directory is another peer.
struct LinkKey {
  ReplicaKey peer;
  Lane lane;
  friend bool operator<(const LinkKey& a, const LinkKey& b) {
    return a.peer != b.peer ? a.peer < b.peer : a.lane < b.lane;
  }
};

class FetchSizes {
 public:
  // No Fetch asks for less, unless `most` is smaller.
  static constexpr size_t kLeast = 16 << 10;

  // `most` is the largest size. A follower gives up its leader after it has heard nothing for
  // `fetch_timeout`.
  FetchSizes(size_t most, Duration fetch_timeout);

  // How many bytes the link is trusted with: the next Fetch may ask for so many.
  size_t Next(const LinkKey& link) const;

  // Notes that a Fetch has failed: it timed out, or its connection broke. `trusted` is the result
  // of Next when it was sent. The Fetch may have asked for less because the disk of the follower
  // was behind, and that says nothing about the link.
  //
  // A dead peer looks the same as a slow link. So a peer that was dead for long is first asked for
  // kLeast only. This helps when it returns: the small answer is sure to arrive, and shows that the
  // leader is alive, while all lanes share the new connection. In a healthy network the size
  // recovers soon, because each full answer that comes quickly doubles it: about ten answers lead
  // back to the largest size.
  void OnFailure(const LinkKey& link, size_t trusted, MonoTime now);

  // Notes that a Fetch was answered with `bytes` of records after the time `took`. `trusted` is as
  // above. An answer without records is ignored, because it says nothing about the link.
  void OnAnswer(const LinkKey& link, size_t trusted, size_t bytes, Duration took, MonoTime now);

  // The number of links whose size is kept.
  size_t link_count() const { return sizes_.size(); }

 private:
  struct Size {
    size_t bytes = 0;
    MonoTime noted_at;
  };

  const size_t most_;
  const size_t least_;
  // An answer that takes longer is late: the next one may not arrive before the follower gives up
  // its leader.
  const Duration late_;
  // An answer that takes less time is quick: twice as much would still not be late.
  const Duration quick_;
  // Only the sizes below `most_`.
  std::map<LinkKey, Size> sizes_;
};

}  // namespace quorum::shard
