#include "storage/directory/fatal_handler.h"

#include <unistd.h>

#include <sstream>
#include <string>

namespace quorum::storage {

void DieOf(const FatalError& error) {
  std::ostringstream line;
  line << "FATAL " << error << "\n";
  const std::string text = line.str();
  // Written directly, because _exit does not flush buffers. If the write fails, there is no place
  // left to report that.
  const ssize_t written = write(STDERR_FILENO, text.data(), text.size());
  static_cast<void>(written);
  _exit(error.exit_code);
}

}  // namespace quorum::storage
