// Adapts the toolchain's libraries, which are not instrumented, to ThreadSanitizer. --config=tsan
// links this file into every program.

#include "absl/synchronization/mutex.h"

// Under ThreadSanitizer, Abseil's header expects this function in the library. It would only
// discard debug state, which a release build does not keep.
#ifdef ABSL_HAVE_THREAD_SANITIZER
void absl::Mutex::Dtor() {}
#endif

// The inline code of gRPC's C++ client fills an operation after it has got the tag, and reads it
// before the event runs. Event::tag cannot order these accesses. Nor does an event order the
// release of a slice that gRPC has sent (wire_rope.cc).
extern "C" const char* __tsan_default_suppressions() {
  return "race:grpc::internal::Call\n"
         "race:grpc::internal::Interceptor\n"
         "race:grpc::ClientAsync\n"
         "race:quorum::transport::(anonymous namespace)::Release\n";
}
