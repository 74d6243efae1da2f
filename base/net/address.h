// HOST:PORT, as flags, voter sets and the catalog hold it. The host is a name, an IPv4 address, or
// an IPv6 address in brackets.
//
// Thread: plain values.

#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace quorum {

// The catalog does not take a longer address.
inline constexpr size_t kAddressSizeMax = 255;

struct Address {
  // Without brackets.
  std::string host;
  // Only ParseListenAddress returns 0.
  uint16_t port = 0;

  // True if the address means all addresses of the machine. It can be bound, but not reached.
  bool IsWildcard() const;
  // True if only this machine can reach the address. No name is looked up.
  bool IsLoopback() const;
  std::string ToString() const;
};

// Empty if the text is malformed.
std::optional<Address> ParseAddress(const std::string& text);

// Also takes port 0, which means any free port.
std::optional<Address> ParseListenAddress(const std::string& text);

// Also takes an IPv6 address without brackets, which is what $(POD_IP):7101 expands to.
std::optional<Address> ParsePodAddress(const std::string& text);

// Reads https://HOST:PORT. The port may be missing.
std::optional<Address> ParseHttpsUrl(const std::string& text);

// Reads a list that is separated by commas. Empty text is an empty list. Returns nothing if one of
// the addresses is malformed.
std::optional<std::vector<std::string>> ParseAddresses(const std::string& text);

// Says how to correct a malformed address, or a malformed list of them.
std::string AddressAdvice(const std::string& text, bool list);

}  // namespace quorum
