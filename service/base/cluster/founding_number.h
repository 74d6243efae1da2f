// The bootstrap id (founding number) tells apart the clusters that were bootstrapped under one
// cluster id.
//
// A cluster id is only a name. If all disks are lost and the cluster is bootstrapped again, its
// clients still hold offsets and producers of the old logs. So the first controller of a cluster
// draws a number, and the ids of topics and of producers without a name count up from there. The
// bootstrap id 481726395 gives its first topic the id 4817263950000002. A client that names its
// topic id is therefore refused by every other bootstrap of the cluster, as by a topic that was
// created again.
//
// A cluster that was bootstrapped below format level 2 has the number 0, so its first topic has the
// id 2.
//
// Thread: constants and pure functions.

#pragma once

#include <cstdint>

#include "service/base/ids.h"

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
