#include "service/frontend/write/append_place.h"

#include <expected>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/key_hash.h"
#include "base/log/record_codec.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/frontend/routing/routed_call.h"
#include "service/frontend/routing/topic_ids.h"

namespace quorum::frontend {
namespace {

std::expected<uint32_t, CallError> PartitionOfKeys(const WireRecords& records,
                                                   const FoundPartition& topic,
                                                   const ClientLimits& limits) {
  std::optional<uint32_t> chosen;
  const auto hash = [&](const RecordFields& record) -> std::optional<CallError> {
    if (!record.key.has_value()) {
      return InvalidField("records.key",
                          "is required with partition_count: add a key, or name the partition");
    }
    const uint32_t index = PartitionOfKey(topic.partitioner, *record.key, topic.partition_count);
    if (chosen.value_or(index) != index) {
      return InvalidField("records.key",
                          absl::StrCat("the keys lead to the partitions ", *chosen, " and ", index,
                                       ", but a batch has only one: append each key by itself"));
    }
    chosen = index;
    return std::nullopt;
  };
  if (auto error = records.ForEach(limits, hash)) return std::unexpected(*std::move(error));
  return *chosen;
}

std::expected<uint32_t, CallError> ChoosePartition(const ClientParts& parts,
                                                   const CallOptions& options,
                                                   const AppendEntry& entry,
                                                   std::optional<uint32_t> count) {
  // Checked first, because `parts` may be destroyed soon after a call was cancelled.
  if (options.cancelled()) return std::unexpected(RoutedCall::Cancelled());
  const auto found = FindToAppend(parts, options, entry.topic, 0, entry.topic_id);
  if (!found) return std::unexpected(found.error());
  if (!count.has_value() && found->partition_count > 1) {
    return std::unexpected(InvalidField(
        "partition", absl::StrCat("is required, because the topic has several: name one, or set "
                                  "partition_count to ",
                                  found->partition_count, " to let the keys choose")));
  }
  if (auto error = CheckPartitionCount(options, entry.topic, *found, count.value_or(1))) {
    return std::unexpected(*std::move(error));
  }
  if (found->partition_count == 1) return 0;
  return PartitionOfKeys(entry.records, *found, parts.limits);
}

}  // namespace

void PlaceAppend(ClientParts& parts, const CallOptions& options, AppendEntry entry,
                 std::optional<uint32_t> count,
                 std::function<void(const AppendEntry&, const CallOptions&)> placed,
                 std::function<void(CallError)> failed) {
  if (entry.partition.has_value()) {
    return failed(InvalidField("partition_count", "excludes partition: choose one of the two"));
  }
  if (count == 0u) return failed(InvalidField("partition_count", "must be at least 1"));
  // A count above the known one may mean that this node's metadata lag behind the topic's growth.
  entry.partition = count.value_or(1) - 1;
  if (auto error = CheckEntry(entry)) return failed(*std::move(error));
  ResolveTopic(parts, options, entry.topic, *entry.partition, entry.topic_id,
               [&parts, entry, count, placed = std::move(placed),
                failed = std::move(failed)](const CallOptions& resolved) mutable {
                 const auto partition = ChoosePartition(parts, resolved, entry, count);
                 if (!partition) return failed(partition.error());
                 entry.partition = *partition;
                 placed(entry, resolved);
               });
}

}  // namespace quorum::frontend
