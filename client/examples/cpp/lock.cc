// Takes the lock `deploy`, and writes the key `release` under it.
//
//   lock 127.0.0.1:7101,127.0.0.1:7102 live

#include <iostream>

#include "client/bootstrap.h"
#include "client/kv.h"
#include "client/quorum_client.h"

using quorum::client::KeyLock;
using quorum::client::KeyTxn;
using quorum::client::KV;

int main(int argc, char** argv) {
  const auto bootstrap = quorum::client::ParseBootstrap(argc == 3 ? argv[1] : "");
  if (!bootstrap.ok()) {
    std::cerr << "usage: lock HOST:PORT,... TOPIC\n";
    return 2;
  }
  quorum::client::ClientOptions options;
  options.bootstrap = *bootstrap;
  const quorum::client::QuorumClient client(options);
  const KV kv(client, argv[2]);

  bool written = false;
  const auto error = kv.Lock("deploy", {}, [&](const KeyLock& lock) {
    KeyTxn txn;
    txn.puts.push_back({"release", "v2"});
    written = lock.Txn(txn).ok();
  });
  if (error.has_value()) std::cerr << error->ToString() << "\n";
  std::cout << (written ? "released v2\n" : "the release is not confirmed\n");
  return written && !error.has_value() ? 0 : 1;
}
