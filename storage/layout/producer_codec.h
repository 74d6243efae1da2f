// The values of the column family `producers`, wrapped like every other value (value_codec.h).
// Decode functions return DATA_LOSS for damage and UNIMPLEMENTED for an unknown version.
//
// Thread: pure functions.

#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/log/producer.h"
#include "storage/layout/value_codec.h"

namespace quorum::storage {

// Everything of the producer except its id, which is in the key.
std::string EncodeProducer(ValuePlace place, const ProducerState& producer);
absl::StatusOr<ProducerState> DecodeProducer(ValuePlace place, absl::string_view value);

std::string EncodeProducerSummary(ValuePlace place, const ProducerSummary& summary);
absl::StatusOr<ProducerSummary> DecodeProducerSummary(ValuePlace place, absl::string_view value);

}  // namespace quorum::storage
