#include "client/cpp/lead/member_basics.h"

#include <sys/random.h>
#include <unistd.h>

#include <array>
#include <cstring>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/text/shown.h"

namespace quorum::client {
namespace {

void* RunFunctionThread(void* body) {
  const std::unique_ptr<std::function<void()>> owned(static_cast<std::function<void()>*>(body));
  (*owned)();
  return nullptr;
}

}  // namespace

uint64_t RandomInstance() {
  uint64_t instance = 0;
  while (instance == 0) CHECK_EQ(getentropy(&instance, sizeof(instance)), 0);
  return instance;
}

std::string MadeMemberId(uint64_t instance) {
  std::array<char, 200> host = {};
  if (gethostname(host.data(), host.size() - 1) != 0) host = {};
  return absl::StrCat(host.data(), "-", absl::Hex(instance >> 32, absl::kZeroPad8));
}

std::optional<Error> CheckNamesAreUtf8(std::initializer_list<std::string> names) {
  for (const std::string& name : names) {
    if (text::IsUtf8(name)) continue;
    return NotSentError(google::rpc::INVALID_ARGUMENT,
                        absl::StrCat("\"", text::Shown(name), "\" is not UTF-8"));
  }
  return std::nullopt;
}

std::optional<Error> StartPartitionThread(const PartitionName& partition,
                                          std::function<void()> body, pthread_t* thread) {
  auto* const passed = new std::function<void()>(std::move(body));
  const int error = pthread_create(thread, nullptr, &RunFunctionThread, passed);
  if (error == 0) return std::nullopt;
  delete passed;
  return ClientError(
      google::rpc::RESOURCE_EXHAUSTED,
      absl::StrCat("cannot start a thread for ", partition.ToString(), ": ", std::strerror(error),
                   "; each owned partition needs one, so raise the limit of tasks "
                   "(ulimit -u, TasksMax or pids.max), or run more members"));
}

}  // namespace quorum::client
