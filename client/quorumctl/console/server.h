// The web server of `quorumctl console`. It serves the files of page/, and a JSON API.
//
// The responses are built with the user's credentials, so only the user's browser may get them:
//   1. The server listens on 127.0.0.1, and takes only GET.
//   2. Each path begins with a random secret. This keeps out other users of the machine. A cookie
//      would not, because a browser sends it to every port of a host.
//   3. Host must name the loopback address, and Origin the page itself. This keeps out other web
//      sites, also one whose name resolves to 127.0.0.1.
//   4. The page may load only from its own origin, cannot be framed, and cannot turn text into
//      markup.
//
// Thread: the answers run on threads of the server, several at a time.

#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "absl/status/status.h"

namespace quorum::client::quorumctl::console {

// The parameters of a request.
using Query = std::map<std::string, std::string>;
// The request handlers by path. Each returns a JSON body.
using JsonHandlers = std::map<std::string, std::function<std::string(Query)>>;

// Port 0 is any free one. Passes the address of the page to `announce`, and then serves until the
// process ends. Returns OK if `announce` has returned false.
absl::Status Serve(uint16_t port, const JsonHandlers& answers,
                   const std::function<bool(const std::string& url)>& announce);

}  // namespace quorum::client::quorumctl::console
