#include "service/server/node/topic_names.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/log/record_codec.h"
#include "base/log/record_image.h"
#include "service/controller/catalog/catalog_records.h"
#include "service/server/process/loop_thread.h"

namespace quorum::server {
namespace {

constexpr size_t kReadBytes = 1 << 20;
// The node does not listen while it reads the names, and they are not worth a longer wait.
constexpr Duration kReadTime = std::chrono::milliseconds(500);

// Begins a read with `begin`, and waits for it. Empty if nothing could be read until `deadline`.
template <typename Content, typename Begin>
Content ReadNow(MonoTime deadline, const Clock& clock, const Begin& begin) {
  struct Read {
    Waker done;
    Content content;
  };
  // Shared, because the answer may come after this function has returned.
  auto read = std::make_shared<Read>();
  begin([read](absl::StatusOr<Content> result) {
    if (result.ok()) read->content = *std::move(result);
    read->done.Wake();
  });
  if (!read->done.WaitUntil(deadline, clock)) return {};
  return std::move(read->content);
}

void TakeNames(const std::vector<RecordView>& records, TopicNames* names) {
  for (const RecordView& record : records) {
    const auto decoded = controller::DecodeCatalogRecord(CopyRecord(record).fields);
    if (!decoded.ok() || !decoded->has_value()) continue;
    if (const auto* topic = std::get_if<controller::Topic>(&**decoded)) {
      (*names)[topic->id] = topic->name;
    } else if (const auto* gone = std::get_if<controller::TopicDeletion>(&**decoded)) {
      names->erase(gone->id);
    }
  }
}

TopicNames NamesInImage(const ImageId& image, MonoTime deadline, const Clock& clock,
                        storage::ImageStore* images) {
  TopicNames names;
  RecordImageParser parser(image.end);
  for (uint64_t position = 0; position < image.size && parser.status().ok();) {
    const auto bytes = ReadNow<std::string>(deadline, clock, [&](auto done) {
      images->ReadImage(kMetadataPartition, image, position, kReadBytes, {}, done);
    });
    if (bytes.empty()) break;
    position += bytes.size();
    parser.Feed(bytes);
    while (const ImageEntry* entry = parser.Next()) TakeNames(entry->records, &names);
  }
  return names;
}

}  // namespace

TopicNames ReadTopicNames(const storage::RecoveredReplica& catalog, const Clock& clock,
                          storage::LogReader* reader, storage::ImageStore* images) {
  const MonoTime deadline = clock.Now() + kReadTime;
  const ImageId& image = catalog.start.image;
  TopicNames names = NamesInImage(image, deadline, clock, images);
  storage::ReadRequest request{catalog.partition, std::max(catalog.log_start, image.end),
                               catalog.high_watermark_bound, kReadBytes};
  std::vector<RecordView> records;
  while (request.from < request.end) {
    const auto batches = ReadNow<std::vector<RecordBatch>>(
        deadline, clock, [&](auto done) { reader->Read(request, done); });
    if (batches.empty()) break;
    for (const RecordBatch& batch : batches) {
      if (ViewRecords(batch.bytes(), &records).ok()) TakeNames(records, &names);
    }
    request.from = batches.back().next_offset();
  }
  return names;
}

}  // namespace quorum::server
