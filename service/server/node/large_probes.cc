#include "service/server/node/large_probes.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <utility>

#include "quorum/v1/node.pb.h"
#include "service/transport/runtime/peer_channels.h"
#include "service/transport/runtime/unary_client.h"

namespace quorum::server {
namespace {

// More than a jumbo frame, and less than TCP's initial window.
constexpr size_t kProbePaddingBytes = 10'000;
constexpr Duration kSmallProbeTime = std::chrono::seconds(2);
constexpr Duration kBothProbesTime = std::chrono::seconds(3);
constexpr int kOpenProbesMax = 32;

}  // namespace

void LargeProbes::Run(v1::DescribeNodeResponse* report, std::function<void()> done) {
  const int size = report->peers_size();
  const int count = std::clamp(kOpenProbesMax - open_.load(), 0, size);
  open_ += count;
  const std::shared_ptr<void> run(this, [count, done = std::move(done)](LargeProbes* self) {
    self->open_ -= count;
    done();
  });
  // Each node begins elsewhere, so that all nodes of a large cluster get probes.
  for (int i = 0; i < count; ++i)
    Probe(report->mutable_peers((report->node_id() % size + i) % size), run);
}

void LargeProbes::Probe(v1::DescribeNodeResponse::Peer* peer, const std::shared_ptr<void>& run) {
  using Report = v1::DescribeNodeResponse;
  using Margin = v1::DescribeVoterMarginResponse;
  if (!peer->reached()) return;
  const NodeId node(peer->node_id());
  const std::optional<std::string> address = addresses_.Find(node);
  if (!address.has_value()) return;
  const auto on_large = [peer, run](const grpc::Status& status, const Margin&) {
    if (status.ok()) peer->set_large_probe(Report::LARGE_PROBE_ANSWERED);
    if (status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED) {
      peer->set_large_probe(Report::LARGE_PROBE_LOST);
    }
  };
  const std::shared_ptr<grpc::Channel> channel = transport::ConnectPatiently(*address, node);
  const MonoTime end = clock_.Now() + kBothProbesTime;
  const auto on_small = [this, peer, channel, end, on_large](const grpc::Status& status,
                                                             const Margin&) {
    if (status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED) {
      peer->set_large_probe(Report::LARGE_PROBE_NOT_CONNECTED);
    }
    if (!status.ok()) return;
    v1::DescribeVoterMarginRequest large;
    large.set_padding(std::string(kProbePaddingBytes, ' '));
    transport::StartUnary<Margin>(calls_, channel, large, end - clock_.Now(), on_large);
  };
  transport::StartUnary<Margin>(calls_, channel, v1::DescribeVoterMarginRequest(), kSmallProbeTime,
                                on_small);
}

}  // namespace quorum::server
