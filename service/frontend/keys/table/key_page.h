// A page of entries from the key tables of any replicas, for List and for the beginning of a Watch.
//
// Thread: as TableRead.

#pragma once

#include <google/protobuf/repeated_field.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "quorum/v1/key.pb.h"
#include "service/frontend/keys/table/key_records.h"
#include "service/frontend/keys/table/key_tokens.h"
#include "service/frontend/keys/table/table_read.h"

namespace quorum::frontend {

struct KeyPage {
  // Its text is taken as a prefix.
  KeyFilter filter;
  size_t entries_max = 0;
  // See EntryMaker.
  bool with_values = true;
  bool binary = false;
  // The lowest key to read. Afterwards: where the partition goes on, if it has more keys.
  std::optional<std::string> from = "";

  google::protobuf::RepeatedPtrField<v1::KeyEntry> entries = {};
  size_t bytes = 0;
  uint64_t scanned_bytes = 0;
  // The position of the table that was read last.
  std::optional<OffsetAndEpoch> end = std::nullopt;

  size_t room() const { return entries_max - static_cast<size_t>(entries.size()); }
  bool IsFull() const { return room() == 0 || bytes >= kKeyPageBytes; }
};

// Adds entries of one partition to `page`, which must live until `done` has run.
void FillPage(KeyTables& tables, const CallOptions& options, TableRead::Target target,
              KeyPage* page, StatusDone done);

}  // namespace quorum::frontend
