// HttpPages: a few read-only pages over plain HTTP. GET and HEAD only.
//
// Thread: the pages are made on the two threads of the HTTP server.

#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "service/base/fatal_error.h"

namespace quorum::server {

struct HttpAnswer {
  int status = 200;
  std::string text;
};

class HttpPages {
 public:
  // By path, such as "/metrics". The function is called for each request, and must return at once.
  using Pages = std::map<std::string, std::function<HttpAnswer()>>;

  // Returns PORT_IN_USE if `address`, HOST:PORT, cannot be bound.
  static std::optional<FatalError> Start(const std::string& address, Pages pages,
                                         std::unique_ptr<HttpPages>* started);
  // Returns when no page is being made.
  ~HttpPages();
  HttpPages(const HttpPages&) = delete;
  HttpPages& operator=(const HttpPages&) = delete;

 private:
  struct Impl;
  explicit HttpPages(std::unique_ptr<Impl> impl);

  std::unique_ptr<Impl> impl_;
};

}  // namespace quorum::server
