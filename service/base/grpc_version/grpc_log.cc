#include "service/base/grpc_version/grpc_log.h"

#include <grpcpp/version_info.h>

#include <atomic>

#define QUORUM_GRPC_LOGS_BY_ABSEIL (GRPC_CPP_VERSION_MINOR >= 65)
#if QUORUM_GRPC_LOGS_BY_ABSEIL
#include "absl/log/globals.h"
#include "absl/log/initialize.h"
#include "absl/log/log_sink.h"
#include "absl/log/log_sink_registry.h"
#else
#include <grpc/support/log.h>
#endif

namespace quorum::grpc_version {
namespace {

std::atomic<GrpcLogReceiver> g_log_receiver{nullptr};

void PassLine(const GrpcLogLine& line) {
  if (const GrpcLogReceiver receiver = g_log_receiver) receiver(line);
}

}  // namespace

#if QUORUM_GRPC_LOGS_BY_ABSEIL

void RouteGrpcLog(GrpcLogReceiver receiver) {
  class Sink final : public absl::LogSink {
   public:
    Sink() {
      absl::InitializeLog();
      absl::AddLogSink(this);
    }
    void Send(const absl::LogEntry& entry) override {
      PassLine({entry.source_filename().data(), entry.source_line(),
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

#else

void RouteGrpcLog(GrpcLogReceiver receiver) {
  g_log_receiver = receiver;
  const gpr_log_func pass = [](gpr_log_func_args* entry) {
    PassLine({entry->file, entry->line, entry->severity == GPR_LOG_SEVERITY_ERROR, entry->message});
  };
  gpr_set_log_function(receiver == nullptr ? nullptr : pass);
}

#endif

}  // namespace quorum::grpc_version
