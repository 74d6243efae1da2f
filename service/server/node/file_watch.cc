#include "service/server/node/file_watch.h"

#include <algorithm>
#include <chrono>
#include <cstdint>

namespace quorum::server {
namespace {

constexpr Duration kVitalFilesPeriod = std::chrono::seconds(2);
// A look at a blob file takes about 7 us, so the period grows with their count.
constexpr Duration kFilesPeriodMin = std::chrono::seconds(8);
constexpr Duration kFilesPeriodPerFile = std::chrono::milliseconds(1);

}  // namespace

void FileWatch::Round(MonoTime now) {
  if (now >= vital_due_) {
    lost_vital_.Set(store_.GuardVitalFiles());
    vital_due_ = now + kVitalFilesPeriod;
  }
  if (now < all_due_) return;
  lost_blobs_.Set(store_.LostFiles());
  store_.FindLostImages([this](const auto& images) { OnLostImages(images); });
  const Census census = shards_.census();
  disk_use_.Set(store_.MeasureUse());
  plain_bytes_.Set(census.plain_bytes);
  backlog_.Set(store_.MeasureBacklog());
  // Just after a start, a shard may not have counted its replicas yet.
  if (census.as_of == MonoTime()) return;
  const auto files = static_cast<int64_t>(store_.CountBlobFiles());
  all_due_ = now + std::max(kFilesPeriodMin, kFilesPeriodPerFile * files);
}

// A replica repairs an image when a read of it fails. If its mailbox is full, the next round asks.
void FileWatch::OnLostImages(const std::vector<storage::LostImage>& images) {
  std::vector<std::string> files;
  for (const storage::LostImage& lost : images) {
    files.push_back("images/" + lost.file);
    (void)shards_.ForPartition(lost.partition)
        .Post(shard::ReadImageCall{lost.partition, lost.image, lost.image.size - 1, 1,
                                   [](const shard::ReadImageResult&) {}});
  }
  lost_images_.Set(files);
}

std::vector<std::string> FileWatch::lost_records() const {
  std::vector<std::string> files = lost_blobs_.Get();
  for (std::string& file : lost_images_.Get()) files.push_back(std::move(file));
  return files;
}

}  // namespace quorum::server
