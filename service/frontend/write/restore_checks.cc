#include "service/frontend/write/restore_checks.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"

namespace quorum::frontend {

std::expected<uint64_t, CallError> RestoreChecks::Add(const FoundPartition& partition,
                                                      const ImageId& image, uint64_t position,
                                                      absl::string_view bytes) {
  std::unique_ptr<Check> check = Take(partition.id);
  if (check == nullptr || check->image != image) check = std::make_unique<Check>(image);
  if (position <= check->position && check->position - position < bytes.size()) {
    std::optional<CallError> error =
        Feed(partition, bytes.substr(check->position - position), check.get());
    if (error.has_value()) return std::unexpected(*std::move(error));
  }
  const uint64_t checked = check->position;
  if (checked > 0) Keep(partition.id, std::move(check));
  return checked;
}

void RestoreChecks::Forget(PartitionId partition) { Take(partition).reset(); }

std::optional<CallError> RestoreChecks::Feed(const FoundPartition& partition,
                                             absl::string_view bytes, Check* check) {
  check->hash.Add(bytes);
  check->parser.Feed(bytes);
  check->position += bytes.size();
  check->bytes = std::max<size_t>(check->bytes, check->position - check->parser.position());
  while (const ImageEntry* entry = check->parser.Next()) {
    if (partition.policy != CleanupPolicy::Kind::kCompact) continue;
    const auto keyless = [](const RecordView& record) { return !record.key.has_value(); };
    if (entry->application || std::any_of(entry->records.begin(), entry->records.end(), keyless)) {
      return InvalidField("data", absl::StrCat("a topic with cleanup.policy=compact takes only "
                                               "records with keys, but position ",
                                               entry->position, " holds something else"));
    }
    for (const RecordView& record : entry->records) {
      if (auto error = CheckKeyPlace(partition, "data", *record.key)) return error;
    }
  }
  const bool complete = check->position == check->image.size;
  const absl::Status status = complete ? check->parser.Finish() : check->parser.status();
  if (!status.ok()) {
    return InvalidField("data", absl::StrCat("is not a RecordImage: ", status.message()));
  }
  if (complete && check->hash.Finish() != check->image.digest) {
    return InvalidField("header.sha256", "is not the digest of the uploaded bytes");
  }
  return std::nullopt;
}

std::unique_ptr<RestoreChecks::Check> RestoreChecks::Take(PartitionId partition) {
  MutexLock lock(&mutex_);
  auto node = checks_.extract(partition);
  return node.empty() ? nullptr : std::move(node.mapped());
}

void RestoreChecks::Keep(PartitionId partition, std::unique_ptr<Check> check) {
  MutexLock lock(&mutex_);
  check->use = ++uses_;
  checks_[partition] = std::move(check);
  size_t bytes = 0;
  for (const auto& [id, kept] : checks_) bytes += kept->bytes;
  while (checks_.size() > kChecksMax || (checks_.size() > 1 && bytes > bytes_max_)) {
    const auto oldest = std::min_element(
        checks_.begin(), checks_.end(),
        [](const auto& a, const auto& b) { return a.second->use < b.second->use; });
    bytes -= oldest->second->bytes;
    checks_.erase(oldest);
  }
}

}  // namespace quorum::frontend
