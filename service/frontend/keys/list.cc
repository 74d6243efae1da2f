#include "service/frontend/keys/list.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "service/frontend/keys/key_records.h"
#include "service/frontend/keys/key_tokens.h"
#include "service/frontend/keys/key_topic.h"
#include "service/frontend/keys/table_read.h"

namespace quorum::transport {
namespace {

using ListCall = ClientCall<v1::ListRequest, v1::ListResponse>;

// The response that the reads of all partitions fill.
struct ListPage {
  const ListCall call;
  const KeyFilter filter;
  const size_t entries_max;
  size_t bytes = 0;
  // Where the partition that was read last goes on; absent if it has no more keys.
  std::optional<std::string> more = std::nullopt;

  size_t room() const { return entries_max - static_cast<size_t>(call.response->entries_size()); }
  bool IsFull() const { return room() == 0 || bytes >= kKeyPageBytes; }
  void Add(v1::KeyEntry entry) {
    bytes += entry.ByteSizeLong();
    *call.response->add_entries() = std::move(entry);
  }
  // The lowest key above the last entry.
  std::string AfterLast() const { return KeyIn(*call.response->entries().rbegin()) + '\0'; }
};

// Adds the entries of one partition to the page.
class PartitionList final : public TableRead {
 public:
  PartitionList(KeyTables& tables, const CallOptions& options, Target target, StatusDone done,
                ListPage& page, std::string from)
      : TableRead(tables, options, std::move(target), std::move(done)),
        page_(page),
        from_(std::move(from)) {}

 private:
  bool Use(const Refreshed& refreshed) override {
    const EntryMaker maker{target().partition, refreshed.table->leases_keys(),
                           !page_.call.request.keys_only()};
    v1::ListResponse part;
    size_t bytes = page_.bytes;
    bool has_more = false;
    refreshed.table->Visit(page_.filter.text, from_, [&](const RecordView& record) {
      has_more = static_cast<size_t>(part.entries_size()) == page_.room() || bytes >= kKeyPageBytes;
      if (!has_more) bytes += (*part.add_entries() = maker.Make(record)).ByteSizeLong();
      return !has_more;
    });
    part.set_scanned_bytes(refreshed.scanned_bytes);
    return Take(std::move(part), has_more);
  }

  void TryAt(NodeId /*target*/, const std::shared_ptr<PeerChannel>& channel) override {
    const PartitionId id = target().partition;
    v1::ListRequest request = page_.call.request;
    request.set_page_size(static_cast<int32_t>(page_.room()));
    request.set_page_token(
        FormatToken(PageToken{id.topic, id.index, from_}, {page_.filter.text, false, id.index}));
    Forward<v1::ListResponse>(*channel, std::move(request), [this](v1::ListResponse part) {
      const bool has_more = !part.next_page_token().empty();
      return Take(std::move(part), has_more);
    });
  }

  bool Take(v1::ListResponse part, bool has_more) {
    const size_t count = std::min(page_.room(), static_cast<size_t>(part.entries_size()));
    if (!Reserve(part.ByteSizeLong() + count * sizeof(v1::KeyEntry))) return false;
    for (size_t i = 0; i < count; ++i)
      page_.Add(std::move(*part.mutable_entries(static_cast<int>(i))));
    if (has_more) page_.more = count > 0 ? page_.AfterLast() : from_;
    v1::ListResponse& response = *page_.call.response;
    response.set_scanned_bytes(response.scanned_bytes() + part.scanned_bytes());
    return true;
  }

  ListPage& page_;
  const std::string from_;
};

class ListFlow : public std::enable_shared_from_this<ListFlow> {
 public:
  ListFlow(KeyTables& tables, ListPage page, std::optional<PageToken> token)
      : tables_(tables), page_(std::move(page)), token_(std::move(token)) {}

  void Start(const KeyTopic& topic) {
    const ListCall& call = page_.call;
    auto partitions = topic.Partitions();
    if (const auto* error = std::get_if<CallError>(&partitions)) return call.Fail(*error);
    partitions_ = std::get<std::vector<uint32_t>>(std::move(partitions));
    options_ = topic.options;
    topic_ = topic.view->id;
    call.response->set_topic_id(topic_.value());
    if (token_.has_value()) {
      if (const auto error = CheckTopicId(options_, *topic.view, token_->topic))
        return call.Fail(*error);
      partitions_.erase(partitions_.begin(),
                        std::find(partitions_.begin(), partitions_.end(), token_->partition));
      if (partitions_.empty()) {
        return call.Fail(InvalidField("page_token", "names a partition that the topic lacks"));
      }
    }
    min_offsets_.resize(partitions_.size());
    if (call.request.stale_ok()) return Read(0);
    AskLeaderWatermarks(call.parts, topic, partitions_,
                        [self = shared_from_this()](const grpc::Status& status, auto watermarks) {
                          if (!status.ok()) return self->page_.call.Finish(status);
                          self->min_offsets_ = std::move(watermarks);
                          self->Read(0);
                        });
  }

 private:
  void Read(size_t index) {
    const v1::ListRequest& request = page_.call.request;
    const Offset min_offset = std::max(min_offsets_.at(index), Offset(request.min_offset()));
    const auto done = [self = shared_from_this(), index](const grpc::Status& status) {
      status.ok() ? self->OnRead(index) : self->page_.call.Finish(status);
    };
    const TableRead::Target target{request.topic(), {topic_, partitions_[index]}, min_offset};
    const std::string from = index == 0 && token_.has_value() ? token_->from : "";
    std::make_shared<PartitionList>(tables_, options_, target, done, page_, from)->Start();
  }

  void OnRead(size_t index) {
    const size_t next = page_.more.has_value() ? index : index + 1;
    if (next < partitions_.size()) {
      if (next > index && !page_.IsFull()) return Read(next);
      page_.call.response->set_next_page_token(
          FormatToken(PageToken{topic_, partitions_[next], page_.more.value_or("")}, page_.filter));
    }
    page_.call.Finish(grpc::Status::OK);
  }

  KeyTables& tables_;
  ListPage page_;
  const std::optional<PageToken> token_;
  CallOptions options_;
  TopicId topic_;
  // Those that are left, and the offset that each must have reached.
  std::vector<uint32_t> partitions_;
  std::vector<Offset> min_offsets_;
};

std::optional<CallError> CheckList(const v1::ListRequest& request, size_t entries_max) {
  if (request.page_size() < 0 || static_cast<size_t>(request.page_size()) > entries_max) {
    return InvalidField("page_size", absl::StrCat("must be in [0, ", entries_max, "]"));
  }
  if (request.min_offset() < 0 || Offset(request.min_offset()) >= kOffsetLimit) {
    return InvalidField("min_offset", "must be in [0, 2^62)");
  }
  if (request.has_min_offset() && !request.has_partition()) {
    return InvalidField("min_offset", "needs partition");
  }
  return std::nullopt;
}

}  // namespace

void ServeList(KeyTables& tables, const ListCall& call) {
  const v1::ListRequest& request = call.request;
  size_t entries_max = call.parts.limits.key_page_entries_max;
  if (const auto error = CheckList(request, entries_max)) return call.Fail(*error);
  if (request.page_size() > 0) entries_max = static_cast<size_t>(request.page_size());
  AskedTopic asked = TopicAskedBy(request, /*needs_all=*/!request.stale_ok());
  KeyFilter filter{request.has_prefix() ? request.prefix() : request.binary_prefix(),
                   /*exact=*/false, asked.partition};
  std::optional<PageToken> token = ParsePageToken(request.page_token(), filter);
  if (!token.has_value() && !request.page_token().empty()) {
    return call.Fail(InvalidField(
        "page_token", "is not the next_page_token of a List with this prefix and partition"));
  }
  if (token.has_value() && !asked.id.has_value()) asked.id = token->topic;
  const auto flow = std::make_shared<ListFlow>(
      tables, ListPage{call, std::move(filter), entries_max}, std::move(token));
  FindKeyTopic(
      call.parts, call.options, asked, [flow](const KeyTopic& topic) { flow->Start(topic); },
      [call](const CallError& error) { call.Fail(error); });
}

}  // namespace quorum::transport
