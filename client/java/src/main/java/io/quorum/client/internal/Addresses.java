package io.quorum.client.internal;

import static java.util.Objects.requireNonNull;

import io.quorum.v1.DescribeClusterResponse;
import io.quorum.v1.Endpoint;
import java.net.InetAddress;
import java.net.URI;
import java.net.URISyntaxException;
import java.net.UnknownHostException;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** The syntax of node addresses, for any thread. */
public final class Addresses {
  private static final String NAME = "[\\w-]+(?:\\.[\\w-]+)*\\.?";
  private static final Pattern ADDRESS =
      Pattern.compile("(?:\\[[\\p{XDigit}:.]+(?:%\\w+)?]|" + NAME + "):(\\d{1,5})");
  private static final int LENGTH_MAX = 300;

  private Addresses() {}

  public static List<String> parse(String bootstrap) {
    var addresses = new LinkedHashSet<String>();
    for (String entry : requireNonNull(bootstrap, "bootstrap").split(",", -1)) {
      String address = entry.strip().replaceFirst("^dns:///", "");
      if (isValid(address)) {
        addresses.add(address);
      } else if (!entry.isBlank()) {
        throw new IllegalArgumentException(
            "bootstrap entry \"" + entry + "\" is not HOST:PORT, such as node1:7101 or [::1]:7101");
      }
    }
    if (addresses.isEmpty()) {
      throw new IllegalArgumentException("bootstrap is empty; name at least one HOST:PORT");
    }
    return List.copyOf(addresses);
  }

  public static String checkHost(String option, String name) {
    if (requireNonNull(name, option).length() > LENGTH_MAX || !name.matches(NAME)) {
      throw new IllegalArgumentException(
          option + " \"" + name + "\" is not a DNS name; grpc-java cannot check a URI");
    }
    return name;
  }

  /** False for a name such as {@code quorum_1}, which DNS and Docker allow. */
  static boolean isUriHost(String host) {
    try {
      return new URI(null, host, null, null).getHost() != null;
    } catch (URISyntaxException e) {
      return false;
    }
  }

  /**
   * Returns a <i>pinned</i> address, {@code NAME:PORT@IP}, for each IP address of a name that has
   * several. This may block.
   */
  static List<String> pinAll(String address) {
    try {
      InetAddress[] all = InetAddress.getAllByName(address.substring(0, address.lastIndexOf(':')));
      var pinned = Stream.of(all).map(one -> address + "@" + one.getHostAddress()).distinct();
      return all.length > 1 ? pinned.toList() : List.of();
    } catch (UnknownHostException e) {
      // The dial of the name reports this.
      return List.of();
    }
  }

  /** Returns the address at which a node serves clients. */
  static Optional<String> of(DescribeClusterResponse.Node node) {
    // The listener without a name serves everybody.
    return Stream.of("client", "")
        .flatMap(name -> node.getEndpointsList().stream().filter(e -> e.getListener().equals(name)))
        .map(Endpoint::getAddress)
        .findFirst()
        .filter(Addresses::isValid);
  }

  private static boolean isValid(String address) {
    Matcher match = ADDRESS.matcher(address);
    if (address.length() > LENGTH_MAX || !match.matches()) {
      return false;
    }
    int port = Integer.parseInt(match.group(1));
    return port > 0 && port < 65536;
  }
}
