// Table: text in columns for people. Cells are padded to the widest one of their column, with two
// spaces between columns. Lines do not end in spaces.
//
// Thread: a plain value.

#pragma once

#include <string>
#include <vector>

namespace quorum::client::quorumctl {

class Table {
 public:
  enum class Align { kLeft, kRight };

  struct Column {
    std::string title;
    Align align = Align::kLeft;
  };

  explicit Table(std::vector<Column> columns);

  // One cell per column. An empty cell is shown as "-". A cell may be in colour (colour.h).
  void AddRow(std::vector<std::string> cells);

  std::string ToString() const;

 private:
  const std::vector<Column> columns_;
  std::vector<std::vector<std::string>> rows_;
};

}  // namespace quorum::client::quorumctl
