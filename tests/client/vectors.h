// Reads the cases that the tests of all libraries share.

#pragma once

#include <fstream>
#include <string>
#include <vector>

#include "absl/strings/str_split.h"

namespace quorum::client {

// The words of each line of a file in tests/vectors, without comments and empty lines.
inline std::vector<std::vector<std::string>> ReadVectorRows(const std::string& name) {
  std::vector<std::vector<std::string>> rows;
  std::ifstream file("tests/vectors/" + name);
  for (std::string line; std::getline(file, line);) {
    if (line.empty() || line[0] == '#') continue;
    const std::vector<std::string> words = absl::StrSplit(line, ' ', absl::SkipEmpty());
    rows.push_back(words);
  }
  return rows;
}

}  // namespace quorum::client
