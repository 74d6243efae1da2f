#include "tests/sim/clients/tailers.h"

#include <grpcpp/impl/codegen/proto_utils.h>

#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "service/rpc/messages.h"

namespace quorum::sim {

void Tailers::Start() {
  clients_[0].readers.resize(1);
  clients_[1].readers.resize(3);
  for (Client& client : clients_) Reconnect(client, ShortPause());
}

void Tailers::Stop() {
  stopped_ = true;
  for (Client& client : clients_) Reconnect(client, Duration::zero());
}

void Tailers::OnRecovered() {
  for (Client& client : clients_) {
    for (Reader& reader : client.readers) reader.oracle.reset();
    Reconnect(client, ShortPause());
  }
}

void Tailers::Later(Client& client, Duration pause, std::function<void()> step) {
  world_.queue.After(pause, [&client, life = client.life, step = std::move(step)] {
    if (client.life == life) step();
  });
}

void Tailers::Reconnect(Client& client, Duration pause) {
  ++client.life;
  if (client.stream != nullptr) std::exchange(client.stream, nullptr)->Cancel();
  for (Reader& reader : client.readers) reader.id = 0;
  if (!stopped_) Later(client, pause, [this, &client] { Connect(client); });
}

void Tailers::Connect(Client& client) {
  client.node = NodeId(static_cast<int32_t>(1 + prng_.Below(nodes_)));
  const std::string& path =
      client.readers.size() == 1 ? PathOf<v1::TailRequest>() : PathOf<v1::TailManyRequest>();
  client.stream = world_.calls.Dial(client.node)->NewStream(path, "");
  const uint64_t life = client.life;
  CHECK(client.stream->Start({[this, &client, life](grpc::ByteBuffer bytes) {
                                if (client.life == life) OnMessage(client, bytes);
                              },
                              [this, &client, life](const grpc::Status& /*status*/) {
                                if (client.life == life) Reconnect(client, ShortPause());
                              }}));
  for (Reader& reader : client.readers) {
    if (!Open(client, reader)) return Reconnect(client, 4 * election());
  }
  if (client.readers.size() == 1) client.stream->CloseWrites();
  client.stream->Read();
  Later(client, election() * prng_.Between(5, 60), [this, &client] {
    if (!healed_) Reconnect(client, election() * prng_.Between(0, 15));
  });
}

bool Tailers::Open(Client& client, Reader& reader) {
  const bool keeps = reader.oracle.has_value() &&
                     world_.catalog.partitions().count(reader.partition) > 0 &&
                     (healed_ || prng_.Chance(900'000));
  if (!keeps && !ChoosePartition(reader)) return false;
  reader.id = ++last_id_;
  v1::TailManyRequest change;
  change.add_add()->set_id(reader.id);
  v1::TailRequest& request = *change.mutable_add(0)->mutable_tail();
  request = reader.start;
  reader.oracle->Resume(&request);
  request.set_stale_ok(prng_.Chance(100'000));
  request.set_linearizable(prng_.Chance(100'000));
  world_.tracer.Note(client.node, absl::StrCat("tail ", reader.id, " opens ",
                                               ToText(reader.partition), " at ", request.offset()));
  client.stream->Write(client.readers.size() == 1 ? Serialized(request) : Serialized(change));
  return true;
}

bool Tailers::ChoosePartition(Reader& reader) {
  reader.oracle.reset();
  const auto& partitions = world_.catalog.partitions();
  const auto first = partitions.upper_bound(kMetadataPartition);
  if (first == partitions.end()) return false;
  reader.partition =
      std::next(first, prng_.Between(0, std::distance(first, partitions.end()) - 1))->first;
  reader.start.Clear();
  reader.start.set_topic(world_.catalog.topics().at(reader.partition.topic).name);
  reader.start.set_topic_id(reader.partition.topic.value());
  reader.start.set_partition(reader.partition.index);
  std::optional<Offset> next;
  if (prng_.Chance(500'000)) {
    next = Offset(0);
  } else if (prng_.Chance(600'000)) {
    reader.start.set_earliest(true);
  } else {
    reader.start.set_latest(true);
  }
  reader.oracle.emplace(&world_, reader.partition, next);
  return true;
}

void Tailers::OnMessage(Client& client, grpc::ByteBuffer bytes) {
  if (client.readers.size() == 1) {
    v1::TailResponse response;
    CHECK(grpc::SerializationTraits<v1::TailResponse>::Deserialize(&bytes, &response).ok());
    OnResponse(client, client.readers.front(), response);
  } else {
    v1::TailManyResponse response;
    CHECK(grpc::SerializationTraits<v1::TailManyResponse>::Deserialize(&bytes, &response).ok());
    for (const v1::TailManyResponse::Entry& entry : response.entries()) OnEntry(client, entry);
  }
  // A client that sleeps makes its relay leave the shared stream.
  const bool sleeps = !healed_ && prng_.Chance(30'000);
  const Duration pause = healed_  ? Duration::zero()
                         : sleeps ? 10 * ShortPause()
                                  : ShortPause() / 20;
  Later(client, pause, [&client] { client.stream->Read(); });
}

void Tailers::OnEntry(Client& client, const v1::TailManyResponse::Entry& entry) {
  for (Reader& reader : client.readers) {
    if (reader.id != entry.id()) continue;
    if (entry.has_response()) return OnResponse(client, reader, entry.response());
    world_.tracer.Note(client.node,
                       absl::StrCat("tail ", reader.id, " ends: ", entry.end().message()));
    reader.id = 0;
    // The node may be unable to serve the tail at all.
    return Later(client, ShortPause(), [this, &client, &reader] {
      if (prng_.Chance(200'000) || !Open(client, reader)) Reconnect(client, ShortPause());
    });
  }
  world_.failure.Report("I14", "the tail ", entry.id(), " gets an entry, and is not open");
}

void Tailers::OnResponse(const Client& client, Reader& reader, const v1::TailResponse& response) {
  world_.tracer.Note(client.node, absl::StrCat("tail ", reader.id, " gets a message of kind ",
                                               static_cast<int>(response.message_case())));
  if (response.has_records() && !world_.catalog.Fact(reader.partition).NamesNode(client.node)) {
    world_.statistics.Add(Counter::kRelayedMessages);
  }
  reader.oracle->OnMessage(response);
}

std::string Tailers::WhatIsMissing() const {
  const auto& partitions = world_.catalog.partitions();
  if (partitions.upper_bound(kMetadataPartition) == partitions.end()) return "";
  for (const Client& client : clients_) {
    for (const Reader& reader : client.readers) {
      if (!reader.oracle.has_value()) return "a reader has not begun";
      const bool exists = partitions.count(reader.partition) > 0;
      if (exists && reader.oracle->IsAtTheEnd()) continue;
      return absl::StrCat("the tail ", reader.id, " of ", ToText(reader.partition), " at node ",
                          client.node.value(), exists ? " is behind" : " outlives its topic");
    }
  }
  return "";
}

}  // namespace quorum::sim
