// Each kind of line has one Fields function, which lists its fields for the writer and for the
// reader. So the two cannot disagree.

#include "base/recovery/recovery_files.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "base/digest.h"
#include "base/generation.h"

namespace quorum {
namespace {

using absl::string_view;
using Condition = InspectedReplica::Condition;
using Halves = std::pair<string_view, string_view>;

constexpr char kInspectionHead[] = "inspection version=1";
constexpr char kPlanHead[] = "plan version=1";
// In the order of the enumeration.
constexpr string_view kConditions[] = {"sound", "incomplete", "damaged", "superseded", "deleted"};

Halves Split(string_view text, char at) { return absl::StrSplit(text, absl::MaxSplits(at, 1)); }

std::string Show(int64_t number) { return absl::StrCat(number); }
std::string Show(uint32_t number) { return absl::StrCat(number); }
std::string Show(Epoch epoch) { return Show(epoch.value()); }
std::string Show(Offset offset) { return Show(offset.value()); }
std::string Show(const DirectoryId& directory) { return directory.ToString(); }
std::string Show(Condition condition) {
  return std::string(kConditions[static_cast<size_t>(condition)]);
}
std::string Show(const std::string& text) {
  return absl::StrReplaceAll(absl::CEscape(text), {{" ", "\\040"}});
}
std::string Show(const ReplicaKey& key) {
  return absl::StrCat(key.id.value(), "/", Show(key.directory));
}
std::string Show(PartitionId id) { return absl::StrCat(id.topic.value(), ":", id.index); }
std::string Show(const std::pair<Epoch, Offset>& point) {
  return absl::StrCat(Show(point.first), ":", Show(point.second));
}
std::string Show(const OffsetAndEpoch& point) { return Show(std::pair(point.epoch, point.offset)); }
std::string Show(const Survivor& survivor) {
  return absl::StrCat(Show(survivor.key), "@", Show(survivor.end), "@",
                      survivor.superseded ? "superseded" : "follows");
}
template <typename T>
std::string Show(const std::optional<T>& value) {
  return value.has_value() ? Show(*value) : "";
}
template <typename T>
std::string Show(const std::vector<T>& list) {
  std::string text;
  for (const T& item : list) absl::StrAppend(&text, text.empty() ? "" : ",", Show(item));
  return text;
}

bool Read(string_view text, int64_t* number) { return absl::SimpleAtoi(text, number); }
bool Read(string_view text, uint32_t* number) { return absl::SimpleAtoi(text, number); }
bool Read(string_view text, std::string* result) { return absl::CUnescape(text, result); }

bool Read(string_view text, Epoch* epoch) {
  int64_t number = 0;
  if (!Read(text, &number)) return false;
  *epoch = Epoch(number);
  return number >= 0 && *epoch < kEpochLimit;
}

// A promised end may have the limit itself.
bool Read(string_view text, Offset* offset) {
  int64_t number = 0;
  if (!Read(text, &number)) return false;
  *offset = Offset(number);
  return number >= 0 && *offset <= kOffsetLimit;
}

bool Read(string_view text, DirectoryId* directory) {
  *directory = DirectoryId::Parse(std::string(text)).value_or(DirectoryId());
  return !directory->IsZero();
}

bool Read(string_view text, Condition* condition) {
  const auto found = std::find(std::begin(kConditions), std::end(kConditions), text);
  if (found == std::end(kConditions)) return false;
  *condition = static_cast<Condition>(found - std::begin(kConditions));
  return true;
}

bool Read(string_view text, ReplicaKey* key) {
  const auto [node, directory] = Split(text, '/');
  int32_t id = 0;
  if (!absl::SimpleAtoi(node, &id)) return false;
  key->id = NodeId(id);
  return id >= 1 && Read(directory, &key->directory);
}

bool Read(string_view text, PartitionId* partition) {
  const auto [topic, index] = Split(text, ':');
  uint64_t id = 0;
  if (!absl::SimpleAtoi(topic, &id)) return false;
  partition->topic = TopicId(id);
  return id >= 1 && Read(index, &partition->index);
}

bool Read(string_view text, std::pair<Epoch, Offset>* point) {
  const auto [epoch, offset] = Split(text, ':');
  return Read(epoch, &point->first) && Read(offset, &point->second);
}

bool Read(string_view text, OffsetAndEpoch* point) {
  const auto [epoch, offset] = Split(text, ':');
  return Read(epoch, &point->epoch) && Read(offset, &point->offset);
}

bool Read(string_view text, Survivor* survivor) {
  const auto [key, rest] = Split(text, '@');
  const auto [end, fate] = Split(rest, '@');
  survivor->superseded = fate == "superseded";
  return Read(key, &survivor->key) && Read(end, &survivor->end) &&
         (survivor->superseded || fate == "follows");
}

template <typename T>
bool Read(string_view text, std::optional<T>* value) {
  return text.empty() || Read(text, &value->emplace());
}

template <typename T>
bool Read(string_view text, std::vector<T>* list) {
  for (const string_view item : absl::StrSplit(text, ',', absl::SkipEmpty())) {
    if (!Read(item, &list->emplace_back())) return false;
  }
  return true;
}

// `field` takes the name of a field and its value.
template <typename Field>
void Fields(Inspection& inspection, Field field) {
  field("cluster_id", inspection.cluster_id);
  field("key", inspection.key);
  field("format_level", inspection.format_level);
}

template <typename Field>
void Fields(InspectedReplica& replica, Field field) {
  field("partition", replica.partition);
  field("condition", replica.condition);
  // Only for people: the reader drops it.
  int64_t generation = GenerationOf(replica.epoch);
  field("generation", generation);
  field("epoch", replica.epoch);
  field("end", replica.end);
  field("committed", replica.committed);
  field("image_end", replica.image_end);
  field("promised_end", replica.promised_end);
  field("later_epochs", replica.later_epochs);
  field("newest_time_ms", replica.newest_time_ms);
  field("leader", replica.leader);
  field("voters", replica.voters);
}

template <typename Field>
void Fields(RecoveryPlan& plan, Field field) {
  field("cluster_id", plan.cluster_id);
  field("survivors", plan.survivors);
  field("lost", plan.lost);
  field("hopeless", plan.hopeless);
}

template <typename Field>
void Fields(PlannedRecovery& planned, Field field) {
  field("partition", planned.partition);
  field("epoch", planned.epoch);
  field("base", planned.base);
  field("end", planned.end);
  field("committed", planned.committed);
  field("newest_time_ms", planned.newest_time_ms);
  field("old_voters", planned.old_voters);
  field("others", planned.others);
}

template <typename T>
void AddLine(string_view head, T value, std::string* text) {
  absl::StrAppend(text, head);
  Fields(value, [text](string_view name, const auto& field) {
    absl::StrAppend(text, " ", name, "=", Show(field));
  });
  absl::StrAppend(text, "\n");
}

template <typename T>
bool ReadLine(string_view head, string_view line, T* value) {
  bool sound = absl::ConsumePrefix(&line, head);
  Fields(*value, [&](string_view name, auto& field) {
    sound = sound && absl::ConsumePrefix(&line, absl::StrCat(" ", name, "="));
    const string_view word = line.substr(0, line.find(' '));
    line.remove_prefix(word.size());
    sound = sound && Read(word, &field);
  });
  return sound && line.empty();
}

std::string DigestLine(string_view body) {
  return absl::StrCat("sha256=", DigestOf(body).ToHex(), "\n");
}

// A file is its head line, a line for each item, and the digest.
template <typename File, typename Item>
std::string Encode(string_view head, const File& file, string_view item_head,
                   const std::vector<Item>& items) {
  std::string text;
  AddLine(head, file, &text);
  for (const Item& item : items) AddLine(item_head, item, &text);
  return text + DigestLine(text);
}

template <typename File, typename Item>
absl::StatusOr<File> Decode(string_view text, string_view head, string_view item_head,
                            std::vector<Item> File::*items) {
  if (text.substr(0, head.size() + 1) != absl::StrCat(head, " ")) {
    return absl::InvalidArgumentError(absl::StrCat("it does not begin with \"", head, "\""));
  }
  const string_view body =
      text.substr(0, text.size() - std::min(text.size(), DigestLine("").size()));
  if (text.substr(body.size()) != DigestLine(body)) {
    return absl::InvalidArgumentError("its digest does not match, so it was cut short or changed");
  }
  File file;
  size_t number = 0;
  for (const string_view line : absl::StrSplit(body, '\n', absl::SkipEmpty())) {
    const bool sound = ++number == 1 ? ReadLine(head, line, &file)
                                     : ReadLine(item_head, line, &(file.*items).emplace_back());
    if (!sound) return absl::InvalidArgumentError(absl::StrCat("line ", number, " is malformed"));
  }
  const auto disordered = [](const Item& a, const Item& b) { return !(a.partition < b.partition); };
  if (std::adjacent_find((file.*items).begin(), (file.*items).end(), disordered) !=
      (file.*items).end()) {
    return absl::InvalidArgumentError("its partitions are repeated or out of order");
  }
  return file;
}

}  // namespace

std::string EncodeInspection(const Inspection& inspection) {
  return Encode(kInspectionHead, inspection, "replica", inspection.replicas);
}

std::string EncodeRecoveryPlan(const RecoveryPlan& plan) {
  return Encode(kPlanHead, plan, "recover", plan.partitions);
}

absl::StatusOr<Inspection> DecodeInspection(absl::string_view text) {
  // `quorumd recover inspect` also takes a directory that still waits for its node id.
  if (absl::StrContains(text.substr(0, text.find('\n')), " key=0/")) {
    return absl::InvalidArgumentError(
        "its directory has no node id yet, and so holds no replica; leave this file out");
  }
  return Decode(text, kInspectionHead, "replica", &Inspection::replicas);
}

absl::StatusOr<RecoveryPlan> DecodeRecoveryPlan(absl::string_view text) {
  return Decode(text, kPlanHead, "recover", &RecoveryPlan::partitions);
}

}  // namespace quorum
