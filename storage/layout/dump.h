// Dump and verify: print a store as lines for people and scripts. They read through an Image, so
// they work on any store that is open for reading.
//
// Thread: pure functions over the image; lines are handed out in order on the caller's thread.

#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "base/ids.h"
#include "base/log/record_image.h"
#include "storage/layout/image.h"
#include "storage/layout/store_error.h"

namespace quorum::storage {

enum class DumpFormat {
  // key=value, separated by blanks.
  kText,
  // One JSON object a line. Offsets, epochs and ids are numbers, directory ids strings.
  kJson,
};

// Takes one line, without its newline.
using LineSink = std::function<void(const std::string&)>;

// The node's identity, incarnation, catalog position and newest synced write: one line.
std::optional<FatalError> DumpNode(const Image& image, DumpFormat format, const LineSink& sink);

// Returns the partition that a person means who names a topic by the short form of its id
// (base/cluster/founding_number.h). Returns `asked` if the directory has a topic with
// exactly that id, or if not exactly one of its topics has that short form.
PartitionId ExpandShortForm(const Image& image, PartitionId asked);

// The quorum state of the replica `only`, or of all replicas, one line for each.
std::optional<FatalError> DumpQuorumState(const Image& image, std::optional<PartitionId> only,
                                          DumpFormat format, const LineSink& sink);

// The part of a log to print.
struct DumpLogRequest {
  PartitionId partition;
  Offset from;
  // The most batches to print.
  uint64_t batches_max = UINT64_MAX;
  // True: each record of a client gets a line after its batch, with its key and value.
  bool records = false;
  // Gets the offset of the first batch that `batches_max` has left out, if there is one.
  std::optional<Offset>* cut_at = nullptr;
};

// The headers of batches, one line each. A damaged batch gives a line with its damage, and the dump
// continues after it; the result is then CORRUPT.
std::optional<FatalError> DumpLog(const Image& image, const DumpLogRequest& request,
                                  DumpFormat format, const LineSink& sink);

// The line of one record. Bytes that are not printable are escaped as in C.
std::string RecordLine(const RecordView& record, DumpFormat format);

// Checks every value of every column family and every batch. Prints one line for each replica with
// its shape and its damage, then one line for the whole store. CORRUPT if a replica is damaged, or
// the reason why the whole store is unusable.
std::optional<FatalError> VerifyImage(const Image& image, DumpFormat format, const LineSink& sink);

}  // namespace quorum::storage
