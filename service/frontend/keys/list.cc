#include "service/frontend/keys/list.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "service/frontend/keys/table/key_page.h"
#include "service/frontend/keys/table/key_tokens.h"
#include "service/frontend/keys/table/key_topic.h"

namespace quorum::frontend {
namespace {

using ListCall = ClientCall<v1::ListRequest, v1::ListResponse>;

class ListFlow : public std::enable_shared_from_this<ListFlow> {
 public:
  ListFlow(KeyTables& tables, const ListCall& call, KeyPage page, std::optional<PageToken> token)
      : tables_(tables), call_(call), page_(std::move(page)), token_(std::move(token)) {}

  void Start(const KeyTopic& topic) {
    const ListCall& call = call_;
    auto partitions = topic.PartitionsOf(page_.filter);
    if (!partitions) return call.Fail(partitions.error());
    partitions_ = *std::move(partitions);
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
                          if (!status.ok()) return self->call_.Finish(status);
                          self->min_offsets_ = std::move(watermarks);
                          self->Read(0);
                        });
  }

 private:
  void Read(size_t index) {
    const v1::ListRequest& request = call_.request;
    const Offset min_offset = std::max(min_offsets_.at(index), Offset(request.min_offset()));
    const auto done = [self = shared_from_this(), index](const grpc::Status& status) {
      if (status.ok()) {
        self->OnRead(index);
      } else {
        self->call_.Finish(status);
      }
    };
    page_.from = index == 0 && token_.has_value() ? token_->from : "";
    FillPage(tables_, options_,
             {request.topic(), {topic_, partitions_[index]}, min_offset, !request.stale_ok()},
             &page_, done);
  }

  void OnRead(size_t index) {
    v1::ListResponse& response = *call_.response;
    const size_t next = page_.from.has_value() ? index : index + 1;
    if (next < partitions_.size()) {
      if (next > index && !page_.IsFull()) return Read(next);
      response.set_next_page_token(
          FormatToken(PageToken{topic_, partitions_[next], page_.from.value_or("")}, page_.filter));
    }
    response.mutable_entries()->Swap(&page_.entries);
    response.set_scanned_bytes(page_.scanned_bytes);
    if (call_.request.has_partition() && page_.end.has_value()) {
      response.set_next_offset(page_.end->offset.value());
      response.set_leader_epoch(page_.end->epoch.value());
    }
    call_.Finish(grpc::Status::OK);
  }

  KeyTables& tables_;
  const ListCall call_;
  KeyPage page_;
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
      tables, call, KeyPage{std::move(filter), entries_max, !request.keys_only(), request.binary()},
      std::move(token));
  FindKeyTopic(
      call.parts, call.options, asked, [flow](const KeyTopic& topic) { flow->Start(topic); },
      [call](const CallError& error) { call.Fail(error); });
}

}  // namespace quorum::frontend
