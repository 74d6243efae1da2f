// A library that sets the wall clock of a quorumd back. LD_PRELOAD loads it.
//
// A log forgets a producer one day after its last append, so a recorded data directory would lose
// its producers with the first new record. $QUORUM_TEST_CLOCK_BACK_SECONDS makes the node live on
// the day of the recording. Only the clock of the C++ library changes, which SystemClock reads.
// The clock of the C library stays, because gRPC and RocksDB pass its times to the kernel.
//
// Thread: any thread of quorumd.

#include <time.h>

#include <chrono>
#include <cstdint>
#include <cstdlib>

// The label is the name that libstdc++ gives to the function `now` of its system clock.
std::chrono::system_clock::time_point EarlierNow() __asm__("_ZNSt6chrono3_V212system_clock3nowEv");

std::chrono::system_clock::time_point EarlierNow() {
  const char* text = std::getenv("QUORUM_TEST_CLOCK_BACK_SECONDS");
  const int64_t back = text == nullptr ? 0 : std::strtoll(text, nullptr, 10);
  timespec now = {};
  clock_gettime(CLOCK_REALTIME, &now);
  return std::chrono::system_clock::time_point(std::chrono::seconds(now.tv_sec - back) +
                                               std::chrono::nanoseconds(now.tv_nsec));
}
