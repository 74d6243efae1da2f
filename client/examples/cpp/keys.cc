// Gives web/color a default, and then prints the keys below web/ after each change.
//
//   keys 127.0.0.1:7101,127.0.0.1:7102 cfg

#include <grpcpp/grpcpp.h>

#include <chrono>
#include <iostream>
#include <map>
#include <string>
#include <thread>

#include "absl/strings/str_join.h"
#include "client/bootstrap.h"
#include "client/key_stub.h"
#include "client/quorum_client.h"

namespace {

namespace v1 = quorum::v1;
using quorum::client::ClientOptions;
using quorum::client::Error;
using quorum::client::ErrorFromStatus;
using quorum::client::NewKeyStub;
using quorum::client::ParseBootstrap;
using quorum::client::QuorumClient;
using Rows = std::map<std::string, std::string>;

Error ErrorOf(const grpc::Status& status) {
  return ErrorFromStatus(status.error_code(), status.error_message(), status.error_details());
}

int Fail(const Error& error) {
  std::cerr << error.ToString() << "\n";
  return 1;
}

grpc::Status PutDefault(v1::KeyService::Stub& keys, const std::string& topic) {
  v1::PutRequest request;
  request.set_topic(topic);
  request.set_key("web/color");
  request.set_value("blue");
  request.set_if_absent(true);
  grpc::ClientContext context;
  context.set_deadline(std::chrono::system_clock::now() + std::chrono::seconds(30));
  v1::PutResponse response;
  return keys.Put(&context, request, &response);
}

// Follows one stream. It leaves the token for the next one in the request.
grpc::Status Watch(v1::KeyService::Stub& keys, v1::WatchRequest* request, Rows* rows) {
  grpc::ClientContext context;
  const auto stream = keys.Watch(&context, *request);
  bool synced = false;
  for (v1::WatchResponse message; stream->Read(&message);) {
    if (message.reset()) {
      rows->clear();
      synced = false;
    }
    for (const v1::KeyEntry& entry : message.entries()) {
      if (entry.deleted()) {
        rows->erase(entry.key());
      } else {
        (*rows)[entry.key()] = entry.value();
      }
    }
    request->set_resume_token(message.resume_token());
    synced = synced || message.synced();
    if (message.synced() || (synced && !message.entries().empty())) {
      std::cout << absl::StrJoin(*rows, " ", absl::PairFormatter("=")) << "\n" << std::flush;
    }
  }
  return stream->Finish();
}

}  // namespace

int main(int argc, char** argv) {
  const auto bootstrap = ParseBootstrap(argc == 3 ? argv[1] : "");
  if (!bootstrap.ok()) {
    std::cerr << "usage: keys HOST:PORT,... TOPIC\n";
    return 2;
  }
  ClientOptions options;
  options.bootstrap = *bootstrap;
  const QuorumClient client(options);

  const auto first = NewKeyStub(client);
  if (!first.ok()) return Fail(first.error());
  const grpc::Status put = PutDefault(*first.value(), argv[2]);
  if (!put.ok() && ErrorOf(put).reason != v1::ERROR_REASON_CONDITION_FAILED) {
    return Fail(ErrorOf(put));
  }

  v1::WatchRequest request;
  request.set_topic(argv[2]);
  request.set_prefix("web/");
  Rows rows;
  while (true) {
    // A stub calls one node, so each stream gets a new one.
    const auto keys = NewKeyStub(client);
    if (!keys.ok()) return Fail(keys.error());
    const grpc::Status end = Watch(*keys.value(), &request, &rows);
    if (end.error_code() != grpc::StatusCode::UNAVAILABLE &&
        end.error_code() != grpc::StatusCode::CANCELLED) {
      return Fail(ErrorOf(end));
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
}
