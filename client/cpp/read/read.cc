#include "client/read.h"

#include <algorithm>
#include <utility>

#include "client/cpp/calls/calls.h"
#include "client/quorum_client.h"

namespace quorum::client {

namespace {

v1::ReadRequest RequestOf(const ReadSpec& spec) {
  v1::ReadRequest request;
  request.set_topic(spec.partition.topic);
  request.set_partition(spec.partition.index);
  if (!spec.resume_token.empty()) {
    request.set_resume_token(spec.resume_token);
  } else if (spec.start.has_value()) {
    request.set_offset(spec.start->value());
  } else {
    request.set_earliest(true);
  }
  if (spec.last_epoch.has_value() && !request.has_earliest()) {
    request.set_last_epoch(spec.last_epoch->value());
  }
  if (spec.end.has_value()) request.set_end_offset(spec.end->value());
  if (spec.max_records.has_value()) request.set_max_records(*spec.max_records);
  if (spec.min_offset.has_value()) request.set_min_offset(spec.min_offset->value());
  if (spec.topic_id.has_value()) request.set_topic_id(*spec.topic_id);
  if (spec.max_bytes.has_value()) request.set_max_bytes(static_cast<int64_t>(*spec.max_bytes));
  request.set_linearizable(spec.linearizable);
  request.set_stale_ok(spec.stale_ok);
  request.set_restored_offsets(spec.restored_offsets);
  return request;
}

}  // namespace

Result<v1::ReadResponse> ReadLog(const QuorumClient& client, const ReadSpec& spec,
                                 CallOptions options) {
  auto steps = StepsOf<v1::ReadRequest, v1::ReadResponse>();
  steps.set_timeout = &SetTimeout<v1::ReadRequest>;
  CallSettings settings{CallKind::kRead, spec.partition, std::move(options)};
  settings.transfers = true;
  auto result = Call<v1::ReadRequest, v1::ReadResponse>(client.core(), std::move(settings),
                                                        RequestOf(spec), std::move(steps));
  if (result.ok() && !result.value().has_next_offset() && result.value().resume_token().empty()) {
    return ClientError(google::rpc::INTERNAL, "malformed read response: no position");
  }
  return result;
}

bool ContinueAfter(const v1::ReadResponse& answer, ReadSpec* spec) {
  if (answer.has_topic_id()) spec->topic_id = answer.topic_id();
  // With `min_offset`, no later answer has a lower watermark, whichever node gives it.
  const Offset committed =
      std::max(Offset(answer.high_watermark()), spec->min_offset.value_or(Offset(0)));
  spec->end = std::min(spec->end.value_or(committed), committed);
  spec->min_offset = spec->end;
  spec->linearizable = false;
  spec->last_epoch.reset();
  if (answer.has_last_epoch()) spec->last_epoch = Epoch(answer.last_epoch());
  spec->resume_token = answer.resume_token();
  if (!spec->resume_token.empty()) {
    // The epoch belongs to the position of a restored record, and not to the token.
    if (answer.has_next_offset()) spec->last_epoch.reset();
    return true;
  }
  spec->start = Offset(answer.next_offset());
  return *spec->start < *spec->end;
}

}  // namespace quorum::client
