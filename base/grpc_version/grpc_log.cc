#include "base/grpc_version/grpc_log.h"

#include <atomic>

#include "absl/log/globals.h"
#include "absl/log/initialize.h"
#include "absl/log/log_sink.h"
#include "absl/log/log_sink_registry.h"

namespace quorum::grpc_version {
namespace {

std::atomic<GrpcLogReceiver> g_log_receiver{nullptr};

}  // namespace

void RouteGrpcLog(GrpcLogReceiver receiver) {
  class Sink final : public absl::LogSink {
   public:
    Sink() {
      absl::InitializeLog();
      absl::AddLogSink(this);
    }
    void Send(const absl::LogEntry& entry) override {
      const GrpcLogReceiver current = g_log_receiver;
      if (current == nullptr) return;
      current({entry.source_filename().data(), entry.source_line(),
               entry.log_severity() >= absl::LogSeverity::kWarning, entry.text_message()});
    }
  };
  // Never destroyed, because gRPC's threads log until the very end.
  [[maybe_unused]] static const Sink* const sink = new Sink();
  g_log_receiver = receiver;
  // Abseil aborts after a fatal line, before a receiver with a queue has written it.
  absl::SetStderrThreshold(receiver == nullptr ? absl::LogSeverityAtLeast::kError
                                               : absl::LogSeverityAtLeast::kFatal);
}

}  // namespace quorum::grpc_version
