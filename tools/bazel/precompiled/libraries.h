// The headers of other projects that many sources read. They are precompiled, because parsing them
// and instantiating their templates takes half of the time of a unit. Sources still include what
// they use; --config=alone builds without this file, and so checks that.
//
// The compiler reads this file from standard input, so it has no include guard.

// The prebuilt libraries are not instrumented. Under ThreadSanitizer, the headers of Abseil and
// protobuf would add members and functions that those libraries lack.
#include "absl/base/config.h"
#undef ABSL_HAVE_THREAD_SANITIZER

#include <glog/logging.h>
#include <google/protobuf/descriptor.h>
#include <google/protobuf/extension_set.h>
#include <google/protobuf/generated_enum_reflection.h>
#include <google/protobuf/generated_message_reflection.h>
#include <google/protobuf/generated_message_tctable_impl.h>
#include <google/protobuf/map_field.h>
#include <google/protobuf/message.h>
#include <google/protobuf/reflection_ops.h>
#include <google/protobuf/wire_format.h>
#include <grpcpp/generic/async_generic_service.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>
#include <grpcpp/impl/proto_utils.h>
#include <grpcpp/impl/server_callback_handlers.h>
#include <grpcpp/support/method_handler.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <coroutine>
#include <deque>
#include <expected>
#include <filesystem>
#include <fstream>
#include <functional>
#include <future>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <nlohmann/json.hpp>
#include <numeric>
#include <optional>
#include <set>
#include <sstream>
#include <string>
#include <thread>
#include <variant>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/statusor.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/time/time.h"

#ifdef QUORUM_PRECOMPILE_GMOCK
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#endif

// The linker may choose an unoptimised copy of an inline function for a whole program. So
// tools/release/flavour.py refuses a program with this text.
#ifndef __OPTIMIZE__
[[gnu::used, gnu::retain]] inline const char kQuorumUnoptimised[] =
    "quorum development build: unoptimised code";
#endif
