// Each piece travels in a call of its own. On the wire, a stream of one message is a unary call, so
// the upload gets the retries and the leader hints of all other calls. One long stream would be no
// faster, because the leader stores one piece at a time.

#include "client/upload.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "client/cpp/admin/piece_size.h"
#include "client/cpp/calls/calls.h"
#include "client/cpp/calls/deadline.h"
#include "client/quorum_client.h"
#include "grpcpp/generic/generic_stub.h"

namespace quorum::client {

namespace {

using UploadRequest = v1::UploadSnapshotRequest;
using UploadResponse = v1::UploadSnapshotResponse;

constexpr uint64_t kPieceBytes = PieceSize::kBytesMax;
// So many answers may bring no progress. Each new leader gives one, because it begins at zero.
constexpr int kSetbacksMax = 32;

Result<std::string> PieceAt(const UploadSource& source, uint64_t position, uint64_t bytes) {
  return source.read(position, std::min(bytes, source.size - position));
}

Result<Digest> DigestOfSource(const UploadSource& source) {
  if (source.digest.has_value()) return *source.digest;
  Sha256 hash;
  for (uint64_t position = 0; position < source.size; position += kPieceBytes) {
    const Result<std::string> piece = PieceAt(source, position, kPieceBytes);
    if (!piece.ok()) return piece.error();
    hash.Add(piece.value());
  }
  return hash.Finish();
}

UploadRequest::Header HeaderOf(const UploadSpec& spec, const Digest& digest) {
  UploadRequest::Header header;
  header.set_topic(spec.partition.topic);
  header.set_partition(spec.partition.index);
  header.set_end_offset(spec.end.value());
  header.set_size_bytes(spec.source.size);
  header.set_sha256(std::string(digest.bytes()));
  header.set_restore(spec.restore);
  if (spec.producer.topic_id.has_value()) header.set_topic_id(*spec.producer.topic_id);
  if (spec.last_epoch != Epoch(0)) header.set_last_epoch(spec.last_epoch.value());
  if (!spec.restore) {
    header.mutable_producer()->set_producer_id(spec.producer.producer_id);
    header.mutable_producer()->set_producer_epoch(spec.producer.epoch);
    header.mutable_producer()->set_base_sequence(0);
  }
  return header;
}

Result<UploadResponse> SendPiece(const QuorumClient& client, const UploadSpec& spec,
                                 const UploadRequest& request, CallOptions options) {
  if (request.header().position() + request.data().size() == spec.source.size) {
    options.timeout =
        std::min(options.timeout, kTimeMax) + std::chrono::seconds(spec.source.size / kPieceBytes);
  }
  UnaryCall<UploadRequest, UploadResponse>::Steps steps;
  steps.prepare = [](NodeStubs& node, grpc::ClientContext* context, const UploadRequest& piece,
                     grpc::CompletionQueue* queue) {
    // gRPC keeps a pointer to the name.
    static const auto* const method = new std::string("/quorum.v1.LogService/UploadSnapshot");
    return grpc::TemplatedGenericStub<UploadRequest, UploadResponse>(node.channel)
        .PrepareUnaryCall(context, *method, piece, queue);
  };
  steps.set_timeout = [](UploadRequest* piece, Duration timeout) {
    SetTimeout(piece->mutable_header(), timeout);
  };
  CallSettings settings{CallKind::kIdempotent, spec.partition, std::move(options)};
  settings.transfers = request.data().size() >= kTransferBytesMin;
  return Call<UploadRequest, UploadResponse>(client.core(), std::move(settings), request,
                                             std::move(steps));
}

}  // namespace

UploadSource SourceOf(absl::string_view bytes) {
  return {bytes.size(), [bytes](uint64_t position, size_t count) -> Result<std::string> {
            return std::string(bytes.substr(position, count));
          }};
}

Result<Digest> UploadSnapshot(const QuorumClient& client, const UploadSpec& spec,
                              CallOptions options) {
  const Result<Digest> digest = DigestOfSource(spec.source);
  if (!digest.ok()) return digest;
  UploadRequest request;
  UploadRequest::Header& header = *request.mutable_header();
  header = HeaderOf(spec, digest.value());
  const Clock& clock = client.core()->clock;
  PieceSize size;
  for (int setbacks = 0; setbacks < kSetbacksMax;) {
    Result<std::string> piece = PieceAt(spec.source, header.position(), size.bytes());
    if (!piece.ok()) return piece.error();
    request.set_data(std::move(piece.value()));
    const MonoTime began = clock.Now();
    const Result<UploadResponse> result = SendPiece(client, spec, request, options);
    if (!result.ok()) return result.error();
    size.Note(request.data().size(), clock.Now() - began);
    const UploadResponse& answer = result.value();
    if (answer.adopted()) return digest;
    if (answer.position() > spec.source.size) {
      return ClientError(google::rpc::INTERNAL, "malformed upload response: bad position");
    }
    if (answer.position() <= header.position()) ++setbacks;
    header.set_position(answer.position());
    if (answer.has_topic_id()) header.set_topic_id(answer.topic_id());
    if (spec.on_progress) spec.on_progress(answer.position());
  }
  return ClientError(
      google::rpc::ABORTED,
      "the upload restarted too often; check for leader changes or a second uploader");
}

}  // namespace quorum::client
