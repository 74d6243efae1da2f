#include "base/http/apiserver.h"

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstring>
#include <fstream>
#include <nlohmann/json.hpp>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/text/shown.h"

namespace quorum::http {
namespace {

constexpr size_t kApiMessageMax = 400;
constexpr size_t kKubernetesNameMax = 253;

// Returns the first word of the file.
absl::StatusOr<std::string> ReadAccountFile(const std::string& account_dir, const char* name) {
  const std::string path = absl::StrCat(account_dir, "/", name);
  std::string word;
  std::ifstream file(path);
  if (!file && errno != ENOENT) {
    return absl::UnavailableError(absl::StrCat("cannot read ", path, ": ", std::strerror(errno)));
  }
  file >> word;
  if (!word.empty()) return word;
  return absl::UnavailableError(
      absl::StrCat(path, " is missing or empty; mount the token of the service account"));
}

}  // namespace

bool IsKubernetesName(const std::string& text) {
  const auto is_plain = [](unsigned char c) {
    return absl::ascii_islower(c) || absl::ascii_isdigit(c);
  };
  const auto is_allowed = [&](unsigned char c) { return is_plain(c) || c == '-' || c == '.'; };
  return !text.empty() && text.size() <= kKubernetesNameMax &&
         std::all_of(text.begin(), text.end(), is_allowed) &&
         is_plain(static_cast<unsigned char>(text.front())) &&
         is_plain(static_cast<unsigned char>(text.back()));
}

absl::StatusOr<std::string> ReadAccountIssuer(const std::string& account_dir) {
  const absl::StatusOr<std::string> token = ReadAccountFile(account_dir, "token");
  if (!token.ok()) return token.status();
  const std::vector<std::string> parts = absl::StrSplit(*token, '.');
  std::string claims;
  if (parts.size() == 3 && absl::WebSafeBase64Unescape(parts[1], &claims)) {
    if (std::string issuer = TextInJson(claims, "/iss"); !issuer.empty()) return issuer;
  }
  return absl::UnavailableError(absl::StrCat(account_dir, "/token is no JWT with an issuer"));
}

absl::StatusOr<std::string> ReadAccountNamespace(const std::string& account_dir) {
  absl::StatusOr<std::string> space = ReadAccountFile(account_dir, "namespace");
  if (!space.ok() || IsKubernetesName(*space)) return space;
  return absl::UnavailableError(absl::StrCat(account_dir, "/namespace holds no name"));
}

absl::StatusOr<HttpReply> CallApiserver(const Address& apiserver, const std::string& account_dir,
                                        const std::string& path, const std::string& body,
                                        Method method) {
  const absl::StatusOr<std::string> token = ReadAccountFile(account_dir, "token");
  if (!token.ok()) return token.status();
  absl::StatusOr<HttpReply> reply =
      SendHttp({apiserver, path, body, absl::StrCat(account_dir, "/ca.crt"), *token, method});
  if (reply.ok()) return reply;
  return absl::UnavailableError(
      absl::StrCat("the apiserver at ", apiserver.ToString(), ": ", reply.status().message()));
}

absl::StatusOr<HttpReply> CallNamespace(const Address& apiserver, const std::string& account_dir,
                                        const std::string& resource, const std::string& body) {
  const absl::StatusOr<std::string> space = ReadAccountNamespace(account_dir);
  if (!space.ok()) return space.status();
  return CallApiserver(apiserver, account_dir,
                       absl::StrCat("/api/v1/namespaces/", *space, "/", resource), body);
}

std::string TextInJson(const std::string& body, const char* pointer) {
  const nlohmann::json json = nlohmann::json::parse(body, nullptr, /*allow_exceptions=*/false);
  const nlohmann::json::json_pointer place(pointer);
  if (!json.is_object() || !json.contains(place) || !json[place].is_string()) return "";
  return json[place].get<std::string>();
}

std::string ExplainApiRefusal(const HttpReply& reply, const char* needed) {
  std::string text = absl::StrCat("the apiserver answers ", reply.status);
  const std::string message = TextInJson(reply.body, "/message").substr(0, kApiMessageMax);
  if (!message.empty()) {
    absl::StrAppend(&text, " (", text::IsPrintableUtf8(message) ? message : text::Escaped(message),
                    ")");
  }
  if (reply.status == 403) absl::StrAppend(&text, ". The service account needs ", needed);
  return text;
}

}  // namespace quorum::http
