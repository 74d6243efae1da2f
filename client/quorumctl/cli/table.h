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
    // Not explicit, so that a title alone is a left-aligned column.
    Column(const char* name, Align side = Align::kLeft) : title(name), align(side) {}

    std::string title;
    Align align;
  };

  explicit Table(std::vector<Column> columns);

  // One cell per column. An empty cell is shown as "-". A cell may be in colour (messages.h).
  void AddRow(std::vector<std::string> cells);

  std::string ToString() const;

 private:
  const std::vector<Column> columns_;
  // The first row holds the titles.
  std::vector<std::vector<std::string>> rows_;
};

inline Table::Column Numeric(const char* title) { return {title, Table::Align::kRight}; }

}  // namespace quorum::client::quorumctl
