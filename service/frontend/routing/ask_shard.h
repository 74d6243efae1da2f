// Lets a Task (base/task.h) await the answer of a shard.

#pragma once

#include <utility>

#include "base/task.h"
#include "service/shard/api/shard_api.h"

namespace quorum::frontend {

// Gives `call` its `done`, and posts it with `post`. Yields a pointer to the shard's answer, which
// is null if `post` has returned false.
template <typename Answer, typename Call, typename Post>
auto AskShard(Call call, Post post) {
  return Completion<const Answer*>([call = std::move(call), post](const auto& done) mutable {
    call.done = [done](const Answer& answer) { done(&answer); };
    if (!post(std::move(call))) done(nullptr);
  });
}

}  // namespace quorum::frontend
