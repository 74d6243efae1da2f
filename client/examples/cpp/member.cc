// A member of a group that counts in each partition that it owns. Any input starts the counting,
// and the end of the input makes it leave.
//
//   member 127.0.0.1:7101,127.0.0.1:7102 orders pod-a

#include <poll.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <optional>
#include <string>
#include <variant>

#include "client/bootstrap.h"
#include "client/lead.h"
#include "client/quorum_client.h"

namespace {

using quorum::client::Committed;
using quorum::client::Error;
using quorum::client::Member;
using quorum::client::Shard;
using quorum::client::TableRow;
using std::to_string;

// One call for the whole line, because each shard has a thread of its own.
void Print(const std::string& line) {
  std::fputs((line + "\n").c_str(), stdout);
  std::fflush(stdout);
}

void Count(Shard& shard, const std::atomic<bool>& counting) {
  const std::string token = to_string(shard.grant().token.value());
  const std::string name = to_string(shard.grant().partition.index) + " " + token;
  const TableRow* row = shard.Find("n");
  int64_t n = row == nullptr ? 0 : std::atoll(row->value.c_str());
  Print("own " + name + " " + to_string(shard.table().rows.size()) + " " + to_string(n));
  while (!shard.AwaitEnd(std::chrono::milliseconds(counting ? 50 : 500))) {
    if (!counting) continue;
    if (!std::holds_alternative<Committed>(shard.Put("n", to_string(++n) + " " + token))) break;
  }
  shard.AwaitEnd();
  Print("end " + name);
}

// Any input turns the counting on, and its end makes the member leave.
void ObeyInput(Member& member, std::atomic<bool>* counting) {
  while (!member.AwaitEnd(std::chrono::seconds(0))) {
    pollfd input = {STDIN_FILENO, POLLIN, 0};
    if (poll(&input, 1, /*timeout=*/100) <= 0) continue;
    std::array<char, 64> bytes = {};
    if (read(STDIN_FILENO, bytes.data(), bytes.size()) <= 0) return member.Leave();
    *counting = true;
  }
}

}  // namespace

int main(int argc, char** argv) {
  const auto bootstrap = quorum::client::ParseBootstrap(argc == 4 ? argv[1] : "");
  if (!bootstrap.ok()) {
    std::fputs("usage: member HOST:PORT,... TOPIC MEMBER\n", stderr);
    return 2;
  }
  quorum::client::ClientOptions options;
  options.bootstrap = *bootstrap;
  const quorum::client::QuorumClient client(options);

  quorum::client::LeadOptions lead;
  lead.member = argv[3];
  lead.address = "at-" + lead.member;
  std::atomic<bool> counting{false};
  Member member(client, argv[2], lead, [&counting](Shard& shard) { Count(shard, counting); });
  ObeyInput(member, &counting);
  const std::optional<Error> error = member.Wait();
  if (!error.has_value()) {
    Print("exit ok");
  } else if (error->reason == quorum::v1::ERROR_REASON_MEMBER_REPLACED) {
    Print("exit replaced");
  } else {
    Print("exit error " + error->ToString());
  }
  return 0;
}
