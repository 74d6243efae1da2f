// A library that makes the wall clock of a process an hour later than that of the kernel.
// LD_PRELOAD loads it.
//
// So each wait until an absolute wall time lasts an hour longer, as if the clock had been stepped
// back during that wait. Waits by the monotonic clock do not change.
//
// Thread: any.

#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

extern "C" int clock_gettime(clockid_t clock, timespec* now) {
  const int result = static_cast<int>(syscall(SYS_clock_gettime, clock, now));
  if (result == 0 && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)) {
    now->tv_sec += 3600;
  }
  return result;
}

extern "C" int gettimeofday(timeval* now, struct timezone* /*zone*/) {
  timespec exact = {};
  const int result = clock_gettime(CLOCK_REALTIME, &exact);
  *now = {exact.tv_sec, exact.tv_nsec / 1000};
  return result;
}
