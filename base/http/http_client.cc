#include "base/http/http_client.h"

#include <httplib.h>

#include <cstdint>
#include <ctime>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"

namespace quorum::http {
namespace {

constexpr time_t kHttpWaitSeconds = 2;
// /metrics has about 10 MB with the largest --metrics-partitions-max.
constexpr size_t kHttpBodyBytesMax = size_t{64} << 20;

// The library's own texts differ between its versions.
std::string ExplainHttpError(httplib::Error error, const HttpRequest& request) {
  switch (error) {
    case httplib::Error::Connection:
    case httplib::Error::ConnectionTimeout:
      return "no connection";
    case httplib::Error::Read:
    case httplib::Error::Write:
      return "no answer in HTTP";
    case httplib::Error::Canceled:
      return "the answer is too large";
    case httplib::Error::SSLLoadingCerts:
      return absl::StrCat("no certificate can be read from ", request.ca_file);
    default:
      if (request.ca_file.empty()) return httplib::to_string(error);
      return absl::StrCat("TLS has failed; the server needs a certificate for ",
                          request.server.host, " that ", request.ca_file, " vouches for");
  }
}

absl::StatusOr<HttpReply> ExchangeHttp(httplib::ClientImpl& client, const HttpRequest& request) {
  client.set_connection_timeout(kHttpWaitSeconds);
  client.set_read_timeout(kHttpWaitSeconds);
  client.set_write_timeout(kHttpWaitSeconds);
  HttpReply reply;
  httplib::Request sent;
  const bool applies = request.method == Method::kApply;
  sent.method = request.body.empty() ? "GET" : "POST";
  if (request.method != Method::kGetOrPost) sent.method = applies ? "PATCH" : "DELETE";
  sent.path = request.path;
  sent.body = request.body;
  if (!request.body.empty()) {
    sent.set_header("Content-Type", applies ? "application/apply-patch+yaml" : "application/json");
  }
  sent.content_receiver = [&reply](const char* data, size_t size, uint64_t, uint64_t) {
    reply.body.append(data, size);
    return reply.body.size() <= kHttpBodyBytesMax;
  };
  const httplib::Result result = client.send(sent);
  if (!result) return absl::UnavailableError(ExplainHttpError(result.error(), request));
  reply.status = result->status;
  return reply;
}

}  // namespace

absl::StatusOr<HttpReply> SendHttp(const HttpRequest& request) {
  if (request.ca_file.empty()) {
    CHECK(request.bearer_token.empty()) << "a token must not travel without TLS";
    httplib::ClientImpl client(request.server.host, request.server.port);
    return ExchangeHttp(client, request);
  }
  httplib::SSLClient client(request.server.host, request.server.port);
  client.set_ca_cert_path(request.ca_file);
  client.enable_server_certificate_verification(true);
  client.set_bearer_token_auth(request.bearer_token);
  return ExchangeHttp(client, request);
}

}  // namespace quorum::http
