// The part of catalog_records.h that encodes and decodes grants, static tokens and quotas.
//
// Thread: pure functions.

#pragma once

#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "service/controller/catalog/catalog.h"

namespace quorum::storage::v1 {
class CatalogRecord;
}  // namespace quorum::storage::v1

namespace quorum::controller {

// Returns the key. A tombstone leaves the message as it is.
std::string FillAccessRecord(const AccessRecord& record, storage::v1::CatalogRecord* message);

// The message must hold a grant, a token or a quota. The errors are those of DecodeCatalogRecord.
absl::StatusOr<CatalogRecord> ReadAccessRecord(const storage::v1::CatalogRecord& message);

// Absent if the key is not that of an AccessRecord.
std::optional<AccessRecord> ReadAccessTombstone(absl::string_view key);

}  // namespace quorum::controller
