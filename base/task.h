// Task is a coroutine with one result, for a flow that waits for one completion at a time:
//
//   Task<grpc::Status> CatchUp(ClientParts& parts, CallOptions options) {
//     const auto [status, offset] = co_await Completion<grpc::Status, Offset>(
//         [&](auto done) { AskLeaderWatermark(parts, options, "orders", partition, done); });
//     if (!status.ok()) co_return status;
//     co_return co_await Reach(parts, options, offset);  // Another Task.
//   }
//
//   CatchUp(parts, options).Start([call](const grpc::Status& status) { call.Finish(status); });
//
// A flow that waits for several events at once, such as a stream, stays a class with callbacks.
//
// Rules:
//   1. A task begins at Start or co_await. It continues inside each completion, on the thread that
//      calls that, and perhaps before the operation's own function has returned. So hold no lock
//      across a co_await.
//   2. The results of a Completion are references to the arguments of `done`. Copy those that you
//      need after the next co_await.
//   3. Take parameters by value, unless they outlive the task. They live as long as any copy of a
//      `done`, but local variables end at co_return. So lend an operation only parameters.
//   4. Call `done` at most once. If all its copies are dropped instead, the task is destroyed
//      without a result, and so is each task that awaits it. That frees what they hold.

#pragma once

#include <coroutine>
#include <cstdlib>
#include <functional>
#include <memory>
#include <optional>
#include <tuple>
#include <utility>

namespace quorum {

template <typename Begin, typename... Results>
class CompletionAwaiter {
 public:
  explicit CompletionAwaiter(Begin begin) : begin_(std::move(begin)) {}

  bool await_ready() const { return false; }

  // The task may have gone on when `begin` returns, so nothing here touches a member afterwards.
  template <typename Promise>
  void await_suspend(std::coroutine_handle<Promise> task) {
    const std::shared_ptr<void> frame = task.promise().frame.lock();
    Begin begin = std::move(begin_);
    begin([this, frame](const Results&... results) {
      // The task may destroy this callback.
      // NOLINTNEXTLINE(performance-unnecessary-copy-initialization)
      const std::shared_ptr<void> running = frame;
      results_.emplace(results...);
      std::coroutine_handle<>::from_address(running.get()).resume();
    });
  }

  decltype(auto) await_resume() const {
    if constexpr (sizeof...(Results) == 1) {
      return std::get<0>(*results_);
    } else {
      return std::tuple<const Results&...>(*results_);
    }
  }

 private:
  Begin begin_;
  std::optional<std::tuple<const Results&...>> results_;
};

// Awaits an operation with a callback. `begin` gets `done`, which takes the results.
template <typename... Results, typename Begin>
auto Completion(Begin begin) {
  return CompletionAwaiter<Begin, Results...>(std::move(begin));
}

template <typename Value>
class [[nodiscard]] Task {
 public:
  using Done = std::move_only_function<void(const Value&)>;

  struct promise_type {
    Task get_return_object() {
      std::shared_ptr<void> owner(
          std::coroutine_handle<promise_type>::from_promise(*this).address(),
          [](void* address) { std::coroutine_handle<>::from_address(address).destroy(); });
      frame = owner;
      return Task(std::move(owner));
    }
    std::suspend_always initial_suspend() const { return {}; }
    std::suspend_always final_suspend() const noexcept { return {}; }
    void return_value(const Value& value) { done(value); }
    void unhandled_exception() const { std::abort(); }

    std::weak_ptr<void> frame;
    Done done;
  };

  // `done` lives as long as the parameters, so it may own the object of a member function.
  void Start(Done done) && {
    const std::shared_ptr<void> running = std::move(frame_);
    const auto task = std::coroutine_handle<promise_type>::from_address(running.get());
    task.promise().done = std::move(done);
    task.resume();
  }

  auto operator co_await() && {
    return Completion<Value>(
        [task = std::move(*this)](auto done) mutable { std::move(task).Start(std::move(done)); });
  }

 private:
  explicit Task(std::shared_ptr<void> frame) : frame_(std::move(frame)) {}

  std::shared_ptr<void> frame_;
};

}  // namespace quorum
