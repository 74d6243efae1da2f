#include "service/transport/admin/quorum_pages.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "service/transport/admin/describe_quorum.h"
#include "service/transport/common/call_error.h"
#include "service/transport/common/wire_limits.h"
#include "service/transport/routing/await_catalog.h"
#include "service/transport/routing/partition_read.h"

namespace quorum::transport {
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

}  // namespace

void DescribeQuorumPage(ClientParts& parts, const v1::DescribeQuorumRequest& request,
                        const CallOptions& options, v1::DescribeQuorumResponse* response,
                        std::function<void(const grpc::Status&)> done) {
  if (request.page_size() < 0) {
    return done(InvalidField("page_size", "must not be negative").ToGrpc());
  }
  if (request.page_size() == 0) {
    if (!request.page_token().empty()) {
      return done(InvalidField("page_size", "is required with a page_token").ToGrpc());
    }
    return ReadPartitions<DescribeQuorumTraits>(parts, request, options, response,
                                                [done] { done(grpc::Status::OK); });
  }
  const std::optional<PagePlace> first = PlaceOfToken(request);
  if (!first.has_value()) {
    return done(
        InvalidField("page_token", "must be the next_page_token of a call with the same topics")
            .ToGrpc());
  }
  const auto known = [&parts, &request] {
    return std::all_of(request.topics().begin(), request.topics().end(), [&](const auto& topic) {
      return parts.catalog.FindTopic(topic.topic()) != nullptr;
    });
  };
  AwaitCatalog(parts, options, known, [&parts, &request, options, response, first, done] {
    const auto page = std::make_shared<QuorumPage>(PlanQuorumPage(parts, request, *first));
    ReadPartitions<DescribeQuorumTraits>(parts, page->request, options, response,
                                         [page, response, done] {
                                           FinishQuorumPage(*page, response);
                                           done(grpc::Status::OK);
                                         });
  });
}

}  // namespace quorum::transport
