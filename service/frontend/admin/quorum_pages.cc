// Answers DescribeQuorum page by page, because the quorums of 10,000 partitions exceed the 4 MiB
// that a stock client takes. A request without `page_size` gets the whole answer.
//
// A token names a place in the request: the index of a topic, and how many of its partitions the
// caller has. So the server keeps no state, and any node can give the next page.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "quorum/v1/admin.pb.h"
#include "service/frontend/admin/describe_quorum.h"
#include "service/frontend/admin/handlers.h"
#include "service/frontend/routing/partition_read.h"
#include "service/rpc/call_error.h"
#include "service/rpc/wire_limits.h"

namespace quorum::frontend {
namespace {

constexpr int kQuorumPageSizeMax = 5'000;
// The room for the fields that name the page.
constexpr size_t kPageFieldBytes = 64;

struct PagePlace {
  int topic = 0;
  int partitions_before = 0;
};

struct QuorumPage {
  PagePlace first;
  // Absent for the last page.
  std::optional<PagePlace> next;
  // Asks for the partitions of this page.
  v1::DescribeQuorumRequest request;
};

std::optional<PagePlace> PlaceOfToken(const v1::DescribeQuorumRequest& request) {
  PagePlace place;
  if (request.page_token().empty()) return place;
  const std::vector<std::string> numbers =
      absl::StrSplit(request.page_token(), absl::MaxSplits(':', 1));
  const bool valid = numbers.size() == 2 && absl::SimpleAtoi(numbers[0], &place.topic) &&
                     absl::SimpleAtoi(numbers[1], &place.partitions_before) && place.topic >= 0 &&
                     place.topic < request.topics_size() && place.partitions_before >= 0;
  if (!valid) return std::nullopt;
  return place;
}

QuorumPage PlanQuorumPage(const ClientParts& parts, const v1::DescribeQuorumRequest& request,
                          PagePlace first) {
  QuorumPage page;
  page.first = first;
  page.request.set_stale_ok(request.stale_ok());
  int room = std::min(request.page_size(), kQuorumPageSizeMax);
  for (PagePlace place = first; place.topic < request.topics_size(); place = {place.topic + 1, 0}) {
    if (room <= 0) {
      page.next = place;
      break;
    }
    const v1::DescribeQuorumRequest::Topic& asked = request.topics(place.topic);
    v1::DescribeQuorumRequest::Topic* topic = page.request.add_topics();
    topic->set_topic(asked.topic());
    const auto view = parts.catalog.FindTopic(asked.topic());
    const bool all = asked.partitions().empty();
    const int known = view == nullptr ? 0 : static_cast<int>(view->partitions.size());
    const int count = all ? known : asked.partitions_size();
    int at = place.partitions_before;
    // A topic of this name with fewer partitions has replaced the one of the last page. An empty
    // list would ask for all partitions, so the caller gets the last one, with the new topic id.
    if (at >= count) at = std::max(count - 1, 0);
    for (; at < count && room > 0; ++at, --room) {
      topic->add_partitions(all ? static_cast<uint32_t>(at) : asked.partitions(at));
    }
    if (count == 0) --room;
    if (at < count) {
      page.next = PagePlace{place.topic, at};
      break;
    }
  }
  return page;
}

// Drops the entries that do not fit, and returns the place of the first of them. The first entry
// always stays.
std::optional<PagePlace> FitQuorumPage(PagePlace first, v1::DescribeQuorumResponse* response) {
  size_t bytes = response->ByteSizeLong() + kPageFieldBytes;
  std::optional<PagePlace> next;
  while (bytes > kAnswerBytesMax && response->topics_size() > 0) {
    const int last = response->topics_size() - 1;
    v1::DescribeQuorumResponse::Topic* topic = response->mutable_topics(last);
    const int kept = topic->partitions_size() - 1;
    if (kept > 0) {
      bytes -= topic->partitions(kept).ByteSizeLong();
      topic->mutable_partitions()->RemoveLast();
      next = PagePlace{first.topic + last, kept + (last == 0 ? first.partitions_before : 0)};
    } else if (last > 0) {
      bytes -= topic->ByteSizeLong();
      response->mutable_topics()->RemoveLast();
      next = PagePlace{first.topic + last, 0};
    } else {
      break;
    }
  }
  return next;
}

void FinishQuorumPage(const QuorumPage& page, v1::DescribeQuorumResponse* response) {
  std::optional<PagePlace> next = FitQuorumPage(page.first, response);
  if (!next.has_value()) next = page.next;
  response->set_first_topic_index(static_cast<uint32_t>(page.first.topic));
  if (next.has_value()) {
    response->set_next_page_token(absl::StrCat(next->topic, ":", next->partitions_before));
  }
}

// The digest of a snapshot would let a tenant test guesses about its neighbours' values.
void FinishWithoutDigests(
    const ClientCall<v1::DescribeQuorumRequest, v1::DescribeQuorumResponse>& call) {
  const bool observes = HasRight(call.options.caller.get(), Right::kObserve, std::nullopt);
  for (v1::DescribeQuorumResponse::Topic& topic : *call.response->mutable_topics()) {
    const auto has = [&](Right right) {
      return HasRight(call.options.caller.get(), right, topic.topic());
    };
    if (has(Right::kRead) || has(Right::kManage) || observes) continue;
    for (auto& partition : *topic.mutable_partitions()) {
      if (partition.has_image()) partition.mutable_image()->clear_digest();
    }
  }
  call.Finish(grpc::Status::OK);
}

}  // namespace

void ServeDescribeQuorum(
    const ClientCall<v1::DescribeQuorumRequest, v1::DescribeQuorumResponse>& call) {
  const v1::DescribeQuorumRequest& request = call.request;
  if (const auto error = CheckTopics(call.parts, request)) return call.Fail(*error);
  if (request.page_size() < 0) return call.Fail(InvalidField("page_size", "must not be negative"));
  if (request.page_size() == 0) {
    if (!request.page_token().empty()) {
      return call.Fail(InvalidField("page_size", "is required with a page_token"));
    }
    return ReadPartitions<DescribeQuorumTraits>(call.parts, request, call.options, call.response,
                                                [call] { FinishWithoutDigests(call); });
  }
  const std::optional<PagePlace> first = PlaceOfToken(request);
  if (!first.has_value()) {
    return call.Fail(
        InvalidField("page_token", "must be the next_page_token of a call with the same topics"));
  }
  AwaitTopics(call.parts, request, call.options, [call, first](const CallOptions& resolved) {
    const auto page =
        std::make_shared<QuorumPage>(PlanQuorumPage(call.parts, call.request, *first));
    const auto finish = [call, page] {
      FinishQuorumPage(*page, call.response);
      FinishWithoutDigests(call);
    };
    ReadPartitions<DescribeQuorumTraits>(call.parts, page->request, resolved, call.response,
                                         finish);
  });
}

}  // namespace quorum::frontend
