// The fields of a record batch, for the codecs that write batches byte by byte.

#pragma once

#include <cstdint>

namespace quorum {

// Field numbers of quorum.v1.RecordBatch. The first three are the prefix. They are always present,
// in this order and with a fixed width, so that a leader can put them before records that are
// encoded already.
constexpr uint32_t kCrcField = 1;
constexpr uint32_t kBaseOffsetField = 2;
constexpr uint32_t kLeaderEpochField = 3;
constexpr uint32_t kRecordCountField = 4;
constexpr uint32_t kBaseTimestampField = 5;
constexpr uint32_t kMaxTimestampField = 6;
constexpr uint32_t kProducerIdField = 7;
constexpr uint32_t kProducerEpochField = 8;
constexpr uint32_t kBaseSequenceField = 9;
constexpr uint32_t kControlField = 10;
// The only field of the compressed form.
constexpr uint32_t kZstdField = 13;

}  // namespace quorum
