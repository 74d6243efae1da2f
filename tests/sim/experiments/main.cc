// quorum_experiment: measures simulated clusters. `--help` lists its flags.

#include <glog/logging.h>

#include <iostream>

#include "tests/sim/experiments/command.h"

int main(int argc, char** argv) {
  FLAGS_logtostderr = true;
  FLAGS_minloglevel = google::GLOG_ERROR;
  google::InitGoogleLogging(argv[0]);
  return quorum::sim::RunExperiment({argv + 1, argv + argc}, std::cout, std::cerr);
}
