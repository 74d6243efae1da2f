// The command line of `./dev experiment`.
//
// Thread: the simulator's only one.

#pragma once

#include <ostream>
#include <string>
#include <vector>

namespace quorum::sim {

// `arguments` are without the name of the program. Returns its exit code: 2 for a wrong argument.
int RunExperiment(const std::vector<std::string>& arguments, std::ostream& out, std::ostream& err);

}  // namespace quorum::sim
