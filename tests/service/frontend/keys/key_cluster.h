// KeyCluster: simulated nodes without random faults, and clients of their KeyService. Keys must
// contain a slash, as in the simulator's seeds.

#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/plant.h"
#include "quorum/v1/commit.pb.h"
#include "quorum/v1/key.pb.h"
#include "service/rpc/peer_calls.h"
#include "tests/sim/world/sim_cluster.h"

namespace quorum::sim {

// "OK", the reason of an error, or else its text.
std::string ReasonOf(const grpc::Status& status);

template <typename Response>
struct Answer {
  std::string reason() const { return status.has_value() ? ReasonOf(*status) : "pending"; }

  std::optional<grpc::Status> status;
  Response response;
};

// A client of Watch that keeps a map.
struct Mirror {
  void Resume();

  std::shared_ptr<PeerStream> stream;
  std::map<std::string, std::string> rows;
  std::vector<v1::KeyEntry> entries;
  std::string token;
  int resets = 0;
  bool synced = false;
  // A stalled client takes only the message that it has asked for already.
  bool stalled = false;
  bool reading = false;
  std::optional<grpc::Status> end;
};

// Three nodes with the product's times for leases.
SimOptions CalmKeyOptions();
v1::PutRequest PutOf(const std::string& topic, const std::string& key, const std::string& value,
                     int ttl_seconds = 0);
v1::GetKeyRequest GetOf(const std::string& topic, const std::string& key);
v1::ListRequest ListOf(const std::string& topic);
v1::WatchRequest WatchOf(const std::string& topic, const std::string& prefix = "");

// The scenario must hold, and must fail with the planted bug.
void ExpectOnlyPlantFails(Plant plant, bool (*holds)());

class KeyCluster {
 public:
  explicit KeyCluster(const SimOptions& options = CalmKeyOptions());
  ~KeyCluster();

  // Returns the first partition. Without a number of replicas, up to three nodes get one.
  PartitionId Create(const std::string& topic, bool leases = false, uint32_t replicas = 0,
                     const std::map<std::string, std::string>& settings = {},
                     uint32_t partitions = 1);
  int LeaderOf(PartitionId partition);
  // A node that does not lead the partition.
  int Beside(PartitionId partition, bool with_replica = true);

  template <typename Response, typename Request>
  std::shared_ptr<const Answer<Response>> Send(int node, const Request& request,
                                               Duration timeout = std::chrono::seconds(10)) {
    const auto answer = std::make_shared<Answer<Response>>();
    CallUnary<Response>(
        *world().calls.Dial(NodeId(node)), "", request, timeout,
        [answer](const grpc::Status& status, Response response) { *answer = {status, response}; });
    return answer;
  }
  template <typename Response>
  Answer<Response> Await(const std::shared_ptr<const Answer<Response>>& answer) {
    RunUntil([&] { return answer->status.has_value(); });
    return *answer;
  }
  Answer<v1::PutResponse> Call(int node, const v1::PutRequest& request);
  Answer<v1::GetKeyResponse> Call(int node, const v1::GetKeyRequest& request);
  Answer<v1::ListResponse> Call(int node, const v1::ListRequest& request);
  Answer<v1::CommitResponse> Call(int node, const v1::CommitRequest& request);

  // The Txn puts the keys k/NUMBER, or deletes them if there is no size.
  static v1::TxnRequest Batch(const std::string& topic, int first, int end,
                              std::optional<size_t> value_bytes, int ttl_seconds = 0);
  // Writes batches of ten keys at node 1. Returns the first error, or "OK".
  std::string Fill(const std::string& topic, int first, int end, std::optional<size_t> value_bytes,
                   int ttl_seconds = 0);
  Mirror& Watch(int node, const v1::WatchRequest& request);
  // How often the committed log has a record with this value.
  int CountStored(PartitionId partition, const std::string& value);

  void RunFor(Duration time) { cluster_.RunFor(time); }
  // Ends the program if that takes two simulated minutes.
  void RunUntil(const std::function<bool()>& holds);
  SimNode& node(int id) { return cluster_.node(id); }
  World& world() { return cluster_.world(); }
  KeyStats stats(int id) { return node(id).Frontend().key_stats(); }

 private:
  std::list<Mirror> mirrors_;
  Statistics statistics_;
  SimCluster cluster_;
  const int nodes_;
};

}  // namespace quorum::sim
