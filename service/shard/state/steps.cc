// These functions are not inline, because each move of an event takes seconds to compile.

#include "service/shard/state/steps.h"

#include <utility>

#include "base/check.h"

namespace quorum::shard {

void Steps::Add(StepWanted step) { AddItem(std::move(step)); }

void Steps::NoteRead(PartitionId partition, Offset from, absl::Status status) {
  AddItem(ReadEnded{partition, std::move(status), from});
}

void Steps::NoteDamage(PartitionId partition, const char* reason, absl::Status status) {
  AddItem(ReadEnded{partition, std::move(status), kOffsetLimit, reason});
}

Steps::Item Steps::Take() {
  Item item = std::move(items_.front());
  items_.pop_front();
  return item;
}

void Steps::AddItem(Item item) {
  CHECK(open_) << "a step was asked for while the effects of another one were carried out";
  items_.push_back(std::move(item));
}

}  // namespace quorum::shard
