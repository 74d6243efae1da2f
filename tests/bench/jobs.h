// The verbs of tests/bench/driver/jobs.py, with the C++ library.
//
// Errors: a failed call ends the process. Thread: any; the function blocks it.

#pragma once

#include <iosfwd>
#include <string>
#include <vector>

#include "base/time.h"

namespace quorum::bench {

// Does the job of each line of `orders`, and answers it with a line of JSON.
void ServeJobs(const Clock& clock, const std::vector<std::string>& addresses, std::istream& orders,
               std::ostream& answers);

}  // namespace quorum::bench
