// AppendOutcome: the three possible outcomes of an append. Each has a type of its own, so that a
// caller cannot mistake an unknown outcome for a failure.
//
//   std::visit(Overloaded{
//       [](const Committed& committed) { /* Permanently in the log, at committed.base_offset. */ },
//       [](const Refused& refused) { /* Not in the log, now or later. May be appended again. */ },
//       [](const Unknown& unknown) { /* Perhaps in the log: read it before appending again. */ },
//   }, outcome);
//
// Thread: plain values.

#pragma once

#include <cstdint>
#include <optional>
#include <variant>

#include "base/ids.h"
#include "client/error.h"
#include "quorum/v1/log.pb.h"

namespace quorum::client {

struct Committed {
  // The offset of the first record. The other records have the offsets that follow.
  Offset base_offset;
  // The epoch in which the batch was appended.
  Epoch leader_epoch;
  // The partition's leader; empty if the server does not say.
  std::optional<NodeId> leader;
  // True if the log held the batch already, because an earlier attempt had put it there.
  bool duplicate = false;
  // The id of the topic that the offset belongs to; empty if the server does not say.
  std::optional<uint64_t> topic_id = {};
};

struct Refused {
  Error error;
};

struct Unknown {
  Error error;
};

using AppendOutcome = std::variant<Committed, Refused, Unknown>;

// The outcome that an answer tells: Unknown if the answer holds no offset, because it proves
// nothing.
AppendOutcome OutcomeOf(const v1::AppendResponse& response);

// The outcome of a failed append: Refused if the error proves that no attempt got into the log,
// else Unknown.
AppendOutcome OutcomeOf(Error error);

}  // namespace quorum::client
