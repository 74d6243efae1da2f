// Gives web/color a default, and then prints the keys below web/ after each change.
//
//   keys 127.0.0.1:7101,127.0.0.1:7102 cfg

#include <iostream>
#include <utility>

#include "client/bootstrap.h"
#include "client/kv.h"
#include "client/quorum_client.h"

using quorum::client::IfAbsent;
using quorum::client::KeyWatch;
using quorum::client::KV;

int main(int argc, char** argv) {
  const auto bootstrap = quorum::client::ParseBootstrap(argc == 3 ? argv[1] : "");
  if (!bootstrap.ok()) {
    std::cerr << "usage: keys HOST:PORT,... TOPIC\n";
    return 2;
  }
  quorum::client::ClientOptions options;
  options.bootstrap = *bootstrap;
  const quorum::client::QuorumClient client(options);

  const KV kv(client, argv[2]);
  const auto stored = kv.Put("web/color", "blue", {IfAbsent()});
  if (!stored.ok() && !IsConflict(stored.error())) {
    std::cerr << stored.error().ToString() << "\n";
    return 1;
  }
  KeyWatch watch = kv.Watch("web/");
  while (watch.Next()) {
    const char* separator = "";
    for (const auto& [key, entry] : watch.rows()) {
      std::cout << std::exchange(separator, " ") << key << "=" << entry.value;
    }
    std::cout << std::endl;
  }
  std::cerr << watch.error()->ToString() << "\n";
  return 1;
}
