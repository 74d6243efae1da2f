// PeersFile: the file `peers` of a data directory. It holds the voters that founded the cluster,
// and the known addresses of the other nodes.
//
// A node that restarts without a bootstrap list needs the addresses, because voter sets hold none,
// and it may be unable to read its copy of the catalog before it has found a leader. It needs the
// founders to refuse nodes of another cluster (rpc/founding.h), and its log no longer
// names them once the voters have changed and the log was trimmed.
//
// Other nodes can tell both again, so a missing or damaged file is no error.
//
// The file `stray` beside it says that the node was found to be a stray (service/rpc/founding.h). A
// node that is alone elects itself at once. So without the file, each start would acknowledge
// records until the other founding calls again. Only its existence counts, and an operator deletes
// it if the other founding was the mistake.
//
// Thread: one at a time. Both methods block on the disk.

#pragma once

#include <string>
#include <utility>

#include "base/ids.h"
#include "service/rpc/address_book.h"
#include "service/rpc/founding.h"

namespace quorum::server {

class PeersFile {
 public:
  // `founding` and `addresses` must outlive this object.
  PeersFile(std::string data_dir, DirectoryId directory, Founding& founding, AddressBook& addresses)
      : data_dir_(std::move(data_dir)),
        directory_(directory),
        founding_(founding),
        addresses_(addresses) {}

  // Passes the content of the files on to `founding` and `addresses`.
  void Load();
  // Writes their knowledge, unless the files hold it already. A failure is logged.
  void Save();

 private:
  bool HasStrayFile() const;
  void LoadPeers();

  const std::string data_dir_;
  const DirectoryId directory_;
  Founding& founding_;
  AddressBook& addresses_;
  // The content of the file.
  std::string stored_;
  bool failing_ = false;
};

// Whether the file knows a process of another node. The initial voters alone do not count.
bool HasHeardFromPeers(const std::string& data_dir);

}  // namespace quorum::server
