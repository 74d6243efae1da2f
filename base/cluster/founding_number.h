// The bootstrap id (founding number) tells apart the clusters that were bootstrapped under one
// cluster id.
//
// A cluster id is only a name. If all disks are lost and the cluster is bootstrapped again, its
// clients still hold offsets and producer ids of the old logs. So the first controller of a cluster
// picks a random number, and the ids of topics and of unnamed producers count up from there. The
// bootstrap id 481726395 gives its first topic the id 4817263950000002. A request with a topic id
// is therefore rejected by every other bootstrap of the cluster, as if the topic had been deleted
// and created again.
//
// A cluster that was bootstrapped below format level 2 (the cluster's feature version, like Kafka's
// metadata.version) has the number 0, so its first topic has the id 2.
//
// Thread: constants and pure functions.

#pragma once

#include <cstdint>

#include "base/ids.h"

namespace quorum {

// Numbers are drawn from [kFoundingNumberMin, kFoundingNumberEnd).
inline constexpr uint32_t kFoundingNumberMin = 100'000'000;
inline constexpr uint32_t kFoundingNumberEnd = 900'000'000;
// The distance between the first ids of two bootstrap ids. It does not limit the ids of a cluster.
inline constexpr int64_t kIdsPerFounding = 10'000'000;

// The value from which the ids of a bootstrapped cluster count up.
inline constexpr int64_t IdBaseOf(uint32_t founding_number) {
  return int64_t{founding_number} * kIdsPerFounding;
}

// `quorumd dump` prints ids as JSON numbers, and many parsers round those from 2^53 on.
static_assert(IdBaseOf(kFoundingNumberEnd) < (int64_t{1} << 53));

// The id without its bootstrap id: 2 for the first topic of every cluster.
inline constexpr TopicId ShortFormOf(TopicId id) {
  return TopicId(id.value() % static_cast<uint64_t>(kIdsPerFounding));
}

}  // namespace quorum
