// Ownership grants. A binding is a log record that gives a producer name (like Kafka's
// transactional.id) to a new producer, and fences the previous one. A grant is the binding by which
// LeadService gives a partition to one member of a group of writers, which resembles a consumer
// group. Unlike a binding by the InitProducer RPC, a grant is a compare-and-swap on the producer
// that it replaces, and the partition remembers its offset and its member.
//
// Thread: plain values.

#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/ids.h"

namespace quorum {

// A partition keeps the grants of this many names, and evicts the one with the lowest token first.
inline constexpr size_t kGrantsMax = 100;

struct OwnershipGrant {
  // The fencing token: the offset of the binding. All records of earlier owners lie below it.
  Offset token;
  // The leader epoch of the binding. Offsets can repeat after a recovery from a lost majority, but
  // this pair cannot.
  Epoch leader_epoch;
  // The random id of the member's process.
  uint64_t instance = 0;

  bool operator==(const OwnershipGrant&) const = default;
};

// The producer id and producer epoch to which a name is bound.
struct BoundProducer {
  int64_t id = 0;
  int32_t epoch = 0;

  bool operator==(const BoundProducer&) const = default;
};

// The producer that may write to a partition under a name.
struct NameHolder {
  BoundProducer producer;
  // Absent if no member can reclaim the partition when it rejoins: InitProducer has bound the name,
  // or the grant is older than a recovery from a lost majority.
  std::optional<OwnershipGrant> grant;

  bool operator==(const NameHolder&) const = default;
};

// Asks for a grant, on the condition that nobody else was bound meanwhile.
struct ConditionalBind {
  // Absent: the name must not be bound.
  std::optional<BoundProducer> replaces;
  uint64_t instance = 0;
};

// The answer of a partition to a ConditionalBind, or to a lookup of who is bound.
struct BindingReport {
  enum class Outcome {
    // The grant is committed. `holder` is the new one.
    kBound,
    // Nothing was written, because the call was a lookup or its condition failed. `holder` is
    // committed, and was the newest one at some moment during the call.
    kFound,
    // Nothing was written, and nothing was learnt.
    kRefused,
    // The grant may be committed, now or later. A lookup never ends so.
    kUnknown,
  };
  Outcome outcome = Outcome::kRefused;
  // With kFound: absent if the name is not bound.
  std::optional<NameHolder> holder;
  // With kBound: the offset after the last data (not control) record below the fencing token.
  Offset data_end;
};

}  // namespace quorum
