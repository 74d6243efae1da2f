#include "service/frontend/keys/list.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/task.h"
#include "service/frontend/keys/table/key_page.h"
#include "service/frontend/keys/table/key_tokens.h"
#include "service/frontend/keys/table/key_topic.h"

namespace quorum::frontend {
namespace {

using ListCall = ClientCall<v1::ListRequest, v1::ListResponse>;

Task<grpc::Status> ListPage(KeyTables& tables, ListCall call, KeyTopic topic, KeyPage page,
                            std::optional<PageToken> token) {
  const v1::ListRequest& request = call.request;
  v1::ListResponse& response = *call.response;
  const TopicId id = topic.view->id;
  auto partitions = topic.PartitionsOf(page.filter);
  if (!partitions) co_return partitions.error().ToGrpc();
  response.set_topic_id(id.value());
  if (token.has_value()) {
    if (auto error = CheckTopicId(topic.options, *topic.view, token->topic))
      co_return error->ToGrpc();
    partitions->erase(partitions->begin(),
                      std::find(partitions->begin(), partitions->end(), token->partition));
    if (partitions->empty()) {
      co_return InvalidField("page_token", "names a partition that the topic lacks").ToGrpc();
    }
  }
  std::vector<Offset> min_offsets(partitions->size());
  if (!request.stale_ok()) {
    const auto [status, watermarks] =
        co_await Completion<grpc::Status, std::vector<Offset>>([&, asked = *partitions](auto done) {
          AskLeaderWatermarks(call.parts, topic, asked, done);
        });
    if (!status.ok()) co_return status;
    min_offsets = watermarks;
  }
  for (size_t index = 0; index < partitions->size(); ++index) {
    const PartitionId partition{id, (*partitions)[index]};
    const Offset min_offset = std::max(min_offsets.at(index), Offset(request.min_offset()));
    page.from = index == 0 && token.has_value() ? token->from : "";
    const grpc::Status& status = co_await Completion<grpc::Status>([&](auto done) {
      FillPage(tables, topic.options, {request.topic(), partition, min_offset, !request.stale_ok()},
               &page, done);
    });
    if (!status.ok()) co_return status;
    const size_t next = page.from.has_value() ? index : index + 1;
    if (next == index || (next < partitions->size() && page.IsFull())) {
      response.set_next_page_token(
          FormatToken(PageToken{id, (*partitions)[next], page.from.value_or("")}, page.filter));
      break;
    }
  }
  response.mutable_entries()->Swap(&page.entries);
  response.set_scanned_bytes(page.scanned_bytes);
  if (request.has_partition() && page.end.has_value()) {
    response.set_next_offset(page.end->offset.value());
    response.set_leader_epoch(page.end->epoch.value());
  }
  co_return grpc::Status::OK;
}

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
  const KeyFilter filter{request.has_prefix() ? request.prefix() : request.binary_prefix(),
                         /*exact=*/false, asked.partition};
  const std::optional<PageToken> token = ParsePageToken(request.page_token(), filter);
  if (!token.has_value() && !request.page_token().empty()) {
    return call.Fail(InvalidField(
        "page_token", "is not the next_page_token of a List with this prefix and partition"));
  }
  if (token.has_value() && !asked.id.has_value()) asked.id = token->topic;
  const auto start = [&tables, call, filter, entries_max, token](const KeyTopic& topic) {
    ListPage(tables, call, topic,
             {filter, entries_max, !call.request.keys_only(), call.request.binary()}, token)
        .Start([call](const grpc::Status& status) { call.Finish(status); });
  };
  FindKeyTopic(call.parts, call.options, asked, start,
               [call](const CallError& error) { call.Fail(error); });
}

}  // namespace quorum::frontend
