#include "client/cpp/keys/lock_place.h"

#include <algorithm>
#include <list>
#include <utility>

#include "client/cpp/calls/client_core.h"
#include "client/cpp/keys/key_calls.h"

namespace quorum::client {

LockPlace::LockPlace(const KV& kv, const KeyCalls& calls, const std::string& key,
                     const LockOptions& options)
    : kv_(kv),
      key_(key),
      options_(options),
      clock_(calls.core()->clock),
      lines_(calls.core()->lock_lines),
      name_(calls.topic(), calls.partition(), key),
      line_(lines_.Enter(name_)) {}

LockPlace::~LockPlace() {
  {
    MutexLock lock(&line_.mutex);
    if (is_front_) line_.holder.clear();
    line_.queue.remove(this);
    line_.moved.NotifyAll();
  }
  lines_.Leave(name_);
}

bool LockPlace::HasLine() const {
  MutexLock lock(&line_.mutex);
  return !line_.queue.empty();
}

void LockPlace::ReachFront(MonoTime until) {
  while (!is_front_ && clock_.Now() < until && !IsCancelled()) {
    std::string holder;
    {
      MutexLock lock(&line_.mutex);
      std::list<const LockPlace*>& queue = line_.queue;
      if (std::find(queue.begin(), queue.end(), this) == queue.end()) queue.push_back(this);
      if (queue.front() != this) line_.moved.WaitFor(&line_.mutex, kCancelLook);
      is_front_ = queue.front() == this;
      holder = line_.holder;
    }
    if (!holder.empty()) TellHolder(holder);
  }
}

// A value is told one look later, because the watch may show this call's own before its answer.
void LockPlace::LookAtHolder() {
  if (!seen_holder_.empty()) {
    TellHolder(seen_holder_);
    MutexLock lock(&line_.mutex);
    if (is_front_) line_.holder = seen_holder_;
  }
  if (!watch_.has_value() && HasListener()) watch_ = kv_.Watch(key_, {/*one_key=*/true});
  if (!watch_.has_value()) return;
  const Result<bool> changed = watch_->Poll(Duration(0));
  if (!changed.ok() || !changed.value()) return;
  seen_holder_ = watch_->rows().empty() ? "" : watch_->rows().begin()->second.value;
}

bool LockPlace::HasListener() const {
  MutexLock lock(&line_.mutex);
  const auto listens = [](const LockPlace* waiter) { return waiter->options_.on_wait != nullptr; };
  return listens(this) || std::any_of(line_.queue.begin(), line_.queue.end(), listens);
}

void LockPlace::TellHolder(const std::string& value) {
  if (options_.on_wait && std::exchange(told_holder_, value) != value) {
    options_.on_wait(HolderOf(value));
  }
}

}  // namespace quorum::client
