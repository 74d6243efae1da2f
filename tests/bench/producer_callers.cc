#include "tests/bench/producer_callers.h"

#include <utility>
#include <variant>

#include "client/append_outcome.h"
#include "client/append_spec.h"
#include "client/client_options.h"
#include "client/partition_name.h"
#include "client/producer.h"
#include "client/quorum_client.h"

namespace quorum::bench {
namespace {

struct SharedProducer {
  explicit SharedProducer(client::ClientOptions options)
      : connections(std::move(options)), producer(connections) {}

  client::QuorumClient connections;
  client::Producer producer;
};

grpc::Status StatusOfOutcome(const client::AppendOutcome& outcome) {
  if (const auto* refused = std::get_if<client::Refused>(&outcome)) {
    return {grpc::StatusCode::ABORTED, refused->error.message};
  }
  if (const auto* unknown = std::get_if<client::Unknown>(&outcome)) {
    return {grpc::StatusCode::UNKNOWN, unknown->error.message};
  }
  return grpc::Status::OK;
}

class ProducerCaller : public Caller {
 public:
  ProducerCaller(std::shared_ptr<SharedProducer> shared, client::PartitionName partition,
                 Shape shape)
      : shared_(std::move(shared)), partition_(std::move(partition)), shape_(shape) {}

  void Call(Done done) override {
    done_ = std::move(done);
    client::AppendSpec spec{partition_, {}};
    spec.records.reserve(shape_.records);
    for (size_t i = 0; i < shape_.records; ++i) {
      spec.records.push_back(client::RecordOf(KeyOf(number_++), RandomValue(shape_.value_bytes)));
    }
    shared_->producer.Append(std::move(spec), [this](const client::AppendOutcome& outcome) {
      // The next call replaces done_.
      std::exchange(done_, nullptr)(StatusOfOutcome(outcome));
    });
  }
  // A Producer cannot take an append back. The call ends at its deadline.
  void Cancel() override {}
  uint64_t records() const override { return shape_.records; }

 private:
  const std::shared_ptr<SharedProducer> shared_;
  const client::PartitionName partition_;
  const Shape shape_;
  uint64_t number_ = 0;
  Done done_;
};

}  // namespace

std::vector<std::unique_ptr<Caller>> MakeProducerCallers(const std::vector<std::string>& addresses,
                                                         const std::string& topic,
                                                         uint32_t partitions, Shape shape,
                                                         size_t count) {
  client::ClientOptions options;
  options.bootstrap = addresses;
  const auto shared = std::make_shared<SharedProducer>(std::move(options));
  std::vector<std::unique_ptr<Caller>> callers;
  for (uint32_t i = 0; i < count; ++i) {
    callers.push_back(std::make_unique<ProducerCaller>(
        shared, client::PartitionName{topic, i % partitions}, shape));
  }
  return callers;
}

}  // namespace quorum::bench
