// EntryCountdown ends a batched call when the last of its entries has been answered.
//
//   const auto countdown = std::make_shared<EntryCountdown>([answer] { answer->Finish(...); });
//   for (...) { countdown->Add(); ...; }   // Each entry must call End once.
//   countdown->End();                      // All entries have been added.
//
// Thread: any.

#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <utility>

namespace quorum {

class EntryCountdown {
 public:
  explicit EntryCountdown(std::function<void()> done) : done_(std::move(done)) {}

  void Add() { open_.fetch_add(1); }
  void End() {
    if (open_.fetch_sub(1) == 1) done_();
  }

 private:
  const std::function<void()> done_;
  // One more than there are entries, so that the call cannot end before all entries are added.
  std::atomic<size_t> open_{1};
};

}  // namespace quorum
