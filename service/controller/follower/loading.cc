#include "service/controller/follower/loading.h"

#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "service/controller/catalog/catalog_records.h"
#include "service/controller/catalog/judgement.h"

namespace quorum::controller {

absl::StatusOr<std::optional<CatalogRecord>> ReadRecord(const ControllerConfig& config,
                                                        const DecodedRecord& record) {
  absl::StatusOr<std::optional<CatalogRecord>> decoded = DecodeCatalogRecord(record.fields);
  if (!decoded.ok()) {
    return absl::Status(decoded.status().code(),
                        absl::StrCat("cannot decode the metadata record at offset ",
                                     record.offset.value(), ": ", decoded.status().message()));
  }
  const auto* level = decoded->has_value() ? std::get_if<ClusterLevel>(&**decoded) : nullptr;
  if (level != nullptr && level->level > config.format_level_max) {
    return absl::FailedPreconditionError(ExplainUnsupportedLevel(*level, config.format_level_max));
  }
  return decoded;
}

absl::Status CatalogLoad::Apply(const ControllerConfig& config, const std::string& bytes) {
  parser_.Feed(bytes);
  while (const ImageEntry* entry = parser_.Next()) {
    for (const RecordView& view : entry->records) {
      const auto record = ReadRecord(config, CopyRecord(view));
      if (!record.ok()) return record.status();
      // Every node skips the same contradictory records.
      if (record->has_value()) (void)catalog_.Apply(view.offset, **record);
    }
  }
  return parser_.status();
}

void CatalogLoad::Take(const ControllerConfig& config, const std::string& bytes) {
  failures_ = 0;
  position_ += bytes.size();
  hash_.Add(bytes);
  if (fault_.ok()) fault_ = Apply(config, bytes);
}

bool CatalogLoad::NoteFailure() {
  constexpr int kFailuresMax = 10;
  return ++failures_ == kFailuresMax;
}

absl::StatusOr<Catalog> CatalogLoad::Finish() {
  fault_.Update(parser_.Finish());
  if (!fault_.ok()) return fault_;
  catalog_.AdvanceTo(image.end);
  return std::move(catalog_);
}

}  // namespace quorum::controller
