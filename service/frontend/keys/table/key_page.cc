#include "service/frontend/keys/table/key_page.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace quorum::frontend {
namespace {

class PageRead final : public TableRead {
 public:
  PageRead(KeyTables& tables, const CallOptions& options, Target target, StatusDone done,
           KeyPage& page)
      : TableRead(tables, options, std::move(target), std::move(done)), page_(page) {}

 private:
  bool Use(const Refreshed& refreshed) override {
    // Nobody would read the page, and clients that reconnect may have queued many.
    if (options().cancelled()) return false;
    const EntryMaker maker{target().partition, refreshed.table->leases_keys(), page_.with_values,
                           page_.binary};
    v1::ListResponse part;
    size_t bytes = page_.bytes;
    bool has_more = false;
    refreshed.table->Visit(page_.filter.text, *page_.from, [&](const RecordView& record) {
      has_more = static_cast<size_t>(part.entries_size()) == page_.room() || bytes >= kKeyPageBytes;
      if (!has_more) bytes += (*part.add_entries() = maker.Make(record)).ByteSizeLong();
      return !has_more;
    });
    part.set_scanned_bytes(refreshed.scanned_bytes);
    part.set_next_offset(refreshed.end.offset.value());
    part.set_leader_epoch(refreshed.end.epoch.value());
    return Take(std::move(part), has_more);
  }

  void TryAt(NodeId /*target*/, const std::shared_ptr<PeerChannel>& channel) override {
    const PartitionId id = target().partition;
    v1::ListRequest request;
    request.set_topic(target().topic);
    request.set_binary_prefix(page_.filter.text);
    request.set_keys_only(!page_.with_values);
    request.set_binary(page_.binary);
    request.set_page_size(static_cast<int32_t>(page_.room()));
    request.set_page_token(FormatToken(PageToken{id.topic, id.index, *page_.from},
                                       {page_.filter.text, false, id.index}));
    Forward<v1::ListResponse>(*channel, std::move(request), [this](v1::ListResponse part) {
      const bool has_more = !part.next_page_token().empty();
      return Take(std::move(part), has_more);
    });
  }

  bool Take(v1::ListResponse part, bool has_more) {
    const size_t count = std::min(page_.room(), static_cast<size_t>(part.entries_size()));
    if (!Reserve(part.ByteSizeLong() + count * sizeof(v1::KeyEntry))) return false;
    for (int i = 0; i < static_cast<int>(count); ++i) {
      page_.bytes += part.entries(i).ByteSizeLong();
      page_.entries.Add(std::move(*part.mutable_entries(i)));
    }
    // The lowest key above the last entry.
    if (count > 0) page_.from = KeyIn(*page_.entries.rbegin()) + '\0';
    if (!has_more) page_.from.reset();
    page_.scanned_bytes += part.scanned_bytes();
    page_.end.reset();
    if (part.has_next_offset())
      page_.end = {Offset(part.next_offset()), Epoch(part.leader_epoch())};
    return true;
  }

  KeyPage& page_;
};

}  // namespace

void FillPage(KeyTables& tables, const CallOptions& options, TableRead::Target target,
              KeyPage* page, StatusDone done) {
  std::make_shared<PageRead>(tables, options, std::move(target), std::move(done), *page)->Start();
}

}  // namespace quorum::frontend
