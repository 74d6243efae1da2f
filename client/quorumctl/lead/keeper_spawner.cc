// A request is a SpawnHeader with the descriptors of the plan, and then the words and variables,
// each with a NUL. The response is a pid_t.

#include "client/quorumctl/lead/keeper_spawner.h"

#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstddef>
#include <cstring>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"

namespace quorum::client::quorumctl {
namespace {

Mutex spawner_mutex;
// This process's end; -1 if there is no spawner.
int spawner_socket ABSL_GUARDED_BY(spawner_mutex) = -1;

struct SpawnHeader {
  MonoTime kill_at;
  Duration linger = Duration(0);
  size_t word_count = 0;
  size_t text_bytes = 0;
  bool has_input = false;
  bool has_output = false;
};

// The socket, the input and the output. An absent one is sent as the socket again.
using SpawnFiles = std::array<int, 3>;

// The arguments of sendmsg or recvmsg for a header and its descriptors.
class SpawnMessage {
 public:
  explicit SpawnMessage(SpawnHeader* header) : bytes_{header, sizeof(*header)} {
    message_.msg_iov = &bytes_;
    message_.msg_iovlen = 1;
    message_.msg_control = control_.data();
    message_.msg_controllen = control_.size();
  }
  SpawnMessage(const SpawnMessage&) = delete;
  SpawnMessage& operator=(const SpawnMessage&) = delete;

  bool Send(int socket, const SpawnFiles& files) {
    cmsghdr* const rights = CMSG_FIRSTHDR(&message_);
    rights->cmsg_level = SOL_SOCKET;
    rights->cmsg_type = SCM_RIGHTS;
    rights->cmsg_len = CMSG_LEN(sizeof(SpawnFiles));
    std::memcpy(CMSG_DATA(rights), files.data(), sizeof(SpawnFiles));
    // The socket is empty, so the call neither waits nor sends only a part.
    return sendmsg(socket, &message_, MSG_NOSIGNAL) > 0;
  }

  bool Receive(int socket, SpawnFiles* files) {
    if (recvmsg(socket, &message_, 0) != static_cast<ssize_t>(sizeof(SpawnHeader))) return false;
    cmsghdr* const rights = CMSG_FIRSTHDR(&message_);
    if (rights == nullptr || rights->cmsg_len != CMSG_LEN(sizeof(SpawnFiles))) return false;
    std::memcpy(files->data(), CMSG_DATA(rights), sizeof(SpawnFiles));
    return true;
  }

 private:
  iovec bytes_;
  alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof(SpawnFiles))> control_ = {};
  msghdr message_ = {};
};

bool SendWhole(int socket, const void* bytes, size_t size) {
  for (size_t done = 0; done < size;) {
    const ssize_t sent =
        send(socket, static_cast<const char*>(bytes) + done, size - done, MSG_NOSIGNAL);
    if (sent < 0 && errno != EINTR) return false;
    if (sent > 0) done += static_cast<size_t>(sent);
  }
  return true;
}

bool ReceiveWhole(int socket, void* bytes, size_t size) {
  for (size_t done = 0; done < size;) {
    const ssize_t got = recv(socket, static_cast<char*>(bytes) + done, size - done, 0);
    if (got == 0 || (got < 0 && errno != EINTR)) return false;
    if (got > 0) done += static_cast<size_t>(got);
  }
  return true;
}

// Returns false when quorumctl has ended.
bool ServeSpawn(int socket) {
  SpawnHeader header;
  SpawnFiles files = {};
  if (!SpawnMessage(&header).Receive(socket, &files)) return false;
  std::string texts(header.text_bytes, '\0');
  if (!ReceiveWhole(socket, texts.data(), texts.size())) return false;
  KeeperPlan plan{{}, {}, header.kill_at, header.linger};
  plan.socket = files[0];
  plan.input = header.has_input ? files[1] : -1;
  plan.output = header.has_output ? files[2] : -1;
  for (size_t at = 0; at < texts.size();) {
    auto& list = plan.words.size() < header.word_count ? plan.words : plan.variables;
    at += list.emplace_back(texts.c_str() + at).size() + 1;
  }
  const pid_t keeper = ForkKeeper(std::move(plan), /*as_sibling=*/true);
  for (const int file : files) close(file);
  return SendWhole(socket, &keeper, sizeof(keeper));
}

}  // namespace

KeeperSpawner::KeeperSpawner() {
  std::array<int, 2> ends = {};
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0) return;
  // The spawner must outlive a stop signal. It blocks signals, because the commands would inherit
  // ignored ones.
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  sigprocmask(SIG_SETMASK, &all, &before);
  process_ = fork();
  if (process_ == 0) {
    close(ends[0]);
    prctl(PR_SET_NAME, "keeper-spawner");
    while (ServeSpawn(ends[1])) {
    }
    _exit(0);
  }
  sigprocmask(SIG_SETMASK, &before, nullptr);
  // Without a process at the other end, each request fails at once.
  close(ends[1]);
  MutexLock lock(&spawner_mutex);
  spawner_socket = ends[0];
}

KeeperSpawner::~KeeperSpawner() {
  MutexLock lock(&spawner_mutex);
  if (spawner_socket >= 0) close(std::exchange(spawner_socket, -1));
  while (process_ > 0 && waitpid(process_, nullptr, 0) < 0 && errno == EINTR) {
  }
}

std::optional<pid_t> KeeperSpawner::Spawn(const KeeperPlan& plan) {
  std::string texts;
  for (const std::string& word : plan.words) texts.append(word).push_back('\0');
  for (const std::string& variable : plan.variables) texts.append(variable).push_back('\0');
  SpawnHeader header{plan.kill_at, plan.linger, plan.words.size(), texts.size()};
  header.has_input = plan.input >= 0;
  header.has_output = plan.output >= 0;
  const SpawnFiles files = {plan.socket, header.has_input ? plan.input : plan.socket,
                            header.has_output ? plan.output : plan.socket};
  MutexLock lock(&spawner_mutex);
  if (spawner_socket < 0 || !SpawnMessage(&header).Send(spawner_socket, files)) return std::nullopt;
  pid_t keeper = 0;
  if (SendWhole(spawner_socket, texts.data(), texts.size()) &&
      ReceiveWhole(spawner_socket, &keeper, sizeof(keeper))) {
    return keeper;
  }
  close(std::exchange(spawner_socket, -1));
  return 0;
}

}  // namespace quorum::client::quorumctl
