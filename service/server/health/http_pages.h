// HttpPages: a few read-only pages over plain HTTP. GET and HEAD only.
//
// A connection holds no thread while it is silent, so it does not delay the others. One address
// gets at most a tenth of the connections.
//
// Thread: the pages are made on the two threads of the HTTP server.

#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/fatal_error.h"

struct MHD_Daemon;

namespace quorum::server {

struct HttpAnswer {
  int status = 200;
  std::string text;
};

class HttpPages {
 public:
  // By path, such as "/metrics". The function is called for each request, and must return at once.
  using Pages = std::map<std::string, std::function<HttpAnswer()>>;

  // `address` is HOST:PORT. Returns PORT_IN_USE if it is taken, and BAD_CONFIG if it cannot be
  // bound for another reason.
  static FatalOr<std::unique_ptr<HttpPages>> Start(const std::string& address, Pages pages);
  // Returns when no page is being made.
  ~HttpPages();
  HttpPages(const HttpPages&) = delete;
  HttpPages& operator=(const HttpPages&) = delete;

 private:
  explicit HttpPages(Pages pages) : pages_(std::move(pages)) {}

  Pages pages_;
  MHD_Daemon* server_ = nullptr;
};

}  // namespace quorum::server
